//! Salvages a copy of one disk, as if all others had just been lost (Y7).

use super::violation;
use crate::history::Violation;
use crate::world::World;
use paxos::Payload;
use proto::keys::Write;
use proto::{Command, GroupId, Key, KeyRange, NodeId, TxnId, codec};
use spanserver::meta;
use spanserver::salvage::{Salvage, Stretch};
use spanserver::storage::Engine;
use std::collections::BTreeMap;
use truetime::Timestamp;

/// What one salvage has returned.
pub(super) struct Sample {
    node: NodeId,
    /// Every log on the disk reached this timestamp, so the disk had all commits up to it.
    complete_to: Timestamp,
    /// The commit timestamp of each row.
    rows: BTreeMap<Key, Timestamp>,
    /// The ranges that were reported as missing.
    missing: Vec<KeyRange>,
}

/// The highest timestamp in a replica's tablet and log.
fn last_timestamp(disk: &dyn Engine, group: GroupId) -> Option<Timestamp> {
    let recovered = meta::recover(disk, group).ok()?;
    let commands = recovered.stored?.entries.into_iter().filter_map(|entry| match entry.payload {
        Payload::Command(bytes) => codec::decode::<Command>(&bytes).ok()?.timestamp(),
        _ => None,
    });
    commands.chain([recovered.replicated.applied_at]).max()
}

impl World {
    pub(super) fn salvage_from(&mut self, node: NodeId) -> Result<(), Violation> {
        let disk = self.node(node).engine.durable_copy();
        let ends = self.groups.iter().map(|group| last_timestamp(&disk, *group));
        let complete_to = ends.min().flatten().unwrap_or_default();
        let failed =
            |error| violation("Y7", format!("the disk of {node} is not salvaged: {error}"));
        let salvage = Salvage::of(&[(node, &disk)]).map_err(failed)?;
        let mut sample = Sample { node, complete_to, rows: BTreeMap::new(), missing: Vec::new() };
        for (range, group) in salvage.ranges.clone() {
            let Some(group) = group else {
                sample.missing.push(range);
                continue;
            };
            let mut next = Some(range.start);
            while let Some(start) = next.take() {
                let rest = KeyRange { start, end: range.end.clone() };
                if let Stretch::Rows(page) = salvage.read(group, &rest).map_err(failed)? {
                    let rows = page.rows.iter().map(|row| row.to_row());
                    sample.rows.extend(rows.map(|row| (row.key, row.written)));
                    next = page.resume;
                }
            }
        }
        self.sick().cases += u64::from(complete_to > Timestamp::MIN);
        self.sick().salvaged.push(sample);
        Ok(())
    }
}

impl Sample {
    /// Checks that each write up to `complete_to`, or a later one of its key, has returned.
    pub fn check(
        &self,
        commits: &BTreeMap<TxnId, (Timestamp, Vec<Write>)>,
    ) -> Result<(), Violation> {
        let writes =
            || commits.values().flat_map(|(at, writes)| writes.iter().map(|one| (*at, one)));
        let is_deleted = |key: &Key, from: Timestamp| {
            writes().any(|(at, write)| at >= from && write.key == *key && write.value.is_none())
        };
        for (at, Write { key, .. }) in writes().filter(|(at, _)| *at <= self.complete_to) {
            let has_returned = match self.rows.get(key) {
                Some(written) => *written >= at,
                None => self.missing.iter().any(|range| range.contains(key)) || is_deleted(key, at),
            };
            if !has_returned {
                let message = format!("the salvage of {} lacks {key:?} of {at}", self.node);
                return Err(violation("Y7", message));
            }
        }
        Ok(())
    }
}

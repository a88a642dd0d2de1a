//! Named placement options, and the key ranges that use them (S4).
//!
//! ```text
//! 00000000 'u' 'o' name       PlacementOptions
//! 00000000 'u' 'a' first key  Assignment: a range of keys, and a name
//! ```
//! Both are stored as rows in the root group. The placement driver reads them and places replicas
//! and keys accordingly. Ranges are either nested (a directory in its table, a table in its
//! database) or disjoint. For each key, the narrowest range applies.

use super::{Client, ReadWrite, TimestampBound};
use proto::keys::{Row, prefix_end};
use proto::layout::ROOT_PREFIX;
use proto::operation::Operation;
use proto::request::{LockMode, Receipt};
use proto::universe::{NodeInfo, NodeState, PlacementOptions};
use proto::{Error, GroupId, Key, KeyRange, codec, root_rows};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Builds a row key for the root group from the letters in `kind`, followed by `rest`.
fn row(kind: &[u8], rest: &[u8]) -> Key {
    root_rows::key(kind, rest)
}

fn rows(kind: &[u8]) -> KeyRange {
    KeyRange::prefix(&row(kind, b""))
}

/// The part of a row's key after its kind.
fn rest(key: &Key) -> &[u8] {
    key.get(ROOT_PREFIX.len() + 2..).unwrap_or_default()
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Error> {
    let unreadable = |e| Error::FailedPrecondition(format!("a row about placement was {e}"));
    codec::decode(bytes).map_err(unreadable)
}

/// A key range that uses placement options.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    /// The range of keys that use the options.
    pub range: KeyRange,
    /// The name of the options.
    pub placement: String,
}

impl ReadWrite {
    /// Like [`Client::assign_placements`], as a part of this transaction.
    ///
    /// # Errors
    /// `FailedPrecondition` if the options do not exist.
    pub async fn assign_placements(
        &self,
        ranges: &[KeyRange],
        placement: Option<&str>,
    ) -> Result<(), Error> {
        let key = |range: &KeyRange| row(root_rows::ASSIGNED, &range.start);
        let Some(name) = placement else {
            ranges.iter().for_each(|range| self.delete(key(range)));
            return Ok(());
        };
        if self.get(&row(root_rows::OPTIONS, name.as_bytes())).await?.is_none() {
            let message = format!("placement `{name}` does not exist");
            return Err(Error::FailedPrecondition(message));
        }
        for range in ranges {
            let assigned = Assignment { range: range.clone(), placement: name.to_owned() };
            self.put(key(range), codec::encode(&assigned).into());
        }
        Ok(())
    }
}

/// All placement options and assignments, at one timestamp.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Placements {
    /// The options, keyed by name.
    pub options: BTreeMap<String, PlacementOptions>,
    /// The assignments, sorted by start key. A nested range comes after the range that encloses it.
    pub assigned: Vec<Assignment>,
}

impl Placements {
    /// Decodes the rows of the options, and those of the assignments.
    ///
    /// # Errors
    /// A row is damaged.
    pub fn from_rows(options: &[Row], assigned: &[Row]) -> Result<Placements, Error> {
        let named = |row: &Row| {
            let name = String::from_utf8_lossy(rest(&row.key)).into_owned();
            Ok((name, decode(&row.value)?))
        };
        Ok(Placements {
            options: options.iter().map(named).collect::<Result<_, Error>>()?,
            assigned: assigned.iter().map(|row| decode(&row.value)).collect::<Result<_, _>>()?,
        })
    }

    /// The name of the options that apply to a key, or `None` for the universe's default.
    pub fn of(&self, key: &[u8]) -> Option<&str> {
        let behind = self.assigned.partition_point(|assigned| assigned.range.start[..] <= *key);
        let mut around = self.assigned[..behind].iter().rev();
        let narrowest = around.find(|assigned| assigned.range.contains(key));
        narrowest.map(|assigned| &assigned.placement[..])
    }

    /// Splits a range where its options change. The parts are in key order.
    pub fn pieces_of(&self, range: &KeyRange) -> Vec<(KeyRange, Option<&str>)> {
        let ends =
            self.assigned.iter().flat_map(|assigned| [&assigned.range.start, &assigned.range.end]);
        let inside = ends.filter(|key| range.contains(key) && **key > range.start);
        let starts: BTreeSet<&Key> = [&range.start].into_iter().chain(inside).collect();
        let mut pieces: Vec<(KeyRange, Option<&str>)> = Vec::new();
        for start in starts.into_iter().filter(|_| !range.is_empty()) {
            let placement = self.of(start);
            match pieces.last_mut() {
                Some((_, before)) if *before == placement => continue,
                Some((before, _)) => before.end = start.clone(),
                None => {}
            }
            let piece = KeyRange { start: start.clone(), end: range.end.clone() };
            pieces.push((piece, placement));
        }
        pieces
    }
}

impl Client {
    /// Reads all placement options and assignments.
    ///
    /// # Errors
    /// Returns transient errors once retries are exhausted.
    pub async fn placements(&self) -> Result<Placements, Error> {
        let snapshot = self.snapshot(TimestampBound::Strong)?;
        let options = snapshot.scan_all(&rows(root_rows::OPTIONS)).await?;
        Placements::from_rows(&options, &snapshot.scan_all(&rows(root_rows::ASSIGNED)).await?)
    }

    /// Creates or changes placement options. `change` receives the options currently stored under
    /// `name`. Returns warnings about options that are valid but unwise.
    ///
    /// # Errors
    /// Returns any error from `change`, or `FailedPrecondition` if the options are invalid, for
    /// example because they name an unknown zone. A zone with too few nodes only causes a warning.
    pub async fn define_placement(
        &self,
        name: &str,
        change: impl Fn(Option<PlacementOptions>) -> Result<PlacementOptions, Error>,
    ) -> Result<(Vec<String>, Receipt), Error> {
        let key = row(root_rows::OPTIONS, name.as_bytes());
        let change = &change;
        let write = |txn: ReadWrite| {
            let key = key.clone();
            async move {
                let there = txn.get(&key).await?.map(|bytes| decode(&bytes)).transpose()?;
                let options = change(there)?;
                let warnings = options.check(&zones(&txn).await?);
                txn.put(key, codec::encode(&options).into());
                warnings.map_err(Error::FailedPrecondition)
            }
        };
        self.run(write).await
    }

    /// Deletes placement options. Returns `false` if none have this name.
    ///
    /// # Errors
    /// `FailedPrecondition` while the options are assigned to keys.
    pub async fn drop_placement(&self, name: &str) -> Result<(bool, Receipt), Error> {
        let key = row(root_rows::OPTIONS, name.as_bytes());
        let write = |txn: ReadWrite| {
            let key = key.clone();
            async move {
                if txn.get(&key).await?.is_none() {
                    return Ok(false);
                }
                let assigned = txn.scan_all(&rows(root_rows::ASSIGNED), LockMode::Shared).await?;
                let assigned = Placements::from_rows(&[], &assigned)?.assigned;
                let followers =
                    assigned.iter().filter(|assigned| assigned.placement == name).count();
                if followers > 0 {
                    let places = if followers == 1 { "one place" } else { "several places" };
                    let message = format!("placement `{name}` is assigned in {places}");
                    return Err(Error::FailedPrecondition(message));
                }
                txn.delete(key);
                Ok(true)
            }
        };
        self.run(write).await
    }

    /// Assigns placement options to a range. `None` removes the assignment, so that the enclosing
    /// range's options apply. Assignments of nested ranges are kept.
    ///
    /// # Errors
    /// `FailedPrecondition` if the options do not exist.
    pub async fn assign_placement(
        &self,
        range: &KeyRange,
        placement: Option<&str>,
    ) -> Result<Receipt, Error> {
        self.assign_placements(std::slice::from_ref(range), placement).await
    }

    /// Like [`assign_placement`](Self::assign_placement), but for several ranges in one
    /// transaction.
    ///
    /// # Errors
    /// `FailedPrecondition` if the options do not exist.
    pub async fn assign_placements(
        &self,
        ranges: &[KeyRange],
        placement: Option<&str>,
    ) -> Result<Receipt, Error> {
        let write = |txn: ReadWrite| async move { txn.assign_placements(ranges, placement).await };
        self.run(write).await.map(|((), receipt)| receipt)
    }

    /// Removes the assignments of a range and of all ranges within it. Call it when the keys are
    /// deleted.
    ///
    /// # Errors
    /// Returns transient errors once retries are exhausted.
    pub async fn forget_placements_in(&self, range: &KeyRange) -> Result<(), Error> {
        let end = if range.end.is_empty() {
            prefix_end(&row(root_rows::ASSIGNED, b""))
        } else {
            row(root_rows::ASSIGNED, &range.end)
        };
        let within = &KeyRange { start: row(root_rows::ASSIGNED, &range.start), end };
        if self.snapshot(TimestampBound::Strong)?.scan_all(within).await?.is_empty() {
            return Ok(());
        }
        let write = |txn: ReadWrite| async move {
            let assigned = txn.scan_all(within, LockMode::Exclusive).await?;
            assigned.into_iter().for_each(|row| txn.delete(row.key));
            Ok::<(), Error>(())
        };
        self.run(write).await.map(|_| ())
    }

    /// The name of the options that a group uses, or `None` for the default.
    ///
    /// # Errors
    /// Returns transient errors once retries are exhausted.
    pub async fn placement_followed(&self, group: GroupId) -> Result<Option<String>, Error> {
        let key = row(root_rows::FOLLOWING, &group.0.to_be_bytes());
        let stored = self.snapshot(TimestampBound::Strong)?.get(&key).await?;
        let followed = stored.map(|bytes| decode::<(GroupId, String)>(&bytes)).transpose()?;
        Ok(followed.map(|(_, placement)| placement))
    }

    /// Returns all groups listed in the universe's map. A single-process universe has no map, but
    /// its groups are numbered without gaps, so the client probes consecutive group ids, each
    /// at its first replica.
    ///
    /// # Errors
    /// Returns transient errors once retries are exhausted.
    pub async fn groups_there(&self) -> Result<BTreeSet<GroupId>, Error> {
        let mapped =
            self.snapshot(TimestampBound::Strong)?.scan_all(&rows(root_rows::GROUP)).await?;
        let group = |row: &Row| rest(&row.key).try_into().ok().map(u32::from_be_bytes).map(GroupId);
        let mut groups: BTreeSet<GroupId> = mapped.iter().filter_map(group).collect();
        if !groups.is_empty() {
            return Ok(groups);
        }
        for group in (0..).map(GroupId) {
            let Some(node) = self.router().replicas(group).first().copied() else { break };
            match self.router().call_node(node, group, Operation::Status).await {
                Ok(_) => groups.insert(group),
                Err(Error::StaleRoute { .. }) => break,
                Err(error) => return Err(error),
            };
        }
        Ok(groups)
    }
}

/// The number of nodes in each zone. Nodes that are being removed do not count.
async fn zones(txn: &ReadWrite) -> Result<BTreeMap<String, u32>, Error> {
    let mut zones = BTreeMap::new();
    for row in txn.scan_all(&rows(root_rows::NODE), LockMode::Shared).await? {
        let node: NodeInfo = decode(&row.value)?;
        if matches!(node.state, NodeState::Active | NodeState::Draining) {
            *zones.entry(node.zone).or_default() += 1;
        }
    }
    if zones.is_empty() {
        Err(Error::FailedPrecondition(
            "all replicas of this universe are in one process, so there are no zones".into(),
        ))
    } else {
        Ok(zones)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(start: &'static str, end: &'static str) -> KeyRange {
        KeyRange {
            start: Key::from_static(start.as_bytes()),
            end: Key::from_static(end.as_bytes()),
        }
    }

    #[test]
    fn the_narrowest_range_counts() {
        let assigned =
            [("b", "", "all"), ("d", "h", "table"), ("ea", "eb", "row"), ("m", "n", "table")];
        let assigned = assigned.map(|(start, end, name)| Assignment {
            range: range(start, end),
            placement: name.to_owned(),
        });
        let placements = Placements { assigned: assigned.into(), ..Placements::default() };
        let of = ["a", "b", "d", "e", "ea", "eaz", "eb", "h", "m", "z"]
            .map(|key| placements.of(key.as_bytes()).unwrap_or("-"));
        assert_eq!(
            of,
            ["-", "all", "table", "table", "row", "row", "table", "all", "table", "all"]
        );
        let pieces = |start, end| {
            let pieces = placements.pieces_of(&range(start, end));
            let text = |key: &Key| String::from_utf8_lossy(key).into_owned();
            let piece = |(range, name): &(KeyRange, Option<&str>)| {
                format!("{}..{} {}", text(&range.start), text(&range.end), name.unwrap_or("-"))
            };
            pieces.iter().map(piece).collect::<Vec<_>>()
        };
        assert_eq!(
            pieces("", "i"),
            ["..b -", "b..d all", "d..ea table", "ea..eb row", "eb..h table", "h..i all"]
        );
        assert_eq!(pieces("eaa", "eac"), ["eaa..eac row"]);
        assert_eq!(pieces("x", ""), ["x.. all"]);
        assert_eq!(pieces("x", "x"), [""; 0]);
    }
}

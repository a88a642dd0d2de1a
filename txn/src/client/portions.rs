//! Large writes, which travel ahead of their commit: the phase `Staging` (Z8).
//!
//! `server/staging.rs` explains why that is safe.

use super::buffer::{Buffered, size};
use super::read_write::{ReadWrite, State};
use super::{COMMIT_BYTES_MAX, part::Part, runs::Entry};
use crate::{plants, sizes::PORTIONS};
use futures::stream::{FuturesOrdered, TryStreamExt};
use proto::operation::{Intent, Operation, Stage};
use proto::{Error, GroupId, Key, KeyRange, plant::has_fault, retired, stamp};
use std::collections::BTreeMap;
use std::time::Duration;
use truetime::Timestamp;

/// How long a portion is repeated while a disk is busy (Z2).
const PORTION_TIME: Duration = Duration::from_secs(60);

impl ReadWrite {
    /// Removes all versions of a range with the commit (Z12). Call it once, in a small transaction.
    ///
    /// # Errors
    /// `FailedPrecondition` if a group must still serve reads before `unused_from`.
    pub async fn clear(&self, range: &KeyRange, unused_from: Timestamp) -> Result<(), Error> {
        let mut groups: BTreeMap<GroupId, Vec<KeyRange>> = BTreeMap::new();
        self.pieces_of(range)
            .into_iter()
            .for_each(|(group, piece)| groups.entry(group).or_default().push(piece));
        for (group, ranges) in groups {
            self.send_stage(group, Vec::new(), Intent::Clear { ranges, unused_from }).await?;
            self.shared.state.lock().participants.add_portion(group);
        }
        // The copy of an unfinished move may still have the rows. Its mover reads this.
        self.put_stamped(retired::last_clear(), vec![0; 8].into(), vec![0]);
        Ok(())
    }

    pub(super) fn is_large(&self, state: &State) -> bool {
        let sizes = self.sizes();
        if !state.capacity.may_be_large()
            || !sizes.is_large(state.buffer.in_memory().len(), state.buffer.written_bytes())
        {
            return state.buffer.has_spilled();
        }
        let mut groups: BTreeMap<GroupId, (usize, usize)> = BTreeMap::new();
        state.buffer.has_spilled()
            || state.buffer.in_memory().iter().any(|(key, write)| {
                let (keys, bytes) =
                    groups.entry(self.shared.inner.placement.group_of(key)).or_default();
                (*keys, *bytes) = (*keys + 1, *bytes + size(key, &write.value));
                sizes.is_large(*keys, *bytes)
            })
    }

    /// Sends each full portion, and leaves the other writes in memory.
    pub(super) async fn stage(&self) -> Result<(), Error> {
        let (now, sizes) = (self.shared.inner.clock.now()?.latest(), self.sizes());
        let discarded = self.shared.state.lock().buffer.discarded();
        let merged = self.open_state()?.buffer.take_all();
        let mut open: BTreeMap<GroupId, (Vec<Entry>, usize)> = BTreeMap::new();
        let (mut sent, mut kept_bytes) = (FuturesOrdered::new(), 0);
        for next in merged {
            let (key, writes) = next?;
            let Some(write) = writes.into_iter().reduce(|before, write| write.after(&before))
            else {
                continue;
            };
            if discarded.as_ref().is_some_and(|range| range.contains(&key)) {
                continue;
            }
            let (group, key) = self.place(&key, &write, now)?;
            let (entries, bytes) = open.entry(group).or_default();
            let is_full = entries.len() >= sizes.portion_keys || *bytes >= sizes.portion_bytes;
            if group == GroupId::ROOT {
                kept_bytes += size(&key, &write.value);
                check_kept(kept_bytes)?;
            } else if is_full && !has_fault(plants::STAGE_AT_ONCE) {
                sent.push_back(self.send_stage(
                    group,
                    std::mem::take(entries),
                    self.next_portion(group),
                ));
                *bytes = 0;
            }
            *bytes += size(&key, &write.value);
            entries.push((key, write));
            if sent.len() >= PORTIONS {
                sent.try_next().await?;
            }
        }
        sent.try_collect::<()>().await?;
        let mut state = self.open_state()?;
        open.into_values()
            .flat_map(|(entries, _)| entries)
            .for_each(|(key, write)| state.write(key, write));
        Ok(())
    }

    fn next_portion(&self, group: GroupId) -> Intent {
        Intent::Store(self.shared.state.lock().participants.add_portion(group))
    }

    /// The group and the key of a write. `now` stands in for the commit timestamp.
    pub(super) fn place(
        &self,
        key: &Key,
        write: &Buffered,
        now: Timestamp,
    ) -> Result<(GroupId, Key), Error> {
        stamp::check_places(key, write.value.as_ref(), &write.places)?;
        let key = stamp::key_at(key, &write.places, now);
        Ok((self.shared.inner.placement.group_of(&key), key))
    }

    pub(super) async fn send_stage(
        &self,
        group: GroupId,
        entries: Vec<Entry>,
        intent: Intent,
    ) -> Result<(), Error> {
        let mut part = Part::default();
        entries.into_iter().for_each(|(key, write)| part.write(key, write));
        let (txn, age, writes, only_locks) =
            (self.id(), self.age(), part.to_writes(), intent == Intent::Lock);
        let mut limits = self.shared.limits.to_send(part.bytes());
        if limits.outlasts_waits && !only_locks && !self.sizes().lifts_limits {
            limits.operation = PORTION_TIME;
        }
        let manner = self.manner();
        let stage =
            |holds_locks| Operation::Stage(Stage { txn, age, holds_locks, writes, intent, manner });
        match self.call_locking(group, stage, limits).await {
            Err(Error::Moved { fragment }) => {
                if fragment.is_none() {
                    Box::pin(self.shared.inner.look_up_layout(self.shared.limits)).await?;
                }
                Err(Error::aborted("keys that it writes have moved"))
            }
            answer => answer.map(drop),
        }
    }
}

fn check_kept(bytes: usize) -> Result<(), Error> {
    if bytes <= COMMIT_BYTES_MAX {
        return Ok(());
    }
    Err(Error::InvalidArgument(format!(
        "the transaction writes more than {COMMIT_BYTES_MAX} bytes, and cannot be staged: the root group stages nothing"
    )))
}

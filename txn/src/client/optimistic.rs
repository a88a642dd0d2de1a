//! Optimistic read-write transactions (X33). The servers know nothing of them.
//!
//! ```text
//!   reads of one snapshot, noted ──▶ commit: lock what was read ──▶ unchanged ──▶ commit as usual
//!                                                               └─▶ changed ────▶ Aborted
//! ```
//! The locks then hold until the commit timestamp, so the transaction is as serializable as one that
//! took them at once. One without writes commits at its snapshot, and needs none.

use super::phase::{Phase, ended};
use super::views::{Reads, View};
use super::{Isolation, ReadWrite, Snapshot};
use crate::plants;
use proto::plant::has_fault;
use proto::request::LockMode;
use proto::{Error, Key, KeyRange};
use std::collections::BTreeSet;

/// An attempt that has noted more keys and ranges validates them, and continues with locks.
const NOTED_MAX: usize = 10_000;
/// The ranges that are validated together.
const RANGES_AT_ONCE: usize = 64;

/// The snapshot of an optimistic attempt, and what it has read there.
#[derive(Default)]
pub(super) struct OptimisticReads {
    /// The first read takes it.
    snapshot: Option<Snapshot>,
    /// The part of the read set that is not yet validated.
    keys: BTreeSet<Key>,
    ranges: BTreeSet<KeyRange>,
    /// Whether the validation has begun, so that further reads take locks.
    is_validating: bool,
}

/// Reads to validate against their snapshot.
struct Unvalidated {
    snapshot: Snapshot,
    keys: Vec<Key>,
    ranges: Vec<KeyRange>,
}

impl OptimisticReads {
    pub fn snapshot(&self) -> Option<&Snapshot> {
        self.snapshot.as_ref()
    }

    pub fn is_validating(&self) -> bool {
        self.is_validating
    }

    /// The view of the next read. The first one calls `take_snapshot`.
    pub fn view(
        &mut self,
        take_snapshot: impl FnOnce() -> Result<Snapshot, Error>,
    ) -> Result<View, Error> {
        Ok(match &self.snapshot {
            _ if self.is_validating => View::Newest,
            Some(snapshot) => View::Snapshot(snapshot.clone()),
            None => View::Snapshot(self.snapshot.insert(take_snapshot()?).clone()),
        })
    }

    /// Adds to the read set, and returns whether that has become too large.
    fn note(&mut self, keys: &[Key], ranges: &[KeyRange]) -> bool {
        self.keys.extend(keys.iter().cloned());
        self.ranges.extend(ranges.iter().cloned());
        self.keys.len() + self.ranges.len() > NOTED_MAX
    }

    /// Returns the reads to validate. They stay noted, because the validation may be dropped.
    fn begin_validation(&mut self) -> Option<Unvalidated> {
        self.is_validating = true;
        Some(Unvalidated {
            snapshot: self.snapshot.clone()?,
            keys: self.keys.iter().cloned().collect(),
            ranges: self.ranges.iter().cloned().collect(),
        })
    }

    fn note_validated(&mut self, validated: &Unvalidated) {
        validated.keys.iter().for_each(|key| _ = self.keys.remove(key));
        validated.ranges.iter().for_each(|range| _ = self.ranges.remove(range));
    }
}

impl ReadWrite {
    /// Whether a read that begins now must be noted.
    pub(super) fn reads_optimistically(&self) -> bool {
        self.isolation() == Isolation::Optimistic && self.shared.state.lock().reads.are_noted()
    }

    /// Adds keys and ranges to the read set. Call it before the read returns its rows.
    pub(super) async fn note_read(&self, keys: &[Key], ranges: &[KeyRange]) -> Result<(), Error> {
        let is_full = {
            let mut state = self.open_state()?;
            // The commit has begun, so a later read would not be validated.
            if !matches!(state.phase, Phase::Executing | Phase::Cancelled) {
                return Err(ended());
            }
            let Reads::Optimistic(reads) = &mut state.reads else { return Ok(()) };
            reads.note(keys, ranges)
        };
        if is_full { Box::pin(self.validate()).await } else { Ok(()) }
    }

    /// Validates the reads of an attempt that has more to commit than its snapshot. The commit
    /// does so too.
    ///
    /// # Errors
    /// `Aborted` if a row has changed since the snapshot.
    pub async fn validate_for_commit(&self) -> Result<(), Error> {
        let needs_it = self.isolation() == Isolation::Optimistic && {
            let state = self.shared.state.lock();
            state.buffer.count() > 0 || !state.participants.asked().is_empty()
        };
        if needs_it { Box::pin(self.validate()).await } else { Ok(()) }
    }

    /// Validates the reads of an optimistic attempt. Its further reads lock the newest rows.
    ///
    /// # Errors
    /// `Aborted` if a row has changed since the snapshot.
    pub async fn end_optimism(&self) -> Result<(), Error> {
        if self.reads_optimistically() { Box::pin(self.validate()).await } else { Ok(()) }
    }

    /// Locks the read set, and aborts if any row in it has changed since the snapshot.
    pub(super) async fn validate(&self) -> Result<(), Error> {
        let unvalidated = match &mut self.open_state()?.reads {
            Reads::Optimistic(reads) => reads.begin_validation(),
            Reads::Locking | Reads::Snapshot(_) => None,
        };
        let Some(unvalidated) = unvalidated else { return Ok(()) };
        let Unvalidated { snapshot, keys, ranges } = &unvalidated;
        let statement = Some(snapshot.clone());
        let stored = ReadWrite { need: None, statement, may_wait: true, ..self.as_of(0) };
        if !has_fault(plants::KEYS_NOT_VALIDATED) {
            stored.get_many(keys, LockMode::Shared).await?;
        }
        for part in
            ranges.chunks(RANGES_AT_ONCE).filter(|_| !has_fault(plants::RANGES_NOT_VALIDATED))
        {
            stored.verify_ranges(snapshot, part, LockMode::Shared).await?;
        }
        if let Reads::Optimistic(reads) = &mut self.shared.state.lock().reads {
            reads.note_validated(&unvalidated);
        }
        Ok(())
    }
}

//! Optimistic read-write transactions (X33). The servers know nothing of them.
//!
//! ```text
//!   reads of one snapshot, noted ──▶ commit: lock what was read ──▶ unchanged ──▶ commit as usual
//!                                                               └─▶ changed ────▶ Aborted
//! ```
//! The locks then hold until the commit timestamp, so the transaction is as serializable as one that
//! took them at once. One without writes commits at its snapshot, and needs none.

use super::Snapshot;
use super::isolation::View;
use super::phase::{Phase, ended};
use super::read_write::{ReadWrite, State};
use crate::plants;
use proto::plant::has_fault;
use proto::request::LockMode;
use proto::{Error, Key, KeyRange};
use std::collections::BTreeSet;

/// An attempt that has noted more keys and ranges validates them, and continues with locks.
const NOTED_MAX: usize = 10_000;
/// The ranges that are validated together.
const RANGES_AT_ONCE: usize = 64;

/// The state of an optimistic attempt.
#[derive(Default)]
pub(super) struct Optimistic {
    /// The first read takes it.
    pub snapshot: Option<Snapshot>,
    /// The part of the read set that is not yet validated.
    keys: BTreeSet<Key>,
    ranges: BTreeSet<KeyRange>,
    /// Whether further reads take locks.
    is_locking: bool,
}

impl State {
    /// Whether a read that begins now must be noted.
    pub fn reads_optimistically(&self) -> bool {
        self.optimistic.as_ref().is_some_and(|optimistic| !optimistic.is_locking)
    }
}

impl ReadWrite {
    /// Lets this attempt read without locks. Call it before the first read or write. It has no
    /// effect under snapshot isolation.
    pub fn be_optimistic(&self) {
        let mut state = self.shared.state.lock();
        if state.isolated.is_none() {
            state.optimistic.get_or_insert_default();
        }
    }

    pub(super) fn optimistic_view(&self, optimistic: &mut Optimistic) -> Result<View, Error> {
        Ok(match (&self.statement, &optimistic.snapshot) {
            (Some(validated), _) => View::Unchanged(validated.clone()),
            _ if optimistic.is_locking => View::Newest,
            (_, Some(snapshot)) => View::Snapshot(snapshot.clone()),
            (_, None) => {
                View::Snapshot(optimistic.snapshot.insert(self.strong_snapshot()?).clone())
            }
        })
    }

    pub(super) fn reads_optimistically(&self) -> bool {
        self.shared.state.lock().reads_optimistically()
    }

    /// Adds keys and ranges to the read set. Call it before the read returns its rows.
    pub(super) async fn note_read(&self, keys: &[Key], ranges: &[KeyRange]) -> Result<(), Error> {
        let noted = {
            let mut state = self.open_state()?;
            // The commit has begun, so a later read would not be validated.
            if !matches!(state.phase, Phase::Executing | Phase::Cancelled) {
                return Err(ended());
            }
            let Some(optimistic) = &mut state.optimistic else { return Ok(()) };
            optimistic.keys.extend(keys.iter().cloned());
            optimistic.ranges.extend(ranges.iter().cloned());
            optimistic.keys.len() + optimistic.ranges.len()
        };
        if noted > NOTED_MAX { Box::pin(self.validate()).await } else { Ok(()) }
    }

    /// Validates the reads of an attempt that has more to commit than its snapshot. The commit
    /// does so too.
    ///
    /// # Errors
    /// `Aborted` if a row has changed since the snapshot.
    pub async fn validate_for_commit(&self) -> Result<(), Error> {
        let needs_it = {
            let state = self.shared.state.lock();
            state.optimistic.is_some() && (state.count() > 0 || !state.asked.is_empty())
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
        let (snapshot, keys, ranges) = {
            let mut state = self.open_state()?;
            let Some(optimistic) = &mut state.optimistic else { return Ok(()) };
            optimistic.is_locking = true;
            let Some(snapshot) = optimistic.snapshot.clone() else { return Ok(()) };
            // The notes stay until they are validated, because the future may be dropped.
            let keys = Vec::from_iter(optimistic.keys.iter().cloned());
            (snapshot, keys, Vec::from_iter(optimistic.ranges.iter().cloned()))
        };
        let statement = Some(snapshot.clone());
        let stored = ReadWrite { need: None, statement, may_wait: true, ..self.as_of(0) };
        if !has_fault(plants::KEYS_NOT_VALIDATED) {
            stored.get_many(&keys, LockMode::Shared).await?;
        }
        for part in
            ranges.chunks(RANGES_AT_ONCE).filter(|_| !has_fault(plants::RANGES_NOT_VALIDATED))
        {
            stored.verify_ranges(&snapshot, part, LockMode::Shared).await?;
        }
        if let Some(optimistic) = &mut self.shared.state.lock().optimistic {
            keys.iter().for_each(|key| _ = optimistic.keys.remove(key));
            ranges.iter().for_each(|range| _ = optimistic.ranges.remove(range));
        }
        Ok(())
    }
}

//! What an attempt with snapshot isolation, or at READ COMMITTED, knows about its snapshot and the
//! keys that it has compared with it (X29, G22). `verify.rs` sends the requests.

use super::batch::Values;
use super::buffer::Buffered;
use super::{Isolation, Snapshot, View};
use proto::Key;
use proto::claim::Claim;
use proto::request::{LockMode, Versioned};
use std::collections::{BTreeMap, BTreeSet};

/// A statement keeps at most so many changed rows for its next run.
const CHANGED_ROWS_MAX: usize = 16;

pub(super) struct SnapshotReads {
    isolation: Isolation,
    /// The snapshot of the transaction, or at READ COMMITTED that of the running statement.
    snapshot: Option<Snapshot>,
    /// The keys that have not changed since the snapshot, each with its writer's lock.
    verified: BTreeMap<Key, Claim>,
    /// The other keys that the attempt has written.
    unverified: BTreeSet<Key>,
    /// The rows that have made the current statement run again. Its writer's locks keep them as they are.
    changed: BTreeMap<Key, (Claim, Versioned)>,
    basis: Basis,
}

/// The rows on which the running statement at READ COMMITTED bases its changes (K14).
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Basis {
    Snapshot,
    /// The snapshot, unless the statement chooses otherwise.
    Open,
    Newest,
}

impl SnapshotReads {
    pub fn new(isolation: Isolation) -> SnapshotReads {
        SnapshotReads {
            isolation,
            snapshot: None,
            verified: BTreeMap::new(),
            unverified: BTreeSet::new(),
            changed: BTreeMap::new(),
            basis: Basis::Snapshot,
        }
    }

    pub fn snapshot(&self) -> Option<&Snapshot> {
        self.snapshot.as_ref()
    }

    pub fn statement_snapshot(&self) -> Option<&Snapshot> {
        self.snapshot.as_ref().filter(|_| self.isolation.is_read_committed())
    }

    pub fn set_snapshot(&mut self, snapshot: Option<Snapshot>) {
        self.snapshot = snapshot;
    }

    /// Begins a run of a statement. Only a repeated run can use the changed rows.
    pub fn begin_statement(&mut self, snapshot: Snapshot, is_repeated: bool) {
        if !is_repeated {
            self.changed.clear();
        }
        self.snapshot = Some(snapshot);
    }

    pub fn basis(&self) -> Basis {
        self.basis
    }

    /// Only a statement at READ COMMITTED can leave its snapshot.
    pub fn set_basis(&mut self, basis: Basis) {
        if self.isolation.is_read_committed() {
            self.basis = basis;
        }
    }

    /// Notes a write whose key must still be verified. Where writes are locked at once, the lock must
    /// also keep `FOR SHARE` out of the written columns (G25).
    pub fn note_write(&mut self, key: &Key, write: &Buffered) {
        let is_enough = |held: &Claim| {
            !self.isolation.locks_writes_at_once() || held.writes().contains(write.claim().writes())
        };
        if !self.verified.get(key).is_some_and(is_enough) {
            self.unverified.insert(key.clone());
        }
    }

    /// The written keys that may have changed since the snapshot.
    pub fn unverified(&self) -> impl Iterator<Item = &Key> {
        self.unverified.iter()
    }

    /// Notes that these locked keys have not changed since the snapshot.
    pub fn note_verified(&mut self, keys: Vec<Key>, claim: Claim) {
        // A write of a key with a reader's lock must still take its own.
        if claim.mode() != LockMode::Exclusive {
            return;
        }
        for key in keys {
            self.unverified.remove(&key);
            let held = self.verified.entry(key).or_insert(claim);
            if !held.covers(&claim) {
                *held = held.union(&claim).unwrap_or(claim);
            }
        }
    }

    /// Notes that all written keys are locked. If that was done without a snapshot, the locks keep
    /// them from changing after any later one.
    pub fn note_writes_locked(&mut self) {
        if self.isolation.locks_writes_at_once() {
            self.unverified.clear();
        }
    }

    /// Forgets all keys, so that one that is written again is verified again.
    pub fn forget_keys(&mut self) {
        self.verified.clear();
        self.unverified.clear();
    }

    /// Forgets what the attempt has learned under its locks on these keys, or on any (G48).
    pub fn forget_locks(&mut self, keys: Option<&[Key]>) {
        match keys {
            Some(keys) => keys.iter().for_each(|key| _ = self.verified.remove(key)),
            None => self.verified.clear(),
        }
        self.changed.clear();
    }

    /// Keeps the newest rows that a statement has locked, so that its next run needs no request.
    pub fn keep_changed_rows(
        &mut self,
        keys: Vec<Key>,
        claim: Claim,
        newest: &[Option<Versioned>],
    ) {
        if self.isolation.is_read_committed()
            && claim.mode() == LockMode::Exclusive
            && self.changed.len() + keys.len() <= CHANGED_ROWS_MAX
        {
            let rows = keys.into_iter().zip(newest);
            self.changed.extend(rows.filter_map(|(key, row)| Some((key, (claim, row.clone()?)))));
        }
    }

    /// The rows that a read would find, if an earlier run of the statement has locked them all.
    pub fn changed_rows(&self, keys: &[Key], wanted: Claim, view: &View) -> Option<Values> {
        let (View::Snapshot(snapshot) | View::Unchanged(snapshot)) = view else { return None };
        let row = |key| {
            let (held, row) = self.changed.get(key)?;
            let is_locked = matches!(view, View::Snapshot(_)) || held.covers(&wanted);
            (is_locked && row.0 <= snapshot.timestamp()).then(|| Some(row.clone()))
        };
        keys.iter().map(row).collect()
    }
}

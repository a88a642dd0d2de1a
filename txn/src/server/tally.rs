//! Counts aborts and lock waits, for metrics. Nothing here affects a decision.

use super::roles::Role;
use super::{Leader, Manager};
use crate::histogram::Histogram;
use proto::TxnId;
use std::ops::AddAssign;

/// Why a group has aborted an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// An older transaction needed its locks (X2).
    Conflict,
    /// Its client was silent for too long (X4).
    Timeout,
    /// Its locks were lost with a leader (X3).
    LeaderChange,
    /// Its keys have moved to another group (S3).
    Moved,
    /// It could not commit while its schema was valid (S1).
    SchemaChange,
    /// A key that it inserts has a row.
    DuplicateKey,
    /// Its client has cancelled the commit, or asked for the outcome first (X9, X24).
    Cancelled,
    /// Another group of its commit was late (X6).
    Participant,
}

impl Cause {
    /// All causes, with their names in metrics.
    pub const ALL: [(Cause, &str); 8] = [
        (Cause::Conflict, "conflict"),
        (Cause::Timeout, "timeout"),
        (Cause::LeaderChange, "leader_change"),
        (Cause::Moved, "moved"),
        (Cause::SchemaChange, "schema_change"),
        (Cause::DuplicateKey, "duplicate_key"),
        (Cause::Cancelled, "cancelled"),
        (Cause::Participant, "participant"),
    ];
}

/// What a replica has counted while it was the leader.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tally {
    /// The number of aborts, indexed by [`Cause`].
    pub aborts: [u64; Cause::ALL.len()],
    /// The waits for locks that have ended.
    pub lock_waits: Histogram,
    /// How often the replica has begun to lead.
    pub elections: u64,
}

impl AddAssign for Tally {
    fn add_assign(&mut self, more: Tally) {
        self.aborts.iter_mut().zip(more.aborts).for_each(|(count, more)| *count += more);
        self.lock_waits += more.lock_waits;
        self.elections += more.elections;
    }
}

impl Manager {
    /// What this replica has counted since it started.
    pub fn tally(&self) -> Tally {
        self.tally
    }
}

impl Leader<'_> {
    /// Counts an attempt that this group is about to abort, unless its fate is already settled.
    pub(super) fn count_abort(&mut self, txn: TxnId, cause: Cause) {
        let is_settled = match self.leading.roles.get(txn) {
            Some(Role::Proposed(_) | Role::Chosen(_)) => true,
            role => role.is_some_and(Role::is_lost) || self.replicated.outcomes.contains_key(&txn),
        };
        self.tally.aborts[cause as usize] += u64::from(!is_settled);
    }
}

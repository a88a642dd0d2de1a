//! Transaction manager settings.

use super::Origin;
use truetime::{Interval, Timestamp};

/// The settings of a [`Manager`](super::Manager).
#[derive(Clone, Copy, Debug)]
pub struct Config {
    /// A client that is silent for this long loses its locks unless the transaction is prepared
    /// (X4). A coordinator aborts a transaction that is still undecided this long after first
    /// hearing of it (X9).
    pub txn_timeout_ms: u64,
    /// How long a coordinator waits for the commit request once a participant has prepared. The
    /// client sends the prepare requests and the commit request at the same time. If the commit
    /// request does not arrive in time, the coordinator aborts the transaction. This time is short,
    /// because prepared transactions block readers. Four round trips are added to it.
    pub commit_grace_ms: u64,
    /// The maximum time for which a read-only participant promises to keep its read locks. The
    /// participant renews the promise until the transaction times out. A transaction aborts if its
    /// commit timestamp is later than the promise's expiry.
    pub read_hold_ms: u64,
    /// Whether locks are released when a commit is chosen instead of when it takes effect. Disabled
    /// only to compare the two behaviours.
    pub early_release: bool,
    /// How often an unanswered message to another group is resent (X10).
    pub resend_ms: u64,
    /// How long the outcome of a transaction is kept (X9).
    pub outcome_keep_ms: u64,
    /// How long old versions are kept, until a `Retain` command says otherwise (R5).
    pub retention_ms: u64,
    /// The maximum number of requests waiting for locks, and also of reads waiting for safe time.
    pub waiting_max: usize,
    /// The number of locks at which all further ones of a transaction grow into ranges (Z5). Each key
    /// or range counts once.
    pub locks_max: usize,
    /// The keys that the group holds until a range moves into or out of it (S2).
    pub origin: Origin,
}

impl Config {
    /// The latest commit timestamp for which read locks can be promised now, unless the lease ends
    /// earlier.
    pub(super) fn read_hold(&self, now: Interval) -> Timestamp {
        now.latest().plus_micros(self.read_hold_ms * 1_000)
    }
}

impl Default for Config {
    fn default() -> Self {
        Config {
            txn_timeout_ms: 10_000,
            commit_grace_ms: 400,
            read_hold_ms: 2_000,
            early_release: true,
            resend_ms: 500,
            outcome_keep_ms: 300_000,
            retention_ms: 3_600_000,
            waiting_max: 10_000,
            locks_max: 10_000_000,
            origin: Origin::default(),
        }
    }
}

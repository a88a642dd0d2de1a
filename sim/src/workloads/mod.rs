//! Client workloads, one file each.
//!
//! A [`Workload`] defines the keys, their initial values, what a client does in one turn, and the
//! history properties that the general checkers do not cover. A [`Worker`] executes and records the
//! turns. It retries aborted transactions, keeping their age for wound-wait, and repeats snapshot
//! reads. In some runs it dies during a transaction.
//!
//! Every value is a [`Cell`] containing the id of the transaction that wrote it, so each read
//! identifies its writer.
//!
//! | workload | a turn | tests |
//! |---|---|---|
//! | [`bank`] | transfers units, or reads all accounts | atomicity across groups; the total |
//! | [`list_append`] | appends its id to lists, or reads lists | lost updates, order of writers |
//! | [`long_fork`] | writes one key, or reads many at one timestamp | readers that disagree about the order of two writes |
//! | [`causal_reverse`] | writes a key after another client's acknowledged write | seeing the effect without the cause |
//! | [`write_skew`] | withdraws from one of two keys if their sum allows it | decisions based on outdated reads |
//! | [`follower_reads`] | writes, or reads from any replica at any timestamp | safe time (R1, R2, R4) |
//! | [`hot_row`] | increments a single shared row | lock hand-over, early release, wound-wait |
//! | [`pinned`] | like `follower_reads`, or reads a pinned snapshot repeatedly | history that is collected too early (R5) |
//! | `ranges` | reads pages of several ranges, and increments a key | direction, gaps, locks for one page (R7, R8, X21) |
//! | `yielding` | leaves a transaction idle, or cancels a commit; some read a snapshot | lost locks, outcomes, lost updates (X24, X25, X29) |
//!
//! [`keys()`] assigns keys to groups round-robin, unless keys can move. A transaction on two
//! neighbouring keys therefore usually spans two groups.

pub mod bank;
pub(crate) mod bulk;
pub mod causal_reverse;
pub mod follower_reads;
pub mod hot_row;
pub mod list_append;
pub mod long_fork;
pub(crate) mod mortal;
pub mod pinned;
pub(crate) mod ranges;
pub mod settling;
pub(crate) mod stamped;
pub(crate) mod validating;
pub mod worker;
pub mod write_skew;
pub(crate) mod yielding;

pub(crate) use mortal::{Death, Life};
pub use worker::{History, Plan, Reads, Worker, client};

use crate::history::{Cell, CellValue, Operation, Violation};
use crate::options::Options;
use futures::future::BoxFuture;
use proto::{GroupId, Key};
use std::fmt;
use std::sync::Arc;
use txn::client::{HashPlacement, Placement, SharedLayout};

/// Defines how the clients behave.
pub trait Workload: Send + Sync {
    /// All keys with their initial values.
    fn opening(&self) -> Vec<(Key, CellValue)>;

    /// Runs one turn for a client.
    fn turn<'a>(&'a self, worker: &'a mut Worker) -> BoxFuture<'a, ()>;

    /// Checks the history properties that the general checkers do not cover.
    ///
    /// # Errors
    /// The violation, if there is one.
    fn judge(&self, history: &[Operation]) -> Result<(), Violation>;
}

/// The kind of workload in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Transfers between accounts: see [`bank`].
    Bank,
    /// Appends to lists: see [`list_append`].
    ListAppend,
    /// Single-key writes and multi-key reads: see [`long_fork`].
    LongFork,
    /// Writes that follow an acknowledged write: see [`causal_reverse`].
    CausalReverse,
    /// Withdrawals from pairs of keys: see [`write_skew`].
    WriteSkew,
    /// Reads at any replica: see [`follower_reads`].
    FollowerReads,
    /// Increments of one row: see [`hot_row`].
    HotRow,
    /// Reads of pinned snapshots: see [`pinned`].
    Pinned,
    /// Reads and writes of tables: see [`crate::schema`].
    Tables,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Kind::Bank => "transfers",
            Kind::ListAppend => "appends",
            Kind::LongFork => "single writes",
            Kind::CausalReverse => "chains of writes",
            Kind::WriteSkew => "withdrawals",
            Kind::FollowerReads => "reads anywhere",
            Kind::HotRow => "increments",
            Kind::Pinned => "pinned snapshots",
            Kind::Tables => "rows of tables",
        })
    }
}

/// Creates the workload for a run.
pub fn of(options: &Options) -> Arc<dyn Workload> {
    match options.workload {
        Kind::Bank => Arc::new(bank::Bank::new(options)),
        Kind::ListAppend => Arc::new(list_append::ListAppend::new(options)),
        Kind::LongFork => Arc::new(long_fork::LongFork::new(options)),
        Kind::CausalReverse => Arc::new(causal_reverse::CausalReverse::new(options)),
        Kind::WriteSkew => Arc::new(write_skew::WriteSkew::new(options)),
        Kind::FollowerReads => Arc::new(follower_reads::FollowerReads::new(options)),
        Kind::HotRow => Arc::new(hot_row::HotRow::new(options)),
        Kind::Pinned => Arc::new(pinned::PinnedReads::new(options)),
        Kind::Tables => unreachable!("these scenarios have processes of their own"),
    }
}

/// The placement that a client starts with. If keys move, this is the initial layout, and the
/// client learns about the moves later.
pub fn known(options: &Options) -> Arc<dyn Placement> {
    if options.moves() {
        Arc::new(SharedLayout::default())
    } else {
        Arc::new(placement(options.groups))
    }
}

/// The placement used when keys never move. Each key is its own directory.
pub fn placement(groups: u32) -> HashPlacement {
    HashPlacement { groups, root_prefix: Key::new(), directory: |key| Some(key) }
}

/// Returns a key that begins with `name` and belongs to `group`.
pub fn key_in(groups: u32, group: GroupId, name: &str) -> Key {
    let placement = placement(groups);
    let names = (0..).map(|n| Key::from(format!("{name}.{n}")));
    let mut there = names.filter(|key| placement.group_of(key) == group);
    there.next().expect("a hash meets every group")
}

/// Creates `count` keys. They are assigned to groups round-robin, unless keys can move. Keys that
/// can move are in ascending order, and one group initially holds them all.
pub fn keys(options: &Options, count: u32, name: &str) -> Vec<Key> {
    if options.moves() {
        return (0..count).map(|n| Key::from(format!("{name}-{n:02}"))).collect();
    }
    let group = |n: u32| GroupId(1 + n % options.groups);
    (0..count).map(|n| key_in(options.groups, group(n), &format!("{name}-{n:02}"))).collect()
}

/// The number in a cell, or 0 if there is no cell.
pub(crate) fn number(cell: Option<&Cell>) -> i64 {
    cell.and_then(Cell::as_number).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbours_lie_in_different_groups() {
        let options = Options { groups: 3, ..Options::quiet() };
        let keys = keys(&options, 7, "k");
        let groups: Vec<u32> = keys.iter().map(|key| placement(3).group_of(key).0).collect();
        assert_eq!(groups, [1, 2, 3, 1, 2, 3, 1]);
    }
}

//! The outcomes of a stopped process's transactions.
//!
//! A transaction exists only in the process that began it. If its client commits after that process
//! has gone, another process cannot tell whether an earlier attempt has committed. So a process that
//! stops in order stores what it knows in the registry, in the row `stopped/PROCESS`.

use super::{Committed, OpenTransaction, State, Transactions};
use crate::convert::failure;
use crate::registry::Registry;
use bytes::{Buf, Bytes};
use futures::future::join_all;
use prost::Message;
use sql::MutationKind;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tables::encoding::Prefix;
use tonic::Status;
use truetime::Timestamp;

/// The start of the names of the rows.
const ROWS: &str = "stopped/";
/// A process that stops deletes the rows that are older than this.
const KEPT_FOR: Duration = Duration::from_secs(3_600);
/// Maximum number of commits in a row.
const COMMITS_MAX: usize = 10_000;
/// How long each step of ending a transaction may take, besides two round trips.
const END_WITHIN: Duration = Duration::from_millis(500);
const REASON: &str = "The server that began the transaction has stopped";

/// The record of a stopped process. The outcome of a transaction that it does not list is unknown.
#[derive(Clone, PartialEq, Message)]
struct Outcomes {
    /// The time of the stop, in microseconds since 1970.
    #[prost(uint64, tag = "1")]
    stopped_us: u64,
    /// The numbers of the aborted transactions.
    #[prost(uint64, repeated, tag = "2")]
    aborted: Vec<u64>,
    /// The latest commits, whose answers may have been lost.
    #[prost(message, repeated, tag = "3")]
    commits: Vec<Commit>,
}

#[derive(Clone, PartialEq, Message)]
struct Commit {
    #[prost(uint64, tag = "1")]
    number: u64,
    /// The prefix of the database.
    #[prost(bytes = "vec", tag = "2")]
    database: Vec<u8>,
    #[prost(uint64, tag = "3")]
    timestamp_us: u64,
    #[prost(int64, tag = "4")]
    mutations: i64,
}

fn row_name(process: u64) -> String {
    format!("{ROWS}{process:016x}")
}

impl Transactions {
    /// Makes all later attempts to begin a transaction fail with `UNAVAILABLE`.
    pub fn refuse_new(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }

    /// Whether a transaction has not ended.
    pub fn has_open(&self) -> bool {
        self.known.lock().values().any(|open| open.alive.lock().is_some())
    }

    /// Aborts the transactions that no request is using.
    pub async fn abort_unused(&self) {
        join_all(self.all().iter().map(|open| open.end_if_unused(REASON))).await;
    }

    fn all(&self) -> Vec<Arc<OpenTransaction>> {
        self.known.lock().values().cloned().collect()
    }

    /// Ends all transactions, and stores the outcomes that are certain.
    ///
    /// # Errors
    /// The registry is unavailable.
    pub async fn store_outcomes(&self, registry: &Registry) -> Result<(), Status> {
        let aborted = join_all(self.all().iter().map(end)).await;
        let aborted: Vec<u64> = aborted.into_iter().flatten().collect();
        let commits = self.latest_commits();
        if aborted.is_empty() && commits.is_empty() {
            return Ok(());
        }
        let now = registry.now().await?;
        let outcomes = Outcomes { stopped_us: now.micros(), aborted, commits };
        registry
            .put(MutationKind::InsertOrUpdate, &row_name(self.process), None, &outcomes)
            .await?;
        for row in registry.list(ROWS).await? {
            if row.decode::<Outcomes>()?.stopped_us < now.minus(KEPT_FOR).micros() {
                registry.delete(&row.name).await?;
            }
        }
        Ok(())
    }

    fn latest_commits(&self) -> Vec<Commit> {
        let commits = self.commits.lock();
        let latest = commits.iter().rev().take(COMMITS_MAX);
        latest
            .map(|(number, (_, database, committed))| Commit {
                number: *number,
                database: database.as_bytes().to_vec(),
                timestamp_us: committed.timestamp.micros(),
                mutations: committed.mutations,
            })
            .collect()
    }
}

/// Ends a transaction. Returns its number if it is certain that it never commits.
async fn end(open: &Arc<OpenTransaction>) -> Option<u64> {
    let limit = open.ambient.with_round_trips(END_WITHIN, 2);
    // A request that still uses the transaction may be a commit, so only the locks are released.
    if open.ambient.within(limit, open.lock()).await.is_none() {
        open.ambient.within(limit, open.rollback()).await;
        return None;
    }
    let settled = async {
        open.end_if_unused(REASON).await;
        let mut guard = open.lock().await;
        // This asks for the outcome if the coordinator's answer was lost, and updates the state.
        let _ = guard.settled().await;
        matches!(guard.turn.state, State::Aborted(..))
    };
    open.ambient.within(limit, settled).await?.then_some(open.number)
}

/// Looks up the commit of a transaction that another process has begun. Returns `None` if the
/// outcome is unknown.
///
/// # Errors
/// `ABORTED` if that process has aborted the transaction.
pub(crate) async fn stored_commit(
    registry: &Registry,
    database: Prefix,
    id: &Bytes,
) -> Result<Option<Committed>, Status> {
    let mut parts = id.slice(1..);
    let process = parts.get_u64();
    let number = parts.get_u64();
    let Some(row) = registry.get(&row_name(process)).await? else { return Ok(None) };
    let outcomes: Outcomes = row.decode()?;
    if outcomes.aborted.contains(&number) {
        return Err(failure::aborted(REASON));
    }
    let is_it =
        |commit: &&Commit| commit.number == number && commit.database == database.as_bytes();
    Ok(outcomes.commits.iter().find(is_it).map(|commit| Committed {
        timestamp: Timestamp::from_micros(commit.timestamp_us),
        mutations: commit.mutations,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// After an upgrade, a newer program reads the row that this one has written.
    #[test]
    fn the_stored_form_does_not_change() {
        const STORED: &[u8] = &[8, 9, 18, 2, 1, 3, 26, 12, 8, 2, 18, 4, 1, 2, 3, 4, 24, 7, 32, 5];
        let commit =
            Commit { number: 2, database: vec![1, 2, 3, 4], timestamp_us: 7, mutations: 5 };
        let outcomes = Outcomes { stopped_us: 9, aborted: vec![1, 3], commits: vec![commit] };
        assert_eq!(outcomes.encode_to_vec(), STORED);
        assert_eq!(Outcomes::decode(STORED), Ok(outcomes));
        assert_eq!(row_name(0xab), "stopped/00000000000000ab");
    }
}

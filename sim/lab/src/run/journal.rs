//! The notes that are taken while a scenario runs.

use super::Run;
use super::course::Look;
use crate::scenario::{Invalid, MS};
use history::Operation;
use proto::TxnId;
use sim::program::DatabaseCatalog;
use sim::{Party, Recording};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use truetime::Timestamp;

/// What the clients and the sampler write down during a run.
#[derive(Default)]
pub struct Journal {
    /// The latencies and failures of each kind of transaction.
    pub timings: BTreeMap<String, Timing>,
    /// The transactions that were tried again after an abort.
    pub retries: u64,
    /// The reads that began again because of an uncertain version.
    pub restarts: u64,
    pub schema_changes: Vec<SchemaChange>,
    /// The index entries that differ from their tables at the end, or why they could not be read.
    pub index_differences: Option<Result<u64, String>>,
    /// The transactions, in the order of their ends.
    pub entries: Vec<Entry>,
    /// The time and the result of each step of a script, by its position.
    pub steps: BTreeMap<usize, (Range<i64>, String)>,
    pub invariants: Vec<Checked>,
    pub(super) leader_changes: u64,
    pub(super) leader_changes_at_start: Option<u64>,
    /// When the current transaction of each client began, and whether it only reads.
    pub(super) open: BTreeMap<u32, (u64, bool)>,
    /// True time at the end of the set-up.
    pub(super) first_state: Timestamp,
    /// The attempts with snapshot isolation, by their client and the timestamp of their snapshot.
    pub(super) isolated: BTreeMap<(u32, Timestamp), TxnId>,
    /// The servers that events have crashed.
    pub(super) down: BTreeSet<usize>,
    pub(super) recording: Recording,
    pub(super) history: Vec<Operation>,
    pub(super) claims: BTreeMap<Party, Vec<Look>>,
    pub(super) catalogs: Vec<DatabaseCatalog>,
}

#[derive(Clone, Debug, Default)]
pub struct Timing {
    pub samples: Vec<Sample>,
    pub failures: u64,
    pub first_error: Option<String>,
}

#[derive(Clone, Copy, Debug)]
pub struct Sample {
    pub client: u32,
    pub ended_s: f64,
    pub latency_ms: f64,
}

impl Timing {
    pub fn latencies_ms(&self) -> Vec<f64> {
        self.samples.iter().map(|sample| sample.latency_ms).collect()
    }
}

#[derive(Clone, Debug)]
pub struct SchemaChange {
    pub at_ns: i64,
    pub took_ms: f64,
    pub is_done: bool,
    /// The clients whose probe failed right after the change.
    pub failed_probes: usize,
    pub error: Option<String>,
}

/// A transaction with all its attempts. Times are those of the scenario.
#[derive(Clone, Debug)]
pub struct Entry {
    pub name: String,
    pub client: u32,
    pub during: Range<i64>,
    /// The time that it has waited for the database.
    pub latency_ns: i64,
    pub failure: Option<Failed>,
    pub only_reads: bool,
}

/// Why a transaction has failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Failed {
    /// The database was not available.
    #[error("{0}")]
    Unanswered(String),
    /// It met a conflict, or broke a constraint.
    #[error("{0}")]
    Refused(String),
    /// A statement is wrong, whatever the rows are.
    #[error("{0}")]
    Mistake(Invalid),
}

impl From<proto::Error> for Failed {
    fn from(error: proto::Error) -> Failed {
        let kind = if error.is_aborted() { Failed::Refused } else { Failed::Unanswered };
        kind(error.to_string())
    }
}

/// The checks of one invariant.
#[derive(Clone, Debug, Default)]
pub struct Checked {
    /// The number of states that the commits have made, and of those that were read.
    pub states: usize,
    pub read: usize,
    /// Whether the query has returned a row in any state.
    pub has_rows: bool,
    /// The timestamps at which it does not hold, as times of the scenario.
    pub broken_ns: Vec<i64>,
    pub error: Option<String>,
}

impl Run<'_> {
    /// Notes the latency of a transaction that has just ended, or its failure.
    pub(super) fn count(&self, name: &str, client: u32, result: Result<u64, Failed>) {
        let mut journal = self.journal.borrow_mut();
        let now_ns = self.schedule.now_ns();
        let timing = journal.timings.entry(name.into()).or_default();
        match &result {
            Ok(ns) => {
                let ended_s = self.seconds(now_ns);
                timing.samples.push(Sample { client, ended_s, latency_ms: *ns as f64 / MS as f64 });
            }
            Err(error) => {
                timing.failures += 1;
                timing.first_error.get_or_insert_with(|| error.to_string());
            }
        }
        let (began_ns, only_reads) = journal.open.remove(&client).unwrap_or((now_ns, false));
        journal.entries.push(Entry {
            name: name.into(),
            client,
            during: self.schedule.relative(began_ns)..self.schedule.relative(now_ns),
            latency_ns: result.as_ref().map_or(now_ns - began_ns, |ns| *ns).cast_signed(),
            failure: result.err(),
            only_reads,
        });
    }
}

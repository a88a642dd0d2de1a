//! Per-minute statistics for the read-write transactions that this process has run. Each attempt is
//! counted separately.

use super::Rows;
use super::activity::{Active, Activity, now};
use super::intervals::{average, int, sum};
use std::ops::AddAssign;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tables::{Prefix, Row};
use truetime::Timestamp;

const TOTAL: &str = "INTERVAL_END TIMESTAMP, ATTEMPT_COUNT INT64, COMMIT_ATTEMPT_COUNT INT64,
    COMMIT_ABORT_COUNT INT64, COMMIT_RETRY_COUNT INT64, AVG_TOTAL_LATENCY_SECONDS FLOAT64 NULL,
    AVG_COMMIT_LATENCY_SECONDS FLOAT64 NULL, AVG_BYTES FLOAT64 NULL;
    COMMIT_FAILED_PRECONDITION_COUNT INT64, AVG_PARTICIPANTS FLOAT64,
    OPERATIONS_BY_TABLE ARRAY<OPERATIONS>, TOTAL_LATENCY_DISTRIBUTION ARRAY<DISTRIBUTION>,
    SERIALIZABLE_PESSIMISTIC_TXN_COUNT INT64, REPEATABLE_READ_OPTIMISTIC_TXN_COUNT INT64,
    OPERATIONS_BY_TABLE_JSON_STRING, TOTAL_LATENCY_DISTRIBUTION_JSON_STRING,
    SERIALIZABLE_OPTIMISTIC_TXN_COUNT INT64, REPEATABLE_READ_PESSIMISTIC_TXN_COUNT INT64";

pub(super) const TABLES: &[(&str, &str, Rows)] = &[
    ("TXN_STATS_TOTAL_MINUTE", TOTAL, Rows::Activity(total::<1>)),
    ("TXN_STATS_TOTAL_10MINUTE", TOTAL, Rows::Activity(total::<10>)),
    ("TXN_STATS_TOTAL_HOUR", TOTAL, Rows::Activity(total::<60>)),
];

/// Counters for transaction attempts.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Attempts {
    count: u64,
    /// The number of attempts that followed an aborted attempt.
    retries: u64,
    /// The number of attempts that started to commit.
    commits: u64,
    aborted: u64,
    /// The total time from the beginning of each attempt to the end of its commit. Aborted commits
    /// do not count.
    time: Duration,
    /// The portion of `time` spent committing.
    commit_time: Duration,
    /// The number of bytes written by the commits.
    bytes: u64,
}

impl AddAssign for Attempts {
    fn add_assign(&mut self, more: Attempts) {
        self.count += more.count;
        self.retries += more.retries;
        self.commits += more.commits;
        self.aborted += more.aborted;
        self.time += more.time;
        self.commit_time += more.commit_time;
        self.bytes += more.bytes;
    }
}

impl Activity {
    /// Counts the start of an attempt.
    pub(crate) fn attempt(&self, database: Prefix, is_retry: bool) {
        let attempt = Attempts { count: 1, retries: is_retry.into(), ..Attempts::default() };
        self.note(database, |past| *past.attempts.at(now()) += attempt);
    }
}

/// A commit in progress.
pub(crate) struct Commit {
    transaction: Arc<Active>,
    began: Instant,
    bytes: usize,
}

impl Commit {
    /// Starts measuring a commit that writes `bytes` bytes.
    pub(crate) fn begin(transaction: Arc<Active>, bytes: usize) -> Commit {
        Commit { transaction, began: Instant::now(), bytes }
    }

    /// Adds the commit to the statistics.
    pub(crate) fn end(self, is_aborted: bool) {
        // Do not time aborted commits, because the abort may not be noticed until after the pause
        // before the next attempt.
        let time = |began: Instant| if is_aborted { Duration::ZERO } else { began.elapsed() };
        let attempts = Attempts {
            commits: 1,
            aborted: is_aborted.into(),
            time: time(self.transaction.began),
            commit_time: time(self.began),
            bytes: self.bytes as u64,
            ..Attempts::default()
        };
        let Active { activity, database, .. } = &*self.transaction;
        activity.note(*database, |past| *past.attempts.at(now()) += attempts);
    }
}

fn total<const MINUTES: u64>(activity: &Activity, database: Prefix) -> Vec<Row> {
    let sums = activity.past(database, |past| {
        sum(past.attempts.iter().map(|(end, attempts)| (end, (), *attempts)), MINUTES, now())
    });
    let row = |((end, ()), attempts): ((Timestamp, ()), Attempts)| {
        let timed = attempts.commits - attempts.aborted;
        vec![
            end.into(),
            int(attempts.count),
            int(attempts.commits),
            int(attempts.aborted),
            int(attempts.retries),
            average(attempts.time.as_secs_f64(), timed),
            average(attempts.commit_time.as_secs_f64(), timed),
            average(attempts.bytes as f64, attempts.commits),
        ]
    };
    sums.into_iter().map(row).collect()
}

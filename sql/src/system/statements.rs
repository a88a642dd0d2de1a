//! Per-minute statistics for the statements that this process has run.

use super::Rows;
use super::activity::{Activity, fingerprint, now};
use super::intervals::{average, int, sum};
use crate::query::parsed::Parsed;
use crate::query::result::ResultSet;
use language::syntax::split::{PartKind, parts_in};
use std::collections::BTreeMap;
use std::ops::AddAssign;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tables::Result;
use tables::catalog::Dialect;
use tables::{Prefix, Row};
use truetime::Timestamp;
use txn::client::ReadWrite;
use txn::histogram::Histogram;
use txn::minutes::add_to_largest;

/// The number of distinct statements kept per minute. Those with the highest total time are kept.
const TEXTS_MAX: usize = 100;
/// The maximum number of characters kept from a statement's text.
const TEXT_MAX: usize = 1_000;

const TOP: &str = "INTERVAL_END TIMESTAMP, TEXT, TEXT_TRUNCATED BOOL, TEXT_FINGERPRINT INT64,
    EXECUTION_COUNT INT64, AVG_LATENCY_SECONDS FLOAT64, AVG_ROWS FLOAT64,
    ALL_FAILED_EXECUTION_COUNT INT64, ALL_FAILED_AVG_LATENCY_SECONDS FLOAT64 NULL,
    RUN_IN_RW_TRANSACTION_EXECUTION_COUNT INT64;
    AVG_BYTES FLOAT64, AVG_ROWS_SCANNED FLOAT64, AVG_CPU_SECONDS FLOAT64,
    CANCELLED_OR_DISCONNECTED_EXECUTION_COUNT INT64, TIMED_OUT_EXECUTION_COUNT INT64,
    AVG_BYTES_WRITTEN FLOAT64, AVG_ROWS_WRITTEN FLOAT64, LATENCY_DISTRIBUTION ARRAY<DISTRIBUTION>,
    AVG_MEMORY_PEAK_USAGE_BYTES FLOAT64, AVG_MEMORY_USAGE_PERCENTAGE FLOAT64,
    AVG_QUERY_PLAN_CREATION_TIME_SECS FLOAT64, AVG_FILESYSTEM_DELAY_SECS FLOAT64,
    AVG_REMOTE_SERVER_CALLS FLOAT64, AVG_ROWS_SPOOLED FLOAT64, AVG_DISK_IO_COST FLOAT64,
    LATENCY_DISTRIBUTION_JSON_STRING, AVG_COLUMNAR_READ_SHARE FLOAT64, REQUEST_TAG,
    STATEMENT_COUNT INT64, QUERY_TYPE, QUERY_OPTIMIZER_VERSIONS ARRAY<INT64>,
    STATISTICS_PACKAGE_NAMES ARRAY<STRING(MAX)>";
const TOTAL: &str = "INTERVAL_END TIMESTAMP,
    EXECUTION_COUNT INT64, AVG_LATENCY_SECONDS FLOAT64, AVG_ROWS FLOAT64,
    ALL_FAILED_EXECUTION_COUNT INT64, ALL_FAILED_AVG_LATENCY_SECONDS FLOAT64 NULL,
    RUN_IN_RW_TRANSACTION_EXECUTION_COUNT INT64;
    AVG_BYTES FLOAT64, AVG_ROWS_SCANNED FLOAT64, AVG_CPU_SECONDS FLOAT64,
    CANCELLED_OR_DISCONNECTED_EXECUTION_COUNT INT64, TIMED_OUT_EXECUTION_COUNT INT64,
    AVG_BYTES_WRITTEN FLOAT64, AVG_ROWS_WRITTEN FLOAT64, LATENCY_DISTRIBUTION ARRAY<DISTRIBUTION>,
    AVG_MEMORY_PEAK_USAGE_BYTES FLOAT64, AVG_MEMORY_USAGE_PERCENTAGE FLOAT64,
    AVG_QUERY_PLAN_CREATION_TIME_SECS FLOAT64, AVG_FILESYSTEM_DELAY_SECS FLOAT64,
    AVG_REMOTE_SERVER_CALLS FLOAT64, AVG_ROWS_SPOOLED FLOAT64, AVG_DISK_IO_COST FLOAT64,
    LATENCY_DISTRIBUTION_JSON_STRING, AVG_COLUMNAR_READ_SHARE FLOAT64";

pub(super) const TABLES: &[(&str, &str, Rows)] = &[
    ("QUERY_STATS_TOP_MINUTE", TOP, Rows::Activity(top::<1>)),
    ("QUERY_STATS_TOP_10MINUTE", TOP, Rows::Activity(top::<10>)),
    ("QUERY_STATS_TOP_HOUR", TOP, Rows::Activity(top::<60>)),
    ("QUERY_STATS_TOTAL_MINUTE", TOTAL, Rows::Activity(total::<1>)),
    ("QUERY_STATS_TOTAL_10MINUTE", TOTAL, Rows::Activity(total::<10>)),
    ("QUERY_STATS_TOTAL_HOUR", TOTAL, Rows::Activity(total::<60>)),
];

/// The statements that this process has run, in all databases.
#[derive(Clone, Copy, Debug, Default)]
pub struct Totals {
    /// The time of each, without the pauses in which its client read rows.
    pub times: Histogram,
    /// The number of those that have failed.
    pub failed: u64,
}

/// The executions of one text in the last hour.
#[derive(Clone, Debug)]
pub struct Recent {
    /// The statement.
    pub text: Arc<str>,
    /// Whether the text lacks its end.
    pub is_truncated: bool,
    /// The number of executions.
    pub count: u64,
    /// The number of those that have failed.
    pub failed: u64,
    /// Their total time.
    pub time: Duration,
    /// Their total number of rows.
    pub rows: u64,
}

/// The statement statistics for one minute.
#[derive(Debug, Default)]
pub(super) struct Statements {
    all: Executions,
    by_text: BTreeMap<Text, Executions>,
}

/// A statement's text, and whether it was truncated.
type Text = (Arc<str>, bool);

/// Execution statistics for one statement, or for all statements combined.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Executions {
    /// The total time. This field comes first, so that the derived order sorts by time. That order
    /// decides which statements are kept.
    time: Duration,
    count: u64,
    rows: u64,
    failed: u64,
    failed_time: Duration,
    in_transactions: u64,
}

impl AddAssign for Executions {
    fn add_assign(&mut self, more: Executions) {
        self.time += more.time;
        self.count += more.count;
        self.rows += more.rows;
        self.failed += more.failed;
        self.failed_time += more.failed_time;
        self.in_transactions += more.in_transactions;
    }
}

/// A running statement. It is added to the statistics when this value is dropped.
pub(crate) struct Execution {
    activity: Arc<Activity>,
    database: Prefix,
    text: Arc<str>,
    is_read_write: bool,
    /// The measured time, up to the start of the last pause.
    time: Duration,
    /// When the statement began, or when its last pause ended. `None` during a pause.
    since: Option<Instant>,
    rows: u64,
    has_failed: bool,
    /// For the log of slow statements: the transaction, with its time for locks at the start.
    locking: Option<(ReadWrite, Duration)>,
    dialect: Dialect,
}

impl Execution {
    /// Starts measuring a statement.
    pub(crate) fn begin(
        activity: &Arc<Activity>,
        database: Prefix,
        parsed: &Parsed,
        txn: Option<&ReadWrite>,
    ) -> Execution {
        let is_read_write = txn.is_some();
        let locking = activity.slow.get().and(txn).map(|txn| (txn.clone(), txn.time_for_locks()));
        let activity = activity.clone();
        let text = parsed.text.clone();
        let dialect = if parsed.is_postgres() { Dialect::Postgres } else { Dialect::GoogleSql };
        let time = Duration::ZERO;
        let since = Some(Instant::now());
        let rows = 0;
        let has_failed = false;
        Execution {
            activity,
            database,
            text,
            is_read_write,
            time,
            since,
            rows,
            has_failed,
            locking,
            dialect,
        }
    }

    /// Stops the timer while the client reads rows.
    pub(crate) fn pause(&mut self) {
        if let Some(since) = self.since.take() {
            self.time += since.elapsed();
        }
    }

    /// Restarts the timer after a pause.
    pub(crate) fn resume(&mut self) {
        self.since = Some(Instant::now());
    }

    /// Counts rows returned by the statement.
    pub(crate) fn returned(&mut self, rows: usize) {
        self.rows += rows as u64;
    }

    /// Records that the statement failed.
    pub(crate) fn failed(&mut self) {
        self.has_failed = true;
    }

    /// Attaches this measurement to a result. The measurement ends when all rows are computed, or
    /// when the result is dropped.
    pub(crate) fn of(mut self, result: Result<ResultSet>) -> Result<ResultSet> {
        match result {
            Ok(result) => Ok(result.counted(self)),
            Err(error) => {
                self.failed();
                Err(error)
            }
        }
    }
}

/// A statement with `?` in the place of each literal, and without its comments.
pub(super) fn without_literals(text: &str, dialect: Dialect) -> String {
    let (mut shown, mut end) = (String::new(), 0);
    for part in parts_in(text, dialect) {
        if part.range.start > end && !shown.ends_with(' ') {
            shown.push(' ');
        }
        let is_parameter = shown.ends_with('$');
        shown += match part.kind {
            PartKind::Comment => "",
            PartKind::String => "?",
            PartKind::Number if !is_parameter => "?",
            _ => &text[part.range.clone()],
        };
        end = part.range.end;
    }
    shown.trim().chars().take(TEXT_MAX).collect()
}

impl Drop for Execution {
    fn drop(&mut self) {
        self.pause();
        let time = self.time;
        if self.activity.slow.get().is_some_and(|slow| time >= *slow) {
            let waited = self.locking.iter().map(|(txn, before)| txn.time_for_locks() - *before);
            tracing::warn!(
                ms = time.as_millis(),
                lock_wait_ms = waited.sum::<Duration>().as_millis(),
                rows = self.rows,
                failed = self.has_failed,
                statement = without_literals(&self.text, self.dialect),
                "a slow statement"
            );
        }
        let failed_time = if self.has_failed { time } else { Duration::ZERO };
        let executions = Executions {
            time,
            count: 1,
            rows: self.rows,
            failed: self.has_failed.into(),
            failed_time,
            in_transactions: self.is_read_write.into(),
        };
        {
            let mut totals = self.activity.totals.lock();
            totals.times.record(u64::try_from(time.as_micros()).unwrap_or(u64::MAX));
            totals.failed += executions.failed;
        }
        let cut =
            (self.text.len() > TEXT_MAX).then(|| self.text.char_indices().nth(TEXT_MAX)).flatten();
        let text = cut.map_or_else(|| self.text.clone(), |(end, _)| self.text[..end].into());
        self.activity.note(self.database, |past| {
            let minute = past.statements.at(now());
            minute.all += executions;
            add_to_largest(&mut minute.by_text, TEXTS_MAX, (text, cut.is_some()), executions);
        });
    }
}

impl Activity {
    pub(crate) fn totals(&self) -> Totals {
        *self.totals.lock()
    }

    /// The statements of the last hour, each with its database.
    pub(crate) fn recent(&self) -> Vec<(Prefix, Recent)> {
        let oldest = now().minus(Duration::from_secs(3_600));
        let mut sums: BTreeMap<(Prefix, Text), Executions> = BTreeMap::new();
        for database in self.databases() {
            self.past(database, |past| {
                let minutes = past.statements.iter().filter(|(end, _)| *end > oldest);
                for (text, executions) in minutes.flat_map(|(_, minute)| &minute.by_text) {
                    *sums.entry((database, text.clone())).or_default() += *executions;
                }
            });
        }
        let recent = |((database, (text, is_truncated)), sum): ((Prefix, Text), Executions)| {
            let Executions { time, count, rows, failed, .. } = sum;
            (database, Recent { text, is_truncated, count, failed, time, rows })
        };
        sums.into_iter().map(recent).collect()
    }
}

impl Executions {
    /// Returns the numeric columns of a statistics row.
    fn numbers(&self) -> Row {
        vec![
            int(self.count),
            average(self.time.as_secs_f64(), self.count),
            average(self.rows as f64, self.count),
            int(self.failed),
            average(self.failed_time.as_secs_f64(), self.failed),
            int(self.in_transactions),
        ]
    }
}

fn top<const MINUTES: u64>(activity: &Activity, database: Prefix) -> Vec<Row> {
    let sums = activity.past(database, |past| {
        let minutes = past.statements.iter().flat_map(|(end, statements)| {
            let by_text = statements.by_text.iter();
            by_text.map(move |(text, executions)| (end, text.clone(), *executions))
        });
        sum(minutes, MINUTES, now())
    });
    let row = |((end, (text, is_cut)), executions): ((Timestamp, Text), Executions)| {
        let name = vec![end.into(), text[..].into(), is_cut.into(), fingerprint(&text)];
        [name, executions.numbers()].concat()
    };
    sums.into_iter().map(row).collect()
}

fn total<const MINUTES: u64>(activity: &Activity, database: Prefix) -> Vec<Row> {
    let sums = activity.past(database, |past| {
        let minutes = past.statements.iter().map(|(end, statements)| (end, (), statements.all));
        sum(minutes, MINUTES, now())
    });
    let row = |((end, ()), executions): ((Timestamp, ()), Executions)| {
        [vec![end.into()], executions.numbers()].concat()
    };
    sums.into_iter().map(row).collect()
}

//! Counts commits, failures, and the longest time without a commit, across all clients.
//!
//! Servers may stop, pause and restart during a benchmark. Retryable errors (X11) are counted, and
//! the client continues. Any other error ends the run.

use super::{millis, percentile};
use serde_json::json;
use sql::{Error, ErrorKind};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long a client waits after a failure.
const PAUSE: Duration = Duration::from_millis(20);
/// How long to keep retrying a benchmark's setup or final step while the servers are unresponsive.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);

/// Counters, shared by all clients of a run.
pub struct Tally {
    began: Instant,
    /// The time of the last commit, in nanoseconds since the run began.
    last_ns: AtomicU64,
    attempts: AtomicU64,
    seen: Mutex<Counters>,
}

#[derive(Default)]
struct Counters {
    latencies: Vec<Duration>,
    stall: Stall,
    failures: BTreeMap<&'static str, u64>,
}

/// A period without a commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stall {
    /// The length of the period.
    pub length: Duration,
    /// When the period began, relative to the start of the run.
    pub at: Duration,
}

impl Tally {
    /// Creates the counters. The run begins now.
    pub fn begin() -> Tally {
        Tally {
            began: Instant::now(),
            last_ns: AtomicU64::new(0),
            attempts: AtomicU64::new(0),
            seen: Mutex::default(),
        }
    }

    fn counters(&self) -> MutexGuard<'_, Counters> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The time since the run began.
    pub fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    /// The number of attempts by all clients, including aborted ones.
    pub fn attempts(&self) -> &AtomicU64 {
        &self.attempts
    }

    /// Counts a commit. `latency` is measured from the start of its first attempt.
    pub fn committed(&self, latency: Duration) {
        self.note(self.began.elapsed(), Some(latency));
    }

    fn note(&self, now: Duration, latency: Option<Duration>) {
        let now_ns = u64::try_from(now.as_nanos()).unwrap_or(u64::MAX);
        let before_ns = self.last_ns.fetch_max(now_ns, Ordering::Relaxed);
        let at = Duration::from_nanos(before_ns);
        let length = Duration::from_nanos(now_ns.saturating_sub(before_ns));
        let mut seen = self.counters();
        seen.latencies.extend(latency);
        if length > seen.stall.length {
            seen.stall = Stall { length, at };
        }
    }

    /// Counts a failure, and waits before the client continues.
    ///
    /// # Errors
    /// Returns `error` if it is not retryable.
    pub async fn failed(&self, error: Error) -> Result<(), Error> {
        if let Some(kind) = temporary_failure(error.kind()) {
            *self.counters().failures.entry(kind).or_default() += 1;
        }
        wait_after_failure(error).await
    }

    /// Returns the totals. Call this after all clients have finished.
    pub fn end(self) -> Totals {
        let took = self.began.elapsed();
        self.note(took, None);
        let Counters { mut latencies, stall, failures } =
            self.seen.into_inner().unwrap_or_else(PoisonError::into_inner);
        latencies.sort_unstable();
        Totals { took, latencies, stall, failures, attempts: self.attempts.into_inner() }
    }
}

/// Returns the name of a temporary failure, or `None` for a permanent one.
fn temporary_failure(kind: ErrorKind) -> Option<&'static str> {
    match kind {
        ErrorKind::OutcomeUnknown => Some("outcome_unknown"),
        ErrorKind::Aborted => Some("aborted"),
        ErrorKind::Unavailable => Some("unavailable"),
        ErrorKind::DeadlineExceeded => Some("deadline_exceeded"),
        _ => None,
    }
}

/// Waits after a temporary failure.
///
/// # Errors
/// Returns `error` if it is permanent.
pub async fn wait_after_failure(error: Error) -> Result<(), Error> {
    if temporary_failure(error.kind()).is_none() {
        return Err(error);
    }
    tokio::time::sleep(PAUSE).await;
    Ok(())
}

/// Retries an operation while it fails with temporary errors. The operation must be idempotent.
///
/// # Errors
/// Returns a permanent error immediately, or a temporary one after a minute of retries.
pub async fn retry<T>(work: impl AsyncFn() -> Result<T, Error>) -> Result<T, Error> {
    let began = Instant::now();
    loop {
        match work().await {
            Err(error)
                if temporary_failure(error.kind()).is_some() && began.elapsed() < RETRY_TIMEOUT =>
            {
                tokio::time::sleep(PAUSE).await;
            }
            ended => return ended,
        }
    }
}

/// The results of a run.
pub struct Totals {
    took: Duration,
    /// The latencies of committed transactions, sorted.
    latencies: Vec<Duration>,
    stall: Stall,
    failures: BTreeMap<&'static str, u64>,
    attempts: u64,
}

impl Totals {
    /// The number of committed transactions.
    pub fn commits(&self) -> u64 {
        self.latencies.len() as u64
    }

    /// The number of aborted attempts that were retried automatically.
    fn retries(&self) -> u64 {
        self.attempts.saturating_sub(self.commits() + self.failures.values().sum::<u64>())
    }

    fn per_second(&self) -> f64 {
        self.commits() as f64 / self.took.as_secs_f64().max(1e-9)
    }

    /// The results as lines of text.
    pub fn lines(&self) -> Vec<String> {
        let at = |share: f64| millis(percentile(&self.latencies, share));
        let commits = self.commits().max(1) as f64;
        let seconds = self.took.as_secs_f64();
        let failures = if self.failures.is_empty() {
            "none".to_owned()
        } else {
            let each = self.failures.iter();
            let each = each.map(|(kind, count)| format!("{count} {}", kind.replace('_', " ")));
            each.collect::<Vec<_>>().join(", ")
        };
        vec![
            format!(
                "committed       {} in {seconds:.1} s ({:.0} per second)",
                self.commits(),
                self.per_second()
            ),
            format!(
                "latency         p50 {:.2} ms, p95 {:.2} ms, p99 {:.2} ms",
                at(0.50),
                at(0.95),
                at(0.99)
            ),
            format!(
                "retries         {} attempts aborted ({:.2} per commit)",
                self.retries(),
                self.retries() as f64 / commits
            ),
            format!("failures        {failures}"),
            format!(
                "longest stall   {:.3} s without a commit, from {:.1} s on",
                self.stall.length.as_secs_f64(),
                self.stall.at.as_secs_f64()
            ),
        ]
    }

    /// The results as a JSON object.
    pub fn object(&self) -> serde_json::Map<String, serde_json::Value> {
        let at = |share: f64| millis(percentile(&self.latencies, share));
        let object = json!({
            "seconds": self.took.as_secs_f64(),
            "commits": self.commits(),
            "commits_per_second": self.per_second(),
            "latency_ms": { "p50": at(0.50), "p95": at(0.95), "p99": at(0.99), "max": at(1.0) },
            "attempts_aborted": self.retries(),
            "failures": self.failures,
            "longest_stall_ms": millis(self.stall.length),
            "longest_stall_at_ms": millis(self.stall.at),
        });
        match object {
            serde_json::Value::Object(fields) => fields,
            _ => serde_json::Map::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn the_longest_time_without_a_commit_counts_also_at_the_ends() {
        let tally = Tally::begin();
        for at in [30, 31, 131, 140] {
            tally.note(at * MS, Some(MS));
        }
        let stall = tally.counters().stall;
        assert_eq!(stall, Stall { length: 100 * MS, at: 31 * MS });
        tally.note(900 * MS, None);
        let totals = tally.end();
        assert_eq!(totals.stall, Stall { length: 760 * MS, at: 140 * MS });
        assert_eq!(totals.commits(), 4);
        let tally = Tally::begin();
        tally.note(50 * MS, Some(MS));
        assert_eq!(tally.end().stall.at, Duration::ZERO, "a stall may begin at the start");
    }

    #[tokio::test]
    async fn temporary_failures_are_counted_and_others_returned() {
        let tally = Tally::begin();
        let error = |kind| Error::new(kind, "it failed");
        for kind in [ErrorKind::OutcomeUnknown, ErrorKind::Unavailable, ErrorKind::Unavailable] {
            tally.failed(error(kind)).await.expect("it passes");
        }
        assert!(tally.failed(error(ErrorKind::NotFound)).await.is_err());
        tally.attempts().store(10, Ordering::Relaxed);
        tally.committed(MS);
        let totals = tally.end();
        assert_eq!(totals.retries(), 6);
        let object = totals.object();
        assert_eq!(object["failures"], json!({ "outcome_unknown": 1, "unavailable": 2 }));
        let lines = totals.lines();
        assert!(lines[3].ends_with("1 outcome unknown, 2 unavailable"), "{lines:?}");
    }

    #[tokio::test]
    async fn retries_end_with_success_or_a_permanent_failure() {
        let tries = AtomicU64::new(0);
        let answer = retry(async || match tries.fetch_add(1, Ordering::Relaxed) {
            0 => Err(Error::new(ErrorKind::Unavailable, "not yet")),
            _ => Ok(7),
        });
        assert_eq!(answer.await, Ok(7));
        let wrong = retry(async || Err::<(), _>(Error::new(ErrorKind::Syntax, "never")));
        assert_eq!(wrong.await.map_err(|error| error.kind()), Err(ErrorKind::Syntax));
    }
}

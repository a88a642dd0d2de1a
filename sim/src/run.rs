//! Runs many seeds on several threads. Each seed runs on one thread.

use crate::history::Violation;
use crate::operator::Done;
use crate::scenario::{self, Report, Scenario};
use crate::tally::{FaultCount, Tally};
use crate::trace::Trace;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::{self, AssertUnwindSafe};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Totals across many seeds.
#[derive(Clone, Debug, Default)]
pub struct Summary {
    /// The number of seeds that ran.
    pub seeds: u64,
    /// The event and fault counts, summed over all worlds.
    pub tally: Tally,
    /// The action counts, summed over all operators.
    pub operator: Done,
    /// Committed transactions.
    pub committed: u64,
    /// Snapshots that were read.
    pub snapshots: u64,
    /// Transaction attempts for which the client did not learn the outcome.
    pub unknown: u64,
    /// Violations, keyed by seed.
    pub violations: BTreeMap<u64, Violation>,
}

impl Summary {
    /// Adds a run's report.
    pub fn add(&mut self, report: &Report) {
        let Tally {
            events,
            simulated_us,
            elections,
            leader_changes,
            snapshots_installed,
            follower_reads,
            traced_lines,
            faults,
            points,
        } = report.tally;
        let sum = &mut self.tally;
        sum.events += events;
        sum.simulated_us += simulated_us;
        sum.elections += elections;
        sum.leader_changes += leader_changes;
        sum.snapshots_installed += snapshots_installed;
        sum.follower_reads += follower_reads;
        sum.traced_lines += traced_lines;
        sum.faults.merge(&faults);
        sum.points.merge(&points);
        self.operator.add(&report.operator);
        self.committed += report.committed as u64;
        self.snapshots += report.snapshots as u64;
        self.unknown += report.unknown as u64;
    }

    /// The number of injected faults of each kind.
    pub fn faults(&self) -> &FaultCount {
        &self.tally.faults
    }
}

/// Runs one seed. A failed protocol assertion counts as a violation.
///
/// # Errors
/// The first violation.
pub fn one(scenario: Scenario, seed: u64, trace: Trace) -> Result<Report, Violation> {
    guarded(|| scenario::run(scenario, seed, trace))
}

/// Runs `work` and turns a failed protocol assertion into a violation.
///
/// # Errors
/// The violation that `work` returns, or the failed assertion.
pub fn guarded<T>(work: impl FnOnce() -> Result<T, Violation>) -> Result<T, Violation> {
    match panic::catch_unwind(AssertUnwindSafe(work)) {
        Ok(result) => result,
        Err(payload) => {
            let text = payload.downcast_ref::<String>().cloned();
            let text = text.or_else(|| payload.downcast_ref::<&str>().map(|s| s.to_string()));
            let message = text.unwrap_or_else(|| "a panic without a message".into());
            Err(broken_assertion(message))
        }
    }
}

/// Converts a failed assertion into a violation. Protocol assertion messages start with their rule
/// ("P1: …"), sometimes after a prefix that Rust's assertion macros add.
fn broken_assertion(message: String) -> Violation {
    let said = message.split_once(" failed: ").map_or(message.as_str(), |(_, said)| said);
    let rule = said.split(':').next().filter(|rule| rule.len() <= 3).unwrap_or("?").to_string();
    let checker = match rule.as_str() {
        "P1" => "durability",
        "P2" => "agreement",
        "X9" => "atomicity",
        _ => "assertion",
    };
    Violation::new(checker, &rule, message)
}

/// Runs a range of seeds on `threads` threads. After each seed, calls `on_progress` with the number
/// of finished seeds and that seed's violation, if any. Stops when `on_progress` returns false, or
/// after `violations_max` violations.
pub fn many(
    scenario: Scenario,
    seeds: Range<u64>,
    threads: usize,
    violations_max: usize,
    on_progress: &(dyn Fn(u64, Option<&Violation>) -> bool + Sync),
) -> Summary {
    many_of(&|seed| one(scenario, seed, Trace::Off), seeds, threads, violations_max, on_progress)
}

/// Like [`many`], for a scenario of another crate. `run` runs one seed.
pub fn many_of(
    run: &(dyn Fn(u64) -> Result<Report, Violation> + Sync),
    seeds: Range<u64>,
    threads: usize,
    violations_max: usize,
    on_progress: &(dyn Fn(u64, Option<&Violation>) -> bool + Sync),
) -> Summary {
    let next = AtomicU64::new(seeds.start);
    let stop = AtomicBool::new(false);
    let summary = Mutex::new(Summary::default());
    let worker = || {
        while !stop.load(Ordering::Relaxed) {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                return;
            }
            let result = run(seed);
            let mut summary = summary.lock();
            summary.seeds += 1;
            let go_on = on_progress(summary.seeds, result.as_ref().err());
            match result {
                Ok(report) => summary.add(&report),
                Err(violation) => {
                    summary.violations.insert(seed, violation);
                }
            }
            if summary.violations.len() >= violations_max || !go_on {
                stop.store(true, Ordering::Relaxed);
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..threads.max(1) {
            scope.spawn(worker);
        }
    });
    summary.into_inner()
}

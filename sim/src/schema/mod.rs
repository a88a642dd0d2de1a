//! Scenarios with tables. Several processes run the production `tables` code with schema leases
//! while schemas change.
//!
//! | scenario | processes | checkers |
//! |---|---|---|
//! | [`changes`] | write rows; create and drop indexes and columns; die during a change | `index_equals_table` (W2), `one_schema` (J1), `jobs_end` (J5), `nothing_left` (J7) |
//! | [`events`] | add events whose keys contain the commit timestamp, and count them | `events` (X1, C3) |
//! | [`databases`] | create, fill, copy and drop databases with few prefixes | `foreign_rows` (D1, D3) |
//! | [`references`] | write and delete rows on both sides of a foreign key that is repeatedly dropped and re-added | `references` (W8), `jobs_end` (J5) |
//!
//! At the end, a new process completes all schema change jobs. The checkers then read both the
//! final state and the state at earlier timestamps in the run.

pub mod changes;
pub mod databases;
pub mod events;
mod process;
pub mod references;
mod retired;

use crate::checkers::progress::Bounds;
use crate::history::Violation;
use crate::operator::{Desk, Done, Operator};
use crate::options::Options;
use crate::plants;
use crate::scenario::{self, Report, Scenario};
use crate::trace::Trace;
use crate::world::World;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use process::Process;
use proto::Key;
use std::sync::Arc;
use truetime::Timestamp;

/// The state that the processes share with the checkers.
#[derive(Default)]
pub(crate) struct Notes {
    /// Commits that were acknowledged.
    committed: usize,
    /// Snapshots that were checked.
    checked: usize,
    /// The first violation that [`SchemaScenario::judge`] found in the tables.
    violation: Option<Violation>,
}

type SharedNotes = Arc<Mutex<Notes>>;

/// Defines what a scenario's processes do.
trait SchemaScenario: Send + Sync {
    /// Creates the tables or databases that all processes use.
    fn open<'a>(&'a self, process: &'a Process) -> BoxFuture<'a, tables::Result<()>>;

    /// Runs one process's workload.
    fn work(&self, process: Process, notes: SharedNotes) -> BoxFuture<'static, ()>;

    /// Completes any schema change jobs that the processes left unfinished, and checks the result.
    fn judge(&self, process: Process, notes: SharedNotes) -> BoxFuture<'static, ()>;

    /// Returns the keys at which the operator may split ranges.
    fn cuts(&self) -> Vec<Key>;
}

/// Runs one seed.
///
/// # Errors
/// The first violation.
pub fn run(scenario: Scenario, seed: u64, trace: Trace) -> Result<Report, Violation> {
    let options = scenario::options(scenario, seed);
    if trace.is_on() {
        println!("seed {seed}: {options}");
    }
    let mut world = World::new(seed, options.clone());
    world.set_trace(trace);
    run_in(&mut world, scenario, seed, options)
}

/// Runs one seed in a new world with the given options.
pub(crate) fn run_in(
    world: &mut World,
    scenario: Scenario,
    seed: u64,
    options: Options,
) -> Result<Report, Violation> {
    world.listen_to(plants::only(scenario));
    let processes: Arc<dyn SchemaScenario> = match scenario {
        Scenario::Databases => Arc::new(databases::Databases),
        Scenario::References => Arc::new(references::References::new(&options)),
        Scenario::Events => Arc::new(events::Events::new()),
        _ => Arc::new(changes::Changes::new(&options)),
    };
    let notes = SharedNotes::default();
    open(world, seed, &processes)?;

    world.begin_faults();
    let desk = Desk::default();
    let done = Arc::new(Mutex::new(Done::default()));
    let operator = Operator::new(world, seed, processes.cuts(), desk.clone(), done.clone());
    world.spawn(operator.work().boxed());
    for number in 1..=options.clients {
        let process = Process::new(world, seed, number);
        world.spawn(processes.work(process, notes.clone()));
    }
    let bounds = Bounds { finish_us: 240_000_000, level_us: 60_000_000 };
    let finished = world.run(options.safety_us)?;
    scenario::calm_down(world, &desk, &options)?;
    let probe = world.start_probe();
    if !finished {
        let done = world.run(bounds.finish_us)?;
        bounds.finished(done, "to finish after the faults had ended")?;
    }
    let judge = Process::new(world, seed, options.clients + 1);
    let (client, judging) = (judge.client.clone(), processes.judge(judge, notes.clone()));
    world.spawn(Box::pin(async move {
        // With cluster time, a real program also waits for its first bound when it connects.
        while client.now().is_err() {
            client.pause(std::time::Duration::from_millis(10)).await;
        }
        judging.await;
    }));
    let judged = world.run(bounds.finish_us)?;
    bounds.finished(judged, "to complete all jobs and read the final state")?;
    let Notes { committed, checked, violation } = std::mem::take(&mut *notes.lock());
    if let Some(violation) = violation {
        world.judge(Err(violation))?;
    }
    world.check_progress(probe)?;
    let operator = *done.lock();
    Ok(report(world, options, operator, committed, checked))
}

/// Creates the schema before any faults are injected.
fn open(
    world: &mut World,
    seed: u64,
    processes: &Arc<dyn SchemaScenario>,
) -> Result<(), Violation> {
    let process = Process::new(world, seed, 0);
    let processes = processes.clone();
    world.spawn(
        async move {
            while processes.open(&process).await.is_err() {
                crate::keepers::await_bound(&process.client).await;
            }
        }
        .boxed(),
    );
    let opened = world.run(60_000_000)?;
    let bounds = Bounds { finish_us: 60_000_000, level_us: 0 };
    bounds.finished(opened, "to create the schema")
}

fn report(
    world: &World,
    options: Options,
    operator: Done,
    committed: usize,
    snapshots: usize,
) -> Report {
    let trace_hash = world.trace_hash();
    let tally = world.tally();
    Report { options, trace_hash, tally, operator, committed, snapshots, unknown: 0 }
}

impl Notes {
    fn violate(&mut self, checker: &'static str, rule: &str, message: String) {
        self.violation.get_or_insert_with(|| Violation::new(checker, rule, message));
    }
}

/// Formats a timestamp for messages.
fn shown(at: Timestamp) -> String {
    format!("{} µs", at.micros())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The `events` scenario checks the number of rows that each of its scans returns.
    #[test]
    fn pages_and_direct_answers_are_used_under_faults() {
        let uses_both = |seed| {
            let options = scenario::options(Scenario::Events, seed);
            let mut world = World::new(seed, options.clone());
            assert_eq!(run_in(&mut world, Scenario::Events, seed, options).map(drop), Ok(()));
            world.fast_paths.pages > 0 && world.fast_paths.direct_answers > 0
        };
        assert!((0..15).any(uses_both));
    }
}

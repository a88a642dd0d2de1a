//! `meridian sim sql`, `columns` and `upserts`: run the production SQL layer on simulated servers.
//!
//! Several processes run transactions and snapshots of random `statements`, while servers crash,
//! leaders change, and ranges of the tables and of the index move between groups. Each process
//! records its answers and their timestamp. At the end, the `model` runs the same statements in
//! the order of the timestamps, and must give the same answers.
//!
//! | checker | checks |
//! |---|---|
//! | `model` | every answer and every count of changed rows equals the model's (X1, O1) |
//! | `conservation` | the sum of all accounts is constant (X6) |
//! | `statements` | a statement fails only in ways that a fault explains |
//! | `history` | the reads and writes of keys are strictly serializable |
//! | `servers`, `progress` | the servers keep their rules, commit in time, and all processes finish (P8, P15) |
//!
//! `streams` and `everything` have their own processes and checkers.
//!
//! The scenarios are here and not in `sim`, so that the simulator builds without SQL.

mod columns;
mod model;
mod process;
mod statements;
mod streams;
mod upserts;

use crate::{GROUPS, SETUP_STREAM, pick, simulate};
use client::{FaultRates, SimulatedUniverse, Universe};
use futures::future::{Either, select, try_join_all};
use process::{Journal, Process, failed};
use rand::Rng;
use sim::history::Violation;
use sim::internal::{After, Case, edited};
use sim::operator::Done;
use sim::options::Options;
use sim::scenario::Report;
use sim::world::{World, stream};
use statements::Statement;
use std::fmt;
use std::pin::pin;
use std::time::Duration;

/// The tables and statements of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scenario {
    /// Joins, subqueries and changes of two tables with an index.
    Sql,
    /// Reads and changes of single columns of interleaved tables (X17 to X20, X27, X28).
    Columns,
    /// Readers that rebuild tables from a change stream (F1 to F13, F18).
    Streams,
    /// Upserts on a unique index, changes that join tables, and a table without a key.
    Upserts,
}

impl Scenario {
    /// All scenarios.
    pub const ALL: [Scenario; 4] =
        [Scenario::Sql, Scenario::Columns, Scenario::Streams, Scenario::Upserts];

    /// The scenario's name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Scenario::Sql => "sql",
            Scenario::Columns => "columns",
            Scenario::Streams => "streams",
            Scenario::Upserts => "upserts",
        }
    }

    /// The statements that create the tables with the model's first rows.
    fn schema(self) -> &'static [&'static str] {
        match self {
            Scenario::Sql => statements::SCHEMA,
            Scenario::Columns => columns::SCHEMA,
            Scenario::Streams => streams::SCHEMA,
            Scenario::Upserts => upserts::SCHEMA,
        }
    }

    fn queries(self) -> &'static [Statement] {
        match self {
            Scenario::Sql => statements::QUERIES,
            Scenario::Columns | Scenario::Streams => columns::QUERIES,
            Scenario::Upserts => upserts::QUERIES,
        }
    }

    /// The statements that need a read-write transaction.
    fn changes(self) -> &'static [Statement] {
        match self {
            Scenario::Sql => statements::CHANGES,
            Scenario::Columns | Scenario::Streams => columns::CHANGES,
            Scenario::Upserts => upserts::CHANGES,
        }
    }
}

const NODES: u32 = 3;

/// The numbers of the random streams. The world uses the lower ones.
const FIRST_PROCESS_STREAM: u64 = 101;

/// What a seed has chosen for its run.
#[derive(Clone, Copy, Debug)]
pub struct Setup {
    scenario: Scenario,
    faults: FaultRates,
    move_every: Duration,
    processes: u64,
    /// The number of transactions and snapshots of each process.
    turns: u32,
    /// The share of the turns that are transactions.
    transactions: f64,
    /// The longest pause between two turns.
    pause: Duration,
}

impl Setup {
    /// Draws the setup of a seed.
    pub fn draw(scenario: Scenario, seed: u64) -> Setup {
        let rng = &mut stream(seed, SETUP_STREAM);
        let faults = FaultRates {
            loss: pick(rng, &[0.0, 0.005, 0.02]),
            crash_every: Duration::from_millis(pick(rng, &[700, 2_000])),
            cut_every: Duration::from_millis(pick(rng, &[0, 2_000])),
            leader_move_every: Duration::from_millis(pick(rng, &[0, 100, 400])),
        };
        let setup = Setup {
            scenario,
            faults,
            move_every: Duration::from_millis(pick(rng, &[20, 100, 400])),
            processes: rng.random_range(2..=4),
            turns: rng.random_range(8..=16),
            transactions: 0.6,
            pause: Duration::from_millis(pick(rng, &[5, 50, 200])),
        };
        match scenario {
            Scenario::Sql | Scenario::Streams => setup,
            // Narrow locks matter only while transactions overlap.
            Scenario::Columns | Scenario::Upserts => Setup {
                processes: setup.processes + 2,
                transactions: 0.9,
                pause: setup.pause / 10,
                ..setup
            },
        }
    }
}

impl Case for Setup {
    fn simpler(&self) -> Vec<Setup> {
        edited(
            self,
            &[
                |setup| setup.turns = setup.turns.div_ceil(2),
                |setup| setup.processes = (setup.processes - 1).max(2),
                |setup| setup.faults.crash_every = Duration::ZERO,
                |setup| setup.faults.cut_every = Duration::ZERO,
                |setup| setup.faults.leader_move_every = Duration::ZERO,
                |setup| setup.faults.loss = 0.0,
                |setup| setup.turns = (setup.turns - 1).max(1),
            ],
        )
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{NODES} nodes, {GROUPS} groups, loss {}", self.faults.loss)?;
        let periods = [
            ("crash", self.faults.crash_every),
            ("cut", self.faults.cut_every),
            ("transfer", self.faults.leader_move_every),
            ("move of keys", self.move_every),
        ];
        for (fault, period) in periods.iter().filter(|(_, period)| !period.is_zero()) {
            write!(f, ", {fault} every {} ms", period.as_millis())?;
        }
        let pause_ms = self.pause.as_millis();
        write!(f, ", {} processes × {}, pauses to {pause_ms} ms", self.processes, self.turns)
    }
}

/// Runs one seed. With `trace`, prints one line for each event.
///
/// # Errors
/// The first violation.
pub fn run(scenario: Scenario, seed: u64, trace: bool) -> Result<Report, Violation> {
    run_with(Setup::draw(scenario, seed), seed, trace)
}

/// Like [`run`], with another setup than the seed would draw.
///
/// # Errors
/// The first violation.
pub fn run_with(setup: Setup, seed: u64, trace: bool) -> Result<Report, Violation> {
    if trace {
        println!("seed {seed}: {setup}");
    }
    let journal = &Journal::default();
    let universe = Universe::builder().replicas(NODES).groups(GROUPS);
    let simulation = universe.simulated(seed).traced(trace);
    let run = simulate(simulation, |universe| play(universe, seed, setup, journal))?;
    let operator = run.value?;
    let mut entries = journal.entries.take();
    model::check(&mut entries)?;
    if let Some(story) = run.anomalies.first() {
        return Err(Violation::new("history", story.anomaly.rule(), story.to_string()));
    }
    let snapshots = entries.iter().filter(|entry| entry.is_snapshot).count();
    Ok(Report {
        options: Options::program(NODES, GROUPS),
        trace_hash: run.trace_hash,
        tally: run.tally,
        operator,
        committed: entries.len() - snapshots + journal.committed.get(),
        snapshots: snapshots + journal.replayed.get(),
        unknown: journal.unknown.get(),
    })
}

/// Runs the processes under faults, and then reads all rows without faults.
async fn play(
    universe: SimulatedUniverse,
    seed: u64,
    setup: Setup,
    journal: &Journal,
) -> Result<Done, Violation> {
    let process = |database, number| {
        Process::new(setup.scenario, database, stream(seed, FIRST_PROCESS_STREAM + number), journal)
    };
    let mut first = process(universe.database().live().clone(), 0);
    first.create_tables().await?;
    let mut others = Vec::new();
    for number in 1..=setup.processes {
        let database = universe.connect().await.map(|database| database.live().clone());
        others.push(process(
            database.map_err(|error| failed("a connection", &error.into()))?,
            number,
        ));
    }
    universe.begin_faults(setup.faults);
    let work = async {
        match setup.scenario {
            Scenario::Streams => streams::work(&mut others, &setup).await.map(Some),
            _ => try_join_all(others.iter_mut().map(|process| process.work(&setup)))
                .await
                .map(|_| None),
        }
    };
    // When the work ends, a move in progress is abandoned.
    let history = match select(pin!(work), pin!(first.move_ranges(setup.move_every))).await {
        Either::Left((worked, _)) => worked?,
        Either::Right((never, _)) => match never? {},
    };
    universe.end_faults();
    let probe = universe.with_world(World::probe);
    probe.commits(After::ManyFaults).await?;
    match history {
        Some(history) => streams::audit(&first, history).await?,
        None => first.audit().await?,
    }
    probe.nothing_aborts().await?;
    Ok(Done { moves: journal.moves.get(), ..universe.operator_counts() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim::run::Summary;

    #[test]
    fn a_seed_repeats_its_trace() {
        let trace = |seed| run(Scenario::Sql, seed, false).map(|report| report.trace_hash);
        let first = trace(7).unwrap();
        assert_eq!(trace(7), Ok(first));
        assert_ne!(trace(8).unwrap(), first);
    }

    #[test]
    fn answers_equal_the_model_under_faults() {
        equal_the_model(3);
    }

    #[test]
    fn answers_equal_the_model_under_faults_with_many_seeds() {
        equal_the_model(6);
    }

    fn equal_the_model(seeds: u64) {
        for scenario in Scenario::ALL {
            let mut all = Summary::default();
            for seed in 0..seeds {
                let report = run(scenario, seed, false);
                all.add(
                    &report.unwrap_or_else(|found| panic!("{scenario:?}, seed {seed}: {found}")),
                );
            }
            let crashes = all.faults().of(sim::tally::Fault::Crash);
            let counts = [all.committed, all.snapshots, all.operator.moves, crashes];
            assert!(counts.iter().all(|count| *count > 0), "{scenario:?}: {counts:?}");
        }
    }
}

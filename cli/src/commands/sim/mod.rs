//! `meridian sim`: runs simulated clusters, with one seed or many, in one scenario or all.

pub(crate) mod plants;
mod print;
mod scenario;

use clap::Args;
use command::exit::Exit;
use indicatif::{ProgressBar, ProgressStyle};
use parking_lot::Mutex;
use print::ScenarioResult;
use proto::TxnId;
use proto::plant::Fault;
use scenario::AnyScenario;
use scenarios::{Drill, LONG_RUN};
use sim::Trace;
use sim::history::Violation;
use sim::run::{self, Summary};
use sim::scenario::Scenario;
use std::io::IsTerminal;
use std::ops::Range;
use std::time::Instant;

/// The subcommands of `meridian sim`.
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Run all scenarios, and print a table of the results.
    #[command(after_help = AFTER_HELP)]
    All(Arguments),
    /// Move units between accounts in four groups on three servers, while servers crash and
    /// messages are lost.
    #[command(after_help = AFTER_HELP)]
    Bank(Arguments),
    /// Elect and move leaders in one or two groups on three or five servers with short leases,
    /// under all faults except lost disks.
    #[command(after_help = AFTER_HELP)]
    Paxos(Arguments),
    /// Change the members of a group on five servers, while disks are lost and damaged and leaders
    /// are isolated.
    #[command(after_help = AFTER_HELP)]
    Membership(Arguments),
    /// Append to lists in several groups; each list shows all its writers in the order of their
    /// commits.
    #[command(after_help = AFTER_HELP)]
    ListAppend(Arguments),
    /// Write single keys and read many; all readers must see the writes in the same order.
    #[command(after_help = AFTER_HELP)]
    LongFork(Arguments),
    /// Write a key after a write in another group was acknowledged; no reader may see the second
    /// write without the first.
    #[command(after_help = AFTER_HELP)]
    CausalReverse(Arguments),
    /// Withdraw from pairs of accounts in two groups; the sum of a pair must not become negative.
    #[command(after_help = AFTER_HELP)]
    WriteSkew(Arguments),
    /// Read at all replicas, at present, future and past timestamps, and repeat the reads at other
    /// replicas.
    #[command(after_help = AFTER_HELP)]
    FollowerReads(Arguments),
    /// Increment one row from all clients; no increment may be lost, and no reader may see a
    /// decrease.
    #[command(after_help = AFTER_HELP)]
    HotRow(Arguments),
    /// Crash, pause or isolate the coordinator at one of nine points of a commit.
    #[command(after_help = AFTER_HELP)]
    CoordinatorCrash(Arguments),
    /// Crash, pause or isolate a participant at one of seven points of a commit.
    #[command(after_help = AFTER_HELP)]
    ParticipantCrash(Arguments),
    /// Stop clients after any message of a transaction; the servers must resolve the abandoned
    /// transactions.
    #[command(after_help = AFTER_HELP)]
    ClientCrash(Arguments),
    /// Move directories between groups while they are in use, and cancel some moves; each row must
    /// be served by one group at every timestamp.
    Movedir(Arguments),
    /// Move key ranges of any size between groups, and back.
    SplitMerge(Arguments),
    /// Keep old versions for at most one second while keys move; pinned snapshots must stay
    /// readable.
    Gc(Arguments),
    /// Run the production planner while nodes fail, leave and join; in the end, all replicas must
    /// match their placement options.
    Placement(Arguments),
    /// Write rows of a table while its indexes and columns come and go; at every timestamp, the
    /// indexes must match the table.
    Schema(Arguments),
    /// Create, fill and drop databases; each must contain only its own rows.
    Databases(Arguments),
    /// Write rows that reference other rows while clients delete those; at every timestamp, each
    /// referenced row must exist.
    References(Arguments),
    /// Insert rows keyed by commit timestamp; a transaction that counts these rows must find all
    /// earlier ones.
    Events(Arguments),
    /// Upgrade all servers one by one, under load; a command that needs the new version must be
    /// refused until every server runs it, and must work afterwards.
    Upgrade(Arguments),
    /// Run joins, subqueries and changes in SQL while servers crash and ranges move; every answer
    /// must equal that of a simple model.
    Sql(Arguments),
    /// Read and change single columns of interleaved tables under the same faults; the locks must
    /// keep every answer equal to that of a simple model.
    Columns(Arguments),
    /// Follow a change stream under the same faults; its records must rebuild the tables at every
    /// timestamp.
    Streams(Arguments),
    /// Run upserts on a unique index and changes that join tables under the same faults; every
    /// answer must equal that of a simple model.
    Upserts(Arguments),
    /// Run READ COMMITTED, advisory locks and DDL in transactions under the same faults; no update
    /// may be lost, and no migration half done (unstable).
    Migrations(Arguments),
    /// Search and change a vector index under the same faults, while its leaves split; it must stay
    /// whole, and a search of all leaves must be exact (unstable).
    Vectors(Arguments),
    /// Give servers old disks, damaged blocks, wrong clocks, closed ports or full disks, or salvage
    /// a lost majority; no acknowledged commit may be lost.
    Sickness(Arguments),
    /// Keep cluster time through reboots, cuts and changes of the keepers; no reading may lie below
    /// an earlier one (unstable).
    Keepers(Arguments),
    /// Commit transactions of a hundred portions among faults; each takes effect whole, and every
    /// step stays short (unstable).
    Size(Arguments),
    /// Commit such transactions without faults; no leader may change (unstable).
    Steady(Arguments),
    /// Read ranges page by page, from keys that are spread by hash over all groups (unstable).
    Hashed(Arguments),
    /// Read ranges page by page while they move between groups (unstable).
    Moving(Arguments),
    /// Leave transactions idle, cancel commits, and use snapshot isolation (unstable).
    Yielding(Arguments),
    /// Run optimistic transactions beside locking ones (unstable).
    Validating(Arguments),
    /// Read moving ranges while servers load their versions in parts (unstable).
    Loading(Arguments),
    /// Mix sessions, the Cloud Spanner API, imports, backups and schema changes under all faults,
    /// with round trips of up to 400 ms; everything must agree with a simple model.
    Everything(Arguments),
    /// List the faults that can be planted, and the checker that must find each.
    #[command(name = "plants", long_flag = "list-plants")]
    ListPlants,
}

const AFTER_HELP: &str = "\
The seed determines the options of a run (clock uncertainty, latencies, losses, crashes), its faults
and its clients. The same seed always gives the same run.

Examples:
  meridian sim all                           run 200 seeds of each scenario
  meridian sim all --seeds 0..1000 --json    run more seeds, and print JSON
  meridian sim paxos --seeds 0..10000        run 10,000 clusters on all cores
  meridian sim paxos --seed 42 --trace       run one of them, and print one line per event
  meridian sim bank --seed 42 --trace --txn t2.5
                                             print the events of one transaction
  meridian sim everything --seed 7 --shrink  reduce a seed that fails to what it needs
  meridian sim --list-plants                 list the faults that can be planted
  meridian sim bank --seeds 0..200 --plant commit-wait-off
                                             plant a fault, which a checker must find (needs a build
                                             from `make build`)

The exit code is 1 when a guarantee was violated. The output names the checker, its rule and the
seed.";

/// Arguments for `meridian sim all` and for each scenario.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Run the seeds from A up to, but not including, B.
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, default_value = "0..200")]
    seeds: Range<u64>,
    /// Run only this seed, and print its options and counts.
    #[arg(long, value_name = "N", conflicts_with = "seeds")]
    seed: Option<u64>,
    /// Print one line per event (with --seed).
    #[arg(long, requires = "seed", conflicts_with = "json")]
    trace: bool,
    /// Print only the events of this transaction, for example t2.5 (with --trace).
    #[arg(long, value_name = "ID", requires = "trace", value_parser = parse_txn)]
    txn: Option<TxnId>,
    /// Leave out the faults and transactions that the seed's violation does not need, and print the
    /// rest (with --seed).
    #[arg(long, requires = "seed", conflicts_with_all = ["json", "txn"])]
    shrink: bool,
    /// Print only one JSON object per scenario.
    #[arg(long)]
    json: bool,
    /// Plant this fault, which a checker must find.
    #[arg(long, value_name = "NAME", value_parser = plants::parse)]
    plant: Option<Fault>,
    /// Run this many seeds at the same time, each on one thread [default: one per core].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    threads: Option<u16>,
    /// Give the servers and the clients the clock `cluster` (unstable).
    #[arg(long)]
    cluster_time: bool,
}

impl Arguments {
    fn with_clock<T>(&self, run: impl FnOnce() -> T) -> T {
        if self.cluster_time { sim::keepers::with_cluster_time(run) } else { run() }
    }
}

/// A scenario stops once this many seeds have produced violations.
const VIOLATIONS_MAX: usize = 3;

/// Runs the command.
///
/// # Errors
/// A guarantee was violated, or the build cannot plant faults.
pub fn run(command: Command) -> Result<(), Exit> {
    let only = |scenario| vec![AnyScenario::Keys(scenario)];
    let (scenarios, arguments) = match command {
        Command::All(arguments) => (AnyScenario::all(), arguments),
        Command::Bank(arguments) => (only(Scenario::Bank), arguments),
        Command::Paxos(arguments) => (only(Scenario::Paxos), arguments),
        Command::Membership(arguments) => (only(Scenario::Membership), arguments),
        Command::ListAppend(arguments) => (only(Scenario::ListAppend), arguments),
        Command::LongFork(arguments) => (only(Scenario::LongFork), arguments),
        Command::CausalReverse(arguments) => (only(Scenario::CausalReverse), arguments),
        Command::WriteSkew(arguments) => (only(Scenario::WriteSkew), arguments),
        Command::FollowerReads(arguments) => (only(Scenario::FollowerReads), arguments),
        Command::HotRow(arguments) => (only(Scenario::HotRow), arguments),
        Command::CoordinatorCrash(arguments) => (only(Scenario::CoordinatorCrash), arguments),
        Command::ParticipantCrash(arguments) => (only(Scenario::ParticipantCrash), arguments),
        Command::ClientCrash(arguments) => (only(Scenario::ClientCrash), arguments),
        Command::Movedir(arguments) => (only(Scenario::Movedir), arguments),
        Command::SplitMerge(arguments) => (only(Scenario::SplitMerge), arguments),
        Command::Gc(arguments) => (only(Scenario::Gc), arguments),
        Command::Placement(arguments) => (only(Scenario::Placement), arguments),
        Command::Schema(arguments) => (only(Scenario::Schema), arguments),
        Command::Databases(arguments) => (only(Scenario::Databases), arguments),
        Command::References(arguments) => (only(Scenario::References), arguments),
        Command::Events(arguments) => (only(Scenario::Events), arguments),
        Command::Upgrade(arguments) => (only(Scenario::Upgrade), arguments),
        Command::Hashed(arguments) => (only(Scenario::Hashed), arguments),
        Command::Moving(arguments) => (only(Scenario::Moving), arguments),
        Command::Yielding(arguments) => (only(Scenario::Yielding), arguments),
        Command::Validating(arguments) => (only(Scenario::Validating), arguments),
        Command::Loading(arguments) => (only(Scenario::Loading), arguments),
        Command::Size(arguments) => (only(Scenario::Size), arguments),
        Command::Steady(arguments) => (only(Scenario::Steady), arguments),
        Command::Sql(arguments) => (vec![AnyScenario::Drill(Drill::Sql)], arguments),
        Command::Columns(arguments) => (vec![AnyScenario::Drill(Drill::Columns)], arguments),
        Command::Streams(arguments) => (vec![AnyScenario::Drill(Drill::Streams)], arguments),
        Command::Migrations(arguments) => (vec![AnyScenario::Drill(Drill::Migrations)], arguments),
        Command::Vectors(arguments) => (vec![AnyScenario::Drill(Drill::Vectors)], arguments),
        Command::Upserts(arguments) => (vec![AnyScenario::Drill(Drill::Upserts)], arguments),
        Command::Keepers(arguments) => (vec![AnyScenario::Keepers], arguments),
        Command::Sickness(arguments) => (vec![AnyScenario::Sickness], arguments),
        Command::Everything(arguments) => (vec![AnyScenario::Everything], arguments),
        Command::ListPlants => {
            plants::list();
            return Ok(());
        }
    };
    if let Some(fault) = arguments.plant {
        plants::plant(fault)?;
        if !arguments.json {
            println!("planted: {}", fault.name());
        }
    }
    match arguments.seed {
        Some(seed) => scenarios
            .iter()
            .try_for_each(|scenario| arguments.with_clock(|| one(*scenario, seed, &arguments))),
        None => many(&scenarios, &arguments),
    }
}

fn one(scenario: AnyScenario, seed: u64, arguments: &Arguments) -> Result<(), Exit> {
    let trace = match arguments.txn {
        Some(txn) => Trace::Transaction(txn),
        None if arguments.trace => Trace::All,
        None => Trace::Off,
    };
    if arguments.shrink {
        eprintln!("shrinking seed {seed} of {}; this may take minutes", scenario.name());
        if let Some((case, violation)) = scenario.shrink(seed, trace) {
            print::shrunk(seed, &violation, &case);
            return Err(Exit::Failed("a guarantee was violated".into()));
        }
        eprintln!("the seed passes, so nothing is left out");
    }
    if !arguments.trace && !arguments.json {
        // When tracing, the run prints its own options.
        println!("seed {seed}: {}", scenario.options(seed));
    }
    let began = Instant::now();
    let mut done = ScenarioResult {
        scenario,
        summary: Summary { seeds: 1, ..Summary::default() },
        seconds: 0.0,
        pairs: Vec::new(),
    };
    let result = scenario.run(seed, trace, &Mutex::default());
    if let (Some(txn), Ok(report)) = (arguments.txn, &result)
        && report.tally.traced_lines == 0
    {
        return Err(Exit::Usage(format!(
            "this run has no transaction {txn}\nHint: the trace without --txn shows all ids"
        )));
    }
    done.seconds = began.elapsed().as_secs_f64();
    match result {
        Ok(report) => {
            done.summary.add(&report);
            if arguments.json {
                println!("{}", print::json(&done));
            } else {
                print::summary(&done);
                println!("trace hash      {:016x}", report.trace_hash);
            }
            Ok(())
        }
        Err(violation) => {
            if arguments.json {
                done.summary.violations.insert(seed, violation);
                println!("{}", print::json(&done));
            } else {
                print::violation(scenario, seed, &violation, arguments);
            }
            Err(Exit::Failed("a guarantee was violated".into()))
        }
    }
}

fn many(scenarios: &[AnyScenario], arguments: &Arguments) -> Result<(), Exit> {
    let seeds = arguments.seeds.clone();
    let threads = arguments.threads.map_or_else(
        || std::thread::available_parallelism().map_or(1, |cores| cores.get()),
        usize::from,
    );
    let count = seeds.end - seeds.start;
    let bar = bar(count * scenarios.len() as u64);
    let mut all = Vec::new();
    for (index, scenario) in (0..).zip(scenarios) {
        let began = Instant::now();
        bar.set_message(scenario.name());
        let on_progress = |done: u64, _: Option<&Violation>| {
            bar.set_position(index * count + done);
            true
        };
        let pairs = Mutex::default();
        let run = |seed| arguments.with_clock(|| scenario.run(seed, Trace::Off, &pairs));
        let summary = run::many_of(&run, seeds.clone(), threads, VIOLATIONS_MAX, &on_progress);
        let has_pairs = matches!(scenario, AnyScenario::Everything);
        let pairs = if has_pairs { pairs.lock().counts() } else { Vec::new() };
        let seconds = began.elapsed().as_secs_f64();
        let done = ScenarioResult { scenario: *scenario, summary, seconds, pairs };
        match (arguments.json, scenarios.len()) {
            (true, _) => println!("{}", print::json(&done)),
            (false, 1) => bar.suspend(|| print::summary(&done)),
            (false, _) => bar.suspend(|| print::row(&done, index == 0)),
        }
        if !arguments.json {
            for (seed, violation) in &done.summary.violations {
                bar.suspend(|| print::violation(*scenario, *seed, violation, arguments));
            }
        }
        all.push(done);
    }
    bar.finish_and_clear();
    if scenarios.len() > 1 && !arguments.json {
        print::totals(&all);
    }
    let mut unmet =
        all.iter().filter(|done| done.summary.seeds >= LONG_RUN).flat_map(ScenarioResult::unmet);
    match all.iter().map(|done| done.summary.violations.len()).sum::<usize>() {
        0 if let Some((feature, fault)) = unmet.next() => Err(Exit::Failed(format!(
            "in this long run, {feature} never met {fault}; the plans must draw them more often"
        ))),
        0 if arguments.json => Ok(()),
        0 => {
            println!("no violations");
            Ok(())
        }
        1 => Err(Exit::Failed("a guarantee was violated in one seed".into())),
        n => Err(Exit::Failed(format!(
            "guarantees were violated in {n} seeds; each scenario stops after {VIOLATIONS_MAX}"
        ))),
    }
}

fn bar(seeds: u64) -> ProgressBar {
    if !std::io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let template = "{bar:40} {pos}/{len} seeds, {per_sec}, {eta} left {msg}";
    let style = ProgressStyle::with_template(template);
    ProgressBar::new(seeds).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

fn parse_txn(text: &str) -> Result<TxnId, String> {
    let parse = || {
        let (client, seq) = text.strip_prefix(['t', 'T'])?.split_once('.')?;
        Some(TxnId { client: u64::from_str_radix(client, 16).ok()?, seq: seq.parse().ok()? })
    };
    parse().ok_or_else(|| "expected an id as the trace prints it, for example t2.5".into())
}

/// Parses a range of seeds, for example `0..1000`.
pub fn parse_seeds(text: &str) -> Result<Range<u64>, String> {
    let expected = "expected two numbers, the first below the second, for example 0..1000";
    let (from, to) = text.split_once("..").ok_or(expected)?;
    let number = |text: &str| text.trim().replace('_', "").parse::<u64>().map_err(|_| expected);
    let range = number(from)?..number(to)?;
    if range.is_empty() { Err(expected.into()) } else { Ok(range) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_a_range() {
        assert_eq!(parse_seeds("3..10"), Ok(3..10));
        assert_eq!(parse_seeds("0..1_000"), Ok(0..1_000));
        for wrong in ["", "7", "5..5", "9..2", "a..b", "-1..2"] {
            assert!(parse_seeds(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn every_scenario_is_a_command() {
        let command = <Command as clap::Subcommand>::augment_subcommands(clap::Command::new("sim"));
        for name in AnyScenario::all().into_iter().map(AnyScenario::name) {
            assert!(command.find_subcommand(name).is_some(), "{name}");
        }
        assert!(command.find_subcommand("all").is_some());
    }
}

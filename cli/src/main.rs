//! # The `meridian` program
//!
//! One binary, one module per command in [`commands`]:
//!
//! | command | purpose |
//! |---|---|
//! | `sql` | runs SQL from a prompt or a script |
//! | `import` | loads a CSV, JSON, xlsx, Parquet or SQLite file into tables, in batches |
//! | `backup` | writes the tables of a universe at one timestamp to files |
//! | `restore` | creates the tables of a backup in an empty universe |
//! | `dump` | writes the tables of a database as SQL statements |
//! | `watch` | prints the changes of a change stream |
//! | `demo` | runs a cluster of processes on this host |
//! | `emulator` | serves the API of Cloud Spanner |
//! | `admin` | shows nodes, groups and clocks; moves leaders, drains and replaces nodes |
//! | `check replicas` | compares the replicas on disk |
//! | `check history` | checks recorded transactions for anomalies |
//! | `check certificates` | verifies recorded commit certificates |
//! | `check backup` | verifies the checksums of a backup |
//! | `check indexes` | compares indexes with their tables |
//! | `check database` | compares rows, views and functions with the schema |
//! | `check queries` | compares random queries with a naive evaluator |
//! | `check statements` | runs mutated statements, and looks for panics |
//! | `check round-trips` | compares random databases with their dumps, exports and restores |
//! | `check values` | compares random values that took several routes through the database |
//! | `sim` | runs simulated clusters, one per seed |
//! | `lab` | runs experiments on clocks |
//! | `server` | runs a node of a cluster |
//! | `timemaster` | serves time to nodes |
//! | `bench` | measures a universe while its invariants are checked |
//!
//! A module defines the flags and the help of its command. The large commands call a crate:
//! [`shell`], [`import`], [`bench`](mod@bench), [`check`] and
//! [`node`]. All commands open their universe, print and end through
//! [`command`]. No protocol is implemented here.

#[macro_use]
extern crate command;

mod commands;
mod paths;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use command::exit::Exit;
use proto::NodeId;
use proto::level::NEWEST;
use proto::round_trip::ROUND_TRIP_MAX;
use std::process::ExitCode;
use std::sync::OnceLock;
use std::time::Duration;

/// On Linux, the `mimalloc` crate defines `malloc` and `operator new`, so RocksDB uses it too. Rust
/// also calls that `malloc`, because this type takes the slower path for aligned blocks.
#[cfg_attr(not(target_os = "linux"), global_allocator)]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Makes every linker take the library.
#[used]
static LINKED: &(dyn std::alloc::GlobalAlloc + Sync) = &ALLOCATOR;

/// A database with external consistency: SQL over Paxos groups, two-phase commit and bounded
/// clocks.
#[derive(Debug, Parser)]
#[command(name = "meridian", version, long_version = version(), after_help = AFTER_HELP)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// Act as if these nodes were far away, each by this time for one way; see `demo --regions`.
    #[arg(long, value_name = "n2=40ms,…", value_delimiter = ',', value_parser = delay)]
    delays: Vec<(NodeId, Duration)>,
    /// Plant this fault, for `check round-trips --plant`.
    #[arg(long, hide = true, value_parser = commands::sim::plants::parse)]
    planted: Option<proto::plant::Fault>,
}

fn delay(text: &str) -> Result<(NodeId, Duration), &'static str> {
    let read = || {
        let (node, delay) = text.strip_prefix('n')?.split_once('=')?;
        Some((NodeId(node.parse().ok()?), truetime::spec::parse_duration(delay)?))
    };
    let read = read().filter(|(_, delay)| *delay <= ROUND_TRIP_MAX / 2);
    read.ok_or("expected a node and at most 500ms, such as n2=40ms")
}

/// Returns the version, the source commit, and the newest data level that the program can read.
fn version() -> &'static str {
    static TEXT: OnceLock<String> = OnceLock::new();
    TEXT.get_or_init(|| {
        let version = env!("CARGO_PKG_VERSION");
        let commit = env!("MERIDIAN_COMMIT");
        let reads = format!("reads universes, backups and messages up to level {NEWEST}");
        let plants = if proto::plant::AVAILABLE { "\nfeatures: plants" } else { "" };
        format!("{version} (commit {commit})\n{reads}{plants}")
    })
}

/// The text printed when the program is run without arguments.
const NEXT_STEPS: &str = "\
Meridian is an SQL database with external consistency. Next steps:

  meridian sql                        try SQL on a temporary universe
  meridian sql --data ./universe      keep the universe in a folder
  meridian import --data ./universe --table t t.csv
  meridian demo                       run a cluster of three servers on this host
  meridian emulator                   replace the emulator of Cloud Spanner
  meridian help                       list all commands; help COMMAND explains one";

const AFTER_HELP: &str = "\
Examples:
  meridian sql --data ./universe                      open a prompt; create the folder if it is new
  meridian sql --data ./universe -e 'SELECT 1 AS one' run one statement
  meridian sql --connect db1:7100,db2:7100            open a prompt on a running cluster
  meridian import --data ./universe --table t t.csv   load rows from a file
  meridian backup --data ./universe --to ./monday     write all tables at one timestamp to files
  meridian sim bank --seeds 0..1000                   run 1,000 simulated clusters with faults
  meridian lab run sawtooth                           run an experiment and write its report

Exit codes:
  0    success
  1    a statement or an operation failed
  2    the command line is wrong
  74   a disk failed; the process ended, because unsynced data might be lost
  130  interrupted by Ctrl-C
  134  an internal error ended a server; acknowledged commits are safe";

#[derive(Debug, Subcommand)]
enum Command {
    /// Run SQL from a prompt or a script.
    Sql(commands::sql::Arguments),
    /// Load a CSV, JSON, xlsx, Parquet or SQLite file into tables.
    Import(commands::import::Arguments),
    /// Write a universe or one database, at one timestamp, to a folder.
    Backup(commands::backup::Arguments),
    /// Write the tables and rows of a database as SQL statements.
    Dump(commands::dump::Arguments),
    /// Print the changes of a change stream as JSON lines.
    Watch(commands::watch::Arguments),
    /// Create a universe or one database from a backup.
    Restore(commands::restore::Arguments),
    /// Write a backup from the folders that are left after a majority is lost.
    Salvage(commands::salvage::Arguments),
    /// Run a cluster of processes on this host until Ctrl-C.
    #[command(after_help = commands::demo::AFTER_HELP)]
    Demo(commands::demo::Arguments),
    /// Replace the emulator of Cloud Spanner: serve its API until Ctrl-C.
    #[command(after_help = commands::emulator::AFTER_HELP)]
    Emulator(commands::emulator::Arguments),
    /// Inspect and change a universe: nodes, groups, clocks.
    #[command(subcommand)]
    Admin(commands::admin::Command),
    /// Check replicas, recorded histories, backups and query results.
    #[command(subcommand)]
    Check(commands::check::Command),
    /// Run simulated clusters with faults and check their guarantees.
    #[command(subcommand)]
    Sim(commands::sim::Command),
    /// Run experiments on clocks and write reports.
    #[command(subcommand)]
    Lab(commands::lab::Command),
    /// Run a node of a cluster.
    #[command(after_help = commands::server::AFTER_HELP)]
    Server(commands::server::Arguments),
    /// Serve time to the nodes of a universe.
    #[command(after_help = commands::timemaster::AFTER_HELP)]
    Timemaster(commands::timemaster::Arguments),
    /// Measure a universe while its invariants are checked.
    #[command(subcommand)]
    Bench(bench::Command),
    /// Write the man pages and shell completions.
    #[command(hide = true)]
    Pages(commands::pages::Arguments),
}

fn main() -> ExitCode {
    let matches = Arguments::command().get_matches();
    if let Err(message) = paths::check_all(&matches) {
        return Exit::Usage(message).report();
    }
    let arguments = Arguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let Some(command) = arguments.command else {
        eprintln!("{NEXT_STEPS}");
        return ExitCode::from(2);
    };
    if !matches!(command, Command::Server(_)) {
        log_to_standard_error(matches!(command, Command::Sql(_)));
    }
    rpc::delays::set(arguments.delays);
    if let Some(Err(exit)) = arguments.planted.map(commands::sim::plants::plant) {
        return exit.report();
    }
    let result = match command {
        Command::Sql(arguments) => block_on(commands::sql::run(arguments)),
        Command::Import(arguments) => block_on(commands::import::run(arguments)),
        Command::Salvage(arguments) => commands::salvage::run(&arguments),
        Command::Backup(arguments) => block_on(commands::backup::run(arguments)),
        Command::Dump(arguments) => block_on(commands::dump::run(arguments)),
        Command::Watch(arguments) => block_on(commands::watch::run(arguments)),
        Command::Restore(arguments) => block_on(commands::restore::run(arguments)),
        Command::Demo(arguments) => block_on(commands::demo::run(arguments)),
        Command::Emulator(arguments) => block_on(commands::emulator::run(arguments)),
        Command::Admin(command) => block_on(commands::admin::run(command)),
        Command::Check(command) => commands::check::run(command),
        Command::Sim(command) => commands::sim::run(command),
        Command::Lab(command) => commands::lab::run(command),
        Command::Server(arguments) => block_on(commands::server::run(arguments)),
        Command::Timemaster(arguments) => block_on(commands::timemaster::run(arguments)),
        Command::Bench(command) => block_on(bench::run(command)),
        Command::Pages(arguments) => commands::pages::run(&arguments, Arguments::command()),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(exit) => exit.report(),
    }
}

/// Logs injected faults, repairs of catalogs, long waits for S3, and perhaps costly retries. A server configures its
/// own log.
fn log_to_standard_error(with_retries: bool) {
    let retries = if with_retries { "warn" } else { "off" };
    tracing_subscriber::fmt()
        .with_env_filter(format!("faults=info,requests=info,repair=warn,s3=warn,retry={retries}"))
        .with_writer(std::io::stderr)
        .log_internal_errors(false) // reporting a failed write to standard error would panic
        .with_ansi(false)
        .init();
}

/// Runs a command on a new runtime. Tasks that are still running when the command ends are dropped.
fn block_on(command: impl Future<Output = Result<(), Exit>>) -> Result<(), Exit> {
    node::Threads::new("worker").map_err(Exit::failed)?.handle().block_on(command)
}

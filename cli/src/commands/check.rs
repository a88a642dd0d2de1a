//! `meridian check`: compares replicas on disk and checks indexes against their tables. It also
//! verifies recorded histories, certificates and backups, compares query results with a naive
//! evaluator, checks batches of schema statements, and looks for statements and values that break the database.

mod backup;
mod help;

use super::sim::parse_seeds;
use check::{
    certificates, database, history, indexes, plans, postgres, queries, replicas, round_trips,
    schemas, statements, values,
};
use clap::Args;
use command::exit::Exit;
use command::target::{DatabaseChoice, Target};
use std::ops::Range;
use std::path::PathBuf;

/// The subcommands of `meridian check`.
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Compare the replicas of every group on disk, while no process uses them.
    #[command(after_help = help::REPLICAS)]
    Replicas(ReplicasArguments),
    /// Check recorded transactions for anomalies, for example those of `bench transfer --history`.
    #[command(after_help = help::HISTORY)]
    History(HistoryArguments),
    /// Verify commit certificates, recorded by `bench transfer --certificates`.
    #[command(after_help = help::CERTIFICATES)]
    Certificates(CertificatesArguments),
    /// Verify the checksums of a backup.
    #[command(after_help = backup::AFTER_HELP)]
    Backup(backup::Arguments),
    /// Compare the indexes with their tables, while the universe is in use.
    #[command(after_help = help::INDEXES)]
    Indexes(DatabaseArguments),
    /// Find rows that break the schema, and views or functions that are invalid.
    #[command(after_help = help::DATABASE)]
    Database(DatabaseArguments),
    /// Compare the results of random statements with those of a naive evaluator.
    #[command(after_help = help::QUERIES)]
    Queries(QueriesArguments),
    /// Compare the chosen plans of random statements with their other plans.
    #[command(after_help = help::PLANS)]
    Plans(PlansArguments),
    /// Compare random batches of schema statements with the same statements sent one by one.
    #[command(after_help = help::SCHEMAS)]
    Schemas(SeedsArguments),
    /// Run mutated statements, and look for panics, slow statements and errors that expose
    /// internals.
    #[command(after_help = help::STATEMENTS)]
    Statements(SeedsArguments),
    /// Send random values through the database along several paths, and compare the results.
    #[command(after_help = help::VALUES)]
    Values(SeedsArguments),
    /// Send random databases through every way out and back in, and compare the copies.
    #[command(after_help = help::ROUND_TRIPS)]
    RoundTrips(RoundTripsArguments),
}

/// Arguments for `meridian check round-trips`.
#[derive(Debug, Args)]
pub struct RoundTripsArguments {
    /// Run the seeds from A up to, but not including, B.
    #[arg(long, value_name = "A..B", default_value = "0..20", value_parser = parse_seeds)]
    seeds: Range<u64>,
    /// Take only this way; may be repeated.
    #[arg(long, value_name = "NAME", value_parser = round_trips::ways())]
    way: Vec<String>,
    /// Check the commands and ports of another build of meridian [default: this one].
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Plant a fault of `meridian sim plants` in those commands and ports.
    #[arg(long, value_name = "NAME", value_parser = super::sim::plants::parse)]
    plant: Option<proto::plant::Fault>,
}

/// Arguments for `meridian check replicas`.
#[derive(Debug, Args)]
pub struct ReplicasArguments {
    /// Read the data of a universe or server from this folder; repeat the flag for more servers.
    /// The folders must not be in use.
    #[arg(long, value_name = "DIR", required = true)]
    data: Vec<PathBuf>,
}

/// Arguments for `meridian check history`.
#[derive(Debug, Args)]
pub struct HistoryArguments {
    /// File with the recorded history.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Describe this many cases of each anomaly; all are counted.
    #[arg(long, value_name = "NUMBER", default_value_t = 3)]
    stories: usize,
    /// Check snapshot isolation, which permits write skew, instead of serializability.
    #[arg(long)]
    snapshot_isolation: bool,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
}

/// Arguments for `meridian check certificates`.
#[derive(Debug, Args)]
pub struct CertificatesArguments {
    /// File with the recorded certificates.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Verify the seals with this key: the file certificate.key in the folder of the universe.
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// Describe this many cases of each flaw; all are counted.
    #[arg(long, value_name = "NUMBER", default_value_t = 3)]
    stories: usize,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
}

/// Arguments for `meridian check indexes` and `meridian check database`.
#[derive(Debug, Args)]
pub struct DatabaseArguments {
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    choice: DatabaseChoice,
}

/// Arguments for the commands that run seeds.
#[derive(Debug, Args)]
pub struct SeedsArguments {
    /// Run the seeds from A up to, but not including, B.
    #[arg(long, value_name = "A..B", value_parser = parse_seeds, default_value = "0..200")]
    seeds: Range<u64>,
}

/// Arguments for `meridian check queries`.
#[derive(Debug, Args)]
pub struct QueriesArguments {
    #[command(flatten)]
    range: SeedsArguments,
    /// Instead, compare PostgreSQL's dialect with the PostgreSQL server at this URL.
    #[arg(long, value_name = "URL")]
    postgres: Option<String>,
}

/// Arguments for `meridian check plans`.
#[derive(Debug, Args)]
pub struct PlansArguments {
    /// Run the seeds from A up to, but not including, B.
    #[arg(long, value_name = "A..B", default_value = "0..20", value_parser = parse_seeds)]
    seeds: Range<u64>,
    /// Print each slow plan beside the best one.
    #[arg(long)]
    slow: bool,
}

/// Runs the command.
///
/// # Errors
/// The input cannot be read, or the check finds a fault.
pub fn run(command: Command) -> Result<(), Exit> {
    match command {
        Command::Replicas(arguments) => replicas::run(&arguments.data),
        Command::History(HistoryArguments { file, stories, snapshot_isolation, json }) => {
            history::run(&file, stories, json, snapshot_isolation)
        }
        Command::Certificates(CertificatesArguments { file, key, stories, json }) => {
            certificates::run(&file, key.as_deref(), stories, json)
        }
        Command::Backup(arguments) => backup::run(&arguments),
        Command::Indexes(arguments) => indexes::run(&arguments.target, &arguments.choice),
        Command::Database(arguments) => database::run(&arguments.target, &arguments.choice),
        Command::Queries(QueriesArguments { range, postgres: Some(url) }) => {
            postgres::run(range.seeds, &url)
        }
        Command::Queries(arguments) => queries::run(arguments.range.seeds),
        Command::Plans(PlansArguments { seeds, slow }) => plans::run(seeds, slow),
        Command::Schemas(arguments) => schemas::run(arguments.seeds),
        Command::Statements(arguments) => statements::run(arguments.seeds),
        Command::Values(arguments) => values::run(arguments.seeds),
        Command::RoundTrips(RoundTripsArguments { seeds, way, program, plant }) => {
            let path = program.map_or_else(std::env::current_exe, std::path::absolute)?;
            let flags = plant.iter().map(|fault| format!("--planted={}", fault.name())).collect();
            round_trips::run(seeds, &round_trips::Program { path, flags }, &way)
        }
    }
}

//! `meridian check`: compares replicas on disk and checks indexes against their tables. It also
//! verifies recorded histories, certificates and backups, compares query results with a naive
//! evaluator, checks batches of schema statements, and looks for statements and values that break the database.

mod backup;
mod certificates;
mod compare;
mod folders;
mod history;
mod indexes;
mod queries;
mod schemas;
mod seeds;
mod statements;
mod values;

use crate::exit::Exit;
use crate::output::{Format, Heading, Printer};
use clap::Args;
use compare::{Line, compare};
use indicatif::{ProgressBar, ProgressStyle};
use proto::{GroupId, NodeId};
use spanserver::storage::{Engine, Pinned, StorageError};
use sql::{Row, Type, Value, timestamp_text};
use std::collections::BTreeSet;
use std::io::{self, IsTerminal};
use std::path::PathBuf;

/// The subcommands of `meridian check`.
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Compare the replicas of every group on disk, while no process uses them.
    #[command(after_help = AFTER_HELP)]
    Replicas(Arguments),
    /// Check recorded transactions for anomalies, for example those of `bench transfer --history`.
    #[command(after_help = history::AFTER_HELP)]
    History(history::Arguments),
    /// Verify commit certificates, recorded by `bench transfer --certificates`.
    #[command(after_help = certificates::AFTER_HELP)]
    Certificates(certificates::Arguments),
    /// Verify the checksums of a backup.
    #[command(after_help = backup::AFTER_HELP)]
    Backup(backup::Arguments),
    /// Compare the indexes with their tables, while the universe is in use.
    #[command(after_help = indexes::AFTER_HELP)]
    Indexes(indexes::Arguments),
    /// Compare the results of random statements with those of a naive evaluator.
    #[command(after_help = queries::AFTER_HELP)]
    Queries(seeds::Arguments),
    /// Compare random batches of schema statements with the same statements sent one by one.
    #[command(after_help = schemas::AFTER_HELP)]
    Schemas(seeds::Arguments),
    /// Run mutated statements, and look for panics, slow statements and errors that expose
    /// internals.
    #[command(after_help = statements::AFTER_HELP)]
    Statements(seeds::Arguments),
    /// Send random values through the database along several paths, and compare the results.
    #[command(after_help = values::AFTER_HELP)]
    Values(seeds::Arguments),
}

const AFTER_HELP: &str = "\
Replicas that have applied the same slots of the log must have the same versions, prepared
transactions and outcomes. A replica that is behind must have the same versions up to its own
position. Log entries that two replicas have applied must be equal.

One line per replica of each group:

  applied      last slot of the log that it has applied
  applied at   timestamp of the newest write in those slots
  versions     number of rows and deletions, in the period that all replicas keep
  digest       hash of these versions; equal for equal replicas at the same slot
  verdict      the replica that it was compared with, and the result

Examples:
  meridian check replicas --data ./universe
  meridian check replicas --data ./universe && echo 'no difference'
  meridian check replicas --data n1 --data n2 --data n3        folders of stopped servers

The exit code is 1 when replicas differ. The message names the group, key and slots of the first
difference.";

/// Arguments for `meridian check replicas`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Read the data of a universe or server from this folder; repeat the flag for more servers.
    /// The folders must not be in use.
    #[arg(long, value_name = "DIR", required = true)]
    data: Vec<PathBuf>,
}

/// Runs the command.
///
/// # Errors
/// The input cannot be read, or the check finds a fault.
pub fn run(command: Command) -> Result<(), Exit> {
    match command {
        Command::Replicas(arguments) => replicas(&arguments),
        Command::History(arguments) => history::run(arguments),
        Command::Certificates(arguments) => certificates::run(arguments),
        Command::Backup(arguments) => backup::run(&arguments),
        Command::Indexes(arguments) => indexes::run(&arguments),
        Command::Queries(arguments) => queries::run(arguments),
        Command::Schemas(arguments) => schemas::run(arguments),
        Command::Statements(arguments) => statements::run(arguments),
        Command::Values(arguments) => values::run(arguments),
    }
}

fn replicas(arguments: &Arguments) -> Result<(), Exit> {
    let disks = folders::open_disks(&arguments.data)?;
    let nodes: Vec<(NodeId, &dyn Engine)> =
        disks.engines.iter().map(|(node, engine)| (*node, engine as &dyn Engine)).collect();
    let difference = check(&nodes, &mut io::stdout())?;
    match difference {
        None => Ok(()),
        Some(difference) => Err(Exit::Failed(difference)),
    }
}

/// Compares the replicas of all groups and prints the table. Returns the first difference.
fn check(
    nodes: &[(NodeId, &dyn Engine)],
    out: &mut (dyn io::Write + Send),
) -> Result<Option<String>, Exit> {
    let on = |node: &NodeId| {
        let node = *node;
        move |error: StorageError| Exit::failed(format!("{node}: {error}"))
    };
    let mut groups = BTreeSet::new();
    let mut views: Vec<(NodeId, &dyn Engine, Box<dyn Pinned>)> = Vec::new();
    for (node, engine) in nodes {
        groups.extend(groups_of(*engine).map_err(on(node))?);
        views.push((*node, *engine, engine.pin().map_err(on(node))?));
    }
    let bar = bar(groups.len());
    let mut first = None;
    let mut printer = Printer::new(out, Format::Table, headings())?;
    for group in groups {
        let compared = compare(group, &views, |versions| bar.set_message(versions.to_string()))
            .map_err(Exit::failed)?;
        compared.lines.iter().try_for_each(|line| printer.row(row(group, line)))?;
        first = first.or(compared.difference);
        bar.inc(1);
    }
    bar.finish_and_clear();
    printer.end()?;
    Ok(first)
}

/// Returns the groups that have records on a disk. Each record key starts with a letter followed by
/// the group number.
fn groups_of(engine: &dyn Engine) -> Result<BTreeSet<GroupId>, StorageError> {
    let records = engine.read_meta(b"")?;
    let groups = records.iter().filter_map(|(key, _)| key.get(1..)?.first_chunk());
    Ok(groups.map(|group| GroupId(u32::from_be_bytes(*group))).collect())
}

fn bar(groups: usize) -> ProgressBar {
    if !io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let style =
        ProgressStyle::with_template("{bar:40} {pos}/{len} groups, {msg} versions in this one");
    ProgressBar::new(groups as u64)
        .with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

fn headings() -> Vec<Heading> {
    let (text, int) = (Type::String(None), Type::Int64);
    let columns = [
        ("group", text),
        ("replica", text),
        ("applied", int),
        ("applied at", text),
        ("versions", int),
        ("digest", text),
        ("verdict", text),
    ];
    columns.into_iter().map(|(name, data_type)| Heading::new(name, data_type)).collect()
}

fn row(group: GroupId, line: &Line) -> Row {
    let int = |number: u64| Value::Int64(i64::try_from(number).unwrap_or(i64::MAX));
    vec![
        group.to_string().into(),
        line.node.to_string().into(),
        int(line.applied.position.slot.0),
        timestamp_text(line.applied.at).into(),
        int(line.versions),
        format!("{:016x}", line.digest).into(),
        line.verdict.clone().into(),
    ]
}

#[cfg(test)]
mod tests;

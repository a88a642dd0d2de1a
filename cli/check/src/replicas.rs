//! `meridian check replicas`: compares the replicas of every group on disk.

mod compare;
pub mod folders;

use command::exit::Exit;
use command::output::stdout;
use command::output::{Format, Heading, Printer};
use compare::{Line, compare};
use indicatif::{ProgressBar, ProgressStyle};
use proto::{GroupId, NodeId};
use spanserver::storage::{Engine, Pinned, StorageError};
use sql::{Row, Type, Value, timestamp_text};
use std::collections::BTreeSet;
use std::io::{self, IsTerminal};
use std::path::PathBuf;

/// Compares the replicas in the folders, which must not be in use.
///
/// # Errors
/// A folder cannot be read, or replicas differ.
pub fn run(folders: &[PathBuf]) -> Result<(), Exit> {
    let disks = folders::open_disks(folders)?;
    let nodes: Vec<(NodeId, &dyn Engine)> =
        disks.engines.iter().map(|(node, engine)| (*node, engine as &dyn Engine)).collect();
    let difference = check(&nodes, &mut stdout())?;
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
    let text = Type::String(None);
    let int = Type::Int64;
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

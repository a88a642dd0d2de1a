//! Data placement commands: `placement`, `why`, `hot`, `move-directory`.

use super::Connection;
use command::exit::Exit;
use command::interrupt;
use command::output::progress::{ProgressDisplay, of_move};
use command::output::stdout;
use command::output::{Format, Heading, Printer};
use command::target::{Opened, Target};
use node::status::gather::Control;
use proto::GroupId;
use proto::control::{ControlReply, ControlRequest};
use proto::request::Members;
use proto::universe::{NodeState, PlacementOptions, Replicas, UniverseMap};
use shell::{ClockView, Piece, Shell, ShellError};
use sql::{Type, Value};
use std::collections::BTreeMap;
use std::io::Write;
use std::time::Instant;
use txn::client::MovedRange;

pub const AFTER_HELP_PLACEMENT: &str = "\
Placement options define how many replicas of each kind a zone has, and which zone has the leaders.
SQL defines and assigns them; the leader of the root group moves the data accordingly. Warnings
below the tables list options that cannot be met, or are not met yet.

Examples:
  CREATE PLACEMENT west OPTIONS (read_write = 'a:2, b:1', leader_zone = 'a');
  ALTER TABLE account SET OPTIONS (placement = 'west');

  meridian admin placement --connect 127.0.0.1:7101            show options and the groups with them
  meridian admin placement --connect 127.0.0.1:7101 --pause    stop all automatic moves";

pub const AFTER_HELP_WHY: &str = "\
This command prints the wanted and the actual replicas of a group, obstacles to a change, keys that
are moving, and recent decisions with their reasons.

Example:
  meridian admin why g3 --connect 127.0.0.1:7101";

pub const AFTER_HELP_MOVE: &str = "\
A directory is a row of a root table with all rows that are interleaved in it. The rows are copied
while they are in use. Then they are locked for some milliseconds, and the other group takes them
over with all their versions. A key prefix names all directories that begin with it. After an
interruption, the same command continues the move.

Examples:
  meridian admin move-directory \"account ('a')\" g3 --connect 127.0.0.1:7101
  meridian admin move-directory \"flights ('UA')\" 2 --data ./universe";

/// Shows placement options and the groups that use them. If `paused` is given, first pauses or
/// resumes placement.
///
/// # Errors
/// The universe does not respond, or `paused` is given for an in-process universe, which has no
/// automatic placement.
pub async fn placement(target: &Target, paused: Option<bool>) -> Result<(), Exit> {
    let opened = target.open_existing().await?;
    if let Some(paused) = paused {
        let Opened::Servers(cluster) = &opened else {
            let message = "--pause and --resume need a cluster: replace --data by --connect";
            return Err(Exit::Usage(message.into()));
        };
        cluster.control(None, ControlRequest::Pause(paused)).await.map_err(Exit::failed)?;
    }
    let mut out = stdout();
    let mut differs = Vec::new();
    if let Opened::Servers(cluster) = &opened {
        let reply = cluster.control(None, ControlRequest::Map).await.map_err(Exit::failed)?;
        let ControlReply::Map(map) = reply else { return Err(unexpected()) };
        // The map may not show the change yet, so print the state that was just requested.
        let state = if paused.unwrap_or(map.paused) { "paused" } else { "on" };
        writeln!(out, "placement is {state}")?;
        let placements = opened.database().client().placements().await.map_err(Exit::failed)?;
        differs = compare(&map, &placements.options);
    }
    let mut shell = Shell::new(opened.database(), ClockView::of(&opened), Format::Table);
    for statement in ["SHOW PLACEMENTS", "SHOW RANGES"] {
        shell.run(&Piece::of(statement)).await.map_err(failed)?;
    }
    for line in differs {
        println!("{line}");
    }
    opened.close();
    Ok(())
}

/// Returns warnings about placement options that cannot be met, are not met, or are risky.
fn compare(map: &UniverseMap, options: &BTreeMap<String, PlacementOptions>) -> Vec<String> {
    let mut nodes: BTreeMap<String, u32> = BTreeMap::new();
    let stays = |state| matches!(state, NodeState::Active | NodeState::Draining);
    for info in map.nodes.values().filter(|info| stays(info.state)) {
        *nodes.entry(info.zone.clone()).or_default() += 1;
    }
    let mut lines = Vec::new();
    for (name, placement) in options {
        match placement.check(&nodes) {
            Ok(warnings) => {
                lines.extend(
                    warnings.into_iter().map(|message| format!("warning: {name}: {message}")),
                );
            }
            Err(message) => lines.push(format!("warning: {name}: {message}")),
        }
        let following = map.following.iter().filter(|(_, followed)| *followed == name);
        for descriptor in following.filter_map(|(group, _)| map.groups.get(group)) {
            let actual = placed(map, &descriptor.members);
            if actual != placement.zones {
                let actual = PlacementOptions { zones: actual, leader_zone: None };
                lines.push(format!(
                    "warning: {0} follows {name} and has {actual}; see `meridian admin why {0}`",
                    descriptor.group
                ));
            }
        }
    }
    lines
}

/// Counts a group's replicas in each zone.
fn placed(map: &UniverseMap, members: &Members) -> BTreeMap<String, Replicas> {
    let mut zones: BTreeMap<String, Replicas> = BTreeMap::new();
    for node in members.voters.union(&members.learners) {
        let zone = map.nodes.get(node).map_or("?", |info| &info.zone);
        let actual = zones.entry(zone.to_owned()).or_default();
        if !members.voters.contains(node) {
            actual.read_only += 1;
        } else if members.witnesses.contains(node) {
            actual.witnesses += 1;
        } else {
            actual.read_write += 1;
        }
    }
    zones
}

/// Prints why a group's replicas are placed where they are.
///
/// # Errors
/// No leader answers, or the group does not exist.
pub async fn why(connection: &Connection, group: GroupId) -> Result<(), Exit> {
    let reply = connection.order(ControlRequest::Why(group)).await.map_err(Exit::failed)?;
    let ControlReply::Why(lines) = reply else { return Err(unexpected()) };
    for line in lines {
        println!("{line}");
    }
    Ok(())
}

/// Lists key ranges by request rate.
///
/// # Errors
/// The cluster does not answer, or the universe runs in this process.
pub async fn hot(target: &Target, json: bool) -> Result<(), Exit> {
    let opened = target.open_existing().await?;
    let Opened::Servers(cluster) = &opened else {
        return Err(Exit::Usage("`hot` needs a cluster: replace --data by --connect".into()));
    };
    let reply = cluster.control(None, ControlRequest::Hot).await.map_err(Exit::failed)?;
    let ControlReply::Hot(ranges) = reply else { return Err(unexpected()) };
    let database = opened.database();
    let format = if json { Format::Json } else { Format::Table };
    let text = Type::String(None);
    let int = Type::Int64;
    let columns = [("group", text), ("rate", int), ("bytes", int), ("keys", text)];
    let headings = columns.map(|(name, kind)| Heading::new(name, kind)).into();
    let mut out = stdout();
    let mut printer = Printer::new(&mut out, format, headings)?;
    let catalog = database.catalog().await;
    for usage in &ranges {
        let int = |n: u64| Value::Int64(i64::try_from(n).unwrap_or(i64::MAX));
        let is_named = catalog.tables().any(|table| table.range().overlaps(&usage.range));
        let keys = if is_named || usage.bytes == 0 {
            database.range_name(&usage.range).await
        } else {
            "no table that you can read in `main`".into()
        };
        let group = usage.group.to_string();
        printer.row(vec![group.into(), int(usage.rate), int(usage.bytes), keys.into()])?;
    }
    printer.end()?;
    opened.close();
    Ok(())
}

/// Moves a directory, and shows the progress.
///
/// # Errors
/// The directory or the group does not exist, or Ctrl-C is pressed.
pub async fn move_directory(target: &Target, directory: &str, to: GroupId) -> Result<(), Exit> {
    let opened = target.open_existing().await?;
    let progress = ProgressDisplay::new(None);
    let report = |done: MovedRange| progress.update(done.versions, || of_move(&done));
    let began = Instant::now();
    let database = opened.database();
    let moving = async {
        let moved = database.move_directory(directory, to, &report).await;
        let statement = || format!("MOVE DIRECTORY {directory} TO GROUP {}", to.0);
        moved.map_err(|error| Exit::failed(error.render(&statement())))
    };
    let moved = interrupt::or_stopped(moving).await;
    progress.end();
    let moved = moved?;
    writeln!(
        stdout(),
        "{directory} is in {to}: {} versions, {:.1} MiB in {:.2} s, locked for {:.0} ms",
        moved.versions,
        moved.bytes as f64 / f64::from(1 << 20),
        began.elapsed().as_secs_f64(),
        moved.locked.as_secs_f64() * 1e3,
    )?;
    opened.close();
    Ok(())
}

fn failed(error: ShellError) -> Exit {
    match error {
        ShellError::Statement(message, _) => Exit::failed(message),
        ShellError::Output(error) => error.into(),
        ShellError::Interrupted => Exit::Interrupted("stopped".into()),
    }
}

fn unexpected() -> Exit {
    Exit::failed("unexpected answer from the server")
}

#[cfg(test)]
mod tests {
    use super::super::samples;
    use super::*;

    #[test]
    fn deviations_from_placement_options_are_reported() {
        let mut map = samples::healthy().map;
        let one = |read_write| Replicas { read_write, ..Replicas::default() };
        let placement = |zones: &[(&str, u32)]| PlacementOptions {
            zones: zones.iter().map(|(zone, count)| ((*zone).to_owned(), one(*count))).collect(),
            leader_zone: None,
        };
        map.following.insert(GroupId(1), "wide".into());
        let wide = placement(&[("a", 1), ("b", 1), ("c", 1)]);
        assert!(compare(&map, &[("wide".into(), wide)].into()).is_empty());
        let narrow = placement(&[("a", 1)]);
        let messages = compare(&map, &[("wide".into(), narrow)].into());
        assert!(
            messages[0].contains("g1 follows wide and has 1 read-write in a, 1 read-write in b")
        );
        assert_eq!(messages.len(), 1, "{messages:?}");
        let gone = placement(&[("x", 1)]);
        let messages = compare(&map, &[("lost".into(), gone)].into());
        assert!(messages[0].contains("unknown zone \"x\""), "{messages:?}");
    }
}

//! `meridian admin status`: reports cluster health.

use super::nodes;
use node::status::cluster_state::{ClusterState, Group};
use node::status::warnings::{self, Severity, Warning};
use proto::units;
use proto::{GroupId, NodeId};
use serde_json::json;
use std::io::{self, Write};
use std::time::Duration;

pub const AFTER_HELP: &str = "\
Connect to any node; the command discovers and asks the others. Warnings with hints come first, then
one line per node (see `meridian admin nodes --help`).

  groups   number of groups, with those that lack a leader or replicas, or change their members
  lag      replica with the most entries left to apply, and the age of its newest write, which
           limits how recent the reads are that it serves on its own
  lease    how long a group waits for a lost leader
  reads    read requests that each node has answered since its start
  zones    round trip between each two zones

With --check, the exit code is 1 unless the cluster is healthy: it serves all groups, and would
still do so after the failure of one more node. So every voter must have caught up with its leader,
and every node must have opened its ports.

Examples:
  meridian admin status --connect 127.0.0.1:7101
  meridian admin status --connect 127.0.0.1:7101 --json
  meridian admin status --connect db1:7101,db2:7101 --tls-ca ca.pem --tls-cert me.pem --tls-key me.key
  meridian admin status --connect 127.0.0.1:7101 --check > /dev/null || echo trouble";

/// Counts of groups by state.
#[derive(Debug, Default, PartialEq, Eq)]
struct Counts {
    total: usize,
    with_leader: usize,
    under_replicated: usize,
    following: usize,
    changing: usize,
    asleep: usize,
    repairing: usize,
}

impl Counts {
    fn of(cluster: &ClusterState, groups: &[Group<'_>]) -> Counts {
        let count =
            |is: &dyn Fn(&Group<'_>) -> bool| groups.iter().filter(|group| is(group)).count();
        Counts {
            total: groups.len(),
            with_leader: count(&|group| group.leader.is_some()),
            under_replicated: count(&|group| cluster.lacks_voters(group)),
            following: count(&|group| cluster.map.following.contains_key(&group.id)),
            changing: count(&|group| group.is_changing()),
            asleep: count(&|group| group.is_asleep()),
            repairing: count(&|group| group.repairing().next().is_some()),
        }
    }
}

/// The replica that has the most entries left to apply.
#[derive(Debug, PartialEq, Eq)]
struct Lag {
    entries: u64,
    group: GroupId,
    node: NodeId,
    age: Option<Duration>,
}

fn worst_lag(groups: &[Group<'_>]) -> Option<Lag> {
    let replicas =
        groups.iter().flat_map(|group| group.replicas.iter().map(move |replica| (group, replica)));
    let lags = replicas.filter_map(|(group, replica)| {
        let entries = group.lag(replica).filter(|entries| *entries > 0)?;
        Some(Lag { entries, group: group.id, node: replica.node, age: replica.age() })
    });
    lags.max_by_key(|lag| lag.entries)
}

/// Prints the status as text.
///
/// # Errors
/// The output cannot be written.
pub fn print(out: &mut (dyn Write + Send), cluster: &ClusterState) -> io::Result<()> {
    let warnings = warnings::of(cluster);
    for warning in &warnings {
        write_warning(out, warning)?;
    }
    if !warnings.is_empty() {
        writeln!(out)?;
    }
    let groups = cluster.groups();
    let replica_target = cluster.map.founding.replicas;
    let counts = Counts::of(cluster, &groups);
    let answering = cluster.answers.values().flatten().count();
    let state = if warnings::is_healthy(&warnings) { "healthy" } else { "see above" };
    writeln!(out, "cluster  {}, {state}", cluster.map.founding.cluster)?;
    writeln!(out, "nodes    {}", all_or(answering, cluster.answers.len(), "answer", "answers"))?;
    writeln!(out, "groups   {}", words_of(&counts, replica_target))?;
    let root = groups.first().and_then(|group| group.leader);
    writeln!(out, "root     {}", root.map_or("no leader".into(), |node| format!("led by {node}")))?;
    writeln!(out, "lag      {}", lag_text(worst_lag(&groups)))?;
    if let Some(time) = &cluster.time {
        writeln!(out, "time     {}", time_text(time))?;
    }
    if let Some(lease) = cluster.lease {
        writeln!(out, "lease    {}", units::time(lease))?;
    }
    if !cluster.reads.is_empty() {
        let of_node = |(node, count): (&NodeId, &u64)| {
            format!("{} at {node} ({})", units::count(*count), cluster.zone(*node))
        };
        writeln!(out, "reads    {}", Vec::from_iter(cluster.reads.iter().map(of_node)).join("; "))?;
    }
    for (index, ([one, other], round_trip)) in cluster.round_trips.iter().enumerate() {
        let label = if index == 0 { "zones" } else { "" };
        writeln!(out, "{label:8} {one} to {other} and back: {}", units::time(*round_trip))?;
    }
    writeln!(out)?;
    nodes::print(out, cluster)
}

/// The keepers, and the distance from UTC as their wall clocks have it (T14).
fn time_text(time: &cluster::Overview) -> String {
    let name = |node: &u32| {
        format!("n{node}{}", if time.answering.contains(node) { "" } else { " (silent)" })
    };
    let keepers = time.keepers.iter().map(name).reduce(|all, next| format!("{all}, {next}"));
    let distance = time.ahead_us.map_or("no bound".into(), |us| {
        format!(
            "{} {} UTC",
            units::time(std::time::Duration::from_micros(us.unsigned_abs())),
            if us < 0 { "behind" } else { "ahead of" }
        )
    });
    format!("kept by {}; {distance}", keepers.as_deref().unwrap_or("no server yet"))
}

/// Prints a warning, and its hint on the next line.
fn write_warning(out: &mut dyn Write, warning: &Warning) -> io::Result<()> {
    writeln!(out, "{}: {}", warning.severity.name(), warning.message)?;
    if !warning.hint.is_empty() {
        writeln!(out, "  Hint: {}", warning.hint)?;
    }
    Ok(())
}

fn all_or(part: usize, whole: usize, plural: &str, singular: &str) -> String {
    match (part, whole) {
        (1, 1) => format!("1, which {singular}"),
        (part, whole) if part == whole => format!("{whole}, all {plural}"),
        (1, whole) => format!("{whole}, of which 1 {singular}"),
        (part, whole) => format!("{whole}, of which {part} {plural}"),
    }
}

fn words_of(counts: &Counts, replica_target: u32) -> String {
    let mut words = vec![match counts.total - counts.with_leader {
        0 => format!("{}, all led", counts.total),
        without => format!("{}, {without} without a leader", counts.total),
    }];
    words.push(match counts.under_replicated {
        0 if replica_target == 1 => "one replica each".to_owned(),
        0 => format!("{replica_target} replicas each"),
        few => format!("{few} with too few replicas"),
    });
    let rest = [
        (counts.following, "placed otherwise"),
        (counts.changing, "changing members"),
        (counts.repairing, "being repaired"),
        (counts.asleep, "asleep"),
    ];
    let rest = rest.into_iter().filter(|(number, _)| *number > 0);
    words.extend(rest.map(|(number, label)| format!("{number} {label}")));
    words.join(", ")
}

fn lag_text(lag: Option<Lag>) -> String {
    let Some(Lag { entries, group, node, age }) = lag else { return "none".to_owned() };
    let age = age.map_or(String::new(), |age| format!(", newest write {} old", units::time(age)));
    format!("{} entries: {group} at {node}{age}", units::count(entries))
}

/// Returns the status as a JSON object. Fields for times and sizes have a unit suffix. Unknown
/// values are `null`.
pub fn object(cluster: &ClusterState) -> serde_json::Value {
    let warnings = warnings::of(cluster);
    let groups = cluster.groups();
    let counts = Counts::of(cluster, &groups);
    let lag = worst_lag(&groups).map(|lag| {
        json!({
            "entries": lag.entries,
            "group": lag.group.0,
            "node": lag.node.0,
            "age_ms": lag.age.map(|age| age.as_secs_f64() * 1e3),
        })
    });
    let objects = warnings.iter().map(
        |Warning { severity, message, hint }| json!({ "severity": severity.name(), "what": message, "hint": hint }),
    );
    let round_trips = cluster
        .round_trips
        .iter()
        .map(|(zones, time)| json!({ "zones": zones, "us": time.as_micros() }));
    let reads = cluster.reads.iter().map(|(node, count)| json!({ "node": node.0, "count": count }));
    let has = |severity| warnings.iter().any(|warning| warning.severity == severity);
    json!({
        "cluster": cluster.map.founding.cluster,
        "healthy": warnings::is_healthy(&warnings),
        "serving": !has(Severity::Critical),
        "map_version_us": cluster.map.version.micros(),
        "lease_ms": cluster.lease.map(|lease| lease.as_millis()),
        "round_trips": Vec::from_iter(round_trips),
        "reads": Vec::from_iter(reads),
        "time": cluster.time,
        "replicas_wanted": cluster.map.founding.replicas,
        "warnings": objects.collect::<Vec<_>>(),
        "root_leader": groups.first().and_then(|group| group.leader).map(|node| node.0),
        "groups": {
            "total": counts.total,
            "with_leader": counts.with_leader,
            "under_replicated": counts.under_replicated,
            "following": counts.following,
            "changing": counts.changing,
            "repairing": counts.repairing,
            "asleep": counts.asleep,
        },
        "lag": lag,
        "nodes": nodes::objects(cluster),
    })
}

#[cfg(test)]
mod tests;

//! `meridian admin groups` and `meridian admin group N` for a cluster.

use super::replicas::{self, int};
use command::output::{Format, Heading, Printer};
use node::status::cluster_state::{ClusterState, Group, Replica, Role};
use node::status::warnings::names;
use proto::NodeId;
use proto::units;
use serde_json::json;
use sql::{Row, Type, timestamp_text};
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::time::Duration;
use truetime::Timestamp;

pub const AFTER_HELP: &str = "\
With --connect, one line per group:

  leader, lease    node that leads the group, and time until its lease ends without a renewal;
                   `asleep`: the group is idle, and its lease is renewed together with others
  ballot           ballot of the leader
  last, applied    last slot of the leader's log, and the slot up to which all replicas applied it
  replicas         nodes and zones; + learner, w witness, ? no answer
  remarks          deviations from the normal state

With --data, one line per replica of each group:

  leader, ballot   leader known to this replica, and the highest ballot that it promised
  first..last      slots in its log
  applied, chosen  last slot that it applied, and last slot that it knows to be chosen
  lease until      end of the leader's lease; only the leader knows it
  safe time        timestamp of the newest write that it applied
  prepared         transactions that wait for the outcome of two-phase commit
  locks            transactions that hold locks

Examples:
  meridian admin groups --connect 127.0.0.1:7101
  meridian admin groups --connect 127.0.0.1:7101 --json   one object per group
  meridian admin groups --data ./universe --json          one object per replica of each group";

pub const AFTER_HELP_ONE: &str = "\
One line per replica:

  role             voter; witness: votes, but keeps no rows; learner: receives the log, but does not
                   vote; outside: about to join or to leave
  ballot           highest ballot that it promised
  first..last      slots in its log
  chosen, applied  last slot that it knows to be chosen, and last slot that it applied
  lease            time until the lease of the leader ends
  newest write     age of the newest write that it applied
  safe time        minimum age of reads that it serves without waiting
  prepared, locks  transactions that wait for the outcome of two-phase commit, and that hold locks
  remarks          asleep; repairing: it receives data that its disk has lost; silent

Examples:
  meridian admin group 3 --connect 127.0.0.1:7101
  meridian admin group g3 --connect 127.0.0.1:7101 --locks    add holders of locks and waiters
  meridian admin group 0 --connect 127.0.0.1:7101 --json      show the root group as one object";

/// For each replica, the timestamp up to which it serves reads without waiting.
pub type SafeTimes = BTreeMap<NodeId, Timestamp>;

/// Prints one line per group.
///
/// # Errors
/// The output cannot be written.
pub fn print(out: &mut (dyn Write + Send), cluster: &ClusterState) -> io::Result<()> {
    let text = Type::String(None);
    let number = Type::Int64;
    let columns = [
        ("group", text),
        ("leader", text),
        ("lease", text),
        ("ballot", text),
        ("last", number),
        ("applied", number),
        ("replicas", text),
        ("remarks", text),
    ];
    let headings = columns.into_iter().map(|(name, kind)| Heading::new(name, kind)).collect();
    let mut printer = Printer::new(out, Format::Table, headings)?;
    for group in cluster.groups() {
        printer.row(row(cluster, &group))?;
    }
    printer.end().map(|_| ())
}

fn row(cluster: &ClusterState, group: &Group<'_>) -> Row {
    let leading = group.leading();
    let status = leading.and_then(|leader| leader.status);
    let known = |slot: Option<u64>| slot.map_or_else(|| "-".into(), int);
    vec![
        group.id.to_string().into(),
        group.leader.map_or_else(|| "none".to_owned(), |node| node.to_string()).into(),
        leading.map_or_else(|| "-".to_owned(), lease).into(),
        status.map_or_else(|| "-".to_owned(), |status| status.ballot.to_string()).into(),
        known(status.map(|status| status.last.0)),
        known(applied_everywhere(group)),
        replicas_of(cluster, group).into(),
        remarks(cluster, group).join(", ").into(),
    ]
}

/// The slot up to which all responding replicas have applied the log.
fn applied_everywhere(group: &Group<'_>) -> Option<u64> {
    group.replicas.iter().filter_map(|replica| Some(replica.status?.applied.0)).min()
}

fn lease(replica: &Replica<'_>) -> String {
    match (replica.status, replica.lease_left()) {
        (Some(status), _) if status.asleep => "asleep".to_owned(),
        (_, Some(Duration::ZERO)) => "ended".to_owned(),
        (_, Some(left)) => units::time(left),
        (_, None) => "-".to_owned(),
    }
}

fn replicas_of(cluster: &ClusterState, group: &Group<'_>) -> String {
    let words = group.replicas.iter().map(|replica| {
        let mark = match replica.role {
            Role::Voter => "",
            Role::Witness => "w",
            Role::Learner | Role::Outside => "+",
        };
        let silent = if replica.status.is_none() { "?" } else { "" };
        format!("{}({}){mark}{silent}", replica.node, cluster.zone(replica.node))
    });
    words.collect::<Vec<_>>().join(" ")
}

/// Returns short descriptions of anything unusual about the group.
fn remarks(cluster: &ClusterState, group: &Group<'_>) -> Vec<String> {
    let replica_target = cluster.replica_target(group.id);
    let voters = cluster.voters(group);
    let mut words = Vec::new();
    if !group.has_majority() {
        words.push("no majority".to_owned());
    }
    if voters < replica_target {
        words.push(format!("{voters} of {replica_target} replicas"));
    }
    if group.is_joint() {
        words.push("between two sets of voters".to_owned());
    } else if group.is_changing() {
        words.push("changing members".to_owned());
    }
    let repairing: Vec<_> = group.repairing().collect();
    if !repairing.is_empty() {
        words.push(format!("repairing {}", names(repairing)));
    }
    words
}

/// Returns a group as a JSON object. A replica's `safe_time_us` is the timestamp of the newest
/// write it has applied.
pub fn object(cluster: &ClusterState, group: &Group<'_>) -> serde_json::Value {
    let numbers =
        |nodes: &mut dyn Iterator<Item = &NodeId>| nodes.map(|node| node.0).collect::<Vec<_>>();
    let members = &group.members;
    let leading = group.leading();
    let status = leading.and_then(|leader| leader.status);
    json!({
        "group": group.id.0,
        "leader": group.leader.map(|node| node.0),
        "lease_left_ms": leading.and_then(Replica::lease_left).map(|left| left.as_secs_f64() * 1e3),
        "ballot": status.map(|status| {
            json!({ "round": status.ballot.round, "node": status.ballot.node.0 })
        }),
        "last": status.map(|status| status.last.0),
        "applied_everywhere": applied_everywhere(group),
        "generation": group.generation,
        "voters": numbers(&mut members.voters.iter()),
        "witnesses": numbers(&mut members.witnesses.iter()),
        "learners": numbers(&mut members.learners.iter()),
        "replicas_wanted": cluster.replica_target(group.id),
        "has_majority": group.has_majority(),
        "joint": group.is_joint(),
        "changing": group.is_changing(),
        "asleep": group.is_asleep(),
        "replicas": group.replicas.iter().map(|one| replica(cluster, group, one)).collect::<Vec<_>>(),
    })
}

fn replica(cluster: &ClusterState, group: &Group<'_>, replica: &Replica<'_>) -> serde_json::Value {
    let mut object = match replica.status {
        Some(status) => replicas::object(status),
        None => json!({ "group": group.id.0, "replica": replica.node.0 }),
    };
    object["answers"] = json!(replica.status.is_some());
    object["zone"] = json!(cluster.zone(replica.node));
    object["role"] = json!(replica.role.name());
    object["lag"] = json!(group.lag(replica));
    object["newest_write_age_ms"] = json!(replica.age().map(|age| age.as_secs_f64() * 1e3));
    object
}

/// Like [`object`], but also reports how stale a read must be for each replica to serve it without
/// waiting.
pub fn object_one(
    cluster: &ClusterState,
    group: &Group<'_>,
    safe: &SafeTimes,
) -> serde_json::Value {
    let mut object = object(cluster, group);
    for (replica, index) in group.replicas.iter().zip(0..) {
        let age = safe_age(replica, safe).map(|age| age.as_secs_f64() * 1e3);
        object["replicas"][index]["safe_time_age_ms"] = json!(age);
    }
    object
}

/// Prints one group: its state according to the leader, and one line per replica.
///
/// # Errors
/// The output cannot be written.
pub fn print_one(
    out: &mut (dyn Write + Send),
    cluster: &ClusterState,
    group: &Group<'_>,
    safe: &SafeTimes,
) -> io::Result<()> {
    let leader =
        group.leader.map_or_else(|| "no leader".to_owned(), |node| format!("led by {node}"));
    writeln!(out, "group    {}, {leader}", group.id)?;
    let members = &group.members;
    write!(out, "members  voters {}", names(&members.voters))?;
    for (label, nodes) in [("witnesses", &members.witnesses), ("learners", &members.learners)] {
        if !nodes.is_empty() {
            write!(out, "; {label} {}", names(nodes))?;
        }
    }
    writeln!(out, "; generation {}", group.generation)?;
    if let Some(status) = group.leading().and_then(|leader| leader.status)
        && let Some(end) = status.lease_end.filter(|_| !status.asleep)
    {
        writeln!(out, "lease    until {}", timestamp_text(end))?;
    }
    let remarks = remarks(cluster, group);
    if !remarks.is_empty() {
        writeln!(out, "remarks  {}", remarks.join(", "))?;
    }
    writeln!(out)?;
    let mut printer = Printer::new(out, Format::Table, replica_headings())?;
    for replica in &group.replicas {
        printer.row(replica_row(cluster, group, replica, safe))?;
    }
    printer.end().map(|_| ())
}

fn ago(age: Duration) -> String {
    format!("{} ago", units::time(age))
}

/// Returns how stale a read must be for the replica to serve it without waiting.
fn safe_age(replica: &Replica<'_>, safe: &SafeTimes) -> Option<Duration> {
    Some(replica.now()?.latest().since(*safe.get(&replica.node)?))
}

fn replica_headings() -> Vec<Heading> {
    let text = Type::String(None);
    let number = Type::Int64;
    let columns = [
        ("replica", text),
        ("zone", text),
        ("role", text),
        ("ballot", text),
        ("first", number),
        ("last", number),
        ("chosen", number),
        ("applied", number),
        ("lag", number),
        ("lease", text),
        ("newest write", text),
        ("safe time", text),
        ("prepared", number),
        ("locks", number),
        ("remarks", text),
    ];
    columns.into_iter().map(|(name, kind)| Heading::new(name, kind)).collect()
}

fn replica_row(
    cluster: &ClusterState,
    group: &Group<'_>,
    replica: &Replica<'_>,
    safe: &SafeTimes,
) -> Row {
    let mut row: Row = vec![
        replica.node.to_string().into(),
        cluster.zone(replica.node).into(),
        replica.role.name().into(),
    ];
    let Some(status) = replica.status else {
        row.extend((0..11).map(|_| "-".into()));
        row.push(if cluster.answer(replica.node).is_some() { "missing" } else { "silent" }.into());
        return row;
    };
    let conditions = [
        (status.asleep, "asleep"),
        (status.repairing, "repairing"),
        (status.stopped.is_some(), "stopped"),
        (status.changing.is_some(), "changing"),
    ];
    let remarks: Vec<&str> =
        conditions.iter().filter(|(is, _)| *is).map(|(_, word)| *word).collect();
    let age = replica.age().map_or_else(|| "-".to_owned(), ago);
    let leads = group.leader == Some(replica.node);
    row.extend([
        status.ballot.to_string().into(),
        int(status.first.0),
        int(status.last.0),
        int(status.chosen.0),
        int(status.applied.0),
        int(group.lag(replica).unwrap_or(0)),
        if leads { lease(replica) } else { "-".to_owned() }.into(),
        age.into(),
        safe_age(replica, safe).map_or_else(|| "-".to_owned(), ago).into(),
        int(status.prepared),
        int(status.lock_holders),
        remarks.join(", ").into(),
    ]);
    row
}

//! `meridian admin nodes`: lists all nodes, including removed ones.

use command::output::{Format, Heading, Printer};
use node::status::cluster_state::ClusterState;
use proto::NodeId;
use proto::units;
use proto::universe::{NodeInfo, NodeState};
use serde_json::json;
use sql::{Row, Type, Value};
use std::io::{self, Write};
use std::time::Duration;

pub const AFTER_HELP: &str = "\
One line per node:

  state       active; draining: it leads no groups; decommissioning: its replicas are moving
              away; silent: it does not answer; removed: its number is never used again
  clock, ε    provider and status of its clock, and half the width of the clock's interval
  leads       groups that it leads with a valid lease
  replicas    groups of which it has a replica
  disk, free  size of its storage, and free space on the same disk
  links       connected links to other nodes, of all links

Examples:
  meridian admin nodes --connect 127.0.0.1:7101
  meridian admin nodes --connect 127.0.0.1:7101 --json    one object per node";

/// Prints the table of nodes.
///
/// # Errors
/// The output cannot be written.
pub fn print(out: &mut (dyn Write + Send), cluster: &ClusterState) -> io::Result<()> {
    let text = Type::String(None);
    let int = Type::Int64;
    let columns = [
        ("node", text),
        ("zone", text),
        ("address", text),
        ("state", text),
        ("clock", text),
        ("ε", text),
        ("leads", int),
        ("replicas", int),
        ("disk", text),
        ("free", text),
        ("links", text),
        ("up", text),
    ];
    let headings = columns.into_iter().map(|(name, kind)| Heading::new(name, kind)).collect();
    let mut printer = Printer::new(out, Format::Table, headings)?;
    for info in cluster.map.nodes.values() {
        printer.row(row(cluster, info))?;
    }
    printer.end().map(|_| ())
}

fn row(cluster: &ClusterState, info: &NodeInfo) -> Row {
    let dash = || Value::from("-");
    let mut row: Row = vec![
        info.node.to_string().into(),
        info.zone.clone().into(),
        info.address.clone().into(),
        state(cluster, info.node, info.state).into(),
    ];
    let Some(answer) = cluster.answer(info.node) else {
        row.extend(std::iter::repeat_with(dash).take(8));
        return row;
    };
    let report = &answer.report;
    let known = |bytes: u64| if bytes == 0 { dash() } else { units::bytes(bytes).into() };
    let micros = |us| units::time(Duration::from_micros(us));
    // Do not count links to removed nodes, because they are no longer needed.
    let is_present = |node: &NodeId| {
        cluster.map.nodes.get(node).is_none_or(|info| info.state != NodeState::Removed)
    };
    let peers: Vec<_> = report.peers.iter().filter(|(node, _)| is_present(node)).collect();
    let links = peers.iter().filter(|(_, peer)| peer.connected).count();
    row.extend([
        report.clock.clone().into(),
        report.epsilon_us.map_or_else(|| "no bound".to_owned(), micros).into(),
        i64::from(report.leads).into(),
        i64::from(report.replicas).into(),
        known(report.disk_bytes),
        known(report.disk_free_bytes),
        format!("{links}/{}", peers.len()).into(),
        units::time(Duration::from_millis(report.up_ms)).into(),
    ]);
    row
}

/// Describes a node's state in one word.
pub fn state(cluster: &ClusterState, node: NodeId, state: NodeState) -> &'static str {
    match state {
        NodeState::Removed => "removed",
        _ if cluster.answer(node).is_none() => "silent",
        NodeState::Active => "active",
        NodeState::Draining => "draining",
        NodeState::Decommissioning => "decommissioning",
    }
}

/// Every node as a JSON object. Values that a node has not reported are `null`.
pub fn objects(cluster: &ClusterState) -> Vec<serde_json::Value> {
    cluster.map.nodes.values().map(|info| object(cluster, info)).collect()
}

fn object(cluster: &ClusterState, info: &NodeInfo) -> serde_json::Value {
    let answer = cluster.answers.get(&info.node);
    let error = answer.and_then(|answer| answer.as_ref().err());
    let report = cluster.answer(info.node).map(|answer| &answer.report);
    let known = |bytes: u64| (bytes > 0).then_some(bytes);
    let peers = report.map(|report| {
        let peers = report.peers.iter().map(|(node, peer)| {
            json!({
                "node": node.0,
                "connected": peer.connected,
                "sent": peer.sent,
                "received": peer.received,
                "dropped": peer.dropped,
                "connects": peer.connects,
                "error": peer.error,
            })
        });
        peers.collect::<Vec<_>>()
    });
    json!({
        "node": info.node.0,
        "zone": info.zone,
        "address": info.address,
        "state": state(cluster, info.node, info.state),
        "answers": report.is_some(),
        "error": error,
        "program": report.map(|report| &report.program),
        "up_ms": report.map(|report| report.up_ms),
        "clock": report.map(|report| &report.clock),
        "epsilon_us": report.and_then(|report| report.epsilon_us),
        "leads": report.map(|report| report.leads),
        "replicas": report.map(|report| report.replicas),
        "disk_bytes": report.and_then(|report| known(report.disk_bytes)),
        "disk_free_bytes": report.and_then(|report| known(report.disk_free_bytes)),
        "memory_bytes": report.and_then(|report| known(report.memory_bytes)),
        "syncs": report.map(|report| report.syncs),
        "in_flight": report.map(|report| report.in_flight),
        "peers": peers,
    })
}

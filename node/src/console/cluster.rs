//! The servers, groups and clocks.

use crate::console::api::{Failure, Page};
use crate::console::history::sum;
use crate::console::recorder::{LAST_MINUTE, Step};
use crate::console::universe::{Asked, Universe};
use crate::status::cluster_state::{ClusterState, Group};
use crate::status::{gather, warnings};
use access::Question;
use futures::future::join_all;
use proto::NodeId;
use proto::control::{ControlReply, ControlRequest};
use proto::universe::{NodeInfo, NodeState};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use truetime::Interval;

/// The readings of another node's clock. The one with the shortest round trip is shown.
const CLOCK_READINGS: usize = 3;

pub(super) async fn status(page: Page<'_>) -> Result<Value, Failure> {
    let universe = &*page.console.universe;
    let mut state = gather::collect(&Asked(universe)).await.map_err(Failure::unavailable)?;
    gather::add_warnings(&mut state, |node, question| universe.ask(node, question)).await;
    let pace = |node, others| async move {
        serde_json::from_value(universe.ask(node, Question::Pace(others)).await?).ok()
    };
    gather::add_pace(&mut state, pace).await;
    let round_trips = state
        .round_trips
        .iter()
        .map(|(zones, time)| json!({ "zones": zones, "us": time.as_micros() }));
    let warning = |warning: warnings::Warning| json!({ "severity": warning.severity.name(), "message": warning.message, "hint": warning.hint });
    Ok(json!({
        "cluster": state.map.founding.cluster,
        "replicas_wanted": state.map.founding.replicas,
        "round_trips": Value::from_iter(round_trips),
        "warnings": Value::from_iter(warnings::of(&state).into_iter().map(warning)),
        "nodes": Value::from_iter(state.present().map(|info| node(&state, info))),
        "groups": Value::from_iter(state.groups().iter().map(|one| group(&state, one))),
    }))
}

fn node(state: &ClusterState, info: &NodeInfo) -> Value {
    let report = state.answer(info.node).map(|answer| &answer.report);
    let known = |bytes: u64| (bytes > 0).then_some(bytes);
    json!({
        "name": info.node.to_string(),
        "zone": info.zone,
        "address": info.address,
        "state": format!("{:?}", info.state).to_lowercase(),
        "error": state.answers.get(&info.node).and_then(|answer| answer.as_ref().err()),
        "version": report.map(|report| &report.program),
        "up_ms": report.map(|report| report.up_ms),
        "replicas": report.map(|report| report.replicas),
        "leads": report.map(|report| report.leads),
        "disk_bytes": report.map(|report| report.disk_bytes),
        "disk_free_bytes": report.and_then(|report| known(report.disk_free_bytes)),
        "memory_bytes": report.and_then(|report| known(report.memory_bytes)),
        "epsilon_us": report.and_then(|report| report.epsilon_us),
    })
}

fn group(state: &ClusterState, group: &Group<'_>) -> Value {
    let names = |nodes: &BTreeSet<NodeId>| Value::from_iter(nodes.iter().map(NodeId::to_string));
    let condition = if group.leader.is_none() || !group.has_majority() {
        "unavailable"
    } else if !group.silent_voters().is_empty() || state.lacks_voters(group) {
        "degraded"
    } else if group.is_changing() {
        "changing"
    } else if group.is_asleep() {
        "asleep"
    } else {
        "healthy"
    };
    let members = &group.members;
    json!({
        "name": group.id.to_string(),
        "leader": group.leader.map(|node| node.to_string()),
        "voters": names(&(&members.voters - &members.witnesses)),
        "witnesses": names(&members.witnesses),
        "learners": names(&members.learners),
        "lag": group.replicas.iter().filter_map(|replica| group.lag(replica)).max().unwrap_or(0),
        "state": condition,
    })
}

pub(super) async fn clocks(page: Page<'_>) -> Result<Value, Failure> {
    let universe = &*page.console.universe;
    let map = universe.map();
    let present = map.nodes.values().filter(|info| info.state != NodeState::Removed);
    let nodes = join_all(present.map(|info| clock(universe, info)).collect::<Vec<_>>());
    let (nodes, (steps, _)) = tokio::join!(nodes, page.measurements::<Vec<Step>>(LAST_MINUTE));
    let [commits, waits] = ["commit", "commit_wait"].map(|name| sum(steps.iter().flatten(), name));
    let pace = universe.ask(universe.node(), Question::Pace(Vec::new())).await;
    Ok(json!({
        "nodes": nodes,
        "time": pace.as_ref().map(|pace| &pace["time"]),
        "last_minute": {
            "commits": commits.count(),
            "commit_mean_us": commits.mean_us(),
            "wait_mean_us": waits.mean_us(),
            "wait_p99_us": waits.quantile_us(0.99),
        },
    }))
}

/// Compares a node's clock with that of this one.
async fn clock(universe: &dyn Universe, info: &NodeInfo) -> Value {
    let measured = async {
        let report = universe.control(info.node, ControlRequest::Node).await;
        let ControlReply::Node(report) = report.map_err(|error| error.to_string())? else {
            return Err("unexpected answer".to_owned());
        };
        let mut best = compare(universe, info.node).await?;
        for _ in 1..CLOCK_READINGS {
            best = best.min(compare(universe, info.node).await?);
        }
        Ok((report.clock, best))
    };
    let measured = measured.await;
    let found = measured.as_ref().ok().map(|(_, comparison)| comparison);
    json!({
        "name": info.node.to_string(),
        "zone": info.zone,
        "clock": measured.as_ref().map_or(&info.clock, |(clock, _)| clock),
        "error": measured.as_ref().err(),
        "epsilon_us": found.map(|found| found.epsilon_us),
        "offset_us": found.map(|found| found.offset_us),
        "trip_us": found.map(|found| found.trip_us),
    })
}

/// A reading of a node's clock. The order puts the most exact one first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Comparison {
    /// Half the round trip, which is the uncertainty of `offset_us`.
    trip_us: i64,
    /// The middle of the node's interval minus that of this node's.
    offset_us: i64,
    epsilon_us: u64,
}

async fn compare(universe: &dyn Universe, node: NodeId) -> Result<Comparison, String> {
    let read = |node| async move {
        match universe.control(node, ControlRequest::Now).await {
            Ok(ControlReply::Now(now)) => Ok(now),
            Ok(_) => Err("unexpected answer".to_owned()),
            Err(error) => Err(format!("{node}: {error}")),
        }
    };
    let middle =
        |now: Interval| now.earliest().micros().midpoint(now.latest().micros()).cast_signed();
    let before = read(universe.node()).await?;
    if node == universe.node() {
        return Ok(Comparison { trip_us: 0, offset_us: 0, epsilon_us: before.epsilon_us() });
    }
    let theirs = read(node).await?;
    let (before, after) = (middle(before), middle(read(universe.node()).await?));
    let offset_us = middle(theirs) - before.midpoint(after);
    Ok(Comparison { trip_us: (after - before + 1) / 2, offset_us, epsilon_us: theirs.epsilon_us() })
}

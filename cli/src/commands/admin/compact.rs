//! `meridian admin compact`: returns the disk space of deleted rows and old versions.
//!
//! The leader of each group first advances the group's horizon. When the replicas have applied that
//! step, the nodes compact their disks, one after the other.

use clap::Args;
use client::GroupStatus;
use command::exit::Exit;
use command::interrupt;
use command::target::{Opened, Target};
use futures::future::join_all;
use proto::operation::Operation;
use proto::units;
use proto::{GroupId, NodeId, Slot};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

pub const AFTER_HELP: &str = "\
A running server returns the space of deleted rows by itself, some minutes after the retention
period. This command does it now, and also removes the versions that updates have replaced. It keeps
the versions of the retention period, and those that a backup or a dump is reading.

The nodes rewrite their files one after the other, while reads and writes continue. Ctrl-C stops the
work. The exit code is 1 if a node was not compacted, or if a group has no leader.

Examples:
  meridian admin compact --connect 127.0.0.1:7101
  meridian admin compact --connect 127.0.0.1:7101 --node 2
  meridian admin compact --data ./universe";

/// How long to wait for the replicas to apply the new horizons, and the pause between two looks.
const REPLICAS_WAIT: Duration = Duration::from_secs(10);
const REPLICAS_PAUSE: Duration = Duration::from_millis(50);

/// Arguments for `meridian admin compact`.
#[derive(Debug, Args)]
pub struct Arguments {
    #[command(flatten)]
    target: Target,
    /// Compact only this node, for example 2 or n2 [default: all nodes].
    #[arg(long, value_parser = super::node)]
    node: Option<NodeId>,
    /// Print one JSON object per node, one per line.
    #[arg(long)]
    json: bool,
}

/// Runs the command.
///
/// # Errors
/// The universe cannot be opened, a node was not compacted, or a group has no leader.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let opened = arguments.target.open_existing().await?;
    let result = interrupt::or_stopped(compact(&opened, &arguments)).await;
    opened.close();
    result
}

async fn compact(opened: &Opened, arguments: &Arguments) -> Result<(), Exit> {
    let nodes = chosen(opened, arguments.node)?;
    let retention = opened.database().client().retention().await.map_err(Exit::failed)?;
    let mut failures = advance_horizons(opened).await;
    if let Err(error) = opened.database().databases().stored().clear_retired().await {
        failures.push(format!("the rows of dropped tables may stay: {error}"));
    }
    wait_for_replicas(opened, &nodes).await;
    for node in nodes {
        let began = Instant::now();
        match compact_node(opened, &arguments.target, node).await? {
            Ok((before, after)) if arguments.json => {
                println!(
                    "{}",
                    json!({"node": node.0, "bytes_before": before, "bytes_after": after})
                );
            }
            Ok((before, after)) => {
                let before = units::bytes(before);
                let after = units::bytes(after);
                println!("{node}: from {before} to {after} in {}", units::time(began.elapsed()));
            }
            Err(reason) => failures.push(format!("{node} was not compacted: {reason}")),
        }
    }
    let period = units::time(Duration::from_millis(retention.period_ms));
    eprintln!(
        "rows that were deleted or replaced in the last {period} are kept (version_retention_period)"
    );
    if failures.is_empty() { Ok(()) } else { Err(Exit::failed(failures.join("\n"))) }
}

/// The nodes to compact.
fn chosen(opened: &Opened, only: Option<NodeId>) -> Result<Vec<NodeId>, Exit> {
    let all = match opened {
        Opened::Folder(universe) => (1..=universe.stats().replicas).map(NodeId).collect(),
        Opened::Servers(cluster) => cluster.nodes(),
    };
    match only {
        None => Ok(all),
        Some(node) if all.contains(&node) => Ok(vec![node]),
        Some(node) => {
            let known: Vec<String> = all.iter().map(NodeId::to_string).collect();
            Err(Exit::failed(format!(
                "unknown node {node}; this universe has {}",
                known.join(", ")
            )))
        }
    }
}

/// Asks the leader of each group to advance its horizon. Returns a message for each failure.
async fn advance_horizons(opened: &Opened) -> Vec<String> {
    let groups: BTreeSet<GroupId> = match opened {
        Opened::Folder(universe) => (0..universe.stats().groups).map(GroupId).collect(),
        Opened::Servers(cluster) => cluster.map().groups.keys().copied().collect(),
    };
    let database = opened.database();
    let client = database.client();
    let router = client.router();
    let advance = |group: GroupId| async move {
        let error = router.call(group, Operation::Collect).await.err()?;
        Some(format!("{group} may keep old versions: {error}"))
    };
    join_all(groups.into_iter().map(advance)).await.into_iter().flatten().collect()
}

/// Waits until the replicas on `nodes` have applied what their leaders have applied by now.
async fn wait_for_replicas(opened: &Opened, nodes: &[NodeId]) {
    let mut replicas = opened.status().await;
    let mut applied: BTreeMap<GroupId, Slot> = BTreeMap::new();
    for replica in &replicas {
        let slot = applied.entry(replica.group).or_insert(replica.applied);
        *slot = replica.applied.max(*slot);
    }
    let lags = |replica: &GroupStatus| {
        let is_behind = applied.get(&replica.group).is_some_and(|slot| replica.applied < *slot);
        is_behind && !replica.removed && nodes.contains(&replica.node)
    };
    let began = Instant::now();
    while replicas.iter().any(lags) && began.elapsed() < REPLICAS_WAIT {
        tokio::time::sleep(REPLICAS_PAUSE).await;
        replicas = opened.status().await;
    }
    for GroupStatus { node, group, .. } in replicas.into_iter().filter(lags) {
        eprintln!("warning: {node} is behind in {group}, so it may keep old versions");
    }
}

/// Compacts one node. The inner result has the node's size before and after, or the reason why it
/// was not compacted.
async fn compact_node(
    opened: &Opened,
    target: &Target,
    node: NodeId,
) -> Result<Result<(u64, u64), String>, Exit> {
    Ok(match opened {
        Opened::Folder(universe) => universe.compact_disk(node).await.map_err(|e| e.to_string()),
        Opened::Servers(cluster) => {
            let map = cluster.map();
            let Some(info) = map.nodes.get(&node) else { return Ok(Err("it has left".into())) };
            let to = rpc::Target::node(node, info.address.clone());
            let compacted = rpc::disk::compact(&to, &target.security()?, &cluster.id()).await;
            compacted.map_err(|error| error.to_string())
        }
    })
}

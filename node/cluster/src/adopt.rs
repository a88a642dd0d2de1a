//! Turns the folder of an embedded universe into that of a cluster's first node, in place.
//!
//! ```text
//!   universe.toml ─▶ adopting.toml      from here on, no program opens the folder as embedded
//!   n1 becomes the only member of each group                     if the folder has three servers
//!   n1/ ─▶ db/,  n2/ and n3/ are deleted,  node.toml is written,  adopting.toml is deleted
//! ```
//! No row is copied. After a crash, the next start repeats the remaining steps.
//!
//! The numbers 2 and 3 can be used again (P9): their replicas have left the groups through the log,
//! and their disks and messages are gone before the node opens a link.

use crate::config::{Config, Init};
use crate::error::StartError;
use crate::folder::{self, DATABASE, Identity, damaged, first_level};
use crate::host::{open_clock, open_ports, wait_for_bound};
use proto::operation::Operation;
use proto::request::Members;
use proto::universe::Founding;
use proto::{GroupId, NodeId};
use serde::Deserialize;
use spanserver::Settings;
use spanserver::runtime::{InProcess, Node, NodeConfig, TokioClock};
use spanserver::storage::Rocks;
use std::fs::{self, File};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use txn::client::{Client, ClientConfig, SharedLayout};
use txn::server::Origin;

const EMBEDDED: &str = "universe.toml";
const ADOPTING: &str = "adopting.toml";
/// The formats of `universe.toml` that this program reads.
const FORMATS: std::ops::RangeInclusive<u32> = 3..=4;
const FIRST: NodeId = NodeId(1);
/// How long one group may take to drop its other members.
const SHRINK_WITHIN: Duration = Duration::from_secs(60);
const POLL_EVERY: Duration = Duration::from_millis(10);

/// The content of `universe.toml`.
#[derive(Deserialize)]
struct Description {
    format: u32,
    #[serde(default = "first_level")]
    level: u32,
    id: String,
    replicas: u32,
    groups: u32,
    retention_s: u64,
    #[serde(default)]
    users: bool,
}

/// Adopts the data folder if it holds an embedded universe of a level up to `newest`.
pub(crate) async fn if_embedded(config: &Config, newest: u32) -> Result<(), StartError> {
    let path = &config.data;
    let Some(name) = [EMBEDDED, ADOPTING].into_iter().find(|name| path.join(name).exists()) else {
        return Ok(());
    };
    let init = check_settings(config)?;
    let _lock = folder::lock(path)?;
    let description = read(path, name, newest)?;
    if description.users && config.insecure {
        return Err(crate::users::insecure());
    }
    // A server that cannot open its ports must leave the folder as it was.
    drop(open_ports(config).await?);
    let (_host, clock) = open_clock(&config.clock)?;
    wait_for_bound(&clock, &config.clock).await?;
    let failed = || StartError::io(format!("adopting {}", path.display()));
    rename(path, name, ADOPTING).map_err(failed())?;
    if !path.join(DATABASE).exists() {
        if description.replicas > 1 {
            shrink(path, &description, &clock.clock).await?;
        }
        rename(path, &FIRST.to_string(), DATABASE).map_err(failed())?;
    }
    for other in (2..=description.replicas).map(|node| path.join(NodeId(node).to_string())) {
        if other.exists() {
            fs::remove_dir_all(other).map_err(failed())?;
        }
    }
    let Description { level, id: cluster, groups: data_groups, retention_s, users, .. } =
        description;
    tracing::info!(cluster, "adopted the folder of an embedded universe");
    let mut identity = Identity::new(FIRST);
    identity.founding =
        Some(Founding { cluster, data_groups, replicas: init.replicas, retention_s });
    (identity.founder, identity.level, identity.users) = (true, level, users);
    folder::write_identity(path, &identity)?;
    fs::remove_file(path.join(ADOPTING))
        .and_then(|()| File::open(path)?.sync_all())
        .map_err(failed())
}

/// Adoption cannot be undone, so it needs `--init`.
fn check_settings(config: &Config) -> Result<&Init, StartError> {
    config.init.as_ref().filter(|_| config.node == FIRST.0).ok_or_else(|| {
        StartError::Invalid(format!(
            "{} holds an embedded universe; start with --node 1 --init to make it the first node of \
             a cluster, after which no program can open it as a folder",
            config.data.display()
        ))
    })
}

fn read(path: &Path, name: &str, newest: u32) -> Result<Description, StartError> {
    let text = fs::read_to_string(path.join(name));
    let text = text.map_err(StartError::io(format!("reading {}", path.join(name).display())))?;
    let description: Description =
        toml::from_str(&text).map_err(|error| damaged(path, format!("{name}: {error}")))?;
    if !FORMATS.contains(&description.format) || description.level > newest {
        return Err(StartError::Invalid(format!(
            "{} has format {} and level {}, which this program cannot read",
            path.display(),
            description.format,
            description.level
        )));
    }
    // Opening a missing database would create an empty one.
    let is_whole = |node: u32| path.join(format!("{}/CURRENT", NodeId(node))).exists();
    match (1..=description.replicas).find(|node| !is_whole(*node)) {
        Some(node) if !path.join(DATABASE).exists() => {
            Err(damaged(path, format!("the database of n{node} is missing")))
        }
        _ if !path.join(folder::KEY).exists() => Err(damaged(
            path,
            format!("{} is missing; `meridian sql --data` makes a new one", folder::KEY),
        )),
        _ => Ok(description),
    }
}

fn rename(path: &Path, from: &str, to: &str) -> std::io::Result<()> {
    fs::rename(path.join(from), path.join(to))?;
    File::open(path)?.sync_all()
}

/// Runs the folder's servers once more, and removes all but the first from every group.
async fn shrink(
    path: &Path,
    description: &Description,
    clock: &truetime::TrueTime,
) -> Result<(), StartError> {
    let groups: Vec<GroupId> = (0..=description.groups).map(GroupId).collect();
    let mut settings = Settings { seed: rand::random(), ..Settings::default() };
    settings.txn.retention_ms = description.retention_s * 1_000;
    settings.txn.origin = Origin::Layout;
    let mut nodes = Vec::new();
    for node in (1..=description.replicas).map(NodeId) {
        let engine = Arc::new(Rocks::open(&path.join(node.to_string()))?);
        let (groups, settings, clock) = (groups.clone(), settings.clone(), clock.clone());
        let config = NodeConfig { node, groups, settings, engine, clock, shards: 1, readers: 1 };
        nodes.push(Arc::new(Node::start(config)?));
    }
    nodes.iter().for_each(|node| node.may_write(description.level));
    Node::connect(&nodes);
    let config =
        ClientConfig { client: rand::random(), seed: rand::random(), ..ClientConfig::default() };
    let (transport, clock) = (InProcess::new(&nodes), TokioClock::new(clock.clone()));
    let client = Client::new(
        Arc::new(transport),
        Arc::new(clock),
        Arc::new(SharedLayout::default()),
        config,
    );
    let shrunk =
        groups.iter().map(|group| timeout(SHRINK_WITHIN, shrink_group(&client, &nodes[0], *group)));
    let shrunk = futures::future::try_join_all(shrunk).await;
    Node::close(&nodes, Duration::from_secs(1));
    shrunk.map(drop).map_err(|_| {
        let what = "its servers did not hand their groups to n1; start again to continue";
        damaged(path, what.into())
    })
}

/// Completes when `first` leads a group as its only member.
async fn shrink_group(client: &Client, first: &Node, group: GroupId) {
    let alone = Members { voters: [FIRST].into(), ..Members::default() };
    while let Some(status) = first.group(group).await {
        let request = match status.leader {
            Some(FIRST) if status.is_changing() => None,
            Some(FIRST) if status.members != alone => Some(Operation::Members(alone.clone())),
            Some(FIRST) if status.applied == status.last => return,
            Some(FIRST) | None => None,
            Some(_) => Some(Operation::Transfer { to: FIRST }),
        };
        if let Some(request) = request
            && let Err(error) = client.router().call(group, request).await
        {
            tracing::debug!(%group, %error, "the group has not shrunk yet");
        }
        sleep(POLL_EVERY).await;
    }
    // The first server lacks the group, so the caller's time limit reports a failure.
    std::future::pending().await
}

//! Tests that run several servers from one universe in a single process, each with its own folder
//! and port. The servers create the universe, join it, drain, restart and get replaced. Real
//! processes and faults are covered by the end-to-end tests.

#[path = "../../../../tests/tests/support/skip.rs"]
mod skip;

mod large;
mod raise;

use cluster::{Config, Init, Server, StartError};
use proto::control::{ControlReply, ControlRequest};
use proto::level::{NEWEST, OLDEST};
use proto::universe::{NodeState, UniverseMap};
use proto::{GroupId, Key, Layout, NodeId};
use rpc::security::Security;
use rpc::{CallError, Connections, Faults, Target, Versions};
use spanserver::storage::{Durability, Engine, Rocks, WriteOp};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};
use truetime::Timestamp;

/// The level of a later release.
const NEXT: u32 = NEWEST + 1;
/// The test fails if a condition does not hold within this time.
const TIMEOUT: Duration = Duration::from_secs(180);

struct Universe {
    /// These are dropped before their folder.
    servers: BTreeMap<u32, Server>,
    folder: tempfile::TempDir,
    addresses: BTreeMap<u32, String>,
    connections: Connections,
}

impl Universe {
    async fn founded(groups: u32) -> Universe {
        let faults = Arc::new(Faults::new(1));
        let mut universe = Universe {
            folder: tempfile::tempdir().expect("a folder"),
            servers: BTreeMap::new(),
            addresses: BTreeMap::new(),
            connections: Connections::new(Security::Plaintext, faults, 1),
        };
        let init = Init { groups, ..Init::default() };
        let config = Config { init: Some(init), ..universe.config(1) };
        universe.start_with(config).await.expect("founded");
        universe
    }

    fn config(&self, node: u32) -> Config {
        config(node, &self.folder.path().join(format!("n{node}")), self.addresses.values().cloned())
    }

    async fn start(&mut self, node: u32) -> Result<(), StartError> {
        self.start_with(self.config(node)).await
    }

    async fn start_with(&mut self, config: Config) -> Result<(), StartError> {
        self.start_reading(Versions::OURS.max, config).await
    }

    /// Starts a server that can read levels up to `newest`.
    async fn start_reading(&mut self, newest: u32, config: Config) -> Result<(), StartError> {
        let node = config.node;
        let server = Server::start_speaking(Versions { min: OLDEST, max: newest }, config).await?;
        self.addresses.insert(node, server.address().to_string());
        self.servers.insert(node, server);
        Ok(())
    }

    async fn ask(&self, node: u32, request: ControlRequest) -> Result<ControlReply, String> {
        let target = Target::node(NodeId(node), &self.addresses[&node]);
        let begun = Instant::now();
        loop {
            match self.connections.control(&target, &request, Duration::from_secs(10)).await {
                // The server is running, but the machine is busy. Retry, since every request in
                // these tests is safe to repeat.
                Err(CallError::Unreachable { .. } | CallError::Lost { .. })
                    if begun.elapsed() < TIMEOUT =>
                {
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
                answer => return answer.map_err(|error| error.to_string()),
            }
        }
    }

    /// Sends a command to the root group leader.
    async fn order(&self, request: ControlRequest) -> Result<ControlReply, String> {
        let begun = Instant::now();
        loop {
            for node in self.servers.keys() {
                match self.ask(*node, request.clone()).await {
                    Err(error) if error.contains("not the leader") => {}
                    answer => return answer,
                }
            }
            assert!(begun.elapsed() < TIMEOUT, "the root group has no leader");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Asks the root group leader to raise the universe's level to [`NEXT`].
    async fn raise(&self) -> Result<ControlReply, String> {
        self.order(ControlRequest::Raise(NEXT)).await
    }

    async fn map(&self, node: u32) -> UniverseMap {
        match self.ask(node, ControlRequest::Map).await {
            Ok(ControlReply::Map(map)) => *map,
            other => panic!("{other:?}"),
        }
    }

    /// Waits until every server is ready, and has a map in which every group has the given voters.
    async fn settled(&self, voters: &[u32]) {
        let desired: BTreeSet<NodeId> = voters.iter().copied().map(NodeId).collect();
        self.until(&format!("voters {voters:?}"), async |universe| {
            for node in universe.servers.keys() {
                let map = universe.map(*node).await;
                let placed = map.groups.values().all(|group| group.members.voters == desired);
                let ready = universe.servers[node].ready();
                if !placed || !ready.ready {
                    return Err(format!("n{node}: {ready:?} {:?}", map.groups));
                }
            }
            Ok(())
        })
        .await;
    }

    async fn until(&self, description: &str, check: impl AsyncFn(&Universe) -> Result<(), String>) {
        let begun = Instant::now();
        while let Err(why) = check(self).await {
            assert!(begun.elapsed() < TIMEOUT, "{description}: {why}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        println!("{description}: {} ms", begun.elapsed().as_millis());
    }

    /// The number of groups that a server leads.
    async fn leads(&self, node: u32) -> usize {
        let groups = self.servers[&node].groups().await;
        let leads = |g: &proto::request::GroupStatus| {
            g.leader == Some(NodeId(node)) && g.lease_end.is_some()
        };
        groups.iter().filter(|group| leads(group)).count()
    }

    async fn stop(&mut self, node: u32) {
        self.servers.remove(&node).expect("it runs").stop().await;
    }
}

fn config(node: u32, data: &Path, join: impl Iterator<Item = String>) -> Config {
    Config {
        node,
        listen: "127.0.0.1:0".into(),
        data: data.to_owned(),
        join: join.collect(),
        zone: format!("z{node}"),
        clock: "local".parse().expect("a clock"),
        ..Config::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn founded_joined_restarted_drained_replaced() {
    let mut universe = Universe::founded(3).await;
    universe.settled(&[1]).await;
    universe.start(2).await.expect("n2 joins");
    universe.start(3).await.expect("n3 joins");
    universe.settled(&[1, 2, 3]).await;
    universe
        .until("leaders spread", async |u| {
            match (u.leads(1).await, u.leads(2).await, u.leads(3).await) {
                (1..=2, 1..=2, 1..=2) => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
        .await;

    // All servers restart on different ports. They find each other through their saved maps and
    // heartbeats.
    for node in 1..=3 {
        universe.stop(node).await;
    }
    for node in 1..=3 {
        universe.start(node).await.expect("it restarts");
    }
    universe.settled(&[1, 2, 3]).await;

    // A draining node leads no group until draining ends.
    let drain = |on| ControlRequest::Drain { node: NodeId(2), on };
    universe.order(drain(true)).await.expect("drains");
    universe
        .until("n2 leads nothing", async |u| match u.leads(2).await {
            0 if u.map(2).await.nodes[&NodeId(2)].state == NodeState::Draining => Ok(()),
            leads => Err(format!("it leads {leads}")),
        })
        .await;
    assert!(!universe.servers[&2].ready().ready);
    universe.order(drain(false)).await.expect("drains no more");

    // A node cannot be replaced while it is alive. A lost node can be replaced, and its number is
    // never reused.
    let replace = |by| ControlRequest::Replace { lost: NodeId(3), by };
    universe.start(4).await.expect("n4 joins");
    universe
        .until("n3 lives", async |u| match u.order(replace(None)).await {
            Err(refused) if refused.contains("n3 is alive") => Ok(()),
            Err(early) => Err(early),
            Ok(done) => panic!("{done:?}"),
        })
        .await;
    universe.stop(3).await;
    universe
        .until("n3 is missed", async |u| match u.order(replace(Some(NodeId(4)))).await {
            Ok(ControlReply::Done) => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await;
    universe.settled(&[1, 2, 4]).await;
    universe.start(3).await.expect("its folder is intact");
    let reason = tokio::time::timeout(TIMEOUT, universe.servers[&3].expelled()).await;
    assert!(reason.expect("it learns that it was removed").contains("never used again"));
    universe.stop(3).await;

    // A node that comes back without its disk is rejected.
    universe.stop(4).await;
    let wiped = Config { data: universe.folder.path().join("wiped"), ..universe.config(4) };
    let Err(StartError::Refused { reason, .. }) = universe.start_with(wiped).await else {
        panic!("it was admitted");
    };
    assert!(reason.contains("replace-node 4"), "{reason}");
    for node in [1, 2] {
        universe.stop(node).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_joins_although_its_first_map_has_stale_addresses() {
    let mut universe = Universe::founded(1).await;
    universe.stop(1).await;
    // No other test uses this loopback address, so the port stays free over the restart.
    let (listen, stale) = ("127.0.0.77:0".into(), "127.0.0.77:1");
    let moved = Config { listen, advertise: Some(stale.into()), ..universe.config(1) };
    universe.start_with(moved).await.expect("it restarts");
    let has_address = async |universe: &Universe, node, is_right: &dyn Fn(&str) -> bool| {
        let map = universe.map(1).await;
        let found = map.nodes.get(&NodeId(node)).filter(|info| is_right(&info.address));
        found.map(drop).ok_or_else(|| format!("{:?}", map.nodes))
    };
    universe.until("n1 is stale", async |u| has_address(u, 1, &|at| at == stale).await).await;
    let joining = tokio::spawn(Server::start(universe.config(2)));
    universe.until("n2 is admitted", async |u| has_address(u, 2, &|_| true).await).await;
    universe.stop(1).await;
    let listen = universe.addresses[&1].clone();
    universe.start_with(Config { listen, ..universe.config(1) }).await.expect("it restarts");
    let joined = tokio::time::timeout(TIMEOUT, joining).await.expect("n2 finds n1");
    joined.expect("no panic").expect("n2 joins").stop().await;
    universe.stop(1).await;
}

#[tokio::test]
async fn a_dropped_server_has_closed_its_database() {
    let mut universe = Universe::founded(1).await;
    universe.servers.clear();
    Rocks::open(&universe.folder.path().join("n1/db")).expect("it is closed");
}

#[tokio::test(flavor = "multi_thread")]
async fn many_groups_find_their_places() {
    let mut universe = Universe::founded(200).await;
    universe.start(2).await.expect("n2 joins");
    universe.start(3).await.expect("n3 joins");
    universe.settled(&[1, 2, 3]).await;
    let root = universe.servers[&1].groups().await.into_iter().find(|g| g.group == GroupId::ROOT);
    assert_eq!(root.map(|root| root.members.voters.len()), Some(3));
    for node in 1..=3 {
        universe.stop(node).await;
    }
}

/// E2 to E4: the level rises only after every node can read the new level and every folder has
/// recorded it.
#[tokio::test(flavor = "multi_thread")]
async fn the_level_rises_when_every_node_reads_it() {
    let mut universe = Universe::founded(1).await;
    universe.stop(1).await;
    for node in 1..=2 {
        universe.start_reading(NEXT, universe.config(node)).await.expect("it starts");
    }
    universe.start_reading(NEWEST, universe.config(3)).await.expect("n3 joins");
    universe.settled(&[1, 2, 3]).await;
    let speaking = |max| {
        let versions = Versions { min: OLDEST, max };
        Connections::speaking(versions, Security::Plaintext, Arc::new(Faults::new(2)), 2)
    };
    let old = speaking(NEWEST);
    let folder = |node: u32| universe.folder.path().join(format!("n{node}/node.toml"));
    let files: Vec<_> = (1..=3).map(folder).collect();
    let named = |node: usize| std::fs::read_to_string(&files[node - 1]).expect("it is there");

    universe.connections = speaking(NEXT);
    universe
        .until("n3 is named", async |u| match u.raise().await {
            Err(refused) if refused.contains("n3") && refused.contains("up to") => Ok(()),
            Err(early) => Err(early),
            Ok(done) => panic!("{done:?}"),
        })
        .await;
    assert!(
        (1..=3).all(|node| named(node).contains(&format!("\nlevel = {OLDEST}\n"))),
        "nothing has changed"
    );

    universe.stop(3).await;
    universe.start_reading(NEXT, universe.config(3)).await.expect("n3 is upgraded");
    universe.settled(&[1, 2, 3]).await;
    universe.until("the level is raised", async |u| u.raise().await.map(drop)).await;
    assert!((1..=3).all(|node| named(node).starts_with(&format!("format = 3\nlevel = {NEXT}\n"))));

    // Programs that cannot read the new level are rejected, both as clients and when they open the
    // folder.
    let target = Target::node(NodeId(1), &universe.addresses[&1]);
    let refused = old.control(&target, &ControlRequest::Map, Duration::from_secs(10)).await;
    assert!(refused.unwrap_err().to_string().contains("upgrade the caller"));
    universe.stop(3).await;
    let refused = universe.start_reading(NEWEST, universe.config(3)).await.unwrap_err();
    assert!(
        refused
            .to_string()
            .contains(&format!("at level {NEXT}, this program reads up to level {NEWEST}")),
        "{refused}"
    );
    universe.start_reading(NEXT, universe.config(3)).await.expect("the newer one starts");
    universe.start_reading(NEXT, universe.config(4)).await.expect("n4 joins");
    let text = std::fs::read_to_string(universe.folder.path().join("n4/node.toml")).unwrap();
    assert!(text.starts_with(&format!("format = 3\nlevel = {NEXT}\n")), "{text}");
}

/// A power failure can lose a new folder or file until its parent folder is synced, so the server
/// must sync the parent.
#[tokio::test(flavor = "multi_thread")]
async fn new_folders_and_files_are_synced() {
    /// The environment variable that passes the data folder to the traced child process.
    const TRACED: &str = "MERIDIAN_TRACED";
    if let Some(data) = std::env::var_os(TRACED) {
        let init = Some(Init { groups: 1, ..Init::default() });
        let config = Config { init, ..config(1, Path::new(&data), std::iter::empty()) };
        return Server::start(config).await.expect("founded").stop().await;
    }
    let outer = tempfile::tempdir().expect("a folder");
    let log = outer.path().join("calls");
    let mut strace = Command::new("strace");
    strace.args(["-f", "-y", "-e", "trace=/^(mkdir|rename|fsync)", "-s", "4096", "-o"]).arg(&log);
    strace.arg(std::env::current_exe().expect("it runs"));
    strace.args(["--exact", "new_folders_and_files_are_synced"]);
    match strace.env(TRACED, outer.path().join("new/n1")).status() {
        Ok(ended) if ended.code() != Some(1) => assert!(ended.success(), "{ended}"),
        refused => return skip::skip(&format!("strace is missing or not permitted: {refused:?}")),
    }
    let calls = std::fs::read_to_string(log).expect("it was traced");
    let calls: Vec<&str> = calls.lines().filter(|call| !call.contains(" = -1 ")).collect();
    let is_synced = |path: &Path, calls: &[&str]| {
        let file = format!("<{}>", path.display());
        calls.iter().any(|call| call.contains("fsync(") && call.contains(&file))
    };
    let mut folders = 0;
    let mut files = 0;
    for (index, call) in calls.iter().enumerate() {
        let mut paths = call.split('"').skip(1).step_by(2).map(Path::new);
        let Some(path) = paths.next().filter(|path| path.starts_with(outer.path())) else {
            continue;
        };
        let parent = path.parent().expect("it is in a folder");
        let is_draft = path.extension().is_some_and(|extension| extension == "new");
        if call.contains("mkdir") {
            folders += 1;
        } else if is_draft {
            files += 1;
            assert!(is_synced(path, &calls[..index]), "before {call}");
        } else {
            continue; // RocksDB syncs its own files
        }
        assert!(is_synced(parent, &calls[index..]), "after {call}");
    }
    assert!(folders >= 3 && files >= 3, "{calls:#?}");
}

/// P2: a replica whose rows differ from the majority's is detected during normal operation and
/// replaced.
#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_differs_is_replaced() {
    let mut universe = Universe::founded(1).await;
    universe.start(2).await.expect("n2 joins");
    universe.start(3).await.expect("n3 joins");
    universe.settled(&[1, 2, 3]).await;
    for node in 1..=3 {
        universe.stop(node).await;
    }
    let key = Key::from_static(b"changed");
    let group = Layout::default().group_of(&key);
    let database = universe.folder.path().join("n3/db");
    let extra = WriteOp::PutVersion {
        group,
        key: key.clone(),
        at: Timestamp::from_micros(1),
        value: Some(key.clone()),
    };
    let engine = Rocks::open(&database).expect("it is stopped");
    engine.write(&[extra], Durability::Synced).expect("the disk works");
    drop(engine);
    for node in 1..=3 {
        universe.start(node).await.expect("it comes back");
    }
    let generation = universe.map(1).await.groups[&group].generation;
    universe
        .until("it is replaced", async |u| match u.map(1).await.groups[&group].generation {
            later if later > generation => Ok(()),
            _ => Err("nothing has changed".into()),
        })
        .await;
    universe.settled(&[1, 2, 3]).await;
    for node in 1..=3 {
        universe.stop(node).await;
    }
    let engine = Rocks::open(&database).expect("it is stopped");
    assert_eq!(engine.get(group, &key, Timestamp::MAX).expect("the disk works"), None);
}

/// A statement that needs a level raises it on the node that runs the statement.
#[tokio::test(flavor = "multi_thread")]
async fn each_node_raises_the_level_also_during_an_election() {
    let mut universe = Universe::founded(1).await;
    universe.stop(1).await;
    for node in 1..=4 {
        universe.start_reading(NEXT, universe.config(node)).await.expect("it starts");
    }
    let knows_all = async |universe: &Universe| match universe.map(4).await.nodes.len() {
        4 => Ok(()),
        count => Err(format!("{count} nodes")),
    };
    universe.until("n4 has a map", knows_all).await;
    for server in universe.servers.values().rev() {
        server.levels().raise(NEXT).await.expect("also without a replica of the root group");
    }

    let mut universe = Universe::founded(1).await;
    universe.stop(1).await;
    universe.start_reading(NEXT, universe.config(1)).await.expect("it starts again");
    universe.servers[&1].levels().raise(NEXT).await.expect("before the node leads");
}

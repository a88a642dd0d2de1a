//! Starts a server: finds its universe, opens its storage, and starts its tasks.

use super::{Inner, Server};
use crate::background::{
    drain_while_marked, log_bound, measure_health, update_locations, write_first_map,
};
use crate::catch_up::{follow_connection, follow_voters};
use crate::config::{Config, Init};
use crate::driver;
use crate::error::StartError;
use crate::folder::Folder;
use crate::folder_level::FolderLevel;
use crate::handler::Service;
use crate::health::HealthMonitor;
use crate::heartbeat::HeartbeatSender;
use crate::host::{connections_max, open_clock, open_ports, wait_for_bound};
use crate::http;
use crate::join;
use crate::level::keep_level;
use crate::map_cache::MapCache;
use crate::pace::follow_lease;
use crate::probes::{Probes, old_disk, probe_all};
use crate::reserve::{Reserve, watch_disk};
use crate::root::Root;
use crate::time::{Provider, Time};
use crate::transport::NodeTransport;
use crate::{adopt, audit, users};
use access::{AccessLog, Guard};
use parking_lot::Mutex;
use proto::control::JoinRequest;
use proto::level::OLDEST;
use proto::universe::{Descriptor, Founding, NodeInfo, NodeState, UniverseMap};
use proto::{GroupId, NodeId};
use rpc::links::{Links, LinksConfig};
use rpc::{ConnectionLimit, Connections, Faults, Hello, Security, Versions};
use spanserver::peers::{Peers, Run};
use spanserver::runtime::{Node, NodeConfig, Outbound, TokioClock, readers_for_all_cores};
use spanserver::storage::{Engine, Rocks};
use spanserver::{Envelope, Settings};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::net::TcpListener;
use tokio::sync::{oneshot, watch};
use truetime::cluster::PROVIDER;
use truetime::key::Key;
use truetime::providers::{Opened, SharedHostTime, boot_id};
use truetime::spec::ClockSpec;
use txn::client::{Client, ClientConfig, SharedLayout};
use txn::server::Origin;

/// The access log's file in the data folder.
const ACCESS_LOG: &str = "access.log";
/// Number of shard threads, which run the groups. It must be the same on every node, so it does not
/// depend on the CPU count. One heartbeat covers all sleeping groups of a shard, so the receiving
/// node must run those groups on a single shard too.
const SHARDS: usize = 1;
/// The pause before a node that was admitted, but reaches no other node, asks for the map again.
const JOIN_AGAIN_AFTER: Duration = Duration::from_millis(500);

/// Starts a server.
pub(super) async fn start(versions: Versions, config: Config) -> Result<Server, StartError> {
    config.check()?;
    if config.cluster_time.is_some_and(|spec| spec.offset_us.is_some()) && !config.allow_faults {
        return Err(StartError::Invalid("an offset of the wall clock needs --allow-faults".into()));
    }
    let me = NodeId(config.node);
    if let Security::Tls(tls) = &config.security {
        tls.serve_as(me, config.revoked.clone())?;
    }
    let reserve = Reserve::of(&config.data, config.disk_reserve);
    let is_full = reserve.look() < reserve.bytes;
    adopt::if_embedded(&config, versions.max).await?;
    let folder = Folder::lock(&config.data, me, versions.max)?;
    let time =
        config.cluster_time.map(|spec| Time::open(spec, &folder).map(Arc::new)).transpose()?;
    let (host, clock) = match &time {
        Some(time) => (
            None,
            Opened { clock: truetime::TrueTime::new(Provider(time.clone())), simulated: None },
        ),
        None => open_clock(&config.clock)?,
    };
    let (listener, address, pages) = open_ports(&config).await?;
    // Cluster time gets its bound from the probes, which start later.
    if time.is_none() {
        wait_for_bound(&clock, &config.clock).await?;
        crate::time::leave(&folder, &clock.clock).await?;
    }
    let advertised = config.advertise.clone().unwrap_or_else(|| address.to_string());
    let boot = boot_id().map_err(StartError::io("reading the id of this boot"))?;
    let host_name = match &host {
        Some(shared) => format!("{boot}:{}", shared.host().offset_ns()),
        None => boot,
    };
    let start =
        Start { versions, config, me, folder, clock, advertised, time, host: host_name, is_full };
    start.run(listener, address, pages, host).await
}

/// A server that is being started.
struct Start {
    versions: Versions,
    config: Config,
    me: NodeId,
    folder: Folder,
    clock: Opened,
    time: Option<Arc<Time>>,
    advertised: String,
    /// The node's host, as in [`NodeInfo::host`].
    host: String,
    /// Whether the disk was below its reserve at the start.
    is_full: bool,
}

impl Start {
    async fn run(
        mut self,
        listener: TcpListener,
        address: SocketAddr,
        pages: Option<TcpListener>,
        host: Option<SharedHostTime>,
    ) -> Result<Server, StartError> {
        let faults = Arc::new(Faults::new(rand::random()));
        let security = self.config.security.clone();
        let connections =
            Connections::speaking(self.versions, security, faults.clone(), rand::random());
        // Heartbeats share the connections with statements, which may run on another runtime.
        connections.run_on(tokio::runtime::Handle::current());
        let (map, engine) = self.open_universe(&connections).await?;
        connections.belong_to(&map.founding.cluster);
        if self.config.insecure && (self.folder.identity.users || self.config.creates_users) {
            return Err(users::insecure());
        }
        if self.folder.identity.users || self.config.creates_users {
            rpc::account::require();
        }
        self.prepare_time(&engine)?;
        let key = self.folder.key()?;
        let map_cache = Arc::new(MapCache::new(self.me, self.folder.path().to_owned(), map));
        let probes = self.probes(&engine, &map_cache)?;
        let node = self.start_node(&map_cache.get().founding, engine, key.clone())?;
        let transport = Arc::new(NodeTransport {
            node: node.clone(),
            map_cache: map_cache.clone(),
            connections,
        });
        let layout = Arc::new(SharedLayout::default());
        let client = self.client(&transport, layout.clone());
        let guard = self.guard(client.clone());
        let certificate_key = key.map(|key| key.to_hex()).unwrap_or_default();
        let path = self.folder.path();
        let named = self.folder.identity.level;
        let level = Arc::new(FolderLevel::new(path, node.clone(), named, self.versions.max));
        // The folder has opened whole, so earlier releases may now be shut out (E4).
        level.raise(OLDEST).map_err(|error| StartError::Invalid(error.to_string()))?;
        let root = Arc::new(Root {
            node: node.clone(),
            client,
            map_cache: map_cache.clone(),
            certificate_key,
            state: Mutex::default(),
            transport: transport.clone(),
            layout,
            placement_options: Mutex::default(),
            leader_zones: Mutex::default(),
            operations: Mutex::default(),
            level: level.clone(),
            limits: self.config.limits.clone(),
            differing: AtomicU64::new(0),
            time: self.time.clone(),
        });
        let inner = Arc::new(Inner {
            node,
            level,
            map_cache,
            root,
            faults,
            links: OnceLock::new(),
            undecodable: AtomicU64::new(0),
            guard,
            security: self.config.security.clone(),
            is_insecure: self.config.insecure,
            program: OnceLock::new(),
            connections: ConnectionLimit::new(connections_max()),
            health: HealthMonitor::new(self.config.unready),
            probes,
            reserve: Reserve::of(self.folder.path(), self.config.disk_reserve),
            expelled: watch::Sender::new(None),
            report_files: self.config.report.clone(),
            clock: self.clock.clone(),
            zone: self.config.zone.clone(),
            address: self.advertised.clone(),
            folder: self.folder.path().to_owned(),
            allow_faults: self.config.allow_faults,
            stopping: Arc::new(AtomicBool::new(false)),
            begun: Instant::now(),
        });
        self.serve(inner, transport, listener, address, pages, host)
    }

    /// Determines this node's universe and opens its storage. Joins or creates the universe if
    /// necessary.
    async fn open_universe(
        &mut self,
        connections: &Connections,
    ) -> Result<(UniverseMap, Rocks), StartError> {
        if let Some(founding) = self.folder.identity.founding.clone() {
            let map = self.folder.map().filter(|map| map.founding == founding);
            let map = map.unwrap_or_else(|| {
                if self.folder.identity.founder {
                    self.first_map(founding.clone())
                } else {
                    UniverseMap { founding, ..UniverseMap::default() }
                }
            });
            self.check_complete()?;
            return Ok((map, self.open_engine()?));
        }
        let join_addresses = self.join_addresses();
        let found = self.config.init.clone();
        // First check that no universe exists yet. Otherwise a node that created the universe and
        // then lost its folder would create a second universe.
        if let Some(init) = found
            && !join::universe_exists(connections, &join_addresses).await
        {
            return self.create_universe(&init);
        }
        if join_addresses.is_empty() {
            return Err(StartError::Nowhere { folder: self.folder.path().to_owned() });
        }
        let request = JoinRequest { info: self.info(), cluster: None };
        // Nodes that have just restarted may be at other addresses than the map says. Joining again
        // changes nothing, and returns a newer map.
        let (joined, level, has_users) = loop {
            let (joined, level) = join::join(connections, &join_addresses, &request).await?;
            match users::are_expected(&joined.map, self.me, &self.config.security).await {
                Some(has_users) => break (joined, level, has_users),
                None => tokio::time::sleep(JOIN_AGAIN_AFTER).await,
            }
        };
        self.folder.identity.level = level; // written to disk by `set_universe` below (E4)
        self.folder.identity.users = has_users;
        let key = Key::from_hex(&joined.certificate_key)
            .map_err(|error| StartError::Invalid(format!("the universe's key: {error}")))?;
        let engine = self.open_engine()?;
        if !spanserver::hosted(&engine)?.is_empty() {
            let what = "an interrupted start with --init left data in it; empty the folder".into();
            return Err(StartError::Damaged { folder: self.folder.path().to_owned(), what });
        }
        self.folder.save_key(&key)?;
        let path = self.folder.path();
        crate::folder::save_map(path, &joined.map).map_err(StartError::io("saving the map"))?;
        self.folder.set_universe(&joined.map.founding, false)?;
        Ok((joined.map, engine))
    }

    /// Prepares cluster time. Its first use begins above all stored timestamps.
    fn prepare_time(&self, engine: &Rocks) -> Result<(), StartError> {
        let Some(time) = &self.time else { return Ok(()) };
        time.begin();
        if time.overview().keepers.is_empty() {
            let newest = spanserver::keepers::newest_timestamp(engine)?;
            time.clock.with(|state, local_ns| state.start_above(newest, local_ns));
        }
        Ok(())
    }

    /// The configured addresses of other nodes.
    fn join_addresses(&self) -> Vec<String> {
        let join = self.config.join.iter();
        join.filter(|address| **address != self.advertised).cloned().collect()
    }

    /// Checks that the folder still has its database and its key.
    fn check_complete(&self) -> Result<(), StartError> {
        let damaged = |description: &str| {
            Err(StartError::Damaged {
                folder: self.folder.path().to_owned(),
                what: description.into(),
            })
        };
        if !self.folder.database().join("CURRENT").exists() {
            return damaged(
                "the database is missing; if it is lost, start with a new folder and number, and \
                 replace this node with `meridian admin replace-node`",
            );
        }
        match self.folder.key()? {
            Some(_) => Ok(()),
            None => {
                damaged("certificate.key is missing; copy it from another node of the universe")
            }
        }
    }

    /// Creates a universe with this node as the only voter of every group.
    fn create_universe(&mut self, init: &Init) -> Result<(UniverseMap, Rocks), StartError> {
        let founding = Founding {
            cluster: format!("{:016x}", rand::random::<u64>()),
            data_groups: init.groups,
            replicas: init.replicas,
            retention_s: init.retention.as_secs(),
        };
        let engine = self.open_engine()?;
        let key = Key::from_hex(&format!(
            "{:032x}{:032x}",
            rand::random::<u128>(),
            rand::random::<u128>()
        ))
        .map_err(|error| StartError::Invalid(error.to_string()))?;
        self.folder.save_key(&key)?;
        spanserver::found(&engine, (0..=init.groups).map(GroupId), &[self.me])?;
        self.folder.identity.level = OLDEST; // so that the previous release can join
        // Write the universe into `node.toml` last. Until then the folder belongs to no universe,
        // and a restart repeats all steps.
        self.folder.set_universe(&founding, true)?;
        tracing::info!(cluster = founding.cluster, groups = init.groups, "founded a universe");
        Ok((self.first_map(founding), engine))
    }

    /// Returns the map of a new universe, before any rows exist.
    fn first_map(&self, founding: Founding) -> UniverseMap {
        let members = proto::request::Members {
            voters: [self.me].into(),
            ..proto::request::Members::default()
        };
        let descriptor = |group| Descriptor { group, generation: 0, members: members.clone() };
        let groups = (0..=founding.data_groups).map(GroupId);
        UniverseMap {
            version: truetime::Timestamp::MIN,
            groups: groups.map(|group| (group, descriptor(group))).collect(),
            nodes: BTreeMap::from([(self.me, self.info())]),
            founding,
            ..UniverseMap::default()
        }
    }

    fn info(&self) -> NodeInfo {
        NodeInfo {
            node: self.me,
            instance: self.folder.identity.instance.clone(),
            address: self.advertised.clone(),
            zone: self.config.zone.clone(),
            state: NodeState::Active,
            replaced_by: None,
            host: self.host.clone(),
            clock: if self.time.is_some() { PROVIDER } else { self.config.clock.provider() }
                .to_owned(),
        }
    }

    fn open_engine(&self) -> Result<Rocks, StartError> {
        let engine = Rocks::open(&self.folder.database())?;
        engine.limit_caches(self.config.caches);
        Ok(engine)
    }

    /// Begins this run, and withholds the clock until it has been compared (Y13).
    fn probes(&self, engine: &Rocks, map_cache: &MapCache) -> Result<Probes, StartError> {
        let mut peers = Peers::recover(engine, rand::random())?;
        if let Some(witness) = peers.witness() {
            return Err(StartError::Refused { node: self.me, reason: old_disk(self.me, witness) });
        }
        peers.set_others(map_cache.peers().into_keys().collect());
        self.clock.clock.set_doubt(peers.doubt());
        let keeps_clock = matches!(&self.config.clock, ClockSpec::Masters(spec) if !spec.evict);
        Ok(Probes::new(peers, keeps_clock, self.is_full))
    }

    fn start_node(
        &self,
        founding: &Founding,
        engine: Rocks,
        certificate_key: Option<Key>,
    ) -> Result<Arc<Node>, StartError> {
        let mut settings =
            Settings { seed: rand::random(), certificate_key, ..Settings::default() };
        settings.txn.retention_ms = founding.retention_s * 1_000;
        settings.txn.origin = Origin::Layout;
        settings.levels.program = self.versions.max;
        settings.levels.folder = self.folder.identity.level.max(OLDEST);
        let groups = spanserver::hosted(&engine)?;
        let node = Node::start(NodeConfig {
            node: self.me,
            groups,
            settings,
            engine: Arc::new(engine) as Arc<dyn Engine>,
            clock: self.clock.clock.clone(),
            shards: SHARDS,
            readers: readers_for_all_cores(),
        })?;
        node.set_cluster_time(self.time.is_some());
        Ok(Arc::new(node))
    }

    fn guard(&self, client: Client) -> Arc<Guard> {
        let start = match (self.config.creates_users, self.folder.identity.users) {
            (true, _) => access::Start::CreatingUsers,
            (false, true) => access::Start::WithUsers,
            (false, false) => access::Start::WithoutUsers,
        };
        let file = self.config.access_log.clone();
        Guard::new(
            client,
            start,
            AccessLog::new(file.unwrap_or(self.folder.path().join(ACCESS_LOG))),
        )
    }

    fn client(&self, transport: &Arc<NodeTransport>, layout: Arc<SharedLayout>) -> Client {
        let founding = transport.map_cache.get().founding.clone();
        let config = ClientConfig {
            client: rand::random(),
            seed: rand::random(),
            retention: Duration::from_secs(founding.retention_s),
            ..ClientConfig::default()
        };
        let clock = Arc::new(TokioClock::new(self.clock.clock.clone()));
        Client::new(transport.clone(), clock, layout, config)
    }

    /// Starts the links, the service and the background tasks.
    fn serve(
        self,
        inner: Arc<Inner>,
        transport: Arc<NodeTransport>,
        listener: TcpListener,
        address: SocketAddr,
        pages: Option<TcpListener>,
        host: Option<SharedHostTime>,
    ) -> Result<Server, StartError> {
        inner.guard.set_removed(inner.map_cache.removed());
        self.time.iter().for_each(|time| time.tick(&inner));
        let handler = Arc::new(Service::new(&inner));
        let security = self.config.security.clone();
        let links = Links::new(
            self.hello(&inner),
            security.clone(),
            handler.clone(),
            inner.faults.clone(),
            LinksConfig { seed: rand::random(), ..LinksConfig::default() },
        );
        let run = inner.probes.peers.lock().run();
        inner.node.connect_over(Arc::new(LinkOutbound(links.clone(), run)));
        let _ = inner.links.set(links.clone());
        links.set_peers(inner.map_cache.peers());
        let limit = inner.connections.clone();
        let service = rpc::Server::listen(listener, security, handler, links.clone(), limit)
            .map_err(StartError::io("serving"))?;
        let http = pages.as_ref().and_then(|pages| pages.local_addr().ok());
        let (stop_http, http_stopped) = oneshot::channel::<()>();
        let mut tasks = vec![
            tokio::spawn(driver::run(inner.root.clone())),
            tokio::spawn(audit::audit(inner.root.clone())),
            tokio::spawn(update_locations(inner.clone(), links.clone())),
            tokio::spawn(inner.map_cache.clone().save_changes()),
            tokio::spawn(measure_health(inner.clone())),
            tokio::spawn(log_bound(inner.clone())),
            tokio::spawn(probe_all(inner.clone())),
            tokio::spawn(watch_disk(inner.clone())),
            tokio::spawn(follow_voters(inner.clone())),
            tokio::spawn(follow_connection(inner.clone())),
            tokio::spawn(drain_while_marked(inner.clone(), links)),
            tokio::spawn(keep_level(inner.root.clone())),
            tokio::spawn(follow_lease(inner.root.clone())),
            tokio::spawn(inner.guard.clone().follow()),
        ];
        let heartbeat = HeartbeatSender {
            node: inner.node.clone(),
            root: inner.root.clone(),
            map_cache: inner.map_cache.clone(),
            transport,
            info: self.info(),
            join_addresses: self.join_addresses(),
            stopping: inner.stopping.clone(),
            inner: inner.clone(),
        };
        tasks.push(tokio::spawn(heartbeat.run()));
        tasks.extend(self.time.map(|time| tokio::spawn(time.run(inner.clone()))));
        if self.folder.identity.founder {
            tasks.push(tokio::spawn(write_first_map(inner.root.clone(), inner.map_cache.get())));
        }
        if let Some(pages) = pages {
            let stopped = async move { drop(http_stopped.await) };
            let observed = inner.clone();
            tasks.push(tokio::spawn(async move {
                if let Err(error) = http::serve(pages, observed, stopped).await {
                    tracing::error!(%error, "the pages for metrics and health have failed");
                }
            }));
        }
        Ok(Server {
            inner,
            service: Some(service),
            address,
            http,
            tasks,
            stop_http: Some(stop_http),
            _folder: self.folder,
            _host: host,
        })
    }

    fn hello(&self, inner: &Inner) -> Hello {
        let info = self.info();
        Hello {
            cluster: inner.map_cache.get().founding.cluster.clone(),
            node: self.me,
            instance: info.instance,
            versions: self.versions,
            address: info.address,
            host: info.host,
            clock: info.clock,
        }
    }
}

/// Sends the node's messages to other nodes over links.
struct LinkOutbound(Links, Run);

impl Outbound for LinkOutbound {
    fn send(&self, to: NodeId, mut envelope: Envelope) {
        envelope.run = Some(self.1);
        self.0.tell(to, &envelope, envelope.message.overtakes());
    }
}

//! Connections to a cluster of servers.
//!
//! ```text
//!   Database ── Client ── router ── Remote ── wire ──► servers
//!      │           │                  │ the map            ▲  ▲
//!      │           └─ ClusterClock    └── Refresher ───────┘  │   when the map is out of date
//!      │                 └─ Nodes ◄────── ClockUpdater ───────┘   every second: the time
//!      └ statements run here, in the client's process
//! ```
//!
//! SQL, transactions and two-phase commit run in this process, as with a local [`Universe`]. Only
//! the transport differs. A request never waits for a lookup. Locations come from a copy of the
//! map, which the servers correct ([`Remote`]). The time comes from a clock that
//! [`ClockUpdater`] maintains in the background.
//!
//! [`Universe`]: crate::Universe

mod clock;
mod cluster_time;
mod control;
mod error;
mod map_cache;
mod transport;
mod users;
mod wire;

pub use error::{ConnectError, ControlError};

use clock::{ClockUpdater, ClusterClock};
use control::Control;
use futures::future::join_all;
use map_cache::MapCache;
use proto::control::{ControlReply, ControlRequest};
use proto::request::GroupStatus;
use proto::universe::UniverseMap;
use proto::{Error, NodeId};
use rpc::security::Security;
use rpc::{CallError, Target};
use sql::{Database, Databases, MAIN, Options};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use transport::{Refresher, Remote};
use truetime::providers::{HostTime, Nodes, NodesConfig, SharedHostTime, open};
use truetime::spec::ClockSpec;
use truetime::{ClockError, Reading, Sources, TrueTime};
use txn::client::{Client, ClientConfig, SharedLayout};
use wire::Wire;

/// How long each address has to respond when the client connects.
const FIRST_TIMEOUT: Duration = Duration::from_secs(3);
/// How long to wait for the other addresses after the first answer. Their answers show whether all
/// addresses belong to the same universe.
const OTHERS_TIMEOUT: Duration = Duration::from_millis(300);

/// How long the client's clock may take to get a bound.
const CLOCK_TIMEOUT: Duration = Duration::from_secs(15);
const CLOCK_POLL_EVERY: Duration = Duration::from_millis(20);

/// Connection options.
#[derive(Clone, Debug, Default)]
pub struct ConnectOptions {
    /// TLS with a client certificate, or plaintext.
    pub security: Security,
    /// The client's clock. If `None`, the client gets the time from the servers.
    pub clock: Option<ClockSpec>,
}

/// A connection to a cluster of servers. Dropping it has the same effect as [`close`](Self::close).
pub struct Cluster {
    control: Control,
    client: Client,
    clock: TrueTime,
    database: Arc<Database>,
    tasks: Tasks,
    /// While this value exists, the client and the servers on this host measure time from the same
    /// wall-clock reading.
    _host: Option<SharedHostTime>,
}

/// Background tasks, aborted when this value is dropped.
struct Tasks(Vec<JoinHandle<()>>);

impl Drop for Tasks {
    fn drop(&mut self) {
        self.0.iter().for_each(JoinHandle::abort);
    }
}

impl Cluster {
    /// Connects to the cluster that these servers (`HOST:PORT`) belong to. Only one server has to
    /// respond, because the client discovers the others.
    ///
    /// # Errors
    /// See [`ConnectError`].
    pub async fn connect<A: AsRef<str>>(
        addresses: &[A],
        options: ConnectOptions,
    ) -> Result<Cluster, ConnectError> {
        let ConnectOptions { security, clock } = options;
        let addresses = addresses.iter().map(|address| address.as_ref().trim().to_owned());
        let addresses = check_addresses(addresses.collect())?;
        let wire = || Arc::new(wire::Grpc::new(security.clone())) as Arc<dyn Wire>;
        let cluster = Cluster::connect_over(wire, addresses, clock).await?;
        let servers = users::servers(cluster.control.map.clone(), security.clone());
        cluster.databases().set_server_service(servers);
        let users = users::service(cluster.control.map.clone(), security);
        cluster.databases().set_user_service(users);
        Ok(cluster)
    }

    async fn connect_over(
        new_wire: impl Fn() -> Arc<dyn Wire>,
        addresses: Vec<String>,
        clock: Option<ClockSpec>,
    ) -> Result<Cluster, ConnectError> {
        let wire = new_wire();
        let map = Arc::new(MapCache::new(first_map(&wire, &addresses).await?));
        // Reject later responses from other clusters, because a server from another cluster may
        // take over one of the addresses.
        wire.belong_to(&map.get().founding.cluster);
        let mut host = None;
        let used = Arc::new(AtomicBool::new(true));
        let mut tasks = Tasks(Vec::new());
        let clock = match clock {
            Some(_) if cluster_time::is_used(&map) => {
                let reason =
                    "the servers have cluster time, so a client cannot bring its own clock";
                return Err(ConnectError::NoTime(reason.into()));
            }
            None if cluster_time::is_used(&map) => {
                cluster_time::start(new_wire(), map.clone()).await?
            }
            Some(spec) => own_clock(&spec, &mut host).await?,
            None => {
                let clock = Nodes::new(NodesConfig::default());
                let mut updater =
                    ClockUpdater::new(wire.clone(), map.clone(), clock.clone(), used.clone());
                updater.get_first_bound().await?;
                tasks.0.push(tokio::spawn(updater.run()));
                TrueTime::new(clock)
            }
        };
        if !cluster_time::is_used(&map) {
            wire.keep_own_time(clock.clone());
        }
        let wanted = Arc::new(Notify::new());
        let refresher = Refresher::new(wire.clone(), map.clone(), wanted.clone(), addresses);
        tasks.0.push(tokio::spawn(refresher.run()));
        let remote = Remote::new(wire.clone(), map.clone(), wanted);
        let client_clock = ClusterClock::new(clock.clone(), used);
        let client = make_client(remote, client_clock, &map.get());
        let control = Control { wire, map };
        // Use schema leases (S1), because other clients may change the schema.
        let raise = Some(control.clone().raise());
        let databases = sql::Databases::new(client.clone(), Options::shared(), raise);
        let database = open_main(&databases).await.map_err(ConnectError::NotServing)?;
        Ok(Cluster { control, client, clock, database, tasks, _host: host })
    }

    /// Returns the cluster's `main` database.
    pub fn database(&self) -> Arc<Database> {
        self.database.clone()
    }

    /// Opens another database in the cluster.
    ///
    /// # Errors
    /// The database does not exist, or its catalog cannot be read.
    pub async fn open_database(&self, name: &str) -> sql::Result<Arc<Database>> {
        self.databases().open(name).await
    }

    /// Returns a handle for creating, listing and dropping the cluster's databases.
    pub fn databases(&self) -> &Arc<Databases> {
        self.database.databases()
    }

    /// Returns the underlying transaction layer, which works with keys and values rather than
    /// tables.
    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// Returns the identity of the universe.
    pub fn id(&self) -> String {
        self.control.map.get().founding.cluster.clone()
    }

    /// Returns the newest universe map known to this client.
    pub fn map(&self) -> Arc<UniverseMap> {
        self.control.map.get()
    }

    /// Returns the nodes of the cluster.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.control.map.nodes()
    }

    /// Reads this client's clock.
    ///
    /// # Errors
    /// The clock has no bound.
    pub fn clock(&self) -> Result<Reading, ClockError> {
        self.clock.read()
    }

    /// Returns the time sources used by this client's clock.
    pub fn clock_sources(&self) -> Sources {
        self.clock.sources()
    }

    /// Returns the status of each group at each replica. Nodes that do not respond are omitted.
    pub async fn status(&self) -> Vec<GroupStatus> {
        let requests =
            self.nodes().into_iter().map(|node| self.control(node, ControlRequest::Groups));
        let mut all = Vec::new();
        for answer in join_all(requests).await {
            if let Ok(ControlReply::Groups(groups)) = answer {
                all.extend(groups);
            }
        }
        all.sort_by_key(|status| (status.group, status.node));
        all
    }

    /// Sends a control request to the node `to`, or to any node that can answer it if `to` is
    /// `None`. If only the root group's leader can answer, the client looks for that leader. If a
    /// response is lost, the request may run twice, but the second run has no further effect.
    ///
    /// # Errors
    /// See [`ControlError`].
    pub async fn control(
        &self,
        to: impl Into<Option<NodeId>>,
        request: ControlRequest,
    ) -> Result<ControlReply, ControlError> {
        match to.into() {
            Some(node) => self.control.node(node, request).await,
            None => self.control.any(request).await,
        }
    }

    /// Sends the program's trace context to the servers, which include it in their logs.
    ///
    /// `context` returns the current span's context as a W3C `traceparent`, for example
    /// `00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01`. It is called for each request.
    /// Only the first call to `trace_with` has an effect.
    pub fn trace_with(&self, context: impl Fn() -> Option<String> + Send + Sync + 'static) {
        self.control.wire.trace_with(Arc::new(context));
    }

    /// Stops updating the clock and the map. The connection itself closes once no database or
    /// transaction is using it. The servers keep all acknowledged writes.
    pub fn close(self) {
        drop(self.tasks);
    }
}

fn check_addresses(addresses: Vec<String>) -> Result<Vec<String>, ConnectError> {
    if addresses.is_empty() {
        return Err(ConnectError::Address("missing server address".into()));
    }
    for address in &addresses {
        let port = address.rsplit_once(':').filter(|(host, _)| !host.is_empty());
        if port.is_none_or(|(_, port)| port.parse::<u16>().is_err()) {
            return Err(ConnectError::Address(format!("invalid address `{address}`")));
        }
    }
    Ok(addresses)
}

/// Requests the map from all addresses concurrently, and returns the newest map.
async fn first_map(
    wire: &Arc<dyn Wire>,
    addresses: &[String],
) -> Result<UniverseMap, ConnectError> {
    let mut requests = tokio::task::JoinSet::new();
    for address in addresses {
        let wire = wire.clone();
        let address = address.clone();
        requests.spawn(async move {
            let to = Target::address(address.clone());
            (address, wire.control(to, ControlRequest::Map, FIRST_TIMEOUT).await)
        });
    }
    let mut newest: Option<(String, UniverseMap)> = None;
    let mut no_universe = None;
    let mut tried = Vec::new();
    while let Some(answered) = next_answer(&mut requests, newest.is_some()).await {
        let (address, answer) = answered;
        match answer {
            Ok(ControlReply::Map(map))
                if map.founding.cluster.is_empty() || map.nodes.is_empty() =>
            {
                no_universe = Some(ConnectError::NoUniverse { address, said: None });
            }
            Ok(ControlReply::Map(map)) => newest = Some(newer(newest, address, *map)?),
            Ok(_) => tried.push((address, "unexpected answer".into())),
            Err(CallError::Refused(Error::FailedPrecondition(said))) => {
                no_universe = Some(ConnectError::NoUniverse { address, said: Some(said) });
            }
            Err(CallError::Refused(error)) => tried.push((address, error.to_string())),
            Err(CallError::Unreachable { reason, .. } | CallError::Lost { reason, .. }) => {
                tried.push((address, reason));
            }
        }
    }
    tried.sort();
    match (newest, no_universe) {
        (Some((_, map)), _) => Ok(map),
        (None, Some(no_universe)) => Err(no_universe),
        (None, None) => Err(ConnectError::Unreachable { tried }),
    }
}

/// Returns the newer of two maps, together with the address that answered first. Fails if the maps
/// belong to different universes.
fn newer(
    known: Option<(String, UniverseMap)>,
    address: String,
    received: UniverseMap,
) -> Result<(String, UniverseMap), ConnectError> {
    let Some((first, known)) = known else { return Ok((address, received)) };
    let one = known.founding.cluster.clone();
    let other = received.founding.cluster.clone();
    if one != other {
        return Err(ConnectError::Mixed { one: (first, one), other: (address, other) });
    }
    Ok((first, if received.version > known.version { received } else { known }))
}

/// Returns the next answer. If `is_enough` is set, the caller already has what it needs, so this
/// waits at most `OTHERS_TIMEOUT`.
async fn next_answer<T: 'static>(
    requests: &mut tokio::task::JoinSet<T>,
    is_enough: bool,
) -> Option<T> {
    loop {
        let joined = if is_enough {
            tokio::time::timeout(OTHERS_TIMEOUT, requests.join_next()).await.ok().flatten()
        } else {
            requests.join_next().await
        };
        match joined {
            Some(Ok(answer)) => return Some(answer),
            Some(Err(_)) => {} // the panic has already been printed
            None => return None,
        }
    }
}

/// Opens the clock that the user has chosen, and waits for its bound.
async fn own_clock(
    spec: &ClockSpec,
    shared: &mut Option<SharedHostTime>,
) -> Result<TrueTime, ConnectError> {
    let mut host = HostTime::new();
    if matches!(spec, ClockSpec::Local { .. } | ClockSpec::Simulated(_)) {
        // These clocks read the wall clock once, and then add the elapsed time. The wall clock may
        // be adjusted after one process starts and before the next, so all processes on this host
        // share one reading.
        let joined = SharedHostTime::join().map_err(|error| {
            ConnectError::NoTime(format!("cannot share the host's time: {error}"))
        })?;
        host = joined.host();
        *shared = Some(joined);
    }
    let clock = open(spec, host).map_err(ConnectError::Clock)?.clock;
    let began = Instant::now();
    loop {
        match clock.read() {
            Ok(_) => return Ok(clock),
            Err(error) if began.elapsed() >= CLOCK_TIMEOUT => {
                return Err(ConnectError::NoTime(error.to_string()));
            }
            Err(_) => tokio::time::sleep(CLOCK_POLL_EVERY).await,
        }
    }
}

/// Opens `main` in a universe of other processes. Meanwhile the client learns where the keys are,
/// because a commit that goes to their former group is aborted.
pub(crate) async fn open_main(databases: &Arc<Databases>) -> sql::Result<Arc<Database>> {
    let layout = Box::pin(databases.client().look_up_layout());
    // Without the layout, the client still learns each move from such an abort.
    futures::future::join(databases.open(MAIN), layout).await.0
}

fn make_client(remote: Remote, clock: ClusterClock, map: &UniverseMap) -> Client {
    let config = ClientConfig {
        client: rand::random(),
        seed: rand::random(),
        retention: Duration::from_secs(map.founding.retention_s),
        ..ClientConfig::of_cluster()
    };
    Client::new(Arc::new(remote), Arc::new(clock), Arc::new(SharedLayout::default()), config)
}

#[cfg(test)]
mod tests;

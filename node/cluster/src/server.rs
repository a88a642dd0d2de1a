//! The lifecycle of a server process: start, status, drain, stop.
//!
//! ```text
//!   folder, clock, port ──▶ found │ join │ restart ──▶ node, links, service, HTTP pages
//!                                                         │
//!                                                         ▼
//!     tasks: heartbeats, placement while this node leads the root group, health, draining
//! ```

mod start;

use crate::config::Config;
use crate::error::StartError;
use crate::folder::Folder;
use crate::folder_level::FolderLevel;
use crate::hand_over::HandOver;
use crate::health::HealthMonitor;
use crate::host::{disk_free, memory};
use crate::http::{Health, Observed};
use crate::level::Levels;
use crate::map_cache::MapCache;
use crate::probes::Probes;
use crate::program::Program;
use crate::reserve::Reserve;
use crate::root::Root;
use access::Guard;
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use proto::Error;
use proto::control::NodeReport;
use proto::request::GroupStatus;
use proto::universe::NodeState;
use rpc::links::Links;
use rpc::{ConnectionLimit, Faults, Security, Versions};
use spanserver::Settings;
use spanserver::runtime::Node;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use truetime::Interval;
use truetime::providers::{Opened, SharedHostTime};
use truetime::spec::ClockChange;
use txn::client::Client;

/// How long calls in progress may keep running once shutdown begins.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// State shared by all parts of a server.
pub(crate) struct Inner {
    pub node: Arc<Node>,
    pub map_cache: Arc<MapCache>,
    pub root: Arc<Root>,
    pub faults: Arc<Faults>,
    pub links: OnceLock<Links>,
    /// The data folder's level.
    pub level: Arc<FolderLevel>,
    /// The number of messages that could not be decoded.
    pub undecodable: AtomicU64,
    pub guard: Arc<Guard>,
    pub security: Security,
    /// Whether the server was started with `--insecure`.
    pub is_insecure: bool,
    pub program: OnceLock<Arc<dyn Program>>,
    connections: Arc<ConnectionLimit>,
    pub health: HealthMonitor,
    pub probes: Probes,
    pub reserve: Reserve,
    /// Why this node must end, or `None` while it is a member.
    pub expelled: watch::Sender<Option<String>>,
    pub report_files: Option<Arc<dyn crate::program::ReportFiles>>,
    pub clock: Opened,
    zone: String,
    pub address: String,
    pub folder: std::path::PathBuf,
    allow_faults: bool,
    stopping: Arc<AtomicBool>,
    begun: Instant,
}

/// A running server. [`stop`](Self::stop) shuts it down gracefully. Dropping this value stops the
/// server immediately, and waits until its files are closed.
pub struct Server {
    pub(crate) inner: Arc<Inner>,
    service: Option<rpc::server::Server>,
    address: SocketAddr,
    http: Option<SocketAddr>,
    tasks: Vec<JoinHandle<()>>,
    stop_http: Option<oneshot::Sender<()>>,
    _folder: Folder,
    _host: Option<SharedHostTime>,
}

impl Server {
    /// Starts a server, which creates a universe, joins one, or rejoins the universe that its
    /// folder belongs to. A new node waits here until a universe admits it.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn start(config: Config) -> Result<Server, StartError> {
        Server::start_speaking(Versions::OURS, config).await
    }

    /// Like [`start`](Self::start), but acts as a program that supports different encoding
    /// versions. Used by upgrade tests.
    ///
    /// # Errors
    /// See [`StartError`].
    pub async fn start_speaking(versions: Versions, config: Config) -> Result<Server, StartError> {
        start::start(versions, config).await
    }

    /// Whether requests through [`client`](Self::client) can succeed. A node that drains or catches
    /// up is not ready, but it sends requests to the leaders.
    pub fn can_serve(&self) -> bool {
        self.inner.health_as(NodeState::Active).ready
    }

    /// The address on which the server listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns a client of the universe, for work in this process.
    pub fn client(&self) -> Client {
        self.inner.root.client.clone()
    }

    /// Returns a handle for raising the universe's level.
    pub fn levels(&self) -> Levels {
        Levels(self.inner.root.clone())
    }

    /// Returns the server's connection limit. Any other ports that the process listens on must
    /// share it.
    pub fn connection_limit(&self) -> Arc<ConnectionLimit> {
        self.inner.connections.clone()
    }

    /// The address of the metrics and health pages.
    pub fn http_address(&self) -> Option<SocketAddr> {
        self.http
    }

    /// Returns the node's health.
    pub fn ready(&self) -> Health {
        self.inner.health()
    }

    /// Returns the node's state.
    pub async fn report(&self) -> NodeReport {
        self.inner.report().await
    }

    /// The replicas on the node.
    pub async fn groups(&self) -> Vec<GroupStatus> {
        self.inner.node.groups().await
    }

    /// Completes when the universe has removed or refused this node, and returns the reason. The caller must
    /// then stop the server.
    pub async fn expelled(&self) -> String {
        let mut expelled = self.inner.expelled.subscribe();
        let reason = expelled.wait_for(Option::is_some).await.ok().and_then(|why| why.clone());
        match reason {
            Some(reason) => reason,
            None => std::future::pending().await,
        }
    }

    /// Transfers all leaderships to other nodes, and gives up after `limit`. After this call,
    /// placement assigns no leaderships to this node. `report` is called with the number of
    /// remaining leaderships. Returns `true` if none is left.
    pub async fn drain(&self, limit: Duration, report: impl FnMut(usize)) -> bool {
        self.inner.stopping.store(true, Ordering::Relaxed);
        let Some(links) = self.inner.links.get() else { return true };
        HandOver::new(&self.inner.node, &self.inner.map_cache, links).run(limit, report).await
    }

    /// Stops the server. All acknowledged writes are on disk.
    pub async fn stop(mut self) {
        self.inner.stopping.store(true, Ordering::Relaxed);
        // Close the links first, so that other nodes notice the shutdown immediately and the
        // service has no open streams.
        if let Some(links) = self.inner.links.get() {
            links.close();
        }
        if let Some(service) = self.service.take() {
            service.shutdown(SHUTDOWN_TIMEOUT).await;
        }
        self.end();
        let node = self.inner.node.clone();
        // `Node::stop` waits for threads, which would block a runtime thread.
        let _ = tokio::task::spawn_blocking(move || node.stop()).await;
    }

    fn end(&mut self) {
        if let Some(links) = self.inner.links.get() {
            links.close();
        }
        self.stop_http.take();
        for task in self.tasks.drain(..) {
            task.abort();
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.end();
        // The parts of a node hold references to each other, so dropping the node would not stop
        // its threads. This must block: the folder is unlocked next, and RocksDB aborts a process
        // that exits while it closes.
        self.inner.node.stop();
    }
}

impl Inner {
    /// Returns whether the node is live and can serve requests, if the map gives it this state.
    fn health_as(&self, state: NodeState) -> Health {
        let joined = !self.map_cache.get().nodes.is_empty();
        let has_time = self.clock.clock.now().is_ok();
        self.health.health(joined, has_time, state, self.stopping.load(Ordering::Relaxed))
    }

    /// Returns an error unless the server was started with `--allow-faults`.
    pub fn check_faults_allowed(&self) -> Result<(), Error> {
        if self.allow_faults {
            Ok(())
        } else {
            Err(Error::FailedPrecondition(
                "this server does not inject faults: start it with --allow-faults".into(),
            ))
        }
    }

    /// The interval from which a client may derive its own (T13).
    pub fn time_for_client(&self) -> Result<Interval, truetime::ClockError> {
        let now = self.clock.clock.now()?;
        self.root
            .time
            .as_ref()
            .map_or(Ok(now), |time| time.clock.with(|state, local_ns| state.for_client(local_ns)))
    }

    /// Changes the faults injected into a simulated clock.
    pub fn change_clock(&self, text: &str) -> Result<(), Error> {
        let change: ClockChange =
            text.parse().map_err(|error| Error::InvalidArgument(format!("{error}")))?;
        if let Some(time) = &self.root.time {
            return time.adjust(&change);
        }
        let simulated = self.clock.simulated.as_ref().ok_or_else(|| {
            Error::FailedPrecondition(
                "clock faults need a simulated clock; start the server with --clock simulated"
                    .into(),
            )
        })?;
        if let Some(epsilon_us) = change.epsilon_us {
            // L7: the leases must be long enough for this ε.
            Settings::default().validate(epsilon_us).map_err(Error::InvalidArgument)?;
        }
        change.apply_to(simulated);
        Ok(())
    }

    pub async fn report(&self) -> NodeReport {
        let look = self.health.last();
        let stats = self.node.stats();
        let reading = self.clock.clock.read();
        let (clock, epsilon_us) = match &reading {
            Ok(reading) => {
                let text = format!("{} {}", reading.provider, reading.status);
                (text, Some(reading.interval.epsilon_us()))
            }
            Err(error) => (error.to_string(), None),
        };
        NodeReport {
            node: self.node.id(),
            address: self.address.clone(),
            zone: self.zone.clone(),
            program: env!("CARGO_PKG_VERSION").to_owned(),
            up_ms: u64::try_from(self.begun.elapsed().as_millis()).unwrap_or(u64::MAX),
            clock,
            epsilon_us,
            replicas: look.replicas,
            leads: look.leads,
            disk_bytes: stats.disk_bytes,
            disk_free_bytes: disk_free(&self.folder),
            memory_bytes: memory(),
            syncs: stats.syncs,
            in_flight: self.node.in_flight() as u64,
            peers: self.links.get().map(Links::report).unwrap_or_default(),
        }
    }
}

impl Observed for Inner {
    fn health(&self) -> Health {
        let mut health = self.health_as(self.map_cache.own_state());
        health.reasons.extend(self.health.reasons_to_avoid());
        health.reasons.extend(self.ailments());
        if !self.guard.is_ready() {
            health.reasons.push("the node has not read the users".to_owned());
        }
        Health { ready: health.reasons.is_empty(), ..health }
    }

    fn report(&self) -> BoxFuture<'_, NodeReport> {
        Inner::report(self).boxed()
    }

    fn groups(&self) -> BoxFuture<'_, Vec<GroupStatus>> {
        self.node.groups().boxed()
    }

    fn now(&self) -> Option<Interval> {
        self.clock.clock.now().ok()
    }

    fn more_metrics(&self) -> BoxFuture<'_, String> {
        let program = self.program.get();
        let more =
            program.map_or_else(|| ready(String::new()).boxed(), |program| program.metrics());
        more.map(|more| self.condition_metrics() + &more).boxed()
    }

    fn differing(&self) -> u64 {
        self.root.differing.load(Ordering::Relaxed)
    }

    fn connections(&self) -> Option<(usize, usize)> {
        Some((self.connections.open(), self.connections.max()))
    }
}

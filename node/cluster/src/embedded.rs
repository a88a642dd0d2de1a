//! Reports the servers of an embedded universe like the nodes of a cluster, for the emulator's
//! metrics and console.

use crate::health::HealthMonitor;
use crate::host::{disk_free, memory};
use crate::http::{Health, Observed};
use crate::program::Program;
use crate::usage::UsageMeter;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use proto::control::{ControlReply, ControlRequest, NodeReport};
use proto::request::{GroupStatus, Members};
use proto::universe::{Descriptor, Founding, NodeInfo, NodeState, UniverseMap};
use proto::{Error, GroupId, NodeId};
use spanserver::runtime::Node;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::Mutex;
use truetime::Interval;

/// The zone and the address of every server.
const PLACE: &str = "this process";

/// The servers of an embedded universe. Each has a replica of every group.
pub struct Embedded {
    nodes: Vec<Arc<Node>>,
    map: Arc<UniverseMap>,
    folder: PathBuf,
    program: Arc<dyn Program>,
    /// One for each server.
    usage: Mutex<Vec<UsageMeter>>,
    begun: Instant,
}

impl Embedded {
    /// Observes `nodes`, which must not be empty.
    pub fn new(
        nodes: Vec<Arc<Node>>,
        founding: Founding,
        folder: PathBuf,
        program: Arc<dyn Program>,
    ) -> Embedded {
        let info = |node: NodeId| NodeInfo {
            node,
            instance: String::new(),
            address: PLACE.to_owned(),
            zone: PLACE.to_owned(),
            state: NodeState::Active,
            replaced_by: None,
            host: String::new(),
            clock: String::new(),
        };
        let members =
            Members { voters: nodes.iter().map(|node| node.id()).collect(), ..Members::default() };
        let descriptor =
            |group| (group, Descriptor { group, generation: 0, members: members.clone() });
        let map = Arc::new(UniverseMap {
            groups: (0..=founding.data_groups).map(GroupId).map(descriptor).collect(),
            nodes: nodes.iter().map(|node| (node.id(), info(node.id()))).collect(),
            founding,
            ..UniverseMap::default()
        });
        let usage = Mutex::new(nodes.iter().map(|_| UsageMeter::default()).collect());
        Embedded { nodes, map, folder, program, usage, begun: Instant::now() }
    }

    /// The servers and groups.
    pub fn map(&self) -> Arc<UniverseMap> {
        self.map.clone()
    }

    /// Answers the control requests that report a server's state.
    ///
    /// # Errors
    /// The server does not exist or has no clock bound, or the request is of another kind.
    pub async fn control(
        &self,
        id: NodeId,
        request: ControlRequest,
    ) -> Result<ControlReply, Error> {
        let node = self.nodes.iter().find(|node| node.id() == id);
        let node = node.ok_or_else(|| Error::InvalidArgument(format!("unknown node {id}")))?;
        Ok(match request {
            ControlRequest::Node => ControlReply::Node(Box::new(self.report_of(node).await)),
            ControlRequest::Groups => ControlReply::Groups(node.groups().await),
            ControlRequest::Now => {
                let unavailable = |error: truetime::ClockError| Error::ClockUnavailable {
                    reason: error.to_string(),
                };
                ControlReply::Now(node.clock().now().map_err(unavailable)?)
            }
            ControlRequest::Hot => {
                let mut meters = self.usage.lock().await;
                let measured =
                    meters.iter_mut().zip(&self.nodes).map(|(meter, node)| meter.measure(node));
                ControlReply::Hot(join_all(measured.collect::<Vec<_>>()).await.concat())
            }
            _ => return Err(Error::StaleRoute { descriptor: None }),
        })
    }

    async fn report_of(&self, node: &Node) -> NodeReport {
        let monitor = HealthMonitor::new(None);
        monitor.measure(node).await;
        let (look, stats, reading) = (monitor.last(), node.stats(), node.clock().read());
        NodeReport {
            node: node.id(),
            address: PLACE.to_owned(),
            zone: PLACE.to_owned(),
            program: env!("CARGO_PKG_VERSION").to_owned(),
            up_ms: u64::try_from(self.begun.elapsed().as_millis()).unwrap_or(u64::MAX),
            epsilon_us: reading.as_ref().ok().map(|reading| reading.interval.epsilon_us()),
            clock: reading.map_or_else(
                |error| error.to_string(),
                |of| format!("{} {}", of.provider, of.status),
            ),
            replicas: look.replicas,
            leads: look.leads,
            disk_bytes: stats.disk_bytes,
            disk_free_bytes: disk_free(&self.folder),
            memory_bytes: memory(),
            syncs: stats.syncs,
            in_flight: node.in_flight() as u64,
            ..NodeReport::default()
        }
    }
}

/// The pages describe the first server.
impl Observed for Embedded {
    fn health(&self) -> Health {
        let reasons =
            Vec::from_iter(self.nodes[0].clock().now().err().map(|error| error.to_string()));
        Health { live: true, ready: reasons.is_empty(), reasons }
    }

    fn report(&self) -> BoxFuture<'_, NodeReport> {
        self.report_of(&self.nodes[0]).boxed()
    }

    fn groups(&self) -> BoxFuture<'_, Vec<GroupStatus>> {
        self.nodes[0].groups().boxed()
    }

    fn now(&self) -> Option<Interval> {
        self.nodes[0].clock().now().ok()
    }

    fn more_metrics(&self) -> BoxFuture<'_, String> {
        self.program.metrics().map(|more| crate::metrics::row_cache(&self.nodes[0]) + &more).boxed()
    }
}

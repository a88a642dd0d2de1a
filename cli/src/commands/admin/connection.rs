//! A connection for operators. Unlike a client's connection, it needs neither a clock nor the
//! catalog, so it works even if the cluster cannot serve requests.

use access::Question;
use clap::Args;
use client::ConnectError;
use command::exit::Exit;
use command::target::Tls;
use futures::stream::{FuturesUnordered, StreamExt};
use node::status::gather::{Control, Nodes};
use proto::control::{ControlReply, ControlRequest};
use proto::operation::{Call, Readiness};
use proto::request::Reply;
use proto::universe::{NodeInfo, NodeState, UniverseMap};
use proto::{Error, GroupId, NodeId};
use rpc::{CallError, Connections, Faults, Security, Target};
use serde::de::DeserializeOwned;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The flags that select a cluster.
#[derive(Clone, Debug, Args)]
pub struct Connect {
    /// Connect to servers of the cluster. One address is enough; the command discovers the others.
    #[arg(long, value_name = "HOST:PORT,…", value_delimiter = ',', required = true)]
    connect: Vec<String>,
    #[command(flatten)]
    tls: Tls,
}

/// The same flags as [`Connect`], for commands that also accept --data.
#[derive(Clone, Debug, Args)]
pub struct ConnectOr {
    /// Connect to servers of a cluster. One address is enough; the command discovers the others.
    #[arg(long, value_name = "HOST:PORT,…", value_delimiter = ',', conflicts_with = "data")]
    connect: Vec<String>,
    #[command(flatten)]
    tls: Tls,
}

impl ConnectOr {
    /// Returns the flags that select a cluster, or `None` without `--connect`.
    pub fn cluster(&self) -> Option<Connect> {
        let ConnectOr { connect, tls } = self.clone();
        (!connect.is_empty()).then_some(Connect { connect, tls })
    }
}

impl Connect {
    /// Connects to the cluster.
    ///
    /// # Errors
    /// No server can be reached. The message includes a hint.
    pub async fn open(&self) -> Result<Connection, Exit> {
        Connection::open(self.connect.clone(), self.tls.security()?).await
    }
}

/// The request timeout.
const REPLY_TIMEOUT: Duration = Duration::from_secs(5);
/// How long to wait for the remaining servers once the first has responded. The wait is limited
/// because they may never respond.
const OTHERS_TIMEOUT: Duration = Duration::from_millis(300);
/// Maximum number of requests per search for the root group leader. A search starts at one replica
/// and follows the leader hints in the responses.
const HINTS_MAX: usize = 4;

/// A connection to a cluster.
pub struct Connection {
    connections: Connections,
    security: Security,
    /// The addresses from the command line. The map may list different addresses for the same
    /// nodes.
    addresses: Vec<String>,
    /// The newest known map.
    map: Mutex<Arc<UniverseMap>>,
}

impl Connection {
    /// Connects to a cluster. At least one of the addresses must respond.
    ///
    /// # Errors
    /// No address responds, the responding server belongs to no universe, or the servers belong to
    /// different universes.
    pub async fn open(addresses: Vec<String>, security: Security) -> Result<Connection, Exit> {
        let connections = Connections::new(
            security.clone(),
            Arc::new(Faults::new(0)),
            u64::from(std::process::id()),
        );
        let map = Mutex::new(Arc::new(UniverseMap::default()));
        let connection = Connection { connections, security, addresses, map };
        match connection.fresh_map().await {
            Ok(_) => Ok(connection),
            Err(error) => {
                let hint = error.hint().map_or(String::new(), |hint| format!("\nHint: {hint}"));
                Err(Exit::failed(format!("{error}{hint}")))
            }
        }
    }

    /// Asks a node a question beside the published requests.
    ///
    /// # Errors
    /// The node refuses, or does not answer.
    pub async fn question<T: DeserializeOwned>(
        &self,
        node: NodeId,
        question: Question,
    ) -> Result<T, Exit> {
        let (to, map) = (self.target(node).map_err(Exit::failed)?, self.cached_map());
        // A change may have to wait for an election.
        let within = REPLY_TIMEOUT * if matches!(question, Question::SetLease(_)) { 6 } else { 1 };
        let question = serde_json::to_string(&question).expect("keys are text");
        let asked =
            rpc::question::ask(&to, &self.security, &map.founding.cluster, question, within);
        let answer = asked.await.map_err(Exit::failed)?;
        let answer = serde_json::from_str::<Result<T, access::Error>>(&answer);
        answer.map_err(Exit::failed)?.map_err(Exit::failed)
    }

    /// Asks all known servers for the map, because any one node's copy may be stale.
    async fn fresh_map(&self) -> Result<Arc<UniverseMap>, ConnectError> {
        let mut targets = self.targets();
        targets.extend(self.addresses.iter().map(|address| Target::address(address.clone())));
        let asked = targets.iter().map(|to| async move {
            (to, self.connections.control(to, &ControlRequest::Map, REPLY_TIMEOUT).await)
        });
        let mut asked: FuturesUnordered<_> = asked.collect();
        // This deadline is late enough for all requests, because each of them has a shorter
        // timeout.
        let mut until = Instant::now() + 2 * REPLY_TIMEOUT;
        let mut newest = None::<(String, Box<UniverseMap>)>;
        let mut no_universe = None;
        let mut tried = Vec::new();
        while let Ok(Some((to, answer))) = timeout_at(until, asked.next()).await {
            let reason = match answer {
                Ok(ControlReply::Map(map)) if map.founding.cluster.is_empty() => {
                    no_universe =
                        Some(ConnectError::NoUniverse { address: to.address.clone(), said: None });
                    continue;
                }
                Ok(ControlReply::Map(map)) => {
                    until = until.min(Instant::now() + OTHERS_TIMEOUT);
                    newest = Some(newer(newest, to.address.clone(), map)?);
                    continue;
                }
                Ok(_) => "unexpected answer".to_owned(),
                Err(CallError::Unreachable { reason, .. } | CallError::Lost { reason, .. }) => {
                    reason
                }
                Err(CallError::Refused(error)) => error.to_string(),
            };
            tried.push((to.address.clone(), reason));
        }
        match (newest, no_universe) {
            (Some((_, map)), _) => {
                self.connections.belong_to(&map.founding.cluster);
                Ok(self.update(*map))
            }
            (None, Some(no_universe)) => Err(no_universe),
            (None, None) => Err(ConnectError::Unreachable { tried }),
        }
    }

    fn update(&self, received: UniverseMap) -> Arc<UniverseMap> {
        let mut map = self.map.lock().unwrap_or_else(PoisonError::into_inner);
        if received.version >= map.version {
            *map = Arc::new(received);
        }
        map.clone()
    }

    fn cached_map(&self) -> Arc<UniverseMap> {
        self.map.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the addresses of all nodes that have not been removed.
    fn targets(&self) -> Vec<Target> {
        let map = self.cached_map();
        let present = map.nodes.values().filter(|info| info.state != NodeState::Removed);
        present.map(|info| Target::node(info.node, info.address.clone())).collect()
    }

    fn target(&self, node: NodeId) -> Result<Target, CallError> {
        let address = self.cached_map().nodes.get(&node).map(|info| info.address.clone());
        let unknown = || Error::InvalidArgument(format!("unknown node {node}"));
        Ok(Target::node(node, address.ok_or_else(unknown)?))
    }
}

/// Returns the newer of two maps, and the address that sent it.
fn newer(
    known: Option<(String, Box<UniverseMap>)>,
    address: String,
    received: Box<UniverseMap>,
) -> Result<(String, Box<UniverseMap>), ConnectError> {
    let Some((first, known)) = known else { return Ok((address, received)) };
    if known.founding.cluster != received.founding.cluster {
        let one = known.founding.cluster;
        let other = received.founding.cluster;
        return Err(ConnectError::Mixed { one: (first, one), other: (address, other) });
    }
    Ok(if received.version > known.version { (address, received) } else { (first, known) })
}

impl Nodes for Connection {
    async fn map(&self) -> Result<UniverseMap, String> {
        let map = self.fresh_map().await.map_err(|error| error.to_string())?;
        Ok((*map).clone())
    }

    async fn readiness(&self, node: NodeId) -> Result<Readiness, CallError> {
        self.connections.readiness(&self.target(node)?, REPLY_TIMEOUT).await
    }

    async fn node(&self, node: NodeId, request: ControlRequest) -> Result<ControlReply, CallError> {
        self.connections.control(&self.target(node)?, &request, REPLY_TIMEOUT).await
    }
}

impl Control for Connection {
    /// Tries each node in turn, until the root group's leader responds to the request. The members
    /// of that group come first, but it may have moved. If a node names the leader, the leader is
    /// tried next.
    async fn order(&self, request: ControlRequest) -> Result<ControlReply, CallError> {
        let map = self.cached_map();
        let members = map.groups.get(&GroupId::ROOT).map(|root| root.nodes()).unwrap_or_default();
        let is_other =
            |info: &&NodeInfo| info.state != NodeState::Removed && !members.contains(&info.node);
        let others = map.nodes.values().filter(is_other).map(|info| info.node);
        let mut last = Error::NotLeader { hint: None }.into();
        for node in members.iter().copied().chain(others).collect::<Vec<_>>() {
            let mut next = Some(node);
            for _ in 0..HINTS_MAX {
                let Some(node) = next.take() else { break };
                match self.node(node, request.clone()).await {
                    Err(CallError::Refused(Error::NotLeader { hint })) => {
                        next = hint.filter(|hint| *hint != node);
                        last = Error::NotLeader { hint }.into();
                    }
                    Err(error @ (CallError::Unreachable { .. } | CallError::Lost { .. })) => {
                        last = error;
                    }
                    answer => return answer,
                }
            }
        }
        Err(last)
    }

    async fn ask(&self, node: NodeId, call: Call) -> Result<Reply, CallError> {
        self.connections.call_group(&self.target(node)?, call, REPLY_TIMEOUT).await
    }
}

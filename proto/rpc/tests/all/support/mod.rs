//! Nodes for tests: a real server, real links, and a handler that records its calls.

// Each test file uses only a part of this module.
#![allow(dead_code)]

pub mod certificates;
pub mod frames;
pub mod log;
pub mod relay;

use bytes::Bytes;
use parking_lot::Mutex;
use proto::control::{ControlReply, ControlRequest, PeerReport};
use proto::operation::{Call, Operation};
use proto::request::{Reply, ReplyBody};
use proto::{Ballot, Error, GroupId, NodeId};
use rpc::links::QueueLimits;
use rpc::{
    Backend, Caller, ConnectionLimit, Faults, Hello, Links, LinksConfig, Security, Server,
    Versions, async_trait,
};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::net::TcpListener;
use tokio::sync::watch;
use truetime::Timestamp;

/// How long a test waits for a condition before it fails.
const TIMEOUT: Duration = Duration::from_secs(40);

/// Waits for a condition.
pub async fn until(description: &str, mut condition: impl FnMut() -> bool) {
    let began = Instant::now();
    while !condition() {
        assert!(began.elapsed() < TIMEOUT, "timed out waiting for: {description}");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// The events that a node has recorded.
#[derive(Default)]
pub struct Seen {
    /// Messages keyed by sender, in arrival order.
    pub messages: Mutex<BTreeMap<NodeId, Vec<Bytes>>>,
    /// The number of calls currently hanging because their handler never returns.
    pub hanging: AtomicU64,
    /// The total number of requests that were received for the groups [`HANGS`] and [`SLOW`].
    pub hung: AtomicU64,
    /// The most recent caller's timeout.
    pub within: Mutex<Option<Duration>>,
    /// The node whose Hellos are refused, if any.
    pub disliked: Mutex<Option<NodeId>>,
    /// The number of control requests received.
    pub orders: AtomicU64,
}

impl Seen {
    /// The number of messages from a node.
    pub fn count(&self, from: u32) -> usize {
        self.messages.lock().get(&NodeId(from)).map_or(0, Vec::len)
    }

    /// The messages from a node.
    pub fn from(&self, from: u32) -> Vec<Bytes> {
        self.messages.lock().get(&NodeId(from)).cloned().unwrap_or_default()
    }
}

/// A handler that records all calls. It accepts messages only while `open` is `true`. Requests for
/// the group [`HANGS`] never return. Requests for [`STALE`] return a stale route, and requests for
/// [`SLOW`] wait until `open` is `true`.
struct Recorder {
    seen: Arc<Seen>,
    open: watch::Receiver<bool>,
}

/// Counts a hanging call until its future is dropped.
struct Hanging<'a>(&'a Seen);

impl Drop for Hanging<'_> {
    fn drop(&mut self) {
        self.0.hanging.fetch_sub(1, Ordering::SeqCst);
    }
}

#[async_trait]
impl Backend for Recorder {
    async fn serve(&self, request: Call, within: Option<Duration>) -> Result<Reply, Error> {
        *self.seen.within.lock() = within;
        match request.group {
            HANGS => {
                self.seen.hanging.fetch_add(1, Ordering::SeqCst);
                let _hanging = Hanging(&self.seen);
                self.seen.hung.fetch_add(1, Ordering::SeqCst);
                std::future::pending().await
            }
            STALE => Err(Error::StaleRoute { descriptor: None }),
            _ => Ok({
                if request.group == SLOW {
                    self.seen.hung.fetch_add(1, Ordering::SeqCst);
                    let _ = self.open.clone().wait_for(|open| *open).await;
                }
                Reply {
                    ballot: Ballot { round: 3, node: NodeId(1) },
                    body: ReplyBody::SafeTime(request.deadline),
                }
            }),
        }
    }

    async fn control(
        &self,
        _caller: Caller,
        request: ControlRequest,
    ) -> Result<ControlReply, Error> {
        self.seen.orders.fetch_add(1, Ordering::SeqCst);
        match request {
            ControlRequest::Locks(group) => Ok(ControlReply::Locks(format!("locks of {group}"))),
            // Tests pass the desired reply size, in bytes, as the group number.
            ControlRequest::Why(GroupId(bytes)) => {
                Ok(ControlReply::Locks("x".repeat(bytes as usize)))
            }
            _ => Ok(ControlReply::Done),
        }
    }

    async fn deliver(&self, from: NodeId, messages: Vec<Bytes>) {
        let _ = self.open.clone().wait_for(|open| *open).await;
        self.seen.messages.lock().entry(from).or_default().extend(messages);
    }

    fn cluster(&self) -> String {
        "c1".into()
    }

    fn hello(&self, hello: &Hello) -> Result<(), String> {
        match *self.seen.disliked.lock() {
            Some(node) if node == hello.node => Err(format!("{node} is not wanted here")),
            _ => Ok(()),
        }
    }
}

/// Groups with special replies; see [`Recorder`].
pub const HANGS: GroupId = GroupId(7);
pub const STALE: GroupId = GroupId(8);
pub const SLOW: GroupId = GroupId(9);

/// Creates a request to a group.
pub fn request(group: GroupId) -> Call {
    Call {
        group,
        generation: 0,
        ballot: None,
        deadline: Timestamp::from_micros(77),
        onward: None,
        operation: Operation::Status,
    }
}

/// The configuration of a node.
pub struct Plan {
    pub hello: Hello,
    pub security: Security,
    pub listen: SocketAddr,
    pub config: LinksConfig,
    pub connections_max: usize,
}

impl Plan {
    pub fn new(node: u32) -> Plan {
        Plan {
            hello: hello(node),
            security: Security::Plaintext,
            listen: ([127, 0, 0, 1], 0).into(),
            config: LinksConfig { seed: node.into(), ..LinksConfig::default() },
            connections_max: usize::MAX,
        }
    }

    pub fn queue(mut self, queue: QueueLimits) -> Plan {
        self.config.queue = queue;
        self
    }

    pub fn security(mut self, security: Security) -> Plan {
        self.security = security;
        self
    }

    pub fn listen(mut self, listen: SocketAddr) -> Plan {
        self.listen = listen;
        self
    }
}

/// The Hello of a node in the test universe.
pub fn hello(node: u32) -> Hello {
    Hello {
        cluster: "0123456789abcdef".into(),
        node: NodeId(node),
        instance: format!("folder-{node}"),
        versions: Versions::OURS,
        address: format!("node-{node}:7000"),
        host: "host".into(),
        clock: "local".into(),
    }
}

/// A running node.
pub struct Node {
    pub node: NodeId,
    pub links: Links,
    pub faults: Arc<Faults>,
    pub seen: Arc<Seen>,
    pub server: Server,
    pub limit: Arc<ConnectionLimit>,
    /// Whether incoming messages are accepted; see [`open`](Node::open).
    pub gate: watch::Sender<bool>,
}

impl Node {
    pub async fn start(plan: Plan) -> Node {
        let node = plan.hello.node;
        let gate = watch::Sender::new(true);
        let seen = Arc::<Seen>::default();
        let handler = Arc::new(Recorder { seen: seen.clone(), open: gate.subscribe() });
        let faults = Arc::new(Faults::new(11));
        let security = plan.security;
        let links =
            Links::new(plan.hello, security.clone(), handler.clone(), faults.clone(), plan.config);
        let listener = listen(plan.listen).await;
        let limit = ConnectionLimit::new(plan.connections_max);
        let server = Server::listen(listener, security, handler, links.clone(), limit.clone())
            .expect("it has an address");
        Node { node, links, faults, seen, server, limit, gate }
    }

    pub fn address(&self) -> String {
        self.server.address().to_string()
    }

    /// Sets whether incoming messages are accepted.
    pub fn open(&self, open: bool) {
        self.gate.send_replace(open);
    }

    /// Tells this node the addresses of other nodes.
    pub fn knows(&self, others: &[&Node]) {
        let peers = others.iter().map(|other| (other.node, other.address())).collect();
        self.links.set_peers(peers);
    }

    pub fn report(&self, of: u32) -> PeerReport {
        self.links.report().remove(&NodeId(of)).unwrap_or_default()
    }

    pub fn is_linked(&self, to: u32) -> bool {
        self.report(to).connected
    }

    /// Stops the node gracefully.
    pub async fn stop(self) {
        self.gate.send_replace(true);
        self.links.close();
        self.server.shutdown(Duration::from_secs(5)).await;
    }
}

/// Listens on an address, retrying if another connection is briefly using the port.
async fn listen(address: SocketAddr) -> TcpListener {
    let began = Instant::now();
    loop {
        match TcpListener::bind(address).await {
            Ok(listener) => return listener,
            Err(error) => assert!(began.elapsed() < TIMEOUT, "{address}: {error}"),
        }
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// Starts two or more nodes and links them.
pub async fn linked(plans: Vec<Plan>) -> Vec<Node> {
    let mut nodes = Vec::new();
    for plan in plans {
        nodes.push(Node::start(plan).await);
    }
    for node in &nodes {
        node.knows(&nodes.iter().collect::<Vec<_>>());
    }
    for (one, other) in nodes.iter().flat_map(|one| nodes.iter().map(move |other| (one, other))) {
        if one.node != other.node {
            until("links", || one.is_linked(other.node.0)).await;
        }
    }
    nodes
}

/// Creates a message that contains a number.
pub fn numbered(number: u64) -> Bytes {
    Bytes::copy_from_slice(&number.to_be_bytes())
}

/// The number that a message contains.
pub fn number(message: &Bytes) -> u64 {
    u64::from_be_bytes(message[..8].try_into().expect("eight bytes"))
}

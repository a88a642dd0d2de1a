//! Links between nodes. Each pair of nodes has one link, which carries the messages of all groups.
//!
//! The higher-numbered node dials the lower-numbered one, and the link is used in both directions.
//! The first frame from each side is a [`Hello`]. A node that refuses its peer's Hello closes the
//! link. If the refusing node is the one that was dialled, it also sends the reason. All later
//! frames contain messages. [`QueueLimits`] limits the size of a frame.
//!
//! A link has two streams. Log entries and snapshots travel in order on the first stream. Messages
//! that may overtake them ([`Links::send_ahead`]) use the second stream. Without it, a leader's
//! heartbeats could wait behind a multi-megabyte row, and the leader would lose its lease.
//!
//! Each stream has its own connection (`framed.rs`).
//!
//! While a link is up, the messages on each stream arrive intact and in order. When it breaks,
//! messages in transit are lost. The protocols that use links tolerate that, so links never resend
//! a message, and sending never blocks.
//!
//! ```text
//!            no link ──dial / accept──► Hello, Hello ──► link ──broken, replaced, closed──► no link
//!               ▲                            │                                                 │
//!               └──── refused: back off ◄────┘          back off: 50 ms, doubling to 2 s ◄─────┘
//! ```

mod delay;
mod dialler;
mod frame;
mod framed;
mod outbound;
mod peer;

pub(crate) use framed::serve;
pub use outbound::QueueLimits;

use crate::MESSAGE_BYTES_MAX;
use crate::faults::{Faults, Treatment};
use crate::hello::Hello;
use crate::security::{Caller, Security, explain};
use crate::server::Backend;
use crate::wire::{self, Frame};
use bytes::Bytes;
use delay::{Delayed, Message};
use frame::messages;
use framed::Reader;
use outbound::Outbound;
use parking_lot::RwLock;
use peer::Peer;
use proto::NodeId;
use proto::control::PeerReport;
use proto::level::{Encoded, encode_for};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::time::timeout;

/// The timeout for exchanging Hellos.
const HELLO_TIMEOUT: Duration = Duration::from_secs(5);

/// The values of `Hello::stream` for the first and the second stream of a link.
const FIRST: u32 = 1;
const SECOND: u32 = 2;

/// The reason that this node gives when it closes its links.
const STOPPING: &str = "this node is stopping";

/// Link configuration.
#[derive(Clone, Copy, Debug)]
pub struct LinksConfig {
    /// Limits on the send queue of each stream.
    pub queue: QueueLimits,
    /// The ceiling for the first backoff before redialling a node. It doubles with each attempt.
    /// The actual delay is random, and at least half the ceiling.
    pub pause_min: Duration,
    /// The maximum backoff before redialling a node.
    pub pause_max: Duration,
    /// The timeout for one connection attempt.
    pub dial_within: Duration,
    /// The seed for backoff jitter.
    pub seed: u64,
}

impl Default for LinksConfig {
    fn default() -> LinksConfig {
        LinksConfig {
            queue: QueueLimits::default(),
            pause_min: Duration::from_millis(50),
            pause_max: Duration::from_secs(2),
            dial_within: Duration::from_secs(2),
            seed: 0,
        }
    }
}

/// The links of one node. Clones share the links, and [`close`](Self::close) closes them.
#[derive(Clone)]
pub struct Links {
    inner: Arc<Inner>,
}

struct Inner {
    me: Hello,
    security: Security,
    handler: Arc<dyn Backend>,
    faults: Arc<Faults>,
    config: LinksConfig,
    peers: RwLock<Peers>,
    delayed: Arc<Delayed>,
    closed: watch::Sender<bool>,
    runtime: tokio::runtime::Handle,
}

#[derive(Default)]
struct Peers {
    /// Every node that ever had a link or an address.
    all: BTreeMap<NodeId, Arc<Peer>>,
    /// The addresses from the last call to [`Links::set_peers`].
    wanted: BTreeMap<NodeId, String>,
}

/// A stream's identity, as stated in the Hellos.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct StreamId {
    /// [`FIRST`] or [`SECOND`].
    stream: u32,
    /// A random number that identifies the link. Both of its streams have the same number.
    link: u64,
}

impl Links {
    /// Creates the links of the node that `me` describes; no link is open yet. `handler` receives
    /// the messages, and accepts or rejects other nodes' Hellos. Runs on the current Tokio runtime.
    pub fn new(
        me: Hello,
        security: Security,
        handler: Arc<dyn Backend>,
        faults: Arc<Faults>,
        config: LinksConfig,
    ) -> Links {
        let inner = Arc::new(Inner {
            me,
            security,
            handler,
            faults,
            config,
            peers: RwLock::default(),
            delayed: Arc::default(),
            closed: watch::Sender::new(false),
            runtime: tokio::runtime::Handle::current(),
        });
        inner.runtime.spawn(delay::send_due(Arc::downgrade(&inner), inner.delayed.clone()));
        Links { inner }
    }

    /// This node's Hello.
    pub fn hello(&self) -> &Hello {
        &self.inner.me
    }

    /// Sets the other nodes and their addresses. This node dials the nodes with a lower number.
    /// Nodes with a higher number dial this node, so their addresses are not used. A node that is
    /// missing from the new list loses its link. Nodes that are not listed may still dial this
    /// node. A new address is dialled immediately, or when the current link to the node ends.
    pub fn set_peers(&self, peers: BTreeMap<NodeId, String>) {
        let inner = &self.inner;
        if *inner.closed.borrow() {
            return;
        }
        let mut known = inner.peers.write();
        for node in known.wanted.keys().filter(|node| !peers.contains_key(node)) {
            if let Some(peer) = known.all.get(node) {
                peer.address.send_replace(None);
                peer.disconnect("the node was removed from the peers");
            }
        }
        for (node, address) in peers.iter().filter(|(node, _)| **node != inner.me.node) {
            let peer = known.all.entry(*node).or_insert_with(|| Peer::new(*node));
            if *node > inner.me.node {
                continue; // the other node dials this one
            }
            peer.address.send_if_modified(|known| {
                let new = known.as_ref() != Some(address);
                if new {
                    *known = Some(address.clone());
                }
                new
            });
            if !peer.has_dialler() {
                let dialling = dialler::keep_connected(inner.clone(), peer.clone());
                peer.set_dialler(Some(inner.runtime.spawn(dialling).abort_handle()));
            }
        }
        known.wanted = peers;
    }

    /// Sends a message in order, without blocking. The message may be lost. Returns `false` if it
    /// was dropped immediately because there is no link or the queue is full.
    pub fn send(&self, to: NodeId, message: Bytes) -> bool {
        self.transmit(Message { to, bytes: message, overtakes: false })
    }

    /// Like [`send`](Self::send), for a short message that may overtake messages sent with `send`.
    pub fn send_ahead(&self, to: NodeId, message: Bytes) -> bool {
        self.transmit(Message { to, bytes: message, overtakes: true })
    }

    fn transmit(&self, message: Message) -> bool {
        let now = Instant::now();
        match self.inner.faults.message(message.to, now) {
            Treatment::Sent { copies: 1, due: None } => self.inner.push(message, now),
            Treatment::Sent { copies, due } => (0..copies).all(|_| match due {
                Some(due) => self.inner.delayed.delay(due, message.clone()),
                None => self.inner.push(message.clone(), now),
            }),
            // An injected loss simulates network loss, so report the message as sent.
            Treatment::Lost => true,
        }
    }

    /// The newest level that a node reads. Without a link this is the oldest level, because a link
    /// to an older program may open at any time.
    fn level(&self, to: NodeId) -> u32 {
        let link = self.inner.peers.read().all.get(&to).and_then(|peer| peer.link());
        link.map_or(self.inner.me.versions.min, |link| link.level.load(Ordering::Relaxed))
    }

    /// Encodes a message at a level that the other node can read, and sends it. Uses
    /// [`send_ahead`](Self::send_ahead) if `overtakes` is set, and otherwise [`send`](Self::send).
    /// A message that the other node cannot read is dropped (E2).
    pub fn tell<W: Encoded>(&self, to: NodeId, word: &W, overtakes: bool) -> bool {
        let level = self.level(to);
        match encode_for(word, level) {
            Ok(bytes) => self.transmit(Message { to, bytes: bytes.into(), overtakes }),
            Err(why) => {
                tracing::warn!(peer = %to, "a message is not sent: {why}");
                false
            }
        }
    }

    /// The state of the link to each node.
    pub fn report(&self) -> BTreeMap<NodeId, PeerReport> {
        let peers = self.inner.peers.read();
        peers.all.iter().map(|(node, peer)| (*node, peer.report())).collect()
    }

    /// Closes all links and accepts no new ones.
    pub fn close(&self) {
        self.inner.closed.send_replace(true);
        self.inner.delayed.close();
        for peer in self.inner.peers.read().all.values() {
            peer.disconnect(STOPPING);
        }
    }

    /// Accepts a stream that another node has opened: reads its Hello, and returns its send queue.
    ///
    /// # Errors
    /// Returns a reason that is worded to make sense in either node's log.
    async fn accept(&self, caller: &Caller, incoming: Reader) -> Result<Arc<Outbound>, String> {
        let outbound = self.inner.accept(caller, incoming).await.inspect_err(|reason| {
            tracing::warn!(peer = %caller.address(), "link refused: {reason}");
        })?;
        if let Some(refusal) = caller.refusal() {
            refusal.keep_open();
        }
        Ok(outbound)
    }
}

impl Inner {
    async fn accept(
        self: &Arc<Self>,
        caller: &Caller,
        mut incoming: Reader,
    ) -> Result<Arc<Outbound>, String> {
        let first = timeout(HELLO_TIMEOUT, incoming.next()).await;
        let (hello, id) = parse_hello(first.map_err(|_| "no Hello in time")?)?;
        let node = hello.node;
        caller.may_speak_as(node)?;
        self.check_hello(&hello)?;
        if node < self.me.node {
            return Err(format!("{node} is dialled by {}, not the other way", self.me.node));
        }
        let peer = self.peer(node);
        let stream = if id.stream == SECOND { SECOND } else { FIRST };
        let outbound = self.outbound(&peer, StreamId { stream, ..id });
        let link = if stream == SECOND {
            let link = peer.link_with(id.link).ok_or("a second stream without a first")?;
            link.set_second(outbound.clone())?;
            link
        } else {
            self.register(&peer, &hello, &outbound, Some(id.link))?;
            tracing::info!(peer = %node, address = %caller.address(), "link accepted");
            outbound.clone()
        };
        let reader = self.clone();
        let own = outbound.clone();
        self.runtime.spawn(async move {
            let reason = reader.read(&peer, &link, &own, incoming).await;
            if stream == FIRST {
                tracing::info!(peer = %peer.node, "link ended: {reason}");
            }
        });
        Ok(outbound)
    }

    fn check_hello(&self, hello: &Hello) -> Result<(), String> {
        self.me.meet(hello)?;
        let universe = self.handler.level();
        let theirs = hello.versions.max;
        if theirs < universe {
            let node = hello.node;
            return Err(format!(
                "this universe has data of level {universe}, and {node} reads up to {theirs}: upgrade {node}"
            ));
        }
        self.handler.hello(hello)
    }

    /// Registers a link after the other node's Hello was accepted. `id` is `None` if this node
    /// dialled the link.
    fn register(
        &self,
        peer: &Peer,
        hello: &Hello,
        link: &Arc<Outbound>,
        id: Option<u64>,
    ) -> Result<(), String> {
        link.level.store(self.me.meet(hello)?, Ordering::Relaxed);
        peer.register(&hello.instance, link.clone(), id)?;
        // Check `closed` only after the link is registered. That way, a concurrent `close` either
        // finds the link and closes it, or has already set `closed`.
        if *self.closed.borrow() {
            peer.disconnect(STOPPING);
            return Err(format!("{} is stopping", self.me.node));
        }
        Ok(())
    }

    fn peer(&self, node: NodeId) -> Arc<Peer> {
        self.peers.write().all.entry(node).or_insert_with(|| Peer::new(node)).clone()
    }

    /// Creates the queue of a new stream, which begins with this node's Hello.
    fn outbound(&self, peer: &Peer, id: StreamId) -> Arc<Outbound> {
        let StreamId { stream, link } = id;
        let hello = wire::Hello { stream, link, ..self.me.to_wire() };
        let hello = Frame { hello: Some(hello), ..Frame::default() };
        Outbound::new(self.config.queue, peer.counters.clone(), hello)
    }

    fn push(&self, message: Message, now: Instant) -> bool {
        let Message { to, bytes, overtakes } = message;
        let Some(peer) = self.peers.read().all.get(&to).cloned() else { return false };
        let length = bytes.len();
        if length > MESSAGE_BYTES_MAX {
            tracing::warn!(peer = %to, length, "a message is too large to send");
        } else if let Some(link) = peer.link() {
            return if overtakes { link.fast().push(bytes, now) } else { link.push(bytes, now) };
        }
        peer.counters.dropped.fetch_add(1, Ordering::Relaxed);
        false
    }

    /// Delivers a stream's messages until it ends, then closes the link. Returns the reason why it
    /// ended. `own` is this stream's send queue, and `link` is the send queue of the link's first
    /// stream.
    async fn read(
        &self,
        peer: &Peer,
        link: &Arc<Outbound>,
        own: &Outbound,
        mut incoming: Reader,
    ) -> String {
        let reading = async {
            loop {
                let frame = match incoming.next().await {
                    Ok(frame) => frame,
                    Err(error) => return explain(&error),
                };
                match messages(frame) {
                    Ok(messages) => {
                        let count = messages.len() as u64;
                        peer.counters.received.fetch_add(count, Ordering::Relaxed);
                        self.handler.deliver(peer.node, messages).await;
                    }
                    Err(reason) => {
                        tracing::warn!(peer = %peer.node, "link ends: {reason}");
                        return reason;
                    }
                }
            }
        };
        let reason = tokio::select! {
            reason = reading => reason,
            reason = own.ended() => reason,
        };
        link.close(reason.clone());
        peer.remove_link(link, &reason);
        reason
    }
}

/// Extracts the Hello, which must be in a stream's first frame.
fn parse_hello(frame: std::io::Result<Frame>) -> Result<(Hello, StreamId), String> {
    let frame = frame.map_err(|error| explain(&error))?;
    let hello = frame.hello.ok_or("the stream begins without a Hello")?;
    let id = StreamId { stream: hello.stream, link: hello.link };
    Ok((Hello::from_wire(hello), id))
}

//! Polls the clients. Their futures wait only on the simulated world's answers and timers.

use crate::faults::Damage;
use crate::recording::Recording;
use crate::surroundings::{Party, Replicas};
use crate::upgrade::machines::Order;
use crate::workloads::Life;
use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::BoxFuture;
use futures::task::{ArcWake, waker};
use parking_lot::Mutex;
use proto::operation::Call;
use proto::request::{Members, Reply};
use proto::universe::Descriptor;
use proto::{Error, GroupId, NodeId};
use spanserver::Levels;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use truetime::{Interval, TrueTime};
use txn::client::ClientClock;
use txn::client::network::{Network, Sent};
use txn::sizes::Sizes;

/// The channel on which a client receives the answer to a request.
pub type Answer = oneshot::Sender<Result<Reply, Error>>;

/// The channel on which a node answers an [`Order`] with its format levels.
pub type LevelsAnswer = oneshot::Sender<Result<Levels, Error>>;

/// What a client asks of the world.
#[allow(clippy::large_enum_variant, reason = "most errands are calls")]
pub(crate) enum Errand {
    /// A client's call to a node, with the channel for its answer unless that is ignored.
    Call(u32, NodeId, Call, Option<Answer>),
    /// A timer, with the channel to notify when it fires.
    Sleep(Duration, oneshot::Sender<()>),
    /// Damage to a disk, unless a group would lose data. The answer says whether it was done.
    Damage(NodeId, Damage, oneshot::Sender<bool>),
    /// A new group and its first member. The answer says whether that node received the message.
    Found(GroupId, NodeId, oneshot::Sender<bool>),
    /// A step of an upgrade.
    Order(NodeId, Order, LevelsAnswer),
    /// A task to run.
    Spawn(BoxFuture<'static, ()>),
    /// The client has died.
    Death,
}

/// The errands of clients. The world collects them each time it has polled the clients.
pub(crate) type Outbox = Mutex<Vec<Errand>>;

/// What the clients know about the world.
#[derive(Default)]
pub(crate) struct Calls {
    /// The members of the groups. Empty if they may change.
    pub replicas: Replicas,
    /// `None` unless the world records.
    pub recording: Option<Recording>,
    pub absolute_ns: Arc<AtomicU64>,
    pub sizes: Sizes,
}

/// A client's connection to the world, which provides its transport and its clock.
#[derive(Clone)]
pub struct ClientPort {
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) calls: Arc<Mutex<Calls>>,
    /// The number that the world has given to the client.
    pub number: u32,
    nodes: Vec<NodeId>,
    clock: TrueTime,
    /// Whether the client's process is alive. All clones of the port belong to this process.
    pub(crate) life: Arc<Mutex<Life>>,
}

impl ClientPort {
    /// Creates a port with its own clock.
    pub(crate) fn new(outbox: Arc<Outbox>, nodes: Vec<NodeId>, clock: TrueTime) -> ClientPort {
        ClientPort { outbox, calls: Arc::default(), number: 0, nodes, clock, life: Arc::default() }
    }

    /// Spawns a task.
    pub fn spawn(&self, task: BoxFuture<'static, ()>) {
        self.outbox.lock().push(Errand::Spawn(task));
    }

    /// Damages a node's disk, unless a group would lose data. Returns whether the disk was damaged.
    pub async fn damage(&self, node: NodeId, what: Damage) -> bool {
        let (sender, done) = oneshot::channel();
        self.outbox.lock().push(Errand::Damage(node, what, sender));
        done.await.unwrap_or(false)
    }

    /// Tells a node that it is the first member of a group. Returns whether the node is running and
    /// received the message.
    pub async fn found(&self, group: GroupId, founder: NodeId) -> bool {
        let (sender, done) = oneshot::channel();
        self.outbox.lock().push(Errand::Found(group, founder, sender));
        done.await.unwrap_or(false)
    }
}

impl Network for ClientPort {
    fn send(&self, node: NodeId, call: Call) -> Sent {
        let (sender, answer) = oneshot::channel();
        if self.life.lock().goes_on() {
            self.outbox.lock().push(Errand::Call(self.number, node, call, Some(sender)));
        }
        let life = self.life.clone();
        // A dropped sender means that the message was lost. The future then never completes, and
        // the client's router times out.
        async move {
            match answer.await {
                Ok(answer) if life.lock().goes_on() => Some(answer),
                Ok(_) | Err(_) => futures::future::pending().await,
            }
        }
        .boxed()
    }

    fn post(&self, node: NodeId, call: Call) {
        if self.life.lock().goes_on() {
            self.outbox.lock().push(Errand::Call(self.number, node, call, None));
        }
    }

    fn sizes(&self) -> Sizes {
        self.calls.lock().sizes
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.nodes.clone()
    }

    fn locate(&self, group: GroupId) -> Option<Descriptor> {
        let voters = self.calls.lock().replicas.get(&group)?.iter().copied().collect();
        Some(Descriptor { group, generation: 0, members: Members { voters, ..Members::default() } })
    }
}

impl ClientClock for ClientPort {
    fn now(&self) -> Result<Interval, Error> {
        let now = self.clock.now();
        let now = now.map_err(|error| Error::ClockUnavailable { reason: error.to_string() })?;
        if let Calls { recording: Some(recording), absolute_ns, .. } = &mut *self.calls.lock() {
            recording.reading(Party::Client(self.number), absolute_ns.load(Ordering::Relaxed), now);
        }
        Ok(now)
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        let (sender, rung) = oneshot::channel();
        self.outbox.lock().push(Errand::Sleep(duration, sender));
        rung.map(|_| ()).boxed()
    }
}

struct Wake {
    task: usize,
    ready: Arc<Mutex<VecDeque<usize>>>,
}

impl ArcWake for Wake {
    fn wake_by_ref(arc_self: &Arc<Self>) {
        arc_self.ready.lock().push_back(arc_self.task);
    }
}

/// A set of tasks, polled in the order in which they were woken.
#[derive(Default)]
pub struct Executor {
    tasks: BTreeMap<usize, BoxFuture<'static, ()>>,
    ready: Arc<Mutex<VecDeque<usize>>>,
    next: usize,
}

impl Executor {
    /// Adds a task.
    pub fn spawn(&mut self, task: BoxFuture<'static, ()>) {
        self.tasks.insert(self.next, task);
        self.ready.lock().push_back(self.next);
        self.next += 1;
    }

    /// Polls until no task is ready.
    pub fn run_ready(&mut self) {
        loop {
            let Some(id) = self.ready.lock().pop_front() else { return };
            let Some(task) = self.tasks.get_mut(&id) else { continue };
            let waker = waker(Arc::new(Wake { task: id, ready: self.ready.clone() }));
            if let Poll::Ready(()) = task.poll_unpin(&mut Context::from_waker(&waker)) {
                self.tasks.remove(&id);
            }
        }
    }

    /// The number of unfinished tasks.
    pub fn unfinished(&self) -> usize {
        self.tasks.len()
    }
}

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
use proto::request::{Members, Reply, Request};
use proto::terms::Call;
use proto::universe::Descriptor;
use proto::{Error, GroupId, NodeId};
use spanserver::Levels;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;
use truetime::{Interval, TrueTime};
use txn::client::{ClientClock, Transport};

/// The channel on which a client receives the answer to a request.
pub type Answer = oneshot::Sender<Result<Reply, Error>>;

/// The channel on which a node answers an [`Order`] with its format levels.
pub type LevelsAnswer = oneshot::Sender<Result<Levels, Error>>;

/// Requests from clients to the world. The world collects them each time it has polled the clients.
#[derive(Default)]
pub struct Wishes {
    /// Requests to nodes, each with the channel for its answer, or `None` if the answer is ignored.
    pub calls: Vec<(NodeId, Request, Option<Answer>)>,
    /// Timers, each with its duration and the channel to notify when it fires.
    pub sleeps: Vec<(Duration, oneshot::Sender<()>)>,
    /// Disks to damage, unless a group would lose data. The answer says whether a disk was damaged.
    pub damage: Vec<(NodeId, Damage, oneshot::Sender<bool>)>,
    /// Groups to create, each with its first member. The answer says whether that node received the
    /// message.
    pub groups: Vec<(GroupId, NodeId, oneshot::Sender<bool>)>,
    /// Upgrade orders, each with its target node and the channel for its answer.
    pub orders: Vec<(NodeId, Order, LevelsAnswer)>,
    /// Tasks spawned by clients.
    pub tasks: Vec<BoxFuture<'static, ()>>,
    /// The number of clients that died.
    pub deaths: u64,
}

/// More state that clients and the world share. It is not part of [`Wishes`], because that
/// released struct cannot get new fields.
#[derive(Default)]
pub(crate) struct Calls {
    /// The requests with terms (X14) that the world has not collected yet, each with its client.
    pub sent: Vec<(u32, NodeId, Call, Option<Answer>)>,
    /// The client of each request in [`Wishes::calls`].
    pub senders: Vec<u32>,
    /// The members of the groups. Empty if they may change.
    pub replicas: Replicas,
    /// `None` unless the world records.
    pub recording: Option<Recording>,
    pub absolute_ns: Arc<AtomicU64>,
    /// The nodes whose programs read terms.
    pub accepting: BTreeSet<NodeId>,
}

/// A client's connection to the world, which provides its transport and its clock.
#[derive(Clone)]
pub struct ClientPort {
    pub(crate) wishes: Arc<Mutex<Wishes>>,
    pub(crate) calls: Arc<Mutex<Calls>>,
    /// The number that the world has given to the client.
    #[doc(hidden)]
    pub number: u32,
    nodes: Vec<NodeId>,
    clock: TrueTime,
    /// Whether the client's process is alive. All clones of the port belong to this process.
    pub(crate) life: Arc<Mutex<Life>>,
}

impl ClientPort {
    /// Creates a port with its own clock.
    pub fn new(wishes: Arc<Mutex<Wishes>>, nodes: Vec<NodeId>, clock: TrueTime) -> ClientPort {
        ClientPort { wishes, calls: Arc::default(), number: 0, nodes, clock, life: Arc::default() }
    }

    /// Spawns a task.
    pub fn spawn(&self, task: BoxFuture<'static, ()>) {
        self.wishes.lock().tasks.push(task);
    }

    /// Damages a node's disk, unless a group would lose data. Returns whether the disk was damaged.
    pub async fn damage(&self, node: NodeId, what: Damage) -> bool {
        let (sender, done) = oneshot::channel();
        self.wishes.lock().damage.push((node, what, sender));
        done.await.unwrap_or(false)
    }

    /// Tells a node that it is the first member of a group. Returns whether the node is running and
    /// received the message.
    pub async fn found(&self, group: GroupId, founder: NodeId) -> bool {
        let (sender, done) = oneshot::channel();
        self.wishes.lock().groups.push((group, founder, sender));
        done.await.unwrap_or(false)
    }

    fn post(&self, node: NodeId, request: Request, answer: Option<Answer>) {
        self.wishes.lock().calls.push((node, request, answer));
        self.calls.lock().senders.push(self.number);
    }

    /// Sends a request by calling `post`, unless the process is dead, and waits for the answer.
    fn ask(&self, post: impl FnOnce(Answer)) -> BoxFuture<'static, Result<Reply, Error>> {
        let (sender, answer) = oneshot::channel();
        if self.life.lock().goes_on() {
            post(sender);
        }
        let life = self.life.clone();
        // A dropped sender means that the message was lost. The future then never completes, and
        // the client's router times out.
        async move {
            match answer.await {
                Ok(answer) if life.lock().goes_on() => answer,
                Ok(_) | Err(_) => futures::future::pending().await,
            }
        }
        .boxed()
    }
}

impl Transport for ClientPort {
    fn call(&self, node: NodeId, request: Request) -> BoxFuture<'static, Result<Reply, Error>> {
        self.ask(|sender| self.post(node, request, Some(sender)))
    }

    fn accepts_terms(&self, node: NodeId) -> bool {
        self.calls.lock().accepting.contains(&node)
    }

    fn send(&self, node: NodeId, call: Call) -> BoxFuture<'static, Option<Result<Reply, Error>>> {
        self.ask(|sender| self.calls.lock().sent.push((self.number, node, call, Some(sender))))
            .map(Some)
            .boxed()
    }

    fn cast(&self, node: NodeId, request: Request) {
        if !self.life.lock().goes_on() {
            return;
        }
        self.post(node, request, None);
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
        self.wishes.lock().sleeps.push((duration, sender));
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

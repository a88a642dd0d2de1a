//! A simulated machine: a server, its disk and its clock.

use crate::crash_points::Point;
use crate::disturbances::Disturbance;
use crate::effects::Effect;
use crate::surroundings::OpenClock;
use crate::surroundings::Party;
#[cfg(not(target_family = "wasm"))]
use crate::timekeeping::NodeTime;
use proto::operation::Call;
use proto::request::Reply;
use proto::{Error, GroupId, NodeId};
use spanserver::storage::{Memory, WriteOp};
use spanserver::{Envelope, Input, Levels, Pins, Server};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use truetime::daemon::{Ask, MasterKind};
use truetime::providers::Simulated;
use truetime::{Timestamp, TrueTime};
use txn::server::{ReadJob, RequestId, Scan};

use crate::tally::Fault;
use futures::channel::oneshot;

/// An event in the world.
pub(crate) enum Action {
    Deliver {
        to: NodeId,
        from: NodeId,
        envelope: Envelope,
    },
    Request {
        to: NodeId,
        id: RequestId,
        call: Call,
    },
    Reply {
        id: RequestId,
        answer: Result<Reply, Error>,
    },
    DiskDone {
        node: NodeId,
        life: u32,
        batch: u64,
    },
    Read {
        node: NodeId,
        life: u32,
        group: GroupId,
        job: ReadJob,
    },
    Scan {
        node: NodeId,
        life: u32,
        group: GroupId,
        scan: Scan,
    },
    Come {
        node: NodeId,
        life: u32,
        input: Input,
    },
    Wake {
        node: NodeId,
        life: u32,
    },
    /// All nodes learn the members of each group.
    Map,
    /// A node removes old versions, using the horizon that its server reported at the previous
    /// `Collect` event.
    Collect {
        node: NodeId,
        life: u32,
    },
    /// A pause ends. `effects` holds the remaining effects of the interrupted step.
    Resume {
        node: NodeId,
        life: u32,
        effects: VecDeque<Effect>,
    },
    Timer(oneshot::Sender<()>),
    Restart {
        node: NodeId,
    },
    /// A process exits after being told to give up leadership.
    End {
        node: NodeId,
        life: u32,
    },
    Reconnect {
        from: NodeId,
        to: NodeId,
    },
    Part {
        side: Vec<NodeId>,
        for_ns: u64,
    },
    Join {
        partition: u64,
    },
    /// A time daemon runs a step.
    Keep {
        node: NodeId,
    },
    AskMaster {
        node: NodeId,
        ask: Ask,
    },
    HearMaster {
        node: NodeId,
        ask: Ask,
        kind: MasterKind,
        content: (u64, u64),
    },
    /// A clock regains its bound.
    ClockBack {
        node: NodeId,
    },
    Fault(Fault),
    /// The servers learn which disks are full or busy.
    LookAtDisks,
    /// An event of cluster time.
    Fleet(Party, crate::keepers::Event),
    /// An event of a world with sick servers, and the process that handles it.
    Sick(Option<NodeId>, crate::sickness::Event),
}

impl Action {
    /// Returns the node whose process handles this event. The event is delayed while that process
    /// is paused. `None` means that pauses do not delay the event.
    pub fn process(&self) -> Option<NodeId> {
        match self {
            Action::Deliver { to, .. } | Action::Request { to, .. } => Some(*to),
            Action::DiskDone { node, .. }
            | Action::Read { node, .. }
            | Action::Scan { node, .. }
            | Action::Come { node, .. }
            | Action::Collect { node, .. }
            | Action::Wake { node, .. }
            | Action::Fleet(Party::Server(node), _) => Some(*node),
            Action::Sick(process, _) => *process,
            _ => None,
        }
    }
}

/// A pending fault, which hits the process once it has carried out `effects` more step effects.
pub(crate) struct PendingFault {
    pub effects: u32,
    pub disturbance: Disturbance,
    /// The point in a commit at which the fault hits, or `None` if the fault is not tied to a
    /// commit.
    pub point: Option<Point>,
}

/// A simulated machine: a server, its disk and its clock.
pub(crate) struct SimNode {
    pub engine: Arc<Memory>,
    /// The handle used to change the simulated clock's error.
    pub skew: Simulated,
    /// The time daemon that maintains the clock's bound. If `None`, the clock follows `skew`.
    #[cfg(not(target_family = "wasm"))]
    pub node_time: Option<NodeTime>,
    /// A laboratory's clock, which replaces `skew` and `node_time`.
    pub open_clock: Option<OpenClock>,
    /// The clock, as the process reads it.
    pub clock: TrueTime,
    /// The format levels of the installed program and the data folder. A new process starts with
    /// these levels.
    pub levels: Levels,
    /// The running server, or `None` while the process is down.
    pub server: Option<Server>,
    pub pins: Pins,
    /// The oldest timestamp whose versions the server still needs (its horizon), as last reported.
    pub needed_from: Option<Timestamp>,
    /// The number of restarts. Events that were scheduled for an earlier incarnation of the process
    /// are ignored.
    pub life: u32,
    /// Batches that are not on disk yet, oldest first.
    pub writing: VecDeque<(u64, Vec<WriteOp>)>,
    /// The messages that the log writer sends after each batch (P11).
    pub held: BTreeMap<u64, Vec<(NodeId, Envelope)>>,
    /// The sync schedule.
    pub syncs: Syncs,
    /// The time until which syncs are slow.
    pub slow_until_ns: u64,
    pub wake_ns: u64,
    /// Results of disk writes and reads that arrived while the clock had no bound (T5), oldest
    /// first.
    pub deferred: Vec<Input>,
    /// Whether the clock has been found to be broken since the previous step.
    pub clock_was_wrong: bool,
    /// The events that have arrived during a pause. `None` if the process is not paused.
    pub stalled: Option<Vec<Action>>,
    pub pending_fault: Option<PendingFault>,
}

impl SimNode {
    pub fn new(engine: Arc<Memory>, skew: Simulated, levels: Levels) -> SimNode {
        SimNode {
            engine,
            clock: TrueTime::new(skew.clone()),
            #[cfg(not(target_family = "wasm"))]
            node_time: None,
            open_clock: None,
            skew,
            levels,
            server: None,
            pins: Pins::default(),
            needed_from: None,
            life: 0,
            writing: VecDeque::new(),
            held: BTreeMap::new(),
            syncs: Syncs::default(),
            slow_until_ns: 0,
            wake_ns: u64::MAX,
            deferred: Vec::new(),
            clock_was_wrong: false,
            stalled: None,
            pending_fault: None,
        }
    }

    /// Terminates the process and discards its in-memory state.
    pub fn stop(&mut self) {
        self.server = None;
        self.clock = match &self.open_clock {
            Some(open) => open(),
            #[cfg(not(target_family = "wasm"))]
            None if let Some(node_time) = &mut self.node_time => {
                node_time.restart();
                node_time.clock()
            }
            None => TrueTime::new(self.skew.clone()),
        };
        self.pins = Pins::default();
        self.needed_from = None;
        self.life += 1;
        self.writing.clear();
        self.held.clear();
        self.syncs = Syncs::default();
        self.wake_ns = u64::MAX;
        self.deferred.clear();
        self.clock_was_wrong = false;
        self.stalled = None;
        self.pending_fault = None;
    }

    /// Counts an effect that the process is about to carry out. Returns the pending fault if it is
    /// due before this effect.
    pub fn take_due_fault(&mut self) -> Option<PendingFault> {
        match &mut self.pending_fault {
            Some(pending_fault) if pending_fault.effects > 0 => {
                pending_fault.effects -= 1;
                None
            }
            _ => self.pending_fault.take(),
        }
    }
}

/// A disk's sync schedule. As in the log writer (P5), only one sync runs at a time, and the next
/// sync covers all batches that arrive during the current one.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Syncs {
    /// When the current or most recent sync finishes, in nanoseconds.
    ends_ns: u64,
    /// When the next sync will finish, if any batches are waiting for one.
    next_ns: Option<u64>,
}

impl Syncs {
    /// Queues a new batch and returns the time at which it will be on disk. If the batch needs a
    /// new sync, that sync takes `sync_ns`.
    pub fn take(&mut self, now_ns: u64, sync_ns: u64) -> u64 {
        if now_ns >= self.ends_ns
            && let Some(next_ns) = self.next_ns.take()
        {
            self.ends_ns = next_ns;
        }
        if now_ns >= self.ends_ns {
            self.ends_ns = now_ns + sync_ns;
            return self.ends_ns;
        }
        let ends_ns = self.ends_ns;
        *self.next_ns.get_or_insert(ends_ns + sync_ns)
    }
}

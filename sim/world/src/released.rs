//! What released programs use to drive simulated clients themselves, and their list of faults.

use crate::executor::{Answer, ClientPort, Errand, LevelsAnswer, Outbox};
use crate::faults::Damage;
use crate::plants::{DETECTORS, Detector};
use crate::scenario::Scenario;
use crate::upgrade::machines::Order;
use futures::channel::oneshot;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::plant::Plant;
use proto::request::Request;
use proto::{GroupId, NodeId};
use std::sync::Arc;
use std::time::Duration;
use truetime::TrueTime;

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

impl Outbox for Mutex<Wishes> {
    fn push(&self, errand: Errand) {
        let mut wishes = self.lock();
        match errand {
            // Without a world, no node accepts terms.
            Errand::Call(_, node, call, answer) => {
                wishes.calls.extend(call.into_request().map(|request| (node, request, answer)));
            }
            Errand::Sleep(duration, bell) => wishes.sleeps.push((duration, bell)),
            Errand::Damage(node, damage, answer) => wishes.damage.push((node, damage, answer)),
            Errand::Found(group, node, answer) => wishes.groups.push((group, node, answer)),
            Errand::Order(node, order, answer) => wishes.orders.push((node, order, answer)),
            Errand::Spawn(task) => wishes.tasks.push(task),
            Errand::Death => wishes.deaths += 1,
        }
    }
}

impl ClientPort {
    /// Creates a port with its own clock.
    pub fn new(wishes: Arc<Mutex<Wishes>>, nodes: Vec<NodeId>, clock: TrueTime) -> ClientPort {
        ClientPort::to(wishes, nodes, clock)
    }
}

/// Formats a client's request.
pub fn request(request: &Request) -> String {
    crate::trace::operation(&request.body.clone().into())
}

/// A planted fault and the checker that must detect it.
#[derive(Clone, Copy, Debug)]
pub struct Control {
    /// The planted fault.
    pub plant: Plant,
    /// The rule that the fault breaks.
    pub rule: &'static str,
    /// The scenario that exposes the fault.
    pub scenario: Scenario,
    /// The checker that must detect the fault.
    pub checker: &'static str,
    /// Whether to ignore all other checkers. This is needed when a checker that sees server state
    /// would otherwise detect the fault first.
    pub alone: bool,
}

/// The controls, one for each planted fault.
pub const CONTROLS: [Control; Plant::ALL.len()] = {
    let mut controls = [control(DETECTORS[0]); Plant::ALL.len()];
    let mut index = 1;
    while index < controls.len() {
        controls[index] = control(DETECTORS[index]);
        index += 1;
    }
    controls
};

const fn control(detector: Detector) -> Control {
    let Detector { fault, scenario, checker, alone } = detector;
    Control { plant: Plant::of(fault), rule: fault.rule(), scenario, checker, alone }
}

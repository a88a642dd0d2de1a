//! What released programs use to drive simulated clients themselves.

use crate::executor::{Answer, ClientPort, Errand, LevelsAnswer, Outbox};
use crate::faults::Damage;
use crate::upgrade::machines::Order;
use futures::channel::oneshot;
use futures::future::BoxFuture;
use parking_lot::Mutex;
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

//! Connects one of the program's processes to the world by providing a client's transport and
//! clock. The connection records what the client reads and when its transactions begin and end.

use super::notes::Notes;
use crate::executor::ClientPort;
use crate::workloads::mortal::Death;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::operation::{Call, Operation};
use proto::request::Reply;
use proto::universe::Descriptor;
use proto::{Error, GroupId, NodeId};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use truetime::Interval;
use txn::client::ClientClock;
use txn::client::network::{Network, Sent};

/// The transport and clock for one of the program's processes.
#[derive(Clone)]
pub struct Port {
    number: u32,
    port: ClientPort,
    absolute_ns: Arc<AtomicU64>,
    notes: Arc<Mutex<Notes>>,
}

impl Port {
    pub(super) fn new(
        number: u32,
        port: ClientPort,
        absolute_ns: Arc<AtomicU64>,
        notes: Arc<Mutex<Notes>>,
    ) -> Port {
        Port { number, port, absolute_ns, notes }
    }

    /// The process number, starting at 1.
    pub fn number(&self) -> u32 {
        self.number
    }

    /// Runs `work`, unless the process dies first, after so many messages.
    pub async fn until_death<T>(
        &self,
        messages: u32,
        death: Death,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        self.port.until_death(messages, death, work).await
    }

    /// Records a request. Returns the function that records its reply.
    fn note(&self, operation: Operation) -> impl FnOnce(&Reply) + use<> {
        let number = self.number;
        let absolute_ns = self.absolute_ns.clone();
        let notes = self.notes.clone();
        notes.lock().asked(number, &operation, absolute_ns.load(Ordering::Relaxed));
        move |reply: &Reply| {
            let now_ns = absolute_ns.load(Ordering::Relaxed);
            notes.lock().answered(number, &operation, &reply.body, now_ns);
        }
    }
}

impl Network for Port {
    fn send(&self, node: NodeId, call: Call) -> Sent {
        let answered = self.note(call.operation.clone());
        self.port.send(node, call).map(|answer| Some(answer?.inspect(answered))).boxed()
    }

    fn post(&self, node: NodeId, call: Call) {
        self.port.post(node, call);
    }

    fn sizes(&self) -> txn::sizes::Sizes {
        self.port.sizes()
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.port.nodes()
    }

    fn locate(&self, group: GroupId) -> Option<Descriptor> {
        self.port.locate(group)
    }
}

impl ClientClock for Port {
    fn now(&self) -> Result<Interval, Error> {
        let now = self.port.now()?;
        let absolute_ns = self.absolute_ns.load(Ordering::Relaxed);
        self.notes.lock().clock_read(self.number, now.latest(), absolute_ns);
        Ok(now)
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.port.sleep(duration)
    }
}

//! Connects one of the program's processes to the world by providing a client's transport and
//! clock. The connection records what the client reads and when its transactions begin and end.

use super::notes::Notes;
use crate::executor::ClientPort;
use crate::workloads::mortal::Death;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::request::{Reply, Request};
use proto::terms::{Call, Terms};
use proto::universe::Descriptor;
use proto::{Error, GroupId, NodeId};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use truetime::Interval;
use txn::client::{ClientClock, Transport};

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
    #[doc(hidden)]
    pub async fn until_death<T>(
        &self,
        messages: u32,
        death: Death,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        self.port.until_death(messages, death, work).await
    }

    /// Records a request. Returns the function that records its reply.
    fn note(&self, request: &Request, terms: Terms) -> impl FnOnce(&Reply) + use<> {
        let number = self.number;
        let body = request.body.clone();
        let absolute_ns = self.absolute_ns.clone();
        let notes = self.notes.clone();
        notes.lock().asked(number, &body, absolute_ns.load(Ordering::Relaxed));
        move |reply: &Reply| {
            let now_ns = absolute_ns.load(Ordering::Relaxed);
            notes.lock().answered(number, &body, &terms, &reply.body, now_ns);
        }
    }
}

impl Transport for Port {
    fn call(&self, node: NodeId, request: Request) -> BoxFuture<'static, Result<Reply, Error>> {
        let answered = self.note(&request, Terms::default());
        self.port.call(node, request).map(|answer| answer.inspect(answered)).boxed()
    }

    fn accepts_terms(&self, node: NodeId) -> bool {
        self.port.accepts_terms(node)
    }

    fn send(&self, node: NodeId, call: Call) -> BoxFuture<'static, Option<Result<Reply, Error>>> {
        // If the terms are invalid, the server refuses them, so there is no reply to record.
        let terms = Terms::of(&call.base().body, call.extras().to_vec());
        let answered = self.note(call.base(), terms.unwrap_or_default());
        self.port.send(node, call).map(|answer| Some(answer?.inspect(answered))).boxed()
    }

    fn cast(&self, node: NodeId, request: Request) {
        self.port.cast(node, request);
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

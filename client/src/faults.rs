//! Injects faults into individual commits, so that retry tests do not depend on luck or sleeps.

use futures::FutureExt;
use parking_lot::Mutex;
use proto::layout::ROOT_PREFIX;
use proto::operation::{Call, Commit, Operation};
use proto::request::{Found, Outcome, Receipt, Reply, ReplyBody};
use proto::universe::Descriptor;
use proto::{Error, GroupId, NodeId, TxnId, root_rows};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use truetime::Timestamp;
use txn::client::ClientClock;
use txn::client::network::{Network, Sent};
use txn::direct::DirectRead;

/// The reason given in errors caused by injected faults.
const REQUESTED: &str = "the program has requested this fault";
const CLOSED: &str = "the universe is closed; keep its `Db` or `Universe` while it is in use";

/// Injects faults into a program's upcoming commits. A commit can be aborted, or its answer can be
/// lost or delayed. Clones share the queue of requested faults.
///
/// Only commits that write table rows are affected. This includes statements outside an explicit
/// transaction, and the internal transaction that reserves sequence numbers.
#[derive(Clone, Default)]
pub struct Faults {
    requests: Arc<Mutex<Requests>>,
    is_closed: Arc<AtomicBool>,
}

#[derive(Default)]
struct Requests {
    /// The faults queued for upcoming commits.
    next: VecDeque<Fault>,
    /// The faults assigned to commits that have started. If a client retries the request, it must
    /// get the same fault again.
    begun: BTreeMap<TxnId, Fault>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Abort,
    LoseOutcome,
    Delay(Duration),
    /// A delay that has begun. A repeated request waits for its rest.
    DelayUntil(Timestamp),
}

impl Faults {
    /// Aborts the next commit. [`Database::run`](sql::Database::run) then calls its closure again.
    pub fn abort_next_commit(&self) {
        self.request(Fault::Abort);
    }

    /// Drops the response to the next commit. The commit takes effect, but the program gets the
    /// error [`OutcomeUnknown`](sql::ErrorKind::OutcomeUnknown).
    pub fn lose_next_outcome(&self) {
        self.request(Fault::LoseOutcome);
    }

    /// Delays the response to the next commit.
    pub fn delay_next_commit(&self, by: Duration) {
        self.request(Fault::Delay(by));
    }

    /// Makes all further requests fail. Clients would otherwise search for a leader until they time
    /// out.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
    }

    fn request(&self, fault: Fault) {
        self.requests.lock().next.push_back(fault);
    }

    /// If a request belongs to a commit with a fault, returns the transaction and the fault. A new
    /// commit takes the next fault from the queue.
    fn of(&self, operation: &Operation) -> Option<(TxnId, Fault)> {
        match operation {
            Operation::Commit(Commit { txn, writes, .. }) => {
                if writes.rows.iter().all(|write| is_internal(&write.key)) {
                    return None;
                }
                let Requests { next, begun } = &mut *self.requests.lock();
                if !begun.contains_key(txn) {
                    begun.insert(*txn, next.pop_front()?);
                }
                Some((*txn, begun[txn]))
            }
            Operation::Resolve { txn, .. } => {
                let fault = self.requests.lock().begun.get(txn).copied();
                let lasts =
                    |fault: &Fault| matches!(fault, Fault::LoseOutcome | Fault::DelayUntil(_));
                fault.filter(lasts).map(|fault| (*txn, fault))
            }
            _ => None,
        }
    }

    fn done(&self, txn: TxnId) {
        self.requests.lock().begun.remove(&txn);
    }

    /// Requeues the fault assigned to `txn` for the next commit, because `txn` was aborted for
    /// another reason.
    fn put_back(&self, txn: TxnId) {
        let Requests { next, begun } = &mut *self.requests.lock();
        if let Some(fault) = begun.remove(&txn) {
            next.push_front(fault);
        }
    }
}

/// Whether a key is in the root group, or holds a sample, which a background task writes at any time.
fn is_internal(key: &[u8]) -> bool {
    let samples = sql::Prefix::of(key).key(&root_rows::key(root_rows::SAMPLE, b""));
    key.starts_with(&ROOT_PREFIX) || key.starts_with(&samples)
}

/// A transport wrapper that injects the requested faults.
pub(crate) struct Faulty<T> {
    inner: T,
    clock: Arc<dyn ClientClock>,
    faults: Faults,
}

impl<T: Network> Faulty<T> {
    /// Wraps a transport to inject faults. `clock` is used to time delays.
    pub fn new(inner: T, clock: Arc<dyn ClientClock>, faults: Faults) -> Faulty<T> {
        Faulty { inner, clock, faults }
    }

    /// Aborts a commit instead of sending it. The coordinator logs the abort, and tells the other
    /// groups.
    fn abort(&self, txn: TxnId, node: NodeId, call: Call) -> Sent {
        let group = call.group;
        let faults = self.faults.clone();
        let answer = self
            .inner
            .send(node, Call { operation: Operation::Resolve { txn, cancels: false }, ..call });
        async move {
            match answer.await {
                Some(Ok(Reply { ballot, body: ReplyBody::Outcome(outcome) })) => {
                    faults.done(txn);
                    Some(match outcome {
                        Outcome::Aborted => Err(Error::aborted(REQUESTED)),
                        Outcome::Committed(at) => {
                            let receipt = Receipt::plain(at, group);
                            Ok(Reply { ballot, body: ReplyBody::Committed(receipt) })
                        }
                    })
                }
                other => other, // the client retries the request
            }
        }
        .boxed()
    }

    /// Sends a commit, and delays or drops the response if the commit takes effect.
    fn commit(&self, txn: TxnId, fault: Fault, node: NodeId, call: Call) -> Sent {
        let answer = self.inner.send(node, call);
        let faults = self.faults.clone();
        let clock = self.clock.clone();
        async move {
            let answer = answer.await;
            match (&answer, fault) {
                (Some(Ok(_)), Fault::Delay(by)) => {
                    if let Ok(now) = clock.now() {
                        let until = Fault::DelayUntil(now.latest().plus(by));
                        faults.requests.lock().begun.insert(txn, until);
                    }
                    clock.sleep(by).await;
                    faults.done(txn);
                }
                (_, Fault::DelayUntil(end)) => {
                    clock
                        .sleep(clock.now().map_or(Duration::ZERO, |now| end.since(now.latest())))
                        .await;
                    faults.done(txn);
                }
                (Some(Ok(_)), _) => return Some(Err(Error::DeadlineExceeded(REQUESTED.into()))),
                (Some(Err(Error::Aborted { .. })), _) => faults.put_back(txn),
                _ => {}
            }
            answer
        }
        .boxed()
    }
}

impl<T: Network> Network for Faulty<T> {
    fn send(&self, node: NodeId, call: Call) -> Sent {
        if self.faults.is_closed.load(Ordering::Relaxed) {
            let error = match call.operation {
                // An earlier request for this commit may have arrived, so its outcome is unknown.
                Operation::Commit(_) => Error::DeadlineExceeded(CLOSED.into()),
                _ => Error::FailedPrecondition(CLOSED.into()),
            };
            return tokio::task::yield_now().map(|()| Some(Err(error))).boxed();
        }
        match (self.faults.of(&call.operation), &call.operation) {
            (None, _) => self.inner.send(node, call),
            (Some((txn, Fault::Abort)), _) => self.abort(txn, node, call),
            (Some((txn, Fault::LoseOutcome)), Operation::Resolve { .. }) => {
                self.faults.done(txn);
                // The client is trying to resolve a commit whose answer was lost. Return an error
                // that stops its retries, so that the outcome stays unknown.
                async { Some(Err(Error::InvalidArgument(REQUESTED.into()))) }.boxed()
            }
            (Some((txn, fault)), _) => self.commit(txn, fault, node, call),
        }
    }

    fn reads_directly(&self) -> bool {
        self.inner.reads_directly() && !self.faults.is_closed.load(Ordering::Relaxed)
    }

    fn try_read(&self, node: NodeId, read: DirectRead<'_>) -> Option<Found> {
        self.inner.try_read(node, read)
    }

    fn post(&self, node: NodeId, call: Call) {
        self.inner.post(node, call);
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.inner.nodes()
    }

    fn local(&self) -> Option<NodeId> {
        self.inner.local()
    }

    fn zone(&self, node: NodeId) -> Option<String> {
        self.inner.zone(node)
    }

    fn locate(&self, group: GroupId) -> Option<Descriptor> {
        self.inner.locate(group)
    }

    fn sizes(&self) -> txn::sizes::Sizes {
        self.inner.sizes()
    }

    fn lost(&self) {
        self.inner.lost();
    }
}

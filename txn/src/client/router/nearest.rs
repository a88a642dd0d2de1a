//! Reads that any replica may serve (R1, R4). The nearest replica is asked first, and another one
//! if it is slow.
//!
//! ```text
//!   nearest ──► slow: ask the next one too ──► use the first answer
//!      │
//!      └─► refuses, lags, has no clock bound ──► ask the next one … ──► the leader
//! ```
//!
//! A strong read goes to the leader first, because a follower would have to ask the leader before
//! it could reply (R2). Every reply contains the leader's ballot, which identifies the leader's
//! node. A stale ballot is harmless (X12), because any replica replies correctly and an
//! unresponsive leader is no longer tried first.
//!
//! If the leader is far, a near replica comes first instead. It asks the leader once, and then
//! serves all further reads of the snapshot.

use super::{Leader, Limits, Router, Served};
use futures::FutureExt;
use futures::future::{self, BoxFuture, Either};
use proto::operation::{Call, Operation};
use proto::request::Reply;
use proto::{Ballot, Error, GroupId, NodeId};
use std::collections::VecDeque;
use std::pin::pin;
use std::time::Duration;
use truetime::Timestamp;

/// The maximum number of extra nodes that one read tries when the earlier ones are slow.
const HEDGES_MAX: u32 = 2;
/// The interval at which a leader tells its followers the newest timestamp at which they may serve
/// reads (R2).
const TOLD_EVERY: Duration = Duration::from_millis(100);

/// A node that has been sent the request but has not replied.
struct Asked {
    node: NodeId,
    since: Timestamp,
}

/// A node's reply, or `None` if it did not reply in time.
type Answer = (NodeId, Option<Served>);

/// A read in progress, which may be sent to several nodes.
struct HedgedRead<'a> {
    router: &'a Router,
    group: GroupId,
    operation: Operation,
    give_up: Timestamp,
    /// The nodes not tried yet, nearest first.
    rest: VecDeque<NodeId>,
    asked: Vec<Asked>,
    calls: Vec<BoxFuture<'a, Answer>>,
    hedges: u32,
    refusal: Option<Box<Error>>,
}

/// A request that none of the asked replicas has served.
pub(super) struct Unserved {
    operation: Operation,
    /// The last refusal of one of them.
    pub refusal: Option<Box<Error>>,
}

impl Router {
    /// Like [`call_replicas`](Router::call_replicas), for a strong read at timestamp `at`. The leader
    /// is asked first, unless the timestamp is old enough for followers to serve the read without
    /// asking the leader.
    ///
    /// # Errors
    /// The same as for [`call`](Router::call).
    pub(crate) async fn ask_strong(
        &self,
        group: GroupId,
        operation: Operation,
        at: Timestamp,
        limits: Limits,
    ) -> Result<Reply, Error> {
        self.call_replicas(group, operation, Some(at), limits).await
    }

    /// Tries a group's nearest replica first, then the others, and at last the leader. Use this only
    /// for requests that any replica can serve and that are safe to resend. `strong_at` is the
    /// timestamp of a strong read.
    pub(crate) fn call_replicas(
        &self,
        group: GroupId,
        operation: Operation,
        strong_at: Option<Timestamp>,
        limits: Limits,
    ) -> impl Future<Output = Served> {
        self.call_first(None, group, operation, strong_at, limits)
    }

    /// The replica of a group in this process, unless it leads.
    pub(crate) fn local_follower(&self, group: GroupId) -> Option<NodeId> {
        let leader = self.known_leader(group)?;
        self.transport.local().filter(|own| *own != leader && self.replicas(group).contains(own))
    }

    /// Like [`call_replicas`](Self::call_replicas), but begins with the `preferred` replica.
    pub(crate) async fn call_first(
        &self,
        preferred: Option<NodeId>,
        group: GroupId,
        operation: Operation,
        strong_at: Option<Timestamp>,
        limits: Limits,
    ) -> Served {
        let now = self.clock.now()?;
        let give_up = limits.give_up_at(now)?;
        let nodes = self.replicas(group);
        let leader = self.known_leader(group);
        let is_recent = strong_at.is_some_and(|at| now.latest().since(at) < TOLD_EVERY);
        let near = preferred.or_else(|| self.much_nearer(leader?, &nodes));
        let first = near.or_else(|| if is_recent { leader } else { self.neighbour(&nodes) });
        let rest = {
            let mut distances = self.distances.lock();
            distances.earn();
            distances.order(group, nodes, first, self.transport.local(), now.latest())
        };
        let read = HedgedRead::new(self, group, operation, rest, give_up);
        let found =
            match future::select(pin!(self.survey(group, now.latest())), pin!(read.run())).await {
                Either::Left(((), read)) => read.await,
                Either::Right((found, _)) => found,
            };
        match found? {
            Ok(reply) => Ok(reply),
            Err(Unserved { operation, .. }) => {
                self.call_within(group, operation, None, limits).await
            }
        }
    }

    /// Tries only these replicas, the nearest first.
    pub(super) async fn ask_among(
        &self,
        group: GroupId,
        operation: &Operation,
        nodes: &[NodeId],
        give_up: Timestamp,
    ) -> Result<Result<Reply, Unserved>, Error> {
        let (local, now) = (self.transport.local(), self.clock.now()?.latest());
        let nodes = self.distances.lock().order(group, nodes.to_vec(), None, local, now);
        HedgedRead::new(self, group, operation.clone(), nodes, give_up).run().await
    }

    /// Records the leader's ballot as reported by a replica. An older ballot is ignored, because
    /// the replica may be lagging.
    fn heard(&self, group: GroupId, ballot: Ballot) {
        let mut leaders = self.leaders.lock();
        let known = leaders.get(&group).and_then(|leader| leader.ballot).unwrap_or_default();
        if ballot > known {
            leaders.insert(group, Leader { node: ballot.node, ballot: Some(ballot) });
        }
    }
}

impl<'a> HedgedRead<'a> {
    fn new(
        router: &'a Router,
        group: GroupId,
        operation: Operation,
        nodes: Vec<NodeId>,
        give_up: Timestamp,
    ) -> HedgedRead<'a> {
        let (asked, calls) = (Vec::new(), Vec::new());
        HedgedRead {
            router,
            group,
            operation,
            give_up,
            rest: nodes.into(),
            asked,
            calls,
            hedges: 0,
            refusal: None,
        }
    }

    /// Returns the first usable answer, or an error that every replica would give. If no replica
    /// can answer, returns the request, so that the caller sends it to the leader.
    async fn run(mut self) -> Result<Result<Reply, Unserved>, Error> {
        self.ask_next()?;
        while !self.calls.is_empty() {
            let hedge_after = self.hedge_after();
            let sleep = self.router.clock.sleep(hedge_after.unwrap_or(self.router.attempt));
            let answers = future::select_all(std::mem::take(&mut self.calls));
            let (node, answer) = match future::select(answers, sleep).await {
                Either::Left(((answer, _, calls), _)) => {
                    self.calls = calls;
                    answer
                }
                Either::Right((_, answers)) => {
                    self.calls = answers.into_inner();
                    if hedge_after.is_some() && self.router.distances.lock().spend() {
                        self.hedges += 1;
                        self.ask_next()?;
                    } else {
                        self.hedges = HEDGES_MAX; // no more hedged requests for this read
                    }
                    continue;
                }
            };
            match answer {
                Some(Ok(reply)) => {
                    // Ignore a clock error while recording the round trip, because the reply is
                    // valid anyway.
                    let _ = self.learn(node, Some(&reply));
                    self.router.heard(self.group, reply.ballot);
                    return Ok(Ok(reply));
                }
                Some(Err(Error::StaleRoute { descriptor: Some(descriptor) })) => {
                    // The group has moved to other replicas. Record them, and let the caller send
                    // the request to the leader.
                    self.router.reroute(*descriptor);
                    return Ok(Err(Unserved { operation: self.operation, refusal: None }));
                }
                Some(Err(Error::Moved { fragment: Some(fragment) }))
                    if self.router.placement.learn(&fragment) =>
                {
                    // The caller asks again for each moved range, and must not wait for the same
                    // silent node each time.
                    self.learn(node, None)?;
                    return Err(Error::Moved { fragment: Some(fragment) });
                }
                Some(Err(error)) if is_elsewhere(&error) => {
                    let now = self.router.clock.now()?.latest();
                    self.router.distances.lock().refused(self.group, node, now);
                    self.refusal = Some(Box::new(error));
                }
                Some(Err(error)) => return Err(error),
                None => {
                    let now = self.router.clock.now()?.latest();
                    // Without a time, the node would stay unmeasured, and so come first again.
                    let asked = self.asked.iter().find(|asked| asked.node == node);
                    let waited = asked.map(|asked| now.since(asked.since)).unwrap_or_default();
                    let mut distances = self.router.distances.lock();
                    distances.slow(node, waited, now);
                    distances.silent(node, now);
                }
            }
            self.asked.retain(|asked| asked.node != node);
            self.ask_next()?;
        }
        Ok(Err(Unserved { operation: self.operation, refusal: self.refusal }))
    }

    /// How long to wait before also asking another node, or `None` if no other node may be asked.
    fn hedge_after(&self) -> Option<Duration> {
        let last = self.asked.last()?.node;
        let more = self.hedges < HEDGES_MAX && !self.rest.is_empty();
        more.then(|| self.router.distances.lock().hedge_after(last))
    }

    fn ask_next(&mut self) -> Result<(), Error> {
        let Some(node) = self.rest.pop_front() else { return Ok(()) };
        let router = self.router;
        let since = router.clock.now()?.latest();
        if since >= self.give_up {
            self.rest.clear();
            return Ok(());
        }
        let deadline = self.give_up.min(since.plus_micros(super::micros(router.time_to_answer(0))));
        let generation = router.generation(self.group);
        let operation = self.operation.clone();
        let call =
            Call { group: self.group, generation, ballot: None, deadline, onward: None, operation };
        let answer = router.attempt(node, call, deadline.since(since));
        self.calls.push(answer.map(move |answer| (node, answer)).boxed());
        self.asked.push(Asked { node, since });
        Ok(())
    }

    /// Records the round trip of the node that answered. For the other nodes that were asked,
    /// records the time waited so far as a lower bound.
    fn learn(&self, answered: NodeId, reply: Option<&Reply>) -> Result<(), Error> {
        let now = self.router.clock.now()?.latest();
        let mut distances = self.router.distances.lock();
        for Asked { node, since } in &self.asked {
            if *node == answered {
                if let Some(reply) = reply {
                    self.router.measure(*node, *since, reply);
                }
                distances.answered(self.group, *node, now.since(*since), now);
            } else {
                distances.slow(*node, now.since(*since), now);
            }
        }
        Ok(())
    }
}

/// Whether another replica may succeed after this error.
fn is_elsewhere(error: &Error) -> bool {
    matches!(
        error,
        Error::NotLeader { .. }
            | Error::StaleBallot { .. }
            | Error::StaleRoute { .. }
            | Error::Moved { .. }
            | Error::ClockUnavailable { .. }
            | Error::ResourceExhausted(_)
            | Error::DeadlineExceeded(_)
            | Error::FailedPrecondition(_)
            | Error::DiskFull(_)
    )
}

//! Looks for a new leader while a request is unanswered (X31).
//!
//! A silent leader may be lost, or the request may wait for a lock. A time-out cannot tell which.
//! So the request stays where it is, and the client asks the replicas for their status. Once
//! another one has a lease, the request goes there. If no replica gives a status, the group may
//! have left them all, so the client also asks the other nodes in turn.

use super::Router;
use futures::FutureExt;
use futures::future::{BoxFuture, poll_fn};
use proto::operation::{Call, Operation};
use proto::request::{GroupStatus, ReplyBody};
use proto::{GroupId, NodeId};
use std::task::Poll;
use std::time::Duration;
use truetime::Timestamp;

/// How long a request may take beyond a round trip before the lookout begins.
const BEGINS_AFTER: Duration = Duration::from_millis(250);
/// How often a client asks the replicas of a group, however many of its requests wait.
const ASK_EVERY: Duration = Duration::from_millis(100);
/// How many nodes without a known replica it asks each time.
const OTHERS_MAX: usize = 3;

/// What all lookouts for one group share.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Sightings {
    asked_at: Timestamp,
    /// The replica that has last reported a lease, and when its answer arrived.
    last: Option<(NodeId, Timestamp)>,
    /// How many questions have gone to nodes without a known replica.
    others_asked: usize,
}

/// The lookout for one request. Its questions stay in flight from one attempt to the next.
pub(super) struct Lookout<'r> {
    router: &'r Router,
    group: GroupId,
    timer: Option<BoxFuture<'static, ()>>,
    questions: Vec<BoxFuture<'r, ()>>,
}

impl<'r> Lookout<'r> {
    pub fn new(router: &'r Router, group: GroupId) -> Lookout<'r> {
        Lookout { router, group, timer: None, questions: Vec::new() }
    }

    /// Waits until another node than `asked` reports a lease after `since`, or `asked` gets a relay.
    pub async fn successor(&mut self, asked: NodeId, since: Timestamp) -> NodeId {
        let router = self.router;
        let relay = move || router.detours.lock().relay_for(asked);
        let relay_before = relay();
        poll_fn(|context| {
            let first = || router.clock.sleep(BEGINS_AFTER + router.round_trip_to(asked));
            if self.timer.get_or_insert_with(first).poll_unpin(context).is_ready() {
                self.timer = Some(router.clock.sleep(ASK_EVERY));
                self.ask_replicas();
                context.waker().wake_by_ref(); // the new timer must be polled too
            }
            self.questions.retain_mut(|question| question.poll_unpin(context).is_pending());
            match router.sightings.lock().get(&self.group).and_then(|seen| seen.last) {
                Some((leader, at)) if at > since && leader != asked => Poll::Ready(leader),
                _ if relay().is_some_and(|relay| Some(relay) != relay_before) => Poll::Ready(asked),
                _ => Poll::Pending,
            }
        })
        .await
    }

    /// Whether a node has reported a lease after `since`.
    pub fn has_seen_lead(&self, node: NodeId, since: Timestamp) -> bool {
        let last = self.router.sightings.lock().get(&self.group).and_then(|seen| seen.last);
        last.is_some_and(|(leader, at)| leader == node && at > since)
    }

    fn ask_replicas(&mut self) {
        let Lookout { router, group, .. } = *self;
        let Ok(now) = router.clock.now() else { return };
        {
            let mut sightings = router.sightings.lock();
            let seen = sightings.entry(group).or_default();
            if now.latest().since(seen.asked_at) < ASK_EVERY * 9 / 10 {
                return;
            }
            seen.asked_at = now.latest();
        }
        let question = |node| async move {
            router.detours.lock().asked(node, now.latest());
            let Some((status, arrived)) = router.status(node, group).await else { return };
            router.detours.lock().answered(node);
            if status.lease_end.is_some_and(|end| now.before(end)) {
                router.sightings.lock().entry(group).or_default().last = Some((node, arrived));
            } else if let Some(leader) = status.leader.filter(|leader| *leader != node) {
                router.find_detour(group, leader, node).await;
            }
        };
        let replicas = router.replicas(group);
        if replicas.iter().all(|node| router.is_silent(*node, now.latest())) {
            self.ask_others(&replicas);
        }
        self.questions.extend(replicas.into_iter().map(|node| question(node).boxed()));
    }

    fn ask_others(&mut self, replicas: &[NodeId]) {
        let Lookout { router, group, .. } = *self;
        let mut others = router.transport.nodes();
        others.retain(|node| !replicas.contains(node));
        // The lease may have ended, because the leader of an idle group sleeps.
        let question = |node| async move {
            if let Some((status, arrived)) = router.status(node, group).await
                && status.lease_end.is_some()
            {
                router.sightings.lock().entry(group).or_default().last = Some((node, arrived));
            }
        };
        let mut sightings = router.sightings.lock();
        let asked = &mut sightings.entry(group).or_default().others_asked;
        for _ in 0..others.len().min(OTHERS_MAX) {
            self.questions.push(question(others[*asked % others.len()]).boxed());
            *asked += 1;
        }
    }
}

impl Router {
    /// Returns the status of a replica, and when it arrived. Also measures the node's distance.
    pub(super) async fn status(
        &self,
        node: NodeId,
        group: GroupId,
    ) -> Option<(GroupStatus, Timestamp)> {
        let sent = self.clock.now().ok()?.latest();
        let deadline = sent.plus_micros(super::micros(self.time_to_answer(0)));
        let generation = self.generation(group);
        let call = Call {
            group,
            generation,
            ballot: None,
            deadline,
            onward: None,
            operation: Operation::Status,
        };
        let reply = self.attempt(node, call, deadline.since(sent)).await?.ok()?;
        self.measure(node, sent, &reply);
        match reply.body {
            ReplyBody::Status(status) => Some((status, self.clock.now().ok()?.latest())),
            _ => None,
        }
    }
}

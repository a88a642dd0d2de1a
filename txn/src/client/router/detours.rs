//! Reaches a leader through another replica while the direct link is cut (Z20).
//!
//! The lookout finds the way: a node gives no status, but another replica follows it and can fetch
//! its status. A dead leader fails that test, so its successor is found as quickly as ever.

use super::{Router, Served};
use futures::future::{self, BoxFuture, Either};
use proto::operation::{Call, Operation};
use proto::request::{Reply, ReplyBody};
use proto::{Error, GroupId, NodeId};
use std::collections::BTreeMap;
use std::time::Duration;
use truetime::Timestamp;

/// How long beyond its round trips a node must give no status.
const SILENT_FOR: Duration = Duration::from_millis(300);
/// How often a call on a detour also tries the direct link.
const TRY_DIRECT_EVERY: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Detours {
    /// When each node got the first request for its status that it has not answered.
    unanswered: BTreeMap<NodeId, Timestamp>,
    /// The relay for each node, and when the direct link was last tried.
    relays: BTreeMap<NodeId, (NodeId, Timestamp)>,
}

impl Detours {
    pub fn asked(&mut self, node: NodeId, now: Timestamp) {
        self.unanswered.entry(node).or_insert(now);
    }

    pub fn answered(&mut self, node: NodeId) {
        self.unanswered.remove(&node);
    }

    pub fn relay_for(&self, node: NodeId) -> Option<NodeId> {
        self.relays.get(&node).map(|(relay, _)| *relay)
    }
}

impl Router {
    /// Whether a node has given no status for longer than its distance explains.
    pub(super) fn is_silent(&self, node: NodeId, now: Timestamp) -> bool {
        let limit = SILENT_FOR + 2 * self.longest_round_trip();
        self.detours.lock().unanswered.get(&node).is_some_and(|since| now.since(*since) > limit)
    }

    /// Tests whether a silent leader answers through `relay`. If so, later calls go that way.
    pub(super) async fn find_detour(
        &self,
        group: GroupId,
        leader: NodeId,
        relay: NodeId,
    ) -> Option<()> {
        let now = self.clock.now().ok()?.latest();
        let is_silent = || self.is_silent(leader, now);
        if !is_silent() || self.transport.local() == Some(relay) {
            return None;
        }
        let (deadline, operation) = (now.plus(self.time_to_answer(0)), Operation::Status);
        let call =
            Call { group, generation: 0, ballot: None, deadline, onward: Some(leader), operation };
        let answer = future::select(
            self.transport.send(relay, call),
            self.clock.sleep(self.time_to_answer(0)),
        );
        let Either::Left((Some(Ok(Reply { body: ReplyBody::Status(status), .. })), _)) =
            answer.await
        else {
            return None;
        };
        if status.node == leader && is_silent() {
            let mut detours = self.detours.lock();
            detours.answered(leader);
            detours.relays.insert(leader, (relay, now));
        }
        Some(())
    }

    /// Sends a call through a relay. The detour ends if it fails, or if the direct link is faster.
    pub(super) fn by_detour(
        &self,
        node: NodeId,
        relay: NodeId,
        call: Call,
    ) -> BoxFuture<'_, Option<Served>> {
        Box::pin(async move {
            let now = self.clock.now().ok()?.latest();
            let is_due = self.detours.lock().relays.get_mut(&node).is_some_and(|(_, tried)| {
                (now.since(*tried) > TRY_DIRECT_EVERY).then(|| *tried = now).is_some()
            });
            let direct = is_due
                .then(|| self.transport.send(node, Call { operation: Operation::Status, ..call }));
            let relayed = self.transport.send(relay, Call { onward: Some(node), ..call });
            let direct = direct.unwrap_or_else(|| Box::pin(future::pending()));
            let answer = match future::select(direct, relayed).await {
                Either::Left((status, relayed)) => {
                    if matches!(status, Some(Ok(_))) {
                        self.detours.lock().relays.remove(&node);
                    }
                    relayed.await
                }
                Either::Right((answer, _)) => answer,
            };
            if matches!(answer, None | Some(Err(Error::NotLeader { hint: None }))) {
                self.detours.lock().relays.remove(&node);
            }
            answer
        })
    }
}

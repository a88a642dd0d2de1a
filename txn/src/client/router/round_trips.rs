//! The distances between a client and the nodes, and between leaders and their quorums.
//!
//! Unlike the averages of `distance`, these leave out the time that a request waits at its server.

use super::Router;
use futures::FutureExt;
use futures::future::join_all;
use proto::request::{Reply, ReplyBody};
use proto::round_trip::{FAR, RoundTrip};
use proto::{GroupId, NodeId};
use std::collections::BTreeMap;
use std::time::Duration;
use truetime::Timestamp;

/// How often a client with a distant leader measures the other replicas.
const SURVEY_EVERY: Duration = Duration::from_secs(10);

/// The round trips that a client has seen.
#[derive(Debug, Default)]
pub(super) struct RoundTrips {
    nodes: BTreeMap<NodeId, RoundTrip>,
    /// From each leader to its quorums, as its certificates state.
    quorums: BTreeMap<NodeId, RoundTrip>,
    surveyed_at: BTreeMap<NodeId, Timestamp>,
}

impl Router {
    /// Learns from the reply to a request that was sent at `sent`.
    pub(super) fn measure(&self, node: NodeId, sent: Timestamp, reply: &Reply) {
        let Ok(now) = self.clock.now().map(|now| now.latest()) else { return };
        let mut trips = self.round_trips.lock();
        let at_server = match &reply.body {
            ReplyBody::Committed(receipt) => {
                let Some(certificate) = &receipt.certificate else { return };
                let replication = Duration::from_micros(certificate.timing.replicate_us);
                trips.quorums.entry(node).or_default().record(replication, now);
                certificate.waited.latest().since(certificate.arrived.latest())
            }
            // A follower may have had to ask its leader.
            ReplyBody::Snapshot { .. } if reply.ballot.node == node || now.since(sent) < FAR => {
                Duration::ZERO
            }
            ReplyBody::Read { .. } | ReplyBody::Status(_) => Duration::ZERO,
            _ => return,
        };
        trips.nodes.entry(node).or_default().record(now.since(sent).saturating_sub(at_server), now);
    }

    /// If the leader is far, returns a replica whose own distance hardly adds to that.
    pub(super) fn much_nearer(&self, leader: NodeId, replicas: &[NodeId]) -> Option<NodeId> {
        let far = Some(self.round_trip_to(leader)).filter(|far| *far >= FAR)?;
        self.nearest_within(far / 8, replicas)
    }

    /// Returns a near replica if others seem far. Trying those again would only delay a stale read.
    pub(super) fn neighbour(&self, replicas: &[NodeId]) -> Option<NodeId> {
        self.nearest_within(FAR, replicas).filter(|_| self.distances.lock().has_far(replicas))
    }

    fn nearest_within(&self, limit: Duration, replicas: &[NodeId]) -> Option<NodeId> {
        let trips = self.round_trips.lock();
        let known = replicas.iter().filter_map(|node| Some((trips.nodes.get(node)?.get(), *node)));
        known.min().filter(|(near, _)| *near < limit).map(|(_, node)| node)
    }

    /// If the leader is far, measures the replicas that are due. This runs beside a read, and ends
    /// with it: a replica that has not answered by then is not near.
    pub(super) async fn survey(&self, group: GroupId, now: Timestamp) {
        if self.round_trip(group) < FAR {
            return;
        }
        let mut due = self.replicas(group);
        due.retain(|node| {
            let mut trips = self.round_trips.lock();
            let at = trips.surveyed_at.entry(*node).or_default();
            let is_due = now.since(*at) >= SURVEY_EVERY;
            *at = if is_due { now } else { *at };
            is_due
        });
        let asked = join_all(due.into_iter().map(|node| self.status(node, group))).boxed();
        asked.await;
    }

    /// The round trip to a node, or zero if it is unknown.
    pub(super) fn round_trip_to(&self, node: NodeId) -> Duration {
        self.round_trips.lock().nodes.get(&node).map(RoundTrip::get).unwrap_or_default()
    }

    /// The round trip to the leader of a group, or zero if it is unknown.
    pub fn round_trip(&self, group: GroupId) -> Duration {
        self.round_trip_to(self.leader(group).node)
    }

    /// Drops the figures of a former leader. It may have been slow, and is no longer measured.
    pub(super) fn forget_round_trips(&self, node: NodeId) {
        let mut trips = self.round_trips.lock();
        trips.nodes.retain(|known, trip| *known != node || trip.get() < FAR);
        trips.quorums.remove(&node);
    }

    /// Learns from a commit that has missed its bound, and so has no certificate. Preparing it and
    /// logging its abort have each taken a round trip.
    pub(crate) fn measure_late(&self, group: GroupId, sent: Timestamp, now: Timestamp) {
        let node = self.leader(group).node;
        self.round_trips.lock().quorums.entry(node).or_default().record(now.since(sent) / 2, now);
    }

    /// The longest known round trip to a node or a quorum.
    pub fn longest_round_trip(&self) -> Duration {
        let trips = self.round_trips.lock();
        let all = trips.nodes.values().chain(trips.quorums.values());
        all.map(RoundTrip::get).max().unwrap_or_default()
    }
}

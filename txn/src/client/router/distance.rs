//! Tracks the distance to each node, measured as the average round-trip time of this client's
//! reads.
//!
//! A round trip is the time from request to reply. It includes the time that a replica waits for
//! the timestamp to become safe, so a nearby replica that always lags counts as far away.

use crate::client::options::micros;
use proto::round_trip::FAR;
use proto::{GroupId, NodeId};
use std::collections::BTreeMap;
use std::time::Duration;
use truetime::Timestamp;

/// How long a measurement stays valid. After that, the node is tried again.
const MEASURED_FOR: Duration = Duration::from_secs(10);
/// How long the client remembers that a node refused a request because it lags or does not serve
/// the group.
const REFUSED_FOR: Duration = Duration::from_secs(1);
/// How long the client avoids trying a leader first after it fails to reply. Each further failure
/// multiplies this period by ten, up to [`MEASURED_FOR`]. One slow reply therefore has little
/// effect, while an unreachable leader is rarely tried.
const SILENT_FOR: Duration = Duration::from_millis(10);
const SILENT_FACTOR: u32 = 10;
/// How long to wait for a node with no measured round trip before also asking another node.
/// `HEDGE_AFTER_US` gives the limits of this wait for all nodes.
const HEDGE_AFTER_FIRST_US: u64 = 20_000;
const HEDGE_AFTER_US: std::ops::RangeInclusive<u64> = 1_000..=500_000;
/// A hedged request is an extra request sent to another node when the first node is slow. Each
/// request earns `HEDGE_EARNED` credits, and each hedged request costs `HEDGE_COST`. The balance is
/// capped at `HEDGE_SAVED_MAX`, enough for ten hedged requests. In the long run, at most a tenth of
/// all requests are hedged, so slow servers get little extra load.
const HEDGE_EARNED: u32 = 100;
const HEDGE_COST: u32 = 1_000;
const HEDGE_SAVED_MAX: u32 = 10_000;

/// A node's round-trip time in microseconds, smoothed as in RFC 6298.
#[derive(Clone, Copy, Debug)]
struct RoundTrip {
    mean_us: u64,
    deviation_us: u64,
    at: Timestamp,
}

/// A node that has not answered recently.
#[derive(Clone, Copy, Debug, Default)]
struct Silence {
    /// How long to avoid asking this node first, even if it is the leader.
    pause: Duration,
    until: Timestamp,
}

/// The measured distance to each node; see the [module documentation](self).
#[derive(Debug)]
pub(super) struct Distances {
    nodes: BTreeMap<NodeId, RoundTrip>,
    /// Nodes that do not serve a group, and when they refused.
    refused: BTreeMap<(GroupId, NodeId), Timestamp>,
    /// Nodes that did not reply in time to the most recent request.
    silent: BTreeMap<NodeId, Silence>,
    saved: u32,
}

impl Default for Distances {
    fn default() -> Distances {
        let nodes = BTreeMap::new();
        let refused = BTreeMap::new();
        let silent = BTreeMap::new();
        Distances { nodes, refused, silent, saved: HEDGE_SAVED_MAX }
    }
}

impl Distances {
    /// Sorts the nodes in the order in which to try them for a group. `leader` comes first, unless
    /// it is unresponsive, then `local`. Unmeasured nodes follow, so that they get measured, and
    /// then the remaining nodes by distance. Nodes that refused recently come last.
    pub fn order(
        &self,
        group: GroupId,
        mut nodes: Vec<NodeId>,
        leader: Option<NodeId>,
        local: Option<NodeId>,
        now: Timestamp,
    ) -> Vec<NodeId> {
        let is_silent = |node: &NodeId| self.silent.get(node).is_some_and(|s| now < s.until);
        let leader = leader.filter(|node| !is_silent(node));
        nodes.sort_by_key(|node| {
            let refused = self.refused.get(&(group, *node));
            let refused = refused.is_some_and(|at| now.since(*at) < REFUSED_FOR);
            let known = self.nodes.get(node).filter(|trip| now.since(trip.at) < MEASURED_FOR);
            let behind = (Some(*node) != leader, Some(*node) != local);
            (refused, behind, known.map_or(0, |trip| trip.mean_us), *node)
        });
        nodes
    }

    /// How long to wait for a node before also asking another. This is the mean round-trip time
    /// plus a margin of four deviations or a quarter of the mean, whichever is larger.
    pub fn hedge_after(&self, node: NodeId) -> Duration {
        let slack = |trip: &RoundTrip| (4 * trip.deviation_us).max(trip.mean_us / 4);
        let known = self.nodes.get(&node);
        let usual = known.map_or(HEDGE_AFTER_FIRST_US, |trip| trip.mean_us + slack(trip));
        Duration::from_micros(usual.clamp(*HEDGE_AFTER_US.start(), *HEDGE_AFTER_US.end()))
    }

    /// Whether the reads at one of these nodes have taken as long as a distant one's.
    pub fn has_far(&self, nodes: &[NodeId]) -> bool {
        nodes.iter().filter_map(|node| self.nodes.get(node)).any(|trip| trip.mean_us >= micros(FAR))
    }

    /// Records a reply from a node.
    pub fn answered(&mut self, group: GroupId, node: NodeId, took: Duration, now: Timestamp) {
        self.refused.remove(&(group, node));
        self.silent.remove(&node);
        self.learn(node, took, now);
    }

    /// Records that the caller stopped waiting for a node after `at_least`, with no reply. Has no
    /// effect unless `at_least` exceeds the node's mean round-trip time.
    pub fn slow(&mut self, node: NodeId, at_least: Duration, now: Timestamp) {
        let known = self.nodes.get(&node).map_or(0, |trip| trip.mean_us);
        if at_least.as_micros() > u128::from(known) {
            self.learn(node, at_least, now);
            self.silent(node, now);
        }
    }

    /// Records an unanswered request. Requests that were pending at the same time count once.
    pub fn silent(&mut self, node: NodeId, now: Timestamp) {
        let silence = self.silent.entry(node).or_default();
        if now >= silence.until {
            let longer = silence.pause.saturating_mul(SILENT_FACTOR);
            let pause = longer.clamp(SILENT_FOR, MEASURED_FOR);
            *silence = Silence { pause, until: now.plus_micros(micros(pause)) };
        }
    }

    /// Records that a node is not currently serving the group.
    pub fn refused(&mut self, group: GroupId, node: NodeId, now: Timestamp) {
        self.refused.insert((group, node), now);
    }

    /// Records a request. It adds `HEDGE_EARNED` to the credit for hedged requests, up to
    /// `HEDGE_SAVED_MAX`.
    pub fn earn(&mut self) {
        self.saved = (self.saved + HEDGE_EARNED).min(HEDGE_SAVED_MAX);
    }

    /// Deducts `HEDGE_COST` if there is enough credit for a hedged request, and returns whether
    /// there was.
    pub fn spend(&mut self) -> bool {
        let enough = self.saved >= HEDGE_COST;
        if enough {
            self.saved -= HEDGE_COST;
        }
        enough
    }

    fn learn(&mut self, node: NodeId, took: Duration, now: Timestamp) {
        let took_us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX).min(1 << 40);
        let fresh = RoundTrip { mean_us: took_us, deviation_us: took_us / 2, at: now };
        let trip = self.nodes.entry(node).or_insert(fresh);
        if now.since(trip.at) >= MEASURED_FOR {
            *trip = fresh;
        }
        let error_us = took_us.abs_diff(trip.mean_us);
        trip.deviation_us = (3 * trip.deviation_us + error_us) / 4;
        trip.mean_us = (7 * trip.mean_us + took_us) / 8;
        trip.at = now;
    }
}

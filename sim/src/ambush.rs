//! Ambushes: crashes, pauses and partitions that hit a leader at a critical moment. The critical
//! moments are when the leader is elected, when its first entry is chosen, and when it appends a
//! configuration.

use crate::disturbances::Disturbance;
use crate::node::{Action, PendingFault};
use crate::step_checks::LeaderEvent;
use crate::tally::Fault;
use crate::world::World;
use proto::{GroupId, NodeId};
use rand::RngExt;

impl World {
    /// The probability that an event triggers an ambush. If the `plot` option is set and the run
    /// has membership changes, ambushes follow a plan. First, a leader that has just changed the
    /// voters is cut off together with its new voters. Then the next leader is cut off together
    /// with too few voters for a quorum. Later leaders are rarely disturbed, so that the first
    /// leader has a chance to return.
    fn probability(&mut self, event: LeaderEvent) -> f64 {
        if !self.plots_members() {
            let opened = matches!(event, LeaderEvent::Opened(..));
            return if self.options.plot && opened { 0.9 } else { self.options.ambush };
        }
        match event {
            LeaderEvent::Configured(node, group) => {
                self.faults.follow_up = self.changes_voters(node, group);
                if self.faults.follow_up { 0.8 } else { 0.1 }
            }
            LeaderEvent::Elected(..) if std::mem::take(&mut self.faults.follow_up) => 0.9,
            LeaderEvent::Elected(..) | LeaderEvent::Opened(..) => 0.1,
        }
    }

    fn plots_members(&self) -> bool {
        self.options.plot && self.options.change_every_us > 0
    }

    /// Whether the leader's configuration has a set of voters that no other replica's configuration
    /// has.
    fn changes_voters(&self, leader: NodeId, group: GroupId) -> bool {
        let voters = |node| Some(&self.replica(node, group)?.configuration().1.voters);
        let mut others = self.node_ids();
        others.retain(|node| *node != leader);
        !others.into_iter().any(|node| voters(node) == voters(leader))
    }

    /// Randomly disturbs the leader that `event` refers to, with a probability that depends on the
    /// kind of event.
    pub(crate) fn ambush(&mut self, event: LeaderEvent) {
        if !self.faults.injecting {
            return;
        }
        let chance = self.probability(event);
        if !self.faults.rng.random_bool(chance) {
            return;
        }
        self.faults.count(Fault::Ambush);
        let (node, group) = match event {
            LeaderEvent::Elected(node, group)
            | LeaderEvent::Opened(node, group)
            | LeaderEvent::Configured(node, group) => (node, group),
        };
        let pause_ns = self.leases_ns(0.5, 3.0);
        match self.faults.rng.random_range(0..10) {
            _ if self.options.plot => self.cut_leader_off(node, group),
            0 => self.set_pending_fault(
                node,
                PendingFault { effects: 2, disturbance: Disturbance::Pause(pause_ns), point: None },
            ),
            1..=2 => {
                let effects = self.faults.rng.random_range(0..12);
                self.set_pending_fault(
                    node,
                    PendingFault { effects, disturbance: Disturbance::Crash, point: None },
                );
            }
            _ => self.cut_leader_off(node, group),
        }
    }

    /// Partitions the network. The leader's side also contains either the voters that the leader
    /// has just added or some random nodes. That side is usually one voter short of a quorum.
    fn cut_leader_off(&mut self, node: NodeId, group: GroupId) {
        let mut others = self.node_ids();
        others.retain(|other| *other != node);
        let mut side = self.newcomers(node, group);
        if side.is_empty() || self.faults.rng.random_bool(0.3) {
            side.clear();
            let voters = self.replica(node, group).map(|r| r.configuration().1.voters.clone());
            let voters = voters.unwrap_or_default();
            let too_few = (voters.len() / 2 + 1).saturating_sub(2);
            if self.options.plot {
                others.retain(|other| voters.contains(other));
            }
            let company = match self.faults.rng.random_range(0..6) {
                0 if !self.options.plot => self.faults.rng.random_range(0..others.len()),
                0 | 1 => 1,
                _ => too_few,
            };
            for _ in 0..company.min(others.len()) {
                side.push(others.swap_remove(self.faults.rng.random_range(0..others.len())));
            }
        }
        side.push(node);
        let (_, long) = self.options.latency_us;
        let window_us = 4 * long + 2 * self.options.sync_us.1;
        let for_ns = self.leases_ns(1.5, 6.0);
        let at_once = if self.plots_members() { 0.9 } else { 0.6 };
        if self.faults.rng.random_bool(at_once) {
            return self.part(side, for_ns); // before the leader sends this step's messages
        }
        let after_us = self.faults.rng.random_range(0..window_us);
        self.schedule(after_us * 1_000, Action::Part { side, for_ns });
    }

    /// Returns the voters that the leader has just added, which no other replica lists as voters
    /// yet.
    fn newcomers(&self, leader: NodeId, group: GroupId) -> Vec<NodeId> {
        let Some(replica) = self.replica(leader, group) else { return Vec::new() };
        let nodes = self.node_ids();
        let others: Vec<_> = nodes
            .iter()
            .filter(|node| **node != leader)
            .filter_map(|node| Some(self.replica(*node, group)?.configuration().1))
            .collect();
        let known = |node: &NodeId| others.iter().any(|c| c.voters.contains(node));
        let voters = replica.configuration().1.voters.iter();
        voters.copied().filter(|node| *node != leader && !known(node)).collect()
    }

    pub(crate) fn part(&mut self, side: Vec<NodeId>, for_ns: u64) {
        if self.faults.injecting {
            self.note(|| format!("cut {side:?} off for {} ms", for_ns / 1_000_000));
            let partition = self.network.part(side.into_iter().collect());
            self.schedule(for_ns, Action::Join { partition });
        }
    }
}

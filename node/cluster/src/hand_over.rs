//! Transfers leaderships to other nodes, before a node stops or while it drains (P10).

use crate::map_cache::MapCache;
use crate::pace::round_trip;
use proto::operation::{Call, Operation};
use proto::request::GroupStatus;
use proto::universe::NodeState;
use proto::{GroupId, NodeId};
use rpc::links::Links;
use spanserver::runtime::Node;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// How often to check which groups this node still leads.
const POLL_EVERY: Duration = Duration::from_millis(50);
/// How long to wait before retrying a transfer that has not succeeded, besides four round trips.
const RETRY_AFTER: Duration = Duration::from_millis(1_500);
/// The time limit for a group to begin a leadership transfer.
const BEGIN_TIMEOUT_US: u64 = 5_000_000;

/// Transfers this node's leaderships to other nodes, and retries transfers that fail.
pub(crate) struct HandOver<'a> {
    pub node: &'a Node,
    pub map_cache: &'a MapCache,
    pub links: &'a Links,
    /// For each group, the time of the most recent transfer and the number of attempts.
    transfers: BTreeMap<GroupId, (Instant, usize)>,
}

impl<'a> HandOver<'a> {
    pub fn new(node: &'a Node, map_cache: &'a MapCache, links: &'a Links) -> HandOver<'a> {
        HandOver { node, map_cache, links, transfers: BTreeMap::new() }
    }

    /// Transfers every leadership that another node can take, and gives up after `limit`. Returns
    /// `true` if no such leadership is left. `report` is called with the number of remaining
    /// leaderships.
    ///
    /// If a leadership comes back to this node, it is not transferred again. The node that returned
    /// it is probably stopping too, and the two nodes would pass the leadership back and forth.
    pub async fn run(&mut self, limit: Duration, mut report: impl FnMut(usize)) -> bool {
        let until = Instant::now() + limit;
        let mut reported = usize::MAX;
        let mut led = BTreeSet::new();
        let mut gone = BTreeSet::new();
        loop {
            let still = self.start_transfers(&gone).await;
            gone.extend(led.difference(&still).copied());
            led.extend(&still);
            let left = still.len();
            if left != reported {
                report(left);
                reported = left;
            }
            if left == 0 && !led.is_empty() {
                // A closing link drops its messages, and the successors would wait for the lease.
                tokio::time::sleep(round_trip(self.node).await).await;
            }
            if left == 0 || Instant::now() >= until {
                return left == 0;
            }
            tokio::time::sleep(POLL_EVERY).await;
        }
    }

    /// Starts the leadership transfers that are due. Returns the groups that this node still leads
    /// and that have another voter. Groups in `spared` are neither transferred nor returned.
    pub async fn start_transfers(&mut self, spared: &BTreeSet<GroupId>) -> BTreeSet<GroupId> {
        let me = self.node.id();
        let led = self.node.groups().await.into_iter().filter(|status| {
            status.leader == Some(me)
                && status.lease_end.is_some()
                && status.members.voters.len() > 1
                && !spared.contains(&status.group)
        });
        let led: Vec<GroupStatus> = led.collect();
        let connected = self.links.report();
        let retry_after = RETRY_AFTER + 4 * round_trip(self.node).await;
        for (turn, status) in led.iter().enumerate() {
            let tried = self.transfers.get(&status.group).copied();
            if tried.is_some_and(|(at, _)| at.elapsed() < retry_after) {
                continue;
            }
            // Each attempt picks a different target.
            let tries = tried.map_or(0, |(_, tries)| tries);
            let fit = |node: &NodeId| connected.get(node).is_some_and(|peer| peer.connected);
            if let Some(to) = self.successor(status, fit, turn + tries) {
                self.transfers.insert(status.group, (Instant::now(), tries + 1));
                self.transfer(status.group, to);
            }
        }
        led.iter().map(|status| status.group).collect()
    }

    /// Chooses a group's next leader from the connected voters. Prefers a node in the `Active`
    /// state.
    fn successor(
        &self,
        status: &GroupStatus,
        fit: impl Fn(&NodeId) -> bool,
        turn: usize,
    ) -> Option<NodeId> {
        let map = self.map_cache.get();
        let active =
            |node: &NodeId| map.nodes.get(node).is_some_and(|info| info.state == NodeState::Active);
        let members = &status.members;
        let voters = members.voters.difference(&members.witnesses).copied();
        let fit: Vec<NodeId> = voters.filter(|v| *v != self.node.id() && fit(v)).collect();
        let active: Vec<NodeId> = fit.iter().copied().filter(active).collect();
        let choice = if active.is_empty() { fit } else { active };
        (!choice.is_empty()).then(|| choice[turn % choice.len()])
    }

    fn transfer(&self, group: GroupId, to: NodeId) {
        let Ok(now) = self.node.clock().now() else { return };
        let deadline = now.latest().plus_micros(BEGIN_TIMEOUT_US);
        let operation = Operation::Transfer { to };
        // Do not wait for the response, because the next check shows whether the transfer
        // succeeded.
        drop(self.node.serve(Call {
            group,
            generation: 0,
            ballot: None,
            deadline,
            onward: None,
            operation,
        }));
    }
}

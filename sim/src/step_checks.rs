//! Runs the checkers that examine a server after every step, and reports the moments at which a
//! leader may be disturbed (see `ambush.rs`).

use crate::checkers::agreement::Agreement;
use crate::checkers::durability::{Durability, Elected, ReplicaId};
use crate::checkers::lease_disjoint::{Lease, Leases};
use crate::checkers::stamps::CommitStamps;
use crate::checkers::{applies, locks};
use crate::history::Violation;
use crate::verdicts::Verdicts;
use paxos::{Payload, Position, Slots};
use proto::{Ballot, Command, GroupId, NodeId, Slot, TxnId, codec};
use spanserver::Server;
use spanserver::group::Group;
use std::collections::{BTreeMap, BTreeSet};
use truetime::Interval;

/// A critical moment for a leader, at which the simulation may disturb it (an ambush).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LeaderEvent {
    /// The node was elected leader of the group.
    Elected(NodeId, GroupId),
    /// The node has learned of the first chosen entry under its ballot.
    Opened(NodeId, GroupId),
    /// The node is the group's leader and has appended a configuration.
    Configured(NodeId, GroupId),
}

/// What the checkers remember between steps.
#[derive(Debug, Default)]
pub(crate) struct Watch {
    pub verdicts: Verdicts,
    pub leases: Leases,
    pub agreement: Agreement,
    pub durability: Durability,
    pub stamps: CommitStamps,
    /// For each replica, the last slot whose entry was compared with other replicas' entries.
    compared: BTreeMap<(NodeId, GroupId), Slot>,
    configured: BTreeMap<(NodeId, GroupId), Position>,
    led: BTreeSet<(GroupId, Ballot)>,
    /// For each group, the newest leader and the last slot that it knew to be chosen when it was
    /// elected. The group is removed from this map when the leader learns of a later chosen slot.
    chosen: BTreeMap<GroupId, (Ballot, Slot)>,
    last_leader: BTreeMap<GroupId, NodeId>,
    pub elections: u64,
    pub leader_changes: u64,
}

/// The maximum number of keys and ranges to examine in one lock table.
const SPANS_MAX: usize = 256;

/// The transactions whose decision has been chosen but not yet applied.
fn decided(replica: &paxos::Replica) -> Vec<TxnId> {
    let Slots { chosen, applied, .. } = replica.slots();
    let slots = (applied.0 + 1..=chosen.0).map(Slot);
    let commands = slots.filter_map(|slot| match &replica.entry(slot)?.payload {
        Payload::Command(bytes) => codec::decode(bytes).ok(),
        _ => None,
    });
    let decisions = commands.filter_map(|command| match command {
        Command::Decide { txn, .. } => Some(txn),
        _ => None,
    });
    decisions.collect()
}

impl Watch {
    /// Checks all groups on a server. Returns the critical moments at which leaders may be
    /// disturbed.
    pub fn check(
        &mut self,
        absolute_ns: u64,
        now: Interval,
        node: NodeId,
        server: &Server,
    ) -> Result<Vec<LeaderEvent>, Violation> {
        let mut leader_events = Vec::new();
        for (id, group) in server.groups() {
            self.verdicts.take(absolute_ns, applies::check(group.stopped()))?;
            let replica = group.replica();
            let leading = replica.leading();
            self.leases.gone(id, node, leading);
            let replica_id = ReplicaId { node, group: id, seat: replica.seat() };
            let Slots { first, last, chosen, applied } = replica.slots();
            self.compare(absolute_ns, node, id, replica)?;
            let kept = self.durability.applied(replica_id, replica.promised(), applied);
            self.verdicts.take(absolute_ns, kept)?;
            if !replica.is_in_repair() {
                self.durability.replaced(replica_id, replica.last());
            }
            let Some(ballot) = leading else { continue };
            if self.led.insert((id, ballot)) {
                self.elections += 1;
                let changed = self.last_leader.insert(id, node) != Some(node);
                self.leader_changes += u64::from(changed);
                let has = |slot| replica.ballot_at(slot);
                let elected = Elected { group: id, ballot, base: first.prev(), last };
                let complete = self.durability.elected(elected, has, &self.agreement);
                self.verdicts.take(absolute_ns, complete)?;
                leader_events.push(LeaderEvent::Elected(node, id));
                self.chosen.insert(id, (ballot, chosen));
            }
            if self.chosen.get(&id).is_some_and(|(b, before)| *b == ballot && chosen > *before) {
                self.chosen.remove(&id);
                leader_events.push(LeaderEvent::Opened(node, id));
            }
            if let (Some(start), Some(end)) = (replica.lease_start(), replica.lease_end()) {
                let s_max = group.manager().s_max();
                let lease = Lease { ballot, start, end, s_max };
                let disjoint = self.leases.check(absolute_ns, now, id, lease);
                self.verdicts.take(absolute_ns, disjoint)?;
            }
            self.check_locks(absolute_ns, group)?;
            let at = replica.configuration().0;
            let before = self.configured.insert((node, id), at);
            if before.is_some_and(|before| before != at) && at.ballot == ballot {
                leader_events.push(LeaderEvent::Configured(node, id));
            }
        }
        Ok(leader_events)
    }

    fn check_locks(&mut self, absolute_ns: u64, group: &Group) -> Result<(), Violation> {
        let manager = group.manager();
        if manager.serving().is_none() || manager.lock_holders() == 0 {
            return Ok(());
        }
        let prepared = &manager.replicated().prepared;
        // With early release, locks are released when the decision is chosen, before it takes
        // effect. Only transactions without a chosen decision are therefore required to hold their
        // locks.
        let decided = if prepared.is_empty() { Vec::new() } else { decided(group.replica()) };
        let undecided = prepared.values().filter(|record| !decided.contains(&record.txn));
        let stamps = &manager.replicated().stamps;
        let undecided = undecided
            .map(|record| (record, stamps.get(&record.txn).map_or(&[][..], Vec::as_slice)));
        let mut claims = manager.claims(SPANS_MAX);
        // The record of portions has only their ranges. A new leader locks those beside other prepared keys.
        claims.retain(|held| !held.immune || !manager.staged().contains_key(&held.txn));
        let undecided = undecided.filter(|(record, _)| !manager.staged().contains_key(&record.txn));
        let held = locks::check_claims(&claims, undecided);
        self.verdicts.take(absolute_ns, held)
    }

    fn compare(
        &mut self,
        absolute_ns: u64,
        node: NodeId,
        group: GroupId,
        replica: &paxos::Replica,
    ) -> Result<(), Violation> {
        let Slots { first, applied, .. } = replica.slots();
        let compared = self.compared.entry((node, group)).or_default();
        let mut slot = compared.next().max(first);
        while slot <= applied {
            if let Some(entry) = replica.entry(slot) {
                let agreed = self.agreement.check(node, group, slot, entry);
                self.verdicts.take(absolute_ns, agreed)?;
            }
            slot = slot.next();
        }
        *compared = applied;
        Ok(())
    }

    /// Checks a server that has restarted from its disk.
    pub fn restarted(
        &mut self,
        absolute_ns: u64,
        node: NodeId,
        server: &Server,
    ) -> Result<(), Violation> {
        for (id, group) in server.groups() {
            self.compared.remove(&(node, id));
            let replica = group.replica();
            let last = (!replica.is_in_repair()).then(|| replica.last());
            let replica_id = ReplicaId { node, group: id, seat: replica.seat() };
            let kept = self.durability.restarted(replica_id, replica.promised(), last);
            self.verdicts.take(absolute_ns, kept)?;
        }
        Ok(())
    }
}

//! P1, P3: nothing that was promised, accepted, applied or acknowledged is lost.
//!
//! Checks five properties:
//! 1. A promise that a replica has sent is still on its disk after a restart. Losing a disk is not
//!    a violation, because the node then gets a new replica with a different [`Seat`].
//! 2. After a restart, the log either reaches the last position that the process reported as
//!    accepted, or ends with an entry from a newer ballot. A log that the replica knows to be
//!    damaged is not checked.
//! 3. While a process is running, its replicas' applied slots never decrease.
//! 4. A new leader has every slot that was applied anywhere under an earlier ballot: either it has
//!    the same entry, or its log starts after that slot.
//! 5. At the end, every acknowledged commit is in its group's outcome table.

use super::agreement::Agreement;
use crate::history::Violation;
use paxos::Position;
use proto::request::Outcome;
use proto::{Ballot, GroupId, NodeId, Seat, Slot, TxnId};
use std::collections::BTreeMap;
use truetime::Timestamp;

/// A replica of a group. A node that loses its disk gets a new replica with a different seat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReplicaId {
    /// The node.
    pub node: NodeId,
    /// The group.
    pub group: GroupId,
    /// The seat.
    pub seat: Seat,
}

/// A newly elected leader and its log.
#[derive(Clone, Copy, Debug)]
pub struct Elected {
    /// The group.
    pub group: GroupId,
    /// The ballot that the leader has won.
    pub ballot: Ballot,
    /// The slot just before the first entry in the leader's log.
    pub base: Slot,
    /// The last slot in the leader's log.
    pub last: Slot,
}

/// The highest promise and the highest acceptance that one replica has sent.
#[derive(Clone, Copy, Debug, Default)]
struct Sent {
    promised: Ballot,
    accepted: Position,
}

/// The promises, acceptances, applied slots and commits that must not be lost.
#[derive(Debug, Default)]
pub struct Durability {
    sent: BTreeMap<ReplicaId, Sent>,
    running: BTreeMap<(NodeId, GroupId), (Seat, Slot)>,
    /// For each group and ballot, the highest slot that a replica applied while this ballot was its
    /// current promise.
    applied: BTreeMap<GroupId, BTreeMap<Ballot, Slot>>,
    acknowledged: BTreeMap<(GroupId, TxnId), Timestamp>,
}

fn broken(rule: &str, message: String) -> Violation {
    Violation::new("durability", rule, message)
}

impl Durability {
    /// Records a promise that a replica sends.
    pub fn promised(&mut self, replica: ReplicaId, ballot: Ballot) {
        let sent = self.sent.entry(replica).or_default();
        sent.promised = sent.promised.max(ballot);
    }

    /// Records an acceptance that a replica sends.
    pub fn accepted(&mut self, replica: ReplicaId, position: Position) {
        let sent = self.sent.entry(replica).or_default();
        sent.accepted = sent.accepted.max(position);
    }

    /// Records that a running replica's log now ends at `last`. Installing a snapshot can remove
    /// entries that were accepted but never chosen, so the restart check must not require them.
    pub fn replaced(&mut self, replica: ReplicaId, last: Position) {
        if let Some(sent) = self.sent.get_mut(&replica) {
            sent.accepted = sent.accepted.min(last);
        }
    }

    /// Checks the disk of a process that has restarted. `last` is `None` while the replica knows
    /// that its log is damaged.
    ///
    /// # Errors
    /// The violation, if there is one.
    pub fn restarted(
        &mut self,
        replica: ReplicaId,
        promised: Ballot,
        last: Option<Position>,
    ) -> Result<(), Violation> {
        let ReplicaId { node, group, .. } = replica;
        self.running.remove(&(node, group));
        let sent = self.sent.get(&replica).copied().unwrap_or_default();
        if promised < sent.promised {
            let message = format!("{group}: {node} promised {} and forgot it", sent.promised);
            return Err(broken("P1", message));
        }
        if let Some(last) = last.filter(|last| *last < sent.accepted) {
            let message = format!(
                "{group}: {node} accepted up to {}, after a restart its log ends with {last}",
                sent.accepted
            );
            return Err(broken("P1", message));
        }
        Ok(())
    }

    /// Checks that a running replica's applied slot has not decreased, and records the slot.
    /// `promised` is the replica's current promise. Every leader with a later ballot must have the
    /// slot.
    ///
    /// # Errors
    /// The violation, if there is one.
    pub fn applied(
        &mut self,
        replica: ReplicaId,
        promised: Ballot,
        slot: Slot,
    ) -> Result<(), Violation> {
        let ReplicaId { node, group, seat } = replica;
        let before = self.running.insert((node, group), (seat, slot));
        if let Some((_, was)) = before.filter(|(held, was)| *held == seat && *was > slot) {
            let message = format!("{group}: {node} had applied {was}, now only {slot}");
            return Err(broken("P6", message));
        }
        let applied = self.applied.entry(group).or_default();
        if applied.range(..=promised).next_back().is_none_or(|(_, known)| *known < slot) {
            applied.insert(promised, slot);
            // Drop the records for later ballots whose slot is at or below `slot`, because the new
            // record implies them.
            let mut after = applied.split_off(&promised);
            after.retain(|ballot, known| *ballot == promised || *known > slot);
            applied.extend(after);
        }
        Ok(())
    }

    /// Checks a newly elected leader's log. `entry` returns an entry's ballot.
    ///
    /// # Errors
    /// The violation, if there is one.
    pub fn elected(
        &self,
        elected: Elected,
        entry: impl Fn(Slot) -> Option<Ballot>,
        agreement: &Agreement,
    ) -> Result<(), Violation> {
        let Elected { group, ballot, base, last } = elected;
        let applied = self.applied.get(&group).and_then(|a| a.range(..=ballot).next_back());
        let Some((under, applied)) = applied else { return Ok(()) };
        if last < *applied {
            let message = format!(
                "{group}: {ballot} is elected with a log that ends at {last}, but {applied} was \
                 applied under {under}"
            );
            return Err(broken("P3", message));
        }
        for slot in (base.next().0..=applied.0).map(Slot) {
            let Some(chosen) = agreement.chosen(group, slot) else { continue };
            if entry(slot) != Some(chosen.ballot) {
                let message = format!(
                    "{group} {slot}: {ballot} is elected with another entry than the one of {} \
                     that was applied",
                    chosen.ballot
                );
                return Err(broken("P3", message));
            }
        }
        Ok(())
    }

    /// Records a commit that was acknowledged to a client.
    pub fn acknowledged(&mut self, group: GroupId, txn: TxnId, at: Timestamp) {
        self.acknowledged.insert((group, txn), at);
    }

    /// Checks a group's outcome table at the end of a run.
    ///
    /// # Errors
    /// The violation, if there is one.
    pub fn kept(
        &self,
        group: GroupId,
        outcome: impl Fn(TxnId) -> Option<Outcome>,
    ) -> Result<(), Violation> {
        self.kept_from(group, Timestamp::MIN, outcome)
    }

    /// Like [`kept`](Self::kept). The group may have forgotten the commits before `from`.
    pub(crate) fn kept_from(
        &self,
        group: GroupId,
        from: Timestamp,
        outcome: impl Fn(TxnId) -> Option<Outcome>,
    ) -> Result<(), Violation> {
        for ((of, txn), at) in &self.acknowledged {
            if *of == group && *at >= from && outcome(*txn) != Some(Outcome::Committed(*at)) {
                let message =
                    format!("{group}: {txn} was acknowledged at {at} but its outcome is lost");
                return Err(broken("P1/X9", message));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use paxos::{Entry, Payload};

    const REPLICA: ReplicaId = ReplicaId { node: NodeId(1), group: GroupId(1), seat: Seat(1) };
    /// The same node's replica after its disk was lost.
    const NEXT: ReplicaId = ReplicaId { seat: Seat(9), ..REPLICA };

    fn ballot(round: u64) -> Ballot {
        Ballot { round, node: NodeId(1) }
    }

    fn position(round: u64, slot: u64) -> Position {
        Position { ballot: ballot(round), slot: Slot(slot) }
    }

    #[test]
    fn catches_a_promise_that_is_forgotten() {
        let mut durability = Durability::default();
        durability.promised(REPLICA, ballot(3));
        assert!(durability.restarted(REPLICA, ballot(3), None).is_ok());
        assert!(durability.restarted(NEXT, ballot(0), None).is_ok());
        assert!(durability.restarted(REPLICA, ballot(2), None).is_err());
    }

    #[test]
    fn catches_a_log_that_is_shorter_than_reported() {
        let mut durability = Durability::default();
        durability.accepted(REPLICA, position(2, 7));
        for good in [Some(position(2, 7)), Some(position(3, 5)), None] {
            assert!(durability.restarted(REPLICA, ballot(3), good).is_ok());
        }
        assert!(durability.restarted(REPLICA, ballot(3), Some(position(2, 6))).is_err());
    }

    #[test]
    fn catches_a_tablet_that_goes_back() {
        let mut durability = Durability::default();
        assert!(durability.applied(REPLICA, ballot(1), Slot(7)).is_ok());
        assert!(durability.applied(NEXT, ballot(1), Slot(2)).is_ok());
        durability.restarted(NEXT, ballot(1), None).unwrap();
        assert!(durability.applied(NEXT, ballot(1), Slot(1)).is_ok());
        assert!(durability.applied(NEXT, ballot(1), Slot(3)).is_ok());
        assert!(durability.applied(NEXT, ballot(1), Slot(2)).is_err());
    }

    #[test]
    fn catches_a_leader_that_lacks_what_was_applied() {
        let mut durability = Durability::default();
        let mut agreement = Agreement::default();
        let entry = Entry { ballot: ballot(2), payload: Payload::Noop };
        agreement.check(NodeId(1), GroupId(1), Slot(4), &entry).unwrap();
        durability.applied(REPLICA, ballot(2), Slot(4)).unwrap();
        durability.applied(REPLICA, ballot(5), Slot(4)).unwrap();
        let elected = |round, last, of: u64| {
            let has = move |_| Some(ballot(of));
            let group = GroupId(1);
            let base = Slot(3);
            let leader = Elected { group, ballot: ballot(round), base, last: Slot(last) };
            durability.elected(leader, has, &agreement)
        };
        assert!(elected(1, 2, 1).is_ok(), "an earlier ballot may lack the slot");
        assert!(elected(3, 4, 2).is_ok());
        assert!(elected(3, 3, 2).is_err());
        assert!(elected(3, 4, 3).is_err());
    }

    #[test]
    fn catches_a_commit_that_is_gone() {
        let mut durability = Durability::default();
        let txn = TxnId { client: 1, seq: 1 };
        let at = Timestamp::from_micros(5);
        durability.acknowledged(GroupId(1), txn, at);
        assert!(durability.kept(GroupId(2), |_| None).is_ok());
        assert!(durability.kept(GroupId(1), |_| Some(Outcome::Committed(at))).is_ok());
        assert!(durability.kept(GroupId(1), |_| None).is_err());
        assert!(durability.kept(GroupId(1), |_| Some(Outcome::Aborted)).is_err());
    }
}

//! P2: each slot has one value. Replicas that have applied the same slot hold the same bytes,
//! whether they applied every slot or installed a snapshot (P7).

use crate::history::Violation;
use paxos::Entry;
use proto::{GroupId, NodeId, Slot};
use std::collections::BTreeMap;

/// The entry and tablet digest that were first reported for each slot. Every other node must report
/// the same entry and digest for that slot.
#[derive(Debug, Default)]
pub struct Agreement {
    chosen: BTreeMap<GroupId, BTreeMap<Slot, (NodeId, Entry)>>,
    contents: BTreeMap<(GroupId, Slot), (NodeId, u64)>,
    /// The slot at which each node's tablet was last compared.
    compared: BTreeMap<(GroupId, NodeId), Slot>,
}

impl Agreement {
    /// Compares an entry that a node has applied with the first entry that any node applied in the
    /// same slot. Both the value and the ballot must match, because a leader that re-proposes an
    /// old entry keeps the entry's ballot.
    ///
    /// # Errors
    /// The violation, if there is one.
    pub fn check(
        &mut self,
        node: NodeId,
        group: GroupId,
        slot: Slot,
        entry: &Entry,
    ) -> Result<(), Violation> {
        let chosen = self.chosen.entry(group).or_default();
        let (first, value) = chosen.entry(slot).or_insert_with(|| (node, entry.clone()));
        if value == entry {
            return Ok(());
        }
        let message = format!(
            "{group} {slot}: {node} has applied another value (of {}) than {first} (of {})",
            entry.ballot, value.ballot
        );
        Err(Violation::new("agreement", "P2", message))
    }

    /// All applied entries, ordered by group and slot.
    pub fn all(&self) -> impl Iterator<Item = (GroupId, Slot, &Entry)> {
        self.chosen.iter().flat_map(|(group, slots)| {
            slots.iter().map(move |(slot, (_, entry))| (*group, *slot, entry))
        })
    }

    /// Compares a node's tablet digest with that of another node that has applied the same entries
    /// up to `slot`.
    ///
    /// # Errors
    /// The violation, if there is one.
    pub fn contents(
        &mut self,
        node: NodeId,
        group: GroupId,
        slot: Slot,
        digest: u64,
    ) -> Result<(), Violation> {
        self.compared.insert((group, node), slot);
        let first = *self.contents.entry((group, slot)).or_insert((node, digest));
        if first.1 == digest {
            return Ok(());
        }
        let message = format!("{group} at {slot}: {node} holds other rows than {}", first.0);
        Err(Violation::new("agreement", "P2/P7", message))
    }

    /// Whether the node's tablet was last compared at `slot`.
    pub fn has_compared(&self, node: NodeId, group: GroupId, slot: Slot) -> bool {
        self.compared.get(&(group, node)) == Some(&slot)
    }

    /// The entry chosen in a slot, if a node has applied it.
    pub fn chosen(&self, group: GroupId, slot: Slot) -> Option<&Entry> {
        self.chosen.get(&group)?.get(&slot).map(|(_, entry)| entry)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use paxos::Payload;
    use proto::Ballot;

    fn entry(round: u64, value: &'static str) -> Entry {
        let ballot = Ballot { round, node: NodeId(1) };
        Entry { ballot, payload: Payload::Command(Bytes::from_static(value.as_bytes())) }
    }

    #[test]
    fn catches_two_values_of_one_slot() {
        let mut agreement = Agreement::default();
        let a = entry(1, "a");
        let b = entry(1, "b");
        assert!(agreement.check(NodeId(1), GroupId(1), Slot(1), &a).is_ok());
        assert!(agreement.check(NodeId(2), GroupId(1), Slot(2), &b).is_ok());
        assert!(agreement.check(NodeId(2), GroupId(2), Slot(1), &b).is_ok());
        assert!(agreement.check(NodeId(2), GroupId(1), Slot(1), &b).is_err());
        assert!(agreement.check(NodeId(2), GroupId(1), Slot(1), &entry(2, "a")).is_err());
    }

    #[test]
    fn catches_tablets_that_differ() {
        let mut agreement = Agreement::default();
        assert!(agreement.contents(NodeId(1), GroupId(1), Slot(4), 7).is_ok());
        assert!(agreement.contents(NodeId(2), GroupId(1), Slot(4), 7).is_ok());
        assert!(agreement.contents(NodeId(3), GroupId(1), Slot(5), 8).is_ok());
        assert!(agreement.contents(NodeId(3), GroupId(1), Slot(4), 8).is_err());
    }
}

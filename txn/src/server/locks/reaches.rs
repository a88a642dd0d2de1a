//! Summaries of the locks of large transactions (Z23).
//!
//! For each claim and table, a *reach* has a range around all such locks. It never shrinks. It spares
//! three walks over many locks: for a request of a range, for a prepare record, and for an escalation.

use super::escalation::{family_of, range_of, table_of, widen};
use super::{LockTable, Owner};
use crate::plants;
use proto::claim::Claim;
use proto::plant::has_fault;
use proto::{Key, KeyRange, Span, TxnId};
use std::collections::{BTreeMap, BTreeSet};

/// A prepare record lists spans up to this size (Z3).
pub(super) const SPANS_BYTES_MAX: usize = 4 << 20;
/// The locks are not summarised while they are below this fraction of a limit.
const COUNTED_FROM: usize = 16;
/// The memory of a lock besides its key. It needs as much again if a release may free it (G48).
const LOCK_BYTES: usize = 220;

/// The locks of a transaction, for each claim and table.
#[derive(Clone, Debug, Default)]
pub(super) struct Reaches {
    pub all: BTreeMap<(Claim, Key), Reach>,
    pub has_escalated: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Reach {
    pub spans: usize,
    pub hull: Option<KeyRange>,
    /// The range that was last requested in their place.
    pub escalated: Option<KeyRange>,
}

impl Reach {
    pub fn add(&mut self, span: &Span) {
        self.spans += 1;
        widen(self.hull.get_or_insert_with(|| range_of(span)), span);
    }
}

impl Reaches {
    /// The reach that a lock belongs to. Beyond `max` reaches, new tables share one.
    pub fn name(&self, span: &Span, claim: Claim, max: usize) -> (Claim, Key) {
        let name = (claim, table_of(span.start()));
        let has_room = self.all.len() <= max || self.all.contains_key(&name);
        if has_room { name } else { (claim, family_of(span.start())) }
    }

    fn add(&mut self, span: &Span, claim: Claim, max: usize) {
        self.all.entry(self.name(span, claim, max)).or_default().add(span);
    }

    fn hulls(&self) -> impl Iterator<Item = (&Claim, Span)> {
        self.all.iter().filter_map(|((claim, _), of)| Some((claim, Span::Range(of.hull.clone()?))))
    }
}

impl LockTable {
    /// Notes a lock that a transaction has just got.
    pub(super) fn count_reach(&mut self, txn: TxnId, span: &Span, claim: Claim) {
        let sizes = self.sizes;
        let owner = self.owner(txn);
        if let Some(reaches) = &mut owner.reaches {
            reaches.add(span, claim, sizes.portion_keys);
        } else if owner.held.len() > sizes.escalation_spans / COUNTED_FROM
            || owner.bytes > SPANS_BYTES_MAX / COUNTED_FROM
        {
            self.summarise(txn);
        }
    }

    /// Begins to keep the reaches of a transaction.
    pub(super) fn summarise(&mut self, txn: TxnId) {
        let Some(owner) = self.owners.get_mut(&txn).filter(|of| of.reaches.is_none()) else {
            return;
        };
        let reaches = owner.reaches.insert(Reaches::default());
        for span in &owner.held {
            for (claim, _) in self.held.get(span).into_iter().flat_map(|of| of.claims_of(txn)) {
                reaches.add(span, claim, self.sizes.portion_keys);
            }
        }
        self.large.insert(txn);
    }

    /// The memory for the locks of large transactions.
    pub(in crate::server) fn memory_bytes(&self) -> usize {
        let of = |owner: &Owner| owner.bytes + (owner.held.len() + owner.grants.len()) * LOCK_BYTES;
        self.large.iter().map(|txn| of(&self.owners[txn])).sum()
    }

    /// Like [`spans_besides`](Self::spans_besides). Many spans become a few ranges around them.
    pub(in crate::server) fn spans_around(
        &self,
        txn: TxnId,
        written: &BTreeSet<&Key>,
    ) -> Vec<Span> {
        let has_many =
            |of: &&Owner| of.held.len() > self.sizes.escalation_spans || of.bytes > SPANS_BYTES_MAX;
        match self.owners.get(&txn).filter(has_many).and_then(|of| of.reaches.as_ref()) {
            Some(_) if has_fault(plants::HULL_OMITTED) => Vec::new(),
            Some(reaches) => Vec::from_iter(BTreeSet::from_iter(reaches.hulls().map(|(_, of)| of))),
            None => self.spans_besides(txn, written),
        }
    }

    /// The transactions, other than `asker`, with a lock that conflicts with a claim. Some may repeat.
    ///
    /// Beyond a portion of locks, the search goes on only for the owners whose reaches conflict (Z4).
    pub(super) fn blockers(&self, asker: Option<TxnId>, span: &Span, claim: Claim) -> Vec<TxnId> {
        let mut holders = self
            .held
            .overlapping(span)
            .map(|(_, holders)| holders.conflicting(claim).flat_map(|group| group.keys().copied()));
        let first = holders.by_ref().take(self.sizes.portion_keys).flatten();
        let mut found = Vec::from_iter(first.filter(|of| Some(*of) != asker && self.knows(*of)));
        let mut holders = holders.peekable();
        if holders.peek().is_none() {
            return found;
        }
        found.dedup();
        let mut suspects = BTreeSet::new();
        for (txn, owner) in self.owners.iter().filter(|(txn, _)| Some(**txn) != asker) {
            let conflicts = |own: &Claim, held: &Span| own.conflicts(&claim) && held.overlaps(span);
            let blocks = |held: &Span| self.own_claims(*txn, held).any(|own| conflicts(&own, held));
            match &owner.reaches {
                _ if found.contains(txn) => {}
                Some(of) => suspects
                    .extend(of.hulls().any(|(own, hull)| conflicts(own, &hull)).then_some(*txn)),
                None => found.extend(
                    owner
                        .held
                        .iter()
                        .filter(|held| held.overlaps(span))
                        .any(blocks)
                        .then_some(*txn),
                ),
            }
        }
        while !suspects.is_empty()
            && let Some(holders) = holders.next()
        {
            found.extend(holders.filter(|holder| suspects.remove(holder)));
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Changes, Mode};
    use super::*;
    use proto::request::Age;
    use truetime::Timestamp;

    #[test]
    fn a_range_finds_its_conflicts_behind_many_other_locks() {
        let key = |n: u32| Key::from([&b"rows"[..], &n.to_be_bytes()].concat());
        let [own, large, around, small] = [1, 2, 3, 4].map(|client| TxnId { client, seq: 1 });
        let mut table = LockTable::default();
        for (txn, mode, numbers) in [
            (own, Mode::Exclusive, Vec::from_iter(1..3_000)),
            (large, Mode::Shared, Vec::from_iter(3_000..6_000)),
            (around, Mode::Exclusive, Vec::from_iter([0].into_iter().chain(7_000..9_000))),
            (small, Mode::Exclusive, vec![6_500]),
        ] {
            let spans = numbers.into_iter().map(|n| (Span::Key(key(n)), mode)).collect();
            let age = Age { start: Timestamp::MIN, first: txn };
            table.request(txn.client, txn, age, spans, Timestamp::MIN, &mut Changes::default());
        }
        let blockers = |end: u32, claim| {
            let range = Span::Range(KeyRange { start: key(1), end: key(end) });
            Vec::from_iter(BTreeSet::from_iter(table.blockers(Some(own), &range, claim)))
        };
        assert_eq!(blockers(6_000, Claim::SHARED), []);
        assert_eq!(blockers(7_000, Claim::EXCLUSIVE), [large, small]);
        assert_eq!(blockers(7_001, Claim::SHARED), [around, small]);
    }
}

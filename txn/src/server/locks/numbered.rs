//! Locks that an attempt frees before it ends (G48).
//!
//! The table holds one claim for each attempt, span and path. For a span with a numbered request, the
//! owner also lists the claims of its requests, and a release unites those that remain.
//!
//! ## Why a release frees nothing that is still needed
//! A request relies on an earlier claim only if no release can free that claim alone. An interval
//! always reaches to the newest request, so that holds for each smaller number. The keys of an
//! insert are the exception, and no other request relies on them.

use super::escalation::{bytes_of, table_of};
use super::grant_order::Turn;
use super::{Changes, LockTable, Rank, Ticket, Waiting};
use crate::plants;
use proto::claim::Claim;
use proto::locking::{Aim, Detail, Part, Release};
use proto::plant::has_fault;
use proto::{Span, TxnId};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use truetime::Timestamp;

/// The claim of one request on one span.
#[derive(Clone, Copy, Debug)]
struct Grant {
    number: u32,
    aim: Aim,
    claim: Claim,
}

/// The grants of one attempt. A span without an entry stays locked until the attempt ends.
#[derive(Clone, Debug, Default)]
pub(super) struct Grants {
    by_span: BTreeMap<Span, Vec<Grant>>,
    by_number: BTreeMap<u32, Vec<Span>>,
}

impl Grants {
    /// Whether a request may rely on the attempt's lock on a span, which covers its claim.
    pub fn lasts_for(&self, span: impl FnOnce() -> Span, claim: &Claim, request: Detail) -> bool {
        let lasts = |grant: &Grant| {
            let is_earlier = grant.number < request.number && grant.aim != Aim::Insert;
            grant.claim.covers(claim) && (is_earlier || [0, request.number].contains(&grant.number))
        };
        self.by_span.is_empty()
            || has_fault(plants::FREED_LOCK_RELIED_ON)
            || self.by_span.get(&span()).is_none_or(|grants| grants.iter().any(lasts))
    }

    pub fn is_empty(&self) -> bool {
        self.by_span.is_empty()
    }

    pub fn has(&self, span: &Span) -> bool {
        self.by_span.contains_key(span)
    }

    /// Keeps the locks on a span until the attempt ends.
    pub fn forget(&mut self, span: &Span) {
        self.by_span.remove(span);
    }

    /// Removes grants, and returns them in the order of their requests.
    fn take(
        &mut self,
        numbers: RangeInclusive<u32>,
        is_meant: impl Fn(&Span) -> bool,
    ) -> Vec<(Span, Grant)> {
        let mut taken = Vec::new();
        let unused = self.by_number.extract_if(numbers, |number, spans| {
            for span in spans.extract_if(.., |span| is_meant(span)) {
                let grants = self.by_span.get_mut(&span).into_iter();
                let own = grants.flat_map(|of| of.extract_if(.., |grant| grant.number == *number));
                taken.extend(own.map(|grant| (span.clone(), grant)));
            }
            spans.is_empty()
        });
        unused.for_each(drop);
        taken
    }
}

impl LockTable {
    /// Adds the lock of a request. No other lock may conflict.
    pub(super) fn grant(
        &mut self,
        txn: TxnId,
        (span, claim): (Span, Claim),
        request: Detail,
        turn: &mut Turn<'_>,
    ) {
        let Detail { number, aim, .. } = request;
        let owner = self.owner(txn);
        if owner.is_passing {
            turn.freed.push(span.clone()); // the senior must now deal with a holder
        }
        if aim == Aim::Table {
            owner.tables.insert(table_of(span.start()));
        }
        if number > 0 || owner.grants.has(&span) {
            let lasting = self.own_claims(txn, &span);
            let lasting =
                Vec::from_iter(lasting.map(|claim| Grant { number: 0, aim: Aim::Rows, claim }));
            let Grants { by_span, by_number } = &mut self.owner(txn).grants;
            by_span.entry(span.clone()).or_insert(lasting).push(Grant { number, aim, claim });
            if number > 0 {
                by_number.entry(number).or_default().push(span.clone());
            }
        }
        self.hold(txn, span, claim, turn.now);
    }

    /// Frees the locks and ends the waits of some requests, unless the attempt is immune. Locks that
    /// it yields are requested again under `ticket`, which must be larger than every earlier one.
    #[doc(hidden)]
    pub fn free(
        &mut self,
        txn: TxnId,
        release: &Release,
        ticket: Ticket,
        now: Timestamp,
        changes: &mut Changes,
    ) {
        let Some(owner) = self.owners.get(&txn).filter(|owner| !owner.immune) else { return };
        let (who, mut turn) = (owner.who, Turn::new(now, changes));
        let numbers = release.first.max(1)..=release.last;
        let mut again = Vec::new();
        if !numbers.is_empty() {
            again = self.take_back(txn, numbers, &release.part, &mut turn);
        }
        if let Part::Yielded(passing) = &release.part {
            let known = Vec::from_iter(
                passing.iter().filter(|other| **other != txn && self.knows(**other)),
            );
            for other in known {
                self.owner(txn).passing.insert(*other);
                self.owner(*other).is_passing = true;
                turn.due.extend(self.ranks_of(*other));
            }
            again.reverse();
            let detail =
                Detail { number: release.last.saturating_add(1), aim: Aim::Table, snapshot: None };
            let (rank, own) = (Rank { who, ticket }, again.len());
            self.advance(
                Waiting { rank, rest: again, own, detail, since: now, queued: false },
                &mut turn,
            );
        }
        self.forget_if_empty(txn, &mut turn);
        self.wake(turn);
    }

    /// Returns the spans that the requests have held or waited for.
    fn take_back(
        &mut self,
        txn: TxnId,
        numbers: RangeInclusive<u32>,
        part: &Part,
        turn: &mut Turn<'_>,
    ) -> Vec<(Span, Claim)> {
        let keys = if let Part::Keys(keys) = part {
            Some(std::collections::BTreeSet::from_iter(keys))
        } else {
            None
        };
        let is_meant = |span: &Span| {
            keys.as_ref().is_none_or(|keys| matches!(span, Span::Key(key) if keys.contains(key)))
        };
        let mut taken = Vec::new();
        for (span, grant) in self.owner(txn).grants.take(numbers.clone(), is_meant) {
            if grant.aim == Aim::Table {
                self.freed_tables.insert(table_of(span.start()));
            }
            self.unite_again(txn, &span);
            turn.freed.push(span.clone());
            taken.push((span, grant.claim));
        }
        for Rank { ticket, .. } in self.ranks_of(txn).into_iter().filter(|_| keys.is_none()) {
            let Waiting { rest, own, detail, .. } = &self.waiting[&ticket];
            if numbers.contains(&detail.number) {
                taken.extend(rest.iter().take(*own).rev().cloned());
                self.stop_waiting(ticket, turn);
            }
        }
        taken
    }

    /// Replaces the attempt's claims on a span by those of its remaining grants.
    fn unite_again(&mut self, txn: TxnId, span: &Span) {
        let own = self.held.get(span).and_then(|holders| holders.claims_of(txn).next());
        let Some(since) = own.map(|(_, since)| *since) else { return };
        self.let_go(txn, span);
        let owner = self.owner(txn);
        if let Some(position) = owner.held.iter().rposition(|held| held == span) {
            owner.held.remove(position);
            owner.bytes = owner.bytes.saturating_sub(bytes_of(span));
            owner.reaches.forget_from(position);
        }
        let left = owner.grants.by_span.get(span).cloned().unwrap_or_default();
        if left.is_empty() {
            owner.grants.forget(span);
        }
        left.into_iter().for_each(|grant| self.hold(txn, span.clone(), grant.claim, since));
    }
}

//! Locks that an attempt frees before it ends (G48).
//!
//! The table holds one claim for each attempt, span and path. For a span with a numbered request, the
//! owner also lists the claims of its requests, and a release unites those that remain.
//!
//! ## Why a release frees nothing that is still needed
//! A request relies on an earlier claim only if no release can free that claim alone. An interval
//! always reaches to the newest request, so that holds for each smaller number. Conditional
//! requests are the exception, and no other request relies on them.

use super::escalation::{bytes_of, table_of};
use super::grant_order::Round;
use super::{Changes, LockTable, Rank, Ticket, Waiting};
use crate::plants;
use proto::claim::Claim;
use proto::locking::{Aim, Detail, Part, Release};
use proto::plant::has_fault;
use proto::{Key, KeyRange, Span, TxnId};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use truetime::Timestamp;

/// The claim of one request on one span.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Grant {
    number: u32,
    aim: Aim,
    claim: Claim,
}

/// The grants of one attempt. A span without an entry stays locked until the attempt ends.
#[derive(Clone, Debug, Default)]
pub(super) struct Grants {
    /// The spans of one request share their list (Z23).
    by_span: BTreeMap<Span, Arc<[Grant]>>,
    last: Arc<[Grant]>,
    by_number: BTreeMap<u32, Vec<Span>>,
}

impl Grants {
    /// Whether a request may rely on the attempt's lock on a span, which covers its claim.
    pub fn lasts_for(&self, span: impl FnOnce() -> Span, claim: &Claim, request: Detail) -> bool {
        let lasts = |grant: &Grant| {
            let is_earlier = grant.number < request.number && !grant.aim.is_conditional();
            grant.claim.covers(claim) && (is_earlier || [0, request.number].contains(&grant.number))
        };
        self.by_span.is_empty()
            || has_fault(plants::FREED_LOCK_RELIED_ON)
            || self.by_span.get(&span()).is_none_or(|grants| grants.iter().any(lasts))
    }

    pub fn is_empty(&self) -> bool {
        self.by_span.is_empty()
    }

    pub fn len(&self) -> usize {
        self.by_span.len()
    }

    /// Frees the memory of one grant of an ended attempt. Returns whether it had one.
    pub fn shrink(&mut self) -> bool {
        let has_span = self.by_span.pop_last().is_some();
        let Some(mut last) = self.by_number.last_entry() else { return has_span };
        if last.get_mut().pop().is_none() {
            last.remove();
        }
        true
    }

    fn set(&mut self, span: &Span, grants: &[Grant]) {
        if *self.last != *grants {
            self.last = grants.into();
        }
        self.by_span.insert(span.clone(), self.last.clone());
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
                let Some(grants) = self.by_span.get_mut(&span) else { continue };
                let is_own = |grant: &&Grant| grant.number == *number;
                taken.extend(grants.iter().filter(is_own).map(|grant| (span.clone(), *grant)));
                let left = Vec::from_iter(grants.iter().filter(|of| !is_own(of)).copied());
                *grants = if left.is_empty() { Arc::default() } else { left.into() };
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
        round: &mut Round<'_>,
    ) {
        let Detail { number, aim, .. } = request;
        let owner = self.owner(txn);
        let span = match span {
            // The key may be a slice of a whole message.
            Span::Key(key) if owner.reaches.is_some() => Span::Key(Key::copy_from_slice(&key)),
            span => span,
        };
        if owner.is_passing {
            round.freed.push(span.clone()); // the senior must now deal with a holder
        }
        if aim == Aim::Table {
            owner.tables.insert(table_of(span.start()));
        }
        if number > 0 || owner.grants.has(&span) {
            let lasting = || {
                let claims = self.own_claims(txn, &span);
                Vec::from_iter(claims.map(|claim| Grant { number: 0, aim: Aim::Rows, claim }))
            };
            let known = self.owners[&txn].grants.by_span.get(&span);
            let mut all = known.map_or_else(lasting, |known| known.to_vec());
            all.push(Grant { number, aim, claim });
            let grants = &mut self.owner(txn).grants;
            grants.set(&span, &all);
            if number > 0 {
                grants.by_number.entry(number).or_default().push(span.clone());
            }
        }
        self.hold(txn, span, claim, round.now);
    }

    /// Frees the locks and ends the waits of some requests, unless the attempt is immune. Locks that
    /// it yields are requested again under `ticket`, which must be larger than every earlier one.
    pub fn free(
        &mut self,
        txn: TxnId,
        release: &Release,
        ticket: Ticket,
        now: Timestamp,
        changes: &mut Changes,
    ) {
        let Some(owner) = self.owners.get(&txn).filter(|owner| !owner.immune) else { return };
        let (who, mut round) = (owner.who, Round::new(now, changes));
        let numbers = release.first.max(1)..=release.last;
        let mut again = Vec::new();
        if !numbers.is_empty() {
            again = self.take_back(txn, numbers, &release.part, &mut round);
        }
        if let Part::Yielded(passing) = &release.part {
            let known = Vec::from_iter(
                passing.iter().filter(|other| **other != txn && self.knows(**other)),
            );
            for other in known {
                self.owner(txn).passing.insert(*other);
                self.owner(*other).is_passing = true;
                round.due.extend(self.ranks_of(*other));
            }
            again.reverse();
            let detail =
                Detail { number: release.last.saturating_add(1), aim: Aim::Table, snapshot: None };
            let (rank, own) = (Rank { who, ticket }, again.len());
            self.advance(
                Waiting { rank, rest: again, own, detail, since: now, queued: false },
                &mut round,
            );
        }
        self.forget_if_empty(txn, &mut round);
        self.wake(round);
    }

    /// Returns the spans that the requests have held or waited for.
    fn take_back(
        &mut self,
        txn: TxnId,
        numbers: RangeInclusive<u32>,
        part: &Part,
        round: &mut Round<'_>,
    ) -> Vec<(Span, Claim)> {
        let keys = if let Part::Keys(keys) = part { Some(BTreeSet::from_iter(keys)) } else { None };
        let is_meant = |span: &Span| {
            keys.as_ref().is_none_or(|keys| matches!(span, Span::Key(key) if keys.contains(key)))
        };
        let mut taken = Vec::new();
        for (span, grant) in self.owner(txn).grants.take(numbers.clone(), is_meant) {
            if grant.aim == Aim::Table {
                self.freed_tables.insert(table_of(span.start()));
            }
            taken.push((span, grant.claim));
        }
        let spans = BTreeSet::from_iter(taken.iter().map(|(span, _)| span));
        if spans.len() > self.sizes.portion_keys {
            round.freed.push(Span::Range(KeyRange::all()));
        } else {
            round.freed.extend(spans.iter().copied().cloned());
        }
        self.unite_again(txn, spans);
        for Rank { ticket, .. } in self.ranks_of(txn).into_iter().filter(|_| keys.is_none()) {
            let Waiting { rest, own, detail, .. } = &self.waiting[&ticket];
            if numbers.contains(&detail.number) {
                taken.extend(rest.iter().take(*own).rev().cloned());
                self.stop_waiting(ticket, round);
            }
        }
        taken
    }

    /// Replaces the attempt's claims on some spans by those of its remaining grants.
    fn unite_again(&mut self, txn: TxnId, mut spans: BTreeSet<&Span>) {
        // They are mostly the newest ones.
        let (held, mut freed, mut kept) = (&mut self.owner(txn).held, Vec::new(), Vec::new());
        while !spans.is_empty()
            && let Some(span) = held.pop()
        {
            if spans.remove(&span) { freed.push(span) } else { kept.push(span) }
        }
        held.extend(kept.into_iter().rev());
        for span in freed.into_iter().rev() {
            let own = self.held.get(&span).and_then(|holders| holders.claims_of(txn).next());
            let since = own.map(|(_, since)| *since).unwrap_or_default();
            self.let_go(txn, &span);
            let owner = self.owner(txn);
            owner.bytes = owner.bytes.saturating_sub(bytes_of(&span));
            let left = owner.grants.by_span.remove(&span).unwrap_or_default();
            if !left.is_empty() {
                owner.grants.by_span.insert(span.clone(), left.clone());
            }
            left.iter().for_each(|grant| self.hold(txn, span.clone(), grant.claim, since));
        }
    }
}

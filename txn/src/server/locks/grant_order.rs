//! Grant order: decides which requests get a lock, wait, or are retried.

use super::by_claim::ByClaim;
use super::escalation::bytes_of;
use super::{Changes, LockTable, Owner, Rank, Seniority, Ticket, Waiting};
use crate::plants;
use proto::claim::Claim;
use proto::keys::Span;
use proto::locking::Detail;
use proto::plant::has_fault;
use proto::{KeyRange, TxnId};
use std::collections::BTreeSet;
use std::ops::Bound;
use truetime::Timestamp;

/// The context for one call to the lock table.
pub(super) struct Round<'a> {
    pub now: Timestamp,
    pub changes: &'a mut Changes,
    /// Spans released during this call. Requests waiting for an overlapping span are retried.
    pub freed: Vec<Span>,
    /// Further requests to retry.
    pub due: BTreeSet<Rank>,
}

impl Round<'_> {
    pub fn new(now: Timestamp, changes: &mut Changes) -> Round<'_> {
        Round { now, changes, freed: Vec::new(), due: BTreeSet::new() }
    }
}

/// The result of trying to lock a span.
enum Availability {
    /// The transaction already holds a lock that covers the span, or the span is empty.
    Held,
    Free,
    Blocked,
}

fn is_empty(span: &Span) -> bool {
    matches!(span, Span::Range(range) if range.is_empty())
}

impl LockTable {
    /// Locks as many of a request's spans as possible. The request is granted if it gets all of
    /// them, and is otherwise queued on the first span that is not free.
    pub(super) fn advance(&mut self, mut waiting: Waiting, round: &mut Round<'_>) {
        self.tries += 1;
        let rank = waiting.rank;
        let txn = rank.who.txn();
        let ticket = rank.ticket;
        while let Some((span, claim)) = waiting.rest.pop() {
            self.work += 1;
            let detail =
                if waiting.rest.len() < waiting.own { waiting.detail } else { Detail::default() };
            match self.clear_the_way(rank, &span, claim, round) {
                Availability::Blocked => {
                    if !waiting.queued {
                        self.queues.get_or_default(&span).insert(claim, rank, ());
                        (waiting.queued, waiting.since) = (true, round.now);
                    }
                    round.due.extend(self.passing(rank, &span));
                    waiting.rest.push((span, claim));
                    if let Some(owner) = self.owners.get_mut(&txn) {
                        owner.tickets.insert(ticket);
                    }
                    self.waiting.insert(ticket, waiting);
                    return;
                }
                way => {
                    if std::mem::take(&mut waiting.queued) {
                        self.leave_queue(rank, &span, &claim);
                        self.waits.add(round.now, waiting.since, &span);
                    }
                    let needs_lock = match way {
                        Availability::Held if !self.owner(txn).grants.is_empty() => {
                            !is_empty(&span) && !self.keeps(txn, &span, &claim, detail)
                        }
                        way => matches!(way, Availability::Free),
                    };
                    if needs_lock {
                        // A senior that it has passed may now wound it.
                        let is_spared = self
                            .owners
                            .get(&txn)
                            .is_some_and(|of| of.is_non_preemptive && !of.is_stalled);
                        if !is_spared
                            && self.seniors_waiting(rank.who, &span, claim).next().is_some()
                        {
                            round.freed.push(span.clone());
                        }
                        self.grant(txn, (span, claim), detail, round);
                    }
                }
            }
        }
        if let Some(owner) = self.owners.get_mut(&txn) {
            owner.tickets.remove(&ticket);
        }
        round.changes.granted.push((txn, ticket));
    }

    /// Wounds younger and idle holders with conflicting locks. Returns whether the transaction can
    /// lock the span afterwards, or already holds it.
    fn clear_the_way(
        &mut self,
        rank: Rank,
        span: &Span,
        claim: Claim,
        round: &mut Round<'_>,
    ) -> Availability {
        let txn = rank.who.txn();
        if is_empty(span) || self.holds(txn, span, &claim) {
            return Availability::Held;
        }
        let mut blocked = false;
        for other in self.blockers(Some(txn), span, claim) {
            let Some(owner) = self.owners.get(&other) else { continue }; // it was just wounded
            let senior = rank.who < owner.who && !self.spares(txn, owner);
            let yields = owner.is_idle && !has_fault(plants::IDLE_KEEPS_LOCKS);
            if (senior || yields) && !owner.immune {
                self.wound(other, round);
                continue;
            }
            if senior {
                round.changes.hindering.insert(other);
            }
            blocked = true;
        }
        // Older transactions waiting for the same span go first. Otherwise they could starve.
        blocked |= self.ahead_of(rank.who, span, claim).next().is_some();
        if blocked { Availability::Blocked } else { Availability::Free }
    }

    /// The seniors of `who` that wait for an overlapping span with a conflicting claim.
    pub(super) fn seniors_waiting<'a>(
        &'a self,
        who: Seniority,
        span: &'a Span,
        claim: Claim,
    ) -> impl Iterator<Item = TxnId> {
        let groups = self.queues.overlapping(span).flat_map(move |(_, of)| of.conflicting(claim));
        let seniors = groups.flat_map(move |group| group.range(..Rank { who, ticket: 0 }));
        seniors.map(|(rank, ())| rank.who.txn())
    }

    /// Whether the transaction already holds the entire span with this claim or a stronger one.
    pub(in crate::server) fn holds(&self, txn: TxnId, span: &Span, claim: &Claim) -> bool {
        let mut own = self.held.covering(span).flat_map(|(_, holders)| holders.claims_of(txn));
        own.any(|(own, _)| own.covers(claim))
    }

    /// Like [`holds`](Self::holds), with a lock that no release frees before that of this request.
    pub(super) fn keeps(&self, txn: TxnId, span: &Span, claim: &Claim, request: Detail) -> bool {
        let Some(Owner { grants, .. }) = self.owners.get(&txn) else { return false };
        self.held.covering(span).any(|(place, holders)| {
            holders.claims_of(txn).any(|(own, _)| own.covers(claim))
                && grants.lasts_for(|| place.span(), claim, request)
        })
    }

    /// The claims of a transaction on exactly this span.
    pub(super) fn own_claims(&self, txn: TxnId, span: &Span) -> impl Iterator<Item = Claim> {
        let own = self.held.get(span).into_iter().flat_map(move |holders| holders.claims_of(txn));
        own.map(|(claim, _)| claim)
    }

    /// Adds a lock. The caller must first check that no other lock conflicts. Two claims of the
    /// transaction on one span and path become their union.
    pub(in crate::server) fn hold(
        &mut self,
        txn: TxnId,
        span: Span,
        claim: Claim,
        since: Timestamp,
    ) {
        if let Some((position, both)) = self.continued(txn, &span, claim) {
            self.held.get_or_default(&both).insert(claim, txn, since);
            let old = std::mem::replace(&mut self.owner(txn).held[position], both);
            self.let_go(txn, &old);
            return self.count_reach(txn, &span, claim);
        }
        let (sole, mut is_first) = (&mut self.sole, false);
        let holders = self.held.get_or(&span, || {
            is_first = true;
            let known = sole.take().filter(|of| of.iter().eq([(&txn, claim, &since)]));
            let new = || {
                let mut holders = ByClaim::default();
                holders.insert(claim, txn, since);
                holders
            };
            sole.insert(known.unwrap_or_else(new)).clone()
        });
        let (mut is_new, mut claim) = (is_first, claim);
        if !is_first {
            is_new = holders.claims_of(txn).next().is_none();
            let united =
                holders.claims_of(txn).find_map(|(own, _)| Some((own, own.union(&claim)?)));
            if let Some((own, union)) = united {
                holders.remove(&own, &txn);
                claim = union;
            }
            holders.insert(claim, txn, since);
        }
        if is_new {
            let owner = self.owner(txn);
            owner.bytes += bytes_of(&span);
            owner.held.push(span.clone());
        }
        self.count_reach(txn, &span, claim);
    }

    pub(super) fn owner(&mut self, txn: TxnId) -> &mut Owner {
        self.owners.get_mut(&txn).expect("a holder has an entry")
    }

    pub(super) fn wound(&mut self, txn: TxnId, round: &mut Round<'_>) {
        assert!(self.owners.get(&txn).is_none_or(|owner| !owner.immune), "X2: {txn} is immune");
        self.remove(txn, round);
        round.changes.wounded.push(txn);
    }

    pub(super) fn remove(&mut self, txn: TxnId, round: &mut Round<'_>) {
        let Some(owner) = self.owners.remove(&txn) else { return };
        self.attempts.remove(&owner.who);
        self.large.remove(&txn);
        self.freed_tables.extend(owner.tables);
        for ticket in owner.tickets {
            self.stop_waiting(ticket, round);
        }
        if owner.held.len() > self.sizes.portion_keys && !has_fault(plants::WALKS_ALL) {
            self.ended.insert(txn, (owner.held, owner.grants));
            return round.freed.push(Span::Range(KeyRange::all()));
        }
        for span in owner.held {
            self.let_go(txn, &span);
            round.freed.push(span);
        }
    }

    /// Removes at most `count` locks of ended transactions.
    pub(in crate::server) fn sweep(&mut self, count: usize) {
        for _ in 0..count {
            let Some(mut first) = self.ended.first_entry() else { return };
            let (txn, (held, grants)) = (*first.key(), first.get_mut());
            let has_grants = grants.shrink();
            match held.pop() {
                Some(span) => self.let_go(txn, &span),
                None if has_grants => {}
                None => drop(first.remove()),
            }
        }
    }

    pub(in crate::server) fn is_swept(&self) -> bool {
        self.ended.is_empty()
    }

    /// Removes a transaction that has no locks and waits for none.
    pub(super) fn forget_if_empty(&mut self, txn: TxnId, round: &mut Round<'_>) {
        let owner = self.owners.get(&txn);
        if owner.is_some_and(|owner| owner.held.is_empty() && owner.tickets.is_empty()) {
            self.remove(txn, round);
        }
    }

    /// Removes a transaction's claims on one span. The caller must update the owner's list.
    pub(super) fn let_go(&mut self, txn: TxnId, span: &Span) {
        self.work += 1;
        let Some(holders) = self.held.get_mut(span) else { return };
        if holders.iter().all(|(holder, ..)| *holder == txn) {
            self.held.remove(span);
        } else {
            holders.remove_all(&txn);
        }
    }

    pub(super) fn stop_waiting(&mut self, ticket: Ticket, round: &mut Round<'_>) {
        let Some(mut waiting) = self.waiting.remove(&ticket) else { return };
        if let Some(owner) = self.owners.get_mut(&waiting.rank.who.txn()) {
            owner.tickets.remove(&ticket);
        }
        if let Some((span, claim)) = waiting.rest.pop() {
            self.leave_queue(waiting.rank, &span, &claim);
            self.waits.add(round.now, waiting.since, &span);
            round.freed.push(span);
        }
    }

    fn leave_queue(&mut self, rank: Rank, span: &Span, claim: &Claim) {
        if let Some(queue) = self.queues.get_mut(span) {
            queue.remove(claim, &rank);
            if queue.is_empty() {
                self.queues.remove(span);
            }
        }
    }

    /// Retries the waiting requests that a release may have unblocked, starting with the most
    /// senior request of each claim in the queues that overlap a freed span. When a request leaves
    /// its queue, the next one with its claim is tried. When it stays blocked, so do its juniors
    /// with that claim. Only other requests from the same transaction are still tried.
    pub(super) fn wake(&mut self, mut round: Round<'_>) {
        loop {
            for span in std::mem::take(&mut round.freed) {
                let groups = self.queues.overlapping(&span).flat_map(|(_, queue)| queue.groups());
                round.due.extend(groups.filter_map(|(_, group)| group.keys().next()));
            }
            // Try seniors first. Otherwise a junior could get a lock only to be wounded
            // immediately.
            let Some(rank) = round.due.pop_first() else { return };
            let Some(waiting) = self.waiting.remove(&rank.ticket) else { continue };
            let Some((span, claim)) = waiting.rest.last().cloned() else { continue };
            self.advance(waiting, &mut round);
            let Some(queue) = self.queues.get(&span) else { continue };
            let Some((_, group)) = queue.groups().find(|(own, _)| **own == claim) else { continue };
            let stays = group.contains_key(&rank);
            let after = (Bound::Excluded(rank), Bound::Unbounded);
            let mut later = group.range(after).map(|(next, ())| *next);
            let is_unheld = || self.blockers(Some(rank.who.txn()), &span, claim).is_empty();
            if stays && is_unheld() {
                // Only a queue blocks it, and a non-preemptive junior may not stand in that one.
                round.due.extend(later.clone().find(|next| self.is_non_preemptive(next.who.txn())));
            }
            let next = later.next();
            round.due.extend(next.filter(|next| !stays || next.who == rank.who));
        }
    }
}

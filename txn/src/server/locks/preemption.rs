//! Non-preemptive transactions, which wait for each other whatever their ages (G23).
//!
//! Such waits can form a cycle. In each cycle, a senior waits for a junior that waits too. After a
//! second, the junior's client marks it as *stalled* in all its groups. The senior then wounds it.
//!
//! ## Why that is safe, and why every wait ends
//! This policy changes who waits, and never who may hold a lock. So conflicting locks stay apart (X1),
//! whatever happens to a mark: one that is late or wrong causes only a delay or an abort.
//!
//! A cycle of waits cannot point from junior to senior all the way round. So in it, a senior S waits
//! for a junior J, and J waits too. A request queues only behind seniors, so J holds a lock that S needs.
//! 1. J is not immune. Then both are non-preemptive in this group, or S would have wounded J. A client that
//!    has sent a non-preemptive or a `NoWait` request repeats the mark in all its groups while it waits. That
//!    tries S's request again, which wounds J.
//! 2. J is immune, and not non-preemptive or S is not. Its group sends `Wound` to the coordinator (X2).
//! 3. J is immune, or its commit waits and so sends no mark. A non-preemptive transaction takes its locks
//!    before its commit, so this is rare: a participant still widens the claim on stamped keys, and
//!    `NoWait` alone takes nothing ahead. The coordinator's time-out ends such a wait (Z19).
//!
//! A junior must not queue behind a senior that waits for it: that would be a cycle of two, which
//! only an abort ends. So it passes ([`LockTable::may_pass`]), also if the senior begins to wait
//! later. No conflict wounds the oldest transaction unless it is idle, and a retry keeps its age. So
//! none starves. `model.rs` checks the rules of one table on every schedule within its bounds.
//!
//! ## Sessions of the PostgreSQL port (G49)
//! They send no marks: their [arbiter](crate::client::Arbiter) finds each cycle that they are in. As
//! in PostgreSQL, non-preemptive requests do not queue behind each other for one key, so such a queue closes
//! no cycle. One that waits for a range lets a waiter pass when its arbiter asks for that.

use super::{Changes, LockTable, Owner, Rank, Seniority};
use crate::plants;
use proto::TxnId;
use proto::claim::Claim;
use proto::keys::Span;
use proto::plant::has_fault;
use truetime::Timestamp;

impl LockTable {
    pub(super) fn is_non_preemptive(&self, txn: TxnId) -> bool {
        self.owners.get(&txn).is_some_and(|owner| owner.is_non_preemptive)
    }

    /// Whether a senior waits for a holder, instead of wounding it.
    pub(super) fn spares(&self, senior: TxnId, holder: &Owner) -> bool {
        holder.is_non_preemptive
            && (!holder.is_stalled || has_fault(plants::STALLED_SPARED))
            && self.owners.get(&senior).is_some_and(|owner| owner.is_sparing)
    }

    /// The spans that a transaction waits for.
    fn awaited(&self, txn: TxnId) -> impl Iterator<Item = &(Span, Claim)> {
        let tickets = self.owners.get(&txn).into_iter().flat_map(|owner| &owner.tickets);
        tickets.filter_map(|ticket| self.waiting.get(ticket)?.rest.last())
    }

    pub(super) fn ranks_of(&self, txn: TxnId) -> Vec<Rank> {
        let Some(owner) = self.owners.get(&txn) else { return Vec::new() };
        owner.tickets.iter().map(|ticket| Rank { who: owner.who, ticket: *ticket }).collect()
    }

    /// Whether one transaction waits for a lock of another one.
    fn waits_for(&self, waiter: TxnId, holder: TxnId) -> bool {
        self.awaited(waiter)
            .any(|(span, claim)| self.blockers(Some(waiter), span, *claim).contains(&holder))
    }

    /// Whether a transaction need not queue behind a senior.
    fn may_pass(&self, txn: TxnId, senior: TxnId) -> bool {
        let (Some(own), Some(other)) = (self.owners.get(&txn), self.owners.get(&senior)) else {
            return false;
        };
        let waits_for_keys = || self.awaited(senior).all(|(span, _)| matches!(span, Span::Key(_)));
        other.passing.contains(&txn)
            || own.is_non_preemptive && other.is_non_preemptive && waits_for_keys()
            || own.is_sparing && self.waits_for(senior, txn)
    }

    /// The waiting transactions that a request queues behind: seniors, and those that it lets pass.
    pub(super) fn ahead_of<'a>(
        &'a self,
        who: Seniority,
        span: &'a Span,
        claim: Claim,
    ) -> impl Iterator<Item = TxnId> {
        let txn = who.txn();
        let passing = self.owners.get(&txn).into_iter().flat_map(|owner| &owner.passing).copied();
        let passing = passing.filter(move |other| {
            let meets =
                |(of, wanted): &(Span, Claim)| of.overlaps(span) && wanted.conflicts(&claim);
            let yields = self.owners.get(other).is_some_and(|of| of.passing.contains(&txn));
            !yields && self.awaited(*other).any(meets) && !self.waits_for(*other, txn)
        });
        let seniors = self.seniors_waiting(who, span, claim);
        seniors.filter(move |senior| !self.may_pass(txn, *senior)).chain(passing)
    }

    /// The other requests that [may pass](Self::may_pass) one that waits for this span.
    pub(super) fn passing(&self, rank: Rank, span: &Span) -> Vec<Rank> {
        let Some(owner) = self.owners.get(&rank.who.txn()).filter(|of| of.is_sparing) else {
            return Vec::new();
        };
        let others = self
            .blockers(None, span, Claim::EXCLUSIVE)
            .into_iter()
            .chain(owner.passing.iter().copied());
        others.flat_map(|txn| self.ranks_of(txn)).filter(|later| *later > rank).collect()
    }

    /// Whether no other transaction that is in use holds one of these locks (G25).
    pub(super) fn is_free(&self, txn: TxnId, spans: &[(Span, Claim)]) -> bool {
        let mut blockers =
            spans.iter().flat_map(|(span, claim)| self.blockers(Some(txn), span, *claim));
        blockers.all(|other| self.owners[&other].is_idle)
    }

    /// Sets or removes the mark. A senior that already waits wounds the transaction at once.
    pub fn set_stalled(
        &mut self,
        txn: TxnId,
        is_stalled: bool,
        now: Timestamp,
        changes: &mut Changes,
    ) {
        let Some(owner) = self.owners.get_mut(&txn) else { return };
        owner.is_stalled = is_stalled;
        if is_stalled {
            self.retry_blocked_by(txn, now, changes);
        }
    }
}

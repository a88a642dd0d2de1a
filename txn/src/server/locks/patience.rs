//! Patient transactions, which wait for each other whatever their ages (G23).
//!
//! Such waits can form a cycle. In each cycle, a senior waits for a junior that waits too. After a
//! second, the junior's client marks it as *stalled* in all its groups. The senior then wounds it.
//!
//! ## Why that is safe, and why every wait ends
//! Patience changes who waits, and never who may hold a lock. So conflicting locks stay apart (X1),
//! whatever happens to a mark: one that is late or wrong causes only a delay or an abort.
//!
//! A cycle of waits cannot point from junior to senior all the way round. So in it, a senior S waits
//! for a junior J, and J waits too. A request queues only behind seniors, so J holds a lock that S needs.
//! 1. J is not immune. Then both are patient in this group, or S would have wounded J. A client that
//!    has sent a patient or a `NoWait` request repeats the mark in all its groups while it waits. That
//!    tries S's request again, which wounds J.
//! 2. J is immune, and not patient or S is not. Its group sends `Wound` to the coordinator (X2).
//! 3. J is immune, or its commit waits and so sends no mark. A patient transaction takes its locks
//!    before its commit, so this is rare: a participant still widens the claim on stamped keys, and
//!    `NoWait` alone takes nothing ahead. The coordinator's time-out ends such a wait (Z19).
//!
//! A junior must not queue behind a senior that waits for it: that would be a cycle of two, which
//! only an abort ends. So it passes ([`LockTable::may_pass`]), also if the senior begins to wait
//! later. No conflict wounds the oldest transaction unless it is idle, and a retry keeps its age. So
//! none starves. `model.rs` checks the rules of one table on every schedule within its bounds.

use super::{Changes, LockTable, Owner, Rank};
use crate::plants;
use proto::TxnId;
use proto::claim::Claim;
use proto::keys::Span;
use proto::plant::has_fault;
use truetime::Timestamp;

impl LockTable {
    fn is_patient(&self, txn: TxnId) -> bool {
        self.owners.get(&txn).is_some_and(|owner| owner.is_patient)
    }

    /// Whether a senior waits for a holder, instead of wounding it.
    pub(super) fn spares(&self, senior: TxnId, holder: &Owner) -> bool {
        holder.is_patient
            && (!holder.is_stalled || has_fault(plants::STALLED_SPARED))
            && self.is_patient(senior)
    }

    /// The transactions with a lock that conflicts with a claim.
    fn blockers<'a>(&'a self, (span, claim): &'a (Span, Claim)) -> impl Iterator<Item = TxnId> {
        let groups = self.held.overlapping(span).flat_map(|(_, of)| of.conflicting(*claim));
        groups.flat_map(|group| group.keys().copied())
    }

    /// Whether a transaction need not queue behind a senior, because that waits for it anyway.
    pub(super) fn may_pass(&self, txn: TxnId, senior: TxnId) -> bool {
        let tickets = self.owners.get(&senior).into_iter().flat_map(|owner| &owner.tickets);
        let mut wanted = tickets.filter_map(|ticket| self.waiting.get(ticket)?.rest.last());
        self.is_patient(txn) && wanted.any(|wanted| self.blockers(wanted).any(|of| of == txn))
    }

    /// The later requests that [may pass](Self::may_pass) one that waits for this span.
    pub(super) fn passing(&self, rank: Rank, span: &Span) -> Vec<Rank> {
        if !self.is_patient(rank.who.txn()) {
            return Vec::new();
        }
        let wanted = (span.clone(), Claim::EXCLUSIVE);
        let holders = self.blockers(&wanted).filter_map(|txn| self.owners.get(&txn));
        let ranks = holders
            .flat_map(|of| of.tickets.iter().map(|ticket| Rank { who: of.who, ticket: *ticket }));
        ranks.filter(|later| *later > rank).collect()
    }

    /// Whether no other transaction that is in use holds one of these locks (G25).
    pub(super) fn is_free(&self, txn: TxnId, spans: &[(Span, Claim)]) -> bool {
        let mut blockers = spans.iter().flat_map(|wanted| self.blockers(wanted));
        blockers.all(|other| other == txn || self.owners.get(&other).is_none_or(|of| of.is_idle))
    }

    /// Sets or removes the mark. A senior that already waits wounds the transaction at once.
    #[doc(hidden)]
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

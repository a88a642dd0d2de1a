//! Grant order: decides which requests get a lock, wait, or are retried.

use super::{Changes, Lock, LockTable, Mode, Rank, Ticket, Waiting, conflict, covers};
use proto::TxnId;
use proto::keys::Span;
use std::collections::BTreeSet;
use std::ops::Bound;
use truetime::Timestamp;

/// The context for one call to the lock table.
pub(super) struct Turn<'a> {
    pub now: Timestamp,
    pub changes: &'a mut Changes,
    /// Spans released during this call. Requests waiting for an overlapping span are retried.
    pub freed: Vec<Span>,
}

/// The result of trying to lock a span.
enum Availability {
    /// The transaction already holds a lock that covers the span, or the span is empty.
    Held,
    Free,
    Blocked,
}

impl LockTable {
    /// Locks as many of a request's spans as possible. The request is granted if it gets all of
    /// them, and is otherwise queued on the first span that is not free.
    pub(super) fn advance(&mut self, mut waiting: Waiting, turn: &mut Turn<'_>) {
        self.tries += 1;
        let rank = waiting.rank;
        let txn = rank.who.txn();
        let ticket = rank.ticket;
        while let Some((span, mode)) = waiting.rest.pop() {
            match self.clear_the_way(rank, &span, mode, turn) {
                Availability::Blocked => {
                    if !waiting.queued {
                        self.queues.get_or_default(&span).insert(rank, mode);
                        (waiting.queued, waiting.since) = (true, turn.now);
                    }
                    waiting.rest.push((span, mode));
                    if let Some(owner) = self.owners.get_mut(&txn) {
                        owner.tickets.insert(ticket);
                    }
                    self.waiting.insert(ticket, waiting);
                    return;
                }
                way => {
                    if std::mem::take(&mut waiting.queued) {
                        self.leave_queue(rank, &span);
                        self.waits.add(turn.now, waiting.since, &span);
                    }
                    if let Availability::Free = way {
                        self.hold(txn, span, Lock { mode, since: turn.now });
                    }
                }
            }
        }
        if let Some(owner) = self.owners.get_mut(&txn) {
            owner.tickets.remove(&ticket);
        }
        turn.changes.granted.push((txn, ticket));
    }

    /// Wounds younger holders with conflicting locks. Returns whether the transaction can lock the
    /// span afterwards, or already holds it.
    fn clear_the_way(
        &mut self,
        rank: Rank,
        span: &Span,
        mode: Mode,
        turn: &mut Turn<'_>,
    ) -> Availability {
        let txn = rank.who.txn();
        if matches!(span, Span::Range(range) if range.is_empty()) {
            return Availability::Held;
        }
        let mut conflicting = Vec::new();
        for (place, holders) in self.held.overlapping(span) {
            if place.covers(span) && holders.get(&txn).is_some_and(|own| covers(own.mode, mode)) {
                return Availability::Held;
            }
            // All holders of one span have the same mode. So if the first holder does not conflict,
            // no holder does.
            let none = holders.values().next().is_some_and(|first| !conflict(first.mode, mode));
            let others = holders.keys().filter(|other| !none && **other != txn);
            conflicting.extend(others.copied());
        }
        let mut blocked = false;
        for other in conflicting {
            let Some(owner) = self.owners.get(&other) else { continue }; // it was just wounded
            let senior = rank.who < owner.who;
            if senior && !owner.immune {
                self.wound(other, turn);
                continue;
            }
            if senior {
                turn.changes.hindering.insert(other);
            }
            blocked = true;
        }
        // Older transactions waiting for the same span go first. Otherwise they could starve.
        let first = Rank { who: rank.who, ticket: 0 };
        let mut queues = self.queues.overlapping(span);
        blocked |= queues.any(|(_, queue)| queue.range(..first).any(|(_, m)| conflict(*m, mode)));
        if blocked { Availability::Blocked } else { Availability::Free }
    }

    /// Whether the transaction already holds the entire span in this mode or a stronger one.
    pub(super) fn holds(&self, txn: TxnId, span: &Span, mode: Mode) -> bool {
        self.held.overlapping(span).any(|(place, holders)| {
            place.covers(span) && holders.get(&txn).is_some_and(|own| covers(own.mode, mode))
        })
    }

    /// Adds a lock. The caller must first check that no other lock conflicts. If the transaction
    /// already holds the span in another mode, the lock becomes exclusive. That is safe, because
    /// any other holder would conflict with one of the two modes.
    pub(super) fn hold(&mut self, txn: TxnId, span: Span, lock: Lock) {
        let holders = self.held.get_or_default(&span);
        let is_other = holders.get(&txn).is_some_and(|own| own.mode != lock.mode);
        let mode = if is_other { Mode::Exclusive } else { lock.mode };
        let before = holders.insert(txn, Lock { mode, ..lock });
        let owner = self.owners.get_mut(&txn).expect("a holder has an entry");
        if before.is_none() {
            owner.held.push(span);
        }
    }

    pub(super) fn wound(&mut self, txn: TxnId, turn: &mut Turn<'_>) {
        self.remove(txn, turn);
        turn.changes.wounded.push(txn);
    }

    pub(super) fn remove(&mut self, txn: TxnId, turn: &mut Turn<'_>) {
        let Some(owner) = self.owners.remove(&txn) else { return };
        self.attempts.remove(&owner.who);
        for ticket in owner.tickets {
            self.stop_waiting(ticket, turn);
        }
        for span in owner.held {
            self.let_go(txn, &span);
            turn.freed.push(span);
        }
    }

    /// Removes a transaction that has no locks and waits for none.
    pub(super) fn forget_idle(&mut self, txn: TxnId, turn: &mut Turn<'_>) {
        let owner = self.owners.get(&txn);
        if owner.is_some_and(|owner| owner.held.is_empty() && owner.tickets.is_empty()) {
            self.remove(txn, turn);
        }
    }

    /// Removes one lock. The caller must update the owner's list.
    pub(super) fn let_go(&mut self, txn: TxnId, span: &Span) -> Option<Lock> {
        let holders = self.held.get_mut(span)?;
        let lock = holders.remove(&txn);
        if holders.is_empty() {
            self.held.remove(span);
        }
        lock
    }

    pub(super) fn stop_waiting(&mut self, ticket: Ticket, turn: &mut Turn<'_>) {
        let Some(mut waiting) = self.waiting.remove(&ticket) else { return };
        if let Some(owner) = self.owners.get_mut(&waiting.rank.who.txn()) {
            owner.tickets.remove(&ticket);
        }
        if let Some((span, _)) = waiting.rest.pop() {
            self.leave_queue(waiting.rank, &span);
            self.waits.add(turn.now, waiting.since, &span);
            turn.freed.push(span);
        }
    }

    fn leave_queue(&mut self, rank: Rank, span: &Span) {
        if let Some(queue) = self.queues.get_mut(span) {
            queue.remove(&rank);
            if queue.is_empty() {
                self.queues.remove(span);
            }
        }
    }

    /// Retries the waiting requests that a release may have unblocked, starting with the most
    /// senior request in each queue that overlaps a freed span. When a request leaves its queue,
    /// the next one is tried. When a request stays blocked, so do its juniors, because they
    /// conflict either with it or with the locks that it is waiting for. Only other requests from
    /// the same transaction are still tried.
    pub(super) fn wake(&mut self, mut turn: Turn<'_>) {
        let mut due: BTreeSet<Rank> = BTreeSet::new();
        loop {
            for span in std::mem::take(&mut turn.freed) {
                let queues = self.queues.overlapping(&span);
                due.extend(queues.filter_map(|(_, queue)| queue.keys().next()));
            }
            // Try seniors first. Otherwise a junior could get a lock only to be wounded
            // immediately.
            let Some(rank) = due.pop_first() else { return };
            let Some(waiting) = self.waiting.remove(&rank.ticket) else { continue };
            let Some((span, _)) = waiting.rest.last().cloned() else { continue };
            self.advance(waiting, &mut turn);
            let Some(queue) = self.queues.get(&span) else { continue };
            let stays = queue.contains_key(&rank);
            let after = (Bound::Excluded(rank), Bound::Unbounded);
            let next = queue.range(after).map(|(next, _)| *next).next();
            due.extend(next.filter(|next| !stays || next.who == rank.who));
        }
    }
}

//! Periodic work: releasing the locks of silent clients (X4), timing out waits, resending
//! unanswered messages (X10), and forgetting old outcomes (X9).

use super::locks::{Changes, Ticket};
use super::roles::Role;
use super::tally::Cause;
use super::{Effects, Leader, Manager, OutcomeRecord, Then};
use proto::peer::PeerBody;
use proto::{Command, Error, TxnId};
use truetime::{Interval, Timestamp};

/// How many portions of outcomes, and of ended locks, a tick looks at. Each costs less than a row.
const SEARCHED_PORTIONS: usize = 4;

impl Manager {
    /// Does the periodic work. Call this about once per heartbeat.
    pub fn tick(&mut self, now: Interval, out: &mut Effects) {
        let Some(mut leader) = self.leader() else { return };
        leader.expire_validated(now, out);
        leader.hold_validated(now, out);
        leader.expire(now, out);
        leader.withdraw_late(now, out);
        leader.decide_ready(now, out);
        leader.tend_portions(out);
        leader.refuse_starved(out);
        leader.leading.locks.sweep(SEARCHED_PORTIONS * leader.sizes.portion_keys);
        self.serve_reads(now, out);
        self.as_leader(|leader| {
            leader.answer_reading(now, out);
            leader.resend(now, out);
            leader.forget(now, out);
        });
        self.collect(now, out);
        self.as_leader(|leader| leader.forget_copies(now, out));
    }

    /// The time before which [`tick`](Self::tick) has nothing to do. Returns `None` if work is in
    /// progress or this replica is not the leader.
    pub fn quiet_until(&self) -> Option<Timestamp> {
        let leading = self.leading.as_ref()?;
        let quiet = leading.waiting.is_empty()
            && self.reads.pending.is_empty()
            && leading.reading.is_empty()
            && leading.in_flight.is_empty()
            && leading.roles.open().is_empty()
            && self.staged.is_empty()
            && leading.staging.proposed.is_empty()
            && leading.locks.is_swept()
            && leading.unacknowledged.is_empty();
        if !quiet {
            return None;
        }
        let forget = !self.replicated.outcomes.is_empty();
        let forget_at = if forget { leading.forget_at } else { Timestamp::MAX };
        Some(forget_at.min(self.collects_at()).min(self.copies_until()))
    }
}

impl Leader<'_> {
    /// Releases the locks of silent clients (X4).
    fn expire(&mut self, now: Interval, out: &mut Effects) {
        let silent = now.earliest().minus_micros(self.config.txn_timeout_ms * 1_000);
        // Remember a wounded transaction until none of its requests can still be in transit, so
        // that late requests are refused.
        let forgotten = silent.minus_micros(self.config.txn_timeout_ms * 2_000);
        self.leading.roles.forget_ended(forgotten);
        let is_silent = |role: &Role| matches!(role, Role::Active(of) if of.last_seen < silent);
        for txn in self.leading.roles.select(is_silent) {
            // An earlier iteration may have freed the locks with which this one now prepares.
            if self.leading.roles.get(txn).is_some_and(is_silent) {
                self.count_abort(txn, Cause::Timeout);
                self.give_up(now, txn, "the client was silent for too long", out);
            }
        }
        self.end_long_waits(now, out);
        self.expire_deciding(now, silent, out);
    }

    /// Rejects requests that are still waiting for locks after their deadline.
    fn withdraw_late(&mut self, now: Interval, out: &mut Effects) {
        let late =
            |then: &Then| then.before_commit().is_some_and(|(_, deadline)| now.after(deadline));
        let waiting = self.leading.waiting.iter();
        let keys: Vec<(TxnId, Ticket)> =
            waiting.filter(|(_, then)| late(then)).map(|(key, _)| *key).collect();
        for (txn, ticket) in keys {
            if let Some((id, _)) =
                self.leading.waiting.remove(&(txn, ticket)).and_then(|then| then.before_commit())
            {
                let error = Error::DeadlineExceeded("the locks were not free in time".into());
                out.reply.push((id, Err(error)));
            }
            let mut changes = Changes::default();
            self.leading.locks.withdraw(ticket, now.latest(), &mut changes);
            self.after_locks(now, changes, out);
        }
    }

    fn resend(&mut self, now: Interval, out: &mut Effects) {
        if !now.after(self.leading.resend_at) {
            return;
        }
        self.leading.resend_at = now.latest().plus_micros(self.config.resend_ms * 1_000);
        for (txn, record) in &self.replicated.prepared {
            if let Some(Role::Prepared) = self.leading.roles.get(*txn) {
                self.vote(record.coordinator, *txn, PeerBody::Prepared(record.timestamp), out);
            }
        }
        for (txn, participants) in &self.leading.unacknowledged {
            if let Some(record) = self.replicated.outcomes.get(txn) {
                for group in participants {
                    out.send.push(self.to(*group, *txn, PeerBody::Decided(record.outcome)));
                }
            }
        }
    }

    /// Removes outcomes older than `outcome_keep_ms`, using a command that every replica applies
    /// (X9).
    fn forget(&mut self, now: Interval, out: &mut Effects) {
        if !now.after(self.leading.forget_at) {
            return;
        }
        self.leading.forget_at = now.latest().plus_micros(self.config.outcome_keep_ms * 100);
        let old = now.earliest().minus_micros(self.config.outcome_keep_ms * 1_000);
        let mut outcomes = self.replicated.outcomes.range(self.leading.forget_from..);
        let mut txns = Vec::new();
        for (txn, record) in outcomes.by_ref().take(SEARCHED_PORTIONS * self.sizes.portion_keys) {
            *self.work += 1;
            if record.decided_at < old && self.confirm(*txn, record, out) {
                txns.push(*txn);
            }
        }
        let next = outcomes.next().map(|(txn, _)| *txn);
        self.leading.forget_from = next.unwrap_or_default();
        if next.is_some() {
            self.leading.forget_at = now.latest(); // the next tick continues (Z4)
        }
        if !txns.is_empty() {
            out.propose.push(Command::Forget { txns });
        }
    }

    /// Whether all participants have an outcome. If only an earlier leader knew that, asks them.
    fn confirm(&mut self, txn: TxnId, record: &OutcomeRecord, out: &mut Effects) -> bool {
        let leading = &mut *self.leading;
        if leading.unacknowledged.contains_key(&txn) || self.staged.contains_key(&txn) {
            return false;
        }
        let is_inherited = record.decided_at <= leading.inherited_upto;
        if record.participants.is_empty() || !is_inherited || leading.confirming.remove(&txn) {
            return true;
        }
        if leading.unacknowledged.len() < self.sizes.portion_keys {
            leading.confirming.insert(txn);
            leading.unacknowledged.insert(txn, record.participants.iter().copied().collect());
            let told = record.participants.iter();
            out.send
                .extend(told.map(|group| self.to(*group, txn, PeerBody::Decided(record.outcome))));
        }
        false
    }
}

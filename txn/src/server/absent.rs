//! Keys that must have no rows, because the transaction inserts them ([`proto::absent`]).
//!
//! The group reads these keys after the transaction has acquired its exclusive locks (X1), and
//! before it prepares or commits. An older transaction can still take the locks during the read
//! (X2). If a key has a row, the transaction is aborted as if it had lost its locks.

use super::locks::Ticket;
use super::reads::Purpose;
use super::tally::Cause;
use super::{Effects, Leader, ReadJob, ReadTag, Then};
use crate::plants;
use proto::plant::has_fault;
use proto::request::{Found, ReadSet};
use proto::{Error, Key, Span, TxnId};
use truetime::{Interval, Timestamp};

/// The abort reason when a key has a row. The client retries the transaction and reads the key
/// first. That attempt finds the row, or inserts the key if the row is gone by then.
const TAKEN: &str = "a key that must have no row has one";

impl Leader<'_> {
    /// Starts reading the keys that must have no rows, once the transaction holds its locks. `then`
    /// is the transaction's next step. If there are no such keys, `then` is returned to the caller.
    /// Otherwise it is stored until [`absent_read`](Self::absent_read) receives the result.
    pub(super) fn read_absent(
        &mut self,
        txn: TxnId,
        ticket: Ticket,
        then: Then,
        out: &mut Effects,
    ) -> Option<Then> {
        let keys = self.absent_keys(txn, &then);
        if keys.is_empty() || has_fault(plants::ABSENT_UNREAD) {
            return Some(then);
        }
        let unapplied = self.unapplied_in(|| keys.iter().cloned().map(Span::Key).collect());
        let what = ReadSet::Keys(keys);
        let tablet = self.reads.tablet();
        self.leading.waiting.insert((txn, ticket), then);
        let tag = ReadTag {
            purpose: Purpose::Check(ticket),
            txn: Some(txn),
            ballot: self.leading.ballot,
            at: Timestamp::MAX,
            ahead: Timestamp::MIN,
            tablet,
        };
        out.read.push(ReadJob { tag, what, unapplied });
        None
    }

    fn absent_keys(&mut self, txn: TxnId, then: &Then) -> Vec<Key> {
        match then {
            Then::Read(_) => Vec::new(),
            Then::Store(storing) => storing.absent.clone(),
            Then::Prepare(preparing) => preparing.absent.clone(),
            Then::Decide => {
                let commit = self.leading.roles.deciding(txn).and_then(|of| of.commit.as_ref());
                commit.map(|commit| commit.absent.clone()).unwrap_or_default()
            }
        }
    }

    /// Resumes a transaction once its keys have been read.
    pub(super) fn absent_read(
        &mut self,
        now: Interval,
        tag: ReadTag,
        ticket: Ticket,
        found: &Found,
        out: &mut Effects,
    ) {
        let Some(txn) = tag.txn else { return };
        // Ignore a result from an earlier ballot. Tickets restart with each ballot, so its ticket
        // could now belong to another request.
        if self.leading.ballot != tag.ballot {
            return;
        }
        if let Some(number) = self.leading.staging.end_read(txn, ticket) {
            return self.portion_read(txn, number, found, out);
        }
        let Some(then) = self.leading.waiting.remove(&(txn, ticket)) else { return }; // it was aborted
        if let Then::Read(read) = then {
            return self.examined(now, (txn, tag), read, found, out);
        }
        if let Then::Store(storing) = &then
            && self.leading.roles.active(txn).is_none()
        {
            // The commit has overtaken this copy of a request, and may have written the keys.
            return out.reply.push((storing.id, Err(Error::aborted("the commit has begun"))));
        }
        if tag.tablet != self.reads.tablet() {
            // Part of the tablet was dropped during the read, so the result is invalid. Read again.
            // The group still holds these keys, because locked keys cannot move.
            self.read_absent(txn, ticket, then, out);
            return;
        }
        if matches!(found, Found::Values(values) if values.iter().any(Option::is_some)) {
            self.count_abort(txn, Cause::DuplicateKey);
            self.leading.waiting.insert((txn, ticket), then); // it fails with the attempt
            return self.give_up(now, txn, TAKEN, out);
        }
        if let Some(reason) = self.resume(now, txn, then, out) {
            self.give_up(now, txn, reason, out);
        }
    }

    /// Ends the request whose keys could not be read.
    pub(super) fn check_failed(
        &mut self,
        now: Interval,
        tag: ReadTag,
        ticket: Ticket,
        error: Error,
        out: &mut Effects,
    ) {
        let Some(txn) = tag.txn.filter(|_| self.leading.ballot == tag.ballot) else { return };
        self.leading.staging.end_read(txn, ticket);
        let Some(then) = self.leading.waiting.get(&(txn, ticket)) else { return };
        let Some((id, _)) = then.before_commit() else {
            return self.give_up(now, txn, &error.to_string(), out);
        };
        self.leading.waiting.remove(&(txn, ticket));
        out.reply.push((id, Err(error)));
    }
}

//! Early lock release: locks are released when the commit record is chosen, not when it takes
//! effect.
//!
//! ```text
//!   T1  locks ── s1 chosen ── record chosen ─────────── after(s1) ── applied, answered
//!                                  │ locks released
//!   T2                             └ locks, reads T1's write ── s2 > s1 ── … ── after(s2) ── answered
//! ```
//!
//! The throughput of a contended row is then limited by replication, not by twice ε. This is safe
//! for three reasons:
//!
//! 1. The record is *chosen*, so no crash or later leader can revoke it, and T2 never reads a write
//!    that aborts. A later leader applies the record before it serves (P3), and also waits for its
//!    timestamp (X8).
//! 2. T2's timestamp is above `s_max`, which is at or above s1. Timestamp order therefore matches
//!    lock order (X7, L4).
//! 3. A transaction that depends on T1 waits for it. For a writer, `after(s2)` implies `after(s1)`.
//!    A transaction that wrote nothing waits in [`Manager::commit_of_reads`], or has a prepare
//!    timestamp above s1. So no client gets a result that depends on T1 before `after(s1)` (X8).
//!
//! Lock-free reads are not affected, because they see only applied versions and wait for log
//! entries that are not applied yet (`Leading::in_flight`). The proof is in
//! `docs/internals/decisions/0009-locks-end-when-the-commit-is-chosen.md`.

use super::participant::{lease_ends, writes_at};
use super::reads::Unapplied;
use super::roles::Role;
use super::tally::Cause;
use super::{Effects, Leader, Leading, Manager, RequestId};
use crate::{TOO_LATE, plants};
use proto::command::CommitRecord;
use proto::keys::{Span, Write};
use proto::peer::PeerBody;
use proto::plant::has_fault;
use proto::request::{Outcome, Receipt, ReplyBody};
use proto::{Command, Error, GroupId, Key, TxnId};
use std::collections::BTreeSet;
use truetime::{Interval, Timestamp};

/// The commit of a transaction that wrote nothing. The reply is delayed until everything that the
/// transaction has read is visible.
#[derive(Clone, Debug)]
pub(crate) struct ReadingCommit {
    txn: TxnId,
    /// The commit request, its retries, and any requests for the outcome.
    asked: Vec<(RequestId, Asked)>,
    timestamp: Timestamp,
    /// The newest timestamp that the transaction may have read. It must pass before the answer is
    /// sent.
    seen: Timestamp,
}

impl ReadingCommit {
    pub fn into_ids(self) -> impl Iterator<Item = RequestId> {
        self.asked.into_iter().map(|(id, _)| id)
    }
}

/// The kind of request that is waiting on a commit with no writes.
#[derive(Clone, Copy, Debug)]
pub(super) enum Asked {
    Commit,
    Outcome,
}

impl Asked {
    pub fn answer(self, at: Timestamp, group: GroupId) -> ReplyBody {
        match self {
            Asked::Commit => ReplyBody::Committed(Receipt::plain(at, group)),
            Asked::Outcome => ReplyBody::Outcome(Outcome::Committed(at)),
        }
    }
}

impl Leading {
    /// The chosen but unapplied writes in a span, in key order.
    fn unapplied_in(&self, span: &Span) -> impl Iterator<Item = &Unapplied> {
        let (start, key) = match span {
            Span::Key(key) => (key, Some(key)),
            Span::Range(range) => (&range.start, None),
        };
        let within = move |at: &Key| match span {
            Span::Key(_) => Some(at) == key,
            Span::Range(range) => range.contains(at),
        };
        let from = self.unapplied.range(start.clone()..);
        from.take_while(move |(at, _)| within(at)).map(|(_, unapplied)| unapplied)
    }
}

impl Manager {
    /// Handles a chosen command. The command takes effect later, through [`apply`](Self::apply),
    /// when its timestamp has passed. The leader calls this in slot order.
    pub fn chosen(&mut self, now: Interval, command: &Command, out: &mut Effects) {
        self.as_leader(|leader| leader.chosen(now, command, out));
    }
}

impl Leader<'_> {
    fn chosen(&mut self, now: Interval, command: &Command, out: &mut Effects) {
        match command {
            Command::Commit(record) => {
                let Some(Role::Proposed(_)) = self.leading.roles.get(record.txn) else { return };
                if self.config.early_release {
                    self.tell_participants(record, out);
                }
                let commit = &mut self.leading.roles.pass_on(record.txn, Role::Chosen).commit;
                commit.iter_mut().for_each(|commit| commit.step_times.chosen = now.latest());
                self.release_early(now, record.txn, &record.writes, record.timestamp, out);
            }
            Command::Decide { txn, outcome: Outcome::Committed(at) }
                if self.config.early_release =>
            {
                let Some(prepared) = self.replicated.prepared.get(txn) else { return };
                if prepared.handover.is_some() {
                    return; // keep the locks until the move is applied (S3)
                }
                let writes = writes_at(prepared, self.replicated.stamps.get(txn), *at);
                self.release_early(now, *txn, &writes, *at, out);
            }
            _ => {}
        }
    }

    /// Releases a chosen commit's locks during its commit wait. If the commit timestamp has already
    /// passed, the locks are kept until the commit is applied. That happens soon, because only
    /// earlier log entries can delay it.
    fn release_early(
        &mut self,
        now: Interval,
        txn: TxnId,
        writes: &[Write],
        at: Timestamp,
        out: &mut Effects,
    ) {
        if !self.config.early_release || now.after(at) || self.staged.contains_key(&txn) {
            return;
        }
        for write in writes {
            let unapplied = Unapplied { write: write.clone(), at };
            self.leading.unapplied.insert(write.key.clone(), unapplied);
        }
        self.unlock(now, txn, out);
    }

    /// Removes writes from `Leading::unapplied`, because they are in the tablet now.
    pub(super) fn drop_unapplied(&mut self, writes: &[Write], at: Timestamp) {
        for write in writes {
            if self.leading.unapplied.get(&write.key).is_some_and(|newest| newest.at == at) {
                self.leading.unapplied.remove(&write.key);
            }
        }
    }

    /// The chosen writes that a locking read must see in addition to the stored versions.
    pub(super) fn unapplied_in(&self, spans: impl FnOnce() -> Vec<Span>) -> Vec<Unapplied> {
        if self.leading.unapplied.is_empty() {
            return Vec::new();
        }
        let spans: BTreeSet<Span> = spans().into_iter().collect();
        spans.iter().flat_map(|span| self.leading.unapplied_in(span)).cloned().collect()
    }

    /// Tells the participants that the commit is chosen, so that they can log the decision now. A
    /// participant applies the decision once the timestamp has passed on its own clock (X8). This
    /// function sends the message once, and housekeeping resends it until it is acknowledged.
    pub(crate) fn tell_participants(&mut self, record: &CommitRecord, out: &mut Effects) {
        let deciding = match self.leading.roles.get(record.txn) {
            Some(Role::Chosen(_)) if self.config.early_release => return, // they were told then
            Some(Role::Proposed(deciding) | Role::Chosen(deciding)) => deciding,
            _ => return,
        };
        let logged: BTreeSet<GroupId> = record.participants.iter().map(|(g, _)| *g).collect();
        // A read-only participant is told only once. If the message is lost, it releases its read
        // locks when its validation expires.
        let body = PeerBody::Decided(Outcome::Committed(record.timestamp));
        out.send.extend(deciding.named().iter().map(|to| self.to(*to, record.txn, body)));
        if !logged.is_empty() {
            self.leading.unacknowledged.insert(record.txn, logged);
        }
    }

    /// Commits a single-group transaction that wrote nothing (X5). Nothing is logged.
    ///
    /// The transaction still holds its locks, so it has read the newest versions. Later writes get
    /// timestamps above `s_max`, which is raised to the commit timestamp. A snapshot at the commit
    /// timestamp would therefore return the same versions. Like a snapshot read, the commit does
    /// not wait for the clock, unless the transaction read a write that is not visible yet (X8).
    pub(super) fn commit_of_reads(
        &mut self,
        now: Interval,
        id: RequestId,
        txn: TxnId,
        before: Option<Timestamp>,
        out: &mut Effects,
    ) -> Result<(), Error> {
        let read = if self.leading.unapplied.is_empty() {
            Vec::new()
        } else {
            self.leading.locks.spans_around(txn, &BTreeSet::new())
        };
        let seen = read.iter().flat_map(|span| self.leading.unapplied_in(span));
        let seen = seen.map(|unapplied| unapplied.at).max().unwrap_or_default();
        let timestamp = now.latest().max(seen);
        if before.is_some_and(|before| timestamp >= before) {
            self.count_abort(txn, Cause::SchemaChange);
            self.give_up(now, txn, TOO_LATE, out);
            return Err(Error::aborted(TOO_LATE));
        }
        if timestamp >= self.leading.lease_end {
            return Err(lease_ends());
        }
        self.leading.s_max = self.leading.s_max.max(timestamp);
        self.leading.reading.push(ReadingCommit {
            txn,
            asked: vec![(id, Asked::Commit)],
            timestamp,
            seen,
        });
        self.end_without_record(now, txn, Some(timestamp), out);
        self.answer_reading(now, out);
        Ok(())
    }

    /// Handles a resent commit request, or a request for the outcome, for a transaction that wrote
    /// nothing. Such a commit is not in the log, so the leader replies from memory (X9). If the
    /// original request is still waiting, this one waits with it. Returns `false` if `txn` is not
    /// such a transaction.
    pub(super) fn repeats_commit_of_reads(
        &mut self,
        id: RequestId,
        txn: TxnId,
        asked: Asked,
        out: &mut Effects,
    ) -> bool {
        let group = self.group;
        if let Some(waiting) = self.leading.reading.iter_mut().find(|commit| commit.txn == txn) {
            waiting.asked.push((id, asked));
            return true;
        }
        let Some(&Role::Ended { read_at: Some(at), .. }) = self.leading.roles.get(txn) else {
            return false;
        };
        out.reply.push((id, Ok(asked.answer(at, group))));
        true
    }

    /// Replies to read-only commits once the timestamps of the rows they read have passed.
    pub(super) fn answer_reading(&mut self, now: Interval, out: &mut Effects) {
        let group = self.group;
        let planted = has_fault(plants::EARLY_RELEASE_WITHOUT_WAIT);
        self.leading.reading.retain(|commit| {
            let passed = now.after(commit.seen) || planted;
            if passed {
                let asked = commit.asked.iter();
                out.reply.extend(
                    asked.map(|(id, asked)| (*id, Ok(asked.answer(commit.timestamp, group)))),
                );
            }
            !passed
        });
    }
}

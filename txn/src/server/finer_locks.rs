//! The leader's side of [`proto::locking`]: releases, inserts, and the ends of table locks.
//!
//! ```text
//!   insert ─► read, without locks ─► lock ─► read ─► free the keys with rows ─► reply
//!                                     ▲        │ a row has vanished
//!                                     └────────┘
//! ```
//! An absent key gets the request's claim. For a key with a row, the leader only reads its existence.
//!
//! A request for a present row is the opposite (K14). It omits the first read if the lock is free.

use super::locks::Changes;
use super::locks::escalation::table_of;
use super::reads::LockedRead;
use super::scans::Wanted;
use super::{Effects, Leader, Purpose, ReadJob, ReadTag, Then, tickets_of};
use crate::plants;
use proto::claim::Claim;
use proto::locking::{Aim, Part, Release};
use proto::operation::Manner;
use proto::plant::has_fault;
use proto::request::{Found, ReadSet, ReplyBody};
use proto::{Error, Key, Span, TxnId};
use std::collections::BTreeMap;
use truetime::{Interval, Timestamp};

/// With more tables, one time stands for all.
const TABLES_MAX: usize = 1_024;

/// When the last lock on each whole table has ended (G45).
#[derive(Clone, Debug, Default)]
pub(crate) struct TableTimes {
    /// Up to this time, another leader or group may have had such a lock.
    all: Timestamp,
    newest: Timestamp,
    by_table: BTreeMap<Key, Timestamp>,
}

impl TableTimes {
    pub fn from(all: Timestamp) -> TableTimes {
        TableTimes { all, newest: all, by_table: BTreeMap::new() }
    }

    /// Notes the end of a lock on one table, or on any.
    pub fn note(&mut self, table: Option<Key>, at: Timestamp) {
        self.newest = self.newest.max(at);
        match table.filter(|_| self.by_table.len() < TABLES_MAX) {
            Some(table) => drop(self.by_table.insert(table, self.newest)),
            None => *self = TableTimes::from(self.newest),
        }
    }

    /// Whether a read's table was locked as a whole after its snapshot.
    pub(super) fn outdates(&self, read: &LockedRead) -> bool {
        let Some(snapshot) = read.detail.snapshot.filter(|at| *at < self.newest) else {
            return false;
        };
        let ended = |span: &Span| *self.by_table.get(&table_of(span.start())).unwrap_or(&self.all);
        read.what.spans().iter().any(|span| ended(span) > snapshot)
            && !has_fault(plants::LATE_SNAPSHOT)
    }
}

impl LockedRead {
    /// The keys, if their rows decide what the request locks.
    pub(super) fn examined(&self) -> Option<&[Key]> {
        let Wanted::Plain(ReadSet::Keys(keys)) = &self.what else { return None };
        match self.detail.aim {
            Aim::Insert => Some(keys),
            Aim::Present | Aim::Draw(_) if keys.len() == 1 => Some(keys),
            _ => None,
        }
    }

    /// The locks to request.
    pub(super) fn claims(&self) -> Vec<(Span, Claim)> {
        let found = self.has_rows.as_ref().filter(|_| self.detail.aim == Aim::Insert);
        let has_row = |index: usize| found.is_some_and(|all| all[index]);
        let existence = self.claim.witnessing();
        let claim = |(index, span)| (span, if has_row(index) { existence } else { self.claim });
        self.what.spans().into_iter().enumerate().map(claim).collect()
    }
}

pub(super) fn freed() -> Error {
    Error::FailedPrecondition("the attempt has freed the locks of this request".into())
}

impl Leader<'_> {
    /// No earlier holder of a lock in this group has committed above this timestamp (G44).
    pub(super) fn grant_time(&self) -> Timestamp {
        self.leading.s_max.max(self.replicated.applied_at)
    }

    pub(super) fn reported_grant_time(&self) -> Timestamp {
        if has_fault(plants::GRANT_WITHOUT_TIME) { Timestamp::MIN } else { self.grant_time() }
    }

    pub(super) fn on_release(
        &mut self,
        now: Interval,
        txn: TxnId,
        release: &Release,
        out: &mut Effects,
    ) -> Result<(), Error> {
        self.touch(now, txn, release.holds_locks)?;
        let Some(active) = self.leading.roles.active(txn) else { return Ok(()) };
        if (1..=active.freed_upto).contains(&release.last) {
            return Ok(()); // a copy
        }
        active.freed_upto = active.freed_upto.max(release.last);
        let numbers = release.first.max(1)..=release.last;
        let is_freed = |_: &_, then: &mut Then| {
            matches!(then, Then::Read(read) if numbers.contains(&read.detail.number))
                && !matches!(release.part, Part::Keys(_))
        };
        let ended = self.leading.waiting.extract_if(tickets_of(txn), is_freed);
        out.reply.extend(ended.filter_map(|(_, then)| Some((then.request()?, Err(freed())))));
        self.free(now, txn, release, out);
        Ok(())
    }

    fn free(&mut self, now: Interval, txn: TxnId, release: &Release, out: &mut Effects) {
        self.leading.ticket += 1;
        let mut changes = Changes::default();
        self.leading.locks.free(txn, release, self.leading.ticket, now.latest(), &mut changes);
        self.after_locks(now, changes, out);
    }

    /// Begins a request whose keys are [examined](LockedRead::examined).
    pub(super) fn on_examined(
        &mut self,
        now: Interval,
        txn: TxnId,
        read: LockedRead,
        out: &mut Effects,
    ) {
        if let Aim::Draw(_) = read.detail.aim {
            return self.lock_read(
                now,
                txn,
                LockedRead { has_rows: Some(vec![true]), ..read },
                out,
            );
        }
        if read.detail.aim == Aim::Present {
            let (manner, has_rows) = (Manner::NoWait, Some(vec![true]));
            let hopeful = LockedRead { manner, has_rows, ..read.clone() };
            if self.request_locks(now, txn, hopeful, out).is_ok() {
                return;
            }
        }
        match self.may_lock(&read.what) {
            Ok(()) => self.examine(txn, read, out),
            Err(error) => out.reply.push((read.id, Err(error))),
        }
    }

    /// Reads the keys. The request waits under a ticket, like one that waits for locks.
    pub(super) fn examine(&mut self, txn: TxnId, read: LockedRead, out: &mut Effects) {
        let unapplied = self.unapplied_in(|| read.what.spans());
        let what = ReadSet::Keys(read.examined().unwrap_or_default().to_vec());
        self.leading.ticket += 1;
        self.leading.waiting.insert((txn, self.leading.ticket), Then::Read(read));
        let tag = ReadTag {
            purpose: Purpose::Check(self.leading.ticket),
            txn: Some(txn),
            ballot: self.leading.ballot,
            at: Timestamp::MAX,
            ahead: Timestamp::MIN,
            tablet: self.reads.tablet(),
        };
        out.read.push(ReadJob { tag, what, unapplied });
    }

    /// Continues a request once its keys are read.
    pub(super) fn examined(
        &mut self,
        now: Interval,
        (txn, tag): (TxnId, ReadTag),
        mut read: LockedRead,
        found: &Found,
        out: &mut Effects,
    ) {
        let (Found::Values(values), Some(keys)) = (found, read.examined()) else { return };
        if values.len() != keys.len() {
            // A check may omit keys. The request then locks all of them, as any read does.
            (read.detail.aim, read.has_rows) = (Aim::Rows, None);
            return self.lock_read(now, txn, read, out);
        }
        let has_rows = Vec::from_iter(values.iter().map(Option::is_some));
        let (is_locked, wants_row) = (read.has_rows.is_some(), read.detail.aim == Aim::Present);
        if !is_locked && (!wants_row || has_rows[0]) {
            read.has_rows = Some(has_rows);
            return self.lock_read(now, txn, read, out);
        }
        if tag.tablet != self.reads.tablet() || !now.before(self.leading.lease_end) {
            return out.reply.push((read.id, Err(Error::NotLeader { hint: None })));
        }
        if let Err(error) = self.touch(now, txn, is_locked || read.holds_locks) {
            return out.reply.push((read.id, Err(error)));
        }
        if let Aim::Draw(count) = read.detail.aim {
            return self.drawn(now, (txn, count), &read, values[0].clone(), out);
        }
        let expected = read.has_rows.as_deref().filter(|_| !wants_row).unwrap_or(&has_rows);
        let has_vanished = expected.iter().zip(&has_rows).any(|(was, is)| *was && !is);
        let is_unused = |at: usize| is_locked && (expected[at] || has_rows[at]) != wants_row;
        let unused = keys.iter().enumerate().filter(|(at, _)| is_unused(*at));
        let unused = Vec::from_iter(unused.map(|(_, key)| key.clone()));
        if !unused.is_empty() && !has_fault(plants::FOUND_KEY_LOCKED) {
            let (first, last) = (read.detail.number, read.detail.number);
            self.free(
                now,
                txn,
                &Release { holds_locks: true, first, last, part: Part::Keys(unused) },
                out,
            );
        }
        if has_vanished {
            read.has_rows = Some(has_rows);
            return self.lock_read(now, txn, read, out);
        }
        out.reply.push((
            read.id,
            Ok(ReplyBody::Read { found: found.clone(), ahead: self.reported_grant_time() }),
        ));
    }
}

//! Reads with terms: several ranges (R8), backwards (R7), and locks for one page (X21).
//!
//! ```text
//!   LockPage ─► probe: a page, without locks ─► lock up to its last key ─► read that part ─► reply
//! ```
//! The probe only decides how much to lock. Its rows may be out of date, so no client gets them.

use super::locks::Ticket;
use super::reads::{LockedRead, Reads};
use super::{Effects, Leader, Manager, Purpose, ReadJob, ReadTag, Then, Unapplied};
use crate::plants;
use proto::keys::Span;
use proto::operation::Selection;
use proto::plant::has_fault;
use proto::ranges::RangeRead;
use proto::request::{Found, ReadSet};
use proto::{Key, KeyRange, Page, TxnId};
use truetime::{Interval, Timestamp};

/// A read of stored versions for a call with terms. The caller of the [`Manager`] runs it like a
/// [`ReadJob`], and passes the page to [`Manager::read_done`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Scan {
    /// Identifies the read.
    pub tag: ReadTag,
    /// The ranges to read.
    pub read: RangeRead,
    /// The `resume` of a page that exhausts the ranges.
    pub until: Option<Key>,
    /// As in [`ReadJob::unapplied`].
    pub unapplied: Vec<Unapplied>,
}

/// What a request reads.
#[derive(Clone, Debug)]
pub(super) enum Wanted {
    /// A request without terms.
    Plain(ReadSet),
    /// A request with terms. A probe sets `until`, and the request then ignores all further keys.
    Page { read: RangeRead, until: Option<Key> },
}

impl From<Selection> for Wanted {
    fn from(selection: Selection) -> Wanted {
        match selection {
            Selection::Plain(read_set) => Wanted::Plain(read_set),
            Selection::Ranges(read) => Wanted::Page { read, until: None },
        }
    }
}

impl Wanted {
    /// The spans of the rows that the read returns.
    pub fn spans(&self) -> Vec<Span> {
        match self {
            Wanted::Plain(ReadSet::Keys(keys)) => keys.iter().cloned().map(Span::Key).collect(),
            _ => self.ranges().into_iter().map(Span::Range).collect(),
        }
    }

    /// The ranges of the rows that the read returns. Empty for a read of single keys.
    pub fn ranges(&self) -> Vec<KeyRange> {
        match self {
            Wanted::Plain(ReadSet::Keys(_) | ReadSet::Cuts { .. }) => Vec::new(),
            Wanted::Plain(
                ReadSet::Range { range, .. }
                | ReadSet::History { range, .. }
                | ReadSet::Size(range),
            ) => vec![range.clone()],
            Wanted::Page { read, until } => {
                let mut ranges = read.covered(until.as_ref());
                if has_fault(plants::LATER_RANGE_UNCHECKED) {
                    ranges.truncate(1);
                }
                ranges
            }
        }
    }

    /// Whether two requests describe the same read.
    pub fn is_same(&self, other: &Wanted) -> bool {
        match (self, other) {
            (Wanted::Plain(one), Wanted::Plain(other)) => one == other,
            (Wanted::Page { read: one, .. }, Wanted::Page { read: other, .. }) => one == other,
            _ => false,
        }
    }
}

impl Manager {
    /// Removes and returns the scans to run. Only [`call`](Self::call) with terms causes any (X16).
    pub fn take_scans(&mut self) -> Vec<Scan> {
        std::mem::take(&mut self.reads.scans)
    }
}

impl Leader<'_> {
    /// Starts the probe of a read with `LockPage`. The read waits under a ticket meanwhile, so a
    /// rollback, a new leader or its deadline ends it like a read that waits for locks.
    pub(super) fn probe(&mut self, txn: TxnId, read: LockedRead, ranges: RangeRead) {
        let unapplied = self.unapplied_in(|| read.what.spans());
        let tablet = self.reads.tablet();
        self.leading.ticket += 1;
        self.leading.waiting.insert((txn, self.leading.ticket), Then::Read(read));
        let tag = ReadTag {
            purpose: Purpose::Check(self.leading.ticket),
            txn: Some(txn),
            ballot: self.leading.ballot,
            at: Timestamp::MAX,
            ahead: Timestamp::MIN,
            tablet,
        };
        self.reads.scans.push(Scan { tag, read: ranges, until: None, unapplied });
    }

    /// Handles the result of a probe, and requests the locks for its page. The result is only a
    /// hint, so it stays usable if the tablet has changed.
    pub(super) fn probed(
        &mut self,
        now: Interval,
        tag: ReadTag,
        ticket: Ticket,
        page: Page,
        out: &mut Effects,
    ) {
        let Some(txn) = tag.txn else { return };
        // Tickets restart with each ballot.
        if self.leading.ballot != tag.ballot {
            return;
        }
        let waiting = self.leading.waiting.remove(&(txn, ticket));
        let Some(Then::Read(mut locked)) = waiting else { return };
        if let Wanted::Page { read, until } = &mut locked.what {
            let is_full = page.resume.is_some() || page.rows.len() >= read.rows as usize;
            let last = page.rows.last().filter(|_| is_full);
            let resume = last.map(|last| read.past(last.key)).or(page.resume);
            let page = read.finish(Page { rows: page.rows, resume });
            until.clone_from(&page.resume);
            locked.stale = has_fault(plants::PROBE_RETURNED).then_some(Found::Page(page));
        }
        self.lock_read(now, txn, locked, out);
    }
}

impl Reads {
    /// Asks the caller to read stored versions.
    pub(super) fn start(
        &mut self,
        tag: ReadTag,
        what: Wanted,
        unapplied: Vec<Unapplied>,
        out: &mut Effects,
    ) {
        match what {
            Wanted::Plain(what) => out.read.push(ReadJob { tag, what, unapplied }),
            Wanted::Page { mut read, until } => {
                if until.is_some() {
                    read.ranges = read.covered(until.as_ref());
                }
                self.scans.push(Scan { tag, read, until, unapplied });
            }
        }
    }
}

#[cfg(test)]
mod tests;

//! The waits for the unwritten portions of a committed attempt (Z21).
//!
//! Such an attempt holds no lock. A request that has its locks therefore waits here for the portions
//! that it overlaps, before it reads, checks absent keys, stores, prepares or commits. An earlier grant
//! cannot bypass that, because each commit requests its locks again. So a later writer follows the
//! portion in the log. Reads at a timestamp wait in `reads.rs`.
//!
//! The leader first writes the portions of the waiter that needs the fewest.

use super::locks::{Changes, Ticket};
use super::reads::PendingRead;
use super::staged::{AllStaged, Staged};
use super::{Effects, Leader, Manager, Then, tickets_of};
use crate::plants;
use proto::directory::is_of_streams;
use proto::keys::Write;
use proto::locking::Aim;
use proto::plant::has_fault;
use proto::stamp::{self, Stamps};
use proto::{Error, NodeId, Span, TxnId};
use std::collections::BTreeSet;
use truetime::{Interval, Timestamp};

/// Waiters that need more portions count as equal.
const COUNTED_MAX: usize = 64;

fn committed(all: &AllStaged) -> impl Iterator<Item = (&TxnId, &Staged)> {
    all.iter().filter(|(_, staged)| staged.committed.is_some())
}

impl PendingRead {
    /// Some of the portions of a committed attempt that the read waits for.
    fn needs(&self, staged: &Staged, max: usize) -> BTreeSet<u32> {
        if staged.committed.is_none_or(|at| self.at < at) {
            return BTreeSet::new();
        }
        self.what.spans().iter().flat_map(|span| staged.unwritten_in(span).take(max)).collect()
    }
}

impl Manager {
    /// Refers the reads that wait for portions to the leader, because only it can hasten them.
    pub fn refer_reads(&mut self, leader: NodeId, out: &mut Effects) {
        for (_, staged) in committed(&self.staged).filter(|(_, of)| of.has_records()) {
            let waiting =
                self.reads.pending.extract_if(.., |read| !read.needs(staged, 1).is_empty());
            out.reply.extend(
                waiting.map(|read| (read.id, Err(Error::NotLeader { hint: Some(leader) }))),
            );
        }
    }
}

impl Leader<'_> {
    /// Returns the next step of a granted request, unless that must wait for portions.
    pub(super) fn after_portions(
        &mut self,
        txn: TxnId,
        ticket: Ticket,
        then: Then,
    ) -> Option<Then> {
        if committed(self.staged).next().is_none() || has_fault(plants::GRANT_BEFORE_UNSTAGE) {
            return Some(then);
        }
        let (spans, mut needed) = (self.spans_of(txn, &then), BTreeSet::new());
        for (other, staged) in committed(self.staged) {
            // Without records, every span has the same answer.
            let spans = spans.iter().filter(|span| staged.unwritten_in(span).next().is_some());
            let spans = spans.take(if staged.has_records() { usize::MAX } else { 1 });
            needed.extend(spans.flat_map(|span| staged.unwritten_in(span)).map(|at| (*other, at)));
        }
        if needed.is_empty() {
            return Some(then);
        }
        self.leading.staging.awaiting.insert((txn, ticket), needed);
        self.leading.waiting.insert((txn, ticket), then);
        None
    }

    /// The keys whose rows a request reads or replaces.
    fn spans_of(&self, txn: TxnId, then: &Then) -> Vec<Span> {
        let from = self.leading.s_max.next();
        match then {
            Then::Read(read) if read.detail.aim == Aim::Table => Vec::new(),
            Then::Read(read) => read.what.spans(),
            Then::Store(storing) => {
                let portion = &storing.portion;
                let mut spans = replaced(&portion.rows, &portion.stamps, from);
                spans.extend(portion.cleared.iter().cloned().map(Span::Range));
                spans
            }
            Then::Prepare(preparing) => {
                let (writes, handover) = (&preparing.request.writes, &preparing.request.handover);
                let mut spans = replaced(&writes.rows, &writes.stamps, from);
                spans.extend(handover.iter().map(|of| Span::Range(of.range().clone())));
                spans
            }
            Then::Decide => match self.leading.roles.get(txn) {
                Some(super::Role::Collecting(deciding)) => {
                    let writes = deciding.commit.iter().map(|commit| &commit.request.writes);
                    writes.flat_map(|of| replaced(&of.rows, &of.stamps, from)).collect()
                }
                _ => Vec::new(),
            },
        }
    }

    /// Continues the requests that needed only this portion.
    pub(super) fn portion_written(
        &mut self,
        now: Interval,
        portion: (TxnId, u32),
        out: &mut Effects,
    ) {
        let (leading, is_last) = (&mut *self.leading, !self.staged.contains_key(&portion.0));
        let served = leading.staging.awaiting.extract_if(.., |request, needed| {
            needed.remove(&portion);
            if is_last {
                needed.retain(|(txn, _)| *txn != portion.0);
            }
            needed.is_empty() || !leading.waiting.contains_key(request)
        });
        let granted = served.map(|(request, _)| request).collect();
        self.after_locks(now, Changes { granted, ..Changes::default() }, out);
    }

    /// Whether a request of an attempt waits for portions.
    pub(super) fn awaits_portions(&self, txn: TxnId) -> bool {
        let mut requests = self.leading.staging.awaiting.range(tickets_of(txn));
        requests.any(|(request, _)| self.leading.waiting.contains_key(request))
    }

    /// A portion for the waiter that needs the fewest, besides those that are `proposed`.
    pub(super) fn most_wanted(
        &self,
        txn: TxnId,
        staged: &Staged,
        proposed: &BTreeSet<u32>,
    ) -> Option<u32> {
        let of_requests = self.leading.staging.awaiting.values().map(|needed| {
            let own = needed.range((txn, 0)..=(txn, u32::MAX));
            BTreeSet::from_iter(own.take(COUNTED_MAX).map(|(_, number)| *number))
        });
        let of_reads = self.reads.pending.iter().map(|read| read.needs(staged, COUNTED_MAX));
        let waiters = of_requests
            .chain(of_reads)
            .filter_map(|needed| Some((needed.len(), *needed.difference(proposed).next()?)));
        staged.has_records().then(|| waiters.min())?.map(|(_, number)| number)
    }

    /// Fails the waits for portions that the disk has no room for (Z22). A commit has its own time-out.
    pub(super) fn refuse_starved(&mut self, out: &mut Effects) {
        let leading = &mut *self.leading;
        let paused = committed(self.staged).filter(|(_, of)| leading.staging.pauses(of));
        for ((txn, staged), node) in paused.filter_map(|of| Some((of, leading.staging.starved?))) {
            let reads = self.reads.pending.extract_if(.., |read| !read.needs(staged, 1).is_empty());
            let mut refused = Vec::from_iter(reads.map(|read| read.id));
            for (request, needed) in &leading.staging.awaiting {
                let id = leading.waiting.get(request).and_then(Then::before_commit);
                if let Some((id, _)) = id.filter(|_| needed.iter().any(|(of, _)| of == txn)) {
                    leading.waiting.remove(request);
                    refused.push(id);
                }
            }
            let error = Error::FailedPrecondition(format!(
                "these rows belong to a large commit, and {node} has no room to write them; enlarge \
                 its disk, stop it, or drop another table and run `meridian admin compact`"
            ));
            out.reply.extend(refused.into_iter().map(|id| (id, Err(error.clone()))));
        }
        let waiting = &leading.waiting;
        leading.staging.awaiting.retain(|request, _| waiting.contains_key(request));
    }
}

/// The spans in which writes may replace rows. A chunk of a change stream gets a key above all others.
fn replaced(rows: &[Write], stamps: &[Stamps], from: Timestamp) -> Vec<Span> {
    let is_chunk = |span: &Span| matches!(span, Span::Range(range) if is_of_streams(&range.start));
    stamp::spans(rows, stamps, from).filter(|span| !is_chunk(span)).collect()
}

//! Locking reads (X1), and reads at a timestamp on any replica (R1, R3, R5).

use super::finer_locks::freed;
use super::locks::Ticket;
use super::safe_time::{MinNext, Promises};
use super::scans::{Scan, Wanted};
use super::{Effects, Leader, Manager, Replicated, RequestId, Then, tickets_of};
use crate::direct::DirectRead;
use crate::plants;
use proto::claim::Claim;
use proto::keys::{Span, Write};
use proto::locking::Detail;
use proto::operation::Manner;
use proto::plant::has_fault;
use proto::request::{Age, Found, ReadAt, ReadSet, ReplyBody};
use proto::{Ballot, Error, NodeId, TxnId};
use truetime::{Interval, Timestamp};

/// How far a read timestamp may be ahead of this server's clock. Reads further in the future are
/// refused (R5).
const FUTURE_US_MAX: u64 = 1_000_000;

/// Identifies a read. The tag is part of the [`ReadJob`] and is passed back with the job's result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadTag {
    /// What the result is for.
    pub purpose: Purpose,
    /// The transaction that holds the locks for the read, or `None` for a read at a timestamp.
    pub txn: Option<TxnId>,
    /// The ballot under which the read began. Locks taken under another ballot are gone (X3).
    pub ballot: Ballot,
    /// The read timestamp, or `MAX` for a locking read.
    pub at: Timestamp,
    /// For a locking read, the newest timestamp in [`ReadJob::unapplied`], or `s_max` if the read
    /// only locks a range, or is non-preemptive (G44).
    pub ahead: Timestamp,
    /// The tablet's version number when the read began. The number increases when the tablet is
    /// replaced or partly dropped, which invalidates the read's result.
    pub tablet: u64,
}

/// The purpose of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The result is the answer to this client request.
    Answer(RequestId),
    /// The read checks whether any of the keys has a row, before the transaction with this ticket
    /// commits or prepares. The result may omit keys, but it contains at least one row if any of
    /// the keys has one. If the result is a page, the read finds out how much a request must lock
    /// (X21).
    Check(Ticket),
}

/// A read of the stored versions, which the caller of the [`Manager`] must run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadJob {
    /// Identifies the read.
    pub tag: ReadTag,
    /// The keys to read.
    pub what: ReadSet,
    /// Chosen writes that are not stored yet. The read returns them instead of stored versions.
    pub unapplied: Vec<Unapplied>,
}

/// A write from a commit that is chosen but not yet applied. The write is applied once its
/// timestamp has passed (X8). If a transaction sees the write in a locking read, its own commit is
/// not acknowledged until that timestamp has passed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unapplied {
    /// The write.
    pub write: Write,
    /// The commit timestamp.
    pub at: Timestamp,
}

#[derive(Clone, Debug)]
pub(crate) struct LockedRead {
    pub id: RequestId,
    pub age: Age,
    pub holds_locks: bool,
    pub(super) what: Wanted,
    pub claim: Claim,
    pub manner: Manner,
    pub detail: Detail,
    /// For each examined key, whether the last read has found a row.
    pub has_rows: Option<Vec<bool>>,
    pub deadline: Timestamp,
    /// The result of the probe. Only a planted fault keeps it.
    pub stale: Option<Found>,
}

/// A read that waits for its timestamp to become safe.
#[derive(Clone, Debug)]
pub(super) struct PendingRead {
    pub id: RequestId,
    pub at: Timestamp,
    pub what: Wanted,
    deadline: Timestamp,
}

/// The reads waiting for their timestamp to become safe, and the state that determines when they
/// are served. The reads keep waiting if this replica gains or loses leadership, because leaders
/// and followers wait for the same condition.
#[derive(Clone, Debug, Default)]
pub(super) struct Reads {
    pub pending: Vec<PendingRead>,
    pub promises: Promises,
    /// The scans that the caller has not taken yet.
    pub scans: Vec<Scan>,
    /// The number of times that the tablet was replaced or part of it was dropped. Reads that began
    /// before the last such change are invalid.
    tablet: u64,
    /// Whether the tablet is being replaced. If so, the disk may hold the old tablet or part of the
    /// new one.
    unsettled: bool,
    /// Whether a leadership transfer is in progress.
    pub retiring: bool,
}

impl Reads {
    /// The current tablet's version number, for [`ReadTag::tablet`].
    pub fn tablet(&self) -> u64 {
        self.tablet
    }

    /// Records that part of the tablet was dropped, so the results of reads in progress are
    /// invalid.
    pub fn dropped(&mut self) {
        self.tablet += 1;
    }
}

impl Manager {
    /// Handles a read at a timestamp. The caller must first check that this replica has a tablet.
    pub(super) fn on_snapshot(
        &mut self,
        now: Interval,
        id: RequestId,
        at: ReadAt,
        what: Wanted,
        deadline: Timestamp,
        out: &mut Effects,
    ) {
        let horizon = self.horizon(now);
        let at = match at {
            ReadAt::Exactly(at) => at,
            ReadAt::Newest { at_least } => {
                at_least.max(self.safe_time(now, &what).min(now.latest()))
            }
        };
        if at < horizon {
            out.reply.push((id, Err(Error::SnapshotTooOld { at, horizon })));
        } else if at > now.latest().plus_micros(FUTURE_US_MAX) {
            let error = Error::TimestampInFuture { at, now: now.latest() };
            out.reply.push((id, Err(error)));
        } else if self.reads.pending.len() >= self.config.waiting_max {
            let max = self.config.waiting_max;
            let what = format!("{max} reads wait for safe time in {}; try again later", self.group);
            out.reply.push((id, Err(Error::ResourceExhausted(what))));
        } else {
            self.reads.pending.push(PendingRead { id, at, what, deadline });
            self.serve_reads(now, out);
        }
    }

    /// Starts each read that has a safe timestamp (R1), and fails any remaining reads that are past
    /// their deadline.
    pub fn serve_reads(&mut self, now: Interval, out: &mut Effects) {
        if self.reads.pending.is_empty() {
            return;
        }
        let horizon = self.horizon(now);
        let promise_max = self.promise_max(now);
        let wanted = self.reads.pending.iter().map(|read| read.at);
        let wanted = wanted.filter(|at| promise_max.is_some_and(|max| *at <= max)).max();
        let t_paxos = self.readable_upto(wanted);
        for read in std::mem::take(&mut self.reads.pending) {
            let begins = match &read.what {
                // A read of the changes since `after` needs every deletion in that period. So
                // `after` must not be older than the horizon, because older deletions may have been
                // collected.
                Wanted::Plain(ReadSet::History { after, .. }) if *after > Timestamp::MIN => {
                    read.at.min(*after)
                }
                _ => read.at,
            };
            if begins < horizon {
                // The versions may have been collected while the read waited.
                let error = Error::SnapshotTooOld { at: begins, horizon };
                out.reply.push((read.id, Err(error)));
            } else if self.is_safe(read.at, t_paxos, || read.what.spans()) {
                if let Err(moved) = self.holdings().holds(&read.what) {
                    out.reply.push((read.id, Err(moved)));
                    continue;
                }
                let PendingRead { id, at, what, .. } = read;
                self.reads.start(self.tag(id, at), what, Vec::new(), out);
            } else if now.after(read.deadline) {
                let waited = if read.at <= t_paxos {
                    "a prepared transaction that may write these keys is undecided"
                } else {
                    "this replica has not reached the timestamp of the read"
                };
                out.reply.push((read.id, Err(Error::DeadlineExceeded(waited.into()))));
            } else {
                self.reads.pending.push(read);
            }
        }
    }

    /// Calls `run` if a read needs no wait and would not be refused (R15). The caller must first check
    /// that this replica has a tablet.
    pub fn read_directly<T>(
        &mut self,
        now: Interval,
        DirectRead { at, what, .. }: DirectRead<'_>,
        run: impl FnOnce(ReadTag) -> Option<T>,
    ) -> Option<T> {
        let s_max = self.s_max();
        let t_paxos =
            self.readable_upto(self.promise_max(now).filter(|max| at <= *max).and(Some(at)));
        if has_fault(plants::DIRECT_READ_MAKES_NO_PROMISE) {
            self.leading.iter_mut().zip(s_max).for_each(|(leading, before)| leading.s_max = before);
        }
        if at < self.horizon(now) || !self.is_safe(at, t_paxos, || what.spans()) {
            return None;
        }
        let (keys, ranges) = what.parts();
        if !what.hull().is_some_and(|hull| self.holdings().covers(&hull)) {
            self.holdings().holds_parts(keys, ranges).ok()?;
        }
        run(self.tag(RequestId(0), at)).inspect(|_| self.usage.note_sought(what))
    }

    /// Like `t_paxos`, unless the tablet is being replaced.
    fn readable_upto(&mut self, wanted: Option<Timestamp>) -> Timestamp {
        if self.reads.unsettled { Timestamp::MIN } else { self.t_paxos(wanted) }
    }

    fn is_safe(
        &self,
        at: Timestamp,
        t_paxos: Timestamp,
        spans: impl FnOnce() -> Vec<Span>,
    ) -> bool {
        at <= t_paxos && self.prepared_in(spans).is_none_or(|prepared| at < prepared)
    }

    /// The tag of a read at a timestamp.
    fn tag(&self, id: RequestId, at: Timestamp) -> ReadTag {
        let (ballot, tablet) = (self.serving().unwrap_or_default(), self.reads.tablet);
        ReadTag {
            purpose: Purpose::Answer(id),
            txn: None,
            ballot,
            at,
            ahead: Timestamp::MIN,
            tablet,
        }
    }

    /// Returns the time after which [`serve_reads`](Self::serve_reads) must run again. That is when
    /// a read's deadline passes, or when the leader can first promise a read's future timestamp.
    /// Returns `None` if no reads are waiting.
    pub fn reads_due(&self, now: Interval) -> Option<Timestamp> {
        let due = |read: &PendingRead| {
            MinNext::near_after(now, read.at).map_or(read.deadline, |near| near.min(read.deadline))
        };
        self.reads.pending.iter().map(due).min()
    }

    /// Refuses the waiting reads that `which` selects, so that their clients ask another replica.
    pub fn refuse_reads(
        &mut self,
        hint: Option<NodeId>,
        which: impl Fn(RequestId) -> bool,
        out: &mut Effects,
    ) {
        let refused = self.reads.pending.extract_if(.., |read| which(read.id));
        out.reply.extend(refused.map(|read| (read.id, Err(Error::NotLeader { hint }))));
    }

    /// Replaces the state, because a snapshot is being installed or the tablet was lost. Reads wait
    /// until the new tablet is [settled](Self::settled). The results of reads in progress are
    /// discarded.
    pub fn replaced(&mut self, replicated: Replicated) {
        self.pending = replicated.pending();
        self.replicated = replicated;
        self.staged.clear();
        self.leading = None;
        self.reads.tablet += 1;
        self.reads.unsettled = true;
        self.reads.promises = Promises::default();
    }

    /// Discards reads in progress, because this replica has left the group and its tablet has been
    /// dropped.
    pub fn dropped(&mut self) {
        self.reads.dropped();
    }

    /// Lets reads continue, because the new tablet is on disk.
    pub fn settled(&mut self) {
        self.reads.unsettled = false;
    }

    /// Handles a read's result and replies to the request. For a locking read, the locks and the
    /// lease are checked again (L6). A read at a safe timestamp stays valid under any leader,
    /// unless the tablet was replaced or partly dropped during the read.
    pub fn read_done(&mut self, now: Interval, tag: ReadTag, found: Found, out: &mut Effects) {
        let ReadTag { purpose, txn, ballot, at, ahead, tablet } = tag;
        let id = match purpose {
            Purpose::Answer(id) => id,
            Purpose::Check(ticket) => {
                return self.as_leader(|leader| match found {
                    Found::Page(page) => leader.probed(now, tag, ticket, page, out),
                    found => leader.absent_read(now, tag, ticket, &found, out),
                });
            }
        };
        let horizon = self.horizon(now);
        let answer = match txn {
            _ if tablet != self.reads.tablet => Err(Error::NotLeader { hint: None }),
            None if at < horizon => Err(Error::SnapshotTooOld { at, horizon }),
            None if let Found::Collected(horizon) = found => {
                Err(Error::SnapshotTooOld { at, horizon })
            }
            None => {
                let found = self.with_horizon(found);
                Ok(ReplyBody::Snapshot { at, found })
            }
            Some(txn) => {
                if let Found::Page(page) = &found
                    && let Some(active) = self.leading.as_mut().and_then(|of| of.roles.active(txn))
                {
                    active.keys += page.rows.len();
                }
                self.still_locked(now, txn, ballot).map(|()| ReplyBody::Read { found, ahead })
            }
        };
        out.reply.push((id, answer));
    }

    /// Fails the request of a read that has met damage on the disk (Y4).
    pub fn read_failed(&mut self, now: Interval, tag: ReadTag, error: Error, out: &mut Effects) {
        match tag.purpose {
            Purpose::Answer(id) => out.reply.push((id, Err(error))),
            Purpose::Check(ticket) => {
                self.as_leader(|leader| leader.check_failed(now, tag, ticket, error, out));
            }
        }
    }

    /// Raises the horizon of a history page to the group's horizon. The page's own horizon may be
    /// too old, because versions may have been collected before the tablet moved to this disk (R5).
    fn with_horizon(&self, found: Found) -> Found {
        match found {
            Found::History(mut page) => {
                page.horizon = page.horizon.max(self.replicated.horizon);
                Found::History(page)
            }
            found => found,
        }
    }

    fn still_locked(&mut self, now: Interval, txn: TxnId, ballot: Ballot) -> Result<(), Error> {
        let Some(leading) = &mut self.leading else { return Err(Error::NotLeader { hint: None }) };
        if !now.before(leading.lease_end) && !has_fault(plants::LEASE_AT_START_ONLY) {
            Err(Error::NotLeader { hint: None })
        } else if ballot != leading.ballot {
            Err(Error::aborted("the group changed its leader while reading"))
        } else if leading.roles.active(txn).is_none() {
            Err(Error::aborted("wounded or ended while reading"))
        } else {
            Ok(())
        }
    }
}

impl Leader<'_> {
    pub(super) fn on_read(
        &mut self,
        now: Interval,
        txn: TxnId,
        read: LockedRead,
        out: &mut Effects,
    ) {
        if self.supersede(now, txn, &read, out) {
            return;
        }
        match &read.what {
            Wanted::Page { read: ranges, .. } if ranges.locks_page => {
                let id = read.id;
                let ranges = ranges.clone();
                let probing = self.may_lock(&read.what).map(|()| self.probe(txn, read, ranges));
                out.reply.extend(probing.err().map(|error| (id, Err(error))));
            }
            _ if read.examined().is_some() => self.on_examined(now, txn, read, out),
            _ => self.lock_read(now, txn, read, out),
        }
    }

    /// Requests the locks for a read.
    pub(super) fn lock_read(
        &mut self,
        now: Interval,
        txn: TxnId,
        read: LockedRead,
        out: &mut Effects,
    ) {
        let id = read.id;
        if let Err(error) = self.request_locks(now, txn, read, out) {
            out.reply.push((id, Err(error)));
        }
    }

    /// Like [`lock_read`](Self::lock_read), but leaves a refusal to the caller.
    pub(super) fn request_locks(
        &mut self,
        now: Interval,
        txn: TxnId,
        read: LockedRead,
        out: &mut Effects,
    ) -> Result<(), Error> {
        self.may_lock(&read.what)?;
        self.touch(now, txn, read.holds_locks)?;
        let freed_upto = self.leading.roles.active(txn).map_or(0, |active| active.freed_upto);
        if (1..=freed_upto).contains(&read.detail.number) {
            return Err(freed());
        }
        self.lock(now, txn, read.age, read.claims(), Then::Read(read), out)
    }

    /// If `read` is a retry of a read that is still waiting for locks, it replaces that read,
    /// because the client has stopped waiting for the earlier reply.
    fn supersede(
        &mut self,
        now: Interval,
        txn: TxnId,
        read: &LockedRead,
        out: &mut Effects,
    ) -> bool {
        for (_, then) in self.leading.waiting.range_mut(tickets_of(txn)) {
            if let Then::Read(old) = then
                && old.what.is_same(&read.what)
                && (old.claim, old.detail) == (read.claim, read.detail)
            {
                old.deadline = read.deadline;
                if let Some(active) = self.leading.roles.active(txn) {
                    active.last_seen = now.latest(); // X4: the client is alive
                }
                if old.id == read.id {
                    return true;
                }
                let error = Error::DeadlineExceeded("replaced by a newer request".into());
                out.reply.push((std::mem::replace(&mut old.id, read.id), Err(error)));
                return true;
            }
        }
        false
    }

    /// Starts a read that has acquired its locks.
    ///
    /// # Errors
    /// Returns the error that was sent to the client.
    pub(super) fn locked_read(
        &mut self,
        read: LockedRead,
        txn: TxnId,
        out: &mut Effects,
    ) -> Result<(), Error> {
        let asked = match read.what {
            Wanted::Plain(ReadSet::History { .. } | ReadSet::Cuts { .. } | ReadSet::Size(_)) => {
                let what = "history, split points and sizes are read at a timestamp, without locks";
                Err(Error::InvalidArgument(what.into()))
            }
            Wanted::Plain(ReadSet::Keys(_) | ReadSet::Range { .. }) | Wanted::Page { .. } => {
                self.holdings.holds(&read.what)
            }
        };
        if let Err(error) = asked {
            out.reply.push((read.id, Err(error.clone())));
            return Err(error);
        }
        if self.leading.table_times.outdates(&read) {
            out.reply.push((read.id, Ok(ReplyBody::SafeTime(self.grant_time()))));
            return Ok(());
        }
        if read.examined().is_some() {
            self.examine(txn, read, out);
            return Ok(());
        }
        // Read the newest versions. While the transaction holds the locks, no newer version can be
        // written.
        let ballot = self.leading.ballot;
        let id = read.id;
        let mut what = read.what;
        let tablet = self.reads.tablet;
        let mut unapplied = self.unapplied_in(|| what.spans());
        let mut ahead = unapplied.iter().map(|newer| newer.at).max().unwrap_or_default();
        if matches!(read.manner, Manner::NonPreemptive | Manner::NoWait) {
            ahead = ahead.max(self.reported_grant_time()); // G44
        }
        if let Some(found) = read.stale {
            out.reply.push((id, Ok(ReplyBody::Read { found, ahead })));
            return Ok(());
        }
        if matches!(what, Wanted::Plain(ReadSet::Range { max_rows: 0, .. })) {
            // This read only locks a range, as a client does before it moves the range. That client
            // waits until `ahead` has passed, and then copies the last versions. With `s_max` as
            // `ahead`, it misses no version, even if its clock is slow.
            ahead = self.leading.s_max;
            (what, unapplied) = (Wanted::Plain(ReadSet::Keys(Vec::new())), Vec::new());
        }
        let purpose = Purpose::Answer(id);
        let at = Timestamp::MAX;
        let tag = ReadTag { purpose, txn: Some(txn), ballot, at, ahead, tablet };
        self.reads.start(tag, what, unapplied, out);
        Ok(())
    }
}

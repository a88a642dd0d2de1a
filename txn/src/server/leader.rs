//! The state that only a leader has, and the steps that take and release locks (X1 to X4).

use super::coordinator::Ready;
use super::early_release::ReadingCommit;
use super::locks::{Changes, Escalation, LockTable, Mode, Request, Ticket};
use super::reads::{LockedRead, Reads};
use super::roles::{Active, Role, Roles};
use super::staged::AllStaged;
use super::staging::{Staging, Storing};
use super::tally::{Cause, Tally};
use super::{
    Config, Effects, Holdings, MinNext, Replicated, RequestId, Unapplied, Usage, participant,
};
use crate::plants;
use crate::sizes::Sizes;
use proto::claim::{Change, Claim, Columns};
use proto::command::Progress;
use proto::directory::names_coordinator;
use proto::keys::{Span, Write};
use proto::operation::{Manner, Writes};
use proto::peer::{PeerBody, PeerMessage};
use proto::plant::has_fault;
use proto::request::{Age, Outcome};
use proto::stamp::{self, Stamps};
use proto::{Ballot, Error, GroupId, Key, KeyRange, TxnId};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeInclusive;
use truetime::{Interval, Timestamp};

/// A [`Manager`](super::Manager) while it leads. Only applied commands change the replicated state.
pub(crate) struct Leader<'m> {
    pub leading: &'m mut Leading,
    pub group: GroupId,
    pub config: &'m Config,
    pub replicated: &'m Replicated,
    pub holdings: &'m Holdings,
    pub(super) reads: &'m mut Reads,
    pub usage: &'m mut Usage,
    pub tally: &'m mut Tally,
    /// The time in which another group answers.
    pub round_trip_us: u64,
    pub sizes: Sizes,
    pub staged: &'m AllStaged,
    pub work: &'m mut usize,
}

/// Why an attempt in the role `Ended` is refused.
pub(super) const ENDED: &str = "wounded by an older transaction, timed out or already ended";

/// What to do once a transaction has acquired its locks.
#[derive(Clone, Debug)]
pub(crate) enum Then {
    Read(LockedRead),
    Prepare(participant::Preparing),
    Decide,
    Store(Storing),
}

impl Then {
    fn manner(&self) -> Manner {
        match self {
            Then::Read(read) => read.manner,
            Then::Store(storing) => storing.manner,
            Then::Prepare(_) | Then::Decide => Manner::Wounding,
        }
    }

    /// The request that waits. Those of a commit wait in its [`Role`].
    pub fn request(&self) -> Option<RequestId> {
        match self {
            Then::Prepare(preparing) => Some(preparing.id),
            _ => self.before_commit().map(|(id, _)| id),
        }
    }

    /// The request and its deadline, unless it is a part of the commit.
    pub fn before_commit(&self) -> Option<(RequestId, Timestamp)> {
        match self {
            Then::Read(read) => Some((read.id, read.deadline)),
            Then::Store(storing) => Some((storing.id, storing.deadline)),
            Then::Prepare(_) | Then::Decide => None,
        }
    }
}

/// The state that only a leader has.
#[derive(Debug, Default)]
#[cfg_attr(feature = "plants", derive(Clone))]
pub(crate) struct Leading {
    pub ballot: Ballot,
    /// Every timestamp that this leader assigns is below its lease end (L4).
    pub lease_end: Timestamp,
    /// No timestamp assigned so far is above this (L4).
    pub s_max: Timestamp,
    pub locks: LockTable,
    /// Whether the locks of the server exceed their budget (Z23).
    pub are_locks_scarce: bool,
    pub table_times: super::finer_locks::TableTimes,
    pub blocks: super::blocks::Blocks,
    pub ticket: Ticket,
    pub staging: Staging,
    /// The next step of each lock request. It runs after the locks are granted, the portions that it
    /// overlaps are written (Z21), and the keys that must have no rows were read.
    /// A read also waits here for its probe (X21).
    pub waiting: BTreeMap<(TxnId, Ticket), Then>,
    pub roles: Roles,
    /// The timestamps that this leader assigned to entries that are not applied yet, in log order.
    pub in_flight: VecDeque<Timestamp>,
    /// The proposed but unapplied `Copy` commands in log order, each as its range and the request
    /// waiting for it. A command that drops an abandoned copy has no request.
    pub copying: VecDeque<(KeyRange, Option<RequestId>)>,
    /// The ranges being copied to this group, keyed by start key. Each value is the copy's progress
    /// and when it last changed.
    pub copies: BTreeMap<Key, (Progress, Timestamp)>,
    /// Requests waiting for proposed `Retain` commands, in log order.
    pub retaining: VecDeque<RequestId>,
    /// Decided transactions, each with the participants that have not acknowledged yet.
    pub unacknowledged: BTreeMap<TxnId, BTreeSet<GroupId>>,
    /// The slot and the timestamp of each entry to which this leader assigned a timestamp.
    /// `Manager::level` removes entries once they are applied.
    pub proposed: VecDeque<MinNext>,
    /// For each key, the newest write that is chosen but not applied yet. Only writes of commits
    /// that have already released their locks are listed.
    pub unapplied: BTreeMap<Key, Unapplied>,
    /// Commits of transactions that wrote nothing. Each waits until the timestamps of the rows that
    /// it read have passed.
    pub reading: Vec<ReadingCommit>,
    pub resend_at: Timestamp,
    pub forget_at: Timestamp,
    /// Where the search for old outcomes continues.
    pub forget_from: TxnId,
    /// Earlier leaders have decided the outcomes up to this timestamp. A participant may lack them.
    pub inherited_upto: Timestamp,
    /// Those of them that this leader has sent again.
    pub confirming: BTreeSet<TxnId>,
    pub collect_at: Timestamp,
}

/// Locks that can be released.
enum Surplus {
    /// All locks held by a transaction that was refused and will not commit.
    All(TxnId),
    /// A transaction's locks on keys that moved away while it waited (S3).
    Moved(TxnId),
}

impl Leader<'_> {
    /// Handles a message from another group's leader.
    pub(super) fn peer(&mut self, now: Interval, message: PeerMessage, out: &mut Effects) {
        let PeerMessage { from, txn, body, .. } = message;
        match body {
            PeerBody::Prepared(at) => {
                self.on_prepared(now, from, txn, Ready { at, until: None }, out);
            }
            PeerBody::Validated { at, until } => {
                self.on_prepared(now, from, txn, Ready { at, until: Some(until) }, out);
            }
            PeerBody::Refused => self.on_refused(now, from, txn, out),
            PeerBody::Decided(outcome) => self.on_decided(now, from, txn, outcome, out),
            PeerBody::Wound => {
                self.abort(now, txn, Cause::Conflict, "wounded by an older transaction", out);
            }
            PeerBody::Acknowledged => self.on_acknowledged(from, txn),
        }
    }

    pub(super) fn to(&self, group: GroupId, txn: TxnId, body: PeerBody) -> PeerMessage {
        PeerMessage { from: self.group, to: group, txn, body }
    }

    /// Records that a transaction is alive. If `held` is true, the client claims to have locks
    /// here, and the call fails if this leader does not know the transaction.
    pub(super) fn touch(&mut self, now: Interval, txn: TxnId, held: bool) -> Result<(), Error> {
        let is_decided = self.is_unstaging(txn) || self.replicated.outcomes.contains_key(&txn);
        let roles = &mut self.leading.roles;
        if let Some(active) = roles.active(txn).filter(|_| !is_decided) {
            active.last_seen = now.latest();
            return Ok(());
        }
        match roles.get(txn) {
            Some(Role::Ended { .. }) if !is_decided => return Err(Error::aborted(ENDED)),
            None | Some(Role::Collecting(_)) if !is_decided => {}
            _ => return Err(Error::aborted("the transaction has ended or is being decided")),
        }
        if held && !has_fault(plants::READ_LOCKS_SURVIVE) {
            return Err(Error::aborted("the locks of the transaction are gone"));
        }
        match roles.deciding(txn) {
            Some(deciding) => deciding.active = Some(Active::new(now)),
            None => drop(roles.set(txn, Role::Active(Active::new(now)))),
        }
        Ok(())
    }

    /// Requests locks, and continues with `then` once the transaction has acquired them.
    pub(crate) fn lock(
        &mut self,
        now: Interval,
        txn: TxnId,
        age: Age,
        spans: Vec<(Span, Claim)>,
        then: Then,
        out: &mut Effects,
    ) -> Result<(), Error> {
        let (manner, holdings) = (then.manner(), self.holdings);
        let parts_of = |span: &Span| holdings.parts_of(span);
        let escalation = Escalation {
            locks_max: self.config.locks_max,
            is_scarce: self.leading.are_locks_scarce,
            parts_of: &parts_of,
        };
        // The request of a commit is the last one, and a message limits its size.
        let escalation = then.before_commit().map(|_| escalation);
        let stays_exact = |of: &Escalation<'_>| self.leading.locks.can_stay_exact(txn, &spans, of);
        if manner == Manner::NoWait && !escalation.iter().all(stays_exact) {
            return Err(Error::InvalidArgument(format!(
                "{} has no memory for more locks with NOWAIT or SKIP LOCKED; lock fewer rows at once",
                self.group
            )));
        }
        let keys = escalation.as_ref().map_or(0, |_| spans.len());
        self.leading.ticket += 1;
        let (ticket, locks) = (self.leading.ticket, &mut self.leading.locks);
        let mut changes = Changes::default();
        let detail = if let Then::Read(read) = &then { read.detail } else { Default::default() };
        let request = Request { ticket, txn, age, manner, detail, spans, escalation };
        let max = self.config.waiting_max;
        let refusal = if !locks.acquire(request, now.latest(), &mut changes) {
            Some(Error::FailedPrecondition("another transaction holds the lock".into()))
        } else if locks.waiting() > max && locks.waits(ticket) {
            // A request that got its locks must continue, so that its transaction ends and
            // unblocks others.
            locks.withdraw(ticket, now.latest(), &mut changes);
            let why = format!("{max} requests wait for locks in {}; try again later", self.group);
            Some(Error::ResourceExhausted(why))
        } else {
            self.leading.roles.active(txn).into_iter().for_each(|active| active.keys += keys);
            self.leading.waiting.insert((txn, ticket), then);
            None
        };
        self.after_locks(now, changes, out);
        refusal.map_or(Ok(()), Err)
    }

    /// Releases a transaction's locks and wakes the requests waiting for them.
    pub(super) fn unlock(&mut self, now: Interval, txn: TxnId, out: &mut Effects) {
        let mut changes = Changes::default();
        self.leading.locks.release(txn, now.latest(), &mut changes);
        self.after_locks(now, changes, out);
    }

    /// Releases the locks of a transaction that leaves no record in the log. The leader remembers
    /// that the transaction has ended, so that a delayed request takes no locks (X12).
    pub(super) fn end_without_record(
        &mut self,
        now: Interval,
        txn: TxnId,
        read_at: Option<Timestamp>,
        out: &mut Effects,
    ) {
        self.leading.roles.set(txn, Role::Ended { at: now.latest(), read_at });
        self.unlock(now, txn, out);
    }

    pub(super) fn after_locks(&mut self, now: Interval, changes: Changes, out: &mut Effects) {
        let mut changes = Some(changes);
        while let Some(changed) = changes.take() {
            if let Some(waits) = self.leading.locks.take_waits() {
                self.tally.lock_waits += *waits;
            }
            for table in std::mem::take(&mut self.leading.locks.freed_tables) {
                let at = self.grant_time();
                self.leading.table_times.note(Some(table), at);
            }
            let surplus = self.follow_locks(now, changed, out);
            if surplus.is_empty() {
                return;
            }
            let holdings = self.holdings;
            let next = changes.insert(Changes::default());
            let now = now.latest();
            for surplus in surplus {
                match surplus {
                    Surplus::All(txn) => self.leading.locks.release(txn, now, next),
                    Surplus::Moved(txn) => {
                        let Leading { locks, roles, .. } = &mut *self.leading;
                        let Some(Role::Active(active)) = roles.get(txn) else { continue };
                        locks.narrow(txn, |span| holdings.parts_of(span), now, next);
                        if !locks.knows(txn) && !active.has_yielded && active.freed_upto == 0 {
                            roles.set(txn, None);
                        }
                    }
                }
            }
        }
    }

    /// Processes the changes reported by the lock table. Returns the unneeded locks, which the
    /// caller must release so that waiting requests can proceed immediately.
    fn follow_locks(&mut self, now: Interval, changes: Changes, out: &mut Effects) -> Vec<Surplus> {
        for txn in changes.hindering {
            let coordinator = match self.leading.roles.get(txn) {
                Some(Role::Validated(validated)) => Some(validated.coordinator),
                _ => self.replicated.prepared.get(&txn).map(|record| record.coordinator),
            };
            out.send.extend(coordinator.map(|group| self.to(group, txn, PeerBody::Wound)));
        }
        for txn in changes.wounded {
            self.count_abort(txn, Cause::Conflict);
            self.wounded(now, txn, "wounded by an older transaction", out);
        }
        let mut surplus = Vec::new();
        for (txn, ticket) in changes.granted {
            let Some(then) = self.leading.waiting.remove(&(txn, ticket)) else { continue };
            let Some(then) = self.after_portions(txn, ticket, then) else { continue };
            let Some(then) = self.read_absent(txn, ticket, then, out) else { continue };
            if let Then::Read(read) = then {
                let has_moved =
                    matches!(self.locked_read(read, txn, out), Err(Error::Moved { .. }));
                surplus.extend(has_moved.then_some(Surplus::Moved(txn)));
            } else if let Some(reason) = self.resume(now, txn, then, out) {
                self.wounded(now, txn, reason, out);
                surplus.push(Surplus::All(txn));
            }
        }
        surplus
    }

    /// Continues writes that have their locks. Returns the reason if the attempt must end.
    pub(super) fn resume(
        &mut self,
        now: Interval,
        txn: TxnId,
        then: Then,
        out: &mut Effects,
    ) -> Option<&'static str> {
        match then {
            Then::Prepare(preparing) => return self.locked_prepare(now, preparing, out),
            Then::Store(storing) => return self.locked_store(now, txn, storing, out),
            Then::Decide => self.locked_decide(now, txn, out),
            Then::Read(_) => {}
        }
        None
    }

    /// Releases all locks of a transaction that is not immune, and refuses its later requests.
    pub(super) fn give_up(&mut self, now: Interval, txn: TxnId, reason: &str, out: &mut Effects) {
        let mut changes = Changes::default();
        self.leading.locks.release(txn, now.latest(), &mut changes);
        self.wounded(now, txn, reason, out);
        self.after_locks(now, changes, out);
    }

    /// Marks a transaction as having lost its locks, and fails its waiting requests.
    pub(super) fn wounded(&mut self, now: Interval, txn: TxnId, reason: &str, out: &mut Effects) {
        let role = self.leading.roles.get(txn);
        assert!(
            has_fault(plants::PREPARED_WOUNDED) || !role.is_some_and(Role::is_immune),
            "X2: {txn} is {role:?} and has lost its locks"
        );
        if matches!(role, None | Some(Role::Active(_) | Role::Ended { .. })) {
            self.leading.roles.set(txn, Role::Ended { at: now.latest(), read_at: None });
        }
        for (_, then) in
            Vec::from_iter(self.leading.waiting.extract_if(tickets_of(txn), |_, _| true))
        {
            out.reply.extend(then.request().map(|id| (id, Err(Error::aborted(reason)))));
            if let Then::Prepare(preparing) = then {
                out.send.push(self.to(preparing.request.coordinator, txn, PeerBody::Refused));
            }
        }
        self.doom(now, txn, Error::aborted(reason), true, out);
    }

    pub(super) fn on_rollback(&mut self, now: Interval, txn: TxnId, out: &mut Effects) {
        let role = self.leading.roles.get(txn);
        if matches!(role, None | Some(Role::Active(_) | Role::Ended { .. }))
            && self.outcome(txn).is_none()
        {
            // An unknown attempt ends too, so that a read still in transit takes no locks.
            self.give_up(now, txn, "rolled back", out);
        }
    }

    /// Whether the group keeps an attempt's locks until its coordinator decides (X2), or until its
    /// validation expires (X6).
    pub(super) fn promised(&self, txn: TxnId) -> bool {
        self.leading.roles.get(txn).is_some_and(Role::is_promised)
    }

    /// Assigns a timestamp that is at or above `at_least`, above every earlier one, and inside the
    /// lease (X7, L4). Returns `None` if the lease ends too soon.
    pub(crate) fn assign(&mut self, now: Interval, at_least: Timestamp) -> Option<Timestamp> {
        let s = at_least.max(self.leading.s_max.next());
        if !now.before(self.leading.lease_end) || s >= self.leading.lease_end {
            return None;
        }
        self.leading.s_max = s;
        self.leading.in_flight.push_back(s);
        Some(s)
    }

    /// Whether a transaction has committed, and some of its portions are not written yet.
    pub(super) fn is_unstaging(&self, txn: TxnId) -> bool {
        self.staged.get(&txn).is_some_and(|staged| staged.committed.is_some())
    }

    /// The claims that writes need. One that `changes` lists claims only its path. It claims only its
    /// changed columns if the transaction has kept the whole row from changing (X19).
    pub(crate) fn claims(&self, txn: TxnId, writes: &Writes, unknown: Mode) -> Vec<(Span, Claim)> {
        let spans = written(&writes.rows, &writes.stamps, self.leading.s_max.next(), unknown);
        let mut claims = Vec::from_iter(spans.map(|(span, mode)| (span, mode.claim())));
        for Change { path, columns, writes } in &writes.changes {
            let whole_row = Claim::reader(*path, Columns::ALL);
            for write in writes {
                let (span, claim) = &mut claims[*write as usize];
                let is_partial = *columns != Columns::ALL
                    && matches!(span, Span::Key(_))
                    && self.leading.locks.holds(txn, span, &whole_row);
                *claim = if is_partial { Claim::writer(*path, *columns) } else { claim.on(*path) };
            }
        }
        claims
    }

    /// Whether an attempt has its locks and exactly its portions (X3, Z9).
    pub(crate) fn is_complete(&self, txn: TxnId, writes: &Writes) -> bool {
        // The table forgets an attempt that holds nothing.
        (writes.rows.is_empty() || self.leading.locks.knows(txn))
            && self.check_portions(txn, writes.portions).is_ok()
    }

    /// The recorded outcome of a transaction.
    pub(super) fn outcome(&self, txn: TxnId) -> Option<Outcome> {
        self.replicated.outcomes.get(&txn).map(|record| record.outcome)
    }
}

/// The range of keys in `Leading::waiting` that belongs to one transaction.
pub(super) fn tickets_of(txn: TxnId) -> RangeInclusive<(TxnId, Ticket)> {
    (txn, Ticket::MIN)..=(txn, Ticket::MAX)
}

/// Returns the locks that writes need, normally an exclusive lock per key. A key that contains the
/// commit timestamp is not final yet, so it is locked in mode `unknown`. That lock covers every key
/// that could result from a commit timestamp at or after `from`. Chunks that name their coordinator
/// cannot collide, because a group gives each timestamp once (Z25).
pub(super) fn written<'w>(
    writes: &'w [Write],
    stamps: &'w [Stamps],
    from: Timestamp,
    unknown: Mode,
) -> impl Iterator<Item = (Span, Mode)> + 'w {
    let lock = move |(span, write): (Span, &Write)| match span {
        Span::Key(_) => (span, Mode::Exclusive),
        Span::Range(_) if has_fault(plants::APPEND_UNLOCKED) => (span, Mode::Shared),
        Span::Range(_) if names_coordinator(&write.key) => (span, Mode::Append),
        Span::Range(_) => (span, unknown),
    };
    stamp::spans(writes, stamps, from).zip(writes).map(lock)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::directory::{STREAMS_TABLE, TAG_INT64, TAG_TIMESTAMP, first_chunk_of};

    #[test]
    fn only_chunks_that_name_their_coordinator_share_their_lock() {
        let mode = |table: u32, number: u64| {
            let number = (1 << 63 | number).to_be_bytes();
            let key = [&table.to_be_bytes()[..], &[TAG_TIMESTAMP], &[0; 8], &[TAG_INT64], &number];
            let writes = [Write { key: key.concat().into(), value: Some(Key::new()) }];
            let stamps = [Stamps { write: 0, places: vec![stamp::IN_KEY + 5] }];
            written(&writes, &stamps, Timestamp::MIN, Mode::Exclusive).map(|(_, mode)| mode).next()
        };
        let first = first_chunk_of(GroupId::ROOT);
        assert_eq!(mode(STREAMS_TABLE, first), Some(Mode::Append));
        assert_eq!(mode(STREAMS_TABLE, first - 1), Some(Mode::Exclusive));
        assert_eq!(mode(7, first), Some(Mode::Exclusive));
    }
}

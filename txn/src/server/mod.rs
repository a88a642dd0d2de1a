//! The server side of transactions: the per-group transaction manager.
//!
//! [`Manager`] is a pure state machine that runs alongside the group's Paxos replica. The two never
//! call each other. The inputs are requests, messages from other groups and the current clock
//! interval. The outputs are [`Effects`]: commands to replicate, replies, reads to run, and
//! messages to other groups. Chosen commands come back through [`Manager::apply`] on every replica.
//!
//! ```text
//!   Commit ─► locks ─► (participants ready) ─► assign s ─► replicated ─► after(s) ────► applied
//!             locks/      coordinator.rs       X7                        X8: spanserver apply.rs
//!   Prepare ─► locks ─► prepare timestamp ─► replicated ─► Prepared ─► Decided ─► replicated ─► applied
//!                              participant.rs
//! ```
//!
//! Every replica has the replicated state ([`Replicated`]), which survives restarts. Only the
//! leader has `Leading`, which holds locks, assigned timestamps and requests in progress. A new
//! leader rebuilds it from the replicated state before it serves (X10).

mod absent;
mod apply;
mod calls;
mod config;
mod coordinator;
mod early_release;
pub mod holdings;
mod housekeeping;
mod idle;
pub mod locks;
mod participant;
mod reads;
mod retention;
mod safe_time;
mod scans;
#[doc(hidden)]
pub mod tally;
#[cfg(test)]
mod tests;
mod usage;

pub use apply::{OutcomeRecord, StateChange};
pub use config::Config;
pub use holdings::{Holdings, Origin};
pub use reads::{Purpose, ReadJob, ReadTag, Unapplied};
pub use safe_time::MinNext;
#[doc(hidden)]
pub use scans::Scan;
pub use usage::Usage;

use coordinator::{Deciding, Ready};
use early_release::ReadingCommit;
use locks::{Changes, Held, LockReport, LockTable, Mode, Ticket};
use participant::Validated;
use proto::claim::{Change, Claim, Columns};
use proto::command::{PrepareRecord, Progress, Retention};
use proto::keys::{Span, Write};
use proto::peer::{PeerBody, PeerMessage};
use proto::plant::{Plant, planted};
use proto::request::{Age, Outcome, ReplyBody};
use proto::stamp::{self, Stamps};
use proto::{Ballot, Command, Error, GroupId, Key, KeyRange, TxnId};
use reads::{LockedRead, Reads};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeInclusive;
use tally::{Cause, Tally};
use truetime::{Interval, Timestamp};

/// The id of a client's request, unique within one server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestId(pub u64);

/// The actions that a [`Manager`] call asks the group to perform.
#[derive(Debug, Default)]
pub struct Effects {
    /// Commands to replicate, in this order.
    pub propose: Vec<Command>,
    /// Answers to clients.
    pub reply: Vec<(RequestId, Result<ReplyBody, Error>)>,
    /// Reads to run. Their results come back through [`Manager::read_done`].
    pub read: Vec<ReadJob>,
    /// Messages to the leaders of other groups. They may be lost.
    pub send: Vec<PeerMessage>,
}

/// The state that is identical on all replicas that have applied the same entries.
/// [`Manager::apply`] changes it, and [`Manager::replaced`] overwrites it from a snapshot.
#[derive(Debug, Default)]
pub struct Replicated {
    /// Transactions that are prepared here and undecided.
    pub prepared: BTreeMap<TxnId, PrepareRecord>,
    /// The stamps of prepared transactions that have any (C3).
    pub stamps: BTreeMap<TxnId, Vec<Stamps>>,
    /// The outcomes of transactions, kept for [`Config::outcome_keep_ms`] (X9).
    pub outcomes: BTreeMap<TxnId, OutcomeRecord>,
    /// The highest timestamp among the applied entries. The replica's safe time for the log
    /// (`t_paxos`) is at least this timestamp (R1).
    pub applied_at: Timestamp,
    /// The keys that the group holds. `None` means the initial keys from [`Config::origin`].
    pub holdings: Option<Holdings>,
    /// How long old versions are kept. `None` means [`Config::retention_ms`].
    pub retention: Option<Retention>,
    /// Versions older than this may have been collected (R5).
    pub horizon: Timestamp,
}

/// A transaction that has locks here and is not prepared, or that ended recently.
#[derive(Debug)]
struct Active {
    last_seen: Timestamp,
    /// Whether the transaction lost its locks, or ended without a record in the log. It is
    /// remembered so that its later requests are refused (X3).
    wounded: bool,
    /// The commit timestamp, if the transaction has committed without writing anything. A repeated
    /// commit gets the same answer (X9).
    read_at: Option<Timestamp>,
}

impl Active {
    fn new(now: Interval, wounded: bool) -> Active {
        Active { last_seen: now.latest(), wounded, read_at: None }
    }
}

/// What to do once a transaction has acquired its locks.
#[derive(Debug)]
enum Then {
    Read(LockedRead),
    Prepare(participant::Preparing),
    Decide,
}

/// The state that only a leader has.
#[derive(Debug)]
struct Leading {
    ballot: Ballot,
    /// Every timestamp that this leader assigns is below its lease end (L4).
    lease_end: Timestamp,
    /// No timestamp assigned so far is above this (L4).
    s_max: Timestamp,
    locks: LockTable,
    ticket: Ticket,
    /// The next step of each lock request. It runs after the locks are granted, and after the keys
    /// that must have no rows were read. A read also waits here for its probe (X21).
    waiting: BTreeMap<(TxnId, Ticket), Then>,
    active: BTreeMap<TxnId, Active>,
    /// The timestamps that this leader assigned to entries that are not applied yet, in log order.
    in_flight: VecDeque<Timestamp>,
    /// Prepares that are proposed but not applied yet, with the requests waiting for them.
    preparing: BTreeMap<TxnId, Vec<RequestId>>,
    /// Validated transactions, which have read but not written in this group. Their read locks are
    /// immune.
    validated: BTreeMap<TxnId, Validated>,
    /// The proposed but unapplied `Copy` commands in log order, each as its range and the request
    /// waiting for it. A command that drops an abandoned copy has no request.
    copying: VecDeque<(KeyRange, Option<RequestId>)>,
    /// The ranges being copied to this group, keyed by start key. Each value is the copy's progress
    /// and when it last changed.
    copies: BTreeMap<Key, (Progress, Timestamp)>,
    /// Requests waiting for proposed `Retain` commands, in log order.
    retaining: VecDeque<RequestId>,
    /// Transactions prepared here that have a proposed but unapplied decision.
    settling: BTreeSet<TxnId>,
    /// Transactions that this group coordinates. An entry is added when a commit request, a
    /// participant's reply or a request for the outcome arrives.
    deciding: BTreeMap<TxnId, Deciding>,
    /// Decided transactions, each with the participants that have not acknowledged yet.
    unacknowledged: BTreeMap<TxnId, BTreeSet<GroupId>>,
    /// The slot and the timestamp of each entry to which this leader assigned a timestamp.
    /// [`Manager::level`] removes entries once they are applied.
    proposed: VecDeque<MinNext>,
    /// For each key, the newest write that is chosen but not applied yet. Only writes of commits
    /// that have already released their locks are listed.
    unapplied: BTreeMap<Key, Unapplied>,
    /// Commits of transactions that wrote nothing. Each waits until the timestamps of the rows that
    /// it read have passed.
    reading: Vec<ReadingCommit>,
    resend_at: Timestamp,
    forget_at: Timestamp,
    collect_at: Timestamp,
}

/// Locks that can be released.
enum Surplus {
    /// All locks held by a transaction that was refused and will not commit.
    All(TxnId),
    /// A transaction's locks on keys that moved away while it waited (S3).
    Moved(TxnId),
}

/// The transaction manager of one group; see the [module documentation](self).
#[derive(Debug)]
pub struct Manager {
    group: GroupId,
    config: Config,
    replicated: Replicated,
    leading: Option<Leading>,
    reads: Reads,
    usage: Usage,
    tally: Tally,
    /// The keys that the group holds until a range moves into or out of it.
    at_first: Holdings,
    /// The time in which another group answers.
    round_trip_us: u64,
}

impl Manager {
    /// Creates a group's manager from its replicated state.
    pub fn new(group: GroupId, config: Config, replicated: Replicated) -> Manager {
        let reads = Reads::default();
        let usage = Usage::default();
        let at_first = config.origin.holdings(group);
        let tally = Tally::default();
        Manager {
            group,
            config,
            replicated,
            leading: None,
            reads,
            usage,
            tally,
            at_first,
            round_trip_us: 0,
        }
    }

    /// Sets the time in which another group answers. Two-phase commit waits accordingly.
    #[doc(hidden)]
    pub fn set_round_trip(&mut self, round_trip_us: u64) {
        self.round_trip_us = round_trip_us;
    }

    /// The later of two timestamps: the last one that this leader has assigned, and the one up to
    /// which it has promised to keep read locks. The leader gives up its lease only after this
    /// timestamp has passed (L5).
    pub fn bound_until(&self) -> Option<Timestamp> {
        let leading = self.leading.as_ref()?;
        let validated = leading.validated.values().map(|validated| validated.until);
        Some(validated.fold(leading.s_max, Timestamp::max))
    }

    /// The group's replicated state.
    pub fn replicated(&self) -> &Replicated {
        &self.replicated
    }

    /// The number of transactions that hold locks or wait for them.
    pub fn lock_holders(&self) -> usize {
        self.leading.as_ref().map_or(0, |leading| leading.locks.transactions())
    }

    /// A report of the locks and waiting requests on at most `spans_max` keys and ranges. Empty
    /// unless this replica is the leader.
    pub fn lock_report(&self, spans_max: usize) -> LockReport {
        self.leading.as_ref().map_or_else(LockReport::default, |l| l.locks.report(spans_max))
    }

    /// The claims on at most `spans_max` keys and ranges. Empty unless this replica is the leader.
    #[doc(hidden)]
    pub fn claims(&self, spans_max: usize) -> Vec<Held> {
        self.leading.as_ref().map_or_else(Vec::new, |leading| leading.locks.claims(spans_max))
    }

    /// The ballot under which this replica is the leader.
    pub fn serving(&self) -> Option<Ballot> {
        self.leading.as_ref().map(|leading| leading.ballot)
    }

    /// The largest timestamp that this leader has assigned, or has promised not to use (L4, L5).
    pub fn s_max(&self) -> Option<Timestamp> {
        self.leading.as_ref().map(|leading| leading.s_max)
    }

    /// Starts serving as leader. The caller must first apply all entries from earlier leaders (P3).
    /// This rebuilds the locks of prepared transactions before the first request arrives (X10).
    /// Their records name no columns, so they get whole keys and ranges (X20).
    pub fn lead(&mut self, ballot: Ballot, lease_start: Timestamp, lease_end: Timestamp) {
        let mut locks = LockTable::default();
        for (txn, record) in &self.replicated.prepared {
            let stamps = self.replicated.stamps.get(txn).map_or(&[][..], Vec::as_slice);
            let writes = written(&record.writes, stamps, record.timestamp, Mode::Exclusive);
            let reads = record.reads.iter().map(|span| (span.clone(), Mode::Shared));
            // A prepared move keeps its range locked under the next leader too.
            let moves = record.handover.iter().filter(|_| !planted(Plant::SplitDropsLocks));
            let moves = moves.map(|h| (Span::Range(h.range().clone()), Mode::Exclusive));
            let spans = moves.chain(reads).chain(writes);
            locks.restore(*txn, record.age, spans, lease_start);
        }
        let outcomes = self.replicated.outcomes.iter();
        let unacknowledged = outcomes
            .filter(|(_, record)| !record.participants.is_empty())
            .map(|(txn, record)| (*txn, record.participants.iter().copied().collect()))
            .collect();
        self.leading = Some(Leading {
            ballot,
            lease_end,
            // L4: start above every timestamp of earlier leaders. Such a timestamp is either
            // applied, or lies in a lease that ended before this lease began.
            s_max: lease_start.max(self.replicated.applied_at),
            locks,
            ticket: 0,
            waiting: BTreeMap::new(),
            active: BTreeMap::new(),
            in_flight: VecDeque::new(),
            preparing: BTreeMap::new(),
            validated: BTreeMap::new(),
            copying: VecDeque::new(),
            copies: BTreeMap::new(),
            retaining: VecDeque::new(),
            settling: BTreeSet::new(),
            deciding: BTreeMap::new(),
            unacknowledged,
            proposed: VecDeque::new(),
            unapplied: BTreeMap::new(),
            reading: Vec::new(),
            resend_at: Timestamp::MIN,
            forget_at: Timestamp::MIN,
            collect_at: self.next_collection(lease_start),
        });
    }

    /// Sets the end of the lease.
    pub fn lease(&mut self, lease_end: Timestamp) {
        if let Some(leading) = &mut self.leading {
            leading.lease_end = lease_end;
        }
    }

    /// Stops serving. Waiting requests are answered with `NotLeader`, so that their clients ask the
    /// next leader, which knows the outcome or can resolve it.
    pub fn follow(&mut self, out: &mut Effects) {
        let Some(leading) = self.leading.take() else { return };
        let mut requests: Vec<RequestId> = Vec::new();
        for then in leading.waiting.into_values() {
            match then {
                Then::Read(read) => requests.push(read.id),
                Then::Prepare(preparing) => requests.push(preparing.id),
                Then::Decide => {}
            }
        }
        requests.extend(leading.preparing.into_values().flatten());
        requests.extend(leading.copying.into_iter().filter_map(|(_, id)| id));
        requests.extend(leading.retaining);
        requests.extend(leading.deciding.into_values().flat_map(|d| d.requests()));
        requests.extend(leading.reading.into_iter().flat_map(ReadingCommit::into_ids));
        for id in requests {
            out.reply.push((id, Err(Error::NotLeader { hint: None })));
        }
    }

    /// Handles a message from another group's leader. A follower drops it, which is safe, because
    /// any message may be lost.
    pub fn peer(&mut self, now: Interval, message: PeerMessage, out: &mut Effects) {
        if self.leading.is_none() {
            return;
        }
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
                self.count_abort(txn, Cause::Conflict);
                self.abort_deciding(now, txn, "wounded by an older transaction", out);
            }
            PeerBody::Acknowledged => self.on_acknowledged(from, txn),
        }
    }

    fn to(&self, group: GroupId, txn: TxnId, body: PeerBody) -> PeerMessage {
        PeerMessage { from: self.group, to: group, txn, body }
    }

    /// Records that a transaction is alive. If `held` is true, the client claims to have locks
    /// here, and the call fails if this leader does not know the transaction.
    fn touch(&mut self, now: Interval, txn: TxnId, held: bool) -> Result<(), Error> {
        let Some(leading) = &mut self.leading else {
            return Err(Error::NotLeader { hint: None });
        };
        let deciding = leading.deciding.get(&txn).is_some_and(Deciding::is_closed);
        let preparing = leading.preparing.contains_key(&txn);
        let preparing = preparing || leading.validated.contains_key(&txn);
        let prepared = self.replicated.prepared.contains_key(&txn);
        if preparing || prepared || deciding || self.replicated.outcomes.contains_key(&txn) {
            return Err(Error::aborted("the transaction has ended or is being decided"));
        }
        match leading.active.get_mut(&txn) {
            Some(active) if active.wounded => {
                Err(Error::aborted("wounded by an older transaction, timed out or already ended"))
            }
            Some(active) => {
                active.last_seen = now.latest();
                Ok(())
            }
            None if held && !planted(Plant::ReadLocksSurvive) => {
                Err(Error::aborted("the locks of the transaction are gone"))
            }
            None => {
                leading.active.insert(txn, Active::new(now, false));
                Ok(())
            }
        }
    }

    /// Requests locks, and continues with `then` once the transaction has acquired them.
    fn lock(
        &mut self,
        now: Interval,
        txn: TxnId,
        age: Age,
        mut spans: Vec<(Span, Claim)>,
        then: Then,
        out: &mut Effects,
    ) -> Result<(), Error> {
        let Some(leading) = &mut self.leading else {
            return Err(Error::NotLeader { hint: None });
        };
        let max = self.config.locks_max;
        if matches!(then, Then::Read(_)) && !leading.locks.has_room(txn, &spans, max) {
            spans = leading.locks.widened(txn, spans);
            if !leading.locks.has_room(txn, &spans, max) {
                return Err(Error::FailedPrecondition(format!(
                    "{txn} would hold more than {max} locks in {}: read ranges instead of single \
                     keys, or at a snapshot, or do the work in several transactions",
                    self.group
                )));
            }
        }
        leading.ticket += 1;
        let ticket = leading.ticket;
        leading.waiting.insert((txn, ticket), then);
        let mut changes = Changes::default();
        leading.locks.claim(ticket, txn, age, spans, now.latest(), &mut changes);
        // If too many requests are waiting, reject this one, but only if it would also wait. A
        // request that got its locks must continue, so that its transaction ends and unblocks
        // others.
        let max = self.config.waiting_max;
        let refused = leading.locks.waiting() > max && leading.locks.waits(ticket);
        if refused {
            leading.waiting.remove(&(txn, ticket));
            leading.locks.withdraw(ticket, now.latest(), &mut changes);
        }
        self.after_locks(now, changes, out);
        if refused {
            let message =
                format!("{max} requests wait for locks in {}; try again later", self.group);
            return Err(Error::ResourceExhausted(message));
        }
        Ok(())
    }

    /// Releases a transaction's locks and wakes the requests waiting for them.
    fn unlock(&mut self, now: Interval, txn: TxnId, out: &mut Effects) {
        let Some(leading) = &mut self.leading else { return };
        leading.active.remove(&txn);
        let mut changes = Changes::default();
        leading.locks.release(txn, now.latest(), &mut changes);
        self.after_locks(now, changes, out);
    }

    /// Releases the locks of a transaction that leaves no record in the log. The leader remembers
    /// that the transaction has ended, so that a delayed request takes no locks (X12).
    fn end_without_record(
        &mut self,
        now: Interval,
        txn: TxnId,
        read_at: Option<Timestamp>,
        out: &mut Effects,
    ) {
        self.unlock(now, txn, out);
        let Some(leading) = &mut self.leading else { return };
        leading.active.insert(txn, Active { read_at, ..Active::new(now, true) });
    }

    fn after_locks(&mut self, now: Interval, changes: Changes, out: &mut Effects) {
        let mut changes = Some(changes);
        while let Some(changed) = changes.take() {
            if let Some(waits) = self.leading.as_mut().and_then(|l| l.locks.take_waits()) {
                self.tally.lock_waits += *waits;
            }
            let surplus = self.follow_locks(now, changed, out);
            let Manager { leading, replicated, at_first, .. } = self;
            let Some(leading) = leading.as_mut().filter(|_| !surplus.is_empty()) else { return };
            let holdings = replicated.holdings.as_ref().unwrap_or(at_first);
            let next = changes.insert(Changes::default());
            let now = now.latest();
            for surplus in surplus {
                match surplus {
                    Surplus::All(txn) => leading.locks.release(txn, now, next),
                    Surplus::Moved(txn) => {
                        leading.locks.narrow(txn, |span| holdings.parts_of(span), now, next);
                        if !leading.locks.knows(txn) {
                            leading.active.remove(&txn);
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
            let prepared = self.replicated.prepared.get(&txn).map(|record| record.coordinator);
            let validated = || Some(self.leading.as_ref()?.validated.get(&txn)?.coordinator);
            if let Some(coordinator) = prepared.or_else(validated) {
                out.send.push(self.to(coordinator, txn, PeerBody::Wound));
            }
        }
        for txn in changes.wounded {
            self.count_abort(txn, Cause::Conflict);
            self.wounded(now, txn, "wounded by an older transaction", out);
        }
        let mut surplus = Vec::new();
        for (txn, ticket) in changes.granted {
            let Some(leading) = &mut self.leading else { return surplus };
            let Some(then) = leading.waiting.remove(&(txn, ticket)) else { continue };
            let Some(then) = self.read_absent(txn, ticket, then, out) else { continue };
            match then {
                Then::Read(read) => {
                    if let Err(Error::Moved { .. }) = self.locked_read(read, txn, out) {
                        surplus.push(Surplus::Moved(txn));
                    }
                }
                Then::Prepare(preparing) => {
                    if !self.locked_prepare(now, txn, preparing, out) {
                        self.wounded(now, txn, "the transaction could not prepare", out);
                        surplus.push(Surplus::All(txn));
                    }
                }
                Then::Decide => self.locked_decide(now, txn, out),
            }
        }
        surplus
    }

    /// Releases all locks of a transaction that is not immune, and refuses its later requests.
    fn give_up(&mut self, now: Interval, txn: TxnId, reason: &str, out: &mut Effects) {
        assert!(
            !self.promised(txn),
            "X2: {txn} is prepared at {} and gave up its locks",
            self.group
        );
        let Some(leading) = &mut self.leading else { return };
        let mut changes = Changes::default();
        leading.locks.release(txn, now.latest(), &mut changes);
        self.wounded(now, txn, reason, out);
        self.after_locks(now, changes, out);
    }

    /// Marks a transaction as having lost its locks, and fails its waiting requests.
    fn wounded(&mut self, now: Interval, txn: TxnId, reason: &str, out: &mut Effects) {
        let Some(leading) = &mut self.leading else { return };
        leading.active.insert(txn, Active::new(now, true));
        let mine: Vec<(TxnId, Ticket)> =
            leading.waiting.range(tickets_of(txn)).map(|(key, _)| *key).collect();
        for key in mine {
            let Some(leading) = &mut self.leading else { return };
            match leading.waiting.remove(&key) {
                Some(Then::Read(read)) => out.reply.push((read.id, Err(Error::aborted(reason)))),
                Some(Then::Prepare(preparing)) => {
                    out.reply.push((preparing.id, Err(Error::aborted(reason))));
                    out.send.push(self.to(preparing.coordinator, txn, PeerBody::Refused));
                }
                Some(Then::Decide) | None => {}
            }
        }
        self.abort_deciding(now, txn, reason, out);
    }

    fn on_rollback(&mut self, now: Interval, txn: TxnId, out: &mut Effects) {
        let Some(leading) = &self.leading else { return };
        let under_way = leading.deciding.contains_key(&txn) || self.promised(txn);
        if !under_way && self.outcome(txn).is_none() {
            // Remember the transaction as wounded, even if it is unknown, so that a read still in
            // transit takes no locks.
            self.give_up(now, txn, "rolled back", out);
        }
    }

    /// Whether the transaction is prepared in this group, is about to be, or was validated as a
    /// read-only participant. If so, it keeps its locks until its coordinator decides (X2) or its
    /// validation expires (X6).
    fn promised(&self, txn: TxnId) -> bool {
        self.replicated.prepared.contains_key(&txn)
            || self.leading.as_ref().is_some_and(|leading| {
                leading.preparing.contains_key(&txn) || leading.validated.contains_key(&txn)
            })
    }

    /// Assigns a timestamp that is at or above `at_least`, above every earlier one, and inside the
    /// lease (X7, L4). Returns `None` if the lease ends too soon.
    fn assign(&mut self, now: Interval, at_least: Timestamp) -> Option<Timestamp> {
        let leading = self.leading.as_mut()?;
        let s = at_least.max(leading.s_max.next());
        if !now.before(leading.lease_end) || s >= leading.lease_end {
            return None;
        }
        leading.s_max = s;
        leading.in_flight.push_back(s);
        Some(s)
    }

    /// The recorded outcome of a transaction.
    fn outcome(&self, txn: TxnId) -> Option<Outcome> {
        self.replicated.outcomes.get(&txn).map(|record| record.outcome)
    }
}

/// The range of keys in `Leading::waiting` that belongs to one transaction.
fn tickets_of(txn: TxnId) -> RangeInclusive<(TxnId, Ticket)> {
    (txn, Ticket::MIN)..=(txn, Ticket::MAX)
}

/// Returns the locks that writes need, normally an exclusive lock per key. A key that contains the
/// commit timestamp is not final yet, so it is locked in mode `unknown`. That lock covers every key
/// that could result from a commit timestamp at or after `from`.
fn written(
    writes: &[Write],
    stamps: &[Stamps],
    from: Timestamp,
    unknown: Mode,
) -> Vec<(Span, Mode)> {
    let lock = |span| match span {
        Span::Key(_) => (span, Mode::Exclusive),
        Span::Range(_) if planted(Plant::AppendUnlocked) => (span, Mode::Shared),
        Span::Range(_) => (span, unknown),
    };
    stamp::spans(writes, stamps, from).map(lock).collect()
}

/// Turns the locks from [`written`] into claims. A write that `changes` lists claims only its path.
/// It claims only its changed columns if the transaction has kept the whole row from changing (X19).
fn claimed(
    locks: &LockTable,
    txn: TxnId,
    written: Vec<(Span, Mode)>,
    changes: &[Change],
) -> Vec<(Span, Claim)> {
    let mut claims: Vec<_> = written.into_iter().map(|(span, mode)| (span, mode.claim())).collect();
    for Change { path, columns, writes } in changes {
        let whole_row = Claim::reader(*path, Columns::ALL);
        for write in writes {
            let (span, claim) = &mut claims[*write as usize];
            let is_partial = *columns != Columns::ALL
                && matches!(span, Span::Key(_))
                && locks.holds(txn, span, &whole_row);
            *claim = if is_partial { Claim::writer(*path, *columns) } else { claim.on(*path) };
        }
    }
    claims
}

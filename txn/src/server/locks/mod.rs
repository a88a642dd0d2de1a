//! The lock table of one group: claims on keys and ranges, with wound-wait (X1, X2, X17).
//!
//! ```text
//!                              request: the next span of a ticket
//!                                            │
//!   owners   by transaction ──► which is senior? may it be wounded?
//!                                            │
//!   held     by span ──────────► which holders conflict? ───── juniors, idle: wounded
//!                                            │                 seniors, immune: block it
//!                                            │
//!   queues   by span ──────────► does a senior wait with a conflicting claim?
//!                                            │
//!                             no  ◄──────────┴──────────►  yes
//!                             │                               │
//!                           held,                    waits in the queue of
//!                     on to the next span                 this span
//!                             ▲                               │
//!                             └── most senior request of ◄── release: queues that
//!                                   each is tried             overlap the freed span
//! ```
//!
//! # Roles
//! - A *transaction* is an attempt with an age. Of two transactions, the older one is *senior*. Of
//!   two attempts with the same age, the later one is senior, because the client has abandoned the
//!   other.
//! - A *claim* says which columns of which table a lock protects. Each [`Mode`] is a claim on all.
//! - A *ticket* is one request for any number of spans, which are locked one after the other. It is
//!   *granted* when all of them are held.
//! - [`LockTable`] tracks the *owners* (what each transaction holds and waits for), the *held*
//!   locks and the *queues*. Held locks and queues are indexed by span in the same structure
//!   (`spans.rs`), so a request or a release examines only the spans that overlap its own.
//! - [`Changes`] lists the side effects of a call: wounded transactions and granted tickets.
//! - [`LockReport`] is a displayable view of the table.
//!
//! # Why no transaction waits for ever
//! A senior transaction wounds a junior holder. A junior waits for senior holders, and also for
//! seniors that are waiting for the same span, which would otherwise starve. Every wait therefore
//! points from junior to senior, and waits cannot form a cycle except through an *immune* holder.
//! An immune transaction that is being decided finishes on its own. A prepared transaction finishes
//! when its coordinator decides. However, it may block a senior in this group while waiting for
//! that same senior in the coordinator's group. The coordinator is therefore told that a senior is
//! waiting (`PeerBody::Wound`), and aborts the prepared transaction unless it has already decided.
//! The lock table itself never wounds a prepared transaction (X2). An *idle* holder is wounded by
//! any request that conflicts with it, which only removes waits (X25). `preemption.rs` has the one exception.
//!
//! # Why a release costs little
//! A release retries only the queues that overlap the freed span, starting with the most senior
//! request of each claim. If that request must keep waiting, so must the others with its claim. If
//! it gets its lock, the next one is tried. So when 64 transactions are waiting to write a key,
//! releasing the key tries two of them, and one gets the lock.
//!
//! # What is absent, on purpose
//! Time-outs are the manager's job (X4).
//!
//! # Example
//! ```
//! # use proto::{Key, TxnId, keys::Span, request::Age};
//! # use truetime::Timestamp;
//! use txn::server::locks::{Changes, LockTable, Mode};
//!
//! # fn at(us: u64) -> Timestamp { Timestamp::from_micros(us) }
//! # let [old, young] = [1, 2].map(|client| TxnId { client, seq: 1 });
//! # let age = |txn: TxnId| Age { start: at(txn.client), first: txn };
//! let wanted = || vec![(Span::Key(Key::from_static(b"apple")), Mode::Exclusive)];
//! let mut table = LockTable::default();
//!
//! // The young transaction has the lock until the old one requests it.
//! let mut changes = Changes::default();
//! table.request(1, young, age(young), wanted(), at(10), &mut changes);
//! assert_eq!(changes.granted, [(young, 1)]);
//!
//! let mut changes = Changes::default();
//! table.request(2, old, age(old), wanted(), at(20), &mut changes);
//! assert_eq!((changes.wounded, changes.granted), (vec![young], vec![(old, 2)]));
//!
//! // The client retries with the same age: it waits, and the release wakes it.
//! let retry = TxnId { seq: 2, ..young };
//! let mut changes = Changes::default();
//! table.request(3, retry, age(young), wanted(), at(30), &mut changes);
//! assert_eq!(changes, Changes::default());
//!
//! table.release(old, at(40), &mut changes);
//! assert_eq!(changes.granted, [(retry, 3)]);
//! ```

mod by_claim;
pub(crate) mod escalation;
mod grant_order;
#[cfg(all(test, feature = "plants"))]
mod model;
mod numbered;
mod preemption;
mod reaches;
mod report;
pub(super) mod spans;
#[cfg(test)]
mod tests;
mod waits;

pub use report::{HolderReport, LockReport, SpanReport, WaiterReport};
pub use {escalation::Escalation, report::Held};

use crate::sizes::Sizes;
use by_claim::ByClaim;
use grant_order::Round;
use numbered::Grants;
use proto::claim::{Claim, Columns};
use proto::keys::Span;
use proto::locking::Detail;
use proto::operation::Manner;
use proto::request::{Age, LockMode};
use proto::{Key, KeyRange, TxnId};
use reaches::Reaches;
use spans::SpanMap;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use truetime::Timestamp;
use waits::Waits;

/// The id of a lock request. Tickets increase, so they sort in arrival order.
pub type Ticket = u64;

/// A lock mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Other transactions may read the span.
    Shared,
    /// No other transaction may use the span.
    Exclusive,
    /// Other transactions may lock the span in this mode too, but may not read it. Used to insert
    /// keys that contain the commit timestamp (C3). Such inserts cannot collide, because a group
    /// gives each transaction a different timestamp.
    Append,
}

impl From<LockMode> for Mode {
    fn from(mode: LockMode) -> Mode {
        match mode {
            LockMode::Shared => Mode::Shared,
            LockMode::Exclusive => Mode::Exclusive,
        }
    }
}

impl Mode {
    /// The claim that the mode stands for.
    pub fn claim(self) -> Claim {
        match self {
            Mode::Shared => Claim::SHARED,
            Mode::Exclusive => Claim::EXCLUSIVE,
            Mode::Append => Claim::APPEND,
        }
    }

    /// The weakest mode that covers a claim.
    pub fn of(claim: &Claim) -> Mode {
        let weak = [Mode::Shared, Mode::Append];
        weak.into_iter().find(|mode| mode.claim().covers(claim)).unwrap_or(Mode::Exclusive)
    }

    /// The mode's name in reports.
    pub fn name(self) -> &'static str {
        match self {
            Mode::Shared => "shared",
            Mode::Exclusive => "exclusive",
            Mode::Append => "append",
        }
    }
}

/// A request for locks.
pub struct Request<'a> {
    /// Names the request while it waits.
    pub ticket: Ticket,
    /// The attempt.
    pub txn: TxnId,
    /// The age of the transaction.
    pub age: Age,
    /// The answer to a conflict.
    pub manner: Manner,
    /// The number, the aim and the snapshot of a read.
    pub detail: Detail,
    /// The locks.
    pub spans: Vec<(Span, Claim)>,
    /// `None` if the locks must not grow into ranges.
    pub escalation: Option<Escalation<'a>>,
}

/// The side effects of a [`LockTable`] call: wounded transactions and granted requests.
///
/// No transaction is both wounded and granted a lock.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// Transactions whose locks and waiting requests were all removed.
    pub wounded: Vec<TxnId>,
    /// Requests that now hold all their spans, most senior first.
    pub granted: Vec<(TxnId, Ticket)>,
    /// Immune transactions that block an older transaction. Their coordinators must be told, to
    /// prevent a deadlock: the immune transaction may wait for the older one in another group.
    pub hindering: BTreeSet<TxnId>,
}

/// A transaction's priority. A smaller value is more senior.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Seniority {
    age: Age,
    /// If two attempts have the same age, the later one is senior, because the client has abandoned
    /// the earlier one.
    attempt: Reverse<TxnId>,
}

impl Seniority {
    fn txn(&self) -> TxnId {
        self.attempt.0
    }
}

/// A ticket's position in its queue, ordered by seniority. Tickets from the same transaction are
/// adjacent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    who: Seniority,
    ticket: Ticket,
}

#[derive(Clone, Debug)]
struct Owner {
    who: Seniority,
    /// Whether the transaction is prepared, validated (X6) or being decided. If so, it is never
    /// wounded (X2).
    immune: bool,
    /// Whether even a junior may wound the transaction (X25). An idle one has no tickets.
    is_idle: bool,
    /// Whether it spares non-preemptive juniors (G23, G49).
    is_sparing: bool,
    /// Whether such seniors spare it.
    is_non_preemptive: bool,
    /// Whether it has waited so long that they no longer spare it.
    is_stalled: bool,
    /// The locked spans. Each occurs once.
    held: Vec<Span>,
    /// Their size.
    bytes: usize,
    /// `None` while it has few locks.
    reaches: Option<Reaches>,
    /// This transaction's waiting tickets.
    tickets: BTreeSet<Ticket>,
    grants: Grants,
    /// The waiters that it lets pass (G49).
    passing: BTreeSet<TxnId>,
    /// Whether a senior lets it pass, and may thus queue behind it.
    is_passing: bool,
    /// The tables that it has locked as a whole (G45).
    tables: BTreeSet<Key>,
}

impl Owner {
    fn new(who: Seniority, immune: bool) -> Owner {
        let (held, reaches, tickets, grants, passing, tables) = Default::default();
        Owner {
            who,
            immune,
            is_idle: false,
            is_passing: false,
            is_sparing: false,
            is_non_preemptive: false,
            is_stalled: false,
            held,
            bytes: 0,
            reaches,
            tickets,
            grants,
            passing,
            tables,
        }
    }
}

#[derive(Clone, Debug)]
struct Waiting {
    rank: Rank,
    /// The spans still to be locked, in reverse order. The request waits for the last one.
    rest: Vec<(Span, Claim)>,
    /// How many spans the request has named. Those beyond are escalated ranges, which have no number.
    own: usize,
    detail: Detail,
    since: Timestamp,
    /// Whether the request is queued on the last span in `rest`. False only while the request is
    /// being tried.
    queued: bool,
}

/// The locks of one group; see the [module documentation](self).
///
/// Invariants:
/// - No two transactions hold conflicting locks, unless both were restored (X20).
/// - On one span, a transaction has at most one claim for each path.
/// - A transaction that holds or waits for locks has an entry in `owners`, which lists its locks
///   and tickets.
/// - Each waiting ticket is in exactly one queue, the one for the span it is waiting for. No queue
///   is empty.
/// - No waiting ticket is grantable, unless it belongs to an immune transaction, which no longer
///   needs those locks.
#[derive(Debug, Default)]
#[cfg_attr(feature = "plants", derive(Clone))]
pub struct LockTable {
    /// The holders, each with the time at which it got its claim.
    held: SpanMap<ByClaim<TxnId, Timestamp>>,
    queues: SpanMap<ByClaim<Rank, ()>>,
    owners: BTreeMap<TxnId, Owner>,
    /// The attempts that hold locks or wait for them. A later attempt of the same transaction
    /// replaces an earlier one.
    attempts: BTreeSet<Seniority>,
    waiting: BTreeMap<Ticket, Waiting>,
    /// How long requests have waited.
    waits: Waits,
    tries: u64,
    /// The limits above which locks grow into ranges, and are freed in portions.
    pub sizes: Sizes,
    /// The locks of large transactions that have ended. They block nothing, and go in portions (Z4).
    ended: BTreeMap<TxnId, (Vec<Span>, Grants)>,
    /// The owners that have reaches.
    large: BTreeSet<TxnId>,
    /// The holders of the last span that had none. The next such span may share them.
    sole: Option<ByClaim<TxnId, Timestamp>>,
    /// The spans that were locked or freed since the manager last took this count (Z16).
    pub(super) work: usize,
    /// The tables whose locks have ended since the leader last took them (G45).
    pub(super) freed_tables: BTreeSet<Key>,
}

fn claims(spans: impl IntoIterator<Item = (Span, Mode)>) -> Vec<(Span, Claim)> {
    spans.into_iter().map(|(span, mode)| (span, mode.claim())).collect()
}

impl LockTable {
    /// Requests locks. Free spans are locked immediately, and `changes.granted` contains `ticket`
    /// if all spans were locked. `ticket` must be larger than every earlier one. `now` is used only
    /// for reports and wait statistics.
    ///
    /// An attempt's first request replaces any earlier attempt with the same age. If a later
    /// attempt with that age is already known, the request gets no locks and its attempt is
    /// wounded.
    ///
    /// ```
    /// # use proto::{Key, KeyRange, TxnId, keys::Span, request::Age};
    /// # use txn::server::locks::{Changes, LockTable, Mode};
    /// # let (txn, mut table, mut changes) =
    /// #     (TxnId { client: 1, seq: 1 }, LockTable::default(), Changes::default());
    /// # let (age, now) = (Age { first: txn, ..Age::default() }, truetime::Timestamp::MIN);
    /// let apples = Span::Range(KeyRange::prefix(b"apple/"));
    /// table.request(1, txn, age, vec![(apples, Mode::Shared)], now, &mut changes);
    ///
    /// // Upgrade the lock on the key to be written.
    /// let red = Span::Key(Key::from_static(b"apple/red"));
    /// table.request(2, txn, age, vec![(red, Mode::Exclusive)], now, &mut changes);
    /// assert_eq!(changes.granted, [(txn, 1), (txn, 2)]);
    /// ```
    pub fn request(
        &mut self,
        ticket: Ticket,
        txn: TxnId,
        age: Age,
        spans: Vec<(Span, Mode)>,
        now: Timestamp,
        changes: &mut Changes,
    ) {
        let (manner, detail) = Default::default();
        let request =
            Request { ticket, txn, age, manner, detail, spans: claims(spans), escalation: None };
        self.acquire(request, now, changes);
    }

    #[cfg(feature = "plants")]
    pub(super) fn forget_statistics(&mut self) {
        (self.waits, self.tries, self.work, self.sole) = Default::default();
    }

    /// Like [`request`](Self::request), for any claims and manner. Returns `false` if the request
    /// may not wait, and its locks are not free (G25).
    pub fn acquire(
        &mut self,
        mut request: Request<'_>,
        now: Timestamp,
        changes: &mut Changes,
    ) -> bool {
        let Request { ticket, txn, manner, detail, .. } = request;
        let mut own = request.spans.len();
        if let Some(escalation) = request.escalation.as_ref().filter(|_| manner != Manner::NoWait) {
            own = self.escalate(txn, &mut request.spans, detail, escalation, now);
        }
        if manner == Manner::NoWait && !self.is_free(txn, &request.spans) {
            return false;
        }
        self.claim(request, own, now, changes);
        let is_refused = manner == Manner::NoWait && self.waits(ticket);
        if is_refused {
            self.withdraw(ticket, now, changes);
        }
        !is_refused
    }

    /// Ends the transaction's idleness. One non-preemptive request makes it non-preemptive.
    fn claim(&mut self, request: Request<'_>, own: usize, now: Timestamp, changes: &mut Changes) {
        let Request { ticket, txn, age, manner, detail, mut spans, .. } = request;
        let last = self.waiting.last_key_value();
        assert!(last.is_none_or(|(last, _)| *last < ticket), "tickets grow: {ticket}");
        self.sweep(spans.len());
        let mut round = Round::new(now, changes);
        if !self.owners.contains_key(&txn) && !self.admit(txn, age, &mut round) {
            return;
        }
        let Some(owner) = self.owners.get_mut(&txn) else { return };
        owner.is_idle = false;
        owner.is_sparing |= manner != Manner::Wounding;
        owner.is_non_preemptive |= matches!(manner, Manner::NonPreemptive | Manner::NoWait);
        let rank = Rank { who: owner.who, ticket };
        spans.reverse();
        self.advance(
            Waiting { rank, rest: spans, own, detail, since: now, queued: false },
            &mut round,
        );
        self.wake(round);
    }

    /// Adds an entry for a new attempt, and wounds earlier attempts of the same age, except immune
    /// ones. If a later attempt is known, adds no entry and returns `false`.
    fn admit(&mut self, txn: TxnId, age: Age, round: &mut Round<'_>) -> bool {
        let who = Seniority { age, attempt: Reverse(txn) };
        let youngest = Seniority { age, attempt: Reverse(TxnId::default()) };
        let oldest = TxnId { client: u64::MAX, seq: u64::MAX };
        let oldest = Seniority { age, attempt: Reverse(oldest) };
        let others: Vec<Seniority> = self.attempts.range(oldest..=youngest).copied().collect();
        if others.iter().any(|other| *other < who) {
            round.changes.wounded.push(txn);
            return false;
        }
        for other in others {
            if !self.owners[&other.txn()].immune {
                self.wound(other.txn(), round);
            }
        }
        for span in self.ended.remove(&txn).unwrap_or_default().0 {
            self.let_go(txn, &span); // they must not count again
        }
        self.attempts.insert(who);
        self.owners.insert(txn, Owner::new(who, false));
        true
    }

    /// Restores a prepared transaction's locks without checking for conflicts, and makes it immune.
    /// A new leader calls this before it serves (X10).
    ///
    /// ```
    /// # use proto::{Key, TxnId, keys::Span, request::Age};
    /// # use txn::server::locks::{LockTable, Mode};
    /// # let (txn, age, now) =
    /// #     (TxnId::default(), Age::default(), truetime::Timestamp::MIN);
    /// let mut table = LockTable::default();
    /// let written = Span::Key(Key::from_static(b"apple"));
    /// table.restore(txn, age, [(written, Mode::Exclusive)], now);
    /// assert!(table.knows(txn));
    /// ```
    pub fn restore(
        &mut self,
        txn: TxnId,
        age: Age,
        spans: impl IntoIterator<Item = (Span, Mode)>,
        now: Timestamp,
    ) {
        let who = Seniority { age, attempt: Reverse(txn) };
        self.attempts.insert(who);
        self.owners.insert(txn, Owner::new(who, true));
        for (span, mode) in spans {
            self.hold(txn, span, mode.claim(), now);
        }
    }

    /// Makes a transaction immune, so that it can no longer be wounded (X2). The transaction must
    /// already hold all its locks. It must not request more, because a request that has to wait
    /// might never be woken.
    ///
    /// ```
    /// # use proto::{Key, TxnId, keys::Span, request::Age};
    /// # use truetime::Timestamp;
    /// # use txn::server::locks::{Changes, LockTable, Mode};
    /// # let (mut table, mut changes, now) =
    /// #     (LockTable::default(), Changes::default(), Timestamp::MIN);
    /// # let [old, young] = [1, 2].map(|client| TxnId { client, seq: 1 });
    /// # let age = |txn: TxnId| Age { start: Timestamp::from_micros(txn.client), first: txn };
    /// # let wanted = || vec![(Span::Key(Key::from_static(b"apple")), Mode::Exclusive)];
    /// table.request(1, young, age(young), wanted(), now, &mut changes);
    /// table.make_immune(young);
    ///
    /// let mut changes = Changes::default();
    /// table.request(2, old, age(old), wanted(), now, &mut changes);
    /// assert!(changes.wounded.is_empty() && changes.granted.is_empty());
    /// assert!(changes.hindering.contains(&young), "its coordinator should hear of it");
    /// ```
    pub fn make_immune(&mut self, txn: TxnId) {
        if let Some(owner) = self.owners.get_mut(&txn) {
            owner.immune = true;
        }
    }

    /// Sets whether any conflicting request wounds the transaction, also one that already waits
    /// (X25). A transaction that waits for locks itself is not idle.
    pub fn set_idle(&mut self, txn: TxnId, is_idle: bool, now: Timestamp, changes: &mut Changes) {
        let Some(owner) = self.owners.get_mut(&txn) else { return };
        let was_idle = std::mem::replace(&mut owner.is_idle, is_idle && owner.tickets.is_empty());
        if owner.is_idle && !was_idle {
            self.retry_blocked_by(txn, now, changes);
        }
    }

    /// Tries the requests that wait for a transaction's locks again.
    fn retry_blocked_by(&mut self, txn: TxnId, now: Timestamp, changes: &mut Changes) {
        let held = &self.owners[&txn].held;
        let is_large = held.len() > self.sizes.portion_keys;
        let freed = if is_large { vec![Span::Range(KeyRange::all())] } else { held.clone() };
        self.wake(Round { freed, ..Round::new(now, changes) });
    }

    /// Releases a transaction's locks, cancels its waiting requests, and wakes the requests that
    /// can now proceed.
    ///
    /// ```
    /// # use proto::TxnId;
    /// # use txn::server::locks::{Changes, LockTable};
    /// let (mut table, mut changes) = (LockTable::default(), Changes::default());
    /// // The transaction is unknown, or was released before: nothing happens.
    /// table.release(TxnId::default(), truetime::Timestamp::MIN, &mut changes);
    /// assert_eq!(changes, Changes::default());
    /// ```
    pub fn release(&mut self, txn: TxnId, now: Timestamp, changes: &mut Changes) {
        let mut round = Round::new(now, changes);
        self.remove(txn, &mut round);
        self.wake(round);
    }

    /// Shrinks each of a transaction's locks to the parts that `of` returns for its span. Does
    /// nothing if the transaction is immune. It also does nothing if the transaction is waiting for
    /// more locks, because the waiting request relies on the existing ones. A transaction with no
    /// locks left is removed from the table.
    ///
    /// ```
    /// # use proto::{Key, KeyRange, TxnId, keys::Span, request::Age};
    /// # use txn::server::locks::{Changes, LockTable, Mode};
    /// # let (mut table, mut changes, now) =
    /// #     (LockTable::default(), Changes::default(), truetime::Timestamp::MIN);
    /// # let txn = TxnId::default();
    /// let all = Span::Range(KeyRange::all());
    /// table.request(1, txn, Age::default(), vec![(all, Mode::Shared)], now, &mut changes);
    /// let apple = Span::Key(Key::from_static(b"apple"));
    /// table.narrow(txn, |_| vec![apple.clone()], now, &mut changes);
    /// assert_eq!(table.spans_besides(txn, &Default::default()), [apple]);
    /// ```
    pub fn narrow(
        &mut self,
        txn: TxnId,
        of: impl Fn(&Span) -> Vec<Span>,
        now: Timestamp,
        changes: &mut Changes,
    ) {
        let is_free = |owner: &&mut Owner| !owner.immune && owner.tickets.is_empty();
        let Some(owner) = self.owners.get_mut(&txn).filter(is_free) else { return };
        let mut round = Round::new(now, changes);
        (owner.bytes, owner.reaches) = Default::default();
        for span in std::mem::take(&mut owner.held) {
            let left = of(&span);
            let own = self.held.get(&span).into_iter().flat_map(|holders| holders.claims_of(txn));
            let own: Vec<(Claim, Timestamp)> = own.map(|(claim, since)| (claim, *since)).collect();
            let is_whole = left == [span.clone()];
            self.let_go(txn, &span);
            if !is_whole {
                left.iter().chain([&span]).for_each(|of| self.owner(txn).grants.forget(of));
            }
            // Lock the remaining parts again. They may also stand in for narrower locks that the
            // transaction requested inside the span, which have no entries of their own.
            for (claim, since) in own {
                for part in &left {
                    if is_whole || !self.keeps(txn, part, &claim, Detail::default()) {
                        self.hold(txn, part.clone(), claim, since);
                    }
                }
            }
            if !is_whole {
                round.freed.push(span);
            }
        }
        self.forget_if_empty(txn, &mut round);
        self.wake(round);
    }

    /// Cancels one waiting request. Its transaction keeps its locks, but is forgotten if it has no
    /// locks or waiting requests left.
    ///
    /// ```
    /// # use proto::{Key, TxnId, keys::Span, request::Age};
    /// # use truetime::Timestamp;
    /// # use txn::server::locks::{Changes, LockTable, Mode};
    /// # let (mut table, mut changes, now) =
    /// #     (LockTable::default(), Changes::default(), Timestamp::MIN);
    /// # let [old, young] = [1, 2].map(|client| TxnId { client, seq: 1 });
    /// # let age = |txn: TxnId| Age { start: Timestamp::from_micros(txn.client), first: txn };
    /// # let wanted = || vec![(Span::Key(Key::from_static(b"apple")), Mode::Exclusive)];
    /// table.request(1, old, age(old), wanted(), now, &mut changes);
    /// table.request(2, young, age(young), wanted(), now, &mut changes);
    /// table.withdraw(2, now, &mut changes);
    /// assert_eq!((table.waiting(), table.transactions()), (0, 1));
    /// ```
    pub fn withdraw(&mut self, ticket: Ticket, now: Timestamp, changes: &mut Changes) {
        let Some(txn) = self.waiting.get(&ticket).map(|waiting| waiting.rank.who.txn()) else {
            return;
        };
        let mut round = Round::new(now, changes);
        self.stop_waiting(ticket, &mut round);
        self.forget_if_empty(txn, &mut round);
        self.wake(round);
    }

    /// Returns the spans that a transaction has read: all its locked spans except the `written`
    /// keys.
    pub fn spans_besides(&self, txn: TxnId, written: &BTreeSet<&Key>) -> Vec<Span> {
        let held = self.owners.get(&txn).into_iter().flat_map(|owner| &owner.held);
        let read = |span: &&Span| !matches!(span, Span::Key(key) if written.contains(key));
        held.filter(read).cloned().collect()
    }

    /// Whether the transaction holds a span with a claim that reads all columns of its path.
    pub(super) fn reads_rows(&self, txn: TxnId, span: &Span) -> bool {
        self.own_claims(txn, span).any(|claim| claim.reads() == Columns::ALL)
    }

    /// Whether the transaction holds or is waiting for any locks.
    pub fn knows(&self, txn: TxnId) -> bool {
        self.owners.contains_key(&txn)
    }

    /// Whether an older transaction is waiting for a lock that `txn` holds.
    pub fn hinders_senior(&self, txn: TxnId) -> bool {
        let Some(owner) = self.owners.get(&txn) else { return false };
        if self.waiting.len() < owner.held.len() {
            let seniors = self.waiting.values().filter(|waiting| {
                waiting.rank.who < owner.who && !self.spares(waiting.rank.who.txn(), owner)
            });
            let mut wanted = seniors.filter_map(|of| Some((of.rank.who.txn(), of.rest.last()?)));
            return wanted.any(|(senior, (span, claim))| {
                self.blockers(Some(senior), span, *claim).contains(&txn)
            });
        }
        owner.held.iter().any(|span| {
            let mut claims = self.own_claims(txn, span);
            claims.any(|claim| {
                self.seniors_waiting(owner.who, span, claim)
                    .any(|senior| !self.spares(senior, owner))
            })
        })
    }

    /// The number of transactions that hold locks or wait for them.
    pub fn transactions(&self) -> usize {
        self.owners.len()
    }

    /// Whether the request with this ticket is waiting for locks.
    pub fn waits(&self, ticket: Ticket) -> bool {
        self.waiting.contains_key(&ticket)
    }

    pub(super) fn owners(&self) -> impl Iterator<Item = TxnId> {
        self.owners.keys().copied()
    }

    /// The transaction of each waiting request.
    pub(super) fn blocked(&self) -> impl Iterator<Item = TxnId> {
        self.waiting.values().map(|waiting| waiting.rank.who.txn())
    }

    /// The number of waiting requests.
    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// The number of times that a request was tried, which measures the work of the lock table. A
    /// request is tried when it arrives, and again when a release may have unblocked it.
    pub fn tries(&self) -> u64 {
        self.tries
    }
}

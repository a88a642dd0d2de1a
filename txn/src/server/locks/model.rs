//! Tries every schedule of a few requests on the real lock table (X1, X2, G23, G25, G48, G49, Z5).
//!
//! A failure is printed as a script for `tests/scripts/txn/locks/`.

#[path = "../../../../tests/tests/support/search.rs"]
mod search;

use super::*;
use crate::plants;
use proto::locking::{Aim, Part, Release};
use proto::plant::{Fault, plant_in_thread};
use search::{Broken, Failure, Searched, World};
use std::fmt;
use std::hash::{Hash, Hasher};

const NOW: Timestamp = Timestamp::MIN;
/// They belong to one table, so their locks can escalate.
const KEYS: [&str; 3] = ["row/a", "row/b", "row/c"];
const MANNERS: [Manner; 3] = [Manner::Wounding, Manner::NonPreemptive, Manner::NoWait];
/// The manners at the PostgreSQL port, and that of the others.
const OF_PORT: [Manner; 3] = [Manner::Wounding, Manner::NonPreemptive, Manner::Sparing];

#[derive(Clone, Copy)]
struct Bounds {
    keys: usize,
    requests: u8,
    /// How many requests of one transaction may wait at once.
    tickets: usize,
    /// Whether the second lock of a transaction grows into a range.
    escalates: bool,
    /// How often a transaction may become immune or idle, or withdraw a request.
    extras: u8,
    /// How often transactions may free locks or let others pass. With any, requests have numbers.
    releases: u8,
}

#[derive(Clone)]
struct Locks {
    table: LockTable,
    /// The manner of t1, t2, …, which have this order of age.
    manners: Vec<Manner>,
    left: Bounds,
    ticket: Ticket,
    /// What the last step has done wrong.
    wrong: Option<Broken>,
    is_numbered: bool,
    /// The requests that their clients have not given up.
    needed: Vec<Needed>,
}

#[derive(Clone, Debug)]
struct Needed {
    txn: TxnId,
    /// Also the number of the request.
    ticket: Ticket,
    aim: Aim,
    lock: (Span, Claim),
}

#[derive(Clone, Debug, PartialEq)]
enum Step {
    Lock(TxnId, Mode, &'static str, Manner),
    Release(TxnId),
    Stall(TxnId, bool),
    Immune(TxnId),
    Idle(TxnId),
    Withdraw(Ticket),
    /// Locks a key for an insert, or all keys as a table.
    LockFor(TxnId, Aim, Mode),
    /// Frees the requests from this one on.
    Free(TxnId, Ticket),
    /// Frees the key of an insert.
    Skip(TxnId, Ticket),
    /// Lets the second transaction pass the requests from this one on.
    Yield(TxnId, Ticket, TxnId),
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Lock(txn, mode, key, manner) => {
                write!(f, "lock {txn} {}={key} manner={manner:?}", mode.name())
            }
            Step::Release(txn) => write!(f, "release {txn}"),
            Step::Stall(txn, is_stalled) => write!(f, "stall {txn} {is_stalled}"),
            Step::Immune(txn) => write!(f, "immune {txn}"),
            Step::Idle(txn) => write!(f, "idle {txn}"),
            Step::Withdraw(ticket) => write!(f, "withdraw {ticket}"),
            Step::LockFor(..) | Step::Free(..) | Step::Skip(..) | Step::Yield(..) => {
                write!(f, "# {self:?}")
            }
        }
    }
}

/// Leaves out the statistics, the shapes of the trees, and the numbers of the tickets.
impl Hash for Locks {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let lock = |span: &Span, claim: &Claim| {
            let end = if let Span::Range(range) = span { Some(range.end.clone()) } else { None };
            (span.start().clone(), end, *claim == Claim::SHARED)
        };
        self.manners.iter().for_each(|manner| (*manner as u8).hash(hasher));
        (self.left.requests, self.left.extras, self.left.releases, &self.wrong).hash(hasher);
        for Needed { txn, aim, lock: (span, claim), .. } in &self.needed {
            (txn, std::mem::discriminant(aim), lock(span, claim)).hash(hasher);
        }
        for (txn, owner) in &self.table.owners {
            let Owner { immune, is_idle, is_non_preemptive, is_stalled, held, tickets, .. } = owner;
            (txn, immune, is_idle, is_non_preemptive, is_stalled, held.len(), tickets.len())
                .hash(hasher);
            owner.passing.hash(hasher);
            for span in held {
                self.table.own_claims(*txn, span).for_each(|claim| lock(span, &claim).hash(hasher));
            }
            for rest in tickets.iter().map(|ticket| &self.table.waiting[ticket].rest) {
                Vec::from_iter(rest.iter().map(|(span, claim)| lock(span, claim))).hash(hasher);
            }
            if self.left.escalates {
                format!("{:?}", owner.reaches).hash(hasher);
            }
        }
    }
}

impl Locks {
    fn new(manners: &[Manner], left: Bounds) -> Locks {
        let mut table = LockTable::default();
        if left.escalates {
            table.sizes.escalation_spans = 2;
        }
        Locks {
            table,
            manners: manners.to_vec(),
            left,
            ticket: 0,
            wrong: None,
            is_numbered: left.releases > 0,
            needed: Vec::new(),
        }
    }

    fn lock(&mut self, txn: TxnId, lock: (Span, Claim), manner: Manner, aim: Aim) {
        (self.ticket, self.left.requests) = (self.ticket + 1, self.left.requests - 1);
        let age = Age { start: Timestamp::from_micros(txn.client), first: txn };
        let escalation = Some(Escalation {
            locks_max: 100,
            is_scarce: true,
            parts_of: &|span| vec![span.clone()],
        });
        let (spans, mut detail) = (vec![lock.clone()], Detail::default());
        if self.is_numbered {
            detail = Detail { number: self.ticket as u32, aim, snapshot: None };
            self.needed.push(Needed { txn, ticket: self.ticket, aim, lock });
        }
        let request = Request { ticket: self.ticket, txn, age, manner, detail, spans, escalation };
        let in_use = self.table.owners.iter().filter(|(_, owner)| !owner.is_idle);
        let in_use = Vec::from_iter(in_use.map(|(txn, _)| *txn));
        let mut changes = Changes::default();
        self.table.acquire(request, NOW, &mut changes);
        let has_wounded = changes.wounded.iter().any(|wounded| in_use.contains(wounded));
        if manner == Manner::NoWait && (has_wounded || self.table.waits(self.ticket)) {
            self.wrong = Some(("G25", "a request that may not wait has waited or wounded".into()));
        }
    }

    fn free(&mut self, txn: TxnId, first: Ticket, part: Part) {
        let last = if let Part::Keys(_) = part { first } else { self.ticket };
        (self.ticket, self.left.releases) = (self.ticket + 1, self.left.releases - 1);
        let is_meant = |of: &Needed| of.txn == txn && (first..=last).contains(&of.ticket);
        if let Part::Yielded(_) = part {
            self.needed.iter_mut().filter(|of| is_meant(of)).for_each(|of| of.ticket = self.ticket);
        } else {
            self.needed.retain(|of| !is_meant(of));
        }
        let release = Release { holds_locks: true, first: first as u32, last: last as u32, part };
        self.table.free(txn, &release, self.ticket, NOW, &mut Changes::default());
    }

    /// The steps with which a transaction gives locks back.
    fn releases(&self, txn: TxnId) -> Vec<Step> {
        let own = Vec::from_iter(self.needed.iter().filter(|of| of.txn == txn));
        let mut steps = Vec::from_iter(own.iter().map(|of| Step::Free(txn, of.ticket)));
        let inserts = own.iter().filter(|of| of.aim == Aim::Insert && !self.table.waits(of.ticket));
        steps.extend(inserts.map(|of| Step::Skip(txn, of.ticket)));
        if let Some(last) = own.last().filter(|last| last.aim == Aim::Table) {
            let others = self.table.blocked().filter(|other| *other != txn);
            steps.extend(others.map(|other| Step::Yield(txn, last.ticket, other)));
        }
        steps
    }

    /// An attempt holds what its remaining requests have got, and nothing else.
    fn check_releases(&self) -> Result<(), Broken> {
        for Needed { txn, ticket, lock: (span, claim), .. } in &self.needed {
            if !self.table.waits(*ticket) && !self.table.holds(*txn, span, claim) {
                return Err(("G48", format!("{txn} has lost the lock of request {ticket}")));
            }
        }
        for held in self.table.claims(usize::MAX).iter().filter(|_| self.is_numbered) {
            let needs = |of: &Needed| {
                (of.txn, &of.lock.0) == (held.txn, &held.span) && of.lock.1.covers(&held.claim)
            };
            if !self.needed.iter().any(needs) {
                return Err(("G48", format!("{} still holds a freed lock", held.txn)));
            }
        }
        Ok(())
    }

    /// X1.
    fn check_holders(&self) -> Result<(), Broken> {
        let held = self.table.claims(usize::MAX);
        for (one, other) in held.iter().flat_map(|one| held.iter().map(move |other| (one, other))) {
            let meet = one.span.overlaps(&other.span) && one.claim.conflicts(&other.claim);
            if one.txn != other.txn && meet {
                return Err((
                    "X1",
                    format!("{} and {} hold conflicting locks", one.txn, other.txn),
                ));
            }
        }
        Ok(())
    }

    /// No request would get further or wound if it were tried again.
    fn check_waiters(&self) -> Result<(), Broken> {
        for (ticket, waiting) in &self.table.waiting {
            let (mut table, changes) = (self.table.clone(), &mut Changes::default());
            table.waiting.remove(ticket);
            table.advance(waiting.clone(), &mut Round::new(NOW, changes));
            let rest = table.waiting.get(ticket).map(|waiting| waiting.rest.len());
            if rest != Some(waiting.rest.len()) || !changes.wounded.is_empty() {
                return Err(("X2", format!("ticket {ticket} waits without a reason")));
            }
        }
        Ok(())
    }

    /// Once all waiting transactions are marked, each waits only for seniors, or for a transaction
    /// that does not wait. So no cycle remains, also with the waits in other groups.
    fn check_cycles(&self) -> Result<(), Broken> {
        let mut table = self.table.clone();
        for txn in self.table.blocked() {
            table.set_stalled(txn, true, NOW, &mut Changes::default());
        }
        for waiter in table.report(usize::MAX).spans.into_iter().flat_map(|span| span.waiters) {
            let is_fine = |other: &TxnId| {
                let Owner { who, immune, is_non_preemptive, is_stalled, .. } = &table.owners[other];
                let own = &table.owners[&waiter.txn];
                let is_spared = *is_non_preemptive && !is_stalled && own.is_sparing;
                who.age < waiter.age
                    || is_spared
                    || own.passing.contains(other)
                    || *immune && table.hinders_senior(*other)
            };
            if let Some(junior) = waiter.blocked_by.iter().find(|other| !is_fine(other)) {
                return Err(("G23", format!("{} waits for the junior {junior}", waiter.txn)));
            }
        }
        Ok(())
    }
}

impl World for Locks {
    type Step = Step;

    fn opening(&self) -> String {
        if self.left.escalates { "escalate 2\n".into() } else { String::new() }
    }

    fn steps(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        for (client, manner) in (1..).zip(&self.manners) {
            let txn = TxnId { client, seq: 1 };
            let owner = self.table.owners.get(&txn);
            let may_ask = owner.is_none_or(|of| !of.immune && of.tickets.len() < self.left.tickets);
            for key in KEYS[..self.left.keys].iter().filter(|_| may_ask && self.left.requests > 0) {
                let lock = |mode| Step::Lock(txn, mode, key, *manner);
                steps.extend([Mode::Shared, Mode::Exclusive].map(lock));
            }
            if self.is_numbered
                && may_ask
                && self.left.requests > 0
                && *manner == Manner::NonPreemptive
            {
                let aims = [(Aim::Insert, Mode::Exclusive), (Aim::Table, Mode::Exclusive)];
                steps.extend(aims.map(|(aim, mode)| Step::LockFor(txn, aim, mode)));
            }
            let Some(owner) = owner else { continue };
            if self.left.releases > 0 && *manner == Manner::NonPreemptive {
                steps.extend(self.releases(txn));
            }
            steps.push(Step::Release(txn));
            // A client marks a long wait, and removes the mark at any later time.
            if owner.is_stalled
                || owner.is_non_preemptive && !owner.tickets.is_empty() && !self.is_numbered
            {
                steps.push(Step::Stall(txn, !owner.is_stalled));
            }
            if self.left.extras > 0 && owner.tickets.is_empty() {
                steps.extend([Step::Immune(txn), Step::Idle(txn)]);
            } else if self.left.extras > 0 {
                steps.extend(owner.tickets.iter().copied().map(Step::Withdraw));
            }
        }
        steps
    }

    fn take(&mut self, step: &Step) {
        let (table, changes) = (&mut self.table, &mut Changes::default());
        let is_extra = matches!(step, Step::Immune(_) | Step::Idle(_) | Step::Withdraw(_));
        self.left.extras -= u8::from(is_extra);
        match *step {
            Step::Lock(txn, mode, key, manner) => {
                self.lock(txn, (Span::Key(key.into()), mode.claim()), manner, Aim::Rows);
            }
            Step::LockFor(txn, aim, mode) => {
                let all = Span::Range(KeyRange::prefix(b"row/"));
                let span = if aim == Aim::Table { all } else { Span::Key(KEYS[0].into()) };
                self.lock(txn, (span, mode.claim()), Manner::NonPreemptive, aim);
            }
            Step::Free(txn, first) => self.free(txn, first, Part::All),
            Step::Skip(txn, only) => self.free(txn, only, Part::Keys(vec![KEYS[0].into()])),
            Step::Yield(txn, first, other) => self.free(txn, first, Part::Yielded(vec![other])),
            Step::Release(txn) => table.release(txn, NOW, changes),
            Step::Stall(txn, is_stalled) => table.set_stalled(txn, is_stalled, NOW, changes),
            Step::Immune(txn) => table.make_immune(txn),
            Step::Idle(txn) => table.set_idle(txn, true, NOW, changes),
            Step::Withdraw(ticket) => table.withdraw(ticket, NOW, changes),
        }
        self.needed.retain(|of| self.table.knows(of.txn));
        self.table.forget_statistics();
    }

    fn check(&self) -> Result<(), Broken> {
        self.wrong.clone().map_or(Ok(()), Err)?;
        self.check_holders()?;
        self.check_releases()?;
        self.check_waiters()?;
        self.check_cycles()
    }

    fn phases(&self) -> Vec<String> {
        let phases = |owner: &Owner| {
            let has_range = owner.held.iter().any(|span| matches!(span, Span::Range(_)));
            [
                (!owner.tickets.is_empty(), "waiting"),
                (owner.is_stalled, "stalled"),
                (owner.immune, "immune"),
                (owner.is_idle, "idle"),
                (has_range, "escalated"),
            ]
        };
        let all = self.table.owners.values().flat_map(phases);
        all.filter(|(is_in, _)| *is_in).map(|(_, name)| name.into()).collect()
    }
}

/// Every assignment of manners to so many transactions.
fn all_manners(count: usize, manners: [Manner; 3]) -> Vec<Vec<Manner>> {
    (0..count).fold(vec![Vec::new()], |all, _| {
        all.iter().flat_map(|some| manners.map(|next| [&some[..], &[next]].concat())).collect()
    })
}

fn search(
    manners: &[Vec<Manner>],
    bounds: Bounds,
    fault: Option<Fault>,
) -> Result<Searched, Failure> {
    let first = manners.iter().map(|manners| Locks::new(manners, bounds)).collect();
    search::search(first, move || plant_in_thread(fault))
}

/// Returns the phases that the searches have reached.
fn verify(searches: &[(usize, Bounds)]) -> Vec<String> {
    let mut phases = BTreeSet::new();
    for (transactions, bounds) in searches {
        let manners =
            all_manners(*transactions, if bounds.releases > 0 { OF_PORT } else { MANNERS });
        let searched = search(&manners, *bounds, None).unwrap();
        println!("lock table, {transactions} transactions: {} states", searched.states);
        phases.extend(searched.phases);
    }
    Vec::from_iter(phases)
}

const PHASES: [&str; 5] = ["escalated", "idle", "immune", "stalled", "waiting"];
const PLAIN: Bounds =
    Bounds { keys: 2, requests: 4, tickets: 1, escalates: false, extras: 1, releases: 0 };
const ESCALATING: Bounds =
    Bounds { keys: 3, requests: 3, tickets: 1, escalates: true, extras: 0, releases: 0 };
const FREEING: Bounds = Bounds { keys: 1, requests: 3, extras: 0, releases: 1, ..PLAIN };

#[test]
fn every_schedule_keeps_the_rules() {
    let searches = [(2, PLAIN), (3, Bounds { keys: 1, ..PLAIN }), (2, ESCALATING), (3, FREEING)];
    assert_eq!(verify(&searches), PHASES);
}

#[test]
fn freed_locks_within_wide_bounds() {
    verify(&[(3, Bounds { keys: 2, requests: 4, releases: 2, ..FREEING })]);
}

#[test]
fn plain_locks_within_wide_bounds() {
    verify(&[(3, Bounds { requests: 5, tickets: 2, ..PLAIN })]);
}

#[test]
fn escalating_locks_within_wide_bounds() {
    verify(&[(3, Bounds { requests: 4, ..ESCALATING })]);
}

#[test]
fn the_planted_faults_are_caught() {
    let faults = [
        (plants::ESCALATION_SKIPS_CONFLICTS, ESCALATING, "X1"),
        (plants::STALLED_SPARED, PLAIN, "G23"),
        (plants::FREED_LOCK_RELIED_ON, FREEING, "G48"),
    ];
    for (fault, bounds, rule) in faults {
        let failure = search(&[vec![Manner::NonPreemptive; 2]], bounds, Some(fault)).unwrap_err();
        println!("{fault:?}: {failure:?}");
        assert!(failure.rule == rule, "{fault:?}: {failure:?}");
    }
}

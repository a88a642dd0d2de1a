//! Tries every schedule of a few requests on the real lock table (X1, X2, G23, G25, Z5).
//!
//! A failure is printed as a script for `tests/scripts/txn/locks/`.

#[path = "../../../../tests/tests/support/search.rs"]
mod search;

use super::*;
use crate::plants;
use proto::plant::{Fault, plant_in_thread};
use search::{Broken, Failure, Searched, World};
use std::fmt;
use std::hash::{Hash, Hasher};

const NOW: Timestamp = Timestamp::MIN;
/// They belong to one table, so their locks can escalate.
const KEYS: [&str; 3] = ["row/a", "row/b", "row/c"];
const MANNERS: [Manner; 3] = [Manner::Wounding, Manner::Patient, Manner::NoWait];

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
}

#[derive(Clone, Debug, PartialEq)]
enum Step {
    Lock(TxnId, Mode, &'static str, Manner),
    Release(TxnId),
    Stall(TxnId, bool),
    Immune(TxnId),
    Idle(TxnId),
    Withdraw(Ticket),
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
        (self.left.requests, self.left.extras, &self.wrong).hash(hasher);
        for (txn, owner) in &self.table.owners {
            let Owner { immune, is_idle, is_patient, is_stalled, held, tickets, .. } = owner;
            (txn, immune, is_idle, is_patient, is_stalled, held.len(), tickets.len()).hash(hasher);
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
        Locks { table, manners: manners.to_vec(), left, ticket: 0, wrong: None }
    }

    fn lock(&mut self, txn: TxnId, spans: Vec<(Span, Claim)>, manner: Manner) {
        (self.ticket, self.left.requests) = (self.ticket + 1, self.left.requests - 1);
        let age = Age { start: Timestamp::from_micros(txn.client), first: txn };
        let escalation = Some(Escalation { locks_max: 100, parts_of: &|span| vec![span.clone()] });
        let request = Request { ticket: self.ticket, txn, age, manner, spans, escalation };
        let in_use = self.table.owners.iter().filter(|(_, owner)| !owner.is_idle);
        let in_use = Vec::from_iter(in_use.map(|(txn, _)| *txn));
        let mut changes = Changes::default();
        self.table.acquire(request, NOW, &mut changes);
        let has_wounded = changes.wounded.iter().any(|wounded| in_use.contains(wounded));
        if manner == Manner::NoWait && (has_wounded || self.table.waits(self.ticket)) {
            self.wrong = Some(("G25", "a request that may not wait has waited or wounded".into()));
        }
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
            table.advance(waiting.clone(), &mut Turn::new(NOW, changes));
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
                let Owner { who, immune, is_patient, is_stalled, .. } = &table.owners[other];
                let is_spared = *is_patient && !is_stalled && table.owners[&waiter.txn].is_patient;
                who.age < waiter.age || is_spared || *immune && table.hinders_senior(*other)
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
            let Some(owner) = owner else { continue };
            steps.push(Step::Release(txn));
            // A client marks a long wait, and removes the mark at any later time.
            if owner.is_stalled || owner.is_patient && !owner.tickets.is_empty() {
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
                self.lock(txn, vec![(Span::Key(key.into()), mode.claim())], manner);
            }
            Step::Release(txn) => table.release(txn, NOW, changes),
            Step::Stall(txn, is_stalled) => table.set_stalled(txn, is_stalled, NOW, changes),
            Step::Immune(txn) => table.make_immune(txn),
            Step::Idle(txn) => table.set_idle(txn, true, NOW, changes),
            Step::Withdraw(ticket) => table.withdraw(ticket, NOW, changes),
        }
        self.table.forget_statistics();
    }

    fn check(&self) -> Result<(), Broken> {
        self.wrong.clone().map_or(Ok(()), Err)?;
        self.check_holders()?;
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
fn all_manners(count: usize) -> Vec<Vec<Manner>> {
    (0..count).fold(vec![Vec::new()], |all, _| {
        all.iter().flat_map(|some| MANNERS.map(|next| [&some[..], &[next]].concat())).collect()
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
        let searched = search(&all_manners(*transactions), *bounds, None).unwrap();
        println!("lock table, {transactions} transactions: {} states", searched.states);
        phases.extend(searched.phases);
    }
    Vec::from_iter(phases)
}

const PHASES: [&str; 5] = ["escalated", "idle", "immune", "stalled", "waiting"];
const PLAIN: Bounds = Bounds { keys: 2, requests: 4, tickets: 1, escalates: false, extras: 1 };
const ESCALATING: Bounds = Bounds { keys: 3, requests: 3, tickets: 1, escalates: true, extras: 0 };

#[test]
fn every_schedule_keeps_the_rules() {
    assert_eq!(verify(&[(2, PLAIN), (3, Bounds { keys: 1, ..PLAIN }), (2, ESCALATING)]), PHASES);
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
    ];
    for (fault, bounds, rule) in faults {
        let failure = search(&[vec![Manner::Patient; 2]], bounds, Some(fault)).unwrap_err();
        println!("{fault:?}: {failure:?}");
        assert!(failure.rule == rule, "{fault:?}: {failure:?}");
    }
}

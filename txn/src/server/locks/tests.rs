//! Compares the lock table with a naive one that follows the same rules, but uses linear searches
//! and retries every request until nothing changes. Golden scripts show the effect of each rule
//! (`tests/scripts/txn/locks`).

use super::*;
use proptest::prelude::*;
use proto::KeyRange;

const NOW: Timestamp = Timestamp::from_micros(1);

fn attempt(client: u64, seq: u64) -> Seniority {
    let first = TxnId { client, seq: 1 };
    let age = Age { start: Timestamp::from_micros(client), first };
    Seniority { age, attempt: Reverse(TxnId { client, seq }) }
}

#[derive(Default)]
struct NaiveTable {
    idle: BTreeSet<TxnId>,
    known: BTreeMap<Seniority, bool>,
    held: Vec<(TxnId, Span, Claim)>,
    waiting: BTreeMap<Rank, Vec<(Span, Claim)>>,
}

impl NaiveTable {
    fn who(&self, txn: TxnId) -> (Seniority, bool) {
        let found = self.known.iter().find(|(who, _)| who.txn() == txn);
        found.map(|(who, immune)| (*who, *immune)).expect("known")
    }

    fn request(&mut self, rank: Rank, spans: Vec<(Span, Claim)>, changes: &mut Changes) {
        if !self.known.contains_key(&rank.who) {
            let of_one_age = self.known.keys().filter(|who| who.age == rank.who.age);
            let others: Vec<Seniority> = of_one_age.copied().collect();
            if others.iter().any(|other| *other < rank.who) {
                changes.wounded.push(rank.who.txn());
                return;
            }
            for other in others.iter().filter(|other| !self.known[other]).collect::<Vec<_>>() {
                self.remove(other.txn());
                changes.wounded.push(other.txn());
            }
            self.known.insert(rank.who, false);
        }
        self.idle.remove(&rank.who.txn());
        self.waiting.insert(rank, spans);
        self.settle(changes);
    }

    fn remove(&mut self, txn: TxnId) {
        self.known.retain(|who, _| who.txn() != txn);
        self.idle.remove(&txn);
        self.waiting.retain(|rank, _| rank.who.txn() != txn);
        self.held.retain(|(holder, ..)| *holder != txn);
    }

    fn withdraw(&mut self, ticket: Ticket) {
        let rank = self.waiting.keys().find(|rank| rank.ticket == ticket).copied();
        let Some(Rank { who, .. }) = rank else { return };
        self.waiting.retain(|rank, _| rank.ticket != ticket);
        let holds = self.held.iter().any(|(holder, ..)| *holder == who.txn());
        if !holds && !self.waiting.keys().any(|rank| rank.who == who) {
            self.known.remove(&who);
        }
    }

    fn settle(&mut self, changes: &mut Changes) {
        loop {
            let before = (self.held.len(), self.waiting.len(), changes.wounded.len());
            for rank in self.waiting.keys().copied().collect::<Vec<_>>() {
                while self.waiting.get(&rank).is_some_and(|rest| !rest.is_empty()) {
                    let (span, mode) = self.waiting[&rank][0].clone();
                    if !self.take(rank, &span, mode, changes) {
                        break;
                    }
                    self.waiting.get_mut(&rank).expect("the ticket waits").remove(0);
                }
                if self.waiting.get(&rank).is_some_and(Vec::is_empty) {
                    self.waiting.remove(&rank);
                    changes.granted.push((rank.who.txn(), rank.ticket));
                }
            }
            if before == (self.held.len(), self.waiting.len(), changes.wounded.len()) {
                return;
            }
        }
    }

    fn take(&mut self, rank: Rank, span: &Span, mode: Claim, changes: &mut Changes) -> bool {
        let txn = rank.who.txn();
        let within = |outer: &Span| match (outer, span) {
            (_, Span::Range(range)) if range.is_empty() => true,
            (Span::Key(a), Span::Key(b)) => a == b,
            (Span::Key(_), Span::Range(_)) => false,
            (Span::Range(range), Span::Key(key)) => range.contains(key),
            (Span::Range(a), Span::Range(b)) => {
                let far = a.end.is_empty() || (!b.end.is_empty() && b.end <= a.end);
                a.start <= b.start && far
            }
        };
        let mine = self.held.iter().filter(|(holder, ..)| *holder == txn);
        if mine.clone().any(|(_, held, m)| within(held) && m.covers(&mode))
            || matches!(span, Span::Range(range) if range.is_empty())
        {
            return true;
        }
        let conflicts = |held: &Span, m: Claim| m.conflicts(&mode) && held.overlaps(span);
        let mut free = true;
        for (other, held, m) in self.held.clone() {
            if other == txn || !conflicts(&held, m) || !self.held.iter().any(|h| h.0 == other) {
                continue;
            }
            let (who, immune) = self.who(other);
            if (rank.who < who || self.idle.contains(&other)) && !immune {
                self.remove(other);
                changes.wounded.push(other);
            } else {
                if rank.who < who {
                    changes.hindering.insert(other);
                }
                free = false;
            }
        }
        let ahead = |(other, rest): (&Rank, &Vec<(Span, Claim)>)| {
            other.who < rank.who && rest.first().is_some_and(|(s, m)| conflicts(s, *m))
        };
        if !free || self.waiting.iter().any(ahead) {
            return false;
        }
        let is_same = |(holder, held, own): &(TxnId, Span, Claim)| {
            *holder == txn && held == span && own.path() == mode.path()
        };
        let before = self.held.iter().find(|lock| is_same(lock));
        let mode = before.and_then(|(.., own)| own.union(&mode)).unwrap_or(mode);
        self.held.retain(|lock| !is_same(lock));
        self.held.push((txn, span.clone(), mode));
        true
    }

    fn hinders_senior(&self, txn: TxnId) -> bool {
        self.held.iter().filter(|(holder, ..)| *holder == txn).any(|(_, held, m)| {
            self.waiting.iter().any(|(rank, rest)| {
                let (span, mode) = &rest[0];
                rank.who < self.who(txn).0 && m.conflicts(mode) && held.overlaps(span)
            })
        })
    }
}

impl LockTable {
    /// Checks the invariants of [`LockTable`].
    fn check(&self) {
        let mut held = 0;
        for (place, holders) in self.held.iter() {
            held += holders.iter().map(|(txn, ..)| txn).collect::<BTreeSet<_>>().len();
            for (txn, claim, _) in holders.iter() {
                assert!(self.owners[txn].held.contains(&place.span()));
                for (_, others) in self.held.overlapping(&place.span()) {
                    let mut others = others.iter().filter(|(other, ..)| *other != txn);
                    assert!(others.all(|(_, other, _)| !other.conflicts(&claim)));
                }
            }
        }
        assert_eq!(held, self.owners.values().map(|owner| owner.held.len()).sum::<usize>());
        let mut queued = 0;
        for (place, queue) in self.queues.iter() {
            assert!(!queue.is_empty());
            queued += queue.iter().count();
            for (rank, claim, ()) in queue.iter() {
                let waiting = &self.waiting[&rank.ticket];
                assert_eq!(waiting.rest.last(), Some(&(place.span(), claim)));
                assert!(waiting.queued && waiting.rank == *rank);
                assert!(self.owners[&rank.who.txn()].tickets.contains(&rank.ticket));
            }
        }
        assert_eq!(queued, self.waiting.len());
        assert_eq!(queued, self.owners.values().map(|owner| owner.tickets.len()).sum::<usize>());
        let attempts: BTreeSet<Seniority> = self.owners.values().map(|owner| owner.who).collect();
        assert_eq!(attempts, self.attempts);
    }

    /// The held locks and waiting requests, in the naive implementation's format.
    fn state(&self) -> (BTreeSet<String>, BTreeSet<(TxnId, Ticket, String)>) {
        let held = self.held.iter().flat_map(|(place, holders)| {
            let span = place.span();
            holders.iter().map(move |(txn, claim, _)| format!("{txn} {span:?} {claim:?}"))
        });
        let waiting = self.waiting.values().map(|waiting| {
            (waiting.rank.who.txn(), waiting.rank.ticket, format!("{:?}", waiting.rest.last()))
        });
        (held.collect(), waiting.collect())
    }
}

impl NaiveTable {
    fn state(&self) -> (BTreeSet<String>, BTreeSet<(TxnId, Ticket, String)>) {
        let held = self.held.iter().map(|(txn, span, mode)| format!("{txn} {span:?} {mode:?}"));
        let waiting = self.waiting.iter();
        let waiting =
            waiting.map(|(rank, r)| (rank.who.txn(), rank.ticket, format!("{:?}", r.first())));
        (held.collect(), waiting.collect())
    }
}

#[derive(Clone, Debug)]
enum Step {
    Ask {
        client: u64,
        spans: Vec<(Span, Claim)>,
    },
    /// The client abandons its attempt. Its next request begins a new attempt.
    Retry(u64),
    /// A delayed request from the previous attempt.
    Late {
        client: u64,
        span: (Span, Claim),
    },
    Release(u64),
    /// Makes this client's transaction immune, unless it is waiting for locks. This mirrors the
    /// manager, which prepares only transactions that hold all their locks.
    Immune(u64),
    Withdraw(Ticket),
    Idle(u64, bool),
}

fn any_lock() -> impl Strategy<Value = (Span, Claim)> {
    let key = |n: u8| Key::from(vec![b'a' + n]);
    let whole = proptest::sample::select(vec![Claim::SHARED, Claim::EXCLUSIVE, Claim::APPEND]);
    let part = (1u32..3, proptest::collection::vec(1u32..4, 0..3), any::<bool>()).prop_map(
        |(path, ids, writes)| {
            (if writes { Claim::writer } else { Claim::reader })(path, Columns::of(ids))
        },
    );
    let mode = prop_oneof![whole, part];
    (0u8..6, 0u8..6, any::<bool>(), mode).prop_map(move |(start, width, to_end, mode)| {
        let range = |end| Span::Range(KeyRange { start: key(start), end });
        let span = match width {
            0 | 1 => Span::Key(key(start)),
            2 if to_end => range(Key::new()),
            2 => range(key(start)), // empty
            width => range(key(start + width - 2)),
        };
        (span, mode)
    })
}

fn any_step() -> impl Strategy<Value = Step> {
    let client = || 1u64..8;
    let spans = proptest::collection::vec(any_lock(), 1..4);
    prop_oneof![
        8 => (client(), spans).prop_map(|(client, spans)| Step::Ask { client, spans }),
        1 => client().prop_map(Step::Retry),
        1 => (client(), any_lock()).prop_map(|(client, span)| Step::Late { client, span }),
        2 => client().prop_map(Step::Release),
        1 => client().prop_map(Step::Immune),
        1 => (client(), any::<bool>()).prop_map(|(client, is)| Step::Idle(client, is)),
        1 => (1u64..60).prop_map(Step::Withdraw),
    ]
}

/// The real and the naive table, which receive the same calls.
#[derive(Default)]
struct Both {
    table: LockTable,
    naive: NaiveTable,
    ticket: Ticket,
    seqs: BTreeMap<u64, u64>,
}

impl Both {
    fn seq(&mut self, client: u64) -> u64 {
        *self.seqs.entry(client).or_insert(2)
    }

    fn ask(&mut self, who: Seniority, spans: Vec<(Span, Claim)>) -> (Changes, Changes) {
        let mut found = Changes::default();
        let mut expected = Changes::default();
        self.ticket += 1;
        let rank = Rank { who, ticket: self.ticket };
        self.table.acquire(plain(self.ticket, who, spans.clone()), NOW, &mut found);
        self.naive.request(rank, spans, &mut expected);
        (found, expected)
    }

    /// Whether the transaction is prepared. It then has all its locks and requests no more.
    fn is_immune(&self, who: Seniority) -> bool {
        self.naive.known.get(&who).is_some_and(|immune| *immune)
    }

    fn release(&mut self, txn: TxnId) -> (Changes, Changes) {
        let mut found = Changes::default();
        let mut expected = Changes::default();
        self.table.release(txn, NOW, &mut found);
        self.naive.remove(txn);
        self.naive.settle(&mut expected);
        (found, expected)
    }

    fn step(&mut self, step: Step) -> (Changes, Changes) {
        match step {
            Step::Ask { client, spans } => {
                let who = attempt(client, self.seq(client));
                if !self.is_immune(who) {
                    return self.ask(who, spans);
                }
            }
            Step::Late { client, span } => {
                let who = attempt(client, self.seq(client) - 1);
                if !self.is_immune(who) {
                    return self.ask(who, vec![span]);
                }
            }
            Step::Retry(client) => {
                let seq = self.seq(client);
                self.seqs.insert(client, seq + 1);
            }
            Step::Release(client) => {
                let seq = self.seq(client);
                return self.release(attempt(client, seq).txn());
            }
            Step::Immune(client) => {
                let who = attempt(client, self.seq(client));
                let waits = self.naive.waiting.keys().any(|rank| rank.who == who);
                if let Some(immune) = self.naive.known.get_mut(&who).filter(|_| !waits) {
                    *immune = true;
                    self.table.make_immune(who.txn());
                }
            }
            Step::Idle(client, is_idle) => {
                let who = attempt(client, self.seq(client));
                let mut found = Changes::default();
                let mut expected = Changes::default();
                self.table.set_idle(who.txn(), is_idle, NOW, &mut found);
                self.naive.idle.remove(&who.txn());
                if is_idle && !self.naive.waiting.keys().any(|rank| rank.who == who) {
                    self.naive.idle.insert(who.txn());
                }
                self.naive.settle(&mut expected);
                return (found, expected);
            }
            Step::Withdraw(ticket) => {
                let mut found = Changes::default();
                let mut expected = Changes::default();
                self.table.withdraw(ticket, NOW, &mut found);
                self.naive.withdraw(ticket);
                self.naive.settle(&mut expected);
                return (found, expected);
            }
        }
        Default::default()
    }

    /// Checks that both tables behaved identically, and that the real table did a bounded amount of
    /// work.
    fn compare(&self, tries: u64, found: Changes, mut expected: Changes) {
        self.table.check();
        assert_eq!(self.table.state(), self.naive.state());
        let known: Vec<Seniority> = self.naive.known.keys().copied().collect();
        assert_eq!(self.table.attempts.iter().copied().collect::<Vec<_>>(), known);
        let set = |txns: &[TxnId]| txns.iter().copied().collect::<BTreeSet<_>>();
        assert_eq!(set(&found.wounded), set(&expected.wounded));
        assert_eq!(set(&found.wounded).len(), found.wounded.len(), "wounded once");
        let granted: BTreeSet<TxnId> = found.granted.iter().map(|(txn, _)| *txn).collect();
        assert!(granted.is_disjoint(&set(&found.wounded)), "wounded, then granted");
        let mut grants = found.granted.clone();
        grants.sort_unstable();
        expected.granted.sort_unstable();
        assert_eq!(grants, expected.granted);
        // The naive table retries every waiting request after each call, so it finds all immune
        // holders that block a senior. The real table retries fewer requests, so it may report only
        // some of these holders.
        assert!(found.hindering.is_subset(&expected.hindering));
        for txn in self.naive.known.keys().map(Seniority::txn) {
            assert_eq!(self.table.hinders_senior(txn), self.naive.hinders_senior(txn));
        }
        // Check that the table did little work. It may try the new request, each request that gets
        // a span, and one more for each claim in each queue. Each wounded transaction may add
        // that many again. The test allows about four times this total.
        let queues = self.table.queues.iter().flat_map(|(_, of)| of.groups()).count() as u64;
        let freed = 1 + found.wounded.len() as u64;
        let tried = self.table.tries() - tries;
        let moved = 4 * (found.granted.len() as u64 + queues) + 1;
        assert!(tried <= moved * freed, "{tried} tries");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(512))]

    /// The real table behaves like the naive table. At the end, the test repeatedly releases a
    /// transaction that is not waiting. No transaction may be left, which shows that none deadlocks
    /// or starves.
    #[test]
    fn does_what_its_naive_twin_does(steps in proptest::collection::vec(any_step(), 1..60)) {
        let mut both = Both::default();
        for step in steps {
            let tries = both.table.tries();
            let (found, expected) = both.step(step);
            both.compare(tries, found, expected);
        }
        while both.table.transactions() > 0 {
            let waits = |owner: &Owner| !owner.tickets.is_empty() && !owner.immune;
            let done = both.table.owners.iter().find(|(_, owner)| !waits(owner));
            let Some((done, _)) = done else { return Err(TestCaseError::fail("deadlock")) };
            let done = *done;
            let tries = both.table.tries();
            let (found, expected) = both.release(done);
            both.compare(tries, found, expected);
        }
        prop_assert_eq!(both.table.waiting(), 0);
    }

    /// Each release of a key grants the lock to the most senior waiting writer, and tries only that
    /// writer and the next one. This holds for any number of writers and any order of arrival.
    #[test]
    fn one_wake_up_per_release(clients in proptest::collection::btree_set(2u64..1_000, 1..80),
                               seed in any::<u64>()) {
        let mut order: Vec<u64> = clients.iter().copied().collect();
        order.sort_by_key(|n| n.wrapping_mul(seed | 1));
        let mut both = Both::default();
        let requested = || vec![(Span::Key(Key::from_static(b"hot")), Claim::EXCLUSIVE)];
        both.ask(attempt(1, 2), requested());
        for client in order {
            both.ask(attempt(client, 2), requested());
        }
        let mut holder = 1;
        for client in clients {
            let tries = both.table.tries();
            let (found, _) = both.release(attempt(holder, 2).txn());
            prop_assert!(found.wounded.is_empty());
            let woken: Vec<TxnId> = found.granted.iter().map(|(txn, _)| *txn).collect();
            prop_assert_eq!(woken, vec![attempt(client, 2).txn()]);
            prop_assert!(both.table.tries() - tries <= 2);
            holder = client;
        }
    }
}

#[test]
fn a_release_does_not_try_those_who_wait_elsewhere() {
    let mut both = Both::default();
    let requested = |n: u64| vec![(Span::Key(Key::from(n.to_string())), Claim::EXCLUSIVE)];
    for n in 1..=200 {
        both.ask(attempt(n, 2), requested(n % 100));
    }
    let tries = both.table.tries();
    both.release(attempt(1, 2).txn());
    assert_eq!(both.table.tries() - tries, 1);
    assert_eq!(both.table.waiting(), 99);
}

#[test]
fn a_transaction_counts_each_lock_once() {
    let mut both = Both::default();
    let key = |k: &'static str| (Span::Key(Key::from_static(k.as_bytes())), Claim::SHARED);
    let who = attempt(1, 2);
    both.ask(who, vec![key("a"), key("b")]);
    // The range locked for a scan's first page covers the later pages, so they add no locks.
    let page = |start: &'static str| {
        let range = KeyRange { start: Key::from_static(start.as_bytes()), end: Key::new() };
        (Span::Range(range), Claim::SHARED)
    };
    both.ask(who, vec![page("m"), page("n"), page("o"), key("p")]);
    assert_eq!(both.table.owners[&who.txn()].held.len(), 3);
}

#[test]
fn a_report_has_bounded_room() {
    let mut both = Both::default();
    for n in 1..=9 {
        let span = Span::Key(Key::from(format!("k{n}")));
        both.ask(attempt(n, 2), vec![(span, Claim::EXCLUSIVE)]);
    }
    let report = both.table.report(4);
    assert_eq!((report.spans.len(), report.omitted, report.transactions), (4, 5, 9));
    assert!(report.to_string().ends_with("transactions: 9, waiting: 0, more spans: 5"), "{report}");
    assert_eq!(both.table.list(&KeyRange::all(), 4).present.len(), 4);

    // 200 transactions read a key, and 200 wait to write it.
    let mut table = LockTable::default();
    let key = Span::Key(Key::from_static(b"k"));
    for n in 1..=400 {
        let mode = if n <= 200 { Claim::SHARED } else { Claim::EXCLUSIVE };
        table.acquire(
            plain(n, attempt(n, 2), vec![(key.clone(), mode)]),
            NOW,
            &mut Changes::default(),
        );
    }
    let report = table.report(1);
    let waiters = &report.spans[0].waiters;
    assert_eq!((waiters.len(), report.waiting), (100, 200));
    assert!(waiters.iter().all(|waiter| waiter.blocked_by.len() == 100));
}

#[test]
fn the_locks_of_a_large_transaction_stay_few() {
    let (who, mut table) = (attempt(1, 2), LockTable::default());
    table.sizes.escalation_spans = 10;
    let key = |table: &str, n: u64| Span::Key(Key::from(format!("{table}{n:04}")));
    for n in 0..500 {
        let spans = [key("left", 2 * n), key("rear", 2_000 - 2 * n)];
        let spans = spans.map(|span| (span, Claim::SHARED)).to_vec();
        let escalation = Some(Escalation {
            locks_max: 100,
            is_scarce: true,
            parts_of: &|span| vec![span.clone()],
        });
        let request = Request { escalation, ..plain(n, who, spans) };
        table.acquire(request, Timestamp::MIN, &mut Changes::default());
    }
    assert_eq!(table.owners[&who.txn()].held.len(), 20);
    let holds = |span| table.holds(who.txn(), &span, &Claim::SHARED);
    assert!(holds(key("left", 997)) && holds(key("rear", 1_003)));
    assert!(!holds(key("left", 999)) && !holds(key("mid_", 1)));
}

#[test]
fn a_short_list_keeps_the_spans_that_are_waited_for() {
    let mut both = Both::default();
    let key = |n: u64| vec![(Span::Key(Key::from(format!("k{n}"))), Claim::EXCLUSIVE)];
    (1..=9).for_each(|n| drop(both.ask(attempt(n, 2), key(n))));
    both.ask(attempt(10, 2), key(9));
    let listed = both.table.list(&KeyRange::all(), 1).present;
    assert!(
        listed.iter().map(|lock| (lock.txn.client, lock.blocked_by.len())).eq([(9, 0), (10, 1)])
    );
}

/// A request that wounds, and has no number.
fn plain(ticket: Ticket, who: Seniority, spans: Vec<(Span, Claim)>) -> Request<'static> {
    let (manner, detail) = Default::default();
    Request { ticket, txn: who.txn(), age: who.age, manner, detail, spans, escalation: None }
}

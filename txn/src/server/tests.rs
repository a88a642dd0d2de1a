//! Tests a single group's manager: delayed duplicate requests and late decisions (X9, X12),
//! promises to keep read locks (X6), range moves (S3), the commit timestamp's upper bound (S1),
//! stamps (C3), and inserts that read their keys before the commit (X1).

use super::scans::Wanted;
use super::*;
use proto::command::Handover;
use proto::directory::TAG_TIMESTAMP;
use proto::keys::Write;
use proto::locking::Detail;
use proto::operation::{Commit, Manner, Operation, Prepare, Read};
use proto::peer::PeerBody;
use proto::request::{Age, Outcome};
use proto::request::{Found, LockMode, ReadSet};
use proto::stamp::IN_KEY;
use proto::{Key, KeyRange, stamp};
use proto::{NodeId, Value};

const EPSILON_MS: u64 = 4;
const READER: TxnId = TxnId { client: 1, seq: 1 };
const WRITER: TxnId = TxnId { client: 2, seq: 1 };
/// The group that coordinates the reading transaction.
const OTHER: GroupId = GroupId(1);

fn ms(ms: u64) -> Timestamp {
    Timestamp::from_micros(1_000_000 + ms * 1_000)
}

fn now(at_ms: u64) -> Interval {
    let epsilon_us = EPSILON_MS * 1_000;
    Interval::new(ms(at_ms).minus_micros(epsilon_us), ms(at_ms).plus_micros(epsilon_us))
}

fn ballot(round: u64) -> Ballot {
    Ballot { round, node: NodeId(1) }
}

fn age(txn: TxnId) -> Age {
    Age { start: ms(0), first: txn }
}

struct Bench {
    manager: Manager,
    ballot: Ballot,
    next: u64,
}

impl Bench {
    fn new(lease_end: Timestamp) -> Bench {
        let manager = Manager::new(GroupId(2), Config::default(), Replicated::default());
        let mut bench = Bench { manager, ballot: ballot(1), next: 1 };
        bench.manager.lead(bench.ballot, ms(0), lease_end);
        bench
    }

    fn ask(&mut self, at_ms: u64, ballot: Option<Ballot>, body: Operation) -> Effects {
        let mut out = Effects::default();
        let id = RequestId(self.next);
        self.next += 1;
        self.manager.call(now(at_ms), id, (ballot, ms(at_ms + 9_000)), body, &mut out);
        out
    }

    /// Sends `READER`'s first read, or a delayed duplicate of it.
    fn read(&mut self, at_ms: u64) -> Effects {
        let what = ReadSet::Keys(vec![Key::from_static(b"k")]);
        let txn = READER;
        let age = age(READER);
        let mode = LockMode::Shared;
        let body = Operation::Read(Read {
            txn,
            age,
            holds_locks: false,
            claim: mode.into(),
            what: what.into(),
            manner: Manner::Wounding,
            detail: Detail::default(),
        });
        self.ask(at_ms, None, body)
    }

    fn prepare(&mut self, at_ms: u64, coordinator: GroupId) -> Effects {
        let txn = READER;
        let age = age(READER);
        let writes = Vec::new();
        let body = Operation::Prepare(Prepare {
            txn,
            age,
            holds_locks: true,
            coordinator,
            writes: writes.into(),
            handover: None,
        });
        self.ask(at_ms, Some(self.ballot), body)
    }

    fn commit_of_reads(&mut self, at_ms: u64) -> Vec<Result<ReplyBody, Error>> {
        let txn = READER;
        let age = age(READER);
        let participants = Vec::new();
        let body = Operation::Commit(Commit {
            txn,
            age,
            holds_locks: true,
            writes: Vec::new().into(),
            participants,
            before: None,
            is_stamped: false,
            yields: false,
        });
        let out = self.ask(at_ms, Some(self.ballot), body);
        out.reply.into_iter().map(|(_, answer)| answer).collect()
    }

    /// `WRITER` writes the key that `READER` reads, and its commit is acknowledged. Returns the
    /// commit timestamp.
    fn overwrite(&mut self, at_ms: u64) -> Timestamp {
        let writes = vec![Write { key: Key::from_static(b"k"), value: Some(Value::new()) }];
        let txn = WRITER;
        let age = age(WRITER);
        let participants = Vec::new();
        let body = Operation::Commit(Commit {
            txn,
            age,
            holds_locks: false,
            writes: writes.into(),
            participants,
            before: None,
            is_stamped: false,
            yields: false,
        });
        let proposed = self.ask(at_ms, Some(self.ballot), body).propose;
        let [Command::Commit(record)] = &proposed[..] else { panic!("no lock for {txn}") };
        let at = record.timestamp;
        let mut out = Effects::default();
        for command in proposed {
            self.manager.chosen(now(at_ms), &command, &mut out);
            self.manager.apply(now(at_ms + 50), command, &mut out);
        }
        assert!(matches!(out.reply[..], [(_, Ok(ReplyBody::Committed(_)))]));
        at
    }

    fn decided(&mut self, at_ms: u64, s: Timestamp) -> Vec<PeerBody> {
        let body = PeerBody::Decided(Outcome::Committed(s));
        let message = PeerMessage { from: OTHER, to: GroupId(2), txn: READER, body };
        let mut out = Effects::default();
        self.manager.peer(now(at_ms), message, &mut out);
        out.send.into_iter().map(|message| message.body).collect()
    }
}

fn validated(out: &Effects) -> Option<Timestamp> {
    out.send.iter().find_map(|message| match message.body {
        PeerBody::Validated { until, .. } => Some(until),
        _ => None,
    })
}

#[test]
fn a_late_copy_of_a_read_takes_no_locks_again() {
    let mut bench = Bench::new(ms(60_000));
    assert_eq!(bench.read(10).read.len(), 1);
    assert!(validated(&bench.prepare(20, OTHER)).is_some());
    assert_eq!(bench.decided(30, ms(40)), [PeerBody::Acknowledged]);
    assert!(bench.read(31).read.is_empty());
    assert_eq!(bench.decided(32, ms(40)), [PeerBody::Acknowledged]);
    assert_eq!(bench.manager.lock_holders(), 0);
}

#[test]
fn a_late_copy_at_the_next_leader_is_ended_by_the_late_decision() {
    let mut bench = Bench::new(ms(500));
    bench.read(10);
    bench.prepare(20, OTHER);
    bench.manager.follow(&mut Effects::default());
    bench.ballot = ballot(2);
    bench.manager.lead(bench.ballot, ms(600), ms(9_000));
    assert_eq!(bench.read(610).read.len(), 1);
    assert_eq!(bench.decided(620, ms(40)), [PeerBody::Acknowledged]);
    assert_eq!(bench.manager.lock_holders(), 0);
}

#[test]
fn a_repeated_commit_of_reads_hears_what_the_first_one_heard() {
    let mut bench = Bench::new(ms(60_000));
    bench.read(10);
    let first = bench.commit_of_reads(20);
    let written = bench.overwrite(30);
    bench.read(100);
    let again = bench.commit_of_reads(110);
    assert_eq!(first, again);
    let asked =
        bench.ask(120, Some(bench.ballot), Operation::Resolve { txn: READER, cancels: false });
    assert!(asked.propose.is_empty());
    let [Ok(ReplyBody::Committed(receipt))] = &again[..] else { panic!("{again:?}") };
    assert!(receipt.timestamp < written, "it read the earlier version");
    let outcome = Ok(ReplyBody::Outcome(Outcome::Committed(receipt.timestamp)));
    assert_eq!(asked.reply.into_iter().map(|(_, answer)| answer).next(), Some(outcome));
}

#[test]
fn read_locks_that_are_gone_are_not_validated_again() {
    let mut bench = Bench::new(ms(600));
    bench.read(10);
    assert!(validated(&bench.prepare(20, OTHER)).is_some());
    bench.manager.lease(ms(3_000));
    bench.manager.tick(now(700), &mut Effects::default());
    bench.overwrite(710);
    bench.read(800);
    assert_eq!(validated(&bench.prepare(810, OTHER)), None);
}

#[test]
fn read_locks_are_promised_for_longer_as_the_lease_gets_longer() {
    let mut bench = Bench::new(ms(500));
    bench.read(10);
    assert_eq!(validated(&bench.prepare(20, OTHER)), Some(ms(500).prev()));
    bench.manager.lease(ms(800));
    let mut out = Effects::default();
    bench.manager.tick(now(400), &mut out);
    assert_eq!(validated(&out), Some(ms(800).prev()));
    assert_eq!(bench.manager.bound_until(), Some(ms(800).prev()), "L5: a hand-over waits for it");
}

#[test]
fn at_a_distance_read_locks_wait_for_a_late_lease() {
    let promise_at = |at_ms| {
        let mut bench = Bench::new(ms(500));
        bench.manager.set_round_trip(400_000);
        bench.read(10);
        bench.prepare(20, OTHER);
        bench.manager.tick(now(at_ms - 50), &mut Effects::default());
        bench.manager.lease(ms(1_000));
        let mut out = Effects::default();
        bench.manager.tick(now(at_ms), &mut out);
        validated(&out)
    };
    assert_eq!([650, 750].map(promise_at), [Some(ms(1_000).prev()), None]);
}

#[test]
fn nobody_is_coordinator_and_participant() {
    let mut bench = Bench::new(ms(60_000));
    bench.read(10);
    let answers = bench.prepare(20, GroupId(2)).reply;
    assert!(matches!(answers[..], [(_, Err(Error::InvalidArgument(_)))]));
    let commit = |participant| {
        Operation::Commit(Commit {
            txn: READER,
            age: age(READER),
            holds_locks: true,
            writes: Vec::new().into(),
            participants: vec![participant],
            before: None,
            is_stamped: false,
            yields: false,
        })
    };
    let answers = bench.ask(30, Some(bench.ballot), commit(GroupId(2))).reply;
    assert!(matches!(answers[..], [(_, Err(Error::InvalidArgument(_)))]));
    // A group that already coordinates the transaction refuses a prepare request that names another
    // coordinator.
    assert!(bench.ask(40, Some(bench.ballot), commit(OTHER)).reply.is_empty());
    let answers = bench.prepare(50, OTHER).reply;
    assert!(matches!(answers[..], [(_, Err(Error::InvalidArgument(_)))]));
    bench.manager.tick(now(30_000), &mut Effects::default());
}

/// S3: locking a range returns the group's newest timestamp. A client that moves the range needs
/// that timestamp to copy the latest writes, even if its clock is slow.
#[test]
fn who_locks_a_range_to_copy_it_hears_of_the_newest_timestamp() {
    let mut bench = Bench::new(ms(60_000));
    let written = bench.overwrite(100);
    let what = ReadSet::Range { range: KeyRange::all(), max_rows: 0 };
    let txn = READER;
    let age = age(READER);
    let mode = LockMode::Exclusive;
    let body = Operation::Read(Read {
        txn,
        age,
        holds_locks: false,
        claim: mode.into(),
        what: what.into(),
        manner: Manner::Wounding,
        detail: Detail::default(),
    });
    let out = bench.ask(200, None, body);
    assert!(matches!(&out.read[..], [job] if job.tag.ahead >= written), "{out:?}");
}

/// An empty range cannot be moved, because the next leader could not restore its locks.
#[test]
fn nobody_moves_a_range_without_keys() {
    let mut bench = Bench::new(ms(60_000));
    let txn = READER;
    let age = age(READER);
    let writes = Vec::new();
    let range = KeyRange { start: b"b"[..].into(), end: b"a"[..].into() };
    let to = GroupId(3);
    let handover = Some(Handover::Give { range, to });
    let body = Operation::Prepare(Prepare {
        txn,
        age,
        holds_locks: false,
        coordinator: OTHER,
        writes: writes.into(),
        handover,
    });
    let out = bench.ask(10, Some(bench.ballot), body);
    assert!(matches!(out.reply[..], [(_, Err(Error::InvalidArgument(_)))]));
    assert!(out.propose.is_empty());
}

#[test]
fn a_commit_that_waits_for_the_lease_stays_below_its_bound() {
    for (bound, commits) in [(ms(14).next().next(), true), (ms(14).next(), false)] {
        let mut bench = Bench::new(ms(12)); // no timestamp fits into this lease
        let writes = vec![Write { key: Key::from_static(b"k"), value: Some(Value::new()) }];
        let txn = WRITER;
        let age = age(WRITER);
        let participants = Vec::new();
        let before = Some(bound);
        let body = Operation::Commit(Commit {
            txn,
            age,
            holds_locks: false,
            writes: writes.into(),
            participants,
            before,
            is_stamped: false,
            yields: false,
        });
        let out = bench.ask(10, Some(bench.ballot), body);
        assert!(out.propose.is_empty(), "L4: nothing can be promised at the end of a lease");
        bench.manager.lease(ms(9_000));
        let mut out = Effects::default();
        bench.manager.tick(now(30), &mut out);
        match &out.propose[..] {
            [Command::Commit(record)] => {
                assert!(commits && record.timestamp < bound, "S1");
            }
            [Command::Abort { .. }] => assert!(!commits),
            other => panic!("{other:?}"),
        }
    }
}

/// Returns a write to `k` with a stamp at byte offset 1 of its value.
fn stamped_write() -> (Vec<Write>, Vec<Stamps>) {
    let write =
        Write { key: Key::from_static(b"k"), value: Some(Value::from_static(b"@........")) };
    (vec![write], vec![Stamps { write: 0, places: vec![1] }])
}

fn filled(at: Timestamp) -> Write {
    let value = [&b"@"[..], &at.micros().to_le_bytes()].concat();
    Write { key: Key::from_static(b"k"), value: Some(value.into()) }
}

/// C3: the coordinator fills in the commit timestamp before it proposes the commit record. So the
/// record needs only level 1, and every replica stores the same bytes.
#[test]
fn a_coordinator_fills_its_stamps_before_it_proposes() {
    let mut bench = Bench::new(ms(60_000));
    let (txn, age, (writes, stamps)) = (WRITER, age(WRITER), stamped_write());
    let participants = Vec::new();
    let body = Operation::Commit(Commit {
        txn,
        age,
        holds_locks: false,
        writes: writes.into(),
        participants,
        before: None,
        is_stamped: false,
        yields: false,
    });
    let out = bench.ask(10, Some(bench.ballot), with_stamps(body, stamps));
    let [Command::Commit(record)] = &out.propose[..] else { panic!("{out:?}") };
    assert_eq!(record.writes, [filled(record.timestamp)]);
}

/// C3: a participant writes the commit timestamp into the value, not its own, lower prepare
/// timestamp. This also holds after a leader change, because the stamps are in the log.
#[test]
fn a_participant_fills_its_stamps_with_the_decision() {
    for early_release in [true, false] {
        for next_leader in [false, true] {
            let mut bench = Bench::new(ms(60_000));
            bench.manager.config.early_release = early_release;
            let (txn, age, (writes, stamps)) = (READER, age(READER), stamped_write());
            let coordinator = OTHER;
            let handover = None;
            let body = Operation::Prepare(Prepare {
                txn,
                age,
                holds_locks: false,
                coordinator,
                writes: writes.into(),
                handover,
            });
            let mut out = bench.ask(10, Some(bench.ballot), with_stamps(body, stamps.clone()));
            let prepare = out.propose.remove(0);
            assert!(matches!(&prepare, Command::PrepareStamped(..)), "{prepare:?}");
            let changes = bench.manager.apply(now(11), prepare, &mut out);
            assert!(changes.contains(&StateChange::Stamps(READER, stamps)));
            if next_leader {
                bench.manager.follow(&mut out);
                bench.manager.lead(ballot(2), ms(100), ms(90_000));
            }
            let s = ms(200);
            let body = PeerBody::Decided(Outcome::Committed(s));
            let message = PeerMessage { from: OTHER, to: GroupId(2), txn: READER, body };
            let mut out = Effects::default();
            bench.manager.peer(now(198), message, &mut out);
            let decide = out.propose.remove(0);
            bench.manager.chosen(now(199), &decide, &mut out);
            let released =
                bench.manager.leader().unwrap().unapplied_in(|| vec![Span::Key(filled(s).key)]);
            let released: Vec<Write> = released.into_iter().map(|newer| newer.write).collect();
            assert_eq!(released, if early_release { vec![filled(s)] } else { Vec::new() });
            let changes = bench.manager.apply(now(300), decide, &mut out);
            assert!(changes.contains(&StateChange::Version { write: filled(s), at: s }));
            assert!(changes.contains(&StateChange::Stamps(READER, Vec::new())));
            assert!(bench.manager.replicated().stamps.is_empty());
        }
    }
}

#[test]
fn stamps_outside_of_their_values_are_refused() {
    for (write, places) in [(0, vec![2]), (0, vec![1, 0]), (1, vec![1]), (u32::MAX, vec![u32::MAX])]
    {
        let mut bench = Bench::new(ms(60_000));
        let txn = WRITER;
        let age = age(WRITER);
        let writes = stamped_write().0;
        let participants = Vec::new();
        let coordinator = OTHER;
        let before = None;
        let handover = None;
        let holds_locks = false;
        let commit = Operation::Commit(Commit {
            txn,
            age,
            holds_locks,
            writes: writes.clone().into(),
            participants,
            before,
            is_stamped: false,
            yields: false,
        });
        let prepare = Operation::Prepare(Prepare {
            txn,
            age,
            holds_locks,
            coordinator,
            writes: writes.into(),
            handover,
        });
        for body in [commit, prepare] {
            let body = with_stamps(body, vec![Stamps { write, places: places.clone() }]);
            let out = bench.ask(10, Some(bench.ballot), body);
            assert!(matches!(out.reply[..], [(_, Err(Error::InvalidArgument(_)))]), "{out:?}");
            assert!(out.propose.is_empty() && bench.manager.lock_holders() == 0);
        }
    }
}

/// The key of a row in an event table: the prefix `e`, then the commit timestamp.
fn event(at: Timestamp) -> Key {
    let key = Key::from([&[b'e', TAG_TIMESTAMP][..], &[0; 8]].concat());
    stamp::key_at(&key, &[IN_KEY + 2], at)
}

impl Bench {
    /// Inserts an event in a transaction run by `client`. If `coordinator` is set, this group is a
    /// participant. Otherwise this group commits the transaction alone.
    fn append(&mut self, at_ms: u64, client: u64, coordinator: Option<GroupId>) -> Effects {
        let txn = TxnId { client, seq: 1 };
        let writes = vec![Write { key: event(ms(0)), value: Some(Value::new()) }];
        let stamps = vec![Stamps { write: 0, places: vec![IN_KEY + 2] }];
        let age = age(txn);
        let holds_locks = false;
        let body = match coordinator {
            Some(coordinator) => Operation::Prepare(Prepare {
                txn,
                age,
                holds_locks,
                coordinator,
                writes: writes.into(),
                handover: None,
            }),
            None => {
                let participants = Vec::new();
                let before = None;
                Operation::Commit(Commit {
                    txn,
                    age,
                    holds_locks,
                    writes: writes.into(),
                    participants,
                    before,
                    is_stamped: false,
                    yields: false,
                })
            }
        };
        self.ask(at_ms, Some(self.ballot), with_stamps(body, stamps))
    }

    /// Reads all events under a shared lock.
    fn read_log(&mut self, at_ms: u64, client: u64) -> Effects {
        let txn = TxnId { client, seq: 1 };
        let what = ReadSet::Range { range: KeyRange::prefix(b"e"), max_rows: 100 };
        let age = age(txn);
        let mode = LockMode::Shared;
        self.ask(
            at_ms,
            None,
            Operation::Read(Read {
                txn,
                age,
                holds_locks: false,
                claim: mode.into(),
                what: what.into(),
                manner: Manner::Wounding,
                detail: Detail::default(),
            }),
        )
    }
}

/// X12: a read that arrives after its transaction was rolled back takes no locks.
#[test]
fn a_read_that_its_rollback_has_overtaken_takes_no_locks() {
    let mut bench = Bench::new(ms(60_000));
    bench.ask(10, None, Operation::Rollback { txn: READER });
    assert!(bench.read(11).read.is_empty());
    assert_eq!(bench.manager.lock_holders(), 0);
}

/// The coordinator has no lock of the attempt, because its only read has given up.
#[test]
fn a_commit_without_writes_outlives_a_read_that_waited() {
    let mut bench = Bench::new(ms(60_000));
    let (what, mode) = (ReadSet::Keys(vec![Key::from_static(b"k")]), LockMode::Exclusive);
    let read = |txn| {
        Operation::Read(Read {
            txn,
            age: age(txn),
            holds_locks: false,
            claim: mode.into(),
            what: what.clone().into(),
            manner: Manner::Wounding,
            detail: Detail::default(),
        })
    };
    let txn = TxnId { client: 3, seq: 1 };
    bench.ask(10, None, read(WRITER));
    bench.ask(10, None, read(txn));
    let (writes, participants) = (Vec::new(), vec![OTHER]);
    let commit = Operation::Commit(Commit {
        txn,
        age: age(txn),
        holds_locks: false,
        writes: writes.into(),
        participants,
        before: None,
        is_stamped: false,
        yields: false,
    });
    bench.ask(20, Some(bench.ballot), commit);
    let mut out = Effects::default();
    bench.manager.tick(now(9_100), &mut out);
    let vote = PeerMessage { from: OTHER, to: GroupId(2), txn, body: PeerBody::Prepared(ms(30)) };
    bench.manager.peer(now(9_100), vote, &mut out);
    assert!(matches!(out.propose.last(), Some(Command::Commit(_))), "{out:?}");
}

/// A faulty client sends a commit while its prepare request waits for a lock.
#[test]
fn a_group_that_waits_to_prepare_refuses_to_coordinate() {
    let mut bench = Bench::new(ms(60_000));
    assert_eq!(bench.read_log(10, 2).read.len(), 1);
    let waiting = bench.append(20, 3, Some(OTHER));
    assert!(waiting.reply.is_empty() && waiting.propose.is_empty(), "{waiting:?}");
    let txn = TxnId { client: 3, seq: 1 };
    let age = age(txn);
    let writes = Vec::new();
    let participants = vec![OTHER];
    let commit = Operation::Commit(Commit {
        txn,
        age,
        holds_locks: false,
        writes: writes.into(),
        participants,
        before: None,
        is_stamped: false,
        yields: false,
    });
    let out = bench.ask(30, Some(bench.ballot), commit);
    assert!(matches!(out.reply[..], [(_, Err(Error::FailedPrecondition(_)))]), "{out:?}");
    let out = bench.ask(40, None, Operation::Rollback { txn: WRITER });
    assert!(matches!(out.propose[..], [Command::PrepareStamped(..)]), "{out:?}");
}

/// Returns the timestamp of the proposed commit, if there is one. Asserts that the event's key
/// contains this timestamp.
fn appended(out: &Effects) -> Option<Timestamp> {
    let [Command::Commit(record)] = &out.propose[..] else { return None };
    assert_eq!(record.writes[0].key, event(record.timestamp), "C3");
    Some(record.timestamp)
}

/// X1: no transaction can read the events until a new event's key is final. Inserts coordinated by
/// the same group get different timestamps, so they do not wait for each other.
#[test]
fn new_events_exclude_readers_and_not_each_other() {
    let mut bench = Bench::new(ms(60_000));
    assert_eq!(bench.read_log(10, 2).read.len(), 1);
    assert_eq!(appended(&bench.append(20, 3, None)), None, "an older transaction has read the log");
    let out = bench.ask(30, None, Operation::Rollback { txn: WRITER });
    let first = appended(&out).expect("the log is free");
    let second = appended(&bench.append(40, 4, None)).expect("an event waits for no other event");
    assert!(first < second);
    assert!(bench.read_log(50, 5).read.is_empty(), "both commits are undecided");
    assert!(!bench.read(50).read.is_empty(), "other keys are free");
}

/// Two transactions with different coordinators can get the same timestamp, so a participant allows
/// only one event insert at a time, even after a leader change.
#[test]
fn a_participant_adds_one_event_at_a_time() {
    for next_leader in [false, true] {
        let mut bench = Bench::new(ms(60_000));
        bench.manager.config.early_release = true;
        let mut out = bench.append(10, 1, Some(OTHER));
        let prepare = out.propose.remove(0);
        let prepared = prepare.timestamp().expect("a prepare timestamp");
        bench.manager.apply(now(11), prepare, &mut out);
        if next_leader {
            bench.manager.follow(&mut out);
            bench.ballot = ballot(2);
            bench.manager.lead(bench.ballot, ms(100), ms(90_000));
        }
        let log = ReadSet::Range { range: KeyRange::prefix(b"e"), max_rows: 100 };
        assert_eq!(bench.manager.prepared_in(|| Wanted::Plain(log).spans()), Some(prepared), "R1");
        let old = ReadSet::Keys(vec![event(prepared.prev())]);
        assert_eq!(
            bench.manager.prepared_in(|| Wanted::Plain(old).spans()),
            None,
            "it cannot get this key any more"
        );
        assert_eq!(appended(&bench.append(120, 2, None)), None, "the first event is undecided");
        let s = ms(200);
        let body = PeerBody::Decided(Outcome::Committed(s));
        let message = PeerMessage { from: OTHER, to: GroupId(2), txn: READER, body };
        let mut out = Effects::default();
        bench.manager.peer(now(190), message, &mut out);
        let decide = out.propose.remove(0);
        bench.manager.chosen(now(191), &decide, &mut out);
        assert!(appended(&out).is_some_and(|next| next > s));
        let changes = bench.manager.apply(now(300), decide, &mut out);
        let write = Write { key: event(s), value: Some(Value::new()) };
        assert!(changes.contains(&StateChange::Version { write, at: s }));
    }
}

impl Bench {
    /// Sends the commit of a transaction that inserts the key `k`.
    fn insert(&mut self, at_ms: u64, txn: TxnId) -> Effects {
        let writes = vec![Write { key: Key::from_static(b"k"), value: Some(Value::new()) }];
        let age = age(txn);
        let participants = Vec::new();
        let body = Operation::Commit(Commit {
            txn,
            age,
            holds_locks: false,
            writes: writes.into(),
            participants,
            before: None,
            is_stamped: false,
            yields: false,
        });
        self.ask(at_ms, Some(self.ballot), if_absent(body))
    }

    /// Sends the prepare request of a transaction that inserts the key `k`.
    fn prepare_insert(&mut self, at_ms: u64) -> Effects {
        let writes = vec![Write { key: Key::from_static(b"k"), value: Some(Value::new()) }];
        let txn = WRITER;
        let age = age(WRITER);
        let coordinator = OTHER;
        let body = Operation::Prepare(Prepare {
            txn,
            age,
            holds_locks: false,
            coordinator,
            writes: writes.into(),
            handover: None,
        });
        self.ask(at_ms, Some(self.ballot), if_absent(body))
    }

    /// Completes the only read in `asked`. `has_row` says whether the read finds a row.
    fn found(&mut self, at_ms: u64, asked: &Effects, has_row: bool) -> Effects {
        assert!(asked.propose.is_empty(), "the key is read first: {asked:?}");
        let [job] = &asked.read[..] else { panic!("{asked:?}") };
        let found = Found::Values(vec![has_row.then(|| (ms(1), Value::new()))]);
        let mut out = Effects::default();
        self.manager.read_done(now(at_ms), job.tag, found, &mut out);
        out
    }
}

fn is_aborted(out: &Effects) -> bool {
    matches!(out.reply[..], [(_, Err(Error::Aborted { .. }))])
}

/// X1: the key is read under the lock. X9: a repeated request gets the recorded outcome, although
/// the key has a row by then.
#[test]
fn an_inserted_key_is_read_once_before_its_commit() {
    let mut bench = Bench::new(ms(60_000));
    let asked = bench.insert(10, WRITER);
    assert_eq!(bench.manager.lock_holders(), 1);
    let mut out = bench.found(11, &asked, false);
    let commit = out.propose.remove(0);
    bench.manager.chosen(now(12), &commit, &mut out);

    // The next transaction must see the row whose commit is chosen but not yet applied.
    let next = bench.insert(13, READER);
    assert_eq!(next.read[0].unapplied.len(), 1);
    assert!(is_aborted(&bench.found(14, &next, true)));

    bench.manager.apply(now(60), commit, &mut out);
    assert!(matches!(out.reply[..], [(_, Ok(ReplyBody::Committed(_)))]));
    let again = bench.insert(70, WRITER);
    assert!(matches!(again.reply[..], [(_, Ok(ReplyBody::Committed(_)))]));
    assert!(again.read.is_empty());
}

#[test]
fn an_insert_over_a_row_aborts_without_a_log_entry() {
    let mut bench = Bench::new(ms(60_000));
    let asked = bench.insert(10, WRITER);
    let out = bench.found(11, &asked, true);
    assert!(is_aborted(&out) && out.propose.is_empty());
    assert_eq!(bench.manager.lock_holders(), 0);
    let again = bench.insert(12, WRITER);
    assert!(is_aborted(&again) && again.read.is_empty() && again.propose.is_empty());

    for has_row in [false, true] {
        let mut bench = Bench::new(ms(60_000));
        let asked = bench.prepare_insert(10);
        let out = bench.found(11, &asked, has_row);
        let refused = out.send.iter().any(|message| message.body == PeerBody::Refused);
        assert_eq!((refused, is_aborted(&out)), (has_row, has_row));
        assert_eq!(out.propose.len(), usize::from(!has_row));
        assert_eq!(bench.manager.lock_holders(), usize::from(!has_row));
    }
}

#[test]
fn the_result_of_an_overtaken_read_is_not_used() {
    // If an older transaction takes the lock during the read, the insert aborts, and the read's
    // result is ignored.
    let mut bench = Bench::new(ms(60_000));
    let asked = bench.insert(10, WRITER);
    assert!(is_aborted(&bench.read(11)));
    let out = bench.found(12, &asked, false);
    assert!(out.propose.is_empty() && out.reply.is_empty());

    // If part of the tablet is dropped during the read, the key is read again.
    let mut bench = Bench::new(ms(60_000));
    let asked = bench.insert(10, WRITER);
    bench.manager.dropped();
    let again = bench.found(11, &asked, true);
    assert_eq!(bench.found(12, &again, false).propose.len(), 1);

    // If the leadership changes during the read, the read's result is ignored.
    let mut bench = Bench::new(ms(500));
    let asked = bench.insert(10, WRITER);
    bench.manager.follow(&mut Effects::default());
    bench.ballot = ballot(2);
    bench.manager.lead(bench.ballot, ms(600), ms(9_000));
    bench.insert(610, WRITER);
    let out = bench.found(620, &asked, false);
    assert!(out.propose.is_empty() && out.reply.is_empty());
}

fn writes_of(operation: &mut Operation) -> &mut proto::operation::Writes {
    match operation {
        Operation::Prepare(Prepare { writes, .. }) | Operation::Commit(Commit { writes, .. }) => {
            writes
        }
        other => panic!("{other:?} has no writes"),
    }
}

fn with_stamps(mut operation: Operation, stamps: Vec<proto::stamp::Stamps>) -> Operation {
    writes_of(&mut operation).stamps = stamps;
    if let Operation::Commit(commit) = &mut operation {
        commit.is_stamped = true;
    }
    operation
}

/// Requires that the first written key has no row.
fn if_absent(mut operation: Operation) -> Operation {
    writes_of(&mut operation).absent = vec![0];
    operation
}

//! Tests what reads with terms lock (R8, X21).

use crate::server::{Config, Effects, Manager, Origin, Replicated, RequestId, Scan};
use proto::claim::Claim;
use proto::command::PrepareRecord;
use proto::keys::{Row, Span, Write};
use proto::operation::{Operation, Read, Selection};
use proto::ranges::RangeRead;
use proto::request::{Age, Found, ReadAt, ReplyBody};
use proto::{Ballot, Error, GroupId, Key, KeyRange, NodeId, Page, TxnId};
use std::collections::BTreeSet;
use truetime::{Interval, Timestamp};

const TXN: TxnId = TxnId { client: 1, seq: 1 };
const BALLOT: Ballot = Ballot { round: 1, node: NodeId(1) };

fn ms(ms: u64) -> Timestamp {
    Timestamp::from_micros(1_000_000 + ms * 1_000)
}

fn now(at_ms: u64) -> Interval {
    Interval::new(ms(at_ms), ms(at_ms + 1))
}

fn range(start: &'static str, end: &'static str) -> KeyRange {
    KeyRange { start: start.into(), end: end.into() }
}

fn page(keys: &[&'static str], resume: Option<&'static str>) -> Page {
    let row = |key| Row { key, value: Key::new(), written: ms(0) };
    Page {
        rows: keys.iter().copied().map(Key::from).map(row).collect(),
        resume: resume.map(Key::from),
    }
}

/// A read of two rows from three ranges.
fn two_rows(is_backward: bool, locks_page: bool) -> RangeRead {
    let ranges = vec![range("b", "d"), range("f", "k"), range("m", "")];
    RangeRead { is_backward, locks_page, ..RangeRead::new(ranges, 2) }
}

struct Leader {
    manager: Manager,
    out: Effects,
}

impl Leader {
    fn new() -> Leader {
        Leader::of(Manager::new(GroupId(2), Config::default(), Replicated::default()))
    }

    fn of(mut manager: Manager) -> Leader {
        manager.lead(BALLOT, ms(0), ms(60_000));
        Leader { manager, out: Effects::default() }
    }

    /// Sends a read, and returns the scan that it starts, if any.
    fn ask(&mut self, id: u64, read: &RangeRead) -> Option<Scan> {
        let what = Selection::ranges(read.clone()).unwrap();
        let age = Age { start: ms(0), first: TXN };
        let body = Operation::Read(Read {
            detail: Default::default(),
            txn: TXN,
            age,
            holds_locks: false,
            claim: Claim::SHARED,
            what,
            manner: Default::default(),
        });
        self.manager.call(now(1), RequestId(id), (None, ms(1_000)), body, &mut self.out);
        self.manager.take_scans().pop()
    }

    /// Like [`ask`](Self::ask), for a read at a timestamp.
    fn snapshot(&mut self, read: &RangeRead) -> Option<Scan> {
        let what = Selection::ranges(read.clone()).unwrap();
        let body = Operation::Snapshot { at: ReadAt::Exactly(ms(1)), what };
        self.manager.call(now(1), RequestId(9), (None, ms(1_000)), body, &mut self.out);
        self.manager.take_scans().pop()
    }

    /// Passes the result of a scan to the manager, and returns the next scan, if any.
    fn finish(&mut self, scan: &Scan, page: Page) -> Option<Scan> {
        self.manager.read_done(now(2), scan.tag, Found::Page(page), &mut self.out);
        self.manager.take_scans().pop()
    }

    fn locked(&self) -> Vec<Span> {
        let leading = self.manager.leading.as_ref();
        leading.map_or(Vec::new(), |leading| leading.locks.spans_besides(TXN, &BTreeSet::new()))
    }
}

fn spans(ranges: &[KeyRange]) -> Vec<Span> {
    ranges.iter().cloned().map(Span::Range).collect()
}

#[test]
fn each_range_is_locked_but_no_gap() {
    let mut leader = Leader::new();
    let read = two_rows(true, false);
    assert_eq!(leader.ask(1, &read).unwrap().read, read);
    assert_eq!(leader.locked(), spans(&read.ranges));
}

#[test]
fn the_group_must_hold_each_range() {
    let config = Config { origin: Origin::Layout, ..Config::default() };
    let mut root = Leader::of(Manager::new(GroupId::ROOT, config, Replicated::default()));
    let held = KeyRange::prefix(&proto::layout::ROOT_PREFIX);
    let read = two_rows(true, false).of(vec![held.clone(), range("m", "n")]);
    assert_eq!((root.ask(1, &read), root.snapshot(&read)), (None, None));
    let moved =
        root.out.reply.iter().filter(|(_, reply)| matches!(reply, Err(Error::Moved { .. })));
    assert_eq!(moved.count(), 2);
    assert!(root.snapshot(&read.of(vec![held])).is_some());
}

#[test]
fn a_snapshot_waits_for_a_prepared_write_in_a_range_but_not_in_a_gap() {
    for (key, waits) in [("c", true), ("e", false), ("x", true)] {
        let record = PrepareRecord {
            txn: TXN,
            age: Age::default(),
            coordinator: GroupId(1),
            timestamp: ms(0),
            writes: vec![Write { key: key.into(), value: None }],
            reads: Vec::new(),
            handover: None,
        };
        let replicated = Replicated { prepared: [(TXN, record)].into(), ..Replicated::default() };
        let mut leader = Leader::of(Manager::new(GroupId(2), Config::default(), replicated));
        assert_eq!(leader.snapshot(&two_rows(false, false)).is_none(), waits, "{key}");
        assert_eq!(leader.out.reply, []);
    }
}

#[test]
fn a_full_page_locks_through_its_last_row() {
    let all = two_rows(false, true).ranges;
    let to_g = vec![range("b", "d"), range("f", "g\0")];
    for (is_backward, probed, locked, until) in [
        (false, page(&["c", "g"], Some("j")), to_g.clone(), Some("g\0")),
        (false, page(&["c", "g"], None), to_g.clone(), Some("g\0")),
        (false, page(&["g"], Some("j")), to_g, Some("g\0")), // full by its bytes
        (false, page(&["g"], None), all.clone(), None),
        (true, page(&["x", "g"], None), vec![range("g", "k"), range("m", "")], Some("g")),
        (true, page(&["x", "b"], None), all.clone(), None),
        (true, page(&[], None), all, None),
    ] {
        let mut leader = Leader::new();
        let probe = leader.ask(1, &two_rows(is_backward, true)).unwrap();
        assert_eq!(leader.locked(), []);
        let scan = leader.finish(&probe, probed).unwrap();
        assert_eq!(leader.locked(), spans(&locked));
        assert_eq!((&scan.read.ranges, &scan.until), (&locked, &until.map(Key::from)));
        assert!(leader.out.reply.is_empty(), "the probe was returned");
        assert_eq!(leader.finish(&scan, page(&["f"], until)), None);
        let found = Found::Page(page(&["f"], until));
        let reply = ReplyBody::Read { found, ahead: Timestamp::MIN };
        assert_eq!(leader.out.reply, [(RequestId(1), Ok(reply))]);
    }
}

#[test]
fn a_read_that_ends_during_its_probe_takes_no_locks() {
    let rollback: fn(&mut Leader) = |leader| {
        let body = Operation::Rollback { txn: TXN };
        leader.manager.call(now(1), RequestId(2), (None, ms(1_000)), body, &mut leader.out);
    };
    let deadline = |leader: &mut Leader| leader.manager.tick(now(1_001), &mut leader.out);
    let new_ballot = |leader: &mut Leader| {
        leader.manager.follow(&mut leader.out);
        leader.manager.lead(Ballot { round: 2, ..BALLOT }, ms(1), ms(60_000));
    };
    for end in [rollback, deadline, new_ballot] {
        let mut leader = Leader::new();
        let probe = leader.ask(1, &two_rows(false, true)).unwrap();
        end(&mut leader);
        assert_eq!(leader.finish(&probe, page(&[], None)), None);
        assert_eq!(leader.locked(), []);
        leader.out.reply.retain(|(id, _)| *id == RequestId(1));
        assert!(matches!(leader.out.reply[..], [(_, Err(_))]), "{:?}", leader.out.reply);
    }
}

#[test]
fn only_a_retry_with_the_same_terms_replaces_a_read() {
    let mut leader = Leader::new();
    assert!(leader.ask(1, &two_rows(false, true)).is_some());
    assert!(leader.ask(2, &two_rows(true, true)).is_some());
    assert_eq!(leader.ask(3, &two_rows(false, true)), None);
    assert!(matches!(leader.out.reply[..], [(RequestId(1), Err(Error::DeadlineExceeded(_)))]));
}

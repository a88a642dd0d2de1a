#[path = "../../../tests/levels/samples.rs"]
mod samples;

use super::*;
use crate::claim::Columns;
use crate::filter::Test;
use crate::keys::{Key, Write};
use crate::reduction;
use crate::request::{LockMode, ReadAt};
use crate::stamp::Stamps;
use proptest::prelude::*;
use truetime::Timestamp;

fn request(body: Body) -> Request {
    let deadline = Timestamp::from_micros(7);
    Request { group: GroupId(3), generation: 2, ballot: None, deadline, body }
}

fn read() -> Body {
    let what =
        ReadSet::Range { range: KeyRange { start: "a".into(), end: "b".into() }, max_rows: 5 };
    locking(what)
}

fn locking(what: ReadSet) -> Body {
    let (txn, age) = (TxnId::default(), Age::default());
    Body::Read { txn, age, holds_locks: false, mode: LockMode::Shared, what }
}

fn commit() -> Body {
    let (txn, age) = (TxnId::default(), Age::default());
    let writes = vec![Write { key: "a".into(), value: None }];
    Body::Commit { txn, age, holds_locks: false, writes, participants: Vec::new(), before: None }
}

fn reader() -> Term {
    Term::Claim(Claim::reader(1, Columns::NONE))
}

fn changes(writes: Vec<u32>) -> Term {
    Term::Changes(vec![Change { path: 1, columns: Columns::ALL, writes }])
}

fn decoded(body: Body, terms: Vec<Term>) -> Result<Call, Error> {
    Call::decode(&Message::new(request(body), terms).encode()).expect("a message")
}

#[test]
fn a_call_keeps_the_bytes_of_its_message() {
    let txn = TxnId::default();
    let stamps = || vec![Stamps { write: 0, places: vec![0] }];
    let more = Term::MoreRanges(vec![KeyRange { start: "c".into(), end: "d".into() }]);
    let prepare = Body::Prepare {
        txn,
        age: Age::default(),
        holds_locks: true,
        coordinator: GroupId(1),
        writes: Vec::new(),
        handover: None,
    };
    let size = ReadSet::Size(KeyRange::all());
    for (body, terms) in [
        (Body::Status, vec![]),
        (read(), vec![]),
        (read(), vec![Term::LockPage, Term::Backward, more, reader()]),
        (Body::Snapshot { at: ReadAt::Exactly(Timestamp::MIN), what: size }, vec![]),
        (commit(), vec![]),
        (commit().with_stamps(Vec::new()), vec![]),
        (commit().with_stamps(stamps()).with_absent(vec![0]), vec![changes(vec![0])]),
        (prepare.clone(), vec![]),
        (prepare.clone().with_stamps(stamps()), vec![]),
        (prepare.with_absent(vec![0]), vec![]),
        (Body::KeepAlive { txn }, vec![Term::Idle]),
        (Body::Resolve { txn }, vec![Term::Cancel]),
        (Body::Locks(KeyRange::all()), vec![]),
        (Body::Locks(KeyRange::all()), vec![Term::ListClaims]),
        (Body::Retain(COLLECT), vec![]),
    ] {
        let message = Message::new(request(body.clone()), terms.clone());
        let call = decoded(body, terms).expect("the terms fit");
        assert_eq!(call.into_message().encoded(), message.encode());
    }
}

#[test]
fn operations_without_a_request_of_their_own_decode_as_themselves() {
    assert_eq!(Operation::from(Body::Retain(COLLECT)), Operation::Collect);
    let bytes = codec::encode(&NodeOperation::Readiness.into_message());
    assert_eq!(NodeOperation::decode(&bytes), Ok(NodeOperation::Readiness));
    let readiness = Readiness { shortcomings: vec!["one".into(), "two".into()] };
    assert_eq!(Readiness::from_message(Ok(readiness.clone().into_message())), Ok(readiness));
}

#[test]
fn a_veto_has_the_bytes_of_a_prepare_under_no_ballot() {
    let (txn, age, coordinator) = (TxnId::default(), Age::default(), GroupId(2));
    let (writes, handover) = (Vec::new(), None);
    let body = Body::Prepare { txn, age, holds_locks: true, coordinator, writes, handover };
    let bytes =
        codec::encode(&Request { ballot: Some(Ballot::default()), ..request(body.clone()) });
    let veto = Call::decode(&bytes).unwrap().unwrap();
    assert_eq!(veto.operation, Operation::Veto { txn, age, coordinator });
    assert_eq!(veto.into_message().encoded(), bytes);
    assert!(matches!(decoded(body, Vec::new()).unwrap().operation, Operation::Prepare(_)));
}

#[test]
fn an_unknown_term_is_reported_as_newer() {
    let bytes = Message::new(request(read()), vec![Term::Backward]).encode();
    let unknown_term = [&bytes[..bytes.len() - 1], &[99]].concat();
    assert!(Call::decode(&unknown_term).unwrap_err().is_newer());
}

#[test]
fn requests_and_terms_keep_their_bytes() {
    let mut words = samples::Words::of(&[
        include_str!("../../../tests/levels/1/words/requests.txt"),
        include_str!("../../../tests/levels/3/words/requests.txt"),
        include_str!("../../../tests/levels/4/words/requests.txt"),
        include_str!("../../../tests/levels/5/words/requests.txt"),
        include_str!("../../../tests/levels/6/requests.txt"),
        include_str!("../../../tests/levels/7/requests.txt"),
        include_str!("../../../tests/levels/8/requests.txt"),
    ]);
    words.check::<Request>("Request");
    words.check::<Term>("Term");
    words.end();
}

#[test]
fn a_term_must_fit_its_body() {
    let fits = |body, terms| {
        let call = decoded(body, terms);
        call.is_ok_and(|call| call.operation.writes().is_none_or(|writes| writes.check().is_ok()))
    };
    assert!(fits(read(), vec![reader()]) && fits(commit(), vec![changes(vec![0])]));
    assert!(!fits(read(), vec![reader(), reader()]));
    assert!(!fits(read(), vec![Term::Backward, Term::Backward]));
    assert!(!fits(read(), vec![Term::Claim(Claim::EXCLUSIVE)]));
    assert!(!fits(read(), vec![Term::Claim(Claim::APPEND)]));
    assert!(!fits(read(), vec![Term::MoreRanges(vec![KeyRange::all()])]));
    assert!(!fits(read(), vec![Term::Idle]) && !fits(commit(), vec![Term::Cancel]));
    assert!(!fits(Body::Status, vec![Term::Backward]));
    assert!(!fits(commit(), vec![changes(vec![1])]) && !fits(commit(), vec![changes(vec![0, 0])]));
}

#[test]
fn terms_of_ranges_that_do_not_fit_are_refused() {
    let range =
        |start: &'static str, end: &'static str| KeyRange { start: start.into(), end: end.into() };
    let first = |max_rows| ReadSet::Range { range: range("b", "d"), max_rows };
    let more = |ranges: &[KeyRange]| vec![Term::MoreRanges(ranges.to_vec())];
    let snapshot = Body::Snapshot { at: ReadAt::Exactly(Timestamp::MIN), what: first(1) };
    let key = |n: usize| Key::from(format!("e{n:04}"));
    let many: Vec<KeyRange> =
        (0..=RANGES_MAX).map(|n| KeyRange { start: key(n), end: key(n + 1) }).collect();
    assert!(decoded(locking(first(1)), more(&many[1..])).is_ok());
    for (body, terms) in [
        (Body::Status, vec![Term::Backward]),
        (Body::SafeTime { what: first(1) }, vec![Term::Backward]),
        (snapshot.clone(), vec![Term::Filter(Filter::default())]),
        (locking(first(1)), vec![Term::Filter(Filter::new([(1, Test::Between(0, 0))]))]),
        (snapshot, vec![Term::LockPage]),
        (locking(ReadSet::Keys(Vec::new())), vec![Term::LockPage]),
        (locking(first(0)), vec![Term::LockPage]),
        (locking(first(1)), vec![Term::Backward, Term::Backward]),
        (locking(first(1)), more(&[])),
        (locking(first(1)), more(&[range("c", "e")])),
        (locking(first(1)), more(&[range("f", "e")])),
        (locking(first(1)), more(&[range("e", ""), range("f", "g")])),
        (locking(first(1)), more(&many)),
    ] {
        let refused = decoded(body.clone(), terms.clone());
        assert!(matches!(refused, Err(Error::InvalidArgument(_))), "{body:?} {terms:?}");
    }
}

proptest! {
    #[test]
    fn arbitrary_terms_never_panic(terms in proptest::collection::vec(any::<u8>(), 0..40)) {
        let _ = Call::decode(&[codec::encode_as(2, &request(read())), terms].concat());
    }
}

#[test]
fn a_reduction_and_a_substring_need_a_snapshot() {
    let what = ReadSet::Range { range: KeyRange::all(), max_rows: 5 };
    let snapshot = || Body::Snapshot { at: ReadAt::Exactly(Timestamp::MIN), what: what.clone() };
    let reduced = |field| {
        let fold = Some(reduction::Fold::First { order: vec![(field, true)], rows: 1 });
        Term::Reduction(Arc::new(Reduction { shape: Vec::new(), columns: vec![4], fold }))
    };
    for term in [reduced(0), Term::Filter(Filter::new([(1, Test::Contains("a".into()))]))] {
        assert!(decoded(snapshot(), vec![term.clone()]).is_ok());
        assert!(decoded(read(), vec![term]).is_err());
    }
    assert!(decoded(snapshot(), vec![reduced(1)]).is_err(), "the field does not exist");
}

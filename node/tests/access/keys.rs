//! Requests at the native listener that no client of ours would send (U11).

use crate::listeners::{Answer, is_refusal};
use crate::matrix::{ADMIN, Findings, MONITORS, OWNERS, READERS, USERS};
use crate::universe::{PATIENCE, Universe};
use bytes::Bytes;
use proto::control::ControlRequest;
use proto::keys::{Write, prefix_end};
use proto::locking::Detail;
use proto::operation::{Call, Commit, Manner, Operation, Read};
use proto::request::{Age, LockMode, Members, ReadSet};
use proto::{GroupId, KeyRange, NodeId, TxnId, root_rows};
use rpc::{CallError, Connections, Faults, Target};
use std::sync::Arc;
use truetime::Timestamp;

/// A connection to one node, with a caller's certificate.
pub struct Line(Connections, Target);

impl Line {
    pub fn new(universe: &Universe, name: &str, node: u32) -> Line {
        let faults = Arc::new(Faults::new(1));
        let to = Target::address(format!("127.0.0.1:{}", universe.ports(node).native));
        Line(Connections::new(universe.authority.security(name), faults, 1), to)
    }

    pub async fn control(&self, request: &ControlRequest) -> Result<(), CallError> {
        self.0.control(&self.1, request, PATIENCE).await.map(drop)
    }

    /// The group does not exist, so a request that passes the listener changes nothing.
    async fn ask(&self, body: Operation) -> Result<(), CallError> {
        let (group, deadline) = (GroupId(99), Timestamp::default());
        let call =
            Call { group, generation: 0, ballot: None, deadline, onward: None, operation: body };
        self.0.call_group(&self.1, call, PATIENCE).await.map(drop)
    }
}

/// Whether a request has passed the listener. It may have failed afterwards.
pub fn passed(result: Result<(), CallError>) -> Answer {
    match result {
        Err(CallError::Refused(error)) if is_refusal(&error.to_string()) => Answer::Refused,
        Ok(()) | Err(CallError::Refused(_)) => Answer::Allowed,
        Err(error) => Answer::Failed(error.to_string()),
    }
}

fn requests(shop: &[u8]) -> Vec<(&'static str, Operation, &'static [&'static str])> {
    let (txn, age, holds_locks) = (TxnId::default(), Age::default(), false);
    let whole = KeyRange::prefix(shop);
    let row = Bytes::from([shop, b"row"].concat());
    let user = root_rows::key(root_rows::USER, b"admin");
    let map = root_rows::key(root_rows::NODE, b"");
    let read = |what| Operation::SafeTime { what };
    let get = |keys: &[&Bytes]| ReadSet::Keys(keys.iter().copied().cloned().collect());
    let scan = |start: &Bytes, end: Bytes| {
        read(ReadSet::Range { range: KeyRange { start: start.clone(), end }, max_rows: 1 })
    };
    let commit = |keys: &[&Bytes]| {
        let writes: Vec<Write> =
            keys.iter().map(|key| Write { key: (*key).clone(), value: None }).collect();
        Operation::Commit(Commit {
            txn,
            age,
            holds_locks,
            writes: writes.into(),
            participants: Vec::new(),
            before: None,
            is_stamped: false,
            yields: false,
        })
    };
    let lock = |what: ReadSet| {
        Operation::Read(Read {
            txn,
            age,
            holds_locks,
            claim: LockMode::Shared.into(),
            what: what.into(),
            manner: Manner::Wounding,
            detail: Detail::default(),
        })
    };
    vec![
        ("read a row", read(get(&[&row])), READERS),
        ("scan the database", scan(&whole.start, whole.end.clone()), READERS),
        ("list its locks", Operation::Locks { range: whole.clone(), lists_claims: false }, READERS),
        ("lock a row", lock(get(&[&row])), OWNERS),
        ("write a row", commit(&[&row]), OWNERS),
        ("scan past its end", scan(&row, prefix_end(&whole.end)), ADMIN),
        ("scan to the last key", scan(&row, KeyRange::all().end), ADMIN),
        ("read the map", read(get(&[&map])), USERS),
        ("scan from the map on", scan(&map, whole.end.clone()), ADMIN),
        ("lock the map", lock(get(&[&map])), ADMIN),
        ("write the map", commit(&[&map]), ADMIN),
        ("read a row and a user", read(get(&[&row, &user])), ADMIN),
        ("write a row and a user", commit(&[&row, &user]), ADMIN),
        ("ask for a copy", Operation::Copied(whole), ADMIN),
        ("change the members", Operation::Members(Members::default()), ADMIN),
        ("move the leader", Operation::Transfer { to: NodeId(1) }, ADMIN),
        ("ask for the status", Operation::Status, USERS),
    ]
}

pub async fn findings(universe: &Universe) -> Findings {
    let cluster = universe.connect("admin").await.expect("an administrator connects");
    let shop = cluster.open_database("shop").await.expect("it exists").prefix();
    Findings::of_all(async |name| {
        let (mut findings, line) = (Findings::default(), Line::new(universe, name, 1));
        for (what, body, allowed) in requests(shop.as_bytes()) {
            findings.expect(name, what, allowed, passed(line.ask(body).await));
        }
        for (request, allowed) in [
            (ControlRequest::Map, USERS),
            (ControlRequest::Groups, MONITORS),
            (ControlRequest::Hot, MONITORS),
            (ControlRequest::Pause(false), ADMIN),
            (ControlRequest::Drain { node: NodeId(9), on: true }, ADMIN),
            (ControlRequest::Decommission { node: NodeId(9), on: true }, ADMIN),
        ] {
            let found = passed(line.control(&request).await);
            findings.expect(name, &format!("{request:?}"), allowed, found);
        }
        findings
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_and_orders_at_the_native_listener() {
    let universe = Universe::with_shop().await;
    findings(&universe).await.check(&universe, "native").await;
    universe.close().await;
}

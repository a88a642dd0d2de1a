//! Values that contain the commit timestamp (C3). They require universe level 3, and every replica
//! stores the same value, even after restarts and snapshots.

use crate::cluster::Cluster;
use proto::keys::Write;
use proto::operation::{Operation, Prepare};
use proto::peer::{PeerBody, PeerMessage};
use proto::request::{Age, Outcome, ReplyBody};
use proto::stamp::Stamps;
use proto::{GroupId, Key, NodeId, TxnId};
use spanserver::storage::Engine;
use spanserver::{Input, Message, Settings};
use truetime::Timestamp;

const G: GroupId = GroupId(1);
/// A coordinator that never answers.
const AWAY: GroupId = GroupId(99);
const TXN: TxnId = TxnId { client: 9, seq: 1 };

fn prepare(c: &Cluster) -> Operation {
    let write = Write { key: Key::from_static(b"k"), value: Some(vec![b'.'; 8].into()) };
    let stamps = vec![Stamps { write: 0, places: vec![0] }];
    let writes = proto::operation::Writes { stamps, ..vec![write].into() };
    Operation::Prepare(Prepare {
        txn: TXN,
        age: Age { start: c.now().latest(), first: TXN },
        holds_locks: false,
        coordinator: AWAY,
        writes,
        handover: None,
    })
}

/// The number of stamped transactions that are prepared at a server.
fn stamped(c: &Cluster, node: NodeId) -> usize {
    let (_, group) = c.servers[&node].groups().find(|(id, _)| *id == G).expect("it has the group");
    group.manager().replicated().stamps.len()
}

#[test]
fn every_replica_stores_the_commit_timestamp() {
    let limits = paxos::Limits { log_slots: 4, ..paxos::Limits::default() };
    let mut c = Cluster::with(Settings { seed: 7, limits, ..Settings::default() });
    c.pass(2_000);
    let (follower, _) = c.follower_and_leader(G);
    c.cut_off.insert(follower);
    let prepared = c.ask_leader(G, prepare(&c));
    c.pass(300);
    let answer = c.answers.get(&prepared);
    assert!(matches!(answer, Some(Ok(reply)) if reply.body == ReplyBody::Done), "{answer:?}");
    for round in 0..30 {
        c.write(G, "other", &round.to_string());
        c.pass(200);
    }
    assert_eq!(stamped(&c, follower), 0);
    c.cut_off.clear();
    let snapshot = (0..5_000).any(|_| {
        c.pass(1);
        c.chunk_on_its_way(follower)
    });
    assert!(snapshot, "its log is too short");
    c.pass(3_000);
    assert_eq!(c.nodes().iter().map(|node| stamped(&c, *node)).sum::<usize>(), 3);
    c.start_again();
    c.pass(3_000);
    assert_eq!(c.nodes().iter().map(|node| stamped(&c, *node)).sum::<usize>(), 3);

    let at = c.now().latest();
    let leader = c.leader(G).expect("the group has a leader");
    let body = PeerBody::Decided(Outcome::Committed(at));
    let message = Message::Txn(PeerMessage { from: AWAY, to: G, txn: TXN, body });
    c.step(leader, vec![Input::Envelope(leader, message.into())]);
    c.pass(1_000);
    for node in c.nodes() {
        let stored = c.engines[&node].get(G, &Key::from_static(b"k"), Timestamp::MAX);
        let value = Key::copy_from_slice(&at.micros().to_le_bytes());
        assert_eq!(stored.expect("memory reads"), Some((at, value)), "{node}");
        assert_eq!(stamped(&c, node), 0);
    }
}

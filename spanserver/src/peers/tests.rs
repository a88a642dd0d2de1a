use super::*;
use crate::storage::{Durability, Memory};
use truetime::Timestamp;

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);

struct Node {
    id: NodeId,
    disk: Memory,
    peers: Peers,
    ahead_us: u64,
    keeps_clock: bool,
}

impl Node {
    fn start(id: NodeId, disk: Memory, run: u32) -> Node {
        let mut peers = Peers::recover(&disk, run).unwrap();
        peers.set_others([N1, N2, N3].into_iter().filter(|node| *node != id).collect());
        Node { id, disk, peers, ahead_us: 0, keeps_clock: false }
    }

    fn vitals(&self, now_us: u64) -> Vitals {
        let at = |us| Timestamp::from_micros(self.ahead_us + us);
        let clock = Some(Interval::new(at(now_us - 5), at(now_us + 5)));
        Vitals {
            synced: self.disk.synced(),
            clock,
            keeps_clock: self.keeps_clock,
            is_full: false,
            is_starved: false,
            is_exhausted: false,
        }
    }

    /// Calls a node. The call and its answer take these times.
    fn call(&mut self, to: &mut Node, there_us: u64, back_us: u64) {
        let before = self.vitals(1_000);
        to.peers.called(to.id, self.id, &self.peers.probe(to.id, before));
        let answer = to.peers.probe(self.id, to.vitals(1_000 + there_us));
        self.peers.answered(to.id, before, &answer, self.vitals(1_000 + there_us + back_us));
        for node in [self, to] {
            node.disk.write(&node.peers.take_writes(), Durability::Synced).unwrap();
        }
    }

    fn admits(&self, other: &Node) -> bool {
        self.peers.admits(other.id, Some(other.peers.run()))
    }
}

fn three() -> [Node; 3] {
    [N1, N2, N3].map(|id| Node::start(id, Memory::new(), id.0))
}

fn all_call(nodes: &mut [Node; 3]) {
    for pair in [[0, 1], [0, 2], [1, 0], [1, 2], [2, 0], [2, 1]] {
        let [from, to] = nodes.get_disjoint_mut(pair).unwrap();
        from.call(to, 10, 10);
    }
}

#[test]
fn a_node_compares_before_it_serves_and_no_delay_is_a_contradiction() {
    let [mut a, mut b, _] = three();
    assert_eq!(a.peers.doubt().unwrap().0, Status::Unsynchronized);
    assert!(!a.admits(&b) && a.peers.admits(N2, None));
    a.peers.failed(N3);
    for (there_us, back_us) in [(0, 0), (9_000_000, 0), (0, 9_000_000)] {
        a.call(&mut b, there_us, back_us);
        assert!(a.peers.doubt().is_none() && a.admits(&b));
    }
}

#[test]
fn only_the_clock_that_contradicts_a_majority_loses_its_bound() {
    let mut nodes = three();
    all_call(&mut nodes);
    assert!(nodes.iter_mut().all(|node| node.peers.doubt().is_none()));
    nodes[1].ahead_us = 5_000_000;
    all_call(&mut nodes);
    let doubts = nodes.each_mut().map(|node| node.peers.doubt().map(|(_, reason)| reason));
    assert_eq!(doubts, [None, Some("it contradicts the clocks of n1, n3".into()), None]);
    assert!(!nodes[0].admits(&nodes[1]) && nodes[0].admits(&nodes[2]));
    assert_eq!(nodes[0].peers.contradictions(), [(N2, 4_999_980, true)]);

    nodes[1].keeps_clock = true;
    all_call(&mut nodes);
    assert!(nodes[1].peers.doubt().is_none() && nodes[0].admits(&nodes[1]));
    assert_eq!(nodes[1].peers.contradictions().len(), 2);
}

#[test]
fn a_stopped_node_does_not_vouch_for_a_clock() {
    let (mut nodes, mut fourth) = (three(), Node::start(NodeId(4), Memory::new(), 4));
    nodes[0].peers.set_others([N2, N3, fourth.id].into());
    all_call(&mut nodes);
    nodes[0].call(&mut fourth, 10, 10);
    assert!(nodes[0].peers.doubt().is_none());
    nodes[0].peers.failed(fourth.id);
    nodes[0].ahead_us = 5_000_000;
    all_call(&mut nodes);
    assert_eq!(nodes[0].peers.doubt().unwrap().0, Status::Broken);
}

#[test]
fn a_clock_that_regains_its_bound_is_compared_again() {
    let mut nodes = three();
    all_call(&mut nodes);
    let [mut a, mut b, mut c] = nodes;
    assert!(a.peers.doubt().is_none());
    a.peers.answered(N2, Vitals::default(), &b.peers.probe(N1, b.vitals(9)), Vitals::default());
    for peer in [&mut b, &mut c] {
        assert_eq!(a.peers.doubt().unwrap().0, Status::Unsynchronized);
        a.call(peer, 10, 10);
    }
    assert!(a.peers.doubt().is_none());
}

#[test]
fn a_starting_node_yields_to_the_only_peer_that_answers() {
    let mut nodes = three();
    all_call(&mut nodes);
    let [mut a, b, _] = nodes;
    assert!(a.peers.doubt().is_none());
    let mut b = Node { ahead_us: 1_000, ..Node::start(N2, b.disk, 22) };
    b.peers.failed(N3);
    b.call(&mut a, 10, 10);
    a.peers.failed(N3);
    a.call(&mut b, 10, 10);
    assert!(b.peers.doubt().is_some() && a.peers.doubt().is_none());
}

#[test]
fn an_old_disk_is_refused_for_ever_and_a_restart_is_not() {
    let mut nodes = three();
    all_call(&mut nodes);
    let [a, b, _] = nodes;
    let mut a = Node::start(N1, a.disk, 11);
    let mut b = Node::start(N2, b.disk, 22);
    a.call(&mut b, 10, 10);
    assert!(a.admits(&b) && b.peers.witness().is_none());

    let mut old = Node::start(N2, Memory::new(), 23);
    assert!(!a.admits(&old));
    old.call(&mut a, 10, 10);
    assert_eq!((old.peers.witness(), a.peers.rolled_back()), (Some(N1), vec![N2]));
    assert!(!old.peers.admits(N3, None));
    assert_eq!(Node::start(N2, old.disk, 24).peers.witness(), Some(N1));
}

#[test]
fn a_port_is_closed_if_most_peers_hear_the_node_but_cannot_call_it() {
    let [mut a, mut b, mut c] = three();
    for round in 1..=CLOSED_AFTER {
        assert!(!b.peers.is_closed(), "round {round}");
        for peer in [&mut a, &mut c] {
            peer.peers.failed(N2);
            b.call(peer, 10, 10);
        }
    }
    assert!(b.peers.is_closed() && !a.peers.is_closed());
    assert!(a.admits(&b), "it takes the comparison of the node that it cannot call");
    a.call(&mut b, 10, 10);
    b.call(&mut a, 10, 10);
    assert!(!b.peers.is_closed());
}

#[test]
fn the_stored_forms_do_not_change() {
    let disk = Memory::new();
    let put = |key: &[u8], value: &[u8]| WriteOp::PutMeta { key: key.into(), value: value.into() };
    let stored = [put(b"w\0\0\0\x02", &[1, 2, 7, 0xac, 2]), put(b"x\0\0\0\0", &[1, 3])];
    assert_eq!([meta::seen_op(N2, Seen { run: 7, synced: 300 }), meta::witness_op(N3)], stored);
    disk.write(&stored, Durability::Synced).unwrap();
    let peers = Peers::recover(&disk, 1).unwrap();
    assert_eq!(peers.probe(N2, Vitals::default()).seen, Some(Seen { run: 7, synced: 300 }));
    assert_eq!(peers.witness(), Some(N3));
}

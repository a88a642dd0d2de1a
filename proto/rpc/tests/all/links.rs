//! Links between real servers on loopback.

use crate::streams::{first, open, open_stream};
use crate::support::frames::{BATCH, REFUSAL};
use crate::support::{Node, Plan, hello, linked, log, number, numbered, until};
use bytes::Bytes;
use prost::Message;
use proto::NodeId;
use proto::control::LinkFault;
use rpc::links::QueueLimits;
use rpc::wire::{self, Frame};
use rpc::{Hello, Versions};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tracing::Level;

#[tokio::test(flavor = "multi_thread")]
async fn messages_flow_both_ways_in_order() {
    const COUNT: u64 = 2_000;
    let nodes = linked(vec![Plan::new(1), Plan::new(2), Plan::new(3)]).await;
    for number in 0..COUNT {
        for (from, to) in pairs(&nodes) {
            assert!(from.links.send(to.node, numbered(number)));
        }
    }
    for (from, to) in pairs(&nodes) {
        until("all messages", || to.seen.count(from.node.0) == COUNT as usize).await;
        assert!(to.seen.from(from.node.0).iter().map(number).eq(0..COUNT));
        let there = from.report(to.node.0);
        let here = to.report(from.node.0);
        assert_eq!((there.sent, here.received, there.dropped), (COUNT, COUNT, 0));
        assert_eq!((there.connects, here.connects), (1, 1), "one link for both directions");
    }
    for node in nodes {
        node.stop().await;
    }
}

fn pairs(nodes: &[Node]) -> impl Iterator<Item = (&Node, &Node)> {
    let all = nodes.iter().flat_map(|from| nodes.iter().map(move |to| (from, to)));
    all.filter(|(from, to)| from.node != to.node)
}

#[tokio::test(flavor = "multi_thread")]
async fn large_messages_arrive_whole() {
    let nodes = linked(vec![Plan::new(1), Plan::new(2)]).await;
    let large: Bytes = (0..40_u32 << 20).map(|i| (i ^ (i >> 8)) as u8).collect::<Vec<_>>().into();
    assert!(nodes[0].links.send(NodeId(2), large.clone()));
    until("the large one", || nodes[1].seen.count(1) == 1).await;
    assert!(nodes[1].seen.from(1)[0] == large);
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_link_messages_are_dropped_and_counted() {
    let node = Node::start(Plan::new(2)).await;
    assert!(!node.links.send(NodeId(9), numbered(0)), "an unknown node");
    node.links.set_peers(BTreeMap::from([(NodeId(3), String::new())]));
    assert!(!node.links.send(NodeId(3), numbered(0)), "it has not dialled this node yet");
    assert_eq!(node.report(3).dropped, 1);
    assert!(!node.links.send(NodeId(2), numbered(0)), "a node has no link to itself");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_comes_back_after_a_restart() {
    let mut nodes = linked(vec![Plan::new(1), Plan::new(2)]).await;
    let two = nodes.pop().expect("two nodes");
    // The dialled node restarts at the same address.
    let one = nodes.pop().expect("two nodes");
    let address = one.server.address();
    one.stop().await;
    until("the end", || !two.is_linked(1)).await;
    let one = Node::start(Plan::new(1).listen(address)).await;
    until("the second link", || two.is_linked(1) && one.is_linked(2)).await;
    assert!(one.links.send(NodeId(2), numbered(1)) && two.links.send(NodeId(1), numbered(2)));
    until("messages", || one.seen.count(2) == 1 && two.seen.count(1) == 1).await;
    assert_eq!(two.report(1).connects, 2);
    // The dialled node restarts again, this time at a new address, and the dialling node is told
    // that address.
    one.stop().await;
    let one = Node::start(Plan::new(1)).await;
    two.knows(&[&one]);
    until("the third link", || two.is_linked(1) && one.is_linked(2)).await;
    // The dialling node restarts.
    two.stop().await;
    until("the end", || !one.is_linked(2)).await;
    let two = Node::start(Plan::new(2)).await;
    two.knows(&[&one]);
    until("the fourth link", || two.is_linked(1) && one.is_linked(2)).await;
    assert_eq!(one.report(2).connects, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broken_connection_is_noticed_at_both_ends() {
    let mut nodes = linked(vec![Plan::new(1), Plan::new(2)]).await;
    let two = nodes.pop().expect("two nodes");
    let one = nodes.pop().expect("two nodes");
    // Simulate a killed process: the server stops without closing its links.
    let one_links = one.links;
    let server = one.server;
    drop(server);
    until("both ends", || !two.is_linked(1) && !one_links.report()[&NodeId(2)].connected).await;
    assert_ne!(two.report(1).error, "");
}

/// Both nodes detect a network outage, even though the connections stay open and only the traffic
/// stops.
#[tokio::test(flavor = "multi_thread")]
async fn silence_is_noticed_at_both_ends() {
    let one = Node::start(Plan::new(1)).await;
    let two = Node::start(Plan::new(2)).await;
    let wire = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let at = wire.local_addr().expect("bound").to_string();
    let moving = watch::Sender::new(true);
    let end = one.address();
    let still = moving.subscribe();
    tokio::spawn(async move {
        loop {
            let (mut near, _) = wire.accept().await.expect("a connection");
            let mut far = TcpStream::connect(&end).await.expect("a server listens");
            let mut still = still.clone();
            let stopped = async move {
                let _ = still.wait_for(|moving| !moving).await;
            };
            tokio::spawn(async move {
                tokio::select! {
                    _ = copy_bidirectional(&mut near, &mut far) => {}
                    () = stopped => std::future::pending().await, // keeps both ends open
                }
            });
        }
    });
    two.links.set_peers(BTreeMap::from([(NodeId(1), at)]));
    until("the link", || one.is_linked(2) && two.is_linked(1)).await;
    moving.send_replace(false);
    until("the traffic has stopped", || moving.receiver_count() == 1).await;
    for number in 0..100 {
        assert!(two.links.send(NodeId(1), numbered(number)), "not detected yet");
    }
    until("both ends", || !one.is_linked(2) && !two.is_linked(1)).await;
    assert_eq!(one.seen.count(2), 0);
    assert!(!two.links.send(NodeId(1), numbered(0)), "detected now");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_peer_loses_its_link() {
    let nodes = linked(vec![Plan::new(1), Plan::new(2), Plan::new(3)]).await;
    *nodes[1].seen.disliked.lock() = Some(NodeId(3)); // refuse the new links that n3 opens at once
    nodes[1].knows(&[&nodes[0]]);
    until("n3 is gone", || !nodes[1].is_linked(3)).await;
    assert!(nodes[1].is_linked(1));
    nodes[2].knows(&[&nodes[0]]);
    until("n2 is gone", || !nodes[2].is_linked(2)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_receiver_costs_a_bounded_queue() {
    const BYTES: usize = 100_000;
    let limits = QueueLimits {
        count_max: 50,
        bytes_max: 64 << 20,
        age_max: Duration::from_secs(3_600),
        frame_bytes_max: 1 << 20,
    };
    let nodes = linked(vec![Plan::new(1), Plan::new(2).queue(limits)]).await;
    let one = &nodes[0];
    let two = &nodes[1];
    one.open(false);
    let message = |number: u64| {
        let mut bytes = vec![0; BYTES];
        bytes[..8].copy_from_slice(&number.to_be_bytes());
        Bytes::from(bytes)
    };
    // Send until a hundred messages in a row are dropped, which means that the receiver's window
    // and the queue are full.
    let mut number_next = 0_u64;
    let mut taken = Vec::new();
    let mut full = 0;
    while full < 100 {
        assert!(number_next < 10_000, "a gigabyte was accepted: back-pressure does not work");
        if two.links.send(NodeId(1), message(number_next)) {
            taken.push(number_next);
            full = 0;
        } else {
            full += 1;
        }
        number_next += 1;
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let report = two.report(1);
    assert_eq!(report.dropped, number_next - taken.len() as u64, "dropped messages are counted");
    assert_eq!(report.sent + 50, taken.len() as u64, "the queue is full");
    // Messages that have left the queue are in the buffers of the two sockets, or in a frame of up
    // to 1 MiB at each end. Together these hold less than 16 MiB.
    assert!(report.sent as usize * BYTES < 16 << 20, "{} messages under way", report.sent);
    one.open(true);
    until("all accepted messages", || one.seen.count(2) == taken.len()).await;
    assert!(one.seen.from(2).iter().map(number).eq(taken), "in order, without duplicates");
    assert_eq!(two.report(1).dropped, report.dropped);
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_of_other_universes_are_refused_at_both_ends() {
    log::keep();
    let one = Node::start(Plan::new(1)).await;
    one.links.set_peers(BTreeMap::new());
    let stranger = |hello: Hello| Plan { hello, ..Plan::new(2) };
    let cases = [
        (
            Hello { cluster: "ffff".into(), ..hello(2) },
            "n1 belongs to cluster 0123456789abcdef, n2 to cluster ffff",
        ),
        (Hello { versions: Versions { min: 70, max: 90 }, ..hello(2) }, ", n2 supports 70 to 90"),
    ];
    for (hello, reason) in cases {
        let two = Node::start(stranger(hello)).await;
        two.knows(&[&one]);
        until("the refusal", || two.report(1).error.contains(reason)).await;
        assert!(!two.is_linked(1) && !one.is_linked(2));
        assert!(log::has(Level::WARN, &["link refused", reason]), "at the acceptor");
        until("the dialler's line", || log::has(Level::WARN, &["no link", reason])).await;
        two.stop().await;
    }
    *one.seen.disliked.lock() = Some(NodeId(3));
    let three = Node::start(Plan::new(3)).await;
    three.knows(&[&one]);
    until("the handler's refusal", || three.report(1).error.contains("n3 is not wanted here"))
        .await;
    let two = Node::start(Plan::new(2)).await;
    *two.seen.disliked.lock() = Some(NodeId(1));
    two.knows(&[&one]);
    until("the dialler's refusal", || two.report(1).error.contains("n1 is not wanted here")).await;
    until("the acceptor sees it", || one.report(2).connects > 0 && !one.is_linked(2)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_number_is_one_node() {
    let mut nodes = linked(vec![Plan::new(1), Plan::new(2)]).await;
    let two = nodes.pop().expect("two nodes");
    let one = nodes.pop().expect("two nodes");
    // n3 dials n1's address, but a different node answers.
    let three = Node::start(Plan::new(3)).await;
    let impostor = Node::start(Plan::new(2)).await;
    three.links.set_peers(BTreeMap::from([(NodeId(1), impostor.address())]));
    until("the wrong node", || three.report(1).error.contains("n2 is there instead of n1")).await;
    // A node that claims to be n1 opens a link to n1.
    assert!(refusal(&one, 1).await.contains("both are n1"));
    // n2 comes back with an empty disk, so its node number is no longer valid (P9).
    two.stop().await;
    until("the end", || !one.is_linked(2)).await;
    let blank = Hello { instance: "blank".into(), ..hello(2) };
    let two = Node::start(Plan { hello: blank, ..Plan::new(2) }).await;
    two.knows(&[&one]);
    until("the refusal", || two.report(1).error.contains("another data folder")).await;
    assert!(!one.is_linked(2));
}

/// The reason why a node refuses a link from `node`.
async fn refusal(to: &Node, node: u32) -> String {
    let (_, kind, content) = open(to, &first(node, 1, 1)).await;
    assert_eq!(kind, REFUSAL);
    String::from_utf8_lossy(&content).into()
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_frames_end_the_link() {
    log::keep();
    let one = Node::start(Plan::new(1)).await;
    let damaged = Frame { messages: vec![numbered(1)], checksum: 1, ..Frame::default() };
    let again = Frame { hello: Some(wire::Hello::default()), ..Frame::default() };
    for (node, frame, reason) in [(31, damaged, "bad checksum"), (32, again, "a second Hello")] {
        let mut client = open_stream(&one, &first(node, 1, 1)).await;
        until("the link", || one.is_linked(node)).await;
        client.send(BATCH, 0, &frame.encode_to_vec()).await;
        assert_eq!(client.next().await, None, "the link is closed");
        until("the end", || !one.is_linked(node)).await;
        assert!(one.report(node).error.contains(reason));
        assert!(log::has(Level::WARN, &[&format!("n{node}"), reason]));
        assert_eq!(one.seen.count(node), 0, "damaged messages are not delivered");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lower_number_does_not_dial() {
    let five = Node::start(Plan::new(5)).await;
    assert!(refusal(&five, 4).await.contains("n4 is dialled by n5"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newer_link_replaces_the_older() {
    let one = Node::start(Plan::new(1)).await;
    let mut old = open_stream(&one, &first(6, 1, 1)).await;
    let mut new = open_stream(&one, &first(6, 1, 2)).await;
    assert_eq!(old.next().await, None, "the older link ends");
    assert!(one.is_linked(6));
    assert!(one.links.send(NodeId(6), numbered(4)));
    let (.., content) = new.next().await.expect("a frame");
    let frame = Frame::decode(&*content).expect("a frame");
    assert_eq!(frame.messages, [numbered(4)]);
    assert_eq!(one.report(6).connects, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn faults_are_one_way_and_end_when_they_are_removed() {
    const COUNT: u64 = 300;
    let nodes = linked(vec![Plan::new(1), Plan::new(2)]).await;
    let one = &nodes[0];
    let two = &nodes[1];
    let fault = |fault: LinkFault| two.faults.set(vec![LinkFault { to: NodeId(1), ..fault }]);
    let send_all = |from: &Node, to: u32| {
        (0..COUNT).for_each(|number| assert!(from.links.send(NodeId(to), numbered(number))));
    };
    fault(LinkFault { drop_permille: 1_000, ..LinkFault::default() });
    send_all(two, 1);
    send_all(one, 2);
    until("the other direction", || two.seen.count(1) == COUNT as usize).await;
    two.faults.set(vec![]);
    assert!(two.links.send(NodeId(1), numbered(COUNT)));
    until("the last message", || one.seen.count(2) > 0).await;
    assert_eq!(one.seen.from(2), [numbered(COUNT)], "the earlier ones are lost");
    one.seen.messages.lock().clear();
    fault(LinkFault { duplicate_permille: 1_000, ..LinkFault::default() });
    send_all(two, 1);
    until("all of them twice", || one.seen.count(2) == 2 * COUNT as usize).await;
    one.seen.messages.lock().clear();
    fault(LinkFault { delay_ms: 5, jitter_ms: 5, ..LinkFault::default() });
    send_all(two, 1);
    until("all of them, later", || one.seen.count(2) == COUNT as usize).await;
    assert!(one.seen.from(2).iter().map(number).eq(0..COUNT), "a delay keeps the order");
    one.seen.messages.lock().clear();
    fault(LinkFault { reorder_permille: 300, ..LinkFault::default() });
    send_all(two, 1);
    until("all of them, somehow", || one.seen.count(2) == COUNT as usize).await;
    let mut numbers: Vec<_> = one.seen.from(2).iter().map(number).collect();
    assert!(!numbers.is_sorted());
    numbers.sort_unstable();
    assert!(numbers.into_iter().eq(0..COUNT));
}

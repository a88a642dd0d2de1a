//! Tests for a link's two streams, with handcrafted frames.

use crate::support::frames::{ASK, BATCH, Client, FOR_LINK, PART, REFUSAL};
use crate::support::relay::Relay;
use crate::support::{Node, Plan, hello, numbered, until};
use bytes::Bytes;
use crc32fast::Hasher;
use prost::Message;
use proto::NodeId;
use rpc::wire::{self, Frame};
use std::collections::BTreeMap;

/// The first frame of a stream.
pub fn first(node: u32, stream: u32, link: u64) -> Frame {
    let me = hello(node);
    let hello = wire::Hello {
        cluster: me.cluster,
        node,
        instance: me.instance,
        version_min: me.versions.min,
        version_max: me.versions.max,
        stream,
        link,
        ..wire::Hello::default()
    };
    Frame { hello: Some(hello), ..Frame::default() }
}

fn batch(messages: Vec<Bytes>) -> Frame {
    let mut hasher = Hasher::new();
    for message in &messages {
        hasher.update(message);
        hasher.update(&(message.len() as u64).to_be_bytes());
    }
    Frame { hello: None, messages, checksum: hasher.finalize() }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_heartbeat_overtakes_a_large_message() {
    let one = Node::start(Plan::new(1)).await;
    let two = Node::start(Plan::new(2)).await;
    let relay = Relay::to(one.address()).await;
    two.links.set_peers(BTreeMap::from([(NodeId(1), relay.address.clone())]));
    until("the link", || one.is_linked(2) && two.is_linked(1)).await;
    assert_eq!(relay.connections(), 2, "one for each stream");
    relay.hold(true);
    let large = Bytes::from(vec![7; 20 << 20]);
    assert!(two.links.send(NodeId(1), large.clone()));
    until("the large message is under way", || relay.held() > 1 << 20).await;
    assert!(two.links.send_ahead(NodeId(1), numbered(1)));
    relay.hold(false);
    until("both", || one.seen.count(2) == 2).await;
    assert!(one.seen.from(2) == [numbered(1), large], "the large message came first");
}

/// Opens a stream to a node, and returns the node's answer.
pub async fn open(to: &Node, first: &Frame) -> (Client, u8, Vec<u8>) {
    let mut client = Client::connect(to, FOR_LINK).await;
    client.send(BATCH, 0, &first.encode_to_vec()).await;
    let (kind, _, content) = client.next().await.expect("an answer");
    (client, kind, content)
}

/// Opens a stream that the node accepts.
pub async fn open_stream(to: &Node, first: &Frame) -> Client {
    let (client, kind, content) = open(to, first).await;
    assert_eq!(kind, BATCH);
    let theirs = Frame::decode(&*content).expect("a frame").hello.expect("a Hello");
    let ours = first.hello.as_ref().expect("a Hello");
    assert_eq!((theirs.node, theirs.stream, theirs.link), (1, ours.stream, ours.link));
    client
}

#[tokio::test(flavor = "multi_thread")]
async fn the_streams_do_not_wait_for_each_other() {
    let one = Node::start(Plan::new(1)).await;
    let mut slow = open_stream(&one, &first(2, 1, 77)).await;
    let mut fast = open_stream(&one, &first(2, 2, 77)).await;
    // Half of a large message has arrived at the node.
    let large = Bytes::from(vec![7; 400_000]);
    let bytes = batch(vec![large.clone(), numbered(3)]).encode_to_vec();
    slow.send(PART, 0, &bytes[..200_000]).await;
    fast.send(BATCH, 0, &batch(vec![numbered(1), numbered(2)]).encode_to_vec()).await;
    until("the short ones", || one.seen.count(2) == 2).await;
    slow.send(BATCH, 0, &bytes[200_000..]).await;
    until("all", || one.seen.count(2) == 4).await;
    assert!(one.seen.from(2) == [numbered(1), numbered(2), large, numbered(3)]);
    // In the other direction, the test does not read the first stream. A message on the second
    // stream still overtakes the large message.
    let large = Bytes::from(vec![8; 40 << 20]);
    assert!(one.links.send(NodeId(2), large.clone()));
    assert!(one.links.send_ahead(NodeId(2), numbered(4)));
    let (kind, _, content) = fast.next().await.expect("a batch");
    assert_eq!((kind, content), (BATCH, batch(vec![numbered(4)]).encode_to_vec()));
    let mut content = Vec::new();
    loop {
        let (kind, _, part) = slow.next().await.expect("a part");
        content.extend(part);
        if kind == BATCH {
            break;
        }
        assert_eq!(kind, PART);
    }
    assert!(content == batch(vec![large]).encode_to_vec());
    // The streams close together.
    drop(fast);
    assert_eq!(slow.next().await, None);
    until("the end", || !one.is_linked(2)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_streams_are_refused() {
    let one = Node::start(Plan::new(1)).await;
    let _first = open_stream(&one, &first(2, 1, 77)).await;
    let _second = open_stream(&one, &first(2, 2, 77)).await;
    let cases = [
        (first(2, 2, 78), "a second stream without a first"),
        (first(3, 2, 77), "a second stream without a first"),
        (first(2, 2, 77), "the link has two streams already"),
        (first(0, 1, 1), "invalid node number 0"),
        (batch(vec![numbered(1)]), "the stream begins without a Hello"),
    ];
    for (frame, reason) in cases {
        let (mut client, kind, content) = open(&one, &frame).await;
        assert_eq!((kind, content[0]), (REFUSAL, tonic::Code::FailedPrecondition as u8));
        assert!(String::from_utf8_lossy(&content).contains(reason), "{reason}");
        assert_eq!(client.next().await, None);
    }
    assert!(one.is_linked(2), "the link is not affected");
    let damaged = Frame { checksum: 1, ..batch(vec![numbered(1)]) }.encode_to_vec();
    for (kind, content, reason) in [(BATCH, damaged, "bad checksum"), (ASK, vec![], "kind Ask")] {
        let mut client = open_stream(&one, &first(4, 1, 5)).await;
        client.send(kind, 0, &content).await;
        assert_eq!(client.next().await, None, "{reason}");
        until("the end", || one.report(4).error.contains(reason)).await;
    }
    assert_eq!(one.seen.count(4), 0);
}

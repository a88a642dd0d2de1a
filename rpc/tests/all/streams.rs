//! Tests for a link's two streams, using handcrafted frames and gRPC-only nodes.

use crate::support::frames::{ASK, BATCH, Client, FOR_LINK, PART, REFUSAL};
use crate::support::relay::Relay;
use crate::support::{Node, Plan, hello, numbered, until};
use bytes::Bytes;
use crc32fast::Hasher;
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use parking_lot::Mutex;
use prost::Message;
use proto::NodeId;
use rpc::async_trait;
use rpc::wire::meridian_client::MeridianClient;
use rpc::wire::meridian_server::{Meridian, MeridianServer};
use rpc::wire::{self, Envelope, Frame};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::transport::Channel;
use tonic::{Request, Response, Status, Streaming};

/// The first frame of a stream.
fn first(node: u32, stream: u32, link: u64) -> Frame {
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
async fn open(to: &Node, first: &Frame) -> (Client, u8, Vec<u8>) {
    let mut client = Client::connect(to, FOR_LINK).await;
    client.send(BATCH, 0, &first.encode_to_vec()).await;
    let (kind, _, content) = client.next().await.expect("an answer");
    (client, kind, content)
}

/// Opens a stream that the node accepts.
async fn open_stream(to: &Node, first: &Frame) -> Client {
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

/// A node from an earlier release that supports only gRPC.
#[derive(Clone, Default)]
struct Old {
    /// Whether its links have two streams.
    has_two: bool,
    /// The received messages, grouped by stream.
    streams: Arc<Mutex<Vec<Vec<Bytes>>>>,
}

#[async_trait]
impl Meridian for Old {
    type LinkStream = BoxStream<'static, Result<Frame, Status>>;

    async fn link(
        &self,
        request: Request<Streaming<Frame>>,
    ) -> Result<Response<Self::LinkStream>, Status> {
        let mut frames = request.into_inner();
        let streams = self.streams.clone();
        let hello = frames.message().await?.and_then(|frame| frame.hello).expect("a Hello");
        let index = streams.lock().len();
        streams.lock().push(Vec::new());
        tokio::spawn(async move {
            while let Ok(Some(frame)) = frames.message().await {
                streams.lock()[index].extend(frame.messages);
            }
        });
        let answer = first(1, if self.has_two { hello.stream } else { 0 }, 0);
        Ok(Response::new(stream::iter([Ok(answer)]).chain(stream::pending()).boxed()))
    }

    async fn ask(&self, _: Request<Envelope>) -> Result<Response<Envelope>, Status> {
        Err(Status::unimplemented("it only has links"))
    }

    async fn control(&self, _: Request<Envelope>) -> Result<Response<Envelope>, Status> {
        Err(Status::unimplemented("it only has links"))
    }
}

impl Old {
    /// Starts the node. It stops when the returned runtime is dropped.
    fn start(&self) -> (SocketAddr, Runtime) {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
        listener.set_nonblocking(true).expect("a socket");
        let address = listener.local_addr().expect("bound");
        let old = self.clone();
        let runtime = Runtime::new().expect("a runtime");
        runtime.spawn(async move {
            let listener = TcpListener::from_std(listener).expect("it does not block");
            let server = tonic::transport::Server::builder().add_service(MeridianServer::new(old));
            server.serve_with_incoming(TcpListenerStream::new(listener)).await
        });
        (address, runtime)
    }
}

/// Sends 100 messages to n1, numbered from 0. The odd ones may overtake others.
fn send_hundred(from: &Node) {
    for number in 0..100 {
        let sent = match number % 2 {
            0 => from.links.send(NodeId(1), numbered(number)),
            _ => from.links.send_ahead(NodeId(1), numbered(number)),
        };
        assert!(sent);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn older_nodes_get_grpc_until_they_are_upgraded() {
    let all: Vec<Bytes> = (0..100).map(numbered).collect();
    let (even, odd): (Vec<Bytes>, Vec<Bytes>) =
        all.iter().cloned().partition(|message| message[7] % 2 == 0);
    for (has_two, expected) in [(false, vec![all]), (true, vec![even, odd])] {
        let old = Old { has_two, ..Old::default() };
        let (address, runtime) = old.start();
        let two = Node::start(Plan::new(2)).await;
        two.links.set_peers(BTreeMap::from([(NodeId(1), address.to_string())]));
        until("the link", || two.is_linked(1)).await;
        send_hundred(&two);
        until("all messages", || old.streams.lock().iter().flatten().count() == 100).await;
        assert_eq!(*old.streams.lock(), expected);
        runtime.shutdown_background();
        until("its end", || !two.is_linked(1)).await;
        let new = Node::start(Plan::new(1).listen(address)).await;
        until("the new link", || two.is_linked(1) && new.is_linked(2)).await;
        assert_eq!(new.limit.open(), 2, "frames need a connection for each stream");
        send_hundred(&two);
        until("all messages", || new.seen.count(2) == 100).await;
        two.stop().await;
        new.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn older_nodes_open_grpc_streams() {
    let one = Node::start(Plan::new(1)).await;
    let channel = Channel::from_shared(format!("http://{}", one.address())).expect("an address");
    let mut client = MeridianClient::new(channel.connect().await.expect("it listens"));
    let mut opened = Vec::new();
    for number in [1, 2] {
        let frames = stream::iter([first(2, number, 0), batch(vec![numbered(number.into())])]);
        let answer = client.link(frames.chain(stream::pending())).await.expect("it is accepted");
        let mut answer = answer.into_inner();
        let hello = answer.message().await.expect("a frame").expect("a frame").hello;
        assert_eq!(hello.expect("a Hello").stream, number);
        until("its message", || one.seen.count(2) == number as usize).await;
        opened.push(answer);
    }
    assert!(one.links.send(NodeId(2), numbered(5)) && one.links.send_ahead(NodeId(2), numbered(6)));
    for (answer, number) in opened.iter_mut().zip([5, 6]) {
        let frame = answer.message().await.expect("a frame").expect("a frame");
        assert_eq!(frame.messages, [numbered(number)]);
    }
}

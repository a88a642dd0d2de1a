//! Tests for framed calls: format, limits and errors. The other call tests use
//! frames too.

use crate::support::frames::{
    ASK, CANCEL, CONTROL, Client, FOR_CALLS, PART, REFUSAL, REPLY, STOP, frame,
};
use crate::support::relay::Relay;
use crate::support::{HANGS, Node, Plan, SLOW, log, request, until};
use prost::Message;
use proto::control::{ControlReply, ControlRequest};
use proto::level::{Encoded, OLDEST};
use proto::operation::{Call, Operation};
use proto::request::{ReadAt, ReadSet};
use proto::{Error, GroupId, codec};
use rpc::wire::Envelope;
use rpc::{CallError, Connections, Faults, Security, Target};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::io::{AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tracing::Level;
use truetime::Timestamp;

const LONG: Duration = Duration::from_secs(30);

fn connections(security: Security) -> Connections {
    Connections::new(security, Arc::new(Faults::new(5)), 5)
}

fn envelope(request: &impl Encoded) -> Vec<u8> {
    let body = request.encoded().into();
    let within_us = LONG.as_micros() as u64;
    Envelope { version: OLDEST, body, within_us, ..Envelope::default() }.encode_to_vec()
}

fn reply(content: &[u8]) -> Result<ControlReply, Error> {
    let envelope = Envelope::decode(content).expect("an envelope");
    codec::decode(&envelope.body).expect("a reply")
}

#[tokio::test(flavor = "multi_thread")]
async fn replies_have_the_numbers_of_their_requests() {
    let node = Node::start(Plan::new(1)).await;
    let mut client = Client::connect(&node, FOR_CALLS).await;
    client.send(ASK, 3, &envelope(&request(HANGS).into_message())).await;
    client.send(CONTROL, 5, &envelope(&ControlRequest::Locks(GroupId(2)))).await;
    let (kind, number, content) = client.next().await.expect("a reply");
    assert_eq!((kind, number), (REPLY, 5));
    assert_eq!(reply(&content), Ok(ControlReply::Locks("locks of g2".into())));
    assert_eq!(node.seen.hanging.load(Ordering::SeqCst), 1);
    client.send(CANCEL, 3, &[]).await;
    until("it is cancelled", || node.seen.hanging.load(Ordering::SeqCst) == 0).await;
    let newer = Envelope { version: 99, within_us: 1_000_000, ..Envelope::default() };
    client.send(ASK, 6, &newer.encode_to_vec()).await;
    let (kind, number, content) = client.next().await.expect("a refusal");
    assert_eq!((kind, number, content[0]), (REFUSAL, 6, tonic::Code::FailedPrecondition as u8));
    assert!(String::from_utf8_lossy(&content).contains("version 99 is not supported"));
    let late = Envelope {
        within_us: 1_000,
        ..Envelope::decode(&*envelope(&request(HANGS).into_message())).unwrap()
    };
    client.send(ASK, 7, &late.encode_to_vec()).await;
    let (kind, number, content) = client.next().await.expect("a refusal");
    assert_eq!((kind, number, content[0]), (REFUSAL, 7, tonic::Code::DeadlineExceeded as u8));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_logs_the_trace_of_a_request() {
    log::keep();
    let node = Node::start(Plan::new(1)).await;
    let context = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
    let connections = connections(Security::Plaintext);
    connections.trace_with(Arc::new(move || Some(context.to_owned())));
    let target = Target::address(node.address());
    connections.call_group(&target, request(GroupId(1)), LONG).await.expect("a reply");
    assert!(log::has(Level::DEBUG, &["a traced request", context, "group=g1"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn small_replies_overtake_large_ones() {
    const LARGE: u32 = 64 << 20;
    let node = Node::start(Plan::new(1)).await;
    let mut client = Client::connect(&node, FOR_CALLS).await;
    client.send(CONTROL, 1, &envelope(&ControlRequest::Why(GroupId(LARGE)))).await;
    let (kind, number, mut large) = client.next().await.expect("a part");
    assert_eq!((kind, number), (PART, 1));
    client.send(CONTROL, 2, &envelope(&ControlRequest::Map)).await;
    let mut is_small_here = false;
    loop {
        match client.next().await.expect("a frame") {
            (PART, 1, part) => large.extend(part),
            (REPLY, 2, small) => {
                assert_eq!(reply(&small), Ok(ControlReply::Done));
                is_small_here = true;
            }
            (REPLY, 1, part) => {
                large.extend(part);
                break;
            }
            (kind, number, _) => panic!("kind {kind} of call {number}"),
        }
    }
    assert!(is_small_here, "it waited for the large one");
    assert!(reply(&large) == Ok(ControlReply::Locks("x".repeat(LARGE as usize))));
}

#[tokio::test(flavor = "multi_thread")]
async fn large_replies_arrive_whole() {
    let node = Node::start(Plan::new(1)).await;
    let connections = connections(Security::Plaintext);
    let to = Target::address(node.address());
    let ask = |bytes: u32| connections.control(&to, &ControlRequest::Why(GroupId(bytes)), LONG);
    let sizes = [0, 200_000, 262_000, 262_144, 270_000, 3_000_000, 40_000_000];
    let replies = futures::future::join_all(sizes.map(ask)).await;
    for (bytes, reply) in sizes.into_iter().zip(replies) {
        assert!(reply == Ok(ControlReply::Locks("x".repeat(bytes as usize))), "{bytes} bytes");
    }
}

/// The server uses little memory for a client that does not read its replies.
#[tokio::test(flavor = "multi_thread")]
async fn replies_wait_for_their_reader() {
    const CALLS: u64 = 20;
    let node = Node::start(Plan::new(1)).await;
    let mut client = Client::connect(&node, FOR_CALLS).await;
    for number in 1..=CALLS {
        client.send(CONTROL, number, &envelope(&ControlRequest::Why(GroupId(5_000_000)))).await;
    }
    until("the first reply", || node.seen.orders.load(Ordering::SeqCst) > 0).await;
    let other = connections(Security::Plaintext);
    let to = Target::address(node.address());
    for _ in 0..50 {
        assert!(
            other.call_group(&to, request(GroupId(1)), LONG).await.is_ok(),
            "others are served"
        );
    }
    // The server has stopped executing this client's requests. It holds four replies, and the
    // socket buffers hold some more.
    assert!(node.seen.orders.load(Ordering::SeqCst) < CALLS);
    let mut replies = 0;
    while replies < CALLS {
        let (kind, ..) = client.next().await.expect("a frame");
        replies += u64::from(kind == REPLY);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_large_request_does_not_share_the_connection() {
    let node = Node::start(Plan::new(1)).await;
    let relay = Relay::to(node.address()).await;
    let connections = connections(Security::Plaintext);
    let to = Target::address(&relay.address);
    for (bytes, opened) in [(0, 1), (250_000, 1), (300_000, 2), (10, 2), (5_000_000, 2)] {
        let answer = connections.call_group(&to, sized(GroupId(1), bytes), LONG).await;
        assert!(answer.is_ok(), "{bytes} bytes: {answer:?}");
        assert_eq!(relay.connections(), opened, "{bytes} bytes");
    }
}

/// Builds a request with a key of size `bytes`.
fn sized(group: GroupId, bytes: usize) -> Call {
    let what = ReadSet::Keys(vec![vec![7_u8; bytes].into()]);
    let body =
        Operation::Snapshot { at: ReadAt::Exactly(Timestamp::from_micros(1)), what: what.into() };
    Call { operation: body, ..request(group) }
}

/// Requests over the limit wait at the caller, so they are known not to have been executed.
#[tokio::test(flavor = "multi_thread")]
async fn a_connection_has_a_limited_number_of_requests() {
    // The requests on one connection may total 16 MiB, and each counts as at least 1,678 bytes.
    // Each case lists the request size, the number of calls, and how many calls reach the server.
    for (bytes, count, limit) in [(0, 10_100, 9_998), (200_000, 120, 83)] {
        let node = Node::start(Plan::new(1)).await;
        let connections = connections(Security::Plaintext);
        let to = Target::address(node.address());
        let question = sized(HANGS, bytes);
        let call = |_| tokio::spawn(connections.call_group(&to, question.clone(), 4 * LONG));
        let cancelled: Vec<_> = (0..count).map(call).collect();
        let hanging = || node.seen.hanging.load(Ordering::SeqCst);
        until("the limit", || hanging() == limit).await;
        cancelled.iter().for_each(tokio::task::JoinHandle::abort);
        for call in cancelled {
            assert!(call.await.is_err(), "it is cancelled");
        }
        // The server reads this request after all cancellations, and the cancelled calls have made
        // room for it.
        assert!(connections.call_group(&to, request(GroupId(1)), LONG).await.is_ok(), "room again");
        until("no call is left", || hanging() == 0).await;
        let calls: Vec<_> = (0..count).map(call).collect();
        until("the limit again", || hanging() == limit).await;
        drop(node); // stops the server abruptly, as if its process were killed
        let mut lost = 0;
        let mut unsent = 0;
        for call in calls {
            match call.await.expect("no panic") {
                Err(CallError::Lost { .. }) => lost += 1,
                Err(CallError::Unreachable { .. }) => unsent += 1,
                other => panic!("{other:?}"),
            }
        }
        assert_eq!((lost, unsent), (limit, count - limit));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_server_names_the_last_request() {
    let node = Node::start(Plan::new(1)).await;
    let gate = node.gate.clone();
    node.open(false);
    let mut client = Client::connect(&node, FOR_CALLS).await;
    client.send(ASK, 1, &envelope(&request(SLOW).into_message())).await;
    until("the call waits", || node.seen.hung.load(Ordering::SeqCst) == 1).await;
    let stopping = tokio::spawn(node.server.shutdown(LONG));
    assert_eq!(client.next().await, Some((STOP, 1, Vec::new())));
    client.send(CONTROL, 2, &envelope(&ControlRequest::Map)).await;
    gate.send_replace(true);
    let (kind, number, _) = client.next().await.expect("a reply");
    assert_eq!((kind, number), (REPLY, 1));
    assert_eq!(client.next().await, None);
    drop(client);
    stopping.await.expect("no panic");
    assert_eq!(node.seen.orders.load(Ordering::SeqCst), 0, "the second request was not executed");
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_frames_end_their_connection() {
    log::keep();
    let node = Node::start(Plan::new(1)).await;
    let mut other = Client::connect(&node, FOR_CALLS).await;
    let map = envelope(&ControlRequest::Map);
    let cases = [
        (frame(77, 1, &[]), "unknown kind of frame: 77"),
        (frame(REPLY, 1, &[]), "the client sent a frame of kind Reply"),
        (frame(CONTROL, 0, &map), "call 0 came after call 0"),
        (frame(CONTROL, 1, &map[1..]), "a damaged request"),
        (frame(CONTROL, 1, &[0; 262_145])[..13].to_vec(), "a frame of 262145 bytes"),
    ];
    for (bytes, reason) in cases {
        let mut client = Client::connect(&node, FOR_CALLS).await;
        let me = client.0.local_addr().expect("connected").to_string();
        client.0.write_all(&bytes).await.expect("sent");
        assert_eq!(client.next().await, None, "{reason}");
        until(reason, || log::has(Level::WARN, &["connection closed", &me, reason])).await;
    }
    other.send(CONTROL, 1, &map).await;
    assert!(other.next().await.is_some(), "other connections continue");
}

/// Both ends detect a network outage, even though the connection stays open and only the traffic
/// stops.
#[tokio::test(flavor = "multi_thread")]
async fn silence_is_noticed_at_both_ends() {
    let node = Node::start(Plan::new(1)).await;
    let wire = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let to = Target::address(wire.local_addr().expect("bound").to_string());
    let moving = watch::Sender::new(true);
    let end = node.address();
    let mut still = moving.subscribe();
    let carrier = tokio::spawn(async move {
        let (mut near, _) = wire.accept().await.expect("a connection");
        let mut far = TcpStream::connect(&end).await.expect("a server listens");
        tokio::select! {
            _ = copy_bidirectional(&mut near, &mut far) => panic!("the connection was closed"),
            _ = still.wait_for(|moving| !moving) => (wire, near, far),
        }
    });
    let call = connections(Security::Plaintext).call_group(&to, request(HANGS), 4 * LONG);
    let call = tokio::spawn(call);
    until("the call hangs", || node.seen.hanging.load(Ordering::SeqCst) == 1).await;
    moving.send_replace(false);
    let _open = carrier.await.expect("the traffic has stopped");
    let lost = call.await.expect("no panic");
    assert!(
        matches!(&lost, Err(CallError::Lost { reason, .. }) if reason.contains("silent for 15 s")),
        "{lost:?}"
    );
    until("the server notices it", || node.seen.hanging.load(Ordering::SeqCst) == 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_without_frames_is_named_as_too_old() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let to = Target::address(listener.local_addr().expect("bound").to_string());
    let clients = Arc::new(|| rpc::security::Clients::Certified);
    let incoming =
        rpc::connections(listener, Security::Plaintext, clients, rpc::ConnectionLimit::new(9));
    let server = tonic::transport::Server::builder().add_routes(Default::default());
    tokio::spawn(server.serve_with_incoming(incoming));
    let answer = connections(Security::Plaintext).control(&to, &ControlRequest::Map, LONG).await;
    let reason = answer.expect_err("it speaks only gRPC").to_string();
    assert!(reason.ends_with("older than Meridian 0.1.6: upgrade it"), "{reason}");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_server_of_the_same_universe_is_asked_to_compact() {
    let refusal = async |to: &Target, cluster: &str| match rpc::disk::compact(
        to,
        &Security::Plaintext,
        cluster,
    )
    .await
    {
        Err(CallError::Refused(Error::FailedPrecondition(reason))) => reason,
        other => panic!("{other:?}"),
    };
    let node = Node::start(Plan::new(1)).await;
    assert_eq!(
        refusal(&Target::address(node.address()), "c2").await,
        "the server belongs to another universe"
    );
    // This is the answer of a handler without a disk.
    assert_eq!(
        refusal(&Target::address(node.address()), "c1").await,
        "this server cannot compact its disk"
    );
}

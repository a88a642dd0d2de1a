//! Calls to real servers on loopback.

use crate::support::relay::Relay;
use crate::support::{HANGS, Node, Plan, SLOW, STALE, request, until};
use proto::control::{ControlReply, ControlRequest, LinkFault};
use proto::operation::{Call, Operation};
use proto::request::{ReadAt, ReadSet, ReplyBody};
use proto::{Error, GroupId, NodeId};
use rpc::Versions;
use rpc::wire::Envelope;
use rpc::wire::meridian_client::MeridianClient;
use rpc::{CallError, Connections, Faults, MESSAGE_BYTES_MAX, Security, Target};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::net::{TcpListener, TcpStream};
use tonic::Code;
use tonic::transport::Channel;
use truetime::Timestamp;

const LONG: Duration = Duration::from_secs(30);

fn connections() -> (Connections, Arc<Faults>) {
    let faults = Arc::new(Faults::new(5));
    (Connections::new(Security::Plaintext, faults.clone(), 5), faults)
}

#[tokio::test(flavor = "multi_thread")]
async fn answers_and_typed_errors_travel() {
    let node = Node::start(Plan::new(1)).await;
    let (connections, _) = connections();
    for to in [Target::address(node.address()), Target::node(NodeId(1), node.address())] {
        let reply =
            connections.call_group(&to, request(GroupId(1)), LONG).await.expect("an answer");
        assert_eq!(reply.body, ReplyBody::SafeTime(Timestamp::from_micros(77)));
        let within = node.seen.within.lock().expect("the deadline travels");
        assert!(within <= LONG && within > LONG / 2, "{within:?}");
        let stale = connections.call_group(&to, request(STALE), LONG).await;
        assert_eq!(stale, Err(Error::StaleRoute { descriptor: None }.into()));
        let order = ControlRequest::Locks(GroupId(3));
        let answer = connections.control(&to, &order, LONG).await;
        assert_eq!(answer, Ok(ControlReply::Locks("locks of g3".into())));
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_for_another_universe_are_refused() {
    let node = Node::start(Plan::new(1)).await;
    let to = Target::address(node.address());
    for (cluster, taken) in [("c1", true), ("c2", false)] {
        let (connections, _) = connections();
        assert!(
            connections.call_group(&to, request(GroupId(1)), LONG).await.is_ok(),
            "of none yet"
        );
        connections.belong_to(cluster);
        let reply = connections.call_group(&to, request(GroupId(1)), LONG).await;
        let order = connections.control(&to, &ControlRequest::Node, LONG).await;
        assert_eq!((reply.is_ok(), order.is_ok()), (taken, taken), "{cluster}");
        if !taken {
            assert_eq!(reply, Err(Error::NotLeader { hint: None }.into()), "nothing happened");
        }
    }
    assert_eq!(node.seen.orders.load(Ordering::SeqCst), 1);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cancelled_call_stops_the_work() {
    let node = Node::start(Plan::new(1)).await;
    let (connections, _) = connections();
    let to = Target::address(node.address());
    let call = tokio::spawn(connections.call_group(&to, request(HANGS), LONG));
    until("the handler hangs", || node.seen.hanging.load(Ordering::SeqCst) == 1).await;
    call.abort();
    until("its future is dropped", || node.seen.hanging.load(Ordering::SeqCst) == 0).await;
    // Other calls on the same connection still work.
    assert!(connections.call_group(&to, request(GroupId(1)), LONG).await.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn cancelled_calls_keep_the_connection_open() {
    let node = Node::start(Plan::new(1)).await;
    let (connections, _) = connections();
    let to = Target::address(node.address());
    assert!(connections.call_group(&to, request(GroupId(1)), LONG).await.is_ok());
    let patient = tokio::spawn(connections.call_group(&to, request(HANGS), LONG));
    until("the first call hangs", || node.seen.hung.load(Ordering::SeqCst) == 1).await;
    // Cancel some calls before they are sent, some before the server reads them, and some while
    // they hang.
    for round in 0..50 {
        let calls: Vec<_> = (0..50)
            .map(|_| tokio::spawn(connections.call_group(&to, request(HANGS), LONG)))
            .collect();
        for _ in 0..round % 5 {
            tokio::task::yield_now().await;
        }
        calls.iter().for_each(tokio::task::JoinHandle::abort);
    }
    assert!(connections.call_group(&to, request(GroupId(1)), LONG).await.is_ok());
    until("only the first call is left", || node.seen.hanging.load(Ordering::SeqCst) == 1).await;
    assert!(!patient.is_finished());
}

/// Late replies to abandoned calls do not break the connection.
#[tokio::test(flavor = "multi_thread")]
async fn late_answers_keep_the_connection_open() {
    const CALLS: usize = 3_000;
    /// The size of the frame that cancels a call.
    const RESET_BYTES: usize = 13;
    let node = Node::start(Plan::new(1)).await;
    let relay = Relay::to(node.address()).await;
    let (connections, _) = connections();
    let to = Target::address(relay.address.clone());
    node.open(false);
    let ask = |_| tokio::spawn(connections.call_group(&to, request(SLOW), LONG));
    let calls: Vec<_> = (0..CALLS).map(ask).collect();
    until("all calls", || node.seen.hung.load(Ordering::SeqCst) == CALLS as u64).await;
    relay.hold(true);
    calls.iter().for_each(tokio::task::JoinHandle::abort);
    until("they are given up", || relay.held() >= CALLS * RESET_BYTES).await;
    node.open(true);
    relay.hold(false);
    // The replies to these calls arrive after the late replies, so their success shows that the
    // connection survived.
    for _ in 0..500 {
        assert!(connections.call_group(&to, request(GroupId(1)), LONG).await.is_ok());
    }
    assert_eq!(relay.connections(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_server_refuses_further_calls_and_continues() {
    const MAX: usize = 20;
    let node = Node::start(Plan { connections_max: MAX, ..Plan::new(1) }).await;
    let to = Target::address(node.address());
    let idle: Vec<_> = (0..MAX).map(|_| connections().0).collect();
    for client in &idle {
        assert!(client.call_group(&to, request(GroupId(1)), LONG).await.is_ok());
    }
    assert_eq!((node.limit.open(), node.limit.max()), (MAX, MAX));
    // A full server still accepts nodes, and keeps their links open.
    let two = Node::start(Plan::new(2)).await;
    two.knows(&[&node]);
    until("the link", || node.is_linked(2) && two.is_linked(1)).await;
    let (late, _) = connections();
    let said = |error| match error {
        CallError::Refused(Error::ResourceExhausted(reason)) => reason.contains("20 connections"),
        _ => false,
    };
    let refused = late.call_group(&to, request(GroupId(1)), LONG).await.expect_err("it is full");
    assert!(said(refused.clone()), "{refused}");
    let refused = late.control(&to, &ControlRequest::Map, LONG).await.expect_err("it is full");
    assert!(said(refused.clone()), "{refused}");
    // The two connections in excess of `MAX` are the two streams of the link to n2.
    until("the refused client has gone", || node.limit.open() == MAX + 2).await;
    assert!(idle[0].call_group(&to, request(GroupId(1)), LONG).await.is_ok(), "the others go on");
    assert_eq!((node.report(2).connects, node.is_linked(2)), (1, true));
    drop(idle);
    until("room", || node.limit.open() < MAX).await;
    assert!(late.call_group(&to, request(GroupId(1)), LONG).await.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deadline_ends_the_work_with_an_unknown_outcome() {
    let node = Node::start(Plan::new(1)).await;
    let (connections, _) = connections();
    let to = Target::address(node.address());
    // Retry with a longer timeout until the request reaches the handler. On a busy machine that
    // takes longer.
    let mut within = Duration::from_millis(50);
    while node.seen.hung.load(Ordering::SeqCst) == 0 && within < LONG {
        let lost = connections.call_group(&to, request(HANGS), within).await;
        assert!(matches!(lost, Err(CallError::Lost { .. })), "{lost:?}");
        within *= 2;
    }
    assert_ne!(node.seen.hung.load(Ordering::SeqCst), 0);
    until("its future is dropped", || node.seen.hanging.load(Ordering::SeqCst) == 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_and_unknown_outcomes_are_distinguished() {
    let node = Node::start(Plan::new(1)).await;
    let (connections, _) = connections();
    let to = Target::address(node.address());
    let address = node.server.address();
    let known = tokio::spawn(connections.call_group(&to, request(HANGS), LONG));
    until("it hangs", || node.seen.hanging.load(Ordering::SeqCst) == 1).await;
    drop(node); // stops the server abruptly, as if its process were killed
    let lost = known.await.expect("no panic");
    assert!(matches!(lost, Err(CallError::Lost { .. })), "{lost:?}");
    // Once its port is closed too, the node is unreachable.
    let nobody = |answer: &Result<_, CallError>| matches!(answer, Err(CallError::Unreachable { reason, .. }) if reason.contains("no server listens"));
    let mut answer = connections.call_group(&to, request(GroupId(1)), LONG).await;
    let began = Instant::now();
    while !nobody(&answer) && began.elapsed() < LONG {
        tokio::time::sleep(Duration::from_millis(5)).await;
        answer = connections.call_group(&to, request(GroupId(1)), LONG).await;
    }
    assert!(nobody(&answer), "{answer:?}");
    let nothing = connections.call_group(&to, request(GroupId(1)), LONG).await;
    assert_eq!(nothing.map_err(Error::from), Err(Error::NotLeader { hint: None }));
    // After a restart the node is reachable again.
    let node = Node::start(Plan::new(1).listen(address)).await;
    let mut found = false;
    let began = Instant::now();
    while !found && began.elapsed() < LONG {
        found = connections.call_group(&to, request(GroupId(1)), LONG).await.is_ok();
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert!(found);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_survive_a_restart_between_them() {
    let node = Node::start(Plan::new(1)).await;
    let (connections, _) = connections();
    let to = Target::address(node.address());
    let address = node.server.address();
    let mut node = Some(node);
    for _ in 0..20 {
        let began = Instant::now();
        while let Err(error) = connections.call_group(&to, request(GroupId(1)), LONG).await {
            // On a busy machine, a connection attempt may time out.
            let is_slow = error.to_string().contains("no answer within");
            assert!(is_slow && began.elapsed() < LONG, "{error}");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        node.take().expect("it runs").stop().await;
        node = Some(Node::start(Plan::new(1).listen(address)).await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_server_finishes_open_calls() {
    let node = Node::start(Plan::new(1)).await;
    let (connections, _) = connections();
    let to = Target::address(node.address());
    let gate = node.gate.clone();
    node.open(false);
    let call = tokio::spawn(connections.call_group(&to, request(SLOW), LONG));
    until("the call waits", || node.seen.hung.load(Ordering::SeqCst) == 1).await;
    let stopping = tokio::spawn(node.server.shutdown(LONG));
    while TcpStream::connect(&to.address).await.is_ok() {
        tokio::time::sleep(Duration::from_millis(2)).await; // wait until the listener is closed
    }
    assert!(!call.is_finished() && !stopping.is_finished());
    gate.send_replace(true);
    assert!(call.await.expect("no panic").is_ok());
    stopping.await.expect("no panic");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_server_does_not_wait_for_ever() {
    let node = Node::start(Plan::new(1)).await;
    let (connections, _) = connections();
    let to = Target::address(node.address());
    let call = tokio::spawn(connections.call_group(&to, request(HANGS), LONG));
    until("the call hangs", || node.seen.hanging.load(Ordering::SeqCst) == 1).await;
    // The call never finishes on its own, so the shutdown timeout ends it.
    let began = Instant::now();
    node.server.shutdown(Duration::from_millis(100)).await;
    assert!(began.elapsed() >= Duration::from_millis(100), "it waits for open calls");
    let lost = call.await.expect("no panic");
    assert!(matches!(lost, Err(CallError::Lost { .. })), "{lost:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_node_costs_one_attempt() {
    // A server that accepts connections and sends nothing, like a frozen machine.
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let to = Target::address(listener.local_addr().expect("bound").to_string());
    let (connections, _) = connections();
    let calls: Vec<_> = (0..20)
        .map(|_| tokio::spawn(connections.call_group(&to, request(GroupId(1)), LONG)))
        .collect();
    for call in calls {
        let answer = call.await.expect("no panic");
        assert!(
            matches!(&answer, Err(CallError::Unreachable { reason, .. }) if reason.contains("2000 ms")),
            "{answer:?}"
        );
    }
    let mut accepted = 0;
    while let Ok(connection) =
        tokio::time::timeout(Duration::from_millis(1), listener.accept()).await
    {
        accepted += usize::from(connection.is_ok());
    }
    assert_eq!(accepted, 1, "twenty calls, one attempt");
}

#[tokio::test(flavor = "multi_thread")]
async fn too_large_requests_are_not_sent() {
    let (connections, _) = connections();
    let keys = vec![proto::Key::from(vec![7_u8; MESSAGE_BYTES_MAX])];
    let body = Operation::Snapshot {
        at: ReadAt::Exactly(Timestamp::from_micros(1)),
        what: ReadSet::Keys(keys).into(),
    };
    let request = Call { operation: body, ..request(GroupId(1)) };
    let refused = connections.call_group(&Target::address("127.0.0.1:1"), request, LONG).await;
    assert!(
        matches!(&refused, Err(CallError::Refused(Error::InvalidArgument(reason))) if reason.contains("bytes")),
        "{refused:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn other_versions_and_unknown_messages_are_refused() {
    let node = Node::start(Plan::new(1)).await;
    let channel = Channel::from_shared(format!("http://{}", node.address())).expect("an address");
    let mut client = MeridianClient::new(channel.connect().await.expect("somebody listens"));
    let newer = Envelope { version: 99, body: vec![1].into(), ..Envelope::default() };
    let status = client.ask(newer.clone()).await.expect_err("newer");
    assert_eq!(status.code(), Code::FailedPrecondition);
    assert!(status.message().contains("version 99 is not supported"));
    assert_eq!(client.control(newer).await.expect_err("newer").code(), Code::FailedPrecondition);
    let words = Envelope {
        version: Versions::OURS.min,
        body: vec![1, 250, 3].into(),
        ..Envelope::default()
    };
    assert_eq!(
        client.ask(words.clone()).await.expect_err("no words").code(),
        Code::InvalidArgument
    );
    assert_eq!(client.control(words).await.expect_err("no words").code(), Code::InvalidArgument);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_time_limit_of_a_control_request_grows_with_the_round_trip() {
    let node = Node::start(Plan::new(1)).await;
    let (connections, faults) = connections();
    let to = Target::node(NodeId(1), node.address());
    faults.set(vec![LinkFault { to: NodeId(1), delay_ms: 1_000, ..LinkFault::default() }]);
    let ask = |within| connections.control(&to, &ControlRequest::Now, within);
    let short = Duration::from_millis(900);
    assert!(matches!(ask(short).await, Err(CallError::Lost { .. })), "nothing is measured yet");
    ask(LONG).await.expect("an answer");
    ask(short).await.expect("it waits three round trips more");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn injected_faults_apply_to_calls() {
    let node = Node::start(Plan::new(1)).await;
    let (connections, faults) = connections();
    let to = Target::node(NodeId(1), node.address());
    let fault = |fault: LinkFault| faults.set(vec![LinkFault { to: NodeId(1), ..fault }]);
    fault(LinkFault { drop_permille: 1_000, ..LinkFault::default() });
    let lost = connections.control(&to, &ControlRequest::Now, Duration::from_millis(20)).await;
    assert!(matches!(lost, Err(CallError::Lost { .. })), "{lost:?}");
    assert_eq!(node.seen.orders.load(Ordering::SeqCst), 0, "it was never sent");
    fault(LinkFault { delay_ms: 30, ..LinkFault::default() });
    let began = Instant::now();
    assert!(connections.control(&to, &ControlRequest::Now, LONG).await.is_ok());
    assert!(began.elapsed() >= Duration::from_millis(30));
    faults.set(vec![]);
    assert!(connections.control(&to, &ControlRequest::Now, LONG).await.is_ok());
}

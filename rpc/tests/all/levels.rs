//! Tests between programs that support different levels, over loopback (E2).

use crate::support::{Node, Plan, linked, request, until};
use proto::control::{ControlReply, ControlRequest};
use proto::operation::{Call, Operation, TERMS_LEVEL, unsupported};
use proto::request::{Body, Request};
use proto::{Error, GroupId, KeyRange, NodeId, codec};
use rpc::wire::Envelope;
use rpc::wire::meridian_client::MeridianClient;
use rpc::{CallError, Connections, Faults, Security, Target, Versions};
use std::sync::Arc;
use std::time::Duration;
use tonic::transport::Channel;

const LONG: Duration = Duration::from_secs(30);
/// A request that needs level 2.
const NEWER: ControlRequest = ControlRequest::Raise(2);

fn reading(node: u32, newest: u32) -> Plan {
    let mut plan = Plan::new(node);
    plan.hello.versions = Versions { min: 1, max: newest };
    plan
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_carries_what_both_ends_read() {
    let nodes = linked(vec![reading(1, 1), reading(2, 2), reading(3, 2)]).await;
    let links = &nodes[1].links;
    assert!(!links.tell(NodeId(1), &NEWER, false), "n1 could not read it");
    assert!(links.tell(NodeId(1), &ControlRequest::Map, false));
    assert!(links.tell(NodeId(3), &NEWER, false));
    until("both arrive", || nodes[0].seen.count(2) == 1 && nodes[2].seen.count(2) == 1).await;
    assert_eq!(nodes[0].seen.from(2), [codec::encode(&ControlRequest::Map)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_caller_learns_what_a_server_reads() {
    let versions = Versions { min: 1, max: 2 };
    let faults = Arc::new(Faults::new(5));
    let connections = Connections::speaking(versions, Security::Plaintext, faults, 5);
    for (newest, is_taken) in [(1, false), (2, true)] {
        let node = Node::start(reading(newest, newest)).await;
        let target = Target::node(node.node, node.address());
        let ask = async |request| connections.control(&target, &request, LONG).await;
        let unsent = |answer: &Result<ControlReply, CallError>| {
            matches!(answer, Err(CallError::Refused(Error::FailedPrecondition(why)))
                if why.contains("needs level 2"))
        };
        assert_eq!(connections.speaks(&target), 0, "nothing is known of it yet");
        let answer = ask(NEWER).await;
        assert_eq!(connections.speaks(&target), newest);
        assert_eq!(answer == Ok(ControlReply::Done), is_taken, "{answer:?}");
        assert_eq!(unsent(&answer), !is_taken, "{answer:?}");
    }
}

/// Programs from the first release do not announce which levels they can read, and ignore unknown
/// fields.
#[tokio::test(flavor = "multi_thread")]
async fn callers_of_the_first_release_get_replies_of_level_1() {
    let node = Node::start(reading(1, 2)).await;
    let channel = Channel::from_shared(format!("http://{}", node.address())).expect("an address");
    let mut client = MeridianClient::new(channel.connect().await.expect("it listens"));
    let body = codec::encode(&ControlRequest::Map).into();
    let question = Envelope { version: 1, body, ..Envelope::default() };
    let answer = client.control(question).await.expect("an answer").into_inner();
    assert_eq!(answer.version, 1);
    let answer: Result<ControlReply, Error> = codec::decode(&answer.body).expect("level 1");
    assert_eq!(answer, Ok(ControlReply::Done));
}

/// Either kind of call may be the first on its connection, whatever its level.
#[tokio::test(flavor = "multi_thread")]
async fn requests_of_newer_levels_can_open_a_connection() {
    let node = Node::start(Plan::new(1)).await;
    let target = Target::node(node.node, node.address());
    let new = || Connections::new(Security::Plaintext, Arc::new(Faults::new(5)), 5);
    for order in [ControlRequest::Raise(2), ControlRequest::NameLevel(2)] {
        assert_eq!(new().control(&target, &order, LONG).await, Ok(ControlReply::Done));
    }
    let locks = Request { body: Body::Locks(KeyRange::all()), ..request(GroupId(1)) };
    new().try_ask(&target, &locks, LONG).await.expect("the server reads its level");
}

/// The level that a server has announced does not outlive the server.
#[tokio::test(flavor = "multi_thread")]
async fn a_caller_notices_that_a_server_was_upgraded() {
    let connections = Connections::new(Security::Plaintext, Arc::new(Faults::new(5)), 5);
    let old = Node::start(reading(1, 1)).await;
    let address = old.server.address();
    let target = Target::node(old.node, old.address());
    connections.control(&target, &ControlRequest::Map, LONG).await.expect("level 1");
    assert_eq!(connections.speaks(&target), 1);
    old.server.shutdown(LONG).await;
    until("the level is unknown", || connections.speaks(&target) == 0).await;
    let _new = Node::start(reading(1, 2).listen(address)).await;
    assert_eq!(connections.control(&target, &NEWER, LONG).await, Ok(ControlReply::Done));
}

/// X14, X15: an older server gets no terms, and a handler that does not know terms refuses them.
#[tokio::test(flavor = "multi_thread")]
async fn terms_reach_only_a_server_of_their_level() {
    let connections = Connections::new(Security::Plaintext, Arc::new(Faults::new(5)), 5);
    let plain = Call::from(request(GroupId(1)));
    let operation = Operation::KeepAlive { txn: proto::TxnId::default(), is_idle: true };
    let idle = Call { operation, ..plain.clone() };
    for newest in [TERMS_LEVEL - 1, TERMS_LEVEL] {
        let node = Node::start(reading(newest, newest)).await;
        let target = Target::node(node.node, node.address());
        let refused = connections.send(&target, idle.clone(), LONG).await.expect("an answer");
        assert!(matches!(refused, Err(Error::FailedPrecondition(_))), "{refused:?}");
        assert_eq!(refused == Err(unsupported()), newest == TERMS_LEVEL, "{refused:?}");
        connections.send(&target, plain.clone(), LONG).await.expect("an answer").expect("no terms");
    }
}

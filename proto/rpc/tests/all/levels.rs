//! Tests between programs that support different levels, over loopback (E2).

use crate::support::{Node, Plan, linked, until};
use proto::control::{ControlReply, ControlRequest};
use proto::level::{Encoded, NEWEST, OLDEST};
use proto::{Error, NodeId, codec};
use rpc::wire::meridian_client::MeridianClient;
use rpc::wire::{Envelope, Frame};
use rpc::{Connections, Faults, Security, Target, Versions};
use std::sync::Arc;
use std::time::Duration;
use tonic::transport::Channel;

const LONG: Duration = Duration::from_secs(30);
const NEWER: u32 = NEWEST + 1;

/// A message of the next level.
#[derive(serde::Serialize)]
struct Newer;

impl Encoded for Newer {
    fn level(&self) -> u32 {
        NEWER
    }
}

fn reading(node: u32, newest: u32) -> Plan {
    let mut plan = Plan::new(node);
    plan.hello.versions = Versions { min: OLDEST.min(newest), max: newest };
    plan
}

async fn by_grpc(to: &Node) -> MeridianClient<Channel> {
    let channel = Channel::from_shared(format!("http://{}", to.address())).expect("an address");
    MeridianClient::new(channel.connect().await.expect("it listens"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_carries_what_both_ends_read() {
    let nodes = linked(vec![reading(1, NEWEST), reading(2, NEWER), reading(3, NEWER)]).await;
    let links = &nodes[1].links;
    assert!(!links.tell(NodeId(1), &Newer, false), "n1 could not read it");
    assert!(links.tell(NodeId(1), &ControlRequest::Map, false));
    assert!(links.tell(NodeId(3), &Newer, false));
    until("both arrive", || nodes[0].seen.count(2) == 1 && nodes[2].seen.count(2) == 1).await;
    assert_eq!(nodes[0].seen.from(2), [codec::encode(&ControlRequest::Map)]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_caller_is_judged_by_the_level_that_it_reads() {
    let node = Node::start(Plan::new(1)).await;
    let mut client = by_grpc(&node).await;
    let body = codec::encode(&ControlRequest::Map).into();
    let question = Envelope { version: 1, body, speaks: OLDEST, ..Envelope::default() };
    let answer = client.control(question.clone()).await.expect("an answer").into_inner();
    let answer: Result<ControlReply, Error> = codec::decode(&answer.body).expect("a reply");
    assert_eq!(answer, Ok(ControlReply::Done));
    // The first release did not announce its level.
    for speaks in [0, OLDEST - 1] {
        let refusal = client.control(Envelope { speaks, ..question.clone() }).await.unwrap_err();
        assert_eq!(
            refusal.message(),
            "the calling program is older than Meridian 0.1.6: upgrade it"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_server_gets_no_link() {
    let (one, two) = (Node::start(Plan::new(1)).await, Node::start(reading(2, OLDEST - 1)).await);
    two.knows(&[&one]);
    let reason = "n2 is older than Meridian 0.1.6: upgrade it";
    until("the refusal", || two.report(1).error.contains(reason)).await;
    let refusal = by_grpc(&one).await.link(futures::stream::pending::<Frame>()).await.unwrap_err();
    assert!(refusal.message().ends_with("older than Meridian 0.1.6: upgrade it"), "{refusal}");
}

/// The level that a server has announced does not outlive the server.
#[tokio::test(flavor = "multi_thread")]
async fn a_caller_notices_that_a_server_was_upgraded() {
    let connections = Connections::new(Security::Plaintext, Arc::new(Faults::new(5)), 5);
    let old = Node::start(Plan::new(1)).await;
    let (address, target) = (old.server.address(), Target::node(old.node, old.address()));
    connections.control(&target, &ControlRequest::Map, LONG).await.expect("an answer");
    assert_eq!(connections.speaks(&target), NEWEST);
    old.server.shutdown(LONG).await;
    until("the level is unknown", || connections.speaks(&target) == 0).await;
    let _new = Node::start(reading(1, NEWER).listen(address)).await;
    connections.control(&target, &ControlRequest::Map, LONG).await.expect("an answer");
    assert_eq!(connections.speaks(&target), NEWER);
}

//! Tests the commands against a simulated cluster, which carries out one step of a command each
//! time a client requests its state.

use super::super::samples::{self, info, silence};
use super::*;
use node::status::gather::Nodes;
use proto::control::ControlReply;
use proto::operation::{Call, Readiness};
use proto::request::Reply;
use proto::universe::UniverseMap;
use std::sync::Mutex;

struct FakeCluster(Mutex<Inner>);

struct Inner {
    cluster: ClusterState,
    orders: Vec<ControlRequest>,
    /// Errors to return for the next commands. The last element is used first.
    refusals: Vec<Error>,
    /// Carries out one step of the latest accepted command.
    step: fn(&mut ClusterState, &ControlRequest),
}

impl FakeCluster {
    fn new(cluster: ClusterState, step: fn(&mut ClusterState, &ControlRequest)) -> FakeCluster {
        FakeCluster(Mutex::new(Inner { cluster, orders: Vec::new(), refusals: Vec::new(), step }))
    }

    fn refusing(self, refusals: &[Error]) -> FakeCluster {
        self.0.lock().expect("no test panics with it").refusals = refusals.to_vec();
        self
    }

    fn orders(&self) -> Vec<ControlRequest> {
        self.0.lock().expect("no test panics with it").orders.clone()
    }
}

impl Nodes for FakeCluster {
    async fn map(&self) -> Result<UniverseMap, String> {
        let mut inner = self.0.lock().expect("no test panics with it");
        if let Some(order) = inner.orders.last().cloned() {
            (inner.step)(&mut inner.cluster, &order);
        }
        Ok(inner.cluster.map.clone())
    }

    async fn readiness(&self, _: NodeId) -> Result<Readiness, CallError> {
        Ok(Readiness::default())
    }

    async fn node(&self, node: NodeId, request: ControlRequest) -> Result<ControlReply, CallError> {
        let inner = self.0.lock().expect("no test panics with it");
        let Some(Ok(answer)) = inner.cluster.answers.get(&node) else {
            let to = rpc::Target::node(node, "nowhere");
            return Err(CallError::Unreachable { to, reason: "gone".into() });
        };
        Ok(match request {
            ControlRequest::Node => ControlReply::Node(Box::new(answer.report.clone())),
            ControlRequest::Groups => {
                // Round-trip the response through the wire encoding, which drops the `stopped`
                // field.
                let bytes = proto::codec::encode(&answer.groups);
                ControlReply::Groups(proto::codec::decode(&bytes).expect("it was encoded"))
            }
            ControlRequest::Locks(group) => {
                let status = answer.groups.iter().find(|status| status.group == group);
                match status.and_then(|status| status.stopped.clone()) {
                    Some(refusal) => return Err(Error::FailedPrecondition(refusal).into()),
                    None => ControlReply::Locks(String::new()),
                }
            }
            ControlRequest::Now => ControlReply::Now(samples::now()),
            other => panic!("unexpected request to a node: {other:?}"),
        })
    }
}

impl Control for FakeCluster {
    async fn order(&self, request: ControlRequest) -> Result<ControlReply, CallError> {
        if let ControlRequest::Why(_) = request {
            return Ok(ControlReply::Why(Vec::new())); // `watch` asks why an operation is slow
        }
        let mut inner = self.0.lock().expect("no test panics with it");
        match inner.refusals.pop() {
            Some(error) => Err(error.into()),
            None => {
                inner.orders.push(request);
                Ok(ControlReply::Done)
            }
        }
    }

    async fn ask(&self, _: NodeId, request: Call) -> Result<Reply, CallError> {
        panic!("unexpected request to a group: {request:?}")
    }
}

fn nothing(_: &mut ClusterState, _: &ControlRequest) {}

/// Makes node `to` the leader of `group`.
fn lead(cluster: &mut ClusterState, group: GroupId, to: NodeId) {
    for answer in cluster.answers.values_mut().flatten() {
        for status in answer.groups.iter_mut().filter(|status| status.group == group) {
            status.leader = Some(to);
            status.ballot.round += 1;
            let end = samples::now().latest().plus_micros(4_000_000);
            status.lease_end = (status.node == to).then_some(end);
        }
    }
}

fn drained(cluster: &mut ClusterState, order: &ControlRequest) {
    let ControlRequest::Drain { node, on } = *order else { panic!("not {order:?}") };
    if on {
        // First the node is marked as draining. Then it hands over one leadership per step.
        let info = cluster.map.nodes.get_mut(&node).expect("it is known");
        if info.state != NodeState::Draining {
            info.state = NodeState::Draining;
        } else if let Some(group) = cluster.groups().iter().find(|group| group.leader == Some(node))
        {
            let group = group.id;
            lead(cluster, group, NodeId(1));
        }
    } else {
        cluster.map.nodes.get_mut(&node).expect("it is known").state = NodeState::Active;
    }
}

/// Replaces the lost node in one group per step, then removes it from the cluster.
fn replaced(cluster: &mut ClusterState, order: &ControlRequest) {
    let ControlRequest::Replace { lost, by } = *order else { panic!("not {order:?}") };
    let of_lost = cluster
        .groups()
        .iter()
        .find(|group| group.members.voters.contains(&lost) && group.members.voters.len() > 1)
        .map(|group| group.id);
    let Some(id) = of_lost else {
        cluster.map.nodes.get_mut(&lost).expect("it is known").state = NodeState::Removed;
        cluster.answers.remove(&lost);
        return;
    };
    let change = |members: &mut proto::request::Members| {
        members.voters.remove(&lost);
        members.voters.extend(by);
    };
    change(&mut cluster.map.groups.get_mut(&id).expect("it is known").members);
    for answer in cluster.answers.values_mut().flatten() {
        answer
            .groups
            .iter_mut()
            .filter(|status| status.group == id)
            .for_each(|status| change(&mut status.members));
    }
}

#[track_caller]
fn fails_with(result: Result<(), Exit>, words: &[&str]) {
    let (Exit::Failed(text) | Exit::Usage(text)) = result.expect_err("it is refused") else {
        panic!("unexpected interrupt");
    };
    for word in words {
        assert!(text.contains(word), "no '{word}' in: {text}");
    }
}

#[tokio::test]
async fn moving_a_leader_waits_for_the_result() {
    let moved = |state: &mut ClusterState, order: &ControlRequest| {
        let ControlRequest::MoveLeader { group, to } = *order else { panic!("not {order:?}") };
        lead(state, group, to);
    };
    let cluster = FakeCluster::new(samples::healthy(), moved);
    move_leader(&cluster, GroupId(1), NodeId(3), &Wait::default()).await.expect("it moves");
    let order = ControlRequest::MoveLeader { group: GroupId(1), to: NodeId(3) };
    assert_eq!(cluster.orders(), [order]);
    move_leader(&cluster, GroupId(1), NodeId(3), &Wait::default()).await.expect("it is there");
    assert_eq!(cluster.orders().len(), 1, "a state that is already reached needs no command");
}

#[tokio::test]
async fn a_refused_move_succeeds_if_the_node_has_begun_to_lead() {
    // An earlier order takes effect after the command's first look at the cluster.
    let late = |state: &mut ClusterState, _: &ControlRequest| {
        if state.map.version == samples::now().latest() {
            lead(state, GroupId(1), NodeId(3));
        }
        state.map.version = samples::now().latest();
    };
    let refusal = [Error::FailedPrecondition("n3 is already the leader".into())];
    let (order, wait) =
        (ControlRequest::MoveLeader { group: GroupId(1), to: NodeId(3) }, Wait::default());
    let cluster = FakeCluster::new(samples::healthy(), late);
    cluster.order(order).await.expect("it is accepted");
    move_leader(&cluster.refusing(&refusal), GroupId(1), NodeId(3), &wait).await.expect("n3 leads");
    let unchanged = FakeCluster::new(samples::healthy(), nothing).refusing(&refusal);
    fails_with(move_leader(&unchanged, GroupId(1), NodeId(3), &wait).await, &["already"]);
}

/// E6: the encoded status does not say whether a replica has stopped, so `collect` asks for that
/// separately.
#[tokio::test]
async fn a_replica_that_has_stopped_is_a_warning() {
    let mut cluster = samples::healthy();
    let warnings = |cluster: &ClusterState| crate::commands::admin::warnings::of(cluster);
    assert!(warnings(&cluster).is_empty());
    let answer = cluster.answers.get_mut(&NodeId(3)).and_then(|answer| answer.as_mut().ok());
    let status = &mut answer.expect("it answers").groups[1];
    assert!(status.applied < status.chosen);
    status.stopped = Some("the replica of g1 on n3 has stopped".into());
    let collected = collect(&FakeCluster::new(cluster, nothing)).await.expect("there is a map");
    let messages = warnings(&collected);
    assert_eq!(messages[0].message, "the replica of g1 on n3 has stopped");
    assert_eq!(messages.len(), 1);
}

#[tokio::test]
async fn unknown_names_are_refused_with_the_known_ones() {
    let cluster = FakeCluster::new(samples::healthy(), nothing);
    let wait = Wait::default();
    let to = |group, node| move_leader(&cluster, GroupId(group), NodeId(node), &wait);
    fails_with(to(1, 9).await, &["unknown node n9", "n1 (zone a), n2 (zone b), n3 (zone c)"]);
    fails_with(to(7, 1).await, &["unknown group g7", "of 3 groups, g0, g1, g2"]);
    let mut state = samples::healthy();
    state.map.nodes.insert(NodeId(4), info(4));
    let cluster = FakeCluster::new(state, nothing);
    let refused = move_leader(&cluster, GroupId(1), NodeId(4), &wait).await;
    fails_with(refused, &["n4 cannot lead g1", "n1, n2, n3 can"]);
    assert!(cluster.orders().is_empty());
}

#[tokio::test]
async fn a_drained_node_leads_nothing_in_the_end() {
    let cluster = FakeCluster::new(samples::healthy(), drained);
    drain(&cluster, NodeId(2), true, &Wait::default()).await.expect("it drains");
    let state = collect(&cluster).await.expect("it is made up");
    assert_eq!(led_by(&state, NodeId(2)), 0);
    drain(&cluster, NodeId(2), false, &Wait::default()).await.expect("it may lead again");
    assert_eq!(cluster.orders().len(), 2);
}

#[tokio::test]
async fn an_order_is_repeated_until_a_leader_accepts_it() {
    let busy = [Error::NotLeader { hint: None }, Error::DeadlineExceeded("an election".into())];
    let cluster = FakeCluster::new(samples::healthy(), drained).refusing(&busy);
    let wait = Wait { no_wait: true, json: true };
    drain(&cluster, NodeId(2), true, &wait).await.expect("a leader accepts it");
    let state = collect(&cluster).await.expect("it is made up");
    assert_eq!(led_by(&state, NodeId(2)), 1, "--no-wait returns at once");
    let never = Error::FailedPrecondition("not while it rains".into());
    let cluster = FakeCluster::new(samples::healthy(), nothing).refusing(&[never]);
    fails_with(drain(&cluster, NodeId(2), true, &wait).await, &["not while it rains"]);
}

#[tokio::test]
async fn a_lost_node_is_replaced_in_each_group() {
    let mut state = samples::healthy();
    state.map.nodes.insert(NodeId(4), info(4));
    let mut fourth = samples::answer(3);
    fourth.groups.clear();
    state.answers.insert(NodeId(4), Ok(fourth));
    let wait = Wait::default();
    let alive = FakeCluster::new(state.clone(), nothing);
    let refused = replace(&alive, NodeId(3), Some(NodeId(4)), false, &wait).await;
    fails_with(refused, &["n3 answers, so it is not lost", "--force"]);
    silence(&mut state, 3, "gone");
    let cluster = FakeCluster::new(state, replaced);
    fails_with(
        replace(&cluster, NodeId(3), Some(NodeId(3)), false, &wait).await,
        &["its own place"],
    );
    replace(&cluster, NodeId(3), Some(NodeId(4)), false, &wait).await.expect("it is replaced");
    let state = collect(&cluster).await.expect("it is made up");
    assert_eq!((replicas_at(&state, NodeId(3)), replicas_at(&state, NodeId(4))), (0, 3));
    replace(&cluster, NodeId(3), Some(NodeId(4)), false, &wait).await.expect("it has been");
    assert_eq!(cluster.orders().len(), 1);
}

#[tokio::test]
async fn groups_lost_with_a_node_are_reported_and_not_waited_for() {
    let mut state = samples::healthy();
    let alone = &mut state.map.groups.get_mut(&GroupId(2)).expect("it is there").members;
    alone.voters = [NodeId(3)].into();
    for answer in state.answers.values_mut().flatten() {
        answer.groups.retain(|status| status.group != GroupId(2) || status.node == NodeId(3));
    }
    silence(&mut state, 3, "gone");
    assert_eq!(groups_lost_with(&state, NodeId(3)), [], "it may come back");
    let cluster = FakeCluster::new(state, replaced);
    let wait = Wait::default();
    replace(&cluster, NodeId(3), None, false, &wait).await.expect("the others do without it");
    let state = collect(&cluster).await.expect("it is made up");
    assert_eq!(
        (replicas_at(&state, NodeId(3)), groups_lost_with(&state, NodeId(3))),
        (1, vec![GroupId(2)])
    );
}

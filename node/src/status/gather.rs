//! Collects the cluster state by querying every node.

use crate::status::cluster_state::{Answer, ClusterState, Group};
use access::Question;
use cluster::PaceReport;
use futures::future::{join, join_all, join3};
use proto::control::{ControlReply, ControlRequest};
use proto::operation::{Call, Operation, Readiness};
use proto::request::{ReadSet, Reply, ReplyBody};
use proto::universe::{NodeState, UniverseMap};
use proto::{Error, GroupId, NodeId};
use rpc::CallError;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;
use truetime::Timestamp;

/// The requests that find out the state of a cluster.
pub trait Nodes: Sync {
    /// Returns the newest map that any node has.
    ///
    /// # Errors
    /// No node answers.
    fn map(&self) -> impl Future<Output = Result<UniverseMap, String>> + Send;

    /// Sends a request to a node.
    ///
    /// # Errors
    /// The node rejects the request or does not respond.
    fn node(
        &self,
        node: NodeId,
        request: ControlRequest,
    ) -> impl Future<Output = Result<ControlReply, CallError>> + Send;

    /// Asks a node whether it can replace another one.
    ///
    /// # Errors
    /// The node rejects the request or does not respond.
    fn readiness(&self, node: NodeId) -> impl Future<Output = Result<Readiness, CallError>> + Send;
}

/// All requests of an operator.
pub trait Control: Nodes {
    /// Sends a command to the root group leader.
    ///
    /// # Errors
    /// The leader rejects the command, or there is no leader.
    fn order(
        &self,
        request: ControlRequest,
    ) -> impl Future<Output = Result<ControlReply, CallError>> + Send;

    /// Sends a request to a group's replica on a given node.
    ///
    /// # Errors
    /// The replica rejects the request or does not respond.
    fn ask(
        &self,
        node: NodeId,
        call: Call,
    ) -> impl Future<Output = Result<Reply, CallError>> + Send;
}

/// The maximum number of replicas per node that the client checks for having stopped. Only replicas
/// with unapplied entries are checked.
const CHECKED_MAX: usize = 8;
/// A node that does not answer within this time is reported as silent.
const NODE_TIMEOUT: Duration = Duration::from_secs(3);

/// Collects the map and every node's responses. Nodes are queried concurrently, so several
/// unresponsive nodes take no longer than one.
///
/// # Errors
/// No node has a map, or all refuse the caller. An unresponsive node is not an error; the result records why it did not
/// respond.
pub async fn collect(control: &impl Nodes) -> Result<ClusterState, String> {
    let map = control.map().await?;
    let present = map.nodes.values().filter(|info| info.state != NodeState::Removed);
    let nodes: Vec<NodeId> = present.map(|info| info.node).collect();
    let answers = join_all(nodes.iter().map(|node| node_within(control, *node))).await;
    let is_refused =
        |answer: &Result<_, _>| matches!(answer, Err(Missing { is_refused: true, .. }));
    if let (Some(Err(first)), true) = (answers.first(), answers.iter().all(is_refused)) {
        return Err(first.reason.clone());
    }
    let answers = answers.into_iter().map(|answer| answer.map_err(|missing| missing.reason));
    Ok(ClusterState {
        map,
        answers: nodes.into_iter().zip(answers).collect(),
        listeners: Vec::new(),
        conditions: Vec::new(),
        conditions_unknown: Vec::new(),
        lease: None,
        time: None,
        round_trips: Default::default(),
        reads: Default::default(),
    })
}

/// Adds the nodes' conditions, and their warnings about listeners. `ask` puts a question to a node.
/// A node that answers other requests but not this one causes a warning, since it may hide one.
pub async fn add_warnings<F>(cluster: &mut ClusterState, ask: impl Fn(NodeId, Question) -> F)
where
    F: Future<Output = Option<Value>>,
{
    let nodes = cluster.answers.iter().filter(|(_, answer)| answer.is_ok()).map(|(node, _)| *node);
    let ask_all = |question: Question| {
        join_all(Vec::from_iter(nodes.clone().map(|node| ask(node, question.clone()))))
    };
    let (listeners, conditions) =
        join(ask_all(Question::Listeners), ask_all(Question::Conditions)).await;
    let unknown = nodes.zip(&conditions).filter(|(_, answer)| answer.is_none());
    cluster.conditions_unknown = unknown.map(|(node, _)| node).collect();
    cluster.listeners = distinct(listeners);
    cluster.conditions = distinct(conditions);
}

fn distinct<T: DeserializeOwned + PartialEq>(answers: Vec<Option<Value>>) -> Vec<T> {
    let lists = answers.into_iter().filter_map(|list| serde_json::from_value::<Vec<T>>(list?).ok());
    let mut all = Vec::new();
    for item in lists.flatten() {
        if !all.contains(&item) {
            all.push(item);
        }
    }
    all
}

/// Adds the lease, the keepers, the reads and the round trips. `ask` lets a node measure other nodes.
/// One node of each zone does so.
pub async fn add_pace<F>(cluster: &mut ClusterState, ask: impl Fn(NodeId, Vec<NodeId>) -> F)
where
    F: Future<Output = Option<PaceReport>>,
{
    let answering = cluster.present().filter(|info| cluster.answer(info.node).is_some());
    let answering = Vec::from_iter(answering);
    let of_zones = BTreeMap::from_iter(answering.iter().map(|info| (&info.zone, info.node)));
    let later = |node| of_zones.values().copied().skip_while(move |own| *own != node).skip(1);
    let nodes = Vec::from_iter(answering.iter().map(|info| info.node));
    let asked = Vec::from_iter(nodes.iter().map(|node| ask(*node, later(*node).collect())));
    for (from, report) in nodes.into_iter().zip(join_all(asked).await) {
        let Some(PaceReport { lease_ms, round_trips, time, reads }) = report else { continue };
        cluster.reads.insert(from, reads);
        cluster.time =
            cluster.time.take().into_iter().chain(time).max_by_key(|view| view.answering.len());
        cluster.lease = cluster.lease.max(Some(Duration::from_millis(lease_ms)));
        for (to, round_trip) in round_trips {
            let zones = [from, to].map(|node| cluster.zone(node).to_owned());
            cluster.round_trips.insert(zones, round_trip);
        }
    }
}

/// Why a node has given no answer.
struct Missing {
    reason: String,
    /// Whether the node has refused the caller (U11).
    is_refused: bool,
}

async fn node_within(control: &impl Nodes, node: NodeId) -> Result<Answer, Missing> {
    match tokio::time::timeout(NODE_TIMEOUT, answers_of(control, node)).await {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(error)) => Err(Missing {
            reason: reason(&error),
            is_refused: matches!(error, CallError::Refused(Error::FailedPrecondition(_))),
        }),
        Err(_) => Err(Missing {
            reason: format!("no answer within {} s", NODE_TIMEOUT.as_secs()),
            is_refused: false,
        }),
    }
}

/// Returns one node's responses. Its clock is read together with its groups, because a distant
/// leader's lease lasts little longer than another round trip.
async fn answers_of(control: &impl Nodes, node: NodeId) -> Result<Answer, CallError> {
    let ask = |request| control.node(node, request);
    let (report, groups, now) =
        join3(ask(ControlRequest::Node), ask(ControlRequest::Groups), ask(ControlRequest::Now))
            .await;
    let report = match report? {
        ControlReply::Node(report) => *report,
        other => return Err(unexpected("Node", &other)),
    };
    let mut groups = match groups? {
        ControlReply::Groups(groups) => groups,
        other => return Err(unexpected("Groups", &other)),
    };
    let behind = groups.iter_mut().filter(|group| group.applied < group.chosen);
    let behind = Vec::from_iter(behind.take(CHECKED_MAX));
    // The status does not say whether a replica has stopped. However, a stopped replica rejects a
    // request for its locks, and the error gives the reason.
    let asked = Vec::from_iter(behind.iter().map(|group| ask(ControlRequest::Locks(group.group))));
    for (group, asked) in behind.into_iter().zip(join_all(asked).await) {
        if let Err(CallError::Refused(Error::FailedPrecondition(reason))) = asked {
            group.stopped = Some(reason);
        }
    }
    let unready = control.readiness(node).await?.shortcomings;
    let now = match now {
        Ok(ControlReply::Now(now)) => Some(now),
        Ok(other) => return Err(unexpected("Now", &other)),
        Err(CallError::Refused(Error::ClockUnavailable { .. })) => None,
        Err(error) => return Err(error),
    };
    Ok(Answer { report, groups, now, unready })
}

/// Returns a group's locks, as reported by its leader.
///
/// # Errors
/// The node rejects the request or does not respond.
pub async fn locks(
    control: &impl Nodes,
    node: NodeId,
    group: GroupId,
) -> Result<String, CallError> {
    match control.node(node, ControlRequest::Locks(group)).await? {
        ControlReply::Locks(text) => Ok(text),
        other => Err(unexpected("Locks", &other)),
    }
}

/// Returns the timestamp up to which each of a group's replicas serves reads without waiting (R1).
/// Replicas that do not respond are omitted.
pub async fn safe_times(
    control: &impl Control,
    cluster: &ClusterState,
    group: &Group<'_>,
) -> BTreeMap<NodeId, Timestamp> {
    let asked = group.replicas.iter().map(async |replica| {
        let now = cluster.answer(replica.node)?.now?;
        let call = Call {
            group: group.id,
            generation: replica.status?.generation,
            ballot: None,
            deadline: now.latest().plus_micros(NODE_TIMEOUT.as_micros() as u64),
            onward: None,
            operation: Operation::SafeTime { what: ReadSet::Keys(Vec::new()) },
        };
        let answer = tokio::time::timeout(NODE_TIMEOUT, control.ask(replica.node, call)).await;
        match answer.ok()?.ok()?.body {
            ReplyBody::SafeTime(at) => Some((replica.node, at)),
            _ => None,
        }
    });
    join_all(asked).await.into_iter().flatten().collect()
}

fn unexpected(asked: &str, reply: &ControlReply) -> CallError {
    let text = format!("{reply:?}");
    let head: String = text.chars().take(60).collect();
    Error::FailedPrecondition(format!("unexpected answer to {asked}: {head}")).into()
}

/// Describes why a node did not respond, without naming the node.
fn reason(error: &CallError) -> String {
    match error {
        CallError::Unreachable { reason, .. } | CallError::Lost { reason, .. } => reason.clone(),
        CallError::Refused(error) => error.to_string(),
    }
}

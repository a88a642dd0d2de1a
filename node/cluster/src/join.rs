//! How a new node joins: it asks the configured addresses until the universe admits it.

use crate::error::StartError;
use proto::control::{ControlReply, ControlRequest, JoinRequest, Joined};
use proto::universe::Descriptor;
use proto::{Error, GroupId};
use rpc::{CallError, Connections, Target};
use std::time::{Duration, Instant};

const REPLY_TIMEOUT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// How often a failure to join is logged.
const LOG_EVERY: Duration = Duration::from_secs(5);

/// If a reply admits the node to the universe, returns the reply's content and the level that the
/// node's folder must have.
///
/// # Errors
/// Any other reply is returned unchanged as the error.
pub(crate) fn joined(reply: ControlReply) -> Result<(Joined, u32), ControlReply> {
    match reply {
        ControlReply::Joined(joined) => Ok((*joined, 1)),
        ControlReply::JoinedAt { joined, level } => Ok((*joined, level)),
        other => Err(other),
    }
}

/// Resends the join request until the universe admits or rejects the node.
///
/// # Errors
/// `Refused`, with the universe's reason.
pub(crate) async fn join(
    connections: &Connections,
    addresses: &[String],
    request: &JoinRequest,
) -> Result<(Joined, u32), StartError> {
    let mut pause = PAUSE;
    let mut logged: Option<Instant> = None;
    loop {
        let mut reasons = Vec::new();
        for address in addresses {
            match join_at(connections, address, request).await {
                Ok(Ok(joined)) => return Ok(joined),
                Ok(Err(reason)) => {
                    return Err(StartError::Refused { node: request.info.node, reason });
                }
                Err(error) => reasons.push(format!("{address}: {error}")),
            }
        }
        if logged.is_none_or(|at| at.elapsed() >= LOG_EVERY) {
            tracing::warn!(reasons = reasons.join("; "), "cannot join yet; trying again");
            logged = Some(Instant::now());
        }
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(PAUSE_MAX);
    }
}

/// Whether a universe already exists at any of `addresses`.
pub(crate) async fn universe_exists(connections: &Connections, addresses: &[String]) -> bool {
    for address in addresses {
        let reply =
            connections.control(&Target::address(address), &ControlRequest::Map, REPLY_TIMEOUT);
        if let Ok(ControlReply::Map(map)) = reply.await
            && !map.founding.cluster.is_empty()
        {
            return true;
        }
    }
    false
}

/// Sends the join request to the node at one address. If that node does not lead the root group,
/// sends it to the leader that the node names, and then to the members in the node's map. A node
/// without a replica of that group knows no leader.
pub(crate) async fn join_at(
    connections: &Connections,
    address: &str,
    request: &JoinRequest,
) -> Result<Result<(Joined, u32), String>, CallError> {
    let first = Target::address(address);
    let hint = match ask(connections, &first, request).await {
        Err(CallError::Refused(Error::NotLeader { hint })) => hint,
        answer => return answer,
    };
    let reply = connections.control(&first, &ControlRequest::Map, REPLY_TIMEOUT).await?;
    let ControlReply::Map(map) = reply else { return Err(unexpected_reply()) };
    let mut nodes = map.groups.get(&GroupId::ROOT).map(Descriptor::nodes).unwrap_or_default();
    nodes.retain(|node| Some(*node) != hint);
    let mut failure: CallError = Error::NotLeader { hint }.into();
    for info in hint.iter().chain(&nodes).filter_map(|node| map.nodes.get(node)) {
        match ask(connections, &Target::node(info.node, info.address.clone()), request).await {
            Err(CallError::Refused(Error::NotLeader { .. })) => {}
            Err(error) => failure = error,
            answer => return answer,
        }
    }
    Err(failure)
}

async fn ask(
    connections: &Connections,
    target: &Target,
    request: &JoinRequest,
) -> Result<Result<(Joined, u32), String>, CallError> {
    let join = ControlRequest::Join(request.clone());
    match joined(connections.control(target, &join, REPLY_TIMEOUT).await?) {
        Ok(joined) => Ok(Ok(joined)),
        Err(ControlReply::Refused { reason, .. }) => Ok(Err(reason)),
        Err(_) => Err(unexpected_reply()),
    }
}

fn unexpected_reply() -> CallError {
    Error::InvalidArgument("unexpected kind of reply".into()).into()
}

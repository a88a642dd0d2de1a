//! Puts this process at a distance from nodes on the same host, to show or test a wide cluster.
//!
//! A place belongs to the whole process, so all its links and calls share one table. A call waits
//! for the delay in both directions. A message on a link waits only when it is sent, so both nodes
//! need the same entry.

use proto::NodeId;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;

static ONE_WAY: OnceLock<BTreeMap<NodeId, Duration>> = OnceLock::new();

/// Sets the one-way delay to each node. Only the first call has an effect.
pub fn set(one_way: impl IntoIterator<Item = (NodeId, Duration)>) {
    ONE_WAY.get_or_init(|| one_way.into_iter().collect());
}

/// The one-way delay to a node, if it has one.
pub(crate) fn to(node: NodeId) -> Option<Duration> {
    ONE_WAY.get()?.get(&node).copied()
}

/// Waits for one way to or from a node.
pub(crate) async fn travel(node: Option<NodeId>) {
    if let Some(delay) = node.and_then(to) {
        Box::pin(tokio::time::sleep(delay)).await;
    }
}

//! The universe's setting for the length of leases (L9), and a node's report of its distances.
//!
//! Each server reads the setting for itself. They need not agree, because a leader counts each vote
//! with the length that its voter states (L8).

use crate::root::Root;
use crate::server::Inner;
use futures::future::join_all;
use proto::control::ControlRequest;
use proto::round_trip::ROUND_TRIP_MAX;
use proto::{Error, Key, NodeId, root_rows};
use serde::{Deserialize, Serialize};
use spanserver::Server;
use spanserver::runtime::Node;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};
use txn::client::{ReadWrite, TimestampBound};

/// The lengths that a universe may choose.
const LEASE_MS: RangeInclusive<u64> = 500..=30_000;
/// How often a server reads the setting.
const READ_EVERY: Duration = Duration::from_secs(1);
/// The most nodes that one report measures.
const MEASURED_MAX: usize = 64;

/// The value of the root group's row `e`.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Setting {
    lease_ms: u64,
}

/// The answer to [`access::Question::Pace`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PaceReport {
    /// The length of the votes that the node grants.
    pub lease_ms: u64,
    /// The round trip to each node that has answered.
    pub round_trips: Vec<(NodeId, Duration)>,
    /// The keepers, if the node has cluster time.
    #[serde(default)]
    pub time: Option<truetime::cluster::Overview>,
    /// The read requests that the node has answered since its start.
    pub reads: u64,
}

fn key() -> Key {
    root_rows::key(root_rows::LEASE, b"")
}

/// The longest round trip between the servers, as this node's groups know it.
pub(crate) async fn round_trip(node: &Node) -> Duration {
    node.inspect(Server::round_trip).await.into_iter().max().unwrap_or_default()
}

/// Passes the setting to this node's groups.
pub(crate) async fn follow_lease(root: Arc<Root>) {
    let mut known = None;
    loop {
        let read = async { root.client.snapshot(TimestampBound::Strong)?.get(&key()).await };
        // Without a leader of the root group, the last setting stays.
        if let Ok(Some(row)) = read.await
            && known.as_ref() != Some(&row)
        {
            match serde_json::from_slice(known.insert(row)) {
                Ok(Setting { lease_ms }) => root.node.set_lease(lease_ms.min(*LEASE_MS.end())),
                Err(error) => tracing::warn!(%error, "cannot read the length of leases"),
            }
        }
        tokio::time::sleep(READ_EVERY).await;
    }
}

impl Inner {
    /// Stores the setting.
    pub async fn set_lease(&self, lease_ms: u64) -> Result<(), Error> {
        if !LEASE_MS.contains(&lease_ms) {
            let (shortest, longest) = (LEASE_MS.start(), LEASE_MS.end() / 1_000);
            return Err(Error::InvalidArgument(format!(
                "a lease must last from {shortest} ms to {longest} s"
            )));
        }
        let write = |txn: ReadWrite| async move {
            txn.put(key(), serde_json::to_vec(&Setting { lease_ms }).expect("a number").into());
            Ok::<(), Error>(())
        };
        self.root.client.run(write).await?;
        tracing::info!(lease_ms, "changed the length of leases");
        Ok(())
    }

    /// Measures the round trips to these nodes.
    pub async fn pace(&self, nodes: &[NodeId]) -> PaceReport {
        let measure = |node: NodeId| async move {
            let mut shortest = Duration::MAX;
            // The first request may have to open a connection.
            for _ in 0..2 {
                let sent = Instant::now();
                self.root
                    .transport
                    .control(node, ControlRequest::Now, 2 * ROUND_TRIP_MAX)
                    .await
                    .ok()?;
                shortest = shortest.min(sent.elapsed());
            }
            Some((node, shortest))
        };
        let measured = join_all(nodes.iter().copied().take(MEASURED_MAX).map(measure)).await;
        PaceReport {
            lease_ms: self.node.inspect(Server::lease_ms).await.into_iter().max().unwrap_or(0),
            round_trips: measured.into_iter().flatten().collect(),
            time: self.root.time.as_ref().map(|time| time.overview()),
            reads: self.node.meters().await.reads.count(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_setting_keeps_its_bytes() {
        let stored = include_str!("../../../tests/levels/6/lease.json").trim();
        let setting = Setting { lease_ms: 2_500 };
        assert_eq!(serde_json::to_string(&setting).unwrap(), stored);
        assert_eq!(serde_json::from_str::<Setting>(stored).unwrap(), setting);
    }
}

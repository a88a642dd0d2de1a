//! Sends control requests to cluster nodes.

use super::map_cache::MapCache;
use super::wire::Wire;
use crate::ControlError;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::control::{ControlReply, ControlRequest};
use proto::{Error, NodeId};
use rpc::{CallError, Target};
use sql::ErrorKind;
use sql::Raise;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long to look for the root group's leader, and the pause between two rounds of requests.
const LEADER_TIMEOUT: Duration = Duration::from_secs(10);
const LEADER_PAUSE: Duration = Duration::from_millis(50);
/// The timeout for a control request to a node.
const CONTROL_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for a request to raise the level. It is longer because the leader contacts every
/// node, and each node writes a file.
const RAISE_TIMEOUT: Duration = Duration::from_secs(15);

/// Sends control requests. Clones share the connections and the map.
#[derive(Clone)]
pub(super) struct Control {
    pub wire: Arc<dyn Wire>,
    pub map: Arc<MapCache>,
}

impl Control {
    /// Sends a request to one node.
    pub async fn node(
        &self,
        node: NodeId,
        request: ControlRequest,
    ) -> Result<ControlReply, ControlError> {
        let address = self.map.address(node);
        let unknown = || ControlError::Unknown { node, known: self.map.nodes() };
        let to = Target::node(node, address.ok_or_else(unknown)?);
        let timeout = match request {
            ControlRequest::Raise(_) => RAISE_TIMEOUT,
            _ => CONTROL_TIMEOUT,
        };
        let reply = self.wire.control(to, request, timeout).await?;
        if let ControlReply::Map(map) = &reply {
            self.map.update((**map).clone());
        }
        Ok(reply)
    }

    /// Sends a request to the nodes in turn until one can answer it. If a node names the leader,
    /// the leader is asked next.
    pub async fn any(&self, request: ControlRequest) -> Result<ControlReply, ControlError> {
        let began = Instant::now();
        loop {
            let mut last = None;
            let mut hinted: Option<NodeId> = None;
            for node in self.map.nodes() {
                let node = hinted.take().unwrap_or(node);
                match self.node(node, request.clone()).await {
                    Ok(reply) => return Ok(reply),
                    Err(error) => {
                        match &error {
                            ControlError::Call(CallError::Refused(Error::NotLeader { hint })) => {
                                hinted = *hint;
                            }
                            ControlError::Call(CallError::Refused(_)) => return Err(error),
                            _ => {}
                        }
                        last = Some(error);
                    }
                }
            }
            if began.elapsed() >= LEADER_TIMEOUT {
                return Err(last.unwrap_or_else(|| {
                    let message = "all nodes of the cluster were removed";
                    ControlError::Call(Error::FailedPrecondition(message.into()).into())
                }));
            }
            tokio::time::sleep(LEADER_PAUSE).await;
        }
    }

    /// Returns the function that raises the level of the universe when a statement needs it.
    pub fn raise(self) -> Raise {
        Arc::new(move |level| {
            let control = self.clone();
            async move {
                let raised: BoxFuture<'_, _> = control.any(ControlRequest::Raise(level)).boxed();
                raised.await.map(drop).map_err(|error| {
                    let message = format!("the universe cannot use this feature yet: {error}");
                    sql::Error::new(ErrorKind::Unavailable, message).with_hint(
                        "nothing was changed; start or upgrade all servers, and try again",
                    )
                })
            }
            .boxed()
        })
    }
}

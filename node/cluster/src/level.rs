//! The universe's level, which determines the encodings allowed for its data (E2 to E4).
//!
//! ```text
//!   Raise(n) ─▶ does every node that is not removed support level n?
//!            ─▶ NameLevel(n) ─▶ every node updates node.toml, and refuses programs of a lower level
//!            ─▶ row `l` of the root group = n, in a transaction that finds no new nodes
//! ```
//! [`raise()`] performs these steps in order. The simulator uses the same function.
//!
//! The transaction that admits a joining node reads row `l`. If that transaction commits first, the
//! one that raises the level sees the new node. Otherwise the node is admitted only if it supports
//! level n.

use crate::root::Root;
use crate::rows;
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use proto::control::{ControlReply, ControlRequest};
use proto::level::OLDEST;
use proto::universe::NodeState;
use proto::{Error, NodeId};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};
use txn::client::network::Network;
use txn::client::{RaiseSteps, ReadWrite, raise};

/// How long the root group leader may take to raise the level.
const RAISE_TIMEOUT: Duration = Duration::from_secs(15);
/// The pause before the next node is asked, in the search for the root group leader.
const SEARCH_PAUSE: Duration = Duration::from_millis(20);
/// How long to wait for each reply from a node.
const REPLY_TIMEOUT: Duration = Duration::from_secs(5);
/// The longest pause between two reads of the universe's level, while a raise is in progress.
const ASK_EVERY: Duration = Duration::from_secs(2);

/// A handle for raising the universe's level. It works on any node.
#[derive(Clone)]
pub struct Levels(pub(crate) Arc<Root>);

impl Levels {
    /// Raises the universe's level, which is the highest level at which programs may write data
    /// (E2). If another node is the root group leader, forwards the request to it.
    ///
    /// # Errors
    /// Returns `FailedPrecondition`, naming the node, if a node cannot read the level. Returns
    /// `NotLeader` if no leader is found in 15 seconds.
    pub async fn raise(&self, level: u32) -> Result<(), Error> {
        let root = &self.0;
        let begun = Instant::now();
        // A node gives no hint during an election, or if it has no replica of the root group.
        let mut nodes = root.transport.nodes().into_iter().cycle();
        let mut result = root.raise(level).await;
        while let Err(Error::NotLeader { hint }) = result
            && begun.elapsed() < RAISE_TIMEOUT
        {
            tokio::time::sleep(SEARCH_PAUSE).await;
            result = match hint.or_else(|| nodes.next()) {
                Some(node) if node != root.node.id() => {
                    root.transport.control(node, ControlRequest::Raise(level), RAISE_TIMEOUT).await
                }
                _ => root.raise(level).await,
            };
        }
        result.map(drop)
    }
}

/// Tracks the universe's level, which limits the encodings that this node may write (E2). The
/// universe's level never exceeds the level of the node's folder, so this task polls only while the
/// last known level is below the folder's.
pub(crate) async fn keep_level(root: Arc<Root>) {
    let mut named = root.level.subscribe();
    let mut known = 0;
    loop {
        let mut pause = ASK_EVERY / 256;
        while known < *named.borrow_and_update() {
            match stored_level(&root).await {
                Ok(level) if level > known => {
                    known = level;
                    root.node.may_write(level);
                }
                _ => {
                    tokio::time::sleep(pause).await;
                    pause = ASK_EVERY.min(2 * pause);
                }
            }
        }
        if named.changed().await.is_err() {
            return;
        }
    }
}

/// Reads the universe's level, and first raises it to [`OLDEST`]. This program needs no such raise,
/// but a leader of the previous release refuses large commits until it has happened.
async fn stored_level(root: &Arc<Root>) -> Result<u32, Error> {
    let level = root.current().await?;
    if level < OLDEST {
        Levels(root.clone()).raise(OLDEST).await?;
    }
    Ok(level.max(OLDEST))
}

impl Root {
    /// Raises the universe's level (E2), if this node is the root group leader.
    pub async fn raise(&self, level: u32) -> Result<ControlReply, Error> {
        self.check_leader().await?;
        let map = self.reload().await?;
        let present = map.nodes.values().filter(|info| info.state != NodeState::Removed);
        let nodes: BTreeSet<NodeId> = present.map(|info| info.node).collect();
        raise(level, &nodes, self).await?;
        Ok(ControlReply::Done)
    }
}

impl RaiseSteps for Root {
    fn current(&self) -> BoxFuture<'_, Result<u32, Error>> {
        let current = |txn: ReadWrite| async move { rows::read_level(&txn).await };
        async move { self.client.run(current).await.map(|(level, _)| level) }.boxed()
    }

    fn reads(&self, node: NodeId) -> BoxFuture<'_, Result<u32, Error>> {
        if node == self.node.id() {
            return ready(Ok(self.level.newest())).boxed();
        }
        self.transport.reads(node, REPLY_TIMEOUT).boxed()
    }

    fn name(&self, node: NodeId, level: u32) -> BoxFuture<'_, Result<(), Error>> {
        if node == self.node.id() {
            return ready(self.level.raise(level)).boxed();
        }
        let name = ControlRequest::NameLevel(level);
        async move { self.transport.control(node, name, REPLY_TIMEOUT).await.map(drop) }.boxed()
    }

    fn allow<'a>(
        &'a self,
        level: u32,
        nodes: &'a BTreeSet<NodeId>,
    ) -> BoxFuture<'a, Result<(), Error>> {
        let write = move |txn: ReadWrite| async move {
            if rows::read_level(&txn).await? >= level {
                return Ok(());
            }
            if !rows::present_nodes(&txn).await?.is_subset(nodes) {
                let message = "a node has joined meanwhile: ask again";
                return Err(Error::FailedPrecondition(message.into()));
            }
            rows::write_level(&txn, level);
            Ok(())
        };
        async move {
            self.client.run(write).await?;
            tracing::info!(level, "the universe may write a newer level");
            Ok(())
        }
        .boxed()
    }
}

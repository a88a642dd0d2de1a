//! The functions that released programs call with a [`Body`] or a [`Transport`], or by an old name.

pub mod transport;

use crate::client::router::Router;
use crate::client::{Client, ClientClock, ClientConfig, Placement};
use crate::server::{Effects, Manager, RequestId};
use proto::operation::unsupported;
use proto::request::{Body, Reply};
use proto::{Ballot, Error, GroupId, NodeId};
use std::sync::Arc;
use transport::{Transport, network};
use truetime::{Interval, Timestamp};

impl Client {
    /// Creates a client from its components.
    pub fn new(
        transport: Arc<dyn Transport>,
        clock: Arc<dyn ClientClock>,
        placement: Arc<dyn Placement>,
        config: ClientConfig,
    ) -> Client {
        Client::over(network(transport), clock, placement, config)
    }
}

impl Router {
    /// Creates a router that knows nothing about the groups yet.
    pub fn new(
        transport: Arc<dyn Transport>,
        clock: Arc<dyn ClientClock>,
        placement: Arc<dyn Placement>,
        config: &ClientConfig,
    ) -> Router {
        Router::over(network(transport), clock, placement, config)
    }

    /// Sends a request to a group's leader, under any ballot.
    ///
    /// # Errors
    /// The same as for [`ask_under`](Self::ask_under).
    pub async fn ask(&self, group: GroupId, body: Body) -> Result<Reply, Error> {
        self.ask_under(group, body, None).await
    }

    /// Sends a request to the leader of a group. If `pinned` is set, the request is valid only
    /// under that ballot, and a later leader refuses it (X3).
    ///
    /// # Errors
    /// Returns any error from the leader. If no leader replies within the operation time limit,
    /// returns `ClockUnavailable` if a majority of the nodes have no clock bound (T5), and
    /// `DeadlineExceeded` otherwise. Neither error says whether the request took effect. Use the
    /// transaction id to find out (X9).
    pub async fn ask_under(
        &self,
        group: GroupId,
        body: Body,
        pinned: Option<Ballot>,
    ) -> Result<Reply, Error> {
        self.call_within(group, body.into(), pinned, self.limits()).await?.ok_or_else(unsupported)
    }

    /// Sends a request to one node, whether or not it is the group's leader. The request is not
    /// resent if no reply arrives.
    ///
    /// # Errors
    /// Returns the node's error, or `DeadlineExceeded`.
    pub async fn ask_node(&self, node: NodeId, group: GroupId, body: Body) -> Result<Reply, Error> {
        self.call_node(node, group, body.into()).await
    }

    /// Sends a request to the known leader and ignores the answer.
    pub fn tell(&self, group: GroupId, body: Body) {
        self.post(group, body.into());
    }
}

impl Manager {
    /// Ensures that later entries get timestamps above `at`, also under the next leader (L3 to L5).
    pub fn vow(&mut self, at: Timestamp) {
        self.raise_s_max(at);
    }

    /// Returns the timestamp that this follower should ask the leader to promise (R2).
    pub fn wants_word(&self, now: Interval) -> Option<Timestamp> {
        self.wanted_promise(now)
    }

    /// Handles a client's request. The caller must first check the deadline. It must also check
    /// either that this replica is the leader with a valid lease, or that the request is a read at
    /// a timestamp and the replica has a tablet. `ballot` is the ballot that the client named
    /// (X12).
    pub fn request(
        &mut self,
        now: Interval,
        id: RequestId,
        (ballot, deadline): (Option<Ballot>, Timestamp),
        body: Body,
        out: &mut Effects,
    ) {
        self.call(now, id, (ballot, deadline), body.into(), out);
    }
}

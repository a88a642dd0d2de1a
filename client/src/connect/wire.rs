//! The network operations that a connection uses.

use futures::future::BoxFuture;
use proto::Error;
use proto::control::{ControlReply, ControlRequest};
use proto::operation::Call;
use proto::request::Reply;
use rpc::security::Security;
use rpc::trace::TraceContext;
use rpc::{CallError, Connections, Faults, Target};
use std::sync::Arc;
use std::time::Duration;
use truetime::TrueTime;

/// The maximum time that a server spends on a request. The router gives up earlier, which also
/// cancels the request at the server.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// Sends requests to servers.
pub(super) trait Wire: Send + Sync + 'static {
    /// Sends a request to a group at a node. Returns `None` if the answer is lost; the request may
    /// still have been executed. Dropping the future cancels
    /// the request at the server.
    fn ask(&self, to: Target, call: Call) -> BoxFuture<'static, Option<Result<Reply, Error>>>;

    /// Rejects all later responses that do not come from this universe.
    fn belong_to(&self, cluster: &str);

    /// Refuses requests to servers that have changed to cluster time, and tells `clock` of that.
    fn keep_own_time(&self, clock: TrueTime);

    /// Attaches the trace context to every request sent to a group ([`Connections::trace_with`]).
    fn trace_with(&self, context: TraceContext);

    /// Sends a control request with the timeout `within`.
    fn control(
        &self,
        to: Target,
        request: ControlRequest,
        within: Duration,
    ) -> BoxFuture<'static, Result<ControlReply, CallError>>;
}

/// Sends requests over gRPC.
pub(super) struct Grpc(Connections);

impl Grpc {
    /// Creates the sender. It opens a connection to a server when the first request is sent.
    pub fn new(security: Security) -> Grpc {
        // Faults are only injected into connections between nodes, so a client has none.
        let faults = Arc::new(Faults::new(0));
        Grpc(Connections::new(security, faults, rand::random()))
    }
}

impl Wire for Grpc {
    fn ask(&self, to: Target, call: Call) -> BoxFuture<'static, Option<Result<Reply, Error>>> {
        self.0.send(&to, call, REQUEST_TIMEOUT)
    }

    fn belong_to(&self, cluster: &str) {
        self.0.belong_to(cluster);
    }

    fn keep_own_time(&self, clock: TrueTime) {
        self.0.vet_with(move |map| super::cluster_time::refuse_change(map, &clock));
    }

    fn trace_with(&self, context: TraceContext) {
        self.0.trace_with(context);
    }

    fn control(
        &self,
        to: Target,
        request: ControlRequest,
        within: Duration,
    ) -> BoxFuture<'static, Result<ControlReply, CallError>> {
        self.0.control(&to, &request, within)
    }
}

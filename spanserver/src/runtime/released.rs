//! The call that released programs send requests with.

use super::Node;
use proto::Error;
use proto::request::{Reply, Request};
use tokio::sync::oneshot;

impl Node {
    /// Sends a client's request. The returned receiver gets the reply, or an error if the node
    /// stops.
    pub fn ask(&self, request: Request) -> oneshot::Receiver<Result<Reply, Error>> {
        self.serve(request.into())
    }
}

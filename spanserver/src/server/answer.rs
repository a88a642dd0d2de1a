//! Replies to clients, and the leases that they depend on (L6).

use proto::Error;
use proto::plant::has_fault;
use proto::request::Reply;
use truetime::{Interval, Timestamp};
use txn::server::RequestId;

/// A reply to a client.
#[derive(Debug)]
pub struct Answer {
    /// The request id.
    pub id: RequestId,
    /// The result.
    pub result: Result<Reply, Error>,
    /// When the lease that the reply depends on expires. The reply must be sent before then. `None`
    /// if the reply does not depend on a lease.
    pub lease_end: Option<Timestamp>,
}

impl Answer {
    /// Checks the lease when the reply is sent. `now` must be a fresh clock reading, because the
    /// process may have been paused since the step (L6).
    pub fn leave(self, now: Interval) -> (RequestId, Result<Reply, Error>) {
        let over = self.lease_end.is_some_and(|end| !now.before(end));
        if over && !has_fault(txn::plants::LEASE_AT_START_ONLY) {
            return (self.id, Err(Error::NotLeader { hint: None }));
        }
        (self.id, self.result)
    }
}

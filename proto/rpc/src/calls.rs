//! Calls multiplexed as numbered frames over one connection.
//!
//! All callers in a process share one connection to a server. A single system call writes all
//! waiting requests, or all replies that are ready. In contrast, each gRPC call needs several
//! HTTP/2 frames and its own system calls at both ends.
//!
//! ```text
//!   callers ──► waiting requests ──► one write ═══ TCP or TLS ═══► one read ──► handlers
//!      ▲                                                                           │ in any
//!      └───── by number ◄── one read ═══════════════════════════ one write ◄───────┘ order
//! ```
//!
//! ## Large messages
//! A frame holds at most [`CONTENT_BYTES_MAX`] bytes, so that no message is stuck behind another
//! for long. A larger request is sent as a gRPC call, on a second connection that is opened when
//! first needed. A larger reply is split into several frames, which are interleaved with other
//! replies.
//!
//! ## Limits
//! - A connection has at most [`BYTES_MAX`] bytes of requests, and about [`CALLS_MAX`] requests, in
//!   flight. Further requests wait at the caller.
//! - A server stops reading while its client is not reading replies. A client always reads.
//!
//! ## Which requests were executed
//! A client knows that a request was *not* executed in two cases. Either the client has not written
//! the request, or the request's number is above the last number that a stopping server executes
//! ([`Kind::Stop`](crate::frames::Kind::Stop)). The client then sends the request on a new
//! connection. If a connection breaks in any other way, the written requests may have been executed
//! (X9, X11).
//!
//! After the leader has checked its lease for a read (L6), the reply may be delayed by a busy
//! socket. The read is still correct, because its value was current at the time of that check,
//! which falls within the call.

mod client;
mod server;

pub(crate) use client::FrameClient;
pub(crate) use server::serve;

use crate::dial::GrpcClient;
use crate::envelope::ENVELOPE_BYTES;
use crate::frames::CONTENT_BYTES_MAX;
use crate::wire::Envelope;
use std::sync::Arc;
use std::time::Instant;
use tonic::{Response, Status};

/// Maximum number of concurrent calls per connection. Further calls wait at the caller.
pub(crate) const CALLS_MAX: usize = 10_000;
/// Maximum total size of in-flight requests per connection. The same limit applies to a client's
/// unsent large replies: once they reach it, the server collects no further replies from its
/// handlers.
pub(crate) const BYTES_MAX: usize = 16 << 20;

/// The remote procedures that a client can call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Procedure {
    /// A request to a group.
    Ask,
    /// A request about the universe.
    Control,
}

/// The client side of an open connection.
#[derive(Clone)]
pub(crate) enum Client {
    Frames(Arc<FrameClient>),
    Grpc(GrpcClient),
}

impl Client {
    /// Sends a request and waits for its reply. The server stops working on the request after
    /// `until`, or when the future is dropped.
    ///
    /// # Errors
    /// Returns a gRPC status, even if the connection uses frames.
    pub async fn call(
        &mut self,
        procedure: Procedure,
        envelope: Envelope,
        until: Instant,
    ) -> Result<Envelope, Status> {
        let client = match self {
            Client::Frames(client) => return client.call(procedure, envelope, until).await,
            Client::Grpc(client) => client,
        };
        let mut request = tonic::Request::new(envelope);
        request.set_timeout(until.saturating_duration_since(Instant::now()));
        let reply = match procedure {
            Procedure::Ask => client.ask(request).await,
            Procedure::Control => client.control(request).await,
        };
        reply.map(Response::into_inner)
    }
}

/// Whether a request fits into a frame.
pub(crate) fn fits(request: &Envelope) -> bool {
    request.body.len() + ENVELOPE_BYTES <= CONTENT_BYTES_MAX
}

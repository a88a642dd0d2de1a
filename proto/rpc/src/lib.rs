//! # Connections between processes
//!
//! A single service on one port ([`Server`]) serves other nodes, clients and operators. The
//! envelopes are Protocol Buffers (`proto/meridian.proto`). They carry `proto` types in that
//! crate's own encoding. This crate moves bytes and authenticates peers. It does not depend on
//! Paxos: messages between nodes are opaque here.
//!
//! ```text
//!     node 3                                              node 1
//!   ┌──────────────┐   Link: Hello, then frames of       ┌──────────────┐
//!   │ Links::send ─┼──► messages of all groups ─────────►│ Backend::    │
//!   │              │◄── both ways, two streams ──────────┤   deliver    │
//!   └──────────────┘                                     │              │
//!     client                                             │              │
//!   ┌──────────────┐   Ask: one Call, one Reply          │ Backend::    │
//!   │ Connections ─┼────────────────────────────────────►│   serve      │
//!   │              │   Control: about the universe       │   control    │
//!   └──────────────┘                                     └──────────────┘
//! ```
//!
//! - [`security`]: mutual TLS, and the name in a certificate that identifies a node. Every failed
//!   handshake is logged with the reason.
//! - [`hello`]: the first message between two nodes, and the compatibility checks.
//! - [`links`]: two streams between each pair of nodes, one of them for messages that must not wait
//!   behind large ones. Sending never blocks: if there is no link, or its queue is full, a message
//!   is dropped and counted. The connection's flow control limits how fast the queue drains.
//! - [`connection`]: calls, and whether a call without a reply may have been executed (X9, X11).
//! - `calls`: requests and replies as numbered frames, and gRPC for large requests.
//! - `frames`: the frame format for calls and links, and how both ends negotiate it.
//! - `disk`: a second gRPC service on the same port, which compacts a server's disk.
//! - `question`: a third one, for users and the console.
//! - [`faults`]: injects loss, duplication, reordering and delay.
//! - [`server`]: the service, and the [`Backend`] behind it.
//! - [`trace`]: a request's trace context, for the server log.
//! - [`wire`]: the code generated from `proto/meridian.proto`.
//!
//! ## Versions
//! `Hello` and every envelope carry the encoding version ([`Versions`]), which is a level of
//! `proto::level`. Two nodes use the newest version that both support, and refuse the link if there
//! is none. The first request to a server uses the oldest level, and the reply announces the newest
//! level that the server can read. A request of a newer level waits for such a reply
//! ([`connection`]). Types that the receiver cannot read are never sent.
//!
//! ## Errors
//! An [`Error`](proto::Error) is a reply and travels inside the envelope. gRPC's status codes
//! report problems with the envelope itself: an unsupported version, or bytes that cannot be
//! decoded.
//!
//! ## Deliberately absent
//! Leader and group discovery and retries are left to `txn`'s router. Messages are not compressed,
//! because the network is seldom the bottleneck. tonic's own TLS is not used, because it does not
//! report why a handshake failed.

mod accept;
pub mod account;
mod calls;
pub mod connection;
pub mod delays;
mod dial;
pub mod disk;
mod dispatch;
mod envelope;
pub mod faults;
mod frames;
pub mod hello;
mod limit;
pub mod links;
pub mod question;
pub mod security;
pub mod server;
mod socket;
mod stream;
pub mod trace;

pub use accept::{Accepted, connections};
pub use connection::{CallError, Connections};
pub use dial::Target;
pub(crate) use envelope::ENVELOPE_BYTES;
pub use envelope::MESSAGE_BYTES_MAX;
pub use faults::Faults;
pub use hello::{Hello, Versions};
pub use limit::ConnectionLimit;
pub use links::{Links, LinksConfig};
pub use security::{Caller, Security};
pub use server::{Backend, Server};
pub use socket::Socket;
/// The attribute macro required to implement [`Backend`].
pub use tonic::async_trait;

/// The code generated from `proto/meridian.proto`.
#[allow(missing_docs, clippy::all)]
pub mod wire {
    tonic::include_proto!("meridian.v1");
}

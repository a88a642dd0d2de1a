//! # A spanserver
//!
//! Hosts many groups, with one replica of each. [`Server`] is a pure state machine: it takes a
//! batch of events and the time, and returns an [`Output`]. It is driven by threads in production
//! ([`mod@runtime`]) and by a seeded queue in the simulator. Both run the same code.
//!
//! ```text
//!                    Server::step(now, events) ──► Output
//!   ┌───────────────────────────────────────────────┐    apply    → engine, without sync
//!   │ Group = tablet + paxos::Replica + txn::Manager│    persist  → engine, synced; then Persisted
//!   │ Group                                         │    send     → other servers
//!   │ Group …                                       │    reply    → clients
//!   └───────────────────────────────────────────────┘    read     → engine; then ReadDone
//! ```
//!
//! - [`group`]: passes commands from `txn` to `paxos`; these crates do not depend on each other. It
//!   applies chosen entries in slot order, and not before `after(s)` (X8).
//! - [`server`]: routes events to groups, and holds messages back until the disk has synced (P1,
//!   P5).
//! - `beats`: one heartbeat per pair of servers, on behalf of all sleeping groups.
//! - `pacer`: the length of votes, which follows the distances. `envelope` tells it to leaders.
//! - `peers`: probes between nodes, which expose old disks, wrong clocks and closed ports.
//! - `salvage`: the rows on the disks that are left after the loss of a majority.
//! - `levels`: which commands a server reads and writes during an upgrade.
//! - [`meta`]: the keys of on-disk records; [`found`] prepares a founding member's disk.
//! - [`snapshot`]: snapshot contents, for replicas that need truncated log entries (P7).
//! - [`storage`]: the storage engine: RocksDB or memory.
//! - [`runtime`]: shards, the log writer, readers, and the in-process transport.
//!
//! ## Deliberately absent
//! Only `runtime` and `storage` use clocks, threads and files. This crate opens no sockets:
//! messages leave a node through [`runtime::Outbound`], which `cluster` implements with `rpc`
//! links.

#![deny(clippy::disallowed_types, clippy::disallowed_methods)]
// A browser has no runtime and no RocksDB, which alone use some items.
#![cfg_attr(target_family = "wasm", allow(dead_code))]

mod beats;
pub mod disks;
mod envelope;
pub mod group;
pub mod keepers;
#[cfg(test)]
mod level_tests;
mod levels;
pub mod meta;
mod pacer;
pub mod peers;
pub mod plants;
// Only `runtime` and `storage` may use threads, clocks and files.
#[allow(clippy::disallowed_types, clippy::disallowed_methods)]
#[cfg(not(target_family = "wasm"))]
pub mod runtime;
pub mod salvage;
pub mod server;
mod settings;
pub mod snapshot;
#[allow(clippy::disallowed_types, clippy::disallowed_methods)]
pub mod storage;
mod timers;

pub use envelope::{Envelope, Pace};
pub use levels::Levels;
pub use meta::{found, hosted};
pub use server::Input;
pub use server::{Answer, Beat, BeatTaken, Message, Output, Persist, Places, Server};
pub use settings::Settings;
pub use snapshot::Pins;

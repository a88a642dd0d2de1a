//! # A server process
//!
//! One node of a universe: a spanserver, links to the other nodes, the service for clients and
//! operators, and the node's part of the control plane. `meridian server` calls [`Server::start`].
//!
//! ```text
//!                    ┌─ links ──── messages of all groups ───▶ other nodes
//!   Server ── Node ──┤
//!                    └─ handler ◀─ requests, orders ────────── clients, operators, other nodes
//!      ├─ map_cache copy of the universe's map              the paper's location proxy
//!      ├─ heartbeat reports to the root group's leader      the paper's zonemaster reports
//!      ├─ root      joins, heartbeats, orders ┐ while it leads the root group:
//!      └─ driver    executes placement       ┘ the paper's universe master and placement driver
//! ```
//!
//! - [`config`], `folder`: a node's configuration and data. `error`: why a node fails to start.
//! - `adopt`: how the folder of an embedded universe becomes that of a first node.
//! - `program`: what `meridian server` adds to a node. `embedded`: the emulator's state.
//! - `join`: how a node joins. One node creates the universe and is initially the only voter of
//!   every group. Other nodes then join, and the driver gives them replicas, which start as
//!   learners (P9).
//! - `rows`: the map of the universe, stored as rows in the root group, which is an ordinary Paxos
//!   group (S4).
//! - `map_cache`: each node's copy of the map. The copy may be stale. If a server gets a request
//!   for a group that has moved, it returns the group's new location (X12).
//! - `root`, `driver`: the work of the root group leader. Everything that must survive a leader
//!   change is in the root group's rows. A new leader learns from heartbeats which nodes are alive.
//! - `level`: reads and raises the universe's level, which determines the encodings that programs
//!   may write. `folder_level`: the level of this node's folder.
//! - `heartbeat`: heartbeats to the root group leader, once a second and after each change to this
//!   node's groups.
//! - `transport`: requests that this node sends. `handler`: requests that it receives.
//! - `usage`: the load on the groups that this node leads. `operations`: key moves and group
//!   creation. `operation_state`: their progress.
//! - `hand_over`: transfers leaderships before a node stops (P10). `leader_backoff`: a node that
//!   hands leaderships back gets no new ones for a minute.
//! - `time`: the clock `cluster`, and the list of its keepers.
//! - `probes`: calls between all nodes, which expose wrong clocks, old disks and closed ports.
//!   `reserve`: the free space that a node keeps. `conditions`: what is wrong with this node.
//! - [`http`], [`metrics`], `health`: monitoring. `catch_up`: whether the node's voters have the
//!   entries of their leaders. `host`: the host's clock, disk space and memory.
//!
//! ## Trust
//! Nodes trust each other. With TLS, any process with a certificate for a node's name counts as a
//! node. In a universe without users, every client can do everything that an operator can. With
//! users, `users` checks each request.
//!
//! ## Deliberately absent
//! This crate has no replication protocol: the groups alone decide on replication and leadership.
//! Any information that this crate handles may be late, lost or wrong without harming stored data.
//! SQL is absent too, because it runs in the client's process.

mod adopt;
mod audit;
mod background;
mod catch_up;
mod conditions;
pub mod config;
mod driver;
mod embedded;
mod error;
mod folder;
mod folder_level;
mod hand_over;
mod handler;
mod health;
mod heartbeat;
mod host;
pub mod http;
mod join;
mod leader_backoff;
mod level;
mod map_cache;
pub mod metrics;
mod operation_state;
mod operations;
mod pace;
mod probes;
mod program;
mod relay;
mod report;
mod reserve;
mod root;
mod rows;
mod server;
mod time;
mod transport;
mod usage;
mod users;

pub use conditions::Condition;
pub use embedded::Embedded;
pub use folder::ceiling_in;
pub use pace::PaceReport;
pub use program::Handle;
pub use program::Program;
pub use program::ReportFiles;
pub use truetime::cluster::Overview;
pub use truetime::spec::ClusterSpec;

pub use config::{Config, Init};
pub use error::StartError;
pub use host::connections_max;
pub use http::Health;
pub use level::Levels;
pub use server::Server;

//! # The API of Cloud Spanner
//!
//! Programs written for Cloud Spanner or its emulator can connect to Meridian unchanged. This crate
//! maps `google.spanner.v1` and its admin services onto the databases of a universe
//! ([`sql::Databases`]). It has no SQL and no transactions of its own.
//!
//! ```text
//!   client ─ gRPC ─▶ server ─▶ data    sessions, queries, reads, commits ─┐
//!                         └──▶ admin   instances, databases, backups ─────┴─▶ sql::Databases
//! ```
//!
//! - `data/`: queries, reads and commits, and results as streams that a client can resume.
//! - `admin/`: instances, databases, schema changes, backups and operations.
//! - `session/`: sessions, read-write transactions, and repeated requests. A session name contains
//!   its database and role, and a read-only transaction id contains its timestamp, so any server
//!   accepts them. A read-write transaction belongs to the process that began it.
//! - `convert/`: values, types and errors as the clients expect them.
//! - `rest/`: the same services for clients that speak HTTP/1.1 and JSON.
//! - `faults/`: errors and delays on demand, for testing applications.
//! - `ambient`: the clock and the random numbers of all handlers.
//! - `registry`: maps names in the API to databases of the universe.
//! - `deadline`, `kinds`, `stop`: end late calls, and choose those that a stopping server finishes.
//! - `users`: authenticates calls, and limits them to their user's rights.
//! - `web_pages`, `refused`: refuse requests of foreign pages, and calls that Meridian lacks.
//!
//! ## Not in this crate
//! Precommit tokens are omitted, because Meridian does not need them and clients work without them.
//! IAM policies are not stored. In a universe without users, any client may request any role.

mod admin;
mod ambient;
mod bodies;
mod convert;
mod data;
mod deadline;
mod faults;
mod gateway;
mod kinds;
mod names;
pub mod postgres;
mod refused;
mod registry;
mod rest;
mod server;
mod services;
mod session;
mod stop;
mod strict;
mod users;
mod web_pages;
mod work;

pub use faults::Faults;
pub use gateway::Gateway;
pub use registry::is_internal;
pub use web_pages::Origin;

pub use services::database_admin_server::DatabaseAdmin;
pub use services::operations_server::Operations;
pub use services::spanner_server::Spanner;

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
//! - `sessions`, `transactions`, `selector`: sessions, read-write transactions, and transaction
//!   selection. A session name contains its database and role, and a read-only transaction id
//!   contains its timestamp, so any server accepts them. A read-write transaction belongs to the
//!   process that began it.
//! - `answers`: recognises repeated DML requests.
//! - `deadline`: ends calls whose time is up.
//! - `results`, `chunks`: results as streams that a client can resume.
//! - `registry`: maps names in the API to databases of the universe.
//! - `rest`, `body`, `json`: the same services for clients that speak HTTP/1.1 and JSON.
//! - `kinds`, `stop`: the calls that a stopping server finishes, and those that it refuses.
//! - `web_pages`: refuses the requests that a browser sends for a foreign page.
//! - `refused`: calls that Meridian does not support.
//! - `filter`, `pages`: list filtering and pagination.
//! - `faults`: errors and delays on demand, for testing applications.
//! - `convert`, `failure`: values, types and errors as the clients expect them.
//! - `protos`: the descriptors and parameters of protocol buffer types.
//! - `tags`: request and transaction tags.
//!
//! ## Not in this crate
//! Precommit tokens are omitted, because Meridian does not need them and clients work without them.
//! Meridian also has no users, so any client may request a session with any role, or with none.

mod admin;
mod answers;
mod body;
mod calls;
mod chunks;
mod convert;
mod data;
mod deadline;
mod failure;
mod faults;
mod filter;
mod gateway;
mod json;
mod kinds;
mod names;
mod pages;
mod protos;
mod refused;
mod registry;
mod rest;
mod results;
mod server;
mod services;
mod sessions;
mod stop;
mod structs;
mod tags;
mod transactions;
mod web_pages;

pub use faults::Faults;
pub use gateway::Gateway;
pub use web_pages::Origin;

//! # Types that cross a boundary
//!
//! Every id, request, reply, replicated command and error that travels from client to server, from
//! server to server, or from server to disk. The other crates share these types, so that `paxos`
//! and `txn` need not depend on each other.
//!
//! - [`ids`]: nodes, groups, transactions, slots and ballots. Each has its own type and a short
//!   display form (`n3`, `g17`, `b4.n2`, `t5.12`).
//! - [`keys`]: keys, half-open ranges, spans (a key or a range), and rows. [`page`]: pages of rows.
//! - `operation`: what clients ask of a group (X1–X9, R1–R5, X12). [`request`]: the parts of
//!   operations, and the replies. `ranges`: reads of several ranges (R7, R8).
//!   `filter`: tests with which a server leaves rows out (R9). `reduction`: the columns and totals
//!   that it sends (R13). `page_builder`: applies both. `claim`: locks on columns (X17).
//!   `vectors`: bounds on the distances of stored vectors (N9).
//! - [`stamp`]: placeholders in written values and keys that the group fills with the commit
//!   timestamp (C3).
//! - [`locks`]: a group's locks, for display.
//! - [`absent`]: the condition that inserted keys have no rows.
//! - [`peer`]: messages between groups in two-phase commit (X6, X10).
//! - [`layout`]: which group holds which keys (S2); [`directory`]: which keys stay together.
//! - [`root_rows`]: names of the root group's rows. [`level`]: which encodings a program reads.
//! - [`universe`]: where nodes and groups are located (S4). [`control`]: requests about the
//!   universe.
//! - [`seal`]: a keyed hash that shows whether a certificate was changed (X13).
//! - [`command`]: a group's log entries, which are a tablet's only input.
//! - `staging`: the entries of large commits (Z8).
//! - [`error`]: errors, classified by how the caller should handle them (X11).
//! - [`codec`]: the encoding of these types, which is a version byte followed by `postcard` data.
//!   Undecodable bytes cause an error, never a panic.
//! - `wire`: the form of operations in messages.
//! - [`plant`]: faults that a test build can plant, to test the checkers.
//!
//! ## Deliberately absent
//! This crate has no sockets, clocks or state. Only `codec` depends on the encoding, so another
//! encoding can be added without changing the types.
#![deny(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod absent;
pub mod claim;
pub mod codec;
pub mod command;
pub mod control;
pub mod directory;
pub mod error;
pub mod filter;
pub mod identity;
pub mod ids;
pub mod keys;
pub mod layout;
pub mod level;
pub mod locking;
pub mod locks;
pub mod operation;
pub mod page;
pub mod page_builder;
pub mod peer;
pub mod plants;
pub mod ranges;
pub mod reduction;
pub mod request;
pub mod retired;
pub mod root_rows;
pub mod round_trip;
pub mod schedule;
pub mod seal;
pub mod staging;
pub mod stamp;
pub mod units;
pub mod universe;
pub mod vectors;
mod wire;

pub use command::Command;
pub use error::{Conflict, Error};
pub use ids::{Ballot, GroupId, NodeId, Seat, Slot, TxnId};
pub use keys::{Key, KeyRange, Span, Value, Version};
pub use layout::{Fragment, Layout};
pub use page::{Page, Rows};
pub use truetime::{faults, plant};

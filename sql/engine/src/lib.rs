//! # The query engine
//!
//! The engine decides which keys a statement reads, and computes its rows from them.
//!
//! ```text
//! language ─▶ Tree ─ Plan::new ─▶ Plan ─ Run::rows ─▶ rows
//!             what                how        │
//!                                            └─ Host: keys and pages, under locks or at a snapshot
//! ```
//!
//! Take `SELECT p.title, u.name FROM posts AS p JOIN users AS u ON u.id = p.author WHERE p.id = @id`.
//!
//! 1. The binder has made a [`Tree`](tree::Tree) of it: a filter over a join of two scans.
//! 2. The [planner](plan) carries the conditions down. `p.id = @id` is a whole key of `posts`, so
//!    that table comes first. For one post, `u.id = p.author` is a whole key of `users`.
//! 3. The [`Plan`] holds those keys as expressions, so it serves every value of `@id`.
//! 4. A [`Run`] computes the keys, and asks its [`Host`] for them. A read-write transaction locks
//!    these two rows and nothing else (O21).
//!
//! ```text
//! LookupJoin: inner
//!   PointRead: table=posts, key=(40), groups=[g1], lock=shared
//!   PointRead: table=users, key=(author), lock=shared
//! ```
//!
//! ## Not in this crate
//! The engine only reads; `sql` writes the rows of a change. It knows no dialect and no function.
//! It uses no clock, thread, socket, file or ambient randomness, so a simulation can replay any query.

#![deny(clippy::disallowed_types, clippy::disallowed_methods)]

mod explain;
mod file;
mod host;
pub mod plan;
pub mod plants;
mod run;
mod sample;
pub use tables::sorter;
pub mod tree;

pub use explain::{Step, key_text};
pub use file::FileTable;
pub use host::{Host, SystemRows};
pub use plan::{Insight, Plan, Rule, Settings, Statistics};
pub use run::{Figures, Inputs, Run};
pub use sample::{Pages, Sample};

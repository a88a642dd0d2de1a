//! # Transactions over groups
//!
//! The crate has two halves, which share no memory and communicate only through `proto` messages:
//!
//! - [`server`]: a pure state machine that runs alongside each group's Paxos replica. It contains
//!   the lock table, the two-phase commit participant and coordinator, timestamp assignment and
//!   safe time.
//! - [`client`]: buffers writes, drives two-phase commit, retries, and reads snapshots.
//!
//! ```text
//!  client                participant P               coordinator C
//!    | Read (locks) ------->|                              |
//!    | Read (locks) ------------------------------------->|
//!    | Prepare(writes) ---->| lock, prepare timestamp p,   |
//!    | Commit(writes, [P]) ------------------------------->| lock
//!    |                      | log                          |
//!    |                      | Prepared(p) ---------------->| s ≥ p, s > now().latest, s > s_max
//!    |                      |                              | log the commit record    ┐
//!    |                      |<---------------- Decided(s)  | chosen: unlock           │ overlap
//!    |                      | log, unlock                  | wait until after(s)      ┘ (X8)
//!    |<-------------------------------------- Committed(s) | apply
//!    |                      | wait until after(s), apply   |
//!    |                      | Acknowledged --------------->|
//! ```
//!
//! A read-only participant logs nothing. It replies `Validated` with the range of commit timestamps
//! for which its read locks are valid. Locks are released when the commit record is chosen, so the
//! next transaction to acquire them also waits until `after(s)` (`server/early_release.rs`). Reads
//! at a timestamp take no locks, and any replica serves them up to its safe time.
//!
//! Timestamps follow real time. If a transaction starts after the commit at `s` was acknowledged,
//! `after(s)` already holds. The new transaction's timestamp is above `now().latest`, read when its
//! commit request arrives. `now().latest` is at or above absolute time, and absolute time is above
//! `s` (paper §4.1.2).
//!
//! ## What is absent, on purpose
//! This crate does not use Paxos, storage, sockets or clocks.
#![deny(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod client;
pub mod direct;
pub mod histogram;
pub mod minutes;
pub mod plants;
pub mod server;
pub mod sizes;
pub mod sorter;
mod two_phase;

/// Abort reason when the commit timestamp would not be below `before` (S1).
const TOO_LATE: &str = "the schema may have changed since the transaction began";

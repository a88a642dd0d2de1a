//! # Histories: transactions as clients saw them
//!
//! A *history* is a list of [`Operation`]s, which are transactions as their clients saw them. An
//! operation records when its client began it and when the client learned the outcome, on a clock
//! that all clients share. It also records its timestamp, reads and writes. Every value is a
//! [`Cell`] tagged with the id of the transaction that wrote it, so each read identifies its
//! writer. A checker needs no other information, and does not access the database.
//!
//! An operation's [`Kind`] is the guarantee that the database gave for it, and determines which
//! other operations the checker compares it with. Its [`Ending`] is the outcome as far as the
//! client knows.
//!
//! ## Method
//! Meridian guarantees strict serializability, and its timestamps *are* the serial order, so the
//! checker need not search for one. [`check`] replays the committed transactions in timestamp order
//! on a store with one version per key, and compares the results with the recorded reads. It then
//! checks real time, by comparing each transaction's reads and timestamp with everything that was
//! acknowledged or seen before it began. Both steps consist of sorts and linear passes, and take
//! O(n log n) time.
//!
//! Each contradiction is reported as an [`Anomaly`] under its conventional name, and a [`Story`]
//! explains it using the few transactions that contradict each other. Their [`Cycle`] shows why
//! no serial order exists. To check a history from a file ([`mod@file`]), add the lines one by one
//! to a [`Checker`], which uses much less memory than the operations would.
//!
//! ## Deliberately absent
//! The crate has no clocks, threads, servers or protocol code, so that the checker is independent
//! of the code that it checks. Only [`certificates`], which is a separate checker, knows the
//! protocol. A history may come from the simulator, from a benchmark run on a real universe, or
//! from a text editor. Histories contain no deletions, so a key always has a value once it has been
//! written.

mod anomaly;
mod cell;
pub mod certificates;
mod check;
mod classify;
mod cycle;
mod dependencies;
mod explanation;
pub mod file;
pub mod lines;
mod operation;
mod real_time;
mod sentences;
mod table;
mod unknown;
mod versions;
mod violation;
mod witness;

pub use anomaly::Anomaly;
pub use cell::{Cell, CellValue};
pub use check::{Checker, Counts, Judgement, check};
pub use cycle::Cycle;
pub use explanation::{Actor, Story};
pub use operation::{Ending, Kind, Operation};
pub use real_time::{Disorder, disorders};
pub use table::Twice;
pub use violation::Violation;

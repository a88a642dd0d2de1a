//! # The simulated world
//!
//! The world has one thread, one event queue ordered by (time, sequence), and one seed. The servers
//! ([`spanserver::Server`]) and clients ([`txn::client::Client`]) are unmodified production code.
//! Their environment is simulated: the network ([`network`]), the disk
//! ([`spanserver::storage::Memory`], which loses unsynced data), the clocks, and the scheduler that
//! polls clients ([`executor`]). A clock is either [`truetime::providers::Simulated`] or the
//! production time daemon with simulated masters ([`timekeeping`]).
//!
//! The world knows absolute time, but a node sees only the interval that its clock reports. Each
//! part of the world has its own random stream, so adding a draw to one stream does not affect the
//! other streams. The seed also determines which kinds of faults a run has and how often they occur
//! ([`options`], swarm testing). Two runs with the same seed have the same trace hash.
//!
//! ```text
//!   seed ─► options ─► world ─► safety phase: faults, clients at work
//!                        │      liveness phase: faults end, all clients must finish ─► checkers
//!                        └─ after every event: visibility, leases, agreement, clock bounds
//! ```
//!
//! - [`scenario`]: the named scenarios, and how one is run.
//! - [`world`]: the queue, nodes and events. Its parts are in `node`, `effects` and `state`.
//! - [`faults`], `ambush`, `shutdowns`: the injected faults. [`options`]: fault rates. [`network`]:
//!   links. [`lines`]: link bandwidth. `on_demand`: single faults on demand.
//! - [`workloads`]: client workloads, one file each. [`schema`]: clients that use tables.
//!   [`upgrade`]: replaces programs with newer versions. [`operator`]: changes leaders and members.
//!   `driver`: executes the production planner's plans while nodes join, leave and die.
//! - [`crash_points`]: the points in a commit at which leaders are disturbed (`disturbances`).
//! - [`history`]: the recorded client operations, and the checker that verifies their order.
//!   [`checkers`]: one file per checked property. `step_checks` runs some of the checkers after
//!   every step. [`plants`]: which checker must detect each planted fault. `probe`: the client
//!   that checks progress.
//! - [`stage`]: the world in which an experiment of `lab` begins.
//!   [`controls`]: how an experiment controls a world. [`verdicts`]: violations, which either end a
//!   run or are collected.
//! - `surroundings`: the seam for a laboratory's own network and clocks. `recording`: messages and
//!   clock readings for timelines. `phases`: what replicas do meanwhile.
//!   `subjects`: the transactions that a message is about.
//! - `sickness`: old disks, damaged blocks, wrong clocks, closed ports and full disks.
//! - `keepers`: cluster time, and the checker of T7.
//! - [`timekeeping`]: clocks that time daemons synchronize with masters, which may lie.
//! - [`program`]: a world that a program uses through the `client` crate.
//! - [`run`]: runs many seeds in parallel. [`tally`]: counters. [`trace`]: the trace notation.
//!   `shrink`: reduces a failing run.
//!
//! ## What is absent, on purpose
//! The world does not simulate a write that fails. Cuts reach clients only in worlds with shrunk
//! sizes. This crate runs no SQL: the scenario `sql` is a [`program`] in `scenarios`.
//! Clock errors exceed their bound only in the laboratory, for programs, and in `sickness`.

// A browser has no `timekeeping`, which alone uses some items.
#![cfg_attr(target_family = "wasm", allow(dead_code))]

pub use ::history;

mod ambush;
pub mod checkers;
#[cfg(test)]
mod compare_tests;
pub mod controls;
pub mod crash_points;
mod disks;
mod disturbances;
mod driver;
mod effects;
pub mod executor;
pub mod faults;
#[cfg(test)]
mod horizon_tests;
pub mod keepers;
#[cfg(test)]
mod leader_tests;
pub mod lines;
#[cfg(test)]
mod loss_tests;
pub mod network;
mod node;
mod on_demand;
pub mod operator;
pub mod options;
mod phases;
pub mod plants;
mod probe;
pub mod program;
mod recording;
pub mod run;
pub mod scenario;
pub mod schema;
mod shrink;
mod shutdowns;
pub mod sickness;
mod sizes;
pub mod stage;
mod state;
mod step_checks;
mod subjects;
mod surroundings;
pub mod tally;
mod terms;
#[cfg(not(target_family = "wasm"))]
pub mod timekeeping;
pub mod trace;
pub mod upgrade;
pub mod verdicts;
pub mod workloads;
pub mod world;

pub use disks::RESERVE_BYTES;
pub use phases::Activity;
pub use phases::Phase;
pub use probe::After;
pub use probe::Probe;
pub use program::notebook::Notebook;
pub use recording::Hop;
pub use recording::Recording;
pub use recording::Sample;
pub use shrink::Case;
pub use shrink::edited;
pub use shrink::shorter;
pub use shrink::shrink;
pub use surroundings::Party;
pub use surroundings::Replicas;
pub use surroundings::Surroundings;
pub use trace::Trace;
pub use workloads::mortal::Death;

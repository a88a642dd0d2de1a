//! # The laboratory for your own questions
//!
//! A **scenario** is a TOML file that describes regions, clocks, events and a workload. A **run**
//! puts the production servers into that world, and knows true time while they do not.
//!
//! ```text
//!   file, --set ──► scenario ──► run ──► outcome ──► report ──► sweep
//!                      ▲          │
//!     experiments, serve          └─ network, clocks, ordering ──► sim::World
//! ```
//!
//! - `scenario`: the settings, and how they are read. Errors name their line.
//! - `run`: plays a scenario. Its `ordering` is TrueTime, or a model of what other databases do.
//! - `poller`: the production time daemon, stepped on demand.
//! - `report`: the findings, charts and pictures of a run.
//! - `experiments`: prepared questions, in addition to those of [`sim::lab`].
//! - [`Question`]: an experiment or a file. [`Sweep`]: one question with many values and seeds.
//! - [`serve`]: the page with sliders.
//!
//! This crate is a part of the `meridian` command, and offers no API to programs. No server
//! contains any of it.

mod experiments;
mod poller;
mod question;
mod report;
mod run;
mod scenario;
pub mod serve;
mod sweep;

pub use experiments::{experiments, short_experiments};
pub use question::{Choice, Failure, Question};
pub use scenario::{FILE_BYTES_MAX, TEMPLATE};
pub use sweep::{Sweep, SweepResult};

//! # A whole server
//!
//! One call, [`run`], starts a node of a cluster with all its parts, and stops them when it is
//! asked to. The parts depend on each other, so the order matters:
//!
//! | part | starts | stops |
//! |---|---|---|
//! | `cluster::Server`: groups, links, health pages | first | last, after it has handed over its leaderships |
//! | the console | second, so that it can show a cluster that does not serve | with the threads for statements |
//! | schema jobs, on the threads for statements | when the node can serve | second |
//! | the port of the Cloud Spanner API | before the node reports that it is ready | first, because locks are lost with a leader |
//!
//! The caller owns the process: settings, signals, the format of the log, and exit codes. The
//! emulator has no cluster, and uses [`Threads`], [`spanner_gateway`], [`serve_spanner_api`],
//! [`embedded_guard`] and [`EmulatorPages`].
//!
//! This crate is a part of the `meridian` command, and offers no API to programs.

mod backups;
mod console;
mod console_port;
mod emulator;
mod error;
mod lifecycle;
mod port;
mod postgres;
mod program;
mod spanner_api;
pub mod status;
mod threads;

pub use emulator::{EmulatorPages, embedded_guard};
pub use error::Error;
pub use lifecycle::{LOG, Options, Stop, run};
pub use postgres::Postgres;
pub use program::DroppedLines;
pub use spanner_api::{serve_spanner_api, spanner_gateway};
pub use threads::Threads;

//! # The web console
//!
//! Pages that show a universe, and run queries in it. `web/` has the pages, which are part of the
//! binary and need no build step. They call `POST /api/NAME` with JSON.
//!
//! ```text
//!   browser ─▶ listener ─▶ sessions ─▶ api ─┬─ cluster     nodes, groups, clocks    needs MONITOR
//!              U16      U15             ├─ history     the last hour            needs MONITOR
//!                                       ├─ statements  slow ones, with plans    needs READER
//!                                       ├─ activity    waits, hot ranges, jobs  needs READER
//!                                       └─ data        tables, queries          the user's rights
//! ```
//! Each server keeps its own last hour in a [`Recorder`], and a console adds up those of all servers.
//!
//! This module stores nothing.

mod activity;
mod api;
mod cluster;
mod data;
mod files;
mod history;
mod listener;
mod recorder;
mod sessions;
mod statements;
mod universe;

pub use listener::{Console, Settings};
pub use recorder::Recorder;
pub use universe::Universe;

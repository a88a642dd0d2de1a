//! Cluster time: TrueTime without a time source (T7 to T22).
//!
//! Commit wait and leases need only T7: if one reading ends before another begins, the first
//! `earliest` is at most the second `latest`. A few servers are *keepers*, and their clocks never
//! go back. `earliest` is a time that a majority has passed, and `latest` one that a majority has
//! not passed. Two majorities share a keeper, so T7 holds.
//!
//! ```text
//!   keeper a     [--]        three answers: the middle one              [--]
//!   keeper b       [--]
//!   keeper c   [--]          b is silent: from c's start to a's end   [----]
//! ```
//!
//! - [`ServerTime`] is the state machine of a server. `server` takes and gives answers, `steering`
//!   runs the server's own clock, `walls` heeds the wall clocks, and `list` changes the [`Keepers`].
//! - [`ClientTime`] is that of a client.
//! - Both give [`Bounds`], which any thread can read.
//!
//! Nothing here reads a clock. Each call gets the machine's oscillator as `local_ns`.

mod bounds;
mod client;
mod list;
#[cfg(all(test, feature = "plants"))]
mod model;
mod quorum;
mod server;
mod steering;
mod trial;
mod walls;

pub use bounds::Bounds;
pub use client::ClientTime;
pub use list::Keepers;
pub use server::{Overview, Report, ServerTime, Stored};
pub use trial::Trial;

use server::Peer;
use std::time::Duration;

/// The name in `--clock`.
pub const PROVIDER: &str = "cluster";
/// A higher time in nanoseconds, or a higher number of a list, is refused. That is the year 2262.
pub const NUMBER_MAX: u64 = i64::MAX as u64;
/// After this time, no machine uses an earlier answer (T10).
pub const SILENCE: Duration = Duration::from_nanos(SILENCE_NS);
/// How often a server asks each other server, and a client asks one.
pub const ASK_EVERY: Duration = Duration::from_millis(500);
/// A client asks all servers if its own has not answered within this time.
pub const ASK_ALL_AFTER: Duration = Duration::from_millis(100);
/// How often a server calls [`ServerTime::tick`].
pub const TICK_EVERY: Duration = Duration::from_millis(250);
/// The greatest error of an oscillator, in microseconds per second (T8).
pub const DRIFT_PPM: u64 = 200;

const MS: u64 = 1_000_000;
/// The fastest steering (T8).
const SLEW_PPM: u64 = 500;
/// How far the rates of two right oscillators can differ.
const RATES_PPM: u64 = 2 * DRIFT_PPM + 1;
/// How fast an answer widens (T9).
const WIDENING_PPM: u64 = RATES_PPM + SLEW_PPM;
/// How long an answer counts from its question: that of a keeper (T9), and that for a client (T13).
const LIFE_NS: u64 = 4_000 * MS;
const CLIENT_LIFE_NS: u64 = 2_000 * MS;
/// After this time, all earlier answers have expired on every oscillator (T10).
const SILENCE_NS: u64 = 4_100 * MS;

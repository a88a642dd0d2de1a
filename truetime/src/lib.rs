//! # TrueTime: time as an interval
//!
//! An ordinary clock returns a single number and cannot say how far off it may be. This clock
//! returns an [`Interval`] `[earliest, latest]` that contains absolute time at some instant during
//! the call (protocol rule T1; Corbett et al., OSDI 2012, §3).
//!
//! ```text
//!              ε            ε
//!        |<--------->|<--------->|
//!  ------[-----------+-----------]------> absolute time
//!     earliest     (middle)    latest
//!
//!  after(t)  : t < earliest     t has certainly passed
//!  before(t) : latest < t       t has certainly not arrived
//! ```
//!
//! *Commit wait* uses `after`: the writes of a transaction with timestamp `s` stay invisible until
//! `after(s)` holds. A transaction that starts later, on any node, reads a clock whose `latest` is
//! above `s`, so it receives a larger timestamp. That is external consistency.
//!
//! ## Contents
//! - [`TrueTime`]: a node's clock, with `now`, `after`, `before` and `wait_until_after`. Neither
//!   end of its intervals ever moves backwards.
//! - [`Timestamp`]: microseconds since the Unix epoch (T2), with saturating arithmetic.
//!   [`Interval`]: a reading; providers compute it in nanoseconds and round it outwards.
//! - [`Clock`]: the trait that providers implement. A [`Reading`] carries its [`Status`] and
//!   provider (T6). A clock without a bound returns [`ClockError`] (T5).
//! - [`mod@bound`]: how ε grows from one [`Synchronization`] to the next (T3).
//! - [`marzullo`]: finds the time that a majority of time masters agree on, and identifies the
//!   masters that are wrong (T4).
//! - [`daemon`]: polls the masters, measures the local clock and detects when it is broken (T4,
//!   T5). It uses no clock or socket itself.
//! - `cluster`: time without a source, from a majority of the servers (T7 to T14).
//! - [`wire`]: the datagrams between daemons and masters. [`key`] authenticates them, and
//!   [`limiter`] limits their rate.
//! - [`providers`]: the trait's implementations, and the only code that reads an operating system
//!   clock, starts a thread or opens a socket.
//!
//! ## Publishers and readers
//! ```text
//!   masters ──UDP──► daemon ──┐
//!   kernel ─────────────────┐ │ Bound (one pointer, swapped)
//!   ClockBound ───────────┐ │ │        ┌──► TrueTime::now()   no lock, tens of nanoseconds
//!                         └─┴─┴─► Steered ──► …
//!                                   ▲
//!                        CLOCK_BOOTTIME, read at each call
//! ```
//! A thread publishes the [`Bound`], and readers add the time that has since elapsed on the local
//! clock. If the thread stops, ε keeps growing, so the intervals stay correct. After the machine is
//! suspended, paused or migrated, there is no bound until the next measurement.
//!
//! ## Deliberately absent
//! This crate does not depend on any other crate in the workspace. It measures the host's clock but
//! never sets it. The time daemon does not handle leap seconds. The masters either smear a leap
//! second over several hours or insert it in one step. In the latter case the masters' time jumps,
//! and the clocks that follow them end up with no bound (T5) rather than a wrong one.
#![deny(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod bound;
mod clock;
pub mod cluster;
pub mod daemon;
mod duration;
mod interval;
pub mod key;
pub mod limiter;
pub mod marzullo;
pub mod plant;
pub mod plants;
pub mod providers;
pub mod spec;
mod timestamp;
mod truetime;
pub mod wire;

pub use bound::{Bound, Known, Synchronization};
pub use clock::{Clock, ClockError, MasterSeen, Reading, Sources, Status, Verdict};
pub use interval::Interval;
pub use timestamp::Timestamp;
pub use truetime::TrueTime;

/// The generator behind every seed. The `SmallRng` of `rand` differs on 32 bits and may change with
/// any release, but a seed must give the same run everywhere, also in a browser.
pub type SeededRng = rand::rngs::Xoshiro256PlusPlus;

pub use duration::parse_nanoseconds;
pub use duration::unit_nanoseconds;

#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct ReadmeExamples;

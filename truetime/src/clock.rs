//! The trait that every bounded time provider implements, and the types that it returns.

use crate::Interval;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;
use thiserror::Error;

/// How reliable a provider's bound is (T5).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Status {
    /// The bound comes from a recent synchronisation, or from the clock shared by all processes on
    /// a host.
    Synchronized,
    /// There has been no recent synchronisation. The bound is still valid, and widens at the
    /// applied drift rate (T3).
    Holdover,
    /// The clock has no bound. It may never have been synchronized, its last synchronisation may be
    /// too old, the machine may have been interrupted since then, or the time source may be
    /// reporting no bound.
    Unsynchronized,
    /// The clock has no bound, because it gained or lost time faster than the applied drift rate,
    /// or returned a wrong interval (T5).
    Broken,
}

impl Status {
    /// All statuses.
    pub const ALL: [Status; 4] =
        [Status::Synchronized, Status::Holdover, Status::Unsynchronized, Status::Broken];

    /// Returns whether a clock with this status has a bound.
    pub fn has_bound(self) -> bool {
        matches!(self, Status::Synchronized | Status::Holdover)
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Status::Synchronized => "synchronized",
            Status::Holdover => "holdover",
            Status::Unsynchronized => "unsynchronized",
            Status::Broken => "broken",
        })
    }
}

/// An interval with its status and provider (T6).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reading {
    /// The interval that contains absolute time.
    pub interval: Interval,
    /// The status of the bound: [`Status::Synchronized`] or [`Status::Holdover`].
    pub status: Status,
    /// The provider's name, as in `--clock`.
    pub provider: &'static str,
}

/// The clock has no bound (T5).
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{provider} clock is {status}: {reason}")]
pub struct ClockError {
    /// [`Status::Unsynchronized`] or [`Status::Broken`].
    pub status: Status,
    /// The reason, as the provider reports it.
    pub reason: String,
    /// The provider's name, as in `--clock`.
    pub provider: &'static str,
}

/// A source of bounded time, read by [`TrueTime`](crate::TrueTime).
pub trait Clock: Send + Sync {
    /// Returns the current interval. Every request calls this method, so an implementation should
    /// take no lock, and should return within a microsecond.
    ///
    /// # Errors
    /// Returns [`ClockError`] if the clock has no bound. The caller must then neither act as leader
    /// nor assign timestamps.
    fn read(&self) -> Result<Reading, ClockError>;

    /// Waits for about `duration`. In a simulated world, this advances the world's time instead of
    /// blocking.
    fn rest(&self, duration: Duration) {
        crate::providers::rest(duration);
    }

    /// Describes the time sources, for status output.
    fn sources(&self) -> Sources {
        Sources::default()
    }

    /// Whether the bound spans time masters that have no majority (T4).
    fn spans_masters(&self) -> bool {
        false
    }

    /// With cluster time, nothing may expire by a later time than this (T19). Other clocks have none.
    fn expiry_limit(&self) -> Option<crate::Timestamp> {
        None
    }
}

/// A clock's time sources.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Sources {
    /// The applied drift rate, in microseconds per second; `None` if the provider uses none.
    pub drift_applied_ppm: Option<f64>,
    /// Lower and upper bounds on the measured drift rate, in microseconds per second. `None` until
    /// the first measurement.
    pub drift_measured_ppm: Option<(f64, f64)>,
    /// Time since the last synchronisation; `None` if there was none.
    pub synchronized_ago: Option<Duration>,
    /// The time masters that are polled.
    pub masters: Vec<MasterSeen>,
}

/// The latest response from one time master.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MasterSeen {
    /// The master's address or name.
    pub name: String,
    /// The master's time source, for example `gps` or `adjtimex`; `None` if it never answered.
    pub kind: Option<String>,
    /// The master's time minus the time of this clock when the answer arrived, in nanoseconds. Both
    /// times are interval midpoints.
    pub offset_ns: Option<i64>,
    /// Round-trip time, in nanoseconds.
    pub delay_ns: Option<u64>,
    /// Half the width of the interval that the master reported, in nanoseconds.
    pub uncertainty_ns: Option<u64>,
    /// Time since the master last responded.
    pub answered_ago: Option<Duration>,
    /// The verdict on the master from the last polling round.
    pub verdict: Verdict,
}

/// The outcome of a polling round for one master (T4).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    /// The master agrees with the majority.
    Accepted,
    /// The master's time contradicts that of the majority.
    Rejected,
    /// The master responded, but the masters did not reach a majority agreement.
    NoMajority,
    /// The master reported that it does not know the time.
    Unsynchronized,
    /// The master did not answer within the round.
    Silent,
    /// The master has not been polled yet.
    Unknown,
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Verdict::Accepted => "accepted",
            Verdict::Rejected => "rejected: contradicts the majority",
            Verdict::NoMajority => "no majority agrees",
            Verdict::Unsynchronized => "not used: the master has no time",
            Verdict::Silent => "silent",
            Verdict::Unknown => "not polled yet",
        })
    }
}

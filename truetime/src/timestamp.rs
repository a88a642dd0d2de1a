//! A point in time, in microseconds (T2).

use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

/// A point in time: microseconds since the Unix epoch.
///
/// Arithmetic saturates at [`Timestamp::MAX`] and [`Timestamp::MIN`], which no clock ever reaches.
/// `Display` writes a short form (`s1700000000000000`).
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Timestamp(u64);

impl Timestamp {
    /// The smallest timestamp. Every version of a database row is newer.
    pub const MIN: Timestamp = Timestamp(0);
    /// The largest timestamp. A read at `MAX` sees the newest version of each database row.
    pub const MAX: Timestamp = Timestamp(u64::MAX);

    /// Creates a timestamp from microseconds since the Unix epoch.
    pub const fn from_micros(micros: u64) -> Self {
        Timestamp(micros)
    }

    /// Returns the microseconds since the Unix epoch.
    pub const fn micros(self) -> u64 {
        self.0
    }

    /// Returns the next timestamp (one microsecond later).
    #[must_use]
    pub const fn next(self) -> Self {
        Timestamp(self.0.saturating_add(1))
    }

    /// Returns the previous timestamp (one microsecond earlier).
    #[must_use]
    pub const fn prev(self) -> Self {
        Timestamp(self.0.saturating_sub(1))
    }

    /// Returns this timestamp plus a number of microseconds.
    #[must_use]
    pub const fn plus_micros(self, micros: u64) -> Self {
        Timestamp(self.0.saturating_add(micros))
    }

    /// Returns this timestamp minus a number of microseconds.
    #[must_use]
    pub const fn minus_micros(self, micros: u64) -> Self {
        Timestamp(self.0.saturating_sub(micros))
    }

    /// Returns this timestamp plus a duration. The duration is rounded down to microseconds.
    #[must_use]
    pub fn plus(self, duration: Duration) -> Self {
        self.plus_micros(u64::try_from(duration.as_micros()).unwrap_or(u64::MAX))
    }

    /// Returns this timestamp minus a duration. The duration is rounded down to microseconds.
    #[must_use]
    pub fn minus(self, duration: Duration) -> Self {
        self.minus_micros(u64::try_from(duration.as_micros()).unwrap_or(u64::MAX))
    }

    /// Returns the time from `earlier` to this timestamp, or zero if `earlier` is not earlier.
    pub fn since(self, earlier: Timestamp) -> Duration {
        Duration::from_micros(self.0.saturating_sub(earlier.0))
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Timestamp::MAX => write!(f, "s∞"),
            Timestamp(micros) => write!(f, "s{micros}"),
        }
    }
}

impl fmt::Debug for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

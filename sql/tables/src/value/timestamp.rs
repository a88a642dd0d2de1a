//! Points in time, to the nanosecond.

use super::Value;
use chrono::{NaiveDateTime, Timelike};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The value of a TIMESTAMP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Timestamp {
    /// The whole microseconds since 1970.
    pub micros: i64,
    /// The nanoseconds after them, from 0 to 999.
    pub nanos: u16,
}

impl Timestamp {
    /// The time that is a number of microseconds after the start of 1970.
    pub const fn from_micros(micros: i64) -> Timestamp {
        Timestamp { micros, nanos: 0 }
    }

    /// The time with this date and time of day in UTC.
    pub fn from_utc(at: NaiveDateTime) -> Timestamp {
        Timestamp {
            micros: at.and_utc().timestamp_micros(),
            nanos: (at.nanosecond() % 1_000) as u16,
        }
    }

    /// The nanoseconds since 1970.
    pub fn total_nanos(self) -> i128 {
        i128::from(self.micros) * 1_000 + i128::from(self.nanos)
    }
}

/// Writes the time in UTC. The fraction has six digits, or nine if it needs them.
impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Value::Timestamp(*self).fmt(f)
    }
}

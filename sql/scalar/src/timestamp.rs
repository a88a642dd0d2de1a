//! Points in time, to the nanosecond.

use crate::functions::time::{in_range, micros_of};
use chrono::{NaiveDateTime, Timelike};
use std::fmt;
use tables::Result;
use tables::Value;

/// A TIMESTAMP in an expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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

    /// The inverse of [`total_nanos`](Self::total_nanos), for the years 1 to 9999.
    pub(crate) fn from_nanos(nanos: i128) -> Result<Timestamp> {
        let micros = in_range(nanos.div_euclid(1_000))?;
        Ok(Timestamp { micros, nanos: nanos.rem_euclid(1_000) as u16 })
    }

    /// The time with this date and time of day in UTC.
    pub(crate) fn from_utc(at: NaiveDateTime) -> Timestamp {
        Timestamp { micros: micros_of(at), nanos: (at.nanosecond() % 1_000) as u16 }
    }

    /// The nanoseconds since 1970.
    pub(crate) fn total_nanos(self) -> i128 {
        i128::from(self.micros) * 1_000 + i128::from(self.nanos)
    }
}

/// Writes the time in UTC. The fraction has six digits, or nine if it needs them.
impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Value::timestamp_with_nanos(self.micros, self.nanos).fmt(f)
    }
}

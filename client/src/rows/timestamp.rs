//! A TIMESTAMP with all its digits.

use super::{ArrayElement, FromValue, ToValue};
use crate::{Timestamp, TimestampBound};
use chrono::{DateTime, ParseError, SecondsFormat, Utc};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use sql::Value;
use std::fmt;
use std::str::FromStr;

/// A `TIMESTAMP` that also converts to the time of a snapshot.
///
/// It converts to and from `DateTime<Utc>` without loss. Its text, also for `serde`, is RFC 3339.
///
/// ```
/// use client::types::{DateTime, NanoTimestamp, Utc};
///
/// let taken: NanoTimestamp = "2031-05-06T07:08:09.000000042Z".parse()?;
/// assert_eq!(DateTime::<Utc>::from(taken).timestamp_subsec_nanos(), 42);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NanoTimestamp(DateTime<Utc>);

impl From<DateTime<Utc>> for NanoTimestamp {
    fn from(time: DateTime<Utc>) -> NanoTimestamp {
        NanoTimestamp(time)
    }
}

impl From<NanoTimestamp> for DateTime<Utc> {
    fn from(time: NanoTimestamp) -> DateTime<Utc> {
        time.0
    }
}

impl NanoTimestamp {
    /// The time at which a snapshot sees all commits up to this one, and no later one.
    ///
    /// ```
    /// # use client::api::*;
    /// # async fn past(db: Db) -> Result<(), Error> {
    /// let changed: NanoTimestamp = db.query_scalar("SELECT MAX(changed) FROM prices").await?;
    /// let then = db.snapshot(TimestampBound::ReadTimestamp(changed.read_timestamp())).await?;
    /// # Ok(()) }
    /// ```
    pub fn read_timestamp(self) -> Timestamp {
        Timestamp::from_micros(self.0.timestamp_micros().try_into().unwrap_or(0))
    }
}

/// See [`NanoTimestamp::read_timestamp`].
impl From<NanoTimestamp> for Timestamp {
    fn from(time: NanoTimestamp) -> Timestamp {
        time.read_timestamp()
    }
}

/// Reads at this time.
impl From<NanoTimestamp> for TimestampBound {
    fn from(time: NanoTimestamp) -> TimestampBound {
        TimestampBound::ReadTimestamp(time.read_timestamp())
    }
}

impl From<NanoTimestamp> for Value {
    fn from(time: NanoTimestamp) -> Value {
        time.to_value()
    }
}

impl FromValue for NanoTimestamp {
    fn from_value(value: &Value) -> Option<Self> {
        DateTime::from_value(value).map(NanoTimestamp)
    }
}

impl ToValue for NanoTimestamp {
    fn to_value(self) -> Value {
        self.0.to_value()
    }
}

impl ArrayElement for NanoTimestamp {}

impl fmt::Display for NanoTimestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0.to_rfc3339_opts(SecondsFormat::AutoSi, true))
    }
}

impl FromStr for NanoTimestamp {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<NanoTimestamp, ParseError> {
        text.parse().map(NanoTimestamp)
    }
}

impl Serialize for NanoTimestamp {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for NanoTimestamp {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}

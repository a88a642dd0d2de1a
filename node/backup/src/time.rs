//! The timestamp format used in manifests and shown to users: `2026-03-01T12:00:00.000001Z`.

use chrono::{DateTime, SecondsFormat, Utc};
use serde::{Deserialize, Deserializer, Serializer, de};
use truetime::Timestamp;

/// Formats a timestamp. [`from_text`] is the inverse.
pub fn text(at: Timestamp) -> String {
    let time = i64::try_from(at.micros()).ok().and_then(DateTime::<Utc>::from_timestamp_micros);
    time.map_or(at.to_string(), |time| time.to_rfc3339_opts(SecondsFormat::Micros, true))
}

/// Formats one time, or a span of times.
pub fn span_text(times: &std::ops::RangeInclusive<Timestamp>) -> String {
    let (start, end) = (text(*times.start()), text(*times.end()));
    if start == end { start } else { format!("{start} to {end}") }
}

/// Parses an RFC 3339 timestamp. Digits beyond microseconds are truncated.
pub fn from_text(text: &str) -> Option<Timestamp> {
    let time = DateTime::parse_from_rfc3339(text).ok()?;
    u64::try_from(time.timestamp_micros()).ok().map(Timestamp::from_micros)
}

pub(crate) fn serialize<S: Serializer>(at: &Timestamp, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&text(*at))
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Timestamp, D::Error> {
    let written = String::deserialize(from)?;
    from_text(&written).ok_or_else(|| de::Error::custom(format!("invalid timestamp '{written}'")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_timestamps_can_be_parsed() {
        for micros in [0, 1, 1_700_000_000_000_000, 1_700_000_000_123_456] {
            let at = Timestamp::from_micros(micros);
            assert_eq!(from_text(&text(at)), Some(at), "{}", text(at));
        }
        assert_eq!(text(Timestamp::from_micros(1_000_001)), "1970-01-01T00:00:01.000001Z");
        let with_zone = from_text("1970-01-01T01:00:01+01:00");
        assert_eq!(with_zone, Some(Timestamp::from_micros(1_000_000)));
        assert_eq!(from_text("yesterday"), None);
        assert_eq!(from_text("1969-12-31T23:59:59Z"), None);
    }
}

//! A database's default time zone, and the conversions that depend on it.
//!
//! | from | to | without an explicit zone |
//! |---|---|---|
//! | STRING | TIMESTAMP | the string is a local time in the default zone |
//! | DATE | TIMESTAMP | the start of the day in the default zone |
//! | TIMESTAMP | DATE, STRING | the date or time in the default zone |

use crate::functions::time::offsets::Clocks;
use crate::functions::time::read_timestamp;
use crate::postgres::text::Spelling;
use std::sync::Arc;
use tables::Result;
use tables::catalog::Catalog;
use tables::{Element, Error, Type, Value};

/// A database's default time zone, when it is not UTC.
#[derive(Clone, Debug)]
pub struct Zone {
    name: Arc<str>,
    pub(crate) clocks: Clocks,
    /// How the connection with this zone wants values as text.
    pub spelling: Spelling,
}

impl Zone {
    /// Returns a database's default time zone, or `None` for UTC.
    ///
    /// # Errors
    /// `Schema` if this program does not know the zone.
    pub fn of(catalog: &Catalog) -> Result<Option<Zone>> {
        catalog.time_zone.as_deref().map_or(Ok(None), Zone::find)
    }

    /// Looks up a time zone by its name, or by an offset such as `+05:30`. Returns `None` for UTC.
    ///
    /// # Errors
    /// `Schema` if the zone is unknown.
    pub fn find(name: &str) -> Result<Option<Zone>> {
        let clocks = Clocks::find(name).ok_or_else(|| {
            let hint = "use a name such as 'UTC' or 'America/Los_Angeles'";
            Error::schema(format!("unknown time zone `{name}`")).with_hint(hint)
        })?;
        Ok((name != "UTC").then(|| Zone {
            name: name.into(),
            clocks,
            spelling: Spelling::default(),
        }))
    }

    /// Looks up the value of PostgreSQL's setting `TimeZone`.
    pub fn of_setting(name: &str) -> Option<Zone> {
        let clocks = crate::postgres::time::zones::find(name)?;
        let name = if let Clocks::Named(zone) = clocks { zone.name() } else { name };
        Some(Zone { name: name.into(), clocks, spelling: Spelling::default() })
    }

    /// The most days between its dates and those of UTC. PostgreSQL allows offsets of a week.
    pub fn days_from_utc(&self) -> i64 {
        match self.clocks {
            Clocks::Fixed(seconds) => i64::from(seconds.abs() / 86_400) + 1,
            Clocks::Named(_) => 1,
        }
    }

    /// The name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// If `value` is a string for a TIMESTAMP column, parses it in this zone. Returns other values
    /// and invalid strings unchanged: the row writer checks them.
    ///
    /// # Errors
    /// `OutOfRange` if the time is not in the years 1 to 9999.
    pub fn fit(&self, value: Value, column: &Type) -> Result<Value> {
        match (value, column) {
            (Value::String(text), Type::Timestamp) if Value::parse_exact(&text, column).is_ok() => {
                // Nanoseconds stay text, so that a column with microseconds refuses them.
                let at = read_timestamp(&text, Some(self))?;
                Ok(if at.nanos == 0 { Value::Timestamp(at) } else { at.to_string().into() })
            }
            (Value::Array(elements), Type::Array(Element::Timestamp)) => {
                let elements = elements.into_iter().map(|value| self.fit(value, &Type::Timestamp));
                elements.collect::<Result<Vec<Value>>>().map(Value::Array)
            }
            (value, _) => Ok(value),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_texts_without_a_zone_have_the_default_one() {
        let zone = Zone::find("America/Los_Angeles").expect("known").expect("not UTC");
        let read = |text| read_timestamp(text, Some(&zone));
        for (text, expected) in [
            ("2024-02-29", "2024-02-29T08:00:00.000000Z"),
            ("2024-07-01 12:00:00.5", "2024-07-01T19:00:00.500000Z"),
            ("2024-07-01T12:00:00Z", "2024-07-01T12:00:00.000000Z"),
            ("2024-07-01 12:00:00 UTC", "2024-07-01T12:00:00.000000Z"),
            ("2024-07-01 12:00:00+2", "2024-07-01T10:00:00.000000Z"),
            ("2024-07-01 12:00:00 Europe/Paris", "2024-07-01T10:00:00.000000Z"),
            // The first local time is skipped when the clocks go forward. The second occurs twice
            // when they go back.
            ("2024-03-10 02:30:00", "2024-03-10T10:30:00.000000Z"),
            ("2024-11-03 01:30:00", "2024-11-03T08:30:00.000000Z"),
        ] {
            assert_eq!(read(text).map(|at| at.to_string()).as_deref(), Ok(expected), "{text}");
        }
        assert!(read("9999-12-31 23:00:00").is_err() && read("today").is_err());
        assert!(Zone::find("UTC").expect("known").is_none() && Zone::find("Mars").is_err());
    }

    #[test]
    fn an_offset_has_two_digits_for_the_hours() {
        for name in ["+05:30", "-0800", "+09"] {
            assert!(Zone::find(name).is_ok(), "{name}");
        }
        for name in ["+9", "+24:00", "05:30", "+0é", ""] {
            assert!(Zone::find(name).is_err(), "{name}");
        }
    }
}

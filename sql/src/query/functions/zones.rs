//! A database's default time zone, and the conversions that depend on it.
//!
//! | from | to | without an explicit zone |
//! |---|---|---|
//! | STRING | TIMESTAMP | the string is a local time in the default zone |
//! | DATE | TIMESTAMP | the start of the day in the default zone |
//! | TIMESTAMP | DATE, STRING | the date or time in the default zone |
//!
//! [`rules::zones`](crate::query::rules::zones) passes the zone to these conversions, and also to
//! `FORMAT` and `EXTRACT`. All other functions that need a zone take it as an argument, which
//! [`dialect::zones`](crate::query::dialect::zones) adds.

use super::by_value::{Function, udf};
use super::casts;
use super::stamps;
use super::times::{from_local, local, text_in, to_date};
use datafusion::arrow::array::timezone::Tz;
use datafusion::logical_expr::ScalarUDF;
use std::sync::Arc;
use tables::catalog::Catalog;
use tables::internal::Result;
use tables::{Error, Type, Value, unbounded};

const DAY_MICROS: i64 = 86_400_000_000;

/// A database's default time zone, when it is not UTC.
#[derive(Clone, Debug)]
pub(crate) struct Zone {
    name: Arc<str>,
    clocks: Tz,
}

impl Zone {
    /// Returns a database's default time zone, or `None` for UTC.
    ///
    /// # Errors
    /// `Schema` if this program does not know the zone.
    pub(crate) fn of(catalog: &Catalog) -> Result<Option<Zone>> {
        catalog.time_zone.as_deref().map_or(Ok(None), Zone::find)
    }

    /// Looks up a time zone by name. Returns `None` for UTC.
    ///
    /// # Errors
    /// `Schema` if the zone is unknown.
    pub(crate) fn find(name: &str) -> Result<Option<Zone>> {
        let clocks: Tz = name.parse().map_err(|_| {
            let hint = "use a name such as 'UTC' or 'America/Los_Angeles'";
            Error::schema(format!("unknown time zone `{name}`")).with_hint(hint)
        })?;
        Ok((name != "UTC").then(|| Zone { name: name.into(), clocks }))
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Converts a value as `CAST` does.
    ///
    /// # Errors
    /// `Type` or `OutOfRange` if the value has no counterpart in the other type.
    pub(crate) fn cast(&self, value: Value, to: &Type) -> Result<Value> {
        match (&value, to) {
            (Value::String(text), Type::Timestamp) => self.read(text),
            (Value::Date(days), Type::Timestamp) => {
                from_local(i64::from(*days) * DAY_MICROS, self.clocks)
            }
            (Value::Timestamp(micros), Type::Date) => to_date(local(*micros, self.clocks)?.date()),
            (Value::Timestamp(micros), Type::String(_)) => {
                text_in(*micros, self.clocks).map(Value::String)
            }
            (Value::Array(_), Type::Array(element)) => {
                let Value::Array(elements) = value else { return Ok(value) };
                let elements =
                    elements.into_iter().map(|value| self.cast(value, &(*element).into()));
                elements.collect::<Result<Vec<Value>>>().map(Value::Array)
            }
            _ => casts::cast(value, to),
        }
    }

    /// Parses a timestamp as a local time in this zone, unless `text` specifies its own zone.
    ///
    /// # Errors
    /// `Type`, `OutOfRange`.
    pub(crate) fn read(&self, text: &str) -> Result<Value> {
        match casts::cast(Value::from(text), &Type::Timestamp)? {
            Value::Timestamp(micros) if !names_zone(text) => from_local(micros, self.clocks),
            read => Ok(read),
        }
    }

    /// Returns the function that converts values to a type, using this time zone.
    pub(crate) fn function(&self, to: &Type, is_safe: bool) -> Arc<ScalarUDF> {
        let name = format!("$zoned{}_{}", casts::name(to, is_safe), self.name);
        udf(name, Cast { zone: self.clone(), to: unbounded(to), is_safe })
    }
}

struct Cast {
    zone: Zone,
    to: Type,
    /// Whether a value that cannot be converted becomes NULL instead of an error.
    is_safe: bool,
}

impl Function for Cast {
    fn result(&self, _: &[Option<Type>]) -> Result<Type> {
        Ok(self.to)
    }

    /// Repeated casts do not keep enlarging a value.
    fn is_limited(&self) -> bool {
        false
    }

    fn value(&self, mut of: Vec<Value>) -> Result<Value> {
        match self.zone.cast(of.swap_remove(0), &self.to) {
            Err(_) if self.is_safe => Ok(Value::Null),
            converted => converted,
        }
    }
}

/// Whether a conversion depends on the time zone.
pub(crate) fn is_zoned(from: &Type, to: &Type) -> bool {
    match (from, to) {
        (Type::Array(from), Type::Array(to)) => is_zoned(&(*from).into(), &(*to).into()),
        (Type::Date | Type::String(_), Type::Timestamp)
        | (Type::Timestamp, Type::Date | Type::String(_)) => true,
        _ => false,
    }
}

/// Whether a timestamp string specifies a time zone.
pub(crate) fn names_zone(text: &str) -> bool {
    !stamps::split(text).1.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_texts_without_a_zone_have_the_default_one() {
        let zone = Zone::find("America/Los_Angeles").expect("known").expect("not UTC");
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
            assert_eq!(zone.read(text).map(|at| at.to_string()).as_deref(), Ok(expected), "{text}");
        }
        assert!(zone.read("9999-12-31 23:00:00").is_err() && zone.read("today").is_err());
        assert!(Zone::find("UTC").expect("known").is_none() && Zone::find("Mars").is_err());
    }
}

//! The conversions that depend on a database's default time zone.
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
use datafusion::logical_expr::ScalarUDF;
use scalar::Zone;
use std::sync::Arc;
use tables::internal::Result;
use tables::{Type, Value, unbounded};

/// Returns a function that casts to the type `to` in a default time zone.
pub(crate) fn cast_function(zone: &Zone, to: &Type, is_safe: bool) -> Arc<ScalarUDF> {
    let name = format!("$zoned{}_{}", casts::name(to, is_safe), zone.name());
    udf(name, Cast { zone: zone.clone(), to: unbounded(to), is_safe })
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
        match casts::cast_in(Some(&self.zone), of.swap_remove(0), &self.to) {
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

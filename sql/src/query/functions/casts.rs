//! `CAST` and `SAFE_CAST` according to GoogleSQL's rules.
//!
//! | from | to | rule |
//! |---|---|---|
//! | FLOAT64, FLOAT32, NUMERIC | INT64 | rounds half away from zero |
//! | INT64 | BOOL | `0` is false, all others are true |
//! | STRING | a number | may have blanks around it; INT64 also reads `0x1f`, floats `0x1.8p1` |
//! | STRING | NUMERIC | rounds to nine digits after the point |
//! | STRING | BOOL | `true` or `false`, in any case |
//! | BYTES | STRING | must be UTF-8 |
//! | an array | an array | converts each element |
//!
//! If a value cannot be converted, `CAST` fails and `SAFE_CAST` returns NULL.

use super::by_value::{Function, misuse, udf};
use datafusion::logical_expr::ScalarUDF;
use scalar::functions::casts as body;
use scalar::{Datum, Zone};
use std::sync::Arc;
use tables::internal::Result;
use tables::{Element, Error, Type, Value, kind_name, unbounded};

const CAST: &str = "$cast_";
const SAFE_CAST: &str = "$safe_cast_";

/// Returns the name of the function behind `CAST(x AS …)`.
pub(crate) fn name(to: &Type, is_safe: bool) -> String {
    let cast = if is_safe { SAFE_CAST } else { CAST };
    format!("{cast}{}", unbounded(to)).to_lowercase()
}

/// Returns the target type of a cast function, and whether it is a `SAFE_CAST`. Returns `None` if
/// the function belongs to another module.
pub(crate) fn target(name: &str) -> Option<(Type, bool)> {
    let safe = name.strip_prefix(SAFE_CAST);
    let to = safe.or_else(|| name.strip_prefix(CAST))?;
    Some((to.to_uppercase().parse().ok()?, safe.is_some()))
}

/// Looks up one of this module's functions by name.
pub(crate) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    let (to, is_safe) = target(name)?;
    Some(udf(name, Cast { to, is_safe }))
}

struct Cast {
    to: Type,
    /// Whether a value that cannot be converted becomes NULL instead of an error.
    is_safe: bool,
}

impl Function for Cast {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        match of {
            [None] => Ok(self.to),
            [Some(from)] if is_possible(from, &self.to) => Ok(self.to),
            [Some(from)] => {
                let from = kind_name(from);
                let to = kind_name(&self.to);
                let error = Error::type_error(format!("{from} cannot be cast to {to}"));
                Err(match (&from[..], &to[..]) {
                    ("JSON", "STRING") => error.with_hint("use TO_JSON_STRING(x) or STRING(x)"),
                    ("JSON", _) => error.with_hint(format!("use {to}(x)")),
                    ("STRING", "JSON") => error.with_hint("use PARSE_JSON(x)"),
                    _ => error,
                })
            }
            _ => Err(misuse("CAST", of)),
        }
    }

    /// Repeated casts do not keep enlarging a value.
    fn is_limited(&self) -> bool {
        false
    }

    fn value(&self, mut of: Vec<Value>) -> Result<Value> {
        match cast(of.swap_remove(0), &self.to) {
            Err(_) if self.is_safe => Ok(Value::Null),
            converted => converted,
        }
    }
}

/// Whether at least some values of the type `from` can be cast to the type `to`.
fn is_possible(from: &Type, to: &Type) -> bool {
    body::is_possible(&from.into(), &to.into())
}

/// Whether DataFusion's own cast between these types has the same result as GoogleSQL. DataFusion's
/// cast is faster, and the optimiser can remove it from conditions on columns.
pub(crate) fn is_native(from: &Type, to: &Type) -> bool {
    matches!(
        (from, to),
        (Type::Int64, Type::Float64 | Type::Float32 | Type::Numeric | Type::Bool | Type::String(_))
            | (Type::Float32, Type::Float64)
            | (Type::Bool, Type::Int64)
            | (Type::Date, Type::Timestamp)
            | (Type::Timestamp, Type::Date)
            | (Type::String(_), Type::Bytes(_))
    )
}

/// Converts a value.
///
/// # Errors
/// `Type` or `OutOfRange` if the value has no counterpart in the other type.
pub(crate) fn cast(value: Value, to: &Type) -> Result<Value> {
    cast_in(None, value, to)
}

/// As [`cast`], in a default time zone. `None` stands for UTC.
pub(crate) fn cast_in(zone: Option<&Zone>, value: Value, to: &Type) -> Result<Value> {
    match (&value, to) {
        // The target does not name the fields, so they stay as they are.
        (Value::Struct(_), Type::Struct) | (Value::Array(_), Type::Array(Element::Struct)) => {
            Ok(value)
        }
        _ => {
            let to = scalar::Type::from(to);
            Ok(body::cast(&Datum::from(&value), &to, zone)?.to_value(&to))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_tell_the_type() {
        let of = Type::Array(Element::String(Some(5)));
        let unbounded = Type::Array(Element::String(None));
        assert_eq!(target(&name(&of, true)), Some((unbounded, true)));
        assert_eq!(target("upper"), None);
    }
}

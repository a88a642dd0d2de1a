//! The common type of operands, according to GoogleSQL's rules.
//!
//! | operands | common type |
//! |---|---|
//! | INT64, NUMERIC | NUMERIC |
//! | other numbers of different types | FLOAT64 |
//! | a number literal and NUMERIC or FLOAT32 | the type of the other operand |
//! | a string literal and BYTES, DATE, TIMESTAMP or UUID | the type of the other operand |
//! | DATE, TIMESTAMP | TIMESTAMP |
//! | two arrays | the array of the common type of their elements |

use crate::query::functions::by_value::{external, literal};
use crate::query::functions::casts;
use crate::query::functions::decimals;
use crate::query::functions::zones::{cast_function, is_zoned};
use crate::query::scan::convert::{arrow_type, result_type};
use datafusion::arrow::datatypes::DataType;
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, ExprSchemable, cast};
use scalar::Zone;
use tables::numeric::{self, Digits};
use tables::{Type, Value, unbounded};

/// The function behind `[a, b]`.
pub(crate) const ARRAY: &str = "$array";

/// What is known about an operand's type.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Known {
    /// The operand is NULL, `[]` or `[NULL]`, and is compatible with every type.
    Any,
    /// A number or string literal with its text.
    Literal(Type, String),
    Typed(Type),
}

impl Known {
    /// Returns what is known about an expression's type. If the type cannot be determined, the
    /// expression counts as NULL here, and DataFusion reports the error later.
    pub(crate) fn of(expr: &Expr, schema: &DFSchema) -> Known {
        match expr {
            Expr::Alias(alias) => Known::of(&alias.expr, schema),
            Expr::Literal(ScalarValue::Int64(Some(int)), _) => {
                Known::Literal(Type::Int64, int.to_string())
            }
            Expr::Literal(ScalarValue::Float64(Some(float)), _) => {
                Known::Literal(Type::Float64, float.to_string())
            }
            Expr::Literal(ScalarValue::Utf8(Some(text)), _) => {
                Known::Literal(Type::String(None), text.clone())
            }
            Expr::ScalarFunction(call) if call.func.name() == decimals::LITERAL => {
                match &call.args[..] {
                    [Expr::Literal(ScalarValue::Utf8(Some(text)), _)] => {
                        Known::Literal(Type::Float64, text.clone())
                    }
                    _ => Known::Typed(Type::Float64),
                }
            }
            Expr::ScalarFunction(call)
                if call.func.name() == ARRAY
                    && call.args.iter().all(|of| Known::of(of, schema) == Known::Any) =>
            {
                Known::Any
            }
            _ => expr.get_type(schema).map_or(Known::Any, |found| Known::of_type(&found)),
        }
    }

    pub(crate) fn of_type(data_type: &DataType) -> Known {
        match data_type {
            DataType::Null => Known::Any,
            found => Known::Typed(result_type(found)),
        }
    }

    /// Returns the operand's type before any conversion, or `None` if it is compatible with every
    /// type.
    pub(crate) fn own_type(&self) -> Option<&Type> {
        match self {
            Known::Any => None,
            Known::Literal(own, _) | Known::Typed(own) => Some(own),
        }
    }

    /// Returns a literal's value converted to another type. A timestamp without a time zone is
    /// interpreted in `zone`.
    fn read(&self, to: &Type, zone: Option<&Zone>) -> Option<tables::internal::Result<Value>> {
        let Known::Literal(own, text) = self else { return None };
        let is_number = matches!(own, Type::Int64 | Type::Float64);
        Some(match to {
            Type::Numeric if is_number => {
                Ok(Value::Numeric(numeric::parse(text, Digits::Rounded).ok()?))
            }
            Type::Float32 if is_number => {
                Ok(Value::Float32(text.parse().ok().filter(|float: &f32| float.is_finite())?))
            }
            Type::Float64 if is_number => Ok(Value::Float64(text.parse().ok()?)),
            Type::Bytes(_) | Type::Date | Type::Timestamp | Type::Uuid if !is_number => {
                casts::cast_in(zone, Value::from(&text[..]), to)
            }
            _ => return None,
        })
    }
}

/// Returns the type that all operands can be converted to, or `Ok(None)` if every operand is
/// compatible with any type, as NULL is.
///
/// # Errors
/// Returns two operand types that have no common type.
pub(crate) fn common_type(operands: &[Known]) -> std::result::Result<Option<Type>, (Type, Type)> {
    let mut common: Option<Type> = None;
    for operand in operands {
        if let Known::Typed(own) = operand {
            common = Some(match common {
                Some(known) => supertype(&known, own).ok_or((known, *own))?,
                None => unbounded(own),
            });
        }
    }
    for operand in operands {
        if let Known::Literal(own, _) = operand {
            common = Some(match common {
                Some(known) if known.same_kind(own) || operand.read(&known, None).is_some() => {
                    known
                }
                Some(known) => supertype(&known, own).ok_or((known, *own))?,
                None => *own,
            });
        }
    }
    Ok(common)
}

fn supertype(one: &Type, other: &Type) -> Option<Type> {
    use Type::{Array, Date, Float32, Float64, Int64, Numeric, Timestamp};
    if one.same_kind(other) {
        return Some(unbounded(one));
    }
    match (one, other) {
        (Int64, Numeric) | (Numeric, Int64) => Some(Numeric),
        (Int64 | Numeric | Float32 | Float64, Int64 | Numeric | Float32 | Float64) => Some(Float64),
        (Date, Timestamp) | (Timestamp, Date) => Some(Timestamp),
        (Array(one), Array(other)) => {
            supertype(&(*one).into(), &(*other).into())?.as_element().map(Array)
        }
        _ => None,
    }
}

/// Converts an operand to the common type of all operands. `zone` is the default time zone.
///
/// # Errors
/// A literal is not valid for the target type.
pub(crate) fn convert(expr: Expr, known: &Known, to: &Type, zone: Option<&Zone>) -> Result<Expr> {
    match known {
        Known::Any => match (&expr, to) {
            (Expr::ScalarFunction(array), Type::Array(_)) if array.func.name() == ARRAY => {
                let elements = Value::Array(vec![Value::Null; array.args.len()]);
                Ok(Expr::Literal(literal(&elements, to).map_err(external)?, None))
            }
            _ => Ok(expr),
        },
        Known::Literal(own, _) | Known::Typed(own) if own.same_kind(to) => Ok(expr),
        known => match known.read(to, zone) {
            Some(value) => {
                let value = value.and_then(|value| literal(&value, to)).map_err(external)?;
                Ok(Expr::Literal(value, None))
            }
            None => Ok(converted(expr, known.own_type(), to, zone)),
        },
    }
}

/// Converts an expression from one type to another. `zone` is the default time zone.
pub(crate) fn converted(expr: Expr, from: Option<&Type>, to: &Type, zone: Option<&Zone>) -> Expr {
    if let Some(zone) = zone
        && from.is_some_and(|from| is_zoned(from, to))
    {
        return cast_function(zone, to, false).call(vec![expr]);
    }
    if from.is_some_and(|from| casts::is_native(from, to)) {
        return cast(expr, arrow_type(to));
    }
    match casts::function(&casts::name(to, false)) {
        Some(function) => function.call(vec![expr]),
        None => cast(expr, arrow_type(to)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn typed(name: &str) -> Known {
        Known::Typed(name.parse().expect(name))
    }

    fn written(name: &str, text: &str) -> Known {
        Known::Literal(name.parse().expect(name), text.into())
    }

    fn common(operands: &[Known]) -> String {
        match common_type(operands) {
            Ok(Some(common)) => common.to_string(),
            Ok(None) => "any".into(),
            Err((one, other)) => format!("{one} and {other}"),
        }
    }

    #[test]
    fn common_types_follow_the_table() {
        let numeric = typed("NUMERIC");
        for (operands, expected) in [
            (vec![], "any"),
            (vec![Known::Any, typed("STRING(5)")], "STRING(MAX)"),
            (vec![typed("INT64"), numeric.clone()], "NUMERIC"),
            (vec![numeric.clone(), typed("FLOAT64")], "FLOAT64"),
            (vec![typed("FLOAT32"), typed("INT64")], "FLOAT64"),
            (vec![written("FLOAT64", "0.1"), numeric.clone()], "NUMERIC"),
            (vec![written("FLOAT64", "1e300"), numeric.clone()], "FLOAT64"),
            (vec![written("FLOAT64", "0.1"), typed("FLOAT32")], "FLOAT32"),
            (vec![written("FLOAT64", "0.1"), typed("INT64")], "FLOAT64"),
            (vec![written("INT64", "1"), written("FLOAT64", "0.1")], "FLOAT64"),
            (vec![written("STRING(MAX)", "x"), typed("UUID")], "UUID"),
            (vec![written("STRING(MAX)", "x"), typed("JSON")], "JSON and STRING(MAX)"),
            (vec![typed("STRING(MAX)"), typed("DATE")], "STRING(MAX) and DATE"),
            (vec![typed("DATE"), typed("TIMESTAMP")], "TIMESTAMP"),
            (vec![typed("ARRAY<INT64>"), typed("ARRAY<NUMERIC>")], "ARRAY<NUMERIC>"),
            (vec![typed("ARRAY<INT64>"), typed("INT64")], "ARRAY<INT64> and INT64"),
        ] {
            assert_eq!(common(&operands), expected, "{operands:?}");
        }
    }
}

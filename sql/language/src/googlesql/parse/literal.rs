//! Formats values as literals that parse back to the same values. A FLOAT32 or UUID value may be
//! parsed as a different type, but regains its original type when it is stored in a column of that
//! type.

use std::fmt;
use tables::Value;
use tables::catalog::Dialect::GoogleSql;

/// Displays a value as a GoogleSQL literal.
///
/// ```
/// let literal = |value: tables::Value| language::googlesql::parse::Literal(&value).to_string();
/// assert_eq!(literal("it's\n".into()), r"'it\'s\n'");
/// assert_eq!(literal(f64::NAN.into()), "CAST('NaN' AS FLOAT64)");
/// ```
#[derive(Clone, Copy, Debug)]
pub struct Literal<'v>(pub &'v Value);

impl fmt::Display for Literal<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Value::Null | Value::Bool(_) | Value::Int64(_) => write!(f, "{}", self.0),
            // This format always includes a decimal point or an exponent, so the parser does not
            // read it as an INT64.
            Value::Float64(float) if float.is_finite() => write!(f, "{float:?}"),
            Value::Float64(_) => write!(f, "CAST('{}' AS FLOAT64)", self.0),
            Value::String(text) => f.write_str(&GoogleSql.string(text)),
            Value::Bytes(bytes) => f.write_str(&GoogleSql.bytes(bytes)),
            Value::Float32(float) if float.is_finite() => write!(f, "{float:?}"),
            Value::Float32(_) => write!(f, "CAST('{}' AS FLOAT32)", self.0),
            Value::Numeric(_) => write!(f, "NUMERIC '{}'", self.0),
            Value::Uuid(_) => write!(f, "'{}'", self.0),
            Value::Json(text) => write!(f, "JSON {}", GoogleSql.string(text)),
            Value::Array(elements) => {
                f.write_str("[")?;
                for (index, element) in elements.iter().enumerate() {
                    let before = if index == 0 { "" } else { ", " };
                    write!(f, "{before}{}", Literal(element))?;
                }
                f.write_str("]")
            }
            // GoogleSQL has no literals that a table stores as these types.
            Value::Interval(_) | Value::Decimal(_) | Value::Time(_) => write!(f, "'{}'", self.0),
            Value::Struct(of) => {
                f.write_str("STRUCT(")?;
                for (index, (name, value)) in of.iter().enumerate() {
                    let before = if index == 0 { "" } else { ", " };
                    write!(f, "{before}{}", Literal(value))?;
                    if !name.is_empty() {
                        write!(f, " AS {}", GoogleSql.name(name))?;
                    }
                }
                f.write_str(")")
            }
            Value::Date(_) => write!(f, "DATE '{}'", self.0),
            Value::Timestamp(_) => write!(f, "TIMESTAMP '{}'", self.0),
        }
    }
}

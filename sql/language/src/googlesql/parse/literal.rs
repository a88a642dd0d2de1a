//! Formats values as literals that parse back to the same values. A FLOAT32 or UUID value may be
//! parsed as a different type, but regains its original type when it is stored in a column of that
//! type.

use std::fmt::{self, Write};
use tables::Value;
use tables::catalog::quoted_name;

/// Displays a value as a GoogleSQL literal.
///
/// ```
/// let literal = |value: tables::Value| meridian_language::googlesql::parse::Literal(&value).to_string();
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
            Value::String(text) => {
                f.write_str("'")?;
                escape(f, text.chars(), |char| !char.is_control())?;
                f.write_str("'")
            }
            Value::Bytes(bytes) => {
                f.write_str("b'")?;
                let is_plain = |char: char| matches!(char, ' '..='~');
                escape(f, bytes.iter().map(|byte| char::from(*byte)), is_plain)?;
                f.write_str("'")
            }
            Value::Float32(float) if float.is_finite() => write!(f, "{float:?}"),
            Value::Float32(_) => write!(f, "CAST('{}' AS FLOAT32)", self.0),
            Value::Numeric(_) => write!(f, "NUMERIC '{}'", self.0),
            Value::Uuid(_) => write!(f, "'{}'", self.0),
            Value::Json(text) => {
                f.write_str("JSON '")?;
                escape(f, text.chars(), |char| !char.is_control())?;
                f.write_str("'")
            }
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
                        f.write_str(" AS ")?;
                        write_field(f, name)?;
                    }
                }
                f.write_str(")")
            }
            Value::Date(_) => write!(f, "DATE '{}'", self.0),
            Value::Timestamp(_) => write!(f, "TIMESTAMP '{}'", self.0),
        }
    }
}

/// Writes a field name, which may contain any characters.
fn write_field(f: &mut fmt::Formatter<'_>, name: &str) -> fmt::Result {
    let is_word = |char: char| char.is_ascii_alphanumeric() || char == '_';
    if name.chars().all(is_word) && !name.starts_with(|char: char| char.is_ascii_digit()) {
        return f.write_str(&quoted_name(name));
    }
    write!(f, "`{}`", name.replace('`', "``").replace('\\', "\\\\"))
}

/// Writes the body of a literal, with escapes such as `\n`. Other characters for which `is_plain`
/// is false are written as `\xNN`.
fn escape(
    f: &mut fmt::Formatter<'_>,
    chars: impl Iterator<Item = char>,
    is_plain: impl Fn(char) -> bool,
) -> fmt::Result {
    let mut before = ' ';
    for char in chars {
        match char {
            '\\' | '\'' => write!(f, "\\{char}")?,
            '\n' => f.write_str("\\n")?,
            '\r' => f.write_str("\\r")?,
            '\t' => f.write_str("\\t")?,
            // Escape the brace, because scripts would read `:{name}` as a variable.
            '{' if before == ':' => f.write_str("\\x7b")?,
            char if is_plain(char) => f.write_char(char)?,
            char => write!(f, "\\x{:02x}", u32::from(char))?,
        }
        before = char;
    }
    Ok(())
}

//! Formats values for the `%t` and `%T` specifiers of `FORMAT`.

use crate::functions::casts;
use crate::{Datum, Type};
use tables::Result;
use tables::kind_name;

/// Formats a value for `%t`. The result is the same as `CAST(value AS STRING)`, except that a float
/// that looks like an integer gets `.0`, and BYTES are escaped. Timestamps are in UTC.
pub(super) fn readable(of: &Datum) -> Result<String> {
    Ok(match of {
        Datum::Bytes(bytes) => bytes.iter().map(|byte| escaped(*byte, &['"', '\''])).collect(),
        Datum::Array(elements) => format!("[{}]", list(elements, readable)?),
        Datum::Struct(fields) => format!("({})", list(fields, readable)?),
        Datum::Json(_) | Datum::Null => of.to_string(),
        other => {
            let text = casts::text(other, None)?;
            if is_float(of) && is_whole(&text) { text + ".0" } else { text }
        }
    })
}

/// Formats a value for `%T`, as a GoogleSQL literal.
pub(super) fn literal(of: &Datum) -> Result<String> {
    let text = readable(of)?;
    let cast = || format!("CAST(\"{text}\" AS {})", type_name(of));
    Ok(match of {
        Datum::Float64(float) if !float.is_finite() => cast(),
        Datum::Float32(float) if !float.is_finite() => cast(),
        Datum::Uuid(_) => cast(),
        Datum::String(_) => quoted(&text),
        Datum::Interval(_) => format!("INTERVAL {} YEAR TO SECOND", quoted(&text)),
        Datum::Bytes(bytes) => {
            let quote = quote(bytes);
            let bytes: String = bytes.iter().map(|byte| escaped(*byte, &[quote])).collect();
            format!("b{quote}{bytes}{quote}")
        }
        Datum::Numeric(_) | Datum::Date(_) | Datum::Timestamp(_) | Datum::Json(_) => {
            format!("{} {}", type_name(of), quoted(&text))
        }
        Datum::Array(elements) => format!("[{}]", list(elements, literal)?),
        Datum::Struct(fields) => {
            let word = if fields.len() < 2 { "STRUCT" } else { "" };
            format!("{word}({})", list(fields, literal)?)
        }
        _ => text,
    })
}

/// The name of a value's type.
pub(super) fn type_name(of: &Datum) -> String {
    of.to_value(&Type::Int64).type_of().map(|own| kind_name(&own)).unwrap_or_default()
}

/// A function that formats one value.
type Write = fn(&Datum) -> Result<String>;

fn list(of: &[Datum], write: Write) -> Result<String> {
    let all = of.iter().map(write).collect::<Result<Vec<String>>>()?;
    Ok(all.join(", "))
}

fn is_float(of: &Datum) -> bool {
    matches!(of, Datum::Float64(_) | Datum::Float32(_))
}

fn is_whole(number: &str) -> bool {
    number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-')
}

/// Returns the quotation mark for a literal: `'` if the value contains `"` but no `'`, and
/// otherwise `"`.
fn quote(of: &[u8]) -> char {
    if of.contains(&b'"') && !of.contains(&b'\'') { '\'' } else { '"' }
}

fn quoted(of: &str) -> String {
    let quote = quote(of.as_bytes());
    let mut text = String::from(quote);
    for char in of.chars() {
        match u8::try_from(char) {
            Ok(byte) if byte.is_ascii() => text.push_str(&escaped(byte, &[quote])),
            _ => text.push(char),
        }
    }
    text.push(quote);
    text
}

/// Escapes a byte for use in a literal. `quotes` lists the quotation marks that need a backslash.
fn escaped(byte: u8, quotes: &[char]) -> String {
    match char::from(byte) {
        '\n' => "\\n".into(),
        '\r' => "\\r".into(),
        '\t' => "\\t".into(),
        char if char == '\\' || quotes.contains(&char) => format!("\\{char}"),
        char @ ' '..='~' => char.into(),
        _ => format!("\\x{byte:02x}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_written_for_people_and_for_queries() {
        let parsed = |name: &str, text: &str| {
            Datum::from(&tables::Value::parse(text, &name.parse().expect(name)).expect(text))
        };
        for (value, text, expected) in [
            (Datum::Null, "NULL", "NULL"),
            (Datum::Int64(-5), "-5", "-5"),
            (Datum::Float64(4.0), "4.0", "4.0"),
            (Datum::Float64(-1e30), "-1e+30", "-1e+30"),
            (Datum::Float64(f64::NAN), "nan", r#"CAST("nan" AS FLOAT64)"#),
            (Datum::from("it's \"é\"\n"), "it's \"é\"\n", r#""it's \"é\"\n""#),
            (Datum::from("\"a\""), "\"a\"", r#"'"a"'"#),
            (Datum::from(b"a'\x01\xff".to_vec()), r"a\'\x01\xff", r#"b"a'\x01\xff""#),
            (parsed("NUMERIC", "12"), "12", r#"NUMERIC "12""#),
            (parsed("DATE", "2024-02-29"), "2024-02-29", r#"DATE "2024-02-29""#),
            (
                parsed("TIMESTAMP", "2024-02-29 12:30:00"),
                "2024-02-29 12:30:00+00",
                r#"TIMESTAMP "2024-02-29 12:30:00+00""#,
            ),
            (parsed("JSON", r#"{"a":1}"#), r#"{"a":1}"#, r#"JSON '{"a":1}'"#),
            (Datum::from(vec!["a".into(), Datum::Null]), "[a, NULL]", r#"["a", NULL]"#),
        ] {
            assert_eq!(readable(&value).as_deref(), Ok(text));
            assert_eq!(literal(&value).as_deref(), Ok(expected));
        }
    }
}

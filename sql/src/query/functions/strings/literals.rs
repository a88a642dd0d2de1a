//! Formats values for the `%t` and `%T` specifiers of `FORMAT`.

use crate::query::functions::casts;
use tables::internal::Result;
use tables::{Type, Value, kind_name};

/// Formats a value for `%t`. The result is the same as `CAST(value AS STRING)`, except that a float
/// that looks like an integer gets `.0`, and BYTES are escaped. Timestamps are in UTC.
pub(super) fn readable(of: &Value) -> Result<String> {
    Ok(match of {
        Value::Bytes(bytes) => bytes.iter().map(|byte| escaped(*byte, &['"', '\''])).collect(),
        Value::Array(elements) => format!("[{}]", list(elements, readable)?),
        Value::Struct(row) => format!("({})", list(&row.values, readable)?),
        Value::Json(_) | Value::Null => of.to_string(),
        other => {
            let text = casts::cast(other.clone(), &Type::String(None))?.to_string();
            if is_float(of) && is_whole(&text) { text + ".0" } else { text }
        }
    })
}

/// Formats a value for `%T`, as a GoogleSQL literal.
pub(super) fn literal(of: &Value) -> Result<String> {
    let text = readable(of)?;
    let kind = of.type_of().map(|own| kind_name(&own)).unwrap_or_default();
    Ok(match of {
        Value::Float64(float) if !float.is_finite() => format!("CAST(\"{text}\" AS {kind})"),
        Value::Float32(float) if !float.is_finite() => format!("CAST(\"{text}\" AS {kind})"),
        Value::Uuid(_) => format!("CAST(\"{text}\" AS {kind})"),
        Value::String(text) => quoted(text),
        Value::Bytes(bytes) => {
            let quote = quote(bytes);
            let bytes: String = bytes.iter().map(|byte| escaped(*byte, &[quote])).collect();
            format!("b{quote}{bytes}{quote}")
        }
        Value::Numeric(_) | Value::Date(_) | Value::Timestamp(_) | Value::Json(_) => {
            format!("{kind} {}", quoted(&text))
        }
        Value::Array(elements) => format!("[{}]", list(elements, literal)?),
        Value::Struct(row) => {
            let word = if row.values.len() < 2 { "STRUCT" } else { "" };
            format!("{word}({})", list(&row.values, literal)?)
        }
        _ => text,
    })
}

/// A function that formats one value.
type Write = fn(&Value) -> Result<String>;

fn list(of: &[Value], write: Write) -> Result<String> {
    let all = of.iter().map(write).collect::<Result<Vec<String>>>()?;
    Ok(all.join(", "))
}

fn is_float(of: &Value) -> bool {
    matches!(of, Value::Float64(_) | Value::Float32(_))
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
        let parsed =
            |name: &str, text: &str| Value::parse(text, &name.parse().expect(name)).expect(text);
        for (value, text, expected) in [
            (Value::Null, "NULL", "NULL"),
            (Value::Int64(-5), "-5", "-5"),
            (Value::Float64(4.0), "4.0", "4.0"),
            (Value::Float64(-1e30), "-1e+30", "-1e+30"),
            (Value::Float64(f64::NAN), "nan", r#"CAST("nan" AS FLOAT64)"#),
            (Value::from("it's \"é\"\n"), "it's \"é\"\n", r#""it's \"é\"\n""#),
            (Value::from("\"a\""), "\"a\"", r#"'"a"'"#),
            (Value::Bytes(b"a'\x01\xff".to_vec()), r"a\'\x01\xff", r#"b"a'\x01\xff""#),
            (parsed("NUMERIC", "12"), "12", r#"NUMERIC "12""#),
            (parsed("DATE", "2024-02-29"), "2024-02-29", r#"DATE "2024-02-29""#),
            (
                parsed("TIMESTAMP", "2024-02-29 12:30:00"),
                "2024-02-29 12:30:00+00",
                r#"TIMESTAMP "2024-02-29 12:30:00+00""#,
            ),
            (parsed("JSON", r#"{"a":1}"#), r#"{"a":1}"#, r#"JSON '{"a":1}'"#),
            (Value::Array(vec!["a".into(), Value::Null]), "[a, NULL]", r#"["a", NULL]"#),
        ] {
            assert_eq!(readable(&value).as_deref(), Ok(text));
            assert_eq!(literal(&value).as_deref(), Ok(expected));
        }
    }
}

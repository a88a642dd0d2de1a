//! Types for SQLite's columns, which can hold any value whatever they declare.

use rusqlite::types::ValueRef;
use sql::{Literal, Type, Value};

/// Parts of the names of declared types. The first that matches decides.
const DECLARED: [(&[&str], Type); 9] = [
    (&["BOOL"], Type::Bool),
    (&["INT"], Type::Int64),
    (&["CHAR", "CLOB", "TEXT"], Type::String(None)),
    (&["BLOB"], Type::Bytes(None)),
    (&["REAL", "FLOA", "DOUB"], Type::Float64),
    (&["DATETIME", "TIMESTAMP"], Type::Timestamp),
    (&["DATE"], Type::Date),
    (&["DEC", "NUMERIC", "MONEY"], Type::Numeric),
    (&["JSON"], Type::Json),
];

pub fn declared(name: &str) -> Option<Type> {
    let name = name.to_uppercase();
    DECLARED.iter().find(|(parts, _)| parts.iter().any(|part| name.contains(part))).map(|of| of.1)
}

/// The types that a column can get, best first. The last takes every value.
pub fn candidates(declared: Option<Type>) -> Vec<Type> {
    let timestamp = (declared == Some(Type::Date)).then_some(Type::Timestamp);
    let stored = [Type::Int64, Type::Float64, Type::String(None), Type::Bytes(None)];
    declared.into_iter().chain(timestamp).chain(stored).collect()
}

/// Whether a value lets its column have this type. A text of digits is no reason for a number.
pub fn suggests(value: ValueRef<'_>, data_type: Type) -> bool {
    match (value, data_type) {
        (_, Type::Bytes(_)) => true,
        (ValueRef::Text(_), Type::Int64) => false,
        _ => convert(value, data_type).is_some(),
    }
}

/// Whether a value that fits a type changes its kind, its offset from UTC, or its text as JSON.
pub fn is_altered(value: ValueRef<'_>, data_type: Type) -> bool {
    use ValueRef::{Integer, Real, Text};
    let is_visible = |byte: &u8| !byte.is_ascii_whitespace();
    match (value, data_type) {
        (Integer(_) | Real(_), Type::String(_) | Type::Bytes(_))
        | (Text(_), Type::Bytes(_) | Type::Int64) => true,
        (Text(text), Type::Timestamp) => {
            let time = text.iter().skip("2024-01-31".len());
            time.skip_while(|byte| !b"+-".contains(byte)).any(|byte| matches!(byte, b'1'..=b'9'))
        }
        (Text(text), Type::Json) => matches!(convert(value, data_type), Some(Value::Json(json))
            if json.bytes().filter(is_visible).ne(text.iter().copied().filter(is_visible))),
        _ => false,
    }
}

/// Returns `None` if the type would lose a part of the value.
pub fn convert(value: ValueRef<'_>, data_type: Type) -> Option<Value> {
    use ValueRef::{Blob, Integer, Null, Real, Text};
    let spelled = |text: String| match data_type {
        Type::Bytes(_) => Some(Value::Bytes(text.into_bytes())),
        Type::Numeric | Type::String(_) | Type::Json => Value::parse(&text, &data_type).ok(),
        _ => None,
    };
    match (value, data_type) {
        (Null, _) => Some(Value::Null),
        (Integer(number @ 0..=1), Type::Bool) => Some(Value::Bool(number == 1)),
        (Integer(number), Type::Int64) => Some(Value::Int64(number)),
        (Integer(number), Type::Float64) => {
            (number.unsigned_abs() <= 1 << 53).then_some(Value::Float64(number as f64))
        }
        (Integer(number), _) => spelled(number.to_string()),
        (Real(number), Type::Float64) => Some(Value::Float64(number)),
        (Real(number), _) => spelled(format!("{number:?}")),
        (Text(bytes) | Blob(bytes), Type::Bytes(_)) => Some(Value::Bytes(bytes.to_vec())),
        (Text(bytes), Type::Int64) => {
            let number: i64 = str::from_utf8(bytes).ok()?.parse().ok()?;
            (number.to_string().as_bytes() == bytes).then_some(Value::Int64(number))
        }
        (Blob(_), _) | (Text(_), Type::Float64) => None,
        (Text(bytes), _) => Value::parse(str::from_utf8(bytes).ok()?, &data_type).ok(),
    }
}

/// Translates a default that is a constant or the current time.
pub fn default(written: &str, data_type: Type) -> Option<String> {
    let text = unquoted(written, "'").or_else(|| unquoted(written, "\""));
    let is_number = matches!(data_type, Type::Int64 | Type::Float64);
    let value = match (&written.to_uppercase()[..], &text) {
        ("CURRENT_TIMESTAMP" | "DATETIME('NOW')", _) => return now(Type::Timestamp, data_type),
        ("CURRENT_DATE" | "DATE('NOW')", _) => return now(Type::Date, data_type),
        ("NULL", _) => ValueRef::Null,
        ("TRUE", _) => ValueRef::Integer(1),
        ("FALSE", _) => ValueRef::Integer(0),
        ("'0'" | "'1'", Some(text)) => number(text)?,
        (_, Some(text)) if is_number => number(text)?,
        (_, Some(text)) => ValueRef::Text(text.as_bytes()),
        (_, None) => number(written)?,
    };
    Some(Literal(&convert(value, data_type)?).to_string())
}

fn unquoted(written: &str, quote: &str) -> Option<String> {
    let inner = written.strip_prefix(quote)?.strip_suffix(quote)?;
    let doubled = quote.repeat(2);
    (!inner.replace(&doubled, "").contains(quote)).then(|| inner.replace(&doubled, quote))
}

fn number(text: &str) -> Option<ValueRef<'static>> {
    text.parse().map(ValueRef::Integer).or_else(|_| text.parse().map(ValueRef::Real)).ok()
}

/// The expression for the current time or day in a column.
fn now(kind: Type, column: Type) -> Option<String> {
    let expression = match (kind, column) {
        (Type::Timestamp, Type::Timestamp) => "CURRENT_TIMESTAMP()",
        (Type::Date, Type::Date) => "CURRENT_DATE('UTC')",
        (Type::Timestamp, Type::String(_)) => {
            "FORMAT_TIMESTAMP('%F %T', CURRENT_TIMESTAMP(), 'UTC')"
        }
        (Type::Date, Type::String(_)) => "FORMAT_TIMESTAMP('%F', CURRENT_TIMESTAMP(), 'UTC')",
        _ => return None,
    };
    Some(expression.into())
}

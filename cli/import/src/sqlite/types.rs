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
        (Blob(_), _) | (Text(_), Type::Int64 | Type::Float64) => None,
        (Text(bytes), _) => Value::parse(str::from_utf8(bytes).ok()?, &data_type).ok(),
    }
}

/// Translates a default that is a constant or the current time.
pub fn default(written: &str, data_type: Type) -> Option<String> {
    let inner = written.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\''));
    let text = inner
        .filter(|text| !text.replace("''", "").contains('\''))
        .map(|text| text.replace("''", "'"));
    let value = match (&written.to_uppercase()[..], data_type, &text) {
        ("CURRENT_TIMESTAMP", Type::Timestamp, _) => return Some("CURRENT_TIMESTAMP()".into()),
        ("CURRENT_DATE", Type::Date, _) => return Some("CURRENT_DATE('UTC')".into()),
        ("NULL", ..) => ValueRef::Null,
        ("TRUE", ..) => ValueRef::Integer(1),
        ("FALSE", ..) => ValueRef::Integer(0),
        (.., Some(text)) => ValueRef::Text(text.as_bytes()),
        _ => written
            .parse()
            .map(ValueRef::Integer)
            .or_else(|_| written.parse().map(ValueRef::Real))
            .ok()?,
    };
    Some(Literal(&convert(value, data_type)?).to_string())
}

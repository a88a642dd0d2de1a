//! Converts types and values to and from Cloud Spanner messages.
//!
//! | type | value |
//! |---|---|
//! | INT64, ENUM, NUMERIC, DATE, UUID | text |
//! | FLOAT64, FLOAT32 | number, or `NaN`, `Infinity`, `-Infinity` as text |
//! | BYTES, PROTO | base64 |
//! | TIMESTAMP | text in UTC with as many digits as needed |
//! | INTERVAL | text as in ISO 8601 |
//! | JSON | the text of the document |
//! | ARRAY | list |
//! | STRUCT | list with the value of each field |

pub(crate) mod failure;
pub(crate) mod protos;
pub(crate) mod structs;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
pub(crate) use googleapis_tonic_google_spanner_v1::google::spanner::v1::struct_type::Field as FieldMessage;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    StructType, Type, TypeAnnotationCode, TypeCode,
};
use prost_types::value::Kind;
use prost_types::{ListValue, Timestamp};
use sql::catalog::Dialect;
use sql::{Element, Field, Value};
use tables::postgres::BaseType;
use tonic::Status;

/// The placeholder string for the commit timestamp in mutations.
const COMMIT_TIMESTAMP: &str = "spanner.commit_timestamp()";
const MICROS: i64 = 1_000_000;

/// Converts the type of a column or field to its protobuf message.
pub(crate) fn type_message(of: &Field) -> Type {
    let code = match of.data_type {
        sql::Type::Int64 if of.proto.is_some() => TypeCode::Enum,
        sql::Type::Bytes(_) if of.proto.is_some() => TypeCode::Proto,
        sql::Type::Bool => TypeCode::Bool,
        sql::Type::Int64 => TypeCode::Int64,
        sql::Type::Float64 => TypeCode::Float64,
        sql::Type::Interval => TypeCode::Interval,
        sql::Type::String(_) | sql::Type::Time => TypeCode::String,
        sql::Type::Bytes(_) | sql::Type::TokenList => TypeCode::Bytes,
        sql::Type::Date => TypeCode::Date,
        sql::Type::Timestamp => TypeCode::Timestamp,
        sql::Type::Float32 => TypeCode::Float32,
        sql::Type::Numeric | sql::Type::Decimal => TypeCode::Numeric,
        sql::Type::Json => TypeCode::Json,
        sql::Type::Uuid => TypeCode::Uuid,
        sql::Type::Struct => {
            return Type {
                code: TypeCode::Struct as i32,
                struct_type: Some(struct_message(&of.fields)),
                ..Type::default()
            };
        }
        sql::Type::Array(element) => {
            let element = Field { data_type: element.into(), ..of.clone() };
            let element = type_message(&element);
            return Type {
                code: TypeCode::Array as i32,
                array_element_type: Some(Box::new(element)),
                ..Type::default()
            };
        }
    };
    let proto_type_fqn = of.proto.clone().unwrap_or_default();
    let annotation = match of.declared.map(|declared| declared.base) {
        _ if of.data_type == sql::Type::Decimal => TypeAnnotationCode::PgNumeric,
        Some(BaseType::Json | BaseType::Jsonb) => TypeAnnotationCode::PgJsonb,
        Some(BaseType::Oid) => TypeAnnotationCode::PgOid,
        _ => TypeAnnotationCode::Unspecified,
    };
    Type {
        code: code as i32,
        proto_type_fqn,
        type_annotation: annotation as i32,
        ..Type::default()
    }
}

/// Converts a list of fields, with their names and types, to a `StructType` message.
pub(crate) fn struct_message(fields: &[Field]) -> StructType {
    let field = |of: &Field| FieldMessage { name: of.name.clone(), r#type: Some(type_message(of)) };
    StructType { fields: fields.iter().map(field).collect() }
}

/// Parses a type. Returns `None` if the client did not declare one.
///
/// # Errors
/// `INVALID_ARGUMENT` if Cloud Spanner has no such type, or if it is an array of arrays.
pub(crate) fn read_type(message: &Type) -> Result<Option<sql::Type>, Status> {
    Ok(Some(match TypeCode::try_from(message.code) {
        Ok(TypeCode::Unspecified) => return Ok(None),
        Ok(TypeCode::Bool) => sql::Type::Bool,
        Ok(TypeCode::Int64 | TypeCode::Enum) => sql::Type::Int64,
        Ok(TypeCode::Float64) => sql::Type::Float64,
        Ok(TypeCode::Float32) => sql::Type::Float32,
        Ok(TypeCode::Timestamp) => sql::Type::Timestamp,
        Ok(TypeCode::Date) => sql::Type::Date,
        Ok(TypeCode::String) => sql::Type::String(None),
        Ok(TypeCode::Interval) => sql::Type::Interval,
        Ok(TypeCode::Bytes | TypeCode::Proto) => sql::Type::Bytes(None),
        Ok(TypeCode::Numeric) if message.type_annotation() == TypeAnnotationCode::PgNumeric => {
            sql::Type::Decimal
        }
        Ok(TypeCode::Numeric) => sql::Type::Numeric,
        Ok(TypeCode::Json) => sql::Type::Json,
        Ok(TypeCode::Uuid) => sql::Type::Uuid,
        Ok(TypeCode::Array) => {
            let element = message.array_element_type.as_deref().map(read_type).transpose()?;
            let Some(element) = element.flatten() else { return Ok(None) };
            let element = element.as_element();
            sql::Type::Array(element.ok_or_else(|| failure::invalid("An array contains arrays"))?)
        }
        Ok(TypeCode::Struct) => sql::Type::Struct,
        Err(_) => {
            return Err(failure::invalid(format!("Type code {} does not exist", message.code)));
        }
    }))
}

/// Converts a SQL value to its protobuf message.
pub(crate) fn write(value: &Value) -> prost_types::Value {
    let kind = match value {
        Value::Null => Kind::NullValue(0),
        Value::Bool(value) => Kind::BoolValue(*value),
        Value::Float64(value) => float(*value),
        Value::Float32(value) => float(f64::from(*value)),
        Value::Bytes(bytes) => Kind::StringValue(BASE64_STANDARD.encode(bytes)),
        Value::Timestamp(_) => Kind::StringValue(short_timestamp(value.to_string())),
        Value::String(text) | Value::Json(text) => Kind::StringValue(text.clone()),
        Value::Array(elements) => {
            Kind::ListValue(ListValue { values: elements.iter().map(write).collect() })
        }
        Value::Struct(of) => {
            Kind::ListValue(ListValue { values: of.values.iter().map(write).collect() })
        }
        Value::Int64(_)
        | Value::Date(_)
        | Value::Numeric(_)
        | Value::Decimal(_)
        | Value::Time(_)
        | Value::Uuid(_)
        | Value::Interval(_) => Kind::StringValue(value.to_string()),
    };
    prost_types::Value { kind: Some(kind) }
}

fn float(value: f64) -> Kind {
    match value {
        value if value.is_finite() => Kind::NumberValue(value),
        value if value.is_nan() => Kind::StringValue("NaN".into()),
        value if value > 0.0 => Kind::StringValue("Infinity".into()),
        _ => Kind::StringValue("-Infinity".into()),
    }
}

/// Removes the trailing zeros from a timestamp's fractional seconds.
fn short_timestamp(text: String) -> String {
    match text.strip_suffix('Z') {
        Some(text) => format!("{}Z", text.trim_end_matches('0').trim_end_matches('.')),
        None => text,
    }
}

/// Parses a value as the type `of`.
///
/// # Errors
/// `INVALID_ARGUMENT` if the value does not match the type.
pub(crate) fn read(message: &prost_types::Value, of: &sql::Type) -> Result<Value, Status> {
    let refuse = || {
        let shown = match &message.kind {
            Some(Kind::StringValue(text)) => {
                format!("\"{}\"", text.chars().take(40).collect::<String>())
            }
            Some(Kind::NumberValue(number)) => number.to_string(),
            Some(Kind::BoolValue(value)) => value.to_string(),
            Some(Kind::ListValue(_)) => "a list".into(),
            _ => "a value".into(),
        };
        failure::invalid(format!("Could not parse {shown} as {}", sql::kind_name(of)))
    };
    let value = match (message.kind.as_ref().ok_or_else(refuse)?, of) {
        (Kind::NullValue(_), _) => Value::Null,
        (Kind::BoolValue(value), sql::Type::Bool) => Value::Bool(*value),
        (Kind::NumberValue(value), sql::Type::Float64) => Value::Float64(*value),
        (Kind::NumberValue(value), sql::Type::Float32) => Value::Float32(*value as f32),
        (Kind::ListValue(list), sql::Type::Array(element)) => {
            let element = sql::Type::from(*element);
            let elements = list.values.iter().map(|value| read(value, &element));
            Value::Array(elements.collect::<Result<_, _>>()?)
        }
        (Kind::StringValue(text), of) => read_text(text, of).ok_or_else(refuse)?,
        _ => return Err(refuse()),
    };
    Ok(value)
}

fn read_text(text: &str, of: &sql::Type) -> Option<Value> {
    match of {
        sql::Type::Bytes(_) => {
            // Some encoders break their lines.
            let joined =
                |_| BASE64_STANDARD.decode(String::from_iter(text.split_ascii_whitespace()));
            BASE64_STANDARD.decode(text).or_else(joined).ok().map(Value::Bytes)
        }
        sql::Type::Float64 | sql::Type::Float32 => {
            let value = match text {
                "NaN" => f64::NAN,
                "Infinity" => f64::INFINITY,
                "-Infinity" => f64::NEG_INFINITY,
                _ => return None,
            };
            Some(match of {
                sql::Type::Float32 => Value::Float32(value as f32),
                _ => Value::Float64(value),
            })
        }
        sql::Type::Timestamp => Value::parse_exact(text, of).ok(),
        // The statement reads the text, as it does for a string in the place of an interval.
        sql::Type::Interval => Some(text.into()),
        sql::Type::Bool | sql::Type::Array(_) | sql::Type::Struct => None,
        _ => Value::parse(text, of).ok(),
    }
}

/// Like [`read`], by the rules of a dialect for JSON.
///
/// # Errors
/// Same as [`read`].
pub(crate) fn read_in(
    dialect: Dialect,
    message: &prost_types::Value,
    of: &sql::Type,
) -> Result<Value, Status> {
    match (&message.kind, of) {
        (Some(Kind::StringValue(text)), sql::Type::Json)
            if let Ok(document) = dialect.read(text, of) =>
        {
            Ok(document)
        }
        (Some(Kind::ListValue(list)), sql::Type::Array(Element::Json)) => {
            let elements =
                list.values.iter().map(|value| read_in(dialect, value, &sql::Type::Json));
            elements.collect::<Result<_, _>>().map(Value::Array)
        }
        _ => read(message, of),
    }
}

/// Parses a value in a mutation. The string `spanner.commit_timestamp()` in a TIMESTAMP column
/// stands for the commit timestamp.
///
/// # Errors
/// Same as [`read`].
pub(crate) fn read_written(
    dialect: Dialect,
    message: &prost_types::Value,
    of: &sql::Type,
) -> Result<Value, Status> {
    match &message.kind {
        Some(Kind::StringValue(text))
            if text == COMMIT_TIMESTAMP && *of == sql::Type::Timestamp =>
        {
            Ok(Value::PENDING_COMMIT_TIMESTAMP)
        }
        _ => read_in(dialect, message, of),
    }
}

/// Guesses a parameter's type from its value alone.
fn guessed(value: &prost_types::Value) -> sql::Type {
    match &value.kind {
        Some(Kind::BoolValue(_)) => sql::Type::Bool,
        Some(Kind::NumberValue(_)) => sql::Type::Float64,
        Some(Kind::StringValue(_)) => sql::Type::String(None),
        Some(Kind::ListValue(list)) => {
            let element = list.values.iter().map(guessed).find_map(|of| of.as_element());
            sql::Type::Array(element.unwrap_or(Element::Int64))
        }
        _ => sql::Type::Int64,
    }
}

/// Converts a timestamp to its protobuf message.
pub(crate) fn write_timestamp(at: truetime::Timestamp) -> Timestamp {
    let micros = i64::try_from(at.micros()).unwrap_or(i64::MAX);
    let nanos = i32::try_from(micros % MICROS * 1_000).unwrap_or(0);
    Timestamp { seconds: micros / MICROS, nanos }
}

/// Reads a timestamp, truncating it to microseconds.
///
/// # Errors
/// `INVALID_ARGUMENT` if the timestamp is before 1970 or too large.
pub(crate) fn read_timestamp(message: &Timestamp) -> Result<truetime::Timestamp, Status> {
    let micros = message.seconds.checked_mul(MICROS);
    let micros = micros.and_then(|micros| micros.checked_add(i64::from(message.nanos) / 1_000));
    let micros = micros.and_then(|micros| u64::try_from(micros).ok());
    let micros = micros.ok_or_else(|| failure::invalid("The timestamp is out of range"))?;
    Ok(truetime::Timestamp::from_micros(micros))
}

/// Reads a duration.
///
/// # Errors
/// `INVALID_ARGUMENT` if the duration is negative.
pub(crate) fn read_duration(
    message: &prost_types::Duration,
) -> Result<std::time::Duration, Status> {
    std::time::Duration::try_from(*message)
        .map_err(|_| failure::invalid("The duration must not be negative"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(text: &str) -> prost_types::Value {
        prost_types::Value { kind: Some(Kind::StringValue(text.into())) }
    }

    #[test]
    fn values_read_back() {
        let values = [
            (Value::Int64(-7), sql::Type::Int64),
            (Value::Float64(f64::NEG_INFINITY), sql::Type::Float64),
            (Value::Float64(0.1), sql::Type::Float64),
            (Value::Float32(0.1), sql::Type::Float32),
            (Value::Bytes(vec![0, 255]), sql::Type::Bytes(None)),
            (Value::Date(17), sql::Type::Date),
            (Value::from_micros(1_700_000_000_120_000), sql::Type::Timestamp),
            (Value::Numeric(12_500_000_000), sql::Type::Numeric),
            (Value::Json("{\"a\":1}".into()), sql::Type::Json),
            (Value::Uuid([7; 16]), sql::Type::Uuid),
            (Value::Array(vec![Value::Int64(1), Value::Null]), sql::Type::Array(Element::Int64)),
            (Value::Null, sql::Type::Bool),
        ];
        for (value, of) in values {
            assert_eq!(read(&write(&value), &of).expect("it is valid"), value);
            let of = read_type(&type_message(&Field::new("", of)));
            let of = of.expect("it exists").expect("it is declared");
            assert_eq!(read(&write(&value), &of).expect("it is valid"), value);
        }
        assert_eq!(write(&Value::from_micros(1_120_000)), text("1970-01-01T00:00:01.12Z"));
        assert_eq!(write(&Value::from_micros(0)), text("1970-01-01T00:00:00Z"));
    }

    #[test]
    fn values_that_do_not_fit_are_refused() {
        let number = prost_types::Value { kind: Some(Kind::NumberValue(1.0)) };
        assert!(read(&number, &sql::Type::Int64).is_err(), "INT64 is a text");
        assert!(read(&text("1"), &sql::Type::Bool).is_err());
        assert!(read(&text("1.5"), &sql::Type::Float64).is_err());
        assert!(read(&text("*"), &sql::Type::Bytes(None)).is_err());
        let lines = read(&text("a2l0\r\nZQ==\n"), &sql::Type::Bytes(None));
        assert_eq!(lines.expect("valid"), Value::Bytes(b"kite".to_vec()));
        let nanos = read(&text("2020-01-02T03:04:05.123456789Z"), &sql::Type::Timestamp);
        assert_eq!(write(&nanos.expect("valid")), text("2020-01-02T03:04:05.123456789Z"));
    }

    #[test]
    fn parameters_without_a_type_get_that_of_their_place() {
        let fields = [("N".to_owned(), text("5")), ("other".to_owned(), text("x"))].into();
        let known = [("n".to_owned(), Some(sql::Type::Int64))].into();
        let undeclared = [("N".to_owned(), Type::default())].into();
        let params = structs::read_params(
            Dialect::GoogleSql,
            Some(&prost_types::Struct { fields }),
            &undeclared,
            &known,
        )
        .expect("valid");
        assert_eq!(params["n"], Value::Int64(5));
        assert_eq!(params["other"], Value::from("x"));
    }
}

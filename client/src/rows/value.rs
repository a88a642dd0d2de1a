//! Converts between column values and Rust types.

use bigdecimal::BigDecimal;
use bigdecimal::num_bigint::BigInt;
use chrono::{DateTime, Datelike, Days, NaiveDate, TimeDelta, Utc};
use sql::json::{Json, Numbers};
use sql::{Struct, Value};
use tables::Timestamp;
use tables::postgres::Decimal;
use uuid::Uuid;

/// The number of digits after the decimal point in a NUMERIC.
const SCALE: i64 = 9;

/// A type that can be built from a column value.
///
/// | column type | Rust types |
/// |---|---|
/// | `BOOL` | `bool` |
/// | `INT64` | `i64`, and any smaller or unsigned integer type that can hold the value |
/// | `FLOAT64`, `FLOAT32` | `f64`, `f32` (`FLOAT32` only) |
/// | `STRING`, `INTERVAL`, `TIME` | `String` |
/// | `BYTES` | `Vec<u8>` |
/// | `DATE` | `chrono::NaiveDate` |
/// | `TIMESTAMP` | `chrono::DateTime<Utc>`, [`NanoTimestamp`](crate::NanoTimestamp) |
/// | `NUMERIC` | `bigdecimal::BigDecimal` |
/// | PostgreSQL's `numeric` | `bigdecimal::BigDecimal`, `String` |
/// | `JSON` | `serde_json::Value` |
/// | `UUID` | `uuid::Uuid` |
/// | `ARRAY<T>` | `Vec<T>`; for `ARRAY<STRUCT>` see [`Record::rows`](crate::Record::rows) |
/// | `STRING`, `INT64`, any | an enum or a newtype with `#[derive(SqlValue)]` |
/// | any, with NULL | `Option<T>`, [`Value`] |
pub trait FromValue: Sized {
    /// Converts a value, or returns `None` if it does not fit the type.
    fn from_value(value: &Value) -> Option<Self>;
}

/// A type that can be used as a statement parameter, as in the [`params!`](crate::params!) macro.
/// References to such types can be parameters too.
pub trait ToValue {
    /// Converts `self` to an SQL value.
    fn to_value(self) -> Value;
}

/// A type that can be an array element. `u8` is excluded, because a `Vec<u8>` is a BYTES value.
pub trait ArrayElement {}

/// Implements [`FromValue`] and [`ToValue`] for types that correspond to one variant of [`Value`].
macro_rules! values {
    ($($type:ty: $pattern:pat => $read:expr, $own:ident => $write:expr;)+) => {$(
        impl FromValue for $type {
            fn from_value(value: &Value) -> Option<Self> {
                match value {
                    $pattern => $read,
                    _ => None,
                }
            }
        }

        impl ToValue for $type {
            fn to_value(self) -> Value {
                let $own = self;
                $write
            }
        }

        impl ArrayElement for $type {}
    )+};
}

values! {
    bool: Value::Bool(value) => Some(*value), own => Value::Bool(own);
    i64: Value::Int64(value) => Some(*value), own => Value::Int64(own);
    i32: Value::Int64(value) => (*value).try_into().ok(), own => Value::Int64(own.into());
    i16: Value::Int64(value) => (*value).try_into().ok(), own => Value::Int64(own.into());
    i8: Value::Int64(value) => (*value).try_into().ok(), own => Value::Int64(own.into());
    u32: Value::Int64(value) => (*value).try_into().ok(), own => Value::Int64(own.into());
    u16: Value::Int64(value) => (*value).try_into().ok(), own => Value::Int64(own.into());
    f32: Value::Float32(value) => Some(*value), own => Value::Float32(own);
    NaiveDate: Value::Date(days) => date(*days), own => within_years(own, Value::Date(days(own)));
    DateTime<Utc>: Value::Timestamp(at) => time(*at),
        own => within_years(own.date_naive(), Timestamp::from_utc(own.naive_utc()).into());
    Uuid: Value::Uuid(bytes) => Some(Uuid::from_bytes(*bytes)), own => Value::Uuid(own.into_bytes());
    serde_json::Value: Value::Json(text) => serde_json::from_str(text).ok(),
        own => document(own.to_string());
}

impl ArrayElement for String {}

impl FromValue for String {
    fn from_value(value: &Value) -> Option<Self> {
        match value {
            Value::String(text) => Some(text.clone()),
            Value::Interval(_) | Value::Time(_) | Value::Decimal(_) => Some(value.to_string()),
            _ => None,
        }
    }
}

impl ToValue for String {
    fn to_value(self) -> Value {
        Value::String(self)
    }
}

impl ArrayElement for f64 {}

impl FromValue for f64 {
    fn from_value(value: &Value) -> Option<Self> {
        match value {
            Value::Float64(value) => Some(*value),
            Value::Float32(value) => Some((*value).into()),
            _ => None,
        }
    }
}

impl ToValue for f64 {
    fn to_value(self) -> Value {
        Value::Float64(self)
    }
}

/// Implements only [`FromValue`] for these types, because INT64 cannot hold all their values.
macro_rules! unsigned {
    ($($type:ty)+) => {$(
        impl FromValue for $type {
            fn from_value(value: &Value) -> Option<Self> {
                match value {
                    Value::Int64(value) => (*value).try_into().ok(),
                    _ => None,
                }
            }
        }

        impl ArrayElement for $type {}
    )+};
}

unsigned!(u64 usize);

impl FromValue for u8 {
    fn from_value(value: &Value) -> Option<Self> {
        i64::from_value(value)?.try_into().ok()
    }
}

impl ToValue for u8 {
    fn to_value(self) -> Value {
        Value::Int64(self.into())
    }
}

impl FromValue for BigDecimal {
    fn from_value(value: &Value) -> Option<Self> {
        match value {
            Value::Numeric(units) => Some(BigDecimal::new(BigInt::from(*units), SCALE)),
            Value::Decimal(number) => number.to_string().parse().ok(),
            _ => None,
        }
    }
}

/// Keeps all digits. A number that no column can hold becomes a STRING, so that writing it fails.
impl ToValue for BigDecimal {
    fn to_value(self) -> Value {
        let (units, scale) = self.into_bigint_and_exponent();
        let text = format!("{units}e{}", -i128::from(scale));
        Decimal::parse(&text).map_or(Value::String(text), Value::from)
    }
}

impl ArrayElement for BigDecimal {}

impl FromValue for Vec<u8> {
    fn from_value(value: &Value) -> Option<Self> {
        match value {
            Value::Bytes(bytes) => Some(bytes.clone()),
            _ => None,
        }
    }
}

impl ToValue for Vec<u8> {
    fn to_value(self) -> Value {
        Value::Bytes(self)
    }
}

impl ToValue for &[u8] {
    fn to_value(self) -> Value {
        Value::Bytes(self.to_vec())
    }
}

impl ToValue for &str {
    fn to_value(self) -> Value {
        Value::String(self.to_owned())
    }
}

impl<T: ToValue + Clone> ToValue for &T {
    fn to_value(self) -> Value {
        self.clone().to_value()
    }
}

impl ArrayElement for Vec<u8> {}
impl ArrayElement for &[u8] {}
impl ArrayElement for &str {}
impl ArrayElement for Value {}
impl<T: ArrayElement> ArrayElement for Option<T> {}

impl<T: FromValue + ArrayElement> FromValue for Vec<T> {
    fn from_value(value: &Value) -> Option<Self> {
        match value {
            Value::Array(elements) => elements.iter().map(T::from_value).collect(),
            _ => None,
        }
    }
}

impl<T: ToValue + ArrayElement> ToValue for Vec<T> {
    fn to_value(self) -> Value {
        Value::Array(self.into_iter().map(T::to_value).collect())
    }
}

impl<T: ToValue + ArrayElement + Clone> ToValue for &[T] {
    fn to_value(self) -> Value {
        self.to_vec().to_value()
    }
}

impl<T, const N: usize> ToValue for [T; N]
where
    Vec<T>: ToValue,
{
    fn to_value(self) -> Value {
        Vec::from(self).to_value()
    }
}

impl<T: FromValue> FromValue for Option<T> {
    fn from_value(value: &Value) -> Option<Self> {
        if value.is_null() { Some(None) } else { T::from_value(value).map(Some) }
    }
}

impl<T: ToValue> ToValue for Option<T> {
    fn to_value(self) -> Value {
        self.map_or(Value::Null, T::to_value)
    }
}

impl FromValue for Value {
    fn from_value(value: &Value) -> Option<Self> {
        Some(value.clone())
    }
}

/// Implements [`ToValue`] for tuples, which become STRUCTs.
macro_rules! tuples {
    ($($name:ident $own:ident),+) => {
        impl<$($name: ToValue),+> ToValue for ($($name,)+) {
            fn to_value(self) -> Value {
                let ($($own,)+) = self;
                Struct::unnamed(vec![$($own.to_value()),+]).into()
            }
        }

        impl<$($name),+> ArrayElement for ($($name,)+) {}
    };
}

tuples!(A a, B b);
tuples!(A a, B b, C c);
tuples!(A a, B b, C c, D d);
tuples!(A a, B b, C c, D d, E e);
tuples!(A a, B b, C c, D d, E e, F f);
tuples!(A a, B b, C c, D d, E e, F f, G g);
tuples!(A a, B b, C c, D d, E e, F f, G g, H h);

impl ToValue for Value {
    fn to_value(self) -> Value {
        self
    }
}

/// Normalises a JSON document. If JSON columns do not allow the document, for example because it is
/// nested too deeply, returns a STRING instead. A write to a JSON column then fails, whereas a
/// `Value::Json` would be stored unchecked.
fn document(text: String) -> Value {
    match Json::parse(&text, Numbers::Exact) {
        Ok(json) => Value::Json(json.to_string()),
        Err(_) => Value::String(text),
    }
}

/// SQL has the years 1 to 9999. Any other day becomes its text, so that writing it fails.
fn within_years(day: NaiveDate, value: Value) -> Value {
    if (1..=9999).contains(&day.year()) { value } else { Value::String(day.to_string()) }
}

fn time(at: Timestamp) -> Option<DateTime<Utc>> {
    DateTime::from_timestamp_micros(at.micros)?
        .checked_add_signed(TimeDelta::nanoseconds(at.nanos.into()))
}

fn date(days: i32) -> Option<NaiveDate> {
    let distance = Days::new(days.unsigned_abs().into());
    if days < 0 {
        NaiveDate::default().checked_sub_days(distance)
    } else {
        NaiveDate::default().checked_add_days(distance)
    }
}

/// Returns the number of days since 1970-01-01. Every `chrono` date fits in an `i32`.
fn days(date: NaiveDate) -> i32 {
    date.signed_duration_since(NaiveDate::default()).num_days() as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn both_ways<T: FromValue + ToValue + Clone + PartialEq + std::fmt::Debug>(
        own: T,
        value: Value,
    ) {
        assert_eq!(own.clone().to_value(), value);
        assert_eq!(T::from_value(&value), Some(own));
    }

    #[test]
    fn values_come_back() {
        both_ways(-5_i64, Value::Int64(-5));
        both_ways(Some(7_u32), Value::Int64(7));
        both_ways(None::<String>, Value::Null);
        both_ways(vec![Some(1.5), None], Value::Array(vec![Value::Float64(1.5), Value::Null]));
        both_ways(b"ab".to_vec(), Value::Bytes(b"ab".to_vec()));
        for (year, month, day) in [(1969, 12, 31), (2024, 2, 29), (1, 1, 1), (9999, 12, 31)] {
            let date = NaiveDate::from_ymd_opt(year, month, day).expect("a date");
            let text = format!("{year:04}-{month:02}-{day:02}");
            both_ways(date, Value::parse(&text, &sql::Type::Date).expect("a date"));
        }
        let at = DateTime::from_timestamp_nanos(-1);
        both_ways(at, Value::timestamp_with_nanos(-1, 999));
        both_ways(serde_json::json!({"a": [1, null]}), Value::Json("{\"a\":[1,null]}".into()));
        both_ways(Uuid::from_bytes([7; 16]), Value::Uuid([7; 16]));
        for text in ["-12.50", "0.000", "0.0000000004", "1200"] {
            let number: BigDecimal = text.parse().expect(text);
            assert_eq!(number.clone().to_value().to_string(), text);
            both_ways(number, Value::parse(text, &sql::Type::Decimal).expect(text));
        }
    }

    #[test]
    fn bytes_and_small_numbers_differ() {
        both_ways(200_u8, Value::Int64(200));
        let bytes = |bytes: &[u8]| Value::Bytes(bytes.to_vec());
        both_ways(vec![b"a".to_vec(), b"b".to_vec()], Value::Array(vec![bytes(b"a"), bytes(b"b")]));
        both_ways(
            vec![Value::Int64(1), Value::Null],
            Value::Array(vec![Value::Int64(1), Value::Null]),
        );
        assert_eq!(vec![&b"a"[..]].to_value(), Value::Array(vec![bytes(b"a")]));
    }

    #[test]
    fn tuples_are_structs() {
        let keys = vec![(1_i64, "a"), (2, "b")].to_value();
        assert_eq!(keys.to_string(), r#"[{"":1,"":"a"},{"":2,"":"b"}]"#);
    }

    #[test]
    fn references_are_parameters() {
        let name = "tea".to_owned();
        let given = crate::params! { "a" => &name, "b" => &name[..], "c" => name };
        let tea = Value::from("tea");
        assert!(given.len() == 3 && given.values().all(|value| *value == tea));
        assert_eq!(vec!["tea", "tea"].to_value(), Value::Array(vec![tea.clone(), tea]));
    }

    #[test]
    fn documents_are_normalised() {
        let text = r#"{"b": 1.0, "a": [1e3]}"#;
        let document: serde_json::Value = serde_json::from_str(text).expect("a document");
        assert_eq!(Ok(document.to_value()), Value::parse(text, &sql::Type::Json));
        let deep = (0..90).fold(serde_json::json!(1), |inner, _| serde_json::json!([inner]));
        let text = deep.to_string();
        assert_eq!(deep.to_value(), Value::String(text));
    }

    #[test]
    fn values_that_do_not_fit_are_refused() {
        assert!(NaiveDate::MAX.to_value().coerce(&sql::Type::Date).is_err());
        assert!(DateTime::<Utc>::MIN_UTC.to_value().coerce(&sql::Type::Timestamp).is_err());
        assert_eq!(i8::from_value(&Value::Int64(300)), None);
        assert_eq!(u8::from_value(&Value::Int64(256)), None);
        assert_eq!(u64::from_value(&Value::Int64(-1)), None);
        assert_eq!(String::from_value(&Value::Int64(1)), None);
        assert_eq!(i64::from_value(&Value::Null), None);
        assert_eq!(Vec::<i64>::from_value(&Value::Array(vec![Value::Null])), None);
    }
}

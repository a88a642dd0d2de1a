//! Compares values, and writes the keys that sort, group and hash them.
//!
//! | | conditions ([`Comparison`]) | keys ([`write_key`]) |
//! |---|---|---|
//! | NULL | makes the result NULL | first, and equal to NULL |
//! | NaN | is not equal to, less or greater than anything | second, and equal to NaN |
//! | `-0.0` | equals `0.0` | equals `0.0` |

use crate::Datum;
use crate::postgres::Fixed;
use std::cmp::Ordering;
use tables::json::{Json, Numbers};
use tables::postgres::{Decimal, Jsonb};

/// A comparison operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "see `symbol`")]
pub enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

impl Comparison {
    /// Compares two values of one type. Returns `None` if the result is NULL.
    #[inline]
    pub fn holds(self, left: &Datum, right: &Datum) -> Option<bool> {
        match (left, right) {
            (Datum::Int64(left), Datum::Int64(right)) => Some(self.accepts(left.cmp(right))),
            (Datum::Date(left), Datum::Date(right)) => Some(self.accepts(left.cmp(right))),
            (Datum::Null, _) | (_, Datum::Null) => None,
            (Datum::Struct(left), Datum::Struct(right)) => self.holds_for_rows(left, right),
            _ if left.is_nan() || right.is_nan() => Some(self == Comparison::NotEqual),
            _ => Some(self.accepts(compare(left, right))),
        }
    }

    /// Rows differ if any of their fields do. The first pair that is not equal decides their order.
    fn holds_for_rows(self, left: &[Datum], right: &[Datum]) -> Option<bool> {
        let is_equality = matches!(self, Comparison::Equal | Comparison::NotEqual);
        let mut result = Some(self.accepts(Ordering::Equal));
        for (left, right) in left.iter().zip(right) {
            match Comparison::Equal.holds(left, right) {
                Some(true) => {}
                None if is_equality => result = None,
                _ => return self.holds(left, right),
            }
        }
        result
    }

    fn accepts(self, order: Ordering) -> bool {
        match self {
            Comparison::Equal => order.is_eq(),
            Comparison::NotEqual => order.is_ne(),
            Comparison::Less => order.is_lt(),
            Comparison::LessOrEqual => order.is_le(),
            Comparison::Greater => order.is_gt(),
            Comparison::GreaterOrEqual => order.is_ge(),
        }
    }

    /// The operator that gives the same result for swapped operands.
    #[must_use]
    pub fn swapped(self) -> Comparison {
        match self {
            Comparison::Less => Comparison::Greater,
            Comparison::LessOrEqual => Comparison::GreaterOrEqual,
            Comparison::Greater => Comparison::Less,
            Comparison::GreaterOrEqual => Comparison::LessOrEqual,
            symmetric => symmetric,
        }
    }

    /// The operator in SQL.
    pub fn symbol(self) -> &'static str {
        match self {
            Comparison::Equal => "=",
            Comparison::NotEqual => "!=",
            Comparison::Less => "<",
            Comparison::LessOrEqual => "<=",
            Comparison::Greater => ">",
            Comparison::GreaterOrEqual => ">=",
        }
    }
}

/// The order of two values of one type in an ascending sort. It is the order of their keys.
pub fn compare(left: &Datum, right: &Datum) -> Ordering {
    use Datum as D;
    match (left, right) {
        (D::Int64(a), D::Int64(b)) | (D::Time(a), D::Time(b)) => a.cmp(b),
        (D::Fixed { .. } | D::Decimal(_), D::Fixed { .. } | D::Decimal(_)) => numbers(left, right),
        (D::String(a), D::String(b)) => a.as_str().cmp(b.as_str()),
        (D::Json(a), D::Json(b)) => document_key(a).cmp(&document_key(b)),
        (D::Bool(a), D::Bool(b)) => a.cmp(b),
        (D::Float32(a), D::Float32(b)) => float_rank((*a).into()).cmp(&float_rank((*b).into())),
        (D::Float64(a), D::Float64(b)) => float_rank(*a).cmp(&float_rank(*b)),
        (D::Numeric(a), D::Numeric(b)) => a.cmp(b),
        (D::Bytes(a), D::Bytes(b)) => a.cmp(b),
        (D::Date(a), D::Date(b)) => a.cmp(b),
        (D::Timestamp(a), D::Timestamp(b)) => a.cmp(b),
        (D::Interval(a), D::Interval(b)) => a.length().cmp(&b.length()),
        (D::Uuid(a), D::Uuid(b)) => a.cmp(b),
        (D::Array(a), D::Array(b)) | (D::Struct(a), D::Struct(b)) => {
            let mut parts = a.iter().zip(b.iter()).map(|(a, b)| compare(a, b));
            parts.find(|order| order.is_ne()).unwrap_or(a.len().cmp(&b.len()))
        }
        _ => right.is_null().cmp(&left.is_null()),
    }
}

#[inline]
fn numbers(left: &Datum, right: &Datum) -> Ordering {
    let small = Fixed::of(left).zip(Fixed::of(right)).and_then(|(left, right)| left.compare(right));
    let large = || Some(left.decimal().ok()?.compare(&*right.decimal().ok()?));
    small.or_else(large).unwrap_or(Ordering::Equal)
}

/// Appends the key of a value. Keys of one type sort as [`compare`] does, and none is a prefix of
/// another. The first byte is 0 for NULL, and 1 otherwise.
pub fn write_key(key: &mut Vec<u8>, value: &Datum) {
    key.push(u8::from(!value.is_null()));
    match value {
        Datum::Null => {}
        Datum::Bool(value) => key.push(u8::from(*value)),
        Datum::Int64(int) | Datum::Time(int) => write_int(key, *int),
        Datum::Fixed { .. } => write_bytes(key, &Fixed::of(value).unwrap_or_default().key()),
        Datum::Decimal(number) => write_bytes(key, &number.key()),
        Datum::Timestamp(at) => {
            write_int(key, at.micros);
            key.extend(at.nanos.to_be_bytes());
        }
        Datum::Date(days) => write_int(key, (*days).into()),
        Datum::Float32(float) => key.extend(float_rank((*float).into()).to_be_bytes()),
        Datum::Float64(float) => key.extend(float_rank(*float).to_be_bytes()),
        Datum::Numeric(units) => key.extend((units ^ i128::MIN).to_be_bytes()),
        Datum::Interval(of) => key.extend((of.length() ^ i128::MIN).to_be_bytes()),
        Datum::String(text) => write_bytes(key, text.as_bytes()),
        Datum::Json(text) => write_bytes(key, &document_key(text)),
        Datum::Bytes(bytes) => write_bytes(key, bytes),
        Datum::Uuid(bytes) => key.extend(bytes),
        Datum::Floats(floats) => {
            key.pop();
            write_key(key, &Datum::of_floats(floats));
        }
        Datum::Array(parts) | Datum::Struct(parts) => {
            for part in parts.iter() {
                key.push(1);
                write_key(key, part);
            }
            key.push(0);
        }
    }
}

/// Converts a document that `jsonb` refuses, because a string or a name has the character zero.
fn as_jsonb(document: Json) -> Option<Jsonb> {
    Some(match document {
        Json::Null => Jsonb::Null,
        Json::Bool(truth) => Jsonb::Bool(truth),
        Json::Number(text) => Jsonb::Number(Decimal::parse(&text).ok()?),
        Json::String(text) => Jsonb::String(text),
        Json::Array(all) => Jsonb::Array(all.into_iter().map(as_jsonb).collect::<Option<_>>()?),
        Json::Object(all) => {
            let members = all.into_iter().map(|(name, value)| Some((name, as_jsonb(value)?)));
            Jsonb::object(members.collect::<Option<_>>()?)
        }
    })
}

/// Returns the sort key of a JSON document, in which `1` and `1.0` are equal. If the text does not
/// parse, the key is its bytes.
fn document_key(text: &str) -> Vec<u8> {
    let with_zero = || as_jsonb(Json::parse(text, Numbers::AsWritten).ok()?);
    let Some(document) = Jsonb::parse(text).ok().or_else(with_zero) else { return text.into() };
    let mut key = Vec::new();
    write_document(&mut key, &document);
    key
}

/// Cloud Spanner's order. Arrays compare by their elements, and objects by their sorted members.
fn write_document(key: &mut Vec<u8>, document: &Jsonb) {
    let (rank, scalar) = match document {
        Jsonb::Null => (1, Datum::Null),
        Jsonb::String(text) => (2, text[..].into()),
        Jsonb::Number(number) => (3, number.clone().into()),
        Jsonb::Bool(truth) => (4, (*truth).into()),
        Jsonb::Array(_) => (5, Datum::Null),
        Jsonb::Object(_) => (6, Datum::Null),
    };
    key.push(rank);
    match document {
        Jsonb::Array(elements) => elements.iter().for_each(|element| write_document(key, element)),
        Jsonb::Object(members) => {
            let mut members = Vec::from_iter(members.iter());
            members.sort_by(|(one, _), (other, _)| one[..].cmp(&other[..]));
            for (name, value) in members {
                write_key(key, &name[..].into());
                write_document(key, value);
            }
        }
        _ => write_key(key, &scalar),
    }
    key.push(0);
}

fn write_int(key: &mut Vec<u8>, int: i64) {
    key.extend((int ^ i64::MIN).to_be_bytes());
}

fn write_bytes(key: &mut Vec<u8>, bytes: &[u8]) {
    for run in bytes.split_inclusive(|byte| *byte == 0) {
        key.extend_from_slice(run);
        if run.ends_with(&[0]) {
            key.push(0xff);
        }
    }
    key.extend([0, 0]);
}

fn float_rank(float: f64) -> u64 {
    if float.is_nan() {
        return 0;
    }
    let bits = (float + 0.0).to_bits(); // -0.0 + 0.0 is 0.0
    if bits >> 63 == 1 { !bits } else { bits | (1 << 63) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(value: &Datum) -> Vec<u8> {
        let mut key = Vec::new();
        write_key(&mut key, value);
        key
    }

    #[test]
    fn keys_sort_as_values_do() {
        let floats = [f64::NAN, f64::NEG_INFINITY, -1.0, 0.0, 5e-324, f64::INFINITY];
        let texts = ["", "\0", "\0\0", "\u{1}", "a", "a\0", "ab"];
        let arrays = [vec![], vec![Datum::Null], vec![1.into()], vec![1.into(), 0.into()]];
        let ascending: [Vec<Datum>; 4] = [
            floats.map(Datum::from).into(),
            texts.map(Datum::from).into(),
            arrays.map(Datum::from).into(),
            [i64::MIN, -1, 0, i64::MAX].map(Datum::from).into(),
        ];
        for values in ascending {
            for pair in [&[Datum::Null][..], &values].concat().windows(2) {
                assert_eq!(compare(&pair[0], &pair[1]), Ordering::Less, "{pair:?}");
                assert!(key(&pair[0]) < key(&pair[1]), "{pair:?}");
                assert!(!key(&pair[1]).starts_with(&key(&pair[0])), "{pair:?}");
            }
        }
        assert_eq!(key(&Datum::from(-0.0)), key(&Datum::from(0.0)));
    }

    #[test]
    fn rows_with_null_compare_in_three_values() {
        let row = |a: Option<i64>, b: Option<i64>| Datum::Struct([a.into(), b.into()].into());
        let one_two = row(Some(1), Some(2));
        assert_eq!(Comparison::Equal.holds(&row(None, Some(3)), &one_two), Some(false));
        assert_eq!(Comparison::Equal.holds(&row(None, Some(2)), &one_two), None);
        assert_eq!(Comparison::Greater.holds(&row(Some(2), None), &one_two), Some(true));
        assert_eq!(Comparison::Greater.holds(&row(None, Some(3)), &one_two), None);
        assert_eq!(Comparison::GreaterOrEqual.holds(&one_two, &one_two), Some(true));
    }
}

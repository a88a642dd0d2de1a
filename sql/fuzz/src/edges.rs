//! Edge-case values for each type, and strings that some functions treat specially. The
//! [`Functions`](super::relations::Relation::Functions) relation uses these values as arguments.

use super::random::Random;
use ::tables::{Type, Value};

/// Sample values for each type, as strings. The simplest value comes first.
pub static EDGES: [(Type, &[&str]); 11] = [
    (Type::Bool, &["false", "true"]),
    (Type::Int64, &INTS),
    (Type::Float64, &FLOATS),
    (Type::Float32, &FLOATS),
    (Type::Numeric, &NUMERICS),
    (Type::String(None), &TEXTS),
    (Type::Bytes(None), &BYTES),
    (Type::Date, &DATES),
    (Type::Timestamp, &TIMESTAMPS),
    (Type::Json, &DOCUMENTS),
    (Type::Uuid, &UUIDS),
];

const INTS: [&str; 24] = [
    "0",
    "1",
    "-1",
    "2",
    "3",
    "5",
    "8",
    "12",
    "31",
    "32",
    "63",
    "64",
    "65",
    "100",
    "255",
    "256",
    "2024",
    "-2147483648",
    "2147483648",
    "9007199254740993",
    "1000000000000000",
    "9223372036854775807",
    "-9223372036854775807",
    "-9223372036854775808",
];

const FLOATS: [&str; 18] = [
    "0.0", "-0.0", "1.0", "-1.0", "0.5", "-0.5", "2.5", "-2.5", "0.1", "3.14159", "1e16", "-1e30",
    "1e-40", "3.4e38", "9.3e18", "NaN", "inf", "-inf",
];

const NUMERICS: [&str; 12] = [
    "0",
    "1",
    "-1",
    "0.5",
    "-2.5",
    "3.14159",
    "0.000000001",
    "-0.000000001",
    "100",
    "9223372036854775808",
    "99999999999999999999999999999.999999999",
    "-99999999999999999999999999999.999999999",
];

const TEXTS: [&str; 40] = [
    "",
    "a",
    "b",
    "abc",
    "ABC",
    " a b ",
    "né",
    "e\u{301}",
    "ß",
    "İ",
    "ﬁ",
    "👍🏽",
    "日本",
    "0",
    "12",
    "-7",
    "1.5",
    "1e3",
    "nan",
    "true",
    "2024-02-29",
    "2024-02-29 12:30:00",
    "2024-02-29T12:30:00Z",
    "UTC",
    "Asia/Tokyo",
    "%",
    "a%",
    "_",
    "%d",
    "%s",
    ".*",
    "(",
    r"\d+",
    "$.a",
    "$[0]",
    r#"{"a":1}"#,
    "[1,2]",
    "YWJj",
    "616263",
    "\n\t\0",
];

const BYTES: [&str; 10] = [
    "b''",
    "b'a'",
    "b'abc'",
    "b' a '",
    "b'12'",
    r"b'\x00'",
    r"b'\xff'",
    r"b'\xc3\xa9'",
    r"b'\xc0\xa8\x00\x01'",
    "b'0123456789abcdef'",
];

const DATES: [&str; 8] = [
    "1970-01-01",
    "1969-12-31",
    "2024-02-29",
    "2023-12-31",
    "2024-12-30",
    "2021-01-03",
    "0001-01-01",
    "9999-12-31",
];

const TIMESTAMPS: [&str; 7] = [
    "1970-01-01T00:00:00Z",
    "1969-12-31T23:59:59.5Z",
    "2024-02-29T12:34:56.123456Z",
    "2024-03-10T10:00:00Z",
    "2024-12-30T23:00:00Z",
    "0001-01-01T00:00:00Z",
    "9999-12-31T23:59:59.999999Z",
];

const DOCUMENTS: [&str; 17] = [
    "null",
    "true",
    "1",
    "-1.5",
    "1e300",
    "9007199254740993",
    r#""""#,
    r#""a""#,
    r#""12""#,
    "[]",
    "{}",
    "[1,2,3]",
    r#"["a","b"]"#,
    r#"[1,null,"x"]"#,
    r#"{"a":1}"#,
    r#"{"a":{"b":[5,6]}}"#,
    r#"{"a":[1,{"b":null}],"c":"x"}"#,
];

const UUIDS: [&str; 3] = [
    "00000000-0000-0000-0000-000000000000",
    "a1a2a3a4-a1a2-a3a4-a5a6-a7a8a9aaabac",
    "ffffffff-ffff-ffff-ffff-ffffffffffff",
];

/// The probability that an argument or array element is NULL, in percent.
const NULLS: usize = 12;

/// Returns a random value of the given type, or NULL.
pub fn value(of: &Type, random: &mut Random) -> Value {
    if random.percent(NULLS) {
        return Value::Null;
    }
    if let Type::Array(element) = of {
        let element = Type::from(*element);
        return Value::Array((0..random.below(4)).map(|_| value(&element, random)).collect());
    }
    let texts = texts(of);
    let text = texts[random.below(texts.len())];
    Value::parse(text, of).expect("a test reads all texts")
}

/// Returns the simplest value of the given type.
pub fn simplest(of: &Type) -> Value {
    match of {
        Type::Array(_) => Value::Array(Vec::new()),
        other => Value::parse(texts(other)[0], other).expect("a test reads all texts"),
    }
}

fn texts(of: &Type) -> &'static [&'static str] {
    let edges = EDGES.iter().find(|(known, _)| known.same_kind(of));
    edges.map(|(_, texts)| *texts).expect("every type of a column except ARRAY has edges")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_texts_are_values_of_their_type() {
        for (of, texts) in &EDGES {
            for text in *texts {
                let value = Value::parse(text, of).unwrap_or_else(|error| panic!("{error}"));
                assert!(value.type_of().is_some_and(|found| found.same_kind(of)), "{text}");
            }
        }
    }
}

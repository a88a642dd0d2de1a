//! Random values of every type. Half of them are boundary values.

use super::random::Random;
use std::collections::BTreeMap;
use std::sync::Arc;
use tables::json::{DEPTH_MAX, Json};
use tables::{Element, Field, Struct, Type, Value, numeric};

/// All column types except arrays. All but the last are sortable.
pub const TYPES: [Type; 11] = [
    Type::Bool,
    Type::Int64,
    Type::Float64,
    Type::Float32,
    Type::Numeric,
    Type::String(None),
    Type::Bytes(None),
    Type::Date,
    Type::Timestamp,
    Type::Uuid,
    Type::Json,
];

const INTS: [i64; 10] =
    [0, 1, -1, 2, 10, i32::MAX as i64 + 1, 1 << 53, (1 << 53) + 1, i64::MAX, i64::MIN];
const FLOATS: [f64; 14] = [
    0.0,
    -0.0,
    0.1,
    -2.5,
    1e15,
    1e16,
    5e-324,
    f64::MIN_POSITIVE,
    f32::MAX as f64,
    f64::MAX,
    f64::MIN,
    f64::NAN,
    f64::INFINITY,
    f64::NEG_INFINITY,
];
/// The smallest and the largest DATE, in days since 1970.
const DAYS: [i32; 2] = [-719_162, 2_932_896];
/// The smallest and the largest TIMESTAMP, in microseconds since 1970.
const MICROS: [i64; 2] = [-62_135_596_800_000_000, 253_402_300_799_999_999];
/// Strings that functions might misinterpret: formats, patterns, paths, numbers, times and
/// addresses.
const TEXTS: [&str; 40] = [
    "",
    " ",
    "a",
    "é",
    "e\u{301}",
    "日本",
    "👩‍👩‍👧",
    "ß",
    "İ",
    "\0",
    "\n",
    "\u{202e}x",
    "\u{feff}",
    "\u{ffff}",
    "\u{10ffff}",
    "'",
    "\\",
    ":{x}",
    "0",
    "-1",
    "1e400",
    "NaN",
    "inf",
    "true",
    "2024-02-30",
    "9999-12-31",
    "0001-01-01 00:00:00+00",
    "Asia/Tokyo",
    "+14:59",
    "$.a[0]",
    "$[99999999999999999999]",
    "{\"a\": [1]}",
    "%d %s %f %Y",
    "%-99999999999d",
    "%.999999999f",
    "%",
    "(a*)*b",
    "[",
    "\\1\\9",
    "http://a:b@[::1]:99999/?#",
];

/// Generates a value of the given type, or occasionally NULL.
pub fn value(random: &mut Random, of: Type) -> Value {
    if random.percent(5) {
        return Value::Null;
    }
    match of {
        Type::Bool => Value::Bool(random.percent(50)),
        Type::Int64 => Value::Int64(int(random)),
        Type::Float64 => Value::Float64(float(random)),
        Type::Float32 => Value::Float32(float(random) as f32),
        Type::Numeric => Value::Numeric(decimal(random)),
        Type::String(_) => Value::String(text(random)),
        Type::Bytes(_) => Value::Bytes(bytes(random)),
        Type::Date if random.percent(50) => Value::Date(*random.pick(&DAYS)),
        Type::Date => Value::Date(random.below(40_000) as i32 - 20_000),
        Type::Timestamp if random.percent(50) => Value::from_micros(*random.pick(&MICROS)),
        Type::Timestamp => Value::from_micros(random.below(1 << 52) as i64 - (1 << 51)),
        Type::Uuid => {
            let byte = if random.percent(30) { *random.pick(&[0, 255]) } else { random.below(256) };
            Value::Uuid([byte as u8; 16])
        }
        Type::Json if random.percent(5) => {
            let open = "[".repeat(DEPTH_MAX);
            let close = "]".repeat(DEPTH_MAX);
            Value::Json(open + &close)
        }
        Type::Json => Value::Json(document(random, 3).to_string()),
        Type::Interval | Type::Decimal | Type::Time | Type::TokenList => {
            unreachable!("no case has a {of}")
        }
        Type::Array(Element::Struct) => structures(random),
        Type::Array(element) => {
            let length = *random.pick(&[0, 1, 1, 2, 3, 100]);
            let element = Type::from(element);
            Value::Array((0..length).map(|_| value(random, element)).collect())
        }
        Type::Struct => Value::Null, // only inside arrays
    }
}

fn int(random: &mut Random) -> i64 {
    match random.below(4) {
        0 => random.below(usize::MAX) as i64,
        1 => random.below(200) as i64 - 100,
        _ => *random.pick(&INTS),
    }
}

fn float(random: &mut Random) -> f64 {
    match random.below(4) {
        0 => f64::from_bits(random.below(usize::MAX) as u64),
        1 => (random.below(2_000) as f64 - 1_000.0) / 8.0,
        _ => *random.pick(&FLOATS),
    }
}

fn decimal(random: &mut Random) -> i128 {
    match random.below(4) {
        0 => i128::from(int(random)),
        1 => numeric::from_int(int(random)),
        _ => *random.pick(&[0, 1, -1, numeric::ONE, numeric::MAX, -numeric::MAX]),
    }
}

fn text(random: &mut Random) -> String {
    match random.below(10) {
        0 => random.pick(&TEXTS).repeat(*random.pick(&[50, 5_000])),
        1..=5 => (*random.pick(&TEXTS)).to_owned(),
        _ => {
            let end = *random.pick(&[0x80, 0x800, 0x11_0000]);
            let length = random.below(12);
            let chars = (0..length).map(|_| char::from_u32(random.below(end) as u32));
            chars.map(|char| char.unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
        }
    }
}

fn bytes(random: &mut Random) -> Vec<u8> {
    if random.percent(40) {
        return text(random).into_bytes();
    }
    let length = *random.pick(&[0, 1, 3, 4, 8, 16, 17, 300]);
    (0..length).map(|_| random.below(256) as u8).collect()
}

fn document(random: &mut Random, depth: usize) -> Json {
    let kinds = if depth == 0 { 5 } else { 8 };
    match random.below(kinds) {
        0 => Json::Null,
        1 => Json::Bool(random.percent(50)),
        2 => Json::Number(int(random).to_string()),
        3 => Json::from_float(float(random)).unwrap_or(Json::Null),
        4 => Json::String(text(random)),
        5 | 6 => Json::Array((0..random.below(4)).map(|_| document(random, depth - 1)).collect()),
        _ => {
            let members = (0..random.below(4)).map(|_| (text(random), document(random, depth - 1)));
            Json::Object(members.collect::<BTreeMap<String, Json>>())
        }
    }
}

/// Generates a STRUCT array. No field is NULL, because a NULL literal is untyped.
fn structures(random: &mut Random) -> Value {
    let others = [Type::Bool, Type::Float64, Type::Bytes(None), Type::Date, Type::Timestamp];
    let types = [Type::Int64, Type::String(None), *random.pick(&others)];
    let fields = ["id", "name", "x y"].into_iter().zip(types);
    let fields: Arc<[Field]> = fields.map(|(name, of)| Field::new(name, of)).collect();
    let mut structure = || {
        let values = types.map(|of| {
            loop {
                let drawn = value(random, of);
                if !drawn.is_null() {
                    break drawn;
                }
            }
        });
        Value::from(Struct { fields: fields.clone(), values: values.to_vec() })
    };
    Value::Array(vec![structure(), structure()])
}

/// Returns simpler values: the two halves of a long value.
pub fn simpler(value: &Value) -> Vec<Value> {
    fn halves<T: Clone>(all: &[T]) -> [Vec<T>; 2] {
        let (first, last) = all.split_at(all.len() / 2);
        [first.to_vec(), last.to_vec()]
    }
    match value {
        Value::String(text) if !text.is_empty() => {
            let chars: Vec<char> = text.chars().collect();
            let halves = halves(&chars).map(|half| half.into_iter().collect::<String>());
            halves.into_iter().filter(|half| half != text).map(Value::String).collect()
        }
        Value::Bytes(bytes) if bytes.len() > 1 => halves(bytes).map(Value::Bytes).to_vec(),
        Value::Array(elements) if elements.len() > 1 => halves(elements).map(Value::Array).to_vec(),
        Value::Array(elements) => {
            let simpler = elements.iter().flat_map(simpler);
            simpler.map(|element| Value::Array(vec![element])).collect()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_have_their_types_and_read_back() {
        let mut random = Random::new(1);
        for of in TYPES {
            for _ in 0..200 {
                let drawn = value(&mut random, of);
                assert_eq!(drawn.clone().coerce(&of).as_ref(), Ok(&drawn));
                if !drawn.is_null() {
                    assert_eq!(Value::parse(&drawn.to_string(), &of).as_ref(), Ok(&drawn));
                }
            }
        }
    }

    #[test]
    fn simpler_values_end() {
        let mut value = Value::Array(vec!["abcd".into(), "x".into()]);
        let mut steps = 0;
        while let Some(next) = simpler(&value).pop() {
            (value, steps) = (next, steps + 1);
        }
        assert_eq!((value, steps), (Value::Array(vec!["".into()]), 2));
    }
}

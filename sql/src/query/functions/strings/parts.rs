//! `LEFT`, `RIGHT`, `LPAD`, `RPAD`, `REPEAT` and `SPLIT_SUBSTR`, which shorten or extend a value.

use super::sequence::{Sequence, check_size, common};
use crate::query::functions::by_value::{Function, misuse, udf};
use crate::query::functions::forms::{out_of_range, text, unchecked};
use datafusion::logical_expr::ScalarUDF;
use std::sync::Arc;
use tables::internal::Result;
use tables::{Type, Value};

/// Looks up one of this module's functions by name.
pub(super) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    let part = match name {
        "left" => Part::Left,
        "right" => Part::Right,
        "lpad" => Part::PadLeft,
        "rpad" => Part::PadRight,
        "repeat" => Part::Repeat,
        "split_substr" => Part::Splits,
        _ => return None,
    };
    Some(udf(name, part))
}

#[derive(Clone, Copy)]
enum Part {
    Left,
    Right,
    PadLeft,
    PadRight,
    Repeat,
    Splits,
}

impl Part {
    fn name(self) -> &'static str {
        match self {
            Part::Left => "LEFT",
            Part::Right => "RIGHT",
            Part::PadLeft => "LPAD",
            Part::PadRight => "RPAD",
            Part::Repeat => "REPEAT",
            Part::Splits => "SPLIT_SUBSTR",
        }
    }

    /// Returns a length or a count, which must not be negative.
    fn count(self, of: i64) -> Result<usize> {
        let what = if matches!(self, Part::Repeat | Part::Splits) { "count" } else { "length" };
        let refusal = format!("{} does not accept a negative {what}", self.name());
        usize::try_from(of).map_err(|_| out_of_range(refusal))
    }

    /// Pads a value with a pattern, or truncates it, to reach `length`.
    fn padded(self, whole: Sequence<'_>, length: i64, pattern: Sequence<'_>) -> Result<Value> {
        let length = self.count(length)?;
        if pattern.bytes.is_empty() {
            let error = format!("{} does not accept an empty pattern", self.name());
            return Err(out_of_range(error));
        }
        let missing = length.saturating_sub(whole.length());
        if missing == 0 {
            return whole.with(whole.bytes[..whole.offset(length)].to_vec());
        }
        let times = missing / pattern.length();
        let rest = missing % pattern.length();
        check_size(self.name(), times.saturating_mul(pattern.bytes.len()))?;
        let mut padding = pattern.bytes.repeat(times);
        padding.extend_from_slice(&pattern.bytes[..pattern.offset(rest)]);
        whole.with(match self {
            Part::PadLeft => [&padding[..], whole.bytes].concat(),
            _ => [whole.bytes, &padding[..]].concat(),
        })
    }
}

impl Function for Part {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        let is_int = |of: &Option<Type>| of.is_none_or(|of| of == Type::Int64);
        let refuse = || misuse(self.name(), of);
        let result = match (self, of) {
            (Part::Left | Part::Right | Part::Repeat, [whole, count]) if is_int(count) => {
                common([*whole])
            }
            (Part::PadLeft | Part::PadRight, [whole, length, pattern @ ..])
                if is_int(length) && pattern.len() <= 1 =>
            {
                common([whole].into_iter().chain(pattern).copied())
            }
            (Part::Splits, [whole, by, counts @ ..])
                if matches!(counts.len(), 1 | 2) && counts.iter().all(is_int) =>
            {
                common([*whole, *by]).filter(|kind| matches!(kind, Type::String(_)))
            }
            _ => None,
        };
        result.ok_or_else(refuse)
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        let whole = Sequence::of(&of[0])?;
        match (self, &of[1..]) {
            (Part::Left, [Value::Int64(length)]) => {
                let end = whole.offset(self.count(*length)?);
                whole.with(whole.bytes[..end].to_vec())
            }
            (Part::Right, [Value::Int64(length)]) => {
                let start = whole.length().saturating_sub(self.count(*length)?);
                whole.with(whole.bytes[whole.offset(start)..].to_vec())
            }
            (Part::Repeat, [Value::Int64(count)]) => {
                let count = self.count(*count)?;
                check_size(self.name(), whole.bytes.len().saturating_mul(count))?;
                whole.with(whole.bytes.repeat(count))
            }
            (Part::PadLeft | Part::PadRight, [Value::Int64(length)]) => {
                self.padded(whole, *length, Sequence { bytes: b" ", ..whole })
            }
            (Part::PadLeft | Part::PadRight, [Value::Int64(length), pattern]) => {
                self.padded(whole, *length, Sequence::of(pattern)?)
            }
            (Part::Splits, [by, Value::Int64(first)]) => {
                splits(text(&of[0])?, text(by)?, *first, usize::MAX)
            }
            (Part::Splits, [by, Value::Int64(first), Value::Int64(count)]) => {
                splits(text(&of[0])?, text(by)?, *first, self.count(*count)?)
            }
            _ => Err(unchecked()),
        }
    }
}

/// Splits `of` at each separator `by`, and rejoins `count` parts starting at position `first`. A
/// negative position counts from the end. A position before the start is treated as the first part.
fn splits(of: &str, by: &str, first: i64, count: usize) -> Result<Value> {
    if by.is_empty() {
        return Err(out_of_range("SPLIT_SUBSTR does not accept an empty separator"));
    }
    let all: Vec<&str> = of.split(by).collect();
    let before = match first {
        ..0 => (all.len() as i64).saturating_add(first).max(0),
        _ => (first - 1).max(0),
    };
    let some: Vec<&str> = all.into_iter().skip(before as usize).take(count).collect();
    Ok(some.join(by).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(part: Part, of: &[Value]) -> String {
        part.value(of.to_vec()).map_or_else(|error| error.to_string(), |value| value.to_string())
    }

    #[test]
    fn characters_are_counted_and_bytes_are_too() {
        let text = Value::from("né€");
        let bytes = Value::Bytes("né€".into());
        for (part, length, of_text, of_bytes) in [
            (Part::Left, 2, "né", r"b'n\xc3'"),
            (Part::Left, 9, "né€", r"b'n\xc3\xa9\xe2\x82\xac'"),
            (Part::Right, 1, "€", r"b'\xac'"),
            (Part::Right, 0, "", "b''"),
            (Part::PadLeft, 4, " né€", r"b'n\xc3\xa9\xe2'"),
            (Part::PadRight, 7, "né€    ", r"b'n\xc3\xa9\xe2\x82\xac '"),
        ] {
            assert_eq!(call(part, &[text.clone(), length.into()]), of_text);
            assert_eq!(call(part, &[bytes.clone(), length.into()]), of_bytes);
        }
    }

    #[test]
    fn a_pattern_may_end_early() {
        let pattern = Value::from("€12");
        let of = |length: i64| [Value::from("ab"), length.into(), pattern.clone()];
        assert_eq!(call(Part::PadLeft, &of(7)), "€12€1ab");
        assert_eq!(call(Part::PadRight, &of(3)), "ab€");
        assert_eq!(call(Part::PadRight, &of(1)), "a");
    }

    #[test]
    fn splits_are_counted_from_both_ends() {
        let of = |first: i64, count: i64| {
            call(Part::Splits, &["a::b::c".into(), "::".into(), first.into(), count.into()])
        };
        for (first, count, expected) in
            [(1, 2, "a::b"), (0, 1, "a"), (2, 9, "b::c"), (-1, 1, "c"), (-9, 1, "a"), (4, 1, "")]
        {
            assert_eq!(of(first, count), expected, "{first}, {count}");
        }
        assert_eq!(of(1, -1), "SPLIT_SUBSTR does not accept a negative count");
    }
}

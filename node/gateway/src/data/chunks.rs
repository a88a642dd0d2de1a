//! Splits values that are too large for one message into chunks, which the client joins.
//!
//! Only strings and lists are split, and the client concatenates the two parts. For a list, it also
//! merges the two elements at the boundary if both are strings or both are lists. Some clients also
//! merge a string with a number.
//!
//! A list can be split between two whole elements, which the client must not join. If the first of
//! them is a string or a list, the second chunk begins with an extra, empty element of the same
//! kind. The client merges this empty element into the first element, which leaves that element
//! unchanged. Node's client cannot merge an empty list, so such a list ends in an empty string, and
//! no chunk ends after a list that does not end in a string.

use prost_types::value::Kind;
use prost_types::{ListValue, Value};

/// The approximate encoded size of an empty string or list, in bytes.
const OVERHEAD: usize = 4;

/// Returns the approximate encoded size of a value, in bytes.
pub(crate) fn size(value: &Value) -> usize {
    match &value.kind {
        Some(Kind::StringValue(text)) => text.len() + OVERHEAD,
        Some(Kind::ListValue(list)) => OVERHEAD + list.values.iter().map(size).sum::<usize>(),
        _ => 9,
    }
}

/// Splits a value after about `bytes` bytes. Returns the first part, and the remainder, if any.
pub(crate) fn cut(value: Value, bytes: usize) -> (Value, Option<Value>) {
    match value.kind {
        Some(Kind::StringValue(mut text)) => {
            let room = bytes.saturating_sub(OVERHEAD);
            let fits = text.len() <= room;
            let border = (0..=room.min(text.len())).rev().find(|at| text.is_char_boundary(*at));
            let border = border.filter(|at| *at > 0 && !fits);
            let rest = border.map(|at| self::text(text.split_off(at)));
            (self::text(text), rest)
        }
        Some(Kind::ListValue(list)) => {
            let (first, rest) = cut_list(list.values, bytes);
            (self::list(first), rest.map(self::list))
        }
        kind => (Value { kind }, None),
    }
}

fn cut_list(values: Vec<Value>, bytes: usize) -> (Vec<Value>, Option<Vec<Value>>) {
    let mut first = Vec::new();
    let mut used = 0;
    let mut values = values.into_iter();
    while let Some(value) = values.next() {
        let needed = size(&value);
        if used + needed <= bytes {
            used += needed;
            first.push(value);
            continue;
        }
        let (head, tail) = cut(value, bytes.saturating_sub(used));
        let mut rest = if let Some(tail) = tail {
            first.push(head);
            vec![tail]
        } else if may_split(&first, &head) {
            first.last().and_then(border).into_iter().chain([head]).collect()
        } else {
            used += needed;
            first.push(head);
            continue;
        };
        rest.extend(values);
        return (first, Some(rest));
    }
    (first, None)
}

/// Whether every client can join a list that is split between `first` and `next`.
fn may_split(first: &[Value], next: &Value) -> bool {
    let Some(last) = first.last() else { return false };
    match (&last.kind, border(last)) {
        // A chunk with only a border would leave the rest as long as it was.
        (_, Some(border)) => first.len() > 1 || border != *last,
        (Some(Kind::ListValue(_)), None) => false,
        // Python's client drops an empty string after a number.
        (Some(Kind::NumberValue(_)), None) => *next != text(String::new()),
        _ => true,
    }
}

/// Returns the empty element with which the next chunk of a list must begin. `last` is the last
/// element of the current chunk. Returns `None` unless `last` is a string, or ends in one.
fn border(last: &Value) -> Option<Value> {
    match &last.kind {
        Some(Kind::StringValue(_)) => Some(text(String::new())),
        Some(Kind::ListValue(inner)) => Some(list(vec![border(inner.values.last()?)?])),
        _ => None,
    }
}

fn text(text: String) -> Value {
    Value { kind: Some(Kind::StringValue(text)) }
}

fn list(values: Vec<Value>) -> Value {
    Value { kind: Some(Kind::ListValue(ListValue { values })) }
}

/// Reassembles chunked values from messages, as clients do.
#[cfg(test)]
pub(crate) fn join(
    messages: &[googleapis_tonic_google_spanner_v1::google::spanner::v1::PartialResultSet],
) -> Vec<Value> {
    let mut all: Vec<Value> = Vec::new();
    let mut is_open = false;
    for message in messages {
        let mut values = message.values.iter().cloned();
        if is_open {
            let next = values.next().expect("a chunked value goes on");
            let last = all.pop().expect("a chunked value has begun");
            all.push(merge(last, next));
        }
        all.extend(values);
        is_open = message.chunked_value;
    }
    assert!(!is_open, "the last value is complete");
    all
}

#[cfg(test)]
fn merge(one: Value, other: Value) -> Value {
    match (one.kind, other.kind) {
        (Some(Kind::StringValue(one)), Some(Kind::StringValue(other))) => text(one + &other),
        (Some(Kind::ListValue(mut one)), Some(Kind::ListValue(other))) => {
            assert!(!one.values.is_empty() && !other.values.is_empty(), "Node cannot join them");
            let mut values = other.values.into_iter();
            let is_joined = |one: &Value, other: &Value| match (&one.kind, &other.kind) {
                (Some(Kind::StringValue(_)), Some(Kind::StringValue(_)))
                | (Some(Kind::ListValue(_)), Some(Kind::ListValue(_))) => true,
                (Some(Kind::StringValue(_) | Kind::ListValue(_)), other) => {
                    panic!("a client would join a text or a list with {other:?}")
                }
                _ => false,
            };
            if let (Some(last), Some(first)) = (one.values.last(), values.as_slice().first())
                && is_joined(last, first)
            {
                let last = one.values.pop().expect("seen above");
                one.values.push(merge(last, values.next().expect("seen above")));
            }
            one.values.extend(values);
            list(one.values)
        }
        (one, other) => panic!("{one:?} and {other:?} cannot be joined"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn number(number: f64) -> Value {
        Value { kind: Some(Kind::NumberValue(number)) }
    }

    #[test]
    fn parts_join_to_the_value() {
        let texts = |count: usize| (0..count).map(|n| text("ä".repeat(n))).collect::<Vec<Value>>();
        let null = Value { kind: Some(Kind::NullValue(0)) };
        let values = [
            text("Zürich, Genève".repeat(5)),
            text(String::new()),
            list(texts(12)),
            list((0..30).map(|n| number(f64::from(n))).collect()),
            list(vec![text("a".into()), null, text("b".repeat(40)), number(1.0), list(texts(9))]),
            list(vec![list(texts(5)), list(texts(5)), list(Vec::new()), list(texts(3))]),
            list(vec![list(vec![list(vec![number(1.5)]), list(texts(2))]); 9]),
            list(Vec::new()),
        ];
        for value in values {
            for bytes in 16..200 {
                let (mut joined, mut rest) = cut(value.clone(), bytes);
                let mut parts = 1;
                while let Some(part) = rest {
                    let (next, after) = cut(part, bytes);
                    (joined, rest, parts) = (merge(joined, next), after, parts + 1);
                    assert!(parts < 1_000, "the value gets no shorter");
                }
                assert_eq!(joined, value, "in parts of {bytes} bytes");
            }
        }
    }
}

//! Calls functions with random arguments. Each call is a function's example with its literals
//! replaced by random ones. Most replacements keep the original type.

use super::mutate::Text;
use super::random::Random;
use super::values::{TYPES, value};
use sql::declarations::listed;
use sql::{Literal, PartKind, parts};
use tables::{Type, Value, kind_name};

/// Generates a query that calls a function. Half of the calls take their arguments from the rows of
/// an array, because functions have separate code paths for columns and constants.
pub fn call(random: &mut Random) -> Text {
    let function = random.pick(listed());
    let has_rows = matches!(function.help().group.name(), "aggregates" | "windows");
    let by_column = !has_rows && random.percent(50);
    let mut text = vec!["SELECT ".to_owned()];
    let mut columns = Vec::new();
    for part in split(function.help().example) {
        match part {
            Part::Literal(old, of) if random.percent(85) => {
                let of = if random.percent(15) { *random.pick(&TYPES) } else { of };
                let new = if by_column {
                    columns.push(of);
                    format!("r.c{}", columns.len() - 1)
                } else {
                    literal(random, of)
                };
                let space = &old[..old.len() - old.trim_start().len()];
                text.push(format!("{space}{new}"));
            }
            Part::Literal(same, _) | Part::Other(same) => text.push(same.to_owned()),
        }
    }
    if has_rows {
        text.push(" FROM UNNEST([1, 2, 3]) AS x".to_owned());
    }
    if !columns.is_empty() {
        text.push(" FROM UNNEST([".to_owned());
        for row in 0..3 {
            let literals = columns.iter().enumerate().map(|(index, of)| {
                // Only the first row names the columns.
                let name = if row == 0 { format!(" AS c{index}") } else { String::new() };
                format!("{}{name}", literal(random, *of))
            });
            let before = if row == 0 { "" } else { ", " };
            text.push(format!("{before}STRUCT({})", literals.collect::<Vec<_>>().join(", ")));
        }
        text.push("]) AS r".to_owned());
    }
    text
}

/// Generates a literal of the given type. A NULL is wrapped in a `CAST` to give it that type.
fn literal(random: &mut Random, of: Type) -> String {
    match value(random, of) {
        Value::Null => format!("CAST(NULL AS {})", kind_name(&of)),
        drawn @ (Value::Float32(_) | Value::Uuid(_)) => {
            format!("CAST({} AS {of})", Literal(&drawn))
        }
        drawn => Literal(&drawn).to_string(),
    }
}

/// A part of an example, including its leading whitespace.
enum Part<'e> {
    /// A literal, and its type.
    Literal(&'e str, Type),
    /// A name, an operator or a punctuation mark.
    Other(&'e str),
}

/// Splits a function's example into parts. `DATE '…'` and `1.5` each count as one literal.
fn split(example: &str) -> Vec<Part<'_>> {
    let all = parts(example);
    let mut found = Vec::new();
    let mut start = 0;
    let mut next = 0;
    while let Some(part) = all.get(next) {
        let word = &example[part.range.clone()];
        let kind_after = |places: usize| all.get(next + places).map(|part| part.kind);
        let before_text = match word.to_uppercase().as_str() {
            "DATE" => Some(Type::Date),
            "TIMESTAMP" => Some(Type::Timestamp),
            "NUMERIC" => Some(Type::Numeric),
            "JSON" => Some(Type::Json),
            _ => None,
        };
        let is_fraction = example[part.range.end..].starts_with('.');
        let (of, length) = match part.kind {
            PartKind::Word if kind_after(1) == Some(PartKind::String) => (before_text, 2),
            PartKind::Word if matches!(word, "true" | "false") => (Some(Type::Bool), 1),
            PartKind::String if word.starts_with(['b', 'B']) => (Some(Type::Bytes(None)), 1),
            PartKind::String => (Some(Type::String(None)), 1),
            PartKind::Number if is_fraction && kind_after(2) == Some(PartKind::Number) => {
                (Some(Type::Float64), 3)
            }
            PartKind::Number => (Some(Type::Int64), 1),
            _ => (None, 1),
        };
        let length = if of.is_some() { length } else { 1 };
        let end = all[next + length - 1].range.end;
        let text = &example[start..end];
        found.push(of.map_or(Part::Other(text), |of| Part::Literal(text, of)));
        (start, next) = (end, next + length);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_are_found_with_their_types() {
        let literals = |example| {
            let literal = |part| match part {
                Part::Literal(text, of) => Some((text.trim().to_owned(), of)),
                Part::Other(_) => None,
            };
            split(example).into_iter().filter_map(literal).collect::<Vec<_>>()
        };
        let example = "F(DATE '2024-02-29', -1.5, [2, true], b'x', 'a', INTERVAL 1 DAY, JSON '1')";
        let found: Vec<String> =
            literals(example).into_iter().map(|(text, of)| format!("{of} {text}")).collect();
        let expected = [
            "DATE DATE '2024-02-29'",
            "FLOAT64 1.5",
            "INT64 2",
            "BOOL true",
            "BYTES(MAX) b'x'",
            "STRING(MAX) 'a'",
            "INT64 1",
            "JSON JSON '1'",
        ];
        assert_eq!(found, expected);
        for function in listed() {
            let text = |part: &Part<'_>| match part {
                Part::Literal(text, _) | Part::Other(text) => (*text).to_owned(),
            };
            let parts = split(function.help().example);
            assert_eq!(parts.iter().map(text).collect::<String>(), function.help().example);
        }
    }
}

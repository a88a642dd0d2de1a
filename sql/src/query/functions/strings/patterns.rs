//! `REGEXP_CONTAINS`, `REGEXP_EXTRACT` and `REGEXP_REPLACE`: regular expressions as in RE2.

use super::re2;
use super::sequence::{Sequence, append, common};
use crate::query::functions::by_value::{Function, misuse, udf};
use crate::query::functions::forms::{int, out_of_range};
use datafusion::logical_expr::ScalarUDF;
use regex::bytes::{Captures, Regex, RegexBuilder};
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use tables::internal::Result;
use tables::{Element, Type, Value};

/// Looks up one of this module's functions by name.
pub(super) fn function(name: &str) -> Option<Arc<ScalarUDF>> {
    let function = match name {
        "regexp_contains" => Pattern::Contains,
        "regexp_extract" => Pattern::Extract,
        "regexp_extract_all" => Pattern::ExtractAll,
        "regexp_replace" => Pattern::Replace,
        _ => return None,
    };
    Some(udf(name, function))
}

#[derive(Clone, Copy, PartialEq)]
enum Pattern {
    Contains,
    Extract,
    ExtractAll,
    Replace,
}

impl Function for Pattern {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        let (name, values, numbers) = match self {
            Pattern::Contains => ("REGEXP_CONTAINS", 2, 0),
            Pattern::Extract => ("REGEXP_EXTRACT", 2, 2),
            Pattern::ExtractAll => ("REGEXP_EXTRACT_ALL", 2, 0),
            Pattern::Replace => ("REGEXP_REPLACE", 3, 0),
        };
        let refuse = || misuse(name, of);
        let (values, given) = of.split_at_checked(values).ok_or_else(refuse)?;
        let is_int = |of: &Option<Type>| of.is_none_or(|of| of == Type::Int64);
        let fits = given.len() <= numbers && given.iter().all(is_int);
        let kind = common(values.iter().copied()).filter(|_| fits).ok_or_else(refuse)?;
        Ok(match (self, kind) {
            (Pattern::Contains, _) => Type::Bool,
            (Pattern::ExtractAll, Type::Bytes(_)) => Type::Array(Element::Bytes(None)),
            (Pattern::ExtractAll, _) => Type::Array(Element::String(None)),
            _ => kind,
        })
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        let whole = Sequence::of(&of[0])?;
        let regex = compiled(Sequence::of(&of[1])?)?;
        match self {
            Pattern::Contains => Ok(regex.is_match(whole.bytes).into()),
            Pattern::Extract => {
                let number = |index: usize| of.get(index).map_or(Ok(1), int);
                match extracted(&regex, whole, number(2)?, number(3)?)? {
                    Some(part) => whole.with(part.to_vec()),
                    None => Ok(Value::Null),
                }
            }
            Pattern::ExtractAll => all_extracted(&regex, whole).map(Value::Array),
            Pattern::Replace => whole.with(replaced(&regex, whole, Sequence::of(&of[2])?.bytes)?),
        }
    }
}

struct Compiled {
    source: Vec<u8>,
    is_text: bool,
    regex: Rc<Regex>,
}

/// Compiles a pattern. Each thread caches its most recent pattern, because most calls use the same
/// pattern for all rows.
fn compiled(pattern: Sequence<'_>) -> Result<Rc<Regex>> {
    thread_local! {
        static LAST: RefCell<Option<Compiled>> = const { RefCell::new(None) };
    }
    let is_same =
        |last: &&Compiled| last.is_text == pattern.is_text && last.source == pattern.bytes;
    let last =
        LAST.with_borrow(|last| last.as_ref().filter(is_same).map(|last| last.regex.clone()));
    if let Some(regex) = last {
        return Ok(regex);
    }
    let built = RegexBuilder::new(&re2::translate(pattern)).unicode(pattern.is_text).build();
    let regex = Rc::new(built.map_err(|error| {
        // Report only the last line of the error. The earlier lines show the translated pattern.
        let error = error.to_string();
        let reason = error.lines().last().unwrap_or_default().trim_start_matches("error: ");
        out_of_range(format!("the regular expression is invalid: {reason}"))
    })?);
    let source = pattern.bytes.to_vec();
    let is_text = pattern.is_text;
    LAST.set(Some(Compiled { source, is_text, regex: regex.clone() }));
    Ok(regex)
}

/// Finds the first match at or after an offset. In a STRING, no match begins within a character.
fn find<'v>(regex: &Regex, of: Sequence<'v>, mut from: usize) -> Option<Captures<'v>> {
    while from <= of.bytes.len() {
        let found = regex.captures_at(of.bytes, from)?;
        let start = found.get(0)?.start();
        if !of.is_inside(start) {
            return Some(found);
        }
        from = of.next(start);
    }
    None
}

/// Returns the text captured by the pattern's group, or the whole match if the pattern has no
/// group. Returns `None` if there are fewer than `occurrence` matches, or if the group did not
/// participate in the match.
fn extracted<'v>(
    regex: &Regex,
    of: Sequence<'v>,
    position: i64,
    occurrence: i64,
) -> Result<Option<&'v [u8]>> {
    let group = regex.captures_len() - 1;
    if group > 1 {
        return Err(out_of_range("REGEXP_EXTRACT accepts at most one group"));
    }
    if position < 1 || occurrence < 1 {
        return Err(out_of_range("REGEXP_EXTRACT counts positions and matches from 1"));
    }
    let mut from = of.offset(usize::try_from(position - 1).unwrap_or(usize::MAX));
    if position > 1 && from == of.bytes.len() {
        return Ok(None);
    }
    let mut found = find(regex, of, from);
    for _ in 1..occurrence {
        let Some(whole) = found.as_ref().and_then(|found| found.get(0)) else { return Ok(None) };
        from = if whole.is_empty() { of.next(whole.end()) } else { whole.end() };
        if from >= of.bytes.len() {
            return Ok(None);
        }
        found = find(regex, of, from);
    }
    Ok(found.and_then(|found| found.get(group)).map(|part| part.as_bytes()))
}

/// For each match, returns the text captured by the pattern's group, or the whole match if there is
/// no group. After an empty match, the search continues at the next element.
fn all_extracted(regex: &Regex, of: Sequence<'_>) -> Result<Vec<Value>> {
    let group = regex.captures_len() - 1;
    if group > 1 {
        return Err(out_of_range("REGEXP_EXTRACT_ALL accepts at most one group"));
    }
    let mut from = 0;
    let mut parts = Vec::new();
    while let Some(found) = find(regex, of, from) {
        let part = found.get(group).map(|part| part.as_bytes().to_vec());
        parts.push(of.with(part.unwrap_or_default())?);
        let Some(whole) = found.get(0) else { break };
        from = if whole.is_empty() { of.next(whole.end()) } else { whole.end() };
        if from >= of.bytes.len() {
            break;
        }
    }
    Ok(parts)
}

/// One piece of a replacement string.
enum Piece {
    Text(Vec<u8>),
    /// The text captured by a group. Group 0 is the whole match.
    Group(usize),
}

/// Parses a replacement string, which can refer to groups as `\1`.
fn pieces(of: &[u8], groups: usize) -> Result<Vec<Piece>> {
    let mut pieces = Vec::new();
    let mut text = Vec::new();
    let mut rest = of.iter().copied();
    while let Some(byte) = rest.next() {
        if byte != b'\\' {
            text.push(byte);
            continue;
        }
        match rest.next() {
            Some(b'\\') => text.push(b'\\'),
            Some(digit @ b'0'..=b'9') if usize::from(digit - b'0') < groups => {
                if !text.is_empty() {
                    pieces.push(Piece::Text(std::mem::take(&mut text)));
                }
                pieces.push(Piece::Group(usize::from(digit - b'0')));
            }
            _ => {
                let error = "REGEXP_REPLACE: a backslash in the new text has no group after it";
                let hint = "write \\1 for the first group, and \\\\ for a backslash";
                return Err(out_of_range(error).with_hint(hint));
            }
        }
    }
    pieces.push(Piece::Text(text));
    Ok(pieces)
}

/// Replaces all matches. An empty match directly after another match is ignored.
fn replaced(regex: &Regex, of: Sequence<'_>, by: &[u8]) -> Result<Vec<u8>> {
    let by = pieces(by, regex.captures_len())?;
    let mut replaced = Vec::with_capacity(of.bytes.len());
    let mut copied = 0;
    let mut from = 0;
    let mut add = |part: &[u8]| append("REGEXP_REPLACE", &mut replaced, part);
    let mut last = None;
    while let Some(found) = find(regex, of, from) {
        let Some(whole) = found.get(0) else { break };
        from = if whole.is_empty() { of.next(whole.end()) } else { whole.end() };
        if whole.is_empty() && last == Some(whole.end()) {
            continue;
        }
        last = Some(whole.end());
        add(&of.bytes[copied..whole.start()])?;
        copied = whole.end();
        for piece in &by {
            add(match piece {
                Piece::Text(text) => &text[..],
                Piece::Group(group) => found.get(*group).map_or(&b""[..], |part| part.as_bytes()),
            })?;
        }
    }
    add(&of.bytes[copied..])?;
    Ok(replaced)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(pattern: Pattern, of: &[Value]) -> String {
        pattern.value(of.to_vec()).map_or_else(|error| error.to_string(), |value| value.to_string())
    }

    #[test]
    fn a_match_is_extracted() {
        for (text, pattern, position, occurrence, expected) in [
            ("Hello Helloo and Hellooo", "H?ello+", 1, 3, "Hellooo"),
            ("Hello Helloo and Hellooo", "H?ello+", 2, 1, "ello"),
            ("Hello Helloo and Hellooo", "H?ello+", 3, 3, "NULL"),
            ("né1é2", "é(\\d)", 2, 2, "2"),
            ("né1é2", "^n", 2, 1, "NULL"),
            ("aab", "a*", 1, 2, ""),
            ("b", "(a)?b", 1, 1, "NULL"),
            ("", "", 1, 1, ""),
            ("", "", 2, 1, "NULL"),
            ("a", "(a)(b)", 1, 1, "REGEXP_EXTRACT accepts at most one group"),
            ("a", "a", 0, 1, "REGEXP_EXTRACT counts positions and matches from 1"),
        ] {
            let of: [Value; 4] = [text.into(), pattern.into(), position.into(), occurrence.into()];
            assert_eq!(call(Pattern::Extract, &of), expected, "{text}, {pattern}");
        }
    }

    #[test]
    fn all_matches_are_replaced() {
        for (text, pattern, by, expected) in [
            ("naïve café", r"(\w)\w*", r"\1.", "n.ïv. c.é"),
            ("aé", "", "-", "-a-é-"),
            ("aé", r"\B", "-", "aé-"),
            ("abc", "b*", "-", "-a-c-"),
            ("abc", "b|(x)", r"[\0\1\\]", r"a[b\]c"),
            ("one two", r"\b", "|", "|one| |two|"),
        ] {
            let of: [Value; 3] = [text.into(), pattern.into(), by.into()];
            assert_eq!(call(Pattern::Replace, &of), expected, "{text}, {pattern}");
        }
        let of: [Value; 3] = ["a".into(), "a".into(), r"\1".into()];
        assert!(call(Pattern::Replace, &of).starts_with("REGEXP_REPLACE: a backslash"));
    }
}

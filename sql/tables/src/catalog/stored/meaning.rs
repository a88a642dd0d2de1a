//! Keeps the meaning of the GoogleSQL that a schema stores.
//!
//! These spellings mean something else in a text from before level 7:
//!
//! | stored without a mark | means what a statement writes as |
//! |---|---|
//! | `x::DATE`, `x::BOOL` | `x::PLAIN_DATE`, `x::PLAIN_BOOL` |
//! | `x + INTERVAL 9 HOUR` | `x + INTERVAL (9) HOUR` |
//! | `CAST(x AS JSON)` | `CAST(x AS JSONB)`, which reads a text |
//!
//! A new text with one of them begins with a mark. The binder and the printer get each stored text
//! through [`meant`], so neither knows of levels.
//!
//! PostgreSQL's dialect has its own mark, [`with_mark_8`].

use crate::Type;
use std::borrow::Cow;
use std::ops::Range;

const MARK: &str = "/* level 7 */ ";
const MARK_8: &str = "/* level 8 ";

/// Marks a text in PostgreSQL's dialect that needs level 8. A default or a check with this mark uses
/// the time zone of the connection that writes a row. Without it, they use that of the database.
///
/// Rows that exist already get `zone`, which is that of the declaration, or else the database's.
pub fn with_mark_8(text: &str, zone: Option<&str>) -> String {
    let zone = zone.filter(|name| !name.contains('*')).map(|name| format!("in {name} "));
    format!("{MARK_8}{}*/ {}", zone.unwrap_or_default(), without_mark_8(text))
}

/// Whether a stored text comes from [`with_mark_8`].
pub fn has_mark_8(stored: &str) -> bool {
    split_mark_8(stored).is_some()
}

/// The zone that [`with_mark_8`] was given.
pub fn zone_of_mark_8(stored: &str) -> Option<&str> {
    Some(split_mark_8(stored)?.0.strip_prefix("in ")?.trim_end())
}

/// A stored text in PostgreSQL's dialect, as dumps and system tables show it.
pub fn without_mark_8(stored: &str) -> &str {
    split_mark_8(stored).map_or(stored, |(_, text)| text)
}

fn split_mark_8(stored: &str) -> Option<(&str, &str)> {
    stored.strip_prefix(MARK_8)?.split_once("*/ ")
}

/// The names of types for which `::` reads only GoogleSQL's notation.
pub const PLAIN_TYPES: [(&str, Type); 2] = [("PLAIN_DATE", Type::Date), ("PLAIN_BOOL", Type::Bool)];

/// Converts a part of a statement to the text that a schema stores.
pub fn marked(text: String) -> String {
    let tokens = Tokens::of(&text);
    let needs_mark = |at| tokens.earlier_meaning(at).is_some() || tokens.is_plain_type(at);
    if (0..tokens.ranges.len()).any(needs_mark) { format!("{MARK}{text}") } else { text }
}

/// Converts a stored text to the part of a statement that has its meaning.
pub fn meant(stored: &str) -> Cow<'_, str> {
    if is_marked(stored) {
        return unmarked(stored).into();
    }
    let tokens = Tokens::of(stored);
    let (mut text, mut end) = (String::new(), 0);
    for (range, spelling) in (0..tokens.ranges.len()).filter_map(|at| tokens.earlier_meaning(at)) {
        text.extend([&stored[end..range.start], &spelling]);
        end = range.end;
    }
    if end == 0 { stored.into() } else { (text + &stored[end..]).into() }
}

/// Like [`meant`], for the text that the author of `stored` wrote.
pub(crate) fn meant_by<'t>(written: &'t str, stored: &str) -> Cow<'t, str> {
    if is_marked(stored) { unmarked(written).into() } else { meant(written) }
}

/// Whether a new text repeats a stored one: as its author wrote it, or as a dump does.
pub(crate) fn repeats(new: &str, stored: &str) -> bool {
    unmarked(new) == unmarked(stored) || meant(new) == meant(stored)
}

pub(crate) fn is_marked(stored: &str) -> bool {
    stored.starts_with(MARK)
}

fn unmarked(stored: &str) -> &str {
    stored.strip_prefix(MARK).unwrap_or(stored)
}

/// Whether the unit of an interval is shorter than a day.
pub fn is_unit_of_time(unit: &str) -> bool {
    let units = ["HOUR", "MINUTE", "SECOND", "MILLISECOND", "MICROSECOND", "NANOSECOND"];
    units.iter().any(|own| unit.trim_end_matches(['s', 'S']).eq_ignore_ascii_case(own))
}

/// The words, numbers, quoted texts and signs of a valid text.
struct Tokens<'t> {
    text: &'t str,
    ranges: Vec<Range<usize>>,
}

impl<'t> Tokens<'t> {
    fn of(text: &'t str) -> Tokens<'t> {
        let (mut ranges, mut start) = (Vec::new(), 0);
        while start < text.len() {
            let (length, is_token) = next(&text[start..]);
            ranges.extend(is_token.then_some(start..start + length));
            start += length;
        }
        Tokens { text, ranges }
    }

    /// The token at a distance from another. It is empty outside the text.
    fn get(&self, at: usize, distance: isize) -> &'t str {
        let range = at.checked_add_signed(distance).and_then(|at| self.ranges.get(at));
        range.map_or("", |range| &self.text[range.clone()])
    }

    fn is(&self, at: usize, word: &str) -> bool {
        self.get(at, 0).eq_ignore_ascii_case(word)
    }

    fn is_plain_type(&self, at: usize) -> bool {
        self.get(at, -1) == "::" && PLAIN_TYPES.iter().any(|(name, _)| self.is(at, name))
    }

    /// If one of the spellings begins here, returns the bytes to replace and their replacement.
    fn earlier_meaning(&self, at: usize) -> Option<(Range<usize>, String)> {
        if self.is(at, "INTERVAL") {
            return self.count_of_interval(at);
        }
        if self.is(at, "JSON") && self.is_target_of_cast(at) {
            return Some((self.ranges[at].clone(), "JSONB".to_owned()));
        }
        if !self.is(at, "::") || self.get(at, 2) == "[" {
            return None;
        }
        let literal = self.get(at, -1).strip_prefix('\'').and_then(|rest| rest.strip_suffix('\''));
        let is_day = |text: &str| text.split('-').map(str::len).eq([4, 2, 2]);
        let [(date, _), (truth, _)] = PLAIN_TYPES;
        let name = match &self.get(at, 1).to_ascii_uppercase()[..] {
            "DATE" if !literal.is_some_and(is_day) => date,
            "BOOL" | "BOOLEAN" if literal.is_none() => truth,
            _ => return None,
        };
        Some((self.ranges[at + 1].clone(), name.to_owned()))
    }

    fn is_target_of_cast(&self, at: usize) -> bool {
        if !self.get(at, -1).eq_ignore_ascii_case("AS") || self.get(at, 1) != ")" {
            return false;
        }
        if self.get(at, -3) == "(" && self.get(at, -2).eq_ignore_ascii_case("NULL") {
            return false;
        }
        let mut depth = 1;
        let open = (0..at).rfind(|before| {
            depth += i32::from(self.is(*before, ")")) - i32::from(self.is(*before, "("));
            depth == 0
        });
        let name = open.map_or("", |open| self.get(open, -1));
        ["CAST", "SAFE_CAST", "TRY_CAST"].iter().any(|cast| name.eq_ignore_ascii_case(cast))
    }

    fn count_of_interval(&self, at: usize) -> Option<(Range<usize>, String)> {
        let count = (at + 1..).find(|at| !["+", "-"].contains(&self.get(*at, 0)))?;
        let is_literal = self.get(count, 0).starts_with(|first| matches!(first, '0'..='9' | '.'))
            || self.get(count, 0).ends_with(['\'', '"']);
        let unit = if self.is(count + 2, "TO") { count + 3 } else { count + 1 };
        let is_argument = self.get(at, -1) == "," && self.get(unit, 1) == ")";
        if !is_literal || is_argument || !is_unit_of_time(self.get(unit, 0)) {
            return None;
        }
        let before = (1..).map(|distance| self.get(at, -distance)).find(|token| *token != "(");
        let after = (1..).map(|distance| self.get(unit, distance)).find(|token| *token != ")");
        let is_operand =
            before.iter().chain(&after).any(|sign| ["+", "-", "*", "/"].contains(sign));
        let range = self.ranges[at + 1].start..self.ranges[count].end;
        is_operand.then(|| (range.clone(), format!("({})", &self.text[range])))
    }
}

/// The length of what begins a text, and whether that is a token.
fn next(text: &str) -> (usize, bool) {
    let up_to = |end: &str, from: usize| {
        text[from..].find(end).map_or(text.len(), |at| from + at + end.len())
    };
    let is_of_word = |char: char| char.is_alphanumeric() || matches!(char, '_' | '.');
    match text.as_bytes() {
        [b'#', ..] | [b'-', b'-', ..] => (up_to("\n", 1), false),
        [b'/', b'*', ..] => (up_to("*/", 2), false),
        [b':', b':', ..] => (2, true),
        bytes @ [b'\'' | b'"' | b'`', ..] => {
            let quotes = &bytes[..if bytes.starts_with(&[bytes[0]; 3]) { 3 } else { 1 }];
            let mut end = quotes.len();
            while end < bytes.len() && !bytes[end..].starts_with(quotes) {
                end += if bytes[end] == b'\\' { 2 } else { 1 };
            }
            (bytes.len().min(end + quotes.len()), true)
        }
        [b'a'..=b'z' | b'A'..=b'Z', b'\'' | b'"', ..] => (1 + next(&text[1..]).0, true),
        [b'0'..=b'9', ..] => (
            text.find(|char: char| !char.is_ascii_digit() && !".eE".contains(char))
                .unwrap_or(text.len()),
            true,
        ),
        _ if text.starts_with(is_of_word) => {
            (text.find(|char| !is_of_word(char)).unwrap_or(text.len()), true)
        }
        _ => (text.ceil_char_boundary(1), !text.starts_with(char::is_whitespace)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_means_what_it_meant_when_it_was_stored() {
        for (text, earlier) in [
            ("s::DATE > é :: /* a */ date", "s::PLAIN_DATE > é :: /* a */ PLAIN_DATE"),
            ("'\\'' || s::BOOLEAN", "'\\'' || s::PLAIN_BOOL"),
            ("d+interval 9hour+interval r'9' hour", "d+interval (9)hour+interval (r'9') hour"),
            (
                "f(CAST(g(s) AS JSON), (SELECT 1 AS json))",
                "f(CAST(g(s) AS JSONB), (SELECT 1 AS json))",
            ),
            ("d + (INTERVAL -1.5 HOUR)", "d + (INTERVAL (-1.5) HOUR)"),
            ("f(1, INTERVAL '1 2' DAY TO HOUR + d)", "f(1, INTERVAL ('1 2') DAY TO HOUR + d)"),
        ] {
            assert_eq!(meant(text), earlier);
            for new in [text, earlier] {
                assert_eq!(meant(&marked(new.to_owned())), new);
                assert!(repeats(&marked(new.to_owned()), text));
            }
        }
    }

    #[test]
    fn other_texts_need_no_mark() {
        for text in [
            "'s::date' || `a::bool` || \"\"\"a\"::date\"\"\" -- b::date",
            "'2024-01-31'::DATE + INTERVAL 1 DAY",
            "TIMESTAMP_ADD(t, INTERVAL 9 HOUR) - t",
            "a::date[]",
        ] {
            assert_eq!((&marked(text.to_owned())[..], &meant(text)[..]), (text, text));
        }
    }
}

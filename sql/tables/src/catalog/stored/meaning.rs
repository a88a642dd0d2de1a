//! Keeps the meaning of the SQL texts that a schema stores.
//!
//! These spellings of GoogleSQL mean something else in a text from before level 7:
//!
//! | stored without a mark | means what a statement writes as |
//! |---|---|
//! | `x::DATE`, `x::BOOL` | `x::PLAIN_DATE`, `x::PLAIN_BOOL` |
//! | `x + INTERVAL 9 HOUR` | `x + INTERVAL (9) HOUR` |
//! | `CAST(x AS JSON)` | `CAST(x AS JSONB)`, which parses a string |
//!
//! A later text with one of them is stored behind a comment, which marks it. In PostgreSQL's dialect,
//! another such comment stores the [`ZoneSource`] of an expression. Decoding removes the marks and
//! converts the old spellings, so neither the binder nor the printer knows of levels.

use crate::Type;
use crate::catalog::formula::Formulas;
use crate::catalog::{Dialect, Spellings, ZoneSource};
use std::borrow::Cow;
use std::ops::Range;

const MARK_7: &str = "/* level 7 */ ";
const MARK_8: &str = "/* level 8 ";

/// The names of types for which `::` reads only GoogleSQL's notation.
pub const PLAIN_TYPES: [(&str, Type); 2] = [("PLAIN_DATE", Type::Date), ("PLAIN_BOOL", Type::Bool)];

/// Converts the texts of a database from their stored form, or to it.
#[derive(Clone, Copy)]
pub(crate) enum Conversion<'f> {
    Decode(Dialect),
    Encode(Dialect),
    /// For a dump: see [`Formulas::declarable`].
    Declarable(&'f dyn Formulas),
}

impl Conversion<'_> {
    pub(crate) fn text(self, text: &mut String) {
        *text = match self {
            Conversion::Decode(Dialect::GoogleSql) => meant(text).into_owned(),
            // 0.1.6 also marks some views, which have no zone of their own.
            Conversion::Decode(Dialect::Postgres) => ZoneSource::split(text).0,
            Conversion::Encode(Dialect::GoogleSql) if needs_mark(text) => format!("{MARK_7}{text}"),
            Conversion::Declarable(parser) if let Some(new) = parser.declarable(text) => new,
            Conversion::Encode(_) | Conversion::Declarable(_) => return,
        }
    }

    /// An author's text has no mark. It has the meaning of the stored text that is its key.
    pub(crate) fn spellings(self, spellings: &mut Spellings) {
        // The author's spelling of a changed text must no longer apply, so it keeps its key.
        if let Conversion::Declarable(_) = self {
            return;
        }
        let is_decoded = matches!(self, Conversion::Decode(Dialect::GoogleSql));
        for (mut key, mut written) in std::mem::take(spellings) {
            if is_decoded && !key.starts_with(MARK_7) {
                self.text(&mut written);
            }
            self.text(&mut key);
            spellings.insert(key, written);
        }
    }
}

impl ZoneSource {
    /// Returns the stored text of an expression with this zone.
    pub(crate) fn mark(&self, text: String) -> String {
        let ZoneSource::Writer { declared } = self else { return text };
        // An asterisk could end the comment.
        match declared.as_ref().filter(|name| !name.contains('*')) {
            Some(name) => format!("{MARK_8}in {name} */ {text}"),
            None => format!("{MARK_8}*/ {text}"),
        }
    }

    /// The inverse of [`mark`](Self::mark).
    pub(crate) fn split(stored: &str) -> (String, ZoneSource) {
        let parts = stored.strip_prefix(MARK_8).and_then(|rest| rest.split_once("*/ "));
        let Some((mark, text)) = parts else { return (stored.to_owned(), ZoneSource::Database) };
        let declared = mark.strip_prefix("in ").map(|name| name.trim_end().to_owned());
        (text.to_owned(), ZoneSource::Writer { declared })
    }
}

fn needs_mark(text: &str) -> bool {
    let tokens = Tokens::of(text);
    let has_changed = |at| tokens.earlier_meaning(at).is_some() || tokens.is_plain_type(at);
    (0..tokens.ranges.len()).any(has_changed)
}

/// Converts a stored text to the part of a statement that has its meaning.
fn meant(stored: &str) -> Cow<'_, str> {
    if let Some(text) = stored.strip_prefix(MARK_7) {
        return text.into();
    }
    let tokens = Tokens::of(stored);
    let (mut text, mut end) = (String::new(), 0);
    for (range, spelling) in (0..tokens.ranges.len()).filter_map(|at| tokens.earlier_meaning(at)) {
        text.extend([&stored[end..range.start], &spelling]);
        end = range.end;
    }
    if end == 0 { stored.into() } else { (text + &stored[end..]).into() }
}

/// Whether a statement's text repeats one of the catalog: as a dump shows it, or as its author wrote
/// it before level 7.
pub(crate) fn repeats(new: &str, existing: &str) -> bool {
    new == existing || meant(new) == existing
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

    fn encoded(text: &str, dialect: Dialect) -> String {
        let mut text = text.to_owned();
        Conversion::Encode(dialect).text(&mut text);
        text
    }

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
                assert_eq!(meant(&encoded(new, Dialect::GoogleSql)), new);
                assert!(repeats(new, earlier));
                assert_eq!(encoded(new, Dialect::Postgres), new);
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
            assert_eq!((&encoded(text, Dialect::GoogleSql)[..], &meant(text)[..]), (text, text));
        }
    }
}

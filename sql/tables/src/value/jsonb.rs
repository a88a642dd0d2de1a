//! PostgreSQL's `json` and `jsonb`. Both are stored as text: `json` as written, and `jsonb` as
//! [`Jsonb`] prints it. [`Raw`] reads parts of either without building a tree.

use super::Decimal;
use crate::error::{Error, Result, SqlState};
use std::fmt::{self, Write};

/// The deepest nesting of a document.
const DEPTH_MAX: usize = 400;

/// A parsed document.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "JSON defines them")]
pub enum Jsonb {
    Null,
    Bool(bool),
    Number(Decimal),
    String(String),
    Array(Vec<Jsonb>),
    /// Shorter keys come first, and each occurs once.
    Object(Vec<(String, Jsonb)>),
}

/// The text of one valid value, without the blanks around it.
#[derive(Clone, Copy, Debug)]
pub struct Raw<'t>(&'t str);

/// Finds the ends of values, and checks them.
struct Scanner<'t> {
    text: &'t str,
    at: usize,
}

fn invalid() -> Error {
    SqlState::InvalidTextRepresentation.error("invalid input syntax for type json")
}

impl<'t> Scanner<'t> {
    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    fn take(&mut self, is_wanted: impl Fn(u8) -> bool) -> bool {
        let is_next = self.peek().is_some_and(is_wanted);
        self.at += usize::from(is_next);
        is_next
    }

    fn take_all(&mut self, is_wanted: impl Fn(u8) -> bool) -> bool {
        let start = self.at;
        while self.take(&is_wanted) {}
        self.at > start
    }

    fn blanks(&mut self) {
        self.take_all(|byte| matches!(byte, b' ' | b'\t' | b'\n' | b'\r'));
    }

    fn sign(&mut self, wanted: u8) -> bool {
        self.blanks();
        self.take(|byte| byte == wanted)
    }

    fn value(&mut self, depth: usize) -> Result<Raw<'t>> {
        if depth > DEPTH_MAX {
            let message = format!("a JSON document is nested more than {DEPTH_MAX} deep");
            return Err(SqlState::StatementTooComplex.error(message));
        }
        self.blanks();
        let start = self.at;
        match self.peek().ok_or_else(invalid)? {
            b'[' | b'{' => self.parts(depth, &mut |_, _| {})?,
            b'"' => self.string()?,
            b'-' | b'0'..=b'9' => self.number().ok_or_else(invalid)?,
            _ => {
                self.take_all(|byte| byte.is_ascii_alphanumeric());
                if !matches!(&self.text[start..self.at], "true" | "false" | "null") {
                    return Err(invalid());
                }
            }
        }
        Ok(Raw(&self.text[start..self.at]))
    }

    /// Reads an array or an object, and reports each value with its key.
    fn parts(
        &mut self,
        depth: usize,
        visit: &mut dyn FnMut(Option<Raw<'t>>, Raw<'t>),
    ) -> Result<()> {
        let is_object = self.peek() == Some(b'{');
        let end = if is_object { b'}' } else { b']' };
        self.at += 1;
        if self.sign(end) {
            return Ok(());
        }
        loop {
            let key = is_object.then(|| self.value(depth + 1)).transpose()?;
            if key.is_some_and(|key| !key.0.starts_with('"') || !self.sign(b':')) {
                return Err(invalid());
            }
            visit(key, self.value(depth + 1)?);
            if !self.sign(b',') {
                return if self.sign(end) { Ok(()) } else { Err(invalid()) };
            }
        }
    }

    fn string(&mut self) -> Result<()> {
        self.at += 1;
        loop {
            self.take_all(|byte| byte >= b' ' && byte != b'"' && byte != b'\\');
            if self.take(|byte| byte == b'"') {
                return Ok(());
            }
            let is_escape = self.take(|byte| byte == b'\\')
                && (self.take(|byte| b"\"\\/bfnrt".contains(&byte))
                    || self.take(|byte| byte == b'u')
                        && (0..4).all(|_| self.take(|byte| byte.is_ascii_hexdigit())));
            if !is_escape {
                return Err(invalid());
            }
        }
    }

    fn number(&mut self) -> Option<()> {
        let digit = |byte: u8| byte.is_ascii_digit();
        self.take(|byte| byte == b'-');
        let has_whole = self.take(|byte| byte == b'0') || self.take_all(digit);
        let has_fraction = !self.take(|byte| byte == b'.') || self.take_all(digit);
        let has_exponent = !self.take(|byte| byte | 0x20 == b'e') || {
            self.take(|byte| byte == b'+' || byte == b'-');
            self.take_all(digit)
        };
        (has_whole && has_fraction && has_exponent).then_some(())
    }
}

impl<'t> Raw<'t> {
    /// Checks a document.
    ///
    /// # Errors
    /// The text is not JSON, or is nested too deeply.
    pub fn new(text: &'t str) -> Result<Raw<'t>> {
        let mut scanner = Scanner { text, at: 0 };
        let value = scanner.value(0)?;
        scanner.blanks();
        if scanner.peek().is_none() { Ok(value) } else { Err(invalid()) }
    }

    /// The text as written.
    pub fn text(self) -> &'t str {
        self.0
    }

    /// The name that `json_typeof` returns.
    pub fn kind(self) -> &'static str {
        match self.0.as_bytes().first() {
            Some(b'{') => "object",
            Some(b'[') => "array",
            Some(b'"') => "string",
            Some(b't' | b'f') => "boolean",
            Some(b'n') => "null",
            _ => "number",
        }
    }

    fn parts(self, first: char) -> Option<Vec<(Option<Raw<'t>>, Raw<'t>)>> {
        let mut parts = Vec::new();
        let mut scanner =
            Scanner { text: Some(self.0).filter(|text| text.starts_with(first))?, at: 0 };
        scanner.parts(0, &mut |key, value| parts.push((key, value))).ok()?;
        Some(parts)
    }

    /// The elements, if this is an array.
    pub fn elements(self) -> Option<Vec<Raw<'t>>> {
        Some(self.parts('[')?.into_iter().map(|(_, value)| value).collect())
    }

    /// The keys and values as written, if this is an object.
    pub fn members(self) -> Option<Vec<(Raw<'t>, Raw<'t>)>> {
        self.parts('{')?.into_iter().map(|(key, value)| Some((key?, value))).collect()
    }

    /// The content of a string, or the text of any other value.
    ///
    /// # Errors
    /// An escape stands for no character that a text can hold.
    pub fn content(self) -> Result<String> {
        let Some(quoted) = self.0.strip_prefix('"') else { return Ok(self.0.to_owned()) };
        if !quoted.contains('\\') {
            return Ok(quoted[..quoted.len() - 1].to_owned());
        }
        let text: String = serde_json::from_str(self.0).map_err(|_| invalid())?;
        if text.contains('\0') {
            return Err(
                SqlState::UntranslatableCharacter.error("unsupported Unicode escape sequence")
            );
        }
        Ok(text)
    }

    /// Builds the tree.
    ///
    /// # Errors
    /// A string or a number cannot be stored.
    pub fn parse(self) -> Result<Jsonb> {
        if let Some(members) = self.members() {
            let member = |(key, value): (Raw<'_>, Raw<'_>)| Ok((key.content()?, value.parse()?));
            return Ok(Jsonb::object(members.into_iter().map(member).collect::<Result<_>>()?));
        }
        Ok(match (self.elements(), self.kind()) {
            (Some(all), _) => Jsonb::Array(all.into_iter().map(Raw::parse).collect::<Result<_>>()?),
            (_, "string") => Jsonb::String(self.content()?),
            (_, "boolean") => Jsonb::Bool(self.0 == "true"),
            (_, "null") => Jsonb::Null,
            _ => Jsonb::Number(Decimal::parse(self.0)?),
        })
    }
}

impl Jsonb {
    /// Parses a document.
    ///
    /// # Errors
    /// The text is not JSON, or has a value that cannot be stored.
    pub fn parse(text: &str) -> Result<Jsonb> {
        Raw::new(text)?.parse()
    }

    /// Creates an object. Of the members with one key, the last stays.
    pub fn object(mut members: Vec<(String, Jsonb)>) -> Jsonb {
        members.reverse();
        members.sort_by(|(left, _), (right, _)| (left.len(), left).cmp(&(right.len(), right)));
        members.dedup_by(|later, first| later.0 == first.0);
        Jsonb::Object(members)
    }

    /// A text as a JSON string.
    pub fn quoted(text: &str) -> String {
        serde_json::Value::from(text).to_string()
    }
}

impl fmt::Display for Jsonb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let comma = |index: usize| if index > 0 { ", " } else { "" };
        match self {
            Jsonb::Null => f.write_str("null"),
            Jsonb::Bool(value) => value.fmt(f),
            Jsonb::Number(number) => number.fmt(f),
            Jsonb::String(text) => f.write_str(&Jsonb::quoted(text)),
            Jsonb::Array(elements) => {
                f.write_char('[')?;
                for (index, element) in elements.iter().enumerate() {
                    write!(f, "{}{element}", comma(index))?;
                }
                f.write_char(']')
            }
            Jsonb::Object(members) => {
                f.write_char('{')?;
                for (index, (key, value)) in members.iter().enumerate() {
                    write!(f, "{}{}: {value}", comma(index), Jsonb::quoted(key))?;
                }
                f.write_char('}')
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_sorted_by_length_and_the_last_one_stays() {
        let parsed = Jsonb::parse(r#" {"bb":[1.50,"\u00e9\n"],"c":null,"bb":1e2,"a":{}} "#);
        assert_eq!(parsed.expect("valid").to_string(), r#"{"a": {}, "c": null, "bb": 100}"#);
    }

    #[test]
    fn other_texts_are_refused() {
        let deep = "[".repeat(100_000);
        for text in
            ["", "01", "1.", "[1,]", "{1:2}", "{\"a\"}", "tru", "\"\\x\"", "1 2", "é", &deep]
        {
            assert!(Raw::new(text).is_err(), "{text:.20}");
        }
    }
}

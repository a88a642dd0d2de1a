//! Reads JSON objects: one on each line, or the elements of an array.
//!
//! `serde_json` reads names and strings. Numbers are kept as text, because the column type
//! determines whether they convert to an exact INT64 or to the nearest FLOAT64.

use super::cells::{Kind, shortened};
use super::document::unreadable;
use super::objects::{Object, Objects};
use super::records::{NOT_UTF8, RECORD_BYTES_MAX};
use super::rows::{ReadError, RejectedRow};
use command::input::{Line, Lines};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Deserializer;
use std::io::{self, BufRead};

/// The numbers that Python writes, although JSON lacks them.
const NON_FINITE: [&str; 3] = ["NaN", "Infinity", "-Infinity"];

/// One object on each line. An invalid line does not affect the others.
pub struct JsonLines(pub Lines);

impl Objects for JsonLines {
    fn next(&mut self) -> Result<Option<Object>, ReadError> {
        while let Some(line) = self.0.read_line().map_err(|e| ReadError::File(unreadable(e)))? {
            if !line.content().trim().is_empty() {
                return object(line).map(Some);
            }
        }
        Ok(None)
    }
}

/// The elements of arrays, or objects that span lines. Only one of them is in memory at a time.
pub struct JsonValues {
    bytes: Box<dyn BufRead + Send>,
    line: u64,
    is_in_array: bool,
    is_transcoded: bool,
}

impl JsonValues {
    pub fn new(lines: Lines) -> JsonValues {
        let (is_transcoded, (bytes, read)) = (lines.is_transcoded, lines.into_rest());
        JsonValues { bytes, line: read + 1, is_in_array: false, is_transcoded }
    }

    /// Skips to the next value, and returns whether there is one.
    fn skip_between(&mut self) -> io::Result<bool> {
        loop {
            match self.bytes.fill_buf()?.first() {
                None if self.is_in_array => {
                    return Err(io::Error::other("the file ends before the `]` of its array"));
                }
                None => return Ok(false),
                Some(b'[') if !self.is_in_array => self.is_in_array = true,
                Some(b']') if self.is_in_array => self.is_in_array = false,
                Some(b'\n') => self.line += 1,
                Some(b',' | b' ' | b'\t' | b'\r') => {}
                Some(_) => return Ok(true),
            }
            self.bytes.consume(1);
        }
    }

    /// Returns the next value as one line.
    fn value(&mut self) -> io::Result<Line> {
        let number = self.line;
        let mut value = Vec::new();
        let mut scanner = Scanner::default();
        loop {
            let bytes = self.bytes.fill_buf()?;
            if bytes.is_empty() || value.len() > RECORD_BYTES_MAX {
                return Err(io::Error::other(format!("the value on line {number} does not end")));
            }
            let end = scanner.end(bytes);
            // A stray bracket is a value of its own, so that the reader always advances.
            let taken = end.unwrap_or(bytes.len()).max(usize::from(value.is_empty()));
            value.extend_from_slice(&bytes[..taken]);
            self.bytes.consume(taken);
            if end.is_some() {
                break;
            }
        }
        self.line += value.iter().filter(|byte| **byte == b'\n').count() as u64;
        let line = Line::new(value, number, self.is_transcoded);
        Ok(Line { text: line.text.replace(['\n', '\r'], " "), ..line })
    }
}

impl Objects for JsonValues {
    fn next(&mut self) -> Result<Option<Object>, ReadError> {
        let line = self.skip_between().and_then(|has| has.then(|| self.value()).transpose());
        line.map_err(|error| ReadError::File(unreadable(error)))?.map(object).transpose()
    }
}

/// Finds the end of a value by its quotes and brackets, without validating it.
#[derive(Default)]
struct Scanner {
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
}

impl Scanner {
    /// Returns the length of the value's part in `bytes`, or `None` if the value continues.
    fn end(&mut self, bytes: &[u8]) -> Option<usize> {
        for (at, byte) in bytes.iter().enumerate() {
            if self.is_text(*byte) {
                continue;
            }
            match (byte, self.depth) {
                (b'{' | b'[', _) => self.depth += 1,
                (b'}' | b']' | b',', 0) => return Some(at),
                (b'}' | b']', 1) => return Some(at + 1),
                (b'}' | b']', _) => self.depth -= 1,
                _ => {}
            }
        }
        None
    }

    /// Whether the next byte is part of a string.
    fn is_text(&mut self, byte: u8) -> bool {
        let was_in_string = self.is_in_string;
        self.is_in_string ^= byte == b'"' && !self.is_escaped;
        self.is_escaped = was_in_string && byte == b'\\' && !self.is_escaped;
        was_in_string || self.is_in_string
    }
}

fn object(line: Line) -> Result<Object, ReadError> {
    let read = if line.is_damaged { Err(NOT_UTF8.into()) } else { members(line.content()) };
    let Line { text: raw, number: line, .. } = line;
    match read {
        Ok(object) => Ok(Object { line, raw, ..object }),
        Err(reason) => Err(ReadError::Row(RejectedRow { line, raw, column: None, reason })),
    }
}

/// Parses the members of the object on a line.
///
/// # Errors
/// The line is not an object.
pub fn members(line: &str) -> Result<Object, String> {
    let mut object = Object::default();
    let mut rest = line.trim().strip_prefix('{').ok_or(NO_OBJECT)?.trim_start();
    if rest == "}" {
        return Ok(object);
    }
    loop {
        let (name, behind) = parse::<String>(rest)?;
        rest = behind.strip_prefix(':').ok_or_else(|| format!("no `:` after \"{name}\""))?;
        let length = Scanner::default().end(rest.as_bytes()).ok_or(NO_END)?;
        let (written, behind) = rest.split_at(length);
        let (kind, text) = cell(written.trim())?;
        object.names.push(name);
        object.cells.push(kind, &text);
        match behind.trim_start().strip_prefix(',') {
            Some(more) => rest = more,
            None if behind.trim_start() == "}" => return Ok(object),
            None => return Err(NO_END.into()),
        }
    }
}

const NO_OBJECT: &str = "is not a JSON object; each row must be one, for example {\"id\":1}";
const NO_END: &str = "the object does not end with the line";

fn cell(written: &str) -> Result<(Kind, String), String> {
    let (kind, text) = match written.as_bytes() {
        b"null" => return Ok((Kind::Null, String::new())),
        _ if NON_FINITE.contains(&written) => return Ok((Kind::Word, written.to_owned())),
        [b'"', ..] => return Ok((Kind::Text, whole(written)?)),
        [b'{' | b'[', ..] => (Kind::Nested, quote_non_finite(written)),
        _ => (Kind::Word, written.to_owned()),
    };
    whole::<IgnoredAny>(&text)?;
    Ok((kind, text))
}

/// Turns the numbers that JSON lacks into strings, as Meridian's exports write them.
fn quote_non_finite(written: &str) -> String {
    let mut scanner = Scanner::default();
    let mut text = String::with_capacity(written.len());
    let mut copied = 0;
    for (at, byte) in written.bytes().enumerate() {
        if !scanner.is_text(byte)
            && at >= copied
            && matches!(byte, b'N' | b'I' | b'-')
            && let Some(word) = NON_FINITE.iter().find(|word| written[at..].starts_with(**word))
        {
            text += &format!("{}\"{word}\"", &written[copied..at]);
            copied = at + word.len();
        }
    }
    text + &written[copied..]
}

fn whole<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    match parse(text)? {
        (value, "") => Ok(value),
        _ => Err(format!("invalid JSON in `{}`: expected `,` or `}}`", shortened(text))),
    }
}

/// Parses the first value in `text`, and returns it with the remaining text.
fn parse<T: DeserializeOwned>(text: &str) -> Result<(T, &str), String> {
    let mut values = Deserializer::from_str(text).into_iter::<T>();
    match values.next() {
        Some(Ok(value)) => Ok((value, text[values.byte_offset()..].trim_start())),
        Some(Err(error)) => {
            // The error's position counts from the start of `text`, so it would mislead.
            let message = error.to_string();
            let cause = message.split(" at line ").next().unwrap_or_default();
            Err(format!("invalid JSON in `{}`: {cause}", shortened(text.trim())))
        }
        None => Err(NO_END.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_are_cut_into_members() {
        let line = r#" {"a" : 1.50, "b":null,"c":"x\"}\n\\","d":true , "e":12345678901234567890,
            "f": {"g": [1, -Infinity, "NaN"]} ,"h":NaN} "#;
        let object = members(line).expect("it is an object");
        let found: Vec<_> = object.cells.iter().map(|cell| (cell.kind, cell.text)).collect();
        let expected = [
            (Kind::Word, "1.50"),
            (Kind::Null, ""),
            (Kind::Text, "x\"}\n\\"),
            (Kind::Word, "true"),
            (Kind::Word, "12345678901234567890"),
            (Kind::Nested, r#"{"g": [1, "-Infinity", "NaN"]}"#),
            (Kind::Word, "NaN"),
        ];
        assert_eq!(found, expected);
        assert_eq!(object.names.concat(), "abcdefh");
        assert_eq!(members("{ }").map(|object| object.names), Ok(vec![]));
    }

    #[test]
    fn an_invalid_value_is_shown() {
        let expected = "invalid JSON in `None`: expected value";
        assert_eq!(members(r#"{"a":1,"b":None}"#).err().as_deref(), Some(expected));
    }

    #[test]
    fn other_lines_are_refused() {
        let lines = r#"[1] { {"a":1 {"a"1} {"a":[1} {a:1} {"a":1}} {"a":1,} {"a":} {"a":"b""c"}"#;
        for line in lines.split(' ') {
            assert!(members(line).is_err(), "{line}");
        }
    }
}

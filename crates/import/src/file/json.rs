//! Parses JSON lines: one object per row, with names and cells.
//!
//! `serde_json` reads names and strings. Numbers are kept as text, because the column type
//! determines whether they convert to an exact INT64 or to the nearest FLOAT64.

use crate::values::cell_parser::{Cell, shortened};
use serde::de::DeserializeOwned;
use serde_json::{Deserializer, Value as Json};

/// A member of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The member's name.
    pub name: String,
    text: String,
    kind: Kind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Null,
    /// A number, `true` or `false`.
    Word,
    Text,
    /// An array or an object.
    Nested,
}

impl Member {
    /// The value as a cell.
    pub fn cell(&self) -> Cell<'_> {
        match self.kind {
            Kind::Null => Cell::Null,
            Kind::Word => Cell::Word(&self.text),
            Kind::Text => Cell::Quoted(&self.text),
            Kind::Nested => Cell::Nested(&self.text),
        }
    }
}

/// Parses the members of the object on a line.
///
/// # Errors
/// The line is not an object.
pub fn members(line: &str) -> Result<Vec<Member>, String> {
    let mut members = Vec::new();
    let mut rest = line.trim().strip_prefix('{').ok_or(NO_OBJECT)?.trim_start();
    if rest == "}" {
        return Ok(members);
    }
    loop {
        let (name, behind, _) = value::<String>(rest)?;
        rest = behind.strip_prefix(':').ok_or_else(|| format!("no `:` after \"{name}\""))?;
        let (json, behind, written) = value::<Json>(rest)?;
        let (kind, text) = match json {
            Json::Null => (Kind::Null, String::new()),
            Json::String(text) => (Kind::Text, text),
            Json::Bool(_) | Json::Number(_) => (Kind::Word, written.trim().to_owned()),
            Json::Array(_) | Json::Object(_) => (Kind::Nested, written.trim().to_owned()),
        };
        members.push(Member { name, text, kind });
        match behind.strip_prefix(',') {
            Some(more) => rest = more,
            None if behind == "}" => return Ok(members),
            None => return Err("the object does not end with the line".into()),
        }
    }
}

const NO_OBJECT: &str = "is not a JSON object; each line must be one, for example {\"id\":1}";

/// Parses the first value in `text`. Returns the value, the remaining text, and the value's source
/// text.
fn value<T: DeserializeOwned>(text: &str) -> Result<(T, &str, &str), String> {
    let mut values = Deserializer::from_str(text).into_iter::<T>();
    match values.next() {
        Some(Ok(value)) => {
            let (written, behind) = text.split_at(values.byte_offset());
            Ok((value, behind.trim_start(), written))
        }
        Some(Err(error)) => {
            // The error's position counts from the start of `text`, so it would mislead.
            let message = error.to_string();
            let cause = message.split(" at line ").next().unwrap_or_default();
            Err(format!("invalid JSON in `{}`: {cause}", shortened(text.trim())))
        }
        None => Err("the object does not end with the line".into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_are_cut_into_members() {
        let line = r#" {"a" : 1.50, "b":null,"c":"x\"}\n","d":true , "e":12345678901234567890, "f": {"g": [1]} } "#;
        let members = members(line).expect("it is an object");
        let found: Vec<_> =
            members.iter().map(|member| (&member.name[..], member.cell())).collect();
        let expected = [
            ("a", Cell::Word("1.50")),
            ("b", Cell::Null),
            ("c", Cell::Quoted("x\"}\n")),
            ("d", Cell::Word("true")),
            ("e", Cell::Word("12345678901234567890")),
            ("f", Cell::Nested(r#"{"g": [1]}"#)),
        ];
        assert_eq!(found, expected);
        assert_eq!(crate::members("{ }"), Ok(vec![]));
    }

    #[test]
    fn an_invalid_value_is_shown() {
        let expected = "invalid JSON in `NaN}`: expected value";
        assert_eq!(members(r#"{"a":1,"b":NaN}"#), Err(expected.to_owned()));
    }

    #[test]
    fn other_lines_are_refused() {
        for line in
            ["[1]", "{", "{\"a\":1", "{\"a\" 1}", "{\"a\":[1}", "{a:1}", "{\"a\":1}}", "{\"a\":1,}"]
        {
            assert!(members(line).is_err(), "{line}");
        }
    }
}

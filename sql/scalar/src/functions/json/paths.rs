//! Paths, and the parts of a document's text that they lead to.

use tables::Result;
use tables::json::{Json, Numbers};
use tables::{Code, Error};

/// One step in a path such as `$.class.students[0]."first name"`.
#[derive(Debug, PartialEq)]
pub(super) enum Step {
    Member(String),
    Element(usize),
}

/// Parses a path.
pub(super) fn steps(path: &str) -> Result<Vec<Step>> {
    let invalid = || {
        let error =
            Error::new(Code::InvalidValue, format!("invalid path '{path}' in a JSON document"));
        error.with_hint("a path looks like $.name.\"quoted name\"[0]")
    };
    let mut rest = path.strip_prefix('$').ok_or_else(invalid)?;
    let mut steps = Vec::new();
    while !rest.is_empty() {
        if let Some(after) = rest.strip_prefix('[') {
            let (index, after) = after.split_once(']').ok_or_else(invalid)?;
            let is_number = index.bytes().all(|byte| byte.is_ascii_digit());
            let index = index.parse().ok().filter(|_| is_number).ok_or_else(invalid)?;
            steps.push(Step::Element(index));
            rest = after;
            continue;
        }
        rest = rest.strip_prefix('.').ok_or_else(invalid)?;
        let length = if rest.starts_with('"') {
            text_end(rest.as_bytes(), 0)
        } else {
            rest.find(['.', '[']).unwrap_or(rest.len())
        };
        let name = match Json::parse(&rest[..length], Numbers::AsWritten) {
            Ok(Json::String(name)) => name,
            _ if rest.starts_with('"') || length == 0 => return Err(invalid()),
            _ => rest[..length].to_owned(),
        };
        steps.push(Step::Member(name));
        rest = &rest[length..];
    }
    Ok(steps)
}

/// The text of a value in a valid document, without surrounding white space.
#[derive(Clone, Copy)]
pub(super) struct Part<'t>(pub(super) &'t str);

impl<'t> Part<'t> {
    pub(super) fn of(text: &'t str) -> Part<'t> {
        Part(text.trim_matches([' ', '\t', '\n', '\r']))
    }

    pub(super) fn is_nested(self) -> bool {
        self.0.starts_with(['[', '{'])
    }

    pub(super) fn kind(self) -> &'static str {
        match self.0.as_bytes().first() {
            Some(b'{') => "object",
            Some(b'[') => "array",
            Some(b'"') => "string",
            Some(b't' | b'f') => "boolean",
            Some(b'n') => "null",
            _ => "number",
        }
    }

    /// Returns the elements of an array or the members of an object. Returns `None` if the value
    /// does not begin with the bracket `open`.
    fn parts(self, open: char) -> Option<Vec<Part<'t>>> {
        let inside = self.0.strip_prefix(open)?;
        let inside = &inside[..inside.len() - 1];
        let mut parts = Vec::new();
        let mut start = 0;
        let mut depth = 0;
        let mut at = 0;
        let bytes = inside.as_bytes();
        while at < bytes.len() {
            match bytes[at] {
                b'"' => at = text_end(bytes, at) - 1,
                b'[' | b'{' => depth += 1,
                b']' | b'}' => depth -= 1,
                b',' if depth == 0 => {
                    parts.push(Part::of(&inside[start..at]));
                    start = at + 1;
                }
                _ => {}
            }
            at += 1;
        }
        let last = Part::of(&inside[start..]);
        parts.extend((!last.0.is_empty()).then_some(last));
        Some(parts)
    }

    pub(super) fn elements(self) -> Option<Vec<Part<'t>>> {
        self.parts('[')
    }

    pub(super) fn step(self, step: &Step) -> Option<Part<'t>> {
        match step {
            Step::Element(index) => self.elements()?.get(*index).copied(),
            Step::Member(name) => self.parts('{')?.into_iter().find_map(|member| {
                let end = text_end(member.0.as_bytes(), 0);
                let own = Part(&member.0[..end]).scalar();
                let value = Part::of(&member.0[end..]).0.strip_prefix(':')?;
                (own.as_ref() == Some(name)).then(|| Part::of(value))
            }),
        }
    }

    /// Returns the value's text if it is a string, a number or a boolean.
    pub(super) fn scalar(self) -> Option<String> {
        match Json::parse(self.0, Numbers::AsWritten).ok()? {
            Json::String(text) => Some(text),
            Json::Number(text) => Some(text),
            Json::Bool(value) => Some(value.to_string()),
            Json::Null | Json::Array(_) | Json::Object(_) => None,
        }
    }

    pub(super) fn without_blanks(self) -> String {
        let mut text = String::with_capacity(self.0.len());
        let mut at = 0;
        while at < self.0.len() {
            let end = match self.0.as_bytes()[at] {
                b'"' => text_end(self.0.as_bytes(), at),
                _ => self.0[at + 1..]
                    .find(['"', ' ', '\t', '\n', '\r'])
                    .map_or(self.0.len(), |n| at + 1 + n),
            };
            text.push_str(self.0[at..end].trim_start_matches([' ', '\t', '\n', '\r']));
            at = end;
        }
        text
    }
}

/// Returns the offset just past the closing quote of the JSON string that starts at `from`.
fn text_end(bytes: &[u8], from: usize) -> usize {
    let mut at = from + 1;
    while at < bytes.len() {
        match bytes[at] {
            b'\\' => at += 2,
            b'"' => return at + 1,
            _ => at += 1,
        }
    }
    bytes.len()
}

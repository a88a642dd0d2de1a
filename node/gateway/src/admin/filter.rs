//! List filters, for example `(state:READY) AND size_bytes > 1000`.
//!
//! A term has a field, an operator and a value. `:` means that the field contains the value, and
//! `field:*` means that the field is set. Terms are combined with `AND`, `OR`, `NOT` and
//! parentheses. `OR` binds more tightly than `AND`, and adjacent terms are implicitly combined with
//! `AND`.

use crate::convert::failure;
use crate::rest::json;
use prost::Message;
use serde_json::Value;
use std::cmp::Ordering;
use tonic::Status;

/// The maximum nesting depth of parentheses and `NOT`.
const DEPTH_MAX: usize = 20;
/// The operators, longest first.
const OPERATORS: [(&str, Operator); 7] = [
    ("<=", Operator::LessOrEqual),
    (">=", Operator::GreaterOrEqual),
    ("!=", Operator::NotEqual),
    ("<", Operator::Less),
    (">", Operator::Greater),
    ("=", Operator::Equal),
    (":", Operator::Has),
];

/// A condition on the JSON form of a message.
#[derive(Debug, PartialEq)]
pub(crate) enum Filter {
    /// All conditions are true.
    All(Vec<Filter>),
    /// At least one of the conditions is true.
    Any(Vec<Filter>),
    Not(Box<Filter>),
    Term {
        field: String,
        operator: Operator,
        value: String,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operator {
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    Equal,
    NotEqual,
    Has,
}

impl Filter {
    /// Parses a filter. An empty string matches everything.
    ///
    /// # Errors
    /// `INVALID_ARGUMENT` if `text` is not a valid filter.
    pub fn parse(text: &str) -> Result<Filter, Status> {
        let mut parser = Parser { rest: text };
        let filter = parser.all(0);
        let filter = filter.and_then(|filter| match parser.peek() {
            "" => Ok(filter),
            rest => Err(format!("unexpected {}", shown(rest))),
        });
        filter.map_err(|wrong| failure::invalid(format!("Invalid filter: {wrong}")))
    }

    /// Whether a message matches the filter. `kind` is the message's full type name.
    ///
    /// # Errors
    /// `INTERNAL` if the message has no JSON form.
    pub fn accepts(&self, kind: &str, message: &impl Message) -> Result<bool, Status> {
        match self {
            Filter::All(filters) if filters.is_empty() => Ok(true),
            _ => Ok(self.fits(&json::write_all(kind, message)?)),
        }
    }

    /// Whether a message matches the filter. `message` is its JSON form, including default values.
    fn fits(&self, message: &Value) -> bool {
        match self {
            Filter::All(filters) => filters.iter().all(|filter| filter.fits(message)),
            Filter::Any(filters) => filters.iter().any(|filter| filter.fits(message)),
            Filter::Not(filter) => !filter.fits(message),
            Filter::Term { field, operator, value } => {
                operator.holds(find(message, field).as_deref(), value)
            }
        }
    }
}

impl Operator {
    /// Whether the operator holds between a field and a value. Strings are compared
    /// case-insensitively.
    fn holds(self, found: Option<&str>, value: &str) -> bool {
        let Some(found) = found else { return self == Operator::NotEqual };
        let order = compare(found, value);
        match self {
            Operator::Has => value == "*" || found.to_lowercase().contains(&value.to_lowercase()),
            Operator::Equal => order == Ordering::Equal,
            Operator::NotEqual => order != Ordering::Equal,
            Operator::Less => order == Ordering::Less,
            Operator::LessOrEqual => order != Ordering::Greater,
            Operator::Greater => order == Ordering::Greater,
            Operator::GreaterOrEqual => order != Ordering::Less,
        }
    }
}

/// Compares two numbers, two timestamps or two strings.
fn compare(one: &str, other: &str) -> Ordering {
    let number = |text: &str| text.parse::<i128>().ok();
    let time = |text: &str| sql::Value::parse(text, &sql::Type::Timestamp).ok().and_then(micros);
    match (number(one), number(other)) {
        (Some(one), Some(other)) => one.cmp(&other),
        _ => match (time(one), time(other)) {
            (Some(one), Some(other)) => one.cmp(&other),
            _ => one.to_lowercase().cmp(&other.to_lowercase()),
        },
    }
}

fn micros(value: sql::Value) -> Option<i64> {
    match value {
        sql::Value::Timestamp(at) => Some(at.micros),
        _ => None,
    }
}

/// Returns a field such as `metadata.progress.start_time` as a string, or `None` if it is not set.
fn find(message: &Value, field: &str) -> Option<String> {
    let plain = |name: &str| name.replace('_', "").to_lowercase();
    let mut found = message;
    let mut is_label = false;
    for part in field.split('.') {
        let is_meant = |name: &str| {
            if is_label { name.eq_ignore_ascii_case(part) } else { plain(name) == plain(part) }
        };
        found = found.as_object()?.iter().find(|(name, _)| is_meant(name))?.1;
        is_label = part.eq_ignore_ascii_case("labels");
    }
    match found {
        Value::Null => None,
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    }
}

struct Parser<'t> {
    rest: &'t str,
}

impl<'t> Parser<'t> {
    /// Skips leading whitespace and returns the remaining input.
    fn peek(&mut self) -> &'t str {
        self.rest = self.rest.trim_start();
        self.rest
    }

    /// Consumes `word`, such as `AND`, if it is next in the input. Returns whether it was.
    fn take(&mut self, word: &str) -> bool {
        let rest = self.peek().strip_prefix(word);
        let rest = rest.filter(|rest| !rest.starts_with(|c: char| is_in_word(c) || c == ':'));
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn all(&mut self, depth: usize) -> Result<Filter, String> {
        let mut filters = Vec::new();
        while !matches!(self.peek().chars().next(), None | Some(')')) {
            let mut choices = vec![self.one(depth)?];
            while self.take("OR") {
                choices.push(self.one(depth)?);
            }
            filters.push(match choices.len() {
                1 => choices.remove(0),
                _ => Filter::Any(choices),
            });
            if self.take("AND") && matches!(self.peek().chars().next(), None | Some(')')) {
                return Err("a term is missing after AND".to_owned());
            }
        }
        Ok(Filter::All(filters))
    }

    fn one(&mut self, depth: usize) -> Result<Filter, String> {
        if depth > DEPTH_MAX {
            return Err(format!("it has more than {DEPTH_MAX} levels"));
        }
        if self.take("NOT") {
            return Ok(Filter::Not(Box::new(self.one(depth + 1)?)));
        }
        if let Some(rest) = self.peek().strip_prefix('(') {
            self.rest = rest;
            let inner = self.all(depth + 1)?;
            self.rest = self.peek().strip_prefix(')').ok_or("a parenthesis is not closed")?;
            return Ok(inner);
        }
        self.term()
    }

    fn term(&mut self) -> Result<Filter, String> {
        let rest = self.peek();
        let end = rest.find(|c: char| !is_in_word(c)).unwrap_or(rest.len());
        let (field, after) = rest.split_at(end);
        let after = after.trim_start();
        let operator = OPERATORS.iter().find(|(text, _)| after.starts_with(text));
        let Some((text, operator)) =
            operator.filter(|_| !field.is_empty() && !field.starts_with('-'))
        else {
            return Err(format!("expected a term such as name:x, found {}", shown(rest)));
        };
        self.rest = &after[text.len()..];
        Ok(Filter::Term { field: field.to_owned(), operator: *operator, value: self.value()? })
    }

    /// Parses a value: either a quoted string, or everything up to a space or parenthesis.
    fn value(&mut self) -> Result<String, String> {
        let rest = self.peek();
        let Some(quote) = rest.chars().next().filter(|c| matches!(c, '"' | '\'')) else {
            let end = rest.find(|c: char| c.is_whitespace() || matches!(c, '(' | ')'));
            let (value, after) = rest.split_at(end.unwrap_or(rest.len()));
            self.rest = after;
            return Ok(value.to_owned());
        };
        let mut value = String::new();
        let mut letters = rest.char_indices().skip(1);
        while let Some((at, letter)) = letters.next() {
            match letter {
                '\\' => value.extend(letters.next().map(|(_, escaped)| escaped)),
                letter if letter == quote => {
                    self.rest = &rest[at + 1..];
                    return Ok(value);
                }
                letter => value.push(letter),
            }
        }
        Err("a text has no closing quote".to_owned())
    }
}

/// Whether a character can appear in a field name.
fn is_in_word(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '_' | '-' | '.' | '@')
}

/// Returns the start of `text`, for use in error messages.
fn shown(text: &str) -> String {
    match text {
        "" => "the end".to_owned(),
        text => format!("\"{}\"", text.chars().take(20).collect::<String>()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn filters_choose_messages() {
        let backup = json!({
            "name": "projects/p/instances/i/backups/Howl", "state": "READY", "sizeBytes": "1200",
            "createTime": "2030-01-02T03:04:05.500Z", "done": false, "schedules": [],
            "metadata": {"@type": "type.googleapis.com/a.CreateBackupMetadata", "database": "prod"},
            "labels": {"a_b": "1", "ab": "2", "c-d": "3"},
        });
        for (filter, is_wanted) in [
            ("", true),
            ("name:howl", true),
            ("name=howl", false),
            ("state:READY size_bytes > 900", true),
            ("size_bytes<=1199", false),
            ("create_time > \"2030-01-02T03:04:05Z\"", true),
            ("create_time < 2030-01-02T03:04:06Z", true),
            ("(metadata.@type:CreateBackupMetadata) AND (metadata.database:prod)", true),
            ("metadata.@type=type.googleapis.com/a.CreateBackupMetadata", true),
            ("done:true OR error:*", false),
            ("NOT error:* AND done:false", true),
            ("name:x AND name:howl OR state:READY", false),
            ("(name:x AND name:howl) OR state:READY", true),
            ("name != 'it\\'s'", true),
            ("unknown:x", false),
            ("labels.a_b:1 labels.ab:2 labels.c-d:*", true),
        ] {
            let parsed = Filter::parse(filter).expect(filter);
            assert_eq!(parsed.fits(&backup), is_wanted, "{filter}");
        }
    }

    #[test]
    fn other_texts_are_refused() {
        let deep = format!("{}a:1{}", "(".repeat(100), ")".repeat(100));
        for wrong in
            ["name", ":x", "-a:1", "(a:1", "a:1)", "a:1 AND", "a:1 OR", "a:\"x", "NOT", &deep]
        {
            let error = Filter::parse(wrong).expect_err(wrong);
            assert_eq!(error.code(), tonic::Code::InvalidArgument);
            assert!(error.message().starts_with("Invalid filter: "), "{error}");
        }
    }
}

//! Prints names, types and strings for statements. All code that builds SQL uses these functions.
//!
//! Their texts also survive a script, whose line ends can change, and in which `:{name}` is a
//! variable.

use super::names::is_reserved;
use super::postgres::{quote_ident, type_text};
use super::{Column, Dialect};
use crate::plants;
use proto::plant::has_fault;

impl Dialect {
    /// One name, which may have any characters.
    pub fn name(self, name: &str) -> String {
        let is_word = || {
            name.starts_with(|char: char| !char.is_ascii_digit())
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        };
        match self {
            Dialect::Postgres if has_fault(plants::FOREIGN_NAMES) => Dialect::GoogleSql.name(name),
            Dialect::Postgres => quote_ident(name),
            Dialect::GoogleSql if is_word() && !is_reserved(name) => name.to_owned(),
            Dialect::GoogleSql => escaped(name.chars(), '`', "\\`", char::is_control),
        }
    }

    /// A name of the catalog, in which a dot follows the schema.
    pub fn quoted(self, name: &str) -> String {
        Vec::from_iter(name.split('.').map(|part| self.name(part))).join(".")
    }

    /// The literal of a string.
    pub fn string(self, text: &str) -> String {
        let is_special = |char: char| char == '\\' || char.is_ascii_control();
        match self {
            Dialect::GoogleSql => escaped(text.chars(), '\'', "\\'", char::is_control),
            Dialect::Postgres if has_fault(plants::FOREIGN_STRINGS) => {
                Dialect::GoogleSql.string(text)
            }
            Dialect::Postgres if text.contains(is_special) || text.contains(":{") => {
                format!("E{}", escaped(text.chars(), '\'', "''", is_special))
            }
            Dialect::Postgres => escaped(text.chars(), '\'', "''", is_special),
        }
    }

    /// The literal of bytes.
    pub fn bytes(self, bytes: &[u8]) -> String {
        let chars = bytes.iter().copied().map(char::from);
        match self {
            Dialect::GoogleSql => {
                format!("b{}", escaped(chars, '\'', "\\'", |char| !matches!(char, ' '..='~')))
            }
            Dialect::Postgres => self.string(&format!("\\x{}", hex::encode(bytes))),
        }
    }

    /// The type of a column.
    pub fn type_of(self, column: &Column) -> String {
        match self {
            Dialect::GoogleSql => column.declared_type(),
            Dialect::Postgres if column.commit_timestamp => "spanner.commit_timestamp".to_owned(),
            Dialect::Postgres if column.is_tokenlist() => "spanner.tokenlist".to_owned(),
            Dialect::Postgres => type_text(column.data_type, column.declared),
        }
    }
}

/// Encloses a text in `quote`, which is written as `inner` inside it.
fn escaped(
    chars: impl Iterator<Item = char>,
    quote: char,
    inner: &str,
    needs_code: impl Fn(char) -> bool,
) -> String {
    let mut text = String::from(quote);
    for char in chars {
        match char {
            '\\' => text.push_str("\\\\"),
            '\n' => text.push_str("\\n"),
            '\r' => text.push_str("\\r"),
            '\t' => text.push_str("\\t"),
            '{' if text.ends_with(':') => text.push_str("\\x7b"),
            _ if char == quote => text.push_str(inner),
            _ if needs_code(char) => text.push_str(&format!("\\x{:02x}", u32::from(char))),
            _ => text.push(char),
        }
    }
    text.push(quote);
    text
}

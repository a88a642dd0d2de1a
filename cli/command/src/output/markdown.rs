//! Prints results as Markdown tables.

use super::{Heading, escape};
use sql::Value;
use std::io::{self, Write};

/// Prints the column names, and the line that aligns the columns.
pub fn write_header(out: &mut dyn Write, headings: &[Heading]) -> io::Result<()> {
    write_line(out, headings.iter().map(|heading| cell(&heading.name)))?;
    let rule = |heading: &Heading| if heading.is_number() { "--:" } else { "---" };
    write_line(out, headings.iter().map(|heading| rule(heading).to_owned()))
}

/// Prints a row. `null` is the text for NULL.
pub fn write_row(out: &mut dyn Write, row: &[Value], null: &str) -> io::Result<()> {
    let text = |value: &Value| if value.is_null() { null.to_owned() } else { value.to_string() };
    write_line(out, row.iter().map(|value| cell(&text(value))))
}

fn write_line(out: &mut dyn Write, cells: impl Iterator<Item = String>) -> io::Result<()> {
    for cell in cells {
        write!(out, "| {cell} ")?;
    }
    writeln!(out, "|")
}

/// Escapes text so that a renderer shows it as it is: within its cell, and without links, images,
/// HTML or emphasis.
fn cell(text: &str) -> String {
    text.lines().map(|line| escape_markup(&escape(line))).collect::<Vec<_>>().join("<br>")
}

fn escape_markup(line: &str) -> String {
    let mut escaped = String::with_capacity(line.len());
    for (at, c) in line.char_indices() {
        let before = &line[..at];
        let after = &line[at + c.len_utf8()..];
        match c {
            '<' => escaped.push_str("&lt;"),
            '&' => escaped.push_str("&amp;"),
            _ if is_markup(before, c, after) => escaped.extend(['\\', c]),
            _ => escaped.push(c),
        }
    }
    escaped
}

/// Whether a character has a meaning between the texts `before` and `after`.
fn is_markup(before: &str, c: char, after: &str) -> bool {
    match c {
        '\\' | '|' | '[' | ']' | '`' | '*' | '~' => true,
        '_' => {
            !(before.ends_with(char::is_alphanumeric) && after.starts_with(char::is_alphanumeric))
        }
        // Many renderers make links of bare addresses.
        ':' => after.starts_with("//"),
        '.' => {
            before.as_bytes().last_chunk::<3>().is_some_and(|end| end.eq_ignore_ascii_case(b"www"))
        }
        '@' => !before.is_empty(),
        _ => false,
    }
}

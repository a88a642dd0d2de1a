//! Prints each row as a record with a line for each column.

use super::{Heading, escape};
use sql::Value;
use std::io::{self, Write};
use unicode_width::UnicodeWidthStr;

/// Prints a row. `number` is its position in the result, starting at 1. `null` is the string shown
/// for NULL.
///
/// Line breaks in a value are kept, so that documents and CREATE statements stay readable.
pub fn write_row(
    out: &mut dyn Write,
    headings: &[Heading],
    row: &[Value],
    number: u64,
    null: &str,
) -> io::Result<()> {
    let names: Vec<String> =
        headings.iter().map(|heading| escape(&heading.name).into_owned()).collect();
    let width = names.iter().map(|name| name.width()).max().unwrap_or(0);
    writeln!(out, "{:-<1$}", format!("-[ {number} ]"), width + 16)?;
    for (name, value) in names.iter().zip(row) {
        let text = if value.is_null() { null.to_owned() } else { value.to_string() };
        let mut name = &name[..];
        for line in text.split('\n') {
            let blanks = " ".repeat(width - name.width());
            writeln!(out, "{}", format!("{name}{blanks} | {}", escape(line)).trim_end())?;
            name = "";
        }
    }
    Ok(())
}

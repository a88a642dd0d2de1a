//! Prints rows as `INSERT` statements.

use super::Heading;
use sql::catalog::quoted_name;
use sql::{Literal, Value};
use std::borrow::Cow;
use std::fmt::{Display, Write as _};
use std::io::{self, Write};

/// Maximum number of rows per statement. Each statement is one transaction.
const ROWS_MAX: usize = 1_000;
/// Once a statement is this many bytes long, no more rows are added to it.
const BYTES_MAX: usize = 1 << 20;

/// Collects rows into statements.
pub struct Inserts {
    /// The beginning of each statement.
    head: String,
    /// The statement built so far. Empty between statements.
    text: String,
    rows: usize,
}

/// Quotes a name if necessary. A query's column names can be arbitrary strings.
fn name_of(name: &str) -> Cow<'_, str> {
    let is_plain = name.chars().all(|c| c.is_alphanumeric() || c == '_' || c == '.');
    if is_plain { quoted_name(name) } else { format!("`{}`", name.replace('`', "\\`")).into() }
}

impl Inserts {
    /// Creates a writer that produces INSERT statements for the given table and columns.
    pub fn new(table: &str, headings: &[Heading]) -> Inserts {
        let names = headings.iter().map(|heading| name_of(&heading.name));
        let names = names.collect::<Vec<_>>().join(", ");
        let head = format!("INSERT INTO {} ({names}) VALUES", name_of(table));
        Inserts::after(head)
    }

    /// Creates a writer whose statements begin with `head`, which ends with `VALUES`.
    pub fn after(head: String) -> Inserts {
        Inserts { head, text: String::new(), rows: 0 }
    }

    /// Adds a row, and prints the statement if it is complete.
    ///
    /// # Errors
    /// The output cannot be written.
    pub fn row(&mut self, out: &mut dyn Write, row: &[Value]) -> io::Result<()> {
        self.literals(out, row.iter().map(Literal))
    }

    /// Like [`row`](Self::row), for the literals of any dialect.
    ///
    /// # Errors
    /// The output cannot be written.
    pub fn literals(
        &mut self,
        out: &mut dyn Write,
        row: impl IntoIterator<Item = impl Display>,
    ) -> io::Result<()> {
        self.text.push_str(if self.rows == 0 { &self.head } else { "," });
        let mut before = "\n  (";
        for value in row {
            write!(self.text, "{before}{value}").expect("a string takes everything");
            before = ", ";
        }
        self.text.push(')');
        self.rows += 1;
        let is_complete = self.rows == ROWS_MAX || self.text.len() >= BYTES_MAX;
        if is_complete { self.end(out) } else { Ok(()) }
    }

    /// Prints the current statement, if it has rows.
    ///
    /// # Errors
    /// The output cannot be written.
    pub fn end(&mut self, out: &mut dyn Write) -> io::Result<()> {
        if self.rows > 0 {
            self.text.push_str(";\n");
            out.write_all(self.text.as_bytes())?;
            self.text.clear();
            self.rows = 0;
        }
        Ok(())
    }
}

//! Prints rows as `INSERT` statements.

use super::{Heading, Style};
use sql::catalog::Dialect;
use sql::{Field, Value, literal};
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
    dialect: Dialect,
    fields: Vec<Field>,
}

impl Inserts {
    /// Creates a writer that produces INSERT statements for the given table and columns.
    pub fn new(style: &Style, headings: &[Heading]) -> Inserts {
        let dialect = style.dialect.unwrap_or_default();
        let names =
            Vec::from_iter(headings.iter().map(|heading| dialect.name(&heading.name))).join(", ");
        let overrides = style.keeps_identities && dialect == Dialect::Postgres;
        let overriding = if overrides { " OVERRIDING SYSTEM VALUE" } else { "" };
        let head =
            format!("INSERT INTO {} ({names}){overriding} VALUES", dialect.quoted(&style.table));
        let field =
            |of: &Heading| Field { declared: of.declared, ..Field::new(&of.name, of.data_type) };
        Inserts {
            head,
            text: String::new(),
            rows: 0,
            dialect,
            fields: headings.iter().map(field).collect(),
        }
    }

    /// Adds a row, and prints the statement if it is complete.
    ///
    /// # Errors
    /// The output cannot be written.
    pub fn row(&mut self, out: &mut dyn Write, row: &[Value]) -> io::Result<()> {
        self.text.push_str(if self.rows == 0 { &self.head } else { "," });
        let mut before = "\n  (";
        for (value, field) in row.iter().zip(&self.fields) {
            let unfit = |error: sql::Error| {
                io::Error::other(format!("column `{}`: {}", field.name, error.message()))
            };
            self.text.extend([before, &literal(self.dialect, value, field).map_err(unfit)?]);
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

//! The cells of a row, as a file spells them.

use std::ops::Range;

/// What a file says about the type of a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// `null` in JSON or Parquet.
    Null,
    /// An unquoted cell, or a text in a workbook.
    Bare,
    /// A quoted cell.
    Quoted,
    /// A number or a boolean of a format with types. A point in it is always the decimal point.
    Word,
    /// A decimal or a NaN in Parquet. Unlike those of a float, all its digits are exact.
    Decimal,
    /// A string in JSON or Parquet, or a text in a workbook that a number would change.
    Text,
    /// The source text of a JSON array or object.
    Nested,
    /// Bytes in Parquet, as a SQL literal.
    Bytes,
}

/// A cell in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cell<'c> {
    pub kind: Kind,
    pub text: &'c str,
}

impl Cell<'_> {
    /// Whether the cell is unquoted and has only white space.
    pub fn is_blank(self) -> bool {
        self.kind == Kind::Bare && self.text.trim().is_empty()
    }
}

/// The cells of a row, in one allocation.
#[derive(Clone, Debug, Default)]
pub struct Cells {
    pub text: String,
    /// The range of each cell in `text`.
    pub spans: Vec<(Range<usize>, Kind)>,
}

impl Cells {
    pub fn push(&mut self, kind: Kind, text: &str) {
        let start = self.text.len();
        self.text.push_str(text);
        self.spans.push((start..self.text.len(), kind));
    }

    pub fn iter(&self) -> impl ExactSizeIterator<Item = Cell<'_>> + Clone {
        self.spans.iter().map(|(range, kind)| Cell { kind: *kind, text: &self.text[range.clone()] })
    }

    pub fn texts(&self) -> Vec<String> {
        self.iter().map(|cell| cell.text.to_owned()).collect()
    }

    /// The number of cells that are not blank.
    pub fn filled(&self) -> usize {
        self.iter().filter(|cell| !cell.is_blank()).count()
    }
}

/// Returns the start of a cell, for use in messages.
pub fn shortened(text: &str) -> String {
    match text.char_indices().nth(40) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// Returns the option that reads a text as NULL, quoted for a shell.
pub fn null_option(text: &str) -> String {
    format!("--null '{}'", text.replace('\'', "'\\''"))
}

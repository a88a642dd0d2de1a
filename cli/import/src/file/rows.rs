//! The rows of a file in any format, with their cells matched to the table's columns.

use super::cells::{Cell, Cells};
use super::delimited::DelimitedRows;
use super::document::{Content, Document, Reading};
use super::objects::ObjectRows;
use super::source::Progress;
use crate::columns::{Columns, Matched};
use crate::options::Format;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The number of different remarks that are kept.
const REMARKS_MAX: usize = 100;

/// A document, how to read it, and the table that its rows are for.
#[derive(Clone)]
pub struct Input {
    pub document: Document,
    pub format: Format,
    pub columns: Arc<Columns>,
}

/// One reading of an [`Input`].
pub struct Rows {
    reader: Reader,
    omit_lines: Vec<u64>,
    /// The format and the layout, so that the user can notice a wrong guess.
    pub description: String,
    pub progress: Progress,
    pub remarks: Remarks,
}

enum Reader {
    Delimited(Box<DelimitedRows>),
    Objects(Box<ObjectRows>),
}

/// A row as the file spells it.
#[derive(Debug)]
pub struct RawRow {
    /// The line number on which the row starts.
    pub line: u64,
    /// The row's original lines.
    pub raw: String,
    pub cells: Cells,
    pub matched: Arc<Matched>,
}

impl RawRow {
    /// Whether the row has cells, and all are blank.
    pub fn is_blank(&self) -> bool {
        !self.cells.spans.is_empty() && self.cells.iter().all(Cell::is_blank)
    }

    /// The cells that are not skipped, each with the position of its column.
    pub fn cells(&self) -> impl Iterator<Item = (usize, Cell<'_>)> {
        let columns = self.matched.column_indexes.iter();
        columns.zip(self.cells.iter()).filter_map(|(column, cell)| Some(((*column)?, cell)))
    }
}

/// Why a row cannot be read.
#[derive(Debug)]
pub enum ReadError {
    /// The rest of the file cannot be read.
    File(String),
    /// A row is rejected. The rows after it can still be read.
    Row(RejectedRow),
}

/// A rejected row.
#[derive(Clone, Debug)]
pub struct RejectedRow {
    /// The line number on which the row starts.
    pub line: u64,
    /// The row's original lines.
    pub raw: String,
    /// The column with the error, if it is known.
    pub column: Option<String>,
    /// The reason, with a hint.
    pub reason: String,
}

impl RejectedRow {
    /// Describes why the row was rejected, including the file, line and column.
    pub fn describe(&self, file: &str) -> String {
        let column = self.column.as_ref().map_or(String::new(), |name| format!(", column {name}"));
        format!("{file}, line {}{column}: {}", self.line, self.reason)
    }
}

/// What an import has skipped or assumed. Clones share one list.
#[derive(Clone, Debug, Default)]
pub struct Remarks(Arc<Mutex<Vec<Remark>>>);

#[derive(Debug)]
struct Remark {
    text: String,
    first_line: u64,
    repeats: u64,
}

impl Remarks {
    /// Adds a remark, or counts one more line for it.
    pub fn add(&self, text: &str, line: u64) {
        let mut all = self.all();
        match all.iter_mut().find(|remark| remark.text == text) {
            Some(remark) => remark.repeats += 1,
            None => all.push(Remark { text: text.into(), first_line: line, repeats: 0 }),
        }
    }

    /// Adds a remark, unless it has been made.
    pub fn add_once(&self, text: String, line: u64) {
        let mut all = self.all();
        if all.len() < REMARKS_MAX && all.iter().all(|remark| remark.text != text) {
            all.push(Remark { text, first_line: line, repeats: 0 });
        }
    }

    /// Each remark, with its first line.
    pub fn lines(&self) -> Vec<String> {
        let line = |Remark { text, first_line, repeats }: &Remark| match repeats {
            0 => format!("line {first_line}: {text}"),
            _ => format!("line {first_line} and {repeats} more: {text}"),
        };
        self.all().iter().map(line).collect()
    }

    fn all(&self) -> MutexGuard<'_, Vec<Remark>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Input {
    /// Checks that no later sheet of a workbook has rows for the same table. `format` is the user's.
    ///
    /// # Errors
    /// A sheet has only columns of the table, or has all that this one has.
    pub fn check_no_other_sheet(&self, format: &Format) -> Result<(), String> {
        let columns_of = |input: &Input| Some(input.rows().ok()?.next_valid().ok()??.matched);
        let fits = |document: Document| {
            let mut other =
                Input { document, format: format.clone(), columns: self.columns.clone() };
            if columns_of(&other).is_some() {
                return true;
            }
            Arc::make_mut(&mut other.columns).map.push(("*".into(), String::new()));
            columns_of(&other).zip(columns_of(self)).is_some_and(|(wider, first)| {
                first.written.iter().all(|column| wider.written.contains(column))
            })
        };
        self.document.check_no_other_sheet(format, fits)
    }

    /// Reads the document from its beginning.
    ///
    /// # Errors
    /// The file cannot be read, or does not fit the table.
    pub fn rows(&self) -> Result<Rows, String> {
        let Reading { content, progress, mut description } = self.document.read(&self.format)?;
        let is_sheet = matches!(content, Content::Sheet(_));
        let reader = match content {
            Content::Objects(objects) => Reader::Objects(Box::new(ObjectRows::new(objects, self)?)),
            Content::Text(lines) | Content::Sheet(lines) => {
                let rows = DelimitedRows::new(lines, is_sheet, self)?;
                description = rows.describe(&description);
                Reader::Delimited(Box::new(rows))
            }
        };
        Ok(Rows {
            reader,
            omit_lines: self.format.omit_lines.clone(),
            description,
            progress,
            remarks: Remarks::default(),
        })
    }
}

impl Rows {
    /// Returns the next row, or `None` at the end of the file.
    pub fn next(&mut self) -> Result<Option<RawRow>, ReadError> {
        loop {
            let row = match &mut self.reader {
                Reader::Delimited(rows) => rows.next(&self.remarks),
                Reader::Objects(rows) => rows.next(&self.remarks),
            };
            match row {
                Ok(Some(RawRow { line, .. })) | Err(ReadError::Row(RejectedRow { line, .. }))
                    if self.omit_lines.contains(&line) => {}
                other => return other,
            }
        }
    }

    /// Like [`next`](Self::next), but skips rejected rows.
    pub fn next_valid(&mut self) -> Result<Option<RawRow>, String> {
        loop {
            match self.next() {
                Ok(row) => return Ok(row),
                Err(ReadError::Row(_)) => {}
                Err(ReadError::File(reason)) => return Err(reason),
            }
        }
    }

    /// The header's lines.
    pub fn header(&self) -> Option<&str> {
        match &self.reader {
            Reader::Delimited(rows) => rows.layout.header.as_ref().map(|header| &header.raw[..]),
            Reader::Objects(_) => None,
        }
    }

    /// Whether semicolons separate the cells, as they do in countries with a decimal comma.
    pub fn has_semicolons(&self) -> bool {
        matches!(&self.reader, Reader::Delimited(rows) if rows.layout.dialect.delimiter == b';')
    }
}

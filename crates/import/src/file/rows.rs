//! Reads the rows of a CSV or JSON lines file, and matches their cells to the table's columns.

use super::json;
use super::layout::{Layout, recognise};
use super::records::{BadLine, NOT_UTF8, NoRecord, Records};
use super::source::{self, Progress};
use crate::columns::{Columns, Matched};
use crate::options::Format;
use crate::values::cell_parser::Cell;
use meridian_command::input::{Line, Lines, decode};
use std::path::Path;
use std::sync::Arc;

/// An open input file whose column names have been matched to the columns of a table.
pub struct Rows {
    columns: Arc<Columns>,
    source: Source,
    /// The table column for each cell of a row. For JSON lines, this describes the most recently
    /// read object.
    matched: Matched,
    /// The table column index of each cell, leaving out skipped cells.
    column_indexes: Arc<[usize]>,
    /// A description of the layout.
    pub description: String,
    /// The header line.
    pub header: Option<String>,
}

enum Source {
    Csv(Box<Records>),
    /// JSON lines. `names` holds the names in the most recently read object.
    Json {
        lines: Lines,
        names: Option<Vec<String>>,
    },
}

/// The result of [`Rows::step`], which reads the next row.
pub enum Step {
    /// A row. Its cells have been passed to the visitor.
    Row(Origin),
    /// An empty line. Some of its cells may already have been passed to the visitor.
    Blank,
    /// The end of the file.
    End,
}

/// The position of a row in its file.
#[derive(Clone, Debug)]
pub struct Origin {
    /// The line number on which the row starts.
    pub line: u64,
    /// The row's original lines.
    pub raw: String,
    /// The table column index of each cell that was passed to the visitor.
    pub column_indexes: Arc<[usize]>,
    /// Whether the row has a cell that is quoted or not empty.
    pub has_content: bool,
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

/// A callback that receives each cell with the index of its table column. Returning an error
/// rejects the row.
pub type Visit<'v> = &'v mut dyn FnMut(usize, Cell<'_>) -> Result<(), String>;

impl Rows {
    /// Opens a file and matches its column names to the table's columns.
    ///
    /// # Errors
    /// The file cannot be read, is neither CSV nor JSON lines, or does not fit the table.
    pub fn open(
        path: &Path,
        format: &Format,
        columns: &Arc<Columns>,
    ) -> Result<(Rows, Progress), String> {
        let (source, progress) = source::open(path)?;
        let unreadable = |error: std::io::Error| error.to_string();
        let (text, encoding) = decode(source, format.encoding).map_err(unreadable)?;
        let mut lines = Lines::new(text);
        for _ in 0..format.skip_lines {
            lines.read_line().map_err(unreadable)?;
        }
        let first = lines.read_line().map_err(unreadable)?;
        let ends = first.as_ref().map_or("LF", line_end);
        let start = first.as_ref().map_or("", |line| line.text.trim_start()).to_owned();
        // JSON lines have no header, so the export of an empty table is an empty file.
        let is_empty_export = first.is_none() && is_named_json(path);
        lines.put_back(first.into_iter());
        let mut rows = match start.chars().next() {
            Some('[') => return Err(JSON_LIST.into()),
            Some('{') => Rows::json(lines, &start, columns),
            None if is_empty_export => Rows::json(lines, &start, columns),
            _ => Rows::csv(lines, format, columns)?,
        };
        rows.description = format!("{}, {}, line ends {ends}", rows.description, encoding.name());
        if !rows.matched.unknown.is_empty() {
            let unknown = rows.matched.unknown.join(", ");
            rows.description +=
                &format!("; skipped, because the table has no such column: {unknown}");
        }
        Ok((rows, progress))
    }

    fn csv(mut lines: Lines, format: &Format, columns: &Arc<Columns>) -> Result<Rows, String> {
        let layout: Layout = recognise(&mut lines, format, columns)?;
        let matched = columns.match_names(layout.names.iter().map(String::as_str))?;
        Ok(Rows {
            columns: columns.clone(),
            column_indexes: matched.column_indexes.iter().copied().flatten().collect(),
            matched,
            description: layout.describe(),
            header: layout.header.map(|line| line.text),
            source: Source::Csv(Box::new(Records::new(lines, layout.dialect))),
        })
    }

    fn json(lines: Lines, first: &str, columns: &Arc<Columns>) -> Rows {
        // Match the names of the first object here only to describe the layout. Each object is
        // matched again when its row is read.
        let members = json::members(first).unwrap_or_default();
        let matched = columns.match_names(members.iter().map(|member| &member.name[..]));
        Rows {
            columns: columns.clone(),
            source: Source::Json { lines, names: None },
            matched: matched.unwrap_or_default(),
            column_indexes: Arc::default(),
            description: "JSON lines".into(),
            header: None,
        }
    }

    /// Passes the cells of the next row to `visit`.
    ///
    /// # Errors
    /// The file cannot be read, or the row is rejected.
    pub fn step(&mut self, visit: Visit<'_>) -> Result<Step, ReadError> {
        match &mut self.source {
            Source::Csv(_) => self.csv_step(visit),
            Source::Json { .. } => self.json_step(visit),
        }
    }

    fn csv_step(&mut self, visit: Visit<'_>) -> Result<Step, ReadError> {
        let Source::Csv(records) = &mut self.source else { return Ok(Step::End) };
        let record = match records.next() {
            Ok(Some(record)) => record,
            Ok(None) => return Ok(Step::End),
            Err(NoRecord::File(error)) => return Err(ReadError::File(error.to_string())),
            Err(NoRecord::Line(bad)) => return Err(self.refuse_line(bad)),
        };
        let cells = record.cells();
        let found = cells.len();
        let expected = self.matched.column_indexes.len();
        let mut is_blank = true;
        let mut has_content = false;
        let mut rejection = None;
        for (index, (text, is_quoted)) in cells.enumerate() {
            has_content |= is_quoted || !text.is_empty();
            let is_filled = is_quoted || !text.trim().is_empty();
            is_blank &= !is_filled;
            if index >= expected && is_filled {
                rejection.get_or_insert((None, count(found, expected)));
            }
            let Some(Some(column)) = self.matched.column_indexes.get(index) else { continue };
            let cell = if is_quoted { Cell::Quoted(text) } else { Cell::Bare(text) };
            if rejection.is_none()
                && let Err(reason) = visit(*column, cell)
            {
                rejection = Some((Some(self.columns.targets[*column].name.clone()), reason));
            }
        }
        if found < expected {
            rejection = Some((None, count(found, expected)));
        }
        match rejection {
            // Spreadsheets often end with lines of empty cells. If such a line is not a valid row,
            // skip it instead of rejecting it.
            Some(_) if is_blank => Ok(Step::Blank),
            Some((column, reason)) => Err(ReadError::Row(RejectedRow {
                line: record.line,
                raw: record.raw,
                column,
                reason,
            })),
            None => {
                let column_indexes = self.column_indexes.clone();
                Ok(Step::Row(Origin {
                    line: record.line,
                    raw: record.raw,
                    column_indexes,
                    has_content,
                }))
            }
        }
    }

    fn refuse_line(&self, bad: BadLine) -> ReadError {
        let column = bad.cell.and_then(|cell| *self.matched.column_indexes.get(cell)?);
        let column = column.map(|index| self.columns.targets[index].name.clone());
        ReadError::Row(RejectedRow {
            line: bad.line.number,
            raw: bad.line.text,
            column,
            reason: bad.reason,
        })
    }

    fn json_step(&mut self, visit: Visit<'_>) -> Result<Step, ReadError> {
        let Source::Json { lines, names } = &mut self.source else { return Ok(Step::End) };
        let line = match lines.read_line() {
            Ok(Some(line)) => line,
            Ok(None) => return Ok(Step::End),
            Err(error) => return Err(ReadError::File(error.to_string())),
        };
        if line.content().trim().is_empty() {
            return Ok(Step::Blank);
        }
        let mut read = || {
            if line.is_damaged {
                return Err((None, NOT_UTF8.into()));
            }
            let members = json::members(line.content()).map_err(|reason| (None, reason))?;
            let here = members.iter().map(|member| &member.name[..]);
            let is_known = |names: &Vec<String>| here.clone().eq(names.iter().map(String::as_str));
            if !names.as_ref().is_some_and(is_known) {
                let matched = self.columns.match_names(here.clone());
                self.matched = matched.map_err(|reason| (None, reason))?;
                self.column_indexes =
                    self.matched.column_indexes.iter().copied().flatten().collect();
                *names = Some(here.map(str::to_owned).collect());
            }
            for (member, index) in members.iter().zip(&self.matched.column_indexes) {
                let Some(index) = index else { continue };
                let name = &self.columns.targets[*index].name;
                visit(*index, member.cell()).map_err(|reason| (Some(name.clone()), reason))?;
            }
            Ok(())
        };
        match read() {
            Ok(()) => {
                let column_indexes = self.column_indexes.clone();
                let has_content = true;
                Ok(Step::Row(Origin {
                    line: line.number,
                    raw: line.text,
                    column_indexes,
                    has_content,
                }))
            }
            Err((column, reason)) => Err(ReadError::Row(RejectedRow {
                line: line.number,
                raw: line.text,
                column,
                reason,
            })),
        }
    }
}

const JSON_LIST: &str = "is a JSON array; expected JSON lines, with one object per line\n\
    Hint: jq -c '.[]' FILE > FILE.jsonl";

fn is_named_json(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    ["json", "jsonl", "ndjson"].iter().any(|known| extension.eq_ignore_ascii_case(known))
}

fn count(found: usize, expected: usize) -> String {
    let cells = if found == 1 { "cell" } else { "cells" };
    format!(
        "{found} {cells} where {expected} are expected\nHint: a text with a separator needs quotes"
    )
}

fn line_end(line: &Line) -> &'static str {
    match line.text.as_bytes() {
        [.., b'\r', b'\n'] => "CRLF",
        [.., b'\r'] => "CR",
        _ => "LF",
    }
}

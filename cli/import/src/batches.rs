//! Converts a file's rows to values, and reads them in batches on a separate thread.

use crate::columns::{Columns, Matched};
use crate::encoded::EncodedBatch;
use crate::file::rows::{Input, RawRow, ReadError, RejectedRow, Rows};
use crate::values::parser::CellParser;
use sql::{Row, Value};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use tokio::sync::mpsc;

/// Number of batches to read ahead.
const BATCHES_AHEAD: usize = 2;

pub const ONLY_SEPARATORS: &str = "skipped, because it has only separators";

/// A row from the imported file, converted to the table's column types.
#[derive(Clone, Debug)]
pub struct FileRow {
    /// The line number on which the row starts.
    pub line: u64,
    /// The row's original lines.
    pub raw: String,
    pub matched: Arc<Matched>,
    /// One value for each column in `matched.written`.
    pub values: Row,
    /// `None` if the table supplies a part of the key.
    pub key: Option<Row>,
}

impl FileRow {
    pub fn new(
        line: u64,
        raw: String,
        matched: Arc<Matched>,
        values: Row,
        of: &Columns,
    ) -> FileRow {
        let mut row = FileRow { line, raw, matched, values, key: None };
        let key = of.key.iter().map(|column| row.value(*column).cloned());
        row.key = key.collect();
        row
    }

    /// The value for the column at a position, if the row has one.
    pub fn value(&self, column: usize) -> Option<&Value> {
        let given = self.matched.written.iter().position(|written| *written == column)?;
        Some(&self.values[given])
    }

    pub fn rejected(&self, reason: String) -> RejectedRow {
        RejectedRow { line: self.line, raw: self.raw.clone(), column: None, reason }
    }
}

/// A hash that is equal for values that are the same key.
pub fn hash_of(values: &[Value]) -> u64 {
    let mut hasher = DefaultHasher::new();
    for value in values {
        match value {
            Value::Float64(float) => key_bits(*float).hash(&mut hasher),
            Value::Float32(float) => key_bits(f64::from(*float)).hash(&mut hasher),
            Value::Int64(number) => number.hash(&mut hasher),
            Value::Timestamp(at) => at.hash(&mut hasher),
            Value::Date(days) => days.hash(&mut hasher),
            Value::String(text) => text.hash(&mut hasher),
            other => (other.is_null(), other.to_string()).hash(&mut hasher),
        }
    }
    hasher.finish()
}

/// Both zeros are one key, and so are all NaNs.
fn key_bits(float: f64) -> u64 {
    if float.is_nan() { f64::NAN } else { float + 0.0 }.to_bits()
}

/// Rows to write in one transaction, plus any rejected rows from the same stretch of the file.
#[derive(Debug, Default)]
pub struct Batch {
    /// The rows, in file order unless they are sorted.
    pub rows: Vec<FileRow>,
    /// The rows, if `rows` is empty because they are encoded.
    pub encoded: Option<EncodedBatch>,
    /// Whether all batches of the file are in the order of their keys.
    pub is_sorted: bool,
    /// Rows that do not fit the table.
    pub refused: Vec<RejectedRow>,
}

impl Batch {
    pub fn len(&self) -> usize {
        self.encoded.as_ref().map_or(self.rows.len(), |encoded| encoded.rows.len())
    }
}

/// The batches of a file. An error is the last item.
pub type Batches = mpsc::Receiver<Result<Batch, ReadError>>;

/// Converts a file's cells to rows.
pub struct RowReader {
    pub rows: Rows,
    columns: Arc<Columns>,
    parser: CellParser,
    /// The number of rows so far.
    count: i64,
    /// Whether a row of NULLs or spaces is a row, even for a table with a key.
    keeps_blank_rows: bool,
}

impl RowReader {
    /// # Errors
    /// The file cannot be read, or does not fit the table.
    pub fn new(input: &Input) -> Result<RowReader, String> {
        let columns = input.columns.clone();
        let rows = input.rows()?;
        let parser = CellParser::new(input, rows.remarks.clone());
        Ok(RowReader { rows, columns, parser, count: 0, keeps_blank_rows: input.format.is_named })
    }

    /// Returns the next row, or `None` at the end of the file.
    ///
    /// # Errors
    /// The file cannot be read, or a row does not fit the table.
    pub fn next(&mut self) -> Result<Option<FileRow>, ReadError> {
        while let Some(row) = self.rows.next()? {
            if !row.is_blank() || self.keeps_blank_rows {
                return self.convert(row).map(Some);
            }
            let is_key = |column: &usize| self.columns.targets[*column].in_key;
            if !row.matched.written.iter().any(is_key) {
                self.rows.remarks.add("read as a row, although all its cells are empty", row.line);
                return self.convert(row).map(Some);
            }
            if row.cells.spans.len() > 1 {
                self.rows.remarks.add(ONLY_SEPARATORS, row.line);
            } else if row.cells.iter().any(|cell| !cell.text.is_empty()) {
                self.rows.remarks.add("skipped, because it has only spaces", row.line);
            }
        }
        Ok(None)
    }

    fn convert(&mut self, row: RawRow) -> Result<FileRow, ReadError> {
        self.count += 1;
        let mut values = Row::with_capacity(row.matched.written.len());
        let read = row.cells().try_for_each(|(column, cell)| {
            values.push(self.parser.read(cell, column).map_err(|reason| (column, reason))?);
            Ok::<(), (usize, String)>(())
        });
        let RawRow { line, raw, matched, .. } = row;
        if let Err((column, reason)) = read {
            let column = Some(self.columns.targets[column].name.clone());
            return Err(ReadError::Row(RejectedRow { line, raw, column, reason }));
        }
        values.resize(matched.written.len(), Value::Int64(self.count));
        Ok(FileRow::new(line, raw, matched, values, &self.columns))
    }

    /// Reads the file on a separate thread, a few batches ahead. With `collect_rejected`, batches
    /// include the rejected rows. Without it, reading stops at the first rejected row, and no row
    /// in that batch is written.
    pub fn read_ahead(mut self, rows_max: usize, collect_rejected: bool) -> Batches {
        let (sender, batches) = mpsc::channel(BATCHES_AHEAD);
        std::thread::spawn(move || {
            let mut batch = Batch::default();
            loop {
                match self.next() {
                    Ok(Some(row)) => batch.rows.push(row),
                    Ok(None) => break,
                    Err(ReadError::Row(rejected)) if collect_rejected => {
                        batch.refused.push(rejected)
                    }
                    Err(error) => return drop(sender.blocking_send(Err(error))),
                }
                if batch.rows.len().max(batch.refused.len()) >= rows_max
                    && sender.blocking_send(Ok(std::mem::take(&mut batch))).is_err()
                {
                    return;
                }
            }
            drop(sender.blocking_send(Ok(batch)));
        });
        batches
    }
}

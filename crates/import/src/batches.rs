//! Reads a file's rows in batches, on a separate thread.

use super::columns::Columns;
use super::options::{BytesForm, ValueFormat};
use super::separators::Separators;
use crate::file::rows::{Origin, ReadError, RejectedRow, Rows, Step};
use crate::values::cell_parser::{Cell, CellParser};
use sql::{Row, Value};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use tokio::sync::mpsc;

/// Number of batches to read ahead.
const BATCHES_AHEAD: usize = 2;

/// A row from the imported file, converted to the table's column types.
#[derive(Clone, Debug)]
pub struct FileRow {
    /// The row's position in the file.
    pub origin: Origin,
    /// One value for each column in `origin.places`.
    pub values: Row,
    /// The row's primary key.
    pub key: Row,
    /// A hash of the key.
    pub key_hash: u64,
}

impl FileRow {
    fn new(origin: Origin, values: Row, columns: &Columns) -> FileRow {
        let value = |index: &usize| {
            let given = origin.column_indexes.iter().position(|column| column == index);
            given.map_or(Value::Null, |given| values[given].clone())
        };
        let key: Row = columns.key.iter().map(value).collect();
        let mut hasher = DefaultHasher::new();
        for value in &key {
            match value {
                // Positive and negative zero are the same key, so they need the same hash.
                Value::Float64(float) => (float + 0.0).to_bits().hash(&mut hasher),
                Value::Float32(float) => (float + 0.0).to_bits().hash(&mut hasher),
                Value::Int64(number) => number.hash(&mut hasher),
                Value::String(text) => text.hash(&mut hasher),
                other => other.to_string().hash(&mut hasher),
            }
        }
        FileRow { origin, values, key, key_hash: hasher.finish() }
    }
}

/// Rows to write in one transaction, plus any rejected rows from the same stretch of the file.
#[derive(Debug, Default)]
pub struct Batch {
    /// The rows, in file order.
    pub rows: Vec<FileRow>,
    /// Rows that do not fit the table.
    pub refused: Vec<RejectedRow>,
}

/// Converts a file's cells to rows.
pub struct RowReader {
    rows: Rows,
    columns: Arc<Columns>,
    parser: CellParser,
    bytes: Vec<BytesForm>,
    separators: Separators,
}

impl RowReader {
    /// Creates a reader. `bytes` gives each column's notation, and is used only for BYTES columns.
    pub fn new(
        rows: Rows,
        columns: Arc<Columns>,
        value_format: &ValueFormat,
        bytes: Vec<BytesForm>,
        separators: Separators,
    ) -> RowReader {
        RowReader { rows, columns, parser: CellParser::new(value_format), bytes, separators }
    }

    /// Returns the next row, or `None` at the end of the file.
    ///
    /// # Errors
    /// The file cannot be read, or a row does not fit the table.
    pub fn next(&mut self) -> Result<Option<FileRow>, ReadError> {
        loop {
            let mut values = Vec::with_capacity(self.columns.targets.len());
            let mut visit = |index: usize, cell: Cell<'_>| {
                let column = &self.columns.targets[index];
                let value = self.parser.read(cell, column, self.bytes[index])?;
                if !value.is_null() {
                    self.separators.check(index, cell)?;
                }
                values.push(value);
                Ok(())
            };
            match self.rows.step(&mut visit)? {
                Step::Row(origin) if origin.has_content || values.iter().all(Value::is_null) => {
                    return Ok(Some(FileRow::new(origin, values, &self.columns)));
                }
                Step::Row(_) | Step::Blank => {}
                Step::End => return Ok(None),
            }
        }
    }

    /// Reads the file on a separate thread, a few batches ahead. With `collect_rejected`, batches
    /// include the rejected rows. Without it, reading stops at the first rejected row, and no row
    /// in that batch is written.
    pub fn read_ahead(
        mut self,
        rows_max: usize,
        collect_rejected: bool,
    ) -> mpsc::Receiver<Result<Batch, ReadError>> {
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

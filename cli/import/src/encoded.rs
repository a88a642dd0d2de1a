//! Rows that are encoded before they are sorted. Only an error or a repeated key decodes them.

use crate::batches::FileRow;
use crate::columns::{Columns, Matched};
use sql::catalog::Table;
use sql::{EncodedRow, RowEncoder};
use sql::{Error, Row, Value};
use std::sync::Arc;

/// Encodes the whole rows of one table.
#[derive(Clone, Debug)]
pub struct Encoding {
    pub encoder: RowEncoder,
    /// All columns, in the table's order.
    whole: Arc<Matched>,
}

/// Rows in the order of their keys. No other line of the file has one of these keys.
#[derive(Debug)]
pub struct EncodedBatch {
    pub encoding: Encoding,
    pub rows: Vec<EncodedRow>,
    pub lines: Vec<u64>,
}

impl Encoding {
    pub fn new(table: &Arc<Table>, columns: &Columns) -> Option<Encoding> {
        let encoder =
            RowEncoder::new(table).filter(|_| table.columns().len() == columns.targets.len())?;
        let whole = Matched { written: (0..columns.targets.len()).collect(), ..Matched::default() };
        Some(Encoding { encoder, whole: Arc::new(whole) })
    }

    /// Returns `None` if the writer must see the row's values. They may have changed their order.
    pub fn encode(&self, row: &mut FileRow) -> Option<EncodedRow> {
        if row.values.len() != self.whole.written.len() {
            return None;
        }
        if row.matched.written != self.whole.written {
            let mut ordered = Row::from_iter(row.values.iter().map(|_| Value::Null));
            for (column, value) in row.matched.written.iter().zip(&mut row.values) {
                std::mem::swap(&mut ordered[*column], value);
            }
            (row.values, row.matched) = (ordered, self.whole.clone());
        }
        self.encoder.encode(&row.values)
    }

    pub fn decode(
        &self,
        line: u64,
        (key, value): &EncodedRow,
        columns: &Columns,
    ) -> Result<FileRow, Error> {
        let values = self.encoder.decode(key, value)?;
        Ok(FileRow::new(line, String::new(), self.whole.clone(), values, columns))
    }
}

impl EncodedBatch {
    pub fn decode(&self, columns: &Columns) -> Result<Vec<FileRow>, Error> {
        let rows = self.lines.iter().zip(&self.rows);
        rows.map(|(line, row)| self.encoding.decode(*line, row, columns)).collect()
    }
}

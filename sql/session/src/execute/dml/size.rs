//! Refuses a change as soon as the rows found for it cannot fit into one commit.
//!
//! A change finds all its rows before it writes the first. The row writer knows their exact size,
//! but by then they could have filled the memory. This module adds up a lower bound instead.

use tables::Result;
use tables::catalog::Table;
use tables::{Error, ErrorKind, Row, Type, Value};
use txn::client::COMMIT_BYTES_MAX;

/// The size of the table id, which every key contains.
const TABLE_ID_BYTES: usize = 4;

/// A lower bound on the writes for the rows that a query has returned so far. The default counts
/// nothing, and serves statements that may not write every row.
#[derive(Default)]
pub(super) struct Written {
    /// The position in a returned row, and the column type, of each value that will be stored.
    stored: Vec<(usize, Type)>,
    bytes: usize,
}

impl Written {
    /// Each pair has a position in a returned row, and the column of `table` that stores the value.
    pub(super) fn of(table: &Table, pairs: impl Iterator<Item = (usize, usize)>) -> Written {
        let columns = pairs.map(|(index, column)| (index, &table.columns()[column]));
        // Not every generated column is stored, and the writer computes new values for the others.
        let stored = columns.filter(|(_, column)| column.generated.is_none());
        let stored = stored.map(|(index, column)| (index, column.data_type)).collect();
        Written { stored, bytes: 0 }
    }

    /// Counts a row.
    ///
    /// # Errors
    /// `Limit` if the rows exceed the limit of a commit.
    pub(super) fn add(&mut self, row: &Row) -> Result<()> {
        if self.stored.is_empty() {
            return Ok(());
        }
        let size = |(index, of): &(usize, Type)| Some(least_bytes(row.get(*index)?, of));
        self.bytes += TABLE_ID_BYTES + self.stored.iter().filter_map(size).sum::<usize>();
        if self.bytes <= COMMIT_BYTES_MAX {
            return Ok(());
        }
        let message = format!(
            "the statement writes more than {COMMIT_BYTES_MAX} bytes, the limit of one commit"
        );
        Err(Error::new(ErrorKind::Limit, message).with_hint("change fewer rows in one transaction"))
    }
}

/// A lower bound on the stored size of a value that has not been converted to its column's type.
fn least_bytes(value: &Value, column: &Type) -> usize {
    match (value, column) {
        (Value::Null, _) => 0,
        (Value::String(text), Type::String(_) | Type::Bytes(_)) | (Value::Json(text), _) => {
            text.len()
        }
        (Value::Bytes(bytes), _) => bytes.len(),
        (Value::Array(elements), Type::Array(of)) => {
            let of = Type::from(*of);
            elements.iter().map(|element| least_bytes(element, &of).max(1)).sum()
        }
        (_, Type::Int64 | Type::Float64 | Type::Numeric | Type::Timestamp | Type::Uuid) => 8,
        _ => 1,
    }
}

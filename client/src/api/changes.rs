//! The records of change streams as typed rows.

use super::sealed::Sealed;
use crate::rows::records;
use crate::{ChangeKind, Error, ErrorKind, FromRow, RowChange, Value};

/// Reads a [`RowChange`] as types of the program.
///
/// A row has the key, and then the values that the stream's `value_capture_type` keeps. By default,
/// an update has only its assigned columns. So use structs, which find columns by name. A missing
/// column is an error, unless its field has `#[row(default)]`. Such a default means "unchanged", so
/// do not store it. With `value_capture_type = 'NEW_ROW'`, every new row has all watched columns.
pub trait ChangedRows: Sealed {
    /// Returns the primary key.
    fn key_as<T: FromRow>(&self) -> Result<T, Error>;

    /// Returns the row after the change, or `None` for a deletion.
    fn new_row<T: FromRow>(&self) -> Result<Option<T>, Error>;

    /// Returns the row before the change, or `None` for an insert.
    fn old_row<T: FromRow>(&self) -> Result<Option<T>, Error>;
}

impl ChangedRows for RowChange<'_> {
    fn key_as<T: FromRow>(&self) -> Result<T, Error> {
        convert(self.table(), self.key())
    }

    fn new_row<T: FromRow>(&self) -> Result<Option<T>, Error> {
        let row = || convert(self.table(), self.key().chain(self.new_values()));
        (self.kind() != ChangeKind::Delete).then(row).transpose().map_err(with_capture_hint)
    }

    fn old_row<T: FromRow>(&self) -> Result<Option<T>, Error> {
        let row = || convert(self.table(), self.key().chain(self.old_values()));
        (self.kind() != ChangeKind::Insert).then(row).transpose().map_err(with_capture_hint)
    }
}

fn convert<'b, T: FromRow>(
    table: &str,
    cells: impl Iterator<Item = (&'b str, &'b Value)>,
) -> Result<T, Error> {
    let (names, values): (Vec<String>, Vec<Value>) =
        cells.map(|(name, value)| (name.to_owned(), value.clone())).unzip();
    T::from_row(&records(names.iter(), vec![values])[0])
        .map_err(|error| error.within(format!("a change of `{table}`")).with_table(table))
}

fn with_capture_hint(error: Error) -> Error {
    if error.kind() != ErrorKind::UnknownColumn {
        return error;
    }
    error.with_hint(
        "an update has only its assigned columns; with value_capture_type = 'NEW_ROW' in the \
         stream's options, its new row has all watched columns",
    )
}

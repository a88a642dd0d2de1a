//! Typed rows, which convert query results to Rust types.
//!
//! - [`Record`] is a row with its column names. [`Record::get`] reads a value.
//! - [`FromRow`] reads a whole row, either as a struct with `#[derive(FromRow)]` or as a tuple.
//! - [`Record::deserialize`] reads a row as any type that `serde` can deserialize.
//! - [`ToRow`] writes a struct as a row.

mod deserializer;
mod timestamp;
mod to_row;
mod value;

use bigdecimal::BigDecimal;
use chrono::{DateTime, Utc};
use serde::de::DeserializeOwned;
use sql::{Error, ErrorKind, Value};
use std::sync::Arc;
pub use timestamp::NanoTimestamp;
pub use to_row::ToRow;
pub use value::{ArrayElement, FromValue, ToValue};

/// A result row with its column names.
#[derive(Clone, Debug)]
pub struct Record {
    columns: Arc<[String]>,
    values: Vec<Value>,
}

/// Gives rows the names of their columns.
pub(crate) fn records<'n>(
    names: impl Iterator<Item = &'n String>,
    rows: Vec<Vec<Value>>,
) -> Vec<Record> {
    let columns: Arc<[String]> = names.cloned().collect();
    rows.into_iter().map(|values| Record { columns: columns.clone(), values }).collect()
}

/// Identifies a column in a [`Record`], by case-insensitive name or by zero-based position.
pub trait ColumnIndex: Copy {
    /// Returns the column's position, or `None` if there is no such column.
    ///
    /// # Errors
    /// `UnknownColumn` if several columns have this name.
    fn position(self, columns: &[String]) -> Result<Option<usize>, Error>;
    /// Describes the column for error messages.
    fn describe(self) -> String;
}

impl ColumnIndex for &str {
    fn position(self, columns: &[String]) -> Result<Option<usize>, Error> {
        let has_name = |column: &String| column.eq_ignore_ascii_case(self);
        let first = columns.iter().position(has_name);
        if first != columns.iter().rposition(has_name) {
            let message = format!("two columns are named `{self}`");
            return Err(
                Error::new(ErrorKind::UnknownColumn, message).with_hint("rename one with AS")
            );
        }
        Ok(first)
    }

    fn describe(self) -> String {
        format!("column `{self}`")
    }
}

impl ColumnIndex for usize {
    fn position(self, columns: &[String]) -> Result<Option<usize>, Error> {
        Ok((self < columns.len()).then_some(self))
    }

    fn describe(self) -> String {
        format!("column {self}")
    }
}

impl Record {
    /// Reads the value of a column.
    ///
    /// # Errors
    /// `UnknownColumn` if no column or several columns have the name. `Type` if the value is NULL or
    /// does not fit the type.
    pub fn get<T: FromValue>(&self, column: impl ColumnIndex) -> Result<T, Error> {
        let position = column.position(&self.columns)?.ok_or_else(|| {
            let message = format!("the result has no {}", column.describe());
            let known = format!("its columns are {}", self.columns.join(", "));
            Error::new(ErrorKind::UnknownColumn, message).with_hint(known)
        })?;
        let value = &self.values[position];
        T::from_value(value).ok_or_else(|| {
            let column = column.describe();
            let expected = std::any::type_name::<T>();
            match value.type_of() {
                None => Error::new(ErrorKind::Type, format!("{column} is NULL"))
                    .with_hint(format!("read it as Option<{expected}>")),
                Some(found) => {
                    let message =
                        format!("{column} has a value of type {found} that is no {expected}");
                    Error::new(ErrorKind::Type, message)
                }
            }
        })
    }

    /// Reads a column of type `ARRAY<STRUCT>`. Each STRUCT becomes a row, with one column per
    /// field. `#[derive(FromRow)]` uses this method for fields marked `#[row(rows)]`.
    ///
    /// # Errors
    /// The same as for [`get`](Self::get) and [`FromRow`].
    pub fn rows<T: FromRow>(&self, column: impl ColumnIndex) -> Result<Vec<T>, Error> {
        let values = self.get::<Vec<Value>>(column)?;
        let mut columns: Option<Arc<[String]>> = None;
        let row = |value: Value| {
            let Value::Struct(element) = value else {
                let message = format!("an element of {} is no STRUCT", column.describe());
                return Err(Error::new(ErrorKind::Type, message));
            };
            // All STRUCTs in an array have the same fields.
            let names = || element.fields.iter().map(|field| field.name.clone()).collect();
            let columns = columns.get_or_insert_with(names).clone();
            T::from_row(&Record { columns, values: element.values })
        };
        values.into_iter().map(row).collect()
    }

    /// Returns whether the row has this column, even if several columns have the name.
    pub fn has(&self, column: impl ColumnIndex) -> bool {
        !matches!(column.position(&self.columns), Ok(None))
    }

    /// The column names.
    pub fn columns(&self) -> &[String] {
        &self.columns
    }

    /// The values, without their names.
    pub fn into_values(self) -> Vec<Value> {
        self.values
    }

    /// Deserializes the row into a struct or map with `serde`, matching columns by name.
    ///
    /// # Errors
    /// `Type` if a column is missing or a value does not fit.
    pub fn deserialize<T: DeserializeOwned>(&self) -> Result<T, Error> {
        T::deserialize(deserializer::of_record(&self.columns, &self.values))
            .map_err(|error| Error::new(ErrorKind::Type, error.to_string()))
    }
}

/// A type that can be built from a row.
pub trait FromRow: Sized {
    /// Reads a row.
    ///
    /// # Errors
    /// A column is missing, or a value does not fit.
    fn from_row(row: &Record) -> Result<Self, Error>;
}

impl FromRow for Record {
    fn from_row(row: &Record) -> Result<Self, Error> {
        Ok(row.clone())
    }
}

/// Lets a row of one column be read as its value.
macro_rules! single_values {
    ($($type:ty),+) => {$(
        impl FromRow for $type {
            fn from_row(row: &Record) -> Result<Self, Error> {
                row.get(0)
            }
        }
    )+};
}

single_values!(bool, i32, i64, f64, String, NanoTimestamp, DateTime<Utc>, BigDecimal);

macro_rules! tuples {
    ($($name:ident $index:tt),+) => {
        impl<$($name: FromValue),+> FromRow for ($($name,)+) {
            fn from_row(row: &Record) -> Result<Self, Error> {
                Ok(($(row.get::<$name>($index)?,)+))
            }
        }
    };
}

tuples!(A 0);
tuples!(A 0, B 1);
tuples!(A 0, B 1, C 2);
tuples!(A 0, B 1, C 2, D 3);
tuples!(A 0, B 1, C 2, D 3, E 4);
tuples!(A 0, B 1, C 2, D 3, E 4, F 5);
tuples!(A 0, B 1, C 2, D 3, E 4, F 5, G 6);
tuples!(A 0, B 1, C 2, D 3, E 4, F 5, G 6, H 7);

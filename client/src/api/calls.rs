//! Calls that complete [`Queries`] and [`Writes`].

use super::sealed::Sealed;
use crate::target::{key_range, key_values};
use crate::{ColumnIndex, FromRow, FromValue, Record, ToRow, ToValue};
use crate::{Error, Mutation, Params, Pending, Prepared, Queries, Sql, Writes};
use futures::stream::BoxStream;
use std::ops::RangeBounds;

/// The rows of a query, as they arrive. Dropping the stream stops the query.
pub type Rows<T> = BoxStream<'static, Result<T, Error>>;

/// Reads large results, on a database or in a transaction.
pub trait Streams: Queries {
    /// Starts a query, and returns its rows in bounded memory. In a read-write transaction, read
    /// them before it ends. The rows of `THEN RETURN` are all collected first.
    fn query_stream<'a, T: FromRow + Send + 'static>(
        &'a self,
        sql: impl Into<Sql<'a>>,
    ) -> Pending<'a, Rows<T>> {
        Self::call_target(self).stream(sql.into())
    }
}

impl<Q: Queries> Streams for Q {}

/// Changes existing rows, on a database or in a transaction.
pub trait Edits: Writes {
    /// Sets the columns of all rows, or of none. Fails with `NotFound` if a key does not exist.
    fn update<'a>(&'a self, table: &str, rows: impl IntoIterator<Item: ToRow>) -> Pending<'a, ()> {
        Self::call_target(self).mutate(rows.into_iter().map(|row| row.to_update(table)).collect())
    }

    /// Deletes all rows with these primary keys, or none. A key of several columns is a tuple. A
    /// key need not exist.
    fn delete<'a>(
        &'a self,
        table: &'a str,
        keys: impl IntoIterator<Item: ToValue>,
    ) -> Pending<'a, ()> {
        Self::call_target(self).delete(table, keys.into_iter().map(key_values).collect())
    }

    /// Applies all mutations, or none.
    fn mutate<'a>(&'a self, mutations: impl IntoIterator<Item = Mutation>) -> Pending<'a, ()> {
        Self::call_target(self).mutate(mutations.into_iter().collect())
    }

    /// Deletes the rows in a range of primary keys, and returns their number. A bound may have only
    /// the first columns of the key. The range is in key order, also for a `DESC` column.
    fn delete_keys<'a, K: ToValue + Clone>(
        &'a self,
        table: &'a str,
        keys: impl RangeBounds<K>,
    ) -> Pending<'a, u64> {
        Self::call_target(self).delete_keys(table, key_range(keys))
    }
}

impl<W: Writes> Edits for W {}

/// Gives values to a [`Prepared`] statement.
pub trait Bind: Sealed {
    /// Returns a statement that every typed call accepts. Without parameters, pass `&prepared`.
    fn bind(&self, params: Params) -> Sql<'_>;
}

impl Bind for Prepared {
    fn bind(&self, params: Params) -> Sql<'_> {
        Sql::prepared(self, params)
    }
}

/// Reads the columns of a [`Record`].
pub trait Columns: Sealed {
    /// Returns the value of the column with this name or position.
    ///
    /// # Errors
    /// `UnknownColumn`, or `Type` if the value does not fit.
    fn column<T: FromValue>(&self, column: impl ColumnIndex) -> Result<T, Error>;
}

impl Columns for Record {
    fn column<T: FromValue>(&self, column: impl ColumnIndex) -> Result<T, Error> {
        self.get(column)
    }
}

//! Typed calls on a session.

use super::Rows;
use crate::target::{Target, key_range, key_values};
use crate::{FromRow, FromValue, Mutation, Pending, Session, Sql, ToRow, ToValue};
use std::ops::RangeBounds;

/// The calls of [`Queries`](crate::Queries), [`Streams`](super::Streams), [`Writes`](crate::Writes)
/// and [`Edits`](super::Edits), on a [`Session`]. They follow its open transaction and its settings.
pub trait SessionCalls: SessionExecutor {
    /// Returns all rows.
    fn query_all<'a, T: FromRow + Send + 'a>(
        &'a mut self,
        sql: impl Into<Sql<'a>>,
    ) -> Pending<'a, Vec<T>> {
        Self::call_target(self).all(sql.into())
    }

    /// Returns the only row.
    fn query_one<'a, T: FromRow + Send + 'a>(
        &'a mut self,
        sql: impl Into<Sql<'a>>,
    ) -> Pending<'a, T> {
        Self::call_target(self).one(sql.into())
    }

    /// Returns the only row, if there is one.
    fn query_optional<'a, T: FromRow + Send + 'a>(
        &'a mut self,
        sql: impl Into<Sql<'a>>,
    ) -> Pending<'a, Option<T>> {
        Self::call_target(self).optional(sql.into())
    }

    /// Returns the only value.
    fn query_scalar<'a, T: FromValue + Send + 'a>(
        &'a mut self,
        sql: impl Into<Sql<'a>>,
    ) -> Pending<'a, T> {
        Self::call_target(self).scalar(sql.into())
    }

    /// Starts a query, and returns its rows in bounded memory, except those of `THEN RETURN`.
    fn query_stream<'a, T: FromRow + Send + 'static>(
        &'a mut self,
        sql: impl Into<Sql<'a>>,
    ) -> Pending<'a, Rows<T>> {
        Self::call_target(self).stream(sql.into())
    }

    /// Reads the row with a primary key.
    fn get<'a, T: FromRow>(
        &'a mut self,
        table: &'a str,
        key: impl ToValue,
    ) -> Pending<'a, Option<T>> {
        Self::call_target(self).get(table, key_values(key))
    }

    /// Runs a statement of any kind, and returns the number of changed rows.
    fn exec<'a>(&'a mut self, sql: impl Into<Sql<'a>>) -> Pending<'a, u64> {
        Self::call_target(self).exec(sql.into())
    }

    /// Inserts all rows, or none.
    fn insert<'a>(
        &'a mut self,
        table: &str,
        rows: impl IntoIterator<Item: ToRow>,
    ) -> Pending<'a, ()> {
        Self::call_target(self).mutate(rows.into_iter().map(|row| row.to_insert(table)).collect())
    }

    /// Writes all rows, or none, whether their keys exist or not.
    fn upsert<'a>(
        &'a mut self,
        table: &str,
        rows: impl IntoIterator<Item: ToRow>,
    ) -> Pending<'a, ()> {
        Self::call_target(self).mutate(rows.into_iter().map(|row| row.to_upsert(table)).collect())
    }

    /// Sets the columns of all rows, or of none.
    fn update<'a>(
        &'a mut self,
        table: &str,
        rows: impl IntoIterator<Item: ToRow>,
    ) -> Pending<'a, ()> {
        Self::call_target(self).mutate(rows.into_iter().map(|row| row.to_update(table)).collect())
    }

    /// Deletes all rows with these primary keys, or none.
    fn delete<'a>(
        &'a mut self,
        table: &'a str,
        keys: impl IntoIterator<Item: ToValue>,
    ) -> Pending<'a, ()> {
        Self::call_target(self).delete(table, keys.into_iter().map(key_values).collect())
    }

    /// Applies all mutations, or none.
    fn mutate<'a>(&'a mut self, mutations: impl IntoIterator<Item = Mutation>) -> Pending<'a, ()> {
        Self::call_target(self).mutate(mutations.into_iter().collect())
    }

    /// Deletes the rows in a range of primary keys, and returns their number.
    fn delete_keys<'a, K: ToValue + Clone>(
        &'a mut self,
        table: &'a str,
        keys: impl RangeBounds<K>,
    ) -> Pending<'a, u64> {
        Self::call_target(self).delete_keys(table, key_range(keys))
    }
}

impl SessionCalls for Session {}

/// What [`SessionCalls`] needs. Programs cannot name this trait.
pub trait SessionExecutor {
    fn call_target(this: &mut Self) -> Target<'_>;
}

impl SessionExecutor for Session {
    fn call_target(this: &mut Self) -> Target<'_> {
        Target::Session(this)
    }
}

//! Statements and typed rows in one call, on a database or in a transaction.

use crate::rows::{FromRow, FromValue, ToRow, ToValue};
use crate::target::{Bound, Target, key_values};
use futures::future::BoxFuture;
use sql::Parsed;
use sql::{Database, Error, Params, Prepared, ReadOnlyTransaction, Transaction};
use std::borrow::Cow;
use std::sync::Arc;

/// A statement with its parameters. A call that takes one accepts `"SELECT 1"`, a pair such as
/// `("SELECT @a", params! { "a" => 1 })`, or a [prepared statement](crate::api::Bind).
#[derive(Clone, Debug)]
pub struct Sql<'a> {
    source: Source<'a>,
    params: Cow<'a, Params>,
}

#[derive(Clone, Debug)]
enum Source<'a> {
    Text(Cow<'a, str>),
    Prepared(&'a Prepared),
}

impl<'a> Sql<'a> {
    pub(crate) fn prepared(statement: &'a Prepared, params: Params) -> Sql<'a> {
        Sql { source: Source::Prepared(statement), params: Cow::Owned(params) }
    }

    pub(crate) fn bound(
        &self,
        parse: impl FnOnce(&str) -> Result<Arc<Parsed>, Error>,
    ) -> Result<Bound<'_>, Error> {
        match &self.source {
            Source::Text(text) => {
                let parsed = parse(text)?;
                let arguments = parsed.arguments(&self.params)?;
                Ok((parsed, arguments))
            }
            Source::Prepared(statement) => statement.with_arguments(&self.params),
        }
    }
}

impl<'a> From<&'a Prepared> for Sql<'a> {
    fn from(statement: &'a Prepared) -> Sql<'a> {
        Sql::prepared(statement, Params::new())
    }
}

macro_rules! from_texts {
    ($($text:ty),+) => {$(
        impl<'a> From<$text> for Sql<'a> {
            fn from(text: $text) -> Sql<'a> {
                (text, Params::new()).into()
            }
        }
    )+};
}

from_texts!(&'a str, &'a String, String);

impl<'a, S: Into<Cow<'a, str>>> From<(S, Params)> for Sql<'a> {
    fn from((text, params): (S, Params)) -> Sql<'a> {
        Sql { source: Source::Text(text.into()), params: Cow::Owned(params) }
    }
}

impl<'a, S: Into<Cow<'a, str>>> From<(S, &'a Params)> for Sql<'a> {
    fn from((text, params): (S, &'a Params)) -> Sql<'a> {
        Sql { source: Source::Text(text.into()), params: Cow::Borrowed(params) }
    }
}

/// A call that has not run yet.
pub type Pending<'a, T> = BoxFuture<'a, Result<T, Error>>;

/// Reads typed rows. A [`Database`] runs each call as a transaction of its own.
///
/// Except in a read-only transaction, the statement can be a change with `THEN RETURN`. If its rows
/// do not fit the call, the change has no effect.
pub trait Queries: Executor {
    /// Returns all rows.
    fn query_all<'a, T: FromRow + Send + 'a>(
        &'a self,
        sql: impl Into<Sql<'a>>,
    ) -> Pending<'a, Vec<T>> {
        Self::call_target(self).all(sql.into())
    }

    /// Returns the only row. Fails with `NotFound` if there is none, and with `OutOfRange` if there
    /// are more.
    fn query_one<'a, T: FromRow + Send + 'a>(&'a self, sql: impl Into<Sql<'a>>) -> Pending<'a, T> {
        Self::call_target(self).one(sql.into())
    }

    /// Returns the only row, if there is one. Fails with `OutOfRange` if there are more.
    fn query_optional<'a, T: FromRow + Send + 'a>(
        &'a self,
        sql: impl Into<Sql<'a>>,
    ) -> Pending<'a, Option<T>> {
        Self::call_target(self).optional(sql.into())
    }

    /// Returns the value of a result with one row and one column.
    fn query_scalar<'a, T: FromValue + Send + 'a>(
        &'a self,
        sql: impl Into<Sql<'a>>,
    ) -> Pending<'a, T> {
        Self::call_target(self).scalar(sql.into())
    }

    /// Reads the row with a primary key. A key of several columns is a tuple.
    fn get<'a, T: FromRow>(&'a self, table: &'a str, key: impl ToValue) -> Pending<'a, Option<T>> {
        Self::call_target(self).get(table, key_values(key))
    }
}

/// Changes rows. A [`Database`] runs each call as a transaction of its own.
pub trait Writes: Executor {
    /// Runs a statement, and returns the number of changed rows. On a [`Database`], it can also be
    /// a schema change.
    fn exec<'a>(&'a self, sql: impl Into<Sql<'a>>) -> Pending<'a, u64> {
        Self::call_target(self).exec(sql.into())
    }

    /// Inserts all rows, or none. Fails with `AlreadyExists` if a key exists.
    fn insert<'a>(&'a self, table: &str, rows: impl IntoIterator<Item: ToRow>) -> Pending<'a, ()> {
        Self::call_target(self).mutate(rows.into_iter().map(|row| row.to_insert(table)).collect())
    }

    /// Writes all rows, or none, whether their keys exist or not.
    fn upsert<'a>(&'a self, table: &str, rows: impl IntoIterator<Item: ToRow>) -> Pending<'a, ()> {
        Self::call_target(self).mutate(rows.into_iter().map(|row| row.to_upsert(table)).collect())
    }
}

impl Queries for Database {}
impl Queries for Transaction {}
impl Queries for ReadOnlyTransaction {}
impl Writes for Database {}
impl Writes for Transaction {}

/// What [`Queries`] and [`Writes`] need. Programs cannot name this trait.
pub trait Executor: Sync {
    /// This is no method, so that it cannot collide with a method of a program.
    fn call_target(this: &Self) -> Target<'_>;
}

impl Executor for Database {
    fn call_target(this: &Self) -> Target<'_> {
        Target::Database(this)
    }
}

impl Executor for Transaction {
    fn call_target(this: &Self) -> Target<'_> {
        Target::ReadWrite(this)
    }
}

impl Executor for ReadOnlyTransaction {
    fn call_target(this: &Self) -> Target<'_> {
        Target::ReadOnly(this)
    }
}

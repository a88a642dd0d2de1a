//! Statements and typed rows in one call, on a database or in a transaction.

use crate::rows::{FromRow, FromValue, Record, ToRow, ToValue, records};
use futures::future::BoxFuture;
use sql::live;
use sql::{Code, Database, Error, Mutation, Params, ReadOnlyTransaction, Row};
use sql::{Transaction, Value};
use std::borrow::Cow;
use tables::convert::{Release, ToLive};
use txn::client::TimestampBound;

/// A statement with its parameters. A call that takes one accepts `"SELECT 1"`, or a pair such as
/// `("SELECT @a", params! { "a" => 1 })`.
#[derive(Clone, Debug)]
pub struct Sql<'a> {
    text: Cow<'a, str>,
    params: Cow<'a, Params>,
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
        Sql { text: text.into(), params: Cow::Owned(params) }
    }
}

impl<'a, S: Into<Cow<'a, str>>> From<(S, &'a Params)> for Sql<'a> {
    fn from((text, params): (S, &'a Params)) -> Sql<'a> {
        Sql { text: text.into(), params: Cow::Borrowed(params) }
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
        self.fetch(sql.into(), usize::MAX, |rows| rows.iter().map(from_row).collect())
    }

    /// Returns the only row. Fails with `NotFound` if there is none, and with `OutOfRange` if there
    /// are more.
    fn query_one<'a, T: FromRow + Send + 'a>(&'a self, sql: impl Into<Sql<'a>>) -> Pending<'a, T> {
        self.fetch(sql.into(), 1, |rows| from_row(only(rows)?))
    }

    /// Returns the only row, if there is one. Fails with `OutOfRange` if there are more.
    fn query_optional<'a, T: FromRow + Send + 'a>(
        &'a self,
        sql: impl Into<Sql<'a>>,
    ) -> Pending<'a, Option<T>> {
        self.fetch(sql.into(), 1, |rows| rows.first().map(from_row).transpose())
    }

    /// Returns the value of a result with one row and one column.
    fn query_scalar<'a, T: FromValue + Send + 'a>(
        &'a self,
        sql: impl Into<Sql<'a>>,
    ) -> Pending<'a, T> {
        self.fetch(sql.into(), 1, |rows| match only(rows)? {
            row if row.columns().len() == 1 => Ok(row.get(0)?),
            row => {
                let message = format!("the result has {} columns, not one", row.columns().len());
                Err(Error::type_error(message).with_hint("read a tuple with query_one"))
            }
        })
    }

    /// Reads the row with a primary key. A key of several columns is a tuple.
    fn get<'a, T: FromRow>(&'a self, table: &'a str, key: impl ToValue) -> Pending<'a, Option<T>> {
        let key = match key.to_value() {
            time if time.has_nanos() => vec![time],
            Value::Struct(parts) => parts.values,
            value => vec![value],
        };
        Box::pin(async move { self.record(table, &key).await?.as_ref().map(from_row).transpose() })
    }
}

/// Changes rows. A [`Database`] runs each call as a transaction of its own.
pub trait Writes: Writer {
    /// Runs a statement, and returns the number of changed rows. On a [`Database`], it can also be
    /// a schema change.
    fn exec<'a>(&'a self, sql: impl Into<Sql<'a>>) -> Pending<'a, u64> {
        self.change(sql.into())
    }

    /// Inserts all rows, or none. Fails with `AlreadyExists` if a key exists.
    fn insert<'a>(&'a self, table: &str, rows: impl IntoIterator<Item: ToRow>) -> Pending<'a, ()> {
        self.mutate(rows.into_iter().map(|row| row.to_insert(table)).collect())
    }

    /// Writes all rows, or none, whether their keys exist or not.
    fn upsert<'a>(&'a self, table: &str, rows: impl IntoIterator<Item: ToRow>) -> Pending<'a, ()> {
        self.mutate(rows.into_iter().map(|row| row.to_upsert(table)).collect())
    }
}

impl Queries for Database {}
impl Queries for Transaction {}
impl Queries for ReadOnlyTransaction {}
impl Writes for Database {}
impl Writes for Transaction {}

/// Makes a call's result from the rows.
type Convert<T> = fn(&[Record]) -> Result<T, Error>;

/// What [`Queries`] needs. Programs cannot name this trait.
pub trait Executor: Sync {
    /// Runs a statement that may return `rows_max` rows.
    fn fetch<'a, T: Send + 'a>(
        &'a self,
        sql: Sql<'a>,
        rows_max: usize,
        convert: Convert<T>,
    ) -> Pending<'a, T>;

    fn record<'a>(&'a self, table: &'a str, key: &'a [Value]) -> Pending<'a, Option<Record>>;
}

/// What [`Writes`] needs. Programs cannot name this trait.
pub trait Writer {
    fn change<'a>(&'a self, sql: Sql<'a>) -> Pending<'a, u64>;

    fn mutate(&self, mutations: Vec<Mutation>) -> Pending<'_, ()>;
}

impl Executor for Database {
    fn fetch<'a, T: Send + 'a>(
        &'a self,
        sql: Sql<'a>,
        rows_max: usize,
        convert: Convert<T>,
    ) -> Pending<'a, T> {
        Box::pin(async move {
            let parsed = self.live().parse(&sql.text)?;
            if !parsed.is_dml() {
                if !parsed.only_reads() {
                    return Err(no_rows());
                }
                return convert(&collect(run_alone(self, &sql).await?, rows_max).await?);
            }
            let sql = &sql;
            let run =
                self.run(|txn| async move { txn.fetch(sql.clone(), rows_max, convert).await });
            Ok(run.await?.0)
        })
    }

    fn record<'a>(&'a self, table: &'a str, key: &'a [Value]) -> Pending<'a, Option<Record>> {
        Box::pin(async move {
            self.begin_read_only(TimestampBound::Strong).await?.record(table, key).await
        })
    }
}

impl Writer for Database {
    fn change<'a>(&'a self, sql: Sql<'a>) -> Pending<'a, u64> {
        Box::pin(async move { affected(run_alone(self, &sql).await?).await })
    }

    fn mutate(&self, mutations: Vec<Mutation>) -> Pending<'_, ()> {
        Box::pin(async move { self.try_apply(mutations).await.map(drop) })
    }
}

impl Executor for Transaction {
    fn fetch<'a, T: Send + 'a>(
        &'a self,
        sql: Sql<'a>,
        rows_max: usize,
        convert: Convert<T>,
    ) -> Pending<'a, T> {
        Box::pin(async move {
            let parsed = self.live().parse(&sql.text)?;
            let before = self.inner().savepoint();
            let result = self.live().run_parsed(&parsed, &sql.params.to_live()).await?;
            let converted = collect(result, rows_max).await.and_then(|rows| convert(&rows));
            if converted.is_err() && parsed.is_dml() {
                self.inner().rollback_to(before);
            }
            converted
        })
    }

    fn record<'a>(&'a self, table: &'a str, key: &'a [Value]) -> Pending<'a, Option<Record>> {
        Box::pin(async move {
            let Some(row) = self.live().read(table, &key.to_live()).await? else { return Ok(None) };
            Ok(Some(named(&*self.live().table(table).await?, row)))
        })
    }
}

impl Writer for Transaction {
    fn change<'a>(&'a self, sql: Sql<'a>) -> Pending<'a, u64> {
        Box::pin(async move {
            affected(
                self.live()
                    .run_parsed(&*self.live().parse(&sql.text)?, &sql.params.to_live())
                    .await?,
            )
            .await
        })
    }

    fn mutate(&self, mutations: Vec<Mutation>) -> Pending<'_, ()> {
        Box::pin(async move { self.try_buffer_all(&mutations).await })
    }
}

impl Executor for ReadOnlyTransaction {
    fn fetch<'a, T: Send + 'a>(
        &'a self,
        sql: Sql<'a>,
        rows_max: usize,
        convert: Convert<T>,
    ) -> Pending<'a, T> {
        Box::pin(async move {
            let result = self
                .live()
                .run_parsed(&*self.live().parse(&sql.text)?, &sql.params.to_live())
                .await?;
            convert(&collect(result, rows_max).await?)
        })
    }

    fn record<'a>(&'a self, table: &'a str, key: &'a [Value]) -> Pending<'a, Option<Record>> {
        Box::pin(async move {
            let Some(row) = self.live().read(table, &key.to_live()).await? else { return Ok(None) };
            Ok(Some(named(&*self.live().table(table).await?, row)))
        })
    }
}

/// Runs a statement in a session of its own.
async fn run_alone(database: &Database, sql: &Sql<'_>) -> Result<live::ResultSet, Error> {
    let parsed = database.live().parse(&sql.text)?;
    if parsed.needs_session() {
        return Err(Error::new(
            Code::TransactionState,
            "this statement has no effect without a session",
        )
        .with_hint("use transact for a transaction, or a script or a session for settings"));
    }
    database.live().new_session().run_parsed(&parsed, &sql.params.to_live()).await
}

/// Runs a statement to its end, and returns the number of changed rows.
pub(crate) async fn affected(mut result: live::ResultSet) -> Result<u64, Error> {
    while result.next_batch().await?.is_some() {}
    Ok(result.affected.unwrap_or(0))
}

async fn collect(mut result: live::ResultSet, rows_max: usize) -> Result<Vec<Record>, Error> {
    if result.columns.is_empty() {
        return Err(no_rows());
    }
    let mut rows = Vec::new();
    while let Some(batch) = result.next_batch().await? {
        rows.extend(batch);
        if rows.len() > rows_max {
            let error = Error::new(Code::OutOfRange, "the result has more than one row");
            return Err(error.with_hint("add LIMIT 1, or call query_all"));
        }
    }
    Ok(records(result.columns.iter().map(|column| &column.name), rows.release()))
}

/// Names the values of a row. Hidden columns come last, so that a tuple reads it like `SELECT *`.
fn named(table: &live::catalog::Table, row: live::Row) -> Record {
    let mut cells: Vec<_> = table.columns().iter().zip(row).collect();
    cells.retain(|(column, _)| !column.filling);
    cells.sort_by_key(|(column, _)| column.hidden);
    let (names, values): (Vec<&String>, Row) =
        cells.into_iter().map(|(column, value)| (&column.name, value.release::<Value>())).unzip();
    records(names.into_iter(), vec![values]).remove(0)
}

fn no_rows() -> Error {
    Error::new(Code::NotAllowed, "the statement returns no rows")
        .with_hint("add THEN RETURN to a change, or call exec")
}

fn only(rows: &[Record]) -> Result<&Record, Error> {
    rows.first().ok_or_else(|| {
        Error::new(Code::NotFound, "the result has no row").with_hint("call query_optional")
    })
}

fn from_row<T: FromRow>(row: &Record) -> Result<T, Error> {
    Ok(T::from_row(row)?)
}

//! The statements and transactions of one client.

use super::{meridian, postgres};
use client::{Error, Params};
use sql::{Row, Value};

/// A client's connection. It prepares each statement when the statement first runs.
///
/// Outside a transaction, each statement commits by itself. With both systems, a conflict between
/// transactions is an error of the kind `Aborted`.
pub enum Connection {
    Meridian(Box<meridian::Connection>),
    Postgres(Box<postgres::Connection>),
}

/// The result of a statement.
pub struct Answer {
    pub rows: Vec<Row>,
    /// The number of inserted, updated or deleted rows.
    pub changed: u64,
}

impl Connection {
    /// Runs a query, and returns its rows.
    pub async fn query(&mut self, sql: &'static str, params: &Params) -> Result<Vec<Row>, Error> {
        Ok(self.run(sql, params).await?.rows)
    }

    /// Runs a query that must return exactly one row.
    pub async fn row<const COLUMNS: usize>(
        &mut self,
        sql: &'static str,
        params: &Params,
    ) -> Result<[Value; COLUMNS], Error> {
        let rows = self.query(sql, params).await?;
        let [row] = <[Row; 1]>::try_from(rows)
            .map_err(|rows| unexpected(rows.len(), "rows instead of 1", sql))?;
        row.try_into().map_err(|row: Row| unexpected(row.len(), "columns", sql))
    }

    /// Runs a statement that must change exactly `rows` rows.
    pub async fn change(
        &mut self,
        rows: i64,
        sql: &'static str,
        params: &Params,
    ) -> Result<(), Error> {
        let changed = self.run(sql, params).await?.changed;
        if u64::try_from(rows) != Ok(changed) {
            return Err(unexpected(changed, &format!("changed rows instead of {rows}"), sql));
        }
        Ok(())
    }

    /// Begins a serializable transaction.
    pub async fn begin(&mut self, is_read_only: bool) -> Result<(), Error> {
        let sql = match (&*self, is_read_only) {
            (Connection::Meridian(_), false) => "BEGIN",
            (Connection::Meridian(_), true) => "BEGIN READ ONLY",
            (Connection::Postgres(_), false) => "BEGIN ISOLATION LEVEL SERIALIZABLE",
            (Connection::Postgres(_), true) => "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY",
        };
        self.run(sql, &Params::new()).await.map(drop)
    }

    /// Commits the transaction.
    pub async fn commit(&mut self) -> Result<(), Error> {
        self.run("COMMIT", &Params::new()).await.map(drop)
    }

    /// Rolls back the transaction, unless a failed commit has already ended it.
    pub async fn rollback(&mut self) -> Result<(), Error> {
        match self {
            Connection::Meridian(connection) => connection.rollback().await,
            Connection::Postgres(connection) => connection.rollback().await,
        }
    }

    /// Runs any statement.
    pub async fn run(&mut self, sql: &'static str, params: &Params) -> Result<Answer, Error> {
        match self {
            Connection::Meridian(connection) => connection.run(sql, params).await,
            Connection::Postgres(connection) => connection.run(sql, params).await,
        }
    }
}

fn unexpected(count: impl std::fmt::Display, what: &str, sql: &str) -> Error {
    let words: Vec<&str> = sql.split_whitespace().collect();
    Error::internal(format!("a statement reported {count} {what}: {}", words.join(" ")))
}

/// Reads a value that must be an INT64.
pub fn integer(value: &Value) -> Result<i64, Error> {
    match value {
        Value::Int64(integer) => Ok(*integer),
        other => Err(Error::internal(format!("a query returned {other} instead of an INT64"))),
    }
}

/// Reads a value that must be a STRING.
pub fn text(value: &Value) -> Result<&str, Error> {
    match value {
        Value::String(text) => Ok(text),
        other => Err(Error::internal(format!("a query returned {other} instead of a STRING"))),
    }
}

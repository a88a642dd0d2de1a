//! The functions that take the text of a statement.

use crate::execute::{
    Database, ReadOnlyTransaction, ResultSet, Session, StatementKind, Transaction,
};
use crate::query::parsed::Parsed;
use crate::query::{NO_PARAMS, Params};
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use tables::{Error, Field, Result, Type};

impl Session {
    /// Runs exactly one statement.
    ///
    /// # Errors
    /// Returns an error if the statement is invalid or fails. [`Error::render`] shows the
    /// error's position.
    pub async fn execute(&mut self, sql: &str) -> Result<ResultSet> {
        self.execute_with(sql, &NO_PARAMS).await
    }

    /// Runs exactly one statement with values for its parameters (see [`params`](crate::query::params)).
    ///
    /// # Errors
    /// The same as for [`execute`](Self::execute).
    pub fn execute_with<'a>(
        &'a mut self,
        sql: &'a str,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move {
            let parsed = self.database().parse(sql)?;
            self.run_parsed(&parsed, &*parsed.arguments(params)?).await
        })
    }
}

impl Transaction {
    /// Runs an `INSERT`, `UPDATE` or `DELETE` and returns the number of affected rows. A statement
    /// that fails changes nothing.
    ///
    /// # Errors
    /// Returns the statement's error. If it is `Aborted`, propagate it out of the closure.
    pub fn execute<'a>(&'a self, sql: &'a str, params: &'a Params) -> BoxFuture<'a, Result<u64>> {
        Box::pin(async move {
            let parsed = self.parse(sql)?;
            if !parsed.is_dml() {
                return Err(Error::unsupported("execute() accepts only INSERT, UPDATE and DELETE"));
            }
            Ok(self.run_any(&parsed, &*parsed.arguments(params)?).await?.affected.unwrap_or(0))
        })
    }

    /// Runs a `SELECT`, which sees the transaction's earlier writes. Later writes do not change its
    /// rows.
    ///
    /// # Errors
    /// Returns the query's error. If it is `Aborted`, propagate it out of the closure.
    pub fn query<'a>(
        &'a self,
        sql: &'a str,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move {
            let parsed = self.parse(sql)?;
            parsed.check_query()?;
            self.run_any(&parsed, &*parsed.arguments(params)?).await
        })
    }

    /// Runs a `SELECT`, `INSERT`, `UPDATE` or `DELETE`. If a DML statement fails, its writes are
    /// undone and the transaction continues. Later statements do not change the rows of the
    /// result.
    ///
    /// # Errors
    /// Returns the statement's error. `Aborted` ends the transaction.
    pub fn run_statement<'a>(
        &'a self,
        sql: &'a str,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move {
            let parsed = self.parse(sql)?;
            self.run_parsed(&parsed, &*parsed.arguments(params)?).await
        })
    }

    /// Runs a `SELECT` like [`query`](Self::query). The result has a
    /// [`profile`](ResultSet::profile).
    ///
    /// # Errors
    /// Returns the query's error.
    pub fn profile<'a>(
        &'a self,
        sql: &'a str,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move {
            let parsed = self.parse(sql)?.profiled()?;
            self.run_parsed(&parsed, &*parsed.arguments(params)?).await
        })
    }
}

impl ReadOnlyTransaction {
    /// Runs a `SELECT`.
    ///
    /// # Errors
    /// Returns the query's error, or `SnapshotTooOld` if the transaction's timestamp is older than
    /// the retention period allows.
    pub fn query<'a>(
        &'a self,
        sql: &'a str,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move {
            let parsed = self.parse(sql)?;
            self.run_parsed(&parsed, &*parsed.arguments(params)?).await
        })
    }

    /// Runs a `SELECT` like [`query`](Self::query). The result has a
    /// [`profile`](ResultSet::profile).
    ///
    /// # Errors
    /// Returns the query's error.
    pub fn profile<'a>(
        &'a self,
        sql: &'a str,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move {
            let parsed = self.parse(sql)?.profiled()?;
            self.run_parsed(&parsed, &*parsed.arguments(params)?).await
        })
    }
}

impl Database {
    /// Returns a statement's parameters, with their types where these can be inferred. For example,
    /// a parameter takes the type of the column that it is compared with or assigned to.
    ///
    /// # Errors
    /// Fails if the SQL cannot be parsed as a statement.
    pub fn parameters<'a>(
        &'a self,
        sql: &'a str,
    ) -> BoxFuture<'a, Result<BTreeMap<String, Option<Type>>>> {
        Box::pin(async move {
            let parsed = self.parse(sql)?;
            Ok(self.infer_parameters(&parsed, &[]).await)
        })
    }

    /// Returns the result columns of a query or DML statement without running it. DML without
    /// `THEN RETURN` has no result columns.
    ///
    /// # Errors
    /// Fails if the statement is invalid, or is neither a query nor DML.
    pub fn describe<'a>(
        &'a self,
        sql: &'a str,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<Vec<Field>>> {
        Box::pin(async move {
            let parsed = self.parse(sql)?;
            self.result_columns(&parsed, &*parsed.arguments(params)?).await
        })
    }

    /// Runs an `UPDATE` or `DELETE` of any size, and returns the number of affected rows. The
    /// statement is not atomic: ranges of about 1,000 matching rows are committed one after
    /// another. However, if a subquery reads a table, the statement runs in a single transaction,
    /// because it must not see its own writes.
    ///
    /// # Errors
    /// Returns any error from the statement or a commit. Ranges that were already committed are not
    /// rolled back. Returns `Unsupported` for other kinds of statements, and for those with
    /// `THEN RETURN` or `ASSERT_ROWS_MODIFIED`.
    pub fn execute_partitioned<'a>(
        &'a self,
        sql: &'a str,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<u64>> {
        Box::pin(async move {
            let parsed = self.parse(sql)?;
            self.run_partitioned(&parsed, &*parsed.arguments(params)?).await
        })
    }
}

/// Returns what a statement does with rows.
///
/// # Errors
/// Fails if the SQL cannot be parsed as a statement.
pub fn kind_of(sql: &str) -> Result<StatementKind> {
    Ok(Parsed::new(sql)?.kind())
}

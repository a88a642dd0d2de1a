//! Read-only transactions.

use super::keys::{check_whole_rows, read};
use super::queries::{as_written, read_statement};
use crate::execute::newer_catalogs::retry_with_newer;
use crate::parser::Ast;
use crate::query::Params;
use crate::query::engine::Engine;
use crate::query::parsed::Parsed;
use crate::query::program::StatementContext;
use crate::query::result::ResultSet;
use crate::system::activity::Tag as RequestTag;
use crate::system::statements::Execution;
use futures::future::BoxFuture;
use std::sync::Arc;
use tables::catalog::{Catalog, Statements, Table};
use tables::lease::SnapshotSchema;
use tables::read::{Reader, TableRows};
use tables::{Error, ErrorKind, Result, Row, Value};
use truetime::Timestamp;
use txn::client::Snapshot;

/// A read-only transaction. All its reads use the same timestamp and take no locks.
#[derive(Clone)]
pub struct ReadOnlyTransaction {
    pub(crate) snapshot: Snapshot,
    pub(crate) schema: SnapshotSchema,
    pub(crate) engine: Arc<Engine>,
    pub(crate) caller: Arc<crate::query::Caller>,
    /// The tag for statements that run through this handle.
    pub(in crate::execute) request_tag: RequestTag,
}

impl ReadOnlyTransaction {
    /// Reads a row by its primary key.
    pub fn read<'a>(
        &'a self,
        table: &'a str,
        key: &'a [Value],
    ) -> BoxFuture<'a, Result<Option<Row>>> {
        Box::pin(async move {
            let schema = &self.schema;
            let reader = &self.reader();
            if let Some(expected) = schema.expected()
                && let Some(found) =
                    Box::pin(schema.first_read(read(expected, reader, table, key))).await
            {
                return found;
            }
            retry_with_newer(schema, schema.settle().await?, |catalog| async move {
                read(&catalog, reader, table, key).await
            })
            .await
        })
    }

    /// The transaction's read timestamp. For a transaction from
    /// [`begin_read_only`](super::Database::begin_read_only) that has not read anything yet, this
    /// is the oldest timestamp that the staleness bound allows.
    pub fn timestamp(&self) -> Timestamp {
        self.snapshot.timestamp()
    }

    /// Chooses the read timestamp ahead of the first read, and returns it. If the bound allows
    /// several timestamps, this contacts one replica in every group.
    ///
    /// # Errors
    /// `Unavailable` if a group does not answer.
    pub async fn settle(&self) -> Result<Timestamp> {
        self.schema.settle().await?;
        Ok(self.snapshot.timestamp())
    }

    /// The schema as of the transaction's timestamp (R6). It may be missing root tables that other
    /// clients have just created, although statements can still use those tables.
    pub fn catalog(&self) -> &Arc<Catalog> {
        self.schema.catalog()
    }

    /// The schema as of the transaction's timestamp, including tables that other clients have just
    /// created.
    ///
    /// # Errors
    /// The catalog cannot be read.
    pub async fn current_catalog(&self) -> Result<Arc<Catalog>> {
        self.schema.fresh().await
    }

    /// Returns the statements that recreate the schema in `catalog`. The recreated sequences start
    /// from their current counter values.
    ///
    /// # Errors
    /// Fails if the sequence counters cannot be read.
    pub async fn statements<'c>(&self, catalog: &'c Catalog) -> Result<Statements<'c>> {
        let mut statements = Statements::new(catalog);
        statements.counters = tables::sequence::counters(&self.snapshot, catalog).await?;
        Ok(statements)
    }

    /// Reads a whole table in primary key order.
    ///
    /// # Errors
    /// `PermissionDenied`.
    pub fn rows(&self, table: &Arc<Table>) -> Result<TableRows> {
        check_whole_rows(self.schema.catalog(), table)?;
        Ok(TableRows::new(self.snapshot.clone(), table.clone()))
    }

    fn reader(&self) -> Reader {
        Reader::Snapshot(self.snapshot.clone())
    }

    pub(crate) async fn run_any(&self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        let activity = &self.engine.activity;
        let database = self.schema.catalog().prefix;
        let execution = Execution::begin(activity, database, parsed, None);
        execution.of(as_written(self.run_newest(parsed, params).await, parsed, params))
    }

    async fn run_newest(&self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        let schema = &self.schema;
        if let Some(expected) = schema.expected()
            && matches!(parsed.statement(), Ast::Query(_))
            && let Ok(program) = parsed.query_program(expected, params, false)
            && program.plan.reads_single_key()
            && let Some(result) = schema.first_read(self.run_under(expected, parsed, params)).await
        {
            return result;
        }
        let catalog = if parsed.shows_schema {
            Box::pin(schema.fresh()).await?
        } else {
            schema.settle().await?
        };
        retry_with_newer(schema, catalog, |catalog| async move {
            self.run_under(&catalog, parsed, params).await
        })
        .await
    }

    async fn run_under(
        &self,
        catalog: &Arc<Catalog>,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        let context = StatementContext {
            engine: &self.engine,
            catalog,
            schema: None,
            reader: self.reader(),
            verifies_reads: false,
            params,
            connection: parsed.connection(),
            caller: &self.caller,
            steps: &[],
            is_measured: parsed.run.is_profiled,
            has_low_priority: parsed.run.has_low_priority,
            secure_context: parsed.run.secure_context.as_ref(),
        };
        match read_statement(context, parsed, &self.request_tag).await {
            Some(result) => result,
            None => Err(Error::new(
                ErrorKind::TransactionState,
                "cannot change data in a read-only transaction",
            )),
        }
    }
}

#[doc(hidden)]
impl ReadOnlyTransaction {
    /// Runs `SELECT` or `EXPLAIN`.
    pub fn run_parsed<'a>(
        &'a self,
        parsed: &'a Parsed,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move {
            parsed.check_query()?;
            self.run_any(parsed, params).await
        })
    }
}

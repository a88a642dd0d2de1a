//! Transactions for Rust programs.

use super::dml::Change;
use super::show;
use crate::parse::{Name, Statement};
use crate::query::Params;
use crate::query::counters;
use crate::query::dialect;
use crate::query::engine::Engine;
use crate::query::explain::explain;
use crate::query::prepared::Prepared;
use crate::query::profile::Profile;
use crate::query::result::{ResultSet, Tag};
use crate::query::scan::Reader;
use crate::system::activity::{Active, Tag as RequestTag, Work};
use crate::system::statements::Execution;
use futures::future::BoxFuture;
use proto::request::LockMode;
use std::sync::{Arc, OnceLock};
use tables::catalog::{Access, Catalog, Statements, Table};
use tables::lease::{SchemaPin, SnapshotSchema};
use tables::read::TableRows;
use tables::write::{Mutation, Writer};
use tables::{ErrorKind, Result, SqlError};
use tables::{Row, Value};
use truetime::Timestamp;
use txn::client::{ReadWrite, Savepoint, Snapshot};

/// A read-write transaction, from [`Database::run`](super::Database::run) or
/// [`Database::begin_transaction`](super::Database::begin_transaction). Clones refer to the same
/// transaction.
#[derive(Clone)]
pub struct Transaction {
    pub(crate) txn: ReadWrite,
    pub(super) pins: Arc<Pins>,
    pub(crate) engine: Arc<Engine>,
    /// Lists the transaction in `SPANNER_SYS` until the last clone is dropped.
    pub(crate) active: Arc<Active>,
    /// The tag for statements that run through this handle.
    pub(super) request_tag: RequestTag,
}

/// The schema of a read-write transaction. Its first use chooses it, so a schema change does not
/// abort a transaction that has done nothing.
pub(super) struct Pins {
    /// The schema when the transaction began.
    pub begun: SchemaPin,
    /// The schema that the transaction relies on.
    pub used: OnceLock<SchemaPin>,
}

/// A read-only transaction. All its reads use the same timestamp and take no locks.
#[derive(Clone)]
pub struct ReadOnlyTransaction {
    pub(crate) snapshot: Snapshot,
    pub(crate) schema: SnapshotSchema,
    pub(crate) engine: Arc<Engine>,
    /// The tag for statements that run through this handle.
    pub(super) request_tag: RequestTag,
}

impl Transaction {
    /// Runs an `INSERT`, `UPDATE` or `DELETE` and returns the number of affected rows. A statement
    /// that fails changes nothing.
    ///
    /// # Errors
    /// Returns the statement's error. If it is `Aborted`, propagate it out of the closure.
    pub fn execute<'a>(&'a self, sql: &'a str, params: &'a Params) -> BoxFuture<'a, Result<u64>> {
        Box::pin(async move {
            let prepared = self.engine.prepare(sql)?;
            let changes = matches!(
                prepared.statement(),
                Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_)
            );
            if !changes {
                return Err(SqlError::unsupported(
                    "execute() accepts only INSERT, UPDATE and DELETE",
                ));
            }
            Ok(self.run(&prepared, params).await?.affected.unwrap_or(0))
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
            let prepared = self.engine.prepare(sql)?;
            only_query(&prepared)?;
            self.run(&prepared, params).await
        })
    }

    /// Reads all columns of the row with this primary key, under a shared lock.
    ///
    /// # Errors
    /// `UnknownTable`, `Type` or `Aborted`. Propagate `Aborted` out of the closure.
    pub fn read<'a>(
        &'a self,
        table: &'a str,
        key: &'a [Value],
    ) -> BoxFuture<'a, Result<Option<Row>>> {
        Box::pin(async move {
            self.enter().await?;
            let mut catalog = self.pin().catalog().clone();
            loop {
                match read(&catalog, &self.reader(LockMode::Shared), table, key).await {
                    Err(error) => catalog = Box::pin(self.pin().newer(&catalog, error)).await?,
                    found => return found,
                }
            }
        })
    }

    /// Reads the complete rows with the given primary keys, under exclusive locks. Use this when
    /// the transaction is about to write those rows.
    ///
    /// # Errors
    /// `UnknownTable`, `Type` or `Aborted`. Propagate `Aborted` out of the closure.
    pub fn read_to_change<'a>(
        &'a self,
        table: &'a str,
        keys: &'a [&'a [Value]],
    ) -> BoxFuture<'a, Result<Vec<Option<Row>>>> {
        Box::pin(async move {
            self.enter().await?;
            let reader = self.reader(LockMode::Exclusive);
            let mut catalog = self.pin().catalog().clone();
            loop {
                match read_many(&catalog, &reader, table, keys).await {
                    Err(error) => catalog = Box::pin(self.pin().newer(&catalog, error)).await?,
                    found => return found,
                }
            }
        })
    }

    /// Buffers a mutation, with the same checks as the equivalent `INSERT`, `UPDATE` or `DELETE`.
    ///
    /// # Errors
    /// Fails with the same errors as the equivalent statement.
    pub async fn buffer(&self, mutation: Mutation) -> Result<()> {
        self.buffer_all(&[mutation]).await
    }

    /// Buffers mutations in order. Consecutive mutations of the same kind are checked together.
    ///
    /// # Errors
    /// Fails with the same errors as the equivalent statements. On error, nothing is buffered.
    pub fn buffer_all<'a>(&'a self, mutations: &'a [Mutation]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.enter().await?;
            let mut catalog = self.pin().catalog().clone();
            loop {
                let undo = Undo::new(&self.txn);
                let mut writer = Writer::new(&self.txn, &catalog).with(self.pin().schema());
                let applied = match writer.apply(mutations).await {
                    Ok(()) => writer.finish().await,
                    Err(error) => Err(error),
                };
                let Err(error) = applied else {
                    undo.keep();
                    return Ok(());
                };
                drop(undo);
                catalog = Box::pin(self.pin().newer(&catalog, error)).await?;
            }
        })
    }

    /// The underlying transaction, for operations without SQL.
    pub fn inner(&self) -> &ReadWrite {
        &self.txn
    }

    /// The schema that the transaction uses. It does not include root tables that other clients
    /// created after the schema was read, although statements can still use those tables.
    pub fn catalog(&self) -> &Arc<Catalog> {
        self.pin().catalog()
    }

    /// The schema that the transaction relies on from now on.
    pub(super) fn pin(&self) -> &SchemaPin {
        self.pins.used.get_or_init(|| self.pins.begun.clone())
    }

    /// Like [`pin`](Self::pin), but a transaction that has done nothing gets the current schema.
    /// Any other transaction fails with `Aborted` if the schema has changed.
    pub(super) async fn enter(&self) -> Result<&SchemaPin> {
        if let Some(used) = self.pins.used.get() {
            return used.check().await.map(|()| used);
        }
        let current = Box::pin(self.pins.begun.renewed()).await?;
        Ok(self.pins.used.get_or_init(|| current))
    }

    /// Returns a reader that does not see later writes, because its rows may be read after them.
    pub(super) fn reader(&self, mode: LockMode) -> Reader {
        Reader::ReadWrite(self.txn.as_of(self.txn.visible_writes()), mode)
    }

    /// Runs a statement inside the transaction. If it fails, its writes are undone.
    pub(crate) async fn run(&self, prepared: &Prepared, params: &Params) -> Result<ResultSet> {
        let (activity, database) = (&self.engine.activity, self.pins.begun.schema().prefix());
        let execution = Execution::begin(activity, database, &prepared.text, true);
        execution.of(self.run_newest(prepared, params).await)
    }

    async fn run_newest(&self, prepared: &Prepared, params: &Params) -> Result<ResultSet> {
        self.enter().await?;
        let mut catalog = if prepared.shows_schema {
            self.pin().newest().await?
        } else {
            self.pin().catalog().clone()
        };
        loop {
            match self.run_under(&catalog, prepared, params).await {
                Err(error) => catalog = Box::pin(self.pin().newer(&catalog, error)).await?,
                result => return result,
            }
        }
    }

    async fn run_under(
        &self,
        catalog: &Catalog,
        prepared: &Prepared,
        params: &Params,
    ) -> Result<ResultSet> {
        let (engine, tag) = (&*self.engine, &self.request_tag);
        let reader = self.reader(LockMode::Shared);
        let read = read_statement(engine, catalog, reader, prepared, params, tag);
        if let Some(result) = read.await {
            return result;
        }
        let undo = Undo::new(&self.txn);
        let result = match prepared.point(catalog) {
            Some(point) => {
                let tag = match prepared.statement() {
                    Statement::Insert(_) => Tag::Insert,
                    Statement::Update(_) => Tag::Update,
                    _ => Tag::Delete,
                };
                let writer = Writer::new(&self.txn, catalog).with(self.pin().schema());
                let affected = point.write(&self.txn, writer, params).await;
                affected.map(|affected| ResultSet::changed(tag, affected))
            }
            None => {
                let _active = begin(engine, catalog, prepared, true, tag);
                let (txn, schema) = (&self.txn, self.pin().schema());
                let within = prepared.within.as_ref();
                let change = Change { engine: &self.engine, catalog, txn, schema, params, within };
                Box::pin(change.run(prepared)).await
            }
        };
        if result.is_ok() {
            undo.keep();
        }
        result
    }
}

/// A drop guard that discards any writes buffered since it was created, unless they are
/// [kept](Undo::keep). This ensures that a statement has no effect if it fails or if its future is
/// dropped.
struct Undo<'t>(Option<(&'t ReadWrite, Savepoint)>);

impl Undo<'_> {
    fn new(txn: &ReadWrite) -> Undo<'_> {
        Undo(Some((txn, txn.savepoint())))
    }

    fn keep(mut self) {
        self.0 = None;
    }
}

impl Drop for Undo<'_> {
    fn drop(&mut self) {
        if let Some((txn, savepoint)) = self.0.take() {
            txn.rollback_to(savepoint);
        }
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
            let prepared = self.engine.prepare(sql)?;
            only_query(&prepared)?;
            self.run(&prepared, params).await
        })
    }

    /// Reads all columns of the row with this primary key.
    ///
    /// # Errors
    /// `UnknownTable`, `Type`, `SnapshotTooOld`.
    pub fn read<'a>(
        &'a self,
        table: &'a str,
        key: &'a [Value],
    ) -> BoxFuture<'a, Result<Option<Row>>> {
        Box::pin(async move {
            let (schema, reader) = (&self.schema, &self.reader());
            if let Some(expected) = schema.expected()
                && let Some(found) =
                    Box::pin(schema.first_read(read(expected, reader, table, key))).await
            {
                return found;
            }
            let catalog = schema.settle().await?;
            match read(&catalog, reader, table, key).await {
                Err(error) => {
                    let newer = Box::pin(schema.newer(error)).await?;
                    read(&newer, reader, table, key).await
                }
                found => found,
            }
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

    pub(crate) async fn run(&self, prepared: &Prepared, params: &Params) -> Result<ResultSet> {
        let (activity, database) = (&self.engine.activity, self.schema.catalog().prefix);
        let execution = Execution::begin(activity, database, &prepared.text, false);
        execution.of(self.run_newest(prepared, params).await)
    }

    async fn run_newest(&self, prepared: &Prepared, params: &Params) -> Result<ResultSet> {
        let schema = &self.schema;
        if let Some(expected) = schema.expected()
            && prepared.point(expected).is_some()
            && let Some(result) =
                schema.first_read(self.run_under(expected, prepared, params)).await
        {
            return result;
        }
        let catalog = if prepared.shows_schema {
            Box::pin(schema.fresh()).await?
        } else {
            schema.settle().await?
        };
        match self.run_under(&catalog, prepared, params).await {
            Err(error) => {
                let newer = Box::pin(schema.newer(error)).await?;
                self.run_under(&newer, prepared, params).await
            }
            result => result,
        }
    }

    async fn run_under(
        &self,
        catalog: &Catalog,
        prepared: &Prepared,
        params: &Params,
    ) -> Result<ResultSet> {
        let (engine, tag) = (&*self.engine, &self.request_tag);
        match read_statement(engine, catalog, self.reader(), prepared, params, tag).await {
            Some(result) => result,
            None => Err(SqlError::new(
                ErrorKind::TransactionState,
                "cannot change data in a read-only transaction",
            )),
        }
    }
}

fn only_query(prepared: &Prepared) -> Result<()> {
    match prepared.statement() {
        Statement::Query(_) | Statement::Explain { .. } => Ok(()),
        _ => Err(SqlError::unsupported("query() accepts only SELECT and EXPLAIN")),
    }
}

/// Reads a whole row by its primary key.
pub(crate) async fn read(
    catalog: &Catalog,
    reader: &Reader,
    table: &str,
    key: &[Value],
) -> Result<Option<Row>> {
    let table: &Table = catalog.table(table)?;
    check_whole_rows(catalog, table)?;
    let key = encode(table, key)?;
    match reader.get_many(std::slice::from_ref(&key)).await?.pop().flatten() {
        Some(value) => table.decode(&key, &value),
        None => Ok(None),
    }
}

/// Reads whole rows by primary key, sending one message per group.
async fn read_many(
    catalog: &Catalog,
    reader: &Reader,
    table: &str,
    keys: &[&[Value]],
) -> Result<Vec<Option<Row>>> {
    let table: &Table = catalog.table(table)?;
    check_whole_rows(catalog, table)?;
    let encoded = keys.iter().map(|key| encode(table, key));
    let encoded = encoded.collect::<Result<Vec<_>>>()?;
    let found = reader.get_many(&encoded).await?;
    let row = |(key, value): (&proto::Key, Option<proto::Value>)| match value {
        Some(value) => table.decode(key, &value),
        None => Ok(None),
    };
    encoded.iter().zip(found).map(row).collect()
}

/// Checks that the session may read all columns of a table.
fn check_whole_rows(catalog: &Catalog, table: &Table) -> Result<()> {
    if catalog.rights.is_none() {
        return Ok(());
    }
    let all: Vec<usize> = (0..table.columns().len()).collect();
    catalog.check(table, Access::Select(&all))
}

fn encode(table: &Table, key: &[Value]) -> Result<proto::Key> {
    if key.len() != table.key().len() {
        return Err(SqlError::type_error(format!(
            "the primary key of `{}` has {} columns, not {}",
            table.name(),
            table.key().len(),
            key.len()
        )));
    }
    let parts = table.key().iter().zip(key);
    let values =
        parts.map(|(part, value)| value.clone().coerce(&table.columns()[part.column].data_type));
    table.layout().encode(&values.collect::<Result<Row>>()?)
}

/// Lists a statement in `SPANNER_SYS` until the returned [`Active`] is dropped.
fn begin(
    engine: &Engine,
    catalog: &Catalog,
    prepared: &Prepared,
    is_read_write: bool,
    tag: &RequestTag,
) -> Active {
    let work = Work::Query { text: prepared.text.clone(), is_read_write };
    engine.activity.begin(catalog.prefix, work, tag.clone())
}

/// Runs a read-only statement. Returns `None` if the statement changes rows or a sequence.
pub(crate) async fn read_statement(
    engine: &Engine,
    catalog: &Catalog,
    reader: Reader,
    prepared: &Prepared,
    params: &Params,
    tag: &RequestTag,
) -> Option<Result<ResultSet>> {
    let table = |name: &Name| catalog.table(&name.text).map_err(|error| error.at(name.position));
    Some(match prepared.statement() {
        Statement::Query(_) if prepared.takes_numbers => match reader {
            Reader::ReadWrite(..) => return None,
            Reader::Snapshot(_) => Err(dialect::sequences::read_only()),
        },
        Statement::Query(query) if prepared.reads_counters => {
            Box::pin(counters::run(engine, catalog, &reader, prepared, query, params)).await
        }
        Statement::Query(query) => match prepared.point(catalog) {
            Some(point) => point.read(&reader, params).await,
            None => {
                let is_read_write = matches!(reader, Reader::ReadWrite(..));
                let active = begin(engine, catalog, prepared, is_read_write, tag);
                if let Some(range) = prepared.range(catalog)
                    && let Some(result) = Box::pin(range.read(&reader, params)).await.transpose()
                {
                    return Some(result);
                }
                let planned = engine.plan_kept(catalog, &reader, prepared, query, params).await;
                planned.and_then(|planned| {
                    let columns = planned.columns.clone();
                    let profile = prepared.is_profiled.then(|| Profile(planned.plan.clone()));
                    let rows = planned.stream()?.holding(active);
                    let unnamed = dialect::columns::unnamed(query, catalog, &columns);
                    let result = ResultSet::of_query(Tag::Select, columns, rows);
                    Ok(result.with_unnamed(unnamed).with_profile(profile))
                })
            }
        },
        Statement::Explain { analyze, query } => {
            explain(engine, catalog, &reader, query, *analyze, params).await
        }
        Statement::ShowTables => Ok(show::tables(catalog)),
        Statement::ShowIndexes(None) => Ok(show::indexes(catalog.tables())),
        Statement::ShowIndexes(Some(name)) => {
            table(name).map(|table| show::indexes(std::iter::once(table)))
        }
        Statement::Describe(name) => table(name).map(|table| show::describe(table)),
        Statement::ShowCreateTable(name) => {
            table(name).map(|table| show::create_statement(table, catalog))
        }
        _ => return None,
    })
}

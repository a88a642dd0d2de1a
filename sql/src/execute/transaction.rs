//! Transactions for Rust programs.

pub(super) mod ddl_locks;
mod draft;
mod read_committed;
mod steps;
mod table_locks;
pub(super) mod truncate;

pub(super) use draft::Draft;

use super::dml::Change;
use super::dml::search::{Statement, heading};
use super::locate::{locate, of_parameter};
use super::newer_catalogs::{Catalogs, retry_with_newer};
use super::show;
use super::strict::Ledger;
use crate::parser::Show;
use crate::parser::{Ast, Name};
use crate::query::Params;
use crate::query::engine::Engine;
use crate::query::explain::{self, explain};
use crate::query::memory::Share;
use crate::query::parsed::Parsed;
use crate::query::program::StatementContext;
use crate::query::result::{Aborted, ResultSet};
use crate::sessions::{Doing, Presence};
use crate::system::activity::{Active, Tag as RequestTag, Work};
use crate::system::statements::Execution;
use futures::future::{BoxFuture, Either, select};
use language::names::meant;
use parking_lot::Mutex;
use proto::request::LockMode;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use tables::Result;
use tables::catalog::{Access, Catalog, Statements, Table};
use tables::formula::Moment;
use tables::lease::{SchemaPin, SnapshotSchema};
use tables::read::{Reader, TableRows};
use tables::write::Deferred;
use tables::write::Due;
use tables::write::{EncodedRow, Mutation, NewRows, RowEncoder, Unchecked, Writer};
use tables::{Error, ErrorKind};
use tables::{Row, Value};
use truetime::Timestamp;
use txn::client::Retryable;
use txn::client::{ReadWrite, Savepoint, Snapshot};

/// A read-write transaction, from [`Database::run`](super::Database::run) or
/// [`Database::begin_transaction`](super::Database::begin_transaction). Clones refer to the same
/// transaction.
#[derive(Clone)]
pub struct Transaction {
    pub(crate) txn: ReadWrite,
    pub(super) pins: Arc<Pins>,
    pub(crate) engine: Arc<Engine>,
    pub(crate) caller: Arc<crate::query::Caller>,
    /// Lists the transaction in `SPANNER_SYS` until the last clone is dropped.
    pub(crate) active: Arc<Active>,
    /// Counts the writes of statements until the last clone is dropped (Q9).
    pub(crate) written: Arc<Share>,
    /// What strict mode remembers of the statements so far.
    pub(super) ledger: Arc<Mutex<Ledger>>,
    /// Why a statement has failed with `Aborted`.
    pub(super) aborted: Aborted,
    /// The transaction's own schema, once it has DDL. Only a session gives it one.
    pub(super) draft: Option<Arc<Draft>>,
    pub(super) temporary: Option<Arc<super::temporary::Temporary>>,
    /// The foreign keys that it has broken for now. GoogleSQL defers none.
    pub(super) deferred: Option<Arc<Deferred>>,
    /// The tag for statements that run through this handle.
    pub(super) request_tag: RequestTag,
    /// See [`attend`](Self::attend).
    pub(super) presence: Option<Arc<Presence>>,
}

/// The schema of a read-write transaction. Its first use chooses it, so a schema change does not
/// abort a transaction that has done nothing.
pub(super) struct Pins {
    /// The schema when the transaction began.
    pub begun: SchemaPin,
    /// The schema that the transaction relies on.
    pub used: OnceLock<Used>,
    /// Whether it has begun DDL, which may have locked the counters of sequences.
    pub has_defined: AtomicBool,
}

/// A pin in use, and its successor after a schema change that the transaction survives (G31).
pub(super) struct Used {
    pub pin: SchemaPin,
    next: OnceLock<Box<Used>>,
}

impl Used {
    fn new(pin: SchemaPin) -> Used {
        Used { pin, next: OnceLock::new() }
    }

    pub fn last(&self) -> &Used {
        self.next.get().map_or(self, |next| next.last())
    }
}

/// A read-only transaction. All its reads use the same timestamp and take no locks.
#[derive(Clone)]
pub struct ReadOnlyTransaction {
    pub(crate) snapshot: Snapshot,
    pub(crate) schema: SnapshotSchema,
    pub(crate) engine: Arc<Engine>,
    pub(crate) caller: Arc<crate::query::Caller>,
    /// The tag for statements that run through this handle.
    pub(super) request_tag: RequestTag,
}

impl Transaction {
    /// Reads a row by its primary key, under a shared lock.
    pub fn read<'a>(
        &'a self,
        table: &'a str,
        key: &'a [Value],
    ) -> BoxFuture<'a, Result<Option<Row>>> {
        Box::pin(async move {
            let catalog = self.enter().await?.catalog().clone();
            retry_with_newer(self, catalog, |catalog| async move {
                let row = read(&catalog, &self.reader(LockMode::Shared), table, key).await?;
                self.pin().check_not_left(&catalog).map(|()| row)
            })
            .await
        })
    }

    /// Reads rows by their primary keys, under exclusive locks.
    pub fn read_to_change<'a>(
        &'a self,
        table: &'a str,
        keys: &'a [&'a [Value]],
    ) -> BoxFuture<'a, Result<Vec<Option<Row>>>> {
        Box::pin(async move {
            let catalog = self.enter().await?.catalog().clone();
            let reader = &self.reader(LockMode::Exclusive);
            retry_with_newer(self, catalog, |catalog| async move {
                let rows = read_many(&catalog, reader, table, keys).await?;
                self.pin().check_not_left(&catalog).map(|()| rows)
            })
            .await
        })
    }

    /// Buffers a mutation, with the same checks as the equivalent `INSERT`, `UPDATE` or `DELETE`.
    ///
    /// # Errors
    /// Fails with the same errors as the equivalent statement.
    pub async fn buffer(&self, mutation: Mutation) -> Result<()> {
        self.buffer_all(&[mutation]).await
    }

    /// Like [`buffer_all`](Self::buffer_all), but an error has its code and its subject.
    pub fn buffer_all<'a>(&'a self, mutations: &'a [Mutation]) -> BoxFuture<'a, Result<()>> {
        self.write(Writes::Mutations(mutations), None)
    }

    pub(crate) fn write<'a>(
        &'a self,
        writes: Writes<'a>,
        moment: Moment<'a>,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.txn.end_statement().await?;
            loop {
                let catalog = self.enter().await?.catalog().clone();
                let write = |catalog| self.write_under(catalog, writes, moment);
                match retry_with_newer(self, catalog, write).await {
                    Ok(true) => return Ok(()),
                    Ok(false) => {}
                    Err(error) => return Err(self.reported(error).await),
                }
            }
        })
    }

    /// Returns `false`, and leaves no writes, if the rows must be written again under a later schema.
    async fn write_under(
        &self,
        catalog: Arc<Catalog>,
        writes: Writes<'_>,
        moment: Moment<'_>,
    ) -> Result<bool> {
        let (undo, isolation) = (Undo::new(&self.txn), self.txn.isolation());
        let mut applied = writes.apply(self.writer(&catalog).at(moment), &catalog).await;
        if applied.is_ok() && isolation.locks_writes_at_once() {
            applied = Box::pin(self.txn.verify_writes()).await.map_err(Error::from);
        }
        // The rows may have waited for the locks of a migration (G31).
        if isolation.is_read_committed()
            && matches!(writes, Writes::Rows { .. } | Writes::Encoded(..))
            && self.pin().check().await.is_err()
        {
            return Ok(false);
        }
        applied?;
        self.pin().check_not_left(&catalog)?;
        undo.keep();
        Ok(true)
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
        if let Some(draft) = &self.draft {
            return draft.last().migration.pin();
        }
        &self.pins.used.get_or_init(|| Used::new(self.pins.begun.clone())).last().pin
    }

    /// Like [`pin`](Self::pin), but a transaction that has done nothing gets the current schema.
    /// Any other transaction fails with `Aborted` if something that it has used has changed (G31).
    pub(super) async fn enter(&self) -> Result<&SchemaPin> {
        match &self.draft {
            None => self.enter_stored().await,
            Some(draft) if draft.migration.has_schema_lock() => Ok(self.pin()),
            Some(draft) => Box::pin(self.follow_with(draft)).await,
        }
    }

    /// Like [`enter`](Self::enter), without the transaction's own schema.
    async fn enter_stored(&self) -> Result<&SchemaPin> {
        if let Some(used) = self.pins.used.get().map(Used::last) {
            let Some(next) = used.pin.follow(&self.txn).await? else { return Ok(&used.pin) };
            return Ok(&used.next.get_or_init(|| Box::new(Used::new(next))).pin);
        }
        let current = Box::pin(self.pins.begun.renewed()).await?;
        Ok(&self.pins.used.get_or_init(|| Used::new(current)).pin)
    }

    /// Checks the foreign keys that are no longer deferred, or all before a commit (G33).
    pub(super) async fn check_deferred(&self, commits: bool) -> Result<()> {
        match self.deferred.as_ref().filter(|keys| !keys.is_empty()) {
            Some(deferred) => self.check_notes(deferred, commits).await,
            None => Ok(()),
        }
    }

    fn check_notes<'a>(
        &'a self,
        deferred: &'a Deferred,
        commits: bool,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.txn.end_statement().await?;
            let catalog = self.enter().await?.newest().await?;
            match deferred
                .check(&self.txn, &catalog, if commits { Due::All } else { Due::Immediate })
                .await
            {
                Err(error) => Err(self.reported(error).await),
                checked => checked,
            }
        })
    }

    /// See [`SchemaPin::newer`].
    async fn newer(&self, catalog: &Catalog, error: Error) -> Result<Arc<Catalog>> {
        if self.draft.as_ref().is_some_and(|draft| !draft.migration.has_schema_lock())
            && error.kind() == ErrorKind::UnknownTable
        {
            self.pins.begun.schema().newest().await;
            let newest = self.enter().await?.catalog();
            return if newest.since > catalog.since { Ok(newest.clone()) } else { Err(error) };
        }
        if !self.txn.isolation().is_read_committed() || error.is_aborted() {
            return self.as_old_as_rows(self.pin().newer(catalog, error).await?);
        }
        match self.pin().newer(catalog, error).await {
            Err(error) if !error.is_aborted() => Err(error),
            _ => Ok(self.enter().await?.catalog().clone()),
        }
    }

    /// Aborts if the catalog is newer than the snapshot, in which a new index would lack entries.
    fn as_old_as_rows(&self, catalog: Arc<Catalog>) -> Result<Arc<Catalog>> {
        if self.txn.snapshot_timestamp().is_some_and(|at| at < catalog.since) {
            let message = "the schema has changed since the transaction's snapshot";
            return Err(Error::new(ErrorKind::Aborted, message));
        }
        Ok(catalog)
    }

    /// Returns a reader that does not see later writes, because its rows may be read after them.
    pub(super) fn reader(&self, mode: LockMode) -> Reader {
        Reader::ReadWrite(self.txn.as_of(self.txn.visible_writes()).viewing(), mode)
    }

    /// Runs a statement inside the transaction. If it fails, its writes are undone.
    pub(crate) async fn run_any(&self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        let activity = &self.engine.activity;
        let database = self.pins.begun.schema().prefix();
        let execution = Execution::begin(activity, database, parsed, Some(&self.txn));
        self.presence.iter().for_each(|presence| presence.begin_statement(&parsed.text));
        let result = self.run_newest(parsed, params).await;
        self.presence.iter().for_each(|presence| presence.rest(Doing::InTransaction));
        match execution.of(as_written(result, parsed, params)) {
            Ok(result) => {
                let (txn, aborted) = (self.txn.clone(), self.aborted.clone());
                Ok(result.map_failure(move |error| reported(txn.clone(), aborted.clone(), error)))
            }
            Err(error) => Err(self.reported(error).await),
        }
    }

    /// Runs the only statement of the transaction. A query reads all its rows before the commit.
    pub(super) async fn run_to_end(&self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        let result = self.run_any(parsed, params).await?;
        if parsed.is_dml() {
            Ok(result)
        } else {
            Box::pin(result.gathered(self.engine.memory.share())).await
        }
    }

    /// Whether a statement or a read has failed with `Aborted`.
    pub(super) fn has_been_aborted(&self) -> bool {
        self.aborted.lock().is_some() || self.txn.is_aborted()
    }

    /// Whether that has happened, or the schema has changed.
    pub(super) async fn is_aborted(&self) -> bool {
        self.has_been_aborted()
            || self.enter().await.is_err_and(|error| error.kind() == ErrorKind::Aborted)
    }

    async fn run_newest(&self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        if self.txn.isolation().is_read_committed() {
            return Box::pin(self.run_committed(parsed, params)).await;
        }
        if self.txn.isolation().keeps_first_catalog() {
            return Box::pin(self.run_repeatable(parsed, params)).await;
        }
        self.enter().await?;
        let catalog = if parsed.shows_schema {
            self.txn.note_uses(&[tables::lease::WHOLE_SCHEMA]);
            self.as_old_as_rows(self.pin().newest().await?)?
        } else {
            self.pin().catalog().clone()
        };
        self.run_from(catalog, parsed, params).await
    }

    /// Runs a statement under a catalog, or under a newer one if it needs that.
    async fn run_from(
        &self,
        catalog: Arc<Catalog>,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        retry_with_newer(self, catalog, |catalog| async move {
            // Only the locks of the last run count.
            if self.txn.isolation().locks_writes_at_once() {
                self.txn.end_run(false);
            }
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
        if self.is_strict() && parsed.rules().checks_strict_reads() {
            self.check_reads(Statement { parsed, catalog, params })?;
        }
        let context = StatementContext {
            engine: &self.engine,
            catalog,
            schema: Some(self.pin().schema()),
            reader: self.reader(LockMode::Shared),
            verifies_reads: false,
            params,
            connection: parsed.connection(),
            caller: &self.caller,
            steps: &[],
            is_measured: parsed.run.is_profiled,
            has_low_priority: parsed.run.has_low_priority,
            secure_context: parsed.run.secure_context.as_ref(),
        };
        if parsed.has_steps() {
            return Box::pin(self.run_steps(context, parsed)).await;
        }
        if let Some(result) = read_statement(context, parsed, &self.request_tag).await {
            return self.pin().check_not_left(catalog).and(result);
        }
        let Some(change) = parsed.explained_change() else {
            return self.change(Statement { parsed, catalog, params }, None).await;
        };
        let (change, waits) = (
            change.with(|run| run.is_profiled = true),
            explain::Waits::begin(&self.reader(LockMode::Shared)),
        );
        let result =
            Box::pin(self.change(Statement { parsed: &change, catalog, params }, None)).await?;
        let first = format!("{}, rows={}", heading(&change, catalog), result.affected.unwrap_or(0));
        let below = result.profile().map(|profile| profile.lines()).unwrap_or_default();
        Ok(explain::result_of([vec![first], below, vec![waits.line()]].concat()))
    }

    /// `earlier` has the arguments of [`Change::after`], if the change is a later part of a statement.
    async fn change<'s>(
        &'s self,
        statement: Statement<'s>,
        earlier: Option<(&ReadWrite, &'s [StepRows<'s>])>,
    ) -> Result<ResultSet> {
        let undo = Undo::new(&self.txn);
        let active =
            begin(&self.engine, statement.catalog, statement.parsed, true, &self.request_tag);
        let change = Change::new(self, statement);
        let change = match earlier {
            Some((before, steps)) => change.after(before, steps),
            None => change,
        };
        let result = unless(&mut active.cancelled(), Box::pin(change.run())).await;
        // These checks compare rows of the snapshot with the newest rows (X29).
        let is_mixed = |error: &Error| {
            matches!(error.kind(), ErrorKind::AlreadyExists | ErrorKind::ForeignKey)
        };
        if result.as_ref().err().is_none_or(is_mixed) {
            Box::pin(self.txn.verify_writes()).await?;
        }
        let (result, of_indexes) = result?;
        if let Some(sleep) = statement.parsed.rules().take_sleep() {
            self.pins.begun.schema().client().pause(sleep).await;
        }
        let counted = self.written.set(self.txn.bytes_in_memory());
        counted.map_err(|error| error.with_hint("change fewer rows in one transaction"))?;
        self.count_change(statement, result.affected.unwrap_or(0), of_indexes)?;
        self.pin().check_not_left(statement.catalog)?;
        undo.keep();
        Ok(result)
    }
}

impl Catalogs for Transaction {
    fn after<'a>(&'a self, used: &'a Catalog, error: Error) -> BoxFuture<'a, Result<Arc<Catalog>>> {
        Box::pin(self.newer(used, error))
    }
}

#[doc(hidden)]
impl Transaction {
    /// Like [`buffer_all`](Self::buffer_all), for inserts into one table.
    pub fn insert_rows<'a>(
        &'a self,
        table: &'a str,
        runs: &'a [NewRows<'a>],
    ) -> BoxFuture<'a, Result<()>> {
        self.txn.keep_whole(); // the replicas then load the rows as files (I1)
        self.write(Writes::Rows { table, runs }, None)
    }

    /// Like [`insert_rows`](Self::insert_rows), for encoded rows in the order of their keys.
    pub fn insert_encoded<'a>(
        &'a self,
        encoder: &'a RowEncoder,
        rows: &'a [EncodedRow],
    ) -> BoxFuture<'a, Result<()>> {
        self.txn.keep_whole();
        self.write(Writes::Encoded(encoder, rows), None)
    }

    /// Runs a query or DML statement.
    pub fn run_parsed<'a>(
        &'a self,
        parsed: &'a Parsed,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move {
            if !parsed.is_repeatable() {
                return Err(
                    parsed.refusal("a transaction accepts only SELECT, INSERT, UPDATE and DELETE")
                );
            }
            self.run_any(parsed, params).await
        })
    }

    /// Returns the error to report for a failed statement or mutation. That is `Aborted` if the
    /// transaction has lost a lock, because `error` may come from a state that never existed (X30).
    pub async fn reported(&self, error: Error) -> Error {
        reported(self.txn.clone(), self.aborted.clone(), error).await
    }
}

/// The name of a statement's step, and the rows that it has left.
type StepRows<'s> = (&'s str, Vec<Row>);

/// See [`Transaction::reported`]. Stores the reason for an abort in `aborted`.
async fn reported(txn: ReadWrite, aborted: Aborted, error: Error) -> Error {
    let error = match error.kind() {
        ErrorKind::Aborted | ErrorKind::DeadlineExceeded | ErrorKind::Unavailable => error,
        _ => txn.confirm_reads().await.map_or_else(Error::from, |()| error),
    };
    if error.kind() == ErrorKind::Aborted {
        *aborted.lock() = Some(error.message().to_owned());
    }
    error
}

/// Changes that need no statement.
#[derive(Clone, Copy)]
pub(crate) enum Writes<'a> {
    Mutations(&'a [Mutation]),
    Encoded(&'a RowEncoder, &'a [EncodedRow]),
    Rows {
        table: &'a str,
        runs: &'a [NewRows<'a>],
    },
    /// Rows that may refer to those of a later part. A part without rows ends the statement.
    Part {
        table: &'a str,
        runs: &'a [NewRows<'a>],
        unchecked: &'a Mutex<Unchecked>,
    },
}

impl Writes<'_> {
    async fn apply(self, mut writer: Writer<'_>, catalog: &Catalog) -> Result<()> {
        match self {
            Writes::Mutations(mutations) if catalog.has_temporary() => {
                let resolved = Vec::from_iter(mutations.iter().map(|mutation| Mutation {
                    table: meant(catalog, &mutation.table).into(),
                    ..mutation.clone()
                }));
                Box::pin(writer.apply(&resolved)).await?
            }
            Writes::Mutations(mutations) => writer.apply(mutations).await?,
            Writes::Encoded(encoder, rows) => {
                Box::pin(writer.insert_encoded(encoder, rows)).await?
            }
            Writes::Rows { table, runs } => writer.insert_rows(table, runs).await?,
            Writes::Part { table, runs, unchecked } => {
                if catalog.find(table).is_some() {
                    writer.resume(std::mem::take(&mut unchecked.lock()));
                }
                writer.insert_rows(table, runs).await?;
                if !runs.is_empty() {
                    let rest = Box::pin(writer.suspend()).await?;
                    *unchecked.lock() = rest;
                    return Ok(());
                }
            }
        }
        writer.finish().await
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

/// Makes an error refer to the statement as the user wrote it.
fn as_written(result: Result<ResultSet>, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
    result.map_err(|error| locate(of_parameter(error, params), parsed))
}

/// Reads a whole row by its primary key.
pub(crate) async fn read(
    catalog: &Catalog,
    reader: &Reader,
    table: &str,
    key: &[Value],
) -> Result<Option<Row>> {
    let table: &Table = catalog.table(&meant(catalog, table))?;
    check_whole_rows(catalog, table)?;
    reader.note_uses(&[table.id()]);
    let key = encode(table, key)?;
    match reader.get_many(std::slice::from_ref(&key)).await?.pop().flatten() {
        Some(value) => Ok(table.decode(&key, &value)?),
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
    let table: &Table = catalog.table(&meant(catalog, table))?;
    check_whole_rows(catalog, table)?;
    reader.note_uses(&[table.id()]);
    let encoded = keys.iter().map(|key| encode(table, key));
    let encoded = encoded.collect::<Result<Vec<_>>>()?;
    let found = reader.get_many(&encoded).await?;
    let row = |(key, value): (&proto::Key, Option<proto::Value>)| match value {
        Some(value) => Ok(table.decode(key, &value)?),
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
        return Err(Error::type_error(format!(
            "the primary key of `{}` has {} columns, not {}",
            table.name(),
            table.key().len(),
            key.len()
        )));
    }
    let parts = table.key().iter().zip(key);
    let values = parts.map(|(part, value)| table.columns()[part.column].coerce(value.clone()));
    table.layout().encode(&values.collect::<Result<Row>>()?)
}

/// Lists a statement in `SPANNER_SYS` until the returned [`Active`] is dropped.
fn begin(
    engine: &Engine,
    catalog: &Catalog,
    parsed: &Parsed,
    is_read_write: bool,
    tag: &RequestTag,
) -> Active {
    let work = Work::Query { text: parsed.text.clone(), is_read_write };
    engine.activity.begin(catalog.prefix, work, tag.clone())
}

async fn run_query(
    context: StatementContext<'_>,
    parsed: &Parsed,
    tag: &RequestTag,
) -> Result<ResultSet> {
    let StatementContext { engine, catalog, params, .. } = context;
    let program = parsed.query_program(catalog, params, context.is_locking())?;
    // Such a query is not worth listing among the active ones.
    if program.plan.has_one_row() {
        return program.query(context, None, ()).await;
    }
    let active = begin(engine, catalog, parsed, context.is_locking(), tag);
    let mut cancelled = active.cancelled();
    let result = unless(
        &mut cancelled,
        Box::pin(program.query(context, parsed.run.estimates.as_ref(), active)),
    )
    .await?;
    Ok(result.until(cancelled))
}

/// Awaits a statement's work, and drops it if the statement is cancelled first.
pub(super) async fn unless<T>(
    cancelled: &mut BoxFuture<'static, Error>,
    work: BoxFuture<'_, Result<T>>,
) -> Result<T> {
    match select(cancelled, work).await {
        Either::Left((error, _)) => Err(error),
        Either::Right((done, _)) => done,
    }
}

/// Runs a read-only statement. Returns `None` if the statement changes rows.
async fn read_statement(
    context: StatementContext<'_>,
    parsed: &Parsed,
    tag: &RequestTag,
) -> Option<Result<ResultSet>> {
    let StatementContext { catalog, params, .. } = context;
    let table = |name: &Name| {
        catalog.table(&meant(catalog, &name.text)).map_err(|error| error.at(name.position))
    };
    Some(match parsed.statement() {
        Ast::Query(_) => run_query(context, parsed, tag).await,
        Ast::Explain { analyze, .. } => {
            Box::pin(explain(StatementContext { is_measured: *analyze, ..context }, parsed)).await
        }
        Ast::ExplainChange { analyze: false, .. } => {
            let change = parsed.explained_change()?;
            let lines = Statement { parsed: &change, catalog, params }.explain(context);
            Box::pin(lines).await.map(explain::result_of)
        }
        Ast::Show(Show::Tables) => Ok(show::tables(catalog)),
        Ast::Show(Show::Indexes(None)) => Ok(show::indexes(catalog.tables())),
        Ast::Show(Show::Indexes(Some(name))) => {
            table(name).map(|table| show::indexes(std::iter::once(table)))
        }
        Ast::Show(Show::Columns(name)) => {
            table(name).map(|table| show::describe(table)).or_else(|error| {
                show::describe_file(parsed.files().filter(|_| !catalog.is_strict()), &name.text)
                    .unwrap_or(Err(error))
            })
        }
        Ast::Show(Show::CreateTable(name)) => {
            table(name).and_then(|table| show::create_statement(table, catalog))
        }
        _ => return None,
    })
}

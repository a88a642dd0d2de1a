//! A read-write transaction, and the way of a statement through it.

pub(super) mod ddl_locks;
mod draft;
mod keys;
mod pins;
mod queries;
mod read_committed;
mod read_only;
mod steps;
mod table_locks;
pub(super) mod truncate;
mod writes;

pub(super) use draft::Draft;
pub(super) use pins::Pins;
pub(super) use queries::unless;
pub use read_only::ReadOnlyTransaction;
pub(crate) use writes::Writes;

use super::dml::Change;
use super::dml::search::{Statement, heading};
use super::newer_catalogs::retry_with_newer;
use super::strict::Ledger;
use crate::query::Params;
use crate::query::engine::Engine;
use crate::query::explain;
use crate::query::memory::Share;
use crate::query::parsed::Parsed;
use crate::query::program::StatementContext;
use crate::query::result::{Aborted, ResultSet};
use crate::sessions::{Doing, Presence};
use crate::system::activity::{Active, Tag as RequestTag};
use crate::system::statements::Execution;
use futures::future::BoxFuture;
use keys::{read, read_many};
use parking_lot::Mutex;
use proto::request::LockMode;
use queries::{as_written, begin, read_statement};
use std::sync::Arc;
use tables::catalog::Catalog;
use tables::read::Reader;
use tables::write::{Deferred, Due, EncodedRow, NewRows, RowEncoder};
use tables::{Error, ErrorKind, Result, Row, Value};
use txn::client::ReadWrite;
use writes::Undo;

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

    /// The underlying transaction, for operations without SQL.
    pub fn inner(&self) -> &ReadWrite {
        &self.txn
    }

    /// The schema that the transaction uses. It does not include root tables that other clients
    /// created after the schema was read, although statements can still use those tables.
    pub fn catalog(&self) -> &Arc<Catalog> {
        self.pin().catalog()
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

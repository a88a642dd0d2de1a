//! Transactions with an explicit commit or rollback, and row lookups by key. Servers that implement
//! other databases' protocols need both.

use super::database::Database;
use super::newer_catalogs::retry_with_newer;
use super::transaction::{ReadOnlyTransaction, Transaction};
use crate::sessions::{Doing, Interface};
use crate::system::attempts::Commit;
use futures::future::BoxFuture;
use proto::claim::Claim;
use proto::request::{Age, LockMode, Receipt};
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;
use tables::Result;
use tables::catalog::{Access, Catalog, Table};
use tables::read::{Reader, Span, TableRows};
use tables::write::Writer;
use tables::{Code, Error, ErrorKind};
use txn::client::Begin;

/// How often an open transaction checks whether the schema has changed.
const SCHEMA_CHECK_EVERY: Duration = Duration::from_millis(100);
/// How often a transaction gives up its locks again, because the message may be lost.
const GIVE_UP_AGAIN: Duration = Duration::from_secs(2);

impl Database {
    /// Begins a read-write transaction, which the caller ends with [`commit`](Transaction::commit)
    /// or [`rollback`](Transaction::rollback). Its groups abort it after ten seconds without a
    /// request. Use `transaction.inner().keep_alive_every(…)` to prevent that.
    ///
    /// When retrying an aborted attempt, pass that attempt's [`Transaction::age`] as `age`.
    /// Otherwise, frequent conflicts can abort every attempt (X2).
    ///
    /// # Errors
    /// The schema cannot be read.
    pub fn begin_transaction(&self, age: Option<Age>) -> BoxFuture<'_, Result<Transaction>> {
        self.begin_as(Begin { age, ..Begin::default() })
    }

    /// Whether the database was dropped, as far as this process knows.
    pub fn is_dropped(&self) -> bool {
        self.schema.last().is_dropped
    }
}

#[doc(hidden)]
impl Database {
    /// Like [`begin_transaction`](Self::begin_transaction), with any isolation and way of waiting.
    pub fn begin_as(&self, begin: Begin) -> BoxFuture<'_, Result<Transaction>> {
        Box::pin(async move {
            let pin = self.enter().await?;
            Ok(self.wrap(self.client.begin_as(begin)?, pin))
        })
    }
}

impl ReadOnlyTransaction {
    /// Returns a tagged handle to the same transaction. `SPANNER_SYS.OLDEST_ACTIVE_QUERIES` shows
    /// the tag for each query that runs through this handle.
    #[must_use]
    pub fn with_request_tag(&self, tag: Option<&str>) -> ReadOnlyTransaction {
        ReadOnlyTransaction { request_tag: tag.map(Arc::from), ..self.clone() }
    }
}

#[doc(hidden)]
impl ReadOnlyTransaction {
    /// Chooses the replicas for all further reads.
    pub fn direct(&self, direction: txn::client::Direction) {
        self.snapshot.direct(direction);
    }
}

impl Transaction {
    /// Sets the tag that `SPANNER_SYS.ACTIVE_TRANSACTIONS` shows for the transaction.
    pub fn set_tag(&self, tag: &str) {
        self.active.set_tag(tag);
    }

    /// Keeps the transaction out of the change streams that have the option `allow_txn_exclusion`.
    pub fn exclude_from_change_streams(&self) {
        self.active.exclude();
    }

    /// Returns a tagged handle to the same transaction. `SPANNER_SYS.OLDEST_ACTIVE_QUERIES` shows
    /// the tag for each statement that runs through this handle.
    #[must_use]
    pub fn with_request_tag(&self, tag: Option<&str>) -> Transaction {
        Transaction { request_tag: tag.map(Arc::from), ..self.clone() }
    }

    /// Commits a transaction from [`Database::begin_transaction`].
    ///
    /// # Errors
    /// `Aborted` means that no write took effect, so retry the transaction. `OutcomeUnknown` means
    /// that the coordinator did not respond in time. Call `inner().outcome()` to ask it again.
    pub fn commit(&self) -> BoxFuture<'_, Result<Receipt>> {
        Box::pin(async move {
            if let Err(error) = self.check_deferred(true).await {
                self.rollback().await;
                return Err(error);
            }
            if self.draft.is_some() {
                return Box::pin(self.clone().commit_draft()).await;
            }
            self.enter().await?.bind_as(&self.txn, &self.active.author()).await?;
            let commit = Commit::begin(self.active.clone(), self.txn.written_bytes());
            let committed = self.txn.commit().await;
            self.written.clear();
            commit.end(committed.as_ref().is_err_and(|error| error.is_aborted()));
            Ok(committed?)
        })
    }

    /// Rolls back a transaction from [`Database::begin_transaction`].
    pub async fn rollback(&self) {
        self.txn.rollback().await;
        self.written.clear();
    }

    /// The transaction's age, which carries over to the next attempt (X2).
    pub fn age(&self) -> Age {
        self.txn.age()
    }

    /// Like [`table`](Self::table), but an error has its code and its subject.
    pub async fn table(&self, name: &str) -> Result<Arc<Table>> {
        self.catalog_with(&[name]).await?.table(name).cloned()
    }

    /// Finds a table, and the position of its `index`. Another client may have just filled that.
    pub async fn source(&self, table: &str, index: Option<&str>) -> Result<Source> {
        let catalog = self.enter().await?.catalog().clone();
        let found =
            retry_with_newer(self, catalog, |catalog| ready(source(&catalog, table, index)));
        found.await.inspect(|(table, _)| self.txn.note_uses(&[table.id()]))
    }

    /// Like [`rows_within`](Self::rows_within), but an error has its code and its subject.
    pub fn rows_within(
        &self,
        table: &Arc<Table>,
        index: Option<usize>,
        spans: &[Span],
        mode: LockMode,
        access: Access<'_>,
    ) -> Result<TableRows> {
        check_span_access(self.catalog(), table, index, spans, access)?;
        TableRows::within(self.reader(mode), table.clone(), index, spans)
    }

    /// Like [`rows_within`](Self::rows_within), but locks only the columns at these
    /// positions. The caller must not use the other columns of the rows (X18).
    pub fn columns_within(
        &self,
        table: &Arc<Table>,
        index: Option<usize>,
        spans: &[Span],
        columns: &[usize],
    ) -> Result<TableRows> {
        check_span_access(self.catalog(), table, index, spans, Access::Select(columns))?;
        let path = index.map_or(table.path(), |index| table.indexes()[index].path());
        let claim = Claim::reader(path.id(), table.columns_to_read(columns));
        let txn = self.txn.as_of(self.txn.visible_writes()).claiming(claim).viewing();
        let reader = Reader::ReadWrite(txn, LockMode::Shared);
        TableRows::within(reader, table.clone(), index, spans)
    }
}

#[doc(hidden)]
impl Transaction {
    /// Lists the transaction as a session of the Cloud Spanner API.
    pub fn attend(&mut self, database: &Database) {
        let presence = self.presence.insert(database.attend(Interface::Spanner));
        presence.add_attempt(&self.txn);
        presence.rest(Doing::InTransaction);
    }

    /// Fails if somebody has ended that session.
    ///
    /// # Errors
    /// `Cancelled`.
    pub fn check_wanted(&self) -> Result<()> {
        self.presence.as_ref().map_or(Ok(()), |presence| presence.check())
    }

    /// Returns a catalog that the transaction may use, and that has these tables.
    ///
    /// # Errors
    /// `UnknownTable`.
    pub async fn catalog_with(&self, tables: &[&str]) -> Result<Arc<Catalog>> {
        let with_all = |catalog: Arc<Catalog>| {
            let note = |table: &Arc<Table>| self.txn.note_uses(&[table.id()]);
            let found = tables.iter().try_for_each(|name| catalog.table(name).map(note));
            ready(found.map(|()| catalog))
        };
        retry_with_newer(self, self.enter().await?.catalog().clone(), with_all).await
    }

    /// Begins a batch of changes under a catalog from [`catalog_with`](Self::catalog_with). After
    /// an error, the caller must roll the transaction back.
    pub fn writer<'t>(&'t self, catalog: &'t Catalog) -> Writer<'t> {
        Writer::new(&self.txn, catalog).with(self.pin().schema()).deferring(self.deferred.as_ref())
    }

    /// Returns a handle for queries that see only the first `count` writes of the transaction.
    #[must_use]
    pub fn as_of(&self, count: usize) -> Transaction {
        Transaction { txn: self.txn.as_of(count), ..self.clone() }
    }

    /// Returns a task that runs until the transaction ends. Once a schema change has made the
    /// commit impossible, the task gives up the locks, so that they delay no job of the change.
    pub fn yield_to_schema_changes(&self) -> BoxFuture<'static, ()> {
        let txn = self.txn.clone();
        let pins = self.pins.clone();
        Box::pin(async move {
            let mut pause = SCHEMA_CHECK_EVERY;
            while !txn.has_ended() {
                if let Some(used) = pins.used.get()
                    && used
                        .last()
                        .pin
                        .follow(&txn)
                        .await
                        .is_err_and(|error| error.kind() == ErrorKind::Aborted)
                {
                    txn.give_up_locks();
                    pause = GIVE_UP_AGAIN;
                }
                pins.begun.schema().client().pause(pause).await;
            }
        })
    }
}

impl ReadOnlyTransaction {
    /// Like [`table`](Self::table), but an error has its code and its subject.
    pub async fn table(&self, name: &str) -> Result<Arc<Table>> {
        Ok(self.source(name, None).await?.0)
    }

    /// Finds a table, and the position of its `index`. Another client may have just filled that.
    pub async fn source(&self, table: &str, index: Option<&str>) -> Result<Source> {
        let catalog = self.schema.settle().await?;
        retry_with_newer(&self.schema, catalog, |catalog| ready(source(&catalog, table, index)))
            .await
    }

    /// Like [`rows_within`](Self::rows_within), but an error has its code and its subject.
    pub fn rows_within(
        &self,
        table: &Arc<Table>,
        index: Option<usize>,
        spans: &[Span],
        columns: &[usize],
    ) -> Result<TableRows> {
        check_span_access(self.schema.catalog(), table, index, spans, Access::Select(columns))?;
        let reader = Reader::Snapshot(self.snapshot.clone());
        TableRows::within(reader, table.clone(), index, spans)
    }
}

/// Checks that the session has the privileges for `access` on these spans. Reading by key or
/// through an index also requires read access to the key columns, because it reveals their values
/// just as `WHERE` and `ORDER BY` do.
fn check_span_access(
    catalog: &Catalog,
    table: &Table,
    index: Option<usize>,
    spans: &[Span],
    access: Access<'_>,
) -> Result<()> {
    catalog.check(table, access)?;
    if catalog.rights.is_none() || !matches!(access, Access::Select(_)) {
        return Ok(());
    }
    let key: Vec<usize> = match index {
        Some(index) => table.indexes()[index].indexed().to_vec(),
        None if *spans == [Span::all()] => return Ok(()),
        None => table.key().iter().map(|part| part.column).collect(),
    };
    catalog.check(table, Access::Select(&key))
}

/// A table, and the position of the index to read.
type Source = (Arc<Table>, Option<usize>);

fn source(catalog: &Catalog, table: &str, index: Option<&str>) -> Result<Source> {
    let table = catalog.table(table)?;
    Ok((table.clone(), index.map(|name| index_of(table, name)).transpose()?))
}

/// Looks up an index by name, and returns its position among the table's indexes.
///
/// # Errors
/// `UnknownTable` if the table has no such index, or if the index is being built or dropped.
pub fn index_of(table: &Table, name: &str) -> Result<usize> {
    let is_meant = |index: &tables::catalog::TableIndex| {
        index.is_readable() && index.definition().is_named(name)
    };
    table.indexes().iter().position(is_meant).ok_or_else(|| {
        let message = format!("table `{}` has no index `{name}`", table.name());
        Error::new(Code::UnknownIndex, message).with_table(table.name()).with_object("index", name)
    })
}

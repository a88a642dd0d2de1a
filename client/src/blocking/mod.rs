//! The calls of [`api`] for programs without `async`: `use client::blocking::*`.
//!
//! ```
//! use client::blocking::*;
//!
//! let db = Db::open("temporary")?;
//! db.migrate_embedded(include_migrations!("examples/migrations"))?;
//! db.transact(|txn| {
//!     let pages: i64 = txn.query_scalar("SELECT pages FROM books WHERE id = 1")?;
//!     txn.exec(("UPDATE books SET pages = @pages WHERE id = 2", params! { "pages" => pages }))
//! })?;
//! let mut total = 0;
//! for pages in db.query_stream::<i64>("SELECT pages FROM books")? {
//!     total += pages?;
//! }
//! assert_eq!(total, 624);
//! # Ok::<(), Error>(())
//! ```
//!
//! Threads can share a [`Db`]. The universe closes when its last handle of any kind is dropped.
//!
//! # Panics
//! A call in an asynchronous task panics: use [`api`] there. Handles can be dropped anywhere.

mod calls;
mod host;

#[doc(no_inline)]
pub use crate::api::{
    Bind, ChangeKind, ChangedRows, Code, Columns, DbBuilder, Error, FromRow, Mutation,
    MutationKind, NanoTimestamp, Params, Prepared, Record, SqlValue, TimestampBound, ToRow,
    include_migrations, params,
};

use crate::api::{self, DatabaseCalls, ManualTransaction, Rows};
use crate::{ChangeBatch, CommitReceipt, Field, ReadOnlyTransaction, Scripts, Timestamp};
use crate::{TransactionBuilder, WatchBuilder};
use futures::{FutureExt, StreamExt, stream};
use host::{Host, Hosted};
use std::fmt;
use std::path::Path;
use tokio::task::{block_in_place, yield_now};

/// A database. Each call is a transaction of its own.
#[derive(Clone)]
pub struct Db(Hosted<api::Db>);

/// A read-write transaction. Dropping it and its iterators rolls it back.
#[must_use = "call `commit`"]
pub struct Transaction(Hosted<ManualTransaction>);

/// A read-only transaction. It sees all tables at one timestamp, and takes no locks.
#[derive(Clone)]
pub struct Snapshot(Hosted<ReadOnlyTransaction>);

/// Runs statements one after the other, with settings and with `BEGIN` and `COMMIT`.
pub struct Session(Hosted<crate::Session>);

/// The rows of a query, or the batches of a change stream, as they arrive.
pub struct Iter<T>(Hosted<Rows<T>>);

impl Db {
    /// Opens the `main` database at an [address](api::Db::open).
    pub fn open(address: &str) -> Result<Db, Error> {
        Db::open_with(DbBuilder::default(), address)
    }

    /// Like [`open`](Self::open), with settings such as `DbBuilder::default().replicas(3)`.
    pub fn open_with(builder: DbBuilder, address: &str) -> Result<Db, Error> {
        Host::open(builder.open(address)).map(Db)
    }

    /// Opens the `main` database in a [folder](api::Db::open_path).
    #[cfg(feature = "embedded")]
    pub fn open_path(folder: impl AsRef<std::path::Path>) -> Result<Db, Error> {
        Host::open(api::Db::open_path(folder)).map(Db)
    }

    /// Creates a database in GoogleSQL with the schema of `statements`, and opens it.
    pub fn create_database(&self, name: &str, statements: &[&str]) -> Result<Db, Error> {
        let (host, db) = self.0.parts();
        Ok(Db(host.hold(host.wait(db.create_database(name, statements))?)))
    }

    /// Returns the names of the universe's databases.
    pub fn list_databases(&self) -> Result<Vec<String>, Error> {
        let (host, db) = self.0.parts();
        host.wait(db.list_databases())
    }

    /// Drops a database with all its tables.
    pub fn drop_database(&self, name: &str) -> Result<(), Error> {
        let (host, db) = self.0.parts();
        host.wait(db.drop_database(name))
    }

    /// Returns the handle that makes the next commits fail, like [`api::Db::faults`].
    #[cfg(feature = "embedded")]
    pub fn faults(&self) -> Result<&crate::Faults, Error> {
        self.0.parts().1.faults()
    }

    /// Commits each group of mutations on its own, and returns a result for each.
    pub fn mutate_groups(&self, groups: Vec<Vec<Mutation>>) -> Vec<Result<CommitReceipt, Error>> {
        let (host, db) = self.0.parts();
        host.wait(db.mutate_groups(groups))
    }

    /// Opens another database of the same universe, without a role.
    pub fn open_database(&self, name: &str) -> Result<Db, Error> {
        let (host, db) = self.0.parts();
        Ok(Db(host.hold(host.wait(db.open_database(name))?)))
    }

    /// Returns a handle whose calls have only the privileges of a role.
    pub fn with_role(&self, role: &str) -> Result<Db, Error> {
        let (host, db) = self.0.parts();
        Ok(Db(host.hold(host.wait(db.with_role(role))?)))
    }

    /// Commits if the closure returns `Ok`, and rolls back otherwise. After an abort, the closure
    /// is called again.
    pub fn transact<T, E: From<Error>>(
        &self,
        work: impl FnMut(&Transaction) -> Result<T, E>,
    ) -> Result<(T, CommitReceipt), E> {
        self.transact_with(|options| options, work)
    }

    /// Like [`transact`](Self::transact), with options such as `|options| options.tag("closing")`.
    /// A deadline cannot interrupt the closure between its calls.
    pub fn transact_with<T, E: From<Error>>(
        &self,
        options: impl FnOnce(TransactionBuilder<'_>) -> TransactionBuilder<'_>,
        mut work: impl FnMut(&Transaction) -> Result<T, E>,
    ) -> Result<(T, CommitReceipt), E> {
        let (host, db) = self.0.parts();
        host.wait(options(db.transaction()).transact(|transaction| {
            let transaction = Transaction(host.hold(ManualTransaction::new(transaction)));
            let result = block_in_place(|| work(&transaction));
            // The closure's calls may have consumed a wake-up of this thread, such as the deadline.
            yield_now().map(move |()| result)
        }))
    }

    /// Begins a transaction that the program ends. It is not retried after an abort.
    pub fn begin(&self) -> Result<Transaction, Error> {
        let (host, db) = self.0.parts();
        Ok(Transaction(host.hold(host.wait(db.begin())?)))
    }

    /// Begins a read-only transaction.
    pub fn snapshot(&self, bound: TimestampBound) -> Result<Snapshot, Error> {
        let (host, db) = self.0.parts();
        Ok(Snapshot(host.hold(host.wait(db.snapshot(bound))?)))
    }

    /// Like [`snapshot`](Self::snapshot), with options such as `|options| options.tag("report")`.
    pub fn snapshot_with(
        &self,
        options: impl FnOnce(TransactionBuilder<'_>) -> TransactionBuilder<'_>,
        bound: TimestampBound,
    ) -> Result<Snapshot, Error> {
        let (host, db) = self.0.parts();
        Ok(Snapshot(host.hold(host.wait(options(db.transaction()).snapshot(bound))?)))
    }

    /// Starts a session.
    pub fn session(&self) -> Session {
        let (host, db) = self.0.parts();
        Session(host.hold(db.session()))
    }

    /// Parses a statement once, like [`Database::prepare`](crate::Database::prepare).
    pub fn prepare(&self, sql: &str, types: &[Field]) -> Result<Prepared, Error> {
        let (host, db) = self.0.parts();
        host.wait(db.prepare(sql, types))
    }

    /// Runs statements up to the first error, like [`Scripts::run_script`].
    pub fn run_script(&self, script: &str) -> Result<(), Error> {
        let (host, db) = self.0.parts();
        host.wait(db.run_script(script))
    }

    /// Applies the new files of a folder, like [`Scripts::migrate`].
    pub fn migrate(&self, folder: impl AsRef<Path>) -> Result<Vec<String>, Error> {
        let (host, db) = self.0.parts();
        host.wait(db.migrate(folder))
    }

    /// Applies the new files of a list, like [`DatabaseCalls::migrate_embedded`].
    pub fn migrate_embedded(&self, files: &[(&str, &str)]) -> Result<Vec<String>, Error> {
        let (host, db) = self.0.parts();
        host.wait(db.migrate_embedded(files))
    }

    /// Opens a change stream, with options such as `|options| options.after(saved)`. An error ends
    /// the batches; open the stream again after the timestamp of the last one.
    pub fn watch(
        &self,
        name: &str,
        options: impl FnOnce(WatchBuilder<'_>) -> WatchBuilder<'_>,
    ) -> Result<Iter<ChangeBatch>, Error> {
        let (host, db) = self.0.parts();
        let watch = host.wait(options(db.watch(name)).start())?;
        let batches = stream::try_unfold(watch, |mut watch| async move {
            let batch = watch.next().await?;
            Ok::<_, Error>(batch.map(|batch| (batch, watch)))
        });
        Ok(Iter(host.hold(batches.boxed())))
    }
}

impl fmt::Debug for Db {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.0.parts().1, f)
    }
}

impl Transaction {
    /// Commits, like [`ManualTransaction::commit`].
    pub fn commit(self) -> Result<CommitReceipt, Error> {
        self.0.end(ManualTransaction::commit)
    }

    /// Discards the writes, and releases the locks.
    pub fn rollback(self) {
        self.0.end(ManualTransaction::rollback);
    }
}

impl Snapshot {
    /// The timestamp of all reads.
    pub fn timestamp(&self) -> Timestamp {
        self.0.parts().1.timestamp()
    }
}

impl<T> Iterator for Iter<T> {
    type Item = Result<T, Error>;

    fn next(&mut self) -> Option<Self::Item> {
        let (host, items) = self.0.parts_mut();
        host.wait(items.next())
    }
}

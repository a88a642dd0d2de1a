//! A sequence of statements, with its transaction and its settings.

use crate::execute::{Database, Params, Prepared, ResultSet};
use futures::future::BoxFuture;
use proto::request::Receipt;
use std::sync::{Arc, OnceLock};
use tables::convert::{Release, ToLive};
use tables::{Error, Result};
use truetime::Timestamp;
use txn::client::SessionToken;

pub use live::{JobProgress, JobWatcher, MoveWatcher};

/// Runs statements one after the other. Dropping a session rolls back its open transaction.
///
/// `client::api::SessionCalls` has the typed successors of `execute` and `run`.
pub struct Session {
    live: live::Session,
    database: Arc<Database>,
    /// The database after a `USE`, until the next statement begins.
    used: OnceLock<Arc<Database>>,
    shows_nanos: bool,
}

impl Session {
    /// Runs exactly one statement.
    ///
    /// # Errors
    /// Returns an error if the statement is invalid or fails. [`render`](crate::SqlError::render) shows the
    /// error's position.
    pub async fn execute(&mut self, sql: &str) -> Result<ResultSet> {
        self.execute_with(sql, &Params::new()).await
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
            let result = self.begin().execute_with(sql, &params.to_live()).await?;
            Ok(self.released(result))
        })
    }

    /// Runs a prepared statement of any kind.
    ///
    /// # Errors
    /// A value does not have its declared type, or the statement fails.
    pub fn run<'a>(
        &'a mut self,
        statement: &'a Prepared,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet, Error>> {
        Box::pin(async move {
            let result = self.begin().run(statement.live(), &params.to_live()).await?;
            Ok(self.released(result))
        })
    }

    /// Makes results keep the nanoseconds of timestamps; see [`crate::Value::timestamp_with_nanos`].
    pub fn show_nanos(&mut self) {
        self.shows_nanos = true;
    }

    /// Creates a session with the same database, role, staleness bound, statement timeout and token
    /// as this one, but with no open transaction.
    pub fn successor(&self) -> Session {
        Session {
            shows_nanos: self.shows_nanos,
            ..Session::new(self.live.successor(), self.database().clone())
        }
    }

    /// The database.
    pub fn database(&self) -> &Arc<Database> {
        if Arc::ptr_eq(self.database.live(), self.live.database()) {
            return &self.database;
        }
        self.used.get_or_init(|| self.live.database().clone().release())
    }

    /// Whether a transaction is open. A failed transaction counts as open until `ROLLBACK`.
    pub fn in_transaction(&self) -> bool {
        self.live.in_transaction()
    }

    /// Whether a batch of schema changes is open.
    pub fn in_batch(&self) -> bool {
        self.live.in_batch()
    }

    /// Whether the open transaction was aborted and is waiting for `ROLLBACK`.
    pub fn is_failed(&self) -> bool {
        self.live.is_failed()
    }

    /// The receipt of the session's last commit.
    pub fn last_commit(&self) -> Option<&Receipt> {
        self.live.last_commit()
    }

    /// The timestamp of the session's most recent lock-free read.
    pub fn last_read(&self) -> Option<Timestamp> {
        self.live.last_read()
    }

    /// A token that covers everything the session has read and written. Another session can
    /// pass it to `TimestampBound::Session` to see data that is at least as recent.
    pub fn token(&self) -> SessionToken {
        self.live.token()
    }

    /// Merges in another session's token. Reads with `READ_ONLY_STALENESS = 'SESSION'` then see at
    /// least what that session has seen.
    pub fn observe(&mut self, token: SessionToken) {
        self.live.observe(token)
    }

    /// Sets the progress callback for schema changes in this session. Pass `None` to remove it.
    pub fn watch_jobs(&mut self, watcher: Option<JobWatcher>) {
        self.live.watch_jobs(watcher)
    }

    /// Sets the progress callback for `MOVE` statements in this session. Pass `None` to remove it.
    pub fn watch_moves(&mut self, watcher: Option<MoveWatcher>) {
        self.live.watch_moves(watcher)
    }

    pub(crate) fn new(live: live::Session, database: Arc<Database>) -> Session {
        Session { live, database, used: OnceLock::new(), shows_nanos: false }
    }

    /// The live handle, for a statement that may change the database.
    #[doc(hidden)]
    pub fn begin(&mut self) -> &mut live::Session {
        if let Some(used) = self.used.take() {
            self.database = used;
        }
        &mut self.live
    }

    fn released(&self, result: live::ResultSet) -> ResultSet {
        let mut result: ResultSet = result.release();
        if self.shows_nanos {
            result.show_nanos();
        }
        result
    }
}

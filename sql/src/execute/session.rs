//! A session runs statements one after the other, inside or outside a transaction.
//!
//! `state.rs` has its state machine, and `rules.rs` all that differs between its interfaces.
//!
//! - Outside a transaction, each statement is its own transaction. DML is retried automatically. A
//!   query reads from one snapshot, chosen according to `READ_ONLY_STALENESS`.
//! - Inside a transaction, a failed statement is undone and the transaction continues. If the
//!   transaction itself is aborted, the session cannot read or write rows until `ROLLBACK`.
//! - A read-write transaction sends a keep-alive to its groups every few seconds (X4).

mod batch;
mod bulk;
mod calls;
mod control;
pub(super) mod create_as;
mod online;
pub(crate) mod postgres;
mod progress;
mod route;
pub(crate) mod rules;
mod savepoints;
mod schema;
mod settings;
pub(crate) mod state;
pub(crate) mod timeout;
mod universe;

use super::database::Database;
use super::locate::locate;
use super::transaction::Transaction;
use super::{operator, show, users};
use crate::parser::session::staleness_text;
use crate::parser::{Ast, Dml};
use crate::parser::{SchemaCommand, SessionCommand};
use crate::query::Params;
use crate::query::parsed::Parsed;
use crate::query::result::{Command, ResultSet};
use batch::Batch;
use engine::Settings;
use futures::future::BoxFuture;
pub use progress::{JobProgress, JobWatcher};
use proto::request::Age;
use proto::request::Receipt;
use rules::{NativeRules, Rules};
use savepoints::Savepoint;
use state::{Event, Phase, Work};
use std::sync::Arc;
use std::time::Duration;
use tables::Result;
use tables::{Error, ErrorKind};
use tokio::task::AbortHandle;
use truetime::Timestamp;
use txn::client::{MovedRange, ReadWrite, SessionToken, TimestampBound};

/// The keep-alive interval for an open transaction.
const KEEP_ALIVE: Duration = Duration::from_secs(3);

/// The task that sends a transaction's keep-alives. Dropping this value stops the task.
struct KeepAlive(AbortHandle);

impl KeepAlive {
    fn start(txn: ReadWrite) -> KeepAlive {
        // The task's result can be ignored, because an aborted transaction reports the reason on
        // its next statement.
        let task = tokio::spawn(async move { txn.keep_alive_every(KEEP_ALIVE).await });
        KeepAlive(task.abort_handle())
    }
}

impl Drop for KeepAlive {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Runs statements one after the other. Dropping a session rolls back its open transaction.
pub struct Session {
    database: Arc<Database>,
    /// The role that the session was started with, if any. If it is set, `SET ROLE` is rejected.
    role: Option<Arc<str>>,
    rules: Arc<dyn Rules>,
    phase: Phase,
    work: Work,
    /// The savepoints of the open transaction, oldest first.
    savepoints: Vec<Savepoint>,
    pub(crate) staleness: TimestampBound,
    /// What the last schema change in PostgreSQL's dialect has skipped.
    pub(crate) notices: Vec<String>,
    commit: Option<Receipt>,
    read: Option<Timestamp>,
    token: SessionToken,
    watcher: Option<MoveWatcher>,
    job_watcher: Option<JobWatcher>,
    batch: Option<Batch>,
    /// The age of the last transaction, if that was aborted. The next one inherits it (X2).
    age: Option<Age>,
    /// `STATEMENT_TIMEOUT`.
    timeout: Option<Duration>,
    /// How statements are planned. Only the checker changes this.
    pub settings: Settings,
}

/// A callback that receives progress updates from a `MOVE`.
pub type MoveWatcher = Arc<dyn Fn(MovedRange) + Send + Sync>;

impl Session {
    pub(crate) fn new(database: Arc<Database>) -> Session {
        Session::with_rules(database, Arc::new(NativeRules))
    }

    pub(crate) fn with_rules(database: Arc<Database>, rules: Arc<dyn Rules>) -> Session {
        Session {
            role: database.role.clone().filter(|_| database.user.is_none()),
            database,
            rules,
            phase: Phase::Idle,
            work: Work::None,
            savepoints: Vec::new(),
            staleness: TimestampBound::Strong,
            notices: Vec::new(),
            commit: None,
            read: None,
            token: SessionToken::default(),
            watcher: None,
            job_watcher: None,
            batch: None,
            age: None,
            timeout: None,
            settings: Settings::default(),
        }
    }

    /// Creates a session with the same database, role, staleness bound, statement timeout and token
    /// as this one, but with no open transaction.
    pub fn successor(&self) -> Session {
        let staleness = self.staleness;
        let token = self.token;
        let role = self.role.clone();
        Session {
            staleness,
            token,
            role,
            timeout: self.timeout,
            ..Session::new(self.database.clone())
        }
    }

    /// Sets the progress callback for `MOVE` statements in this session. Pass `None` to remove it.
    pub fn watch_moves(&mut self, watcher: Option<MoveWatcher>) {
        self.watcher = watcher;
    }

    /// Whether a transaction is open. A failed transaction counts as open until `ROLLBACK`.
    pub fn in_transaction(&self) -> bool {
        !matches!(self.phase, Phase::Idle)
    }

    /// Whether the open transaction was aborted and is waiting for `ROLLBACK`.
    pub fn is_failed(&self) -> bool {
        matches!(self.phase, Phase::Failed | Phase::Aborted { .. })
    }

    pub(crate) fn phase(&self) -> &Phase {
        &self.phase
    }

    /// The receipt of the session's last commit.
    pub fn last_commit(&self) -> Option<&Receipt> {
        self.commit.as_ref()
    }

    /// The timestamp of the session's most recent lock-free read.
    pub fn last_read(&self) -> Option<Timestamp> {
        self.read
    }

    /// A token that covers everything the session has read and written (R4). Another session can
    /// pass it to `TimestampBound::Session` to see data that is at least as recent.
    pub fn token(&self) -> SessionToken {
        self.token
    }

    /// Merges in another session's token. Reads with `READ_ONLY_STALENESS = 'SESSION'` then see at
    /// least what that session has seen.
    pub fn observe(&mut self, token: SessionToken) {
        self.token = self.token.merge(token);
    }

    /// The staleness bound for the next lock-free read.
    fn bound(&self) -> TimestampBound {
        match self.staleness {
            TimestampBound::Session(token) => TimestampBound::Session(token.merge(self.token)),
            other => other,
        }
    }

    fn has_read(&mut self, at: Timestamp) {
        self.read = Some(at);
        self.token.observe(at);
    }

    fn has_committed(&mut self, receipt: Receipt) {
        self.token.observe(receipt.timestamp);
        self.commit = Some(receipt);
    }

    /// Rolls back a transaction, and advances the session token to cover its reads.
    async fn give_up(&mut self, transaction: &Transaction) {
        transaction.txn.rollback().await;
        if let Ok(now) = self.database.client.now() {
            self.token.observe(now.latest());
        }
    }

    /// The database.
    pub fn database(&self) -> &Arc<Database> {
        &self.database
    }

    /// Marks the transaction as failed if it was aborted while its last result was being read.
    pub(crate) fn notice_abort(&mut self) {
        let Work::ReadWrite(transaction, _) = &self.work else { return };
        let reason = transaction.aborted.lock().take();
        if let Some(reason) = reason {
            self.age = Some(transaction.age());
            self.work = Work::None;
            self.phase.advance(Event::Abort(Error::new(ErrorKind::Aborted, reason)));
        }
    }

    /// Undoes `SET ROLE`. `database` is what [`database`](Self::database) returned before it.
    pub(crate) fn restore_role(&mut self, database: Arc<Database>) {
        self.database = database.with_temporary(self.database.temporary.clone());
    }

    /// Notices an abort, and refuses a statement that the user or the role may not run.
    pub(crate) async fn check_access(&mut self, parsed: &Parsed) -> Result<()> {
        self.notice_abort();
        if self.database.user.is_some() || self.database.role.is_some() {
            Box::pin(self.database.check_rights(parsed)).await?;
        }
        Ok(())
    }

    /// Runs a statement. The futures that this function awaits are boxed. In an unoptimised build,
    /// they would otherwise overflow the 2 MiB stack of a tokio thread.
    async fn dispatch(&mut self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        self.check_access(parsed).await?;
        match parsed.statement() {
            Ast::Batch(command) => Box::pin(self.batch_command(command)).await,
            // The timeout statements run at once, even in a batch.
            Ast::Session(
                command @ (SessionCommand::SetTimeout(_) | SessionCommand::ShowTimeout),
            ) => Box::pin(self.session_command(command)).await,
            _ if self.in_batch() => Box::pin(self.add_to_batch(parsed)).await,
            Ast::Session(command) => Box::pin(self.session_command(command)).await,
            Ast::Schema(SchemaCommand::ShowJobs) => {
                Box::pin(show::jobs(&self.database.schema)).await
            }
            Ast::Schema(SchemaCommand::CancelJob(job)) => Box::pin(self.cancel_job(job)).await,
            Ast::Schema(SchemaCommand::Analyze) => {
                Box::pin(self.database.analyze()).await?;
                Ok(ResultSet::done(Command::Analyze))
            }
            Ast::Partitioned(change) => {
                Box::pin(self.partitioned(&parsed.part(change), params)).await
            }
            Ast::Dml(Dml::Delete(delete), _)
                if delete.is_truncate && !self.in_transaction() && self.timeout.is_none() =>
            {
                Box::pin(self.truncate(parsed, params)).await
            }
            Ast::Schema(_) => Box::pin(self.define(parsed, params)).await,
            Ast::Postgres(command) => {
                Box::pin(self.postgres_command(command, parsed, params)).await
            }
            Ast::Database(command) => Box::pin(self.database_command(command)).await,
            Ast::Placement(command) => Box::pin(self.placement_command(command, params)).await,
            Ast::User(command) => {
                self.check_idle()?;
                Box::pin(users::run(&self.database, command)).await
            }
            Ast::Operator(command) => {
                self.check_idle()?;
                Box::pin(operator::run(&self.database, command)).await
            }
            Ast::Query(_)
            | Ast::Explain { .. }
            | Ast::ExplainChange { .. }
            | Ast::Dml(..)
            | Ast::Show(_) => {
                let timer = self.timer();
                let result = self.data_within(&timer, parsed, params).await?;
                Ok(if self.timeout.is_some() { result.until(timer) } else { result })
            }
        }
    }

    pub(crate) async fn session_command(&mut self, command: &SessionCommand) -> Result<ResultSet> {
        match command {
            SessionCommand::Begin(wanted) => self.begin(*wanted),
            SessionCommand::Commit => self.commit().await,
            SessionCommand::Rollback => self.rollback().await,
            SessionCommand::Savepoint(name) => Box::pin(self.set_savepoint(name)).await,
            SessionCommand::RollbackTo(name) => {
                Box::pin(self.roll_back_to(self.savepoint_named(name)?)).await?;
                Ok(ResultSet::done(Command::Rollback))
            }
            SessionCommand::Release(name) => {
                self.release(self.savepoint_named(name)?);
                Ok(ResultSet::done(Command::Set))
            }
            SessionCommand::ResetAll => {
                self.check_idle()?;
                if self.role.is_none() {
                    self.database = Box::pin(self.database.widened()).await?;
                }
                self.timeout = None;
                self.set_staleness(TimestampBound::Strong)
            }
            SessionCommand::SetTransaction(wanted) => self.set_transaction(*wanted),
            SessionCommand::SetStaleness(bound) => self.set_staleness(*bound),
            SessionCommand::SetRole(role) => self.set_role(role.as_ref()).await,
            SessionCommand::SetTimeout(limit) => {
                self.timeout = *limit;
                Ok(ResultSet::done(Command::Set))
            }
            SessionCommand::ShowTimeout => Ok(self.show_timeout()),
            SessionCommand::ShowTimeZone => Ok(Box::pin(self.show_setting("TimeZone")).await),
            SessionCommand::ShowVariable(variable) => self.show(*variable).await,
        }
    }

    fn check_idle(&self) -> Result<()> {
        if self.in_transaction() {
            return Err(state_error("this statement cannot run inside a transaction")
                .with_hint("run COMMIT or ROLLBACK first"));
        }
        Ok(())
    }
}

#[doc(hidden)]
impl Session {
    /// Runs a statement of any kind.
    pub fn run_parsed<'a>(
        &'a mut self,
        parsed: &'a Parsed,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move {
            let is_varied = self.settings != Settings::default();
            let varied =
                is_varied.then(|| Box::new(parsed.with(|run| run.plan_with(self.settings))));
            let parsed = varied.as_deref().unwrap_or(parsed);
            self.dispatch(parsed, params).await.map_err(|error| locate(error, parsed))
        })
    }

    /// The value of `READ_ONLY_STALENESS`, or `None` if it is `STRONG`.
    pub fn staleness(&self) -> Option<String> {
        (self.staleness != TimestampBound::Strong).then(|| staleness_text(self.staleness))
    }
}

fn state_error(message: &str) -> Error {
    Error::new(ErrorKind::TransactionState, message)
}

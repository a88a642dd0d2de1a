//! A session runs statements one after the other, inside or outside a transaction.
//!
//! ```text
//!            BEGIN                      COMMIT, ROLLBACK
//!   Idle ───────────────> Open ────────────────────────────> Idle
//!                          │ aborted                           ^
//!                          └─────────> Failed ── ROLLBACK ─────┘
//! ```
//!
//! - Outside a transaction, each statement is its own transaction. DML is retried automatically. A
//!   query reads from one snapshot, chosen according to `READ_ONLY_STALENESS`.
//! - Inside a transaction, a failed statement is undone and the transaction continues. If the
//!   transaction itself is aborted, the session cannot read or write rows until `ROLLBACK`.
//! - A read-write transaction sends a keep-alive to its groups every few seconds (X4).

mod batch;
mod bulk;
mod create_as;
mod progress;
mod savepoints;
mod timeout;

use super::database::Database;
use super::locate::locate;
use super::transaction::{ReadOnlyTransaction, Transaction};
use super::{placement, show, strict, users};
use crate::parser::session::staleness_text;
use crate::parser::{Ast, Name, TransactionKind, Variable};
use crate::parser::{DatabaseCommand, PlacementCommand, SchemaCommand, SessionCommand};
use crate::query::parsed::Parsed;
use crate::query::result::{Command, ResultSet};
use crate::query::{NO_PARAMS, Params};
use batch::Batch;
use engine::Settings;
use futures::future::BoxFuture;
use language::parse::Characteristics;
pub use progress::{JobProgress, JobWatcher};
use proto::request::Receipt;
use savepoints::Savepoint;
use std::sync::Arc;
use std::time::Duration;
use tables::Result;
use tables::internal::{Change, Element, Plan};
use tables::{Error, ErrorKind, Value, timestamp_text};
use tokio::task::AbortHandle;
use truetime::Timestamp;
use txn::client::{MovedRange, ReadWrite, Retryable, SessionToken, TimestampBound};

/// The keep-alive interval for an open transaction.
const KEEP_ALIVE: Duration = Duration::from_secs(3);

/// The state of a session's transaction.
enum State {
    /// No transaction is open.
    Idle,
    /// After `BEGIN`, before the first read or write. `SET TRANSACTION` can still choose the
    /// kind and the isolation level.
    Begun(Characteristics),
    /// A read-write transaction.
    ReadWrite(Box<Transaction>, KeepAlive),
    /// A read-only transaction.
    ReadOnly(Box<ReadOnlyTransaction>),
    /// The transaction was aborted. Holds the reason.
    Failed(String),
}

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
    state: State,
    /// The savepoints of the open transaction, oldest first.
    savepoints: Vec<Savepoint>,
    staleness: TimestampBound,
    commit: Option<Receipt>,
    read: Option<Timestamp>,
    token: SessionToken,
    watcher: Option<MoveWatcher>,
    job_watcher: Option<JobWatcher>,
    batch: Option<Batch>,
    /// `STATEMENT_TIMEOUT`.
    timeout: Option<Duration>,
    /// How statements are planned. Only the checker changes this.
    #[doc(hidden)]
    pub settings: Settings,
}

/// A callback that receives progress updates from a `MOVE`.
pub type MoveWatcher = Arc<dyn Fn(MovedRange) + Send + Sync>;

impl Session {
    pub(crate) fn new(database: Arc<Database>) -> Session {
        Session {
            role: database.role.clone().filter(|_| database.user.is_none()),
            database,
            state: State::Idle,
            savepoints: Vec::new(),
            staleness: TimestampBound::Strong,
            commit: None,
            read: None,
            token: SessionToken::default(),
            watcher: None,
            job_watcher: None,
            batch: None,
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

    /// Runs a statement of any kind.
    #[doc(hidden)]
    pub fn run_parsed<'a>(
        &'a mut self,
        parsed: &'a Parsed,
        params: &'a Params,
    ) -> BoxFuture<'a, Result<ResultSet>> {
        Box::pin(async move {
            let is_varied = self.settings != Settings::default();
            let varied = is_varied.then(|| Box::new(parsed.with_settings(self.settings)));
            let parsed = varied.as_deref().unwrap_or(parsed);
            self.dispatch(parsed, params).await.map_err(|error| locate(error, parsed))
        })
    }

    /// Whether a transaction is open. A failed transaction counts as open until `ROLLBACK`.
    pub fn in_transaction(&self) -> bool {
        !matches!(self.state, State::Idle)
    }

    /// Whether the open transaction was aborted and is waiting for `ROLLBACK`.
    pub fn is_failed(&self) -> bool {
        matches!(self.state, State::Failed(_))
    }

    /// The value of `READ_ONLY_STALENESS`, or `None` if it is `STRONG`.
    #[doc(hidden)]
    pub fn staleness(&self) -> Option<String> {
        (self.staleness != TimestampBound::Strong).then(|| staleness_text(self.staleness))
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
    fn notice_abort(&mut self) {
        let State::ReadWrite(transaction, _) = &self.state else { return };
        let reason = transaction.aborted.lock().take();
        if let Some(reason) = reason {
            self.state = State::Failed(reason);
        }
    }

    /// Runs a statement. The futures that this function awaits are boxed. In an unoptimised build,
    /// they would otherwise overflow the 2 MiB stack of a tokio thread.
    async fn dispatch(&mut self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        self.notice_abort();
        let ast = parsed.statement();
        if self.database.user.is_some() || self.database.role.is_some() {
            Box::pin(self.database.check_rights(parsed)).await?;
        }
        match ast {
            Ast::Batch(command) => self.batch_command(command).await,
            // The timeout statements run at once, even in a batch.
            Ast::Session(
                command @ (SessionCommand::SetTimeout(_) | SessionCommand::ShowTimeout),
            ) => self.session_command(command).await,
            _ if self.in_batch() => Box::pin(self.add_to_batch(parsed)).await,
            Ast::Session(command) => self.session_command(command).await,
            Ast::Schema(SchemaCommand::ShowJobs) => show::jobs(&self.database.schema).await,
            Ast::Schema(SchemaCommand::CancelJob(job)) => self.cancel_job(job).await,
            Ast::Schema(SchemaCommand::Analyze) => {
                Box::pin(self.database.analyze()).await?;
                Ok(ResultSet::done(Command::Analyze))
            }
            Ast::Schema(SchemaCommand::CreateTableAs(statement)) => {
                Box::pin(self.create_table_as(statement, parsed, params)).await
            }
            Ast::Partitioned(change) => {
                Box::pin(self.partitioned(&parsed.part(change), params)).await
            }
            Ast::Dml(_, clauses)
                if clauses.is_truncate && !self.in_transaction() && self.timeout.is_none() =>
            {
                Box::pin(self.truncate(parsed, params)).await
            }
            Ast::Schema(_) => self.change_schema(parsed).await,
            Ast::Database(command) => self.database_command(command).await,
            Ast::Placement(command) => self.placement_command(command, params).await,
            Ast::User(command) => {
                self.check_idle()?;
                Box::pin(users::run(&self.database, command)).await
            }
            Ast::Query(_)
            | Ast::Explain { .. }
            | Ast::ExplainChange { .. }
            | Ast::Dml(..)
            | Ast::Show(_) => match self.timeout {
                Some(timeout) => Box::pin(self.data_within(timeout, parsed, params)).await,
                None => Box::pin(self.data(parsed, params)).await,
            },
        }
    }

    async fn session_command(&mut self, command: &SessionCommand) -> Result<ResultSet> {
        match command {
            SessionCommand::Begin(wanted) => self.begin(*wanted),
            SessionCommand::Commit => self.commit().await,
            SessionCommand::Rollback => self.rollback().await,
            SessionCommand::Savepoint(name) => Box::pin(self.set_savepoint(name)).await,
            SessionCommand::RollbackTo(name) => self.roll_back_to(name),
            SessionCommand::Release(name) => self.release(name),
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

    /// Starts the transaction that `BEGIN` has announced.
    async fn start_transaction(&mut self) -> Result<()> {
        match &self.state {
            State::Begun(Characteristics { kind: Some(TransactionKind::ReadOnly), .. }) => {
                let transaction = self.database.begin_read_only(self.bound()).await?;
                self.state = State::ReadOnly(Box::new(transaction));
            }
            State::Begun(wanted) => {
                let transaction = self.database.begin().await?;
                if wanted.is_repeatable_read == Some(true) {
                    transaction.ask_for_repeatable_read();
                }
                let keep_alive = KeepAlive::start(transaction.txn.clone());
                self.state = State::ReadWrite(Box::new(transaction), keep_alive);
            }
            _ => {}
        }
        Ok(())
    }

    /// Runs a statement that reads or writes rows, or shows the schema.
    async fn data(&mut self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        self.start_transaction().await?;
        match &self.state {
            State::Idle => Box::pin(self.autocommit(parsed, params)).await,
            State::ReadWrite(transaction, _) => {
                let result = transaction.run_any(parsed, params).await;
                if let Err(error) = &result
                    && error.is_aborted()
                {
                    transaction.txn.rollback().await;
                    self.state = State::Failed(error.message().to_owned());
                }
                result
            }
            State::ReadOnly(transaction) => {
                let result = transaction.run_any(parsed, params).await;
                if let Some(at) = transaction.snapshot.fixed() {
                    self.has_read(at);
                }
                result
            }
            State::Failed(reason) => Err(failed(reason)),
            State::Begun(_) => Err(Error::internal("the transaction has begun")),
        }
    }

    async fn autocommit(&mut self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        let changes = parsed.is_dml();
        if !changes {
            let transaction = self.database.begin_read_only(self.bound()).await?;
            let result = transaction.run_any(parsed, params).await?;
            if matches!(result.command, Command::Select | Command::Explain) {
                self.has_read(transaction.timestamp());
            }
            return Ok(result);
        }
        let run = self.database.run(|txn| {
            Box::pin(async move {
                txn.inner().assume_new_keys(); // safe: the result is used only after the commit
                txn.run_any(parsed, params).await
            })
        });
        let (result, receipt) = run.await?;
        self.has_committed(receipt.clone());
        Ok(result.committed(receipt))
    }

    fn begin(&mut self, wanted: Characteristics) -> Result<ResultSet> {
        match &self.state {
            State::Idle => {
                self.savepoints.clear();
                self.state = State::Begun(wanted);
                Ok(ResultSet::done(Command::Begin))
            }
            State::Failed(reason) => Err(failed(reason)),
            _ => Err(state_error("a transaction is already open")
                .with_hint("end it with COMMIT or ROLLBACK")),
        }
    }

    fn set_transaction(&mut self, wanted: Characteristics) -> Result<ResultSet> {
        match &mut self.state {
            State::Begun(known) => {
                known.kind = wanted.kind.or(known.kind);
                known.is_repeatable_read = wanted.is_repeatable_read.or(known.is_repeatable_read);
                Ok(ResultSet::done(Command::Set))
            }
            State::Idle => Err(state_error("SET TRANSACTION needs an open transaction")
                .with_hint("start one with BEGIN")),
            State::Failed(reason) => Err(failed(reason)),
            _ => Err(state_error("the transaction has already read or written")
                .with_hint("SET TRANSACTION must follow BEGIN directly")),
        }
    }

    fn set_staleness(&mut self, bound: TimestampBound) -> Result<ResultSet> {
        if self.in_transaction() {
            return Err(state_error("READ_ONLY_STALENESS cannot change inside a transaction")
                .with_hint("run COMMIT or ROLLBACK first"));
        }
        self.staleness = bound;
        Ok(ResultSet::done(Command::Set))
    }

    async fn set_role(&mut self, role: Option<&Name>) -> Result<ResultSet> {
        if let Some(own) = &self.role {
            let message = format!("the session began with role `{own}`, and cannot change it");
            return Err(Error::new(ErrorKind::PermissionDenied, message));
        }
        if self.in_transaction() {
            return Err(state_error("the role cannot change inside a transaction")
                .with_hint("run COMMIT or ROLLBACK first"));
        }
        self.database = match role {
            Some(role) => {
                let limited = self.database.as_role(&role.text).await;
                limited.map_err(|error| error.at(role.position))?
            }
            None => Box::pin(self.database.widened()).await?,
        };
        Ok(ResultSet::done(Command::Set))
    }

    async fn show(&self, variable: Variable) -> Result<ResultSet> {
        let none = |what: &str, when: &str| {
            Error::new(ErrorKind::TransactionState, format!("this session has no {what} yet"))
                .with_hint(format!("it is set by {when}"))
        };
        let at = |at: Timestamp| Value::from(timestamp_text(at));
        Ok(match variable {
            Variable::CommitTimestamp => {
                let receipt = self
                    .commit
                    .as_ref()
                    .ok_or_else(|| none("commit timestamp", "a change or COMMIT"))?;
                show::variable("COMMIT_TIMESTAMP", at(receipt.timestamp))
            }
            Variable::ReadTimestamp => {
                let read = self.read.ok_or_else(|| none("read timestamp", "a read-only query"))?;
                show::variable("READ_TIMESTAMP", at(read))
            }
            Variable::ReadOnlyStaleness => {
                show::variable("READ_ONLY_STALENESS", Value::from(staleness_text(self.staleness)))
            }
            Variable::SessionToken => {
                show::variable("SESSION_TOKEN", Value::from(self.token.to_string()))
            }
            Variable::VersionRetentionPeriod => placement::retention(&self.database).await?,
        })
    }

    async fn commit(&mut self) -> Result<ResultSet> {
        match std::mem::replace(&mut self.state, State::Idle) {
            State::Idle => {
                Err(state_error("there is no transaction to commit")
                    .with_hint("start one with BEGIN"))
            }
            State::Begun(_) | State::ReadOnly(_) => Ok(ResultSet::done(Command::Commit)),
            State::ReadWrite(transaction, keep_alive) => {
                let committed = transaction.commit().await;
                drop(keep_alive);
                let receipt = committed?;
                self.has_committed(receipt.clone());
                Ok(ResultSet::done(Command::Commit).committed(receipt))
            }
            State::Failed(reason) => {
                let error = failed(&reason);
                self.state = State::Failed(reason);
                Err(error)
            }
        }
    }

    async fn rollback(&mut self) -> Result<ResultSet> {
        match std::mem::replace(&mut self.state, State::Idle) {
            State::Idle => Err(state_error("there is no transaction to roll back")),
            State::ReadWrite(transaction, _keep_alive) => {
                self.give_up(&transaction).await;
                Ok(ResultSet::done(Command::Rollback))
            }
            _ => Ok(ResultSet::done(Command::Rollback)),
        }
    }

    async fn change_schema(&mut self, parsed: &Parsed) -> Result<ResultSet> {
        if self.in_transaction() {
            return Err(state_error("the schema cannot change inside a transaction")
                .with_hint("run COMMIT or ROLLBACK first"));
        }
        let change = parsed.schema_change();
        let change = change.ok_or_else(|| Error::internal("not a schema change"))?;
        self.check_supported(&change).await?;
        let schema = &self.database.schema;
        if self.database.is_strict() {
            strict::check_change(parsed, &Plan::new(schema.newest().await), schema.formulas())?;
        }
        let tag = Command::of(&change);
        let position = match parsed.statement() {
            Ast::Schema(SchemaCommand::DropTable { name, .. }) => name.position,
            _ => None,
        };
        let receipt = self.apply_changes(&[change]).await.map_err(|error| error.at(position))?;
        Ok(ResultSet::done(tag).committed(receipt))
    }

    async fn apply_changes(&mut self, changes: &[Change]) -> Result<Receipt> {
        let receipt = self.run_changes(changes).await?.effective_receipt();
        self.has_committed(receipt.clone());
        Ok(receipt)
    }

    /// Refuses a new view or function that Meridian cannot run. Only a batch accepts one.
    async fn check_supported(&self, change: &Change) -> Result<()> {
        let Some(name) = change.declared_text() else { return Ok(()) };
        let schema = &self.database.schema;
        let before = schema.newest().await;
        let mut plan = Plan::new(before.clone());
        plan.add(change, schema.formulas())?;
        let catalog = plan.catalog()?;
        let former = before.objects.find(name);
        let declared = catalog.objects.find(name).filter(|new| Some(*new) != former);
        declared.map_or(Ok(()), |object| schema.formulas().resolve(&catalog, object).map(drop))
    }

    /// Runs a database-level statement.
    async fn database_command(&mut self, command: &DatabaseCommand) -> Result<ResultSet> {
        if !matches!(command, DatabaseCommand::Show) {
            self.check_idle()?;
        }
        let databases = self.database.databases.clone();
        match command {
            DatabaseCommand::Create { name, like, if_not_exists } => {
                let there = databases.list().await?;
                let is_there = there.iter().any(|there| there.eq_ignore_ascii_case(&name.text));
                if !(is_there && *if_not_exists) {
                    let created = match like {
                        Some(model) => databases.create_like(&name.text, &model.text).await,
                        None => databases.create(&name.text, &[]).await,
                    };
                    created.map_err(|error| error.at(name.position))?;
                }
                Ok(ResultSet::done(Command::CreateDatabase))
            }
            DatabaseCommand::Drop { name, if_exists } => {
                if self.database.name().eq_ignore_ascii_case(&name.text) {
                    let message = format!("this session uses database `{}`", self.database.name());
                    return Err(Error::schema(message)
                        .at(name.position)
                        .with_hint("run USE main first"));
                }
                let there = databases.list().await?;
                let is_there = there.iter().any(|there| there.eq_ignore_ascii_case(&name.text));
                if is_there || !if_exists {
                    let dropped = databases.drop_database(&name.text).await;
                    dropped.map_err(|error| error.at(name.position))?;
                }
                Ok(ResultSet::done(Command::DropDatabase))
            }
            DatabaseCommand::Use(name) => {
                let opened = databases.open(&name.text).await;
                let mut opened = opened.map_err(|error| error.at(name.position))?;
                if let Some(user) = &self.database.user {
                    opened = opened.as_user(user).await?;
                    opened.check_entry()?;
                }
                self.database = opened;
                Ok(ResultSet::done(Command::Use))
            }
            DatabaseCommand::SetSwitch { database, switch, is_on } => {
                let prefix = self.prefix_of(database.as_ref()).await?;
                let receipt =
                    databases.schema_of(prefix).await?.set_switch(*switch, *is_on).await?;
                self.has_committed(receipt.clone());
                Ok(ResultSet::done(Command::Alter).committed(receipt))
            }
            DatabaseCommand::Tune { database, options, others } => {
                let prefix = self.prefix_of(database.as_ref()).await?;
                if let Some(set) = others {
                    placement::set_options(&self.database, set, &NO_PARAMS).await?;
                }
                let change = [Change::SetOptions(Element::Database, options.clone())];
                let made =
                    tables::internal::run(&databases.schema_of(prefix).await?, &change, None)
                        .await?;
                self.has_committed(made.receipt.clone());
                Ok(ResultSet::done(Command::Alter).committed(made.receipt))
            }
            DatabaseCommand::Show => show::databases(&self.database).await,
        }
    }

    /// The prefix of the database that `ALTER DATABASE` means.
    async fn prefix_of(&self, database: Option<&Name>) -> Result<tables::Prefix> {
        let Some(name) = database else { return Ok(self.database.prefix()) };
        Ok(self
            .database
            .databases
            .prefix_of(&name.text)
            .await
            .map_err(|error| error.at(name.position))?)
    }

    /// Runs a key placement statement.
    async fn placement_command(
        &mut self,
        command: &PlacementCommand,
        params: &Params,
    ) -> Result<ResultSet> {
        if !matches!(command, PlacementCommand::ShowRanges(_) | PlacementCommand::ShowPlacements) {
            self.check_idle()?;
        }
        let db = &*self.database;
        let result = match command {
            PlacementCommand::Move(requested) => {
                let on_progress = |done| {
                    if let Some(watcher) = &self.watcher {
                        watcher(done);
                    }
                };
                let (result, at) =
                    placement::move_keys(db, requested, params, &on_progress).await?;
                self.token.observe(at);
                result
            }
            PlacementCommand::SetOptions(set) => placement::set_options(db, set, params).await?,
            PlacementCommand::Define(define) => placement::define(db, define).await?,
            PlacementCommand::Drop { name, if_exists } => {
                placement::drop(db, name, *if_exists).await?
            }
            PlacementCommand::ShowRanges(table) => placement::ranges(db, table.as_ref()).await?,
            PlacementCommand::ShowPlacements => placement::placements(db).await?,
        };
        if let Some(receipt) = &result.receipt {
            self.has_committed(receipt.clone());
        }
        Ok(result)
    }
}

fn state_error(message: &str) -> Error {
    Error::new(ErrorKind::TransactionState, message)
}

fn failed(reason: &str) -> Error {
    state_error(&format!("the transaction was aborted: {reason}"))
        .with_hint("ROLLBACK, then run the whole transaction again")
}

//! The transactions of a connection (G17).
//!
//! ```text
//!          not the last statement        BEGIN            an error
//!   None ─────────────────────▶ Implicit ─────▶ Explicit ─────────▶ Failed
//!     ▲    the batch ends, or an error │           │ ▲  ROLLBACK TO   │
//!     └────────────────────────────────┴───────────┘ └────────────────┤
//!     └───────────────────────── COMMIT, ROLLBACK ────────────────────┘
//! ```

use super::state::Settings;
use super::{Client, Connection, Reply, Report, Status};
use crate::execute::isolation::{IsolationRequest, Level, level_of};
use crate::execute::session::postgres::in_block;
use crate::parser::{Ast, Name, SessionCommand, TransactionKind};
use crate::query::parsed::Parsed;
use language::syntax::session::Characteristics;
use scalar::postgres::Connection as _;
use tables::catalog::{Dialect, Switch};
use tables::postgres::SqlState;
use tables::{Code, Error, Result};
use txn::client::Retryable;

#[derive(Default)]
pub(super) struct Block {
    phase: Phase,
    /// Whether a statement has read rows, and whether one has written some.
    has_read: bool,
    has_written: bool,
    savepoints: Vec<(String, Settings)>,
}

impl Block {
    /// The number of savepoints.
    pub(super) fn level(&self) -> usize {
        self.savepoints.len()
    }
}

#[derive(Default)]
enum Phase {
    #[default]
    None,
    Implicit,
    Explicit,
    /// With the error, if Meridian has aborted the transaction.
    Failed(Option<Error>),
}

impl Connection {
    /// The state of the transaction.
    pub fn status(&self) -> Status {
        match self.block.phase {
            Phase::None | Phase::Implicit => Status::Idle,
            Phase::Explicit => Status::InTransaction,
            Phase::Failed(_) => Status::Failed,
        }
    }

    /// After an error, refuses all statements that do not end the transaction or a part of it.
    pub(super) fn check_usable(&self, parsed: &Parsed) -> Result<()> {
        use SessionCommand::{Commit, Rollback, RollbackTo};
        match (&self.block.phase, parsed.statement()) {
            (_, Ast::Session(Commit | Rollback))
            | (Phase::Failed(None), Ast::Session(RollbackTo(_))) => Ok(()),
            // Loops that repeat a transaction look at its last error.
            (Phase::Failed(Some(abort)), _) => Err(abort.clone()),
            (Phase::Failed(None), _) => Err(SqlState::InFailedSqlTransaction.error(
                "current transaction is aborted, commands ignored until end of transaction block",
            )),
            _ => Ok(()),
        }
    }

    /// Prepares for a statement that reads or writes rows. One that is alone needs no transaction
    /// of the connection, and is run again if it is aborted.
    pub(super) async fn enter(&mut self, writes: Option<&str>, is_alone: bool) -> Result<()> {
        self.session.staleness = self.state.values().staleness;
        writes.map(|tag| self.check_writable(tag)).transpose()?;
        if !is_alone && matches!(self.block.phase, Phase::None) {
            Box::pin(self.begin(Phase::Implicit)).await?;
        }
        self.block.has_read = true;
        self.block.has_written |= writes.is_some();
        Ok(())
    }

    pub(super) fn check_writable(&self, tag: &str) -> Result<()> {
        // Only statements of PostgreSQL's dialect have a tag.
        let tag = if tag.is_empty() { "this statement" } else { tag };
        let refusal = |place: &str| {
            SqlState::ReadOnlySqlTransaction.error(format!("cannot execute {tag} in {place}"))
        };
        match self.dialect {
            Dialect::GoogleSql => Err(refusal("a database with the dialect GoogleSQL").with_hint(
                "This port only reads it. CREATE DATABASE makes one that it can change.",
            )),
            Dialect::Postgres if self.state.modes().0 => Err(refusal("a read-only transaction")),
            Dialect::Postgres => Ok(()),
        }
    }

    /// Prepares for a statement that cannot be a part of a transaction. No row is committed early.
    pub(super) async fn leave_transaction(&mut self) -> Result<()> {
        if self.status() != Status::Idle || self.block.has_written {
            return Err(in_block());
        }
        // The batch has written no rows. Its settings go on until it ends.
        if self.session.in_transaction() {
            let has_ddl = self.session.draft().is_some();
            Box::pin(self.session.commit_until(self.state.timer())).await?;
            self.has_defined |= has_ddl;
            self.portals.retain(|_, portal| portal.holds);
        }
        self.block = Block::default();
        self.state.clear_modes();
        Ok(())
    }

    async fn begin(&mut self, phase: Phase) -> Result<()> {
        if matches!(self.block.phase, Phase::None) {
            self.block = Block::default();
            self.session.staleness = self.state.values().staleness;
            self.session
                .session_command(&SessionCommand::Begin(Characteristics::default()))
                .await?;
            self.block.phase = Phase::Implicit;
            self.state.transaction_start(self.session.database().engine.ambient.now());
            self.set_modes(Characteristics::default()).await?;
        }
        self.block.phase = phase;
        Ok(())
    }

    async fn set_modes(&mut self, wanted: Characteristics) -> Result<()> {
        let known = self.state.modes();
        let is_read_only = wanted.kind.map_or(known.0, |kind| kind == TransactionKind::ReadOnly);
        let has_snapshots = self.session.database().schema.last().has(Switch::SnapshotIsolation);
        let level = self.state.granted(wanted.level.unwrap_or(known.1));
        let level = level_of(IsolationRequest::Port(level).granted(has_snapshots));
        if !self.block.has_read {
            let is_read_committed = level == Level::ReadCommitted;
            // A read-only transaction of the session has one snapshot for all its statements.
            let needs_snapshots = is_read_committed
                && self.state.values().staleness == txn::client::TimestampBound::Strong;
            let only_reads = is_read_only && !needs_snapshots || self.dialect == Dialect::GoogleSql;
            let kind = Some(if only_reads {
                TransactionKind::ReadOnly
            } else {
                TransactionKind::ReadWrite
            });
            let modes = Characteristics { kind, level: Some(level) };
            self.session.session_command(&SessionCommand::SetTransaction(modes)).await?;
        } else if level != known.1 || known.0 && !is_read_only {
            return Err(SqlState::ActiveSqlTransaction
                .error("SET TRANSACTION must be called before any query"));
        }
        self.state.set_modes(is_read_only, level);
        Ok(())
    }

    /// Commits, unless `BEGIN` has opened the transaction.
    pub(super) async fn end_implicit(&mut self) -> Result<()> {
        if self.status() == Status::Idle { self.commit().await } else { Ok(()) }
    }

    async fn commit(&mut self) -> Result<()> {
        let mut committed = Ok(());
        if self.session.in_transaction() {
            self.session.notice_abort();
            committed = if self.session.is_failed() {
                Err(Error::new(Code::Aborted, "the transaction was aborted"))
            } else {
                self.last_draft = self.session.draft();
                Box::pin(self.session.commit_until(self.state.timer())).await.map(drop)
            };
            self.portals.retain(|_, portal| portal.holds);
        }
        if committed.is_ok() {
            self.block = Block::default();
            self.former_role = None;
            self.state.end_transaction(true);
            self.state.advisory.unlock_from(0).await;
            self.portals.values_mut().for_each(|portal| portal.level = None);
        } else {
            Box::pin(self.roll_back()).await;
        }
        committed
    }

    pub(super) async fn roll_back(&mut self) {
        self.free_locks().await;
        self.block = Block::default();
        if let Some(database) = self.former_role.take() {
            self.session.restore_role(database);
        }
        self.state.end_transaction(false);
        self.portals.retain(|_, portal| portal.level.is_none());
    }

    async fn free_locks(&mut self) {
        if self.session.in_transaction() {
            // A rollback fails only without a transaction.
            let _ = Box::pin(self.session.session_command(&SessionCommand::Rollback)).await;
        }
        self.state.advisory.unlock_from(0).await;
    }

    /// Applies an error to the transaction.
    pub(super) async fn fail(&mut self, error: &Error) {
        match self.block.phase {
            Phase::None | Phase::Implicit => return self.roll_back().await,
            Phase::Explicit => {
                let is_aborted = error.state() == SqlState::SerializationFailure
                    || error.state() == SqlState::DeadlockDetected && error.is_aborted();
                self.block.phase = Phase::Failed(is_aborted.then(|| error.clone()));
            }
            Phase::Failed(_) => {}
        }
        match (self.block.level().checked_sub(1), &self.block.phase) {
            (Some(last), Phase::Failed(None)) => {
                // G48: only the savepoints can still be used.
                if let Err(abort) = Box::pin(self.undo_since(last)).await {
                    self.block.phase = Phase::Failed(Some(abort));
                    self.free_locks().await;
                }
            }
            _ => self.free_locks().await,
        }
    }

    /// Discards the writes and the locks since a savepoint.
    async fn undo_since(&mut self, index: usize) -> Result<()> {
        self.session.session_command(&SessionCommand::RollbackTo(numbered(index))).await?;
        self.state.advisory.unlock_from(index + 1).await;
        Ok(())
    }

    /// `COMMIT AND CHAIN` and `ROLLBACK AND CHAIN`.
    pub(super) async fn chain(
        &mut self,
        command: &SessionCommand,
        client: &mut dyn Client,
    ) -> Result<Option<&'static str>> {
        if self.status() == Status::Idle {
            return Err(SqlState::NoActiveSqlTransaction
                .error("AND CHAIN can only be used in transaction blocks"));
        }
        let (is_read_only, level) = self.state.modes();
        let tag = self.control(command, false, client).await?;
        self.state.set_modes(is_read_only, level);
        self.begin(Phase::Explicit).await.map(|()| tag)
    }

    /// Whether a name in `SET ROLE` stands for the user of the connection.
    fn is_own_role(&self, role: Option<&Name>) -> bool {
        role.is_none_or(|role| {
            self.state.values().get("session_authorization") == Some(&role.text)
                && self.session.database().schema.last().objects.role(&role.text).is_none()
        })
    }

    /// Runs a statement about the transaction. Returns its tag, if that is not the usual one.
    pub(super) async fn control(
        &mut self,
        command: &SessionCommand,
        is_last: bool,
        client: &mut dyn Client,
    ) -> Result<Option<&'static str>> {
        let mut warn = |state: SqlState, message: &str| {
            client.send(Reply::Notice(&Report::new("WARNING", &state.error(message))))
        };
        let status = self.status();
        if status == Status::Idle
            && matches!(command, SessionCommand::Commit | SessionCommand::Rollback)
        {
            warn(SqlState::NoActiveSqlTransaction, "there is no transaction in progress");
        }
        match command {
            SessionCommand::Begin(modes) => {
                if status != Status::Idle {
                    warn(
                        SqlState::ActiveSqlTransaction,
                        "there is already a transaction in progress",
                    );
                }
                self.begin(Phase::Explicit).await?;
                self.set_modes(*modes).await?;
            }
            SessionCommand::SetTransaction(_) if status == Status::Idle && is_last => {
                warn(
                    SqlState::NoActiveSqlTransaction,
                    "SET TRANSACTION can only be used in transaction blocks",
                );
            }
            SessionCommand::SetTransaction(modes) => {
                self.begin(if status == Status::Idle { Phase::Implicit } else { Phase::Explicit })
                    .await?;
                self.set_modes(*modes).await?;
            }
            SessionCommand::Commit if status != Status::Failed => {
                self.commit().await?;
                self.portals.retain(|_, portal| portal.holds);
            }
            SessionCommand::Commit | SessionCommand::Rollback => {
                let phase = std::mem::take(&mut self.block.phase);
                self.roll_back().await;
                return match (command, phase) {
                    (SessionCommand::Commit, Phase::Failed(Some(abort))) => Err(abort),
                    _ => Ok(Some("ROLLBACK")),
                };
            }
            SessionCommand::Savepoint(name)
            | SessionCommand::Release(name)
            | SessionCommand::RollbackTo(name) => {
                self.savepoint(command, name).await?;
                self.state.set_savepoints(self.block.level());
            }
            SessionCommand::SetRole(role)
                if self.is_own_role(role.as_ref())
                    && self.state.values().get("role") == Some(super::settings::NO_ROLE) => {}
            SessionCommand::SetRole(role @ Some(_)) if self.is_own_role(role.as_ref()) => {
                return Box::pin(self.control(&SessionCommand::SetRole(None), is_last, client))
                    .await;
            }
            _ if status != Status::Idle => {
                return Err(Error::unsupported(
                    "SET ROLE inside a transaction block is not supported",
                ));
            }
            _ => {
                self.leave_transaction().await?;
                self.former_role.get_or_insert_with(|| self.session.database().clone());
                self.session.session_command(command).await?;
                if let SessionCommand::SetRole(role) = command {
                    self.state.set_role(role.as_ref().map(|role| &role.text[..]))?;
                }
            }
        }
        Ok(None)
    }

    async fn savepoint(&mut self, command: &SessionCommand, name: &Name) -> Result<()> {
        if self.status() == Status::Idle {
            return Err(SqlState::NoActiveSqlTransaction
                .error("savepoints can only be used in transaction blocks"));
        }
        let savepoints = &mut self.block.savepoints;
        if matches!(command, SessionCommand::Savepoint(_)) {
            self.session
                .session_command(&SessionCommand::Savepoint(numbered(savepoints.len())))
                .await?;
            savepoints.push((name.text.clone(), self.state.settings()));
            self.block.has_read = true;
            return Ok(());
        }
        let missing = || {
            SqlState::InvalidSavepoint.error(format!("savepoint \"{}\" does not exist", name.text))
        };
        let index =
            savepoints.iter().rposition(|(known, _)| *known == name.text).ok_or_else(missing)?;
        if matches!(command, SessionCommand::Release(_)) {
            self.session.session_command(&SessionCommand::Release(numbered(index))).await?;
            savepoints.truncate(index);
            self.portals
                .values_mut()
                .for_each(|portal| portal.level = portal.level.min(Some(index)));
        } else {
            self.undo_since(index).await?;
            self.block.savepoints.truncate(index + 1);
            self.state.restore(self.block.savepoints[index].1.clone());
            self.portals.retain(|_, portal| portal.level <= Some(index));
            self.block.phase = Phase::Explicit;
        }
        Ok(())
    }
}

/// The session compares names in any case, so it knows a savepoint by its number.
fn numbered(index: usize) -> Name {
    Name { text: index.to_string(), position: None }
}

//! Translates the transaction blocks of PostgreSQL for the session, which has their state (G17).
//!
//! This file adds what belongs to the connection: warnings, tags, portals, settings and the role.

use super::{Client, Connection, Reply, Report, Status};
use crate::execute::isolation::{IsolationRequest, Level, level_of};
use crate::execute::session::postgres::in_block;
use crate::execute::session::state::Phase;
use crate::parser::{Ast, Name, SessionCommand, TransactionKind};
use crate::query::parsed::Parsed;
use language::syntax::session::Characteristics;
use scalar::postgres::Connection as _;
use tables::catalog::{Dialect, Switch};
use tables::postgres::SqlState;
use tables::{Code, Error, Result};

impl Connection {
    /// The state of the transaction, as the client sees it.
    pub fn status(&self) -> Status {
        match self.session.phase() {
            Phase::Idle | Phase::Implicit | Phase::Aborted { is_implicit: true, .. } => {
                Status::Idle
            }
            Phase::Explicit => Status::InTransaction,
            Phase::Failed | Phase::Aborted { .. } => Status::Failed,
        }
    }

    /// After an error, refuses all statements that do not end the transaction or a part of it.
    pub(super) fn check_usable(&self, parsed: &Parsed) -> Result<()> {
        use SessionCommand::{Commit, Rollback, RollbackTo};
        match (self.session.phase(), parsed.statement()) {
            (_, Ast::Session(Commit | Rollback)) | (Phase::Failed, Ast::Session(RollbackTo(_))) => {
                Ok(())
            }
            _ => self.session.check_usable(),
        }
    }

    /// Prepares for a statement that reads or writes rows. One that is alone needs no transaction
    /// of the connection, and is run again if it is aborted.
    pub(super) async fn enter(&mut self, writes: Option<&str>, is_alone: bool) -> Result<()> {
        self.session.staleness = self.state.values().staleness;
        writes.map(|tag| self.check_writable(tag)).transpose()?;
        if !is_alone {
            self.begin_implicit()?;
        }
        self.has_written |= writes.is_some();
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
        if self.status() != Status::Idle || self.has_written {
            return Err(in_block());
        }
        // The batch has written no rows. Its settings go on until it ends.
        if self.session.in_transaction() {
            let has_ddl = self.session.draft().is_some();
            Box::pin(self.session.commit_until(self.state.timer())).await?;
            self.has_defined |= has_ddl;
            self.portals.retain(|_, portal| portal.holds);
        }
        self.state.clear_modes();
        Ok(())
    }

    /// Opens an implicit transaction, unless one of either kind is open.
    fn begin_implicit(&mut self) -> Result<()> {
        if self.session.in_transaction() {
            return Ok(());
        }
        self.has_written = false;
        self.session.staleness = self.state.values().staleness;
        self.session.begin_implicit();
        self.state.transaction_start(self.session.database().engine.ambient.now());
        self.set_modes(Characteristics::default())
    }

    fn begin(&mut self) -> Result<()> {
        self.begin_implicit()?;
        self.session.make_explicit();
        Ok(())
    }

    fn set_modes(&mut self, wanted: Characteristics) -> Result<()> {
        let known = self.state.modes();
        let is_read_only = wanted.kind.map_or(known.0, |kind| kind == TransactionKind::ReadOnly);
        let has_snapshots = self.session.database().schema.last().has(Switch::SnapshotIsolation);
        let level = self.state.level_for(wanted.level.unwrap_or(known.1));
        let level = level_of(IsolationRequest::Port(level).granted(has_snapshots));
        if !self.session.has_started() {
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
            self.session.set_transaction(modes)?;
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
            self.has_written = false;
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
        Box::pin(self.session.roll_back_any()).await;
        self.state.advisory.unlock_from(0).await;
        self.has_written = false;
        if let Some(database) = self.former_role.take() {
            self.session.restore_role(database);
        }
        self.state.end_transaction(false);
        self.portals.retain(|_, portal| portal.level.is_none());
    }

    /// Applies an error to the transaction. An implicit one ends.
    pub(super) async fn fail(&mut self, error: &Error) {
        if self.status() == Status::Idle {
            self.roll_back().await;
        } else {
            self.session.fail(error).await;
        }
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
        self.begin().map(|()| tag)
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
                self.begin_implicit()?;
                self.set_modes(*modes)?;
                self.session.make_explicit();
            }
            SessionCommand::SetTransaction(_) if is_last && !self.session.in_transaction() => {
                warn(
                    SqlState::NoActiveSqlTransaction,
                    "SET TRANSACTION can only be used in transaction blocks",
                );
            }
            SessionCommand::SetTransaction(modes) => {
                self.begin_implicit()?;
                self.set_modes(*modes)?;
            }
            SessionCommand::Commit if status != Status::Failed => {
                self.commit().await?;
                self.portals.retain(|_, portal| portal.holds);
            }
            SessionCommand::Commit | SessionCommand::Rollback => {
                let abort = match (command, self.session.phase()) {
                    (SessionCommand::Commit, Phase::Aborted { cause, .. }) => Some(cause.clone()),
                    _ => None,
                };
                self.roll_back().await;
                return abort.map_or(Ok(Some("ROLLBACK")), Err);
            }
            SessionCommand::Savepoint(name)
            | SessionCommand::Release(name)
            | SessionCommand::RollbackTo(name) => {
                self.savepoint(command, name).await?;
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
        if matches!(command, SessionCommand::Savepoint(_)) {
            return Box::pin(self.session.set_savepoint(name)).await.map(drop);
        }
        let index =
            self.session.find_savepoint(&name.text, Dialect::Postgres).ok_or_else(|| {
                SqlState::InvalidSavepoint
                    .error(format!("savepoint \"{}\" does not exist", name.text))
            })?;
        if matches!(command, SessionCommand::Release(_)) {
            self.session.release(index);
            for portal in self.portals.values_mut() {
                portal.level = portal.level.min(Some(index));
            }
        } else {
            Box::pin(self.session.roll_back_to(index)).await?;
            self.portals.retain(|_, portal| portal.level <= Some(index));
        }
        Ok(())
    }
}

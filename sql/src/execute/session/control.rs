//! `BEGIN`, `COMMIT` and `ROLLBACK`, and the statements that read or write rows.

use super::state::{Event, Phase, Work};
use super::timeout::{Timer, cancelling};
use super::{KeepAlive, Session, state_error};
use crate::execute::isolation::Level;
use crate::parser::TransactionKind;
use crate::query::Params;
use crate::query::parsed::Parsed;
use crate::query::result::{Command, ResultSet};
use futures::future::{Either, select};
use language::syntax::session::Characteristics;
use std::sync::Arc;
use tables::Error;
use tables::Result;
use tables::catalog::Catalog;
use tables::postgres::SqlState;
use truetime::Timestamp;
use txn::client::TimestampBound;
use txn::client::{Begin, Retryable};

impl Session {
    /// Refuses a statement after the transaction has failed.
    pub(crate) fn check_usable(&self) -> Result<()> {
        match &self.phase {
            Phase::Idle | Phase::Implicit | Phase::Explicit => Ok(()),
            Phase::Failed => Err(SqlState::InFailedSqlTransaction.error(
                "current transaction is aborted, commands ignored until end of transaction block",
            )),
            Phase::Aborted { cause, .. } => Err(self.rules.refusal(cause)),
        }
    }

    /// Prepares the open transaction for a statement, and starts it if it is only announced.
    pub(super) async fn start_transaction(&mut self) -> Result<()> {
        self.check_usable()?;
        match &self.work {
            Work::Announced(Characteristics { kind: Some(TransactionKind::ReadOnly), .. }) => {
                let transaction = self.database.begin_read_only(self.bound()).await?;
                self.work = Work::ReadOnly(Box::new(transaction));
            }
            Work::Announced(wanted) => {
                let begin = self.begin_at(wanted.level.unwrap_or_default()).await?;
                let transaction =
                    self.database.begin_as(Begin { age: self.age.take(), ..begin }).await?;
                let keep_alive = KeepAlive::start(transaction.txn.clone());
                self.work = Work::ReadWrite(Box::new(transaction), keep_alive);
            }
            Work::ReadWrite(transaction, _) => self.rules.limit_waits(&transaction.txn),
            Work::None | Work::ReadOnly(_) => {}
        }
        Ok(())
    }

    /// How a transaction of this session begins if it asks for `level`.
    pub(super) async fn begin_at(&self, level: Level) -> Result<Begin> {
        Ok(self.rules.begin(self.database.granted(self.rules.request(level)).await?))
    }

    /// Whether the open transaction has read or written, so that its characteristics are fixed.
    pub(crate) fn has_started(&self) -> bool {
        !matches!(self.work, Work::Announced(_))
    }

    /// The catalog of the next query, if that reads at a timestamp before `since` (R6).
    pub(crate) async fn catalog_before(
        &self,
        since: Timestamp,
        bound: TimestampBound,
    ) -> Option<Arc<Catalog>> {
        let is_exact =
            matches!(bound, TimestampBound::ReadTimestamp(_) | TimestampBound::ExactStaleness(_));
        let reads =
            match &self.work {
                Work::ReadOnly(transaction) => (**transaction).clone(),
                Work::None
                | Work::Announced(Characteristics {
                    kind: Some(TransactionKind::ReadOnly), ..
                }) if is_exact => Box::pin(self.database.begin_read_only(bound)).await.ok()?,
                _ => return None,
            };
        (reads.snapshot.fixed()? < since).then(|| reads.catalog().clone())
    }

    /// Runs a statement that reads or writes rows, or shows the schema, in the open transaction.
    pub(super) async fn inside(&mut self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        self.start_transaction().await?;
        match &self.work {
            Work::ReadWrite(transaction, _) => {
                let result = Box::pin(transaction.run_any(parsed, params)).await;
                self.fail_on_abort(result).await
            }
            Work::ReadOnly(transaction) => {
                let result = Box::pin(transaction.run_any(parsed, params)).await;
                if let Some(at) = transaction.snapshot.fixed() {
                    self.has_read(at);
                }
                result
            }
            Work::None | Work::Announced(_) => Err(Error::internal("the transaction has begun")),
        }
    }

    /// Calls [`Transaction::read_ahead`](crate::execute::Transaction::read_ahead) in an open transaction.
    pub(crate) async fn read_ahead(&mut self, changes: &[(&Parsed, &Params)]) -> Result<()> {
        self.start_transaction().await?;
        if let Work::ReadWrite(transaction, _) = &self.work {
            transaction.read_ahead(changes).await;
        }
        Ok(())
    }

    /// Marks the open transaction as failed if a result says that it was aborted.
    pub(super) async fn fail_on_abort<T>(&mut self, result: Result<T>) -> Result<T> {
        let error = match result {
            Err(error) if error.is_aborted() => error,
            other => return other,
        };
        if let Work::ReadWrite(transaction, _) = &self.work {
            transaction.txn.rollback().await;
            self.age = Some(transaction.age());
            self.work = Work::None;
            self.phase.advance(Event::Abort(error.clone()));
        }
        Err(error)
    }

    /// Applies an error to an explicit transaction, as PostgreSQL does. The transaction keeps only what
    /// its savepoints can still use (G48).
    pub(crate) async fn fail(&mut self, error: &Error) {
        let is_abort = error.state() == SqlState::SerializationFailure
            || error.state() == SqlState::DeadlockDetected && error.is_aborted();
        if self.phase == Phase::Explicit {
            self.phase.advance(if is_abort { Event::Abort(error.clone()) } else { Event::Fail });
        }
        if self.phase == Phase::Failed
            && let Some(newest) = self.savepoints.len().checked_sub(1)
        {
            match Box::pin(self.undo_since(newest)).await {
                Ok(()) => return,
                Err(abort) => self.phase.advance(Event::Abort(abort)),
            }
        }
        self.drop_work().await;
        self.rules.unlock_from(0).await;
    }

    /// Discards the transaction's writes, and frees its locks.
    async fn drop_work(&mut self) {
        if let Work::ReadWrite(transaction, _keep_alive) = std::mem::take(&mut self.work) {
            self.give_up(&transaction).await;
        }
    }

    pub(super) async fn read_alone(
        &mut self,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        let transaction = self.database.begin_read_only(self.bound()).await?;
        let result = transaction.run_any(parsed, params).await?;
        if matches!(result.command, Command::Select | Command::Explain) {
            self.has_read(transaction.timestamp());
        }
        Ok(result)
    }

    pub(super) fn begin(&mut self, wanted: Characteristics) -> Result<ResultSet> {
        self.check_usable()?;
        match self.phase {
            Phase::Idle => self.work = Work::Announced(wanted),
            _ => {
                return Err(state_error("a transaction is already open")
                    .with_hint("end it with COMMIT or ROLLBACK"));
            }
        }
        self.phase.advance(Event::Begin);
        Ok(ResultSet::done(Command::Begin))
    }

    /// Opens an implicit transaction. None may be open.
    pub(crate) fn begin_implicit(&mut self) {
        debug_assert_eq!(self.phase, Phase::Idle);
        self.work = Work::Announced(Characteristics::default());
        self.phase.advance(Event::BeginImplicit);
    }

    /// Lets an implicit transaction outlast its batch.
    pub(crate) fn make_explicit(&mut self) {
        debug_assert!(self.in_transaction());
        self.phase.advance(Event::Begin);
    }

    pub(crate) fn set_transaction(&mut self, wanted: Characteristics) -> Result<ResultSet> {
        self.check_usable()?;
        match &mut self.work {
            Work::Announced(known) => {
                known.kind = wanted.kind.or(known.kind);
                known.level = wanted.level.or(known.level);
                Ok(ResultSet::done(Command::Set))
            }
            Work::None => Err(state_error("SET TRANSACTION needs an open transaction")
                .with_hint("start one with BEGIN")),
            _ => Err(state_error("the transaction has already read or written")
                .with_hint("SET TRANSACTION must follow BEGIN directly")),
        }
    }

    fn end_transaction(&mut self) {
        self.phase.advance(Event::End);
        self.savepoints.clear();
    }

    pub(super) async fn commit(&mut self) -> Result<ResultSet> {
        self.commit_until(self.timer()).await
    }

    /// Commits. If `timer` fires while the commit stages or waits, the transaction ends without effect.
    pub(crate) async fn commit_until(&mut self, timer: Timer) -> Result<ResultSet> {
        self.check_usable()?;
        self.end_transaction();
        match std::mem::take(&mut self.work) {
            Work::None => {
                Err(state_error("there is no transaction to commit")
                    .with_hint("start one with BEGIN"))
            }
            Work::Announced(_) | Work::ReadOnly(_) => Ok(ResultSet::done(Command::Commit)),
            Work::ReadWrite(transaction, keep_alive) => {
                let committed = match select(transaction.commit(), timer).await {
                    Either::Left((committed, _)) => committed,
                    Either::Right((late, commit)) => cancelling(&transaction.txn, commit)
                        .await
                        .map_err(|error| if error.is_aborted() { late } else { error }),
                };
                drop(keep_alive);
                self.age =
                    committed.as_ref().is_err_and(Error::is_aborted).then(|| transaction.age());
                let receipt = committed?;
                if let Some(draft) = transaction.draft.as_ref().filter(|of| !of.texts.is_empty()) {
                    Box::pin(
                        self.database.note_schema_change(receipt.timestamp, draft.texts.join("; ")),
                    )
                    .await;
                }
                self.has_committed(receipt.clone());
                Ok(ResultSet::done(Command::Commit).committed(receipt))
            }
        }
    }

    pub(super) async fn rollback(&mut self) -> Result<ResultSet> {
        if !self.in_transaction() {
            return Err(state_error("there is no transaction to roll back"));
        }
        self.roll_back_any().await;
        Ok(ResultSet::done(Command::Rollback))
    }

    /// Rolls back the open transaction, if there is one.
    pub(crate) async fn roll_back_any(&mut self) {
        self.end_transaction();
        self.drop_work().await;
    }
}

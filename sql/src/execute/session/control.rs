//! `BEGIN`, `COMMIT` and `ROLLBACK`, and the statements that read or write rows.

use super::timeout::{Timer, cancelling};
use super::{KeepAlive, Session, State, failed, state_error};
use crate::execute::isolation::{IsolationRequest, Level};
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
use truetime::Timestamp;
use txn::client::TimestampBound;
use txn::client::{Begin, Retryable};

impl Session {
    /// Starts the transaction that `BEGIN` has announced.
    pub(super) async fn start_transaction(&mut self) -> Result<()> {
        match &self.state {
            State::Begun(Characteristics { kind: Some(TransactionKind::ReadOnly), .. }) => {
                let transaction = self.database.begin_read_only(self.bound()).await?;
                self.state = State::ReadOnly(Box::new(transaction));
            }
            State::Begun(wanted) => {
                let begin = self.begin_at(wanted.level.unwrap_or_default()).await?;
                let transaction =
                    self.database.begin_as(Begin { age: self.age.take(), ..begin }).await?;
                let keep_alive = KeepAlive::start(transaction.txn.clone());
                self.state = State::ReadWrite(Box::new(transaction), keep_alive);
            }
            _ => {}
        }
        if let (State::ReadWrite(transaction, _), Some(connection)) =
            (&self.state, &self.connection)
        {
            connection.limit_waits(&transaction.txn);
        }
        Ok(())
    }

    /// How a transaction of this session begins if it asks for `level`.
    pub(super) async fn begin_at(&self, level: Level) -> Result<Begin> {
        Ok(match &self.connection {
            Some(connection) => {
                connection.begin(self.database.granted(IsolationRequest::Port(level)).await?)
            }
            None => self.database.granted(IsolationRequest::Session(level)).await?.into(),
        })
    }

    /// The level of a statement that is a transaction by itself.
    pub(super) fn level_alone(&self) -> Level {
        match &self.connection {
            Some(connection) if connection.is_read_committed() => Level::ReadCommitted,
            _ => Level::Serializable,
        }
    }

    /// The catalog of the next query, if that reads at a timestamp before `since` (R6).
    pub(crate) async fn catalog_before(
        &self,
        since: Timestamp,
        bound: TimestampBound,
    ) -> Option<Arc<Catalog>> {
        let is_exact =
            matches!(bound, TimestampBound::ReadTimestamp(_) | TimestampBound::ExactStaleness(_));
        let reads = match &self.state {
            State::ReadOnly(transaction) => (**transaction).clone(),
            State::Idle
            | State::Begun(Characteristics { kind: Some(TransactionKind::ReadOnly), .. })
                if is_exact =>
            {
                Box::pin(self.database.begin_read_only(bound)).await.ok()?
            }
            _ => return None,
        };
        (reads.snapshot.fixed()? < since).then(|| reads.catalog().clone())
    }

    /// Runs a statement that reads or writes rows, or shows the schema, in the open transaction.
    pub(super) async fn inside(&mut self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        self.start_transaction().await?;
        match &self.state {
            State::ReadWrite(transaction, _) => {
                let result = Box::pin(transaction.run_any(parsed, params)).await;
                self.fail_on_abort(result).await
            }
            State::ReadOnly(transaction) => {
                let result = Box::pin(transaction.run_any(parsed, params)).await;
                if let Some(at) = transaction.snapshot.fixed() {
                    self.has_read(at);
                }
                result
            }
            State::Failed(reason) => Err(failed(reason)),
            State::Idle | State::Begun(_) => Err(Error::internal("the transaction has begun")),
        }
    }

    /// Calls [`Transaction::read_ahead`](crate::execute::Transaction::read_ahead) in an open transaction.
    pub(crate) async fn read_ahead(&mut self, changes: &[(&Parsed, &Params)]) -> Result<()> {
        self.start_transaction().await?;
        if let State::ReadWrite(transaction, _) = &self.state {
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
        if let State::ReadWrite(transaction, _) = &self.state {
            transaction.txn.rollback().await;
            self.age = Some(transaction.age());
            self.state = State::Failed(error.message().to_owned());
        }
        Err(error)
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

    pub(super) fn set_transaction(&mut self, wanted: Characteristics) -> Result<ResultSet> {
        match &mut self.state {
            State::Begun(known) => {
                known.kind = wanted.kind.or(known.kind);
                known.level = wanted.level.or(known.level);
                Ok(ResultSet::done(Command::Set))
            }
            State::Idle => Err(state_error("SET TRANSACTION needs an open transaction")
                .with_hint("start one with BEGIN")),
            State::Failed(reason) => Err(failed(reason)),
            _ => Err(state_error("the transaction has already read or written")
                .with_hint("SET TRANSACTION must follow BEGIN directly")),
        }
    }

    pub(super) async fn commit(&mut self) -> Result<ResultSet> {
        self.commit_until(self.timer()).await
    }

    /// Commits. If `timer` fires while the commit stages or waits, the transaction ends without effect.
    pub(crate) async fn commit_until(&mut self, timer: Timer) -> Result<ResultSet> {
        match std::mem::replace(&mut self.state, State::Idle) {
            State::Idle => {
                Err(state_error("there is no transaction to commit")
                    .with_hint("start one with BEGIN"))
            }
            State::Begun(_) | State::ReadOnly(_) => Ok(ResultSet::done(Command::Commit)),
            State::ReadWrite(transaction, keep_alive) => {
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
            State::Failed(reason) => {
                let error = failed(&reason);
                self.state = State::Failed(reason);
                Err(error)
            }
        }
    }

    pub(super) async fn rollback(&mut self) -> Result<ResultSet> {
        match std::mem::replace(&mut self.state, State::Idle) {
            State::Idle => Err(state_error("there is no transaction to roll back")),
            State::ReadWrite(transaction, _keep_alive) => {
                self.give_up(&transaction).await;
                Ok(ResultSet::done(Command::Rollback))
            }
            _ => Ok(ResultSet::done(Command::Rollback)),
        }
    }
}

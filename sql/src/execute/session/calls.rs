//! What the typed calls of programs need: reads and writes that are more than one statement, or
//! none. They follow the session's transaction and settings, as statements do.

use super::state::Work;
use super::timeout::{Attempt, Timer, within};
use super::{KeepAlive, Session, state_error};
use crate::execute::transaction::Transaction;
use crate::parser::{Ast, SessionCommand};
use crate::query::parsed::Parsed;
use futures::future::BoxFuture;
use proto::request::Receipt;
use std::sync::Arc;
use tables::catalog::Table;
use tables::{Error, ErrorKind, Result, Row, Value};

impl Session {
    /// Runs `work` in the open transaction. Without one, it commits a transaction of its own, and
    /// calls `work` again after an abort. If `work` fails, it must leave no writes.
    pub fn change<'a, T, W, F>(&'a mut self, work: W) -> BoxFuture<'a, Result<T>>
    where
        T: Send + 'static,
        W: Fn(Transaction) -> F + Send + Sync + 'a,
        F: Future<Output = Result<T>> + Send + 'a,
    {
        self.change_within(self.timer(), work)
    }

    /// Like [`change`](Self::change), unless `timer` fires first.
    pub(crate) fn change_within<'a, T, W, F>(
        &'a mut self,
        timer: Timer,
        work: W,
    ) -> BoxFuture<'a, Result<T>>
    where
        T: Send + 'static,
        W: Fn(Transaction) -> F + Send + Sync + 'a,
        F: Future<Output = Result<T>> + Send + 'a,
    {
        self.change_boxed(timer, Box::new(move |transaction| Box::pin(work(transaction))))
    }

    fn change_boxed<'a, T: Send + 'static>(
        &'a mut self,
        timer: Timer,
        work: Box<Attempt<'a, T>>,
    ) -> BoxFuture<'a, Result<T>> {
        Box::pin(async move {
            within(&timer, Box::pin(self.enter_call())).await?;
            let transaction = match &self.work {
                Work::None => return Ok(self.commit_within(&timer, &*work).await?.0),
                Work::ReadWrite(transaction, _) => Transaction::clone(transaction),
                Work::ReadOnly(_) | Work::Announced(_) => {
                    return Err(state_error("cannot change data in a read-only transaction"));
                }
            };
            let result = within(&timer, work(transaction)).await;
            self.fail_on_abort(result).await
        })
    }

    /// Reads a row by its primary key, and returns it with its table.
    pub fn read<'a>(
        &'a mut self,
        table: &'a str,
        key: &'a [Value],
    ) -> BoxFuture<'a, Result<(Option<Row>, Arc<Table>)>> {
        Box::pin(async move {
            let timer = self.timer();
            within(&timer, Box::pin(self.enter_call())).await?;
            let snapshot = match &self.work {
                Work::None => self.database.begin_read_only(self.bound()).await?,
                Work::ReadOnly(snapshot) => (**snapshot).clone(),
                _ => {
                    let locked = self.change(move |transaction: Transaction| async move {
                        Ok((transaction.read(table, key).await?, transaction.table(table).await?))
                    });
                    return locked.await;
                }
            };
            let row = within(&timer, snapshot.read(table, key)).await?;
            self.has_read(snapshot.timestamp());
            Ok((row, snapshot.table(table).await?))
        })
    }

    async fn enter_call(&mut self) -> Result<()> {
        self.notice_abort();
        self.database.check_entry()?;
        if self.in_batch() {
            return Err(state_error("a batch accepts only schema changes")
                .with_hint("end it with RUN BATCH or ABORT BATCH"));
        }
        self.start_transaction().await
    }
}

impl Transaction {
    /// Sends keep-alives, as a session does, until the result is dropped.
    pub fn keep_alive(&self) -> Box<dyn Send + Sync> {
        Box::new(KeepAlive::start(self.txn.clone()))
    }

    /// Commits, unless a call has failed with `Aborted` and the program has ignored that.
    pub async fn commit_unless_aborted(&self) -> Result<Receipt> {
        if self.has_been_aborted() {
            self.rollback().await;
            return Err(Error::new(ErrorKind::Aborted, "the transaction was aborted")
                .with_hint("run the whole transaction again"));
        }
        self.commit().await
    }
}

impl Parsed {
    /// Whether the statement is `SHOW VARIABLE`.
    pub fn shows_variable(&self) -> bool {
        matches!(
            self.statement(),
            Ast::Session(
                SessionCommand::ShowVariable(_)
                    | SessionCommand::ShowTimeout
                    | SessionCommand::ShowTimeZone
            )
        )
    }
}

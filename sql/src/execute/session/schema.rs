//! Schema changes.

use super::online::TableLocks;
use super::state::Work;
use super::timeout::{Timer, repeated_victim, within};
use super::{Session, state_error};
use crate::execute::strict;
use crate::execute::transaction::ddl_locks::await_turn;
use crate::parser::Ast;
use crate::parser::Characteristics;
use crate::parser::SchemaCommand;
use crate::query::Params;
use crate::query::parsed::Parsed;
use crate::query::result::{Command, ResultSet};
use proto::request::Receipt;
use std::sync::Arc;
use tables::Error;
use tables::Result;
use tables::catalog::Catalog;
use tables::change::{Change, Plan};
use txn::client::Retryable;

/// How often a statement with a transaction of its own runs again after an abort.
const ABORTS_MAX: usize = 100;

impl Session {
    /// The catalog of the open transaction, if that has changed it.
    pub(crate) fn draft(&self) -> Option<Arc<Catalog>> {
        let Work::ReadWrite(transaction, _) = &self.work else { return None };
        transaction.draft.is_some().then(|| transaction.catalog().clone())
    }

    /// The newest catalog, with the changes of the open transaction.
    pub async fn catalog(&self) -> Arc<Catalog> {
        match self.draft() {
            Some(draft) => draft,
            None => self.database.catalog().await,
        }
    }

    /// Waits until no transaction has DDL. A client can end this wait, but not an online change.
    pub(super) async fn await_turn(&self) -> Result<()> {
        if !self.rules.has_postgres_ddl() {
            return Ok(());
        }
        within(&self.ddl_timer(), Box::pin(await_turn(&self.database.schema, &*self.rules))).await
    }

    /// The timer for DDL that begins now.
    pub(super) fn ddl_timer(&self) -> Timer {
        self.rules.timer().unwrap_or_else(|| self.timer())
    }

    /// Runs DDL in the open transaction (G27).
    pub(super) async fn define_inside(
        &mut self,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        if !self.database.has_atomic_ddl() {
            return Err(state_error(
                "in strict mode, the schema cannot change inside a transaction",
            )
            .with_hint("run COMMIT or ROLLBACK first"));
        }
        self.define_atomically(parsed, params).await
    }

    /// Runs DDL in the open transaction, or in one of its own.
    pub(super) async fn define_atomically(
        &mut self,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        if parsed.creates_temporary() && self.database.temporary.is_none() {
            self.database = self.database.with_own_temporary();
        }
        let timer = self.ddl_timer();
        if self.in_transaction() {
            return self.add_to_draft(&timer, parsed, params).await;
        }
        // If the caller leaves, the end of this session rolls the transaction back.
        let mut own = Session { rules: self.rules.clone(), ..self.successor() };
        let level = Some(self.rules.level_alone());
        let mut aborts = 0;
        loop {
            own.begin(Characteristics { level, ..Characteristics::default() })?;
            let attempt = async {
                let result = own.add_to_draft(&timer, parsed, params).await?;
                own.commit_until(timer.clone()).await.map(|_| result)
            };
            let result = Box::pin(attempt).await;
            let result = result.map_err(|error| repeated_victim(error, &*self.rules));
            own.roll_back_any().await;
            match (result, own.commit.take()) {
                (Err(error), _) if error.is_aborted() && aborts < ABORTS_MAX => aborts += 1,
                (Ok(result), Some(receipt)) => {
                    self.notices = own.notices;
                    self.has_committed(receipt.clone());
                    return Ok(result.committed(receipt));
                }
                (result, _) => return result,
            }
        }
    }

    async fn add_to_draft(
        &mut self,
        timer: &Timer,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        self.notices.clear();
        self.start_transaction().await?;
        let transaction = match &mut self.work {
            Work::ReadWrite(transaction, _) => transaction,
            _ => return Err(state_error("cannot change the schema in a read-only transaction")),
        };
        if let Some(temporary) = &self.database.temporary {
            transaction.txn.use_private(&temporary.rows);
            transaction.temporary = Some(temporary.clone());
        }
        let defined =
            within(timer, Box::pin(transaction.define(parsed, params, &mut self.notices))).await;
        let result = defined.map(|(next, result)| {
            **transaction = next;
            result
        });
        self.fail_on_abort(result).await
    }

    pub(super) async fn change_schema(&mut self, parsed: &Parsed) -> Result<ResultSet> {
        if self.rules.has_advisory_lock() {
            return Box::pin(self.define_atomically(parsed, &crate::query::NO_PARAMS)).await;
        }
        self.check_idle()?;
        self.await_turn().await?;
        let change = parsed.schema_change();
        let change = change.ok_or_else(|| Error::internal("not a schema change"))?;
        self.check_supported(&change).await?;
        let schema = &self.database.schema;
        if self.database.is_strict_googlesql() {
            strict::check_change(parsed, &Plan::new(schema.newest().await), schema.formulas())?;
        }
        let tag = Command::of(&change);
        let position = match parsed.statement() {
            Ast::Schema(SchemaCommand::DropTable { name, .. }) => name.position,
            _ => None,
        };
        let changes = parsed.schema_changes(&*schema.newest().await)?;
        let applied = self
            .apply_noted(&changes, std::slice::from_ref(&parsed.text), TableLocks::default())
            .await;
        let receipt = applied.map_err(|error| error.at(position))?;
        Ok(ResultSet::done(tag).committed(receipt))
    }

    pub(super) async fn apply_changes(&mut self, changes: &[Change]) -> Result<Receipt> {
        let receipt = self.run_changes(changes, &|| {}, &mut Vec::new()).await?.effective_receipt();
        self.has_committed(receipt.clone());
        Ok(receipt)
    }

    /// Applies changes, and records those with an effect for `SHOW SCHEMA HISTORY`. The record has
    /// the time of the first, so that a restore to an earlier time has none of them.
    pub(super) async fn apply_noted(
        &mut self,
        changes: &[Change],
        texts: &[Arc<str>],
        locks: TableLocks,
    ) -> Result<Receipt> {
        let mut commits = Vec::new();
        let made = self.run_changes(changes, &|| locks.release(), &mut commits).await;
        let first = commits.first().copied();
        let (at, count) = match &made {
            Ok(made) => {
                (made.from.and(first.or(Some(made.effective_receipt().timestamp))), texts.len())
            }
            Err(_) => (first, commits.len().min(texts.len())),
        };
        if let Some(at) = at {
            Box::pin(self.database.note_schema_change(at, texts[..count].join("; "))).await;
        }
        let receipt = made?.effective_receipt();
        self.has_committed(receipt.clone());
        Ok(receipt)
    }

    /// Refuses a new view or function that Meridian cannot run. Only a batch accepts one.
    pub(super) async fn check_supported(&self, change: &Change) -> Result<()> {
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
}

//! Runs DDL: `ddl_plan.rs` plans it, `route.rs` chooses an executor, and `online.rs` has the one for
//! online changes. This file has the other, which makes DDL a part of a transaction.

use super::postgres::in_block;
use super::route::{Route, Situation, route};
use super::state::Work;
use super::timeout::{Timer, repeated_victim, within};
use super::{Session, state_error};
use crate::execute::ddl_plan::{DdlPlan, Needs, Planner};
use crate::execute::strict::check_postgres;
use crate::parser::{Ast, Characteristics, SchemaCommand};
use crate::query::Params;
use crate::query::parsed::Parsed;
use crate::query::result::{Command, ResultSet};
use language::googlesql::strict::refusal;
use std::sync::Arc;
use tables::Result;
use tables::catalog::Catalog;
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

    /// The timer for DDL that begins now.
    pub(super) fn ddl_timer(&self) -> Timer {
        self.rules.timer().unwrap_or_else(|| self.timer())
    }

    /// Runs a statement of DDL in either dialect.
    pub(super) async fn define(&mut self, parsed: &Parsed, params: &Params) -> Result<ResultSet> {
        self.check_ddl_allowed(parsed).await?;
        let planner = &Planner::new(parsed, self.database.schema.clone());
        let situation = &self.situation(parsed).await;
        let (plan, locks) = if self.in_transaction() {
            let catalog = self.draft().unwrap_or_else(|| self.database.schema.last());
            (planner.plan(&catalog), Default::default())
        } else {
            // A wait for the locks of an online change can end with another catalog, and another route.
            let wanted = |catalog: &Arc<Catalog>| {
                let plan = planner.plan(catalog);
                (route(&plan, situation) == Route::Online).then(|| plan.survey.clone())
            };
            let locks = Box::pin(self.lock_online(&wanted, parsed.is_concurrent())).await?;
            (planner.plan(&self.database.schema.newest().await), locks)
        };
        match route(&plan, situation) {
            Route::Nothing => self.accept(&plan, parsed).map(ResultSet::done),
            Route::Online => Box::pin(self.define_online(&plan, locks, parsed, params)).await,
            Route::Transactional => {
                drop(locks);
                if plan.needs == Needs::Temporary && self.database.temporary.is_none() {
                    self.database = self.database.with_own_temporary();
                }
                Box::pin(self.define_atomically(planner, params)).await
            }
        }
    }

    /// Refuses DDL that no route can run in this database, or at this point of the session.
    async fn check_ddl_allowed(&self, parsed: &Parsed) -> Result<()> {
        let is_postgres = parsed.postgres_ddl().is_some();
        if self.in_transaction() {
            if is_postgres && parsed.is_concurrent() {
                return Err(in_block());
            }
            if parsed.changes_schema() && !self.database.has_atomic_ddl() {
                let message = "in strict mode, the schema cannot change inside a transaction";
                return Err(state_error(message).with_hint("run COMMIT or ROLLBACK first"));
            }
            return Ok(());
        }
        match parsed.statement() {
            _ if !self.database.is_strict() => Ok(()),
            Ast::Schema(SchemaCommand::Creation(creation)) => {
                let what = if creation.is_temporary { "TEMP" } else { "OR REPLACE" };
                Err(refusal(format!("CREATE {what} TABLE"), "write CREATE TABLE and DROP TABLE"))
            }
            _ if is_postgres => check_postgres(parsed, &*self.database.catalog().await),
            _ => Ok(()),
        }
    }

    async fn situation(&self, parsed: &Parsed) -> Situation {
        if self.in_transaction() {
            return Situation { in_transaction: true, ..Situation::default() };
        }
        let mut with_temporary = None;
        if self.database.temporary_tables().is_some() {
            let catalog = self.database.catalog().await;
            with_temporary = Some(DdlPlan::new(parsed, &catalog, self.database.schema.formulas()));
        }
        Situation {
            in_transaction: false,
            is_fenced: self.rules.has_advisory_lock() && !parsed.is_concurrent(),
            skips_idle_changes: self.rules.has_postgres_ddl(),
            with_temporary,
        }
    }

    /// Fails if the statement could not be planned. Otherwise keeps its notices, and returns its tag.
    pub(super) fn accept(&mut self, plan: &DdlPlan, parsed: &Parsed) -> Result<Command> {
        let planned = plan.planned.as_ref().map_err(Clone::clone)?;
        if let Some(objection) = &planned.objection
            && parsed.rules().has_postgres_ddl()
        {
            return Err(objection.clone());
        }
        self.notices.clone_from(&planned.notices);
        // In GoogleSQL, the plan may add changes to the one that the statement names.
        Ok(match parsed.schema_change() {
            Some(named) => Command::of(&named),
            None => planned.changes.last().map_or(Command::Alter, Command::of),
        })
    }

    /// Runs DDL in the open transaction, or in one of its own.
    async fn define_atomically(
        &mut self,
        planner: &Planner<'_>,
        params: &Params,
    ) -> Result<ResultSet> {
        let timer = self.ddl_timer();
        if self.in_transaction() {
            return self.add_to_draft(&timer, planner, params).await;
        }
        // If the caller leaves, the end of this session rolls the transaction back.
        let mut own = Session { rules: self.rules.clone(), ..self.successor() };
        let level = Some(self.rules.level_alone());
        let mut aborts = 0;
        loop {
            own.begin(Characteristics { level, ..Characteristics::default() })?;
            let attempt = async {
                let result = own.add_to_draft(&timer, planner, params).await?;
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
        planner: &Planner<'_>,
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
            within(timer, Box::pin(transaction.define(planner, params, &mut self.notices))).await;
        let result = defined.map(|(next, result)| {
            **transaction = next;
            result
        });
        self.fail_on_abort(result).await
    }
}

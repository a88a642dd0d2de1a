//! Runs DDL as an online change, which takes effect in phases while other transactions go on.
//!
//! At the PostgreSQL port, the change also needs table locks (G46). A second transaction holds them
//! until the change takes effect. Earlier writers have then finished, and later ones run again under
//! the new catalog. The change's job takes no table lock.

use super::timeout::{repeated_victim, within};
use super::{KeepAlive, Session};
use crate::execute::ddl_plan::DdlPlan;
use crate::execute::strict;
use crate::execute::transaction::ddl_locks::{Held, await_schema_lock, try_schema_lock};
use crate::parser::{Ast, CreateTableAs, SchemaCommand};
use crate::query::Params;
use crate::query::parsed::Parsed;
use crate::query::result::ResultSet;
use crate::sessions::Outranking;
use crate::system::locks::read_soon;
use futures::future::{Either, select};
use language::postgres::ddl;
use language::postgres::parse::Ddl;
use proto::TxnId;
use proto::operation::Manner;
use proto::plant::has_fault;
use proto::request::Receipt;
use std::sync::Arc;
use std::time::Duration;
use tables::Result;
use tables::catalog::Catalog;
use tables::change::{Change, CreateTable, Plan};
use tables::migration::Survey;
use txn::client::{Begin, ReadWrite, Retryable, Waiting};

/// How long `CONCURRENTLY` first stands in a queue.
const FIRST_TRY: Duration = Duration::from_millis(100);
/// How often a wait outside the queues looks at the locks.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// How often the locks are requested again after an abort.
const ABORTS_MAX: usize = 100;

/// Keeps table locks until it is dropped or released.
#[derive(Default)]
pub(super) struct TableLocks(
    parking_lot::Mutex<Option<(ReadWrite, KeepAlive, Option<Outranking>)>>,
);

impl TableLocks {
    pub fn release(&self) {
        self.0.lock().take().iter().for_each(|(txn, ..)| txn.give_up_locks());
    }
}

impl Drop for TableLocks {
    fn drop(&mut self) {
        self.release();
    }
}

/// The locks that a change of a catalog needs. `None` if it is not online, or has no effect.
pub(super) type Wanted<'w> = &'w (dyn Fn(&Arc<Catalog>) -> Option<Survey> + Sync);

impl Session {
    /// Runs a statement whose route is online. It frees `locks` when the change takes effect.
    pub(super) async fn define_online(
        &mut self,
        plan: &DdlPlan,
        locks: TableLocks,
        parsed: &Parsed,
        params: &Params,
    ) -> Result<ResultSet> {
        let schema = self.database.schema.clone();
        let position = match (parsed.statement(), parsed.postgres_ddl()) {
            (Ast::Schema(SchemaCommand::CreateTableAs(statement)), _) => {
                return Box::pin(self.create_table_as(statement, &[], true, parsed, params)).await;
            }
            (_, Some(Ddl::CreateTableAs { name, if_not_exists, columns, query, has_data, .. })) => {
                let name = ddl::new_name(&schema.last(), &name.text, parsed.search_path())?;
                let table =
                    CreateTable { name, if_not_exists: *if_not_exists, ..CreateTable::default() };
                let statement = CreateTableAs { table, query: query.clone() };
                return Box::pin(
                    self.create_table_as(&statement, columns, *has_data, parsed, params),
                )
                .await;
            }
            (Ast::Schema(SchemaCommand::DropTable { name, .. }), _) => name.position,
            _ => None,
        };
        let command = self.accept(plan, parsed)?;
        plan.check_supported()?;
        if self.database.is_strict_googlesql() {
            strict::check_change(parsed, &Plan::new(schema.last()), schema.formulas())?;
        }
        let applied = self.apply_noted(plan.changes(), std::slice::from_ref(&parsed.text), locks);
        let receipt = applied.await.map_err(|error| error.at(position))?;
        Ok(ResultSet::done(command).committed(receipt))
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

    /// Locks the tables of an online change, and waits until the schema lock is free.
    pub(super) async fn lock_online(
        &self,
        wanted: Wanted<'_>,
        is_concurrent: bool,
    ) -> Result<TableLocks> {
        if !self.rules.has_postgres_ddl() {
            return Ok(TableLocks::default());
        }
        let lock = async {
            let (mut queue_limit, mut aborts) = (is_concurrent.then_some(FIRST_TRY), 0);
            loop {
                match self.try_online(wanted, &mut queue_limit).await {
                    Ok(Some(locks)) => {
                        if let Some((holder, _, outranking)) = &mut *locks.0.lock() {
                            *outranking = self.rules.outrank(holder);
                        }
                        return Ok(locks);
                    }
                    Ok(None) => {}
                    Err(error) if error.is_aborted() && aborts < ABORTS_MAX => aborts += 1,
                    Err(error) => return Err(error),
                }
            }
        };
        within(&self.ddl_timer(), Box::pin(lock)).await
    }

    /// Returns `None` if it has freed its locks, and has waited for another try.
    async fn try_online(
        &self,
        wanted: Wanted<'_>,
        queue_limit: &mut Option<Duration>,
    ) -> Result<Option<TableLocks>> {
        let (database, rules) = (&self.database, &*self.rules);
        let usual = rules.waiting();
        let own_limit = queue_limit.filter(|own| usual.limit.is_none_or(|limit| *own < limit));
        let waiting =
            Waiting { manner: Manner::NonPreemptive, limit: own_limit.or(usual.limit), ..usual };
        let txn = database.client.begin_as(Begin { waiting, ..Begin::default() })?;
        let locks = TableLocks(Some((txn.clone(), KeepAlive::start(txn.clone()), None)).into());
        let mut held = Held::default();
        loop {
            let Some(mut survey) = wanted(&database.schema.newest().await) else {
                return Ok(Some(locks));
            };
            if has_fault(crate::plants::ONLINE_UNLOCKED) {
                survey.locks.clear();
            }
            match held.complete(&txn, &survey).await {
                Ok(true) => {}
                Ok(false) => break,
                Err(error) if own_limit.is_some() && error.is_busy() => {
                    let blockers = self.blockers_of(txn.id()).await;
                    locks.release();
                    *queue_limit = own_limit.map(|limit| limit.saturating_mul(2));
                    return self.await_end_of(blockers).await.map(|()| None);
                }
                Err(error) => return Err(repeated_victim(error, rules)),
            }
        }
        let schema = &database.schema;
        if held.is_empty() {
            return await_schema_lock(schema, rules).await.map(|()| Some(locks));
        }
        if database
            .client
            .run(|probe| async move { try_schema_lock(schema, &probe).await })
            .await?
            .0
        {
            return Ok(Some(locks));
        }
        locks.release();
        await_schema_lock(schema, rules).await.map(|()| None)
    }

    /// The attempts that one waits for.
    async fn blockers_of(&self, waiter: TxnId) -> Vec<TxnId> {
        let (locks, _) = read_soon(&self.database.schema).await;
        let awaited = locks.into_iter().filter(|lock| lock.txn == waiter);
        awaited.flat_map(|lock| lock.blocked_by).collect()
    }

    /// Waits, outside all queues, until these attempts have no locks.
    async fn await_end_of(&self, attempts: Vec<TxnId>) -> Result<()> {
        let given_up = self.rules.give_up_waiting_for(attempts.clone());
        let ended = async {
            let has_lock = |lock: &proto::locks::Lock| attempts.contains(&lock.txn);
            while read_soon(&self.database.schema).await.0.iter().any(has_lock) {
                self.database.client.pause(LOOK_EVERY).await;
            }
        };
        match select(Box::pin(ended), given_up).await {
            Either::Left(_) => Ok(()),
            Either::Right((error, _)) => Err(error),
        }
    }
}

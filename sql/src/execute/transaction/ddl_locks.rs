//! The order in which DDL at the PostgreSQL port takes its locks (G46).
//!
//! ```text
//!   read the catalog ─► lock its tables ─► take the schema lock, if that is free
//!         ▲                                        │ busy
//!         └────── wait for the schema lock ◄── free the tables
//! ```
//! The holder of the schema lock may be waiting for a writer. A statement that waits for that lock
//! must therefore hold up no writer.

use super::Transaction;
use crate::execute::ddl_plan::{DdlPlan, Needs, Planner};
use crate::execute::session::rules::Rules;
use proto::Conflict;
use proto::locking::TableMode;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use tables::lease::Schema;
use tables::migration::{Migration, Survey};
use tables::postgres::SqlState;
use tables::{Error, Result};
use txn::client::{Begin, Mark, ReadWrite};

/// A statement frees its table locks while it waits for the schema lock, so another may get that lock
/// first. After so many misses, it keeps its table locks and queues.
const MISSES_MAX: u32 = 3;

/// The table locks of one statement, by the path of each table.
#[derive(Default)]
pub(crate) struct Held(BTreeMap<u32, TableMode>);

impl Held {
    /// Takes the locks that are missing, and returns whether there were any. During a wait, the catalog
    /// may have changed.
    pub async fn complete(&mut self, txn: &ReadWrite, survey: &Survey) -> Result<bool> {
        let mut has_locked = false;
        for (table, mode) in survey.locks.values() {
            let path = table.path().id();
            if self.0.get(&path).is_none_or(|held| held < mode) {
                txn.lock_table(&table.range(), path, *mode).await?;
                self.0.insert(path, *mode);
                has_locked = true;
            }
        }
        Ok(has_locked)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Takes the schema lock, and returns `false` if another transaction has it.
pub(crate) async fn try_schema_lock(schema: &Schema, txn: &ReadWrite) -> Result<bool> {
    let trying = txn.clone().without_waiting();
    match schema.take_schema_lock(&trying).await {
        Err(error) if error.is_busy() => Ok(false),
        taken => taken.map(|()| true),
    }
}

/// Waits until no transaction has DDL.
pub(crate) async fn await_schema_lock(schema: &Schema, rules: &dyn Rules) -> Result<()> {
    await_schema_lock_with(schema, rules, false).await
}

/// A session that `has_locks`, or an advisory one, would close the same cycle again, so as a victim it fails.
async fn await_schema_lock_with(schema: &Schema, rules: &dyn Rules, has_locks: bool) -> Result<()> {
    let was_victim = &AtomicBool::new(false);
    let wait = |txn: ReadWrite| async move {
        if was_victim.load(Relaxed) && (has_locks || rules.has_advisory_lock()) {
            return Err(Conflict::Deadlock { aborts: false }.into());
        }
        let taken = schema.take_schema_lock(&txn).await;
        let is_victim = |error: &Error| error.state() == SqlState::DeadlockDetected;
        was_victim.store(taken.as_ref().is_err_and(is_victim), Relaxed);
        taken
    };
    let begin = Begin { waiting: rules.waiting(), ..Begin::default() };
    schema.client().run_as(begin, wait).await.map(drop)
}

impl Transaction {
    /// Takes the table locks of a statement, and then the schema lock, if it needs that. Returns its plan for the
    /// catalog after these waits.
    pub(super) async fn lock_for(&self, planner: &Planner<'_>) -> Result<Arc<DdlPlan>> {
        let schema = self.pins.begun.schema();
        let (mut since, mut held, mut misses) = (self.txn.mark(), Held::default(), 0);
        loop {
            let mut catalog = schema.newest().await;
            if self.draft.is_some() {
                catalog = self.enter().await?.catalog().clone();
            } else if let Some(temporary) = &self.temporary {
                catalog = temporary.tables().over(&catalog)?;
            }
            let plan = planner.plan(&catalog);
            if plan.needs != Needs::SchemaLock {
                return Ok(plan);
            }
            if held.complete(&self.txn, &plan.survey).await? {
                continue;
            }
            if held.is_empty() || try_schema_lock(schema, &self.txn).await? {
                return Ok(plan);
            }
            misses += 1;
            if misses > MISSES_MAX {
                schema.take_schema_lock(&self.txn).await?;
                continue;
            }
            self.txn.free_since(since).await?;
            Box::pin(await_schema_lock_with(schema, planner.parsed.rules(), true)).await?;
            (since, held) = (self.txn.mark(), Held::default());
        }
    }

    /// Frees the locks since a savepoint (G48). At SERIALIZABLE, the application has seen rows that only
    /// the locks keep as they were. It frees only counters, for which its own `nextval` would wait.
    pub(crate) async fn free_since(&self, mark: Mark) -> Result<()> {
        if self.txn.isolation().locks_writes_at_once() {
            self.txn.free_since(mark).await?;
        } else if self.pins.has_defined.load(Relaxed) {
            let counters = Migration::counter_keys(&self.pins.begun.schema().last());
            self.txn.free_keys_since(mark, counters).await?;
        }
        Ok(())
    }
}

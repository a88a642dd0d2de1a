//! The one function that decides how a statement of DDL runs, in both dialects (G27).

use crate::execute::ddl_plan::{DdlPlan, Form, Needs};
use std::sync::Arc;
use tables::catalog::Catalog;

/// How a statement of DDL runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    /// It changes nothing, and waits for nobody.
    Nothing,
    /// It takes effect in phases, while other transactions go on (`online.rs`).
    Online,
    /// It takes effect with the commit of the open transaction, or of one of its own (`schema.rs`).
    Transactional,
}

/// What the route depends on, besides the plan.
#[derive(Default)]
pub(super) struct Situation {
    pub in_transaction: bool,
    /// Whether the session holds an advisory lock, and the statement lacks `CONCURRENTLY`.
    pub is_fenced: bool,
    /// Whether a statement that would leave the catalog as it is may skip its wait for the schema lock.
    pub skips_idle_changes: bool,
    /// `None` unless the session has temporary tables.
    pub temporary: Option<WithTemporary>,
}

/// The catalog with a session's temporary tables, and the statement's plan for that.
pub(super) struct WithTemporary {
    pub catalog: Arc<Catalog>,
    pub plan: DdlPlan,
}

/// Chooses the route. Outside a transaction, `plan` is that for the stored catalog.
pub(super) fn route(plan: &DdlPlan, situation: &Situation) -> Route {
    if situation.in_transaction {
        return Route::Transactional;
    }
    // A failure halfway must leave nothing.
    if matches!(plan.form, Form::AtomicChanges | Form::Steps) {
        return Route::Transactional;
    }
    // The job of an online change could outlast the advisory lock (G26).
    if situation.is_fenced {
        return Route::Transactional;
    }
    // Only a transaction sees temporary tables (G51).
    if situation.temporary.as_ref().is_some_and(|temporary| temporary.concern(plan)) {
        return Route::Transactional;
    }
    let is_empty = plan.form == Form::Changes && plan.planned.is_ok() && plan.changes().is_empty();
    if is_empty || situation.skips_idle_changes && plan.needs == Needs::Nothing {
        return Route::Nothing;
    }
    Route::Online
}

impl WithTemporary {
    /// Whether the statement may mean a temporary table. `stored` is its plan without them.
    fn concern(&self, stored: &DdlPlan) -> bool {
        let missing = stored.missing_table().and_then(|name| self.catalog.find(name));
        self.catalog.any_hidden().is_some()
            || self.plan.changes_temporary_table()
            || missing.is_some_and(|table| table.is_temporary())
    }
}

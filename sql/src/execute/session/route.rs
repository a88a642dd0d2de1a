//! The one function that decides how a statement of DDL runs, in both dialects (G27).

use crate::execute::ddl_plan::{DdlPlan, Form, Needs};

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
    /// If the session has temporary tables, the statement's plan for the catalog with them.
    pub with_temporary: Option<DdlPlan>,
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
    // An online change would not see temporary tables, so they must make no difference (G51).
    if situation.with_temporary.as_ref().is_some_and(|other| !is_same(plan, other)) {
        return Route::Transactional;
    }
    let is_empty = plan.form == Form::Changes && plan.planned.is_ok() && plan.changes().is_empty();
    if is_empty || situation.skips_idle_changes && plan.needs == Needs::Nothing {
        return Route::Nothing;
    }
    Route::Online
}

fn is_same(plan: &DdlPlan, other: &DdlPlan) -> bool {
    plan.is_valid()
        && other.is_valid()
        && (plan.form, plan.changes()) == (other.form, other.changes())
}

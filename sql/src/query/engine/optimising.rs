//! Turns a logical plan into a physical plan. Subqueries become joins if possible, and otherwise
//! run once for each row.

use super::each_row::EachRowPlanner;
use crate::query::failures::from_datafusion;
use crate::query::rules::each_row::{self, Scope};
use crate::query::rules::repairs::{Repair, is_on};
use crate::query::rules::{
    conditions, constants, correlation, counts, distant, lateral, membership, orders, subqueries,
    unnest,
};
use datafusion::error::DataFusionError;
use datafusion::execution::SessionState;
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_planner::{DefaultPhysicalPlanner, PhysicalPlanner};
use std::sync::Arc;
use tables::internal::Result;
use tables::{Error, ErrorKind};

/// Plans a query whose operands are already converted. `planner` has the query's start time.
pub(super) async fn physical(
    planner: &Arc<SessionState>,
    logical: LogicalPlan,
) -> Result<Arc<dyn ExecutionPlan>> {
    if !subqueries::are_in(&logical) {
        return with_joins(planner, logical).await;
    }
    let mut planned = with_joins(planner, logical.clone()).await;
    for scope in [Scope::Correlated, Scope::All] {
        if !planned.as_ref().is_err_and(|error| error.kind() == ErrorKind::Unsupported) {
            break;
        }
        let rewritten = each_row::rewrite(logical.clone(), scope).map_err(failure)?;
        if rewritten.transformed {
            planned = with_joins(planner, rewritten.data).await;
        }
    }
    planned
}

/// Converts the plan's subqueries to joins, and optimises it.
///
/// # Errors
/// `Unsupported` if a subquery cannot be converted.
async fn with_joins(
    planner: &Arc<SessionState>,
    logical: LogicalPlan,
) -> Result<Arc<dyn ExecutionPlan>> {
    let logical = repaired(logical).and_then(|logical| planner.optimize(&logical));
    let logical =
        logical.and_then(constants::check_copies).and_then(orders::hide).map_err(failure)?;
    let own = Arc::new(EachRowPlanner(planner.clone()));
    let physical = DefaultPhysicalPlanner::with_extension_planners(vec![own]);
    physical.create_physical_plan(&logical, &**planner).await.map_err(failure)
}

fn failure(error: DataFusionError) -> Error {
    match error.find_root() {
        // The logical plan was valid, so all columns exist. A rule has moved an expression to a
        // place where its columns are not available.
        DataFusionError::SchemaError(..) => subqueries::too_far(),
        _ => from_datafusion(error, &[]),
    }
}

/// Rewrites or refuses the parts of a plan for which DataFusion would return wrong rows.
fn repaired(mut logical: LogicalPlan) -> datafusion::error::Result<LogicalPlan> {
    counts::check(&logical)?;
    logical = conditions::rewrite(logical)?;
    if is_on(Repair::Membership) {
        logical = membership::rewrite(logical)?;
    }
    if is_on(Repair::Refusals) {
        logical = distant::rewrite(logical)?;
        logical = lateral::rewrite(logical)?;
        subqueries::check(&logical)?;
    }
    unnest::check(&logical)?;
    if is_on(Repair::Correlation) {
        logical = correlation::rename(logical)?;
    }
    Ok(logical)
}

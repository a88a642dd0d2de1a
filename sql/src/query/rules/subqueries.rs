//! Detects the subqueries that DataFusion would convert to wrong joins. Planning then fails with
//! `Unsupported`, and starts again with the rewrite in `each_row`.

use super::repairs::{Repair, is_on};
use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::expr::{Exists, InSubquery};
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{
    BinaryExpr, Expr, FetchType, JoinType, LogicalPlan, Operator, SkipType, Subquery,
};
use datafusion::optimizer::{OptimizerConfig, OptimizerRule};
use tables::Error;

/// Whether a plan has a subquery in an expression.
pub(crate) fn are_in(plan: &LogicalPlan) -> bool {
    let has_one = |node: &LogicalPlan| {
        Ok(node.apply_subqueries(|_| Ok(TreeNodeRecursion::Stop))? == TreeNodeRecursion::Stop)
    };
    plan.exists(has_one).is_ok_and(|found| found)
}

/// Checks all subqueries of a plan.
///
/// # Errors
/// Returns an error for the first subquery that DataFusion would evaluate incorrectly.
pub(crate) fn check(plan: &LogicalPlan) -> Result<()> {
    let of_expr = |expr: &Expr| {
        if let Expr::ScalarSubquery(of)
        | Expr::Exists(Exists { subquery: of, .. })
        | Expr::InSubquery(InSubquery { subquery: of, .. }) = expr
        {
            let asks_for_any = !matches!(expr, Expr::ScalarSubquery(_));
            let plan = if asks_for_any { without_limit(&of.subquery)? } else { &of.subquery };
            rows(plan, Above { asks_for_any, ..Above::default() })?;
        }
        Ok(TreeNodeRecursion::Continue)
    };
    let of_node = |node: &LogicalPlan| node.apply_expressions(|expr| expr.apply(of_expr));
    plan.apply_with_subqueries(of_node).map(|_| ())
}

/// Refuses each `IN`, `EXISTS` and reference to an outer query that was not converted to a join.
/// This rule runs after the rules that do the conversion.
///
/// DataFusion would try to convert them again after it has moved conditions closer to the tables.
/// If both queries read the same table, as in `c AS t` and an outer `c`, it would then confuse
/// their columns.
#[derive(Debug)]
pub(crate) struct Joined;

impl OptimizerRule for Joined {
    fn name(&self) -> &str {
        "joined"
    }

    fn rewrite(
        &self,
        plan: LogicalPlan,
        _: &dyn OptimizerConfig,
    ) -> Result<Transformed<LogicalPlan>> {
        if is_on(Repair::Refusals) {
            let of_node = |node: &LogicalPlan| node.apply_expressions(|expr| expr.apply(is_joined));
            plan.apply_with_subqueries(of_node)?;
        }
        Ok(Transformed::no(plan))
    }
}

fn is_joined(expr: &Expr) -> Result<TreeNodeRecursion> {
    match expr {
        Expr::Exists(_) | Expr::InSubquery(_) | Expr::OuterReferenceColumn(..) => Err(no_join()),
        _ => Ok(TreeNodeRecursion::Continue),
    }
}

/// The error for an outer query column that no join can provide.
pub(crate) fn too_far() -> Error {
    Error::unsupported("a subquery that names a column of the outer query is not supported here")
        .with_hint("join with the subquery, and compare the columns in ON")
}

/// The error for a subquery that cannot become a join.
pub(super) fn no_join() -> DataFusionError {
    DataFusionError::External(Box::new(too_far()))
}

/// The operators in a subquery that sit above a filter on an outer query column.
#[derive(Clone, Copy, Default)]
struct Above {
    /// Whether the subquery belongs to `EXISTS` or `IN`.
    asks_for_any: bool,
    aggregate: bool,
    filter: bool,
    /// Whether an operator returns other rows if the filter is applied after it.
    needs_filtered_rows: bool,
}

/// Removes a trailing `LIMIT` from an `EXISTS` subquery, where it has no effect.
pub(super) fn without_limit(plan: &LogicalPlan) -> Result<&LogicalPlan> {
    let LogicalPlan::Limit(limit) = plan else { return Ok(plan) };
    let takes_first = matches!(limit.get_skip_type()?, SkipType::Literal(0))
        && matches!(limit.get_fetch_type()?, FetchType::Literal(Some(1..)));
    Ok(if takes_first { &limit.input } else { plan })
}

/// Whether DataFusion correctly evaluates a correlated scalar subquery.
pub(super) fn is_supported(subquery: &LogicalPlan) -> bool {
    rows(subquery, Above::default()).is_ok()
}

/// Checks each filter that uses a column of the outer query. DataFusion applies such a filter last,
/// so the operators above it would get unfiltered rows.
fn rows(plan: &LogicalPlan, mut above: Above) -> Result<()> {
    match plan {
        LogicalPlan::Filter(filter) => {
            let all = split_conjunction(&filter.predicate);
            let mut outer = all.into_iter().filter(|condition| condition.contains_outer());
            if outer.any(|condition| !can_move(condition, above)) {
                return Err(no_join());
            }
            above.filter = true;
        }
        LogicalPlan::Window(_) | LogicalPlan::Limit(_) => above.needs_filtered_rows = true,
        LogicalPlan::Aggregate(aggregate) => {
            // An aggregate without `GROUP BY` returns a row even if no row passes the filter.
            // DataFusion restores that row only if it is the subquery's value.
            let is_used = above.asks_for_any || above.aggregate || above.filter;
            above.needs_filtered_rows |= is_used && aggregate.group_expr.is_empty();
            above.aggregate |= !aggregate.aggr_expr.is_empty();
        }
        LogicalPlan::Join(join) => {
            // The optional side of an outer join, or the right side of `EXCEPT`.
            let needed = Above { needs_filtered_rows: true, ..above };
            let (left, right) = match join.join_type {
                JoinType::Left | JoinType::LeftAnti => (above, needed),
                JoinType::Right | JoinType::RightAnti => (needed, above),
                JoinType::Full => (needed, needed),
                _ => (above, above),
            };
            rows(&join.left, left)?;
            return rows(&join.right, right);
        }
        // A nested subquery is checked on its own.
        LogicalPlan::Subquery(Subquery { .. }) => return Ok(()),
        _ => {}
    }
    plan.inputs().into_iter().try_for_each(|input| rows(input, above))
}

/// Whether a condition on an outer query's column gives the same rows if it is applied last.
fn can_move(condition: &Expr, above: Above) -> bool {
    let is_split = above.aggregate && is_coarse(condition);
    !(above.needs_filtered_rows || is_split || has_several_marks(condition))
}

/// Whether a condition contains several `IN` or `EXISTS`. DataFusion computes each of them as a
/// column named `mark`, and cannot distinguish these columns after it has moved the condition.
fn has_several_marks(condition: &Expr) -> bool {
    let mut marks = 0;
    let found = condition.exists(|part| {
        marks += usize::from(matches!(part, Expr::Exists(_) | Expr::InSubquery(_)));
        Ok(marks > 1)
    });
    found.is_ok_and(|found| found)
}

/// Whether an equality casts a column to DATE or BOOL, so that several distinct column values can
/// match. DataFusion would aggregate each of these values separately.
fn is_coarse(condition: &Expr) -> bool {
    let Expr::BinaryExpr(BinaryExpr { left, op: Operator::Eq, right }) = condition else {
        return false;
    };
    [left, right].into_iter().any(|side| {
        matches!(&**side, Expr::Cast(cast) if cast.expr.any_column_refs()
            && matches!(cast.field.data_type(), DataType::Date32 | DataType::Boolean))
    })
}

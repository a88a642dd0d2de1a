//! Corrects DataFusion rules that lose conditions.
//!
//! - [`PushDownFilter`] drops a condition if another condition on the same column implies it. It
//!   compares the conditions as written, so with `0 < x` and `x >= 0`, or with zeros of both signs,
//!   it would keep the wrong condition. So all comparisons are normalised first.
//! - [`PushDownFilter`] also moves conditions without columns below every aggregate. If such a
//!   condition is false, it then removes all rows before the aggregate. Without `GROUP BY`, the
//!   aggregate still returns one row. So `SELECT COUNT(*) … HAVING (SELECT …) > 100` would always
//!   return a row.
//! - [`PushDownFilter`] moves `RAND() < 0.5` below joins, groups and `UNNEST`, where one random
//!   number would keep or drop several result rows. So such conditions stay above all others.
//! - [`PushDownFilter`] replaces a computed column in a condition with its expression. In a chain of
//!   queries, each step can double the condition. So a condition stays in place if it would grow
//!   too much.
//! - [`EliminateCrossJoin`] changes the order of joins, and loses conditions on three tables.
//! - [`ExtractEquijoinPredicate`] adds other equalities to joins on `IS NOT DISTINCT FROM`. Then
//!   NULLs match in the other equalities too.

use super::repairs::{Repair, is_on};
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{NullEquality, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::utils::{conjunction, split_conjunction};
use datafusion::logical_expr::{
    BinaryExpr, Expr, JoinType, LogicalPlan, LogicalPlanBuilder, Operator,
};
use datafusion::optimizer::eliminate_cross_join::EliminateCrossJoin;
use datafusion::optimizer::extract_equijoin_predicate::ExtractEquijoinPredicate;
use datafusion::optimizer::optimizer::ApplyOrder;
use datafusion::optimizer::push_down_filter::PushDownFilter;
use datafusion::optimizer::{OptimizerConfig, OptimizerRule};
use std::collections::BTreeSet;

/// The maximum number of parts that a condition may gain when it moves below a projection.
const GROWTH_MAX: usize = 1_000;

/// [`EliminateCrossJoin`], restricted to the plans that it handles correctly: joins on `a.x = b.y`,
/// but not on `a.x = b.y + c.z` or `a.x IS NOT DISTINCT FROM b.y`.
#[derive(Debug, Default)]
pub(crate) struct JoinOrder(EliminateCrossJoin);

impl OptimizerRule for JoinOrder {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        self.0.apply_order()
    }

    fn rewrite(
        &self,
        plan: LogicalPlan,
        config: &dyn OptimizerConfig,
    ) -> Result<Transformed<LogicalPlan>> {
        let of_one_table = |expr: &Expr| {
            let columns = expr.column_refs();
            let tables: BTreeSet<_> = columns.iter().map(|column| &column.relation).collect();
            // A column without a table name may belong to any table.
            columns.len() <= 1 || tables.len() == 1 && !tables.contains(&None)
        };
        let mut is_plain = true;
        plan.apply_with_subqueries(|node| {
            if let LogicalPlan::Join(join) = node
                && join.join_type == JoinType::Inner
            {
                is_plain &= join.null_equality == NullEquality::NullEqualsNothing
                    && join.on.iter().all(|(one, other)| of_one_table(one) && of_one_table(other));
            }
            Ok(TreeNodeRecursion::Continue)
        })?;
        if is_plain || !is_on(Repair::JoinOrder) {
            self.0.rewrite(plan, config)
        } else {
            Ok(Transformed::no(plan))
        }
    }
}

/// [`ExtractEquijoinPredicate`], restricted to joins that match keys as `=` does or have no keys
/// yet.
#[derive(Debug, Default)]
pub(crate) struct JoinKeys(ExtractEquijoinPredicate);

impl OptimizerRule for JoinKeys {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        self.0.apply_order()
    }

    fn rewrite(
        &self,
        plan: LogicalPlan,
        config: &dyn OptimizerConfig,
    ) -> Result<Transformed<LogicalPlan>> {
        match &plan {
            LogicalPlan::Join(join)
                if join.null_equality == NullEquality::NullEqualsNull
                    && !join.on.is_empty()
                    && is_on(Repair::JoinKeys) =>
            {
                Ok(Transformed::no(plan))
            }
            _ => self.0.rewrite(plan, config),
        }
    }
}

/// [`PushDownFilter`] with normalised comparisons. Filters on ungrouped aggregates stay where they
/// are.
#[derive(Debug, Default)]
pub(crate) struct PushDown(PushDownFilter);

impl OptimizerRule for PushDown {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        self.0.apply_order()
    }

    fn rewrite(
        &self,
        plan: LogicalPlan,
        config: &dyn OptimizerConfig,
    ) -> Result<Transformed<LogicalPlan>> {
        if filters_one_row(&plan) && is_on(Repair::Aggregates) {
            return Ok(Transformed::no(plan));
        }
        let plan = random_last(plan)?;
        if plan.transformed || is_random(&plan.data) || growth(&plan.data)? > GROWTH_MAX {
            return Ok(plan);
        }
        let plan = plan.data;
        if !is_on(Repair::Comparisons) {
            return self.0.rewrite(plan, config);
        }
        // The rule merges adjacent filters, so the filters directly below are normalised too.
        let written = plan.transform_down(|plan| match plan {
            LogicalPlan::Filter(mut filter) => {
                let predicate = filter.predicate.transform_up(|expr| Ok(one_way(expr)))?;
                filter.predicate = predicate.data;
                let plan = LogicalPlan::Filter(filter);
                let changed = predicate.transformed;
                Ok(Transformed::new(plan, changed, TreeNodeRecursion::Continue))
            }
            other => Ok(Transformed::new(other, false, TreeNodeRecursion::Jump)),
        })?;
        let mut pushed = self.0.rewrite(written.data, config)?;
        pushed.transformed |= written.transformed;
        Ok(pushed)
    }
}

/// Returns how many parts the filters at the top of a plan would gain if they moved below their
/// input projection. Returns 0 if the plan has a different shape.
fn growth(plan: &LogicalPlan) -> Result<usize> {
    let mut conditions = Vec::new();
    let mut below = plan;
    while let LogicalPlan::Filter(filter) = below {
        conditions.push(&filter.predicate);
        below = &filter.input;
    }
    let LogicalPlan::Projection(projection) = below else { return Ok(0) };
    let mut gained = 0;
    for (column, uses) in conditions.into_iter().flat_map(Expr::column_refs_counts) {
        let Some(index) = projection.schema.maybe_index_of_column(column) else { continue };
        let mut parts = 0;
        projection.expr[index].apply(|part| {
            parts += usize::from(!matches!(part, Expr::Alias(_)));
            Ok(TreeNodeRecursion::Continue)
        })?;
        gained += uses * (parts - 1);
    }
    Ok(gained)
}

/// Whether the plan is a filter with a volatile condition, such as `RAND() < 0.5`.
fn is_random(plan: &LogicalPlan) -> bool {
    matches!(plan, LogicalPlan::Filter(filter) if filter.predicate.is_volatile())
}

/// Collects the conditions of this filter and of all filters directly below it. Puts the volatile
/// conditions into a separate filter at the top.
fn random_last(plan: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    let mut random = Vec::new();
    let mut others = Vec::new();
    let mut below = &plan;
    let mut is_sorted = true;
    while let LogicalPlan::Filter(filter) = below {
        let conditions = split_conjunction(&filter.predicate).into_iter().cloned();
        let (volatile, stable): (Vec<Expr>, Vec<Expr>) = conditions.partition(Expr::is_volatile);
        others.extend(stable);
        is_sorted &= volatile.is_empty() || others.is_empty();
        random.extend(volatile);
        below = &filter.input;
    }
    let (Some(random), Some(others)) = (conjunction(random), conjunction(others)) else {
        return Ok(Transformed::no(plan));
    };
    if is_sorted {
        return Ok(Transformed::no(plan));
    }
    let rows = LogicalPlanBuilder::from(below.clone());
    rows.filter(others)?.filter(random)?.build().map(Transformed::yes)
}

/// Whether the plan consists of filters on an ungrouped aggregate. Such filters must not move below
/// the aggregate.
fn filters_one_row(plan: &LogicalPlan) -> bool {
    let LogicalPlan::Filter(filter) = plan else { return false };
    match &*filter.input {
        LogicalPlan::Aggregate(aggregate) => aggregate.group_expr.is_empty(),
        below => filters_one_row(below),
    }
}

/// Normalises a comparison by putting the literal on the right and removing the sign from a zero.
fn one_way(expr: Expr) -> Transformed<Expr> {
    use Operator::{Eq, Gt, GtEq, Lt, LtEq};
    let Expr::BinaryExpr(BinaryExpr { left, op: op @ (Eq | Gt | GtEq | Lt | LtEq), right }) = expr
    else {
        return Transformed::no(expr);
    };
    let is_literal = |expr: &Expr| matches!(expr, Expr::Literal(..));
    let (mut sides, mut op, mut changed) = ((left, right), op, false);
    if let Some(swapped) = op.swap()
        && is_literal(&sides.0)
        && !is_literal(&sides.1)
    {
        (sides, op, changed) = ((sides.1, sides.0), swapped, true);
    }
    if let Expr::Literal(ScalarValue::Float64(Some(float)), _) = &mut *sides.1
        && float.to_bits() == (-0.0_f64).to_bits()
    {
        (*float, changed) = (0.0, true);
    }
    let (left, right) = sides;
    let expr = Expr::BinaryExpr(BinaryExpr { left, op, right });
    if changed { Transformed::yes(expr) } else { Transformed::no(expr) }
}

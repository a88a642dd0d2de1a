//! Moves subqueries out of `ON` and `ORDER BY`, where DataFusion cannot convert them to joins.
//!
//! In an inner join, a condition with a subquery becomes a filter after the join. In an outer join,
//! a subquery becomes a column of the side that it refers to. A subquery that refers to both sides
//! of an outer join is left in place, and is refused later. A sort key with a subquery becomes a
//! column below the sort.

use datafusion::common::Column;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::utils::split_conjunction_owned;
use datafusion::logical_expr::{
    Expr, Join, JoinType, LogicalPlan, LogicalPlanBuilder, Projection, Sort,
};
use std::sync::Arc;

/// Rewrites each join or sort that has `IN (SELECT …)`, `EXISTS` or a correlated subquery.
///
/// # Errors
/// The plan cannot be built.
pub(crate) fn rewrite(plan: LogicalPlan) -> Result<LogicalPlan> {
    let mut count = 0;
    let of_node = |node: LogicalPlan| {
        if let LogicalPlan::Sort(sort) = &node
            && sort.expr.iter().any(|key| has_subquery(&key.expr))
        {
            return sorted(sort, &mut count).map(Transformed::yes);
        }
        let LogicalPlan::Join(join) = &node else { return Ok(Transformed::no(node)) };
        let Some(condition) = join.filter.as_ref().filter(|on| has_subquery(on)) else {
            return Ok(Transformed::no(node));
        };
        match join.join_type {
            JoinType::Inner if join.on.is_empty() => {
                filtered(join, condition).map(Transformed::yes)
            }
            JoinType::Left | JoinType::Right | JoinType::Full if join.on.is_empty() => {
                projected(join, condition, &mut count).map(Transformed::yes)
            }
            _ => Ok(Transformed::no(node)),
        }
    };
    plan.transform_up_with_subqueries(of_node).data()
}

fn has_subquery(expr: &Expr) -> bool {
    expr.exists(|part| Ok(columns_of(part).is_some())).is_ok_and(|found| found)
}

/// Returns the outer columns that a subquery's value depends on. Returns `None` if the expression
/// is not a subquery, or can stay in `ON`.
fn columns_of(expr: &Expr) -> Option<Vec<Column>> {
    let (of, mut columns): (_, Vec<Column>) = match expr {
        Expr::ScalarSubquery(of) if !of.outer_ref_columns.is_empty() => (of, Vec::new()),
        Expr::Exists(of) => (&of.subquery, Vec::new()),
        Expr::InSubquery(of) => {
            (&of.subquery, of.expr.column_refs().into_iter().cloned().collect())
        }
        _ => return None,
    };
    for outer in &of.outer_ref_columns {
        if let Expr::OuterReferenceColumn(_, column) = outer {
            columns.push(column.clone());
        }
    }
    Some(columns)
}

fn filtered(join: &Join, condition: &Expr) -> Result<LogicalPlan> {
    let (after, within): (Vec<Expr>, Vec<Expr>) =
        split_conjunction_owned(condition.clone()).into_iter().partition(has_subquery);
    let left = LogicalPlanBuilder::from(join.left.clone());
    let right = (*join.right).clone();
    let mut rows = if within.is_empty() {
        left.cross_join(right)?
    } else {
        left.join_on(right, JoinType::Inner, within)?
    };
    if let Some(after) = after.into_iter().reduce(Expr::and) {
        rows = rows.filter(after)?;
    }
    rows.build()
}

/// `count` is the number of columns added to the plan so far.
fn projected(join: &Join, condition: &Expr, count: &mut usize) -> Result<LogicalPlan> {
    let mut sides = [(*join.left).clone(), (*join.right).clone()];
    let condition = condition.clone().transform_down(|part| {
        let Some(needed) = columns_of(&part) else { return Ok(Transformed::no(part)) };
        let has_all = |side: &LogicalPlan| needed.iter().all(|of| side.schema().has_column(of));
        let Some(index) = sides.iter().position(has_all) else { return Ok(Transformed::no(part)) };
        *count += 1;
        let value = Column::new_unqualified(format!("$on_{count}"));
        let columns = sides[index].schema().columns().into_iter().map(Expr::Column);
        let all = columns.chain([part.alias(&value.name)]);
        sides[index] = LogicalPlanBuilder::from(sides[index].clone()).project(all)?.build()?;
        Ok(Transformed::new(Expr::Column(value), true, TreeNodeRecursion::Jump))
    })?;
    let [left, right] = sides;
    let rows = LogicalPlanBuilder::from(left).join_on(right, join.join_type, [condition.data])?;
    rows.project(join.schema.columns())?.build()
}

/// Computes sort keys that contain subqueries in a step below the sort. `count` is as in
/// [`projected`].
fn sorted(sort: &Sort, count: &mut usize) -> Result<LogicalPlan> {
    let input = with_needed(sort)?;
    let columns = sort.input.schema().columns();
    let mut all: Vec<Expr> = columns.iter().cloned().map(Expr::Column).collect();
    let mut keys = sort.expr.clone();
    for key in keys.iter_mut().filter(|key| has_subquery(&key.expr)) {
        *count += 1;
        let name = format!("$order_{count}");
        let value = std::mem::replace(&mut key.expr, Expr::Column(Column::new_unqualified(&name)));
        all.push(value.unalias().alias(name));
    }
    let input = Arc::new(LogicalPlan::Projection(Projection::try_new(all, input)?));
    let rows = LogicalPlan::Sort(Sort { expr: keys, input, fetch: sort.fetch });
    LogicalPlanBuilder::from(rows).project(columns)?.build()
}

/// Returns a sort's input, extended with the columns that are used only by subqueries in the sort
/// keys.
fn with_needed(sort: &Sort) -> Result<Arc<LogicalPlan>> {
    let LogicalPlan::Projection(list) = &*sort.input else { return Ok(sort.input.clone()) };
    let mut all = list.expr.clone();
    for key in &sort.expr {
        key.expr.apply(|part| {
            for column in columns_of(part).into_iter().flatten() {
                let is_left_out =
                    !list.schema.has_column(&column) && list.input.schema().has_column(&column);
                let column = Expr::Column(column);
                if is_left_out && !all.contains(&column) {
                    all.push(column);
                }
            }
            Ok(TreeNodeRecursion::Continue)
        })?;
    }
    Ok(Arc::new(LogicalPlan::Projection(Projection::try_new(all, list.input.clone())?)))
}

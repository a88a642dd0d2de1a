//! Rewrites `x IN (SELECT y …)` to follow SQL's three-valued logic. The result is NULL if no row
//! matches and a comparison is NULL.
//!
//! DataFusion converts `IN` to joins. Its join for `NOT IN` considers NULLs only if the schema
//! allows them in a column, and only for one pair of columns. So `IF(c, x, NULL) NOT IN (…)` would
//! be true, and a correlated `5 NOT IN (…)` could be false. Its join for `IN` inside another
//! operator ignores NULLs. This module replaces `IN` with three conditions that cannot be NULL.
//! DataFusion converts each of them to a correct join:
//!
//! | condition | written as |
//! |---|---|
//! | does a row match? | `EXISTS (SELECT … WHERE y = x)` |
//! | is there a row with a NULL? | `EXISTS (SELECT … WHERE y IS NULL)` |
//! | is there any row to compare a NULL with? | `x IS NULL AND EXISTS (SELECT …)` |
//!
//! The second condition is left out if `y` cannot be NULL, and the third if `x` cannot be NULL.
//!
//! DataFusion converts these conditions in filters only. In a `SELECT` list, `EXISTS (…)` therefore
//! becomes `(SELECT COUNT(*) …) > 0`.

use super::nans;
use super::repairs::{Repair, is_on};
use super::structs::equal;
use super::subqueries::{no_join, without_limit};
use crate::query::dialect::growth::{PARTS_MAX, TABLE_PARTS, too_large};
use crate::query::functions::by_value::external;
use datafusion::arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, DFSchema, ExprSchema, ScalarValue, Spans};
use datafusion::error::Result;
use datafusion::functions_aggregate::count::count_all;
use datafusion::logical_expr::expr::{Exists, InSubquery};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::{merge_schema, split_conjunction};
use datafusion::logical_expr::{
    BinaryExpr, Expr, ExprSchemable, Filter, LogicalPlan, LogicalPlanBuilder, Operator, Subquery,
    lit, not, when,
};
use std::sync::Arc;

/// Rewrites every `IN (SELECT …)` and `EXISTS (SELECT …)` that DataFusion would evaluate
/// incorrectly, or not at all.
///
/// # Errors
/// `Unsupported` if the left side of an `IN` contains a column from an outer query. `Limit` if the
/// copies of subqueries make the plan too large.
pub(crate) fn rewrite(plan: LogicalPlan) -> Result<LogicalPlan> {
    let mut changed = false;
    let mut gained = 0;
    let of_node = |node: LogicalPlan| {
        let before = if node_asks(&node)? { Some(parts(&node)?) } else { None };
        let node = match node {
            LogicalPlan::Filter(Filter { predicate, input, .. }) => {
                let has_subquery = asks(&predicate)?;
                let predicate = if has_subquery {
                    condition(predicate, Wanted::True, input.schema())?
                } else {
                    predicate
                };
                let filter = LogicalPlan::Filter(Filter::try_new(predicate, input)?);
                Transformed::new(filter, has_subquery, TreeNodeRecursion::Continue)
            }
            LogicalPlan::Projection(_) | LogicalPlan::Aggregate(_) => as_values(node)?,
            other => Transformed::no(other),
        };
        if let Some(before) = before {
            gained += parts(&node.data)?.saturating_sub(before);
            if gained > PARTS_MAX {
                return Err(external(too_large(PARTS_MAX)));
            }
        }
        // A rewritten expression may have become nullable, so recompute the schemas of this node
        // and of all nodes above it.
        changed |= node.transformed;
        if changed { node.map_data(LogicalPlan::recompute_schema) } else { Ok(node) }
    };
    plan.transform_up_with_subqueries(of_node).data()
}

/// Returns the size of a plan and its subqueries, counted as in `dialect::growth`.
fn parts(plan: &LogicalPlan) -> Result<usize> {
    let mut parts = 0;
    plan.apply_with_subqueries(|node| {
        if node.inputs().is_empty() {
            parts += TABLE_PARTS;
        }
        node.apply_expressions(|expr| {
            expr.apply(|_| {
                parts += 1;
                Ok(TreeNodeRecursion::Continue)
            })
        })
    })?;
    Ok(parts)
}

/// Whether one of a node's expressions contains `IN (SELECT …)` or `EXISTS (SELECT …)`.
fn node_asks(node: &LogicalPlan) -> Result<bool> {
    let mut found = false;
    node.apply_expressions(|expr| {
        found |= asks(expr)?;
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(found)
}

/// Whether an expression contains `IN (SELECT …)` or `EXISTS (SELECT …)`.
fn asks(expr: &Expr) -> Result<bool> {
    expr.exists(|part| Ok(matches!(part, Expr::InSubquery(_) | Expr::Exists(_))))
}

/// Rewrites each `IN (SELECT …)` and `EXISTS (SELECT …)` in a `SELECT` list, an aggregate or
/// `GROUP BY`.
fn as_values(node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    let schema = merge_schema(&node.inputs());
    let names = NamePreserver::new(&node);
    node.map_expressions(|expr| {
        if !asks(&expr)? {
            return Ok(Transformed::no(expr));
        }
        let name = names.save(&expr);
        let value = condition(expr, Wanted::Value, &schema)?.transform_up(counted).data()?;
        Ok(Transformed::yes(name.restore(value)))
    })
}

/// Rewrites `EXISTS (SELECT …)` as `(SELECT COUNT(*) …) > 0`.
pub(super) fn counted(expr: Expr) -> Result<Transformed<Expr>> {
    let Expr::Exists(Exists { subquery, negated }) = expr else {
        return Ok(Transformed::no(expr));
    };
    let rows = without_limit(&subquery.subquery)?.clone();
    let mut rows = LogicalPlanBuilder::from(rows);
    if subquery.outer_ref_columns.is_empty() {
        rows = rows.limit(0, Some(1))?;
    }
    let rows = rows.aggregate(Vec::<Expr>::new(), [count_all().alias(MEMBER)])?.build()?;
    let subquery = Subquery { subquery: Arc::new(rows), ..subquery };
    let count = Expr::ScalarSubquery(subquery);
    Ok(Transformed::yes(if negated { count.eq(lit(0_i64)) } else { count.gt(lit(0_i64)) }))
}

/// Which of a condition's results (true, false, NULL) the query must distinguish.
#[derive(Clone, Copy, PartialEq)]
enum Wanted {
    /// `WHERE x IN (…)`: the query treats NULL like false.
    True,
    /// `WHERE NOT x IN (…)`: the query treats NULL like true.
    NotFalse,
    /// `(x IN (…)) IS NULL`: the query distinguishes all three results.
    Value,
}

impl Wanted {
    fn negated(self) -> Wanted {
        match self {
            Wanted::True => Wanted::NotFalse,
            Wanted::NotFalse => Wanted::True,
            Wanted::Value => Wanted::Value,
        }
    }
}

/// Rewrites each `IN (SELECT …)` in a condition. `wanted` says which of the results true, false and
/// NULL the new condition must distinguish.
fn condition(expr: Expr, wanted: Wanted, schema: &DFSchema) -> Result<Expr> {
    match expr {
        Expr::BinaryExpr(BinaryExpr { left, op: op @ (Operator::And | Operator::Or), right }) => {
            let left = Box::new(condition(*left, wanted, schema)?);
            let right = Box::new(condition(*right, wanted, schema)?);
            Ok(Expr::BinaryExpr(BinaryExpr { left, op, right }))
        }
        Expr::Not(inner) => Ok(not_(condition(*inner, wanted.negated(), schema)?)),
        Expr::InSubquery(of) if of.negated => {
            let positive = InSubquery { negated: false, ..of };
            Ok(not_(membership(positive, wanted.negated(), schema)?))
        }
        Expr::InSubquery(of) => membership(of, wanted, schema),
        Expr::Exists(of) if is_one_row(&of.subquery.subquery) => Ok(lit(!of.negated)),
        Expr::Exists(of) => Ok(Expr::Exists(without_columns(of)?)),
        other => other
            .map_children(|part| condition(part, Wanted::Value, schema).map(Transformed::yes))
            .data(),
    }
}

/// Builds `NOT expr`. DataFusion can convert `NOT EXISTS` to a join, but not `NOT (NOT EXISTS)`.
fn not_(expr: Expr) -> Expr {
    match expr {
        Expr::Not(inner) => *inner,
        Expr::Exists(of) => Expr::Exists(Exists { negated: !of.negated, ..of }),
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::Or, right }) => {
            not_(*left).and(not_(*right))
        }
        other => not(other),
    }
}

/// Whether an expression is a NULL literal. The caller must not build `y = NULL`: DataFusion would
/// replace that subquery with an empty table, and then confuse the results of two conditions.
fn is_null(expr: &Expr) -> bool {
    match expr {
        Expr::Literal(value, _) => value.is_null(),
        Expr::Cast(cast) => is_null(&cast.expr),
        _ => false,
    }
}

/// Rewrites `x IN (SELECT y …)`. `wanted` says which of the results true, false and NULL the new
/// condition must distinguish.
fn membership(of: InSubquery, wanted: Wanted, schema: &DFSchema) -> Result<Expr> {
    let left = of.expr.get_type(schema)?;
    if is_one_row(&of.subquery.subquery) {
        return equal(&Expr::ScalarSubquery(of.subquery), &of.expr, &left);
    }
    if of.expr.contains_outer() {
        return Err(no_join());
    }
    if wanted == Wanted::NotFalse && is_switched_off(&of, schema)? {
        return Ok(Expr::InSubquery(of));
    }
    let members = Members::of(&of.subquery)?;
    if matches!(left, DataType::Struct(_)) {
        let matches = equal(&members.column(), &outer(&of.expr, schema)?, &left)?;
        let open = match wanted {
            Wanted::True => Vec::new(),
            _ => vec![members.exist(Some(matches.clone().is_null()))?],
        };
        return decide(members.exist(Some(matches))?, open, wanted);
    }
    let matches = if is_null(&of.expr) {
        lit(false)
    } else {
        let value = nans::unreached((*of.expr).clone(), schema);
        members.exist(Some(members.column().eq(outer(&value, schema)?)))?
    };
    if wanted == Wanted::True {
        return Ok(matches);
    }
    let mut open = Vec::new();
    if !has_no_null(&of.subquery.subquery) {
        open.push(members.exist(Some(members.column().is_null()))?);
    }
    if of.expr.nullable(schema)? {
        open.push((*of.expr).is_null().and(members.exist(None)?));
    }
    decide(matches, open, wanted)
}

/// Whether a test has switched off the repair for this form of `NOT IN`. The switch applies only if
/// the subquery returns no NULLs, so that the missing repair is the only possible cause of a wrong
/// result.
fn is_switched_off(of: &InSubquery, schema: &DFSchema) -> Result<bool> {
    let is_correlated = !of.subquery.outer_ref_columns.is_empty();
    let repair = if is_correlated { Repair::CorrelatedNotIn } else { Repair::NullNotIn };
    if is_on(repair) || !has_no_null(&of.subquery.subquery) {
        return Ok(false);
    }
    let may_be_null = of.expr.nullable(schema)?;
    let columns = of.expr.column_refs();
    if is_correlated {
        return Ok(!may_be_null && columns.is_empty());
    }
    let mut fields = columns.into_iter().map(|column| schema.field_from_column(column));
    Ok(may_be_null && fields.all(|field| field.is_ok_and(|field| !field.is_nullable())))
}

/// Builds the result of `IN`: true if a row matches, otherwise NULL if one of the conditions in
/// `open` is true. If `wanted` allows it, true or false is returned in place of NULL.
fn decide(matches: Expr, open: Vec<Expr>, wanted: Wanted) -> Result<Expr> {
    let Some(open) = open.into_iter().reduce(Expr::or) else { return Ok(matches) };
    match wanted {
        Wanted::True => Ok(matches),
        Wanted::Value => {
            let unknown = lit(ScalarValue::Boolean(None));
            when(matches, lit(true)).when(open, unknown).otherwise(lit(false))
        }
        _ => Ok(matches.or(open)),
    }
}

/// The rows of a single-column subquery, with the column renamed to [`MEMBER`].
struct Members(LogicalPlan);

const MEMBER: &str = "$member";

impl Members {
    fn of(subquery: &Subquery) -> Result<Members> {
        let plan = LogicalPlanBuilder::from(subquery.subquery.clone());
        let column = Expr::Column(plan.schema().columns().swap_remove(0));
        Ok(Members(plan.project([column.alias(MEMBER)])?.build()?))
    }

    fn column(&self) -> Expr {
        Expr::Column(Column::new_unqualified(MEMBER))
    }

    /// Builds `EXISTS` over the rows that meet the condition, or over all rows.
    fn exist(&self, condition: Option<Expr>) -> Result<Expr> {
        let mut plan = LogicalPlanBuilder::from(self.0.clone());
        if let Some(condition) = condition {
            plan = plan.filter(condition)?;
        }
        let plan = plan.build()?;
        let outer_ref_columns = plan.all_out_ref_exprs();
        let subquery =
            Subquery { subquery: Arc::new(plan), outer_ref_columns, spans: Spans::new() };
        Ok(Expr::Exists(Exists { subquery, negated: false }))
    }
}

/// Replaces the columns in an expression with outer references, for use in a subquery.
fn outer(expr: &Expr, schema: &DFSchema) -> Result<Expr> {
    let outside = |part: Expr| match part {
        Expr::Column(column) => {
            let field = schema.field_from_column(&column)?.clone();
            Ok(Transformed::yes(Expr::OuterReferenceColumn(field, column)))
        }
        other => Ok(Transformed::no(other)),
    };
    expr.clone().transform(outside).data()
}

/// Replaces the `SELECT` list of an `EXISTS` subquery with a literal. The original list may refer
/// to columns of the outer query.
///
/// The literal is needed: without any column, other rules would remove joins, and the join with the
/// subquery would fail. A subquery that ends with a `LIMIT` keeps its columns.
fn without_columns(mut of: Exists) -> Result<Exists> {
    while let LogicalPlan::Projection(projection) = &*of.subquery.subquery {
        of.subquery.subquery = projection.input.clone();
    }
    if !matches!(&*of.subquery.subquery, LogicalPlan::Limit(_)) {
        let plan = LogicalPlanBuilder::from(of.subquery.subquery);
        of.subquery.subquery = Arc::new(plan.project([lit(true).alias(MEMBER)])?.build()?);
    }
    of.subquery.outer_ref_columns = of.subquery.subquery.all_out_ref_exprs();
    Ok(of)
}

/// Whether a query always returns exactly one row: an aggregate without `GROUP BY`.
fn is_one_row(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::Projection(projection) => is_one_row(&projection.input),
        LogicalPlan::SubqueryAlias(alias) => is_one_row(&alias.input),
        LogicalPlan::Aggregate(aggregate) => aggregate.group_expr.is_empty(),
        _ => false,
    }
}

/// Whether a result cannot contain NULL, either according to its schema or because it has the form
/// `SELECT y … WHERE y IS NOT NULL`.
fn has_no_null(plan: &LogicalPlan) -> bool {
    if plan.schema().fields().iter().all(|field| !field.is_nullable()) {
        return true;
    }
    let LogicalPlan::Projection(projection) = plan else { return false };
    let LogicalPlan::Filter(filter) = &*projection.input else { return false };
    let excluded = split_conjunction(&filter.predicate);
    projection.expr.iter().all(|expr| {
        excluded.iter().any(|condition| matches!(condition, Expr::IsNotNull(of) if **of == *expr))
    })
}

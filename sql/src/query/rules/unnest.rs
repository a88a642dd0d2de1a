//! `UNNEST(array) [AS name] [WITH OFFSET [AS position]]` in FROM.
//!
//! In `FROM t, UNNEST(t.list)`, DataFusion plans a join with a subquery that depends on the row of
//! `t`, and cannot run it. [`rewrite`] replaces such a join with an operator that repeats each row
//! of `t` once for each element of its array.

use super::multisets::Multisets;
use super::structs::Packed;
use super::subqueries::no_join;
use crate::query::functions::by_value::external;
use crate::query::functions::{lists, structs};
use datafusion::arrow::datatypes::{DataType, FieldRef};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, DFSchema, NullHandling, TableReference, UnnestOptions};
use datafusion::error::Result;
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::planner::{
    PlannedRelation, RelationPlanner, RelationPlannerContext, RelationPlanning,
};
use datafusion::logical_expr::{
    Expr, ExprFunctionExt, ExprSchemable, Join, JoinType, LogicalPlan, LogicalPlanBuilder,
    Projection, Subquery, lit, when,
};
use sqlparser::ast::{Ident, TableFactor};
use std::sync::{Arc, LazyLock};
use tables::Error;

/// Temporary names for the unnested columns, used until the statement's own names are applied.
const ELEMENT: &str = "$element";
const POSITION: &str = "$position";

/// Helper columns for a `LEFT JOIN` condition: the left row's number, whether the element matches,
/// and the element's rank within its row. Matching elements rank first.
const ROW: &str = "$left_row";
const MATCHES: &str = "$matches";
const RANK: &str = "$match_rank";

/// Returns the planners for `FROM` sources that DataFusion does not support.
pub(crate) fn planners() -> &'static [Arc<dyn RelationPlanner>] {
    static ALL: LazyLock<Vec<Arc<dyn RelationPlanner>>> =
        LazyLock::new(|| vec![Arc::new(Unnest), Arc::new(Multisets), Arc::new(Packed)]);
    &ALL
}

#[derive(Debug)]
struct Unnest;

impl RelationPlanner for Unnest {
    fn plan_relation(
        &self,
        relation: TableFactor,
        context: &mut dyn RelationPlannerContext,
    ) -> Result<RelationPlanning> {
        let TableFactor::UNNEST { alias, array_exprs, with_offset, with_offset_alias, .. } =
            relation
        else {
            return Ok(RelationPlanning::Original(Box::new(relation)));
        };
        let [array] = <[_; 1]>::try_from(array_exprs).map_err(|_| {
            external(Error::unsupported("UNNEST of several arrays is not supported"))
        })?;
        let array = context.sql_expr_to_logical_expr(array, &DFSchema::empty())?;
        let name = |name: &Ident| context.normalize_ident(name.clone());
        let table = alias.as_ref().map_or_else(|| "unnest".to_owned(), |alias| name(&alias.name));
        let element = alias.as_ref().and_then(|alias| alias.columns.first());
        let element = element.map_or_else(|| table.clone(), |column| name(&column.name));
        let mut inside = vec![array.clone().alias(ELEMENT)];
        let table = TableReference::bare(table);
        let mut outside = elements(&array, &table, element)?;
        if with_offset {
            let position = with_offset_alias.as_ref().map_or_else(|| "offset".to_owned(), name);
            inside.push(lists::positions(array).alias(POSITION));
            outside.push(column(POSITION).alias_qualified(Some(table), position));
        }
        let rows = LogicalPlanBuilder::empty(true);
        let plan = unnested(rows, inside, outside, NullHandling::Drop)?;
        Ok(RelationPlanning::Planned(Box::new(PlannedRelation::new(plan, None))))
    }
}

/// Returns the columns for the elements of an array. An array of STRUCTs has a column for each
/// field. Any other array has one column, called `name`.
fn elements(array: &Expr, table: &TableReference, name: String) -> Result<Vec<Expr>> {
    let element = column(ELEMENT);
    let named = |of: Expr, name: String| of.alias_qualified(Some(table.clone()), name);
    let DataType::List(of) = array.get_type(&DFSchema::empty())? else {
        return Ok(vec![named(element, name)]);
    };
    let DataType::Struct(fields) = of.data_type() else { return Ok(vec![named(element, name)]) };
    let field = |(index, field): (usize, &FieldRef)| {
        let name = if field.name().is_empty() {
            format!("$column{index}")
        } else {
            field.name().to_lowercase()
        };
        Ok(named(structs::field(&element, index)?, name))
    };
    fields.iter().enumerate().map(field).collect()
}

/// Returns the field names of the STRUCTs that a plan takes out of arrays, in their own spelling.
pub(crate) fn field_names(plan: &LogicalPlan) -> Vec<String> {
    let mut names = Vec::new();
    let visited = plan.apply(|node| {
        if let LogicalPlan::Unnest(unnest) = node
            && let Ok(element) = unnest.schema.field_with_unqualified_name(ELEMENT)
            && let DataType::Struct(fields) = element.data_type()
        {
            names.extend(fields.iter().map(|field| field.name().clone()));
        }
        Ok(TreeNodeRecursion::Continue)
    });
    debug_assert!(visited.is_ok(), "the visitor has no errors of its own");
    names
}

fn column(name: &str) -> Expr {
    Expr::Column(Column::new_unqualified(name))
}

/// Projects arrays, unnests them together, and names the results.
fn unnested(
    rows: LogicalPlanBuilder,
    inside: Vec<Expr>,
    outside: Vec<Expr>,
    null_handling: NullHandling,
) -> Result<LogicalPlan> {
    let lists = [ELEMENT, POSITION].into_iter().map(Column::new_unqualified);
    let rows = rows.project(inside)?;
    let lists = lists.filter(|column| rows.schema().has_column(column)).collect();
    let options = UnnestOptions { null_handling, ..UnnestOptions::default() };
    rows.unnest_columns_with_options(lists, options)?.project(outside)?.build()
}

/// Rewrites joins between a row source and the `UNNEST` of an array from each of its rows.
///
/// # Errors
/// `Unsupported` if the join is neither an inner join nor a `LEFT JOIN`.
pub(crate) fn rewrite(plan: LogicalPlan) -> Result<LogicalPlan> {
    let of_node = |node: LogicalPlan| match node {
        LogicalPlan::Join(join) => match lists_of(&join.right) {
            Some((inside, outside)) => joined(join, inside, outside).map(Transformed::yes),
            None => Ok(Transformed::no(LogicalPlan::Join(join))),
        },
        node => Ok(Transformed::no(node)),
    };
    plan.transform_up_with_subqueries(of_node).data()
}

/// Refuses subqueries that still unnest an array from an outer query.
///
/// # Errors
/// `Unsupported`.
pub(crate) fn check(plan: &LogicalPlan) -> Result<()> {
    let visited = plan.apply_with_subqueries(|node| match node {
        LogicalPlan::Unnest(unnest) if depends(&unnest.input) => Err(no_join()),
        _ => Ok(TreeNodeRecursion::Continue),
    });
    visited.map(|_| ())
}

/// Whether a projection uses columns of an outer query.
fn depends(plan: &LogicalPlan) -> bool {
    matches!(plan, LogicalPlan::Projection(of) if of.expr.iter().any(Expr::contains_outer))
}

/// If a plan unnests an array that depends on the left side of its join, returns the expressions
/// below and above the unnest operator.
fn lists_of(plan: &LogicalPlan) -> Option<(Vec<Expr>, Vec<Expr>)> {
    let (plan, is_lateral) = match plan {
        LogicalPlan::Subquery(Subquery { subquery, .. }) => (&**subquery, true),
        other => (other, false),
    };
    let LogicalPlan::Projection(Projection { expr: outside, input, .. }) = plan else {
        return None;
    };
    let LogicalPlan::Unnest(unnest) = &**input else { return None };
    let LogicalPlan::Projection(Projection { expr: inside, .. }) = &*unnest.input else {
        return None;
    };
    let is_own = unnest.exec_columns.iter().any(|column| column.name == ELEMENT);
    // DataFusion does not mark `UNNEST(ARRAY(SELECT … WHERE x = t.x))` as dependent on `t`.
    let depends = is_lateral || inside.iter().any(has_correlated);
    (is_own && depends).then(|| (inside.clone(), outside.clone()))
}

/// Whether an expression contains a subquery that refers to columns of an outer query.
fn has_correlated(expr: &Expr) -> bool {
    let is_correlated = |part: &Expr| match part {
        Expr::ScalarSubquery(of) => Ok(!of.outer_ref_columns.is_empty()),
        _ => Ok(false),
    };
    expr.exists(is_correlated).is_ok_and(|found| found)
}

fn joined(join: Join, inside: Vec<Expr>, outside: Vec<Expr>) -> Result<LogicalPlan> {
    let null_handling = match join.join_type {
        JoinType::Inner => NullHandling::Drop,
        JoinType::Left => NullHandling::PreserveAndExpandEmpty,
        _ => {
            let error = "this join with UNNEST is not supported";
            let error = Error::unsupported(error);
            return Err(external(error.with_hint("use JOIN, CROSS JOIN or LEFT JOIN")));
        }
    };
    let keys = join.on.into_iter().map(|(left, right)| left.eq(right));
    let condition = keys.chain(join.filter).filter(|on| *on != lit(true)).reduce(Expr::and);
    let is_outer = join.join_type == JoinType::Left;
    let mut rows = LogicalPlanBuilder::from(join.left);
    if is_outer && condition.is_some() {
        rows = rows.window([row_number().alias(ROW)])?;
    }
    let left = rows.schema().clone();
    let beside = |part: Expr| match part {
        Expr::OuterReferenceColumn(_, column) if left.has_column(&column) => {
            Ok(Transformed::yes(Expr::Column(column)))
        }
        other => Ok(Transformed::no(other)),
    };
    let columns = left.columns().into_iter().map(Expr::Column);
    let inside = inside.into_iter().map(|expr| expr.transform(beside).data());
    let inside = columns.clone().map(Ok).chain(inside).collect::<Result<Vec<Expr>>>()?;
    let outside = columns.chain(outside).collect();
    let plan = unnested(rows, inside, outside, null_handling)?;
    match condition {
        Some(condition) if is_outer => matching(plan, &left, condition),
        Some(condition) => LogicalPlanBuilder::from(plan).filter(condition)?.build(),
        None => Ok(plan),
    }
}

/// Applies a `LEFT JOIN` condition to unnested rows. If none of the elements for a `left` row
/// match, one row is kept, with NULL as the element.
fn matching(rows: LogicalPlan, left: &DFSchema, condition: Expr) -> Result<LogicalPlan> {
    let columns = rows.schema().columns();
    let marked = columns.iter().cloned().map(Expr::Column);
    let marked = marked.chain([condition.is_true().alias(MATCHES)]);
    let rank = row_number().partition_by(vec![column(ROW)]);
    let rank = rank.order_by(vec![column(MATCHES).sort(false, false)]).build()?;
    let rows = LogicalPlanBuilder::from(rows).project(marked)?.window([rank.alias(RANK)])?;
    let rows = rows.filter(column(MATCHES).or(column(RANK).eq(lit(1_i64))))?;
    let mut result = Vec::with_capacity(columns.len());
    for own in columns.into_iter().filter(|own| own.name != ROW) {
        let value = Expr::Column(own.clone());
        result.push(if left.has_column(&own) {
            value
        } else {
            when(column(MATCHES), value).end()?.alias_qualified(own.relation, own.name)
        });
    }
    rows.project(result)?.build()
}

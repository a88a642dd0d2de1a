//! Evaluates correlated subqueries that DataFusion cannot convert to joins, such as
//!
//! ```sql
//! SELECT c.name, ARRAY(SELECT o.id FROM orders AS o WHERE o.day >= c.since ORDER BY o.day LIMIT 3)
//! FROM customers AS c
//! ```
//!
//! Each row of the outer query is numbered and joined with the subquery's tables. This is a left
//! join, so a customer without orders keeps a row. A mark column records whether a joined row
//! belongs to the subquery. A condition that applies after the join does not remove a row, but
//! clears its mark:
//!
//! | number | c.since | o.id | o.day | mark |
//! |--:|---|--:|---|---|
//! | 1 | 2024-01-01 | 7 | 2024-02-01 | true |
//! | 1 | 2024-01-01 | 8 | 2024-02-05 | true |
//! | 2 | 2024-03-01 | NULL | NULL | NULL |
//!
//! Every other part of the subquery then works on the rows with the same number. An aggregate
//! groups by the number, and counts only marked rows. A `LIMIT` counts rows separately for each
//! number. In the end, there is one row per number, which holds the subquery's value.

mod rows;

use super::membership::counted;
use super::subqueries::{self, no_join};
use crate::query::functions::lists::only;
use crate::query::functions::structs::{construct, field};
use datafusion::arrow::datatypes::DataType;
use datafusion::common::Column;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::error::{DataFusionError, Result};
use datafusion::functions_aggregate::expr_fn::{array_agg, first_value};
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::expr::{Exists, InSubquery};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::split_conjunction_owned;
use datafusion::logical_expr::{
    Expr, ExprFunctionExt, FetchType, LogicalPlan, LogicalPlanBuilder, Operator, Subquery, when,
};
use std::sync::Arc;
use tables::{Error, ErrorKind};

/// Rewrites each scalar subquery that DataFusion cannot convert.
///
/// # Errors
/// The plan cannot be built.
pub(crate) fn rewrite(plan: LogicalPlan) -> Result<LogicalPlan> {
    let mut names = Names(0);
    let mut changed = false;
    let of_node = |node: LogicalPlan| {
        let node = names.rewrite(node)?;
        changed |= node.transformed;
        // A column may have become nullable, so recompute the schemas of this node and of the nodes
        // above.
        if changed { node.map_data(LogicalPlan::recompute_schema) } else { Ok(node) }
    };
    plan.transform_up_with_subqueries(of_node).data()
}

/// Generates unique column names.
struct Names(usize);

/// The rows of the outer query. Their columns have names that no subquery uses.
struct Outer {
    plan: LogicalPlan,
    /// The original columns, each with its renamed column in `plan`.
    columns: Vec<(Column, Column)>,
    /// The row number column.
    number: Column,
}

/// Whether DataFusion can correctly convert a subquery to a join. It can if the subquery refers to
/// the outer query only in conditions of the form `column = outer.column`.
fn is_simple(subquery: &LogicalPlan) -> bool {
    let is_equality = |condition: &Expr| match condition {
        Expr::BinaryExpr(of) if of.op == Operator::Eq => {
            let left = &*of.left;
            let right = &*of.right;
            matches!(left, Expr::Column(_)) && !right.any_column_refs()
                || matches!(right, Expr::Column(_)) && !left.any_column_refs()
        }
        _ => false,
    };
    let mut is_simple = subqueries::is_supported(subquery);
    let visited = subquery.apply(|node| {
        let conditions = match node {
            LogicalPlan::Filter(filter) => split_conjunction_owned(filter.predicate.clone()),
            other => other.expressions(),
        };
        let is_filter = matches!(node, LogicalPlan::Filter(_));
        let mut outer = conditions.iter().filter(|condition| condition.contains_outer());
        is_simple &= outer.all(|condition| is_filter && is_equality(condition));
        Ok(TreeNodeRecursion::Continue)
    });
    visited.is_ok() && is_simple
}

/// Whether a query returns at most one row.
fn is_one_row(plan: &LogicalPlan) -> bool {
    match plan {
        LogicalPlan::Limit(limit) => {
            matches!(limit.get_fetch_type(), Ok(FetchType::Literal(Some(0 | 1))))
                || is_one_row(&limit.input)
        }
        LogicalPlan::Aggregate(aggregate) => aggregate.group_expr.is_empty(),
        LogicalPlan::Projection(_)
        | LogicalPlan::Filter(_)
        | LogicalPlan::Sort(_)
        | LogicalPlan::SubqueryAlias(_) => plan.inputs().into_iter().all(is_one_row),
        LogicalPlan::EmptyRelation(_) => true,
        _ => false,
    }
}

/// Makes a subquery fail if it returns more than one row.
fn with_one_row(of: Subquery) -> Result<Subquery> {
    if is_one_row(&of.subquery) {
        return Ok(of);
    }
    let is_array = matches!(of.subquery.schema().field(0).data_type(), DataType::List(_));
    let mut column = Expr::Column(of.subquery.schema().columns().swap_remove(0));
    if is_array {
        // An array cannot contain arrays, but it can contain STRUCTs that contain arrays.
        column = construct([("value".to_owned(), column)])?;
    }
    let rows = LogicalPlanBuilder::from(of.subquery);
    let rows = rows.aggregate(Vec::<Expr>::new(), [array_agg(column).alias("$rows")])?;
    let row = only(Expr::Column(Column::new_unqualified("$rows")));
    let value = if is_array { field(&row, 0)? } else { row };
    Ok(Subquery { subquery: Arc::new(rows.project([value.alias("$row")])?.build()?), ..of })
}

fn has_subquery(expr: &Expr) -> bool {
    let is_subquery = |part: &Expr| Ok(matches!(part, Expr::ScalarSubquery(_) | Expr::Exists(_)));
    expr.exists(is_subquery).is_ok_and(|found| found)
}

/// Whether a subquery unnests an array of the outer query, or limits rows that depend on the outer
/// query. DataFusion cannot convert such a subquery inside `EXISTS`.
fn needs_count(plan: &LogicalPlan) -> Result<bool> {
    subqueries::without_limit(plan)?.exists(|node| match node {
        LogicalPlan::Unnest(unnest) => Ok(unnest.input.contains_outer_reference()),
        LogicalPlan::Limit(limit) => Ok(!limit.input.all_out_ref_exprs().is_empty()),
        _ => Ok(false),
    })
}

impl Names {
    fn column(&mut self, what: &str) -> Column {
        self.0 += 1;
        Column::new_unqualified(format!("${what}_{}", self.0))
    }

    /// Rewrites the subqueries in a node's expressions.
    fn rewrite(&mut self, node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
        // DataFusion converts subqueries in projections and filters only.
        let is_other = match node {
            LogicalPlan::Projection(_) | LogicalPlan::Filter(_) => false,
            LogicalPlan::Aggregate(_) | LogicalPlan::Sort(_) => true,
            _ => return Ok(Transformed::no(node)),
        };
        let mut has_any = false;
        node.apply_expressions(|expr| {
            has_any |= has_subquery(expr);
            Ok(TreeNodeRecursion::Continue)
        })?;
        if !has_any {
            return Ok(Transformed::no(node));
        }
        let names = NamePreserver::new(&node);
        let mut found = Vec::new();
        let mut changed = false;
        let mut replace = |part: Expr| {
            let part = match part {
                Expr::Exists(of) if needs_count(&of.subquery.subquery)? => {
                    counted(Expr::Exists(of))?.data
                }
                other => other,
            };
            let subquery = match part {
                Expr::ScalarSubquery(of) if !of.subquery.all_out_ref_exprs().is_empty() => of,
                other => return Ok(Transformed::no(other)),
            };
            changed = true;
            let subquery = with_one_row(subquery)?;
            if !is_other && is_simple(&subquery.subquery) {
                let subquery = Expr::ScalarSubquery(subquery);
                return Ok(Transformed::new(subquery, true, TreeNodeRecursion::Jump));
            }
            let value = self.column("value");
            found.push((subquery, value.clone()));
            Ok(Transformed::new(Expr::Column(value), true, TreeNodeRecursion::Jump))
        };
        let mut expressions = Vec::new();
        for expr in node.expressions() {
            let name = names.save(&expr);
            expressions.push(name.restore(expr.transform_down(&mut replace)?.data));
        }
        if !changed {
            return Ok(Transformed::no(node));
        }
        let mut input = node.inputs()[0].clone();
        if let LogicalPlan::Filter(filter) = &node
            && !found.is_empty()
        {
            // Apply the conditions without subqueries first, so that the subqueries are evaluated
            // for fewer rows.
            let conditions = split_conjunction_owned(filter.predicate.clone()).into_iter();
            let conditions =
                conditions.filter(|condition| !has_subquery(condition) && !condition.is_volatile());
            if let Some(condition) = conditions.reduce(Expr::and) {
                input = LogicalPlanBuilder::from(input).filter(condition)?.build()?;
            }
        }
        for (subquery, value) in found {
            match self.apply(&input, subquery, &value) {
                Ok(applied) => input = applied,
                // Leave the node unchanged. Later checks detect that the subquery is not a join.
                Err(error) if is_unsupported(&error) => return Ok(Transformed::no(node)),
                Err(error) => return Err(error),
            }
        }
        let has_values = input.schema().fields().len() > node.inputs()[0].schema().fields().len();
        let keeps_columns = matches!(node, LogicalPlan::Filter(_) | LogicalPlan::Sort(_));
        let columns = node.schema().columns();
        let node = node.with_new_exprs(expressions, vec![input])?;
        if has_values && keeps_columns {
            LogicalPlanBuilder::from(node).project(columns)?.build().map(Transformed::yes)
        } else {
            Ok(Transformed::yes(node))
        }
    }

    /// Adds the value of a subquery to each row of the outer query.
    fn apply(&mut self, rows: &LogicalPlan, of: Subquery, value: &Column) -> Result<LogicalPlan> {
        if is_simple(&of.subquery) {
            let columns = rows.schema().columns().into_iter().map(Expr::Column);
            let all = columns.chain([Expr::ScalarSubquery(of).alias(&value.name)]);
            return LogicalPlanBuilder::from(rows.clone()).project(all)?.build();
        }
        let outer = self.number(rows)?;
        let found = self.attach(&outer, &of.subquery)?;
        let result = Expr::Column(of.subquery.schema().columns().swap_remove(0));
        let result = when(found.is_marked(), result).end()?.alias(&value.name);
        let marked = found.is_marked().alias(&found.mark.name);
        let plan = LogicalPlanBuilder::from(found.plan);
        let mut plan = plan.project(outer.carried().chain([result, marked]))?;
        if !found.is_single {
            let first = first_value(Expr::Column(value.clone()), vec![]);
            let first = first.filter(Expr::Column(found.mark)).build()?.alias(&value.name);
            plan = plan.aggregate([outer.number.clone()], outer.firsts().chain([first]))?;
        }
        let originals = outer.columns.iter().map(|(original, own)| {
            let table = original.relation.clone();
            let name = &original.name;
            Expr::Column(own.clone()).alias_qualified(table, name)
        });
        plan.project(originals.chain([Expr::Column(value.clone())]))?.build()
    }

    /// Numbers the rows of the outer query, and renames their columns.
    fn number(&mut self, rows: &LogicalPlan) -> Result<Outer> {
        let number = self.column("number");
        let originals = rows.schema().columns();
        let columns: Vec<(Column, Column)> =
            originals.into_iter().map(|original| (original, self.column("outer"))).collect();
        let renamed =
            columns.iter().map(|(original, own)| Expr::Column(original.clone()).alias(&own.name));
        let plan = LogicalPlanBuilder::from(rows.clone())
            .window([row_number().alias(&number.name)])?
            .project(renamed.chain([Expr::Column(number.clone())]))?
            .build()?;
        Ok(Outer { plan, columns, number })
    }
}

impl Outer {
    /// The columns that every step passes on: the outer query's columns and the row number.
    fn carried(&self) -> impl Iterator<Item = Expr> {
        let columns = self.columns.iter().map(|(_, own)| own);
        columns.chain([&self.number]).cloned().map(Expr::Column)
    }

    /// Builds the aggregates that pass on the outer query's columns. All rows with the same number
    /// have the same values in these columns, so the first row is used.
    fn firsts(&self) -> impl Iterator<Item = Expr> {
        let columns = self.columns.iter().map(|(_, own)| own.clone());
        columns.map(|own| first_value(Expr::Column(own.clone()), vec![]).alias(own.name))
    }

    fn own(&self, column: &Column) -> Option<&Column> {
        self.columns.iter().find(|(original, _)| original == column).map(|(_, own)| own)
    }

    /// Whether a part of the subquery, or a subquery in it, refers to a column of the outer query.
    fn is_used_by(&self, part: &LogicalPlan) -> Result<bool> {
        part.exists(|node| {
            let mut is_used = false;
            node.apply_expressions(|expr| {
                is_used |= self.is_named_in(expr)?;
                Ok(TreeNodeRecursion::Continue)
            })?;
            Ok(is_used)
        })
    }

    /// Whether an expression, or a subquery in it, refers to a column of the outer query.
    fn is_named_in(&self, expr: &Expr) -> Result<bool> {
        expr.exists(|part| match part {
            Expr::OuterReferenceColumn(_, column) => Ok(self.own(column).is_some()),
            Expr::ScalarSubquery(of)
            | Expr::Exists(Exists { subquery: of, .. })
            | Expr::InSubquery(InSubquery { subquery: of, .. }) => self.is_used_by(&of.subquery),
            _ => Ok(false),
        })
    }

    /// Replaces references to the outer query with the columns of `plan`.
    ///
    /// # Errors
    /// `Unsupported` if the expression has a subquery that DataFusion cannot convert in this
    /// position.
    fn local(&self, expr: &Expr) -> Result<Expr> {
        let replaced = expr.clone().transform(|part| match &part {
            Expr::OuterReferenceColumn(_, column) => match self.own(column) {
                Some(own) => Ok(Transformed::yes(Expr::Column(own.clone()))),
                None => Ok(Transformed::no(part)),
            },
            Expr::ScalarSubquery(of) if self.is_used_by(&of.subquery)? => Err(no_join()),
            Expr::Exists(_) | Expr::InSubquery(_) => Err(no_join()),
            _ => Ok(Transformed::no(part)),
        });
        replaced.data()
    }
}

fn is_unsupported(error: &DataFusionError) -> bool {
    match error.find_root() {
        DataFusionError::External(inner) => match inner.downcast_ref::<Error>() {
            Some(own) => own.kind() == ErrorKind::Unsupported,
            None => false,
        },
        _ => false,
    }
}

//! Subquery columns that share a name.
//!
//! In a plan, the first such column is `a`, and later ones get a numeric suffix, as in `a:1`. A
//! star returns all of them. Any other use of the name is ambiguous, but DataFusion would take the
//! first column. That is allowed if the subquery joins on these columns, as in
//! `SELECT id FROM (SELECT * FROM t JOIN u ON t.id = u.id)`.
//!
//! A statement can also write an alias such as `10:30`. [`Written`] tells it from a repeated name.

use crate::query::functions::by_value::external;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, DFSchema};
use datafusion::error::Result;
use datafusion::logical_expr::expr::{Exists, InSubquery};
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{
    BinaryExpr, Distinct, Expr, JoinType, Limit, LogicalPlan, Operator, Sort, SubqueryAlias,
};
use sqlparser::ast::{Select, SelectItem, Visit, Visitor};
use sqlparser::tokenizer::Span;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::ops::ControlFlow;
use tables::{Code, Error};

/// The column aliases that end in a colon and a number as the statement writes them.
pub(crate) struct Written(BTreeSet<String>);

impl Written {
    /// Collects the aliases in part of a statement.
    pub(crate) fn of(part: &impl Visit) -> Written {
        let mut written = Written(BTreeSet::new());
        // This visitor never stops early.
        let _ = part.visit(&mut written);
        written
    }

    /// Removes the last numeric suffix, unless the statement has written it.
    fn without_suffix<'n>(&self, name: &'n str) -> Option<&'n str> {
        without_number(name).filter(|_| !self.0.contains(&name.to_lowercase()))
    }
}

impl Visitor for Written {
    type Break = Infallible;

    fn pre_visit_select(&mut self, select: &Select) -> ControlFlow<Infallible> {
        for item in &select.projection {
            // An alias that the dialect has added has no position in the statement.
            if let SelectItem::ExprWithAlias { alias, .. } = item
                && alias.span != Span::empty()
                && without_number(&alias.value).is_some()
            {
                self.0.insert(alias.value.to_lowercase());
            }
        }
        ControlFlow::Continue(())
    }
}

/// Refuses each node that uses only some of the columns that share a name.
///
/// # Errors
/// `UnknownColumn`.
pub(crate) fn check(plan: &LogicalPlan, written: &Written) -> Result<()> {
    let visited = plan.apply_with_subqueries(|node| {
        // ORDER BY can pick one of the columns by position.
        if !matches!(node, LogicalPlan::Sort(_)) {
            node.inputs().into_iter().try_for_each(|input| check_input(node, input, written))?;
        }
        Ok(TreeNodeRecursion::Continue)
    });
    visited.map(|_| ())
}

/// Returns the name of a column in `schema` without the numeric suffix that makes it unique.
pub(crate) fn original<'n>(mut name: &'n str, schema: &DFSchema, written: &Written) -> &'n str {
    while let Some(first) = written.without_suffix(name)
        && schema.has_column_with_unqualified_name(first)
    {
        name = first;
    }
    name
}

fn without_number(name: &str) -> Option<&str> {
    let (first, number) = name.rsplit_once(':')?;
    number.parse::<usize>().is_ok().then_some(first)
}

fn check_input(node: &LogicalPlan, input: &LogicalPlan, written: &Written) -> Result<()> {
    let schema = input.schema();
    let pairs = schema.iter().filter_map(|(table, field)| {
        let table = table?;
        let first = written.without_suffix(field.name())?;
        Some((Column::new(Some(table.clone()), first), Column::from((Some(table), field))))
    });
    let pairs: Vec<(Column, Column)> = pairs.collect();
    if pairs.is_empty() {
        return Ok(());
    }
    let used = used_by(node)?;
    let labels = labels_of(input, &mut 0);
    let label = |column: &Column| schema.maybe_index_of_column(column).map(|index| labels[index]);
    for (first, later) in &pairs {
        let is_key = used.contains(first) && label(first) == label(later);
        if used.contains(first) != used.contains(later) && schema.has_column(first) && !is_key {
            let message =
                format!("column `{}` is ambiguous: a subquery returns it twice", first.name);
            let error = Error::new(Code::AmbiguousColumn, message).with_column(&first.name);
            return Err(external(error.with_hint("give one of them another name with AS")));
        }
    }
    Ok(())
}

/// Returns a label for each column of a plan. Columns share a label if they are copies of one
/// column, or if a filter, an inner join or a left join equates them. `count` is the number of
/// labels used so far.
fn labels_of(plan: &LogicalPlan, count: &mut usize) -> Vec<usize> {
    let mut labels = Vec::new();
    let mut equal = Vec::new();
    let mut condition = None;
    match plan {
        LogicalPlan::Projection(list) => {
            let below = labels_of(&list.input, count);
            for expr in &list.expr {
                let copied = place_of(expr, list.input.schema());
                labels.push(copied.map_or_else(|| new_label(count), |index| below[index]));
            }
        }
        LogicalPlan::Join(join) if matches!(join.join_type, JoinType::Inner | JoinType::Left) => {
            labels.extend(labels_of(&join.left, count));
            labels.extend(labels_of(&join.right, count));
            equal.extend(join.on.iter().map(|(left, right)| (left, right)));
            condition = join.filter.as_ref();
        }
        LogicalPlan::Filter(filter) => {
            labels = labels_of(&filter.input, count);
            condition = Some(&filter.predicate);
        }
        LogicalPlan::SubqueryAlias(SubqueryAlias { input, .. })
        | LogicalPlan::Sort(Sort { input, .. })
        | LogicalPlan::Limit(Limit { input, .. })
        | LogicalPlan::Distinct(Distinct::All(input)) => labels = labels_of(input, count),
        _ => labels.extend(plan.schema().fields().iter().map(|_| new_label(count))),
    }
    for part in condition.into_iter().flat_map(split_conjunction) {
        if let Expr::BinaryExpr(BinaryExpr { left, op: Operator::Eq, right }) = part {
            equal.push((&**left, &**right));
        }
    }
    for (left, right) in equal {
        let label = |side: &Expr| place_of(side, plan.schema()).map(|index| labels[index]);
        let (Some(kept), Some(merged)) = (label(left), label(right)) else { continue };
        for own in labels.iter_mut().filter(|own| **own == merged) {
            *own = kept;
        }
    }
    labels
}

fn new_label(count: &mut usize) -> usize {
    *count += 1;
    *count
}

/// Returns the position of an expression in `schema`, if it is a column.
fn place_of(expr: &Expr, schema: &DFSchema) -> Option<usize> {
    match expr {
        Expr::Alias(alias) => place_of(&alias.expr, schema),
        Expr::Column(column) => schema.maybe_index_of_column(column),
        _ => None,
    }
}

/// Returns the columns that a node's expressions refer to, including in their subqueries.
fn used_by(node: &LogicalPlan) -> Result<BTreeSet<Column>> {
    let mut used = BTreeSet::new();
    for expr in node.expressions() {
        expr.apply(|part| {
            match part {
                Expr::Column(column) => {
                    used.insert(column.clone());
                }
                Expr::ScalarSubquery(of)
                | Expr::Exists(Exists { subquery: of, .. })
                | Expr::InSubquery(InSubquery { subquery: of, .. }) => {
                    used.extend(of.outer_ref_columns.iter().filter_map(|outer| match outer {
                        Expr::OuterReferenceColumn(_, column) => Some(column.clone()),
                        _ => None,
                    }));
                }
                _ => {}
            }
            Ok(TreeNodeRecursion::Continue)
        })?;
    }
    Ok(used)
}

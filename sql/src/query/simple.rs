//! Recognises the queries and filters that can run without DataFusion: those that select columns
//! from one table, and filter them with column comparisons combined by `AND`.

use super::result::ResultColumn;
use super::scalar::column;
use sqlparser::ast::{
    BinaryOperator, Expr, GroupByExpr, Query, Select, SelectItem, SetExpr, TableFactor,
};
use std::sync::Arc;
use tables::catalog::{Catalog, Table};
use tables::read::Comparison;
use tables::unbounded;

/// A query that returns columns of one table unchanged. It may have `ORDER BY` and `LIMIT`.
pub(super) struct Simple<'q> {
    pub(super) table: &'q Arc<Table>,
    pub(super) alias: Option<&'q str>,
    pub(super) filter: Option<&'q Expr>,
    /// The table positions of the returned columns.
    pub(super) columns: Vec<usize>,
    pub(super) names: Vec<ResultColumn>,
    pub(super) has_star_and_more: bool,
}

/// A comparison between an expression and a column, which is identified by its position in the
/// table.
pub(super) struct Condition<'e> {
    pub(super) column: usize,
    pub(super) comparison: Comparison,
    pub(super) value: &'e Expr,
}

impl<'q> Simple<'q> {
    /// Returns the parts of a query. Returns `None` if the query is not simple, or it is invalid.
    pub(super) fn of(query: &'q Query, catalog: &'q Catalog) -> Option<Simple<'q>> {
        let plain = query.with.is_none()
            && query.fetch.is_none()
            && query.locks.is_empty()
            && query.pipe_operators.is_empty();
        let SetExpr::Select(select) = &*query.body else { return None };
        let [from] = &select.from[..] else { return None };
        let TableFactor::Table { name, alias, args: None, version: None, sample: None, .. } =
            &from.relation
        else {
            return None;
        };
        if !plain || !is_plain(select) || !from.joins.is_empty() {
            return None;
        }
        let [part] = &name.0[..] else { return None };
        let is_star = |item: &SelectItem| matches!(item, SelectItem::Wildcard(_));
        let mut simple = Simple {
            table: catalog.find(&part.as_ident()?.value)?,
            alias: alias.as_ref().map(|alias| alias.name.value.as_str()),
            filter: select.selection.as_ref(),
            columns: Vec::new(),
            names: Vec::new(),
            has_star_and_more: select.projection.len() > 1 && select.projection.iter().any(is_star),
        };
        select.projection.iter().try_for_each(|item| simple.add_item(item))?;
        Some(simple)
    }

    fn add_item(&mut self, item: &SelectItem) -> Option<()> {
        let table = self.table;
        let alias = self.alias;
        match item {
            SelectItem::Wildcard(options) if *options == Default::default() => {
                for (index, column) in table.columns().iter().enumerate() {
                    if !column.hidden && !column.filling {
                        self.add(index, &column.name);
                    }
                }
            }
            SelectItem::UnnamedExpr(expr) => {
                let written = match expr {
                    Expr::Identifier(name) => &name.value,
                    Expr::CompoundIdentifier(names) => &names.last()?.value,
                    _ => return None,
                };
                self.add(column(expr, table, alias)?, written);
            }
            SelectItem::ExprWithAlias { expr, alias: name } => {
                self.add(column(expr, table, alias)?, &name.value);
            }
            _ => return None,
        }
        Some(())
    }

    fn add(&mut self, index: usize, name: &str) {
        let data_type = unbounded(&self.table.columns()[index].data_type);
        self.columns.push(index);
        self.names.push(ResultColumn { name: name.to_owned(), data_type });
    }
}

fn is_plain(select: &Select) -> bool {
    let no_groups = match &select.group_by {
        GroupByExpr::Expressions(expressions, modifiers) => {
            expressions.is_empty() && modifiers.is_empty()
        }
        GroupByExpr::All(_) => false,
    };
    no_groups
        && select.distinct.is_none()
        && select.top.is_none()
        && select.having.is_none()
        && select.qualify.is_none()
        && select.prewhere.is_none()
        && select.lateral_views.is_empty()
        && select.named_window.is_empty()
        && select.value_table_mode.is_none()
        && select.exclude.is_none()
        && select.into.is_none()
}

/// Splits a filter at `AND`. Returns `None` if a part is neither a column comparison nor `BETWEEN`.
pub(super) fn conditions<'e>(
    filter: &'e Expr,
    table: &Table,
    alias: Option<&str>,
) -> Option<Vec<Condition<'e>>> {
    let mut found = Vec::new();
    let mut open = vec![filter];
    while let Some(expr) = open.pop() {
        match expr {
            Expr::Nested(inner) => open.push(inner),
            Expr::BinaryOp { left, op: BinaryOperator::And, right } => {
                open.extend([&**left, &**right]);
            }
            Expr::BinaryOp { left, op, right } => {
                let (as_written, swapped) = comparisons(op)?;
                let (column, comparison, value) = match column(left, table, alias) {
                    Some(index) => (index, as_written, right),
                    None => (column(right, table, alias)?, swapped, left),
                };
                found.push(Condition { column, comparison, value });
            }
            Expr::Between { expr, negated: false, low, high } => {
                let column = column(expr, table, alias)?;
                found.extend([
                    Condition { column, comparison: Comparison::GreaterOrEqual, value: low },
                    Condition { column, comparison: Comparison::LessOrEqual, value: high },
                ]);
            }
            _ => return None,
        }
    }
    Some(found)
}

/// The comparison that an operator stands for, and the equivalent comparison for swapped operands.
fn comparisons(op: &BinaryOperator) -> Option<(Comparison, Comparison)> {
    Some(match op {
        BinaryOperator::Eq => (Comparison::Equal, Comparison::Equal),
        BinaryOperator::Lt => (Comparison::Less, Comparison::Greater),
        BinaryOperator::LtEq => (Comparison::LessOrEqual, Comparison::GreaterOrEqual),
        BinaryOperator::Gt => (Comparison::Greater, Comparison::Less),
        BinaryOperator::GtEq => (Comparison::GreaterOrEqual, Comparison::LessOrEqual),
        _ => return None,
    })
}

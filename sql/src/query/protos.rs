//! The protocol buffer types of result columns.
//!
//! Inside a query, messages are plain `BYTES` and enums are plain `INT64`. A result column has a
//! protocol buffer type only if it returns a table column or a parameter unchanged.

use super::parsed::Parsed;
use crate::parser::Ast;
use datafusion::common::{Column, TableReference};
use datafusion::logical_expr::{Distinct, Expr, LogicalPlan};
use language::bind::parameter_name;
use sqlparser::ast::{self, SelectItem, SetExpr};

impl Parsed {
    /// Finds the items of a `SELECT` list that are just a parameter, and returns the index and
    /// lowercase parameter name of each. Ignores items after a star, and set operations.
    pub fn selected_parameters(&self) -> Vec<(usize, String)> {
        let Ast::Query(query) = self.statement() else { return Vec::new() };
        let SetExpr::Select(select) = &*query.body else { return Vec::new() };
        let mut found = Vec::new();
        for (index, item) in select.projection.iter().enumerate() {
            let (SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, .. }) = item
            else {
                break;
            };
            if let ast::Expr::Value(literal) = expr
                && let ast::Value::Placeholder(name) = &literal.value
            {
                found.extend(parameter_name(name).map(|name| (index, name)));
            }
        }
        found
    }
}

/// A function that looks up the protocol buffer type of a column, by table name and column name.
pub(super) type Declared<'d> = &'d dyn Fn(&TableReference, &str) -> Option<String>;

/// Traces a plan column back to its table, and returns its protocol buffer type.
pub(super) fn of_column(
    plan: &LogicalPlan,
    index: usize,
    declared: Declared<'_>,
) -> Option<String> {
    let below = |column: &Column| {
        let find = |input: &LogicalPlan| input.schema().maybe_index_of_column(column);
        let (input, index) = plan.inputs().into_iter().find_map(|one| Some((one, find(one)?)))?;
        of_column(input, index, declared)
    };
    match plan {
        LogicalPlan::TableScan(scan) => {
            declared(&scan.table_name, plan.schema().field(index).name())
        }
        LogicalPlan::Projection(node) => below(column_of(node.expr.get(index)?)?),
        LogicalPlan::Aggregate(node) => below(column_of(node.group_expr.get(index)?)?),
        LogicalPlan::SubqueryAlias(node) => of_column(&node.input, index, declared),
        LogicalPlan::Union(node) => {
            let mut all = node.inputs.iter().map(|input| of_column(input, index, declared));
            let first = all.next()??;
            all.all(|other| other.as_ref() == Some(&first)).then_some(first)
        }
        LogicalPlan::Filter(_)
        | LogicalPlan::Sort(_)
        | LogicalPlan::Limit(_)
        | LogicalPlan::Window(_)
        | LogicalPlan::Join(_)
        | LogicalPlan::Distinct(Distinct::All(_)) => {
            below(&Column::from(plan.schema().qualified_field(index)))
        }
        _ => None,
    }
}

/// Returns the column if an expression is a bare column, with or without an alias.
fn column_of(expr: &Expr) -> Option<&Column> {
    match expr {
        Expr::Column(column) => Some(column),
        Expr::Alias(alias) => column_of(&alias.expr),
        _ => None,
    }
}

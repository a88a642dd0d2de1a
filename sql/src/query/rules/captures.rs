//! Refuses a `WITH` query whose outer column would be taken from the wrong table.
//!
//! ```text
//!   SELECT (WITH w AS (SELECT t.k) SELECT MAX((SELECT k FROM w)) FROM u AS t) FROM t
//! ```
//!
//! DataFusion copies the plan of `w` to the place where `w` is used, and then looks for `t.k` by
//! name. It would find the column of `u`.

use crate::query::dialect::joins::{name_of, tables_of};
use crate::query::functions::by_value::external;
use datafusion::common::Column;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan};
use sqlparser::ast::{ObjectName, Query, Select, SetExpr, Visit, Visitor};
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::ops::ControlFlow;
use tables::Error;

/// Refuses the plan of `query` if a table hides an outer column of a `WITH` query.
///
/// # Errors
/// `Unsupported`.
pub(crate) fn check(plan: &LogicalPlan, query: &Query) -> Result<()> {
    let mut uses = Uses::default();
    // This visitor never stops early.
    let _ = query.visit(&mut uses);
    if uses.beneath.is_empty() {
        return Ok(());
    }
    let of_node = |node: &LogicalPlan| {
        let LogicalPlan::SubqueryAlias(with) = node else { return Ok(TreeNodeRecursion::Continue) };
        let name = with.alias.table().to_lowercase();
        if !uses.beneath.iter().any(|(used, _)| *used == name) {
            return Ok(TreeNodeRecursion::Continue);
        }
        for table in outer_columns(&with.input)?.iter().filter_map(|of| of.relation.as_ref()) {
            if uses.beneath.contains(&(name.clone(), table.table().to_lowercase())) {
                return Err(external(hidden(&name, table.table())));
            }
        }
        Ok(TreeNodeRecursion::Continue)
    };
    plan.apply_with_subqueries(of_node).map(|_| ())
}

fn hidden(with: &str, table: &str) -> Error {
    let message =
        format!("WITH query `{with}` reads an outer `{table}`, and is used beside another");
    Error::unsupported(message).with_hint("give one of the two tables another alias")
}

/// Returns the columns that a plan takes from enclosing queries.
fn outer_columns(plan: &LogicalPlan) -> Result<BTreeSet<Column>> {
    if let LogicalPlan::Subquery(of) = plan {
        return outer_columns(&of.subquery);
    }
    let mut found = BTreeSet::new();
    plan.apply_subqueries(|subquery| {
        let is_outer =
            |column: &Column| !plan.inputs().iter().any(|input| input.schema().has_column(column));
        found.extend(outer_columns(subquery)?.into_iter().filter(is_outer));
        Ok(TreeNodeRecursion::Continue)
    })?;
    plan.apply_expressions(|expr| {
        expr.apply(|part| {
            if let Expr::OuterReferenceColumn(_, column) = part {
                found.insert(column.clone());
            }
            Ok(TreeNodeRecursion::Continue)
        })
    })?;
    if let LogicalPlan::Join(join) = plan {
        // The right input can read the columns of the left input.
        let is_outer = |column: &Column| !join.left.schema().has_column(column);
        found.extend(outer_columns(&join.right)?.into_iter().filter(is_outer));
        found.extend(outer_columns(&join.left)?);
    } else {
        for input in plan.inputs() {
            found.extend(outer_columns(input)?);
        }
    }
    Ok(found)
}

/// The names that a query or a `SELECT` defines, in lower case.
struct Scope {
    with: Vec<String>,
    tables: Vec<String>,
}

/// Finds the tables that come into scope between the definition of a `WITH` query and its use.
#[derive(Default)]
struct Uses {
    scopes: Vec<Scope>,
    /// The name of a `WITH` query, and the name of such a table.
    beneath: BTreeSet<(String, String)>,
}

fn table_names(select: &Select) -> Vec<String> {
    tables_of(&select.from).into_iter().filter_map(name_of).collect()
}

impl Visitor for Uses {
    type Break = Infallible;

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<Infallible> {
        let defined = query.with.iter().flat_map(|with| &with.cte_tables);
        let with = defined.map(|table| table.alias.name.value.to_lowercase()).collect();
        // `ORDER BY` is not part of the `SELECT`, but can read its tables.
        let tables = match &*query.body {
            SetExpr::Select(select) => table_names(select),
            _ => Vec::new(),
        };
        self.scopes.push(Scope { with, tables });
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &Query) -> ControlFlow<Infallible> {
        self.scopes.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &Select) -> ControlFlow<Infallible> {
        self.scopes.push(Scope { with: Vec::new(), tables: table_names(select) });
        ControlFlow::Continue(())
    }

    fn post_visit_select(&mut self, _: &Select) -> ControlFlow<Infallible> {
        self.scopes.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_relation(&mut self, table: &ObjectName) -> ControlFlow<Infallible> {
        let name = table.0.last().and_then(|part| part.as_ident());
        let name = name.map(|name| name.value.to_lowercase()).unwrap_or_default();
        // A `WITH` clause of the outermost query has no outer columns.
        let defined = self.scopes.iter().rposition(|scope| scope.with.contains(&name));
        if let Some(index @ 1..) = defined {
            let tables = self.scopes[index..].iter().flat_map(|scope| &scope.tables);
            self.beneath.extend(tables.map(|table| (name.clone(), table.clone())));
        }
        ControlFlow::Continue(())
    }
}

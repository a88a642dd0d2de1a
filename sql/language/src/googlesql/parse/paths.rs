//! Corrects dotted names that `sqlparser` misreads.
//!
//! - `FROM t, t.tags AS tag` means `FROM t, UNNEST(t.tags) AS tag`, but the parser sees a table
//!   `tags` in a schema `t`. A dotted name is an array path if its first component names an earlier
//!   table in the same FROM clause. A subquery in an expression can also see the tables of its
//!   enclosing queries.
//! - In `SAFE.SPLIT(s)[OFFSET(0)]`, the parser mistakes `SAFE` for a column, although it is part of
//!   the function name.

use super::graph;
use crate::syntax::walk::{self, Node};
use sqlparser::ast::{
    AccessExpr, Expr, Function, Ident, ObjectName, ObjectNamePart, PipeOperator, Query, Select,
    TableAlias, TableFactor, TableWithJoins, VisitorMut,
};
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::iter::once;
use std::ops::ControlFlow;

/// Corrects all misread dotted names in part of a statement.
pub(super) fn resolve(part: &mut dyn Node) {
    // This visitor never stops early.
    let _ = walk::visit_mut(part, &mut Paths { scopes: Vec::new() });
}

/// Also corrects the paths that begin with the table of an `UPDATE` or a `DELETE`.
pub(super) fn resolve_below(table: &str, alias: Option<&str>, part: &mut dyn Node) {
    let name = alias.or_else(|| table.rsplit('.').next());
    let tables = name.map(str::to_lowercase).into_iter().collect();
    let _ = walk::visit_mut(part, &mut Paths { scopes: vec![Scope { tables, depth: 1 }] });
}

struct Paths {
    /// The enclosing queries and `SELECT`s, outermost first.
    scopes: Vec<Scope>,
}

struct Scope {
    /// The lowercase names of the tables that are visible to the `SELECT`'s expressions.
    tables: BTreeSet<String>,
    /// How many of the `SELECT`'s expressions enclose the node being visited. This is 0 for a
    /// subquery in FROM, which cannot see `tables`.
    depth: u32,
}

impl VisitorMut for Paths {
    type Break = Infallible;

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<Infallible> {
        let visible = self.scopes.iter().filter(|scope| scope.depth > 0);
        let mut known: BTreeSet<String> =
            visible.flat_map(|scope| &scope.tables).cloned().collect();
        select.from.iter_mut().for_each(|from| unnest_in(from, &mut known));
        self.scopes.push(Scope { tables: known, depth: 0 });
        ControlFlow::Continue(())
    }

    /// The variables of a graph query can begin a path too.
    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<Infallible> {
        if let Some((outline, arguments)) = graph::call_of(factor) {
            let query = graph::query(outline, arguments);
            let variables = query.iter().flat_map(|query| query.variables());
            let tables = variables.map(|name| name.value.to_lowercase()).collect();
            self.scopes.push(Scope { tables, depth: 0 });
        }
        ControlFlow::Continue(())
    }

    fn post_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<Infallible> {
        if graph::call_of(factor).is_some() {
            self.scopes.pop();
        }
        ControlFlow::Continue(())
    }

    /// The `ORDER BY` of the query sees the tables too.
    fn post_visit_select(&mut self, _: &mut Select) -> ControlFlow<Infallible> {
        if let Some(own) = self.scopes.pop()
            && let Some(query) = self.scopes.last_mut()
        {
            query.tables = own.tables;
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_query(&mut self, _: &mut Query) -> ControlFlow<Infallible> {
        self.scopes.push(Scope { tables: BTreeSet::new(), depth: 0 });
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<Infallible> {
        let mut known = self.scopes.pop().map(|scope| scope.tables).unwrap_or_default();
        for operator in &mut query.pipe_operators {
            match operator {
                PipeOperator::As { alias } => known = [alias.value.to_lowercase()].into(),
                PipeOperator::Join(join) => unnest_factor(&mut join.relation, &mut known),
                _ => {}
            }
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<Infallible> {
        if let Expr::CompoundFieldAccess { root, access_chain } = expr {
            join_function(root, access_chain);
        }
        if let Some(scope) = self.scopes.last_mut() {
            scope.depth += 1;
        }
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, _: &mut Expr) -> ControlFlow<Infallible> {
        if let Some(scope) = self.scopes.last_mut() {
            scope.depth -= 1;
        }
        ControlFlow::Continue(())
    }
}

/// Merges a dotted prefix into the function name that follows it, as in `SAFE.SPLIT(s)`.
fn join_function(root: &mut Expr, chain: &mut Vec<AccessExpr>) {
    let Expr::Identifier(first) = &*root else { return };
    let mut names = vec![ObjectNamePart::Identifier(first.clone())];
    for (index, access) in chain.iter().enumerate() {
        match access {
            AccessExpr::Dot(Expr::Identifier(name)) => {
                names.push(ObjectNamePart::Identifier(name.clone()));
            }
            AccessExpr::Dot(Expr::Function(function)) => {
                names.extend(function.name.0.iter().cloned());
                *root = Expr::Function(Function { name: ObjectName(names), ..function.clone() });
                chain.drain(..=index);
                return;
            }
            _ => return,
        }
    }
}

/// Replaces array paths with `UNNEST(path)` in one FROM item. `known` holds the lowercase names of
/// the earlier tables in the clause.
pub(super) fn unnest_in(from: &mut TableWithJoins, known: &mut BTreeSet<String>) {
    let joined = from.joins.iter_mut().map(|join| &mut join.relation);
    once(&mut from.relation).chain(joined).for_each(|table| unnest_factor(table, known));
}

fn unnest_factor(table: &mut TableFactor, known: &mut BTreeSet<String>) {
    if let TableFactor::NestedJoin { table_with_joins, .. } = table {
        return unnest_in(table_with_joins, known);
    }
    if let Some(unnested) = unnested(table, known) {
        *table = unnested;
    }
    known.extend(name_of(table));
}

/// Returns `UNNEST(path)` if `table` is an array path, such as `t.tags`.
fn unnested(table: &TableFactor, known: &BTreeSet<String>) -> Option<TableFactor> {
    let TableFactor::Table { name, alias, args: None, version: None, sample: None, .. } = table
    else {
        return None;
    };
    let names: Vec<Ident> =
        name.0.iter().map(|part| part.as_ident().cloned()).collect::<Option<_>>()?;
    let [first, .., last] = &names[..] else { return None };
    let is_file = matches!(first.quote_style, Some('\'' | '"'));
    if is_file || !known.contains(&first.value.to_lowercase()) {
        return None;
    }
    let own = || TableAlias { explicit: true, name: last.clone(), columns: Vec::new(), at: None };
    Some(TableFactor::UNNEST {
        alias: Some(alias.clone().unwrap_or_else(own)),
        array_exprs: vec![Expr::CompoundIdentifier(names)],
        with_offset: false,
        with_offset_alias: None,
        with_ordinality: false,
    })
}

/// The lowercase name that a query uses to refer to a FROM item.
fn name_of(table: &TableFactor) -> Option<String> {
    let name = match table {
        TableFactor::Table { alias: Some(alias), .. }
        | TableFactor::Derived { alias: Some(alias), .. }
        | TableFactor::UNNEST { alias: Some(alias), .. } => &alias.name,
        TableFactor::Table { name, .. } => name.0.last()?.as_ident()?,
        _ => return None,
    };
    Some(name.value.to_lowercase())
}

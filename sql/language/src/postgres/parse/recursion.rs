//! The rules of `WITH RECURSIVE`. Its queries may name later ones, and the binder needs them sorted.

use super::query::query_of;
use crate::syntax::walk::{self, Node};
use sqlparser::ast::{
    self, Cte, Expr, JoinOperator, Query, SetExpr, SetOperator, SetQuantifier, TableFactor,
    TableWithJoins, Visitor,
};
use std::ops::ControlFlow;
use tables::postgres::SqlState;
use tables::{Error, Result};

/// Counts the uses of a name as a table, apart from those that an inner `WITH` takes.
struct Uses<'n> {
    name: &'n str,
    count: usize,
    /// The uses inside expressions.
    in_expressions: usize,
    expressions: usize,
    /// For each enclosing query, whether it defines the name.
    hidden: Vec<bool>,
}

impl Visitor for Uses<'_> {
    type Break = ();

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<()> {
        let defines = query
            .with
            .iter()
            .flat_map(|with| &with.cte_tables)
            .any(|cte| cte.alias.name.value == self.name);
        self.hidden.push(defines);
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &Query) -> ControlFlow<()> {
        self.hidden.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, _: &Expr) -> ControlFlow<()> {
        self.expressions += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, _: &Expr) -> ControlFlow<()> {
        self.expressions -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_relation(&mut self, name: &ast::ObjectName) -> ControlFlow<()> {
        if matches!(&name.0[..], [only] if only.as_ident().is_some_and(|ident| ident.value == self.name))
            && !self.hidden.contains(&true)
        {
            self.count += 1;
            self.in_expressions += usize::from(self.expressions > 0);
        }
        ControlFlow::Continue(())
    }
}

fn uses<'n>(part: &dyn Node, name: &'n str) -> Uses<'n> {
    let mut uses = Uses { name, count: 0, in_expressions: 0, expressions: 0, hidden: Vec::new() };
    let _ = walk::visit(part, &mut uses);
    uses
}

fn names(part: &dyn Node, name: &str) -> bool {
    uses(part, name).count > 0
}

/// Sorts the queries so that each names only earlier ones and itself, and checks their form.
pub(super) fn arranged(mut open: Vec<Cte>) -> Result<Vec<Cte>> {
    let mut sorted = Vec::new();
    while !open.is_empty() {
        let waits = |index: usize| {
            open.iter().enumerate().any(|(other, cte)| {
                other != index && names(&open[index].query, &cte.alias.name.value)
            })
        };
        let next = (0..open.len()).find(|index| !waits(*index));
        let mut cte = open.remove(next.ok_or_else(|| {
            Error::unsupported("mutual recursion between WITH items is not implemented")
        })?);
        if names(&cte.query, &cte.alias.name.value) {
            check(&mut cte.query, &cte.alias.name.value)?;
        }
        sorted.push(cte);
    }
    Ok(sorted)
}

/// Also moves an inner `WITH` into both sides of the `UNION`.
fn check(query: &mut Query, name: &str) -> Result<()> {
    let invalid = |place: &str| {
        Err(SqlState::InvalidRecursion
            .error(format!("recursive reference to query \"{name}\" must not appear {place}")))
    };
    let SetExpr::SetOperation { left, op: SetOperator::Union, right, .. } = &mut *query.body else {
        return invalid("outside the form non-recursive-term UNION [ALL] recursive-term");
    };
    let step = uses(right, name);
    match () {
        _ if names(left, name) => return invalid("within its non-recursive term"),
        _ if step.in_expressions > 0 || names(&query.with, name) => {
            return invalid("within a subquery");
        }
        _ if step.count > 1 => return invalid("more than once"),
        _ if is_misplaced(right, name) => {
            return invalid("within an outer join, INTERSECT or EXCEPT, or below an aggregate");
        }
        _ => {}
    }
    if let Some(with) = query.with.take() {
        for side in [left, right] {
            **side = SetExpr::Query(Box::new(Query {
                with: Some(with.clone()),
                ..*query_of((**side).clone())
            }));
        }
    }
    Ok(())
}

fn is_misplaced(body: &SetExpr, name: &str) -> bool {
    match body {
        SetExpr::Query(query) => is_misplaced(&query.body, name),
        SetExpr::SetOperation { left, op, set_quantifier, right } => {
            let is_all = *set_quantifier == SetQuantifier::All;
            (*op != SetOperator::Union && is_all && names(body, name)
                || *op == SetOperator::Except && names(right, name))
                || is_misplaced(left, name)
                || is_misplaced(right, name)
        }
        SetExpr::Select(select) => {
            let is_table = |table: &TableWithJoins| {
                matches!(table.relation, TableFactor::Table { .. }) && names(&table.relation, name)
            };
            select.from.iter().any(|table| is_padded(table, name))
                || select.from.iter().any(is_table) && has_aggregate(&select.projection)
        }
        _ => false,
    }
}

fn has_aggregate(items: &Vec<ast::SelectItem>) -> bool {
    use scalar::postgres::signature::{Implementation, signatures};
    let is_aggregate = |call: &ast::Function| {
        let first = call.name.0.last().and_then(|part| signatures(&part.as_ident()?.value).first());
        call.over.is_none()
            && first.is_some_and(|signature| {
                matches!(signature.implementation, Implementation::Aggregate(_))
            })
    };
    let found = walk::expressions(items, |expr| match expr {
        Expr::Subquery(_) | Expr::Exists { .. } => ControlFlow::Break(false),
        Expr::Function(call) if is_aggregate(call) => ControlFlow::Break(true),
        _ => ControlFlow::Continue(()),
    });
    found == ControlFlow::Break(true)
}

/// Whether the name is on a side of a join that may be filled with NULL.
fn is_padded(table: &TableWithJoins, name: &str) -> bool {
    let inside = |factor: &TableFactor| match factor {
        TableFactor::Derived { subquery, .. } => is_misplaced(&subquery.body, name),
        TableFactor::NestedJoin { table_with_joins, .. } => is_padded(table_with_joins, name),
        _ => false,
    };
    let mut is_left = names(&table.relation, name);
    inside(&table.relation)
        || table.joins.iter().any(|join| {
            let is_right = names(&join.relation, name);
            let pads = match join.join_operator {
                JoinOperator::Left(_) => is_right,
                JoinOperator::Right(_) => is_left,
                JoinOperator::FullOuter(_) => is_left || is_right,
                _ => false,
            };
            is_left |= is_right;
            pads || inside(&join.relation)
        })
}

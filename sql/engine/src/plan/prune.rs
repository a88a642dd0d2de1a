//! Finds the columns that a statement needs. The others are neither decoded nor computed (O2).

use super::nearest::unwidened;
use crate::tree::{Col, Expr, ExprKind, Rel, SubqueryKind, Tree};
use scalar::Request;
use scalar::functions::arrays::vectors::Distance;
use std::borrow::Borrow;
use std::collections::BTreeSet;

/// The columns that a statement uses.
#[derive(Default)]
pub(super) struct Needs {
    pub all: BTreeSet<Col>,
    /// Those that it does not only measure, or test for NULL. The others may be packed floats.
    pub whole: BTreeSet<Col>,
}

impl Needs {
    pub fn of(tree: &Tree) -> Needs {
        let mut needed = Needs::default();
        needed.extend(tree.outputs.iter().map(|(column, _)| *column));
        of_rel(&tree.rel, &mut needed);
        needed
    }

    pub fn contains(&self, column: &Col) -> bool {
        self.all.contains(column)
    }

    /// Returns whether the column is new.
    pub fn insert(&mut self, column: Col) -> bool {
        self.whole.insert(column);
        self.all.insert(column)
    }

    fn extend(&mut self, columns: impl IntoIterator<Item = impl Borrow<Col>>) {
        columns.into_iter().for_each(|column| _ = self.insert(*column.borrow()));
    }
}

/// The columns on which the result of a statement depends.
pub fn needed(tree: &Tree) -> BTreeSet<Col> {
    Needs::of(tree).all
}

/// Visits every use of a column before the node that produces it.
fn of_rel(rel: &Rel, needed: &mut Needs) {
    match rel {
        Rel::Map { columns, .. } => of_columns(columns, Expr::has_effect, needed),
        Rel::Aggregate { keys, calls, .. } => {
            needed.extend(keys);
            for (column, call) in calls {
                if needed.contains(column) || call.arguments.iter().any(Expr::has_effect) {
                    needed.insert(*column);
                    needed.extend(call.clause_columns());
                    call.arguments.iter().for_each(|argument| of_expr(argument, needed));
                }
            }
        }
        Rel::Window { window, .. } => {
            for (column, call) in &window.calls {
                if needed.contains(column) {
                    needed.extend(call.columns());
                    needed.extend(window.sort_keys().iter().map(|key| key.column));
                }
            }
        }
        Rel::Union { columns, inputs } => {
            for (index, column) in columns.iter().enumerate() {
                if needed.contains(column) {
                    needed.extend(inputs.iter().map(|(_, counterparts)| counterparts[index]));
                }
            }
        }
        Rel::Recursion(recursion) => needed.extend(recursion.inputs.iter().map(|(_, row)| *row)),
        _ => rel.exprs().into_iter().for_each(|expr| of_expr(expr, needed)),
    }
    if let Rel::Order { keys, .. } = rel {
        needed.extend(keys.iter().map(|key| key.column));
    }
    // The right side of a join can use the columns of the left one.
    rel.inputs().into_iter().rev().for_each(|input| of_rel(input, needed));
}

/// `stays` says whether a column is computed even if nothing uses it.
fn of_columns(columns: &[(Col, Expr)], stays: fn(&Expr) -> bool, needed: &mut Needs) {
    for (column, expr) in columns {
        if needed.contains(column) || stays(expr) {
            needed.insert(*column);
            of_expr(expr, needed);
        }
    }
}

/// An unused item of a subquery draws no number: `EXISTS` ignores its select list, and
/// `SET (a, b) = (SELECT …)` has a copy of the query for each column.
fn of_subquery(rel: &Rel, needed: &mut Needs) {
    let Rel::Map { input, columns } = rel else { return of_rel(rel, needed) };
    of_columns(columns, |expr| expr.has_effect() && !expr.any(&draws_number), needed);
    of_rel(input, needed);
}

fn draws_number(expr: &Expr) -> bool {
    matches!(&expr.kind, ExprKind::Call(function, _) if function.request == Some(Request::NextValue))
}

fn of_expr(expr: &Expr, needed: &mut Needs) {
    match &expr.kind {
        ExprKind::Column(column) => _ = needed.insert(*column),
        ExprKind::Subquery(subquery) => {
            needed.extend(&subquery.outer);
            // The uses of a `WITH` query may share one subquery, which is visited once.
            let is_new = match subquery.kind {
                SubqueryKind::Scalar(column) | SubqueryKind::Array(column) => needed.insert(column),
                SubqueryKind::Exists => true,
            };
            if is_new {
                of_subquery(&subquery.rel, needed);
            }
        }
        _ => {
            let vectors = match &expr.kind {
                ExprKind::Call(function, _) if Distance::of(function).is_some() => 2,
                ExprKind::IsNull(operand) => usize::from(operand.as_column().is_some()),
                _ => 0,
            };
            for (position, operand) in expr.operands().iter().enumerate() {
                match unwidened(operand).as_column().filter(|_| position < vectors) {
                    Some(column) => _ = needed.all.insert(column),
                    None => of_expr(operand, needed),
                }
            }
        }
    }
}

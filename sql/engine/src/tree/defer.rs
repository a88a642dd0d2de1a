//! A branch that is not taken cannot fail (Q6), even if a derived table or a view computes its value.
//!
//! ```text
//! written   SELECT IF(b = 0, 0, ratio) FROM (SELECT b, a / b AS ratio FROM t)
//! computed  SELECT IF(b = 0, 0, a / b) FROM (SELECT b, a / b AS ratio FROM t)
//! ```
//! The planner then drops `ratio`, unless the statement also uses it outside a branch (O2).

use super::{Col, Expr, ExprKind, JoinKind, Rel};
use std::collections::BTreeMap;

/// The most nodes that are copied into one expression. Each level of views could double them.
const COPIED_MAX: usize = 1_000;

/// The columns that can fail, with the expressions that compute them.
type Definitions = BTreeMap<Col, Expr>;

impl Rel {
    /// Copies each column that can fail into the branches that use it.
    pub fn defer_failures(&mut self) {
        defer(self);
    }
}

/// Returns the columns that the consumer of `rel` can compute from the rows that it gets.
fn defer(rel: &mut Rel) -> Definitions {
    match rel {
        Rel::Map { input, columns } => {
            let mut known = defer(input);
            copy_into(columns.iter_mut().map(|(_, expr)| expr), &known);
            let is_late = |expr: &Expr| {
                (expr.can_fail() || expr.uses(|column| known.contains_key(&column)))
                    && !expr.is_volatile()
                    && !expr.has_subquery()
            };
            let late: Vec<_> = columns.iter().filter(|(_, expr)| is_late(expr)).cloned().collect();
            known.extend(late);
            known
        }
        Rel::Filter { input, conditions } => {
            let known = defer(input);
            copy_into(conditions, &known);
            known
        }
        Rel::Join(join) => {
            let mut left = defer(&mut join.left);
            let right = defer(&mut join.right);
            copy_into(&mut join.on, &left);
            copy_into(&mut join.on, &right);
            // In a padded row, the column is NULL whatever its expression gives.
            match join.kind {
                JoinKind::Inner => left.extend(right),
                JoinKind::Left => {}
                JoinKind::Full => left.clear(),
            }
            left
        }
        Rel::Aggregate { input, calls, .. } => {
            copy_into(calls.iter_mut().flat_map(|(_, call)| &mut call.arguments), &defer(input));
            Definitions::new()
        }
        Rel::Union { inputs, .. } => {
            inputs.iter_mut().for_each(|(input, _)| input.defer_failures());
            Definitions::new()
        }
        Rel::Recursion(recursion) => {
            recursion.inputs.iter_mut().for_each(|(input, _)| input.defer_failures());
            Definitions::new()
        }
        Rel::Window { input, .. } | Rel::Order { input, .. } | Rel::Fence { input, .. } => {
            defer(input)
        }
        Rel::Scan(_)
        | Rel::Values { .. }
        | Rel::Given { .. }
        | Rel::System { .. }
        | Rel::File { .. }
        | Rel::Unnest { .. } => Definitions::new(),
    }
}

fn copy_into<'e>(exprs: impl IntoIterator<Item = &'e mut Expr>, known: &Definitions) {
    if !known.is_empty() {
        exprs.into_iter().for_each(|expr| copy(expr, false, known, &mut 0));
    }
}

fn copy(expr: &mut Expr, is_branch: bool, known: &Definitions, copied: &mut usize) {
    while let Some(definition) = expr.as_column().and_then(|column| known.get(&column))
        && is_branch
        && *copied < COPIED_MAX
    {
        *copied += definition.size();
        expr.kind = definition.kind.clone();
    }
    let has_branches = matches!(
        expr.kind,
        ExprKind::Case(_) | ExprKind::Coalesce(_) | ExprKind::And(_) | ExprKind::Or(_)
    );
    for (index, operand) in expr.operands_mut().iter_mut().enumerate() {
        copy(operand, is_branch || has_branches && index > 0, known, copied);
    }
}

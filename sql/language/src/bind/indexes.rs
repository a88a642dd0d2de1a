//! Lets a condition use an index on an expression. The condition reads the hidden column that has
//! the expression's values, and the planner treats that as any indexed column.
//!
//! The hidden columns of a partial index are NULL outside its predicate, which the scan gets (K10).

use super::Binder;
use super::scope::{Level, Named};
use crate::googlesql::parse::expression::name_of;
use engine::tree::{Expr, ExprKind, JoinKind, Predicate, Rel, Scan};
use sqlparser::ast;
use std::ops::ControlFlow;
use std::sync::Arc;
use tables::catalog::Column;

/// An expression whose values a hidden column stores.
pub(super) struct Indexed {
    value: Expr,
    stored: Expr,
    /// The column has the value only in the rows that meet these conditions.
    guards: Vec<Expr>,
}

/// The expression of a generated column.
pub(super) fn formula(column: &Column) -> Option<ast::Expr> {
    let text = &column.generated.as_ref()?.text;
    match column.declared {
        Some(_) => crate::postgres::parse::expression(text).ok(),
        None => crate::googlesql::parse::stored(text).ok(),
    }
}

/// Whether a setting, or strict mode, can give an expression of PostgreSQL's dialect another value
/// than the stored one.
pub(crate) fn depends_on_session(value: &Expr, text: &ast::Expr) -> bool {
    use tables::postgres::BaseType as B;
    let mut value = value.clone();
    let mut open = vec![&mut value];
    while let Some(part) = open.pop() {
        if matches!(&part.kind, ExprKind::IsNull(operand) if operand.as_column().is_some()) {
            continue;
        }
        let base = part.data_type.element().unwrap_or(&part.data_type).base();
        if matches!(base, Some(B::Bytea | B::Date | B::Interval | B::Timestamp | B::Timestamptz)) {
            return true;
        }
        open.extend(part.operands_mut());
    }
    let differs = |part: &ast::Expr| match part {
        ast::Expr::Function(call)
            if ["concat", "array_cat"].contains(&&name_of(&call.name)[..]) =>
        {
            ControlFlow::Break(())
        }
        _ => ControlFlow::Continue(()),
    };
    crate::syntax::walk::expressions(text, differs).is_break()
}

impl Binder<'_> {
    /// Notes the expressions that the indexes of a table have. `names` are the columns of its scan.
    pub(super) fn note_indexed_values(&mut self, scan: &mut Scan, names: &[Named]) {
        for (read, named) in scan.columns.iter().zip(names) {
            let column = &scan.table.columns()[read.position];
            // A text means something else in another dialect.
            let is_own = column.declared.is_some() == self.environment.postgres.is_some();
            let Some(text) = (column.serves_index && is_own).then(|| formula(column)).flatten()
            else {
                continue;
            };
            // The text must mean what it means to a writer, which knows no name of the table.
            let bare = names.iter().map(|of| Named { table: String::new(), ..of.clone() });
            let level = Level { takes_any_table: true, ..Level::of(bare.collect()) };
            let (types, depth) =
                (self.operand_types.clone(), std::mem::take(&mut self.subquery_depth));
            let outer = std::mem::replace(&mut self.is_in_fixed_text, true);
            let bound =
                self.apart(0, 0, |binder| binder.within(level, |binder| binder.expr(&text)));
            self.is_in_fixed_text = outer;
            (self.operand_types, self.subquery_depth) = (types, depth);
            let stored = &named.value.expr;
            let is_usable = |value: &Expr| {
                value.data_type == stored.data_type
                    && value.uses(|_| true)
                    && (column.declared.is_none() || !depends_on_session(value, &text))
            };
            let Some(value) = bound.ok().map(|(value, _)| value.expr).filter(is_usable) else {
                continue;
            };
            if let Some((conjuncts, inner)) = guarded(&value) {
                if inner.uses(|_| true) {
                    let (value, guards) = (inner.clone(), conjuncts.clone());
                    self.indexed_values.push(Indexed { value, stored: stored.clone(), guards });
                } else if matches!(&inner.kind, ExprKind::Literal(literal) if !literal.is_null()) {
                    scan.predicates.push(Predicate { position: read.position, conjuncts });
                }
            }
            self.indexed_values.push(Indexed { value, stored: stored.clone(), guards: Vec::new() });
        }
    }
}

/// The conjuncts of `p`, and `x`, in `CASE WHEN p THEN x END`.
fn guarded(value: &Expr) -> Option<(Vec<Expr>, &Expr)> {
    let ExprKind::Case(parts) = &value.kind else { return None };
    let [predicate, inner, Expr { kind: ExprKind::Literal(other), .. }] = &parts[..] else {
        return None;
    };
    (other.is_null() && inner.data_type == value.data_type)
        .then(|| (predicate.clone().conjuncts(), inner))
}

/// Replaces each of the `values` by its column, in the conditions that see the rows of its scan.
pub(super) fn read_stored(rel: &mut Rel, values: &[Indexed]) {
    read_own(rel, values);
    rel.each_expr_mut(&mut |expr| {
        let mut open = vec![expr];
        while let Some(expr) = open.pop() {
            if !matches!(expr.kind, ExprKind::Subquery(_)) {
                open.extend(expr.operands_mut());
            } else if let ExprKind::Subquery(query) = &mut expr.kind
                // A shared subquery must stay one, so that it runs once.
                && let Some(query) = Arc::get_mut(query)
            {
                read_stored(&mut query.rel, values);
            }
        }
    });
}

fn read_own(rel: &mut Rel, values: &[Indexed]) {
    match rel {
        Rel::Scan(scan) => {
            // The predicates must look like the conditions.
            let plain = Vec::from_iter(values.iter().filter(|indexed| indexed.guards.is_empty()));
            scan.predicates
                .iter_mut()
                .for_each(|predicate| replace(&mut predicate.conjuncts, &plain));
        }
        Rel::Filter { input, conditions } => {
            read_own(input, values);
            let own = conditions.clone();
            replace_all(conditions, (&[input], &own), values);
        }
        Rel::Join(join) => {
            read_own(&mut join.left, values);
            read_own(&mut join.right, values);
            let own = join.on.clone();
            replace_all(&mut join.on, (&[&join.left, &join.right], &own), values);
        }
        Rel::Map { input, columns } => {
            read_own(input, values);
            let whole = columns.iter_mut().map(|(_, value)| value);
            whole.for_each(|value| {
                replace_all(std::slice::from_mut(value), (&[input], &[]), values)
            });
        }
        Rel::Aggregate { input, .. } | Rel::Window { input, .. } | Rel::Order { input, .. } => {
            read_own(input, values)
        }
        Rel::Union { inputs, .. } => inputs.iter_mut().for_each(|(of, _)| read_own(of, values)),
        _ => {}
    }
}

/// The expressions count only in the rows of the inputs that meet the `conditions`.
fn replace_all(exprs: &mut [Expr], (inputs, conditions): (&[&Rel], &[Expr]), values: &[Indexed]) {
    let is_met = |guard: &Expr| {
        let below = inputs.iter().filter_map(|rel| match rel {
            Rel::Filter { conditions, .. } => Some(conditions),
            _ => None,
        });
        below.flatten().chain(conditions).any(|condition| condition.is_like(guard))
    };
    let is_visible = |Indexed { stored, guards, .. }: &&Indexed| {
        inputs.iter().any(|rel| scans(rel, stored)) && guards.iter().all(is_met)
    };
    replace(exprs, &Vec::from_iter(values.iter().filter(is_visible)));
}

fn replace(exprs: &mut [Expr], values: &[&Indexed]) {
    // A guard must stay as it is, or it would rely on itself.
    let is_guard =
        |expr: &Expr| values.iter().flat_map(|of| &of.guards).any(|guard| guard.is_like(expr));
    let mut open =
        Vec::from_iter(exprs.iter_mut().filter(|expr| !values.is_empty() && !is_guard(expr)));
    while let Some(expr) = open.pop() {
        // The column of a partial index comes first: its guards have made that index usable.
        let alike = values.iter().filter(|indexed| indexed.value.is_like(expr));
        match alike.min_by_key(|indexed| indexed.guards.is_empty()) {
            Some(indexed) => *expr = indexed.stored.clone(),
            None => open.extend(expr.operands_mut()),
        }
    }
}

/// Whether each row of a relation has a value as its table stores it. An outer join pads with NULL.
fn scans(rel: &Rel, stored: &Expr) -> bool {
    match rel {
        Rel::Scan(scan) => stored.uses(|column| scan.columns.iter().any(|of| of.column == column)),
        Rel::Filter { input, .. } => scans(input, stored),
        Rel::Join(join) if join.kind != JoinKind::Full => {
            scans(&join.left, stored) || join.kind == JoinKind::Inner && scans(&join.right, stored)
        }
        _ => false,
    }
}

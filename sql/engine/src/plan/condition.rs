//! Conditions on their way down the tree (O3).
//!
//! `x != 0 AND 10 / x > 1` must not divide by zero. So a condition that can fail stays where it
//! was written, behind the conditions that protect it. But `id = author + 1` should still find its
//! row by key, and `name LIKE @p` should remove rows before a join. So a *copy* travels down, which
//! keeps each row for which it fails.

use super::restriction::narrower;
use crate::tree::{Col, Expr, ExprKind};
use scalar::Type;
use scalar::functions::operators::LIKE;
use scalar::order::Comparison;
use std::collections::BTreeSet;
use std::rc::Rc;

#[derive(Clone, Debug)]
pub(super) struct Condition {
    pub expr: Rc<Expr>,
    /// The columns that it uses, in ascending order.
    pub columns: Rc<[Col]>,
    /// The number of its nodes.
    pub size: usize,
    pub can_fail: bool,
    pub is_volatile: bool,
    role: Role,
}

/// What a plan does with a condition. The result depends only on the originals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    /// It is checked, and its error fails the statement.
    Original,
    /// It is checked, but an error keeps the row.
    Copy,
    /// It may become a key, and is not checked.
    Hint,
}

impl Condition {
    pub fn new(expr: Expr) -> Condition {
        let mut columns = BTreeSet::new();
        expr.each_column(&mut |column| _ = columns.insert(column));
        Condition {
            columns: columns.into_iter().collect(),
            size: expr.size(),
            can_fail: expr.can_fail(),
            is_volatile: expr.is_volatile(),
            role: Role::Original,
            expr: Rc::new(expr),
        }
    }

    pub fn hint(&self) -> Condition {
        Condition { role: Role::Hint, ..self.clone() }
    }

    pub fn copy(&self) -> Condition {
        Condition { role: Role::Copy, ..self.clone() }
    }

    pub fn is_original(&self) -> bool {
        self.role == Role::Original
    }

    pub fn is_copy(&self) -> bool {
        self.role == Role::Copy
    }

    pub fn is_hint(&self) -> bool {
        self.role == Role::Hint
    }

    /// What moves in place of a condition that can fail. The subqueries of a copy run twice, so
    /// nested ones would double the work with each level.
    fn pushed_down(&self) -> Condition {
        let has_nested_runs = self.expr.any(&|part| {
            let mut found = false;
            if let ExprKind::Subquery(subquery) = &part.kind
                && !subquery.runs_once()
            {
                subquery.rel.each_expr(&mut |inner| found |= runs_for_each_row(inner));
            }
            found
        });
        if has_nested_runs { self.hint() } else { self.copy() }
    }

    /// Whether the condition may be checked for more rows than it was written for.
    pub fn may_move(&self) -> bool {
        !self.is_original() || !(self.can_fail || self.is_volatile)
    }

    pub fn uses_any(&self, columns: &BTreeSet<Col>) -> bool {
        self.columns.iter().any(|column| columns.contains(column))
    }

    /// The same condition, with each column of `old` replaced by its counterpart in `new`.
    pub fn renamed(&self, old: &[Col], new: &[Col]) -> Condition {
        let mut expr = Expr::clone(&self.expr);
        let mut open = vec![&mut expr];
        while let Some(expr) = open.pop() {
            if let ExprKind::Column(column) = &mut expr.kind
                && let Some(index) = old.iter().position(|old| old == column)
            {
                *column = new[index];
            }
            open.extend(expr.operands_mut());
        }
        Condition { role: self.role, ..Condition::new(expr) }
    }

    /// The sides of an equality: first one that `is_inner` describes, and then one that `is_outer`
    /// does. Both ask about the columns that a side uses.
    pub fn equality(
        &self,
        is_inner: impl Fn(Col) -> bool,
        is_outer: impl Fn(Col) -> bool,
    ) -> Option<(&Expr, &Expr)> {
        let ExprKind::Compare(Comparison::Equal, sides) = &self.expr.kind else { return None };
        let [left, right] = &**sides;
        let fits = |(inner, outer): &(&Expr, &Expr)| {
            inner.uses(&is_inner)
                && !inner.uses(&is_outer)
                && outer.uses(&is_outer)
                && !outer.uses(&is_inner)
        };
        [(left, right), (right, left)].into_iter().find(fits).filter(|_| !self.is_volatile)
    }

    /// The column, the operator and the constant, if the condition compares the first with the
    /// last. `IN` counts as an equality with its array.
    pub fn comparison(&self) -> Option<(Col, Comparison, &Expr)> {
        let (column, comparison, value) = match &self.expr.kind {
            ExprKind::Compare(comparison, sides) if sides[0].as_column().is_some() => {
                (&sides[0], *comparison, &sides[1])
            }
            ExprKind::Compare(comparison, sides) => (&sides[1], comparison.swapped(), &sides[0]),
            ExprKind::In(pair) => (&pair[0], Comparison::Equal, &pair[1]),
            _ => return None,
        };
        let is_constant = !value.uses(|_| true) && !value.has_subquery() && !self.is_volatile;
        (is_constant && column.data_type.has_order()).then_some((
            column.as_column()?,
            comparison,
            value,
        ))
    }

    /// The operator and the constant, if the condition compares a DATE column with a timestamp.
    pub fn date_bound(&self) -> Option<(Comparison, &Expr)> {
        let ExprKind::Compare(comparison, sides) = &self.expr.kind else { return None };
        let is_date = |side: &Expr| {
            narrower(side)
                .is_some_and(|own| own.as_column().is_some() && own.data_type == Type::Date)
        };
        let both =
            [(&sides[0], *comparison, &sides[1]), (&sides[1], comparison.swapped(), &sides[0])];
        let (_, comparison, value) = both.into_iter().find(|(side, ..)| is_date(side))?;
        let is_constant = !value.uses(|_| true) && !value.has_subquery() && !self.is_volatile;
        is_constant.then_some((comparison, value))
    }

    /// The pattern, if the condition is `column LIKE constant`.
    pub fn pattern(&self) -> Option<&Expr> {
        let ExprKind::Call(function, arguments) = &self.expr.kind else { return None };
        let [column, pattern] = &arguments[..] else { return None };
        let is_constant = !pattern.uses(|_| true) && !pattern.has_subquery() && !self.is_volatile;
        (**function == LIKE && column.as_column().is_some() && is_constant).then_some(pattern)
    }

    /// The column's type, if the condition is `column IS NOT NULL`.
    pub fn not_null(&self) -> Option<&Type> {
        let ExprKind::Not(inner) = &self.expr.kind else { return None };
        let ExprKind::IsNull(column) = &inner.kind else { return None };
        column.as_column().map(|_| &column.data_type)
    }

    /// Whether the condition is never true for a row in which the columns of `is_null` are NULL.
    pub fn rejects_null(&self, is_null: &impl Fn(Col) -> bool) -> bool {
        rejects_null(&self.expr, is_null)
    }
}

/// Whether an expression has a subquery with outer columns.
pub(super) fn runs_for_each_row(expr: &Expr) -> bool {
    expr.any(&|part| matches!(&part.kind, ExprKind::Subquery(query) if !query.outer.is_empty()))
}

fn rejects_null(condition: &Expr, is_null: &impl Fn(Col) -> bool) -> bool {
    match &condition.kind {
        ExprKind::And(all) => all.iter().any(|conjunct| rejects_null(conjunct, is_null)),
        ExprKind::Or(all) => all.iter().all(|branch| rejects_null(branch, is_null)),
        ExprKind::In(pair) => gives_null(&pair[0], is_null),
        ExprKind::Not(inner) if matches!(inner.kind, ExprKind::IsNull(_)) => {
            gives_null(&inner.operands()[0], is_null)
        }
        _ => gives_null(condition, is_null),
    }
}

fn gives_null(expr: &Expr, is_null: &impl Fn(Col) -> bool) -> bool {
    let is_strict = match &expr.kind {
        ExprKind::Column(column) => return is_null(*column),
        ExprKind::Call(function, _) | ExprKind::SafeCall(function, _) => function.is_strict,
        ExprKind::Compare(..) | ExprKind::Not(_) => true,
        _ => false,
    };
    is_strict && expr.operands().iter().any(|operand| gives_null(operand, is_null))
}

/// Divides conditions into those that go below a node, and those that stay above it. `fits` says
/// whether a condition means the same below.
pub(super) fn split(
    conditions: &[Condition],
    fits: impl Fn(&Condition) -> bool,
) -> (Vec<Condition>, Vec<Condition>) {
    let mut below = Vec::new();
    let mut above = Vec::new();
    for condition in conditions {
        if !fits(condition) || condition.is_volatile {
            above.push(condition.clone());
        } else if condition.may_move() {
            below.push(condition.clone());
        } else {
            below.push(condition.pushed_down());
            above.push(condition.clone());
        }
    }
    (below, above)
}

/// Like [`split`], for a node that removes no rows. If all conditions pass it, each keeps its
/// guards, and none needs a copy.
pub(super) fn split_at_projection(
    conditions: &[Condition],
    fits: impl Fn(&Condition) -> bool,
) -> (Vec<Condition>, Vec<Condition>) {
    if conditions.iter().all(|condition| fits(condition) && !condition.is_volatile) {
        (conditions.to_vec(), Vec::new())
    } else {
        split(conditions, fits)
    }
}

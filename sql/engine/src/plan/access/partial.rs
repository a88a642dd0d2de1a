//! Decides whether a partial index has all rows that a scan wants (K10).

use crate::plan::Planner;
use crate::plan::condition::Condition;
use crate::plan::selectivity::{column_test, is_tested};
use crate::plants;
use crate::sample::Test;
use crate::tree::{Col, Expr, ExprKind, Predicate};
use proto::plant::has_fault;
use scalar::Volatility;
use scalar::functions::casts::READ;
use scalar::order::Comparison;

impl Planner {
    /// Whether each row that meets the conditions meets the predicate.
    pub(super) fn implies(&mut self, conditions: &[Condition], predicate: &Predicate) -> bool {
        has_fault(plants::PREDICATE_IGNORED)
            || predicate.conjuncts.iter().all(|conjunct| {
                let mut stable = conditions.iter().filter(|condition| !condition.is_volatile);
                stable.clone().any(|condition| repeats(condition, conjunct))
                    || stable.any(|condition| self.value_meets(&condition.expr, conjunct))
            })
    }

    /// Whether a condition gives a column one value, and that meets a comparison of the column.
    ///
    /// `state = $1` implies `state IN ('new', 'open')` in the runs in which `$1` is one of those.
    fn value_meets(&mut self, condition: &Expr, conjunct: &Expr) -> bool {
        let Some((column, Test::Compare(Comparison::Equal), value)) = column_test(condition) else {
            return false;
        };
        let mut conjunct = conjunct.clone();
        is_fixed(value)
            && is_tested(&conjunct)
            && conjunct.uses(|used| used == column)
            && substitute(&mut conjunct, column, value)
            && self.known.holds(&conjunct)
    }
}

/// Whether a condition says the same as a conjunct, or rejects the NULL that the conjunct rejects.
fn repeats(condition: &Condition, conjunct: &Expr) -> bool {
    match (&condition.expr.kind, &conjunct.kind) {
        _ if condition.expr.is_like(conjunct) => true,
        (ExprKind::Compare(own, sides), ExprKind::Compare(comparison, others)) => {
            own.swapped() == *comparison
                && sides[0].is_like(&others[1])
                && sides[1].is_like(&others[0])
        }
        (_, ExprKind::Not(inner)) if let ExprKind::IsNull(operand) = &inner.kind => {
            operand.as_column().is_some_and(|column| condition.rejects_null(&|used| used == column))
        }
        _ => false,
    }
}

/// Whether a value is the same whenever a run computes it.
fn is_fixed(value: &Expr) -> bool {
    !value.any(&|part| match part.kind {
        ExprKind::Call(function, _) | ExprKind::SafeCall(function, _) => {
            function.volatility != Volatility::Immutable && *function != READ
        }
        _ => false,
    })
}

/// Replaces a column by a value. Returns `false` if it meets another column, another type, or a
/// function, which could tell equal values apart.
fn substitute(expr: &mut Expr, column: Col, value: &Expr) -> bool {
    match expr.kind {
        ExprKind::Column(own) => {
            let fits = own == column && expr.data_type == value.data_type;
            *expr = value.clone();
            fits
        }
        ExprKind::Call(..) | ExprKind::SafeCall(..) => !expr.uses(|_| true),
        _ => expr.operands_mut().iter_mut().all(|operand| substitute(operand, column, value)),
    }
}

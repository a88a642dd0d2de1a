//! Decides whether a partial index has all rows that a scan wants (K10).

use crate::plan::Planner;
use crate::plan::condition::Condition;
use crate::plan::selectivity::{column_test, is_tested};
use crate::plants;
use crate::sample::Test;
use crate::tree::{Col, Expr, ExprKind, Predicate};
use proto::plant::has_fault;
use scalar::functions::casts::READ;
use scalar::functions::operators::ARRAY;
use scalar::order::Comparison;
use scalar::{Datum, Volatility};

/// A longer list implies only itself.
const LIST_MAX: usize = 16;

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

    /// Whether a conjunct holds for all values that a condition leaves to its column.
    ///
    /// `state = $1` implies `state IN ('new', 'open')` in the runs in which `$1` is one of those.
    fn value_meets(&mut self, condition: &Expr, conjunct: &Expr) -> bool {
        let Some((column, values)) = deciding_values(condition, conjunct) else { return false };
        let mut meets = |value: &Expr| {
            let mut conjunct = conjunct.clone();
            is_fixed(value)
                && substitute(&mut conjunct, column, value)
                && self.known.holds(&conjunct)
        };
        is_tested(conjunct) && conjunct.uses(|used| used == column) && values.iter().all(&mut meets)
    }
}

/// The column of a condition, and the values for which a conjunct must hold: those of an equality or
/// a short list, or a bound in the conjunct's own direction.
fn deciding_values(condition: &Expr, conjunct: &Expr) -> Option<(Col, Vec<Expr>)> {
    let (column, test, value) = column_test(condition)?;
    let is_upper = |test: Test| match test {
        Test::Compare(Comparison::Less | Comparison::LessOrEqual) => Some(true),
        Test::Compare(Comparison::Greater | Comparison::GreaterOrEqual) => Some(false),
        _ => None,
    };
    let values = match (test, &value.kind) {
        (Test::In, ExprKind::Call(function, all)) if **function == ARRAY => all.to_vec(),
        (Test::In, ExprKind::Literal(Datum::Array(all))) => {
            let element = value.data_type.element()?;
            all.iter()
                .take(LIST_MAX + 1)
                .map(|one| Expr::literal(one.clone(), element.clone()))
                .collect()
        }
        (Test::Compare(Comparison::Equal), _) => vec![value.clone()],
        // Of a row, `column_test` gives only the first field.
        _ if condition.operands().iter().chain(conjunct.operands()).any(is_call) => return None,
        _ if is_upper(test)? == is_upper(column_test(conjunct)?.1)? => vec![value.clone()],
        _ => return None,
    };
    Some((column, values)).filter(|(_, values)| values.len() <= LIST_MAX)
}

fn is_call(expr: &Expr) -> bool {
    matches!(expr.kind, ExprKind::Call(..)) && expr.uses(|_| true)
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
            let fits =
                own == column && expr.data_type.represented() == value.data_type.represented();
            *expr = value.clone();
            fits
        }
        ExprKind::Call(..) | ExprKind::SafeCall(..) => !expr.uses(|_| true),
        _ => expr.operands_mut().iter_mut().all(|operand| substitute(operand, column, value)),
    }
}

//! The first rows of each partition, without reading the others (O16).
//!
//! `ROW_NUMBER() OVER (PARTITION BY p.author ORDER BY p.created) <= 3` over a join of `users` and
//! `posts` needs three posts for each user. So `posts` gets that order and a limit, and is read for
//! each row of the other tables. The window then numbers the rows that are left.

use super::condition::Condition;
use crate::plants;
use crate::tree::{Col, Expr, ExprKind, JoinHints, JoinKind, Rel, Window, WindowFunction};
use proto::plant::has_fault;
use scalar::order::Comparison::{Equal, Greater, Less, LessOrEqual};
use scalar::{Datum, Type};

/// Returns an input for the window that has at least the rows that can meet the conditions.
pub(super) fn shortened(input: &Rel, window: &Window, conditions: &[Condition]) -> Option<Rel> {
    let [(number, call)] = &window.calls[..] else { return None };
    if call.function != WindowFunction::RowNumber || window.partition.is_empty() {
        return None;
    }
    limited(input, window, conditions.iter().find_map(|condition| bound(&condition.expr, *number))?)
}

/// A number of rows beyond which the condition is never true.
fn bound(condition: &Expr, number: Col) -> Option<Expr> {
    let ExprKind::Compare(Less | LessOrEqual | Equal, sides) = &condition.kind else { return None };
    let [left, most] = &**sides;
    let is_known = matches!(most.kind, ExprKind::Literal(_) | ExprKind::Parameter(_));
    (left.as_column() == Some(number) && is_known).then(|| {
        if matches!(most.kind, ExprKind::Literal(Datum::Int64(0..))) {
            return most.clone();
        }
        let zero = Expr::literal(0, Type::Int64);
        let is_positive = Expr::compare(Greater, most.clone(), zero.clone());
        Expr { kind: ExprKind::Case(vec![is_positive, most.clone(), zero]), data_type: Type::Int64 }
    })
}

fn limited(rel: &Rel, window: &Window, limit: Expr) -> Option<Rel> {
    if let Rel::Map { input, columns } = rel {
        return Some(limited(input, window, limit)?.map(columns.clone()));
    }
    let mut inputs = Vec::new();
    let mut conditions = Vec::new();
    flatten(rel, &mut inputs, &mut conditions);
    if !conditions.iter().all(Condition::may_move) {
        return None;
    }
    let is_ranked = |input: &&Rel| {
        let columns = input.columns();
        matches!(input, Rel::Scan(_))
            && window.order.iter().all(|key| columns.contains(&key.column))
    };
    let ranked = inputs.remove(inputs.iter().position(is_ranked)?);
    let ranked_columns = ranked.columns();
    if inputs
        .iter()
        .any(|input| input.outer_columns().iter().any(|column| ranked_columns.contains(column)))
    {
        return None;
    }
    let others = inputs.into_iter().cloned().reduce(Rel::cross_join)?;
    let (inside, outside): (Vec<_>, Vec<_>) =
        conditions.into_iter().partition(|condition| condition.uses_any(&ranked_columns));
    // The partners of one row must all lie in one partition.
    let known = others.columns();
    let fixes = |condition: &Condition, key: Col| {
        let sides = condition
            .equality(|column| ranked_columns.contains(&column), |column| known.contains(&column));
        sides.is_some_and(|(side, _)| side.as_column() == Some(key))
    };
    let is_fixed =
        |key: &Col| known.contains(key) || inside.iter().any(|condition| fixes(condition, *key));
    if !window.partition.iter().all(is_fixed) && !has_fault(plants::WRONG_RANKS) {
        return None;
    }
    let exprs =
        |all: &[Condition]| all.iter().map(|condition| Expr::clone(&condition.expr)).collect();
    let input = Box::new(ranked.clone().filter(exprs(&inside)));
    let first = Rel::Order { input, keys: window.order.clone(), offset: None, limit: Some(limit) };
    Some(others.cross_join(first).filter(exprs(&outside)))
}

/// Collects the inputs and the conditions of inner joins, in their written order.
fn flatten<'r>(rel: &'r Rel, inputs: &mut Vec<&'r Rel>, conditions: &mut Vec<Condition>) {
    let written = match rel {
        // A filter without conditions is the fence of a view.
        Rel::Filter { input, conditions: written } if !written.is_empty() => {
            flatten(input, inputs, conditions);
            written
        }
        Rel::Join(join) if join.kind == JoinKind::Inner && join.hints == JoinHints::default() => {
            flatten(&join.left, inputs, conditions);
            flatten(&join.right, inputs, conditions);
            &join.on
        }
        _ => return inputs.push(rel),
    };
    conditions.extend(written.iter().cloned().map(Condition::new));
}

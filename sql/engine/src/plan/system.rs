//! Plans the read of a system table. A name or an OID in a condition becomes its key (Z15).

use super::Planner;
use super::condition::Condition;
use super::estimate::Estimate;
use super::node::{Node, Operator, Sorted};
use crate::tree::{Col, Expr, ExprKind};
use scalar::order::Comparison;
use scalar::postgres::casts::RELABEL;
use std::sync::Arc;
use tables::Result;

/// The number of rows that a system table is taken for.
const ROWS: usize = 1_000;
/// The rows for one key, and the cost of building them.
const KEYED_ROWS: f64 = 4.0;
const KEYED_COST: f64 = 20.0;

/// A condition that gives a value, or an array of values, for one of the `keys`.
pub(super) fn key_among<'c>(
    conditions: &'c [Condition],
    columns: &[Col],
    keys: &[Col],
) -> Option<(Col, &'c Expr)> {
    let fixed = |own: &Expr, value: &'c Expr| {
        let own = match &own.kind {
            ExprKind::Call(function, operand) if **function == RELABEL => &operand[0],
            _ => own,
        };
        let is_known = !value.uses(|used| columns.contains(&used)) && !value.is_volatile();
        Some((own.as_column().filter(|own| is_known && keys.contains(own))?, value))
    };
    let found = conditions.iter().filter_map(|condition| match &condition.expr.kind {
        ExprKind::Compare(Comparison::Equal, sides) => {
            fixed(&sides[0], &sides[1]).or_else(|| fixed(&sides[1], &sides[0]))
        }
        ExprKind::In(pair) => fixed(&pair[0], &pair[1]),
        _ => None,
    });
    // An outer row's value is the most selective one.
    found.min_by_key(|(_, value)| !value.uses(|_| true))
}

impl Planner {
    pub(super) fn system(
        &mut self,
        (name, index): (&str, usize),
        (all, keys): (&[Col], &[Col]),
        conditions: &[Condition],
    ) -> Result<Arc<Node>> {
        let (positions, columns) = self.needed_among(all);
        let name = name.to_owned();
        let Some((column, value)) = key_among(conditions, all, keys) else {
            let whole =
                self.source(Operator::System { name, index, positions, key: None }, columns, ROWS);
            return self.filter(whole, conditions);
        };
        let count =
            if value.data_type.element().is_some() { self.elements(value)?.rows } else { 1.0 };
        let estimate = Estimate {
            total: count * KEYED_COST,
            is_keyed: value.uses(|_| true),
            ..Estimate::in_memory(count * KEYED_ROWS)
        };
        let position = all.iter().position(|own| *own == column).unwrap_or_default();
        let key = self.compile_keys(vec![value], &[])?.pop().map(|value| (position, value));
        let operator = Operator::System { name, index, positions, key };
        let found = self.node(operator, columns, Sorted::default(), estimate);
        self.filter_estimated(found, conditions, estimate)
    }
}

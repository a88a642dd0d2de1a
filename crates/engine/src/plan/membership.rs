//! `IN` with a subquery that scans a whole table. For a few rows, lookups answer it (O13).
//!
//! | written | checked instead |
//! |---|---|
//! | `x IN (SELECT a FROM t)` | `EXISTS (… WHERE a = x)` |
//! | `x NOT IN (SELECT a FROM t)` | no row has `a = x` or `a IS NULL`; and `x` is not NULL, or `t` is empty |
//!
//! Both sides are true for the same rows. They can differ between false and NULL, so only a whole
//! condition is replaced.

use super::condition::Condition;
use super::{Planner, Rule};
use crate::plant::{Fault, planted};
use crate::tree::{Expr, ExprKind, Subquery, SubqueryKind};
use scalar::Type;
use scalar::order::Comparison;
use std::sync::Arc;
use tables::internal::Result;

impl Planner {
    /// Returns the conditions with lookups in place of `IN`, or `None` if none changes.
    pub(super) fn with_lookups(
        &mut self,
        conditions: &[Condition],
    ) -> Result<Option<Vec<Condition>>> {
        let mut all: Option<Vec<Condition>> = None;
        for (index, condition) in conditions.iter().enumerate() {
            if let Some(lookup) = self.as_lookup(condition)? {
                all.get_or_insert_with(|| conditions.to_vec())[index] = lookup;
            }
        }
        Ok(all)
    }

    fn as_lookup(&mut self, condition: &Condition) -> Result<Option<Condition>> {
        let (test, is_negated) = match &condition.expr.kind {
            ExprKind::Not(inner) => (&**inner, true),
            _ => (&*condition.expr, false),
        };
        let ExprKind::In(pair) = &test.kind else { return Ok(None) };
        let [value, array @ Expr { kind: ExprKind::Subquery(subquery), .. }] = &**pair else {
            return Ok(None);
        };
        let is_plain = condition.may_move() && !condition.is_hint && subquery.outer.is_empty();
        if !is_plain || !self.has(Rule::InAsLookup) || matches!(value.of, Type::Struct(_)) {
            return Ok(None);
        }
        let address = Arc::as_ptr(subquery).addr();
        if let Some(known) = self.rewritten.get(&address) {
            return Ok(known.clone());
        }
        let mut lookup = None;
        if value.as_column().is_some() && self.elements(array)?.whole_scans > 0 {
            lookup = self.lookup(value, subquery, is_negated)?.map(Condition::new);
        }
        self.rewritten.insert(address, lookup.clone());
        Ok(lookup)
    }

    /// Returns `None` unless a key finds the rows that equal the value.
    fn lookup(&mut self, value: &Expr, of: &Subquery, is_negated: bool) -> Result<Option<Expr>> {
        let SubqueryKind::Array(column) = of.kind else { return Ok(None) };
        let element = Expr::column(column, value.of.clone());
        let exists = |conditions: Vec<Expr>| {
            Expr::subquery(SubqueryKind::Exists, of.rel.clone().filter(conditions), Type::Bool)
        };
        let found = exists(vec![Expr::compare(Comparison::Equal, element.clone(), value.clone())]);
        let each = self.elements(&found)?;
        if !each.is_keyed || each.open_scans > 0 {
            return Ok(None);
        }
        if !is_negated {
            return Ok(Some(found));
        }
        if planted(Fault::InAsLookup) {
            return Ok(Some(found.negated()));
        }
        let is_decided = Expr::or([value.clone().is_null().negated(), exists(vec![]).negated()]);
        let has_null = exists(vec![element.is_null()]);
        Ok(Some(Expr::and([found.negated(), has_null.negated(), is_decided])))
    }
}

//! Chooses the form of `IN` and `EXISTS`. Lookups answer them for a few rows, and a set of all keys
//! for many (O12, O13).
//!
//! | written | checked instead |
//! |---|---|
//! | `x IN (SELECT a FROM t)` | `EXISTS (… WHERE a = x)` |
//! | `x NOT IN (SELECT a FROM t)` | no row has `a = x` or `a IS NULL`; and `x` is not NULL, or `t` is empty |
//! | `[NOT] EXISTS (… WHERE a = x)` | `[NOT] COALESCE(x IN (SELECT a FROM t), FALSE)` |
//!
//! Both sides are true for the same rows. They can differ between false and NULL, so only a whole
//! condition is replaced.

use super::condition::Condition;
use super::derive::{Uncorrelated, uncorrelated};
use super::estimate::Estimate;
use super::{Planner, Rule};
use crate::plants;
use crate::tree::{Col, Expr, ExprKind, Subquery, SubqueryKind};
use proto::plant::has_fault;
use scalar::Type;
use scalar::order::Comparison;
use std::sync::Arc;
use tables::Result;

impl Planner {
    /// Returns each condition in its cheapest form, if about `rows` rows reach its subqueries.
    pub(super) fn cheapest_forms(
        &mut self,
        conditions: &[Condition],
        rows: f64,
    ) -> Result<Vec<Condition>> {
        let mut all = conditions.to_vec();
        for condition in &mut all {
            let alternative = match self.as_lookup(condition)? {
                None => self.as_set(condition),
                lookup => lookup,
            };
            let mut cost = |form: &Condition| {
                self.cost_of(&form.expr, rows).map(|estimate| estimate.total + estimate.shared)
            };
            if let Some(alternative) = alternative
                && cost(&alternative)? < cost(condition)?
            {
                *condition = alternative;
            }
        }
        Ok(all)
    }

    /// Estimates a filter. Its subqueries run for the rows that the other
    /// conditions keep.
    pub(super) fn estimate_filter(
        &mut self,
        input: Estimate,
        conditions: &[Condition],
        is_local: &dyn Fn(Col) -> bool,
    ) -> Result<Estimate> {
        let mut checked =
            Estimate { rows: input.rows * self.selectivity(conditions, is_local)?, ..input };
        let mut reaching = None;
        for condition in conditions
            .iter()
            .filter(|condition| condition.expr.has_subquery() && !condition.is_hint())
        {
            let share = match reaching {
                Some(share) => share,
                None => {
                    *reaching.insert(self.selectivity(&without_subqueries(conditions), is_local)?)
                }
            };
            checked = checked.with(self.cost_of(&condition.expr, input.rows * share)?);
        }
        Ok(checked)
    }

    /// The cost of the subqueries in an expression, if it is computed for `rows` rows.
    pub(super) fn cost_of(&mut self, expr: &Expr, rows: f64) -> Result<Estimate> {
        let mut cost = Estimate::default();
        let mut open = vec![expr];
        while let Some(expr) = open.pop() {
            open.extend(expr.operands());
            let ExprKind::Subquery(subquery) = &expr.kind else { continue };
            let each = self.elements(expr)?;
            cost.shared += each.shared;
            if subquery.outer.is_empty() {
                cost.shared += each.held(true).total;
            } else {
                cost.total += each.repeated(rows);
            }
        }
        Ok(cost)
    }

    fn as_set(&mut self, condition: &Condition) -> Option<Condition> {
        let (test, is_negated) = without_not(&condition.expr);
        let ExprKind::Subquery(exists) = &test.kind else { return None };
        if exists.kind != SubqueryKind::Exists || !condition.may_move() || !condition.is_original()
        {
            return None;
        }
        let known = self.sets.entry(Arc::as_ptr(exists).addr());
        let found = known.or_insert_with(|| set_of(exists)).clone()?;
        if !is_negated {
            return Some(Condition::new(found));
        }
        if has_fault(plants::WRONG_STATISTICS) {
            return Some(Condition::new(found.negated()));
        }
        let kind = ExprKind::Coalesce(vec![found, Expr::literal(false, Type::Bool)]);
        Some(Condition::new(Expr { kind, data_type: Type::Bool }.negated()))
    }

    fn as_lookup(&mut self, condition: &Condition) -> Result<Option<Condition>> {
        let (test, is_negated) = without_not(&condition.expr);
        let ExprKind::In(pair) = &test.kind else { return Ok(None) };
        let [value, array @ Expr { kind: ExprKind::Subquery(subquery), .. }] = &**pair else {
            return Ok(None);
        };
        let is_plain =
            condition.is_original() && !condition.is_volatile && subquery.outer.is_empty();
        if !is_plain || !self.has(Rule::InAsLookup) || matches!(value.data_type, Type::Struct(_)) {
            return Ok(None);
        }
        let Some(column) = value.as_column() else { return Ok(None) };
        let key = (Arc::as_ptr(subquery).addr(), column, is_negated);
        if let Some(known) = self.lookups.get(&key) {
            return Ok(known.clone());
        }
        let mut lookup = None;
        if self.elements(array)?.whole_scans > 0 {
            lookup = self.lookup(value, subquery, is_negated)?.map(Condition::new);
        }
        self.lookups.insert(key, lookup.clone());
        Ok(lookup)
    }

    /// Returns `None` unless a key finds the rows that equal the value.
    fn lookup(
        &mut self,
        value: &Expr,
        subquery: &Subquery,
        is_negated: bool,
    ) -> Result<Option<Expr>> {
        let SubqueryKind::Array(column) = subquery.kind else { return Ok(None) };
        let element = Expr::column(column, value.data_type.clone());
        let exists = |conditions: Vec<Expr>| {
            Expr::subquery(
                SubqueryKind::Exists,
                subquery.rel.clone().filter(conditions),
                Type::Bool,
            )
        };
        let found = exists(vec![Expr::compare(Comparison::Equal, element.clone(), value.clone())]);
        let each = self.elements(&found)?;
        if !each.is_keyed || each.open_scans > 0 {
            return Ok(None);
        }
        if !is_negated {
            return Ok(Some(found));
        }
        if has_fault(plants::WRONG_IN_AS_LOOKUP) {
            return Ok(Some(found.negated()));
        }
        let is_decided = Expr::or([value.clone().is_null().negated(), exists(vec![]).negated()]);
        let has_null = exists(vec![element.is_null()]);
        Ok(Some(Expr::and([found.negated(), has_null.negated(), is_decided])))
    }
}

/// Returns `x IN (SELECT a …)` for an `EXISTS` whose only outer column is in `a = x`. A set answers
/// slowly for NaN and for rows with NULL, so floats and rows are left out.
fn set_of(exists: &Subquery) -> Option<Expr> {
    let Uncorrelated { outer, inner, rel, is_exact } = uncorrelated(exists)?;
    let column = inner.as_column().filter(|column| rel.columns().contains(column))?;
    let is_plain = is_exact && inner.data_type.has_order() && !inner.data_type.is_float();
    let is_plain = is_plain && rel.outer_columns().is_empty();
    is_plain.then(|| {
        outer.is_in(Expr::subquery(SubqueryKind::Array(column), rel, inner.data_type.array()))
    })
}

/// The operand of `NOT` or the condition itself, and whether it had `NOT`.
fn without_not(condition: &Expr) -> (&Expr, bool) {
    match &condition.kind {
        ExprKind::Not(inner) => (inner, true),
        _ => (condition, false),
    }
}

pub(super) fn without_subqueries(conditions: &[Condition]) -> Vec<Condition> {
    conditions.iter().filter(|condition| !condition.expr.has_subquery()).cloned().collect()
}

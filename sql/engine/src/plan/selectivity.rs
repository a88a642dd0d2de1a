//! Estimates the share of rows that conditions keep (K5).

use super::Planner;
use super::condition::Condition;
use super::estimate::WITHIN_BOUNDS;
use super::statistics::{is_constant, is_literal};
use crate::sample::Test;
use crate::tree::{Col, Expr, ExprKind};
use scalar::functions::operators::{LIKE, STARTS_WITH, STRUCT};
use scalar::order::Comparison;
use scalar::{Datum, Type};
use std::collections::{BTreeMap, BTreeSet};
use tables::Result;

/// The shares of rows that a condition keeps if no sample tells: one on computed values, such as
/// that of `HAVING`, one with a subquery, and any other.
const SELECTIVITY_COMPUTED: f64 = 0.1;
const SELECTIVITY_SUBQUERY: f64 = 0.5;
const SELECTIVITY: f64 = 0.25;
/// `NOT` keeps at least this share, because that of its operand may be rounded up.
const NEGATED_MIN: f64 = 0.05;
/// A condition with more nodes is not examined.
const CONDITION_SIZE_MAX: usize = 256;

pub(super) static TRUTHS: [Expr; 2] = [
    Expr { kind: ExprKind::Literal(Datum::Bool(false)), data_type: Type::Bool },
    Expr { kind: ExprKind::Literal(Datum::Bool(true)), data_type: Type::Bool },
];

type IsLocal<'l> = &'l dyn Fn(Col) -> bool;

impl Planner {
    /// The share of rows that meet the conditions. The rows have the columns of `is_local`.
    pub(super) fn selectivity(
        &mut self,
        conditions: &[Condition],
        is_local: IsLocal<'_>,
    ) -> Result<f64> {
        // Any other hint repeats what its source says.
        let counts = |condition: &&Condition| {
            let expr = &*condition.expr;
            !condition.is_hint()
                || matches!(expr.kind, ExprKind::In(_) | ExprKind::Compare(..))
                || is_tested(expr)
        };
        let exprs = conditions.iter().filter(counts).map(|condition| &*condition.expr);
        self.share_of(&Vec::from_iter(exprs), is_local)
    }

    /// Like [`selectivity`](Self::selectivity), for the operands of an `AND`.
    pub(super) fn share_of(&mut self, conjuncts: &[&Expr], is_local: IsLocal<'_>) -> Result<f64> {
        let mut open = Vec::from_iter(conjuncts.iter().copied().filter(|expr| expr.uses(is_local)));
        let mut share = self.take_evaluated(&mut open);
        // No tests mean that a column equals a value from elsewhere.
        let mut tested: BTreeMap<Col, Vec<(Test, &Expr)>> = BTreeMap::new();
        for expr in open {
            let is_stored = |column: &Col| self.known.scan_of(*column).is_some();
            if let Some((column, test, value)) = column_test(expr).filter(|(of, ..)| is_stored(of))
            {
                tested.entry(column).or_default().push((test, value));
            } else if let Some(column) = fixed_column(expr, is_local).filter(is_stored) {
                tested.entry(column).or_default();
            } else {
                share *= self.other_share(expr, is_local)?;
            }
        }
        let mut equal = Vec::new();
        for (column, tests) in tested {
            let own = self.tested_share(column, &tests)?;
            if tests.is_empty()
                || tests.iter().any(|(test, _)| *test == Test::Compare(Comparison::Equal))
            {
                equal.push((column, own));
            } else {
                share *= own;
            }
        }
        Ok(share * self.joint_share(&equal))
    }

    /// Removes the conditions that a sample can answer together, and returns their share.
    fn take_evaluated(&mut self, open: &mut Vec<&Expr>) -> f64 {
        let mut scans: BTreeMap<Col, Vec<&Expr>> = BTreeMap::new();
        for expr in open.iter().copied() {
            self.evaluable(expr)
                .into_iter()
                .for_each(|scan| scans.entry(scan).or_default().push(expr));
        }
        let mut share = 1.0;
        for (scan, together) in scans.into_iter().filter(|(_, together)| together.len() > 1) {
            if let Some(own) = self.known.evaluated(scan, &together) {
                share *= own;
                open.retain(|expr| self.evaluable(expr) != Some(scan));
            }
        }
        share
    }

    /// The scan on whose sample a condition can be evaluated.
    fn evaluable(&self, condition: &Expr) -> Option<Col> {
        let is_plain = self.known.has_samples()
            && is_literal(condition)
            && condition.size() <= CONDITION_SIZE_MAX;
        let mut scans = Vec::new();
        is_plain
            .then(|| condition.each_column(&mut |column| scans.push(self.known.scan_of(column))))?;
        scans.dedup();
        scans.pop().flatten().filter(|_| scans.is_empty())
    }

    fn tested_share(&mut self, column: Col, tests: &[(Test, &Expr)]) -> Result<f64> {
        if !tests.is_empty()
            && let Some(share) = self.known.share(column, tests)
        {
            return Ok(share);
        }
        let each = self.known.distinct([column]).map_or(SELECTIVITY, f64::recip);
        let (mut share, mut bounds) = (if tests.is_empty() { each } else { 1.0 }, 0);
        for (test, value) in tests {
            match test {
                Test::In if self.known.has_samples() => {
                    share = share.min(each * self.elements(value)?.rows)
                }
                Test::Compare(Comparison::Equal) | Test::In => share = share.min(each),
                Test::IsNull if **value == TRUTHS[1] => share = share.min(SELECTIVITY),
                Test::Compare(Comparison::NotEqual) | Test::IsNull => {}
                Test::Compare(_) => bounds += 1,
                Test::Prefix => bounds = 2,
            }
        }
        Ok(share.min(WITHIN_BOUNDS[bounds.min(2)]))
    }

    /// The share of rows in which several columns have given values. Columns that depend on each other
    /// have fewer combinations than their values allow.
    fn joint_share(&mut self, equal: &[(Col, f64)]) -> f64 {
        let independent: f64 = equal.iter().map(|(_, share)| share).product();
        if equal.len() < 2 {
            return independent;
        }
        let columns = || equal.iter().map(|(column, _)| *column);
        let possible: Option<f64> = columns().map(|column| self.known.distinct([column])).product();
        let factor = possible
            .zip(self.known.distinct(columns()))
            .map_or(1.0, |(possible, found)| possible / found);
        equal.iter().map(|(_, share)| *share).fold(independent * factor.max(1.0), f64::min)
    }

    /// The share of a condition that is no test of one column.
    fn other_share(&mut self, condition: &Expr, is_local: IsLocal<'_>) -> Result<f64> {
        if let Some(scan) = self.evaluable(condition)
            && let Some(share) = self.known.evaluated(scan, &[condition])
        {
            return Ok(share);
        }
        // What a condition on several tables implies for each of them has counted already (O5).
        let mut scans = BTreeSet::new();
        condition.each_column(&mut |column| _ = scans.insert(self.known.scan_of(column)));
        let is_open = self.known.has_samples() && scans.len() == 1 && is_tested(condition);
        Ok(match &condition.kind {
            ExprKind::And(all) if is_open => self.share_of(&Vec::from_iter(all), is_local)?,
            ExprKind::Or(all) if is_open => {
                let shares = all.iter().map(|branch| self.share_of(&[branch], is_local));
                shares.sum::<Result<f64>>()?.min(1.0)
            }
            ExprKind::Not(inner) if is_open => {
                (1.0 - self.share_of(&[inner], is_local)?).max(NEGATED_MIN)
            }
            ExprKind::In(pair) if let Some(values) = self.known.distinct_of(&[&pair[0]]) => {
                (self.elements(&pair[1])?.rows / values).min(1.0)
            }
            _ if condition.has_subquery() => SELECTIVITY_SUBQUERY,
            _ if !condition.uses(|column| self.known.scan_of(column).is_some()) => {
                SELECTIVITY_COMPUTED
            }
            _ => SELECTIVITY,
        })
    }
}

/// Whether a condition consists of tests of columns against constants.
pub(super) fn is_tested(condition: &Expr) -> bool {
    fn has_only_tests(condition: &Expr) -> bool {
        let is_logic =
            matches!(condition.kind, ExprKind::And(_) | ExprKind::Or(_) | ExprKind::Not(_));
        column_test(condition).is_some()
            || is_logic && condition.operands().iter().all(has_only_tests)
    }
    condition.size() <= CONDITION_SIZE_MAX && has_only_tests(condition)
}

/// The column that a condition tests, and the constant. Of a row, the first field counts.
pub(super) fn column_test(condition: &Expr) -> Option<(Col, Test, &Expr)> {
    let (column, test, value) = match &condition.kind {
        ExprKind::Compare(comparison, sides) => {
            let [left, right] = sides.each_ref().map(|side| match &side.kind {
                ExprKind::Call(function, fields)
                    if **function == STRUCT && is_order(*comparison) =>
                {
                    fields.first().unwrap_or(side)
                }
                _ => side,
            });
            match left.as_column() {
                Some(_) => (left, Test::Compare(*comparison), right),
                None => (right, Test::Compare(comparison.swapped()), left),
            }
        }
        ExprKind::In(pair) => (&pair[0], Test::In, &pair[1]),
        ExprKind::IsNull(column) => (&**column, Test::IsNull, &TRUTHS[1]),
        ExprKind::Not(inner) => match &inner.kind {
            ExprKind::IsNull(column) => (&**column, Test::IsNull, &TRUTHS[0]),
            _ => (&**inner, Test::Compare(Comparison::Equal), &TRUTHS[0]),
        },
        ExprKind::Call(function, pair) if [&LIKE, &STARTS_WITH].contains(function) => {
            let is_open = matches!(&pair.get(1)?.kind, ExprKind::Literal(text) if matches!(text.bytes(), Ok([b'%' | b'_', ..])));
            (pair.first().filter(|_| !is_open)?, Test::Prefix, pair.get(1)?)
        }
        _ => (condition, Test::Compare(Comparison::Equal), &TRUTHS[1]),
    };
    (value.size() <= CONDITION_SIZE_MAX && is_constant(value)).then_some((
        column.as_column()?,
        test,
        value,
    ))
}

fn is_order(comparison: Comparison) -> bool {
    !matches!(comparison, Comparison::Equal | Comparison::NotEqual)
}

/// The column of the rows that a condition sets equal to a value from elsewhere.
fn fixed_column(condition: &Expr, is_local: IsLocal<'_>) -> Option<Col> {
    let ExprKind::Compare(Comparison::Equal, sides) = &condition.kind else { return None };
    let pairs = [(&sides[0], &sides[1]), (&sides[1], &sides[0])];
    pairs.into_iter().find_map(|(key, value)| key.as_column().filter(|_| !value.uses(is_local)))
}

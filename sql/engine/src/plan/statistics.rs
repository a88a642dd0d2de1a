//! Estimates from samples: the share of rows that conditions keep, and the number of different
//! values in columns (O20).

use super::condition::Condition;
use super::{Plan, Planner, Rule, Settings};
use crate::tree::{Col, Expr, ExprKind, Rel, Scan, Tree};
use crate::{Inputs, Sample};
use scalar::order::Comparison;
use scalar::{Type, Volatility};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use tables::Result;
use tables::Value;

/// The shares of rows that a condition keeps if no sample tells: one on computed values, such as
/// that of `HAVING`, one with a subquery, and any other.
const SELECTIVITY_COMPUTED: f64 = 0.1;
const SELECTIVITY_SUBQUERY: f64 = 0.5;
const SELECTIVITY: f64 = 0.25;
/// The most conditions of a statement that are evaluated on samples, and the most nodes of each.
const EVALUATIONS_MAX: usize = 64;
const CONDITION_SIZE_MAX: usize = 256;

/// What the planner may know about the tables of a statement. The default is nothing (O19).
#[derive(Clone, Debug, Default)]
pub struct Statistics {
    /// The samples by the ids of their tables.
    pub samples: BTreeMap<u32, Arc<Sample>>,
    /// Whether the cheapest plan wins, even if it scans more tables than another. This is only for
    /// long queries at a snapshot (O21).
    pub are_trusted: bool,
}

/// The statistics, and what the planner has derived from them.
#[derive(Default)]
pub(super) struct Knowledge {
    pub statistics: Statistics,
    origins: BTreeMap<Col, Origin>,
    /// For each evaluated condition, whether each sampled row meets it.
    evaluated: Vec<(Expr, Option<Matches>)>,
}

type Matches = Rc<[bool]>;

/// The stored column from which a column of the statement comes.
#[derive(Clone)]
struct Origin {
    /// The first column of the scan, which identifies it.
    scan: Col,
    sample: Arc<Sample>,
    column: (u32, tables::Type),
}

impl Knowledge {
    pub fn new(statistics: Statistics) -> Knowledge {
        Knowledge { statistics, ..Knowledge::default() }
    }

    pub fn sample(&self, scan: &Scan) -> Option<&Arc<Sample>> {
        self.statistics.samples.get(&scan.table.id())
    }

    /// Records where the columns of a scan come from.
    pub fn add_scan(&mut self, scan: &Scan) {
        let Some(sample) = self.sample(scan).cloned() else { return };
        for scanned in &scan.columns {
            let stored = &scan.table.columns()[scanned.position];
            let (scan, column) = (scan.columns[0].column, (stored.id, stored.data_type));
            self.origins.insert(scanned.column, Origin { scan, sample: sample.clone(), column });
        }
    }

    /// Records that a column is computed. A copy keeps its origin.
    pub fn add_computed(&mut self, column: Col, value: &Expr) {
        if let Some(origin) = value.as_column().and_then(|source| self.origins.get(&source)) {
            self.origins.insert(column, origin.clone());
        }
    }

    /// The number of different values that stored columns have together, in their whole tables.
    pub fn distinct(&self, columns: impl IntoIterator<Item = Col>) -> Option<f64> {
        let mut scans: BTreeMap<Col, (&Sample, BTreeMap<u32, tables::Type>)> = BTreeMap::new();
        for column in columns {
            let Origin { scan, sample, column } = self.origins.get(&column)?;
            scans.entry(*scan).or_insert((sample, BTreeMap::new())).1.extend([*column]);
        }
        scans.into_values().map(|(sample, all)| sample.distinct(&Vec::from_iter(all))).product()
    }

    /// Like [`distinct`](Self::distinct), for expressions that may be anything.
    pub fn distinct_of(&self, exprs: &[&Expr]) -> Option<f64> {
        self.distinct(exprs.iter().map(|expr| expr.as_column()).collect::<Option<Vec<Col>>>()?)
    }

    /// The number of sampled rows that meet all conditions, and that of all sampled rows. Returns
    /// `None` unless the conditions can be evaluated on the sample of one scan.
    pub fn matching(&mut self, conditions: &[&Expr]) -> Option<(f64, f64)> {
        let each = conditions
            .iter()
            .map(|condition| self.matches(condition))
            .collect::<Option<Vec<_>>>()?;
        let rows = each.first()?.len();
        let meets = |row: &usize| each.iter().all(|matches| matches.get(*row) == Some(&true));
        Some(((0..rows).filter(meets).count() as f64, rows as f64))
    }

    /// The scan whose columns are the only ones in a condition.
    fn scan_of(&self, condition: &Expr) -> Option<Col> {
        let mut scans = BTreeSet::new();
        condition.each_column(&mut |column| {
            _ = scans.insert(self.origins.get(&column).map(|origin| origin.scan))
        });
        scans.pop_first().flatten().filter(|_| scans.is_empty())
    }

    fn matches(&mut self, condition: &Expr) -> Option<Matches> {
        let is_literal = !condition
            .any(&|expr| matches!(expr.kind, ExprKind::Parameter(_) | ExprKind::Subquery(_)))
            && condition.volatility() == Volatility::Immutable
            && !condition.can_fail()
            && condition.size() <= CONDITION_SIZE_MAX;
        self.scan_of(condition).filter(|_| is_literal)?;
        if let Some((_, known)) = self.evaluated.iter().find(|(expr, _)| expr == condition) {
            return known.clone();
        }
        (self.evaluated.len() < EVALUATIONS_MAX).then_some(())?;
        let matches = self.evaluate(condition).ok().filter(|rows| !rows.is_empty());
        self.evaluated.push((condition.clone(), matches.clone()));
        matches
    }

    fn evaluate(&self, condition: &Expr) -> Result<Matches> {
        let mut columns = BTreeSet::new();
        condition.each_column(&mut |column| _ = columns.insert(column));
        let origins: Vec<&Origin> =
            columns.iter().filter_map(|column| self.origins.get(column)).collect();
        let values = origins.iter().map(|origin| origin.sample.values(origin.column));
        let values = values.collect::<Option<Vec<_>>>().unwrap_or_default();
        let rows = 0..values.first().map_or(0, |values| values.len());
        let given = rows.map(|row| values.iter().map(|values| values[row].clone()).collect());
        let result = Col(u32::MAX);
        let rel = Rel::Given { columns: columns.into_iter().collect() };
        let rel = rel.map(vec![(result, condition.clone())]);
        let tree = Tree { rel, outputs: vec![(result, Type::Bool)], names: Vec::new(), zone: None };
        let plan = Arc::new(Plan::new(tree, Settings::default())?);
        let rows = plan.evaluate(Inputs { given: given.collect(), ..Inputs::default() })?;
        Ok(rows.iter().map(|row| row[..] == [Value::Bool(true)]).collect())
    }
}

impl Planner {
    /// Whether estimates come from samples.
    pub(super) fn is_informed(&self) -> bool {
        !self.known.statistics.samples.is_empty() && self.has(Rule::Statistics)
    }

    /// See [`Statistics::are_trusted`].
    pub(super) fn trusts(&self) -> bool {
        self.is_informed() && self.known.statistics.are_trusted
    }

    /// The share of rows that meet the conditions. The rows have the columns of `is_local`.
    pub(super) fn selectivity(
        &mut self,
        conditions: &[Condition],
        is_local: &dyn Fn(Col) -> bool,
    ) -> Result<f64> {
        let mut share = 1.0;
        let mut literal: BTreeMap<Col, Vec<&Expr>> = BTreeMap::new();
        let mut fixed = Vec::new();
        for condition in conditions.iter().filter(|condition| condition.expr.uses(is_local)) {
            let expr = &*condition.expr;
            let matching = self.known.matching(&[expr]);
            let column = fixed_column(expr, is_local)
                .filter(|column| self.known.origins.contains_key(column));
            match (matching, column, self.known.scan_of(expr)) {
                // A sample says little about a rare value.
                (None | Some((..=1.0, _)), Some(column), _) => fixed.push(column),
                (Some(_), _, Some(scan)) => literal.entry(scan).or_default().push(expr),
                _ => share *= self.guessed_selectivity(condition)?,
            }
        }
        for conditions in literal.values() {
            let mut share_of = |all: &[&Expr]| {
                self.known.matching(all).map_or(SELECTIVITY, |(count, rows)| count.max(0.5) / rows)
            };
            let independent: f64 =
                conditions.iter().map(|condition| share_of(&[condition])).product();
            let together = share_of(conditions);
            let is_rare = self.known.matching(conditions).is_some_and(|(count, _)| count == 0.0);
            share *= if is_rare { together.min(independent) } else { together };
        }
        Ok(share / self.known.distinct(fixed).unwrap_or(1.0))
    }

    /// The share of rows that meet a condition that no sample can answer.
    fn guessed_selectivity(&mut self, condition: &Condition) -> Result<f64> {
        let is_computed =
            !condition.columns.iter().any(|column| self.known.origins.contains_key(column));
        // A condition that cannot move has counted already, as a copy.
        let is_first = condition.may_move();
        Ok(match &condition.expr.kind {
            ExprKind::In(pair)
                if is_first && let Some(values) = self.known.distinct_of(&[&pair[0]]) =>
            {
                (self.elements(&pair[1])?.rows / values).min(1.0)
            }
            _ if condition.is_hint() => 1.0,
            _ if condition.expr.has_subquery() => SELECTIVITY_SUBQUERY,
            _ if is_computed => SELECTIVITY_COMPUTED,
            _ => SELECTIVITY,
        })
    }
}

/// The column of the rows that a condition sets equal to a value from elsewhere.
fn fixed_column(condition: &Expr, is_local: &dyn Fn(Col) -> bool) -> Option<Col> {
    let ExprKind::Compare(Comparison::Equal, sides) = &condition.kind else { return None };
    let pairs = [(&sides[0], &sides[1]), (&sides[1], &sides[0])];
    pairs.into_iter().find_map(|(key, value)| key.as_column().filter(|_| !value.uses(is_local)))
}

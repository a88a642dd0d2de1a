//! Estimates the rows that a candidate reads, and the rows that its filter keeps.

use super::{Candidate, Read};
use crate::plan::Planner;
use crate::plan::condition::Condition;
use crate::plan::estimate::{Estimate, Narrowed, OPEN_LOCK, UNKNOWN_OPEN_LOCK};
use crate::plan::membership::without_subqueries;
use crate::plan::selectivity::{TRUTHS, column_test, is_tested};
use crate::sample::Test;
use crate::tree::{Col, Expr, ExprKind, Scan, ScanColumn};
use proto::request::LockMode;
use scalar::Datum;
use scalar::order::Comparison;
use tables::Result;
use tables::catalog::Path;

/// The share of a table that a sparse index is taken to hold, if no sample tells.
const SPARSE_SHARE: f64 = 0.05;
/// The share of a table that has one prefix of a key, if its sample lacks those columns.
const PREFIX_SHARE: f64 = 0.001;
/// Without a sample, the key of a join is taken for this many times fewer rows than a constant.
const JOIN_KEY_FACTOR: f64 = 100.0;

impl Planner {
    /// Estimates a read, and counts the parts of the key that narrow it. Each predicate comes with
    /// the first part that it restricts.
    pub(super) fn estimate_read(
        &mut self,
        scan: &Scan,
        read: &Read<'_>,
        predicates: &[(usize, &Expr)],
    ) -> Result<(Estimate, usize)> {
        let path = read.access_path.path(&scan.table);
        let key = self.narrowed_key(scan, read)?;
        let parts = key.parts();
        // `IS NOT NULL` counts as no bound, but a sample knows what it omits.
        let omits_null = |(part, predicate): &(usize, &Expr)| {
            *part == key.fixed && matches!(column_test(predicate), Some((_, Test::IsNull, _)))
        };
        let skips_null = self.known.has_samples() && predicates.iter().any(omits_null);
        let narrowing = predicates.iter().filter(|of| of.0 < parts || skips_null && omits_null(of));
        let narrowing: Vec<&Expr> = narrowing.map(|(_, predicate)| *predicate).collect();

        let keyed = predicates.iter().filter(|(part, _)| *part < path.parts().len());
        if self.is_void(scan, keyed.map(|(_, predicate)| *predicate).collect())? {
            return Ok((
                self.estimate_rows(
                    scan,
                    read,
                    Narrowed { spans: 1.0, fixed: 1, bounds: None },
                    1.0,
                ),
                parts,
            ));
        }
        let mut rows = match self.known.rows(scan) {
            Some(all) => self.sampled_rows(scan, (path, key), &narrowing, all)?,
            None if key.fixed > 0 && has_outer_key(read, key.fixed) => {
                (key.guessed_rows() / JOIN_KEY_FACTOR).max(key.spans)
            }
            None => key.guessed_rows(),
        };
        if key.fixed + 1 == path.parts().len() {
            rows = rows.min(key.spans * integers_between(scan, path, &narrowing));
        }
        if key.bounds.is_some() {
            rows *= self.indexed_share(scan, read, if skips_null { key.fixed + 1 } else { parts });
        }
        Ok((self.estimate_rows(scan, read, key, rows.max(1.0)), parts))
    }

    /// Whether no row can meet the predicates of a key. Then it has no spans, whichever part they restrict.
    fn is_void(&mut self, scan: &Scan, mut predicates: Vec<&Expr>) -> Result<bool> {
        let is_local = |column: Col| scan.columns.iter().any(|scanned| scanned.column == column);
        predicates.retain(|predicate| self.known.has_samples() && column_test(predicate).is_some());
        Ok(self.share_of(&predicates, &is_local)? == 0.0)
    }

    /// Estimates a read of so many rows.
    pub(super) fn estimate_rows(
        &mut self,
        scan: &Scan,
        read: &Read<'_>,
        key: Narrowed,
        rows: f64,
    ) -> Estimate {
        let has_locks = self.known.statistics.has_locks
            || scan.lock == LockMode::Exclusive
            || scan.is_for_share;
        let open_lock = if self.known.rows(scan).is_some() { OPEN_LOCK } else { UNKNOWN_OPEN_LOCK };
        let estimate =
            Estimate::of_scan(key, rows, read.has_lookups(), has_locks.then_some(open_lock));
        Estimate { is_keyed: has_outer_key(read, key.parts()), ..estimate }
    }

    /// The share of rows that a sparse index holds. The first `parts` of its key have counted already.
    fn indexed_share(&mut self, scan: &Scan, read: &Read<'_>, parts: usize) -> f64 {
        let Some(index) = read.access_path.index(&scan.table) else { return 1.0 };
        let is_filtered = |scanned: &&ScanColumn| {
            index.required().contains(&scanned.position)
                && !scan.table.columns()[scanned.position].has_no_null()
                && !index.path().parts()[..parts].contains(&scanned.position)
        };
        let shares = scan.columns.iter().filter(is_filtered).map(|scanned| {
            self.known.share(scanned.column, &[(Test::IsNull, &TRUTHS[0])]).unwrap_or(SPARSE_SHARE)
        });
        shares.fold(1.0, f64::min)
    }

    /// Finds how far a read narrows its key.
    ///
    /// For a key `(a, b, c)`, `a IN (1, 2) AND b > 0` has two spans, one fixed part and one bound.
    pub(super) fn narrowed_key(&mut self, scan: &Scan, read: &Read<'_>) -> Result<Narrowed> {
        let parts = read.access_path.path(&scan.table).parts().len();
        let lengths = read.values.iter().map(|value| Ok(self.elements(value)?.rows));
        let lengths = lengths.collect::<Result<Vec<f64>>>()?;
        let Some(restriction) = &read.restriction else {
            return Ok(Narrowed { spans: 1.0, fixed: parts, bounds: None });
        };
        Ok(Narrowed::new((0..parts).map(|part| restriction.narrowing(part, &lengths))))
    }

    /// The rows in the key spans, according to the sample of a table with `all` rows.
    fn sampled_rows(
        &mut self,
        scan: &Scan,
        (path, key): (&Path, Narrowed),
        narrowing: &[&Expr],
        all: f64,
    ) -> Result<f64> {
        if key.bounds.is_none() {
            return Ok(key.spans.min(all));
        }
        let column_at =
            |position: &usize| scan.columns.iter().find(|scanned| scanned.position == *position);
        let is_local = |column: Col| scan.columns.iter().any(|scanned| scanned.column == column);
        let rows = all * self.share_of(narrowing, &is_local)?;
        if key.parts() == 0
            || !narrowing.is_empty() && narrowing.iter().all(|predicate| is_tested(predicate))
        {
            return Ok(rows);
        }
        // The shape of the key says more than a guess about its conditions.
        let fixed = path.parts()[..key.fixed]
            .iter()
            .map(|part| column_at(part).map(|scanned| scanned.column));
        let values =
            fixed.collect::<Option<Vec<Col>>>().and_then(|fixed| self.known.distinct(fixed));
        Ok(rows.min(key.rows(all * values.map_or(PREFIX_SHARE, f64::recip))))
    }

    /// Gives each candidate the rows that pass the filter, and the cost of the filter's subqueries.
    ///
    /// The conditions keep the same rows, whichever path reads them. So the least estimate counts
    /// for all candidates.
    pub(super) fn add_filter_estimate(
        &mut self,
        scan: &Scan,
        columns: &[ScanColumn],
        conditions: &[Condition],
        candidates: &mut [Candidate<'_>],
    ) -> Result<()> {
        let is_local = |column: Col| columns.iter().any(|scanned| scanned.column == column);
        let plain = without_subqueries(conditions);
        let sampled = match self.known.rows(scan) {
            Some(all) => Some((
                all * self.selectivity(conditions, &is_local)?,
                all * self.selectivity(&plain, &is_local)?,
            )),
            None => None,
        };
        let least = |rows: &dyn Fn(&Candidate<'_>) -> f64| {
            candidates.iter().map(rows).fold(f64::INFINITY, f64::min)
        };
        let read = least(&|candidate| candidate.estimate.read);
        let guessed =
            least(&|candidate| candidate.estimate.filtered(candidate.residual_count).rows);
        let (rows, reaching) = sampled.unwrap_or((guessed, read));
        let checked = conditions
            .iter()
            .filter(|condition| condition.expr.has_subquery() && !condition.is_hint());
        for Candidate { estimate, .. } in candidates {
            for condition in checked.clone() {
                *estimate =
                    estimate.with(self.cost_of(&condition.expr, reaching.min(estimate.read))?);
            }
            estimate.rows = rows.min(read);
        }
        Ok(())
    }
}

/// Whether one of the first `parts` of the key takes its value from an outer row, as in
/// `id = p.author`.
fn has_outer_key(read: &Read<'_>, parts: usize) -> bool {
    let mut leading = Vec::new();
    match &read.restriction {
        Some(restriction) => restriction.values_before(parts, &mut leading),
        None => leading.extend(0..read.values.len()),
    }
    leading.iter().any(|value| read.values[*value].uses(|_| true))
}

/// The number of integers between the literal bounds of a key's last part, which may be infinite.
///
/// Each of them gives at most one row, so `id >= 10 AND id <= 19` reads at most ten.
fn integers_between(scan: &Scan, path: &Path, predicates: &[&Expr]) -> f64 {
    let last = scan.columns.iter().find(|scanned| Some(&scanned.position) == path.parts().last());
    let mut low = f64::NEG_INFINITY;
    let mut high = f64::INFINITY;
    for predicate in predicates {
        let ExprKind::Compare(comparison, sides) = &predicate.kind else { continue };
        let [key, Expr { kind: ExprKind::Literal(Datum::Int64(bound)), .. }] = &**sides else {
            continue;
        };
        match comparison {
            _ if last.is_none_or(|last| key.as_column() != Some(last.column)) => {}
            Comparison::Greater | Comparison::GreaterOrEqual => low = low.max(*bound as f64),
            Comparison::Less | Comparison::LessOrEqual => high = high.min(*bound as f64),
            Comparison::Equal | Comparison::NotEqual => {}
        }
    }
    (high - low + 1.0).max(1.0)
}

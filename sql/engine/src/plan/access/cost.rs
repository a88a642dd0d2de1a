//! Estimates the rows that a candidate reads, and the rows that its filter keeps.

use super::{Candidate, Read};
use crate::plan::Planner;
use crate::plan::condition::Condition;
use crate::plan::estimate::{Estimate, Narrowed};
use crate::plan::restriction::Narrowing;
use crate::tree::{Col, Expr, ExprKind, Scan, ScanColumn};
use scalar::Datum;
use scalar::order::Comparison;
use tables::Result;
use tables::catalog::Path;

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
        let narrowing = predicates.iter().filter(|(part, _)| *part < parts);
        let narrowing: Vec<&Expr> = narrowing.map(|(_, predicate)| *predicate).collect();

        let mut rows = self.sampled_rows(scan, path, key, &narrowing).unwrap_or(key.guessed_rows());
        if key.fixed + 1 == path.parts().len() {
            rows = rows.min(key.spans * integers_between(scan, path, &narrowing));
        }
        let mut estimate = Estimate::of_scan(key, rows, read.has_lookups(), self.is_informed());
        estimate.is_keyed = has_outer_key(read, parts);
        Ok((estimate, parts))
    }

    /// Finds how far a read narrows its key.
    ///
    /// For a key `(a, b, c)`, `a IN (1, 2) AND b > 0` has two spans, one fixed part and one bound.
    fn narrowed_key(&mut self, scan: &Scan, read: &Read<'_>) -> Result<Narrowed> {
        let parts = read.access_path.path(&scan.table).parts().len();
        let lengths = read.values.iter().map(|value| Ok(self.elements(value)?.rows));
        let lengths = lengths.collect::<Result<Vec<f64>>>()?;
        let Some(restriction) = &read.restriction else {
            return Ok(Narrowed { spans: 1.0, fixed: parts, bounds: None });
        };
        // A `NULL_FILTERED` index is worth as much as a lower bound: it lacks the rows with NULL.
        let index = read.access_path.index(&scan.table);
        let is_sparse = index.is_some_and(|index| index.definition().null_filtered);
        let narrowing = |part: usize| {
            let least = Narrowing::Bounds(is_sparse && part == 0, false);
            restriction.narrowing(part, &lengths).and(least)
        };
        Ok(Narrowed::new((0..parts).map(narrowing)))
    }

    /// The rows in the key spans, according to the sample of the table.
    ///
    /// If 30 of 1,000 sampled rows meet the predicates, so do 3% of the table. A single match says
    /// little, so the number of distinct keys then decides.
    fn sampled_rows(
        &mut self,
        scan: &Scan,
        path: &Path,
        key: Narrowed,
        narrowing: &[&Expr],
    ) -> Option<f64> {
        let rows = self.table_rows(scan)?;
        let fixed = path.parts()[..key.fixed].iter().map(|part| &scan.table.columns()[*part]);
        let fixed = fixed.map(|column| (column.id, column.data_type));
        let distinct = self.known.sample(scan)?.distinct(&Vec::from_iter(fixed))?;
        let average = key.rows(if key.fixed == 0 { rows } else { rows / distinct }).min(rows);
        Some(match self.known.matching(narrowing).filter(|_| key.bounds.is_some()) {
            Some((count, sampled)) if count > 1.0 => rows * count / sampled,
            Some((_, sampled)) => average.min(rows / sampled),
            None => average,
        })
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
        let least = |rows: &dyn Fn(&Candidate<'_>) -> f64| {
            candidates.iter().map(rows).fold(f64::INFINITY, f64::min)
        };
        let filter = match self.table_rows(scan) {
            Some(rows) => {
                let is_local = |column: Col| columns.iter().any(|scanned| scanned.column == column);
                let table = Estimate { rows, ..Estimate::default() };
                let filter = self.estimate_filter(table, conditions, &is_local)?;
                let rows = filter.rows.min(least(&|candidate| candidate.estimate.rows));
                Estimate { rows, ..filter }
            }
            None => {
                let rows =
                    least(&|candidate| candidate.estimate.filtered(candidate.residual_count).rows);
                Estimate { rows, ..Estimate::default() }
            }
        };
        let is_trusted = self.trusts();
        for Candidate { estimate, .. } in candidates {
            *estimate = Estimate { rows: filter.rows, is_trusted, ..estimate.with(filter) };
        }
        Ok(())
    }

    /// The number of rows in a scan's table, if a sample tells it.
    pub(super) fn table_rows(&self, scan: &Scan) -> Option<f64> {
        let sample = self.known.sample(scan).filter(|_| self.is_informed())?;
        Some(sample.rows().max(1.0))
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

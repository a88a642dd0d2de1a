//! Reads an `OR` as a union of several access paths.

use super::{Candidate, Read};
use crate::plan::Planner;
use crate::plan::estimate::{Estimate, Goal};
use crate::plan::node::AccessPath;
use crate::plan::restriction::{Restriction, Restrictor};
use crate::tree::{Expr, ExprKind, Scan};
use std::collections::BTreeMap;
use tables::Result;

/// The number of `OR`s that are tried.
const DISJUNCTIONS_MAX: usize = 4;
/// The number of other predicates that may narrow each branch.
const COMMON_PREDICATES_MAX: usize = 8;

/// The branches that read one path, and the rows that they read.
type Branches<'e> = (Vec<&'e Expr>, f64);

impl Planner {
    /// Reads each branch of an `OR` by its own best path. The first suitable `OR` is taken.
    ///
    /// `id = 1 OR author = 7` reads one key of the table and one span of the index on `author`.
    pub(super) fn union_candidate<'e>(
        &mut self,
        scan: &Scan,
        paths: &[AccessPath],
        predicates: &[&'e Expr],
    ) -> Result<Option<Candidate<'e>>> {
        let is_or = |predicate: &&Expr| matches!(predicate.kind, ExprKind::Or(_));
        let common = predicates.iter().copied().filter(|predicate| !is_or(predicate));
        let common: Vec<&Expr> = common.take(COMMON_PREDICATES_MAX).collect();
        for disjunction in predicates.iter().copied().filter(is_or).take(DISJUNCTIONS_MAX) {
            let Some(groups) = self.group_branches(scan, paths, disjunction.operands(), &common)?
            else {
                continue;
            };
            let mut reads = Vec::new();
            let mut estimates = Vec::new();
            for (position, (branches, rows)) in groups {
                let read = read_branches(scan, paths[position], &branches, &common);
                let key = self.narrowed_key(scan, &read)?;
                estimates.push(self.estimate_rows(scan, &read, key, rows));
                reads.push(read);
            }
            let estimate = Estimate { batched: 0.0, ..Estimate::of_union(estimates.into_iter()) };
            return Ok(Some(Candidate::unordered(reads, estimate)));
        }
        Ok(None)
    }

    /// Groups branches by the position of their best path. Returns `None` if one has no key, or if
    /// all have the same path.
    fn group_branches<'e>(
        &mut self,
        scan: &Scan,
        paths: &[AccessPath],
        branches: &'e [Expr],
        common: &[&'e Expr],
    ) -> Result<Option<BTreeMap<usize, Branches<'e>>>> {
        let mut groups: BTreeMap<usize, Branches<'e>> = BTreeMap::new();
        for branch in branches {
            let predicates = [common, &[branch]].concat();
            let Some((best, estimate)) = self.best_keyed_path(scan, paths, &predicates)? else {
                return Ok(None);
            };
            let (own, rows) = groups.entry(best).or_default();
            own.push(branch);
            *rows += estimate.read;
        }
        Ok((groups.len() > 1).then_some(groups))
    }

    /// The position of the cheapest path among those that the predicates narrow.
    fn best_keyed_path(
        &mut self,
        scan: &Scan,
        paths: &[AccessPath],
        predicates: &[&Expr],
    ) -> Result<Option<(usize, Estimate)>> {
        let mut keyed = Vec::new();
        for (position, access_path) in paths.iter().enumerate() {
            let estimate = self.path_candidate(scan, *access_path, predicates, Goal::ALL)?.estimate;
            keyed.extend((estimate.whole_scans == 0).then_some((position, estimate)));
        }
        let cost = |(_, estimate): &(usize, Estimate)| Goal::ALL.cost(*estimate, 0);
        Ok(keyed.into_iter().min_by(|left, right| cost(left).total_cmp(&cost(right))))
    }
}

/// Reads the key spans of `common AND (branch OR branch …)` from one path.
fn read_branches<'e>(
    scan: &Scan,
    access_path: AccessPath,
    branches: &[&'e Expr],
    common: &[&'e Expr],
) -> Read<'e> {
    let access_path = match access_path {
        // Only primary keys show which rows two indexes have in common.
        AccessPath::Entries(index) => AccessPath::Rows(index),
        AccessPath::Table | AccessPath::Rows(_) => access_path,
    };
    let mut restrictor = Restrictor::new(scan, access_path.path(&scan.table));
    let mut conjuncts: Vec<Restriction> =
        common.iter().map(|predicate| restrictor.restriction(predicate)).collect();
    conjuncts.push(Restriction::or(branches.iter().map(|branch| restrictor.restriction(branch))));
    Read::spans(access_path, restrictor.values, Restriction::and(conjuncts))
}

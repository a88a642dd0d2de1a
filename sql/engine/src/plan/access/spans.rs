//! Turns predicates into the key spans of one access path (O7).

use super::{Candidate, Read};
use crate::plan::Planner;
use crate::plan::estimate::Goal;
use crate::plan::node::AccessPath;
use crate::plan::restriction::{Restriction, Restrictor};
use crate::tree::{Expr, ExprKind, Scan};
use scalar::order::Comparison;
use std::collections::BTreeMap;
use tables::Result;

impl Planner {
    /// Returns the candidate that reads one path.
    ///
    /// For a key `(a, b)`, `a = 1 AND b = 2` reads one whole key. `a = 1 AND b > 2` reads one span,
    /// and `a IN (1, 2)` reads two. `b = 2` alone reads the whole path.
    pub(super) fn path_candidate<'e>(
        &mut self,
        scan: &Scan,
        access_path: AccessPath,
        predicates: &[&'e Expr],
        goal: Goal<'_>,
    ) -> Result<Candidate<'e>> {
        let path = access_path.path(&scan.table);
        let mut restrictor = Restrictor::new(scan, path);
        let equalities = key_equalities(&restrictor, predicates);
        let restrictions: Vec<Restriction> =
            predicates.iter().map(|predicate| restrictor.restriction(predicate)).collect();
        let read = if equalities.len() == path.parts().len() {
            let (implied, values) = equalities.values().copied().unzip();
            Read { access_path, values, restriction: None, implied }
        } else {
            let restriction = Restriction::and(restrictions.iter().cloned());
            Read::spans(access_path, restrictor.values, restriction)
        };

        let first_parts = restrictions.iter().map(Restriction::first_part);
        let restricting: Vec<(usize, &Expr)> =
            first_parts.zip(predicates.iter().copied()).collect();
        let (estimate, narrowed_parts) = self.estimate_read(scan, &read, &restricting)?;
        let residual_count = restricting.iter().filter(|(part, _)| *part >= narrowed_parts).count();
        let (sorted, is_backward) = self.scan_order(scan, path, predicates, goal);
        Ok(Candidate { reads: vec![read], estimate, residual_count, sorted, is_backward })
    }
}

/// For each part of the key that a predicate sets equal to a value: that predicate, and the value.
///
/// For a key `(a, b)`, `@x = b` maps part 1 to `(@x = b, @x)`.
fn key_equalities<'e>(
    restrictor: &Restrictor<'_>,
    predicates: &[&'e Expr],
) -> BTreeMap<usize, (&'e Expr, &'e Expr)> {
    let mut equalities = BTreeMap::new();
    for predicate in predicates {
        let ExprKind::Compare(Comparison::Equal, sides) = &predicate.kind else { continue };
        for (key, value) in [(&sides[0], &sides[1]), (&sides[1], &sides[0])] {
            if let Some(part) = restrictor.part(key)
                && restrictor.is_known(value)
            {
                equalities.entry(part).or_insert((*predicate, value));
            }
        }
    }
    equalities
}

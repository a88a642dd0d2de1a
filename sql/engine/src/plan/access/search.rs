//! Reads a full-text search through a search index.

use super::paths::unqualified_name;
use super::{Candidate, Read};
use crate::plan::condition::Condition;
use crate::plan::node::AccessPath;
use crate::plan::restriction::Restriction;
use crate::plan::{Planner, Rule};
use crate::tree::{Col, Expr, ExprKind, Scan};
use scalar::functions::search::SEARCHES;
use tables::Result;
use tables::catalog::TableIndex;

impl Planner {
    /// Reads the rows that the first suitable search index lists under the terms of a search.
    ///
    /// `SEARCH(tokens, 'paxos')` reads the entries of the term `paxos`, and then their rows.
    pub(super) fn search_candidate<'e>(
        &mut self,
        scan: &Scan,
        conditions: &'e [Condition],
    ) -> Result<Option<Candidate<'e>>> {
        for (position, index) in scan.table.indexes().iter().enumerate() {
            if index.lists().is_empty() || !self.may_search(scan, index, conditions) {
                continue;
            }
            let lists: Vec<Col> =
                index.lists().iter().filter_map(|list| column_at(scan, *list)).collect();
            let terms =
                conditions.iter().find_map(|condition| search_terms(&condition.expr, &lists));
            let Some(terms) = terms else { continue };

            let arrays = (0..terms.len()).map(|value| Restriction::In { part: 0, value });
            let read = Read::spans(AccessPath::Rows(position), terms, Restriction::or(arrays));
            let (estimate, _) = self.estimate_read(scan, &read, &[])?;
            return Ok(Some(Candidate::unordered(vec![read], estimate)));
        }
        Ok(None)
    }

    /// Whether the scan may use a search index, and the index has all rows that it wants.
    fn may_search(&self, scan: &Scan, index: &TableIndex, conditions: &[Condition]) -> bool {
        let is_allowed = match &scan.forced {
            Some(forced) => forced.eq_ignore_ascii_case(unqualified_name(index)),
            None => self.has(Rule::Spans),
        };
        let is_never_null = |position: &usize| {
            let is_null = |column| Some(column) == column_at(scan, *position);
            scan.table.columns()[*position].has_no_null()
                || conditions.iter().any(|condition| condition.rejects_null(&is_null))
        };
        is_allowed
            && index.is_public()
            && scan.within.is_none()
            && index.required().iter().all(is_never_null)
    }
}

/// The column by which the statement refers to a position of the table.
fn column_at(scan: &Scan, position: usize) -> Option<Col> {
    let mut columns = scan.columns.iter();
    let scanned = columns.find(|scanned| scanned.position == position && !scanned.is_carried)?;
    Some(scanned.column)
}

/// Arrays of terms, under which a search index of `lists` has all rows that meet a predicate.
///
/// One searching operand is enough for an `AND`. An `OR` needs the terms of each branch.
fn search_terms<'e>(predicate: &'e Expr, lists: &[Col]) -> Option<Vec<&'e Expr>> {
    match &predicate.kind {
        ExprKind::Call(function, arguments) if SEARCHES.contains(function) => {
            let is_known = |terms: &&Expr| {
                matches!(terms.kind, ExprKind::Call(..))
                    && !terms.uses(|_| true)
                    && !terms.is_volatile()
            };
            let terms = arguments.last().filter(is_known)?;
            lists.contains(&arguments[0].as_column()?).then(|| vec![terms])
        }
        ExprKind::And(operands) => operands.iter().find_map(|operand| search_terms(operand, lists)),
        ExprKind::Or(branches) => {
            let terms = branches.iter().map(|branch| search_terms(branch, lists));
            Some(terms.collect::<Option<Vec<_>>>()?.concat())
        }
        _ => None,
    }
}

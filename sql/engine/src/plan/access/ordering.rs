//! Finds the order in which an access path returns its rows (O15).

use crate::plan::estimate::Goal;
use crate::plan::node::Sorted;
use crate::plan::restriction::Restrictor;
use crate::plan::{Planner, Rule};
use crate::plants;
use crate::tree::{Col, Expr, ExprKind, Scan, ScanColumn, SortKey};
use proto::plant::has_fault;
use scalar::order::Comparison;
use tables::catalog::Path;

impl Planner {
    /// The order of a path's rows, and whether to read it backwards for the goal.
    ///
    /// For `ORDER BY id DESC`, the primary key is read backwards, and no sort is needed.
    pub(super) fn scan_order(
        &self,
        scan: &Scan,
        path: &Path,
        predicates: &[&Expr],
        goal: Goal<'_>,
    ) -> (Sorted, bool) {
        if !self.has(Rule::Order) {
            return (Sorted::default(), false);
        }
        let forward = forward_order(scan, path, predicates);
        let reverse = |key: &SortKey| SortKey {
            is_descending: !key.is_descending,
            has_nulls_first: !key.has_nulls_first,
            ..*key
        };
        let keys = forward.keys.iter().map(reverse).collect();
        let backward = Sorted { keys, ..forward.clone() };
        if backward.prefix_of(goal.order) > forward.prefix_of(goal.order) {
            (backward, !has_fault(plants::SCAN_RUNS_FORWARD))
        } else {
            (forward, false)
        }
    }
}

/// The order of the key, without the parts that the predicates fix.
///
/// With `author = 7`, the rows of a key `(author, created)` are sorted by `created`.
fn forward_order(scan: &Scan, path: &Path, predicates: &[&Expr]) -> Sorted {
    let restrictor = Restrictor::new(scan, path);
    let fixed = predicates.iter().filter_map(|predicate| fixed_column(&restrictor, predicate));
    let mut sorted = Sorted { fixed: fixed.collect(), is_unique: true, ..Sorted::default() };
    for (part, position) in path.parts().iter().enumerate() {
        let is_part = |scanned: &&ScanColumn| scanned.position == *position;
        let Some(ScanColumn { column, .. }) = scan.columns.iter().find(is_part) else {
            sorted.is_unique = false;
            break;
        };
        if scan.table.columns()[*position].has_no_null() {
            sorted.never_null.push(*column);
        }
        if !sorted.fixed.contains(column) {
            let key = SortKey::new(*column, path.layout().is_desc(part));
            let has_nulls_first = key.has_nulls_first != path.layout().has_nulls_last();
            sorted.keys.push(SortKey { has_nulls_first, ..key });
        }
    }
    sorted
}

/// The key column to which a predicate gives one value.
///
/// That is `a` in `a = @x`, `a IS NULL`, `NOT a` or `a`.
pub(super) fn fixed_column(restrictor: &Restrictor<'_>, predicate: &Expr) -> Option<Col> {
    let is_key = |expr: &&Expr| restrictor.part(expr).is_some();
    let key = match &predicate.kind {
        ExprKind::Compare(Comparison::Equal, sides) => {
            let pairs = [(&sides[0], &sides[1]), (&sides[1], &sides[0])];
            pairs.into_iter().find(|(key, value)| is_key(key) && restrictor.is_known(value))?.0
        }
        ExprKind::IsNull(operand) | ExprKind::Not(operand) => &**operand,
        _ => predicate,
    };
    Some(key).filter(is_key)?.as_column()
}

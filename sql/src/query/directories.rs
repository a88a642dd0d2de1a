//! Tells whether each directory gives its rows of a query without the others.

use engine::tree::{Col, Expr, ExprKind, Rel, SubqueryKind};
use scalar::order::Comparison;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Whether the query groups or orders rows, or combines tables without equal first keys.
pub(super) fn gathers_rows(query: &Rel) -> bool {
    let (mut gathers, mut scanned) = (false, BTreeSet::new());
    query.each(&mut |rel| {
        let is_step = matches!(rel, Rel::Filter { .. } | Rel::Map { .. } | Rel::Join(_));
        gathers |= !is_step && !rel.inputs().is_empty();
        gathers |= matches!(rel, Rel::Scan(scan) if !scanned.insert(scan.table.id()));
    });
    gathers || {
        let mut keys = Keys::default();
        keys.add(query);
        !keys.are_equal()
    }
}

/// The first column of each scan's key, and the pairs of columns that are compared.
#[derive(Default)]
struct Keys {
    first: Vec<Col>,
    pairs: Vec<[Col; 2]>,
    /// The addresses of the subqueries so far. Many expressions can share one.
    seen: BTreeSet<usize>,
}

impl Keys {
    fn add(&mut self, query: &Rel) {
        query.each(&mut |rel| {
            if let Rel::Scan(scan) = rel
                && let Some(part) = scan.table.key().first()
            {
                let first = scan.columns.iter().find(|of| of.position == part.column);
                self.first.extend(first.map(|of| of.column));
            }
        });
        query.each_expr(&mut |expr| self.add_expr(expr));
    }

    fn add_expr(&mut self, expr: &Expr) {
        match &expr.kind {
            ExprKind::Compare(Comparison::Equal, both)
                if let [Some(one), Some(other)] = both.each_ref().map(Expr::as_column) =>
            {
                self.pairs.push([one, other]);
            }
            ExprKind::Subquery(query) => {
                if matches!(query.kind, SubqueryKind::Scalar(_) | SubqueryKind::Array(_))
                    && self.seen.insert(Arc::as_ptr(query).addr())
                {
                    self.add(&query.rel);
                }
            }
            _ => expr.operands().iter().for_each(|operand| self.add_expr(operand)),
        }
    }

    fn are_equal(mut self) -> bool {
        let Some((one, others)) = self.first.split_first() else { return true };
        let mut equal = BTreeSet::from([*one]);
        while let Some(at) =
            self.pairs.iter().position(|pair| pair.iter().any(|of| equal.contains(of)))
        {
            equal.extend(self.pairs.swap_remove(at));
        }
        others.iter().all(|column| equal.contains(column))
    }
}

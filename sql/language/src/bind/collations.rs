//! Follows the collation C from a table's column to the texts that are computed from it.

use super::Binder;
use engine::tree::{Col, Expr, ExprKind, SubqueryKind};

impl Binder<'_> {
    pub(crate) fn note_collation(&mut self, column: Col, has_collation_c: bool) {
        self.collated.extend(has_collation_c.then_some(column));
    }

    /// Gives a new column the collation of its value.
    pub(crate) fn pass_collation(&mut self, value: &Expr, column: Col) {
        self.note_collation(column, self.is_collated(value));
    }

    /// Whether a value is a text with the collation C. One such operand suffices.
    pub(crate) fn is_collated(&self, value: &Expr) -> bool {
        let base = value.data_type.element().unwrap_or(&value.data_type).base();
        if self.collated.is_empty() || base.is_none_or(|base| base.facts().category != 'S') {
            return false;
        }
        match &value.kind {
            ExprKind::Column(column) => self.collated.contains(column),
            ExprKind::Subquery(subquery) => match &subquery.kind {
                SubqueryKind::Scalar(column) | SubqueryKind::Array(column) => {
                    self.collated.contains(column)
                }
                SubqueryKind::Exists => false,
            },
            ExprKind::Let(_, pair) => self.is_collated(&pair[1]),
            _ => value.operands().iter().any(|operand| self.is_collated(operand)),
        }
    }

    /// The same value with the default collation.
    pub(crate) fn without_collation(&mut self, value: Expr) -> Expr {
        let (column, data_type) = (self.new_column("value"), value.data_type.clone());
        let pair = Box::new([value, Expr::column(column, data_type.clone())]);
        Expr { kind: ExprKind::Let(column, pair), data_type }
    }
}

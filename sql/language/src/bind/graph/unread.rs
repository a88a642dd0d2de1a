//! Leaves out of whole elements the properties that the statement never takes from one.
//!
//! So `GROUP BY n`, or `SUM(e.amount)` over a quantified edge, reads and locks no other columns, and
//! needs no right to them. All elements of a statement lack the same properties, and stay comparable.

use crate::bind::Binder;
use engine::tree::{Expr, ExprKind, Rel, Subquery};
use scalar::functions::graphs::{ELEMENT, SLOT};
use scalar::{Datum, Type};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Binder<'_> {
    pub(in crate::bind) fn drop_unread_properties(&self, rel: &mut Rel) {
        if self.graphs.known.is_empty() {
            return;
        }
        let (mut read, mut reads_all) = (BTreeSet::new(), false);
        rewrite(rel, &mut BTreeMap::new(), &mut |expr| {
            let (ExprKind::Call(function, of) | ExprKind::SafeCall(function, of)) = &expr.kind
            else {
                return;
            };
            if **function == SLOT {
                read.extend(
                    of[0].data_type.graph().map(|own| own.layout.name.clone()).zip(number(&of[1])),
                );
            } else if expr.data_type == Type::Json {
                reads_all |= of.iter().any(|argument| argument.data_type.holds_graph());
            }
        });
        rewrite(rel, &mut BTreeMap::new(), &mut |Expr { kind, data_type }| {
            let (ExprKind::Call(function, arguments), Some(of)) = (kind, data_type.graph()) else {
                return;
            };
            let Some(table) = arguments.first().filter(|_| **function == ELEMENT).and_then(number)
            else {
                return;
            };
            for (slot, value) in of.layout.tables[table].slots().zip(&mut arguments[1..]) {
                let own = &of.layout.slots[slot];
                let is_read =
                    reads_all && !own.has_tokens || read.contains(&(of.layout.name.clone(), slot));
                if !own.name.is_empty() && !is_read {
                    value.kind = ExprKind::Literal(Datum::Null);
                }
            }
        });
    }
}

fn number(literal: &Expr) -> Option<usize> {
    if let ExprKind::Literal(Datum::Int64(value)) = literal.kind {
        value.try_into().ok()
    } else {
        None
    }
}

/// Each subquery so far and its replacement, by address. Several expressions may share one.
type Done = BTreeMap<usize, [Arc<Subquery>; 2]>;

/// Calls `change` for all expressions at all depths.
fn rewrite(rel: &mut Rel, done: &mut Done, change: &mut dyn FnMut(&mut Expr)) {
    rel.each_expr_mut(&mut |expr| rewrite_expr(expr, done, change));
}

fn rewrite_expr(expr: &mut Expr, done: &mut Done, change: &mut dyn FnMut(&mut Expr)) {
    change(expr);
    let ExprKind::Subquery(query) = &mut expr.kind else {
        return expr
            .operands_mut()
            .iter_mut()
            .for_each(|operand| rewrite_expr(operand, done, change));
    };
    let address = Arc::as_ptr(query).addr();
    if let Some([_, replacement]) = done.get(&address) {
        *query = replacement.clone();
        return;
    }
    let original = query.clone();
    rewrite(&mut Arc::make_mut(query).rel, done, change);
    done.insert(address, [original, query.clone()]);
}

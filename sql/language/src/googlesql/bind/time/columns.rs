//! Timestamps that a statement writes to columns. A column from before level 5 has microseconds.
//!
//! It drops nanoseconds from arithmetic. It refuses those from a literal or a `CAST`, because
//! two texts that differ would otherwise become one key.

use engine::tree::{Col, Expr, ExprKind, Rel, Tree};
use scalar::Type;
use scalar::functions::casts::{CAST, READ};
use scalar::functions::time::conversions::{STORABLE, has_nanos};

/// Marks the value for a column if it has nanoseconds that may come from a text.
pub(in crate::googlesql) fn storable(value: Expr) -> Expr {
    if has_timestamps(&value.data_type) && value.any(&reads_nanos) { checked(value) } else { value }
}

/// Does the same for the columns of the query in `INSERT … SELECT`.
pub(crate) fn make_storable(tree: &mut Tree) {
    let mut is_needed = false;
    tree.rel.each_expr(&mut |expr| is_needed |= expr.any(&reads_nanos));
    let mut checks = Vec::new();
    for (column, of) in tree.outputs.iter_mut().filter(|(_, of)| is_needed && has_timestamps(of)) {
        let value = checked(Expr::column(*column, of.clone()));
        *column = Col(tree.names.len() as u32);
        tree.names.push("value".to_owned());
        checks.push((*column, value));
    }
    tree.rel = std::mem::replace(&mut tree.rel, Rel::unit()).map(checks);
}

fn checked(value: Expr) -> Expr {
    let of = value.data_type.clone();
    Expr::call(&STORABLE, vec![value], of)
}

fn has_timestamps(of: &Type) -> bool {
    *of.element().unwrap_or(of) == Type::Timestamp
}

fn reads_nanos(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Literal(value) => has_nanos(value),
        ExprKind::Call(function, _) => {
            [&CAST, &READ].contains(function) && has_timestamps(&expr.data_type)
        }
        _ => false,
    }
}

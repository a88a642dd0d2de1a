//! Derives the primary keys that a scan reads from its filters, as in the release 5c79e31. The
//! provider uses [`filters`](super::filters) directly, and considers indexes too.

use super::filters::constraints;
use datafusion::logical_expr::Expr;
use tables::catalog::Table;
pub use tables::read::KeySet;

/// Whether a filter restricts a column of the primary key.
pub fn is_useful(table: &Table, filter: &Expr) -> bool {
    let known = constraints(table, std::slice::from_ref(filter));
    table.key().iter().any(|part| known.contains_key(&part.column))
}

/// Returns the keys of all rows that may satisfy the filters.
pub fn key_set(table: &Table, filters: &[Expr]) -> KeySet {
    tables::read::keys(table.path(), &constraints(table, filters))
}

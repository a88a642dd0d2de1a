//! Renames subquery columns that have the same name as an earlier column, because DataFusion
//! rejects duplicates.
//!
//! ```text
//!   SELECT a, a, 0, 0 FROM t  ─▶  SELECT a, a AS `a:1`, 0, 0 AS `$column3` FROM t
//! ```
//!
//! [`rules::repeats`](crate::query::rules::repeats) refuses ambiguous uses of such a name.

use crate::query::dialect::arrays::quoted;
use crate::query::dialect::names::implicit;
use sqlparser::ast::{Expr, OrderBy, Select, SelectItem, Visit, visit_expressions};
use std::collections::BTreeMap;
use std::ops::ControlFlow;

/// Renames the duplicate columns of a `SELECT`. An alias that a later clause uses is left
/// unchanged, so the planner rejects it.
pub(super) fn rename(select: &mut Select, order: &Option<OrderBy>) {
    if select.value_table_mode.is_some() || select.projection.len() < 2 {
        return;
    }
    // Maps each name to the paths of the columns that have it. `None` stands for a column that is
    // not a path.
    let mut earlier: BTreeMap<String, Vec<Option<String>>> = BTreeMap::new();
    for (index, item) in select.projection.iter_mut().enumerate() {
        let (expr, name, has_alias) = match &*item {
            SelectItem::UnnamedExpr(expr) => (expr, implicit(expr), false),
            SelectItem::ExprWithAlias { expr, alias } => (expr, Some(alias), true),
            _ => continue,
        };
        let is_path = !has_alias && matches!(expr, Expr::CompoundIdentifier(_));
        let path = is_path.then(|| expr.to_string().to_lowercase());
        let key = name.map_or_else(|| expr.to_string(), |name| name.value.clone()).to_lowercase();
        let paths = earlier.entry(key.clone()).or_default();
        // DataFusion accepts `t.a` alongside `u.a`.
        let is_repeated = if is_path {
            paths.contains(&None) || paths.contains(&path)
        } else {
            !paths.is_empty()
        };
        let count = paths.len();
        paths.push(path);
        let is_used = || {
            has_name(&select.group_by, &key)
                || has_name(&select.having, &key)
                || has_name(&select.qualify, &key)
                || has_name(order, &key)
        };
        if !is_repeated || (has_alias && is_used()) {
            continue;
        }
        let alias =
            if name.is_some() { format!("{key}:{count}") } else { format!("$column{index}") };
        *item = SelectItem::ExprWithAlias { expr: expr.clone(), alias: quoted(&alias) };
    }
}

/// Whether a clause uses `name` without a table qualifier.
fn has_name(clause: &impl Visit, name: &str) -> bool {
    let found = visit_expressions(clause, |part| match part {
        Expr::Identifier(own) if own.value.eq_ignore_ascii_case(name) => ControlFlow::Break(()),
        _ => ControlFlow::Continue(()),
    });
    found.is_break()
}

//! `INTERSECT ALL` and `EXCEPT ALL`, which count how often a row occurs on each side.
//!
//! DataFusion ignores these counts. Therefore `a EXCEPT ALL b` becomes
//!
//! ```sql
//! SELECT * FROM (SELECT *, 1 AS `$left`, 0 AS `$right` FROM (a)
//!                UNION ALL SELECT *, 0 AS `$left`, 1 AS `$right` FROM (b)) AS `$except_all`
//! ```
//!
//! The name of the subquery tells [`rules::multisets`](crate::query::rules::multisets) to add up
//! `$left` and `$right` for each distinct row, and to repeat the row.

use super::templates;
use crate::query::rules::multisets::{EXCEPT_ALL, INTERSECT_ALL};
use sqlparser::ast::{Expr, Ident, SelectItem, SetExpr, SetOperator, SetQuantifier};
use tables::internal::Result;

/// Rewrites each `INTERSECT ALL` and `EXCEPT ALL` in the body of a query.
///
/// # Errors
/// `Internal`.
pub(super) fn rewrite(set: &mut SetExpr) -> Result<()> {
    let SetExpr::SetOperation { op, set_quantifier, left, right } = set else { return Ok(()) };
    rewrite(left)?;
    rewrite(right)?;
    let name = match (op, set_quantifier) {
        (SetOperator::Intersect, SetQuantifier::All) => INTERSECT_ALL,
        (SetOperator::Except, SetQuantifier::All) => EXCEPT_ALL,
        _ => return Ok(()),
    };
    let text = format!(
        "SELECT * FROM (SELECT *, 1 AS `$left`, 0 AS `$right` FROM `$table`
            UNION ALL SELECT *, 0 AS `$left`, 1 AS `$right` FROM `$table`) AS `{name}`"
    );
    let column = only_column(left);
    let sides = vec![templates::subquery(left)?, templates::subquery(right)?];
    let mut query = *templates::query(&text, sides)?;
    if let (Some(column), SetExpr::Select(select)) = (column, &mut *query.body) {
        select.projection = vec![SelectItem::UnnamedExpr(Expr::Identifier(column))];
    }
    *set = *query.body;
    Ok(())
}

/// Returns the name of the only column, or `None` if there are several columns or the name is
/// unknown. The name is needed because scalar subqueries and `ARRAY(…)` do not accept `SELECT *`.
fn only_column(set: &SetExpr) -> Option<Ident> {
    match set {
        SetExpr::Select(select) => match &select.projection[..] {
            [SelectItem::ExprWithAlias { alias, .. }] => Some(alias.clone()),
            [SelectItem::UnnamedExpr(Expr::Identifier(name))] => Some(name.clone()),
            [SelectItem::UnnamedExpr(Expr::CompoundIdentifier(path))] => path.last().cloned(),
            _ => None,
        },
        SetExpr::SetOperation { left, .. } => only_column(left),
        SetExpr::Query(query) => only_column(&query.body),
        _ => None,
    }
}

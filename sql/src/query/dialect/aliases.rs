//! Column aliases in `GROUP BY`, `HAVING`, `QUALIFY` and `ORDER BY`.

use super::aggregates::aggregates;
use super::arrays;
use super::names::{first_select, item_name};
use super::substitution::{Meanings, replace, replace_outside_aggregates};
use super::syntax::number;
use sqlparser::ast::{
    Expr, GroupByExpr, Ident, OrderBy, OrderByKind, Query, Select, SelectItem, SetExpr,
    Value as Literal, Visit, visit_expressions,
};
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::mem::discriminant;
use std::ops::ControlFlow;
use tables::Error;
use tables::internal::Result;

/// Adds an alias to each expression that ORDER BY refers to by position. In a grouped query,
/// DataFusion can find such an expression only by its alias.
pub(super) fn alias_sorted(query: &mut Query) {
    let SetExpr::Select(select) = &mut *query.body else { return };
    let Some(OrderBy { kind: OrderByKind::Expressions(keys), .. }) = &query.order_by else {
        return;
    };
    let has_star = select.projection.iter().any(|item| item_name(item).is_none());
    // In a `SELECT AS STRUCT`, an alias would change the name of a field.
    if has_star || select.value_table_mode.is_some() || arrays::is_plain(select) {
        return;
    }
    for key in keys {
        if let Expr::Value(by) = &key.expr
            && let Literal::Number(digits, _) = &by.value
            && let Some(index) = digits.parse::<usize>().ok().and_then(|index| index.checked_sub(1))
            && let Some(item) = select.projection.get_mut(index)
            && let SelectItem::UnnamedExpr(expr) = &*item
            && !matches!(expr, Expr::Identifier(_) | Expr::CompoundIdentifier(_))
        {
            let alias = Ident::with_quote('`', expr.to_string());
            *item = SelectItem::ExprWithAlias { expr: expr.clone(), alias };
        }
    }
}

/// Resolves the aliases that GROUP BY uses, both there and in QUALIFY. In these clauses,
/// GoogleSQL prefers an alias to a column of the same name, whereas DataFusion prefers the column.
pub(super) fn group_by_aliases(select: &mut Select) {
    let GroupByExpr::Expressions(grouped, _) = &mut select.group_by else { return };
    // GROUP BY will refer to the columns by position, but positions after a star are unknown.
    let is_star = |item: &SelectItem| {
        matches!(item, SelectItem::Wildcard(_) | SelectItem::QualifiedWildcard(..))
    };
    let items = select.projection.iter().take_while(|item| !is_star(item));
    let aliased = items.enumerate().filter_map(|(index, item)| match item {
        SelectItem::ExprWithAlias { expr, alias } if !aggregates(expr) => {
            Some((alias.value.to_lowercase(), (index, expr)))
        }
        _ => None,
    });
    let aliased: BTreeMap<String, (usize, &Expr)> = aliased.collect();
    let mut meant = BTreeMap::new();
    for by in grouped {
        if let Expr::Identifier(name) = &*by
            && let Some((index, expr)) = aliased.get(&name.value.to_lowercase())
        {
            meant.insert(name.value.to_lowercase(), Expr::Nested(Box::new((*expr).clone())));
            *by = number(&(index + 1).to_string());
        }
    }
    replace_outside_aggregates(&mut select.qualify, &meant);
}

/// Replaces the aliases in HAVING with their expressions. DataFusion would prefer a column of the
/// same name. Must run before [`group_by_aliases`], which removes names from GROUP BY.
pub(super) fn having_aliases(select: &mut Select) {
    let Some(condition) = &mut select.having else { return };
    let groups: &[Expr] = match &select.group_by {
        GroupByExpr::Expressions(groups, _) => groups,
        GroupByExpr::All(_) => &[],
    };
    let mut meant = Meanings::new();
    for item in &select.projection {
        let SelectItem::ExprWithAlias { expr, alias } = item else { continue };
        let name = alias.value.to_lowercase();
        let is_it =
            |by: &Expr| matches!(by, Expr::Identifier(by) if by.value.to_lowercase() == name);
        // In `SELECT SUM(x) AS x … GROUP BY x`, the name already refers to the column.
        if !aggregates(expr) || !groups.iter().any(is_it) {
            meant.entry(name).or_insert_with(|| Expr::Nested(Box::new(expr.clone())));
        }
    }
    replace_outside_aggregates(condition, &meant);
}

/// Returns the lowercase names that follow a dot in ORDER BY. DataFusion cannot sort by `t.id` if a
/// column has the alias `id`. The result is empty if ORDER BY contains a subquery, because an alias
/// cannot be renamed inside it.
pub(super) fn qualified_in_order(query: &Query) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let visited = visit_expressions(&query.order_by, |part| match part {
        Expr::CompoundIdentifier(path) => {
            names.extend(path.iter().skip(1).map(|name| name.value.to_lowercase()));
            ControlFlow::Continue(())
        }
        Expr::Subquery(_) | Expr::Exists { .. } | Expr::InSubquery { .. } => ControlFlow::Break(()),
        _ => ControlFlow::Continue(()),
    });
    if visited.is_break() { BTreeSet::new() } else { names }
}

/// Refuses a subquery in ORDER BY if GROUP BY has a different subquery of the same kind. DataFusion
/// matches sort keys to groups by a name that omits most of a subquery, so it could sort by the
/// wrong one.
///
/// # Errors
/// `Unsupported`.
pub(super) fn check_sorted_subqueries(query: &Query) -> Result<()> {
    let SetExpr::Select(select) = &*query.body else { return Ok(()) };
    let GroupByExpr::Expressions(keys, _) = &select.group_by else { return Ok(()) };
    let sorted = subqueries_in(&query.order_by);
    if sorted.is_empty() {
        return Ok(());
    }
    let mut grouped = subqueries_in(keys);
    for (index, item) in select.projection.iter().enumerate() {
        let names_item = |key: &Expr| match (key, item) {
            (Expr::Identifier(name), SelectItem::ExprWithAlias { alias, .. }) => {
                name.value.eq_ignore_ascii_case(&alias.value)
            }
            _ => key.to_string() == (index + 1).to_string(),
        };
        if keys.iter().any(names_item) {
            grouped.extend(subqueries_in(item));
        }
    }
    let is_confused = |by: &Expr| {
        !grouped.contains(by) && grouped.iter().any(|key| discriminant(key) == discriminant(by))
    };
    if sorted.iter().any(is_confused) {
        let message = "different subqueries in GROUP BY and ORDER BY are not supported";
        return Err(Error::unsupported(message).with_hint("compute one of them in FROM"));
    }
    Ok(())
}

fn subqueries_in(part: &impl Visit) -> Vec<Expr> {
    let mut found = Vec::new();
    // This visitor never stops early.
    let _ = visit_expressions(part, |expr| {
        if matches!(expr, Expr::Subquery(_) | Expr::Exists { .. } | Expr::InSubquery { .. }) {
            found.push(expr.clone());
        }
        ControlFlow::<Infallible>::Continue(())
    });
    found
}

/// Gives an alias (`$0`, `$1` …) to each column of the outermost `SELECT` that has no alias,
/// repeats an earlier alias, or has the alias `id` in a query with `ORDER BY t.id`. Returns the
/// original names.
pub(crate) fn alias_all(query: &mut Query) -> Vec<String> {
    let sorted = qualified_in_order(query);
    let Some(select) = first_select(&mut query.body) else { return Vec::new() };
    let names = select.projection.iter().map(|item| item_name(item).unwrap_or_default()).collect();
    let mut given = BTreeSet::new();
    let mut meant = Meanings::new();
    for (index, item) in select.projection.iter_mut().enumerate() {
        let alias = Ident::with_quote('`', format!("${index}"));
        let expr = match &*item {
            SelectItem::UnnamedExpr(expr) => expr.clone(),
            SelectItem::ExprWithAlias { expr, alias: own } => {
                let own = own.value.to_lowercase();
                if given.insert(own.clone()) {
                    if !sorted.contains(&own) {
                        continue;
                    }
                    meant.insert(own, Expr::Identifier(alias.clone()));
                }
                expr.clone()
            }
            _ => continue,
        };
        *item = SelectItem::ExprWithAlias { expr, alias };
    }
    replace(&mut query.order_by, &meant);
    names
}

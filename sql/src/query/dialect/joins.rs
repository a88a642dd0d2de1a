//! Joins in a FROM clause. This module refuses a join with `USING` if DataFusion would return the
//! wrong key column. It also qualifies the keys in `WHERE` with a table name, so that DataFusion
//! reads each key from the correct table.

use super::arrays::quoted;
use super::substitution::{Meanings, replace};
use sqlparser::ast::{
    Expr, Ident, Join, JoinConstraint, JoinOperator, ObjectName, Select, SelectItem, TableFactor,
    TableWithJoins, Visit, visit_expressions,
};
use std::iter::once;
use std::ops::ControlFlow;
use tables::Error;

/// Rewrites the commas in `FROM t, UNNEST(t.list) AS x JOIN u …` as `CROSS JOIN`. Otherwise the
/// parser would join the array with `u` first, without the rows of `t`.
pub(super) fn join_commas(select: &mut Select) {
    let starts_with_array = |from: &TableWithJoins| {
        matches!(from.relation, TableFactor::UNNEST { .. }) && !from.joins.is_empty()
    };
    let Some(last) = select.from.iter().rposition(starts_with_array) else { return };
    // The result of such a join depends on the join order.
    if select.from[1..last + 1].iter().flat_map(|from| &from.joins).any(keeps_right) {
        return;
    }
    let items: Vec<TableWithJoins> = select.from.drain(1..last + 1).collect();
    for TableWithJoins { relation, joins } in items {
        let join_operator = JoinOperator::CrossJoin(JoinConstraint::None);
        select.from[0].joins.push(Join { relation, global: false, join_operator });
        select.from[0].joins.extend(joins);
    }
}

/// Returns the tables, subqueries and arrays of a FROM clause, including those in parentheses.
pub(crate) fn tables_of(from: &[TableWithJoins]) -> Vec<&TableFactor> {
    let mut found = Vec::new();
    for table in from.iter().flat_map(items_of) {
        match nested(table) {
            Some(inner) => found.extend(tables_of(inner)),
            None => found.push(table),
        }
    }
    found
}

/// Returns the joins of a FROM clause, including those in parentheses.
pub(super) fn joins_of(from: &[TableWithJoins]) -> Vec<&Join> {
    let inner = from.iter().flat_map(items_of).filter_map(nested).flat_map(joins_of);
    from.iter().flat_map(|from| &from.joins).chain(inner).collect()
}

fn items_of(from: &TableWithJoins) -> impl Iterator<Item = &TableFactor> {
    once(&from.relation).chain(from.joins.iter().map(|join| &join.relation))
}

fn nested(table: &TableFactor) -> Option<&[TableWithJoins]> {
    let TableFactor::NestedJoin { table_with_joins, .. } = table else { return None };
    Some(std::slice::from_ref(&**table_with_joins))
}

/// Whether a join is a `RIGHT` or `FULL` join.
pub(super) fn keeps_right(join: &Join) -> bool {
    use JoinOperator::{FullOuter, Right, RightOuter};
    matches!(join.join_operator, Right(_) | RightOuter(_) | FullOuter(_))
}

/// Returns a join's `ON` or `USING` clause, or `None` if GoogleSQL does not have this kind of join.
pub(super) fn constraint_of(join: &JoinOperator) -> Option<&JoinConstraint> {
    use JoinOperator::{CrossJoin, FullOuter, Inner, Join, Left, LeftOuter, Right, RightOuter};
    match join {
        Join(by) | Inner(by) | Left(by) | LeftOuter(by) | Right(by) | RightOuter(by)
        | FullOuter(by) | CrossJoin(by) => Some(by),
        _ => None,
    }
}

/// Rejects a `USING (k)` join if DataFusion would return the wrong one of the two merged columns.
/// DataFusion returns the left table's column or, for `*`, the column of the table that comes first
/// alphabetically. In an outer join, that table may have no matching row. `named_in` is the part of
/// the query that may refer to the key.
pub(crate) fn joins_keep_keys(select: &Select, named_in: &impl Visit) -> ControlFlow<Error> {
    let has_star = select.projection.iter().any(|item| matches!(item, SelectItem::Wildcard(_)));
    let is_named = |keys: &[ObjectName]| {
        let found = visit_expressions(named_in, |expr| match expr {
            Expr::Identifier(name) if has_key(keys, name) => ControlFlow::Break(()),
            _ => ControlFlow::Continue(()),
        });
        has_star || found.is_break()
    };
    if select.from.iter().any(|from| loses_key(from, has_star, &is_named)) {
        ControlFlow::Break(
            Error::unsupported(
                "USING is not supported here: the outer join would return NULL for the key",
            )
            .with_hint("use ON a.k = b.k, and list the columns instead of *"),
        )
    } else {
        ControlFlow::Continue(())
    }
}

/// Qualifies the `USING` keys in the `WHERE` clause with a table name. Otherwise DataFusion could
/// take a key from the wrong table. A `LEFT JOIN` is considered only if it is the first join.
pub(crate) fn qualify_keys(select: &mut Select) {
    use JoinConstraint::Using;
    use JoinOperator::{FullOuter, Inner, Join, Left, LeftOuter, Right, RightOuter};
    let mut tables = Meanings::new();
    for from in &select.from {
        for (index, join) in from.joins.iter().enumerate() {
            let (keys, table) = match &join.join_operator {
                Join(Using(keys)) | Inner(Using(keys)) => (keys, name_of(&join.relation)),
                // Use the left table's key, because the right table may have no matching row.
                Left(Using(keys)) | LeftOuter(Using(keys)) if index == 0 => {
                    (keys, name_of(&from.relation))
                }
                // After this join, the earlier tables may have no matching row, so leave the key
                // unqualified.
                Right(Using(keys)) | RightOuter(Using(keys)) | FullOuter(Using(keys)) => {
                    for key in names_of(keys) {
                        tables.remove(&key.value.to_lowercase());
                    }
                    continue;
                }
                _ => continue,
            };
            let Some(table) = table else { continue };
            for key in names_of(keys) {
                let column = Expr::CompoundIdentifier(vec![quoted(&table), key.clone()]);
                tables.entry(key.value.to_lowercase()).or_insert(column);
            }
        }
    }
    qualify_shared_keys(select, tables.clone());
    if !tables.is_empty() {
        replace(&mut select.selection, &tables);
    }
}

/// Qualifies keys that several joins share with a table name, in the `SELECT` list, `GROUP BY` and
/// `HAVING`. Otherwise DataFusion would reject them as ambiguous.
fn qualify_shared_keys(select: &mut Select, mut tables: Meanings) {
    tables.retain(|key, _| {
        let keys = [ObjectName::from(vec![Ident::new(key.clone())])];
        let joins = select.from.iter().flat_map(|from| &from.joins);
        let is_alias = |item: &SelectItem| {
            matches!(item, SelectItem::ExprWithAlias { alias, .. } if has_key(&keys, alias))
        };
        joins.filter(|join| joins_by(&join.join_operator, &keys)).count() > 1
            && !select.projection.iter().any(is_alias)
    });
    if !tables.is_empty() {
        replace(&mut select.projection, &tables);
        replace(&mut select.group_by, &tables);
        replace(&mut select.having, &tables);
    }
}

fn loses_key(
    from: &TableWithJoins,
    has_star: bool,
    is_named: &dyn Fn(&[ObjectName]) -> bool,
) -> bool {
    use JoinConstraint::{Natural, Using};
    use JoinOperator::{FullOuter, Left, LeftOuter, Right, RightOuter};
    let mut before = vec![name_of(&from.relation)];
    let mut joins = from.joins.iter();
    while let Some(join) = joins.next() {
        let right = name_of(&join.relation);
        let loses = match &join.join_operator {
            Right(Using(keys)) | RightOuter(Using(keys)) | FullOuter(Using(keys)) => {
                is_named(keys) || joins.clone().any(|later| joins_by(&later.join_operator, keys))
            }
            Right(Natural) | RightOuter(Natural) | FullOuter(Natural) => true,
            Left(Using(_) | Natural) | LeftOuter(Using(_) | Natural) => {
                // `*` takes the key from the alphabetically first table. If a table has no name,
                // assume that the right table comes first.
                has_star && before.iter().any(|left| left.is_none() || right < *left)
            }
            _ => false,
        };
        if loses {
            return true;
        }
        before.push(right);
    }
    // For joins in parentheses, assume that the query refers to the key.
    items_of(from).any(|table| match table {
        TableFactor::NestedJoin { table_with_joins, .. } => {
            loses_key(table_with_joins, true, &|_| true)
        }
        _ => false,
    })
}

/// The name that the query uses for a table, if any.
pub(crate) fn name_of(table: &TableFactor) -> Option<String> {
    match table {
        TableFactor::Table { alias: Some(alias), .. }
        | TableFactor::Derived { alias: Some(alias), .. } => Some(alias.name.value.to_lowercase()),
        TableFactor::Table { name, .. } => {
            name.0.last()?.as_ident().map(|name| name.value.to_lowercase())
        }
        _ => None,
    }
}

fn has_key(keys: &[ObjectName], name: &Ident) -> bool {
    names_of(keys).any(|key| key.value.eq_ignore_ascii_case(&name.value))
}

pub(super) fn names_of(keys: &[ObjectName]) -> impl Iterator<Item = &Ident> {
    keys.iter().filter_map(|key| key.0.last()?.as_ident())
}

/// Whether a join is a `NATURAL` join, or names one of these keys in `USING`.
fn joins_by(join: &JoinOperator, keys: &[ObjectName]) -> bool {
    match constraint_of(join) {
        Some(JoinConstraint::Natural) => true,
        Some(JoinConstraint::Using(own)) => names_of(own).any(|key| has_key(keys, key)),
        _ => false,
    }
}

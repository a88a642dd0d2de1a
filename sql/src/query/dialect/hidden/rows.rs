//! Handles the name of a FROM item when it is used as a value.
//!
//! ```text
//!   SELECT TO_JSON(t) FROM t                    ─▶  SELECT TO_JSON(STRUCT(t.a AS a, t.b AS b)) FROM t
//!   SELECT x FROM (SELECT AS VALUE a FROM t) x  ─▶  SELECT x FROM (SELECT AS VALUE a FROM t) x (x)
//!   SELECT tags FROM t, t.tags                  ─▶  SELECT tags.tags FROM t, t.tags
//! ```

use super::exclude;
use crate::parser::expression::name_of;
use crate::query::dialect::arrays::quoted;
use crate::query::dialect::columns::{Tables, excepted, has_values, kept};
use crate::query::dialect::joins::{
    constraint_of, joins_of, name_of as alias_of, names_of, tables_of,
};
use crate::query::dialect::names::item_name;
use crate::query::dialect::substitution::{Meanings, replace, replace_in_select};
use sqlparser::ast::{
    Expr, Ident, Join, JoinConstraint, OrderBy, Select, SelectItem,
    SelectItemQualifiedWildcardKind, TableAliasColumnDef, TableFactor, TableWithJoins,
    ValueTableMode,
};
use std::collections::{BTreeMap, BTreeSet};

/// Replaces each table name with a STRUCT of the table's columns. A column with the same name as a
/// table takes precedence. If the table has an unnamed column, the table name is left unchanged and
/// is rejected later.
pub(super) fn as_structs(select: &mut Select, order: &mut Option<OrderBy>, tables: &Tables<'_>) {
    let mut meant = Meanings::new();
    let mut taken = BTreeSet::new();
    for table in tables_of(&select.from) {
        let Some(columns) = tables.of_table(table) else { continue };
        taken.extend(columns.iter().map(|column| column.to_lowercase()));
        let Some(name) = alias_of(table) else { continue };
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        let field = |column: &String| {
            // In the plan, the columns that repeat the name `a` are `a:1`, `a:2` and so on.
            let own = column.to_lowercase();
            let count = counts.entry(own.clone()).or_default();
            let own = if *count == 0 { own } else { format!("{own}:{count}") };
            *count += 1;
            let path = vec![quoted(&name), quoted(&own)];
            Expr::Named { expr: Box::new(Expr::CompoundIdentifier(path)), name: quoted(column) }
        };
        if !columns.iter().any(String::is_empty) {
            let values = columns.iter().map(field).collect();
            meant.insert(name, Expr::Struct { values, fields: Vec::new() });
        }
    }
    meant.retain(|name, _| !taken.contains(name));
    if !meant.is_empty() {
        replace_in_select(select, order, &meant);
    }
}

/// Replaces the stars of a `SELECT AS STRUCT` with their columns if it reads a subquery, a view or a
/// `WITH` query. The plan does not know how the names of such columns are spelled.
pub(super) fn list_fields(select: &mut Select, tables: &Tables<'_>) {
    use ValueTableMode::{AsStruct, DistinctAsStruct};
    let is_query = |table: &TableFactor| match table {
        TableFactor::Table { name, .. } => tables.defined(name).is_some(),
        other => matches!(other, TableFactor::Derived { .. }),
    };
    if !matches!(select.value_table_mode, Some(AsStruct | DistinctAsStruct))
        || !tables_of(&select.from).into_iter().any(is_query)
    {
        return;
    }
    let items = select.projection.iter().map(|item| listed(item, &select.from, tables));
    let Some(items) = items.collect::<Option<Vec<Vec<SelectItem>>>>() else { return };
    let items = items.concat();
    let names = items.iter().filter_map(item_name).map(|name| name.to_lowercase());
    if names.collect::<BTreeSet<String>>().len() == items.len() {
        select.projection = items;
    }
}

/// Returns the columns of a star, or `None` if only the planner can find them. Any other item is
/// returned unchanged.
fn listed(
    item: &SelectItem,
    from: &[TableWithJoins],
    tables: &Tables<'_>,
) -> Option<Vec<SelectItem>> {
    use SelectItemQualifiedWildcardKind::ObjectName as Name;
    let has_keys = |join: &Join| {
        !matches!(
            constraint_of(&join.join_operator),
            Some(JoinConstraint::On(_) | JoinConstraint::None)
        )
    };
    let mut sources = tables_of(from);
    let is_alone = sources.len() == 1;
    let options = match item {
        SelectItem::Wildcard(_) if joins_of(from).into_iter().any(has_keys) => return None,
        SelectItem::Wildcard(options) => options,
        SelectItem::QualifiedWildcard(Name(name), options) => {
            sources.retain(|table| alias_of(table) == Some(name_of(name).to_lowercase()));
            options
        }
        other => return Some(vec![other.clone()]),
    };
    let mut items = Vec::new();
    let mut count = 0;
    for table in sources {
        if matches!(table, TableFactor::Derived { subquery, .. } if has_values(subquery)) {
            return None;
        }
        let columns = tables.of_table(table).filter(|names| !names.contains(&String::new()))?;
        count += columns.len();
        for name in kept(columns, options)? {
            let column = quoted(&name.to_lowercase());
            let expr = if is_alone {
                Expr::Identifier(column)
            } else {
                Expr::CompoundIdentifier(vec![quoted(&alias_of(table)?), column])
            };
            items.push(SelectItem::ExprWithAlias { expr, alias: Ident::new(name) });
        }
    }
    // The planner reports an unknown name in `EXCEPT`.
    let is_valid = !items.is_empty() && items.len() + excepted(options).count() == count;
    (is_valid && options.opt_replace.is_none()).then_some(items)
}

/// Qualifies the name of an array's element if a table has a column of that name. The element takes
/// precedence, unless the name is a `USING` key.
pub(super) fn prefer_elements(
    select: &mut Select,
    order: &mut Option<OrderBy>,
    tables: &Tables<'_>,
) {
    let all = tables_of(&select.from);
    if !all.iter().any(|table| matches!(table, TableFactor::UNNEST { .. })) {
        return;
    }
    let columns = all.into_iter().filter_map(|table| tables.of_table(table)).flatten();
    let mut shared: BTreeSet<String> = columns.map(|column| column.to_lowercase()).collect();
    for join in joins_of(&select.from) {
        if let Some(JoinConstraint::Using(keys)) = constraint_of(&join.join_operator) {
            for key in names_of(keys) {
                shared.remove(&key.value.to_lowercase());
            }
        }
    }
    let mut meant = Meanings::new();
    for from in &mut select.from {
        add_element(&mut from.relation, &shared, &mut meant);
        for join in &mut from.joins {
            add_element(&mut join.relation, &shared, &mut meant);
            replace(&mut join.join_operator, &meant);
        }
    }
    if !meant.is_empty() {
        replace_in_select(select, order, &meant);
    }
}

/// Adds the element of an `UNNEST` to `meant`, if its name is in `shared`. The array expression can
/// refer only to the elements of earlier arrays.
fn add_element(table: &mut TableFactor, shared: &BTreeSet<String>, meant: &mut Meanings) {
    let TableFactor::UNNEST { alias, array_exprs, .. } = table else { return };
    replace(array_exprs, meant);
    let Some(alias) = alias else { return };
    let name = alias.name.value.to_lowercase();
    if alias.columns.is_empty() && shared.contains(&name) {
        meant.insert(name, Expr::CompoundIdentifier(vec![alias.name.clone(); 2]));
    }
}

/// If a `SELECT AS VALUE` in FROM has an explicit alias, gives its column the same alias.
pub(super) fn name_value(table: &mut TableFactor) {
    if let TableFactor::Derived { subquery, alias: Some(alias), .. } = table
        && alias.columns.is_empty()
        && !alias.name.value.starts_with('$')
        && has_values(subquery)
    {
        alias.columns.push(TableAliasColumnDef { name: alias.name.clone(), data_type: None });
    }
}

/// Omits the offset from `x.*` for `UNNEST(…) AS x WITH OFFSET`, because the offset is not part of
/// the element.
pub(super) fn without_offsets(select: &mut Select) {
    use SelectItemQualifiedWildcardKind::ObjectName as Name;
    for table in tables_of(&select.from) {
        let TableFactor::UNNEST {
            alias: Some(alias), with_offset: true, with_offset_alias, ..
        } = table
        else {
            continue;
        };
        let offset = with_offset_alias.as_ref().map_or("offset", |name| &name.value[..]);
        for item in &mut select.projection {
            if let SelectItem::QualifiedWildcard(Name(name), options) = item
                && name_of(name).eq_ignore_ascii_case(&alias.name.value)
            {
                exclude(options, &offset.to_lowercase());
            }
        }
    }
}

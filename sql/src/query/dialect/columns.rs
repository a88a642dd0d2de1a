//! Determines the columns of queries and tables before planning. An unnamed column is represented
//! by an empty name. Throughout this module, `None` means that the columns are not known until the
//! query is planned.

use super::joins::{constraint_of, name_of as alias_of, names_of, tables_of};
use super::names::implicit;
use crate::parser::expression::name_of;
use sqlparser::ast::{
    Ident, JoinConstraint, ObjectName, Query, Select, SelectItem, SelectItemQualifiedWildcardKind,
    SetExpr, TableAlias, TableFactor, TableWithJoins, ValueTableMode, WildcardAdditionalOptions,
};
use std::iter::once;
use tables::Field;
use tables::catalog::Catalog;

/// The maximum number of columns to list for a `SELECT`. Each `WITH` query can double the count.
const COLUMNS_MAX: usize = 10_000;

/// A `WITH` query's lowercase name and its columns.
pub(super) type Defined = (String, Option<Vec<String>>);

/// Returns the positions of the result columns that Cloud Spanner leaves unnamed.
pub(crate) fn unnamed(query: &Query, catalog: &Catalog, result: &[Field]) -> Vec<usize> {
    let names = Tables::new(catalog).of_query(query);
    let names = names.filter(|names| names.len() == result.len());
    // The planner names such a column `unnest` or `$column0`, or uses its expression text.
    let is_invented = |name: &str| {
        (name == "unnest" || !name.chars().all(|char| char.is_alphanumeric() || char == '_'))
            && !query.to_string().contains(&format!("`{name}`"))
    };
    let is_unnamed = |index: &usize| match &names {
        Some(names) => names[*index].is_empty(),
        None => is_invented(&result[*index].name),
    };
    (0..result.len()).filter(is_unnamed).collect()
}

/// Returns the names of the result columns as the query or the schema spells them. The list is in
/// column order, but lacks the columns of system tables and the fields of an array's elements.
pub(crate) fn spellings(query: &Query, catalog: &Catalog) -> Vec<String> {
    Tables { is_partial: true, ..Tables::new(catalog) }.of_query(query).unwrap_or_default()
}

/// The tables that are in scope for part of a query.
#[derive(Clone)]
pub(super) struct Tables<'c> {
    pub(super) catalog: &'c Catalog,
    /// The `WITH` queries, outermost first.
    pub(super) with: Vec<Defined>,
    /// Whether columns that are not known are left out, instead of making the whole list unknown.
    is_partial: bool,
}

impl<'c> Tables<'c> {
    pub(super) fn new(catalog: &'c Catalog) -> Tables<'c> {
        Tables { catalog, with: Vec::new(), is_partial: false }
    }

    /// Brings the queries in a `WITH` clause into scope.
    pub(super) fn define(&mut self, query: &Query) {
        for table in query.with.iter().flat_map(|with| &with.cte_tables) {
            let columns = listed(&table.alias).or_else(|| self.of_query(&table.query));
            self.with.push((table.alias.name.value.to_lowercase(), columns));
        }
    }

    /// Looks up a `WITH` query by name.
    pub(super) fn defined(&self, name: &ObjectName) -> Option<&Defined> {
        let [name] = &name.0[..] else { return None };
        let name = name.as_ident()?.value.to_lowercase();
        self.with.iter().rfind(|(known, _)| *known == name)
    }

    /// Returns the columns that `*` expands to for a FROM item.
    pub(super) fn of_table(&self, table: &TableFactor) -> Option<Vec<String>> {
        self.all_of(table).or_else(|| self.is_partial.then(|| aliases_of_array(table)))
    }

    fn all_of(&self, table: &TableFactor) -> Option<Vec<String>> {
        match table {
            TableFactor::Table { alias: Some(alias), .. }
            | TableFactor::Derived { alias: Some(alias), .. }
                if !alias.columns.is_empty() =>
            {
                listed(alias)
            }
            TableFactor::Table { name, .. } => {
                if let Some((_, columns)) = self.defined(name) {
                    return columns.clone();
                }
                let all = self.catalog.find(&name_of(name))?.columns().iter();
                let shown = all.filter(|column| !column.hidden && !column.filling);
                Some(shown.map(|column| column.name.clone()).collect())
            }
            TableFactor::Derived { subquery, alias: Some(alias), .. } if has_values(subquery) => {
                Some(vec![alias.name.value.clone()])
            }
            TableFactor::Derived { subquery, .. } => self.of_query(subquery),
            TableFactor::NestedJoin { table_with_joins, .. } => {
                self.of_joins(Vec::new(), table_with_joins)
            }
            _ => None,
        }
    }

    fn of_query(&self, query: &Query) -> Option<Vec<String>> {
        let mut tables = self.clone();
        tables.define(query);
        match leftmost(&query.body) {
            SetExpr::Select(_) if has_values(query) => Some(vec![String::new()]),
            SetExpr::Select(select) => tables.of_select(select),
            SetExpr::Query(inner) => tables.of_query(inner),
            _ => None,
        }
    }

    fn of_select(&self, select: &Select) -> Option<Vec<String>> {
        use SelectItemQualifiedWildcardKind::ObjectName as Name;
        let mut names = Vec::new();
        for item in &select.projection {
            match item {
                SelectItem::UnnamedExpr(expr) => {
                    names.push(implicit(expr).map(|name| name.value.clone()).unwrap_or_default());
                }
                SelectItem::ExprWithAlias { alias, .. } => names.push(alias.value.clone()),
                SelectItem::Wildcard(options) => {
                    let mut from = select.from.iter();
                    let all = from.try_fold(Vec::new(), |all, from| self.of_joins(all, from))?;
                    names.extend(kept(all, options)?);
                }
                SelectItem::QualifiedWildcard(Name(name), options) => {
                    let name = Some(name_of(name).to_lowercase());
                    let mut tables = tables_of(&select.from).into_iter();
                    match tables.find(|table| alias_of(table) == name) {
                        Some(table) => names.extend(kept(self.of_table(table)?, options)?),
                        None if self.is_partial => {}
                        None => return None,
                    }
                }
                _ if self.is_partial => {}
                _ => return None,
            }
            if names.len() > COLUMNS_MAX {
                return None;
            }
        }
        Some(names)
    }

    /// Adds the columns of joined tables to `all`. The keys of `USING` move to the front.
    fn of_joins(&self, mut all: Vec<String>, from: &TableWithJoins) -> Option<Vec<String>> {
        all.extend(self.of_table(&from.relation)?);
        for join in &from.joins {
            all.extend(self.of_table(&join.relation)?);
            match constraint_of(&join.join_operator)? {
                JoinConstraint::Using(keys) => {
                    let keys: Vec<String> = names_of(keys).map(|key| key.value.clone()).collect();
                    all.retain(|name| !keys.iter().any(|key| key.eq_ignore_ascii_case(name)));
                    all = [keys, all].concat();
                }
                JoinConstraint::Natural => return None,
                _ => {}
            }
        }
        Some(all)
    }
}

/// The names that `UNNEST(…) AS x WITH OFFSET AS y` defines. Other FROM items have none.
fn aliases_of_array(table: &TableFactor) -> Vec<String> {
    let TableFactor::UNNEST { alias, with_offset_alias, .. } = table else { return Vec::new() };
    let names = alias.iter().map(|alias| &alias.name).chain(with_offset_alias);
    names.map(|name| name.value.clone()).collect()
}

/// Whether a query is a `SELECT AS VALUE`.
pub(super) fn has_values(query: &Query) -> bool {
    use ValueTableMode::{AsValue, DistinctAsValue};
    match leftmost(&query.body) {
        SetExpr::Select(select) => {
            matches!(select.value_table_mode, Some(AsValue | DistinctAsValue))
        }
        SetExpr::Query(inner) => has_values(inner),
        _ => false,
    }
}

/// The names in a star's `EXCEPT` list.
pub(super) fn excepted(options: &WildcardAdditionalOptions) -> impl Iterator<Item = &Ident> {
    let lists = options.opt_except.iter();
    lists.flat_map(|list| once(&list.first_element).chain(&list.additional_elements))
}

/// Whether a star has no options other than `EXCEPT` and `REPLACE`.
pub(super) fn is_standard(options: &WildcardAdditionalOptions) -> bool {
    let others =
        WildcardAdditionalOptions { opt_except: None, opt_replace: None, ..options.clone() };
    others == WildcardAdditionalOptions::default()
}

/// Applies the `EXCEPT` and `REPLACE` lists of a star to the names of its columns.
pub(super) fn kept(
    mut names: Vec<String>,
    options: &WildcardAdditionalOptions,
) -> Option<Vec<String>> {
    names.retain(|name| !excepted(options).any(|but| but.value.eq_ignore_ascii_case(name)));
    for new in options.opt_replace.iter().flat_map(|list| &list.items) {
        let new = &new.column_name.value;
        names
            .iter_mut()
            .filter(|name| name.eq_ignore_ascii_case(new))
            .for_each(|name| name.clone_from(new));
    }
    is_standard(options).then_some(names)
}

/// The columns that an alias lists: `AS t (a, b)`.
fn listed(alias: &TableAlias) -> Option<Vec<String>> {
    let names = alias.columns.iter().map(|column| column.name.value.clone());
    (!alias.columns.is_empty()).then(|| names.collect())
}

fn leftmost(mut body: &SetExpr) -> &SetExpr {
    while let SetExpr::SetOperation { left, .. } = body {
        body = left;
    }
    body
}

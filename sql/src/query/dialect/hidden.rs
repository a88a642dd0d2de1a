//! Leaves hidden columns out of `SELECT *`. A column is hidden if it is declared as `HIDDEN`, or if
//! it is new and its values are still being computed.
//!
//! ```text
//!   SELECT * FROM t, UNNEST([7]) AS x  ─▶  SELECT * EXCEPT (secret) FROM …
//!   SELECT * FROM t, u                 ─▶  SELECT t.* EXCEPT (secret), u.* FROM …
//! ```
//!
//! The second form is used if another source may have a column with the same name as the hidden
//! column. DataFusion would then not know which of the two columns `EXCEPT` means.
//!
//! The same pass resolves other names that depend on the tables' columns: `USING` keys, and table
//! names used as values. It also renames duplicate columns in subqueries.

mod repeats;
mod rows;
mod using;

use super::columns::{Defined, Tables};
use super::joins::{constraint_of, join_commas};
use crate::parser::expression::name_of;
use crate::query::scan::batch::name_in_queries;
use sqlparser::ast::{
    ExceptSelectItem, Expr, Ident, JoinConstraint, ObjectName, OrderBy, Query, Select, SelectItem,
    SelectItemQualifiedWildcardKind, SetExpr, TableAlias, TableFactor, TableWithJoins, VisitMut,
    VisitorMut, WildcardAdditionalOptions,
};
use std::collections::{BTreeSet, VecDeque};
use std::iter::once;
use std::ops::ControlFlow;
use tables::Error;
use tables::catalog::{Catalog, Column};
use tables::internal::Result;

/// Rewrites each `*` in a query to omit hidden columns. Also merges `USING` keys, and replaces
/// table names that are used as values.
///
/// # Errors
/// `Unsupported` or `UnknownColumn` if the columns of a `*` with `USING` cannot be found.
pub(crate) fn leave_out(query: &mut Query, catalog: &Catalog) -> Result<()> {
    let has_hidden = catalog.tables().any(|table| table.columns().iter().any(is_hidden));
    let tables = Tables::new(catalog);
    match query.visit(&mut Stars { tables, has_hidden, unnamed: 0, scopes: Vec::new() }) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(error) => Err(error),
    }
}

fn is_hidden(column: &Column) -> bool {
    column.hidden || column.filling
}

struct Stars<'c> {
    /// The tables in scope for the part of the query being visited.
    tables: Tables<'c>,
    /// Whether any table of the catalog has a hidden column.
    has_hidden: bool,
    /// The number of unnamed FROM-clause subqueries seen so far.
    unnamed: u32,
    /// The `WITH` clauses of the enclosing queries.
    scopes: Vec<Scope>,
}

/// The `WITH` clause of a query.
struct Scope {
    /// The number of `WITH` queries that were in scope before this clause.
    start: usize,
    /// The `WITH` queries that have not been visited yet. A `WITH` query can use only the names
    /// that are defined before it.
    pending: VecDeque<Defined>,
}

/// The sources in a FROM clause, in order.
#[derive(Default)]
struct Sources {
    all: Vec<Source>,
    /// Whether `*` must be kept, because `t.*, u.*, …` would return different columns.
    needs_star: bool,
}

/// A table, subquery or array in FROM.
struct Source {
    name: ObjectName,
    /// The names of all columns, or `None` if they are not known until planning.
    columns: Option<Vec<String>>,
    /// The columns that `*` returns, in their original spelling, or `None` if they are not known
    /// until planning.
    shown: Option<Vec<String>>,
    /// For an array, the lowercase name of its element.
    element: Option<String>,
    hidden: BTreeSet<String>,
    /// The `USING` keys, which `*` returns before the other columns.
    merged: BTreeSet<String>,
}

impl Source {
    fn may_have(&self, column: &str) -> bool {
        match &self.columns {
            Some(columns) => columns.iter().any(|known| known.eq_ignore_ascii_case(column)),
            // A name that starts with `$` belongs to a column that is still being filled. Only
            // tables have such columns, and this source is not a table, because its columns are
            // unknown.
            None => !column.starts_with('$'),
        }
    }

    /// Returns the spelling of a column, if `*` is known to return it.
    fn spelling(&self, column: &str) -> Option<&str> {
        let mut shown = self.shown.iter().flatten();
        shown.find(|known| known.eq_ignore_ascii_case(column)).map(String::as_str)
    }

    /// Whether `name.*` refers to this source.
    fn is_named(&self, name: &ObjectName) -> bool {
        let own = name_of(&self.name).to_lowercase();
        let name = name_of(name).to_lowercase();
        own == name || own.ends_with(&format!(".{name}"))
    }
}

impl Stars<'_> {
    /// Rewrites each `SELECT` in the body of a query, except those in parentheses.
    fn rewrite_body(&mut self, query: &mut Query) -> Result<()> {
        if let SetExpr::Select(select) = &mut *query.body {
            // The outermost query's columns are renamed only if the planner refuses them.
            if !self.scopes.is_empty() {
                repeats::rename(select, &query.order_by);
            }
            return self.rewrite(select, &mut query.order_by);
        }
        let mut rest = vec![&mut *query.body];
        while let Some(body) = rest.pop() {
            match body {
                SetExpr::Select(select) => {
                    repeats::rename(select, &None);
                    self.rewrite(select, &mut None)?;
                }
                SetExpr::SetOperation { left, right, .. } => {
                    rest.extend([&mut **right, &mut **left]);
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn rewrite(&mut self, select: &mut Select, order: &mut Option<OrderBy>) -> Result<()> {
        join_commas(select);
        rows::list_fields(select, &self.tables);
        rows::without_offsets(select);
        rows::prefer_elements(select, order, &self.tables);
        rows::as_structs(select, order, &self.tables);
        let has_keys = using::is_needed(select);
        if !self.has_hidden && !has_keys {
            return Ok(());
        }
        let mut sources = Sources::default();
        select.from.iter_mut().for_each(|from| self.add_all(from, &mut sources));
        if has_keys {
            using::rewrite(select, order, &mut sources.all)?;
        }
        if sources.all.iter().any(|source| !source.hidden.is_empty()) {
            let items = std::mem::take(&mut select.projection).into_iter();
            select.projection = items.flat_map(|item| without_hidden(item, &sources)).collect();
        }
        Ok(())
    }

    fn add_all(&mut self, from: &mut TableWithJoins, sources: &mut Sources) {
        self.add(&mut from.relation, sources);
        for join in &mut from.joins {
            self.add(&mut join.relation, sources);
            let by = constraint_of(&join.join_operator);
            sources.needs_star |=
                matches!(by, Some(JoinConstraint::Using(_) | JoinConstraint::Natural));
        }
    }

    /// Adds a source. A source without a name gets an alias, so that `alias.*` can refer to it.
    fn add(&mut self, table: &mut TableFactor, sources: &mut Sources) {
        let mut hidden = BTreeSet::new();
        let mut element_name = None;
        let shown = self.tables.of_table(table);
        let (name, columns) = match table {
            TableFactor::Table { name, alias, .. } => {
                let is_subquery = self.tables.defined(name).is_some();
                let found = self.tables.catalog.find(&name_of(name)).filter(|_| !is_subquery);
                let columns = found.map(|table| table.columns());
                let all = columns.into_iter().flatten();
                hidden.extend(all.filter(|column| is_hidden(column)).map(name_in_queries));
                let columns = columns.map(|all| all.iter().map(name_in_queries).collect());
                let own = alias.as_ref().map(|alias| ObjectName::from(vec![alias.name.clone()]));
                (own.unwrap_or_else(|| name.clone()), columns)
            }
            TableFactor::Derived { alias, .. } => {
                let alias = alias.get_or_insert_with(|| {
                    self.unnamed += 1;
                    named(&format!("$source{}", self.unnamed))
                });
                (ObjectName::from(vec![alias.name.clone()]), shown.clone())
            }
            TableFactor::UNNEST { alias, array_exprs, with_offset_alias, .. } => {
                // Use `unnest` as the default alias, as the planner does.
                let alias = alias.get_or_insert_with(|| named("unnest"));
                let element = alias.columns.first().map_or(&alias.name, |column| &column.name);
                element_name = Some(element.value.to_lowercase());
                let position = with_offset_alias.as_ref().map_or("offset", |name| &name.value[..]);
                let columns = vec![element.value.clone(), position.to_owned()];
                let columns = (!has_fields(array_exprs)).then_some(columns);
                (ObjectName::from(vec![alias.name.clone()]), columns)
            }
            TableFactor::NestedJoin { table_with_joins, .. } => {
                return self.add_all(table_with_joins, sources);
            }
            _ => {
                sources.needs_star = true;
                return;
            }
        };
        let element = element_name;
        let merged = BTreeSet::new();
        sources.all.push(Source { name, columns, shown, element, hidden, merged });
    }
}

impl VisitorMut for Stars<'_> {
    type Break = Error;

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<Error> {
        let start = self.tables.with.len();
        self.tables.define(query);
        if let Err(error) = self.rewrite_body(query) {
            return ControlFlow::Break(error);
        }
        let is_recursive = query.with.as_ref().is_some_and(|with| with.recursive);
        let pending = if is_recursive { Vec::new() } else { self.tables.with.split_off(start) };
        self.scopes.push(Scope { start, pending: pending.into() });
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &mut Query) -> ControlFlow<Error> {
        if let Some(scope) = self.scopes.pop() {
            self.tables.with.truncate(scope.start);
        }
        if let Some(scope) = self.scopes.last_mut() {
            self.tables.with.extend(scope.pending.pop_front());
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, table: &mut TableFactor) -> ControlFlow<Error> {
        rows::name_value(table);
        ControlFlow::Continue(())
    }
}

fn named(name: &str) -> TableAlias {
    let name = Ident::with_quote('`', name);
    TableAlias { explicit: true, name, columns: Vec::new(), at: None }
}

/// Whether the elements of an array literal are rows with several columns.
fn has_fields(arrays: &[Expr]) -> bool {
    let [Expr::Array(array)] = arrays else { return false };
    matches!(array.elem.first(), Some(Expr::Tuple(_) | Expr::Struct { .. }))
}

/// Excludes hidden columns from a star. If several sources share a hidden column's name, replaces
/// `*` with one star per source.
fn without_hidden(mut item: SelectItem, sources: &Sources) -> Vec<SelectItem> {
    let all = &sources.all;
    match &mut item {
        SelectItem::Wildcard(options) => {
            let hidden: BTreeSet<&String> = all.iter().flat_map(|source| &source.hidden).collect();
            let is_shared =
                |name: &&String| all.iter().filter(|source| source.may_have(name)).count() > 1;
            let is_plain = *options == WildcardAdditionalOptions::default();
            if is_plain && !sources.needs_star && hidden.iter().any(is_shared) {
                return all.iter().map(star).collect();
            }
            hidden.into_iter().for_each(|name| exclude(options, name));
        }
        SelectItem::QualifiedWildcard(
            SelectItemQualifiedWildcardKind::ObjectName(name),
            options,
        ) => {
            if let Some(source) = all.iter().find(|source| source.is_named(name)) {
                source.hidden.iter().for_each(|name| exclude(options, name));
            }
        }
        _ => {}
    }
    vec![item]
}

/// Builds `source.*`, without the hidden columns and the `USING` keys.
fn star(source: &Source) -> SelectItem {
    let mut options = WildcardAdditionalOptions::default();
    source.hidden.union(&source.merged).for_each(|name| exclude(&mut options, name));
    let kind = SelectItemQualifiedWildcardKind::ObjectName(source.name.clone());
    SelectItem::QualifiedWildcard(kind, options)
}

/// Adds a column to a star's `EXCEPT` list, unless it is already listed. DataFusion refuses
/// duplicates.
fn exclude(options: &mut WildcardAdditionalOptions, name: &str) {
    let column = Ident::with_quote('`', name);
    let Some(except) = &mut options.opt_except else {
        let additional_elements = Vec::new();
        options.opt_except = Some(ExceptSelectItem { first_element: column, additional_elements });
        return;
    };
    let mut known = once(&except.first_element).chain(&except.additional_elements);
    if !known.any(|known| known.value.eq_ignore_ascii_case(name)) {
        except.additional_elements.push(column);
    }
}

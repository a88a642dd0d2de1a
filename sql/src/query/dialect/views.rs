//! Replaces views with their queries before a statement is planned.
//!
//! Each table name in a view's query gets a [mark](hints::plain). Otherwise the same name in a
//! `WITH` clause around the view would hide the table. The mark also records which rights apply to
//! the table: all rights inside a view with `SQL SECURITY DEFINER`, and otherwise the session's
//! rights.

use crate::parser::expression::{name_of, with_names};
use crate::parser::{Ast, hints, parse};
use sqlparser::ast::{
    Ident, ObjectName, ObjectNamePart, Query, TableAlias, TableFactor, VisitMut, VisitorMut,
};
use std::cell::Cell;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use tables::catalog::{Catalog, Object, View};
use tables::internal::Result;
use tables::{Error, ErrorKind};

/// The maximum nesting depth of views.
const DEPTH_MAX: usize = 20;
/// The maximum number of view references in a query, including references inside views. Each level
/// of nesting can multiply the count.
const USES_MAX: usize = 1_000;

/// Replaces all views in a query.
///
/// # Errors
/// Fails if views are nested too deeply or referenced too often, or with `PermissionDenied` if the
/// session may not read a view.
pub(crate) fn expand(query: &mut Query, catalog: &Catalog) -> Result<()> {
    let has_views = catalog.objects.iter().any(|object| object.view().is_some());
    if has_views { expand_within(query, catalog, 0, false, &Cell::new(0)) } else { Ok(()) }
}

fn expand_within(
    query: &mut Query,
    catalog: &Catalog,
    depth: usize,
    has_all_rights: bool,
    uses: &Cell<usize>,
) -> Result<()> {
    if depth > DEPTH_MAX {
        return Err(Error::unsupported("views are nested too deeply"));
    }
    match query.visit(&mut Expansion { catalog, depth, has_all_rights, uses, with: Vec::new() }) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(error) => Err(error),
    }
}

struct Expansion<'c> {
    catalog: &'c Catalog,
    /// The number of views that enclose the query, or 0 if the query is part of the statement
    /// itself.
    depth: usize,
    /// Whether one of the enclosing views has `SQL SECURITY DEFINER`.
    has_all_rights: bool,
    /// The number of views expanded so far in the statement.
    uses: &'c Cell<usize>,
    /// The names that the enclosing queries define with `WITH`.
    with: Vec<BTreeSet<String>>,
}

impl Expansion<'_> {
    /// Returns a view's query with all nested views expanded.
    fn query_of(&self, object: &Object, view: &View) -> Result<Box<Query>> {
        if let Some(rights) = self.catalog.rights.as_ref().filter(|_| !self.has_all_rights) {
            rights.try_check_view(object)?;
        }
        self.uses.set(self.uses.get() + 1);
        if self.uses.get() > USES_MAX {
            let message = format!("the query uses views more than {USES_MAX} times");
            return Err(Error::new(ErrorKind::Limit, message)
                .with_hint("the views that a view reads count again for each of its uses"));
        }
        let Ast::Query(mut query) = parse(&view.query)? else {
            return Err(Error::internal("the query of a view cannot be read"));
        };
        let has_all_rights = self.has_all_rights || view.is_definer;
        expand_within(&mut query, self.catalog, self.depth + 1, has_all_rights, self.uses)?;
        Ok(query)
    }
}

impl VisitorMut for Expansion<'_> {
    type Break = Error;

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<Error> {
        self.with.push(with_names(query));
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &mut Query) -> ControlFlow<Error> {
        self.with.pop();
        ControlFlow::Continue(())
    }

    /// Replaces a view with its query. This happens after the name has been visited, so that the
    /// visitor does not enter the query.
    fn post_visit_table_factor(&mut self, table: &mut TableFactor) -> ControlFlow<Error> {
        // The dialect refuses tables and views with a version (`FOR SYSTEM_TIME`).
        let TableFactor::Table { name, alias, args: None, version: None, sample, .. } = table
        else {
            return ControlFlow::Continue(());
        };
        let written = name_of(name);
        let lower = written.to_lowercase();
        if self.with.iter().any(|with| with.contains(&lower)) {
            return ControlFlow::Continue(());
        }
        let short = lower.rsplit('.').next().unwrap_or_default().to_owned();
        let own_name = || TableAlias {
            explicit: true,
            name: Ident::with_quote('`', short.clone()),
            columns: Vec::new(),
            at: None,
        };
        let found = self.catalog.objects.find(&written);
        match found.and_then(|object| Some((object, object.view()?))) {
            Some((object, view)) => {
                let subquery = match self.query_of(object, view) {
                    Ok(query) => query,
                    Err(error) => return ControlFlow::Break(error),
                };
                let alias = Some(alias.take().unwrap_or_else(own_name));
                let sample = sample.take();
                *table = TableFactor::Derived { lateral: false, subquery, alias, sample };
            }
            None if self.depth > 0 => {
                alias.get_or_insert_with(own_name);
                mark(name, self.has_all_rights);
            }
            None => {}
        }
        ControlFlow::Continue(())
    }
}

/// Adds the table marker to the last part of `name`. A `FORCE_INDEX` hint that the name already
/// contains is preserved.
pub(crate) fn mark(name: &mut ObjectName, has_all_rights: bool) {
    let last = name.0.pop().and_then(|part| part.as_ident().cloned());
    if let Some(last) = last {
        let marked = if has_all_rights {
            hints::with_all_rights(&last.value)
        } else {
            hints::plain(&last.value)
        };
        name.0.push(ObjectNamePart::Identifier(Ident::with_quote('`', marked)));
    }
}

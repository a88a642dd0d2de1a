//! Checks the query of a new view. Cloud Spanner demands that a later change of a table cannot
//! change what a name in it means.

use super::syntax::{Examiner, flow};
use super::{refusal, refuse_if};
use crate::bind::ResultColumn;
use crate::googlesql::parse::expression::{name_of, unit_of};
use crate::googlesql::parse::graph;
use crate::syntax::walk;
use sqlparser::ast::{
    AccessExpr, Expr, Query, Select, SelectItem, TableFactor, TableWithJoins, Visitor,
};
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use tables::Error;
use tables::Result;
use tables::catalog::Catalog;

pub(super) fn check(query: &Query, columns: &[ResultColumn], catalog: &Catalog) -> Result<()> {
    Examiner::of(catalog).outermost(query)?;
    let mut seen = BTreeSet::new();
    let is_value = query.body.as_select().is_some_and(|select| select.value_table_mode.is_some());
    for ResultColumn { field, is_named, .. } in columns.iter().filter(|_| !is_value) {
        let is_new = *is_named && seen.insert(field.name.to_lowercase());
        refuse_if(!is_new, "a column of a view without a name of its own", "add AS and a name")?;
    }
    walk::visit(query, &mut Selects { catalog }).break_value().map_or(Ok(()), Err)
}

/// Visits each `SELECT`.
struct Selects<'c> {
    catalog: &'c Catalog,
}

impl Visitor for Selects<'_> {
    type Break = Error;

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<Error> {
        flow(refuse_if(query.with.is_some(), "WITH in a view", "write a subquery"))?;
        flow(refuse_if(!query.locks.is_empty(), "FOR UPDATE in a view", "add it to the query"))
    }

    fn pre_visit_select(&mut self, select: &Select) -> ControlFlow<Error> {
        let is_star = |item: &SelectItem| {
            matches!(item, SelectItem::Wildcard(_) | SelectItem::QualifiedWildcard(..))
        };
        // The parser writes a graph query in braces with a star.
        let has_braces = matches!(&select.from[..], [only]
            if graph::call_of(&only.relation).is_some_and(|(outline, _)| outline.starts_with('{')));
        flow(refuse_if(
            select.projection.iter().any(is_star) && !has_braces,
            "`*` in a view",
            "list the columns",
        ))?;
        let mut names = Names::default();
        select.from.iter().for_each(|item| names.add(item, self.catalog));
        // The other clauses see the names of the select list first.
        walk::visit(&select.projection, &mut names)?;
        walk::visit(&select.from, &mut names)?;
        walk::visit(&select.selection, &mut names)
    }
}

/// Finds the columns that one `SELECT` names without their tables.
#[derive(Default)]
struct Names {
    /// The columns of its tables in lower case, each with the name of its table in the query.
    columns: Vec<(String, String)>,
    /// Names that mean something else: tables, elements, units and fields.
    others: BTreeSet<String>,
    /// The number of enclosing subqueries.
    depth: usize,
}

impl Names {
    fn add(&mut self, item: &TableWithJoins, catalog: &Catalog) {
        for factor in item.joins.iter().map(|join| &join.relation).chain([&item.relation]) {
            match factor {
                TableFactor::Table { name, alias, .. } => {
                    let name = name_of(name);
                    let shown = alias.as_ref().map_or(&name, |alias| &alias.name.value);
                    self.others.insert(shown.to_lowercase());
                    let columns = catalog.find(&name).into_iter().flat_map(|of| of.columns());
                    self.columns.extend(columns.map(|of| (of.name.to_lowercase(), shown.clone())));
                }
                TableFactor::UNNEST { alias, with_offset_alias, .. } => {
                    let names = alias.iter().map(|alias| &alias.name).chain(with_offset_alias);
                    self.others.extend(names.map(|name| name.value.to_lowercase()));
                }
                TableFactor::NestedJoin { table_with_joins, .. } => {
                    self.add(table_with_joins, catalog);
                }
                _ => {}
            }
        }
    }

    fn check(&self, written: &str) -> Result<()> {
        let name = written.to_lowercase();
        match self.columns.iter().find(|(own, _)| *own == name) {
            Some((_, table)) if self.depth == 0 && !self.others.contains(&name) => {
                let feature = format!("the column `{written}` without its table in a view");
                Err(refusal(feature, format!("write {table}.{written}")))
            }
            _ => Ok(()),
        }
    }
}

impl Visitor for Names {
    type Break = Error;

    fn pre_visit_query(&mut self, _: &Query) -> ControlFlow<Error> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &Query) -> ControlFlow<Error> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<Error> {
        match expr {
            Expr::Identifier(name) => return flow(self.check(&name.value)),
            Expr::Function(call) => {
                self.others
                    .extend(unit_of(&call.name, &call.args).map(|of| of.value.to_lowercase()));
            }
            Expr::CompoundFieldAccess { access_chain, .. } => {
                for step in access_chain {
                    if let AccessExpr::Dot(Expr::Identifier(field)) = step {
                        self.others.insert(field.value.to_lowercase());
                    }
                }
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }
}

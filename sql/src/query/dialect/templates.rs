//! Query templates that the dialect wraps around the tables and subqueries of a statement.

use crate::parser::expression::name_of;
use crate::parser::{self, Ast};
use sqlparser::ast::{Query, SetExpr, TableFactor, VisitMut, VisitorMut};
use std::convert::Infallible;
use std::ops::ControlFlow;
use std::vec::IntoIter;
use tables::Error;
use tables::internal::Result;

/// The placeholder table name in a template. It is replaced with a table or subquery of the
/// statement.
const TABLE: &str = "$table";

/// Parses a query and replaces each occurrence of `$table` with the next of `sources`.
pub(super) fn query(text: &str, sources: Vec<TableFactor>) -> Result<Box<Query>> {
    let Ast::Query(mut query) = parser::parse(text)? else {
        return Err(Error::internal("the template is a query"));
    };
    // This visitor never stops early.
    let _ = query.visit(&mut Sources(sources.into_iter()));
    Ok(query)
}

struct Sources(IntoIter<TableFactor>);

impl VisitorMut for Sources {
    type Break = Infallible;

    // Replace the table after visiting it, so that the visitor does not enter the new source.
    fn post_visit_table_factor(&mut self, table: &mut TableFactor) -> ControlFlow<Infallible> {
        if let TableFactor::Table { name, .. } = &*table
            && name_of(name) == TABLE
            && let Some(source) = self.0.next()
        {
            *table = source;
        }
        ControlFlow::Continue(())
    }
}

/// Wraps a `SELECT` or a set operation as a subquery for a FROM clause.
pub(super) fn subquery(set: &SetExpr) -> Result<TableFactor> {
    let subquery = match set {
        SetExpr::Query(query) => query.clone(),
        set => {
            let mut subquery = query("SELECT 1", Vec::new())?;
            *subquery.body = set.clone();
            subquery
        }
    };
    Ok(TableFactor::Derived { lateral: false, subquery, alias: None, sample: None })
}

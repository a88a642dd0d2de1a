//! Cloud Spanner computes an approximate distance only to find the nearest rows in a vector index.

use super::refusal;
use super::syntax::flow;
use crate::googlesql::parse::graph::{self, ast::Statement};
use crate::syntax::{Ast, walk};
use sqlparser::ast::{
    Expr, FunctionArg, FunctionArgExpr, FunctionArguments, Ident, OrderBy, OrderByKind, Query,
    SelectItem, TableFactor, Visitor,
};
use std::ops::ControlFlow;
use tables::catalog::{Catalog, Object};
use tables::{Error, Result};

/// Each function, with the `distance_type` of its index.
const FUNCTIONS: [(&str, &str); 3] = [
    ("APPROX_COSINE_DISTANCE", "COSINE"),
    ("APPROX_DOT_PRODUCT", "DOT_PRODUCT"),
    ("APPROX_EUCLIDEAN_DISTANCE", "EUCLIDEAN"),
];

/// Examines a query in either dialect.
pub(crate) fn check(ast: &Ast, catalog: &Catalog) -> Result<()> {
    let (Ast::Query(query) | Ast::Explain { query, .. }) = ast else { return Ok(()) };
    walk::visit(query, &mut Calls { catalog, sorting: Vec::new() })
        .break_value()
        .map_or(Ok(()), Err)
}

struct Calls<'c> {
    catalog: &'c Catalog,
    /// For each enclosing query, the only keys of `ORDER BY` with `LIMIT`.
    sorting: Vec<Vec<Expr>>,
}

fn sort_key(query: &Query) -> Option<&Expr> {
    let OrderBy { kind: OrderByKind::Expressions(keys), .. } = query.order_by.as_ref()? else {
        return None;
    };
    let ([key], Some(_)) = (&keys[..], &query.limit_clause) else { return None };
    let items = query.body.as_select().map_or(&[][..], |select| &select.projection);
    let named = items.iter().find_map(|item| match (item, &key.expr) {
        (SelectItem::ExprWithAlias { expr, alias }, Expr::Identifier(name)) => {
            alias.value.eq_ignore_ascii_case(&name.value).then_some(expr)
        }
        _ => None,
    });
    named.or(Some(&key.expr))
}

/// The same for the statements of a graph query. An earlier statement can give a key its name.
fn graph_sort_keys(query: &graph::ast::Query) -> Vec<&Expr> {
    let (mut named, mut keys, mut order) = (Vec::new(), Vec::new(), &[][..]);
    for statement in query.statements() {
        let page = match statement {
            Statement::Let(all) => {
                named.extend(all.iter().map(|(name, value)| (name, value)));
                None
            }
            Statement::Order(own) => {
                order = own;
                None
            }
            Statement::Page(page) => Some(&**page),
            Statement::Return(own) => {
                named.extend(own.items.iter().filter_map(|item| match item {
                    SelectItem::ExprWithAlias { expr, alias } => Some((alias, expr)),
                    _ => None,
                }));
                order = &own.order;
                Some(&own.page)
            }
            _ => {
                order = &[];
                None
            }
        };
        if let ([key], Some(_)) = (order, page.and_then(|page| page.limit.as_ref())) {
            let is_key = |name: &Ident| matches!(&key.expr, Expr::Identifier(own) if own.value.eq_ignore_ascii_case(&name.value));
            keys.push(
                named.iter().rfind(|(name, _)| is_key(name)).map_or(&key.expr, |found| found.1),
            );
        }
    }
    keys
}

impl Calls<'_> {
    fn call(&self, expr: &Expr) -> Result<()> {
        let Expr::Function(call) = expr else { return Ok(()) };
        let written = call.name.0.last().and_then(|part| part.as_ident()).map(|name| &name.value);
        let is_meant =
            |(name, _): &&(&str, &str)| written.is_some_and(|own| own.eq_ignore_ascii_case(name));
        let (Some((name, distance)), FunctionArguments::List(list)) =
            (FUNCTIONS.iter().find(is_meant), &call.args)
        else {
            return Ok(());
        };
        let exact = format!("call {} for the exact distance", &name["APPROX_".len()..]);
        if !self.sorting.last().is_some_and(|keys| keys.contains(expr)) {
            return Err(refusal(
                format!("{name} except as the one key of ORDER BY … LIMIT"),
                exact,
            ));
        }
        if !list.args.iter().any(|argument| matches!(argument, FunctionArg::Named { .. })) {
            return Err(refusal(format!("{name} without options"), "give num_leaves_to_search"));
        }
        let names = list.args.iter().filter_map(column_name);
        if !names.flat_map(|name| self.columns_called(name)).any(|of| self.has_index(of, distance))
        {
            return Err(refusal(format!("{name} without a vector index for {distance}"), exact));
        }
        Ok(())
    }

    /// A name, and the columns that are properties with that name in some graph.
    fn columns_called<'n>(&'n self, name: &'n str) -> impl Iterator<Item = &'n str> {
        let tables =
            self.catalog.objects.iter().filter_map(Object::graph).flat_map(|of| &of.elements);
        let all = tables.flat_map(|table| table.properties());
        let own = all.filter(move |property| property.name.eq_ignore_ascii_case(name));
        own.map(|property| property.value.trim_matches('`')).chain([name])
    }

    fn has_index(&self, column: &str, distance: &str) -> bool {
        self.catalog.objects.iter().filter_map(Object::vector_index).any(|index| {
            let table = self.catalog.by_id(index.table);
            let indexed =
                table.and_then(|table| table.definition().column(*index.columns.first()?));
            let mut options = index.options.iter();
            indexed.is_some_and(|own| own.name.eq_ignore_ascii_case(column))
                && options.any(|(name, value)| {
                    name == "distance_type" && value.eq_ignore_ascii_case(distance)
                })
        })
    }
}

fn column_name(argument: &FunctionArg) -> Option<&str> {
    match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::Identifier(name))) => Some(&name.value),
        FunctionArg::Unnamed(FunctionArgExpr::Expr(Expr::CompoundIdentifier(path))) => {
            Some(&path.last()?.value)
        }
        _ => None,
    }
}

impl Visitor for Calls<'_> {
    type Break = Error;

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<Error> {
        self.sorting.push(sort_key(query).into_iter().cloned().collect());
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &Query) -> ControlFlow<Error> {
        self.sorting.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &TableFactor) -> ControlFlow<Error> {
        let query =
            graph::call_of(factor).and_then(|(outline, rest)| graph::query(outline, rest).ok());
        if let Some((query, keys)) = query.zip(self.sorting.last_mut()) {
            keys.extend(graph_sort_keys(&query).into_iter().cloned());
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<Error> {
        flow(self.call(expr))
    }
}

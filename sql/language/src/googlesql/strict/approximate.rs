//! Cloud Spanner computes an approximate distance only to find the nearest rows in a vector index.

use super::refusal;
use super::syntax::flow;
use crate::googlesql::parse::graph::{self, ast::Statement};
use crate::syntax::{Ast, walk};
use sqlparser::ast::{
    Expr, FunctionArg, FunctionArgExpr, FunctionArguments, Ident, OrderBy, OrderByKind, Query,
    SelectItem, TableFactor, Visitor,
};
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use tables::catalog::{Catalog, Object, VectorIndex};
use tables::json::{Json, Numbers};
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
    let mut present = BTreeSet::new();
    let _ = walk::expressions(query, |part| {
        if let Expr::IsNotNull(operand) = part {
            present.extend(name_of(operand).map(str::to_lowercase));
        }
        ControlFlow::<()>::Continue(())
    });
    walk::visit(query, &mut Calls { catalog, sorting: Vec::new(), present })
        .break_value()
        .map_or(Ok(()), Err)
}

struct Calls<'c> {
    catalog: &'c Catalog,
    /// For each enclosing query, the only keys of `ORDER BY` with `LIMIT`.
    sorting: Vec<Vec<Expr>>,
    /// The columns that the statement tests with `IS NOT NULL`, in lower case.
    present: BTreeSet<String>,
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
        let options = list.args.iter().find_map(|argument| match argument {
            FunctionArg::Named { arg: FunctionArgExpr::Expr(options), .. } => Some(options),
            _ => None,
        });
        if options.is_none_or(lacks_leaves) {
            return Err(refusal(format!("{name} without its option"), "give num_leaves_to_search"));
        }
        let names = list.args.iter().filter_map(column_name);
        let names = names.flat_map(|name| self.columns_called(name));
        let indexes = Vec::from_iter(names.flat_map(|of| self.indexes(of, distance)));
        let Some(first) = indexes.first() else {
            return Err(refusal(format!("{name} without a vector index for {distance}"), exact));
        };
        match self.untested(first) {
            Some(column) if indexes.iter().all(|index| self.untested(index).is_some()) => {
                Err(refusal(
                    format!("{name} for rows that its index lacks"),
                    format!("add WHERE {column} IS NOT NULL"),
                ))
            }
            _ => Ok(()),
        }
    }

    /// A column that can be NULL, and that the index tests, but not the statement.
    fn untested(&self, index: &VectorIndex) -> Option<&str> {
        let table = self.catalog.by_id(index.table)?.definition();
        let columns = index.filter.iter().filter_map(|id| table.column(*id));
        let tested = || self.present.iter().flat_map(|name| self.columns_called(name));
        let mut names = columns.filter(|column| !column.not_null).map(|column| &column.name[..]);
        names.find(|name| !tested().any(|own| own.eq_ignore_ascii_case(name)))
    }

    /// A name, and the columns that are properties with that name in some graph.
    fn columns_called<'n>(&'n self, name: &'n str) -> impl Iterator<Item = &'n str> {
        let tables =
            self.catalog.objects.iter().filter_map(Object::graph).flat_map(|of| &of.elements);
        let all = tables.flat_map(|table| table.properties());
        let own = all.filter(move |property| property.name.eq_ignore_ascii_case(name));
        own.map(|property| property.value.trim_matches('`')).chain([name])
    }

    fn indexes<'i>(
        &'i self,
        column: &'i str,
        distance: &'i str,
    ) -> impl Iterator<Item = VectorIndex> {
        self.catalog.vector_indexes().map(|(_, index)| index).filter(move |index| {
            let table = self.catalog.by_id(index.table);
            let indexed =
                table.and_then(|table| table.definition().column(*index.columns.first()?));
            let has = |option: &str, expected: &str| {
                index
                    .options
                    .iter()
                    .any(|(name, value)| name == option && value.eq_ignore_ascii_case(expected))
            };
            indexed.is_some_and(|own| own.name.eq_ignore_ascii_case(column))
                && has("distance_type", distance)
        })
    }
}

/// Whether the options are a literal without `num_leaves_to_search`.
fn lacks_leaves(options: &Expr) -> bool {
    let text = match options {
        Expr::TypedString(literal) => literal.value.clone().into_string(),
        Expr::Value(literal) => literal.value.clone().into_string(),
        Expr::Cast { expr, .. } => return lacks_leaves(expr),
        _ => None,
    };
    text.is_some_and(|text| {
        !matches!(Json::parse(&text, Numbers::AsWritten), Ok(Json::Object(members))
            if members.iter().any(|(name, _)| name == "num_leaves_to_search"))
    })
}

fn column_name(argument: &FunctionArg) -> Option<&str> {
    let FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) = argument else { return None };
    name_of(value)
}

fn name_of(column: &Expr) -> Option<&str> {
    match column {
        Expr::Identifier(name) => Some(&name.value),
        Expr::CompoundIdentifier(path) => Some(&path.last()?.value),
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

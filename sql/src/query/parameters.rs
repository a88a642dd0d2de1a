//! Infers parameter types from a statement where possible, because some clients send untyped
//! values.
//!
//! | where `@p` appears | type |
//! |---|---|
//! | compared or combined with a typed expression | the type of the expression |
//! | value of a column in `INSERT` or `UPDATE` | the type of the column |
//! | `x IN UNNEST(@p)` | an array of the type of `x` |
//! | argument of a function | the type of another argument |
//! | `LIMIT`, `OFFSET`, `ASSERT_ROWS_MODIFIED` | INT64 |
//! | elsewhere | unknown |

use super::parsed::Parsed;
use crate::execute::dml::columns::insert_columns;
use crate::parser::Dml;
use crate::parser::dml::Returning;
use crate::parser::{Ast, InsertSource, Name, hints};
use language::bind::parameter_name;
use sqlparser::ast::{
    Expr, Function, FunctionArg, FunctionArgExpr, FunctionArguments, LimitClause, Query,
    TableFactor, Value as Literal, Visit, Visitor,
};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use tables::catalog::{Catalog, Table};
use tables::{Type, unbounded};

/// Returns all parameters of a statement, each with its type if the statement determines it.
pub(crate) fn of(parsed: &Parsed, catalog: &Catalog) -> BTreeMap<String, Option<Type>> {
    let mut places = Places { catalog, tables: Vec::new(), found: BTreeMap::new() };
    match parsed.statement() {
        Ast::Query(query) | Ast::Explain { query, .. } => places.visit_all(&**query),
        Ast::Dml(Dml::Insert(insert), _) => {
            let table = catalog.find(&insert.table.text);
            let columns = table.and_then(|table| insert_columns(insert, table).ok());
            let types: Vec<Option<Type>> = match (table, columns) {
                (Some(table), Some(columns)) => {
                    let of = |place: &usize| Some(unbounded(&table.columns()[*place].data_type));
                    columns.iter().map(of).collect()
                }
                _ => Vec::new(),
            };
            match &insert.source {
                InsertSource::Query(query) => places.visit_all(&**query),
                InsertSource::Values(rows) => {
                    for row in rows {
                        places.visit_all(row);
                        for (expr, of) in row.iter().zip(&types) {
                            places.note(expr, *of);
                        }
                    }
                }
            }
            places.add_table(&insert.table.text, None);
            if let Some(conflict) = parsed.conflict() {
                places.add_table(&insert.table.text, Some("excluded"));
                places.visit_set(&conflict.set);
                places.visit_all(&conflict.filter);
            }
            places.visit_returning(insert.returning.as_ref());
        }
        Ast::Dml(Dml::Update(update), _) => {
            places.add_table(&update.table.text, update.alias.as_deref());
            places.visit_set(&update.set);
            places.visit_all(&update.filter);
            places.visit_returning(update.returning.as_ref());
        }
        Ast::Dml(Dml::Delete(delete), _) => {
            places.add_table(&delete.table.text, delete.alias.as_deref());
            places.visit_all(&delete.filter);
            places.visit_returning(delete.returning.as_ref());
        }
        _ => {}
    }
    if let Some(count) = parsed.asserted() {
        places.note(count, Some(Type::Int64));
    }
    places.found
}

/// The parameters found so far.
struct Places<'c> {
    catalog: &'c Catalog,
    /// The tables of the statement, each with its name or alias.
    tables: Vec<(String, Arc<Table>)>,
    found: BTreeMap<String, Option<Type>>,
}

impl Places<'_> {
    fn visit_set(&mut self, set: &[(Name, Expr)]) {
        for (column, expr) in set {
            self.visit_all(expr);
            self.note(expr, self.column(None, &column.text));
        }
    }

    fn visit_returning(&mut self, returning: Option<&Returning>) {
        if let Some(returning) = returning {
            self.visit_all(&returning.items);
        }
    }

    fn visit_all(&mut self, part: &impl Visit) {
        let _ = part.visit(&mut Relations(self));
        let _ = part.visit(&mut Comparisons(self));
    }

    fn add_table(&mut self, name: &str, alias: Option<&str>) {
        if let Some(table) = self.catalog.find(name) {
            self.tables.push((alias.unwrap_or(name).to_lowercase(), table.clone()));
        }
    }

    /// The type of a column. `table` is the table name or alias that qualifies the column, if any.
    fn column(&self, table: Option<&str>, name: &str) -> Option<Type> {
        let is_meant = |known: &str| table.is_none_or(|table| table.eq_ignore_ascii_case(known));
        let mut tables = self.tables.iter().filter(|(known, _)| is_meant(known));
        tables.find_map(|(_, table)| {
            let index = table.try_column(name).ok()?;
            Some(unbounded(&table.columns()[index].data_type))
        })
    }

    fn type_of(&self, expr: &Expr) -> Option<Type> {
        match expr {
            Expr::Nested(inner) | Expr::UnaryOp { expr: inner, .. } => self.type_of(inner),
            Expr::Identifier(name) => self.column(None, &name.value),
            Expr::CompoundIdentifier(parts) => match &parts[..] {
                [.., table, column] => self.column(Some(&table.value), &column.value),
                _ => None,
            },
            Expr::BinaryOp { left, right, .. } => {
                self.type_of(left).or_else(|| self.type_of(right))
            }
            Expr::Value(literal) => match &literal.value {
                Literal::SingleQuotedString(_) => Some(Type::String(None)),
                Literal::Boolean(_) => Some(Type::Bool),
                Literal::Number(digits, _) => {
                    let is_whole = digits.bytes().all(|byte| byte.is_ascii_digit());
                    Some(if is_whole { Type::Int64 } else { Type::Float64 })
                }
                _ => None,
            },
            Expr::Function(function) => arguments(function).find_map(|expr| self.type_of(expr)),
            _ => None,
        }
    }

    /// Records the type of `expr` if it is a parameter.
    fn note(&mut self, expr: &Expr, of: Option<Type>) {
        match expr {
            Expr::Nested(inner) => self.note(inner, of),
            Expr::Value(literal) => {
                if let Literal::Placeholder(name) = &literal.value
                    && let Some(name) = parameter_name(name)
                {
                    let known = self.found.entry(name).or_default();
                    *known = known.or(of);
                }
            }
            _ => {}
        }
    }

    /// Given expressions that must all have the same type, records that type for the ones that are
    /// parameters.
    fn note_alike(&mut self, all: &[&Expr]) {
        let of = all.iter().find_map(|expr| self.type_of(expr));
        all.iter().for_each(|expr| self.note(expr, of));
    }
}

fn arguments(function: &Function) -> impl Iterator<Item = &Expr> {
    let list = match &function.args {
        FunctionArguments::List(list) => &list.args[..],
        _ => &[],
    };
    list.iter().filter_map(|arg| match arg {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => Some(expr),
        _ => None,
    })
}

/// Finds the tables in a query.
struct Relations<'p, 'c>(&'p mut Places<'c>);

impl Visitor for Relations<'_, '_> {
    type Break = ();

    fn pre_visit_table_factor(&mut self, factor: &TableFactor) -> ControlFlow<()> {
        if let TableFactor::Table { name, alias, .. } = factor {
            let name: Vec<&str> =
                name.0.iter().filter_map(|part| Some(&part.as_ident()?.value[..])).collect();
            let name = name.join(".");
            self.0.add_table(
                hints::split(&name).0,
                alias.as_ref().map(|alias| &alias.name.value[..]),
            );
        }
        ControlFlow::Continue(())
    }
}

/// Finds the parameters in a query.
struct Comparisons<'p, 'c>(&'p mut Places<'c>);

impl Visitor for Comparisons<'_, '_> {
    type Break = ();

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<()> {
        if let Some(LimitClause::LimitOffset { limit, offset, .. }) = &query.limit_clause {
            let offset = offset.as_ref().map(|offset| &offset.value);
            for expr in limit.iter().chain(offset) {
                self.0.note(expr, Some(Type::Int64));
            }
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &Expr) -> ControlFlow<()> {
        match expr {
            Expr::Value(_) => self.0.note(expr, None),
            Expr::BinaryOp { left, right, .. }
            | Expr::IsDistinctFrom(left, right)
            | Expr::IsNotDistinctFrom(left, right) => self.0.note_alike(&[left, right]),
            Expr::Like { expr, pattern, .. } => self.0.note_alike(&[expr, pattern]),
            Expr::Between { expr, low, high, .. } => self.0.note_alike(&[expr, low, high]),
            Expr::InList { expr, list, .. } => {
                let all: Vec<&Expr> = std::iter::once(&**expr).chain(list).collect();
                self.0.note_alike(&all);
            }
            Expr::InUnnest { expr, array_expr, .. } => {
                let element = self.0.type_of(expr).and_then(|of| of.as_element());
                self.0.note(array_expr, element.map(Type::Array));
            }
            Expr::Function(function) => {
                let all: Vec<&Expr> = arguments(function).collect();
                self.0.note_alike(&all);
            }
            _ => {}
        }
        ControlFlow::Continue(())
    }
}

//! Declared types for parameters whose values have none: NULL, and arrays without other elements.
//!
//! Such a parameter becomes a typed literal in the syntax tree, wherever it can determine the type
//! of a result. Conditions, `VALUES` and `SET` keep their parameters, which fast paths and kept
//! plans need. A STRUCT is replaced everywhere, because its fields are part of its type.

use super::Params;
use super::dialect::names::of_column;
use crate::parser::{self, Ast, Dml, InsertSource};
use language::bind::parameter_name;
use sqlparser::ast::{
    Expr, Ident, LimitClause, Query, Select, SelectItem, SetExpr, Value as Literal, VisitMut,
    VisitorMut,
};
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::ops::ControlFlow;
use tables::internal::Result;
use tables::{Element, Field, Type, Value, kind_name};

/// For each parameter that needs one: its typed literal, and whether it has STRUCT fields.
pub(super) type Literals = BTreeMap<String, (Expr, bool)>;

/// Returns the literals for the parameters whose values do not show their declared types.
pub(super) fn literals(types: &[Field], params: &Params) -> Result<Literals> {
    let mut literals = Literals::new();
    for field in types {
        let name = field.name.to_lowercase();
        let is_struct = matches!(field.data_type, Type::Struct | Type::Array(Element::Struct));
        let is_array = matches!(field.data_type, Type::Array(_));
        let text = match params.get(&name) {
            // SQL cannot name the type of a STRUCT without fields.
            _ if is_struct && field.fields.is_empty() => {
                continue;
            }
            Some(Value::Null) => format!("CAST(NULL AS {})", type_text(field)),
            Some(Value::Array(all)) if is_array && all.iter().all(Value::is_null) => {
                format!("{}[{}]", type_text(field), vec!["NULL"; all.len()].join(", "))
            }
            _ => continue,
        };
        literals.insert(name, (parser::generated(&text)?, is_struct));
    }
    Ok(literals)
}

fn type_text(of: &Field) -> String {
    let field = |field: &Field| match &field.name[..] {
        "" => type_text(field),
        name => format!("{} {}", Ident::with_quote('`', name), type_text(field)),
    };
    let fields = || of.fields.iter().map(field).collect::<Vec<String>>().join(", ");
    match &of.data_type {
        Type::Struct => format!("STRUCT<{}>", fields()),
        Type::Array(Element::Struct) => format!("ARRAY<STRUCT<{}>>", fields()),
        other => kind_name(other),
    }
}

/// Replaces parameters with their literals, or returns `None` if that changes nothing. Also returns
/// the new and the old name of each result column whose name has changed.
pub(super) fn bind(ast: &Ast, literals: &Literals) -> Option<(Ast, Vec<(String, String)>)> {
    let mut bound = ast.clone();
    let mut binder =
        Binder { literals, is_result: Vec::new(), conditions: BTreeSet::new(), is_changed: false };
    match &mut bound {
        Ast::Query(query) | Ast::Explain { query, .. } => binder.bind(query, true),
        Ast::Dml(dml, clauses) => {
            binder.bind_dml(dml);
            if let Some(conflict) = &mut clauses.conflict {
                conflict.set.iter_mut().for_each(|(_, value)| binder.bind(value, false));
                binder.bind(&mut conflict.filter, false);
            }
        }
        _ => {}
    }
    let renamed = |pair: (&SelectItem, &SelectItem)| match pair {
        (SelectItem::UnnamedExpr(new), SelectItem::UnnamedExpr(old)) if new != old => {
            Some((of_column(new), of_column(old)))
        }
        _ => None,
    };
    let names = items(&bound).iter().zip(items(ast)).filter_map(renamed).collect();
    binder.is_changed.then_some((bound, names))
}

/// The items that name a statement's result columns.
fn items(ast: &Ast) -> &[SelectItem] {
    let returning = match ast {
        Ast::Query(query) => return first_items(&query.body),
        Ast::Dml(Dml::Insert(insert), _) => insert.returning.as_ref(),
        Ast::Dml(Dml::Update(update), _) => update.returning.as_ref(),
        Ast::Dml(Dml::Delete(delete), _) => delete.returning.as_ref(),
        _ => None,
    };
    returning.map_or(&[], |clause| &clause.items)
}

fn first_items(body: &SetExpr) -> &[SelectItem] {
    match body {
        SetExpr::Select(select) => &select.projection,
        SetExpr::Query(query) => first_items(&query.body),
        SetExpr::SetOperation { left, .. } => first_items(left),
        _ => &[],
    }
}

struct Binder<'l> {
    literals: &'l Literals,
    /// For each enclosing query or condition, whether it produces a result.
    is_result: Vec<bool>,
    /// The addresses of the `WHERE`, `LIMIT` and `OFFSET` expressions seen so far.
    conditions: BTreeSet<*const Expr>,
    is_changed: bool,
}

impl Binder<'_> {
    fn bind(&mut self, part: &mut impl VisitMut, is_result: bool) {
        self.is_result = vec![is_result];
        let ControlFlow::Continue(()) = part.visit(self);
    }

    fn bind_dml(&mut self, dml: &mut Dml) {
        let returning = match dml {
            Dml::Insert(insert) => {
                match &mut insert.source {
                    InsertSource::Values(rows) => self.bind(rows, false),
                    InsertSource::Query(query) => self.bind(query, true),
                }
                &mut insert.returning
            }
            Dml::Update(update) => {
                update.set.iter_mut().for_each(|(_, value)| self.bind(value, false));
                self.bind(&mut update.filter, false);
                &mut update.returning
            }
            Dml::Delete(delete) => {
                self.bind(&mut delete.filter, false);
                &mut delete.returning
            }
        };
        if let Some(clause) = returning {
            self.bind(&mut clause.items, true);
        }
    }
}

impl VisitorMut for Binder<'_> {
    type Break = Infallible;

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<Infallible> {
        self.is_result.push(true);
        if let Some(LimitClause::LimitOffset { limit, offset, .. }) = &query.limit_clause {
            let counts = limit.iter().chain(offset.iter().map(|offset| &offset.value));
            self.conditions.extend(counts.map(std::ptr::from_ref));
        }
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &mut Query) -> ControlFlow<Infallible> {
        self.is_result.pop();
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<Infallible> {
        self.conditions.extend(select.selection.iter().map(std::ptr::from_ref));
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<Infallible> {
        if self.conditions.contains(&std::ptr::from_ref(expr)) {
            self.is_result.push(false);
        }
        ControlFlow::Continue(())
    }

    fn post_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<Infallible> {
        if let Expr::Value(value) = expr
            && let Literal::Placeholder(name) = &value.value
            && let Some((literal, is_struct)) =
                parameter_name(name).and_then(|name| self.literals.get(&name))
            && (*is_struct || self.is_result.last() == Some(&true))
        {
            *expr = literal.clone();
            self.is_changed = true;
        }
        if self.conditions.contains(&std::ptr::from_ref(expr)) {
            self.is_result.pop();
        }
        ControlFlow::Continue(())
    }
}

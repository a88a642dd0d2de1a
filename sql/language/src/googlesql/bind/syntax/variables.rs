//! Expressions that name values. `WITH(…)` becomes a `Let` for each variable, and a call with a
//! lambda becomes a subquery over the elements of its array (B6).

use super::{sharing, with_column};
use crate::bind::{Binder, Form, Operand, TYPE_PARTS_MAX};
use crate::googlesql::bind::conversions::convert;
use crate::googlesql::bind::signature::misuse;
use crate::googlesql::parse::variables::variable;
use crate::syntax::aggregates::is_aggregate;
use crate::syntax::walk;
use engine::tree::{Col, Expr, ExprKind, Rel, SortKey, SubqueryKind};
use scalar::functions::operators::VARIABLE;
use scalar::{Datum, Type};
use sqlparser::ast::{self, Ident, Visitor};
use std::ops::ControlFlow;
use tables::Result;
use tables::{Code, Error};

/// A larger expression is not copied. Each variable could double the size.
const COPIED_PARTS_MAX: usize = 1_000;

/// Binds a call, or returns `None` if it names no values. `name` is in upper case.
pub(super) fn call(
    binder: &mut Binder<'_>,
    name: &str,
    arguments: &[&ast::Expr],
) -> Result<Option<Operand>> {
    let bound = match (name, arguments) {
        ("WITH", [variables @ .., result]) => {
            let variables: Option<Vec<_>> = variables.iter().map(|of| variable(of)).collect();
            let Some(variables) = variables else { return Ok(None) };
            check_names(variables.iter().map(|(name, _)| *name))?;
            with(binder, &variables, result)?
        }
        ("ARRAY_FILTER" | "ARRAY_INCLUDES" | "ARRAY_TRANSFORM", [array, ast::Expr::Lambda(of)]) => {
            applied(binder, name, array, of)?
        }
        ("ARRAY_FILTER" | "ARRAY_TRANSFORM", _) => {
            return Err(Error::type_error(format!("{name} needs an array and a lambda"))
                .with_hint(format!("write {name}(array, e -> …)")));
        }
        _ => return Ok(None),
    };
    Ok(Some(bound.into()))
}

fn check_names<'n>(names: impl Iterator<Item = &'n Ident>) -> Result<()> {
    let mut names: Vec<String> = names.map(|name| name.value.to_lowercase()).collect();
    names.sort();
    match names.windows(2).find(|pair| pair[0] == pair[1]) {
        Some(pair) => Err(Error::syntax(format!("two variables have the name `{}`", pair[0]))),
        None => Ok(()),
    }
}

fn with(
    binder: &mut Binder<'_>,
    variables: &[(&Ident, &ast::Expr)],
    result: &ast::Expr,
) -> Result<Expr> {
    let [(name, value), later @ ..] = variables else { return Ok(binder.expr(result)?.expr) };
    let Operand { expr, form } = binder.expr(value)?;
    if expr.data_type.has_more_parts_than(TYPE_PARTS_MAX) {
        return Err(Error::new(Code::Limit, format!("the type of `{name}` has too many fields")));
    }
    // An aggregate runs before a `Let` has its value. Earlier releases let it use the variable.
    let mut users = later.iter().map(|(_, value)| *value).chain([result]);
    if users.any(has_aggregate) && !expr.is_volatile() && expr.size() <= COPIED_PARTS_MAX {
        let value = Operand { expr, form };
        return binder.with_copy(&name.value, value, |binder| with(binder, later, result));
    }
    let rest = |binder: &mut Binder<'_>, value: &Expr, form| {
        let value = Operand { expr: value.clone(), form };
        binder.with_name(&name.value, value, |binder| with(binder, later, result))
    };
    match (&expr.kind, form) {
        // Earlier releases let such a variable adapt to its context, as its literal does.
        (ExprKind::Literal(Datum::Null | Datum::Int64(_) | Datum::String(_)), form)
        | (ExprKind::Parameter(_), form)
        | (ExprKind::Literal(_), form @ Form::EmptyArray) => rest(binder, &expr, form),
        _ => with_column(binder, bounded(expr), |binder, value| rest(binder, value, Form::Fixed)),
    }
}

/// Whether an expression calls an aggregate or a window function outside its subqueries.
fn has_aggregate(expr: &ast::Expr) -> bool {
    walk::visit(expr, &mut Finder { depth: 0 }).is_break()
}

struct Finder {
    /// The number of enclosing subqueries.
    depth: usize,
}

impl Visitor for Finder {
    type Break = ();

    fn pre_visit_query(&mut self, _: &ast::Query) -> ControlFlow<()> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &ast::Query) -> ControlFlow<()> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, expr: &ast::Expr) -> ControlFlow<()> {
        if self.depth == 0 && is_aggregate(expr) {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    }
}

/// A STRUCT can hold a variable many times. Without a limit, each variable could multiply the size.
fn bounded(value: Expr) -> Expr {
    let of = value.data_type.clone();
    let can_nest = matches!(of.element().unwrap_or(&of), Type::Struct(_));
    if can_nest { Expr::call(&VARIABLE, vec![value], of) } else { value }
}

/// Binds a call with a lambda. Its result is NULL if the array is.
fn applied(
    binder: &mut Binder<'_>,
    name: &str,
    array: &ast::Expr,
    lambda: &ast::LambdaFunction,
) -> Result<Expr> {
    let array = binder.expr(array)?;
    let Some(element) = array.element() else { return Err(misuse(name, &[array])) };
    let array = convert(array, &element.expr.data_type.array(), binder.zone())?;
    sharing(binder, array, |binder, array| {
        let elements = Elements::of(binder, array.clone());
        let body = elements.bind(binder, lambda)?;
        let value = match name {
            "ARRAY_TRANSFORM" if body.expr.data_type.element().is_some() => {
                return Err(Error::new(Code::NotAllowed, "arrays of arrays are not supported"));
            }
            "ARRAY_TRANSFORM" => elements.mapped(binder, body.expr),
            _ if body.expr.data_type != Type::Bool && !matches!(body.form, Form::Null) => {
                let message =
                    format!("the lambda of {name} needs a BOOL, not {}", body.expr.data_type);
                return Err(Error::type_error(message));
            }
            "ARRAY_FILTER" => elements.filtered(convert(body, &Type::Bool, None)?),
            _ => {
                let found = elements.rel().filter(convert(body, &Type::Bool, None)?.conjuncts());
                Expr::loop_over(SubqueryKind::Exists, found, Type::Bool)
            }
        };
        let of = value.data_type.clone();
        let arms = vec![array.clone().is_null(), Expr::literal(Datum::Null, of.clone()), value];
        Ok(Expr { kind: ExprKind::Case(arms), data_type: of })
    })
}

/// The elements of an array, as the rows of a subquery.
pub(super) struct Elements {
    array: Expr,
    element: Col,
    offset: Col,
}

impl Elements {
    pub fn of(binder: &mut Binder<'_>, array: Expr) -> Elements {
        Elements {
            array,
            element: binder.new_column("element"),
            offset: binder.new_column("offset"),
        }
    }

    /// The current element.
    pub fn element(&self) -> Expr {
        Expr::column(
            self.element,
            self.array.data_type.element().unwrap_or(&self.array.data_type).clone(),
        )
    }

    /// The array with the value of an expression for each element.
    pub fn mapped(&self, binder: &mut Binder<'_>, value: Expr) -> Expr {
        let column = binder.new_column("value");
        let of = value.data_type.clone().array();
        Expr::loop_over(SubqueryKind::Array(column), self.rel().map(vec![(column, value)]), of)
    }

    /// The array with the elements that meet a condition.
    fn filtered(&self, condition: Expr) -> Expr {
        // The planner may turn a subquery in the condition into a join, which loses the order.
        let needs_sort = condition.has_subquery();
        let mut rel = self.rel().filter(vec![condition]);
        if needs_sort {
            let keys = vec![SortKey::new(self.offset, false)];
            rel = Rel::Order { input: Box::new(rel), keys, offset: None, limit: None };
        }
        Expr::loop_over(SubqueryKind::Array(self.element), rel, self.array.data_type.clone())
    }

    fn rel(&self) -> Rel {
        Rel::Unnest { array: self.array.clone(), element: self.element, offset: self.offset }
    }

    /// Binds the body of `e -> …` or `(e, offset) -> …`.
    fn bind(&self, binder: &mut Binder<'_>, lambda: &ast::LambdaFunction) -> Result<Operand> {
        let ast::LambdaFunction { params, body, syntax } = lambda;
        let is_plain = *syntax == ast::LambdaSyntax::Arrow
            && params.iter().all(|parameter| parameter.data_type.is_none());
        let ([element] | [element, _], true) = (&params[..], is_plain) else {
            return Err(Error::type_error("a lambda has the form e -> … or (e, offset) -> …"));
        };
        check_names(params.iter().map(|parameter| &parameter.name))?;
        let offset = Expr::column(self.offset, Type::Int64).into();
        binder.with_name(&element.name.value, self.element().into(), |binder| match params.get(1) {
            Some(own) => binder.with_name(&own.name.value, offset, |binder| binder.expr(body)),
            None => binder.expr(body),
        })
    }
}

//! `ANY` and `ALL` after `LIKE` and after comparisons. They join one test for each candidate with
//! `OR` or with `AND`.

use super::comparisons::{self, compare};
use super::patterns::{self, Kind};
use super::variables::Elements;
use super::{bind_all, sharing};
use crate::bind::{Binder, Form, Operand};
use crate::googlesql::bind::conversions::convert;
use crate::googlesql::bind::time::positional;
use crate::googlesql::parse::forms::call_with;
use engine::tree::Expr;
use scalar::Type;
use scalar::order::Comparison;
use sqlparser::ast::{self, BinaryOperator, FunctionArguments, InTarget};
use tables::Error;
use tables::Result;

/// What follows the quantifier.
enum Candidates {
    List(Vec<Operand>),
    Array(Expr),
}

/// Binds `value LIKE ANY patterns` and `value NOT LIKE ALL patterns`. `NOT` negates each test.
pub(super) fn like(
    binder: &mut Binder<'_>,
    value: &ast::Expr,
    is_negated: bool,
    is_all: bool,
    patterns: &ast::Expr,
) -> Result<Expr> {
    let value = binder.expr(value)?;
    let patterns = match patterns {
        ast::Expr::Tuple(list) => Candidates::List(bind_all(binder, list)?),
        ast::Expr::Nested(one) => Candidates::List(vec![binder.expr(one)?]),
        ast::Expr::Subquery(query) => rows_of(binder, query)?,
        ast::Expr::Function(call)
            if call.name.to_string().eq_ignore_ascii_case("UNNEST")
                && crate::syntax::calls::clause_of(call).is_none()
                && let Some([array]) = positional(call).as_deref() =>
        {
            elements_of(binder, array, &value)?
        }
        _ => return Err(Error::syntax("expected a list of patterns, UNNEST(…) or a subquery")),
    };
    joined(binder, value, patterns, is_all, |binder, value, pattern| {
        let test = patterns::test(binder, Kind::Like, [value, pattern], None)?;
        Ok(if is_negated { test.negated() } else { test })
    })
}

/// Binds `value < ANY (SELECT …)` and `value < ALL (…)`.
pub(super) fn compared(
    binder: &mut Binder<'_>,
    value: &ast::Expr,
    operator: &BinaryOperator,
    is_all: bool,
    candidates: &ast::Expr,
) -> Result<Expr> {
    let Some(comparison) = comparisons::comparison(operator) else {
        return Err(Error::unsupported(format!("{operator} is not supported before ANY or ALL")));
    };
    if let ast::Expr::Subquery(query) = candidates
        && comparison == if is_all { Comparison::NotEqual } else { Comparison::Equal }
    {
        let expr = Box::new(value.clone());
        let is_in = ast::Expr::In {
            expr,
            target: InTarget::Subquery(query.clone()),
            negated: is_all,
            global: false,
        };
        return Ok(binder.expr(&is_in)?.expr);
    }
    let value = binder.expr(value)?;
    let candidates = match candidates {
        ast::Expr::Subquery(query) => rows_of(binder, query)?,
        array => elements_of(binder, array, &value)?,
    };
    joined(binder, value, candidates, is_all, |binder, value, other| {
        compare(binder, comparison, value, other)
    })
}

fn rows_of(binder: &mut Binder<'_>, query: &ast::Query) -> Result<Candidates> {
    let array = call_with("ARRAY", FunctionArguments::Subquery(Box::new(query.clone())));
    Ok(Candidates::Array(binder.expr(&array)?.expr))
}

/// An array without a type takes that of `value`.
fn elements_of(binder: &mut Binder<'_>, array: &ast::Expr, value: &Operand) -> Result<Candidates> {
    let array = binder.expr(array)?;
    match (&array.form, &array.expr.data_type) {
        (Form::Null | Form::EmptyArray, _) => {
            convert(array, &value.expr.data_type.clone().array(), None).map(Candidates::Array)
        }
        (_, Type::Array(_)) => Ok(Candidates::Array(array.expr)),
        (_, other) => Err(Error::type_error(format!("ANY and ALL need an ARRAY, not {other}"))),
    }
}

fn joined(
    binder: &mut Binder<'_>,
    value: Operand,
    candidates: Candidates,
    is_all: bool,
    test: impl Fn(&mut Binder<'_>, Operand, Operand) -> Result<Expr>,
) -> Result<Expr> {
    let form = if matches!(value.form, Form::Parts(_)) { Form::Fixed } else { value.form };
    sharing(binder, value.expr, |binder, value| {
        let value = Operand { expr: value.clone(), form };
        match candidates {
            Candidates::List(list) => {
                let tests = list.into_iter().map(|one| test(binder, value.clone(), one));
                let tests = tests.collect::<Result<Vec<Expr>>>()?;
                Ok(if is_all { Expr::and(tests) } else { Expr::or(tests) })
            }
            // `ANY` looks for a test that is true, and `ALL` for one that is false.
            Candidates::Array(array) => {
                let elements = Elements::of(binder, array);
                let test = test(binder, value, elements.element().into())?;
                let found = Expr::literal(!is_all, Type::Bool).is_in(elements.mapped(binder, test));
                Ok(if is_all { found.negated() } else { found })
            }
        }
    })
}

//! `CASE`, and the functions that return one of their arguments.

use super::comparisons::{column_among, compared_type};
use super::{bind_all, casts, sharing};
use crate::bind::{Binder, Form, Operand};
use crate::googlesql::bind::conversions::{combined_type, convert, convert_all};
use crate::googlesql::bind::signature::misuse;
use crate::googlesql::bind::standard::read_literals_among;
use engine::tree::{Expr, ExprKind};
use scalar::Type;
use scalar::functions::casts::TRUTH;
use scalar::functions::operators::{GREATEST, LEAST, NULLIF};
use scalar::order::Comparison;
use sqlparser::ast::{self, CaseWhen};
use std::iter::once;
use tables::Error;
use tables::Result;

/// Binds both forms of `CASE`.
pub(super) fn case(
    binder: &mut Binder<'_>,
    operand: Option<&ast::Expr>,
    arms: &[CaseWhen],
    otherwise: Option<&ast::Expr>,
) -> Result<Operand> {
    let column = operand.and_then(|operand| column_among([operand]));
    let operand = operand.map(|operand| binder.expr(operand)).transpose()?;
    let mut whens = bind_all(binder, arms.iter().map(|arm| &arm.condition))?;
    let mut results = bind_all(binder, arms.iter().map(|arm| &arm.result))?;
    results.push(otherwise.map_or(Ok(Operand::null()), |otherwise| binder.expr(otherwise))?);
    let Results { values, of, form } = Results::new(binder, "CASE", results)?;
    let Some(operand) = operand else {
        let conditions = whens.into_iter().map(condition).collect::<Result<_>>()?;
        return Ok(Operand { expr: branches(conditions, values, of), form });
    };
    binder.read_enums(&operand.expr, &mut whens)?;
    let common = compared_type(once(&operand).chain(&whens), column)?;
    let operand = convert(operand, &common, binder.zone())?;
    let whens = convert_all(whens, &common, binder.zone())?;
    let expr = sharing(binder, operand, |_, operand| {
        let equals = |when| Expr::compare(Comparison::Equal, operand.clone(), when);
        Ok(branches(whens.into_iter().map(equals).collect(), values, of))
    })?;
    Ok(Operand { expr, form })
}

/// Binds a call for `Binding::Choice`.
pub(super) fn call(binder: &Binder<'_>, name: &str, mut operands: Vec<Operand>) -> Result<Operand> {
    let function = match (name, operands.len()) {
        ("IF", 3) => {
            let condition = condition(operands.remove(0))?;
            let Results { values, of, form } = Results::new(binder, "CASE", operands)?;
            return Ok(Operand { expr: branches(vec![condition], values, of), form });
        }
        ("COALESCE" | "IFNULL", 1..) => {
            let Results { values, of, form } = Results::new(binder, "COALESCE", operands)?;
            return Ok(Operand {
                expr: Expr { kind: ExprKind::Coalesce(values), data_type: of },
                form,
            });
        }
        ("NULLIF", 2) => &NULLIF,
        ("GREATEST", 1..) => &GREATEST,
        ("LEAST", 1..) => &LEAST,
        _ => return Err(misuse(name, &operands)),
    };
    let has_order =
        |of: &Type| of.has_order() || *of == Type::Json || name == "NULLIF" && of.has_equality();
    if let Some(unordered) = operands.iter().find(|operand| !has_order(&operand.expr.data_type)) {
        return Err(Error::type_error(format!(
            "{name} does not accept {}",
            unordered.expr.data_type
        )));
    }
    let Results { values, of, form } = Results::new(binder, name, operands)?;
    Ok(Operand { expr: Expr::call(function, values, of), form })
}

/// The values among which an expression chooses, in their common type.
struct Results {
    values: Vec<Expr>,
    of: Type,
    /// The form of the choice. It has no type of its own if all its values are NULL.
    form: Form,
}

impl Results {
    fn new(binder: &Binder<'_>, what: &str, mut operands: Vec<Operand>) -> Result<Results> {
        binder.read_enums_among(&mut operands)?;
        read_literals_among(binder, &mut operands)?;
        let of = combined_type(what, &operands)?;
        let is_null = operands.iter().all(|operand| matches!(operand.form, Form::Null));
        let form = if is_null { Form::Null } else { Form::Fixed };
        Ok(Results { values: convert_all(operands, &of, binder.zone())?, of, form })
    }
}

/// Builds a `CASE`. `results` has one more element than `conditions`.
fn branches(conditions: Vec<Expr>, results: Vec<Expr>, of: Type) -> Expr {
    let mut conditions = conditions.into_iter();
    let arms = results.into_iter().flat_map(|result| conditions.next().into_iter().chain([result]));
    Expr { kind: ExprKind::Case(arms.collect()), data_type: of }
}

/// Converts the condition of `WHEN` or `IF`. Unlike other conditions, it may be a number or a text.
fn condition(operand: Operand) -> Result<Expr> {
    match (&operand.expr.data_type, &operand.form) {
        (Type::Float32 | Type::Float64, _) => {
            let float = casts::cast(operand, &Type::Float64, false)?.expr;
            Ok(Expr::compare(Comparison::NotEqual, float, Expr::literal(0.0, Type::Float64)))
        }
        (Type::String, _) => Ok(Expr::call(&TRUTH, vec![operand.expr], Type::Bool)),
        (Type::Bool | Type::Int64, _) | (_, Form::Null) => {
            Ok(casts::cast(operand, &Type::Bool, false)?.expr)
        }
        (other, _) => Err(Error::type_error(format!("a condition must be a BOOL, not {other}"))),
    }
}

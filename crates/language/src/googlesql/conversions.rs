//! Implicit conversions, and the common type of operands.
//!
//! | operands | common type |
//! |---|---|
//! | INT64, NUMERIC | NUMERIC |
//! | other numbers of different types | FLOAT64 |
//! | a number literal and NUMERIC or FLOAT32 | the type of the other operand |
//! | a string literal or parameter, and BYTES, DATE, TIMESTAMP or UUID | the type of the other operand |
//! | DATE, TIMESTAMP | TIMESTAMP |
//! | two arrays, or two STRUCTs | the common types of their parts |

use crate::bind::{Form, Operand};
use engine::tree::{Expr, ExprKind};
use scalar::functions::{casts, operators};
use scalar::{Datum, Field, Type, Zone};
use tables::Error;
use tables::internal::Result;
use tables::numeric::{self, Digits};

/// Returns the type that all operands convert to. It is INT64 if all are NULL.
pub(crate) fn common_type<'o>(operands: impl IntoIterator<Item = &'o Operand>) -> Result<Type> {
    // A literal or a parameter adapts to the operands that do not.
    let mut operands: Vec<&Operand> = operands.into_iter().collect();
    operands.sort_by_key(|operand| operand.form.flexibility());
    let mut common = operands.first().map_or(Type::Int64, |first| first.expr.of.clone());
    for operand in operands {
        if cost(operand, &common).is_none() {
            let own = &operand.expr.of;
            let mismatch = || Error::type_error(format!("{common} and {own} have no common type"));
            common = supertype(&common, own).ok_or_else(mismatch)?;
        }
    }
    Ok(common)
}

/// Converts operands to their common type.
pub(crate) fn unify(operands: Vec<Operand>, zone: Option<&Zone>) -> Result<Vec<Expr>> {
    let common = common_type(&operands)?;
    operands.into_iter().map(|operand| convert(operand, &common, zone)).collect()
}

fn supertype(one: &Type, other: &Type) -> Option<Type> {
    Some(match (one, other) {
        _ if one == other => one.clone(),
        (Type::Int64, Type::Numeric) | (Type::Numeric, Type::Int64) => Type::Numeric,
        _ if one.is_number() && other.is_number() => Type::Float64,
        (Type::Date, Type::Timestamp) | (Type::Timestamp, Type::Date) => Type::Timestamp,
        (Type::Array(one), Type::Array(other)) => supertype(one, other)?.array(),
        (Type::Struct(one), Type::Struct(other)) if one.len() == other.len() => {
            let field = |(one, other): (&Field, &Field)| {
                Some(Field { name: one.name.clone(), of: supertype(&one.of, &other.of)? })
            };
            Type::Struct(one.iter().zip(other.iter()).map(field).collect::<Option<_>>()?)
        }
        _ => return None,
    })
}

/// How far an implicit conversion goes, or `None` if there is none.
pub(crate) fn cost(operand: &Operand, to: &Type) -> Option<u32> {
    let from = &operand.expr.of;
    match (&operand.form, to) {
        _ if from == to => Some(0),
        (Form::Null, _) => Some(0),
        (Form::EmptyArray, _) => to.element().map(|_| 0),
        (Form::Number(text), Type::Numeric | Type::Float32) if number(text, to).is_some() => {
            Some(2)
        }
        (Form::Text, _) if reads_text(from, to) => Some(3),
        (Form::Parts(parts), _) => {
            let types = part_types(from, to, parts.len())?;
            parts
                .iter()
                .zip(types)
                .map(|(part, to)| cost(part, to))
                .try_fold(0, |most, own| Some(own?.max(most)))
        }
        _ => widening(from, to),
    }
}

fn widening(from: &Type, to: &Type) -> Option<u32> {
    match (from, to) {
        _ if from == to => Some(0),
        (Type::Int64, Type::Float64) => Some(1),
        (Type::Int64, Type::Numeric) => Some(2),
        (Type::Float32, Type::Float64) | (Type::Date, Type::Timestamp) => Some(3),
        (Type::Numeric, Type::Float64) => Some(10),
        (Type::Array(from), Type::Array(to)) => widening(from, to),
        (Type::Struct(from), Type::Struct(to)) if from.len() == to.len() => {
            from.iter().zip(to.iter()).map(|(from, to)| widening(&from.of, &to.of)).sum()
        }
        _ => None,
    }
}

fn reads_text(from: &Type, to: &Type) -> bool {
    match (from, to) {
        (Type::Array(from), Type::Array(to)) => reads_text(from, to),
        _ => {
            *from == Type::String
                && matches!(to, Type::Date | Type::Timestamp | Type::Uuid | Type::Bytes)
        }
    }
}

/// The types that `count` elements or fields need for their constructor to have the type `to`.
fn part_types<'t>(from: &Type, to: &'t Type, count: usize) -> Option<Vec<&'t Type>> {
    match (from, to) {
        (Type::Array(_), Type::Array(element)) => Some(vec![element; count]),
        (Type::Struct(_), Type::Struct(fields)) if fields.len() == count => {
            Some(fields.iter().map(|field| &field.of).collect())
        }
        _ => None,
    }
}

/// Reads a number literal as NUMERIC or FLOAT32. By way of FLOAT64 it could lose digits.
fn number(text: &str, to: &Type) -> Option<Datum> {
    match to {
        Type::Numeric => numeric::parse(text, Digits::Rounded).ok().map(Datum::Numeric),
        Type::Float32 => text.parse().ok().filter(|of: &f32| of.is_finite()).map(Datum::Float32),
        _ => None,
    }
}

/// Converts an operand to a type for which it has a [`cost`].
///
/// # Errors
/// A literal is not a value of the type.
pub(crate) fn convert(operand: Operand, to: &Type, zone: Option<&Zone>) -> Result<Expr> {
    let Operand { expr, form } = operand;
    if expr.of == *to {
        return Ok(expr);
    }
    match form {
        Form::Null | Form::EmptyArray => return Ok(Expr { of: to.clone(), ..expr }),
        Form::Number(text) => {
            if let Some(value) = number(&text, to) {
                return Ok(Expr::literal(value, to.clone()));
            }
        }
        Form::Parts(parts) => {
            if let Some(types) = part_types(&expr.of, to, parts.len()) {
                let parts = parts.into_iter().zip(types).map(|(part, to)| convert(part, to, zone));
                return Ok(construct(parts.collect::<Result<_>>()?, to.clone()));
            }
        }
        Form::Text | Form::Fixed => {}
    }
    match &expr.kind {
        ExprKind::Literal(value) => Ok(Expr::literal(casts::cast(value, to, zone)?, to.clone())),
        _ => Ok(Expr::call(&casts::CAST, vec![expr], to.clone())),
    }
}

/// Builds an array or a STRUCT of the type `of`. It is a literal if all its parts are.
pub(crate) fn construct(parts: Vec<Expr>, of: Type) -> Expr {
    let literal = |part: &Expr| match &part.kind {
        ExprKind::Literal(value) => Some(value.clone()),
        _ => None,
    };
    match (parts.iter().map(literal).collect(), &of) {
        (Some(values), Type::Array(_)) => Expr::literal(Datum::Array(values), of),
        (Some(values), _) => Expr::literal(Datum::Struct(values), of),
        (None, Type::Array(_)) => Expr::call(&operators::ARRAY, parts, of),
        (None, _) => Expr::call(&operators::STRUCT, parts, of),
    }
}

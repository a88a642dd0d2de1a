//! Literals.

use super::{constructors, types};
use crate::bind::{Binder, Form, Operand};
use crate::googlesql::bind::conversions::{self, convert};
use crate::googlesql::bind::{standard, time};
use crate::googlesql::parse::position;
use engine::tree::{Expr, ExprKind};
use scalar::functions::casts::{CAST, TRUTH, cast, is_possible};
use scalar::functions::legacy::arrow::CAST_TO_TYPE;
use scalar::{Datum, Type, Zone};
use sqlparser::ast::{self, Spanned, TypedString, UnaryOperator, Value as Literal};
use tables::Result;
use tables::{Error, Value};

/// Binds a literal without a type name.
pub(super) fn plain(literal: &Literal) -> Result<Operand> {
    Ok(match literal {
        Literal::Null => Operand::null(),
        Literal::Boolean(value) => Expr::literal(*value, Type::Bool).into(),
        Literal::Number(digits, _) => number(digits.clone())?,
        Literal::SingleQuotedString(text)
        | Literal::DollarQuotedString(ast::DollarQuotedString { value: text, tag: _ }) => {
            Operand { expr: Expr::literal(&text[..], Type::String), form: Form::Text }
        }
        Literal::HexStringLiteral(digits) => {
            let padding = if digits.len() % 2 == 1 { "0" } else { "" };
            let bytes = hex::decode([padding, digits].concat());
            let invalid = |_| Error::type_error(format!("cannot read x'{digits}' as BYTES"));
            Expr::literal(bytes.map_err(invalid)?, Type::Bytes).into()
        }
        _ => {
            return Err(Error::syntax("a literal has a prefix that GoogleSQL does not have")
                .with_hint("the prefixes are b for BYTES, and r for raw strings"));
        }
    })
}

/// Binds a number with its sign. An integer beyond 64 bits is a FLOAT64.
pub(super) fn number(text: String) -> Result<Operand> {
    let expr = if let Ok(int) = text.parse::<i64>() {
        Expr::literal(int, Type::Int64)
    } else if let Ok(unsigned) = text.parse::<u64>() {
        // It fails unless its context gives it another type.
        let exact = Datum::Numeric(i128::from(unsigned) * tables::numeric::ONE);
        Expr::call(&CAST, vec![Expr::literal(exact, Type::Numeric)], Type::Int64)
    } else {
        let invalid = |_| Error::syntax(format!("cannot read `{text}` as a number"));
        Expr::literal(text.parse::<f64>().map_err(invalid)?, Type::Float64)
    };
    Ok(Operand { expr, form: Form::Number(text) })
}

/// Whether an operand is an integer literal that is too large for INT64.
pub(super) fn is_too_large(operand: &Operand) -> bool {
    matches!((&operand.form, &operand.expr.kind), (Form::Number(_), ExprKind::Call(..)))
}

/// Binds a literal such as `DATE '2024-01-31'`.
pub(super) fn typed(typed: &TypedString, zone: Option<&Zone>) -> Result<Operand> {
    let TypedString { data_type, value, uses_odbc_syntax: _ } = typed;
    let wanted = types::named(data_type)?;
    let text = value.value.clone().into_string();
    // `ARRAY<INT64> '1'` has one element.
    if let (Type::Array(_), Some(text)) = (&wanted, &text) {
        return Ok(
            Expr::call(&CAST_TO_TYPE, vec![Expr::literal(&text[..], Type::String)], wanted).into()
        );
    }
    let Some(text) = text.filter(|_| wanted == Type::Json || is_possible(&Type::String, &wanted))
    else {
        return Err(Error::type_error(format!("{value} is not a literal of type {wanted}")));
    };
    let read = match wanted {
        Type::Bool => {
            let text = Expr::literal(text, Type::String);
            return Ok(Expr::call(&TRUTH, vec![text], wanted).into());
        }
        // A cast would round the number, and does not parse JSON.
        Type::Numeric | Type::Float32 | Type::Json => strictly(&text, &wanted),
        _ => cast(&text.into(), &wanted, zone),
    };
    Ok(Expr::literal(read.map_err(|error| error.at(position(value.span)))?, wanted).into())
}

fn strictly(text: &str, wanted: &Type) -> Result<Datum> {
    Ok(Datum::from(&Value::parse(text, &wanted.stored())?))
}

/// Binds the new value of a column. A number literal takes the column's type if that is NUMERIC or
/// FLOAT32, also inside an array. So do NULL and `[]`. The row writer converts and checks the values
/// that [`standard::assign`] leaves.
pub(crate) fn for_column(
    binder: &mut Binder<'_>,
    expr: &ast::Expr,
    column: &Type,
    proto: Option<&str>,
) -> Result<Expr> {
    let mut operand = adapted(binder, expr, column)?;
    proto.map_or(Ok(()), |name| binder.read_enum(&mut operand, name))?;
    standard::assign(binder, &mut operand, column)?;
    match (&operand.form, column) {
        (Form::Null, _) | (Form::EmptyArray, Type::Array(_)) => {
            convert(operand, column, binder.zone())
        }
        _ => Ok(time::storable(operand.expr)),
    }
}

/// Binds a value. If `column` is NUMERIC or FLOAT32, number literals get that type.
pub(crate) fn adapted(binder: &mut Binder<'_>, expr: &ast::Expr, column: &Type) -> Result<Operand> {
    if let (ast::Expr::Array(array), Type::Array(element)) = (expr, column) {
        let elements = array.elem.iter().map(|item| adapted(binder, item, element));
        let elements = elements.collect::<Result<_>>()?;
        return constructors::array_of(elements, binder.zone());
    }
    let is_exact = matches!(column, Type::Numeric | Type::Float32);
    let Some(text) = number_text(expr).filter(|_| is_exact) else { return binder.expr(expr) };
    let value = match conversions::number(&text, column) {
        Some(value) => value,
        // The error says that the number is out of range, and not that it is a FLOAT64.
        None if *column == Type::Numeric => {
            strictly(&text, column).map_err(|error| error.at(position(expr.span())))?
        }
        None => return binder.expr(expr),
    };
    Ok(Expr::literal(value, column.clone()).into())
}

/// The text of a number literal, with its sign.
fn number_text(expr: &ast::Expr) -> Option<String> {
    match expr {
        ast::Expr::Nested(inner) => number_text(inner),
        ast::Expr::UnaryOp { op: UnaryOperator::Minus, expr } => {
            number_text(expr).filter(|text| !text.starts_with('-')).map(|text| format!("-{text}"))
        }
        ast::Expr::Value(ast::ValueWithSpan { value: Literal::Number(digits, _), span: _ }) => {
            Some(digits.clone())
        }
        _ => None,
    }
}

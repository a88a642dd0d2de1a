//! Operators with one or two operands, and the functions of arithmetic.

use super::{casts, comparisons, literals, patterns};
use crate::bind::{Binder, Form, Operand};
use crate::googlesql::bind::{signature, standard, time};
use engine::tree::Expr;
use scalar::Type;
use sqlparser::ast::{self, BinaryOperator, UnaryOperator, Value as Literal};
use tables::Result;
use tables::{Code, Error};

/// Binds an operator with one operand.
pub(super) fn unary(
    binder: &mut Binder<'_>,
    operator: &UnaryOperator,
    of: &ast::Expr,
) -> Result<Operand> {
    if let (UnaryOperator::Minus, ast::Expr::Value(literal)) = (operator, of)
        && let Literal::Number(digits, _) = &literal.value
    {
        return literals::number(format!("-{digits}"));
    }
    let of = binder.expr(of)?;
    let own = &of.expr.data_type;
    let name = match operator {
        UnaryOperator::Not if is_condition(&of) => return Ok(condition(of).negated().into()),
        UnaryOperator::Not => {
            return Err(Error::type_error(format!("a condition must be a BOOL, not {own}")));
        }
        UnaryOperator::Minus if matches!(of.form, Form::Null) => return Ok(of),
        UnaryOperator::Plus if own.is_number() => return Ok(of),
        UnaryOperator::Plus if matches!(own, Type::Interval | Type::Timestamp) => return Ok(of),
        UnaryOperator::Plus => "+",
        UnaryOperator::Minus => "-",
        UnaryOperator::BitwiseNot => "~",
        other => return Err(Error::unsupported(format!("the operator {other} is not supported"))),
    };
    signature::call(name, vec![of], binder.zone()).map(Operand::from)
}

/// Binds an operator with two operands.
pub(super) fn binary(
    binder: &mut Binder<'_>,
    left: &ast::Expr,
    operator: &BinaryOperator,
    right: &ast::Expr,
) -> Result<Operand> {
    let bound = if let Some(comparison) = comparisons::comparison(operator) {
        comparisons::binary(binder, comparison, left, right)
    } else if let Some((kind, is_negated)) = patterns::kind(operator) {
        let matches = patterns::bind(binder, kind, left, right, None);
        if is_negated { matches.map(Expr::negated) } else { matches }
    } else if *operator == BinaryOperator::Spaceship {
        comparisons::same(binder, left, right)
    } else {
        let mut both = [binder.expr(left)?, binder.expr(right)?];
        if matches!(operator, BinaryOperator::Plus | BinaryOperator::Minus) {
            widen_date(&mut both, [left, right])?;
        }
        apply(binder, operator, both)
    };
    bound.map(Operand::from)
}

/// Converts a date to a timestamp beside `INTERVAL 9 HOUR`.
fn widen_date(both: &mut [Operand; 2], written: [&ast::Expr; 2]) -> Result<()> {
    for (date, step) in [(0, 1), (1, 0)] {
        if both[date].expr.data_type == Type::Date
            && both[step].expr.data_type == Type::Interval
            && time::has_literal_time(written[step])
        {
            both[date] = casts::cast(both[date].clone(), &Type::Timestamp, false)?;
        }
    }
    Ok(())
}

fn apply(binder: &Binder<'_>, operator: &BinaryOperator, mut both: [Operand; 2]) -> Result<Expr> {
    use BinaryOperator as B;
    let name = match operator {
        B::And if both.iter().all(is_condition) => return Ok(Expr::and(both.map(condition))),
        B::Or if both.iter().all(is_condition) => return Ok(Expr::or(both.map(condition))),
        B::And | B::Or => return Err(mismatch(operator, &both.each_ref().map(Operand::type_name))),
        B::Plus | B::Minus | B::Multiply | B::Divide | B::Modulo => {
            return arithmetic(binder, operator, both);
        }
        B::StringConcat => return concatenated(binder, both),
        B::BitwiseAnd => "&",
        B::BitwiseOr => "|",
        B::BitwiseXor | B::Xor => "^",
        B::PGBitwiseShiftLeft => "<<",
        B::PGBitwiseShiftRight => ">>",
        B::Custom(sign) if sign == "&&" => "ARRAY_HAS_ANY",
        B::Custom(sign) => sign.as_str(),
        B::Arrow => "->",
        B::LongArrow => "->>",
        B::AtArrow => "ARRAY_HAS_ALL",
        B::ArrowAt => {
            both.reverse();
            "ARRAY_HAS_ALL"
        }
        other => return Err(Error::unsupported(format!("the operator {other} is not supported"))),
    };
    signature::call(name, both.into(), binder.zone())
}

/// Binds `+`, `-`, `*`, `/` or `%`.
pub(super) fn arithmetic(
    binder: &Binder<'_>,
    operator: &BinaryOperator,
    mut both: [Operand; 2],
) -> Result<Expr> {
    if let (BinaryOperator::Plus, [time, step]) = (operator, &mut both)
        && matches!(time.expr.data_type, Type::Timestamp | Type::Interval)
    {
        standard::read_literal(binder, step, &Type::Interval)?;
    }
    if let Some(call) = time::on_clock(operator, &both) {
        return Ok(call);
    }
    // Here a string literal never stands for a date or a time.
    let texts = both.iter_mut().filter(|of| matches!(of.form, Form::Text));
    texts.for_each(|text| text.form = Form::Fixed);
    let types = both.each_ref().map(Operand::type_name);
    standard::widen_dates(binder, &mut both)?;
    // `NULL / 2` is a FLOAT64. Otherwise the signature for INTERVAL would win, as it converts less.
    if let (BinaryOperator::Divide, [left, right]) = (operator, &mut both)
        && matches!((&left.form, &right.expr.data_type), (Form::Null, Type::Int64))
    {
        *left = Expr { data_type: Type::Float64, ..left.expr.clone() }.into();
    }
    let call = signature::call(&operator.to_string(), both.into(), binder.zone());
    call.map(time::in_explicit_zone).map_err(|error| {
        if error.code() == Code::Type { mismatch(operator, &types) } else { error }
    })
}

/// Binds `||`. If one operand is a STRING, the other is cast to STRING.
fn concatenated(binder: &Binder<'_>, both: [Operand; 2]) -> Result<Expr> {
    if let Some(path) = crate::bind::graph::joined_paths(&both) {
        return Ok(path);
    }
    let has = |wanted: Type| both.iter().any(|of| of.expr.data_type == wanted);
    let has_text = |of: &Operand| of.expr.data_type.has_order();
    let text = |mut of: Operand| {
        // An enum gives its name.
        if of.expr.data_type == Type::Int64 {
            of = binder.without_proto(of, &Type::String, false)?;
        }
        casts::cast(of, &Type::String, false)
    };
    let both = if has(Type::String) && both.iter().all(has_text) {
        both.into_iter().map(text).collect::<Result<_>>()?
    } else {
        Vec::from(both)
    };
    let has_array = both.iter().any(|of| of.expr.data_type.element().is_some());
    signature::call("||", both, binder.zone()).map_err(|error| {
        if has_array { error } else { error.with_hint("convert them with CAST(… AS STRING)") }
    })
}

fn is_condition(operand: &Operand) -> bool {
    operand.expr.data_type == Type::Bool || matches!(operand.form, Form::Null)
}

fn condition(operand: Operand) -> Expr {
    Expr { data_type: Type::Bool, ..operand.expr }
}

fn mismatch(operator: &BinaryOperator, [left, right]: &[String; 2]) -> Error {
    Error::type_error(format!(
        "the operator does not accept these types: {left} {operator} {right}"
    ))
    .with_hint("convert them with CAST(… AS …)")
}

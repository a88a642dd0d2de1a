//! Operators with one or two operands, and the functions of arithmetic.

use super::{casts, comparisons, literals, patterns};
use crate::bind::{Binder, Form, Operand};
use crate::googlesql::signature::Pattern::{
    Bool, Bytes, Float32, Float64, Int64, Interval, Numeric, String as Text,
};
use crate::googlesql::signature::{self, Signature, signature};
use crate::googlesql::time;
use engine::tree::Expr;
use scalar::functions::operators as body;
use scalar::{Function, Type};
use sqlparser::ast::{self, BinaryOperator, UnaryOperator, Value as Literal};
use tables::internal::Result;
use tables::{Code, Error};

pub(in crate::googlesql) static SIGNATURES: &[Signature<Function>] = &[
    signature("+", &[Int64, Int64], Int64, &body::ADD),
    signature("+", &[Float64, Float64], Float64, &body::ADD),
    signature("+", &[Numeric, Numeric], Numeric, &body::ADD),
    signature("-", &[Int64, Int64], Int64, &body::SUBTRACT),
    signature("-", &[Float64, Float64], Float64, &body::SUBTRACT),
    signature("-", &[Numeric, Numeric], Numeric, &body::SUBTRACT),
    signature("-", &[Int64], Int64, &body::NEGATE),
    signature("-", &[Float64], Float64, &body::NEGATE),
    signature("-", &[Float32], Float32, &body::NEGATE),
    signature("-", &[Numeric], Numeric, &body::NEGATE),
    signature("-", &[Interval], Interval, &body::NEGATE),
    signature("*", &[Int64, Int64], Int64, &body::MULTIPLY),
    signature("*", &[Float64, Float64], Float64, &body::MULTIPLY),
    signature("*", &[Numeric, Numeric], Numeric, &body::MULTIPLY),
    signature("/", &[Float64, Float64], Float64, &body::DIVIDE),
    signature("/", &[Numeric, Numeric], Numeric, &body::DIVIDE),
    signature("%", &[Int64, Int64], Int64, &body::MOD),
    signature("%", &[Float64, Float64], Float64, &body::MOD),
    signature("%", &[Numeric, Numeric], Numeric, &body::MOD),
    signature("~", &[Int64], Int64, &body::COMPLEMENT),
    signature("~", &[Bytes], Bytes, &body::COMPLEMENT),
    signature("&", &[Int64, Int64], Int64, &body::BIT_AND),
    signature("&", &[Bytes, Bytes], Bytes, &body::BIT_AND),
    signature("|", &[Int64, Int64], Int64, &body::BIT_OR),
    signature("|", &[Bytes, Bytes], Bytes, &body::BIT_OR),
    signature("^", &[Int64, Int64], Int64, &body::BIT_XOR),
    signature("^", &[Bytes, Bytes], Bytes, &body::BIT_XOR),
    signature("<<", &[Int64, Int64], Int64, &body::SHIFT_LEFT),
    signature("<<", &[Bytes, Int64], Bytes, &body::SHIFT_LEFT),
    signature(">>", &[Int64, Int64], Int64, &body::SHIFT_RIGHT),
    signature(">>", &[Bytes, Int64], Bytes, &body::SHIFT_RIGHT),
    signature("||", &[Text, Text], Text, &body::CONCATENATE),
    signature("||", &[Bytes, Bytes], Bytes, &body::CONCATENATE),
    signature("DIV", &[Int64, Int64], Int64, &body::DIV),
    signature("DIV", &[Numeric, Numeric], Numeric, &body::DIV),
    signature("MOD", &[Int64, Int64], Int64, &body::MOD),
    signature("MOD", &[Float64, Float64], Float64, &body::MOD),
    signature("MOD", &[Numeric, Numeric], Numeric, &body::MOD),
    signature("SAFE_ADD", &[Int64, Int64], Int64, &body::SAFE_ADD),
    signature("SAFE_ADD", &[Float64, Float64], Float64, &body::SAFE_ADD),
    signature("SAFE_ADD", &[Numeric, Numeric], Numeric, &body::SAFE_ADD),
    signature("SAFE_SUBTRACT", &[Int64, Int64], Int64, &body::SAFE_SUBTRACT),
    signature("SAFE_SUBTRACT", &[Float64, Float64], Float64, &body::SAFE_SUBTRACT),
    signature("SAFE_SUBTRACT", &[Numeric, Numeric], Numeric, &body::SAFE_SUBTRACT),
    signature("SAFE_MULTIPLY", &[Int64, Int64], Int64, &body::SAFE_MULTIPLY),
    signature("SAFE_MULTIPLY", &[Float64, Float64], Float64, &body::SAFE_MULTIPLY),
    signature("SAFE_MULTIPLY", &[Numeric, Numeric], Numeric, &body::SAFE_MULTIPLY),
    signature("SAFE_DIVIDE", &[Float64, Float64], Float64, &body::SAFE_DIVIDE),
    signature("SAFE_DIVIDE", &[Numeric, Numeric], Numeric, &body::SAFE_DIVIDE),
    signature("SAFE_NEGATE", &[Int64], Int64, &body::SAFE_NEGATE),
    signature("SAFE_NEGATE", &[Float64], Float64, &body::SAFE_NEGATE),
    signature("SAFE_NEGATE", &[Float32], Float32, &body::SAFE_NEGATE),
    signature("SAFE_NEGATE", &[Numeric], Numeric, &body::SAFE_NEGATE),
    signature("STARTS_WITH", &[Text, Text], Bool, &body::STARTS_WITH),
    signature("STARTS_WITH", &[Bytes, Bytes], Bool, &body::STARTS_WITH),
    signature("ERROR", &[Text], Int64, &body::ERROR),
];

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
    let own = &of.expr.of;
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
    } else if *operator == BinaryOperator::Arrow {
        Err(arrow())
    } else {
        let both = [binder.expr(left)?, binder.expr(right)?];
        apply(binder, operator, both)
    };
    bound.map(Operand::from)
}

/// The error for `->` outside a call that takes a lambda.
pub(super) fn arrow() -> Error {
    Error::unsupported("the operator -> is not supported").with_hint(
        "write doc.name for JSON; only ARRAY_FILTER, ARRAY_INCLUDES and ARRAY_TRANSFORM take a lambda",
    )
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
    // Here a string literal never stands for a date or a time.
    let texts = both.iter_mut().filter(|of| matches!(of.form, Form::Text));
    texts.for_each(|text| text.form = Form::Fixed);
    let types = both.each_ref().map(Operand::type_name);
    // `NULL / 2` is a FLOAT64. Otherwise the signature for INTERVAL would win, as it converts less.
    if let (BinaryOperator::Divide, [left, right]) = (operator, &mut both)
        && matches!((&left.form, &right.expr.of), (Form::Null, Type::Int64))
    {
        *left = Expr { of: Type::Float64, ..left.expr.clone() }.into();
    }
    let call = signature::call(&operator.to_string(), both.into(), binder.zone());
    call.map(time::in_explicit_zone).map_err(|error| {
        if error.code() == Code::Type { mismatch(operator, &types) } else { error }
    })
}

/// Binds `||`. If one operand is a STRING, a BYTES or INTERVAL operand is cast to STRING.
fn concatenated(binder: &Binder<'_>, both: [Operand; 2]) -> Result<Expr> {
    let has = |wanted: Type| both.iter().any(|of| of.expr.of == wanted);
    let both = if has(Type::String) && (has(Type::Bytes) || has(Type::Interval)) {
        both.into_iter().map(|of| casts::cast(of, &Type::String, false)).collect::<Result<_>>()?
    } else {
        Vec::from(both)
    };
    let has_array = both.iter().any(|of| of.expr.of.element().is_some());
    signature::call("||", both, binder.zone()).map_err(|error| {
        if has_array { error } else { error.with_hint("convert them with CAST(… AS STRING)") }
    })
}

fn is_condition(operand: &Operand) -> bool {
    operand.expr.of == Type::Bool || matches!(operand.form, Form::Null)
}

fn condition(operand: Operand) -> Expr {
    Expr { of: Type::Bool, ..operand.expr }
}

fn mismatch(operator: &BinaryOperator, [left, right]: &[String; 2]) -> Error {
    Error::type_error(format!(
        "the operator does not accept these types: {left} {operator} {right}"
    ))
    .with_hint("convert them with CAST(… AS …)")
}

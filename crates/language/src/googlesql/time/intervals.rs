//! Interval literals, such as `INTERVAL 90 MINUTE` and `INTERVAL '1-2 3' YEAR TO DAY`.

use crate::googlesql::signature;
use crate::parse::intervals::spelled;
use engine::tree::Expr;
use scalar::{Interval, Type};
use sqlparser::ast::{self, BinaryOperator, UnaryOperator, Value};
use tables::Error;
use tables::internal::Result;

/// Binds an interval outside `DATE_ADD` and the like. Its amount must be written out.
pub(super) fn literal(interval: &ast::Interval) -> Result<Expr> {
    if interval.leading_precision.or(interval.fractional_seconds_precision).is_some() {
        return Err(Error::unsupported("an interval with a precision is not supported"));
    }
    if interval.last_field.is_none() {
        let unit = interval.leading_field.as_ref().map(|unit| format!(" {unit}"));
        return sum(&interval.value, &unit.unwrap_or_default());
    }
    let invalid = || Error::syntax(format!("invalid interval: {interval}"));
    parsed(&spelled(interval).ok_or_else(invalid)?)
}

fn parsed(text: &str) -> Result<Expr> {
    Ok(Expr::literal(Interval::parse(text)?, Type::Interval))
}

/// Binds an amount, or a sum of amounts such as that in `INTERVAL 1 + 2 DAY`.
fn sum(amounts: &ast::Expr, unit: &str) -> Result<Expr> {
    if let ast::Expr::BinaryOp { left, op, right } = amounts
        && matches!(op, BinaryOperator::Plus | BinaryOperator::Minus)
    {
        let operands = vec![sum(left, unit)?.into(), sum(right, unit)?.into()];
        return signature::call(&op.to_string(), operands, None);
    }
    let Some(amount) = amount(amounts, false) else {
        return Err(Error::unsupported(format!("INTERVAL {amounts}{unit} is not supported here"))
            .with_hint("write a number, or use DATE_ADD or TIMESTAMP_ADD"));
    };
    parsed(&(amount + unit))
}

/// The text of a number or a string, with its sign.
fn amount(of: &ast::Expr, is_negated: bool) -> Option<String> {
    match of {
        ast::Expr::UnaryOp { op: UnaryOperator::Minus, expr } => amount(expr, !is_negated),
        ast::Expr::UnaryOp { op: UnaryOperator::Plus, expr } => amount(expr, is_negated),
        ast::Expr::Value(literal) => match &literal.value {
            Value::Number(text, _) | Value::SingleQuotedString(text) => {
                Some(if is_negated { format!("-{text}") } else { text.clone() })
            }
            _ => None,
        },
        _ => None,
    }
}

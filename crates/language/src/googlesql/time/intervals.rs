//! Interval literals, such as `INTERVAL 90 MINUTE` and `INTERVAL '1-2 3' YEAR TO DAY`.

use crate::googlesql::signature;
use engine::tree::Expr;
use scalar::{Interval, Type};
use sqlparser::ast::{self, BinaryOperator, UnaryOperator, Value};
use tables::Error;
use tables::internal::Result;

/// The units from largest to smallest, each with its separator. Units with the same separator form
/// a group, such as `1-2` for years and months. Spaces separate the groups.
const UNITS: [(&str, char); 6] =
    [("YEAR", '-'), ("MONTH", '-'), ("DAY", ' '), ("HOUR", ':'), ("MINUTE", ':'), ("SECOND", ':')];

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

/// Puts each number of a literal with several units before its unit: `1-2` becomes `1 YEAR 2 MONTH`.
fn spelled(interval: &ast::Interval) -> Option<String> {
    let place = |unit: String| UNITS.iter().position(|(name, _)| *name == unit);
    let first = place(interval.leading_field.as_ref()?.to_string())?;
    let last = place(interval.last_field.as_ref()?.to_string()).filter(|last| *last > first)?;
    let ast::Expr::Value(literal) = &*interval.value else { return None };
    let written = literal.value.clone().into_string()?;
    let mut groups = written.split_whitespace();
    let mut parts = Vec::new();
    for units in UNITS[first..=last].chunk_by(|one, other| one.1 == other.1) {
        let group = groups.next()?;
        let sign = if group.starts_with('-') { "-" } else { "" };
        let mut numbers = group.strip_prefix(['-', '+']).unwrap_or(group).split(units[0].1);
        for (unit, _) in units {
            let is_digit = |byte: u8| byte.is_ascii_digit() || (byte == b'.' && *unit == "SECOND");
            let number = numbers.next().filter(|n| !n.is_empty() && n.bytes().all(is_digit))?;
            parts.push(format!("{sign}{number} {unit}"));
        }
        if numbers.next().is_some() {
            return None;
        }
    }
    groups.next().is_none().then(|| parts.join(" "))
}

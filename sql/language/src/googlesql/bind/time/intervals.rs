//! Interval literals, such as `INTERVAL 90 MINUTE` and `INTERVAL '1-2 3' YEAR TO DAY`, and
//! `MAKE_INTERVAL`.

use crate::bind::{Binder, Operand};
use crate::googlesql::bind::signature::{self, misuse};
use crate::googlesql::bind::standard;
use engine::tree::Expr;
use scalar::functions::operators::ERROR;
use scalar::functions::time::intervals::UNITS;
use scalar::{Interval, Type};
use sqlparser::ast::BinaryOperator::{Minus, Plus};
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr, UnaryOperator, Value};
use tables::Result;
use tables::{Code, Error};

/// Binds an interval outside `DATE_ADD` and the like.
pub(super) fn literal(binder: &mut Binder<'_>, interval: &ast::Interval) -> Result<Expr> {
    let invalid = || Error::syntax(format!("invalid interval: {interval}"));
    if interval.leading_precision.or(interval.fractional_seconds_precision).is_some() {
        return Err(Error::unsupported("an interval with a precision is not supported"));
    }
    let Some(unit) = interval.leading_field.as_ref().map(ToString::to_string) else {
        let text = written(&interval.value, false).ok_or_else(invalid)?;
        return standard::literal(&text, &Type::Interval);
    };
    let Some(last) = &interval.last_field else { return counted(binder, &interval.value, &unit) };
    let text = written(&interval.value, false).ok_or_else(invalid)?;
    let read = Interval::from_numbers(&text, &unit, &last.to_string()).ok_or_else(invalid)?;
    constant(read)
}

/// An interval that is too long fails when it is computed, because `CASE` may protect it.
fn constant(read: Result<Interval>) -> Result<Expr> {
    match read {
        Err(error) if error.code() == Code::OutOfRange => {
            let message = Expr::literal(error.message(), Type::String);
            Ok(Expr::call(&ERROR, vec![message], Type::Interval))
        }
        read => Ok(Expr::literal(read?, Type::Interval)),
    }
}

/// Binds `INTERVAL count unit`. A count that is written out may have a fraction.
fn counted(binder: &mut Binder<'_>, count: &ast::Expr, unit: &str) -> Result<Expr> {
    if let Some(count) = written(count, false) {
        let read = Interval::from_words(&format!("{} {unit}", count.trim_start_matches('+')));
        return constant(read);
    }
    let one = Interval::of_unit(unit)
        .ok_or_else(|| Error::type_error(format!("INTERVAL does not accept {unit}")))?;
    let bound = binder.expr(count)?;
    match count {
        _ if bound.expr.data_type == Type::Int64 => {
            signature::call("*", vec![Expr::literal(one, Type::Interval).into(), bound], None)
        }
        // In `INTERVAL 1 + 2.5 DAY`, each term has the unit.
        ast::Expr::BinaryOp { left, op: op @ (Plus | Minus), right } => {
            let terms = [counted(binder, left, unit)?, counted(binder, right, unit)?];
            signature::call(&op.to_string(), terms.map(Operand::from).into(), None)
        }
        _ => Err(misuse("INTERVAL", &[bound])),
    }
}

/// The text of a number or a string, with its sign.
fn written(of: &ast::Expr, is_negated: bool) -> Option<String> {
    match of {
        ast::Expr::UnaryOp { op: UnaryOperator::Minus, expr } => written(expr, !is_negated),
        ast::Expr::UnaryOp { op: UnaryOperator::Plus, expr } => written(expr, is_negated),
        ast::Expr::Nested(inner) => written(inner, is_negated),
        ast::Expr::Value(literal) => match &literal.value {
            Value::Number(text, _) | Value::SingleQuotedString(text) => {
                Some(if is_negated { format!("-{text}") } else { text.clone() })
            }
            _ => None,
        },
        _ => None,
    }
}

/// Whether an interval is computed from a literal with a time, such as `INTERVAL 9 HOUR`. A count in
/// parentheses is no literal.
pub(crate) fn has_literal_time(of: &ast::Expr) -> bool {
    match of {
        ast::Expr::Nested(expr) | ast::Expr::UnaryOp { expr, .. } => has_literal_time(expr),
        ast::Expr::BinaryOp { left, right, .. } => {
            has_literal_time(left) || has_literal_time(right)
        }
        ast::Expr::Interval(interval) => {
            let unit = interval.last_field.as_ref().or(interval.leading_field.as_ref());
            let mut count = &*interval.value;
            while let ast::Expr::UnaryOp { op: UnaryOperator::Minus | UnaryOperator::Plus, expr } =
                count
            {
                count = expr;
            }
            matches!(count, ast::Expr::Value(_))
                && written(count, false).is_some()
                && unit.is_some_and(|unit| tables::catalog::is_unit_of_time(&unit.to_string()))
        }
        _ => false,
    }
}

/// Binds `MAKE_INTERVAL(1, 2, hour => 3)`.
pub(super) fn make(binder: &mut Binder<'_>, arguments: &[FunctionArg]) -> Result<Expr> {
    let mut counts: [Option<Operand>; UNITS.len()] = Default::default();
    let mut has_names = false;
    for (index, argument) in arguments.iter().enumerate() {
        let refusal = || Error::type_error(format!("MAKE_INTERVAL does not accept `{argument}`"));
        let (place, count) = match argument {
            FunctionArg::Unnamed(FunctionArgExpr::Expr(count)) if !has_names => {
                (Some(index), count)
            }
            FunctionArg::Named { name, arg: FunctionArgExpr::Expr(count), operator: _ } => {
                has_names = true;
                (UNITS.iter().position(|unit| name.value.eq_ignore_ascii_case(unit)), count)
            }
            _ => return Err(refusal()),
        };
        let free = place.and_then(|place| counts.get_mut(place)).filter(|own| own.is_none());
        *free.ok_or_else(refusal)? = Some(binder.expr(count)?);
    }
    let zero = || Expr::literal(0_i64, Type::Int64).into();
    signature::call("MAKE_INTERVAL", counts.map(|count| count.unwrap_or_else(zero)).into(), None)
}

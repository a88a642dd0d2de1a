//! Operands that PostgreSQL and DuckDB accept, and for which GoogleSQL has only an error. Strict
//! mode refuses them all.

use super::conversions::convert;
use super::signature::{self, resolve};
use super::syntax::cast;
use crate::bind::{Binder, Form, Operand, not_allowed};
use engine::tree::{Expr, ExprKind};
use scalar::declarations::{Pattern, Signature, signature};
use scalar::functions::casts::standard::{FROM_TEXT, read};
use scalar::functions::strings::{INTEGER_TO_HEX, REGEXP_REPLACE_WITH_FLAGS};
use scalar::functions::time::intervals::{DIVIDE_FLOAT, MULTIPLY_FLOAT};
use scalar::{Datum, Function, Type};
use tables::Result;

static REPLACEMENT: [Signature<Function>; 1] =
    [signature(&[Pattern::String; 4], Pattern::String, &REGEXP_REPLACE_WITH_FLAGS)];

/// Binds a call by the signatures of its function, or else by those that other databases add.
pub(super) fn call(binder: &Binder<'_>, name: &str, mut operands: Vec<Operand>) -> Result<Expr> {
    let zone = binder.zone();
    let first = operands.first().filter(|of| !matches!(of.form, Form::Null | Form::EmptyArray));
    let (call, hint) = match (name, operands.len(), first.map(|of| &of.expr.data_type)) {
        ("AGE", 1, _) => {
            operands.insert(0, signature::call("CURRENT_DATE", Vec::new(), zone)?.into());
            (signature::call(name, operands, zone)?, "write DATE_DIFF")
        }
        ("ARRAY_LENGTH", 2, Some(Type::Array(_))) => {
            (signature::call("LIST_LENGTH", operands, zone)?, "leave out the dimension")
        }
        ("ARRAY_TO_STRING", _, Some(Type::Array(element)))
            if element.has_order() && !matches!(**element, Type::String | Type::Bytes) =>
        {
            operands[0] = cast(operands[0].clone(), &Type::String.array(), false)?;
            (signature::call(name, operands, zone)?, "cast the elements to STRING")
        }
        ("REGEXP_REPLACE", 4, _) => {
            let (function, arguments, result) = resolve(name, &REPLACEMENT, operands, zone)?;
            (Expr::call(function, arguments, result), "leave out the flags")
        }
        ("SECURE_CONTEXT", ..) if binder.is_in_formula => {
            return Err(not_allowed("SECURE_CONTEXT is not allowed in an expression of a table"));
        }
        ("TO_HEX", 1, Some(Type::Int64)) => {
            let number = operands.remove(0).expr;
            (Expr::call(&INTEGER_TO_HEX, vec![number], Type::String), "write FORMAT('%x', n)")
        }
        _ => return signature::call(name, operands, zone),
    };
    binder.refuse_if_strict(&format!("this call of {name}"), hint)?;
    Ok(call)
}

/// Gives string literals the type of the first other operand, as in `id = '7'`.
pub(super) fn read_literals_among(binder: &Binder<'_>, operands: &mut [Operand]) -> Result<()> {
    let typed = operands.iter().find(|of| !matches!(of.form, Form::Text | Form::Null));
    let Some(to) = typed.map(|of| of.expr.data_type.clone()) else { return Ok(()) };
    operands.iter_mut().try_for_each(|operand| read_literal(binder, operand, &to))
}

/// Converts a string literal that is a value of the type `to`. Leaves other operands, and the
/// types for which GoogleSQL does this, to the caller.
pub(super) fn read_literal(binder: &Binder<'_>, operand: &mut Operand, to: &Type) -> Result<()> {
    if (to.is_number() || matches!(to, Type::Bool | Type::Interval | Type::Json))
        && let (Form::Text, ExprKind::Literal(Datum::String(text))) =
            (&operand.form, &operand.expr.kind)
        && let Ok(value) = literal(text, to)
    {
        let hint = format!("write a literal of type {to}");
        binder.refuse_if_strict(&format!("a string in place of {to}"), &hint)?;
        *operand = value.into();
    }
    Ok(())
}

/// Reads a literal. An interval with a time stays a call, by which [`widen_dates`] knows it.
pub(super) fn literal(text: &str, to: &Type) -> Result<Expr> {
    Ok(match read(text, to)? {
        Datum::Interval(interval) if interval.nanos() != 0 => {
            Expr::call(&FROM_TEXT, vec![Expr::literal(text, Type::String)], Type::Interval)
        }
        value => Expr::literal(value, to.clone()),
    })
}

/// Converts dates to timestamps beside an interval such as `INTERVAL '9 hours'`.
pub(crate) fn widen_dates(binder: &Binder<'_>, operands: &mut [Operand]) -> Result<()> {
    let has_time = |part: &Expr| match &part.kind {
        ExprKind::Call(function, of) if **function == FROM_TEXT => {
            matches!(of[0].kind, ExprKind::Literal(_))
        }
        ExprKind::Call(function, _) => [&MULTIPLY_FLOAT, &DIVIDE_FLOAT].contains(function),
        _ => false,
    };
    if operands.iter().any(|of| of.expr.data_type == Type::Interval && of.expr.any(&has_time)) {
        let is_date =
            |of: &Operand| of.expr.data_type == Type::Date || matches!(of.form, Form::Text);
        for date in operands.iter_mut().filter(|of| is_date(of)) {
            *date = convert(date.clone(), &Type::Timestamp, binder.zone())?.into();
        }
    }
    Ok(())
}

/// Converts the new value of a column, if it is a string literal or the other kind of time.
pub(crate) fn assign(binder: &Binder<'_>, value: &mut Operand, column: &Type) -> Result<()> {
    let is_pending = matches!(&value.expr.kind,
        ExprKind::Literal(time) if *time == Datum::PENDING_COMMIT_TIMESTAMP);
    let from = &value.expr.data_type;
    let is_other_time =
        matches!((from, column), (Type::Date, Type::Timestamp) | (Type::Timestamp, Type::Date));
    if is_other_time
        && !is_pending
        && !matches!(value.form, Form::Null)
        && !matches!(value.expr.kind, ExprKind::Parameter(_))
    {
        let feature = format!("a {from} for a column of type {column}");
        binder.refuse_if_strict(&feature, &format!("write {column}(x)"))?;
        *value = cast(value.clone(), column, false)?;
    }
    read_literal(binder, value, column)
}

//! `CAST`, `SAFE_CAST` and `::`.

use super::literals;
use super::types::Target;
use crate::bind::construct;
use crate::bind::{Binder, Form, Operand};
use crate::googlesql::bind::conversions::number;
use crate::googlesql::bind::{signature, standard, time};
use crate::googlesql::strict::types::check_implicit;
use engine::tree::{Expr, ExprKind};
use scalar::functions::casts::standard::{FROM_TEXT, SHORT_CAST, USUAL_CAST};
use scalar::functions::casts::{self, CAST, is_possible};
use scalar::functions::json::documents::CAST_TO_JSON;
use scalar::functions::json::queries::TEXT_ARROW;
use scalar::functions::time::conversions::{DATE, TIME_IN_ZONE};
use scalar::{Datum, Function, Type};
use sqlparser::ast::{self, CastKind, DataType};
use tables::catalog::PLAIN_TYPES;
use tables::{Error, Result};

/// Binds a cast. With one of GoogleSQL's names of types, `::` returns NULL where `CAST` fails,
/// because stored expressions rely on that.
pub(super) fn bind(
    binder: &mut Binder<'_>,
    kind: &CastKind,
    of: &ast::Expr,
    to: &DataType,
) -> Result<Operand> {
    let is_safe = *kind != CastKind::Cast;
    if let Some((name, to)) = binder.proto_named(to) {
        let of = binder.expr(of)?;
        return binder.to_proto(of, &name, &to, is_safe).map(Operand::from);
    }
    let is_short = *kind == CastKind::DoubleColon;
    let plain = plain_type(to).filter(|_| is_short);
    let is_usual = is_short && plain.is_none();
    let target = Target::named(plain.as_ref().unwrap_or(to))?;
    if target.is_foreign {
        let own = if target.of.is_time_of_day() { &Type::String } else { &target.of };
        binder.refuse_if_strict(&format!("the type {to}"), &format!("write {own}"))?;
    }
    let is_checked = target.is_foreign || target.of == Type::Json;
    let is_safe = is_safe && !(is_short && is_checked);
    let mut converts = false;
    let Operand { expr, form } = if target.of.element().is_some() {
        bind_as(binder, of, &target.of, is_safe)?
    } else {
        let (written, of) = (of, binder.expr(of)?);
        if let Some(local) =
            in_written_zone(binder, written, &of.expr, &target.of, is_safe && !is_short)
        {
            return Ok(local.into());
        }
        // `::json` and `JSONB` read a text, as PostgreSQL does.
        let reads = of.expr.data_type == Type::String && (is_short || target.is_foreign);
        if target.of == Type::Json && !reads {
            return to_json(binder, of, is_safe);
        }
        let of = binder.without_proto(of, &target.of, is_safe)?;
        converts = of.expr.data_type != target.of;
        let read = standard_step(binder, kind, &of.expr, &target, is_safe)?;
        cast(read.map_or(of, Operand::from), &target.of, is_safe)?
    };
    if let Some((function, arguments)) = target.fitting(&expr) {
        return Ok(attempt(function, arguments, &target.of, is_safe).into());
    }
    let expr = if is_short && is_safe && converts { short_cast(expr, is_usual) } else { expr };
    // Older functions mark their results as UTC, which must not override a default time zone.
    let expr = if binder.zone().is_some() { expr } else { time::in_explicit_zone(expr) };
    Ok(Operand { expr, form: if target.is_foreign { Form::Fixed } else { form } })
}

/// Casts `time AT TIME ZONE zone` to DATE or TIME. A table's formulas keep their stored dates.
fn in_written_zone(
    binder: &Binder<'_>,
    mut written: &ast::Expr,
    of: &Expr,
    to: &Type,
    is_safe: bool,
) -> Option<Expr> {
    while let ast::Expr::Nested(inner) = written {
        written = inner;
    }
    let function = match written {
        ast::Expr::AtTimeZone { .. } if to.is_time_of_day() => &TIME_IN_ZONE,
        ast::Expr::AtTimeZone { .. } if *to == Type::Date && !binder.is_in_formula => &DATE,
        _ => return None,
    };
    Some(attempt(function, vec![of.clone(), time::explicit_zone(of)?], to, is_safe))
}

/// Converts any value to a document. A text becomes a JSON string.
pub(super) fn to_json(binder: &Binder<'_>, mut value: Operand, is_safe: bool) -> Result<Operand> {
    if matches!(value.form, Form::Null) || value.expr.data_type == Type::Json {
        return cast(value, &Type::Json, is_safe);
    }
    binder.spell(&mut value, &Type::Json)?;
    Ok(attempt(&CAST_TO_JSON, vec![value.expr], &Type::Json, is_safe).into())
}

/// The type for which `PLAIN_DATE` or `PLAIN_BOOL` stands.
fn plain_type(name: &DataType) -> Option<DataType> {
    let DataType::Custom(..) = name else { return None };
    let (_, own) =
        PLAIN_TYPES.iter().find(|(plain, _)| name.to_string().eq_ignore_ascii_case(plain))?;
    Some(if *own == tables::Type::Date { DataType::Date } else { DataType::Bool })
}

/// Chooses the function for `::`. If `is_usual`, it reads dates and truths as other databases do.
fn short_cast(mut call: Expr, is_usual: bool) -> Expr {
    let ExprKind::SafeCall(function, arguments) = &mut call.kind else { return call };
    let is_date = is_usual && call.data_type == Type::Date;
    if **function == CAST || (**function == FROM_TEXT && is_date) {
        let zone = time::explicit_zone(&arguments[0]).filter(|_| is_date);
        *function = match zone {
            Some(_) => &DATE,
            None if is_usual
                && arguments[0].data_type == Type::String
                && matches!(call.data_type, Type::Date | Type::Bool) =>
            {
                &USUAL_CAST
            }
            None => &SHORT_CAST,
        };
        arguments.extend(zone);
    }
    call
}

/// The first step of a cast that GoogleSQL lacks: from or to JSON, or from a text in another
/// notation. [`short_cast`] reads the texts of a column.
fn standard_step(
    binder: &Binder<'_>,
    kind: &CastKind,
    value: &Expr,
    target: &Target,
    is_safe: bool,
) -> Result<Option<Expr>> {
    let to = &target.of;
    let read = || attempt(&FROM_TEXT, vec![value.clone()], to, is_safe);
    let has_notations = matches!(
        (kind, to),
        (CastKind::DoubleColon, Type::Bool | Type::Date | Type::Interval)
            | (CastKind::Cast, Type::Interval)
    );
    Ok(match (&value.data_type, &value.kind) {
        (Type::String, _) if *to == Type::Json => Some(read()),
        (Type::Json, _) if target.is_foreign && *to != Type::Json => {
            Some(signature::call("TO_JSON_STRING", vec![value.clone().into()], None)?)
        }
        _ if !has_notations => None,
        (_, ExprKind::Literal(own @ Datum::String(text))) => {
            let is_other = casts::cast(own, to, None).is_err();
            let literal = standard::literal(text, to).ok().filter(|_| is_other);
            if literal.is_some() {
                let hint = format!("write a literal of type {to}");
                binder.refuse_if_strict(&format!("'{text}' as {to}"), &hint)?;
            }
            literal
        }
        (_, ExprKind::Literal(_)) => None,
        (_, ExprKind::Call(function, _)) if **function == TEXT_ARROW => Some(read()),
        (Type::String, _) if *to == Type::Interval && !binder.is_strict() => Some(read()),
        _ => None,
    })
}

fn attempt(function: &'static Function, arguments: Vec<Expr>, to: &Type, is_safe: bool) -> Expr {
    let kind = if is_safe { ExprKind::SafeCall } else { ExprKind::Call };
    Expr { kind: kind(function, arguments), data_type: to.clone() }
}

/// Binds an expression and casts it. The elements of an array literal need no common type.
fn bind_as(binder: &mut Binder<'_>, of: &ast::Expr, to: &Type, is_safe: bool) -> Result<Operand> {
    match (of, to) {
        (ast::Expr::Nested(inner), _) => bind_as(binder, inner, to, is_safe),
        (ast::Expr::Array(array), Type::Array(element)) if is_by_parts(element, is_safe) => {
            let parts = array.elem.iter().map(|part| bind_part(binder, part, element, is_safe));
            Ok(of_parts(parts.collect::<Result<_>>()?, to))
        }
        _ => {
            let of = binder.expr(of)?;
            cast(binder.without_proto(of, to, is_safe)?, to, is_safe)
        }
    }
}

/// Like [`bind_as`], for an element of `ARRAY<…>[…]` or a field of `STRUCT<…>(…)`. Cloud Spanner
/// converts these only implicitly.
pub(super) fn bind_part(
    binder: &mut Binder<'_>,
    part: &ast::Expr,
    to: &Type,
    is_safe: bool,
) -> Result<Operand> {
    match part {
        ast::Expr::Nested(inner) => bind_part(binder, inner, to, is_safe),
        ast::Expr::Array(_) => bind_as(binder, part, to, is_safe),
        _ => {
            let operand = binder.expr(part)?;
            let verdict = if binder.is_strict() { check_implicit(&operand, to) } else { Ok(()) };
            let converted = cast(binder.without_proto(operand, to, is_safe)?, to, is_safe)?;
            verdict.map(|()| converted)
        }
    }
}

/// Whether each element of an array literal is cast by itself. `SAFE_CAST` makes a whole array
/// NULL, but only single fields of a STRUCT.
fn is_by_parts(element: &Type, is_safe: bool) -> bool {
    !is_safe || matches!(element, Type::Struct(_))
}

/// Converts an operand as `CAST` does, or as `SAFE_CAST`.
pub(crate) fn cast(operand: Operand, to: &Type, is_safe: bool) -> Result<Operand> {
    if literals::is_too_large(&operand) && *to != Type::Int64 {
        return call(operand.expr.operands()[0].clone(), to, is_safe).map(Operand::from);
    }
    let Operand { expr, form } = operand;
    match (form, to) {
        // The gateway writes a NULL parameter in this way, and a string parameter can be a date.
        (Form::Null, Type::String) => {
            return Ok(Operand {
                expr: Expr { data_type: Type::String, ..expr },
                form: Form::Text,
            });
        }
        (Form::Null, _) | (Form::EmptyArray, Type::Array(_)) => {
            return Ok(Expr { data_type: to.clone(), ..expr }.into());
        }
        (form @ (Form::Text | Form::Number(_)), Type::String | Type::Int64)
            if expr.data_type == *to =>
        {
            return Ok(Operand { expr, form });
        }
        (Form::Number(text), Type::Numeric | Type::Float64) => {
            if let Some(value) = number(&text, to) {
                return Ok(Expr::literal(value, to.clone()).into());
            }
        }
        (Form::Parts(parts), Type::Array(element))
            if expr.data_type.element().is_some() && is_by_parts(element, is_safe) =>
        {
            let parts = parts.into_iter().map(|part| cast(part, element, is_safe));
            return Ok(of_parts(parts.collect::<Result<_>>()?, to));
        }
        (Form::Parts(parts), Type::Struct(fields)) if expr.data_type.element().is_none() => {
            if parts.len() != fields.len() {
                let count = parts.len();
                let other = fields.len();
                let error =
                    format!("a STRUCT with {count} fields cannot be cast to one with {other}");
                return Err(Error::type_error(error));
            }
            let pairs = parts.into_iter().zip(fields.iter());
            let parts = pairs.map(|(part, field)| cast(part, &field.of, is_safe));
            return Ok(of_parts(parts.collect::<Result<_>>()?, to));
        }
        _ => {}
    }
    call(expr, to, is_safe).map(Operand::from)
}

fn of_parts(parts: Vec<Operand>, of: &Type) -> Operand {
    construct(parts.into_iter().map(|part| part.expr).collect(), of.clone()).into()
}

/// Builds the call. It fails when it runs, even for a literal, because `CASE` may protect it.
fn call(of: Expr, to: &Type, is_safe: bool) -> Result<Expr> {
    if !is_possible(&of.data_type, to) {
        let error = Error::type_error(format!("{} cannot be cast to {to}", of.data_type));
        return Err(match (&of.data_type, to) {
            (Type::Json, Type::String) => error.with_hint("use TO_JSON_STRING(x) or STRING(x)"),
            (Type::Json, _) => error.with_hint(format!("use {to}(x)")),
            (Type::String, Type::Json) => error.with_hint("use PARSE_JSON(x)"),
            _ => error,
        });
    }
    let kind = match of.kind {
        _ if of.data_type == *to => of.kind,
        ExprKind::Literal(Datum::Null) => of.kind,
        _ if is_safe => ExprKind::SafeCall(&CAST, vec![of]),
        _ => ExprKind::Call(&CAST, vec![of]),
    };
    Ok(Expr { kind, data_type: to.clone() })
}

//! `CAST`, `SAFE_CAST`, and the names of types.

use super::literals;
use crate::bind::{Binder, Form, Operand};
use crate::googlesql::conversions::{construct, number};
use crate::googlesql::time;
use crate::parse::habits::type_like;
use crate::strict::types::check_implicit;
use engine::tree::{Expr, ExprKind};
use scalar::functions::casts::{CAST, is_possible};
use scalar::{Datum, Field, Type};
use sqlparser::ast::{self, ArrayElemTypeDef, CastKind, DataType, ExactNumberInfo, StructField};
use tables::Result;
use tables::{Code, Error};

/// Binds a cast. All spellings other than `CAST`, even `::`, return NULL where `CAST` fails.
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
    let Operand { expr, form } = bind_as(binder, of, &named(to)?, is_safe)?;
    // A default time zone takes precedence over `AT TIME ZONE`.
    let expr = if binder.zone().is_some() { expr } else { time::in_explicit_zone(expr) };
    Ok(Operand { expr, form })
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

/// Returns the type that an expression names.
pub(super) fn named(name: &DataType) -> Result<Type> {
    Ok(match name {
        DataType::Bool | DataType::Boolean => Type::Bool,
        DataType::Int64 => Type::Int64,
        DataType::Float64 => Type::Float64,
        DataType::Float32 => Type::Float32,
        DataType::Numeric(ExactNumberInfo::None) => Type::Numeric,
        DataType::String(None) => Type::String,
        DataType::Bytes(None) => Type::Bytes,
        DataType::JSON => Type::Json,
        DataType::Uuid => Type::Uuid,
        DataType::Date => Type::Date,
        DataType::Timestamp(None, _) => Type::Timestamp,
        DataType::Interval { fields: None, precision: None } => Type::Interval,
        DataType::Array(ArrayElemTypeDef::AngleBracket(element)) => match named(element)? {
            Type::Array(_) => return Err(unknown(name)),
            element => element.array(),
        },
        DataType::Struct(fields, _) => {
            Type::Struct(fields.iter().map(field).collect::<Result<_>>()?)
        }
        DataType::String(Some(_)) | DataType::Bytes(Some(_)) | DataType::Numeric(_) => {
            return Err(Error::unsupported(format!("{name} is not supported in a query"))
                .with_hint("write the type without a length"));
        }
        other => return Err(unknown(other)),
    })
}

/// Returns a field of `STRUCT<…>`.
pub(super) fn field(field: &StructField) -> Result<Field> {
    let StructField { field_name, field_type, options: None } = field else {
        return Err(Error::unsupported("OPTIONS is not supported in a STRUCT"));
    };
    let name = field_name.as_ref().map(|name| name.value.clone()).unwrap_or_default();
    Ok(Field { name, of: named(field_type)? })
}

fn unknown(name: &DataType) -> Error {
    let error = Error::new(Code::NotAllowed, format!("type {name} does not exist"));
    let written = name.to_string().to_uppercase();
    if let Some(like) = written.split([' ', '(']).next().and_then(type_like) {
        return error.with_hint(format!("use {}", like.split([' ', '(']).next().unwrap_or(like)));
    }
    error.with_hint(
        "types are BOOL, INT64, FLOAT32, FLOAT64, NUMERIC, STRING, BYTES, JSON, UUID, DATE, \
         TIMESTAMP, INTERVAL, ARRAY<…> and STRUCT<…>",
    )
}

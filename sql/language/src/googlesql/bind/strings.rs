//! The syntax and the conversions of the functions of STRING and BYTES.

use super::signature;
use super::syntax::cast;
use crate::bind::{Binder, Form, Operand};
use engine::tree::{Expr, ExprKind};
use scalar::functions::legacy::arrow::CAST_TO_TYPE;
use scalar::functions::strings::{ARRAY_TEXT, FORMAT, FORMAT_COMPUTED, format_letters};
use scalar::{Datum, Type};
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr, TrimWhereField};
use tables::Error;
use tables::Result;

/// The functions that convert other values to text, and the positions at which they do. GoogleSQL
/// refuses such calls, but stored expressions may contain them.
const LENIENT: [(&str, &[usize]); 8] = [
    ("CHARACTER_LENGTH", &[0]),
    ("CHAR_LENGTH", &[0]),
    ("OVERLAY", &[0, 1]),
    ("REGEXP_INSTR", &[0, 1, 4]),
    ("REVERSE", &[0]),
    ("SUBSTR", &[0]),
    ("SUBSTRING", &[0]),
    ("TRANSLATE", &[0, 1, 2]),
];

/// Binds a call for `Binding::Text`. `name` is in upper case.
pub(super) fn special(
    binder: &mut Binder<'_>,
    name: &str,
    call: &ast::Function,
) -> Result<Option<Operand>> {
    let has_form = matches!(name, "NORMALIZE" | "NORMALIZE_AND_CASEFOLD");
    let ast::FunctionArguments::List(list) = &call.args else { return Ok(None) };
    let mut operands = Vec::with_capacity(list.args.len());
    for argument in &list.args {
        let FunctionArg::Unnamed(FunctionArgExpr::Expr(value)) = argument else {
            return Err(Error::type_error(format!("{name} does not accept `{argument}`")));
        };
        operands.push(match value {
            ast::Expr::Identifier(form) if has_form && operands.len() == 1 => {
                Expr::literal(&form.value[..], Type::String).into()
            }
            _ => binder.expr(value)?,
        });
    }
    if let ("FORMAT", [format, values @ ..]) = (name, &mut operands[..])
        && let ExprKind::Literal(Datum::String(format)) = &format.expr.kind
    {
        for (letter, value) in format_letters(format).zip(values) {
            if matches!(letter, 't' | 'T') {
                binder.spell(value, &Type::String)?;
            }
        }
    }
    apply(binder, name, operands).map(Some)
}

/// Binds `SUBSTRING`, `TRIM`, `POSITION` or `OVERLAY`, which have dedicated syntax nodes.
pub(super) fn node(binder: &mut Binder<'_>, expr: &ast::Expr) -> Result<Operand> {
    let (name, operands) = match expr {
        ast::Expr::Substring { expr, substring_from, substring_for, special: _, shorthand: _ } => {
            let mut operands =
                bind(binder, [Some(expr), substring_from.as_ref(), substring_for.as_ref()])?;
            if substring_from.is_none() && substring_for.is_some() {
                operands.insert(1, Expr::literal(1_i64, Type::Int64).into());
            }
            ("SUBSTR", operands)
        }
        ast::Expr::Trim { expr, trim_where, trim_what, trim_characters } => {
            let mut operands = bind(binder, [Some(expr), trim_what.as_ref()])?;
            for characters in trim_characters.iter().flatten() {
                operands.push(binder.expr(characters)?);
            }
            // The standard's syntax removes only spaces.
            if trim_where.is_some() && operands.len() == 1 {
                operands.push(Expr::literal(" ", Type::String).into());
            }
            let name = match trim_where {
                Some(TrimWhereField::Leading) => "LTRIM",
                Some(TrimWhereField::Trailing) => "RTRIM",
                Some(TrimWhereField::Both) | None => "TRIM",
            };
            (name, operands)
        }
        ast::Expr::Position { expr, r#in } => ("STRPOS", bind(binder, [Some(r#in), Some(expr)])?),
        ast::Expr::Overlay { expr, overlay_what, overlay_from, overlay_for } => {
            let all = [Some(expr), Some(overlay_what), Some(overlay_from), overlay_for.as_ref()];
            ("OVERLAY", bind(binder, all)?)
        }
        _ => return Err(Error::internal("the expression is not a string function")),
    };
    apply(binder, name, operands)
}

/// Binds a call, with the conversions to text that its function allows.
fn apply(binder: &Binder<'_>, name: &str, operands: Vec<Operand>) -> Result<Operand> {
    if operands.iter().any(|operand| operand.expr.data_type.holds_graph()) {
        return Err(signature::misuse(name, &operands));
    }
    if name == "CONCAT" {
        return concatenate(binder, operands);
    }
    let positions = LENIENT.iter().find(|(own, _)| *own == name).map_or(&[][..], |(_, all)| all);
    let converted = |(position, operand): (usize, Operand)| {
        let is_lenient = positions.contains(&position) && !matches!(operand.form, Form::Null);
        if is_lenient { as_text(name, operand) } else { Ok(operand) }
    };
    let operands = operands.into_iter().enumerate().map(converted).collect::<Result<_>>()?;
    let mut call = signature::call(name, operands, binder.zone())?;
    if let ExprKind::Call(function, arguments) = &mut call.kind
        && **function == FORMAT
        && !matches!(arguments[0].kind, ExprKind::Literal(_))
    {
        *function = &FORMAT_COMPUTED;
    }
    Ok(call.into())
}

/// Converts an operand of a [lenient](LENIENT) function, if the function does so for its type.
fn as_text(name: &str, operand: Operand) -> Result<Operand> {
    let is_substr = name.starts_with("SUBSTR");
    let function = match &operand.expr.data_type {
        Type::Float32 if !is_substr => return as_text(name, cast(operand, &Type::Float64, false)?),
        Type::Bool | Type::Int64 | Type::Float32 | Type::Float64 => &CAST_TO_TYPE,
        Type::Date | Type::Timestamp | Type::Interval => &CAST_TO_TYPE,
        Type::Bytes if !is_substr && name != "REVERSE" => &CAST_TO_TYPE,
        Type::Numeric | Type::Json if is_substr => &CAST_TO_TYPE,
        Type::Array(of) if is_substr && !matches!(**of, Type::Uuid | Type::Struct(_)) => {
            &ARRAY_TEXT
        }
        _ => return Ok(operand),
    };
    Ok(Expr::call(function, vec![operand.expr], Type::String).into())
}

/// Binds `CONCAT`. Other values than BYTES and UUID become text as in `CAST`. BYTES become text if
/// another operand is text.
fn concatenate(binder: &Binder<'_>, mut operands: Vec<Operand>) -> Result<Operand> {
    let is_bytes = |of: &Operand| of.expr.data_type == Type::Bytes || matches!(of.form, Form::Null);
    let has_text = |of: &Operand| of.expr.data_type.has_order() && of.expr.data_type != Type::Uuid;
    if !operands.iter().all(is_bytes) && operands.iter().all(has_text) {
        let text = |operand| cast(operand, &Type::String, false);
        operands = operands.into_iter().map(text).collect::<Result<_>>()?;
    }
    Ok(signature::call("CONCAT", operands, binder.zone())?.into())
}

/// Binds the operands that are present.
fn bind<'e>(
    binder: &mut Binder<'_>,
    operands: impl IntoIterator<Item = Option<&'e Box<ast::Expr>>>,
) -> Result<Vec<Operand>> {
    operands.into_iter().flatten().map(|operand| binder.expr(operand)).collect()
}

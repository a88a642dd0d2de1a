//! The signatures and the syntax of the functions of STRING and BYTES.

use super::signature::Pattern::{Any, Array, Bool, Bytes, Int64, String, Uuid};
use super::signature::{self, Signature, signature};
use super::syntax::cast;
use crate::bind::{Binder, Form, Operand};
use engine::tree::{Expr, ExprKind};
use scalar::functions::legacy::arrow::CAST_TO_TYPE;
use scalar::functions::strings::*;
use scalar::{Datum, Function, Type};
use sqlparser::ast::{self, FunctionArg, FunctionArgExpr, TrimWhereField};
use tables::Error;
use tables::internal::Result;

pub(super) static SIGNATURES: &[Signature<Function>] = &[
    signature("ASCII", &[String], Int64, &ASCII),
    signature("BYTE_LENGTH", &[String], Int64, &BYTE_LENGTH),
    signature("BYTE_LENGTH", &[Bytes], Int64, &BYTE_LENGTH),
    signature("CHARACTER_LENGTH", &[String], Int64, &LENGTH),
    signature("CHAR_LENGTH", &[String], Int64, &LENGTH),
    signature("CHR", &[Int64], String, &CHR),
    signature("CODE_POINTS_TO_BYTES", &[Array(&Int64)], Bytes, &CODE_POINTS_TO_BYTES),
    signature("CODE_POINTS_TO_STRING", &[Array(&Int64)], String, &CODE_POINTS_TO_STRING),
    signature("CONCAT", &[String], String, &CONCAT).repeating(1),
    signature("CONCAT", &[Bytes], Bytes, &CONCAT).repeating(1),
    signature("ENDS_WITH", &[String, String], Bool, &ENDS_WITH),
    signature("ENDS_WITH", &[Bytes, Bytes], Bool, &ENDS_WITH),
    signature("FARM_FINGERPRINT", &[String], Int64, &FARM_FINGERPRINT),
    signature("FARM_FINGERPRINT", &[Bytes], Int64, &FARM_FINGERPRINT),
    signature("FORMAT", &[String, Any], String, &FORMAT).optional(1).repeating(1),
    signature("FROM_BASE32", &[String], Bytes, &FROM_BASE32),
    signature("FROM_BASE64", &[String], Bytes, &FROM_BASE64),
    signature("FROM_HEX", &[String], Bytes, &FROM_HEX),
    signature("GENERATE_UUID", &[], String, &GENERATE_UUID),
    signature("INITCAP", &[String], String, &INITCAP),
    signature("INSTR", &[String, String], Int64, &STRPOS),
    signature("INSTR", &[Bytes, Bytes], Int64, &STRPOS),
    signature("LCASE", &[String], String, &LOWER),
    signature("LCASE", &[Bytes], Bytes, &LOWER),
    signature("LEFT", &[String, Int64], String, &LEFT),
    signature("LEFT", &[Bytes, Int64], Bytes, &LEFT),
    signature("LENGTH", &[String], Int64, &LENGTH),
    signature("LENGTH", &[Bytes], Int64, &LENGTH),
    signature("LOWER", &[String], String, &LOWER),
    signature("LOWER", &[Bytes], Bytes, &LOWER),
    signature("LPAD", &[String, Int64, String], String, &LPAD).optional(1),
    signature("LPAD", &[Bytes, Int64, Bytes], Bytes, &LPAD).optional(1),
    signature("LTRIM", &[String, String], String, &LTRIM).optional(1),
    signature("LTRIM", &[Bytes, Bytes], Bytes, &LTRIM),
    signature("MD5", &[String], Bytes, &MD5),
    signature("MD5", &[Bytes], Bytes, &MD5),
    signature("NET.HOST", &[String], String, &NET_HOST),
    signature("NET.IPV4_FROM_INT64", &[Int64], Bytes, &NET_IPV4_FROM_INT64),
    signature("NET.IPV4_TO_INT64", &[Bytes], Int64, &NET_IPV4_TO_INT64),
    signature("NET.IP_FROM_STRING", &[String], Bytes, &NET_IP_FROM_STRING),
    signature("NET.IP_NET_MASK", &[Int64, Int64], Bytes, &NET_IP_NET_MASK),
    signature("NET.IP_TO_STRING", &[Bytes], String, &NET_IP_TO_STRING),
    signature("NET.IP_TRUNC", &[Bytes, Int64], Bytes, &NET_IP_TRUNC),
    signature("NET.PUBLIC_SUFFIX", &[String], String, &NET_PUBLIC_SUFFIX),
    signature("NET.REG_DOMAIN", &[String], String, &NET_REG_DOMAIN),
    signature("NET.SAFE_IP_FROM_STRING", &[String], Bytes, &NET_SAFE_IP_FROM_STRING),
    signature("NEW_UUID", &[], Uuid, &NEW_UUID),
    signature("NORMALIZE", &[String, String], String, &NORMALIZE).optional(1),
    signature("NORMALIZE_AND_CASEFOLD", &[String, String], String, &NORMALIZE_AND_CASEFOLD)
        .optional(1),
    signature("OCTET_LENGTH", &[String], Int64, &BYTE_LENGTH),
    signature("OCTET_LENGTH", &[Bytes], Int64, &BYTE_LENGTH),
    signature("OVERLAY", &[String, String, Int64, Int64], String, &OVERLAY).optional(1),
    signature("REGEXP_CONTAINS", &[String, String], Bool, &REGEXP_CONTAINS),
    signature("REGEXP_CONTAINS", &[Bytes, Bytes], Bool, &REGEXP_CONTAINS),
    signature("REGEXP_EXTRACT", &[String, String, Int64, Int64], String, &REGEXP_EXTRACT)
        .optional(2),
    signature("REGEXP_EXTRACT", &[Bytes, Bytes, Int64, Int64], Bytes, &REGEXP_EXTRACT).optional(2),
    signature("REGEXP_EXTRACT_ALL", &[String, String], Array(&String), &REGEXP_EXTRACT_ALL),
    signature("REGEXP_EXTRACT_ALL", &[Bytes, Bytes], Array(&Bytes), &REGEXP_EXTRACT_ALL),
    signature("REGEXP_INSTR", &[String, String, Int64, Int64, String, Int64], Int64, &REGEXP_INSTR)
        .optional(4),
    signature("REGEXP_REPLACE", &[String, String, String], String, &REGEXP_REPLACE),
    signature("REGEXP_REPLACE", &[Bytes, Bytes, Bytes], Bytes, &REGEXP_REPLACE),
    signature("REPEAT", &[String, Int64], String, &REPEAT),
    signature("REPEAT", &[Bytes, Int64], Bytes, &REPEAT),
    signature("REPLACE", &[String, String, String], String, &REPLACE),
    signature("REPLACE", &[Bytes, Bytes, Bytes], Bytes, &REPLACE),
    signature("REVERSE", &[String], String, &REVERSE),
    signature("REVERSE", &[Bytes], Bytes, &REVERSE),
    signature("RIGHT", &[String, Int64], String, &RIGHT),
    signature("RIGHT", &[Bytes, Int64], Bytes, &RIGHT),
    signature("RPAD", &[String, Int64, String], String, &RPAD).optional(1),
    signature("RPAD", &[Bytes, Int64, Bytes], Bytes, &RPAD).optional(1),
    signature("RTRIM", &[String, String], String, &RTRIM).optional(1),
    signature("RTRIM", &[Bytes, Bytes], Bytes, &RTRIM),
    signature("SAFE_CONVERT_BYTES_TO_STRING", &[Bytes], String, &SAFE_CONVERT_BYTES_TO_STRING),
    signature("SHA1", &[String], Bytes, &SHA1),
    signature("SHA1", &[Bytes], Bytes, &SHA1),
    signature("SHA256", &[String], Bytes, &SHA256),
    signature("SHA256", &[Bytes], Bytes, &SHA256),
    signature("SHA512", &[String], Bytes, &SHA512),
    signature("SHA512", &[Bytes], Bytes, &SHA512),
    signature("SOUNDEX", &[String], String, &SOUNDEX),
    signature("SPLIT", &[String, String], Array(&String), &SPLIT).optional(1),
    signature("SPLIT", &[Bytes, Bytes], Array(&Bytes), &SPLIT),
    signature("SPLIT_SUBSTR", &[String, String, Int64, Int64], String, &SPLIT_SUBSTR).optional(1),
    signature("STRPOS", &[String, String], Int64, &STRPOS),
    signature("STRPOS", &[Bytes, Bytes], Int64, &STRPOS),
    signature("SUBSTR", &[String, Int64, Int64], String, &SUBSTR).optional(1),
    signature("SUBSTR", &[Bytes, Int64, Int64], Bytes, &SUBSTR).optional(1),
    signature("SUBSTRING", &[String, Int64, Int64], String, &SUBSTR).optional(1),
    signature("SUBSTRING", &[Bytes, Int64, Int64], Bytes, &SUBSTR).optional(1),
    signature("TO_BASE32", &[Bytes], String, &TO_BASE32),
    signature("TO_BASE64", &[Bytes], String, &TO_BASE64),
    signature("TO_CODE_POINTS", &[String], Array(&Int64), &TO_CODE_POINTS),
    signature("TO_CODE_POINTS", &[Bytes], Array(&Int64), &TO_CODE_POINTS),
    signature("TO_HEX", &[Bytes], String, &TO_HEX),
    signature("TRANSLATE", &[String, String, String], String, &TRANSLATE),
    signature("TRIM", &[String, String], String, &TRIM).optional(1),
    signature("TRIM", &[Bytes, Bytes], Bytes, &TRIM),
    signature("UCASE", &[String], String, &UPPER),
    signature("UCASE", &[Bytes], Bytes, &UPPER),
    signature("UPPER", &[String], String, &UPPER),
    signature("UPPER", &[Bytes], Bytes, &UPPER),
];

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

/// Binds a call that no signature can describe. `name` is in upper case.
pub(super) fn special(
    binder: &mut Binder<'_>,
    name: &str,
    call: &ast::Function,
) -> Result<Option<Operand>> {
    let has_form = matches!(name, "NORMALIZE" | "NORMALIZE_AND_CASEFOLD");
    let ast::FunctionArguments::List(list) = &call.args else { return Ok(None) };
    if !has_form
        && !matches!(name, "CONCAT" | "FORMAT")
        && LENIENT.iter().all(|(own, _)| *own != name)
    {
        return Ok(None);
    }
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
            if let Some(characters) = trim_characters.iter().flatten().next() {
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
    let function = match &operand.expr.of {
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
    let is_bytes = |of: &Operand| of.expr.of == Type::Bytes || matches!(of.form, Form::Null);
    let has_text = |of: &Operand| of.expr.of.has_order() && of.expr.of != Type::Uuid;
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

//! Functions that name Apache Arrow's types, or describe a value in its terms.

use super::{Call, arguments, structure, text};
use crate::bind::Form;
use engine::tree::{Expr, ExprKind};
use scalar::functions::legacy::arrow::{self, ARROW_CAST, CAST_TO_TYPE, Target};
use scalar::{Function, Type};
use sqlparser::ast;
use tables::Result;
use tables::{Code, Error};

/// The maximum size of a type with a fixed size.
const FIXED_BYTES_MAX: usize = 256;

/// `ARROW_CAST(value, type)` and `ARROW_TRY_CAST`.
pub(super) fn cast(call: Call<'_>) -> Result<Expr> {
    let name = call.name;
    let target = Target::parse(&call.constant(1)?)?;
    if target.fixed_bytes() > FIXED_BYTES_MAX {
        let message = format!("{name} accepts fixed-size types of at most {FIXED_BYTES_MAX} bytes");
        return Err(Error::new(Code::Limit, message).with_hint("use List or Binary"));
    }
    let arguments = call.exactly::<2>()?.map(|operand| operand.expr);
    Ok(attempt(name, &ARROW_CAST, arguments.into(), target.result()))
}

/// `CAST_TO_TYPE(value, example)` and `TRY_CAST_TO_TYPE`.
pub(super) fn cast_to_type(call: Call<'_>) -> Result<Expr> {
    let name = call.name;
    let [value, example] = call.exactly()?;
    Ok(attempt(name, &CAST_TO_TYPE, vec![value.expr], example.expr.data_type))
}

/// A call that returns NULL instead of an error if its name has the word `TRY`.
fn attempt(name: &str, function: &'static Function, arguments: Vec<Expr>, of: Type) -> Expr {
    let kind = if name.contains("TRY") { ExprKind::SafeCall } else { ExprKind::Call };
    Expr { kind: kind(function, arguments), data_type: of }
}

/// `ARROW_TYPEOF(value)`.
pub(super) fn type_name(call: Call<'_>) -> Result<Expr> {
    let inner = call.written.first().and_then(|value| as_call(value));
    let target = inner.filter(|(name, _)| name.starts_with("ARROW_") && name.ends_with("_CAST"));
    let target = target.and_then(|(_, arguments)| as_text(arguments.get(1)?));
    let [value] = call.exactly()?;
    Ok(text(&match target {
        _ if matches!(value.form, Form::Null) => "Null".to_owned(),
        Some(target) if !target.starts_with("Float") => target,
        _ => arrow::name(&value.expr.data_type),
    }))
}

/// `ARROW_FIELD(value)`.
pub(super) fn field(call: Call<'_>) -> Result<Expr> {
    let ([written], [value]) = (call.written, &call.operands[..]) else {
        return Err(call.misuse());
    };
    let is_constant = matches!(&value.expr.kind, ExprKind::Literal(own) if !own.is_null());
    let name = if is_constant { "lit".to_owned() } else { written.to_string().to_lowercase() };
    Ok(structure([
        ("name".to_owned(), text(&name)),
        ("data_type".to_owned(), type_name(call)?),
        ("nullable".to_owned(), Expr::literal(!is_constant, Type::Bool)),
    ]))
}

/// `WITH_METADATA(value, key, text, …)`. Only an enclosing `ARROW_METADATA` sees the pairs.
pub(super) fn with_metadata(mut call: Call<'_>) -> Result<Expr> {
    let count = call.operands.len();
    if count < 3 || count.is_multiple_of(2) {
        return Err(call.misuse());
    }
    (1..count).try_for_each(|index| call.constant(index).map(drop))?;
    Ok(call.operands.swap_remove(0).expr)
}

/// `ARROW_METADATA(value, key)`.
pub(super) fn metadata(call: Call<'_>) -> Result<Expr> {
    let key = call.constant(1)?;
    let [value, _] = call.written else { return Err(call.misuse()) };
    let inner = as_call(value).filter(|(name, _)| name == "WITH_METADATA");
    let arguments = inner.map(|(_, arguments)| arguments).unwrap_or_default();
    let pair = arguments.rchunks_exact(2).find(|pair| as_text(pair[0]).as_ref() == Some(&key));
    Ok(Expr::literal(pair.and_then(|pair| as_text(pair[1])), Type::String))
}

/// The name in upper case and the arguments, if an expression is a call.
fn as_call(expr: &ast::Expr) -> Option<(String, Vec<&ast::Expr>)> {
    match expr {
        ast::Expr::Nested(inner) => as_call(inner),
        ast::Expr::Function(call) => {
            let name = call.name.0.last()?.as_ident()?.value.to_uppercase();
            Some((name, arguments(call)?))
        }
        _ => None,
    }
}

/// The text of a string literal.
fn as_text(expr: &ast::Expr) -> Option<String> {
    if let ast::Expr::Value(literal) = expr { literal.value.clone().into_string() } else { None }
}

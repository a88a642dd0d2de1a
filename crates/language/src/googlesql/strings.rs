//! The signatures of strings.

use super::signature::{self, Signature};
use crate::bind::{Binder, Operand};
use engine::tree::Expr;
use scalar::{Function, Type};
use sqlparser::ast::{self, TrimWhereField};
use tables::Error;
use tables::internal::Result;

pub(super) static SIGNATURES: &[Signature<Function>] = &[];

/// Binds a call that no signature can describe. `name` is in upper case.
pub(super) fn special(
    _binder: &mut Binder<'_>,
    _name: &str,
    _call: &ast::Function,
) -> Result<Option<Operand>> {
    Ok(None)
}

/// Binds `SUBSTRING`, `TRIM`, `POSITION` or `OVERLAY`, for which the parser has own nodes.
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
    Ok(signature::call(name, operands, binder.zone())?.into())
}

/// Binds the operands that are present.
fn bind<'e>(
    binder: &mut Binder<'_>,
    operands: impl IntoIterator<Item = Option<&'e Box<ast::Expr>>>,
) -> Result<Vec<Operand>> {
    operands.into_iter().flatten().map(|operand| binder.expr(operand)).collect()
}

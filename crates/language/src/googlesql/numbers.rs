//! The signatures of numbers.

use super::signature::Signature;
use crate::bind::{Binder, Operand};
use scalar::Function;
use sqlparser::ast;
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

//! Operators that DataFusion lacks or defines differently: `~`, `<<` and `>>` for INT64 and BYTES,
//! and `&`, `|`, `^` and `LIKE` for BYTES.
//!
//! A shift discards the bits that are shifted out, and fills the other end with zeros. So `-1 >> 1`
//! is the largest INT64.

use super::by_value::{Function, compute, misuse, udf};
use super::forms::{BYTES, Form, form};
use datafusion::logical_expr::{Expr, not};
use scalar::functions::operators as body;
use tables::internal::Result;
use tables::{Type, Value};

/// The functions behind `<<` and `>>`.
pub(crate) const SHIFT_LEFT: &str = "$<<";
pub(crate) const SHIFT_RIGHT: &str = "$>>";

/// The function behind `~`.
pub(crate) const COMPLEMENT: &str = "$~";

const INT: Type = Type::Int64;

pub(super) const FORMS: &[Form] = &[
    form(COMPLEMENT, &[INT], INT, &body::COMPLEMENT),
    form(COMPLEMENT, &[BYTES], BYTES, &body::COMPLEMENT),
    form("$&", &[BYTES, BYTES], BYTES, &body::BIT_AND),
    form("$|", &[BYTES, BYTES], BYTES, &body::BIT_OR),
    form("$^", &[BYTES, BYTES], BYTES, &body::BIT_XOR),
    form(SHIFT_LEFT, &[INT, INT], INT, &body::SHIFT_LEFT),
    form(SHIFT_LEFT, &[BYTES, INT], BYTES, &body::SHIFT_LEFT),
    form(SHIFT_RIGHT, &[INT, INT], INT, &body::SHIFT_RIGHT),
    form(SHIFT_RIGHT, &[BYTES, INT], BYTES, &body::SHIFT_RIGHT),
];

/// Builds the expression `value [NOT] LIKE pattern` for BYTES. `operands` holds the value and the
/// pattern.
pub(crate) fn like(operands: Vec<Expr>, negated: bool) -> Expr {
    let call = udf("$like", Like).call(operands);
    if negated { not(call) } else { call }
}

struct Like;

impl Function for Like {
    fn result(&self, of: &[Option<Type>]) -> Result<Type> {
        match of {
            [None | Some(Type::Bytes(_)), None | Some(Type::Bytes(_))] => Ok(Type::Bool),
            _ => Err(misuse("LIKE", of)),
        }
    }

    fn value(&self, of: Vec<Value>) -> Result<Value> {
        compute(&body::LIKE, &of)
    }
}

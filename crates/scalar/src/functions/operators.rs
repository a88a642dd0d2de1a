//! Operators.

use crate::{Datum, Function};

/// `[a, b]`.
pub static ARRAY: Function =
    Function::new("ARRAY", |_, of| Ok(Datum::Array(of.into()))).taking_null().infallible();

/// `STRUCT(a, b)` and `(a, b)`.
pub static STRUCT: Function =
    Function::new("STRUCT", |_, of| Ok(Datum::Struct(of.into()))).taking_null().infallible();

/// The field of a STRUCT. The second argument is its position, from 0.
pub static FIELD: Function =
    Function::new("FIELD", |_, of| Ok(of[0].parts()?[of[1].int()? as usize].clone())).infallible();

/// `a IS NOT DISTINCT FROM b`.
pub static IS_NOT_DISTINCT: Function = Function::new("IS NOT DISTINCT FROM", |_, of| {
    Ok(crate::order::compare(&of[0], &of[1]).is_eq().into())
})
.taking_null()
.infallible();

/// `value LIKE pattern`, for STRING and BYTES. Only the pattern can cause an error.
pub static LIKE: Function = Function::new("LIKE", |_, _| Err(super::unchecked()));

/// `STARTS_WITH`, for STRING and BYTES.
pub static STARTS_WITH: Function =
    Function::new("STARTS_WITH", |_, of| Ok(of[0].bytes()?.starts_with(of[1].bytes()?).into()))
        .infallible();

/// The bytes with which every match of a `LIKE` pattern begins.
pub fn like_prefix(pattern: &[u8]) -> Vec<u8> {
    let mut prefix = Vec::new();
    let mut rest = pattern.iter().copied();
    while let Some(byte) = rest.next() {
        match byte {
            b'%' | b'_' => break,
            b'\\' => prefix.extend(rest.next()),
            _ => prefix.push(byte),
        }
    }
    prefix
}

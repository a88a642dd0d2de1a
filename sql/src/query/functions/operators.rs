//! Operators that DataFusion lacks or defines differently: `~`, `<<` and `>>` for INT64 and BYTES,
//! and `&`, `|`, `^` and `LIKE` for BYTES.
//!
//! A shift discards the bits that are shifted out, and fills the other end with zeros. So `-1 >> 1`
//! is the largest INT64.

use super::by_value::{Function, misuse, udf};
use super::forms::{BYTES, Form, form, int, out_of_range, unchecked};
use datafusion::logical_expr::{Expr, not};
use tables::internal::Result;
use tables::{Type, Value};

/// The functions behind `<<` and `>>`.
pub(crate) const SHIFT_LEFT: &str = "$<<";
pub(crate) const SHIFT_RIGHT: &str = "$>>";

/// The function behind `~`.
pub(crate) const COMPLEMENT: &str = "$~";

const INT: Type = Type::Int64;

pub(super) const FORMS: &[Form] = &[
    form(COMPLEMENT, &[INT], INT, |of| Ok(Value::Int64(!int(&of[0])?))),
    form(COMPLEMENT, &[BYTES], BYTES, |of| {
        Ok(Value::Bytes(bytes(&of[0])?.iter().map(|byte| !byte).collect()))
    }),
    form("$&", &[BYTES, BYTES], BYTES, |of| paired(of, |a, b| a & b)),
    form("$|", &[BYTES, BYTES], BYTES, |of| paired(of, |a, b| a | b)),
    form("$^", &[BYTES, BYTES], BYTES, |of| paired(of, |a, b| a ^ b)),
    form(SHIFT_LEFT, &[INT, INT], INT, |of| shifted(of, u64::checked_shl)),
    form(SHIFT_RIGHT, &[INT, INT], INT, |of| shifted(of, u64::checked_shr)),
    form(SHIFT_LEFT, &[BYTES, INT], BYTES, |of| {
        let bytes = bytes(&of[0])?;
        let shift = Shift::of(&of[1])?;
        let byte = |place: usize| byte(bytes, place.checked_add(shift.bytes));
        let pair = |place: usize| (byte(place) << 8 | byte(place + 1)) << shift.bits >> 8;
        Ok((0..bytes.len()).map(|place| pair(place) as u8).collect::<Vec<u8>>().into())
    }),
    form(SHIFT_RIGHT, &[BYTES, INT], BYTES, |of| {
        let bytes = bytes(&of[0])?;
        let shift = Shift::of(&of[1])?;
        let byte = |place: usize| byte(bytes, place.checked_sub(shift.bytes));
        let before = |place: usize| if place == 0 { 0 } else { byte(place - 1) };
        let pair = |place: usize| (before(place) << 8 | byte(place)) >> shift.bits;
        Ok((0..bytes.len()).map(|place| pair(place) as u8).collect::<Vec<u8>>().into())
    }),
];

fn bytes(of: &Value) -> Result<&[u8]> {
    if let Value::Bytes(bytes) = of { Ok(bytes) } else { Err(unchecked()) }
}

/// Combines the corresponding bytes of two values.
fn paired(of: &[Value], combine: fn(u8, u8) -> u8) -> Result<Value> {
    let one = bytes(&of[0])?;
    let other = bytes(&of[1])?;
    if one.len() != other.len() {
        let one = one.len();
        let other = other.len();
        let error = format!("a bit operator needs BYTES of equal length, not {one} and {other}");
        return Err(out_of_range(error));
    }
    Ok(Value::Bytes(one.iter().zip(other).map(|(a, b)| combine(*a, *b)).collect()))
}

/// Returns the shift amount in bits.
fn count(of: &Value) -> Result<u64> {
    let count = int(of)?;
    u64::try_from(count).map_err(|_| out_of_range(format!("cannot shift by {count} bits")))
}

/// Shifts an INT64. The operation returns `None` for a shift by 64 bits or more.
fn shifted(of: &[Value], shift: fn(u64, u32) -> Option<u64>) -> Result<Value> {
    let bits = int(&of[0])?.cast_unsigned();
    let count = count(&of[1])?;
    let shifted = u32::try_from(count).ok().and_then(|count| shift(bits, count));
    Ok(shifted.unwrap_or(0).cast_signed().into())
}

/// A shift amount for BYTES: a number of whole bytes, plus up to 7 bits.
struct Shift {
    bytes: usize,
    bits: u64,
}

impl Shift {
    fn of(value: &Value) -> Result<Shift> {
        let count = count(value)?;
        Ok(Shift { bytes: usize::try_from(count / 8).unwrap_or(usize::MAX), bits: count % 8 })
    }
}

/// Returns a byte as a 16-bit number, so that a second byte can be joined to it. Returns 0 for an
/// out-of-bounds position.
fn byte(of: &[u8], index: Option<usize>) -> u16 {
    index.and_then(|index| of.get(index)).copied().map_or(0, u16::from)
}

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
        Ok(is_like(bytes(&of[0])?, &pattern(bytes(&of[1])?)?).into())
    }
}

/// One element of a `LIKE` pattern.
#[derive(Clone, Copy, PartialEq)]
enum Part {
    Byte(u8),
    /// `_`: one byte.
    One,
    /// `%`: any number of bytes.
    Any,
}

/// Parses a pattern. After a backslash, `%` and `_` match literally.
fn pattern(of: &[u8]) -> Result<Vec<Part>> {
    let mut parts = Vec::with_capacity(of.len());
    let mut rest = of.iter().copied();
    while let Some(byte) = rest.next() {
        parts.push(match byte {
            b'%' => Part::Any,
            b'_' => Part::One,
            b'\\' => match rest.next() {
                Some(escaped) => Part::Byte(escaped),
                None => return Err(out_of_range("the pattern of LIKE ends with a backslash")),
            },
            byte => Part::Byte(byte),
        });
    }
    Ok(parts)
}

fn is_like(of: &[u8], pattern: &[Part]) -> bool {
    let mut at = 0;
    let mut position = 0;
    // The backtracking point for the most recent `%`: the pattern index after it, and the offset at
    // which its match ends.
    let mut last: Option<(usize, usize)> = None;
    while at < of.len() {
        match pattern.get(position) {
            Some(Part::Any) => {
                position += 1;
                last = Some((position, at));
            }
            Some(part) if [Part::One, Part::Byte(of[at])].contains(part) => {
                (at, position) = (at + 1, position + 1);
            }
            _ => {
                // Backtrack: let the most recent `%` match one more byte.
                let Some((after, end)) = last else { return false };
                last = Some((after, end + 1));
                (at, position) = (end + 1, after);
            }
        }
    }
    pattern[position..].iter().all(|part| *part == Part::Any)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_match_patterns() {
        for (of, like, expected) in [
            ("abc", "a%", true),
            ("abc", "%c", true),
            ("abc", "_b_", true),
            ("abc", "ab", false),
            ("abc", "", false),
            ("", "", true),
            ("", "%%", true),
            ("", "_", false),
            ("aXbXbc", "a%bc", true),
            ("mississippi", "m%iss%pi", true),
            ("mississippi", "m%iss%ss", false),
            ("a%b", r"a\%b", true),
            ("axb", r"a\%b", false),
            (r"a\b", r"a\\b", true),
        ] {
            let parts = pattern(like.as_bytes()).expect(like);
            assert_eq!(is_like(of.as_bytes(), &parts), expected, "{of} LIKE {like}");
        }
        assert!(pattern(br"a\").is_err());
    }
}

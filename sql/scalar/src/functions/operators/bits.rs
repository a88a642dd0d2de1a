//! Bit operators, for INT64 and BYTES.
//!
//! A shift discards the bits that are shifted out, and fills the other end with zeros. So `-1 >> 1`
//! is the largest INT64.

use crate::declarations::Declaration;
use crate::functions::out_of_range;
use crate::{Datum, Function};
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        operator("&").scalar(&[
            signature(&[Int64, Int64], Int64, &BIT_AND),
            signature(&[Bytes, Bytes], Bytes, &BIT_AND),
        ]),
        operator("<<").scalar(&[
            signature(&[Int64, Int64], Int64, &SHIFT_LEFT),
            signature(&[Bytes, Int64], Bytes, &SHIFT_LEFT),
        ]),
        operator(">>").scalar(&[
            signature(&[Int64, Int64], Int64, &SHIFT_RIGHT),
            signature(&[Bytes, Int64], Bytes, &SHIFT_RIGHT),
        ]),
        operator("^").scalar(&[
            signature(&[Int64, Int64], Int64, &BIT_XOR),
            signature(&[Bytes, Bytes], Bytes, &BIT_XOR),
        ]),
        operator("|").scalar(&[
            signature(&[Int64, Int64], Int64, &BIT_OR),
            signature(&[Bytes, Bytes], Bytes, &BIT_OR),
        ]),
        operator("~").scalar(&[
            signature(&[Int64], Int64, &COMPLEMENT),
            signature(&[Bytes], Bytes, &COMPLEMENT),
        ]),
    ]
};

/// `~a`.
pub static COMPLEMENT: Function = Function::new("~", |_, of| match &of[0] {
    Datum::Int64(int) => Ok(Datum::Int64(!int)),
    other => Ok(Datum::Bytes(other.bytes()?.iter().map(|byte| !byte).collect())),
})
.infallible();

/// `a & b`.
pub static BIT_AND: Function = Function::new("&", |_, of| paired(of, |a, b| a & b));

/// `a | b`.
pub static BIT_OR: Function = Function::new("|", |_, of| paired(of, |a, b| a | b));

/// `a ^ b`.
pub static BIT_XOR: Function = Function::new("^", |_, of| paired(of, |a, b| a ^ b));

/// `a << count`.
pub static SHIFT_LEFT: Function = Function::new("<<", |_, of| {
    let Datum::Bytes(bytes) = &of[0] else { return shifted(of, u64::checked_shl) };
    let shift = Shift::of(&of[1])?;
    let byte = |place: usize| byte(bytes, place.checked_add(shift.bytes));
    let pair = |place: usize| (byte(place) << 8 | byte(place + 1)) << shift.bits >> 8;
    Ok(Datum::Bytes((0..bytes.len()).map(|place| pair(place) as u8).collect()))
});

/// `a >> count`.
pub static SHIFT_RIGHT: Function = Function::new(">>", |_, of| {
    let Datum::Bytes(bytes) = &of[0] else { return shifted(of, u64::checked_shr) };
    let shift = Shift::of(&of[1])?;
    let byte = |place: usize| byte(bytes, place.checked_sub(shift.bytes));
    let before = |place: usize| if place == 0 { 0 } else { byte(place - 1) };
    let pair = |place: usize| (before(place) << 8 | byte(place)) >> shift.bits;
    Ok(Datum::Bytes((0..bytes.len()).map(|place| pair(place) as u8).collect()))
});

/// Combines two integers, or the corresponding bytes of two values.
fn paired(of: &[Datum], combine: fn(i64, i64) -> i64) -> Result<Datum> {
    if let [Datum::Int64(a), Datum::Int64(b)] = of {
        return Ok(combine(*a, *b).into());
    }
    let one = of[0].bytes()?;
    let other = of[1].bytes()?;
    if one.len() != other.len() {
        let one = one.len();
        let other = other.len();
        let error = format!("a bit operator needs BYTES of equal length, not {one} and {other}");
        return Err(out_of_range(error));
    }
    let pairs = one.iter().zip(other);
    Ok(Datum::Bytes(pairs.map(|(a, b)| combine((*a).into(), (*b).into()) as u8).collect()))
}

/// Returns the shift amount in bits.
fn count(of: &Datum) -> Result<u64> {
    let count = of.int()?;
    u64::try_from(count).map_err(|_| out_of_range(format!("cannot shift by {count} bits")))
}

/// Shifts an INT64. The operation returns `None` for a shift by 64 bits or more.
fn shifted(of: &[Datum], shift: fn(u64, u32) -> Option<u64>) -> Result<Datum> {
    let bits = of[0].int()?.cast_unsigned();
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
    fn of(value: &Datum) -> Result<Shift> {
        let count = count(value)?;
        Ok(Shift { bytes: usize::try_from(count / 8).unwrap_or(usize::MAX), bits: count % 8 })
    }
}

/// Returns a byte as a 16-bit number, so that a second byte can be joined to it. Returns 0 for an
/// out-of-bounds position.
fn byte(of: &[u8], index: Option<usize>) -> u16 {
    index.and_then(|index| of.get(index)).copied().map_or(0, u16::from)
}

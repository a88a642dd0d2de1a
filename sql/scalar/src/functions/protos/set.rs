//! Writes fields of protocol buffer messages.

use super::{BOOL, BYTES, DOUBLE, ENUM, FIXED32, FIXED64, FLOAT, MESSAGE, STRING, UINT64};
use super::{SFIXED32, SFIXED64, SINT32, SINT64, next_field, occurrences};
use crate::functions::{check_size, out_of_range};
use crate::{Datum, Function};
use prost::encoding::{WireType, encode_key, encode_varint};
use tables::Result;

const INT32: i64 = 5;
const UINT32: i64 = 13;

/// `(message, whether it must not be NULL, [path, type, rivals, value], …)`. A path has the numbers
/// of the fields that lead to the one with the new value. NULL clears that field. Its rivals are the
/// other fields of its `oneof`.
pub static PROTO_SET: Function = Function::new("PROTO_SET", |_, of| {
    if of[0].is_null() {
        return if of[1].is_true() { Err(unset()) } else { Ok(Datum::Null) };
    }
    let mut message = of[0].bytes()?.to_vec();
    for change in of[2..].as_chunks::<4>().0 {
        let path = change[0].parts()?;
        message = replaced(&message, path, change[1].int()?, change[2].parts()?, &change[3])?;
        check_size("a protocol buffer", message.len())?;
    }
    Ok(message.into())
})
.taking_null();

fn unset() -> tables::Error {
    out_of_range("a field of a NULL message cannot be set")
}

fn replaced(
    message: &[u8],
    path: &[Datum],
    kind: i64,
    rivals: &[Datum],
    value: &Datum,
) -> Result<Vec<u8>> {
    let Some((first, rest)) = path.split_first() else { return Ok(message.to_vec()) };
    let number = first.int()?;
    let mut field = Vec::new();
    if !rest.is_empty() {
        let parts = Vec::from_iter(occurrences(message, number)?.into_iter().map(|(_, part)| part));
        if parts.is_empty() {
            return Err(unset());
        }
        let inner = replaced(&parts.concat(), rest, kind, rivals, value)?;
        write(&mut field, number, MESSAGE, &inner.into())?;
        return spliced(message, number, &[], &field);
    }
    match value {
        Datum::Null => return spliced(message, number, &[], &[]),
        Datum::Array(elements) => {
            elements.iter().try_for_each(|element| write(&mut field, number, kind, element))?;
        }
        _ => write(&mut field, number, kind, value)?,
    }
    spliced(message, number, rivals, &field)
}

/// Removes the field `number` and its `rivals`, and puts `field` before the first higher number.
fn spliced(mut rest: &[u8], number: i64, rivals: &[Datum], mut field: &[u8]) -> Result<Vec<u8>> {
    let mut message = Vec::with_capacity(rest.len() + field.len());
    while !rest.is_empty() {
        let start = rest;
        let (own, ..) = next_field(&mut rest)?;
        if own > number {
            message.extend(std::mem::take(&mut field));
        }
        if own != number && !rivals.contains(&Datum::Int64(own)) {
            message.extend(&start[..start.len() - rest.len()]);
        }
    }
    message.extend(field);
    Ok(message)
}

/// Appends one value of a field.
fn write(to: &mut Vec<u8>, number: i64, kind: i64, value: &Datum) -> Result<()> {
    let mut put = |wire: WireType, head: Option<u64>, bytes: &[u8]| {
        encode_key(number as u32, wire, to);
        head.into_iter().for_each(|head| encode_varint(head, to));
        to.extend(bytes);
    };
    let length = |bytes: &[u8]| Some(bytes.len() as u64);
    match (kind, value) {
        (_, Datum::Null) => return Err(out_of_range("a repeated field cannot contain NULL")),
        (STRING, _) => {
            let bytes = value.text()?.as_bytes();
            put(WireType::LengthDelimited, length(bytes), bytes);
        }
        (BYTES | MESSAGE, _) => {
            put(WireType::LengthDelimited, length(value.bytes()?), value.bytes()?)
        }
        (DOUBLE, Datum::Float64(float)) => put(WireType::SixtyFourBit, None, &float.to_le_bytes()),
        (FLOAT, Datum::Float32(float)) => put(WireType::ThirtyTwoBit, None, &float.to_le_bytes()),
        (BOOL, _) => put(WireType::Varint, Some(value.is_true().into()), &[]),
        _ => {
            let int = in_range(kind, value.int()?)?;
            let zigzag = ((int << 1) ^ (int >> 63)).cast_unsigned();
            match kind {
                FIXED32 | SFIXED32 => put(WireType::ThirtyTwoBit, None, &int.to_le_bytes()[..4]),
                FIXED64 | SFIXED64 => put(WireType::SixtyFourBit, None, &int.to_le_bytes()),
                SINT32 | SINT64 => put(WireType::Varint, Some(zigzag), &[]),
                _ => put(WireType::Varint, Some(int.cast_unsigned()), &[]),
            }
        }
    }
    Ok(())
}

fn in_range(kind: i64, int: i64) -> Result<i64> {
    let fits = match kind {
        INT32 | SINT32 | SFIXED32 | ENUM => i32::try_from(int).is_ok(),
        UINT32 | FIXED32 => u32::try_from(int).is_ok(),
        UINT64 | FIXED64 => int >= 0,
        _ => true,
    };
    if fits { Ok(int) } else { Err(out_of_range(format!("{int} is out of range for its field"))) }
}

#[cfg(test)]
mod tests {
    use super::super::number;
    use super::*;

    #[test]
    fn a_number_is_read_as_it_was_written() {
        let signed = [INT32, SINT32, SINT64, SFIXED32, SFIXED64].map(|kind| (kind, -5));
        let unsigned = [UINT32, UINT64, FIXED32, FIXED64].map(|kind| (kind, 4_000_000_000_i64));
        for (kind, int) in signed.into_iter().chain(unsigned) {
            let mut message = Vec::new();
            write(&mut message, 7, kind, &Datum::Int64(int)).expect("in range");
            let (_, mut bytes) = occurrences(&message, 7).expect("valid")[0];
            assert_eq!(number(kind, &mut bytes), Ok(Datum::Int64(int)), "{kind}");
        }
    }

    #[test]
    fn a_field_of_a_oneof_clears_the_others() {
        let set = replaced(
            b"\x08\x01\x18\x03",
            &[Datum::Int64(2)],
            INT32,
            &[Datum::Int64(3)],
            &Datum::Int64(2),
        );
        assert_eq!(set, Ok(b"\x08\x01\x10\x02".to_vec()));
    }
}

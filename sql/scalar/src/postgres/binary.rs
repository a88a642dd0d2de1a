//! The binary format of values. Numbers are big endian, and times count from the year 2000.

use super::oid_of;
use super::text::{self, padded, part_type};
use super::time::{self, DAY};
use crate::{Context, Datum, Interval, Type};
use num_bigint::BigInt;
use num_traits::Signed;
use tables::postgres::{BaseType, Decimal, EPOCH_MICROS, Rounding, SqlState};
use tables::{Error, Result};

const EPOCH_DAYS: i32 = (EPOCH_MICROS / DAY) as i32;
/// The signs of a `numeric`.
const NEGATIVE: u16 = 0x4000;
const NOT_A_NUMBER: u16 = 0xc000;
/// The first byte of a `jsonb`.
const JSONB_VERSION: u8 = 1;

fn invalid() -> Error {
    SqlState::InvalidBinaryRepresentation.error("incorrect binary data format")
}

/// Checks that a client's bytes are text.
///
/// # Errors
/// They are not UTF-8, or contain a zero.
pub fn utf8(bytes: &[u8]) -> Result<&str> {
    let text = str::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    text.ok_or_else(|| {
        SqlState::CharacterNotInRepertoire.error("invalid byte sequence for encoding \"UTF8\"")
    })
}

fn take<const N: usize>(rest: &mut &[u8]) -> Result<[u8; N]> {
    rest.split_off(..N).and_then(|bytes| bytes.try_into().ok()).ok_or_else(invalid)
}

/// Reads a value.
///
/// # Errors
/// The bytes are no value of the type.
pub fn read(mut bytes: &[u8], data_type: &Type, context: &Context<'_>) -> Result<Datum> {
    use BaseType as B;
    let rest = &mut bytes;
    let value = match data_type.base() {
        None => read_array(rest, data_type.element().ok_or_else(invalid)?, context)?,
        Some(B::Inet) => read_inet(rest, context)?,
        Some(B::Vector) => {
            super::vectors::read_binary(std::mem::take(rest)).ok_or_else(invalid)??
        }
        Some(B::Enum | B::Trigger | B::RegProcedure) => {
            super::text::read(utf8(std::mem::take(rest))?, data_type, context)?
        }
        Some(B::Bool) => (take(rest)? != [0]).into(),
        Some(B::Int2) => Datum::Int64(i16::from_be_bytes(take(rest)?).into()),
        Some(B::Int4) => Datum::Int64(i32::from_be_bytes(take(rest)?).into()),
        Some(B::Int8) => Datum::Int64(i64::from_be_bytes(take(rest)?)),
        Some(B::Oid | B::RegClass | B::RegType | B::RegNamespace) => {
            Datum::Int64(u32::from_be_bytes(take(rest)?).into())
        }
        Some(B::Float4) => f32::from_be_bytes(take(rest)?).into(),
        Some(B::Float8) => f64::from_be_bytes(take(rest)?).into(),
        Some(B::Numeric) => read_numeric(rest)?.into(),
        Some(B::Bytea) => std::mem::take(rest).into(),
        Some(B::Uuid) => Datum::Uuid(take(rest)?),
        Some(B::Date) => match i32::from_be_bytes(take(rest)?) {
            i32::MIN | i32::MAX => return Err(time::infinite()),
            days => time::date(i64::from(days) + i64::from(EPOCH_DAYS))?,
        },
        Some(B::Time) => match i64::from_be_bytes(take(rest)?) {
            micros @ 0..=DAY => Datum::Time(micros),
            _ => return Err(time::out_of_range("time")),
        },
        Some(B::Timestamp | B::Timestamptz) => match i64::from_be_bytes(take(rest)?) {
            i64::MIN | i64::MAX => return Err(time::infinite()),
            micros => time::timestamp(micros.saturating_add(EPOCH_MICROS))?,
        },
        Some(B::Interval) => {
            let micros = i64::from_be_bytes(take(rest)?);
            let days = i32::from_be_bytes(take(rest)?);
            Interval::exact(i32::from_be_bytes(take(rest)?), days, micros).into()
        }
        Some(B::Int2Vector | B::OidVector | B::RegProc) => return Err(invalid()),
        Some(B::Jsonb) if take(rest)? != [JSONB_VERSION] => return Err(invalid()),
        Some(
            B::Text | B::Varchar | B::Bpchar | B::Name | B::Char | B::Json | B::Jsonb | B::Void,
        ) => text::read(utf8(std::mem::take(rest))?, data_type, context)?,
    };
    if rest.is_empty() { Ok(value) } else { Err(invalid()) }
}

fn read_array(rest: &mut &[u8], element: &Type, context: &Context<'_>) -> Result<Datum> {
    let mut int = || take(rest).map(i32::from_be_bytes);
    let (dimensions, _has_null, oid) = (int()?, int()?, int()?);
    if oid as u32 != oid_of(element) {
        return Err(
            SqlState::DatatypeMismatch.error("binary data has the wrong array element type")
        );
    }
    // Some drivers count from 0.
    let count = match dimensions {
        0 => 0,
        1 => (int()?, int()?).0,
        _ => return Err(Error::unsupported("arrays with several dimensions are not supported")),
    };
    let mut elements = Vec::new();
    for _ in 0..count {
        elements.push(match usize::try_from(i32::from_be_bytes(take(rest)?)) {
            Ok(length) => read(rest.split_off(..length).ok_or_else(invalid)?, element, context)?,
            Err(_) => Datum::Null,
        });
    }
    Ok(elements.into())
}

/// A `numeric` is a list of digits in base 10,000. `weight` is the power of the first.
fn read_numeric(rest: &mut &[u8]) -> Result<Decimal> {
    let mut word = || take(rest).map(u16::from_be_bytes);
    let (count, weight, sign, scale) = (word()?, word()? as i16, word()?, word()?);
    let digits = (0..count).map(|_| {
        word().and_then(|digit| (digit < 10_000).then(|| format!("{digit:04}")).ok_or_else(invalid))
    });
    let units =
        BigInt::parse_bytes(digits.collect::<Result<String>>()?.as_bytes(), 10).unwrap_or_default();
    let units = match sign {
        0 => units,
        NEGATIVE => -units,
        NOT_A_NUMBER => return Ok(Decimal::NaN),
        _ => return Err(Error::unsupported("infinite numeric values are not supported")),
    };
    Decimal::new(units, 4 * (i64::from(count) - 1 - i64::from(weight)))?
        .rounded(scale.into(), Rounding::TowardZero)
}

fn write_numeric(to: &mut Vec<u8>, number: &Decimal) {
    let (mut digits, mut weight, mut sign) = (Vec::new(), 0, NOT_A_NUMBER);
    if let Some((units, scale)) = number.parts() {
        let text = (units.abs() * Decimal::ten_to(scale.next_multiple_of(4) - scale)).to_string();
        let digit =
            |chunk: &[u8]| chunk.iter().fold(0, |digit, byte| digit * 10 + u16::from(byte - b'0'));
        digits.extend(text.as_bytes().rchunks(4).rev().map(digit));
        let first = digits.len() as i32 - 1 - scale.div_ceil(4) as i32;
        while digits.pop_if(|digit| *digit == 0).is_some() {}
        weight = if digits.is_empty() { 0 } else { first as u16 };
        sign = if units.is_negative() { NEGATIVE } else { 0 };
    }
    let head = [digits.len() as u16, weight, sign, number.scale() as u16];
    to.extend(head.iter().chain(&digits).flat_map(|word| word.to_be_bytes()));
}

/// Appends a value with its length before it. The length of NULL is -1.
///
/// # Errors
/// The value has no binary format.
pub fn write_sized(to: &mut Vec<u8>, value: &Datum, data_type: &Type) -> Result<()> {
    to.extend((-1_i32).to_be_bytes());
    let start = to.len();
    if !value.is_null() {
        write(to, value, data_type)?;
        let length = (to.len() - start) as i32;
        to[start - 4..start].copy_from_slice(&length.to_be_bytes());
    }
    Ok(())
}

fn write(to: &mut Vec<u8>, value: &Datum, data_type: &Type) -> Result<()> {
    use BaseType as B;
    match (value, data_type.base()) {
        (Datum::Int64(int), base) => {
            let length = base.map_or(8, |base| base.facts().length) as usize;
            to.extend(&int.to_be_bytes()[8 - length..]);
        }
        (Datum::String(text), None) if text.starts_with("{{") && data_type.element().is_some() => {
            write_matrix(to, text, data_type)?;
        }
        (
            Datum::String(_),
            None | Some(B::RegClass | B::RegNamespace | B::RegProcedure | B::RegType | B::RegProc),
        ) => {
            let message = format!("the binary format of {data_type} is not supported");
            return Err(Error::unsupported(message).with_hint("cast the value to text or oid"));
        }
        (Datum::String(text), Some(B::Inet)) => {
            let inet = tables::postgres::Inet::parse(text)?;
            let length = inet.width() / 8;
            to.extend([2 + u8::from(inet.address.is_ipv6()), inet.bits, 0, length]);
            to.extend(&inet.prefix(128).to_be_bytes()[..length.into()]);
        }
        (Datum::String(text), Some(B::Char)) => to.push(text.bytes().next().unwrap_or(0)),
        (Datum::String(text), Some(B::Bpchar)) => to.extend(padded(text, data_type).bytes()),
        (Datum::String(text) | Datum::Json(text), base) => {
            to.extend((base == Some(B::Jsonb)).then_some(JSONB_VERSION));
            to.extend(text.as_bytes());
        }
        (Datum::Null, _) => {}
        (Datum::Bool(truth), _) => to.push(u8::from(*truth)),
        (Datum::Float32(float), _) => to.extend(float.to_be_bytes()),
        (Datum::Float64(float), _) => to.extend(float.to_be_bytes()),
        (Datum::Fixed { .. } | Datum::Decimal(_), _) => write_numeric(to, &*value.decimal()?),
        (Datum::Numeric(_), _) => write_numeric(to, &Decimal::parse(&value.to_string())?),
        (Datum::Bytes(bytes), _) => to.extend(bytes.iter()),
        (Datum::Uuid(bytes), _) => to.extend(bytes),
        (Datum::Date(days), _) => to.extend((days - EPOCH_DAYS).to_be_bytes()),
        (Datum::Time(micros), _) => to.extend(micros.to_be_bytes()),
        (Datum::Timestamp(at), _) => to.extend((at.micros - EPOCH_MICROS).to_be_bytes()),
        (Datum::Interval(span), _) => {
            to.extend(span.micros().to_be_bytes());
            to.extend([span.days, span.months].map(i32::to_be_bytes).as_flattened());
        }
        (Datum::Floats(floats), _) => write(to, &Datum::of_floats(floats), data_type)?,
        (Datum::Array(_), Some(B::Vector)) => super::vectors::write_binary(to, value)?,
        (Datum::Array(elements), None) => {
            write_array(to, elements, &[elements.len()], part_type(data_type, 0), 1)?
        }
        (Datum::Array(elements), Some(vector)) => {
            write_array(
                to,
                elements,
                &[elements.len()],
                &if vector == B::OidVector { B::Oid } else { B::Int2 }.into(),
                0,
            )?;
        }
        (Datum::Struct(fields), _) => {
            to.extend((fields.len() as i32).to_be_bytes());
            for (index, field) in fields.iter().enumerate() {
                to.extend(oid_of(part_type(data_type, index)).to_be_bytes());
                write_sized(to, field, part_type(data_type, index))?;
            }
        }
    }
    Ok(())
}

fn read_inet(rest: &mut &[u8], context: &Context<'_>) -> Result<Datum> {
    let [_family, bits, _is_network, length] = take(rest)?;
    let address: core::net::IpAddr =
        if length == 4 { take::<4>(rest)?.into() } else { take::<16>(rest)?.into() };
    super::text::read(&format!("{address}/{bits}"), &BaseType::Inet.into(), context)
}

/// A result has an array of arrays as its text, with the type of one row.
fn write_matrix(to: &mut Vec<u8>, text: &str, row_type: &Type) -> Result<()> {
    let (mut cells, mut rows) = (Vec::new(), 0);
    let (mut start, mut is_quoted, mut is_escaped) = (None, false, false);
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            _ if std::mem::take(&mut is_escaped) => {}
            b'\\' => is_escaped = true,
            b'"' => is_quoted = !is_quoted,
            b'{' if !is_quoted => start = Some(at),
            b'}' if !is_quoted && let Some(start) = start.take() => {
                let row =
                    super::text::read(&text[start..=at], row_type, &Context::new(None, 0, 0))?;
                let Datum::Array(row) = row else {
                    return Err(Error::internal("a row is no array"));
                };
                cells.extend(row.iter().cloned());
                rows += 1;
            }
            _ => {}
        }
    }
    write_array(to, &cells, &[rows, cells.len() / rows.max(1)], part_type(row_type, 0), 1)
}

fn write_array(
    to: &mut Vec<u8>,
    elements: &[Datum],
    lengths: &[usize],
    element: &Type,
    first: u32,
) -> Result<()> {
    let lengths = if elements.is_empty() { &[] } else { lengths };
    let head = [lengths.len() as u32, elements.iter().any(Datum::is_null).into(), oid_of(element)];
    let bounds = lengths.iter().flat_map(|length| [*length as u32, first]);
    to.extend(head.into_iter().chain(bounds).flat_map(u32::to_be_bytes));
    elements.iter().try_for_each(|value| write_sized(to, value, element))
}

//! BYTES functions: encodings, hashes, and the BYTES variants of STRING functions.

use super::farm;
use super::forms::{BYTES, Form, INTS, STRING, form, int, out_of_range, unchecked};
use base64::engine::DecodePaddingMode;
use base64::engine::general_purpose::{GeneralPurpose, PAD, STANDARD};
use base64::{Engine, alphabet};
use datafusion::logical_expr::ScalarUDF;
use md5::Md5;
use sha1::Sha1;
use sha2::{Digest, Sha256, Sha512};
use std::sync::Arc;
use tables::internal::Result;
use tables::{Type, Value};

/// Decodes Base64 with or without trailing `=` padding.
const OPTIONAL_PADDING: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    PAD.with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Returns the BYTES counterpart of a string function.
pub(crate) fn function_for(name: &str) -> Option<Arc<ScalarUDF>> {
    super::forms::function(&format!("$bytes_{}", name.trim_start_matches('$')))
}

pub(super) const FORMS: &[Form] = &[
    form("to_hex", &[BYTES], STRING, |of| Ok(hex::encode(bytes(&of[0])?).into())),
    form("from_hex", &[STRING], BYTES, from_hex),
    form("to_base64", &[BYTES], STRING, |of| Ok(STANDARD.encode(bytes(&of[0])?).into())),
    form("from_base64", &[STRING], BYTES, |of| {
        let mut digits = bytes(&of[0])?.to_vec();
        digits.retain(|byte| !byte.is_ascii_whitespace());
        let decoded = OPTIONAL_PADDING.decode(digits);
        decoded.map(Value::Bytes).map_err(|_| out_of_range("FROM_BASE64: the text is not base64"))
    }),
    form("md5", &[STRING], BYTES, hash::<Md5>),
    form("md5", &[BYTES], BYTES, hash::<Md5>),
    form("sha1", &[STRING], BYTES, hash::<Sha1>),
    form("sha1", &[BYTES], BYTES, hash::<Sha1>),
    form("sha256", &[STRING], BYTES, hash::<Sha256>),
    form("sha256", &[BYTES], BYTES, hash::<Sha256>),
    form("sha512", &[STRING], BYTES, hash::<Sha512>),
    form("sha512", &[BYTES], BYTES, hash::<Sha512>),
    form("farm_fingerprint", &[STRING], Type::Int64, fingerprint),
    form("farm_fingerprint", &[BYTES], Type::Int64, fingerprint),
    form("safe_convert_bytes_to_string", &[BYTES], STRING, |of| {
        // Each invalid byte is replaced, including each byte of an incomplete character.
        let parts = bytes(&of[0])?.utf8_chunks();
        let parts = parts
            .map(|part| format!("{}{}", part.valid(), "\u{fffd}".repeat(part.invalid().len())));
        Ok(Value::String(parts.collect::<Vec<String>>().concat()))
    }),
    form("to_code_points", &[BYTES], INTS, |of| {
        Ok(Value::Array(bytes(&of[0])?.iter().map(|byte| i64::from(*byte).into()).collect()))
    }),
    form("code_points_to_bytes", &[INTS], BYTES, |of| {
        let Value::Array(all) = &of[0] else { return Err(unchecked()) };
        let mut bytes = Vec::with_capacity(all.len());
        for point in all {
            let Value::Int64(point) = point else { return Ok(Value::Null) };
            let refusal = |_| out_of_range(format!("{point} is not a byte: use 0 to 255"));
            bytes.push(u8::try_from(*point).map_err(refusal)?);
        }
        Ok(Value::Bytes(bytes))
    }),
    form("bit_count", &[BYTES], Type::Int64, |of| {
        Ok(bytes(&of[0])?.iter().map(|byte| i64::from(byte.count_ones())).sum::<i64>().into())
    }),
    form("split", &[BYTES, BYTES], Type::Array(tables::Element::Bytes(None)), |of| {
        Ok(Value::Array(split(bytes(&of[0])?, bytes(&of[1])?)))
    }),
    form("$bytes_reverse", &[BYTES], BYTES, |of| {
        Ok(bytes(&of[0])?.iter().rev().copied().collect::<Vec<u8>>().into())
    }),
    form("$bytes_substr", &[BYTES, Type::Int64], BYTES, substr),
    form("$bytes_substr", &[BYTES, Type::Int64, Type::Int64], BYTES, substr),
];

/// Returns the bytes of a BYTES value, or the UTF-8 encoding of a STRING.
fn bytes(of: &Value) -> Result<&[u8]> {
    match of {
        Value::Bytes(bytes) => Ok(bytes),
        Value::String(text) => Ok(text.as_bytes()),
        _ => Err(unchecked()),
    }
}

/// Decodes pairs of hexadecimal digits. If the number of digits is odd, the first digit is a byte
/// of its own.
fn from_hex(of: &[Value]) -> Result<Value> {
    let digits = bytes(&of[0])?;
    let padding = &b"0"[..digits.len() % 2];
    let decoded = hex::decode([padding, digits].concat()).map(Value::Bytes);
    decoded.map_err(|_| out_of_range("FROM_HEX: the text has other characters than 0-9, a-f"))
}

fn hash<D: Digest>(of: &[Value]) -> Result<Value> {
    Ok(Value::Bytes(D::digest(bytes(&of[0])?).to_vec()))
}

fn fingerprint(of: &[Value]) -> Result<Value> {
    Ok(farm::fingerprint(bytes(&of[0])?).cast_signed().into())
}

fn find(of: &[u8], part: &[u8]) -> Option<usize> {
    if part.is_empty() { Some(0) } else { of.windows(part.len()).position(|window| window == part) }
}

/// Splits bytes at each separator. An empty separator splits them into single bytes.
fn split(mut rest: &[u8], by: &[u8]) -> Vec<Value> {
    if rest.is_empty() {
        return vec![Value::Bytes(Vec::new())];
    }
    if by.is_empty() {
        return rest.iter().map(|byte| vec![*byte].into()).collect();
    }
    let mut parts = Vec::new();
    while let Some(index) = find(rest, by) {
        parts.push(rest[..index].to_vec().into());
        rest = &rest[index + by.len()..];
    }
    parts.push(rest.to_vec().into());
    parts
}

/// Returns a substring of a BYTES value. A negative position counts from the end. A position before
/// the start is treated as the first byte.
fn substr(of: &[Value]) -> Result<Value> {
    let all = bytes(&of[0])?;
    let position = int(&of[1])?;
    let before = match position {
        ..0 => (all.len() as i64).saturating_add(position).max(0),
        _ => (position - 1).max(0),
    };
    let length = of.get(2).map(int).transpose()?.unwrap_or(i64::MAX);
    if length < 0 {
        return Err(out_of_range("SUBSTR does not accept a negative length"));
    }
    let part = all.iter().skip(before as usize).take(length as usize);
    Ok(part.copied().collect::<Vec<u8>>().into())
}

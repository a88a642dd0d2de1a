//! The operators and functions of `bytea`, and digests.

use super::window;
use crate::postgres::signature::{Row, strict, varying};
use crate::postgres::{binary, invalid_parameter, text};
use crate::{Datum, Volatility};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use md5::Md5;
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};
use tables::postgres::SqlState;
use tables::{Error, Result};

/// The characters in a line of base64.
const LINE: usize = 76;

pub(in crate::postgres) static ROWS: &[Row] = &[
    strict("||", "bytea bytea > bytea", |_, a| Ok([a[0].bytes()?, a[1].bytes()?].concat().into())),
    strict("length octet_length", "bytea > int4", |_, a| Ok((a[0].bytes()?.len() as i64).into())),
    strict("substr substring", "bytea int4 int4? > bytea", |_, a| {
        let (skipped, count) = window(a)?;
        Ok(Vec::from_iter(a[0].bytes()?.iter().copied().skip(skipped).take(count)).into())
    }),
    strict("position", "bytea bytea > int4", |_, a| {
        Ok(memchr::memmem::find(a[0].bytes()?, a[1].bytes()?).map_or(0, |at| at as i64 + 1).into())
    }),
    strict("btrim", "bytea bytea > bytea", |_, a| trimmed(a, true, true)),
    strict("ltrim", "bytea bytea > bytea", |_, a| trimmed(a, true, false)),
    strict("rtrim", "bytea bytea > bytea", |_, a| trimmed(a, false, true)),
    strict("get_byte", "bytea int4 > int4", |_, a| {
        let (bytes, index) = (a[0].bytes()?, a[1].int()?);
        let byte = usize::try_from(index).ok().and_then(|index| bytes.get(index));
        let outside =
            || SqlState::ArraySubscriptError.error(format!("index {index} out of valid range"));
        Ok(i64::from(*byte.ok_or_else(outside)?).into())
    }),
    strict("md5", "T > text for text bytea", |_, a| {
        Ok(hex::encode(Md5::digest(a[0].bytes()?)).into())
    }),
    strict("sha224", "bytea > bytea", |_, a| Ok(Sha224::digest(a[0].bytes()?).to_vec().into())),
    strict("sha256", "bytea > bytea", |_, a| Ok(Sha256::digest(a[0].bytes()?).to_vec().into())),
    strict("sha384", "bytea > bytea", |_, a| Ok(Sha384::digest(a[0].bytes()?).to_vec().into())),
    strict("sha512", "bytea > bytea", |_, a| Ok(Sha512::digest(a[0].bytes()?).to_vec().into())),
    strict("encode", "bytea text > text", |_, a| {
        encode(a[0].bytes()?, a[1].text()?).map(Datum::from)
    }),
    strict("decode", "text text > bytea", |_, a| {
        decode(a[0].text()?, a[1].text()?).map(Datum::from)
    }),
    strict("convert_to", "text name > bytea", |_, a| {
        check_encoding(&a[1]).and(a[0].bytes().map(Datum::from))
    }),
    strict("convert_from", "bytea name > text", |_, a| {
        check_encoding(&a[1]).and(binary::utf8(a[0].bytes()?).map(Datum::from))
    }),
    varying("gen_random_uuid uuid_generate_v4", "> uuid", Volatility::Volatile, |c, _| {
        let mut bytes =
            (u128::from(c.context.random()) << 64 | u128::from(c.context.random())).to_be_bytes();
        (bytes[6], bytes[8]) = (bytes[6] & 0x0f | 0x40, bytes[8] & 0x3f | 0x80);
        Ok(Datum::Uuid(bytes))
    }),
];

fn trimmed(values: &[Datum], at_start: bool, at_end: bool) -> Result<Datum> {
    let (mut bytes, unwanted) = (values[0].bytes()?, values[1].bytes()?);
    while at_start && bytes.first().is_some_and(|byte| unwanted.contains(byte)) {
        bytes = &bytes[1..];
    }
    while at_end && bytes.last().is_some_and(|byte| unwanted.contains(byte)) {
        bytes = &bytes[..bytes.len() - 1];
    }
    Ok(bytes.into())
}

fn unknown_encoding(name: &str) -> Error {
    invalid_parameter(format!("unrecognized encoding: \"{name}\""))
}

fn encode(bytes: &[u8], format: &str) -> Result<String> {
    let escaped = |byte: &u8| match byte {
        0 | 0x80.. => format!("\\{byte:03o}"),
        b'\\' => "\\\\".to_owned(),
        _ => char::from(*byte).to_string(),
    };
    let line =
        |bytes: &[u8]| STANDARD.encode(bytes) + if bytes.len() == LINE / 4 * 3 { "\n" } else { "" };
    match &format.to_ascii_lowercase()[..] {
        "hex" => Ok(hex::encode(bytes)),
        "base64" => Ok(bytes.chunks(LINE / 4 * 3).map(line).collect()),
        "escape" => Ok(bytes.iter().map(escaped).collect()),
        _ => Err(unknown_encoding(format)),
    }
}

fn decode(encoded: &str, format: &str) -> Result<Vec<u8>> {
    match &format.to_ascii_lowercase()[..] {
        "hex" => text::read_hex(encoded),
        "base64" => STANDARD
            .decode(String::from_iter(encoded.split_ascii_whitespace()))
            .map_err(|_| invalid_parameter("invalid base64 sequence")),
        "escape" => text::read_escaped(encoded),
        _ => Err(unknown_encoding(format)),
    }
}

fn check_encoding(name: &Datum) -> Result<()> {
    match &name.text()?.to_ascii_lowercase().replace('-', "")[..] {
        "utf8" | "unicode" => Ok(()),
        _ => Err(Error::unsupported("encodings other than UTF8 are not supported")),
    }
}

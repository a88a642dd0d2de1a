//! Functions of strings and bytes.

use super::{array, count};
use crate::declarations::Declaration;
use crate::functions::{check_size, out_of_range};
use crate::{Datum, Function, Type};
use base64::engine::DecodePaddingMode;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD, STANDARD};
use base64::{Engine, alphabet};
use regex::Regex;
use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};
use std::cell::RefCell;
use tables::Result;
use tables::{Code, Error};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[
        legacy("BIT_LENGTH")
            .scalar(&[signature(&[String], Int64, &BIT_LENGTH)])
            .bound_by(Binding::Legacy),
        legacy("CONCAT_WS").bound_by(Binding::Legacy),
        legacy("CONTAINS")
            .scalar(&[signature(&[String, String], Bool, &CONTAINS)])
            .bound_by(Binding::Legacy),
        legacy("DECODE")
            .scalar(&[
                signature(&[String, String], Bytes, &DECODE),
                signature(&[Bytes, String], Bytes, &DECODE),
            ])
            .bound_by(Binding::Legacy),
        legacy("DIGEST")
            .scalar(&[
                signature(&[String, String], Bytes, &DIGEST),
                signature(&[Bytes, String], Bytes, &DIGEST),
            ])
            .bound_by(Binding::Legacy),
        legacy("ENCODE")
            .scalar(&[
                signature(&[String, String], String, &ENCODE),
                signature(&[Bytes, String], String, &ENCODE),
            ])
            .bound_by(Binding::Legacy),
        legacy("FIND_IN_SET")
            .scalar(&[signature(&[String, String], Int64, &FIND_IN_SET)])
            .bound_by(Binding::Legacy),
        legacy("LEVENSHTEIN")
            .scalar(&[signature(&[String, String], Int64, &LEVENSHTEIN)])
            .bound_by(Binding::Legacy),
        legacy("REGEXP_COUNT")
            .scalar(
                &[signature(&[String, String, Int64, String], Int64, &REGEXP_COUNT).optional(2)],
            )
            .bound_by(Binding::Legacy),
        legacy("REGEXP_LIKE")
            .scalar(&[signature(&[String, String, String], Bool, &REGEXP_LIKE).optional(1)])
            .bound_by(Binding::Legacy),
        legacy("REGEXP_MATCH")
            .scalar(&[
                signature(&[String, String, String], Array(&String), &REGEXP_MATCH).optional(1)
            ])
            .bound_by(Binding::Legacy),
        legacy("SHA224")
            .scalar(&[signature(&[String], Bytes, &SHA224), signature(&[Bytes], Bytes, &SHA224)])
            .bound_by(Binding::Legacy),
        legacy("SHA384")
            .scalar(&[signature(&[String], Bytes, &SHA384), signature(&[Bytes], Bytes, &SHA384)])
            .bound_by(Binding::Legacy),
        legacy("SPLIT_PART")
            .scalar(&[signature(&[String, String, Int64], String, &SPLIT_PART)])
            .bound_by(Binding::Legacy),
        legacy("STRING_TO_ARRAY")
            .legacy_aliases(&["STRING_TO_LIST"])
            .scalar(&[
                signature(&[String, String, String], Array(&String), &STRING_TO_ARRAY).optional(1)
            ])
            .bound_by(Binding::Legacy),
        legacy("SUBSTR_INDEX")
            .legacy_aliases(&["SUBSTRING_INDEX"])
            .scalar(&[signature(&[String, String, Int64], String, &SUBSTR_INDEX)])
            .bound_by(Binding::Legacy),
    ]
};

/// The maximum product of the two lengths in `LEVENSHTEIN`. The work grows with it.
const LEVENSHTEIN_STEPS_MAX: u64 = 1 << 32;

/// Writes Base64 without padding, and reads it with or without.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    NO_PAD.with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// `BIT_LENGTH(text)`.
pub static BIT_LENGTH: Function =
    Function::new("BIT_LENGTH", |_, of| Ok((8 * of[0].bytes()?.len() as i64).into())).infallible();

/// `CONTAINS(text, part)`.
pub static CONTAINS: Function =
    Function::new("CONTAINS", |_, of| Ok(of[0].text()?.contains(of[1].text()?).into()))
        .infallible();

/// `FIND_IN_SET(item, list)`: the position in a list with commas, or 0.
pub static FIND_IN_SET: Function = Function::new("FIND_IN_SET", |_, of| {
    let wanted = of[0].text()?;
    let found = of[1].text()?.split(',').position(|item| item == wanted);
    Ok(found.map_or(0, |index| index as i64 + 1).into())
})
.infallible();

/// `LEVENSHTEIN(a, b)`: the edit distance, in characters.
pub static LEVENSHTEIN: Function = Function::new("LEVENSHTEIN", |_, of| {
    let a = of[0].text()?;
    let b = of[1].text()?;
    if (a.len() as u64).saturating_mul(b.len() as u64) > LEVENSHTEIN_STEPS_MAX {
        return Err(Error::new(Code::Limit, "the strings are too long for LEVENSHTEIN"));
    }
    Ok((strsim::levenshtein(a, b) as i64).into())
});

/// `CONCAT_WS(separator, part, …)`, for STRING and BYTES. It leaves out NULL parts.
pub static CONCAT_WS: Function = Function::new("CONCAT_WS", |call, of| {
    let Ok(separator) = of[0].bytes() else { return Ok(Datum::Null) };
    let parts: Vec<&[u8]> = of[1..].iter().filter_map(|part| part.bytes().ok()).collect();
    let gaps = separator.len().saturating_mul(parts.len().saturating_sub(1));
    check_size("CONCAT_WS", parts.iter().map(|part| part.len()).fold(gaps, usize::saturating_add))?;
    let joined = parts.join(separator);
    Ok(match call.result {
        Type::Bytes => joined.into(),
        _ => (*String::from_utf8_lossy(&joined)).into(),
    })
})
.taking_null();

/// `SPLIT_PART(text, separator, n)`. A negative `n` counts from the end.
pub static SPLIT_PART: Function = Function::new("SPLIT_PART", |_, of| {
    let text = of[0].text()?;
    let number = of[2].int()?;
    let part = match (of[1].text()?, skipped(number)) {
        (_, None) => return Err(out_of_range("field position must not be zero")),
        ("", Some(before)) => (before == 0).then_some(text),
        (separator, Some(before)) if number > 0 => text.split(separator).nth(before),
        (separator, Some(before)) => text.rsplit(separator).nth(before),
    };
    Ok(part.unwrap_or_default().into())
});

/// `SUBSTR_INDEX(text, separator, n)`: the first `n` parts, or the last ones if `n` is negative.
pub static SUBSTR_INDEX: Function = Function::new("SUBSTR_INDEX", |_, of| {
    let text = of[0].text()?;
    let number = of[2].int()?;
    let parts = match (of[1].text()?, skipped(number)) {
        ("", _) | (_, None) => Some(""),
        (separator, Some(before)) if number > 0 => {
            text.match_indices(separator).nth(before).map(|(start, _)| &text[..start])
        }
        (separator, Some(before)) => {
            let found = text.rmatch_indices(separator).nth(before);
            found.map(|(start, _)| &text[start + separator.len()..])
        }
    };
    Ok(parts.unwrap_or(text).into())
})
.infallible();

/// The number of parts to skip before part `number`, from the end if it is negative. `None` for 0.
fn skipped(number: i64) -> Option<usize> {
    usize::try_from(number.unsigned_abs()).unwrap_or(usize::MAX).checked_sub(1)
}

/// `STRING_TO_ARRAY(text, separator [, text for NULL])`. A NULL separator splits into characters.
pub static STRING_TO_ARRAY: Function = Function::new("STRING_TO_ARRAY", |_, of| {
    let Ok(text) = of[0].text() else { return Ok(Datum::Null) };
    let null = of.get(2).and_then(|null| null.text().ok());
    let element = |part: &str| if Some(part) == null { Datum::Null } else { part.into() };
    let name = "STRING_TO_ARRAY";
    match of[1].text().ok() {
        _ if text.is_empty() => array(name, []),
        None => array(name, text.split_inclusive(|_| true).map(element)),
        Some("") => array(name, [element(text)]),
        Some(separator) => array(name, text.split(separator).map(element)),
    }
})
.taking_null();

/// `REGEXP_LIKE(text, pattern [, flags])`. NULL flags count as none.
pub static REGEXP_LIKE: Function = Function::new("REGEXP_LIKE", |_, of| {
    let (Ok(text), Ok(pattern)) = (of[0].text(), of[1].text()) else { return Ok(Datum::Null) };
    with_regex(pattern, of.get(2), |regex| Ok(regex.is_match(text).into()))
})
.taking_null();

/// `REGEXP_MATCH(text, pattern [, flags])`: the groups that take part in the first match, or the
/// match itself if the pattern has no group.
pub static REGEXP_MATCH: Function = Function::new("REGEXP_MATCH", |_, of| {
    let (Ok(text), Ok(pattern)) = (of[0].text(), of[1].text()) else { return Ok(Datum::Null) };
    with_regex(pattern, of.get(2), |regex| {
        let Some(groups) = regex.captures(text) else { return Ok(Datum::Null) };
        let groups = groups.iter().skip(usize::from(groups.len() > 1)).flatten();
        array("REGEXP_MATCH", groups.map(|group| group.as_str().into()))
    })
})
.taking_null();

/// `REGEXP_COUNT(text, pattern [, start [, flags]])`.
pub static REGEXP_COUNT: Function = Function::new("REGEXP_COUNT", |_, of| {
    let text = of[0].text()?;
    let before = of.get(2).map_or(Ok(1), count)?.checked_sub(1);
    let before = before.ok_or_else(|| Error::type_error("REGEXP_COUNT counts positions from 1"))?;
    let start = text.char_indices().map(|(start, _)| start).chain([text.len()]).nth(before);
    with_regex(of[1].text()?, of.get(3), |regex| {
        Ok(start.map_or(0, |start| regex.find_iter(&text[start..]).count() as i64).into())
    })
});

/// Compiles a pattern in the syntax of the crate `regex`. Each thread keeps its latest pattern,
/// because most calls have the same one for all rows.
fn with_regex(
    pattern: &str,
    flags: Option<&Datum>,
    search: impl FnOnce(&Regex) -> Result<Datum>,
) -> Result<Datum> {
    thread_local! {
        static LATEST: RefCell<Option<Regex>> = const { RefCell::new(None) };
    }
    let source = match flags.and_then(|flags| flags.text().ok()) {
        None | Some("") => pattern.to_owned(),
        Some(flags) => format!("(?{flags}){pattern}"),
    };
    let invalid = |_| Error::type_error("the regular expression or its flags are invalid");
    let latest = LATEST.take().filter(|latest| latest.as_str() == source);
    let regex = latest.map_or_else(|| Regex::new(&source).map_err(invalid), Ok)?;
    let result = search(&regex);
    LATEST.set(Some(regex));
    result
}

/// `ENCODE(bytes, encoding)`.
pub static ENCODE: Function = Function::new("ENCODE", |_, of| {
    let bytes = of[0].bytes()?;
    let encoding = of[1].text()?;
    check_size("ENCODE", if encoding == "hex" { bytes.len() * 2 } else { bytes.len() / 3 * 4 })?;
    match encoding {
        "hex" => Ok(hex::encode(bytes).into()),
        "base64" => Ok(BASE64.encode(bytes).into()),
        "base64pad" => Ok(STANDARD.encode(bytes).into()),
        _ => Err(unknown_encoding()),
    }
});

/// `DECODE(text, encoding)`.
pub static DECODE: Function = Function::new("DECODE", |_, of| {
    let encoding = of[1].text()?;
    let decoded = match encoding {
        "hex" => hex::decode(of[0].bytes()?).ok(),
        "base64" | "base64pad" => BASE64.decode(of[0].bytes()?).ok(),
        _ => return Err(unknown_encoding()),
    };
    let invalid = || out_of_range(format!("DECODE: the text is not {encoding}"));
    decoded.map(Datum::from).ok_or_else(invalid)
});

fn unknown_encoding() -> Error {
    Error::type_error("the encodings are base64, base64pad and hex")
}

/// `SHA224(bytes)`.
pub static SHA224: Function = Function::new("SHA224", |_, of| hash("sha224", &of[0])).infallible();

/// `SHA384(bytes)`.
pub static SHA384: Function = Function::new("SHA384", |_, of| hash("sha384", &of[0])).infallible();

/// `DIGEST(bytes, algorithm)`.
pub static DIGEST: Function = Function::new("DIGEST", |_, of| hash(of[1].text()?, &of[0]));

fn hash(algorithm: &str, of: &Datum) -> Result<Datum> {
    let bytes = of.bytes()?;
    Ok(match algorithm {
        "md5" => md5::Md5::digest(bytes)[..].into(),
        "sha224" => Sha224::digest(bytes)[..].into(),
        "sha256" => Sha256::digest(bytes)[..].into(),
        "sha384" => Sha384::digest(bytes)[..].into(),
        "sha512" => Sha512::digest(bytes)[..].into(),
        "blake2b" => <blake2::Blake2b512 as blake2::Digest>::digest(bytes)[..].into(),
        "blake2s" => <blake2::Blake2s256 as blake2::Digest>::digest(bytes)[..].into(),
        "blake3" => blake3::hash(bytes).as_bytes()[..].into(),
        _ => return Err(Error::type_error(format!("DIGEST has no algorithm '{algorithm}'"))),
    })
}

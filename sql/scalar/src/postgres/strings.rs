//! The operators and functions of texts. Positions count characters from 1. Letter case is that of
//! the collation `C`: only ASCII letters have one.

pub(super) mod bytes;
mod format;

pub use format::{quote_ident, quote_literal};

use super::signature::{Row, lax, shared, sql, strict};
use super::{check_size, invalid_parameter, text};
use crate::functions::operators::STARTS_WITH;
use crate::{Call, Datum};
use tables::postgres::SqlState;
use tables::{Error, Result};

const TEXT: &str = "text > text";
const TRIM: &str = "text text? > text";

pub(super) static ROWS: &[Row] = &[
    strict("||", "text text > text", |_, a| Ok([a[0].text()?, a[1].text()?].concat().into())),
    sql("||", "text nonarray > text", "a1 || a2::text"),
    sql("||", "nonarray text > text", "a1::text || a2"),
    strict("length char_length character_length", "T > int4 for text bpchar", |_, a| {
        Ok(length(a[0].text()?).into())
    }),
    strict("octet_length", "T > int4 for text bpchar", |c, a| {
        Ok((text::padded(a[0].text()?, &c.arguments[0]).len() as i64).into())
    }),
    strict("bit_length", "text > int4", |_, a| Ok((a[0].text()?.len() as i64 * 8).into())),
    strict("lower", TEXT, |_, a| Ok(a[0].text()?.to_ascii_lowercase().into())),
    strict("upper", TEXT, |_, a| Ok(a[0].text()?.to_ascii_uppercase().into())),
    strict("initcap", TEXT, |_, a| Ok(initcap(a[0].text()?, char::is_ascii_alphanumeric).into())),
    // A database with the locale C.UTF-8 gets these instead (G40).
    strict("lower.utf8", TEXT, |_, a| Ok(lower(a[0].text()?).into())),
    strict("upper.utf8", TEXT, |_, a| {
        Ok(String::from_iter(a[0].text()?.chars().map(|char| cased(char, true))).into())
    }),
    strict("initcap.utf8", TEXT, |_, a| {
        Ok(initcap(a[0].text()?, |char| char.is_alphanumeric()).into())
    }),
    strict("btrim", TRIM, |_, a| Ok(a[0].text()?.trim_matches(trimmed(a)?).into())),
    strict("ltrim", TRIM, |_, a| Ok(a[0].text()?.trim_start_matches(trimmed(a)?).into())),
    strict("rtrim", TRIM, |_, a| Ok(a[0].text()?.trim_end_matches(trimmed(a)?).into())),
    strict("lpad", "text int4 text? > text", |_, a| {
        padded(a).map(|[text, fill]| (fill + &text).into())
    }),
    strict("rpad", "text int4 text? > text", |_, a| {
        padded(a).map(|[text, fill]| (text + &fill).into())
    }),
    strict("left", "text int4 > text", |_, a| Ok(split(a[0].text()?, a[1].int()?).0.into())),
    strict("right", "text int4 > text", |_, a| {
        Ok(if a[1].int()? == 0 { "" } else { split(a[0].text()?, -a[1].int()?).1 }.into())
    }),
    strict("substr substring", "text int4 int4? > text", |_, a| {
        let (skipped, count) = window(a)?;
        Ok(String::from_iter(a[0].text()?.chars().skip(skipped).take(count)).into())
    }),
    strict("strpos position", "text text > int4", |_, a| {
        let text = a[0].text()?;
        Ok(text.find(a[1].text()?).map_or(0, |at| length(&text[..at]) + 1).into())
    }),
    sql("overlay", "T T int4 > T for text bytea", "overlay(a1 placing a2 from a3 for length(a2))"),
    sql(
        "overlay",
        "T T int4 int4 > T for text bytea",
        "substr(a1, 1, a3 - 1) || a2 || substr(a1, a3 + a4)",
    ),
    strict("replace", "text text text > text", |_, a| {
        let (text, old, new) = (a[0].text()?, a[1].text()?, a[2].text()?);
        if old.is_empty() {
            return Ok(a[0].clone());
        }
        check_size(text.matches(old).count().saturating_mul(new.len()))?;
        Ok(text.replace(old, new).into())
    }),
    strict("translate", "text text text > text", |_, a| {
        let (old, new) = (a[1].text()?, a[2].text()?);
        let changed = |char| {
            old.chars().position(|known| known == char).map_or(Some(char), |at| new.chars().nth(at))
        };
        Ok(String::from_iter(a[0].text()?.chars().filter_map(changed)).into())
    }),
    strict("repeat", "text int4 > text", |_, a| {
        let (text, count) = (a[0].text()?, a[1].int()?.max(0) as usize);
        check_size(text.len().saturating_mul(count)).map(|()| text.repeat(count).into())
    }),
    strict("reverse", TEXT, |_, a| Ok(String::from_iter(a[0].text()?.chars().rev()).into())),
    strict("split_part", "text text int4 > text", split_part),
    shared("starts_with ^@", "text text > bool", &STARTS_WITH),
    lax("concat", "any* > text", |c, a| joined(c, a, 0, "")),
    lax("concat_ws", "text any* > text", |c, a| {
        a[0].text().map_or(Ok(Datum::Null), |between| joined(c, a, 1, between))
    }),
    lax("format", "text any?* > text", format::format),
    strict("ascii", "text > int4", |_, a| {
        Ok(i64::from(a[0].text()?.chars().next().map_or(0, u32::from)).into())
    }),
    strict("chr", "int4 > text", |_, a| match a[0].int()? {
        ..0 => Err(invalid_parameter("character number must be positive")),
        code => char::from_u32(code as u32)
            .filter(|char| *char != '\0')
            .map(|char| char.to_string().into())
            .ok_or_else(|| {
                SqlState::ProgramLimitExceeded.error("requested character is not valid")
            }),
    }),
    strict("to_hex", "int4 > text", |_, a| Ok(format!("{:x}", a[0].int()? as i32).into())),
    strict("to_hex", "int8 > text", |_, a| Ok(format!("{:x}", a[0].int()?).into())),
    strict("quote_ident", TEXT, |_, a| Ok(quote_ident(a[0].text()?).into())),
    strict("quote_literal", TEXT, |_, a| Ok(quote_literal(a[0].text()?).into())),
    sql("quote_literal", "element > text", "quote_literal(a1::text)"),
    sql("quote_nullable", "T > text for text element", "coalesce(quote_literal(a1::text), 'NULL')"),
    lax("num_nulls", "any* > int4", |_, a| {
        Ok((a.iter().filter(|value| value.is_null()).count() as i64).into())
    }),
    lax("num_nonnulls", "any* > int4", |_, a| {
        Ok((a.iter().filter(|value| !value.is_null()).count() as i64).into())
    }),
];

pub(super) fn length(text: &str) -> i64 {
    text.chars().count() as i64
}

/// One character gives one character, so `ß` has no capital.
fn cased(char: char, is_upper: bool) -> char {
    let mapped = if is_upper {
        Some(char.to_uppercase()).filter(|all| all.len() == 1).and_then(|mut all| all.next())
    } else {
        char.to_lowercase().next()
    };
    mapped.unwrap_or(char)
}

pub(super) fn lower(text: &str) -> String {
    text.chars().map(|char| cased(char, false)).collect()
}

fn initcap(text: &str, is_of_word: fn(&char) -> bool) -> String {
    let mut is_inside = false;
    let changed = |char: char| {
        let follows_letter = std::mem::replace(&mut is_inside, is_of_word(&char));
        if is_inside { cased(char, !follows_letter) } else { char }
    };
    text.chars().map(changed).collect()
}

fn trimmed(values: &[Datum]) -> Result<impl Fn(char) -> bool> {
    let chars = values.get(1).map_or(Ok(" "), Datum::text)?;
    Ok(move |char| chars.contains(char))
}

/// The text, cut to the length, and what fills it up.
fn padded(values: &[Datum]) -> Result<[String; 2]> {
    let (text, wanted) = (values[0].text()?, values[1].int()?.max(0) as usize);
    let fill = values.get(2).map_or(Ok(" "), Datum::text)?;
    check_size(wanted)?;
    let missing = wanted.saturating_sub(text.chars().count());
    Ok([text.chars().take(wanted).collect(), fill.chars().cycle().take(missing).collect()])
}

/// Splits after a number of characters. A negative number counts from the end.
pub(super) fn split(text: &str, count: i64) -> (&str, &str) {
    let count = if count < 0 { (length(text) + count).max(0) } else { count };
    text.split_at(text.char_indices().nth(count as usize).map_or(text.len(), |(at, _)| at))
}

/// What `substr` skips, and how much it takes.
fn window(values: &[Datum]) -> Result<(usize, usize)> {
    let start = values[1].int()?;
    let count = values.get(2).map_or(Ok(1 << 40), Datum::int)?;
    if count < 0 {
        return Err(SqlState::SubstringError.error("negative substring length not allowed"));
    }
    Ok((start.max(1) as usize - 1, (start + count - start.max(1)).max(0) as usize))
}

fn split_part(_: &Call<'_>, values: &[Datum]) -> Result<Datum> {
    let (text, between, position) = (values[0].text()?, values[1].text()?, values[2].int()?);
    let parts = if between.is_empty() { vec![text] } else { text.split(between).collect() };
    let index = match position {
        0 => return Err(invalid_parameter("field position must not be zero")),
        1.. => position - 1,
        _ => parts.len() as i64 + position,
    };
    Ok(usize::try_from(index).ok().and_then(|index| parts.get(index).copied()).unwrap_or("").into())
}

fn joined(call: &Call<'_>, values: &[Datum], first: usize, between: &str) -> Result<Datum> {
    let given = values.iter().zip(call.arguments).skip(first).filter(|(value, _)| !value.is_null());
    let texts = given.map(|(value, data_type)| text::show(value, data_type, call.context.zone));
    Ok(texts.collect::<Result<Vec<String>, Error>>()?.join(between).into())
}

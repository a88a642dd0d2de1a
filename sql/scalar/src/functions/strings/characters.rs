//! Functions that convert each character or byte.

use super::sequence::{ELEMENT_BYTES, Sequence};
use crate::declarations::Declaration;
use crate::functions::{check_size, out_of_range};
use crate::{Datum, Function};
use std::collections::BTreeMap;
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    static LOWER_SIGNATURES: &[Signature<Function>] =
        &[signature(&[String], String, &LOWER), signature(&[Bytes], Bytes, &LOWER)];
    static UPPER_SIGNATURES: &[Signature<Function>] =
        &[signature(&[String], String, &UPPER), signature(&[Bytes], Bytes, &UPPER)];
    &[
        extension("ASCII")
            .help(
                Group::Texts,
                "text",
                "the ASCII code of the first character, or 0 for an empty text",
            )
            .example("ASCII('abc')", "97")
            .scalar(&[signature(&[String], Int64, &ASCII)]),
        extension("CHR")
            .help(Group::Texts, "code_point", "the character with this code point")
            .example("CHR(233)", "é")
            .scalar(&[signature(&[Int64], String, &CHR)]),
        spanner("CODE_POINTS_TO_BYTES")
            .help(Group::Bytes, "numbers", "the bytes with these values")
            .example("CODE_POINTS_TO_BYTES([65, 98, 0])", r"b'Ab\x00'")
            .scalar(&[signature(&[Array(&Int64)], Bytes, &CODE_POINTS_TO_BYTES)]),
        spanner("CODE_POINTS_TO_STRING")
            .help(Group::Texts, "code_points", "the text with these code points")
            .example("CODE_POINTS_TO_STRING([110, 233])", "né")
            .scalar(&[signature(&[Array(&Int64)], String, &CODE_POINTS_TO_STRING)]),
        extension("INITCAP")
            .help(Group::Texts, "text", "the text with each word capitalized")
            .example("INITCAP('hello wide world')", "Hello Wide World")
            .scalar(&[signature(&[String], String, &INITCAP)]),
        spanner("LCASE")
            .help(Group::Texts, "value", "same as LOWER")
            .example("LCASE('ABC')", "abc")
            .scalar(LOWER_SIGNATURES),
        spanner("LOWER")
            .help(Group::Texts, "value", "the value in lower case")
            .example("LOWER('ABC')", "abc")
            .scalar(LOWER_SIGNATURES),
        spanner("SOUNDEX")
            .help(Group::Texts, "text", "the Soundex code, which is equal for similar sounds")
            .example("SOUNDEX('Robert')", "R163")
            .scalar(&[signature(&[String], String, &SOUNDEX)]),
        spanner("TO_CODE_POINTS")
            .help(Group::Texts, "value", "an array of the code points of a text, or of the bytes")
            .example("TO_CODE_POINTS('né')", "[110,233]")
            .scalar(&[
                signature(&[String], Array(&Int64), &TO_CODE_POINTS),
                signature(&[Bytes], Array(&Int64), &TO_CODE_POINTS),
            ]),
        extension("TRANSLATE")
            .help(Group::Texts, "text, old, new", "the text with single characters replaced")
            .example("TRANSLATE('2024/02/29', '/', '-')", "2024-02-29")
            .scalar(&[signature(&[String, String, String], String, &TRANSLATE)])
            .bound_by(Binding::Text),
        spanner("UCASE")
            .help(Group::Texts, "value", "same as UPPER")
            .example("UCASE('abc')", "ABC")
            .scalar(UPPER_SIGNATURES),
        spanner("UPPER")
            .help(Group::Texts, "value", "the value in upper case")
            .example("UPPER('abc')", "ABC")
            .scalar(UPPER_SIGNATURES),
    ]
};

/// `LOWER`. In BYTES, only ASCII letters change.
pub static LOWER: Function = Function::new("LOWER", |_, of| match &of[0] {
    Datum::String(text) => Ok(text.to_lowercase().into()),
    other => Ok(other.bytes()?.to_ascii_lowercase().into()),
})
.infallible();

/// `UPPER`. In BYTES, only ASCII letters change.
pub static UPPER: Function = Function::new("UPPER", |_, of| match &of[0] {
    Datum::String(text) => Ok(text.to_uppercase().into()),
    other => Ok(other.bytes()?.to_ascii_uppercase().into()),
})
.infallible();

/// `INITCAP`. A word is a run of letters and digits.
pub static INITCAP: Function = Function::new("INITCAP", |_, of| {
    let mut text = String::new();
    let mut is_within_word = false;
    for char in of[0].text()?.chars() {
        if is_within_word {
            text.extend(char.to_lowercase());
        } else {
            text.extend(char.to_uppercase());
        }
        is_within_word = char.is_alphanumeric();
    }
    Ok(text.into())
});

/// `TRANSLATE(text, from, to)`. A character of `from` without a counterpart in `to` is removed. Of
/// repeated characters in `from`, the first counts.
pub static TRANSLATE: Function = Function::new("TRANSLATE", |_, of| {
    let mut to = of[2].text()?.chars();
    let mut replacements = BTreeMap::new();
    for from in of[1].text()?.chars() {
        if replacements.insert(from, to.next()).is_some() {
            return Err(out_of_range(format!("TRANSLATE has two replacements for '{from}'")));
        }
    }
    let replaced = |char| replacements.get(&char).copied().unwrap_or(Some(char));
    Ok(of[0].text()?.chars().filter_map(replaced).collect::<String>().into())
});

/// `SOUNDEX`.
pub static SOUNDEX: Function =
    Function::new("SOUNDEX", |_, of| Ok(soundex(of[0].text()?).into())).infallible();

/// `ASCII`: the code point of the first character, or 0 for an empty string.
pub static ASCII: Function =
    Function::new("ASCII", |_, of| match of[0].text()?.chars().next().unwrap_or('\0') {
        first if first.is_ascii() => Ok(code_point(first)),
        first => Err(out_of_range(format!("'{first}' is not a character of ASCII"))
            .with_hint("use TO_CODE_POINTS")),
    });

/// `CHR`.
pub static CHR: Function =
    Function::new("CHR", |_, of| Ok(character(of[0].int()?)?.to_string().into()));

/// `TO_CODE_POINTS`.
pub static TO_CODE_POINTS: Function = Function::new("TO_CODE_POINTS", |_, of| {
    check_size("TO_CODE_POINTS", Sequence::of(&of[0])?.length() * ELEMENT_BYTES)?;
    Ok(Datum::Array(match &of[0] {
        Datum::String(text) => text.chars().map(code_point).collect(),
        other => other.bytes()?.iter().map(|byte| Datum::Int64((*byte).into())).collect(),
    }))
});

/// `CODE_POINTS_TO_STRING`. The result is NULL if an element is.
pub static CODE_POINTS_TO_STRING: Function =
    Function::new("CODE_POINTS_TO_STRING", |_, of| collected::<char, String>(&of[0], character));

/// `CODE_POINTS_TO_BYTES`. The result is NULL if an element is.
pub static CODE_POINTS_TO_BYTES: Function = Function::new("CODE_POINTS_TO_BYTES", |_, of| {
    collected::<u8, Vec<u8>>(&of[0], |point| {
        u8::try_from(point)
            .map_err(|_| out_of_range(format!("{point} is not a byte: use 0 to 255")))
    })
});

fn code_point(char: char) -> Datum {
    Datum::Int64(u32::from(char).into())
}

fn character(point: i64) -> Result<char> {
    let char = u32::try_from(point).ok().and_then(char::from_u32);
    char.ok_or_else(|| out_of_range(format!("{point} is not a code point")))
}

/// Converts an array of code points, up to the first one that is NULL or invalid.
fn collected<E, C>(points: &Datum, convert: fn(i64) -> Result<E>) -> Result<Datum>
where
    C: FromIterator<E> + Into<Datum>,
{
    let element = |point: &Datum| (!point.is_null()).then(|| convert(point.int()?)).transpose();
    points.parts()?.iter().map(element).collect::<Result<Option<C>>>().map(Datum::from)
}

/// The Soundex code: the first letter, and three digits for the consonants after it. Consonants
/// with the same digit count once if no letter with another digit is between them.
fn soundex(of: &str) -> String {
    let digit = |letter: char| match letter.to_ascii_lowercase() {
        'b' | 'f' | 'p' | 'v' => '1',
        'c' | 'g' | 'j' | 'k' | 'q' | 's' | 'x' | 'z' => '2',
        'd' | 't' => '3',
        'l' => '4',
        'm' | 'n' => '5',
        'r' => '6',
        _ => '0',
    };
    let mut letters = of.chars().filter(char::is_ascii_alphabetic);
    let Some(first) = letters.next() else { return String::new() };
    let mut code = String::from(first);
    let mut last = digit(first);
    for digit in letters.map(digit).filter(|digit| *digit != '0') {
        if digit != last && code.len() < 4 {
            code.push(digit);
        }
        last = digit;
    }
    format!("{code:0<4}")
}

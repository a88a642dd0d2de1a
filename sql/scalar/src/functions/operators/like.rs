//! `LIKE`. In a pattern, `%` stands for any text, and `_` for one character or byte. A backslash
//! makes the next one literal.

use crate::declarations::Declaration;
use crate::functions::out_of_range;
use crate::{Datum, Function};
use tables::Result;
use tables::{Code, Error};

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    &[spanner("STARTS_WITH")
        .help(Group::Texts, "value, start", "whether the value starts with another one")
        .example("STARTS_WITH('order-12', 'order-')", "true")
        .scalar(&[
            signature(&[String, String], Bool, &STARTS_WITH),
            signature(&[Bytes, Bytes], Bool, &STARTS_WITH),
        ])]
};

/// The number of bytes that one match may compare in attempts that fail. Only a long, repetitive
/// pattern in a long value needs many.
const WASTE_MAX: usize = 1 << 28;

/// `value LIKE pattern`, for STRING and BYTES. Only the pattern can cause an error.
pub static LIKE: Function = Function::new("LIKE", |_, of| {
    let pattern = of[1].bytes()?;
    let is_text = matches!(of[1], Datum::String(_));
    let backslashes = pattern.iter().rev().take_while(|byte| **byte == b'\\');
    if !is_text && backslashes.count() % 2 == 1 {
        return Err(out_of_range("the pattern of LIKE ends with a backslash"));
    }
    is_like(of[0].bytes()?, pattern, is_text).map(Datum::Bool)
});

/// `value ILIKE pattern`, for STRING. It ignores case.
pub static ILIKE: Function = Function::new("ILIKE", |_, of| {
    let value: String = of[0].text()?.chars().map(folded).collect();
    let pattern: String = of[1].text()?.chars().map(folded).collect();
    is_like(value.as_bytes(), pattern.as_bytes(), true).map(Datum::Bool)
});

/// `pattern ESCAPE character`, for STRING.
pub static ESCAPE: Function =
    Function::new("ESCAPE", |_, of| Ok(with_backslashes(of[0].text()?, of[1].text()?).into()))
        .infallible();

/// `STARTS_WITH`, for STRING and BYTES.
pub static STARTS_WITH: Function =
    Function::new("STARTS_WITH", |_, of| Ok(of[0].bytes()?.starts_with(of[1].bytes()?).into()))
        .infallible();

/// Rewrites a pattern in which `escape`, and not the backslash, makes the next character literal.
pub fn with_backslashes(pattern: &str, escape: &str) -> String {
    let mut rewritten = String::with_capacity(pattern.len());
    let mut rest = pattern.chars();
    while let Some(char) = rest.next() {
        if escape.starts_with(char) {
            rewritten.extend(['\\', rest.next().unwrap_or(char)]);
        } else if char == '\\' {
            rewritten.push_str(r"\\");
        } else {
            rewritten.push(char);
        }
    }
    rewritten
}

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

/// Matches the sections between the `%` of a pattern, each at its first possible place.
fn is_like<'a>(mut value: &'a [u8], mut pattern: &'a [u8], is_text: bool) -> Result<bool> {
    let mut is_anchored = true;
    let mut waste = 0;
    loop {
        if !is_anchored {
            match pattern {
                [] => return Ok(true),
                [b'%' | b'_' | b'\\', ..] => {}
                [first, ..] => match value.iter().position(|byte| byte == first) {
                    Some(start) => value = &value[start..],
                    None => return Ok(false),
                },
            }
        }
        match section(value, pattern, is_text) {
            Ok(([], [])) => return Ok(true),
            Ok((rest, [_, later @ ..])) => {
                (value, pattern, is_anchored) = (rest, later, false);
                continue;
            }
            _ if is_anchored || value.is_empty() => return Ok(false),
            Ok((rest, [])) => waste += value.len() - rest.len(),
            Err(compared) => waste += compared,
        }
        if waste > WASTE_MAX {
            return Err(Error::new(Code::Limit, "the pattern of LIKE is too complex"));
        }
        value = without_first(value, is_text);
    }
}

/// Matches the start of a value against a pattern, up to its first `%`. Returns the rests of both,
/// or the number of bytes that were compared in vain.
fn section<'a>(
    value: &'a [u8],
    mut pattern: &'a [u8],
    is_text: bool,
) -> std::result::Result<(&'a [u8], &'a [u8]), usize> {
    let mut rest = value;
    loop {
        (rest, pattern) = match pattern {
            [] | [b'%', ..] => return Ok((rest, pattern)),
            [b'_', later @ ..] if !rest.is_empty() => (without_first(rest, is_text), later),
            [b'\\', byte, later @ ..] | [byte, later @ ..] => match rest {
                [first, rest @ ..] if first == byte => (rest, later),
                _ => return Err(value.len() - rest.len()),
            },
        };
    }
}

/// Removes the first character or byte from a value that is not empty.
fn without_first(value: &[u8], is_text: bool) -> &[u8] {
    let continues = |byte: &&u8| is_text && **byte & 0xc0 == 0x80;
    &value[1 + value[1..].iter().take_while(continues).count()..]
}

/// Maps the characters that differ only in case to one of them.
fn folded(char: char) -> char {
    fn single(mut chars: impl ExactSizeIterator<Item = char>) -> Option<char> {
        if chars.len() == 1 { chars.next() } else { None }
    }
    // The dotless `ı` shares its upper case with `i`, but is another letter.
    let upper = single(char.to_uppercase()).filter(|_| char != 'ı').unwrap_or(char);
    single(upper.to_lowercase()).unwrap_or(upper)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_match_patterns() {
        for (value, pattern, expected) in [
            ("abc", "a%", true),
            ("abc", "%c", true),
            ("abc", "_b_", true),
            ("abc", "ab", false),
            ("abc", "", false),
            ("", "", true),
            ("", "%%", true),
            ("", "_", false),
            ("aXbXbc", "a%bc", true),
            ("abab", "%a_", true),
            ("mississippi", "m%iss%pi", true),
            ("mississippi", "m%iss%ss", false),
            ("a%b", r"a\%b", true),
            ("axb", r"a\%b", false),
            (r"a\b", r"a\\b", true),
            (r"a\", r"%\", true),
            ("é", "_", true),
            ("é", "%__", false),
        ] {
            let found = is_like(value.as_bytes(), pattern.as_bytes(), true);
            assert_eq!(found, Ok(expected), "{value} LIKE {pattern}");
        }
        assert_eq!(is_like("é".as_bytes(), b"%__", false), Ok(true));
    }
}

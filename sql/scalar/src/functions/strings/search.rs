//! Functions that look for one value in another.
//!
//! They search bytes also in a STRING. In UTF-8, a match cannot begin or end within a character.

use super::sequence::{Sequence, append, count, skipped};
use crate::declarations::Declaration;
use crate::functions::out_of_range;
use crate::{Datum, Function};
use memchr::memmem;
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    static STRPOS_SIGNATURES: &[Signature<Function>] =
        &[signature(&[String, String], Int64, &STRPOS), signature(&[Bytes, Bytes], Int64, &STRPOS)];
    &[
        spanner("ENDS_WITH")
            .help(Group::Texts, "value, end", "whether the value ends with another one")
            .example("ENDS_WITH('invoice.pdf', '.pdf')", "true")
            .scalar(&[
                signature(&[String, String], Bool, &ENDS_WITH),
                signature(&[Bytes, Bytes], Bool, &ENDS_WITH),
            ]),
        extension("INSTR")
            .help(Group::Texts, "text, part", "same as STRPOS")
            .example("INSTR('banana', 'na')", "3")
            .scalar(STRPOS_SIGNATURES),
        spanner("LTRIM")
            .help(
                Group::Texts,
                "value[, characters]",
                "the value without leading white space or characters",
            )
            .example("LTRIM('007', '0')", "7")
            .scalar(&[
                signature(&[String, String], String, &LTRIM).optional(1),
                signature(&[Bytes, Bytes], Bytes, &LTRIM),
            ]),
        spanner("REPLACE")
            .help(
                Group::Texts,
                "value, old, new",
                "the value with all occurrences of a part replaced",
            )
            .example("REPLACE('banana', 'an', 'AN')", "bANANa")
            .scalar(&[
                signature(&[String, String, String], String, &REPLACE),
                signature(&[Bytes, Bytes, Bytes], Bytes, &REPLACE),
            ]),
        spanner("RTRIM")
            .help(
                Group::Texts,
                "value[, characters]",
                "the value without trailing white space or characters",
            )
            .example("RTRIM('1.500', '0')", "1.5")
            .scalar(&[
                signature(&[String, String], String, &RTRIM).optional(1),
                signature(&[Bytes, Bytes], Bytes, &RTRIM),
            ]),
        spanner("SPLIT")
            .help(
                Group::Texts,
                "value[, separator]",
                "an array of the parts, by default between commas",
            )
            .example("SPLIT('a,b,c')", r#"["a","b","c"]"#)
            .scalar(&[
                signature(&[String, String], Array(&String), &SPLIT).optional(1),
                signature(&[Bytes, Bytes], Array(&Bytes), &SPLIT),
            ]),
        spanner("SPLIT_SUBSTR")
            .help(
                Group::Texts,
                "text, separator, first[, count]",
                "some of the parts, joined again",
            )
            .example("SPLIT_SUBSTR('www.example.com', '.', -2)", "example.com")
            .scalar(&[
                signature(&[String, String, Int64, Int64], String, &SPLIT_SUBSTR).optional(1)
            ]),
        spanner("STRPOS")
            .help(
                Group::Texts,
                "value, part",
                "the position of a part, counted from 1; 0 if there is none",
            )
            .example("STRPOS('banana', 'na')", "3")
            .scalar(STRPOS_SIGNATURES),
        spanner("TRIM")
            .help(Group::Texts, "value[, characters]", "LTRIM and RTRIM together")
            .example("TRIM('--a-b--', '-')", "a-b")
            .scalar(&[
                signature(&[String, String], String, &TRIM).optional(1),
                signature(&[Bytes, Bytes], Bytes, &TRIM),
            ]),
    ]
};

/// `ENDS_WITH`.
pub static ENDS_WITH: Function =
    Function::new("ENDS_WITH", |_, of| Ok(of[0].bytes()?.ends_with(of[1].bytes()?).into()))
        .infallible();

/// `STRPOS(value, part)` and `INSTR`. Positions count from 1, and 0 means that there is no match.
pub static STRPOS: Function = Function::new("STRPOS", |_, of| {
    let whole = Sequence::of(&of[0])?;
    let found = memmem::find(whole.bytes, of[1].bytes()?);
    Ok(Datum::Int64(found.map_or(0, |offset| whole.before(offset).length() as i64 + 1)))
})
.infallible();

/// `SPLIT(value [, separator])`. An empty separator splits between all elements.
pub static SPLIT: Function = Function::new("SPLIT", |_, of| {
    let whole = Sequence::of(&of[0])?;
    match of.get(1).map_or(Ok(&b","[..]), Datum::bytes)? {
        _ if whole.bytes.is_empty() => Ok(vec![of[0].clone()].into()),
        [] => whole.array("SPLIT", whole.elements()),
        by => whole.array("SPLIT", split(whole.bytes, by)),
    }
});

/// `SPLIT_SUBSTR(text, separator, position [, count])`: some adjacent parts of a split.
pub static SPLIT_SUBSTR: Function = Function::new("SPLIT_SUBSTR", |_, of| {
    let whole = Sequence::of(&of[0])?;
    let by = of[1].bytes()?;
    let taken = of.get(3).map_or(Ok(usize::MAX), |taken| count("SPLIT_SUBSTR", "count", taken))?;
    if by.is_empty() {
        return Err(out_of_range("SPLIT_SUBSTR does not accept an empty separator"));
    }
    let before = skipped(of[2].int()?, || split(whole.bytes, by).count());
    let parts = split(whole.bytes, by).skip(before).take(taken);
    whole.with(&joined("SPLIT_SUBSTR", parts, by)?)
});

/// `REPLACE(value, old, new)`. An empty `old` never matches.
pub static REPLACE: Function = Function::new("REPLACE", |_, of| {
    let whole = Sequence::of(&of[0])?;
    match of[1].bytes()? {
        [] => Ok(of[0].clone()),
        old => whole.with(&joined("REPLACE", split(whole.bytes, old), of[2].bytes()?)?),
    }
});

/// `TRIM(value [, set])`. The default set is Unicode's white space.
pub static TRIM: Function = Function::new("TRIM", |_, of| trimmed(of, Ends::Both)).infallible();
/// `LTRIM(value [, set])`.
pub static LTRIM: Function = Function::new("LTRIM", |_, of| trimmed(of, Ends::Left)).infallible();
/// `RTRIM(value [, set])`.
pub static RTRIM: Function = Function::new("RTRIM", |_, of| trimmed(of, Ends::Right)).infallible();

#[derive(Clone, Copy, PartialEq)]
enum Ends {
    Left,
    Right,
    Both,
}

fn trimmed(of: &[Datum], ends: Ends) -> Result<Datum> {
    let whole = Sequence::of(&of[0])?;
    let set = of.get(1).map(Datum::bytes).transpose()?;
    let is_removed = |element: &&[u8]| match set {
        Some(set) => memmem::find(set, element).is_some(),
        None => str::from_utf8(element).is_ok_and(|text| text.starts_with(char::is_whitespace)),
    };
    let mut rest = whole;
    if ends != Ends::Right {
        let removed: usize = rest.elements().take_while(is_removed).map(<[u8]>::len).sum();
        rest.bytes = &rest.bytes[removed..];
    }
    if ends != Ends::Left {
        let removed: usize = rest.elements().rev().take_while(is_removed).map(<[u8]>::len).sum();
        rest = rest.before(rest.bytes.len() - removed);
    }
    whole.with(rest.bytes)
}

/// Returns the parts between the occurrences of a separator, which must not be empty.
fn split<'b>(whole: &'b [u8], by: &'b [u8]) -> impl Iterator<Item = &'b [u8]> {
    let mut start = 0;
    memmem::find_iter(whole, by).chain([whole.len()]).map(move |end| {
        let part = &whole[start..end];
        start = end + by.len();
        part
    })
}

/// Joins parts with a separator.
fn joined<'b>(function: &str, parts: impl Iterator<Item = &'b [u8]>, by: &[u8]) -> Result<Vec<u8>> {
    let mut joined = Vec::new();
    for (index, part) in parts.enumerate() {
        if index > 0 {
            append(function, &mut joined, by)?;
        }
        append(function, &mut joined, part)?;
    }
    Ok(joined)
}

#[cfg(test)]
mod tests {
    use super::super::shown;
    use super::*;

    #[test]
    fn splits_are_counted_from_both_ends() {
        let of = |first: i64, count: i64| {
            shown(&SPLIT_SUBSTR, &["a::b::c".into(), "::".into(), first.into(), count.into()])
        };
        for (first, count, expected) in
            [(1, 2, "a::b"), (0, 1, "a"), (2, 9, "b::c"), (-1, 1, "c"), (-9, 1, "a"), (4, 1, "")]
        {
            assert_eq!(of(first, count), expected, "{first}, {count}");
        }
        assert_eq!(of(1, -1), "SPLIT_SUBSTR does not accept a negative count");
    }

    #[test]
    fn characters_are_trimmed_whole() {
        // `é` and `è` begin with the same byte.
        assert_eq!(shown(&TRIM, &["éèaé".into(), "é".into()]), "èa");
        assert_eq!(shown(&RTRIM, &[" a\u{3000}\n".into()]), " a");
    }
}

//! Functions that measure, cut or join values by position.

use super::sequence::{Sequence, append, count, skipped};
use crate::declarations::Declaration;
use crate::functions::legacy::arrow::CAST_TO_TYPE;
use crate::functions::{check_size, out_of_range};
use crate::{Datum, Function};
use tables::Result;

pub(crate) static DECLARATIONS: &[Declaration] = {
    use crate::declarations::prelude::*;
    static BYTE_LENGTH_SIGNATURES: &[Signature<Function>] =
        &[signature(&[String], Int64, &BYTE_LENGTH), signature(&[Bytes], Int64, &BYTE_LENGTH)];
    static CHAR_LENGTH_SIGNATURES: &[Signature<Function>] = &[signature(&[String], Int64, &LENGTH)];
    static SUBSTR_SIGNATURES: &[Signature<Function>] = &[
        signature(&[String, Int64, Int64], String, &SUBSTR).optional(1),
        signature(&[Bytes, Int64, Int64], Bytes, &SUBSTR).optional(1),
    ];
    &[
        spanner("BYTE_LENGTH")
            .help(Group::Texts, "value", "the number of bytes; texts are in UTF-8")
            .example("BYTE_LENGTH('né')", "3")
            .scalar(BYTE_LENGTH_SIGNATURES),
        spanner("CHARACTER_LENGTH")
            .help(Group::Texts, "text", "same as CHAR_LENGTH")
            .example("CHARACTER_LENGTH('né')", "2")
            .scalar(CHAR_LENGTH_SIGNATURES)
            .bound_by(Binding::Text),
        spanner("CHAR_LENGTH")
            .help(Group::Texts, "text", "the number of characters")
            .example("CHAR_LENGTH('né')", "2")
            .scalar(CHAR_LENGTH_SIGNATURES)
            .bound_by(Binding::Text),
        spanner("CONCAT")
            .help(Group::Texts, "value[, ...]", "the values, joined to one STRING or BYTES")
            .example("CONCAT('a', 'b', 'c')", "abc")
            .scalar(&[
                signature(&[String], String, &CONCAT).repeating(1),
                signature(&[Bytes], Bytes, &CONCAT).repeating(1),
            ])
            .bound_by(Binding::Text),
        extension("LEFT")
            .help(Group::Texts, "value, length", "the first characters or bytes")
            .example("LEFT('spanner', 4)", "span")
            .scalar(&[
                signature(&[String, Int64], String, &LEFT),
                signature(&[Bytes, Int64], Bytes, &LEFT),
            ]),
        spanner("LENGTH")
            .help(Group::Texts, "value", "the number of characters or bytes")
            .example("LENGTH('né')", "2")
            .scalar(&[signature(&[String], Int64, &LENGTH), signature(&[Bytes], Int64, &LENGTH)]),
        spanner("LPAD")
            .help(
                Group::Texts,
                "value, length[, pattern]",
                "the value, padded on the left or cut to a length",
            )
            .example("LPAD('7', 3, '0')", "007")
            .scalar(&[
                signature(&[String, Int64, String], String, &LPAD).optional(1),
                signature(&[Bytes, Int64, Bytes], Bytes, &LPAD).optional(1),
            ]),
        spanner("OCTET_LENGTH")
            .help(Group::Texts, "value", "same as BYTE_LENGTH")
            .example("OCTET_LENGTH('né')", "3")
            .scalar(BYTE_LENGTH_SIGNATURES),
        extension("OVERLAY")
            .unlisted("text, part, position[, length]", "the text with a part replaced")
            .scalar(&[signature(&[String, String, Int64, Int64], String, &OVERLAY).optional(1)])
            .bound_by(Binding::Text),
        spanner("REPEAT")
            .help(Group::Texts, "value, count", "the value, repeated")
            .example("REPEAT('ab', 3)", "ababab")
            .scalar(&[
                signature(&[String, Int64], String, &REPEAT),
                signature(&[Bytes, Int64], Bytes, &REPEAT),
            ]),
        spanner("REVERSE")
            .help(Group::Texts, "value", "the characters of a text or the bytes in reverse order")
            .example("REVERSE('abc')", "cba")
            .scalar(&[signature(&[String], String, &REVERSE), signature(&[Bytes], Bytes, &REVERSE)])
            .bound_by(Binding::Text),
        extension("RIGHT")
            .help(Group::Texts, "value, length", "the last characters or bytes")
            .example("RIGHT('spanner', 3)", "ner")
            .scalar(&[
                signature(&[String, Int64], String, &RIGHT),
                signature(&[Bytes, Int64], Bytes, &RIGHT),
            ]),
        spanner("RPAD")
            .help(
                Group::Texts,
                "value, length[, pattern]",
                "the value, padded on the right or cut to a length",
            )
            .example("RPAD('ab', 5, '.')", "ab...")
            .scalar(&[
                signature(&[String, Int64, String], String, &RPAD).optional(1),
                signature(&[Bytes, Int64, Bytes], Bytes, &RPAD).optional(1),
            ]),
        spanner("SUBSTR")
            .help(
                Group::Texts,
                "value, position[, length]",
                "a part; negative positions count from the end",
            )
            .example("SUBSTR('spanner', 2, 3)", "pan")
            .scalar(SUBSTR_SIGNATURES)
            .bound_by(Binding::Text),
        spanner("SUBSTRING")
            .help(Group::Texts, "value, position[, length]", "same as SUBSTR")
            .example("SUBSTRING('spanner', -3)", "ner")
            .scalar(SUBSTR_SIGNATURES)
            .bound_by(Binding::Text),
    ]
};

/// `LENGTH` and `CHAR_LENGTH`.
pub static LENGTH: Function =
    Function::new("LENGTH", |_, of| Ok(Datum::Int64(Sequence::of(&of[0])?.length() as i64)))
        .infallible();

/// `BYTE_LENGTH` and `OCTET_LENGTH`.
pub static BYTE_LENGTH: Function =
    Function::new("BYTE_LENGTH", |_, of| Ok(Datum::Int64(of[0].bytes()?.len() as i64)))
        .infallible();

/// `SUBSTR(value, position [, length])`.
pub static SUBSTR: Function = Function::new("SUBSTR", |_, of| {
    let whole = Sequence::of(&of[0])?;
    let length = of.get(2).map_or(Ok(usize::MAX), |length| count("SUBSTR", "length", length))?;
    whole.with(whole.skip(skipped(of[1].int()?, || whole.length())).take(length).bytes)
});

/// The text that `SUBSTR` cuts if its argument is an array, such as `[1, , 3]`.
pub static ARRAY_TEXT: Function = Function::new("ARRAY_TEXT", |call, of| {
    let mut text = b"[".to_vec();
    for (index, element) in of[0].parts()?.iter().enumerate() {
        append("SUBSTR", &mut text, if index == 0 { b"" } else { b", " })?;
        let element = match element {
            Datum::Null => continue,
            Datum::Bytes(bytes) => hex::encode(bytes).into(),
            other => CAST_TO_TYPE.call(call, std::slice::from_ref(other))?,
        };
        append("SUBSTR", &mut text, element.bytes()?)?;
    }
    text.push(b']');
    Sequence { bytes: &[], is_text: true }.with(&text)
});

/// `LEFT(value, length)`.
pub static LEFT: Function = Function::new("LEFT", |_, of| {
    let whole = Sequence::of(&of[0])?;
    whole.with(whole.take(count("LEFT", "length", &of[1])?).bytes)
});

/// `RIGHT(value, length)`.
pub static RIGHT: Function = Function::new("RIGHT", |_, of| {
    let whole = Sequence::of(&of[0])?;
    whole.with(whole.skip(whole.length().saturating_sub(count("RIGHT", "length", &of[1])?)).bytes)
});

/// `LPAD(value, length [, pattern])`.
pub static LPAD: Function = Function::new("LPAD", |_, of| padded("LPAD", of, true));

/// `RPAD(value, length [, pattern])`.
pub static RPAD: Function = Function::new("RPAD", |_, of| padded("RPAD", of, false));

/// `REPEAT(value, count)`.
pub static REPEAT: Function = Function::new("REPEAT", |_, of| {
    let whole = Sequence::of(&of[0])?;
    let times = count("REPEAT", "count", &of[1])?;
    check_size("REPEAT", whole.bytes.len().saturating_mul(times))?;
    whole.with(&whole.bytes.repeat(times))
});

/// `REVERSE`.
pub static REVERSE: Function = Function::new("REVERSE", |_, of| {
    let whole = Sequence::of(&of[0])?;
    whole.with(&whole.elements().rev().flatten().copied().collect::<Vec<u8>>())
})
.infallible();

/// `CONCAT`.
pub static CONCAT: Function = Function::new("CONCAT", |_, of| {
    let parts = of.iter().map(Datum::bytes).collect::<Result<Vec<&[u8]>>>()?;
    check_size("CONCAT or ||", parts.iter().map(|part| part.len()).sum())?;
    Sequence::of(&of[0])?.with(&parts.concat())
});

/// `OVERLAY(text PLACING part FROM position [FOR length])`. The default length is that of the part.
pub static OVERLAY: Function = Function::new("OVERLAY", |_, of| {
    let whole = Sequence::of(&of[0])?;
    let part = Sequence::of(&of[1])?;
    let position = of[2].int()?;
    if position < 1 {
        return Err(out_of_range(format!("OVERLAY counts positions from 1, not {position}")));
    }
    let length = of.get(3).map_or(Ok(part.length() as i64), Datum::int)?;
    let end = (position - 1).saturating_add(length).max(0);
    let before = whole.take((position - 1) as usize).bytes;
    let after = whole.skip(end as usize).bytes;
    check_size("OVERLAY", before.len() + part.bytes.len() + after.len())?;
    whole.with(&[before, part.bytes, after].concat())
});

/// Pads a value with a pattern, or truncates it, to reach a length.
fn padded(name: &str, of: &[Datum], is_left: bool) -> Result<Datum> {
    let whole = Sequence::of(&of[0])?;
    let length = count(name, "length", &of[1])?;
    let pattern = of.get(2).map_or(Ok(Sequence { bytes: b" ", ..whole }), Sequence::of)?;
    if pattern.bytes.is_empty() {
        return Err(out_of_range(format!("{name} does not accept an empty pattern")));
    }
    let missing = length.saturating_sub(whole.length());
    if missing == 0 {
        return whole.with(whole.take(length).bytes);
    }
    let times = missing / pattern.length();
    let rest = pattern.take(missing % pattern.length()).bytes;
    let repeated_bytes = times.saturating_mul(pattern.bytes.len());
    check_size(name, repeated_bytes.saturating_add(rest.len() + whole.bytes.len()))?;
    let repeated = &pattern.bytes.repeat(times)[..];
    let parts = if is_left { [repeated, rest, whole.bytes] } else { [whole.bytes, repeated, rest] };
    whole.with(&parts.concat())
}

#[cfg(test)]
mod tests {
    use super::super::shown;
    use super::*;

    #[test]
    fn characters_are_counted_and_bytes_are_too() {
        let text = Datum::from("né€");
        let bytes = Datum::from("né€".as_bytes());
        for (function, number, of_text, of_bytes) in [
            (&LEFT, 2_i64, "né", r"b'n\xc3'"),
            (&LEFT, 9, "né€", r"b'n\xc3\xa9\xe2\x82\xac'"),
            (&RIGHT, 1, "€", r"b'\xac'"),
            (&RIGHT, 0, "", "b''"),
            (&SUBSTR, -2, "é€", r"b'\x82\xac'"),
            (&SUBSTR, i64::MAX, "", "b''"),
            (&LPAD, 4, " né€", r"b'n\xc3\xa9\xe2'"),
            (&RPAD, 7, "né€    ", r"b'n\xc3\xa9\xe2\x82\xac '"),
        ] {
            assert_eq!(shown(function, &[text.clone(), number.into()]), of_text);
            assert_eq!(shown(function, &[bytes.clone(), number.into()]), of_bytes);
        }
    }

    #[test]
    fn a_pattern_may_end_early() {
        let of = |length: i64| [Datum::from("ab"), length.into(), "€12".into()];
        assert_eq!(shown(&LPAD, &of(7)), "€12€1ab");
        assert_eq!(shown(&RPAD, &of(3)), "ab€");
        assert_eq!(shown(&RPAD, &of(1)), "a");
    }
}

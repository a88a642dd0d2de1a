//! `to_char` of numbers.

use super::signature::{Row, sql, strict};
use tables::postgres::{Decimal, Rounding};
use tables::{Error, Result};

pub(super) static ROWS: &[Row] = &[
    strict("to_char", "numeric text > text", |_, a| {
        Ok(to_char(&*a[0].decimal()?, pieces(a[1].text()?)?)?.into())
    }),
    sql("to_char", "T text > text for int4 int8", "to_char(a1::numeric, a2)"),
    strict("to_char", "float4 text > text", |_, a| {
        Ok(of_float(a[0].double()?, f32::DIGITS, a[1].text()?)?.into())
    }),
    strict("to_char", "float8 text > text", |_, a| {
        Ok(of_float(a[0].float()?, f64::DIGITS, a[1].text()?)?.into())
    }),
];

/// A float has no places after the point beyond its `digits` significant ones.
fn of_float(number: f64, digits: u32, template: &str) -> Result<String> {
    let room = (digits as usize).saturating_sub(format!("{:.0}", number.abs()).len());
    let (mut all, mut has_point, mut places) = (pieces(template)?, false, 0);
    all.retain(|piece| {
        has_point |= *piece == Piece::Point;
        let is_place = has_point && matches!(piece, Piece::Nine | Piece::Zero);
        places += usize::from(is_place);
        if is_place { places <= room } else { *piece != Piece::Point || room > 0 }
    });
    to_char(&Decimal::parse(&format!("{number:.*}", places.min(room)))?, all)
}

/// A piece of a template.
#[derive(Clone, Copy, PartialEq)]
enum Piece {
    Nine,
    Zero,
    Point,
    Comma,
    /// `FM`.
    Compact,
    /// `S`, which touches the number.
    Sign,
    /// `PR`.
    Brackets,
    /// `MI`, `PL` or `SG`, with its characters for a positive and a negative number.
    Mark(char, char),
    /// `TH`, and whether it is in upper case.
    Ordinal(bool),
    Text(char),
}

fn pieces(mut rest: &str) -> Result<Vec<Piece>> {
    use Piece::*;
    let (mut all, mut is_quoted) = (Vec::new(), false);
    while let Some(first) = rest.chars().next() {
        let (piece, length) = match (
            first.to_ascii_uppercase(),
            &rest.get(..2).unwrap_or("").to_ascii_uppercase()[..],
        ) {
            (_, "\\\"") => (Text('"'), 2),
            ('"', _) => {
                (is_quoted, rest) = (!is_quoted, &rest[1..]);
                continue;
            }
            _ if is_quoted => (Text(first), first.len_utf8()),
            ('V' | 'B' | 'C', _) | (_, "RN" | "EE") => {
                return Err(Error::unsupported(
                    "to_char with V, B, C, RN or EEEE is not supported",
                ));
            }
            (_, "FM") => (Compact, 2),
            (_, "PR") => (Brackets, 2),
            (_, "TH") => (Ordinal(first == 'T'), 2),
            (_, "MI") => (Mark(' ', '-'), 2),
            (_, "PL") => (Mark('+', ' '), 2),
            (_, "SG") => (Mark('+', '-'), 2),
            ('9', _) => (Nine, 1),
            ('0', _) => (Zero, 1),
            ('.' | 'D', _) => (Point, 1),
            (',' | 'G', _) => (Comma, 1),
            ('S', _) => (Sign, 1),
            ('L', _) => (Text(' '), 1),
            _ => (Text(first), first.len_utf8()),
        };
        all.push(piece);
        rest = &rest[length..];
    }
    Ok(all)
}

/// The character for each digit and the point of a template. `None` is a zero that is left out.
fn cells(
    number: &Decimal,
    places: &[Piece],
    is_compact: bool,
) -> Result<(Vec<Option<char>>, bool)> {
    let point = places.iter().position(|place| *place == Piece::Point).unwrap_or(places.len());
    let after = places.get(point + 1..).unwrap_or_default();
    if after.contains(&Piece::Point) {
        return Err(Error::syntax("multiple decimal points"));
    }
    let text = number.rounded(after.len() as i64, Rounding::HalfAwayFromZero)?.to_string();
    let digits = text.trim_start_matches('-');
    let (mut whole, mut fraction) = digits.split_once('.').unwrap_or((digits, ""));
    if whole.len() > point {
        let hashes =
            places.iter().map(|place| Some(if *place == Piece::Point { '.' } else { '#' }));
        return Ok((hashes.collect(), text.starts_with('-')));
    }
    if is_compact {
        let kept = after.iter().rposition(|place| *place == Piece::Zero).map_or(0, |at| at + 1);
        fraction = &fraction[..fraction.trim_end_matches('0').len().max(kept).min(fraction.len())];
    }
    if whole == "0" && !fraction.is_empty() {
        whole = "";
    }
    let first_zero = places.iter().position(|place| *place == Piece::Zero).unwrap_or(point);
    let padding = (0..point - whole.len()).map(|at| (at >= first_zero).then_some('0'));
    let shown = whole.chars().chain((!after.is_empty()).then_some('.')).chain(fraction.chars());
    Ok((padding.chain(shown.map(Some)).collect(), text.starts_with('-')))
}

fn to_char(number: &Decimal, all: Vec<Piece>) -> Result<String> {
    use Piece::*;
    let is_place = |piece: &Piece| matches!(piece, Nine | Zero | Point);
    let is_compact = all.contains(&Compact);
    let (cells, is_negative) =
        cells(number, &Vec::from_iter(all.iter().copied().filter(is_place)), is_compact)?;
    let pick = |positive: char, negative: char| {
        Some(if is_negative { negative } else { positive })
            .filter(|sign| *sign != ' ' || !is_compact)
    };
    let (sign, last_digit) = (
        all.iter().position(|piece| *piece == Sign),
        all.iter().position(|of| *of == Point).or(all.iter().rposition(is_place)),
    );
    let (before, after) = match sign {
        Some(_) if sign > last_digit => (None, pick('+', '-')),
        Some(_) => (pick('+', '-'), None),
        None if all.contains(&Brackets) => (pick(' ', '<'), pick(' ', '>')),
        None if all.iter().any(|piece| matches!(piece, Mark(_, '-'))) => (None, None),
        None => (pick(' ', '-'), None),
    };
    let (mut text, mut has_begun, mut rest) = (String::new(), false, cells.iter());
    for piece in &all {
        match *piece {
            Nine | Zero | Point => match rest.next() {
                None => {}
                Some(None) => text.extend(pick(' ', ' ')),
                Some(cell) => {
                    let is_first = !std::mem::replace(&mut has_begun, true);
                    text.extend(
                        [before.filter(|_| is_first), *cell, after.filter(|_| rest.len() == 0)]
                            .into_iter()
                            .flatten(),
                    );
                }
            },
            Comma => text.extend(if has_begun { Some(',') } else { pick(' ', ' ') }),
            Mark(positive, negative) => text.extend(pick(positive, negative)),
            Ordinal(is_upper) if !is_negative && !all.contains(&Point) => {
                text += &ordinal(&cells, is_upper)
            }
            Text(char) => text.push(char),
            Compact | Sign | Brackets | Ordinal(_) => {}
        }
    }
    Ok(text)
}

fn ordinal(cells: &[Option<char>], is_upper: bool) -> String {
    let suffix = match cells {
        [.., Some('#')] => "",
        [.., Some('1'), _] => "th",
        [.., Some('1')] => "st",
        [.., Some('2')] => "nd",
        [.., Some('3')] => "rd",
        _ => "th",
    };
    if is_upper { suffix.to_uppercase() } else { suffix.to_owned() }
}

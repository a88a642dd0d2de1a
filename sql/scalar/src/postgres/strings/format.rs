//! `format`, and the quoting of names and literals.

use crate::postgres::{check_size, invalid_parameter, text};
use crate::{Call, Datum};
use tables::Result;
use tables::postgres::SqlState;
pub use tables::postgres::quote_ident;

/// A text as a string literal.
pub fn quote_literal(text: &str) -> String {
    let prefix = if text.contains('\\') { "E" } else { "" };
    format!("{prefix}'{}'", text.replace('\'', "''").replace('\\', "\\\\"))
}

/// Takes the digits at the start of a text.
fn number(rest: &mut &str) -> Result<Option<usize>> {
    let (digits, after) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
    *rest = after;
    let parsed = (!digits.is_empty()).then(|| digits.parse::<i32>().map(|number| number as usize));
    parsed.transpose().map_err(|_| SqlState::NumericValueOutOfRange.error("number is out of range"))
}

fn sign(rest: &mut &str, wanted: char) -> bool {
    rest.strip_prefix(wanted).map(|after| *rest = after).is_some()
}

/// Takes `n$`, if it is next.
fn position(rest: &mut &str) -> Result<Option<usize>> {
    let mut after = *rest;
    match number(&mut after)?.filter(|_| sign(&mut after, '$')) {
        Some(0) => {
            Err(invalid_parameter("format specifies argument 0, but arguments are numbered from 1"))
        }
        found => Ok(found.inspect(|_| *rest = after)),
    }
}

/// A specifier is `%[position$][-][width]type`.
pub(super) fn format(call: &Call<'_>, values: &[Datum]) -> Result<Datum> {
    let Ok(mut rest) = values[0].text() else { return Ok(Datum::Null) };
    let mut last = 0;
    let mut argument = |position: Option<usize>| {
        last = position.unwrap_or(last + 1);
        let value =
            values.get(last).ok_or_else(|| invalid_parameter("too few arguments for format()"))?;
        (!value.is_null())
            .then(|| text::show(value, &call.arguments[last], call.context.zone))
            .transpose()
    };
    let mut result = String::new();
    while let Some((before, after)) = rest.split_once('%') {
        result.push_str(before);
        rest = after;
        if sign(&mut rest, '%') {
            result.push('%');
            continue;
        }
        let chosen = position(&mut rest)?;
        let mut is_left = false;
        while sign(&mut rest, '-') {
            is_left = true;
        }
        let width = if sign(&mut rest, '*') {
            let given = argument(position(&mut rest)?)?.unwrap_or("0".into());
            text::read(&given, &tables::postgres::BaseType::Int4.into(), call.context)?.int()?
        } else {
            number(&mut rest)?.unwrap_or(0) as i64
        };
        let kind = ['s', 'I', 'L'].into_iter().find(|kind| sign(&mut rest, *kind));
        let kind = kind.ok_or_else(|| invalid_parameter("unrecognized format() type specifier"))?;
        let shown = match (kind, argument(chosen)?) {
            ('s', value) => value.unwrap_or_default(),
            ('L', value) => value.map_or("NULL".into(), |value| quote_literal(&value)),
            (_, Some(name)) => quote_ident(&name),
            (_, None) => {
                return Err(SqlState::NullValueNotAllowed
                    .error("null values cannot be formatted as an SQL identifier"));
            }
        };
        check_size(result.len() + shown.len() + width.unsigned_abs() as usize)?;
        let blanks = " ".repeat((width.abs() - super::length(&shown)).max(0) as usize);
        result.extend(if is_left || width < 0 { [shown, blanks] } else { [blanks, shown] });
    }
    Ok((result + rest).into())
}

//! The texts of arrays and rows: `{1,NULL,"a b"}` and `(1,,"a b")`.

use crate::{Context, Datum, Type, Zone};
use std::iter::Peekable;
use std::str::Chars;
use tables::postgres::SqlState;
use tables::{Error, Result};

pub(super) fn read_array(text: &str, element: &Type, context: &Context<'_>) -> Result<Datum> {
    let malformed = || {
        SqlState::InvalidTextRepresentation.error(format!("malformed array literal: \"{text}\""))
    };
    let trimmed = text.trim_ascii();
    let body = trimmed.strip_prefix('{').map(str::trim_ascii_start);
    if trimmed.starts_with('[') && trimmed.contains("]=")
        || body.is_some_and(|body| body.starts_with('{'))
    {
        return Err(Error::unsupported(
            "arrays with bounds or several dimensions are not supported",
        ));
    }
    let body = body.ok_or_else(malformed)?;
    let (mut elements, mut rest) = (Vec::new(), body.chars().peekable());
    let mut has_more = body != "}";
    while has_more {
        let (item, is_plain) = item(&mut rest).ok_or_else(malformed)?;
        let is_null = is_plain && item.eq_ignore_ascii_case("null");
        elements.push(if is_null { Datum::Null } else { super::read(&item, element, context)? });
        has_more = match (rest.next(), rest.peek()) {
            (Some(','), _) => true,
            (Some('}'), None) => false,
            _ => return Err(malformed()),
        };
    }
    Ok(elements.into())
}

/// Reads an element up to the comma or brace after it. Also returns whether it has no quoting.
fn item(rest: &mut Peekable<Chars<'_>>) -> Option<(String, bool)> {
    let skip_blanks =
        |rest: &mut Peekable<Chars<'_>>| while rest.next_if(char::is_ascii_whitespace).is_some() {};
    skip_blanks(rest);
    let is_quoted = rest.next_if_eq(&'"').is_some();
    let ends = |char: &char| *char == '"' || !is_quoted && matches!(char, ',' | '{' | '}');
    let (mut item, mut kept, mut is_plain) = (String::new(), 0, !is_quoted);
    while let Some(char) = rest.next_if(|char| !ends(char)) {
        is_plain &= char != '\\';
        item.push(if char == '\\' { rest.next()? } else { char });
        if is_quoted || !char.is_ascii_whitespace() {
            kept = item.len();
        }
    }
    item.truncate(kept);
    if is_quoted {
        rest.next_if_eq(&'"')?;
        skip_blanks(rest);
    }
    (is_quoted || !item.is_empty()).then_some((item, is_plain))
}

pub(super) fn write(
    to: &mut String,
    value: &Datum,
    data_type: &Type,
    zone: Option<&Zone>,
) -> Result<()> {
    let is_row = matches!(value, Datum::Struct(_));
    let (brackets, null) = if is_row { (['(', ')'], "") } else { (['{', '}'], "NULL") };
    let is_special = |char: char| {
        brackets.contains(&char) || matches!(char, ',' | '"' | '\\') || char.is_ascii_whitespace()
    };
    to.push(brackets[0]);
    for (index, part) in value.parts()?.iter().enumerate() {
        to.extend((index > 0).then_some(','));
        if part.is_null() {
            to.push_str(null);
            continue;
        }
        let text = super::show(part, part_type(data_type, index), zone)?;
        if !text.is_empty() && !text.contains(is_special) && !text.eq_ignore_ascii_case(null) {
            to.push_str(&text);
            continue;
        }
        let quote = if is_row { "\"\"" } else { "\\\"" };
        to.extend(["\"", &text.replace('\\', "\\\\").replace('"', quote), "\""]);
        crate::postgres::check_size(to.len())?;
    }
    to.push(brackets[1]);
    Ok(())
}

/// The type of an element of an array, or of the field at `index` of a row.
pub(in crate::postgres) fn part_type(data_type: &Type, index: usize) -> &Type {
    match data_type {
        Type::Struct(fields) => fields.get(index).map_or(data_type, |field| &field.of),
        other => other.element().unwrap_or(other),
    }
}

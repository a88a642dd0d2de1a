//! PostgreSQL's formats for times, such as `YYYY-MM-DD HH24:MI`.

use crate::functions::{check_size, out_of_range};
use chrono::format::{Parsed, StrftimeItems, parse_and_remainder};
use chrono::{NaiveDateTime, NaiveTime};
use tables::Result;

/// Each field with its format in `chrono`. A name comes before those that are a prefix of it.
#[rustfmt::skip]
const FIELDS: &[(&str, &str)] = &[
    ("YYYY", "%Y"), ("YY", "%y"), ("IYYY", "%G"), ("Q", "%q"), ("IW", "%V"), ("ID", "%u"),
    ("MONTH", "%B"), ("MON", "%b"), ("MM", "%m"),
    ("DAY", "%A"), ("DY", "%a"), ("DDD", "%j"), ("DD", "%d"),
    ("HH24", "%H"), ("HH12", "%I"), ("HH", "%I"), ("AM", "%p"), ("PM", "%p"),
    ("MI", "%M"), ("SS", "%S"), ("MS", "%3f"), ("US", "%6f"),
];

/// Fields of PostgreSQL that would be mistaken for several of [`FIELDS`].
const MISSING: [&str; 2] = ["SSSS", "IDDD"];

/// The length of the longest name of a month or a day.
const NAME_WIDTH: usize = 9;

enum Piece<'t> {
    Text(&'t str),
    Field { name: &'t str, format: &'static str, is_padded: bool },
}

/// Whether a format is a template. Those of `chrono` have a percent sign.
pub(crate) fn is_template(format: &str) -> bool {
    !format.contains('%')
}

/// Writes a local time.
pub(crate) fn write(at: NaiveDateTime, mut template: &str) -> Result<String> {
    let mut text = String::new();
    while !template.is_empty() {
        match take_piece(&mut template)? {
            Piece::Text(own) => text.push_str(own),
            Piece::Field { name, format, is_padded } => {
                let value = in_case_of(name, at.format(format).to_string());
                text.push_str(&match (format, is_padded) {
                    ("%A" | "%B", true) => format!("{value:NAME_WIDTH$}"),
                    ("%3f" | "%6f", _) | (_, true) => value,
                    (_, false) => format!("{:0>1}", value.trim_start_matches('0')),
                });
            }
        }
        check_size("TO_CHAR", text.len())?;
    }
    Ok(text)
}

/// Reads a local time. Missing fields after the year have their least values.
pub(crate) fn read(mut text: &str, mut template: &str) -> Option<NaiveDateTime> {
    let mut parsed = Parsed::new();
    while !template.is_empty() {
        text = text.trim_start();
        text = match take_piece(&mut template).ok()? {
            Piece::Text(own) => text.strip_prefix(own.trim())?,
            Piece::Field { format, .. } => {
                parse_and_remainder(&mut parsed, text, StrftimeItems::new(format)).ok()?
            }
        };
    }
    let date = parsed.to_naive_date().ok().or_else(|| {
        parsed.set_month(parsed.month().unwrap_or(1).into()).ok()?;
        parsed.set_day(parsed.day().unwrap_or(1).into()).ok()?;
        parsed.to_naive_date().ok()
    })?;
    let hour = parsed.hour_div_12().unwrap_or(0) * 12 + parsed.hour_mod_12().unwrap_or(0);
    let [minute, second, nanos] =
        [parsed.minute(), parsed.second(), parsed.nanosecond()].map(Option::unwrap_or_default);
    let time = NaiveTime::from_hms_nano_opt(hour, minute, second, nanos)?;
    text.trim().is_empty().then_some(date.and_time(time))
}

/// Removes the first piece of a template. An unknown letter is an error, because PostgreSQL may
/// know it as a field.
fn take_piece<'t>(template: &mut &'t str) -> Result<Piece<'t>> {
    let whole = *template;
    let is_padded = !begins(whole, "FM");
    let start = if is_padded { whole } else { &whole[2..] };
    let (piece, rest) = if let Some(quoted) = whole.strip_prefix('"') {
        let (text, rest) = quoted.split_once('"').unwrap_or((quoted, ""));
        (Piece::Text(text), rest)
    } else if let Some((name, format)) = FIELDS.iter().find(|(name, _)| begins(start, name))
        && !MISSING.iter().any(|name| begins(start, name))
    {
        let (name, rest) = start.split_at(name.len());
        (Piece::Field { name, format, is_padded }, rest)
    } else if let Some(sign) = whole.chars().next().filter(|sign| !sign.is_ascii_alphabetic()) {
        let (text, rest) = whole.split_at(sign.len_utf8());
        (Piece::Text(text), rest)
    } else {
        let names: Vec<&str> = FIELDS.iter().map(|(name, _)| *name).collect();
        let hint = format!("put text in double quotes; the fields are {}", names.join(", "));
        return Err(
            out_of_range(format!("unknown field at '{whole:.10}' in the format")).with_hint(hint)
        );
    };
    *template = rest;
    Ok(piece)
}

fn begins(template: &str, name: &str) -> bool {
    template.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name))
}

/// `MON`, `Mon` and `mon` give `JAN`, `Jan` and `jan`.
fn in_case_of(name: &str, value: String) -> String {
    if name.starts_with(char::is_lowercase) {
        value.to_lowercase()
    } else if name.ends_with(char::is_uppercase) {
        value.to_uppercase()
    } else {
        value
    }
}

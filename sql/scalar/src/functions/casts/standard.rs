//! The conversions that PostgreSQL and DuckDB have, and GoogleSQL lacks.

use crate::functions::time::{from_nanos, read_timestamp};
use crate::functions::{out_of_range, unchecked};
use crate::postgres::{self, time::input::is_relative};
use crate::{Context, Datum, Function, Interval, Type};
use tables::postgres::BaseType;
use tables::{Code, Result, numeric};

/// Applies [`read`] to its argument, for the type of its result.
pub static FROM_TEXT: Function =
    Function::new("FROM_TEXT", |call, of| read(of[0].text()?, call.result));

/// `x::type` in GoogleSQL's notation. It is not `CAST` itself, so that [`is_short_cast`] knows it.
pub static SHORT_CAST: Function =
    Function::new("CAST", |call, of| super::cast(&of[0], call.result, call.context.zone));

/// `x::type`, which also reads the dates and truths that both PostgreSQL and DuckDB read.
pub static USUAL_CAST: Function = Function::new("CAST", |call, of| {
    super::cast(&of[0], call.result, call.context.zone).or_else(|error| {
        match (&of[0], call.result) {
            (Datum::String(text), Type::Date) => usual_date(text, call.context).ok_or(error),
            (Datum::String(text), Type::Bool) => match &text.to_ascii_lowercase()[..] {
                "t" | "y" | "yes" | "1" => Ok(Datum::Bool(true)),
                "f" | "n" | "no" | "0" => Ok(Datum::Bool(false)),
                _ => Err(error),
            },
            _ => Err(error),
        }
    })
});

/// Whether a call that gives NULL instead of an error was written as `::`, which does not say so.
pub fn is_short_cast(function: &Function, to: &Type) -> bool {
    [&SHORT_CAST, &USUAL_CAST].contains(&function) || (*function == FROM_TEXT && *to != Type::Json)
}

/// `CAST(x AS NUMERIC(precision, scale))` for a NUMERIC. The scale is at most the precision.
pub static FIT_NUMERIC: Function = Function::new("FIT_NUMERIC", |_, of| {
    let (precision, scale) = (of[1].int()?, of[2].int()?);
    let bound = 10_i128.saturating_pow((precision - scale + numeric::SCALE) as u32);
    let rounded = numeric::round(of[0].numeric()?, scale).filter(|units| units.abs() < bound);
    rounded.map(Datum::Numeric).ok_or_else(|| {
        out_of_range(format!("{} is out of range for NUMERIC({precision}, {scale})", of[0]))
    })
});

/// `CAST(x AS TIMESTAMP(digits))` for a TIMESTAMP, with at most nine digits.
pub static FIT_TIMESTAMP: Function = Function::new("FIT_TIMESTAMP", |_, of| {
    let [Datum::Timestamp(at), Datum::Int64(digits @ 0..=9)] = of else { return Err(unchecked()) };
    let unit = 10_i128.pow(9 - *digits as u32);
    from_nanos((at.total_nanos() + unit / 2).div_euclid(unit) * unit).map(Datum::from)
});

/// Reads a text as `CAST` does in UTC. Also reads `yes` as a BOOL, `2024/01/31 10:00` as a DATE,
/// and `1 day 02:30` as an INTERVAL.
///
/// # Errors
/// The text is not a value of the type.
pub fn read(text: &str, to: &Type) -> Result<Datum> {
    super::read(text, to, None).or_else(|error| match to {
        _ if error.code() == Code::OutOfRange => Err(error),
        Type::Bool => super::truth(text),
        Type::Date => date(text).ok_or(error),
        Type::Interval => interval(text).map(Datum::from).ok_or(error),
        _ => Err(error),
    })
}

/// Reads `epoch`, or a date in numbers that begins with its year. A time may follow.
fn usual_date(text: &str, context: &Context<'_>) -> Option<Datum> {
    let text = text.trim_ascii();
    let is_number = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    let begins_with_year = matches!(Vec::from_iter(text.splitn(3, ['-', '/', ' ']))[..], [year, month, _] if year.len() > 2 && is_number(year) && is_number(month));
    let is_usual = (begins_with_year && !is_relative(text)) || text.eq_ignore_ascii_case("epoch");
    date(text).or_else(|| {
        is_usual.then(|| postgres::text::read(text, &BaseType::Date.into(), context).ok())?
    })
}

fn date(text: &str) -> Option<Datum> {
    let text = text.trim();
    let (day, time) = text.split_at(text.find([' ', 'T']).unwrap_or(text.len()));
    let day = day.replace('/', "-");
    read_timestamp(&format!("{day}{time}"), None).ok()?;
    super::read(&day, &Type::Date, None).ok()
}

/// Reads amounts with units, then a time such as `02:30`, then the word `ago`. Each is optional.
fn interval(text: &str) -> Option<Interval> {
    let mut words: Vec<&str> =
        text.split_whitespace().map(|word| word.strip_prefix('+').unwrap_or(word)).collect();
    let is_past = words.pop_if(|word| word.eq_ignore_ascii_case("ago")).is_some();
    let clock = words.pop_if(|word| word.contains(':'));
    let mut sum = match words.last() {
        Some(unit) if unit.ends_with(char::is_alphabetic) => {
            Interval::from_words(&words.join(" ")).ok()?
        }
        None if clock.is_some() => Interval::default(),
        _ => return None,
    };
    if let Some(clock) = clock {
        let read = |last| Interval::from_numbers(clock, "HOUR", last);
        sum = sum.plus(read("MINUTE").or_else(|| read("SECOND"))?.ok()?).ok()?;
    }
    sum.times(if is_past { -1 } else { 1 }).ok()
}

//! Reads dates and times: ISO 8601, dates with the month first, and dates with the month's name.

use super::{DAY, HOUR, SECOND, clocks, date, day_of, time_of, timestamp, to_local, to_utc, zones};
use crate::functions::time::offsets::Clocks;
use crate::{Context, Datum};
use tables::postgres::{BaseType, SqlState};
use tables::{Error, Result};

pub(super) const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
pub(super) const WEEKDAYS: [&str; 7] =
    ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];
/// The Julian day of 1970-01-01.
pub(super) const JULIAN_EPOCH: i64 = 2_440_588;
/// The words for days near the present one, with their distances.
const NEAR_DAYS: [(&str, i64); 3] = [("yesterday", -1), ("today", 0), ("tomorrow", 1)];

/// Whether the meaning of a text depends on when it is read.
pub fn is_relative(text: &str) -> bool {
    let mut words = text.split(|char: char| !char.is_ascii_alphabetic());
    words.any(|word| {
        word.eq_ignore_ascii_case("now")
            || NEAR_DAYS.iter().any(|(day, _)| day.eq_ignore_ascii_case(word))
    })
}

#[derive(Default)]
struct Fields {
    /// The numbers of the date in their order, each with its count of digits.
    numbers: Vec<(i64, usize)>,
    /// A month that is given by name.
    month: Option<i64>,
    /// A date that is given as a whole.
    day: Option<i64>,
    time: Option<i64>,
    is_pm: Option<bool>,
    zone: Option<Clocks>,
    /// Whether the next number is a time, as after `T`.
    expects_time: bool,
}

/// Why a text is no date or time.
enum Fault {
    Syntax,
    Range,
    Other(Error),
}

pub(in crate::postgres) fn read(
    text: &str,
    base: BaseType,
    context: &Context<'_>,
) -> Result<Datum> {
    value(&text.to_ascii_lowercase(), base, context).map_err(|fault| match fault {
        Fault::Syntax => {
            let name = base.facts().sql_name.trim_end_matches(" without time zone");
            SqlState::InvalidDatetimeFormat
                .error(format!("invalid input syntax for type {name}: \"{text}\""))
        }
        Fault::Range => SqlState::DatetimeFieldOverflow
            .error(format!("date/time field value out of range: \"{text}\"")),
        Fault::Other(error) => error,
    })
}

fn value(text: &str, base: BaseType, context: &Context<'_>) -> Result<Datum, Fault> {
    let mut fields =
        Fields { expects_time: base == BaseType::Time && !text.contains(':'), ..Fields::default() };
    let mut rest = text;
    loop {
        rest = rest.trim_start_matches(|char: char| char.is_ascii_whitespace() || char == ',');
        if rest.is_empty() {
            break;
        }
        let (token, after) = rest.split_at(token_length(rest).ok_or(Fault::Syntax)?);
        fields.take(token, context)?;
        rest = after;
    }
    let time = match (fields.time, fields.is_pm) {
        (Some(time), Some(_)) if time >= 13 * HOUR => return Err(Fault::Range),
        (Some(time), Some(is_pm)) => Some(time % (12 * HOUR) + i64::from(is_pm) * 12 * HOUR),
        (time, _) => time,
    };
    if base == BaseType::Time {
        // The offset of a named zone depends on the date.
        if !fields.numbers.is_empty() || matches!(fields.zone, Some(Clocks::Named(_))) {
            fields.date()?;
        }
        return time.map(Datum::Time).ok_or(Fault::Syntax);
    }
    let day = fields.date()?;
    date(day).map_err(Fault::Other)?;
    let local = day * DAY + time.unwrap_or(0);
    match base {
        BaseType::Date => date(day),
        BaseType::Timestamp => timestamp(local),
        _ => timestamp(to_utc(local, fields.zone.unwrap_or(clocks(context.zone)))),
    }
    .map_err(Fault::Other)
}

/// A token is a time, a date with separators, a number, a word, an offset or the name of a zone.
fn token_length(text: &str) -> Option<usize> {
    let bytes = text.as_bytes();
    let span = |from: usize, is_part: &dyn Fn(u8) -> bool| {
        from + bytes[from..].iter().take_while(|byte| is_part(**byte)).count()
    };
    let in_time = |byte: u8| byte.is_ascii_digit() || byte == b':' || byte == b'.';
    let (digits, letters) =
        (span(0, &|byte| byte.is_ascii_digit()), span(0, &|byte| byte.is_ascii_alphabetic()));
    Some(match (bytes[0], bytes.get(digits.max(letters))) {
        (b'0'..=b'9', Some(b':')) => span(0, &in_time),
        (b'0'..=b'9', Some(b'-')) if digits == 6 => digits,
        (b'0'..=b'9', Some(between @ (b'-' | b'/' | b'.'))) => {
            let end = span(0, &|byte| byte.is_ascii_digit() || byte == *between);
            let has_name = bytes[end - 1] == *between;
            if has_name {
                span(0, &|byte| byte.is_ascii_alphanumeric() || byte == *between)
            } else {
                end
            }
        }
        (b'0'..=b'9', _) => digits,
        (b'a'..=b'z', Some(b'0'..=b'9')) if matches!(&text[..letters], "t" | "j") => letters,
        (b'a'..=b'z', Some(b'-' | b'/' | b'.' | b'_' | b'+' | b'0'..=b'9')) => {
            span(0, &|byte| byte.is_ascii_alphanumeric() || b"+-/_.:".contains(&byte))
        }
        (b'a'..=b'z', _) => letters,
        (b'+' | b'-', _) => {
            span(span(1, &|byte| byte == b' '), &|byte| in_time(byte) || byte.is_ascii_alphabetic())
        }
        _ => return None,
    })
}

fn once<T>(field: &mut Option<T>, value: T) -> Result<(), Fault> {
    field.replace(value).map_or(Ok(()), |_| Err(Fault::Syntax))
}

fn number(digits: &str) -> Result<i64, Fault> {
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(Fault::Syntax);
    }
    digits.parse::<i32>().map(i64::from).map_err(|_| Fault::Range)
}

/// Reads seconds with a fraction.
fn micros(seconds: &str) -> Result<i64, Fault> {
    let (whole, fraction) = seconds.split_once('.').unwrap_or((seconds, ""));
    let fraction: f64 = format!("0.{fraction}").parse().map_err(|_| Fault::Syntax)?;
    Ok(number(whole)? * SECOND + (fraction * 1e6).round_ties_even() as i64)
}

/// The position of a name, or of its first three letters.
pub(super) fn named(names: &[&str], word: &str) -> Option<i64> {
    let is_meant =
        |name: &&str| name.eq_ignore_ascii_case(word) || name[..3].eq_ignore_ascii_case(word);
    names.iter().position(is_meant).map(|index| index as i64)
}

impl Fields {
    fn take(&mut self, token: &str, context: &Context<'_>) -> Result<(), Fault> {
        let now = || to_local(super::now(context), clocks(context.zone));
        let first_word = token.split(['-', '/', '.']).next().unwrap_or_default();
        match token {
            "infinity" | "+infinity" | "-infinity" => Err(Fault::Other(super::infinite())),
            "bc" => Err(Fault::Other(Error::unsupported("years before 1 are not supported"))),
            "ad" | "at" | "on" => Ok(()),
            "t" => {
                self.expects_time = true;
                Ok(())
            }
            "j" => once(&mut self.day, -JULIAN_EPOCH),
            "am" | "pm" => once(&mut self.is_pm, token == "pm"),
            "allballs" => once(&mut self.time, 0),
            "epoch" => once(&mut self.day, 0).and(once(&mut self.zone, Clocks::UTC)),
            "now" => {
                once(
                    &mut self.zone,
                    Clocks::Fixed(super::offset(super::now(context), clocks(context.zone)) as i32),
                )?;
                once(&mut self.day, now().div_euclid(DAY))
                    .and(once(&mut self.time, now().rem_euclid(DAY)))
            }
            _ if token.starts_with(['+', '-']) => self.take_offset(&token.replace(' ', "")),
            _ if token.starts_with(|char: char| char.is_ascii_digit()) => self.take_digits(token),
            _ if named(&MONTHS, first_word).is_some() || token == "sept" => self.take_date(token),
            _ if named(&WEEKDAYS, token).is_some()
                || ["tues", "weds", "thur", "thurs"].contains(&token) =>
            {
                Ok(())
            }
            _ => match NEAR_DAYS.iter().find(|(word, _)| *word == token) {
                Some((_, distance)) => once(&mut self.day, now().div_euclid(DAY) + distance),
                None => {
                    let unknown = || {
                        if token.contains('/') {
                            Fault::Other(zones::unknown(token))
                        } else {
                            Fault::Syntax
                        }
                    };
                    once(
                        &mut self.zone,
                        zones::abbreviated(token)
                            .or_else(|| zones::find(token))
                            .ok_or_else(unknown)?,
                    )
                }
            },
        }
    }

    fn take_offset(&mut self, token: &str) -> Result<(), Fault> {
        let is_compact = token.len() > 3 && token.is_ascii() && !token.contains(':');
        let (hours, minutes) =
            token.split_at(if is_compact { token.len() - 2 } else { token.len() });
        let offset = if is_compact { format!("{hours}:{minutes}") } else { token.to_owned() };
        once(&mut self.zone, Clocks::Fixed(zones::seconds(&offset, 15).ok_or(Fault::Range)?))
    }

    fn take_digits(&mut self, token: &str) -> Result<(), Fault> {
        let whole = token.split('.').next().unwrap_or_default().len();
        let has_date =
            self.day.is_some() || self.numbers.len() + usize::from(self.month.is_some()) >= 3;
        let parts = Vec::from_iter(token.split(':'));
        let (hour, minute, second) = match parts[..] {
            [_] if self.day == Some(-JULIAN_EPOCH) => {
                self.day = Some(number(token)? - JULIAN_EPOCH);
                return Ok(());
            }
            [_] if (has_date || self.expects_time)
                && (whole == 4 || whole == 6)
                && !token.contains(['-', '/']) =>
            {
                (&token[..2], &token[2..4], if whole == 6 { &token[4..] } else { "0" })
            }
            [_] => return self.take_date(token),
            [minute, second] if second.contains('.') => ("0", minute, second),
            [hour, minute] => (hour, minute, "0"),
            [hour, minute, second] => (hour, minute, second),
            _ => return Err(Fault::Syntax),
        };
        once(
            &mut self.time,
            time_of(number(hour)?, number(minute)?, micros(second)?).ok_or(Fault::Range)?,
        )
    }

    fn take_date(&mut self, token: &str) -> Result<(), Fault> {
        let is_first = self.numbers.is_empty() && self.month.is_none();
        if is_first && token.len() >= 6 && token.bytes().all(|byte| byte.is_ascii_digit()) {
            let (year, rest) = token.split_at(token.len() - 4);
            self.numbers = vec![
                (full_year(number(year)?, year.len()), 4),
                (number(&rest[..2])?, 2),
                (number(&rest[2..])?, 2),
            ];
            return Ok(());
        }
        for (place, part) in token.split(['-', '/', '.']).enumerate() {
            match named(&MONTHS, if part == "sept" { "sep" } else { part }) {
                Some(_) if place == 2 => return Err(Fault::Syntax),
                Some(index) => once(&mut self.month, index + 1)?,
                None => self.numbers.push((number(part)?, part.len())),
            }
        }
        Ok(())
    }

    /// A number with three or more digits is the year. Otherwise the month comes first.
    fn date(&self) -> Result<i64, Fault> {
        let (year, month, day) = match (self.day, self.month, &self.numbers[..]) {
            (Some(day), None, []) => return Ok(day),
            (None, None, &[(year, 3..), (day @ 1..=366, 3)]) => {
                return Ok(day_of(year, 1, 1).ok_or(Fault::Range)? + day - 1);
            }
            (
                None,
                None,
                &[year @ (_, 3..), (month, _), (day, _)] | &[(month, _), (day, _), year],
            ) => (year, month, day),
            (None, Some(month), &[year @ (_, 3..), (day, _)] | &[(day, _), year]) => {
                (year, month, day)
            }
            _ => return Err(Fault::Syntax),
        };
        day_of(full_year(year.0, year.1), month, day).ok_or(Fault::Range)
    }
}

/// A year of one or two digits is the nearest to 2020.
pub(super) fn full_year(year: i64, digits: usize) -> i64 {
    match year {
        0..70 if digits <= 2 => year + 2_000,
        70..100 if digits <= 2 => year + 1_900,
        _ => year,
    }
}

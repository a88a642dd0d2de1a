//! The texts of intervals: `1 year 2 mons 03:00:00`, `1-2 3 4:05:06`, and the forms of ISO 8601.

use super::{DAY, HOUR, MINUTE, SECOND};
use crate::Interval;
use tables::postgres::SqlState;
use tables::{Result, Value};

/// A month, as a length for [`read`]. No unit with a fixed length has it.
pub const MONTH: i64 = 30 * DAY;
/// A year, in the same way.
pub const YEAR: i64 = 12 * MONTH;

/// The names of each unit, and its length.
const UNITS: [(&str, i64); 12] = [
    ("microsecond microseconds microsecon us usec usecs usecond useconds", 1),
    ("millisecond milliseconds millisecon ms msec msecs msecond mseconds", 1_000),
    ("second seconds s sec secs", SECOND),
    ("minute minutes m min mins", MINUTE),
    ("hour hours h hr hrs", HOUR),
    ("day days d", DAY),
    ("week weeks w", 7 * DAY),
    ("month months mon mons", MONTH),
    ("year years y yr yrs", YEAR),
    ("decade decades dec decs", 10 * YEAR),
    ("century centuries c cent", 100 * YEAR),
    ("millennium millennia mil mils", 1_000 * YEAR),
];

/// The first name and the length of a unit.
pub fn unit(word: &str) -> Option<(&'static str, i64)> {
    let (names, length) =
        UNITS.iter().find(|(names, _)| names.split(' ').any(|name| name == word))?;
    Some((names.split(' ').next()?, *length))
}

#[derive(Default)]
struct Sum {
    months: i128,
    days: i128,
    micros: i128,
    /// The units so far. None may occur twice.
    seen: Vec<i64>,
}

impl Sum {
    /// A fraction of a year becomes whole months. Any other fraction goes to the smaller fields.
    fn add(&mut self, number: &str, unit: i64) -> Option<()> {
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let digits = whole.strip_prefix(['+', '-']).unwrap_or(whole);
        let is_number = [digits, fraction].concat().bytes().all(|byte| byte.is_ascii_digit());
        if !is_number || digits.len() + fraction.len() == 0 || self.seen.contains(&unit) {
            return None;
        }
        self.seen.push(unit);
        if unit == SECOND && fraction.bytes().any(|digit| digit != b'0') {
            self.claim_fractions()?;
        }
        let sign = if whole.starts_with('-') { -1 } else { 1 };
        let whole = i128::from(format!("0{digits}").parse::<u64>().unwrap_or(u64::MAX)) * sign;
        let fraction = format!("0.{fraction}").parse::<f64>().ok()? * sign as f64;
        let (field, step) = match unit {
            MONTH.. => (&mut self.months, MONTH),
            DAY.. => (&mut self.days, DAY),
            _ => (&mut self.micros, 1),
        };
        *field += whole * i128::from(unit / step);
        if unit >= YEAR {
            self.months += (fraction * (unit / MONTH) as f64).round_ties_even() as i128;
        } else if unit >= DAY {
            let days = fraction * (unit / DAY) as f64;
            self.days += days as i128;
            self.micros += (days.fract() * DAY as f64).round_ties_even() as i128;
        } else {
            self.micros += (fraction * unit as f64).round_ties_even() as i128;
        }
        Some(())
    }

    /// A fraction of a second stands for the two smaller units.
    fn claim_fractions(&mut self) -> Option<()> {
        self.seen.iter().all(|unit| *unit >= SECOND).then(|| self.seen.extend([1, 1_000]))
    }

    /// Adds numbers that share the sign before the first.
    fn add_all(&mut self, text: &str, between: char, units: &[i64]) -> Option<()> {
        let (sign, digits) = text.split_at(usize::from(text.starts_with(['+', '-'])));
        let parts = Vec::from_iter(digits.split(between));
        (parts.len() <= units.len()).then_some(())?;
        parts
            .iter()
            .zip(units)
            .try_for_each(|(part, unit)| self.add(&format!("{sign}{part}"), *unit))
    }

    fn add_time(&mut self, text: &str) -> Option<()> {
        let later = || text.split(':').skip(1);
        let lacks_hours = later().count() == 1 && text.contains('.');
        later().all(|part| part.parse::<f64>().is_ok_and(|number| number < 61.0)).then_some(())?;
        self.seen.iter().all(|unit| *unit > HOUR).then_some(())?;
        self.add_all(text, ':', &[HOUR, MINUTE, SECOND][usize::from(lacks_hours)..])?;
        self.seen.extend([1, 1_000, SECOND, HOUR]);
        Some(())
    }

    /// A number without a unit has `last_unit`, or counts days if a time or hours follow it.
    fn add_words(&mut self, text: &str, last_unit: i64) -> Option<()> {
        let (mut unit_ahead, mut is_ago) = (last_unit, false);
        for token in tokens(text)?.iter().rev() {
            match unit(token) {
                Some((_, length)) => unit_ahead = length,
                None if token == "ago" => is_ago = true,
                None if token.contains(':') => (self.add_time(token)?, unit_ahead = DAY).0,
                None if token[1..].contains('-') => {
                    token.rsplit('-').next()?.parse::<u8>().ok().filter(|months| *months < 12)?;
                    self.add_all(token, '-', &[YEAR, MONTH])?;
                }
                None => {
                    self.add(token, unit_ahead)?;
                    unit_ahead = if unit_ahead == HOUR { DAY } else { unit_ahead };
                }
            }
        }
        if is_ago {
            (self.months, self.days, self.micros) = (-self.months, -self.days, -self.micros);
        }
        (!self.seen.is_empty()).then_some(())
    }

    /// Reads one half of ISO 8601: `1Y2M`, or its other forms `0001-02-03` and `00010203`.
    fn add_iso(&mut self, mut text: &str, letters: &[(char, i64)], between: char) -> Option<()> {
        while let Some(at) = text.find(|char: char| char.is_ascii_alphabetic()) {
            let (_, unit) = letters.iter().find(|(letter, _)| text[at..].starts_with(*letter))?;
            // PostgreSQL reads these numbers as floats.
            self.add(&format!("{:.20}", text[..at].parse::<f64>().ok()?), *unit)?;
            text = &text[at + 1..];
        }
        let units = Vec::from_iter(letters.iter().map(|(_, unit)| *unit).take(3));
        let first = if between == '-' { 4 } else { 2 };
        if text.is_ascii()
            && text.split('.').next()?.len() == first + 4
            && !text.contains(['-', ':'])
        {
            let spaced = [&text[..first], &text[first..first + 2], &text[first + 2..]]
                .join(&between.to_string());
            return self.add_all(&spaced, between, &units);
        }
        match text.parse::<f64>() {
            _ if text.is_empty() => Some(()),
            Ok(number) => self.add(&format!("{number:.20}"), units[0]),
            Err(_) => self.add_all(text, between, &units),
        }
    }
}

/// Splits a text into words and numbers. A sign joins the number after it.
fn tokens(text: &str) -> Option<Vec<String>> {
    let mut tokens: Vec<String> = Vec::new();
    let mut is_open = false;
    for char in text.chars() {
        let last = tokens.last().and_then(|token| token.chars().last());
        if char.is_ascii_whitespace() || matches!(char, '@' | ',') {
            is_open &= matches!(last, Some('+' | '-'));
            continue;
        }
        char.is_ascii().then_some(())?;
        let joins = is_open
            && last.is_some_and(|last| last.is_ascii_alphabetic() == char.is_ascii_alphabetic());
        match tokens.last_mut().filter(|_| joins) {
            Some(token) => token.push(char.to_ascii_lowercase()),
            None => tokens.push(char.to_ascii_lowercase().into()),
        }
        is_open = true;
    }
    Some(tokens)
}

/// Reads an interval. A last number without a unit has `last_unit`.
///
/// # Errors
/// The text is no interval, or a field is too large.
pub fn read(text: &str, last_unit: i64) -> Result<Interval> {
    let mut sum = Sum::default();
    let is_read = match text.strip_prefix('P').filter(|rest| !rest.is_empty()) {
        None => sum.add_words(text, last_unit),
        Some(rest) => {
            let (date, time) = rest.split_once('T').unwrap_or((rest, ""));
            let date =
                sum.add_iso(date, &[('Y', YEAR), ('M', MONTH), ('D', DAY), ('W', 7 * DAY)], '-');
            date.and_then(|()| sum.add_iso(time, &[('H', HOUR), ('M', MINUTE), ('S', SECOND)], ':'))
        }
    };
    is_read.ok_or_else(|| {
        SqlState::InvalidDatetimeFormat
            .error(format!("invalid input syntax for type interval: \"{text}\""))
    })?;
    super::arithmetic::interval([sum.months, sum.days, sum.micros])
}

/// A positive field has a sign if it follows a negative one.
pub(in crate::postgres) fn show(span: Interval) -> String {
    let (mut parts, mut follows_negative) = (Vec::new(), false);
    for (count, name) in [(span.months / 12, "year"), (span.months % 12, "mon"), (span.days, "day")]
    {
        if count != 0 {
            let sign = if follows_negative && count > 0 { "+" } else { "" };
            parts.push(format!("{sign}{count} {name}{}", if count == 1 { "" } else { "s" }));
            follows_negative = count < 0;
        }
    }
    let micros = span.micros();
    if micros != 0 || parts.is_empty() {
        let sign = if micros < 0 {
            "-"
        } else if follows_negative {
            "+"
        } else {
            ""
        };
        let (hours, rest) = ((micros / HOUR).abs(), Value::Time((micros % HOUR).abs()).to_string());
        parts.push(format!("{sign}{hours:02}{}", &rest[2..]));
    }
    parts.join(" ")
}

/// The text of an interval with the `IntervalStyle` `iso_8601`.
pub(crate) fn in_iso_8601(span: Interval) -> String {
    let part =
        |count: i64, unit: char| if count == 0 { String::new() } else { format!("{count}{unit}") };
    let (months, minutes, micros) =
        (i64::from(span.months), span.micros() / 60_000_000, span.micros() % 60_000_000);
    let date = part(months / 12, 'Y') + &part(months % 12, 'M') + &part(span.days.into(), 'D');
    let mut time = part(minutes / 60, 'H') + &part(minutes % 60, 'M');
    if micros != 0 || date.is_empty() && time.is_empty() {
        time += &format!("{}S", micros as f64 / 1e6);
    }
    format!("P{date}{}{time}", if time.is_empty() { "" } else { "T" })
}

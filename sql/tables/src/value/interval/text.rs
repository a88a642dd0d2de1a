//! GoogleSQL's two texts of an interval.
//!
//! | form | example | written by |
//! |---|---|---|
//! | numbers | `1-2 3 -4:5:6.500` | `CAST(… AS STRING)` |
//! | ISO 8601 | `P1Y2M3DT-4H-5M-6.5S` | results and `TO_JSON` |

use super::{HOUR, Interval, MINUTE, SECOND};
use crate::{Code, Error, Result};
use std::fmt;

/// The units of the form with numbers, each with its separator. Units with the same separator form
/// a group with one sign. Spaces separate the groups.
const UNITS: [(&str, char); 6] =
    [("YEAR", '-'), ("MONTH", '-'), ("DAY", ' '), ("HOUR", ':'), ("MINUTE", ':'), ("SECOND", ':')];

/// The units of ISO 8601 before and after the `T`.
const DATE_LETTERS: &[(char, &str)] = &[('Y', "YEAR"), ('M', "MONTH"), ('W', "WEEK"), ('D', "DAY")];
const TIME_LETTERS: &[(char, &str)] = &[('H', "HOUR"), ('M', "MINUTE"), ('S', "SECOND")];

/// The amounts in a text, each with the name of its unit.
type Amounts = Vec<(String, &'static str)>;

impl Interval {
    /// Parses either form. The numbers may be only a part, if its separators show the units.
    ///
    /// # Errors
    /// `InvalidLiteral` if the text is not an interval, `OutOfRange` if the interval is too long.
    pub fn parse(text: &str) -> Result<Interval> {
        let ranges = (0..UNITS.len()).flat_map(|last| (0..last).map(move |first| first..=last));
        let mut readings = ranges.filter_map(|range| numbers(text, &UNITS[range]));
        let amounts = match (readings.next(), readings.next()) {
            (Some(only), None) => Some(only),
            _ => iso(text),
        };
        sum(amounts.ok_or_else(|| unreadable(text))?)
    }

    /// Parses the text in `INTERVAL '1-2 3' YEAR TO DAY`. Returns `None` if it does not fit the units.
    pub fn from_numbers(text: &str, first: &str, last: &str) -> Option<Result<Interval>> {
        let place = |unit: &str| UNITS.iter().position(|(name, _)| *name == unit);
        let first = place(first)?;
        let last = place(last).filter(|last| *last > first)?;
        numbers(text, &UNITS[first..=last]).map(sum)
    }

    /// Writes the form with numbers.
    pub fn numbers(self) -> String {
        let [months, days, nanos] = self.fields();
        let sign = |field: i128| if field < 0 { "-" } else { "" };
        let date = format!("{}{}-{} {days}", sign(months), months.abs() / 12, months.abs() % 12);
        let time = nanos.abs();
        let seconds = format!("{}.{:09}", time % MINUTE / SECOND, time % SECOND);
        let seconds = seconds.trim_end_matches("000").trim_end_matches('.');
        format!("{date} {}{}:{}:{seconds}", sign(nanos), time / HOUR, time % HOUR / MINUTE)
    }
}

pub(super) fn unreadable(text: &str) -> Error {
    Error::new(Code::InvalidLiteral, format!("cannot read '{text}' as INTERVAL"))
}

fn sum(amounts: Amounts) -> Result<Interval> {
    amounts.iter().try_fold(Interval::default(), |sum, (amount, unit)| {
        sum.plus(Interval::from_words(&format!("{amount} {unit}"))?)
    })
}

fn is_number(digits: &str, unit: &str) -> bool {
    let is_digit = |byte: u8| byte.is_ascii_digit() || (byte == b'.' && unit == "SECOND");
    !digits.is_empty() && digits.bytes().all(is_digit)
}

fn numbers(text: &str, units: &[(&'static str, char)]) -> Option<Amounts> {
    let mut groups = text.split_whitespace();
    let mut amounts = Vec::new();
    for units in units.chunk_by(|one, other| one.1 == other.1) {
        let group = groups.next()?;
        let sign = if group.starts_with('-') { "-" } else { "" };
        let mut numbers = group.strip_prefix(['-', '+']).unwrap_or(group).split(units[0].1);
        for (unit, _) in units {
            let number = numbers.next().filter(|number| is_number(number, unit))?;
            amounts.push((format!("{sign}{number}"), *unit));
        }
        if numbers.next().is_some() {
            return None;
        }
    }
    groups.next().is_none().then_some(amounts)
}

fn iso(text: &str) -> Option<Amounts> {
    let text = text.strip_prefix('P')?;
    let (date, time) = text.split_once('T').unwrap_or((text, ""));
    let mut amounts = Vec::new();
    for (mut rest, letters) in [(date, DATE_LETTERS), (time, TIME_LETTERS)] {
        for (letter, unit) in letters {
            let Some((amount, after)) = rest.split_once(*letter) else { continue };
            let amount = amount.replace(',', ".");
            if !is_number(amount.strip_prefix('-').unwrap_or(&amount), unit) {
                return None;
            }
            amounts.push((amount, *unit));
            rest = after;
        }
        if !rest.is_empty() {
            return None;
        }
    }
    (!amounts.is_empty()).then_some(amounts)
}

/// Writes the form of ISO 8601.
impl fmt::Display for Interval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Interval::default() {
            return f.write_str("P0Y");
        }
        let [months, days, nanos] = self.fields();
        let part = |count: i128, letter: char| {
            if count == 0 { String::new() } else { format!("{count}{letter}") }
        };
        write!(f, "P{}{}{}", part(months / 12, 'Y'), part(months % 12, 'M'), part(days, 'D'))?;
        if nanos != 0 {
            write!(f, "T{}{}", part(nanos / HOUR, 'H'), part(nanos % HOUR / MINUTE, 'M'))?;
        }
        let rest = (nanos % MINUTE).abs();
        if rest != 0 {
            let sign = if nanos < 0 { "-" } else { "" };
            let seconds = format!("{}.{:09}", rest / SECOND, rest % SECOND);
            write!(f, "{sign}{}S", seconds.trim_end_matches('0').trim_end_matches('.'))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_read_back() {
        for (numbers, iso) in [
            ("0-0 0 0:0:0", "P0Y"),
            ("1-2 3 -4:5:6.500", "P1Y2M3DT-4H-5M-6.5S"),
            ("-0-1 0 0:0:10", "P-1MT10S"),
            ("0-0 -7 -0:0:0.000000001", "P-7DT-0.000000001S"),
            ("10000-0 3660000 87840000:0:0", "P10000Y3660000DT87840000H"),
        ] {
            let interval = Interval::parse(numbers).expect(numbers);
            assert_eq!(Interval::parse(iso), Ok(interval));
            assert_eq!([interval.numbers(), interval.to_string()], [numbers, iso]);
        }
    }

    #[test]
    fn a_text_must_show_its_units() {
        for text in ["", "1", "1 2", "1:2", "P", "PT", "P1", "P1.5D", "P1D2Y", "1-2 3 4:5:6:7"] {
            assert_eq!(Interval::parse(text), Err(unreadable(text)));
        }
    }
}

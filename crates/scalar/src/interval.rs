//! Lengths of time, and their text.

use crate::functions::out_of_range;
use crate::functions::time::DAY_NANOS;
use chrono::TimeDelta;
use std::fmt;
use tables::Error;
use tables::internal::Result;

const SECOND: i128 = 1_000_000_000;
const DAY: i128 = DAY_NANOS as i128;

/// The maximum number of digits after the point in the text of an interval.
const FRACTION_DIGITS: usize = 15;
/// The number 1, in the units in which an amount is read.
const ONE: i128 = 10_i128.pow(FRACTION_DIGITS as u32);

/// A length of time. Months and days are kept apart, because their lengths vary.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Interval {
    /// The months.
    pub months: i32,
    /// The days.
    pub days: i32,
    /// The nanoseconds.
    pub nanos: i64,
    /// Whether this is the time between two timestamps. It then has no months, its days have 24
    /// hours, and its nanoseconds are less than a day.
    pub is_difference: bool,
}

/// A unit in the text of an interval.
#[derive(Clone, Copy, PartialEq)]
enum Unit {
    Months(i128),
    Days(i128),
    Nanos(i128),
}

impl Interval {
    /// Parses amounts with their units, such as `1 year 2.5 days`. The last unit defaults to seconds.
    ///
    /// # Errors
    /// `Type` if the text is no interval, `OutOfRange` if the interval is too long.
    pub fn parse(text: &str) -> Result<Interval> {
        let invalid = || Error::type_error(format!("cannot read '{text}' as INTERVAL"));
        let mut sum = Interval::default();
        let mut seen = Vec::new();
        let mut words = text.split(char::is_whitespace);
        while let Some(word) = words.next() {
            let name =
                word.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.' || c == '-');
            let amount = amount(&word[..word.len() - name.len()]).ok_or_else(invalid)?;
            let name = if name.is_empty() { words.next().unwrap_or("second") } else { name };
            let unit = Unit::find(name).filter(|unit| !seen.contains(unit)).ok_or_else(invalid)?;
            seen.push(unit);
            sum = sum.plus(unit.times(amount)?)?;
        }
        Ok(sum)
    }

    /// The length in nanoseconds, with 30 days to a month.
    pub(crate) fn length(&self) -> i128 {
        (i128::from(self.months) * 30 + i128::from(self.days)) * DAY + i128::from(self.nanos)
    }

    /// The time between two timestamps that are `nanos` apart.
    pub(crate) fn difference(nanos: i128) -> Result<Interval> {
        Ok(Interval { is_difference: true, ..Interval::checked(0, nanos / DAY, nanos % DAY)? })
    }

    pub(crate) fn plus(self, other: Interval) -> Result<Interval> {
        if self.is_difference && other.is_difference {
            return Interval::difference(self.length() + other.length());
        }
        let [months, days, nanos] = self.fields();
        let more = other.fields();
        Interval::checked(months + more[0], days + more[1], nanos + more[2])
    }

    pub(crate) fn times(self, factor: i64) -> Result<Interval> {
        let [months, days, nanos] = self.fields().map(|field| field.saturating_mul(factor.into()));
        if self.is_difference {
            Interval::difference(nanos)
        } else {
            Interval::checked(months, days, nanos)
        }
    }

    /// The months, the calendar days and the nanoseconds.
    fn fields(self) -> [i128; 3] {
        if self.is_difference {
            [0, 0, self.length()]
        } else {
            [self.months.into(), self.days.into(), self.nanos.into()]
        }
    }

    fn checked(months: i128, days: i128, nanos: i128) -> Result<Interval> {
        match (months.try_into(), days.try_into(), nanos.try_into()) {
            (Ok(months), Ok(days), Ok(nanos)) => {
                Ok(Interval { months, days, nanos, is_difference: false })
            }
            _ => Err(out_of_range("the interval is too long")),
        }
    }
}

/// Reads a number such as `-1.5`, in units of 1/[`ONE`].
fn amount(text: &str) -> Option<i128> {
    let (sign, digits) = text.strip_prefix('-').map_or((1, text), |digits| (-1, digits));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, "0"));
    if digits.is_empty() || digits.contains('-') || !(1..=FRACTION_DIGITS).contains(&fraction.len())
    {
        return None;
    }
    Some(sign * format!("{whole}{fraction:0<FRACTION_DIGITS$}").parse::<i128>().ok()?)
}

impl Unit {
    fn find(name: &str) -> Option<Unit> {
        Some(match &name.to_lowercase()[..] {
            "century" | "centuries" | "cent" | "cents" | "c" => Unit::Months(1_200),
            "decade" | "decades" | "dec" | "decs" => Unit::Months(120),
            "year" | "years" | "yr" | "yrs" | "y" => Unit::Months(12),
            "month" | "months" | "mon" | "mons" => Unit::Months(1),
            "week" | "weeks" | "w" => Unit::Days(7),
            "day" | "days" | "d" => Unit::Days(1),
            "hour" | "hours" | "hr" | "hrs" | "h" => Unit::Nanos(3_600 * SECOND),
            "minute" | "minutes" | "min" | "mins" | "m" => Unit::Nanos(60 * SECOND),
            "second" | "seconds" | "sec" | "secs" | "s" => Unit::Nanos(SECOND),
            "millisecond" | "milliseconds" | "msecond" | "mseconds" | "msec" | "msecs" | "ms" => {
                Unit::Nanos(1_000_000)
            }
            "microsecond" | "microseconds" | "usecond" | "useconds" | "usec" | "usecs" | "us" => {
                Unit::Nanos(1_000)
            }
            "nanosecond" | "nanoseconds" => Unit::Nanos(1),
            _ => return None,
        })
    }

    /// The fraction of a year becomes whole months, that of a month whole days, and that of a week or
    /// a day nanoseconds.
    fn times(self, amount: i128) -> Result<Interval> {
        let whole = amount / ONE;
        let fraction = amount % ONE;
        match self {
            Unit::Months(1) => Interval::checked(whole, fraction * 30 / ONE, 0),
            Unit::Months(months) => Interval::checked(amount.saturating_mul(months) / ONE, 0, 0),
            Unit::Days(days) => Interval::checked(0, whole * days, fraction * days * DAY / ONE),
            Unit::Nanos(nanos) => Interval::checked(0, 0, amount.saturating_mul(nanos) / ONE),
        }
    }
}

/// Writes the fields that are not zero: `14 mons 3 days 4 hours 5 mins 6.500000000 secs`. Writes a
/// difference as in ISO 8601: `PT90.5S`.
impl fmt::Display for Interval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_difference {
            return (TimeDelta::days(self.days.into()) + TimeDelta::nanoseconds(self.nanos)).fmt(f);
        }
        let minutes = self.nanos / 60_000_000_000;
        let counts = [
            (i64::from(self.months), "mons"),
            (i64::from(self.days), "days"),
            (minutes / 60, "hours"),
            (minutes % 60, "mins"),
        ];
        let counts = counts.iter().filter(|(count, _)| *count != 0);
        let mut parts: Vec<String> =
            counts.map(|(count, unit)| format!("{count} {unit}")).collect();
        let rest = i128::from(self.nanos % 60_000_000_000).abs();
        if rest != 0 {
            let sign = if self.nanos < 0 { "-" } else { "" };
            parts.push(format!("{sign}{}.{:09} secs", rest / SECOND, rest % SECOND));
        }
        if parts.is_empty() { f.write_str("0 secs") } else { f.write_str(&parts.join(" ")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_read_and_written() {
        for (text, expected) in [
            ("1 YEAR 2mons 3 d 4 h 5 m 6.5", "14 mons 3 days 4 hours 5 mins 6.500000000 secs"),
            ("1.5 month", "1 mons 15 days"),
            ("-.5 week", "-84 hours"),
            ("-1 us", "-0.000001000 secs"),
            ("0 day", "0 secs"),
            ("1 day 1 day", "cannot read '1 day 1 day' as INTERVAL"),
            ("--1 day", "cannot read '--1 day' as INTERVAL"),
            ("1.2.3 day", "cannot read '1.2.3 day' as INTERVAL"),
            ("99999999999999999999999 hours", "the interval is too long"),
        ] {
            let found = Interval::parse(text).map_or_else(|e| e.to_string(), |of| of.to_string());
            assert_eq!(found, expected);
        }
    }

    #[test]
    fn a_difference_spans_all_timestamps() {
        let long = Interval::difference(-3_652_000 * DAY - SECOND / 2).expect("in range");
        assert_eq!(long.to_string(), "-PT315532800000.5S");
        assert_eq!(long.plus(long.times(-1).expect("in range")).map(|of| of.length()), Ok(0));
    }
}

//! Intervals as amounts with the names of their units, such as `1 year 2.5 days`.

use super::text::unreadable;
use super::{DAY, HOUR, Interval, MINUTE, MONTH_DAYS, SECOND};
use crate::Result;

/// The maximum number of digits after the point in an amount.
const FRACTION_DIGITS: usize = 15;
/// The number 1, in the units in which an amount is read.
const ONE: i128 = 10_i128.pow(FRACTION_DIGITS as u32);

/// A unit, with its length.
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
    /// `InvalidLiteral` if the text is not an interval, `OutOfRange` if the interval is too long.
    pub fn from_words(text: &str) -> Result<Interval> {
        let invalid = || unreadable(text);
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

    /// The interval of one unit, such as `DAY`.
    pub fn of_unit(name: &str) -> Option<Interval> {
        Unit::find(name)?.times(ONE).ok()
    }

    /// Writes the fields that are not zero: `14 mons 3 days 4 hours 5 mins 6.500000000 secs`.
    pub fn words(self) -> String {
        let [months, days, nanos] = self.fields();
        let counts = [
            (months, "mons"),
            (days, "days"),
            (nanos / HOUR, "hours"),
            (nanos % HOUR / MINUTE, "mins"),
        ];
        let counts = counts.iter().filter(|(count, _)| *count != 0);
        let mut parts: Vec<String> =
            counts.map(|(count, unit)| format!("{count} {unit}")).collect();
        let rest = (nanos % MINUTE).abs();
        if rest != 0 {
            let sign = if nanos < 0 { "-" } else { "" };
            parts.push(format!("{sign}{}.{:09} secs", rest / SECOND, rest % SECOND));
        }
        if parts.is_empty() { "0 secs".to_owned() } else { parts.join(" ") }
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
            "quarter" => Unit::Months(3),
            "month" | "months" | "mon" | "mons" => Unit::Months(1),
            "week" | "weeks" | "w" => Unit::Days(7),
            "day" | "days" | "d" => Unit::Days(1),
            "hour" | "hours" | "hr" | "hrs" | "h" => Unit::Nanos(HOUR),
            "minute" | "minutes" | "min" | "mins" | "m" => Unit::Nanos(MINUTE),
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
            Unit::Months(1) => Interval::new([whole, fraction * MONTH_DAYS / ONE, 0]),
            Unit::Months(months) => Interval::new([amount.saturating_mul(months) / ONE, 0, 0]),
            Unit::Days(days) => Interval::new([0, whole * days, fraction * days * DAY / ONE]),
            Unit::Nanos(nanos) => Interval::new([0, 0, amount.saturating_mul(nanos) / ONE]),
        }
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
            let found = Interval::from_words(text).map_or_else(|e| e.to_string(), Interval::words);
            assert_eq!(found, expected);
        }
    }
}

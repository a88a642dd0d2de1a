//! Converts common date and time formats to SQL notation.

use super::error::CellError;
use super::numbers::is_digits;
use crate::options::{DateOrder, EpochUnit};
use chrono::{DateTime, Datelike, Month, NaiveDate, SecondsFormat, Weekday};

pub const ORDERS: [DateOrder; 3] = [DateOrder::Dmy, DateOrder::Mdy, DateOrder::Ymd];

/// A date with an optional time, cut into its parts.
#[derive(Clone, Copy, Debug)]
pub struct Moment<'t> {
    /// The year, month and day, in the order of the file.
    parts: [&'t str; 3],
    time: &'t str,
}

impl<'t> Moment<'t> {
    /// # Errors
    /// The text does not have the three parts of a date.
    pub fn of(text: &'t str) -> Result<Moment<'t>, CellError> {
        let colon = text.find(':').unwrap_or(0);
        let (date, time) = match text[..colon].rfind(['T', 't', ' ']) {
            Some(at) => (&text[..at], &text[at + 1..]),
            None => (text, ""),
        };
        let is_part = |part: &&str| !["", "at"].contains(part) && part.parse::<Weekday>().is_err();
        let parts: Vec<&str> = date.split(['-', '/', '.', ' ', ',']).filter(is_part).collect();
        match parts[..] {
            [all] if all.len() == 8 && is_digits(all) => {
                Ok(Moment { parts: [&all[..4], &all[4..6], &all[6..]], time })
            }
            [first, second, third] => Ok(Moment { parts: [first, second, third], time }),
            _ if text.parse::<f64>().is_ok() => Err(no_date()
                .with_hint("read a time since 1970 with --epoch seconds or --epoch milliseconds")),
            _ => Err(no_date()),
        }
    }

    pub fn has_time(self) -> bool {
        !self.time.is_empty()
    }

    /// Whether the column's order decides which day this is.
    pub fn needs_order(self) -> bool {
        let [first, second, third] = self.parts;
        self.parts.iter().all(|part| is_digits(part))
            && first.len() <= 2
            && !(third.len() == 4 && first.parse::<u8>() == second.parse())
    }

    /// Whether this is a day of the calendar in an order.
    pub fn fits(self, order: DateOrder) -> bool {
        self.day(Some(order), Some(2000)).is_ok()
    }

    /// Returns the day. `order` must be given if the date [needs](Self::needs_order) it.
    fn day(
        self,
        order: Option<DateOrder>,
        years_from: Option<i32>,
    ) -> Result<NaiveDate, CellError> {
        let [first, second, third] = self.parts;
        let is_name = |part: &str| part.starts_with(char::is_alphabetic);
        let (year, month, day) = match order {
            _ if first.len() == 4 && is_digits(first) => (first, second, third),
            _ if is_name(first) => (third, first, second),
            Some(DateOrder::Ymd) if third.len() != 4 || self.needs_order() => {
                (first, second, third)
            }
            Some(DateOrder::Mdy) if !is_name(second) => (third, first, second),
            _ => (third, second, first),
        };
        let month = match month.parse::<Month>() {
            Ok(named) => named.number_from_month(),
            Err(_) if month.eq_ignore_ascii_case("sept") => 9,
            Err(_) if is_name(month) => {
                return Err(CellError::new(format!(
                    "`{month}` is not the English name of a month"
                )));
            }
            Err(_) => month.parse().map_err(|_| no_date())?,
        };
        let day =
            ["st", "nd", "rd", "th"].iter().find_map(|end| day.strip_suffix(end)).unwrap_or(day);
        let day = day.parse().map_err(|_| no_date())?;
        let year = match (year.len(), year.parse::<i32>(), years_from) {
            (4, Ok(year), _) => year,
            (2, Ok(year), Some(first)) => first + (year - first).rem_euclid(100),
            (2, Ok(_), None) => {
                let hint = "name the first year that it can be, for example --years-from 1950";
                return Err(CellError::new("the year has two digits").with_hint(hint));
            }
            _ => return Err(no_date()),
        };
        NaiveDate::from_ymd_opt(year, month, day)
            .ok_or_else(|| CellError::new("no such day exists"))
    }

    /// Spells the date as `2024-01-31`. A time of day must be midnight.
    pub fn date(
        self,
        order: Option<DateOrder>,
        years_from: Option<i32>,
    ) -> Result<String, CellError> {
        let day = self.day(order, years_from)?;
        if self.has_time() {
            let time = time(self.time, false)?;
            if !time.trim_end_matches(['Z', '0', ':', '.', '+']).is_empty() {
                return Err(CellError::new("it has a time of day"));
            }
        }
        Ok(day.to_string())
    }

    /// Spells the timestamp as `2024-01-31T10:00:00.5+01:00`, or as a date if it has no time.
    pub fn timestamp(
        self,
        order: Option<DateOrder>,
        years_from: Option<i32>,
        truncate: bool,
    ) -> Result<String, CellError> {
        let day = self.day(order, years_from)?;
        if !self.has_time() {
            return Ok(day.to_string());
        }
        Ok(format!("{day}T{}", time(self.time, truncate)?))
    }
}

fn no_date() -> CellError {
    CellError::new("expected a date like 2024-01-31")
}

/// Spells a time of day with its zone as `15:00:00.5+01:00`.
fn time(text: &str, truncate: bool) -> Result<String, CellError> {
    let invalid = || CellError::new("expected a time like 15:30:00 or 3:30 PM");
    let is_clock = |letter: char| letter.is_ascii_digit() || ":.,".contains(letter);
    let (clock, rest) = text.split_at(text.find(|letter| !is_clock(letter)).unwrap_or(text.len()));
    let (clock, fraction) = clock.split_once(['.', ',']).unwrap_or((clock, "0"));
    let (hour, minutes) = clock.split_once(':').ok_or_else(invalid)?;
    let mut hour: u8 = hour.parse().map_err(|_| invalid())?;
    let rest = rest.trim().to_uppercase().replace('\u{2212}', "-");
    let mut zone = &rest[..];
    for (mark, hours) in [("AM", 0), ("A.M.", 0), ("PM", 12), ("P.M.", 12)] {
        if let Some(behind) = rest.strip_prefix(mark) {
            hour =
                Some(hour).filter(|hour| (1..=12).contains(hour)).ok_or_else(invalid)? % 12 + hours;
            zone = behind.trim();
        }
    }
    let (micros, below) = fraction.split_at_checked(6).unwrap_or((fraction, ""));
    if !truncate && below.bytes().any(|byte| byte != b'0') {
        let hint = "remove them with --truncate";
        return Err(CellError::new("it has digits below a microsecond").with_hint(hint));
    }
    let seconds = if minutes.contains(':') { "" } else { ":00" };
    let zone = match zone.as_bytes() {
        b"UTC" | b"GMT" => "Z".to_owned(),
        [b'+' | b'-', _, _, _, _] if is_digits(&zone[1..]) => {
            format!("{}:{}", &zone[..3], &zone[3..])
        }
        _ => zone.to_owned(),
    };
    Ok(format!("{hour:02}:{minutes}{seconds}.{micros}{zone}"))
}

/// Spells a number of units since 1970 as a timestamp. Returns `None` for other texts.
pub fn since_epoch(text: &str, unit: EpochUnit) -> Option<String> {
    let nanos_per_unit: i128 = match unit {
        EpochUnit::Seconds => 1_000_000_000,
        EpochUnit::Milliseconds => 1_000_000,
        EpochUnit::Microseconds => 1_000,
        EpochUnit::Spreadsheet => {
            // Spreadsheets disagree about the days before March 1900.
            let days = text.parse::<f64>().ok().filter(|days| *days >= 61.0)?;
            let millis = ((days - 25_569.0) * 86_400_000.0).round();
            return since_epoch(&millis.to_string(), EpochUnit::Milliseconds);
        }
    };
    let billionths = sql::numeric::parse(text, sql::numeric::Digits::Exact).ok()?;
    let nanos = billionths.checked_mul(nanos_per_unit)? / 1_000_000_000;
    let seconds = i64::try_from(nanos.div_euclid(1_000_000_000)).ok()?;
    let at = DateTime::from_timestamp(seconds, nanos.rem_euclid(1_000_000_000) as u32)?;
    let at = Some(at).filter(|at| (1..=9999).contains(&at.year()))?;
    Some(at.to_rfc3339_opts(SecondsFormat::AutoSi, true))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn date(text: &str, order: Option<DateOrder>) -> Result<String, CellError> {
        Moment::of(text)?.date(order, Some(1950))
    }

    #[test]
    fn dates_with_one_meaning() {
        for text in [
            "2024-1-31",
            "20240131",
            "2024/01/31",
            "31 Jan 2024",
            "Wednesday, January 31st, 2024",
            "31-JAN-24",
            "Jan. 31, 2024 12:00 AM",
            "2024-01-31T00:00:00.000Z",
        ] {
            assert!(!Moment::of(text).expect(text).needs_order(), "{text}");
            assert_eq!(date(text, None), Ok("2024-01-31".into()), "{text}");
        }
    }

    #[test]
    fn the_order_and_the_first_year_decide() {
        assert_eq!(date("03/04/2024", Some(DateOrder::Dmy)), Ok("2024-04-03".into()));
        assert_eq!(date("03/04/49", Some(DateOrder::Mdy)), Ok("2049-03-04".into()));
        assert_eq!(date("50.04.03", Some(DateOrder::Ymd)), Ok("1950-04-03".into()));
    }

    #[test]
    fn other_texts_are_refused() {
        for (text, expected) in [
            ("45321", "--epoch"),
            ("2024-01-31 10:00", "time of day"),
            ("2024-01-31 00:00+01:00", "time of day"),
            ("15 marraskuuta 2024", "name of a month"),
            ("30 Feb 2024", "no such day"),
            ("", "like 2024-01-31"),
        ] {
            let message = date(text, None).expect_err(text).to_string();
            assert!(message.contains(expected), "{text}: {message}");
        }
    }

    #[test]
    fn times() {
        for (text, expected) in [
            ("10:00", "10:00:00.0"),
            ("3:15\u{202f}pm", "15:15:00.0"),
            ("12:00:01 PM GMT", "12:00:01.0Z"),
            ("12:30 a.m.", "00:30:00.0"),
            ("10:00:00,5+0530", "10:00:00.5+05:30"),
            ("10:00:00.123456000 UTC", "10:00:00.123456Z"),
        ] {
            assert_eq!(time(text, false), Ok(expected.into()), "{text}");
        }
        assert!(time("13:00 PM", false).is_err());
        assert_eq!(time("10:00:00.123456789-02", true), Ok("10:00:00.123456-02".into()));
        let before = since_epoch("-1.5", EpochUnit::Seconds);
        assert_eq!(before.as_deref(), Some("1969-12-31T23:59:58.500Z"));
    }
}

//! Converts common date and time formats to SQL notation.

use super::cell_error::CellError;
use crate::options::DateOrder;

const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

/// Converts a date to the form `2024-01-31`. If the text includes a time of day, the time must be
/// midnight.
///
/// # Errors
/// The text is not a date, or is ambiguous.
pub fn date(text: &str, order: Option<DateOrder>) -> Result<String, CellError> {
    let (date, time) = halves(text);
    if !time.trim_end_matches(['Z', 'z']).bytes().all(|byte| matches!(byte, b'0' | b':' | b'.')) {
        return Err(CellError::new("it has a time of day"));
    }
    day(date, order)
}

/// Converts a timestamp to SQL notation, for example `2024-01-31T10:00:00.5+01:00`. A string
/// without a time of day becomes a date.
///
/// # Errors
/// The date is invalid or ambiguous, or the time has sub-microsecond digits and `truncate` is not
/// set.
pub fn timestamp(
    text: &str,
    order: Option<DateOrder>,
    truncate: bool,
) -> Result<String, CellError> {
    let (date, time) = halves(text);
    let date = day(date, order)?;
    if time.is_empty() {
        return Ok(date);
    }
    let (clock, zone) =
        time.split_at(time.find(['+', '-', 'Z', 'z', ' ', 'U']).unwrap_or(time.len()));
    let (seconds, fraction) = clock.split_once('.').unwrap_or((clock, "0"));
    let (micros, below) = fraction.split_at_checked(6).unwrap_or((fraction, ""));
    if !truncate && below.bytes().any(|byte| byte != b'0') {
        let hint = "remove them with --truncate";
        return Err(CellError::new("it has digits below a microsecond").with_hint(hint));
    }
    let zone = zone.trim();
    let has_colon = zone.len() != 5 || !zone.as_bytes()[1..].iter().all(u8::is_ascii_digit);
    let zone = if has_colon { zone.to_owned() } else { format!("{}:{}", &zone[..3], &zone[3..]) };
    Ok(format!("{date}T{seconds}.{micros}{zone}"))
}

/// Splits `text` into the date and the time of day.
fn halves(text: &str) -> (&str, &str) {
    let colon = text.find(':').unwrap_or(0);
    match text[..colon].rfind(['T', 't', ' ']) {
        Some(at) => (text[..at].trim_end(), &text[at + 1..]),
        None => (text, ""),
    }
}

fn day(text: &str, order: Option<DateOrder>) -> Result<String, CellError> {
    let is_number = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    let parts: Vec<&str> =
        text.split(['-', '/', '.', ' ', ',']).filter(|part| !part.is_empty()).collect();
    let (year, month, day) = match parts[..] {
        [all] if all.len() == 8 && is_number(all) => (&all[..4], &all[4..6], &all[6..]),
        [year, month, day] if year.len() == 4 && is_number(year) => (year, month, day),
        [day, month, year] if year.len() == 4 && is_number(year) => {
            let (month, day) = month_and_day(day, month, order)?;
            (year, month, day)
        }
        [_, _, year] if year.len() == 2 => {
            return Err(CellError::new("write the year with four digits"));
        }
        _ => return Err(CellError::new("expected a date like 2024-01-31")),
    };
    let name = month.get(..3).map(str::to_lowercase);
    let named = MONTHS.iter().position(|month| Some(*month) == name.as_deref());
    let month = named.map_or(month.to_owned(), |index| (index + 1).to_string());
    Ok(format!("{year}-{month:0>2}-{day:0>2}"))
}

/// Determines which part is the month, in a date that ends with the year.
fn month_and_day<'t>(
    first: &'t str,
    second: &'t str,
    order: Option<DateOrder>,
) -> Result<(&'t str, &'t str), CellError> {
    let may_be_month = |part: &str| part.parse().is_ok_and(|number: u8| number <= 12);
    match order {
        _ if first.starts_with(char::is_alphabetic) => Ok((first, second)),
        _ if second.starts_with(char::is_alphabetic) => Ok((second, first)),
        Some(DateOrder::Dmy) => Ok((second, first)),
        Some(DateOrder::Mdy) => Ok((first, second)),
        None if !may_be_month(first) || first == second => Ok((second, first)),
        None if !may_be_month(second) => Ok((first, second)),
        None => {
            let hint = "choose their order with --date-format dmy or --date-format mdy";
            Err(CellError::new("day and month are ambiguous").with_hint(hint))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_with_one_meaning() {
        for text in [
            "2024-01-31",
            "2024-1-31",
            "20240131",
            "2024/01/31",
            "31.1.2024",
            "1/31/2024",
            "31 Jan 2024",
            "January 31, 2024",
            "31-JAN-2024",
            "2024-01-31 00:00:00",
            "2024-01-31T00:00:00.000Z",
        ] {
            assert_eq!(date(text, None), Ok("2024-01-31".into()), "{text}");
        }
        assert_eq!(date("03/04/2024", Some(DateOrder::Dmy)), Ok("2024-04-03".into()));
        assert_eq!(date("03/04/2024", Some(DateOrder::Mdy)), Ok("2024-03-04".into()));
        assert_eq!(date("04/04/2024", None), Ok("2024-04-04".into()));
    }

    #[test]
    fn dates_without_or_with_two() {
        for (text, expected) in [
            ("03/04/2024", "--date-format"),
            ("31/01/24", "four digits"),
            ("45321", "like 2024-01-31"),
            ("2024-01-31 10:00", "time of day"),
            ("", "like 2024-01-31"),
        ] {
            let message = date(text, None).expect_err(text).to_string();
            assert!(message.contains(expected), "{text}: {message}");
        }
    }

    #[test]
    fn timestamps() {
        for (text, expected) in [
            ("2024-03-01", "2024-03-01"),
            ("2024-03-01 10:00", "2024-03-01T10:00.0"),
            ("2024-03-01T10:00:00.5Z", "2024-03-01T10:00:00.5Z"),
            ("2024-03-01T10:00:00+0530", "2024-03-01T10:00:00.0+05:30"),
            ("2024-03-01 10:00:00.123456000 UTC", "2024-03-01T10:00:00.123456UTC"),
            ("31/12/2024 10:00:00-02", "2024-12-31T10:00:00.0-02"),
        ] {
            assert_eq!(timestamp(text, None, false), Ok(expected.into()), "{text}");
        }
        let exact = "2024-03-01 10:00:00.123456789+00:00";
        assert!(timestamp(exact, None, false).expect_err(exact).to_string().contains("--truncate"));
        assert_eq!(timestamp(exact, None, true), Ok("2024-03-01T10:00:00.123456+00:00".into()));
    }
}

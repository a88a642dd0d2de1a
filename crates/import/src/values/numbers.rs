//! Converts common number formats to SQL notation.

use super::cell_error::CellError;
use std::ops::ControlFlow;

/// Converts a whole number to decimal digits.
///
/// # Errors
/// The text is not a whole number, or is ambiguous.
pub fn integer(text: &str, decimal: Option<char>) -> Result<String, CellError> {
    let plain = match plain(text, decimal) {
        // In a string such as `1,234`, the comma could be a decimal separator. Whole numbers have
        // no decimals, so treat it as a thousands separator.
        Err(_) if decimal.is_none() && is_grouped(text, ',') => text.replace(',', ""),
        plain => plain?,
    };
    let (sign, digits) = plain.split_at(usize::from(plain.starts_with(['-', '+'])));
    let (mantissa, exponent) = digits.split_once(['e', 'E']).unwrap_or((digits, "0"));
    let (whole, decimals) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let all = format!("{whole}{decimals}");
    let point = exponent
        .parse::<i64>()
        .ok()
        .and_then(|by| i64::try_from(whole.len()).ok()?.checked_add(by));
    let is_number = !whole.is_empty() && all.bytes().all(|byte| byte.is_ascii_digit());
    let Some(point) = point.and_then(|point| usize::try_from(point).ok()).filter(|_| is_number)
    else {
        return Err(CellError::new("expected a whole number"));
    };
    if decimal.is_none() && !digits.contains(['e', 'E']) && is_ambiguous(whole, decimals) {
        return Err(
            CellError::new("the point can separate decimals or thousands").with_hint(DECIMAL)
        );
    }
    match all.split_at_checked(point) {
        None => {
            let hint = "spreadsheets shorten long numbers; format the column as text and save it \
                        again";
            Err(CellError::new("the last digits are missing").with_hint(hint))
        }
        Some((_, rest)) if rest.bytes().any(|byte| byte != b'0') => {
            Err(CellError::new("expected a whole number"))
        }
        Some((number, _)) => Ok(format!("{sign}{number}")),
    }
}

/// The hint for a number whose separators are ambiguous.
pub const DECIMAL: &str = "choose the decimal separator with --decimal . or --decimal ,";

/// Removes thousands separators, and normalises the decimal separator to a point.
///
/// # Errors
/// A separator is ambiguous.
pub fn plain(text: &str, decimal: Option<char>) -> Result<String, CellError> {
    let (point, group) = if decimal == Some(',') { (',', '.') } else { ('.', ',') };
    if !text.contains([',', ' ', '\u{a0}', '\u{202f}']) && decimal != Some(',') {
        return Ok(text.to_owned());
    }
    let (whole, decimals) = match text.rsplit_once(point) {
        Some((whole, decimals)) => (whole, Some(decimals)),
        None => (text, None),
    };
    let groups = [group, ' ', '\u{a0}', '\u{202f}'];
    let used = groups.into_iter().find(|group| whole.contains(*group));
    if decimal.is_none() && text.contains(',') {
        // `1,234` can mean 1234 or 1.234. A decimal point or a second comma resolves this.
        let is_clear = decimals.is_some() || whole.matches(',').count() > 1;
        if !is_clear || !is_grouped(whole, ',') {
            return Err(
                CellError::new("the comma can separate decimals or thousands").with_hint(DECIMAL)
            );
        }
    }
    if let Some(used) = used
        && !is_grouped(whole, used)
    {
        return Err(
            CellError::new(format!("`{used}` does not separate thousands here")).with_hint(DECIMAL)
        );
    }
    let whole = used.map_or(whole.to_owned(), |used| whole.replace(used, ""));
    Ok(decimals.map_or(whole.clone(), |decimals| format!("{whole}.{decimals}")))
}

/// What a cell reveals about the decimal separator of its column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notation {
    /// The cell is a number only with a decimal point, as `12.5` and `1,234,567` are.
    Point,
    /// The cell is a number only with a decimal comma, as `12,5` and `1.234.567` are.
    Comma,
    /// The cell is a different number with each, as `1.250` and `1,250` are.
    Either,
}

/// Returns `None` if the text has no point or comma, or is not a number.
pub fn notation(text: &str) -> Option<Notation> {
    if !text.contains(['.', ',']) {
        return None;
    }
    let fits = |decimal| plain(text, Some(decimal)).is_ok_and(|text| text.parse::<f64>().is_ok());
    match (fits('.'), fits(',')) {
        (true, true) => Some(Notation::Either),
        (true, false) => Some(Notation::Point),
        (false, true) => Some(Notation::Comma),
        (false, false) => None,
    }
}

/// Whether the digits are in groups of three. The first group may be shorter.
fn is_grouped(text: &str, separator: char) -> bool {
    let digits = text.trim_start_matches(['-', '+']);
    // No notation writes 125 as `0,125`.
    if digits.rsplit_once(separator).is_some_and(|(rest, _)| rest.bytes().all(|byte| byte == b'0'))
    {
        return false;
    }
    let groups = digits.split(separator).enumerate().try_fold((), |(), (index, group)| {
        let is_long = if index == 0 { (1..=3).contains(&group.len()) } else { group.len() == 3 };
        if is_long && group.bytes().all(|byte| byte.is_ascii_digit()) {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    });
    groups.is_continue()
}

/// Whether a number such as `1.000` can mean either one or a thousand.
fn is_ambiguous(whole: &str, decimals: &str) -> bool {
    decimals == "000" && whole.len() <= 3 && !whole.starts_with('0')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_numbers() {
        let table = [
            ("-12", None, "-12"),
            ("3.0", None, "3"),
            ("-3.", None, "-3"),
            ("1234567.000", None, "1234567"),
            ("1,234", None, "1234"),
            ("1.25e2", None, "125"),
            ("1.000", Some('.'), "1"),
            ("1.000", Some(','), "1000"),
            ("1.234,0", Some(','), "1234"),
            ("1\u{a0}234", None, "1234"),
        ];
        for (text, decimal, expected) in table {
            assert_eq!(integer(text, decimal), Ok(expected.into()), "{text}");
        }
        for text in
            ["", "-", "x", "3.5", "1.000", "1.23457E+15", "1e99999999999999999999", "0x10", "12,34"]
        {
            assert!(integer(text, None).is_err(), "{text}");
        }
    }

    #[test]
    fn numbers_with_decimals() {
        let table = [
            ("1.5", None, "1.5"),
            ("-inf", None, "-inf"),
            ("1,234.5", None, "1234.5"),
            ("1,234,567", None, "1234567"),
            ("12,5", Some(','), "12.5"),
            ("1.234,5", Some(','), "1234.5"),
            ("1.234", Some(','), "1234"),
            ("1 234,5", Some(','), "1234.5"),
        ];
        for (text, decimal, expected) in table {
            assert_eq!(plain(text, decimal), Ok(expected.into()), "{text}");
        }
        for (text, decimal) in
            [("12,5", None), ("1,234", None), ("12.5", Some(',')), ("1,2345.6", None)]
        {
            assert!(
                plain(text, decimal).expect_err(text).to_string().contains("--decimal"),
                "{text}"
            );
        }
    }
}

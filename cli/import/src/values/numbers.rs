//! Converts common number formats to SQL notation.

use super::error::CellError;
use super::guess::FLOAT_DIGITS;
use sql::Value;
use sql::json::{Json, Numbers};

/// The signs that can stand before or after a number. They do not change its value.
const UNITS: &[&str] = &[
    "%", "$", "€", "£", "¥", "₹", "₩", "₽", "₺", "₪", "₫", "฿", "¢", "US$", "R$", "kr", "kr.",
    "zł", "Kč", "CHF", "EUR", "USD", "GBP",
];

/// The characters that separate thousands in every notation.
const SPACES: [char; 6] = [' ', '\u{a0}', '\u{202f}', '\u{2009}', '\'', '’'];

/// The hint for a number whose separators are ambiguous.
pub const DECIMAL: &str = "choose the decimal separator with --decimal . or --decimal ,";

/// A number, cut into its parts.
#[derive(Clone, Copy, Debug)]
pub struct Number<'t> {
    is_negative: bool,
    /// The digits with their separators.
    digits: &'t str,
    /// A currency or percent sign.
    pub unit: Option<&'static str>,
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

impl<'t> Number<'t> {
    /// Cuts off a sign, or the parentheses of accountants, and a unit.
    pub fn of(text: &'t str) -> Number<'t> {
        let enclosed = text.strip_prefix('(').and_then(|text| text.strip_suffix(')'));
        let mut number = Number {
            is_negative: enclosed.is_some(),
            digits: enclosed.unwrap_or(text),
            unit: None,
        };
        let is_signed = enclosed.is_some() || number.take_sign();
        let is_digit = |letter: char| letter.is_ascii_digit();
        if !(number.digits.starts_with(is_digit) && number.digits.ends_with(is_digit)) {
            number.take_unit();
        }
        if !is_signed {
            number.take_sign();
        }
        number
    }

    fn take_sign(&mut self) -> bool {
        let Some(rest) = self.digits.strip_prefix(['-', '\u{2212}', '+']) else { return false };
        self.is_negative = !self.digits.starts_with('+');
        self.digits = rest;
        true
    }

    fn take_unit(&mut self) {
        let digits = self.digits;
        let rest = |unit: &str| digits.strip_prefix(unit).or_else(|| digits.strip_suffix(unit));
        let found = UNITS.iter().filter_map(|unit| Some((*unit, rest(unit)?)));
        if let Some((unit, rest)) = found.max_by_key(|(unit, _)| unit.len()) {
            self.unit = Some(unit);
            self.digits = rest.trim();
        }
    }

    /// Returns `None` if the text has no point or comma, or is not a number.
    pub fn notation(self) -> Option<Notation> {
        if !self.digits.contains(['.', ',']) {
            return None;
        }
        match (self.plain('.').is_some(), self.plain(',').is_some()) {
            (true, true) => Some(Notation::Either),
            (true, false) => Some(Notation::Point),
            (false, true) => Some(Notation::Comma),
            (false, false) => None,
        }
    }

    /// Spells the number for SQL, if it is one with this decimal separator.
    pub fn plain(self, decimal: char) -> Option<String> {
        let (mantissa, exponent) =
            self.digits.split_at(self.digits.find(['e', 'E']).unwrap_or(self.digits.len()));
        let (whole, decimals) = mantissa.split_once(decimal).unwrap_or((mantissa, ""));
        let group = if decimal == ',' { '.' } else { ',' };
        let whole = match whole.chars().find(|letter| *letter == group || SPACES.contains(letter)) {
            Some(used) if is_grouped(whole, used) => whole.replace(used, ""),
            _ => whole.to_owned(),
        };
        let exponent = exponent.replace('\u{2212}', "-");
        let is_number = is_digits(&whole)
            && is_digits(decimals)
            && !(whole.is_empty() && decimals.is_empty())
            && exponent.get(1..).is_none_or(|power| power.parse::<i32>().is_ok());
        let sign = if self.is_negative { "-" } else { "" };
        let point = if decimals.is_empty() { "" } else { "." };
        is_number.then(|| format!("{sign}{whole:0>1}{point}{decimals}{exponent}"))
    }

    pub fn has_comma(self) -> bool {
        self.digits.contains(',')
    }
}

/// Whether a number in SQL notation, such as `1.250`, could also have a point between thousands.
pub fn may_group(text: &str) -> bool {
    text.split_once('.').is_some_and(|(whole, decimals)| whole.len() <= 4 && decimals.len() == 3)
}

/// Converts a [plain](Number::plain) number to the digits of a whole number.
///
/// # Errors
/// The number is not whole, or has lost digits.
pub fn integer(plain: &str) -> Result<String, CellError> {
    let (sign, digits) = plain.split_at(usize::from(plain.starts_with('-')));
    let (mantissa, exponent) = digits.split_once(['e', 'E']).unwrap_or((digits, "0"));
    let (whole, decimals) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let all = format!("{whole}{decimals}");
    let not_whole = || CellError::new("expected a whole number");
    let point = exponent.parse().ok().and_then(|by| whole.len().checked_add_signed(by));
    match all.split_at_checked(point.ok_or_else(not_whole)?) {
        None => {
            let hint = "spreadsheets shorten long numbers; format the column as text and save it \
                        again";
            Err(CellError::new("the last digits are missing").with_hint(hint))
        }
        Some((_, rest)) if rest.bytes().any(|byte| byte != b'0') => Err(not_whole()),
        Some((number, _)) => Ok(format!("{sign}{number:0>1}")),
    }
}

/// Rounds the shortest text of a float to the fifteen digits that a spreadsheet shows.
pub fn without_float_noise(text: &str) -> Option<String> {
    let float: f64 = text.parse().ok().filter(|float: &f64| float.to_string() == text)?;
    Some(format!("{float:.14e}").parse::<f64>().ok()?.to_string())
}

pub fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether the digits are in groups of three, after a first one that may be shorter. In India, the
/// groups in the middle have two digits.
fn is_grouped(text: &str, separator: char) -> bool {
    let groups: Vec<&str> = text.split(separator).collect();
    let [first, middle @ .., last] = &groups[..] else { return false };
    let has_middle = |digits: usize| middle.iter().all(|group| group.len() == digits);
    // No notation writes 125 as `0,125`.
    (1..=3).contains(&first.len())
        && !first.starts_with('0')
        && (has_middle(3) || separator == ',' && first.len() < 3 && has_middle(2))
        && last.len() == 3
}

/// The digits of a number without its exponent, and without the zeros at both ends.
pub fn significant(text: &str) -> String {
    let mantissa = text.chars().take_while(|sign| !matches!(sign, 'e' | 'E'));
    mantissa.filter(char::is_ascii_digit).collect::<String>().trim_matches('0').to_owned()
}

/// Whether a float has made another whole number of a text, or 0 of a tiny one. A fraction just
/// becomes the nearest float.
pub fn is_lost_in(value: &Value, text: &str) -> bool {
    let (float, digits) = match *value {
        Value::Float64(float) => (float, f64::MANTISSA_DIGITS),
        Value::Float32(float) => (float.into(), f32::MANTISSA_DIGITS),
        _ => return false,
    };
    if float == 0.0 {
        return !significant(text).is_empty();
    }
    let unsigned = text.trim().trim_start_matches(['-', '+']);
    float.abs() >= (1_u64 << digits) as f64
        && integer(unsigned).is_ok_and(|whole| {
            is_digits(&whole)
                && significant(&whole) != significant(&format!("{float:.0}"))
                && significant(&whole) != significant(&value.to_string())
        })
}

/// What a FLOAT64 keeps of a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kept {
    /// The float is shown with the same digits.
    Digits,
    /// The number is a float with more digits than it needs, as C prints 0.10000000000000001.
    Float,
    /// The number has digits that the float lacks.
    Part,
}

impl Kept {
    /// Examines a number in SQL notation.
    pub fn of(plain: &str) -> Kept {
        let (digits, float) = (significant(plain), plain.parse().unwrap_or(f64::NAN));
        if digits.is_empty()
            || float.is_normal() && digits.len() <= FLOAT_DIGITS.0
            || digits == significant(&format!("{float:e}"))
        {
            Kept::Digits
        } else if plain.contains('.')
            && digits.len() <= FLOAT_DIGITS.1
            && digits == significant(&format!("{float:.*e}", digits.len() - 1))
        {
            Kept::Float
        } else {
            Kept::Part
        }
    }
}

/// Respells a document whose floats have up to 17 digits, as C prints them. Returns `None` if the
/// document is invalid, or if one of its numbers has more digits than a float.
pub fn with_shortest_floats(document: &str) -> Option<String> {
    fn has_only_floats(json: &Json) -> bool {
        match json {
            Json::Number(text) => {
                Kept::of(text) == Kept::Float || Json::parse(text, Numbers::Exact).is_ok()
            }
            Json::Array(elements) => elements.iter().all(has_only_floats),
            Json::Object(members) => members.values().all(has_only_floats),
            Json::Null | Json::Bool(_) | Json::String(_) => true,
        }
    }
    Json::parse(document, Numbers::AsWritten).ok().filter(has_only_floats)?;
    Json::parse(document, Numbers::Rounded).ok().map(|json| json.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_spelled_for_sql() {
        let table = [
            ("1.5", '.', "1.5"),
            ("1,234.5", '.', "1234.5"),
            ("12,34,567", '.', "1234567"),
            ("1'234.50", '.', "1234.50"),
            ("1.234,5", ',', "1234.5"),
            ("1\u{a0}234,5 €", ',', "1234.5"),
            (",5", ',', "0.5"),
            ("-$1,200", '.', "-1200"),
            ("R$ -3,5", ',', "-3.5"),
            ("($7.25)", '.', "-7.25"),
            ("\u{2212}12.5 %", '.', "-12.5"),
            ("1,5E+3", ',', "1.5E+3"),
        ];
        for (text, decimal, expected) in table {
            assert_eq!(Number::of(text).plain(decimal).as_deref(), Some(expected), "{text}");
        }
        for text in
            ["", "-", "$", "x", "12,5", "1,2345.6", "0,125", "--1", "(-1)", "1e", "$1%", "1 2"]
        {
            assert_eq!(Number::of(text).plain('.'), None, "{text}");
        }
    }

    #[test]
    fn whole_numbers() {
        for (text, expected) in [("-12", "-12"), ("3.0", "3"), ("1.25e2", "125"), ("0e-1", "0")] {
            assert_eq!(integer(text), Ok(expected.into()), "{text}");
        }
        for text in ["3.5", "1.23457E+15", "1e-3"] {
            assert!(integer(text).is_err(), "{text}");
        }
    }
}

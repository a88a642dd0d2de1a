//! Formats the digits of a number, without its sign, for `FORMAT`.

use crate::Datum;
use tables::numeric::{ONE, SCALE};

/// The number of decimal places after which every digit of a FLOAT64 is zero.
pub(super) const EXACT: usize = 1_100;

/// The absolute value of a FLOAT64, FLOAT32 or NUMERIC.
#[derive(Clone, Copy)]
pub(super) enum Magnitude {
    Float(f64),
    /// In units of 10⁻⁹.
    Numeric(u128),
}

impl Magnitude {
    /// Returns the absolute value, and whether the number is negative. Returns `None` if the value
    /// has another type.
    pub(super) fn of(value: &Datum) -> Option<(Magnitude, bool)> {
        let float = match *value {
            Datum::Float64(float) => float,
            Datum::Float32(float) => float.into(),
            Datum::Numeric(units) => {
                return Some((Magnitude::Numeric(units.unsigned_abs()), units < 0));
            }
            _ => return None,
        };
        Some((Magnitude::Float(float.abs()), float.is_sign_negative() && !float.is_nan()))
    }

    /// Formats the number with `places` digits after the decimal point.
    pub(super) fn fixed(self, places: usize) -> String {
        match self {
            Magnitude::Float(float) => {
                let shown = places.min(EXACT);
                format!("{float:.shown$}") + &"0".repeat(places - shown)
            }
            Magnitude::Numeric(units) => {
                let shown = places.min(SCALE as usize);
                let step = ONE.unsigned_abs() / 10_u128.pow(shown as u32);
                let rounded = (units + step / 2) / step;
                let width = shown + 1;
                let digits = format!("{rounded:0>width$}");
                let (whole, fraction) = digits.split_at(digits.len() - shown);
                let point = if places > 0 { "." } else { "" };
                format!("{whole}{point}{fraction}") + &"0".repeat(places - shown)
            }
        }
    }

    /// Returns the mantissa and the exponent for scientific notation. The mantissa has one digit
    /// before the point, and `places` digits after it.
    pub(super) fn scientific(self, places: usize) -> (String, i32) {
        match self {
            Magnitude::Float(float) => {
                let shown = places.min(EXACT);
                let text = format!("{float:.shown$e}");
                let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
                let zeros = "0".repeat(places - shown);
                (format!("{digits}{zeros}"), exponent.parse().unwrap_or_default())
            }
            Magnitude::Numeric(0) => (Magnitude::Numeric(0).fixed(places), 0),
            Magnitude::Numeric(units) => {
                let length = units.to_string().len();
                let left_out = length.saturating_sub(places + 1);
                let step = 10_u128.pow(left_out as u32);
                let mut digits = ((units + step / 2) / step).to_string();
                // Rounding can add a digit: 9.9 becomes 10.
                let carry = digits.len() + left_out - length;
                digits.push_str(&"0".repeat((places + 1).saturating_sub(digits.len())));
                let point = if places > 0 { "." } else { "" };
                let exponent = (length + carry) as i32 - 1 - SCALE as i32;
                (format!("{}{point}{}", &digits[..1], &digits[1..places + 1]), exponent)
            }
        }
    }
}

/// Puts a separator between groups of digits before the point.
pub(super) fn grouped(digits: &str, size: usize, separator: char) -> String {
    let whole = digits.find('.').unwrap_or(digits.len());
    let mut text = String::with_capacity(digits.len() * 2);
    for (index, digit) in digits.char_indices() {
        if index > 0 && index < whole && (whole - index).is_multiple_of(size) {
            text.push(separator);
        }
        text.push(digit);
    }
    text
}

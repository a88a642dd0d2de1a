//! NUMERIC: decimal numbers with 9 digits after the point.
//!
//! A value is stored as an integer count of 10⁻⁹ units, with at most 38 digits. Results are rounded
//! half away from zero. `None` means that a result is out of range, or that the divisor is zero.

use crate::Error;
use crate::error::ErrorKind;

/// The number of digits after the decimal point.
pub const SCALE: i64 = 9;
/// The number 1, in units of 10⁻⁹.
pub const ONE: i128 = 1_000_000_000;
/// The largest NUMERIC, in units of 10⁻⁹.
pub const MAX: i128 = 10_i128.pow(38) - 1;

/// The number of digits that the parser accepts after the decimal point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Digits {
    /// At most nine digits, not counting trailing zeros.
    Exact,
    /// Any number of digits. The value is rounded to nine digits after the point.
    Rounded,
}

/// The error for a result that is out of range.
pub fn overflow() -> Error {
    Error::new(ErrorKind::OutOfRange, "NUMERIC overflow")
}

fn in_range(units: i128) -> Option<i128> {
    (-MAX..=MAX).contains(&units).then_some(units)
}

fn signed(magnitude: u128, is_negative: bool) -> Option<i128> {
    let units = i128::try_from(magnitude).ok().and_then(in_range)?;
    Some(if is_negative { -units } else { units })
}

/// Converts an integer to units of 10⁻⁹.
pub fn from_int(int: i64) -> i128 {
    i128::from(int) * ONE
}

/// Rounds to an integer.
pub fn to_int(units: i128) -> Option<i64> {
    i64::try_from(round(units, 0)? / ONE).ok()
}

/// Converts a float to units of 10⁻⁹, with rounding. Returns `None` if the float is out of range,
/// NaN or infinite.
pub fn from_float(float: f64) -> Option<i128> {
    if !float.is_finite() || float.abs() > 1e29 {
        return None;
    }
    // The float is mantissa · 2^exponent.
    let bits = float.to_bits();
    let field = (bits >> 52) & 0x7ff;
    let fraction = u128::from(bits & ((1 << 52) - 1));
    let (mantissa, exponent) = match field {
        0 => (fraction, -1_074),
        field => (fraction | 1 << 52, field as i32 - 1_075),
    };
    let units = mantissa * ONE.unsigned_abs(); // less than 2^83
    let magnitude = match exponent {
        0.. => units << exponent, // at most 10^38
        -127..=-1 => (units >> -exponent) + ((units >> (-exponent - 1)) & 1),
        _ => 0,
    };
    signed(magnitude, float < 0.0)
}

/// Converts to the nearest float.
pub fn to_float(units: i128) -> f64 {
    // Up to 2^53, both operands are exact as floats, so only the division rounds.
    if units.unsigned_abs() <= 1 << 53 {
        return units as f64 / ONE as f64;
    }
    text(units).parse().expect("a decimal number reads as a float")
}

/// `a + b`
pub fn add(a: i128, b: i128) -> Option<i128> {
    a.checked_add(b).and_then(in_range)
}

/// `a - b`
pub fn subtract(a: i128, b: i128) -> Option<i128> {
    a.checked_sub(b).and_then(in_range)
}

/// `a * b`, rounded.
pub fn multiply(a: i128, b: i128) -> Option<i128> {
    let magnitude = match product(a.unsigned_abs(), b.unsigned_abs()) {
        (0, low) if low >> 96 == 0 => in_whole_units(low),
        _ => scaled(a.unsigned_abs(), b.unsigned_abs(), ONE.unsigned_abs())?,
    };
    signed(magnitude, (a < 0) != (b < 0))
}

/// `units / ONE`, rounded, for fewer than 2^96 units. Two divisions of 64 bits by a constant are
/// several times as fast as one of 128 bits.
fn in_whole_units(units: u128) -> u128 {
    const DIVISOR: u64 = ONE as u64;
    let high = (units >> 32) as u64;
    let low = (high % DIVISOR) << 32 | u64::from(units as u32);
    (u128::from(high / DIVISOR) << 32) + u128::from((low + DIVISOR / 2) / DIVISOR)
}

/// `a / b`, rounded.
pub fn divide(a: i128, b: i128) -> Option<i128> {
    let magnitude = scaled(a.unsigned_abs(), ONE.unsigned_abs(), b.unsigned_abs())?;
    signed(magnitude, (a < 0) != (b < 0))
}

/// `DIV(a, b)`: the integer part of the quotient.
pub fn divide_whole(a: i128, b: i128) -> Option<i128> {
    a.checked_div(b)?.checked_mul(ONE).and_then(in_range)
}

/// `MOD(a, b)`, which has the same sign as `a`.
pub fn remainder(a: i128, b: i128) -> Option<i128> {
    a.checked_rem(b)
}

/// Rounds to `digits` digits after the point. A negative `digits` rounds to the left of the point,
/// so -2 rounds to hundreds.
pub fn round(units: i128, digits: i64) -> Option<i128> {
    let Some(step) = step(digits) else { return Some(truncate(units, digits)) };
    let rest = units % step;
    let rounds_up = rest.abs() >= step - rest.abs();
    in_range(units - rest + if rounds_up { units.signum() * step } else { 0 })
}

/// Like [`round`], but truncates instead of rounding.
pub fn truncate(units: i128, digits: i64) -> i128 {
    match step(digits) {
        Some(step) => units - units % step,
        None if digits >= SCALE => units,
        None => 0,
    }
}

/// The largest integer that is not greater than the number.
pub fn floor(units: i128) -> Option<i128> {
    in_range(units - units.rem_euclid(ONE))
}

/// The smallest integer that is not less than the number.
pub fn ceil(units: i128) -> Option<i128> {
    floor(-units).map(|units| -units)
}

/// Returns the distance, in units of 10⁻⁹, between two adjacent numbers with `digits` digits after
/// the point. Returns `None` if `digits` is so large that rounding changes nothing, or so small
/// that every number rounds to zero.
fn step(digits: i64) -> Option<i128> {
    // The largest number has 29 digits before the point.
    let is_between = (-29..SCALE).contains(&digits);
    is_between.then(|| 10_i128.pow((SCALE - digits) as u32))
}

/// `a * b / c`, rounded. `c` is at most [`MAX`].
fn scaled(a: u128, b: u128, c: u128) -> Option<u128> {
    let (high, low) = product(a, b);
    if high >= c {
        return None; // the quotient has more than 128 bits, or c is zero
    }
    let (quotient, rest) = if high == 0 { (low / c, low % c) } else { long_division(high, low, c) };
    quotient.checked_add(u128::from(rest >= c - rest))
}

/// Divides a 256-bit number by `c`, and returns the quotient and remainder. `high` must be less
/// than `c`.
fn long_division(high: u128, low: u128, c: u128) -> (u128, u128) {
    let mut quotient = 0_u128;
    let mut rest = high;
    for bit in (0..128).rev() {
        // This shift cannot overflow, because `rest` is less than `c`, and `c` has at most 127
        // bits.
        rest = rest << 1 | (low >> bit & 1);
        quotient <<= 1;
        if rest >= c {
            rest -= c;
            quotient |= 1;
        }
    }
    (quotient, rest)
}

/// The high and low 128 bits of a product.
fn product(a: u128, b: u128) -> (u128, u128) {
    const LOW: u128 = u64::MAX as u128;
    let a_high = a >> 64;
    let a_low = a & LOW;
    let b_high = b >> 64;
    let b_low = b & LOW;
    let (middle, carry) = (a_high * b_low).overflowing_add(a_low * b_high);
    let (low, low_carry) = (a_low * b_low).overflowing_add(middle << 64);
    let carries = (u128::from(carry) << 64) + u128::from(low_carry);
    (a_high * b_high + (middle >> 64) + carries, low)
}

/// Why a string cannot be parsed as a NUMERIC.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unreadable {
    /// It is not a decimal number.
    Syntax,
    /// It has too many digits after the decimal point.
    Digits,
    /// It has too many digits before the decimal point.
    Range,
}

impl Unreadable {
    /// Returns a hint about the limit that the input exceeds, or `None` if the input is not a
    /// number.
    pub fn hint(self) -> Option<&'static str> {
        match self {
            Unreadable::Syntax => None,
            Unreadable::Digits => Some("a NUMERIC has at most 9 digits after the decimal point"),
            Unreadable::Range => Some("a NUMERIC has at most 29 digits before the decimal point"),
        }
    }
}

/// Parses a decimal number such as `-12.5`, `.5` or `1e3`.
///
/// # Errors
/// The text is not a number, or does not fit.
pub fn parse(text: &str, digits: Digits) -> Result<i128, Unreadable> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (mantissa, exponent) = match unsigned.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, parse_exponent(exponent)?),
        None => (unsigned, 0),
    };
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let mut found: Vec<u8> = whole.bytes().chain(fraction.bytes()).collect();
    if found.is_empty() || !found.iter().all(u8::is_ascii_digit) {
        return Err(Unreadable::Syntax);
    }
    // The value, in units of 10⁻⁹, is the integer in `found` × 10^`power`.
    let mut power = exponent.saturating_add(SCALE).saturating_sub(fraction.len() as i64);
    while found.last() == Some(&b'0') {
        found.pop();
        power = power.saturating_add(1);
    }
    found.drain(..found.iter().take_while(|digit| **digit == b'0').count());
    if found.is_empty() {
        return Ok(0);
    }
    if power < 0 && digits == Digits::Exact {
        return Err(Unreadable::Digits);
    }
    let length = power.saturating_add(found.len() as i64);
    if length > 38 {
        return Err(Unreadable::Range);
    }
    let digit = |index: i64| {
        let index = usize::try_from(index).ok();
        index.and_then(|index| found.get(index)).map_or(0, |digit| i128::from(digit - b'0'))
    };
    let units = (0..length).fold(0, |units, index| units * 10 + digit(index));
    let units = units + i128::from(digit(length) >= 5);
    let units = in_range(units).ok_or(Unreadable::Range)?;
    Ok(if text.starts_with('-') { -units } else { units })
}

fn parse_exponent(text: &str) -> Result<i64, Unreadable> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    if digits.is_empty() || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return Err(Unreadable::Syntax);
    }
    let exponent = digits.parse().unwrap_or(i64::MAX / 2); // far out of range
    Ok(if text.starts_with('-') { -exponent } else { exponent })
}

/// Formats a NUMERIC without trailing zeros in the fraction.
pub fn text(units: i128) -> String {
    let sign = if units < 0 { "-" } else { "" };
    let whole = units.unsigned_abs() / ONE.unsigned_abs();
    let fraction = units.unsigned_abs() % ONE.unsigned_abs();
    if fraction == 0 {
        return format!("{sign}{whole}");
    }
    let fraction = format!("{fraction:09}");
    format!("{sign}{whole}.{}", fraction.trim_end_matches('0'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn exact(text: &str) -> i128 {
        parse(text, Digits::Exact).expect(text)
    }

    fn rounded(of: &str) -> String {
        parse(of, Digits::Rounded).map_or_else(|why| format!("{why:?}"), text)
    }

    #[test]
    fn reads_decimal_numbers() {
        for (written, printed) in [
            ("12.50", "12.5"),
            ("-0.000000001", "-0.000000001"),
            ("+.5", "0.5"),
            ("5.", "5"),
            ("1e3", "1000"),
            ("12.5E-2", "0.125"),
            ("-0", "0"),
            ("000123.4500000000000", "123.45"),
            ("0e999999999999999999999", "0"),
            ("99999999999999999999999999999.999999999", "99999999999999999999999999999.999999999"),
        ] {
            assert_eq!(text(exact(written)), printed, "{written}");
        }
        for (written, why) in [
            ("", Unreadable::Syntax),
            (".", Unreadable::Syntax),
            ("1.2.3", Unreadable::Syntax),
            ("1e", Unreadable::Syntax),
            ("NaN", Unreadable::Syntax),
            ("1 ", Unreadable::Syntax),
            ("--1", Unreadable::Syntax),
            ("0.0000000001", Unreadable::Digits),
            ("1e-99999999999999999999", Unreadable::Digits),
            ("100000000000000000000000000000", Unreadable::Range),
            ("1e99999999999999999999", Unreadable::Range),
        ] {
            assert_eq!(parse(written, Digits::Exact), Err(why), "{written}");
        }
        assert_eq!(rounded("0.0000000005"), "0.000000001");
        assert_eq!(rounded("-0.00000000049"), "0");
        assert_eq!(rounded("1e-99999"), "0");
        assert_eq!(rounded("99999999999999999999999999999.9999999995"), "Range");
    }

    #[test]
    fn rounds_half_away_from_zero() {
        assert_eq!(text(divide(exact("10"), exact("3")).unwrap()), "3.333333333");
        assert_eq!(text(divide(exact("-2"), exact("3")).unwrap()), "-0.666666667");
        assert_eq!(text(multiply(exact("0.000000001"), exact("0.5")).unwrap()), "0.000000001");
        assert_eq!(text(multiply(exact("-0.000000001"), exact("0.4")).unwrap()), "0");
        assert_eq!(to_int(exact("2.5")), Some(3));
        assert_eq!(to_int(exact("-2.5")), Some(-3));
        assert_eq!(to_int(exact("9223372036854775807.5")), None);
        let round = |number: &str, digits| round(exact(number), digits).map(text);
        assert_eq!(round("2.675", 2).as_deref(), Some("2.68"));
        assert_eq!(round("-1250", -2).as_deref(), Some("-1300"));
        assert_eq!(round("5", -400).as_deref(), Some("0"));
        assert_eq!(round("50000000000000000000000000000", -29), None);
        assert_eq!(text(truncate(exact("-1.99"), 1)), "-1.9");
        assert_eq!(floor(exact("-1.5")), Some(exact("-2")));
        assert_eq!(ceil(exact("-1.5")), Some(exact("-1")));
    }

    #[test]
    fn results_out_of_range_are_none() {
        assert_eq!(add(MAX, 1), None);
        assert_eq!(subtract(-MAX, 1), None);
        assert_eq!(multiply(MAX, exact("1.1")), None);
        assert_eq!(divide(MAX, 1), None);
        assert_eq!((divide(1, 0), divide_whole(1, 0), remainder(1, 0)), (None, None, None));
        assert_eq!(floor(-MAX), None);
        assert_eq!(text(divide_whole(exact("-7"), exact("2")).unwrap()), "-3");
        assert_eq!(text(remainder(exact("-7.5"), exact("2")).unwrap()), "-1.5");
    }

    #[test]
    fn converts_floats() {
        for (float, expected) in [
            (0.1, "0.1"),
            (-2.5, "-2.5"),
            (0.000_976_562_5, "0.000976563"), // 2^-10, halfway between two units
            (1e28, "9999999999999999583119736832"),
            (5e-324, "0"),
            (0.0, "0"),
        ] {
            assert_eq!(from_float(float).map(text).as_deref(), Some(expected), "{float}");
        }
        for float in [f64::NAN, f64::INFINITY, 1.1e29, -1e300] {
            assert_eq!(from_float(float), None, "{float}");
        }
    }

    fn units() -> impl Strategy<Value = i128> {
        prop_oneof![-MAX..=MAX, -10 * ONE..10 * ONE, any::<i64>().prop_map(i128::from)]
    }

    proptest! {
        #[test]
        fn text_reads_back(units in units()) {
            prop_assert_eq!(parse(&text(units), Digits::Exact), Ok(units));
        }

        /// Multiplication and division agree with integer arithmetic if the operands are small
        /// enough for it.
        #[test]
        fn small_numbers_agree_with_integers(a in any::<i64>(), b in any::<i64>(), cut in 0..64) {
            let a = i128::from(a);
            let b = i128::from(b >> cut);
            let half_away = |dividend: i128, divisor: i128| {
                let whole = dividend / divisor;
                let rest = dividend % divisor;
                let away = (rest.abs() >= divisor.abs() - rest.abs())
                    .then(|| dividend.signum() * divisor.signum());
                whole + away.unwrap_or(0)
            };
            prop_assert_eq!(multiply(a, b), Some(half_away(a * b, ONE)));
            if b != 0 {
                prop_assert_eq!(divide(a, b), Some(half_away(a * ONE, b)));
            }
        }

        #[test]
        fn a_product_divides_back(a in -1_000_000 * ONE..1_000_000 * ONE, b in 1i64..1_000_000) {
            let b = from_int(b);
            prop_assert_eq!(multiply(a, b).and_then(|product| divide(product, b)), Some(a));
        }

        #[test]
        fn floats_are_the_nearest(units in units()) {
            prop_assert_eq!(to_float(units), text(units).parse::<f64>().unwrap());
        }

        #[test]
        fn arbitrary_texts_never_panic(text in "[-+0-9.eE]{0,50}|.{0,20}") {
            let _ = parse(&text, Digits::Exact);
            let _ = parse(&text, Digits::Rounded);
        }
    }
}

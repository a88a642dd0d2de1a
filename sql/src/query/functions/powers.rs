//! Powers, roots and logarithms of NUMERIC values.
//!
//! A NUMERIC has up to 38 digits, but a FLOAT64 has only 15, so these functions compute with
//! 256-bit integers. In comments, a *long* number is such an integer in units of 10^-37, so it has
//! 37 digits after the decimal point. The first 35 digits of a result are exact. `POW` with a large
//! exponent has up to ten fewer exact digits.

use super::finite::no_result;
use super::forms::unchecked;
use datafusion::arrow::datatypes::i256;
use tables::Value;
use tables::internal::Result;
use tables::numeric::{MAX, ONE, SCALE};

/// The number of decimal places in a long number.
const LONG_SCALE: u32 = 37;
/// 1, as a long number.
const LONG_ONE: i256 = i256::from_i128(10_i128.pow(LONG_SCALE));
/// The natural logarithm of 10, as a long number.
const LN_10: i256 = i256::from_i128(23_025_850_929_940_456_840_179_914_546_843_642_076);
/// How many more decimal places a long number has than a NUMERIC.
const MORE: u32 = LONG_SCALE - SCALE as u32;

/// Evaluates a function of one NUMERIC argument.
///
/// # Errors
/// `OutOfRange` if the function has no result, or the result does not fit in a NUMERIC.
pub(super) fn unary(name: &str, of: &[Value], apply: fn(i128) -> Option<i128>) -> Result<Value> {
    let [Value::Numeric(units)] = of else { return Err(unchecked()) };
    apply(*units).map(Value::Numeric).ok_or_else(|| no_result(name, of))
}

/// As [`unary`], for two arguments.
pub(super) fn binary(
    name: &str,
    of: &[Value],
    apply: fn(i128, i128) -> Option<i128>,
) -> Result<Value> {
    let [Value::Numeric(a), Value::Numeric(b)] = of else { return Err(unchecked()) };
    apply(*a, *b).map(Value::Numeric).ok_or_else(|| no_result(name, of))
}

/// `EXP(x)`. From here to [`pow`], the arguments and results are in units of NUMERIC (10^-9).
pub(super) fn exp(x: i128) -> Option<i128> {
    exp_of_long(i256::from_i128(x) * ten_to(MORE))
}

/// `LN(x)`
pub(super) fn ln(x: i128) -> Option<i128> {
    rounded(long_ln(x)?, ten_to(MORE)).to_i128()
}

/// `LOG10(x)`
pub(super) fn log10(x: i128) -> Option<i128> {
    rounded(long_ln(x)? * i256::from_i128(ONE), LN_10).to_i128()
}

/// `LOG(x, base)`
pub(super) fn log(x: i128, base: i128) -> Option<i128> {
    let x = long_ln(x)?;
    let base = long_ln(base)?;
    if base == i256::ZERO { None } else { rounded(x * i256::from_i128(ONE), base).to_i128() }
}

/// `SQRT(x)`
pub(super) fn sqrt(x: i128) -> Option<i128> {
    if x == 0 { Some(0) } else { exp_of_long(long_ln(x)? / i256::from_i128(2)) }
}

/// `POW(x, y)`
pub(super) fn pow(x: i128, y: i128) -> Option<i128> {
    if y % ONE == 0 {
        return Decimal::new(x, SCALE).power(y / ONE)?.units();
    }
    if x == 0 && y > 0 {
        return Some(0);
    }
    // Drop one digit of the logarithm, or the product could overflow 256 bits.
    let ln = long_ln(x)? / i256::from_i128(10);
    exp_of_long(i256::from_i128(y) * ln / ten_to(SCALE as u32 - 1))
}

fn ten_to(exponent: u32) -> i256 {
    i256::from_i128(10).wrapping_pow(exponent)
}

/// Divides and rounds half away from zero.
fn rounded(dividend: i256, divisor: i256) -> i256 {
    let quotient = dividend / divisor;
    let rest = dividend % divisor;
    let rounds = rest.wrapping_abs() * i256::from_i128(2) >= divisor.wrapping_abs();
    let away = dividend.signum() * divisor.signum();
    if rounds { quotient + away } else { quotient }
}

/// Returns e^x in units of NUMERIC, where `x` is a long number.
fn exp_of_long(x: i256) -> Option<i128> {
    // e^x = 10^tens · e^rest, where `rest` is between 0 and ln 10.
    let mut tens = x / LN_10;
    let mut rest = x % LN_10;
    if rest.is_negative() {
        (tens, rest) = (tens - i256::ONE, rest + LN_10);
    }
    // Every NUMERIC is below 10^29. A result below 10^-10 rounds to 0, because it is less than half
    // of 10^-9, the smallest positive NUMERIC.
    match tens.to_i128()? {
        29.. => None,
        ..-10 => Some(0),
        tens => rounded(long_exp(rest), ten_to((i128::from(MORE) - tens) as u32)).to_i128(),
    }
}

/// Returns e^x as a long number by summing x^n / n!. `x` is a long number between 0 and ln 10.
fn long_exp(x: i256) -> i256 {
    let mut sum = LONG_ONE;
    let mut term = LONG_ONE;
    let mut n = i256::ONE;
    while term != i256::ZERO {
        term = term * x / (LONG_ONE * n);
        sum += term;
        n += i256::ONE;
    }
    sum
}

/// Returns the natural logarithm of a NUMERIC as a long number. Returns `None` if the NUMERIC is
/// not positive.
fn long_ln(units: i128) -> Option<i256> {
    // Split `units` into mantissa · 10^digits, with the mantissa between 1 and 10.
    let digits = units.checked_ilog10()?;
    let mantissa = i256::from_i128(units) * ten_to(LONG_SCALE - digits);
    // A FLOAT64 logarithm gives the first 15 digits. One step of Halley's method triples the number
    // of correct digits.
    let near = (units as f64 / 10_f64.powi(digits as i32)).ln();
    let near = i256::from_i128((near * 1e16) as i128) * ten_to(LONG_SCALE - 16);
    let exp = long_exp(near);
    let missing = (mantissa - exp) * i256::from_i128(2) * LONG_ONE / (mantissa + exp);
    Some(near + missing + LN_10 * i256::from_i128(i128::from(digits) - i128::from(SCALE)))
}

/// The number `digits / 10^scale`.
#[derive(Clone, Copy)]
struct Decimal {
    digits: i256,
    scale: i128,
}

impl Decimal {
    fn new(digits: i128, scale: i64) -> Decimal {
        Decimal { digits: i256::from_i128(digits), scale: scale.into() }
    }

    /// Multiplies, and keeps the first 38 digits of the product.
    fn times(self, other: Decimal) -> Decimal {
        let product = self.digits * other.digits;
        let excess = product.wrapping_abs().checked_ilog10().unwrap_or(0).saturating_sub(37);
        let scale = self.scale + other.scale - i128::from(excess);
        Decimal { digits: product / ten_to(excess), scale }
    }

    /// Raises the number to a power. Returns `None` if the number is 0, and the exponent is
    /// negative.
    fn power(self, exponent: i128) -> Option<Decimal> {
        let mut power = Decimal::new(1, 0);
        let mut square = self;
        let mut rest = exponent.unsigned_abs();
        while rest > 0 {
            if rest % 2 == 1 {
                power = power.times(square);
            }
            square = square.times(square);
            rest /= 2;
        }
        if exponent < 0 {
            let digits = ten_to(75).checked_div(power.digits)?;
            power = Decimal { digits, scale: 75 - power.scale };
        }
        Some(power)
    }

    /// Converts the number to units of NUMERIC.
    fn units(self) -> Option<i128> {
        let units = match self.scale - i128::from(SCALE) {
            _ if self.digits == i256::ZERO => i256::ZERO,
            ..-38 => return None,
            excess @ ..0 => self.digits.checked_mul(ten_to(excess.unsigned_abs() as u32))?,
            excess @ ..77 => rounded(self.digits, ten_to(excess as u32)),
            _ => i256::ZERO,
        };
        units.to_i128().filter(|units| (-MAX..=MAX).contains(units))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tables::numeric::{Digits, parse, text};

    fn units(of: &str) -> i128 {
        parse(of, Digits::Exact).expect(of)
    }

    fn shown(result: Option<i128>) -> String {
        result.map_or("none".into(), text)
    }

    #[test]
    fn all_digits_are_computed() {
        for (result, expected) in [
            (exp(units("1")), "2.718281828"),
            (exp(units("50.5")), "8548134287298057692257.916908922"),
            (exp(units("-21")), "0.000000001"),
            (exp(units("-22")), "0"),
            (exp(units("67")), "none"),
            (exp(-MAX), "0"),
            (exp(MAX), "none"),
            (ln(units("10")), "2.302585093"),
            (ln(units("0.000000001")), "-20.723265837"),
            (ln(0), "none"),
            (log10(units("1000")), "3"),
            (log10(units("-1")), "none"),
            (log(units("8"), units("2")), "3"),
            (log(units("8"), units("0.5")), "-3"),
            (log(units("5"), units("1")), "none"),
            (sqrt(units("2")), "1.414213562"),
            (sqrt(MAX), "316227766016837.933199889"),
            (sqrt(0), "0"),
            (sqrt(units("-1")), "none"),
        ] {
            assert_eq!(shown(result), expected);
        }
    }

    #[test]
    fn powers_with_whole_exponents_are_exact() {
        for (x, y, expected) in [
            ("2", "90", "1237940039285380274899124224"),
            ("10", "28", "10000000000000000000000000000"),
            ("10", "29", "none"),
            ("1.1", "10", "2.59374246"),
            ("-2", "3", "-8"),
            ("2", "-2", "0.25"),
            ("0", "0", "1"),
            ("0", "-1", "none"),
            ("0", "0.5", "0"),
            ("2", "0.5", "1.414213562"),
            ("-1", "0.5", "none"),
            ("1.000000001", "10000000000", "22026.465684674"),
            ("10", "99999999999999999999999999999", "none"),
            ("0.1", "99999999999999999999999999999", "0"),
            ("10", "-99999999999999999999999999999", "0"),
            ("10", "-99999999999999999999999999999.5", "0"),
        ] {
            assert_eq!(shown(pow(units(x), units(y))), expected, "{x} ^ {y}");
        }
    }
}

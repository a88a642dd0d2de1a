//! Powers, roots and logarithms of NUMERIC values.
//!
//! A NUMERIC has up to 38 digits, but a FLOAT64 has only 15, so these functions compute with
//! 256-bit integers. In comments, a *long* number is such an integer in units of 10^-37, so it has
//! 37 digits after the decimal point. The first 35 digits of a result are exact. `POW` with a large
//! exponent has up to ten fewer exact digits.

use super::rounded_quotient;
use ethnum::I256;
use tables::numeric::{MAX, ONE, SCALE};

/// The number of decimal places in a long number.
const LONG_SCALE: u32 = 37;
/// 1, as a long number.
const LONG_ONE: I256 = I256::new(10_i128.pow(LONG_SCALE));
/// The natural logarithm of 10, as a long number.
const LN_10: I256 = I256::new(23_025_850_929_940_456_840_179_914_546_843_642_076);
/// How many more decimal places a long number has than a NUMERIC.
const MORE: u32 = LONG_SCALE - SCALE as u32;

/// `EXP(x)`. From here to [`pow`], the arguments and results are in units of NUMERIC (10^-9).
pub(super) fn exp(x: i128) -> Option<i128> {
    exp_of_long(I256::new(x) * ten_to(MORE))
}

/// `LN(x)`
pub(super) fn ln(x: i128) -> Option<i128> {
    narrowed(rounded_quotient(long_ln(x)?, ten_to(MORE)))
}

/// `LOG10(x)`
pub(super) fn log10(x: i128) -> Option<i128> {
    narrowed(rounded_quotient(long_ln(x)? * ONE, LN_10))
}

/// `LOG(x, base)`
pub(super) fn log(x: i128, base: i128) -> Option<i128> {
    let x = long_ln(x)?;
    let base = long_ln(base)?;
    if base == I256::ZERO { None } else { narrowed(rounded_quotient(x * ONE, base)) }
}

/// `SQRT(x)`
pub(super) fn sqrt(x: i128) -> Option<i128> {
    if x == 0 { Some(0) } else { exp_of_long(long_ln(x)? / 2) }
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
    let ln = long_ln(x)? / 10;
    exp_of_long(I256::new(y) * ln / ten_to(SCALE as u32 - 1))
}

fn ten_to(exponent: u32) -> I256 {
    I256::new(10).pow(exponent)
}

fn narrowed(number: I256) -> Option<i128> {
    number.try_into().ok()
}

/// Returns e^x in units of NUMERIC, where `x` is a long number.
fn exp_of_long(x: I256) -> Option<i128> {
    // e^x = 10^tens · e^rest, where `rest` is between 0 and ln 10.
    let mut tens = x / LN_10;
    let mut rest = x % LN_10;
    if rest.is_negative() {
        (tens, rest) = (tens - I256::ONE, rest + LN_10);
    }
    // Every NUMERIC is below 10^29. A result below 10^-10 rounds to 0, because it is less than half
    // of 10^-9, the smallest positive NUMERIC.
    match narrowed(tens)? {
        29.. => None,
        ..-10 => Some(0),
        tens => {
            narrowed(rounded_quotient(long_exp(rest), ten_to((i128::from(MORE) - tens) as u32)))
        }
    }
}

/// Returns e^x as a long number by summing x^n / n!. `x` is a long number between 0 and ln 10.
fn long_exp(x: I256) -> I256 {
    let mut sum = LONG_ONE;
    let mut term = LONG_ONE;
    let mut n = I256::ONE;
    while term != I256::ZERO {
        term = term * x / (LONG_ONE * n);
        sum += term;
        n += I256::ONE;
    }
    sum
}

/// Returns the natural logarithm of a NUMERIC as a long number. Returns `None` if the NUMERIC is
/// not positive.
fn long_ln(units: i128) -> Option<I256> {
    // Split `units` into mantissa · 10^digits, with the mantissa between 1 and 10.
    let digits = units.checked_ilog10()?;
    let mantissa = I256::new(units) * ten_to(LONG_SCALE - digits);
    // A FLOAT64 logarithm gives the first 15 digits. One step of Halley's method triples the number
    // of correct digits.
    let near = (units as f64 / 10_f64.powi(digits as i32)).ln();
    let near = I256::new((near * 1e16) as i128) * ten_to(LONG_SCALE - 16);
    let exp = long_exp(near);
    let missing = (mantissa - exp) * 2 * LONG_ONE / (mantissa + exp);
    Some(near + missing + LN_10 * I256::new(i128::from(digits) - i128::from(SCALE)))
}

/// The number `digits / 10^scale`.
#[derive(Clone, Copy)]
struct Decimal {
    digits: I256,
    scale: i128,
}

impl Decimal {
    fn new(digits: i128, scale: i64) -> Decimal {
        Decimal { digits: I256::new(digits), scale: scale.into() }
    }

    /// Multiplies, and keeps the first 38 digits of the product.
    fn times(self, other: Decimal) -> Decimal {
        let product = self.digits * other.digits;
        // The product has at most 76 digits, so those beyond the first 38 fit into an `i128`.
        let beyond = (product.abs() / ten_to(38)).as_i128();
        let excess = beyond.checked_ilog10().map_or(0, |log| log + 1);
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
            _ if self.digits == I256::ZERO => I256::ZERO,
            ..-38 => return None,
            excess @ ..0 => self.digits.checked_mul(ten_to(excess.unsigned_abs() as u32))?,
            excess @ ..77 => rounded_quotient(self.digits, ten_to(excess as u32)),
            _ => I256::ZERO,
        };
        narrowed(units).filter(|units| (-MAX..=MAX).contains(units))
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

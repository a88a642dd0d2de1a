//! PostgreSQL's `numeric`: a decimal number of any size that keeps its scale.

use crate::error::{Error, Result, SqlState};
use num_bigint::BigInt;
use num_integer::Integer;
use num_traits::{Signed, ToPrimitive, Zero};
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;
use std::fmt;

/// The most digits before and after the point, as in PostgreSQL.
const WHOLE_DIGITS_MAX: i64 = 131_072;
const SCALE_MAX: i64 = 16_383;

/// The first byte of a key.
const NEGATIVE: u8 = 1;
const ZERO: u8 = 2;
const POSITIVE: u8 = 3;
const NOT_A_NUMBER: u8 = 4;

/// A decimal number, or NaN. `==` also compares the scale, and [`compare`](Self::compare) does not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum Decimal {
    /// `units / 10^scale`.
    Finite {
        /// All digits.
        units: BigInt,
        /// The number of digits after the point.
        scale: u32,
    },
    /// Not a number. It equals itself, and is greater than all numbers.
    NaN,
}

/// How a number loses digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names say it")]
pub enum Rounding {
    HalfAwayFromZero,
    TowardZero,
    Floor,
    Ceiling,
}

impl Rounding {
    /// Divides two integers. The divisor must not be zero.
    pub fn divide(self, dividend: &BigInt, divisor: &BigInt) -> BigInt {
        match self {
            Rounding::TowardZero => dividend / divisor,
            Rounding::Floor => dividend.div_floor(divisor),
            Rounding::Ceiling => -(-dividend).div_floor(divisor),
            Rounding::HalfAwayFromZero => {
                let (quotient, rest) = dividend.div_rem(divisor);
                if rest.magnitude() * 2_u8 < *divisor.magnitude() {
                    quotient
                } else {
                    quotient + dividend.signum() * divisor.signum()
                }
            }
        }
    }
}

impl Decimal {
    /// Ten to a power.
    pub fn ten_to(exponent: u32) -> BigInt {
        10_u64.checked_pow(exponent).map_or_else(|| BigInt::from(10).pow(exponent), BigInt::from)
    }

    /// The error for a number with too many digits.
    pub fn overflow() -> Error {
        SqlState::NumericValueOutOfRange.error("value overflows numeric format")
    }

    /// Creates `units / 10^scale`.
    ///
    /// # Errors
    /// The number has too many digits.
    pub fn new(units: BigInt, scale: i64) -> Result<Decimal> {
        // A digit has more than three bits, so most numbers need no count of their digits.
        let is_long = units.bits() as i64 / 3 + 1 - scale > WHOLE_DIGITS_MAX
            && !units.is_zero()
            && digit_count(&units) - scale > WHOLE_DIGITS_MAX;
        if is_long || scale > SCALE_MAX {
            return Err(Decimal::overflow());
        }
        Ok(match u32::try_from(scale) {
            Ok(scale) => Decimal::Finite { units, scale },
            Err(_) if units.is_zero() => Decimal::from(0),
            Err(_) => Decimal::Finite { units: units * Decimal::ten_to(-scale as u32), scale: 0 },
        })
    }

    /// Reads a number such as `-1.50e3`, or `NaN`.
    ///
    /// # Errors
    /// The text is no number, or has too many digits.
    pub fn parse(text: &str) -> Result<Decimal> {
        let invalid = || {
            let message = format!("invalid input syntax for type numeric: \"{text}\"");
            SqlState::InvalidTextRepresentation.error(message)
        };
        let number = text.trim_ascii();
        if number.eq_ignore_ascii_case("nan") {
            return Ok(Decimal::NaN);
        }
        let unsigned = number.strip_prefix(['+', '-']).unwrap_or(number);
        if ["inf", "infinity"].iter().any(|word| word.eq_ignore_ascii_case(unsigned)) {
            return Err(Error::unsupported("infinite numeric values are not supported"));
        }
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let digits = [whole, fraction].concat();
        let exponent: i64 = exponent.parse().map_err(|_| invalid())?;
        if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(invalid());
        }
        let most = WHOLE_DIGITS_MAX + SCALE_MAX;
        if digits.trim_start_matches('0').len() as i64 > most || exponent.unsigned_abs() > 1 << 30 {
            return Err(Decimal::overflow());
        }
        let units = BigInt::parse_bytes(digits.as_bytes(), 10).ok_or_else(invalid)?;
        let units = if number.starts_with('-') { -units } else { units };
        Decimal::new(units, fraction.len() as i64 - exponent)
    }

    /// The digits and the scale, unless the value is NaN.
    pub fn parts(&self) -> Option<(&BigInt, u32)> {
        match self {
            Decimal::Finite { units, scale } => Some((units, *scale)),
            Decimal::NaN => None,
        }
    }

    /// The number of digits after the point.
    pub fn scale(&self) -> u32 {
        self.parts().map_or(0, |(_, scale)| scale)
    }

    /// The power of ten of the first digit, unless the value is zero or NaN.
    pub fn exponent(&self) -> Option<i64> {
        let (units, scale) = self.parts().filter(|(units, _)| !units.is_zero())?;
        Some(digit_count(units) - 1 - i64::from(scale))
    }

    /// The digits of two numbers at their common scale, and that scale. `None` if one is NaN.
    pub fn aligned(&self, other: &Decimal) -> Option<(BigInt, BigInt, u32)> {
        let scale = self.scale().max(other.scale());
        let widened = |(units, own): (&BigInt, u32)| units * Decimal::ten_to(scale - own);
        Some((widened(self.parts()?), widened(other.parts()?), scale))
    }

    /// Compares the values.
    pub fn compare(&self, other: &Decimal) -> Ordering {
        match (self.parts(), other.parts()) {
            (Some((left, scale)), Some((right, same))) if scale == same => left.cmp(right),
            (left, right) => self.aligned(other).map_or_else(
                || left.is_none().cmp(&right.is_none()),
                |(left, right, _)| left.cmp(&right),
            ),
        }
    }

    /// Returns the number with `scale` digits after the point. A negative scale gives multiples of ten.
    ///
    /// # Errors
    /// The result has too many digits.
    pub fn rounded(&self, scale: i64, rounding: Rounding) -> Result<Decimal> {
        let Some((units, own)) = self.parts() else { return Ok(Decimal::NaN) };
        let scale = scale.clamp(-WHOLE_DIGITS_MAX - 1, SCALE_MAX);
        let factor = Decimal::ten_to(scale.abs_diff(own.into()) as u32);
        let is_wider = scale >= own.into();
        Decimal::new(if is_wider { units * factor } else { rounding.divide(units, &factor) }, scale)
    }

    /// The nearest integer, if it has 64 bits.
    pub fn to_int(&self) -> Option<i64> {
        self.rounded(0, Rounding::HalfAwayFromZero).ok()?.parts()?.0.to_i64()
    }

    /// The memory of the digits, in bytes.
    pub fn size(&self) -> usize {
        self.parts().map_or(0, |(units, _)| units.bits().div_ceil(8) as usize)
    }

    /// Bytes that sort as the values do. They lack the scale (G9).
    pub fn key(&self) -> Vec<u8> {
        let Some((units, scale)) = self.parts() else { return vec![NOT_A_NUMBER] };
        Decimal::key_of(units.is_negative(), &units.magnitude().to_string(), scale)
    }

    /// The [`key`](Self::key) of the number with these digits.
    pub fn key_of(is_negative: bool, digits: &str, scale: u32) -> Vec<u8> {
        let significant = digits.trim_end_matches('0').as_bytes();
        if significant.is_empty() {
            return vec![ZERO];
        }
        let exponent = (digits.len() as i32 - scale as i32) ^ i32::MIN;
        let (class, inversion) = if is_negative { (NEGATIVE, 0xff) } else { (POSITIVE, 0) };
        let mut key = Vec::with_capacity(significant.len() + 6);
        key.push(class);
        for part in [&exponent.to_be_bytes(), significant, b"."] {
            key.extend(part.iter().map(|byte| byte ^ inversion));
        }
        key
    }

    /// Shows the number with these digits.
    ///
    /// # Errors
    /// Those of the formatter.
    pub fn write_digits(
        f: &mut fmt::Formatter<'_>,
        is_negative: bool,
        digits: &str,
        scale: usize,
    ) -> fmt::Result {
        let (whole, fraction) = digits.split_at(digits.len().saturating_sub(scale));
        f.write_str(if is_negative { "-" } else { "" })?;
        f.write_str(if whole.is_empty() { "0" } else { whole })?;
        if scale == 0 { Ok(()) } else { write!(f, ".{fraction:0>scale$}") }
    }

    /// The inverse of [`key`](Self::key), with the least scale.
    pub(crate) fn from_key(key: &[u8]) -> Option<Decimal> {
        let (sign, inversion, rest) = match key {
            [NOT_A_NUMBER] => return Some(Decimal::NaN),
            [ZERO] => return Some(Decimal::from(0)),
            [NEGATIVE, rest @ ..] => (-1, 0xff, rest),
            [POSITIVE, rest @ ..] => (1, 0, rest),
            _ => return None,
        };
        let bytes = Vec::from_iter(rest.iter().map(|byte| byte ^ inversion));
        let (exponent, digits) = bytes.strip_suffix(b".")?.split_first_chunk()?;
        let scale = digits.len() as i64 - i64::from(i32::from_be_bytes(*exponent) ^ i32::MIN);
        Decimal::new(BigInt::parse_bytes(digits, 10)? * sign, scale).ok()
    }

    /// The stored form: the scale in two bytes, and then the digits as one little-endian integer in
    /// two's complement. NaN has no bytes.
    pub fn encode(&self) -> Vec<u8> {
        let Some((units, scale)) = self.parts() else { return Vec::new() };
        [&(scale as u16).to_le_bytes()[..], &units.to_signed_bytes_le()].concat()
    }

    /// The inverse of [`encode`](Self::encode).
    pub fn decode(bytes: &[u8]) -> Decimal {
        bytes.split_first_chunk().map_or(Decimal::NaN, |(scale, units)| Decimal::Finite {
            units: BigInt::from_signed_bytes_le(units),
            scale: u16::from_le_bytes(*scale).into(),
        })
    }
}

fn digit_count(units: &BigInt) -> i64 {
    match units.magnitude().to_u64() {
        Some(small) => i64::from(small.checked_ilog10().unwrap_or(0)) + 1,
        None => units.magnitude().to_string().len() as i64,
    }
}

impl From<i128> for Decimal {
    fn from(int: i128) -> Decimal {
        Decimal::Finite { units: int.into(), scale: 0 }
    }
}

impl From<Decimal> for String {
    fn from(number: Decimal) -> String {
        number.to_string()
    }
}

impl TryFrom<String> for Decimal {
    type Error = Error;

    fn try_from(text: String) -> Result<Decimal> {
        Decimal::parse(&text)
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some((units, scale)) = self.parts() else { return f.write_str("NaN") };
        Decimal::write_digits(
            f,
            units.is_negative(),
            &units.magnitude().to_string(),
            scale as usize,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn number(text: &str) -> Decimal {
        Decimal::parse(text).expect(text)
    }

    #[test]
    fn keys_sort_as_values_and_lack_the_scale() {
        let sorted =
            "-1e30 -10.5 -10 -9.99 -1.01 -1 -0.001 0 1e-30 0.1 0.101 1 9 10 10.01 1e30 NaN";
        let sorted = Vec::from_iter(sorted.split(' ').map(number));
        for pair in sorted.windows(2) {
            assert!(pair[0].key() < pair[1].key() && pair[0].compare(&pair[1]).is_lt(), "{pair:?}");
        }
        for value in &sorted {
            assert_eq!(Decimal::from_key(&value.key()).as_ref(), Some(value));
            assert_eq!(&Decimal::decode(&value.encode()), value);
        }
        assert_eq!(number("1.0").key(), number("1.000").key());
    }

    #[test]
    fn a_text_keeps_its_scale() {
        for (text, shown) in
            [("1.50", "1.50"), (" -.05 ", "-0.05"), ("1.5e3", "1500"), ("-0.0", "0.0")]
        {
            assert_eq!(number(text).to_string(), shown);
        }
        for text in ["", ".", "1e", "1 2", "--1", "1e131072", "1e-16384", "1e99999999999"] {
            assert!(Decimal::parse(text).is_err(), "{text}");
        }
    }
}

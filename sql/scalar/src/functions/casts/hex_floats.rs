//! Parses floats in C's hexadecimal notation: `-0x1.8p1` is -1.5 × 2¹.

/// Parses a FLOAT64. A number that is too large becomes infinite.
pub(super) fn float64(text: &str) -> Option<f64> {
    read(text, 53, -1_074)
}

/// Parses a FLOAT32. A number that is too large becomes infinite.
pub(super) fn float32(text: &str) -> Option<f32> {
    read(text, 24, -149).map(|float| float as f32)
}

/// Parses a number, and rounds it to `precision` bits and to a multiple of 2 to the power of
/// `least`.
fn read(text: &str, precision: i64, least: i64) -> Option<f64> {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let number = unsigned.strip_prefix("0x").or_else(|| unsigned.strip_prefix("0X"))?;
    let (digits, power) = number.split_once(['p', 'P']).unwrap_or((number, "0"));
    let (mantissa, shift) = bits(digits)?;
    let exponent = i64::from(power.parse::<i32>().ok()?) + shift;
    let length = i64::from(u128::BITS - mantissa.leading_zeros());
    let dropped = (length - precision).max(least - exponent).clamp(0, 127);
    let kept = mantissa >> dropped;
    let unit = 1_u128 << dropped;
    // Round to nearest, with ties to even.
    let twice_rest = (mantissa % unit) * 2;
    let is_raised = twice_rest > unit || (twice_rest == unit && kept & 1 == 1);
    let rounded = (kept + u128::from(is_raised)) as f64;
    // The full power of two may be out of range for FLOAT64, so apply it as two factors that are in
    // range.
    let exponent = (exponent + dropped).clamp(least, 2_000);
    let float = rounded * power_of_two(exponent / 2) * power_of_two(exponent - exponent / 2);
    Some(if text.starts_with('-') { -float } else { float })
}

/// Parses digits such as `1.8` into an integer and a power of two. If some digits do not fit, the
/// integer's lowest bit records whether any of them is nonzero.
fn bits(digits: &str) -> Option<(u128, i64)> {
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    if whole.is_empty() && fraction.is_empty() {
        return None;
    }
    let mut mantissa = 0_u128;
    let mut shift = -4 * i64::try_from(fraction.len()).ok()?;
    for digit in whole.chars().chain(fraction.chars()) {
        let digit = u128::from(digit.to_digit(16)?);
        if mantissa <= u128::from(u64::MAX) {
            mantissa = mantissa * 16 + digit;
        } else {
            mantissa |= u128::from(digit != 0);
            shift += 4;
        }
    }
    Some((mantissa, shift))
}

/// Returns 2 to the power of `exponent`, which must be between -1022 and 1023.
fn power_of_two(exponent: i64) -> f64 {
    f64::from_bits((1_023 + exponent).unsigned_abs() << 52)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_rounded_once() {
        for (text, expected) in [
            ("0x10", 16.0),
            ("-0x1.8p1", -3.0),
            ("+0X.8", 0.5),
            ("0x0p99999", 0.0),
            ("0x1p99999", f64::INFINITY),
            ("0x1p-99999", 0.0),
            ("0x1p-1074", 5e-324),
            ("0x1p-1075", 0.0),
            ("0x1.1p-1075", 5e-324),
            ("0x1.fffffffffffffp1023", f64::MAX),
            ("0x1.00000000000008", 1.0),
            ("0x1.00000000000008000000000001", 1.0 + f64::EPSILON),
        ] {
            assert_eq!(float64(text), Some(expected), "{text}");
        }
        assert_eq!(float32("0x1.000001"), Some(1.0));
        assert_eq!(float32("0x1.0000010000000001"), Some(1.0 + f32::EPSILON));
        assert_eq!(float32("0x1p128"), Some(f32::INFINITY));
    }

    #[test]
    fn other_texts_are_refused() {
        for text in ["10", "0x", "0x.", "0x1p", "0x-1", "--0x1", "0x1.2.3", "0xg"] {
            assert_eq!(float64(text), None, "{text}");
        }
    }
}

//! The parser for the durations that users write: in flags, settings, clock specifications, SQL
//! and fault rules.
//!
//! A duration is a number with up to nine decimal places, directly followed by a unit: `1.5ms`,
//! `2m`, `7d`. Each caller checks its own range, and decides what a number without a unit means.

/// Unit names and their lengths in nanoseconds. Messages use the first name of a length.
pub(crate) const UNITS: [(&str, u64); 9] = [
    ("ns", 1),
    ("us", 1_000),
    ("µs", 1_000),
    ("ms", 1_000_000),
    ("s", 1_000_000_000),
    ("min", 60_000_000_000),
    ("m", 60_000_000_000),
    ("h", 3_600_000_000_000),
    ("d", 86_400_000_000_000),
];

const DECIMAL_PLACES_MAX: u32 = 9;

/// Parses a duration into nanoseconds, without rounding.
///
/// A number without a unit counts in units of `default_unit_ns`, and is invalid if that is `None`.
/// A duration that is not a whole number of nanoseconds is invalid too.
pub fn parse_nanoseconds(text: &str, default_unit_ns: Option<u64>) -> Option<u128> {
    let unit = text.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
    let number = text.strip_suffix(unit)?;
    let unit_ns = u128::from(match unit {
        "" => default_unit_ns?,
        _ => unit_nanoseconds(unit)?,
    });
    let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
    let places = u32::try_from(fraction.len()).ok().filter(|n| *n <= DECIMAL_PLACES_MAX)?;
    let denominator = 10_u128.pow(places);
    let numerator = fraction.parse::<u128>().ok()? * unit_ns;
    let whole_ns = u128::from(whole.parse::<u64>().ok()?) * unit_ns;
    numerator.is_multiple_of(denominator).then(|| whole_ns + numerator / denominator)
}

/// Returns the length of a unit such as `ms`, in nanoseconds.
pub fn unit_nanoseconds(unit: &str) -> Option<u64> {
    UNITS.iter().find(|(name, _)| *name == unit).map(|(_, ns)| *ns)
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: u128 = 1_000_000_000;

    #[test]
    fn every_unit_is_read_exactly() {
        for (text, ns) in [
            ("0s", 0),
            ("7ns", 7),
            ("5us", 5_000),
            ("5µs", 5_000),
            ("150ms", 150_000_000),
            ("010s", 10 * S),
            ("2m", 120 * S),
            ("2min", 120 * S),
            ("1.5h", 5_400 * S),
            ("7d", 604_800 * S),
            ("0.000000001s", 1),
            ("0.000000001d", 86_400),
            // A 64-bit float cannot hold this number.
            ("9007199.254740993s", 9_007_199_254_740_993),
            ("18446744073709551615d", u128::from(u64::MAX) * 86_400 * S),
        ] {
            assert_eq!(parse_nanoseconds(text, None), Some(ns), "{text}");
            assert_eq!(parse_nanoseconds(text, Some(1_000)), Some(ns), "{text}");
        }
    }

    #[test]
    fn a_number_without_a_unit_needs_a_default() {
        assert_eq!(parse_nanoseconds("2.5", Some(1_000)), Some(2_500));
        assert_eq!(parse_nanoseconds("2.5", None), None);
        assert_eq!(parse_nanoseconds("", Some(1_000)), None);
    }

    #[test]
    fn other_spellings_are_invalid() {
        let numbers = ["s", "-1s", "+1s", ".5s", "1.s", "1.2.3s", "1e3s", "1_000s", " 1s"];
        let units = ["1 s", "1s ", "1S", "1w", "1sec", "1m30s"];
        let sizes = ["0.5ns", "1.0000000000s", "18446744073709551616ns"];
        for text in numbers.into_iter().chain(units).chain(sizes) {
            assert_eq!(parse_nanoseconds(text, Some(1)), None, "{text}");
        }
    }
}

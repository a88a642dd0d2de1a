//! A `numeric` whose digits fit 128 bits, as nearly all do. It needs no memory of its own.
//!
//! Each operation returns what [`Decimal`] would, or `None` if that does not fit.

use crate::Datum;
use num_traits::ToPrimitive;
use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;
use tables::postgres::{Decimal, Declared, Modifier};

/// PostgreSQL rounds a product with more digits after the point.
const SCALE_MAX: u16 = 16_383;

/// `units / 10^scale`. [`Datum::Fixed`] has the same fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fixed {
    units: i128,
    scale: u16,
}

fn ten_to(exponent: u16) -> Option<i128> {
    const POWERS: [i128; 39] = {
        let (mut all, mut at) = ([1; 39], 1);
        while at < all.len() {
            all[at] = all[at - 1] * 10;
            at += 1;
        }
        all
    };
    POWERS.get(usize::from(exponent)).copied()
}

/// Factors of 64 bits need no check, which is slow.
#[inline]
fn product(left: i128, right: i128) -> Option<i128> {
    match (i64::try_from(left), i64::try_from(right)) {
        (Ok(left), Ok(right)) => Some(i128::from(left) * i128::from(right)),
        _ => left.checked_mul(right),
    }
}

impl Fixed {
    /// The number, if it has this form.
    #[inline]
    pub fn of(value: &Datum) -> Option<Fixed> {
        if let Datum::Fixed { units, scale } = *value { Some(Fixed { units, scale }) } else { None }
    }

    fn narrowed(number: &Decimal) -> Option<Fixed> {
        let (units, scale) = number.parts()?;
        Some(Fixed { units: units.to_i128()?, scale: scale.try_into().ok()? })
    }

    /// Reads the stored form of [`Decimal::encode`].
    #[inline]
    pub fn decode(stored: &[u8]) -> Option<Fixed> {
        let (scale, digits) = stored.split_first_chunk()?;
        let (highest, lower) = digits.split_last().filter(|_| digits.len() <= size_of::<i128>())?;
        let add = |units: i128, byte: &u8| units << 8 | i128::from(*byte);
        let units = lower.iter().rfold(highest.cast_signed().into(), add);
        Some(Fixed { units, scale: u16::from_le_bytes(*scale) })
    }

    #[inline]
    fn at_scale(self, scale: u16) -> Option<i128> {
        if scale == self.scale {
            return Some(self.units);
        }
        product(self.units, ten_to(scale - self.scale)?)
    }

    #[inline]
    fn aligned(self, other: Fixed) -> Option<(i128, i128, u16)> {
        let scale = self.scale.max(other.scale);
        Some((self.at_scale(scale)?, other.at_scale(scale)?, scale))
    }

    #[inline]
    pub(super) fn add(self, other: Fixed) -> Option<Fixed> {
        let (left, right, scale) = self.aligned(other)?;
        Some(Fixed { units: left.checked_add(right)?, scale })
    }

    #[inline]
    pub(super) fn subtract(self, other: Fixed) -> Option<Fixed> {
        let (left, right, scale) = self.aligned(other)?;
        Some(Fixed { units: left.checked_sub(right)?, scale })
    }

    #[inline]
    pub(super) fn multiply(self, other: Fixed) -> Option<Fixed> {
        let scale = self.scale.checked_add(other.scale).filter(|scale| *scale <= SCALE_MAX)?;
        Some(Fixed { units: product(self.units, other.units)?, scale })
    }

    /// Compares the values.
    #[inline]
    pub(crate) fn compare(self, other: Fixed) -> Option<Ordering> {
        self.aligned(other).map(|(left, right, _)| left.cmp(&right))
    }

    /// Like [`Declared::fit_number`]. A number with too many digits gives `None`.
    pub(super) fn fit(self, declared: Declared) -> Option<Fixed> {
        let Some(Modifier::Digits(precision, scale)) = declared.modifier else { return Some(self) };
        let scale = u16::try_from(scale).ok()?;
        let units = if scale >= self.scale {
            self.at_scale(scale)?
        } else {
            let unit = ten_to(self.scale - scale)?;
            let is_rounded_up = (self.units % unit).abs() >= unit / 2;
            self.units / unit + self.units.signum() * i128::from(is_rounded_up)
        };
        (units.checked_abs()? < ten_to(precision)?).then_some(Fixed { units, scale })
    }

    /// The nearest float, roughly.
    pub fn estimate(self) -> f64 {
        self.units as f64 / 10_f64.powi(self.scale.into())
    }

    /// The same as [`Decimal::key`].
    pub(crate) fn key(self) -> Vec<u8> {
        let mut buffer = itoa::Buffer::new();
        Decimal::key_of(self.units < 0, buffer.format(self.units.unsigned_abs()), self.scale.into())
    }
}

impl fmt::Display for Fixed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut buffer = itoa::Buffer::new();
        let digits = buffer.format(self.units.unsigned_abs());
        Decimal::write_digits(f, self.units < 0, digits, self.scale.into())
    }
}

impl From<i128> for Fixed {
    fn from(units: i128) -> Fixed {
        Fixed { units, scale: 0 }
    }
}

impl From<Fixed> for Decimal {
    fn from(Fixed { units, scale }: Fixed) -> Decimal {
        Decimal::Finite { units: units.into(), scale: scale.into() }
    }
}

impl From<Fixed> for Datum {
    #[inline]
    fn from(Fixed { units, scale }: Fixed) -> Datum {
        Datum::Fixed { units, scale }
    }
}

impl From<Decimal> for Datum {
    fn from(number: Decimal) -> Datum {
        Fixed::narrowed(&number).map_or_else(|| Datum::Decimal(Arc::new(number)), Datum::from)
    }
}

impl From<&Arc<Decimal>> for Datum {
    fn from(number: &Arc<Decimal>) -> Datum {
        Fixed::narrowed(number).map_or_else(|| Datum::Decimal(number.clone()), Datum::from)
    }
}

#[cfg(test)]
mod tests {
    use super::super::decimals;
    use super::*;
    use crate::order::{compare, write_key};
    use proptest::prelude::*;
    use tables::postgres::BaseType;

    /// Numbers near zero, near powers of ten, and near the edges of 64 and 128 bits.
    fn numbers() -> impl Strategy<Value = Fixed> {
        let edges = [0, i64::MAX.into(), i64::MIN.into(), i128::MAX, i128::MIN, i128::MAX / 10];
        let power = (0..39_u16, -5..=5_i128)
            .prop_map(|(exponent, times)| ten_to(exponent).unwrap().saturating_mul(times));
        let middle = prop_oneof![prop::sample::select(edges.to_vec()), power, any::<i128>()];
        let scale = prop_oneof![4 => 0..4_u16, 2 => 0..45_u16, 1 => 8_190..8_194_u16];
        (middle, -2..=2_i128, scale)
            .prop_map(|(middle, step, scale)| Fixed { units: middle.saturating_add(step), scale })
    }

    fn key(value: &Datum) -> Vec<u8> {
        let mut key = Vec::new();
        write_key(&mut key, value);
        key
    }

    type Small = fn(Fixed, Fixed) -> Option<Fixed>;
    type Large = fn(&Decimal, &Decimal) -> tables::Result<Decimal>;
    const OPERATIONS: [(Small, Large); 3] = [
        (Fixed::add, decimals::add),
        (Fixed::subtract, decimals::subtract),
        (Fixed::multiply, decimals::multiply),
    ];

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2_000))]

        #[test]
        fn two_numbers_give_what_large_ones_give(left in numbers(), right in numbers()) {
            let [large_left, large_right] = [left, right].map(Decimal::from);
            for (small, large) in OPERATIONS {
                let expected = large(&large_left, &large_right).ok();
                let found = small(left, right).map(Decimal::from);
                let is_small = |of: Fixed| of.units.unsigned_abs() < 1 << 60 && of.scale < 9;
                prop_assert!(found == expected || found.is_none() && !(is_small(left) && is_small(right)));
            }
            let expected = large_left.compare(&large_right);
            for right in [right.into(), Datum::Decimal(Arc::new(large_right))] {
                prop_assert_eq!(compare(&left.into(), &right), expected);
                prop_assert_eq!(compare(&right, &left.into()), expected.reverse());
                prop_assert_eq!(key(&left.into()).cmp(&key(&right)), expected);
            }
        }

        #[test]
        fn one_number_has_the_forms_of_a_large_one(number in numbers(), precision in 1..42_u16, scale in -2..42_i16) {
            let large = Decimal::from(number);
            prop_assert_eq!(Datum::from(large.clone()), Datum::from(number));
            prop_assert_eq!(Fixed::decode(&large.encode()), Some(number));
            prop_assert_eq!(number.to_string(), large.to_string());
            prop_assert_eq!(key(&number.into()), key(&Datum::Decimal(Arc::new(large.clone()))));
            let modifier = Some(Modifier::Digits(precision, scale));
            let declared = Declared { modifier, ..BaseType::Numeric.into() };
            if let Some(fitted) = number.fit(declared) {
                prop_assert_eq!(Ok(fitted.into()), declared.fit_number(&large));
            }
            let doubled = decimals::add(&large, &large).unwrap();
            prop_assert_eq!(Fixed::decode(&doubled.encode()), Fixed::narrowed(&doubled));
        }
    }
}

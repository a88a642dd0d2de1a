//! The random values of TPC-C (clauses 2.1.6 and 4.3.2).

use super::population::Scale;
use crate::Random;

const SYLLABLES: [&str; 10] =
    ["BAR", "OUGHT", "ABLE", "PRI", "PRES", "ESE", "ANTI", "CALLY", "ATION", "EING"];
const ALPHANUMERIC: &[u8] = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
/// The constant C of `NURand` for the last names of the loader.
pub const LOAD_SHIFT: i64 = 100;
/// The constant C of `NURand` for transactions. It must differ from the loader's by 65 to 119, so
/// that the most wanted last names are not the most frequent ones.
pub const RUN_SHIFT: i64 = 177;

impl Random {
    /// Returns true in `percent` of 100 cases.
    pub(super) fn chance(&mut self, percent: i64) -> bool {
        self.between(1, 100) <= percent
    }

    pub(super) fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in 1..items.len() {
            items.swap(last, self.below(last + 1));
        }
    }

    /// `NURand`: returns a number from `low` to `high`, of which some are much more frequent.
    fn non_uniform(&mut self, mask: i64, shift: i64, low: i64, high: i64) -> i64 {
        ((self.between(0, mask) | self.between(low, high)) + shift) % (high - low + 1) + low
    }

    pub(super) fn customer(&mut self, scale: Scale) -> i64 {
        self.non_uniform(1023, RUN_SHIFT, 1, scale.customers)
    }

    pub(super) fn item(&mut self, scale: Scale) -> i64 {
        self.non_uniform(8191, RUN_SHIFT, 1, scale.items)
    }

    /// Returns a last name that occurs in each district.
    pub(super) fn last_name(&mut self, scale: Scale, shift: i64) -> String {
        last_name(self.non_uniform(255, shift, 0, scale.last_names() - 1))
    }

    /// Returns a warehouse other than `home`, or `home` if there is only one.
    pub(super) fn other_warehouse(&mut self, scale: Scale, home: i64) -> i64 {
        match scale.warehouses {
            1 => home,
            count => (home - 1 + self.between(1, count - 1)) % count + 1,
        }
    }

    /// Returns letters and digits.
    pub(super) fn text(&mut self, length_min: i64, length_max: i64) -> String {
        let length = self.between(length_min, length_max);
        (0..length).map(|_| char::from(ALPHANUMERIC[self.below(ALPHANUMERIC.len())])).collect()
    }

    pub(super) fn digits(&mut self, length: usize) -> String {
        (0..length).map(|_| char::from(ALPHANUMERIC[self.below(10)])).collect()
    }
}

/// Spells a number below 1,000 with one syllable for each digit.
pub fn last_name(number: i64) -> String {
    [100, 10, 1].map(|unit| SYLLABLES[(number / unit % 10) as usize]).concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn a_last_name_has_three_syllables() {
        assert_eq!(last_name(371), "PRICALLYOUGHT");
        assert_eq!(last_name(40), "BARPRESBAR");
    }

    #[test]
    fn numbers_cover_their_ranges() {
        let scale = Scale { warehouses: 4, customers: 10, items: 100 };
        let mut random = Random::new(1);
        let others: BTreeSet<i64> = (0..100).map(|_| random.other_warehouse(scale, 2)).collect();
        assert_eq!(others, BTreeSet::from([1, 3, 4]));
        let customers: BTreeSet<i64> = (0..1_000).map(|_| random.customer(scale)).collect();
        assert_eq!(customers, (1..=10).collect());
    }
}

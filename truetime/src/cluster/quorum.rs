//! A quorum is a majority of each side of a list (T15).

use std::collections::BTreeSet;

/// The sides of a list. Only a joint list has two.
pub(super) struct Quorums {
    pub sides: Vec<BTreeSet<u32>>,
    /// Only a planted fault sets this.
    pub one_suffices: bool,
}

impl Quorums {
    pub fn of(sides: Vec<BTreeSet<u32>>) -> Quorums {
        Quorums { sides, one_suffices: false }
    }

    /// Whether the keepers with a property are a quorum.
    pub fn holds(&self, has: impl Fn(u32) -> bool) -> bool {
        let has_majority =
            |side: &BTreeSet<u32>| 2 * side.iter().filter(|node| has(**node)).count() > side.len();
        if self.one_suffices {
            return self.sides.iter().any(has_majority);
        }
        self.sides.iter().all(has_majority)
    }

    /// The highest value that a quorum reaches. `None` if no quorum has values.
    pub fn reached(&self, values: impl Iterator<Item = (u32, i128)>) -> Option<i128> {
        let mut values = Vec::from_iter(values);
        values.sort_unstable_by_key(|(_, value)| -value);
        let is_enough =
            |last: &usize| self.holds(|node| values[..=*last].iter().any(|of| of.0 == node));
        (0..values.len()).find(is_enough).map(|last| values[last].1)
    }

    /// From the time that a quorum of these clocks has passed, to the time that a quorum has not.
    pub fn span(&self, clocks: &[(u32, [i128; 2])]) -> Option<[i128; 2]> {
        let low = self.reached(clocks.iter().map(|(node, [low, _])| (*node, *low)))?;
        let high = self.reached(clocks.iter().map(|(node, [_, high])| (*node, -high)))?;
        Some([low, -high])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_joint_span_has_the_outer_ends_of_its_sides() {
        let clocks = [1, 2, 3, 4].map(|node| (node, [i128::from(node) * 10; 2]));
        let [old, new] = [[1, 2, 3], [2, 3, 4]].map(BTreeSet::from);
        assert_eq!(Quorums::of(vec![old.clone()]).span(&clocks), Some([20, 20]));
        let joint = Quorums::of(vec![old, new]);
        assert_eq!(joint.span(&clocks), Some([20, 30]));
        assert_eq!(joint.span(&clocks[1..3]), Some([20, 30]));
        assert_eq!(joint.span(&clocks[..2]), None);
    }
}

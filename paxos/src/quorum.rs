//! Majority arithmetic.
//!
//! ```text
//!   values      7   9   4        sorted, descending:  9  7  4
//!   majority of 3 = 2                                    ^ the 2nd: held by a majority
//! ```
//!
//! While a group is changing its voters, a quorum needs a majority of both the old *and* the new
//! voters (joint consensus, P9). The value reached by a quorum is then the smaller of the values
//! reached by the two majorities.

use proto::NodeId;
use std::collections::BTreeSet;

/// Returns the size of a majority of `voters`.
pub fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

/// Returns the largest value that a majority has reached. `values` has one value for each voter.
///
/// # Panics
/// Panics if `values` is empty, because a group without voters is a bug.
pub fn reached<T: Ord + Copy>(values: impl IntoIterator<Item = T>) -> T {
    let mut values = values.into_iter().fuse();
    match [(); 4].map(|()| values.next()) {
        // Each step of a leader asks several times, and most groups have one voter or three.
        [Some(only), None, ..] => only,
        [Some(a), Some(b), Some(c), None] => c.clamp(a.min(b), a.max(b)),
        first => {
            let mut sorted = Vec::from_iter(first.into_iter().flatten().chain(values));
            sorted.sort_unstable_by(|a, b| b.cmp(a));
            assert!(!sorted.is_empty(), "a quorum needs voters");
            sorted[majority(sorted.len()) - 1]
        }
    }
}

/// Returns the largest value reached by both a majority of `voters` and a majority of `outgoing`.
/// An empty `outgoing` is ignored.
pub fn jointly_reached<T: Ord + Copy>(
    voters: &BTreeSet<NodeId>,
    outgoing: &BTreeSet<NodeId>,
    value: impl Fn(NodeId) -> T,
) -> T {
    let new = reached(voters.iter().map(|voter| value(*voter)));
    if outgoing.is_empty() {
        return new;
    }
    new.min(reached(outgoing.iter().map(|voter| value(*voter))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// A naive reference implementation that tries every value and counts the voters that have
    /// reached it.
    fn naive(values: &[u8]) -> u8 {
        let reached_by = |x: u8| values.iter().filter(|v| **v >= x).count();
        (0..=u8::MAX).rev().find(|x| reached_by(*x) >= majority(values.len())).unwrap()
    }

    /// A naive reference implementation for joint quorums. Takes the minimum within each possible
    /// quorum, and returns the largest minimum.
    fn naive_joint(old: u8, new: u8, values: &[u8; 8]) -> u8 {
        let majority_of = |set: u8, part: u8| {
            set == 0 || (set & part).count_ones() as usize >= majority(set.count_ones() as usize)
        };
        let quorums =
            (0..=u8::MAX).filter(|part| majority_of(old, *part) && majority_of(new, *part));
        let least = |part: u8| (0..8).filter(|n| part >> n & 1 == 1).map(|n| values[n]).min();
        quorums.filter_map(least).max().unwrap()
    }

    fn nodes(bits: u8) -> BTreeSet<NodeId> {
        (0..8).filter(|n| bits >> n & 1 == 1).map(NodeId).collect()
    }

    proptest! {
        #[test]
        fn agrees_with_its_naive_twin(values in proptest::collection::vec(any::<u8>(), 1..8)) {
            prop_assert_eq!(reached(values.iter().copied()), naive(&values));
        }

        #[test]
        fn joint_quorums_agree_with_their_naive_twin(
            old in any::<u8>(), new in 1..=u8::MAX, values in any::<[u8; 8]>(),
        ) {
            let reached = jointly_reached(&nodes(new), &nodes(old), |n| values[n.0 as usize]);
            prop_assert_eq!(reached, naive_joint(old, new, &values));
        }
    }

    #[test]
    fn two_majorities_share_a_voter() {
        for n in 1..10 {
            assert!(2 * majority(n) > n);
        }
    }
}

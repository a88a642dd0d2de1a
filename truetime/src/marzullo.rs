//! The time on which a majority of time masters agree (T4; K. Marzullo, *Maintaining the time in a
//! distributed system*, 1984; D. Mills, RFC 5905 §11.2.1).
//!
//! ```text
//!   a      ├──────────┤
//!   b          ├────────────┤
//!   c            ├──────┤
//!   d                                ├────┤     a liar
//!                ┌────┐
//!   agreed       └────┘        at least three of four intervals cover it
//! ```
//!
//! Every honest master's interval contains absolute time. As long as more than half of *all*
//! masters, including the silent ones, are honest, two things follow:
//!
//! - If no instant is covered by more than half of the masters, some masters are lying or
//!   unreachable, and the daemon cannot tell which. In that case there is no agreement.
//! - Fewer than half of all masters lie. Let *m* be the largest number of liars that this allows,
//!   and *n* the number of answers. Then at least *n − m* answers cover absolute time. So absolute
//!   time is within the smallest interval that encloses *every* instant covered by at least *n − m*
//!   answers. With five answers from five masters, *n − m* is three. With two answers from three
//!   masters it is one, because one of the answers may be a lie.
//!
//! Marzullo's original algorithm returns the range covered by the *most* intervals, which is
//! narrower but not safe. For example, suppose that three of five masters are honest, and that at
//! some instant the two liars' intervals overlap those of just two honest masters. Four intervals
//! then cover that instant, but only three cover absolute time.

use crate::bound::Synchronization;

/// The result of [`agree`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Agreement {
    /// Contains absolute time if a majority of the masters are honest.
    pub time: Synchronization,
    /// For each master, whether its interval overlaps a period covered by a majority. This is
    /// `false` for a silent master. If a majority are honest and all honest masters answered, then
    /// any master that answered but is marked `false` is definitely wrong.
    pub accepted: Vec<bool>,
}

/// Computes the agreement among `masters`, where `None` represents a master that did not answer.
/// All intervals must refer to the same local time. Returns `None` if no instant is covered by a
/// majority.
pub fn agree(masters: &[Option<Synchronization>]) -> Option<Agreement> {
    let local_ns = masters.iter().flatten().next()?.local_ns;
    let majority = covered(masters, masters.len() / 2 + 1);
    majority.first()?;
    let liars_most = (masters.len() - 1) / 2;
    let honest_least = masters.iter().flatten().count() - liars_most;
    let parts = covered(masters, honest_least);
    let earliest_ns = parts.first()?.0;
    let latest_ns = parts.last()?.1;
    let touches = |of: &Synchronization| {
        majority.iter().any(|(from, to)| of.earliest_ns <= *to && *from <= of.latest_ns)
    };
    let accepted = masters.iter().map(|master| master.as_ref().is_some_and(touches)).collect();
    Some(Agreement { time: Synchronization::new(local_ns, earliest_ns, latest_ns), accepted })
}

/// The smallest interval that contains absolute time if at most half of all `masters` lie. It spans
/// both camps of masters that have no majority. Returns `None` if the answers prove nothing.
pub(crate) fn span(masters: &[Option<Synchronization>]) -> Option<Synchronization> {
    let local_ns = masters.iter().flatten().next()?.local_ns;
    let honest_least = masters.iter().flatten().count().checked_sub(masters.len() / 2);
    let parts = covered(masters, honest_least.filter(|count| *count > 0)?);
    Some(Synchronization::new(local_ns, parts.first()?.0, parts.last()?.1))
}

/// Returns the first and last instant of each period covered by at least `quorum` intervals, in
/// ascending order.
fn covered(masters: &[Option<Synchronization>], quorum: usize) -> Vec<(u64, u64)> {
    const BEGINS: u8 = 0; // sorts before `ENDS`, so that touching intervals overlap
    const ENDS: u8 = 1;
    let mut edges: Vec<(u64, u8)> = masters
        .iter()
        .flatten()
        .flat_map(|of| [(of.earliest_ns, BEGINS), (of.latest_ns, ENDS)])
        .collect();
    edges.sort_unstable();
    let mut parts = Vec::new();
    let mut depth = 0;
    let mut since = 0;
    for (at, edge) in edges {
        if edge == BEGINS {
            depth += 1;
            if depth == quorum {
                since = at;
            }
        } else {
            if depth == quorum {
                parts.push((since, at));
            }
            depth -= 1;
        }
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn interval(earliest_ns: u64, latest_ns: u64) -> Option<Synchronization> {
        Some(Synchronization::new(7, earliest_ns, latest_ns))
    }

    fn agreed(masters: &[Option<Synchronization>]) -> Option<(u64, u64, Vec<bool>)> {
        let agreement = agree(masters)?;
        Some((agreement.time.earliest_ns, agreement.time.latest_ns, agreement.accepted))
    }

    #[test]
    fn the_picture() {
        let masters = [interval(10, 21), interval(14, 27), interval(16, 23), interval(36, 41)];
        assert_eq!(agreed(&masters), Some((16, 21, vec![true, true, true, false])));
    }

    #[test]
    fn intervals_that_touch_agree() {
        assert_eq!(agreed(&[interval(1, 5), interval(5, 9)]), Some((5, 5, vec![true, true])));
        assert_eq!(agreed(&[interval(1, 5), interval(6, 9)]), None);
    }

    #[test]
    fn the_silent_count_against_a_majority() {
        assert_eq!(agreed(&[interval(1, 5), None]), None);
        assert_eq!(
            agreed(&[interval(1, 5), interval(2, 6), None]),
            Some((1, 6, vec![true, true, false]))
        );
        assert_eq!(agreed(&[interval(1, 5)]), Some((1, 5, vec![true])));
        assert_eq!(agreed(&[None, None]), None);
        assert_eq!(agreed(&[]), None);
    }

    #[test]
    fn a_silent_master_does_not_count_for_a_wrong_one() {
        // Absolute time is 20. The second and third masters are honest, but the third is silent.
        let (earliest, latest, _) = agreed(&[interval(5, 15), interval(10, 20), None]).unwrap();
        assert!(earliest <= 20 && 20 <= latest);
    }

    #[test]
    fn wrong_minorities_are_rejected_and_wrong_majorities_are_not() {
        let lie = interval(50, 60);
        let masters = [interval(1, 5), lie, interval(2, 6)];
        assert_eq!(agreed(&masters).unwrap().2, [true, false, true]);
        let masters = [interval(1, 5), lie, interval(2, 6), interval(70, 71), interval(3, 9)];
        assert_eq!(agreed(&masters), Some((3, 5, vec![true, false, true, false, true])));
        assert_eq!(agreed(&[interval(1, 5), lie, interval(70, 71)]), None, "liars that differ");
        assert_eq!(agreed(&[interval(1, 5), lie, lie]), Some((50, 60, vec![false, true, true])));
    }

    #[test]
    fn the_most_covered_time_can_be_wrong() {
        // Absolute time is 10. The last two masters lie: their intervals overlap the first two
        // intervals at time 5.
        let masters =
            [interval(4, 10), interval(5, 11), interval(10, 12), interval(1, 5), interval(5, 5)];
        let (earliest, latest, _) = agreed(&masters).unwrap();
        assert!(earliest <= 10 && 10 <= latest);
    }

    #[test]
    fn a_span_covers_both_camps_and_needs_more_than_half_of_the_answers() {
        let ends = |masters: &[_]| span(masters).map(|it| (it.earliest_ns, it.latest_ns));
        let [early, late] =
            [[interval(1, 5), interval(2, 6)], [interval(30, 35), interval(31, 36)]];
        assert_eq!(ends(&[early[0], early[1], late[0], late[1]]), Some((2, 35)));
        assert_eq!(ends(&[early[0], None, late[0], late[1]]), Some((1, 36)));
        assert_eq!(ends(&[early[0], None, None, late[1]]), None);
        assert_eq!(ends(&[early[0], late[0], interval(50, 51)]), None);
    }

    fn any_masters() -> impl Strategy<Value = Vec<Option<Synchronization>>> {
        let one = (0u64..60, 0u64..12).prop_map(|(from, width)| interval(from, from + width));
        proptest::collection::vec(prop_oneof![5 => one, 1 => Just(None)], 0..9)
    }

    proptest! {
        /// Compares [`agree`] with a naive implementation that counts the intervals at every
        /// instant.
        #[test]
        fn agrees_with_a_naive_version(masters in any_masters()) {
            let covers = |t: u64| {
                let all = masters.iter().flatten();
                all.filter(|of| of.earliest_ns <= t && t <= of.latest_ns).count()
            };
            let silent = masters.iter().filter(|master| master.is_none()).count();
            let majority: Vec<u64> = (0..80).filter(|t| 2 * covers(*t) > masters.len()).collect();
            // An instant could be absolute time if the masters that cover it, plus all silent
            // masters, form a majority.
            let honest: Vec<u64> =
                (0..80).filter(|t| 2 * (covers(*t) + silent) > masters.len()).collect();
            let ends = majority.first().and(honest.first().copied().zip(honest.last().copied()));
            let agreement = agreed(&masters);
            prop_assert_eq!(agreement.as_ref().map(|(from, to, _)| (*from, *to)), ends);
            if let Some((_, _, accepted)) = agreement {
                for (master, accepted) in masters.iter().zip(accepted) {
                    let covers = |t: &u64| master.is_some_and(|of| {
                        of.earliest_ns <= *t && *t <= of.latest_ns
                    });
                    prop_assert_eq!(accepted, majority.iter().any(covers));
                }
            }
        }

        /// T1: while at most half of the masters lie, a span contains absolute time.
        #[test]
        fn a_span_never_excludes_the_truth_while_half_are_honest(
            truth in 100u64..200,
            honest in proptest::collection::vec((0u64..50, 0u64..50, 0u8..4), 1..6),
            lies in proptest::collection::vec((0u64..400, 0u64..100, 0u8..4), 0..6),
        ) {
            let lies = lies.iter().take(honest.len()).map(|(from, width, silent)| {
                interval(*from, from + width).filter(|_| *silent > 0)
            });
            let honest = honest.iter().map(|(before, after, silent)| {
                interval(truth - before, truth + after).filter(|_| *silent > 0)
            });
            let masters = Vec::from_iter(honest.chain(lies));
            let has_enough = masters.iter().flatten().count() > masters.len() / 2;
            let contains = span(&masters).map(|it| (it.earliest_ns..=it.latest_ns).contains(&truth));
            prop_assert_eq!(contains, has_enough.then_some(true));
        }

        /// T1: as long as more than half of the masters are honest, the agreement contains absolute
        /// time. If all honest masters answer, none of them is rejected.
        #[test]
        fn never_excludes_the_truth_while_a_majority_is_honest(
            truth in 100u64..200,
            honest in proptest::collection::vec((0u64..50, 0u64..50, 0u8..4), 1..6),
            lies in proptest::collection::vec((0u64..400, 0u64..100, any::<bool>()), 0..5),
            index in any::<proptest::sample::Index>(),
        ) {
            let lies = &lies[..lies.len().min(honest.len() - 1)];
            let mut masters: Vec<_> = honest
                .iter()
                .map(|(before, after, silent)| {
                    interval(truth - before, truth + after).filter(|_| *silent > 0)
                })
                .collect();
            let answered = masters.iter().flatten().count();
            let split = index.index(masters.len() + 1);
            for (from, width, silent) in lies {
                let lie = interval(*from, from + width).filter(|_| !silent);
                masters.insert(split, lie);
            }
            let agreement = agree(&masters);
            prop_assert!(agreement.is_some() || 2 * answered <= masters.len());
            let Some(Agreement { time, accepted }) = agreement else { return Ok(()) };
            prop_assert!(time.earliest_ns <= truth && truth <= time.latest_ns);
            for (index, accepted) in accepted.iter().enumerate() {
                let honest = index < split || index >= split + lies.len();
                prop_assert!(!honest || *accepted || answered < masters.len() - lies.len());
            }
        }
    }
}

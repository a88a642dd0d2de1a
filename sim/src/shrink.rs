//! Reduces a failing run to the faults and transactions that its violation needs.

use crate::history::Violation;
use crate::options::{Lasting, Options};

/// The most runs that one search makes.
const RUNS_MAX: u32 = 1_000;

/// The description of a run.
pub trait Case: Sized {
    /// Descriptions that each lack something, those that lack most first.
    fn simpler(&self) -> Vec<Self>;
}

/// Returns a case that the same checker still refuses, while it accepts all simpler ones, and its
/// violation. Returns `None` if the given case passes.
pub fn shrink<C: Case, T>(
    mut case: C,
    run: impl Fn(&C) -> Result<T, Violation>,
) -> Option<(C, Violation)> {
    let mut violation = run(&case).err()?;
    let mut candidates = case.simpler();
    // After a success, the search goes on at the same place: the earlier candidates have just failed.
    let (mut next, mut misses) = (0, 0);
    for _ in 0..RUNS_MAX {
        if misses == candidates.len() {
            break;
        }
        next %= candidates.len();
        match run(&candidates[next]) {
            Err(found) if (found.checker, &found.rule) == (violation.checker, &violation.rule) => {
                (case, violation, misses) = (candidates.swap_remove(next), found, 0);
                candidates = case.simpler();
            }
            _ => (next, misses) = (next + 1, misses + 1),
        }
    }
    Some((case, violation))
}

/// A list without all of it, without each half, each quarter, and so on down to single items.
pub fn shorter<T: Clone>(items: &[T]) -> impl Iterator<Item = Vec<T>> {
    let sizes = std::iter::successors(Some(items.len().max(1)), |size| {
        (*size > 1).then(|| size.div_ceil(2))
    });
    sizes.flat_map(move |size| {
        let starts = (0..items.len()).step_by(size).rev();
        starts.map(move |start| [&items[..start], &items[items.len().min(start + size)..]].concat())
    })
}

/// The results of those edits that change a case.
pub fn edited<C: Clone + std::fmt::Debug>(case: &C, edits: &[fn(&mut C)]) -> Vec<C> {
    let apply = |edit: &fn(&mut C)| {
        let mut edited = case.clone();
        edit(&mut edited);
        (format!("{edited:?}") != format!("{case:?}")).then_some(edited)
    };
    edits.iter().filter_map(apply).collect()
}

/// These scenarios draw their faults as they run, so only whole kinds can be left out.
impl Case for Options {
    fn simpler(&self) -> Vec<Options> {
        edited(
            self,
            &[
                |options| options.operations /= 2,
                |options| options.clients = (options.clients - 1).max(1),
                |options| options.safety_us = (options.safety_us / 2).max(100_000),
                |options| options.crash_every_us = 0,
                |options| options.power_cuts = false,
                |options| options.cut_every_us = 0,
                |options| options.pause_every_us = 0,
                |options| options.slow_disk_every_us = 0,
                |options| options.clock_step_every_us = 0,
                |options| options.clock_loss_every_us = 0,
                |options| options.close_every_us = 0,
                |options| options.transfer_every_us = 0,
                |options| options.change_every_us = 0,
                |options| (options.has_layout, options.move_every_us) = (options.moves(), 0),
                |options| (options.ambush, options.plot) = (0.0, false),
                |options| (options.rot, options.damage) = (0.0, 0.0),
                |options| (options.forgetful, options.mortality) = (0.0, 0.0),
                |options| options.crash_point = None,
                |options| options.loss = 0.0,
                |options| options.duplication = 0.0,
                |options| options.straggler = 0.0,
                |options| options.lasting = Lasting::Nothing,
                |options| options.operations = options.operations.saturating_sub(1),
            ],
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Case for Vec<u8> {
        fn simpler(&self) -> Vec<Vec<u8>> {
            shorter(self).collect()
        }
    }

    #[test]
    fn only_what_the_same_violation_needs_is_left() {
        let run = |items: &Vec<u8>| match [3, 40, 77].map(|item| items.contains(&item)) {
            [true, true, true] => Err(Violation::new("model", "X1", "")),
            [true, ..] => Err(Violation::new("progress", "P8", "")),
            _ => Ok(()),
        };
        assert_eq!(shrink((0..100).collect(), run).unwrap().0, [3, 40, 77]);
        assert_eq!(shrink(vec![40, 77], run), None);
    }
}

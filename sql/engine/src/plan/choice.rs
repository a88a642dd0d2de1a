//! Chooses among alternatives: the cheapest, or for the checker the one that a seed names.

use super::Planner;
use crate::tree::Scan;
use tables::{Error, Result};

/// This many consecutive seeds take the paths of a scan in turn.
const SEEDS_IN_TURN: u32 = 8;

impl Planner {
    /// The first of the plans with the lowest cost.
    pub(super) fn cheapest<T>(&mut self, mut plans: Vec<T>, cost: impl Fn(&T) -> f64) -> Result<T> {
        if let Some(index) = self.draw(2 * plans.len()).filter(|index| *index < plans.len()) {
            return Ok(plans.swap_remove(index));
        }
        let best = plans.into_iter().min_by(|left, right| cost(left).total_cmp(&cost(right)));
        best.ok_or_else(|| Error::internal("the inputs of a join depend on each other"))
    }

    /// With a seed, the next of its numbers below `end`.
    pub(super) fn draw(&self, end: usize) -> Option<usize> {
        let seed = Some(self.settings.forced).filter(|seed| *seed != 0 && end > 0)?;
        Some(mixed(seed, self.nodes as u32) % end)
    }

    /// The candidate that a seed forces on a scan. It is the same in each plan of that scan.
    pub(super) fn forced_candidate(&self, scan: &Scan, count: usize) -> Option<usize> {
        let seed = Some(self.settings.forced).filter(|seed| *seed != 0)?;
        let first = mixed(seed / SEEDS_IN_TURN, scan.columns.first()?.column.0);
        // In every other turn, half of the scans keep their best candidate.
        let is_free = (seed / SEEDS_IN_TURN) % 2 == 1 && first.is_multiple_of(2);
        (!is_free && count > 0).then(|| (first / 2 + seed as usize) % count.max(1))
    }
}

fn mixed(seed: u32, number: u32) -> usize {
    let both = (u64::from(seed) << 32 | u64::from(number)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    ((both ^ both >> 29).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 40) as usize
}

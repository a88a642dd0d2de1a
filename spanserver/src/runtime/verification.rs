//! When and how fast a node verifies its files (Y6).

use std::time::{Duration, Instant};

/// The time from the start of a process to its first pass, and between two passes.
const FIRST_AFTER: Duration = Duration::from_secs(600);
const EVERY: Duration = Duration::from_secs(7 * 86_400);
/// The size of a step. The housekeeper takes up to 50 in a second.
const STEP_BYTES: usize = 128 << 10;
const FAST_STEP_BYTES: usize = 16 << 20;

/// The progress of the passes.
pub(super) struct Verification {
    due: Instant,
    /// The pass under way: where it continues, and the size of its steps.
    pass: Option<(Vec<u8>, usize)>,
    ended: Option<Instant>,
}

impl Default for Verification {
    fn default() -> Verification {
        Verification { due: Instant::now() + FIRST_AFTER, pass: None, ended: None }
    }
}

impl Verification {
    /// Begins a pass with large steps.
    pub fn begin_fast_pass(&mut self) {
        self.pass = Some((Vec::new(), FAST_STEP_BYTES));
    }

    /// The start and the size of the next step, if one is due.
    pub fn next_step(&mut self) -> Option<(Vec<u8>, usize)> {
        if self.pass.is_none() && Instant::now() >= self.due {
            self.pass = Some((Vec::new(), STEP_BYTES));
        }
        self.pass.clone()
    }

    /// Records a step from `from`, unless another pass has begun. `next` is `None` after the last.
    pub fn advance(&mut self, from: &[u8], next: Option<Vec<u8>>) {
        let Some((_, bytes)) = self.pass.take_if(|(start, _)| start == from) else { return };
        self.pass = next.map(|next| (next, bytes));
        if self.pass.is_none() {
            self.ended = Some(Instant::now());
            self.due = Instant::now() + EVERY;
        }
    }

    /// Whether a pass is under way, and how long ago the last one ended.
    pub fn state(&self) -> (bool, Option<Duration>) {
        (self.pass.is_some(), self.ended.map(|ended| ended.elapsed()))
    }
}

//! What a simulation changes in a machine, to test the rules and their checker.
//!
//! Without the feature `plants`, a trial has no effect.

use crate::plant::Fault;

/// The default is that of a real machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct Trial {
    /// The planted fault.
    pub fault: Option<Fault>,
    /// Whether a keeper steers and resumes as badly as the rules permit. T7 must still hold.
    pub is_wild: bool,
    /// Whether a keeper jumps as soon as it sees a lag. A wild one does so too.
    pub is_hasty: bool,
}

impl Trial {
    pub(super) fn has(self, fault: Fault) -> bool {
        cfg!(feature = "plants") && self.fault == Some(fault)
    }

    pub(super) fn hastens(self) -> bool {
        cfg!(feature = "plants") && (self.is_hasty || self.is_wild)
    }

    pub(super) fn runs_wild(self) -> bool {
        cfg!(feature = "plants") && self.is_wild
    }
}

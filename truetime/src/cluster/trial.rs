//! What a simulation changes in a machine, to test the rules and their checker.
//!
//! Without the feature `plants`, a trial has no effect.

/// A rule that is left out. Each one breaks T7.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// T9: the widening leaves out the steering.
    Narrow,
    /// T9: one keeper is enough.
    Minority,
    /// T10: a keeper jumps at once.
    NoSilence,
    /// T11: a keeper forgets its ceiling.
    NoCeiling,
    /// T12: an answer counts for any list.
    AnyList,
    /// T12: a change does not wait for the one before.
    NoWait,
    /// T13: a client's answer counts as long as a keeper's, whatever its age.
    FreshClient,
    /// T13: a client widens by 700 microseconds a second.
    NarrowClient,
}

/// The default is that of a real machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct Trial {
    /// The planted fault.
    pub flaw: Option<Flaw>,
    /// Whether a keeper steers and resumes as badly as the rules permit. T7 must still hold.
    pub is_wild: bool,
}

impl Trial {
    pub(super) fn has(self, flaw: Flaw) -> bool {
        cfg!(feature = "plants") && self.flaw == Some(flaw)
    }

    pub(super) fn runs_wild(self) -> bool {
        cfg!(feature = "plants") && self.is_wild
    }
}

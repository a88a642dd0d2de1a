//! What a simulation changes in a machine, to test the rules and their checker.
//!
//! Without the feature `plants`, a trial has no effect.

/// A rule that is left out.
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
    /// T15: a majority of either side is enough.
    OneSide,
    /// T15: a list changes by one keeper at a time.
    NoJoint,
    /// T17: a keeper heeds only its own wall clock and `after`.
    OwnWall,
    /// T18: a keeper jumps to the wall range without a silence.
    LoudJump,
    /// T18: a cold start has no limit.
    AnyYear,
    /// T19: expiry follows the universe's time.
    TimeExpires,
    /// T20: the wall clocks always pull with a fifth.
    WeakPull,
    /// T22: a machine keeps its answers after a gain of its wall clock.
    PauseIgnored,
}

/// The default is that of a real machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct Trial {
    /// The planted fault.
    pub flaw: Option<Flaw>,
    /// Whether a keeper steers and resumes as badly as the rules permit. T7 must still hold.
    pub is_wild: bool,
    /// Whether a keeper jumps as soon as it sees a lag. A wild one does so too.
    pub is_hasty: bool,
}

impl Trial {
    pub(super) fn has(self, flaw: Flaw) -> bool {
        cfg!(feature = "plants") && self.flaw == Some(flaw)
    }

    pub(super) fn hastens(self) -> bool {
        cfg!(feature = "plants") && (self.is_hasty || self.is_wild)
    }

    pub(super) fn runs_wild(self) -> bool {
        cfg!(feature = "plants") && self.is_wild
    }
}

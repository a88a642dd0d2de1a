//! Planted faults in batches of schema statements, which the checker of batches must detect.
//!
//! They are not in [`proto::plant`], because the simulator does not run that checker. Without the
//! `plants` feature they are compiled out.

/// A fault that a test can plant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Fault {
    /// A statement that needs a new index first shares a change with earlier ones (breaks J8).
    PrerequisitesShared,
    /// Statements that need jobs share a change (breaks J8).
    JobsShared,
    /// Old rows get the default that a column has at the end of the change (breaks J8).
    LastDefaultWins,
    /// The first change commits before the later statements are checked (breaks J8).
    RestUnchecked,
    /// A batch continues after a statement has failed on stored rows (breaks J9).
    FailureIgnored,
    /// The rest of a batch exists only in the memory of its process (breaks J10).
    RestUnstored,
    /// A dump has the rules that a job is still checking (breaks J12).
    UnprovenDumped,
    /// A statement can remove what a view or a function uses (breaks J14).
    DependentsIgnored,
}

#[cfg(feature = "plants")]
thread_local! {
    static PLANTED: std::cell::Cell<Option<Fault>> = const { std::cell::Cell::new(None) };
}

/// Plants a fault for this thread, or removes it.
#[cfg(feature = "plants")]
pub fn plant(fault: Option<Fault>) {
    PLANTED.set(fault);
}

#[cfg(feature = "plants")]
pub(crate) fn planted(fault: Fault) -> bool {
    PLANTED.get() == Some(fault)
}

#[cfg(not(feature = "plants"))]
pub(crate) const fn planted(_: Fault) -> bool {
    false
}

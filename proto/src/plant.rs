//! Planted faults: bugs that a test build switches on deliberately, to show that the checkers
//! detect them.
//!
//! Without the `plants` feature, no fault can be planted, and the faults are compiled out. With it,
//! a process or a thread has one fault at a time. `plant/faults.rs` lists them.

mod faults;

#[cfg(feature = "plants")]
pub use crate::released::plant::plant;
pub use crate::released::plant::{Plant, planted};
#[doc(hidden)]
pub use faults::Fault;

/// Whether this build can plant faults.
pub const AVAILABLE: bool = cfg!(feature = "plants");

/// The tests that must detect a fault.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Suite {
    /// The simulator's named scenarios without SQL.
    Kernel,
    /// The simulator's scenarios for operations with terms.
    Terms,
    /// The scenario `schema`.
    Schema,
    /// The simulator's tests of distant servers.
    Distance,
    /// The scenario `columns`.
    Columns,
    /// The scenario `streams`.
    Streams,
    /// The scenario `everything`.
    Everything,
    /// The tests of access, on real servers.
    Access,
    /// The checker of batches of schema statements.
    Batches,
    /// The checkers of queries.
    Queries,
    /// The simulator's tests of sick servers.
    Sickness,
    /// The tests with real threads and real storage.
    Threads,
    /// The tests of backup schedules.
    Recovery,
}

impl Suite {
    /// The faults that the suite must detect.
    pub fn faults(self) -> impl Iterator<Item = Fault> {
        Fault::ALL.iter().copied().filter(move |fault| fault.suite() == self)
    }
}

#[cfg(feature = "plants")]
mod chosen {
    use super::{Fault, Suite};
    use std::cell::Cell;
    use std::sync::atomic::{AtomicUsize, Ordering};

    const NONE: usize = usize::MAX;

    static OF_PROCESS: AtomicUsize = AtomicUsize::new(NONE);

    thread_local! {
        static OF_THREAD: Cell<Option<Fault>> = const { Cell::new(None) };
    }

    /// Plants a fault in this process, or removes the current one.
    pub fn plant_fault(fault: Option<Fault>) {
        OF_PROCESS.store(fault.map_or(NONE, |fault| fault as usize), Ordering::Relaxed);
    }

    /// Plants a fault of queries, batches or backups in this thread, so that other tests can run beside it.
    pub fn plant_in_thread(fault: Option<Fault>) {
        assert!(fault.is_none_or(may_be_in_thread), "{fault:?} needs the whole process");
        OF_THREAD.set(fault);
    }

    const fn may_be_in_thread(fault: Fault) -> bool {
        matches!(fault.suite(), Suite::Queries | Suite::Batches | Suite::Recovery)
    }

    /// Whether this fault is planted.
    #[inline]
    pub fn has_fault(fault: Fault) -> bool {
        OF_PROCESS.load(Ordering::Relaxed) == fault as usize
            || may_be_in_thread(fault) && OF_THREAD.get() == Some(fault)
    }
}

#[cfg(feature = "plants")]
#[doc(hidden)]
pub use chosen::{has_fault, plant_fault, plant_in_thread};

/// Whether this fault is planted. Always `false`, because this build cannot plant faults.
#[doc(hidden)]
#[cfg(not(feature = "plants"))]
#[inline(always)]
pub const fn has_fault(_: Fault) -> bool {
    false
}

//! Planted faults: bugs that a test build switches on deliberately, to show that the checkers
//! detect them.
//!
//! Without the `plants` feature, no fault can be planted, and the faults are compiled out. With it,
//! a process or a thread has one fault at a time. Each crate declares its own faults in its module
//! `plants`, so that a new one rebuilds only that crate and its users. This module lies in the lowest
//! crate, and the others reach it as `proto::plant`.

/// Whether this build can plant faults.
pub const AVAILABLE: bool = cfg!(feature = "plants");

/// Declares the faults of a crate, by suite: a constant for each, and the list `ALL`.
#[macro_export]
macro_rules! faults {
    ($($suite:ident { $($(#[$doc:meta])* $fault:ident $name:literal $rule:literal,)* })*) => {
        $($(
            $(#[$doc])*
            pub const $fault: $crate::plant::Fault =
                $crate::plant::Fault::new($name, $rule, $crate::plant::Suite::$suite);
        )*)*

        /// All faults of this crate.
        pub const ALL: &[$crate::plant::Fault] = &[$($($fault,)*)*];
    };
}

/// A fault that can be planted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Fault {
    id: u64,
    name: &'static str,
    rule: &'static str,
    suite: Suite,
}

impl Fault {
    /// Describes a fault. No other fault of any crate may have this name.
    pub const fn new(name: &'static str, rule: &'static str, suite: Suite) -> Fault {
        Fault { id: id_of(name), name, rule, suite }
    }

    /// The number by which a process knows its planted fault.
    pub const fn id(self) -> u64 {
        self.id
    }

    /// The name on the command line.
    pub const fn name(self) -> &'static str {
        self.name
    }

    /// The rule that the fault breaks. It is empty if the fault has no numbered rule.
    pub const fn rule(self) -> &'static str {
        self.rule
    }

    /// The tests that must detect the fault.
    pub const fn suite(self) -> Suite {
        self.suite
    }
}

impl std::fmt::Debug for Fault {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}

/// The FNV-1a hash of a name. Crates that do not know each other cannot number their faults.
const fn id_of(name: &str) -> u64 {
    let (mut id, mut rest) = (0xcbf2_9ce4_8422_2325_u64, name.as_bytes());
    while let [first, others @ ..] = rest {
        (id, rest) = ((id ^ *first as u64).wrapping_mul(0x0100_0000_01b3), others);
    }
    id
}

/// The tests that must detect a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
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
    /// The scenario `migrations`.
    Migrations,
    /// The scenario `vectors`.
    Vectors,
    /// The scenario `keepers`.
    Keepers,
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
    /// `meridian check round-trips`.
    RoundTrips,
    /// `scripts/postgres-schedules.sh`, or the model of the lock table.
    Schedules,
}

#[cfg(feature = "plants")]
mod chosen {
    use super::{Fault, Suite};
    use std::cell::Cell;
    use std::sync::atomic::{AtomicU64, Ordering};

    const NONE: u64 = 0;

    static OF_PROCESS: AtomicU64 = AtomicU64::new(NONE);

    thread_local! {
        static OF_THREAD: Cell<u64> = const { Cell::new(NONE) };
    }

    /// Plants a fault in this process, or removes the current one.
    pub fn plant_fault(fault: Option<Fault>) {
        OF_PROCESS.store(fault.map_or(NONE, Fault::id), Ordering::Relaxed);
    }

    /// Plants a fault in this thread, so that other tests can run beside it.
    pub fn plant_in_thread(fault: Option<Fault>) {
        assert!(fault.is_none_or(may_be_in_thread), "{fault:?} needs the whole process");
        OF_THREAD.set(fault.map_or(NONE, Fault::id));
    }

    #[inline]
    const fn may_be_in_thread(fault: Fault) -> bool {
        use Suite::{Batches, Migrations, Queries, Recovery, Schedules, Schema, Terms};
        matches!(
            fault.suite,
            Queries | Batches | Recovery | Terms | Schema | Migrations | Schedules
        )
    }

    /// Whether this fault is planted.
    #[inline]
    pub fn has_fault(fault: Fault) -> bool {
        OF_PROCESS.load(Ordering::Relaxed) == fault.id
            || may_be_in_thread(fault) && OF_THREAD.get() == fault.id
    }
}

#[cfg(feature = "plants")]
pub use chosen::{has_fault, plant_fault, plant_in_thread};

/// Whether this fault is planted. Always `false`, because this build cannot plant faults.
#[cfg(not(feature = "plants"))]
#[inline(always)]
pub const fn has_fault(_: Fault) -> bool {
    false
}

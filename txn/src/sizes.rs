//! The sizes at which work counts as large. A simulation shrinks them (Z18).

/// See the [module documentation](self).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sizes {
    /// The keys or records in a *portion*, which is the work of one step (Z1).
    pub portion_keys: usize,
    /// The bytes in a portion. Its last row may exceed them.
    pub portion_bytes: usize,
    /// Work is *large* above this many portions in one group.
    pub large_portions: usize,
    /// The memory for the locks of a server. Below it, they stay exact (Z23).
    pub lock_bytes: usize,
    /// Above it, so many locks of one table and claim grow into a range (Z5).
    pub escalation_spans: usize,
    /// The memory of a transaction's writes, beyond which they move to files (Z7).
    pub spill_bytes: usize,
    /// Whether every transaction may be large and wait without a limit, as those of SQL may.
    pub lifts_limits: bool,
}

/// So many portions are in flight at once.
pub const PORTIONS: usize = 8;

impl Sizes {
    /// The sizes outside simulations.
    pub const REAL: Sizes = Sizes {
        portion_keys: 1_024,
        portion_bytes: 1 << 20,
        large_portions: 8,
        lock_bytes: 256 << 20,
        escalation_spans: 20_000,
        spill_bytes: 16 << 20,
        lifts_limits: false,
    };

    /// Whether so many keys or bytes are large.
    pub fn is_large(&self, keys: usize, bytes: usize) -> bool {
        keys > self.large_portions * self.portion_keys
            || bytes > self.large_portions * self.portion_bytes
    }
}

impl Default for Sizes {
    fn default() -> Sizes {
        Sizes::REAL
    }
}

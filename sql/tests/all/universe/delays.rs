//! Seeded delays of requests and replies.

use parking_lot::Mutex;
use proto::operation::Operation;
use std::sync::atomic::{AtomicU64, Ordering};

/// How long messages take.
pub struct Delays {
    rng: Mutex<Rng>,
    longest_us: u64,
    /// The additional delay per KiB of writes.
    kib_us: AtomicU64,
}

impl Delays {
    pub(super) fn new(seed: u64, longest_us: u64) -> Delays {
        Delays { rng: Mutex::new(Rng::new(seed)), longest_us, kib_us: AtomicU64::new(0) }
    }

    /// Delays subsequent writes by `kib_us` per KiB.
    pub fn set_per_kib(&self, kib_us: u64) {
        self.kib_us.store(kib_us, Ordering::Relaxed);
    }

    pub(super) fn of_message_us(&self) -> u64 {
        self.rng.lock().below(self.longest_us + 1)
    }

    pub(super) fn of_writes_us(&self, operation: &Operation) -> u64 {
        let rows = operation.writes().into_iter().flat_map(|writes| &writes.rows);
        let bytes: usize = rows.filter_map(|write| Some(write.value.as_ref()?.len())).sum();
        bytes as u64 / 1_024 * self.kib_us.load(Ordering::Relaxed)
    }
}

/// A seeded random number generator (xorshift).
pub struct Rng(u64);

impl Rng {
    /// Creates the generator for a seed.
    pub fn new(seed: u64) -> Rng {
        Rng(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1)
    }

    /// Returns a number below `end`.
    pub fn below(&mut self, end: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) % end
    }
}

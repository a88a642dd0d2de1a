//! Counts the memory that an operator holds (Q9).

use super::{Cell, Run};
use crate::host::Host;
use std::sync::atomic::Ordering::Relaxed;
use tables::internal::Result;

/// Memory is taken from the host in steps of this many bytes. The first step is free, so a short
/// statement touches no shared counter.
const STEP: usize = 4_096;

/// Memory that goes back to the host when this value is dropped.
pub(super) struct Reservation<'r> {
    host: &'r dyn Host,
    used: usize,
    taken: usize,
}

impl Run {
    pub(super) fn reservation(&self) -> Reservation<'_> {
        Reservation { host: &*self.host, used: 0, taken: 0 }
    }
}

impl Reservation<'_> {
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        self.set(self.used + bytes)
    }

    /// Sets the number of bytes that are in use.
    pub fn set(&mut self, bytes: usize) -> Result<()> {
        let needed = bytes / STEP * STEP;
        if needed > self.taken {
            self.host.reserve(needed - self.taken)?;
        } else if needed < self.taken {
            self.host.release(self.taken - needed);
        }
        self.used = bytes;
        self.taken = needed;
        Ok(())
    }

    /// Keeps the memory until the run ends.
    pub fn keep_in(mut self, cell: &Cell) {
        cell.reserved.fetch_add(std::mem::take(&mut self.taken), Relaxed);
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        if self.taken > 0 {
            self.host.release(self.taken);
        }
    }
}

//! Inserts that skip the read. The transaction assumes that the keys have no rows, and the commit
//! verifies this.
//!
//! ```text
//!   read first     read a, lock it ──▶ no row ──▶ commit a        two calls
//!   assume         commit a if it has no row                      one call
//!                     └─▶ aborted ──▶ the next attempt reads first
//! ```
//! Only the first attempt makes this assumption. If that attempt fails, the transaction runs again
//! and reads the keys, unless the outcome of the commit is unknown. So every other error that the
//! caller sees comes from an attempt that has read the keys. The assumption is not checked before
//! the commit, so use it only if no result of the transaction is used earlier.

use super::ReadWrite;
use super::buffer::Buffered;
use crate::plants;
use proto::keys::Value;
use proto::plant::has_fault;
use proto::request::LockMode;
use proto::{Error, Key};

/// Whether an attempt assumes that keys have no rows.
#[derive(Default)]
pub(super) struct Assumption {
    /// Whether the attempt may assume that.
    is_allowed: bool,
    /// Whether it has done so.
    is_made: bool,
    /// Whether the attempt before has done so.
    was_made_before: bool,
}

impl Assumption {
    pub fn again(&self) -> Assumption {
        Assumption { was_made_before: self.is_made, ..Assumption::default() }
    }

    pub fn is_made(&self) -> bool {
        self.is_made
    }
}

impl ReadWrite {
    /// Lets [`read_new`](Self::read_new) assume that keys have no rows. Call it only if no result
    /// of the transaction is used before the commit. The call has no effect on a retry, or on an
    /// attempt that has already written or read, with or without locks.
    pub fn assume_new_keys(&self) {
        let has_snapshot =
            self.snapshot_timestamp().is_some() && !has_fault(plants::RETRY_WITHOUT_SNAPSHOT);
        let mut state = self.shared.state.lock();
        let has_read = has_snapshot || !state.participants.asked().is_empty();
        state.assumption.is_allowed =
            self.shared.is_first && !has_read && state.buffer.count() == 0;
    }

    /// Reads keys that should have no rows, under exclusive locks. If
    /// [`assume_new_keys`](Self::assume_new_keys) had an effect, this sends no request. Instead,
    /// the commit locks the keys, and aborts if one of them has a row. If a server is too old to
    /// check this condition, the client reads the keys as usual.
    ///
    /// # Errors
    /// Returns `Aborted` if the whole transaction must be retried.
    pub async fn read_new(&self, keys: &[Key]) -> Result<Vec<Option<Value>>, Error> {
        match self.assume_absent(keys) {
            Some(own) => Ok(own),
            None => Box::pin(self.get_many(keys, LockMode::Exclusive)).await,
        }
    }

    /// Makes the attempt read all further keys. Call it before an effect that a user would see twice.
    pub fn stop_assuming(&self) {
        self.shared.state.lock().assumption.is_allowed = false;
    }

    /// Whether [`assume_new_keys`](Self::assume_new_keys) has had an effect.
    pub fn assumes_new_keys(&self) -> bool {
        self.shared.state.lock().assumption.is_allowed
    }

    /// Whether this attempt has assumed that a key has no row. If such an attempt fails with a
    /// known outcome, run the transaction [`again`](Self::again).
    /// [`Client::run`](super::Client::run) does so.
    pub fn has_assumed(&self) -> bool {
        self.shared.state.lock().assumption.is_made()
    }

    /// Whether an earlier attempt was aborted, and not only because of its assumption.
    pub fn follows_conflict(&self) -> bool {
        !self.shared.is_first && !self.shared.state.lock().assumption.was_made_before
    }

    /// Adds the condition that these keys have no rows. Keys that the transaction has already
    /// written are exempt, and their buffered values are returned. Returns `None` if the attempt
    /// cannot make the assumption; the caller must then read the keys.
    fn assume_absent(&self, keys: &[Key]) -> Option<Vec<Option<Value>>> {
        if keys.is_empty()
            || !self.shared.state.lock().assumption.is_allowed
            || self.private().is_some()
        {
            return None;
        }
        let mut state = self.open_state().ok()?;
        state.assumption.is_made = true;
        let mut own = Vec::with_capacity(keys.len());
        for key in keys {
            let written = state.buffer.own(key, usize::MAX).ok()?.map(|write| write.value);
            own.push(written.unwrap_or_else(|| {
                // Buffer a deletion to carry the condition. It changes nothing if the key has no
                // row. A later write of the key replaces the deletion and keeps the condition.
                state.write(key.clone(), Buffered { is_new: true, ..Buffered::default() });
                None
            }));
        }
        Some(own)
    }
}

//! Rows that follow from others, and that a job may rearrange: those of a vector index (N2).
//!
//! A writer locks and reads their newest versions at every isolation level. Its snapshot is compared
//! only with the rows from which they follow, so that no job aborts it.

use super::{ReadWrite, Snapshot};
use proto::{Error, Key, KeyRange, Value};

impl ReadWrite {
    /// Returns a handle to the same transaction that reads and changes such rows.
    #[must_use]
    pub fn deriving(&self) -> ReadWrite {
        ReadWrite { is_deriving: true, ..self.clone() }
    }

    /// Returns a snapshot with every commit that the attempt's locks have waited for.
    ///
    /// # Errors
    /// `ClockUnavailable`.
    pub async fn newest_snapshot(&self) -> Result<Snapshot, Error> {
        self.shared.inner.reached(self.newest_seen()).await?;
        self.strong_snapshot()
    }

    /// The first key of a range that this handle sees written or deleted.
    ///
    /// # Errors
    /// Fails if a temporary file cannot be read.
    pub fn first_written(&self, range: &KeyRange) -> Result<Option<Key>, Error> {
        let state = self.shared.state.lock();
        Ok(state
            .buffer
            .own_in(range, false, self.visible)
            .next()
            .transpose()?
            .map(|write| write.key))
    }

    /// The write of a key that this handle sees, if there is one. `Some(None)` is a deletion.
    ///
    /// # Errors
    /// Fails if a temporary file cannot be read.
    pub fn own_write(&self, key: &Key) -> Result<Option<Option<Value>>, Error> {
        Ok(self.shared.state.lock().buffer.own(key, self.visible)?.map(|write| write.value))
    }
}

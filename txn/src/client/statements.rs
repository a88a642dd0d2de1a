//! Statements at READ COMMITTED that need no snapshot (K14).
//!
//! A statement that reads only the rows that it locks can take their newest versions. It then needs
//! no second read to compare them with its snapshot, and never runs again for them.

use super::ReadWrite;
use super::isolation::Basis;
use crate::plants;
use proto::claim::{Columns, Need};
use proto::locking::Aim;
use proto::plant::has_fault;
use proto::{Error, Key, Value};

/// Lets a statement leave its snapshot, until it is dropped.
pub struct NewestAllowed<'t>(&'t ReadWrite);

impl Drop for NewestAllowed<'_> {
    fn drop(&mut self) {
        self.0.keep_snapshot();
    }
}

impl ReadWrite {
    /// Call it after [`begin_statement`](Self::begin_statement).
    pub fn allow_newest(&self) -> NewestAllowed<'_> {
        self.shared.state.lock().set_basis(Basis::Open);
        NewestAllowed(self)
    }

    /// Takes that permission back.
    pub fn keep_snapshot(&self) {
        self.shared.state.lock().set_basis(Basis::Snapshot);
    }

    /// Makes the statement's locking reads return the newest rows, if that is allowed. The statement
    /// must read no other rows.
    pub fn read_newest(&self) {
        let mut state = self.shared.state.lock();
        if state.basis() == Basis::Open {
            state.set_basis(Basis::Newest);
        }
    }

    /// Locks the only row that a statement reads, returns its newest version, and calls
    /// [`read_newest`](Self::read_newest). After `None`, the statement must read its snapshot: the key
    /// is not locked, and a prepared transaction may have inserted it.
    ///
    /// # Errors
    /// As for a read.
    pub async fn lock_present(&self, key: &Key, need: Need) -> Result<Option<Value>, Error> {
        // A weaker lock would not wait for a prepared change of the other columns.
        if self.shared.state.lock().basis() == Basis::Snapshot || need.claim.reads() != Columns::ALL
        {
            return Ok(None);
        }
        let reader = ReadWrite { need: Some(need), ..self.locking() }.aiming(Aim::Present);
        let row = reader.get_many(std::slice::from_ref(key), need.claim.mode()).await?.remove(0);
        if row.is_some() {
            self.read_newest();
        }
        Ok(row)
    }

    /// Whether a miss of [`lock_present`](Self::lock_present) counts. Only a planted fault says so.
    pub fn trusts_miss(&self) -> bool {
        has_fault(plants::MISS_TRUSTED) && self.shared.state.lock().basis() != Basis::Snapshot
    }
}

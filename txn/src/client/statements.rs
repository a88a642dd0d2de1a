//! The snapshots of statements, where each statement locks its writes at once.
//!
//! At READ COMMITTED, each run of a statement has its own snapshot (G22). A statement that reads only
//! the rows that it locks can take their newest versions instead. It then needs no second read to
//! compare them with its snapshot, and never runs again for them (K14).

use super::ReadWrite;
use super::snapshot_reads::{Basis, SnapshotReads};
use super::views::Reads;
use crate::plants;
use proto::claim::{Columns, Need};
use proto::locking::Aim;
use proto::plant::has_fault;
use proto::request::LockMode;
use proto::{Error, Key, Value};
use truetime::Timestamp;

/// Lets a statement leave its snapshot, until it is dropped.
pub struct NewestAllowed<'t>(&'t ReadWrite);

impl Drop for NewestAllowed<'_> {
    fn drop(&mut self) {
        self.0.keep_snapshot();
    }
}

impl ReadWrite {
    /// Takes the snapshot for the next run of a statement, and returns its timestamp.
    ///
    /// # Errors
    /// `ClockUnavailable`.
    pub async fn begin_statement(&self, is_repeated: bool) -> Result<Timestamp, Error> {
        // An earlier holder of a lock may have committed above this clock (G44).
        let snapshot = self.newest_snapshot().await?;
        let at = snapshot.timestamp();
        if let Reads::Snapshot(reads) = &mut self.open_state()?.reads {
            reads.begin_statement(snapshot, is_repeated);
        }
        Ok(at)
    }

    /// At READ COMMITTED, lets the next writes rely on the newest rows instead of a snapshot.
    ///
    /// # Errors
    /// `Aborted` after a lost lock, and `ClockUnavailable`.
    pub async fn end_statement(&self) -> Result<(), Error> {
        let Some(snapshot) = self.statement_snapshot() else { return Ok(()) };
        if let Reads::Snapshot(reads) = &mut self.open_state()?.reads {
            reads.set_snapshot(None);
        }
        self.leave_snapshot(snapshot.timestamp()).await
    }

    /// Forgets a snapshot that no statement has read.
    pub fn forget_snapshot(&self) {
        self.change_reads(|reads| reads.set_snapshot(None));
    }

    /// Takes the snapshot for a first statement that reads nothing, if the isolation asks for that.
    ///
    /// # Errors
    /// `ClockUnavailable`.
    pub fn take_snapshot(&self) -> Result<(), Error> {
        if self.isolation().keeps_first_catalog() {
            self.clone().viewing().view(LockMode::Shared)?;
        }
        Ok(())
    }

    /// Lets the statement that has [begun](Self::begin_statement) choose the newest rows.
    pub fn allow_newest(&self) -> NewestAllowed<'_> {
        self.change_reads(|reads| reads.set_basis(Basis::Open));
        NewestAllowed(self)
    }

    /// Takes that permission back.
    pub fn keep_snapshot(&self) {
        self.change_reads(|reads| reads.set_basis(Basis::Snapshot));
    }

    /// Makes the statement's locking reads return the newest rows, if that is allowed. The statement
    /// must read no other rows.
    pub fn read_newest(&self) {
        self.change_reads(|reads| {
            if reads.basis() == Basis::Open {
                reads.set_basis(Basis::Newest);
            }
        });
    }

    fn change_reads(&self, change: impl FnOnce(&mut SnapshotReads)) {
        if let Reads::Snapshot(reads) = &mut self.shared.state.lock().reads {
            change(reads);
        }
    }

    fn may_leave_snapshot(&self) -> bool {
        let state = self.shared.state.lock();
        matches!(&state.reads, Reads::Snapshot(reads) if reads.basis() != Basis::Snapshot)
    }

    /// Locks the only row that a statement reads, returns its newest version, and calls
    /// [`read_newest`](Self::read_newest). After `None`, the statement must read its snapshot: the key
    /// is not locked, and a prepared transaction may have inserted it.
    ///
    /// # Errors
    /// As for a read.
    pub async fn lock_present(&self, key: &Key, need: Need) -> Result<Option<Value>, Error> {
        // A weaker lock would not wait for a prepared change of the other columns.
        if !self.may_leave_snapshot() || need.claim.reads() != Columns::ALL {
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
        has_fault(plants::MISS_TRUSTED) && self.may_leave_snapshot()
    }
}

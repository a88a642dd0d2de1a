//! Decides whether a read locks the newest rows or sees a snapshot.
//!
//! With snapshot isolation and at READ COMMITTED, that depends on the purpose of the read:
//!
//! | read | rows | lock | fails if the keys have changed since the snapshot |
//! |---|---|---|---|
//! | through [`ReadWrite::viewing`] | of the snapshot | none | no |
//! | the same, for update or share | of the snapshot | yes | yes |
//! | of rows to change, and of each written key | newest | yes | yes |
//! | through [`ReadWrite::deriving`], and of each key written through it | newest | yes | no |
//! | any other, such as the check of a constraint | newest | yes | no |

use super::Isolation;
use super::optimistic::OptimisticReads;
use super::read_only::{Snapshot, TimestampBound};
use super::read_write::{ReadWrite, Shared};
use super::snapshot_reads::{Basis, SnapshotReads};
use proto::locking::Aim;
use proto::request::LockMode;
use proto::{Error, Key};
use truetime::Timestamp;

/// How a read relates to the snapshot of its transaction.
pub enum View {
    /// It locks the newest rows.
    Newest,
    /// It reads the snapshot.
    Snapshot(Snapshot),
    /// It also locks the rows, which must not have changed since.
    Unchanged(Snapshot),
}

/// What an attempt remembers of its reads. Its [`Isolation`] chooses the variant.
#[derive(Default)]
pub(super) enum Reads {
    /// Nothing, because the groups keep its locks.
    #[default]
    Locking,
    Optimistic(Box<OptimisticReads>),
    Snapshot(SnapshotReads),
}

impl Reads {
    pub fn new(isolation: Isolation) -> Reads {
        match isolation {
            Isolation::Serializable => Reads::Locking,
            Isolation::Optimistic => Reads::Optimistic(Box::default()),
            Isolation::Snapshot { .. } | Isolation::ReadCommitted => {
                Reads::Snapshot(SnapshotReads::new(isolation))
            }
        }
    }

    /// The snapshot, once a read has taken one.
    pub fn snapshot(&self) -> Option<&Snapshot> {
        match self {
            Reads::Locking => None,
            Reads::Optimistic(reads) => reads.snapshot(),
            Reads::Snapshot(reads) => reads.snapshot(),
        }
    }

    /// The snapshot of the running statement, at READ COMMITTED.
    pub fn statement_snapshot(&self) -> Option<&Snapshot> {
        match self {
            Reads::Snapshot(reads) => reads.statement_snapshot(),
            Reads::Locking | Reads::Optimistic(_) => None,
        }
    }

    /// Whether a read that begins now must be noted for its validation.
    pub fn are_noted(&self) -> bool {
        matches!(self, Reads::Optimistic(reads) if !reads.is_validating())
    }

    /// Whether a locking read returns the newest rows without a comparison.
    pub fn are_of_newest_rows(&self) -> bool {
        match self {
            Reads::Locking => true,
            Reads::Optimistic(reads) => reads.is_validating(),
            Reads::Snapshot(reads) => reads.basis() == Basis::Newest,
        }
    }
}

impl ReadWrite {
    /// Returns a handle to the same transaction for the reads of a query. If its isolation
    /// [reads snapshots](Isolation::reads_snapshots), they see the snapshot.
    #[must_use]
    pub fn viewing(self) -> ReadWrite {
        let statement = self.statement.clone().or_else(|| self.statement_snapshot());
        ReadWrite { is_viewing: true, statement, ..self }
    }

    /// The opposite of [`viewing`](Self::viewing).
    pub(super) fn locking(&self) -> ReadWrite {
        ReadWrite { is_viewing: false, ..self.clone() }
    }

    /// Decides how a read in `mode` through this handle is served. The first one that needs a
    /// snapshot takes it.
    ///
    /// # Errors
    /// The attempt has ended, or `ClockUnavailable`.
    pub fn view(&self, mode: LockMode) -> Result<View, Error> {
        let mut state = self.open_state()?;
        if self.is_deriving {
            return Ok(View::Newest);
        }
        match &mut state.reads {
            Reads::Locking => Ok(View::Newest),
            Reads::Optimistic(reads) => match &self.statement {
                Some(validated) => Ok(View::Unchanged(validated.clone())),
                None => reads.view(|| self.strong_snapshot()),
            },
            Reads::Snapshot(reads) => self.view_of_snapshot(reads, mode),
        }
    }

    fn view_of_snapshot(&self, reads: &mut SnapshotReads, mode: LockMode) -> Result<View, Error> {
        if self.is_viewing && self.statement.is_none() && reads.snapshot().is_none() {
            reads.set_snapshot(Some(self.strong_snapshot()?));
        }
        let Some(snapshot) = self.statement.as_ref().or(reads.snapshot()) else {
            return Ok(View::Newest);
        };
        let need = self.need(mode);
        Ok(if self.is_viewing && !need.is_asked_for() {
            View::Snapshot(snapshot.clone())
        } else if reads.basis() == Basis::Newest || self.aim.0 == Aim::Present {
            View::Newest
        } else if self.is_viewing || need.is_change {
            View::Unchanged(snapshot.clone())
        } else {
            View::Newest
        })
    }

    /// The timestamp of the snapshot, once an attempt that reads one has taken it.
    pub fn snapshot_timestamp(&self) -> Option<Timestamp> {
        self.shared.state.lock().reads.snapshot().map(Snapshot::timestamp)
    }

    pub(super) fn statement_snapshot(&self) -> Option<Snapshot> {
        if !self.isolation().is_read_committed() {
            return None;
        }
        self.shared.state.lock().reads.statement_snapshot().cloned()
    }

    /// At READ COMMITTED, the snapshot that this handle shows, unless the attempt has writes to add.
    pub fn unwritten_snapshot(&self) -> Option<Snapshot> {
        let is_plain = self.isolation().is_read_committed()
            && self.visible_writes() == 0
            && self.private().is_none();
        self.statement
            .clone()
            .filter(|_| is_plain && !self.shared.state.lock().participants.has_portions())
    }

    pub(super) fn strong_snapshot(&self) -> Result<Snapshot, Error> {
        let Shared { inner, options, trips, .. } = &*self.shared;
        let snapshot = Snapshot::choose(inner.clone(), TimestampBound::Strong, options)?;
        if let Some(trips) = trips.get() {
            snapshot.count_trips(trips.clone());
        }
        Ok(snapshot)
    }

    /// Reads stored rows without locks, as a hint for what to lock.
    ///
    /// # Errors
    /// As for a read of a snapshot.
    pub async fn peek(&self, keys: &[Key]) -> Result<Vec<Option<proto::Value>>, Error> {
        let snapshot = self.statement_snapshot().map_or_else(|| self.strong_snapshot(), Ok)?;
        Box::pin(snapshot.get_many(keys)).await
    }
}

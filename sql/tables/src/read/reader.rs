//! The source that rows are read from, which is either a snapshot or a read-write transaction.

use crate::Result;
use proto::ranges::RangeRead;
use proto::request::LockMode;
use proto::{GroupId, Key, KeyRange, Page, Value};
use std::future::Future;
use txn::client::{ReadWrite, Snapshot};

/// The transaction through which a query reads rows.
#[derive(Clone)]
pub enum Reader {
    /// A snapshot at one timestamp, without locks.
    Snapshot(Snapshot),
    /// The newest rows and the transaction's own writes, with locks taken in this mode.
    ReadWrite(ReadWrite, LockMode),
}

impl Reader {
    /// Notes that a read-write transaction relies on these tables or objects (G31).
    pub fn note_uses(&self, ids: &[u32]) {
        if let Reader::ReadWrite(txn, _) = self {
            txn.note_uses(ids);
        }
    }

    /// Returns the values for `keys`, in the same order.
    ///
    /// # Errors
    /// A group rejected the request, or did not respond.
    pub async fn get_many(&self, keys: &[Key]) -> Result<Vec<Option<Value>>> {
        Ok(match self {
            Reader::Snapshot(snapshot) => snapshot.get_many(keys).await?,
            Reader::ReadWrite(txn, mode) => txn.get_many(keys, *mode).await?,
        })
    }

    /// Returns a page of a range. `group` is the last known owner of the range; another group may
    /// hold the range by now.
    ///
    /// # Errors
    /// The group rejected the request, or did not respond.
    pub async fn scan_page(&self, group: GroupId, range: &KeyRange, rows: u32) -> Result<Page> {
        Ok(match self {
            Reader::Snapshot(snapshot) => snapshot.scan_page(group, range, rows).await?,
            Reader::ReadWrite(txn, mode) => txn.scan_page(group, range, rows, *mode).await?,
        })
    }

    /// Returns the first or the last rows of the ranges, from whichever groups hold them, with the
    /// transaction's own writes. The page may be short or empty. Its `resume` is `None` if all
    /// ranges are exhausted. Otherwise [`RangeRead::rest`] returns the ranges for the next page.
    ///
    /// # Errors
    /// A group rejected the request, or did not respond.
    pub async fn read_ranges(&self, read: &RangeRead) -> crate::error::Result<Page> {
        Ok(match self {
            Reader::Snapshot(snapshot) => snapshot.read_ranges(read).await?,
            Reader::ReadWrite(txn, mode) => txn.read_ranges(read, *mode).await?,
        })
    }

    /// Locks a whole range in the reader's mode without reading rows. Does nothing for a snapshot.
    ///
    /// # Errors
    /// A group rejected the request, or did not respond.
    pub async fn lock(&self, range: &KeyRange) -> crate::error::Result<()> {
        match self {
            Reader::Snapshot(_) => Ok(()),
            Reader::ReadWrite(txn, mode) => Ok(txn.lock(range, *mode).await?),
        }
    }

    /// Whether this is a snapshot whose timestamp is fixed. Only such a reader may read more rows
    /// than a query needs. In other readers, the extra reads would take more locks (X1), or fix the
    /// timestamp (R4).
    pub fn is_fixed(&self) -> bool {
        matches!(self, Reader::Snapshot(snapshot) if snapshot.fixed().is_some())
    }

    /// Splits a range by the groups that hold it.
    pub fn pieces_of(&self, range: &KeyRange) -> Vec<(GroupId, KeyRange)> {
        match self {
            Reader::Snapshot(snapshot) => snapshot.pieces_of(range),
            Reader::ReadWrite(txn, _) => txn.pieces_of(range),
        }
    }
}

impl std::fmt::Debug for Reader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Reader::Snapshot(snapshot) => write!(f, "snapshot at {}", snapshot.timestamp()),
            Reader::ReadWrite(txn, mode) => write!(f, "{} under {mode:?} locks", txn.id()),
        }
    }
}

/// Reads key ranges page by page.
pub(crate) trait Pages: Sync {
    /// See [`Reader::pieces_of`].
    fn pieces(&self, range: &KeyRange) -> Vec<(GroupId, KeyRange)>;

    /// See [`Reader::scan_page`].
    fn page(
        &self,
        group: GroupId,
        range: &KeyRange,
        rows: u32,
    ) -> impl Future<Output = Result<Page>> + Send;
}

impl Pages for Snapshot {
    fn pieces(&self, range: &KeyRange) -> Vec<(GroupId, KeyRange)> {
        self.pieces_of(range)
    }

    async fn page(&self, group: GroupId, range: &KeyRange, rows: u32) -> Result<Page> {
        Ok(self.scan_page(group, range, rows).await?)
    }
}

impl Pages for Reader {
    fn pieces(&self, range: &KeyRange) -> Vec<(GroupId, KeyRange)> {
        self.pieces_of(range)
    }

    async fn page(&self, group: GroupId, range: &KeyRange, rows: u32) -> Result<Page> {
        self.scan_page(group, range, rows).await
    }
}

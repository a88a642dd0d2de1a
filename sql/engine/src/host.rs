//! The interface through which the engine reads rows, takes locks, and gets memory and time.

use crate::sorter::Disk;
use futures::future::BoxFuture;
use proto::claim::Need;
use proto::{GroupId, Key, KeyRange, Page, Value};
use scalar::{Datum, Request};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use tables::RangeRead;
use tables::Result;
use tables::catalog::{Table, TableIndex};
use tables::vectors::{Candidates, Search};
use tables::{Error, ErrorKind};

/// What one run of a plan needs: a transaction, memory and a stopwatch. A snapshot ignores the
/// locks that a read needs.
pub trait Host: Send + Sync {
    /// Returns the values of keys, in the same order.
    fn get<'a>(&'a self, keys: &'a [Key], need: Need) -> BoxFuture<'a, Result<Vec<Option<Value>>>>;

    /// Returns a page of rows.
    fn read<'a>(&'a self, read: &'a RangeRead, need: Need) -> BoxFuture<'a, Result<Page>>;

    /// Locks a range without reading it.
    fn lock<'a>(&'a self, range: &'a KeyRange, need: Need) -> BoxFuture<'a, Result<()>>;

    /// Returns the candidates of a vector index, or `None` if only a scan can answer.
    fn search<'a>(
        &'a self,
        _table: &'a Table,
        _index: &'a TableIndex,
        _search: &'a Search,
        _need: Need,
    ) -> BoxFuture<'a, Result<Option<Candidates>>> {
        no_tables()
    }

    /// Whether reads take locks.
    fn is_locking(&self) -> bool;

    /// The groups that hold a range.
    fn groups(&self, range: &KeyRange) -> Vec<GroupId>;

    /// The number of tasks that can work at once. With 1, a run starts no task (Q8).
    fn workers(&self) -> usize {
        1
    }

    /// Starts a task. It ends by itself when the run is dropped.
    fn spawn(&self, _task: BoxFuture<'static, ()>) {}

    /// Returns ascending keys that cut a range into about `parts` parts of equal size. A small
    /// range has none.
    fn split_points<'a>(
        &'a self,
        _range: &'a KeyRange,
        _parts: usize,
    ) -> BoxFuture<'a, Result<Vec<Key>>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Takes memory from the limit that all queries share (Q9).
    fn reserve(&self, bytes: usize) -> Result<()>;

    /// Gives reserved memory back.
    fn release(&self, bytes: usize);

    /// Whether operators should move their rows to the [disk](Self::disk).
    fn is_short_of_memory(&self) -> bool {
        false
    }

    /// The place for rows that do not fit into memory, and the bytes that one sort of them may hold.
    fn disk(&self) -> Option<(Arc<dyn Disk>, usize)> {
        None
    }

    /// The time since the run began. The run uses it to decide when to yield, so in a simulation it
    /// must not follow real time.
    fn elapsed(&self) -> Duration;

    /// Waits until the run may use a processor for another turn (Y17).
    fn next_turn(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async { Ok(()) })
    }

    /// Whether the run must end its turn early, and wait for the next one.
    fn must_wait(&self) -> bool {
        false
    }

    /// Announces that the run now waits for the reader of its rows.
    fn rest(&self) {}

    /// Reports rows that a scan has read.
    fn count_rows(&self, rows: usize);

    /// Reports that one scan has read so many rows of a table, where its plan has expected others.
    fn compare_scan(&self, _table: &Table, _rows: usize, _expected: f64) {}

    /// Returns the result of each call, which is a list of arguments.
    fn answer<'a>(
        &'a self,
        _request: Request,
        _calls: &'a [Vec<Datum>],
    ) -> BoxFuture<'a, Result<Vec<Datum>>> {
        no_tables()
    }
}

/// The rows of a system table, for one run.
pub trait SystemRows: Send + Sync + std::fmt::Debug {
    /// All rows.
    fn all(&self) -> Arc<[Vec<Datum>]>;

    /// The rows that have one of these values at a position, in the same order.
    fn find(&self, position: usize, values: &[Datum]) -> Arc<[Vec<Datum>]>;
}

/// The host of expressions over rows that the caller already has.
#[derive(Default)]
pub(crate) struct NoTables {
    reserved: AtomicUsize,
}

/// The memory that such expressions may hold, in bytes.
const NO_TABLES_BYTES_MAX: usize = 1 << 30;

fn no_tables<'a, T: Send + 'a>() -> BoxFuture<'a, Result<T>> {
    Box::pin(async { Err(Error::internal("an expression of the schema cannot read tables")) })
}

impl Host for NoTables {
    fn get<'a>(&'a self, _: &'a [Key], _: Need) -> BoxFuture<'a, Result<Vec<Option<Value>>>> {
        no_tables()
    }

    fn read<'a>(&'a self, _: &'a RangeRead, _: Need) -> BoxFuture<'a, Result<Page>> {
        no_tables()
    }

    fn lock<'a>(&'a self, _: &'a KeyRange, _: Need) -> BoxFuture<'a, Result<()>> {
        no_tables()
    }

    fn is_locking(&self) -> bool {
        false
    }

    fn groups(&self, _: &KeyRange) -> Vec<GroupId> {
        Vec::new()
    }

    fn reserve(&self, bytes: usize) -> Result<()> {
        if self.reserved.fetch_add(bytes, Relaxed) + bytes <= NO_TABLES_BYTES_MAX {
            return Ok(());
        }
        Err(Error::new(ErrorKind::Limit, "the values for one batch of rows are larger than 1 GiB"))
    }

    fn release(&self, bytes: usize) {
        self.reserved.fetch_sub(bytes, Relaxed);
    }

    fn elapsed(&self) -> Duration {
        Duration::ZERO
    }

    fn count_rows(&self, _: usize) {}
}

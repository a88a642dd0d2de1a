//! Counts the memory of statements, of results that wait for their readers, and of writes that wait
//! for their commit (Q9).
//!
//! All queries in a process share one limit. Near it, sorts, groupings and joins spill to disk. A
//! query that would still exceed it fails.
//! Small queries have a reserve beyond the limit, so that they keep running when a large
//! query reaches the limit.

use crate::sorter::{Reserve, TemporaryFiles};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use tables::{Error, ErrorKind, Row, Value};
use txn::client::ReadWrite;
use txn::sorter::Disk;

/// The default memory limit, in bytes.
const DEFAULT_LIMIT: usize = 1 << 30;
/// The default limit of all temporary files, in bytes.
const DEFAULT_DISK_LIMIT: usize = DEFAULT_LIMIT.saturating_mul(16);
/// A sort that spills holds the limit divided by this number. It sorts those bytes without a pause, so
/// they have a maximum.
const RUN_DIVISOR: usize = 64;
const RUN_BYTES_MAX: usize = 8 << 20;
/// A query counts as small while its memory use is at most the limit divided by this number.
const SMALL_DIVISOR: usize = 16;
/// The reserve for small queries is the limit divided by this number.
const RESERVE_DIVISOR: usize = 4;
/// [`Share::set`] rounds to this many bytes, so that small changes skip the shared counter.
const STEP: usize = 4_096;

/// The memory shared by all queries, in bytes.
#[derive(Debug)]
pub struct Memory {
    limit: AtomicUsize,
    disk_limit: AtomicUsize,
    disk_used: Arc<AtomicUsize>,
    disk_reserve: std::sync::OnceLock<Reserve>,
    used: AtomicUsize,
}

impl Default for Memory {
    fn default() -> Memory {
        Memory {
            limit: AtomicUsize::new(DEFAULT_LIMIT),
            disk_limit: AtomicUsize::new(DEFAULT_DISK_LIMIT),
            disk_used: Arc::default(),
            disk_reserve: Default::default(),
            used: AtomicUsize::new(0),
        }
    }
}

impl Memory {
    /// Sets the limit, in bytes.
    pub fn set_limit(&self, bytes: usize) {
        self.limit.store(bytes, Relaxed);
    }

    /// Sets the limit of all temporary files, in bytes. With 0, nothing spills.
    pub fn set_disk_limit(&self, bytes: usize) {
        self.disk_limit.store(bytes, Relaxed);
    }

    /// Keeps temporary files out of a server's reserve. Only the first call counts.
    pub fn keep_disk_reserve(&self, reserve: Reserve) {
        self.disk_reserve.get_or_init(|| reserve);
    }

    /// The bytes in temporary files.
    pub fn disk_used(&self) -> usize {
        self.disk_used.load(Relaxed)
    }

    /// The bytes in use.
    pub fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    /// Returns an empty share.
    pub fn share(self: &Arc<Self>) -> Share {
        Share { all: self.clone(), used: AtomicUsize::new(0) }
    }

    /// The error for a query whose memory request was denied.
    fn exceeded(&self) -> Error {
        let limit = match self.limit.load(Relaxed) {
            bytes if bytes.is_multiple_of(1 << 20) => format!("{} MiB", bytes >> 20),
            bytes => format!("{bytes} bytes"),
        };
        let message =
            format!("the query exceeds the memory limit of {limit} for all running queries");
        Error::new(ErrorKind::Limit, message)
            .with_hint("raise --query-memory-mib; only sorts, joins and groupings can move to disk")
    }
}

/// One query's share of the memory. Dropping it gives back what is left.
#[derive(Debug)]
pub struct Share {
    all: Arc<Memory>,
    used: AtomicUsize,
}

impl Share {
    fn reserved(&self) -> usize {
        self.used.load(Relaxed)
    }

    pub(crate) fn reserve(&self, bytes: usize) -> Result<(), Error> {
        let limit = self.all.limit.load(Relaxed);
        let is_small = self.reserved().saturating_add(bytes) <= limit / SMALL_DIVISOR;
        let most = if is_small { limit.saturating_add(limit / RESERVE_DIVISOR) } else { limit };
        let grown = |used: usize| used.checked_add(bytes).filter(|grown| *grown <= most);
        self.all.used.try_update(Relaxed, Relaxed, grown).map_err(|_| self.all.exceeded())?;
        self.used.fetch_add(bytes, Relaxed);
        Ok(())
    }

    /// The last third of the memory is for batches, and for the buffers of spilled rows.
    pub(crate) fn is_short(&self) -> bool {
        self.all.used() > self.all.limit.load(Relaxed) / 3 * 2
    }

    /// Whether the share has more than the memory of one sort.
    pub(crate) fn is_large(&self) -> bool {
        self.reserved() > self.run_bytes()
    }

    fn run_bytes(&self) -> usize {
        RUN_BYTES_MAX.min(self.all.limit.load(Relaxed) / RUN_DIVISOR)
    }

    /// The files for spilled rows, and the memory of one sort of them.
    pub(crate) fn files(&self, is_simulated: bool) -> Option<(TemporaryFiles, usize)> {
        let (limit, used) = (self.all.disk_limit.load(Relaxed), self.all.disk_used.clone());
        let reserve = self.all.disk_reserve.get().copied();
        (limit > 0)
            .then_some((TemporaryFiles { limit, used, reserve, is_simulated }, self.run_bytes()))
    }

    /// Lets a transaction exceed one commit, and gives it files for its writes (Z7).
    pub(crate) fn allow_large(&self, txn: &ReadWrite, is_simulated: bool) {
        let disk = self.files(is_simulated).map(|(files, _)| Arc::new(files) as Arc<dyn Disk>);
        txn.allow_large(disk, self.all.limit.load(Relaxed) / SMALL_DIVISOR);
    }

    pub(crate) fn release(&self, bytes: usize) {
        self.used.fetch_sub(bytes, Relaxed);
        self.all.used.fetch_sub(bytes, Relaxed);
    }

    /// Grows or shrinks the share to `bytes`.
    ///
    /// # Errors
    /// `Limit` if the memory is used up.
    pub fn set(&self, bytes: usize) -> Result<(), Error> {
        let needed = bytes / STEP * STEP;
        let reserved = self.used.fetch_min(needed, Relaxed);
        if needed > reserved {
            self.reserve(needed - reserved)?;
        } else if needed < reserved {
            self.all.used.fetch_sub(reserved - needed, Relaxed);
        }
        Ok(())
    }

    /// Gives all memory back.
    pub(crate) fn clear(&self) {
        let reserved = self.used.swap(0, Relaxed);
        if reserved > 0 {
            self.all.used.fetch_sub(reserved, Relaxed);
        }
    }

    /// Reserves the memory of rows that a statement will write.
    pub(crate) fn hold_for_change(&self, rows: &[Row]) -> Result<(), Error> {
        let reserved = self.reserve(rows.iter().map(bytes_of).sum());
        reserved.map_err(|error| error.with_hint("change fewer rows in one statement"))
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.clear();
    }
}

/// The approximate memory that a row takes.
pub(crate) fn bytes_of(row: &Row) -> usize {
    let held = |value: &Value| match value {
        Value::String(text) | Value::Json(text) => text.len(),
        Value::Bytes(bytes) => bytes.len(),
        Value::Array(elements) => bytes_of(elements),
        Value::Struct(of) => bytes_of(&of.values),
        _ => 0,
    };
    size_of::<Row>() + row.iter().map(|value| size_of::<Value>() + held(value)).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_queries_run_while_a_large_one_has_all_memory() {
        let memory = Arc::new(Memory::default());
        memory.set_limit(1_600);
        let query = || memory.share();
        let large = query();
        large.reserve(1_600).expect("it is within the limit");
        assert!(large.reserve(1).is_err());
        assert!(query().reserve(101).is_err(), "this query is not small");
        let small = [(); 4].map(|()| query());
        for one in &small {
            one.reserve(100).expect("it is within the reserve");
        }
        assert!(query().reserve(1).is_err(), "the reserve has a limit too");
        drop((large, small));
        assert_eq!(memory.used(), 0);
    }
}

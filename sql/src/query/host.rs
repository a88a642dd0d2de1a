//! Gives the engine a transaction to read from.

use crate::query::engine::Engine;
use crate::query::memory::Share;
use crate::query::scan::Reader;
use engine::{Host, Plan};
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::request::LockMode;
use proto::{GroupId, Key, KeyRange, Page, Value};
use std::borrow::Cow;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tables::internal::{RangeRead, Result};

pub(super) struct Transactional {
    reader: Reader,
    memory: Share,
    rows_read: Arc<AtomicU64>,
    started: Instant,
    /// Whether other reads of the run may join a read's request.
    gathers_reads: bool,
}

impl Transactional {
    pub(super) fn new(engine: &Engine, reader: Reader, plan: &Plan) -> Transactional {
        Transactional {
            reader,
            memory: engine.memory.share(),
            rows_read: engine.rows_read.clone(),
            started: Instant::now(),
            gathers_reads: plan.has_subqueries(),
        }
    }

    fn reader(&self, lock: LockMode) -> Cow<'_, Reader> {
        match &self.reader {
            Reader::ReadWrite(txn, own) if *own != lock => {
                Cow::Owned(Reader::ReadWrite(txn.clone(), lock))
            }
            reader => Cow::Borrowed(reader),
        }
    }
}

impl Host for Transactional {
    fn get<'a>(
        &'a self,
        keys: &'a [Key],
        lock: LockMode,
    ) -> BoxFuture<'a, Result<Vec<Option<Value>>>> {
        Box::pin(async move {
            let reader = self.reader(lock);
            let mut read = pin!(reader.get_many(keys));
            // A read first yields, so that others can join it, and a yield wakes another thread of
            // the runtime. A poll without a waker skips that turn.
            if !self.gathers_reads
                && let Some(values) = read.as_mut().now_or_never()
            {
                return Ok(values?);
            }
            Ok(read.await?)
        })
    }

    fn read<'a>(&'a self, read: &'a RangeRead, lock: LockMode) -> BoxFuture<'a, Result<Page>> {
        Box::pin(async move { self.reader(lock).read_ranges(read).await })
    }

    fn lock<'a>(&'a self, range: &'a KeyRange, lock: LockMode) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move { self.reader(lock).lock(range).await })
    }

    fn is_locking(&self) -> bool {
        matches!(self.reader, Reader::ReadWrite(..))
    }

    fn groups(&self, range: &KeyRange) -> Vec<GroupId> {
        self.reader.pieces_of(range).into_iter().map(|(group, _)| group).collect()
    }

    fn reserve(&self, bytes: usize) -> Result<()> {
        self.memory.reserve(bytes)
    }

    fn release(&self, bytes: usize) {
        self.memory.release(bytes);
    }

    fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    fn count_rows(&self, rows: usize) {
        self.rows_read.fetch_add(rows as u64, Relaxed);
    }
}

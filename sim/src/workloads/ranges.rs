//! Clients read several ranges page by page, in either direction, at snapshots and under locks (R7,
//! R8, X21). Half of the keys have no row at first, so a page that locks too little has phantoms.
//!
//! A client records every key that a page covers, with or without a row. The general checkers then
//! find rows that are missing or out of date.

use super::{Reads, Worker, Workload, keys, number, stamped};
use crate::history::{Cell, CellValue, Ending, Kind, Operation, Violation};
use crate::options::Options;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::keys::key_after;
use proto::ranges::RangeRead;
use proto::request::LockMode;
use proto::{Error, Key, KeyRange, Page, TxnId};
use rand::RngExt;
use std::future::Future;
use std::time::Duration;
use txn::client::{ReadWrite, TimestampBound};

/// The maximum number of attempts per transaction.
const ATTEMPTS_MAX: u32 = 20;

/// The keys, and what was wrong with a page.
pub(crate) struct Ranges {
    /// All keys in ascending order. Those at odd indexes have no row at first.
    keys: Vec<Key>,
    malformed: Mutex<Option<Violation>>,
}

/// A read, and the number of pages after which the client stops.
struct Query {
    read: RangeRead,
    pages: u32,
}

impl Ranges {
    pub fn new(options: &Options) -> Ranges {
        Ranges { keys: keys(options, 2 * options.keys, "row"), malformed: Mutex::default() }
    }

    /// Draws ranges of one or more keys. Some are adjacent, and the last one may have no end.
    fn query(&self, worker: &mut Worker) -> Query {
        let rng = &mut worker.rng;
        let mut ranges = Vec::new();
        let mut first = rng.random_range(0..self.keys.len().div_ceil(2));
        while first < self.keys.len() && (ranges.is_empty() || rng.random_bool(0.7)) {
            let last = (first + rng.random_range(0..5)).min(self.keys.len() - 1);
            let end = if rng.random_bool(0.5) {
                key_after(&self.keys[last])
            } else {
                self.keys.get(last + 1).cloned().unwrap_or_default()
            };
            ranges.push(KeyRange { start: self.keys[first].clone(), end });
            first = last + rng.random_range(1..4);
        }
        let rows = [1, 1, 2, 3, 100][rng.random_range(0..5)];
        let is_backward = rng.random_bool(0.5);
        let locks_page = rng.random_bool(0.7);
        let pages = [1, 2, 8][rng.random_range(0..3)];
        Query { read: RangeRead { is_backward, locks_page, ..RangeRead::new(ranges, rows) }, pages }
    }

    /// Reads the pages of a query. Returns the keys that they cover, with their cells.
    async fn read<F, Fut>(&self, query: &Query, next_page: F) -> Result<Reads, Error>
    where
        F: Fn(RangeRead) -> Fut,
        Fut: Future<Output = Result<Page, Error>>,
    {
        let mut reads = Reads::new();
        let mut read = query.read.clone();
        for _ in 0..query.pages {
            let page = next_page(read.clone()).await?;
            if let Some(flaw) = flaw(&read, &page) {
                self.report(format!("{flaw}: {page:?} for {read:?}"));
            }
            let covered = read.covered(page.resume.as_ref());
            let is_covered = |key: &&Key| covered.iter().any(|range| range.contains(key));
            reads.extend(self.keys.iter().filter(is_covered).map(|key| (key.clone(), None)));
            for row in page.rows {
                reads.insert(row.key, stamped::decode(&row.value).map(|(cell, _)| cell));
            }
            let Some(resume) = page.resume else { break };
            read.ranges = read.rest(&resume);
        }
        Ok(reads)
    }

    fn report(&self, message: String) {
        self.malformed.lock().get_or_insert(Violation::new("pages", "R7/R8", message));
    }

    async fn snapshot(&self, worker: &mut Worker) -> Result<(), Error> {
        let query = self.query(worker);
        let age = Duration::from_micros(worker.rng.random_range(0..300_000));
        let (bound, kind) = match worker.rng.random_range(0..4) {
            0 => (TimestampBound::MaxStaleness(age), Kind::Stale),
            1 => (TimestampBound::ExactStaleness(age), Kind::Stale),
            _ => (TimestampBound::Strong, Kind::Strong),
        };
        let mut op = worker.operation(TxnId::default(), kind, worker.now_ns());
        let snapshot = &worker.client.snapshot(bound)?;
        op.reads =
            self.read(&query, |read| async move { snapshot.read_ranges(&read).await }).await?;
        worker.record(op, Ending::At(snapshot.timestamp()));
        Ok(())
    }

    async fn transact(&self, worker: &mut Worker) -> Result<(), Error> {
        let query = self.query(worker);
        let began_ns = worker.now_ns();
        let mut txn = worker.client.begin()?;
        for _ in 0..ATTEMPTS_MAX {
            let mut op = worker.operation(txn.id(), Kind::ReadWrite, began_ns);
            if self.attempt(worker, &txn, &query, &mut op).await.is_ok() {
                let ending = match txn.commit().await {
                    Ok(receipt) => Ending::At(receipt.timestamp),
                    Err(Error::Aborted { .. }) => Ending::Nothing,
                    Err(_) => Ending::Unknown,
                };
                worker.record(op, ending);
                if ending != Ending::Nothing {
                    break;
                }
            }
            txn.rollback().await;
            txn = txn.again();
        }
        Ok(())
    }

    /// Reads, and then increments one of the keys that were read. Some attempts first write a key
    /// or lock a range.
    async fn attempt(
        &self,
        worker: &mut Worker,
        txn: &ReadWrite,
        query: &Query,
        op: &mut Operation,
    ) -> Result<(), Error> {
        let write = |op: &mut Operation, key: &Key, number| {
            let cell = Cell::number(txn.id(), number);
            stamped::put(txn, key.clone(), &cell);
            op.writes.insert(key.clone(), cell);
        };
        let mode = *worker.one_of(&[LockMode::Shared, LockMode::Exclusive]);
        match worker.rng.random_range(0..10) {
            0..3 => write(op, worker.one_of(&self.keys), 0),
            3 => txn.lock(worker.one_of(&query.read.ranges), mode).await?,
            _ => {}
        }
        op.reads =
            self.read(query, |read| async move { txn.read_ranges(&read, mode).await }).await?;
        for (key, own) in &op.writes {
            if let Some(seen) = op.reads.remove(key).filter(|seen| seen.as_ref() != Some(own)) {
                self.report(format!("{} wrote {key:?}, and then read {seen:?}", txn.id()));
            }
        }
        let read: Vec<Key> = op.reads.keys().cloned().collect();
        for key in worker.some_of(&read, 1) {
            let next = number(op.reads[&key].as_ref()) + 1;
            write(op, &key, next);
        }
        Ok(())
    }
}

/// Returns what is wrong with the form of a page, if anything.
fn flaw(read: &RangeRead, page: &Page) -> Option<&'static str> {
    let covered = read.covered(page.resume.as_ref());
    let mut keys: Vec<&[u8]> = page.rows.iter().map(|row| row.key).collect();
    if read.is_backward {
        keys.reverse();
    }
    if keys.len() > read.rows as usize {
        Some("too many rows")
    } else if !keys.is_sorted_by(|one, next| one < next) {
        Some("rows out of order")
    } else if !keys.iter().all(|key| covered.iter().any(|range| range.contains(key))) {
        Some("a row outside the page")
    } else if covered.is_empty() {
        Some("no progress")
    } else if page.resume.as_ref().is_some_and(|resume| read.rest(resume).is_empty()) {
        Some("nothing to resume")
    } else {
        None
    }
}

impl Workload for Ranges {
    fn opening(&self) -> Vec<(Key, CellValue)> {
        self.keys.iter().step_by(2).map(|key| (key.clone(), CellValue::Number(0))).collect()
    }

    fn turn<'a>(&'a self, worker: &'a mut Worker) -> BoxFuture<'a, ()> {
        async move {
            // A turn that fails has no effect, so the history does not need it.
            let _ = if worker.rng.random_bool(0.4) {
                self.snapshot(worker).await
            } else {
                self.transact(worker).await
            };
        }
        .boxed()
    }

    fn judge(&self, _: &[Operation]) -> Result<(), Violation> {
        self.malformed.lock().take().map_or(Ok(()), Err)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::keys::Row;
    use truetime::Timestamp;

    #[test]
    fn catches_malformed_pages() {
        let ranges = vec![KeyRange { start: "b".into(), end: "f".into() }];
        let read = RangeRead { is_backward: true, ..RangeRead::new(ranges, 2) };
        let judge = |keys: &[&'static str], resume: Option<&'static str>| {
            let row = |key| Row { key, value: Key::new(), written: Timestamp::MIN };
            let rows = keys.iter().copied().map(Key::from).map(row).collect();
            flaw(&read, &Page { rows, resume: resume.map(Key::from) })
        };
        assert_eq!(judge(&["e", "d"], Some("d")), None);
        assert_eq!(judge(&["e", "d", "c"], None), Some("too many rows"));
        assert_eq!(judge(&["d", "e"], None), Some("rows out of order"));
        assert_eq!(judge(&["e", "c"], Some("d")), Some("a row outside the page"));
        assert_eq!(judge(&[], Some("f")), Some("no progress"));
        assert_eq!(judge(&["b"], Some("b")), Some("nothing to resume"));
    }
}

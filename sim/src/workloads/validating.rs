//! Optimistic transactions (X33) beside locking ones. Each reads several rows, by their keys or as a
//! range, and writes one. So without validation, it commits rows that are outdated at its timestamp.

use super::yielding::ending;
use super::{Worker, Workload, keys, number, stamped};
use crate::history::{Cell, CellValue, Kind, Operation, Violation};
use crate::options::Options;
use futures::FutureExt;
use futures::future::BoxFuture;
use proto::keys::Value;
use proto::ranges::RangeRead;
use proto::request::LockMode;
use proto::{Error, Key, KeyRange};
use rand::RngExt;
use std::collections::BTreeMap;
use txn::client::Isolation;
use txn::client::ReadWrite;

/// Rows in key order. Every second one is missing at first.
pub(crate) struct Validating {
    rows: Vec<Key>,
}

impl Validating {
    pub fn new(options: &Options) -> Validating {
        Validating { rows: keys(options, options.keys.max(8), "row") }
    }

    async fn transact(&self, worker: &mut Worker) -> Result<(), Error> {
        let began_ns = worker.now_ns();
        let is_optimistic = worker.rng.random_bool(0.7);
        let isolation = if is_optimistic { Isolation::Optimistic } else { Isolation::Serializable };
        let txn = worker.client.begin_as(isolation.into())?;
        let mut op = worker.operation(txn.id(), Kind::ReadWrite, began_ns);
        let first = worker.rng.random_range(0..self.rows.len() - 3);
        let (rows, end) = (&self.rows[first..first + 3], &self.rows[first + 3]);
        let found = read(&txn, rows, end, worker.rng.random_range(0..3)).await?;
        for row in rows {
            let cell = found.get(row).and_then(|value| stamped::decode(value));
            op.reads.insert(row.clone(), cell.map(|(cell, _)| cell));
        }
        let pause_us = worker.rng.random_range(0..20_000);
        worker.pause_us(pause_us).await;
        if worker.rng.random_bool(0.8) {
            let row = worker.one_of(&self.rows).clone();
            let largest = op.reads.values().map(|cell| number(cell.as_ref())).max();
            let cell = Cell::number(txn.id(), largest.unwrap_or_default() + 1);
            stamped::put(&txn, row.clone(), &cell);
            op.writes.insert(row, cell);
        }
        let ending = ending(txn.commit().await);
        worker.record(op, ending);
        Ok(())
    }
}

/// Reads the `rows`, which are all that can exist before `end`, with one of three calls.
async fn read(
    txn: &ReadWrite,
    rows: &[Key],
    end: &Key,
    call: u8,
) -> Result<BTreeMap<Key, Value>, Error> {
    let range = KeyRange { start: rows[0].clone(), end: end.clone() };
    let mut found = Vec::new();
    match call {
        0 => {
            let values = rows.iter().cloned().zip(txn.get_many(rows, LockMode::Shared).await?);
            return Ok(values.filter_map(|(row, value)| Some((row, value?))).collect());
        }
        1 => found = txn.scan_all(&range, LockMode::Shared).await?,
        _ => {
            let mut read = RangeRead::new(vec![range], 1);
            while !read.ranges.is_empty() {
                let page = txn.read_ranges(&read, LockMode::Shared).await?;
                read.ranges = page.resume.as_ref().map_or(Vec::new(), |resume| read.rest(resume));
                found.extend(page.rows);
            }
        }
    }
    Ok(found.into_iter().map(|row| (row.key, row.value)).collect())
}

impl Workload for Validating {
    fn opening(&self) -> Vec<(Key, CellValue)> {
        self.rows.iter().step_by(2).map(|row| (row.clone(), CellValue::Number(0))).collect()
    }

    fn turn<'a>(&'a self, worker: &'a mut Worker) -> BoxFuture<'a, ()> {
        // A turn that fails has no effect, so the history does not need it.
        self.transact(worker).map(drop).boxed()
    }

    fn judge(&self, _: &[Operation]) -> Result<(), Violation> {
        Ok(())
    }
}

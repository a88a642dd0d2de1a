//! Clients leave a transaction idle while a younger one needs its row (X25), and cancel their own
//! commits at random moments (X24). Others have snapshot isolation (X29), which is serializable here
//! because they write every row that they read.
//!
//! If an idle transaction kept its locks, its client would never finish. If it lost them and still
//! committed, or a cancelled commit took effect, the general checkers would see a wrong count.

use super::{Plan, Worker, Workload, keys, number, stamped};
use crate::history::{Cell, CellValue, Ending, Kind, Operation, Violation};
use crate::options::Options;
use futures::FutureExt;
use futures::future::{BoxFuture, join, select};
use proto::request::{LockMode, Outcome, Receipt};
use proto::{Error, Key};
use rand::RngExt;
use std::pin::pin;
use std::time::Duration;
use txn::client::Isolation;
use txn::client::{ReadWrite, TimestampBound};

/// The interval at which an idle transaction is kept alive.
const MARK_EVERY: Duration = Duration::from_millis(200);

/// The rows that clients increment.
pub(crate) struct Yielding {
    rows: Vec<Key>,
}

impl Yielding {
    pub fn new(options: &Options) -> Yielding {
        Yielding { rows: keys(options, options.keys.max(2), "row") }
    }

    /// Begins a transaction that has read some rows, and has buffered their increments.
    async fn increment(&self, worker: &mut Worker) -> Result<(ReadWrite, Operation), Error> {
        let rows = worker.some_of(&self.rows, 2);
        let began_ns = worker.now_ns();
        let has_snapshot = worker.rng.random_bool(0.4);
        let isolation = if has_snapshot { Isolation::SNAPSHOT } else { Isolation::Serializable };
        let txn = worker.client.begin_as(isolation.into())?.viewing();
        let mut op = worker.operation(txn.id(), Kind::ReadWrite, began_ns);
        let mode = *worker.one_of(&[LockMode::Shared, LockMode::Exclusive]);
        for (row, value) in rows.iter().zip(txn.get_many(&rows, mode).await?) {
            let read = value.and_then(|value| stamped::decode(&value)).map(|(cell, _)| cell);
            let cell = Cell::number(txn.id(), number(read.as_ref()) + 1);
            stamped::put(&txn, row.clone(), &cell);
            op.reads.insert(row.clone(), read);
            op.writes.insert(row.clone(), cell);
        }
        Ok((txn, op))
    }

    async fn idle(&self, worker: &mut Worker) -> Result<(), Error> {
        let (txn, op) = self.increment(worker).await?;
        let rows = op.reads.keys().take(1).cloned().collect();
        let plan = Plan::new(rows, LockMode::Exclusive, |_, reads| {
            let next = |cell: &Option<Cell>| CellValue::Number(number(cell.as_ref()) + 1);
            reads.iter().map(|(row, cell)| (row.clone(), next(cell))).collect()
        });
        let client = worker.client.clone();
        let stay_idle = async {
            loop {
                let _ = txn.mark_idle().await; // the commit reports the loss of a lock
                client.pause(MARK_EVERY).await;
            }
        };
        let is_needed = worker.rng.random_bool(0.7);
        let other = async {
            client.pause(MARK_EVERY / 10).await;
            if is_needed {
                worker.transact(&plan).await;
            }
        };
        select(pin!(stay_idle), pin!(other)).await;
        let ending = ending(txn.commit().await);
        worker.record(op, ending);
        Ok(())
    }

    async fn cancel(&self, worker: &mut Worker) -> Result<(), Error> {
        let (txn, op) = self.increment(worker).await?;
        let pause = Duration::from_micros(worker.rng.random_range(0..10_000));
        let cancel = async {
            worker.client.pause(pause).await;
            txn.cancel().await
        };
        let ending = match join(txn.commit(), cancel).await {
            (_, Ok(Outcome::Aborted)) => Ending::Nothing,
            (_, Ok(Outcome::Committed(at))) => Ending::At(at),
            (committed, Err(_)) => ending(committed),
        };
        worker.record(op, ending);
        Ok(())
    }
}

pub(super) fn ending(committed: Result<Receipt, Error>) -> Ending {
    match committed {
        Ok(receipt) => Ending::At(receipt.timestamp),
        Err(Error::Aborted { .. }) => Ending::Nothing,
        Err(_) => Ending::Unknown,
    }
}

impl Workload for Yielding {
    fn opening(&self) -> Vec<(Key, CellValue)> {
        self.rows.iter().map(|row| (row.clone(), CellValue::Number(0))).collect()
    }

    fn turn<'a>(&'a self, worker: &'a mut Worker) -> BoxFuture<'a, ()> {
        async move {
            // A turn that fails has no effect, so the history does not need it.
            match worker.rng.random_range(0..3) {
                0 => drop(self.idle(worker).await),
                1 => drop(self.cancel(worker).await),
                _ => drop(worker.snapshot(TimestampBound::Strong, &self.rows).await),
            }
        }
        .boxed()
    }

    fn judge(&self, _: &[Operation]) -> Result<(), Violation> {
        Ok(())
    }
}

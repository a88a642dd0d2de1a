//! One transaction rewrites a hundred portions, beside small work and readers of all its rows.
//!
//! All rows of one commit hold its timestamp. So a reader sees a part of a commit, or a missing one.

use super::yielding::Yielding;
use super::{Worker, Workload};
use crate::history::{CellValue, Operation, Violation};
use crate::options::Options;
use crate::sizes::SCALED;
use futures::FutureExt;
use futures::future::{BoxFuture, join};
use parking_lot::Mutex;
use proto::request::{LockMode, Outcome};
use proto::{Error, Key, KeyRange, Value};
use rand::RngExt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{Client, TimestampBound};

const ROWS: usize = 100 * SCALED.portion_keys;
/// With portions of the real size, these would be over 10,000.
const OUTCOMES: usize = 11 * SCALED.portion_keys;
/// A commit waits this long, which is beyond the time after which a group returns it.
const HELD_FOR: Duration = Duration::from_millis(1_500);

pub(crate) struct Bulk {
    small: Yielding,
    is_rewriting: AtomicBool,
    has_outcomes: AtomicBool,
    /// The timestamp of the last acknowledged rewrite.
    pub rewritten: Mutex<Option<Timestamp>>,
    violations: Mutex<Vec<Violation>>,
}

impl Bulk {
    pub fn new(options: &Options) -> Bulk {
        let (is_rewriting, has_outcomes, rewritten, violations) = Default::default();
        Bulk { small: Yielding::new(options), is_rewriting, has_outcomes, rewritten, violations }
    }

    fn report(&self, checker: &'static str, rule: &str, message: String) {
        self.violations.lock().push(Violation::new(checker, rule, message));
    }

    pub fn violations(&self) -> Vec<Violation> {
        self.violations.lock().clone()
    }

    /// The rows lie behind the first small row, so that they move with it.
    fn key(&self, rest: &str) -> Key {
        [&self.small.opening()[0].0[..], b"/", rest.as_bytes()].concat().into()
    }

    /// The key that a rewrite writes at this position.
    fn row(&self, position: usize) -> Key {
        self.key(&format!("row{:04}", position * 7 % ROWS))
    }

    /// Leaves so many outcomes that a step cannot handle them all (Z4).
    async fn leave_outcomes(&self, client: &Client) -> Result<(), Error> {
        for _ in 0..OUTCOMES {
            let txn = client.begin()?;
            txn.put(self.key("outcome"), Value::new());
            txn.commit().await?;
        }
        Ok(())
    }

    async fn rewrite(&self, client: &Client) -> Result<(), Error> {
        let txn = client.begin()?;
        for row in 0..ROWS {
            txn.put_stamped(self.row(row), Value::from_static(&[0; 8]), vec![0]);
            txn.spill().await?;
        }
        let at = txn.commit().await?.timestamp;
        *self.rewritten.lock() = Some(at);
        let (some, all) = join(self.lock_some(client, at), self.read_all(client)).await;
        all.and(some)
    }

    /// Locks and reads rows of six portions, after their commit at `at` (Z21).
    async fn lock_some(&self, client: &Client, at: Timestamp) -> Result<(), Error> {
        let txn = client.begin()?;
        let keys = Vec::from_iter((ROWS / 7..ROWS).step_by(ROWS / 6).map(|at| self.row(at)));
        let rows = txn.get_many(&keys, LockMode::Shared).await?;
        txn.commit().await?;
        let stamp = |value: Option<Value>| Some(u64::from_le_bytes(value?[..].try_into().ok()?));
        let oldest = rows.into_iter().map(stamp).min().flatten();
        if oldest < Some(at.micros()) {
            self.report("history", "Z21", format!("a lock after {at} finds a row of {oldest:?}"));
        }
        Ok(())
    }

    async fn read_all(&self, client: &Client) -> Result<(), Error> {
        let known = *self.rewritten.lock();
        let rows = client
            .snapshot(TimestampBound::Strong)?
            .scan_all(&KeyRange { start: self.key("row"), end: self.key("s") })
            .await?;
        let newest = rows.iter().map(|row| row.written).max();
        let Some(at) = newest.max(known) else { return Ok(()) };
        let count = rows
            .iter()
            .filter(|row| row.written == at && row.value == at.micros().to_le_bytes()[..])
            .count();
        if count != ROWS {
            self.report(
                "snapshot",
                "Z10",
                format!("a read sees {count} of the {ROWS} rows at {at}"),
            );
        }
        Ok(())
    }

    /// Cancels a commit that waits for an older reader.
    async fn leave(&self, client: &Client) -> Result<(), Error> {
        let (reader, writer) = (client.begin()?, client.begin()?);
        let key = self.key(&format!("wait{}", reader.id()));
        reader.get_many(std::slice::from_ref(&key), LockMode::Shared).await?;
        writer.put(key, Value::new());
        let cancel = async {
            client.pause(HELD_FOR).await;
            let outcome = writer.cancel().await;
            reader.rollback().await;
            outcome
        };
        if let (Ok(receipt), Ok(Outcome::Aborted)) = join(writer.commit(), cancel).await {
            self.report(
                "history",
                "Z19",
                format!(
                    "{} was cancelled, and has committed at {}",
                    writer.id(),
                    receipt.timestamp
                ),
            );
        }
        Ok(())
    }

    /// Tries to clear a row that a snapshot still needs.
    async fn clear(&self, client: &Client) -> Result<(), Error> {
        let txn = client.begin()?;
        let key = self.key(&format!("old{}.", txn.id()));
        txn.put(key.clone(), Value::new());
        let at = txn.commit().await?.timestamp;
        let txn = client.begin()?;
        txn.clear(&KeyRange::prefix(&key), at.next()).await?;
        client.passed(txn.commit().await?.timestamp).await?;
        client.snapshot(TimestampBound::Strong)?.get(&key).await?;
        if client.snapshot(TimestampBound::ReadTimestamp(at))?.get(&key).await?.is_none() {
            self.report("pins", "Z12", format!("a read at {at} lacks a cleared row"));
        }
        Ok(())
    }
}

impl Workload for Bulk {
    fn opening(&self) -> Vec<(Key, CellValue)> {
        self.small.opening()
    }

    fn turn<'a>(&'a self, worker: &'a mut Worker) -> BoxFuture<'a, ()> {
        async move {
            let client = &worker.client.clone();
            // A turn that fails leaves nothing to check.
            match worker.rng.random_range(0..16) {
                0..4 if !self.is_rewriting.swap(true, Ordering::Relaxed) => {
                    drop(self.rewrite(client).await);
                    self.is_rewriting.store(false, Ordering::Relaxed);
                }
                4 | 5 => drop(self.read_all(client).await),
                6 => drop(self.leave(client).await),
                7 => drop(self.clear(client).await),
                8 if !self.has_outcomes.swap(true, Ordering::Relaxed) => {
                    drop(self.leave_outcomes(client).await)
                }
                _ => self.small.turn(worker).await,
            }
        }
        .boxed()
    }

    fn judge(&self, _: &[Operation]) -> Result<(), Violation> {
        Ok(())
    }
}

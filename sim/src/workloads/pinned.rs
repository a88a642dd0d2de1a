//! Clients pin snapshots and read them repeatedly, for much longer than history is kept. In other
//! turns, they write or read from any replica, as in [`follower_reads`](super::follower_reads)
//! (R5).

use super::follower_reads::FollowerReads;
use super::{Worker, Workload};
use crate::checkers::pins::{self, Refused};
use crate::history::{CellValue, Operation, Violation};
use crate::options::Options;
use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::{Error, Key};
use rand::RngExt;
use std::time::Duration;
use txn::client::{Pinned, TimestampBound};

/// In each turn, a client either pins a snapshot, or writes or reads as in [`FollowerReads`].
pub struct PinnedReads {
    others: FollowerReads,
    keys: Vec<Key>,
    retention_us: u64,
    refused: Mutex<Vec<Refused>>,
}

impl PinnedReads {
    /// Creates the keys for a run.
    pub fn new(options: &Options) -> PinnedReads {
        let others = FollowerReads::new(options);
        let keys = others.opening().into_iter().map(|(key, _)| key).collect();
        let retention_us = options.retention_ms * 1_000;
        PinnedReads { others, keys, retention_us, refused: Mutex::default() }
    }

    /// Pins a snapshot and reads it for a while, then either releases it or lets it expire.
    async fn hold(&self, worker: &mut Worker) {
        let Ok(now) = worker.client.now() else { return };
        let at = now.latest().minus_micros(worker.rng.random_range(0..self.retention_us));
        let periods = [2, 10, 1_000][worker.rng.random_range(0..3)];
        let period = Duration::from_micros(self.retention_us * periods);
        let Ok(pinned) = worker.client.pin(at, period).await else { return };
        for _ in 0..worker.rng.random_range(3..12) {
            let pause_us = worker.rng.random_range(0..self.retention_us);
            worker.pause_us(pause_us).await;
            if !self.read(worker, pinned).await {
                return;
            }
        }
        if worker.rng.random_bool(0.7) {
            let _ = worker.client.unpin(pinned).await;
        }
    }

    /// Reads a snapshot, retrying on errors. Returns false if the snapshot is rejected as too old,
    /// or if its pin expires before a read succeeds.
    async fn read(&self, worker: &mut Worker, pinned: Pinned) -> bool {
        let Pinned { at, until, .. } = pinned;
        loop {
            let count = worker.rng.random_range(1..=self.keys.len());
            let keys = worker.some_of(&self.keys, count);
            match worker.try_snapshot(TimestampBound::ReadTimestamp(at), &keys).await {
                Ok(_) => return true,
                Err(Error::SnapshotTooOld { .. }) => {
                    // A pin ends by cluster time, which can be far from absolute time (T14).
                    crate::keepers::await_bound(&worker.client).await;
                    let now =
                        crate::keepers::is_wanted().then(|| worker.client.now().ok()).flatten();
                    let heard_ns = now.map_or(worker.now_ns(), |now| now.latest().micros() * 1_000);
                    self.refused.lock().push(Refused { at, until, heard_ns });
                    return false;
                }
                Err(_) => worker.pause_us(10_000).await,
            }
            if worker.client.now().is_ok_and(|now| now.after(until)) {
                return false;
            }
        }
    }
}

impl Workload for PinnedReads {
    fn opening(&self) -> Vec<(Key, CellValue)> {
        self.others.opening()
    }

    fn turn<'a>(&'a self, worker: &'a mut Worker) -> BoxFuture<'a, ()> {
        async move {
            if worker.rng.random_bool(0.15) {
                self.hold(worker).await
            } else {
                self.others.turn(worker).await
            }
        }
        .boxed()
    }

    fn judge(&self, _: &[Operation]) -> Result<(), Violation> {
        pins::check(&self.refused.lock())
    }
}

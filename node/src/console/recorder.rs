//! What one process has measured: now, and in each step of the last hour.

use crate::console::statements;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use spanserver::runtime::{Meters, Node};
use sql::Databases;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use txn::histogram::Histogram;

/// The length of a step. All servers begin their steps at the same multiples of it.
pub(super) const STEP_MS: u64 = 10_000;
/// The number of steps that are kept.
pub(super) const STEPS_MAX: usize = 360;
/// The names of the histograms of a step, in their order.
pub(super) const SERIES: [&str; 6] =
    ["commit", "read", "statement", "commit_wait", "lock_wait", "sync"];
/// The topics that servers ask each other about.
pub(super) const HISTORY: &str = "history";
pub(super) const LAST_MINUTE: &str = "last minute";
pub(super) const STATEMENTS: &str = "statements";

/// The totals at one instant.
#[derive(Clone, Copy)]
struct Totals {
    at: Instant,
    unix_ms: u64,
    aborts: u64,
    series: [Histogram; SERIES.len()],
}

/// What has happened in one step, or in the part of it that has passed.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Step {
    /// The start of the step, in Unix time.
    pub at_ms: u64,
    /// The time that was measured.
    pub length_ms: u64,
    pub aborts: u64,
    /// For each of [`SERIES`], the sum and the buckets that are not empty.
    series: Vec<(u64, Vec<(usize, u64)>)>,
}

impl Step {
    fn between(before: &Totals, after: &Totals) -> Step {
        let sparse = |(after, before): (&Histogram, &Histogram)| {
            let Histogram { buckets, sum_us } = *after - *before;
            (sum_us, buckets.into_iter().enumerate().filter(|(_, count)| *count > 0).collect())
        };
        Step {
            at_ms: before.unix_ms / STEP_MS * STEP_MS,
            length_ms: after.at.duration_since(before.at).as_millis() as u64,
            aborts: after.aborts.saturating_sub(before.aborts),
            series: after.series.iter().zip(&before.series).map(sparse).collect(),
        }
    }

    /// The histogram of one of [`SERIES`].
    pub fn histogram(&self, series: usize) -> Histogram {
        let Some((sum_us, buckets)) = self.series.get(series) else { return Histogram::default() };
        let count =
            |index| buckets.iter().find(|(of, _)| *of == index).map_or(0, |(_, count)| *count);
        Histogram { buckets: std::array::from_fn(count), sum_us: *sum_us }
    }
}

/// Measures the servers and statements of this process.
pub struct Recorder {
    nodes: Vec<Arc<Node>>,
    databases: Arc<Databases>,
    /// The complete steps, oldest first, and the totals at the end of the last.
    past: Mutex<(VecDeque<Step>, Option<Totals>)>,
}

impl Recorder {
    /// Creates a recorder. The caller must [`run`](Self::run) it.
    pub fn new(nodes: Vec<Arc<Node>>, databases: Arc<Databases>) -> Arc<Recorder> {
        Arc::new(Recorder { nodes, databases, past: Mutex::default() })
    }

    /// The databases whose statements are measured.
    pub fn databases(&self) -> &Arc<Databases> {
        &self.databases
    }

    /// The measurements of all servers in this process.
    pub async fn meters(&self) -> Meters {
        let mut all = Meters::default();
        for node in &self.nodes {
            let Meters {
                commits,
                reads,
                commit_waits,
                syncs,
                tally,
                follower_lag,
                longest_step_us,
                ..
            } = node.meters().await;
            all.commits += commits;
            all.reads += reads;
            all.commit_waits += commit_waits;
            all.syncs += syncs;
            all.tally += tally;
            all.longest_step_us = all.longest_step_us.max(longest_step_us);
            all.follower_lag = all.follower_lag.max(follower_lag);
        }
        all
    }

    async fn totals(&self) -> Totals {
        let Meters { commits, reads, commit_waits, syncs, tally, .. } = self.meters().await;
        let statements = self.databases.statement_totals().times;
        let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        Totals {
            at: Instant::now(),
            unix_ms: since.as_millis() as u64,
            aborts: tally.aborts.iter().sum(),
            series: [commits, reads, statements, commit_waits, tally.lock_waits, syncs],
        }
    }

    /// Records each step until the future is dropped.
    pub async fn run(self: Arc<Self>) {
        loop {
            let now = self.totals().await;
            {
                let (steps, last) = &mut *self.past.lock();
                steps.extend(last.replace(now).map(|last| Step::between(&last, &now)));
                steps.drain(..steps.len().saturating_sub(STEPS_MAX));
            }
            tokio::time::sleep(Duration::from_millis(STEP_MS - now.unix_ms % STEP_MS + 1)).await;
        }
    }

    /// What this process knows about a topic, for the console of any server.
    pub async fn measure(&self, topic: &str) -> Value {
        let count = match topic {
            HISTORY => STEPS_MAX,
            LAST_MINUTE => (60_000 / STEP_MS) as usize,
            STATEMENTS => return json!(statements::of_process(&self.databases)),
            _ => return Value::Null,
        };
        let now = self.totals().await;
        let (steps, last) = &*self.past.lock();
        let complete = steps.iter().skip(steps.len().saturating_sub(count)).cloned();
        json!(
            complete
                .chain(last.iter().map(|last| Step::between(last, &now)))
                .collect::<Vec<Step>>()
        )
    }
}

//! The thread that frees disk space. It removes rows that no group holds any more, raises the
//! engine's horizon (R5, R10), and compacts deleted rows (R11). It also marks how much of the log is
//! synced (Y1), verifies the files (Y6) and follows the repair of damage (Y5). No other thread waits
//! for it.
//!
//! All work is done in short steps. Between two steps the thread can stop, or accept a request to
//! compact the whole disk.

use super::node::Shared;
use super::shard::ShardEvent;
use super::spawn;
use crate::server::Horizons;
use crate::storage::{Damage, Engine, StorageError, mark_syncs};
use crossbeam::channel::{self, Receiver, RecvTimeoutError};
use proto::Error;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// How often the horizon is raised. Versions that are visible only below the horizon may then be
/// removed (R5). A read that has already begun has one interval to finish.
pub(super) const COLLECT_EVERY: Duration = Duration::from_secs(60);

/// Pause between two steps, so that other work can use the disk. If there is nothing to do, the
/// thread checks again after `LOOK_EVERY`.
const STEP_EVERY: Duration = Duration::from_millis(20);
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The least time between two marks (Y1).
const MARK_EVERY: Duration = Duration::from_secs(1);

/// How long to wait for the shards. A shard without a clock bound answers too.
const SHARDS_WAIT: Duration = Duration::from_secs(10);

/// A request to compact the whole disk. The reply has the disk's size before and after, in bytes.
pub(super) type Compact = oneshot::Sender<Result<(u64, u64), Error>>;

/// A requested compaction in progress.
struct Compaction {
    reply: Compact,
    bytes_before: u64,
    /// The position for [`Engine::compact_from`].
    from: Vec<u8>,
}

struct Housekeeper<'a> {
    shared: &'a Arc<Shared>,
    engine: &'a dyn Engine,
    /// What the shards reported in the previous round.
    reported: Horizons,
    compaction: Option<Compaction>,
}

/// Starts the thread that frees disk space. It runs until the sender of `requests` is dropped.
pub(super) fn start(
    shared: Arc<Shared>,
    engine: Arc<dyn Engine>,
    requests: Receiver<Compact>,
    collect_every: Duration,
) -> JoinHandle<()> {
    let name = format!("{}-house", shared.node);
    spawn(name, move || {
        let shared = &shared;
        let engine = engine.as_ref();
        let reported = Horizons::default();
        Housekeeper { shared, engine, reported, compaction: None }.run(&requests, collect_every);
    })
}

impl Housekeeper<'_> {
    fn run(&mut self, requests: &Receiver<Compact>, collect_every: Duration) {
        let idle_pause = LOOK_EVERY.min(collect_every);
        let mut collected = Instant::now();
        let mut marked = Instant::now();
        let mut pause = idle_pause;
        loop {
            match requests.recv_timeout(pause) {
                Ok(reply) => self.begin_compaction(reply),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            if marked.elapsed() >= MARK_EVERY {
                mark_syncs(self.engine);
                self.engine.rest();
                let owed = self.shared.space.lock().owed;
                self.engine.mind_room(owed);
                self.follow_damage();
                marked = Instant::now();
            }
            if collected.elapsed() >= collect_every {
                self.collect();
                collected = Instant::now();
            }
            pause = match self.step() {
                true if self.compaction.is_some() => Duration::ZERO, // its caller waits
                true => STEP_EVERY,
                false => idle_pause,
            };
        }
    }

    /// Does one step of the pending work. Returns whether more may be left.
    fn step(&mut self) -> bool {
        let sweeps = self.engine.sweep();
        let sweeps =
            sweeps.unwrap_or_else(|error| self.fail("removing rows of moved ranges", &error));
        // A compaction ends if its caller has left.
        self.compaction.take_if(|compaction| compaction.reply.is_closed());
        // A requested compaction follows the sweep, so that it frees the swept rows too.
        if let Some(compaction) = self.compaction.take_if(|_| !sweeps) {
            self.continue_compaction(compaction);
            return true;
        }
        // A failed compaction loses nothing. If the disk is unusable, the next write fails too.
        let reclaims = self.engine.reclaim().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot free the space of deleted rows");
            false
        });
        self.verify() || sweeps || reclaims
    }

    /// Reminds the groups of their damage, and removes a damaged file that none of them needs.
    fn follow_damage(&self) {
        self.shared.report_damage(self.engine);
        if self.engine.damage().is_removable {
            self.shared.remove_damage();
        }
    }

    /// Does one step of a verification. Returns whether more is left. Known damage pauses it.
    fn verify(&self) -> bool {
        let step = self.shared.verification.lock().next_step();
        let Some((from, bytes)) = step.filter(|_| self.engine.damage() == Damage::default()) else {
            return false;
        };
        match self.engine.verify(&from, bytes) {
            Ok(next) => self.shared.verification.lock().advance(&from, next),
            Err(error) => self.shared.read_failed(self.engine, "verifying the files", &error),
        }
        true
    }

    /// Handles an error of a write. Returns `false`, because no work is left.
    fn fail(&self, doing: &str, error: &StorageError) -> bool {
        self.shared.write_failed(self.engine, doing, error);
        false
    }

    /// Raises the engine's horizon to what the shards reported in the previous round (R5). Since
    /// then, the shards have refused reads below that value, so no read in progress needs the
    /// removed versions.
    fn collect(&mut self) {
        let Some(horizons) = self.horizons() else { return };
        let previous = std::mem::replace(&mut self.reported, horizons);
        self.raise(previous);
        if let Err(error) = self.engine.note_deletions(horizons.newest_write()) {
            self.fail("flushing deletions", &error);
        }
    }

    fn raise(&self, horizons: Horizons) {
        if let Some(horizon) = horizons.of_disk()
            && let Err(error) = self.engine.keep_history_from(horizon)
        {
            self.fail("collecting old versions", &error);
        }
    }

    /// Accepts a request. The horizon rises at once: a read in progress below it fails as too old,
    /// as it would when its group checks the result.
    fn begin_compaction(&mut self, reply: Compact) {
        let node = self.shared.node;
        let refusal = if self.compaction.as_ref().is_some_and(|other| !other.reply.is_closed()) {
            Error::FailedPrecondition(format!("{node} is already compacting its disk"))
        } else if let Some(horizons) = self.horizons() {
            let bytes_before = self.engine.stats().disk_bytes;
            self.raise(horizons);
            self.compaction = Some(Compaction { reply, bytes_before, from: Vec::new() });
            return;
        } else {
            Error::ResourceExhausted(format!("{node} is too busy to compact its disk; try again"))
        };
        let _ = reply.send(Err(refusal)); // fails if the caller has left
    }

    fn continue_compaction(&mut self, compaction: Compaction) {
        let result = match self.engine.compact_from(&compaction.from) {
            Ok(Some(from)) => {
                self.compaction = Some(Compaction { from, ..compaction });
                return;
            }
            Ok(None) => Ok((compaction.bytes_before, self.engine.stats().disk_bytes)),
            Err(error) => Err(Error::FailedPrecondition(error.to_string())),
        };
        let _ = compaction.reply.send(result); // fails if the caller has left
    }

    /// The horizons of all groups of the node, or `None` if a shard does not answer.
    fn horizons(&self) -> Option<Horizons> {
        let stations = &self.shared.stations;
        let (answer, answers) = channel::bounded(stations.len());
        self.shared.tell(|| ShardEvent::Horizons(answer.clone()));
        drop(answer); // a shard that stops then ends the wait
        let deadline = Instant::now() + SHARDS_WAIT;
        let all: Option<Vec<_>> =
            stations.iter().map(|_| answers.recv_deadline(deadline).ok()).collect();
        all?.into_iter().reduce(Horizons::and)
    }
}

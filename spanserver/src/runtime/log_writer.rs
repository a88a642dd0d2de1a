//! The thread that writes the log. It combines all shards' writes since the last sync into one
//! batch with one sync (group commit across all groups, P5). It then sends the messages to other
//! nodes that have waited for the sync (P11).

use super::meters::micros;
use super::node::Shared;
use super::shard::ShardEvent;
use super::spawn;
use crate::storage::{Durability, Engine, StorageError, WriteOp, mark_syncs};
use crate::{Envelope, Input, Persist};
use crossbeam::channel::Receiver;
use proto::NodeId;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// If no write follows a sync within this time, the end of the sync is recorded separately (P12).
const NOTE_WITHIN: Duration = Duration::from_millis(100);

pub(super) enum Job {
    Write {
        shard: usize,
        persist: Persist,
        /// The messages to send after the sync.
        held: Vec<(NodeId, Envelope)>,
        /// Whether this write is counted in [`Shared::long_writes`].
        is_long: bool,
    },
    Stop,
}

pub(super) fn start(
    shared: Arc<Shared>,
    engine: Arc<dyn Engine>,
    jobs: Receiver<Job>,
) -> JoinHandle<()> {
    let name = format!("{}-log", shared.node);
    spawn(name, move || {
        let ended = run(&shared, engine.as_ref(), &jobs).and_then(|()| engine.note_syncs());
        if let Err(error) = ended {
            shared.write_failed(engine.as_ref(), "writing the log", &error);
        }
        // The process may exit without dropping the engine.
        mark_syncs(engine.as_ref());
    })
}

/// Waits for the next job.
fn next(engine: &dyn Engine, jobs: &Receiver<Job>) -> Result<Option<Job>, StorageError> {
    if let Ok(job) = jobs.recv_timeout(NOTE_WITHIN) {
        return Ok(Some(job));
    }
    engine.note_syncs()?;
    Ok(jobs.recv().ok())
}

fn run(shared: &Shared, engine: &dyn Engine, jobs: &Receiver<Job>) -> Result<(), StorageError> {
    while let Some(first) = next(engine, jobs)? {
        let mut ops: Vec<WriteOp> = Vec::new();
        let mut answers = Vec::new();
        let mut messages = Vec::new();
        let mut long = 0;
        for job in std::iter::once(first).chain(jobs.try_iter()) {
            match job {
                Job::Write { shard, persist, held, is_long } => {
                    messages.extend(held);
                    long += usize::from(is_long);
                    ops.extend(persist.ops);
                    answers.push((shard, persist.batch));
                }
                Job::Stop => return Ok(()),
            }
        }
        let began = Instant::now();
        engine.write(&ops, Durability::Synced)?;
        let took = micros(began.elapsed());
        shared.meters.lock().syncs.record(took);
        shared.long_writes.fetch_sub(long, Ordering::Relaxed);
        for (to, message) in messages {
            shared.send(to, message);
        }
        for (shard, batch) in answers {
            let _ = shared.inboxes[shard].send(ShardEvent::Core(Input::Persisted { batch }));
        }
    }
    Ok(())
}

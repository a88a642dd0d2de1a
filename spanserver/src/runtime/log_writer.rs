//! The thread that writes the log. It combines all shards' writes since the last sync into one
//! batch with one sync (group commit across all groups, P5). It then sends the messages to other
//! nodes that have waited for the sync (P11).

use super::mailbox::Mailbox;
use super::meters::micros;
use super::node::Shared;
use super::shard::{ShardEvent, Stepper};
use super::spawn;
use crate::group::append;
use crate::storage::{Durability, Engine, StorageError, WriteOp, mark_syncs};
use crate::{Envelope, Input, Persist};
use proto::NodeId;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// If no write follows a sync within this time, the end of the sync is recorded separately (P12).
const NOTE_WITHIN: Duration = Duration::from_millis(100);

/// A sync takes no further batch at this size, so that a vote does not wait long (Z2).
const SYNC_BYTES: usize = 4 << 20;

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
    jobs: Arc<Mailbox<Job>>,
) -> JoinHandle<()> {
    let name = format!("{}-log", shared.node);
    spawn(name, move || {
        let ended = run(&shared, engine.as_ref(), &jobs).and_then(|()| engine.note_syncs());
        if let Err(error) = ended {
            shared.write_failed(engine.as_ref(), "writing the log", &error);
        }
        jobs.close();
        // The process may exit without dropping the engine.
        mark_syncs(engine.as_ref());
    })
}

/// Waits for the next jobs.
fn next(engine: &dyn Engine, jobs: &Mailbox<Job>) -> Result<Vec<Job>, StorageError> {
    if !jobs.wait(NOTE_WITHIN) {
        engine.note_syncs()?;
        while !jobs.wait(Duration::MAX) {}
    }
    Ok(jobs.take(SYNC_BYTES, |job| match job {
        Job::Write { persist, .. } => {
            persist.ops.iter().map(|op| op.payload_bytes() as usize).sum()
        }
        Job::Stop => 0,
    }))
}

fn run(shared: &Shared, engine: &dyn Engine, jobs: &Mailbox<Job>) -> Result<(), StorageError> {
    loop {
        let mut ops: Vec<WriteOp> = Vec::new();
        // The last batch of each shard, which stands for its earlier ones too.
        let mut answers: Vec<(usize, u64)> = Vec::new();
        let mut messages = Vec::new();
        let mut long = 0;
        for job in next(engine, jobs)? {
            match job {
                Job::Write { shard, mut persist, mut held, is_long } => {
                    append(&mut messages, &mut held);
                    long += usize::from(is_long);
                    append(&mut ops, &mut persist.ops);
                    answers.retain(|(other, _)| *other != shard);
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
            // With more to write, the next sync and the shard's step run side by side.
            let stepper = jobs.is_empty().then_some(Stepper::Thread);
            shared.hand_in(shard, ShardEvent::Core(Input::Persisted { batch }), stepper);
        }
    }
}

//! The thread that writes large batches of versions, so that they do not delay heartbeats.
//!
//! ```text
//!   shard ── Job::Write ──▶ this thread ── versions in parts, then the records ──▶ engine
//!     ▲                          │
//!     └───────── Written ────────┘
//! ```
//! A shard sends every write of at least 1 MiB to this thread. It also sends smaller writes while
//! the log writer is busy with such a large write, and those of a step that a caller has run.
//!
//! The versions are loaded in parts ([`Step`]), so that the log writer can write votes in between.
//! Until the applied-slot record is written, no read is served at the timestamps of these versions.

use super::node::Shared;
use super::shard::ShardEvent;
use super::spawn;
use crate::server::LONG_BYTES;
use crate::storage::{Engine, Step, StorageError, WriteOp};
use crossbeam::channel::Receiver;
use std::sync::Arc;
use std::thread::JoinHandle;

/// Maximum size of a part, in bytes. A single version may be larger.
const PART_BYTES: u64 = 4 << 20;

pub(super) enum Job {
    Write { shard: usize, ops: Vec<WriteOp> },
    Stop,
}

pub(super) fn start(
    shared: Arc<Shared>,
    engine: Arc<dyn Engine>,
    jobs: Receiver<Job>,
) -> JoinHandle<()> {
    let name = format!("{}-versions", shared.node);
    spawn(name, move || {
        while let Ok(Job::Write { shard, ops }) = jobs.recv() {
            if let Err(error) = write(engine.as_ref(), ops) {
                return shared.write_failed(engine.as_ref(), "writing versions", &error);
            }
            shared.stations[shard].inbox.send(ShardEvent::Written);
        }
    })
}

fn write(engine: &dyn Engine, ops: Vec<WriteOp>) -> Result<(), StorageError> {
    Step::all(ops, LONG_BYTES as u64, PART_BYTES).iter().try_for_each(|step| step.run(engine))
}

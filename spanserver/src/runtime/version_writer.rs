//! The thread that writes large batches of versions, so that they do not delay heartbeats.
//!
//! ```text
//!   shard ── Job::Write ──▶ this thread ── versions in parts, records in the last ──▶ engine
//!     ▲                          │
//!     └───────── Written ────────┘
//! ```
//! A shard sends every write of at least 1 MiB to this thread. It also sends smaller writes while
//! the log writer is busy with such a large write.
//!
//! The versions are written in parts, so that the log writer can write votes in between. The
//! applied-slot record is written last, so after a crash, the entries are applied again, which
//! rewrites the same versions. Until the record is written, no read is served at the timestamps of
//! these versions.

use super::node::Shared;
use super::shard::ShardEvent;
use super::{fatal, spawn};
use crate::storage::{Durability, Engine, StorageError, WriteOp};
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
                fatal("writing versions", &error);
            }
            let _ = shared.inboxes[shard].send(ShardEvent::Written); // fails during shutdown
        }
    })
}

fn write(engine: &dyn Engine, ops: Vec<WriteOp>) -> Result<(), StorageError> {
    let is_version = |op: &WriteOp| matches!(op, WriteOp::PutVersion { .. });
    let is_record =
        |op: &WriteOp| matches!(op, WriteOp::PutMeta { .. } | WriteOp::DeleteMeta { .. });
    if !ops.iter().all(|op| is_version(op) || is_record(op)) {
        return engine.write(&ops, Durability::Buffered); // these operations must stay in order
    }
    let (versions, records): (Vec<_>, Vec<_>) = ops.into_iter().partition(is_version);
    let mut part = Vec::new();
    let mut bytes = 0;
    for version in versions {
        bytes += version.payload_bytes();
        part.push(version);
        if bytes >= PART_BYTES {
            engine.write(&part, Durability::Buffered)?;
            (part, bytes) = (Vec::new(), 0);
        }
    }
    part.extend(records);
    engine.write(&part, Durability::Buffered)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::Memory;
    use proto::{GroupId, Key, KeyRange, Value};
    use truetime::Timestamp;

    const G: GroupId = GroupId(1);

    fn version(key: &'static str, bytes: u64) -> WriteOp {
        let value = Some(Value::from(vec![7; usize::try_from(bytes).unwrap()]));
        WriteOp::PutVersion { group: G, key: key.into(), at: Timestamp::from_micros(9), value }
    }

    #[test]
    fn versions_are_written_in_parts_and_records_last() {
        let record = || WriteOp::PutMeta { key: b"a".to_vec(), value: b"9".to_vec() };
        let half = PART_BYTES / 2 + 1;
        let all = || vec![version("a", half), record(), version("b", half), version("c", 1)];
        let engine = Memory::new();
        write(&engine, all()).unwrap();
        assert_eq!(engine.stats().batches, 2);
        assert_eq!(engine.read_meta(b"a").unwrap().len(), 1);
        let rows = || {
            let at = Timestamp::from_micros(9);
            engine.scan(G, &KeyRange::all(), at, usize::MAX, usize::MAX).unwrap().rows
        };
        assert_eq!(rows().into_iter().map(|row| row.key).collect::<Vec<Key>>(), ["a", "b", "c"]);

        // The range is dropped first, then its new versions are written.
        let mut ops = vec![WriteOp::DropRange { group: G, range: KeyRange::all() }];
        ops.extend(all());
        write(&engine, ops).unwrap();
        assert_eq!((engine.stats().batches, rows().len()), (3, 3));
    }
}

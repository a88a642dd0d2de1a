//! Snapshot contents (P7): splits a tablet into parts, and builds a tablet from parts.
//!
//! The engine is pinned when the first part is read, so the rows and the meta records are from the
//! same moment, even while commits continue. A part is a list of versions and meta records.

use crate::meta;
use crate::storage::{Engine, Pinned, StorageError, WriteOp};
use bytes::Bytes;
use parking_lot::Mutex;
use paxos::{Base, ChunkContent, ChunkId, ChunkWanted, SNAPSHOT_PART_BYTES, SnapshotId};
use proto::command::{PrepareRecord, Retention};
use proto::round_trip::window_factor;
use proto::stamp::Stamps;
use proto::{GroupId, Key, TxnId, Value, codec};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;
use txn::server::staged::{AllStaged, PortionRecord, Staged};
use txn::server::{Holdings, OutcomeRecord, Replicated};

/// Maximum number of meta records per part.
const PART_RECORDS: usize = 4_096;

/// A version or a meta record in a snapshot part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Piece {
    /// The highest timestamp among the applied entries.
    AppliedAt(Timestamp),
    Prepared(PrepareRecord),
    Outcome(TxnId, OutcomeRecord),
    /// A row version. A value of `None` marks a deletion.
    Version(Key, Timestamp, Option<Value>),
    /// The keys that the group holds.
    Holdings(Holdings),
    /// How long versions are kept.
    Retention(Retention),
    /// The oldest timestamp at which the version history is complete.
    Horizon(Timestamp),
    /// The stamps of a prepared transaction.
    Stamps(TxnId, Vec<Stamps>),
    /// The record of staged portions, which are among the versions.
    Staged(TxnId, Staged),
    /// The record of one of them. It follows the former.
    Portion(TxnId, u32, PortionRecord),
}

/// The position in a snapshot at which a part starts. `Tables` holds an index into the meta
/// records. `Versions` holds the last version before the part, or `None` if the part starts with
/// the first version.
#[derive(Clone, Debug)]
enum Place {
    Tables(usize),
    Versions(Option<(Key, Timestamp)>),
}

/// Where a snapshot continues after the part that was just read.
struct Next {
    /// The start of the next part.
    place: Place,
    /// Whether the part that was read is the last one.
    last: bool,
}

/// A pinned view of the engine for one snapshot.
struct View {
    pinned: Box<dyn Pinned>,
    base: Base,
    tables: Vec<Piece>,
    /// The start position of every part read so far, followed by that of the next part.
    places: Vec<Place>,
    /// This never changes, because a part that is read again must end at the same place.
    part_bytes: usize,
}

/// The pinned views from which a server sends snapshots. They are kept only in memory, because a
/// server that crashes is no longer the leader and does not need them.
#[derive(Default)]
pub struct Pins {
    views: BTreeMap<(GroupId, SnapshotId), Arc<Mutex<View>>>,
    round_trip: Duration,
}

/// A part of a snapshot, as it was read from the disk.
#[derive(Debug)]
pub struct Chunk {
    pub(crate) group: GroupId,
    pub(crate) id: ChunkId,
    /// The snapshot's position and configuration.
    pub(crate) base: Base,
    pub(crate) content: ChunkContent,
}

/// Why a part was not read.
#[derive(Debug)]
pub(crate) enum Unread {
    /// The disk has failed.
    Disk(StorageError),
    /// The disk is sound, so the server continues. The leader requests the part again.
    Refused(StorageError),
}

impl From<StorageError> for Unread {
    fn from(error: StorageError) -> Unread {
        Unread::Disk(error)
    }
}

impl Pins {
    /// Sets the round trip from which later snapshots take the size of their parts.
    pub fn set_round_trip(&mut self, round_trip: Duration) {
        self.round_trip = round_trip;
    }

    /// Reads a snapshot part. Before the call, execute the operations in
    /// [`Output::apply`](crate::Output::apply) from the same step.
    ///
    /// # Errors
    /// I/O errors and corruption, which are fatal.
    pub fn read_chunk(
        &mut self,
        engine: &dyn Engine,
        group: GroupId,
        wanted: ChunkWanted,
    ) -> Result<Chunk, StorageError> {
        let read = self.chunk_job(engine, group, wanted).and_then(ChunkJob::read);
        read.map_err(|(Unread::Disk(error) | Unread::Refused(error))| error)
    }

    /// Pins the engine if this is the first part. Another thread may then read the part (Z1).
    pub(crate) fn chunk_job(
        &mut self,
        engine: &dyn Engine,
        group: GroupId,
        wanted: ChunkWanted,
    ) -> Result<ChunkJob, Unread> {
        let view = match self.views.entry((group, wanted.id)) {
            std::collections::btree_map::Entry::Occupied(view) => view.into_mut(),
            std::collections::btree_map::Entry::Vacant(position) => {
                let part_bytes = SNAPSHOT_PART_BYTES * window_factor(self.round_trip) as usize;
                position.insert(Arc::new(Mutex::new(View::pin(engine, group, part_bytes)?)))
            }
        };
        Ok(ChunkJob { view: view.clone(), group, wanted })
    }

    /// Releases a snapshot's pinned view.
    pub fn forget(&mut self, group: GroupId, id: SnapshotId) {
        self.views.remove(&(group, id));
    }

    /// The number of pinned views.
    pub fn len(&self) -> usize {
        self.views.len()
    }

    /// Whether no view is pinned.
    pub fn is_empty(&self) -> bool {
        self.views.is_empty()
    }
}

/// A part of a snapshot that is still to be read.
pub(crate) struct ChunkJob {
    view: Arc<Mutex<View>>,
    group: GroupId,
    wanted: ChunkWanted,
}

impl ChunkJob {
    pub fn read(self) -> Result<Chunk, Unread> {
        let ChunkJob { view, group, wanted: ChunkWanted { id, index, empty } } = self;
        let mut view = view.lock();
        let content = if empty {
            ChunkContent { data: Bytes::new(), last: true }
        } else {
            view.part(group, index)?
        };
        Ok(Chunk { group, id: ChunkId { snapshot: id, index }, base: view.base.clone(), content })
    }
}

impl View {
    fn pin(engine: &dyn Engine, group: GroupId, part_bytes: usize) -> Result<View, Unread> {
        // Pinning reads no file. It fails if the system refuses a thread.
        let pinned = engine.pin().map_err(Unread::Refused)?;
        let view = pinned.as_ref();
        let position = meta::applied(view, group)?.position;
        let (configured_at, configuration) = meta::configuration(view, group)?;
        let base = Base { position, configured_at, configuration };
        Ok(View { pinned, base, tables: Vec::new(), places: vec![Place::Tables(0)], part_bytes })
    }

    fn read_tables(&self, group: GroupId) -> Result<Vec<Piece>, StorageError> {
        let view = self.pinned.as_ref();
        let Replicated { prepared, stamps, outcomes, applied_at, holdings, retention, horizon } =
            meta::replicated(view, group)?;
        // Use the later of the group's and the engine's horizon. The engine may have removed more
        // old versions than the group's own horizon allows (R5).
        let horizon = horizon.max(view.horizon());
        let mut tables = vec![Piece::AppliedAt(applied_at), Piece::Horizon(horizon)];
        tables.extend(holdings.map(Piece::Holdings));
        tables.extend(retention.map(Piece::Retention));
        tables.extend(prepared.into_values().map(Piece::Prepared));
        tables.extend(stamps.into_iter().map(|(txn, stamps)| Piece::Stamps(txn, stamps)));
        tables.extend(outcomes.into_iter().map(|(txn, record)| Piece::Outcome(txn, record)));
        for (txn, staged) in meta::staged(view, group)? {
            tables.push(Piece::Staged(txn, staged.head()));
            let records = staged.records().iter();
            tables.extend(records.map(|(number, of)| Piece::Portion(txn, *number, of.clone())));
        }
        Ok(tables)
    }

    fn part(&mut self, group: GroupId, index: u64) -> Result<ChunkContent, Unread> {
        // The leader requests the parts in order, and requests a part again if it was lost.
        let index = usize::try_from(index).unwrap_or(usize::MAX);
        let Some(place) = self.places.get(index).cloned() else {
            let message =
                format!("part {index} of a snapshot of {group} was requested out of order");
            return Err(Unread::Refused(StorageError::Io(message)));
        };
        if self.tables.is_empty() {
            self.tables = self.read_tables(group)?;
        }
        let mut pieces = Vec::new();
        let Next { place, last } = match place {
            Place::Tables(from) => {
                let upto = (from + PART_RECORDS).min(self.tables.len());
                pieces.extend_from_slice(&self.tables[from..upto]);
                if upto < self.tables.len() {
                    Next { place: Place::Tables(upto), last: false }
                } else {
                    self.versions(group, None, &mut pieces)?
                }
            }
            Place::Versions(after) => self.versions(group, after, &mut pieces)?,
        };
        if index + 1 == self.places.len() {
            self.places.push(place);
        }
        Ok(ChunkContent { data: Bytes::from(codec::encode(&pieces)), last })
    }

    /// Adds the versions after `after` to a part, up to about `part_bytes`.
    fn versions(
        &self,
        group: GroupId,
        after: Option<(Key, Timestamp)>,
        pieces: &mut Vec<Piece>,
    ) -> Result<Next, StorageError> {
        let page = self.pinned.read_versions(group, after.as_ref(), self.part_bytes)?;
        let end = page.versions.last().map(|(key, at, _)| (key.clone(), *at)).or(after);
        pieces.extend(page.versions.into_iter().map(|(k, at, value)| Piece::Version(k, at, value)));
        Ok(Next { place: Place::Versions(end), last: page.done })
    }
}

/// A snapshot that is being received. Its versions are written to the incoming tablet, and its meta
/// records are collected here.
#[derive(Debug, Default)]
pub(crate) struct IncomingSnapshot {
    pub replicated: Replicated,
    pub staged: AllStaged,
}

impl IncomingSnapshot {
    /// Whether these bytes are a valid part. A witness receives empty parts.
    pub fn is_part(data: &[u8]) -> bool {
        data.is_empty() || codec::decode::<Vec<Piece>>(data).is_ok()
    }

    /// Adds a part to the snapshot: stores its meta records, and appends the writes for its
    /// versions to `ops`.
    pub fn take(&mut self, data: &[u8], group: GroupId, ops: &mut Vec<WriteOp>) {
        let pieces = if data.is_empty() {
            Vec::new()
        } else {
            codec::decode::<Vec<Piece>>(data).expect("validated on arrival")
        };
        for piece in pieces {
            match piece {
                Piece::AppliedAt(at) => self.replicated.applied_at = at,
                Piece::Retention(retention) => self.replicated.retention = Some(retention),
                Piece::Horizon(horizon) => self.replicated.horizon = horizon,
                Piece::Holdings(holdings) => self.replicated.holdings = Some(holdings),
                Piece::Prepared(record) => {
                    self.replicated.prepared.insert(record.txn, record);
                }
                Piece::Stamps(txn, stamps) => {
                    self.replicated.stamps.insert(txn, stamps);
                }
                Piece::Outcome(txn, record) => {
                    self.replicated.outcomes.insert(txn, record);
                }
                Piece::Staged(txn, staged) => {
                    self.staged.insert(txn, staged);
                }
                Piece::Portion(txn, number, record) => {
                    self.staged.entry(txn).or_default().add_record(number, record);
                }
                Piece::Version(key, at, value) => {
                    ops.push(WriteOp::StageVersion { group, key, at, value });
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::{Durability, Memory};
    use proto::{Ballot, NodeId};

    #[test]
    fn a_part_out_of_order_is_no_failure_of_the_disk() {
        let (engine, group) = (Memory::new(), GroupId(1));
        meta::found(&engine, [group], &[NodeId(1)]).unwrap();
        let id = SnapshotId { ballot: Ballot::default(), number: 1 };
        let wanted = ChunkWanted { id, index: 1, empty: false };
        let read = Pins::default().chunk_job(&engine, group, wanted).and_then(ChunkJob::read);
        assert!(matches!(read, Err(Unread::Refused(_))), "{read:?}");
    }

    #[test]
    fn parts_grow_with_the_round_trip_but_not_within_a_snapshot() {
        let (engine, group) = (Memory::new(), GroupId(1));
        meta::found(&engine, [group], &[NodeId(1)]).unwrap();
        let version = |number: u32| WriteOp::PutVersion {
            group,
            key: Key::copy_from_slice(&number.to_be_bytes()),
            at: Timestamp::from_micros(1),
            value: Some(vec![0; 10_000].into()),
        };
        engine.write(&Vec::from_iter((0..400).map(version)), Durability::Synced).unwrap();
        let mut pins = Pins::default();
        let first_part = |(number, round_trip_ms)| {
            pins.set_round_trip(Duration::from_millis(round_trip_ms));
            let id = SnapshotId { ballot: Ballot::default(), number };
            match pins.read_chunk(&engine, group, ChunkWanted { id, index: 0, empty: false }) {
                Ok(chunk) => {
                    (chunk.content.data.len() + SNAPSHOT_PART_BYTES / 2) / SNAPSHOT_PART_BYTES
                }
                _ => panic!("the part was not read"),
            }
        };
        assert_eq!([(1, 2), (1, 400), (2, 400)].map(first_part), [1, 1, 5]);
    }
}

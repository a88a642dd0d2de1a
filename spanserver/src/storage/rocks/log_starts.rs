//! The first slot of each group's log.
//!
//! The first slot of a log is needed when a table file of the log is damaged (`super::heal`). There
//! is no way to tell which groups have entries in a damaged block, and a cursor that stops at the
//! block may miss a whole group. If the first slot is known, all later ones can be looked up.
//!
//! The first slots are stored in RocksDB's `default` family. They are written in the batch that
//! begins or truncates a log, so each truncation writes a few more bytes, but appending an entry
//! does not.

use super::keys::{bounds, log_key, seal, slot_of, unseal};
use super::{Db, beyond_repair, finish, log_family, storage_error};
use crate::storage::{StorageError, WriteOp};
use proto::keys::prefix_end;
use proto::{GroupId, Slot};
use rocksdb::{DEFAULT_COLUMN_FAMILY_NAME, ReadOptions, WriteBatch};
use std::collections::BTreeMap;

/// The key prefix under which the first slot of each log is stored. The group id follows the
/// prefix.
const START: &[u8] = b"start";
/// The key of a record that marks the stored first slots as complete: a group without a stored
/// first slot has an empty log.
const COMPLETE: &[u8] = b"all starts";

/// The first slot of each log.
///
/// Invariant: if `complete`, every group with log entries has a record, which contains the slot of
/// the first entry. A group with an empty log may also have a record.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct LogStarts {
    of: BTreeMap<GroupId, Slot>,
    complete: bool,
}

impl LogStarts {
    /// Reads the stored first slots of all logs. The result is not `complete` for a new folder, or
    /// for a folder written by an older program; see [`LogStarts::find`].
    pub fn read(db: &Db) -> Result<LogStarts, StorageError> {
        let complete = db.get(COMPLETE).map_err(storage_error)?.is_some();
        let mut starts = LogStarts { of: BTreeMap::new(), complete };
        let family = super::family(db, DEFAULT_COLUMN_FAMILY_NAME);
        let mut cursor = db.raw_iterator_cf_opt(family, bounds(START, &prefix_end(START)));
        cursor.seek_to_first();
        while let Some((key, sealed)) = cursor.item() {
            let group = key.strip_prefix(START).and_then(|group| group.try_into().ok());
            let slot = unseal(key, sealed).and_then(|slot| slot.try_into().ok());
            let (Some(group), Some(slot)) = (group, slot) else {
                let escaped_key = key.escape_ascii();
                return Err(beyond_repair(format!(
                    "the record of a log's first slot is damaged: {escaped_key}"
                )));
            };
            starts.of.insert(GroupId(u32::from_be_bytes(group)), Slot(u64::from_be_bytes(slot)));
            cursor.next();
        }
        finish(&cursor, || "the first slots of the logs".into())?;
        Ok(starts)
    }

    /// Finds the first slot of every log, and stores these slots. This is necessary for a new
    /// folder, and for a folder written by an older program. The logs must be undamaged.
    pub fn find(mut self, db: &Db) -> Result<LogStarts, StorageError> {
        let mut batch = WriteBatch::default();
        for group in std::mem::take(&mut self.of).keys() {
            batch.delete(record_key(*group));
        }
        let mut cursor = db.raw_iterator_cf_opt(log_family(db), ReadOptions::default());
        cursor.seek_to_first();
        while let Some(key) = cursor.key() {
            let (Some(group), Some(slot)) = (key.first_chunk(), slot_of(key)) else {
                return Err(beyond_repair(format!("a log key of {} bytes", key.len())));
            };
            let group = GroupId(u32::from_be_bytes(*group));
            self.set(group, Some(slot), &mut batch);
            let mut next_group = log_key(group, Slot(u64::MAX)).to_vec();
            next_group.push(0);
            cursor.seek(next_group);
        }
        finish(&cursor, || "the first slots of the logs".into())?;
        batch.put(COMPLETE, []);
        self.complete = true;
        // This write needs no sync: if it is lost, it is repeated when the database is next opened.
        db.write(batch).map_err(storage_error)?;
        Ok(self)
    }

    /// Whether every group without a record is known to have an empty log.
    pub fn is_complete(&self) -> bool {
        self.complete
    }

    /// The groups with a record, each with the first slot of its log. The log may be empty.
    pub fn iter(&self) -> impl Iterator<Item = (GroupId, Slot)> + '_ {
        self.of.iter().map(|(group, slot)| (*group, *slot))
    }

    /// Updates the first slots for these operations, and adds the changed records to a RocksDB
    /// batch. Call this once for each batch.
    pub fn note(&mut self, ops: &[WriteOp], batch: &mut WriteBatch) {
        for op in ops {
            match op {
                WriteOp::PutLog { group, slot, .. } | WriteOp::PutLongLog { group, slot, .. }
                    if self.of.get(group).is_none_or(|start| slot < start) =>
                {
                    self.set(*group, Some(*slot), batch);
                }
                // If the log is truncated up to the largest possible slot, no slot follows, so the
                // record is removed. The next entry that is written sets the first slot again.
                WriteOp::TruncateLog { group, upto }
                    if self.of.get(group).is_some_and(|start| start <= upto) =>
                {
                    self.set(*group, upto.0.checked_add(1).map(Slot), batch);
                }
                _ => {}
            }
        }
    }

    fn set(&mut self, group: GroupId, start: Option<Slot>, batch: &mut WriteBatch) {
        let key = record_key(group);
        let Some(start) = start else {
            self.of.remove(&group);
            return batch.delete(key);
        };
        self.of.insert(group, start);
        let mut sealed = Vec::new();
        seal(&mut sealed, &key, &start.0.to_be_bytes());
        batch.put(key, sealed);
    }
}

fn record_key(group: GroupId) -> Vec<u8> {
    [START, &group.0.to_be_bytes()].concat()
}

//! Converts storage operations to a RocksDB batch.

use super::keys::{
    TabletId, log_key, log_key_after, put_version_key, put_version_value, seal, seal_parts,
    timestamp,
};
use super::tablets::Tablets;
use super::{Db, META, VERSIONS, family, log_family, versions};
use crate::storage::WriteOp;
use proto::keys::prefix_end;
use proto::{GroupId, KeyRange, Slot, Value};
use rocksdb::WriteBatch;
use std::borrow::Cow;
use truetime::Timestamp;

/// A bound greater than any meta record key.
const META_END: [u8; 64] = [0xff; 64];
/// About what an operation adds to a batch besides its payload.
const OP_BYTES: u64 = 64;
/// Most keys and records fit into a buffer of this size.
const BUFFER_BYTES: usize = 512;

/// A batch that is being built. `key` and `value` are buffers that are reused between operations.
pub struct Batch<'a> {
    db: &'a Db,
    batch: WriteBatch,
    tablets: Cow<'a, Tablets>,
    key: Vec<u8>,
    value: Vec<u8>,
}

impl<'a> Batch<'a> {
    /// Builds a RocksDB batch from storage operations. Also returns the tablets as they will be
    /// after the write. That value is `Cow::Owned` only if the batch changes the tablets.
    /// The batch begins with a note of the sequence number `synced` (P12).
    pub fn of(
        db: &'a Db,
        tablets: &'a Tablets,
        ops: &[WriteOp],
        synced: u64,
    ) -> (WriteBatch, Cow<'a, Tablets>) {
        let bytes: u64 = ops.iter().map(|op| op.payload_bytes() + OP_BYTES).sum();
        let mut batch = Batch {
            db,
            batch: WriteBatch::with_capacity_bytes(bytes as usize),
            tablets: Cow::Borrowed(tablets),
            key: Vec::with_capacity(BUFFER_BYTES),
            value: Vec::with_capacity(BUFFER_BYTES),
        };
        batch.batch.put_log_data(synced.to_le_bytes());
        for (n, op) in ops.iter().enumerate() {
            batch.push(op, &ops[..n]);
        }
        (batch.batch, batch.tablets)
    }

    fn push(&mut self, op: &WriteOp, before: &[WriteOp]) {
        match op {
            WriteOp::PutLog { group, slot, bytes } => self.put_log(*group, *slot, &[bytes]),
            WriteOp::PutLongLog { group, slot, head, command } => {
                self.put_log(*group, *slot, &[head, command]);
            }
            WriteOp::TruncateLog { group, upto } => {
                self.remove_log(&log_key(*group, Slot::ZERO), &log_key_after(*group, *upto));
            }
            WriteOp::CutLogTail { group, after } => {
                self.remove_log(
                    &log_key_after(*group, *after),
                    &log_key_after(*group, Slot(u64::MAX)),
                );
            }
            WriteOp::PutMeta { key, value } => {
                assert!(key[..] < META_END[..], "DropMeta must cover the record");
                seal(&mut self.value, key, value);
                self.batch.put_cf(family(self.db, META), key, &self.value);
            }
            WriteOp::DeleteMeta { key } => self.batch.delete_cf(family(self.db, META), key),
            WriteOp::DropMeta { prefix } => {
                let end = prefix_end(prefix);
                let end = if end.is_empty() { &META_END[..] } else { &end };
                self.batch.delete_range_cf(family(self.db, META), &prefix[..], end);
            }
            WriteOp::PutVersion { group, key, at, value } => {
                let tablet = match self.tablets.live(*group, key) {
                    Some(tablet) => tablet,
                    None => {
                        self.change_tablets(*group, |tablets, group| tablets.begin_at(group, key))
                    }
                };
                self.put_version(tablet, key, *at, value.as_ref());
            }
            WriteOp::StageVersion { group, key, at, value } => {
                let tablet = match self.tablets.incoming(*group) {
                    Some(tablet) => tablet,
                    None => self.change_tablets(*group, Tablets::receive),
                };
                self.put_version(tablet, key, *at, value.as_ref());
            }
            WriteOp::DropStage { group } => self.change_tablets(*group, Tablets::drop_incoming),
            WriteOp::InstallStage { group } => self.change_tablets(*group, Tablets::install),
            WriteOp::DropTablet { group } => {
                let all = KeyRange::all();
                self.change_tablets(*group, |tablets, group| tablets.drop_range(group, &all));
            }
            WriteOp::DropRange { group, range } => {
                if self.may_hold(*group, range, before) {
                    self.change_tablets(*group, |tablets, group| tablets.drop_range(group, range));
                }
            }
        }
    }

    fn put_log(&mut self, group: GroupId, slot: Slot, parts: &[&[u8]]) {
        let key = log_key(group, slot);
        seal_parts(&mut self.value, &key, parts);
        self.batch.put_cf(log_family(self.db), key, &self.value);
    }

    /// Whether a range may contain versions, either on disk or from earlier operations in this
    /// batch. The caller checks this because dropping an empty range must not split the tablet into
    /// parts.
    fn may_hold(&self, group: GroupId, range: &KeyRange, before: &[WriteOp]) -> bool {
        let written = before.iter().any(|op| match op {
            WriteOp::PutVersion { group: of, key, .. }
            | WriteOp::StageVersion { group: of, key, .. } => *of == group && range.contains(key),
            _ => false,
        });
        let mut parts = self.tablets.parts(group, range).into_iter();
        written || parts.any(|part| !versions::is_empty(self.db, &part))
    }

    fn put_version(&mut self, tablet: TabletId, key: &[u8], at: Timestamp, value: Option<&Value>) {
        put_version_key(&mut self.key, &tablet.prefix(), key);
        let versions = family(self.db, VERSIONS);
        let Some(value) = value else {
            return self.batch.delete_cf_with_ts(versions, &self.key, timestamp(at));
        };
        put_version_value(&mut self.value, at, value);
        self.batch.put_cf_with_ts(versions, &self.key, timestamp(at), &self.value);
    }

    /// Updates a group's tablets and adds the updated record to the batch.
    fn change_tablets<T>(
        &mut self,
        group: GroupId,
        change: impl FnOnce(&mut Tablets, GroupId) -> T,
    ) -> T {
        let tablets = self.tablets.to_mut();
        let changed = change(tablets, group);
        tablets.record(self.db, group, &mut self.batch);
        changed
    }

    fn remove_log(&mut self, start: &[u8], end: &[u8]) {
        self.batch.delete_range_cf(log_family(self.db), start, end);
    }
}

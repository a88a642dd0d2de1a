//! The key and value formats of each family; see the table in [`super`].

use super::beyond_repair;
use crate::storage::StorageError;
use proto::request::Versioned;
use proto::{GroupId, Slot, Value};
use rocksdb::ReadOptions;
use truetime::Timestamp;

pub fn log_key(group: GroupId, slot: Slot) -> [u8; 12] {
    let mut key = [0; 12];
    key[..4].copy_from_slice(&group.0.to_be_bytes());
    key[4..].copy_from_slice(&slot.0.to_be_bytes());
    key
}

/// The smallest key after a slot's key. It is the exclusive end of a range that includes the slot,
/// or the start of a range after the slot.
pub fn log_key_after(group: GroupId, slot: Slot) -> [u8; 13] {
    let mut key = [0; 13];
    key[..12].copy_from_slice(&log_key(group, slot));
    key
}

pub fn slot_of(key: &[u8]) -> Option<Slot> {
    let slot = <[u8; 8]>::try_from(key.get(4..)?).ok()?;
    Some(Slot(u64::from_be_bytes(slot)))
}

/// A tablet id, which is the prefix of its keys. Each new tablet of a group gets a new generation,
/// a number that the group has never used. A range that was dropped and is refilled also gets a new
/// generation (`super::parts`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TabletId {
    pub group: GroupId,
    pub generation: u32,
}

impl TabletId {
    pub const PREFIX_BYTES: usize = 8;

    pub fn prefix(self) -> [u8; Self::PREFIX_BYTES] {
        let mut prefix = [0; Self::PREFIX_BYTES];
        prefix[..4].copy_from_slice(&self.group.0.to_be_bytes());
        prefix[4..].copy_from_slice(&self.generation.to_be_bytes());
        prefix
    }

    /// The stored key of a row in this tablet.
    pub fn key(self, key: &[u8]) -> Vec<u8> {
        [&self.prefix()[..], key].concat()
    }

    /// The tablet that a stored key belongs to.
    pub fn of(stored: &[u8]) -> Option<TabletId> {
        let (group, rest) = stored.split_first_chunk()?;
        let generation = u32::from_be_bytes(*rest.first_chunk()?);
        Some(TabletId { group: GroupId(u32::from_be_bytes(*group)), generation })
    }
}

/// Encodes a timestamp for RocksDB's comparator: little-endian.
pub fn timestamp(at: Timestamp) -> [u8; 8] {
    at.micros().to_le_bytes()
}

/// Replaces the contents of `stored` with a row's key in the tablet with this prefix.
pub fn put_version_key(stored: &mut Vec<u8>, prefix: &[u8], key: &[u8]) {
    stored.clear();
    stored.extend_from_slice(prefix);
    stored.extend_from_slice(key);
}

/// Replaces the contents of `stored` with a version of a row.
pub fn put_version_value(stored: &mut Vec<u8>, at: Timestamp, row: &[u8]) {
    stored.clear();
    stored.extend_from_slice(&at.micros().to_be_bytes());
    stored.extend_from_slice(row);
}

/// Decodes a stored version, and copies the row.
pub fn versioned(group: GroupId, stored: &[u8]) -> Result<Versioned, StorageError> {
    split_version(group, stored).map(|(written, row)| (written, Value::copy_from_slice(row)))
}

/// Splits a stored version into its timestamp and the row.
pub fn split_version(group: GroupId, stored: &[u8]) -> Result<(Timestamp, &[u8]), StorageError> {
    let (written, row) = stored
        .split_first_chunk::<8>()
        .ok_or_else(|| beyond_repair(format!("a version of {group} without its timestamp")))?;
    Ok((Timestamp::from_micros(u64::from_be_bytes(*written)), row))
}

/// Computes a value's checksum. It covers the key too, so that a value stored under the wrong key
/// is detected.
fn checksum(key: &[u8], value: &[&[u8]]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(key);
    value.iter().for_each(|part| hasher.update(part));
    hasher.finalize().to_be_bytes()
}

pub fn seal(sealed: &mut Vec<u8>, key: &[u8], value: &[u8]) {
    seal_parts(sealed, key, &[value]);
}

/// Replaces the contents of `sealed` with the checksum and the value, which is given in several
/// parts.
pub fn seal_parts(sealed: &mut Vec<u8>, key: &[u8], value: &[&[u8]]) {
    sealed.clear();
    sealed.extend_from_slice(&checksum(key, value));
    value.iter().for_each(|part| sealed.extend_from_slice(part));
}

pub fn unseal<'a>(key: &[u8], sealed: &'a [u8]) -> Option<&'a [u8]> {
    let (sum, value) = sealed.split_at_checked(4)?;
    (sum == checksum(key, &[value])).then_some(value)
}

/// Returns cursor bounds. An empty `end` means unbounded.
pub fn bounds(start: &[u8], end: &[u8]) -> ReadOptions {
    let mut options = ReadOptions::default();
    options.set_iterate_lower_bound(start);
    if !end.is_empty() {
        options.set_iterate_upper_bound(end);
    }
    options
}

//! The format of a part: encoded rows, sorted by key.
//!
//! ```text
//! "MERIDIAN PART 1\n"
//! written u64  key length u32  value length u32  key  value      for each row, numbers big endian
//! ```
//! A value length of `ffffffff` marks a deleted row, which occurs only in incremental backups.
//! `written` is the row's commit timestamp, or 0 if unknown. To find changed rows, an incremental
//! backup compares `written` with the current row's commit timestamp.
//!
//! With history, a key has a record for each version, oldest first. A compressed part is one
//! Zstandard frame with these bytes.
//!
//! A part is read whole, and its checksum is verified before it is decoded. Its size must therefore
//! be limited; see [`PART_BYTES`].

use bytes::Bytes;
use proto::keys::{Key, Value};
use std::io::Read;
use truetime::Timestamp;

/// Size at which a part is closed, in bytes. A part can exceed this size by up to one read
/// request's worth of rows.
pub const PART_BYTES: usize = 8 << 20;

const MAGIC: &[u8; 16] = b"MERIDIAN PART 1\n";
const HEAD: usize = 16;
const GONE: u32 = u32::MAX;
const COMPRESSION_LEVEL: i32 = 1;
/// A compressed part is refused if it is larger than this without compression.
const EXPANDED_BYTES_MAX: u64 = 4 << 30;

/// A row in a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The key.
    pub key: Key,
    /// The value, or `None` for a deleted row.
    pub value: Option<Value>,
    /// The row's commit timestamp, or [`Timestamp::MIN`] if unknown.
    pub written: Timestamp,
}

/// An in-memory part that is still being filled.
#[derive(Debug)]
pub(crate) struct Draft {
    bytes: Vec<u8>,
    rows: u64,
}

impl Default for Draft {
    fn default() -> Draft {
        Draft { bytes: MAGIC.to_vec(), rows: 0 }
    }
}

impl Draft {
    /// Adds a row. Its key must be greater than the previous one.
    pub fn add(&mut self, record: &Record) {
        let length =
            |bytes: &Bytes| u32::try_from(bytes.len()).expect("a key or value exceeds 4 GiB");
        let value_length = record.value.as_ref().map_or(GONE, length);
        self.bytes.extend(record.written.micros().to_be_bytes());
        self.bytes.extend(length(&record.key).to_be_bytes());
        self.bytes.extend(value_length.to_be_bytes());
        self.bytes.extend_from_slice(&record.key);
        self.bytes.extend_from_slice(record.value.as_deref().unwrap_or_default());
        self.rows += 1;
    }

    /// Returns the size so far, in bytes.
    pub fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the number of rows.
    pub fn rows(&self) -> u64 {
        self.rows
    }

    /// Returns the file contents.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the contents of a compressed file.
    pub fn compressed(&self) -> std::io::Result<Vec<u8>> {
        zstd::bulk::compress(&self.bytes, COMPRESSION_LEVEL)
    }
}

/// Undoes [`Draft::compressed`].
pub(crate) fn expand(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut expanded = Vec::new();
    let decoder = zstd::Decoder::with_buffer(bytes).ok()?;
    let length = decoder.take(EXPANDED_BYTES_MAX).read_to_end(&mut expanded).ok()?;
    ((length as u64) < EXPANDED_BYTES_MAX).then_some(expanded)
}

/// Decodes the rows in a part. Returns `None` if they are invalid.
pub(crate) fn decode(mut bytes: Bytes, has_history: bool) -> Option<Vec<Record>> {
    use bytes::Buf;
    if !bytes.starts_with(MAGIC) {
        return None;
    }
    bytes.advance(MAGIC.len());
    let mut records: Vec<Record> = Vec::new();
    while !bytes.is_empty() {
        if bytes.len() < HEAD {
            return None;
        }
        let written = Timestamp::from_micros(bytes.get_u64());
        let key_length = bytes.get_u32();
        let value_length = bytes.get_u32();
        let key = take(&mut bytes, key_length)?;
        let value = match value_length {
            GONE => None,
            length => Some(take(&mut bytes, length)?),
        };
        let is_later_version =
            |last: &Record| has_history && last.key == key && last.written < written;
        if records.last().is_some_and(|last| last.key >= key && !is_later_version(last)) {
            return None;
        }
        records.push(Record { key, value, written });
    }
    Some(records)
}

fn take(bytes: &mut Bytes, length: u32) -> Option<Bytes> {
    let length = usize::try_from(length).ok()?;
    (length <= bytes.len()).then(|| bytes.split_to(length))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(key: &'static str, value: Option<&'static str>) -> Record {
        let value = value.map(|value| Bytes::from_static(value.as_bytes()));
        Record { key: key.into(), value, written: Timestamp::from_micros(7) }
    }

    #[test]
    fn rows_are_decoded_as_encoded() {
        let records = vec![record("a", Some("1")), record("b", None), record("ba", Some(""))];
        let mut draft = Draft::default();
        records.iter().for_each(|record| draft.add(record));
        assert_eq!(draft.rows(), 3);
        let bytes = Bytes::copy_from_slice(draft.bytes());
        assert_eq!(decode(bytes.clone(), false), Some(records));
        assert_eq!(decode(Bytes::copy_from_slice(Draft::default().bytes()), false), Some(vec![]));
        for end in 1..bytes.len() {
            let whole = [MAGIC.len(), MAGIC.len() + 18, MAGIC.len() + 18 + 17].contains(&end);
            assert_eq!(decode(bytes.slice(..end), false).is_some(), whole, "cut at {end}");
        }
    }

    #[test]
    fn rows_out_of_order_are_refused() {
        for keys in [["b", "a"], ["a", "a"]] {
            let mut draft = Draft::default();
            keys.into_iter().for_each(|key| draft.add(&record(key, Some("1"))));
            assert_eq!(decode(Bytes::copy_from_slice(draft.bytes()), true), None, "{keys:?}");
        }
    }
}

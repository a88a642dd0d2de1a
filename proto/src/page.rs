//! Pages of rows. A page stores all its keys and values in one buffer, so a scan does not allocate
//! for every row that it passes from storage to the query engine.
//!
//! ```text
//!   bytes   key value key value key value …
//!   ends       ↑     ↑   ↑     ↑   ↑     ↑
//! ```
//!
//! To keep a row for longer than its page, copy it with [`RowRef::to_row`].

use crate::keys::{Key, Row, Value};
use serde::de::{SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use truetime::Timestamp;

/// The rows in part of a range, in key order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// The rows.
    pub rows: Rows,
    /// The key at which the next page starts, or `None` if the range is exhausted.
    pub resume: Option<Key>,
}

impl Page {
    /// Applies writes to the page. If a key is written more than once, the last write wins. The
    /// keys must be within the part of the range that the page covers, up to `resume`. The page may
    /// end up with more rows than before.
    pub fn overlaid<'a>(
        self,
        writes: impl Iterator<Item = (&'a Key, &'a Option<Value>, Timestamp)>,
    ) -> Page {
        let writes: BTreeMap<&Key, (&Option<Value>, Timestamp)> =
            writes.map(|(key, value, written)| (key, (value, written))).collect();
        if writes.is_empty() {
            return self;
        }
        let mut writes = writes.into_iter().peekable();
        let mut rows = Rows::default();
        for row in self.rows.iter() {
            let mut is_replaced = false;
            while let Some((key, (value, written))) = writes.next_if(|(key, _)| key[..] <= *row.key)
            {
                is_replaced |= key[..] == *row.key;
                rows.write(key, value, written);
            }
            if !is_replaced {
                rows.push(row.key, row.value, row.written);
            }
        }
        writes.for_each(|(key, (value, written))| rows.write(key, value, written));
        Page { rows, resume: self.resume }
    }
}

/// The rows of a page; see the [module documentation](self).
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Rows {
    bytes: Vec<u8>,
    ends: Vec<Ends>,
}

/// Where a row's key and value end in the buffer. The key begins at the end of the previous row.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Ends {
    key: usize,
    value: usize,
    written: Timestamp,
}

/// A row in a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RowRef<'p> {
    /// The key.
    pub key: &'p [u8],
    /// The value.
    pub value: &'p [u8],
    /// The commit timestamp of the transaction that wrote the row.
    pub written: Timestamp,
}

impl RowRef<'_> {
    /// Copies the row out of its page.
    pub fn to_row(self) -> Row {
        let key = Key::copy_from_slice(self.key);
        let value = Value::copy_from_slice(self.value);
        Row { key, value, written: self.written }
    }
}

impl Rows {
    /// The number of rows.
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    /// Whether there are no rows.
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// The size of all keys and values, in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Reserves capacity for a total of `bytes` bytes of keys and values.
    pub fn reserve_total(&mut self, bytes: usize) {
        self.bytes.reserve(bytes.saturating_sub(self.bytes.len()));
    }

    /// Appends a row. Its key must sort after all existing keys.
    #[inline]
    pub fn push(&mut self, key: &[u8], value: &[u8], written: Timestamp) {
        self.bytes.extend_from_slice(key);
        let key = self.bytes.len();
        self.bytes.extend_from_slice(value);
        self.ends.push(Ends { key, value: self.bytes.len(), written });
    }

    /// Appends a row, unless the write is a deletion.
    fn write(&mut self, key: &Key, value: &Option<Value>, written: Timestamp) {
        if let Some(value) = value {
            self.push(key, value, written);
        }
    }

    /// Appends rows.
    pub fn append(&mut self, more: Rows) {
        if self.is_empty() {
            *self = more;
        } else {
            more.iter().for_each(|row| self.push(row.key, row.value, row.written));
        }
    }

    /// Returns the rows in the opposite order.
    #[must_use]
    pub fn reversed(&self) -> Rows {
        let mut rows = Rows::default();
        rows.reserve_total(self.bytes());
        rows.ends.reserve(self.len());
        for row in (0..self.len()).rev().filter_map(|index| self.get(index)) {
            rows.push(row.key, row.value, row.written);
        }
        rows
    }

    /// Keeps the rows whose value `keep` accepts.
    pub fn retain(&mut self, keep: impl Fn(&[u8]) -> bool) {
        let bytes = &mut self.bytes;
        let mut start = 0;
        let mut freed = 0;
        self.ends.retain_mut(|ends| {
            let row = std::mem::replace(&mut start, ends.value)..ends.value;
            if !keep(&bytes[ends.key..ends.value]) {
                freed += row.len();
                return false;
            }
            if freed > 0 {
                bytes.copy_within(row.clone(), row.start - freed);
                ends.key -= freed;
                ends.value -= freed;
            }
            true
        });
        bytes.truncate(start - freed);
    }

    /// Finds a key among ascending rows, as [`slice::binary_search`] does.
    pub fn search(&self, key: &[u8]) -> Result<usize, usize> {
        let (mut low, mut high) = (0, self.len());
        while low < high {
            let middle = low.midpoint(high);
            match self.bytes[self.start_of(middle)..self.ends[middle].key].cmp(key) {
                Ordering::Less => low = middle + 1,
                Ordering::Equal => return Ok(middle),
                Ordering::Greater => high = middle,
            }
        }
        Err(low)
    }

    /// Replaces the rows at some positions by one row or none.
    pub fn splice(&mut self, old: Range<usize>, new: Option<RowRef<'_>>) {
        let (start, old_end, length) =
            (self.start_of(old.start), self.start_of(old.end), self.bytes());
        let end = start + new.map_or(0, |row| row.key.len() + row.value.len());
        if end != old_end {
            self.bytes.reserve_exact(end.saturating_sub(old_end));
            self.bytes.resize(length + end.saturating_sub(old_end), 0);
            self.bytes.copy_within(old_end..length, end);
            self.bytes.truncate(length + end - old_end);
            for later in &mut self.ends[old.end..] {
                (later.key, later.value) = (later.key + end - old_end, later.value + end - old_end);
            }
        }
        let ends = new.map(|row| {
            let key = start + row.key.len();
            self.bytes[start..key].copy_from_slice(row.key);
            self.bytes[key..end].copy_from_slice(row.value);
            Ends { key, value: end, written: row.written }
        });
        self.ends.splice(old, ends);
    }

    /// The memory that the rows hold, in bytes.
    pub fn capacity(&self) -> usize {
        self.bytes.capacity() + self.ends.capacity() * size_of::<Ends>()
    }

    #[inline]
    fn start_of(&self, index: usize) -> usize {
        index.checked_sub(1).map_or(0, |before| self.ends[before].value)
    }

    /// Keeps the first `length` rows and drops the rest.
    pub fn truncate(&mut self, length: usize) {
        self.ends.truncate(length);
        self.bytes.truncate(self.ends.last().map_or(0, |last| last.value));
    }

    /// Returns the row at `index`.
    #[inline]
    pub fn get(&self, index: usize) -> Option<RowRef<'_>> {
        let Ends { key, value, written } = *self.ends.get(index)?;
        let start = self.start_of(index);
        Some(RowRef { key: &self.bytes[start..key], value: &self.bytes[key..value], written })
    }

    /// The first row.
    pub fn first(&self) -> Option<RowRef<'_>> {
        self.get(0)
    }

    /// The last row.
    pub fn last(&self) -> Option<RowRef<'_>> {
        self.get(self.len().checked_sub(1)?)
    }

    /// Iterates over the rows.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = RowRef<'_>> {
        let mut start = 0;
        self.ends.iter().map(move |&Ends { key, value, written }| {
            let bytes = &self.bytes;
            let from = std::mem::replace(&mut start, value);
            RowRef { key: &bytes[from..key], value: &bytes[key..value], written }
        })
    }
}

impl fmt::Debug for Rows {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter().map(RowRef::to_row)).finish()
    }
}

impl FromIterator<Row> for Rows {
    fn from_iter<I: IntoIterator<Item = Row>>(all: I) -> Rows {
        let mut rows = Rows::default();
        all.into_iter().for_each(|row| rows.push(&row.key, &row.value, row.written));
        rows
    }
}

/// Copies each row out of the page.
impl IntoIterator for Rows {
    type Item = Row;
    type IntoIter = std::vec::IntoIter<Row>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter().map(RowRef::to_row).collect::<Vec<Row>>().into_iter()
    }
}

/// Encodes the rows exactly like a list of [`Row`] (E1).
impl Serialize for Rows {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        /// Bytes, encoded like a [`Key`].
        struct Raw<'r>(&'r [u8]);
        impl Serialize for Raw<'_> {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_bytes(self.0)
            }
        }
        serializer.collect_seq(self.iter().map(|row| (Raw(row.key), Raw(row.value), row.written)))
    }
}

impl<'de> Deserialize<'de> for Rows {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Rows, D::Error> {
        deserializer.deserialize_seq(RowsVisitor)
    }
}

struct RowsVisitor;

impl<'de> Visitor<'de> for RowsVisitor {
    type Value = Rows;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("rows")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut all: A) -> Result<Rows, A::Error> {
        /// An encoded [`Row`]. It borrows from the message.
        #[derive(Deserialize)]
        struct Encoded<'m> {
            #[serde(borrow)]
            key: Cow<'m, [u8]>,
            #[serde(borrow)]
            value: Cow<'m, [u8]>,
            written: Timestamp,
        }
        let mut rows = Rows::default();
        while let Some(Encoded { key, value, written }) = all.next_element()? {
            rows.push(&key, &value, written);
        }
        Ok(rows)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec;
    use proptest::prelude::*;

    fn row(key: &[u8], value: &[u8], at: u64) -> Row {
        let key = Key::copy_from_slice(key);
        let value = Value::copy_from_slice(value);
        Row { key, value, written: Timestamp::from_micros(at) }
    }

    fn bytes() -> impl Strategy<Value = Vec<u8>> {
        proptest::collection::vec(0u8..3, 0..4)
    }

    /// Rows with ascending keys.
    fn sorted_rows() -> impl Strategy<Value = Vec<Row>> {
        let rows = proptest::collection::btree_map(bytes(), (bytes(), any::<u64>()), 0..8);
        rows.prop_map(|rows| rows.iter().map(|(key, (value, at))| row(key, value, *at)).collect())
    }

    proptest! {
        #[test]
        fn rows_are_encoded_like_a_list(list in sorted_rows()) {
            let rows: Rows = list.iter().cloned().collect();
            let bytes = codec::encode(&list);
            prop_assert_eq!(&codec::encode(&rows), &bytes);
            prop_assert_eq!(codec::decode::<Rows>(&bytes), Ok(rows));
        }

        #[test]
        fn rows_agree_with_a_list(mut list in sorted_rows(), length in 0usize..9) {
            let mut rows: Rows = list.iter().cloned().collect();
            rows.truncate(length);
            list.truncate(length);
            let bytes: usize = list.iter().map(|row| row.key.len() + row.value.len()).sum();
            prop_assert_eq!((rows.len(), rows.bytes()), (list.len(), bytes));
            prop_assert_eq!(rows.first().map(RowRef::to_row), list.first().cloned());
            prop_assert_eq!(rows.last().map(RowRef::to_row), list.last().cloned());
            prop_assert_eq!(format!("{rows:?}"), format!("{list:?}"));
            prop_assert_eq!(rows.into_iter().collect::<Vec<Row>>(), list);
        }

        #[test]
        fn the_last_write_of_a_key_replaces_its_row(
            rows in sorted_rows(),
            writes in proptest::collection::vec((bytes(), proptest::option::of(bytes())), 0..8),
        ) {
            let written = Timestamp::MAX;
            let page = Page { rows: rows.iter().cloned().collect(), resume: None };
            let mut expected: BTreeMap<Key, Row> =
                rows.into_iter().map(|row| (row.key.clone(), row)).collect();
            let writes: Vec<(Key, Option<Value>)> =
                writes.into_iter().map(|(key, value)| (key.into(), value.map(Value::from))).collect();
            for (key, value) in writes.iter().cloned() {
                match value {
                    Some(value) => expected.insert(key.clone(), Row { key, value, written }),
                    None => expected.remove(&key),
                };
            }
            let page = page.overlaid(writes.iter().map(|(key, value)| (key, value, written)));
            let expected: Vec<Row> = expected.into_values().collect();
            prop_assert_eq!(page.rows.into_iter().collect::<Vec<Row>>(), expected);
        }
    }

    #[test]
    fn damaged_rows_are_refused() {
        let bytes = codec::encode(&vec![row(b"key", b"value", 7)]);
        for length in 1..bytes.len() {
            assert!(codec::decode::<Rows>(&bytes[..length]).is_err(), "{length} bytes");
        }
    }
}

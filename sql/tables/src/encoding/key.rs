//! Encodes typed primary keys as bytes that sort in the same order.
//!
//! ```text
//! root table     id:u32 count:u8  part … part                    (count parts)
//! its child      id:u32 count:u8  part … part  child:u32 part …  (the child's further parts)
//! its grandchild …                             child:u32 part …  grandchild:u32 part …
//!                └────── directory (S2) ─────┘
//! ```
//!
//! Each key part consists of a tag and a value. No part is a prefix of another:
//!
//! | tag | value |
//! |---|---|
//! | NULL | empty; the smallest tag, so NULLs sort first |
//! | BOOL | one byte |
//! | INT64, TIMESTAMP, DATE | big endian, sign bit flipped |
//! | TIMESTAMP with nanoseconds | the same, then the nanoseconds in two bytes |
//! | FLOAT64, FLOAT32 | big endian, negative numbers inverted; NaN first, `-0.0` as `0.0` |
//! | STRING, BYTES | bytes with `00` as `00 FF`, then `00 01` |
//! | NUMERIC | 16 bytes, big endian, sign bit flipped |
//! | UUID | 16 bytes |
//! | TIME | as INT64 |
//! | INTERVAL | its length in nanoseconds, as NUMERIC |
//! | DECIMAL | [`Decimal::key`], as BYTES |
//!
//! A `DESC` part has every byte inverted. Its tag then has the high bit set, so keys can be split
//! into parts without a schema. [`directory_of`] uses this to find a key's directory. A directory
//! is split only if it alone is too large or too busy for a group. NUMERIC and UUID share one tag,
//! so only the column type tells them apart.
//!
//! The property tests below check three invariants. Byte order matches tuple order. A parent row
//! sorts before its children, and their keys begin with its key. Decoding returns the values that
//! were encoded.

use super::Prefix;
use crate::plants;
use crate::value::{Decimal, Interval, Type, Value};
use crate::{Error, ErrorKind, Result};
use proto::Key;
use proto::directory::TAG_NANOS;
pub use proto::directory::directory_of;
use proto::directory::{
    TAG_16_BYTES, TAG_BOOL, TAG_BYTES, TAG_DATE, TAG_FLOAT32, TAG_FLOAT64, TAG_INT64, TAG_NULL,
    TAG_STRING, TAG_TIMESTAMP, part_length,
};
use proto::keys::prefix_end;
use proto::plant::has_fault;
use proto::stamp;
use std::cmp::Ordering;

/// The prefix of all catalog keys, which is table id 0.
pub const CATALOG_PREFIX: [u8; 4] = proto::layout::ROOT_PREFIX;

/// The maximum key length, in bytes (as in Cloud Spanner).
pub const KEY_BYTES_MAX: usize = 8 * 1024;

/// One table on the path from the root table to a given table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Level {
    /// The table's id.
    pub table: u32,
    /// Whether each key part that this table adds is `DESC`.
    pub parts: Vec<bool>,
}

/// A table's key layout, which is the chain of tables that leads to it, root first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyLayout {
    prefix: Prefix,
    levels: Vec<Level>,
    /// The key part types, where known.
    types: Vec<Type>,
    /// The positions of the parts that have nanoseconds.
    precise: Vec<usize>,
    /// Whether NULL sorts after all values of an ascending part (G10).
    has_nulls_last: bool,
}

impl KeyLayout {
    /// Creates the layout for the last table in `levels`. The preceding tables are its ancestors,
    /// root first.
    pub fn new(levels: Vec<Level>) -> KeyLayout {
        assert!(!levels.is_empty(), "a table is on its own path");
        KeyLayout {
            prefix: Prefix::MAIN,
            levels,
            types: Vec::new(),
            precise: Vec::new(),
            has_nulls_last: false,
        }
    }

    /// Returns the same layout with the given key part types. NUMERIC and UUID parts can be decoded
    /// only if the types are known.
    #[must_use]
    pub fn with_types(self, types: Vec<Type>) -> KeyLayout {
        KeyLayout { types, ..self }
    }

    /// Returns the same layout, in which the parts at these positions have nanoseconds.
    pub(crate) fn with_nanos(self, precise: Vec<usize>) -> KeyLayout {
        KeyLayout { precise, ..self }
    }

    /// Returns the same layout, in which NULL has the tag of the opposite direction if `is_last`.
    pub(crate) fn with_nulls_last(self, is_last: bool) -> KeyLayout {
        KeyLayout { has_nulls_last: is_last, ..self }
    }

    /// Whether NULL sorts after all values of an ascending part, and before those of a `DESC` one.
    pub fn has_nulls_last(&self) -> bool {
        self.has_nulls_last
    }

    /// Whether the part at `index` has nanoseconds.
    pub fn has_nanos(&self, index: usize) -> bool {
        self.precise.contains(&index)
    }

    /// Appends a value for the part at `index` to a key. A part with microseconds has no key for a
    /// time between two of them, so such a time equals no stored key.
    pub fn append(&self, key: &mut Vec<u8>, index: usize, value: &Value, desc: bool) {
        match value {
            Value::Timestamp(at) if self.has_nanos(index) => {
                encode_time(key, at.micros, at.nanos, desc)
            }
            Value::Null => encode_part(key, value, desc != self.has_nulls_last),
            _ => encode_part(key, value, desc),
        }
    }

    /// The same layout in another database.
    #[must_use]
    pub fn within(self, prefix: Prefix) -> KeyLayout {
        KeyLayout { prefix, ..self }
    }

    /// The id of the table or index that the keys belong to.
    pub(crate) fn id(&self) -> u32 {
        self.levels[self.levels.len() - 1].table
    }

    /// Returns the number of parts in a complete key.
    pub fn parts(&self) -> usize {
        self.levels.iter().map(|level| level.parts.len()).sum()
    }

    /// Encodes the key of a row.
    ///
    /// # Errors
    /// `Limit` if the key is too long.
    pub fn encode(&self, values: &[Value]) -> Result<Key> {
        self.encode_each(values.iter())
    }

    /// Like [`encode`](Self::encode), for values that lie apart.
    pub(crate) fn encode_each<'v>(
        &self,
        values: impl ExactSizeIterator<Item = &'v Value>,
    ) -> Result<Key> {
        assert_eq!(values.len(), self.parts(), "a key has all its parts");
        let key = self.prefix_of_each(values);
        if key.len() > KEY_BYTES_MAX {
            return Err(Error::new(
                ErrorKind::Limit,
                format!("the key is {} bytes long; the limit is {KEY_BYTES_MAX}", key.len()),
            ));
        }
        Ok(Key::from(key))
    }

    /// Encodes the common prefix of all keys that begin with these parts. If `values` is empty,
    /// this is the prefix shared by the root table and its descendants.
    ///
    /// The prefix is as long as possible: if `values` completes a level and another level follows,
    /// the prefix includes that level's table id.
    pub fn encode_prefix(&self, values: &[Value]) -> Vec<u8> {
        self.prefix_of_each(values.iter())
    }

    fn prefix_of_each<'v>(&self, values: impl ExactSizeIterator<Item = &'v Value>) -> Vec<u8> {
        let mut key = Vec::with_capacity(20 + 12 * values.len());
        key.extend_from_slice(self.prefix.as_bytes());
        let mut values = values.enumerate();
        for (depth, level) in self.levels.iter().enumerate() {
            key.extend_from_slice(&level.table.to_be_bytes());
            if depth == 0 {
                key.push(u8::try_from(level.parts.len()).expect("checked by the catalog"));
            }
            for desc in &level.parts {
                match values.next() {
                    Some((index, value)) => self.append(&mut key, index, value, *desc),
                    None => return key,
                }
            }
        }
        key
    }

    /// Appends a key to `to`, from parts that another key has for the same columns. Their
    /// directions may differ.
    pub fn splice<'p>(&self, to: &mut Vec<u8>, mut parts: impl Iterator<Item = &'p [u8]>) {
        to.extend_from_slice(self.prefix.as_bytes());
        for (depth, level) in self.levels.iter().enumerate() {
            to.extend_from_slice(&level.table.to_be_bytes());
            if depth == 0 {
                to.push(level.parts.len() as u8);
            }
            for (desc, part) in level.parts.iter().zip(&mut parts) {
                match part {
                    [_null] => encode_part(to, &Value::Null, *desc != self.has_nulls_last),
                    _ if (part[0] >= 0x80) == *desc
                        || has_fault(plants::SPLICE_KEEPS_INVERSION) =>
                    {
                        to.extend_from_slice(part)
                    }
                    _ => to.extend(part.iter().map(|byte| !byte)),
                }
            }
        }
    }

    /// The form of the keys, for a [reduction](proto::reduction::Reduction::shape).
    pub fn shape(&self) -> Vec<(Key, u8)> {
        let level = |(depth, level): (usize, &Level)| {
            let head =
                if depth == 0 { self.root_head() } else { level.table.to_be_bytes().to_vec() };
            (head.into(), u8::try_from(level.parts.len()).expect("checked by the catalog"))
        };
        self.levels.iter().enumerate().map(level).collect()
    }

    /// The bytes before the first part.
    fn root_head(&self) -> Vec<u8> {
        let Level { table, parts } = &self.levels[0];
        [self.prefix.as_bytes(), &table.to_be_bytes(), &[parts.len() as u8]].concat()
    }

    /// Whether the key part at `index` is `DESC`.
    pub fn is_desc(&self, index: usize) -> bool {
        self.levels.iter().flat_map(|level| &level.parts).nth(index).copied().unwrap_or(false)
    }

    /// Returns the parent row's key, which is a prefix of `key`, or `None` for a root table.
    pub fn parent_key<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        let above = self.levels.len().checked_sub(2)?;
        let mut rest = key.strip_prefix(self.prefix.as_bytes())?;
        for (depth, level) in self.levels[..=above].iter().enumerate() {
            rest = rest.get(if depth == 0 { 5 } else { 4 }..)?;
            for _ in &level.parts {
                rest = &rest[part_length(rest)?..];
            }
        }
        Some(&key[..key.len() - rest.len()])
    }

    /// Splits a key into its parts. Returns `None` if the key does not belong to this table.
    pub fn split<'k>(&self, key: &'k [u8], parts: &mut Vec<&'k [u8]>) -> Option<()> {
        parts.clear();
        self.each_part(key, |_, part| parts.push(part))
    }

    /// Returns the positions at which the commit timestamp will be written into a key
    /// ([`Value::PENDING_COMMIT_TIMESTAMP`]), in the format that [`stamp`] defines.
    pub fn pending(&self, key: &[u8]) -> Vec<u32> {
        let mut places = Vec::new();
        let found = self.each_part(key, |offset, part| {
            if decode_part(part) == Some(Value::PENDING_COMMIT_TIMESTAMP) {
                places.push(stamp::IN_KEY + offset as u32 + 1);
            }
        });
        if found.is_some() { places } else { Vec::new() }
    }

    /// Whether a key belongs to this table.
    pub fn is_own(&self, key: &[u8]) -> bool {
        self.each_part(key, |_, _| {}).is_some()
    }

    /// Calls `take` with the offset and bytes of each key part.
    fn each_part<'k>(&self, key: &'k [u8], mut take: impl FnMut(usize, &'k [u8])) -> Option<()> {
        let mut rest = key.strip_prefix(self.prefix.as_bytes())?;
        for (depth, level) in self.levels.iter().enumerate() {
            let (table, after) = rest.split_first_chunk::<4>()?;
            if u32::from_be_bytes(*table) != level.table {
                return None;
            }
            rest = after;
            if depth == 0 {
                rest = rest.get(1..)?;
            }
            for _ in &level.parts {
                let length = part_length(rest)?;
                let (part, after) = rest.split_at(length);
                take(key.len() - rest.len(), part);
                rest = after;
            }
        }
        rest.is_empty().then_some(())
    }

    /// Returns the key at which a scan of this table can resume after reading `key`. This skips
    /// only rows of other tables with the same root table. Returns `None` if `key` belongs to a
    /// different root table.
    pub fn next_own(&self, key: &[u8]) -> Option<Key> {
        let mut rest = key.strip_prefix(self.prefix.as_bytes())?;
        if !rest.starts_with(&self.levels[0].table.to_be_bytes()) {
            return None;
        }
        for (depth, level) in self.levels.iter().enumerate() {
            let above = &key[..key.len() - rest.len()];
            let table = level.table.to_be_bytes();
            match rest.get(..4).cmp(&Some(&table[..])) {
                // A row of an ancestor, or of a table that sorts before this one.
                Ordering::Less => return Some(Key::from([above, &table[..]].concat())),
                // The row with the key `above` has no more descendants in this table.
                Ordering::Greater => return Some(prefix_end(above)),
                Ordering::Equal => rest = rest.get(if depth == 0 { 5 } else { 4 }..)?,
            }
            for _ in &level.parts {
                rest = &rest[part_length(rest)?..];
            }
        }
        Some(prefix_end(&key[..key.len() - rest.len()]))
    }

    /// Decodes the complete parts of a key, or of a bound between keys, for display.
    pub fn whole_parts(&self, bytes: &[u8]) -> Vec<Value> {
        let mut values = Vec::new();
        let Some(mut rest) = bytes.strip_prefix(self.prefix.as_bytes()) else { return values };
        for (depth, level) in self.levels.iter().enumerate() {
            let Some(after) = rest.get(if depth == 0 { 5 } else { 4 }..) else { return values };
            rest = after;
            for _ in &level.parts {
                let Some(length) = part_length(rest) else { return values };
                let (part, after) = rest.split_at(length);
                let Some(value) = self.decode_part(part, values.len()) else { return values };
                values.push(value);
                rest = after;
            }
        }
        values
    }

    /// Decodes a key's values. Returns `None` if the key does not belong to this table.
    pub fn decode(&self, key: &[u8]) -> Option<Vec<Value>> {
        let mut parts = Vec::with_capacity(self.parts());
        self.split(key, &mut parts)?;
        parts.iter().enumerate().map(|(index, part)| self.decode_part(part, index)).collect()
    }

    fn decode_part(&self, part: &[u8], index: usize) -> Option<Value> {
        match self.types.get(index) {
            Some(data_type) => decode_part_as(part, data_type),
            None => decode_part(part),
        }
    }
}

/// Appends a part to a key.
pub fn encode_part(key: &mut Vec<u8>, value: &Value, desc: bool) {
    let start = key.len();
    match value {
        Value::Null => key.push(TAG_NULL),
        Value::Bool(value) => key.extend_from_slice(&[TAG_BOOL, u8::from(*value)]),
        Value::Int64(value) => {
            key.push(TAG_INT64);
            key.extend_from_slice(&flip(*value).to_be_bytes());
        }
        Value::Float64(value) => {
            key.push(TAG_FLOAT64);
            key.extend_from_slice(&float_order(*value).to_be_bytes());
        }
        Value::String(text) => {
            key.push(TAG_STRING);
            escape(key, text.as_bytes());
        }
        Value::Bytes(bytes) => {
            key.push(TAG_BYTES);
            escape(key, bytes);
        }
        Value::Date(days) => {
            key.push(TAG_DATE);
            key.extend_from_slice(&((*days as u32) ^ (1 << 31)).to_be_bytes());
        }
        Value::Timestamp(at) if at.nanos != 0 => {
            return encode_time(key, at.micros, at.nanos, desc);
        }
        Value::Timestamp(at) => {
            key.push(TAG_TIMESTAMP);
            key.extend_from_slice(&flip(at.micros).to_be_bytes());
        }
        Value::Float32(value) => {
            key.push(TAG_FLOAT32);
            key.extend_from_slice(&float32_order(*value).to_be_bytes());
        }
        Value::Numeric(units) => {
            key.push(TAG_16_BYTES);
            key.extend_from_slice(&((*units as u128) ^ (1 << 127)).to_be_bytes());
        }
        Value::Uuid(bytes) => {
            key.push(TAG_16_BYTES);
            key.extend_from_slice(bytes);
        }
        Value::Time(micros) => return encode_part(key, &Value::Int64(*micros), desc),
        Value::Interval(span) => return encode_part(key, &Value::Numeric(span.length()), desc),
        Value::Decimal(number) => return encode_part(key, &Value::Bytes(number.key()), desc),
        Value::Json(_) | Value::Array(_) | Value::Struct(_) => {
            unreachable!("the catalog refuses such keys")
        }
    }
    if desc {
        key[start..].iter_mut().for_each(|byte| *byte = !*byte);
    }
}

fn encode_time(key: &mut Vec<u8>, micros: i64, nanos: u16, desc: bool) {
    let bytes =
        [TAG_NANOS].into_iter().chain(flip(micros).to_be_bytes()).chain(nanos.to_be_bytes());
    key.extend(bytes.map(|byte| if desc { !byte } else { byte }));
}

/// Decodes a key part without knowing its column type. NUMERIC and UUID parts also yield `None`,
/// because they share a tag.
pub fn decode_part(part: &[u8]) -> Option<Value> {
    decode(part, None)
}

/// Decodes a key part whose column has the type `data_type`.
pub fn decode_part_as(part: &[u8], data_type: &Type) -> Option<Value> {
    Some(match (decode(part, Some(data_type))?, data_type) {
        (Value::Int64(micros), Type::Time) => Value::Time(micros),
        (Value::Numeric(nanos), Type::Interval) => Value::Interval(Interval::of_length(nanos)?),
        (Value::Bytes(key), Type::Decimal) => Decimal::from_key(&key)?.into(),
        (value, _) => value,
    })
}

/// Returns the content of a STRING or BYTES part without copying it. Returns `None` if the content
/// needs decoding, because the part is `DESC` or contains a `00` byte.
pub fn plain_bytes(part: &[u8]) -> Option<&[u8]> {
    let [TAG_STRING | TAG_BYTES, body @ ..] = part else { return None };
    body.strip_suffix(&[0x00, 0x01]).filter(|bytes| !bytes.contains(&0x00))
}

/// Returns the value of an ascending INT64 part.
#[inline]
pub fn plain_integer(part: &[u8]) -> Option<i64> {
    let [TAG_INT64, body @ ..] = part else { return None };
    Some(unflip(u64::from_be_bytes(body.try_into().ok()?)))
}

fn decode(part: &[u8], data_type: Option<&Type>) -> Option<Value> {
    let (&tag, body) = part.split_first()?;
    if tag < 0x80 {
        return decode_body(tag, body, data_type);
    }
    let inverted: Vec<u8> = body.iter().map(|byte| !byte).collect();
    decode_body(!tag, &inverted, data_type)
}

fn decode_body(tag: u8, body: &[u8], data_type: Option<&Type>) -> Option<Value> {
    Some(match tag {
        TAG_NULL => Value::Null,
        TAG_BOOL => Value::Bool(*body.first()? != 0),
        TAG_INT64 => Value::Int64(unflip(u64::from_be_bytes(body.try_into().ok()?))),
        TAG_FLOAT64 => Value::Float64(float_of(u64::from_be_bytes(body.try_into().ok()?))),
        TAG_STRING => Value::String(String::from_utf8(unescape(body)?).ok()?),
        TAG_BYTES => Value::Bytes(unescape(body)?),
        TAG_DATE => Value::Date((u32::from_be_bytes(body.try_into().ok()?) ^ (1 << 31)) as i32),
        TAG_TIMESTAMP => Value::from_micros(unflip(u64::from_be_bytes(body.try_into().ok()?))),
        TAG_NANOS => {
            let (micros, nanos) = body.split_first_chunk()?;
            let nanos = u16::from_be_bytes(nanos.try_into().ok()?);
            Value::Timestamp(crate::Timestamp {
                micros: unflip(u64::from_be_bytes(*micros)),
                nanos,
            })
        }
        TAG_FLOAT32 => Value::Float32(float32_of(u32::from_be_bytes(body.try_into().ok()?))),
        TAG_16_BYTES => match data_type? {
            Type::Numeric | Type::Interval => {
                Value::Numeric((u128::from_be_bytes(body.try_into().ok()?) ^ (1 << 127)) as i128)
            }
            Type::Uuid => Value::Uuid(body.try_into().ok()?),
            _ => return None,
        },
        _ => return None,
    })
}

fn flip(value: i64) -> u64 {
    (value as u64) ^ (1 << 63)
}

fn unflip(value: u64) -> i64 {
    (value ^ (1 << 63)) as i64
}

fn float_order(value: f64) -> u64 {
    if value.is_nan() {
        return 0;
    }
    let bits = (value + 0.0).to_bits(); // -0.0 + 0.0 is 0.0
    if bits >> 63 == 1 { !bits } else { bits | (1 << 63) }
}

fn float_of(order: u64) -> f64 {
    match order {
        0 => f64::NAN,
        order if order >> 63 == 1 => f64::from_bits(order & !(1 << 63)),
        order => f64::from_bits(!order),
    }
}

fn float32_order(value: f32) -> u32 {
    if value.is_nan() {
        return 0;
    }
    let bits = (value + 0.0).to_bits();
    if bits >> 31 == 1 { !bits } else { bits | (1 << 31) }
}

fn float32_of(order: u32) -> f32 {
    match order {
        0 => f32::NAN,
        order if order >> 31 == 1 => f32::from_bits(order & !(1 << 31)),
        order => f32::from_bits(!order),
    }
}

fn escape(key: &mut Vec<u8>, bytes: &[u8]) {
    for byte in bytes {
        key.push(*byte);
        if *byte == 0x00 {
            key.push(0xff);
        }
    }
    key.extend_from_slice(&[0x00, 0x01]);
}

fn unescape(body: &[u8]) -> Option<Vec<u8>> {
    let body = body.strip_suffix(&[0x00, 0x01])?;
    let mut bytes = Vec::with_capacity(body.len());
    let mut rest = body.iter();
    while let Some(byte) = rest.next() {
        bytes.push(*byte);
        if *byte == 0x00 && rest.next() != Some(&0xff) {
            return None;
        }
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::numeric;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    fn root(parts: &[bool]) -> KeyLayout {
        KeyLayout::new(vec![Level { table: 7, parts: parts.to_vec() }])
    }

    fn child(parts: &[bool], more: &[bool]) -> KeyLayout {
        KeyLayout::new(vec![
            Level { table: 7, parts: parts.to_vec() },
            Level { table: 9, parts: more.to_vec() },
        ])
    }

    /// A root table, its two children, and a child of the first child, with one key part each.
    fn family() -> [KeyLayout; 4] {
        let level = |table| Level { table, parts: vec![false] };
        let layout = |tables: &[u32]| KeyLayout::new(tables.iter().copied().map(level).collect());
        [layout(&[7]), layout(&[7, 9]), layout(&[7, 12]), layout(&[7, 9, 10])]
    }

    #[test]
    fn the_next_own_key_is_behind_all_relatives() {
        let [singers, albums, concerts, songs] = family();
        let key = |layout: &KeyLayout, parts: &[i64]| {
            let values: Vec<Value> = parts.iter().copied().map(Value::from).collect();
            layout.encode(&values).expect("short")
        };
        let album = key(&albums, &[1, 5]);
        let concert = key(&concerts, &[1, 5]);
        let behind_singer = prefix_end(&key(&singers, &[1]));
        assert_eq!(singers.next_own(&key(&songs, &[1, 5, 2])), Some(behind_singer.clone()));
        assert_eq!(albums.next_own(&key(&songs, &[1, 5, 2])), Some(prefix_end(&album)));
        assert_eq!(albums.next_own(&concert), Some(behind_singer));
        let first_concert = Key::from(concerts.encode_prefix(&[Value::from(1)]));
        assert_eq!(concerts.next_own(&album), Some(first_concert.clone()));
        assert_eq!(concerts.next_own(&key(&singers, &[1])), Some(first_concert));
        assert_eq!(root(&[false]).next_own(&[0, 0, 0, 8, 1]), None);
    }

    #[test]
    fn the_commit_timestamp_replaces_its_marker() {
        for (layout, prefix) in
            [(child(&[false, true], &[false]), 7), (root(&[false, true, false]), 9)]
        {
            let layout = layout.within(Prefix::from_bits(prefix));
            let key =
                |at: Value| layout.encode(&[at.clone(), at, Value::from("a")]).expect("short");
            let marked = key(Value::PENDING_COMMIT_TIMESTAMP);
            let places = layout.pending(&marked);
            assert_eq!(stamp::check_places(&marked, Some(&Key::new()), &places), Ok(()));
            let at = truetime::Timestamp::from_micros(1_700_000_000_000_001);
            assert_eq!(stamp::key_at(&marked, &places, at), key(Value::from(at)));
            assert!(layout.pending(&key(Value::from(at))).is_empty());
        }
    }

    /// Compares two values of the same type as GoogleSQL does.
    fn typed_order(a: &Value, b: &Value) -> Ordering {
        match (a, b) {
            (Value::Null, Value::Null) => Ordering::Equal,
            (Value::Null, _) => Ordering::Less,
            (_, Value::Null) => Ordering::Greater,
            (Value::Bool(a), Value::Bool(b)) => a.cmp(b),
            (Value::Int64(a), Value::Int64(b)) => a.cmp(b),
            (Value::Float64(a), Value::Float64(b)) => float_order_of(*a, *b),
            (Value::Float32(a), Value::Float32(b)) => float_order_of((*a).into(), (*b).into()),
            (Value::Numeric(a), Value::Numeric(b)) => a.cmp(b),
            (Value::Uuid(a), Value::Uuid(b)) => a.cmp(b),
            (Value::String(a), Value::String(b)) => a.as_bytes().cmp(b.as_bytes()),
            (Value::Bytes(a), Value::Bytes(b)) => a.cmp(b),
            (Value::Date(a), Value::Date(b)) => a.cmp(b),
            (Value::Timestamp(a), Value::Timestamp(b)) => a.cmp(b),
            _ => unreachable!("one column has one type"),
        }
    }

    fn float_order_of(a: f64, b: f64) -> Ordering {
        match (a.is_nan(), b.is_nan()) {
            (true, true) => Ordering::Equal,
            (true, false) => Ordering::Less,
            (false, true) => Ordering::Greater,
            (false, false) => a.partial_cmp(&b).expect("not NaN"),
        }
    }

    fn floats() -> impl Strategy<Value = f64> {
        prop_oneof![
            any::<f64>(),
            Just(f64::NAN),
            Just(-f64::NAN),
            Just(0.0),
            Just(-0.0),
            Just(f64::INFINITY),
            Just(f64::NEG_INFINITY),
        ]
    }

    /// Byte strings that often contain 0x00, 0x01 and 0xff.
    fn bytes() -> impl Strategy<Value = Vec<u8>> {
        let byte = prop_oneof![Just(0u8), Just(1u8), Just(0xffu8), any::<u8>()];
        proptest::collection::vec(byte, 0..6)
    }

    /// Values of the type `kind`, including NULL.
    fn value(kind: u8) -> BoxedStrategy<Value> {
        let some = match kind {
            0 => any::<bool>().prop_map(Value::Bool).boxed(),
            1 => prop_oneof![any::<i64>(), -3i64..3].prop_map(Value::Int64).boxed(),
            2 => floats().prop_map(Value::Float64).boxed(),
            3 => bytes()
                .prop_map(|b| Value::String(b.iter().map(|b| char::from(*b)).collect()))
                .boxed(),
            4 => bytes().prop_map(Value::Bytes).boxed(),
            5 => any::<i32>().prop_map(Value::Date).boxed(),
            6 => any::<i64>().prop_map(Value::from_micros).boxed(),
            7 => floats().prop_map(|float| Value::Float32(float as f32)).boxed(),
            8 => numerics().prop_map(Value::Numeric).boxed(),
            _ => any::<[u8; 16]>().prop_map(Value::Uuid).boxed(),
        };
        prop_oneof![1 => Just(Value::Null), 6 => some].boxed()
    }

    fn numerics() -> impl Strategy<Value = i128> {
        prop_oneof![-numeric::MAX..=numeric::MAX, -3i128..3, any::<i64>().prop_map(i128::from)]
    }

    type Tuple = Vec<Value>;

    /// Two tuples of the same types, and whether each part is DESC.
    fn tuples() -> impl Strategy<Value = (Vec<bool>, Tuple, Tuple)> {
        proptest::collection::vec((0u8..10, any::<bool>()), 1..4).prop_flat_map(|columns| {
            let desc: Vec<bool> = columns.iter().map(|(_, desc)| *desc).collect();
            let row = || columns.iter().map(|(kind, _)| value(*kind)).collect::<Vec<_>>();
            (Just(desc), row(), row())
        })
    }

    /// Returns the type of each value in a tuple. A NULL gets an arbitrary type.
    fn types_of(tuple: &[Value]) -> Vec<Type> {
        tuple.iter().map(|value| value.type_of().unwrap_or(Type::Bool)).collect()
    }

    fn tuple_order(desc: &[bool], a: &[Value], b: &[Value]) -> Ordering {
        let parts = desc.iter().zip(a.iter().zip(b));
        parts
            .map(|(desc, (a, b))| if *desc { typed_order(b, a) } else { typed_order(a, b) })
            .find(|order| order.is_ne())
            .unwrap_or(Ordering::Equal)
    }

    proptest! {
        #[test]
        fn byte_order_is_tuple_order((desc, a, b) in tuples()) {
            let layout = root(&desc);
            let x = layout.encode(&a).expect("short");
            let y = layout.encode(&b).expect("short");
            prop_assert_eq!(x.cmp(&y), tuple_order(&desc, &a, &b));
        }

        #[test]
        fn decodes_to_itself((desc, a, _) in tuples()) {
            let layout = root(&desc).with_types(types_of(&a));
            let key = layout.encode(&a).expect("short");
            let back = layout.decode(&key).expect("own key");
            prop_assert_eq!(&layout.whole_parts(&key), &back);
            prop_assert_eq!(tuple_order(&desc, &a, &back), Ordering::Equal);
            prop_assert_eq!(layout.encode(&back).expect("short"), key.clone());
            prop_assert_eq!(directory_of(&key), Some(&key[..]));
            prop_assert_eq!(directory_of(&key[..key.len() - 1]), None);
        }

        #[test]
        fn children_lie_within_their_parent((desc, a, b) in tuples(), more in value(1)) {
            let parents = root(&desc);
            let children = child(&desc, &[false]);
            let parent = parents.encode(&a).expect("short");
            let other = parents.encode(&b).expect("short");
            let key = children.encode(&[&a[..], std::slice::from_ref(&more)].concat()).expect("short");
            prop_assert!(parent < key && key.starts_with(&parent));
            prop_assert_eq!(children.parent_key(&key), Some(&parent[..]));
            prop_assert_eq!(directory_of(&key), Some(&parent[..]));
            prop_assert_eq!(parents.decode(&key), None);
            prop_assert_eq!(children.decode(&parent), None);
            prop_assert!(children.is_own(&key) && parents.is_own(&parent));
            prop_assert!(!parents.is_own(&key) && !children.is_own(&parent));
            // No other parent row sorts between a parent row and its children.
            if other != parent {
                prop_assert_eq!(other < parent, other < key);
            }
        }

        #[test]
        fn prefixes_hold_exactly_their_keys((desc, a, b) in tuples(), length in 0usize..4) {
            let layout = root(&desc);
            let length = length.min(a.len());
            let prefix = layout.encode_prefix(&a[..length]);
            let key = layout.encode(&b).expect("short");
            let same = tuple_order(&desc[..length], &a[..length], &b[..length]).is_eq();
            prop_assert_eq!(key.starts_with(&prefix), same);
        }

        /// A scan can resume at `next_own` from any row without missing a row of its table.
        #[test]
        fn the_next_own_key_passes_only_relatives(
            rows in proptest::collection::btree_set((0usize..4, 0i64..3, 0i64..3, 0i64..3), 1..30),
        ) {
            let layouts = family();
            let encode = |(table, a, b, c): (usize, i64, i64, i64)| {
                let values = [a, b, c].map(Value::from);
                (layouts[table].encode(&values[..layouts[table].parts()]).expect("short"), table)
            };
            let rows: BTreeSet<(Key, usize)> = rows.into_iter().map(encode).collect();
            for (table, layout) in layouts.iter().enumerate() {
                for (key, _) in &rows {
                    let next = layout.next_own(key).expect("a relative");
                    prop_assert!(next > *key);
                    let own = |(other, of): &&(Key, usize)| *of == table && other > key;
                    prop_assert_eq!(
                        rows.iter().find(own),
                        rows.iter().find(|row| own(row) && row.0 >= next),
                    );
                }
            }
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes in proptest::collection::vec(any::<u8>(), 0..40)) {
            let _ = directory_of(&bytes);
            let _ = root(&[false, true]).decode(&bytes);
            let _ = child(&[false], &[true]).parent_key(&bytes);
            let _ = child(&[false], &[true]).next_own(&bytes);
            let _ = decode_part(&bytes);
            let _ = decode_part_as(&bytes, &Type::Numeric);
            let _ = decode_part_as(&bytes, &Type::Uuid);
            let _ = plain_bytes(&bytes);
        }
    }

    #[test]
    fn most_texts_are_unchanged_in_a_key() {
        let part = |value: &Value, desc| {
            let mut part = Vec::new();
            encode_part(&mut part, value, desc);
            part
        };
        let text = Value::from("né");
        assert_eq!(plain_bytes(&part(&text, false)), Some("né".as_bytes()));
        assert_eq!(plain_bytes(&part(&Value::Bytes(vec![]), false)), Some(&[][..]));
        assert_eq!(plain_bytes(&part(&text, true)), None);
        assert_eq!(plain_bytes(&part(&Value::Bytes(vec![7, 0]), false)), None);
        assert_eq!(plain_bytes(&part(&Value::from(0x10), false)), None);
    }

    #[test]
    fn too_long_a_key_is_refused() {
        let error = root(&[false]).encode(&[Value::from("x".repeat(9_000))]).expect_err("too long");
        assert_eq!(error.kind(), ErrorKind::Limit);
    }
}

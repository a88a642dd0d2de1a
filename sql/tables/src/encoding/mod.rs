//! The binary encoding of keys and rows.
//!
//! All keys in a database begin with its [`Prefix`] (D1). The rest of a key has the same form in
//! every database.

pub mod key;
pub mod row;

use proto::{Key, KeyRange};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The bytes that all keys in a database begin with. `main` has an empty prefix. Every other prefix
/// is four bytes long, with the high bit of the first byte set. Keys in `main` begin with a table
/// id, which never has this bit set.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(try_from = "String", into = "String")]
pub struct Prefix(Option<[u8; 4]>);

impl Prefix {
    /// The prefix of the `main` database.
    pub const MAIN: Prefix = Prefix(None);

    /// Creates a prefix from the low 31 bits of `bits`.
    pub fn from_bits(bits: u32) -> Prefix {
        Prefix(Some((bits | 1 << 31).to_be_bytes()))
    }

    /// Returns the prefix at the start of a key.
    pub fn of(key: &[u8]) -> Prefix {
        Prefix(key.first_chunk::<4>().copied().filter(|bytes| bytes[0] >= 0x80))
    }

    /// Returns the bytes.
    pub fn as_bytes(&self) -> &[u8] {
        self.0.as_ref().map_or(&[], |bytes| &bytes[..])
    }

    /// Builds a key in this database by prepending the prefix to `rest`.
    pub fn key(&self, rest: &[u8]) -> Key {
        Key::from([self.as_bytes(), rest].concat())
    }

    /// Returns the range of all keys in this database. The range of `main` also includes root group
    /// rows that belong to no database, such as the universe map.
    pub fn range(&self) -> KeyRange {
        match self.0 {
            None => KeyRange { start: Key::new(), end: Key::from_static(&[0x80]) },
            Some(bytes) => KeyRange::prefix(&bytes),
        }
    }
}

impl From<Prefix> for String {
    fn from(prefix: Prefix) -> String {
        prefix.to_string()
    }
}

impl TryFrom<String> for Prefix {
    type Error = String;

    fn try_from(text: String) -> Result<Prefix, String> {
        let bits = u32::from_str_radix(&text, 16).ok().filter(|bits| *bits >= 1 << 31);
        bits.map(Prefix::from_bits).ok_or_else(|| format!("invalid prefix `{text}`"))
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            None => f.write_str("main"),
            Some(bytes) => write!(f, "{:08x}", u32::from_be_bytes(bytes)),
        }
    }
}

/// Encodes the values of a row for a temporary file.
pub(crate) fn pack(values: &[crate::value::Value]) -> crate::error::Result<proto::Value> {
    Ok(row::encode((0..).zip(values))?.into())
}

/// Decodes the result of [`pack`] for `width` values.
pub(crate) fn unpack(bytes: &[u8], width: usize) -> crate::error::Result<Vec<crate::value::Value>> {
    let (mut cells, mut values) = (row::Cells::new(bytes)?, vec![crate::value::Value::Null; width]);
    while let Some(id) = cells.read_id()? {
        *values.get_mut(id as usize).ok_or_else(txn::sorter::damaged)? = cells.read_exact()?;
    }
    Ok(values)
}

//! The encoding of keys, which preserves their order.

use crate::convert::{Release, ToLive, wraps};
use crate::{Prefix, Result, Type, Value};
use proto::Key;

pub use live::encoding::key::{CATALOG_PREFIX, KEY_BYTES_MAX, Level, directory_of, plain_bytes};

/// A table's key layout, which is the chain of tables that leads to it, root first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyLayout(live::encoding::key::KeyLayout);

wraps!(KeyLayout => live::encoding::key::KeyLayout);

impl KeyLayout {
    /// Creates the layout for the last table in `levels`. The preceding tables are its ancestors,
    /// root first.
    pub fn new(levels: Vec<Level>) -> KeyLayout {
        live::encoding::key::KeyLayout::new(levels).release()
    }

    /// Returns the same layout with the given key part types. NUMERIC and UUID parts can be decoded
    /// only if the types are known.
    #[must_use]
    pub fn with_types(self, types: Vec<Type>) -> KeyLayout {
        self.0.with_types(types.to_live()).release()
    }

    /// The same layout in another database.
    #[must_use]
    pub fn within(self, prefix: Prefix) -> KeyLayout {
        self.0.within(prefix).release()
    }

    /// Returns the number of parts in a complete key.
    pub fn parts(&self) -> usize {
        self.0.parts()
    }

    /// Encodes the key of a row.
    pub fn encode(&self, values: &[Value]) -> Result<Key> {
        Ok(self.0.encode(&values.to_live())?)
    }

    /// Encodes the common prefix of all keys that begin with these parts. If `values` is empty,
    /// this is the prefix shared by the root table and its descendants.
    pub fn encode_prefix(&self, values: &[Value]) -> Vec<u8> {
        self.0.encode_prefix(&values.to_live())
    }

    /// Whether the key part at `index` is `DESC`.
    pub fn is_desc(&self, index: usize) -> bool {
        self.0.is_desc(index)
    }

    /// Returns the parent row's key, which is a prefix of `key`, or `None` for a root table.
    pub fn parent_key<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        self.0.parent_key(key)
    }

    /// Splits a key into its parts. Returns `None` if the key does not belong to this table.
    pub fn split<'k>(&self, key: &'k [u8], parts: &mut Vec<&'k [u8]>) -> Option<()> {
        self.0.split(key, parts)
    }

    /// Returns the positions at which the commit timestamp will be written into a key
    /// ([`Value::PENDING_COMMIT_TIMESTAMP`]), in the format that [`proto::stamp`] defines.
    pub fn pending(&self, key: &[u8]) -> Vec<u32> {
        self.0.pending(key)
    }

    /// Whether a key belongs to this table.
    pub fn is_own(&self, key: &[u8]) -> bool {
        self.0.is_own(key)
    }

    /// Returns the key at which a scan of this table can resume after reading `key`. This skips
    /// only rows of other tables with the same root table. Returns `None` if `key` belongs to a
    /// different root table.
    pub fn next_own(&self, key: &[u8]) -> Option<Key> {
        self.0.next_own(key)
    }

    /// Decodes the complete parts of a key, or of a bound between keys, for display.
    pub fn whole_parts(&self, bytes: &[u8]) -> Vec<Value> {
        self.0.whole_parts(bytes).release()
    }

    /// Decodes a key's values. Returns `None` if the key does not belong to this table.
    pub fn decode(&self, key: &[u8]) -> Option<Vec<Value>> {
        self.0.decode(key).release()
    }
}

/// Appends a part to a key.
pub fn encode_part(key: &mut Vec<u8>, value: &Value, desc: bool) {
    live::encoding::key::encode_part(key, &value.to_live(), desc)
}

/// Decodes a key part without knowing its column type. NUMERIC and UUID parts also yield `None`,
/// because they share a tag.
pub fn decode_part(part: &[u8]) -> Option<Value> {
    live::encoding::key::decode_part(part).release()
}

/// Decodes a key part whose column has the type `data_type`.
pub fn decode_part_as(part: &[u8], data_type: &Type) -> Option<Value> {
    live::encoding::key::decode_part_as(part, &data_type.to_live()).release()
}

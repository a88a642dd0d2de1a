//! The keys of a large table or index between its drop and its removal (Z12, Z13).
//!
//! ```text
//!   drop ── marker and root row ── the retention period ── clear; both rows are deleted
//! ```
//!
//! The *marker* is an empty row just before the retired keys. So each reader of a whole database
//! meets it first, and can skip them. The root row only tells the workers where a marker is.

use crate::keys::{key_after, prefix_end};
use crate::{Key, KeyRange, root_rows};

/// The end of a marker. No row has it, because no interleaved table has the id 0.
const SUFFIX: &[u8] = b"\0\0\0\0\0retired";

/// The first bytes of a key: the prefix of its database, and the key id of its root table.
pub fn table_of(key: &[u8]) -> Option<&[u8]> {
    key.get(..if *key.first()? >= 0x80 { 8 } else { 4 })
}

/// The marker for the keys that begin with `table`.
pub fn marker(table: &[u8]) -> Key {
    [table, SUFFIX].concat().into()
}

/// The keys that `key` retires, if it is a marker.
pub fn range_of(key: &[u8]) -> Option<KeyRange> {
    let table = table_of(key).filter(|table| key[table.len()..] == *SUFFIX)?;
    Some(KeyRange { start: key_after(key), end: prefix_end(table) })
}

/// The root row for the keys that begin with `table`. Its value is their marker.
pub fn root_row(table: &[u8]) -> Key {
    let main = &[0; 4][..8 - table.len()];
    root_rows::key(root_rows::RETIRED, &[main, table].concat())
}

/// All these root rows.
pub fn root_range() -> KeyRange {
    KeyRange { start: key_after(&last_clear()), end: prefix_end(&last_clear()) }
}

/// The root row with the commit timestamp of the last clear.
pub fn last_clear() -> Key {
    root_rows::key(root_rows::RETIRED, b"")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_keys_stay_as_they_are() {
        assert_eq!(marker(b"\0\0\0\x07")[..], *b"\0\0\0\x07\0\0\0\0\0retired");
        assert_eq!(root_row(b"\0\0\0\x07")[..], *b"\0\0\0\0c\0\0\0\0\0\0\0\x07");
        assert_eq!(root_row(b"\x80abc\0\0\0\x07")[..], *b"\0\0\0\0c\x80abc\0\0\0\x07");
    }

    #[test]
    fn a_marker_retires_only_the_rows_of_its_table() {
        let marker = marker(b"\x80abc\0\0\0\x07");
        let range = range_of(&marker).unwrap();
        assert!(range.contains(b"\x80abc\0\0\0\x07\x01\x02"));
        assert!(!range.contains(&marker) && !range.contains(b"\x80abc\0\0\0\x08"));
        assert_eq!(range_of(&[b"\0\0\0\x07\x01", SUFFIX].concat()), None);
    }
}

//! Caller-supplied functions that interpret catalog rows. This crate treats rows as bytes, except
//! that it reads the level (the encoding version) from the catalog rows.

use proto::keys::{Row, Write, prefix_end};
use proto::layout::ROOT_PREFIX;
use proto::{Key, KeyRange, root_rows};
use truetime::Timestamp;

/// The keys of all databases except `main` begin with this byte or a higher one.
pub(crate) const OTHER_DATABASES: u8 = 0x80;
/// The length of a database prefix. Every key in a database starts with that database's prefix.
/// Only `main` has no prefix.
pub(crate) const PREFIX_BYTES: usize = 4;

/// The rows to write, or a message explaining why the catalog rows are invalid.
pub type Writes = Result<Vec<Write>, String>;

/// The location of the catalog, and the functions that interpret its rows.
#[derive(Clone, Debug)]
pub struct Catalog {
    /// The key range that holds the catalog rows. The other rows in the root group describe the
    /// running universe, such as its groups and their keys. Those rows are neither backed up nor
    /// restored.
    pub range: KeyRange,
    /// Returns the names of the tables that the given catalog rows describe.
    pub tables: fn(&[Row]) -> Result<Vec<String>, String>,
    /// Returns the writes that reserve a backup's table ids, so that tables created later get
    /// different ids. The arguments are the universe's catalog rows and the backup's catalog rows.
    pub reserve: fn(&[Row], &[Row]) -> Writes,
    /// Returns the writes that create a backup's tables as they were at the backup's timestamp. The
    /// arguments are the universe's catalog rows, the backup's catalog rows, and the backup's
    /// timestamp.
    pub adopt: fn(&[Row], &[Row], Timestamp) -> Writes,
}

impl Catalog {
    /// Returns the next key range to back up, starting at `key`. The range ends before the next key
    /// that is excluded from backups. There is always such a range, because the last range is
    /// unbounded.
    pub(crate) fn range_from(&self, key: &Key) -> KeyRange {
        let from =
            |start: &Key, end: &Key| KeyRange { start: start.max(key).clone(), end: end.clone() };
        if *key < self.range.end {
            from(&self.range.start, &self.range.end)
        } else {
            from(&tables().start, &Key::new())
        }
    }
}

/// Returns the range that contains the keys of all table rows, in all databases.
pub(crate) fn tables() -> KeyRange {
    KeyRange { start: prefix_end(&ROOT_PREFIX), end: Key::new() }
}

/// Returns the key of the row that marks a backup as complete. `mark` identifies the backup. The
/// key is outside the catalog's range.
pub(crate) fn mark_key(mark: u64) -> Key {
    root_rows::key(root_rows::BACKED_UP, &mark.to_be_bytes())
}

/// Returns the key of the row that records restore progress. The key is outside the catalog's
/// range.
pub(crate) fn journal_key() -> Key {
    root_rows::key(root_rows::RESTORING, b"")
}

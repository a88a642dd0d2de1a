//! Reads all blocks of the database, so that damage is found while other copies exist (Y6).

use super::keys::bounds;
use super::{Db, META, TABLETS, VERSIONS, family, finish, log_family, versions};
use crate::storage::StorageError;
use rocksdb::ReadOptions;
use truetime::Timestamp;

/// What follows a stored key in RocksDB's internal key: the timestamp and the sequence number.
const SUFFIX_BYTES: usize = 16;

/// Reads about `bytes` of `versions`, from the stored key `from` on, and the other families after
/// its end. Returns the key at which to continue.
pub fn step(db: &Db, from: &[u8], bytes: usize) -> Result<Option<Vec<u8>>, StorageError> {
    let mut options = uncached(bounds(from, &[]));
    options.set_total_order_seek(true);
    versions::find_all(&mut options, Timestamp::MIN, Timestamp::MAX);
    let mut cursor = db.raw_iterator_cf_opt(family(db, VERSIONS), options);
    cursor.seek_to_first();
    let mut read = 0;
    while let Some((key, value)) = cursor.item() {
        let stored = &key[..key.len().saturating_sub(SUFFIX_BYTES)];
        if read >= bytes && stored > from {
            return Ok(Some(stored.to_vec()));
        }
        read += key.len() + value.len();
        cursor.next();
    }
    finish(&cursor, || VERSIONS.into())?;
    for other in [log_family(db), family(db, META), family(db, TABLETS)] {
        let mut cursor = db.raw_iterator_cf_opt(other, uncached(ReadOptions::default()));
        cursor.seek_to_first();
        while cursor.valid() {
            cursor.next();
        }
        finish(&cursor, || "logs and records".into())?;
    }
    Ok(None)
}

fn uncached(mut options: ReadOptions) -> ReadOptions {
    options.fill_cache(false);
    options
}

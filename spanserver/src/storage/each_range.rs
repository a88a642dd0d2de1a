//! Fills a page from several ranges, with one scan for each (R8).

use super::{Engine, StorageError};
use proto::ranges::RangeRead;
use proto::sieve::Sieve;
use proto::{GroupId, Page};
use truetime::Timestamp;

pub(super) fn scan(
    engine: &(impl Engine + ?Sized),
    group: GroupId,
    read: &RangeRead,
    at: Timestamp,
    max_bytes: usize,
) -> Result<Page, StorageError> {
    let mut sieve = Sieve::new(read, max_bytes);
    for range in read.in_order() {
        if sieve.is_full() {
            return Ok(sieve.finish(Some(read.before(range))));
        }
        let (rows, bytes) = sieve.room();
        let part = if read.is_backward {
            engine.scan_backward(group, range, at, rows, bytes)?
        } else {
            engine.scan(group, range, at, rows, bytes)?
        };
        part.rows.iter().for_each(|row| sieve.push(row));
        if part.resume.is_some() {
            return Ok(sieve.finish(part.resume));
        }
    }
    Ok(sieve.finish(None))
}

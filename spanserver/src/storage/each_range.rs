//! Fills a page from several ranges, with one scan for each (R8).

use super::{Engine, StorageError};
use proto::page_builder::PageBuilder;
use proto::ranges::RangeRead;
use proto::{GroupId, Page};
use truetime::Timestamp;

pub(super) fn scan(
    engine: &(impl Engine + ?Sized),
    group: GroupId,
    read: &RangeRead,
    at: Timestamp,
    max_bytes: usize,
) -> Result<Page, StorageError> {
    let mut builder = PageBuilder::new(read, max_bytes);
    for range in read.in_order() {
        if builder.is_full() {
            return Ok(builder.finish(Some(read.before(range))));
        }
        let (rows, bytes) = builder.room();
        let part = if read.is_backward {
            engine.scan_backward(group, range, at, rows, bytes)?
        } else {
            engine.scan(group, range, at, rows, bytes)?
        };
        part.rows.iter().for_each(|row| builder.push(row));
        if part.resume.is_some() {
            return Ok(builder.finish(part.resume));
        }
    }
    Ok(builder.finish(None))
}

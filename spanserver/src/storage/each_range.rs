//! Fills a page from several ranges, with one scan for each (R8).

use super::{Engine, StorageError};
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
    let mut page = Page::default();
    for range in read.in_order() {
        let rows = (read.rows as usize).saturating_sub(page.rows.len());
        let bytes = max_bytes.saturating_sub(page.rows.bytes());
        if rows == 0 || bytes == 0 {
            page.resume = Some(read.before(range));
            break;
        }
        let part = if read.is_backward {
            engine.scan_backward(group, range, at, rows, bytes)?
        } else {
            engine.scan(group, range, at, rows, bytes)?
        };
        page.rows.append(part.rows);
        page.resume = part.resume;
        if page.resume.is_some() {
            break;
        }
    }
    Ok(page)
}

//! Scans the memory through the cache, so that simulations run it.

use super::{Disk, Tablet, has_newer, rows};
use crate::storage::cache::{Cache, Found, Scanning, Stored};
use proto::page::RowRef;
use proto::ranges::RangeRead;
use proto::{GroupId, KeyRange, Page};
use std::convert::Infallible;
use truetime::Timestamp;

struct Walk<'d> {
    tablet: Option<&'d Tablet>,
    at: Timestamp,
    is_backward: bool,
}

pub(super) fn scan(
    cache: &Cache,
    disk: &Disk,
    (group, at): (GroupId, Timestamp),
    read: &RangeRead,
    max_bytes: usize,
) -> Page {
    let mut walk = Walk { tablet: disk.live.get(&group), at, is_backward: read.is_backward };
    let Ok(page) = cache.scan((group, at), Scanning::new(read, max_bytes, false), &mut walk);
    page.expect("the scan may be long")
}

impl Stored for Walk<'_> {
    type Error = Infallible;

    fn walk(&mut self, range: &KeyRange, to: &mut Scanning<'_>) -> Result<(), Infallible> {
        let mut keys = self.tablet.into_iter().flat_map(|tablet| rows(tablet, range));
        while let Some((key, versions)) =
            if self.is_backward { keys.next_back() } else { keys.next() }
        {
            to.has_passed_newer |= has_newer(versions, self.at);
            let found = match versions.iter().rfind(|(written, _)| *written <= self.at) {
                Some((written, Some(value))) => {
                    Found::Row(RowRef { key, value, written: *written })
                }
                Some((deleted, None)) => Found::Deleted(key, *deleted, 1),
                None => continue,
            };
            if to.take(found).is_break() {
                break;
            }
        }
        Ok(())
    }
}

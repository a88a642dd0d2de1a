//! Reads a page from one end of a range. An ascending scan seeks past known [`gaps`] (R12).

use super::keys::{TabletId, split_version, timestamp};
use super::{Order, Rocks, finish, gaps};
use crate::storage::StorageError;
use proto::keys::key_after;
use proto::{GroupId, Key, KeyRange, Page};
use rocksdb::{ErrorKind, ReadOptions};
use truetime::Timestamp;

/// Once a page has `LONG_PAGE_ROWS` rows, it is expected to fill up.
const LONG_PAGE_ROWS: usize = 64;
/// Maximum number of bytes to reserve for a page that is expected to fill up.
const RESERVED_BYTES_MAX: usize = 1 << 20;
/// After skipping this many versions in a row, a scan learns the gap and begins again. The limit is
/// the page's number of rows, within these bounds, because a long page costs more to repeat.
const SKIPPED_MAX: (usize, usize) = (128, 1_000);

/// A read of one page.
#[derive(Clone, Copy)]
struct Scan<'r> {
    group: GroupId,
    range: &'r KeyRange,
    order: Order,
    at: Timestamp,
    max_rows: usize,
    max_bytes: usize,
}

impl Rocks {
    pub(super) fn find_rows(
        &self,
        group: GroupId,
        range: &KeyRange,
        order: Order,
        at: Timestamp,
        max_rows: usize,
        max_bytes: usize,
    ) -> Result<Page, StorageError> {
        let scan = Scan { group, range, order, at, max_rows, max_bytes };
        if let Order::Ascending = order {
            // 0 means no limit.
            for skipped_max in [max_rows.clamp(SKIPPED_MAX.0, SKIPPED_MAX.1), 0] {
                let gaps = self.gaps.lock();
                let epoch = gaps.epoch;
                let known = gaps.within(group, range, at);
                drop(gaps);
                let (page, is_whole) = self.fill_page(scan, &known, skipped_max)?;
                if !is_whole {
                    let start = page.rows.last().map(|last| key_after(last.key));
                    let start = start.unwrap_or_else(|| range.start.clone());
                    self.learn_gap(group, &KeyRange { start, end: range.end.clone() })?;
                } else if known.is_empty() || self.gaps.lock().epoch == epoch {
                    return Ok(page);
                }
            }
        }
        Ok(self.fill_page(scan, &[], 0)?.0)
    }

    /// Returns a page, and `false` if its cursor gave up after `skipped_max` versions.
    fn fill_page(
        &self,
        scan: Scan<'_>,
        known: &[KeyRange],
        skipped_max: usize,
    ) -> Result<(Page, bool), StorageError> {
        let Scan { group, order, max_rows, max_bytes, .. } = scan;
        let mut page = Page::default();
        let start = gaps::skip(known, scan.range.start.clone());
        let range = start.map(|start| KeyRange { start, end: scan.range.end.clone() });
        let Some(range) = range.filter(|range| !range.is_empty()) else { return Ok((page, true)) };
        let choose = |options: &mut ReadOptions| {
            options.set_timestamp(timestamp(scan.at));
            options.set_max_skippable_internal_keys(skipped_max as u64);
        };
        let mut ahead = known;
        for mut cursor in self.cursors(group, &range, order, choose) {
            match order {
                Order::Ascending => cursor.seek_to_first(),
                Order::Descending => cursor.seek_to_last(),
            }
            while let Some((stored, value)) = cursor.item() {
                let (tablet, key) = stored.split_at(TabletId::PREFIX_BYTES);
                let is_full = page.rows.len() >= max_rows || page.rows.bytes() >= max_bytes;
                if is_full && !page.rows.is_empty() {
                    let resume = match order {
                        Order::Ascending => Some(key),
                        Order::Descending => page.rows.last().map(|last| last.key),
                    };
                    page.resume = resume.map(Key::copy_from_slice);
                    return Ok((page, true));
                }
                let (written, value) = split_version(group, value)?;
                page.rows.push(key, value, written);
                if page.rows.len() == LONG_PAGE_ROWS {
                    reserve(&mut page, scan);
                }
                while ahead.first().is_some_and(|gap| gap.start[..] <= *key) {
                    ahead = &ahead[1..];
                }
                let is_before_gap = |gap: &KeyRange| gap.start.split_last() == Some((&0, key));
                match order {
                    Order::Ascending if ahead.first().is_some_and(is_before_gap) => {
                        let Some(next) = gaps::skip(ahead, key_after(key)) else {
                            return Ok((page, true));
                        };
                        cursor.seek([tablet, &next].concat());
                    }
                    Order::Ascending => cursor.next(),
                    Order::Descending => cursor.prev(),
                }
            }
            if cursor.status().is_err_and(|error| error.kind() == ErrorKind::Incomplete) {
                return Ok((page, false));
            }
            finish(&cursor, || format!("versions of {group}"))?;
        }
        Ok((page, true))
    }
}

/// Reserves the remaining space up front, because a growing buffer is copied many times.
fn reserve(page: &mut Page, scan: Scan<'_>) {
    let expected = (page.rows.bytes() / LONG_PAGE_ROWS).saturating_mul(scan.max_rows);
    let expected = expected.min(scan.max_bytes).min(RESERVED_BYTES_MAX);
    page.rows.reserve_total(expected + expected / 8);
}

//! Reads of several ranges, in either direction (R7, R8).
//!
//! ```text
//!   ranges     ├────┤   ├─────────┤   ├────┤
//!   forwards   ├────┤   ├────┤resume           a page covers the keys below `resume`
//!   backwards          resume├────┤   ├────┤   a page covers the keys from `resume` on
//! ```

use crate::keys::{Key, KeyRange, Value, key_after};
use crate::page::Page;
use truetime::Timestamp;

/// The maximum number of ranges in one request (R8).
pub const RANGES_MAX: usize = 1_024;

/// A read of one page from a list of ranges.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RangeRead {
    /// The ranges. They are ascending and disjoint, and none is empty.
    pub ranges: Vec<KeyRange>,
    /// The maximum number of rows in the page, which is at least 1.
    pub rows: u32,
    /// Whether the page has the last rows of the ranges, in descending order (R7).
    pub is_backward: bool,
    /// Whether a full page locks only up to its last row (X21). A snapshot ignores this.
    pub locks_page: bool,
}

impl RangeRead {
    /// Whether the ranges and the number of rows are as the fields require.
    pub fn is_valid(&self) -> bool {
        let is_before = |two: &[KeyRange]| !two[0].end.is_empty() && two[0].end <= two[1].start;
        self.rows > 0
            && !self.ranges.iter().any(KeyRange::is_empty)
            && self.ranges.windows(2).all(is_before)
    }

    /// Returns the same read for other ranges.
    #[must_use]
    pub fn of(&self, ranges: Vec<KeyRange>) -> RangeRead {
        RangeRead { ranges, ..*self }
    }

    /// Iterates over the ranges in the direction of the read.
    pub fn in_order(&self) -> impl Iterator<Item = &KeyRange> {
        let mut ranges = self.ranges.iter();
        let is_backward = self.is_backward;
        std::iter::from_fn(move || if is_backward { ranges.next_back() } else { ranges.next() })
    }

    /// Returns the `resume` of a page that ends with the row at `key`.
    pub fn past(&self, key: &[u8]) -> Key {
        if self.is_backward { Key::copy_from_slice(key) } else { key_after(key) }
    }

    /// Returns the `resume` of a page that ends before the read enters `range`.
    pub fn before(&self, range: &KeyRange) -> Key {
        if self.is_backward { range.end.clone() } else { range.start.clone() }
    }

    /// Returns the `resume` that the read reaches first. `None` stands for the end of the read.
    pub fn nearer(&self, one: Option<Key>, other: Option<Key>) -> Option<Key> {
        let both = one.into_iter().chain(other);
        if self.is_backward { both.max() } else { both.min() }
    }

    /// Whether a page with this `resume` covers `key`, provided that a range contains the key.
    pub fn reaches(&self, resume: Option<&Key>, key: &[u8]) -> bool {
        resume.is_none_or(|resume| (key < resume) != self.is_backward)
    }

    /// Returns the parts of the ranges that a page with this `resume` covers.
    pub fn covered(&self, resume: Option<&Key>) -> Vec<KeyRange> {
        match resume {
            None => self.ranges.clone(),
            Some(resume) => self.side(resume, !self.is_backward).collect(),
        }
    }

    /// Returns the parts of the ranges that remain after a page with this `resume`.
    pub fn rest(&self, resume: &Key) -> Vec<KeyRange> {
        self.side(resume, self.is_backward).collect()
    }

    /// Applies writes to a page, as [`Page::overlaid`] does, in the direction of the read.
    pub fn overlaid<'a>(
        &self,
        page: Page,
        writes: impl Iterator<Item = (&'a Key, &'a Option<Value>, Timestamp)>,
    ) -> Page {
        let mut writes = writes.peekable();
        if !self.is_backward || writes.peek().is_none() {
            return page.overlaid(writes);
        }
        let page = Page { rows: page.rows.reversed(), ..page }.overlaid(writes);
        Page { rows: page.rows.reversed(), ..page }
    }

    /// Limits a page to the number of rows, and removes a `resume` after which no key remains.
    pub fn finish(&self, mut page: Page) -> Page {
        let rows = self.rows as usize;
        if page.rows.len() > rows {
            page.rows.truncate(rows);
            page.resume = page.rows.last().map(|last| self.past(last.key));
        }
        page.resume.take_if(|resume| self.side(resume, self.is_backward).next().is_none());
        page
    }

    /// Iterates over the parts of the ranges that are below `key`, or over the other parts.
    fn side(&self, key: &Key, is_below: bool) -> impl Iterator<Item = KeyRange> {
        let (ranges, side) = if is_below {
            let count = self.ranges.partition_point(|range| range.start < *key);
            (&self.ranges[..count], KeyRange { start: Key::new(), end: key.clone() })
        } else {
            let is_over = |range: &KeyRange| !range.end.is_empty() && range.end <= *key;
            let count = self.ranges.partition_point(is_over);
            (&self.ranges[count..], KeyRange { start: key.clone(), end: Key::new() })
        };
        ranges.iter().filter_map(move |range| range.common(&side))
    }
}

//! Reads of several ranges, in either direction (R7, R8).
//!
//! ```text
//!   ranges     ├────┤   ├─────────┤   ├────┤
//!   forwards   ├────┤   ├────┤resume           a page covers the keys below `resume`
//!   backwards          resume├────┤   ├────┤   a page covers the keys from `resume` on
//! ```

use crate::error::Error;
use crate::filter::Filter;
use crate::keys::{Key, KeyRange, Row, Value, key_after};
use crate::page::{Page, Rows};
use crate::reduction::Reduction;
use std::collections::VecDeque;
use std::sync::Arc;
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
    /// The page may lack the rows that fail this filter, but they count towards `rows`. Only a
    /// snapshot can have one (R9).
    pub filter: Filter,
    /// The page may have only what this asks for. `rows` then counts the rows that are sent. Only
    /// a snapshot can have one (R13).
    pub reduction: Option<Arc<Reduction>>,
}

impl RangeRead {
    /// A forward read that has no filter, and that locks its whole ranges.
    pub fn new(ranges: Vec<KeyRange>, rows: u32) -> RangeRead {
        let (filter, reduction) = Default::default();
        RangeRead { ranges, rows, is_backward: false, locks_page: false, filter, reduction }
    }

    /// Whether the page may lack rows, or parts of them.
    pub fn is_sifted(&self) -> bool {
        !self.filter.is_empty() || self.reduction.is_some()
    }

    /// Asks for every row that passes the filter, because a folded page cannot be cut short.
    pub fn unfold(&mut self) {
        if let Some(reduction) = &mut self.reduction {
            Arc::make_mut(reduction).fold = None;
        }
    }

    /// Checks that the ranges and the number of rows are as the fields require.
    ///
    /// # Errors
    /// `InvalidArgument` if they are not.
    pub fn check(&self) -> Result<(), Error> {
        let is_before = |two: &[KeyRange]| !two[0].end.is_empty() && two[0].end <= two[1].start;
        let is_sorted = self.ranges.windows(2).all(is_before);
        if self.rows > 0 && is_sorted && !self.ranges.iter().any(KeyRange::is_empty) {
            return Ok(());
        }
        let why =
            "a read needs ascending, disjoint ranges that are not empty, and at least one row";
        Err(Error::InvalidArgument(why.into()))
    }

    /// Returns the same read for other ranges.
    #[must_use]
    pub fn of(&self, ranges: Vec<KeyRange>) -> RangeRead {
        RangeRead {
            ranges,
            filter: self.filter.clone(),
            reduction: self.reduction.clone(),
            ..*self
        }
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

/// Makes a backward page from rows that arrive in ascending order, by keeping the last ones.
#[derive(Debug)]
pub struct LastRows {
    rows_max: usize,
    bytes_max: usize,
    /// The rows in descending order.
    kept: VecDeque<Row>,
    bytes: usize,
    has_more: bool,
}

impl LastRows {
    /// Starts a page. It has at least one row if any arrives, and its last row may exceed
    /// `bytes_max`.
    pub fn new(rows_max: usize, bytes_max: usize) -> LastRows {
        LastRows { rows_max, bytes_max, kept: VecDeque::new(), bytes: 0, has_more: false }
    }

    /// Adds rows whose keys are above all earlier ones.
    pub fn add(&mut self, rows: &Rows) {
        let size = |row: &Row| row.key.len() + row.value.len();
        for row in rows.iter() {
            let row = row.to_row();
            self.bytes += size(&row);
            self.kept.push_front(row);
            while let Some(lowest) = self.kept.back().map(size)
                && self.kept.len() > 1
                && (self.kept.len() > self.rows_max || self.bytes - lowest >= self.bytes_max)
            {
                self.kept.pop_back();
                self.bytes -= lowest;
                self.has_more = true;
            }
        }
    }

    /// Returns the page.
    pub fn into_page(self) -> Page {
        let resume = self.kept.back().filter(|_| self.has_more).map(|lowest| lowest.key.clone());
        Page { rows: self.kept.into_iter().collect(), resume }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operation::Selection;
    use crate::request::ReadSet;
    use proptest::prelude::*;

    fn range(start: &'static str, end: &'static str) -> KeyRange {
        KeyRange { start: start.into(), end: end.into() }
    }

    fn read(ranges: Vec<KeyRange>, is_backward: bool) -> RangeRead {
        RangeRead { is_backward, ..RangeRead::new(ranges, 2) }
    }

    #[test]
    fn a_forward_read_of_one_range_has_no_terms() {
        let plain = ReadSet::Range { range: range("a", ""), max_rows: 2 };
        assert_eq!(Selection::ranges(read(vec![range("a", "")], false)), Some(plain.into()));
    }

    /// An empty end means no end, so the empty key must not become the end of the rest.
    #[test]
    fn nothing_remains_below_the_empty_key() {
        let read = read(vec![KeyRange::all()], true);
        assert_eq!(read.rest(&Key::new()), []);
        let page = Page { rows: Rows::default(), resume: Some(Key::new()) };
        assert_eq!(read.finish(page).resume, None);
    }

    proptest! {
        #[test]
        fn a_resume_divides_the_keys(
            bounds in proptest::collection::btree_set(0u8..20, 1..8),
            resume in 0u8..20,
            is_backward: bool,
        ) {
            let key = |n: u8| if n == 0 { Key::new() } else { Key::from(vec![n]) };
            let bounds: Vec<Key> = bounds.into_iter().map(key).collect();
            let range = |two: &[Key]| {
                KeyRange { start: two[0].clone(), end: two.get(1).cloned().unwrap_or_default() }
            };
            let read = read(bounds.chunks(2).map(range).collect(), is_backward);
            let resume = key(resume);
            let covered = read.of(read.covered(Some(&resume)));
            let rest = read.of(read.rest(&resume));
            prop_assert_eq!(covered.check().and(rest.check()), Ok(()));
            for key in (0..21).map(key) {
                let has = |read: &RangeRead| read.ranges.iter().any(|range| range.contains(&key));
                let is_reached = if is_backward { key >= resume } else { key < resume };
                prop_assert_eq!(read.reaches(Some(&resume), &key), is_reached);
                prop_assert_eq!(has(&covered), has(&read) && is_reached);
                prop_assert_eq!(has(&rest), has(&read) && !is_reached);
            }
        }
    }
}

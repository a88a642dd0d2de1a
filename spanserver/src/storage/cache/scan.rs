//! Fills a page from the ranges of a read, in either direction (R7, R8). Spans give the rows that
//! they have, and an engine gives the others.

use super::Cache;
use super::fill::Fill;
use super::spans::Span;
use crate::storage::order::Order;
use crate::storage::{AT_ONCE_BYTES_MAX, AT_ONCE_ROWS_MAX};
use proto::page::RowRef;
use proto::page_builder::PageBuilder;
use proto::ranges::RangeRead;
use proto::{GroupId, Key, KeyRange, Page};
use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;
use truetime::Timestamp;

/// A span with fewer rows saves less than the seek past it costs.
const WORTH_A_SEEK: usize = 8;
/// A cursor stops at the latest after so many spans that it does not use.
const PASSED_MAX: usize = 32;

/// The version that a key has at the timestamp of a read.
#[derive(Clone, Copy)]
pub(in crate::storage) enum Found<'w> {
    Row(RowRef<'w>),
    /// The key has no row from this timestamp on. Passing it has taken so many steps.
    Deleted(&'w [u8], Timestamp, u64),
}

/// An engine, during one scan.
pub(in crate::storage) trait Stored {
    type Error;

    /// Passes the keys of a range to [`Scanning::take`], until that breaks. No cursor may be older
    /// than the first call.
    fn walk(&mut self, range: &KeyRange, to: &mut Scanning<'_>) -> Result<(), Self::Error>;
}

/// Why a scan ends before its ranges.
enum End {
    /// The page is full, and has this `resume`.
    Full(Key),
    TooLong,
}

/// A page that is being filled.
pub(in crate::storage) struct Scanning<'r> {
    read: &'r RangeRead,
    builder: PageBuilder<'r>,
    must_be_short: bool,
    /// The rows that the builder has taken, and their size.
    taken: (usize, usize),
    /// The key of the row that has filled the page.
    last: Option<Key>,
    end: Option<End>,
    /// `None` until a cursor is needed.
    fill: Option<Fill>,
    /// The engine sets this when it passes a version above the read's timestamp.
    pub has_passed_newer: bool,
}

impl<'r> Scanning<'r> {
    pub fn new(read: &'r RangeRead, max_bytes: usize, must_be_short: bool) -> Scanning<'r> {
        let (builder, (taken, last, end, fill)) =
            (PageBuilder::new(read, max_bytes), Default::default());
        Scanning { read, builder, must_be_short, taken, last, end, fill, has_passed_newer: false }
    }

    /// Takes the next key of a cursor.
    #[inline]
    pub fn take(&mut self, found: Found<'_>) -> ControlFlow<()> {
        if let Some(fill) = &mut self.fill {
            match (found, std::mem::take(&mut self.has_passed_newer)) {
                (Found::Row(RowRef { key, .. }) | Found::Deleted(key, ..), true) => fill.skip(key),
                (Found::Row(row), false) => fill.row(row),
                (Found::Deleted(key, at, steps), false) => fill.deleted(key, at, steps),
            }
        }
        if let Found::Row(row) = found { self.push(row) } else { Continue(()) }
    }

    #[inline]
    fn push(&mut self, row: RowRef<'_>) -> ControlFlow<()> {
        if let Some(last) = &self.last {
            self.end = Some(End::Full(if self.read.is_backward {
                last.clone()
            } else {
                Key::copy_from_slice(row.key)
            }));
            return Break(());
        }
        self.taken = (self.taken.0 + 1, self.taken.1 + row.value.len());
        if self.must_be_short && self.is_long() {
            self.end = Some(End::TooLong);
            return Break(());
        }
        self.builder.push(row);
        if self.builder.is_full() {
            self.last = Some(Key::copy_from_slice(row.key));
        }
        Continue(())
    }

    /// Whether most of so many keys can enter the cache. Long ones and old versions cannot.
    #[cfg(not(target_family = "wasm"))]
    pub fn keeps_most_of(&self, keys: usize) -> bool {
        self.fill.as_ref().is_some_and(|fill| 2 * fill.kept_rows() > keys)
    }

    fn is_long(&self) -> bool {
        self.taken.0 > AT_ONCE_ROWS_MAX || self.taken.1 > AT_ONCE_BYTES_MAX
    }

    /// Takes the rows that a span has in a part of its range.
    fn take_span(&mut self, Span { range, rows, .. }: &Span, part: &KeyRange) {
        let position = |key: &Key| rows.search(key).unwrap_or_else(|index| index);
        let start = if part.start == range.start { 0 } else { position(&part.start) };
        let end = if part.end == range.end { rows.len() } else { position(&part.end) };
        let mut inside = (start..end).filter_map(|index| rows.get(index));
        while let Some(row) = if self.read.is_backward { inside.next_back() } else { inside.next() }
            && self.push(row).is_continue()
        {}
    }
}

impl Cache {
    /// Returns the page, or `None` if it had to be short and is not.
    pub fn scan<S: Stored>(
        &self,
        view: (GroupId, Timestamp),
        mut page: Scanning<'_>,
        stored: &mut S,
    ) -> Result<Option<Page>, S::Error> {
        let scanned = self.scan_ranges(view, &mut page, stored);
        if scanned.is_ok() && !matches!(page.end, Some(End::TooLong)) {
            self.count(page.fill.is_none());
        }
        if let Some(finds) = page.fill.take().map(|fill| fill.finish(page.is_long())) {
            self.contents.write().end_watch(finds);
        }
        scanned.map(|()| match page.end {
            None => Some(page.builder.finish(None)),
            Some(End::Full(resume)) => Some(page.builder.finish(Some(resume))),
            Some(End::TooLong) => None,
        })
    }

    fn scan_ranges<S: Stored>(
        &self,
        view: (GroupId, Timestamp),
        page: &mut Scanning<'_>,
        stored: &mut S,
    ) -> Result<(), S::Error> {
        let (read, mut cuts) = (page.read, 0);
        for range in read.in_order().filter(|range| !range.is_empty()) {
            if page.last.is_some() {
                page.end = Some(End::Full(read.before(range)));
            }
            let mut rest = Some(range.clone());
            while page.end.is_none()
                && let Some(range) = rest.take()
            {
                let (span, [part, later]) = self.first_part(view, range, Order::of(read));
                match (span, part) {
                    (Some(span), Some(part)) => page.take_span(&span, &part),
                    (None, Some(part)) => self.walk(view.0, &part, page, stored)?,
                    (_, None) => {}
                }
                cuts += usize::from(later.is_some());
                if page.must_be_short && cuts > AT_ONCE_ROWS_MAX {
                    page.end.get_or_insert(End::TooLong);
                }
                rest = later;
            }
            if page.end.is_some() {
                break;
            }
        }
        Ok(())
    }

    /// Splits a range after its first span, or else after the part that needs a cursor.
    fn first_part(
        &self,
        (group, at): (GroupId, Timestamp),
        range: KeyRange,
        order: Order,
    ) -> (Option<Arc<Span>>, [Option<KeyRange>; 2]) {
        let contents = self.contents.read();
        for (passed, (span, heat)) in contents.spans.within(group, &range, order).enumerate() {
            let is_first = match order {
                Order::Ascending => span.range.start <= range.start,
                Order::Descending => span.range.end.is_empty() || !range.contains(&span.range.end),
            };
            if span.since <= at && is_first {
                heat.raise();
                return (Some(span.clone()), order.split_at_exit(range.clone(), &span.range));
            }
            if span.since <= at && (span.is_gap() || span.rows.len() >= WORTH_A_SEEK)
                || passed == PASSED_MAX
            {
                return (None, order.split_at_entry(range.clone(), &span.range));
            }
        }
        (None, [Some(range), None])
    }

    fn walk<S: Stored>(
        &self,
        group: GroupId,
        range: &KeyRange,
        page: &mut Scanning<'_>,
        stored: &mut S,
    ) -> Result<(), S::Error> {
        let (all, order) = (&page.read.ranges, Order::of(page.read));
        // A cursor may serve all later parts too, so one watch covers them.
        let watch = || {
            let (first, last) = if order == Order::Ascending {
                (range, &all[all.len() - 1])
            } else {
                (&all[0], range)
            };
            let mut contents = self.contents.write();
            let watch = contents.watch(
                group,
                order,
                KeyRange { start: first.start.clone(), end: last.end.clone() },
            );
            Fill::new(contents.sizes, order, watch)
        };
        page.fill.get_or_insert_with(watch).enter(range.clone());
        stored.walk(range, page)?;
        let is_whole = !std::mem::take(&mut page.has_passed_newer) && page.end.is_none();
        page.fill.iter_mut().for_each(if is_whole { Fill::leave } else { Fill::stop });
        Ok(())
    }
}

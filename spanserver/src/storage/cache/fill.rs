//! Makes spans of what a cursor finds.
//!
//! ```text
//!   keys    a  b  ×  c  × × × × ×  d  e'  f        ×: deleted    ': has a newer version
//!   spans  ├──────────┼── gap ───┼──┤   ├────┤
//! ```

use super::Sizes;
use super::contents::Finds;
use super::spans::Span;
use crate::plants;
use crate::storage::order::Order;
use proto::KeyRange;
use proto::page::{RowRef, Rows};
use proto::plant::has_fault;
use std::mem::take;
use truetime::Timestamp;

/// The memory of a row in a span, besides its key and its value.
const ROW_BYTES: usize = 24;

pub(super) struct Fill {
    sizes: Sizes,
    order: Order,
    finds: Finds,
    /// The keys from the start of the next span on.
    rest: Option<KeyRange>,
    /// The next span begins only after this key.
    skipped: Option<Vec<u8>>,
    /// The next span's rows, in the order of the read, and its newest timestamp.
    rows: Rows,
    since: Timestamp,
    /// The deleted keys since the last row: the last one, their versions, and the newest timestamp.
    deleted: Vec<u8>,
    hidden: u64,
    deleted_at: Timestamp,
}

impl Fill {
    pub fn new(sizes: Sizes, order: Order, watch: u64) -> Fill {
        let (rest, skipped, rows, since, deleted, hidden, deleted_at) = Default::default();
        Fill {
            sizes,
            order,
            finds: Finds::new(watch),
            rest,
            skipped,
            rows,
            since,
            deleted,
            hidden,
            deleted_at,
        }
    }

    /// Begins a range. Each of its keys that has a version must be reported, in order.
    pub fn enter(&mut self, range: KeyRange) {
        (self.rest, self.skipped) = (Some(range), None);
    }

    #[inline]
    pub fn row(&mut self, row: RowRef<'_>) {
        if !self.sizes.admits(row.key, row.value) {
            return self.skip(row.key);
        }
        self.end_deletions();
        self.rows.push(row.key, row.value, row.written);
        self.since = self.since.max(row.written);
        if self.rows.bytes() + ROW_BYTES * self.rows.len() >= self.sizes.span_bytes {
            self.end_rows();
        }
    }

    pub fn deleted(&mut self, key: &[u8], at: Timestamp, versions: u64) {
        key.clone_into(&mut self.deleted);
        self.hidden += versions.max(1);
        if !has_fault(plants::SPAN_IGNORES_DELETION) {
            self.deleted_at = self.deleted_at.max(at);
        }
    }

    /// Leaves out a key, and all since the last reported one.
    pub fn skip(&mut self, key: &[u8]) {
        self.stop();
        key.clone_into(self.skipped.get_or_insert_default());
    }

    /// Ends the range at the last reported key.
    pub fn stop(&mut self) {
        self.end_deletions();
        self.end_rows();
    }

    /// Ends the range, which has no further version.
    pub fn leave(&mut self) {
        let is_short_gap = self.rows.is_empty() && self.hidden < self.sizes.gap_versions;
        let hidden = if is_short_gap { self.hidden } else { 0 };
        self.end_deletions();
        self.end_span(None, hidden);
    }

    /// The rows that have entered spans so far.
    #[cfg(not(target_family = "wasm"))]
    pub fn kept_rows(&self) -> usize {
        self.rows.len() + self.finds.spans.iter().map(|span| span.rows.len()).sum::<usize>()
    }

    pub fn finish(mut self, is_long: bool) -> Finds {
        self.stop();
        Finds { is_long, ..self.finds }
    }

    #[inline]
    fn end_deletions(&mut self) {
        if self.hidden == 0 {
            return;
        }
        let (hidden, at) = (take(&mut self.hidden), take(&mut self.deleted_at));
        if hidden < self.sizes.gap_versions {
            self.since = self.since.max(at);
        } else {
            self.end_rows();
            self.since = at;
            self.end_span(Some(&self.order.after(&self.deleted)), hidden);
        }
    }

    fn end_rows(&mut self) {
        if let Some(cut) = self.rows.last().map(|last| self.order.after(last.key)) {
            self.end_span(Some(&cut), 0);
        }
    }

    /// Ends the next span at a cut, or else with the range.
    fn end_span(&mut self, cut: Option<&proto::Key>, hidden: u64) {
        let order = self.order;
        let split = |range: Option<KeyRange>, cut: &_| {
            range.map(|range| order.split(range, cut)).unwrap_or_default()
        };
        let mut range = self.rest.take();
        if let Some(skipped) = self.skipped.take() {
            [_, range] = split(range, &order.after(&skipped));
        }
        if let Some(cut) = cut {
            [range, self.rest] = split(range, cut);
        }
        let rows = if order == Order::Ascending { self.rows.clone() } else { self.rows.reversed() };
        let since = take(&mut self.since);
        self.finds.spans.extend(range.map(|range| Span { range, rows, since, hidden }));
        self.rows.truncate(0);
    }
}

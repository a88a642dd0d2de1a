//! *Spans*: disjoint ranges, each with all its newest rows.
//!
//! A *gap* is an empty span over many deleted keys, such as the head of a queue (R12). Gaps that
//! touch become one. A write cuts a gap instead of patching it, so that older snapshots keep it.

use super::{Heat, Sizes};
use crate::plants;
use crate::storage::order::Order;
use proto::keys::key_after;
use proto::page::{RowRef, Rows};
use proto::plant::has_fault;
use proto::{GroupId, Key, KeyRange, Value};
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;
use truetime::Timestamp;

/// The memory of a span besides its rows and its bounds.
const ENTRY_BYTES: usize = 384;

#[derive(Clone, Debug)]
pub(super) struct Span {
    pub range: KeyRange,
    /// In ascending order.
    pub rows: Rows,
    /// No version in the range is newer, not even a deletion.
    pub since: Timestamp,
    /// Without rows, an estimate of the versions in the range. Otherwise, the patched deletions.
    pub hidden: u64,
}

impl Span {
    pub fn size(&self) -> usize {
        ENTRY_BYTES + self.range.start.len() + self.range.end.len() + self.rows.capacity()
    }

    pub fn is_gap(&self) -> bool {
        self.rows.is_empty() && self.hidden > 0
    }

    /// Applies a version. Returns whether the span is still right, and worth keeping.
    fn patch(&mut self, key: &[u8], at: Timestamp, value: Option<&Value>, sizes: &Sizes) -> bool {
        // Decisions and replays arrive out of timestamp order.
        if at < self.since {
            return has_fault(plants::LATE_DECISION_IGNORED);
        }
        if value.is_some_and(|value| !sizes.admits(key, value)) {
            return false;
        }
        let old = self.rows.search(key).map_or_else(|index| index..index, |index| index..index + 1);
        self.rows.splice(old, value.map(|value| RowRef { key, value, written: at }));
        self.since = at;
        self.hidden += u64::from(value.is_none());
        // After many deletions, the next scan finds a gap.
        !self.rows.is_empty()
            && self.hidden < sizes.gap_versions
            && self.rows.capacity() <= 4 * sizes.span_bytes
    }
}

pub(super) type Entry = (Arc<Span>, Heat);

#[derive(Default)]
pub(super) struct Spans {
    /// By the starts of their ranges. No inner map is empty.
    groups: BTreeMap<GroupId, BTreeMap<Key, Entry>>,
    /// The last candidate for eviction.
    hand: (GroupId, Key),
    pub bytes: usize,
}

impl Spans {
    /// The span whose range has a key.
    pub fn at(&self, group: GroupId, key: &[u8]) -> Option<&Entry> {
        let (_, entry) =
            self.groups.get(&group)?.range::<[u8], _>((Unbounded, Included(key))).next_back()?;
        Some(entry).filter(|(span, _)| span.range.end.is_empty() || key < span.range.end)
    }

    /// The spans that overlap a range, which must not be empty.
    pub fn within(
        &self,
        group: GroupId,
        range: &KeyRange,
        order: Order,
    ) -> impl Iterator<Item = &Entry> {
        let bounds = match order {
            Order::Ascending => (
                Included(
                    self.at(group, &range.start)
                        .map_or(&range.start, |(first, _)| &first.range.start),
                ),
                Unbounded,
            ),
            Order::Descending if range.end.is_empty() => (Unbounded, Unbounded),
            Order::Descending => (Unbounded, Excluded(&range.end)),
        };
        let mut all =
            self.groups.get(&group).map(|spans| spans.range::<Key, _>(bounds)).unwrap_or_default();
        std::iter::from_fn(
            move || if order == Order::Ascending { all.next() } else { all.next_back() },
        )
        .map(|(_, entry)| entry)
        .take_while(move |(span, _)| span.range.overlaps(range))
    }

    /// Joins a new gap with its neighbours. Refuses a span that would replace a much larger gap.
    pub fn admitted(&self, group: GroupId, mut new: Span, sizes: &Sizes) -> Option<Span> {
        if self
            .within(group, &new.range, Order::Ascending)
            .any(|(old, _)| old.is_gap() && old.hidden / 2 > new.hidden)
        {
            return None;
        }
        if new.rows.is_empty() {
            let gaps = self.gaps_beside(group, &new.range);
            if gaps.len() == 2 || new.hidden >= sizes.gap_versions {
                for gap in &gaps {
                    (new.since, new.hidden) = (new.since.max(gap.since), new.hidden + gap.hidden);
                    if gap.range.start < new.range.start {
                        new.range.start = gap.range.start.clone();
                    } else {
                        new.range.end = gap.range.end.clone();
                    }
                }
            } else if new.hidden > 0 || sizes.limit == 0 {
                return None; // its deletions count towards a later gap
            }
        }
        Some(new)
    }

    /// Adds a span in place of those that it overlaps, and returns their number.
    pub fn insert(&mut self, group: GroupId, new: Span) -> usize {
        let old = Vec::from_iter(
            self.within(group, &new.range, Order::Ascending)
                .map(|(old, _)| old.range.start.clone()),
        );
        old.iter().for_each(|start| self.remove(group, start));
        self.add(group, new);
        old.len()
    }

    fn gaps_beside(&self, group: GroupId, KeyRange { start, end }: &KeyRange) -> Vec<Arc<Span>> {
        let Some(spans) = self.groups.get(&group) else { return Vec::new() };
        let below = spans.range::<Key, _>(..start).next_back().map(|(_, entry)| entry);
        let both = [
            below.filter(|(span, _)| span.range.end == start),
            spans.get(end).filter(|_| !end.is_empty()),
        ];
        both.into_iter()
            .flatten()
            .filter(|(span, _)| span.is_gap())
            .map(|(gap, _)| gap.clone())
            .collect()
    }

    pub fn written(
        &mut self,
        group: GroupId,
        key: &Key,
        at: Timestamp,
        value: Option<&Value>,
        sizes: &Sizes,
    ) {
        let found = self
            .groups
            .get_mut(&group)
            .and_then(|spans| spans.range_mut::<Key, _>(..=key).next_back());
        let Some((_, (span, _))) = found.filter(|(_, (span, _))| span.range.contains(key)) else {
            return;
        };
        if span.is_gap() {
            let gap = span.clone();
            if value.is_some() && !has_fault(plants::BACKWARD_GAP_KEPT) {
                self.cut(group, &gap, key, sizes);
            }
            return;
        }
        self.bytes -= span.size();
        let is_kept = Arc::make_mut(span).patch(key, at, value, sizes);
        self.bytes += span.size();
        if !is_kept {
            let start = span.range.start.clone();
            self.remove(group, &start);
        }
    }

    /// Cuts a key out of a gap. Each side counts half, so new rows soon wear a gap away.
    fn cut(&mut self, group: GroupId, gap: &Span, key: &Key, sizes: &Sizes) {
        self.remove(group, &gap.range.start);
        if gap.hidden / 2 >= sizes.gap_versions {
            for range in gap.range.without(&KeyRange { start: key.clone(), end: key_after(key) }) {
                self.add(group, Span { range, hidden: gap.hidden / 2, ..gap.clone() });
            }
        }
    }

    pub fn forget(&mut self, group: GroupId) {
        let spans = self.groups.remove(&group).unwrap_or_default();
        self.bytes -= spans.values().map(|(span, _)| span.size()).sum::<usize>();
    }

    /// Evicts the next span, or else cools it. Returns whether it did the first.
    pub fn evict(&mut self, cooling: u8) -> bool {
        let (group, start) = &self.hand;
        let later = self
            .groups
            .get(group)
            .and_then(|spans| spans.range::<Key, _>((Excluded(start), Unbounded)).next());
        let next = later.map(|later| (*group, later)).or_else(|| {
            let (group, spans) =
                self.groups.range((Excluded(group), Unbounded)).chain(&self.groups).next()?;
            Some((*group, spans.first_key_value()?))
        });
        let Some((group, (start, (_, heat)))) = next else { return false };
        let (start, is_cold) = (start.clone(), !heat.lower(cooling));
        if is_cold {
            self.remove(group, &start);
        }
        self.hand = (group, start);
        is_cold
    }

    #[cfg(not(target_family = "wasm"))]
    pub fn heats(&self) -> impl Iterator<Item = &Heat> {
        self.groups.values().flat_map(BTreeMap::values).map(|(_, heat)| heat)
    }

    fn add(&mut self, group: GroupId, mut span: Span) {
        // The bounds may be slices of a whole message.
        for bound in [&mut span.range.start, &mut span.range.end] {
            *bound = Key::copy_from_slice(bound);
        }
        let heat = Heat::default();
        if span.is_gap() {
            heat.raise();
        }
        self.bytes += span.size();
        self.groups
            .entry(group)
            .or_default()
            .insert(span.range.start.clone(), (Arc::new(span), heat));
    }

    fn remove(&mut self, group: GroupId, start: &Key) {
        let Some(spans) = self.groups.get_mut(&group) else { return };
        self.bytes -= spans.remove(start).map_or(0, |(span, _)| span.size());
        if spans.is_empty() {
            self.groups.remove(&group);
        }
    }
}

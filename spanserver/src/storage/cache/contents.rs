//! What a cache holds, and the ranges that it watches for the reads in progress.

use super::points::Points;
use super::spans::{Span, Spans};
use super::{Heat, Sizes};
use crate::plants;
use crate::storage::WriteOp;
use crate::storage::order::Order;
use proto::keys::key_after;
use proto::plant::has_fault;
use proto::request::Versioned;
use proto::{GroupId, KeyRange, Value};
use truetime::Timestamp;

/// The memory of a cache that is switched off (R12).
const GAPS_BYTES: usize = 128 << 10;
/// A new entry is given up after so many that may not be evicted.
const TRIES_MAX: usize = 16;
/// For so many operations, a search of each key is cheaper than one of their range.
const FEW_OPS: usize = 8;
/// A read keeps no further span once it has replaced so many. It holds the lock meanwhile.
const REPLACED_MAX: usize = 2_048;

struct Watch {
    id: u64,
    group: GroupId,
    order: Order,
    /// A write ends this range before its key.
    unwritten: KeyRange,
}

/// What a read has found under a watch.
pub(super) struct Finds {
    pub watch: u64,
    pub points: Vec<(Box<[u8]>, Versioned)>,
    pub spans: Vec<Span>,
    /// A long read evicts nothing that has served a read lately.
    pub is_long: bool,
}

impl Finds {
    pub fn new(watch: u64) -> Finds {
        Finds { watch, points: Vec::new(), spans: Vec::new(), is_long: false }
    }
}

pub(super) struct Contents {
    pub sizes: Sizes,
    points: Points,
    pub spans: Spans,
    watches: Vec<Watch>,
    last_watch: u64,
    /// See [`Sizes::delays_fills`].
    delayed: Option<Finds>,
}

impl Contents {
    pub fn new(sizes: Sizes) -> Contents {
        let (points, spans, watches) = Default::default();
        Contents { sizes, points, spans, watches, last_watch: 0, delayed: None }
    }

    pub fn reset(&mut self, sizes: Sizes) {
        *self = Contents { last_watch: self.last_watch, ..Contents::new(sizes) };
    }

    pub fn bytes(&self) -> usize {
        self.points.bytes + self.spans.bytes
    }

    #[cfg(not(target_family = "wasm"))]
    pub fn cool(&self) {
        self.points.heats().chain(self.spans.heats()).for_each(|heat| _ = heat.lower(1));
    }

    /// What a read at `at` finds for a key, if the cache knows that. `near` is the span of the
    /// read's previous key.
    pub fn get<'c>(
        &'c self,
        (group, at): (GroupId, Timestamp),
        key: &[u8],
        near: &mut Option<&'c Span>,
    ) -> Option<Option<Versioned>> {
        if let Some(row) = self.points.get(group, key) {
            return (row.0 <= at).then(|| Some(row.clone()));
        }
        if near.is_none_or(|span| !span.range.contains(key)) {
            let (span, heat) = self.spans.at(group, key)?;
            heat.raise();
            *near = Some(span);
        }
        let span = (*near)?;
        match span.rows.search(key).ok().and_then(|index| span.rows.get(index)) {
            Some(row) => {
                (row.written <= at).then(|| Some((row.written, Value::copy_from_slice(row.value))))
            }
            None => (span.since <= at).then_some(None),
        }
    }

    pub fn forget(&mut self, group: GroupId) {
        self.watches.retain(|watch| watch.group != group);
        self.points.forget(group);
        self.spans.forget(group);
    }

    /// Whether no span lies among the keys of many versions, as in a load.
    fn misses_all_spans(&self, ops: &[WriteOp]) -> bool {
        let places = ops.iter().filter_map(|op| match op {
            WriteOp::PutVersion { group, key, .. } => Some((*group, key)),
            _ => None,
        });
        let Some(((group, first), (other, last))) = places.clone().min().zip(places.max()) else {
            return true;
        };
        let hull = KeyRange { start: first.clone(), end: key_after(last) };
        group == other && self.spans.within(group, &hull, Order::Ascending).next().is_none()
    }

    pub fn written(&mut self, ops: &[WriteOp]) {
        let misses_spans = ops.len() > FEW_OPS && self.misses_all_spans(ops);
        for op in ops {
            let WriteOp::PutVersion { group, key, at, value } = op else { continue };
            self.watches.retain_mut(|Watch { group: watched, order, unwritten, .. }| {
                if watched != group
                    || !unwritten.contains(key)
                    || has_fault(plants::SPAN_FILLED_LATE)
                {
                    return true;
                }
                let [before, _] = order.split(unwritten.clone(), &order.before(key));
                before.map(|before| *unwritten = before).is_some()
            });
            if !has_fault(plants::SPAN_NOT_PATCHED) {
                let admitted = value.as_ref().filter(|value| self.sizes.admits(key, value));
                self.points.written(*group, key, *at, admitted);
                if !misses_spans {
                    self.spans.written(*group, key, *at, value.as_ref(), &self.sizes);
                }
            }
        }
        self.force_room(0);
        if let Some(finds) = self.delayed.take() {
            self.keep(finds);
        }
    }

    /// Begins to watch a range. [`end_watch`](Self::end_watch) must follow.
    pub fn watch(&mut self, group: GroupId, order: Order, unwritten: KeyRange) -> u64 {
        self.last_watch += 1;
        self.watches.push(Watch { id: self.last_watch, group, order, unwritten });
        self.last_watch
    }

    pub fn end_watch(&mut self, finds: Finds) {
        let is_delayed = self.sizes.delays_fills && finds.watch.is_multiple_of(2);
        if let Some(due) = if is_delayed { self.delayed.replace(finds) } else { Some(finds) } {
            self.keep(due);
        }
    }

    fn keep(&mut self, Finds { watch, points, spans, is_long }: Finds) {
        let Some(index) = self.watches.iter().position(|known| known.id == watch) else { return };
        let Watch { group, unwritten, .. } = self.watches.swap_remove(index);
        for (key, row) in points {
            if unwritten.contains(&key)
                && self.make_room(Points::size(&key, &row.1), u8::from(!is_long))
            {
                self.points.insert(group, key, row);
            }
        }
        let mut replaced = 0;
        for span in spans {
            if let Some(range) = unwritten.common(&span.range).filter(|_| replaced < REPLACED_MAX)
                && (span.rows.is_empty() || range == span.range)
                && let Some(span) = self.spans.admitted(group, Span { range, ..span }, &self.sizes)
                && if span.is_gap() {
                    self.force_room(span.size())
                } else {
                    self.make_room(span.size(), u8::from(!is_long))
                }
            {
                replaced += self.spans.insert(group, span);
            }
        }
    }

    /// Like [`make_room`](Self::make_room), but evicts hot entries too if it finds no cold one.
    fn force_room(&mut self, bytes: usize) -> bool {
        self.make_room(bytes, 1) || self.make_room(bytes, Heat::FORCE)
    }

    /// Evicts cold entries until so many bytes are free, and returns whether they are.
    fn make_room(&mut self, bytes: usize, cooling: u8) -> bool {
        let limit = if self.sizes.limit == 0 { GAPS_BYTES } else { self.sizes.limit };
        let (mut takes_points, mut tries) = (self.points.bytes > self.spans.bytes, 0);
        while self.bytes() + bytes > limit && tries < TRIES_MAX {
            let has_evicted =
                if takes_points { self.points.evict(cooling) } else { self.spans.evict(cooling) };
            if !has_evicted {
                (takes_points, tries) = (!takes_points, tries + 1);
            }
        }
        tries < TRIES_MAX
    }
}

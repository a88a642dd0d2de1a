//! Remembers ranges in which every row is deleted, so that scans seek past them (R12).
//!
//! A queue deletes its first rows, and then looks for the next. An indexed counter leaves a deleted
//! entry for each value. Without gaps, each look would step over all deletions that compaction has
//! not removed yet.
//!
//! ```text
//!   scan ── skips too many versions ──▶ learn: read on to the next live row ──▶ seek past
//!   write of a row ──▶ cuts its key out of the gaps, also those being learned
//! ```
//! A gap is watched before its cursor opens, and a write cuts it before it returns. So the cursor
//! sees each row, or the row's write cuts the gap.

use super::parts::Part;
use super::reach::{Reach, Stop};
use super::walk::{Found, Walk};
use super::{Order, Rocks};
use crate::plants;
use crate::storage::WriteOp;
use proto::keys::key_after;
use proto::plant::has_fault;
use proto::{GroupId, Key, KeyRange};
use std::collections::BTreeMap;
use truetime::Timestamp;

/// The number of gaps that are kept. Those that hide the fewest versions are dropped first.
const GAPS_MAX: usize = 256;
/// A gap that hides fewer versions is not worth a seek.
const HIDDEN_MIN: u64 = 64;

/// A range without rows at or after a timestamp.
#[derive(Clone, Debug)]
struct Gap {
    range: KeyRange,
    /// The timestamp of the newest deletion.
    since: Timestamp,
    /// An estimate of the versions in the range.
    hidden: u64,
    /// The direction in which it was learned.
    order: Order,
}

/// The gaps of all groups. Those of one group are disjoint.
#[derive(Default)]
pub(super) struct Gaps {
    known: BTreeMap<(GroupId, Key), Gap>,
    /// The ranges that are being learned, by a number. A write ends such a range before its key.
    watched: BTreeMap<u64, (GroupId, Order, KeyRange)>,
    watches: u64,
    /// Rises whenever a tablet changes, which ends all gaps.
    pub epoch: u64,
}

impl Gaps {
    /// The gaps in a range that a read at `at` may skip, in order.
    pub fn within(&self, group: GroupId, range: &KeyRange, at: Timestamp) -> Vec<KeyRange> {
        let usable = self.overlapping(group, range).filter(|gap| gap.since <= at);
        usable.map(|gap| gap.range.clone()).collect()
    }

    /// Cuts the rows of a batch out of the gaps.
    pub fn written(&mut self, ops: &[WriteOp]) {
        if self.known.is_empty() && self.watched.is_empty() {
            return;
        }
        for op in ops {
            let WriteOp::PutVersion { group, key, value: Some(_), .. } = op else { continue };
            self.watched.retain(|_, (of, order, range)| {
                let is_cut = of == group && range.contains(key);
                !is_cut || before(range, key, *order).map(|rest| *range = rest).is_some()
            });
            let is_kept = |gap: &Gap| {
                matches!(gap.order, Order::Descending) && has_fault(plants::BACKWARD_GAP_KEPT)
            };
            if self.at(*group, key).is_some_and(|gap| !is_kept(gap)) {
                self.remove(*group, &KeyRange { start: key.clone(), end: key_after(key) });
            }
        }
    }

    pub fn clear(&mut self) {
        *self = Gaps { watches: self.watches, epoch: self.epoch + 1, ..Gaps::default() };
    }

    fn at(&self, group: GroupId, key: &Key) -> Option<&Gap> {
        let ((of, _), gap) = self.known.range(..=(group, key.clone())).next_back()?;
        (*of == group && gap.range.contains(key)).then_some(gap)
    }

    fn overlapping(&self, group: GroupId, range: &KeyRange) -> impl Iterator<Item = &Gap> {
        let first = self.at(group, &range.start).map_or(&range.start, |gap| &gap.range.start);
        let later = self.known.range((group, first.clone())..);
        let inside =
            later.take_while(move |((of, _), gap)| *of == group && gap.range.overlaps(range));
        inside.map(|(_, gap)| gap)
    }

    /// Removes a range from the gaps. The part beyond it counts half: new rows of a queue arrive
    /// beyond the deleted ones, so their remainders soon count too little to be kept.
    fn remove(&mut self, group: GroupId, range: &KeyRange) {
        for gap in self.overlapping(group, range).cloned().collect::<Vec<_>>() {
            self.known.remove(&(group, gap.range.start.clone()));
            for rest in gap.range.without(range) {
                let is_near = match gap.order {
                    Order::Ascending => rest.start == gap.range.start,
                    Order::Descending => rest.end == gap.range.end,
                };
                let hidden = if is_near { gap.hidden } else { gap.hidden / 2 };
                self.keep(group, Gap { range: rest, hidden, ..gap });
            }
        }
    }

    fn keep(&mut self, group: GroupId, gap: Gap) {
        if gap.hidden >= HIDDEN_MIN {
            self.known.insert((group, gap.range.start.clone()), gap);
        }
        if self.known.len() > GAPS_MAX {
            let least = self.known.iter().min_by_key(|(_, gap)| gap.hidden);
            least.map(|(key, _)| key.clone()).and_then(|key| self.known.remove(&key));
        }
    }
}

/// The part of a range that a scan reaches before one of its keys.
fn before(range: &KeyRange, key: &[u8], order: Order) -> Option<KeyRange> {
    let KeyRange { start, end } = range.clone();
    match order {
        Order::Ascending => {
            (*key > start[..]).then(|| KeyRange { start, end: Key::copy_from_slice(key) })
        }
        Order::Descending => {
            Some(KeyRange { start: key_after(key), end }).filter(|rest| !rest.is_empty())
        }
    }
}

/// The part of a range that a scan reaches after a gap.
pub(super) fn beyond(range: &KeyRange, gap: &KeyRange, order: Order) -> Option<KeyRange> {
    let side = match order {
        Order::Ascending if !gap.end.is_empty() => {
            KeyRange { start: gap.end.clone(), end: Key::new() }
        }
        Order::Descending if !gap.start.is_empty() => {
            KeyRange { start: Key::new(), end: gap.start.clone() }
        }
        _ => return None,
    };
    range.common(&side)
}

impl Rocks {
    /// Learns the gap with which a part begins, unless the tablets have changed since `epoch`.
    pub(super) fn learn_gap(&self, part: &Part, order: Order, epoch: u64) -> Result<(), Stop> {
        let group = part.tablet.group;
        let mut gaps = self.gaps.lock();
        if gaps.epoch != epoch {
            return Ok(());
        }
        gaps.watches += 1;
        let watch = gaps.watches;
        gaps.watched.insert(watch, (group, order, part.range.clone()));
        let known: Vec<Gap> = gaps.overlapping(group, &part.range).cloned().collect();
        drop(gaps);
        let found = self.find_gap(part, order, &known);
        let mut gaps = self.gaps.lock();
        let unwritten = gaps.watched.remove(&watch);
        if let Some(gap) = found?
            && let Some(range) = unwritten.and_then(|(.., unwritten)| unwritten.common(&gap.range))
            && gap.hidden >= HIDDEN_MIN
        {
            gaps.remove(group, &range);
            gaps.keep(group, Gap { range, ..gap });
        }
        Ok(())
    }

    /// Reads up to the first key whose newest version is a row.
    fn find_gap(&self, part: &Part, order: Order, known: &[Gap]) -> Result<Option<Gap>, Stop> {
        let mut walk =
            Walk::new(self, (part, part.range.clone()), order, Timestamp::MAX, Reach::Disk);
        let (mut since, mut hidden) = (Timestamp::MIN, 0_u64);
        let range = loop {
            let inner = match walk.next()? {
                None => break Some(part.range.clone()),
                Some(Found::Row(row)) => break before(&part.range, row.key, order),
                Some(Found::Deleted(key, at)) => {
                    since = since.max(at);
                    known.iter().find(|inner| inner.range.contains(key))
                }
            };
            let Some(inner) = inner else { continue };
            (since, hidden) = (since.max(inner.since), hidden.saturating_add(inner.hidden));
            match beyond(&part.range, &inner.range, order) {
                Some(rest) => walk.enter(rest),
                None => break Some(part.range.clone()),
            }
        };
        let hidden = hidden.saturating_add(walk.steps);
        Ok(range.map(|range| Gap { range, since, hidden, order }))
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{G, put};
    use super::*;

    #[test]
    fn a_write_ends_a_gap_that_is_being_learned() {
        let mut gaps = Gaps::default();
        let range = KeyRange { start: Key::new(), end: "x\0".into() };
        gaps.watched.insert(1, (G, Order::Ascending, range.clone()));
        gaps.watched.insert(2, (G, Order::Descending, range));
        gaps.written(&[put(b"c", 1, None), put(b"m", 1, Some(b"row"))]);
        assert_eq!(gaps.watched[&1].2.end, "m");
        assert_eq!(gaps.watched[&2].2.start, "m\0");
        gaps.written(&[put(b"", 1, Some(b"row")), put(b"x", 1, Some(b"row"))]);
        assert!(gaps.watched.is_empty());
    }
}

//! Remembers ranges in which every row is deleted, so that scans seek past them (R12).
//!
//! A queue deletes its first rows, and then looks for the next. Without this, each look would step
//! over all deletions that compaction has not removed yet.
//!
//! ```text
//!   scan ── skips too many versions ──▶ learn: read on to the next live row ──▶ scan again
//!   write of a row ──▶ cuts its key out of the gaps, also those being learned
//! ```
//! A gap is watched before its cursor opens, and a write cuts it before it returns. So the cursor
//! sees each row, or the row's write cuts the gap.

use super::keys::TabletId;
use super::{Order, Rocks, finish, versions};
use crate::storage::{StorageError, WriteOp};
use proto::keys::key_after;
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
}

/// The gaps of all groups. Those of one group are disjoint.
#[derive(Default)]
pub(super) struct Gaps {
    known: BTreeMap<(GroupId, Key), Gap>,
    /// The ranges that are being learned, by a number. A write ends such a range at its key.
    watched: BTreeMap<u64, (GroupId, KeyRange)>,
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
            self.watched.retain(|_, (of, range)| of != group || range.start != *key);
            let watched = self.watched.values_mut();
            for (_, range) in watched.filter(|(of, range)| of == group && range.contains(key)) {
                range.end = key.clone();
            }
            if self.at(*group, key).is_some() {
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

    /// Removes a range from the gaps. The part after it counts half: new rows of a queue arrive
    /// behind the deleted ones, so their remainders soon count too little to be kept.
    fn remove(&mut self, group: GroupId, range: &KeyRange) {
        for gap in self.overlapping(group, range).cloned().collect::<Vec<_>>() {
            self.known.remove(&(group, gap.range.start.clone()));
            for rest in gap.range.without(range) {
                let hidden =
                    if rest.start == gap.range.start { gap.hidden } else { gap.hidden / 2 };
                self.keep(group, Gap { range: rest, since: gap.since, hidden });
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

/// The first key from `key` on that lies in none of the gaps, or `None` if there is no such key.
pub(super) fn skip(gaps: &[KeyRange], key: Key) -> Option<Key> {
    gaps.iter().try_fold(key, |key, gap| match gap {
        _ if !gap.contains(&key) => Some(key),
        KeyRange { end, .. } => (!end.is_empty()).then(|| end.clone()),
    })
}

impl Rocks {
    /// Learns the gap at the start of a range.
    pub(super) fn learn_gap(&self, group: GroupId, range: &KeyRange) -> Result<(), StorageError> {
        let mut gaps = self.gaps.lock();
        gaps.watches += 1;
        let watch = gaps.watches;
        gaps.watched.insert(watch, (group, range.clone()));
        let known: Vec<Gap> = gaps.overlapping(group, range).cloned().collect();
        drop(gaps);
        let found = self.find_gap(group, range, &known);
        let mut gaps = self.gaps.lock();
        let unwritten = gaps.watched.remove(&watch);
        if let Some(gap) = found?
            && let Some(range) = unwritten.and_then(|(_, unwritten)| unwritten.common(&gap.range))
            && gap.hidden >= HIDDEN_MIN
        {
            gaps.remove(group, &range);
            gaps.keep(group, Gap { range, ..gap });
        }
        Ok(())
    }

    /// Reads up to the first key whose newest version is a row.
    fn find_gap(
        &self,
        group: GroupId,
        range: &KeyRange,
        known: &[Gap],
    ) -> Result<Option<Gap>, StorageError> {
        let mut gap = Gap { range: range.clone(), since: Timestamp::MIN, hidden: 0 };
        let all = |options: &mut _| versions::find_all(options, Timestamp::MIN, Timestamp::MAX);
        for mut cursor in self.cursors(group, range, Order::Ascending, all) {
            let mut previous = None;
            cursor.seek_to_first();
            while let Some((stored, value)) = cursor.item() {
                let (key, at, row) = versions::version(group, stored, value)?;
                if let Some(inner) = known.iter().find(|inner| inner.range.contains(&key)) {
                    gap.since = gap.since.max(inner.since);
                    gap.hidden = gap.hidden.saturating_add(inner.hidden);
                    if inner.range.end.is_empty() {
                        return Ok(Some(gap));
                    }
                    cursor.seek([&stored[..TabletId::PREFIX_BYTES], &inner.range.end].concat());
                    continue;
                }
                if row.is_some() && previous.as_ref() != Some(&key) {
                    gap.range.end = key;
                    return Ok((gap.range.end > range.start).then_some(gap));
                }
                gap.since = gap.since.max(at);
                gap.hidden = gap.hidden.saturating_add(1);
                previous = Some(key);
                cursor.next();
            }
            finish(&cursor, || format!("versions of {group}"))?;
        }
        Ok(Some(gap))
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{G, put};
    use super::*;
    use crate::storage::{Durability, Engine, Memory};
    use rand::rngs::SmallRng;
    use rand::{Rng, SeedableRng};

    fn key(number: u32) -> [u8; 4] {
        number.to_be_bytes()
    }

    #[test]
    fn the_head_of_a_queue_is_found_without_its_deleted_rows() {
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        let all = KeyRange::all();
        for head in 0..5_000 {
            let at = u64::from(head) + 1;
            let mut ops = vec![put(&key(head), at, Some(b"job"))];
            ops.extend(head.checked_sub(1).map(|done| put(&key(done), at, None)));
            engine.write(&ops, Durability::Buffered).unwrap();
            let page = engine.scan(G, &all, Timestamp::MAX, 1, 999).unwrap();
            assert!(page.rows.iter().map(|row| row.key).eq([key(head)]));
            let known = engine.gaps.lock().within(G, &all, Timestamp::MAX);
            assert!(
                skip(&known, Key::new()).unwrap() >= key(head.saturating_sub(100))[..]
                    || head < 100
            );
        }
    }

    /// Runs of rows are written and deleted. Scans at all timestamps must equal those of the engine
    /// without gaps.
    #[test]
    fn gaps_hide_no_row() {
        const SEED: u64 = 1;
        println!("seed {SEED}");
        let rng = &mut SmallRng::seed_from_u64(SEED);
        let folder = tempfile::tempdir().unwrap();
        let engine = Rocks::open(folder.path()).unwrap();
        let twin = Memory::new();
        let mut used = 0;
        for at in 1..=400_u64 {
            let first = rng.random_range(0..900);
            let (count, row) =
                [(300, None), (100, Some(&b"row"[..])), (1, Some(b"row"))][at as usize % 3];
            let mut ops: Vec<_> = (first..first + count).map(|n| put(&key(n), at, row)).collect();
            if at % 97 == 0 {
                ops.insert(0, WriteOp::DropTablet { group: G });
            }
            engine.write(&ops, Durability::Buffered).unwrap();
            twin.write(&ops, Durability::Buffered).unwrap();
            for _ in 0..6 {
                let start = Key::copy_from_slice(&key(rng.random_range(0..4) * 200));
                let range = KeyRange { start, end: Key::new() };
                let read_at = Timestamp::from_micros(at.saturating_sub(rng.random_range(0..4)));
                let rows = [1, 3, 2_000][rng.random_range(0..3)];
                used += engine.gaps.lock().within(G, &range, read_at).len();
                let scan = |of: &dyn Engine| of.scan(G, &range, read_at, rows, 1 << 20).unwrap();
                assert_eq!(scan(&engine), scan(&twin), "at {at}");
            }
        }
        assert!(used > 400, "{used} gaps were used");
    }

    #[test]
    fn a_write_ends_a_gap_that_is_being_learned() {
        let mut gaps = Gaps::default();
        gaps.watched.insert(1, (G, KeyRange::all()));
        gaps.written(&[put(b"c", 1, None), put(b"m", 1, Some(b"row"))]);
        assert_eq!(gaps.watched[&1].1.end, "m");
        gaps.written(&[put(b"", 1, Some(b"row"))]);
        assert!(gaps.watched.is_empty());
    }
}

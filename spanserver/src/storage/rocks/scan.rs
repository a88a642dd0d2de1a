//! Fills a page from the ranges of a read, in either direction (R7, R8). A scan seeks past known
//! [`gaps`](super::gaps), and learns new ones (R12).
//!
//! A page may take several cursors, and they hold no lock on the tablets. So if a tablet has changed
//! meanwhile, the scan begins again, and then keeps that lock.

use super::gaps::beyond;
use super::parts::Part;
use super::reach::{Reach, Stop};
use super::tablets::Tablets;
use super::walk::{Found, Walk};
use super::{Order, Rocks};
use crate::storage::{AT_ONCE_BYTES_MAX, AT_ONCE_ROWS_MAX};
use proto::keys::key_after;
use proto::page::RowRef;
use proto::ranges::RangeRead;
use proto::sieve::Sieve;
use proto::{GroupId, Key, KeyRange, Page};
use truetime::Timestamp;

/// After this many versions of deleted keys in a row, a scan learns their gap. The limit is the
/// page's number of rows, within these bounds, because a long page hardly notices a short gap.
const DELETED_MAX: (u32, u32) = (128, 1_000);

/// A read of one page.
#[derive(Clone, Copy)]
pub(super) struct Scan<'r> {
    pub rocks: &'r Rocks,
    pub group: GroupId,
    pub read: &'r RangeRead,
    pub at: Timestamp,
    pub max_bytes: usize,
    pub reach: Reach,
}

/// One attempt to fill the page.
struct Filling<'r> {
    scan: Scan<'r>,
    /// See [`Gaps::epoch`](super::gaps::Gaps::epoch).
    epoch: u64,
    sieve: Sieve<'r>,
    /// The key of the row that has filled the page.
    last: Option<Key>,
    /// The rows that the sieve has taken, and their size.
    taken: (usize, usize),
}

/// The deleted keys since the last row.
struct Deleted {
    first: Key,
    /// [`Walk::steps`] at the first key, or `None` once their gap has been learned.
    steps: Option<u64>,
}

impl<'r> Scan<'r> {
    pub fn run(self) -> Result<Page, Stop> {
        let tablets = self.reach.lock(&self.rocks.tablets)?;
        let (parts, epoch) = self.parts(&tablets);
        drop(tablets);
        let page = self.fill(&parts, epoch);
        if self.rocks.gaps.lock().epoch == epoch {
            return page;
        }
        self.reach.allows_more()?;
        let tablets = self.rocks.tablets.read();
        let (parts, epoch) = self.parts(&tablets);
        self.fill(&parts, epoch)
    }

    /// The parts of the tablet in the order of the read, and their epoch.
    fn parts(self, tablets: &Tablets) -> (Vec<Part>, u64) {
        let ends = self.read.ranges.first().zip(self.read.ranges.last());
        let hull = ends
            .map(|(first, last)| KeyRange { start: first.start.clone(), end: last.end.clone() });
        let hull = hull.filter(|hull| !hull.is_empty());
        let mut parts = hull.map(|hull| tablets.parts(self.group, &hull)).unwrap_or_default();
        if self.read.is_backward {
            parts.reverse();
        }
        (parts, self.rocks.gaps.lock().epoch)
    }

    fn order(self) -> Order {
        if self.read.is_backward { Order::Descending } else { Order::Ascending }
    }

    fn fill(self, parts: &[Part], epoch: u64) -> Result<Page, Stop> {
        let sieve = Sieve::new(self.read, self.max_bytes);
        let mut filling = Filling { scan: self, epoch, sieve, last: None, taken: (0, 0) };
        let mut latest: Option<Walk<'_>> = None;
        for range in self.read.in_order() {
            if filling.last.is_some() {
                return Ok(filling.sieve.finish(Some(self.read.before(range))));
            }
            for part in parts {
                let Some(range) = part.range.common(range) else { continue };
                let walk = match &mut latest {
                    Some(walk) if walk.part() == part => {
                        walk.enter(range.clone());
                        walk
                    }
                    other => other.insert(Walk::new(
                        self.rocks,
                        (part, range.clone()),
                        self.order(),
                        self.at,
                        self.reach,
                    )),
                };
                if let Some(resume) = filling.take_from(walk, &range)? {
                    return Ok(filling.sieve.finish(Some(resume)));
                }
            }
        }
        Ok(filling.sieve.finish(None))
    }
}

impl Filling<'_> {
    /// Takes the rows of a range. Returns the page's `resume` if one of them does not fit.
    fn take_from(&mut self, walk: &mut Walk<'_>, range: &KeyRange) -> Result<Option<Key>, Stop> {
        let Scan { rocks, group, read, at, .. } = self.scan;
        let mut deleted = None;
        let mut gaps = None;
        while let Some(found) = walk.next()? {
            let key = match found {
                Found::Row(row) if self.last.is_none() => {
                    self.take(row)?;
                    deleted = None;
                    continue;
                }
                Found::Row(_) if read.is_backward => return Ok(self.last.take()),
                Found::Row(row) => return Ok(Some(Key::copy_from_slice(row.key))),
                Found::Deleted(key, _) => Key::copy_from_slice(key),
            };
            let run = deleted
                .get_or_insert_with(|| Deleted { first: key.clone(), steps: Some(walk.steps) });
            let long = u64::from(read.rows.clamp(DELETED_MAX.0, DELETED_MAX.1));
            if run.steps.take_if(|steps| walk.steps - *steps >= long).is_some() {
                self.learn(walk.part(), range, &run.first)?;
                gaps = None;
            }
            let gaps = gaps.get_or_insert_with(|| rocks.gaps.lock().within(group, range, at));
            if let Some(gap) = gaps.iter().find(|gap| gap.contains(&key)) {
                let Some(rest) = beyond(range, gap, self.scan.order()) else { break };
                walk.enter(rest);
            }
        }
        Ok(None)
    }

    #[inline]
    fn take(&mut self, row: RowRef<'_>) -> Result<(), Stop> {
        self.taken = (self.taken.0 + 1, self.taken.1 + row.value.len());
        if self.taken.0 > AT_ONCE_ROWS_MAX || self.taken.1 > AT_ONCE_BYTES_MAX {
            self.scan.reach.allows_more()?;
        }
        self.sieve.push(row);
        if self.sieve.is_full() {
            self.last = Some(Key::copy_from_slice(row.key));
        }
        Ok(())
    }

    /// Learns the gap that begins with the key `first`, in the direction of the read.
    fn learn(&self, part: &Part, range: &KeyRange, first: &Key) -> Result<(), Stop> {
        let Scan { rocks, reach, .. } = self.scan;
        reach.allows_more()?;
        let order = self.scan.order();
        let range = match order {
            Order::Ascending => KeyRange { start: first.clone(), end: range.end.clone() },
            Order::Descending => KeyRange { start: range.start.clone(), end: key_after(first) },
        };
        rocks.learn_gap(&Part { tablet: part.tablet, range }, order, self.epoch)
    }
}

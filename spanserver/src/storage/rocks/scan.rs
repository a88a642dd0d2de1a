//! Gives a scan the rows that the cache lacks.
//!
//! A page may take several cursors, and they hold no lock on the tablets. So if a tablet has changed
//! meanwhile, the scan begins again, and then keeps that lock.

use super::parts::Part;
use super::reach::{Reach, Stop};
use super::tablets::Tablets;
use super::walk::Walk;
use super::{Order, Rocks};
use crate::storage::cache::{Scanning, Stored};
use proto::ranges::RangeRead;
use proto::{GroupId, KeyRange, Page};
use std::cell::OnceCell;
use truetime::Timestamp;

/// After so many keys of one range, a scan stops keeping its rows a second time, as blocks.
const KEPT_TWICE_MAX: usize = 256;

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

/// The cursors of one attempt.
struct Walks<'r> {
    scan: Scan<'r>,
    parts: &'r OnceCell<Vec<Part>>,
    latest: Option<Walk<'r>>,
}

impl Scan<'_> {
    pub fn run(self) -> Result<Page, Stop> {
        let epoch = self.rocks.rows.epoch();
        let page = self.fill(&OnceCell::new());
        if self.rocks.rows.epoch() == epoch {
            return page;
        }
        self.reach.allows_more()?;
        let tablets = self.rocks.tablets.read();
        self.fill(&self.parts(&tablets).into())
    }

    /// The parts of the tablet, in the order of the read.
    fn parts(self, tablets: &Tablets) -> Vec<Part> {
        let ends = self.read.ranges.first().zip(self.read.ranges.last());
        let hull = ends
            .map(|(first, last)| KeyRange { start: first.start.clone(), end: last.end.clone() });
        let hull = hull.filter(|hull| !hull.is_empty());
        let mut parts = hull.map(|hull| tablets.parts(self.group, &hull)).unwrap_or_default();
        if self.read.is_backward {
            parts.reverse();
        }
        parts
    }

    fn fill(self, parts: &OnceCell<Vec<Part>>) -> Result<Page, Stop> {
        let page = Scanning::new(self.read, self.max_bytes, self.reach == Reach::Memory);
        let mut walks = Walks { scan: self, parts, latest: None };
        self.rocks.rows.scan((self.group, self.at), page, &mut walks)?.ok_or(Stop::OutOfReach)
    }
}

impl Stored for Walks<'_> {
    type Error = Stop;

    fn walk(&mut self, range: &KeyRange, to: &mut Scanning<'_>) -> Result<(), Stop> {
        let scan @ Scan { rocks, read, at, reach, .. } = self.scan;
        if self.parts.get().is_none() {
            let tablets = reach.lock(&rocks.tablets)?;
            self.parts.get_or_init(|| scan.parts(&tablets));
        }
        for part in self.parts.get().into_iter().flatten() {
            let Some(range) = part.range.common(range) else { continue };
            let walk = match &mut self.latest {
                Some(walk) if walk.part() == part => {
                    walk.enter(range);
                    walk
                }
                other => other.insert(Walk::new(rocks, (part, range), Order::of(read), at, reach)),
            };
            let mut keys = 0;
            while let Some(found) = walk.next(&mut to.has_passed_newer)? {
                if to.take(found).is_break() {
                    return Ok(());
                }
                keys += 1;
                if keys == KEPT_TWICE_MAX
                    && reach == Reach::Disk
                    && rocks.rows.has_room()
                    && to.keeps_most_of(keys)
                {
                    walk.leave_blocks_out();
                }
            }
        }
        Ok(())
    }
}

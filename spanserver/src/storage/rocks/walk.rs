//! Walks over the keys of a range in either direction, and finds each key's version at a timestamp.
//!
//! An ordinary cursor hides old versions and deletions, but steps over up to 256 of them for each
//! key, and over any number of deleted keys. This walk sees them all. So it can seek past a key
//! after [`VERSIONS_MAX`] versions, and its caller can count and skip deleted keys (R12).
//!
//! ```text
//!   stored     a:9 a:4   b:8 b:7 b:6 … b:1   c:5× c:2        ×: a deletion
//!   ascending   ▲ ─ step ─▶ ▲ ── 8 steps, seek ──▶ ▲
//! ```

use super::keys::{TabletId, bounds, split_version};
use super::parts::Part;
use super::reach::{Reach, Stop};
use super::versions::{Entry, entry, find_all};
use super::{Cursor, Order, Rocks, VERSIONS, family, points};
use crate::storage::AT_ONCE_BYTES_MAX;
use crate::storage::cache::Found;
use proto::KeyRange;
use proto::page::RowRef;
use truetime::Timestamp;

/// After this many versions of a key, a seek is cheaper than further steps.
const VERSIONS_MAX: u64 = 8;

pub(super) struct Walk<'r> {
    rocks: &'r Rocks,
    part: &'r Part,
    order: Order,
    at: Timestamp,
    reach: Reach,
    /// Whether new cursors put their blocks into RocksDB's cache.
    keeps_blocks: bool,
    /// The keys that are left.
    range: KeyRange,
    /// A cursor over all versions.
    cursor: Cursor<'r>,
    /// Whether the cursor has been positioned, and whether its version has been examined.
    is_placed: bool,
    is_examined: bool,
    /// The latest key with its prefix, and its number of examined versions.
    key: Vec<u8>,
    versions: u64,
    /// Whether the latest key's version has been returned.
    is_settled: bool,
    /// That version's stored value, if the cursor has moved on.
    held: Vec<u8>,
    /// A cursor that finds single keys at `at`.
    points: Option<Cursor<'r>>,
    /// Whether a version above `at` was passed since the last returned key.
    has_passed_newer: bool,
    /// The number of examined versions.
    pub steps: u64,
}

/// Where a version is.
#[derive(Clone, Copy)]
enum Place {
    Cursor,
    Held,
    Deleted(Timestamp),
}

impl<'r> Walk<'r> {
    /// Begins a walk over a range within a part.
    pub fn new(
        rocks: &'r Rocks,
        (part, range): (&'r Part, KeyRange),
        order: Order,
        at: Timestamp,
        reach: Reach,
    ) -> Walk<'r> {
        let covered = match order {
            Order::Ascending => part,
            Order::Descending => &Part { tablet: part.tablet, range: range.clone() },
        };
        let (start, end) = covered.stored_range();
        Walk {
            cursor: open(rocks, [&start, &end], reach, true),
            rocks,
            part,
            order,
            at,
            reach,
            keeps_blocks: true,
            range,
            is_placed: false,
            is_examined: false,
            key: Vec::new(),
            versions: 0,
            is_settled: false,
            held: Vec::new(),
            points: None,
            has_passed_newer: false,
            steps: 0,
        }
    }

    pub fn part(&self) -> &'r Part {
        self.part
    }

    /// Continues with a range of the part that lies beyond all keys so far.
    pub fn enter(&mut self, range: KeyRange) {
        match self.order {
            Order::Ascending => {
                let start = self.part.tablet.key(&range.start);
                // A cursor that has stopped is not moved again, so that it keeps its error.
                if self.is_placed && self.cursor.key().is_some() {
                    let is_there = |entry: Entry<'_>| entry.key >= &start[..];
                    if self.is_examined || !self.entry().is_ok_and(|at| at.is_some_and(is_there)) {
                        self.cursor.seek(start);
                        self.is_examined = false;
                    }
                }
                self.range = range;
            }
            Order::Descending => {
                let new =
                    Walk::new(self.rocks, (self.part, range), self.order, self.at, self.reach);
                *self = Walk { steps: self.steps, ..new };
            }
        }
    }

    /// Continues after the latest key with a cursor that leaves no blocks in RocksDB's cache.
    pub fn leave_blocks_out(&mut self) {
        if !std::mem::take(&mut self.keeps_blocks) {
            return;
        }
        if self.order == Order::Descending {
            return self.reopen_below();
        }
        let (start, end) = self.part.stored_range();
        self.cursor = open(self.rocks, [&start, &end], self.reach, false);
        self.leap_up();
    }

    /// Returns the next key that has a version, or `None` at the end of the range. After that,
    /// only [`enter`](Self::enter) continues the walk. Sets `has_passed_newer` if that key or a
    /// skipped one has a version above the timestamp.
    #[inline]
    pub fn next(&mut self, has_passed_newer: &mut bool) -> Result<Option<Found<'_>>, Stop> {
        let before = self.steps;
        let place = match self.order {
            Order::Ascending => self.ascend()?,
            Order::Descending => self.descend()?,
        };
        *has_passed_newer |= std::mem::take(&mut self.has_passed_newer);
        let Some(place) = place else { return Ok(None) };
        let key = &self.key[TabletId::PREFIX_BYTES..];
        let stored = match place {
            Place::Cursor => self.cursor.value().unwrap_or_default(),
            Place::Held => &self.held,
            Place::Deleted(since) => {
                return Ok(Some(Found::Deleted(key, since, self.steps - before)));
            }
        };
        let (written, value) = split_version(self.part.tablet.group, stored)?;
        Ok(Some(Found::Row(RowRef { key, value, written })))
    }

    /// Upwards, the versions of a key arrive newest first.
    #[inline]
    fn ascend(&mut self) -> Result<Option<Place>, Stop> {
        if !std::mem::replace(&mut self.is_placed, true) {
            self.cursor.seek(self.part.tablet.key(&self.range.start));
        }
        loop {
            if std::mem::take(&mut self.is_examined) {
                self.cursor.next();
            }
            let Some(entry) = read(&self.cursor, self.part)? else { return Ok(None) };
            if entry.key != self.key {
                let end = &self.range.end;
                if !end.is_empty() && entry.key[TabletId::PREFIX_BYTES..] >= end[..] {
                    return Ok(None);
                }
                entry.key.clone_into(&mut self.key);
                (self.versions, self.is_settled) = (0, false);
            }
            let (at, is_row) = (entry.at, entry.is_row);
            self.has_passed_newer |= at > self.at;
            self.count()?;
            self.is_examined = true;
            if at <= self.at && !std::mem::replace(&mut self.is_settled, true) {
                return Ok(Some(if is_row { Place::Cursor } else { Place::Deleted(at) }));
            }
            if self.versions > VERSIONS_MAX {
                self.leap_up();
                if !std::mem::replace(&mut self.is_settled, true) {
                    return self.look_up().map(Some);
                }
            }
        }
    }

    /// Moves to the key above the latest one.
    fn leap_up(&mut self) {
        self.cursor.seek([&self.key[..], &[0]].concat());
        self.is_examined = false;
    }

    /// Downwards, they arrive oldest first, so the cursor must pass them all.
    fn descend(&mut self) -> Result<Option<Place>, Stop> {
        if !std::mem::replace(&mut self.is_placed, true) {
            self.cursor.seek_to_last();
        }
        let mut place = None;
        loop {
            let Some(entry) = read(&self.cursor, self.part)? else {
                if place.is_some() || !self.has_more_below()? {
                    return Ok(place);
                }
                self.count()?;
                self.reopen_below();
                continue;
            };
            if entry.key != self.key {
                if place.is_some() {
                    return Ok(place);
                }
                entry.key.clone_into(&mut self.key);
                self.versions = 0;
            }
            if self.versions >= VERSIONS_MAX {
                return self.leap_down().map(Some);
            }
            self.has_passed_newer |= entry.at > self.at;
            if entry.at <= self.at {
                place = Some(self.hold(entry.at, entry.is_row)?);
            }
            self.count()?;
            self.cursor.prev();
        }
    }

    /// Whether a cursor that has ended downwards has left keys out. RocksDB ends it without an
    /// error at a key with hundreds of versions that were written after it was opened.
    fn has_more_below(&mut self) -> Result<bool, Stop> {
        self.cursor.seek(self.part.tablet.key(&self.range.start));
        Ok(self.entry()?.is_some_and(|first| self.key.is_empty() || first.key < &self.key[..]))
    }

    /// Continues with a new cursor below the latest key.
    fn reopen_below(&mut self) {
        let (start, end) =
            Part { tablet: self.part.tablet, range: self.range.clone() }.stored_range();
        let end = if self.key.is_empty() { &end[..] } else { &self.key };
        self.cursor = open(self.rocks, [&start, end], self.reach, self.keeps_blocks);
        self.cursor.seek_to_last();
    }

    /// Finds the version of the latest key by a seek, and moves to the key below.
    fn leap_down(&mut self) -> Result<Place, Stop> {
        self.cursor.seek(&self.key);
        let newest = self.entry()?.filter(|entry| entry.key == self.key);
        let newest = newest.map(|entry| (entry.at, entry.is_row));
        let place = match newest {
            Some((at, is_row)) if at <= self.at => self.hold(at, is_row)?,
            _ => self.look_up()?,
        };
        if newest.is_some() {
            self.cursor.prev();
        }
        // Backwards, RocksDB also returns versions that were written after the cursor was opened.
        // With hundreds of them, it would return to this key for ever.
        if newest.is_none() || self.entry()?.is_some_and(|entry| entry.key == self.key) {
            self.reopen_below();
        }
        Ok(place)
    }

    /// Keeps the cursor's version.
    fn hold(&mut self, at: Timestamp, is_row: bool) -> Result<Place, Stop> {
        if !is_row {
            return Ok(Place::Deleted(at));
        }
        let stored = self.cursor.value().unwrap_or_default();
        if stored.len() > AT_ONCE_BYTES_MAX {
            self.reach.allows_more()?;
        }
        stored.clone_into(&mut self.held);
        Ok(Place::Held)
    }

    /// Finds the version of the latest key, which has many newer ones.
    fn look_up(&mut self) -> Result<Place, Stop> {
        let Walk { rocks, at, reach, .. } = *self;
        self.has_passed_newer = true;
        let cursor = self.points.get_or_insert_with(|| points::cursor(&rocks.db, at, reach));
        let found = points::seek(cursor, self.part.tablet.group, &self.key)?;
        found.inspect(|stored| (*stored).clone_into(&mut self.held));
        Ok(if found.is_some() { Place::Held } else { Place::Deleted(at) })
    }

    #[inline]
    fn count(&mut self) -> Result<(), Stop> {
        self.versions += 1;
        self.steps += 1;
        self.reach.allows(self.steps)
    }

    fn entry(&self) -> Result<Option<Entry<'_>>, Stop> {
        read(&self.cursor, self.part)
    }
}

fn open<'r>(rocks: &'r Rocks, [start, end]: [&[u8]; 2], reach: Reach, fills: bool) -> Cursor<'r> {
    let mut options = bounds(start, end);
    options.fill_cache(fills);
    options.set_total_order_seek(true);
    find_all(&mut options, Timestamp::MIN, Timestamp::MAX);
    reach.limit(&mut options);
    rocks.db.raw_iterator_cf_opt(family(&rocks.db, VERSIONS), options)
}

/// The cursor's version, or `None` at the end of its bounds.
#[inline]
fn read<'c>(cursor: &'c Cursor<'_>, part: &Part) -> Result<Option<Entry<'c>>, Stop> {
    match cursor.key() {
        Some(stored) => Ok(Some(entry(part.tablet.group, stored)?)),
        None => Stop::check(cursor, part.tablet.group).map(|()| None),
    }
}

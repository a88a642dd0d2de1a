//! The arithmetic of a schema lease (S1, G28). It reads no clock, so a model can try all schedules.

use super::plus;
use crate::plants;
use proto::plant::has_fault;
use std::ops::Range;
use std::time::Duration;
use truetime::{Interval, Timestamp};

/// An announced change must commit within the lease divided by `COMMIT_TIME`, or within
/// `COMMIT_TIME_MIN` if that is longer. This limit doubles with each retry, at most `DOUBLINGS_MAX`
/// times.
const COMMIT_TIME_MIN: Duration = Duration::from_millis(20);
const COMMIT_TIME: u32 = 6;
const DOUBLINGS_MAX: u32 = 8;

/// A series of catalogs, each of which [extends](crate::catalog::Catalog::extends) the previous one.
/// A transaction can continue with any catalog from its era. Each process numbers its own eras.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Era(u64);

/// How long a process may use the catalogs that it has read.
///
/// If a transaction relies on an era and commits [`before`](Self::before) its end, the catalog in
/// force at its commit extends that of the transaction. An older program changes objects without
/// announcing it. Then the bound can exceed the start of the next era by a lease.
#[derive(Clone, Debug, Hash)]
pub(super) struct SchemaLease {
    /// `None` if only this process changes the schema.
    length: Option<Duration>,
    /// The start and the era of each known catalog, oldest first.
    catalogs: Vec<(Timestamp, Era)>,
    /// The time into which no lease reaches (G28).
    pause: Option<Range<Timestamp>>,
    /// The catalog's rows are known to be unchanged up to this timestamp.
    read_at: Timestamp,
    /// The number of eras so far.
    eras: u64,
}

/// What a statement that begins must do.
pub(super) enum Entry {
    /// Read the catalog again.
    Renew,
    /// Wait until a change is certainly in effect. Otherwise its commit could get a timestamp at
    /// which the new catalog is not valid yet.
    Wait(Timestamp),
    /// Use the known catalog with this index.
    Use(usize),
}

/// The times of a change that all processes must have read before it takes effect.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Announcement {
    /// The change commits before this timestamp.
    pub before: Timestamp,
    /// All leases from earlier reads have ended by then.
    pub from: Timestamp,
}

impl Announcement {
    /// `tried` is the number of earlier attempts.
    pub fn new(now: Interval, lease: Duration, round_trip: Duration, tried: u32) -> Announcement {
        let time = (lease / COMMIT_TIME).max(COMMIT_TIME_MIN) * 2u32.pow(tried.min(DOUBLINGS_MAX));
        let before = plus(now.latest(), time + round_trip);
        Announcement { before, from: plus(before, lease) }
    }
}

impl SchemaLease {
    /// A process that has read nothing.
    pub fn new(length: Option<Duration>) -> SchemaLease {
        SchemaLease { length, catalogs: Vec::new(), pause: None, read_at: Timestamp::MIN, eras: 0 }
    }

    /// The lease after the catalog's rows have changed. `catalogs` has the start of each catalog, and
    /// whether it extends the one before. The first is compared with the known one at its start.
    pub fn succeeded(
        &self,
        catalogs: impl Iterator<Item = (Timestamp, bool)>,
        pause: Option<Range<Timestamp>>,
    ) -> SchemaLease {
        let mut next = SchemaLease { pause, eras: self.eras, ..SchemaLease::new(self.length) };
        for (since, extends) in catalogs {
            let earlier = next.catalogs.last().or_else(|| self.catalogs.get(self.index_at(since)));
            let era = earlier.filter(|_| extends).map_or(Era(next.eras), |(_, era)| *era);
            next.eras += u64::from(era == Era(next.eras));
            next.catalogs.push((since, era));
        }
        next
    }

    /// Records that the catalog's rows were unchanged at a timestamp.
    pub fn confirm(&mut self, read_at: Timestamp) {
        self.read_at = self.read_at.max(read_at);
    }

    pub fn read_at(&self) -> Timestamp {
        self.read_at
    }

    /// From this timestamp on, a change that the process has not read can be in effect.
    pub fn end(&self) -> Timestamp {
        let factor = if has_fault(plants::SCHEMA_LEASE_TOO_LONG) { 8 } else { 1 };
        let end = self.length.map_or(Timestamp::MAX, |length| plus(self.read_at, length * factor));
        end.min(self.paused_from())
    }

    /// The start of the pause that limits the lease.
    pub fn paused_from(&self) -> Timestamp {
        let pause = self.pause.as_ref().filter(|_| !has_fault(plants::PAUSE_IGNORED));
        pause.filter(|pause| self.read_at < pause.end).map_or(Timestamp::MAX, |pause| pause.start)
    }

    /// The start of the next era, or [`Timestamp::MAX`] if none is known. Returns `None` if no known
    /// catalog belongs to this era any longer.
    pub fn end_of(&self, era: Era) -> Option<Timestamp> {
        let last = self.catalogs.iter().rposition(|(_, known)| *known == era)?;
        Some(self.catalogs.get(last + 1).map_or(Timestamp::MAX, |(since, _)| *since))
    }

    /// The exclusive bound on the commit timestamp of a transaction in this era.
    pub fn before(&self, era: Era) -> Timestamp {
        self.end_of(era).map_or(Timestamp::MIN, |end| end.min(self.end()))
    }

    pub fn enter(&self, now: Interval) -> Entry {
        match self.index_at(now.latest()) {
            _ if now.latest() >= self.end() => Entry::Renew,
            index if index > 0 && !now.after(self.catalogs[index].0) => {
                Entry::Wait(self.catalogs[index].0)
            }
            index => Entry::Use(index),
        }
    }

    pub fn era(&self, index: usize) -> Era {
        self.catalogs[index].1
    }

    pub fn last_era(&self) -> Era {
        self.era(self.catalogs.len() - 1)
    }

    fn index_at(&self, at: Timestamp) -> usize {
        self.catalogs.partition_point(|(since, _)| *since <= at).saturating_sub(1)
    }
}

//! The catalogs before and after an announced change.

use crate::catalog::{Catalog, Objects, Record, Table};
use crate::convert::{FromLive, Release, ToLive};
use crate::{Prefix, Result};
use std::sync::Arc;
use truetime::{Interval, Timestamp};

/// A database's catalogs, in chronological order.
#[derive(Debug)]
pub struct Timeline {
    live: live::catalog::timeline::Timeline,
    entries: Vec<Arc<Catalog>>,
}

impl FromLive<live::catalog::timeline::Timeline> for Timeline {
    fn from_live(live: live::catalog::timeline::Timeline) -> Timeline {
        Timeline { entries: live.entries().to_vec().release(), live }
    }
}

impl Timeline {
    /// Creates the timeline for these records. `since` is when the newest row was written.
    pub fn new(prefix: Prefix, since: Timestamp, records: &[Record]) -> Result<Timeline> {
        live::catalog::timeline::Timeline::new(prefix, since, &records.to_live()).release()
    }

    /// Like [`new`](Self::new), with views, sequences, named schemas and roles.
    pub fn with(
        prefix: Prefix,
        since: Timestamp,
        records: &[Record],
        objects: &Objects,
    ) -> Result<Timeline> {
        live::catalog::timeline::Timeline::with(prefix, since, &records.to_live(), objects.live())
            .release()
    }

    /// Like [`with`](Self::with), for a database with the given default time zone.
    pub fn in_zone(
        prefix: Prefix,
        since: Timestamp,
        records: &[Record],
        objects: &Objects,
        time_zone: Option<&str>,
    ) -> Result<Timeline> {
        live::catalog::timeline::Timeline::in_zone(
            prefix,
            since,
            &records.to_live(),
            objects.live(),
            time_zone,
        )
        .release()
    }

    /// Sets the database name, which is stored in the catalog head.
    #[must_use]
    pub fn of(self, database: &str) -> Timeline {
        self.live.of(database).release()
    }

    /// The database name, which is empty for `main`. The prefix alone does not identify a database,
    /// because it can be reused after a drop.
    pub fn database(&self) -> &str {
        self.live.database()
    }

    /// Ends the timeline at `at`, the timestamp at which the database is dropped.
    #[must_use]
    pub fn end(self, at: Timestamp) -> Timeline {
        self.live.end(at).release()
    }

    /// Returns when the newest row was written. The timeline does not describe earlier timestamps.
    pub fn since(&self) -> Timestamp {
        self.live.since()
    }

    /// Returns the catalogs in chronological order.
    pub fn entries(&self) -> &[Arc<Catalog>] {
        &self.entries
    }

    /// Returns the index of the entry for a timestamp, which must not be earlier than
    /// [`since`](Self::since).
    pub fn place_at(&self, at: Timestamp) -> usize {
        self.live.place_at(at)
    }

    /// Returns the catalog at a timestamp, which must not be earlier than [`since`](Self::since).
    pub fn at(&self, at: Timestamp) -> &Arc<Catalog> {
        &self.entries[self.place_at(at)]
    }

    /// Returns the catalog with all committed changes, including changes that are not in effect
    /// yet.
    pub fn last(&self) -> &Arc<Catalog> {
        &self.entries[self.entries.len() - 1]
    }

    /// Returns the timestamp at which the last committed change takes effect, or `None` if it is
    /// certainly in effect already.
    pub fn pending(&self, now: Interval) -> Option<Timestamp> {
        self.live.pending(now)
    }

    /// Returns the dropped tables, and those that will be dropped, children before parents.
    pub fn dropping(&self) -> Vec<Arc<Table>> {
        self.live.dropping().release()
    }
}

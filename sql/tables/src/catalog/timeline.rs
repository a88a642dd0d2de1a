//! The catalogs described by one version of the catalog rows, in chronological order.
//!
//! ```text
//!                       s = since                    f = from
//!   ────────────────────┬────────────────────────────┬─────────────────────────► timestamps
//!   (an older version)  │ entry 0: before the change │ entry 1: after the change
//! ```
//!
//! If all clients must learn of a schema change in advance, the change is written at s and takes
//! effect at f (S1). The same rows are therefore valid both before and after f, so a client that
//! has read them does not need to be notified when f passes.
//!
//! Invariants:
//! 1. There is at least one entry. The first entry begins when the newest row was written. The
//!    remaining entries begin at the later timestamps named in the rows, in ascending order.
//! 2. The rows do not describe timestamps before the first entry. Older versions of the rows do.

use super::former::Former;
use super::object::Objects;
use super::store::{Head, Stored};
use super::stored::repair::Repair;
use super::{Catalog, Record, Switch, Table};
use crate::encoding::Prefix;
use crate::{Error, Result};
use std::collections::BTreeSet;
use std::sync::Arc;
use truetime::{Interval, Timestamp};

/// A database's catalogs, in chronological order.
#[derive(Clone, Debug)]
pub struct Timeline {
    entries: Vec<Arc<Catalog>>,
    /// The database name, which is empty for `main`.
    database: String,
    /// The parts of the stored records that the entries lack.
    pub(crate) repairs: Vec<Repair>,
    /// What the last change has replaced, until the next commit removes that from the head.
    pub(crate) former: Option<Former>,
    /// Why the rows describe no catalog. The entries are then empty.
    pub(super) damage: Option<Error>,
    /// The rows, if the timeline was read from valid ones.
    pub(super) stored: Option<Arc<Stored>>,
}

impl Timeline {
    /// Creates the timeline for these records. `since` is when the newest row was written.
    ///
    /// # Errors
    /// `Internal` if a parent table is missing, which means that the catalog is damaged.
    pub fn new(prefix: Prefix, since: Timestamp, records: &[Record]) -> Result<Timeline> {
        Timeline::with(prefix, since, records, &Objects::default())
    }

    /// Like [`new`](Self::new), with views, sequences, named schemas and roles.
    ///
    /// # Errors
    /// The same as for [`new`](Self::new).
    pub fn with(
        prefix: Prefix,
        since: Timestamp,
        records: &[Record],
        objects: &Objects,
    ) -> Result<Timeline> {
        Timeline::in_zone(prefix, since, records, objects, None)
    }

    /// Like [`with`](Self::with), for a database with the given default time zone.
    ///
    /// # Errors
    /// The same as for [`new`](Self::new).
    pub fn in_zone(
        prefix: Prefix,
        since: Timestamp,
        records: &[Record],
        objects: &Objects,
        time_zone: Option<&str>,
    ) -> Result<Timeline> {
        Timeline::announced(prefix, since, records, objects, time_zone, None)
    }

    /// Like [`in_zone`](Self::in_zone). The objects and the zone may replace `former` ones later.
    pub(super) fn announced(
        prefix: Prefix,
        since: Timestamp,
        records: &[Record],
        objects: &Objects,
        time_zone: Option<&str>,
        former: Option<Former>,
    ) -> Result<Timeline> {
        let turns = records.iter().map(|record| record.from).collect();
        let tables = |start, zone: Option<&str>| {
            Catalog::in_zone(prefix, start, records, zone.map(Arc::from))
        };
        Timeline::build(since, turns, objects, time_zone, former, &tables)
    }

    /// `tables` makes the catalog for a timestamp and a zone. Records take effect at `turns`.
    pub(super) fn build(
        since: Timestamp,
        turns: Vec<Timestamp>,
        objects: &Objects,
        time_zone: Option<&str>,
        former: Option<Former>,
        tables: &dyn Fn(Timestamp, Option<&str>) -> Result<Catalog>,
    ) -> Result<Timeline> {
        let turns = turns.into_iter().chain(former.as_ref().map(|former| former.until));
        let turns: BTreeSet<Timestamp> = turns.filter(|turn| *turn > since).collect();
        let starts = [since].into_iter().chain(turns);
        let catalog = |start| {
            let (objects, zone) = match former.as_ref().filter(|former| start < former.until) {
                Some(former) => (former.objects(objects), former.time_zone.as_deref()),
                None => (objects.clone(), time_zone),
            };
            Ok(Arc::new(Catalog { objects, ..tables(start, zone)? }))
        };
        let entries = starts.map(catalog).collect::<Result<_>>()?;
        Ok(Timeline {
            entries,
            database: String::new(),
            repairs: Vec::new(),
            former,
            damage: None,
            stored: None,
        })
    }

    /// Gives the entries the dialect of a head, and its switches or the former ones.
    pub(super) fn set_options(&mut self, head: &Head) {
        for entry in &mut self.entries {
            let former = self.former.as_ref().filter(|former| entry.since < former.until);
            let is_on = |switch| former.map_or(head.has(switch), |former| former.has(switch));
            let entry = Arc::make_mut(entry);
            (entry.switches, entry.dialect) = (Switch::ALL.map(is_on), head.dialect);
        }
    }

    pub(crate) fn pause(&self) -> Option<super::store::Pause> {
        self.stored.as_ref()?.head.pause
    }

    /// Fails if the stored catalog is invalid, so that the entries must not be used.
    pub(crate) fn check_valid(&self) -> Result<()> {
        self.damage.clone().map_or(Ok(()), Err)
    }

    /// Sets the database name, which is stored in the catalog head.
    #[must_use]
    pub fn of(self, database: &str) -> Timeline {
        Timeline { database: database.to_owned(), ..self }
    }

    /// The database name, which is empty for `main`. The prefix alone does not identify a database,
    /// because it can be reused after a drop.
    pub fn database(&self) -> &str {
        &self.database
    }

    /// Ends the timeline at `at`, the timestamp at which the database is dropped.
    #[must_use]
    pub fn end(mut self, at: Timestamp) -> Timeline {
        let (prefix, dialect) = (self.last().prefix, self.last().dialect);
        let since = at.max(self.since());
        self.entries.retain(|entry| entry.since < since);
        self.entries.push(Arc::new(Catalog {
            prefix,
            since,
            is_dropped: true,
            ..Catalog::empty(dialect)
        }));
        self
    }

    /// Returns when the newest row was written. The timeline does not describe earlier timestamps.
    pub fn since(&self) -> Timestamp {
        self.entries[0].since
    }

    /// Returns the catalogs in chronological order.
    pub fn entries(&self) -> &[Arc<Catalog>] {
        &self.entries
    }

    /// Returns the index of the entry for a timestamp, which must not be earlier than
    /// [`since`](Self::since).
    pub fn place_at(&self, at: Timestamp) -> usize {
        self.entries.partition_point(|entry| entry.since <= at).saturating_sub(1)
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
        let turn = self.last().since;
        (self.entries.len() > 1 && !now.after(turn)).then_some(turn)
    }

    /// Returns the dropped tables, and those that will be dropped, children before parents.
    pub fn dropping(&self) -> Vec<Arc<Table>> {
        self.last().dropping()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::{Definition, Interleave, KeyColumn, OnDelete};
    use crate::change::tests::table;

    fn at(us: u64) -> Timestamp {
        Timestamp::from_micros(us)
    }

    fn names(catalog: &Catalog) -> String {
        catalog.tables().map(|table| table.name()).collect::<Vec<_>>().join(" ")
    }

    fn child() -> Definition {
        let parent = Some(Interleave { parent: 1, on_delete: OnDelete::NoAction });
        let mut child = Definition { parent, ..table(2, "c") };
        child.columns.push(crate::catalog::Column::new(2, "n", crate::Type::Int64, false));
        child.key.push(KeyColumn { column: 2, desc: false });
        child
    }

    /// Returns the records of a parent table and a child table. If `before` is true, the child is
    /// dropped at `from`. Otherwise it is created at `from`.
    fn parent_and_child(before: bool, from: Timestamp) -> Vec<Record> {
        let (old, new) = if before { (Some(child()), None) } else { (None, Some(child())) };
        vec![Record::new(None, Timestamp::MIN, Some(table(1, "p"))), Record::new(old, from, new)]
    }

    fn timeline(since: u64, records: &[Record]) -> Timeline {
        Timeline::new(Prefix::MAIN, at(since), records).expect("whole")
    }

    #[test]
    fn what_is_announced_counts_from_its_timestamp_on() {
        let rows = parent_and_child(false, at(900));
        let announced = timeline(100, &rows);
        for (us, found) in [(100, "p"), (899, "p"), (900, "c p"), (901, "c p")] {
            assert_eq!(names(announced.at(at(us))), found, "at {us}");
        }
        assert_eq!(announced.at(at(899)).since, at(100));
        assert_eq!(announced.at(at(900)).since, at(900));
        for (earliest, pending) in [(100, true), (900, true), (901, false)] {
            let now = Interval::new(at(earliest), at(earliest + 50));
            assert_eq!(announced.pending(now), pending.then_some(at(900)), "at {earliest}");
        }
        // If the catalog was last written after the change took effect, the same records give a
        // single entry.
        let later = timeline(1_000, &rows);
        assert_eq!((later.entries().len(), names(later.last())), (1, "c p".into()));
    }

    #[test]
    fn what_is_dropped_counts_until_its_timestamp() {
        let announced = timeline(100, &parent_and_child(true, at(900)));
        for (us, found) in [(100, "c p"), (899, "c p"), (900, "p")] {
            assert_eq!(names(announced.at(at(us))), found, "at {us}");
        }
        assert!(announced.at(at(899)).dropping().is_empty(), "its rows are in use");
        let dropping: Vec<u32> = announced.dropping().iter().map(|table| table.id()).collect();
        assert_eq!(dropping, [2]);
        let at_once = timeline(100, &parent_and_child(true, Timestamp::MIN));
        assert_eq!((at_once.entries().len(), names(at_once.last())), (1, "p".into()));
    }

    #[test]
    fn a_dropped_database_has_no_tables() {
        let rows = parent_and_child(false, Timestamp::MIN);
        let ended = timeline(100, &rows).end(at(900));
        for (us, found, is_dropped) in [(100, "c p", false), (899, "c p", false), (900, "", true)] {
            let catalog = ended.at(at(us));
            assert_eq!((&names(catalog)[..], catalog.is_dropped), (found, is_dropped), "at {us}");
        }
        assert!(!ended.last().extends(ended.at(at(899))), "no transaction continues after it");
        let empty = timeline(100, &[]);
        assert!(!timeline(100, &[]).end(at(900)).last().extends(empty.last()));
        assert_eq!(timeline(100, &rows).end(Timestamp::MIN).entries().len(), 1);
    }

    #[test]
    fn only_harmless_changes_extend_a_catalog() {
        let rows = parent_and_child(false, Timestamp::MIN);
        let catalog =
            |records: &[Record]| Catalog::new(Prefix::MAIN, at(100), records).expect("whole");
        let parent = catalog(&rows[..1]);
        let both = catalog(&rows);
        assert!(both.extends(&both));
        assert!(!both.extends(&parent), "deleting a parent requires to know its child tables");
        assert!(!parent.extends(&both), "a table is gone");
        let other = Record::new(None, Timestamp::MIN, Some(table(3, "q")));
        let with_other = catalog(&[&rows[..], &[other]].concat());
        assert!(with_other.extends(&both));
        assert!(!with_other.extends(&parent));
        assert!(with_other.extends(&catalog(&[])), "the child's parent is as new as the child");
    }
}

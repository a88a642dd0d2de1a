//! What a schema change writes to the catalog.

use super::Switch;
use super::record::Needs;
use super::{Dialect, Object, Record};
use proto::keys::Write;
use std::collections::{BTreeMap, BTreeSet};
use truetime::Timestamp;

/// The rows that a schema change writes.
#[derive(Debug)]
pub struct Changes {
    /// The records, keyed by table id. `None` means that the record is deleted.
    pub records: BTreeMap<u32, Option<Record>>,
    /// Views, sequences, named schemas and roles, keyed by id. `None` means that the object is
    /// dropped.
    pub objects: BTreeMap<u32, Option<Object>>,
    /// The ids of the changed sequences whose counters keep their values. The counters of all other
    /// changed sequences are reset to their start.
    pub continued: BTreeSet<u32>,
    /// The new value of the `default_time_zone` option, or `None` if it is unchanged.
    pub time_zone: Option<Option<String>>,
    /// The same for `default_leader`.
    pub leader_zone: Option<Option<String>>,
    /// The dialect, if the changes create a database.
    pub dialect: Dialect,
    /// The options that are on, if the changes create a database.
    pub switches: Vec<Switch>,
    /// The id to assign to the next new table, index, constraint or object.
    pub next_id: u32,
    /// The timestamp at which the database goes out of use, if the change drops the whole database.
    pub dropped: Option<Timestamp>,
    /// Rows outside the catalog that are written in the same transaction.
    pub notes: Vec<Write>,
}

impl Changes {
    /// Returns the change that drops a database. It leaves the table records unchanged, because a
    /// dropped database's records are ignored.
    pub fn drop(next_id: u32, from: Timestamp) -> Changes {
        let dropped = Some(from);
        Changes { dropped, ..Changes::of(BTreeMap::new(), next_id) }
    }

    /// Creates a change that affects only these records.
    pub(crate) fn of(records: BTreeMap<u32, Option<Record>>, next_id: u32) -> Changes {
        let objects = BTreeMap::new();
        let continued = BTreeSet::new();
        let notes = Vec::new();
        let time_zone = None;
        let dropped = None;
        Changes {
            records,
            objects,
            continued,
            time_zone,
            leader_zone: None,
            dialect: Dialect::GoogleSql,
            switches: Vec::new(),
            next_id,
            dropped,
            notes,
        }
    }

    /// Whether the counter of a changed sequence is reset or deleted.
    pub(crate) fn resets_counter(&self, id: u32) -> bool {
        self.objects.get(&id).is_some_and(|new| new.is_none() || !self.continued.contains(&id))
    }

    /// Lets the new change streams begin at a timestamp.
    pub(crate) fn begin_streams(&mut self, since: Timestamp) {
        for object in self.objects.values_mut().flatten() {
            *object = object.with_stream(|stream| stream.since = stream.since.or(Some(since)));
        }
    }

    /// The level that the universe must have before these records are written (E2).
    pub fn level(&self) -> u32 {
        let records = self.records.values().flatten().map(|record| record.needs);
        let objects = self.objects.values().flatten().map(|object| object.needs);
        records.chain(objects).fold(Needs::LEAST, Needs::and).write
    }
}

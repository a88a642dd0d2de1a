//! A change while statements are applied to it, and the rows that it writes.

use crate::catalog::Phase;
use crate::catalog::{Catalog, Definition, Object, Objects, Record};
use crate::change::Statement;
use crate::convert::{FromLive, Release, ToLive};
use crate::formula::{Formulas, live_formulas};
use crate::{Result, SqlError};
use proto::keys::Write;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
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
    /// The id to assign to the next new table, index, constraint or object.
    pub next_id: u32,
    /// The timestamp at which the database goes out of use, if the change drops the whole database.
    pub dropped: Option<Timestamp>,
    /// Rows outside the catalog that are written in the same transaction.
    pub notes: Vec<Write>,
}

impl ToLive for Changes {
    type Live = live::change::Changes;
    fn to_live(&self) -> Self::Live {
        live::change::Changes {
            records: self.records.to_live(),
            objects: self.objects.to_live(),
            continued: self.continued.clone(),
            time_zone: self.time_zone.clone(),
            leader_zone: None,
            dialect: live::catalog::Dialect::GoogleSql,
            next_id: self.next_id,
            dropped: self.dropped,
            notes: self.notes.clone(),
        }
    }
}

impl FromLive<live::change::Changes> for Changes {
    fn from_live(live: live::change::Changes) -> Changes {
        let live::change::Changes {
            records,
            objects,
            continued,
            time_zone,
            leader_zone: _,
            dialect: _,
            next_id,
            dropped,
            notes,
        } = live;
        let (records, objects) = (records.release(), objects.release());
        Changes { records, objects, continued, time_zone, next_id, dropped, notes }
    }
}

impl Changes {
    /// Returns the change that drops a database. It leaves the table records unchanged, because a
    /// dropped database's records are ignored.
    pub fn drop(next_id: u32, from: Timestamp) -> Changes {
        live::change::Changes::drop(next_id, from).release()
    }

    /// The level that the universe must have before these records are written (E2).
    pub fn level(&self) -> u32 {
        self.to_live().level()
    }
}

/// The newest definitions, and the changes that a list of statements has made to them.
#[derive(Clone)]
pub struct Draft<'c> {
    pub(crate) live: live::change::Draft<'c>,
    /// The definitions that were asked for since the last change.
    views: OnceLock<BTreeMap<u32, OnceLock<Definition>>>,
}

impl<'c> FromLive<live::change::Draft<'c>> for Draft<'c> {
    fn from_live(live: live::change::Draft<'c>) -> Self {
        Draft { live, views: OnceLock::new() }
    }
}

impl Draft<'_> {
    /// Creates a draft for checking statements before they run. It is never written.
    pub fn plan(catalog: Arc<Catalog>) -> Draft<'static> {
        live::change::Draft::plan(catalog.live().clone()).release()
    }
}

impl<'c> Draft<'c> {
    /// Creates a draft that has no changes yet.
    pub fn new(catalog: &'c Catalog, next_id: u32) -> Draft<'c> {
        live::change::Draft::new(catalog.live(), next_id).release()
    }

    /// The ids of the changed tables.
    pub fn touched(&self) -> Vec<u32> {
        self.live.touched()
    }

    /// Whether the draft contains no changes.
    pub fn is_empty(&self) -> bool {
        self.live.is_empty()
    }

    /// The ids of the changed views, sequences, named schemas and roles.
    pub fn objects_changed(&self) -> impl Iterator<Item = u32> {
        self.live.objects_changed()
    }

    /// Whether the change can take effect as soon as it commits. This is possible if every
    /// transaction that relies on the old definitions can also commit under the new ones (see
    /// [`Catalog::extends`]), and if a client that misses a new name reads the catalog again. It
    /// does so for tables, views and sequences.
    pub fn counts_at_once(&self) -> bool {
        self.live.counts_at_once()
    }

    /// Returns the records for the change. The new definitions take effect at `from`, or as soon as
    /// they commit if `from` is [`Timestamp::MIN`].
    pub fn finish(self, from: Timestamp) -> Changes {
        self.live.finish(from).release()
    }

    /// Returns the current definitions of all tables.
    pub fn tables(&self) -> impl Iterator<Item = &Definition> {
        self.live.tables().filter_map(|table| self.by_id(table.id))
    }

    /// Looks up a table's current definition by id.
    pub fn by_id(&self, id: u32) -> Option<&Definition> {
        let places = || self.live.tables().map(|table| (table.id, OnceLock::new())).collect();
        let (place, live) = (self.views.get_or_init(places).get(&id)?, self.live.by_id(id)?);
        Some(place.get_or_init(|| live.clone().release()))
    }

    /// Applies a statement.
    pub fn apply(&mut self, statement: &Statement) -> Result<()> {
        Ok(self.changed().apply(&statement.change()?)?)
    }

    /// Applies a list of statements.
    pub fn apply_all(&mut self, statements: &[Statement]) -> Result<()> {
        Ok(self.changed().apply_all(&Statement::changes(statements)?)?)
    }

    /// Compiles the expressions in changed tables, and determines which values their new columns
    /// have in existing rows.
    pub fn check_formulas(&mut self, formulas: &dyn Formulas) -> Result<()> {
        Ok(live_formulas(formulas, |formulas| self.changed().check_formulas(formulas))?)
    }

    /// Replaces a table's definition.
    pub fn set(&mut self, table: Definition) {
        self.changed().set(table.to_live())
    }

    /// Adds a row outside the catalog, to be written in the same transaction as the change.
    pub fn note(&mut self, row: Write) {
        self.changed().note(row)
    }

    /// Adds the views, sequences, named schemas and roles from another database.
    pub fn copy_objects(&mut self, objects: &Objects) {
        self.changed().copy_objects(objects.live())
    }

    /// Sets the `default_time_zone` option. Passing `None` removes it.
    pub fn set_time_zone(&mut self, zone: Option<&str>) -> Result<(), SqlError> {
        Ok(self.changed().set_time_zone(zone)?)
    }

    /// Checks whether new constraints need indexes that existing tables lack. If so, discards all
    /// changes except the creation of these indexes, and returns `true`. The caller then applies
    /// the statements again once the indexes are filled.
    pub fn only_prerequisites(&mut self) -> bool {
        self.changed().only_prerequisites()
    }

    /// Finishes the check of a column's stored rows. If `satisfied` is true, the new rule stays.
    /// Otherwise the column reverts to its former rule and defaults. Returns `false` if the check
    /// has already finished.
    pub fn end_check(&mut self, table: u32, column: u32, satisfied: bool) -> bool {
        self.changed().end_check(table, column, satisfied)
    }

    /// Finishes checking the stored rows against a constraint. If `is_kept` is true, the constraint
    /// becomes `Public`. Otherwise it is dropped. Returns `false` if the check has already
    /// finished.
    pub fn end_validation(&mut self, table: u32, constraint: u32, is_kept: bool) -> bool {
        self.changed().end_validation(table, constraint, is_kept)
    }

    /// Makes a column visible after a job has computed its values, or drops the column if the job
    /// has failed. Returns `false` if the column is already visible or dropped.
    pub fn end_filling(&mut self, table: u32, column: u32, is_filled: bool) -> bool {
        self.changed().end_filling(table, column, is_filled)
    }

    /// Moves an index to its next phase. If `to` is `None`, removes the index from its table's
    /// definition, in which case the entries must already have been deleted. Returns `false` if the
    /// index has already left the phase `from`.
    pub fn advance_index(&mut self, id: u32, from: Phase, to: Option<Phase>) -> bool {
        self.changed().advance_index(id, from, to)
    }

    fn changed(&mut self) -> &mut live::change::Draft<'c> {
        self.views.take();
        &mut self.live
    }
}

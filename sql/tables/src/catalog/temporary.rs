//! The temporary tables of a connection, which it sees on top of each stored catalog (G51).

use super::counter::Counters;
use super::{Catalog, Definition, Object, Record, Table, names};
use crate::encoding::Prefix;
use crate::error::{Error, Result};
use parking_lot::Mutex;
use proto::KeyRange;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use truetime::Timestamp;

/// The ids of temporary tables, and of their parts.
pub const TEMPORARY_IDS: Range<u32> = 1 << 29..1 << 30;

/// The definitions of temporary tables and their sequences.
#[derive(Default)]
pub struct TemporaryTables {
    tables: Vec<Arc<Table>>,
    pub(crate) objects: BTreeMap<u32, Option<Object>>,
    pub(crate) counters: Counters,
    pub(crate) next_id: Option<u32>,
    /// The last stored catalog, and the same with these tables.
    last: Mutex<Option<[Arc<Catalog>; 2]>>,
}

impl Table {
    /// Whether only one connection has the table.
    pub fn is_temporary(&self) -> bool {
        TEMPORARY_IDS.contains(&self.id())
    }
}

impl TemporaryTables {
    /// The keys of all temporary tables of a database.
    pub fn keys(prefix: Prefix) -> KeyRange {
        let [start, end] =
            [TEMPORARY_IDS.start, TEMPORARY_IDS.end].map(|id| prefix.key(&id.to_be_bytes()));
        KeyRange { start, end }
    }

    /// Takes the tables from the draft of a transaction, without the `dropped` ones.
    pub(crate) fn of(draft: &Catalog, next_id: Option<u32>, dropped: &[u32]) -> TemporaryTables {
        let is_kept = |id: u32| TEMPORARY_IDS.contains(&id) && !dropped.contains(&id);
        let tables = draft.tables.by_id.range(TEMPORARY_IDS).filter(|(id, _)| is_kept(**id));
        let tables = Vec::from_iter(tables.map(|(_, table)| table.clone()));
        let objects = draft.objects.iter().filter(|object| {
            TEMPORARY_IDS.contains(&object.id) && object.owning_table().is_none_or(is_kept)
        });
        let objects = BTreeMap::from_iter(objects.map(|object| (object.id, Some(object.clone()))));
        let mut counters = draft.draft.as_deref().cloned().unwrap_or_default();
        counters.retain(|id, _| objects.contains_key(id));
        let next_id = next_id.filter(|_| !tables.is_empty());
        TemporaryTables { tables, objects, counters, next_id, last: Mutex::default() }
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.tables.is_empty()
    }

    /// The ids that the keys of the rows and of the index entries begin with.
    pub fn key_ids(&self) -> BTreeSet<u32> {
        let paths = self.tables.iter().flat_map(|table| {
            table.indexes().iter().map(|index| index.path()).chain([table.path()])
        });
        paths.map(|path| path.id()).collect()
    }

    /// Refuses tables that could not outlive the transaction with this draft.
    pub(crate) fn check(&self, draft: &Catalog) -> Result<()> {
        let refusal = |what: &str| Err(Error::unsupported(format!("{what} is not supported")));
        let is_own = |id: u32| self.tables.iter().any(|table| table.id() == id);
        let links = |table: &Table| {
            let Definition { parent, foreign_keys, .. } = table.definition();
            let parent = parent.map(|link| link.parent);
            Vec::from_iter(foreign_keys.iter().map(|key| key.table).chain(parent))
        };
        for table in draft.tables.by_id.values() {
            if is_own(table.id()) && !links(table).into_iter().all(is_own)
                || !table.is_temporary() && links(table).into_iter().any(is_own)
            {
                return refusal("a reference between a temporary table and a longer-lived one");
            }
        }
        for table in &self.tables {
            if table.definition().deletion.is_some() {
                return refusal("a row deletion policy in a temporary table");
            }
            if table.columns().iter().any(|column| column.commit_timestamp) {
                return refusal("a commit timestamp in a temporary table");
            }
        }
        for object in draft.objects.iter().filter(|of| !TEMPORARY_IDS.contains(&of.id)) {
            let granted = object.role().into_iter().flat_map(|role| &role.grants).map(|of| of.on);
            let watched = object.stream().into_iter().flat_map(|of| &of.tables).map(|of| of.0);
            let indexed = object.vector_index().map(|index| index.table);
            if draft
                .sources(object)
                .into_iter()
                .chain(granted)
                .chain(watched)
                .chain(indexed)
                .any(is_own)
            {
                return Err(Error::unsupported(format!(
                    "{} cannot use a temporary table",
                    object.described()
                )));
            }
        }
        Ok(())
    }

    /// The records of the tables. Their enums have the labels that `stored` has.
    pub(crate) fn records(&self, stored: &Catalog) -> BTreeMap<u32, Record> {
        let record = |table: &Arc<Table>| {
            let mut definition = Definition { old_keys: Vec::new(), ..table.definition().clone() };
            for column in &mut definition.columns {
                let present = || stored.objects.by_id(column.declared?.as_enum()?.id)?.declared();
                column.declared = present().or(column.declared);
            }
            (table.id(), Record::new(None, Timestamp::MIN, Some(definition)))
        };
        self.tables.iter().map(record).collect()
    }

    /// A stored catalog with these tables. They hide stored tables with their names.
    ///
    /// # Errors
    /// `Internal` if a definition is invalid.
    pub fn over(&self, stored: &Arc<Catalog>) -> Result<Arc<Catalog>> {
        let mut last = self.last.lock();
        match &*last {
            _ if self.is_empty() => return Ok(stored.clone()),
            Some([below, shown]) if Arc::ptr_eq(below, stored) => return Ok(shown.clone()),
            _ => {}
        }
        let (mut catalog, records) = (Catalog::clone(stored), self.records(stored));
        let place = (stored.prefix, stored.since, &stored.time_zone);
        for record in records.values() {
            Arc::make_mut(&mut catalog.tables)
                .add(record, place, &|id| records.get(&id)?.newest())?;
        }
        if !self.objects.is_empty() {
            catalog.objects = catalog.objects.with(self.objects.clone());
        }
        catalog.draft = Some(Arc::new(self.counters.clone()));
        Ok(last.insert([stored.clone(), Arc::new(catalog)])[1].clone())
    }
}

impl Catalog {
    /// The stored table that a temporary one with this name hides.
    pub fn hidden(&self, name: &str) -> Option<&Arc<Table>> {
        let hidden = Some(&self.tables.hidden).filter(|hidden| !hidden.is_empty())?;
        hidden.get(&*names::lower_case(name))
    }

    /// One of the stored tables that temporary ones hide.
    pub fn any_hidden(&self) -> Option<&Arc<Table>> {
        self.tables.hidden.values().next()
    }

    /// Frees the name of a stored table for a temporary one.
    pub(crate) fn hide(&mut self, name: &str) {
        Arc::make_mut(&mut self.tables).hide(&names::lower_case(name));
    }
}

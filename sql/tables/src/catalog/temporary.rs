//! The temporary tables of a connection, which it sees on top of each stored catalog (G51).
//!
//! They have their own schema and their own ids, so nothing stored can have the same name or keys.

use super::counter::Counters;
use super::meanings::EnumVersion;
use super::{Catalog, Definition, Object, Path, Record, SameName, Table};
use crate::encoding::Prefix;
use crate::error::{Error, Result, SqlState};
use crate::postgres::Declared;
use crate::value::Enum;
use parking_lot::Mutex;
use proto::KeyRange;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use truetime::Timestamp;

/// The ids of temporary tables, and of their parts.
pub const TEMPORARY_IDS: Range<u32> = 1 << 29..1 << 30;

/// The schema of temporary tables, views and sequences.
pub const TEMPORARY: &str = "pg_temp";

/// What a commit does to a temporary table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnCommit {
    /// It keeps the table and its rows.
    #[default]
    PreserveRows,
    /// It empties the table.
    DeleteRows,
    /// It drops the table.
    Drop,
}

/// The definitions of temporary tables, views and sequences.
#[derive(Default)]
pub struct TemporaryTables {
    tables: Vec<Arc<Table>>,
    pub(crate) objects: BTreeMap<u32, Option<Object>>,
    pub(crate) counters: Counters,
    /// The tables that have an `ON COMMIT` clause, by their ids.
    pub(crate) on_commit: BTreeMap<u32, OnCommit>,
    pub(crate) next_id: Option<u32>,
    /// For each enum of the columns, the latest version that keeps its labels. An enum that was
    /// outdated in the draft has no entry.
    enums: Mutex<BTreeMap<&'static Enum, EnumVersion>>,
    /// The last stored catalog, and the same with these tables.
    last: Mutex<Option<[Arc<Catalog>; 2]>>,
}

impl Table {
    /// Whether only one connection has the table.
    pub fn is_temporary(&self) -> bool {
        TEMPORARY_IDS.contains(&self.id())
    }

    /// The ids of its parent, and of the tables that its foreign keys refer to.
    pub(crate) fn links(&self) -> impl Iterator<Item = u32> {
        let Definition { parent, foreign_keys, .. } = self.definition();
        foreign_keys.iter().map(|key| key.table).chain(parent.map(|link| link.parent))
    }
}

impl TemporaryTables {
    /// The keys of all temporary tables of a database.
    pub fn keys(prefix: Prefix) -> KeyRange {
        let [start, end] =
            [TEMPORARY_IDS.start, TEMPORARY_IDS.end].map(|id| prefix.key(&id.to_be_bytes()));
        KeyRange { start, end }
    }

    /// Takes the tables from the draft of a transaction.
    pub(crate) fn of(
        draft: &Catalog,
        next_id: Option<u32>,
        mut on_commit: BTreeMap<u32, OnCommit>,
    ) -> TemporaryTables {
        let tables = draft.tables.by_id.range(TEMPORARY_IDS).map(|(_, table)| table.clone());
        let tables = Vec::from_iter(tables);
        let objects = draft.objects.iter().filter(|object| TEMPORARY_IDS.contains(&object.id));
        let objects = BTreeMap::from_iter(objects.map(|object| (object.id, Some(object.clone()))));
        let mut counters = draft.draft.as_deref().cloned().unwrap_or_default();
        counters.retain(|id, _| objects.contains_key(id));
        on_commit.retain(|id, _| draft.by_id(*id).is_some());
        let next_id = next_id.filter(|_| !tables.is_empty() || !objects.is_empty());
        let columns = tables.iter().flat_map(|table| table.columns());
        let enums = columns.filter_map(|column| {
            let used = column.declared?.as_enum()?;
            let version = draft.enum_version(used.id)?;
            (version.declared.as_enum()?.labels == used.labels).then_some((used, version))
        });
        let (enums, last) = (Mutex::new(enums.collect()), Mutex::default());
        TemporaryTables { tables, objects, counters, on_commit, next_id, enums, last }
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.tables.is_empty() && self.objects.is_empty()
    }

    /// The keys of the rows and of the index entries of the tables with this clause.
    pub fn keys_with(&self, clause: OnCommit) -> Vec<KeyRange> {
        let has_clause = |table: &&Arc<Table>| {
            self.on_commit.get(&table.id()).copied().unwrap_or_default() == clause
        };
        let paths = self.tables.iter().filter(has_clause).flat_map(|table| {
            table.indexes().iter().map(|index| index.path()).chain([table.path()])
        });
        paths.map(Path::range).collect()
    }

    /// The names of the tables, indexes, views and sequences, without their schema.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let of_tables = self.tables.iter().flat_map(|table| {
            table.indexes().iter().map(|index| index.name()).chain([table.name()])
        });
        let of_objects = self.objects.values().flatten().map(|object| &object.name[..]);
        of_tables.chain(of_objects).filter_map(|name| name.rsplit('.').next())
    }

    /// The records of the tables. Their enums have the labels that `stored` has added.
    pub(crate) fn records(&self, stored: &Catalog) -> BTreeMap<u32, Record> {
        let record = |table: &Arc<Table>| {
            let mut definition = Definition { old_keys: Vec::new(), ..table.definition().clone() };
            for column in &mut definition.columns {
                column.declared = column.declared.map(|declared| self.followed(declared, stored));
            }
            (table.id(), Record::new(None, Timestamp::MIN, Some(definition)))
        };
        self.tables.iter().map(record).collect()
    }

    /// The form that an enum has in a stored catalog, unless a label that rows may have is renamed there.
    fn followed(&self, declared: Declared, stored: &Catalog) -> Declared {
        let mut seen = self.enums.lock();
        let Some(used) = declared.as_enum() else { return declared };
        let Some(latest) = seen.get_mut(used) else { return declared };
        match stored.enum_version(used.id) {
            Some(now) if latest.is_kept_in(now) => *latest = now,
            Some(past) if past.is_kept_in(*latest) => return past.declared,
            _ => {}
        }
        latest.declared
    }

    /// A stored catalog with these tables.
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
    /// Whether a full name lies in the temporary schema. In GoogleSQL, a stored schema may have that
    /// schema's name. The database then has no temporary tables.
    pub fn is_temporary_name(&self, name: &str) -> bool {
        name.split_once('.').is_some_and(|(schema, _)| schema.is_same_name(TEMPORARY))
            && !self.objects.find(TEMPORARY).is_some_and(Object::is_schema)
    }

    /// Whether the catalog has a temporary table, view or sequence.
    pub fn has_temporary(&self) -> bool {
        self.is_draft()
            && (self.tables.by_id.range(TEMPORARY_IDS).next().is_some()
                || self.objects.iter().any(|object| TEMPORARY_IDS.contains(&object.id)))
    }

    /// Refuses a table or an object with one of these ids, if it is tied to something with another
    /// lifetime, or needs a server although it is temporary.
    pub(crate) fn check_lifetimes(&self, ids: &BTreeSet<u32>) -> Result<()> {
        for id in ids {
            if let Some(table) = self.by_id(*id) {
                self.check_table_lifetime(table)?;
            }
            if let Some(object) = self.objects.by_id(*id) {
                self.check_object_lifetime(object)?;
            }
        }
        Ok(())
    }

    fn check_table_lifetime(&self, table: &Table) -> Result<()> {
        let definition = table.definition();
        if table.is_temporary() != self.is_temporary_name(table.name()) {
            return Err(in_wrong_schema(table.name()));
        }
        if table.links().any(|id| TEMPORARY_IDS.contains(&id) != table.is_temporary()) {
            return Err(mixed_reference());
        }
        let refusal = |what: &str| Err(Error::unsupported(format!("{what} is not supported")));
        let mut sequences = table.columns().iter().filter_map(|column| column.sequence);
        if !table.is_temporary() {
            if sequences.any(|id| TEMPORARY_IDS.contains(&id)) {
                return refusal("a temporary sequence in a stored table");
            }
        } else if definition.deletion.is_some() {
            return refusal("a row deletion policy in a temporary table");
        } else if table.columns().iter().any(|column| column.commit_timestamp) {
            return refusal("a commit timestamp in a temporary table");
        } else if definition.materialized.is_some() {
            return refusal("a temporary materialized view");
        }
        Ok(())
    }

    fn check_object_lifetime(&self, object: &Object) -> Result<()> {
        let is_temporary = TEMPORARY_IDS.contains(&object.id);
        if !object.is_unnamed() && is_temporary != self.is_temporary_name(&object.name) {
            return Err(in_wrong_schema(&object.name));
        }
        if is_temporary {
            if object.view().is_some() || object.sequence().is_some() {
                return Ok(());
            }
            return Err(Error::unsupported(format!("{} cannot be temporary", object.described())));
        }
        let granted = object.role().into_iter().flat_map(|role| &role.grants).map(|grant| grant.on);
        let watched = object.stream().into_iter().flat_map(|stream| &stream.tables);
        let indexed = object.vector_index().map(|index| index.table);
        let read = object.view().into_iter().flat_map(|view| view.uses.iter().copied());
        let mut used = granted.chain(watched.map(|(table, _)| *table)).chain(indexed).chain(read);
        if used.any(|id| TEMPORARY_IDS.contains(&id))
            || self.sources(object).range(TEMPORARY_IDS).next().is_some()
        {
            let message = format!("{} cannot use a temporary table", object.described());
            return Err(Error::unsupported(message));
        }
        Ok(())
    }
}

fn in_wrong_schema(name: &str) -> Error {
    Error::unsupported(format!(
        "`{name}` is not supported: only temporary tables, views and sequences lie in `{TEMPORARY}`, \
         and none can enter or leave it"
    ))
}

/// The error for a foreign key or a parent with another lifetime than its table.
pub(crate) fn mixed_reference() -> Error {
    let message = "a reference between a temporary table and a longer-lived one is not supported";
    Error::unsupported(message).with_state(SqlState::InvalidTableDefinition)
}

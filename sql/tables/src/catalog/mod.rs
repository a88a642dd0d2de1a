//! The catalog: the tables of a database at a timestamp.
//!
//! A [`Record`] is a row of the catalog: one or two [`Definition`]s of a table, and the timestamp
//! at which the second replaces the first. A [`Table`] consists of a definition and data derived
//! from it and its ancestors. Names are case-insensitive, and print as declared. Ids are never
//! reused. [`store`] reads and writes the rows of the catalog, [`timeline`] puts the catalogs
//! before and after an announced change in chronological order, and [`transfer`] copies a catalog
//! to another universe. [`stored`] converts the rows of every release.

mod advance;
mod bundle;
pub(crate) mod changes;
pub mod claims;
pub mod clauses;
pub(crate) mod counter;
mod definition;
pub(crate) mod descriptors;
mod dialect;
pub(crate) mod dump;
pub(crate) mod former;
pub mod formula;
pub(crate) mod graph;
mod index;
pub(crate) mod indexes;
mod meanings;
mod names;
pub mod object;
pub(crate) mod options;
mod path;
pub(crate) mod postgres;
mod print;
pub(crate) mod proven;
pub mod record;
pub(crate) mod role;
pub(crate) mod rules;
pub(crate) mod spelling;
mod statements;
pub mod store;
pub mod stored;
pub(crate) mod stream;
mod switch;
mod table;
mod tables;
mod temporary;
pub mod timeline;
pub mod transfer;
pub(crate) mod uses;
pub(crate) mod vectors;
pub(crate) mod work;

pub use bundle::{Bundle, ProtoKind};
pub use definition::{
    Check, Column, Defaults, Definition, Deletion, ForeignKey, Formula, Index, Interleave,
    KeyColumn, Numbering, OnDelete, ParentRule, Phase, Rule, Search, Unknown, ZoneSource,
};
pub use dialect::Dialect;
pub use dump::Broken;
pub use dump::Dump;
pub use graph::ElementTable;
pub use graph::End;
pub use graph::Graph;
pub use graph::Label;
pub use graph::Property;
pub use index::TableIndex;
pub use indexes::options_text;
pub use meanings::Meanings;
pub(crate) use names::SameName;
pub use names::quoted_name;
pub use object::{
    ElementKind, Function, Namespace, Object, ObjectKind, Objects, Parameter, Sequence,
    VectorIndex, View,
};
pub use options::DEFAULT_LEADER;
pub use options::DEFAULT_SEQUENCE_KIND;
pub use options::Options;
pub use path::{Path, has_tail};
pub use record::Record;
pub use role::ALL_READER;
pub use role::ROLE_SEPARATOR;
pub use role::{
    Access, Grant, INFO_READER, PUBLIC, Privilege, Rights, Role, SYS_READER, SYSTEM_ROLES,
    is_system,
};
pub use rules::NEXT_NUMBER;
pub use rules::Rules;
pub use spelling::SEQUENCE_CLAUSES;
pub use spelling::SEQUENCE_START;
pub use spelling::Spellings;
pub use spelling::loose;
pub use statements::{Statements, action};
pub use stored::meaning::PLAIN_TYPES;
pub use stored::meaning::is_unit_of_time;
pub use stream::Capture;
pub use stream::SWITCHES as STREAM_SWITCHES;
pub use stream::Stream;
pub use stream::function_of_stream;
pub use stream::stream_of_function;
pub use switch::Switch;
pub(crate) use table::unknown_column;
pub use table::{KeyPart, Table};
pub(crate) use temporary::mixed_reference;
pub use temporary::{OnCommit, TEMPORARY, TEMPORARY_IDS, TemporaryTables};
pub use uses::{Behaviour, Uses};
pub use vectors::METRICS;
pub use vectors::Method;
pub use vectors::Vectors;

use crate::encoding::Prefix;
use crate::error::{Error, Result, nearest};
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::Tables;
use truetime::Timestamp;

/// A database's tables at a given timestamp. Clones share the tables.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    /// The database's key prefix.
    pub prefix: Prefix,
    /// The first timestamp at which these tables are in use. It is unique among a database's
    /// catalogs.
    pub since: Timestamp,
    /// Views, sequences, named schemas, roles and the proto bundle.
    pub objects: Objects,
    /// The `default_time_zone` option. If `None`, the option is not set and the database uses UTC.
    ///
    /// The option can change only while there are no tables, so a client with an older catalog
    /// cannot write values that were computed in another time zone.
    pub time_zone: Option<Arc<str>>,
    /// The dialect.
    pub dialect: Dialect,
    /// The privileges of the session's role. If `None`, the session has no role and is
    /// unrestricted.
    pub rights: Option<Arc<Rights>>,
    tables: Arc<Tables>,
    /// Whether the database has been dropped, in which case it has no tables.
    pub is_dropped: bool,
    /// Set if only one transaction (G29) or connection (G51) sees the catalog.
    /// `since` then does not identify it.
    pub(crate) draft: Option<Arc<counter::Counters>>,
    /// Whether each of [`Switch::ALL`] is on.
    switches: [bool; Switch::ALL.len()],
}

impl Catalog {
    /// Creates the catalog of a database at a timestamp.
    ///
    /// # Errors
    /// `Internal` if a parent table or a column is missing, which means that the catalog is
    /// damaged.
    pub fn new(prefix: Prefix, since: Timestamp, records: &[Record]) -> Result<Catalog> {
        Catalog::in_zone(prefix, since, records, None)
    }

    /// Like [`new`](Self::new), for a database with the given default time zone.
    ///
    /// # Errors
    /// The same as for [`new`](Self::new).
    pub fn in_zone(
        prefix: Prefix,
        since: Timestamp,
        records: &[Record],
        time_zone: Option<Arc<str>>,
    ) -> Result<Catalog> {
        let newest = records.iter().filter_map(|record| {
            let definition = record.at(since).or(record.newest())?;
            Some((definition.id, definition))
        });
        let newest: BTreeMap<u32, &Definition> = newest.collect();
        let mut tables = Tables::default();
        for record in records {
            tables.add(record, (prefix, since, &time_zone), &|id| newest.get(&id).copied())?;
        }
        let tables = Arc::new(tables);
        Ok(Catalog { prefix, since, time_zone, tables, ..Catalog::default() })
    }

    /// The catalog of a database without tables.
    pub fn empty(dialect: Dialect) -> Catalog {
        Catalog { dialect, ..Catalog::default() }
    }

    /// A catalog without tables and objects, with the prefix, dialect and switches of this one.
    pub(crate) fn emptied(&self) -> Catalog {
        Catalog { prefix: self.prefix, switches: self.switches, ..Catalog::empty(self.dialect) }
    }

    /// Whether the catalog has changes that are not stored.
    pub fn is_draft(&self) -> bool {
        self.draft.is_some()
    }

    /// Whether the option `strict` is set. Statements must then be valid in Cloud Spanner.
    pub fn is_strict(&self) -> bool {
        self.has(Switch::Strict)
    }

    /// Whether an option is on.
    pub fn has(&self, switch: Switch) -> bool {
        self.switches[switch as usize]
    }

    /// The options that are on.
    pub fn switches(&self) -> impl Iterator<Item = Switch> {
        Switch::ALL.into_iter().filter(|switch| self.has(*switch))
    }

    /// Returns the same catalog with another value of the option `strict`.
    #[must_use]
    pub fn with_strict(mut self, is_strict: bool) -> Catalog {
        self.switches[Switch::Strict as usize] = is_strict;
        self
    }

    /// Whether a transaction that relies on an earlier catalog can commit under this catalog. There
    /// are three conditions. Each table in the earlier catalog must still require the same writes. No
    /// new table may be interleaved in such a table, or have a foreign key to it. The objects and
    /// the time zone must keep their meaning.
    pub fn extends(&self, earlier: &Catalog) -> bool {
        let kept = |old: &Arc<Table>| self.keeps_definition(old);
        let is_known = |id: u32| earlier.tables.by_id.contains_key(&id);
        let fits = |(id, table): (&u32, &Arc<Table>)| {
            is_known(*id) || !table.definition().related().any(is_known)
        };
        self.is_dropped == earlier.is_dropped
            && self.time_zone == earlier.time_zone
            && self.objects.extend(&earlier.objects)
            && earlier.tables.by_id.values().all(kept)
            && self.tables.by_id.iter().all(fits)
    }

    /// Whether a table of an earlier catalog is still read and written in the same way.
    pub(crate) fn keeps_definition(&self, old: &Arc<Table>) -> bool {
        self.by_id(old.id()).is_some_and(|new| {
            Arc::ptr_eq(old, new)
                || old.definition() == new.definition()
                || old.definition().for_writers() == new.definition().for_writers()
        })
    }

    /// Whether writes of a table that were right in an earlier catalog are right in this one (G31).
    pub(crate) fn keeps(&self, earlier: &Catalog, old: &Arc<Table>) -> bool {
        self.keeps_definition(old)
            && self.by_id(old.id()).is_some_and(|new| self.ties(new) == earlier.ties(old))
    }

    /// All that the writer of a table uses of other tables: their rules about its rows, and the key
    /// ids under which it locks the rows that it refers to.
    fn ties(&self, table: &Table) -> impl PartialEq + use<> {
        let keys =
            self.referring(table.id()).iter().flat_map(|from| &from.definition().foreign_keys);
        let keys = keys.filter(|key| key.table == table.id()).map(|key| (key.id, key.cascades()));
        let children = self.children(table.id()).map(|child| child.id());
        let referenced = table.definition().related().filter_map(|id| self.by_id(id));
        let paths = referenced.flat_map(|to| {
            let keys = table.definition().foreign_keys.iter().filter(|key| key.table == to.id());
            let used = keys.filter_map(|key| to.referenced_path(&key.referenced));
            used.chain([to.path()]).map(Path::id)
        });
        (BTreeMap::from_iter(keys), BTreeSet::from_iter(children.chain(paths)))
    }

    /// Returns the tables in use, ordered by name.
    pub fn tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.tables.by_name.values()
    }

    /// Returns the tables in use that need a job, ordered by name.
    pub(crate) fn with_jobs(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.tables.with_jobs.values()
    }

    /// Returns a catalog that lists only some tables, and finds the others only by id.
    pub fn listing(&self, is_listed: impl Fn(&Table) -> bool) -> Catalog {
        let mut tables = Tables::clone(&self.tables);
        tables.by_name.retain(|_, table| is_listed(table));
        Catalog { tables: Arc::new(tables), ..self.clone() }
    }

    /// Returns the dropped tables that still have rows to delete, children before parents.
    pub fn dropping(&self) -> Vec<Arc<Table>> {
        let mut tables = Vec::from_iter(self.tables.dropping.values().cloned());
        tables.sort_by_key(|table| std::cmp::Reverse(table.depth));
        tables
    }

    /// Returns a table by name, if it exists.
    pub fn find(&self, name: &str) -> Option<&Arc<Table>> {
        self.tables.by_name.get(name).or_else(|| {
            let name = names::lower_case(name);
            self.tables.by_name.get(&*name).or_else(|| self.tables.synonyms.get(&*name))
        })
    }

    /// Returns a table by name.
    ///
    /// # Errors
    /// `UnknownTable`, with the closest matching name as a hint.
    pub fn table(&self, name: &str) -> Result<&Arc<Table>> {
        self.find(name).ok_or_else(|| unknown_table(name, self.tables().map(|table| table.name())))
    }

    /// Returns the table that owns the index `name`, if that index exists.
    pub fn table_of_index(&self, name: &str) -> Option<&Arc<Table>> {
        self.tables.indexes.get(&*names::lower_case(name))
    }

    /// Returns a table by id.
    pub fn by_id(&self, id: u32) -> Option<&Arc<Table>> {
        self.tables.by_id.get(&id)
    }

    /// Returns the parent of a table.
    pub fn parent(&self, table: &Table) -> Option<&Arc<Table>> {
        self.tables.by_id.get(&table.interleave()?.parent)
    }

    /// Returns the tables that have enforced foreign keys referring to `table`.
    pub fn referring(&self, table: u32) -> &[Arc<Table>] {
        self.tables.referring.get(&table).map_or(&[], Vec::as_slice)
    }

    /// Returns the direct children of a table.
    pub fn children(&self, table: u32) -> impl Iterator<Item = &Arc<Table>> {
        self.tables.children.get(&table).into_iter().flatten()
    }

    /// Returns all descendants of a table.
    pub fn descendants(&self, table: u32) -> Vec<Arc<Table>> {
        let mut found: Vec<Arc<Table>> = self.children(table).cloned().collect();
        let mut next = 0;
        while let Some(child) = found.get(next).cloned() {
            found.extend(self.children(child.id()).cloned());
            next += 1;
        }
        found
    }
}

/// The error for a table that does not exist.
pub(crate) fn unknown_table<'n>(name: &str, names: impl Iterator<Item = &'n str>) -> Error {
    let error = Error::unknown_table(name);
    let mut names = names.peekable();
    let is_empty = names.peek().is_none();
    match nearest(name, names) {
        Some(meant) => error.with_hint(format!("did you mean `{meant}`?")),
        None if is_empty => error.with_hint("the database has no tables"),
        None => error.with_hint("SHOW TABLES lists the tables"),
    }
}

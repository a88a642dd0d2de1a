//! The tables of a database at a timestamp.

use crate::catalog::{Access, Objects, Record, Rights, Table};
use crate::convert::{FromLive, Release, ToLive};
use crate::{Prefix, Result, SqlError};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, OnceLock};
use truetime::Timestamp;

/// A database's tables at a given timestamp. Clones share the tables.
#[derive(Clone, Default)]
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
    /// The privileges of the session's role. If `None`, the session has no role and is
    /// unrestricted.
    pub rights: Option<Arc<Rights>>,
    /// Whether the database has been dropped, in which case it has no tables.
    pub is_dropped: bool,
    version: Version,
    tables: Arc<OnceLock<Tables>>,
}

/// The live catalog. If a program changes a public field, a later version has that change.
#[derive(Clone, Default)]
struct Version {
    live: Arc<live::catalog::Catalog>,
    later: OnceLock<Box<Version>>,
}

struct Tables {
    by_id: BTreeMap<u32, Arc<Table>>,
    referring: BTreeMap<u32, Vec<Arc<Table>>>,
}

impl FromLive<Arc<live::catalog::Catalog>> for Catalog {
    fn from_live(live: Arc<live::catalog::Catalog>) -> Catalog {
        Catalog {
            prefix: live.prefix,
            since: live.since,
            objects: live.objects.clone().release(),
            time_zone: live.time_zone.clone(),
            rights: live.rights.clone().release(),
            is_dropped: live.is_dropped,
            version: Version { live, later: OnceLock::new() },
            tables: Arc::default(),
        }
    }
}

impl fmt::Debug for Catalog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.live().fmt(f)
    }
}

impl Catalog {
    /// Creates the catalog of a database at a timestamp.
    pub fn new(prefix: Prefix, since: Timestamp, records: &[Record]) -> Result<Catalog, SqlError> {
        Catalog::in_zone(prefix, since, records, None)
    }

    /// Like [`new`](Self::new), for a database with the given default time zone.
    pub fn in_zone(
        prefix: Prefix,
        since: Timestamp,
        records: &[Record],
        time_zone: Option<Arc<str>>,
    ) -> Result<Catalog, SqlError> {
        live::catalog::Catalog::in_zone(prefix, since, &records.to_live(), time_zone)
            .map(Arc::new)
            .release()
    }

    /// Returns a copy of this catalog that limits a session to the given `rights`.
    #[must_use]
    pub fn with_rights(&self, rights: Arc<Rights>) -> Arc<Catalog> {
        Arc::new(Catalog { rights: Some(rights), ..self.clone() })
    }

    /// Checks that the session may perform `access` on a table.
    pub fn check(&self, table: &Table, access: Access<'_>) -> Result<()> {
        Ok(self.live().check(table.live(), access)?)
    }

    /// Whether the option `strict` is set. Statements must then be valid in Cloud Spanner.
    pub fn is_strict(&self) -> bool {
        self.live().is_strict()
    }

    /// Whether a transaction that relies on an earlier catalog can commit under this catalog. There
    /// are three conditions. Each table in the earlier catalog must still require the same writes. No
    /// new table may be interleaved in such a table, or have a foreign key to it. The objects and
    /// the time zone must keep their meaning.
    pub fn extends(&self, earlier: &Catalog) -> bool {
        self.live().extends(earlier.live())
    }

    /// Returns the tables in use, ordered by name.
    pub fn tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.live().tables().map(|table| self.view(table))
    }

    /// Returns the dropped tables that still have rows to delete, children before parents.
    pub fn dropping(&self) -> Vec<Arc<Table>> {
        self.live().dropping().release()
    }

    /// Returns a table by name, if it exists.
    pub fn find(&self, name: &str) -> Option<&Arc<Table>> {
        Some(self.view(self.live().find(name)?))
    }

    /// Returns a table by name.
    pub fn table(&self, name: &str) -> Result<&Arc<Table>> {
        Ok(self.view(self.live().table(name)?))
    }

    /// Returns the table that owns the index `name`, if that index exists.
    pub fn table_of_index(&self, name: &str) -> Option<&Arc<Table>> {
        Some(self.view(self.live().table_of_index(name)?))
    }

    /// Returns a table by id.
    pub fn by_id(&self, id: u32) -> Option<&Arc<Table>> {
        self.all().by_id.get(&id)
    }

    /// Returns the parent of a table.
    pub fn parent(&self, table: &Table) -> Option<&Arc<Table>> {
        self.by_id(table.interleave()?.parent)
    }

    /// Returns the tables that have enforced foreign keys referring to `table`.
    pub fn referring(&self, table: u32) -> &[Arc<Table>] {
        self.all().referring.get(&table).map_or(&[], Vec::as_slice)
    }

    /// Returns the direct children of a table.
    pub fn children(&self, table: u32) -> impl Iterator<Item = &Arc<Table>> {
        self.live().children(table).map(|child| self.view(child))
    }

    /// Returns all descendants of a table.
    pub fn descendants(&self, table: u32) -> Vec<Arc<Table>> {
        self.live().descendants(table).iter().map(|table| self.view(table).clone()).collect()
    }

    /// The live catalog with the values of the public fields.
    #[doc(hidden)]
    pub fn live(&self) -> &Arc<live::catalog::Catalog> {
        let mut version = &self.version;
        while !self.is(&version.live) {
            version = version.later.get_or_init(|| Box::new(self.changed()));
        }
        &version.live
    }

    fn is(&self, live: &live::catalog::Catalog) -> bool {
        let rights = self.rights.as_ref().map(|rights| Arc::as_ptr(rights.live()));
        (self.prefix, self.since, self.is_dropped) == (live.prefix, live.since, live.is_dropped)
            && self.time_zone == live.time_zone
            && rights == live.rights.as_ref().map(Arc::as_ptr)
            && *self.objects.live() == live.objects
    }

    fn changed(&self) -> Version {
        let mut live = live::catalog::Catalog::clone(&self.version.live);
        (live.prefix, live.since, live.is_dropped) = (self.prefix, self.since, self.is_dropped);
        live.time_zone = self.time_zone.clone();
        live.rights = self.rights.as_ref().map(|rights| rights.live().clone());
        live.objects = self.objects.live().clone();
        Version { live: Arc::new(live), later: OnceLock::new() }
    }

    fn all(&self) -> &Tables {
        self.tables.get_or_init(|| {
            let live = &self.version.live;
            let by_id: BTreeMap<u32, Arc<Table>> =
                live.tables().map(|table| (table.id(), table.clone().release())).collect();
            let referring = |id| live.referring(id).iter().map(|table| by_id[&table.id()].clone());
            let referring = by_id.keys().map(|id| (*id, referring(*id).collect())).collect();
            Tables { by_id, referring }
        })
    }

    fn view(&self, table: &live::catalog::Table) -> &Arc<Table> {
        &self.all().by_id[&table.id()]
    }
}

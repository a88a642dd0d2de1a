//! The schema of a dump, as statements in an order that loads.
//!
//! The default time zone, schemas, sequences, roles and tables come before the rows. The indexes
//! follow the rows, because it is faster to build an index from all rows than to update it for each
//! row. Foreign keys, views and privileges come last, because they can refer to anything. Row
//! deletion policies follow the foreign keys, so that a policy cannot delete a row that other rows
//! refer to.

use super::stored::meaning::Conversion;
use super::{Catalog, Dialect, Object, Statements, Table};
use crate::catalog::formula::Formulas;
use crate::error::{Error, ErrorKind, Result};
use std::collections::{BTreeMap, BTreeSet};
use std::iter;
use std::sync::Arc;

/// A catalog whose statements load, also with its rows.
pub struct Dump {
    /// The [proven](Catalog::proven) catalog. Its views and functions know what they use.
    pub catalog: Catalog,
    /// The next counter value of each sequence, by its id.
    pub counters: BTreeMap<u32, u64>,
    /// The ids of the views and functions that do not bind, each with its error.
    unbound: BTreeMap<u32, Error>,
}

/// A view or a function that a change by an older program has broken.
pub struct Broken {
    /// What is wrong.
    pub problem: String,
    /// The statement that has created it.
    pub statement: String,
}

impl Dump {
    /// Prepares the dump of a catalog.
    ///
    /// # Errors
    /// `Internal` if the catalog is damaged.
    pub fn new(catalog: &Catalog, binder: &dyn Formulas) -> Result<Dump> {
        let proven = catalog.proven()?;
        let mut objects: Vec<Object> = proven.objects.iter().cloned().collect();
        let (mut forced, mut unbound) = (BTreeSet::new(), BTreeMap::new());
        for object in objects.iter_mut().filter(|object| object.has_text()) {
            match binder.resolve(&proven, object) {
                Ok(uses) => {
                    // An earlier release has left the names of tables to a search.
                    if let Some(query) = binder.restate(&proven, &proven, object).into_iter().next()
                    {
                        *object = object.with_query(query);
                    }
                    object.resolved = Some(uses.ids);
                    forced.extend(uses.indexes);
                }
                Err(error) => drop(unbound.insert(object.id, error)),
            }
        }
        let conversion =
            (proven.dialect == Dialect::GoogleSql).then_some(Conversion::Declarable(binder));
        if let Some(conversion) = conversion {
            objects.iter_mut().for_each(|object| conversion.object(object));
        }
        let mut texts =
            Vec::from_iter(objects.iter_mut().filter(|text| unbound.contains_key(&text.id)));
        find_calls(&mut texts, &proven, binder);
        // A foreign key would create its index under another name than the one that a hint has.
        let tables = proven.tables().map(|table| {
            let mut table = table.definition().clone();
            if let Some(conversion) = conversion {
                conversion.table(&mut table);
            }
            table
                .indexes
                .iter_mut()
                .for_each(|index| index.is_managed &= !forced.contains(&index.id));
            table
        });
        let catalog =
            Catalog { objects: objects.into_iter().collect(), ..proven.with_tables(tables)? };
        Ok(Dump { catalog, counters: BTreeMap::new(), unbound })
    }

    /// Removes the views and functions that no statement could create, and returns them.
    pub fn take_broken(&mut self) -> Vec<Broken> {
        let invalid = self.unbound.extract_if(.., |_, error| is_invalid(error));
        let mut errors: BTreeMap<u32, Error> = invalid.collect();
        // The binder may stop at an unsupported feature before it reaches an invalid view.
        let inherited = |id: &u32, errors: &BTreeMap<u32, Error>| {
            let sources = self.catalog.sources(self.catalog.objects.by_id(*id)?);
            let cause = sources.iter().find_map(|source| errors.get(source))?;
            Some((*id, Error::schema(cause.message().to_owned())))
        };
        while let Some((id, error)) = self.unbound.keys().find_map(|id| inherited(id, &errors)) {
            self.unbound.remove(&id);
            errors.insert(id, error);
        }
        let describe = |object: &Object| {
            let problem =
                format!("{} is invalid: {}", object.described(), errors.get(&object.id)?.message());
            Some(Broken { problem, statement: Statements::new(&self.catalog).object(object)? })
        };
        let broken = self.catalog.objects.iter().filter_map(describe).collect();
        let valid = self.catalog.objects.iter().filter(|object| !errors.contains_key(&object.id));
        self.catalog.objects = valid.cloned().collect();
        broken
    }

    /// Returns all tables, each ahead of those that are interleaved in it.
    pub fn tables(&self) -> Vec<Arc<Table>> {
        let roots = self.catalog.tables().filter(|table| table.interleave().is_none());
        let family =
            |root: &Arc<Table>| iter::once(root.clone()).chain(self.catalog.descendants(root.id()));
        roots.flat_map(family).collect()
    }

    /// Returns the statements of some tables that precede their rows, and those that follow.
    pub fn of_tables(&self, tables: &[Arc<Table>]) -> [Vec<String>; 2] {
        let (statements, [before, after]) = (self.statements(), self.without_objects(tables));
        let owned = || {
            self.catalog.objects.iter().filter(|object| {
                tables.iter().any(|table| Some(table.id()) == object.owning_table())
            })
        };
        let sequences = owned().filter_map(|sequence| statements.object(sequence));
        [sequences.chain(before).collect(), [after, statements.last_of_objects(owned())].concat()]
    }

    fn without_objects(&self, tables: &[Arc<Table>]) -> [Vec<String>; 2] {
        let statements = self.statements();
        let mut after = Vec::new();
        for table in tables {
            let indexes = table.declared_indexes().filter(|index| !index.definition().is_managed);
            after.extend(indexes.map(|index| statements.index(table, index)));
            after.extend(statements.restarts(table));
        }
        after.extend(tables.iter().flat_map(|table| statements.references(table)));
        after.extend(tables.iter().filter_map(|table| statements.add_deletion(table)));
        after.extend(tables.iter().flat_map(|table| Statements::last_of(table)));
        let mut before = Vec::from_iter(tables.iter().map(|table| statements.table_to_load(table)));
        before.extend(tables.iter().flat_map(|table| statements.nullable(table)));
        [before, after]
    }

    /// Like [`of_tables`](Self::of_tables), for the whole database.
    pub fn of_database(&self) -> [Vec<String>; 2] {
        let statements = self.statements();
        let readers = statements.readers();
        let [tables, mut after] = self.without_objects(&self.tables());
        let before = statements
            .time_zone()
            .into_iter()
            .chain(statements.locale())
            .chain(statements.before_tables())
            .chain(tables)
            .collect();

        let (unsupported, supported): (Vec<&Object>, _) =
            readers.into_iter().partition(|object| self.unbound.contains_key(&object.id));
        after.extend(supported.into_iter().filter_map(|object| statements.object(object)));
        if !unsupported.is_empty() {
            // Only a batch accepts these.
            after.push("START BATCH DDL".to_owned());
            after.extend(unsupported.into_iter().filter_map(|object| statements.object(object)));
            after.push("RUN BATCH".to_owned());
        }
        after.extend(statements.last_of_objects(self.catalog.objects.iter()));
        after.extend(statements.grants());
        after.extend(statements.settings());
        after.extend(statements.sequence_kind());
        // These options come last, because the objects above may be older than `strict`.
        let switches = self.catalog.switches().map(|switch| switch.name());
        after.extend(switches.map(|name| format!("ALTER DATABASE SET OPTIONS ({name} = true)")));
        [before, after]
    }

    fn statements(&self) -> Statements<'_> {
        let mut statements = Statements::new(&self.catalog);
        statements.counters.clone_from(&self.counters);
        statements
    }
}

/// Orders texts that cannot be bound. Each calls those functions without which it is invalid.
fn find_calls(texts: &mut [&mut Object], catalog: &Catalog, binder: &dyn Formulas) {
    let functions = texts.iter().filter(|text| text.function().is_some());
    for function in Vec::from_iter(functions.map(|function| function.id)) {
        let others = catalog.objects.iter().filter(|other| other.id != function);
        let without = Catalog { objects: others.cloned().collect(), ..catalog.clone() };
        for user in texts.iter_mut().filter(|user| user.id != function) {
            if binder.resolve(&without, user).is_err_and(|error| is_invalid(&error)) {
                let ids = catalog.sources(user).into_iter().chain([function]).collect();
                user.resolved = Some(ids);
            }
        }
    }
}

fn is_invalid(error: &Error) -> bool {
    error.kind() != ErrorKind::Unsupported
}

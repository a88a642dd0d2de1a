//! The privileges that a statement needs. All roles share one bound statement, so each run checks
//! them (B7).

use engine::tree::Col;
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::Result;
use tables::catalog::{Access, Catalog, Table, TableIndex};

/// The tables, columns and views that a session must be allowed to read.
#[derive(Clone, Debug, Default)]
pub struct Privileges {
    reads: Vec<Read>,
    /// The names of views and functions.
    views: Vec<String>,
    /// The key columns of the indexes that hints force.
    orders: Vec<(Arc<Table>, Vec<usize>)>,
    /// The tables whose rows `FOR UPDATE` or `FOR SHARE` locks, also through a view.
    locked: Vec<Arc<Table>>,
}

/// One use of a table.
#[derive(Clone, Debug)]
struct Read {
    table: Arc<Table>,
    /// The columns, each with its position in the table.
    columns: Vec<(Col, usize)>,
    /// Whether `SELECT` is required even if no column is read. False for the target of a change.
    is_query: bool,
}

impl Privileges {
    /// Checks the rights of the catalog's session.
    ///
    /// # Errors
    /// `PermissionDenied`.
    pub fn check(&self, catalog: &Catalog) -> Result<()> {
        let Some(rights) = &catalog.rights else { return Ok(()) };
        for view in self.views.iter().filter_map(|name| catalog.objects.find(name)) {
            if view.view().is_some() {
                rights.check_view(view)?;
            } else if view.graph().is_some() {
                rights.check_schema(&view.name)?;
            } else {
                rights.check_call(view)?;
            }
        }
        for Read { table, columns, .. } in
            self.reads.iter().filter(|read| read.is_query || !read.columns.is_empty())
        {
            let columns: Vec<usize> = columns.iter().map(|(_, position)| *position).collect();
            rights.check(table, Access::Select(&columns))?;
        }
        self.locked.iter().try_for_each(|table| rights.check(table, Access::Update(&[])))?;
        let mut orders = self.orders.iter();
        orders.try_for_each(|(table, columns)| rights.check(table, Access::Select(columns)))
    }

    /// Checks that the session may see counts of the rows that the statement reads in `tables`. A
    /// definer's view reads rows that it hides, and counts would tell which conditions they meet.
    ///
    /// # Errors
    /// `PermissionDenied`.
    pub fn check_counts(&self, catalog: &Catalog, tables: &[Arc<Table>]) -> Result<()> {
        let Some(rights) = &catalog.rights else { return Ok(()) };
        let is_definer =
            |name: &&String| catalog.objects.view(name).is_some_and(|view| view.is_definer);
        let Some(view) = self.views.iter().find(is_definer) else { return Ok(()) };
        let is_readable = |table: &Arc<Table>| {
            let columns: Vec<usize> = (0..table.columns().len()).collect();
            rights.check(table, Access::Select(&columns)).is_ok()
        };
        if tables.iter().all(is_readable) {
            return Ok(());
        }
        let needed = "SELECT on all tables that the statement reads, to get a profile";
        Err(rights.refuse("view", view, needed))
    }

    /// The columns that the statement reads: each table, with a position in it.
    pub fn columns(&self) -> impl Iterator<Item = (&Table, usize)> {
        let reads = self.reads.iter();
        reads.flat_map(|read| read.columns.iter().map(|(_, position)| (&*read.table, *position)))
    }

    /// The order of an index tells about its columns, even if the result has none of them.
    pub(super) fn add_index(&mut self, table: &Arc<Table>, name: &str) {
        let short = |index: &TableIndex| index.name().rsplit('.').next().map(str::to_lowercase);
        // A search reads the rows, and returns nothing from its index.
        let mut indexes = table.indexes().iter().filter(|index| !index.is_vector());
        let named = indexes.find(|index| short(index) == Some(name.to_lowercase()));
        self.orders.extend(named.map(|index| (table.clone(), index.indexed().to_vec())));
    }

    pub(super) fn add_table(
        &mut self,
        table: &Arc<Table>,
        columns: Vec<(Col, usize)>,
        is_query: bool,
    ) {
        self.reads.push(Read { table: table.clone(), columns, is_query });
    }

    /// A column needs a privilege only if the result depends on it. The others are never read.
    pub(super) fn keep(&mut self, needed: &BTreeSet<Col>) {
        for read in &mut self.reads {
            read.columns.retain(|(column, _)| needed.contains(column));
        }
    }

    pub(super) fn add_locked(&mut self, table: &Arc<Table>) {
        self.locked.push(table.clone());
    }

    pub(super) fn add_view(&mut self, name: &str) {
        self.views.push(name.to_owned());
    }
}

//! What a statement reads. One bound statement serves all roles, and each run checks this (B7).

use std::collections::BTreeSet;
use std::sync::Arc;
use tables::catalog::{Access, Catalog, Table};
use tables::internal::Result;

/// The tables, columns and views that a session must be allowed to read.
#[derive(Clone, Debug, Default)]
pub struct Privileges {
    reads: Vec<Read>,
    views: Vec<String>,
}

/// One use of a table.
#[derive(Clone, Debug)]
struct Read {
    table: Arc<Table>,
    /// The positions of the columns that the statement names.
    columns: BTreeSet<usize>,
    /// Whether the use needs a privilege even without a column. A change may write blindly.
    is_query: bool,
}

/// A column of a [`Read`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Origin {
    pub read: usize,
    pub position: usize,
}

impl Privileges {
    /// Checks the rights of the catalog's session.
    ///
    /// # Errors
    /// `PermissionDenied`.
    pub fn check(&self, catalog: &Catalog) -> Result<()> {
        let Some(rights) = &catalog.rights else { return Ok(()) };
        for view in self.views.iter().filter_map(|name| catalog.objects.find(name)) {
            rights.try_check_view(view)?;
        }
        for Read { table, columns, .. } in
            self.reads.iter().filter(|of| of.is_query || !of.columns.is_empty())
        {
            let columns: Vec<usize> = columns.iter().copied().collect();
            rights.try_check(table, Access::Select(&columns))?;
        }
        Ok(())
    }

    /// Adds a use of a table, and returns its number.
    pub(super) fn add_table(&mut self, table: &Arc<Table>, is_query: bool) -> usize {
        self.reads.push(Read { table: table.clone(), columns: BTreeSet::new(), is_query });
        self.reads.len() - 1
    }

    pub(super) fn add_column(&mut self, origin: Origin) {
        self.reads[origin.read].columns.insert(origin.position);
    }

    pub(super) fn add_view(&mut self, name: &str) {
        self.views.push(name.to_owned());
    }
}

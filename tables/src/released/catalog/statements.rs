//! The statements that create a catalog.

use crate::catalog::{Catalog, Column, Object, Table, TableIndex};
use crate::convert::ToLive;
use std::collections::BTreeMap;

/// Generates the statements that create the parts of a catalog.
pub struct Statements<'c> {
    catalog: &'c Catalog,
    /// The next counter value for each sequence, keyed by sequence id. A sequence that is not
    /// listed here uses its declared start.
    pub counters: BTreeMap<u32, u64>,
    /// Whether `CREATE PROTO BUNDLE` has the clause `WITH DESCRIPTORS`. The default is `true`.
    pub has_descriptors: bool,
}

impl<'c> Statements<'c> {
    /// The statements of a catalog, with the counters of its sequences.
    #[doc(hidden)]
    pub fn with_counters(catalog: &'c Catalog, live: live::catalog::Statements<'_>) -> Self {
        Statements { catalog, counters: live.counters, has_descriptors: live.has_descriptors }
    }

    /// Creates a statement generator for a catalog.
    pub fn new(catalog: &'c Catalog) -> Statements<'c> {
        Statements::with_counters(catalog, live::catalog::Statements::new(catalog.live()))
    }

    /// Returns the statements that create the whole schema. Each statement comes after the
    /// statements that it depends on.
    pub fn all(&self) -> Vec<String> {
        self.live().all()
    }

    /// Like [`all`](Self::all), but without the database options.
    pub fn elements(&self) -> Vec<String> {
        self.live().elements()
    }

    /// Returns the views, sorted so that each view comes after the views that it reads. Creation
    /// order is not enough, because a replaced view can read newer views.
    pub fn views(&self) -> Vec<&Object> {
        self.live().views().iter().filter_map(|view| self.catalog.objects.by_id(view.id)).collect()
    }

    /// Returns the `GRANT` statements for all roles. The roles, tables and views must exist before
    /// these statements run.
    pub fn grants(&self) -> Vec<String> {
        self.live().grants()
    }

    /// Returns the statement that sets the default time zone of a database without tables. Returns
    /// `None` if the option is not set.
    pub fn time_zone(&self) -> Option<String> {
        self.live().time_zone()
    }

    /// Returns a table's `CREATE TABLE` statement.
    pub fn table(&self, table: &Table) -> String {
        self.live().table(table.live())
    }

    /// Returns the `CREATE TABLE` statement without foreign keys. Use it if the referenced tables
    /// may not exist yet.
    pub fn table_alone(&self, table: &Table) -> String {
        self.live().table_alone(table.live())
    }

    /// Like [`table_alone`](Self::table_alone), but also omits the row deletion policy, so that the
    /// table keeps all rows that are loaded into it.
    pub fn table_to_load(&self, table: &Table) -> String {
        self.live().table_to_load(table.live())
    }

    /// Returns the statement that adds a table's row deletion policy, if it has one.
    pub fn add_deletion(&self, table: &Table) -> Option<String> {
        self.live().add_deletion(table.live())
    }

    /// Returns the statements that add a table's foreign keys.
    pub fn references(&self, table: &Table) -> Vec<String> {
        self.live().references(table.live())
    }

    /// Returns an index's `CREATE INDEX` statement.
    pub fn index(&self, table: &Table, index: &TableIndex) -> String {
        self.live().index(table.live(), index.live())
    }

    /// Returns the statement that creates an object. Returns `None` for a system role, and for the
    /// sequence of an identity column, which `CREATE TABLE` creates.
    pub fn object(&self, object: &Object) -> Option<String> {
        self.live().object(&object.to_live())
    }

    /// Returns the condition of a table's row deletion policy, if the table has one.
    pub fn deletion(&self, table: &Table) -> Option<String> {
        self.live().deletion(table.live())
    }

    /// Returns the text after `DEFAULT`, which is either the declared expression or a call that
    /// takes numbers from a named sequence. Returns `None` if the column has no `DEFAULT`.
    pub fn default_of(&self, column: &Column) -> Option<String> {
        self.live().default_of(&column.to_live())
    }

    fn live(&self) -> live::catalog::Statements<'c> {
        let mut live = live::catalog::Statements::new(self.catalog.live());
        (live.counters, live.has_descriptors) = (self.counters.clone(), self.has_descriptors);
        live
    }
}

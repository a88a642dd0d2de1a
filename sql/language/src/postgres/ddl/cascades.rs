//! What `CASCADE` drops with a column, an index or a sequence.

use super::{Planner, altered};
use tables::Result;
use tables::catalog::{ForeignKey, Table};
use tables::change::{Change, TableChange};

impl Planner<'_> {
    /// Drops the defaults that use a sequence, or the foreign keys that need a unique index.
    pub(super) fn release(&mut self, name: &str) {
        let catalog = self.catalog;
        if let Ok(id) = crate::postgres::sequence_named(catalog, name).map(|of| of.object.id) {
            for table in catalog.tables() {
                for column in table.columns().iter().filter(|column| column.sequence == Some(id)) {
                    self.alter_remaining(
                        table,
                        TableChange::SetDefault { name: column.name.clone(), default: None },
                    );
                }
            }
        }
        if let Some(table) = catalog.table_of_index(name) {
            let others = super::foreign_keys::unique_keys(table, name);
            let own =
                table.index(name).map(|index| index.definition()).filter(|index| index.unique);
            let columns = own.iter().flat_map(|index| &index.key).map(|part| part.column).collect();
            if !others.contains(&columns) {
                self.drop_references(table, |key| {
                    columns == key.referenced.iter().copied().collect()
                });
            }
        }
    }

    /// Drops the views and the foreign keys that use a column.
    pub(super) fn drop_dependents(&mut self, table: &Table, column: u32) -> Result<()> {
        self.drop_references(table, |key| key.referenced.contains(&column));
        let catalog = self.catalog;
        for view in catalog
            .objects
            .iter()
            .filter(|of| of.view().is_some_and(|view| view.uses.contains(&table.id())))
        {
            if self
                .formulas
                .resolve(catalog, view)
                .is_ok_and(|uses| uses.columns.contains(&Some((table.id(), column))))
            {
                self.drop_one(&view.name, &[], true)?;
            }
        }
        Ok(())
    }

    pub(super) fn drop_references(&mut self, to: &Table, is_meant: impl Fn(&ForeignKey) -> bool) {
        for from in self.catalog.referring(to.id()) {
            for key in from
                .definition()
                .foreign_keys
                .iter()
                .filter(|key| key.table == to.id() && is_meant(key))
            {
                self.alter_remaining(from, TableChange::DropConstraint { name: key.name.clone() });
            }
        }
    }

    /// Drops the columns that have an enum as their type.
    pub(super) fn drop_columns_of(&mut self, name: &str) -> Result<()> {
        for table in self.catalog.tables() {
            let dropped =
                Change::DropTableAndIndexes { name: table.name().to_owned(), if_exists: false };
            for column in table.columns().iter().filter(|column| !column.is_internal()) {
                if column.declared.and_then(|of| of.as_enum()).is_some_and(|of| of.name == name)
                    && !self.plan.changes.contains(&dropped)
                {
                    self.drop_column(table, &column.name, true)?;
                }
            }
        }
        Ok(())
    }

    /// Changes a table, unless the statement has dropped it.
    fn alter_remaining(&mut self, table: &Table, change: TableChange) {
        let dropped =
            Change::DropTableAndIndexes { name: table.name().to_owned(), if_exists: false };
        if !self.plan.changes.contains(&dropped) {
            self.push(altered(table.name(), change));
        }
    }
}

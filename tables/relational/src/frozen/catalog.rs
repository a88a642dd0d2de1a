//! The functions of [`crate::catalog`] that return an [`SqlError`](super::SqlError).

use super::Result;
use crate::catalog::{
    Access, Catalog, Column, Definition, Object, Objects, Path, Rights, Rules, Sequence, Table,
    TableIndex,
};
use crate::formula::Formulas;
use crate::value::{Row, Value};
use proto::Key;
use std::sync::Arc;

impl TableIndex {
    /// Returns the entry for a row, or `None` if the index omits the row.
    pub fn entry(&self, columns: &[Column], row: &[Value]) -> Result<Option<(Key, proto::Value)>> {
        Ok(self.try_entry(columns, row)?)
    }
}

impl Catalog {
    /// Returns a table by name.
    pub fn table(&self, name: &str) -> Result<&Arc<Table>> {
        Ok(self.try_table(name)?)
    }

    /// Checks that the session may perform `access` on a table.
    pub fn check(&self, table: &Table, access: Access<'_>) -> Result<()> {
        Ok(self.try_check(table, access)?)
    }
}

impl Objects {
    /// Looks up a sequence by name, and returns its id and definition.
    pub fn sequence(&self, name: &str) -> Result<(u32, &Sequence)> {
        Ok(self.try_sequence(name)?)
    }
}

impl Path {
    /// Encodes the value of a row.
    pub fn encode_value(&self, columns: &[Column], row: &[Value]) -> Result<proto::Value> {
        Ok(self.try_encode_value(columns, row)?)
    }

    /// Encodes the key of a row.
    pub fn encode_key(&self, row: &[Value]) -> Result<Key> {
        Ok(self.try_encode_key(row)?)
    }
}

impl Rights {
    /// Checks that the role may perform `access` on a table.
    pub fn check(&self, table: &Table, access: Access<'_>) -> Result<()> {
        Ok(self.try_check(table, access)?)
    }

    /// Checks that the role may read a view.
    pub fn check_view(&self, view: &Object) -> Result<()> {
        Ok(self.try_check_view(view)?)
    }
}

impl Rules {
    /// Compiles the expressions of a table.
    pub fn new(formulas: &dyn Formulas, table: &Definition) -> Result<Rules> {
        Ok(Self::try_new(formulas, table)?)
    }

    /// Checks that the type of each expression fits its column.
    pub fn check_types(&self, table: &Definition) -> Result<()> {
        Ok(self.try_check_types(table)?)
    }

    /// Fills in the default for each column that has no value.
    pub fn set_defaults(&self, rows: &mut [Row], is_missing: &dyn Fn(usize) -> bool) -> Result<()> {
        Ok(self.try_set_defaults(rows, is_missing)?)
    }

    /// Applies `ON UPDATE` to the columns that an update does not set.
    pub fn set_on_update(
        &self,
        rows: &mut [Row],
        is_missing: &dyn Fn(usize) -> bool,
    ) -> Result<()> {
        Ok(self.try_set_on_update(rows, is_missing)?)
    }

    /// Computes the generated columns.
    pub fn generate(&self, rows: &mut [Row]) -> Result<()> {
        Ok(self.try_generate(rows)?)
    }

    /// Checks that rows satisfy the `CHECK` constraints.
    pub fn check(&self, table: &Table, rows: &[Row]) -> Result<()> {
        Ok(self.try_check(table, rows)?)
    }
}

impl Table {
    /// Encodes the value of a row.
    pub fn encode_row(&self, row: &[Value]) -> Result<proto::Value> {
        Ok(self.try_encode_row(row)?)
    }

    /// Checks that this program may write rows.
    pub fn check_writable(&self) -> Result<()> {
        Ok(self.try_check_writable()?)
    }

    /// Returns the expressions that writers evaluate, or `None` if the table has none.
    pub fn rules(&self, formulas: &dyn Formulas) -> Result<Option<&Rules>> {
        Ok(self.try_rules(formulas)?)
    }

    /// Returns the position of a column in `columns`.
    pub fn column(&self, name: &str) -> Result<usize> {
        Ok(self.try_column(name)?)
    }

    /// Encodes the key of a row.
    pub fn encode_key(&self, row: &[Value]) -> Result<Key> {
        Ok(self.try_encode_key(row)?)
    }

    /// Converts a row's values to the column types, and checks lengths and NOT NULL.
    pub fn check_row(&self, row: &mut Row) -> Result<()> {
        Ok(self.try_check_row(row)?)
    }

    /// Like `check_row`, but checks only the columns selected by `is_wanted`.
    pub fn check_some(&self, row: &mut Row, is_wanted: &dyn Fn(usize) -> bool) -> Result<()> {
        Ok(self.try_check_some(row, is_wanted)?)
    }

    /// Like `check_row`, for one column.
    pub fn check_value(&self, column: &Column, value: &mut Value) -> Result<()> {
        Ok(self.try_check_value(column, value)?)
    }
}

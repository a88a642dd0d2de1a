//! `UNIQUE` constraints. Each is a unique index without the rows that have a NULL in its columns.

use super::constraint::{Need, constraint_name};
use super::draft::Draft;
use super::index::check_count;
use super::postgres::in_schema_of;
use super::statement::NewUnique;
use super::table::{NAME_CHARS_MAX, key_columns};
use crate::catalog::{Definition, Dialect, Index, Phase, SameName};
use crate::error::{Code, Error, Result};

/// The characters that a generated name keeps free for `_key` and a number.
const SUFFIX_CHARS: usize = 12;

impl Draft<'_> {
    pub(super) fn add_unique(&mut self, table: &mut Definition, new: &NewUnique) -> Result<()> {
        check_count(table)?;
        let mut name =
            constraint_name(table, new.name.as_deref(), || self.unused_name(table, new))?;
        if table.dialect() == Dialect::Postgres {
            super::table::check_name_in(Dialect::Postgres, "unique constraint", &name)?;
        }
        if table.dialect() == Dialect::Postgres || self.catalog.is_temporary_name(&table.name) {
            name = in_schema_of(&table.name, &name);
        }
        self.check_free_beside(table, &name)?;
        let what = format!("constraint `{name}`");
        if new.columns.is_empty() {
            return Err(Error::new(Code::InvalidDefinition, format!("{what} has no columns")));
        }
        let parts = Vec::from_iter(new.columns.iter().map(|column| (column.clone(), false)));
        let key = key_columns(&what, &parts, &table.columns)?;
        let columns = Vec::from_iter(key.iter().map(|part| part.column));
        let index = self.managed_index(table, &Need { columns: &columns, is_unique: true });
        table.indexes.push(Index {
            name,
            synonym: None,
            is_managed: false,
            is_constraint: true,
            ..index
        });
        Ok(())
    }

    pub(super) fn drop_unique(&self, table: &mut Definition, name: &str) -> Result<()> {
        let named = table.indexes.iter_mut().filter(|index| index.name.is_same_name(name));
        named.for_each(|index| index.phase = Phase::Leaving);
        let Some(key) = self.unsupported_key(table) else { return Ok(()) };
        let message = format!("cannot drop constraint `{name}`: foreign key `{key}` needs it");
        Err(Error::schema(message).with_hint("drop the foreign key first"))
    }

    /// Returns the name that PostgreSQL would choose, such as `users_mail_key`.
    fn unused_name(&self, table: &Definition, new: &NewUnique) -> String {
        if table.dialect() == Dialect::Postgres {
            return self.free_name(&table.name, &new.columns, "key", &[table]);
        }
        let is_temporary = self.catalog.is_temporary_name(&table.name);
        let owner = table
            .name
            .split_once('.')
            .filter(|_| is_temporary)
            .map_or(&table.name[..], |(_, own)| own);
        let stem = format!("{owner}_{}", new.columns.join("_")).replace('.', "_");
        let stem: String = stem.chars().take(NAME_CHARS_MAX - SUFFIX_CHARS).collect();
        let mut name = format!("{stem}_key");
        let mut number = 0;
        let is_taken = |name: &str| {
            let full = if is_temporary { in_schema_of(&table.name, name) } else { name.to_owned() };
            table.has_constraint(&full) || self.check_free_beside(table, &full).is_err()
        };
        while is_taken(&name) {
            number += 1;
            name = format!("{stem}_key{number}");
        }
        name
    }

    /// Like [`check_free`](Self::check_free), with a table that may not be in the draft yet.
    fn check_free_beside(&self, table: &Definition, name: &str) -> Result<()> {
        if table.synonyms.iter().chain([&table.name]).any(|own| own.is_same_name(name)) {
            return Err(Error::duplicate_name("table", name));
        }
        self.check_free(name)
    }
}

/// Refuses `ALTER INDEX` for a constraint, whose declaration could not show the change.
pub(super) fn check_alterable(index: &Index) -> Result<()> {
    if index.is_constraint {
        let message = format!("cannot alter index `{}`: it is a UNIQUE constraint", index.name);
        return Err(Error::schema(message).with_hint("use CREATE UNIQUE NULL_FILTERED INDEX"));
    }
    Ok(())
}

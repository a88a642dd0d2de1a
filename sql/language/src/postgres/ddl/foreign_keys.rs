//! New foreign keys, and what PostgreSQL demands of them.

use super::{Planner, check_exact};
use std::collections::BTreeSet;
use tables::catalog::{KeyColumn, Table};
use tables::change::Clauses;
use tables::change::{Change, NewForeignKey, TableChange};
use tables::postgres::{BaseType, Declared, SqlState};
use tables::{Error, Result};

/// The ids of the columns of each declared unique key, except for the index `without`.
pub(super) fn unique_keys(table: &Table, without: &str) -> Vec<BTreeSet<u32>> {
    let ids = |key: &Vec<KeyColumn>| key.iter().map(|part| part.column).collect();
    let indexes = table.declared_indexes().map(|index| index.definition());
    let indexes = indexes.filter(|index| {
        index.unique
            && !index.is_managed
            && index.name != without
            && index.filter.iter().all(|id| index.key.iter().any(|part| part.column == *id))
    });
    indexes.map(|index| &index.key).chain([&table.definition().key]).map(ids).collect()
}

impl Planner<'_> {
    pub(super) fn add_foreign_key(
        &mut self,
        table: &Table,
        mut key: NewForeignKey,
        clauses: Clauses,
    ) -> Result<()> {
        key.table = self.existing(&key.table)?;
        check_exact(table, &key.columns)?;
        check_exact(self.catalog.table(&key.table)?, &key.referenced)?;
        // An earlier clause may add the key that the table itself refers to.
        if key.table != table.name() || self.plan.changes.is_empty() {
            self.object_to(&key, |name| table.definition().column_named(name)?.declared);
        }
        let name = table.name().to_owned();
        self.push(Change::AlterTable { name, change: TableChange::AddForeignKey(key), clauses });
        Ok(())
    }

    /// Notes an [objection](super::Plan::objection) to a foreign key whose columns have these types.
    pub(super) fn object_to(
        &mut self,
        key: &NewForeignKey,
        type_of: impl Fn(&str) -> Option<Declared>,
    ) {
        let Some(table) = self.catalog.find(&key.table) else { return };
        let to = table.definition();
        let primary = to
            .unique_constraints()
            .find(|index| index.is_primary)
            .map_or(&to.key, |index| &index.key);
        let referenced: Option<Vec<_>> = match &key.referenced[..] {
            [] => primary.iter().map(|part| to.column(part.column)).collect(),
            names => names.iter().map(|name| to.column_named(name)).collect(),
        };
        let Some(referenced) = referenced else { return };
        let is_unique =
            unique_keys(table, "").contains(&referenced.iter().map(|column| column.id).collect());
        let mut bases = key
            .columns
            .iter()
            .zip(&referenced)
            .filter_map(|(own, other)| Some([type_of(own)?.base, other.declared?.base]));
        if !is_unique || referenced.iter().any(|column| column.is_internal()) {
            self.plan.objection = Some(SqlState::InvalidForeignKey.error(format!(
                "there is no unique constraint matching given keys for referenced table \"{}\"",
                to.name
            )));
        } else if bases.any(|pair| {
            pair.contains(&BaseType::Timestamp) && pair.contains(&BaseType::Timestamptz)
        }) {
            self.plan.objection = Some(Error::unsupported(
                "a foreign key between timestamp and timestamptz is not supported",
            ));
        }
    }
}

//! The changes of existing tables and streams that Cloud Spanner refuses, although it accepts a
//! schema that is declared with their result.

use super::refuse_if;
use std::collections::BTreeSet;
use tables::Result;
use tables::catalog::{Catalog, Column, Object, Table};
use tables::change::TableChange;
use tables::change::{Clauses, Watched};

/// The most change streams with `FOR ALL`.
const FOR_ALL_MAX: usize = 3;

/// Examines an `ALTER TABLE`. `table` and `catalog` are from before it.
pub(super) fn check_table(
    table: &Table,
    change: &TableChange,
    clauses: &Clauses,
    catalog: &Catalog,
) -> Result<()> {
    let definition = table.definition();
    let column = |name: &str| table.column(name).map(|position| &table.columns()[position]);
    match change {
        TableChange::AddColumn { column: new, .. } if column(&new.name).is_err() => {
            let has_value = new.default.is_some() || new.generated.is_some();
            let has_value = has_value || new.sequence.is_some() || new.identity.is_some();
            let hint = "give it a DEFAULT, or declare it in CREATE TABLE";
            refuse_if(new.not_null && !has_value, "a new column with NOT NULL", hint)
        }
        TableChange::AlterColumn(new) => {
            let old = column(&new.name)?;
            check_unshared(table, old, catalog)?;
            let is_retyped = old.is_stored && !old.data_type.same_kind(&new.data_type);
            refuse_if(is_retyped, "another type for a stored generated column", "add a column")?;
            if old.not_null == new.not_null { Ok(()) } else { check_unused(table, old, catalog) }
        }
        TableChange::SetDefault { name, .. } => check_unshared(table, column(name)?, catalog),
        TableChange::SetDeletion(Some(_)) => {
            let is_missing = !clauses.adds_policy && definition.deletion.is_none();
            refuse_if(is_missing, "REPLACE without a row deletion policy", "write ADD")
        }
        _ => Ok(()),
    }
}

/// Refuses a change to a column that interleaved tables have in their keys.
fn check_unshared(table: &Table, column: &Column, catalog: &Catalog) -> Result<()> {
    let part = table.definition().key.iter().position(|part| part.column == column.id);
    let inherited = catalog.parent(table).map_or(0, |parent| parent.key().len());
    let has_child = catalog.children(table.id()).next().is_some();
    let is_shared = part.is_some_and(|part| part < inherited || has_child);
    refuse_if(is_shared, "ALTER COLUMN for a key of interleaved tables", "create new tables")
}

/// Refuses to add or remove `NOT NULL` if an index or a foreign key depends on it.
fn check_unused(table: &Table, column: &Column, catalog: &Catalog) -> Result<()> {
    let mut own = table.definition().foreign_keys.iter();
    let referring = catalog.referring(table.id()).iter();
    let mut others = referring.flat_map(|from| &from.definition().foreign_keys);
    let is_in_key = own.any(|key| key.is_enforced() && key.columns.contains(&column.id))
        || others.any(|key| key.table == table.id() && key.referenced.contains(&column.id));
    refuse_if(is_in_key, "a change of NOT NULL in a foreign key", "drop the foreign key first")?;
    let mut indexes = table.declared_indexes().map(|index| index.definition());
    let is_indexed = indexes.any(|index| {
        let is_plain = !index.null_filtered
            && !index.is_managed
            && index.search.is_none()
            && index.vectors.is_none();
        is_plain && index.key.iter().any(|part| part.column == column.id)
    });
    refuse_if(is_indexed, "a change of NOT NULL in the key of an index", "drop the index first")
}

/// Examines the clause `FOR` of the stream `name`, which is new or exists in `catalog`.
pub(super) fn check_stream(name: &str, watched: &Watched, catalog: &Catalog) -> Result<()> {
    let old = catalog.objects.find(name).and_then(Object::stream);
    let Watched::Tables(tables) = watched else {
        let all = catalog.objects.iter().filter_map(Object::stream);
        let is_full = all.filter(|stream| stream.is_for_all).count() >= FOR_ALL_MAX;
        let is_new = old.is_none_or(|old| !old.is_for_all);
        return refuse_if(is_full && is_new, "a fourth change stream FOR ALL", "name the tables");
    };
    let is_idle = old.is_some_and(|old| !old.is_for_all && old.tables.is_empty());
    refuse_if(is_idle && tables.is_empty(), "DROP FOR ALL without FOR", "leave it out")?;
    let repeats = |columns: &Vec<String>| {
        BTreeSet::from_iter(columns.iter().map(|name| name.to_lowercase())).len() < columns.len()
    };
    let has_twice = tables.iter().filter_map(|(_, columns)| columns.as_ref()).any(repeats);
    refuse_if(has_twice, "a column twice in a change stream", "name each column once")
}

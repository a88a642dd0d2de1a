//! Finds the parts of a definition that use a column which does not exist, and removes them.
//!
//! Commit `03f5a21d` could store such parts: a batch of statements discarded a new column, but kept
//! an index or a constraint on it. Every catalog is repaired in memory when it is read, so that old
//! versions and backups are readable too. A change that would need a repair is refused (J11).
//!
//! No repair touches a row of a table.

use crate::catalog::Record;
use crate::catalog::definition::{Column, Definition, ForeignKey, Formula, Phase};
use std::collections::{BTreeMap, BTreeSet};

/// A part that was removed from a table's definition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Repair {
    /// The id of the table.
    pub table: u32,
    /// The part, such as ``index `ByTeam` of table `users` ``.
    pub part: String,
}

/// Repairs the records of a catalog. Returns the repairs of the newest definitions.
pub(in crate::catalog) fn repair_records(records: &mut [Record]) -> Vec<Repair> {
    for former in records.iter_mut().filter_map(|record| record.before.as_mut()) {
        repair_table(former);
    }
    repair_tables(records.iter_mut().filter_map(|record| record.after.as_mut()).collect())
}

/// Repairs all tables of a database.
pub(crate) fn repair_tables(mut tables: Vec<&mut Definition>) -> Vec<Repair> {
    let mut repairs: Vec<Repair> =
        tables.iter_mut().flat_map(|table| repair_table(table)).collect();
    let columns: BTreeMap<u32, BTreeSet<u32>> =
        tables.iter().map(|table| (table.id, column_ids(table))).collect();
    let has_all = |table: u32, ids: &[u32]| {
        columns.get(&table).is_some_and(|known| ids.iter().all(|id| known.contains(id)))
    };
    for table in tables {
        let id = table.id;
        let is_broken = |key: &mut ForeignKey| {
            !has_all(id, &key.columns) || !has_all(key.table, &key.referenced)
        };
        let broken: Vec<ForeignKey> = table.foreign_keys.extract_if(.., is_broken).collect();
        repairs
            .extend(broken.iter().map(|key| repair(table, &format!("foreign key `{}`", key.name))));
    }
    repairs
}

/// Repairs the parts that depend only on the table's own columns.
fn repair_table(table: &mut Definition) -> Vec<Repair> {
    let mut parts = Vec::new();
    let mut known = column_ids(table);
    let is_whole =
        |formula: &Formula, known: &BTreeSet<u32>| formula.uses.iter().all(|id| known.contains(id));
    // Removing a generated column can break other generated columns.
    let is_broken = |column: &Column, known: &BTreeSet<u32>| {
        column.generated.as_ref().is_some_and(|formula| !is_whole(formula, known))
    };
    while let Some(position) = table.columns.iter().position(|column| is_broken(column, &known)) {
        let column = table.columns.remove(position);
        known.remove(&column.id);
        parts.push(format!("generated column `{}`", column.name));
    }
    let checks = table.checks.extract_if(.., |check| !is_whole(&check.formula, &known));
    parts.extend(checks.map(|check| format!("constraint `{}`", check.name)));
    if table.deletion.take_if(|policy| !known.contains(&policy.column)).is_some() {
        parts.push("the row deletion policy".to_owned());
    }
    for index in table.indexes.iter_mut().filter(|index| index.is_written()) {
        if index.key.iter().any(|part| !known.contains(&part.column)) {
            (index.phase, index.replaces) = (Phase::Leaving, None);
            parts.push(format!("index `{}`", index.name));
        } else if index.storing.iter().any(|id| !known.contains(id)) {
            // The entries may contain values of the column, so a job writes them again.
            index.storing.retain(|id| known.contains(id));
            index.phase = Phase::Building;
            parts.push(format!("a stored column of index `{}`", index.name));
        }
    }
    parts.iter().map(|part| repair(table, part)).collect()
}

fn column_ids(table: &Definition) -> BTreeSet<u32> {
    table.columns.iter().map(|column| column.id).collect()
}

fn repair(table: &Definition, part: &str) -> Repair {
    Repair { table: table.id, part: format!("{part} of table `{}`", table.name) }
}

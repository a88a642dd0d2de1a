//! Cloud Spanner's restrictions on the mutations in a commit when a foreign key with
//! `ON DELETE CASCADE` refers to a primary key.
//!
//! A mutation must not delete a referenced row if an earlier mutation in the same commit inserted
//! that row or wrote a reference to it.

use proto::Key;
use sql::{Mutation, MutationKind, Row};
use std::collections::{BTreeMap, BTreeSet};
use tables::catalog::{Catalog, ForeignKey, Table};
use tonic::Status;

/// The rows and references written by earlier mutations in a commit. They can make a later deletion
/// invalid.
#[derive(Default)]
pub(super) struct Cascades {
    /// The rows inserted into referenced tables.
    inserted: BTreeSet<Key>,
    /// Maps each written row and foreign key id to the key that the row refers to.
    references: BTreeMap<(Key, u32), Key>,
    /// How often each key occurs in `references`.
    counts: BTreeMap<Key, usize>,
}

impl Cascades {
    /// Records a mutation that writes a row.
    pub fn write(&mut self, catalog: &Catalog, table: &Table, mutation: &Mutation) {
        let mut referring = catalog.referring(table.id()).iter().flat_map(|from| cascading(from));
        let is_referenced = referring.any(|constraint| constraint.table == table.id());
        if !is_referenced && cascading(table).next().is_none() {
            return;
        }
        let value = |id: u32| {
            let name = &table.columns().iter().find(|column| column.id == id)?.name;
            let index =
                mutation.columns.iter().position(|given| given.eq_ignore_ascii_case(name))?;
            mutation.values.get(index).cloned()
        };
        let Some(row) = key_of(table, value) else { return };
        for constraint in cascading(table) {
            let referenced = |id: u32| {
                let index = constraint.referenced.iter().position(|other| *other == id)?;
                value(constraint.columns[index]).filter(|value| !value.is_null())
            };
            if constraint.columns.iter().any(|id| value(*id).is_some()) {
                let key = catalog.by_id(constraint.table).and_then(|to| key_of(to, referenced));
                self.refer((row.clone(), constraint.id), key);
            }
        }
        if is_referenced && mutation.kind == MutationKind::Insert {
            self.inserted.insert(row);
        }
    }

    /// Records the deletion of the row with this primary key.
    ///
    /// # Errors
    /// `FAILED_PRECONDITION` if an earlier mutation forbids it.
    pub fn delete(&mut self, table: &Table, key: &[sql::Value]) -> Result<(), Status> {
        if self.inserted.is_empty() && self.references.is_empty() {
            return Ok(());
        }
        // Skip a key that is too long, because the writer rejects it later.
        let Ok(row) = table.layout().encode(key) else { return Ok(()) };
        for constraint in cascading(table) {
            self.refer((row.clone(), constraint.id), None);
        }
        let earlier = if self.inserted.contains(&row) {
            "inserts it"
        } else if self.counts.get(&row).is_some_and(|count| *count > 0) {
            "writes a reference to it"
        } else {
            return Ok(());
        };
        Err(Status::failed_precondition(format!(
            "Cannot delete a row of table {} in the commit that {earlier}, because a foreign key \
             has ON DELETE CASCADE",
            table.name()
        )))
    }

    /// Records that a row now refers to the key `to`, or to no key if `to` is `None`. `from` is the
    /// row's key and the foreign key id.
    fn refer(&mut self, from: (Key, u32), to: Option<Key>) {
        if let Some(before) = self.references.remove(&from) {
            self.counts.entry(before).and_modify(|count| *count -= 1);
        }
        if let Some(to) = to {
            *self.counts.entry(to.clone()).or_default() += 1;
            self.references.insert(from, to);
        }
    }
}

/// The foreign keys of a table that have `ON DELETE CASCADE`.
fn cascading(table: &Table) -> impl Iterator<Item = &ForeignKey> {
    let all = table.definition().foreign_keys.iter();
    all.filter(|constraint| constraint.cascades())
}

/// Encodes a primary key. `value` maps a column id to that column's value. Returns `None` if a
/// value is missing or the key is too long.
fn key_of(table: &Table, value: impl Fn(u32) -> Option<sql::Value>) -> Option<Key> {
    let values = table.key().iter().map(|part| value(table.columns()[part.column].id));
    table.layout().encode(&values.collect::<Option<Row>>()?).ok()
}

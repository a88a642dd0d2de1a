//! `CHECK` and `FOREIGN KEY`.
//!
//! A foreign key needs two indexes: one to find the referenced row, and one to find the referring
//! rows. Missing indexes are created automatically. A new table gets them together with the
//! constraint. An existing table must get them before the constraint, so that writers can rely on
//! them. In that case, the statements are applied again (see [`Draft::only_prerequisites`]).

use super::draft::Draft;
use super::names::constraint_meant;
use super::statement::{Expression, NewCheck, NewForeignKey};
use super::table::{check_name_in, check_ordered};
use crate::catalog::SameName;
use crate::catalog::{
    Check, Definition, ForeignKey, Formula, Index, KeyColumn, Phase, Unknown, unknown_column,
    unknown_table,
};
use crate::catalog::{Dialect, ParentRule};
use crate::error::{Code, Error, Result};
use crate::value::Type;

/// The index that a constraint needs on a table.
pub(super) struct Need<'n> {
    pub columns: &'n [u32],
    pub is_unique: bool,
}

impl Draft<'_> {
    /// Adds a `CHECK` to a table.
    pub(super) fn add_check(&mut self, table: &mut Definition, new: &NewCheck) -> Result<()> {
        let id = self.take_id();
        let name = constraint_name(table, new.name.as_deref(), || match table.dialect() {
            Dialect::GoogleSql => self.constraint_name(table, None, id),
            Dialect::Postgres => self.check_name(table, &new.condition.columns),
        })?;
        let phase = if self.is_new(table.id) { Phase::Public } else { Phase::Building };
        let formula = formula(table, &new.condition);
        table.checks.push(Check { id, name, phase, formula });
        Ok(())
    }

    /// Adds a `FOREIGN KEY` to a table.
    pub(super) fn add_foreign_key(
        &mut self,
        table: &mut Definition,
        new: &NewForeignKey,
    ) -> Result<()> {
        let id = self.take_id();
        let name = constraint_name(table, new.name.as_deref(), || match table.dialect() {
            Dialect::GoogleSql => self.constraint_name(table, Some(&new.table), id),
            Dialect::Postgres => self.free_name(&table.name, &new.columns, "fkey", &[table]),
        })?;
        let is_self = table.name.is_same_name(&new.table);
        let other = if is_self { Some(&*table) } else { self.find(&new.table) };
        let names = || self.tables().map(|table| &table.name[..]);
        let other = other.ok_or_else(|| unknown_table(&new.table, names()))?.clone();
        let in_key = |error: Error| match error.code() {
            Code::UnknownColumn => error.with_code(Code::UnknownKeyColumn),
            _ => error,
        };
        let columns = ids(table, &new.columns).map_err(in_key)?;
        let referenced = if new.referenced.is_empty() {
            let added = other.unique_constraints().find(|index| index.is_primary);
            added.map_or(&other.key, |index| &index.key).iter().map(|part| part.column).collect()
        } else {
            ids(&other, &new.referenced).map_err(in_key)?
        };
        check_types(&name, table, &columns, &other, &referenced)?;
        if new.is_enforced {
            // The columns become keys of indexes.
            for (table, ids) in [(&*table, &columns), (&other, &referenced)] {
                let used = ids.iter().filter_map(|id| table.column(*id));
                let mut used = used.filter(|column| !column.data_type.has_order());
                used.try_for_each(|column| {
                    check_ordered(&format!("foreign key `{name}`"), &column.name, column)
                })?;
            }
        }
        // Stored rows are not checked if the constraint is not enforced.
        let has_rows = !self.is_new(table.id) && new.is_enforced;
        let phase = if has_rows { Phase::Building } else { Phase::Public };
        let key = ForeignKey {
            id,
            name,
            phase,
            columns,
            table: other.id,
            referenced,
            on_delete: new.on_delete,
            is_note: !new.is_enforced,
        };
        if key.is_enforced() {
            let referring = Need { columns: &key.columns, is_unique: false };
            self.need(table, &referring);
            let referenced = Need { columns: &key.referenced, is_unique: true };
            if is_self {
                self.need(table, &referenced);
            } else {
                let mut other = other;
                if self.need(&mut other, &referenced) {
                    self.set(other);
                }
            }
        }
        table.foreign_keys.push(key);
        Ok(())
    }

    /// Ensures that a table has the index that a constraint needs. Returns whether `table` has
    /// changed.
    pub(super) fn need(&mut self, table: &mut Definition, need: &Need<'_>) -> bool {
        let is_planned = |(owner, index): &(u32, Index)| {
            let columns = index.key.iter().map(|part| &part.column);
            *owner == table.id && index.unique == need.is_unique && columns.eq(need.columns)
        };
        if has_index(table, need) || self.first.iter().any(is_planned) {
            return false;
        }
        let index = self.managed_index(table, need);
        if self.is_new(table.id) {
            table.indexes.push(index);
            return true;
        }
        self.first.push((table.id, index));
        false
    }

    pub(super) fn managed_index(&mut self, table: &Definition, need: &Need<'_>) -> Index {
        let id = self.take_id();
        let kind = if need.is_unique { "UNIQUE" } else { "IDX" };
        let key = need.columns.iter().map(|column| KeyColumn { column: *column, desc: false });
        Index {
            id,
            name: self.index_name(table, need.columns, need.is_unique),
            synonym: Some(format!("{kind}_{}_{id}", table.name.replace('.', "_"))),
            phase: if self.is_new(table.id) { Phase::Public } else { Phase::Building },
            key: key.collect(),
            storing: Vec::new(),
            unique: need.is_unique,
            null_filtered: need.is_unique,
            interleaved_in: None,
            replaces: None,
            is_managed: true,
            is_constraint: false,
            is_primary: false,
            has_nulls_last: table.dialect() == Dialect::Postgres,
            options: Vec::new(),
            search: None,
            vectors: None,
            filter: Vec::new(),
            unknown: Unknown::new(),
        }
    }

    /// Returns the name of a foreign key that would lose an index it needs if `table` replaced the
    /// current definition.
    pub(super) fn unsupported_key(&self, table: &Definition) -> Option<String> {
        let others = self.tables().filter(|other| other.id != table.id);
        for from in others.chain([table]) {
            if let Some(key) = from.foreign_keys.iter().find(|key| lacks_index(table, from.id, key))
            {
                return Some(key.name.clone());
            }
        }
        None
    }

    /// Checks whether new constraints need indexes that existing tables lack. If so, discards all
    /// changes except the creation of these indexes, and returns `true`. The caller then applies
    /// the statements again once the indexes are filled.
    pub fn only_prerequisites(&mut self) -> bool {
        let first = std::mem::take(&mut self.first);
        if first.is_empty() {
            return false;
        }
        self.reset();
        for (table, index) in first {
            if let Some(mut table) = self.by_id(table).cloned() {
                let id = self.take_id();
                table.indexes.push(Index { id, ..index });
                self.set(table);
            }
        }
        true
    }

    pub(super) fn drop_constraint(&mut self, table: &mut Definition, name: &str) -> Result<()> {
        let (name, dialect) =
            (&stored_name(table, name).unwrap_or(name.to_owned()), table.dialect());
        let is_named = |own: &str| dialect.same_name(own, name);
        if table.key_name.as_deref().is_some_and(is_named) {
            return Err(Error::unsupported("dropping a table's primary key is not supported"));
        }
        if table.unique_constraints().any(|index| is_named(&index.name)) {
            return self.drop_unique(table, name);
        }
        let count = table.checks.len() + table.foreign_keys.len();
        table.checks.retain(|check| !is_named(&check.name));
        let gone = Vec::from_iter(table.foreign_keys.extract_if(.., |key| is_named(&key.name)));

        if table.checks.len() + table.foreign_keys.len() == count {
            let message = format!("table `{}` has no constraint `{name}`", table.name);
            return Err(Error::new(Code::UnknownObject, message)
                .with_table(&table.name)
                .with_constraint(name));
        }
        self.release_indexes(table, &may_serve(table.id, &gone));
        Ok(())
    }

    /// Drops the indexes that were created for constraints but are no longer needed by any, or
    /// repeat an older one. `is_candidate` chooses among the former, by table id and index.
    /// `changed` is a table's new definition, which is not in the draft yet.
    pub(super) fn release_indexes(
        &mut self,
        changed: &mut Definition,
        is_candidate: &dyn Fn(u32, &Index) -> bool,
    ) {
        let others = self.tables().filter(|table| table.id != changed.id).cloned();
        let mut all: Vec<Definition> = others.chain([changed.clone()]).collect();
        let keys: Vec<(u32, ForeignKey)> = all
            .iter()
            .flat_map(|table| table.foreign_keys.iter().map(|key| (table.id, key.clone())))
            .collect();
        for table in &mut all {
            // Only a newer program may change this table, so leave its unused indexes for that
            // program to drop (E7).
            if self.catalog.by_id(table.id).is_some_and(|table| table.check_writable().is_err()) {
                continue;
            }
            let is_needed = |index: &Index| {
                let own: Vec<u32> = index.key.iter().map(|part| part.column).collect();
                keys.iter().any(|(from, key)| {
                    (*from == table.id && !index.unique && own == key.columns)
                        || (key.table == table.id && index.unique && own == key.referenced)
                })
            };
            let is_twin = |index: &Index| {
                let mut older = table.indexes.iter().filter(|other| other.id < index.id);
                index.phase == Phase::Public
                    && older.any(|other| {
                        other.is_managed
                            && other.phase == Phase::Public
                            && (&other.key, other.unique) == (&index.key, index.unique)
                    })
            };
            let unneeded: Vec<u32> = table
                .indexes
                .iter()
                .filter(|index| index.is_managed && index.is_written())
                .filter(|index| {
                    !is_needed(index) && is_candidate(table.id, index) || is_twin(index)
                })
                .map(|index| index.id)
                .collect();
            if !release(table, &unneeded, &keys) {
                continue;
            }
            if table.id == changed.id {
                changed.indexes.clone_from(&table.indexes);
            } else {
                self.set(table.clone());
            }
        }
    }

    /// Drops the indexes that were created for a foreign key which was never added, because its
    /// statement was interrupted or failed. Does nothing while such an index is being filled.
    pub(crate) fn release_abandoned_indexes(&mut self) {
        let indexes = self.tables().flat_map(|table| &table.indexes);
        let phases: Vec<Phase> = indexes.filter(|i| i.is_managed).map(|i| i.phase).collect();
        if !phases.contains(&Phase::Public) || phases.contains(&Phase::Building) {
            return;
        }
        let Some(mut table) = self.tables().next().cloned() else { return };
        self.release_indexes(&mut table, &|_, _| true);
        if self.by_id(table.id) != Some(&table) {
            self.set(table);
        }
    }

    /// Finishes checking the stored rows against a constraint. If `is_kept` is true, the constraint
    /// becomes `Public`. Otherwise it is dropped. Returns `false` if the check has already
    /// finished.
    pub fn end_validation(&mut self, table: u32, constraint: u32, is_kept: bool) -> bool {
        let Some(mut table) = self.by_id(table).cloned() else { return false };
        if table.parent_rule == Some(ParentRule { id: constraint, phase: Phase::Building }) {
            table.set_loose(!is_kept);
            table.parent_rule =
                is_kept.then_some(ParentRule { id: constraint, phase: Phase::Public });
            self.set(table);
            return true;
        }
        let checks = table.checks.iter_mut().map(|check| (check.id, &mut check.phase));
        let keys = table.foreign_keys.iter_mut().map(|key| (key.id, &mut key.phase));
        let found = checks.chain(keys).find(|(id, _)| *id == constraint);
        let Some((_, phase)) = found.filter(|(_, phase)| **phase == Phase::Building) else {
            return false;
        };
        *phase = Phase::Public;
        if !is_kept {
            table.checks.retain(|check| check.id != constraint);
            let gone =
                Vec::from_iter(table.foreign_keys.extract_if(.., |key| key.id == constraint));
            let is_candidate = may_serve(table.id, &gone);
            self.release_indexes(&mut table, &is_candidate);
        }
        self.set(table);
        true
    }
}

/// The name under which a table has the constraint that a statement means.
pub(super) fn stored_name(table: &Definition, written: &str) -> Option<String> {
    let dialect = table.dialect();
    let is_in_schema =
        dialect == Dialect::Postgres || crate::catalog::TEMPORARY_IDS.contains(&table.id);
    let qualified = is_in_schema.then(|| super::postgres::in_schema_of(&table.name, written));
    let mut meanings = qualified.into_iter().chain([constraint_meant(table, written).to_owned()]);
    meanings.find(|meant| table.constraint_names().any(|own| dialect.same_name(own, meant)))
}

/// Tells whether an index of a table may have served one of these foreign keys of the table `from`.
/// Any other unused index may be waiting for the key that a concurrent statement adds.
pub(super) fn may_serve(from: u32, keys: &[ForeignKey]) -> impl Fn(u32, &Index) -> bool {
    move |table, index| {
        let begins_with = |columns: &[u32]| {
            let first = index.key.get(..columns.len());
            first.is_some_and(|first| first.iter().all(|part| columns.contains(&part.column)))
        };
        let fits = |key: &ForeignKey| {
            table == from && begins_with(&key.columns)
                || table == key.table && begins_with(&key.referenced)
        };
        index.phase == Phase::Public && keys.iter().any(fits)
    }
}

/// Drops the indexes `ids` from a table, and returns whether any were dropped. An index is kept if
/// a foreign key still needs it, because one foreign key can use an index that was created for
/// another. `keys` pairs each foreign key with its table's id.
fn release(table: &mut Definition, ids: &[u32], keys: &[(u32, ForeignKey)]) -> bool {
    let unsupported = |table: &Definition| {
        keys.iter().filter(|(from, key)| lacks_index(table, *from, key)).count()
    };
    let mut is_changed = false;
    for position in 0..table.indexes.len() {
        if !ids.contains(&table.indexes[position].id) {
            continue;
        }
        let before = unsupported(table);
        let phase = std::mem::replace(&mut table.indexes[position].phase, Phase::Leaving);
        if unsupported(table) > before {
            table.indexes[position].phase = phase;
        } else {
            is_changed = true;
        }
    }
    is_changed
}

/// Whether `table` lacks an index that the foreign key `key` needs. `from` is the id of the table
/// that declares `key`.
fn lacks_index(table: &Definition, from: u32, key: &ForeignKey) -> bool {
    let referring = Need { columns: &key.columns, is_unique: false };
    let referenced = Need { columns: &key.referenced, is_unique: true };
    key.is_enforced()
        && ((from == table.id && !has_index(table, &referring))
            || (key.table == table.id && !has_index(table, &referenced)))
}

/// Whether the primary key or an index begins with the needed columns, in any order. If the columns
/// must be unique, the key must have no other columns.
fn has_index(table: &Definition, need: &Need<'_>) -> bool {
    let fits = |key: &[KeyColumn], is_unique: bool| {
        let count = need.columns.len();
        let first = key.get(..count).unwrap_or_default();
        let has_all = first.len() == count
            && need.columns.iter().all(|id| first.iter().any(|part| part.column == *id));
        has_all && (!need.is_unique || (is_unique && key.len() == count))
    };
    fits(&table.key, true)
        || table
            .indexes
            .iter()
            .any(|index| index.serves_foreign_key(need.is_unique) && fits(&index.key, index.unique))
}

/// Converts a declared expression to a catalog formula. It has the columns that the declaration
/// lists, until the binder has said which it reads (J14).
pub(super) fn formula(table: &Definition, expression: &Expression) -> Formula {
    let is_document = |name: &str| {
        table.column_named(name).is_some_and(|of| of.data_type == Type::Json || of.proto.is_some())
    };
    let column = |name: &String| match name.split_once('.') {
        Some((document, _)) if is_document(document) => document.to_owned(),
        Some((_, column)) => column.to_owned(),
        None => name.clone(),
    };
    let names = expression.columns.iter().map(column);
    let mut uses: Vec<u32> = names.filter_map(|name| Some(table.column_named(&name)?.id)).collect();
    uses.sort_unstable();
    uses.dedup();
    Formula { text: expression.text.clone(), zone: expression.zone.clone(), uses }
}

fn ids(table: &Definition, names: &[String]) -> Result<Vec<u32>> {
    let id = |name: &String| {
        let known = table.columns.iter().map(|column| &column.name[..]);
        let column = table.column_named(name);
        column.map(|column| column.id).ok_or_else(|| unknown_column(&table.name, name, known))
    };
    names.iter().map(id).collect()
}

pub(super) fn constraint_name(
    table: &Definition,
    given: Option<&str>,
    other: impl Fn() -> String,
) -> Result<String> {
    let Some(name) = given else { return Ok(other()) };
    // Only the name of an index must not look as if it had a schema (G12).
    let is_postgres = table.dialect() == Dialect::Postgres;
    check_name_in(
        table.dialect(),
        "constraint",
        &name.replace(|of| is_postgres && of == '.', "_"),
    )?;
    if table.has_constraint(name) {
        let message = format!("table `{}` already has a constraint `{name}`", table.name);
        return Err(Error::schema(message).with_state(crate::error::SqlState::DuplicateObject));
    }
    Ok(name.to_owned())
}

pub(super) fn check_types(
    name: &str,
    table: &Definition,
    columns: &[u32],
    other: &Definition,
    referenced: &[u32],
) -> Result<()> {
    if columns.len() != referenced.len() || columns.is_empty() {
        let found = columns.len();
        let expected = referenced.len();
        let message = format!("foreign key `{name}` has {found} columns, but refers to {expected}");
        return Err(Error::schema(message).with_state(crate::error::SqlState::InvalidForeignKey));
    }
    for (own, expected) in columns.iter().zip(referenced) {
        let (Some(own), Some(expected)) = (table.column(*own), other.column(*expected)) else {
            continue;
        };
        let enums = [own, expected].map(|column| Some(column.declared?.as_enum()?.id));
        if enums[0] != enums[1] {
            return Err(crate::error::SqlState::DatatypeMismatch
                .error(format!("foreign key `{name}` joins an enum with another type")));
        }
        if !own.data_type.same_kind(&expected.data_type) {
            let message = format!(
                "column `{}` is {}, but refers to `{}` of table `{}`, which is {}",
                own.name, own.data_type, expected.name, other.name, expected.data_type
            );
            return Err(Error::schema(message).with_state(crate::error::SqlState::DatatypeMismatch));
        }
    }
    Ok(())
}

/// Refuses `ON DELETE SET NULL` for a column that no update can set to NULL.
pub(super) fn check_nulled(table: &Definition) -> Result<()> {
    let is_fixed = |column: &&crate::catalog::Column| {
        column.not_null
            || column.generated.is_some()
            || table.key.iter().any(|part| part.column == column.id)
    };
    let Some(column) = table.nulled_in_googlesql().find(is_fixed) else { return Ok(()) };
    let message = format!("ON DELETE SET NULL cannot set the column `{}` to NULL", column.name);
    Err(Error::new(Code::InvalidDefinition, message).with_table(&table.name))
}

//! The changes that write all rows of a table anew: another type, and another key (G30).

use crate::catalog::{Column, Definition, KeyColumn, Sequence};
use crate::change::alter::column;
use crate::change::constraint::Need;
use crate::change::table::{check_ordered, key_columns};
use crate::change::{ColumnDefinition, Draft, NewUnique};
use crate::error::{Error, Result, SqlState};
use crate::value::{BaseType, Type};

impl Draft<'_> {
    pub(super) fn check_transactional(&self) -> Result<()> {
        if self.is_transactional {
            return Ok(());
        }
        Err(Error::unsupported("this change of an existing table is not supported in a batch")
            .with_hint("run it by itself in a session, or between BEGIN and COMMIT"))
    }

    /// Whether the table has its key ranges to itself.
    fn stands_alone(&self, table: &Definition) -> bool {
        let mut dropped =
            self.catalog.dropping().into_iter().filter_map(|other| other.interleave());
        table.parent.is_none()
            && self.children_of(table.id).is_empty()
            && dropped.all(|link| link.parent != table.id)
            && table.indexes.iter().all(|index| index.interleaved_in.is_none())
    }

    /// Asks for a rewrite. `value` is the id of a column, and the expression for its new values.
    fn rewrite(&mut self, table: &mut Definition, value: Option<(u32, String)>) -> Result<()> {
        if self.is_new(table.id) {
            return Ok(());
        }
        self.check_transactional()?;
        if !table.watches.is_empty() {
            return Err(Error::unsupported(
                "rewriting a table that a change stream watches is not supported",
            ));
        }
        if self.stands_alone(table) {
            let paths = table.indexes.iter().map(|index| index.id).chain([table.id]);
            let key_ids = Vec::from_iter(paths.map(|id| (id, self.take_id())));
            let old = Vec::from_iter(key_ids.iter().map(|(id, new)| (table.key_id(*id), *new)));
            table.old_keys.extend(old);
            table.key_ids = key_ids;
        }
        table.columns.iter_mut().for_each(|column| column.missing = None);
        self.rewritten = Some((table.id, value));
        Ok(())
    }

    pub(super) fn relabel(
        &mut self,
        table: &mut Definition,
        name: &str,
        using: &str,
    ) -> Result<()> {
        let id = table.columns[column(table, name)?].id;
        if table.key.iter().any(|part| part.column == id) && !self.stands_alone(table) {
            return Err(Error::unsupported(
                "a new label in the key of interleaved tables is not supported",
            ));
        }
        self.rewrite(table, Some((id, using.to_owned())))
    }

    pub(super) fn convert_column(
        &mut self,
        table: &mut Definition,
        new: &ColumnDefinition,
        using: &str,
    ) -> Result<()> {
        let (name, position) = (&new.name, column(table, &new.name)?);
        let id = table.columns[position].id;
        let is_used = |other: &Column| {
            !other.is_internal() && other.generated.as_ref().is_some_and(|of| of.uses.contains(&id))
        };
        let is_key = table.key.iter().any(|part| part.column == id);
        if table.columns.iter().any(is_used)
            || is_key && !self.stands_alone(table)
            || table.deletion.is_some_and(|of| of.column == id)
        {
            return Err(Error::unsupported(format!(
                "a new type for \"{name}\" is not supported: a generated column, a TTL or interleaving uses it"
            )));
        }
        let column = &mut table.columns[position];
        (column.data_type, column.declared, column.commit_timestamp) =
            (new.data_type, new.declared, false);
        column.has_collation_c = new.has_collation_c;
        column.set_nanos(true);
        if column.sequence.is_some() && column.default.is_none() && column.data_type != Type::Int64
        {
            return Err(SqlState::DatatypeMismatch
                .error(format!("column \"{name}\" has a sequence, so it must be an integer")));
        }
        let column = &table.columns[position];
        let keyed =
            || table.indexes.iter().filter(|index| index.key.iter().any(|part| part.column == id));
        if is_key || keyed().any(|index| index.vectors.is_none()) {
            check_ordered("an index", name, column)?;
        } else if keyed().next().is_some() {
            crate::change::vectors::check_indexable(column)?;
            // Only new keys leave the old centroids behind.
            if !self.stands_alone(table) {
                return Err(Error::unsupported(
                    "a new type for indexed vectors of interleaved tables is not supported",
                ));
            }
        }
        // Such a check has judged each row in the time zone of its writer.
        let judged = table.checks.iter().filter(|check| {
            check.formula.zone.follows_writer() && !check.formula.uses.contains(&id)
        });
        let judged = Vec::from_iter(judged.map(|check| check.id));
        self.check_again(table, |check| !judged.contains(&check))?;
        self.check_keys_of(table, id)?;
        self.rewrite(table, Some((id, using.to_owned())))
    }

    /// Checks the types of the foreign keys around a converted column, and has their rows checked.
    fn check_keys_of(&mut self, table: &Definition, column: u32) -> Result<()> {
        let refers = |other: &&Definition| {
            other.id != table.id
                && other
                    .foreign_keys
                    .iter()
                    .any(|key| key.table == table.id && key.referenced.contains(&column))
        };
        let referring = Vec::from_iter(self.tables().filter(refers).cloned());
        for from in referring.iter().chain([table]) {
            for key in &from.foreign_keys {
                let to = self.by_id(key.table).filter(|to| to.id != table.id).unwrap_or(table);
                crate::change::constraint::check_types(
                    &key.name,
                    from,
                    &key.columns,
                    to,
                    &key.referenced,
                )?;
            }
        }
        for mut from in referring {
            self.check_again(&mut from, |_| true)?;
            self.set(from);
        }
        Ok(())
    }

    /// Replaces the hidden key. Where the rows cannot move, a unique index serves instead (G13).
    pub(super) fn set_key(&mut self, table: &mut Definition, key: &NewUnique) -> Result<()> {
        if !(self.is_transactional && self.stands_alone(table) && table.watches.is_empty()) {
            return self.add_primary_key(table, key);
        }
        table.key_name = Some(self.key_name(table, key)?);
        table.columns.retain(|column| !column.hidden || column.generated.is_some());
        let parts = Vec::from_iter(key.columns.iter().map(|name| (name.clone(), false)));
        table.key = key_columns("the primary key", &parts, &table.columns)?;
        for index in &mut table.indexes {
            index.storing.retain(|id| table.key.iter().all(|part| part.column != *id));
        }
        self.drop_identities(table.id, Some(table));
        self.rewrite(table, None)
    }

    pub(super) fn drop_key(&mut self, table: &mut Definition) -> Result<()> {
        if !self.stands_alone(table) {
            return Err(Error::unsupported(
                "dropping the primary key of interleaved tables is not supported",
            ));
        }
        let (id, mut name) = (table.next_column, "rowid".to_owned());
        while table.column_named(&name).is_some() {
            name.push('_');
        }
        let sequence =
            Some(self.identity(table.id, &Sequence { start: 1, ..Sequence::default() }, true));
        table.columns.push(Column {
            sequence,
            hidden: true,
            declared: Some(BaseType::Int8.into()),
            ..Column::new(id, &name, Type::Int64, true)
        });
        (table.key, table.key_name, table.next_column) =
            (vec![KeyColumn { column: id, desc: false }], None, id + 1);
        for key in table.foreign_keys.clone() {
            self.need(table, &Need { columns: &key.columns, is_unique: false });
        }
        if let Some(key) = self.unsupported_key(table).filter(|_| self.first.is_empty()) {
            return Err(SqlState::DependentObjectsStillExist
                .error(format!("cannot drop the primary key: foreign key \"{key}\" needs it")));
        }
        self.rewrite(table, None)
    }
}

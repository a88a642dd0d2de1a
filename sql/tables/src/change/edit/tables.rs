//! Renames, comments, and changes of existing constraints.

use super::{Part, Restatement, TableEdit};
use crate::catalog::clauses::{Commented, Conduct, Deferral, Materialized, in_schema_of};
use crate::catalog::{Definition, Dialect, Object, ObjectKind, Phase, View};
use crate::change::alter::column;
use crate::change::constraint::{constraint_name, stored_name};
use crate::change::table::check_name_in;
use crate::change::{Draft, NewUnique};
use crate::error::{Error, Result, SqlState};

impl Draft<'_> {
    pub(in crate::change) fn edit_table(
        &mut self,
        table: &mut Definition,
        edit: &TableEdit,
    ) -> Result<()> {
        match edit {
            TableEdit::RenameColumn { name, to, texts } => {
                if table.column_named(name).is_some_and(|column| column.numbering.is_some()) {
                    self.name_sequences(table);
                }
                self.rename_column(table, name, to)?;
                restate(table, texts);
            }
            TableEdit::RenamePart { name, to } => self.rename_part(table, name, to)?,
            TableEdit::SetSchema(to) => self.set_schema(table, to)?,
            TableEdit::Relabel { column, using } => self.relabel(table, column, using)?,
            TableEdit::Retype { column, using } => self.convert_column(table, column, using)?,
            TableEdit::SetKey(Some(key)) => self.set_key(table, key)?,
            TableEdit::SetKey(None) => self.drop_key(table)?,
            TableEdit::Promote { index, is_primary } => self.promote(table, index, *is_primary)?,
            TableEdit::Validate(name) => {
                let id = constraint_id(table, name)?;
                if table.unproven.contains(&id) {
                    table.unproven.retain(|other| *other != id);
                    self.check_again(table, |other| other == id)?;
                }
            }
            TableEdit::SetDeferral(name, deferral) => set_deferral(table, name, *deferral)?,
            TableEdit::Comment(part, text) => comment(table, part, text.as_ref())?,
            TableEdit::AddIdentity { column, numbering, options } => {
                self.add_identity(table, column, *numbering, options)?
            }
            TableEdit::AlterIdentity { column, numbering, options } => {
                self.alter_identity(table, column, *numbering, options)?
            }
            TableEdit::DropIdentity(column) => self.drop_identity(table, column)?,
            TableEdit::DropExpression(name) => {
                let position = column(table, name)?;
                let column = &mut table.columns[position];
                column.generated.take().ok_or_else(|| {
                    Error::schema(format!("column \"{name}\" is not a stored generated column"))
                })?;
                column.is_stored = false;
            }
            TableEdit::Materialize { query, tables, is_populated } => {
                let (view, uses) = (
                    self.take_id(),
                    tables
                        .iter()
                        .map(|name| self.id_of_source(name))
                        .collect::<Result<Vec<u32>>>()?,
                );
                if table.materialized.is_some() || uses.contains(&table.id) {
                    return Err(SqlState::WrongObjectType
                        .error(format!("\"{}\" cannot have this query", table.name)));
                }
                let kind = ObjectKind::View(View {
                    query: query.clone(),
                    is_definer: true,
                    uses,
                    names: Vec::new(),
                });
                self.objects.insert(
                    view,
                    Some(Object::new(view, &in_schema_of(&table.name, &format!("${view}")), kind)),
                );
                table.materialized = Some(Materialized { view, is_populated: *is_populated });
            }
        }
        Ok(())
    }

    fn rename_part(&self, table: &mut Definition, name: &str, to: &str) -> Result<()> {
        let (id, full) = (
            constraint_id(table, name).or_else(|_| index_id(table, name))?,
            in_schema_of(&table.name, to),
        );
        if id == table.id || table.indexes.iter().any(|index| index.id == id) {
            check_name_in(Dialect::Postgres, "index", to)?;
        }
        if let Some(index) = table.indexes.iter_mut().find(|index| index.id == id) {
            return self.check_free(&full).map(|()| index.name = full);
        }
        let to = constraint_name(table, Some(to), String::new)?;
        let key = table.key_name.iter_mut().map(|name| (table.id, name));
        let checks = table.checks.iter_mut().map(|check| (check.id, &mut check.name));
        let all = key
            .chain(checks)
            .chain(table.foreign_keys.iter_mut().map(|key| (key.id, &mut key.name)));
        all.filter(|(own, _)| *own == id).for_each(|(_, name)| name.clone_from(&to));
        Ok(())
    }

    /// The table's indexes and sequences move with it.
    fn set_schema(&mut self, table: &mut Definition, to: &str) -> Result<()> {
        if table.name == to {
            return Ok(());
        }
        if table.materialized.is_some() {
            return Err(Error::unsupported("SET SCHEMA of a materialized view is not supported"));
        }
        self.check_qualified("table", to)?;
        let moved = |name: &str| {
            let full = in_schema_of(to, name.rsplit('.').next().unwrap_or(name));
            self.check_free(&full).map(|()| full)
        };
        table.name = moved(to)?;
        for index in table.indexes.iter_mut().filter(|index| !index.is_managed) {
            index.name = moved(&index.name)?;
        }
        let owned =
            self.all_objects().filter(|of| of.owning_table() == Some(table.id) && !of.is_unnamed());
        let owned = owned
            .map(|of| Ok(Object { name: moved(&of.name)?, ..of.clone() }))
            .collect::<Result<Vec<_>>>()?;
        owned.into_iter().for_each(|sequence| self.amend(sequence));
        Ok(())
    }

    fn promote(&self, table: &mut Definition, name: &str, is_primary: bool) -> Result<()> {
        let id = index_id(table, name)?;
        is_primary
            .then(|| self.key_name(table, &NewUnique { name: None, columns: Vec::new() }))
            .transpose()?;
        let is_plain = table.shapes.iter().all(|(other, _)| *other != id);
        let index = table.indexes.iter_mut().find(|of| {
            of.id == id
                && of.unique
                && is_plain
                && !of.is_constraint
                && of.storing.is_empty()
                && of.key.iter().all(|part| !part.desc)
        });
        let index = index.ok_or_else(|| {
            SqlState::WrongObjectType.error(format!("index \"{name}\" cannot become a constraint"))
        })?;
        (index.is_constraint, index.is_primary) = (true, is_primary);
        Ok(())
    }

    /// Has the stored rows checked against some constraints, unless those are `NOT VALID`.
    pub(super) fn check_again(
        &self,
        table: &mut Definition,
        is_meant: impl Fn(u32) -> bool,
    ) -> Result<()> {
        if self.is_new(table.id) {
            return Ok(());
        }
        self.check_transactional()?;
        let checks = table.checks.iter_mut().map(|check| (check.id, &mut check.phase));
        for (id, phase) in
            checks.chain(table.foreign_keys.iter_mut().map(|key| (key.id, &mut key.phase)))
        {
            if is_meant(id) && !table.unproven.contains(&id) {
                *phase = Phase::Building;
            }
        }
        Ok(())
    }
}

pub(super) fn restate(table: &mut Definition, texts: &[Restatement]) {
    for (text, _) in table.texts_mut() {
        if let Some(Restatement { new, .. }) = texts.iter().find(|edit| edit.old == *text) {
            text.clone_from(new);
        }
    }
}

fn missing(table: &Definition, name: &str) -> Error {
    SqlState::UndefinedObject
        .error(format!("constraint \"{name}\" of relation \"{}\" does not exist", table.name))
}

/// The table's own id stands for its primary key.
fn index_id(table: &Definition, name: &str) -> Result<u32> {
    let full = in_schema_of(&table.name, name);
    let index = table.indexes.iter().find(|index| index.is_written() && index.name == full);
    index
        .map(|index| index.id)
        .or((table.key_name.as_deref() == Some(name)).then_some(table.id))
        .ok_or_else(|| missing(table, name))
}

fn constraint_id(table: &Definition, name: &str) -> Result<u32> {
    let stored = stored_name(table, name).ok_or_else(|| missing(table, name))?;
    let checks = table.checks.iter().map(|check| (check.id, &check.name));
    let mut all = checks.chain(table.foreign_keys.iter().map(|key| (key.id, &key.name)));
    all.find(|(_, own)| **own == stored).map_or_else(|| index_id(table, name), |(id, _)| Ok(id))
}

fn set_deferral(table: &mut Definition, name: &str, deferral: Deferral) -> Result<()> {
    let id = constraint_id(table, name)?;
    let key = table.foreign_keys.iter().find(|key| key.id == id).ok_or_else(|| {
        SqlState::WrongObjectType.error(format!("constraint \"{name}\" is not a foreign key"))
    })?;
    let mut conduct: Conduct = table.conduct(key);
    conduct.deferral = deferral;
    table.restricted.retain(|(other, _)| *other != id);
    table.restricted.push((id, conduct));
    Ok(())
}

fn comment(table: &mut Definition, part: &Part, text: Option<&String>) -> Result<()> {
    let subject = match part {
        Part::Table => Commented::Table,
        Part::Column(name) => Commented::Column(table.columns[column(table, name)?].id),
        Part::Index(name) => Commented::Index(index_id(table, name)?),
        Part::Constraint(name) => Commented::Constraint(constraint_id(table, name)?),
    };
    table.comments.retain(|(other, _)| *other != subject);
    table.comments.extend(text.map(|text| (subject, text.clone())));
    Ok(())
}

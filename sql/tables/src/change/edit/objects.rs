//! Renames of objects, their comments, and enums (G41).

use super::tables::restate;
use super::{ObjectEdit, Restatement, SequenceOption};
use crate::catalog::{Column, Definition, Dialect, Object, ObjectKind};
use crate::change::Draft;
use crate::error::{Result, SqlState};
use crate::value::NAME_BYTES_MAX;
use std::collections::BTreeSet;

/// The most labels of an enum. Each column of the type has them all.
const LABELS_MAX: usize = 2_000;

fn has_type(column: &Column, id: u32) -> bool {
    column.declared.and_then(|of| of.as_enum()).is_some_and(|of| of.id == id)
}

/// The expressions of a table name its enums without their schemas.
pub(in crate::change) fn check_enums_differ(table: &Definition) -> Result<()> {
    let mut ids = std::collections::BTreeMap::new();
    let mut enums = table.columns.iter().filter_map(|column| column.declared?.as_enum());
    if enums.all(|own| *ids.entry(own.name.rsplit('.').next()).or_insert(own.id) == own.id) {
        return Ok(());
    }
    Err(crate::Error::unsupported("a table with two enums of the same name is not supported"))
}

fn enum_of(labels: &[String]) -> Result<ObjectKind> {
    if labels.len() > LABELS_MAX {
        return Err(
            SqlState::ProgramLimitExceeded.error(format!("an enum can have {LABELS_MAX} labels"))
        );
    }
    let mut seen = BTreeSet::new();
    for label in labels {
        if label.len() > NAME_BYTES_MAX {
            return Err(SqlState::InvalidName
                .error(format!("enum label \"{label}\" has more than {NAME_BYTES_MAX} bytes")));
        }
        if !seen.insert(label) {
            return Err(
                SqlState::DuplicateObject.error(format!("enum label \"{label}\" already exists"))
            );
        }
    }
    Ok(ObjectKind::Enum(labels.to_vec()))
}

impl Draft<'_> {
    pub(in crate::change) fn edit_object(&mut self, name: &str, edit: &ObjectEdit) -> Result<()> {
        match edit {
            ObjectEdit::CreateType(labels) => {
                self.check_qualified("type", name)?;
                self.check_free(name)
                    .map_err(|error| error.with_state(SqlState::DuplicateObject))?;
                self.put_object(None, name, enum_of(labels)?);
            }
            ObjectEdit::SetLabels(labels) => {
                let old = self.known_object(name, false)?;
                let is_renamed = matches!(&old.kind, ObjectKind::Enum(had) if had.iter().any(|label| !labels.contains(label)));
                let renames = old.renames.wrapping_add(is_renamed.into());
                let object = Object { kind: enum_of(labels)?, renames, ..old };
                self.amend_with_columns(object, &Vec::new());
            }
            ObjectEdit::Rename { to, texts } => {
                let object = self.known_object(name, true)?;
                self.check_qualified(object.what(), to)?;
                self.check_free(to)?;
                self.amend_with_columns(Object { name: to.clone(), ..object }, texts);
            }
            ObjectEdit::Comment(comment) => {
                let object = self.known_object(name, false)?;
                self.amend(Object { comment: comment.clone(), ..object });
            }
            ObjectEdit::Sequence(options) => {
                let only_restarts = matches!(options[..], [SequenceOption::Restart(_)]);
                let object = self.known_object(name, !only_restarts)?;
                let table = object.sequence().and_then(|of| self.by_id(of.identity_of?)).cloned();
                let owner = table.as_ref().and_then(|table| Some((table, object.owner_in(table)?)));
                self.set_counting(object, owner, options)?;
            }
            ObjectEdit::DropType => {
                let id = self.known_object(name, false)?.id;
                if let Some(table) = self.tables_with_type(id).first() {
                    return Err(SqlState::DependentObjectsStillExist.error(format!(
                        "cannot drop type {name}: table \"{}\" uses it",
                        table.name
                    )));
                }
                self.objects.insert(id, None);
            }
        }
        Ok(())
    }

    fn tables_with_type(&self, id: u32) -> Vec<Definition> {
        self.tables()
            .filter(|table| table.columns.iter().any(|column| has_type(column, id)))
            .cloned()
            .collect()
    }

    /// Stores an object. If it is a type, its columns get the new version.
    fn amend_with_columns(&mut self, object: Object, texts: &[Restatement]) {
        for mut table in self.tables_with_type(object.id) {
            table
                .columns
                .iter_mut()
                .filter(|column| has_type(column, object.id))
                .for_each(|column| column.declared = object.declared());
            restate(&mut table, texts);
            self.set(table);
        }
        self.amend(object);
    }

    /// Gives a new column's enum its present labels. A batch is planned with other ids.
    pub(in crate::change) fn with_present_type(&self, column: &mut Column) -> Result<()> {
        let Some(of) = column.declared.and_then(|of| of.as_enum()) else { return Ok(()) };
        let present = self.object(&of.name).and_then(Object::declared);
        column.declared =
            Some(present.ok_or_else(|| crate::Error::unknown_object("type", &of.name))?);
        Ok(())
    }

    /// In PostgreSQL's dialect, privileges end with their table, column or object.
    pub(in crate::change) fn revoke_on(&mut self, id: u32, column: Option<u32>) {
        let is_granted = |role: &&Object| {
            role.role().is_some_and(|of| of.grants.iter().any(|grant| grant.on == id))
        };
        let roles = self
            .all_objects()
            .filter(|_| self.catalog.dialect == Dialect::Postgres)
            .filter(is_granted);
        for mut object in Vec::from_iter(roles.cloned()) {
            let ObjectKind::Role(role) = &mut object.kind else { continue };
            role.grants.retain(|grant| {
                grant.on != id || column.is_some_and(|column| grant.columns != [column])
            });
            role.grants
                .iter_mut()
                .filter(|grant| grant.on == id)
                .for_each(|grant| grant.columns.retain(|other| Some(*other) != column));
            self.objects.insert(object.id, Some(object));
        }
    }
}

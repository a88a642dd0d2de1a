//! `ALTER TABLE`.
//!
//! | change | stored rows |
//! |---|---|
//! | a new column, a dropped one, a new name, a looser rule | need no change |
//! | `NOT NULL`, a smaller length, STRING as BYTES or back, `allow_commit_timestamp` | are checked ([`Column::unchecked`]) |
//! | a new constraint | are checked; until then the constraint is `Building` |
//! | a new column with computed values | get the values; until then the column has [`Column::filling`] |

use super::column::{check_commit_timestamp, check_kept, check_numbered, constant, set_precision};
use super::constraint::stored_name;
use super::draft::Draft;
use super::index::check_schema_of_index;
use super::statement::{ColumnDefinition, Expression, TableChange};
use super::table::{COLUMNS_MAX, check_column, check_name_in, deletion, limit};
use crate::catalog::Phase;
use crate::catalog::SameName;
use crate::catalog::proven::length;
use crate::catalog::{Column, Definition, OnDelete, Rule, unknown_column};
use crate::error::{Code, Error, Result, SqlState};
use crate::value::{Type, unbounded};

impl Draft<'_> {
    pub(super) fn alter_table(&mut self, name: &str, change: &TableChange) -> Result<()> {
        let mut table = self.table(name)?.clone();
        match change {
            TableChange::AddColumn { column, if_not_exists } => {
                if *if_not_exists && table.column_named(&column.name).is_some() {
                    return Ok(());
                }
                let is_new = self.is_new(table.id);
                let column = &self.resolved(column)?;
                add_column(&mut table, column, is_new || self.is_transactional)?;
                let index = table.columns.len() - 1;
                if column.not_null && !is_new && !column.has_value() {
                    table.columns[index].unchecked = Some(Rule {
                        data_type: column.data_type,
                        not_null: false,
                        has_future: false,
                        defaults: None,
                    });
                }
                self.complete_column(&mut table, index, column)?;
            }
            TableChange::DropColumn { name } => {
                self.check_unused(&table, name)?;
                let column = table.column_named(name).map(|column| column.id);
                if let Some(user) = self.object_using(&table, column) {
                    let message = format!("cannot drop column `{name}`: {user} uses it");
                    return Err(Error::schema(message).with_column(name));
                }
                self.revoke_on(table.id, column);
                self.check_not_granted("column", name, table.id, column)?;
                drop_column(&mut table, name)?;
                self.drop_identities(table.id, Some(&table));
            }
            TableChange::SetType(new) if super::postgres::needs_widening(&table, new) => {
                super::postgres::widen(&mut table, new)?;
            }
            TableChange::SetType(declared) => {
                let not_null = table.columns[column(&table, &declared.name)?].not_null;
                self.retype(
                    &mut table,
                    &ColumnDefinition { not_null, ..self.resolved(declared)? },
                )?;
                let position = column(&table, &declared.name)?;
                table.columns[position].declared = declared.declared;
            }
            TableChange::SetNotNull { name, not_null } => {
                let old = &table.columns[column(&table, name)?];
                let (proto, precision) = (old.proto.clone(), old.precision);
                let plain = ColumnDefinition {
                    declared: old.declared,
                    ..ColumnDefinition::new(name, old.data_type, *not_null)
                };
                self.retype(&mut table, &ColumnDefinition { proto, precision, ..plain })?;
            }
            TableChange::AlterColumn(expected) => {
                let expected = &self.resolved(expected)?;
                self.retype(&mut table, expected)?;
                self.redeclare(&mut table, expected)?;
                self.note_defaults(&mut table, &expected.name)?;
            }
            TableChange::RenameColumn { name, to } => {
                self.check_unused(&table, name)?;
                self.rename_column(&mut table, name, to)?;
            }
            TableChange::Edit(edit) => self.edit_table(&mut table, edit)?,
            TableChange::Rename { to, synonym } => {
                self.name_sequences(&mut table);
                self.rename_table(&mut table, to, synonym.as_deref())?;
            }
            TableChange::SetOnDelete(action) => set_on_delete(&mut table, *action)?,
            TableChange::SetDefault { name, default } => {
                set_default(&mut table, name, default.as_ref())?;
                self.note_defaults(&mut table, name)?;
                self.drop_identities(table.id, Some(&table));
            }
            TableChange::SetOnUpdate { name, on_update } => {
                set_on_update(&mut table, name, on_update.as_ref())?;
                self.note_defaults(&mut table, name)?;
            }
            TableChange::SetSequence { name, sequence } => {
                self.set_sequence(&mut table, name, sequence, None)?;
                self.note_defaults(&mut table, name)?;
                self.drop_identities(table.id, Some(&table));
            }
            TableChange::AlterIdentity { name, start, skip } => {
                let found = self.identity_of(&table.columns[column(&table, name)?]);
                let Some(sequence) = found.map(|object| object.name.clone()) else {
                    return Err(Error::schema(format!(
                        "column `{name}` is not an identity column"
                    )));
                };
                self.alter_sequence(&sequence, *start, *skip)?;
            }
            TableChange::SetCommitTimestamp { name, is_allowed } => {
                let index = column(&table, name)?;
                let column = &mut table.columns[index];
                check_commit_timestamp(name, &column.data_type, *is_allowed)?;
                if *is_allowed {
                    check_settled(column)?;
                    column.accept_stamps(!self.is_new(table.id));
                } else {
                    column.commit_timestamp = false;
                }
            }
            TableChange::AddCheck(check) => self.add_check(&mut table, check)?,
            TableChange::AddUnique(unique) => self.add_unique(&mut table, unique)?,
            TableChange::AddPrimaryKey(key) => self.add_primary_key(&mut table, key)?,
            TableChange::ReplaceKey { key, proof } => return self.replace_key(table, key, proof),
            TableChange::AddForeignKey(key) => self.add_foreign_key(&mut table, key)?,
            TableChange::DropConstraint { name } => self.drop_constraint(&mut table, name)?,
            TableChange::AddSynonym(name) => self.add_synonym(&mut table, name)?,
            TableChange::DropSynonym(name) => {
                let count = table.synonyms.len();
                table.synonyms.retain(|own| !own.is_same_name(name));
                if table.synonyms.len() == count {
                    let message = format!("table `{}` has no synonym `{name}`", table.name);
                    return Err(
                        Error::new(Code::InvalidDefinition, message).with_table(&table.name)
                    );
                }
            }
            TableChange::SetDeletion(None) if table.deletion.is_none() => {
                let message = format!("table `{}` has no row deletion policy", table.name);
                return Err(Error::new(Code::InvalidDefinition, message).with_table(&table.name));
            }
            TableChange::SetDeletion(policy) => {
                table.deletion = deletion(&table, policy.as_ref())?;
            }
            TableChange::IfExists(change) if lacks(&table, change) => return Ok(()),
            TableChange::IfExists(change) => return self.alter_table(name, change),
        }
        if self.by_id(table.id) != Some(&table) {
            self.set(table);
        }
        Ok(())
    }

    /// Gives a column the type and the `NOT NULL` of a declaration.
    fn retype(&self, table: &mut Definition, expected: &ColumnDefinition) -> Result<()> {
        let is_new = self.is_new(table.id);
        let position = column(table, &expected.name)?;
        self.check_type_stays(table, &table.columns[position], expected)?;
        let is_shared = self.is_shared_key(table, position);
        alter_column(table, expected, is_new, is_shared)?;
        set_precision(&mut table.columns[position], expected.precision)?;
        set_proto(table, expected)
    }

    fn rename_table(&self, table: &mut Definition, to: &str, synonym: Option<&str>) -> Result<()> {
        self.check_qualified("table", to)?;
        for index in table.indexes.iter().filter(|index| index.is_written()) {
            check_schema_of_index(&index.name, to)?;
        }
        let own = table.synonyms.iter().position(|own| own.is_same_name(to));
        match own {
            Some(place) => drop(table.synonyms.remove(place)),
            None if to.is_same_name(&table.name) => {}
            None => self.check_free(to)?,
        }
        let old = std::mem::replace(&mut table.name, to.to_owned());
        match synonym {
            Some(synonym) if synonym.is_same_name(&old) => table.synonyms.push(old),
            Some(synonym) => self.add_synonym(table, synonym)?,
            None => {}
        }
        Ok(())
    }

    /// Checks that a column can be dropped or renamed.
    fn check_unused(&self, table: &Definition, name: &str) -> Result<()> {
        let id = table.columns[column(table, name)?].id;
        let Some(user) = self.user_of_column(table, id) else { return Ok(()) };
        let message = format!("cannot drop or rename column `{name}`: {user} uses it");
        Err(Error::schema(message)
            .with_state(SqlState::DependentObjectsStillExist)
            .with_column(name))
    }

    /// Describes a generated column, a constraint or a row deletion policy that uses a column.
    fn user_of_column(&self, table: &Definition, id: u32) -> Option<String> {
        let in_formula = |formula: &Option<crate::catalog::Formula>| {
            formula.as_ref().is_some_and(|formula| formula.uses.contains(&id))
        };
        let generated = table.columns.iter().find(|column| in_formula(&column.generated));
        let check = table.checks.iter().find(|check| check.formula.uses.contains(&id));
        let all =
            self.tables().flat_map(|from| from.foreign_keys.iter().map(move |key| (from, key)));
        let key = all.into_iter().find(|(from, key)| {
            (from.id == table.id && key.columns.contains(&id))
                || (key.table == table.id && key.referenced.contains(&id))
        });
        let described = |column: &Column| {
            if !column.serves_index {
                return format!("generated column `{}`", column.name);
            }
            let index = table.indexes.iter().find(|index| index.has_column(column.id));
            index.map_or("a new index".to_owned(), |index| format!("index `{}`", index.name))
        };
        generated
            .map(described)
            .or_else(|| check.map(|check| format!("constraint `{}`", check.name)))
            .or_else(|| key.map(|(_, key)| format!("foreign key `{}`", key.name)))
            .or_else(|| {
                let policy = table.deletion.filter(|policy| policy.column == id);
                policy.map(|_| "the row deletion policy".to_owned())
            })
    }

    /// Checks that a column keeps its type if stored values or proven constraints depend on it.
    fn check_type_stays(
        &self,
        table: &Definition,
        old: &Column,
        new: &ColumnDefinition,
    ) -> Result<()> {
        if !is_recoded(old.data_type, new.data_type) && old.proto == new.proto {
            return Ok(());
        }
        let reason = match self.user_of_column(table, old.id) {
            Some(_) if old.fields.as_deref().is_some() => {
                "an expression of the table reads its fields".to_owned()
            }
            Some(user) => format!("{user} uses it"),
            None => return Ok(()),
        };
        let message = format!("cannot change the type of column `{}`: {reason}", old.name);
        Err(Error::schema(message).with_column(&old.name))
    }

    pub(super) fn rename_column(&self, table: &mut Definition, name: &str, to: &str) -> Result<()> {
        check_name_in(self.catalog.dialect, "column", to)?;
        let column = column(table, name)?;
        if table.columns[column].name != to
            && !table.columns[column].name.is_same_name(to)
            && table.column_named(to).is_some()
        {
            let message = format!("table `{}` already has a column `{to}`", table.name);
            return Err(Error::schema(message).with_state(SqlState::DuplicateColumn));
        }
        if self.is_shared_key(table, column) {
            let message = format!(
                "cannot rename column `{name}`: interleaved tables have it in their primary keys too"
            );
            return Err(Error::schema(message));
        }
        table.columns[column].name = to.to_owned();
        Ok(())
    }

    /// Whether the column at this position is also in the primary key of a parent or child table.
    fn is_shared_key(&self, table: &Definition, index: usize) -> bool {
        let inherited = table.parent.and_then(|parent| self.by_id(parent.parent));
        let inherited = inherited.map_or(0, |parent| parent.key.len());
        let part = table.key.iter().position(|part| part.column == table.columns[index].id);
        part.is_some_and(|part| part < inherited || !self.children_of(table.id).is_empty())
    }

    /// Applies the clauses of `ALTER COLUMN` after the type. The column loses a `DEFAULT` or an
    /// `ON UPDATE` that the statement does not repeat.
    fn redeclare(&self, table: &mut Definition, expected: &ColumnDefinition) -> Result<()> {
        let name = &expected.name;
        let index = column(table, &expected.name)?;
        let old = &table.columns[index];
        let identity = self.identity_of(old);
        check_kept(old, identity, expected)?;
        let is_computed = old.generated.is_some() || identity.is_some();
        set_on_update(table, name, expected.on_update.as_ref())?;
        match &expected.sequence {
            _ if is_computed => Ok(()),
            Some(sequence) => self.set_sequence(table, name, sequence, expected.default.as_ref()),
            None => set_default(table, name, expected.default.as_ref()),
        }
    }

    pub(super) fn set_numbered_default(
        &mut self,
        table: &str,
        name: &str,
        default: &Expression,
        sequence: &str,
    ) -> Result<()> {
        let mut table = self.table(table)?.clone();
        self.set_sequence(&mut table, name, sequence, Some(default))?;
        self.note_defaults(&mut table, name)?;
        self.drop_identities(table.id, Some(&table));
        self.set(table);
        Ok(())
    }

    /// Makes a sequence the default of a column, or an expression that contains a call of it.
    fn set_sequence(
        &self,
        table: &mut Definition,
        name: &str,
        sequence: &str,
        default: Option<&Expression>,
    ) -> Result<()> {
        let id = self.named_sequence(sequence)?;
        let index = column(table, name)?;
        if default.is_none() {
            check_numbered(name, &table.columns[index].data_type)?;
        }
        set_default(table, name, default)?;
        table.columns[index].sequence = Some(id);
        Ok(())
    }

    /// Finishes the check of a column's stored rows. If `satisfied` is true, the new rule stays.
    /// Otherwise the column reverts to its former rule and defaults. Returns `false` if the check
    /// has already finished.
    pub fn end_check(&mut self, table: u32, column: u32, satisfied: bool) -> bool {
        let Some(mut table) = self.by_id(table).cloned() else { return false };
        let found = table.columns.iter_mut().find(|found| found.id == column);
        let Some(column) = found else { return false };
        match (&column.unchecked, satisfied) {
            (None, _) => return false,
            (Some(_), true) => column.unchecked = None,
            (Some(_), false) => column.revert(),
        }
        self.set(table);
        true
    }
}

/// Whether a change drops a column, a constraint or another part that the table does not have.
fn lacks(table: &Definition, change: &TableChange) -> bool {
    match change {
        TableChange::DropColumn { name } => column(table, name).is_err(),
        TableChange::DropConstraint { name } => stored_name(table, name).is_none(),
        TableChange::DropSynonym(name) => !table.synonyms.iter().any(|own| own.is_same_name(name)),
        TableChange::SetDeletion(None) => table.deletion.is_none(),
        _ => false,
    }
}

pub(super) fn column(table: &Definition, name: &str) -> Result<usize> {
    let found = table.columns.iter().position(|column| column.name.is_same_name(name));
    let names = table.columns.iter().map(|column| &column.name[..]);
    found.ok_or_else(|| unknown_column(&table.name, name, names))
}

fn add_column(table: &mut Definition, added: &ColumnDefinition, is_new: bool) -> Result<()> {
    check_column(added)?;
    let name = &added.name;
    if table.column_named(name).is_some() {
        let message = format!("table `{}` already has a column `{name}`", table.name);
        return Err(Error::schema(message)
            .with_state(SqlState::DuplicateColumn)
            .with_hint("ADD COLUMN IF NOT EXISTS keeps the existing column"));
    }
    if table.columns.len() >= COLUMNS_MAX {
        return Err(limit(format!("a table can have at most {COLUMNS_MAX} columns")));
    }

    if added.not_null && !is_new && !added.has_value() {
        let message =
            format!("a new column cannot be NOT NULL: the rows of `{}` lack it", table.name);
        return Err(Error::new(Code::NewColumnNotNull, message)
            .with_table(&table.name)
            .with_column(name)
            .with_hint(format!(
                "give it a DEFAULT, or add it without NOT NULL, fill it, then run ALTER TABLE {} \
             ALTER COLUMN {name} {} NOT NULL",
                table.name, added.data_type
            )));
    }
    let plain = Column::new(table.next_column, name, added.data_type, added.not_null);
    table.columns.push(Column { proto: added.proto.clone(), declared: added.declared, ..plain });
    table.next_column += 1;
    Ok(())
}

fn drop_column(table: &mut Definition, name: &str) -> Result<()> {
    let position = column(table, name)?;
    let id = table.columns[position].id;
    if table.key.iter().any(|part| part.column == id) {
        let message = format!("cannot drop column `{name}`: it is part of the primary key");
        return Err(Error::new(Code::InvalidDefinition, message)
            .with_table(&table.name)
            .with_column(name));
    }
    if let Some(index) = index_with(table, id, true) {
        let message = format!("cannot drop column `{name}`: index `{index}` contains it");
        return Err(Error::schema(message).with_hint(format!("drop index `{index}` first")));
    }
    // A dropped index may still have entries to delete. They can be found only while the index's
    // columns exist.
    if let Some(index) = table.indexes.iter().find(|index| index.has_column(id)) {
        let message =
            format!("cannot drop column `{name}` yet: index `{}` is being deleted", index.name);
        return Err(Error::schema(message).with_hint("try again in a moment"));
    }
    table.columns.remove(position);
    Ok(())
}

/// Returns the name of an index that has the column in its key or, if `stored` is true, among its
/// stored columns.
fn index_with(table: &Definition, column: u32, stored: bool) -> Option<&str> {
    let mut written = table.indexes.iter().filter(|index| index.is_written());
    let contains = |index: &&crate::catalog::Index| {
        index.key.iter().any(|part| part.column == column)
            || (stored && index.storing.contains(&column))
    };
    written.find(contains).map(|index| &index.name[..])
}

fn is_recoded(old: Type, new: Type) -> bool {
    match (old, new) {
        (Type::Array(old), Type::Array(new)) => is_recoded(old.into(), new.into()),
        (Type::String(_), Type::Bytes(_)) | (Type::Bytes(_), Type::String(_)) => true,
        _ => false,
    }
}

/// Changes the type and `NOT NULL`. `is_shared`: interleaved tables have the column in their keys.
fn alter_column(
    table: &mut Definition,
    expected: &ColumnDefinition,
    is_new: bool,
    is_shared: bool,
) -> Result<()> {
    check_column(expected)?;
    let position = column(table, &expected.name)?;
    let name = table.columns[position].name.clone();
    let column = &table.columns[position];
    if column.data_type == expected.data_type && column.not_null == expected.not_null {
        return Ok(());
    }
    let is_recoded = is_recoded(column.data_type, expected.data_type);
    // A vector index stores a STRING as BYTES.
    let has_it = |index: &&crate::catalog::Index| {
        index.is_written() && index.vectors.is_none() && index.has_column(column.id)
    };
    if is_recoded
        && !is_new
        && let Some(index) = table.indexes.iter().find(has_it).map(|index| &index.name)
    {
        let message =
            format!("cannot change the type of column `{name}`: index `{index}` contains it");
        return Err(Error::schema(message));
    }
    let missing = column.missing_value().map(|value| value.recoded(&expected.data_type));
    if is_recoded
        && missing.is_some_and(|value| value.coerce(&unbounded(&expected.data_type)).is_err())
    {
        let message = format!("column `{name}` was added with a default that is not valid UTF-8");
        return Err(Error::new(Code::StoredValueMismatch, message).with_column(&name));
    }
    if !is_recoded && !column.data_type.same_kind(&expected.data_type) {
        let message = format!(
            "cannot change column `{name}` from {} to {}",
            column.data_type, expected.data_type
        );
        return Err(Error::new(Code::InvalidDefinition, message)
            .with_column(&name)
            .with_hint("STRING can become BYTES and back; lengths and NOT NULL can change"));
    }
    if column.is_tokenlist() != expected.data_type.has_tokens() {
        return Err(Error::schema(format!("cannot change column `{name}` to or from TOKENLIST")));
    }
    let mut late_key =
        table.unique_constraints().filter(|index| index.is_primary).flat_map(|index| &index.key);
    if !expected.not_null && late_key.any(|part| part.column == column.id) {
        return Err(SqlState::InvalidTableDefinition
            .error(format!("column \"{name}\" is in a primary key")));
    }
    drop(late_key);
    let keeps_keys = expected.not_null == column.not_null && (is_new || !is_recoded);
    if table.key.iter().any(|part| part.column == column.id) && (is_shared || !keeps_keys) {
        let message = format!("cannot change column `{name}`: it is part of the primary key");
        let hint = "only the length of a key column can change, and only if no interleaved table shares it";
        return Err(Error::new(Code::InvalidDefinition, message)
            .with_column(&name)
            .with_hint(hint));
    }
    check_settled(column)?;
    let stricter = is_recoded
        || (expected.not_null && !column.not_null)
        || length(&expected.data_type) < length(&column.data_type);
    let data_type = column.data_type;
    let not_null = column.not_null;
    let before = Rule { data_type, not_null, has_future: false, defaults: None };
    let column = &mut table.columns[position];
    column.set_type(expected.data_type);
    column.not_null = expected.not_null;
    column.has_mixed_arrays |= is_recoded && !is_new && matches!(data_type, Type::Array(_));
    column.unchecked = (stricter && !is_new).then_some(before);
    Ok(())
}

/// Sets or removes a column's protocol buffer type, after the other changes to the column have been
/// applied.
fn set_proto(table: &mut Definition, expected: &ColumnDefinition) -> Result<()> {
    let position = column(table, &expected.name)?;
    if table.columns[position].proto == expected.proto {
        return Ok(());
    }
    table.columns[position].proto.clone_from(&expected.proto);
    let changed = &table.columns[position];
    let refuse = |why: &str| {
        Error::schema(format!("cannot change the type of column `{}`: {why}", changed.name))
    };
    if table.key.iter().any(|part| part.column == changed.id) {
        return Err(refuse("it is part of the primary key").with_code(Code::InvalidDefinition));
    }
    if let Some(index) = index_with(table, changed.id, false).filter(|_| changed.is_message()) {
        return Err(refuse(&format!("index `{index}` contains it")));
    }
    // If the row check failed, it would restore the old data type but not the old protocol buffer
    // type. The change must therefore not need a check.
    if changed.unchecked.is_some() {
        return Err(refuse("its rows need a check").with_hint(
            "first change only between the protocol buffer type and BYTES(MAX) or INT64",
        ));
    }
    Ok(())
}

/// Rejects a change to a column while the stored rows are being checked against its new rule.
fn check_settled(column: &Column) -> Result<()> {
    if column.unchecked.is_none() && !column.filling {
        return Ok(());
    }
    let message =
        format!("cannot change column `{}`: the rows are still being checked", column.name);
    Err(Error::schema(message).with_hint("SHOW JOBS shows the progress"))
}

/// Rejects the use of a column's length while the stored rows are being checked against it.
pub(super) fn check_length_settled(column: &Column) -> Result<()> {
    if column.unchecked.as_ref().is_none_or(|former| former.data_type == column.data_type) {
        return Ok(());
    }
    let message = format!("cannot use column `{}` yet: its values are being checked", column.name);
    Err(Error::schema(message).with_hint("SHOW JOBS shows the progress"))
}

fn set_default(table: &mut Definition, name: &str, default: Option<&Expression>) -> Result<()> {
    let index = column(table, name)?;
    if table.columns[index].generated.is_some() {
        let message = format!("column `{name}` is generated, so it cannot have a default");
        return Err(Error::schema(message));
    }
    if default.is_some() && table.columns[index].vector_length.is_some() {
        let message = format!("column `{name}` has a vector_length, so it cannot have a default");
        return Err(Error::schema(message));
    }
    let default = default.map(|text| constant(table, name, text)).transpose()?;
    let column = &mut table.columns[index];
    (column.default, column.sequence, column.numbering) = (default, None, None);
    Ok(())
}

fn set_on_update(table: &mut Definition, name: &str, value: Option<&Expression>) -> Result<()> {
    let index = column(table, name)?;
    if value.is_some() && table.columns[index].generated.is_some() {
        let message = format!("column `{name}` is generated, so it cannot have ON UPDATE");
        return Err(Error::schema(message));
    }
    table.columns[index].on_update = value.map(|text| constant(table, name, text)).transpose()?;
    Ok(())
}

fn set_on_delete(table: &mut Definition, action: OnDelete) -> Result<()> {
    if table.is_loose || table.parent_rule.is_some_and(|rule| rule.phase == Phase::Building) {
        let message = format!("the rows of table `{}` need no parent row", table.name);
        return Err(Error::schema(message).with_hint("first SET INTERLEAVE IN PARENT"));
    }
    let Some(parent) = &mut table.parent else {
        let message = format!("table `{}` is not interleaved in another one", table.name);
        return Err(Error::new(Code::InvalidDefinition, message).with_table(&table.name));
    };
    parent.on_delete = action;
    Ok(())
}

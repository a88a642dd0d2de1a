//! The rules that only PostgreSQL's dialect has: its default names, and late primary keys.

use super::alter::column;
use super::draft::Draft;
use super::statement::{ColumnDefinition, CreateIndex, NewUnique};
use super::table::key_columns;
pub use crate::catalog::clauses::{default_name, in_schema_of};
use crate::catalog::{Definition, Dialect, Object, ObjectKind, Phase, SameName, Sequence};
use crate::error::{Code, Error, Result};
use crate::postgres::{BaseType, Declared};

impl Draft<'_> {
    /// A name such as `users_mail_key`, without a schema. `more` are tables outside the draft.
    pub(super) fn free_name(
        &self,
        table: &str,
        columns: &[String],
        suffix: &str,
        more: &[&Definition],
    ) -> String {
        let is_taken = |name: &str| {
            let full = in_schema_of(table, name);
            let has_it =
                |table: &Definition| table.has_constraint(name) || table.has_constraint(&full);
            self.check_free(&full).is_err() || more.iter().any(|table| has_it(table))
        };
        let mut name = default_name(table, &columns.join("_"), suffix);
        let mut number = 0;
        while is_taken(&name) {
            number += 1;
            name = default_name(table, &columns.join("_"), &format!("{suffix}{number}"));
        }
        name
    }

    /// The name of a check includes its column, if it has only one.
    pub(super) fn check_name(&self, table: &Definition, used: &[String]) -> String {
        let is_single = used.iter().all(|name| *name == used[0]);
        self.free_name(
            &table.name,
            used.get(..usize::from(is_single)).unwrap_or(&[]),
            "check",
            &[table],
        )
    }

    pub(super) fn index_name_of(
        &self,
        CreateIndex { name, table, columns, storing, clauses, .. }: &CreateIndex,
    ) -> String {
        match self.catalog.dialect {
            _ if name.is_empty() => {
                // The name of a hidden column ends with a dollar sign and a number.
                let label = |name: &String| {
                    name.rsplit_once('$')
                        .filter(|_| clauses.shape.is_some())
                        .map_or(&name[..], |(label, _)| label)
                        .to_owned()
                };
                let columns = columns.iter().map(|(name, _)| name).chain(storing).map(label);
                let columns = Vec::from_iter(columns.filter(|label| !label.is_empty()));
                in_schema_of(table, &self.free_name(table, &columns, "idx", &[]))
            }
            Dialect::GoogleSql => name.clone(),
            Dialect::Postgres => in_schema_of(table, name),
        }
    }

    pub(super) fn key_name(&self, table: &Definition, key: &NewUnique) -> Result<String> {
        if table.key_name.is_some() || table.unique_constraints().any(|index| index.is_primary) {
            let message =
                format!("multiple primary keys for table `{}` are not allowed", table.name);
            return Err(Error::new(Code::InvalidDefinition, message));
        }
        Ok(key.name.clone().unwrap_or_else(|| self.free_name(&table.name, &[], "pkey", &[table])))
    }

    pub(super) fn add_primary_key(
        &mut self,
        table: &mut Definition,
        key: &NewUnique,
    ) -> Result<()> {
        let name = Some(self.key_name(table, key)?);
        self.add_unique(table, &NewUnique { name, ..key.clone() })?;
        table.indexes.last_mut().into_iter().for_each(|index| index.is_primary = true);
        Ok(())
    }

    /// Replaces a table without rows by one with another key. Nothing else may refer to its id.
    pub(super) fn replace_key(
        &mut self,
        old: Definition,
        key: &NewUnique,
        proof: &str,
    ) -> Result<()> {
        let mut table = old.clone();
        table
            .checks
            .retain(|check| !(check.name.is_same_name(proof) && check.phase == Phase::Public));
        let is_proven = table.checks.len() < old.checks.len();
        let is_referred_to =
            self.tables().flat_map(|from| &from.foreign_keys).any(|key| key.table == old.id)
                || self.object_using(&old, None).is_some()
                || self.check_not_granted("table", &old.name, old.id, None).is_err();
        if !is_proven || is_referred_to || !old.watches.is_empty() {
            return Err(Error::schema(format!("the key of table `{}` is in use", old.name)));
        }
        table.key_name = Some(self.key_name(&old, key)?);
        table.columns.retain(|column| !column.is_internal());
        let parts = Vec::from_iter(key.columns.iter().map(|name| (name.clone(), false)));
        table.key = key_columns("the primary key", &parts, &table.columns)?;
        for name in &key.columns {
            let position = column(&table, name)?;
            table.columns[position].not_null = true;
        }
        let mut table = Definition { id: self.take_id(), ..table.at_rest() };
        for index in &mut table.indexes {
            index.id = self.take_id();
        }
        for id in table.columns.iter().filter_map(|column| column.sequence) {
            self.hand_over(id, old.id, table.id);
        }
        self.remove(old.id);
        self.drop_identities(old.id, None);
        self.set(table);
        Ok(())
    }

    /// Gives the sequence of an identity column to another table. It keeps its counter.
    fn hand_over(&mut self, id: u32, from: u32, to: u32) {
        let Some(object) = self.all_objects().find(|object| object.id == id).cloned() else {
            return;
        };
        if let Some(sequence) =
            object.sequence().filter(|sequence| sequence.identity_of == Some(from))
        {
            let kind = ObjectKind::Sequence(Sequence { identity_of: Some(to), ..sequence.clone() });
            self.objects.insert(id, Some(Object { kind, ..object }));
            self.continued.insert(id);
        }
    }
}

/// Whether a new type needs [`widen`]. Texts and bytes otherwise change as in GoogleSQL.
pub(super) fn needs_widening(table: &Definition, new: &ColumnDefinition) -> bool {
    let old = table.column_named(&new.name).and_then(|old| old.declared);
    let is_plain =
        |of: Declared| matches!(of.base, BaseType::Bytea | BaseType::Text | BaseType::Varchar);
    new.declared.is_some_and(|new| {
        old.is_none_or(|old| new.includes(old) || !is_plain(old) || !is_plain(new))
    })
}

/// `ALTER COLUMN … TYPE`, if no stored value has to change.
pub(super) fn widen(table: &mut Definition, new: &ColumnDefinition) -> Result<()> {
    let position = column(table, &new.name)?;
    let old = &mut table.columns[position];
    let is_wider = new.declared.zip(old.declared).is_some_and(|(new, old)| new.includes(old));
    if !is_wider || !old.data_type.same_kind(&new.data_type) || old.unchecked.is_some() {
        return Err(Error::unsupported("ALTER COLUMN TYPE is supported only for a wider type"));
    }
    (old.data_type, old.declared) = (new.data_type, new.declared);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_name_loses_the_end_of_its_longer_part() {
        assert_eq!(default_name("shop.users", "mail", "key"), "users_mail_key");
        assert_eq!(default_name("users", "", "pkey"), "users_pkey");
        let name = default_name(&"é".repeat(40), "mail", "fkey");
        assert_eq!(name, format!("{}_mail_fkey", "é".repeat(26)));
    }
}

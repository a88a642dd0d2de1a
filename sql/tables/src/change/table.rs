//! The rules for `CREATE TABLE` and `DROP TABLE`.

use super::constraint::may_serve;
use super::draft::{Draft, check_reserved};
use super::statement::{ColumnDefinition, CreateTable};
use crate::catalog::SameName;
use crate::catalog::unknown_column;
use crate::catalog::{Column, Definition, Deletion, Dialect, Interleave, KeyColumn, Sequence};
use crate::catalog::{Object, ObjectKind};
use crate::error::{Code, Error, ErrorKind, Result, SqlState};
use crate::value::{BaseType, NAME_BYTES_MAX, Type, kind_name};
use std::collections::BTreeSet;

/// The maximum number of columns per table (as in Cloud Spanner).
pub const COLUMNS_MAX: usize = 1_024;
/// The maximum number of columns in a primary key or an index (as in Cloud Spanner).
pub const KEY_PARTS_MAX: usize = 16;
/// The maximum interleaving depth, counting the root table (as in Cloud Spanner).
pub const DEPTH_MAX: usize = 7;
/// The maximum number of tables per database (as in Cloud Spanner).
pub const TABLES_MAX: usize = 5_000;
/// The maximum name length, in characters (as in Cloud Spanner).
pub const NAME_CHARS_MAX: usize = 128;
/// The maximum length of a `STRING(n)`, in characters (as in Cloud Spanner).
pub const STRING_CHARS_MAX: u32 = 2_621_440;
/// The maximum length of a `BYTES(n)`, in bytes (as in Cloud Spanner).
pub const BYTES_MAX: u32 = 10_485_760;

/// What can have a name with characters outside ASCII.
const IN_ANY_SCRIPT: [&str; 7] =
    ["table", "column", "synonym", "index", "constraint", "view", "sequence"];

impl CreateTable {
    /// Gives a table without a primary key a hidden identity column as its key.
    pub fn ensure_key(&mut self, ascends: bool) {
        if self.primary_key.is_some() {
            return;
        }
        let mut name = "rowid".to_owned();
        while self.columns.iter().any(|column| column.name.is_same_name(&name)) {
            name.push('_');
        }
        let identity = Some(Sequence { start: 1, ..Sequence::default() });
        let declared = self.columns.iter().find_map(|column| column.declared);
        let declared = declared.map(|_| BaseType::Int8.into());
        let key = ColumnDefinition { declared, ..ColumnDefinition::new(&name, Type::Int64, true) };
        self.columns.push(ColumnDefinition { identity, ascends, hidden: true, ..key });
        self.primary_key = Some(vec![(name, false)]);
    }
}

impl Draft<'_> {
    pub(super) fn create_table(&mut self, statement: &CreateTable) -> Result<()> {
        let name = &statement.name;
        if statement.if_not_exists && self.find(name).is_some() {
            return Ok(());
        }
        self.check_qualified("table", name)?;
        check_reserved(name)?;
        self.check_free(name).map_err(|error| {
            error.with_hint("CREATE TABLE IF NOT EXISTS keeps the existing table")
        })?;
        if self.tables().count() >= TABLES_MAX {
            return Err(limit(format!("a database can have at most {TABLES_MAX} tables")));
        }
        let resolved = statement.columns.iter().map(|column| self.resolved(column));
        let mut statement =
            CreateTable { columns: resolved.collect::<Result<_>>()?, ..statement.clone() };
        if self.catalog.dialect == Dialect::Postgres
            && statement.primary_key.is_some()
            && statement.columns.iter().all(|column| !column.hidden || column.generated.is_some())
        {
            statement.key_name.get_or_insert_with(|| self.free_name(name, &[], "pkey", &[]));
        }
        let ascends = !self.is_strict && !self.reverses_bits();
        if statement.interleave.is_none() && !statement.columns.is_empty() {
            statement.ensure_key(ascends);
        }
        if self.catalog.dialect == Dialect::Postgres && statement.columns.is_empty() {
            statement.ensure_key(ascends);
            statement.columns.iter_mut().for_each(|key| key.declared = Some(BaseType::Int8.into()));
        }
        let statement = &statement;
        let columns = columns(statement)?;
        let key = key(statement, &columns)?;
        let parent = self.interleave(statement, &columns, &key)?;
        let mut table = Definition {
            parent,
            key_name: statement.key_name.clone(),
            ..Definition::new(self.take_id(), name, columns, key)
        };
        for (index, column) in statement.columns.iter().enumerate() {
            self.complete_column(&mut table, index, column)?;
        }
        statement.checks.iter().try_for_each(|check| self.add_check(&mut table, check))?;
        for synonym in &statement.synonyms {
            self.add_synonym(&mut table, synonym)?;
        }
        statement.uniques.iter().try_for_each(|unique| self.add_unique(&mut table, unique))?;
        for key in &statement.foreign_keys {
            self.add_foreign_key(&mut table, key)?;
        }
        table.deletion = deletion(&table, statement.deletion.as_ref())?;
        self.follow_parent(&mut table);
        table.watches = self.watches_of(&table);
        self.set(table);
        Ok(())
    }

    pub(super) fn add_synonym(&self, table: &mut Definition, name: &str) -> Result<()> {
        self.check_qualified("synonym", name)?;
        self.check_free(name)?;
        table.synonyms.push(name.to_owned());
        Ok(())
    }

    pub(super) fn drop_table(
        &mut self,
        name: &str,
        if_exists: bool,
        with_indexes: bool,
    ) -> Result<()> {
        if if_exists && self.find(name).is_none() {
            return Ok(());
        }
        let table = self.table(name)?;
        let refuse = |why: &str, names: &[&str], hint: &str| {
            let message =
                format!("cannot drop table `{}` while {why}: {}", table.name, names.join(", "));
            Err(Error::schema(message)
                .with_state(SqlState::DependentObjectsStillExist)
                .with_hint(hint))
        };
        let children = self.children_of(table.id);
        if !children.is_empty() {
            let why = "other tables are interleaved in it";
            return refuse(why, &children, "drop those tables first");
        }
        let indexes = table.indexes.iter().filter(|index| index.is_written() && !index.is_managed);
        let indexes = indexes.filter(|index| !index.is_constraint && !with_indexes);
        let indexes: Vec<&str> = indexes.map(|index| &index.name[..]).collect();
        if !indexes.is_empty() {
            return refuse("it has indexes", &indexes, "drop those indexes first, or add CASCADE");
        }
        let refers = |other: &&Definition| {
            other.id != table.id && other.foreign_keys.iter().any(|key| key.table == table.id)
        };
        let referring: Vec<&str> = self.tables().filter(refers).map(|t| &t.name[..]).collect();
        if !referring.is_empty() {
            let why = "other tables have foreign keys to it";
            return refuse(why, &referring, "drop those foreign keys first");
        }
        let table = table.clone();
        let is_own = |object: &&Object| matches!(&object.kind, ObjectKind::VectorIndex(index) if index.table == table.id);
        let own = self.all_objects().filter(is_own).filter(|_| with_indexes);
        let own = Vec::from_iter(own.map(|object| (object.id, None)));
        self.objects.extend(own);
        if let Some(user) = self.object_using(&table, None) {
            return Err(Error::schema(format!(
                "cannot drop table `{}`: {user} uses it",
                table.name
            )));
        }
        let Definition { id, name, foreign_keys: referenced, materialized, .. } = table;
        self.revoke_on(id, None);
        self.check_not_granted("table", &name, id, None)?;
        self.objects.extend(materialized.map(|of| (of.view, None)));
        self.remove(id);
        self.drop_identities(id, None);
        for key in &referenced {
            if let Some(mut other) = self.by_id(key.table).cloned() {
                self.release_indexes(&mut other, &may_serve(id, &referenced));
                if self.by_id(other.id) != Some(&other) {
                    self.set(other);
                }
            }
        }
        Ok(())
    }

    fn interleave(
        &self,
        statement: &CreateTable,
        columns: &[Column],
        key: &[KeyColumn],
    ) -> Result<Option<Interleave>> {
        let Some((parent, on_delete)) = &statement.interleave else { return Ok(None) };
        let parent = self.table(parent)?;
        if self.depth(parent) + 2 > DEPTH_MAX {
            return Err(limit(format!(
                "tables can be interleaved at most {DEPTH_MAX} levels deep"
            )));
        }
        // The parent's key would get its former length back if the check failed.
        let mut shared = parent.key.iter().filter_map(|part| parent.column(part.column));
        shared.try_for_each(super::alter::check_length_settled)?;
        check_child_key(&statement.name, columns, key, parent)?;
        Ok(Some(Interleave { parent: parent.id, on_delete: *on_delete }))
    }

    /// Returns how many ancestors a table has.
    fn depth(&self, table: &Definition) -> usize {
        let above = |table: &&Definition| self.by_id(table.parent?.parent);
        std::iter::successors(Some(table), above).count() - 1
    }
}

/// Finds the column that a row deletion policy names, and checks its type.
pub(super) fn deletion(
    table: &Definition,
    declared: Option<&(String, u32)>,
) -> Result<Option<Deletion>> {
    let Some((name, days)) = declared else { return Ok(None) };
    let names = table.columns.iter().map(|column| &column.name[..]);
    let column = table
        .column_named(name)
        .ok_or_else(|| in_definition(unknown_column(&table.name, name, names)))?;
    if column.data_type != Type::Timestamp {
        let message = format!(
            "a row deletion policy needs a TIMESTAMP, but column `{name}` is {}",
            column.data_type
        );
        return Err(Error::new(Code::InvalidDefinition, message)
            .with_table(&table.name)
            .with_column(name));
    }
    Ok(Some(Deletion { column: column.id, days: *days }))
}

/// Gives the error for an unknown column the code that it has inside a definition.
pub(super) fn in_definition(error: Error) -> Error {
    match error.code() {
        Code::UnknownColumn => error.with_code(Code::UnknownColumnInDefinition),
        _ => error,
    }
}

pub(super) fn limit(message: String) -> Error {
    Error::new(ErrorKind::Limit, message)
}

/// In PostgreSQL's dialect, a name can have any character except a dot (G12).
pub(super) fn check_name_in(dialect: Dialect, what: &str, name: &str) -> Result<()> {
    match dialect {
        Dialect::GoogleSql => check_name(what, name),
        Dialect::Postgres if (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.contains('.') => {
            Ok(())
        }
        Dialect::Postgres => Err(Error::unsupported(format!(
            "the {what} name `{name}` is not supported: it must have 1 to {NAME_BYTES_MAX} bytes, and no dot"
        ))),
    }
}

pub(super) fn check_name(what: &str, name: &str) -> Result<()> {
    if name.chars().count() > NAME_CHARS_MAX {
        return Err(limit(format!("a {what} name can have at most {NAME_CHARS_MAX} characters")));
    }
    // Many scripts need marks and joiners, which Unicode does not count as letters.
    let is_letter = |c: char| {
        if c.is_ascii() {
            c.is_ascii_alphabetic() || c == '_'
        } else {
            IN_ANY_SCRIPT.contains(&what) && !c.is_whitespace() && !c.is_control()
        }
    };
    if !name.starts_with(is_letter) || !name.chars().all(|c| is_letter(c) || c.is_ascii_digit()) {
        return Err(Error::schema(format!(
            "invalid {what} name `{name}`: use letters, digits and underscores, and no digit first"
        )));
    }
    Ok(())
}

fn columns(statement: &CreateTable) -> Result<Vec<Column>> {
    if statement.columns.len() > COLUMNS_MAX {
        return Err(limit(format!(
            "table `{}` has {} columns; the limit is {COLUMNS_MAX}",
            statement.name,
            statement.columns.len()
        )));
    }
    let mut names = BTreeSet::new();
    let mut columns = Vec::new();
    for (column, id) in statement.columns.iter().zip(1..) {
        check_column(column)?;
        if !names.insert(column.name.to_lowercase()) {
            let error = Error::schema(format!("column `{}` is declared twice", column.name));
            return Err(error.with_state(SqlState::DuplicateColumn));
        }
        let plain = Column::new(id, &column.name, column.data_type, column.not_null);
        columns.push(Column { proto: column.proto.clone(), declared: column.declared, ..plain });
    }
    Ok(columns)
}

/// Checks a declared column's name and type.
pub(super) fn check_column(column: &ColumnDefinition) -> Result<()> {
    let dialect = if column.declared.is_some() { Dialect::Postgres } else { Dialect::GoogleSql };
    check_name_in(dialect, "column", &column.name)?;
    let data_type = match column.data_type {
        Type::Array(element) => element.into(),
        data_type => data_type,
    };
    let (length, max) = match data_type {
        Type::String(Some(length)) => (length, STRING_CHARS_MAX),
        Type::Bytes(Some(length)) => (length, BYTES_MAX),
        Type::Struct | Type::Interval | Type::Decimal if column.declared.is_none() => {
            let message = format!("column `{}` cannot have type {}", column.name, column.data_type);
            return Err(Error::schema(message));
        }
        _ => return Ok(()),
    };
    if length == 0 || length > max {
        return Err(limit(format!(
            "the length of column `{}` must be from 1 to {max}, not {length}",
            column.name
        )));
    }
    Ok(())
}

fn key(statement: &CreateTable, columns: &[Column]) -> Result<Vec<KeyColumn>> {
    let Some(declared) = &statement.primary_key else {
        return Err(Error::new(
            Code::InvalidDefinition,
            format!("table `{}` has no primary key", statement.name),
        )
        .with_table(&statement.name)
        .with_hint("write PRIMARY KEY (column, …) after the closing parenthesis"));
    };
    key_columns("the primary key", declared, columns)
}

/// Resolves a key's columns, rejecting unknown and duplicate ones.
pub(super) fn key_columns(
    of: &str,
    declared: &[(String, bool)],
    columns: &[Column],
) -> Result<Vec<KeyColumn>> {
    if declared.len() > KEY_PARTS_MAX {
        let of = if of == "the primary key" { "a primary key" } else { "an index" };
        return Err(limit(format!("{of} can have at most {KEY_PARTS_MAX} columns")));
    }
    let mut parts: Vec<KeyColumn> = Vec::new();
    for (name, desc) in declared {
        let found = columns.iter().find(|column| column.name.is_same_name(name));
        let Some(column @ Column { id, .. }) = found else {
            let is_primary = of == "the primary key";
            let code =
                if is_primary { Code::UnknownKeyColumn } else { Code::UnknownColumnInDefinition };
            let message = format!("column `{name}` of {of} does not exist");
            return Err(Error::new(code, message).with_column(name));
        };
        check_ordered(of, name, column)?;
        if parts.iter().any(|part| part.column == *id) {
            return Err(Error::new(
                Code::InvalidDefinition,
                format!("column `{name}` appears twice in {of}"),
            )
            .with_column(name));
        }
        parts.push(KeyColumn { column: *id, desc: *desc });
    }
    Ok(parts)
}

/// Checks that the column `name` has a type that keys can contain. `of` describes the key.
pub(super) fn check_ordered(of: &str, name: &str, column: &Column) -> Result<()> {
    if column.data_type.has_order() && !column.is_message() && !column.is_tokenlist() {
        return Ok(());
    }
    let kind = match column.proto {
        Some(_) => column.described_type(),
        None => kind_name(&column.data_type),
    };
    let code = if of == "the primary key" { Code::InvalidDefinition } else { Code::Schema };
    Err(Error::new(code, format!("column `{name}` cannot be part of {of}: its type is {kind}"))
        .with_state(crate::error::SqlState::FeatureNotSupported)
        .with_column(name))
}

/// Checks that an interleaved table's primary key begins with its parent's primary key.
fn check_child_key(
    name: &str,
    columns: &[Column],
    key: &[KeyColumn],
    parent: &Definition,
) -> Result<()> {
    let rule = format!(
        "the primary key of `{name}` must begin with the primary key of its parent `{}`",
        parent.name
    );
    let refuse = |message: String| Err(Error::schema(format!("{rule}: {message}")));
    for (index, part) in parent.key.iter().enumerate() {
        let Some(expected) = parent.column(part.column) else { continue };
        let column = |own: &KeyColumn| columns.iter().find(|column| column.id == own.column);
        let found = key.get(index).and_then(|own| Some((column(own)?, own.desc)));
        let Some((own, desc)) = found else {
            return refuse(format!("column `{}` is missing", expected.name));
        };
        if !own.name.is_same_name(&expected.name) {
            let own = &own.name;
            let expected = &expected.name;
            return refuse(format!("column {} is `{own}`, not `{expected}`", index + 1));
        }
        if own.data_type != expected.data_type {
            return refuse(format!(
                "`{}` is {}, but {} in the parent",
                own.name, own.data_type, expected.data_type
            ));
        }
        if desc != part.desc {
            return refuse(format!("`{}` is ASC in one table and DESC in the other", own.name));
        }
        if own.not_null != expected.not_null {
            return refuse(format!("`{}` is NOT NULL in only one of the two tables", own.name));
        }
    }
    Ok(())
}

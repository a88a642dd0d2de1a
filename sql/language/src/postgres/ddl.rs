//! Turns a statement about the schema into the changes that both dialects share.
//!
//! Names get their schemas here. What PostgreSQL drops with a column or with `CASCADE` becomes a
//! change of its own, ahead of the others.

mod cascades;
mod foreign_keys;

use super::restate::qualified;
use super::{PUBLIC, find, full_name, numbered_by, object, relation};
use crate::postgres::parse::{Alteration, Ddl, ObjectClass};
use crate::syntax::dml::Name;
use crate::syntax::with_nanos;
use tables::catalog::{Catalog, Dialect, ElementKind, Object, Table};
use tables::change::{
    AlterIndex, Change, ColumnDefinition, CreateObject, CreateTable, GrantOrRevoke, Granted,
    NewObject, TableChange,
};
use tables::formula::Formulas;
use tables::internal::{Clauses, Plan as Batch, Watched};
use tables::postgres::SqlState;
use tables::{Error, Result};

/// What a statement does.
#[derive(Default)]
pub struct Plan {
    /// The changes, in their order.
    pub changes: Vec<Change>,
    /// What the statement skips because of `IF EXISTS` or `IF NOT EXISTS`.
    pub notices: Vec<String>,
    /// Why PostgreSQL would refuse a foreign key that Cloud Spanner and earlier dumps may have.
    pub objection: Option<Error>,
}

struct Planner<'p> {
    catalog: &'p Catalog,
    path: &'p [String],
    plan: Plan,
    formulas: &'p dyn Formulas,
}

/// Plans a statement. `CREATE TABLE … AS` has no plan, because it needs the types of its query.
///
/// # Errors
/// A name is unknown, or the statement cannot be expressed.
pub fn plan(
    ddl: &Ddl,
    catalog: &Catalog,
    path: &[String],
    formulas: &dyn Formulas,
) -> Result<Plan> {
    let mut planner = Planner { catalog, path, formulas, plan: Plan::default() };
    planner.statement(ddl.clone()).map(|()| planner.plan)
}

/// Plans a statement after those of a batch, adds it to them, and returns its changes.
///
/// # Errors
/// The statement is invalid. The batch is then unchanged.
pub fn add_to(
    batch: &mut Batch,
    ddl: &Ddl,
    path: &[String],
    formulas: &dyn Formulas,
) -> Result<Vec<Change>> {
    let (mut longer, changes) =
        (batch.clone(), plan(ddl, &batch.catalog()?, path, formulas)?.changes);
    changes.iter().try_for_each(|change| longer.add(change, formulas).map(drop))?;
    *batch = longer;
    Ok(changes)
}

/// The full name of a new table, view or sequence.
///
/// # Errors
/// No schema of the path exists.
pub fn new_name(catalog: &Catalog, written: &str, path: &[String]) -> Result<String> {
    let exists =
        |schema: &&str| *schema == PUBLIC || object(catalog, schema).is_some_and(Object::is_schema);
    let (schema, name) = match written.split_once('.') {
        Some((schema, name)) => (Some(schema).filter(exists), name),
        None => (path.iter().map(String::as_str).find(exists), written),
    };
    let name = full_name(
        schema.ok_or_else(|| {
            SqlState::InvalidSchemaName
                .error(format!("no schema exists to create \"{written}\" in"))
        })?,
        name,
    );
    let taken = catalog
        .find(&name)
        .map(|table| table.name())
        .or(catalog.table_of_index(&name).and_then(|table| Some(table.index(&name)?.name())))
        .or(catalog.objects.find(&name).map(|object| &object.name[..]));
    if taken.is_some_and(|taken| taken != name) {
        return Err(differs_in_case());
    }
    Ok(name)
}

fn differs_in_case() -> Error {
    Error::unsupported("names that differ only in letter case are not supported")
}

fn has_column(table: &Table, name: &str) -> bool {
    table.columns().iter().any(|column| column.name == name && !column.hidden)
}

/// Refuses a name that the catalog would take for a column with another spelling (G12).
fn check_exact<'n>(table: &Table, names: impl IntoIterator<Item = &'n String>) -> Result<()> {
    let wrong =
        names.into_iter().find(|name| table.column(name).is_ok() && !has_column(table, name));
    wrong.map_or(Ok(()), |name| Err(Error::unknown_column(table.name(), name)))
}

/// Like [`check_exact`], for the constraints of a new table with the full name `name`.
fn check_declared(table: &CreateTable, name: &str) -> Result<()> {
    let key = table.primary_key.iter().flatten().map(|(column, _)| column);
    let own =
        table.foreign_keys.iter().filter(|key| key.table == name).flat_map(|key| &key.referenced);
    let mut used = key
        .chain(own)
        .chain(table.uniques.iter().flat_map(|key| &key.columns))
        .chain(table.foreign_keys.iter().flat_map(|key| &key.columns))
        .chain(table.deletion.iter().map(|(column, _)| column));
    let has = |dialect: Dialect, used: &str| {
        table.columns.iter().any(|of| dialect.same_name(&of.name, used))
    };
    let wrong = used.find(|used| has(Dialect::GoogleSql, used) && !has(Dialect::Postgres, used));
    wrong.map_or(Ok(()), |column| Err(Error::unknown_column(name, column)))
}

/// A change of one table.
pub fn altered(table: &str, change: TableChange) -> Change {
    Change::AlterTable { name: table.to_owned(), change, clauses: Clauses::default() }
}

impl Planner<'_> {
    fn push(&mut self, change: Change) {
        let change = with_nanos(change);
        if let Change::AlterTable {
            change:
                TableChange::AddUnique(_)
                | TableChange::AddPrimaryKey(_)
                | TableChange::ReplaceKey { .. },
            ..
        } = change
        {
            // An earlier clause may refer to this key.
            self.plan.objection.take_if(|error| error.code() != tables::Code::Unsupported);
        }
        // Several paths of a `CASCADE` can reach one object.
        let may_repeat = matches!(&change, Change::AlterTable { change, .. } if !matches!(change, TableChange::DropConstraint { .. }));
        if may_repeat || !self.plan.changes.contains(&change) {
            self.plan.changes.push(change);
        }
    }

    fn existing(&self, written: &str) -> Result<String> {
        relation(self.catalog, written, self.path)
    }

    /// Returns `None` after a notice if the name is taken and the statement allows that.
    fn created(&mut self, written: &str, if_not_exists: bool) -> Result<Option<String>> {
        let name = new_name(self.catalog, written, self.path)?;
        let public = &[PUBLIC.to_owned()];
        let is_numbering = numbered_by(self.catalog, &name, public).is_some();
        if is_numbering && !if_not_exists {
            return Err(
                SqlState::DuplicateTable.error(format!("relation \"{written}\" already exists"))
            );
        }
        let skips = if_not_exists && (is_numbering || find(self.catalog, &name, public).is_some());
        self.plan
            .notices
            .extend(skips.then(|| format!("relation \"{written}\" already exists, skipping")));
        Ok((!skips).then_some(name))
    }

    fn object(&mut self, name: String, kind: NewObject, or_replace: bool, clauses: Clauses) {
        self.push(Change::CreateObject(CreateObject {
            name,
            if_not_exists: false,
            or_replace,
            kind,
            clauses,
        }));
    }

    fn statement(&mut self, ddl: Ddl) -> Result<()> {
        match ddl {
            Ddl::CreateTable(table) => self.create_table(table)?,
            Ddl::CreateTableAs { .. } => {
                return Err(Error::unsupported("CREATE TABLE AS needs a session"));
            }
            Ddl::CreateIndex(mut index) => {
                index.table = self.existing(&index.table)?;
                let schema = index.table.split_once('.').map_or(PUBLIC, |(schema, _)| schema);
                let name = full_name(schema, &index.name);
                if self.catalog.table_of_index(&name).is_some()
                    && find(self.catalog, &name, &[PUBLIC.to_owned()]).is_none()
                {
                    return Err(differs_in_case());
                }
                check_exact(
                    self.catalog.table(&index.table)?,
                    index.columns.iter().map(|(name, _)| name).chain(&index.storing),
                )?;
                index.interleave_in =
                    index.interleave_in.map(|name| self.existing(&name)).transpose()?;
                self.push(Change::CreateIndex(index));
            }
            Ddl::CreateView { name, or_replace, is_definer, query } => {
                let name = new_name(self.catalog, &name.text, self.path)?;
                let (query, tables) = qualified(self.catalog, self.path, &name, &query)?;
                let view = NewObject::View { query, is_definer, tables, names: Vec::new() };
                self.object(name, view, or_replace, Clauses::default());
            }
            Ddl::AlterIndex(index) => self.push(Change::AlterIndex(AlterIndex {
                name: self.existing(&index.name)?,
                ..index
            })),
            Ddl::AlterSequence { name, start, skip, .. }
                if let Some((table, column)) = numbered_by(self.catalog, &name.text, self.path) =>
            {
                let change = TableChange::AlterIdentity { name: column.name.clone(), start, skip };
                self.push(altered(table.name(), change));
            }
            Ddl::AlterSequence { name, if_exists, start, skip } => {
                match self.existing(&name.text) {
                    Err(_) if if_exists => self
                        .plan
                        .notices
                        .push(format!("relation \"{}\" does not exist, skipping", name.text)),
                    name => {
                        self.push(Change::AlterSequence { name: name?, start, skip, if_exists })
                    }
                }
            }
            Ddl::CreateStream { name, if_not_exists, watched, options } => {
                if let Some(name) = self.created(&name.text, if_not_exists)? {
                    let watched = self.watched(watched)?;
                    self.push(Change::CreateStream {
                        name,
                        if_not_exists: false,
                        watched,
                        options,
                    });
                }
            }
            Ddl::AlterStream { name, watched, options } => {
                let watched = watched.map(|watched| self.watched(watched)).transpose()?;
                self.push(Change::AlterStream {
                    name: self.existing(&name.text)?,
                    watched,
                    options,
                });
            }
            Ddl::Grant(grant) => self.grant(grant)?,
            Ddl::CreateSequence { name, if_not_exists, sequence, ascends } => {
                if let Some(name) = self.created(&name.text, if_not_exists)? {
                    self.object(
                        name,
                        NewObject::Sequence(sequence),
                        false,
                        Clauses { ascends, ..Clauses::default() },
                    );
                }
            }
            Ddl::CreateSchema { name, if_not_exists } => match name == PUBLIC
                || object(self.catalog, &name).is_some_and(Object::is_schema)
            {
                true if if_not_exists => {
                    self.plan.notices.push(format!("schema \"{name}\" already exists, skipping"))
                }
                true => {
                    return Err(SqlState::DuplicateSchema
                        .error(format!("schema \"{name}\" already exists")));
                }
                false if self.catalog.objects.find(&name).is_some_and(Object::is_schema) => {
                    return Err(differs_in_case());
                }
                false => self.object(name, NewObject::Schema, false, Clauses::default()),
            },
            Ddl::Drop { class, names, if_exists, cascades } => {
                self.drop(class, &names, if_exists, cascades)?
            }
            Ddl::AlterTable { name, if_exists, alterations } => match self.existing(&name.text) {
                Err(_) if if_exists => self
                    .plan
                    .notices
                    .push(format!("relation \"{}\" does not exist, skipping", name.text)),
                name => {
                    let table = self.catalog.table(&name?)?;
                    alterations
                        .into_iter()
                        .try_for_each(|alteration| self.alter(table, alteration))?;
                }
            },
        }
        Ok(())
    }

    fn resolve_column(&self, column: &mut ColumnDefinition) -> Result<()> {
        column.sequence = column.sequence.take().map(|name| self.existing(&name)).transpose()?;
        Ok(())
    }

    fn create_table(&mut self, mut table: CreateTable) -> Result<()> {
        let Some(name) = self.created(&table.name, table.if_not_exists)? else { return Ok(()) };
        for key in &mut table.foreign_keys {
            let is_own = new_name(self.catalog, &key.table, self.path)
                .is_ok_and(|referenced| referenced == name);
            key.table = if is_own { name.clone() } else { self.existing(&key.table)? };
            self.catalog.find(&key.table).map(|to| check_exact(to, &key.referenced)).transpose()?;
        }
        check_declared(&table, &name)?;
        for key in &table.foreign_keys {
            self.object_to(key, |name| {
                table.columns.iter().find(|column| column.name == name)?.declared
            });
        }
        table.columns.iter_mut().try_for_each(|column| self.resolve_column(column))?;
        if let Some((parent, _)) = &mut table.interleave {
            *parent = self.existing(parent)?;
        }
        self.push(Change::CreateTable(CreateTable { name, ..table }));
        Ok(())
    }

    fn watched(&self, mut watched: Watched) -> Result<Watched> {
        if let Watched::Tables(tables) = &mut watched {
            for (name, columns) in tables {
                *name = self.existing(name)?;
                check_exact(self.catalog.table(name)?, columns.iter().flatten())?;
            }
        }
        Ok(watched)
    }

    /// The word `TABLE` also stands for a view.
    fn grant(&mut self, grant: GrantOrRevoke) -> Result<()> {
        let Granted::Privileges { privileges, kind, names } = &grant.what else {
            self.push(Change::Grant(grant));
            return Ok(());
        };
        for written in names {
            let is_open = match kind {
                ElementKind::Schema => written == PUBLIC,
                _ => {
                    *kind == ElementKind::Sequence
                        && numbered_by(self.catalog, written, self.path).is_some()
                }
            };
            if is_open {
                let error = || Error::unsupported(format!("every role can use \"{written}\""));
                (!grant.is_revoked).then_some(()).ok_or_else(error)?;
                continue;
            }
            if *kind == ElementKind::Schema && object(self.catalog, written).is_none() {
                return Err(SqlState::InvalidSchemaName
                    .error(format!("schema \"{written}\" does not exist")));
            }
            let (kind, name) = match kind {
                ElementKind::Schema | ElementKind::TableFunction => (*kind, written.clone()),
                _ => match self.existing(written)? {
                    name if self.class_of(&name) == ObjectClass::View => (ElementKind::View, name),
                    name => (*kind, name),
                },
            };
            let what =
                Granted::Privileges { privileges: privileges.clone(), kind, names: vec![name] };
            self.push(Change::Grant(GrantOrRevoke { what, ..grant.clone() }));
        }
        Ok(())
    }

    fn drop(
        &mut self,
        class: ObjectClass,
        names: &[Name],
        if_exists: bool,
        cascades: bool,
    ) -> Result<()> {
        let kind = format!("{class:?}").to_lowercase();
        let mut found = Vec::new();
        for Name { text, .. } in names {
            if class == ObjectClass::Schema
                && text == PUBLIC
                && !(if_exists && self.is_public_empty())
            {
                return Err(Error::unsupported("dropping the schema public is not supported"));
            }
            let schema = object(self.catalog, text)
                .filter(|object| object.is_schema())
                .map(|object| object.name.clone());
            let state = match class {
                ObjectClass::Schema => SqlState::InvalidSchemaName,
                ObjectClass::Index => SqlState::UndefinedObject,
                _ => SqlState::UndefinedTable,
            };
            match if class == ObjectClass::Schema {
                schema
            } else {
                find(self.catalog, text, self.path)
            } {
                Some(name) if self.class_of(&name) == class => found.push(name),
                Some(_) => {
                    return Err(
                        SqlState::WrongObjectType.error(format!("\"{text}\" is not a {kind}"))
                    );
                }
                None if if_exists => {
                    self.plan.notices.push(format!("{kind} \"{text}\" does not exist, skipping"))
                }
                None => {
                    return Err(state
                        .error(format!("{kind} \"{text}\" does not exist"))
                        .with_table(text));
                }
            }
        }
        let together = found.clone();
        found.iter().try_for_each(|name| self.drop_one(name, &together, cascades))
    }

    fn is_public_empty(&self) -> bool {
        let objects =
            self.catalog.objects.iter().filter(|of| of.element().is_some() && !of.is_schema());
        let tables = self.catalog.tables().map(|table| table.name());
        tables.chain(objects.map(|object| &object.name[..])).all(|name| name.contains('.'))
    }

    fn class_of(&self, name: &str) -> ObjectClass {
        match self.catalog.objects.find(name) {
            _ if self.catalog.find(name).is_some() => ObjectClass::Table,
            Some(object) if object.is_schema() => ObjectClass::Schema,
            Some(object) if object.view().is_some() => ObjectClass::View,
            Some(object) if object.stream().is_some() => ObjectClass::Stream,
            Some(_) => ObjectClass::Sequence,
            None => ObjectClass::Index,
        }
    }

    /// `together` are the names that the same statement drops.
    fn drop_one(&mut self, name: &str, together: &[String], cascades: bool) -> Result<()> {
        let (catalog, class) = (self.catalog, self.class_of(name));
        let goes = |other: &str| cascades || together.iter().any(|name| name == other);
        let id = catalog
            .find(name)
            .map(|table| table.id())
            .or(catalog.objects.find(name).map(|object| object.id));
        let reads_it = |object: &&Object| {
            object.view().zip(id).is_some_and(|(view, id)| view.uses.contains(&id))
                && goes(&object.name)
        };
        // Earlier releases have stored the schema of a table in any letter case.
        let is_inside = |other: &&str| {
            class == ObjectClass::Schema
                && cascades
                && other
                    .split_once('.')
                    .is_some_and(|(schema, _)| Dialect::GoogleSql.same_name(schema, name))
        };
        let children = id
            .into_iter()
            .flat_map(|id| catalog.children(id))
            .map(|table| table.name())
            .filter(|child| goes(child));
        let elements = catalog
            .tables()
            .map(|table| table.name())
            .chain(catalog.objects.iter().map(|object| &object.name[..]))
            .filter(is_inside);
        for other in catalog
            .objects
            .iter()
            .filter(reads_it)
            .map(|object| &object.name[..])
            .chain(children)
            .chain(elements)
        {
            self.drop_one(other, together, cascades)?;
        }
        for from in id
            .into_iter()
            .flat_map(|id| catalog.referring(id))
            .filter(|from| from.name() != name && goes(from.name()))
        {
            let is_gone = self.plan.changes.iter().any(|change| matches!(change, Change::DropTableAndIndexes { name, .. } if name == from.name()));
            for key in from
                .definition()
                .foreign_keys
                .iter()
                .filter(|key| Some(key.table) == id && !is_gone)
            {
                self.push(altered(
                    from.name(),
                    TableChange::DropConstraint { name: key.name.clone() },
                ));
            }
        }
        if cascades {
            self.release(name);
        }
        let name = name.to_owned();
        self.push(match class {
            ObjectClass::Table => Change::DropTableAndIndexes { name, if_exists: false },
            ObjectClass::Index => Change::DropIndex { name, if_exists: false },
            ObjectClass::View => {
                Change::DropObject { what: ElementKind::View, name, if_exists: false }
            }
            ObjectClass::Sequence => {
                Change::DropObject { what: ElementKind::Sequence, name, if_exists: false }
            }
            ObjectClass::Stream => {
                Change::DropObject { what: ElementKind::ChangeStream, name, if_exists: false }
            }
            ObjectClass::Schema => {
                Change::DropObject { what: ElementKind::Schema, name, if_exists: false }
            }
        });
        Ok(())
    }

    fn alter(&mut self, table: &Table, alteration: Alteration) -> Result<()> {
        let mut change = match alteration {
            Alteration::Change(change) => change,
            Alteration::UnlessColumn(name, _)
                if has_column(table, &name)
                    && !self.plan.changes.contains(&with_nanos(altered(
                        table.name(),
                        TableChange::DropColumn { name: name.clone() },
                    ))) =>
            {
                self.plan.notices.push(format!(
                    "column \"{name}\" of relation \"{}\" already exists, skipping",
                    table.name()
                ));
                return Ok(());
            }
            Alteration::UnlessColumn(_, clauses) => {
                return clauses.into_iter().try_for_each(|clause| self.alter(table, clause));
            }
            Alteration::AddForeignKey(key, restrict) => {
                return self.add_foreign_key(table, key, restrict);
            }
            Alteration::DropConstraint { name, if_exists, cascades } => {
                if cascades {
                    self.release(&full_name(
                        table.name().split_once('.').map_or(PUBLIC, |(schema, _)| schema),
                        &name,
                    ));
                }
                let change = TableChange::DropConstraint { name };
                if if_exists { TableChange::IfExists(change.into()) } else { change }
            }
            Alteration::AddPrimaryKey(key) => {
                for name in &key.columns {
                    self.push(altered(
                        table.name(),
                        TableChange::SetNotNull { name: name.clone(), not_null: true },
                    ));
                }
                TableChange::AddPrimaryKey(key)
            }
            Alteration::DropColumn { name, if_exists: true, .. } if !has_column(table, &name) => {
                self.plan.notices.push(format!(
                    "column \"{name}\" of relation \"{}\" does not exist, skipping",
                    table.name()
                ));
                return Ok(());
            }
            Alteration::DropColumn { name, cascades, .. } => {
                let column = table.columns()[table.column(&name)?].id;
                if cascades {
                    self.drop_dependents(table, column)?;
                }
                self.drop_users(table, column);
                TableChange::DropColumn { name }
            }
        };
        match &change {
            TableChange::AddColumn { column, .. }
                if table.column(&column.name).is_ok() && !has_column(table, &column.name) =>
            {
                return Err(differs_in_case());
            }
            TableChange::DropColumn { name }
            | TableChange::RenameColumn { name, .. }
            | TableChange::SetDeletion(Some((name, _)))
            | TableChange::SetDefault { name, .. }
            | TableChange::SetSequence { name, .. }
            | TableChange::SetNotNull { name, .. }
            | TableChange::AlterIdentity { name, .. }
            | TableChange::SetType(ColumnDefinition { name, .. }) => check_exact(table, [name])?,
            TableChange::AddUnique(key) | TableChange::AddPrimaryKey(key) => {
                check_exact(table, &key.columns)?
            }

            _ => {}
        }
        match &mut change {
            TableChange::AddColumn { column, .. } => self.resolve_column(column)?,

            TableChange::SetSequence { sequence, .. } => *sequence = self.existing(sequence)?,
            TableChange::Rename { to, .. } => {
                *to =
                    full_name(table.name().split_once('.').map_or(PUBLIC, |(schema, _)| schema), to)
            }
            _ => {}
        }
        self.push(altered(table.name(), change));
        Ok(())
    }

    /// Drops the table's own constraints and indexes that use a column.
    fn drop_users(&mut self, table: &Table, column: u32) {
        let definition = table.definition();
        let checks = definition
            .checks
            .iter()
            .filter(|check| check.formula.uses.contains(&column))
            .map(|check| &check.name);
        let keys = definition
            .foreign_keys
            .iter()
            .filter(|key| key.columns.contains(&column))
            .map(|key| &key.name);
        for name in checks.chain(keys) {
            self.push(altered(table.name(), TableChange::DropConstraint { name: name.clone() }));
        }
        for index in table
            .declared_indexes()
            .map(|index| index.definition())
            .filter(|index| !index.is_managed)
        {
            let name = index.name.clone();
            if index.key.iter().any(|part| part.column == column) || index.storing.contains(&column)
            {
                self.push(if index.is_constraint {
                    altered(table.name(), TableChange::DropConstraint { name })
                } else {
                    Change::DropIndex { name, if_exists: false }
                });
            }
        }
    }
}

//! Turns a statement about the schema into the changes that both dialects share.
//!
//! Names get their schemas here. What PostgreSQL drops with a column or with `CASCADE` becomes a
//! change of its own, ahead of the others.

mod alter;
mod cascades;
mod indexes;
mod like;
mod meanings;
mod objects;
mod spanner;

pub use objects::setting;
mod foreign_keys;

use super::restate::qualified;
use super::texts::with_schema;
use super::{PUBLIC, find, full_name, object, relation};
use super::{enum_type, sequence, sequence_named};
use crate::postgres::parse::{Alteration, Ddl, ObjectClass};
use crate::syntax::dml::Name;
use crate::syntax::with_nanos;
use scalar::Zone;
use tables::catalog::clauses::in_schema_of;
use tables::catalog::{Catalog, Dialect, ElementKind, Object, TEMPORARY, Table};
use tables::change::edit::{ObjectEdit, TableEdit};
use tables::change::{
    AlterIndex, Change, ColumnDefinition, CreateObject, CreateTable, GrantOrRevoke, Granted,
    NewObject, TableChange,
};
use tables::change::{Clauses, Plan as Batch, Watched};
use tables::formula::Formulas;
use tables::postgres::SqlState;
use tables::{Error, Result};

/// What a statement does.
#[derive(Default)]
pub struct Plan {
    /// The changes, in their order.
    pub changes: Vec<Change>,
    /// What the statement skips because of `IF EXISTS` or `IF NOT EXISTS`.
    pub notices: Vec<String>,
    /// Why PostgreSQL would refuse a foreign key or an expression that Cloud Spanner and earlier
    /// dumps may have.
    pub objection: Option<Error>,
}

struct Planner<'p> {
    catalog: &'p Catalog,
    path: &'p [String],
    /// The time zone of the statement's literals, or `None` for UTC.
    zone: Option<Zone>,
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
    plan_in(None, ddl, catalog, path, formulas)
}

/// Like [`plan`], for a connection with a time zone. `None` is the zone of the database.
///
/// # Errors
/// As for [`plan`].
pub fn plan_in(
    zone: Option<&Zone>,
    ddl: &Ddl,
    catalog: &Catalog,
    path: &[String],
    formulas: &dyn Formulas,
) -> Result<Plan> {
    let zone = zone.map_or_else(|| Zone::of(catalog), |zone| Ok(Some(zone.clone())))?;
    let mut planner = Planner { catalog, path, zone, formulas, plan: Plan::default() };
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
    let (mut longer, mut changes) = (batch.clone(), Vec::new());
    for step in ddl.steps() {
        for change in plan(&step, &longer.catalog()?, path, formulas)?.changes {
            longer.add(&change, formulas)?;
            changes.push(change);
        }
    }
    *batch = longer;
    Ok(changes)
}

/// The full name of a new table, view or sequence.
///
/// # Errors
/// No schema of the path exists.
pub fn new_name(catalog: &Catalog, written: &str, path: &[String]) -> Result<String> {
    let exists = |schema: &&str| *schema == TEMPORARY || has_schema(catalog, schema);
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

/// The schema `public` is no object, so a setting of the database says that it is dropped.
const PUBLIC_DROPPED: &str = "meridian.public_dropped";
/// The setting with its comment.
pub const PUBLIC_COMMENT: &str = "meridian.public_comment";

/// Whether a schema exists.
pub fn has_schema(catalog: &Catalog, name: &str) -> bool {
    if name == PUBLIC {
        catalog.objects.settings().all(|(setting, _)| setting != PUBLIC_DROPPED)
    } else {
        object(catalog, name).is_some_and(Object::is_schema)
    }
}

fn differs_in_case() -> Error {
    Error::unsupported("names that differ only in letter case are not supported")
}

fn has_column(table: &Table, name: &str) -> bool {
    table.columns().iter().any(|column| column.name == name && !column.is_internal())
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

/// The name of the materialized view that a hidden view belongs to. Any other name stays.
fn shown_name<'c>(catalog: &'c Catalog, name: &'c str) -> &'c str {
    catalog
        .objects
        .find(name)
        .and_then(|view| catalog.materialized_from(view))
        .map_or(name, Table::name)
}

/// A change of one table.
pub fn altered(table: &str, change: TableChange) -> Change {
    Change::AlterTable { name: table.to_owned(), change, clauses: Clauses::default() }
}

impl Planner<'_> {
    fn push(&mut self, change: Change) {
        let change = with_nanos(change);

        // Several paths of a `CASCADE` can reach one object.
        let may_repeat = match &change {
            Change::AlterTable { change, .. } => !matches!(
                change,
                TableChange::DropConstraint { .. }
                    | TableChange::DropColumn { .. }
                    | TableChange::Edit(TableEdit::SetKey(None))
            ),
            _ => false,
        };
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
        let is_numbering = sequence_named(self.catalog, &name).is_ok();
        if is_numbering && !if_not_exists {
            return Err(
                SqlState::DuplicateTable.error(format!("relation \"{written}\" already exists"))
            );
        }
        let skips = if_not_exists
            && (is_numbering || find(self.catalog, &with_schema(&name), &[]).is_some());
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
            Ddl::CreateTableAs { .. } | Ddl::Temporary(..) | Ddl::Refresh { .. } => {
                return Err(Error::unsupported("this statement needs a session"));
            }
            Ddl::CreateIndex(index) => self.create_index(index)?,
            Ddl::CreateType { name, labels } => self.push(Change::Edit(
                new_name(self.catalog, &name.text, self.path)?,
                ObjectEdit::CreateType(labels),
            )),
            Ddl::AlterType(name, change) => self.alter_type(&name.text, change)?,
            Ddl::Comment { class, name, part, text } => self.comment(class, &name, part, text)?,
            Ddl::CreateView { name, or_replace, is_definer, query } => {
                let name = self.name_of_view(&name.text, &query)?;
                let (query, tables) = self.stored_query(&name, &query)?;
                let view = NewObject::View { query, is_definer, tables, names: Vec::new() };
                self.object(name, view, or_replace, Clauses::default());
            }
            Ddl::AlterIndex(index) => self.push(Change::AlterIndex(AlterIndex {
                name: self.existing(&index.name)?,
                ..index
            })),
            Ddl::AlterSequence { name, if_exists: true, .. }
            | Ddl::AlterTable { name, if_exists: true, .. }
                if self.any_relation(&name.text).is_err() =>
            {
                self.plan
                    .notices
                    .push(format!("relation \"{}\" does not exist, skipping", name.text))
            }
            Ddl::AlterSequence { name, options, skip, .. } => {
                self.alter_sequence(&name.text, options, skip)?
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
            Ddl::Spanner(change) => self.spanner(change)?,
            Ddl::CreateSequence { name, if_not_exists, sequence, ascends, mut options } => {
                let ascends = self.ascends(ascends, &mut options);
                if let Some(name) = self.created(&name.text, if_not_exists)? {
                    self.object(
                        name,
                        NewObject::Sequence(sequence),
                        false,
                        Clauses {
                            ascends,
                            counting: self.with_owner(options)?,
                            ..Clauses::default()
                        },
                    );
                }
            }
            Ddl::CreateSchema { name, .. } if name == TEMPORARY => {
                return Err(Error::schema(format!("the name `{name}` is reserved")));
            }
            Ddl::CreateSchema { name, if_not_exists } => match has_schema(self.catalog, &name) {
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
                false if name == PUBLIC => self.push(setting(PUBLIC_DROPPED, None)),
                false => self.object(name, NewObject::Schema, false, Clauses::default()),
            },
            Ddl::Drop { class, names, if_exists, cascades } => {
                self.drop(class, &names, if_exists, cascades)?
            }
            Ddl::AlterTable { name, class, alterations, .. } => {
                let name = self.any_relation(&name.text)?;
                if class.is_some_and(|class| class != self.class_of(&name)) {
                    return Err(SqlState::WrongObjectType
                        .error(format!("\"{name}\" is another kind of relation")));
                }
                for clause in alterations {
                    match (clause, self.catalog.find(&name)) {
                        (Alteration::Owner(owner), _) => self.check_owner(&name, &owner)?,
                        (clause, Some(table)) => self.alter(table, clause)?,
                        (clause, None) => self.alter_object(&name, clause)?,
                    }
                }
            }
        }
        Ok(())
    }

    /// The full name of a new view. A view that reads a temporary table is temporary too.
    fn name_of_view(&mut self, written: &str, query: &str) -> Result<String> {
        let name = new_name(self.catalog, written, self.path)?;
        let is_temporary = |name: &String| self.catalog.is_temporary_name(name);
        if !self.catalog.is_draft()
            || is_temporary(&name)
            || !qualified(self.catalog, self.path, &name, query)?.1.iter().any(is_temporary)
        {
            return Ok(name);
        }
        self.plan.notices.push(format!("view \"{written}\" will be a temporary view"));
        new_name(self.catalog, &super::parse::temporary_name(written)?, self.path)
    }

    /// Gives the tables and enums of a view their schemas. Also returns the tables.
    fn stored_query(&self, view: &str, text: &str) -> Result<(String, Vec<String>)> {
        let text = super::texts::with_types(text, |written| {
            Some(enum_type(self.catalog, written, self.path).ok()?.as_enum()?.name.clone())
                .filter(|name| name.contains('.'))
        });
        let (text, tables) = qualified(self.catalog, self.path, view, &text)?;
        Ok((self.settled_view(view, &text)?, tables))
    }

    fn resolve_column(&mut self, column: &mut ColumnDefinition) -> Result<()> {
        column.sequence =
            column.sequence.take().map(|name| self.named_sequence(&name)).transpose()?;
        if let (Some(default), Some(sequence)) = (&mut column.default, &column.sequence) {
            objects::qualify_sequence(default, sequence);
        }
        self.choose_sequence_kind(column);
        if let Some(own) = column.proto.take() {
            let is_array = matches!(column.data_type, tables::Type::Array(_));
            let written = super::parse::TypeName {
                declared: tables::postgres::BaseType::Enum.into(),
                is_array,
                own: Some(own),
            };
            let resolved = written.resolved(self.catalog, self.path)?.column(&column.name)?;
            (column.declared, column.data_type) = (resolved.declared, resolved.data_type);
        }
        Ok(())
    }

    fn create_table(&mut self, mut table: CreateTable) -> Result<()> {
        let Some(name) = self.created(&table.name, table.if_not_exists)? else { return Ok(()) };
        for like in std::mem::take(&mut table.clauses.likes).iter().rev() {
            self.copy(like, &mut table)?;
        }
        for key in &mut table.foreign_keys {
            let is_own = full_name(TEMPORARY, &key.table) == name
                || new_name(self.catalog, &key.table, self.path)
                    .is_ok_and(|referenced| referenced == name);
            key.table = if is_own { name.clone() } else { self.existing(&key.table)? };
            self.catalog.find(&key.table).map(|to| check_exact(to, &key.referenced)).transpose()?;
        }
        check_declared(&table, &name)?;
        table.synonyms.iter_mut().for_each(|synonym| *synonym = in_schema_of(&name, synonym));
        for key in &table.foreign_keys {
            self.object_to(key, |name| {
                table.columns.iter().find(|column| column.name == name)?.declared
            });
        }
        table.columns.iter_mut().try_for_each(|column| self.resolve_column(column))?;
        let columns = Vec::from_iter(table.columns.iter().map(meanings::outline));
        table.columns.iter_mut().try_for_each(|column| self.settle_column(&columns, column))?;
        for check in &mut table.checks {
            self.settle_rule(&columns, None, &mut check.condition)?;
        }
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
                        && sequence(self.catalog, written, self.path)
                            .is_ok_and(|of| of.object.is_unnamed())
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
        let kind = format!("{class:?}").replace("dView", "d view").to_lowercase();
        let mut found = Vec::new();
        for Name { text, .. } in names {
            if class == ObjectClass::Sequence
                && let Ok(name) = self.named_sequence(text)
            {
                found.push(name);
                continue;
            }
            let schema = has_schema(self.catalog, text).then(|| text.clone());
            let state = match class {
                ObjectClass::Schema => SqlState::InvalidSchemaName,
                ObjectClass::Type | ObjectClass::Index => SqlState::UndefinedObject,
                _ => SqlState::UndefinedTable,
            };
            match if class == ObjectClass::Schema {
                schema
            } else {
                find(self.catalog, text, self.path)
            } {
                Some(name) if class == ObjectClass::Schema && name == PUBLIC => {
                    self.drop_public(cascades)?
                }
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

    fn class_of(&self, name: &str) -> ObjectClass {
        match self.catalog.objects.find(name) {
            _ if self
                .catalog
                .find(name)
                .is_some_and(|table| table.definition().materialized.is_some()) =>
            {
                ObjectClass::MaterializedView
            }
            Some(object) if object.declared().is_some() => ObjectClass::Type,
            _ if self.catalog.find(name).is_some() => ObjectClass::Table,
            Some(object) if object.is_schema() => ObjectClass::Schema,
            Some(object) if object.view().is_some() => ObjectClass::View,
            Some(object) if object.stream().is_some() => ObjectClass::Stream,
            Some(object) if object.vector_index().is_some() => ObjectClass::Index,
            Some(_) => ObjectClass::Sequence,
            None if sequence_named(self.catalog, name).is_ok() => ObjectClass::Sequence,
            None => ObjectClass::Index,
        }
    }

    /// `together` are the names that the same statement drops.
    fn drop_one(&mut self, name: &str, together: &[String], cascades: bool) -> Result<()> {
        let name = shown_name(self.catalog, name);
        let (catalog, class) = (self.catalog, self.class_of(name));
        let goes = |other: &str| {
            cascades || together.iter().any(|name| name == shown_name(catalog, other))
        };
        let id = catalog
            .find(name)
            .map(|table| table.id())
            .or(catalog.objects.find(name).map(|object| object.id));
        let reads_it = |object: &&Object| {
            object.view().zip(id).is_some_and(|(view, id)| {
                view.uses.contains(&id)
                    || matches!(class, ObjectClass::Type | ObjectClass::Table)
                        && object.resolved.iter().any(|ids| ids.contains(&id))
            }) && goes(&object.name)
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
            .chain(
                catalog
                    .objects
                    .iter()
                    .filter(|of| of.owning_table().is_none())
                    .map(|object| &object.name[..]),
            )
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
            self.drop_columns_of(name)?;
        }
        let of_index = indexes::dropped_columns(catalog, name);
        let name = name.to_owned();
        self.push(match class {
            ObjectClass::Type => Change::Edit(name, ObjectEdit::DropType),
            ObjectClass::MaterializedView | ObjectClass::Table => {
                Change::DropTableAndIndexes { name, if_exists: false }
            }
            ObjectClass::Index if catalog.objects.find(&name).is_some() => {
                Change::DropObject { what: ElementKind::VectorIndex, name, if_exists: false }
            }
            ObjectClass::Index => Change::DropIndex { name, if_exists: false, kind: None },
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
        of_index.into_iter().for_each(|change| self.push(change));
        Ok(())
    }
}

//! The tables of `pg_catalog`, with the columns of PostgreSQL 15 (G19).
//!
//! A table declares its columns in one string: `name type`, or `name type=text` for a column that
//! has this value in all rows. Nothing after `=` is NULL. A row lists only the other columns. A `*`
//! marks a hidden column, from which a function such as `pg_get_indexdef` reads.

mod activity;
mod comments;
mod constraints;
mod dependencies;
mod empty;
mod functions;
mod relations;
mod server;

pub(crate) use constraints::key_name;

use super::activity::Activity;
use super::lookup::{Lookup, Sought, Wanted, wants};
use crate::execute::dml::columns::is_listed;
use crate::postgres::State;
use crate::sessions::waits::Look;
use engine::SystemRows;
use language::postgres::PUBLIC;
use language::postgres::parse::type_name;
use scalar::postgres::strings::quote_ident;
use scalar::postgres::text;
use scalar::{Context, Datum, Type};
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tables::catalog::{Catalog, Column, INFO_READER, Role, SYS_READER, Table};
use tables::databases::{Databases, RETENTION_DEFAULT};
use tables::{Element, Error, Result};

/// The first OID of the objects of users.
const FIRST_OID: i64 = scalar::postgres::FIRST_OID as i64;
/// The OID of the one role that owns everything.
const OWNER: i64 = 10;

/// The columns that have the OID or the name of the element from which their row is built.
const KEYS: [(&str, &[&str]); 8] = [
    ("pg_attrdef", &["adrelid"]),
    ("pg_attribute", &["attrelid"]),
    ("pg_class", &["oid", "relname"]),
    ("pg_constraint", &["oid", "conrelid"]),
    ("pg_description", &["objoid"]),
    ("pg_index", &["indexrelid", "indrelid"]),
    ("pg_sequence", &["seqrelid"]),
    ("pg_type", &["oid"]),
];

type Rows = Vec<Vec<Datum>>;
/// A table's name, its columns, and the function that builds its rows.
type Declaration = (&'static str, &'static str, fn(&Source<'_>) -> Rows);

/// What rows are built from.
struct Source<'s> {
    catalog: &'s Catalog,
    connection: Option<&'s State>,
    /// The names and the locales of the databases. Outside the port, a statement sees only its own.
    databases: Vec<(String, &'static str)>,
    /// The elements that a lookup asks for.
    wanted: Option<&'s Wanted>,
    /// The id of a table, if its OID is all that is wanted.
    only: Option<u32>,
    /// The schemas that a printed name can omit.
    path: Vec<String>,
    activity: &'s Activity,
    /// The sessions and the locks, if the table shows them.
    look: Look,
    roles: Vec<(&'s str, &'s Role)>,
    /// The database's retention, if the table shows it and it is not the default.
    retention: Option<Duration>,
}

fn roles(catalog: &Catalog) -> Vec<(&str, &Role)> {
    catalog.objects.iter().filter_map(|of| Some((&of.name[..], of.role()?))).collect()
}

struct SystemTable {
    name: &'static str,
    columns: Vec<Column>,
    constants: Vec<Option<Datum>>,
    rows: fn(&Source<'_>) -> Rows,
}

macro_rules! row {
    ($($value:expr),* $(,)?) => { vec![$(scalar::Datum::from($value)),*] };
}
use row;

static TABLES: LazyLock<Vec<SystemTable>> = LazyLock::new(|| {
    let empty = empty::TABLES
        .iter()
        .map(|(name, columns)| -> Declaration { (name, columns, |_| Vec::new()) });
    let all = [
        relations::TABLES,
        constraints::TABLES,
        server::TABLES,
        comments::TABLES,
        dependencies::TABLES,
        functions::TABLES,
    ]
    .concat()
    .into_iter()
    .chain(empty)
    .chain(activity::TABLES.iter().copied());
    let table = |(index, (name, columns, rows)): (usize, Declaration)| {
        let columns = format!("{columns}, *tableoid oid={}", relations::system_oid(name, index));
        let columns = columns
            .split(',')
            .zip(1..)
            .map(|(text, id)| column(id, text).expect("a test reads every table"));
        let (columns, constants) = columns.unzip();
        SystemTable { name, columns, constants, rows }
    };
    all.enumerate().map(table).collect()
});

fn column(id: u32, declaration: &str) -> Option<(Column, Option<Datum>)> {
    let (name, rest) = declaration.trim().split_once(' ')?;
    let (written, constant) =
        rest.split_once('=').map_or((rest, None), |(of, text)| (of, Some(text)));
    let of = type_name(if written == "char" { "\"char\"" } else { written }).ok()?;
    let stored = of.declared.base.facts().stored;
    let stored = if of.is_array {
        tables::Type::Array(stored.as_element().unwrap_or(Element::String(None)))
    } else {
        stored
    };
    let mut column = Column::new(id, name.trim_start_matches('*'), stored, false);
    (column.declared, column.hidden) = (Some(of.declared), name.starts_with('*'));
    let read = |written: &str| match written {
        "" => Some(Datum::Null),
        _ => text::read(
            written.trim_matches('\''),
            &Type::of_column(&column),
            &Context::new(None, 0, 0),
        )
        .ok(),
    };
    let constant = match constant {
        Some(written) => Some(read(written)?),
        None => None,
    };
    Some((column, constant))
}

fn find(name: &str) -> Result<&'static SystemTable> {
    TABLES
        .iter()
        .find(|table| table.name == name)
        .ok_or_else(|| Error::unknown_table(&format!("pg_catalog.{name}")))
}

pub(super) fn columns(name: &str) -> Result<&'static [Column]> {
    Ok(&find(name)?.columns)
}

pub(super) async fn load(
    name: &str,
    catalog: &Arc<Catalog>,
    activity: &Arc<Activity>,
    connection: Option<&Arc<State>>,
) -> Result<Arc<dyn SystemRows>> {
    let table = find(name)?;
    let path = connection.map_or_else(|| vec![PUBLIC.to_owned()], |state| state.search_path());
    if let Some((_, keys)) = KEYS.iter().find(|(own, _)| *own == name) {
        let is_key = |at: &usize| keys.contains(&&*table.columns[*at].name);
        let (catalog, activity, state) = (catalog.clone(), activity.clone(), connection.cloned());
        let build = move |wanted: Option<&Wanted>| {
            let (catalog, activity, connection) = (&*catalog, &*activity, state.as_deref());
            let (databases, look, path) = (Vec::new(), Look::default(), path.clone());
            let only = wanted.and_then(|wanted| only_table(catalog, wanted));
            table.build(&Source {
                roles: roles(catalog),
                retention: None,
                catalog,
                connection,
                databases,
                wanted,
                only,
                path,
                activity,
                look,
            })
        };
        return Ok(Lookup::lazy(
            (0..table.columns.len()).filter(is_key).collect(),
            Box::new(build),
        ));
    }
    let is_activity = activity::TABLES.iter().any(|(own, ..)| *own == name);
    let look = match (connection, &catalog.rights) {
        _ if !is_activity => Look::default(),
        (None, _) => {
            let message = format!("{name} needs a connection to the PostgreSQL port");
            return Err(Error::unsupported(message));
        }
        (Some(connection), _) if name != "pg_stat_statements" => {
            Box::pin(activity::look(name, connection)).await
        }
        (_, Some(rights)) if !rights.includes(SYS_READER) => {
            return Err(rights.refuse("table", name, &format!("membership in {SYS_READER}")));
        }
        _ => Look::default(),
    };
    let databases = match connection {
        Some(connection) if is_activity || matches!(name, "pg_database" | "pg_db_role_setting") => {
            connection.databases().await?
        }
        _ => Vec::from_iter(activity.name(catalog.prefix).map(|name| (name, locale(catalog)))),
    };
    let retention = match activity.schema(catalog.prefix) {
        Some(schema) if name == "pg_db_role_setting" => {
            Some(Databases::retention_of(schema.client(), schema.prefix()).await?)
        }
        _ => None,
    };
    let retention = retention.filter(|period| *period != RETENTION_DEFAULT);
    let connection = connection.map(|state| &**state);
    let source = Source {
        catalog,
        connection,
        databases,
        activity,
        look,
        wanted: None,
        only: None,
        path,
        roles: roles(catalog),
        retention,
    };
    Ok(Lookup::of(table.build(&source)))
}

impl SystemTable {
    fn build(&self, source: &Source<'_>) -> Rows {
        let complete = |given: Vec<Datum>| {
            let open = self.constants.iter().filter(|constant| constant.is_none());
            debug_assert_eq!(given.len(), open.count(), "{}", self.name);
            let mut given = given.into_iter();
            let value = |constant: &Option<Datum>| constant.clone().or_else(|| given.next());
            self.constants.iter().map(value).map(Option::unwrap_or_default).collect()
        };
        (self.rows)(source).into_iter().map(complete).collect()
    }
}

impl Source<'_> {
    /// Whether the session may know that a table, an object or a column exists.
    fn knows(&self, id: u32, column: Option<u32>) -> bool {
        self.catalog
            .rights
            .as_ref()
            .is_none_or(|rights| rights.includes(INFO_READER) || rights.knows(id, column))
    }

    fn tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.catalog
            .tables()
            .filter(move |table| self.wants_table(table) && self.knows(table.id(), None))
    }

    fn wants(&self, oid: i64, name: &str) -> bool {
        wants(self.wanted, oid, name)
    }

    fn wants_table(&self, table: &Table) -> bool {
        match (self.only, self.wanted) {
            (Some(id), _) => table.id() == id,
            (_, wanted) => wanted.is_none_or(|all| all.iter().any(|of| may_own(table, of))),
        }
    }

    /// A name without quotes, and without its schema if the search path has that.
    fn shown(&self, name: &str) -> String {
        let (schema, own) = name.split_once('.').unwrap_or((PUBLIC, name));
        let is_hidden = language::postgres::find(self.catalog, own, &self.path)
            .is_some_and(|first| first != name);
        let is_searched =
            self.catalog.is_temporary_name(name) || self.path.iter().any(|listed| listed == schema);
        if !is_hidden && is_searched { own.to_owned() } else { format!("{schema}.{own}") }
    }

    /// The OID of the schema of an element.
    fn namespace(&self, name: &str) -> i64 {
        if self.catalog.is_temporary_name(name) {
            return server::TEMPORARY_OID;
        }
        let schema = name.split_once('.').and_then(|(schema, _)| self.catalog.objects.find(schema));
        schema.map_or(server::PUBLIC_OID, |schema| oid(schema.id))
    }
}

/// The OID of a table, an index, a constraint or an object.
pub(crate) fn oid(id: u32) -> i64 {
    FIRST_OID + i64::from(id)
}

/// The number that `pg_attribute` gives to the column at a position, or 0 if it is hidden.
pub(crate) fn column_number(table: &Table, position: usize) -> i64 {
    let columns = &table.columns()[..=position];
    if is_listed(&columns[position]) {
        columns.iter().filter(|column| is_listed(column)).count() as i64
    } else {
        0
    }
}

fn only_table(catalog: &Catalog, wanted: &Wanted) -> Option<u32> {
    let Sought::Oid(number) = wanted.iter().next().filter(|_| wanted.len() == 1)? else {
        return None;
    };
    Some(catalog.by_id(u32::try_from(number.checked_sub(FIRST_OID)?).ok()?)?.id())
}

/// Whether an element may be this table, or one of its indexes or constraints.
fn may_own(table: &Table, sought: &Sought) -> bool {
    let definition = table.definition();
    match sought {
        Sought::Name(name) => {
            let indexes = definition.indexes.iter().map(|index| &index.name);
            let mut names = indexes.chain(&definition.key_name).chain([&definition.name]);
            names.any(|own| own.ends_with(name))
                || name.ends_with("_pkey") && key_name(table) == *name
        }
        Sought::Oid(number) => {
            let (key, constraint) = (constraints::KEY_OIDS, constraints::CONSTRAINT_OIDS);
            let indexes = definition.indexes.iter().map(|index| index.id);
            let checks = definition.checks.iter().map(|check| check.id);
            let keys = definition.foreign_keys.iter().map(|key| key.id);
            let mut ids = indexes.chain(checks).chain(keys).chain([table.id()]);
            ids.any(|id| {
                [0, key, constraint, key + constraint].map(|more| oid(id) + more).contains(number)
            })
        }
    }
}

/// The setting `lc_ctype` of a database.
pub(crate) fn locale(catalog: &Catalog) -> &'static str {
    if catalog.has_all_letters() { tables::catalog::clauses::ALL_LETTERS.1 } else { "C" }
}

/// The OID of a system table.
fn class_oid(name: &str) -> i64 {
    relations::system_oid(
        name,
        TABLES.iter().position(|table| table.name == name).unwrap_or_default(),
    )
}

fn short(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

/// A name with its schema, as a statement has it.
fn qualified(name: &str) -> String {
    let (schema, name) = name.split_once('.').unwrap_or((PUBLIC, name));
    format!("{}.{}", quote_ident(schema), quote_ident(name))
}

fn list<T: Into<Datum>>(values: impl IntoIterator<Item = T>) -> Datum {
    Vec::from_iter(values.into_iter().map(Into::into)).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_declaration_can_be_read() {
        assert!(
            TABLES.iter().all(|table| table.name.starts_with("pg_") && !table.columns.is_empty())
        );
    }
}

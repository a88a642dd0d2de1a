//! PostgreSQL's dialect. [`parse`] builds its trees, `bind` answers the binder's questions, and
//! `strict` has the rules of strict mode.
//!
//! The other modules have the rules that need no scope: which function a call means, which type
//! several values share, and which table a name means.

pub(crate) mod bind;
pub mod ddl;
mod functions;
pub mod parse;
pub(crate) mod resolve;
pub mod restate;
pub mod strict;
pub mod texts;
mod views;

pub use functions::{functions, returns_rows};
pub use parse::{PUBLIC, TEMPORARY};
pub use views::{catalog_view, catalog_views};

use tables::catalog::clauses::NamedSequence;
use tables::catalog::{Catalog, Dialect, Object};
use tables::postgres::{Declared, SqlState};
use tables::{Error, Result};

/// The schema of the system tables.
pub const CATALOG: &str = "pg_catalog";
/// Stands for the schema of the rows that the steps of a statement leave.
pub const STEPS: &str = "WITH";

/// What a statement in this dialect is bound against, besides its catalog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// The schemas in which names are looked for.
    pub search_path: Vec<String>,
    /// Whether the statement comes from a connection to the PostgreSQL port. Other clients get rows
    /// and names of the catalog as text, and their `bigint` fits an argument of a narrower type.
    pub is_of_port: bool,
    /// Whether operators compute with 64 bits, whatever the types of their integers (G35).
    pub has_wide_integers: bool,
    /// Whether the statement runs at READ COMMITTED, where queries lock single rows (G25).
    pub is_read_committed: bool,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            search_path: vec![PUBLIC.to_owned()],
            is_of_port: false,
            has_wide_integers: false,
            is_read_committed: false,
        }
    }
}

impl Options {
    /// The options for the expressions of a table, with a catalog from [`Catalog::around`].
    pub fn of_stored(catalog: &Catalog) -> Options {
        let schemas =
            catalog.objects.iter().filter_map(|object| Some(object.name.split_once('.')?.0));
        Options {
            search_path: [PUBLIC].into_iter().chain(schemas).map(str::to_owned).collect(),
            ..Options::default()
        }
    }
}

/// A view finds names in its own schema, and then in `public`.
pub(crate) fn path_of_view(view: &str) -> Vec<String> {
    view.split_once('.')
        .map(|(schema, _)| schema)
        .into_iter()
        .chain([PUBLIC])
        .map(str::to_owned)
        .collect()
}

/// The name that the catalog has for an element of a schema.
pub fn full_name(schema: &str, name: &str) -> String {
    if schema == PUBLIC { name.to_owned() } else { [schema, ".", name].concat() }
}

/// The full names that a written name can mean, the preferred one first.
fn meanings(written: &str, path: &[String]) -> Vec<String> {
    match written.split_once('.') {
        Some((schema, name)) => vec![full_name(schema, name)],
        None => path.iter().map(|schema| full_name(schema, written)).collect(),
    }
}

/// A name for the table that means no other one, whatever the search path.
pub fn exact_name(table: &tables::catalog::Table) -> String {
    if table.is_temporary() && !table.name().contains('.') {
        return format!("{TEMPORARY}.{}", table.name());
    }
    texts::with_schema(table.name())
}

/// The full name of the table, index, view or sequence that a name means, if there is one.
pub fn find(catalog: &Catalog, written: &str, path: &[String]) -> Option<String> {
    if catalog.is_draft() {
        let (schema, name) = written.split_once('.').unwrap_or((TEMPORARY, written));
        match catalog.find(name).filter(|table| table.is_temporary() && table.name() == name) {
            Some(_) if schema == TEMPORARY => return Some(name.to_owned()),
            Some(_) if schema == PUBLIC && catalog.hidden(name).is_some() => return None,
            _ => {}
        }
    }
    find_stored(catalog, written, path)
}

/// Like [`find`], but a temporary table does not come first.
pub(crate) fn find_stored(catalog: &Catalog, written: &str, path: &[String]) -> Option<String> {
    meanings(written, path).into_iter().find(|name| {
        let table = catalog.find(name).map(|table| {
            let synonym = table.definition().synonyms.iter().find(|own| *own == name);
            synonym.map_or(table.name(), String::as_str)
        });
        let index = || {
            catalog
                .table_of_index(name)
                .and_then(|table| table.index(name))
                .map(|index| index.name())
        };
        let object = || {
            catalog
                .objects
                .find(name)
                .filter(|object| !object.is_schema())
                .map(|object| &object.name[..])
        };
        table
            .or_else(index)
            .or_else(object)
            .is_some_and(|found| found == name || catalog.dialect == Dialect::GoogleSql)
    })
}

/// The view, sequence, change stream or schema with this full name.
fn object<'c>(catalog: &'c Catalog, name: &str) -> Option<&'c Object> {
    catalog.objects.find(name).filter(|found| catalog.dialect.same_name(&found.name, name))
}

/// Like [`find`].
///
/// # Errors
/// `UnknownTable`.
pub fn relation(catalog: &Catalog, written: &str, path: &[String]) -> Result<String> {
    find(catalog, written, path).ok_or_else(|| match find_stored(catalog, written, path) {
        Some(name) => Error::unsupported(format!(
            "only a query can use \"{written}\" while the temporary table \"{name}\" hides it"
        )),
        None => Error::unknown_table(written),
    })
}

/// The sequence that a name means, also that of a `serial` or identity column.
pub(crate) fn sequence<'c>(
    catalog: &'c Catalog,
    written: &str,
    path: &[String],
) -> Result<NamedSequence<'c>> {
    let find = |name: &String| match object(catalog, name) {
        Some(found) => catalog.named_sequence(found),
        None if name.ends_with("_seq") => {
            catalog.named_sequences().find(|sequence| sequence.name == *name)
        }
        None => None,
    };
    meanings(written, path).iter().find_map(find).ok_or_else(|| {
        match self::find(catalog, written, path) {
            Some(_) => SqlState::WrongObjectType.error(format!("\"{written}\" is not a sequence")),
            None => Error::unknown_table(written),
        }
    })
}

/// The query for the one row of a sequence.
pub(crate) fn sequence_query(sequence: &Object) -> String {
    let oid = scalar::postgres::FIRST_OID + sequence.id;
    format!(
        "SELECT pg_sequence_last_value({oid}, true) AS last_value, 0::int8 AS log_cnt, pg_sequence_last_value({oid}) IS NOT NULL AS is_called"
    )
}

/// The enum that a name means.
pub(crate) fn enum_type(catalog: &Catalog, written: &str, path: &[String]) -> Result<Declared> {
    let found = meanings(written, path).iter().find_map(|name| object(catalog, name)?.declared());
    found.ok_or_else(|| match find(catalog, written, path) {
        Some(_) => Error::unsupported("the row of a table is not supported as a type"),
        None => SqlState::UndefinedObject.error(format!("type \"{written}\" does not exist")),
    })
}

impl parse::TypeName {
    /// Looks up the name of an enum. Without one, `vector` means pgvector's type.
    ///
    /// # Errors
    /// If there is no such type.
    pub fn resolved(self, catalog: &Catalog, path: &[String]) -> Result<Self> {
        let Some(own) = &self.own else { return Ok(self) };
        match enum_type(catalog, own, path) {
            Ok(declared) => Ok(Self { declared, own: None, ..self }),
            Err(error) => self.as_vector().ok_or(error),
        }
    }
}

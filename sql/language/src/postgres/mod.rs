//! PostgreSQL's dialect. [`parse`] builds its trees, `bind` answers the binder's questions, and
//! `strict` has the rules of strict mode.
//!
//! The other modules have the rules that need no scope: which function a call means, and which
//! type several values share.

pub(crate) mod bind;
pub mod ddl;
mod functions;
pub mod parse;
pub(crate) mod resolve;
pub mod restate;
pub mod strict;
pub mod texts;
mod views;

pub use crate::names::{find, full_name};
pub use functions::{functions, returns_rows};
pub use parse::PUBLIC;
pub use views::{catalog_view, catalog_views};

use crate::names::meanings;
use tables::catalog::clauses::NamedSequence;
use tables::catalog::{Catalog, Object, TEMPORARY};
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

/// A view finds names in its own schema, and then in `public`. Nothing temporary hides them.
pub(crate) fn path_of_view(view: &str) -> Vec<String> {
    view.split_once('.')
        .map(|(schema, _)| schema)
        .into_iter()
        .chain([PUBLIC, TEMPORARY])
        .map(str::to_owned)
        .collect()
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
    find(catalog, written, path).ok_or_else(|| Error::unknown_table(written))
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
    // Another relation with the name hides the sequences that come later in the path.
    let other = self::find(catalog, written, path);
    let mut names = meanings(catalog, written, path);
    if let Some(last) = names.iter().position(|name| Some(name) == other.as_ref()) {
        names.truncate(last + 1);
    }
    names.iter().find_map(find).ok_or_else(|| match other {
        Some(_) => SqlState::WrongObjectType.error(format!("\"{written}\" is not a sequence")),
        None => Error::unknown_table(written),
    })
}

/// Like [`sequence`], for a full name.
pub(crate) fn sequence_named<'c>(catalog: &'c Catalog, name: &str) -> Result<NamedSequence<'c>> {
    sequence(catalog, &texts::with_schema(name), &[])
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
    let found =
        meanings(catalog, written, path).iter().find_map(|name| object(catalog, name)?.declared());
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

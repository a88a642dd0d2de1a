//! PostgreSQL's dialect. [`parse`] builds its trees, `bind` answers the binder's questions, and
//! `strict` has the rules of strict mode.
//!
//! The other modules have the rules that need no scope: which function a call means, which type
//! several values share, and which table a name means.

pub(crate) mod bind;
pub mod ddl;
pub mod parse;
pub(crate) mod resolve;
pub mod restate;
mod steps;
pub(crate) mod strict;
mod views;

pub use steps::reverted;
pub use views::{catalog_view, catalog_views};

use tables::catalog::{Catalog, Column, Dialect, Numbering, Object, Table};
use tables::postgres::default_name;
use tables::{Error, Result};

/// The schema of the system tables.
pub const CATALOG: &str = "pg_catalog";
/// Stands for the schema of the rows that the steps of a statement leave.
pub const STEPS: &str = "WITH";
/// The name of the schema that has none in the catalog.
pub const PUBLIC: &str = "public";

/// What a statement in this dialect is bound against, besides its catalog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// The schemas in which names are looked for.
    pub search_path: Vec<String>,
    /// Whether the client has all types of PostgreSQL. Otherwise it gets rows and names of the
    /// catalog as text.
    pub has_all_types: bool,
    /// Whether operators compute with 64 bits, whatever the types of their integers (G35).
    pub has_wide_integers: bool,
    /// Whether the statement runs at READ COMMITTED, where queries lock single rows (G25).
    pub is_read_committed: bool,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            search_path: vec![PUBLIC.to_owned()],
            has_all_types: false,
            has_wide_integers: false,
            is_read_committed: false,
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
    if schema == PUBLIC { name.to_owned() } else { format!("{schema}.{name}") }
}

/// The full names that a written name can mean, the preferred one first.
fn meanings(written: &str, path: &[String]) -> Vec<String> {
    match written.split_once('.') {
        Some((schema, name)) => vec![full_name(schema, name)],
        None => path.iter().map(|schema| full_name(schema, written)).collect(),
    }
}

/// The full name of the table, index, view or sequence that a name means, if there is one.
pub fn find(catalog: &Catalog, written: &str, path: &[String]) -> Option<String> {
    meanings(written, path).into_iter().find(|name| {
        let table = catalog.find(name).map(|table| table.name());
        let index = catalog
            .table_of_index(name)
            .and_then(|table| table.index(name))
            .map(|index| index.name());
        let object = catalog
            .objects
            .find(name)
            .filter(|object| !object.is_schema())
            .map(|object| &object.name[..]);
        table
            .or(index)
            .or(object)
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
    find(catalog, written, path).ok_or_else(|| Error::unknown_table(written))
}

/// The name under which clients see the sequence of a `serial` or identity column.
pub fn sequence_name(table: &str, column: &str) -> String {
    let schema = table.split_once('.').map_or(PUBLIC, |(schema, _)| schema);
    full_name(schema, &default_name(table, column, "seq"))
}

/// Finds a `serial` or identity column by the name of its sequence.
fn numbered_by<'c>(
    catalog: &'c Catalog,
    written: &str,
    path: &[String],
) -> Option<(&'c Table, &'c Column)> {
    let names = meanings(written, path).into_iter();
    names.take_while(|name| object(catalog, name).is_none()).find_map(|name| {
        let columns = |table: &'c Table| table.columns().iter().map(move |column| (table, column));
        let mut all = catalog.tables().flat_map(|table| columns(table));
        all.find(|(table, column)| {
            column.numbering.is_some() && sequence_name(table.name(), &column.name) == name
        })
    })
}

/// The id of the sequence that a name means.
pub(crate) fn sequence(catalog: &Catalog, written: &str, path: &[String]) -> Result<u32> {
    let found = match numbered_by(catalog, written, path) {
        Some((_, column)) => {
            column.sequence.filter(|_| column.numbering != Some(Numbering::Always))
        }
        None => meanings(written, path)
            .iter()
            .find_map(|name| object(catalog, name).filter(|found| found.sequence().is_some()))
            .map(|found| found.id),
    };
    found.ok_or_else(|| Error::unknown_table(written))
}

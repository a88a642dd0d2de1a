//! Resolves the names of tables, indexes, views and sequences, in both dialects.
//!
//! A catalog has full names, such as `sales.leads` or `pg_temp.notes`. Those in the default schema,
//! which PostgreSQL calls `public`, have only one part. [`find`] says which of them a statement means.

use crate::postgres::PUBLIC;
use std::borrow::Cow;
use tables::catalog::{Catalog, Dialect, TEMPORARY};

/// The name that the catalog has for an element of a schema.
pub fn full_name(schema: &str, name: &str) -> String {
    if schema == PUBLIC { name.to_owned() } else { [schema, ".", name].concat() }
}

/// The full names that a written name can mean, the preferred one first. The temporary schema comes
/// before the path, unless the path gives it another place.
pub(crate) fn meanings(catalog: &Catalog, written: &str, path: &[String]) -> Vec<String> {
    if let Some((schema, name)) = written.split_once('.') {
        return vec![full_name(schema, name)];
    }
    let is_implied = catalog.is_draft() && !path.iter().any(|schema| schema == TEMPORARY);
    let temporary = is_implied.then(|| full_name(TEMPORARY, written));
    let listed = path.iter().map(|schema| full_name(schema, written));
    temporary.into_iter().filter(|name| catalog.is_temporary_name(name)).chain(listed).collect()
}

/// The full name of the table, index, view or sequence that a name means, if there is one.
pub fn find(catalog: &Catalog, written: &str, path: &[String]) -> Option<String> {
    meanings(catalog, written, path).into_iter().find(|name| {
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

/// The full name that a name means where there is no search path: in GoogleSQL, and in calls from Rust.
/// Unless the session has something temporary with that name, it is the name itself.
pub fn meant<'n>(catalog: &Catalog, name: &'n str) -> Cow<'n, str> {
    if !catalog.is_draft() || name.contains('.') {
        return name.into();
    }
    find(catalog, name, &[]).map_or(name.into(), Cow::Owned)
}

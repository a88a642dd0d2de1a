//! Derives names for a program's table rows from their keys, and compares their versions.

use proto::claim::{Claim, Columns};
use proto::keys::Write;
use std::sync::Arc;
use tables::Value;
use tables::catalog::Catalog;
use tables::databases::MAIN;

/// A database's name and catalog.
pub type DatabaseCatalog = (String, Arc<Catalog>);

/// The name of a row or index entry, such as `seats(7)`, or `shop.seats(7)` in a database other
/// than `main`. Different keys have different names. Returns `None` if the key is not in any of the
/// databases.
pub(super) fn name(databases: &[DatabaseCatalog], key: &[u8]) -> Option<String> {
    databases.iter().find_map(|(database, catalog)| {
        let (name, values) = catalog.tables().find_map(|table| {
            let indexes = table.indexes().iter().map(|index| (index.name(), index.path()));
            let mut paths = indexes.chain([(table.name(), table.path())]);
            paths.find_map(|(name, path)| Some((name, path.layout().decode(key)?)))
        })?;
        let values: Vec<String> = values.iter().map(unambiguous).collect();
        let prefix = if database == MAIN { String::new() } else { format!("{database}.") };
        Some(format!("{prefix}{name}({})", values.join(", ")))
    })
}

/// The cells of a written row, such as `(7, "free")`. An index entry has no text.
pub(super) fn text(databases: &[DatabaseCatalog], Write { key, value }: &Write) -> Option<String> {
    let mut tables = databases.iter().rev().flat_map(|(_, catalog)| catalog.tables());
    let table = tables.find(|table| table.path().layout().decode(key).is_some())?;
    let Some(value) = value else { return Some("no row".into()) };
    let row = table.path().decode(table.columns(), key, value).ok()??;
    Some(format!("({})", row.iter().map(unambiguous).collect::<Vec<_>>().join(", ")))
}

/// Whether two versions of a key are equal in all that a claim reads. `None` means no row.
pub(super) fn are_alike(
    databases: &[DatabaseCatalog],
    claim: &Claim,
    key: &[u8],
    versions: [Option<&proto::Value>; 2],
) -> bool {
    let mut paths = databases.iter().flat_map(|(_, catalog)| catalog.tables()).flat_map(|table| {
        let indexes = table.indexes().iter().map(|index| index.path());
        indexes.chain([table.path()]).map(move |path| (table, path))
    });
    let Some((table, path)) = paths.find(|(_, path)| path.layout().decode(key).is_some()) else {
        return false;
    };
    let claimed = |value: &proto::Value| {
        let row = path.decode(table.columns(), key, value).ok()??;
        let cells = table.columns().iter().zip(row);
        let read = cells.filter(|(column, _)| claim.reads().contains(Columns::of([column.id])));
        Some(read.map(|(_, value)| value).collect::<Vec<Value>>())
    };
    let [one, other] = versions.map(|version| version.map(claimed));
    claim.path().is_some_and(|id| id != path.id()) || one == other
}

/// Formats a value. Strings are quoted, so that a comma in a string does not look like a separator.
fn unambiguous(value: &Value) -> String {
    match value {
        Value::String(text) => format!("{text:?}"),
        other => other.to_string(),
    }
}

//! Reads whole rows by their primary keys, for both kinds of transactions.

use language::names::meant;
use tables::catalog::{Access, Catalog, Table};
use tables::read::Reader;
use tables::{Error, Result, Row, Value};

/// Reads a whole row by its primary key.
pub(crate) async fn read(
    catalog: &Catalog,
    reader: &Reader,
    table: &str,
    key: &[Value],
) -> Result<Option<Row>> {
    let table: &Table = catalog.table(&meant(catalog, table))?;
    check_whole_rows(catalog, table)?;
    reader.note_uses(&[table.id()]);
    let key = encode(table, key)?;
    match reader.get_many(std::slice::from_ref(&key)).await?.pop().flatten() {
        Some(value) => Ok(table.decode(&key, &value)?),
        None => Ok(None),
    }
}

/// Reads whole rows by primary key, sending one message per group.
pub(super) async fn read_many(
    catalog: &Catalog,
    reader: &Reader,
    table: &str,
    keys: &[&[Value]],
) -> Result<Vec<Option<Row>>> {
    let table: &Table = catalog.table(&meant(catalog, table))?;
    check_whole_rows(catalog, table)?;
    reader.note_uses(&[table.id()]);
    let encoded = keys.iter().map(|key| encode(table, key));
    let encoded = encoded.collect::<Result<Vec<_>>>()?;
    let found = reader.get_many(&encoded).await?;
    let row = |(key, value): (&proto::Key, Option<proto::Value>)| match value {
        Some(value) => Ok(table.decode(key, &value)?),
        None => Ok(None),
    };
    encoded.iter().zip(found).map(row).collect()
}

/// Checks that the session may read all columns of a table.
pub(super) fn check_whole_rows(catalog: &Catalog, table: &Table) -> Result<()> {
    if catalog.rights.is_none() {
        return Ok(());
    }
    let all: Vec<usize> = (0..table.columns().len()).collect();
    catalog.check(table, Access::Select(&all))
}

fn encode(table: &Table, key: &[Value]) -> Result<proto::Key> {
    if key.len() != table.key().len() {
        return Err(Error::type_error(format!(
            "the primary key of `{}` has {} columns, not {}",
            table.name(),
            table.key().len(),
            key.len()
        )));
    }
    let parts = table.key().iter().zip(key);
    let values = parts.map(|(part, value)| table.columns()[part.column].coerce(value.clone()));
    table.layout().encode(&values.collect::<Result<Row>>()?)
}

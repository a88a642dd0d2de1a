//! `SHOW` and `DESCRIBE`.

use super::database::Database;
use crate::query::result::{Command, ResultSet};
use language::bind::Files;
use std::sync::Arc;
use tables::Result;
use tables::catalog::{Catalog, Phase, Statements, Table, action};
use tables::lease::Schema;
use tables::{Value, jobs, timestamp_text};
use truetime::Timestamp;

pub(crate) fn tables(catalog: &Catalog) -> ResultSet {
    let rows = catalog
        .tables()
        .map(|table| {
            let parent = catalog.parent(table).map(|parent| parent.name().to_owned());
            let key: Vec<&str> =
                table.key().iter().map(|part| &table.columns()[part.column].name[..]).collect();
            let on_delete = table.interleave().map(|interleave| action(interleave.on_delete));
            vec![
                Value::from(table.name()),
                Value::from(key.join(", ")),
                Value::from(parent),
                Value::from(on_delete),
            ]
        })
        .collect();
    ResultSet::texts(Command::Show, &["table", "primary_key", "parent", "on_delete"], rows)
}

const DESCRIBED: [&str; 4] = ["column", "type", "nullable", "key"];

pub(crate) fn describe(table: &Table) -> ResultSet {
    let rows = table
        .columns()
        .iter()
        .enumerate()
        .filter(|(_, column)| !column.filling && !column.serves_index)
        .map(|(index, column)| {
            let key = table.key_places()[index].map(|part| {
                let desc = if table.key()[part].desc { " DESC" } else { "" };
                format!("{}{desc}", part + 1)
            });
            let nullable = if column.not_null { "NO" } else { "YES" };
            vec![
                Value::from(&column.name[..]),
                Value::from(table.definition().dialect().type_of(column)),
                Value::from(nullable),
                Value::from(key),
            ]
        })
        .collect();
    ResultSet::texts(Command::Show, &DESCRIBED, rows)
}

/// `DESCRIBE` for a name that no table has. Returns `None` if it names no file either.
pub(crate) fn describe_file(files: Option<&dyn Files>, path: &str) -> Option<Result<ResultSet>> {
    let row = |column: &tables::Field| {
        let texts = [column.name.clone(), column.data_type.to_string(), "YES".into()];
        texts.into_iter().map(Value::from).chain([Value::Null]).collect()
    };
    Some(files.filter(|files| files.has(path))?.open(path).map(|file| {
        ResultSet::texts(Command::Show, &DESCRIBED, file.columns().iter().map(row).collect())
    }))
}

pub(crate) fn create_statement(table: &Table, catalog: &Catalog) -> Result<ResultSet> {
    let catalog = catalog.proven()?;
    let table = catalog.table(table.name())?;
    let texts = Statements::new(&catalog).table_and_indexes(table);
    let rows = texts.into_iter().map(|text| vec![Value::from(text)]).collect();
    Ok(ResultSet::texts(Command::Show, &["statement"], rows))
}

/// Runs `SHOW INDEXES` for one table or for all tables.
pub(crate) fn indexes<'t>(tables: impl Iterator<Item = &'t Arc<Table>>) -> ResultSet {
    let names = |table: &Table, columns: &[usize]| {
        let names = columns.iter().map(|column| &table.columns()[*column].name[..]);
        names.collect::<Vec<&str>>().join(", ")
    };
    let mut rows = Vec::new();
    for table in tables {
        for index in table.indexes() {
            let definition = index.definition();
            let stored = definition.storing.iter();
            let stored = stored.filter_map(|id| table.columns().iter().position(|c| c.id == *id));
            let state = match definition.phase {
                Phase::Building => "building",
                Phase::Public => "public",
                Phase::Leaving => "being dropped",
            };
            rows.push(vec![
                Value::from(index.name()),
                Value::from(table.name()),
                Value::from(names(table, index.indexed())),
                Value::from(names(table, &stored.collect::<Vec<usize>>())),
                Value::from(if definition.unique { "YES" } else { "NO" }),
                Value::from(if definition.null_filtered { "YES" } else { "NO" }),
                Value::from(state),
            ]);
        }
    }
    let columns = ["index", "table", "columns", "storing", "unique", "null_filtered", "state"];
    ResultSet::texts(Command::Show, &columns, rows)
}

/// `SHOW DATABASES`.
pub(crate) async fn databases(database: &Database) -> Result<ResultSet> {
    let names = database.databases.list().await?;
    let row = |name: String| {
        let is_current = if name == database.name() { "YES" } else { "NO" };
        vec![Value::from(name), Value::from(is_current)]
    };
    let rows = names.into_iter().map(row).collect();
    Ok(ResultSet::texts(Command::Show, &["database", "in_use"], rows))
}

/// Runs `SHOW JOBS`, which lists the background work that brings stored data in line with the
/// schema.
pub(crate) async fn jobs(schema: &Arc<Schema>) -> Result<ResultSet> {
    let mut rows = Vec::new();
    for job in jobs::list(schema).await? {
        let (has_begun, trouble) = (job.began > Timestamp::MIN, job.trouble());
        rows.push(vec![
            Value::from(job.id),
            Value::from(job.kind.to_string()),
            Value::from(job.name),
            Value::from(has_begun.then(|| job.rows.to_string())),
            Value::from(has_begun.then(|| timestamp_text(job.began))),
            Value::from(trouble),
        ]);
    }
    Ok(ResultSet::texts(Command::Show, &["id", "job", "element", "rows", "began", "error"], rows))
}

/// Returns a variable's value as a one-row, one-column result.
pub(crate) fn variable(name: &str, value: Value) -> ResultSet {
    ResultSet::texts(Command::Show, &[name], vec![vec![value]])
}

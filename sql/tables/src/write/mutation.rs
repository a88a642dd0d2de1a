//! Mutations, which change rows in batches without SQL.

use super::ahead::ROWS_MAX;
use super::writer::{InsertKind, Writer};
use crate::catalog::{OnDelete, Table};
use crate::error::{Code, Error, ErrorKind, Result};
use crate::value::{Row, Value};

/// The kind of a mutation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MutationKind {
    /// The row must not exist.
    Insert,
    /// The row is written whether it exists or not. Omitted columns keep their values.
    InsertOrUpdate,
    /// The row must exist. Omitted columns keep their values.
    Update,
    /// The row need not exist. Interleaved rows are deleted according to their table's `ON DELETE`
    /// action.
    Delete,
}

/// A change to one row. The columns must include the whole primary key. For a generated key
/// column, they include the columns that it depends on; an update may name the key column instead.
/// A deletion must have all key columns and no others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mutation {
    /// The kind of change.
    pub kind: MutationKind,
    /// The table name.
    pub table: String,
    /// The columns that have values.
    pub columns: Vec<String>,
    /// The values, one for each column.
    pub values: Vec<Value>,
}

impl Mutation {
    /// Creates a mutation.
    pub fn new(kind: MutationKind, table: &str, columns: &[&str], values: Vec<Value>) -> Mutation {
        let columns = columns.iter().map(|column| (*column).to_owned()).collect();
        Mutation { kind, table: table.to_owned(), columns, values }
    }

    /// Creates a mutation that deletes the row with this primary key.
    pub fn deletion(table: &Table, key: Row) -> Mutation {
        let columns = table.key().iter().map(|part| &table.columns()[part.column].name[..]);
        Mutation::new(MutationKind::Delete, table.name(), &columns.collect::<Vec<&str>>(), key)
    }
}

/// Rows to insert that have values for the same columns. They cost less than a mutation for each.
pub struct NewRows<'r> {
    /// The names of the columns.
    pub columns: Vec<String>,
    /// The values of each row, one for each column.
    pub rows: Vec<&'r Row>,
    /// Whether no stored row is expected between the keys of these rows (I3).
    pub is_sorted: bool,
}

impl Writer<'_> {
    /// Like [`apply`](Self::apply), for inserts into one table.
    ///
    /// # Errors
    /// The same as for `INSERT`.
    pub async fn insert_rows(&mut self, table: &str, runs: &[NewRows<'_>]) -> Result<()> {
        self.defer_checks();
        let table = self.catalog().table(table)?;
        for NewRows { columns, rows, is_sorted } in runs {
            let columns = places(table, columns)?;
            if (*is_sorted || rows.len() > ROWS_MAX)
                && Box::pin(self.insert_as_given(table, &columns, rows, *is_sorted)).await?
            {
                continue;
            }
            let rows = rows.iter().map(|row| values(row, columns.len())).collect::<Result<_>>()?;
            if *is_sorted {
                Box::pin(self.insert_sorted(table, &columns, rows)).await?;
            } else {
                self.insert(table, &columns, rows, InsertKind::Insert).await?;
            }
        }
        Ok(())
    }

    /// Reads the keys of mutations that would otherwise wait for each other's round trips.
    async fn read_ahead(&self, mutations: &[Mutation]) -> Result<()> {
        let Some(mut ahead) = self.ahead() else { return Ok(()) };
        for Mutation { kind, table, columns, values } in mutations {
            let Ok(table) = self.catalog().table(table) else { break };
            let Ok(columns) = &places(table, columns) else { break };
            let added = match kind {
                MutationKind::Insert => ahead.insert(table, columns, values, InsertKind::Insert),
                MutationKind::InsertOrUpdate => {
                    ahead.insert(table, columns, values, InsertKind::OrUpdate)
                }
                MutationKind::Update => ahead.update(table, columns, values),
                MutationKind::Delete => ahead.delete(table, columns, values),
            };
            if added.is_none() {
                break;
            }
        }
        ahead.read().await
    }

    /// Applies the mutations in order. For speed, adjacent mutations with the same kind, table and
    /// columns are checked together. `CHECK` constraints fail only in [`finish`](Self::finish).
    ///
    /// # Errors
    /// The same as for the corresponding statements.
    pub async fn apply(&mut self, mutations: &[Mutation]) -> Result<()> {
        self.defer_checks();
        let same = |a: &Mutation, b: &Mutation| {
            a.kind == b.kind && a.table == b.table && a.columns == b.columns
        };
        let (mut done, mut read) = (0, 0);
        for run in mutations.chunk_by(same) {
            if done >= read && run.len() < ROWS_MAX.min(mutations.len() - done) {
                read = mutations.len().min(done + ROWS_MAX);
                Box::pin(self.read_ahead(&mutations[done..read])).await?;
            }
            done += run.len();
            let first = &run[0];
            let table = self.catalog().table(&first.table)?;
            let columns = places(table, &first.columns)?;
            let rows = run.iter().map(|mutation| values(&mutation.values, columns.len()));
            let rows = rows.collect::<Result<Vec<Row>>>()?;
            if matches!(first.kind, MutationKind::InsertOrUpdate | MutationKind::Update)
                && self.has_cascades()
                && keeps_cascading_references(table, &columns)
            {
                // Otherwise the write would succeed, and an earlier deletion would remove its row.
                Box::pin(self.cascade()).await?;
            }
            match first.kind {
                MutationKind::Insert => {
                    self.insert(table, &columns, rows, InsertKind::Insert).await?;
                }
                MutationKind::InsertOrUpdate => {
                    self.insert(table, &columns, rows, InsertKind::OrUpdate).await?;
                }
                MutationKind::Update => {
                    self.update_existing(table, &columns, rows).await?;
                }
                MutationKind::Delete => {
                    let keys = rows.into_iter().map(|row| key(table, &columns, row));
                    let keys = keys.collect::<Result<Vec<_>>>()?;
                    self.delete(table, keys).await?;
                }
            }
            self.relieve().await?;
        }
        Ok(())
    }
}

/// Whether a table has foreign keys with `ON DELETE CASCADE`, and a write of `columns` changes none
/// of them. A write that does change one can save its row from a deletion.
fn keeps_cascading_references(table: &Table, columns: &[usize]) -> bool {
    let keys = table.definition().foreign_keys.iter();
    let keys = keys.filter(|key| key.is_enforced() && key.on_delete == OnDelete::Cascade);
    let referring: Vec<u32> = keys.flat_map(|key| key.columns.iter().copied()).collect();
    let is_changed = |index: &usize| {
        table.key_places()[*index].is_none() && referring.contains(&table.columns()[*index].id)
    };
    !referring.is_empty() && !columns.iter().any(is_changed)
}

fn places(table: &Table, names: &[String]) -> Result<Vec<usize>> {
    let mut places = Vec::with_capacity(names.len());
    for name in names {
        let index = table.column(name)?;
        if places.contains(&index) {
            return Err(Error::new(
                Code::AmbiguousColumn,
                format!("column `{name}` is named twice"),
            )
            .with_table(table.name())
            .with_column(name));
        }
        places.push(index);
    }
    Ok(places)
}

fn values(row: &Row, columns: usize) -> Result<Row> {
    if row.len() != columns {
        return Err(Error::type_error(format!("expected {columns} values, found {}", row.len())));
    }
    Ok(row.clone())
}

/// The key of a row to delete.
fn key(table: &Table, columns: &[usize], values: Row) -> Result<proto::Key> {
    let key_columns = columns.iter().all(|index| table.key_places()[*index].is_some());
    if !key_columns || columns.len() != table.key().len() {
        return Err(Error::new(
            ErrorKind::UnknownColumn,
            format!(
                "a deletion must give the primary key columns of `{}` and no others",
                table.name()
            ),
        )
        .with_table(table.name()));
    }
    let mut row = vec![Value::Null; table.columns().len()];
    for (index, value) in columns.iter().zip(values) {
        row[*index] = table.columns()[*index].coerce(value)?;
    }
    table.encode_key(&row)
}

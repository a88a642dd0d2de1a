//! Finds the rows that mutations refer to, also if the primary key is generated or has a default.

use super::{InsertKind, Keyed, Writer, check_given};
use crate::catalog::{Column, Rules, Table};
use crate::error::{Error, ErrorKind, Result};
use crate::value::{Row, Value};
use proto::Key;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Writer<'_> {
    /// Deletes the stored rows that have the keys of `rows`, and inserts `rows`. If two rows have
    /// the same key, the later one stays.
    ///
    /// # Errors
    /// The same as for [`delete`](Self::delete) and [`insert`](Self::insert).
    pub async fn delete_and_insert(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
    ) -> Result<u64> {
        self.defer_checks();
        let (rows, _) = self.proposed(table, columns, rows, InsertKind::Insert).await?;
        let rows: BTreeMap<Key, Row> = rows.into_iter().collect();
        self.delete(table, rows.keys().cloned().collect()).await?;
        let rows: Vec<Keyed> = rows.into_iter().collect();
        self.check_parents(table, &rows).await?;
        self.put_new(table, rows)
    }

    /// Checks that each column that a generated key depends on is in `columns`, or has a default.
    ///
    /// # Errors
    /// `Schema` if the key would be computed from a column without a value.
    pub fn check_key_inputs(&self, table: &Table, columns: &[usize]) -> Result<()> {
        let has_value =
            |index: usize| columns.contains(&index) || has_default(&table.columns()[index]);
        for (column, inputs) in key_inputs(self.rules(table)?) {
            if let Some(input) = first_missing(table, inputs, &has_value) {
                return Err(lacks_input(table, *column, input));
            }
        }
        Ok(())
    }

    /// Spreads the values of an update over whole rows, and finds their keys. The update names a
    /// generated key column, or all columns that it depends on, or both.
    pub(super) fn located(
        &self,
        table: &Table,
        columns: &[usize],
        rows: Vec<Row>,
    ) -> Result<Vec<Keyed>> {
        check_update_columns(table, columns)?;
        let mut full = Vec::with_capacity(rows.len());
        for values in rows {
            let mut row = vec![Value::Null; table.columns().len()];
            for (index, value) in columns.iter().zip(values) {
                row[*index] = value;
            }
            let is_key = |index: usize| table.key_places()[index].is_some();
            let is_written = |index: usize| table.columns()[index].generated.is_none();
            table.check_some(&mut row, &|index| {
                columns.contains(&index) || (is_key(index) && is_written(index))
            })?;
            full.push(row);
        }
        if let Some(rules) = self.rules(table)? {
            compute_keys(table, rules, columns, &mut full)?;
        }
        full.into_iter().map(|row| Ok((table.encode_key(&row)?, row))).collect()
    }
}

/// Rejects an update that sets a generated column, or that leaves a key column to its default.
fn check_update_columns(table: &Table, columns: &[usize]) -> Result<()> {
    let is_set = |index: &usize| table.key_places()[*index].is_none();
    check_given(table, &columns.iter().copied().filter(is_set).collect::<Vec<usize>>())?;
    let left_out = table.key().iter().filter(|part| !columns.contains(&part.column));
    let mut left_out = left_out.map(|part| &table.columns()[part.column]);
    let Some(column) = left_out.find(|column| has_default(column)) else { return Ok(()) };
    let column = &column.name;
    let table = table.name();
    let message =
        format!("column `{column}` of table `{table}` is part of the key, but has no value");
    Err(Error::schema(message).with_hint("an update does not use the default of a key column"))
}

/// Fills in the generated key columns whose inputs are all in `columns`.
fn compute_keys(table: &Table, rules: &Rules, columns: &[usize], rows: &mut [Row]) -> Result<()> {
    let is_given = |index: usize| columns.contains(&index);
    let mut computable = Vec::new();
    for (column, inputs) in rules.key_inputs() {
        match first_missing(table, inputs, &is_given) {
            None => computable.push(*column),
            Some(_) if is_given(*column) => {}
            Some(input) => return Err(lacks_input(table, *column, input)),
        }
    }
    if computable.is_empty() {
        return Ok(());
    }
    let mut computed = rows.to_vec();
    rules.generate_key(&mut computed)?;
    for (row, mut computed) in rows.iter_mut().zip(computed) {
        table.check_some(&mut computed, &|index| computable.contains(&index))?;
        for index in computable.iter().copied() {
            if is_given(index) && row[index] != computed[index] {
                return Err(key_changes(table, row));
            }
            row[index] = computed[index].clone();
        }
    }
    Ok(())
}

/// Whether a column is part of the primary key, or a generated part of the key depends on it.
pub(super) fn decides_key(table: &Table, rules: Option<&Rules>, index: usize) -> bool {
    table.key_places()[index].is_some()
        || key_inputs(rules).iter().any(|(_, inputs)| inputs.contains(&index))
}

/// Checks that the generated key of a changed row is still `key`.
pub(super) fn check_kept(table: &Table, rules: Option<&Rules>, key: &Key, new: &Row) -> Result<()> {
    if key_inputs(rules).is_empty() || table.encode_key(new)? == *key {
        return Ok(());
    }
    let mut old = new.clone();
    for (part, value) in table.key().iter().zip(table.layout().decode(key).unwrap_or_default()) {
        old[part.column] = value;
    }
    Err(key_changes(table, &old))
}

fn key_inputs(rules: Option<&Rules>) -> &[(usize, BTreeSet<usize>)] {
    rules.map_or(&[], Rules::key_inputs)
}

fn has_default(column: &Column) -> bool {
    column.default.is_some() || column.sequence.is_some()
}

/// Returns the first of `inputs` that has no value and is not generated.
fn first_missing(
    table: &Table,
    inputs: &BTreeSet<usize>,
    has_value: &dyn Fn(usize) -> bool,
) -> Option<usize> {
    let is_missing =
        |index: &usize| table.columns()[*index].generated.is_none() && !has_value(*index);
    inputs.iter().copied().find(is_missing)
}

fn lacks_input(table: &Table, column: usize, input: usize) -> Error {
    let column = &table.columns()[column].name;
    let input = &table.columns()[input].name;
    Error::schema(format!(
        "column `{input}` of table `{}` has no value, but the key column `{column}` depends on it",
        table.name()
    ))
    .with_table(table.name())
    .with_column(input)
}

fn key_changes(table: &Table, row: &Row) -> Error {
    let message = format!(
        "the new values of row {} of table `{}` would change its generated primary key",
        table.key_text(&table.key_values(row)),
        table.name()
    );
    Error::new(ErrorKind::OutOfRange, message)
        .with_table(table.name())
        .with_hint("delete the row and insert it with the new values")
}

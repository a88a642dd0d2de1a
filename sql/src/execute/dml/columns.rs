//! The columns that a change names.

use super::short_name;
use crate::parser::dml::is_default;
use crate::parser::messages;
use crate::parser::{Name, Update};
use crate::query::parsed::Parsed;
use sqlparser::ast::Expr;
use std::borrow::Cow;
use tables::Result;
use tables::catalog::{Column, Numbering, Path, Table, TableIndex};
use tables::postgres::SqlState;
use tables::{Code, Error, ErrorKind};

/// Returns the positions of the columns for which an `INSERT` has values. Without a column list,
/// these are the columns that `SELECT *` returns, except for generated ones.
///
/// # Errors
/// `UnknownColumn` if a column does not exist or is listed twice.
pub(crate) fn insert_columns(names: Option<&[Name]>, table: &Table) -> Result<Vec<usize>> {
    let Some(names) = names else {
        let is_given = |c: &Column| is_listed(c) && c.generated.is_none();
        let columns = table.columns().iter().enumerate();
        return Ok(columns.filter(|(_, c)| is_given(c)).map(|(index, _)| index).collect());
    };
    let mut columns = Vec::with_capacity(names.len());
    for name in names {
        let position = position_of(table, name)?;
        if columns.contains(&position) {
            return Err(twice(name));
        }
        columns.push(position);
    }
    Ok(columns)
}

/// Refuses an `INSERT OR REPLACE` that lacks a column, because databases differ in what it becomes.
pub(super) fn check_replaced(table: &Table, given: &[usize]) -> Result<()> {
    let is_key =
        |at: usize| table.definition().key.iter().any(|part| part.column == table.columns()[at].id);
    let is_left = |(at, column): &(usize, &Column)| {
        !given.contains(at) && !is_key(*at) && !column.filling && column.generated.is_none()
    };
    let Some((_, column)) = table.columns().iter().enumerate().find(is_left) else { return Ok(()) };
    Err(Error::unsupported(format!("INSERT OR REPLACE needs a value for `{}`", column.name))
        .with_hint("INSERT OR UPDATE keeps the other columns of a row that exists"))
}

/// Whether `SELECT *` returns the column.
pub(crate) fn is_listed(column: &Column) -> bool {
    !column.hidden && !column.filling
}

/// Refuses a value other than `DEFAULT` for a column with `GENERATED ALWAYS AS IDENTITY`.
pub(super) fn check_settable(column: &Column) -> Result<()> {
    if column.numbering != Some(Numbering::Always) {
        return Ok(());
    }
    let message =
        format!("column \"{}\" is an identity column defined as GENERATED ALWAYS", column.name);
    Err(SqlState::GeneratedAlways
        .error(message)
        .with_hint("Write DEFAULT, or OVERRIDING SYSTEM VALUE in an INSERT."))
}

/// Whether a statement can change a column of the key. Only PostgreSQL's dialect can (G14).
pub(super) fn is_fixed(table: &Table, position: usize) -> bool {
    table.key_places()[position].is_some() && table.columns()[position].declared.is_none()
}

/// The columns of an `UPDATE`, by their positions.
pub(super) struct Assigned<'u> {
    /// The columns that get a value.
    pub(super) set: Vec<usize>,
    /// The value of each.
    pub(super) values: Vec<Cow<'u, Expr>>,
    /// The columns that get their default.
    pub(super) reset: Vec<usize>,
}

pub(super) fn assigned<'u>(
    parsed: &Parsed,
    update: &'u Update,
    table: &Table,
) -> Result<Assigned<'u>> {
    let alias = update.alias.as_deref().unwrap_or(short_name(table));
    match messages::grouped(&update.set, parsed.clauses(), table, alias)? {
        Some(set) => positions(&set, table, |value| Cow::Owned(value.clone())),
        None => positions(&update.set, table, Cow::Borrowed),
    }
}

fn positions<'s, 'u>(
    set: &'s [(Name, Expr)],
    table: &Table,
    keep: impl Fn(&'s Expr) -> Cow<'u, Expr>,
) -> Result<Assigned<'u>> {
    let mut assigned = Assigned { set: Vec::new(), values: Vec::new(), reset: Vec::new() };
    for (name, value) in set {
        let position = position_of(table, name)?;
        if is_fixed(table, position) {
            return Err(key_is_fixed(name));
        }
        if assigned.set.contains(&position) || assigned.reset.contains(&position) {
            return Err(twice(name).with_state(SqlState::SyntaxError));
        }
        if is_default(value) {
            // In PostgreSQL's dialect, the default of a generated column is its value.
            let column = &table.columns()[position];
            assigned.reset.extend(
                (column.generated.is_none() || column.declared.is_none()).then_some(position),
            );
        } else {
            check_settable(&table.columns()[position])?;
            assigned.set.push(position);
            assigned.values.push(keep(value));
        }
    }
    Ok(assigned)
}

/// The columns that the writer needs to delete a row and its index entries.
pub(super) fn key_columns(table: &Table) -> Vec<usize> {
    let is_key = |position: &usize| {
        let has_it = |path: &Path| path.places()[*position].is_some();
        let decides = |index: &TableIndex| {
            has_it(index.path())
                || index.required().iter().chain(index.lists()).any(|own| own == position)
        };
        has_it(table.path()) || table.indexes().iter().any(decides)
    };
    (0..table.columns().len()).filter(is_key).collect()
}

pub(super) fn position_of(table: &Table, name: &Name) -> Result<usize> {
    let position = table.column(&name.text).map_err(|error| error.at(name.position))?;
    let column = &table.columns()[position];
    if column.declared.is_some() && (column.name != name.text || column.is_internal()) {
        return Err(Error::unknown_column(table.name(), &name.text).at(name.position));
    }
    Ok(position)
}

/// The error for a column that a statement names twice.
pub(super) fn twice(name: &Name) -> Error {
    let message = format!("column `{}` is named twice", name.text);
    Error::new(Code::AmbiguousColumn, message)
        .with_state(SqlState::DuplicateColumn)
        .with_column(&name.text)
        .at(name.position)
}

/// The error for an attempt to update a primary key column.
pub(super) fn key_is_fixed(name: &Name) -> Error {
    let message = format!("`{}` is part of the primary key and cannot be updated", name.text);
    Error::new(ErrorKind::Schema, message)
        .at(name.position)
        .with_hint("delete the row and insert it with the new key")
}

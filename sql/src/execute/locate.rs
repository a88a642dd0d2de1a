//! Adds a position or column name to errors raised by code that has no access to the statement
//! text.

use crate::execute::dml::columns::insert_columns;
use crate::parser::Dml;
use crate::parser::positions::Role;
use crate::parser::{Ast, InsertSource, positions};
use crate::query::parsed::Parsed;
use crate::query::stored::constant;
use crate::query::{NO_PARAMS, Params, stack};
use sqlparser::ast::Expr;
use tables::catalog::{Catalog, Table};
use tables::{Code, Error, ErrorKind, Type, Value};

/// If an error has no position, adds the position of its subject.
pub(super) fn locate(error: Error, parsed: &Parsed) -> Error {
    if error.position().is_some() || parsed.is_postgres() {
        return error;
    }
    let sql = parsed.text();
    let unknown = match (error.kind(), error.object(), error.column()) {
        (ErrorKind::UnknownTable, ..) => error.table().map(|name| (Role::Table, name)),
        (ErrorKind::UnknownFunction, Some((_, name)), _) => Some((Role::Function, name)),
        // The object is the column's name with its qualifier.
        (ErrorKind::UnknownColumn, Some((_, name)), _)
        | (ErrorKind::UnknownColumn, _, Some(name)) => Some((Role::Column, name)),
        _ => None,
    };
    let is_declaration =
        matches!(parsed.statement(), Ast::Schema(_)) && error.code() != Code::StoredValueMismatch;
    let position = match (unknown, error.column()) {
        (Some((role, name)), _) => {
            stack::parsing(|| positions::of_name(parsed.statement(), sql, role, name))
        }
        (None, Some(column)) if is_declaration || error.kind() == ErrorKind::Limit => {
            positions::of_column(sql, column)
        }
        (None, _) => None,
    };
    error.at(position)
}

/// Reports a string parameter that cannot be converted as an invalid value, as Cloud Spanner does.
/// The same text in a literal would make the statement itself invalid.
pub(super) fn of_parameter(error: Error, params: &Params) -> Error {
    let causes_it = |value: &Value| {
        let Value::String(text) = value else { return false };
        let mut types = [Type::Date, Type::Timestamp, Type::Uuid].into_iter();
        types.any(|of| Value::parse(text, &of).is_err_and(|own| own == error))
    };
    if error.code() == Code::InvalidLiteral && params.values().any(causes_it) {
        return error.with_code(Code::InvalidValue);
    }
    error
}

/// If an `INSERT` or `UPDATE` failed because of an invalid literal, adds the target column's name
/// to the error.
pub(super) fn name_column(error: Error, statement: &Ast, catalog: &Catalog) -> Error {
    if error.code() != Code::InvalidLiteral {
        return error;
    }
    stack::parsing(|| first_invalid(statement, catalog)).unwrap_or(error)
}

/// Returns the error for the first invalid literal among a statement's new values.
fn first_invalid(statement: &Ast, catalog: &Catalog) -> Option<Error> {
    match statement {
        Ast::Dml(Dml::Insert(insert), _) => {
            let InsertSource::Values(rows) = &insert.source else { return None };
            let table = catalog.find(&language::names::meant(catalog, &insert.table.text))?;
            let columns = insert_columns(insert.columns.as_deref(), table).ok()?;
            let whole = rows.iter().filter(|row| row.len() == columns.len());
            let mut values = whole.flat_map(|row| row.iter().zip(&columns));
            values.find_map(|(value, index)| invalid_literal(table, *index, value))
        }
        Ast::Dml(Dml::Update(update), _) => {
            let table = catalog.find(&language::names::meant(catalog, &update.table.text))?;
            update.set.iter().find_map(|(name, value)| {
                invalid_literal(table, table.column(&name.text).ok()?, value)
            })
        }
        _ => None,
    }
}

/// Returns the error for the first invalid literal in a column's value expression.
fn invalid_literal(table: &Table, index: usize, value: &Expr) -> Option<Error> {
    let column = &table.columns()[index];
    let error = constant(value, &column.data_type, None, &NO_PARAMS).err()?;
    (error.code() == Code::InvalidLiteral).then(|| error.in_column(table.name(), &column.name))
}

//! The trees of `INSERT`, `UPDATE` and `DELETE`.

use super::conflict::OnConflict;
use sqlparser::ast::{Expr, Query, SelectItem};
use tables::Position;
use tables::write::InsertKind;

/// A name in a statement, with its position. A table name may be schema-qualified, as in
/// `sales.leads`.
#[derive(Clone, Debug, PartialEq)]
pub struct Name {
    /// The name without quotes. Its case may differ from the spelling in the statement, because
    /// names are case-insensitive.
    pub text: String,
    /// The position in the statement.
    pub position: Option<Position>,
}

/// Where an `INSERT` gets its rows from.
#[derive(Clone, Debug, PartialEq)]
pub enum InsertSource {
    /// `VALUES`.
    Values(Vec<Vec<Expr>>),
    /// A query.
    Query(Box<Query>),
}

/// An `INSERT` statement.
#[derive(Clone, Debug, PartialEq)]
pub struct Insert {
    /// How to handle rows that already exist.
    pub kind: InsertKind,
    /// The table.
    pub table: Name,
    /// The table alias.
    pub alias: Option<String>,
    /// The listed columns. `None` means all columns that `SELECT *` returns, except generated
    /// columns.
    pub columns: Option<Vec<Name>>,
    /// The rows.
    pub source: InsertSource,
    /// `INSERT OR REPLACE`, which must have a value for each column.
    pub replaces: bool,
    /// `OVERRIDING SYSTEM VALUE`.
    pub overrides_identity: bool,
    /// `OVERRIDING USER VALUE`.
    pub ignores_identity: bool,
    /// `ON CONFLICT`.
    pub conflict: Option<Box<OnConflict>>,
    /// `THEN RETURN`.
    pub returning: Option<Returning>,
}

/// `THEN RETURN`: what a statement returns for each changed row.
#[derive(Clone, Debug, PartialEq)]
pub struct Returning {
    /// The name of the `WITH ACTION` result column, which contains `INSERT`, `UPDATE` or `DELETE`.
    pub action: Option<String>,
    /// The expressions.
    pub items: Vec<SelectItem>,
}

/// An `UPDATE` statement.
#[derive(Clone, Debug, PartialEq)]
pub struct Update {
    /// The table.
    pub table: Name,
    /// The table alias.
    pub alias: Option<String>,
    /// The columns and their new values.
    pub set: Vec<(Name, Expr)>,
    /// The `WHERE` condition.
    pub filter: Expr,
    /// `THEN RETURN`.
    pub returning: Option<Returning>,
}

/// A `DELETE` statement.
#[derive(Clone, Debug, PartialEq)]
pub struct Delete {
    /// Whether the statement is written as `TRUNCATE`.
    pub is_truncate: bool,
    /// The table.
    pub table: Name,
    /// The table alias.
    pub alias: Option<String>,
    /// The `WHERE` condition.
    pub filter: Expr,
    /// `THEN RETURN`.
    pub returning: Option<Returning>,
}

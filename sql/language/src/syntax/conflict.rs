//! The tree of `ON CONFLICT`.

use super::dml::Name;
use sqlparser::ast::Expr;

/// `ON CONFLICT [(columns)] DO …`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OnConflict {
    /// The columns of a unique key. An empty list matches all unique keys.
    pub target: Vec<Name>,
    /// The texts of the key's expressions (G34).
    pub expressions: Vec<String>,
    /// The text of a condition that implies the predicate of a partial index.
    pub predicate: Option<String>,
    /// The index of `ON UNIQUE CONSTRAINT`, which stands for its columns.
    pub index: Option<Name>,
    /// The `DO UPDATE SET` columns and their new values. Empty for `DO NOTHING`.
    pub set: Vec<(Name, Expr)>,
    /// The `DO UPDATE … WHERE` condition.
    pub filter: Option<Expr>,
}

//! Parameters and prepared statements.

use crate::execute::StatementKind;
use live::internal::Parsed;
use std::collections::BTreeMap;
use std::fmt;
use tables::catalog::Table;
use tables::convert::{FromLive, Release};
use tables::{Field, Result, Value};

/// Query parameter values. The key for `@name` is `name`, in lower case.
pub type Params = BTreeMap<String, Value>;

/// Builds parameters from name-value pairs: `params(&[("id", 1.into())])`.
pub fn params(pairs: &[(&str, Value)]) -> Params {
    pairs.iter().map(|(name, value)| (name.to_lowercase(), value.clone())).collect()
}

/// A statement from [`prepare`](crate::Database::prepare). Sessions and transactions
/// [`run`](crate::Session::run) it any
/// number of times. Each run uses the schema of its transaction.
#[derive(Clone)]
pub struct Prepared {
    live: live::Prepared,
    parameters: Vec<Field>,
    columns: Vec<Field>,
}

impl FromLive<live::Prepared> for Prepared {
    fn from_live(live: live::Prepared) -> Prepared {
        Prepared {
            parameters: live.parameters().to_vec().release(),
            columns: live.columns().to_vec().release(),
            live,
        }
    }
}

impl Prepared {
    /// What the statement does with rows.
    pub fn kind(&self) -> StatementKind {
        self.live.kind()
    }

    /// The parameters of a query or DML statement, sorted by their lowercase names. Each has its
    /// declared type, or else the type that its place implies, or else INT64.
    pub fn parameters(&self) -> &[Field] {
        &self.parameters
    }

    /// The result columns of a query or of `THEN RETURN`, under the schema at the time of
    /// [`prepare`](crate::Database::prepare). Empty for other statements.
    pub fn columns(&self) -> &[Field] {
        &self.columns
    }

    /// The live statement.
    #[doc(hidden)]
    pub fn live(&self) -> &live::Prepared {
        &self.live
    }
}

impl fmt::Debug for Prepared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.live.fmt(f)
    }
}

/// Returns what a statement does with rows.
///
/// # Errors
/// Fails if the SQL cannot be parsed as a statement.
pub fn kind_of(sql: &str) -> Result<StatementKind> {
    Ok(Parsed::new(sql)?.kind())
}

/// Finds the items of a `SELECT` list that are just a parameter, and returns the index and
/// lowercase parameter name of each. Ignores items after a star, and set operations.
///
/// # Errors
/// The statement cannot be parsed.
pub fn selected_parameters(sql: &str) -> Result<Vec<(usize, String)>> {
    Ok(Parsed::new(sql)?.selected_parameters())
}

/// Looks up an index by name, and returns its position among the table's indexes.
///
/// # Errors
/// `UnknownTable` if the table has no such index, or if the index is being built or dropped.
pub fn index_of(table: &Table, name: &str) -> Result<usize> {
    Ok(live::index_of(table.live(), name)?)
}

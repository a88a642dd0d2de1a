//! The dialect of a database, which is fixed when the database is created (G1).

use super::Column;
use serde::{Deserialize, Serialize};

/// The grammar of a database's statements, views, defaults and checks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Dialect {
    /// GoogleSQL.
    #[default]
    GoogleSql,
    /// PostgreSQL (level 6).
    Postgres,
}

impl Dialect {
    /// The dialect in which these columns were declared.
    pub fn of<'c>(columns: impl IntoIterator<Item = &'c Column>) -> Dialect {
        let is_declared = columns.into_iter().any(|column| column.declared.is_some());
        if is_declared { Dialect::Postgres } else { Dialect::GoogleSql }
    }
}

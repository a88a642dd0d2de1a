//! The names of tables in flags.

use sql::catalog::Dialect;

/// The name that the catalog has for a table. It leaves out PostgreSQL's default schema.
pub fn in_catalog(dialect: Dialect, name: &str) -> &str {
    name.strip_prefix("public.").filter(|_| dialect == Dialect::Postgres).unwrap_or(name)
}

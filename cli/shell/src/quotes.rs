//! Warns of `"name"`, which is a column in PostgreSQL but a string in GoogleSQL.
//!
//! `DELETE FROM t WHERE "name" <> 'Ada'` compares two different strings, and so deletes every row.

use super::ShellError;
use super::prompt::asks;
use sql::Database;
use sql::{PartKind, parts};

/// Asks before a change that has a column's name in double quotes. For a query, prints a note.
/// A script cannot ask, so it refuses a change that compares such a name with a constant.
///
/// # Errors
/// The user does not want the change to run.
pub async fn confirm(sql: &str, database: &Database, is_typed: bool) -> Result<(), ShellError> {
    if !sql.contains('"') || database.dialect() == sql::catalog::Dialect::Postgres {
        return Ok(());
    }
    let parts = parts(sql);
    let texts = || parts.iter().map(|part| (part.kind, &sql[part.range.clone()]));
    let has_word = |words: &[&str]| {
        texts().any(|(kind, text)| {
            kind == PartKind::Word && words.iter().any(|of| text.eq_ignore_ascii_case(of))
        })
    };
    if !has_word(&["SELECT", "GRAPH", "UPDATE", "DELETE"]) {
        return Ok(());
    }
    // A statement that cannot be parsed reports its own error.
    let Ok(parsed) = database.parse(sql) else { return Ok(()) };
    let compared = parsed.compared_strings();
    let quoted = texts().filter_map(|(_, text)| text.strip_prefix('"')?.strip_suffix('"'));
    let quoted = Vec::from_iter(quoted.filter(|name| is_typed || compared.contains(*name)));
    if quoted.is_empty() {
        return Ok(());
    }
    let catalog = database.catalog().await;
    let is_named = |table: &str| {
        let own = table.rsplit('.').next().unwrap_or(table);
        texts().any(|(_, text)| text.trim_matches(['`', '"']).eq_ignore_ascii_case(own))
    };
    let tables: Vec<_> = catalog.tables().filter(|table| is_named(table.name())).collect();
    let is_column = |name: &&str| {
        tables.iter().flat_map(|table| table.columns()).any(|of| of.name.eq_ignore_ascii_case(name))
    };
    let Some(name) = quoted.into_iter().find(is_column) else { return Ok(()) };

    let note = format!("\"{name}\" is a string here. For the column, write {name} or `{name}`.");
    if !is_typed {
        return Err(ShellError::command(format!(
            "{note}\nHint: the statement has not run; for the string, write '{name}'"
        )));
    }
    eprintln!("{note}");
    if parsed.changes_rows() && !asks("Run the statement with the string?") {
        return Err(ShellError::command("the statement has not run"));
    }
    Ok(())
}

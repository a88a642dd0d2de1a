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
    let mut parts = parts(sql);
    parts.retain(|part| part.kind != PartKind::Comment);
    let texts = || parts.iter().map(|part| (part.kind, &sql[part.range.clone()]));
    let has_word = |words: &[&str]| {
        texts().any(|(kind, text)| {
            kind == PartKind::Word && words.iter().any(|of| text.eq_ignore_ascii_case(of))
        })
    };
    if !has_word(&["SELECT", "UPDATE", "DELETE"]) {
        return Ok(());
    }
    let all = Vec::from_iter(texts());
    let name_at = |at: usize| {
        all[at]
            .1
            .strip_prefix('"')?
            .strip_suffix('"')
            .filter(|_| is_typed || meets_constant(&all, at))
    };
    let quoted = Vec::from_iter((0..all.len()).filter_map(name_at));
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
    // A statement that cannot be parsed reports its own error.
    let Ok(parsed) = database.parse(sql) else { return Ok(()) };
    let note = format!("\"{name}\" is a string here. For the column, write {name} or `{name}`.");
    if !is_typed && parsed.changes_rows() {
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

/// Whether the part `at` is an operand of a comparison in which nothing but constants occur.
fn meets_constant(parts: &[(PartKind, &str)], at: usize) -> bool {
    let (before, after) = (Side::of(parts[..at].iter().rev()), Side::of(parts[at + 1..].iter()));
    (before.compares || after.compares) && !before.has_name && !after.has_name
}

/// The rest of a condition, on one side of an operand.
#[derive(Default)]
struct Side {
    compares: bool,
    has_name: bool,
}

impl Side {
    const ENDS: &str =
        "WHERE AND OR ON WHEN THEN ELSE END HAVING SELECT RETURNING GROUP ORDER LIMIT ;";
    const COMPARISONS: &str = "= < > ~ IN IS LIKE ILIKE BETWEEN";
    const CONSTANT: &str =
        "NOT NULL TRUE FALSE DISTINCT FROM DATE TIMESTAMP IF LOWER UPPER TRIM LENGTH COALESCE";
    /// Bounds the work for a long list of strings.
    const PARTS_MAX: usize = 64;

    fn of<'p>(parts: impl Iterator<Item = &'p (PartKind, &'p str)>) -> Side {
        let mut side = Side::default();
        for (count, (kind, text)) in parts.enumerate() {
            let is_among =
                |words: &str| words.split(' ').any(|word| text.eq_ignore_ascii_case(word));
            if is_among(Side::ENDS) || count == Side::PARTS_MAX {
                break;
            }
            side.compares |= is_among(Side::COMPARISONS);
            side.has_name |= matches!(kind, PartKind::Word | PartKind::QuotedName)
                && !is_among(Side::COMPARISONS)
                && !is_among(Side::CONSTANT);
        }
        side
    }
}

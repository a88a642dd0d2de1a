//! Databases, tables, and the window for queries. All of them use the user's rights.

use crate::console::api::{Failure, Page};
use access::{DatabaseId, Error};
use serde_json::{Value, json};
use sql::catalog::Table;
use sql::{
    Database, ErrorKind, Params, ResultSet, Session, StatementKind, StatementText, Value as Cell,
};
use sql::{Interface, holds_secret};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

/// The rows of one result that are shown, and the bytes of all results of one script.
const ROWS_MAX: usize = 1_000;
const BYTES_MAX: usize = 8 << 20;
/// The characters of one cell that are shown.
const CELL_MAX: usize = 10_000;

/// The databases in which the user has a right. A user without any gets `main`, to change a password.
pub(super) async fn databases(page: Page<'_>) -> Result<Value, Failure> {
    let mut all = page.all_databases().await?;
    let is_granted =
        |prefix: &sql::Prefix| page.account.grants.contains_key(&DatabaseId::of(prefix.as_bytes()));
    all.retain(|(_, prefix)| page.account.is_admin() || is_granted(prefix));
    let mut names: Vec<String> = all.into_iter().map(|(name, _)| name).collect();
    names.extend(names.is_empty().then(|| sql::MAIN.to_owned()));
    Ok(json!({ "databases": names }))
}

/// The tables and columns on which the user has a privilege.
pub(super) async fn tables(page: Page<'_>, database: &Database) -> Result<Value, Failure> {
    let catalog = database.limited_catalog().await?;
    let knows = |table: &Table, column| {
        catalog.rights.as_ref().is_none_or(|rights| rights.knows(table.id(), column))
    };
    let reads_all = page.reads(database.prefix());
    let sizes = if reads_all { database.sizes().await? } else { Vec::new() };
    let size = |row: &sql::Row| match &row[..] {
        [_, name, Cell::Float64(bytes)] => Some((name.to_string(), *bytes)),
        _ => None,
    };
    let sizes: BTreeMap<String, f64> = sizes.iter().filter_map(size).collect();
    let describe = |table: &Arc<Table>| {
        let columns = table.columns().iter().zip(table.key_places());
        let columns =
            columns.filter(|(column, _)| knows(table, Some(column.id))).map(|(column, place)| {
                json!({
                    "name": column.name,
                    "type": column.declared_type(),
                    "is_nullable": !column.not_null,
                    "is_key": place.is_some(),
                })
            });
        let indexes = table.declared_indexes().filter(|_| reads_all).map(|index| index.name());
        json!({
            "name": table.name(),
            "parent": catalog.parent(table).filter(|parent| knows(parent, None)).map(|parent| parent.name()),
            "bytes": sizes.get(table.name()),
            "columns": Value::from_iter(columns),
            "indexes": Value::from_iter(indexes),
        })
    };
    Ok(
        json!({ "tables": Value::from_iter(catalog.tables().filter(|table| knows(table, None)).map(describe)) }),
    )
}

/// Runs a script in a new session, up to its first error.
pub(super) async fn query(page: Page<'_>, database: &str, script: &str) -> Result<Value, Failure> {
    let mut session = page.as_user(database).await?.session();
    let presence = session.database().attend(Interface::Console);
    presence.admit(page.visit.peer.address, None);
    let mut results = Vec::new();
    let mut room = BYTES_MAX;
    for statement in sql::split_in(script, session.database().dialect()) {
        let text = if holds_secret(statement.sql) { "…" } else { statement.sql };
        let running = Box::pin(run(page, &mut session, statement.sql, &mut room));
        match presence.run(text, running).await {
            Ok(result) => results.push(result),
            Err(error) => {
                return Ok(
                    json!({ "results": results, "error": describe(&error, script, &statement) }),
                );
            }
        }
    }
    let open = session.in_transaction().then(|| {
        let hint = "each run is a session of its own: end the script with COMMIT";
        json!({ "message": "the open transaction was rolled back", "hint": hint, "line": null, "column": null })
    });
    Ok(json!({ "results": results, "error": open }))
}

async fn run(
    page: Page<'_>,
    session: &mut Session,
    sql: &str,
    room: &mut usize,
) -> Result<Value, sql::Error> {
    let began = Instant::now();
    let parsed = session.database().parse(sql)?;
    let log = page.console.guard.log();
    // Queries and changes of rows contain data, so their text is not logged.
    let is_logged =
        parsed.kind() == StatementKind::Other && !parsed.needs_session() && !parsed.only_reads();
    let action = if is_logged { parsed.text() } else { "statement" };
    let mut result = session.run_parsed(&parsed, &Params::new()).await.inspect_err(|error| {
        if error.kind() == ErrorKind::PermissionDenied {
            log.refused(page.visit, action, Error::Invalid(error.message().to_owned()));
        }
    })?;
    if is_logged && page.console.guard.is_enforcing() {
        log.allowed(page.visit, action);
    }
    let (rows, is_truncated) = rows(&mut result, room).await?;
    let count = |count: u64| format!("{count} {}", if count == 1 { "row" } else { "rows" });
    let summary = match result.affected {
        Some(affected) => format!("{} affected", count(affected)),
        None if result.columns.is_empty() => result.command.to_string(),
        None => count(rows.len() as u64),
    };
    Ok(json!({
        "summary": summary,
        "columns": Value::from_iter(result.columns.iter().map(|column| &column.name[..])),
        "rows": rows,
        "is_truncated": is_truncated,
        "took_us": began.elapsed().as_micros() as u64,
    }))
}

/// Reads the rows that are shown, and says whether there are more.
async fn rows(
    result: &mut ResultSet,
    room: &mut usize,
) -> Result<(Vec<Vec<Option<String>>>, bool), sql::Error> {
    let mut rows = Vec::new();
    while let Some(batch) = result.next_batch().await? {
        for row in batch {
            if rows.len() == ROWS_MAX || *room == 0 {
                return Ok((rows, true));
            }
            let cells: Vec<Option<String>> = row.iter().map(cell).collect();
            *room = room.saturating_sub(
                cells.iter().map(|cell| 4 + cell.as_ref().map_or(0, String::len)).sum(),
            );
            rows.push(cells);
        }
    }
    Ok((rows, false))
}

fn cell(value: &Cell) -> Option<String> {
    let text = (*value != Cell::Null).then(|| value.to_string())?;
    Some(match text.char_indices().nth(CELL_MAX) {
        Some((end, _)) => format!("{}… ({} bytes)", &text[..end], text.len()),
        None => text,
    })
}

/// Describes an error. Its position refers to the whole script.
fn describe(error: &sql::Error, script: &str, statement: &StatementText<'_>) -> Value {
    let before = script[..statement.offset].rsplit('\n').next().unwrap_or_default().chars().count();
    let position = error.position();
    json!({
        "message": error.message(),
        "hint": error.hint(),
        "line": position.map(|at| statement.line + at.line - 1),
        "column": position.map(|at| at.column as usize + if at.line == 1 { before } else { 0 }),
    })
}

//! Commit timestamps in keys that interleaved tables share. Only strict mode checks them.

use crate::catalog::{Catalog, Table};
use crate::error::{Code, Error, Result};
use crate::value::{Row, Value};

/// If new rows have the commit timestamp in a key column, each table above and below `table` that
/// has this column must allow it too.
pub(super) fn check(catalog: &Catalog, table: &Table, rows: &[Row]) -> Result<()> {
    for (position, place) in table.key_places().iter().enumerate() {
        let is_stamped = |row: &Row| row[position] == Value::PENDING_COMMIT_TIMESTAMP;
        if place.is_none() || !rows.iter().any(is_stamped) {
            continue;
        }
        let refuses = |other: &&Table| {
            let position = other.key_places().iter().position(|own| own == place);
            position.is_some_and(|position| !other.columns()[position].commit_timestamp)
        };
        if let Some(other) = relatives(catalog, table).into_iter().find(refuses) {
            return Err(refusal(other.name()));
        }
    }
    Ok(())
}

/// The tables above and below a table.
fn relatives<'c>(catalog: &'c Catalog, table: &Table) -> Vec<&'c Table> {
    let above = |table: &Table| catalog.parent(table).map(|parent| &**parent);
    let mut found = Vec::from_iter(std::iter::successors(above(table), |table| above(table)));
    let mut open = vec![table.id()];
    while let Some(parent) = open.pop() {
        for child in catalog.children(parent) {
            found.push(child);
            open.push(child.id());
        }
    }
    found
}

fn refusal(other: &str) -> Error {
    let message = format!(
        "strict mode: Cloud Spanner does not accept a commit timestamp in a key that is shared with `{other}`"
    );
    Error::new(Code::CommitTimestampNotAllowed, message)
        .with_hint("add OPTIONS (allow_commit_timestamp = true) to that table's column")
}

//! The slowest statements of the last hour, and their plans.

use crate::console::api::{Failure, Page};
use crate::console::recorder::STATEMENTS;
use access::DatabaseId;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sql::Recent;
use sql::{Database, Databases};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The statements that a server reports, and that the page shows.
const REPORTED_MAX: usize = 1_000;
const SHOWN_MAX: usize = 100;

/// The executions of one text in one database.
#[derive(Serialize, Deserialize)]
pub(super) struct Statement {
    database: DatabaseId,
    text: String,
    is_truncated: bool,
    count: u64,
    failed: u64,
    total_us: u64,
    rows: u64,
}

impl Statement {
    fn mean_us(&self) -> u64 {
        self.total_us / self.count.max(1)
    }
}

/// The slowest statements of this process.
pub(super) fn of_process(databases: &Databases) -> Vec<Statement> {
    let statement = |(database, recent): (sql::Prefix, Recent)| Statement {
        database: DatabaseId::of(database.as_bytes()),
        text: recent.text.to_string(),
        is_truncated: recent.is_truncated,
        count: recent.count,
        failed: recent.failed,
        total_us: recent.time.as_micros() as u64,
        rows: recent.rows,
    };
    let mut all: Vec<Statement> =
        databases.recent_statements().into_iter().map(statement).collect();
    all.sort_by_key(|statement| Reverse(statement.mean_us()));
    all.truncate(REPORTED_MAX);
    all
}

/// The text of a statement contains data, so a user sees only the databases that it may read.
pub(super) async fn answer(page: Page<'_>) -> Result<Value, Failure> {
    let readable = page.readable().await?;
    let names: BTreeMap<DatabaseId, &str> = readable
        .iter()
        .map(|(name, prefix)| (DatabaseId::of(prefix.as_bytes()), &name[..]))
        .collect();
    let (servers, missing) = page.measurements::<Vec<Statement>>(STATEMENTS).await;
    let mut sums: BTreeMap<(DatabaseId, String), Statement> = BTreeMap::new();
    for more in servers.into_iter().flatten().filter(|of| names.contains_key(&of.database)) {
        let key = (more.database, more.text.clone());
        let Some(sum) = sums.get_mut(&key) else {
            sums.insert(key, more);
            continue;
        };
        sum.count += more.count;
        sum.failed += more.failed;
        sum.total_us += more.total_us;
        sum.rows += more.rows;
    }
    let mut all: Vec<Statement> = sums.into_values().collect();
    all.sort_by_key(|statement| Reverse(statement.mean_us()));
    let shown = all.iter().take(SHOWN_MAX).map(|statement| {
        json!({
            "database": names[&statement.database],
            "text": statement.text,
            "is_truncated": statement.is_truncated,
            "count": statement.count,
            "failed": statement.failed,
            "mean_us": statement.mean_us(),
            "total_us": statement.total_us,
            "mean_rows": statement.rows as f64 / statement.count.max(1) as f64,
        })
    });
    let notes = Vec::from_iter(page.left_out(readable.len()).await?);
    Ok(json!({ "missing": missing, "notes": notes, "statements": Value::from_iter(shown) }))
}

/// The plan that a statement gets now.
pub(super) async fn plan(database: &Database, sql: &str) -> Result<Value, Failure> {
    let rows = database.plan(sql).await?;
    Ok(json!({ "lines": Value::from_iter(rows.iter().flatten().map(ToString::to_string)) }))
}

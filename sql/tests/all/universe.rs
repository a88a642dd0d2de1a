//! Databases and sessions on a real server, whose disk and clock are simulated.

mod delays;
mod groups;
mod host;
mod time;

pub use delays::Rng;
pub use groups::*;
pub use time::{ALARM, Clock};

use sql::{Database, ResultSet, Session};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::catalog::store::Locked;
use tables::change::{Change, Draft};
use truetime::Timestamp;
use txn::client::ReadWrite;

/// Creates an empty database.
pub async fn database() -> (Arc<Groups>, Arc<Database>) {
    let (groups, client) = groups();
    (groups, Database::open(client).await.expect("opens"))
}

/// Returns a statement's result as a string: one line per row with `|` between values, `(n rows)`
/// for DML, `OK`, or the error with its caret and hint.
pub async fn result_text(session: &mut Session, sql: &str) -> String {
    let answer = match session.execute(sql).await {
        Ok(result) => text(result).await,
        Err(error) => Err(error),
    };
    answer.unwrap_or_else(|error| format!("{:?}: {}", error.kind(), error.render(sql)))
}

/// Returns the rows of a result, or its summary.
pub async fn text(result: ResultSet) -> Result<String, sql::Error> {
    if let Some(count) = result.affected
        && result.columns.is_empty()
    {
        return Ok(format!("({count} rows)"));
    }
    if result.columns.is_empty() {
        return Ok("OK".into());
    }
    let rows = result.collect().await?;
    let lines: Vec<String> = rows
        .iter()
        .map(|row| row.iter().map(ToString::to_string).collect::<Vec<_>>().join("|"))
        .collect();
    Ok(lines.join("\n"))
}

/// Runs statements that must succeed.
pub async fn run_script(session: &mut Session, script: &str) {
    for statement in sql::split(script) {
        if let Err(error) = session.execute(statement.sql).await {
            unreachable!("{}", error.render(statement.sql));
        }
    }
}

/// Sorts and deduplicates the lines in a string, for comparing results that have no ORDER BY.
pub fn sorted(text: &str) -> String {
    text.lines().collect::<BTreeSet<_>>().into_iter().collect::<Vec<_>>().join("\n")
}

/// Performs the catalog write of `DROP TABLE`, without deleting the table's rows.
pub fn drop_table(
    txn: &ReadWrite,
    locked: &Locked,
    name: &str,
    until: Timestamp,
) -> Result<(), sql::Error> {
    let mut draft = Draft::new(locked.timeline.last(), locked.stored.head.next_id);
    draft.apply(&Change::DropTable { name: name.into(), if_exists: false })?;
    locked.write(txn, &draft.finish(until));
    Ok(())
}

/// Runs statements and checks their results and errors. Each statement is paired with its expected
/// answer. An expected error only needs to be a prefix of the actual error.
pub async fn assert_answers(session: &mut Session, expected: &[(&str, &str)]) {
    let mut wrong = Vec::new();
    for (sql, answer) in expected {
        let actual = result_text(session, sql).await;
        let is_right =
            if answer.contains(": ") { actual.starts_with(answer) } else { actual == *answer };
        if !is_right {
            wrong.push(format!("{sql}\n  expected {answer}\n  actual   {actual}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

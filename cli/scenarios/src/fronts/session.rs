//! Runs scripts as the shell does.

use super::{Call, Stop, rows_of};
use crate::judge::records::Ending;
use client::TimestampBound;
use sql::{Database, Session, timestamp_text};
use std::sync::Arc;

pub async fn run(call: &Call<'_>) -> Result<Ending, Stop> {
    let (mode, statements) = (call.script.mode, &call.script.statements);
    let mut session = call.database.session();
    if let TimestampBound::ReadTimestamp(at) = call.bound {
        session
            .execute(&format!("SET READ_ONLY_STALENESS = 'READ_TIMESTAMP {}'", timestamp_text(at)))
            .await?;
    }
    let begin = call.script.begin();
    if let Some(begin) = begin {
        session.execute(begin).await?;
    }
    for statement in statements {
        call.note(
            rows_of(statement, session.execute(&statement.sql(call.script.dialect)).await).await,
        )
        .await?;
    }
    if begin.is_some() {
        session.execute("COMMIT").await?;
    }
    let at = if mode.is_snapshot() {
        session.last_read().map(|at| at.micros())
    } else {
        committed(&session)
    };
    let has_failed = begin.is_none() && call.answers.borrow().iter().any(Result::is_err);
    Ok(at.map_or(if has_failed { Ending::Undone } else { Ending::Done }, Ending::At))
}

/// Runs a schema statement, and returns its timestamp.
pub async fn change_schema(database: &Arc<Database>, sql: &str) -> Result<u64, Stop> {
    let mut session = database.session();
    session.execute(sql).await?;
    committed(&session).ok_or(Stop::Wrong("the statement has no timestamp".into()))
}

fn committed(session: &Session) -> Option<u64> {
    session.last_commit().map(|receipt| receipt.timestamp.micros())
}

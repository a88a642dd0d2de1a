//! Runs scripts as the shell does.

use super::{Call, Stop, rows_of};
use crate::everything::judge::records::{Ending, Mode};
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
    let begin = match mode {
        Mode::Serializable => Some("BEGIN"),
        Mode::RepeatableRead => Some("BEGIN ISOLATION LEVEL REPEATABLE READ"),
        _ => (statements.len() > 1).then_some("BEGIN READ ONLY"),
    };
    if let Some(begin) = begin {
        session.execute(begin).await?;
    }
    for statement in statements {
        call.note(rows_of(statement, session.execute(&statement.sql()).await).await).await?;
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

//! The embedded route: a session of a universe in this process.

use crate::answer::{Answer, Column, Failure, Outcome};
use sql::{Session, SqlError, kind_name};

/// Runs a statement, and reads all its rows.
pub async fn execute(session: &mut Session, sql: &str) -> Outcome {
    let failure =
        |error: SqlError| Failure { code: format!("{:?}", error.kind), text: error.render(sql) };
    let result = session.execute(sql).await.map_err(failure)?;
    if result.columns.is_empty() {
        return Ok(result.affected.map_or(Answer::Done, Answer::Changed));
    }
    let columns = result.columns.iter().enumerate().map(|(index, column)| Column {
        name: if result.is_named(index) { column.name.clone() } else { String::new() },
        type_name: kind_name(&column.data_type),
    });
    let columns = columns.collect();
    Ok(Answer::Rows { columns, rows: result.collect().await.map_err(failure)? })
}

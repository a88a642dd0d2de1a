//! Feeds the rows of a file to a `COPY`, which stores all of them or none.

use crate::batches::FileRow;
use crate::file::rows::ReadError;
use crate::load::Feed;
use crate::pipeline::DRAW_EVERY;
use crate::report::Report;
use crate::write::{Counts, new_rows};
use crate::{Options, failed, full_message, open};
use command::exit::Exit;
use sql::{Code, CopyLoad, Error, ErrorKind, Session};
use std::time::Instant;

/// Inserts the rows of a file in the open transaction of a session, and returns the summary.
///
/// # Errors
/// The file does not fit the table, or a row is refused. Earlier rows stay in the transaction.
pub async fn copy(session: &mut Session, options: &Options) -> Result<String, Exit> {
    let (began, catalog) = (Instant::now(), session.catalog().await);
    let Feed { mut batches, columns, progress, remarks, .. } = open(&catalog, options)?;
    let load = CopyLoad::new(session, &catalog, catalog.table(&columns.table).map_err(failed)?);
    let shown = options.file.display().to_string();
    let mut report = Report::new(progress, None, false);
    let mut draws = tokio::time::interval(DRAW_EVERY);
    loop {
        let batch = tokio::select! {
            batch = batches.recv() => batch,
            _ = draws.tick() => {
                report.draw();
                continue;
            }
        };
        let rows = match batch {
            None => break,
            Some(Ok(batch)) => batch.rows,
            Some(Err(ReadError::File(reason))) => return Err(options.failure(reason)),
            Some(Err(ReadError::Row(row))) => return Err(Exit::failed(row.describe(&shown))),
        };
        if !rows.is_empty() {
            let written = load.write(session, &new_rows(&rows, &columns, false)).await;
            written.map_err(|error| refused(&shown, &rows, error))?;
            report.add(Counts { inserted: rows.len() as u64, ..Counts::default() });
        }
    }
    load.finish(session).await.map_err(|error| options.failure(full_message(&error)))?;
    report.end();
    remarks.lines().iter().for_each(|remark| eprintln!("{shown}, {remark}"));
    Ok(report.summary(&columns.table, began.elapsed(), 0))
}

fn refused(file: &str, rows: &[FileRow], error: Error) -> Exit {
    let error = match (error.code(), error.kind()) {
        (Code::AlreadyExists, _) => error.with_hint("--replace overwrites stored rows"),
        (_, ErrorKind::Limit) if error.hint().is_none() => {
            error.with_hint("--batch 1000 commits the rows in parts")
        }
        _ => error,
    };
    let lines = match rows {
        [first, .., last] => format!("lines {} to {}", first.line, last.line),
        _ => format!("line {}", rows[0].line),
    };
    Exit::failed(format!("{file}, {lines}: {}", full_message(&error)))
}

//! `SHOW JOBS`.

use super::{Progress, claim};
use super::{id, needed};
use crate::error::Result;
use crate::lease::{Schema, dropped};
use proto::KeyRange;
use proto::keys::Row;
use std::sync::Arc;
use txn::client::TimestampBound;

/// Returns a database's current jobs, and any that failed within the last hour.
///
/// # Errors
/// The records cannot be read, or the database was dropped.
pub async fn list(schema: &Arc<Schema>) -> Result<Vec<Progress>> {
    schema.newest().await;
    let mut jobs = Vec::new();
    for job in needed(&schema.last()) {
        let mut progress = claim::progress(schema, &job).await;
        if let Err(error) = job.table.check_writable() {
            progress.obstacle = Some(error.message().to_owned());
        }
        jobs.push(progress);
    }
    let range = KeyRange::prefix(&claim::prefix(schema));
    let rows = schema.client().snapshot(TimestampBound::Strong)?.scan_all(&range).await?;
    for row in rows {
        if row.key.len() == range.start.len() {
            return Err(dropped()); // this row marks the whole database for deletion
        }
        let progress = failed(&row, range.start.len())?;
        jobs.extend(progress.filter(|progress| jobs.iter().all(|job| job.id != progress.id)));
    }
    Ok(jobs)
}

/// Decodes a failed job's record, or returns `None` for any other record. `prefix` is the number of
/// key bytes that precede the ids.
fn failed(row: &Row, prefix: usize) -> Result<Option<Progress>> {
    let mut progress = claim::decode(&row.value)?;
    let number = |at: usize| {
        let bytes = row.key.get(prefix + at..).and_then(|rest| rest.first_chunk());
        bytes.map_or(0, |bytes| u32::from_be_bytes(*bytes))
    };
    // The key contains the table id (4 bytes), the job kind (1 byte) and the element id.
    let table = number(0);
    let element = number(5);
    progress.id = id(progress.kind, table, Some(element).filter(|element| *element > 0));
    progress.table = table;
    Ok(progress.error.is_some().then_some(progress))
}

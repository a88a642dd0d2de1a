//! `CANCEL JOB`.
//!
//! A single transaction drops the index, constraint or column, or restores the column's former
//! rule, and records that the job was cancelled. A statement that is waiting for the job can
//! therefore see the reason as soon as the job is no longer needed.

use super::{Kind, claim, needed, settle};
use crate::change::Draft;
use crate::error::{Error, Result};
use crate::lease::Schema;
use futures::TryFutureExt;
use futures::future::BoxFuture;
use std::sync::Arc;

impl Schema {
    /// Cancels a job by its [id](super::Job::id). The new index, constraint or column is dropped,
    /// or the column reverts to its former rule.
    ///
    /// # Errors
    /// Fails if the job does not exist, or if it is clearing a dropped table or index. Also fails
    /// if the catalog cannot be read or written.
    pub fn cancel<'a>(self: &'a Arc<Self>, id: &'a str) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.try_to_cancel(id).err_into())
    }

    async fn try_to_cancel(self: &Arc<Self>, id: &str) -> Result<()> {
        self.newest().await;
        let jobs = needed(&self.last());
        let job = jobs.into_iter().find(|job| job.id().eq_ignore_ascii_case(id));
        let job = job.ok_or_else(|| unknown(id))?;
        if job.kind == Kind::Clear {
            let message =
                format!("job {} cannot be cancelled: `{}` is dropped", job.id(), job.name());
            return Err(Error::schema(message).with_hint("its remaining rows are being deleted"));
        }
        let record = claim::cancelled(self, &job).await?;
        let change = |draft: &mut Draft<'_>| {
            if settle(draft, &job, false) {
                draft.note(record.clone());
            }
            Ok(())
        };
        if self.change(&change).await?.from.is_none() {
            return Err(unknown(id)); // the job has just finished
        }
        // A cancelled fill leaves a job that deletes the index entries.
        super::start(self);
        Ok(())
    }
}

fn unknown(id: &str) -> Error {
    Error::schema(format!("there is no job {id}")).with_hint("SHOW JOBS lists the jobs")
}

//! Commits a page of a job. In PostgreSQL's dialect, it spares the port's transactions (G49).
//!
//! No arbiter ends its waits. It gives its locks up after a short wait, and goes on in smaller parts,
//! which close fewer cycles.

use crate::catalog::Dialect;
use crate::error::{Error, Result};
use crate::lease::Schema;
use std::time::Duration;
use txn::client::{Conflict, ReadWrite};

const WAIT_MAX: Duration = Duration::from_millis(500);
/// A page that has waited in vain becomes so many.
const PARTS: usize = 8;

/// Runs `write` for all items, and returns the sum of its results.
pub(super) async fn commit<'i, T, F>(
    schema: &Schema,
    items: &'i [T],
    write: impl Fn(ReadWrite, &'i [T]) -> F,
) -> Result<u64>
where
    F: Future<Output = Result<u64>>,
{
    let (spares, write) = (schema.last().dialect == Dialect::Postgres, &write);
    let (mut open, mut sum) = (vec![items], 0);
    while let Some(part) = open.pop() {
        let attempt = |txn: ReadWrite| async move {
            if spares {
                txn.be_sparing();
                txn.limit_waits(Some(WAIT_MAX));
            }
            let written = write(txn.clone(), part).await;
            txn.limit_waits(None);
            written.map_err(|error| Failure { is_busy: txn.has_met(Conflict::Busy), error })
        };
        match schema.client().run(attempt).await {
            Ok((count, _)) => sum += count,
            Err(Failure { is_busy: true, .. }) => {
                open.extend(part.chunks(part.len().div_ceil(PARTS).max(1)).rev())
            }
            Err(Failure { error, .. }) => return Err(error),
        }
    }
    Ok(sum)
}

struct Failure {
    error: Error,
    /// Whether a lock was not free in time.
    is_busy: bool,
}

impl From<proto::Error> for Failure {
    fn from(error: proto::Error) -> Failure {
        Failure { error: error.into(), is_busy: false }
    }
}

impl txn::client::Retryable for Failure {
    fn is_aborted(&self) -> bool {
        self.error.is_aborted()
    }
}

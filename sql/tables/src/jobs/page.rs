//! Commits a page of a job. In PostgreSQL's dialect, it spares the port's transactions (G49).
//!
//! No arbiter ends its waits. It gives its locks up after a short wait, and goes on in smaller parts,
//! which close fewer cycles.

use crate::catalog::Dialect;
use crate::error::Result;
use crate::lease::Schema;
use proto::operation::Manner;
use std::time::Duration;
use txn::client::{Begin, ReadWrite, Waiting};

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
    let (mut begin, write) = (Begin::default(), &write);
    if schema.last().dialect == Dialect::Postgres {
        begin.waiting = Waiting { manner: Manner::Sparing, limit: Some(WAIT_MAX), arbiter: None };
    }
    let (mut open, mut sum) = (vec![items], 0);
    while let Some(part) = open.pop() {
        let attempt = |txn: ReadWrite| async move {
            let written = write(txn.clone(), part).await;
            txn.limit_waits(None);
            written
        };
        match schema.client().run_as(begin.clone(), attempt).await {
            Ok((count, _)) => sum += count,
            Err(error) if error.is_busy() => {
                open.extend(part.chunks(part.len().div_ceil(PARTS).max(1)).rev())
            }
            Err(error) => return Err(error),
        }
    }
    Ok(sum)
}

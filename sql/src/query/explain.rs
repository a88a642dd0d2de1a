//! `EXPLAIN` for queries.

use super::lines::{self, milliseconds};
use super::parsed::Parsed;
use super::program::{StatementContext, pages};
use super::result::{Command, ResultSet};
use futures::TryStreamExt;
use proto::request::{Certificate, Receipt};
use std::sync::Arc;
use std::time::Duration;
use tables::read::Reader;
use tables::{Result, Value};
use txn::client::{ReadWrite, Trips};

/// Returns the plan that a query runs with. With `context.is_measured`, also runs the query, and
/// adds the figures of each step.
pub(crate) async fn explain(context: StatementContext<'_>, parsed: &Parsed) -> Result<ResultSet> {
    let analyze = context.is_measured;
    // `FOR UPDATE` runs only under locks, so that is the plan to show.
    let program =
        parsed.query_program(context.catalog, context.params, context.is_locking() || !analyze)?;
    let context = program.unlocked(context);
    let shows_locks = context.is_locking() || program.is_for_update;
    let names = parsed.examples(context.params);
    let waits = analyze.then(|| Waits::begin(&context.reader));
    let run = program.start_explained(context).await?;
    if analyze {
        pages(run.clone()).try_for_each(|_| async { Ok(()) }).await?;
    }
    let steps = run.steps_with_names(shows_locks, &names);
    let mut lines = lines::of_steps(steps, 0, analyze);
    lines.extend(waits.map(Waits::line));
    Ok(result_of(lines))
}

/// Measures what a whole statement waits for.
pub(crate) struct Waits {
    trips: (Arc<Trips>, u32),
    locks: Option<(ReadWrite, Duration)>,
}

impl Waits {
    pub(crate) fn begin(reader: &Reader) -> Waits {
        let (trips, locks) = match reader {
            Reader::Snapshot(snapshot) => (snapshot.count_trips(Arc::default()), None),
            Reader::ReadWrite(txn, _) => {
                (txn.count_trips(), Some((txn.clone(), txn.time_for_locks())))
            }
        };
        Waits { trips: (trips.clone(), trips.count()), locks }
    }

    pub(crate) fn line(self) -> String {
        let waited =
            self.locks.map_or(Duration::ZERO, |(txn, before)| txn.time_for_locks() - before);
        let trips = self.trips.0.count() - self.trips.1;
        format!("Total: round_trips={trips}, lock_wait={}", milliseconds(waited))
    }
}

/// The line for the commit of a change that has run alone.
pub(crate) fn commit_line(receipt: &Receipt) -> Option<String> {
    let Certificate { prepared, timing, .. } = &**receipt.certificate.as_ref()?;
    let [locks, wait] =
        [timing.locks_us, timing.wait_us].map(Duration::from_micros).map(milliseconds);
    Some(format!(
        "Commit: participants={}, lock_wait={locks}, commit_wait={wait}",
        prepared.len() + 1
    ))
}

pub(crate) fn result_of(lines: Vec<String>) -> ResultSet {
    let rows = lines.into_iter().map(|line| vec![Value::from(line)]).collect();
    ResultSet::texts(Command::Explain, &["plan"], rows)
}

//! `EXPLAIN` for queries.

use super::lines;
use super::parsed::Parsed;
use super::program::{StatementContext, pages};
use super::result::{Command, ResultSet};
use futures::TryStreamExt;
use tables::Result;
use tables::Value;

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
    let run = program.start_explained(context).await?;
    if analyze {
        pages(run.clone()).try_for_each(|_| async { Ok(()) }).await?;
    }
    let steps = run.steps_with_names(shows_locks, &names);
    Ok(result_of(lines::of_steps(steps, 0, analyze)))
}

pub(crate) fn result_of(lines: Vec<String>) -> ResultSet {
    let rows = lines.into_iter().map(|line| vec![Value::from(line)]).collect();
    ResultSet::texts(Command::Explain, &["plan"], rows)
}

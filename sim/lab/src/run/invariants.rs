//! Checks the invariants after the workload, by reading at the timestamp of each commit. So a check
//! does not change the run, and sees a state that lasted only a microsecond.

use super::journal::Checked;
use super::statements::is_mistake;
use super::{Halt, Run};
use crate::scenario::Invariant;
use futures::future::join_all;
use sql::{Database, Databases, Error, ErrorKind, MAIN, Params, Type, Value};
use std::collections::BTreeSet;
use std::sync::Arc;
use truetime::Timestamp;
use txn::client::{SharedLayout, TimestampBound};

/// Of more states, an even sample is read.
const STATES_MAX: usize = 2_000;
const READS_AT_ONCE: usize = 100;

pub async fn check(run: &Run<'_>) -> Result<(), Halt> {
    if run.scenario.invariants.is_empty() {
        return Ok(());
    }
    // Leaders return after the faults.
    run.sleep(2 * run.scenario.lease_ns).await;
    let states = states(run);
    // The history does not get the reads of this client.
    let opened = Databases::simulated(run.client_with(0, Arc::new(SharedLayout::default())))
        .open(MAIN)
        .await;
    for invariant in &run.scenario.invariants {
        let mut checked = Checked { states: states.len(), ..Checked::default() };
        match &opened {
            Ok(database) => check_one(run, database, invariant, &states, &mut checked).await?,
            Err(error) => checked.error = Some(error.to_string()),
        }
        run.journal.borrow_mut().invariants.push(checked);
    }
    Ok(())
}

/// The timestamps of the end of the set-up, and of the clients' commits.
fn states(run: &Run<'_>) -> Vec<Timestamp> {
    let commits = run.world.lock().commits();
    let mut states: BTreeSet<Timestamp> =
        commits.iter().filter(|(txn, _)| txn.client > 0).map(|(_, (at, _))| *at).collect();
    states.insert(run.journal.borrow().first_state);
    states.into_iter().collect()
}

async fn check_one(
    run: &Run<'_>,
    database: &Database,
    invariant: &Invariant,
    states: &[Timestamp],
    checked: &mut Checked,
) -> Result<(), Halt> {
    let stride = states.len().div_ceil(STATES_MAX);
    let sample: Vec<Timestamp> = states.iter().copied().rev().step_by(stride).rev().collect();
    for part in sample.chunks(READS_AT_ONCE) {
        let answers = join_all(part.iter().map(|at| holds(database, &invariant.sql, *at))).await;
        let is_hopeless = answers.iter().all(Result::is_err);
        for (at, answer) in part.iter().zip(answers) {
            match answer {
                Ok(holds) => {
                    checked.read += 1;
                    checked.has_rows |= holds.is_some();
                    if holds == Some(false) {
                        checked
                            .broken_ns
                            .push(run.schedule.relative(run.journal.borrow().recording.when(*at)));
                    }
                }
                Err(error) if is_mistake(run, &error) => {
                    return Err(Halt::Invalid(invariant.origin.invalid(error.to_string())));
                }
                Err(error) => checked.error = Some(error.to_string()),
            }
        }
        if is_hopeless {
            break;
        }
    }
    Ok(())
}

/// Returns `None` if the query has no row.
async fn holds(database: &Database, sql: &str, at: Timestamp) -> Result<Option<bool>, Error> {
    let expected = || {
        Error::new(
            ErrorKind::Type,
            "an invariant is a query with one BOOL column, such as SELECT SUM(n) = 9 FROM t",
        )
    };
    if !database.parse(sql)?.only_reads() {
        return Err(expected());
    }
    let snapshot = database.begin_read_only(TimestampBound::ReadTimestamp(at)).await?;
    let result = snapshot.query(sql, &Params::new()).await?;
    if !result.columns.iter().map(|column| column.data_type).eq([Type::Bool]) {
        return Err(expected());
    }
    let rows = result.collect().await?;
    Ok((!rows.is_empty()).then(|| rows.iter().all(|row| row[0] == Value::Bool(true))))
}

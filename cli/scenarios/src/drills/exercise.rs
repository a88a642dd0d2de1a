//! Runs the transactions and snapshots of a drill, and records their answers.

use super::Drill;
use super::model::{Entry, Step};
use super::statements::{Arguments, REFUSED, Rows, changed};
use crate::cast::Cast;
use crate::fronts::Stop;
use client::TimestampBound;
use proto::request::Outcome;
use serde::{Deserialize, Serialize};
use sim::history::Violation;
use sim::shorter;
use sql::{Database, Error, ErrorKind, Params, ResultSet, Transaction, Value};
use std::fmt;
use std::sync::Arc;
use truetime::Timestamp;

/// A transaction or a snapshot. It is repeated until it has a result.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Exercise {
    pub(super) drill: Drill,
    /// A transaction has none.
    pub(super) reading: Option<Reading>,
    /// The number of each statement, its arguments, and whether a savepoint undoes it.
    pub(super) steps: Vec<(usize, Arguments, bool)>,
}

/// The timestamp of a snapshot. A number selects an earlier exercise; keys may have moved since then.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) enum Reading {
    Strong,
    At(usize),
    From(usize),
}

impl Cast<'_> {
    pub async fn exercise(
        &self,
        database: &Arc<Database>,
        exercise: &Exercise,
    ) -> Result<(), Violation> {
        let mut age = None;
        let attempt = async || {
            if let Some(reading) = exercise.reading {
                let snapshot = database.begin_read_only(self.bound(reading)).await?;
                let steps =
                    exercise.run(async |sql, params, _| snapshot.query(sql, params).await).await?;
                return Ok(Entry { at: snapshot.settle().await?, is_snapshot: true, steps });
            }
            let txn = database.begin_transaction(age).await?;
            age = Some(txn.age());
            let entry = self.transact(&txn, exercise).await;
            if entry.is_err() {
                txn.rollback().await;
            }
            entry
        };
        let entry = self.persist(&exercise.to_string(), attempt).await?;
        self.journal.borrow_mut().entries.push(entry);
        Ok(())
    }

    fn bound(&self, reading: Reading) -> TimestampBound {
        let entries = &self.journal.borrow().entries;
        let earlier =
            |number: usize| entries.get(number % (entries.len() + 1)).map(|entry| entry.at);
        let bound = match reading {
            Reading::Strong => None,
            Reading::At(number) => earlier(number).map(TimestampBound::ReadTimestamp),
            Reading::From(number) => earlier(number).map(TimestampBound::MinReadTimestamp),
        };
        bound.unwrap_or(TimestampBound::Strong)
    }

    async fn transact(&self, txn: &Transaction, exercise: &Exercise) -> Result<Entry, Stop> {
        let run = async |sql: &str, params: &Params, is_undone| {
            let before = txn.inner().savepoint();
            let result = txn.run_statement(sql, params).await;
            if is_undone {
                txn.inner().rollback_to(before);
            }
            result
        };
        let steps = exercise.run(run).await?;
        let at = match txn.commit().await {
            Err(error) if error.kind() == ErrorKind::OutcomeUnknown => self.outcome(txn).await?,
            committed => committed?.timestamp,
        };
        Ok(Entry { at, is_snapshot: false, steps })
    }

    /// Asks for the outcome of a commit until it is known.
    async fn outcome(&self, txn: &Transaction) -> Result<Timestamp, Stop> {
        self.journal.borrow_mut().unknown += 1;
        let ask = async || txn.inner().outcome().await.map_err(Stop::passing);
        match self.persist("the question for an outcome", ask).await {
            Ok(Outcome::Committed(at)) => Ok(at),
            Ok(Outcome::Aborted) => Err(Stop::Aborted("the commit has failed".into())),
            Err(violation) => Err(Stop::Wrong(violation.to_string())),
        }
    }
}

impl Exercise {
    /// The exercises that lack some of its statements.
    pub fn simpler(&self) -> impl Iterator<Item = Exercise> {
        let rests = shorter(&self.steps).filter(|rest| !rest.is_empty());
        rests.map(|steps| Exercise { steps, ..*self })
    }

    /// Runs each statement with `run`, and collects the answers.
    async fn run(
        &self,
        run: impl AsyncFn(&str, &Params, bool) -> Result<ResultSet, Error>,
    ) -> Result<Vec<Step>, Error> {
        use ErrorKind::{AlreadyExists, ForeignKey, ParentMissing};
        let mut steps = Vec::new();
        for &(number, arguments, is_undone) in &self.steps {
            let (statement, Arguments { owner, source, target }) =
                (self.drill.statement(number), arguments);
            let params = sql::params(&[
                ("owner", owner.into()),
                ("source", source.into()),
                ("target", target.into()),
            ]);
            let answer = async { answer_of(run(statement.sql, &params, is_undone).await?).await };
            let answer = match answer.await {
                Err(error)
                    if matches!(error.kind(), ParentMissing | ForeignKey | AlreadyExists) =>
                {
                    REFUSED
                }
                answer => answer?,
            };
            steps.push(Step { statement, arguments, answer, is_undone });
        }
        Ok(steps)
    }
}

impl fmt::Display for Exercise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.reading {
            Some(reading) => write!(f, "a snapshot, {reading:?}")?,
            None => f.write_str("a transaction")?,
        }
        self.steps.iter().try_for_each(|(number, arguments, is_undone)| {
            let undone = if *is_undone { ", undone" } else { "" };
            write!(f, "\n    {} -- {arguments:?}{undone}", self.drill.statement(*number).sql)
        })
    }
}

async fn answer_of(result: ResultSet) -> Result<Rows, Error> {
    if let Some(count) = result.affected {
        return Ok(changed(count));
    }
    let rows = result.collect().await?;
    let number = |value| match value {
        Value::Int64(number) => Ok(number),
        other => Err(Error::new(ErrorKind::Type, format!("the result holds {other}"))),
    };
    rows.into_iter().map(|row| row.into_iter().map(number).collect()).collect()
}

//! The front ends. Each runs one attempt of a script, and notes the answers as they arrive.

pub mod api;
pub mod library;
pub mod port;
pub mod session;

use super::judge::model::{Refusal, Rows, Statement};
use super::judge::records::Answer;
use super::plan::Script;
use client::{Retryable, TimestampBound};
use sql::{Database, Error, ErrorKind, ResultSet, Value};
use std::cell::{Cell, RefCell};
use std::sync::Arc;

/// An attempt in progress. Its notes outlive a process that dies.
pub struct Call<'s> {
    pub database: Arc<Database>,
    pub script: &'s Script,
    /// The timestamp of a snapshot.
    pub bound: TimestampBound,
    pub answers: RefCell<Vec<Answer>>,
    /// How often the library has called its closure.
    pub runs: Cell<u32>,
}

/// Why a call has no result.
#[derive(Debug)]
pub enum Stop {
    /// The schema or the rows forbid it.
    Refused(&'static [Refusal], String),
    Aborted(String),
    /// A fault has ended it, without effect.
    Unavailable(String),
    /// It may have had its effect.
    Unknown(String),
    /// No fault explains the error.
    Wrong(String),
}

impl Stop {
    /// For a call whose errors are not judged.
    pub fn passing(error: impl ToString) -> Stop {
        Stop::Unavailable(error.to_string())
    }

    pub fn message(&self) -> &str {
        let (Stop::Refused(_, message)
        | Stop::Aborted(message)
        | Stop::Unavailable(message)
        | Stop::Unknown(message)
        | Stop::Wrong(message)) = self;
        message
    }
}

impl From<Error> for Stop {
    fn from(error: Error) -> Stop {
        let (kind, message) = (error.kind(), error.to_string());
        let refusal: &[Refusal] = match kind {
            ErrorKind::AlreadyExists => &[Refusal::Duplicate],
            ErrorKind::NotFound => &[Refusal::NoRow],
            ErrorKind::ParentMissing => &[Refusal::NoParent],
            ErrorKind::CheckFailed => &[Refusal::Check],
            ErrorKind::NotNull => &[Refusal::Null],
            ErrorKind::ForeignKey => &[Refusal::Reference],
            ErrorKind::UnknownTable | ErrorKind::UnknownColumn | ErrorKind::Schema => {
                &[Refusal::UnknownName]
            }
            ErrorKind::Aborted => return Stop::Aborted(message),
            ErrorKind::Unavailable | ErrorKind::DeadlineExceeded => {
                return Stop::Unavailable(message);
            }
            ErrorKind::OutcomeUnknown => return Stop::Unknown(message),
            _ => return Stop::Wrong(format!("{kind:?}: {message}")),
        };
        Stop::Refused(refusal, message)
    }
}

impl From<proto::Error> for Stop {
    fn from(error: proto::Error) -> Stop {
        Error::from(error).into()
    }
}

impl Retryable for Stop {
    fn is_aborted(&self) -> bool {
        matches!(self, Stop::Aborted(_))
    }
}

impl Call<'_> {
    /// Notes the result of a statement. The transaction goes on after a refusal.
    async fn note(&self, result: Result<Rows, Stop>) -> Result<(), Stop> {
        self.answers.borrow_mut().push(answer_of(result)?);
        self.database.client().pause(self.script.pause).await;
        Ok(())
    }
}

/// Tells answers from faults.
pub fn answer_of(result: Result<Rows, Stop>) -> Result<Answer, Stop> {
    match result {
        Ok(mut rows) => {
            rows.sort();
            Ok(Ok(rows))
        }
        Err(Stop::Refused(refusals, _)) => Ok(Err(refusals)),
        Err(stop) => Err(stop),
    }
}

/// Reads the result of a statement.
pub async fn rows_of(
    statement: &Statement,
    result: Result<ResultSet, Error>,
) -> Result<Rows, Stop> {
    let result = result?;
    if statement.is_counted() {
        return Ok(vec![vec![result.affected.map(u64::cast_signed)]]);
    }
    Ok(result.collect().await?.iter().map(|row| row.iter().map(number).collect()).collect())
}

pub fn number(value: &Value) -> Option<i64> {
    match value {
        Value::Int64(number) => Some(*number),
        Value::Null => None,
        other => panic!("O1: a column of numbers holds {other}"),
    }
}

pub fn values(numbers: Vec<Option<i64>>) -> Vec<Value> {
    numbers.into_iter().map(|number| number.map_or(Value::Null, Value::Int64)).collect()
}

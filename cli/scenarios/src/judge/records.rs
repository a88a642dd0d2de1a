//! What the clients of a run have seen. All times are microseconds since 1970.

use super::model::{Key, Part, Parts, Refusal, Rows, Statement, Verb};
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;

/// The times from the start of a call to its end.
pub type Window = RangeInclusive<u64>;

#[derive(Default)]
pub struct Records {
    pub attempts: Vec<Attempt>,
    pub changes: Vec<SchemaChange>,
    pub batches: Vec<StreamBatch>,
    pub audits: Vec<Audit>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    /// One change that commits by itself.
    Single,
    Serializable,
    RepeatableRead,
    /// A batch of an import. It is repeated if its outcome is unknown.
    Import,
    StrongSnapshot,
    PastSnapshot,
}

impl Mode {
    pub fn is_snapshot(self) -> bool {
        matches!(self, Mode::StrongSnapshot | Mode::PastSnapshot)
    }
}

/// Rows, or an error. The API has one code for several refusals.
pub type Answer = Result<Rows, &'static [Refusal]>;

/// What a client knows about the end of its work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// It has committed or read at this timestamp.
    At(u64),
    /// It has succeeded, without a receipt.
    Done,
    /// It has had no effect.
    Undone,
    Unknown,
}

/// One attempt of a transaction or a snapshot.
#[derive(Clone, Debug)]
pub struct Attempt {
    /// The actor and its task, for messages.
    pub description: String,
    pub mode: Mode,
    pub statements: Vec<Statement>,
    /// The answers that have arrived.
    pub answers: Vec<Answer>,
    pub window: Window,
    /// The timestamp that a past snapshot has asked for.
    pub asked: Option<u64>,
    pub ending: Ending,
    /// The timestamps of its commits in the logs of the groups. One that writes nothing has none.
    pub logged: Vec<u64>,
}

#[derive(Clone, Debug)]
pub struct SchemaChange {
    pub part: Part,
    pub adds: bool,
    pub window: Window,
    /// When it has taken effect.
    pub at: Option<u64>,
    /// The error, if stored rows were blamed.
    pub refusal: Option<&'static [Refusal]>,
}

/// All changes in `(after, at]`, as a change stream reports them.
#[derive(Clone, Debug)]
pub struct StreamBatch {
    pub after: u64,
    pub at: u64,
    /// Whether the stream captures `NEW_ROW`, and not `OLD_AND_NEW_VALUES`.
    pub has_new_rows: bool,
    pub changes: Vec<RowChange>,
}

#[derive(Clone, Debug)]
pub struct RowChange {
    pub verb: Verb,
    pub key: Key,
    /// The values of `a` and `n`, if the record has them.
    pub old: [Option<Option<i64>>; 2],
    pub new: [Option<Option<i64>>; 2],
}

/// The whole database, or a copy of it.
#[derive(Clone, Debug)]
pub struct Audit {
    pub checker: &'static str,
    /// The timestamp whose state it must have.
    pub at: u64,
    pub parts: Parts,
    pub answers: Vec<(Statement, Answer)>,
    /// What the database itself finds wrong. No query can name the indexes of foreign keys.
    pub bad_entry: Option<String>,
}

impl Attempt {
    /// Whether a statement has failed, or was rolled back before the one at `until`.
    pub fn is_undone(&self, position: usize, until: usize) -> bool {
        let is_border =
            |it: &&Statement| matches!(it, Statement::Savepoint | Statement::RollBackToSavepoint);
        let next = self.statements[position..until].iter().find(is_border);
        matches!(next, Some(Statement::RollBackToSavepoint))
            || self.answers.get(position).is_some_and(Result::is_err)
    }

    /// The statements that are in force when the one at `position` runs, and that one if it exists.
    pub fn leading_to(&self, position: usize) -> Attempt {
        let kept = (0..position).filter(|at| !self.is_undone(*at, position)).chain([position]);
        let statements = kept.clone().filter_map(|at| self.statements.get(at).cloned()).collect();
        let answers = kept.filter_map(|at| self.answers.get(at).cloned()).collect();
        Attempt { statements, answers, ..self.clone() }
    }
}

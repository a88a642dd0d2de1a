//! Errors of statements. An [`Error`] carries its cause and its subject as data, so that no code
//! has to read its message.

mod code;
mod state;

pub use code::{Code, GrpcCode, Request};
pub use state::SqlState;

use proto::Conflict;
use std::fmt;
use txn::client::Retryable;

/// The kind of an error, which tells the caller how to react. A [`Code`] is more specific.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ErrorKind {
    /// The text is not a valid statement.
    Syntax,
    /// The statement or feature is not supported.
    Unsupported,
    /// The table does not exist.
    UnknownTable,
    /// The column does not exist, is ambiguous, or is named twice.
    UnknownColumn,
    /// The function does not exist.
    UnknownFunction,
    /// A value or expression has the wrong type.
    Type,
    /// A number is out of range, a value is too long for its column, or a divisor is zero.
    OutOfRange,
    /// A row with this primary key, or with these values in a UNIQUE index, already exists.
    AlreadyExists,
    /// No row has this primary key.
    NotFound,
    /// A NOT NULL column would be set to NULL.
    NotNull,
    /// An interleaved row has no parent row.
    ParentMissing,
    /// A row has interleaved child rows that are not deleted with it.
    ChildrenExist,
    /// A row violates a CHECK constraint.
    CheckFailed,
    /// A row refers to a row that does not exist, or a referenced key would be deleted or changed.
    ForeignKey,
    /// A schema or placement is invalid, or cannot be changed right now.
    Schema,
    /// The statement is not allowed in the current state of the session's transaction.
    TransactionState,
    /// A query parameter has no value.
    Parameter,
    /// The read timestamp is older than the retention horizon (R5).
    SnapshotTooOld,
    /// The read timestamp is in the future (R5).
    FutureTimestamp,
    /// Nothing was written. Retry the whole transaction (X11).
    Aborted,
    /// The commit may or may not have happened (X9).
    OutcomeUnknown,
    /// The session's role lacks a privilege.
    PermissionDenied,
    /// A documented limit was exceeded.
    Limit,
    /// No response arrived within the time limit. No commit was sent.
    DeadlineExceeded,
    /// The universe cannot handle the request right now, for example because it has too many
    /// requests. Try again later.
    Unavailable,
    /// A bug in Meridian, or damaged data.
    Internal,
}

impl ErrorKind {
    pub(crate) fn is_retryable(self) -> bool {
        matches!(
            self,
            ErrorKind::Aborted
                | ErrorKind::Unavailable
                | ErrorKind::DeadlineExceeded
                | ErrorKind::FutureTimestamp
        )
    }
}

/// A position in a statement. Lines and columns are numbered from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The line number.
    pub line: u32,
    /// The column number, counted in characters.
    pub column: u32,
}

/// Why a statement failed, and what the failure is about.
///
/// The subject is exact: no value in a row and no text in a statement can change it.
#[derive(Clone, PartialEq, Eq)]
pub struct Error(Box<Details>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Details {
    code: Code,
    message: String,
    position: Option<Position>,
    hint: Option<String>,
    table: Option<String>,
    column: Option<String>,
    constraint: Option<String>,
    object: Option<(&'static str, String)>,
    subject: Option<Subject>,
    state: Option<SqlState>,
    /// The values of the key that a row violates.
    key: Option<String>,
    conflict: Option<Conflict>,
}

/// What an error is about, where the Cloud Spanner API has a text of its own for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// The primary key of a row, with the types of its parts: `String("x"), Int64(1)`.
    Key(String),
    /// The number of mutations in a commit.
    Mutations,
    /// An unknown name, in the letter case of the statement.
    Name(String),
    /// The row to which a foreign key refers, but which does not exist.
    Referenced,
}

/// The result of a function that fails with an [`Error`].
pub type Result<T, E = Error> = std::result::Result<T, E>;

impl Error {
    /// The cause.
    pub fn code(&self) -> Code {
        self.0.code
    }

    /// The kind that the cause belongs to.
    pub fn kind(&self) -> ErrorKind {
        self.0.code.kind()
    }

    /// A description for people, with no initial capital and no trailing period. Its wording can
    /// change in any release.
    pub fn message(&self) -> &str {
        &self.0.message
    }

    /// The position in the statement, if known.
    pub fn position(&self) -> Option<Position> {
        self.0.position
    }

    /// How the user can solve the problem.
    pub fn hint(&self) -> Option<&str> {
        self.0.hint.as_deref()
    }

    /// The table that is unknown, or that has the rejected row, column or constraint. For a foreign
    /// key, this is the table that declares the key.
    pub fn table(&self) -> Option<&str> {
        self.0.table.as_deref()
    }

    /// The column that is unknown, has an invalid definition, or has rejected a value.
    pub fn column(&self) -> Option<&str> {
        self.0.column.as_deref()
    }

    /// The `CHECK` constraint, foreign key or `UNIQUE` index that a row violates.
    pub fn constraint(&self) -> Option<&str> {
        self.0.constraint.as_deref()
    }

    /// The kind and the name of an object that is unknown, or whose name is taken. An example is
    /// `("index", "by_name")`.
    pub fn object(&self) -> Option<(&'static str, &str)> {
        self.0.object.as_ref().map(|(kind, name)| (*kind, &name[..]))
    }

    /// Whether the call wrote no rows, and the same call may succeed later. Inside a transaction,
    /// retry the whole transaction.
    ///
    /// False for [`Code::OutcomeUnknown`], because a second commit could take effect twice.
    pub fn is_retryable(&self) -> bool {
        self.kind().is_retryable()
    }

    /// Returns the message, the line of `sql` with a caret below the position, and the hint.
    pub fn render(&self, sql: &str) -> String {
        let mut text = self.0.message.clone();
        if let Some(Position { line, column }) = self.0.position
            && let Some(source) = sql.lines().nth(line.saturating_sub(1) as usize)
        {
            let before: String = source
                .chars()
                .take(column.saturating_sub(1) as usize)
                .map(|c| if c == '\t' { '\t' } else { ' ' })
                .collect();
            text.push_str(&format!("\n  {source}\n  {before}^"));
        }
        if let Some(hint) = self.hint() {
            text.push_str(&format!("\nHint: {hint}"));
        }
        text
    }
}

/// For the crates of Meridian, which create errors.
#[doc(hidden)]
impl Error {
    /// Creates an error with a code, or with the general code of a kind.
    pub fn new(code: impl Into<Code>, message: impl Into<String>) -> Error {
        Error(Box::new(Details {
            code: code.into(),
            message: message.into(),
            position: None,
            hint: None,
            table: None,
            column: None,
            constraint: None,
            object: None,
            subject: None,
            state: None,
            key: None,
            conflict: None,
        }))
    }

    /// Creates an error with [`Code::Syntax`].
    pub fn syntax(message: impl Into<String>) -> Error {
        Error::new(Code::Syntax, message)
    }

    /// Creates an error with [`Code::Unsupported`].
    pub fn unsupported(message: impl Into<String>) -> Error {
        Error::new(Code::Unsupported, message)
    }

    /// Creates an error with [`Code::Schema`].
    pub fn schema(message: impl Into<String>) -> Error {
        Error::new(Code::Schema, message)
    }

    /// Creates an error with [`Code::Type`].
    pub fn type_error(message: impl Into<String>) -> Error {
        Error::new(Code::Type, message)
    }

    /// Creates an error with [`Code::Internal`].
    pub fn internal(message: impl Into<String>) -> Error {
        Error::new(Code::Internal, message)
    }

    /// Creates the error for a table that does not exist.
    pub fn unknown_table(name: &str) -> Error {
        Error::new(Code::UnknownTable, format!("table `{name}` does not exist")).with_table(name)
    }

    /// Creates the error for a column that a table does not have.
    pub fn unknown_column(table: &str, column: &str) -> Error {
        let message = format!("table `{table}` has no column `{column}`");
        Error::new(Code::UnknownColumn, message).with_table(table).with_column(column)
    }

    /// Creates the error for an object that does not exist, such as an `index` or a `role`.
    pub fn unknown_object(kind: &'static str, name: &str) -> Error {
        let message = format!("{kind} `{name}` does not exist");
        Error::new(Code::UnknownObject, message).with_object(kind, name)
    }

    /// Creates the error for a name that an object of this kind already has.
    pub fn duplicate_name(kind: &'static str, name: &str) -> Error {
        let message = format!("{kind} `{name}` already exists");
        Error::new(Code::DuplicateName, message).with_object(kind, name)
    }

    /// Replaces the code.
    #[must_use]
    pub fn with_code(mut self, code: Code) -> Error {
        self.0.code = code;
        self
    }

    /// Gives the error a more exact SQLSTATE than its code has.
    #[must_use]
    pub fn with_state(mut self, state: SqlState) -> Error {
        self.0.state = Some(state);
        self
    }

    pub(crate) fn with_conflict(mut self, conflict: Conflict) -> Error {
        self.0.conflict = Some(conflict);
        self
    }

    /// How another transaction has caused the error, if one has.
    pub fn conflict(&self) -> Option<&Conflict> {
        self.0.conflict.as_ref()
    }

    /// Whether a lock was not free in time.
    pub fn is_busy(&self) -> bool {
        self.0.conflict == Some(Conflict::Busy)
    }

    /// The SQLSTATE.
    pub fn state(&self) -> SqlState {
        self.0.state.unwrap_or_else(|| self.0.code.into())
    }

    /// Sets the values of the key that a row violates, as in `(UA, 1545)`.
    #[must_use]
    pub fn with_key(mut self, values: String) -> Error {
        self.0.key = Some(values);
        self
    }

    /// See [`with_key`](Self::with_key).
    pub fn key(&self) -> Option<&str> {
        self.0.key.as_deref()
    }

    /// Replaces the hint.
    #[must_use]
    pub fn with_hint(mut self, hint: impl Into<String>) -> Error {
        self.0.hint = Some(hint.into());
        self
    }

    /// Adds a position, unless the error already has one.
    #[must_use]
    pub fn at(mut self, position: Option<Position>) -> Error {
        self.0.position = self.0.position.or(position);
        self
    }

    /// Removes a position that refers to another text than the statement.
    #[must_use]
    pub fn without_position(mut self) -> Error {
        self.0.position = None;
        self
    }

    /// Replaces the message, and removes the hint and the [`Subject`].
    #[must_use]
    pub fn with_message(mut self, message: String) -> Error {
        self.0.message = message;
        self.0.hint = None;
        self.0.subject = None;
        self.0.key = None;
        self
    }

    /// Puts `context` and a colon before the message.
    #[must_use]
    pub fn within(mut self, context: impl fmt::Display) -> Error {
        self.0.message = format!("{context}: {}", self.0.message);
        self
    }

    /// Sets the [`table`](Self::table).
    #[must_use]
    pub fn with_table(mut self, name: &str) -> Error {
        self.0.table = Some(name.to_owned());
        self
    }

    /// Sets the [`column`](Self::column).
    #[must_use]
    pub fn with_column(mut self, name: &str) -> Error {
        self.0.column = Some(name.to_owned());
        self
    }

    /// Sets the [`constraint`](Self::constraint).
    #[must_use]
    pub fn with_constraint(mut self, name: &str) -> Error {
        self.0.constraint = Some(name.to_owned());
        self
    }

    /// Sets the [`object`](Self::object).
    #[must_use]
    pub fn with_object(mut self, kind: &'static str, name: &str) -> Error {
        self.0.object = Some((kind, name.to_owned()));
        self
    }

    /// Sets the [`Subject`].
    #[must_use]
    pub fn with_subject(mut self, subject: Subject) -> Error {
        self.0.subject = Some(subject);
        self
    }

    /// The [`Subject`], if the error has one.
    pub fn subject(&self) -> Option<&Subject> {
        self.0.subject.as_ref()
    }

    /// Names the column that has rejected a value, in the message and in the subject.
    #[must_use]
    pub fn in_column(self, table: &str, column: &str) -> Error {
        let context = format!("column `{column}` of table `{table}`");
        self.within(context).with_table(table).with_column(column)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.message())
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl std::error::Error for Error {}

impl Retryable for Error {
    fn is_aborted(&self) -> bool {
        self.kind() == ErrorKind::Aborted
    }
}

/// Returns the closest match for a misspelled name, if any candidate is close enough.
pub fn nearest<'a>(written: &str, candidates: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let written = written.to_lowercase();
    let length = written.chars().count();
    let limit = ((length + 1) / 4).max(1);
    candidates
        // Filter by length first. The distance is at least the difference in length, and is slow to
        // compute for a long name.
        .filter(|candidate| candidate.chars().count().abs_diff(length) <= limit)
        .map(|candidate| (candidate.to_lowercase(), candidate))
        // One edit turns a short word into many others.
        .filter(|(lower, _)| length > 4 || lower.chars().next() == written.chars().next())
        .map(|(lower, candidate)| (strsim::osa_distance(&written, &lower), candidate))
        .filter(|(distance, _)| *distance <= limit && *distance < length)
        .min()
        .map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_outcome_is_not_retryable() {
        let is_retryable = |error: proto::Error| Error::from(error).is_retryable();
        assert!(is_retryable(proto::Error::ResourceExhausted("the queue is full".into())));
        assert!(!is_retryable(proto::Error::InvalidArgument("the key is too long".into())));
        assert!(!Error::new(ErrorKind::OutcomeUnknown, "no answer").is_retryable());
    }

    #[test]
    fn near_names_are_suggested_far_ones_are_not() {
        let names = ["flights", "airlines", "planes"];
        assert_eq!(nearest("flihgts", names.into_iter()), None.or(Some("flights")));
        assert_eq!(nearest("FLIGHT", names.into_iter()), Some("flights"));
        assert_eq!(nearest("weather", names.into_iter()), None);
        for unrelated in ["year", "hour", "mean", "y"] {
            assert_eq!(nearest(unrelated, ["LEAD", "CORR", "lean", "x"].into_iter()), None);
        }
    }
}

//! Statement errors, classified by how the caller can react.

use std::fmt;
use thiserror::Error;
use txn::client::Retryable;

/// The kind of an error. Servers map it to their protocol's error codes.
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

/// A position in a statement. Lines and columns are numbered from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The line number.
    pub line: u32,
    /// The column number, counted in characters.
    pub column: u32,
}

/// Why a statement failed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub struct SqlError {
    /// The error kind.
    pub kind: ErrorKind,
    /// A description, with no initial capital and no trailing period.
    pub message: String,
    /// The position in the statement, if known.
    pub position: Option<Position>,
    /// How the user can solve the problem.
    pub hint: Option<String>,
}

/// The result type of this crate.
pub type Result<T, E = SqlError> = std::result::Result<T, E>;

impl SqlError {
    /// Creates an error.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> SqlError {
        SqlError { kind, message: message.into(), position: None, hint: None }
    }

    /// Adds a hint.
    #[must_use]
    pub fn with_hint(mut self, hint: impl Into<String>) -> SqlError {
        self.hint = Some(hint.into());
        self
    }

    /// Adds a position, unless the error already has one.
    #[must_use]
    pub fn at(mut self, position: Option<Position>) -> SqlError {
        self.position = self.position.or(position);
        self
    }

    /// Whether the call wrote no rows, and the same call may succeed later. Inside a transaction,
    /// retry the whole transaction.
    ///
    /// False for [`ErrorKind::OutcomeUnknown`], because a second commit could take effect twice. A
    /// schema change can continue in the background after such an error; `SHOW JOBS` lists it.
    pub fn is_retryable(&self) -> bool {
        matches!(
            self.kind,
            ErrorKind::Aborted
                | ErrorKind::Unavailable
                | ErrorKind::DeadlineExceeded
                | ErrorKind::FutureTimestamp
        )
    }

    /// Returns the name of the table that the error refers to. This is either an unknown table, or
    /// the table that contains a rejected row or column. For a foreign key, this is the table that
    /// declares the key.
    ///
    /// The name is parsed from the message. Returns `None` if the message names no table, or if it
    /// is ambiguous because a value contains the words that precede the name. A statement that
    /// calls `ERROR` controls the whole message, and therefore the names too.
    pub fn table(&self) -> Option<&str> {
        names(self.kind, &self.message).0
    }

    /// Returns the name of the column that the error refers to. This is either an unknown column,
    /// or the column that rejected a value.
    ///
    /// The name is parsed from the message. Returns `None` if the message does not name a single
    /// column, as with key and constraint errors.
    pub fn column(&self) -> Option<&str> {
        names(self.kind, &self.message).1
    }

    /// Returns the message, the line with a caret below the position, and the hint.
    ///
    /// ```
    /// use tables::{ErrorKind, Position, SqlError};
    /// let error = SqlError::new(ErrorKind::UnknownColumn, "no column `nam`")
    ///     .at(Some(Position { line: 1, column: 8 }));
    /// assert_eq!(error.render("SELECT nam FROM t"), "no column `nam`\n  SELECT nam FROM t\n         ^");
    /// ```
    pub fn render(&self, sql: &str) -> String {
        let mut text = self.message.clone();
        if let Some(Position { line, column }) = self.position
            && let Some(source) = sql.lines().nth(line.saturating_sub(1) as usize)
        {
            let before: String = source
                .chars()
                .take(column.saturating_sub(1) as usize)
                .map(|c| if c == '\t' { '\t' } else { ' ' })
                .collect();
            text.push_str(&format!("\n  {source}\n  {before}^"));
        }
        if let Some(hint) = &self.hint {
            text.push_str(&format!("\nHint: {hint}"));
        }
        text
    }

    /// Creates the error for input that is not a valid statement.
    pub fn syntax(message: impl Into<String>) -> SqlError {
        SqlError::new(ErrorKind::Syntax, message)
    }

    /// Creates the error for a statement or feature that is not supported.
    pub fn unsupported(message: impl Into<String>) -> SqlError {
        SqlError::new(ErrorKind::Unsupported, message)
    }

    /// Creates the error for a schema or placement that is invalid, or that cannot be changed right
    /// now.
    pub fn schema(message: impl Into<String>) -> SqlError {
        SqlError::new(ErrorKind::Schema, message)
    }

    /// Creates the error for a value or expression of the wrong type.
    pub fn type_error(message: impl Into<String>) -> SqlError {
        SqlError::new(ErrorKind::Type, message)
    }

    /// Creates the error for a bug, or for damaged data.
    pub fn internal(message: impl Into<String>) -> SqlError {
        SqlError::new(ErrorKind::Internal, message)
    }
}

impl fmt::Display for SqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl From<proto::Error> for SqlError {
    fn from(error: proto::Error) -> SqlError {
        use proto::Error as E;
        let message = error.to_string();
        match error {
            E::Aborted { .. } => SqlError::new(ErrorKind::Aborted, message)
                .with_hint("nothing was written; run the whole transaction again"),
            E::OutcomeUnknown { .. } => SqlError::new(ErrorKind::OutcomeUnknown, message)
                .with_hint("read the rows to see whether the commit happened"),
            E::SnapshotTooOld { at, horizon } => SqlError::new(
                ErrorKind::SnapshotTooOld,
                format!(
                    "read timestamp {} is older than the oldest version kept ({})",
                    crate::value::timestamp_text(at),
                    crate::value::timestamp_text(horizon)
                ),
            ),
            E::FailedPrecondition(_) => SqlError::new(ErrorKind::TransactionState, message),
            E::TimestampInFuture { at, now } => SqlError::new(
                ErrorKind::FutureTimestamp,
                format!(
                    "read timestamp {} lies in the future (now is {})",
                    crate::value::timestamp_text(at),
                    crate::value::timestamp_text(now)
                ),
            ),
            E::InvalidArgument(_) => SqlError::new(ErrorKind::Limit, message),
            E::DeadlineExceeded(_) => SqlError::new(ErrorKind::DeadlineExceeded, message),
            E::NotLeader { .. }
            | E::StaleBallot { .. }
            | E::StaleRoute { .. }
            | E::Moved { .. }
            | E::ClockUnavailable { .. }
            | E::ResourceExhausted(_) => SqlError::new(ErrorKind::Unavailable, message),
        }
    }
}

impl Retryable for SqlError {
    fn is_aborted(&self) -> bool {
        self.kind == ErrorKind::Aborted
    }
}

/// Returns the table and the column that a message names.
///
/// Messages contain unescaped user values, so a value can imitate the words that precede a name. If
/// a value comes before the name, the name is therefore returned only if those words occur exactly
/// once.
fn names(kind: ErrorKind, message: &str) -> (Option<&str>, Option<&str>) {
    use ErrorKind as K;
    if message.starts_with("row (") || message.starts_with("the row with key (") {
        let words = match kind {
            K::AlreadyExists => ") already exists in table `",
            K::NotFound => ") does not exist in table `",
            K::ParentMissing | K::ChildrenExist | K::CheckFailed | K::ForeignKey => ") of table `",
            _ => return (None, None),
        };
        return match message.split(words).collect::<Vec<&str>>()[..] {
            [_, rest] => (rest.split('`').next(), None),
            _ => (None, None),
        };
    }
    let parts: Vec<&str> = message.split('`').collect();
    match (kind, &parts[..]) {
        // An unknown name can itself contain backquotes, so these messages must match in full.
        (K::UnknownTable, &["table ", table, " does not exist"]) => (Some(table), None),
        (K::UnknownColumn, &["table ", table, " has no column ", column, ""]) => {
            (Some(table), Some(column))
        }
        (K::UnknownColumn, &["column ", column, _]) => (None, Some(column)),
        (K::NotNull, &["NULL is not allowed in column ", column, " of table ", table, ..])
        | (K::Type | K::OutOfRange | K::Schema, &["column ", column, " of table ", table, ..]) => {
            (Some(table), Some(column))
        }
        (K::Type, &["column ", column, ..]) => (None, Some(column)),
        (K::AlreadyExists, &["table ", table, ..])
        | (K::ForeignKey, &["a row of table ", table, ..]) => (Some(table), None),
        _ => (None, None),
    }
}

/// Returns the closest match for a misspelled name, if any candidate is close enough.
pub fn nearest<'a>(written: &str, candidates: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let written = written.to_lowercase();
    let length = written.chars().count();
    let limit = 1 + length / 4;
    candidates
        // Filter by length first. The distance is at least the difference in length, and is slow to
        // compute for a long name.
        .filter(|candidate| candidate.chars().count().abs_diff(length) <= limit)
        .map(|candidate| (strsim::levenshtein(&written, &candidate.to_lowercase()), candidate))
        .filter(|(distance, _)| *distance <= limit)
        .min()
        .map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_outcome_is_not_retryable() {
        let is_retryable = |error: proto::Error| SqlError::from(error).is_retryable();
        assert!(is_retryable(proto::Error::ResourceExhausted("the queue is full".into())));
        assert!(!is_retryable(proto::Error::InvalidArgument("the key is too long".into())));
        assert!(!SqlError::new(ErrorKind::OutcomeUnknown, "no answer").is_retryable());
    }

    #[test]
    fn near_names_are_suggested_far_ones_are_not() {
        let names = ["flights", "airlines", "planes"];
        assert_eq!(nearest("flihgts", names.into_iter()), None.or(Some("flights")));
        assert_eq!(nearest("FLIGHT", names.into_iter()), Some("flights"));
        assert_eq!(nearest("weather", names.into_iter()), None);
    }
}

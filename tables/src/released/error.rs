//! [`SqlError`], whose fields are public and therefore final.

use crate::{Error, ErrorKind, Position};
use std::fmt;
use txn::client::Retryable;

/// Why a statement failed. This is an [`Error`] without its code and its subject.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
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

/// The result of a function that fails with an [`SqlError`].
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
        Error::from(self.clone()).is_retryable()
    }

    /// Returns the name of the table that the error refers to. This is either an unknown table, or
    /// the table that contains a rejected row or column. For a foreign key, this is the table that
    /// declares the key.
    ///
    /// [`Error::table`] is exact. This function parses the message, and returns `None` if it names no
    /// table, or if it is ambiguous because a value contains the words that precede the name. A
    /// statement that calls `ERROR` controls the whole message, and therefore the names too.
    pub fn table(&self) -> Option<&str> {
        names(self.kind, &self.message).0
    }

    /// Returns the name of the column that the error refers to. This is either an unknown column,
    /// or the column that rejected a value.
    ///
    /// [`Error::column`] is exact. This function parses the message, and returns `None` if it does not
    /// name a single column, as with key and constraint errors.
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
        Error::from(self.clone()).render(sql)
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

impl From<Error> for SqlError {
    fn from(error: Error) -> SqlError {
        let message = error.message().to_owned();
        let hint = error.hint().map(str::to_owned);
        SqlError { kind: error.kind(), message, position: error.position(), hint }
    }
}

impl From<SqlError> for Error {
    fn from(SqlError { kind, message, position, hint }: SqlError) -> Error {
        hint.into_iter().fold(Error::new(kind, message).at(position), Error::with_hint)
    }
}

impl From<proto::Error> for SqlError {
    fn from(error: proto::Error) -> SqlError {
        Error::from(error).into()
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

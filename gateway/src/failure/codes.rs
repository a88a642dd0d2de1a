//! The status code of an error, as Google's emulator chooses it.
//!
//! The error's kind and the request decide most codes. Some kinds cover causes that have different
//! codes. An `SqlError` has no field for its cause, so [`EXCEPTIONS`] recognises these by their
//! messages (decision 0025). The programs in `tests/clients/` cause each of them.

use super::Request;
use sql::{ErrorKind, Position, SqlError};
use tonic::Code;

/// For errors of one kind: the code that they get if their message matches one of the patterns. In
/// a pattern, `*` stands for any text. The first match counts.
type Exception = (ErrorKind, Code, &'static [&'static str]);

/// The exceptions for all requests.
const EXCEPTIONS: &[Exception] = &[
    (
        ErrorKind::OutOfRange,
        Code::FailedPrecondition,
        &[
            "*column `*: a value of * is too long for *",
            "*column `*` of table `*` cannot have the future value *",
        ],
    ),
    (
        ErrorKind::OutOfRange,
        Code::InvalidArgument,
        &[
            "column `*` of table `*`: *vector_length*",
            "FORMAT has * arguments than specifiers",
            "the percentage of TABLESAMPLE *",
        ],
    ),
    (
        ErrorKind::Unsupported,
        Code::FailedPrecondition,
        &["column `*` cannot get the commit timestamp: it is declared without *"],
    ),
    // Cloud Spanner has these statements.
    (
        ErrorKind::Unsupported,
        Code::Unimplemented,
        &["unknown statement `RENAME`", "unknown statement `CALL`"],
    ),
    // Cloud Spanner lacks these features too.
    (
        ErrorKind::Unsupported,
        Code::InvalidArgument,
        &[
            "unknown statement *",
            "unknown hint *",
            "type * does not exist",
            "arrays of arrays *",
            "a column cannot have arrays inside an array",
            "* is not allowed in an expression of the schema",
            "the sequence_kind must be *",
            "`*` is a view, so its rows cannot be changed",
            "PENDING_COMMIT_TIMESTAMP() can only be *",
            "the commit timestamp of this transaction cannot be read *",
        ],
    ),
];

/// The exceptions for queries and DML: functions that fail for a value, not for its type.
const OF_STATEMENTS: &[Exception] = &[(
    ErrorKind::Type,
    Code::OutOfRange,
    &[
        "the BYTES are not a text in UTF-8",
        "the JSON value * is not *",
        "invalid path '*' in a JSON document",
        "PARSE_JSON: *",
        "wide_number_mode is *",
        "JSON_OBJECT does not accept NULL as a name",
        "*nvalid timezone *",
    ],
)];

/// The exceptions for schema changes.
const OF_SCHEMA_CHANGES: &[Exception] = &[
    (
        ErrorKind::Schema,
        Code::NotFound,
        &[
            "index `*` does not exist",
            "view `*` does not exist",
            "sequence `*` does not exist",
            "schema `*` does not exist",
            "role `*` does not exist",
            "index `*` does not store column *",
            "table `*` has no constraint *",
        ],
    ),
    (
        ErrorKind::Schema,
        Code::InvalidArgument,
        &[
            "table `*` has no primary key",
            "table `*` has no row deletion policy",
            "table `*` has no synonym *",
            "table `*` is not interleaved in another one",
            "index `*` has no columns",
            "column `*` appears twice in *",
            "column `*` cannot be part of the primary key*",
            "column `*` cannot have a vector_length*",
            "column `*` can have one of DEFAULT, AS and IDENTITY only",
            "the default of column `*` cannot use other columns*",
            "* cannot use *, because its result changes between calls",
            "a row deletion policy needs a TIMESTAMP*",
            "cannot change column `*` from * to *",
            "cannot * column `*`: it is part of the primary key",
            "ALTER COLUMN cannot change the AS clause *",
        ],
    ),
    (ErrorKind::Schema, Code::Unimplemented, &["a new column cannot be NOT NULL*"]),
    (
        ErrorKind::UnknownColumn,
        Code::FailedPrecondition,
        &["column `*` of the primary key does not exist"],
    ),
    (ErrorKind::UnknownColumn, Code::InvalidArgument, &["column `*` of index `*` does not exist"]),
    // A stored value does not fit the new type.
    (ErrorKind::Type, Code::FailedPrecondition, &["row (*): column `*"]),
];

/// Returns the code of an error. `sql` is the failed statement, or empty if it is not known.
pub(super) fn of(error: &SqlError, request: Request, sql: &str) -> Code {
    if request == Request::Schema
        && let Some(code) = of_unknown_name(error, sql)
    {
        return code;
    }
    let special = match request {
        Request::Sql if is_failed_cast(error, sql) => return Code::OutOfRange,
        Request::Sql => OF_STATEMENTS,
        Request::Schema => OF_SCHEMA_CHANGES,
        Request::Rows => &[],
    };
    let applies = |(kind, _, patterns): &&Exception| {
        *kind == error.kind && patterns.iter().any(|pattern| matches(pattern, &error.message))
    };
    match EXCEPTIONS.iter().chain(special).find(applies) {
        Some((_, code, _)) => *code,
        None => of_kind(error.kind, request),
    }
}

/// Returns the code for an unknown name in a clause of a schema change. `NOT_FOUND` is only for the
/// objects that the statement changes or builds on.
fn of_unknown_name(error: &SqlError, sql: &str) -> Option<Code> {
    let Position { line, column } = error.position?;
    let mut lines = sql.lines();
    let earlier: Vec<&str> = lines.by_ref().take((line as usize).saturating_sub(1)).collect();
    let last: String = lines.next()?.chars().take((column as usize).saturating_sub(1)).collect();
    let before = format!("{} {last}", earlier.join(" ")).to_uppercase();
    let mut words = before.rsplit(|letter: char| !letter.is_alphanumeric() && letter != '_');
    words.find_map(|word| match (error.kind, word) {
        (ErrorKind::UnknownColumn, "FOREIGN" | "REFERENCES") => Some(Code::FailedPrecondition),
        (ErrorKind::UnknownColumn, "AS" | "CHECK" | "OLDER_THAN" | "STORING")
        | (ErrorKind::UnknownTable, "VIEW") => Some(Code::InvalidArgument),
        _ => None,
    })
}

/// Whether a text could not be converted while the statement ran. In contrast, the statement itself
/// is invalid if the text is a literal with a type, or a literal that must be a date or a time.
fn is_failed_cast(error: &SqlError, sql: &str) -> bool {
    let rest = error.message.strip_prefix("cannot read '");
    let Some((text, to)) = rest.and_then(|rest| rest.rsplit_once("' as ")) else { return false };
    let is_bare_literal = |quote: char| {
        let literal = format!("{quote}{text}{quote}");
        let is_cast = |after: &str| after.trim_start().get(..2).is_some_and(is_as);
        sql.split(&literal).skip(1).any(|after| !is_cast(after))
    };
    let is_implicit = matches!(to, "DATE" | "TIMESTAMP" | "UUID");
    error.kind == ErrorKind::Type
        && error.position.is_none()
        && !(is_implicit && ['\'', '"'].into_iter().any(is_bare_literal))
}

fn is_as(word: &str) -> bool {
    word.eq_ignore_ascii_case("AS")
}

/// Whether the whole text matches a pattern, in which `*` stands for any text.
fn matches(pattern: &str, text: &str) -> bool {
    let Some((start, pattern)) = pattern.split_once('*') else { return pattern == text };
    let (middle, end) = pattern.rsplit_once('*').unwrap_or(("", pattern));
    let Some(mut rest) = text.strip_prefix(start).and_then(|rest| rest.strip_suffix(end)) else {
        return false;
    };
    for part in middle.split('*') {
        let Some((_, after)) = rest.split_once(part) else { return false };
        rest = after;
    }
    true
}

fn of_kind(kind: ErrorKind, request: Request) -> Code {
    match (kind, request) {
        (ErrorKind::UnknownTable | ErrorKind::UnknownColumn, Request::Rows) => Code::NotFound,
        (ErrorKind::Type, Request::Rows) => Code::FailedPrecondition,
        (ErrorKind::Schema, Request::Sql) => Code::InvalidArgument,
        (ErrorKind::UnknownTable | ErrorKind::UnknownColumn, Request::Schema) => Code::NotFound,
        (ErrorKind::AlreadyExists, Request::Schema) => Code::FailedPrecondition,
        // A DML statement in a read-only transaction fails with this kind of error.
        (ErrorKind::TransactionState, Request::Sql) => Code::InvalidArgument,
        (
            ErrorKind::Syntax
            | ErrorKind::UnknownTable
            | ErrorKind::UnknownColumn
            | ErrorKind::UnknownFunction
            | ErrorKind::Type
            | ErrorKind::Parameter
            | ErrorKind::Limit,
            _,
        ) => Code::InvalidArgument,
        (ErrorKind::Unsupported, _) => Code::Unimplemented,
        (ErrorKind::OutOfRange | ErrorKind::CheckFailed, _) => Code::OutOfRange,
        (ErrorKind::AlreadyExists, _) => Code::AlreadyExists,
        (ErrorKind::NotFound | ErrorKind::ParentMissing, _) => Code::NotFound,
        (
            ErrorKind::NotNull
            | ErrorKind::ChildrenExist
            | ErrorKind::ForeignKey
            | ErrorKind::Schema
            | ErrorKind::TransactionState
            | ErrorKind::SnapshotTooOld
            | ErrorKind::FutureTimestamp,
            _,
        ) => Code::FailedPrecondition,
        (ErrorKind::PermissionDenied, _) => Code::PermissionDenied,
        (ErrorKind::Aborted, _) => Code::Aborted,
        // Clients retry a commit after `UNAVAILABLE`. The gateway then looks up the outcome of the
        // first attempt.
        (ErrorKind::OutcomeUnknown | ErrorKind::Unavailable, _) => Code::Unavailable,
        (ErrorKind::DeadlineExceeded, _) => Code::DeadlineExceeded,
        (ErrorKind::Internal, _) => Code::Internal,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_covers_the_whole_text() {
        assert!(matches("a*b*c", "abc") && matches("a*b*c", "a-b-b-c") && matches("*", ""));
        for text in ["ac", "abcd", "-abc", "acb"] {
            assert!(!matches("a*b*c", text), "{text}");
        }
        assert!(matches("a", "a") && !matches("a", "ab") && !matches("a*a", "a"));
    }
}

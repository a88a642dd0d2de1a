//! Converts errors to the form that Cloud Spanner clients expect.
//!
//! Clients decide how to react based on the code and the details, and some also match on the
//! message. An `ABORTED` status carries the retry delay twice, because some clients read only the
//! details and others only the trailer.

use bytes::Bytes;
use googleapis_tonic_google_rpc::google::rpc;
use prost::Message;
use prost_types::{Any, Duration};
use sql::{Code as Cause, Error, ErrorKind};
pub(crate) use tables::Request;
use tables::Subject;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::{Code, Status};

/// The delay before retrying an aborted transaction, in nanoseconds.
const RETRY_AFTER_NS: i32 = 5_000_000;
/// An error message quotes the offending SQL line only if it is shorter than `LINE_MAX` bytes.
const LINE_MAX: usize = 200;
/// Maximum message length, in bytes. Clients limit the size of headers and trailers.
const MESSAGE_MAX: usize = 1_024;

/// Converts an error from a SQL statement. The message shows the error's position in the statement.
pub(crate) fn of_statement(error: &Error, sql: &str) -> Status {
    describe(error, Request::Sql, sql)
}

/// Converts an error from one statement of a schema change.
pub(crate) fn of_change(error: &Error, sql: &str) -> Status {
    describe(error, Request::Schema, sql)
}

/// Converts an error from the parser of a schema change.
pub(crate) fn of_unparsed(error: &Error, sql: &str) -> Status {
    let status = of_change(error, sql);
    let is_syntax = matches!(error.code(), Cause::Syntax | Cause::NotAllowed);
    let Some(at) = error.position().filter(|_| is_syntax) else { return status };
    let place = format!("Syntax error on line {}, column {}", at.line, at.column);
    Status::new(status.code(), limited(format!("{}\n{place}", status.message())))
}

/// Converts an [`Error`] or an [`sql::Error`].
pub(crate) fn status(error: &(impl Clone + Into<Error>), request: Request) -> Status {
    describe(&error.clone().into(), request, "")
}

fn describe(error: &Error, request: Request, sql: &str) -> Status {
    let code = Code::from_i32(error.code().grpc(request) as i32);
    if let (Request::Rows, Some(Subject::Key(key)), Some(table)) =
        (request, error.subject(), error.table())
    {
        // Programs read the key from this text, so nothing may follow it.
        let text = format!("Table {table}: Row {{{key}}} already exists.");
        return Status::new(code, limited(text));
    }
    let mut text = text(error, request);
    if let Some(position) = error.position() {
        text.push_str(&format!(" [at {}:{}]", position.line, position.column));
        let line = sql.lines().nth((position.line as usize).saturating_sub(1));
        if let Some(line) = line.filter(|line| line.len() < LINE_MAX) {
            let column = (position.column as usize).saturating_sub(1);
            text.push_str(&format!("\n{line}\n{}^", " ".repeat(column.min(LINE_MAX))));
        }
    }
    if let Some(hint) = error.hint().filter(|_| code != Code::Aborted) {
        let end = if text.contains('\n') {
            "\n"
        } else if text.ends_with('.') {
            " "
        } else {
            ". "
        };
        text.push_str(&format!("{end}{}", capitalised(hint)));
    }
    match code {
        Code::Aborted => aborted(&text),
        Code::ResourceExhausted => overloaded(&text),
        _ if error.subject() == Some(&Subject::Mutations) => too_many_mutations(&text),
        _ => Status::new(code, limited(text)),
    }
}

/// Returns an error's message, including the phrases that Cloud Spanner applications match on.
fn text(error: &Error, request: Request) -> String {
    let message = error.message();
    let begin = match (error.code(), request) {
        (Cause::UnknownTable | Cause::UnknownTableInView, _) if let Some(table) = error.table() => {
            return format!("Table not found: {table}");
        }
        (Cause::UnknownColumn, Request::Sql)
            if let (None, Some(column)) = (error.table(), error.column()) =>
        {
            let name = if let Some(Subject::Name(name)) = error.subject() { name } else { column };
            return format!("Unrecognized name: {name}");
        }
        (Cause::DuplicateName, _) if let Some((_, name)) = error.object() => {
            return format!("Duplicate name in schema: {name}.");
        }
        (Cause::UnknownObject, Request::Schema) if let Some((kind, name)) = error.object() => {
            return format!("{} not found: {name}", capitalised(kind));
        }
        (Cause::NotNull, Request::Sql | Request::Rows)
            if let (Some(table), Some(column)) = (error.table(), error.column()) =>
        {
            return format!("{column} must not be NULL in table {table}.");
        }
        // Cloud Spanner's message has no backticks.
        (Cause::PermissionDenied, _) => return capitalised(&without_backticks(message)),
        (Cause::UnknownIndex, _) => "Index not found: ",
        (_, Request::Rows) if error.kind() == ErrorKind::UnknownColumn => {
            "Column not found in table: "
        }
        (Cause::UniqueViolation, Request::Sql | Request::Rows) => "UNIQUE violation on index: ",
        (Cause::AlreadyExists, Request::Sql) => "Failed to insert row with primary key: ",
        (Cause::NotFound, _) => "Row not found: ",
        (Cause::ParentMissing, _) => "The parent table has no such row: ",
        (Cause::ForeignKey, _) if error.subject() == Some(&Subject::Referenced) => {
            "Foreign key constraint violation: Cannot find referenced values: "
        }
        (Cause::ForeignKey, _) => "Foreign key constraint violation: ",
        (Cause::CheckFailed, _) => "Check constraint violation: ",
        (Cause::FutureCommitTimestamp, Request::Sql | Request::Rows) => {
            "Cannot write timestamps in the future: "
        }
        (Cause::Syntax, _) => "Syntax error: ",
        (Cause::Parameter, _) => "Incomplete query parameters: ",
        (Cause::SnapshotTooOld, _) => "The read exceeded the maximum timestamp staleness: ",
        _ => "",
    };
    format!("{begin}{}", capitalised(message))
}

fn without_backticks(text: &str) -> String {
    text.chars().filter(|letter| *letter != '`').collect()
}

/// Capitalises the first letter of a string, as in Cloud Spanner's messages.
fn capitalised(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

fn limited(mut text: String) -> String {
    if text.len() > MESSAGE_MAX {
        let end = (0..=MESSAGE_MAX - 4).rev().find(|end| text.is_char_boundary(*end));
        text.truncate(end.unwrap_or(0));
        text.push('…');
    }
    text
}

/// The status for an invalid request.
pub(crate) fn invalid(text: impl Into<String>) -> Status {
    Status::invalid_argument(limited(text.into()))
}

/// The status for an aborted transaction. The client retries the transaction after a short delay.
pub(crate) fn aborted(text: &str) -> Status {
    let retry =
        rpc::RetryInfo { retry_delay: Some(Duration { seconds: 0, nanos: RETRY_AFTER_NS }) };
    detailed(Code::Aborted, text, "google.rpc.RetryInfo", "google.rpc.retryinfo-bin", &retry)
}

/// The status for a request that the server refuses because it is overloaded. The details include a
/// retry delay, because some clients retry a stream only if they get one.
pub(crate) fn overloaded(text: &str) -> Status {
    let retry = rpc::RetryInfo { retry_delay: Some(Duration { seconds: 1, nanos: 0 }) };
    let detail = "google.rpc.RetryInfo";
    let trailer = "google.rpc.retryinfo-bin";
    detailed(Code::ResourceExhausted, &capitalised(text), detail, trailer, &retry)
}

/// The status for a commit with too many mutations. Java's client recognises it by the link.
fn too_many_mutations(text: &str) -> Status {
    let description = "Cloud Spanner limits documentation.".into();
    let link =
        rpc::help::Link { description, url: "https://cloud.google.com/spanner/quotas".into() };
    let text = format!("The transaction contains too many mutations. {text}");
    let help = rpc::Help { links: vec![link] };
    detailed(Code::InvalidArgument, &text, "google.rpc.Help", "google.rpc.help-bin", &help)
}

/// The status for a session that does not exist. Clients then create a new session.
pub(crate) fn no_session(name: &str) -> Status {
    missing("google.spanner.v1.Session", name, &format!("Session not found: {name}"))
}

/// The status for a database that does not exist.
pub(crate) fn no_database(name: &str) -> Status {
    let kind = "google.spanner.admin.database.v1.Database";
    missing(kind, name, &format!("Database not found: {name}"))
}

/// The status for a backup that does not exist.
pub(crate) fn no_backup(name: &str) -> Status {
    let kind = "google.spanner.admin.database.v1.Backup";
    missing(kind, name, &format!("Backup not found: {name}"))
}

/// The status for an instance that does not exist.
pub(crate) fn no_instance(name: &str) -> Status {
    let kind = "google.spanner.admin.instance.v1.Instance";
    missing(kind, name, &format!("Instance not found: {name}"))
}

fn missing(kind: &str, name: &str, text: &str) -> Status {
    let info = rpc::ResourceInfo {
        resource_type: format!("type.googleapis.com/{kind}"),
        resource_name: name.to_owned(),
        owner: String::new(),
        description: "the resource does not exist".into(),
    };
    let detail = "google.rpc.ResourceInfo";
    let trailer = "google.rpc.resourceinfo-bin";
    detailed(Code::NotFound, text, detail, trailer, &info)
}

/// Creates a status that carries `message` twice: in its details, and in a separate trailer.
fn detailed(
    code: Code,
    text: &str,
    detail: &str,
    trailer: &'static str,
    message: &impl Message,
) -> Status {
    let bytes = message.encode_to_vec();
    let mut trailers = MetadataMap::new();
    trailers.insert_bin(trailer, MetadataValue::from_bytes(&bytes));
    let text = limited(text.to_owned());
    let detail = Any { type_url: format!("type.googleapis.com/{detail}"), value: bytes };
    let status = rpc::Status { code: code as i32, message: text.clone(), details: vec![detail] };
    Status::with_details_and_metadata(code, text, Bytes::from(status.encode_to_vec()), trailers)
}

/// Converts a gRPC status to a `google.rpc.Status` message, for replies that embed one.
pub(crate) fn message(status: &Status) -> rpc::Status {
    let details = rpc::Status::decode(status.details()).map(|known| known.details);
    rpc::Status {
        code: status.code() as i32,
        message: status.message().to_owned(),
        details: details.unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sql::Error;
    use tables::Position;

    #[test]
    fn an_aborted_transaction_names_the_pause_in_both_places() {
        let error = Error::new(ErrorKind::Aborted, "lost a lock");
        let status = status(&error, Request::Sql);
        assert_eq!(status.code(), Code::Aborted);
        let trailer = status.metadata().get_bin("google.rpc.retryinfo-bin").expect("a trailer");
        let retry = rpc::RetryInfo::decode(trailer.to_bytes().expect("base64")).expect("valid");
        assert_eq!(retry.retry_delay.expect("a pause").nanos, RETRY_AFTER_NS);
        let details = message(&status).details;
        assert_eq!(details[0].type_url, "type.googleapis.com/google.rpc.RetryInfo");
        assert_eq!(rpc::RetryInfo::decode(&details[0].value[..]), Ok(retry));
    }

    #[test]
    fn texts_have_what_clients_look_for() {
        let error = Error::unknown_table("Singers").at(Some(Position { line: 1, column: 15 }));
        assert_eq!(status(&error, Request::Sql).message(), "Table not found: Singers [at 1:15]");
        assert_eq!(status(&error, Request::Rows).code(), Code::NotFound);
        let taken = Error::duplicate_name("table", "t").with_hint("drop it");
        let text = "Duplicate name in schema: t. Drop it";
        assert_eq!(status(&taken, Request::Schema).message(), text);
        assert!(no_session("s").message().starts_with("Session not found: "));
        let denied = "role `r` does not have required privileges on table `t`: it needs SELECT";
        let denied = status(&Error::new(ErrorKind::PermissionDenied, denied), Request::Rows);
        let text = "Role r does not have required privileges on table t: it needs SELECT";
        assert_eq!((denied.code(), denied.message()), (Code::PermissionDenied, text));
        let imitation = Error::new(Cause::AlreadyExists, "row ('a` is UNIQUE;') already exists");
        assert!(status(&imitation, Request::Rows).message().starts_with("Row ("));
        let key = Subject::Key(r#"String("x"), Int64(1)"#.into());
        let twice = imitation.with_table("t").with_subject(key).with_hint("use another key");
        let text = r#"Table t: Row {String("x"), Int64(1)} already exists."#;
        assert_eq!(status(&twice, Request::Rows).message(), text);
        let many = sql::strict::check_mutations(80_001).expect_err("too many");
        let many = message(&status(&many, Request::Rows));
        assert!(many.message.starts_with("The transaction contains too many mutations."));
        assert_eq!(many.details[0].type_url, "type.googleapis.com/google.rpc.Help");
        let long = Error::new(ErrorKind::Type, "ä".repeat(2_000));
        assert!(status(&long, Request::Sql).message().len() <= MESSAGE_MAX);
    }
}

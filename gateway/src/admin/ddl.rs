//! `UpdateDatabaseDdl`.
//!
//! The statements run as batches that are named after the operation. The database runs a batch of
//! one name only once (J10). So any server can take over an operation whose server has stopped: it
//! runs the operation again, and gets the true result. Only a request begins a batch. A server that is
//! merely asked about the operation must not, because the schema and the rows may have changed since.

use super::databases::kinds;
use super::operations::{self, Running, ended};
use super::{Reply, any, zones};
use crate::calls::call_id;
use crate::convert;
use crate::failure;
use crate::gateway::Gateway;
use crate::names::DatabaseName;
use crate::protos;
use crate::registry::{Resource, schema_status};
use googleapis_tonic_google_longrunning::google::longrunning::Operation;
use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1::{
    UpdateDatabaseDdlMetadata as Metadata, UpdateDatabaseDdlRequest,
};
use parking_lot::Mutex;
use prost::Message;
use sql::internal::{finish_batch, run_batch_once};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tables::internal::RESULT_KEPT;
use tonic::{Code, Request, Response, Status};

/// After so long without a heartbeat, a server that is asked about an operation takes it over.
const ABANDONED_AFTER: Duration = Duration::from_secs(15);
/// An operation that has been silent for longer is not run again, because the database may have
/// forgotten its batches.
const RESUMED_WITHIN: Duration = Duration::from_secs(RESULT_KEPT.as_secs() / 2);
/// The maximum length of a call id that becomes part of an operation's name.
const CALL_ID_MAX: usize = 100;

/// Starts the operation of a request, or continues it if the request is a repetition.
pub(super) async fn update(
    gateway: &Gateway,
    request: Request<UpdateDatabaseDdlRequest>,
) -> Reply<Operation> {
    let call = call_id(request.metadata()).filter(|call| call.len() <= CALL_ID_MAX);
    let request = request.into_inner();
    let name = DatabaseName::parse(&request.database)?;
    let database = gateway.registry.open(&name).await?;
    if request.statements.is_empty() {
        return Err(failure::invalid("The request has no statements"));
    }
    let statements = protos::with_descriptors(&request.statements, &request.proto_descriptors)?;
    let operation = match find(gateway, &name.to_string(), &request, call).await? {
        Found::Free(operation) => operation,
        Found::Earlier(row) => return join(gateway, &row, database, statements).await,
    };
    check(&database, &statements).await?;
    let metadata = Metadata {
        database: name.to_string(),
        statements: request.statements,
        ..Metadata::default()
    };
    let started =
        Operation { name: operation, metadata: Some(packed(&metadata)), ..Operation::default() };
    gateway.registry.insert(&[&operations::row(&started)]).await?;
    follow(gateway, started, metadata, database, Some(statements)).await
}

/// The operation that belongs to a request.
enum Found {
    /// The request is new, and its operation gets this name.
    Free(String),
    /// The request repeats one that has started this operation.
    Earlier(Resource),
}

/// Recognises a repeated request: by its operation id, or else by its call id. A request with
/// neither repeats an unfinished operation that has the same statements.
///
/// # Errors
/// `ALREADY_EXISTS` for a known operation id, as in Cloud Spanner. The client then polls it.
async fn find(
    gateway: &Gateway,
    database: &str,
    request: &UpdateDatabaseDdlRequest,
    call: Option<String>,
) -> Result<Found, Status> {
    let registry = &gateway.registry;
    let name = operations::name(database, &request.operation_id);
    if !request.operation_id.is_empty() {
        return match registry.get(&name).await? {
            Some(_) => Err(Status::already_exists(format!("Operation already exists: {name}"))),
            None => Ok(Found::Free(name)),
        };
    }
    let is_same = |row: &Resource| {
        decode(row).is_some_and(|(_, metadata)| metadata.statements == request.statements)
    };
    let earlier = if let Some(call) = call {
        let id = call.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        let of_call = operations::name(database, &format!("_auto_op_{id}"));
        let Some(row) = registry.get(&of_call).await? else { return Ok(Found::Free(of_call)) };
        Some(row).filter(is_same)
    } else {
        let rows = registry.list(&format!("{database}/operations/")).await?;
        rows.into_iter().find(|row| is_resumable(row) && is_same(row))
    };
    Ok(earlier.map_or(Found::Free(name), Found::Earlier))
}

fn is_resumable(row: &Resource) -> bool {
    operations::silence(row).is_some_and(|silence| silence < RESUMED_WITHIN)
}

/// Decodes a registry row, if it is an operation of `UpdateDatabaseDdl`.
fn decode(row: &Resource) -> Option<(Operation, Metadata)> {
    let operation: Operation = row.decode().ok()?;
    let kind = packed(&Metadata::default()).type_url;
    let metadata = operation.metadata.as_ref().filter(|metadata| metadata.type_url == kind)?;
    let metadata = Metadata::decode(&metadata.value[..]).ok()?;
    Some((operation, metadata))
}

fn packed(metadata: &Metadata) -> prost_types::Any {
    any(&kinds("UpdateDatabaseDdlMetadata", "Empty")[0], metadata)
}

/// Answers a repeated request with the result of the first.
async fn join(
    gateway: &Gateway,
    row: &Resource,
    database: Arc<sql::Database>,
    statements: Vec<String>,
) -> Reply<Operation> {
    match decode(row).filter(|_| is_resumable(row)) {
        Some((operation, metadata)) => {
            follow(gateway, operation, metadata, database, Some(statements)).await
        }
        None => operations::settled(row).map(Response::new),
    }
}

/// If a row is an operation of `UpdateDatabaseDdl` whose server has stopped, continues it in the
/// background, and returns it.
pub(super) async fn take_over(
    gateway: &Gateway,
    row: &Resource,
) -> Result<Option<Operation>, Status> {
    let is_silent = operations::silence(row).is_some_and(|silence| silence >= ABANDONED_AFTER);
    let abandoned = Some(row).filter(|row| is_silent && is_resumable(row)).and_then(decode);
    let Some((operation, metadata)) = abandoned else { return Ok(None) };
    let database = match gateway.registry.open(&DatabaseName::parse(&metadata.database)?).await {
        Err(status) if status.code() == Code::NotFound => return Ok(None),
        database => database?,
    };
    // The new heartbeat keeps other servers from taking it over too.
    if gateway.registry.replace(row, Some(&operations::row(&operation))).await? {
        let (gateway, running) = (gateway.clone(), operation.clone());
        tokio::spawn(async move { follow(&gateway, running, metadata, database, None).await });
    }
    Ok(Some(operation))
}

/// Runs the statements that have no commit timestamp in `metadata` yet, and stores the result.
/// Without the statements of a request, only finishes the batches that have begun.
async fn follow(
    gateway: &Gateway,
    operation: Operation,
    mut metadata: Metadata,
    database: Arc<sql::Database>,
    requested: Option<Vec<String>>,
) -> Reply<Operation> {
    let running = Arc::new(Mutex::new(operation));
    let reported = running.clone();
    let work = async move {
        let result = run(&database, requested, &mut metadata, &reported).await;
        let (name, kinds) =
            (reported.lock().name.clone(), kinds("UpdateDatabaseDdlMetadata", "Empty"));
        ended(name, [&kinds[0], &kinds[1]], &metadata, &result)
    };
    operations::follow(gateway, running, work).await
}

/// Runs statements, and adds their commit timestamps. Consecutive schema changes are one batch.
async fn run(
    database: &Arc<sql::Database>,
    requested: Option<Vec<String>>,
    metadata: &mut Metadata,
    running: &Running,
) -> Result<(), Status> {
    let may_begin = requested.is_some();
    let statements = requested.unwrap_or_else(|| metadata.statements.clone());
    loop {
        let done = metadata.commit_timestamps.len();
        let Some(rest @ [first, ..]) = statements.get(done..) else { return Ok(()) };
        if is_alone(first) {
            run_alone(database, first).await?;
            metadata.commit_timestamps.push(SystemTime::now().into());
        } else {
            let count = rest.iter().take_while(|statement| !is_alone(statement)).count();
            let name = format!("{}/{done}", running.lock().name);
            let (commits, result) = if may_begin {
                run_batch_once(database, &name, &rest[..count]).await
            } else {
                finish_batch(database, &name).await
            };
            metadata.commit_timestamps.extend(commits.into_iter().map(convert::write_timestamp));
            result.map_err(schema_status)?;
        }
        running.lock().metadata = Some(packed(metadata));
    }
}

/// Runs a statement that cannot be part of a batch. Running it twice does no harm.
pub(super) async fn run_alone(
    database: &Arc<sql::Database>,
    statement: &str,
) -> Result<(), Status> {
    let statement = zones::without_null(renamed(statement, database.name()));
    database.session().execute(&statement).await.map(drop).map_err(schema_status)
}

/// Checks that all statements are DDL, and validates each schema change against the schema produced
/// by the preceding statements.
///
/// # Errors
/// Fails if a statement is invalid.
async fn check(database: &Arc<sql::Database>, statements: &[String]) -> Result<(), Status> {
    let mut session = database.session();
    session.execute("START BATCH DDL").await.map_err(schema_status)?;
    for statement in statements {
        check_ddl(statement)?;
        if is_alone(statement) {
            sql::parse::parse(&renamed(statement, database.name())).map_err(schema_status)?;
        } else {
            let checked = session.execute(statement).await;
            checked.map_err(|error| failure::of_change(&error, statement))?;
        }
    }
    Ok(())
}

/// The keywords that an `UpdateDatabaseDdl` statement can start with.
const DDL: [&str; 7] = ["CREATE", "ALTER", "DROP", "RENAME", "ANALYZE", "GRANT", "REVOKE"];

/// Rejects statements that are not DDL.
fn check_ddl(statement: &str) -> Result<(), Status> {
    let mut words = statement.split_whitespace().map(str::to_uppercase);
    let (first, second) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
    let is_about_databases = first != "ALTER" && second == "DATABASE";
    if DDL.contains(&&first[..]) && !is_about_databases {
        return Ok(());
    }
    Err(failure::invalid(format!("Syntax error: {first} {second} is not a DDL statement")))
}

/// Whether a statement must run on its own rather than in a batch of schema changes.
pub(super) fn is_alone(statement: &str) -> bool {
    let mut words = statement.split_whitespace().map(str::to_uppercase);
    match words.next().as_deref() {
        Some("ANALYZE") => true,
        Some("ALTER") => words.next().as_deref() == Some("DATABASE"),
        _ => false,
    }
}

/// Replaces the name in `ALTER DATABASE name …` with `target`, the database's name in the universe.
fn renamed(statement: &str, target: &str) -> String {
    let mut rest = statement;
    let mut next = || {
        let (word, after) = rest.trim_start().split_once(char::is_whitespace)?;
        rest = after;
        Some(word)
    };
    match (next(), next(), next()) {
        (Some(alter), Some(database), Some(_)) if database.eq_ignore_ascii_case("DATABASE") => {
            format!("{alter} {database} `{target}` {rest}")
        }
        _ => statement.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ddl_is_accepted_and_names_the_own_database() {
        assert!(check_ddl("create index i ON t (a)").is_ok());
        for wrong in ["RUN BATCH", "DELETE FROM t WHERE TRUE", "DROP DATABASE x", ""] {
            assert!(check_ddl(wrong).is_err(), "{wrong}");
        }
        let altered = renamed("ALTER DATABASE `a-b` SET OPTIONS (x = 1)", "a-b-i");
        assert_eq!(altered, "ALTER DATABASE `a-b-i` SET OPTIONS (x = 1)");
        assert_eq!(renamed("ALTER  DATABASE\n  `a-b` SET OPTIONS (x = 1)", "a-b-i"), altered);
    }
}

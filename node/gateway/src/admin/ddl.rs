//! `UpdateDatabaseDdl`.
//!
//! The statements run as batches that are named after the operation. The database runs a batch of
//! one name only once (J10). So any server can take over an operation whose server has stopped: it
//! runs the operation again, and gets the true result. Only a request begins a batch. A server that is
//! merely asked about the operation must not, because the schema and the rows may have changed since.

use super::kinds;
use super::operations::{self, Running, ended};
use super::{Reply, any};
use crate::convert;
use crate::convert::failure;
use crate::convert::protos;
use crate::gateway::Gateway;
use crate::names::DatabaseName;
use crate::registry::{Resource, TIME_ZONE, schema_status};
use crate::session::calls::call_id;
use access::Level;
use googleapis_tonic_google_longrunning::google::longrunning::Operation;
use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1::{
    UpdateDatabaseDdlMetadata as Metadata, UpdateDatabaseDdlRequest,
};
use parking_lot::Mutex;
use prost::Message;
use sql::catalog::Dialect;
use sql::{Ddl, finish_batch, run_batch_once};
use std::sync::Arc;
use std::time::Duration;
use tables::batch::RESULT_KEPT;
use tonic::{Code, Request, Response, Status};
use truetime::Timestamp;
use txn::client::TimestampBound;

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
    let database = gateway.open_as(&name, Some(Level::Owner)).await?;
    if request.statements.is_empty() {
        return Err(failure::invalid("The request has no statements"));
    }
    let statements = parse(&request.statements, database.dialect(), &request.proto_descriptors)?;
    // Check all statements now: a server that takes the operation over does not know its user.
    for statement in statements.iter().filter(|_| database.acts_as().is_some()) {
        check_ddl(statement)?;
        let checked = database.check_rights(statement.parsed()).await;
        checked.map_err(|error| failure::status(&error, failure::Request::Sql))?;
    }
    if database.is_strict_googlesql() {
        crate::strict::check_changes(&request.statements, &request.operation_id)?;
    }
    let operation = match find(gateway, &name.to_string(), &request, call).await? {
        Found::Free(operation) => operation,
        Found::Earlier(row) => return join(gateway, &row, database, statements).await,
    };
    check(&database, &statements).await?;
    gateway.log_changes(&statements);
    let metadata = Metadata {
        database: name.to_string(),
        statements: request.statements,
        ..Metadata::default()
    };
    let started =
        Operation { name: operation, metadata: Some(packed(&metadata)), ..Operation::default() };
    gateway.registry.insert(&[&operations::row(gateway, &started)]).await?;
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
    let name = operations::name(gateway, database, &request.operation_id);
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
        let of_call = operations::name(gateway, database, &format!("_auto_op_{id}"));
        let Some(row) = registry.get(&of_call).await? else { return Ok(Found::Free(of_call)) };
        Some(row).filter(is_same)
    } else {
        let rows = registry.list(&format!("{database}/operations/")).await?;
        rows.into_iter().find(|row| is_resumable(gateway, row) && is_same(row))
    };
    Ok(earlier.map_or(Found::Free(name), Found::Earlier))
}

fn is_resumable(gateway: &Gateway, row: &Resource) -> bool {
    operations::silence(gateway, row).is_some_and(|silence| silence < RESUMED_WITHIN)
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
    statements: Vec<Ddl>,
) -> Reply<Operation> {
    match decode(row).filter(|_| is_resumable(gateway, row)) {
        Some((operation, metadata)) => {
            follow(gateway, operation, metadata, database, Some(statements)).await
        }
        None => operations::settled(gateway, row).map(Response::new),
    }
}

/// If a row is an operation of `UpdateDatabaseDdl` whose server has stopped, continues it in the
/// background, and returns it.
pub(super) async fn take_over(
    gateway: &Gateway,
    row: &Resource,
) -> Result<Option<Operation>, Status> {
    let is_silent =
        operations::silence(gateway, row).is_some_and(|silence| silence >= ABANDONED_AFTER);
    let abandoned =
        Some(row).filter(|row| is_silent && is_resumable(gateway, row)).and_then(decode);
    let Some((operation, metadata)) = abandoned else { return Ok(None) };
    let database = match gateway.registry.open(&DatabaseName::parse(&metadata.database)?).await {
        Err(status) if status.code() == Code::NotFound => return Ok(None),
        database => database?,
    };
    // The new heartbeat keeps other servers from taking it over too.
    if gateway.registry.replace(row, Some(&operations::row(gateway, &operation))).await? {
        let gateway = gateway.clone();
        let running = operation.clone();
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
    requested: Option<Vec<Ddl>>,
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
    requested: Option<Vec<Ddl>>,
    metadata: &mut Metadata,
    running: &Running,
) -> Result<(), Status> {
    let may_begin = requested.is_some();
    let statements =
        requested.map_or_else(|| parse(&metadata.statements, database.dialect(), &[]), Ok)?;
    loop {
        let done = metadata.commit_timestamps.len();
        let Some(rest @ [first, ..]) = statements.get(done..) else { return Ok(()) };
        if first.runs_alone() {
            let at = run_alone(database, first).await?;
            metadata.commit_timestamps.push(convert::write_timestamp(at));
        } else {
            let count = rest.iter().take_while(|statement| !statement.runs_alone()).count();
            let is_postgres = database.dialect() == Dialect::Postgres;
            let count = if is_postgres { 1 } else { count };
            let name = format!("{}/{done}", running.lock().name);
            let (mut commits, result) = if may_begin {
                run_batch_once(database, &name, &rest[..count]).await
            } else {
                finish_batch(database, &name).await
            };
            if is_postgres {
                // The one statement has taken effect with the last of its changes.
                commits = Vec::from_iter(commits.pop().filter(|_| result.is_ok()));
            }
            if let Some(first) = commits.first() {
                let texts = rest.iter().take(commits.len()).map(|ddl| ddl.parsed().text());
                database.note_schema_change(*first, Vec::from_iter(texts).join("; ")).await;
            }
            metadata.commit_timestamps.extend(commits.into_iter().map(convert::write_timestamp));
            result.map_err(schema_status)?;
        }
        running.lock().metadata = Some(packed(metadata));
    }
}

/// Parses the statements of a request, and adds its proto descriptors and the API's time zone.
///
/// # Errors
/// Fails if a statement is invalid.
pub(crate) fn parse(
    statements: &[String],
    dialect: Dialect,
    descriptors: &[u8],
) -> Result<Vec<Ddl>, Status> {
    let parse = |sql: &String| match Ddl::parse(sql, dialect) {
        Ok(statement) => Ok(statement.with_default_zone(TIME_ZONE)),
        Err(error) => Err(failure::of_unparsed(&error, sql)),
    };
    let mut statements = statements.iter().map(parse).collect::<Result<Vec<Ddl>, Status>>()?;
    protos::add_descriptors(&mut statements, descriptors)?;
    Ok(statements)
}

/// Runs a statement that cannot be part of a batch. Running it twice does no harm. Returns a
/// timestamp at which it is in effect.
pub(super) async fn run_alone(
    database: &Arc<sql::Database>,
    statement: &Ddl,
) -> Result<Timestamp, Status> {
    let mut session = database.session();
    run_in(&mut session, statement).await?;
    match session.last_commit() {
        Some(receipt) => Ok(receipt.timestamp),
        None => {
            Ok(database.read_only(TimestampBound::Strong).await.map_err(schema_status)?.timestamp())
        }
    }
}

async fn run_in(session: &mut sql::Session, statement: &Ddl) -> Result<(), Status> {
    let result = session.run_parsed(statement.parsed(), &sql::Params::new()).await;
    result.map(drop).map_err(|error| failure::of_change(&error, statement.parsed().text()))
}

/// Checks that all statements are DDL, and validates each schema change against the schema produced
/// by the preceding statements.
///
/// # Errors
/// Fails if a statement is invalid.
async fn check(database: &Arc<sql::Database>, statements: &[Ddl]) -> Result<(), Status> {
    let mut session = database.session();
    session.execute("START BATCH DDL").await.map_err(schema_status)?;
    for statement in statements {
        check_ddl(statement)?;
        if !statement.runs_alone() {
            run_in(&mut session, statement).await?;
        }
    }
    Ok(())
}

/// Rejects statements that are not DDL.
fn check_ddl(statement: &Ddl) -> Result<(), Status> {
    if statement.is_definition() {
        return Ok(());
    }
    let words: Vec<&str> = statement.parsed().text().split_whitespace().take(2).collect();
    let words = words.join(" ").to_uppercase();
    Err(failure::invalid(format!("Syntax error: {words} is not a DDL statement")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(sql: &str) -> Result<Ddl, Status> {
        let statement = parse(&[sql.to_owned()], Dialect::GoogleSql, &[])?.remove(0);
        check_ddl(&statement).map(|()| statement)
    }

    #[test]
    fn only_ddl_is_accepted() {
        assert!(checked("-- by name\ncreate index i ON t (a)").is_ok());
        for wrong in ["RUN BATCH", "DELETE FROM t WHERE TRUE", "DROP DATABASE x", ""] {
            assert!(checked(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn options_apply_to_the_database_of_the_request_under_any_name() {
        for name in ["`a-b`", "\n  a-b-1", "other", ""] {
            let sql = format!("ALTER DATABASE {name} SET OPTIONS (default_time_zone = NULL)");
            let statement = checked(&sql).expect(&sql);
            assert!(statement.runs_alone() && !statement.runs_after_creation(), "{sql}");
        }
    }
}

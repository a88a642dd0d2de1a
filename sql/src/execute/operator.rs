//! Runs the statements of an operator: sessions, running queries (Y17), schedules of backups (Y11), and the
//! history of schemas (Y12).

use super::database::Database;
use super::databases::Databases;
use super::rights::id_of;
use crate::parser::operator::OperatorCommand;
use crate::parser::placement::retention_text;
use crate::query::admission::Load;
use crate::query::result::{Command, ResultSet};
use access::{Question, Reply, Request};
use futures::future::BoxFuture;
use proto::NodeId;
use proto::request::LockMode;
use proto::schedule::{self, Schedule};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use tables::{Error, ErrorKind, Result, Row, Value, timestamp_text};
use truetime::Timestamp;
use txn::client::{Pinned, ReadWrite, TimestampBound};

/// A server numbers its statements from its own number times this.
const IDS_PER_NODE: u64 = 1_000_000_000_000;
const SCHEDULES_MAX: usize = 16;
/// `SHOW QUERIES` shows this many characters of a statement.
const TEXT_MAX: usize = 1_000;

/// The JSON of each server's answer, or why it has given none.
type Answers = Vec<(NodeId, Result<serde_json::Value, access::Error>)>;
/// Puts a question to all servers.
pub type ServerService = Arc<dyn Fn(Question) -> BoxFuture<'static, Answers> + Send + Sync>;

/// A statement that a process runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RunningQuery {
    id: u64,
    database: Option<String>,
    began: Timestamp,
    text: String,
}

#[doc(hidden)]
impl Databases {
    /// Connects the statements of operators with the servers.
    pub fn set_server_service(&self, service: ServerService) {
        *self.servers.lock() = Some(service);
    }

    /// Makes this process a server's: it admits `slots` long statements at once (Y17).
    pub fn serve_as(&self, node: NodeId, slots: usize) -> Result<()> {
        let engine = self.engine.get()?;
        engine.admission.set_slots(slots);
        self.number_sessions(node, engine.ambient.now());
        engine.activity.number_from(u64::from(node.0).saturating_mul(IDS_PER_NODE));
        Ok(())
    }

    /// How the slots are used.
    pub fn load(&self) -> Load {
        self.engine.get().map(|engine| engine.admission.load()).unwrap_or_default()
    }

    /// The statements that this process runs.
    pub async fn running_queries(&self) -> Vec<RunningQuery> {
        let running = self.engine.get().map(|of| of.activity.running_queries()).unwrap_or_default();
        // The list must also work while the root group does not.
        let named = tokio::time::timeout(Duration::from_secs(1), self.named()).await;
        let named = named.ok().and_then(Result::ok).unwrap_or_default();
        let queries = running.into_iter().map(|(id, prefix, began, text)| RunningQuery {
            id,
            database: named.iter().find(|of| of.prefix == prefix).map(|of| of.name.clone()),
            began: Timestamp::MIN.plus(began.duration_since(UNIX_EPOCH).unwrap_or_default()),
            text: text.chars().take(TEXT_MAX).collect(),
        });
        queries.collect()
    }

    /// Ends a statement of this process. Returns whether it was running.
    pub fn cancel_query(&self, id: u64) -> bool {
        self.engine.get().is_ok_and(|engine| engine.activity.cancel(id))
    }

    pub(crate) async fn ask_servers(&self, question: Question) -> Option<Answers> {
        let service = self.servers.lock().clone()?;
        Some(service(question).await)
    }
}

#[doc(hidden)]
impl Database {
    /// Records who has changed the schema, and when. The change is made, so a failure is only logged.
    pub async fn note_schema_change(&self, at: Timestamp, text: String) {
        if self.databases.users.lock().is_none() {
            return; // nobody could read the record
        }
        let database = (self.name().to_owned(), id_of(self.prefix()));
        if let Err(error) =
            self.manage_users(Request::NoteSchemaChange { database, at, text }).await
        {
            tracing::warn!(%error, "the change is missing from SHOW SCHEMA HISTORY");
        }
    }
}

pub(super) async fn run(database: &Database, command: &OperatorCommand) -> Result<ResultSet> {
    match command {
        OperatorCommand::ShowQueries => show_queries(&database.databases).await,
        OperatorCommand::CancelQuery(id) => cancel(&database.databases, *id).await,
        OperatorCommand::ShowSessions => Ok(show_sessions(database).await),
        OperatorCommand::CancelSession(id) => end_session(database, *id).await,
        OperatorCommand::CreateSchedule(schedule) => create(database, schedule).await,
        OperatorCommand::DropSchedule(name, if_exists) => {
            let dropped = drop_schedule(database, &name.text.to_lowercase(), *if_exists).await;
            dropped.map_err(|error| error.at(name.position))
        }
        OperatorCommand::ShowSchedules => {
            let snapshot = database.client.snapshot(TimestampBound::Strong)?;
            let stored = snapshot.scan_all(&schedule::range()).await?;
            let rows = stored.iter().map(|row| decode(&row.value).map(describe));
            let names = [
                "name",
                "target",
                "every",
                "full_every",
                "keep",
                "encrypted",
                "server",
                "newest",
                "error",
            ];
            Ok(ResultSet::texts(Command::Show, &names, rows.collect::<Result<_>>()?))
        }
        OperatorCommand::ShowPins => show_pins(database).await,
        OperatorCommand::DropPin(id) => drop_pin(database, *id).await,
        OperatorCommand::ShowSchemaHistory => {
            let Reply::History(past) = database.manage_users(Request::SchemaHistory).await? else {
                return Err(Error::internal("the answer is not a history"));
            };
            let row = |past: access::PastChange| {
                let user = Some(past.by).filter(|by| !by.is_empty());
                vec![time(past.at), user.as_deref().into(), past.action.into()]
            };
            let rows = past.into_iter().map(row).collect();
            Ok(ResultSet::texts(Command::Show, &["time", "user", "change"], rows))
        }
    }
}

fn time(at: Timestamp) -> Value {
    timestamp_text(at).into()
}

async fn show_queries(databases: &Databases) -> Result<ResultSet> {
    let row = |server: Value, RunningQuery { id, database, began, text }| -> Row {
        vec![id.to_string().into(), server, database.as_deref().into(), time(began), text.into()]
    };
    let mut rows = Vec::new();
    match databases.ask_servers(Question::Queries).await {
        None => rows
            .extend(databases.running_queries().await.into_iter().map(|of| row(Value::Null, of))),
        Some(answers) => {
            for (node, answer) in answers {
                let server = Value::from(node.to_string());
                match answer.map(serde_json::from_value::<Vec<RunningQuery>>) {
                    Ok(Ok(queries)) => {
                        rows.extend(queries.into_iter().map(|of| row(server.clone(), of)))
                    }
                    Err(error @ access::Error::Denied(_)) => {
                        return Err(super::users::convert(error));
                    }
                    _ => rows.push(vec![
                        Value::Null,
                        server,
                        Value::Null,
                        Value::Null,
                        "(no answer)".into(),
                    ]),
                }
            }
        }
    }
    Ok(ResultSet::texts(Command::Show, &["id", "server", "database", "began", "text"], rows))
}

async fn cancel(databases: &Databases, id: u64) -> Result<ResultSet> {
    if databases.cancel_query(id) {
        return Ok(ResultSet::done(Command::CancelQuery));
    }
    let answers = databases.ask_servers(Question::CancelQuery(id)).await.unwrap_or_default();
    match answers.into_iter().find(|(node, _)| u64::from(node.0) == id / IDS_PER_NODE) {
        Some((_, Ok(serde_json::Value::Bool(true)))) => Ok(ResultSet::done(Command::CancelQuery)),
        Some((_, Err(error))) => Err(super::users::convert(error)),
        _ => Err(Error::new(ErrorKind::NotFound, format!("no statement with id {id} is running"))
            .with_hint("SHOW QUERIES lists the ids")),
    }
}

async fn show_sessions(database: &Database) -> ResultSet {
    let names = [
        "id",
        "server",
        "interface",
        "user",
        "database",
        "address",
        "application",
        "state",
        "transaction_began",
        "waits_for",
        "statement",
    ];
    let list = database.databases.list_sessions(None, database.restricted_user()).await;
    let blockers = database.databases.blockers_of(&list).await;
    let mut rows = Vec::new();
    for (server, entry) in &list.entries {
        let began = entry.transaction_began.map(|at| Timestamp::from_micros(at.cast_unsigned()));
        let ids = blockers.get(&entry.id).map(|ids| Vec::from_iter(ids.iter().map(i32::to_string)));
        rows.push(vec![
            entry.id.to_string().into(),
            server.map(|node| node.to_string()).into(),
            entry.interface.name().into(),
            entry.user.as_deref().into(),
            entry.database.as_str().into(),
            entry.address.map(|address| address.to_string()).into(),
            entry.application.as_str().into(),
            entry.doing.name().into(),
            began.map_or(Value::Null, time),
            ids.map(|ids| ids.join(", ")).into(),
            entry.statement[..].into(),
        ]);
    }
    for node in list.silent {
        let mut row = vec![Value::Null; names.len()];
        (row[1], row[names.len() - 1]) = (node.to_string().into(), "(no answer)".into());
        rows.push(row);
    }
    ResultSet::texts(Command::Show, &names, rows)
}

async fn end_session(database: &Database, id: u64) -> Result<ResultSet> {
    if let Ok(id) = i32::try_from(id)
        && database.end_session(id, true).await?
    {
        return Ok(ResultSet::done(Command::CancelSession));
    }
    Err(Error::new(ErrorKind::NotFound, format!("no session has the id {id}"))
        .with_hint("SHOW SESSIONS lists the ids"))
}

async fn create(database: &Database, wanted: &Schedule) -> Result<ResultSet> {
    if database.databases.servers.lock().is_none() {
        return Err(Error::unsupported("only the servers of a cluster run a backup schedule")
            .with_hint("for a folder, run `meridian backup --history` at intervals"));
    }
    let is_target = wanted.target.starts_with('/') || wanted.target.starts_with("s3://");
    if !is_target || wanted.key_file.as_ref().is_some_and(|file| !file.starts_with('/')) {
        return Err(Error::syntax("the servers open the target and the key file")
            .with_hint("write absolute paths; the target may also be 's3://bucket/prefix'"));
    }
    let bucket = wanted.target.strip_prefix("s3://").and_then(|rest| rest.split('/').next());
    if bucket.is_some_and(|bucket| bucket.contains([':', '@'])) {
        return Err(Error::syntax("an s3:// URL takes no credentials and no port").with_hint(
            "give the servers AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_ENDPOINT",
        ));
    }
    let client = &database.client;
    let new = &Schedule { id: client.unique(), created: client.now()?.latest(), ..wanted.clone() };
    let write = |txn: ReadWrite| async move {
        let others = txn.scan_all(&schedule::range(), LockMode::Exclusive).await?;
        for other in &others {
            let other = decode(&other.value)?;
            let (ours, theirs) =
                (std::path::Path::new(&new.target), std::path::Path::new(&other.target));
            if other.name == new.name || ours.starts_with(theirs) || theirs.starts_with(ours) {
                let message =
                    format!("backup schedule `{}` has this name or this target", other.name);
                return Err(Error::new(ErrorKind::AlreadyExists, message));
            }
        }
        if others.len() >= SCHEDULES_MAX {
            let message = format!("a universe has at most {SCHEDULES_MAX} backup schedules");
            return Err(Error::new(ErrorKind::Limit, message));
        }
        txn.put(schedule::key(&new.name), serde_json::to_vec(new).expect("keys are text").into());
        Ok(ResultSet::done(Command::CreateSchedule))
    };
    Ok(client.run(write).await?.0)
}

async fn drop_schedule(database: &Database, name: &str, if_exists: bool) -> Result<ResultSet> {
    let delete = |txn: ReadWrite| async move {
        let stored = txn.get(&schedule::key(name)).await?;
        txn.delete(schedule::key(name));
        stored.as_deref().map(decode).transpose()
    };
    match database.client.run(delete).await?.0 {
        Some(Schedule { id, created: at, .. }) => {
            database.client.unpin(Pinned { id, at, until: at }).await?
        }
        None if if_exists => {}
        None => {
            return Err(Error::schema(format!("backup schedule `{name}` does not exist"))
                .with_hint("SHOW BACKUP SCHEDULES lists the schedules"));
        }
    }
    Ok(ResultSet::done(Command::DropSchedule))
}

async fn show_pins(database: &Database) -> Result<ResultSet> {
    let client = &database.client;
    let stored = client.snapshot(TimestampBound::Strong)?.scan_all(&schedule::range()).await?;
    let schedules = stored.iter().map(|row| decode(&row.value)).collect::<Result<Vec<_>>>()?;
    let (pins, now) = (client.retention().await?.pins, client.now()?);
    let rows = pins.iter().filter(|(_, pin)| !now.after(pin.until)).map(|(id, pin)| {
        let schedule =
            schedules.iter().find(|schedule| schedule.id == *id).map(|schedule| &schedule.name[..]);
        vec![id.to_string().into(), time(pin.at), time(pin.until), schedule.into()]
    });
    Ok(ResultSet::texts(
        Command::Show,
        &["id", "keeps_since", "expires", "schedule"],
        rows.collect(),
    ))
}

async fn drop_pin(database: &Database, id: u64) -> Result<ResultSet> {
    let Some(pin) = database.client.retention().await?.pins.remove(&id) else {
        return Err(Error::new(ErrorKind::NotFound, format!("no pin has the id {id}"))
            .with_hint("SHOW BACKUP PINS lists the ids"));
    };
    database.client.unpin(Pinned { id, at: pin.at, until: pin.until }).await?;
    Ok(ResultSet::done(Command::DropPin))
}

fn decode(row: &[u8]) -> Result<Schedule> {
    let damaged =
        |error| Error::internal(format!("the row of a backup schedule is damaged: {error}"));
    serde_json::from_slice(row).map_err(damaged)
}

fn describe(schedule: Schedule) -> Row {
    let period = |seconds| retention_text(Duration::from_secs(seconds)).into();
    vec![
        schedule.name.into(),
        schedule.target.into(),
        period(schedule.every_s),
        period(schedule.full_every_s),
        period(schedule.keep_s),
        schedule.key_file.is_some().to_string().into(),
        schedule.claim.map_or(Value::Null, |(node, _)| node.to_string().into()),
        schedule.last.map_or(Value::Null, |last| time(last.at)),
        schedule.error.as_deref().into(),
    ]
}

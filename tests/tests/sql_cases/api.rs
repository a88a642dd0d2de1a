//! The API route: gRPC calls to `meridian emulator`, as a client library of Cloud Spanner makes
//! them.

use crate::runner::answer::{Answer, Column, Failure, Format, Outcome};
use crate::runner::{self, Database, Lines, Route};
use crate::support::ports::free_port;
use crate::support::{Process, meridian};
use anyhow::ensure;
use base64::prelude::{BASE64_STANDARD, Engine};
use googleapis_tonic_google_longrunning::google::longrunning::{
    GetOperationRequest, Operation, operation, operations_client::OperationsClient,
};
use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1::{
    CreateDatabaseRequest, UpdateDatabaseDdlRequest, database_admin_client::DatabaseAdminClient,
};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    self as spanner, TypeCode, commit_request, result_set_stats::RowCount,
    spanner_client::SpannerClient, transaction_options::Mode, transaction_selector::Selector,
};
use prost_types::value::Kind;
use sql::{Field, Struct, Type, Value};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::atomic::{AtomicU32, Ordering};
use tokio::runtime::Runtime;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

/// The instance that every project has.
const INSTANCE: &str = "projects/p/instances/default";

pub struct Api {
    emulator: Emulator,
    /// The number of databases that were created.
    databases: AtomicU32,
    runtime: Runtime,
}

impl Api {
    pub fn start() -> Api {
        let runtime = Runtime::new().expect("a runtime");
        let emulator = runtime.block_on(Emulator::start()).expect("an emulator");
        Api { emulator, databases: AtomicU32::new(0), runtime }
    }

    fn session(&self, path: &str, role: &str) -> Result<Session, Status> {
        self.runtime.block_on(Session::create(self.emulator.channel.clone(), path.into(), role))
    }
}

impl Route for Api {
    fn name(&self) -> &'static str {
        "api"
    }

    fn is_api(&self) -> bool {
        true
    }

    fn create_database(&self) -> runner::Result<Box<dyn Database + '_>> {
        let name = format!("case{}", self.databases.fetch_add(1, Ordering::Relaxed));
        let path = self.runtime.block_on(self.emulator.create_database(&name))?;
        Ok(Box::new(Case { sessions: BTreeMap::new(), path, api: self }))
    }
}

struct Case<'a> {
    sessions: BTreeMap<String, Session>,
    path: String,
    api: &'a Api,
}

impl Database for Case<'_> {
    fn execute(&mut self, session: &str, sql: &str, format: Format) -> runner::Result<Lines> {
        let session = match self.sessions.entry(session.to_owned()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(self.api.session(&self.path, "")?),
        };
        Ok(self.api.runtime.block_on(session.execute(sql)).map(|answer| answer.lines(format)))
    }

    fn open_with_role(&mut self, session: &str, role: &str) -> runner::Result<()> {
        self.sessions.insert(session.to_owned(), self.api.session(&self.path, role)?);
        Ok(())
    }
}

/// A running emulator.
struct Emulator {
    _process: Process,
    _folder: tempfile::TempDir,
    channel: Channel,
}

impl Emulator {
    async fn start() -> anyhow::Result<Emulator> {
        let folder = tempfile::tempdir()?;
        let address = format!("127.0.0.1:{}", free_port());
        let mut command = meridian();
        command.args(["emulator", "--host-port", &address, "--rest-port", "0"]);
        let mut process = Process::start(command.arg("--data").arg(folder.path().join("data")));
        let line = process.line();
        ensure!(line.as_deref() == Some("Cloud Spanner emulator running."), "it printed {line:?}");
        let channel = Endpoint::new(format!("http://{address}"))?.connect().await?;
        Ok(Emulator { _process: process, _folder: folder, channel })
    }

    /// Creates an empty database, and returns its path. The database gets the time zone of an
    /// embedded one, because the API's default is `America/Los_Angeles`.
    async fn create_database(&self, name: &str) -> Result<String, Status> {
        let request = CreateDatabaseRequest {
            parent: INSTANCE.into(),
            create_statement: format!("CREATE DATABASE {name}"),
            extra_statements: vec![format!(
                "ALTER DATABASE {name} SET OPTIONS (default_time_zone = 'UTC')"
            )],
            ..Default::default()
        };
        let mut admin = DatabaseAdminClient::new(self.channel.clone());
        finish(&self.channel, admin.create_database(request).await?.into_inner()).await?;
        Ok(format!("{INSTANCE}/databases/{name}"))
    }
}

/// Waits for a long-running operation.
async fn finish(channel: &Channel, mut operation: Operation) -> Result<(), Status> {
    while !operation.done {
        let request = GetOperationRequest { name: operation.name };
        let mut operations = OperationsClient::new(channel.clone());
        operation = operations.get_operation(request).await?.into_inner();
    }
    match operation.result {
        Some(operation::Result::Error(error)) => Err(Status::new(error.code.into(), error.message)),
        _ => Ok(()),
    }
}

/// A session of one database.
struct Session {
    channel: Channel,
    database: String,
    name: String,
    /// The id of the open read-write transaction.
    transaction: Option<bytes::Bytes>,
    seqno: i64,
}

impl Session {
    async fn create(channel: Channel, database: String, role: &str) -> Result<Session, Status> {
        let session = Some(spanner::Session { creator_role: role.into(), ..Default::default() });
        let request = spanner::CreateSessionRequest { database: database.clone(), session };
        let created = SpannerClient::new(channel.clone()).create_session(request).await?;
        Ok(Session {
            channel,
            database,
            name: created.into_inner().name,
            transaction: None,
            seqno: 0,
        })
    }

    /// Runs a statement with the calls that the API has for its kind.
    async fn execute(&mut self, sql: &str) -> Outcome {
        let after_hint = sql.strip_prefix("@{").and_then(|rest| Some(rest.split_once('}')?.1));
        let words: Vec<&str> = after_hint.unwrap_or(sql).split_whitespace().collect();
        let answer = match words[..] {
            ["CREATE" | "ALTER" | "DROP" | "RENAME" | "GRANT" | "REVOKE" | "ANALYZE", ..] => {
                self.change_schema(sql).await
            }
            ["BEGIN"] => self.begin().await,
            ["COMMIT"] => self.commit().await,
            ["ROLLBACK"] => self.rollback().await,
            ["SET", "ROLE", role] => self.set_role(role).await,
            ["RESET", "ROLE"] => self.set_role("").await,
            ["INSERT" | "UPDATE" | "DELETE" | "TRUNCATE", ..] if self.transaction.is_none() => {
                self.autocommit(sql).await
            }
            _ => self.execute_sql(sql).await,
        };
        answer.map_err(|status| Failure {
            code: code_name(status.code()),
            text: status.message().to_owned(),
        })
    }

    fn client(&self) -> SpannerClient<Channel> {
        SpannerClient::new(self.channel.clone())
    }

    async fn change_schema(&self, sql: &str) -> Result<Answer, Status> {
        // The API requires the name of the database, which a file cannot know.
        let name = self.database.rsplit('/').next().unwrap_or_default();
        let statement = sql.replace("ALTER DATABASE SET", &format!("ALTER DATABASE {name} SET"));
        let request = UpdateDatabaseDdlRequest {
            database: self.database.clone(),
            statements: vec![statement],
            ..Default::default()
        };
        let mut admin = DatabaseAdminClient::new(self.channel.clone());
        finish(&self.channel, admin.update_database_ddl(request).await?.into_inner()).await?;
        Ok(Answer::Done)
    }

    async fn set_role(&mut self, role: &str) -> Result<Answer, Status> {
        *self = Session::create(self.channel.clone(), self.database.clone(), role).await?;
        Ok(Answer::Done)
    }

    async fn begin(&mut self) -> Result<Answer, Status> {
        let mode = Some(Mode::ReadWrite(Default::default()));
        let request = spanner::BeginTransactionRequest {
            session: self.name.clone(),
            options: Some(spanner::TransactionOptions { mode, ..Default::default() }),
            ..Default::default()
        };
        self.transaction = Some(self.client().begin_transaction(request).await?.into_inner().id);
        Ok(Answer::Done)
    }

    async fn commit(&mut self) -> Result<Answer, Status> {
        let request = spanner::CommitRequest {
            session: self.name.clone(),
            transaction: self.transaction.take().map(commit_request::Transaction::TransactionId),
            ..Default::default()
        };
        self.client().commit(request).await.map(|_| Answer::Done)
    }

    async fn rollback(&mut self) -> Result<Answer, Status> {
        let transaction_id = self.transaction.take().unwrap_or_default();
        let request = spanner::RollbackRequest { session: self.name.clone(), transaction_id };
        self.client().rollback(request).await.map(|_| Answer::Done)
    }

    /// Runs a statement in its own read-write transaction, again if that is aborted.
    async fn autocommit(&mut self, sql: &str) -> Result<Answer, Status> {
        loop {
            self.begin().await?;
            let result = match self.execute_sql(sql).await {
                Ok(answer) => self.commit().await.map(|_| answer),
                Err(status) => self.rollback().await.and(Err(status)),
            };
            if !result.as_ref().is_err_and(|status| status.code() == Code::Aborted) {
                return result;
            }
        }
    }

    async fn execute_sql(&mut self, sql: &str) -> Result<Answer, Status> {
        self.seqno += 1;
        let selector = |id| spanner::TransactionSelector { selector: Some(Selector::Id(id)) };
        let request = spanner::ExecuteSqlRequest {
            session: self.name.clone(),
            transaction: self.transaction.clone().map(selector),
            sql: sql.to_owned(),
            seqno: self.seqno,
            ..Default::default()
        };
        let mut stream = self.client().execute_streaming_sql(request).await?.into_inner();
        let mut whole = spanner::PartialResultSet::default();
        while let Some(part) = stream.message().await? {
            assert!(!part.chunked_value, "a value is too large for a file of cases: {sql}");
            whole.metadata = whole.metadata.or(part.metadata);
            whole.stats = whole.stats.or(part.stats);
            whole.values.extend(part.values);
        }
        Ok(decode_result(whole))
    }
}

/// Returns the name of a code in the API, such as `NOT_FOUND`.
fn code_name(code: Code) -> String {
    let mut name = String::new();
    for letter in format!("{code:?}").chars() {
        if letter.is_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(letter.to_ascii_uppercase());
    }
    name
}

fn decode_result(result: spanner::PartialResultSet) -> Answer {
    let fields = result.metadata.and_then(|metadata| metadata.row_type).unwrap_or_default().fields;
    if fields.is_empty() {
        return match result.stats.and_then(|stats| stats.row_count) {
            Some(RowCount::RowCountExact(count)) => {
                Answer::Changed(count.try_into().expect("a count is not negative"))
            }
            _ => Answer::Done,
        };
    }
    let columns = fields
        .iter()
        .map(|field| Column { name: field.name.clone(), type_name: type_name(type_of(field)) });
    let rows = result.values.chunks(fields.len()).map(|row| decode_row(row, &fields));
    Answer::Rows { columns: columns.collect(), rows: rows.collect() }
}

fn type_of(field: &spanner::struct_type::Field) -> &spanner::Type {
    field.r#type.as_ref().expect("a field has a type")
}

fn type_name(of: &spanner::Type) -> String {
    match &of.array_element_type {
        Some(element) => format!("ARRAY<{}>", type_name(element)),
        None => of.code().as_str_name().to_owned(),
    }
}

fn decode_row(values: &[prost_types::Value], fields: &[spanner::struct_type::Field]) -> Vec<Value> {
    assert_eq!(values.len(), fields.len(), "{values:?}");
    values.iter().zip(fields).map(|(value, field)| decode(value, type_of(field))).collect()
}

/// Decodes a value by the rules of the API. Panics if it does not have the encoding of its type.
fn decode(value: &prost_types::Value, of: &spanner::Type) -> Value {
    let parse = |text: &str, of: Type| Value::parse_exact(text, &of).expect(text);
    let float = |kind: &Kind| match kind {
        Kind::NumberValue(number) => *number,
        Kind::StringValue(text) if text == "NaN" => f64::NAN,
        Kind::StringValue(text) if text == "Infinity" => f64::INFINITY,
        Kind::StringValue(text) if text == "-Infinity" => f64::NEG_INFINITY,
        other => panic!("{other:?} is not a float"),
    };
    match (of.code(), value.kind.as_ref().expect("a value has a kind")) {
        (_, Kind::NullValue(_)) => Value::Null,
        (TypeCode::Bool, Kind::BoolValue(value)) => Value::Bool(*value),
        (TypeCode::Float64, kind) => Value::Float64(float(kind)),
        (TypeCode::Float32, kind) => Value::Float32(float(kind) as f32),
        (TypeCode::Int64 | TypeCode::Enum, Kind::StringValue(text)) => parse(text, Type::Int64),
        (TypeCode::Numeric, Kind::StringValue(text)) => parse(text, Type::Numeric),
        (TypeCode::Date, Kind::StringValue(text)) => parse(text, Type::Date),
        (TypeCode::Timestamp, Kind::StringValue(text)) => parse(text, Type::Timestamp),
        (TypeCode::Uuid, Kind::StringValue(text)) => parse(text, Type::Uuid),
        (TypeCode::String | TypeCode::Interval, Kind::StringValue(text)) => {
            Value::String(text.clone())
        }
        (TypeCode::Json, Kind::StringValue(text)) => Value::Json(text.clone()),
        (TypeCode::Bytes | TypeCode::Proto, Kind::StringValue(text)) => {
            Value::Bytes(BASE64_STANDARD.decode(text).expect(text))
        }
        (TypeCode::Array, Kind::ListValue(list)) => {
            let element = of.array_element_type.as_ref().expect("an array has an element type");
            Value::Array(list.values.iter().map(|value| decode(value, element)).collect())
        }
        (TypeCode::Struct, Kind::ListValue(list)) => {
            let fields = &of.struct_type.as_ref().expect("a struct has fields").fields;
            // The text of a struct has the names of its fields, but not their types.
            let names = fields.iter().map(|field| Field::new(&field.name[..], Type::Struct));
            Struct { fields: names.collect(), values: decode_row(&list.values, fields) }.into()
        }
        (code, kind) => panic!("{kind:?} is not a value of type {code:?}"),
    }
}

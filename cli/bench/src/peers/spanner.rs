//! `meridian bench spanner`: measures a server that implements the Cloud Spanner API.

use super::super::load::{during, each};
use super::super::results::{Files, Results};
use super::super::{Random, failed};
use super::{HEADER, channel, internal_error, print, refused, some_seconds};
use clap::{Args, value_parser};
use client::Error;
use command::exit::Exit;
use command::interrupt::{self, or_stopped};
use googleapis_tonic_google_longrunning::google::longrunning::operations_client::OperationsClient;
use googleapis_tonic_google_longrunning::google::longrunning::{
    GetOperationRequest, Operation, operation,
};
use googleapis_tonic_google_spanner_admin_database_v1::google::spanner::admin::database::v1 as database;
use googleapis_tonic_google_spanner_admin_instance_v1::google::spanner::admin::instance::v1 as instance;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::spanner_client::SpannerClient;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_options::{
    Mode, ReadWrite,
};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    CommitRequest, CreateSessionRequest, KeySet, Mutation, ReadRequest, ResultSet,
    TransactionOptions, TransactionSelector, commit_request, mutation, transaction_selector,
};
use prost_types::value::Kind;
use prost_types::{ListValue, Value};
use std::ops::Range;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tonic::transport::Channel;
use tonic::{Code, Status};
use truetime::providers::real_ns;

/// Arguments for `meridian bench spanner`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Connect to this server, without TLS.
    #[arg(long, value_name = "HOST:PORT")]
    connect: String,
    /// Run this many clients at the same time.
    #[arg(long, value_name = "N", default_value = "16", value_parser = value_parser!(u16).range(1..=100))]
    clients: u16,
    /// Measure reads and transactions for this many seconds each.
    #[arg(long, value_name = "S", default_value = "5", value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
    /// Fill the table with this many rows, rounded up to thousands.
    #[arg(long, value_name = "N", default_value = "100000",
          value_parser = value_parser!(u64).range(1..=10_000_000))]
    rows: u64,
    #[command(flatten)]
    files: Files,
}

const PROJECT: &str = "projects/bench";
const INSTANCE: &str = "projects/bench/instances/bench";
const TABLE: &str = "bench_rows";
const COLUMNS: [&str; 2] = ["id", "value"];
const TABLES_CREATED: u32 = 265;
/// Number of rows per transaction when filling the table before the measurement.
const BATCH_ROWS: u64 = 1_000;
const VALUE_CHARACTERS: usize = 100;
/// Maximum random pause before retrying an aborted transaction, in milliseconds.
const PAUSE_MS_MAX: usize = 10;
const POLL_EVERY: Duration = Duration::from_millis(1);

/// Runs the command.
///
/// # Errors
/// The server rejects a call, a row is wrong, or Ctrl-C is pressed.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    interrupt::install_handler();
    or_stopped(measure(&arguments)).await
}

async fn measure(arguments: &Arguments) -> Result<(), Exit> {
    let mut results = Results::begin(&arguments.files)?;
    let admin = Admin(channel(&arguments.connect)?);
    admin.create_instance().await.map_err(failed)?;
    // The names contain the start time, so runs that start in different seconds use different
    // databases.
    let run = real_ns() / 1_000_000_000;
    println!("{HEADER}");
    let creating = admin.clone();
    let create = move |_| creating.clone().create(format!("many-{run}"), many_statements());
    print("create", 1, &each(1, 1, create).await?, &mut results);

    let name = format!("rows-{run}");
    admin.clone().create(name.clone(), vec![table(TABLE)]).await.map_err(failed)?;
    let sessions = Sessions::open(&admin, &name, arguments.clients).await.map_err(failed)?;
    let filling = sessions.clone();
    let batches = arguments.rows.div_ceil(BATCH_ROWS);
    each(1, batches, move |batch| filling.clone().fill(batch)).await?;
    let reading = sessions.clone();
    let rows = batches * BATCH_ROWS;
    let read = move |number| reading.clone().read(Random::new(number).next() % rows);
    let (load, ()) = during(arguments.clients, some_seconds(arguments.seconds), read).await?;
    print("read", arguments.clients, &load, &mut results);
    let change = move |_| sessions.clone().change();
    let (load, ()) = during(arguments.clients, some_seconds(arguments.seconds), change).await?;
    print("transaction", arguments.clients, &load, &mut results);
    results.end()
}

fn table(name: &str) -> String {
    format!("CREATE TABLE {name} (id INT64 NOT NULL, value STRING(MAX)) PRIMARY KEY (id)")
}

/// Returns the statements that define a database with many tables and indexes.
fn many_statements() -> Vec<String> {
    let both = |number: u32| {
        let name = format!("table_{number}");
        [table(&name), format!("CREATE INDEX {name}_value ON {name} (value)")]
    };
    (0..TABLES_CREATED).flat_map(both).collect()
}

/// Creates instances and databases.
#[derive(Clone)]
struct Admin(Channel);

impl Admin {
    async fn create_instance(&self) -> Result<(), Error> {
        let request = instance::CreateInstanceRequest {
            parent: PROJECT.into(),
            instance_id: "bench".into(),
            instance: Some(instance::Instance {
                name: INSTANCE.into(),
                config: format!("{PROJECT}/instanceConfigs/emulator-config"),
                display_name: "bench".into(),
                node_count: 1,
                ..Default::default()
            }),
        };
        let mut client = instance::instance_admin_client::InstanceAdminClient::new(self.0.clone());
        match client.create_instance(request).await {
            Ok(operation) => self.wait(operation.into_inner()).await,
            Err(status) if status.code() == Code::AlreadyExists => Ok(()),
            Err(status) => Err(refused(status)),
        }
    }

    async fn create(self, name: String, statements: Vec<String>) -> Result<(), Error> {
        let request = database::CreateDatabaseRequest {
            parent: INSTANCE.into(),
            create_statement: format!("CREATE DATABASE `{name}`"),
            extra_statements: statements,
            ..Default::default()
        };
        let mut client = database::database_admin_client::DatabaseAdminClient::new(self.0.clone());
        let operation = client.create_database(request).await.map_err(refused)?;
        self.wait(operation.into_inner()).await
    }

    /// Waits for an operation to finish.
    async fn wait(&self, mut operation: Operation) -> Result<(), Error> {
        let mut client = OperationsClient::new(self.0.clone());
        while !operation.done {
            tokio::time::sleep(POLL_EVERY).await;
            let request = GetOperationRequest { name: operation.name };
            operation = client.get_operation(request).await.map_err(refused)?.into_inner();
        }
        match operation.result {
            Some(operation::Result::Error(error)) => Err(internal_error(error.message)),
            _ => Ok(()),
        }
    }
}

/// A pool with one session for each client. An operation takes a session, and returns it when done.
/// Clones share the pool.
#[derive(Clone)]
struct Sessions(Arc<Mutex<Vec<Session>>>);

impl Sessions {
    async fn open(admin: &Admin, database: &str, count: u16) -> Result<Sessions, Error> {
        let mut client = SpannerClient::new(admin.0.clone());
        let mut all = Vec::new();
        for number in 0..u64::from(count) {
            let database = format!("{INSTANCE}/databases/{database}");
            let request = CreateSessionRequest { database, session: None };
            let name = client.create_session(request).await.map_err(refused)?.into_inner().name;
            all.push(Session {
                client: client.clone(),
                name,
                random: Random::new(number),
                row: number,
            });
        }
        Ok(Sessions(Arc::new(Mutex::new(all))))
    }

    fn take(&self) -> Result<Session, Error> {
        let free = self.0.lock().unwrap_or_else(PoisonError::into_inner).pop();
        free.ok_or_else(|| internal_error("there are more clients than sessions".into()))
    }

    fn release(&self, session: Session) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(session);
    }

    /// Writes rows in one transaction.
    async fn fill(self, batch: u64) -> Result<(), Error> {
        let mut session = self.take()?;
        let once = commit_request::Transaction::SingleUseTransaction(read_write());
        let rows = batch * BATCH_ROWS..(batch + 1) * BATCH_ROWS;
        session.write(once, rows).await.map_err(refused)?;
        self.release(session);
        Ok(())
    }

    async fn read(self, id: u64) -> Result<(), Error> {
        let mut session = self.take()?;
        let found = session.read(id, None).await.map_err(refused)?;
        self.release(session);
        match &found.rows[..] {
            [row] if row.values.first() == Some(&text(id.to_string())) => Ok(()),
            _ => Err(internal_error(format!("row {id} is missing or has wrong values"))),
        }
    }

    /// Reads and writes a session's row in one transaction.
    async fn change(self) -> Result<(), Error> {
        let mut session = self.take()?;
        while let Err(status) = session.change().await {
            if status.code() != Code::Aborted {
                return Err(refused(status));
            }
            let pause_ms = session.random.below(PAUSE_MS_MAX + 1) as u64;
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        }
        self.release(session);
        Ok(())
    }
}

struct Session {
    client: SpannerClient<Channel>,
    name: String,
    random: Random,
    /// The row that this session's transactions modify.
    row: u64,
}

impl Session {
    async fn change(&mut self) -> Result<(), Status> {
        let begin = transaction_selector::Selector::Begin(read_write());
        let found = self.read(self.row, Some(begin)).await?;
        let begun = found.metadata.and_then(|metadata| metadata.transaction);
        let begun = begun.ok_or_else(|| Status::internal("the read began no transaction"))?;
        let transaction = commit_request::Transaction::TransactionId(begun.id);
        self.write(transaction, self.row..self.row + 1).await
    }

    /// Reads a row in `transaction`. If that is `None`, does a single strong read.
    async fn read(
        &mut self,
        id: u64,
        transaction: Option<transaction_selector::Selector>,
    ) -> Result<ResultSet, Status> {
        let key = ListValue { values: vec![text(id.to_string())] };
        let request = ReadRequest {
            session: self.name.clone(),
            transaction: transaction
                .map(|selector| TransactionSelector { selector: Some(selector) }),
            table: TABLE.into(),
            columns: COLUMNS.map(str::to_owned).to_vec(),
            key_set: Some(KeySet { keys: vec![key], ..Default::default() }),
            ..Default::default()
        };
        Ok(self.client.read(request).await?.into_inner())
    }

    /// Writes new values to the given rows, and commits.
    async fn write(
        &mut self,
        transaction: commit_request::Transaction,
        rows: Range<u64>,
    ) -> Result<(), Status> {
        let row = |id: u64| {
            let value = format!("{:0VALUE_CHARACTERS$}", self.random.next());
            ListValue { values: vec![text(id.to_string()), text(value)] }
        };
        let write = mutation::Write {
            table: TABLE.into(),
            columns: COLUMNS.map(str::to_owned).to_vec(),
            values: rows.map(row).collect(),
        };
        let write = Mutation { operation: Some(mutation::Operation::InsertOrUpdate(write)) };
        let request = CommitRequest {
            session: self.name.clone(),
            transaction: Some(transaction),
            mutations: vec![write],
            ..Default::default()
        };
        self.client.commit(request).await.map(drop)
    }
}

fn read_write() -> TransactionOptions {
    let mode = Some(Mode::ReadWrite(ReadWrite::default()));
    TransactionOptions { mode, ..Default::default() }
}

/// Returns a value in the API's encoding, which represents even an INT64 as a string.
fn text(value: String) -> Value {
    Value { kind: Some(Kind::StringValue(value)) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;
    use client::Universe;
    use gateway::Gateway;
    use std::future::pending;
    use tokio::net::TcpListener;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        arguments: Arguments,
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_short_run_finds_its_rows() {
        let universe = Universe::temporary().await.expect("it opens");
        let gateway = Gateway::new(universe.databases().clone());
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("it is bound");
        let server = tokio::spawn(async move { gateway.serve(listener, pending()).await });
        let words = format!("spanner --connect {address} --clients 2 --seconds 1 --rows 1000");
        let line = Line::try_parse_from(words.split_whitespace()).expect("a valid command line");
        run(line.arguments).await.expect("every row is found");
        server.abort();
    }
}

//! Runs the official Cloud Spanner clients against `meridian emulator` and a cluster. A plain Rust
//! client tests faults and roles.

mod applications;
mod bad_input;
mod balancer;
mod bounds;
mod callers;
mod connections;
mod dialect;
mod emulator;
mod hand_offs;
mod migrations;
mod options;
mod plain;
mod protos;
mod repetitions;
mod servers;
mod strict;
#[path = "../support/mod.rs"]
mod support;
mod texts;
mod times;
mod web_pages;
mod workbooks;

use googleapis_tonic_google_spanner_v1::google::spanner::v1::mutation::{Operation, Write as Rows};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::spanner_client::SpannerClient;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::transaction_options::{
    Mode, ReadWrite,
};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    BeginTransactionRequest, CommitRequest, CreateSessionRequest, ExecuteSqlRequest, KeySet,
    Mutation, ReadRequest, Session, TransactionOptions, commit_request,
};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;
use support::ports::free_port;
use support::servers::Servers;
use support::skip::skip;
use support::{Process, meridian, repository, run};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request};

/// The folder containing the clients, which the first test installs.
fn clients() -> &'static Path {
    static FOLDER: OnceLock<PathBuf> = OnceLock::new();
    FOLDER.get_or_init(|| {
        let installed = run(&mut Command::new(repository().join("scripts/clients.sh"))).ok();
        PathBuf::from(installed.trim())
    })
}

/// A running emulator.
struct Emulator {
    _process: Process,
    /// The emulator's `TMPDIR`. A killed emulator cannot remove its temporary universe. Fields are
    /// dropped in order, so the folder is removed after the kill.
    _temporary: tempfile::TempDir,
    port: u16,
}

impl Emulator {
    fn start(port: u16, options: &[&str]) -> Emulator {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        let mut command = meridian();
        command.args(["emulator", "--host-port", &format!("127.0.0.1:{port}")]).args(options);
        let mut process = Process::start(command.env("TMPDIR", temporary.path()));
        assert_eq!(process.line().as_deref(), Some("Cloud Spanner emulator running."));
        Emulator { _process: process, _temporary: temporary, port }
    }

    /// A command that runs a script with the official clients.
    fn client(&self, program: &str, script: &str) -> Command {
        client(&format!("127.0.0.1:{}", self.port), program, script)
    }
}

/// A command that runs a script with the official clients. Its environment variables specify the
/// server and the clients' folder.
fn client(server: &str, program: &str, script: &str) -> Command {
    let mut command = Command::new(program);
    command.arg(repository().join("tests/clients").join(script));
    command.env("SPANNER_EMULATOR_HOST", server);
    command.env("PYTHONPATH", clients().join("python"));
    // Protobuf reads standard Base64, which its JSON requires, in a way that Python 3.15 warns of.
    command.env("PYTHONWARNINGS", "ignore::FutureWarning:google.protobuf.json_format");
    command.env("NODE_PATH", clients().join("node/node_modules"));
    // Without the next two variables, the clients look for Google's servers.
    command.env("SPANNER_DISABLE_BUILTIN_METRICS", "true");
    command.env("GCE_METADATA_HOST", "127.0.0.1:1");
    command
}

/// Reads a line from a client and checks that it is `wanted`. Any other line is the start of an
/// error message.
#[track_caller]
fn expect(client: &mut Process, wanted: &str) {
    let line = client.line();
    if line.as_deref() != Some(wanted) {
        let rest = std::iter::from_fn(|| client.line()).collect::<Vec<String>>().join("\n");
        panic!("expected {wanted}, found {line:?}\n{rest}");
    }
}

#[test]
fn the_python_client_works_also_over_restarts() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = folder.path().join("data").display().to_string();
    let port = free_port();
    let emulator = Emulator::start(port, &["--data", &data]);
    let mut command = emulator.client("python3", "spanner.py");
    let mut client = Process::start(command.arg("first").stdin(Stdio::piped()));
    expect(&mut client, "restart");
    drop(emulator); // kills it
    let emulator = Emulator::start(port, &["--data", &data]);
    writeln!(client.stdin().expect("the client reads"), "go on").expect("the client reads");
    expect(&mut client, "done: first");
    let again = run(emulator.client("python3", "spanner.py").arg("again")).ok();
    assert_eq!(again, "done: again\n");
}

#[test]
fn the_clients_for_node_go_and_rust_work_also_over_restarts() {
    let path = std::env::var_os("PATH").unwrap_or_default();
    if !std::env::split_paths(&path).any(|folder| folder.join("gcloud").is_file()) {
        skip("gcloud is not installed, so only the other clients are tested");
    }
    let folder = tempfile::tempdir().expect("a temporary folder");
    let data = folder.path().join("data").display().to_string();
    let port = free_port();
    let emulator = Emulator::start(port, &["--data", &data]);
    let clients = [("node", "spanner.js"), ("python3", "drivers.py")].map(|(program, script)| {
        let mut client = Process::start(emulator.client(program, script).stdin(Stdio::piped()));
        expect(&mut client, "restart");
        client
    });
    drop(emulator); // kills it
    let _emulator = Emulator::start(port, &["--data", &data]);
    for mut client in clients {
        writeln!(client.stdin().expect("the client reads"), "go on").expect("the client reads");
        expect(&mut client, "done");
    }
}

/// The faults that `clients/faults.py` expects.
const FAULTS: &str = r#"
[[fault]]
call = "Commit"
nth = [1, 2]
action = "abort"

[[fault]]
call = "Commit"
nth = 4
action = "lose-answer"

[[fault]]
call = "ExecuteStreamingSql"
nth = 1
action = "break-stream"
"#;

#[test]
fn clients_recover_from_faults() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let file = |name: &str, text: &str| {
        let path = folder.path().join(name);
        std::fs::write(&path, text).expect("a temporary file");
        path.display().to_string()
    };
    let schema = file("schema.sql", "CREATE TABLE t (a INT64, b STRING(MAX)) PRIMARY KEY (a)");
    let faults = file("faults.toml", FAULTS);
    let name = "projects/p/instances/i/databases/shop";
    let options = ["--create", name, "--schema", &schema, "--faults", &faults];
    let emulator = Emulator::start(free_port(), &options);
    assert_eq!(run(emulator.client("python3", "faults.py").arg(name)).ok(), "done\n");
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(faults_are_visible_without_retries(emulator.port, name));

    let wrong = file("wrong.toml", "[[fault]]\ncall = 'Comit'\n");
    let refused = run(meridian().args(["emulator", "--faults", &wrong]));
    assert_eq!(refused.code, Some(2), "{}", refused.stderr);
    let words = "wrong.toml:2: unknown call `Comit`; the calls are any, ";
    assert!(refused.stderr.contains(words), "{}", refused.stderr);
}

/// Wraps a message in a request whose metadata asks the server to inject a fault.
fn with_fault<T>(fault: &'static str, message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.metadata_mut().insert("x-meridian-fault", fault.parse().expect("ASCII"));
    request
}

/// Begins a transaction, and returns the request that inserts a row into `t` and commits.
async fn insertion(client: &mut SpannerClient<Channel>, session: &str, key: u32) -> CommitRequest {
    let mode = Some(Mode::ReadWrite(ReadWrite::default()));
    let options = Some(TransactionOptions { mode, ..TransactionOptions::default() });
    let session = session.to_owned();
    let begin = BeginTransactionRequest { session, options, ..BeginTransactionRequest::default() };
    let begun = client.begin_transaction(begin.clone()).await.expect("it begins").into_inner();
    let key = prost_types::Value::from(key.to_string());
    let rows = Rows {
        table: "t".into(),
        columns: vec!["a".into()],
        values: vec![prost_types::ListValue { values: vec![key] }],
    };
    CommitRequest {
        session: begin.session,
        transaction: Some(commit_request::Transaction::TransactionId(begun.id)),
        mutations: vec![Mutation { operation: Some(Operation::Insert(rows)) }],
        ..CommitRequest::default()
    }
}

/// Requests each fault once, without the official clients' retries. Reads rows that
/// `clients/faults.py` inserted earlier.
async fn faults_are_visible_without_retries(port: u16, database: &str) {
    let address = Endpoint::new(format!("http://127.0.0.1:{port}")).expect("valid");
    let mut client = SpannerClient::new(address.connect().await.expect("it listens"));
    let create = CreateSessionRequest { database: database.into(), session: None };
    let session = client.create_session(create).await.expect("a session").into_inner().name;

    let request = insertion(&mut client, &session, 2_000).await;
    let aborted = client.commit(with_fault("abort", request)).await.expect_err("a fault");
    assert_eq!(aborted.code(), Code::Aborted);
    assert!(aborted.metadata().get_bin("google.rpc.retryinfo-bin").is_some(), "{aborted:?}");

    // The aborted transaction has written nothing, so the key is free.
    let request = insertion(&mut client, &session, 2_000).await;
    let lost = client.commit(with_fault("lose-answer", request.clone())).await;
    assert_eq!(lost.expect_err("a fault").code(), Code::Unavailable);
    let first = client.commit(request.clone()).await.expect("committed").into_inner();
    let second = client.commit(request).await.expect("committed").into_inner();
    assert!(first.commit_timestamp.is_some());
    assert_eq!(first.commit_timestamp, second.commit_timestamp);

    let sql = "SELECT a, b FROM t WHERE a < 100 ORDER BY a".to_owned();
    let request = ExecuteSqlRequest { session, sql, ..ExecuteSqlRequest::default() };
    let broken = client.execute_streaming_sql(with_fault("break-stream", request.clone())).await;
    let mut broken = broken.expect("a stream").into_inner();
    let first = broken.message().await.expect("no fault yet").expect("a message");
    assert_eq!(broken.message().await.expect_err("a fault").code(), Code::Unavailable);
    let resumed = ExecuteSqlRequest { resume_token: first.resume_token, ..request };
    let resumed = client.execute_streaming_sql(resumed).await;
    let (mut rest, mut values) = (resumed.expect("a stream").into_inner(), first.values);
    let received = values.len();
    while let Some(message) = rest.message().await.expect("no fault") {
        values.extend(message.values);
    }
    assert!(received < values.len(), "the first message has all {received} values");
    let keys: Vec<prost_types::Value> = values.into_iter().step_by(2).collect();
    let expected = (0..100).map(|key: u32| prost_types::Value::from(key.to_string()));
    assert_eq!(keys, expected.collect::<Vec<_>>());
}

#[test]
fn a_session_with_a_role_has_only_its_privileges() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let schema = folder.path().join("schema.sql");
    let statements = "CREATE TABLE t (a INT64, b INT64) PRIMARY KEY (a); CREATE ROLE reader;
                      GRANT SELECT(a) ON TABLE t TO ROLE reader;";
    std::fs::write(&schema, statements).expect("a temporary file");
    let name = "projects/p/instances/i/databases/shop";
    let schema = schema.display().to_string();
    let emulator = Emulator::start(free_port(), &["--create", name, "--schema", &schema]);
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(a_role_limits_its_session(emulator.port, name));
}

async fn a_role_limits_its_session(port: u16, database: &str) {
    let address = Endpoint::new(format!("http://127.0.0.1:{port}")).expect("valid");
    let mut client = SpannerClient::new(address.connect().await.expect("it listens"));
    let create = |role: &str| {
        let session =
            Session { creator_role: role.into(), multiplexed: true, ..Session::default() };
        CreateSessionRequest { database: database.into(), session: Some(session) }
    };
    let unknown = client.create_session(create("nobody")).await.expect_err("no such role");
    assert_eq!(
        (unknown.code(), unknown.message()),
        (Code::PermissionDenied, "Role not found: nobody",)
    );
    let session = client.create_session(create("reader")).await.expect("a session").into_inner();
    let query = |sql: &str| {
        let (session, sql) = (session.name.clone(), sql.to_owned());
        ExecuteSqlRequest { session, sql, ..ExecuteSqlRequest::default() }
    };
    let read = |column: &str| ReadRequest {
        session: session.name.clone(),
        table: "t".into(),
        columns: vec![column.into()],
        key_set: Some(KeySet { all: true, ..KeySet::default() }),
        ..ReadRequest::default()
    };
    client.execute_sql(query("SELECT a FROM t")).await.expect("it is granted");
    client.read(read("a")).await.expect("it is granted");
    let insertion = insertion(&mut client, &session.name, 1).await;
    let refused = [
        (client.execute_sql(query("SELECT * FROM t")).await.map(drop), "SELECT on column b"),
        (client.read(read("b")).await.map(drop), "SELECT on column b"),
        (client.commit(insertion).await.map(drop), "INSERT"),
    ];
    for (result, needed) in refused {
        let status = result.expect_err("it is not granted");
        let text = "Role reader does not have required privileges on table t: it needs";
        assert_eq!(status.code(), Code::PermissionDenied, "{status:?}");
        assert_eq!(status.message(), format!("{text} {needed}"));
    }
}

#[test]
fn a_database_is_there_from_the_start_and_speaks_json() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let schema = folder.path().join("schema.sql");
    let statements = "CREATE TABLE t (a INT64) PRIMARY KEY (a); CREATE INDEX i ON t (a DESC);";
    std::fs::write(&schema, statements).expect("a temporary file");
    let name = "projects/p/instances/i/databases/shop";
    let schema = schema.display().to_string();
    let second = free_port().to_string();
    let options = ["--create", name, "--schema", &schema, "--rest-port", &second];
    let emulator = Emulator::start(free_port(), &options);
    let second = format!("127.0.0.1:{second}");
    let answers = run(emulator.client("python3", "rest.py").args([name, &second])).ok();
    assert_eq!(answers, "done\n");
}

#[test]
fn the_page_about_compatibility_is_right() {
    let name = "projects/p/instances/i/databases/shop";
    let emulator = Emulator::start(free_port(), &["--create", name]);
    let compare =
        |page: &Path| run(emulator.client("python3", "compatibility.py").arg(page).arg(name));
    let folder = tempfile::tempdir().expect("a temporary folder");
    let wrong = folder.path().join("wrong.md");
    let rows = "## Statements\n| `SELECT 1` | `UNIMPLEMENTED` | |\n| `SELECT x` | yes | |\n";
    std::fs::write(&wrong, rows).expect("a temporary file");
    let differences = compare(&wrong).stdout;
    for difference in [
        "SELECT 1: the page has UNIMPLEMENTED, the server answers OK",
        "SELECT x: the page has yes, the server answers INVALID_ARGUMENT",
    ] {
        assert!(differences.contains(difference), "{differences}");
    }
    assert_eq!(compare(&repository().join("docs/reference/compatibility.md")).ok(), "done\n");
}

#[test]
fn mutations_hints_and_errors_get_the_answers_of_the_other_emulator() {
    let emulator = Emulator::start(free_port(), &[]);
    let compare = |file: &Path| run(emulator.client("python3", "answers.py").arg(file)).ok();
    let folder = tempfile::tempdir().expect("a temporary folder");
    let wrong = folder.path().join("wrong.txt");
    std::fs::write(&wrong, "## A wrong answer\nNOT_FOUND | SELECT TRUE\n").expect("a file");
    assert_eq!(compare(&wrong), "line 2: SELECT TRUE: expected NOT_FOUND, found [[true]]\ndone\n");
    assert_eq!(compare(&repository().join("tests/clients/answers.txt")), "done\n");
}

#[test]
fn repeated_reordered_and_interrupted_requests_lose_no_write() {
    let emulator = Emulator::start(free_port(), &[]);
    assert_eq!(run(&mut emulator.client("python3", "transactions.py")).ok(), "done\n");
}

#[test]
fn a_server_with_tls_accepts_only_clients_with_its_certificates() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let (own, other) = (folder.path().join("own"), folder.path().join("other"));
    let make = |authority: &Path, arguments: &[&str]| {
        let mut command = Command::new(repository().join("scripts/certificates.sh"));
        run(command.arg(authority).args(arguments)).ok();
    };
    for authority in [&own, &other] {
        make(authority, &["ca"]);
        make(authority, &["client", "app"]);
    }
    make(&own, &["node", "1", "127.0.0.1"]);
    let address = format!("127.0.0.1:{}", free_port());
    let mut command = meridian();
    command.args(["server", "--node", "1", "--init", "--replicas", "1", "--zone", "z1"]);
    command.args(["--listen", "127.0.0.1:0", "--http", "off", "--spanner-listen", &address]);
    for (flag, file) in [("--tls-ca", "ca.crt"), ("--tls-cert", "n1.crt"), ("--tls-key", "n1.key")]
    {
        command.arg(flag).arg(own.join(file));
    }
    let mut server = Process::start(command.arg("--data").arg(folder.path().join("n1")));
    assert!(server.line().is_some_and(|line| line.starts_with("ready: n1")));
    let mut script = client(&address, "python3", "tls.py");
    // Unset this variable, because it makes the client skip TLS.
    script.env_remove("SPANNER_EMULATOR_HOST");
    assert_eq!(run(script.arg(&address).arg(&own).arg(&other)).ok(), "done\n");
}

#[test]
fn transfers_are_exact_while_servers_are_killed() {
    let address = format!("127.0.0.1:{}", free_port());
    let options = ["--spanner-listen", &address];
    let mut servers = Servers::founded(&options);
    let mut command = client(&address, "python3", "transfers.py");
    let mut client = Process::start(command.arg("2").stdin(Stdio::piped()));
    let mut stdin = client.stdin().expect("it is piped");
    // The clients connect to n1. Restart n2, which may be the leader of some groups, and then n1
    // itself.
    let restarts: [(u32, &[&str]); 2] = [(2, &[]), (1, &options)];
    for (node, options) in restarts {
        expect(&mut client, "restart");
        servers.restart(node, options);
        writeln!(stdin, "go on").expect("the client reads");
    }
    expect(&mut client, "done");
}

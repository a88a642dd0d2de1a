//! An emulator with two databases, and clients that never retry a request.

use crate::support::ports::free_port;
use crate::support::{Process, meridian};
use googleapis_tonic_google_spanner_v1::google::spanner::v1::spanner_client::SpannerClient;
use googleapis_tonic_google_spanner_v1::google::spanner::v1::{
    CreateSessionRequest, ExecuteSqlRequest, Session,
};
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

pub const SHOP: &str = "projects/p/instances/i/databases/shop";
pub const BANK: &str = "projects/p/instances/i/databases/bank";
/// The schema of both databases.
pub const SCHEMA: &str = "CREATE TABLE t (a INT64) PRIMARY KEY (a)";
/// How long a test waits for the server.
pub const PATIENCE: Duration = Duration::from_secs(60);

pub type Client = SpannerClient<Channel>;

/// A running emulator with the databases [`SHOP`] and [`BANK`].
pub struct TwoDatabases {
    pub process: Process,
    _folder: tempfile::TempDir,
    pub port: u16,
    pub rest_port: u16,
}

impl TwoDatabases {
    pub fn start() -> TwoDatabases {
        TwoDatabases::start_with(meridian())
    }

    /// Starts the emulator with `command`, which must run the `meridian` binary.
    pub fn start_with(mut command: Command) -> TwoDatabases {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let schema = folder.path().join("schema.sql");
        std::fs::write(&schema, SCHEMA).expect("a temporary file");
        let (port, rest_port) = (free_port(), free_port());
        command.args(["emulator", "--host-port", &format!("127.0.0.1:{port}")]);
        command.args(["--rest-port", &rest_port.to_string()]);
        command.args(["--create", SHOP, "--create", BANK, "--schema"]).arg(schema);
        command.arg("--data").arg(folder.path().join("data"));
        let mut process = Process::start(&mut command);
        assert_eq!(process.line().as_deref(), Some("Cloud Spanner emulator running."));
        TwoDatabases { process, _folder: folder, port, rest_port }
    }
}

/// Opens a new gRPC connection.
pub async fn connect(port: u16) -> Client {
    let address = Endpoint::new(format!("http://127.0.0.1:{port}")).expect("valid");
    SpannerClient::new(address.connect().await.expect("it listens"))
}

/// Creates a multiplexed session, and returns its name.
pub async fn session(client: &mut Client, database: &str) -> String {
    let session = Some(Session { multiplexed: true, ..Session::default() });
    let create = CreateSessionRequest { database: database.into(), session };
    client.create_session(create).await.expect("a session").into_inner().name
}

pub fn query(session: &str, sql: &str) -> ExecuteSqlRequest {
    ExecuteSqlRequest { session: session.into(), sql: sql.into(), ..ExecuteSqlRequest::default() }
}

/// The number of rows in table `t`.
pub async fn rows(client: &mut Client, session: &str) -> usize {
    let result = client.execute_sql(query(session, "SELECT a FROM t")).await;
    result.expect("a result").into_inner().rows.len()
}

/// Asserts that a call failed with the given code and message text.
#[track_caller]
pub fn assert_refused<T>(result: Result<T, Status>, code: Code, text: &str) {
    let status = result.map(drop).expect_err("it is refused");
    assert_eq!((status.code(), status.message()), (code, text));
}

/// Opens a TCP connection with a read timeout.
pub fn open(port: u16) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(PATIENCE))?;
    Ok(stream)
}

/// Sends an HTTP/1.1 request over a new connection. Returns the response's status and JSON body.
/// The body of a stream is an array of its messages.
pub fn rest(
    port: u16,
    method: &str,
    path: &str,
    body: &[u8],
) -> io::Result<(u16, serde_json::Value)> {
    let mut stream = open(port)?;
    let head = format!(
        "{method} /v1/{path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\
         Content-Length: {}\r\n\r\n",
        body.len()
    );
    stream.write_all(head.as_bytes())?;
    stream.write_all(body)?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    let (head, body) = answer.split_once("\r\n\r\n").ok_or(io::ErrorKind::UnexpectedEof)?;
    let status: u16 = head.split(' ').nth(1).and_then(|code| code.parse().ok()).expect("a status");
    // A stream has a chunk for each of its messages: a line with the length, and one with the text.
    let body = if head.contains("transfer-encoding: chunked") {
        let chunks = body.split("\r\n").skip(1).step_by(2).filter(|chunk| !chunk.is_empty());
        format!("[{}]", Vec::from_iter(chunks).join(","))
    } else {
        body.to_owned()
    };
    Ok((status, serde_json::from_str(&body).unwrap_or_else(|_| panic!("not JSON: {answer}"))))
}

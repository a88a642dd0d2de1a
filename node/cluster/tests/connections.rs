//! A server with thousands of idle clients. This test has its own process, because it changes the
//! open file limit.

use cluster::{Config, Init, Server};
use proto::control::{ControlReply, ControlRequest};
use rpc::security::Security;
use rpc::{Connections, Faults, Target};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const TIMEOUT: Duration = Duration::from_secs(60);
/// The usual open file limit.
const USUAL_FILES: u64 = 1_024;
/// The first bytes of an HTTP/2 connection: the preface, and empty settings.
const HELLO: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

async fn metric(server: &Server, name: &str) -> u64 {
    let pages = server.http_address().expect("it has pages");
    let mut stream = TcpStream::connect(pages).await.expect("somebody listens");
    let request = b"GET /metrics HTTP/1.1\r\nHost: n1\r\nConnection: close\r\n\r\n";
    stream.write_all(request).await.expect("sent");
    let mut page = String::new();
    stream.read_to_string(&mut page).await.expect("a page");
    let value = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.and_then(|value| value.parse().ok()).unwrap_or_else(|| panic!("no {name} in {page}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn thousands_of_idle_clients_do_not_block_others() {
    let usual = Rlimit { current: Some(USUAL_FILES), ..getrlimit(Resource::Nofile) };
    setrlimit(Resource::Nofile, usual).expect("less is always permitted");
    let folder = tempfile::tempdir().expect("a folder");
    let config = Config {
        node: 1,
        listen: "127.0.0.1:0".into(),
        data: folder.path().join("n1"),
        zone: "a".into(),
        clock: "local".parse().expect("a clock"),
        http: Some("127.0.0.1:0".into()),
        init: Some(Init { groups: 1, ..Init::default() }),
        ..Config::default()
    };
    let server = Server::start(config).await.expect("it starts");
    let max = metric(&server, "meridian_connections_max").await;
    // Both ends of each connection are in this process, so each connection needs two file
    // descriptors.
    let idle = 10_000.min(max / 2 - 100);
    assert!(idle > USUAL_FILES, "this system permits too few open files: {max}");
    let mut clients = Vec::new();
    for _ in 0..idle {
        let mut client = TcpStream::connect(server.address()).await.expect("it accepts");
        client.write_all(HELLO).await.expect("sent");
        client.read_exact(&mut [0; 9]).await.expect("the server's settings");
        clients.push(client);
    }
    // Expect fewer than `idle` connections: on a slow machine the server may already have
    // disconnected the first clients, because they do not answer pings.
    assert!(metric(&server, "meridian_connections").await > USUAL_FILES);
    let connections = Connections::new(Security::Plaintext, Arc::new(Faults::new(1)), 1);
    let target = Target::address(server.address().to_string());
    let answer = connections.control(&target, &ControlRequest::Map, TIMEOUT).await;
    assert!(matches!(answer, Ok(ControlReply::Map(_))), "{answer:?}");
    assert!(server.ready().live);
    drop(clients);
    server.stop().await;
}

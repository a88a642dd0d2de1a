//! Servers with all their listeners, and a user for each kind of right.

use crate::certificates::{Authority, Valid};
use crate::listeners::{Answer, Caller, native_sql};
use crate::ports::free_port;
use access::Verifier;
use client::{Cluster, ConnectOptions};
use cluster::config::{Config, Init};
use futures::FutureExt;
use node::{Options, Stop};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

pub const PASSWORD: &str = "correct horse battery";
pub const PATIENCE: Duration = Duration::from_secs(60);
/// All callers. `stranger` has a certificate, a token and a password, but is no user.
pub const CALLERS: [&str; 8] =
    ["admin", "monitor", "owner", "reader", "clerk", "neighbour", "nobody", "stranger"];

const SHOP: &str = "
    CREATE DATABASE shop; CREATE DATABASE other; USE shop;
    CREATE TABLE items (id STRING(MAX)) PRIMARY KEY (id);
    CREATE TABLE wages (id STRING(MAX)) PRIMARY KEY (id);
    CREATE ROLE clerk; GRANT SELECT ON TABLE items TO ROLE clerk;
    CREATE ROLE boss; GRANT SELECT ON TABLE wages TO ROLE boss;
    CREATE USER monitor MONITOR; CREATE USER owner; CREATE USER reader; CREATE USER clerk;
    CREATE USER neighbour; CREATE USER nobody;
    GRANT OWNER ON DATABASE shop TO USER owner; GRANT READER ON DATABASE shop TO USER reader;
    GRANT ROLE clerk TO USER clerk; GRANT OWNER ON DATABASE other TO USER neighbour";

#[derive(Clone, Copy)]
pub struct Ports {
    pub native: u16,
    pub api: u16,
    pub console: u16,
    pub postgres: u16,
}

struct Running {
    stop: oneshot::Sender<()>,
    ended: JoinHandle<()>,
    lines: mpsc::UnboundedReceiver<String>,
}

pub struct Universe {
    pub authority: Authority,
    /// The ports of n1 and n2.
    ports: [Ports; 2],
    running: BTreeMap<u32, Running>,
    tokens: BTreeMap<&'static str, String>,
    folder: tempfile::TempDir,
}

impl Universe {
    /// Starts n1, whose only user is `admin`.
    pub async fn founded() -> Universe {
        let ports = || Ports {
            native: free_port(),
            api: free_port(),
            console: free_port(),
            postgres: free_port(),
        };
        let mut universe = Universe {
            authority: Authority::new("test"),
            ports: [ports(), ports()],
            running: BTreeMap::new(),
            tokens: BTreeMap::new(),
            folder: tempfile::tempdir().expect("a folder"),
        };
        for name in CALLERS {
            universe.authority.sign(name, &[format!("{name}.client.meridian")], Valid::Now);
        }
        universe.start(1);
        universe.ready(1).await;
        universe
    }

    /// Starts n1 with the database `shop` and all users.
    pub async fn with_shop() -> Universe {
        let mut universe = Universe::founded().await;
        universe.administer(SHOP).await;
        let verifier = Verifier::new(PASSWORD).expect("a good password");
        let verifier = serde_json::to_string(&verifier).expect("text");
        for name in CALLERS.into_iter().filter(|name| *name != "stranger") {
            let script =
                format!("ALTER USER {name} PASSWORD {verifier}; CREATE TOKEN t FOR USER {name}");
            let token = universe.administer(&script).await.remove(0);
            universe.tokens.insert(name, token);
        }
        universe
    }

    pub fn start(&mut self, node: u32) {
        let Ports { native, api, console, postgres } = self.ports(node);
        let config = Config {
            node,
            listen: format!("127.0.0.1:{native}"),
            data: self.folder.path().join(format!("n{node}")),
            join: vec![format!("127.0.0.1:{}", self.ports(1).native)],
            zone: format!("z{node}"),
            clock: "local".parse().expect("a clock"),
            security: self.authority.node(node),
            init: (node == 1).then(|| Init { groups: 1, ..Init::default() }),
            ..Config::default()
        };
        let options = Options {
            config,
            pg_isolation: None,
            pg_listen: Some(format!("127.0.0.1:{postgres}")),
            spanner_listen: Some(format!("127.0.0.1:{api}")),
            origins: Vec::new(),
            query_memory: 256 << 20,
            query_disk: 0,
            log_slow: None,
            console: Some(format!("127.0.0.1:{console}")),
            console_hosts: vec!["console.example".into()],
            admin_password: (node == 1).then(|| Verifier::new(PASSWORD).expect("a good password")),
            dropped_lines: Arc::new(|| 0),
        };
        let ((stop, stopped), (line, lines)) = (oneshot::channel(), mpsc::unbounded_channel());
        let stopped = stopped.map(|_| Stop { reason: "the test", drain: None });
        let run =
            node::run(options, stopped.boxed(), Box::new(move |text| drop(line.send(text.into()))));
        let ended = tokio::spawn(run.map(|ended| ended.expect("the server runs")));
        self.running.insert(node, Running { stop, ended, lines });
    }

    pub async fn ready(&mut self, node: u32) {
        let lines = &mut self.running.get_mut(&node).expect("it runs").lines;
        tokio::time::timeout(PATIENCE, lines.recv()).await.expect("it gets ready").expect("a line");
    }

    pub async fn stop(&mut self, node: u32) {
        let Running { stop, ended, .. } = self.running.remove(&node).expect("it runs");
        drop(stop);
        ended.await.expect("it stops");
    }

    /// Stops all servers, because RocksDB aborts a process that exits while it is open.
    pub async fn close(mut self) {
        while let Some(node) = self.running.keys().next().copied() {
            self.stop(node).await;
        }
    }

    pub fn ports(&self, node: u32) -> Ports {
        self.ports[node as usize - 1]
    }

    /// A caller at the listeners of n1.
    pub fn caller(&self, name: &'static str) -> Caller<'_> {
        let token = self.tokens.get(name).cloned().unwrap_or_else(|| "5".repeat(64));
        Caller { authority: &self.authority, ports: self.ports(1), name, token }
    }

    /// Connects to the native listener with a caller's certificate.
    pub async fn connect(&self, name: &str) -> Result<Cluster, client::ConnectError> {
        let options = ConnectOptions { security: self.authority.security(name), clock: None };
        Cluster::connect(&[format!("127.0.0.1:{}", self.ports(1).native)], options).await
    }

    /// Runs a script as `admin`, and returns the first column of its last result.
    pub async fn administer(&self, script: &str) -> Vec<String> {
        let cluster = self.connect("admin").await.expect("an administrator connects");
        native_sql(&cluster, script).await.unwrap_or_else(|error| panic!("{script}: {error}"))
    }

    /// The lines of n1's access log since the last call.
    pub fn access_log(&self) -> Vec<Value> {
        let file = self.folder.path().join("n1/access.log");
        let text = std::fs::read_to_string(&file);
        std::fs::remove_file(file).expect("there is a log");
        let line = |line: &str| serde_json::from_str(line).expect("each line is JSON");
        text.expect("it can be read").lines().map(line).collect()
    }
}

/// Repeats a request until it is refused.
pub async fn until_refused(request: impl AsyncFn() -> Answer) {
    let begun = Instant::now();
    while request().await != Answer::Refused {
        assert!(begun.elapsed() < PATIENCE, "the request is still allowed");
        sleep(Duration::from_millis(50)).await;
    }
}

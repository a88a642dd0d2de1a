//! Runs a server from startup to shutdown.

use crate::spanner_api::{Api, Port};
use crate::{Error, Threads, spanner_gateway};
use cluster::Server;
use cluster::config::Config;
use gateway::Origin;
use sql::{Databases, SqlError};
use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

/// The `tracing` target of the events about the start and the end of a node.
pub const LOG: &str = "server";
/// How often the process checks whether the server can serve requests.
const POLL_EVERY: Duration = Duration::from_millis(20);
/// How often to log why the server is not ready yet.
const LOG_EVERY: Duration = Duration::from_secs(5);
/// The longest time that open transactions get to end after a signal.
const GRACE_MAX: Duration = Duration::from_secs(5);

/// The parts of a node.
pub struct Options {
    /// The node's place in the cluster. The Cloud Spanner API uses the same security.
    pub config: Config,
    /// The address of the Cloud Spanner API, if the node serves it.
    pub spanner_listen: Option<String>,
    /// The origins of the web pages that may use the Cloud Spanner API.
    pub origins: Vec<Origin>,
    /// The memory limit of all statements together, in bytes.
    pub query_memory: usize,
}

/// A request to stop a node.
pub struct Stop {
    /// The reason, for the log.
    pub reason: &'static str,
    /// The time for ending open transactions and handing over leaderships. With `None`, the node
    /// stops at once.
    pub drain: Option<Duration>,
}

/// Runs a node until `stop` completes. When the node is ready, `on_ready` receives a line that
/// names its addresses.
///
/// # Errors
/// The server cannot start, cannot serve the Cloud Spanner API, or has been removed from the
/// universe.
pub async fn run(
    options: Options,
    stop: impl Future<Output = Stop>,
    on_ready: impl FnOnce(&str),
) -> Result<(), Error> {
    let Options { config, spanner_listen, origins, query_memory } = options;
    let mut stop = pin!(stop);
    let node = config.node;
    let port = spanner_listen.map(|address| Port {
        address,
        security: config.security.clone(),
        insecure: config.insecure,
    });
    let server = tokio::select! {
        started = start_server(config) => started?,
        Stop { reason, .. } = &mut stop => {
            info!(target: LOG, "{reason}: stopped before the start was complete");
            return Ok(());
        }
    };
    let statements = Threads::for_statements()?;
    let databases = databases(&server);
    databases.query_memory().set_limit(query_memory);
    let gateway = spanner_gateway(databases.clone(), origins, &statements);
    let mut api = None;
    let serving = async {
        wait_until(&server, Server::can_serve).await;
        statements.handle().spawn(async move { databases.work().await });
        if let Some(port) = port {
            let open = api.insert(Api::open(port, gateway, server.connection_limit()).await?);
            info!(target: LOG, "serving the API of Cloud Spanner on {}", open.address);
        }
        server.set_unready(None);
        wait_until(&server, |server| server.ready().ready).await;
        on_ready(&report_ready(node, &server));
        match &mut api {
            Some(api) => Err(api.failed().await),
            None => pending::<Result<Stop, Error>>().await,
        }
    };
    let ended = tokio::select! {
        failed = serving => failed,
        stop = stop => Ok(stop),
        reason = server.expelled() => Err(Error::Removed(reason.to_string())),
    };
    let Stop { reason, drain } = match ended {
        Ok(stop) => stop,
        Err(error) => {
            // RocksDB aborts a process that exits while its threads still use it.
            server.stop().await;
            return Err(error);
        }
    };
    info!(target: LOG, "{reason}: stopping");
    if let Some(drain) = drain {
        let left = stop_api(&server, api, drain).await;
        drop(statements);
        hand_over(&server, left).await;
    }
    server.stop().await;
    info!(target: LOG, "stopped");
    Ok(())
}

/// Starts the node's groups and links, and warns about settings that give clients too much power.
async fn start_server(config: Config) -> Result<Server, Error> {
    if config.insecure {
        let listen = &config.listen;
        warn!(target: LOG, "--insecure: every host that reaches {listen} can change all data");
    }
    let allow_faults = config.allow_faults;
    let started = Server::start_unready(config, "the node has not opened all its ports").await;
    let server = started.map_err(Error::Start)?;
    info!(target: LOG, "listening on {}", server.address());
    if allow_faults {
        warn!(target: LOG, "--allow-faults: clients can inject network and clock faults");
    }
    Ok(server)
}

/// Logs the `ready` line, and returns it.
fn report_ready(node: u32, server: &Server) -> String {
    let http = server.http_address().map_or("off".to_owned(), |address| address.to_string());
    let line = format!("ready: n{node} at {}, http {http}", server.address());
    info!(target: LOG, "{line}");
    line
}

/// Ends the calls and transactions of the Cloud Spanner API. This comes before the hand-over,
/// because a group's locks are lost with its leader. Returns the part of `limit` that is left.
async fn stop_api(server: &Server, api: Option<Api>, limit: Duration) -> Duration {
    let Some(api) = api else { return limit };
    let begun = Instant::now();
    let share = limit / 3;
    server.set_unready(Some("the node is closing its ports"));
    api.stop(share.min(GRACE_MAX)).await;
    limit.saturating_sub(begun.elapsed()).max(share)
}

/// Opens the universe's databases. The server needs them for the Cloud Spanner API and for
/// background work, such as completing schema changes started by clients that have since exited.
fn databases(server: &Server) -> Arc<Databases> {
    let levels = server.levels();
    let raise: sql::Raise = Arc::new(move |level| {
        let levels = levels.clone();
        Box::pin(async move { levels.raise(level).await.map_err(SqlError::from) })
    });
    Databases::new(server.client(), sql::Options::shared(), Some(raise))
}

/// Waits for a condition, and meanwhile logs why the server is not ready.
async fn wait_until(server: &Server, condition: impl Fn(&Server) -> bool) {
    let mut logged_at = Instant::now();
    while !condition(server) {
        if logged_at.elapsed() >= LOG_EVERY {
            logged_at = Instant::now();
            info!(target: LOG, "not ready yet: {}", server.ready().reasons.join("; "));
        }
        sleep(POLL_EVERY).await;
    }
}

/// Hands leaderships over to other nodes, within the time limit.
async fn hand_over(server: &Server, limit: Duration) {
    if limit.is_zero() {
        return;
    }
    let drained =
        server.drain(limit, |left| info!(target: LOG, "handing over leaderships: {left} left"));
    if !drained.await {
        let limit_s = limit.as_secs();
        warn!(target: LOG, "some groups have no new leader after {limit_s} s, and will elect one");
    }
}

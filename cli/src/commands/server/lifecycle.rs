//! Runs a server from startup to shutdown.

use super::api::{Api, Port};
use super::settings::Settings;
use crate::threads::Threads;
use cluster::{Server, StartError};
use gateway::Gateway;
use meridian_command::exit::Exit;
use meridian_command::interrupt;
use rpc::security::SecurityError;
use spanserver::storage::StorageError;
use sql::{Databases, Options, SqlError};
use std::future::pending;
use std::io::{self, Read, Write};
use std::process;
use std::sync::Arc;
use std::time::Duration;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

/// The `tracing` target of the log events in this module.
const LOG: &str = "server";
/// How often the process checks whether the server can serve requests.
const POLL_EVERY: Duration = Duration::from_millis(20);
/// How often to log why the server is not ready yet.
const LOG_EVERY: Duration = Duration::from_secs(5);
/// The longest time that open transactions get to end after a signal.
const GRACE_MAX: Duration = Duration::from_secs(5);

/// Runs a server until a signal stops it.
///
/// With `until_stdin_closes`, the server also exits immediately when its standard input is closed,
/// which happens when its parent process exits.
///
/// # Errors
/// The server cannot start, cannot serve the Cloud Spanner API, or has been removed from the
/// universe.
pub async fn run_until_stopped(settings: Settings, until_stdin_closes: bool) -> Result<(), Exit> {
    interrupt::install_handler();
    let mut ends = StopEvents::listen(until_stdin_closes)?;
    let (node, drain) = (settings.node, settings.drain);
    let spanner_listen = settings.spanner_listen.clone();
    let origins = settings.allow_origin.clone();
    let config = settings.config()?;
    let (security, insecure) = (config.security.clone(), config.insecure);
    let port = spanner_listen.map(|address| Port { address, security, insecure });
    if config.insecure {
        let listen = &config.listen;
        warn!(target: LOG, "--insecure: every host that reaches {listen} can change all data");
    }
    let faults = config.allow_faults;
    let server = tokio::select! {
        started = Server::start_unready(config, "the node has not opened all its ports") => started.map_err(refused)?,
        end = ends.next() => {
            info!(target: LOG, "{end}: stopped before the start was complete");
            return Ok(());
        }
    };
    info!(target: LOG, "listening on {}", server.address());
    if faults {
        warn!(target: LOG, "--allow-faults: clients can inject network and clock faults");
    }
    let statements = Threads::for_statements()?;
    let databases = databases(&server);
    let gateway = Gateway::new(databases.clone()).with_origins(origins);
    let gateway = gateway.with_statements_on(statements.handle().clone());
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
        print_ready(node, &server);
        match &mut api {
            Some(api) => Err(api.failed().await),
            None => pending::<Result<StopReason, Exit>>().await,
        }
    };
    let end = tokio::select! {
        end = serving => end?,
        end = ends.next() => end,
        reason = server.expelled() => {
            server.stop().await;
            return Err(Exit::failed(format!("this node was removed from the universe: {reason}")));
        }
    };
    info!(target: LOG, "{end}: stopping");
    if end != StopReason::Orphaned {
        tokio::spawn(end_at_once(ends));
        let left = stop_api(&server, api, drain).await;
        drop(statements);
        hand_over(&server, left).await;
    }
    server.stop().await;
    info!(target: LOG, "stopped");
    Ok(())
}

/// Ends the calls and transactions of the Cloud Spanner API. This comes before the hand-over,
/// because a group's locks are lost with its leader. Returns the part of `limit` that is left.
async fn stop_api(server: &Server, api: Option<Api>, limit: Duration) -> Duration {
    let Some(api) = api else { return limit };
    let (begun, share) = (Instant::now(), limit / 3);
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
    Databases::new(server.client(), Options::shared(), Some(raise))
}

fn refused(error: StartError) -> Exit {
    let hint = error.hint().map_or(String::new(), |hint| format!("\nHint: {hint}"));
    let text = format!("{error}{hint}");
    match error {
        // The following errors would recur on every start. The exit code tells process supervisors
        // not to restart the server.
        StartError::Invalid(_)
        | StartError::Nowhere { .. }
        | StartError::OtherNode { .. }
        | StartError::Security(SecurityError::Exposed { .. }) => Exit::Usage(text),
        StartError::Storage(StorageError::Full(_)) => Exit::Disk(text),
        StartError::Io { source, .. } if source.kind() == io::ErrorKind::StorageFull => {
            Exit::Disk(text)
        }
        _ => Exit::Failed(text),
    }
}

/// Waits for a condition, and meanwhile logs why the server is not ready.
async fn wait_until(server: &Server, condition: impl Fn(&Server) -> bool) {
    let mut told = Instant::now();
    while !condition(server) {
        if told.elapsed() >= LOG_EVERY {
            told = Instant::now();
            info!(target: LOG, "not ready yet: {}", server.ready().reasons.join("; "));
        }
        sleep(POLL_EVERY).await;
    }
}

/// Prints the `ready` line to standard output.
fn print_ready(node: u32, server: &Server) {
    let http = server.http_address().map_or("off".to_owned(), |address| address.to_string());
    let line = format!("ready: n{node} at {}, http {http}", server.address());
    info!(target: LOG, "{line}");
    // Ignore errors, because standard output may be closed and the line is also in the log.
    let mut out = io::stdout();
    let _ = writeln!(out, "{line}").and_then(|()| out.flush());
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

/// Why a server stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StopReason {
    Interrupted,
    Terminated,
    Orphaned,
}

impl std::fmt::Display for StopReason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            StopReason::Interrupted => "Ctrl-C",
            StopReason::Terminated => "SIGTERM",
            StopReason::Orphaned => "standard input was closed",
        })
    }
}

/// The events that stop a server.
struct StopEvents {
    terminations: Signal,
    orphaned: Option<tokio::sync::oneshot::Receiver<()>>,
}

impl StopEvents {
    fn listen(until_stdin_closes: bool) -> Result<StopEvents, Exit> {
        let terminations = signal(SignalKind::terminate())
            .map_err(|error| Exit::failed(format!("cannot handle signals: {error}")))?;
        Ok(StopEvents { terminations, orphaned: until_stdin_closes.then(stdin_closed) })
    }

    async fn next(&mut self) -> StopReason {
        let orphaned = async {
            match &mut self.orphaned {
                Some(orphaned) => {
                    let _ = orphaned.await;
                }
                None => pending().await,
            }
        };
        tokio::select! {
            () = interrupt::ctrl_c() => StopReason::Interrupted,
            _ = self.terminations.recv() => StopReason::Terminated,
            () = orphaned => StopReason::Orphaned,
        }
    }
}

/// Completes when standard input is closed. The wait runs on a separate thread, because a read
/// cannot be cancelled.
fn stdin_closed() -> tokio::sync::oneshot::Receiver<()> {
    let (end, ended) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || {
        let mut ignored = [0; 64];
        while io::stdin().lock().read(&mut ignored).is_ok_and(|read| read > 0) {}
        let _ = end.send(());
    });
    ended
}

/// Exits the process on the next signal. Acknowledged commits are safe, because they are on disk at
/// a majority of replicas (P1).
async fn end_at_once(mut ends: StopEvents) {
    let end = ends.next().await;
    warn!(target: LOG, "{end} again: ending at once");
    process::exit(130);
}

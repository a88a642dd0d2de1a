//! Runs a server from startup to shutdown.

use crate::backups::Backups;
use crate::console::{Console, Recorder};
use crate::console_port::{Cluster, ConsolePort};
use crate::port::Port;
use crate::program::{DroppedLines, Parts, ServerParts};
use crate::spanner_api::Api;
use crate::{Error, Postgres, Threads, spanner_gateway};
use access::{Account, NewUser, Question, Rank, Request, Verifier};
use backup::Scheduler;
use backup::stores::catalog;
use cluster::Server;
use cluster::config::Config;
use cluster::{Handle, Program};
use futures::FutureExt;
use futures::future::{BoxFuture, OptionFuture, join, join_all, select_all};
use gateway::Origin;
use proto::NodeId;
use proto::universe::NodeState;
use serde_json::Value;
use sql::Databases;
use std::future::pending;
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
/// The pause between two attempts at work of the start that needs other servers.
pub(crate) const RETRY_EVERY: Duration = Duration::from_secs(1);
/// The long statements that compute at once, for each core (Y17).
const SLOTS_PER_CORE: usize = 2;

/// The parts of a node.
pub struct Options {
    /// The node's place in the cluster. The Cloud Spanner API uses the same security.
    pub config: Config,
    /// The address of the Cloud Spanner API, if the node serves it.
    pub spanner_listen: Option<String>,
    /// The address of the PostgreSQL port, if the node serves it.
    pub pg_listen: Option<String>,
    /// The default isolation level of that port.
    pub pg_isolation: Option<String>,
    /// The origins of the web pages that may use the Cloud Spanner API.
    pub origins: Vec<Origin>,
    /// The memory limit of all statements together, in bytes.
    pub query_memory: usize,
    /// The limit of their temporary files, in bytes.
    pub query_disk: usize,
    /// Statements that take so long are logged.
    pub log_slow: Option<std::time::Duration>,
    /// The address of the console, if the node serves it.
    pub console: Option<String>,
    /// The names in the console's URLs, beside those of loopback.
    pub console_hosts: Vec<String>,
    /// The password of the user `admin`, who is created if the universe has no users (U3).
    pub admin_password: Option<Verifier>,
    /// See [`DroppedLines`].
    pub dropped_lines: DroppedLines,
}

/// The ports whose clients have transactions in this process.
#[derive(Default)]
struct Ports {
    api: Option<Api>,
    postgres: Option<Postgres>,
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
/// names its addresses, and then one each for its PostgreSQL port and its console.
///
/// # Errors
/// The server cannot start, cannot serve the Cloud Spanner API, or has been removed from the
/// universe.
pub fn run(
    options: Options,
    stop: BoxFuture<'static, Stop>,
    on_ready: Box<dyn Fn(&str) + Send + Sync>,
) -> BoxFuture<'static, Result<(), Error>> {
    Box::pin(live(options, stop, on_ready))
}

async fn live(
    options: Options,
    mut stop: BoxFuture<'static, Stop>,
    on_ready: impl Fn(&str),
) -> Result<(), Error> {
    let config = Config {
        unready: Some("the node has not opened all its ports"),
        creates_users: options.admin_password.is_some(),
        ..options.config.clone()
    };
    let server = tokio::select! {
        started = start_server(config) => started?,
        Stop { reason, .. } = &mut stop => {
            info!(target: LOG, "{reason}: stopped before the start was complete");
            return Ok(());
        }
    };
    let statements = Threads::for_statements()?;
    let mut ports = Ports::default();
    let ended = tokio::select! {
        failed = serve(&server, options, &statements, &mut ports, on_ready) => failed.map(|()| Stop { reason: "a port has closed", drain: None }),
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
        let left = stop_ports(&server, ports, drain).await;
        drop(statements);
        hand_over(&server, left).await;
    }
    server.stop().await;
    info!(target: LOG, "stopped");
    Ok(())
}

/// Starts the parts above the node, and serves its ports until one fails. The caller keeps `ports`,
/// to end their transactions in order.
async fn serve(
    server: &Server,
    options: Options,
    statements: &Threads,
    Ports { api, postgres }: &mut Ports,
    on_ready: impl Fn(&str),
) -> Result<(), Error> {
    let Options { config, spanner_listen, origins, query_memory, admin_password, .. } = &options;
    let handle = server.handle();
    let guard = handle.guard().clone();
    let databases = databases(server)?;
    databases.query_memory().set_limit(*query_memory);
    databases.query_memory().set_disk_limit(options.query_disk);
    let (device, bytes) = handle.disk_reserve();
    databases.query_memory().keep_disk_reserve(sql::sorter::Reserve { device, bytes });
    options.log_slow.into_iter().for_each(|limit| databases.log_slow_statements(limit));
    let recorder = Recorder::new(vec![handle.node().clone()], databases.clone());
    statements.handle().spawn(recorder.clone().run());
    let parts = parts(server, &options, &recorder, statements).await;
    handle.attach(parts.clone());
    // The console opens first, because it must show a cluster that cannot serve.
    let mut serving = vec![pending().boxed()];
    let console = open_console(server, &options, recorder).await?.map(|(console, served)| {
        serving.push(statements.run(served));
        console
    });
    wait_until(server, Server::can_serve).await;
    if let Some(password) = admin_password {
        create_admin(&handle, password.clone()).await;
    }
    let mut lines =
        Vec::from_iter(console.iter().map(|console| format!("console: {}", console.link())));
    if let Some(address) = &options.pg_listen {
        if let Some(level) = &options.pg_isolation {
            databases.postgres_isolation.get_or_init(|| level.clone());
        }
        let (security, limit) =
            ((config.security.clone(), config.insecure), server.connection_limit());
        let open =
            Postgres::open(address, security, databases.clone(), guard.clone(), statements, limit)
                .await?;
        info!(target: LOG, "serving the protocol of PostgreSQL on {}", open.address);
        lines.insert(0, format!("postgres: {}", open.address));
        serving.push((&mut postgres.insert(open).serving).boxed());
    }
    let gateway =
        spanner_gateway(databases.clone(), origins.clone(), statements, guard, *query_memory);
    statements.handle().spawn(async move { databases.work().await });
    if let Some(address) = spanner_listen {
        let port = Port::bind("--spanner-listen", address).await?;
        config.security.check_listen(port.address, config.insecure).map_err(Error::ApiExposed)?;
        info!(target: LOG, "serving the API of Cloud Spanner on {}", port.address);
        let open = Api::open(port, config.security.clone(), gateway, server.connection_limit())?;
        parts.server.iter().for_each(|of| of.pulses.lock().push(("api", open.threads.pulse())));
        serving.push((&mut api.insert(open).serving).boxed());
    }
    handle.set_unready(None);
    wait_until(server, |server| server.ready().ready).await;
    for (message, hint) in parts.listener_warnings() {
        warn!(target: LOG, "{message}; {hint}");
    }
    on_ready(&report_ready(config.node, server));
    lines.iter().for_each(|line| on_ready(line));
    select_all(serving).await.0
}

/// Assembles what the program adds to the node, and starts the scheduled backups.
async fn parts(
    server: &Server,
    options: &Options,
    recorder: &Arc<Recorder>,
    statements: &Threads,
) -> Arc<Parts> {
    let (handle, node) = (server.handle(), NodeId(options.config.node));
    let universe = handle.map().founding.cluster.clone();
    let backups =
        Backups::new(Scheduler { client: server.client(), catalog: catalog(), universe, node });
    statements.handle().spawn(backups.clone().work());
    Arc::new(Parts {
        recorder: recorder.clone(),
        guard: handle.guard().clone(),
        query_memory: options.query_memory,
        listeners: listeners(server, options).await,
        is_tls: options.config.security.is_tls(),
        server: Some(ServerParts {
            node,
            backups,
            pulses: vec![("statements", statements.pulse())].into(),
            dropped_lines: options.dropped_lines.clone(),
            last_drop: Default::default(),
        }),
    })
}

/// The ports that admit clients even if the universe has no users.
async fn listeners(server: &Server, options: &Options) -> Vec<(String, std::net::SocketAddr)> {
    let node = options.config.node;
    let mut listeners = vec![(format!("n{node}'s --listen"), server.address())];
    for (flag, address) in
        [("--spanner-listen", &options.spanner_listen), ("--pg-listen", &options.pg_listen)]
    {
        if let Some(address) = address
            && let Ok(mut resolved) = tokio::net::lookup_host(address).await
        {
            listeners.extend(resolved.next().map(|address| (format!("n{node}'s {flag}"), address)));
        }
    }
    listeners
}

async fn open_console(
    server: &Server,
    options: &Options,
    recorder: Arc<Recorder>,
) -> Result<Option<(Arc<Console>, BoxFuture<'static, Result<(), Error>>)>, Error> {
    let Some(address) = &options.console else { return Ok(None) };
    let security = &options.config.security;
    let port = ConsolePort::bind(address, security, options.console_hosts.clone()).await?;
    let handle = server.handle();
    let guard = handle.guard().clone();
    Ok(Some(port.open(Arc::new(Cluster(handle)), recorder, guard, server.connection_limit())))
}

/// Starts the node's groups and links, and warns about settings that give clients too much power.
async fn start_server(config: Config) -> Result<Server, Error> {
    if config.insecure {
        let listen = &config.listen;
        warn!(target: LOG, "--insecure: every host that reaches {listen} can change all data");
    }
    let allow_faults = config.allow_faults;
    let server = Server::start(config).await.map_err(Error::Start)?;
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

/// Ends the calls and transactions of clients. This comes before the hand-over,
/// because a group's locks are lost with its leader. Returns the part of `limit` that is left.
async fn stop_ports(server: &Server, Ports { api, postgres }: Ports, limit: Duration) -> Duration {
    if api.is_none() && postgres.is_none() {
        return limit;
    }
    let begun = Instant::now();
    let share = limit / 3;
    server.handle().set_unready(Some("the node is closing its ports"));
    let grace = share.min(GRACE_MAX);
    join(
        OptionFuture::from(api.map(|api| api.stop(grace))),
        OptionFuture::from(postgres.map(|port| port.stop(grace))),
    )
    .await;
    limit.saturating_sub(begun.elapsed()).max(share)
}

/// Opens the universe's databases. The server needs them for the Cloud Spanner API and for
/// background work, such as completing schema changes started by clients that have since exited.
fn databases(server: &Server) -> Result<Arc<Databases>, Error> {
    let levels = server.levels();
    let raise: sql::Raise = Arc::new(move |level| {
        let levels = levels.clone();
        Box::pin(async move {
            levels.raise(level).await.map_err(|error| {
                sql::Error::from(error)
                    .within("the universe cannot use this feature yet")
                    .with_hint("nothing was changed; start or upgrade all servers, and try again")
            })
        })
    });
    let databases = Databases::new(server.client(), sql::Options::shared(), Some(raise));
    let handle = server.handle();
    databases.set_user_service(Arc::new(move |account, request| {
        let (handle, account) = (handle.clone(), account.unwrap_or_else(Account::unlimited));
        Box::pin(async move {
            handle.manage_users(&account, account.name().unwrap_or("(console)"), &request).await
        })
    }));
    let handle = server.handle();
    let slots = SLOTS_PER_CORE * std::thread::available_parallelism().map_or(1, usize::from);
    let admitting = databases.serve_as(handle.node().id(), slots);
    admitting.map_err(|error| Error::Threads(std::io::Error::other(error)))?;
    databases
        .set_server_service(Arc::new(move |question| ask_all(handle.clone(), question).boxed()));
    Ok(databases)
}

/// What a silent server costs a question for all.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// Puts a question to every node.
async fn ask_all(
    server: Handle,
    question: Question,
) -> Vec<(NodeId, Result<Value, access::Error>)> {
    let ask = async |node: NodeId| {
        let silent = |_| Err(access::Error::Invalid(format!("{node} does not answer")));
        let answer = tokio::time::timeout(ANSWER_WITHIN, server.ask(node, &question)).await;
        (node, answer.unwrap_or_else(silent))
    };
    let map = server.map();
    let present = map.nodes.values().filter(|info| info.state != NodeState::Removed);
    join_all(Vec::from_iter(
        present.map(|info| info.node).filter(|node| question.concerns(*node)).map(ask),
    ))
    .await
}

/// Creates the user `admin`, unless the universe has users (U3).
async fn create_admin(server: &Handle, password: Verifier) {
    let admin = NewUser { name: "admin".into(), rank: Rank::Admin, password: Some(password) };
    let request = Request::Init(vec![admin]);
    loop {
        server.guard().refresh().await;
        if server.guard().is_ready() {
            return;
        }
        match server.manage_users(&Account::unlimited(), "(--init)", &request).await {
            Ok(_) => info!(target: LOG, "created the user admin"),
            Err(error) => {
                warn!(target: LOG, "cannot create the user admin yet: {error}");
                sleep(RETRY_EVERY).await;
            }
        }
    }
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

//! `meridian emulator`: a replacement for the Cloud Spanner emulator.

use super::backup;
use clap::Args;
use client::Universe;
use command::caches::Caches;
use command::data;
use command::exit::Exit;
use command::interrupt;
use command::temporary::TemporaryFolder;
use futures::FutureExt;
use gateway::{Faults, Gateway, Origin};
use node::{EmulatorPages, Postgres, Threads, embedded_guard, serve_spanner_api, spanner_gateway};
use rpc::{ConnectionLimit, Security};
use std::io::Write;
use std::path::PathBuf;
use std::{env, fs, future, io};
use tokio::net::TcpListener;

pub const AFTER_HELP: &str = "\
Programs connect to it without a change:
  export SPANNER_EMULATOR_HOST=localhost:9010

Without --data, the rows are in a temporary folder, which is removed at the end. The instance
`default` exists in every project, and has all databases of the universe. Programs can create other
instances.

With --faults, programs get errors and delays on request, which test their retry code. This file
aborts the second commit:
  [[fault]]
  call = \"Commit\"
  nth = 2
  action = \"abort\"
The other actions are unavailable, break-stream and lose-answer.
docs/use/cloud-spanner.md has all keys.

While it runs, `meridian backup --data DIR --to BACKUP` backs it up.

Examples:
  meridian emulator                                   keep data until Ctrl-C
  meridian emulator --data ./universe                 keep data for the next start
  meridian emulator --pg-listen localhost:5432        also serve psql and its drivers
  meridian emulator --strict                          accept only what Cloud Spanner accepts
  meridian emulator --faults faults.toml              cause the faults in this file
  meridian emulator --create projects/p/instances/i/databases/shop --schema schema.sql";

/// The port on which tools expect the REST (JSON) API.
const REST_PORT: u16 = 9020;

/// Arguments for `meridian emulator`.
#[derive(Debug, Args)]
#[command(args_override_self = true)]
pub struct Arguments {
    /// Ignore this command of Google's image.
    #[arg(value_name = "COMMAND", value_parser = ["./gateway_main", "./emulator_main"], hide = true)]
    _command: Option<String>,
    /// Listen for clients on this address.
    #[arg(long, alias = "host_port", value_name = "HOST:PORT", default_value = "localhost:9010")]
    host_port: String,
    /// Listen on this host, overriding the host in --host-port.
    #[arg(long, value_name = "HOST")]
    hostname: Option<String>,
    /// Listen on this port, overriding the port in --host-port.
    #[arg(long = "grpc_port", alias = "grpc-port", value_name = "PORT")]
    grpc_port: Option<u16>,
    /// Also serve the REST (JSON) API on this port [default: 9020, if it is free].
    #[arg(long, visible_alias = "http_port", alias = "http-port", value_name = "PORT")]
    rest_port: Option<u16>,
    /// Also serve psql and the drivers of PostgreSQL on this address.
    #[arg(long, value_name = "HOST:PORT")]
    pg_listen: Option<String>,
    /// Let --pg-listen have an address that other hosts reach, although it asks for no password.
    #[arg(long, requires = "pg_listen")]
    insecure: bool,
    /// The default isolation level at --pg-listen, such as read-committed.
    #[arg(long, value_name = "LEVEL", requires = "pg_listen", value_parser = sql::postgres::isolation_level)]
    pg_isolation: Option<String>,
    /// Keep the data in this folder, which is created if necessary.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Create this database and its instance if they do not exist; may be repeated.
    #[arg(long, value_name = "NAME")]
    create: Vec<String>,
    /// Create the databases of --create with the schema in this file.
    #[arg(long, value_name = "FILE", requires = "create")]
    schema: Option<PathBuf>,
    /// Limit the memory of all statements to this many MiB; a statement that needs more fails.
    #[arg(long = "query-memory-mib", value_name = "N", default_value = "1024")]
    #[arg(value_parser = super::server::query_memory)]
    query_memory: usize,
    /// Limit the files of all statements in TMPDIR to this many MiB; 0 allows none.
    #[arg(long = "query-disk-mib", value_name = "N", default_value = "16384")]
    #[arg(value_parser = super::server::query_disk)]
    query_disk: usize,
    #[command(flatten)]
    caches: Caches,
    /// Refuse the statements and requests that Cloud Spanner refuses, and enforce its limits.
    #[arg(long)]
    strict: bool,
    /// Inject the faults listed in this TOML file; implies --allow-fault-headers.
    #[arg(long, value_name = "FILE")]
    faults: Option<PathBuf>,
    /// Inject the fault that a request names in its `x-meridian-fault` header.
    #[arg(long)]
    allow_fault_headers: bool,
    /// Allow web pages of these origins, such as `http://localhost:3000`, to read and change all
    /// data; may be repeated.
    #[arg(long, value_name = "URL", value_delimiter = ',')]
    allow_origin: Vec<Origin>,
    /// Serve /metrics, /healthz and /readyz on this address.
    #[arg(long, value_name = "HOST:PORT")]
    http: Option<String>,
    /// Serve the web console on this address of loopback, and print its link.
    #[arg(long, value_name = "HOST:PORT")]
    console: Option<String>,
    #[command(flatten)]
    google: GoogleFlags,
}

/// The other flags of Google's emulator. A switch may have the value `true` or `false`.
#[derive(Debug, Args)]
#[command(next_help_heading = "Flags of Google's emulator")]
struct GoogleFlags {
    /// Log each call to standard error, without its content.
    #[arg(long = "log_requests", alias = "log-requests", value_name = "BOOL")]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    log_requests: Option<bool>,
    /// Abort about one commit in twenty, so that programs must retry.
    #[arg(long = "enable_fault_injection", alias = "enable-fault-injection", value_name = "BOOL")]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    enable_fault_injection: Option<bool>,
    /// Accept a query that forces an index without entries for NULL, although rows may be missing.
    #[arg(long = "disable_query_null_filtered_index_check", value_name = "BOOL")]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    skips_index_check: Option<bool>,
    /// Accept this limit, which has no effect: an instance may have any number of databases.
    #[arg(long = "override_max_databases_per_instance", value_name = "N")]
    _databases_max: Option<u32>,
}

/// Runs the command.
///
/// # Errors
/// The port is taken, the universe cannot be opened, or a database cannot be created.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    interrupt::install_handler_with_termination();
    let schema = match &arguments.schema {
        Some(file) => fs::read_to_string(file)
            .map_err(|error| Exit::Usage(format!("--schema {}: {error}", file.display())))?,
        None => String::new(),
    };
    let faults = match &arguments.faults {
        Some(file) => {
            let faults = Faults::read(file);
            Some(faults.map_err(|error| Exit::Usage(format!("--faults {error}")))?)
        }
        None => arguments.allow_fault_headers.then(Faults::default),
    };
    let faults = match arguments.google.enable_fault_injection {
        Some(true) => Some(faults.unwrap_or_default().with_random_aborts()),
        _ => faults,
    };
    let limit = ConnectionLimit::new(cluster::connections_max());
    let (listener, second) = listen(&arguments).await?;
    let (_temporary, folder) = match arguments.data.clone() {
        Some(folder) => (None, folder),
        None => {
            let temporary = TemporaryFolder::inside(&env::temp_dir(), "emulator")
                .map_err(|error| Exit::failed(format!("cannot create a folder: {error}")))?;
            let folder = temporary.path().to_owned();
            (Some(temporary), folder)
        }
    };
    let builder = arguments.caches.apply(Universe::builder());
    let universe = builder.open(&folder).await.map_err(data::refused)?;
    let threads = Threads::for_statements().map_err(Exit::failed)?;
    let guard = embedded_guard(&universe);
    threads.handle().spawn(guard.clone().follow());
    guard.refresh().await;
    let origins = arguments.allow_origin.clone();
    let gateway = spanner_gateway(
        universe.databases().clone(),
        origins,
        &threads,
        guard.clone(),
        arguments.query_memory,
    );
    let mut gateway = configure(&arguments, &universe, gateway, &schema).await?;
    if listener.local_addr().map_err(Exit::failed)?.ip().is_loopback() {
        gateway = gateway.with_local_names_only();
    }
    if let Some(faults) = faults {
        gateway = gateway.with_faults(faults);
    }
    let address = listener.local_addr().map_err(Exit::failed)?;
    let mut ports = address.to_string();
    if let Some(second) = &second {
        ports += &format!(" and {}", second.local_addr().map_err(Exit::failed)?);
    }
    eprintln!("meridian: listening on {ports}; data in {}", folder.display());
    let addresses = [arguments.http.as_deref(), arguments.console.as_deref()];
    let pages = EmulatorPages::open(&universe, &guard, addresses, arguments.query_memory, &threads);
    let pages = pages.await.map_err(Exit::failed)?;
    let mut postgres = future::pending().boxed();
    if let Some(address) = &arguments.pg_listen {
        let databases = universe.databases().clone();
        if let Some(level) = &arguments.pg_isolation {
            databases.postgres_isolation.get_or_init(|| level.clone());
        }
        let open = Postgres::open(
            address,
            (Security::Plaintext, arguments.insecure),
            databases,
            guard,
            &threads,
            limit.clone(),
        );
        let open = tokio::select! {
            open = open => open.map_err(|error| match error {
                node::Error::PostgresExposed(_) => Exit::Usage(format!(
                    "--pg-listen {address}: other hosts could read and change all data without a \
                     password; listen on localhost, or pass --insecure"
                )),
                other => Exit::failed(other),
            })?,
            () = interrupt::ctrl_c() => return Ok(()),
        };
        eprintln!("meridian: PostgreSQL's protocol on {}", open.address);
        postgres = open.serving;
    }
    let backups = backup::served::Socket::open(&folder);
    pages.http.iter().for_each(|http| eprintln!("meridian: metrics at http://{http}/metrics"));
    let mut out = io::stdout();
    // Tools wait for one of these two lines.
    eprintln!("Server address: {address}");
    writeln!(out, "Cloud Spanner emulator running.")?;
    pages.console.iter().try_for_each(|link| writeln!(out, "console: {link}"))?;
    out.flush()?;
    let serve = |listener| {
        serve_spanner_api(
            gateway.clone(),
            listener,
            Security::Plaintext,
            limit.clone(),
            future::pending().boxed(),
        )
    };
    let json = async {
        match second {
            Some(second) => serve(second).await,
            None => future::pending().await,
        }
    };
    let served = tokio::select! {
        served = serve(listener) => served.map_err(Exit::failed),
        served = json => served.map_err(Exit::failed),
        served = postgres => served.map_err(Exit::failed),
        served = pages.serving => served.map_err(Exit::failed),
        never = backup::served::serve(backups, &universe) => match never {},
        () = interrupt::ctrl_c() => Ok(()),
    };
    universe.close();
    served
}

/// Applies the flags to the databases and the API, and creates the databases of `--create`.
async fn configure(
    arguments: &Arguments,
    universe: &Universe,
    gateway: Gateway,
    schema: &str,
) -> Result<Gateway, Exit> {
    let databases = universe.databases();
    databases.query_memory().set_limit(arguments.query_memory);
    databases.query_memory().set_disk_limit(arguments.query_disk);
    if arguments.strict {
        databases.make_strict().map_err(Exit::failed)?;
    }
    if arguments.google.skips_index_check == Some(true) {
        databases.skip_null_filtered_index_check().map_err(Exit::failed)?;
    }
    let statements: Vec<String> =
        sql::split(schema).into_iter().map(|statement| statement.sql.to_owned()).collect();
    for name in &arguments.create {
        let created = gateway.create_database_if_missing(name, &statements).await;
        created.map_err(|error| Exit::failed(format!("--create {name}: {error}")))?;
    }
    Ok(if arguments.google.log_requests == Some(true) {
        gateway.with_request_log()
    } else {
        gateway
    })
}

/// Opens the client port and a second port. The second port is `--rest-port` if given, and
/// otherwise 9020 if it is free. Both ports serve gRPC and JSON.
async fn listen(arguments: &Arguments) -> Result<(TcpListener, Option<TcpListener>), Exit> {
    let given = &arguments.host_port;
    let (host, port) = given.rsplit_once(':').ok_or_else(|| {
        Exit::Usage(format!("--host-port {given}: expected HOST:PORT, such as localhost:9010"))
    })?;
    let host = arguments.hostname.as_deref().unwrap_or(host);
    let port = arguments.grpc_port.map_or_else(|| port.to_owned(), |port| port.to_string());
    let listener = bind(&format!("{host}:{port}")).await?;
    let second = match arguments.rest_port {
        Some(port) => Some(bind(&format!("{host}:{port}")).await?),
        None => bind(&format!("{host}:{REST_PORT}")).await.ok(),
    };
    Ok((listener, second))
}

async fn bind(address: &str) -> Result<TcpListener, Exit> {
    TcpListener::bind(address)
        .await
        .map_err(|error| Exit::failed(format!("cannot listen on {address}: {error}")))
}

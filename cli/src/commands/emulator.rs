//! `meridian emulator`: a replacement for the Cloud Spanner emulator.

use clap::Args;
use client::Universe;
use gateway::{Faults, Origin};
use meridian_command::data;
use meridian_command::exit::Exit;
use meridian_command::interrupt;
use meridian_command::temporary::TemporaryFolder;
use meridian_node::{Threads, serve_spanner_api, spanner_gateway};
use rpc::{ConnectionLimit, Security};
use std::io::Write;
use std::path::PathBuf;
use std::{env, fs, future, io};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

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
docs/guide/cloud-spanner.md has all keys.

Examples:
  meridian emulator                                   keep data until Ctrl-C
  meridian emulator --data ./universe                 keep data for the next start
  meridian emulator --strict                          accept only what Cloud Spanner accepts
  meridian emulator --faults faults.toml              cause the faults in this file
  meridian emulator --create projects/p/instances/i/databases/shop --schema schema.sql";

/// The port on which tools expect the REST (JSON) API.
const REST_PORT: u16 = 9020;

/// Arguments for `meridian emulator`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Listen for clients on this address.
    #[arg(long, value_name = "HOST:PORT", default_value = "localhost:9010")]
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
}

/// Runs the command.
///
/// # Errors
/// The port is taken, the universe cannot be opened, or a database cannot be created.
pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    interrupt::install_handler();
    let interrupted = interrupt::ctrl_c();
    let mut terminated = signal(SignalKind::terminate())
        .map_err(|error| Exit::failed(format!("cannot handle signals: {error}")))?;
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
    let limit = ConnectionLimit::new(cluster::connections_max());
    let (listener, second) = listen(&arguments).await?;
    let (_temporary, folder) = match arguments.data {
        Some(folder) => (None, folder),
        None => {
            let temporary = TemporaryFolder::inside(&env::temp_dir(), "emulator")
                .map_err(|error| Exit::failed(format!("cannot create a folder: {error}")))?;
            let folder = temporary.path().to_owned();
            (Some(temporary), folder)
        }
    };
    let universe = Universe::open(&folder).await.map_err(data::refused)?;
    universe.databases().query_memory().set_limit(arguments.query_memory);
    if arguments.strict {
        universe.databases().make_strict().map_err(Exit::failed)?;
    }
    let threads = Threads::for_statements().map_err(Exit::failed)?;
    let mut gateway =
        spanner_gateway(universe.databases().clone(), arguments.allow_origin, &threads);
    if listener.local_addr().map_err(Exit::failed)?.ip().is_loopback() {
        gateway = gateway.with_local_names_only();
    }
    if let Some(faults) = faults {
        gateway = gateway.with_faults(faults);
    }
    let statements: Vec<String> =
        sql::split(&schema).into_iter().map(|statement| statement.sql.to_owned()).collect();
    for name in &arguments.create {
        let created = gateway.create_database_if_missing(name, &statements).await;
        created.map_err(|error| Exit::failed(format!("--create {name}: {error}")))?;
    }
    let mut ports = listener.local_addr().map_err(Exit::failed)?.to_string();
    if let Some(second) = &second {
        ports += &format!(" and {}", second.local_addr().map_err(Exit::failed)?);
    }
    eprintln!("meridian: listening on {ports}; data in {}", folder.display());
    let mut out = io::stdout();
    // Tools wait for this line.
    writeln!(out, "Cloud Spanner emulator running.").and_then(|()| out.flush())?;
    let stop = async {
        tokio::select! {
            () = interrupted => {}
            _ = terminated.recv() => {}
        }
    };
    let serve = |listener| {
        serve_spanner_api(
            gateway.clone(),
            listener,
            Security::Plaintext,
            limit.clone(),
            future::pending(),
        )
    };
    let json = async {
        match second {
            Some(second) => serve(second).await,
            None => future::pending().await,
        }
    };
    let served = tokio::select! {
        served = serve(listener) => served,
        served = json => served,
        () = stop => Ok(()),
    };
    universe.close();
    served.map_err(Exit::failed)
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

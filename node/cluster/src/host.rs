//! Information that a server reads from its host: the time, free disk space and memory.

use crate::config::Config;
use crate::error::StartError;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use spanserver::Settings;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::net::TcpListener;
use truetime::providers::{HostTime, Opened, SharedHostTime, open};
use truetime::spec::ClockSpec;

/// How long a starting server waits for a clock bound. After this time the server starts anyway,
/// but serves no requests until its clock has a bound.
const CLOCK_WAIT: Duration = Duration::from_secs(10);
const CLOCK_POLL: Duration = Duration::from_millis(20);

/// Opens the clock. The `local` and `simulated` providers measure time from a single reading of the
/// host's clock, which all servers on the host share (T6).
pub(crate) fn open_clock(spec: &ClockSpec) -> Result<(Option<SharedHostTime>, Opened), StartError> {
    let shared = match spec {
        ClockSpec::Local { .. } | ClockSpec::Simulated(_) => {
            let joined = SharedHostTime::join();
            Some(joined.map_err(StartError::io("sharing the host's time"))?)
        }
        _ => None,
    };
    let host = shared.as_ref().map_or_else(HostTime::new, SharedHostTime::host);
    Ok((shared, open(spec, host)?))
}

/// Waits until the clock has an error bound, and checks that the bound is small enough for the
/// lease duration (L7).
pub(crate) async fn wait_for_bound(clock: &Opened, spec: &ClockSpec) -> Result<(), StartError> {
    let begun = Instant::now();
    loop {
        match clock.clock.now() {
            Ok(now) => {
                let worst_us = now.epsilon_us() + spec.growth_us();
                return Settings::default().validate(worst_us).map_err(StartError::Invalid);
            }
            Err(error) if begun.elapsed() >= CLOCK_WAIT => {
                tracing::warn!(%error, "the clock has no error bound; the node serves requests once it has one");
                return Ok(());
            }
            Err(_) => tokio::time::sleep(CLOCK_POLL).await,
        }
    }
}

pub(crate) fn disk_free(folder: &Path) -> u64 {
    rustix::fs::statvfs(folder).map_or(0, |stat| stat.f_bavail.saturating_mul(stat.f_frsize))
}

/// Number of file descriptors that are reserved for files other than connections, such as RocksDB's
/// tables and logs.
const FILES_RESERVED: u64 = 1_024;
/// The open file limit to request if the system has no hard limit.
const FILES_MAX: u64 = 1 << 20;

/// Raises the open file limit as far as the system allows, and returns how many connections a
/// server in this process may keep open.
pub fn connections_max() -> usize {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: limit.maximum.or(Some(FILES_MAX)), ..limit };
    if let Err(error) = setrlimit(Resource::Nofile, raised) {
        tracing::warn!(%error, "the limit of open files stays as it is");
    }
    let files = getrlimit(Resource::Nofile).current.unwrap_or(FILES_MAX);
    usize::try_from(files - FILES_RESERVED.min(files / 2)).unwrap_or(usize::MAX)
}

/// Returns this process's resident memory, in bytes.
pub(crate) fn memory() -> u64 {
    let text = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = text.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kib = line.and_then(|line| line.trim().trim_end_matches(" kB").parse::<u64>().ok());
    kib.unwrap_or(0).saturating_mul(1_024)
}

/// Returns the listener of the protocol, its address, and the listener of the web port.
pub(crate) async fn open_ports(
    config: &Config,
) -> Result<(TcpListener, SocketAddr, Option<TcpListener>), StartError> {
    let listener = listen(&config.listen).await?;
    let address = listener.local_addr().map_err(StartError::io("reading the port"))?;
    config.security.check_listen(address, config.insecure)?;
    let pages = match &config.http {
        Some(http) => Some(listen(http).await?),
        None => None,
    };
    Ok((listener, address, pages))
}

async fn listen(address: &str) -> Result<TcpListener, StartError> {
    TcpListener::bind(address)
        .await
        .map_err(|source| StartError::Listen { address: address.to_owned(), source })
}

//! Opens a universe by its address, with settings.

use super::db::{Db, Home};
use crate::address::{self, SERVERS};
use crate::{Cluster, Error, Pending};
use std::sync::Arc;
#[cfg(feature = "embedded")]
use {
    crate::{Builder, OpenError, Universe},
    std::path::Path,
    std::time::Duration,
    truetime::spec::ClockSpecs,
};

/// The settings of a universe, from [`Db::builder`].
///
/// A cluster has its own replicas, groups, retention, clocks and caches, so its address is refused
/// together with these.
#[derive(Clone, Default)]
#[must_use = "call `open` or `simulate`"]
pub struct DbBuilder {
    trace_context: Option<Arc<dyn Fn() -> Option<String> + Send + Sync>>,
    /// `None` without a setting for servers.
    #[cfg(feature = "embedded")]
    servers: Option<Builder>,
    #[cfg(feature = "embedded")]
    clocks: Vec<String>,
    #[cfg(feature = "simulated")]
    pub(super) time_limit: Option<Duration>,
}

impl DbBuilder {
    /// Sends the program's trace context to the servers of a cluster, which log it. `context`
    /// returns the W3C `traceparent` of the current span, and is called for each request.
    pub fn trace_with(
        mut self,
        context: impl Fn() -> Option<String> + Send + Sync + 'static,
    ) -> DbBuilder {
        self.trace_context = Some(Arc::new(context));
        self
    }

    /// Opens the `main` database at an [address](Db::open).
    pub fn open(self, address: &str) -> Pending<'_, Db> {
        Box::pin(async move {
            match address.strip_prefix(SERVERS) {
                Some(servers) => self.connect(servers).await,
                None => self.embed(address).await,
            }
        })
    }

    async fn connect(self, servers: &str) -> Result<Db, Error> {
        #[cfg(feature = "embedded")]
        if self.servers.is_some() {
            let message = "a program cannot set the replicas, groups, retention, clocks or caches of a cluster";
            return Err(OpenError::Invalid(message.into()).into());
        }
        let (servers, options) = address::servers(servers)?;
        let cluster = Cluster::connect(&servers, options).await?;
        if let Some(context) = self.trace_context {
            cluster.trace_with(move || context());
        }
        let database = cluster.database();
        let home = Home {
            _universe: Arc::new(cluster),
            #[cfg(feature = "embedded")]
            faults: None,
        };
        Ok(Db::new(database, home))
    }

    #[cfg(not(feature = "embedded"))]
    async fn embed(self, address: &str) -> Result<Db, Error> {
        let message = format!("cannot open `{address}` without the feature `embedded`");
        Err(Error::unsupported(message).with_hint("write meridian://HOST:PORT"))
    }
}

#[cfg(feature = "embedded")]
impl DbBuilder {
    /// Sets the replicas of each group to 1 or 3. The default is 1, and 3 in the simulator. An
    /// existing universe must have this number.
    pub fn replicas(self, replicas: u32) -> DbBuilder {
        self.with_servers(|servers| servers.replicas(replicas))
    }

    /// Sets the number of data groups in a new universe, from 1 to 256 (default 4).
    pub fn groups(self, groups: u32) -> DbBuilder {
        self.with_servers(|servers| servers.groups(groups))
    }

    /// Sets how long a new universe keeps old versions (default one hour, at most seven days).
    pub fn retention(self, retention: Duration) -> DbBuilder {
        self.with_servers(|servers| servers.retention(retention))
    }

    /// Sets the memory that each replica keeps of the newest rows, and of the blocks of its files
    /// (default 128 MiB each). A `row_bytes` of 0 switches the cache of rows off. The simulator
    /// always has a tiny cache.
    pub fn caches(self, row_bytes: usize, block_bytes: usize) -> DbBuilder {
        self.with_servers(|servers| servers.caches(row_bytes, block_bytes))
    }

    /// Sets a clock as the flag `--clock` does, for example `n1=simulated:offset=30ms,epsilon=1ms`.
    /// It may be called for each server.
    pub fn clock(mut self, clock: &str) -> DbBuilder {
        self.clocks.push(clock.to_owned());
        self.with_servers(|servers| servers)
    }

    fn with_servers(mut self, change: impl FnOnce(Builder) -> Builder) -> DbBuilder {
        self.servers = Some(change(self.servers.unwrap_or_default()));
        self
    }

    pub(super) fn into_servers(self) -> Result<Builder, Error> {
        let clocks = ClockSpecs::parse(&self.clocks);
        let clocks = clocks.map_err(|error| OpenError::Invalid(error.to_string()))?;
        Ok(self.servers.unwrap_or_default().clocks(clocks))
    }

    async fn embed(self, address: &str) -> Result<Db, Error> {
        if looks_like_servers(address) && !Path::new(address).is_dir() {
            let message = format!(
                "the address has no scheme; write meridian://{address} for servers, or ./{address} for a folder"
            );
            return Err(OpenError::Invalid(message).into());
        }
        if let Some((scheme, _)) = address.split_once("://")
            && !scheme.contains('/')
        {
            let message =
                format!("unknown scheme {scheme}://; write a folder, or {SERVERS}HOST:PORT");
            return Err(OpenError::Invalid(message).into());
        }
        let servers = self.into_servers()?;
        Ok(embedded(match address {
            "temporary" => servers.temporary().await?,
            folder => servers.open(folder).await?,
        }))
    }

    /// Opens the `main` database in a [folder](Db::open_path).
    pub fn open_path(self, folder: impl AsRef<Path>) -> Pending<'static, Db> {
        let folder = folder.as_ref().to_owned();
        Box::pin(async move { Ok(embedded(self.into_servers()?.open(folder).await?)) })
    }
}

#[cfg(feature = "embedded")]
fn embedded(universe: Universe) -> Db {
    let (database, faults) = (universe.database(), Some(universe.faults().clone()));
    Db::new(database, Home { _universe: Arc::new(universe), faults })
}

/// Whether an address starts with `HOST:PORT`, or has a host and a TLS option.
#[cfg(feature = "embedded")]
fn looks_like_servers(address: &str) -> bool {
    let first = address.split([',', '?']).next().unwrap_or(address).trim_end_matches('/');
    let has_port = first.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    !address.contains("://") && !first.contains('/') && (has_port || address.contains("?tls-"))
}

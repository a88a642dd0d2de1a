//! Opens a universe by address, so that a single setting decides whether a program uses a local
//! folder or remote servers.

use crate::{Cluster, ConnectError, ConnectOptions, OpenError, Universe};
use sql::{Database, SqlError};
use std::sync::Arc;

/// The prefix of an address that lists servers.
const SERVERS: &str = "meridian://";
/// The address of a universe that exists only while the program uses it.
const TEMPORARY: &str = "temporary";

/// A universe in this process, or a connection to its servers.
pub enum Connection {
    /// The universe is in a folder, and its servers run in this process.
    Embedded(Box<Universe>),
    /// The universe is served by other processes.
    Connected(Box<Cluster>),
}

/// Why [`Connection::open`] failed.
#[derive(Debug, thiserror::Error)]
pub enum ConnectionError {
    /// The folder cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The connection to the servers failed.
    #[error(transparent)]
    Connect(#[from] ConnectError),
}

impl Connection {
    /// Opens a universe.
    ///
    /// | address | universe |
    /// |---|---|
    /// | `./flights` | in this folder, which is created if it is missing |
    /// | `temporary` | a new one, which is removed when it is closed |
    /// | `meridian://db1:7100,db2:7100` | on these servers; one address is enough |
    ///
    /// # Errors
    /// See [`ConnectionError`].
    pub async fn open(address: &str) -> Result<Connection, ConnectionError> {
        if let Some(servers) = address.strip_prefix(SERVERS) {
            let servers: Vec<&str> = servers.trim_end_matches('/').split(',').collect();
            let cluster = Cluster::connect(&servers, ConnectOptions::default()).await?;
            return Ok(Connection::Connected(Box::new(cluster)));
        }
        if let Some((scheme, _)) = address.split_once("://")
            && !scheme.contains('/')
        {
            let message =
                format!("unknown scheme {scheme}://; write a folder, or {SERVERS}HOST:PORT");
            return Err(OpenError::Invalid(message).into());
        }
        let opened = match address {
            TEMPORARY => Universe::temporary().await?,
            folder => Universe::open(folder).await?,
        };
        Ok(Connection::Embedded(Box::new(opened)))
    }

    /// Returns the `main` database.
    pub fn database(&self) -> Arc<Database> {
        match self {
            Connection::Embedded(universe) => universe.database(),
            Connection::Connected(cluster) => cluster.database(),
        }
    }

    /// Opens another database in the universe.
    ///
    /// # Errors
    /// The database does not exist, or its catalog cannot be read.
    pub async fn open_database(&self, name: &str) -> Result<Arc<Database>, SqlError> {
        self.database().databases().open(name).await
    }
}

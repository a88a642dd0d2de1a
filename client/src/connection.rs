//! Opens a universe by address, so that a single setting decides whether a program uses a local
//! folder or remote servers.

use crate::address::{self, SERVERS};
use crate::{Builder, Cluster, ConnectError, OpenError, Universe};
use sql::{Database, SqlError};
use std::sync::Arc;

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

impl From<ConnectionError> for sql::Error {
    fn from(error: ConnectionError) -> sql::Error {
        match error {
            ConnectionError::Open(error) => error.into(),
            ConnectionError::Connect(error) => error.into(),
        }
    }
}

impl Connection {
    /// Opens a universe. Its successor, [`Db::open`](crate::api::Db::open), lists the addresses.
    ///
    /// # Errors
    /// See [`ConnectionError`].
    pub async fn open(address: &str) -> Result<Connection, ConnectionError> {
        if let Some(servers) = address.strip_prefix(SERVERS) {
            let (servers, options) = address::servers(servers)?;
            let cluster = Cluster::connect(&servers, options).await?;
            return Ok(Connection::Connected(Box::new(cluster)));
        }
        Ok(Connection::Embedded(Box::new(Connection::embed(address, Builder::default()).await?)))
    }

    /// Opens a universe whose address names no servers.
    pub(crate) async fn embed(address: &str, builder: Builder) -> Result<Universe, OpenError> {
        if let Some((scheme, _)) = address.split_once("://")
            && !scheme.contains('/')
        {
            let message =
                format!("unknown scheme {scheme}://; write a folder, or {SERVERS}HOST:PORT");
            return Err(OpenError::Invalid(message));
        }
        match address {
            TEMPORARY => builder.temporary().await,
            folder => builder.open(folder).await,
        }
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

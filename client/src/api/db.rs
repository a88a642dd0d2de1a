//! Opens a database by address.

use crate::queries::Executor;
use crate::target::Target;
use crate::{Database, Error, Pending, Queries, Writes};
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;
use tables::convert::Release;

/// A [`Database`] that keeps its universe open. Clones share the universe, and dropping the last
/// one closes it. Keep one while a session, a transaction or a stream is in use: they do not
/// keep the universe open, and their calls fail once its folder is closed.
#[derive(Clone)]
pub struct Db {
    database: Arc<Database>,
    universe: Arc<dyn Send + Sync>,
}

impl Db {
    /// Opens the `main` database of a universe.
    ///
    /// | address | universe |
    /// |---|---|
    /// | `./library` | in this folder, which is created if it is missing |
    /// | `temporary` | a new one, which is removed when it is closed |
    /// | `meridian://db1:7100,db2:7100` | on these servers; one that responds is enough |
    /// | `meridian://db1:7100?tls-cert=app.crt&tls-key=app.key&tls-ca=ca.crt` | the same, with TLS |
    ///
    /// The paths of TLS files are taken as written, and cannot contain `&`. The first two forms
    /// need the feature `embedded`.
    ///
    /// # Errors
    /// `InvalidArgument` if the address or its files are wrong. `Unavailable` if no server accepts
    /// the connection, or another process uses the folder.
    pub fn open(address: &str) -> Pending<'_, Db> {
        Box::pin(async move {
            let universe = open_universe(address).await?;
            Ok(Db { database: universe.database(), universe: Arc::new(universe) })
        })
    }

    /// Opens another database of the same universe, without a role.
    pub async fn open_database(&self, name: &str) -> Result<Db, Error> {
        let database = self.live().databases().open(name).await?.release();
        Ok(Db { database, universe: self.universe.clone() })
    }

    /// Returns a handle whose calls have only the privileges of a role.
    pub async fn with_role(&self, role: &str) -> Result<Db, Error> {
        let database = self.live().as_role(role).await?.release();
        Ok(Db { database, universe: self.universe.clone() })
    }
}

#[cfg(feature = "embedded")]
async fn open_universe(address: &str) -> Result<crate::Connection, Error> {
    if looks_like_servers(address) && !std::path::Path::new(address).is_dir() {
        let message = format!(
            "the address has no scheme; write meridian://{address} for servers, or ./{address} for a folder"
        );
        return Err(crate::OpenError::Invalid(message).into());
    }
    Ok(crate::Connection::open(address).await?)
}

/// Whether an address starts with `HOST:PORT`, or has a host and a TLS option.
#[cfg(feature = "embedded")]
fn looks_like_servers(address: &str) -> bool {
    let first = address.split([',', '?']).next().unwrap_or(address).trim_end_matches('/');
    let has_port = first.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    !address.contains("://") && !first.contains('/') && (has_port || address.contains("?tls-"))
}

#[cfg(not(feature = "embedded"))]
async fn open_universe(address: &str) -> Result<crate::Cluster, Error> {
    let Some(text) = address.strip_prefix(crate::address::SERVERS) else {
        let message = format!("cannot open `{address}` without the feature `embedded`");
        return Err(Error::unsupported(message).with_hint("write meridian://HOST:PORT"));
    };
    let (servers, options) = crate::address::servers(text)?;
    Ok(crate::Cluster::connect(&servers, options).await?)
}

impl Deref for Db {
    type Target = Arc<Database>;

    fn deref(&self) -> &Arc<Database> {
        &self.database
    }
}

impl fmt::Debug for Db {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Db").field(&self.name()).finish()
    }
}

impl Executor for Db {
    fn call_target(this: &Self) -> Target<'_> {
        Target::Database(this.live())
    }
}

impl Queries for Db {}
impl Writes for Db {}

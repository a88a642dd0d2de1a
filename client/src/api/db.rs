//! The handle of a program.

use super::DbBuilder;
use crate::queries::Executor;
use crate::target::Target;
use crate::{Database, Error, Pending, Queries, Writes};
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

/// A [`Database`] that keeps its universe open. Clones share the universe, and dropping the last
/// one closes it. Keep one while a session, a transaction or a stream is in use: they do not
/// keep the universe open, and their calls fail once its folder is closed.
#[derive(Clone)]
pub struct Db {
    database: Arc<Database>,
    home: Home,
}

/// The state that all handles of one universe share.
#[derive(Clone)]
pub(super) struct Home {
    /// Dropping it closes the universe.
    pub _universe: Arc<dyn Send + Sync>,
    /// `None` on a cluster.
    #[cfg(feature = "embedded")]
    pub faults: Option<crate::Faults>,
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
        Db::builder().open(address)
    }

    /// Opens the `main` database of the universe in a folder, which is created if it is missing.
    /// The path is never taken for an address, so a folder may have the name `temporary`.
    ///
    /// # Errors
    /// `Unavailable` if another process uses the folder.
    #[cfg(feature = "embedded")]
    pub fn open_path(folder: impl AsRef<std::path::Path>) -> Pending<'static, Db> {
        Db::builder().open_path(folder)
    }

    /// Returns a builder, which opens or simulates a universe with settings.
    pub fn builder() -> DbBuilder {
        DbBuilder::default()
    }

    pub(super) fn new(database: Arc<Database>, home: Home) -> Db {
        Db { database, home }
    }

    /// Creates a database in GoogleSQL with the schema of `statements`, and opens it.
    pub async fn create_database(&self, name: &str, statements: &[&str]) -> Result<Db, Error> {
        self.refuse_role("create")?;
        let database = self.databases().create(name, statements).await?;
        Ok(Db::new(database, self.home.clone()))
    }

    /// Returns the names of the universe's databases.
    pub async fn list_databases(&self) -> Result<Vec<String>, Error> {
        self.databases().list().await
    }

    /// Drops a database with all its tables.
    pub async fn drop_database(&self, name: &str) -> Result<(), Error> {
        self.refuse_role("drop")?;
        self.databases().drop_database(name).await
    }

    fn refuse_role(&self, verb: &str) -> Result<(), Error> {
        let Some(role) = self.role() else { return Ok(()) };
        let message = format!("role `{role}` cannot {verb} a database");
        Err(Error::new(sql::Code::PermissionDenied, message))
    }

    /// Returns the handle that makes the next commits of this universe fail.
    ///
    /// # Errors
    /// `Unsupported` on a cluster.
    #[cfg(feature = "embedded")]
    pub fn faults(&self) -> Result<&crate::Faults, Error> {
        let refusal = || Error::unsupported("faults need an embedded or a simulated universe");
        self.home.faults.as_ref().ok_or_else(refusal)
    }

    /// Opens another database of the same universe, without a role.
    pub async fn open_database(&self, name: &str) -> Result<Db, Error> {
        let database = self.databases().open(name).await?;
        Ok(Db::new(database, self.home.clone()))
    }

    /// Returns a handle whose calls have only the privileges of a role.
    pub async fn with_role(&self, role: &str) -> Result<Db, Error> {
        let database = self.as_role(role).await?;
        Ok(Db::new(database, self.home.clone()))
    }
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
        Target::Database(this)
    }
}

impl Queries for Db {}
impl Writes for Db {}

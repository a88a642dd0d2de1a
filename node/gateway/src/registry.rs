//! The instances, databases and backups created through the API.
//!
//! In the API, a database is named by its project, its instance and its id. In a universe, it has a
//! single name. The registry maps between the two. It is the database [`REGISTRY`], with a row for
//! each instance, database, backup and operation:
//!
//! | name | target | record |
//! |---|---|---|
//! | `projects/P/instances/I` | | the `Instance` message |
//! | `projects/P/instances/I/databases/D` | the name in the universe | the `Database` message |
//! | `projects/P/instances/I/backups/B` | the name of its copy in the universe | see `admin::backups` |
//! | `…/operations/O` | while it runs: when its server last reported | the `Operation` message |
//! | `stopped/PROCESS` | | see `transactions::outcomes` |
//!
//! The row of a database that is being restored has no target. A database that was created outside
//! the API, for example with `CREATE DATABASE`, belongs to the [`DEFAULT_INSTANCE`] instance in
//! every project.

use crate::convert::failure::{self, Request};
use crate::names::{DatabaseName, InstanceName};
use parking_lot::Mutex;
use prost::Message;
pub(crate) use sql::REGISTRY;
use sql::{
    Database, Databases, Error, ErrorKind, Mutation, MutationKind, Transaction, Value, params,
};
use sql::{Ddl, RESOURCES as TABLE};
use std::collections::BTreeMap;
use std::sync::Arc;
use tonic::Status;
use truetime::Timestamp;
use txn::client::TimestampBound;

/// The name prefix of the databases that hold backups.
pub(crate) const BACKUP: &str = "spanner-backup-";
/// The instance that exists in every project.
pub(crate) const DEFAULT_INSTANCE: &str = "default";
/// The default time zone of the databases that clients create, as in Cloud Spanner.
pub(crate) const TIME_ZONE: &str = "America/Los_Angeles";
const SCHEMA: &str = "CREATE TABLE Resources (Name STRING(MAX) NOT NULL, Target STRING(MAX), \
                      Record BYTES(MAX)) PRIMARY KEY (Name)";
/// If all other candidate names for a new database are taken, a numeric suffix is appended. This is
/// the exclusive upper bound on that suffix.
const TARGETS_MAX: usize = 100;

/// The registry, which maps API names to databases in the universe. It caches the databases that
/// this process has opened.
pub(crate) struct Registry {
    databases: Arc<Databases>,
    own: tokio::sync::OnceCell<Arc<Database>>,
    /// The databases that this process has opened, keyed by API name.
    open: Mutex<BTreeMap<String, Arc<Database>>>,
}

/// A row of the registry.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Resource {
    pub name: String,
    pub target: Option<String>,
    pub record: Vec<u8>,
}

impl Registry {
    pub fn new(databases: Arc<Databases>) -> Registry {
        Registry { databases, own: tokio::sync::OnceCell::new(), open: Mutex::default() }
    }

    /// The databases of the universe.
    pub fn databases(&self) -> &Arc<Databases> {
        &self.databases
    }

    async fn own(&self) -> Result<&Arc<Database>, Error> {
        let open = || async {
            match self.databases.open(REGISTRY).await {
                Ok(own) => Ok(own),
                Err(error) if error.kind() != ErrorKind::Schema => Err(error),
                // Another process may have created the registry concurrently. If so, open it.
                Err(_) => match self.databases.create(REGISTRY, &[SCHEMA]).await {
                    Ok(own) => Ok(own),
                    Err(cause) => self.databases.open(REGISTRY).await.or(Err(cause)),
                },
            }
        };
        self.own.get_or_try_init(open).await
    }

    /// Reads a row.
    pub async fn get(&self, name: &str) -> Result<Option<Resource>, Status> {
        let found = async {
            let reads = self.own().await?.read_only(TimestampBound::Strong).await?;
            reads.read(TABLE, &[Value::from(name)]).await
        };
        Ok(found.await.map_err(schema_status)?.map(resource))
    }

    /// Reads the rows whose names start with `prefix`, ordered by name.
    pub async fn list(&self, prefix: &str) -> Result<Vec<Resource>, Status> {
        let sql = "SELECT Name, Target, Record FROM Resources \
                   WHERE Name >= @first AND Name < @behind ORDER BY Name";
        let found = async {
            let reads = self.own().await?.read_only(TimestampBound::Strong).await?;
            let behind = format!("{prefix}{}", char::MAX);
            let params = params(&[("first", prefix.into()), ("behind", behind.into())]);
            reads.query(sql, &params).await?.collect().await
        };
        Ok(found.await.map_err(schema_status)?.into_iter().map(resource).collect())
    }

    /// Writes a row. If `kind` is `Insert` and the row exists, fails with `ALREADY_EXISTS`.
    pub async fn put(
        &self,
        kind: MutationKind,
        name: &str,
        target: Option<&str>,
        record: &impl Message,
    ) -> Result<(), Status> {
        self.apply(vec![Resource::new(name, target, record).write(kind)]).await
    }

    /// Inserts rows in one transaction.
    ///
    /// # Errors
    /// `ALREADY_EXISTS` if any of the rows already exists.
    pub async fn insert(&self, rows: &[&Resource]) -> Result<(), Status> {
        self.apply(rows.iter().map(|row| row.write(MutationKind::Insert)).collect()).await
    }

    /// Deletes a row.
    pub async fn delete(&self, name: &str) -> Result<(), Status> {
        self.apply(vec![deletion(name)]).await
    }

    async fn apply(&self, rows: Vec<Mutation>) -> Result<(), Status> {
        let applied = async { self.own().await?.apply(rows).await };
        applied.await.map(drop).map_err(|error| failure::status(&error, Request::Rows))
    }

    /// Replaces a row, or deletes it if `after` is `None`. Returns `false` if another request has
    /// changed or deleted the row.
    pub async fn replace(
        &self,
        before: &Resource,
        after: Option<&Resource>,
    ) -> Result<bool, Status> {
        let name = &before.name[..];
        let replace = |txn: Transaction| async move {
            let found = txn.read_to_change(TABLE, &[&[Value::from(name)]]).await?.pop().flatten();
            let found = found.map(resource);
            // An earlier attempt may have succeeded even though its reply was lost, in which case
            // the row is already up to date.
            let is_done = found.as_ref() == after;
            if found.as_ref() == Some(before) && !is_done {
                let write = after.map(|row| row.write(MutationKind::Update));
                txn.buffer(write.unwrap_or_else(|| deletion(name))).await?;
                return Ok(true);
            }
            Ok::<bool, Error>(is_done)
        };
        let replaced = async { self.own().await?.run(replace).await };
        let (done, _) = replaced.await.map_err(|error| failure::status(&error, Request::Rows))?;
        Ok(done)
    }

    /// Returns a timestamp later than every acknowledged commit.
    pub async fn now(&self) -> Result<Timestamp, Status> {
        let now = async {
            let snapshot = self.own().await?.client().snapshot(TimestampBound::Strong)?;
            Ok::<Timestamp, Error>(snapshot.timestamp())
        };
        now.await.map_err(schema_status)
    }

    /// Returns a database's name in the universe, or `None` if it does not exist or is being
    /// restored.
    pub async fn target(&self, name: &DatabaseName) -> Result<Option<String>, Status> {
        if let Some(resource) = self.get(&name.to_string()).await? {
            return Ok(resource.target);
        }
        let database = &name.database;
        if name.instance.instance != DEFAULT_INSTANCE || is_internal(database) {
            return Ok(None);
        }
        let owned = self.owned().await?;
        let is_owned = owned.iter().any(|owned| owned.eq_ignore_ascii_case(database));
        Ok((!is_owned).then(|| database.clone()))
    }

    /// The names in the universe of all databases and backups that were created through the API.
    pub async fn owned(&self) -> Result<Vec<String>, Status> {
        let all = self.list("projects/").await?;
        // Skip operations, because their `target` is a time rather than a database name.
        let databases = all.into_iter().filter(|resource| !resource.name.contains("/operations/"));
        Ok(databases.filter_map(|resource| resource.target).collect())
    }

    /// Registers a new database under its API name.
    ///
    /// # Errors
    /// `ALREADY_EXISTS` if another database has that name.
    pub async fn claim(
        &self,
        name: &str,
        target: &str,
        record: &impl Message,
    ) -> Result<(), Status> {
        let there = &self.databases.list().await.map_err(schema_status)?;
        let row = Resource::new(name, Some(target), record);
        let row = &row.write(MutationKind::InsertOrUpdate);
        let claim = |txn: Transaction| async move {
            let found = txn.read_to_change(TABLE, &[&[Value::from(name)]]).await?.pop().flatten();
            // An existing row does not always mean that the name is taken. After an interrupted
            // deletion, the row refers to a database that no longer exists.
            let before = found.map(|row| resource(row).target);
            // A row without a target belongs to a database that is being restored, so the name is
            // taken.
            if before.is_some_and(|before| before.is_none_or(|before| there.contains(&before))) {
                return Err(Error::new(ErrorKind::AlreadyExists, "the name is taken"));
            }
            txn.buffer(row.clone()).await
        };
        let claimed = async { self.own().await?.run(claim).await };
        let taken = |error: Error| match error.kind() {
            ErrorKind::AlreadyExists => {
                Status::already_exists(format!("Database already exists: {name}"))
            }
            _ => schema_status(error),
        };
        claimed.await.map(drop).map_err(taken)
    }

    /// Opens a database by its API name.
    ///
    /// # Errors
    /// `NOT_FOUND`, or `FAILED_PRECONDITION` if the database is being restored.
    pub async fn open(&self, name: &DatabaseName) -> Result<Arc<Database>, Status> {
        let text = name.to_string();
        let known = self.open.lock().get(&text).cloned();
        if let Some(known) = known.filter(|known| !known.is_dropped()) {
            return Ok(known);
        }
        let target = match self.target(name).await? {
            Some(target) => target,
            // A concurrent request may have created the database since the first read.
            None => {
                let Some(row) = self.get(&text).await? else {
                    self.check_instance(&name.instance).await?;
                    return Err(failure::no_database(&text));
                };
                row.target.ok_or_else(|| {
                    Status::failed_precondition(format!("Database {text} is being restored"))
                })?
            }
        };
        let opened = match self.databases.open(&target).await {
            Err(error) if error.kind() == ErrorKind::Schema => Err(failure::no_database(&text)),
            opened => opened.map_err(schema_status),
        }?;
        self.open.lock().insert(text, opened.clone());
        Ok(opened)
    }

    /// Finds out whether another server has dropped a database that [`open`](Self::open) has kept.
    pub async fn refresh(&self, name: &DatabaseName) {
        let known = self.open.lock().get(&name.to_string()).cloned();
        if let Some(known) = known {
            known.catalog().await;
        }
    }

    /// Checks that an instance exists.
    ///
    /// # Errors
    /// `NOT_FOUND`.
    pub async fn check_instance(&self, name: &InstanceName) -> Result<(), Status> {
        let text = name.to_string();
        let exists = name.instance == DEFAULT_INSTANCE || self.get(&text).await?.is_some();
        if exists { Ok(()) } else { Err(failure::no_instance(&text)) }
    }

    /// Creates a database for an API name, and returns its name in the universe. That is the last
    /// part of `name` if it is free, and a longer name otherwise.
    ///
    /// # Errors
    /// Fails if a statement is invalid.
    pub async fn create(
        &self,
        name: &DatabaseName,
        dialect: sql::catalog::Dialect,
        ddl: &[Ddl],
    ) -> Result<String, Status> {
        for target in targets(name) {
            if self.is_taken(&target).await? {
                continue;
            }
            match self.databases.create_from(&target, dialect, TIME_ZONE, ddl).await {
                Ok(_) => return Ok(target),
                // Another client may have taken the name since the check. If so, try the next name.
                Err(_) if self.is_taken(&target).await? => {}
                Err(error) => return Err(schema_status(error)),
            }
        }
        Err(Status::resource_exhausted(format!("No name is free for database {name}")))
    }

    async fn is_taken(&self, target: &str) -> Result<bool, Status> {
        let all = self.databases.list().await.map_err(schema_status)?;
        Ok(all.iter().any(|known| known.eq_ignore_ascii_case(target)))
    }

    /// Drops a database from the universe, if it exists.
    pub async fn drop_target(&self, target: &str) -> Result<(), Status> {
        match self.databases.drop_database(target).await {
            Err(error) if self.is_taken(target).await? => Err(schema_status(error)),
            _ => Ok(()),
        }
    }

    /// Drops a database, if it exists. If it is being restored, the restore is cancelled.
    pub async fn drop_database(&self, name: &DatabaseName) -> Result<(), Status> {
        let text = name.to_string();
        if let Some(target) = self.target(name).await? {
            self.drop_target(&target).await?;
        }
        self.open.lock().remove(&text);
        let operations = self.list(&format!("{text}/")).await?;
        for name in operations.iter().map(|operation| &operation.name).chain([&text]) {
            self.delete(name).await?;
        }
        Ok(())
    }
}

/// Whether a database is internal to this crate rather than owned by clients.
pub fn is_internal(database: &str) -> bool {
    let lower = database.to_lowercase();
    lower == REGISTRY || lower.starts_with(BACKUP)
}

/// The candidate names for a new database in the universe, in order of preference.
pub(crate) fn targets(name: &DatabaseName) -> Vec<String> {
    let InstanceName { project, instance } = &name.instance;
    let database = &name.database;
    let longer = [format!("{database}-{instance}"), format!("{database}-{instance}-{project}")];
    let numbered = (2..TARGETS_MAX).map(|number| format!("{database}-{number}"));
    let all = [database.clone()].into_iter().chain(longer).chain(numbered);
    all.filter(|name| tables::databases::check_name(name).is_ok() && !is_internal(name)).collect()
}

fn deletion(name: &str) -> Mutation {
    Mutation::new(MutationKind::Delete, TABLE, &["Name"], vec![name.into()])
}

fn resource(row: sql::Row) -> Resource {
    let mut values = row.into_iter();
    let mut next = || values.next().unwrap_or(Value::Null);
    let text = |value| match value {
        Value::String(text) => Some(text),
        _ => None,
    };
    let name = text(next()).unwrap_or_default();
    let target = text(next());
    let record = match next() {
        Value::Bytes(bytes) => bytes,
        _ => Vec::new(),
    };
    Resource { name, target, record }
}

impl Resource {
    pub fn new(name: &str, target: Option<&str>, record: &impl Message) -> Resource {
        let name = name.to_owned();
        let target = target.map(str::to_owned);
        Resource { name, target, record: record.encode_to_vec() }
    }

    fn write(&self, kind: MutationKind) -> Mutation {
        let Resource { name, target, record } = self;
        let values = vec![name[..].into(), target.as_deref().into(), record.clone().into()];
        Mutation::new(kind, TABLE, &["Name", "Target", "Record"], values)
    }

    /// Decodes the row's message.
    pub fn decode<M: Message + Default>(&self) -> Result<M, Status> {
        let damaged =
            |error| Status::internal(format!("The record of {} is damaged: {error}", self.name));
        M::decode(&self.record[..]).map_err(damaged)
    }
}

/// Converts an error from a schema change.
pub(crate) fn schema_status(error: impl Into<sql::Error>) -> Status {
    failure::status(&error.into(), Request::Schema)
}

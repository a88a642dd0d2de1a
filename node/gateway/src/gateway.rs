//! The state that all services share.

use crate::admin;
use crate::ambient::Ambient;
use crate::convert::failure;
use crate::faults::Faults;
use crate::names::DatabaseName;
use crate::registry::Registry;
use crate::session::transactions::Transactions;
use crate::session::{Named, Sessions};
use crate::stop::Stop;
use crate::users::{Entrance, Visitor};
use crate::web_pages::WebPages;
use sql::Share;
use sql::{Database, Databases};
use std::sync::Arc;
use tables::encoding::Prefix;
use tonic::Status;

/// Handles calls from Cloud Spanner clients. Clones share all state.
#[derive(Clone)]
pub struct Gateway {
    pub(crate) ambient: Arc<Ambient>,
    pub(crate) registry: Arc<Registry>,
    pub(crate) sessions: Arc<Sessions>,
    pub(crate) transactions: Arc<Transactions>,
    pub(crate) faults: Option<Arc<Faults>>,
    /// The task that deletes expired backups holds this lock.
    pub(crate) cleaner: Arc<tokio::sync::Mutex<()>>,
    pub(crate) stop: Arc<Stop>,
    pub(crate) web_pages: Arc<WebPages>,
    /// The runtime for SQL statements, if it is not that of the connections.
    pub(crate) statements: Option<tokio::runtime::Handle>,
    /// The memory for large requests, if it is limited.
    pub(crate) bodies: Option<Arc<crate::bodies::Bodies>>,
    /// Whether each call is logged.
    pub(crate) logs_requests: bool,
    pub(crate) entrance: Option<Entrance>,
    /// The caller, in a gateway from [`of_call`](Self::of_call).
    pub(crate) visitor: Option<Arc<Visitor>>,
}

/// A request's session and its database.
pub(crate) struct Session {
    /// The database, restricted to the privileges of the caller and of the session's role.
    pub database: Arc<Database>,
    /// The database's name in the API.
    pub name: DatabaseName,
    /// The session name, unless the session is multiplexed.
    pub regular: Option<String>,
}

async fn in_role(database: Arc<Database>, role: Option<&str>) -> Result<Arc<Database>, Status> {
    let Some(role) = role else { return Ok(database) };
    database.as_role(role).await.map_err(|error| failure::status(&error, failure::Request::Sql))
}

impl Gateway {
    /// Serves the databases of a universe.
    pub fn new(databases: Arc<Databases>) -> Gateway {
        let ambient = Arc::new(Ambient::new(databases.client().clone()));
        Gateway {
            registry: Arc::new(Registry::new(databases)),
            sessions: Arc::default(),
            transactions: Arc::new(Transactions::new(ambient.random())),
            ambient,
            faults: None,
            cleaner: Arc::default(),
            stop: Arc::default(),
            web_pages: Arc::default(),
            statements: None,
            bodies: None,
            logs_requests: false,
            entrance: None,
            visitor: None,
        }
    }

    /// Enables fault injection in gRPC calls, for testing applications. Clients can then also
    /// request faults with headers.
    #[must_use]
    pub fn with_faults(self, faults: Faults) -> Gateway {
        Gateway { faults: Some(Arc::new(faults)), ..self }
    }

    /// Looks up the session named in a request.
    ///
    /// # Errors
    /// `NOT_FOUND` if the session or its database does not exist. `INVALID_ARGUMENT` if the name is
    /// empty.
    pub(crate) async fn session(&self, name: &str) -> Result<Session, Status> {
        if name.is_empty() {
            return Err(failure::invalid("The request has no session"));
        }
        let named = self.sessions.find(name)?;
        let database = in_role(self.open_of(name, &named).await?, named.role.as_deref()).await?;
        Ok(Session { database, name: named.database, regular: named.regular })
    }

    /// Opens the database of a session with the caller's rights.
    ///
    /// # Errors
    /// `NOT_FOUND` if the database does not exist, or the session has ended with an earlier one.
    pub(crate) async fn open_of(&self, name: &str, named: &Named) -> Result<Arc<Database>, Status> {
        let mut database = self.open_as(&named.database, None).await?;
        if named.is_of_other(&database) {
            self.registry.refresh(&named.database).await;
            database = self.open_as(&named.database, None).await?;
        }
        if named.has_ended(&database) { Err(failure::no_session(name)) } else { Ok(database) }
    }

    /// Opens a database for a new session, with the caller's rights, narrowed to a role if there is one.
    ///
    /// # Errors
    /// `NOT_FOUND` if the database does not exist. `PERMISSION_DENIED` if the role does not exist,
    /// or the caller lacks it.
    pub(crate) async fn open_in_role(
        &self,
        name: &DatabaseName,
        role: Option<&str>,
    ) -> Result<Arc<Database>, Status> {
        self.registry.refresh(name).await;
        in_role(self.open_as(name, None).await?, role).await
    }

    /// Returns the prefix of a session's database, without checking the session's role. Returns
    /// `None` if the session or the database cannot be found.
    pub(crate) async fn database_of(&self, session: &str) -> Option<Prefix> {
        let name = self.sessions.find(session).ok()?.database;
        Some(self.registry.open(&name).await.ok()?.prefix())
    }

    /// Creates a database with the given schema, and its instance, unless they exist. `name` has
    /// the form `projects/P/instances/I/databases/D`.
    ///
    /// # Errors
    /// Returns a message for the user, for example if the name or a statement is invalid.
    pub async fn create_database_if_missing(
        &self,
        name: &str,
        schema: &[String],
    ) -> Result<(), String> {
        let created = async {
            let name = DatabaseName::parse(name)?;
            admin::create_instance_if_missing(self, &name.instance).await?;
            match self.registry.open(&name).await {
                Ok(_) => Ok(()),
                Err(status) if status.code() != tonic::Code::NotFound => Err(status),
                Err(_) => admin::create_database(
                    self,
                    &name,
                    sql::catalog::Dialect::GoogleSql,
                    schema,
                    &[],
                )
                .await
                .map(drop),
            }
        };
        created.await.map_err(|status: Status| status.message().to_owned())
    }

    /// Returns an empty share of the memory of queries, for the messages of a stream.
    pub(crate) fn memory(&self) -> Share {
        self.registry.databases().query_memory().share()
    }
}

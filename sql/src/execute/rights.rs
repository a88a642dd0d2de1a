//! What a session may do if it has a user or a role (U12).
//!
//! ```text
//!   ADMIN, OWNER ──▶ no role: all rows and the schema
//!   READER, roles ─▶ a list of roles, whose privileges `tables` checks for each table
//! ```
//! `SET ROLE` replaces the list by one role that it includes.

use super::database::Database;
use crate::parser::operator::OperatorCommand;
use crate::parser::{Ast, DatabaseCommand, PlacementCommand, SchemaCommand, SetOptions};
use crate::plants;
use crate::query::parsed::Parsed;
use access::{Account, DatabaseId, Level, Rank, Role};
use futures::future::BoxFuture;
use language::postgres::parse::Command;
use proto::plant::has_fault;
use std::sync::Arc;
use tables::Result;
use tables::catalog::PUBLIC;
use tables::catalog::{ALL_READER, ROLE_SEPARATOR};
use tables::{Error, ErrorKind, Prefix};

impl Database {
    /// The list of a user's roles, or `None` if the user needs no role.
    async fn roles_of(&self, user: &Account) -> Result<Option<String>> {
        let database = id_of(self.prefix());
        if user.has(Level::Owner, database) {
            return Ok(None);
        }
        let pin = self.schema.enter().await?;
        let name = |role: &'_ Role| match role {
            Role::System(name) => Some(name.clone()),
            Role::Declared(id) => {
                let mut roles = pin.catalog().objects.iter().filter(|role| role.role().is_some());
                roles.find(|role| role.id == *id).map(|role| role.name.clone())
            }
        };
        let granted = user.grants.get(&database).into_iter().flat_map(|grant| &grant.roles);
        let reader = user.has(Level::Reader, database).then(|| ALL_READER.to_owned());
        Ok(Some(granted.filter_map(name).chain(reader).collect::<Vec<_>>().join(ROLE_SEPARATOR)))
    }

    /// Returns a handle with all rights of its user, or with all rights if it has no user.
    pub(super) async fn widened(&self) -> Result<Arc<Database>> {
        match &self.user {
            Some(user) => self.as_user(user).await,
            None => Ok(self.with_role(None)),
        }
    }

    /// Returns a handle with one role. A user must have that role, or own the database.
    pub(super) async fn narrowed(&self, role: &str) -> Result<Arc<Database>> {
        if role.contains(ROLE_SEPARATOR) || role.eq_ignore_ascii_case(ALL_READER) {
            return Err(Error::new(
                ErrorKind::PermissionDenied,
                format!("role not found: `{role}`"),
            ));
        }
        let role = &self.schema.rights(role).await?.role;
        if let Some(user) = &self.user
            && let Some(own) = self.roles_of(user).await?
        {
            let has_it = !own.is_empty()
                && (role == PUBLIC || self.schema.rights(&own).await?.includes(role));
            if !has_it && !has_fault(plants::ROLE_FROM_SESSION_NAME) {
                return Err(denied(&user.lacks(&format!("the role `{role}`"))));
            }
        }
        Ok(self.with_role(Some(role)))
    }

    /// Rejects statements that need full privileges if the session has a role.
    fn check_role(&self, statement: &Ast) -> Result<()> {
        let Some(role) = &self.role else { return Ok(()) };
        let is_allowed = match statement {
            Ast::Query(_)
            | Ast::Explain { .. }
            | Ast::ExplainChange { .. }
            | Ast::Dml(..)
            | Ast::Partitioned(_)
            | Ast::Session(_) => true,
            Ast::Postgres(command) => !matches!(
                **command,
                Command::Truncate { restarts: true, .. }
                    | Command::Ddl(_)
                    | Command::CreateDatabase(_)
                    | Command::SetForDatabase { .. }
            ),
            Ast::Show(_) | Ast::Schema(SchemaCommand::ShowJobs) => {
                role.split(ROLE_SEPARATOR).any(|role| role == ALL_READER)
            }
            _ => false,
        };
        match &self.user {
            _ if is_allowed => Ok(()),
            Some(user) if !user.has(Level::Owner, id_of(self.prefix())) => {
                Err(denied(&user.lacks("OWNER on the database")))
            }
            _ => {
                let message = format!("role `{role}` can only run queries and changes of rows");
                Err(Error::new(ErrorKind::PermissionDenied, message)
                    .with_hint("run other statements in a session without a role"))
            }
        }
    }
}

#[doc(hidden)]
impl Database {
    /// Returns a handle whose sessions and transactions have only the rights of a user.
    ///
    /// # Errors
    /// The catalog cannot be read.
    pub fn as_user<'a>(&'a self, user: &'a Arc<Account>) -> BoxFuture<'a, Result<Arc<Database>>> {
        Box::pin(async move {
            let role = self.roles_of(user).await?.map(Arc::from);
            let name = Some(user.user.name.clone());
            let caller =
                Arc::new(crate::query::Caller { database: self.name().into(), user: name });
            Ok(Arc::new(Database { role, user: Some(user.clone()), caller, ..self.copy() }))
        })
    }

    /// Checks that the handle's user has some right in the database.
    ///
    /// # Errors
    /// `PermissionDenied`.
    pub fn check_entry(&self) -> Result<()> {
        match (&self.user, self.role.as_deref()) {
            (Some(user), Some("")) => {
                let right = format!("READER, OWNER or a role in database `{}`", self.name());
                Err(denied(&user.lacks(&right)))
            }
            _ => Ok(()),
        }
    }

    /// The id of the handle's user, and its roles.
    pub fn acts_as(&self) -> Option<(u64, Option<&str>)> {
        self.user.as_ref().map(|account| (account.user.id, self.role.as_deref()))
    }

    /// Checks that a session may run this kind of statement. Privileges on tables are checked when
    /// it runs.
    ///
    /// # Errors
    /// `PermissionDenied`.
    pub async fn check_rights(&self, parsed: &Parsed) -> Result<()> {
        let statement = parsed.statement();
        let Some(user) = &self.user else { return self.check_role(statement) };
        let owns = async |name: &Option<crate::parser::Name>| {
            let database = match name {
                Some(name) => self.databases.prefix_of(&name.text).await?,
                None => self.prefix(),
            };
            let is_owner = user.has(Level::Owner, id_of(database));
            if is_owner { Ok(()) } else { Err(denied(&user.lacks("OWNER on the database"))) }
        };
        match statement {
            // A user without any grant must be able to leave, and to change the password.
            Ast::User(_) | Ast::Database(DatabaseCommand::Show | DatabaseCommand::Use(_)) => {
                return Ok(());
            }
            // They reach only the user's own sessions.
            Ast::Operator(OperatorCommand::ShowSessions | OperatorCommand::CancelSession(_)) => {
                return Ok(());
            }
            Ast::Database(
                DatabaseCommand::SetSwitch { database, .. }
                | DatabaseCommand::Tune { database, others: None, .. },
            )
            | Ast::Placement(PlacementCommand::SetOptions(SetOptions {
                database,
                retention: None,
                placement: None,
                ..
            })) => owns(database).await?,
            Ast::Placement(PlacementCommand::ShowRanges(_) | PlacementCommand::ShowPlacements) => {}
            Ast::Database(_) | Ast::Placement(_) | Ast::Operator(_) => {
                user.check_rank(Rank::Admin).map_err(|error| denied(&error))?;
            }
            Ast::Postgres(command) if let Command::SetForDatabase { database, .. } = &**command => {
                owns(database).await?
            }
            Ast::Postgres(command) if matches!(**command, Command::CreateDatabase(_)) => {
                user.check_rank(Rank::Admin).map_err(|error| denied(&error))?;
            }
            _ => {}
        }
        self.check_entry()?;
        self.check_role(statement)
    }
}

pub(crate) fn id_of(database: Prefix) -> DatabaseId {
    DatabaseId::of(database.as_bytes())
}

fn denied(error: &access::Error) -> Error {
    Error::new(ErrorKind::PermissionDenied, error.to_string())
}

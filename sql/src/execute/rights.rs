//! What a session may do if it has a user or a role (U12).
//!
//! ```text
//!   ADMIN, OWNER ──▶ no role: all rows and the schema
//!   READER, roles ─▶ a list of roles, whose privileges `tables` checks for each table
//! ```
//! `SET ROLE` replaces the list by one role that it includes. Every interface that runs SQL for a
//! caller asks [`Database::check_rights`].

use super::database::Database;
use crate::parser::operator::OperatorCommand;
use crate::parser::{Ast, DatabaseCommand, Name, PlacementCommand, SchemaCommand, SetOptions};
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
        let need = Need::of(parsed.statement());
        if let Some(user) = &self.user {
            match need {
                Need::SignIn => return Ok(()),
                Need::Admin if !has_fault(plants::OWNER_ADMINISTERS) => {
                    user.check_rank(Rank::Admin).map_err(|error| denied(&error))?;
                }
                Need::Owner(Some(other)) => {
                    check_owner(user, self.databases.prefix_of(&other.text).await?)?;
                }
                _ => {}
            }
            self.check_entry()?;
        }
        let Some(role) = &self.role else { return Ok(()) };
        let reads_all = || role.split(ROLE_SEPARATOR).any(|role| role == ALL_READER);
        if matches!(need, Need::Entry) || matches!(need, Need::Reader) && reads_all() {
            return Ok(());
        }
        self.user.iter().try_for_each(|user| check_owner(user, self.prefix()))?;
        let message = format!("role `{role}` can only run queries and changes of rows");
        Err(Error::new(ErrorKind::PermissionDenied, message)
            .with_hint("run other statements in a session without a role"))
    }
}

/// The right that a kind of statement needs. [`Rights`](tables::catalog::Rights) then checks each
/// table that it uses.
#[derive(Clone, Copy)]
enum Need<'s> {
    /// Any user may run it, even without a grant. It reaches only the user's own account and
    /// sessions, or `access` checks it.
    SignIn,
    /// Any grant in the database.
    Entry,
    Reader,
    /// `OWNER` on the session's database, and on another one that the statement names.
    Owner(Option<&'s Name>),
    Admin,
}

impl Need<'_> {
    /// Each list names the kinds that need less, so a new kind needs the most until it is added.
    fn of(statement: &Ast) -> Need<'_> {
        use {Command as C, DatabaseCommand as D, OperatorCommand as O, PlacementCommand as P};
        match statement {
            Ast::User(_)
            | Ast::Database(D::Show | D::Use(_))
            | Ast::Operator(O::ShowSessions | O::CancelSession(_)) => Need::SignIn,
            Ast::Query(_)
            | Ast::Explain { .. }
            | Ast::ExplainChange { .. }
            | Ast::Dml(..)
            | Ast::Partitioned(_)
            | Ast::Session(_) => Need::Entry,
            Ast::Show(_) | Ast::Schema(SchemaCommand::ShowJobs) => Need::Reader,
            Ast::Schema(_)
            | Ast::Batch(_)
            | Ast::Placement(P::ShowRanges(_) | P::ShowPlacements) => Need::Owner(None),
            Ast::Database(
                D::SetSwitch { database, .. } | D::Tune { database, others: None, .. },
            )
            | Ast::Placement(P::SetOptions(SetOptions {
                database,
                retention: None,
                placement: None,
                ..
            })) => Need::Owner(database.as_ref()),
            Ast::Database(_) | Ast::Placement(_) | Ast::Operator(_) => Need::Admin,
            Ast::Postgres(command) => match &**command {
                C::Nothing
                | C::Set { .. }
                | C::SetDefaults(_)
                | C::Show(_)
                | C::SetConstraints { .. }
                | C::ResetAll
                | C::DiscardAll
                | C::DiscardSequences
                | C::DiscardTemporary
                | C::Prepare { .. }
                | C::Execute { .. }
                | C::Deallocate(_)
                | C::Declare { .. }
                | C::Fetch { .. }
                | C::Close(_)
                | C::Copy(_)
                | C::Truncate { restarts: false, .. }
                | C::Lock { .. } => Need::Entry,
                C::Truncate { .. } | C::Ddl(_) => Need::Owner(None),
                C::SetForDatabase { database, .. } => Need::Owner(database.as_ref()),
                C::CreateDatabase(_) => Need::Admin,
            },
        }
    }
}

fn check_owner(user: &Account, database: Prefix) -> Result<()> {
    let is_owner = user.has(Level::Owner, id_of(database));
    if is_owner { Ok(()) } else { Err(denied(&user.lacks("OWNER on the database"))) }
}

pub(crate) fn id_of(database: Prefix) -> DatabaseId {
    DatabaseId::of(database.as_bytes())
}

fn denied(error: &access::Error) -> Error {
    Error::new(ErrorKind::PermissionDenied, error.to_string())
}

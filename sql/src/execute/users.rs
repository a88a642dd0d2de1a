//! Runs statements about users. Secrets stay in this process: a server gets only verifiers and
//! digests.

use super::database::Database;
use super::databases::Databases;
use super::rights::id_of;
use crate::parser::user::{self, Right, UserCommand, UserOptions};
use crate::query::result::{Command, ResultSet};
use access::{
    Account, Change, Level, NewUser, Rank, Reply, Request, Role, Secret, Token, Verifier,
};
use futures::future::BoxFuture;
use std::sync::Arc;
use tables::Result;
use tables::catalog::is_system;
use tables::{Error, ErrorKind, Row, Value, timestamp_text};

/// Executes a request about users. The account is that of the session's user, if it has one.
pub type UserService = Arc<
    dyn Fn(Option<Arc<Account>>, Request) -> BoxFuture<'static, Result<Reply, access::Error>>
        + Send
        + Sync,
>;

#[doc(hidden)]
impl Databases {
    /// Sets what executes statements about users.
    pub fn set_user_service(&self, service: UserService) {
        *self.users.lock() = Some(service);
    }

    /// Replaces what executes statements about users by a function of it.
    pub fn wrap_user_service(&self, wrap: impl FnOnce(UserService) -> UserService) {
        let mut service = self.users.lock();
        *service = service.take().map(wrap);
    }
}

#[doc(hidden)]
impl Database {
    /// Executes a request about users, with the rights of this handle or connection.
    ///
    /// # Errors
    /// The request is refused or fails.
    pub async fn manage_users(&self, request: Request) -> Result<Reply> {
        let service = self.databases.users.lock().clone();
        let service = service.ok_or_else(|| Error::unsupported("this universe has no users"))?;
        service(self.user.clone(), request).await.map_err(convert)
    }
}

pub(super) async fn run(database: &Database, command: &UserCommand) -> Result<ResultSet> {
    let alter = |user: String, changes| Request::Alter { user, changes };
    let mut shown = None;
    let (tag, request) = match command.clone() {
        UserCommand::Create { user: name, if_not_exists, options } => {
            let rank = options.rank.map(rank).unwrap_or_default();
            let user = NewUser { name, rank, password: verifier(&options)?.flatten() };
            (Command::CreateRole, Request::Create { user, if_not_exists })
        }
        UserCommand::Alter { user, options } => {
            let password = verifier(&options)?.map(Change::Password);
            let rank = options.rank.map(rank).map(Change::Rank);
            (Command::Alter, alter(user, password.into_iter().chain(rank).collect()))
        }
        UserCommand::Drop { user, if_exists } => {
            (Command::DropRole, Request::Drop { user, if_exists })
        }
        UserCommand::Grant { user, right, is_revoked } => {
            let tag = if is_revoked { Command::Revoke } else { Command::Grant };
            (tag, alter(user, grants(database, right, is_revoked).await?))
        }
        UserCommand::CreateToken { user, token, until } => {
            if until.is_some_and(|until| database.client.now().is_ok_and(|now| now.after(until))) {
                return Err(Error::schema("the time after VALID UNTIL has passed"));
            }
            let digest = shown.insert(Secret::random()).digest();
            (Command::Show, alter(user, vec![Change::CreateToken(token, Token { digest, until })]))
        }
        UserCommand::DropToken { user, token } => {
            (Command::Alter, alter(user, vec![Change::DropToken(token)]))
        }
        UserCommand::Show => (Command::Show, Request::List),
        UserCommand::ShowHistory => (Command::Show, Request::History),
    };
    Ok(match (database.manage_users(request).await?, shown) {
        (Reply::Done, None) => ResultSet::done(tag),
        (Reply::Done, Some(secret)) => {
            ResultSet::texts(tag, &["token"], vec![vec![secret.reveal().into()]])
        }
        (Reply::Accounts(accounts), _) => {
            let mut rows = Vec::new();
            for account in &accounts {
                rows.push(describe(&database.databases, account).await?);
            }
            ResultSet::texts(tag, &["user", "rank", "password", "grants", "tokens"], rows)
        }
        (Reply::History(past), _) => {
            let row = |past: access::PastChange| {
                vec![timestamp_text(past.at).into(), past.by.into(), past.action.into()]
            };
            ResultSet::texts(tag, &["time", "by", "change"], past.into_iter().map(row).collect())
        }
    })
}

fn rank(rank: user::Rank) -> Rank {
    match rank {
        user::Rank::Member => Rank::Member,
        user::Rank::Monitor => Rank::Monitor,
        user::Rank::Admin => Rank::Admin,
    }
}

fn verifier(options: &UserOptions) -> Result<Option<Option<Verifier>>> {
    let verifier = |password: &Option<String>| password.as_deref().map(Verifier::new).transpose();
    options.password.as_ref().map(verifier).transpose().map_err(convert)
}

/// Resolves the names of databases or roles.
async fn grants(database: &Database, right: Right, is_revoked: bool) -> Result<Vec<Change>> {
    let mut changes = Vec::new();
    match right {
        Right::Databases { is_owner, names } => {
            let level = if is_owner { Level::Owner } else { Level::Reader };
            for name in names {
                let named = database.databases.known.find(&name).await?;
                let database = (named.name, id_of(named.prefix));
                changes.push(Change::Level { database, level, is_revoked });
            }
        }
        Right::Roles(names) => {
            let catalog = database.catalog().await;
            for name in names {
                let role = match catalog.objects.role(&name) {
                    _ if is_system(&name) => Role::System(name.to_lowercase()),
                    Some((role, _)) => Role::Declared(role.id),
                    None => return Err(Error::unknown_object("role", &name)),
                };
                let database = (database.name().to_owned(), id_of(database.prefix()));
                changes.push(Change::Role { database, role: (name, role), is_revoked });
            }
        }
    }
    Ok(changes)
}

/// A row of `SHOW USERS`.
async fn describe(databases: &Databases, Account { user, grants }: &Account) -> Result<Row> {
    let mut rights = Vec::new();
    let all = if grants.is_empty() { Vec::new() } else { databases.known.list().await? };
    for named in all {
        let Some(grant) = grants.get(&id_of(named.prefix)) else { continue };
        let mut own = Vec::from_iter(grant.level.map(|level| format!("{level:?}").to_uppercase()));
        for role in &grant.roles {
            own.extend(role_name(databases, &named.name, role).await);
        }
        rights.extend((!own.is_empty()).then(|| format!("{}: {}", named.name, own.join(", "))));
    }
    let token = |(name, token): (&String, &Token)| match token.until {
        Some(until) => format!("{name} until {}", timestamp_text(until)),
        None => name.clone(),
    };
    let list = |items: Vec<String>| Value::from((!items.is_empty()).then(|| items.join("; ")));
    Ok(vec![
        user.name.clone().into(),
        format!("{:?}", user.rank).to_uppercase().into(),
        if user.password.is_some() { "YES" } else { "NO" }.into(),
        list(rights),
        list(user.tokens.iter().map(token).collect()),
    ])
}

/// The name of a role, unless it was dropped. A user who cannot read the catalog gets its id.
async fn role_name(databases: &Databases, database: &str, role: &Role) -> Option<String> {
    let id = match role {
        Role::System(name) => return Some(name.clone()),
        Role::Declared(id) => *id,
    };
    let entered = async { databases.known.open(database).await?.1.enter().await };
    let Ok(pin) = entered.await else { return Some(format!("role {id}")) };
    pin.catalog().objects.iter().find(|role| role.id == id).map(|role| role.name.clone())
}

pub(crate) fn convert(error: access::Error) -> Error {
    use access::Error as E;
    match error {
        E::Universe(error) => error.into(),
        E::Invalid(_) => Error::schema(error.to_string()),
        E::Denied(_) | E::Unauthenticated(_) => {
            Error::new(ErrorKind::PermissionDenied, error.to_string())
        }
        E::Throttled(_) | E::Unread => Error::new(ErrorKind::Unavailable, error.to_string()),
    }
}

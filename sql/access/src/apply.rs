//! Executes a [`Request`]: checks who asks, and changes the rows in one transaction.

use crate::Error;
use crate::account::{Account, DatabaseId, Grant, Level, Rank, User};
use crate::request::{Change, NewUser, PastChange, Reply, Request};
use crate::rows::{self, Accounts};
use crate::secret::{Verifier, random};
use futures::future::BoxFuture;
use proto::request::LockMode;
use proto::root_rows;
use serde::Deserialize;
use std::collections::BTreeMap;
use truetime::Timestamp;
use txn::client::{Client, ReadWrite, TimestampBound};

/// The longest name of a user or token. A user's name is a label of a DNS name (U10).
const NAME_MAX: usize = 63;
const USERS_MAX: usize = 10_000;
/// The maximum number of tokens of one user.
const TOKENS_MAX: usize = 100;
/// The record of a schema change keeps this many characters.
const ACTION_MAX: usize = 1_000;

/// Who makes a request.
#[derive(Clone, Copy, Debug)]
pub struct Actor<'a> {
    /// The caller's rights, as its listener has found them.
    pub account: &'a Account,
    /// The caller's name in the history.
    pub name: &'a str,
}

/// What a universe does before its first user commits (U4).
pub trait BeforeFirstUser: Sync {
    /// Raises the level, and records in every data folder that there are users. Returns a check
    /// for the transaction, which fails if a folder was missed.
    fn prepare(&self) -> BoxFuture<'_, Result<Check<'_>, Error>>;
}

/// A check that runs in the transaction that creates the first user.
pub type Check<'a> = Box<dyn Fn(ReadWrite) -> BoxFuture<'a, Result<(), Error>> + Send + Sync + 'a>;

/// Executes a request.
///
/// # Errors
/// `Denied` if the actor may not make it, `Invalid` if it breaks a rule, or the universe's error.
pub fn apply<'a>(
    client: &'a Client,
    universe: &'a dyn BeforeFirstUser,
    actor: Actor<'a>,
    request: &'a Request,
) -> BoxFuture<'a, Result<Reply, Error>> {
    Box::pin(async move {
        permit(actor.account, request)?;
        let snapshot = client.snapshot(TimestampBound::Strong)?;
        let history = match request {
            Request::History => Some(rows::history()),
            Request::SchemaHistory => Some(rows::schema_history()),
            Request::NoteSchemaChange { at, .. } => return note(client, actor, *at, request).await,
            _ => None,
        };
        if let Some(range) = history {
            let past = snapshot.scan_all(&range).await?;
            return past.iter().map(rows::decode).collect::<Result<_, _>>().map(Reply::History);
        }
        let mut accounts = rows::accounts(&snapshot.scan_all(&rows::range()).await?)?;
        if *request == Request::List {
            return Ok(Reply::Accounts(visible(accounts, actor.account)));
        }
        // Try the change first, so that an invalid one leaves no trace in the folders.
        let had_none = accounts.is_empty();
        change(&mut accounts, request)?;
        let is_first = had_none && !accounts.is_empty();
        let check = if is_first { Some(universe.prepare().await?) } else { None };
        let check = &check;
        let write = |txn: ReadWrite| async move {
            if let Some(check) = check {
                check(txn.clone()).await?;
            }
            write(client, &txn, actor, request).await
        };
        client.run(write).await.map(|_| Reply::Done)
    })
}

/// Stores the record of a schema change.
async fn note(
    client: &Client,
    actor: Actor<'_>,
    at: Timestamp,
    request: &Request,
) -> Result<Reply, Error> {
    let by = actor.account.name().unwrap_or_default().to_owned();
    let record =
        PastChange { at, by, action: request.to_string().chars().take(ACTION_MAX).collect() };
    let row = &(rows::schema_change_key(at, client.unique()), rows::encode(&record));
    let write = |txn: ReadWrite| async move {
        txn.put(row.0.clone(), row.1.clone());
        Ok::<_, Error>(Reply::Done)
    };
    Ok(client.run(write).await?.0)
}

/// Reads the users from the root group's rows, with their secrets, for a backup.
///
/// # Errors
/// A row is damaged.
pub fn saved_accounts(rows: &[proto::keys::Row]) -> Result<Vec<Account>, Error> {
    Ok(rows::accounts(rows)?.into_values().collect())
}

/// Administrators may do everything. Other users may see themselves, and change their own password
/// and tokens.
fn permit(account: &Account, request: &Request) -> Result<(), Error> {
    let is_credential = |change: &Change| {
        matches!(change, Change::Password(_) | Change::CreateToken(..) | Change::DropToken(_))
    };
    match request {
        Request::List => Ok(()),
        Request::NoteSchemaChange { database, .. } if account.has(Level::Owner, database.1) => {
            Ok(())
        }
        Request::Alter { user, changes }
            if account.name() == Some(user) && changes.iter().all(is_credential) =>
        {
            Ok(())
        }
        _ => account.check_rank(Rank::Admin),
    }
}

fn visible(accounts: Accounts, viewer: &Account) -> Vec<Account> {
    let is_visible = |account: &Account| viewer.is_admin() || account.user.id == viewer.user.id;
    let mut visible: Vec<Account> = accounts.into_values().filter(is_visible).collect();
    for user in visible.iter_mut().map(|account| &mut account.user) {
        user.password = user.password.as_ref().map(|_| Verifier::invented(&user.name));
    }
    visible
}

async fn write(
    client: &Client,
    txn: &ReadWrite,
    actor: Actor<'_>,
    request: &Request,
) -> Result<(), Error> {
    if let Request::Alter { changes, .. } = request {
        for change in changes {
            if let Change::Level { database, .. } | Change::Role { database, .. } = change {
                lock_database(txn, database).await?;
            }
        }
    }
    let mut accounts = rows::accounts(&txn.scan_all(&rows::range(), LockMode::Exclusive).await?)?;
    if let Some(name) = actor.account.name() {
        // The listener's copy may be a second old. A user who was just dropped or demoted must not use
        // that second to regain access.
        let now = accounts.get(name).filter(|now| now.user.id == actor.account.user.id);
        permit(now.ok_or_else(|| Error::Denied(format!("user `{name}` was dropped")))?, request)?;
    }
    let before = rows::of(&accounts);
    change(&mut accounts, request)?;
    let after = rows::of(&accounts);
    if after == before {
        return Ok(());
    }
    before.keys().filter(|key| !after.contains_key(*key)).for_each(|key| txn.delete(key.clone()));
    for (key, value) in after.into_iter().filter(|(key, value)| before.get(key) != Some(value)) {
        txn.put(key, value);
    }
    let at = client.now()?.latest();
    let record = PastChange { at, by: actor.name.to_owned(), action: request.to_string() };
    txn.put(rows::change_key(at, client.unique()), rows::encode(&record));
    Ok(())
}

/// Locks a database's name, so that a grant cannot outlive a concurrent drop (U1).
async fn lock_database(txn: &ReadWrite, (name, id): &(String, DatabaseId)) -> Result<(), Error> {
    #[derive(Deserialize)]
    struct Named {
        prefix: String,
    }
    if *id == DatabaseId::MAIN {
        return Ok(());
    }
    let row = txn.get(&root_rows::key(root_rows::DATABASE, name.to_lowercase().as_bytes())).await?;
    match row.and_then(|row| serde_json::from_slice::<Named>(&row).ok()) {
        Some(named) if named.prefix == format!("{:08x}", id.0) => Ok(()),
        _ => Err(Error::Invalid(format!("database `{name}` does not exist"))),
    }
}

fn change(accounts: &mut Accounts, request: &Request) -> Result<(), Error> {
    let had_none = accounts.is_empty();
    let unknown = |user: &str| Error::Invalid(format!("user `{user}` does not exist"));
    match request {
        Request::List
        | Request::History
        | Request::NoteSchemaChange { .. }
        | Request::SchemaHistory => {}
        Request::Init(_) | Request::Restore(_) if !had_none => {
            return Err(Error::Invalid("the universe already has users".into()));
        }
        Request::Init(users) => users.iter().try_for_each(|user| create(accounts, user))?,
        Request::Restore(saved) => {
            accounts
                .extend(saved.iter().map(|account| (account.user.name.clone(), account.clone())));
        }
        Request::Create { user, if_not_exists: true } if accounts.contains_key(&user.name) => {}
        Request::Create { user, .. } => create(accounts, user)?,
        Request::Drop { user, if_exists } => {
            if accounts.remove(user).is_none() && !if_exists {
                return Err(unknown(user));
            }
        }
        Request::Alter { user, changes } => {
            let account = accounts.get_mut(user).ok_or_else(|| unknown(user))?;
            changes.iter().try_for_each(|change| alter(account, change))?;
        }
    }
    // U3
    if accounts.values().any(Account::is_admin) || had_none && accounts.is_empty() {
        Ok(())
    } else if had_none {
        Err(Error::Invalid("the first user turns access control on, and must be ADMIN".into()))
    } else {
        Err(Error::Invalid("the last administrator cannot be dropped or demoted".into()))
    }
}

fn create(accounts: &mut Accounts, new: &NewUser) -> Result<(), Error> {
    let NewUser { name, rank, password } = new.clone();
    check_name("user", &name)?;
    if accounts.contains_key(&name) {
        return Err(Error::Invalid(format!("user `{name}` already exists")));
    }
    if accounts.len() >= USERS_MAX {
        return Err(Error::Invalid(format!("a universe can have at most {USERS_MAX} users")));
    }
    // The id of the unlimited account is 0.
    let id = u64::from_be_bytes(random()).max(1);
    let user = User { name: name.clone(), id, rank, password, ..User::default() };
    accounts.insert(name, Account { user, grants: BTreeMap::new() });
    Ok(())
}

fn alter(Account { user, grants }: &mut Account, change: &Change) -> Result<(), Error> {
    let invalid = |what: String| Err(Error::Invalid(format!("user `{}` {what}", user.name)));
    match change.clone() {
        Change::Rank(rank) => user.rank = rank,
        Change::Password(password) => user.password = password,
        Change::CreateToken(name, _) if user.tokens.contains_key(&name) => {
            return invalid(format!("already has a token `{name}`"));
        }
        Change::CreateToken(..) if user.tokens.len() >= TOKENS_MAX => {
            return invalid(format!("can have at most {TOKENS_MAX} tokens"));
        }
        Change::CreateToken(name, token) => {
            check_name("token", &name)?;
            user.tokens.insert(name, token);
        }
        Change::DropToken(name) if !user.tokens.contains_key(&name) => {
            return invalid(format!("has no token `{name}`"));
        }
        Change::DropToken(name) => drop(user.tokens.remove(&name)),
        Change::Level { database: (_, id), level, is_revoked } => {
            let own = &mut grants.entry(id).or_default().level;
            *own = match (is_revoked, *own) {
                (false, _) => (*own).max(Some(level)),
                (true, Some(Level::Owner)) if level == Level::Reader => {
                    return invalid("is OWNER, which includes READER; revoke OWNER".into());
                }
                (true, _) => own.filter(|own| *own != level),
            };
        }
        Change::Role { database: (_, id), role: (_, role), is_revoked } => {
            let roles = &mut grants.entry(id).or_default().roles;
            if is_revoked {
                roles.remove(&role)
            } else {
                roles.insert(role)
            };
        }
    }
    grants.retain(|_, grant| *grant != Grant::default());
    Ok(())
}

fn check_name(kind: &str, name: &str) -> Result<(), Error> {
    let fits =
        |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"_-".contains(&byte);
    if (1..=NAME_MAX).contains(&name.len()) && name.bytes().all(fits) {
        return Ok(());
    }
    Err(Error::Invalid(format!(
        "the name of a {kind} has 1 to {NAME_MAX} ASCII letters, digits, `_` and `-`"
    )))
}

//! Users and their rights.

use crate::Error;
use crate::secret::{Digest, Verifier};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};
use truetime::Timestamp;

/// The fields of a stored record that only newer programs know. A change keeps them.
type Unknown = BTreeMap<String, serde_json::Value>;

/// A database, as the number that its key prefix spells. `main` has the number 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DatabaseId(pub u32);

impl DatabaseId {
    /// The database `main`.
    pub const MAIN: DatabaseId = DatabaseId(0);

    /// The database with this key prefix, which is empty for `main`.
    pub fn of(prefix: &[u8]) -> DatabaseId {
        DatabaseId(prefix.first_chunk().copied().map_or(0, u32::from_be_bytes))
    }
}

/// What a user may do in the whole universe.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Rank {
    /// Only what is granted.
    #[default]
    Member,
    /// May also read the cluster's status.
    Monitor,
    /// May do everything.
    Admin,
}

/// What a user may do with a whole database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    /// May read everything, without locks.
    Reader,
    /// May also write, and change the schema.
    Owner,
}

/// A role of a database.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Role {
    /// A declared role, by its id. A database never gives an id to another role.
    Declared(u32),
    /// A system role, which has only a name.
    System(String),
}

/// A user's rights in one database.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// The right to the whole database, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level: Option<Level>,
    /// The roles. They count only where a server runs the SQL.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub roles: BTreeSet<Role>,
    #[serde(flatten)]
    unknown: Unknown,
}

/// A token of a user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// The digest of the secret.
    pub digest: Digest,
    /// The end of its validity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
}

/// A user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    /// The name, in lower case.
    pub name: String,
    /// Distinguishes the user from a dropped one with the same name.
    pub id: u64,
    /// The rights in the whole universe.
    pub rank: Rank,
    /// The verifier of the password, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<Verifier>,
    /// The tokens by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tokens: BTreeMap<String, Token>,
    #[serde(flatten)]
    pub(crate) unknown: Unknown,
}

/// A user with all grants.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// The user.
    pub user: User,
    /// The rights in databases.
    pub grants: BTreeMap<DatabaseId, Grant>,
}

impl Account {
    /// An administrator without a name. It stands for a node, a local caller without TLS (U6), and
    /// every caller of a universe without users (U2).
    pub fn unlimited() -> Arc<Account> {
        static UNLIMITED: LazyLock<Arc<Account>> = LazyLock::new(|| {
            let user = User { rank: Rank::Admin, ..User::default() };
            Arc::new(Account { user, grants: BTreeMap::new() })
        });
        UNLIMITED.clone()
    }

    /// The user's name, unless the account is [unlimited](Self::unlimited).
    pub fn name(&self) -> Option<&str> {
        Some(&self.user.name[..]).filter(|name| !name.is_empty())
    }

    /// Whether the account may do everything.
    pub fn is_admin(&self) -> bool {
        self.user.rank == Rank::Admin
    }

    /// Whether the account has at least this right to a whole database.
    pub fn has(&self, level: Level, database: DatabaseId) -> bool {
        self.is_admin() || self.grants.get(&database).is_some_and(|own| own.level >= Some(level))
    }

    /// Checks that the account has at least this rank.
    ///
    /// # Errors
    /// `Denied`.
    pub fn check_rank(&self, rank: Rank) -> Result<(), Error> {
        let needed = if rank == Rank::Admin { "ADMIN" } else { "MONITOR or ADMIN" };
        if self.user.rank >= rank { Ok(()) } else { Err(self.lacks(needed)) }
    }

    /// The refusal of a request that needs this right.
    pub fn lacks(&self, right: &str) -> Error {
        Error::Denied(format!("user `{}` needs {right} for this", self.user.name))
    }

    /// Whether this is the same user as `earlier`, and has lost no right since.
    pub fn covers(&self, earlier: &Account) -> bool {
        let is_kept = |(database, old): (&DatabaseId, &Grant)| {
            let new = self.grants.get(database);
            self.has(Level::Owner, *database)
                || new
                    .is_some_and(|new| new.level >= old.level && new.roles.is_superset(&old.roles))
        };
        self.user.id == earlier.user.id
            && self.user.rank >= earlier.user.rank
            && earlier.grants.iter().all(is_kept)
    }
}

/// All users of a universe.
#[derive(Debug, Default)]
pub(crate) struct Users {
    pub by_name: BTreeMap<String, Arc<Account>>,
    /// The owner of each token, and the end of its validity.
    pub by_token: BTreeMap<Digest, (Arc<Account>, Option<Timestamp>)>,
}

impl Users {
    pub fn new(accounts: impl IntoIterator<Item = Account>) -> Users {
        let mut users = Users::default();
        for account in accounts.into_iter().map(Arc::new) {
            for token in account.user.tokens.values() {
                users.by_token.insert(token.digest.clone(), (account.clone(), token.until));
            }
            users.by_name.insert(account.user.name.clone(), account);
        }
        users
    }
}

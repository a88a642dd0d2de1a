//! What a statement asks about users. A request contains verifiers and digests, never a secret.

use crate::account::{Account, DatabaseId, Level, Rank, Role, Token};
use crate::secret::Verifier;
use serde::{Deserialize, Serialize};
use std::fmt;
use truetime::Timestamp;

/// A request about users.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Lists all accounts for an administrator, and otherwise the caller's own.
    List,
    /// Lists the past changes.
    History,
    /// Creates the first users in one transaction. Fails if the universe has users (U3).
    Init(Vec<NewUser>),
    /// Creates a user.
    Create {
        /// The user.
        user: NewUser,
        /// Whether an existing user is no error.
        if_not_exists: bool,
    },
    /// Drops a user with all grants and tokens.
    Drop {
        /// The user's name.
        user: String,
        /// Whether a missing user is no error.
        if_exists: bool,
    },
    /// Changes a user.
    Alter {
        /// The user's name.
        user: String,
        /// The changes, which are made together.
        changes: Vec<Change>,
    },
    /// Creates the users of a backup, in a universe that has none (Y12).
    Restore(Vec<Account>),
    /// Records a change of a schema that the caller has made (Y12).
    NoteSchemaChange {
        /// The database, by name and id.
        database: (String, DatabaseId),
        /// When the change took effect.
        at: Timestamp,
        /// Its statements.
        text: String,
    },
    /// Lists those records, oldest first.
    SchemaHistory,
}

/// A user to create.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewUser {
    /// The name, in lower case.
    pub name: String,
    /// The rank.
    pub rank: Rank,
    /// The verifier of the password, if there is one.
    pub password: Option<Verifier>,
}

/// A change of one user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Sets the rank.
    Rank(Rank),
    /// Sets or removes the password.
    Password(Option<Verifier>),
    /// Adds a token with this name.
    CreateToken(String, Token),
    /// Removes the token with this name.
    DropToken(String),
    /// Grants or revokes a right to a whole database.
    Level {
        /// The database's name and prefix.
        database: (String, DatabaseId),
        /// The right.
        level: Level,
        /// Whether it is revoked.
        is_revoked: bool,
    },
    /// Grants or revokes a role.
    Role {
        /// The database's name and prefix.
        database: (String, DatabaseId),
        /// The role's name and id.
        role: (String, Role),
        /// Whether it is revoked.
        is_revoked: bool,
    },
}

/// The answer to a [`Request`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The change is committed.
    Done,
    /// The accounts, sorted by name. A password's verifier is replaced by a useless one.
    Accounts(Vec<Account>),
    /// The past changes, oldest first.
    History(Vec<PastChange>),
}

/// The record of a change, which its transaction writes (U17).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastChange {
    /// When it was requested.
    pub at: Timestamp,
    /// Who has requested it.
    pub by: String,
    /// What was changed.
    pub action: String,
}

impl Request {
    /// Whether the request leaves all users as they are.
    pub fn changes_no_user(&self) -> bool {
        use Request::{History, List, NoteSchemaChange, SchemaHistory};
        matches!(self, List | History | NoteSchemaChange { .. } | SchemaHistory)
    }

    /// The users that the request creates.
    pub fn new_users(&self) -> &[NewUser] {
        match self {
            Request::Init(users) => users,
            Request::Create { user, .. } => std::slice::from_ref(user),
            _ => &[],
        }
    }
}

/// Describes the request for logs.
impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts: Vec<String> = match self {
            Request::List => vec!["SHOW USERS".into()],
            Request::History => vec!["SHOW USER HISTORY".into()],
            Request::Init(_) | Request::Create { .. } => {
                let create =
                    |user: &NewUser| format!("CREATE USER {}{}", user.name, rank(user.rank));
                self.new_users().iter().map(create).collect()
            }
            Request::Restore(accounts) => vec![format!("restore {} users", accounts.len())],
            Request::NoteSchemaChange { database, text, .. } => {
                vec![format!("{}: {text}", database.0)]
            }
            Request::SchemaHistory => vec!["SHOW SCHEMA HISTORY".into()],
            Request::Drop { user, .. } => vec![format!("DROP USER {user}")],
            Request::Alter { user, changes } => {
                changes.iter().map(|change| describe(user, change)).collect()
            }
        };
        f.write_str(&parts.join("; "))
    }
}

fn rank(rank: Rank) -> &'static str {
    match rank {
        Rank::Member => "",
        Rank::Monitor => " MONITOR",
        Rank::Admin => " ADMIN",
    }
}

fn describe(user: &str, change: &Change) -> String {
    let grant = |right: String, database: &str, is_revoked: bool| {
        let (verb, preposition) = if is_revoked { ("REVOKE", "FROM") } else { ("GRANT", "TO") };
        format!("{verb} {right} ON DATABASE {database} {preposition} USER {user}")
    };
    match change {
        Change::Rank(Rank::Member) => format!("ALTER USER {user} MEMBER"),
        Change::Rank(new) => format!("ALTER USER {user}{}", rank(*new)),
        Change::Password(Some(_)) => format!("ALTER USER {user} PASSWORD"),
        Change::Password(None) => format!("ALTER USER {user} PASSWORD NULL"),
        Change::CreateToken(name, _) => format!("CREATE TOKEN {name} FOR USER {user}"),
        Change::DropToken(name) => format!("DROP TOKEN {name} FOR USER {user}"),
        Change::Level { database, level, is_revoked } => {
            grant(format!("{level:?}").to_uppercase(), &database.0, *is_revoked)
        }
        Change::Role { database, role, is_revoked } => {
            grant(format!("ROLE {}", role.0), &database.0, *is_revoked)
        }
    }
}

//! The trees of statements about users.

#![allow(missing_docs, reason = "the variants are named after their statements")]

use truetime::Timestamp;

/// A statement about users. Names of users and tokens are in lower case.
#[derive(Clone)]
pub enum UserCommand {
    Create { user: String, if_not_exists: bool, options: UserOptions },
    Alter { user: String, options: UserOptions },
    Drop { user: String, if_exists: bool },
    Grant { user: String, right: Right, is_revoked: bool },
    CreateToken { user: String, token: String, until: Option<Timestamp> },
    DropToken { user: String, token: String },
    Show,
    ShowHistory,
}

/// What follows the name in `CREATE USER` and `ALTER USER`.
#[derive(Clone, Default)]
pub struct UserOptions {
    /// `Some(None)` is `PASSWORD NULL`.
    pub password: Option<Option<String>>,
    pub rank: Option<Rank>,
}

#[derive(Clone, Copy)]
pub enum Rank {
    Member,
    Monitor,
    Admin,
}

/// What is granted to a user.
#[derive(Clone)]
pub enum Right {
    /// `READER` or `OWNER`, on these databases.
    Databases { is_owner: bool, names: Vec<String> },
    /// These roles of the session's database.
    Roles(Vec<String>),
}

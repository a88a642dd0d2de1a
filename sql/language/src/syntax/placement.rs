//! The trees of `MOVE`, `ALTER … SET OPTIONS`, and the placement statements.

use super::dml::Name;
use proto::GroupId;
use sqlparser::ast::Expr;
use std::collections::BTreeMap;
use std::time::Duration;
use tables::Position;

/// The keys that a statement applies to.
#[derive(Clone, Debug, PartialEq)]
pub enum Keys {
    /// `DATABASE`: all keys.
    Database,
    /// `TABLE t`: all keys in a root table, its interleaved tables, and their indexes.
    Table(Name),
    /// `DIRECTORY t (…)`: the keys that begin with these values. Each value is paired with its
    /// position in the statement.
    Directory(Name, Vec<(Expr, Option<Position>)>),
}

/// `MOVE DIRECTORY t (…) TO GROUP n`, `MOVE TABLE t TO GROUP n`.
#[derive(Clone, Debug, PartialEq)]
pub struct Move {
    /// The keys to move.
    pub keys: Keys,
    /// The target group.
    pub to: GroupId,
    /// The position of the target in the statement.
    pub position: Option<Position>,
}

/// `ALTER DATABASE | TABLE | DIRECTORY … SET OPTIONS (…)`.
#[derive(Clone, Debug, PartialEq)]
pub struct SetOptions {
    /// The keys that the options apply to.
    pub keys: Keys,
    /// The database name, for [`Keys::Database`]. `None` means the session's database.
    pub database: Option<Name>,
    /// The retention period. `None` leaves it unchanged. With `Some(None)`, the database inherits
    /// the period from `main`, and `main` reverts to the universe's initial period.
    pub retention: Option<Option<Duration>>,
    /// The placement for the keys. `Some(None)` removes the assignment, and `None` leaves it
    /// unchanged.
    pub placement: Option<Option<Name>>,
    /// The default time zone, for [`Keys::Database`]. `Some(None)` means UTC, and `None` leaves it
    /// unchanged.
    pub time_zone: Option<Option<Name>>,
}

/// `CREATE PLACEMENT`, `ALTER PLACEMENT`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct DefinePlacement {
    /// The placement name.
    pub name: String,
    /// The position of the name.
    pub position: Option<Position>,
    /// Whether the statement is `CREATE`.
    pub create: bool,
    /// Whether the statement has `IF NOT EXISTS`.
    pub if_not_exists: bool,
    /// The number of replicas of each kind (`read_write`, `read_only`, `witness`) in each zone.
    pub replicas: BTreeMap<Kind, BTreeMap<String, u32>>,
    /// The zone for leaders. `Some(None)` means any zone, and `None` leaves it unchanged.
    pub leader_zone: Option<Option<String>>,
}

/// A kind of replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A voter that can become the leader.
    ReadWrite,
    /// A replica that serves reads and does not vote.
    ReadOnly,
    /// A voter that stores no rows.
    Witness,
}

//! What each request of Meridian's own protocol needs (U11).
//!
//! Clients of this protocol run SQL themselves, so a server sees only keys. It can keep a user
//! within the keys of a database, and no further. The matches have no wildcard, so that the compiler
//! requires a decision for each new kind of request.

use crate::Error;
use crate::account::{Account, DatabaseId, Level, Rank};
use crate::plants;
use proto::KeyRange;
use proto::command::Handover;
use proto::control::ControlRequest;
use proto::keys::{Write, prefix_end};
use proto::layout::ROOT_PREFIX;
use proto::operation::{Call, Commit, Intent, Operation, Prepare, Selection, Stage};
use proto::plant::has_fault;
use proto::request::ReadSet;
use proto::root_rows::{
    self, BATCH, DATABASE, JOB, KEPT, LEVEL as LEVEL_ROW, MAP, NEXT_TABLE, TABLE,
};
use proto::stamp::{IN_KEY, Stamps};

/// The keys of all databases but `main` begin with this byte or a higher one (D1).
const OTHER_DATABASES: u8 = 0x80;
/// The bytes at the start of a key that decide whose it is, unless it is a root row. A commit
/// timestamp must not replace them.
const OWNER_BYTES: usize = 4;

/// The root rows that only an operator's command writes, each with the name of that action.
const OPERATOR_ROWS: &[(&[u8], &str)] =
    &[(root_rows::BACKED_UP, "backup"), (root_rows::RESTORING, "restore")];
/// The same for rows that nodes also write, in their own work or for a caller that they have logged.
const SHARED_ROWS: &[(&[u8], &str)] = &[
    (DATABASE, "create, restore or drop a database"),
    (KEPT, "set retention"),
    (root_rows::SCHEDULE, "change a backup schedule"),
    (root_rows::RETENTION, "pin or release a snapshot, as a backup or dump does"),
    (MAP, "change placement"),
    (root_rows::LEADER_ZONE, "set the default leader"),
];

/// Whose keys they are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Keys {
    /// The rows, catalog and jobs of one database.
    Of(DatabaseId),
    /// What every client reads: the map, the level, and the names and retention of databases.
    Common,
    /// All others, such as those of users.
    Closed,
}

/// Checks a request to a group.
///
/// # Errors
/// `Denied`.
pub fn check_call(account: &Account, call: &Call) -> Result<(), Error> {
    if account.is_admin() {
        return Ok(());
    }
    let check_selection = |level, selection: &Selection| match selection {
        Selection::Plain(read_set) => check_read(account, level, read_set),
        Selection::Ranges(read) => {
            read.ranges.iter().try_for_each(|range| check_range(account, level, range))
        }
    };
    match &call.operation {
        Operation::Read(read) => check_selection(Level::Owner, &read.what),
        Operation::Snapshot { what, .. } => check_selection(Level::Reader, what),
        Operation::SafeTime { what } => check_read(account, Level::Reader, what),
        Operation::Locks { range, .. } => check_range(account, Level::Reader, range),
        Operation::Commit(Commit { writes, .. }) => {
            check_writes(account, &writes.rows, &writes.stamps, &None)
        }
        Operation::Stage(Stage { writes, intent, .. }) => {
            if let Intent::Clear { .. } = intent {
                account.check_rank(Rank::Admin)?; // it removes history
            }
            check_writes(account, &writes.rows, &writes.stamps, &None)
        }
        Operation::Prepare(Prepare { writes, handover, .. }) => {
            check_writes(account, &writes.rows, &writes.stamps, handover)
        }
        Operation::Rollback { .. }
        | Operation::Veto { .. }
        | Operation::KeepAlive { .. }
        | Operation::Stall { .. }
        | Operation::Release(..)
        | Operation::Resolve { .. }
        | Operation::Ask(_)
        | Operation::Status => Ok(()),
        Operation::Copy(_)
        | Operation::Copied(_)
        | Operation::Retain(_)
        | Operation::Collect
        | Operation::Members(_)
        | Operation::Left(_)
        | Operation::Transfer { .. } => account.check_rank(Rank::Admin),
    }
}

/// The rank that a request about the universe needs.
pub fn rank_for(request: &ControlRequest) -> Rank {
    use ControlRequest as R;
    match request {
        R::Map | R::Now => Rank::Member,
        // Every universe counts as one of this level.
        R::Raise(level) if *level <= proto::level::OLDEST => Rank::Member,
        R::Node | R::Groups | R::Locks(_) | R::Why(_) | R::Hot => Rank::Monitor,
        R::Faults(_)
        | R::Clock(_)
        | R::Join(_)
        | R::Heartbeat(_)
        | R::Found(_)
        | R::Drain { .. }
        | R::Replace { .. }
        | R::Decommission { .. }
        | R::Pause(_)
        | R::MoveLeader { .. }
        | R::Raise(_)
        | R::NameLevel(_) => Rank::Admin,
    }
}

/// Names a request for the access log, without its keys and values.
pub fn describe(operation: &Operation) -> &'static str {
    match operation {
        Operation::Read(_) => "locking read",
        Operation::Snapshot { .. } | Operation::SafeTime { .. } => "read",
        Operation::Locks { .. } => "list locks",
        Operation::Commit(_) | Operation::Prepare(_) | Operation::Stage(_) => "write",
        Operation::Rollback { .. }
        | Operation::Veto { .. }
        | Operation::KeepAlive { .. }
        | Operation::Stall { .. }
        | Operation::Release(..)
        | Operation::Left(_)
        | Operation::Resolve { .. } => "transaction",
        Operation::Status | Operation::Ask(_) => "status",
        Operation::Copy(_) | Operation::Copied(_) => "move keys",
        Operation::Retain(_) => "set retention",
        Operation::Collect => "collect old versions",
        Operation::Members(_) | Operation::Transfer { .. } => "change a group",
    }
}

/// Names the administration that a request carries out, for the access log (U17). A client runs
/// these commands itself, so the server knows them only by the root rows that they write.
pub fn administration(operation: &Operation, is_node: bool) -> Option<&'static str> {
    let writes = match operation {
        Operation::Commit(Commit { writes, .. }) | Operation::Prepare(Prepare { writes, .. }) => {
            &writes.rows
        }
        Operation::Members(_) | Operation::Transfer { .. } => {
            return (!is_node).then(|| describe(operation));
        }
        Operation::Read(_)
        | Operation::Snapshot { .. }
        | Operation::SafeTime { .. }
        | Operation::Locks { .. }
        | Operation::Rollback { .. }
        | Operation::Veto { .. }
        | Operation::KeepAlive { .. }
        | Operation::Stall { .. }
        | Operation::Release(..)
        | Operation::Resolve { .. }
        | Operation::Status
        | Operation::Copy(_)
        | Operation::Copied(_)
        | Operation::Retain(_)
        | Operation::Stage(_)
        | Operation::Ask(_)
        | Operation::Left(_)
        | Operation::Collect => return None,
    };
    let rows: Vec<&[u8]> =
        writes.iter().filter_map(|write| write.key.strip_prefix(&ROOT_PREFIX)).collect();
    let mut actions = OPERATOR_ROWS.iter().chain(if is_node { &[] } else { SHARED_ROWS });
    actions.find(|(tag, _)| rows.iter().any(|row| row.starts_with(tag))).map(|(_, action)| *action)
}

fn check_read(account: &Account, level: Level, what: &ReadSet) -> Result<(), Error> {
    match what {
        ReadSet::Keys(keys) => {
            keys.iter().try_for_each(|key| check(account, level, keys_at(key).0))
        }
        ReadSet::History { range, resume, .. } => {
            resume.iter().try_for_each(|(key, _)| check(account, level, keys_at(key).0))?;
            check_range(account, level, range)
        }
        ReadSet::Range { range, .. } | ReadSet::Cuts { range, .. } | ReadSet::Size(range) => {
            check_range(account, level, range)
        }
    }
}

fn check_writes(
    account: &Account,
    writes: &[Write],
    stamps: &[Stamps],
    handover: &Option<Handover>,
) -> Result<(), Error> {
    let changes_owner = |stamps: &Stamps| {
        let is_root = |write: &Write| write.key.starts_with(&ROOT_PREFIX);
        let is_root = writes.get(stamps.write as usize).is_some_and(is_root);
        let mut offsets = stamps.places.iter().filter_map(|place| place.checked_sub(IN_KEY));
        offsets.any(|offset| is_root || (offset as usize) < OWNER_BYTES)
    };
    if handover.is_some() || stamps.iter().any(changes_owner) {
        return account.check_rank(Rank::Admin);
    }
    writes.iter().try_for_each(|write| check(account, Level::Owner, keys_at(&write.key).0))
}

fn check_range(account: &Account, level: Level, range: &KeyRange) -> Result<(), Error> {
    let (keys, last) = keys_at(&range.start);
    let whole = KeyRange { start: range.start.clone(), end: prefix_end(last) };
    let is_inside = whole.covers(range) || has_fault(plants::RANGE_END_UNCHECKED);
    check(account, level, if is_inside { keys } else { Keys::Closed })
}

fn check(account: &Account, level: Level, keys: Keys) -> Result<(), Error> {
    match (keys, level) {
        (Keys::Of(database), _) if account.has(level, database) => Ok(()),
        (Keys::Of(DatabaseId::MAIN), Level::Reader) => {
            Err(account.lacks("READER or OWNER on the database `main`"))
        }
        (Keys::Of(DatabaseId::MAIN), Level::Owner) => {
            Err(account.lacks("OWNER on the database `main`"))
        }
        (Keys::Of(_), Level::Reader) => Err(account.lacks("READER or OWNER on the database")),
        (Keys::Of(_), Level::Owner) => Err(account.lacks("OWNER on the database")),
        (Keys::Common, Level::Reader) => Ok(()),
        (Keys::Common | Keys::Closed, _) => account.check_rank(Rank::Admin),
    }
}

/// Returns whose `key` is, and the prefix of the last keys after it that are surely theirs too.
fn keys_at(key: &[u8]) -> (Keys, &[u8]) {
    const MAIN: Keys = Keys::Of(DatabaseId::MAIN);
    const CATALOG_END: &[u8] = &[0, 0, 0, 0, TABLE[0]];
    let prefix = |length: usize| key.get(..ROOT_PREFIX.len() + length);
    let Some(first) = prefix(0) else { return (Keys::Closed, key) };
    if first[0] >= OTHER_DATABASES {
        return (Keys::Of(DatabaseId::of(first)), first);
    }
    if first != ROOT_PREFIX {
        return (MAIN, &[OTHER_DATABASES - 1]);
    }
    let Some(tagged) = prefix(1) else { return (Keys::Closed, key) };
    match (&tagged[ROOT_PREFIX.len()..], prefix(5)) {
        (MAP | LEVEL_ROW | DATABASE | KEPT, _) => (Keys::Common, tagged),
        (JOB | BATCH | root_rows::RETIRED | root_rows::LEADER_ZONE, Some(own)) => {
            (Keys::Of(DatabaseId::of(&own[tagged.len()..])), own)
        }
        (root_rows::SCHEMA_LOCK | root_rows::SAMPLE, _) => (MAIN, tagged),
        (tag, _) if (NEXT_TABLE..=TABLE).contains(&tag) => (MAIN, CATALOG_END),
        _ => (Keys::Closed, key),
    }
}

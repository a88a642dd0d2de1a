//! Keys for the root group's non-table rows. Each key has a one- or two-letter *kind tag* after the
//! root prefix, which identifies the kind of row. This file defines all the tags.
//!
//! | `00000000` and | row | kept by |
//! |---|---|---|
//! | `n` | next table id | `tables::catalog` |
//! | `o` id:u32 | view, sequence or named schema (level 3) | `tables::catalog` |
//! | `t` id:u32 | table | `tables::catalog` |
//! | `h` name | a database (level 2) | `tables::databases` |
//! | `j` database:u32 | a dropped database, to be deleted (level 2) | `tables::databases` |
//! | `j` database:u32 table:u32 … | the progress of a job (level 2) | `tables::jobs` |
//! | `k` database:u32 | how long a database asks to keep old versions (level 2) | `tables::databases` |
//! | `m` database:u32 name | a batch of schema statements | `tables` |
//! | `w` database:u32 | the zone of a database's leaders | `txn::client` |
//! | `i` | no row; the changes of a catalog lock it | `tables::lease` |
//! | `v` number | an advisory lock | `tables::lease` |
//! | `x` table:u32 | the sample of a table | `tables::samples` |
//! | `ag` database:u32 user | what a user may do in a database (level 5) | `access` |
//! | `au` name | a user (level 5) | `access` |
//! | `ay` time:u64 id:u64 | a change of a schema | `access` |
//! | `az` time:u64 id:u64 | a change of users (level 5) | `access` |
//! | `b` | progress of a restore | `backup` |
//! | `z` attempt number:u32 | a staged portion; never in the root group (level 7) | `txn::server` |
//! | `c`, `c` database:u32 id:u32 | the last clear; keys that wait for one (level 7) | `tables::jobs` |
//! | `d` mark:u64 | a backup is complete | `backup` |
//! | `e` | the length of leaders' leases (level 6) | `cluster` |
//! | `f` name | a schedule of backups (level 6) | [`schedule`](crate::schedule) |
//! | `g` | the keepers of cluster time (level 7) | `spanserver::keepers` |
//! | `l` | the universe's [level](crate::level) | `cluster` |
//! | `uf` | options that the universe was created with | `cluster` |
//! | `ug` group:u32 | location of a group | `cluster` |
//! | `un` node:u32 | a node | `cluster` |
//! | `uw` group:u32 | placement options of a group | `cluster` |
//! | `uz` | whether placement is paused | `cluster` |
//! | `ul` first key | the group that holds the keys from there on | [`layout`](crate::layout) |
//! | `ur` | how long old versions are kept (R5) | `txn::client` |
//! | `uo` name | placement options | `txn::client` |
//! | `ua` first key | keys with placement options | `txn::client` |
//!
//! The letters `n` to `t` are reserved for `tables::catalog`, because the catalog is read as a
//! single range.
//!
//! Do not add a new kind of row under `u`: a server rejects the whole map if it finds an
//! unknown kind there. Give a new kind its own first letter.

use crate::keys::Key;
use crate::layout::ROOT_PREFIX;

/// The kind tag for the row that holds the next table id.
pub const NEXT_TABLE: &[u8] = b"n";
/// The kind tag for rows that describe a view, a sequence or a named schema.
pub const OBJECT: &[u8] = b"o";
/// The kind tag for rows that describe a table.
pub const TABLE: &[u8] = b"t";
/// The kind tag for the row that tracks restore progress.
pub const RESTORING: &[u8] = b"b";
/// The kind tag for rows that mark a backup as complete.
pub const BACKED_UP: &[u8] = b"d";
/// The kind tag for the row that holds the universe's level.
pub const LEVEL: &[u8] = b"l";
/// The kind tag for the row that holds the length of leaders' leases.
pub const LEASE: &[u8] = b"e";
/// The kind tag for the row that lists the keepers of cluster time (T12).
pub const KEEPERS: &[u8] = b"g";
/// The kind tag for rows that name a database.
pub const DATABASE: &[u8] = b"h";
/// The kind tag for rows that track job progress or name a dropped database.
pub const JOB: &[u8] = b"j";
/// The kind tag for rows that hold a database's requested retention period.
pub const KEPT: &[u8] = b"k";
/// The kind tag for rows that track a batch of schema statements.
pub const BATCH: &[u8] = b"m";
/// The key that each change of a catalog locks first (G29). It has no row.
pub const SCHEMA_LOCK: &[u8] = b"i";
/// An advisory lock, by its number (G26).
pub const ADVISORY: &[u8] = b"v";
/// The kind tag for rows that hold the sample of a table (K1).
pub const SAMPLE: &[u8] = b"x";
/// The kind tag for rows that name the zone of a database's leaders.
pub const LEADER_ZONE: &[u8] = b"w";
/// The kind tag for rows that hold a user's rights in one database.
pub const GRANT: &[u8] = b"ag";
/// The kind tag for rows that describe a user.
pub const USER: &[u8] = b"au";
/// The kind tag for rows that record a change of users.
pub const USER_CHANGE: &[u8] = b"az";
/// The kind tag for rows that record a change of a schema.
pub const SCHEMA_CHANGE: &[u8] = b"ay";
/// The kind tag for rows that describe a schedule of backups.
pub const SCHEDULE: &[u8] = b"f";
/// The kind tag for the portions of large commits, in the tablets of the other groups.
pub const STAGED: &[u8] = b"z";
/// The kind tag for rows about retired keys.
pub const RETIRED: &[u8] = b"c";
/// The first letter of every kind tag in the universe map. A second letter completes the tag.
pub const MAP: &[u8] = b"u";
/// The kind tag for the row that holds the universe's creation options.
pub const FOUNDING: &[u8] = b"uf";
/// The kind tag for rows that hold a group's location.
pub const GROUP: &[u8] = b"ug";
/// The kind tag for rows that describe a node.
pub const NODE: &[u8] = b"un";
/// The kind tag for rows that hold a group's placement options.
pub const FOLLOWING: &[u8] = b"uw";
/// The kind tag for the row that says whether placement is paused.
pub const PAUSED: &[u8] = b"uz";
/// The kind tag for rows that assign keys to a group.
pub const LAYOUT: &[u8] = b"ul";
/// The kind tag for the row that says how long old versions are kept.
pub const RETENTION: &[u8] = b"ur";
/// The kind tag for rows that hold placement options.
pub const OPTIONS: &[u8] = b"uo";
/// The kind tag for rows that assign placement options to keys.
pub const ASSIGNED: &[u8] = b"ua";

/// Builds a row key. If `rest` is empty, the result is the prefix shared by all rows of this kind.
pub fn key(kind: &[u8], rest: &[u8]) -> Key {
    Key::from([&ROOT_PREFIX[..], kind, rest].concat())
}

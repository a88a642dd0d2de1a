//! A schedule of continuous backups, as a JSON row of the root group (Y11). SQL writes its
//! settings, and the server that has claimed it writes its progress.

use crate::ids::NodeId;
use crate::keys::{Key, KeyRange};
use crate::root_rows;
use serde::{Deserialize, Serialize};
use truetime::Timestamp;

/// A schedule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// Its name, in lower case.
    pub name: String,
    /// A random number. It is also the id of the schedule's pin (R5).
    pub id: u64,
    /// A folder on the servers, or a URL.
    pub target: String,
    /// The file with the key on each server, if backups are encrypted.
    pub key_file: Option<String>,
    /// The seconds between two backups.
    pub every_s: u64,
    /// The seconds between two full backups.
    pub full_every_s: u64,
    /// For how many seconds into the past a restore must be possible.
    pub keep_s: u64,
    /// Whether the backups include the users.
    pub with_users: bool,
    /// When the schedule was created.
    pub created: Timestamp,
    /// The server that takes the backups, and the end of its claim.
    pub claim: Option<(NodeId, Timestamp)>,
    /// The newest backup.
    pub last: Option<Taken>,
    /// Why the last attempt has failed, if it has.
    pub error: Option<String>,
}

/// A backup of a schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Taken {
    /// The timestamp of the full backup that begins its chain.
    pub chain: Timestamp,
    /// Its own timestamp.
    pub at: Timestamp,
}

/// The key of a schedule's row.
pub fn key(name: &str) -> Key {
    root_rows::key(root_rows::SCHEDULE, name.as_bytes())
}

/// The rows of all schedules.
pub fn range() -> KeyRange {
    KeyRange::prefix(&key(""))
}

//! The rows of a catalog.

use crate::catalog::Unknown;
use crate::catalog::record::Needs;
use crate::catalog::timeline::Timeline;
use crate::catalog::{Objects, Record};
use crate::change::{Changes, Draft, Statement};
use crate::convert::{FromLive, Release, ToLive, by_json};
use crate::{Prefix, Result};
use proto::keys::Row;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use truetime::Timestamp;
use txn::client::{ReadWrite, Snapshot};

pub use live::catalog::store::{head_key, object_key, record_key, rows_range};

/// The catalog head, which is the row that every schema change rewrites. As long as the `main`
/// database has no options, its head uses the level 1 encoding, which holds only `next_id`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// The id to assign to the next new table, index, constraint or object.
    pub next_id: u32,
    /// The database name.
    #[serde(default)]
    pub name: String,
    /// The timestamp at which the database goes out of use, if it has been dropped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dropped: Option<Timestamp>,
    /// The levels that a program must support to use the database, if its options need a level.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needs: Option<Needs>,
    /// The `default_time_zone` option, which names a time zone. `None` means UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_zone: Option<String>,
    /// Fields written by newer programs.
    #[serde(flatten)]
    pub unknown: Unknown,
}

/// The decoded rows of a catalog.
#[derive(Clone, Debug, Default)]
pub struct Stored {
    /// The head.
    pub head: Head,
    /// The records, keyed by table id.
    pub records: BTreeMap<u32, Record>,
    /// Views, sequences, named schemas and roles.
    pub objects: Objects,
}

/// The catalog, locked by a transaction that can change it.
pub struct Locked {
    /// The rows.
    pub stored: Stored,
    /// The catalogs that the rows describe.
    pub timeline: Timeline,
    live: live::catalog::store::Locked,
}

by_json!(Head => live::catalog::store::Head);

impl Default for Head {
    fn default() -> Head {
        live::catalog::store::Head::default().release()
    }
}

impl ToLive for Stored {
    type Live = live::catalog::store::Stored;
    fn to_live(&self) -> Self::Live {
        let (head, records) = (
            self.head.to_live(),
            self.records.iter().map(|(id, record)| (*id, record.to_live().into())).collect(),
        );
        live::catalog::store::Stored { head, records, objects: self.objects.live().clone() }
    }
}

impl FromLive<live::catalog::store::Stored> for Stored {
    fn from_live(live: live::catalog::store::Stored) -> Stored {
        Stored {
            head: live.head.release(),
            records: live
                .records
                .iter()
                .map(|(id, record)| (*id, (**record).clone().release()))
                .collect(),
            objects: live.objects.release(),
        }
    }
}

impl FromLive<live::catalog::store::Locked> for Locked {
    fn from_live(live: live::catalog::store::Locked) -> Locked {
        Locked {
            stored: (*live.stored).clone().release(),
            timeline: live.timeline.clone().release(),
            live,
        }
    }
}

impl Head {
    /// Decodes a head.
    pub fn decode(bytes: &[u8]) -> Result<Head> {
        live::catalog::store::Head::decode(bytes).release()
    }
}

impl Stored {
    /// Decodes the rows of a catalog.
    pub fn decode(prefix: Prefix, rows: &[Row]) -> Result<Stored> {
        live::catalog::store::Stored::decode(prefix, rows).release()
    }

    /// Returns the changes that delete a dropped table's record once its rows are gone. Returns
    /// `None` if another process has already deleted the record, or if a child table still needs
    /// it. The id is not reused.
    pub fn forget(&self, id: u32) -> Option<Changes> {
        self.to_live().forget(id).release()
    }
}

impl Locked {
    /// Writes the changed records and [objects](Objects), and the head.
    pub fn write(&self, txn: &ReadWrite, changes: &Changes) {
        let mut live = self.live.clone();
        live.stored = self.stored.to_live().into();
        live.write(txn, &changes.to_live());
    }
}

/// Writes the catalog of a new database.
pub fn create(txn: &ReadWrite, prefix: Prefix, name: &str, changes: &Changes) {
    live::catalog::store::create(txn, prefix, name, &changes.to_live())
}

/// Returns the timeline of a database that was created at `at`. Unlike the timeline that [`load`]
/// returns, it does not include the database name yet.
pub fn created(prefix: Prefix, changes: Changes, at: Timestamp) -> Result<Timeline> {
    live::catalog::store::created(prefix, changes.to_live(), at).release()
}

/// Reads the catalog at a snapshot.
pub async fn load(snapshot: &Snapshot, prefix: Prefix) -> Result<Timeline> {
    live::catalog::store::load(snapshot, prefix).await.release()
}

/// Reads and locks the catalog.
pub async fn lock(txn: &ReadWrite, prefix: Prefix) -> Result<Locked> {
    live::catalog::store::lock(txn, prefix).await.release()
}

/// Like [`written`], but in a transaction that also locks the head. Every schema change writes that
/// row, so the catalog cannot change until the transaction ends.
pub async fn pin(txn: &ReadWrite, prefix: Prefix) -> Result<Timestamp> {
    Ok(live::catalog::store::pin(txn, prefix).await?)
}

/// Returns the timestamp of the most recent catalog change visible to a snapshot. Reads one row.
pub async fn written(snapshot: &Snapshot, prefix: Prefix) -> Result<Timestamp> {
    Ok(live::catalog::store::written(snapshot, prefix).await?)
}

/// Takes a table out of use at `until`, or at the commit if `until` is [`Timestamp::MIN`]. Returns
/// `false` if there is no such table and `if_exists` is set.
///
/// # Errors
/// `UnknownTable`, or `Schema` if something depends on the table.
pub fn start_drop(
    txn: &ReadWrite,
    locked: &Locked,
    (name, if_exists): (&str, bool),
    until: Timestamp,
) -> Result<bool> {
    let mut draft = Draft::new(locked.timeline.last(), locked.stored.head.next_id);
    draft.apply(&Statement::DropTable { name: name.to_owned(), if_exists })?;
    if draft.is_empty() {
        return Ok(false);
    }
    locked.write(txn, &draft.finish(until));
    Ok(true)
}

/// Deletes the record of a dropped table whose rows are gone. Does nothing if the record is already
/// deleted, or if the record of a child table needs it. The id is not reused.
pub fn finish_drop(txn: &ReadWrite, locked: &Locked, id: u32) {
    if let Some(changes) = locked.stored.forget(id) {
        locked.write(txn, &changes);
    }
}

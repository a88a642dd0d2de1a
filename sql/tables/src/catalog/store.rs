//! Reads and writes the catalog rows. They are versioned, so a read at an old timestamp sees the
//! schema as of that timestamp (R6).
//!
//! ```text
//! 00000000 'n'            head; every change of the catalog rewrites it
//! 00000000 'o' id:u32     view, sequence, named schema or role
//! 00000000 't' id:u32     record of a table
//! ```
//!
//! The head's version therefore shows when the catalog last changed. The `main` database keeps its
//! catalog rows in the root group. Other rows in that group also have keys that begin with
//! `00000000`, but none of them sorts between the catalog rows. In every other database, all keys
//! begin with the database's [`Prefix`].

use super::changes::Changes;
use super::former::Former;
use super::object::{Object, Objects};
use super::record::{Needs, Record, unreadable};
use super::stored::codec::{is_default, sorted};
use super::stored::meaning::Conversion;
use super::stored::repair;
use super::timeline::Timeline;
use super::{Dialect, Switch};
use crate::encoding::Prefix;

use super::counter;
use crate::{Error, Result};
use proto::keys::{Row, prefix_end};
use proto::request::LockMode;
use proto::{Key, KeyRange, codec, level, root_rows};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use truetime::Timestamp;
use txn::client::{ReadWrite, Snapshot};

/// The catalog head, which is the row that every schema change rewrites. It is stored as JSON.
/// In the encoding of level 1, it holds only `next_id`.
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
    /// The dialect.
    #[serde(default, skip_serializing_if = "is_default")]
    pub dialect: Dialect,
    /// What an announced change replaces.
    #[serde(default, skip_serializing_if = "is_default", serialize_with = "sorted")]
    pub(crate) former: Option<Former>,
    /// Set while a transaction with DDL commits.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) pause: Option<Pause>,
    /// [`Switch::SnapshotIsolation`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub snapshot_isolation: bool,
    /// [`Switch::Strict`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub strict: bool,
    /// Fields written by newer programs.
    #[serde(flatten)]
    pub unknown: super::Unknown,
}

/// A time into which no schema lease reaches (G28).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pause {
    pub from: Timestamp,
    pub until: Timestamp,
    /// The levels that the head needs without the pause.
    needs: Option<Needs>,
}

impl Default for Head {
    fn default() -> Head {
        Head {
            next_id: 1,
            name: String::new(),
            dropped: None,
            needs: None,
            time_zone: None,
            dialect: Dialect::GoogleSql,
            former: None,
            pause: None,
            snapshot_isolation: false,
            strict: false,
            unknown: super::Unknown::new(),
        }
    }
}

impl Head {
    /// The head of the database that these changes create, without its name.
    fn first(changes: &Changes) -> Head {
        let head = Head { dialect: changes.dialect, ..Head::default() };
        changes.switches.iter().fold(head, |head, switch| head.switched(*switch, true))
    }

    /// Sets the default time zone.
    #[must_use]
    pub(super) fn in_zone(self, time_zone: Option<String>) -> Head {
        Head { time_zone, ..self }
    }

    fn without_pause(self) -> Head {
        Head { pause: None, needs: self.pause.map_or(self.needs, |pause| pause.needs), ..self }
    }

    /// Whether an option is on.
    pub(crate) fn has(&self, switch: Switch) -> bool {
        match switch {
            Switch::Strict => self.strict,
            Switch::SnapshotIsolation => self.snapshot_isolation,
        }
    }

    /// Sets or removes an option.
    #[must_use]
    pub(super) fn switched(mut self, switch: Switch, is_on: bool) -> Head {
        match switch {
            Switch::Strict => self.strict = is_on,
            Switch::SnapshotIsolation => self.snapshot_isolation = is_on,
        }
        self
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let stored = self.clone().converted(Conversion::Encode(self.dialect));
        serde_json::to_vec(&stored).expect("a head has text keys only")
    }

    fn converted(mut self, conversion: Conversion<'_>) -> Head {
        for object in self.former.iter_mut().flat_map(|former| &mut former.objects) {
            conversion.object(object);
        }
        self
    }

    /// Decodes a head.
    ///
    /// # Errors
    /// `Internal` if the row is damaged, or was written by a newer program.
    pub fn decode(bytes: &[u8]) -> Result<Head> {
        if bytes.first() == Some(&b'{') {
            let head: Head = serde_json::from_slice(bytes)
                .map_err(|error| unreadable(format!("damaged: {error}")))?;
            if let Some(needs) = head.needs.filter(|needs| needs.read > level::NEWEST) {
                let text = "written by a newer program: it needs level";
                return Err(unreadable(format!("{text} {}", needs.read)));
            }
            let conversion = Conversion::Decode(head.dialect);
            return Ok(head.converted(conversion));
        }
        let next_id = codec::decode(bytes).map_err(unreadable)?;
        Ok(Head { next_id, ..Head::default() })
    }
}

/// The key of a catalog's head.
pub fn head_key(prefix: Prefix) -> Key {
    prefix.key(&root_rows::key(root_rows::NEXT_TABLE, b""))
}

/// The key of a table's record.
pub fn record_key(prefix: Prefix, id: u32) -> Key {
    prefix.key(&root_rows::key(root_rows::TABLE, &id.to_be_bytes()))
}

/// The key of a view, sequence, named schema or role.
pub fn object_key(prefix: Prefix, id: u32) -> Key {
    prefix.key(&root_rows::key(root_rows::OBJECT, &id.to_be_bytes()))
}

/// The key range of a catalog's rows.
pub fn rows_range(prefix: Prefix) -> KeyRange {
    let records = prefix.key(&root_rows::key(root_rows::TABLE, b""));
    KeyRange { start: head_key(prefix), end: prefix_end(&records) }
}

/// Records by the id of their table.
pub type Records = BTreeMap<u32, Arc<Record>>;

/// The decoded rows of a catalog.
#[derive(Clone, Debug, Default)]
pub struct Stored {
    /// The head.
    pub head: Head,
    /// The records, keyed by table id.
    pub records: Records,
    /// Views, sequences, named schemas and roles.
    pub objects: Objects,
}

impl Stored {
    /// Decodes the rows of a catalog.
    ///
    /// # Errors
    /// `Internal` if a row is damaged, or was written by a newer program.
    pub fn decode(prefix: Prefix, rows: &[Row]) -> Result<Stored> {
        let mut stored = Stored::default();
        let head = head_key(prefix);
        let object = prefix.key(&root_rows::key(root_rows::OBJECT, b""));
        let mut objects = vec![];
        for row in rows {
            if row.key == head {
                stored.head = Head::decode(&row.value)?;
            } else if row.key.starts_with(&object) {
                objects.push(&row.value);
            } else {
                let record = Record::decode(&row.value)?;
                if let Some(table) = record.newest() {
                    stored.set(table.id, Some(record));
                }
            }
        }
        let objects = objects.into_iter().map(|row| Object::decode(row, stored.head.dialect));
        stored.objects = objects.collect::<Result<_>>()?;
        Ok(stored)
    }

    /// Replaces or removes a record.
    pub(crate) fn set(&mut self, id: u32, record: Option<Record>) {
        self.records.remove(&id);
        self.records.extend(record.map(|record| (id, Arc::new(record))));
    }

    pub(crate) fn all_records(&self) -> Vec<Record> {
        self.records.values().map(|record| Record::clone(record)).collect()
    }

    pub(crate) fn timeline(&self, prefix: Prefix, rows: &[Row]) -> Result<Timeline> {
        let mut records = self.all_records();
        let repairs = repair::repair_records(&mut records);
        let zone = self.head.time_zone.as_deref();
        let former = self.head.former.clone();
        let mut timeline =
            Timeline::announced(prefix, newest(rows), &records, &self.objects, zone, former)?;
        timeline.repairs = repairs;
        timeline.set_options(&self.head);
        let timeline = timeline.of(&self.head.name);
        // If the head is missing, the database was dropped and its rows have been deleted.
        let is_gone = prefix != Prefix::MAIN && !rows.iter().any(|row| row.key == head_key(prefix));
        Ok(match self.head.dropped.or(is_gone.then_some(Timestamp::MIN)) {
            Some(at) => timeline.end(at),
            None => timeline,
        })
    }
}

/// Decodes the rows of a catalog. If only the head is valid, the timeline is marked as damaged. The
/// database can then be dropped, and does not keep its folder from opening (J11).
fn decode(prefix: Prefix, rows: &[Row]) -> Result<(Arc<Stored>, Timeline)> {
    let whole = |rows: &[Row]| {
        let stored = Arc::new(Stored::decode(prefix, rows)?);
        let mut timeline = stored.timeline(prefix, rows)?;
        timeline.stored = Some(stored.clone());
        Ok((stored, timeline))
    };
    whole(rows).or_else(|damage| {
        let head: Vec<Row> = rows.iter().filter(|r| r.key == head_key(prefix)).cloned().collect();
        let (stored, mut timeline) = whole(&head)?;
        (timeline.damage, timeline.stored) = (Some(damage), None);
        Ok((stored, timeline))
    })
}

fn newest(rows: &[Row]) -> Timestamp {
    rows.iter().map(|row| row.written).max().unwrap_or(Timestamp::MIN)
}

/// Returns the timestamp of the most recent catalog change visible to a snapshot. Reads one row.
///
/// # Errors
/// The read failed.
pub async fn written(snapshot: &Snapshot, prefix: Prefix) -> Result<Timestamp> {
    let range = KeyRange::prefix(&head_key(prefix));
    Ok(newest(&snapshot.scan_all(&range).await?))
}

/// Like [`written`], but in a transaction that also locks the head. Every schema change writes that
/// row, so the catalog cannot change until the transaction ends.
///
/// # Errors
/// The read failed.
pub async fn pin(txn: &ReadWrite, prefix: Prefix) -> Result<Timestamp> {
    let range = KeyRange::prefix(&head_key(prefix));
    Ok(newest(&txn.scan_all(&range, LockMode::Shared).await?))
}

/// Reads the catalog at a snapshot.
///
/// # Errors
/// The read failed, or the rows are damaged (`Internal`).
pub async fn load(snapshot: &Snapshot, prefix: Prefix) -> Result<Timeline> {
    let timeline = load_unchecked(snapshot, prefix).await?;
    timeline.check_valid()?;
    Ok(timeline)
}

/// Like [`load`], but may return a damaged timeline.
pub(crate) async fn load_unchecked(snapshot: &Snapshot, prefix: Prefix) -> Result<Timeline> {
    let rows = snapshot.scan_all(&rows_range(prefix)).await?;
    Ok(decode(prefix, &rows)?.1)
}

/// The catalog, locked by a transaction that can change it.
#[derive(Clone)]
pub struct Locked {
    prefix: Prefix,
    /// The decoded rows.
    pub stored: Arc<Stored>,
    /// The catalogs that the rows describe. The transaction must not change the rows while a change
    /// is [pending](Timeline::pending), because only one change at a time may be waiting to take
    /// effect.
    pub timeline: Timeline,
    /// A row outside the catalog that the transaction has locked too.
    pub(crate) note: Option<Row>,
    /// The option that the transaction changes, and its new value.
    pub(crate) switch: OnceLock<(Switch, bool)>,
}

/// Reads and locks the catalog.
///
/// # Errors
/// A read failed, or the rows are damaged (`Internal`).
pub async fn lock(txn: &ReadWrite, prefix: Prefix) -> Result<Locked> {
    let locked = lock_unchecked(txn, prefix).await?;
    locked.timeline.check_valid()?;
    Ok(locked)
}

/// Like [`lock`], but the timeline may be damaged.
pub(crate) async fn lock_unchecked(txn: &ReadWrite, prefix: Prefix) -> Result<Locked> {
    let rows = txn.scan_all(&rows_range(prefix), LockMode::Exclusive).await?;
    let (stored, timeline) = decode(prefix, &rows)?;
    Ok(Locked { prefix, stored, timeline, note: None, switch: OnceLock::new() })
}

/// Locks only the head, which keeps other changes out (Z15). Returns when it was written.
pub(crate) async fn lock_head(txn: &ReadWrite, prefix: Prefix) -> Result<Timestamp> {
    Ok(newest(&txn.scan_all(&KeyRange::prefix(&head_key(prefix)), LockMode::Exclusive).await?))
}

/// Checks that the first catalog of a database is valid (J11).
pub(crate) fn check_new(changes: &Changes) -> Result<()> {
    let (stored, timeline) = decode(Prefix::MAIN, &[])?;
    Locked { prefix: Prefix::MAIN, stored, timeline, note: None, switch: OnceLock::new() }
        .check(changes)
}

impl Locked {
    /// The catalog under a [locked head](lock_head), if `timeline` was read from that version.
    pub(crate) fn of(timeline: &Timeline, written: Timestamp) -> Option<Locked> {
        let stored = timeline.stored.clone().filter(|_| timeline.since() == written)?;
        Some(Locked {
            prefix: timeline.last().prefix,
            stored,
            timeline: timeline.clone(),
            note: None,
            switch: OnceLock::new(),
        })
    }

    /// Loads the catalog that a change would leave, and fails if it is invalid (J11).
    pub(crate) fn check(&self, changes: &Changes) -> Result<()> {
        if changes.records.is_empty() {
            return Ok(());
        }
        let mut stored = Stored::clone(&self.stored);
        changes.records.iter().for_each(|(id, record)| stored.set(*id, record.clone()));
        let ids = changes.records.keys().copied().collect();
        if self.timeline.with_records(&stored, ids, self.timeline.last().since).is_some() {
            return Ok(());
        }
        let mut records = stored.all_records();
        let repairs = repair::repair_records(&mut records);
        let is_new = |repair: &&repair::Repair| {
            changes.records.contains_key(&repair.table) || !self.timeline.repairs.contains(repair)
        };
        let loaded = match repairs.iter().find(is_new) {
            Some(repair) => Err(Error::internal(format!("{} lacks a column", repair.part))),
            None => Timeline::new(self.prefix, self.timeline.last().since, &records),
        };
        loaded.map(drop).map_err(|error| error.within("the change would damage the catalog"))
    }

    /// Writes the head with a pause.
    pub(crate) fn write_pause(&self, txn: &ReadWrite, from: Timestamp, until: Timestamp) {
        let head = self.stored.head.clone().without_pause();
        let head = Head { pause: Some(Pause { from, until, needs: head.needs }), ..head };
        txn.put(head_key(self.prefix), head.encode().into());
    }

    /// Writes the changed records and [objects](Objects), and the head.
    pub fn write(&self, txn: &ReadWrite, changes: &Changes) {
        self.write_from(txn, changes, Timestamp::MIN);
    }

    /// Like [`write`](Self::write), for objects that take effect at `from`. Also completes the
    /// previous change, which must be in effect.
    pub(crate) fn write_from(&self, txn: &ReadWrite, changes: &Changes, from: Timestamp) {
        let mut head = self.stored.head.clone().without_pause();
        for id in head.former.take().into_iter().flat_map(|former| former.counters) {
            counter::restart(txn, self.prefix, id, self.stored.objects.by_id(id));
        }
        if let Some((switch, is_on)) = self.switch.get() {
            head = head.switched(*switch, *is_on);
        }
        let former =
            Former::new(&self.stored, &head, changes, from).filter(|_| from != Timestamp::MIN);
        write(txn, self.prefix, head, changes, former);
    }
}

/// Writes the catalog of a new database.
pub fn create(txn: &ReadWrite, prefix: Prefix, name: &str, changes: &Changes) {
    let head = Head { name: name.to_owned(), ..Head::first(changes) };
    write(txn, prefix, head, changes, None);
}

/// Returns the timeline of a database that was created at `at`. Unlike the timeline that [`load`]
/// returns, it does not include the database name yet.
///
/// # Errors
/// `Internal` if a parent table is missing.
pub fn created(prefix: Prefix, changes: Changes, at: Timestamp) -> Result<Timeline> {
    let head = Head::first(&changes);
    let records: Vec<Record> = changes.records.into_values().flatten().collect();
    let objects: Objects = changes.objects.into_values().flatten().collect();
    let zone = changes.time_zone.flatten();
    let mut timeline = Timeline::in_zone(prefix, at, &records, &objects, zone.as_deref())?;
    timeline.set_options(&head);
    Ok(timeline)
}

fn write(txn: &ReadWrite, prefix: Prefix, head: Head, changes: &Changes, former: Option<Former>) {
    for (id, record) in &changes.records {
        let key = record_key(prefix, *id);
        match record {
            Some(record) => txn.put(key, record.encode().into()),
            None => txn.delete(key),
        }
    }
    for (id, object) in &changes.objects {
        let key = object_key(prefix, *id);
        match object {
            Some(object) => txn.put(key, object.encode(head.dialect).into()),
            None => txn.delete(key),
        }
        let is_in_use = former.as_ref().is_some_and(|former| former.counters.contains(id));
        if changes.resets_counter(*id) && !is_in_use {
            counter::restart(txn, prefix, *id, object.as_ref());
        }
    }
    for note in &changes.notes {
        match &note.value {
            Some(value) => txn.put(note.key.clone(), value.clone()),
            None => txn.delete(note.key.clone()),
        }
    }
    if let Some(zone) = &changes.leader_zone {
        txn.set_leader_zone(prefix.as_bytes(), zone.as_deref());
    }
    let dropped = changes.dropped.or(head.dropped);
    let mut head = Head { next_id: changes.next_id, dropped, ..head };
    if let Some(zone) = &changes.time_zone {
        head = head.in_zone(zone.clone());
    }
    if let Some(former) = former {
        head.set_former(former);
    }
    txn.put(head_key(prefix), head.encode().into());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heads_of_all_levels_are_read() {
        let plain = Head { next_id: 7, ..Head::default() };
        assert_eq!(Head::decode(&codec::encode(&7_u32)), Ok(plain.clone()));
        let shop = Head { name: "shop".into(), ..plain };
        assert_eq!(shop.encode(), br#"{"next_id":7,"name":"shop"}"#);
        let zoned = shop.in_zone(Some("Asia/Tokyo".into()));
        assert_eq!(Head::decode(&zoned.encode()), Ok(zoned));
        assert!(Head::decode(br#"{"next_id":7,"needs":{"read":99,"write":99}}"#).is_err());
    }

    #[test]
    fn stored_switches_are_read() {
        let mut rows = include_str!("../../../../tests/levels/5/rows.txt").lines();
        for switch in Switch::ALL {
            for zone in [None, Some("Asia/Tokyo".to_owned())] {
                let (_, row) = rows.next().and_then(|line| line.split_once(' ')).expect("a row");
                let stored = Head::decode(row.as_bytes()).expect("it is whole");
                assert_eq!(stored.encode(), row.as_bytes());
                let head =
                    Head { next_id: 7, needs: stored.needs, ..Head::default() }.in_zone(zone);
                assert_eq!(stored, head.switched(switch, true));
            }
        }
    }
}

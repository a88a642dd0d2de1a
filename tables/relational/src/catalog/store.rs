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
use super::codec::{is_default, sorted};
use super::former::Former;
use super::object::{Object, Objects};
use super::record::LEVEL_6;
use super::record::{LEVEL_4, LEVEL_5, Needs, Record, unreadable};
use super::repair;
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
    /// The dialect.
    #[serde(default, skip_serializing_if = "is_default")]
    pub dialect: Dialect,
    /// What an announced change replaces.
    #[serde(default, skip_serializing_if = "is_default", serialize_with = "sorted")]
    pub(crate) former: Option<Former>,
    /// Set while a transaction with DDL commits (level 7).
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

/// The levels required by a head that sets `default_time_zone`. An older program would ignore the
/// option, and evaluate expressions in the wrong time zone.
pub(super) const ZONED: Needs = Needs { read: LEVEL_4, write: LEVEL_4 };

/// The levels required by a head in which a [`Switch`] is on. An older program would ignore it.
pub(super) const SWITCHED: Needs = Needs { read: LEVEL_5, write: LEVEL_5 };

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
    /// Sets the default time zone, and the levels that the head then needs. Removing the time zone
    /// keeps the levels if fields written by newer programs may need them.
    #[must_use]
    pub(super) fn in_zone(self, time_zone: Option<String>) -> Head {
        let needs = match (&time_zone, self.needs) {
            (Some(_), needs) => Some(needs.map_or(ZONED, |needs| needs.and(ZONED))),
            (None, needs) => needs.filter(|needs| *needs != ZONED || !self.has_only_zone()),
        };
        Head { needs, time_zone, ..self }
    }

    fn without_pause(self) -> Head {
        Head { pause: None, needs: self.pause.map_or(self.needs, |pause| pause.needs), ..self }
    }

    /// Whether nothing but the time zone can need a level.
    pub(super) fn has_only_zone(&self) -> bool {
        self.dialect == Dialect::GoogleSql
            && self.former.is_none()
            && !self.snapshot_isolation
            && !self.strict
            && self.unknown.is_empty()
    }

    /// Whether an option is on.
    pub(crate) fn has(&self, switch: Switch) -> bool {
        match switch {
            Switch::Strict => self.strict,
            Switch::SnapshotIsolation => self.snapshot_isolation,
        }
    }

    /// Sets or removes an option, and the levels that it needs.
    #[must_use]
    pub(super) fn switched(mut self, switch: Switch, is_on: bool) -> Head {
        let was_on = self.has(switch);
        match switch {
            Switch::Strict => self.strict = is_on,
            Switch::SnapshotIsolation => self.snapshot_isolation = is_on,
        }
        if is_on {
            self.needs = Some(self.needs.map_or(SWITCHED, |needs| needs.and(SWITCHED)));
        } else if was_on && self.has_only_zone() {
            self.needs = self.time_zone.as_ref().map(|_| ZONED);
        }
        self
    }

    pub(crate) fn encode(&self, prefix: Prefix) -> Vec<u8> {
        let is_plain = self.needs.is_none() && self.time_zone.is_none() && self.has_only_zone();
        match prefix {
            Prefix::MAIN if is_plain => codec::encode(&self.next_id),
            _ => serde_json::to_vec(self).expect("a head has text keys only"),
        }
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
            return Ok(head);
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
                objects.push(Object::decode(&row.value)?);
            } else {
                let record = Record::decode(&row.value)?;
                if let Some(table) = record.newest() {
                    stored.set(table.id, Some(record));
                }
            }
        }
        stored.objects = objects.into_iter().collect();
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

    /// Writes the head with a pause. An older program would ignore that, so it cannot read the head.
    pub(crate) fn write_pause(&self, txn: &ReadWrite, from: Timestamp, until: Timestamp) {
        let (head, level) = (self.stored.head.clone().without_pause(), super::record::LEVEL_7);
        let head = Head {
            pause: Some(Pause { from, until, needs: head.needs }),
            needs: Some(Needs { read: level, write: level }),
            ..head
        };
        txn.put(head_key(self.prefix), head.encode(self.prefix).into());
    }

    /// Writes the changed records and [objects](Objects), and the head.
    pub fn write(&self, txn: &ReadWrite, changes: &Changes) {
        self.write_from(txn, changes, Timestamp::MIN);
    }

    /// Like [`write`](Self::write), for objects that take effect at `from`. Also completes the
    /// previous change, which must be in effect.
    pub(crate) fn write_from(&self, txn: &ReadWrite, changes: &Changes, from: Timestamp) {
        let mut head = self.stored.head.clone().without_pause();
        for id in head.take_former().into_iter().flat_map(|former| former.counters) {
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
    let dialect = changes.dialect;
    let needs = (dialect == Dialect::Postgres).then_some(Needs { read: LEVEL_6, write: LEVEL_6 });
    let head = Head { name: name.to_owned(), dialect, needs, ..Head::default() };
    write(txn, prefix, head, changes, None);
}

/// Returns the timeline of a database that was created at `at`. Unlike the timeline that [`load`]
/// returns, it does not include the database name yet.
///
/// # Errors
/// `Internal` if a parent table is missing.
pub fn created(prefix: Prefix, changes: Changes, at: Timestamp) -> Result<Timeline> {
    let records: Vec<Record> = changes.records.into_values().flatten().collect();
    let objects: Objects = changes.objects.into_values().flatten().collect();
    let zone = changes.time_zone.flatten();
    let mut timeline = Timeline::in_zone(prefix, at, &records, &objects, zone.as_deref())?;
    timeline.set_options(&Head { dialect: changes.dialect, ..Head::default() });
    Ok(timeline)
}

fn write(txn: &ReadWrite, prefix: Prefix, head: Head, changes: &Changes, former: Option<Former>) {
    for (id, record) in &changes.records {
        let key = record_key(prefix, *id);
        match record {
            Some(record) => txn.put(key, record.encode().1.into()),
            None => txn.delete(key),
        }
    }
    for (id, object) in &changes.objects {
        let key = object_key(prefix, *id);
        match object {
            Some(object) => txn.put(key, object.encode().into()),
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
    txn.put(head_key(prefix), head.encode(prefix).into());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_heads_with_a_time_zone_have_other_bytes() {
        let plain = Head { next_id: 7, ..Head::default() };
        let shop = Head { name: "shop".into(), ..plain.clone() };
        let bytes = br#"{"next_id":7,"name":"shop"}"#;
        let other = Prefix::from_bits(7);
        assert_eq!(plain.encode(Prefix::MAIN), codec::encode(&7_u32));
        assert_eq!(shop.encode(other), bytes);
        for (head, prefix) in [(plain, Prefix::MAIN), (shop, other)] {
            let zoned = head.clone().in_zone(Some("Asia/Tokyo".into()));
            let written = zoned.encode(prefix);
            assert_eq!(Head::decode(&written), Ok(zoned.clone()));
            let text = String::from_utf8(written).expect("it is JSON");
            assert!(text.contains(r#""needs":{"read":4,"write":4},"time_zone":"Asia/Tokyo""#));
            assert_eq!(zoned.in_zone(None), head, "the bytes are as before");
            let newer = text.replace("\"read\":4", "\"read\":99");
            assert!(Head::decode(newer.as_bytes()).is_err());
        }
    }

    #[test]
    fn a_switch_needs_level_5_only_while_it_is_on() {
        let mut rows = include_str!("../../../../tests/levels/5/rows.txt").lines();
        let plain = Head { next_id: 7, ..Head::default() };
        for switch in Switch::ALL {
            for head in [plain.clone(), plain.clone().in_zone(Some("Asia/Tokyo".into()))] {
                let (_, row) = rows.next().and_then(|line| line.split_once(' ')).expect("a row");
                let on = head.clone().switched(switch, true);
                assert_eq!(on.encode(Prefix::MAIN), row.as_bytes());
                let stored = Head::decode(row.as_bytes()).expect("it is whole");
                assert!(stored.has(switch) && !head.has(switch));
                assert_eq!(stored.clone().in_zone(None).needs, Some(SWITCHED));
                assert_eq!(stored.switched(switch, false), head);
            }
        }
    }

    #[test]
    fn a_time_zone_lowers_no_other_need() {
        for (other, together) in [((2, 2), (4, 4)), ((4, 9), (4, 9)), ((3, 3), (4, 4))] {
            let text = format!(
                r#"{{"next_id":7,"needs":{{"read":{},"write":{}}},"owner":"ann"}}"#,
                other.0, other.1
            );
            let head = Head::decode(text.as_bytes()).expect("it is whole");
            let zoned = head.in_zone(Some("Asia/Tokyo".into()));
            let needs = Some(Needs { read: together.0, write: together.1 });
            assert_eq!(zoned.needs, needs);
            assert_eq!(zoned.in_zone(None).needs, needs, "`owner` may need it");
        }
    }
}

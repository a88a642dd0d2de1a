//! Brings a timeline up to date at a cost that depends on the change, not on the catalog (Z15).

use super::object::Object;
use super::store::{self, Head, Records, Stored, head_key, record_key, rows_range};
use super::stored::repair;
use super::tables::Tables;
use super::timeline::Timeline;
use super::{Catalog, Definition, Record};
use crate::Result;
use crate::encoding::Prefix;
use proto::{Key, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use truetime::Timestamp;
use txn::client::{Client, Snapshot};

/// A catalog is read whole while its tables and objects are at most this part of a portion.
const SMALL_ONE_IN: usize = 64;

/// The newest value of each changed row.
type Changed = BTreeMap<Key, Option<Value>>;

impl Timeline {
    /// Reads the catalog at a later snapshot. This one's rows were unchanged at `read_at`. The
    /// result may be damaged.
    pub(crate) async fn reread(
        &self,
        client: &Client,
        snapshot: &Snapshot,
        read_at: Timestamp,
    ) -> Result<Timeline> {
        let (prefix, after) = (self.last().prefix, read_at.max(self.since()));
        if let Some(stored) = self.large_rows(client)
            && after < snapshot.timestamp()
            && let Some((changed, since)) = history(snapshot, prefix, after).await?
            && let Some(timeline) = self.advanced(stored, &changed, since)
        {
            return Ok(timeline);
        }
        store::load_unchecked(snapshot, prefix).await
    }

    /// The decoded rows, if they are worth sharing.
    pub(crate) fn large_rows(&self, client: &Client) -> Option<&Arc<Stored>> {
        let small = client.sizes().portion_keys / SMALL_ONE_IN;
        let is_in_one_group =
            client.placement().pieces_of(&rows_range(self.last().prefix)).len() == 1;
        let is_large = |stored: &&Arc<Stored>| {
            stored.records.len() > small || stored.objects.iter().nth(small).is_some()
        };
        self.stored.as_ref().filter(is_large).filter(|_| is_in_one_group)
    }

    /// Returns `None` after a change of the whole database, and for rows that need a repair or are
    /// damaged. A whole load then handles them.
    fn advanced(&self, old: &Stored, changed: &Changed, since: Timestamp) -> Option<Timeline> {
        if changed.is_empty() {
            return Some(self.clone());
        }
        let (stored, ids) = updated(old, self.last().prefix, changed)?;
        let is_same = (&stored.head.name, stored.head.dropped) == (&old.head.name, None);
        let timeline = self.with_records(&stored, ids, since).filter(|_| is_same)?;
        let mut timeline = timeline.of(&stored.head.name);
        timeline.set_options(&stored.head);
        timeline.stored = Some(Arc::new(stored));
        Some(timeline)
    }

    /// The timeline that a transaction sees after it has changed the records with these ids (G29).
    pub(crate) fn drafted(&self, stored: &Stored, ids: BTreeSet<u32>) -> Result<Timeline> {
        let Catalog { prefix, since, ref time_zone, .. } = **self.last();
        if let Some(timeline) = self.with_records(stored, ids, since) {
            return Ok(timeline);
        }
        let mut records = stored.all_records();
        repair::repair_records(&mut records);
        let mut timeline =
            Timeline::in_zone(prefix, since, &records, &stored.objects, time_zone.as_deref())?;
        timeline.set_options(&stored.head);
        Ok(timeline)
    }

    /// The timeline of rows in which only the records with these ids have changed. Returns `None`
    /// unless it is certainly valid.
    pub(super) fn with_records(
        &self,
        stored: &Stored,
        mut ids: BTreeSet<u32>,
        since: Timestamp,
    ) -> Option<Timeline> {
        let (last, Stored { head, records, objects }) = (self.last(), stored);
        let zones = head.former.iter().map(|former| &former.time_zone).chain([&head.time_zone]);
        let keeps_zone = zones.map(Option::as_deref).all(|zone| zone == last.time_zone.as_deref());
        add_dependents(last, &mut ids);
        let changed = Vec::from_iter(ids.iter().filter_map(|id| records.get(id)));
        let is_whole = self.repairs.is_empty()
            && changed.iter().all(|record| needs_no_repair(record, records));
        if !is_whole || !keeps_zone || last.is_dropped || since < last.since {
            return None;
        }
        let catalog = |start, _: Option<&str>| {
            let mut tables = Tables::clone(&last.tables);
            ids.iter().for_each(|id| tables.remove(*id));
            let by_id =
                |id| records.get(&id).and_then(|versions| versions.at(start).or(versions.newest()));
            for record in &changed {
                tables.add(record, (last.prefix, start, &last.time_zone), &by_id)?;
            }
            Ok(Catalog { since: start, tables: Arc::new(tables), ..Catalog::clone(last) })
        };
        let turns = changed.iter().map(|record| record.from).collect();
        Timeline::build(since, turns, objects, None, head.former.clone(), &catalog).ok()
    }
}

/// Returns the changed rows and the time of the last change, or `None` if the versions are gone.
async fn history(
    snapshot: &Snapshot,
    prefix: Prefix,
    after: Timestamp,
) -> Result<Option<(Changed, Timestamp)>> {
    let (mut changed, mut since, mut resume) = (Changed::new(), after, None);
    loop {
        let page = match snapshot.changes_page(&rows_range(prefix), after, resume.as_ref()).await {
            Err(proto::Error::SnapshotTooOld { .. }) => return Ok(None),
            Ok(page) if page.horizon > after => return Ok(None),
            page => page?,
        };
        for version in page.versions {
            since = since.max(version.at);
            changed.insert(version.key, version.value);
        }
        resume = page.resume;
        if resume.is_none() {
            return Ok(Some((changed, since)));
        }
    }
}

/// Applies changed rows, and returns the ids of the changed records too.
fn updated(old: &Stored, prefix: Prefix, changed: &Changed) -> Option<(Stored, BTreeSet<u32>)> {
    let (mut stored, mut ids, mut objects) = (old.clone(), BTreeSet::new(), BTreeMap::new());
    for (key, value) in changed {
        let (id, value) = (u32::from_be_bytes(*key.last_chunk()?), value.as_deref());
        if *key == head_key(prefix) {
            stored.head = Head::decode(value?).ok()?;
        } else if *key == record_key(prefix, id) {
            stored.set(id, value.map(Record::decode).transpose().ok()?);
            ids.insert(id);
        } else {
            let object = value.map(|row| Object::decode(row, stored.head.dialect));
            objects.insert(id, object.transpose().ok()?);
        }
    }
    if !objects.is_empty() {
        stored.objects = old.objects.with(objects);
    }
    Some((stored, ids))
}

/// Adds the tables that take their keys from changed ones, or refer to their columns.
fn add_dependents(catalog: &Catalog, ids: &mut BTreeSet<u32>) {
    let known = BTreeSet::from_iter(ids.iter().copied().filter(|id| catalog.by_id(*id).is_some()));
    ids.extend(known.iter().flat_map(|id| catalog.descendants(*id)).map(|table| table.id()));
    ids.extend(catalog.tables.dropping.keys());
    if !known.is_empty() {
        let refers =
            |table: &&Definition| table.foreign_keys.iter().any(|key| known.contains(&key.table));
        ids.extend(
            catalog.tables().map(|table| table.definition()).filter(refers).map(|table| table.id),
        );
    }
}

fn needs_no_repair(record: &Record, all: &Records) -> bool {
    let referenced = record
        .after
        .iter()
        .flat_map(|table| &table.foreign_keys)
        .filter_map(|key| all.get(&key.table));
    let mut repaired =
        Vec::from_iter([record].into_iter().chain(referenced.map(Arc::as_ref)).cloned());
    repair::repair_records(&mut repaired);
    repaired[0] == *record
}

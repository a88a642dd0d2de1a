//! Turns the writes of a transaction into records (F2 to F7).

use super::batch::{ChangeKind, ChangedColumn};
use super::chunk::{Chunk, Record};
use super::lanes::{Keys, Lanes};
use crate::catalog::Table;
use crate::catalog::stream::{Capture, Watch};
use crate::encoding::Prefix;
use crate::encoding::row;
use crate::error::Result;
use crate::value::{Row, Value};
use proto::{Key, codec};
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use txn::client::ReadWrite;

/// A chunk, and so also a record, ends after this many bytes.
const CHUNK_BYTES: usize = 512 << 10;

/// Who commits a transaction.
#[derive(Clone, Debug, Default)]
pub struct Author {
    /// The transaction's tag.
    pub tag: String,
    /// Whether the streams with `allow_txn_exclusion` leave the transaction out.
    pub is_excluded: bool,
    /// Whether all streams leave the transaction out, because a later one records its rows.
    pub is_provisional: bool,
    /// The table name for all records, while the written table has a temporary one.
    pub table: Option<String>,
    is_system: bool,
}

impl Author {
    pub(crate) fn row_deletion_policy() -> Author {
        Author { tag: "RowDeletionPolicy".into(), is_system: true, ..Author::default() }
    }
}

impl Table {
    /// Whether a change stream watches the table.
    #[doc(hidden)]
    pub fn is_watched(&self) -> bool {
        !self.definition().watches.is_empty()
    }
}

/// One write of a watched row, or the sum of several.
pub(crate) struct Note {
    table: Arc<Table>,
    key: Key,
    old: Option<Row>,
    new: Option<Row>,
    /// The positions of the columns that an update has assigned.
    assigned: BTreeSet<usize>,
    /// Whether the row was absent at some point of the transaction.
    is_replaced: bool,
}

/// Notes the next write, if a stream watches its table. `set` has the columns that it names.
pub(crate) fn note(
    txn: &ReadWrite,
    table: &Arc<Table>,
    key: &Key,
    old: Option<&[Value]>,
    new: Option<&[Value]>,
    set: &[usize],
) {
    if !table.is_watched() {
        return;
    }
    let is_assigned = |at: &usize| {
        old.zip(new).is_some_and(|(old, new)| set.contains(at) || old[*at] != new[*at])
    };
    let note = Note {
        table: table.clone(),
        key: key.clone(),
        old: old.map(<[Value]>::to_vec),
        new: new.map(|new| table.as_stored(new).into_owned()),
        assigned: (0..table.columns().len()).filter(is_assigned).collect(),
        is_replaced: old.is_none(),
    };
    // The new row already counts as a write.
    txn.note(note, old.filter(|_| new.is_none()).map_or(0, |old| old.iter().map(size).sum()));
}

fn size(value: &Value) -> usize {
    match value {
        Value::String(text) | Value::Json(text) => text.len(),
        Value::Bytes(bytes) => bytes.len(),
        Value::Array(values) => values.iter().map(size).sum(),
        _ => size_of::<i64>(),
    }
}

/// Buffers the chunks for the notes of a transaction.
pub(crate) async fn record(
    lanes: &Lanes,
    prefix: Prefix,
    txn: &ReadWrite,
    notes: Vec<Note>,
    author: &Author,
) -> Result<()> {
    let mut streams: BTreeMap<u32, Vec<Record>> = BTreeMap::new();
    let mut bytes: BTreeMap<u32, usize> = BTreeMap::new();
    for note in net_changes(notes) {
        for watch in &note.table.definition().watches {
            let Some(record) = note.record(watch, author)? else { continue };
            append(
                streams.entry(watch.stream).or_default(),
                bytes.entry(watch.stream).or_default(),
                record,
            );
        }
    }
    let now = lanes.client.now()?.latest();
    let all_bytes = streams.values().flatten().map(Record::bytes).sum();
    let coordinator = txn.coordinator_with(all_bytes, now);
    for (stream, records) in streams {
        let keys = Keys { prefix, stream };
        let lane = lanes.lane_for(keys, coordinator, now).await?;
        for (number, chunk) in chunks(txn, author, records).iter().enumerate() {
            let (key, place) = keys.chunk(lane, number);
            txn.put_stamped(key, codec::encode(chunk).into(), vec![place]);
        }
    }
    Ok(())
}

/// One note for each row. A parent table has a lower id than its children (F4).
fn net_changes(notes: Vec<Note>) -> impl Iterator<Item = Note> {
    let mut rows = BTreeMap::new();
    for note in notes {
        match rows.entry((note.table.id(), note.key.clone())) {
            Entry::Vacant(place) => drop(place.insert(note)),
            Entry::Occupied(mut place) => {
                let sum: &mut Note = place.get_mut();
                sum.new = note.new;
                sum.assigned.extend(note.assigned);
                sum.is_replaced |= note.is_replaced;
            }
        }
    }
    rows.into_values()
}

impl Note {
    /// The record of this change alone, unless the stream leaves it out.
    fn record(&self, watch: &Watch, author: &Author) -> Result<Option<Record>> {
        let [no_inserts, no_updates, no_deletes, no_expiries, is_optional] = watch.switches;
        let (kind, row, is_left_out) = match (&self.old, &self.new) {
            (None, None) => return Ok(None),
            (Some(old), None) => {
                (ChangeKind::Delete, old, no_deletes || (no_expiries && author.is_system))
            }
            (_, Some(new)) if self.is_replaced => (ChangeKind::Insert, new, no_inserts),
            (_, Some(new)) => (ChangeKind::Update, new, no_updates),
        };
        let table = &self.table;
        let is_watched = |at: &usize| watch.has(table.definition(), &table.columns()[*at]);
        let all: Vec<usize> = (0..row.len()).filter(is_watched).collect();
        let assigned: Vec<usize> = self.assigned.iter().copied().filter(is_watched).collect();
        if is_left_out
            || author.is_provisional
            || (is_optional && author.is_excluded)
            || (kind == ChangeKind::Update && assigned.is_empty())
        {
            return Ok(None);
        }
        let has_row = matches!(watch.capture, Capture::NewRow | Capture::NewRowAndOldValues);
        let has_old =
            matches!(watch.capture, Capture::OldAndNewValues | Capture::NewRowAndOldValues);
        let shown = if kind == ChangeKind::Update && !has_row { &assigned } else { &all };
        let (new, old): (&[usize], &[usize]) = match kind {
            ChangeKind::Insert => (&all, &[]),
            ChangeKind::Update => (shown, if has_old { &assigned } else { &[] }),
            ChangeKind::Delete => (&[], if has_old { &all } else { &[] }),
        };
        let key = table.path().parts();
        let columns = Vec::from_iter(BTreeSet::from_iter(key.iter().chain(shown).copied()));
        let encode = |positions: &[usize], row: &[Value]| {
            let id = |at: &usize| columns.partition_point(|column| column < at) as u32;
            row::encode(positions.iter().map(|at| (id(at), &row[*at])))
        };
        let parts =
            [encode(key, row)?, encode(new, row)?, encode(old, self.old.as_ref().unwrap_or(row))?];
        let columns = columns.iter().map(|at| column(table, *at)).collect();
        Ok(Some(Record {
            table: author.table.as_deref().unwrap_or(table.name()).to_owned(),
            kind,
            capture: watch.capture,
            columns,
            rows: vec![parts],
        }))
    }
}

fn column(table: &Table, at: usize) -> ChangedColumn {
    let column = &table.columns()[at];
    ChangedColumn {
        name: column.name.clone(),
        data_type: column.data_type,
        proto: column.proto.clone(),
        is_key: table.key_places()[at].is_some(),
        position: at as u32 + 1,
    }
}

impl Record {
    fn bytes(&self) -> usize {
        let names: usize = self.columns.iter().map(|column| column.name.len() + 16).sum();
        names + self.rows.iter().flatten().map(Vec::len).sum::<usize>()
    }
}

/// Adds a record, or its row to the last one. `bytes` is the size of the last record.
fn append(records: &mut Vec<Record>, bytes: &mut usize, record: Record) {
    let more: usize = record.rows.iter().flatten().map(Vec::len).sum();
    let is_like = |last: &&mut Record| {
        (&last.table, last.kind, &last.columns) == (&record.table, record.kind, &record.columns)
    };
    match records.last_mut().filter(is_like) {
        Some(last) if *bytes < CHUNK_BYTES => last.rows.extend(record.rows),
        _ => {
            *bytes = 0;
            records.push(record);
        }
    }
    *bytes += more;
}

fn chunks(txn: &ReadWrite, author: &Author, records: Vec<Record>) -> Vec<Chunk> {
    let total = records.len() as u32;
    let mut chunks: Vec<Chunk> = Vec::new();
    let mut bytes = 0;
    for (record, earlier) in records.into_iter().zip(0..) {
        let more = record.bytes();
        match chunks.last_mut() {
            Some(last) if bytes + more <= CHUNK_BYTES => last.records.push(record),
            _ => {
                bytes = 0;
                chunks.push(Chunk {
                    transaction: (txn.id().client, txn.id().seq),
                    tag: author.tag.clone(),
                    is_system: author.is_system,
                    earlier,
                    total,
                    records: vec![record],
                });
            }
        }
        bytes += more;
    }
    chunks
}

//! Turns the writes of a transaction into records (F2 to F7).

use super::batch::{ChangeKind, ChangedColumn};
use super::chunk::{Chunk, Record};
use super::lanes::{Keys, Lanes, OF_LARGE_COMMITS};
use crate::catalog::Table;
use crate::catalog::stream::{Capture, Watch};
use crate::encoding::Prefix;
use crate::encoding::row;
use crate::encoding::{pack, unpack};
use crate::error::Result;
use crate::spool::Spool;
use crate::value::{Row, Value};
use proto::directory::first_chunk_of;
use proto::{Key, codec};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use txn::client::{ReadWrite, TakenNotes, yield_now};
use txn::sorter::damaged;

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
    pub fn is_watched(&self) -> bool {
        !self.definition().watches.is_empty()
    }
}

/// One write of a watched row: the old row, the new one, and the assigned columns.
type Noted = (Option<proto::Value>, Option<proto::Value>, Vec<usize>);

/// The sum of the writes of a watched row.
struct Note {
    table: Arc<Table>,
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
) -> Result<()> {
    if !table.is_watched() {
        return Ok(());
    }
    let is_assigned = |at: &usize| {
        old.zip(new).is_some_and(|(old, new)| set.contains(at) || old[*at] != new[*at])
    };
    let assigned = (0..table.columns().len()).filter(is_assigned).collect();
    let noted: Noted = (
        old.map(pack).transpose()?,
        new.map(|new| pack(&table.as_stored(new))).transpose()?,
        assigned,
    );
    // The new row already counts as a write.
    let bytes = old.filter(|_| new.is_none()).map_or(0, |old| old.iter().map(size).sum());
    txn.note((table.id(), table.clone()), key, codec::encode(&noted).into(), bytes);
    Ok(())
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
    notes: TakenNotes,
    author: &Author,
) -> Result<()> {
    let mut streams: BTreeMap<u32, Records> = BTreeMap::new();
    // A parent table has a lower id than its children (F4).
    for (count, next) in (1..).zip(notes) {
        let (table, writes) = next?;
        let note = Note::sum(table.downcast().map_err(|_| damaged())?, &writes)?;
        for watch in &note.table.definition().watches {
            let Some(record) = note.record(watch, author)? else { continue };
            streams.entry(watch.stream).or_default().append(txn, record)?;
        }
        if count % txn.sizes().portion_keys == 0 {
            yield_now().await;
        }
    }
    streams.values_mut().try_for_each(|records| records.close_last(txn))?;
    let now = lanes.client.now()?.latest();
    let coordinator = txn.coordinator_with(streams.values().map(|of| of.bytes).sum(), now);
    let keys = |stream| Keys { prefix, stream };
    let mut first = 0;
    if coordinator.is_none() && !streams.is_empty() {
        let end = |stream| keys(stream).from(OF_LARGE_COMMITS, now);
        let chunks = Vec::from_iter(streams.iter().map(|(stream, of)| (end(*stream), of.bytes)));
        first = first_chunk_of(txn.fix_coordinator(&chunks, now));
    }
    for (stream, records) in streams {
        let lane = match coordinator {
            Some(group) => lanes.lane_for(keys(stream), group, now).await?,
            None => OF_LARGE_COMMITS,
        };
        records.buffer(txn, author, keys(stream), (lane, first)).await?;
    }
    Ok(())
}

impl Note {
    fn sum(table: Arc<Table>, writes: &[proto::Value]) -> Result<Note> {
        let writes = writes.iter().map(|bytes| codec::decode(bytes).map_err(|_| damaged()));
        let writes: Vec<Noted> = writes.collect::<Result<_, _>>()?;
        let row = |bytes: Option<&proto::Value>| {
            bytes.map(|bytes| unpack(bytes, table.columns().len())).transpose()
        };
        Ok(Note {
            old: row(writes.first().and_then(|(old, ..)| old.as_ref()))?,
            new: row(writes.last().and_then(|(_, new, _)| new.as_ref()))?,
            assigned: writes.iter().flat_map(|(.., assigned)| assigned).copied().collect(),
            is_replaced: writes.iter().any(|(old, ..)| old.is_none()),
            table,
        })
    }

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

/// The records for one stream. Each chunk has their number, so all come before the first chunk.
#[derive(Default)]
struct Records {
    closed: Spool<Record>,
    /// The number and the size of the closed records.
    count: u32,
    bytes: usize,
    /// The record that takes further rows, and their size.
    last: Option<(Record, usize)>,
}

impl Records {
    /// Adds a record, or its row to the last one.
    fn append(&mut self, txn: &ReadWrite, record: Record) -> Result<()> {
        let more: usize = record.rows.iter().flatten().map(Vec::len).sum();
        let is_like = |last: &Record| {
            (&last.table, last.kind, &last.columns) == (&record.table, record.kind, &record.columns)
        };
        match &mut self.last {
            Some((last, bytes)) if *bytes < CHUNK_BYTES && is_like(last) => {
                last.rows.extend(record.rows);
                *bytes += more;
            }
            _ => {
                self.close_last(txn)?;
                self.last = Some((record, more));
            }
        }
        Ok(())
    }

    fn close_last(&mut self, txn: &ReadWrite) -> Result<()> {
        let Some((last, _)) = self.last.take() else { return Ok(()) };
        self.count += 1;
        self.bytes += last.bytes();
        self.closed.push(txn, &[], &last)
    }

    async fn buffer(
        mut self,
        txn: &ReadWrite,
        author: &Author,
        keys: Keys,
        (lane, mut number): (u32, u64),
    ) -> Result<()> {
        let mut chunk = Chunk {
            transaction: (txn.id().client, txn.id().seq),
            tag: author.tag.clone(),
            is_system: author.is_system,
            earlier: 0,
            total: self.count,
            records: Vec::new(),
        };
        let (mut closed, mut bytes) = (self.closed.drain(txn)?, 0);
        let mut put = |chunk: &mut Chunk| {
            let (key, place) = keys.chunk(lane, number);
            txn.put_stamped(key, codec::encode(chunk).into(), vec![place]);
            chunk.earlier += std::mem::take(&mut chunk.records).len() as u32;
            number += 1;
        };
        while let Some(portion) = closed.portion().await? {
            for (_, record) in portion {
                if bytes > 0 && bytes + record.bytes() > CHUNK_BYTES {
                    put(&mut chunk);
                    bytes = 0;
                }
                bytes += record.bytes();
                chunk.records.push(record);
            }
            txn.spill().await?;
        }
        put(&mut chunk);
        Ok(())
    }
}

//! Advances a catalog that was salvaged at an earlier time than its rows (Y8).
//!
//! The rows can have ids and sequence numbers that the catalog would hand out again. A new table
//! would then show the rows of a lost one. No row changes here.

use crate::catalog::counter::counter_key;
use crate::catalog::store::Locked;
use crate::catalog::{Catalog, Table};
use crate::change::{Changes, Draft};
use crate::encoding::row::Cells;
use crate::lease::Schema;
use crate::read::pages;
use crate::{Error, Result, Value, sequence};
use parking_lot::Mutex;
use proto::directory::{is_of_streams, part_length};
use proto::keys::Row;
use proto::{KeyRange, codec};
use std::collections::BTreeMap;
use std::sync::Arc;
use truetime::Timestamp;
use txn::client::{ReadWrite, Snapshot, TimestampBound};

const PAGE_ROWS: u32 = 4_096;
/// A number that is further ahead of its sequence's counter was chosen by a user.
const LEAD_MAX: u64 = 1 << 32;

/// What the rows of a database use.
#[derive(Default)]
struct Used {
    /// The number of keys of each table, index and sequence, by its id.
    keys: BTreeMap<u32, u64>,
    /// The first unused column id of each table whose rows have unknown columns.
    next_columns: BTreeMap<u32, u32>,
    /// The first unused value of each sequence's counter.
    counters: BTreeMap<u32, u64>,
}

/// Advances the ids and the sequences. Returns a sentence for each finding. No other client may
/// write meanwhile.
///
/// # Errors
/// A read or a write has failed.
pub async fn advance_catalog(schema: &Arc<Schema>) -> Result<Vec<String>> {
    let client = schema.client();
    let snapshot = client.snapshot(TimestampBound::Strong)?;
    let catalog = schema.fresh_at(&snapshot).await?;
    let stored = sequence::counters(&snapshot, &catalog).await?;
    let starts = catalog
        .objects
        .iter()
        .filter_map(|object| Some((object.id, object.sequence()?.start.max(1))));
    let mut used = Used { counters: starts.collect(), ..Used::default() };
    used.counters.extend(&stored);
    client.pinned_while(snapshot.timestamp(), used.scan(&snapshot, &catalog)).await??;
    let mut findings = advance_ids(schema, &used).await?;
    for object in catalog.objects.iter() {
        let next = used.counters.get(&object.id);
        let Some(next) = next.filter(|_| next != stored.get(&object.id)) else { continue };
        let write = |txn: ReadWrite| async move {
            txn.put(counter_key(schema.prefix(), object.id), codec::encode(next).into());
            Ok::<_, Error>(())
        };
        client.run(write).await?;
        findings.push(format!("sequence {}: advanced its counter to {next}", object.name));
    }
    Ok(findings)
}

async fn advance_ids(schema: &Arc<Schema>, used: &Used) -> Result<Vec<String>> {
    let findings = Mutex::new(Vec::new());
    let advance = |locked: &Locked, from: &dyn Fn(bool) -> Timestamp| {
        let (catalog, mut next_id) = (locked.timeline.last(), locked.stored.head.next_id);
        let mut findings = findings.lock();
        findings.clear();
        for (id, keys) in used.keys.range(next_id..) {
            findings.push(format!(
                "the definition of table or index {id} is lost, so its {keys} rows cannot be read"
            ));
            next_id = id.saturating_add(1);
        }
        let mut draft = Draft::new(catalog, next_id);
        for table in catalog.tables() {
            let Some(next) = used.next_columns.get(&table.id()) else { continue };
            findings.push(format!(
                "table {} has values of columns whose definitions are lost",
                table.name()
            ));
            let mut definition = table.definition().clone();
            definition.next_column = definition.next_column.max(*next);
            draft.set(definition);
        }
        if !draft.is_empty() || findings.is_empty() {
            return schema.changes(draft, from);
        }
        from(true);
        Ok(Some(Changes::of(BTreeMap::new(), next_id)))
    };
    schema.write(None, &advance).await?;
    Ok(findings.into_inner())
}

impl Used {
    async fn scan(&mut self, snapshot: &Snapshot, catalog: &Catalog) -> Result<()> {
        let prefix = catalog.prefix;
        let tables = BTreeMap::from_iter(catalog.tables().map(|table| (table.path().id(), table)));
        // The id 0 is that of the catalog.
        let mut next = Some(prefix.key(&1_u32.to_be_bytes()));
        while let Some(start) = next {
            let page =
                pages::first(snapshot, &KeyRange { start, ..prefix.range() }, PAGE_ROWS).await?;
            for row in page.rows.iter().filter(|row| !is_of_streams(&row.key)) {
                let Some(id) = owner(&row.key[prefix.as_bytes().len()..]) else { continue };
                *self.keys.entry(id).or_default() += 1;
                tables.get(&id).map_or(Ok(()), |table| self.add(catalog, table, row))?;
            }
            next = page.next;
        }
        Ok(())
    }

    fn add(&mut self, catalog: &Catalog, table: &Table, row: &Row) -> Result<()> {
        let Some(values) = table.decode(&row.key, &row.value)? else { return Ok(()) };
        for (column, value) in table.columns().iter().zip(values) {
            let counter = column.sequence.and_then(|id| self.counters.get_mut(&id));
            if let (Some(next), Value::Int64(number @ 1..)) = (counter, value) {
                let sequence = column.sequence.and_then(|id| catalog.objects.by_id(id));
                let (number, ascends) =
                    (number.unsigned_abs(), sequence.is_some_and(|object| object.ascends));
                let drawn = if ascends { number } else { (number << 1).reverse_bits() };
                if (*next..next.saturating_add(LEAD_MAX)).contains(&drawn) {
                    *next = drawn + 1;
                }
            }
        }
        let mut cells = Cells::new(&row.value)?;
        while let Some(id) = cells.read_id_from(table.definition().next_column)? {
            let next = self.next_columns.entry(table.id()).or_default();
            *next = id.saturating_add(1).max(*next);
            cells.skip_value()?;
        }
        Ok(())
    }
}

/// The last id in a key without its prefix. An id begins with a zero, which is no part's tag.
fn owner(key: &[u8]) -> Option<u32> {
    let (mut id, mut rest) = (key.first_chunk()?, key.get(5..)?);
    while !rest.is_empty() {
        match part_length(rest) {
            Some(length) => rest = rest.get(length..)?,
            None => (id, rest) = rest.split_first_chunk()?,
        }
    }
    (id[0] == 0).then(|| u32::from_be_bytes(*id))
}

//! The index entries that a batch of changes removes and adds.
//!
//! Invariants:
//! 1. A changed row's old values determine the entry to remove, and its new values determine the
//!    entry to add. Each entry is written once, at the end of the batch (W4), so two rows may
//!    exchange unique values (W5).
//! 2. Before a new entry of a UNIQUE index is written, its key is read under an exclusive lock,
//!    even if no entry is stored there (W7). If the transaction assumes that new keys have no rows,
//!    the commit reads the key instead.
//! 3. While a UNIQUE index is being built, a row that has no entry yet may have the same values as
//!    a row with an entry. An old entry is then deleted only if it points to the changed row (W7).

use super::vectors::Placements;
use super::{count, stamped};
use crate::catalog::{Phase, Table, TableIndex};
use crate::error::{Code, Error, Result};
use crate::plants;
use crate::spool::Spool;
use crate::value::Value;
use futures::future::try_join;
use proto::Key;
use proto::claim::Columns;
use proto::plant::has_fault;
use proto::request::LockMode;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use txn::client::ReadWrite;

/// The changes of vector indexes are written once they are this many. Each holds its vector.
const PLACEMENTS_MAX: usize = 2_048;

/// The entries that a batch of changes removes and adds, indexed by entry key.
#[derive(Default)]
pub(super) struct Entries {
    changed: BTreeMap<Key, Entry>,
    placements: Placements,
    /// Earlier changes: the ids of a table and its index, and the two lists of an [`Entry`].
    spool: Spool<(u32, usize, Vec<Key>, Vec<Holder>)>,
    tables: BTreeMap<u32, Arc<Table>>,
    /// The key id of an index that is written in parts. Its changes stay in memory until then.
    early: Option<u32>,
    /// The [mutations](count) that no change in `changed` or `spool` stands for.
    counted: usize,
    /// Whether an entry belongs to a row that existed before.
    has_old_row: bool,
}

/// The changes to one entry.
struct Entry {
    table: Arc<Table>,
    /// The position of the index in the table.
    index: usize,
    /// The keys of rows that had the entry before the batch, and no longer have it. The list can
    /// have several keys only while the index is being built.
    released_by: Vec<Key>,
    /// The rows that have the entry now.
    holders: Vec<Holder>,
}

#[derive(Serialize, Deserialize)]
struct Holder {
    row: Key,
    value: proto::Value,
}

impl Entry {
    fn release(&mut self, row: Key) {
        match self.holders.iter().position(|holder| holder.row == row) {
            Some(holder) => drop(self.holders.remove(holder)),
            None => self.released_by.push(row),
        }
    }

    fn index(&self) -> &TableIndex {
        &self.table.indexes()[self.index]
    }

    /// Whether the stored entry must be read before the changes can be written.
    fn must_be_read(&self) -> bool {
        let definition = self.index().definition();
        let is_taken = !self.holders.is_empty() && self.released_by.is_empty();
        definition.unique && (is_taken || self.is_building())
    }

    fn mutations(&self) -> usize {
        let is_same_row =
            matches!((&self.released_by[..], &self.holders[..]), ([old], [new]) if *old == new.row);
        let (released, held) = (self.released_by.len(), self.holders.len());
        count::of_entry(self.index().definition(), released, held, is_same_row)
    }

    fn is_building(&self) -> bool {
        self.index().definition().phase == Phase::Building
    }
}

impl Entries {
    /// Records that a row changes from `old` to `new`. `old` is `None` for an insert, and `new` is
    /// `None` for a delete.
    pub fn change(
        &mut self,
        table: &Arc<Table>,
        row: &Key,
        old: Option<&[Value]>,
        new: Option<&[Value]>,
    ) -> Result<()> {
        table.check_writable()?;
        for (place, index) in table.indexes().iter().enumerate() {
            if !index.definition().is_written()
                || old.zip(new).is_some_and(|(old, new)| index.is_unaffected(old, new))
            {
                continue;
            }
            self.has_old_row |= old.is_some();
            self.placements.change((table, place), row, old, new)?;
            let entries = |row: &[Value]| index.entries(table.columns(), &table.as_stored(row));
            let mut old = old.map(entries).transpose()?.unwrap_or_default();
            let mut new = new.map(entries).transpose()?.unwrap_or_default();
            old.sort_unstable();
            new.sort_unstable();
            for (key, _) in old.iter().filter(|entry| new.binary_search(entry).is_err()) {
                if has_fault(plants::OLD_ENTRY_STAYS) {
                    break;
                }
                self.entry(table, place, key.clone()).release(row.clone());
            }
            for (key, value) in new.into_iter().filter(|entry| old.binary_search(entry).is_err()) {
                self.entry(table, place, key).holders.push(Holder { row: row.clone(), value });
            }
        }
        Ok(())
    }

    /// Counts the entries that store one of the `set` columns, although the update leaves them as they are.
    pub fn rewrite(&mut self, table: &Table, set: &[usize], old: &[Value], new: &[Value]) {
        for index in table.indexes().iter().filter(|index| index.definition().is_written()) {
            let stores = |at: &usize| index.definition().storing.contains(&table.columns()[*at].id);
            let entries = |row| index.entries(table.columns(), &table.as_stored(row)).ok();
            if set.iter().any(stores)
                && entries(new).is_some_and(|new| !new.is_empty() && entries(old) == Some(new))
            {
                self.counted += count::of_entry(index.definition(), 1, 1, true);
            }
        }
    }

    /// Counts rows that the action of a foreign key has deleted.
    pub fn count_deleted(&mut self, rows: usize) {
        self.counted += rows;
    }

    /// Adds the entry for an existing row to an index that is being built.
    pub fn fill(
        &mut self,
        table: &Arc<Table>,
        index: usize,
        row: &Key,
        values: &[Value],
    ) -> Result<()> {
        self.placements.fill((table, index), row, values)?;
        for (key, value) in table.indexes()[index].entries(table.columns(), values)? {
            self.entry(table, index, key).holders.push(Holder { row: row.clone(), value });
        }
        Ok(())
    }

    fn entry(&mut self, table: &Arc<Table>, index: usize, key: Key) -> &mut Entry {
        self.changed.entry(key).or_insert_with(|| Entry {
            table: table.clone(),
            index,
            released_by: Vec::new(),
            holders: Vec::new(),
        })
    }

    pub fn len(&self) -> usize {
        self.changed.len()
    }

    /// Writes the changes of one index. The first call must precede them.
    pub async fn write_early(&mut self, txn: &ReadWrite, index: &TableIndex) -> Result<()> {
        let id = *self.early.insert(index.path().id());
        let own = self.changed.extract_if(.., |_, entry| entry.index().path().id() == id).collect();
        self.counted += Entries::write_some(own, txn).await?;
        Ok(())
    }

    /// Writes the changes of vector indexes if they are many. No later change conflicts with them.
    pub async fn relieve_placements(&mut self, txn: &ReadWrite) -> Result<()> {
        if self.placements.len() >= PLACEMENTS_MAX.min(txn.sizes().portion_keys) {
            self.lock_rows(txn).await?;
            Box::pin(self.placements.write(txn)).await?;
        }
        Ok(())
    }

    /// Two changes of a row would otherwise deadlock, one with the row and one with its entry (G47).
    async fn lock_rows(&self, txn: &ReadWrite) -> Result<()> {
        if self.has_old_row && txn.isolation().locks_writes_at_once() {
            Box::pin(txn.verify_writes()).await?;
        }
        Ok(())
    }

    /// Moves the changes so far out of memory.
    pub fn spill(&mut self, txn: &ReadWrite) -> Result<()> {
        let late =
            self.changed.extract_if(.., |_, entry| Some(entry.index().path().id()) != self.early);
        for (key, Entry { table, index, released_by, holders }) in late {
            self.spool.push(txn, &key, &(table.id(), index, released_by, holders))?;
            self.tables.insert(table.id(), table);
        }
        Ok(())
    }

    /// Checks uniqueness, and buffers all deletions and writes. Returns the [mutations](count).
    ///
    /// # Errors
    /// `AlreadyExists` if two rows have the same values in a UNIQUE index.
    pub async fn write(mut self, txn: &ReadWrite) -> Result<usize> {
        if self.spool.is_empty() && self.changed.is_empty() && self.placements.len() == 0 {
            return Ok(self.counted);
        }
        self.lock_rows(txn).await?;
        if self.placements.len() > 0 {
            Box::pin(self.placements.write(txn)).await?;
        }
        if self.spool.is_empty() {
            return Ok(self.counted + Entries::write_some(self.changed, txn).await?);
        }
        self.early = None;
        self.spill(txn)?;
        let mut spooled = self.spool.drain(txn)?;
        while let Some(portion) = spooled.portion().await? {
            for (key, (table, index, released_by, holders)) in portion {
                let entry = self.entry(&self.tables[&table].clone(), index, key);
                released_by.into_iter().for_each(|row| entry.release(row));
                entry.holders.extend(holders);
            }
            // The next portion may have further changes of the last entry.
            let open = spooled.key().map(|next| self.changed.split_off(next)).unwrap_or_default();
            let complete = std::mem::replace(&mut self.changed, open);
            self.counted += Box::pin(Entries::write_some(complete, txn)).await?;
            Box::pin(txn.spill()).await?;
        }
        Ok(self.counted)
    }

    async fn write_some(changed: BTreeMap<Key, Entry>, txn: &ReadWrite) -> Result<usize> {
        let mutations = changed.values().map(Entry::mutations).sum();
        let must_read = |entry: &Entry| entry.must_be_read() && !has_fault(plants::UNIQUE_UNREAD);
        let (mut new, mut old, mut stored) = (Vec::new(), Vec::new(), BTreeMap::new());
        for (key, entry) in changed.iter().filter(|(_, entry)| must_read(entry)) {
            if stamped::is_pending(&entry.table, entry.index().path(), key) {
                stored.extend(txn.written(key).map(|value| (key.clone(), value)));
            } else if entry.is_building() {
                old.push(key.clone()); // the changed row may already have this entry
            } else {
                new.push(key.clone());
            }
        }
        if !new.is_empty() || !old.is_empty() {
            let inserting = txn.clone().inserting();
            let reads = try_join(inserting.read_new(&new), txn.get_many(&old, LockMode::Exclusive));
            let (of_new, of_old) = Box::pin(reads).await?;
            let found = new.into_iter().zip(of_new).chain(old.into_iter().zip(of_old));
            stored.extend(found.filter_map(|(key, value)| Some((key, value?))));
        }
        let mut writes = Vec::new();
        for (key, mut entry) in changed {
            let owner = match stored.get(&key) {
                Some(value) => owner(&entry, &key, value)?,
                None => None,
            };
            let is_other = |row: &Key| owner.as_ref().is_some_and(|owner| owner != row);
            let released = entry
                .released_by
                .iter()
                .any(|row| !is_other(row) || has_fault(plants::FOREIGN_ENTRY_DELETED));
            let holder = entry.holders.pop();
            if let Some(Holder { row, .. }) = &holder {
                let kept = owner.as_ref().filter(|_| !released && is_other(row));
                if let Some(other) = entry.holders.last().map(|other| &other.row).or(kept) {
                    return Err(duplicate(&entry, &key, [row, other]));
                }
            }
            match holder {
                Some(holder) => writes.push((entry, key, holder.value)),
                None if released => stamped::delete(txn, entry.index().path(), key),
                None => {}
            }
        }
        for (entry, key, value) in writes {
            stamped::put(txn, &entry.table, entry.index().path(), key, value, Columns::ALL);
        }
        Ok(mutations)
    }
}

/// Buffers an entry that a fill has read at a snapshot. The transaction must have locked its key, and
/// the key must have no later version (I4).
pub(crate) fn put_filled(txn: &ReadWrite, key: &Key, value: &proto::Value) {
    txn.put(key.clone(), value.clone());
}

/// Returns the key of the row that a stored index entry points to.
fn owner(entry: &Entry, key: &[u8], value: &[u8]) -> Result<Option<Key>> {
    let table = &entry.table;
    let index = entry.index();
    let row = index.path().decode(table.columns(), key, value)?;
    row.map(|row| table.encode_key(&row)).transpose()
}

/// The error for two rows, given by their keys, that need the same entry.
fn duplicate(entry: &Entry, key: &[u8], mut rows: [&Key; 2]) -> Error {
    let table = &entry.table;
    let index = entry.index();
    rows.sort_unstable();
    let [first, second] =
        rows.map(|row| table.key_text(&table.layout().decode(row).unwrap_or_default()));
    let values = index.path().layout().decode(key).unwrap_or_default();
    let columns = index.indexed().iter().map(|position| &table.columns()[*position]);
    let columns = columns.map(|of| table.expression_of(of.id).unwrap_or_else(|| of.name.clone()));
    let columns = columns.collect::<Vec<String>>().join(", ");
    Error::new(Code::UniqueViolation,
        format!(
            "table `{}` has two rows with ({columns}) = {}, but index `{}` is UNIQUE; their keys are {first} and {second}",
            table.name(),
            table.key_text(&values),
            index.name()
        ),
    ).with_table(table.name()).with_constraint(index.name()).with_key(table.key_text(&values))
}

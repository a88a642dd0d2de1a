//! Inserts rows that may conflict with stored ones, for `INSERT … ON CONFLICT`.

use super::{InsertKind, Keyed, Writer, check_distinct, keys_of};
use crate::catalog::{Path, Table};
use crate::error::SqlState;
use crate::error::{Error, ErrorKind, Result};
use crate::value::Row;
use crate::write::stamped;
use proto::Key;
use proto::claim::{Claim, Columns, Need};
use proto::request::LockMode;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl Writer<'_> {
    /// Like [`insert`](Self::insert), but skips each row that conflicts with a stored row, or with
    /// an earlier row in `rows`. Two rows conflict if they have the same values in one of the
    /// `unique` keys. Each such key is the position of a UNIQUE index, or `None` for the primary
    /// key.
    ///
    /// # Errors
    /// The same as for [`insert`](Self::insert). `AlreadyExists` if a row conflicts on a key that
    /// is not in `unique`.
    pub async fn insert_or_skip(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
        unique: &[Option<usize>],
    ) -> Result<u64> {
        let (rows, _) = self.proposed(table, columns, rows, InsertKind::Insert).await?;
        let mut claims = Vec::new();
        let mut unread = BTreeSet::new();
        let mut taken = BTreeSet::new();
        for row in &rows {
            let mut claimed = Vec::new();
            for (path, key) in unique_keys(table, row, unique)? {
                if !stamped::is_pending(table, path, &key) {
                    unread.insert(key.clone());
                } else if self.txn.written(&key).is_some() {
                    taken.insert(key.clone());
                }
                claimed.push(key);
            }
            claims.push(claimed);
        }
        let unread: Vec<Key> = unread.into_iter().collect();
        // With snapshot isolation, a row must not yield to one that its transaction cannot see (X29).
        let writer =
            self.txn.claiming(Need { claim: Claim::EXCLUSIVE, is_change: true }).inserting();
        let found = writer.get_many(&unread, LockMode::Exclusive).await?;
        let mut unused = BTreeSet::new();
        for (key, value) in unread.into_iter().zip(found) {
            if value.is_some() {
                taken.insert(key)
            } else {
                unused.insert(key)
            };
        }
        let mut new = Vec::new();
        for (row, claimed) in rows.into_iter().zip(claims) {
            if !claimed.iter().any(|key| taken.contains(key)) {
                taken.extend(claimed);
                new.push(row);
            }
        }
        // The other keys of a skipped row (G47).
        unused.retain(|key| !taken.contains(key) && self.txn.written(key).is_none());
        writer.free_unused(unused.into_iter().collect()).await?;
        if !unique.contains(&None) {
            return self.insert_new(table, new).await;
        }
        self.check_parents(table, &new).await?;
        self.put_new(table, new)
    }

    /// Like [`insert`](Self::insert), but inserts only the rows whose primary key is not taken.
    /// Returns the number of rows inserted, and the stored and proposed rows for each conflict. The
    /// stored rows are locked for [`replace`](Self::replace).
    ///
    /// # Errors
    /// The same as for [`insert`](Self::insert). `AlreadyExists` if two rows in `rows` have the
    /// same primary key.
    pub async fn insert_or_find(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
    ) -> Result<(u64, Vec<(Row, Row)>)> {
        let (rows, _) = self.proposed(table, columns, rows, InsertKind::Insert).await?;
        check_distinct(table, &rows)
            .map_err(|error| error.with_state(SqlState::CardinalityViolation))?;
        let found = stamped::get_many(self.txn, table, &keys_of(&rows), Columns::NONE).await?;
        let (mut new, mut conflicts) = (Vec::new(), Vec::new());
        for ((key, row), value) in rows.into_iter().zip(found) {
            match value.map(|value| table.decode(&key, &value)).transpose()?.flatten() {
                Some(stored) => {
                    self.conflicts.push(new.len() + conflicts.len());
                    conflicts.push((stored, row));
                }
                None => new.push((key, row)),
            }
        }
        self.check_parents(table, &new).await?;
        Ok((self.put_new(table, new)?, conflicts))
    }

    /// Like [`insert_or_find`](Self::insert_or_find), for conflicts in the UNIQUE index at a position.
    ///
    /// # Errors
    /// The same as for [`insert`](Self::insert). `AlreadyExists` if two rows in `rows` have the
    /// same values in the index.
    pub async fn insert_or_find_by(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
        index: usize,
    ) -> Result<(u64, Vec<(Row, Row)>)> {
        let (rows, _) = self.proposed(table, columns, rows, InsertKind::Insert).await?;
        let (places, keys) = self.owners(table, &rows, index).await?;
        let found = stamped::get_many(self.txn, table, &keys, Columns::NONE).await?;
        let mut stored = vec![None; rows.len()];
        for ((place, key), value) in places.into_iter().zip(keys).zip(found) {
            stored[place] = value.map(|value| table.decode(&key, &value)).transpose()?.flatten();
        }
        let (mut new, mut conflicts) = (Vec::new(), Vec::new());
        for ((key, row), stored) in rows.into_iter().zip(stored) {
            match stored {
                Some(stored) => {
                    self.conflicts.push(new.len() + conflicts.len());
                    conflicts.push((stored, row));
                }
                None => new.push((key, row)),
            }
        }
        Ok((self.insert_new(table, new).await?, conflicts))
    }

    /// Locks the rows' entries in an index. Returns the positions of the rows whose entries exist,
    /// and the primary keys that those entries name.
    async fn owners(
        &mut self,
        table: &Table,
        rows: &[Keyed],
        index: usize,
    ) -> Result<(Vec<usize>, Vec<Key>)> {
        let (path, name) = (table.indexes()[index].path(), table.indexes()[index].name());
        let mut places = BTreeMap::new();
        for (place, row) in rows.iter().enumerate() {
            let Some((_, entry)) = unique_keys(table, row, &[Some(index)])?.pop() else { continue };
            if !stamped::is_pending(table, path, &entry) && places.insert(entry, place).is_some() {
                let message = format!("two new rows have the same values in index `{name}`");
                return Err(Error::new(ErrorKind::AlreadyExists, message)
                    .with_state(SqlState::CardinalityViolation));
            }
        }
        let entries = Vec::from_iter(places.keys().cloned());
        let writer =
            self.txn.claiming(Need { claim: Claim::EXCLUSIVE, is_change: true }).inserting();
        let found = writer.get_many(&entries, LockMode::Exclusive).await?;
        let mut owners = Vec::new();
        for ((entry, place), value) in places.into_iter().zip(found) {
            if let Some(value) = value
                && let Some(row) = path.decode(table.columns(), &entry, &value)?
            {
                owners.push((place, table.encode_key(&row)?));
            }
        }
        Ok(owners.into_iter().unzip())
    }
}

/// Returns the encoded key that a row would have in each of the `unique` paths. Skips any index
/// that omits the row.
fn unique_keys<'t>(
    table: &'t Table,
    (key, row): &Keyed,
    unique: &[Option<usize>],
) -> Result<Vec<(&'t Path, Key)>> {
    let mut keys = Vec::with_capacity(unique.len());
    for position in unique {
        match position.map(|position| &table.indexes()[position]) {
            Some(index) => {
                let entry = index.entry(table.columns(), &table.as_stored(row))?;
                keys.extend(entry.map(|(key, _)| (index.path(), key)));
            }
            None => keys.push((table.path(), key.clone())),
        }
    }
    Ok(keys)
}

//! Reads all keys at once that follow from the values of a change (W10).
//!
//! The writer checks a row, its parent, its unique entries and its references one after another.
//! At a distant leader, each check would cost a round trip. So these keys are first locked and read
//! together, and the checks then find them in the transaction's cache (X28).
//!
//! Reading ahead decides nothing. It leaves out what it cannot tell, and takes only locks that the
//! change takes if it succeeds.

use super::references::{referenced_key, values_of};
use super::stamped;
use super::writer::{InsertKind, needs_old_rows};
use crate::catalog::claims::RowLock::KeyShare;
use crate::catalog::clauses::Deferral::NotDeferrable;
use crate::catalog::{Access, Catalog, Path, Table, TableIndex};
use crate::error::Result;
use crate::plants;
use crate::value::{Row, Value};
use futures::future::try_join_all;
use proto::Key;
use proto::claim::{Claim, Columns, Need};
use proto::plant::has_fault;
use proto::request::LockMode;
use std::collections::{BTreeMap, BTreeSet};
use txn::client::ReadWrite;

/// The most rows to read ahead for. A larger change spreads its round trips over enough rows.
pub(super) const ROWS_MAX: usize = 1_000;
/// These many keys show whether the rows are too large for the cache, or for one reply.
const FIRST_KEYS: usize = 120;

/// The keys that changes are going to read.
pub struct Ahead<'t> {
    txn: &'t ReadWrite,
    catalog: &'t Catalog,
    /// The lock for each key, or `None` if the changes write the key without reading it.
    keys: BTreeMap<Key, Option<Need>>,
    /// Those that a statement searches for. An eager transaction locks them only if they have rows,
    /// and the keys of other writes only if they have none (G47).
    searched: BTreeSet<Key>,
}

impl<'t> Ahead<'t> {
    /// Begins a list of keys. Returns `None` if the transaction would not keep their rows.
    pub fn new(txn: &'t ReadWrite, catalog: &'t Catalog) -> Option<Ahead<'t>> {
        txn.keeps_rows().then(|| Ahead {
            txn,
            catalog,
            keys: BTreeMap::new(),
            searched: BTreeSet::new(),
        })
    }

    /// Adds the keys for an insert with values for `columns`. Returns `None` if it is going to fail.
    pub fn insert(
        &mut self,
        table: &Table,
        columns: &[usize],
        values: &[Value],
        kind: InsertKind,
    ) -> Option<()> {
        self.catalog.check(table, Access::Insert(columns)).ok()?;
        if kind == InsertKind::OrUpdate {
            self.may_update(table, columns)?;
        }
        let (Some(key), row) = located(table, columns, values)? else { return Some(()) };
        let is_given = |index: usize| columns.contains(&index);
        let is_settled =
            |index: usize| is_given(index) || table.columns()[index].generated.is_some();
        match kind {
            InsertKind::Insert => self.new_row(table, &key, &row, &is_given),
            InsertKind::OrIgnore => self.row(table, key, Some(Columns::NONE)),
            InsertKind::OrUpdate if (0..row.len()).all(is_settled) && !needs_old_rows(table) => {
                self.parent(table, &key);
                self.row(table, key, None);
            }
            InsertKind::OrUpdate => self.update(table, columns, values)?,
        }
        Some(())
    }

    /// Like [`insert`](Self::insert), for an update.
    pub(super) fn update(
        &mut self,
        table: &Table,
        columns: &[usize],
        values: &[Value],
    ) -> Option<()> {
        self.may_update(table, columns)?;
        let (Some(key), _) = located(table, columns, values)? else { return Some(()) };
        self.parent(table, &key);
        self.row(table, key, Some(table.columns_at(columns.iter().copied())));
        Some(())
    }

    fn may_update(&self, table: &Table, columns: &[usize]) -> Option<()> {
        let set = columns.iter().copied().filter(|index| table.key_places()[*index].is_none());
        self.catalog.check(table, Access::Update(&Vec::from_iter(set))).ok()
    }

    /// Like [`insert`](Self::insert), for a deletion.
    pub(super) fn delete(
        &mut self,
        table: &Table,
        columns: &[usize],
        values: &[Value],
    ) -> Option<()> {
        self.catalog.check(table, Access::Delete).ok()?;
        self.row(table, located(table, columns, values)?.0?, Some(Columns::ALL));
        Some(())
    }

    /// Adds the only key that the search of a change reads.
    pub fn search(&mut self, table: &Table, key: Key, need: Need) {
        if self.keys.get(&key).is_none_or(|known| known.is_some_and(|of| !is_writer(&of))) {
            self.searched.insert(key.clone());
            self.written(table, table.path(), key, Some(need));
        }
    }

    /// Adds the keys for a row that must not exist yet. Its unknown columns are NULL.
    pub(super) fn new_row(
        &mut self,
        table: &Table,
        key: &Key,
        row: &Row,
        is_known: &dyn Fn(usize) -> bool,
    ) {
        let is_read = !self.txn.assumes_new_keys();
        self.parent(table, key);
        self.row(table, key.clone(), is_read.then_some(Columns::ALL));
        // An eager transaction locks each entry before the statement ends (G23).
        let is_locked = |index: &&TableIndex| {
            index.definition().unique || self.txn.isolation().locks_writes_at_once()
        };
        for index in table.indexes().iter().filter(|index| index.is_public()).filter(is_locked) {
            if index.path().parts().iter().copied().all(is_known) {
                let entries = index.entries(table.columns(), &table.as_stored(row));
                for (key, _) in entries.into_iter().flatten() {
                    self.written(
                        table,
                        index.path(),
                        key,
                        is_read.then(|| Claim::EXCLUSIVE.into()),
                    );
                }
            }
        }
        for constraint in table.definition().foreign_keys.iter().filter(|key| key.is_enforced()) {
            let values = values_of(table, &constraint.columns, row);
            if !values.iter().any(Value::is_null)
                && !has_fault(plants::REFERENCE_UNLOCKED)
                && let Some(to) = self.catalog.by_id(constraint.table)
                && let Ok((path, key)) = referenced_key(to, constraint, &values)
            {
                let is_of_row = path == to.path().id();
                let may_wait = table.definition().conduct(constraint).deferral != NotDeferrable;
                match (self.txn.has_arbiter(), self.txn.isolation().locks_writes_at_once()) {
                    // Such a reference locks later, or its row first (G47).
                    (_, true) if may_wait || !is_of_row => {}
                    (true, _) if is_of_row => {
                        self.keys.entry(key).or_insert(Some(to.row_lock(KeyShare).claim.into()));
                    }
                    _ => self.existing(path, key),
                }
            }
        }
    }

    fn row(&mut self, table: &Table, key: Key, changed: Option<Columns>) {
        let need = changed.map(|columns| Need::change(table.path().id(), columns));
        self.written(table, table.path(), key, need);
    }

    fn written(&mut self, table: &Table, path: &Path, key: Key, need: Option<Need>) {
        let need = need.filter(|_| !stamped::is_pending(table, path, &key));
        let known = self.keys.entry(key).or_insert(need);
        if known.is_some_and(|known| known.claim.writes() == Columns::NONE) && need.is_some() {
            *known = need;
        }
    }

    fn parent(&mut self, table: &Table, key: &Key) {
        if let Some(parent) = self.catalog.parent(table).filter(|_| !table.definition().is_loose)
            && let Some(above) = table.layout().parent_key(key)
        {
            self.existing(parent.path().id(), Key::copy_from_slice(above));
        }
    }

    fn existing(&mut self, path: u32, key: Key) {
        self.keys.entry(key).or_insert(Some(Claim::reader(path, Columns::NONE).into()));
    }

    /// Locks and reads the keys, with all requests in flight together.
    ///
    /// # Errors
    /// A read fails.
    pub async fn read(self) -> Result<()> {
        self.read_for(false).await
    }

    /// Like [`read`](Self::read), for several statements.
    ///
    /// # Errors
    /// A read fails.
    pub async fn read_for_batch(self) -> Result<()> {
        self.read_for(true).await
    }

    async fn read_for(self, is_batch: bool) -> Result<()> {
        let keys = Vec::from_iter(self.keys.iter().filter_map(|(key, need)| Some((key, (*need)?))));
        let later = is_batch.then(|| keys.iter().map(|(key, _)| (*key).clone()).collect());
        let (first, rest) = keys.split_at(keys.len().min(FIRST_KEYS));
        let reads = async {
            let mut unused = self.read_together(first).await?;
            if self.txn.keeps_rows() {
                unused.extend(self.read_together(rest).await?);
            }
            Ok(unused)
        };
        Ok(self.txn.tentatively(reads, later).await?)
    }

    /// Returns the searched keys that have no row.
    async fn read_together(&self, keys: &[(&Key, Need)]) -> Result<Vec<Key>, proto::Error> {
        let mut by_need: BTreeMap<(Claim, bool, bool), Vec<Key>> = BTreeMap::new();
        let locks_at_once = self.txn.isolation().locks_writes_at_once();
        for &(key, need) in keys {
            let is_new = locks_at_once && is_writer(&need) && !self.searched.contains(key);
            by_need.entry((need.claim, need.is_change, is_new)).or_default().push(key.clone());
        }
        let read = |((claim, is_change, is_new), keys)| async move {
            let reader = if is_new { self.txn.clone().inserting() } else { self.txn.clone() };
            reader.read_ahead(keys, Need { claim, is_change }).await
        };
        let absent = try_join_all(by_need.into_iter().map(read)).await?.into_iter().flatten();
        Ok(absent.filter(|key| self.searched.contains(key)).collect())
    }
}

fn is_writer(need: &Need) -> bool {
    need.claim.mode() == LockMode::Exclusive
}

/// Whether a new row needs more reads than that of its own key.
pub(super) fn has_further_checks(txn: &ReadWrite, catalog: &Catalog, table: &Table) -> bool {
    catalog.parent(table).is_some()
        || !table.definition().foreign_keys.is_empty()
        || table
            .indexes()
            .iter()
            .any(|index| index.definition().unique || txn.isolation().locks_writes_at_once())
}

/// Returns a row with these values if they are valid, and its key if they include all of that.
fn located(table: &Table, columns: &[usize], values: &[Value]) -> Option<(Option<Key>, Row)> {
    let mut row = vec![Value::Null; table.columns().len()];
    columns.iter().zip(values).for_each(|(index, value)| row[*index] = value.clone());
    table.check_some(&mut row, &|index| columns.contains(&index)).ok()?;
    let has_key = table.key().iter().all(|part| columns.contains(&part.column));
    Some((table.encode_key(&row).ok().filter(|_| has_key), row))
}

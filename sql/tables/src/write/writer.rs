//! Changes rows, with the same checks as `INSERT`, `UPDATE` and `DELETE`.

mod actions;
mod checks;
mod conflicts;
mod deletions;
mod encoded;
mod keys;
mod moves;
mod rewrite;
mod shared_keys;
mod sorted;

pub use encoded::{EncodedRow, RowEncoder};

use super::ahead::{self, Ahead};
use super::entries::Entries;
use super::references::References;
use super::stamped;
use crate::capture;
use crate::catalog::formula::NoFormulas;
use crate::catalog::{Access, Catalog, Rules, Table};
use crate::error::{Code, Error, ErrorKind, Result, Subject};
use crate::lease::Schema;
use crate::spool::{Drain, Spool};
use crate::value::{Row, Value};
use checks::Suspects;
use keys::{check_kept, decides_key};
use proto::Key;
use proto::claim::{Claim, Columns};
use proto::request::LockMode;
use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use truetime::Timestamp;
use txn::client::ReadWrite;

/// How an `INSERT` treats rows that already exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InsertKind {
    /// The statement fails.
    Insert,
    /// The named columns are overwritten.
    OrUpdate,
    /// The rows stay unchanged.
    OrIgnore,
}

/// A row with its encoded key.
type Keyed = (Key, Row);

/// Applies the changes from one statement or one list of mutations. Rows are written to the
/// transaction immediately, but their index entries are not written until [`finish`](Self::finish).
/// After an error, the caller must roll back to a savepoint to undo all changes.
pub struct Writer<'t> {
    txn: &'t ReadWrite,
    catalog: &'t Catalog,
    /// The schema, which evaluates expressions and provides sequence numbers.
    schema: Option<&'t Schema>,
    moment: crate::formula::Moment<'t>,
    entries: Entries,
    references: References,
    /// The rows that were written, in order, or `None` if the caller has not asked to record them.
    written: Option<Vec<Row>>,
    /// For each written row, whether it replaced an existing row. `None` if the caller does not
    /// need to know.
    updates: Option<Vec<bool>>,
    /// The positions of the proposed rows that `insert_or_find` has found stored.
    conflicts: Vec<usize>,
    /// The newest caller-supplied timestamp in any column that accepts the commit timestamp.
    newest: Timestamp,
    /// The rows that may break a `CHECK` constraint, or `None` if such a row fails at once.
    suspects: Option<Vec<Suspects>>,
    /// The keys of the rows that `insert` has got, or `None` if they may repeat.
    inserted_keys: Option<BTreeSet<Key>>,
    checks_shared_stamps: bool,
    /// The rows that get their new keys later, or `None` if they get them at once.
    moved: Option<Spool<proto::Value>>,
    /// Those of them that are left, once they have begun to arrive.
    arriving: Option<Box<Drain<proto::Value>>>,
    /// See [`counting`](Self::counting).
    index_mutations: Option<&'t AtomicUsize>,
}

/// The foreign keys of the earlier rows of a statement.
#[derive(Default)]
pub struct Unchecked(References);

impl<'t> Writer<'t> {
    /// Begins a batch of changes.
    pub fn new(txn: &'t ReadWrite, catalog: &'t Catalog) -> Writer<'t> {
        let entries = Entries::default();
        let references = References::default();
        let schema = None;
        let written = None;
        let newest = Timestamp::MIN;
        Writer {
            txn,
            catalog,
            schema,
            moment: None,
            entries,
            references,
            written,
            updates: None,
            conflicts: Vec::new(),
            newest,
            suspects: None,
            inserted_keys: None,
            checks_shared_stamps: false,
            moved: None,
            arriving: None,
            index_mutations: None,
        }
    }

    /// Starts recording written rows for [`take_recorded`](Self::take_recorded).
    pub fn record(&mut self) {
        self.written = Some(Vec::new());
    }

    /// Takes the rows and the updates that were recorded so far, and goes on recording.
    pub fn take_recorded(&mut self) -> (Vec<Row>, Vec<bool>) {
        let written = self.written.as_mut().map(std::mem::take).unwrap_or_default();
        (written, self.updates.as_mut().map(std::mem::take).unwrap_or_default())
    }

    /// Starts recording whether each written row replaces an existing row. `INSERT OR UPDATE` then
    /// always reads before it writes.
    pub fn record_updates(&mut self) {
        self.updates = Some(Vec::new());
    }

    /// Returns the position of each conflict of [`insert_or_find`](Self::insert_or_find) among its rows.
    pub fn take_conflicts(&mut self) -> Vec<usize> {
        std::mem::take(&mut self.conflicts)
    }

    /// Makes [`insert`](Self::insert) refuse a key that it has got before, as Cloud Spanner does.
    pub fn refuse_repeated_keys(&mut self) {
        self.inserted_keys = Some(BTreeSet::new());
    }

    /// Refuses a commit timestamp in a key that an interleaved table shares without allowing it, as
    /// Cloud Spanner does.
    pub fn check_shared_stamps(&mut self) {
        self.checks_shared_stamps = true;
    }

    /// Allows changes to tables that have expressions or sequences.
    #[must_use]
    pub fn with(self, schema: &'t Schema) -> Writer<'t> {
        Writer { schema: Some(schema), ..self }
    }

    /// Lets deferred foreign keys wait for the commit.
    #[must_use]
    pub fn deferring(mut self, to: Option<&Arc<super::Deferred>>) -> Writer<'t> {
        self.references.deferred = to.cloned();
        self
    }

    /// Adds the mutations of index entries to a sum, as Cloud Spanner counts them.
    #[must_use]
    pub fn counting(self, sum: &'t AtomicUsize) -> Writer<'t> {
        Writer { index_mutations: Some(sum), ..self }
    }

    /// Lets defaults see the time of a statement.
    #[must_use]
    pub fn at(self, moment: crate::formula::Moment<'t>) -> Writer<'t> {
        Writer { moment, ..self }
    }

    fn rules<'r>(&self, table: &'r Table) -> Result<Option<&'r Rules>> {
        match self.schema {
            Some(schema) => table.rules(schema.formulas()),
            None => table.rules(&NoFormulas),
        }
    }

    pub(super) fn ahead(&self) -> Option<Ahead<'t>> {
        Ahead::new(self.txn, self.catalog)
    }

    pub(super) fn catalog(&self) -> &'t Catalog {
        self.catalog
    }

    /// Checks UNIQUE indexes and foreign keys, and writes all index entries. Deletes the rows that
    /// refer to deleted rows, if their foreign keys have `ON DELETE CASCADE`.
    ///
    /// # Errors
    /// `AlreadyExists` if two rows have the same values in a UNIQUE index. `ForeignKey` if a row
    /// would refer to a row that does not exist. `CheckFailed` if mutations leave a row that breaks
    /// a `CHECK` constraint. Also fails if a read fails.
    pub async fn finish(self) -> Result<()> {
        let catalog = self.catalog;
        self.check_all().await.map_err(|error| catalog.conceal(error))
    }

    /// Continues a statement after [`suspend`](Self::suspend).
    pub fn resume(&mut self, earlier: Unchecked) {
        let deferred = std::mem::replace(&mut self.references, earlier.0).deferred;
        self.references.deferred = deferred;
    }

    /// Like [`finish`](Self::finish), but leaves the foreign keys to the writer of the statement's
    /// next rows. The statement must only insert.
    ///
    /// # Errors
    /// The same as for `finish`.
    pub async fn suspend(mut self) -> Result<Unchecked> {
        self.relieve().await?;
        let unchecked = Unchecked(std::mem::take(&mut self.references));
        self.finish().await.map(|()| unchecked)
    }

    async fn check_all(mut self) -> Result<()> {
        self.check_suspects()?;
        self.cascade().await?;
        self.txn.check_size()?;
        self.relieve().await?;
        // Foreign keys without `ON DELETE CASCADE` are checked last, because a cascade may have
        // deleted the referring rows.
        self.check_unreferred().await?;
        if let Some(schema) = self.schema {
            stamped::prepare(schema, self.newest).await?;
        }
        self.references.check(self.txn, self.catalog, self.schema).await
    }

    /// Buffers the entries of one index, so that the next rows of the statement find them. Call it
    /// before the first rows too. The other indexes are judged at the end (W5).
    ///
    /// # Errors
    /// Two rows need the same entry.
    pub async fn write_index(&mut self, table: &Table, index: usize) -> Result<()> {
        let written = self.entries.write_early(self.txn, &table.indexes()[index]).await;
        written.map_err(|error| self.catalog.conceal(error))
    }

    /// Moves the writes and the pending checks to files once they are large (Z7).
    ///
    /// # Errors
    /// `Limit` if the disk is full.
    pub async fn relieve(&mut self) -> Result<()> {
        self.entries.relieve_placements(self.txn).await?;
        if self.txn.must_spill()
            || self.txn.sizes().is_large(self.entries.len() + self.references.len(), 0)
                && self.txn.may_spill()
        {
            self.entries.spill(self.txn)?;
            self.references.spill(self.txn)?;
            Box::pin(self.txn.spill()).await?;
        }
        Ok(())
    }

    /// Whether deleted rows still have referring rows that must be deleted too.
    pub(super) fn has_cascades(&self) -> bool {
        self.references.has_cascades()
    }

    /// Writes the index entries, and deletes the rows that refer to deleted rows with `ON DELETE
    /// CASCADE`.
    ///
    /// # Errors
    /// As for [`finish`](Self::finish).
    pub async fn cascade(&mut self) -> Result<()> {
        // Deleting a row releases its keys only once, so this loop ends even if the foreign keys
        // form a cycle.
        loop {
            self.write_entries().await?;
            if !self.has_cascades() {
                return Ok(());
            }
            match self.references.take_moved() {
                Some(moved) => Box::pin(self.follow_moved(moved)).await?,
                None => Box::pin(self.remove_referring()).await?,
            }
        }
    }

    async fn write_entries(&mut self) -> Result<()> {
        let written = std::mem::take(&mut self.entries).write(self.txn).await;
        let count = written.map_err(|error| self.catalog.conceal(error))?;
        if let Some(sum) = self.index_mutations {
            sum.fetch_add(count, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Fills each column that has no value with a number from its sequence, or with its default.
    async fn complete(
        &self,
        rules: &Rules,
        rows: &mut [Row],
        is_missing: &(dyn Fn(usize) -> bool + Sync),
    ) -> Result<()> {
        for (index, sequence) in rules.sequences().iter().filter(|(index, _)| is_missing(*index)) {
            let schema = self.schema.ok_or_else(|| Error::internal("no schema is given"))?;
            let numbers = Box::pin(schema.numbers(self.catalog, *sequence, rows.len())).await?;
            if let Some(last) = numbers.last()
                && let Some(object) = self.catalog.objects.by_id(*sequence)
                && self.catalog.named_sequence(object).is_some()
            {
                if object.ascends {
                    self.txn.stop_assuming(); // a second attempt would skip a number
                }
                schema.formulas().note_number(self.moment, *sequence, *last);
            }
            for (row, value) in rows.iter_mut().zip(rules.numbered(*index, numbers, self.moment)?) {
                row[*index] = value;
            }
        }
        rules.set_defaults_in(rows, &is_missing, self.moment)
    }

    /// Inserts rows with values for `columns`, which are given by position. All other columns get
    /// their defaults. Returns the number of rows written.
    ///
    /// # Errors
    /// A value does not fit its column, or a row violates a constraint. Can also return
    /// `AlreadyExists`, `ParentMissing` or `PermissionDenied`.
    pub async fn insert(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
        kind: InsertKind,
    ) -> Result<u64> {
        let (keyed, whole) = self.proposed(table, columns, rows, kind).await?;
        if let Some(keys) = &mut self.inserted_keys
            && let Some((_, row)) = keyed.iter().find(|(key, _)| !keys.insert(key.clone()))
        {
            return Err(changed_twice(table, row));
        }
        match kind {
            InsertKind::Insert => self.insert_new(table, keyed).await,
            InsertKind::OrIgnore => Box::pin(self.insert_missing(table, keyed)).await,
            InsertKind::OrUpdate if whole && !needs_old_rows(table) && self.updates.is_none() => {
                self.overwrite(table, keyed).await
            }
            InsertKind::OrUpdate => Box::pin(self.merge(table, columns, keyed)).await,
        }
    }

    /// Returns the key that an `INSERT` of these values would give its row.
    ///
    /// # Errors
    /// A value does not fit its column.
    pub async fn key_for(&self, table: &Arc<Table>, columns: &[usize], values: Row) -> Result<Row> {
        let (rows, _) = self.proposed(table, columns, vec![values], InsertKind::Insert).await?;
        Ok(table.key().iter().map(|part| rows[0].1[part.column].clone()).collect())
    }

    /// Completes and checks the rows of an `INSERT`. Also returns whether the statement supplies a
    /// value for every non-generated column.
    async fn proposed(
        &self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
        kind: InsertKind,
    ) -> Result<(Vec<Keyed>, bool)> {
        self.catalog.check(table, Access::Insert(columns))?;
        if kind == InsertKind::OrUpdate {
            self.check_update(table, columns)?;
        }
        check_given(table, columns)?;
        let mut given = vec![false; table.columns().len()];
        columns.iter().for_each(|index| given[*index] = true);
        let is_generated = |index: usize| table.columns()[index].generated.is_some();
        let is_missing = |index: usize| !given[index];
        let whole =
            (0..table.columns().len()).all(|index| !is_missing(index) || is_generated(index));
        // For `OR UPDATE`, the omitted columns are not filled with defaults or checked yet, because
        // an existing row may already have values there.
        let is_partial = kind == InsertKind::OrUpdate && !whole;
        let rules = self.rules(table)?;
        let is_needed = |index: usize| !is_partial || decides_key(table, rules, index);
        let mut full: Vec<Row> = Vec::with_capacity(rows.len());
        for values in rows {
            let mut row = vec![Value::Null; table.columns().len()];
            for (index, value) in columns.iter().zip(values) {
                row[*index] = value;
            }
            full.push(row);
        }
        if let Some(rules) = rules {
            let is_open = |index: usize| is_missing(index) && is_needed(index);
            self.complete(rules, &mut full, &is_open).await?;
        }
        let is_checked = |index: usize| !is_missing(index) || is_needed(index);
        for row in &mut full {
            table.check_some(row, &|index| is_checked(index) && !is_generated(index))?;
        }
        if let Some(rules) = rules {
            if is_partial {
                rules.generate_key(&mut full)?;
            } else {
                rules.generate(&mut full)?;
            }
            for row in &mut full {
                table.check_some(row, &|index| is_generated(index) && is_needed(index))?;
            }
        }
        if self.checks_shared_stamps {
            shared_keys::check(self.catalog, table, &full)?;
        }
        let keyed = full.into_iter().map(|row| Ok((table.encode_key(&row)?, row)));
        Ok((keyed.collect::<Result<Vec<Keyed>>>()?, whole))
    }

    async fn insert_new(&mut self, table: &Arc<Table>, rows: Vec<Keyed>) -> Result<u64> {
        check_distinct(table, &rows)?;
        if rows.len() <= ahead::ROWS_MAX
            && ahead::has_further_checks(self.txn, self.catalog, table)
            && let Some(mut ahead) = self.ahead()
        {
            rows.iter().for_each(|(key, row)| ahead.new_row(table, key, row, &|_| true));
            Box::pin(ahead.read()).await?;
        }
        let keys = keys_of(&rows);
        let is_vacant =
            self.fill_their_range(table, &keys) && Box::pin(self.is_vacant(table, &keys)).await?;
        let mut found =
            if is_vacant { Vec::new() } else { stamped::read_new(self.txn, table, &keys).await? };
        if found.iter().any(Option::is_some) && self.has_cascades() {
            // An earlier deletion in the batch may take these rows with it.
            Box::pin(self.cascade()).await?;
            found = stamped::read_new(self.txn, table, &keys).await?;
        }
        if let Some(index) = found.iter().position(Option::is_some) {
            return Err(exists(table, &rows[index].1));
        }
        self.check_parents(table, &rows).await?;
        self.put_new(table, rows)
    }

    async fn insert_missing(&mut self, table: &Arc<Table>, rows: Vec<Keyed>) -> Result<u64> {
        let found = stamped::get_many(self.txn, table, &keys_of(&rows), Columns::NONE).await?;
        let mut seen = BTreeSet::new();
        let missing: Vec<Keyed> = rows
            .into_iter()
            .zip(found)
            .filter(|((key, _), found)| found.is_none() && seen.insert(key.clone()))
            .map(|(row, _)| row)
            .collect();
        self.check_parents(table, &missing).await?;
        self.put_new(table, missing)
    }

    /// Writes whole rows without reading the old rows. The table must not need them (W3).
    async fn overwrite(&mut self, table: &Arc<Table>, rows: Vec<Keyed>) -> Result<u64> {
        self.check_parents(table, &rows).await?;
        self.put_new(table, rows)
    }

    async fn merge(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Keyed>,
    ) -> Result<u64> {
        let set = table.columns_at(columns.iter().copied());
        let found = stamped::get_many(self.txn, table, &keys_of(&rows), set).await?;
        let mut merged: BTreeMap<Key, (Option<Row>, Row)> = BTreeMap::new();
        let count = rows.len() as u64;
        let rules = self.rules(table)?;
        let is_open =
            |index: usize| !columns.contains(&index) && table.key_places()[index].is_none();
        for ((key, mut row), found) in rows.into_iter().zip(found) {
            let (old, before) = match (merged.remove(&key), found) {
                (Some((old, earlier)), _) => (old, Some(earlier)),
                (None, Some(value)) => {
                    let old = table.decode(&key, &value)?;
                    (old.clone(), old)
                }
                (None, None) => (None, None),
            };
            let mut new = match before {
                Some(mut before) => {
                    for index in columns {
                        before[*index] = row[*index].clone();
                    }
                    if let Some(rules) = rules {
                        rules.set_on_update(std::slice::from_mut(&mut before), &is_open)?;
                    }
                    before
                }
                None => {
                    if let Some(rules) = rules {
                        // The defaults that the key depends on must not be computed a second time.
                        let is_open = |index: usize| {
                            is_open(index) && !decides_key(table, Some(rules), index)
                        };
                        self.complete(rules, std::slice::from_mut(&mut row), &is_open).await?;
                    }
                    row
                }
            };
            check_ungenerated(table, old.as_ref(), &mut new)?;
            merged.insert(key, (old, new));
        }
        let mut keys = Vec::new();
        let mut old = Vec::new();
        let mut new = Vec::new();
        for (key, (before, after)) in merged {
            keys.push(key);
            old.push(before);
            new.push(after);
        }
        generate(table, rules, &mut new).map_err(|error| self.catalog.conceal_in(table, error))?;
        self.check_rows(table, &new)?;
        let keyed: Vec<Keyed> = keys.into_iter().zip(new).collect();
        self.check_parents(table, &keyed).await?;
        for ((key, new), old) in keyed.into_iter().zip(old) {
            check_kept(table, rules, &key, &new)?;
            capture::note(self.txn, table, &key, old.as_deref(), Some(&new), columns)?;
            old.iter().for_each(|old| self.entries.rewrite(table, columns, old, &new));
            self.put(table, key, old.as_deref(), &new)?;
        }
        Ok(count)
    }

    /// Checks that the session may update these columns. Primary key columns are skipped, because
    /// they do not change.
    fn check_update(&self, table: &Table, columns: &[usize]) -> Result<()> {
        let is_set = |index: &usize| table.key_places()[*index].is_none();
        let set: Vec<usize> = columns.iter().copied().filter(is_set).collect();
        self.catalog.check(table, Access::Update(&set))
    }

    /// Updates columns in rows that must already exist.
    ///
    /// # Errors
    /// A value does not fit its column, or a row violates a constraint. Can also return `NotFound`
    /// or `PermissionDenied`.
    pub async fn update_existing(
        &mut self,
        table: &Arc<Table>,
        columns: &[usize],
        rows: Vec<Row>,
    ) -> Result<u64> {
        self.check_update(table, columns)?;
        let keyed = self.located(table, columns, rows)?;
        let set = table.columns_at(columns.iter().copied());
        let found = stamped::get_many(self.txn, table, &keys_of(&keyed), set).await?;
        if let Some(index) = found.iter().position(Option::is_none) {
            let row = &keyed[index].1;
            return Err(Error::new(
                ErrorKind::NotFound,
                format!(
                    "row {} does not exist in table `{}`",
                    table.key_text(&table.key_values(row)),
                    table.name()
                ),
            )
            .with_table(table.name()));
        }
        self.merge(table, columns, keyed).await
    }

    /// Resets `columns` to their defaults in each row.
    ///
    /// # Errors
    /// An expression fails.
    pub async fn reset(&self, table: &Table, columns: &[usize], rows: &mut [Row]) -> Result<()> {
        rows.iter_mut().for_each(|row| columns.iter().for_each(|index| row[*index] = Value::Null));
        match self.rules(table)? {
            Some(rules) => self.complete(rules, rows, &|index| columns.contains(&index)).await,
            None => Ok(()),
        }
    }

    /// Replaces rows that the transaction has read under exclusive locks. `rows` holds pairs of old
    /// and new values. `set` lists the updated columns. The primary key does not change.
    ///
    /// # Errors
    /// A value does not fit its column, or a row violates a constraint. Can also return
    /// `PermissionDenied`.
    pub fn replace(
        &mut self,
        table: &Arc<Table>,
        set: &[usize],
        rows: Vec<(Row, Row)>,
    ) -> Result<()> {
        self.check_update(table, set)?;
        self.replace_rows(table, set, rows)
    }

    fn replace_rows(
        &mut self,
        table: &Arc<Table>,
        set: &[usize],
        rows: Vec<(Row, Row)>,
    ) -> Result<()> {
        let (old, new) = self.updated(table, set, rows)?;
        for (old, new) in old.iter().zip(&new) {
            let key = table.encode_key(old)?;
            check_kept(table, self.rules(table)?, &key, new)?;
            capture::note(self.txn, table, &key, Some(old), Some(new), set)?;
            self.entries.rewrite(table, set, old, new);
            self.put(table, key, Some(old), new)?;
        }
        Ok(())
    }

    /// Completes and checks the new rows of an update. Returns the old rows and the new ones.
    fn updated(
        &mut self,
        table: &Arc<Table>,
        set: &[usize],
        rows: Vec<(Row, Row)>,
    ) -> Result<(Vec<Row>, Vec<Row>)> {
        check_given(table, set)?;
        let rules = self.rules(table)?;
        let (old, mut new): (Vec<Row>, Vec<Row>) = rows.into_iter().unzip();
        if let Some(rules) = rules {
            rules.set_on_update(&mut new, &|index| !set.contains(&index))?;
        }
        for (old, new) in old.iter().zip(&mut new) {
            check_ungenerated(table, Some(old), new)?;
        }
        generate(table, rules, &mut new).map_err(|error| self.catalog.conceal_in(table, error))?;
        self.check_rows(table, &new)?;
        Ok((old, new))
    }

    /// Computes the values of a new column for rows that the transaction has read under exclusive
    /// locks.
    ///
    /// # Errors
    /// An expression fails, or its value does not fit the column.
    pub async fn compute(
        &mut self,
        table: &Arc<Table>,
        column: usize,
        rows: Vec<Row>,
    ) -> Result<()> {
        let Some(rules) = self.rules(table)? else { return Ok(()) };
        let mut new = rows.clone();
        let is_column = |index: usize| index == column;
        // Rows that were written after the column was added already have a value.
        for row in new.iter_mut().filter(|row| row[column].is_null()) {
            self.complete(rules, std::slice::from_mut(row), &is_column).await?;
        }
        rules.generate(&mut new)?;
        for (old, mut computed) in rows.iter().zip(new) {
            table.check_some(&mut computed, &is_column)?;
            // The other generated columns keep their values, which have their declared types.
            let mut new = old.clone();
            new[column] = computed.swap_remove(column);
            self.put(table, table.encode_key(&new)?, Some(old), &new)?;
        }
        Ok(())
    }

    fn put_new(&mut self, table: &Arc<Table>, rows: Vec<Keyed>) -> Result<u64> {
        let count = rows.len() as u64;
        if !table.definition().checks.is_empty() {
            let rows: Vec<Row> = rows.iter().map(|(_, row)| row.clone()).collect();
            self.check_rows(table, &rows)?;
        }
        for (key, row) in rows {
            capture::note(self.txn, table, &key, None, Some(&row), &[])?;
            self.put(table, key, None, &row)?;
        }
        Ok(count)
    }

    fn put(
        &mut self,
        table: &Arc<Table>,
        key: Key,
        old: Option<&[Value]>,
        new: &[Value],
    ) -> Result<()> {
        if let Some(schema) = self.schema {
            self.newest = self.newest.max(stamped::newest(schema, table, new)?);
        }
        self.entries.change(table, &key, old, Some(new))?;
        self.references.change(self.catalog, table, &key, old, Some(new))?;
        if let Some(written) = &mut self.written {
            written.push(table.as_stored(new).into_owned());
        }
        if let Some(updates) = &mut self.updates {
            updates.push(old.is_some());
        }
        let mut changed = old.map_or(Columns::ALL, |old| table.columns_changed(old, new));
        if changed == Columns::NONE && self.txn.isolation().locks_writes_at_once() {
            changed = table.columns_to_update(changed); // it still locks the row (G47)
        }
        stamped::put(self.txn, table, table.path(), key, table.encode_row(new)?, changed);
        Ok(self.txn.check_size()?)
    }

    /// Checks that every row's parent exists, with one read per parent.
    async fn check_parents(&self, table: &Table, rows: &[(Key, impl Borrow<Row>)]) -> Result<()> {
        let found = self.find_orphan(table, rows).await?;
        found.map_or(Ok(()), |(parent, row)| Err(orphan(table, parent, row.borrow())))
    }

    /// Returns a row that has no parent row, and the parent table.
    async fn find_orphan<'r, R>(
        &self,
        table: &Table,
        rows: &'r [(Key, R)],
    ) -> Result<Option<(&'t Table, &'r R)>> {
        let parent = self.catalog.parent(table).filter(|_| !table.definition().is_loose);
        let Some(parent) = parent else { return Ok(None) };
        let mut parents: BTreeMap<&[u8], &R> = BTreeMap::new();
        for (key, row) in rows {
            let above = table
                .layout()
                .parent_key(key)
                .ok_or_else(|| Error::internal("an interleaved key has a parent's prefix"))?;
            parents.entry(above).or_insert(row);
        }
        let keys: Vec<Key> = parents.keys().map(|key| Key::copy_from_slice(key)).collect();
        let reader = self.txn.claiming(Claim::reader(parent.path().id(), Columns::NONE));
        let found = Box::pin(reader.get_many(&keys, LockMode::Shared)).await?;
        let missing = parents.into_values().zip(found).find(|(_, found)| found.is_none());
        Ok(missing.map(|(row, _)| (&**parent, row)))
    }

    /// Adds entries for `rows` to an index that is being built. The transaction must have read the
    /// rows under locks (J3).
    ///
    /// # Errors
    /// `Limit` if an entry's key is too long.
    pub fn fill(&mut self, table: &Arc<Table>, index: usize, rows: &[Keyed]) -> Result<()> {
        rows.iter().try_for_each(|(key, row)| self.entries.fill(table, index, key, row))
    }
}

/// Whether the table has an index or a change stream.
pub(super) fn needs_old_rows(table: &Table) -> bool {
    !table.definition().watches.is_empty()
        || table.indexes().iter().any(|index| index.definition().is_written())
}

fn keys_of<R>(rows: &[(Key, R)]) -> Vec<Key> {
    rows.iter().map(|(key, _)| key.clone()).collect()
}

/// Rejects two new rows with the same key.
fn check_distinct(table: &Table, rows: &[Keyed]) -> Result<()> {
    if rows.is_sorted_by(|one, next| one.0 < next.0) {
        return Ok(());
    }
    let mut seen = BTreeSet::new();
    match rows.iter().find(|(key, _)| !seen.insert(key)) {
        Some((_, row)) => Err(exists(table, row).with_hint("the statement inserts this key twice")),
        None => Ok(()),
    }
}

fn changed_twice(table: &Table, row: &Row) -> Error {
    let key = table.key_text(&table.key_values(row));
    let message = format!("cannot affect a row second time for key {key}");
    Error::new(Code::NotAllowed, message)
        .with_state(crate::error::SqlState::CardinalityViolation)
        .with_table(table.name())
        .with_hint("give each key once")
}

/// Rejects explicit values for generated columns.
fn check_given(table: &Table, columns: &[usize]) -> Result<()> {
    let generated = columns.iter().find(|index| table.columns()[**index].generated.is_some());
    let Some(index) = generated else { return Ok(()) };
    let column = &table.columns()[*index].name;
    let table = table.name();
    let message =
        format!("column `{column}` of table `{table}` is generated and cannot be written");
    Err(Error::schema(message)
        .with_state(crate::error::SqlState::GeneratedAlways)
        .with_hint("leave the column out"))
}

/// Checks the values of a row's non-generated columns. If a job has not filled a new column of the
/// `old` row yet, it does so later, and checks that value itself.
fn check_ungenerated(table: &Table, old: Option<&Row>, row: &mut Row) -> Result<()> {
    table.check_some(row, &|index| {
        let column = &table.columns()[index];
        let is_unfilled = column.filling && old.is_some_and(|old| old[index].is_null());
        column.generated.is_none() && !is_unfilled
    })
}

/// Computes and checks each row's generated columns.
fn generate(table: &Table, rules: Option<&Rules>, rows: &mut [Row]) -> Result<()> {
    let Some(rules) = rules else { return Ok(()) };
    rules.generate(rows)?;
    for row in rows.iter_mut() {
        table.check_some(row, &|index| table.columns()[index].generated.is_some())?;
    }
    Ok(())
}

fn exists(table: &Table, row: &Row) -> Error {
    let key = table.key_values(row);
    let message =
        format!("row {} already exists in table `{}`", table.key_text(&key), table.name());
    let error = Error::new(ErrorKind::AlreadyExists, message).with_table(table.name());
    let error = error.with_key(table.key_text(&key));
    error.with_subject(Subject::Key(Vec::from_iter(key.iter().map(Value::typed_text)).join(", ")))
}

/// The error for a row without its parent row.
pub(crate) fn orphan(table: &Table, parent: &Table, row: &[Value]) -> Error {
    let key = table.key_values(row);
    let message = format!(
        "row {} of table `{}` has no parent row {} in table `{}`",
        table.key_text(&key),
        table.name(),
        table.key_text(&key[..parent.key().len()]),
        parent.name()
    );
    Error::new(ErrorKind::ParentMissing, message).with_table(table.name())
}

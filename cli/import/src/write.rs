//! Writes batches in transactions.

use super::batches::{Batch, FileRow, hash_of};
use super::columns::{Columns, Omitted};
use crate::encoded::EncodedBatch;
use crate::file::rows::RejectedRow;
use crate::full_message;
use sql::NewRows;
use sql::catalog::Table;
use sql::{Code, Error, ErrorKind, Mutation, MutationKind, Row, Value};
use sql::{Database, Transaction};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Maximum number of attempts to write a batch.
const ATTEMPTS_MAX: u32 = 5;

/// Counts of committed rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Rows with a new key.
    pub inserted: u64,
    /// Rows that replaced a stored row with the same key but different values.
    pub replaced: u64,
    /// Rows that were already stored with the same values.
    pub unchanged: u64,
}

impl Counts {
    /// The total number of rows.
    pub fn rows(&self) -> u64 {
        self.inserted + self.replaced + self.unchanged
    }

    /// Adds the counts from another batch.
    pub fn add(&mut self, other: Counts) {
        self.inserted += other.inserted;
        self.replaced += other.replaced;
        self.unchanged += other.unchanged;
    }
}

/// The result of a batch.
#[derive(Debug, Default)]
pub struct Written {
    /// The committed row counts.
    pub counts: Counts,
    /// The rejected rows.
    pub refused: Vec<RejectedRow>,
}

/// Writes rows to a table.
#[derive(Clone)]
pub struct Writer {
    /// The database that contains the table.
    pub database: Arc<Database>,
    /// The table's name and columns.
    pub columns: Arc<Columns>,
    /// Whether every key in the file has been new so far, meaning neither already stored nor
    /// repeated within a batch. While this holds, batches are inserted without reading the stored
    /// rows first.
    finds_none: Arc<AtomicBool>,
    /// Whether a foreign key of the table refers to the same table.
    refers_to_itself: bool,
    /// Whether a unique index, or a key that the file may lack, relates rows with different keys.
    /// Transactions also conflict on any two rows of a temporary table.
    has_hidden_conflicts: bool,
    /// Whether the batch that this clone writes is sorted.
    is_sorted: bool,
    /// Whether a row may overwrite a stored one that has other values.
    pub replaces: bool,
}

impl Writer {
    /// Creates a writer. Its clones write to the same table.
    pub fn new(database: Arc<Database>, table: &Table, columns: Arc<Columns>) -> Writer {
        let definition = table.definition();
        let is_computed = |column: &usize| {
            matches!(columns.targets[*column].omitted, Omitted::Generated | Omitted::Default)
        };
        Writer {
            database,
            finds_none: Arc::new(AtomicBool::new(true)),
            refers_to_itself: definition.foreign_keys.iter().any(|key| key.table == table.id()),
            has_hidden_conflicts: definition.indexes.iter().any(|index| index.unique)
                || columns.key.iter().any(is_computed)
                || table.is_temporary(),
            is_sorted: false,
            replaces: false,
            columns,
        }
    }

    /// Whether the result depends on the order of batches that have no key in common.
    pub fn needs_order(&self) -> bool {
        self.refers_to_itself || self.has_hidden_conflicts
    }

    /// Describes a row by its line and key: `line 4, id 1`.
    pub fn describe_row(&self, line: u64, key: &[Value]) -> String {
        let parts = self.columns.key.iter().zip(key);
        let parts = parts
            .map(|(column, value)| format!(", {} {value}", self.columns.targets[*column].name));
        format!("line {line}{}", parts.collect::<String>())
    }

    /// Writes rows in one transaction. With `collect_rejected`, a rejected batch is split
    /// repeatedly until the offending rows are isolated, and all other rows are written. The lines
    /// of a sorted batch lie all over the file, so it is split until one offending row is found.
    ///
    /// # Errors
    /// Returns the database's error if it rejects the batch.
    pub async fn write(mut self, batch: Batch, collect_rejected: bool) -> Result<Written, Error> {
        let Batch { mut rows, encoded, is_sorted, .. } = batch;
        if let Some(encoded) = encoded {
            match self.insert_encoded(&encoded).await {
                Err(error) if is_about_a_row(&error) || is_passing(&error) => {
                    rows = encoded.decode(&self.columns)?
                }
                inserted => return Ok(Written { counts: inserted?, refused: Vec::new() }),
            }
        }
        self.is_sorted = is_sorted;
        if !collect_rejected && !is_sorted {
            return Ok(Written { counts: self.commit(&rows).await?, refused: Vec::new() });
        }
        let mut counts = Counts::default();
        let refused_max = if collect_rejected { usize::MAX } else { 1 };
        let mut refused = self.isolate(&rows, refused_max, &mut counts).await?;
        // A row may refer to a later row of the same table, which is stored by now.
        let mut tried = rows.len();
        while refused.len() < tried
            && refused.iter().any(|(_, of)| of.code() == Code::ForeignKey)
            && self.refers_to_itself
        {
            tried = refused.len();
            let rows: Vec<FileRow> = refused.into_iter().map(|(row, _)| row).collect();
            refused = self.isolate(&rows, refused_max, &mut counts).await?;
        }
        let reason = |error: Error| {
            if collect_rejected { error.message().to_owned() } else { full_message(&error) }
        };
        let refused = refused.into_iter().map(|(row, error)| row.rejected(reason(error)));
        Ok(Written { counts, refused: refused.collect() })
    }

    /// Writes the rows that the table accepts, and returns the others. Stops after `refused_max`
    /// of those.
    async fn isolate(
        &self,
        rows: &[FileRow],
        refused_max: usize,
        counts: &mut Counts,
    ) -> Result<Vec<(FileRow, Error)>, Error> {
        let mut refused = Vec::new();
        let mut parts = vec![rows];
        while let Some(part) = parts.pop().filter(|_| refused.len() < refused_max) {
            match (self.commit(part).await, part) {
                (Ok(more), _) => counts.add(more),
                (Err(error), _) if !is_about_a_row(&error) => return Err(error),
                (Err(error), [row]) => refused.push((row.clone(), error)),
                (Err(_), _) => {
                    let (first, second) = part.split_at(part.len() / 2);
                    parts.extend([second, first]);
                }
            }
        }
        Ok(refused)
    }

    async fn commit(&self, rows: &[FileRow]) -> Result<Counts, Error> {
        // A row whose key the table supplies would be stored twice by a second commit.
        let may_repeat = |error: &Error| {
            let is_unknown = error.code() == Code::OutcomeUnknown;
            is_passing(error) && !(is_unknown && rows.iter().any(|row| row.key.is_none()))
        };
        if self.finds_none.load(Ordering::Relaxed) {
            match self.insert(rows).await {
                // The file contains a duplicate key, or one of its rows is already stored. From now
                // on, compare rows with the stored ones.
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                    self.finds_none.store(false, Ordering::Relaxed);
                }
                Err(error) if may_repeat(&error) => {}
                inserted => return inserted,
            }
        }
        let mut attempt = 1;
        loop {
            let work = |txn: Transaction| async move { self.change(&txn, rows).await };
            let error = match self.database.run(work).await {
                Ok((counts, _)) => return Ok(counts),
                Err(error) => error,
            };
            if !may_repeat(&error) || attempt == ATTEMPTS_MAX {
                return Err(error);
            }
            attempt += 1;
        }
    }

    /// Inserts rows without reading first. Fails if any of the keys already exists.
    async fn insert(&self, rows: &[FileRow]) -> Result<Counts, Error> {
        let insert = |txn: Transaction| async move {
            txn.inner().assume_new_keys();
            let runs = new_rows(rows, &self.columns, self.is_sorted);
            txn.insert_rows(&self.columns.table, &runs).await
        };
        self.database.run(insert).await?;
        Ok(Counts { inserted: rows.len() as u64, ..Counts::default() })
    }

    async fn insert_encoded(&self, batch: &EncodedBatch) -> Result<Counts, Error> {
        let insert = |txn: Transaction| async move {
            txn.insert_encoded(&batch.encoding.encoder, &batch.rows).await
        };
        self.database.run(insert).await?;
        Ok(Counts { inserted: batch.rows.len() as u64, ..Counts::default() })
    }

    fn mutation(&self, kind: MutationKind, row: &FileRow) -> Mutation {
        let names: Vec<&str> = names(row, &self.columns).collect();
        Mutation::new(kind, &self.columns.table, &names, row.values.clone())
    }

    async fn change(&self, txn: &Transaction, rows: &[FileRow]) -> Result<Counts, Error> {
        let mut counts = Counts::default();
        for run in rows.chunk_by(|a, b| a.key.is_some() == b.key.is_some()) {
            counts.add(
                match run.iter().map(|row| row.key.as_ref()).collect::<Option<Vec<&Row>>>() {
                    Some(keys) => self.compare(txn, &keys, run).await?,
                    None => self.add(txn, run).await?,
                },
            );
        }
        Ok(counts)
    }

    /// Compares the rows with the stored ones, and writes those that differ.
    async fn compare(
        &self,
        txn: &Transaction,
        keys: &[&Row],
        rows: &[FileRow],
    ) -> Result<Counts, Error> {
        let values: Vec<&[Value]> = keys.iter().map(|key| &key[..]).collect();
        let stored = txn.read_to_change(&self.columns.table, &values).await?;
        let table = txn.catalog().find(&self.columns.table);
        // The table may round, trim or respell a value.
        let is_stored_as = |column: usize, value: &Value, stored: &Value| {
            let fitted = || table?.columns()[column].fit(value.clone()).ok();
            value == stored || fitted().as_ref() == Some(stored)
        };
        let mut counts = Counts::default();
        let mut changes = Vec::with_capacity(rows.len());
        // If two rows in the batch have the same key, the later row is compared with the earlier
        // one, not with the stored row.
        let mut earlier: BTreeMap<u64, &FileRow> = BTreeMap::new();
        for ((row, key), stored) in rows.iter().zip(keys).zip(stored) {
            let columns = &row.matched.written;
            let before = earlier.insert(hash_of(key), row);
            let is_same = match before {
                Some(before) => {
                    Some(before.matched.written == *columns && before.values == row.values)
                }
                None => stored.map(|stored| {
                    let mut cells = columns.iter().zip(&row.values);
                    cells.all(|(column, value)| is_stored_as(*column, value, &stored[*column]))
                }),
            };
            let kind = match is_same {
                None => {
                    counts.inserted += 1;
                    MutationKind::Insert
                }
                Some(false) if !self.replaces => return Err(self.conflict(row, key, before)),
                Some(false) => {
                    counts.replaced += 1;
                    // An update must name the key, which the row may leave to the table.
                    if row.key.is_some() {
                        MutationKind::Update
                    } else {
                        MutationKind::InsertOrUpdate
                    }
                }
                Some(true) => {
                    counts.unchanged += 1;
                    continue;
                }
            };
            changes.push(self.mutation(kind, row));
        }
        txn.buffer_all(&changes).await?;
        Ok(counts)
    }

    /// The error for a row whose key belongs to other values, stored or on an `earlier` line.
    fn conflict(&self, row: &FileRow, key: &[Value], earlier: Option<&FileRow>) -> Error {
        let owner =
            earlier.map_or("a stored row".into(), |earlier| format!("line {}", earlier.line));
        let row = self.describe_row(row.line, key);
        Error::new(Code::AlreadyExists, format!("{row}: {owner} has this key, with other values"))
            .with_hint("--replace overwrites such rows; to keep both, the table needs another key")
    }

    /// Writes rows whose keys the table supplies. A default or an expression can repeat a key.
    async fn add(&self, txn: &Transaction, rows: &[FileRow]) -> Result<Counts, Error> {
        let mut counts = Counts::default();
        let mut parts = vec![rows];
        while let Some(part) = parts.pop() {
            let inserts: Vec<Mutation> =
                part.iter().map(|row| self.mutation(MutationKind::Insert, row)).collect();
            match (txn.buffer_all(&inserts).await, part) {
                (Ok(()), _) => counts.inserted += part.len() as u64,
                (Err(error), _) if error.code() != Code::AlreadyExists => return Err(error),
                (Err(_), [row]) => {
                    let catalog = txn.catalog();
                    let (table, values) = (catalog.table(&self.columns.table)?, row.values.clone());
                    let key =
                        txn.writer(catalog).key_for(table, &row.matched.written, values).await?;
                    counts.add(self.compare(txn, &[&key], part).await?);
                }
                (Err(_), _) => parts.extend(part.chunks(1).rev()),
            }
        }
        Ok(counts)
    }
}

fn names<'c>(row: &FileRow, columns: &'c Columns) -> impl Iterator<Item = &'c str> {
    row.matched.written.iter().map(|column| &columns.targets[*column].name[..])
}

/// Groups adjacent rows that have values for the same columns.
pub fn new_rows<'r>(rows: &'r [FileRow], columns: &Columns, is_sorted: bool) -> Vec<NewRows<'r>> {
    let run = |run: &'r [FileRow]| NewRows {
        columns: names(&run[0], columns).map(str::to_owned).collect(),
        rows: run.iter().map(|row| &row.values).collect(),
        is_sorted: is_sorted && run.len() == rows.len(),
    };
    rows.chunk_by(|a, b| a.matched.written == b.matched.written).map(run).collect()
}

/// Whether retrying the write may succeed.
fn is_passing(error: &Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::Aborted
            | ErrorKind::OutcomeUnknown
            | ErrorKind::Unavailable
            | ErrorKind::DeadlineExceeded
    )
}

/// Whether the error concerns a single row, so that the other rows in the batch may succeed.
fn is_about_a_row(error: &Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::ParentMissing
            | ErrorKind::AlreadyExists
            | ErrorKind::CheckFailed
            | ErrorKind::ForeignKey
            | ErrorKind::NotNull
            | ErrorKind::Type
            | ErrorKind::OutOfRange
            | ErrorKind::Limit
    )
}

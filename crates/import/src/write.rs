//! Writes batches in transactions.

use super::batches::FileRow;
use super::columns::Columns;
use crate::file::rows::{Origin, RejectedRow};
use client::{Database, Transaction};
use sql::{ErrorKind, Mutation, MutationKind, SqlError, Value};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Maximum number of attempts to write a batch. Retries are harmless because the writes are
/// idempotent.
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
}

impl Writer {
    /// Creates a writer. Its clones write to the same table.
    pub fn new(database: Arc<Database>, columns: Arc<Columns>) -> Writer {
        Writer { database, columns, finds_none: Arc::new(AtomicBool::new(true)) }
    }

    /// Describes a row by its line and key: `line 4, id 1`.
    pub fn describe_row(&self, row: &FileRow) -> String {
        let parts = self.columns.key.iter().zip(&row.key);
        let parts =
            parts.map(|(column, value)| format!("{} {value}", self.columns.targets[*column].name));
        format!("line {}, {}", row.origin.line, parts.collect::<Vec<_>>().join(", "))
    }

    /// Writes rows in one transaction. With `collect_rejected`, a rejected batch is split
    /// repeatedly until the offending rows are isolated, and all other rows are written.
    ///
    /// # Errors
    /// Returns the database's error if it rejects the batch.
    pub async fn write(
        self,
        rows: Vec<FileRow>,
        collect_rejected: bool,
    ) -> Result<Written, SqlError> {
        let mut written = Written::default();
        let mut parts = vec![&rows[..]];
        while let Some(part) = parts.pop() {
            match self.commit(part).await {
                Ok(counts) => written.counts.add(counts),
                Err(error) if !collect_rejected || !is_about_a_row(&error) => return Err(error),
                Err(error) if part.len() == 1 => {
                    let Origin { line, raw, .. } = part[0].origin.clone();
                    written.refused.push(RejectedRow {
                        line,
                        raw,
                        column: None,
                        reason: error.message,
                    });
                }
                Err(_) => {
                    let (first, second) = part.split_at(part.len() / 2);
                    parts.extend([second, first]);
                }
            }
        }
        Ok(written)
    }

    async fn commit(&self, rows: &[FileRow]) -> Result<Counts, SqlError> {
        if self.finds_none.load(Ordering::Relaxed) {
            match self.insert(rows).await {
                // The file contains a duplicate key, or one of its rows is already stored. From now
                // on, compare rows with the stored ones.
                Err(error) if error.kind == ErrorKind::AlreadyExists => {
                    self.finds_none.store(false, Ordering::Relaxed);
                }
                Err(error) if is_passing(&error) => {}
                inserted => return inserted,
            }
        }
        let mut attempt = 1;
        loop {
            let keys: Vec<&[Value]> = rows.iter().map(|row| &row.key[..]).collect();
            let keys = &keys;
            let work = |txn: Transaction| async move { self.change(&txn, keys, rows).await };
            let error = match self.database.run(work).await {
                Ok((counts, _)) => return Ok(counts),
                Err(error) => error,
            };
            if !is_passing(&error) || attempt == ATTEMPTS_MAX {
                return Err(error);
            }
            attempt += 1;
        }
    }

    /// Inserts rows without reading first. Fails if any of the keys already exists.
    async fn insert(&self, rows: &[FileRow]) -> Result<Counts, SqlError> {
        let changes = rows.iter().map(|row| self.mutation(MutationKind::Insert, row)).collect();
        self.database.apply(changes).await?;
        Ok(Counts { inserted: rows.len() as u64, ..Counts::default() })
    }

    fn mutation(&self, kind: MutationKind, row: &FileRow) -> Mutation {
        let names =
            row.origin.column_indexes.iter().map(|column| &self.columns.targets[*column].name[..]);
        let names: Vec<&str> = names.collect();
        Mutation::new(kind, &self.columns.table, &names, row.values.clone())
    }

    /// Compares the rows with the stored ones, and writes those that differ.
    async fn change(
        &self,
        txn: &Transaction,
        keys: &[&[Value]],
        rows: &[FileRow],
    ) -> Result<Counts, SqlError> {
        let table = &self.columns.table;
        let stored = txn.read_to_change(table, keys).await?;
        let mut counts = Counts::default();
        let mut changes = Vec::with_capacity(rows.len());
        // If two rows in the batch have the same key, the later row is compared with the earlier
        // one, not with the stored row.
        let mut earlier: BTreeMap<u64, &FileRow> = BTreeMap::new();
        for (row, stored) in rows.iter().zip(stored) {
            let column_indexes = &row.origin.column_indexes;
            let is_same = match earlier.insert(row.key_hash, row) {
                Some(before) => Some(
                    before.origin.column_indexes == *column_indexes && before.values == row.values,
                ),
                None => stored.map(|stored| {
                    column_indexes
                        .iter()
                        .zip(&row.values)
                        .all(|(column, value)| stored[*column] == *value)
                }),
            };
            match is_same {
                None => counts.inserted += 1,
                Some(false) => counts.replaced += 1,
                Some(true) => {
                    counts.unchanged += 1;
                    continue;
                }
            }
            changes.push(self.mutation(MutationKind::InsertOrUpdate, row));
        }
        txn.buffer_all(&changes).await?;
        Ok(counts)
    }
}

/// Whether retrying the write may succeed. The write is idempotent, so it can be retried even after
/// an unknown outcome.
fn is_passing(error: &SqlError) -> bool {
    matches!(
        error.kind,
        ErrorKind::Aborted
            | ErrorKind::OutcomeUnknown
            | ErrorKind::Unavailable
            | ErrorKind::DeadlineExceeded
    )
}

/// Whether the error concerns a single row, so that the other rows in the batch may succeed.
fn is_about_a_row(error: &SqlError) -> bool {
    matches!(
        error.kind,
        ErrorKind::ParentMissing
            | ErrorKind::NotNull
            | ErrorKind::Type
            | ErrorKind::OutOfRange
            | ErrorKind::Limit
    )
}

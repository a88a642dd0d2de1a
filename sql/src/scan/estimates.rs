//! Estimated row counts of tables. The planner uses them to choose the build side of a hash join.
//!
//! - A scan of a whole table counts its rows.
//! - For tables that were never scanned, a query over several tables first reads some rows of each.
//!   That gives the count of a small table; the size of a larger table stays unknown.
//!
//! Writes do not update the estimates, so an estimate can be wrong by any amount. Plans may depend
//! on estimates, but results must not. DataFusion computes results only from
//! [exact](Precision::Exact) counts, and all estimates are inexact.

use super::Reader;
use super::Result;
use super::batch::Projection;
use super::parts::Part;
use super::stream::{PAGE_ROWS, batches};
use datafusion::arrow::datatypes::Schema;
use datafusion::common::stats::Precision;
use futures::TryStreamExt;
use futures::future::join_all;
use parking_lot::Mutex;
use proto::Key;
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use tables::catalog::Table;
use tables::read::AccessPath;

/// The maximum number of tables to keep an estimate for.
const TABLES_MAX: usize = 4_096;
/// A table counts as large once its scan reaches this many pages. With many interleaved rows, a
/// page may hold only one row of the table.
const PAGES_MAX: usize = 32;

/// The estimated row counts of all tables that were read.
#[derive(Debug, Default)]
pub struct Estimates {
    /// The estimates, keyed by each table's first key. `None` means that the table is too large to
    /// count in advance.
    rows: Mutex<BTreeMap<Key, Option<usize>>>,
}

impl Estimates {
    /// Returns a table's estimated row count.
    pub fn rows(&self, table: &Table) -> Precision<usize> {
        let known = self.rows.lock().get(&table.range().start).copied().flatten();
        known.map_or(Precision::Absent, Precision::Inexact)
    }

    /// Forgets all estimates.
    pub fn forget(&self) {
        self.rows.lock().clear();
    }

    fn note(&self, table: Key, rows: Option<usize>) {
        let mut all = self.rows.lock();
        if all.len() >= TABLES_MAX {
            all.clear();
        }
        all.insert(table, rows);
    }

    /// Counts the rows of each small table that has no estimate yet. Does nothing unless the reader
    /// is [fixed](Reader::is_fixed).
    pub async fn prepare(&self, tables: impl Iterator<Item = &Arc<Table>>, reader: &Reader) {
        if !reader.is_fixed() {
            return;
        }
        let unknown: Vec<_> =
            tables.filter(|table| !self.rows.lock().contains_key(&table.range().start)).collect();
        let counts = unknown.iter().map(|table| count_small(table, reader));
        for (table, rows) in unknown.iter().zip(join_all(counts).await) {
            // Ignore an error here: the query will get the same error and report it.
            if let Ok(rows) = rows {
                self.note(table.range().start, rows);
            }
        }
    }
}

/// Counts the rows of a table. Returns `None` if the table has at least `PAGE_ROWS` rows or spans
/// at least `PAGES_MAX` pages.
async fn count_small(table: &Arc<Table>, reader: &Reader) -> Result<Option<usize>> {
    let no_columns =
        Arc::new(Projection::new(table.clone(), AccessPath::Table, &[], Arc::new(Schema::empty())));
    let mut rows = 0;
    let mut pages = 0;
    let limit = Some(PAGE_ROWS as usize);
    for (group, piece) in reader.pieces_of(&table.range()) {
        let part = Part::Ranges(group, vec![piece]);
        let mut batches = pin!(batches(reader.clone(), no_columns.clone(), part, limit, None));
        while let Some(batch) = batches.try_next().await? {
            rows += batch.num_rows();
            pages += 1;
            if rows >= PAGE_ROWS as usize || pages >= PAGES_MAX {
                return Ok(None);
            }
        }
    }
    Ok(Some(rows))
}

/// Counts the rows of a table during a scan of all its partitions.
#[derive(Debug)]
pub struct Count {
    estimates: Arc<Estimates>,
    table: Key,
    /// The number of rows in each partition, or `None` if the partition has not been fully read
    /// yet.
    partitions: Mutex<Vec<Option<usize>>>,
}

impl Count {
    /// Starts a count for a table that is scanned in the given number of partitions.
    pub fn new(estimates: Arc<Estimates>, table: &Table, partitions: usize) -> Count {
        Count {
            estimates,
            table: table.range().start,
            partitions: Mutex::new(vec![None; partitions]),
        }
    }

    /// Records the row count of a partition that was read to its end.
    pub fn ended(&self, partition: usize, rows: usize) {
        let mut partitions = self.partitions.lock();
        partitions[partition] = Some(rows);
        if let Some(rows) = partitions.iter().copied().sum::<Option<usize>>() {
            self.estimates.note(self.table.clone(), Some(rows));
        }
    }
}

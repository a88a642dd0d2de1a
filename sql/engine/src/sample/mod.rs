//! The statistics of a table: an estimate of its size, and a sample of its rows (O20).
//!
//! | file | job | rules |
//! |---|---|---|
//! | `gather` | reads a sample from a table | K2 |
//! | `share` | estimates the rows that pass comparisons | K5 |
//! | `stored` | turns it into one row, and back | K1 |

mod gather;
mod share;
mod stored;

pub use gather::Pages;
pub(crate) use share::Test;

use parking_lot::Mutex;
use scalar::Datum;
use scalar::order::write_key;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use tables::Type;
use tables::catalog::{Column, Table};

/// The most rows in a sample.
const ROWS_MAX: usize = 1_024;

/// What is known of a table's rows. Plans depend on it, but results never do.
#[derive(Debug)]
pub struct Sample {
    /// The estimated number of rows in the table.
    rows: f64,
    /// The timestamp of its snapshot, in microseconds.
    at: u64,
    /// The id of the table's keys, which `TRUNCATE` replaces.
    path: u32,
    /// For each sampled row, the number of its *block* of adjacent rows.
    blocks: Vec<u16>,
    /// The columns that the table had, by their ids.
    columns: BTreeMap<u32, Sampled>,
    /// The results of [`distinct`](Self::distinct) so far.
    distinct: Mutex<BTreeMap<Vec<u32>, f64>>,
}

/// One column of a sample.
#[derive(Debug)]
struct Sampled {
    data_type: Type,
    /// The value of each row. A column that is omitted has none.
    values: Vec<Datum>,
    order: OnceLock<share::Order>,
}

impl Sample {
    /// The estimated number of rows in the table.
    pub fn rows(&self) -> f64 {
        self.rows
    }

    /// The timestamp at which it was read, in microseconds.
    pub fn at(&self) -> u64 {
        self.at
    }

    /// Returns the same sample for a table of another size. The checker varies plans with it.
    #[must_use]
    pub fn with_rows(self, rows: f64) -> Sample {
        Sample { rows, distinct: Mutex::default(), ..self }
    }

    /// Whether the table has neither been truncated, nor got another column.
    pub fn fits(&self, table: &Table) -> bool {
        let is_known = |column: &Column| {
            self.columns.get(&column.id).is_some_and(|own| own.data_type == column.data_type)
        };
        self.path == table.path().id()
            && table.columns().iter().all(|column| column.filling || is_known(column))
    }

    /// The memory that the sample holds, in bytes.
    pub fn size(&self) -> usize {
        let values = self.columns.values().flat_map(|column| &column.values);
        size_of::<Sample>() + values.map(Datum::size).sum::<usize>()
    }

    fn column(&self, id: u32, data_type: Type) -> Option<&Sampled> {
        self.columns.get(&id).filter(|own| own.data_type == data_type && !own.values.is_empty())
    }

    /// The value of a column in each sampled row.
    pub(crate) fn values(&self, (id, data_type): (u32, Type)) -> Option<&[Datum]> {
        self.column(id, data_type).map(|column| &column.values[..])
    }

    /// Estimates the number of different values that columns have together.
    pub(crate) fn distinct(&self, columns: &[(u32, Type)]) -> Option<f64> {
        let values =
            columns.iter().map(|column| self.values(*column)).collect::<Option<Vec<_>>>()?;
        let mut known = self.distinct.lock();
        if known.len() >= ROWS_MAX {
            known.clear();
        }
        let ids = columns.iter().map(|(id, _)| *id).collect();
        Some(*known.entry(ids).or_insert_with(|| self.estimate_distinct(&values)))
    }

    /// The estimator of Haas and Stokes. It needs independent draws, and adjacent rows often agree.
    /// So a *run* of equal values in a block counts as one draw, from a table that consists of runs.
    fn estimate_distinct(&self, columns: &[&[Datum]]) -> f64 {
        let mut runs = Vec::from_iter(self.blocks.iter().enumerate().map(|(row, block)| {
            let mut key = Vec::new();
            columns.iter().for_each(|values| write_key(&mut key, &values[row]));
            (block, key)
        }));
        runs.dedup();
        let mut counts: BTreeMap<&[u8], usize> = BTreeMap::new();
        runs.iter().for_each(|(_, key)| *counts.entry(key).or_default() += 1);
        let draws = runs.len() as f64;
        let singles = counts.values().filter(|count| **count == 1).count() as f64;
        let share = (self.blocks.len() as f64 / self.rows).min(1.0);
        (draws * counts.len() as f64 / (draws - singles + singles * share)).max(1.0)
    }
}

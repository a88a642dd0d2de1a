//! The statistics of a table: an estimate of its size, and a sample of its rows (O20).
//!
//! The sample consists of *blocks* of adjacent rows, spread over the table. If servers can cut the
//! table into parts, each part gives one block. Otherwise the table is small, and is read in full.
//!
//! ```text
//!   parts    │ part     │ part     │ part     │ part
//!   blocks   ███        ███        ███        ███
//!   counted             ──────────            ──────────    one part stands for all but the last
//! ```

use crate::Host;
use parking_lot::Mutex;
use proto::claim::Claim;
use proto::{Key, KeyRange};
use scalar::Datum;
use scalar::order::write_key;
use std::collections::BTreeMap;
use tables::Result;
use tables::Value;
use tables::catalog::Table;
use tables::internal::RangeRead;

/// The most rows in a sample, and the most bytes.
const ROWS_MAX: usize = 1_024;
const BYTES_MAX: usize = 2 << 20;
/// A longer value is shortened to this many bytes, or replaced by NULL.
const VALUE_BYTES_MAX: usize = 256;
/// The number of parts into which a range is cut, and how often a part is cut again.
const PARTS: usize = 16;
const DEPTH_MAX: usize = 6;
/// The rows in a block of a table that is read to its end.
const BLOCK_ROWS: usize = 32;
/// The rows in a page, and the most pages that one range may take.
const PAGE_ROWS: usize = 4_096;
const PAGES_MAX: usize = 32;

/// What is known of a table's rows. Plans depend on it, but results never do.
#[derive(Debug)]
pub struct Sample {
    /// The estimated number of rows in the table.
    rows: f64,
    /// The id and the type of each column.
    columns: Vec<(u32, tables::Type)>,
    blocks: Vec<Vec<Vec<Datum>>>,
    /// The results of [`distinct`](Self::distinct) so far.
    distinct: Mutex<BTreeMap<Vec<usize>, f64>>,
}

/// Reads the ranges of one table.
struct Sampler<'s> {
    host: &'s dyn Host,
    table: &'s Table,
    blocks: Vec<Vec<Vec<Datum>>>,
}

impl Sample {
    /// Reads a bounded number of rows. The host must read at a snapshot.
    ///
    /// # Errors
    /// A read fails.
    pub async fn read(host: &dyn Host, table: &Table) -> Result<Sample> {
        let mut sampler = Sampler { host, table, blocks: Vec::new() };
        let parts = sampler.parts(&table.range()).await?;
        let rows = match &parts[..] {
            [whole] => sampler.read_whole(whole).await?,
            parts => sampler.read_parts(parts).await?,
        };
        let columns = table.columns().iter().map(|column| (column.id, column.data_type)).collect();
        let mut sample =
            Sample { rows, columns, blocks: sampler.blocks, distinct: Mutex::default() };
        while sample.size() > BYTES_MAX {
            sample.blocks.iter_mut().for_each(|block| block.truncate(block.len() / 2));
        }
        Ok(sample)
    }

    /// The estimated number of rows in the table.
    pub fn rows(&self) -> f64 {
        self.rows
    }

    /// Returns the same sample for a table of another size. The checker varies plans with it.
    #[must_use]
    pub fn with_rows(self, rows: f64) -> Sample {
        Sample { rows, distinct: Mutex::default(), ..self }
    }

    /// Whether the table still has the columns that were sampled.
    pub fn fits(&self, table: &Table) -> bool {
        table
            .columns()
            .iter()
            .map(|column| (column.id, column.data_type))
            .eq(self.columns.iter().copied())
    }

    /// The memory that the sample holds, in bytes.
    pub fn size(&self) -> usize {
        size_of::<Sample>() + self.sampled().flatten().map(Datum::size).sum::<usize>()
    }

    pub(crate) fn sampled(&self) -> impl Iterator<Item = &[Datum]> {
        self.blocks.iter().flatten().map(Vec::as_slice)
    }

    /// Estimates the number of different values that the columns at these positions have together.
    pub(crate) fn distinct(&self, positions: &[usize]) -> f64 {
        let mut known = self.distinct.lock();
        if known.len() >= ROWS_MAX {
            known.clear();
        }
        *known.entry(positions.to_vec()).or_insert_with(|| self.estimate_distinct(positions))
    }

    /// The estimator of Haas and Stokes. It needs independent draws, and adjacent rows often agree.
    /// So a *run* of equal values counts as one draw, from a table that consists of runs.
    fn estimate_distinct(&self, positions: &[usize]) -> f64 {
        let key = |row: &Vec<Datum>| {
            let mut key = Vec::new();
            positions.iter().for_each(|position| write_key(&mut key, &row[*position]));
            key
        };
        let mut counts: BTreeMap<Vec<u8>, usize> = BTreeMap::new();
        for block in &self.blocks {
            let mut runs: Vec<Vec<u8>> = block.iter().map(key).collect();
            runs.dedup();
            runs.into_iter().for_each(|run| *counts.entry(run).or_default() += 1);
        }
        let draws = counts.values().sum::<usize>() as f64;
        let singles = counts.values().filter(|count| **count == 1).count() as f64;
        let share = (self.sampled().count() as f64 / self.rows).min(1.0);
        (draws * counts.len() as f64 / (draws - singles + singles * share)).max(1.0)
    }
}

impl Sampler<'_> {
    async fn parts(&self, range: &KeyRange) -> Result<Vec<KeyRange>> {
        let mut bounds = vec![range.start.clone()];
        let split_points = self.host.split_points(range, PARTS).await?;
        bounds.extend(
            split_points.iter().step_by(split_points.len().div_ceil(2 * PARTS).max(1)).cloned(),
        );
        bounds.push(range.end.clone());
        Ok(bounds
            .windows(2)
            .map(|two| KeyRange { start: two[0].clone(), end: two[1].clone() })
            .collect())
    }

    /// Counts all rows, and keeps blocks at even distances. The distance doubles whenever the
    /// sample is full.
    async fn read_whole(&mut self, range: &KeyRange) -> Result<f64> {
        let mut blocks: Vec<Vec<Vec<Datum>>> = Vec::new();
        let mut distance = BLOCK_ROWS;
        let mut count = 0;
        let visit = |key: &[u8], value: &[u8]| {
            if count % distance == 0 {
                if blocks.len() * BLOCK_ROWS == ROWS_MAX {
                    blocks = std::mem::take(&mut blocks).into_iter().step_by(2).collect();
                    distance *= 2;
                }
                blocks.push(Vec::new());
            }
            if let Some(block) = blocks.last_mut().filter(|_| count % distance < BLOCK_ROWS) {
                block.extend(self.decode(key, value)?);
            }
            count += 1;
            Ok(())
        };
        let (rows, _) = self.walk(range, usize::MAX, visit).await?;
        self.blocks = blocks;
        Ok(rows as f64)
    }

    /// Keeps the first rows of each part, and estimates the total number of rows. The last part is
    /// counted separately: it often holds new rows, which its size omits until they are flushed.
    async fn read_parts(&mut self, parts: &[KeyRange]) -> Result<f64> {
        let mut rows = 0.0;
        let mut longer = Vec::new();
        for part in parts {
            let mut block = Vec::new();
            let visit =
                |key: &[u8], value: &[u8]| self.decode(key, value).map(|row| block.extend(row));
            match self.walk(part, ROWS_MAX / parts.len(), visit).await? {
                (count, true) => rows += count as f64,
                (_, false) => longer.push(part),
            }
            self.blocks.push(block);
        }
        if let Some((last, others)) = longer.split_last() {
            rows += self.count(last).await?;
            if let Some(middle) = others.get(others.len() / 2) {
                rows += self.count(middle).await? * others.len() as f64;
            }
        }
        Ok(rows.max(self.blocks.iter().map(Vec::len).sum::<usize>() as f64))
    }

    /// Estimates the rows of a range from those of one small part.
    async fn count(&self, range: &KeyRange) -> Result<f64> {
        let mut range = range.clone();
        let mut factor = 1.0;
        for _ in 0..DEPTH_MAX {
            let mut parts = self.parts(&range).await?;
            if parts.len() == 1 {
                break;
            }
            factor *= parts.len() as f64;
            range = parts.swap_remove((parts.len() - 1) / 2);
        }
        Ok(factor * self.walk(&range, usize::MAX, |_, _| Ok(())).await?.0 as f64)
    }

    /// Visits at most `most` rows of the table. Returns their number, and whether the range ended.
    async fn walk(
        &self,
        range: &KeyRange,
        most: usize,
        mut visit: impl FnMut(&[u8], &[u8]) -> Result<()>,
    ) -> Result<(usize, bool)> {
        let layout = self.table.layout();
        let mut rest = range.clone();
        let mut count = 0;
        for _ in 0..PAGES_MAX {
            let read = RangeRead::new(vec![rest.clone()], PAGE_ROWS.min(most - count) as u32);
            let page = self.host.read(&read, Claim::SHARED.into()).await?;
            for row in page.rows.iter().filter(|row| layout.is_own(row.key)) {
                visit(row.key, row.value)?;
                count += 1;
            }
            let next_row: Option<Key> = page.rows.last().and_then(|row| layout.next_own(row.key));
            let Some(resume) = page.resume else { return Ok((count, true)) };
            rest.start = next_row.into_iter().fold(resume, Key::max);
            if rest.is_empty() || count >= most {
                break;
            }
        }
        Ok((count, rest.is_empty()))
    }

    fn decode(&self, key: &[u8], value: &[u8]) -> Result<Option<Vec<Datum>>> {
        Ok(self.table.decode(key, value)?.map(|row| row.iter().map(shortened).collect()))
    }
}

fn shortened(value: &Value) -> Datum {
    match value {
        Value::String(text) => text[..text.floor_char_boundary(VALUE_BYTES_MAX)].into(),
        Value::Bytes(bytes) => bytes[..bytes.len().min(VALUE_BYTES_MAX)].into(),
        value => Some(Datum::from(value)).filter(|datum| datum.size() <= VALUE_BYTES_MAX).into(),
    }
}

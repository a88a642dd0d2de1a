//! Reads a sample (K2).
//!
//! A small table is read whole, and the rows with the lowest hashes of their keys stay. A larger one
//! is cut into parts, and each gives a block of adjacent rows:
//!
//! ```text
//!   parts    │ part     │ part     │ part     │ part
//!   blocks   ███        ███        ███        ███
//!   counted             ──────────            ──────────    one part stands for all but the last
//! ```

use super::stored::Drawn;
use super::{ROWS_MAX, Sample};
use futures::future::BoxFuture;
use proto::{Key, KeyRange, Page};
use std::collections::BTreeMap;
use tables::catalog::Table;
use tables::{RangeRead, fingerprint};
use tables::{Result, Row, Value};

/// A table below this size is read whole. Sizes are compressed, so the read ends at twice as much.
const WHOLE_BYTES: usize = 32 << 20;
/// A longer value is shortened to this many bytes.
const VALUE_BYTES_MAX: usize = 256;
/// The blocks of a larger table.
const BLOCKS: usize = 64;
/// For a count: the number of parts into which a range is cut, and how often a part is cut again.
const PARTS: usize = 16;
const DEPTH_MAX: usize = 6;
/// The rows in a page, and the most pages of a part and of a whole table.
const PAGE_ROWS: usize = 4_096;
const PART_PAGES_MAX: usize = 32;
const WHOLE_PAGES_MAX: usize = 1_024;

/// A snapshot from which a sample is read.
pub trait Pages: Sync {
    /// Returns a page of rows.
    fn page<'a>(&'a self, read: &'a RangeRead) -> BoxFuture<'a, Result<Page>>;

    /// See [`Host::split_points`](crate::Host::split_points).
    fn cuts<'a>(&'a self, range: &'a KeyRange, parts: usize) -> BoxFuture<'a, Result<Vec<Key>>>;
}

/// Reads the ranges of one table.
struct Sampler<'s> {
    pages: &'s dyn Pages,
    table: &'s Table,
}

impl Sample {
    /// Reads a bounded number of rows at the timestamp `at`. The table has about `bytes` bytes.
    ///
    /// # Errors
    /// A read fails.
    pub async fn read(pages: &dyn Pages, table: &Table, bytes: u64, at: u64) -> Result<Sample> {
        let (sampler, range) = (Sampler { pages, table }, table.range());
        let mut whole = None;
        if bytes < WHOLE_BYTES as u64 {
            whole = Some(sampler.read_whole(&range).await?);
        }
        let drawn = match whole {
            Some((drawn, true)) => drawn,
            _ => match (&sampler.parts(&range, BLOCKS).await?[..], whole) {
                ([_], Some((drawn, _))) => drawn,
                ([_], None) => sampler.read_whole(&range).await?.0,
                (parts, _) => sampler.read_parts(parts).await?,
            },
        };
        drawn.into_sample(table, at)
    }
}

impl Sampler<'_> {
    async fn parts(&self, range: &KeyRange, count: usize) -> Result<Vec<KeyRange>> {
        let cuts = self.pages.cuts(range, count).await?;
        let step = (cuts.len() + 1).div_ceil(count);
        let mut bounds = vec![range.start.clone()];
        bounds.extend(cuts.into_iter().skip(step - 1).step_by(step));
        bounds.push(range.end.clone());
        let part = |two: &[Key]| KeyRange { start: two[0].clone(), end: two[1].clone() };
        Ok(bounds.windows(2).map(part).collect())
    }

    /// Counts all rows, and keeps some. Also returns whether the range has ended.
    async fn read_whole(&self, range: &KeyRange) -> Result<(Drawn, bool)> {
        let mut lowest: BTreeMap<i64, (Vec<u8>, Vec<u8>)> = BTreeMap::new();
        let visit = |key: &[u8], value: &[u8]| {
            let hash = fingerprint(key) as i64;
            if lowest.len() < ROWS_MAX
                || lowest.last_key_value().is_some_and(|(last, _)| hash < *last)
            {
                lowest.insert(hash, (key.to_vec(), value.to_vec()));
            }
            if lowest.len() > ROWS_MAX {
                lowest.pop_last();
            }
            Ok(())
        };
        let (rows, has_ended) = self.walk(range, (usize::MAX, WHOLE_PAGES_MAX), visit).await?;
        let block =
            |(key, value): (Vec<u8>, Vec<u8>)| self.decode(&key, &value).map(Vec::from_iter);
        let blocks = lowest.into_values().map(block).collect::<Result<_>>()?;
        Ok((Drawn { rows: rows as f64, blocks }, has_ended))
    }

    /// Keeps the first rows of each part, and estimates the total number of rows. The last part is
    /// counted separately: it often holds new rows, which its size omits until they are flushed.
    async fn read_parts(&self, parts: &[KeyRange]) -> Result<Drawn> {
        let (mut rows, mut blocks, mut longer) = (0.0, Vec::new(), Vec::new());
        for part in parts {
            let mut block = Vec::new();
            let visit =
                |key: &[u8], value: &[u8]| self.decode(key, value).map(|row| block.extend(row));
            match self.walk(part, (ROWS_MAX / parts.len(), PART_PAGES_MAX), visit).await? {
                (count, true) => rows += count as f64,
                (_, false) => longer.push(part),
            }
            blocks.push(block);
        }
        if let Some((last, others)) = longer.split_last() {
            rows += self.count(last).await?;
            if let Some(middle) = others.get(others.len() / 2) {
                rows += self.count(middle).await? * others.len() as f64;
            }
        }
        Ok(Drawn { rows: rows.max(blocks.iter().map(Vec::len).sum::<usize>() as f64), blocks })
    }

    /// Estimates the rows of a range from those of one small part.
    async fn count(&self, range: &KeyRange) -> Result<f64> {
        let mut range = range.clone();
        let mut factor = 1.0;
        for _ in 0..DEPTH_MAX {
            let mut parts = self.parts(&range, PARTS).await?;
            if parts.len() == 1 {
                break;
            }
            factor *= parts.len() as f64;
            range = parts.swap_remove((parts.len() - 1) / 2);
        }
        Ok(factor * self.walk(&range, (usize::MAX, PART_PAGES_MAX), |_, _| Ok(())).await?.0 as f64)
    }

    /// Visits at most `most` rows of the table, in so many pages. Returns their number, and whether
    /// the range ended.
    async fn walk(
        &self,
        range: &KeyRange,
        (most, pages): (usize, usize),
        mut visit: impl FnMut(&[u8], &[u8]) -> Result<()>,
    ) -> Result<(usize, bool)> {
        let layout = self.table.layout();
        let (mut rest, mut count, mut bytes) = (range.clone(), 0, 0);
        for _ in 0..pages {
            let read = RangeRead::new(vec![rest.clone()], PAGE_ROWS.min(most - count) as u32);
            let page = self.pages.page(&read).await?;
            for row in page.rows.iter().filter(|row| layout.is_own(row.key)) {
                visit(row.key, row.value)?;
                count += 1;
            }
            bytes += page.rows.bytes();
            let next_row: Option<Key> = page.rows.last().and_then(|row| layout.next_own(row.key));
            let Some(resume) = page.resume else { return Ok((count, true)) };
            rest.start = next_row.into_iter().fold(resume, Key::max);
            if rest.is_empty() || count >= most || bytes >= 2 * WHOLE_BYTES {
                break;
            }
        }
        Ok((count, rest.is_empty()))
    }

    fn decode(&self, key: &[u8], value: &[u8]) -> Result<Option<Row>> {
        Ok(self.table.decode(key, value)?.map(|row| row.iter().map(shortened).collect()))
    }
}

fn shortened(value: &Value) -> Value {
    match value {
        Value::String(text) => text[..text.floor_char_boundary(VALUE_BYTES_MAX)].into(),
        Value::Bytes(bytes) => Value::Bytes(bytes[..bytes.len().min(VALUE_BYTES_MAX)].to_vec()),
        Value::Json(_) | Value::Array(_) | Value::Struct(_) => Value::Null,
        value => value.clone(),
    }
}

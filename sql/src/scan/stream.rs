//! Streams the rows of one partition as record batches, with at most two pages in memory: while one
//! is decoded, the next one is read.
//!
//! The rows of interleaved tables lie between the rows of their parent table. A page contains rows
//! of both kinds. The next page begins after the remaining interleaved rows:
//!
//! ```text
//!   singers   Ann                          Bob
//!   albums        Ann 2001 … Ann 2020          Bob 1999 …
//!             ├── page ───┤· skipped ····├─ next page
//! ```

use super::Reader;
use super::batch::Projection;
use super::estimates::Count;
pub use super::parts::Part;
use datafusion::arrow::array::RecordBatch;
use datafusion::common::runtime::SpawnedTask;
use futures::stream::{Stream, try_unfold};
use proto::page::RowRef;
use proto::{GroupId, Key, KeyRange, Page, Value};
use std::collections::VecDeque;
use std::future::Future;
use std::sync::Arc;
use tables::read::AccessPath;
use tables::{Error, ErrorKind, Result};

/// The maximum number of rows in a page, and of keys in one request for individual rows.
pub const PAGE_ROWS: u32 = 4_096;
/// The row limit for the next page when the previous page consisted almost entirely of interleaved
/// rows. Reading this many rows costs about as much as one extra request.
const SPARSE_PAGE_ROWS: u32 = 256;

struct Position {
    reader: Reader,
    projection: Arc<Projection>,
    group: GroupId,
    points: VecDeque<Key>,
    ranges: VecDeque<KeyRange>,
    /// The page that is being prefetched.
    ahead: Option<PageAhead>,
    /// The maximum number of rows in the next page.
    page_rows: u32,
    /// The number of rows that are still needed.
    rows_left: Option<usize>,
    /// The number of rows returned so far.
    rows_read: usize,
    count: Option<(Arc<Count>, usize)>,
}

/// A page that a background task prefetches.
struct PageAhead {
    page: SpawnedTask<Result<Page>>,
    /// The end of the requested range.
    end: Key,
}

/// Streams the rows of a part, and stops after the batch that reaches `limit` rows. If the
/// partition is read to the end, its row count is reported to `count`.
pub fn batches(
    reader: Reader,
    projection: Arc<Projection>,
    part: Part,
    limit: Option<usize>,
    count: Option<(Arc<Count>, usize)>,
) -> impl Stream<Item = Result<RecordBatch, Error>> + Send {
    let (group, points, ranges) = match part {
        Part::Points(points) => (GroupId::ROOT, points.into(), VecDeque::new()),
        Part::Ranges(group, ranges) => (group, VecDeque::new(), ranges.into()),
    };
    let start = Position {
        reader,
        projection,
        group,
        points,
        ranges,
        ahead: None,
        page_rows: PAGE_ROWS,
        rows_left: limit,
        rows_read: 0,
        count,
    };
    try_unfold(start, next)
}

async fn next(mut at: Position) -> Result<Option<(RecordBatch, Position)>, Error> {
    if at.rows_left == Some(0) {
        return Ok(None);
    }
    let batch = if !at.points.is_empty() {
        at.read_points().await?
    } else if let Some(page) = at.next_page().await? {
        at.decode(page).await?
    } else {
        if let Some((count, partition)) = &at.count {
            count.ended(*partition, at.rows_read);
        }
        return Ok(None);
    };
    at.rows_read += batch.num_rows();
    at.rows_left = at.rows_left.map(|rows| rows.saturating_sub(batch.num_rows()));
    Ok(Some((batch, at)))
}

impl Position {
    async fn read_points(&mut self) -> Result<RecordBatch, Error> {
        let count = self.points.len().min(PAGE_ROWS as usize);
        let keys: Vec<Key> = self.points.drain(..count).collect();
        let values = self.reader.get_many(&keys).await?;
        let found = keys.into_iter().zip(values);
        let mut found: Vec<(Key, Value)> =
            found.filter_map(|(key, value)| Some((key, value?))).collect();
        if let AccessPath::Rows(index) = self.projection.way() {
            let keys = self.keys_of(index, borrowed(&found))?;
            found = self.rows_of(index, keys).await?;
        }
        self.projection.batch(borrowed(&found))
    }

    /// Converts a page of rows, or of index entries, to a batch.
    async fn decode(&self, page: Page) -> Result<RecordBatch, Error> {
        let AccessPath::Rows(index) = self.projection.way() else {
            return self.projection.batch(page.rows.iter().map(|row| (row.key, row.value)));
        };
        let keys = self.keys_of(index, page.rows.iter().map(|row| (row.key, row.value)))?;
        let found = self.rows_of(index, keys).await?;
        self.projection.batch(borrowed(&found))
    }

    /// Returns the primary keys of the rows that the index `entries` point to, in the same order.
    fn keys_of<'e>(
        &self,
        index: usize,
        entries: impl Iterator<Item = (&'e [u8], &'e [u8])>,
    ) -> Result<Vec<Key>> {
        let table = self.projection.table();
        let path = table.indexes()[index].path();
        let mut keys: Vec<Key> = Vec::new();
        for (key, value) in entries {
            // Keys that the path cannot decode belong to rows of other tables.
            if let Some(row) = path.decode(table.columns(), key, value)? {
                keys.push(table.encode_key(&row)?);
            }
        }
        Ok(keys)
    }

    /// Reads the table rows that index entries point to, given their primary `keys`.
    async fn rows_of(&self, index: usize, keys: Vec<Key>) -> Result<Vec<(Key, Value)>> {
        let table = self.projection.table();
        let values = self.reader.get_many(&keys).await?;
        let named = |(key, value): (Key, Option<Value>)| match value {
            Some(value) => Ok((key, value)),
            // Another transaction has wounded this transaction, taken its lock on the index entry,
            // and deleted the row.
            None if matches!(self.reader, Reader::ReadWrite(..)) => {
                let message = "a row was deleted while it was being read";
                Err(Error::new(ErrorKind::Aborted, message))
            }
            None => Err(Error::internal(format!(
                "index `{}` of table `{}` has an entry without a row",
                table.indexes()[index].name(),
                table.name()
            ))),
        };
        keys.into_iter().zip(values).map(named).collect()
    }

    /// Returns the next page, and requests the one after it. Returns `None` after the last page.
    async fn next_page(&mut self) -> Result<Option<Page>> {
        let (page, end) = match self.ahead.take() {
            Some(PageAhead { page, end }) => {
                (page.join_unwind().await.map_err(|_| stopped())??, end)
            }
            None => {
                let Some(range) = self.ranges.pop_front() else { return Ok(None) };
                (self.read(&range).await?, range.end)
            }
        };
        self.go_on_behind(&page, end);
        // A scan with a limit may not need the next page.
        if self.rows_left.is_none()
            && self.reader.is_fixed()
            && let Some(range) = self.ranges.pop_front()
        {
            let page = SpawnedTask::spawn(self.read(&range));
            self.ahead = Some(PageAhead { page, end: range.end });
            // Let the background task send its request before this task decodes the page.
            tokio::task::yield_now().await;
        }
        Ok(Some(page))
    }

    /// Reads the first page of a range.
    fn read(&self, range: &KeyRange) -> impl Future<Output = Result<Page>> + Send + use<> {
        let expected =
            self.rows_left.and_then(|rows| u32::try_from(rows).ok()).unwrap_or(PAGE_ROWS);
        let rows = expected.min(self.page_rows);
        let reader = self.reader.clone();
        let group = self.group;
        let range = range.clone();
        async move { reader.scan_page(group, &range, rows).await }
    }

    /// Queues the rest of a range for the next page, skipping any interleaved rows at its start.
    fn go_on_behind(&mut self, page: &Page, end: Key) {
        let Some(resume) = &page.resume else { return };
        let path = self.projection.way().path(self.projection.table());
        let next_own = |row: Option<RowRef<'_>>| path.layout().next_own(row?.key);
        let start =
            next_own(page.rows.last()).map_or(resume.clone(), |own| own.max(resume.clone()));
        // A page is sparse if at most its first row belongs to the table and the rest are
        // interleaved rows.
        let is_sparse = next_own(page.rows.first()).is_some_and(|own| own >= start);
        self.page_rows = if is_sparse { SPARSE_PAGE_ROWS } else { PAGE_ROWS };
        let rest = KeyRange { start, end };
        if !rest.is_empty() {
            self.ranges.push_front(rest);
        }
    }
}

fn borrowed(rows: &[(Key, Value)]) -> impl ExactSizeIterator<Item = (&[u8], &[u8])> {
    rows.iter().map(|(key, value)| (&key[..], &value[..]))
}

/// The error when the program's runtime stops during a scan.
fn stopped() -> Error {
    Error::new(ErrorKind::Unavailable, "the program is stopping")
}

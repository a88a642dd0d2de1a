//! The rows of a search, in parts for the row writer (Z7).

use super::{Change, leave_connection};
use crate::query::memory::bytes_of;
use futures::TryStreamExt;
use futures::stream::BoxStream;
use std::collections::VecDeque;
use std::sync::atomic::Ordering::Relaxed;
use tables::{Result, Row};
use txn::sizes::Sizes;

/// A search that is not large ends before the first write. So its errors come first.
pub(super) struct Found<'f> {
    change: &'f Change<'f>,
    /// `None` once the search has ended.
    pages: Option<BoxStream<'f, Result<Vec<Row>>>>,
    rows: VecDeque<Row>,
    bytes: usize,
    /// The memory of the transaction's earlier writes, which is counted already.
    earlier_bytes: usize,
    has_begun: bool,
}

impl<'f> Found<'f> {
    pub async fn begin(
        change: &'f Change<'f>,
        pages: BoxStream<'f, Result<Vec<Row>>>,
    ) -> Result<Found<'f>> {
        let (pages, rows, earlier_bytes) =
            (Some(pages), VecDeque::new(), change.txn.bytes_in_memory());
        let mut found = Found { change, pages, rows, bytes: 0, earlier_bytes, has_begun: false };
        found.read_ahead().await.map(|()| found)
    }

    /// Whether the search has more rows than those in memory.
    pub fn continues(&self) -> bool {
        self.pages.is_some()
    }

    async fn read_ahead(&mut self) -> Result<()> {
        while self.continues()
            && !Sizes::REAL.is_large(self.rows.len(), self.bytes)
            && (self.rows.is_empty() || !self.change.held.is_short())
        {
            self.read_page().await?;
        }
        Ok(())
    }

    async fn read_page(&mut self) -> Result<()> {
        let Some(pages) = &mut self.pages else { return Ok(()) };
        let Some(page) = pages.try_next().await? else {
            self.pages = None;
            return Ok(());
        };
        self.bytes += page.iter().map(bytes_of).sum::<usize>();
        self.rows.extend(page);
        let written = self.change.txn.bytes_in_memory().saturating_sub(self.earlier_bytes);
        self.change
            .held
            .set(self.bytes + written)
            .map_err(|error| error.with_hint("change fewer rows in one statement"))
    }

    /// Reads all rows into memory.
    pub async fn all(&mut self) -> Result<&mut [Row]> {
        while self.continues() {
            self.read_page().await?;
        }
        Ok(self.rows.make_contiguous())
    }

    /// Returns at most `count` rows. There is always a first part, because the writer checks
    /// privileges even without rows. Other tasks run between two parts (Q10).
    pub async fn next(&mut self, count: usize) -> Result<Option<Vec<Row>>> {
        if std::mem::replace(&mut self.has_begun, true) {
            self.read_ahead().await?;
            if self.rows.is_empty() {
                return Ok(None);
            }
            leave_connection().await;
            tokio::task::yield_now().await;
        }
        let part = Vec::from_iter(self.rows.drain(..count.min(self.rows.len())));
        if self.continues() {
            self.bytes -= part.iter().map(bytes_of).sum::<usize>();
        }
        self.change.engine.rows_changed.fetch_add(part.len() as u64, Relaxed);
        Ok(Some(part))
    }
}

//! Reads of ranges under locks, with the transaction's own writes on top (the *overlay*).

use super::Placement;
use super::buffer::size;
use super::ranges::{Plan, Source};
use super::read_only::unexpected;
use super::read_write::ReadWrite;
use super::views::View;
use futures::future::try_join_all;
use proto::claim::Need;
use proto::keys::Row;
use proto::keys::Write;
use proto::operation::Selection;
use proto::ranges::RangeRead;
use proto::request::{Found, LockMode, ReadSet, ReplyBody};
use proto::{Error, GroupId, Key, KeyRange, Page};
use std::time::Duration;
use truetime::Timestamp;

/// The rows of a longer page are not cached. A scan rarely returns to them by key.
const CACHED_PAGE_ROWS_MAX: usize = 64;

/// A page takes no further writes of the transaction beyond this size.
const OWN_BYTES_MAX: usize = 2 << 20;

impl ReadWrite {
    /// Splits a range by group.
    pub fn pieces_of(&self, range: &KeyRange) -> Vec<(GroupId, KeyRange)> {
        self.shared.inner.placement.pieces_of(range)
    }

    /// Reads one page of a range that `group` holds, in key order, including the transaction's own
    /// writes. If the keys have moved, the read goes to their new group. Locks the whole range,
    /// including keys that do not exist (X1). To get the next page, set `start = page.resume`.
    ///
    /// For rows that the transaction itself has written, `written` is [`Timestamp::MAX`].
    ///
    /// # Errors
    /// Returns `Aborted` if the whole transaction must be retried. Returns `FailedPrecondition` if
    /// the transaction has written keys that will contain the commit timestamp and may fall in this
    /// range.
    pub async fn scan_page(
        &self,
        group: GroupId,
        range: &KeyRange,
        max_rows: u32,
        mode: LockMode,
    ) -> Result<Page, Error> {
        let shared = &self.shared;
        self.check_known(std::slice::from_ref(range))?;
        let ask = || async move {
            let (group, part) = shared.inner.placement.first_of(group, range);
            let is_optimistic = self.reads_optimistically();
            let page = Locking { txn: self, mode }
                .stored(group, ReadSet::Range { range: part.clone(), max_rows }.into())
                .await?;
            let end = page.resume.clone().unwrap_or_else(|| part.end.clone());
            let covered = KeyRange { start: part.start.clone(), end };
            if let View::Unchanged(snapshot) = self.view(mode)? {
                Box::pin(self.verify_ranges(&snapshot, std::slice::from_ref(&covered), mode))
                    .await?;
            }
            if is_optimistic {
                Box::pin(self.note_read(&[], std::slice::from_ref(&covered))).await?;
            }
            let page = self.overlay(group, page, &covered, max_rows)?;
            let rest = (part.end != range.end).then_some(part.end);
            Ok(Page { resume: page.resume.or(rest), ..page })
        };
        shared.inner.follow(shared.limits, ask).await
    }

    /// Reads the first or the last rows of a list of ranges (R7, R8), including the transaction's
    /// own writes. The page may be short or empty. [`RangeRead::rest`] returns the ranges for the
    /// next page. All keys that the page covers are locked, including those without a row.
    ///
    /// # Errors
    /// The same as for [`scan_page`](Self::scan_page), and `InvalidArgument` if the read is not
    /// valid.
    pub async fn read_ranges(&self, read: &RangeRead, mode: LockMode) -> Result<Page, Error> {
        let shared = &self.shared;
        self.check_known(&read.ranges)?;
        let ask = || async move {
            let plan = Plan::new(shared.inner.placement.as_ref(), read)?;
            plan.run(&Locking { txn: self, mode }, read).await
        };
        let is_optimistic = self.reads_optimistically();
        let page = shared.inner.follow(shared.limits, ask).await?;
        if is_optimistic {
            Box::pin(self.note_read(&[], &read.covered(page.resume.as_ref()))).await?;
        }
        if let View::Unchanged(snapshot) = self.view(mode)? {
            let covered = read.covered(page.resume.as_ref());
            Box::pin(self.verify_ranges(&snapshot, &covered, mode)).await?;
        }
        Ok(page)
    }

    /// Locks a range in all groups that hold it, without reading rows.
    ///
    /// # Errors
    /// Returns `Aborted` if the whole transaction must be retried.
    pub async fn lock(&self, range: &KeyRange, mode: LockMode) -> Result<(), Error> {
        if self.private().is_some_and(|private| private.has(&range.start)) {
            return Ok(());
        }
        if let View::Snapshot(_) = self.view(mode)? {
            return Box::pin(self.note_read(&[], std::slice::from_ref(range))).await;
        }
        let shared = &self.shared;
        let lock = |(group, range)| self.read(group, mode, ReadSet::Range { range, max_rows: 0 });
        let ask = || try_join_all(self.pieces_of(range).into_iter().map(lock));
        shared.inner.follow(shared.limits, ask).await.map(drop)
    }

    /// Fails if a buffered key gets the commit timestamp, and may then fall in one of the ranges.
    fn check_known(&self, ranges: &[KeyRange]) -> Result<(), Error> {
        let state = self.shared.state.lock();
        for range in ranges {
            if state.buffer.has_unknown_in(range, self.visible)? {
                let what = "the transaction has written rows whose keys get its commit timestamp; \
                            such rows cannot be read before the commit";
                return Err(Error::FailedPrecondition(what.into()));
            }
        }
        Ok(())
    }

    /// Locks a range that one group holds, waiting no longer than `within`.
    ///
    /// # Errors
    /// Returns `DeadlineExceeded` if other transactions hold locks in the range, and `Aborted` if
    /// the whole transaction must be retried.
    pub(super) async fn lock_range(
        &self,
        group: GroupId,
        range: &KeyRange,
        within: Duration,
    ) -> Result<(), Error> {
        let limits = self.shared.limits.at_most(within);
        let ask = || async move {
            let read_set = ReadSet::Range { range: range.clone(), max_rows: 0 };
            self.call(group, LockMode::Exclusive, read_set.into(), limits).await.map(drop)
        };
        self.shared.inner.follow(limits, ask).await
    }

    /// Reads all rows in a range in key order, across all groups, including the transaction's own
    /// writes. Takes the same locks as [`scan_page`](Self::scan_page). Intended for small ranges.
    ///
    /// # Errors
    /// Returns `Aborted` if the whole transaction must be retried.
    pub async fn scan_all(&self, range: &KeyRange, mode: LockMode) -> Result<Vec<Row>, Error> {
        let mut rows = Vec::new();
        for (group, piece) in self.pieces_of(range) {
            let mut rest = Some(piece.clone());
            while let Some(part) = rest.take() {
                let page = self.scan_page(group, &part, u32::MAX, mode).await?;
                rows.extend(page.rows);
                rest = page.resume.map(|start| KeyRange { start, end: piece.end.clone() });
            }
        }
        rows.sort_by(|a, b| a.key.cmp(&b.key));
        Ok(rows)
    }

    /// Applies the transaction's own writes and deletions to a page, and limits it to `max_rows`.
    fn overlay(
        &self,
        group: GroupId,
        page: Page,
        covered: &KeyRange,
        max_rows: u32,
    ) -> Result<Page, Error> {
        let mut page =
            self.with_own(group, &RangeRead::new(vec![covered.clone()], max_rows), page)?;
        let max = usize::try_from(max_rows).unwrap_or(usize::MAX);
        if let Some(beyond) = page.rows.get(max) {
            page.resume = Some(Key::copy_from_slice(beyond.key));
            page.rows.truncate(max);
        }
        Ok(page)
    }

    /// Applies the visible writes to a page. It ends early if they are many, so that a page costs
    /// little however much the transaction has written.
    fn with_own(&self, group: GroupId, read: &RangeRead, mut page: Page) -> Result<Page, Error> {
        let state = self.shared.state.lock();
        if self.visible.min(state.buffer.count()) == 0 {
            return Ok(page);
        }
        let placement: &dyn Placement = self.shared.inner.placement.as_ref();
        let covered = read.of(read.covered(page.resume.as_ref()));
        let (mut own, mut rows, mut bytes) = (Vec::<Write>::new(), 0, 0);
        for write in covered
            .in_order()
            .flat_map(|range| state.buffer.own_in(range, read.is_backward, self.visible))
        {
            if let Some(last) =
                own.last().filter(|_| rows > u64::from(read.rows) || bytes > OWN_BYTES_MAX)
            {
                let resume = read.past(&last.key);
                let kept =
                    page.rows.iter().take_while(|row| read.reaches(Some(&resume), row.key)).count();
                page.rows.truncate(kept);
                page.resume = Some(resume);
                break;
            }
            let write = write?;
            if placement.answers_for(group, &write.key) {
                rows += u64::from(write.value.is_some());
                bytes += size(&write.key, &write.value);
                own.push(write);
            }
        }
        Ok(read.overlaid(page, own.iter().map(|write| (&write.key, &write.value, Timestamp::MAX))))
    }
}

/// A transaction that reads ranges under locks of one mode, or from its snapshot.
struct Locking<'t> {
    txn: &'t ReadWrite,
    mode: LockMode,
}

impl Source for Locking<'_> {
    async fn stored(&self, group: GroupId, what: Selection) -> Result<Page, Error> {
        if let Some(page) = self.txn.private().and_then(|private| private.select(&what)) {
            return self.txn.open_state().map(|_| page);
        }
        if let View::Snapshot(snapshot) | View::Unchanged(snapshot) = self.txn.view(self.mode)? {
            let unlocked = match what {
                Selection::Ranges(read) => {
                    Selection::ranges(RangeRead { locks_page: false, ..read })
                }
                plain @ Selection::Plain(_) => Some(plain),
            };
            let Some(what) = unlocked else { return Ok(Page::default()) };
            return Box::pin(snapshot.stored(group, what)).await;
        }
        match self.txn.call(group, self.mode, what, self.txn.shared.limits).await? {
            ReplyBody::Read { found: Found::Page(page), .. } => {
                let Need { claim, is_change } = self.txn.need(self.mode);
                if !is_change && page.rows.len() <= CACHED_PAGE_ROWS_MAX {
                    let cache = &mut self.txn.shared.state.lock().cache;
                    for Row { key, value, .. } in page.rows.iter().map(|row| row.to_row()) {
                        cache.put(key, claim, Some(value));
                    }
                }
                Ok(page)
            }
            other => Err(unexpected(&other)),
        }
    }

    fn with_own_writes(&self, group: GroupId, read: &RangeRead, page: Page) -> Result<Page, Error> {
        Ok(read.finish(self.txn.with_own(group, read, page)?))
    }
}

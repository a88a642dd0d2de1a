//! Cuts a run into short turns (Q10). Between two turns other tasks work, and the caller can stop
//! the run by dropping it.
//!
//! Work is counted in rows. A row with an expensive function may take a thousand times as long as
//! another, so a turn also ends by the host's stopwatch. In a simulation that stands still.

use super::Run;
use super::sort::Keyed;
use futures::future::poll_fn;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::task::Poll;
use tables::Result;

/// A turn ends after this many rows, or after this many milliseconds.
const TURN_ROWS: usize = 8_192;
const TURN_MS: u64 = 4;
/// The stopwatch is read once in this many rows.
pub(super) const STEP_ROWS: usize = 64;
/// Reading or writing this many bytes counts as the work of one row.
pub(super) const ROW_BYTES: usize = 128;
/// A sort begins with pieces of this many rows, which it then merges.
const PIECE_ROWS: usize = 8_192;

#[derive(Default)]
pub(super) struct Pace {
    /// The rows that the run has worked on.
    rows: AtomicUsize,
    /// The host's stopwatch at the end of the last turn.
    paused_ms: AtomicU64,
    /// Whether a turn has ended, and the next has not begun. The runs of a subquery share a task,
    /// and it yields only if the others pause too.
    is_pausing: AtomicBool,
}

impl Run {
    /// Whether the run has done more work than fits into one turn.
    pub fn is_long(&self) -> bool {
        self.pace.rows.load(Relaxed) >= TURN_ROWS
    }

    /// Counts work, and lets other tasks run after enough of it.
    pub(super) async fn pause(&self, rows: usize) -> Result<()> {
        if !self.ends_turn(rows + 1) && !self.pace.is_pausing.load(Relaxed) {
            return Ok(());
        }
        self.pace.is_pausing.store(true, Relaxed);
        let mut has_paused = false;
        poll_fn(|context| {
            if std::mem::replace(&mut has_paused, true) {
                return Poll::Ready(());
            }
            context.waker().wake_by_ref();
            Poll::Pending
        })
        .await;
        self.pace.is_pausing.store(false, Relaxed);
        self.host.next_turn().await
    }

    fn ends_turn(&self, rows: usize) -> bool {
        let before = self.pace.rows.fetch_add(rows, Relaxed);
        let passes = |every: usize| before / every != (before + rows) / every;
        if !passes(STEP_ROWS) {
            return false;
        }
        let now_ms = self.host.elapsed().as_millis() as u64;
        let is_late = now_ms >= self.pace.paused_ms.load(Relaxed) + TURN_MS;
        let is_over = passes(TURN_ROWS) || is_late || self.host.must_wait();
        if is_over {
            self.pace.paused_ms.store(now_ms, Relaxed);
        }
        is_over
    }

    /// Sorts rows in turns, and keeps the order of equal ones.
    pub(super) async fn sort_keyed(&self, rows: &mut Vec<Keyed>) -> Result<()> {
        let mut ends = Vec::new();
        let mut start = 0;
        while start < rows.len() {
            let mut work = 0;
            let fits = |row: &&Keyed| {
                let before = work;
                work += work_of(row);
                before < PIECE_ROWS
            };
            let end = start + rows[start..].iter().take_while(fits).count();
            rows[start..end].sort_by(|left, right| left.0.cmp(&right.0));
            self.pause(work).await?;
            ends.push(end);
            start = end;
        }
        while ends.len() > 1 {
            let mut merged = Vec::with_capacity(rows.len());
            for pair in ends.chunks(2) {
                let start = merged.len();
                let pieces = &mut rows[start..pair[pair.len() - 1]];
                let (left, right) = pieces.split_at_mut(pair[0] - start);
                self.merge(left, right, &mut merged).await?;
            }
            ends = ends.chunks(2).map(|pair| pair[pair.len() - 1]).collect();
            *rows = merged;
        }
        Ok(())
    }

    /// Moves the rows of two sorted pieces to `merged`.
    async fn merge(
        &self,
        left: &mut [Keyed],
        right: &mut [Keyed],
        merged: &mut Vec<Keyed>,
    ) -> Result<()> {
        let mut left = left.iter_mut().peekable();
        let mut right = right.iter_mut().peekable();
        let mut work = 0;
        loop {
            let earlier = right.next_if(|right| left.peek().is_none_or(|left| right.0 < left.0));
            let Some(row) = earlier.or_else(|| left.next()) else { return Ok(()) };
            work += work_of(row);
            merged.push(std::mem::take(row));
            if work >= STEP_ROWS {
                self.pause(std::mem::take(&mut work)).await?;
            }
        }
    }
}

fn work_of((key, _): &Keyed) -> usize {
    1 + key.bytes.len() / ROW_BYTES
}

//! Applies schema changes.
//!
//! ```text
//!   lock the catalog ─ another change is pending: wait, repeat
//!     ─ write the change for f, commit at s with s + lease < f ─ refresh ─ wait until f has passed
//! ```
//! A change commits at timestamp s, and takes effect at timestamp f. A change that takes effect
//! [immediately](Draft::counts_at_once) has f = s. Locks serialize changes from different clients,
//! and at most one change is pending at a time.
//!
//! Without a lease, f is s for every change. Before the change commits, it waits for the commits in
//! flight ([gate](super::gate)).

use super::gate::Closed;
use super::schema_lease::Announcement;
use super::{Schema, dropped};
use crate::catalog::Switch;
use crate::catalog::store::{self, Locked};
use crate::catalog::stored::repair::Repair;
use crate::catalog::timeline::Timeline;
use crate::change::{Changes, Draft};
use crate::error::Result;
use crate::plants;
use futures::FutureExt;
use futures::future::{BoxFuture, Either, select};
use parking_lot::Mutex;
use proto::keys::key_after;
use proto::plant::has_fault;
use proto::request::{LockMode, Receipt};
use proto::{GroupId, Key, KeyRange};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use truetime::{Interval, Timestamp};
use txn::client::{ReadWrite, TimestampBound};

/// Without a lease, a schema change blocks new commits for at most `CLOSING_TIME` while it waits
/// for the commits in flight. Then it lets new commits begin for `OPEN_TIME`, and tries again.
const CLOSING_TIME: Duration = Duration::from_millis(500);
const OPEN_TIME: Duration = Duration::from_millis(20);

/// A function that raises the universe to a given level, so that records at that level can be
/// written (E2, E4).
pub type Raise = Arc<dyn Fn(u32) -> BoxFuture<'static, Result<()>> + Send + Sync>;

/// Returns a function that calls `raise` only for levels above the highest one reached so far.
pub(crate) fn remembered(raise: Raise) -> Raise {
    let reached = Arc::new(AtomicU32::new(proto::level::OLDEST));
    Arc::new(move |level| {
        let raise = raise.clone();
        let reached = reached.clone();
        Box::pin(async move {
            if reached.load(Ordering::Relaxed) < level {
                raise(level).await?;
                reached.fetch_max(level, Ordering::Relaxed);
            }
            Ok(())
        })
    })
}

/// A schema change that was made, or was not necessary.
#[derive(Debug)]
pub struct Made {
    /// The timestamp at which the change takes effect. [`Timestamp::MIN`] means as soon as it
    /// commits. `None` means that no change was needed.
    pub from: Option<Timestamp>,
    /// The commit receipt.
    pub receipt: Receipt,
}

impl Made {
    /// Returns the receipt for a statement, with the timestamp at which the change took effect.
    pub fn effective_receipt(&self) -> Receipt {
        match self.from.filter(|from| *from > self.receipt.timestamp) {
            Some(from) => Receipt::plain(from, self.receipt.group),
            None => self.receipt.clone(),
        }
    }
}

/// The result of one attempt.
enum Step {
    /// The change has committed, and takes effect at this timestamp. [`Timestamp::MIN`] means as
    /// soon as it commits.
    Made(Timestamp),
    /// No change was necessary.
    Nothing,
    /// Another change is pending. Try again after this timestamp.
    Wait(Timestamp),
    /// The universe must be raised to this level first.
    Raise(u32),
}

/// A function that computes the rows for a schema change, or returns `None` if no change is needed.
///
/// Its second argument is a callback that returns the timestamp at which the change takes effect.
/// The function passes `true` to the callback if the change can take effect immediately.
pub(crate) type Work<'w> =
    &'w (dyn Fn(&Locked, &dyn Fn(bool) -> Timestamp) -> Result<Option<Changes>> + Sync);

impl Schema {
    /// Changes the schema, and waits until the change takes effect. `work` may be called several
    /// times.
    ///
    /// # Errors
    /// `work` returned an error, or the catalog cannot be read or written.
    pub async fn change(
        self: &Arc<Self>,
        work: &(dyn Fn(&mut Draft<'_>) -> Result<()> + Sync),
    ) -> Result<Made> {
        self.write(None, &|locked, from| {
            let mut draft = Draft::new(locked.timeline.last(), locked.stored.head.next_id);
            work(&mut draft)?;
            if draft.is_empty() {
                return Ok(None);
            }
            draft.check_formulas(self.formulas())?;
            self.changes(draft, from)
        })
        .await
    }

    /// Returns the rows that a draft writes, or `None` if there are none.
    pub(crate) fn changes(
        &self,
        draft: Draft<'_>,
        from: &dyn Fn(bool) -> Timestamp,
    ) -> Result<Option<Changes>> {
        if draft.is_empty() && !draft.has_notes() {
            return Ok(None);
        }
        draft.check_writable()?;
        draft.objects_changed().for_each(|id| self.blocks.forget(id));
        let from = start_of(&draft, from);
        let mut changes = draft.finish(from);
        // A change that counts at once has no writer between now and its commit.
        changes.begin_streams(from.max(self.client.now()?.earliest()));
        Ok(Some(changes))
    }

    /// Stores the [repairs](crate::catalog::stored::repair) that loading the catalog has made in memory,
    /// and returns them.
    pub(crate) async fn repair(self: &Arc<Self>) -> Result<Vec<Repair>> {
        if self.known.load().timeline.repairs.is_empty() {
            return Ok(Vec::new());
        }
        let stored = Mutex::new(Vec::new());
        let store = |locked: &Locked, from: &dyn Fn(bool) -> Timestamp| {
            let catalog = locked.timeline.last();
            let repairs = &locked.timeline.repairs;
            let mut draft = Draft::new(catalog, locked.stored.head.next_id);
            let tables = repairs.iter().filter_map(|repair| catalog.by_id(repair.table));
            tables.for_each(|table| draft.set(table.definition().clone()));
            stored.lock().clone_from(repairs);
            self.changes(draft, from)
        };
        self.write(None, &store).await?;
        Ok(stored.into_inner())
    }

    /// Turns an option on or off, and waits until every client knows of it.
    ///
    /// # Errors
    /// The catalog cannot be read or written.
    pub async fn set_switch(self: &Arc<Self>, switch: Switch, is_on: bool) -> Result<Receipt> {
        let set = |locked: &Locked, from: &dyn Fn(bool) -> Timestamp| {
            let head = &locked.stored.head;
            let is_new = head.has(switch) != locked.switch.get_or_init(|| (switch, is_on)).1;
            from(!is_new);
            Ok(is_new.then(|| Changes::of(BTreeMap::new(), head.next_id)))
        };
        Ok(self.write(None, &set).await?.effective_receipt())
    }

    /// Deletes a dropped table's record from the catalog, once the table's rows are gone.
    ///
    /// # Errors
    /// The catalog cannot be read or written.
    pub async fn forget(self: &Arc<Self>, table: u32) -> Result<()> {
        self.write(None, &|locked, _| Ok(locked.stored.forget(table))).await.map(drop)
    }

    /// Drops the whole database. By the time this returns, no client is using it.
    ///
    /// # Errors
    /// The catalog cannot be read or written.
    pub async fn end(self: &Arc<Self>) -> Result<()> {
        let end = |locked: &Locked, from: &dyn Fn(bool) -> Timestamp| {
            let head = &locked.stored.head;
            Ok(head.dropped.is_none().then(|| Changes::drop(head.next_id, from(false))))
        };
        Box::pin(self.write_unchecked(None, &end, false)).await.map(drop)
    }

    /// Commits a change, and waits until it takes effect. The transaction also locks the row `note`,
    /// and passes it to `work` in [`Locked::note`].
    pub(crate) fn write<'w>(
        self: &'w Arc<Self>,
        note: Option<&'w Key>,
        work: Work<'w>,
    ) -> BoxFuture<'w, Result<Made>> {
        Box::pin(async move {
            let checked = |locked: &Locked, from: &dyn Fn(bool) -> Timestamp| {
                locked.timeline.check_valid()?;
                let changes = work(locked, from)?;
                changes.iter().try_for_each(|changes| locked.check(changes))?;
                Ok(changes)
            };
            let made = self.write_unchecked(note, &checked, true).await?;
            if let Some(from) = made.from {
                // The change is in effect. After an error, the next writer completes it.
                let _ = self.complete_change(from).await;
            }
            Ok(made)
        })
    }

    /// If a change of objects is in effect at `at`, resets the counters of its sequences, and
    /// removes the [former objects](crate::catalog::former) from the head, which all clients poll.
    pub(super) async fn complete_change(&self, at: Timestamp) -> Result<()> {
        let is_due =
            |timeline: &Timeline| timeline.former.as_ref().is_some_and(|former| former.until <= at);
        if !is_due(&self.known.load().timeline) {
            return Ok(());
        }
        let complete = |locked: &Locked, _: &dyn Fn(bool) -> Timestamp| {
            locked.timeline.check_valid()?;
            let rewrite_head = || Changes::of(BTreeMap::new(), locked.stored.head.next_id);
            Ok(is_due(&locked.timeline).then(rewrite_head))
        };
        Box::pin(self.write_unchecked(None, &complete, false)).await.map(drop)
    }

    /// Ensures that a sequence's counter is reset, if a restart is in effect at `at`.
    pub(crate) async fn complete_restart(&self, sequence: u32, at: Timestamp) -> Result<()> {
        let known = self.known.load_full();
        if known.timeline.former.as_ref().is_some_and(|former| former.counters.contains(&sequence))
        {
            self.complete_change(at).await?;
        }
        Ok(())
    }

    /// Like [`write`](Self::write), whether or not the catalog is valid. Unless it
    /// `takes_schema_lock`, it aborts an open transaction with DDL instead of waiting for it.
    async fn write_unchecked(
        &self,
        note: Option<&Key>,
        work: Work<'_>,
        takes_schema_lock: bool,
    ) -> Result<Made> {
        let tries = AtomicU32::new(0);
        loop {
            let (closed, tries) = (&Mutex::new(None), &tries);
            let attempt = |txn: ReadWrite| async move {
                drop(closed.lock().take());
                if takes_schema_lock {
                    self.take_schema_lock(&txn).await?;
                }
                let gate = self.close_gate().await?;
                *closed.lock() = gate;
                // The change may have committed even after an error, or if this future is dropped.
                self.is_doubtful.store(true, Ordering::Release);
                self.step(txn, tries, note, work).await
            };
            // Without the schema lock, it may run for that key's holder, and no search for cycles sees its waits.
            let step = if takes_schema_lock {
                self.client.run(attempt).await
            } else {
                self.client.run_as_oldest(attempt).await
            };
            let renewed = self.renew().await;
            drop(closed.lock().take());
            let (step, receipt) = step?;
            renewed?;
            match step {
                Step::Wait(at) => self.client.passed(at).await?,
                Step::Raise(level) => {
                    (self.settings.raise)(level).await?;
                    self.level.fetch_max(level, Ordering::Relaxed);
                }
                Step::Made(from) => {
                    if !has_fault(plants::CLEARED_TOO_EARLY) {
                        self.client.passed(from).await?;
                    }
                    return Ok(Made { from: Some(from), receipt });
                }
                Step::Nothing => return Ok(Made { from: None, receipt }),
            }
        }
    }

    /// If there is no schema lease, blocks new commits and waits for the commits in flight. This
    /// ensures that no commit and no read relies on the old schema at or after the change's
    /// timestamp.
    pub(super) async fn close_gate(&self) -> Result<Option<Closed>> {
        if self.settings.lease.is_some() {
            return Ok(None);
        }
        let (closed, given_up_below) = loop {
            let timeout = self.client.pause(CLOSING_TIME).boxed();
            let closing = self.gate.close().boxed();
            if let Either::Left((closed, _)) = select(closing, timeout).await {
                break closed;
            }
            // Leave the gate open briefly to avoid a deadlock. A commit in flight may be waiting
            // for locks held by a transaction that is blocked at the gate.
            self.client.pause(OPEN_TIME).await;
        };
        // Reads in progress may have timestamps as late as the current time, so the change must
        // commit after that.
        let now = self.client.now()?.latest();
        self.client.passed(now.max(given_up_below)).await?;
        Ok(Some(closed))
    }

    /// Bounds a commit, and returns the time by which every client has read its writes (S1).
    pub(super) fn announce(
        &self,
        txn: &ReadWrite,
        now: Interval,
        lease: Duration,
        tries: &AtomicU32,
    ) -> Timestamp {
        let round_trip = self.client.router().round_trip(GroupId::ROOT);
        let times =
            Announcement::new(now, lease, round_trip, tries.fetch_add(1, Ordering::Relaxed));
        txn.commit_before(times.before);
        times.from
    }

    /// Locks the catalog. Of a large one, it reads only the rows that this process lacks (Z15).
    async fn lock(&self, txn: &ReadWrite) -> Result<Locked> {
        if self.known.load().timeline.large_rows(&self.client).is_some() {
            let written = store::lock_head(txn, self.prefix).await?;
            if self.known.load().timeline.since() < written {
                self.client.passed(written).await?;
                self.learn(&self.client.snapshot(TimestampBound::Strong)?).await?;
            }
            if let Some(locked) = Locked::of(&self.known.load().timeline, written) {
                return Ok(locked);
            }
        }
        store::lock_unchecked(txn, self.prefix).await
    }

    /// Changes the catalog's rows in one transaction. `tries` counts the attempts of an announced
    /// change.
    async fn step(
        &self,
        txn: ReadWrite,
        tries: &AtomicU32,
        note: Option<&Key>,
        work: Work<'_>,
    ) -> Result<Step> {
        let mut locked = Box::pin(self.lock(&txn)).await?;
        if locked.stored.head.name != self.name {
            return Err(dropped()); // the rows are gone, or belong to another database
        }
        let now = self.client.now()?;
        if let Some(at) = locked.timeline.pending(now) {
            return Ok(Step::Wait(at));
        }
        if let Some(key) = note {
            let range = KeyRange { start: key.clone(), end: key_after(key) };
            locked.note = txn.scan_all(&range, LockMode::Exclusive).await?.pop();
        }
        let begins = Mutex::new(Timestamp::MIN);
        let from = |at_once: bool| {
            let is_decided = at_once || *begins.lock() != Timestamp::MIN;
            if let (Some(lease), false) = (self.settings.lease, is_decided) {
                // Checking many statements takes time, which must not count for the commit.
                let now = self.client.now().unwrap_or(now);
                *begins.lock() = self.announce(&txn, now, lease, tries);
            }
            *begins.lock()
        };
        let Some(changes) = work(&locked, &from)? else { return Ok(Step::Nothing) };
        let level = changes.level();
        if level > self.level.load(Ordering::Relaxed) {
            return Ok(Step::Raise(level));
        }
        let begins = begins.into_inner();
        locked.write_from(&txn, &changes, begins);
        Ok(Step::Made(begins))
    }
}

/// Returns the timestamp at which a draft takes effect. `from` is the callback of [`Work`].
pub(crate) fn start_of(draft: &Draft<'_>, from: &dyn Fn(bool) -> Timestamp) -> Timestamp {
    let is_early = has_fault(plants::STREAM_EARLY) && draft.changes_streams();
    from(draft.counts_at_once() || is_early)
}

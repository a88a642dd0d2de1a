//! Moves keys from one group to another while clients read and write them (S3).
//!
//! ```text
//!   giver ──history up to t1──▶ taker      copy, without locks
//!   giver ──(t1, t2], (t2, t3] …──▶ taker  catch up, until little is left
//!   ┌ one transaction ─────────────────────────────────────────┐
//!   │ lock the range at the giver; its last versions ──▶ taker │  other clients of the range wait
//!   │ giver gives, taker takes, the root group's rows change   │
//!   └─────────────────────────────────────────────────── at s ─┘
//! ```
//! The *giver* is the group that has the keys, the *taker* is the group that receives them, and the
//! *mover* is the client that copies them. The taker logs the copy's progress ([`Progress`]), so
//! another mover can take over after a crash or run concurrently. A part that arrives twice has no
//! effect. The move's transaction is an ordinary one, and is retried if it is wounded or the leader
//! changes.

use super::options::Limits;
use super::pins::Pinned;
use super::{Client, Inner, ReadWrite, Retryable, TimestampBound};
use crate::plants;
use futures::future::{self, Either};
use proto::command::{CopyPart, Handover, Progress};
use proto::keys::{Row, Versions};
use proto::operation::Operation;
use proto::plant::has_fault;
use proto::request::{Found, LockMode, ReadAt, ReadSet, ReplyBody};
use proto::retired;
use proto::{Error, Fragment, GroupId, Key, KeyRange, Layout, Version, codec};
use std::pin::pin;
use std::time::Duration;
use truetime::Timestamp;

/// Copying stops after a round that copies no more than `FEW` versions. The move's final
/// transaction copies the rest.
const FEW: u64 = 256;
/// The maximum number of copy rounds before the move's final transaction begins. More rounds would
/// not help if clients write faster than the mover copies.
const ROUNDS_MAX: u32 = 12;
/// The maximum number of times that one round may start the copy from scratch. A restart is needed
/// when the source snapshot is no longer readable.
const BEGUN_MAX: u32 = 8;
/// The maximum number of parts that the receiving group may ignore before the move fails. The mover
/// pauses after each ignored part, for up to a second in total.
const IN_VAIN_MAX: u32 = 14;
/// How long to wait for the range lock. This is kept short, because younger transactions that need
/// rows in the range queue behind the request.
const LOCK_WITHIN: Duration = Duration::from_millis(500);
/// The time limit for copying the last versions under the lock. The lock is then released, because
/// the copy may be waiting for a leaderless group and must not keep blocking other transactions. If
/// the mover fails, the groups release its locks (X4).
const LOCKED_MAX: Duration = Duration::from_secs(2);
/// The maximum number of retries after conflicts. It applies to the last step when other
/// transactions block it, and to the whole move when other movers interfere.
const FAILURES_MAX: u32 = 10;
/// The base delay after a conflict with another mover. The first delay is twice this value, and
/// each later one doubles again, up to 1.6 s.
const OUTRUN_PAUSE: Duration = Duration::from_millis(25);
/// How long a copy's source snapshot is pinned. The pin is renewed if the copy takes longer.
const KEPT_FOR: Duration = Duration::from_secs(60);

/// The phase of a move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MoveStep {
    /// Versions are being copied without locks.
    Copying,
    /// The range is locked.
    Locked,
    /// The range has moved.
    Moved,
}

/// The progress or result of a move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MovedRange {
    /// The current phase.
    pub step: MoveStep,
    /// The number of versions copied.
    pub versions: u64,
    /// The size of the copied keys and values, in bytes.
    pub bytes: u64,
    /// The move's commit timestamp, or `MIN` if the range has not moved yet or there was nothing to
    /// move.
    pub at: Timestamp,
    /// How long the move has blocked the range, measured on the client's clock. This is the time
    /// from the lock request to the commit request, summed over the attempts that reached the
    /// commit.
    pub locked: Duration,
}

impl Default for MovedRange {
    fn default() -> MovedRange {
        let at = Timestamp::MIN;
        let locked = Duration::ZERO;
        MovedRange { step: MoveStep::Copying, versions: 0, bytes: 0, at, locked }
    }
}

/// A callback that receives progress updates for a move.
pub type Watcher<'a> = &'a (dyn Fn(MovedRange) + Send + Sync);

/// One part of a move: a range that one group gives to another.
struct Piece<'a> {
    client: &'a Client,
    /// The range to move. It shrinks if it is too large for one transaction, or if the move
    /// continues an earlier copy of a smaller range.
    range: parking_lot::Mutex<KeyRange>,
    from: GroupId,
    to: GroupId,
    on_progress: Watcher<'a>,
    done: parking_lot::Mutex<MovedRange>,
    /// How long the universe keeps old versions.
    period: Duration,
    /// The pinned snapshot that the copy reads.
    kept: parking_lot::Mutex<Option<Pinned>>,
}

/// Why the last step of a move failed.
enum StepError {
    /// An error, which may be retryable.
    Error(Error),
    /// Either another transaction holds locks in the range, perhaps for a long time, or copying the
    /// last versions under the lock took too long.
    Busy,
    /// The copy is incomplete. Completing it under locks would take too long.
    Uncopied,
}

impl From<Error> for StepError {
    fn from(error: Error) -> StepError {
        StepError::Error(error)
    }
}

impl Retryable for StepError {
    fn is_aborted(&self) -> bool {
        matches!(self, StepError::Error(error) if error.is_aborted())
    }
}

impl Inner {
    /// Reads the layout from the root group.
    ///
    /// # Errors
    /// Returns transient errors once retries are exhausted.
    pub(crate) async fn look_up_layout(&self, limits: Limits) -> Result<(), Error> {
        let now = self.clock.now()?.latest();
        let mut rest = Some(Layout::rows());
        let mut rows: Vec<Row> = Vec::new();
        while let Some(range) = rest.take() {
            let group = self.placement.group_of(&range.start);
            let end = range.end.clone();
            let what = ReadSet::Range { range, max_rows: u32::MAX };
            let body = Operation::Snapshot { at: ReadAt::Exactly(now), what: what.into() };
            let reply = self.router.ask_strong(group, body, now, limits).await?;
            let ReplyBody::Snapshot { found: Found::Page(page), .. } = reply.body else {
                return Err(super::read_only::unexpected(&reply.body));
            };
            rows.extend(page.rows);
            rest = page.resume.map(|start| KeyRange { start, end });
        }
        for fragment in Layout::from_rows(&rows)?.fragments() {
            self.placement.learn(&fragment);
        }
        Ok(())
    }
}

impl Client {
    /// Reads the layout from the root group. The call is optional, because the client also learns
    /// of moves from groups that refuse its requests.
    ///
    /// # Errors
    /// Returns transient errors once retries are exhausted.
    pub async fn look_up_layout(&self) -> Result<(), Error> {
        let operation = Duration::from_millis(self.inner.config.operation_ms);
        self.inner
            .look_up_layout(Limits {
                operation,
                deadline: None,
                transfer: Duration::ZERO,
                outlasts_waits: false,
            })
            .await
    }

    /// Moves all keys in a range to a group, along with their history. Clients can read and write
    /// the keys during the move, and are blocked only while the last versions are copied. If the
    /// range spans several groups, its parts are moved one at a time.
    ///
    /// The future may be dropped at any time. Calling this again resumes the move.
    ///
    /// # Errors
    /// Returns `InvalidArgument` if the range is empty, contains keys of the root group, or would
    /// move to the root group. Returns `Aborted` if other transactions block every attempt, and
    /// transient errors once retries are exhausted.
    pub async fn move_range(
        &self,
        range: &KeyRange,
        to: GroupId,
        on_progress: Watcher<'_>,
    ) -> Result<MovedRange, Error> {
        let root = KeyRange::prefix(&proto::layout::ROOT_PREFIX);
        if to == GroupId::ROOT || range.overlaps(&root) || range.is_empty() {
            let message = "the root group keeps what it has, takes nothing else, and an empty \
                           range is none";
            return Err(Error::InvalidArgument(message.into()));
        }
        let period = Duration::from_millis(self.retention().await?.period_ms);
        let mut whole = MovedRange::default();
        let mut outrun = 0;
        self.look_up_layout().await?;
        while let Some((from, part)) = self.first_elsewhere(range, to) {
            let done = parking_lot::Mutex::new(whole);
            let kept = parking_lot::Mutex::default();
            let range = parking_lot::Mutex::new(part);
            let piece = Piece { client: self, range, from, to, on_progress, done, period, kept };
            let carried = Box::pin(piece.carry()).await;
            let kept = piece.kept.lock().take();
            if let Some(kept) = kept {
                let _ = self.unpin(kept).await; // if this fails, the pin expires
            }
            match carried {
                // Another mover has moved part of the range or is moving it now, perhaps to the
                // same group. Wait, read the new layout, and try again.
                Err(
                    Error::FailedPrecondition(_)
                    | Error::DiskFull(_)
                    | Error::SnapshotTooOld { .. },
                ) if outrun < FAILURES_MAX => {
                    outrun += 1;
                    self.inner.clock.sleep(OUTRUN_PAUSE * (1 << outrun.min(6))).await;
                    self.look_up_layout().await?;
                }
                carried => whole = carried?,
            }
        }
        whole.step = MoveStep::Moved;
        Ok(whole)
    }

    /// Returns the first part of `range` that is not in `group` according to this client's layout,
    /// together with the group that holds that part.
    fn first_elsewhere(&self, range: &KeyRange, group: GroupId) -> Option<(GroupId, KeyRange)> {
        self.placement().pieces_of(range).into_iter().find(|(holder, _)| *holder != group)
    }
}

impl Piece<'_> {
    async fn carry(&self) -> Result<MovedRange, Error> {
        let mut failures = 0;
        let receipt = loop {
            self.note(|done| done.step = MoveStep::Copying);
            for _ in 0..ROUNDS_MAX {
                let at = self.client.now()?.latest();
                if self.copy_until(at, false).await?.1 <= FEW {
                    break;
                }
            }
            let work = |txn: ReadWrite| async move { self.hand_over(&txn).await };
            match self.client.run(work).await {
                Ok(((), receipt)) => break receipt,
                Err(StepError::Error(error)) => return Err(error),
                Err(_) if failures == FAILURES_MAX => {
                    let message = "other transactions keep locking or moving the range";
                    return Err(Error::aborted(message));
                }
                Err(StepError::Uncopied) => self.client.inner.back_off(failures).await,
                Err(StepError::Busy) => {
                    self.client.inner.clock.sleep(LOCK_WITHIN * (1 << failures.min(3))).await;
                }
            }
            failures += 1;
        };
        // Remember the new group, so that this client need not ask the old group first.
        let range = self.range();
        let group = self.to;
        let since = receipt.timestamp;
        self.client.placement().learn(&Fragment { range, group, since });
        let mut done = self.done.lock();
        done.at = receipt.timestamp;
        Ok(*done)
    }

    /// Runs the last step of the move in `txn`, without committing.
    async fn hand_over(&self, txn: &ReadWrite) -> Result<(), StepError> {
        let copy = self.copied().await?;
        if !is_whole(&copy) {
            return Err(StepError::Uncopied);
        }
        let range = self.range();
        let rows = txn.scan_all(&Layout::rows(), LockMode::Exclusive).await?;
        let layout = Layout::from_rows(&rows)?;
        if layout.pieces_of(&range).iter().any(|piece| piece.group != self.from) {
            let message = format!("{} no longer holds all of the range", self.from);
            return Err(Error::FailedPrecondition(message).into());
        }
        let (retention, cleared) =
            future::try_join(self.client.retention_in(txn), txn.get(&retired::last_clear()))
                .await?;
        let cleared =
            cleared.and_then(|at| at.first_chunk().copied()).map_or(0, u64::from_le_bytes);
        if copy.id <= cleared && !has_fault(plants::MOVE_REVIVES) {
            // The copy is older than a clear, which leaves no deletions to catch up with (Z12).
            self.put(&copy, Vec::new(), Progress::default(), None).await?;
            return Err(StepError::Uncopied);
        }
        // Send the retention to the new group, so that it keeps all pinned snapshots (R5).
        self.client.tell_retention(self.to, &retention).await?;
        let began = self.client.now()?.latest();
        self.note(|done| done.step = MoveStep::Locked);
        if !has_fault(plants::SPLIT_DROPS_LOCKS) {
            // Lock the whole range, even if this client's layout assigns parts of it to other
            // groups.
            // The transactions that have locks in the range need round trips to end.
            let within = LOCK_WITHIN + 6 * self.client.inner.router.longest_round_trip();
            match txn.lock_range(self.from, &range, within).await {
                Err(Error::DeadlineExceeded(_)) => return Err(StepError::Busy),
                locked => locked?,
            }
        }
        let round_trip = self.client.inner.router.longest_round_trip();
        let timeout = self.client.inner.clock.sleep(LOCKED_MAX + 8 * round_trip);
        let copied = match future::select(pin!(self.copy_last(txn)), timeout).await {
            Either::Left((copied, _)) => copied?,
            Either::Right(_) => return Err(StepError::Busy),
        };
        for (start, group) in layout.assign(&range, self.to) {
            let key = Layout::row_of(&start);
            match group {
                Some(group) => txn.put(key, codec::encode(&group).into()),
                None => txn.delete(key),
            }
        }
        txn.hand_over(self.from, Handover::Give { range: range.clone(), to: self.to });
        txn.hand_over(self.to, Handover::Take { range, copied });
        let now = self.client.now()?.latest();
        self.note(|done| done.locked += now.since(began));
        Ok(())
    }

    /// Copies the versions that are still missing: those written shortly before the range was
    /// locked.
    async fn copy_last(&self, txn: &ReadWrite) -> Result<Progress, StepError> {
        // Wait until the group's earlier commits have finished their commit wait. Until then, their
        // writes are not among the stored versions, and the copy would miss them (X8).
        let seen = txn.newest_seen();
        self.client.passed(seen).await?;
        if has_fault(plants::MOVEDIR_SKIPS_TAIL) {
            return Ok(self.copied().await?);
        }
        match self.copy_until(self.client.now()?.latest(), true).await {
            Err(Error::SnapshotTooOld { .. }) => Err(StepError::Uncopied),
            copied => Ok(copied?.0),
        }
    }

    fn note(&self, change: impl FnOnce(&mut MovedRange)) {
        let mut done = self.done.lock();
        change(&mut done);
        let now = *done;
        drop(done);
        (self.on_progress)(now);
    }

    fn range(&self) -> KeyRange {
        self.range.lock().clone()
    }

    /// Asks the receiving group how far the copy has progressed.
    async fn copied(&self) -> Result<Progress, Error> {
        self.ask(Operation::Copied(self.range())).await
    }

    /// Sends a request about the copy, and updates this piece's range to the one in the reply.
    async fn ask(&self, body: Operation) -> Result<Progress, Error> {
        match self.client.router().call(self.to, body).await?.body {
            ReplyBody::Copied(range, progress) => {
                *self.range.lock() = range;
                Ok(progress)
            }
            other => Err(super::read_only::unexpected(&other)),
        }
    }

    /// Copies all versions up to a timestamp. Returns the progress and the number of versions
    /// copied.
    ///
    /// # Errors
    /// Returns `SnapshotTooOld` if the copy would have to restart but cannot, because `locked` is
    /// true or it has restarted too often.
    async fn copy_until(&self, at: Timestamp, locked: bool) -> Result<(Progress, u64), Error> {
        let mut progress = self.copied().await?;
        let mut copied = 0;
        let mut bytes = 0;
        let mut begun = 0;
        let mut in_vain = 0;
        while progress.id == 0 || progress.whole != progress.window || progress.whole < at {
            let part = if is_whole(&progress) || (progress.id != 0 && !locked) {
                self.next_part(&progress, at, locked).await
            } else {
                Err(Error::SnapshotTooOld { at, horizon: at }) // the copy is unfinished
            };
            let (mut versions, mut next) = match part {
                // Start a new copy: either none has begun, or versions that the current one still
                // needs may have been collected.
                Err(Error::SnapshotTooOld { .. }) if begun < BEGUN_MAX && !locked => {
                    (begun, bytes) = (begun + 1, 0);
                    let id = progress.id.max(at.micros()) + 1;
                    (Vec::new(), Progress { id, window: at, ..Progress::default() })
                }
                part => part?,
            };
            let first = !locked && !is_whole(&progress) && next.id == progress.id;
            let end =
                if first { self.fragment_end(&progress, &versions, &mut bytes) } else { None };
            let upto = end.map(|end| versions.drain(end..).next().expect("in the list").key);
            if upto.is_some() {
                (next.whole, next.resume) = (next.window, None);
            }
            copied += versions.len() as u64;
            let after = self.put(&progress, versions, next, upto).await?;
            if after == progress {
                // The receiving group ignored the part. Either an earlier move of some of these
                // keys is undecided, or the group has not applied that move's outcome yet.
                in_vain += 1;
                if in_vain > IN_VAIN_MAX {
                    let message = format!("{} is already taking some of these keys", self.to);
                    return Err(Error::aborted(message));
                }
                self.client.inner.back_off(in_vain).await;
            }
            progress = after;
        }
        Ok((progress, copied))
    }

    /// Returns the next versions to copy, and what the progress will be once they are copied.
    async fn next_part(
        &self,
        progress: &Progress,
        at: Timestamp,
        locked: bool,
    ) -> Result<(Vec<Version>, Progress), Error> {
        let mut next = progress.clone();
        if progress.whole == progress.window {
            next.window = at;
            return Ok((Vec::new(), next));
        }
        if !locked {
            self.keep(if is_whole(progress) { progress.whole } else { progress.window }).await?;
        }
        let page = self.read(progress).await?;
        // Pass on the old group's horizon. The copy may lack older versions, so the new group must
        // reject older reads (R5).
        next.horizon = next.horizon.max(page.horizon);
        next.resume = page.resume;
        if next.resume.is_none() {
            next.whole = next.window;
        }
        Ok((page.versions, next))
    }

    /// Pins the copy's source snapshot at `at` if copying could outlast the retention period (R5).
    async fn keep(&self, at: Timestamp) -> Result<(), Error> {
        let now = self.client.now()?.latest();
        let before = *self.kept.lock();
        let in_time = match before {
            Some(kept) if kept.at == at => kept.until.since(now) > KEPT_FOR / 2,
            _ => now.since(at) < self.period / 4,
        };
        if !in_time {
            let kept = self.client.pin(at, KEPT_FOR).await?;
            *self.kept.lock() = Some(kept);
            if let Some(before) = before {
                self.client.unpin(before).await?;
            }
        }
        Ok(())
    }

    async fn read(&self, progress: &Progress) -> Result<Versions, Error> {
        let snapshot = self.client.snapshot(TimestampBound::ReadTimestamp(progress.window))?;
        snapshot.changes_page(&self.range(), progress.whole, progress.resume.as_ref()).await
    }

    /// The index of the first version that belongs to the next fragment, or `None` if all versions
    /// fit in this one. All versions of a key stay together.
    fn fragment_end(
        &self,
        progress: &Progress,
        versions: &[Version],
        bytes: &mut u64,
    ) -> Option<usize> {
        let mut last = progress.resume.as_ref().map(|(key, _)| key);
        for (index, version) in versions.iter().enumerate() {
            let full = *bytes >= self.client.inner.config.fragment_bytes;
            if full && last.is_some_and(|last| *last != version.key) {
                return Some(index);
            }
            *bytes += size(version);
            last = Some(&version.key);
        }
        None
    }

    /// Sends versions to the receiving group and returns the updated progress. If `upto` is set,
    /// the copy is limited to the keys before it.
    async fn put(
        &self,
        before: &Progress,
        versions: Vec<Version>,
        after: Progress,
        upto: Option<Key>,
    ) -> Result<Progress, Error> {
        let count = versions.len() as u64;
        let bytes = versions.iter().map(size).sum::<u64>();
        let range = self.range();
        let before = before.clone();
        let part = CopyPart { range, before, versions, after, upto };
        let progress = self.ask(Operation::Copy(part)).await?;
        self.note(|done| (done.versions, done.bytes) = (done.versions + count, done.bytes + bytes));
        Ok(progress)
    }
}

fn size(version: &Version) -> u64 {
    (version.key.len() + version.value.as_ref().map_or(0, |value| value.len())) as u64
}

/// Whether the copy has all versions up to some timestamp, so that only newer ones can be missing.
fn is_whole(progress: &Progress) -> bool {
    progress.id != 0 && progress.whole > Timestamp::MIN
}

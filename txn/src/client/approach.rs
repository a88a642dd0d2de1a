//! The way to a commit: staging, and long waits for locks (Z8, Z19).
//!
//! ```text
//!   stage large writes ─── lock the rest ── bind the schema ── send the commit ── outcome
//!   └───── no time limit, keep-alives ─┘▲                            │
//!                                       └──── returned after a wait ─┘
//! ```
//!
//! The time-outs of the commit itself guard safety, so they stay. Most commits skip all this.

use super::buffer::{Buffered, size};
use super::commit::COMMIT_BYTES_MAX;
use super::part::Part;
use super::phase::{Phase, cancelled};
use super::read_write::{ReadWrite, State};
use super::runs::Entry;
use crate::plants;
use crate::sizes::PORTIONS;
use futures::future::{AbortHandle, Abortable, BoxFuture, try_join_all};
use futures::stream::{FuturesOrdered, TryStreamExt};
use proto::claim::Claim;
use proto::operation::{CommitReply, Intent, Operation, Stage, unsupported};
use proto::plant::has_fault;
use proto::retired;
use proto::{Error, GroupId, Key, KeyRange, stamp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use truetime::Timestamp;

/// How long a portion is repeated while a disk is busy (Z2).
const PORTION_TIME: Duration = Duration::from_secs(60);

/// The steps of a commit that a higher layer performs.
pub trait Binder: Send + Sync {
    /// Limits the commit timestamp anew (S1). `is_large` tells that an abort would lose much work.
    fn bind<'a>(&'a self, txn: &'a ReadWrite, is_large: bool) -> BoxFuture<'a, Result<(), Error>>;
    /// Raises the universe to the level of staging.
    fn allow_staging(&self) -> BoxFuture<'_, Result<(), Error>>;
}

/// A lease that the commits of a session rely on (G26).
pub trait Fence: Send + Sync {
    /// Announces a commit request, and returns the exclusive bound on its timestamp, if it has one.
    fn begin_commit(&self) -> Option<Timestamp>;
    /// Reports that the outcome of that request is known.
    fn end_commit(&self);
}

/// The limits on the commit timestamp, and the layers that set them.
#[derive(Default)]
pub(super) struct Bounds {
    /// The commit timestamp must be below this one.
    pub before: Option<Timestamp>,
    pub binder: Option<Arc<dyn Binder>>,
    fence: Option<Arc<dyn Fence>>,
    /// The phase after `Executing`, once the caller relies on it.
    first_phase: Option<Phase>,
    /// Called when the outcome of the commit is known.
    pub when_settled: Option<Box<dyn FnOnce() + Send>>,
}

/// Whether a commit takes its locks before it sends its request.
#[derive(Default)]
pub(super) struct LocksFirst {
    /// Whether the work is repeated after an abort.
    pub is_repeatable: bool,
    /// Whether the commit of this attempt or an earlier one has waited in vain.
    pub has_waited: bool,
    /// Ends the wait.
    pub stop: Option<AbortHandle>,
}

impl LocksFirst {
    pub fn again(&self) -> LocksFirst {
        LocksFirst { stop: None, ..*self }
    }
}

impl State {
    /// The writes that may still have to wait for a lock.
    fn unclaimed(&self) -> impl Iterator<Item = (&Key, &Buffered)> {
        self.writes.iter().filter(|(key, write)| {
            let claim = write.changed.map(|(path, columns)| Claim::writer(path, columns));
            !self.cache.holds(key, &claim.unwrap_or(Claim::EXCLUSIVE))
        })
    }
}

impl ReadWrite {
    /// Lets the commit call `binder` after a wait. Returns whether it certainly does. Otherwise the
    /// caller binds now.
    #[doc(hidden)]
    pub fn bind_with(&self, binder: Arc<dyn Binder>) -> bool {
        let mut state = self.shared.state.lock();
        (state.bounds.binder, state.bounds.first_phase) = (Some(binder), None);
        let first = self.first_phase(&state);
        !matches!(state.bounds.first_phase.insert(first), Phase::Binding)
    }

    /// Makes the commit call `binder` once all writes are staged or locked (G28).
    #[doc(hidden)]
    pub fn bind_late(&self, binder: Arc<dyn Binder>) {
        let bounds = &mut self.shared.state.lock().bounds;
        (bounds.binder, bounds.first_phase) = (Some(binder), Some(Phase::Locking));
    }

    /// Gives the commit a further bound.
    #[doc(hidden)]
    pub fn set_fence(&self, fence: Arc<dyn Fence>) {
        self.shared.state.lock().bounds.fence = Some(fence);
    }

    /// Sends the commit within its bounds, and tells their owners when it is settled.
    pub(super) async fn send_bounded(&self, yields: bool) -> Result<CommitReply, Error> {
        let when_settled = self.shared.state.lock().bounds.when_settled.take();
        let fence = self.shared.state.lock().bounds.fence.clone();
        if let Some(bound) = fence.as_ref().and_then(|fence| fence.begin_commit()) {
            let before = &mut self.shared.state.lock().bounds.before;
            *before = Some(before.map_or(bound, |before| before.min(bound)));
        }
        let answer = self.send_commit(yields).await;
        if !matches!(answer, Err(Error::OutcomeUnknown { .. })) {
            fence.iter().for_each(|fence| fence.end_commit());
            when_settled.into_iter().for_each(|on_settled| on_settled());
        }
        answer
    }

    /// Reports that no commit request is under way.
    pub(super) fn note_settled(&self) {
        let when_settled = self.shared.state.lock().bounds.when_settled.take();
        when_settled.into_iter().for_each(|on_settled| on_settled());
    }

    /// Removes all versions of a range with the commit (Z12). Call it once, in a small transaction.
    ///
    /// # Errors
    /// `FailedPrecondition` if a group must still serve reads before `unused_from`.
    #[doc(hidden)]
    pub async fn clear(&self, range: &KeyRange, unused_from: Timestamp) -> Result<(), Error> {
        let mut groups: BTreeMap<GroupId, Vec<KeyRange>> = BTreeMap::new();
        self.pieces_of(range)
            .into_iter()
            .for_each(|(group, piece)| groups.entry(group).or_default().push(piece));
        for (group, ranges) in groups {
            self.send_stage(group, Vec::new(), Intent::Clear { ranges, unused_from }).await?;
            self.shared.state.lock().portions.insert(group, 1);
        }
        // The copy of an unfinished move may still have the rows. Its mover reads this.
        self.put_stamped(retired::last_clear(), vec![0; 8].into(), vec![0]);
        Ok(())
    }

    /// The phase in which the commit begins.
    pub(super) fn first_phase(&self, state: &State) -> Phase {
        match state.bounds.first_phase {
            Some(Phase::Binding) => Phase::Binding,
            _ if self.is_large(state) && state.portions.is_empty() => Phase::Staging,
            None if !self.locks_first(state) => Phase::Binding,
            _ => Phase::Locking,
        }
    }

    fn is_large(&self, state: &State) -> bool {
        let sizes = self.sizes();
        if !state.spilled.may_be_large || !sizes.is_large(state.writes.len(), state.written_bytes) {
            return !state.spilled.runs.is_empty();
        }
        let mut groups: BTreeMap<GroupId, (usize, usize)> = BTreeMap::new();
        !state.spilled.runs.is_empty()
            || state.writes.iter().any(|(key, write)| {
                let (keys, bytes) =
                    groups.entry(self.shared.inner.placement.group_of(key)).or_default();
                (*keys, *bytes) = (*keys + 1, *bytes + size(key, &write.value));
                sizes.is_large(*keys, *bytes)
            })
    }

    /// In several groups, a conflict shows only when others have prepared. Work that is repeated
    /// after an abort takes that risk once, and saves a round trip.
    fn locks_first(&self, state: &State) -> bool {
        if state.is_read_committed() {
            return state.unclaimed().next().is_some(); // G23
        }
        let (LocksFirst { is_repeatable, has_waited, .. }, binder) =
            (&state.locks_first, &state.bounds.binder);
        let is_explicit =
            !is_repeatable && !state.has_assumed && (binder.is_some() || self.sizes().lifts_limits);
        let written = state.writes.keys().map(|key| self.shared.inner.placement.group_of(key));
        self.shared.limits.is_patient
            && (is_explicit || *has_waited)
            && state.unclaimed().any(|(_, write)| *has_waited || !stamp::is_in_key(&write.places))
            && (state.written_bytes > super::LONG_BYTES
                || BTreeSet::from_iter(state.locked.keys().copied().chain(written)).len() > 1)
    }

    /// Goes from `Staging` or `Locking` through `Binding`. Keep-alives and a cancellation apply.
    pub(super) fn approach(&self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let (stop, registration) = AbortHandle::new_pair();
            self.shared.state.lock().locks_first.stop = Some(stop);
            let binder = self.shared.state.lock().bounds.binder.clone();
            let is_large = matches!(self.phase(), Phase::Staging);
            let work = async {
                if is_large {
                    self.stage(self.allow_staging(binder.as_deref()).await.err()).await?;
                    self.proceed(Phase::Locking)?;
                }
                self.phase().check_wanted()?;
                self.lock_writes().await?;
                self.proceed(Phase::Binding)?;
                match &binder {
                    Some(binder) => binder.bind(self, is_large).await,
                    None => Ok(()),
                }
            };
            Abortable::new(self.alive_while(work), registration).await.map_err(|_| cancelled())?
        })
    }

    fn proceed(&self, next: Phase) -> Result<(), Error> {
        let phase = &mut self.shared.state.lock().phase;
        phase.check_wanted().map(|()| phase.advance(next))
    }

    async fn allow_staging(&self, binder: Option<&dyn Binder>) -> Result<(), Error> {
        if !self.shared.inner.router.can_stage() {
            return Err(Error::FailedPrecondition("upgrade the servers first".into()));
        }
        let Some(binder) = binder else { return Ok(()) };
        binder.allow_staging().await
    }

    /// Sends each full portion, and leaves the other writes in memory. After a `refusal`, all stay.
    async fn stage(&self, refusal: Option<Error>) -> Result<(), Error> {
        let (now, sizes) = (self.shared.inner.clock.now()?.latest(), self.sizes());
        let merged = {
            let mut state = self.open_state()?;
            let newer = std::mem::take(&mut state.writes).into_iter();
            state.clear_memory();
            std::mem::take(&mut state.spilled.runs).merged(
                &KeyRange::all(),
                false,
                usize::MAX,
                newer,
            )
        };
        let mut open: BTreeMap<GroupId, (Vec<Entry>, usize)> = BTreeMap::new();
        let (mut sent, mut kept_bytes) = (FuturesOrdered::new(), 0);
        for next in merged {
            let (key, writes) = next?;
            let Some(write) = writes.into_iter().reduce(|before, write| write.after(&before))
            else {
                continue;
            };
            let (group, key) = self.place(&key, &write, now)?;
            let (entries, bytes) = open.entry(group).or_default();
            let is_full = entries.len() >= sizes.portion_keys || *bytes >= sizes.portion_bytes;
            if refusal.is_some() || group == GroupId::ROOT {
                kept_bytes += size(&key, &write.value);
                check_kept(kept_bytes, refusal.as_ref())?;
            } else if is_full && !has_fault(plants::STAGE_AT_ONCE) {
                sent.push_back(self.send_stage(
                    group,
                    std::mem::take(entries),
                    self.next_portion(group),
                ));
                *bytes = 0;
            }
            *bytes += size(&key, &write.value);
            entries.push((key, write));
            if sent.len() >= PORTIONS {
                sent.try_next().await?;
            }
        }
        sent.try_collect::<()>().await?;
        let mut state = self.open_state()?;
        open.into_values()
            .flat_map(|(entries, _)| entries)
            .for_each(|(key, write)| state.buffer(key, write));
        Ok(())
    }

    fn next_portion(&self, group: GroupId) -> Intent {
        let portions = &mut self.shared.state.lock().portions;
        let count = portions.entry(group).or_default();
        Intent::Store(std::mem::replace(count, *count + 1))
    }

    /// The group and the key of a write. `now` stands in for the commit timestamp.
    pub(super) fn place(
        &self,
        key: &Key,
        write: &Buffered,
        now: Timestamp,
    ) -> Result<(GroupId, Key), Error> {
        stamp::check_places(key, write.value.as_ref(), &write.places)?;
        let key = stamp::key_at(key, &write.places, now);
        Ok((self.shared.inner.placement.group_of(&key), key))
    }

    /// Takes the locks that the commit needs for the writes so far.
    pub(super) async fn lock_writes(&self) -> Result<(), Error> {
        let now = self.shared.inner.clock.now()?.latest();
        let mut groups: BTreeMap<GroupId, Vec<Entry>> = BTreeMap::new();
        for (key, write) in self.open_state()?.unclaimed() {
            let (group, key) = self.place(key, write, now)?;
            // The lock needs only the places in the key.
            let value = write.value.clone().filter(|_| !write.places.is_empty());
            groups
                .entry(group)
                .or_default()
                .push((key, Buffered { value, is_new: false, ..write.clone() }));
        }
        let lock = |(group, entries): (GroupId, Vec<Entry>)| async move {
            for some in entries.chunks(self.sizes().portion_keys) {
                self.send_stage(group, some.to_vec(), Intent::Lock).await?;
            }
            Ok(())
        };
        try_join_all(groups.into_iter().map(lock)).await.map(drop)
    }

    async fn send_stage(
        &self,
        group: GroupId,
        entries: Vec<Entry>,
        intent: Intent,
    ) -> Result<(), Error> {
        let mut part = Part::default();
        entries.into_iter().for_each(|(key, write)| part.write(key, write));
        let (txn, age, writes, only_locks) =
            (self.id(), self.age(), part.to_writes(), intent == Intent::Lock);
        let mut limits = self.shared.limits.to_send(part.bytes());
        if limits.is_patient && !only_locks && !self.sizes().lifts_limits {
            limits.operation = PORTION_TIME;
        }
        let manner = self.manner();
        let stage =
            |holds_locks| Operation::Stage(Stage { txn, age, holds_locks, writes, intent, manner });
        match self.call_locking(group, stage, limits).await {
            // An older leader takes the locks with the commit.
            Ok(None) if !only_locks => Err(unsupported()),
            Err(Error::Moved { fragment }) => {
                if fragment.is_none() {
                    Box::pin(self.shared.inner.look_up_layout(self.shared.limits)).await?;
                }
                Err(Error::aborted("keys that it writes have moved"))
            }
            answer => answer.map(drop),
        }
    }
}

fn check_kept(bytes: usize, refusal: Option<&Error>) -> Result<(), Error> {
    if bytes <= COMMIT_BYTES_MAX {
        return Ok(());
    }
    let why = refusal.map_or("the root group stages nothing".into(), Error::to_string);
    Err(Error::InvalidArgument(format!(
        "the transaction writes more than {COMMIT_BYTES_MAX} bytes, and cannot be staged: {why}"
    )))
}

//! Long waits for write locks, before the commit request: the phase `Locking` (Z19).
//!
//! The time-outs of two-phase commit guard safety, so they stay. A commit that may wait longer takes
//! its locks first, with keep-alives and without a time limit. So does one that was returned.

use super::buffer::Buffered;
use super::phase::{Phase, cancelled};
use super::read_write::{ReadWrite, State};
use super::runs::Entry;
use futures::future::{AbortHandle, AbortRegistration, Abortable, BoxFuture, try_join_all};
use proto::{Error, GroupId, Key, operation::Intent, stamp};
use std::collections::{BTreeMap, BTreeSet};

/// Whether a commit takes its locks before it sends its request.
#[derive(Default)]
pub(super) struct LocksFirst {
    /// Whether the work is repeated after an abort.
    is_repeatable: bool,
    /// Whether the commit of this attempt or an earlier one has waited in vain.
    has_waited: bool,
    /// Ends the wait.
    stop: Option<AbortHandle>,
}

impl LocksFirst {
    pub fn again(&self) -> LocksFirst {
        LocksFirst { stop: None, ..*self }
    }

    pub fn note_repeatable(&mut self) {
        self.is_repeatable = true;
    }

    /// Notes that a commit has waited in vain.
    pub fn note_wait(&mut self) {
        self.has_waited = true;
    }

    /// Begins a wait, which [`stop_waiting`](Self::stop_waiting) ends.
    fn begin_wait(&mut self) -> AbortRegistration {
        let (stop, registration) = AbortHandle::new_pair();
        self.stop = Some(stop);
        registration
    }

    pub fn stop_waiting(&self) {
        self.stop.iter().for_each(AbortHandle::abort);
    }
}

impl State {
    /// The writes that may still have to wait for a lock.
    fn unclaimed(&self) -> impl Iterator<Item = (&Key, &Buffered)> {
        self.buffer.in_memory().iter().filter(|(key, write)| !self.cache.holds(key, &write.claim()))
    }
}

impl ReadWrite {
    /// The phase in which the commit begins.
    pub(super) fn first_phase(&self, state: &State) -> Phase {
        match state.bounds.first_phase() {
            Some(Phase::Binding) => Phase::Binding,
            _ if self.is_large(state) && !state.participants.has_portions() => Phase::Staging,
            None if !self.locks_first(state) => Phase::Binding,
            _ => Phase::Locking,
        }
    }

    /// In several groups, a conflict shows only when others have prepared. Work that is repeated
    /// after an abort takes that risk once, and saves a round trip.
    fn locks_first(&self, state: &State) -> bool {
        if self.isolation().locks_writes_at_once() {
            return state.unclaimed().next().is_some(); // G23
        }
        let (LocksFirst { is_repeatable, has_waited, .. }, hook) =
            (&state.locks_first, state.bounds.hook());
        let is_explicit = !is_repeatable
            && !state.assumption.is_made()
            && (hook.is_some() || self.sizes().lifts_limits);
        let written =
            state.buffer.in_memory().keys().map(|key| self.shared.inner.placement.group_of(key));
        self.shared.limits.outlasts_waits
            && (is_explicit || *has_waited)
            && state.unclaimed().any(|(_, write)| *has_waited || !stamp::is_in_key(&write.places))
            && (state.buffer.written_bytes() > super::LONG_BYTES
                || BTreeSet::from_iter(state.participants.with_locks().chain(written)).len() > 1)
    }

    /// Goes from `Staging` or `Locking` through `Binding`. Keep-alives and a cancellation apply.
    pub(super) fn wait_and_bind(&self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let registration = self.shared.state.lock().locks_first.begin_wait();
            let hook = self.shared.state.lock().bounds.hook().cloned();
            let is_large = matches!(self.phase(), Phase::Staging);
            let work = async {
                if is_large {
                    self.stage().await?;
                    self.proceed(Phase::Locking)?;
                }
                self.phase().check_wanted()?;
                self.lock_writes().await?;
                self.proceed(Phase::Binding)?;
                match &hook {
                    Some(hook) => hook.bind(self, is_large).await,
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
}

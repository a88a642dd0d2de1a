//! Snapshot isolation for read-write transactions (X29). The servers know nothing of it.
//!
//! | read | rows | lock | aborts if the keys have changed since the snapshot |
//! |---|---|---|---|
//! | through [`ReadWrite::viewing`] | of the snapshot | none | no |
//! | the same, for update or share | of the snapshot | yes | yes |
//! | of rows to change, and of each written key | newest | yes | yes |
//! | through [`ReadWrite::deriving`], and of each key written through it | newest | yes | no |
//! | any other, such as the check of a constraint | newest | yes | no |
//!
//! At READ COMMITTED, each statement has its own snapshot, and a changed key fails only the
//! statement (G22). Some statements leave it (`newest.rs`).

use super::Conflict;
use super::batch::Values;
use super::buffer::Buffered;
use super::read_only::{Snapshot, TimestampBound};
use super::read_write::ReadWrite;
use super::read_write::State;
use crate::plants;
use futures::future::BoxFuture;
use futures::future::try_join_all;
use proto::claim::{Claim, Need};
use proto::locking::Aim;
use proto::plant::has_fault;
use proto::request::{LockMode, Versioned};
use proto::{Error, Key, KeyRange, stamp};
use std::collections::{BTreeMap, BTreeSet};
use truetime::Timestamp;

/// A statement keeps at most so many changed rows for its next run.
const CHANGED_ROWS_MAX: usize = 16;

/// The state of an attempt with snapshot isolation.
#[derive(Default)]
pub(super) struct Isolated {
    /// The first read through a viewing handle takes the snapshot.
    pub(super) snapshot: Option<Snapshot>,
    /// The keys that have not changed since the snapshot, each with its writer's lock.
    verified: BTreeMap<Key, Claim>,
    /// The other keys that the attempt has written.
    unverified: BTreeSet<Key>,
    is_read_committed: bool,
    /// Whether each statement locks all that it writes, as at the PostgreSQL port (G23).
    is_eager: bool,
    /// The rows that have made the current statement run again. Its writer's locks keep them as they are.
    changed: BTreeMap<Key, (Claim, Versioned)>,
    basis: Basis,
}

/// The rows on which the running statement at READ COMMITTED bases its changes (K14).
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Basis {
    #[default]
    Snapshot,
    /// The snapshot, unless the statement chooses otherwise.
    Open,
    Newest,
}

impl State {
    pub fn basis(&self) -> Basis {
        self.isolated.as_ref().map_or(Basis::Snapshot, |isolated| isolated.basis)
    }

    pub fn set_basis(&mut self, basis: Basis) {
        let isolated = self.isolated.iter_mut().filter(|isolated| isolated.is_read_committed);
        isolated.for_each(|isolated| isolated.basis = basis);
    }

    pub fn is_read_committed(&self) -> bool {
        self.isolated.as_ref().is_some_and(|isolated| isolated.is_read_committed)
    }

    pub fn is_eager(&self) -> bool {
        self.isolated.as_ref().is_some_and(|isolated| isolated.is_eager)
    }

    /// The snapshot of the running statement, at READ COMMITTED.
    pub fn statement_time(&self) -> Option<Timestamp> {
        let isolated = self.isolated.as_ref().filter(|isolated| isolated.is_read_committed)?;
        Some(isolated.snapshot.as_ref()?.timestamp())
    }
}

impl Isolated {
    /// A key that is written again is verified again.
    pub fn forget_keys(&mut self) {
        self.verified.clear();
        self.unverified.clear();
    }

    /// Forgets what the attempt has learned under its locks on these keys, or on any (G48).
    pub fn forget_locks(&mut self, keys: Option<&[Key]>) {
        match keys {
            Some(keys) => keys.iter().for_each(|key| _ = self.verified.remove(key)),
            None => self.verified.clear(),
        }
        self.changed.clear();
    }

    /// At the PostgreSQL port, a write must also keep `FOR SHARE` out of its columns at once (G25).
    pub fn note_write(&mut self, key: &Key, write: &Buffered) {
        let is_enough =
            |held: &Claim| !self.is_eager || held.writes().contains(claim_of(write).writes());
        if !self.verified.get(key).is_some_and(is_enough) {
            self.unverified.insert(key.clone());
        }
    }
}

/// The lock that a write needs.
fn claim_of(write: &Buffered) -> Claim {
    write.changed.map_or(Claim::EXCLUSIVE, |(path, columns)| Claim::writer(path, columns))
}

/// How a read relates to the snapshot of its transaction.
pub enum View {
    /// It locks the newest rows.
    Newest,
    /// It reads the snapshot.
    Snapshot(Snapshot),
    /// It also locks the rows, which must not have changed since.
    Unchanged(Snapshot),
}

impl ReadWrite {
    /// Gives this attempt snapshot isolation. Call it before the first read or write.
    pub fn isolate(&self) {
        self.shared.state.lock().isolated.get_or_insert_default();
    }

    /// Gives this attempt the level READ COMMITTED. Call it before the first read or write.
    pub fn isolate_statements(&self) {
        self.isolate_eagerly();
        self.shared.state.lock().isolated.get_or_insert_default().is_read_committed = true;
    }

    /// Like [`isolate`](Self::isolate), for a patient attempt whose statements lock their writes.
    pub fn isolate_eagerly(&self) {
        self.be_patient();
        self.shared.state.lock().isolated.get_or_insert_default().is_eager = true;
    }

    /// Whether one of these two functions has isolated the attempt.
    pub fn is_eager(&self) -> bool {
        self.shared.state.lock().is_eager()
    }

    /// Forgets a snapshot that no statement has read.
    pub fn forget_snapshot(&self) {
        self.shared.state.lock().isolated.iter_mut().for_each(|isolated| isolated.snapshot = None);
    }

    /// At REPEATABLE READ, takes the snapshot for a first statement that reads nothing.
    ///
    /// # Errors
    /// `ClockUnavailable`.
    pub fn take_snapshot(&self) -> Result<(), Error> {
        if self.is_eager() && !self.is_read_committed() {
            self.clone().viewing().view(LockMode::Shared)?;
        }
        Ok(())
    }

    /// The snapshot, at REPEATABLE READ.
    pub(super) fn transaction_snapshot(&self) -> Option<Snapshot> {
        let state = self.shared.state.lock();
        state.isolated.as_ref().filter(|isolated| !isolated.is_read_committed)?.snapshot.clone()
    }

    /// Whether the attempt has that level.
    pub fn is_read_committed(&self) -> bool {
        self.shared.state.lock().is_read_committed()
    }

    /// Takes the snapshot of the next run of a statement at READ COMMITTED, and returns its timestamp.
    ///
    /// # Errors
    /// `ClockUnavailable`.
    pub async fn begin_statement(&self, is_repeated: bool) -> Result<Timestamp, Error> {
        // G44: an earlier holder of a lock may have committed above this clock.
        self.shared.inner.reached(self.newest_seen()).await?;
        let (snapshot, mut state) = (self.strong_snapshot()?, self.open_state()?);
        state.patience.conflict = None;
        let isolated = state.isolated.get_or_insert_default();
        if !is_repeated {
            isolated.changed.clear();
        }
        Ok(isolated.snapshot.insert(snapshot).timestamp())
    }

    /// At READ COMMITTED, lets the next writes rely on the newest rows instead of a snapshot.
    ///
    /// # Errors
    /// `Aborted` after a lost lock, and `ClockUnavailable`.
    pub async fn end_statement(&self) -> Result<(), Error> {
        let Some(snapshot) = self.statement_snapshot() else { return Ok(()) };
        self.open_state()?.isolated.get_or_insert_default().snapshot = None;
        self.leave_snapshot(snapshot.timestamp()).await
    }

    /// Whether the reads of queries see a snapshot, and so take only the locks that they ask for.
    pub fn has_snapshots(&self) -> bool {
        let state = self.shared.state.lock();
        state.isolated.is_some() || state.optimistic.is_some()
    }

    /// At READ COMMITTED, the snapshot that this handle shows, unless the attempt has writes to add.
    pub fn unwritten_snapshot(&self) -> Option<Snapshot> {
        let is_plain =
            self.is_read_committed() && self.visible_writes() == 0 && self.private().is_none();
        self.statement.clone().filter(|_| is_plain && self.shared.state.lock().portions.is_empty())
    }

    pub(super) fn statement_snapshot(&self) -> Option<Snapshot> {
        self.shared
            .state
            .lock()
            .isolated
            .as_ref()
            .filter(|isolated| isolated.is_read_committed)?
            .snapshot
            .clone()
    }

    /// The timestamp of the snapshot, once an attempt that reads one has taken it.
    pub fn snapshot_timestamp(&self) -> Option<Timestamp> {
        let state = self.shared.state.lock();
        let isolated = state.isolated.as_ref().map(|isolated| &isolated.snapshot);
        let snapshot = isolated.or_else(|| Some(&state.optimistic.as_ref()?.snapshot))?;
        Some(snapshot.as_ref()?.timestamp())
    }

    /// Decides how a read in `mode` through this handle is served.
    ///
    /// # Errors
    /// The attempt has ended, or `ClockUnavailable`.
    pub fn view(&self, mode: LockMode) -> Result<View, Error> {
        let mut state = self.open_state()?;
        if self.is_deriving {
            return Ok(View::Newest);
        }
        if let Some(optimistic) = &mut state.optimistic {
            return self.optimistic_view(optimistic);
        }
        let Some(Isolated { snapshot, basis, .. }) = &mut state.isolated else {
            return Ok(View::Newest);
        };
        if self.is_viewing && snapshot.is_none() && self.statement.is_none() {
            *snapshot = Some(self.strong_snapshot()?);
        }
        let need = self.need(mode);
        Ok(match self.statement.clone().or_else(|| snapshot.clone()) {
            Some(snapshot) if self.is_viewing && !need.is_asked_for() => View::Snapshot(snapshot),
            Some(_) if *basis == Basis::Newest || self.aim.0 == Aim::Present => View::Newest,
            Some(snapshot) if self.is_viewing || need.is_change => View::Unchanged(snapshot),
            _ => View::Newest,
        })
    }

    pub(super) fn strong_snapshot(&self) -> Result<Snapshot, Error> {
        let super::read_write::Shared { inner, options, trips, .. } = &*self.shared;
        let snapshot = Snapshot::choose(inner.clone(), TimestampBound::Strong, options)?;
        trips.get().map(|trips| snapshot.count_trips(trips.clone()));
        Ok(snapshot)
    }

    /// Reads stored rows without locks, as a hint for what to lock.
    ///
    /// # Errors
    /// As for a read of a snapshot.
    pub async fn peek(&self, keys: &[Key]) -> Result<Vec<Option<proto::Value>>, Error> {
        let snapshot = self.statement_snapshot().map_or_else(|| self.strong_snapshot(), Ok)?;
        Box::pin(snapshot.get_many(keys)).await
    }

    /// The rows that a read would find, if an earlier run of the statement has locked them all.
    pub(super) fn changed_rows(&self, keys: &[Key], mode: LockMode, view: &View) -> Option<Values> {
        let (View::Snapshot(snapshot) | View::Unchanged(snapshot)) = view else { return None };
        let (state, wanted) = (self.shared.state.lock(), self.need(mode).claim);
        let changed = &state.isolated.as_ref()?.changed;
        let row = |key| {
            let (held, row) = changed.get(key)?;
            let is_locked = matches!(view, View::Snapshot(_)) || held.covers(&wanted);
            (is_locked && row.0 <= snapshot.timestamp()).then(|| Some(row.clone()))
        };
        keys.iter().map(row).collect()
    }

    fn keep_changed_rows(&self, keys: Vec<Key>, claim: Claim, newest: &[Option<Versioned>]) {
        let mut state = self.shared.state.lock();
        let Some(isolated) = state.isolated.as_mut().filter(|isolated| isolated.is_read_committed)
        else {
            return;
        };
        if claim.mode() == LockMode::Exclusive
            && isolated.changed.len() + keys.len() <= CHANGED_ROWS_MAX
        {
            let rows = keys.into_iter().zip(newest);
            isolated
                .changed
                .extend(rows.filter_map(|(key, row)| Some((key, (claim, row.clone()?)))));
        }
    }

    /// Aborts unless the newest versions of these locked keys are those of the snapshot.
    pub(super) async fn verify_keys(
        &self,
        snapshot: &Snapshot,
        keys: Vec<Key>,
        mode: LockMode,
        newest: &[Option<Versioned>],
    ) -> Result<(), Error> {
        if self.aim.0 == Aim::Insert && newest.iter().any(Option::is_some) {
            return Box::pin(self.verify_inserted(snapshot, keys, mode, newest)).await;
        }
        // A read does not tell when a row was deleted.
        let absent = keys.iter().zip(newest).filter(|(_, found)| found.is_none());
        let absent: Vec<Key> = absent.map(|(key, _)| key.clone()).collect();
        let is_newer = newest.iter().flatten().any(|(at, _)| *at > snapshot.timestamp());
        if is_newer
            && !has_fault(plants::NEWER_ROW_ACCEPTED)
            && !(has_fault(plants::STATEMENT_NOT_REPEATED) && self.is_read_committed())
            || snapshot.get_many(&absent).await?.iter().any(Option::is_some)
        {
            self.keep_changed_rows(keys, self.need(mode).claim, newest);
            return Err(self.outdated());
        }
        // A write of a key with a reader's lock must still take its own.
        let claim = self.need(mode).claim;
        if claim.mode() == LockMode::Exclusive
            && let Some(isolated) = &mut self.shared.state.lock().isolated
        {
            for key in keys {
                isolated.unverified.remove(&key);
                let held = isolated.verified.entry(key).or_insert(claim);
                if !held.covers(&claim) {
                    *held = held.union(&claim).unwrap_or(claim);
                }
            }
        }
        Ok(())
    }

    /// The keys with rows are not locked. At REPEATABLE READ, an insert must not skip a row that its
    /// snapshot lacks.
    async fn verify_inserted(
        &self,
        snapshot: &Snapshot,
        keys: Vec<Key>,
        mode: LockMode,
        newest: &[Option<Versioned>],
    ) -> Result<(), Error> {
        let skips = self.need(mode).claim.path().is_none() && !self.is_read_committed();
        if skips && newest.iter().flatten().any(|(at, _)| *at > snapshot.timestamp()) {
            return Err(self.outdated());
        }
        let absent = keys.into_iter().zip(newest).filter(|(_, found)| found.is_none());
        let (keys, newest): (Vec<_>, Vec<_>) = absent.map(|(key, _)| (key, None)).unzip();
        self.verify_keys(snapshot, keys, mode, &newest).await
    }

    /// Locks ranges, and aborts if any of their keys has changed since the snapshot.
    pub(super) async fn verify_ranges(
        &self,
        snapshot: &Snapshot,
        all: &[KeyRange],
        mode: LockMode,
    ) -> Result<(), Error> {
        let ranges = all.iter().filter(|range| !range.is_empty());
        try_join_all(ranges.map(|range| self.lock(range, mode))).await?;
        self.shared.inner.passed(self.newest_seen()).await?;
        self.verify_locked(snapshot, all).await
    }

    /// Aborts if a key has changed since the snapshot. All earlier commits of them must have passed.
    pub(super) async fn verify_locked(
        &self,
        snapshot: &Snapshot,
        ranges: &[KeyRange],
    ) -> Result<(), Error> {
        let now = &self.strong_snapshot()?;
        let verify = |range| async move {
            let mut resume = None;
            loop {
                let page = now.changes_page(range, snapshot.timestamp(), resume.as_ref()).await?;
                if !page.versions.is_empty() || page.horizon > snapshot.timestamp() {
                    return Err(self.outdated());
                }
                resume = page.resume;
                if resume.is_none() {
                    return Ok(());
                }
            }
        };
        try_join_all(ranges.iter().filter(|range| !range.is_empty()).map(verify)).await.map(drop)
    }

    /// Locks the keys that an attempt with snapshot isolation has written. The commit does so too.
    ///
    /// # Errors
    /// `Aborted` if one of them has changed since the snapshot.
    pub async fn verify_writes(&self) -> Result<(), Error> {
        if self.snapshot_timestamp().is_none() && !self.is_eager() {
            return Ok(());
        }
        self.lock_unverified().await
    }

    /// Without a snapshot, this only locks. The keys then cannot change after a later snapshot.
    pub(super) fn lock_unverified(&self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let verify = |((claim, is_deriving), keys): ((Claim, bool), Vec<Key>)| async move {
                let stored = ReadWrite { is_deriving, ..self.locking() };
                let stored = stored.as_of(0).claiming(Need { claim, is_change: true });
                stored.get_many(&keys, LockMode::Exclusive).await
            };
            try_join_all(self.unverified().into_iter().map(verify)).await?;
            if let Some(isolated) = &mut self.shared.state.lock().isolated
                && isolated.is_eager
            {
                isolated.unverified.clear();
            }
            Ok(())
        })
    }

    /// The written keys that may have changed since the snapshot, by the claim that they need, and
    /// by whether they are derived.
    fn unverified(&self) -> BTreeMap<(Claim, bool), Vec<Key>> {
        let state = self.shared.state.lock();
        let isolated = state.isolated.iter();
        let mut by_claim: BTreeMap<(Claim, bool), Vec<Key>> = BTreeMap::new();
        for key in isolated.flat_map(|isolated| &isolated.unverified) {
            // A key that gets the commit timestamp is new.
            if let Some(write) =
                state.writes.get(key).filter(|write| !stamp::is_in_key(&write.places))
            {
                by_claim.entry((claim_of(write), write.is_derived)).or_default().push(key.clone());
            }
        }
        by_claim
    }

    /// Verifies the writes, and waits until every commit timestamp is above the snapshot.
    pub(super) async fn leave_snapshot(&self, at: Timestamp) -> Result<(), Error> {
        if self.is_aborted() {
            return Err(Error::aborted("an earlier read of the transaction was aborted"));
        }
        self.verify_writes().await?;
        self.shared.inner.passed(at).await
    }

    /// Ends the attempt's chance to commit, even if the caller ignores the error. At READ COMMITTED,
    /// it ends only the statement.
    pub(super) fn outdated(&self) -> Error {
        let error = Error::aborted("another transaction has changed a row since the snapshot");
        let mut state = self.shared.state.lock();
        if !state.is_read_committed() {
            return state.note_abort(error);
        }
        state.patience.conflict = Some(Conflict::Outdated);
        error
    }
}

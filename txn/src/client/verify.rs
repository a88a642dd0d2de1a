//! Locks keys and ranges, and checks that they have not changed since a snapshot (X29).
//!
//! A change aborts the transaction. At READ COMMITTED, it fails only the statement, which then runs
//! again with a new snapshot (G22).

use super::views::Reads;
use super::{ReadWrite, Snapshot};
use crate::plants;
use futures::future::{BoxFuture, try_join_all};
use proto::claim::{Claim, Need};
use proto::locking::Aim;
use proto::plant::has_fault;
use proto::request::{LockMode, Versioned};
use proto::{Conflict, Error, Key, KeyRange, stamp};
use std::collections::BTreeMap;
use truetime::Timestamp;

impl ReadWrite {
    /// Fails unless the newest versions of these locked keys are those of the snapshot.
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
        // A read does not tell when a row was deleted, so the snapshot must lack the absent keys too.
        let absent = keys.iter().zip(newest).filter(|(_, found)| found.is_none());
        let absent: Vec<Key> = absent.map(|(key, _)| key.clone()).collect();
        let has_changed = self.has_newer_row(snapshot, newest)
            || snapshot.get_many(&absent).await?.iter().any(Option::is_some);
        let claim = self.need(mode).claim;
        if let Reads::Snapshot(reads) = &mut self.shared.state.lock().reads {
            if has_changed {
                reads.keep_changed_rows(keys, claim, newest);
            } else {
                reads.note_verified(keys, claim);
            }
        }
        if has_changed { Err(self.outdated()) } else { Ok(()) }
    }

    fn has_newer_row(&self, snapshot: &Snapshot, newest: &[Option<Versioned>]) -> bool {
        if has_fault(plants::NEWER_ROW_ACCEPTED)
            || has_fault(plants::STATEMENT_NOT_REPEATED) && self.isolation().is_read_committed()
        {
            return false;
        }
        newest.iter().flatten().any(|(at, _)| *at > snapshot.timestamp())
    }

    /// Verifies the keys of an insert, of which those with rows are not locked. At REPEATABLE READ,
    /// an insert must not skip a row that its snapshot lacks.
    async fn verify_inserted(
        &self,
        snapshot: &Snapshot,
        keys: Vec<Key>,
        mode: LockMode,
        newest: &[Option<Versioned>],
    ) -> Result<(), Error> {
        let skips = self.need(mode).claim.path().is_none() && !self.isolation().is_read_committed();
        if skips && newest.iter().flatten().any(|(at, _)| *at > snapshot.timestamp()) {
            return Err(self.outdated());
        }
        let absent = keys.into_iter().zip(newest).filter(|(_, found)| found.is_none());
        let (keys, newest): (Vec<_>, Vec<_>) = absent.map(|(key, _)| (key, None)).unzip();
        self.verify_keys(snapshot, keys, mode, &newest).await
    }

    /// Locks ranges, and fails if any of their keys has changed since the snapshot.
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

    /// Fails if a key has changed since the snapshot. All earlier commits of them must have passed.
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
        if !self.isolation().locks_writes_at_once() && self.snapshot_timestamp().is_none() {
            return Ok(());
        }
        self.lock_unverified().await
    }

    /// Locks the written keys, and verifies them if the attempt has a snapshot.
    pub(super) fn lock_unverified(&self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let verify = |((claim, is_deriving), keys): ((Claim, bool), Vec<Key>)| async move {
                let stored = ReadWrite { is_deriving, ..self.locking() };
                let stored = stored.as_of(0).claiming(Need { claim, is_change: true });
                stored.get_many(&keys, LockMode::Exclusive).await
            };
            try_join_all(self.unverified().into_iter().map(verify)).await?;
            if let Reads::Snapshot(reads) = &mut self.shared.state.lock().reads {
                reads.note_writes_locked();
            }
            Ok(())
        })
    }

    /// The written keys that may have changed since the snapshot, by the claim that they need, and
    /// by whether they are derived.
    fn unverified(&self) -> BTreeMap<(Claim, bool), Vec<Key>> {
        let state = self.shared.state.lock();
        let mut by_claim: BTreeMap<(Claim, bool), Vec<Key>> = BTreeMap::new();
        let Reads::Snapshot(reads) = &state.reads else { return by_claim };
        for key in reads.unverified() {
            // A key that gets the commit timestamp is new.
            if let Some(write) = state.buffer.in_memory().get(key)
                && !stamp::is_in_key(&write.places)
            {
                by_claim.entry((write.claim(), write.is_derived)).or_default().push(key.clone());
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

    /// The error for a changed key. Except at READ COMMITTED, it ends the attempt's chance to commit,
    /// even if the caller ignores it.
    pub(super) fn outdated(&self) -> Error {
        if self.isolation().is_read_committed() {
            return Conflict::Outdated.into();
        }
        let error = Error::aborted("another transaction has changed a row since the snapshot");
        self.shared.state.lock().note_abort(error)
    }
}

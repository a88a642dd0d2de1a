//! Finds the keys of a range that have changed since a snapshot, and keeps them from changing again.

use super::views::View;
use super::{ReadWrite, Snapshot};
use proto::claim::{Claim, Need};
use proto::request::LockMode;
use proto::{Error, Key, KeyRange};
use std::collections::BTreeSet;
use truetime::Timestamp;

impl ReadWrite {
    /// Locks a range exclusively, and waits until the timestamps of all earlier commits in it have
    /// passed (X8). A strong snapshot then shows the range as it stays until the transaction ends.
    ///
    /// # Errors
    /// Returns `Aborted` if the whole transaction must be retried.
    pub async fn freeze(&self, range: &KeyRange) -> Result<(), Error> {
        Box::pin(self.validate()).await?;
        self.lock(range, LockMode::Exclusive).await?;
        self.shared.inner.passed(self.newest_seen()).await
    }

    /// Like [`freeze`](Self::freeze). Under snapshot isolation, the range must be as in the snapshot.
    ///
    /// # Errors
    /// `Aborted` if it has changed, and as for a read.
    pub async fn freeze_unchanged(&self, range: &KeyRange) -> Result<(), Error> {
        let writer = self.claiming(Need { claim: Claim::EXCLUSIVE, is_change: true });
        match writer.view(LockMode::Exclusive)? {
            View::Unchanged(snapshot) => {
                writer
                    .verify_ranges(&snapshot, std::slice::from_ref(range), LockMode::Exclusive)
                    .await
            }
            _ => self.freeze(range).await,
        }
    }
}

impl Snapshot {
    /// The keys of a range that were written or deleted after a timestamp. Returns `None` if the
    /// versions since then are not kept.
    ///
    /// # Errors
    /// The same as for [`get`](Self::get).
    pub async fn changed_keys(
        &self,
        range: &KeyRange,
        after: Timestamp,
    ) -> Result<Option<BTreeSet<Key>>, Error> {
        let mut keys = BTreeSet::new();
        let mut resume = None;
        loop {
            let page = match self.changes_page(range, after, resume.as_ref()).await {
                Err(Error::SnapshotTooOld { .. }) => return Ok(None),
                page => page?,
            };
            keys.extend(page.versions.into_iter().map(|version| version.key));
            resume = page.resume;
            if resume.is_none() {
                return Ok(Some(keys));
            }
        }
    }
}

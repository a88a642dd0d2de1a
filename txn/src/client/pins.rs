//! The retention period for old versions, and pinned snapshots, which stay readable beyond that
//! period (R5).
//!
//! The [`Retention`] is stored in a row in the root group. A client that changes it notifies every
//! group. A snapshot is pinned once all groups have logged the change.

use super::{Client, ReadWrite};
use futures::future::{self, BoxFuture, Either, try_join_all};
use proto::command::{Pin, Retention};
use proto::operation::Operation;
use proto::{Error, GroupId, Key, KeyRange, codec, root_rows};
use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;
use truetime::{Interval, Timestamp};

/// How long a snapshot is pinned each time that [`Client::pinned_while`] renews the pin.
const PINNED_FOR: Duration = Duration::from_secs(600);

/// The key of the row that stores the retention.
fn row() -> Key {
    root_rows::key(root_rows::RETENTION, b"")
}

/// A snapshot that stays readable. Release it with [`Client::unpin`], or let it expire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pinned {
    /// The pin's id.
    pub id: u64,
    /// The snapshot timestamp.
    pub at: Timestamp,
    /// The time at which the pin expires.
    pub until: Timestamp,
}

/// A function that modifies the retention.
type Change<'c> = &'c (dyn Fn(&mut Retention, Interval) -> Result<(), Error> + Send + Sync);
/// A callback that gets the current retention period and returns the new one. It can read and write
/// other rows in the same transaction.
pub type ChoosePeriod<'c> =
    &'c (dyn Fn(ReadWrite, Duration) -> BoxFuture<'static, Result<Duration, Error>> + Send + Sync);

fn millis(period: Duration) -> u64 {
    u64::try_from(period.as_millis()).unwrap_or(u64::MAX)
}

impl Client {
    /// The current retention, as stored in the root group.
    ///
    /// # Errors
    /// Returns transient errors once retries are exhausted.
    pub async fn retention(&self) -> Result<Retention, Error> {
        let stored = self.snapshot(super::TimestampBound::Strong)?.get(&row()).await?;
        stored.map_or_else(|| Ok(self.first_retention()), |bytes| decode(&bytes))
    }

    /// The retention with which the universe was created.
    pub fn founding_retention(&self) -> Duration {
        self.inner.config.retention
    }

    fn first_retention(&self) -> Retention {
        Retention { period_ms: millis(self.founding_retention()), ..Retention::default() }
    }

    /// Sets how long old versions are kept. A longer period does not bring back versions that are
    /// already collected.
    ///
    /// # Errors
    /// Returns transient errors once retries are exhausted. Some groups may then not know the new
    /// period, so call this again.
    pub async fn set_retention(&self, period: Duration) -> Result<(), Error> {
        let change = |retention: &mut Retention, _| {
            retention.period_ms = millis(period);
            Ok(())
        };
        self.change_retention(&change).await
    }

    /// Like [`set_retention`](Self::set_retention), but the period can depend on other rows.
    ///
    /// # Errors
    /// Returns any error from `choose`, or the same errors as
    /// [`set_retention`](Self::set_retention).
    pub async fn choose_retention(&self, choose: ChoosePeriod<'_>) -> Result<(), Error> {
        self.write_retention(Some(choose), &|_, _| Ok(())).await
    }

    /// Keeps a snapshot readable for `period`, or until it is [released](Self::unpin).
    ///
    /// # Errors
    /// `SnapshotTooOld` if some versions of the snapshot may already be collected.
    pub async fn pin(&self, at: Timestamp, period: Duration) -> Result<Pinned, Error> {
        let id = self.unique();
        let pinned = self.pin_as(id, at, period).await;
        if pinned.is_err() {
            // The failed call may have stored the pin, so remove it. If the removal fails too, the
            // pin expires by itself.
            let _ = self.unpin(Pinned { id, at, until: at }).await;
        }
        pinned
    }

    /// Returns a new id. Client ids are random, so ids from different clients almost never collide.
    pub fn unique(&self) -> u64 {
        let txn = self.inner.next_txn();
        txn.client ^ txn.seq.rotate_left(32)
    }

    /// Pins a snapshot under a caller-supplied [id](Self::unique), replacing any earlier pin with
    /// that id. Repeating the call after a crash therefore does not leave a second pin behind.
    ///
    /// # Errors
    /// `SnapshotTooOld`, as for [`pin`](Self::pin). After other errors the snapshot may be pinned.
    pub async fn pin_as(&self, id: u64, at: Timestamp, period: Duration) -> Result<Pinned, Error> {
        let micros = u64::try_from(period.as_micros()).unwrap_or(u64::MAX);
        let until = self.now()?.latest().plus_micros(micros);
        let pin = Pin { at, until };
        let keep = |retention: &mut Retention, now: Interval| {
            let horizon = now.latest().minus_micros(retention.period_ms.saturating_mul(1_000));
            // Refuse a timestamp before the horizon, unless an older pin protects its versions. The
            // later check by `is_readable` is not enough: it asks only the groups that hold keys
            // now, not groups that receive keys later.
            if at < horizon && !retention.pins.values().any(|other| other.at <= at) {
                return Err(Error::SnapshotTooOld { at, horizon });
            }
            retention.pins.insert(id, pin);
            Ok(())
        };
        self.change_retention(&keep).await?;
        // The pin now protects the snapshot's versions. Check that they were not collected before
        // the pin took effect.
        let pinned = Pinned { id, at, until };
        if let Err(error) = self.is_readable(at).await {
            if let Error::SnapshotTooOld { .. } = error {
                self.unpin(pinned).await?;
            }
            return Err(error);
        }
        Ok(pinned)
    }

    /// Keeps a snapshot readable while `work` runs, however long that takes. Only administrators
    /// may pin (U11). For other users, reads fail with `SnapshotTooOld` after the retention period.
    ///
    /// # Errors
    /// The same as for [`pin`](Self::pin).
    pub async fn pinned_while<T>(
        &self,
        at: Timestamp,
        work: impl Future<Output = T>,
    ) -> Result<T, Error> {
        let pinned = match self.pin(at, PINNED_FOR).await {
            Err(Error::FailedPrecondition(_)) => return Ok(work.await),
            pinned => pinned?,
        };
        let renew = async {
            loop {
                self.pause(PINNED_FOR / 4).await;
                // An error can be ignored, because two more renewals follow before the pin expires.
                let _ = self.pin_as(pinned.id, at, PINNED_FOR).await;
            }
        };
        let done = match future::select(pin!(work), pin!(renew)).await {
            Either::Left((done, _)) => done,
            Either::Right((never, _)) => never,
        };
        let _ = self.unpin(pinned).await; // if this fails, the pin expires
        Ok(done)
    }

    /// Releases a pinned snapshot.
    ///
    /// # Errors
    /// Returns transient errors once retries are exhausted. The pin then expires on its own.
    pub async fn unpin(&self, pinned: Pinned) -> Result<(), Error> {
        let let_go = |retention: &mut Retention, _| {
            retention.pins.remove(&pinned.id);
            Ok(())
        };
        self.change_retention(&let_go).await
    }

    /// Checks that every group can still serve reads at `at`, by sending each leader an empty read
    /// at that timestamp.
    async fn is_readable(&self, at: Timestamp) -> Result<(), Error> {
        let asks = self.groups().into_iter().map(|group| async move {
            let at = proto::request::ReadAt::Exactly(at);
            let what = proto::request::ReadSet::Keys(Vec::new());
            self.router().call(group, Operation::Snapshot { at, what: what.into() }).await
        });
        try_join_all(asks).await.map(|_| ())
    }

    /// The groups that hold keys.
    fn groups(&self) -> BTreeSet<GroupId> {
        let all = self.placement().pieces_of(&KeyRange::all());
        all.into_iter().map(|(group, _)| group).collect()
    }

    async fn change_retention(&self, change: Change<'_>) -> Result<(), Error> {
        self.write_retention(None, change).await
    }

    async fn write_retention(
        &self,
        choose: Option<ChoosePeriod<'_>>,
        change: Change<'_>,
    ) -> Result<(), Error> {
        let write = |txn: ReadWrite| async move {
            let mut retention = self.retention_in(&txn).await?;
            let now = self.now()?;
            retention.pins.retain(|_, pin| !now.after(pin.until));
            if let Some(choose) = choose {
                let current = Duration::from_millis(retention.period_ms);
                retention.period_ms = millis(choose(txn.clone(), current).await?);
            }
            change(&mut retention, now)?;
            retention.version += 1;
            txn.put(row(), codec::encode(&retention).into());
            Ok::<Retention, Error>(retention)
        };
        let (retention, _) = self.run(write).await?;
        // Tell all groups that hold keys now. A group that receives keys later gets the retention
        // from the client that moves the keys.
        self.look_up_layout().await?;
        let told = self.groups().into_iter().map(|group| self.tell_retention(group, &retention));
        try_join_all(told).await.map(|_| ())
    }

    /// Reads the retention within `txn`.
    pub(super) async fn retention_in(&self, txn: &ReadWrite) -> Result<Retention, Error> {
        let stored = txn.get(&row()).await?;
        stored.map_or_else(|| Ok(self.first_retention()), |bytes| decode(&bytes))
    }

    /// Sends the retention to a group, and waits until the group has logged it.
    pub(super) async fn tell_retention(
        &self,
        group: GroupId,
        retention: &Retention,
    ) -> Result<(), Error> {
        self.router().call(group, Operation::Retain(retention.clone())).await.map(|_| ())
    }
}

fn decode(bytes: &[u8]) -> Result<Retention, Error> {
    let unreadable = |e| Error::FailedPrecondition(format!("the row of the retention was {e}"));
    codec::decode(bytes).map_err(unreadable)
}

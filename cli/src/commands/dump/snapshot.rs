//! The snapshot that a dump reads. It is pinned, so it stays readable while the dump runs, even
//! beyond the retention period.

use client::TimestampBound;
use command::exit::Exit;
use sql::{Database, ReadOnlyTransaction};
use std::sync::Arc;
use std::time::Duration;
use txn::client::{Client, Pinned};

/// How long the snapshot is pinned for. The pin is renewed while the dump runs. If a dump is
/// killed, the universe keeps the old versions until the pin expires.
const KEPT_FOR: Duration = Duration::from_secs(1_800);

/// A pinned snapshot of a database.
pub struct KeptSnapshot {
    /// The read-only transaction at the snapshot's timestamp.
    pub reads: ReadOnlyTransaction,
    client: Client,
    /// `None` for a user who may not pin (U11). The snapshot then lasts for the retention period.
    pinned: Option<Pinned>,
}

impl KeptSnapshot {
    /// Pins a snapshot of a database's current state.
    ///
    /// # Errors
    /// The servers do not answer.
    pub async fn begin(
        database: &Arc<Database>,
        at: Option<truetime::Timestamp>,
    ) -> Result<KeptSnapshot, Exit> {
        let bound = at.map_or(TimestampBound::Strong, TimestampBound::ReadTimestamp);
        let reads = database.read_only(bound).await.map_err(Exit::failed)?;
        let client = database.client().clone();
        let pinned = match client.pin(reads.timestamp(), KEPT_FOR).await {
            Err(proto::Error::FailedPrecondition(_)) => None,
            pinned => Some(pinned.map_err(Exit::failed)?),
        };
        Ok(KeptSnapshot { reads, client, pinned })
    }

    /// Renews the pin when less than half of its lifetime is left.
    ///
    /// # Errors
    /// The servers do not answer.
    pub async fn renew(&mut self) -> Result<(), Exit> {
        let now = self.client.now().map_err(Exit::failed)?.latest();
        if let Some(pinned) = self.pinned.as_mut().filter(|pin| pin.until.since(now) < KEPT_FOR / 2)
        {
            let Pinned { id, at, .. } = *pinned;
            *pinned = self.client.pin_as(id, at, KEPT_FOR).await.map_err(Exit::failed)?;
        }
        Ok(())
    }

    /// Releases the pin, so that the universe can remove the old versions.
    pub async fn release(self) {
        if let Some(pinned) = self.pinned {
            let _ = self.client.unpin(pinned).await; // if this fails, the pin expires by itself
        }
    }
}

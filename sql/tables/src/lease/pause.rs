//! Commits a change of the catalog together with rows. Both count from that timestamp (G28).
//!
//! ```text
//!   lock or stage the rows ─ write a pause ─ lock the head ─┤ f   commit, remove the pause   g
//!   other clients           their leases end at f           │     they wait, then read again │
//! ```
//!
//! A process that has the universe to itself closes its [gate](super::gate) instead.

use super::gate::Closed;
use super::pin::of_kernel;
use super::{Schema, changed, plus};
use crate::catalog::changes::Changes;
use crate::catalog::counter::counter_key;
use crate::catalog::store::{self, Locked};
use crate::error::{Error, Result};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::request::{LockMode, Receipt};
use proto::root_rows;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use truetime::Timestamp;
use txn::client::{ReadWrite, SchemaHook, TimestampBound};

/// How long the commit has, besides some round trips. A dead server stops the database this long.
const PAUSE: Duration = Duration::from_secs(2);
const ROUND_TRIPS: u32 = 5;
/// How often a waiting client looks for the end of a pause.
const LOOK_EVERY: Duration = Duration::from_millis(10);

impl Schema {
    /// Locks the key that lets the changes of the catalog run one after the other (G29).
    ///
    /// # Errors
    /// The wait has ended without the lock.
    pub async fn take_schema_lock(&self, txn: &ReadWrite) -> Result<()> {
        txn.stop_preempting();
        let key = self.prefix.key(&root_rows::key(root_rows::SCHEMA_LOCK, b""));
        Ok(txn.get_many(&[key], LockMode::Exclusive).await.map(drop)?)
    }

    /// Takes the schema lock, and returns the catalog once all earlier changes are in effect.
    pub(crate) async fn lock_for_draft(&self, txn: &ReadWrite) -> Result<Locked> {
        self.take_schema_lock(txn).await?;
        txn.freeze(&proto::KeyRange::prefix(
            &self.prefix.key(&root_rows::key(root_rows::SCHEMA_LOCK, b"")),
        ))
        .await?;
        self.settled().await?;
        self.learn(&self.client.snapshot(TimestampBound::Strong)?).await?;
        let since = self.last().since;
        self.client.passed(since).await?;
        self.complete_change(since).await?;
        if let Some(locked) = self.known_rows() {
            return Ok(locked);
        }
        let timeline =
            store::load(&self.client.snapshot(TimestampBound::Strong)?, self.prefix).await?;
        Locked::of(&timeline, timeline.since()).ok_or_else(changed)
    }

    /// The rows of the newest catalog that this process knows, if it has kept them.
    pub(crate) fn known_rows(&self) -> Option<Locked> {
        let known = self.known.load();
        Locked::of(&known.timeline, known.timeline.since())
    }

    /// Reads the catalog. If a pause begins within `margin`, reads it until that is over.
    pub(super) async fn renew_after_pause(&self, margin: Duration) -> Result<()> {
        loop {
            self.renew().await?;
            let known = self.known.load_full();
            if plus(self.client.now()?.latest(), margin) < known.lease.paused_from() {
                return Ok(());
            }
            self.client.pause(LOOK_EVERY).await;
        }
    }

    /// Commits a transaction that has the schema lock, with its changes of the catalog `base`.
    pub(crate) async fn commit_with(
        self: &Arc<Self>,
        txn: &ReadWrite,
        base: Arc<Locked>,
        changes: Changes,
        counts_at_once: bool,
    ) -> Result<Receipt> {
        let lease = self.settings.lease.filter(|_| !counts_at_once);
        base.check(&changes)?;
        self.raise(changes.level()).await?;
        let commit = Arc::new(Commit {
            schema: self.clone(),
            base,
            changes,
            lease,
            closed: Mutex::default(),
        });
        txn.bind_late(commit.clone());
        let _guard = GateGuard(commit.clone());
        let receipt = txn.commit().await?;
        commit.publish().await;
        Ok(receipt)
    }
}

struct Commit {
    schema: Arc<Schema>,
    base: Arc<Locked>,
    changes: Changes,
    /// The length of the leases that must end first.
    lease: Option<Duration>,
    closed: Mutex<Option<Closed>>,
}

impl Commit {
    /// Runs when all other writes have their locks.
    async fn write(&self, txn: &ReadWrite) -> Result<()> {
        let Commit { schema, base, changes, .. } = self;
        let counters = changes
            .objects
            .keys()
            .filter(|id| **id < base.stored.head.next_id && changes.resets_counter(**id));
        txn.get_many(
            &Vec::from_iter(counters.map(|id| counter_key(schema.prefix, *id))),
            LockMode::Exclusive,
        )
        .await?;
        let gate = schema.close_gate().await?;
        *self.closed.lock() = gate;
        let (written, [from, until]) = match self.lease {
            Some(lease) => {
                txn.confirm_reads().await?;
                self.pause(lease).await?
            }
            None => (base.timeline.since(), [Timestamp::MIN, Timestamp::MAX]),
        };
        if store::lock_head(txn, schema.prefix).await? != written {
            return Err(changed());
        }
        schema.client.passed(from).await?;
        txn.commit_before(until);
        base.write(txn, changes);
        Ok(())
    }

    /// Writes a pause. Returns the head's new version, and the start and the end of the pause.
    async fn pause(&self, lease: Duration) -> Result<(Timestamp, [Timestamp; 2])> {
        let Commit { schema, base, .. } = self;
        let (tries, length) =
            (&AtomicU32::new(0), PAUSE + schema.client.router().longest_round_trip() * ROUND_TRIPS);
        let write = |txn: ReadWrite| async move {
            if store::lock_head(&txn, schema.prefix).await? != base.timeline.since() {
                return Ok(None);
            }
            let from = schema.announce(&txn, schema.client.now()?, lease, tries);
            base.write_pause(&txn, from, plus(from, length));
            Ok::<_, Error>(Some([from, plus(from, length)]))
        };
        // No search for cycles sees this wait, so it must not wait for a transaction that pins the head.
        let (pause, receipt) = schema.client.run_as_oldest(write).await?;
        Ok((receipt.timestamp, pause.ok_or_else(changed)?))
    }

    /// Lets the process use the new catalog.
    async fn publish(&self) {
        let schema = &self.schema;
        self.changes
            .objects
            .keys()
            .filter(|id| self.changes.resets_counter(**id))
            .for_each(|id| schema.blocks.forget(*id));
        schema.is_doubtful.store(true, Ordering::Release);
        // After an error, the next statement reads again.
        let _ = schema.renew().await;
        drop(self.closed.lock().take());
    }
}

impl SchemaHook for Commit {
    fn bind<'a>(&'a self, txn: &'a ReadWrite, _: bool) -> BoxFuture<'a, Result<(), proto::Error>> {
        Box::pin(async move { self.write(txn).await.map_err(of_kernel) })
    }
}

/// Keeps the gate closed while a commit that was given up can still take effect.
struct GateGuard(Arc<Commit>);

impl Drop for GateGuard {
    fn drop(&mut self) {
        let commit = self.0.clone();
        if commit.closed.lock().is_none() {
            return;
        }
        self.0.schema.spawn(Box::pin(async move {
            let Schema { client, prefix, .. } = &*commit.schema;
            // The commit holds the head until it is decided.
            let _ = client.run(|txn| async move { store::pin(&txn, *prefix).await }).await;
            commit.publish().await;
        }));
    }
}

//! Renews the schema lease in the background, so that no statement waits for the catalog.
//!
//! Near the root group, the statement that finds a third of the lease gone starts one read. Far
//! from it, a read uses up most of the lease that it brings. Reads then overlap, and go on for a
//! while after the last statement.

use super::{Known, Schema, plus};
use proto::GroupId;
use proto::round_trip::FAR;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use truetime::Timestamp;

/// The catalog is read again after 1 / `RENEWED_AFTER` of the lease that a read leaves.
const RENEWED_AFTER: u32 = 3;
/// The most reads in flight, and the most that begin within one lease.
const OVERLAP_MAX: u32 = 10;
/// For how many leases a distant process goes on after its last statement: a minute.
const IDLE_LEASES: u32 = 100;

/// A timestamp that never decreases.
#[derive(Debug, Default)]
struct Mark(AtomicU64);

impl Mark {
    fn get(&self) -> Timestamp {
        Timestamp::from_micros(self.0.load(Ordering::Acquire))
    }

    fn raise(&self, to: Timestamp) {
        self.0.fetch_max(to.micros(), Ordering::AcqRel);
    }
}

/// The state of the background reads.
#[derive(Default)]
pub(super) struct Renewal {
    /// Whether a task renews the lease.
    is_running: AtomicBool,
    in_flight: AtomicU32,
    used_at: Mark,
}

impl Schema {
    /// Notes a use of the catalog, and renews the lease if enough of it has passed.
    pub(super) fn renew_soon(self: &Arc<Self>, known: &Known, now: Timestamp) {
        let Some(lease) = self.settings.lease else { return };
        self.renewal.used_at.raise(now);
        let round_trip = self.client.router().round_trip(GroupId::ROOT);
        let is_due = round_trip >= FAR || now >= plus(known.lease.read_at(), lease / RENEWED_AFTER);
        if !is_due || self.renewal.is_running.swap(true, Ordering::AcqRel) {
            return;
        }
        if round_trip >= FAR {
            return self.spawn(Box::pin(keep_renewing(Arc::downgrade(self), lease)));
        }
        let schema = self.clone();
        self.spawn(Box::pin(async move {
            // Once the lease has expired, the next statement reads again and reports any error.
            let _ = schema.renew().await;
            schema.renewal.is_running.store(false, Ordering::Release);
        }));
    }

    /// Starts one of the overlapping reads, and returns the pause before the next one. Returns
    /// `None` if no more are needed.
    fn renew_once_more(self: Arc<Self>, lease: Duration) -> Option<Duration> {
        let round_trip = self.client.router().round_trip(GroupId::ROOT);
        let idle_from = plus(self.renewal.used_at.get(), lease * IDLE_LEASES);
        if round_trip < FAR || !self.client.now().is_ok_and(|now| now.before(idle_from)) {
            self.renewal.is_running.store(false, Ordering::Release);
            return None;
        }
        if self.renewal.in_flight.load(Ordering::Acquire) < OVERLAP_MAX {
            self.renewal.in_flight.fetch_add(1, Ordering::AcqRel);
            let schema = self.clone();
            self.spawn(Box::pin(async move {
                let _ = schema.renew().await;
                schema.renewal.in_flight.fetch_sub(1, Ordering::AcqRel);
            }));
        }
        Some((lease.saturating_sub(round_trip) / RENEWED_AFTER).max(lease / OVERLAP_MAX))
    }
}

async fn keep_renewing(schema: Weak<Schema>, lease: Duration) {
    while let Some(schema) = schema.upgrade() {
        // The reads in flight must not keep a closed database alive.
        let is_closed = Arc::strong_count(&schema)
            <= 1 + schema.renewal.in_flight.load(Ordering::Acquire) as usize;
        if is_closed {
            return schema.renewal.is_running.store(false, Ordering::Release);
        }
        let client = schema.client.clone();
        let Some(pause) = schema.renew_once_more(lease) else { return };
        client.pause(pause).await;
    }
}

//! Time and random numbers for the handlers of calls. Both come from the universe's client, so the
//! handlers also run in the simulator, and repeat there from a seed.

use parking_lot::Mutex;
use rand::distr::{Distribution, StandardUniform};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use truetime::Timestamp;
use txn::client::Client;

/// A gateway's clock and its source of names.
pub(crate) struct Ambient {
    client: Client,
    last_reading_us: AtomicU64,
    rng: Mutex<StdRng>,
}

impl Ambient {
    pub fn new(client: Client) -> Ambient {
        let mut seed = [0; 32];
        seed[..8].copy_from_slice(&client.config().seed.to_le_bytes());
        seed[8..16].copy_from_slice(&client.unique().to_le_bytes());
        let rng = Mutex::new(StdRng::from_seed(seed));
        Ambient { client, last_reading_us: AtomicU64::new(0), rng }
    }

    /// The time for time-outs and for display. It stands still while the clock has no bound (T5).
    pub fn now(&self) -> Timestamp {
        if let Ok(now) = self.client.now() {
            let middle = now.earliest().micros().midpoint(now.latest().micros());
            self.last_reading_us.store(middle, Ordering::Relaxed);
        }
        Timestamp::from_micros(self.last_reading_us.load(Ordering::Relaxed))
    }

    /// The time since an earlier result of [`now`](Self::now).
    pub fn since(&self, earlier: Timestamp) -> Duration {
        self.now().since(earlier)
    }

    /// Extends a time limit by so many of the client's longest round trips.
    pub fn with_round_trips(&self, limit: Duration, count: u32) -> Duration {
        limit + count * self.client.router().longest_round_trip()
    }

    pub async fn sleep(&self, duration: Duration) {
        self.client.pause(duration).await;
    }

    /// Runs `work`, and drops it after `limit`.
    pub async fn within<T>(&self, limit: Duration, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            done = work => Some(done),
            () = self.sleep(limit) => None,
        }
    }

    pub fn random<T>(&self) -> T
    where
        StandardUniform: Distribution<T>,
    {
        self.rng.lock().random()
    }
}

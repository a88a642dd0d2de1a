//! Supplies the time and the random seed to the engine, which has no source of either.

use crate::query::Params;
use engine::Inputs;
use std::sync::atomic::AtomicI64;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use tables::Error;
use tables::Result;
use txn::client::Client;

/// An odd factor that moves neighbouring numbers far apart.
const SPREAD: u128 = 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835;

/// The clock that gives statements their time.
#[derive(Clone, Default)]
pub(crate) enum Time {
    #[default]
    Machine,
    /// Cluster time can be far from that of the machine (T14).
    Cluster(Client),
    Simulated(Client),
}

pub(crate) struct Ambient {
    time: Time,
    /// The last reading minus the machine's time, which counts as 0 in a simulation.
    ahead_us: AtomicI64,
    /// Keeps UUIDs from being guessed, and from repeating those of other processes.
    secret: u128,
    runs: AtomicU64,
    /// See [`Inputs::failed_casts`]. Nothing counts until somebody asks.
    failed_casts: OnceLock<Arc<AtomicU64>>,
}

impl Ambient {
    /// A simulation must be deterministic, so its secret comes from the client's seed and number.
    pub(crate) fn new(time: Time) -> Result<Ambient> {
        let mut secret = [0; 16];
        if let Time::Simulated(client) = &time {
            let config = client.config();
            let identity = u128::from(config.seed) << 64 | u128::from(config.client);
            secret = identity.wrapping_mul(SPREAD).to_le_bytes();
        } else {
            getrandom::fill(&mut secret).map_err(|error| {
                Error::internal(format!("the system gives no random bytes: {error}"))
            })?;
        }
        let ambient = Ambient {
            time,
            ahead_us: AtomicI64::new(0),
            secret: u128::from_le_bytes(secret),
            runs: AtomicU64::new(0),
            failed_casts: OnceLock::new(),
        };
        if let Time::Cluster(_) = ambient.time {
            ambient.now(); // the first statement may find no bound
        }
        Ok(ambient)
    }

    pub(crate) fn failed_casts(&self) -> u64 {
        self.failed_casts.get_or_init(Arc::default).load(Relaxed)
    }

    pub(crate) fn is_simulated(&self) -> bool {
        matches!(self.time, Time::Simulated(_))
    }

    /// The present time, in microseconds since 1970.
    pub(crate) fn now(&self) -> i64 {
        let machine_us = chrono::Utc::now().timestamp_micros();
        let (Time::Cluster(client) | Time::Simulated(client)) = &self.time else {
            return machine_us;
        };
        let base_us = if self.is_simulated() { 0 } else { machine_us };
        let Ok(now) = client.now() else { return base_us + self.ahead_us.load(Relaxed) };
        let now_us = now.latest().micros().cast_signed();
        self.ahead_us.store(now_us - base_us, Relaxed);
        now_us
    }

    /// The inputs of a run that starts now.
    pub(crate) fn inputs(&self, params: &Params) -> Inputs {
        self.inputs_at(params, self.now())
    }

    pub(crate) fn inputs_at(&self, params: &Params, now: i64) -> Inputs {
        Inputs {
            parameters: params.values().map(Into::into).collect(),
            now,
            seed: self.secret.wrapping_add(self.runs.fetch_add(1, Relaxed).into()),
            failed_casts: self.failed_casts.get().cloned(),
            ..Inputs::default()
        }
    }
}

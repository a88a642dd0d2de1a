//! Supplies the time and the random seed to the engine, which has no source of either.

use crate::query::Params;
use engine::Inputs;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use tables::Error;
use tables::Result;
use txn::client::Client;

/// An odd factor that moves neighbouring numbers far apart.
const SPREAD: u128 = 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835;

pub(crate) struct Ambient {
    /// The client of a simulated universe, whose clock replaces that of the machine.
    simulated: Option<Client>,
    /// Keeps UUIDs from being guessed, and from repeating those of other processes.
    secret: u128,
    runs: AtomicU64,
    /// See [`Inputs::failed_casts`]. Nothing counts until somebody asks.
    failed_casts: OnceLock<Arc<AtomicU64>>,
}

impl Ambient {
    /// A simulation must be deterministic, so its secret comes from the client's seed and number.
    pub(crate) fn new(simulated: Option<Client>) -> Result<Ambient> {
        let mut secret = [0; 16];
        if let Some(config) = simulated.as_ref().map(Client::config) {
            let identity = u128::from(config.seed) << 64 | u128::from(config.client);
            secret = identity.wrapping_mul(SPREAD).to_le_bytes();
        } else {
            getrandom::fill(&mut secret).map_err(|error| {
                Error::internal(format!("the system gives no random bytes: {error}"))
            })?;
        }
        Ok(Ambient {
            simulated,
            secret: u128::from_le_bytes(secret),
            runs: AtomicU64::new(0),
            failed_casts: OnceLock::new(),
        })
    }

    pub(crate) fn failed_casts(&self) -> u64 {
        self.failed_casts.get_or_init(Arc::default).load(Relaxed)
    }

    pub(crate) fn is_simulated(&self) -> bool {
        self.simulated.is_some()
    }

    /// The present time, in microseconds since 1970.
    pub(crate) fn now(&self) -> i64 {
        let simulated = self.simulated.as_ref().and_then(|client| client.now().ok());
        let simulated = simulated.and_then(|now| i64::try_from(now.latest().micros()).ok());
        simulated.unwrap_or_else(|| chrono::Utc::now().timestamp_micros())
    }

    /// The inputs of a run that starts now.
    pub(crate) fn inputs(&self, params: &Params) -> Inputs {
        Inputs {
            parameters: params.values().map(Into::into).collect(),
            now: self.now(),
            seed: self.secret.wrapping_add(self.runs.fetch_add(1, Relaxed).into()),
            failed_casts: self.failed_casts.get().cloned(),
            ..Inputs::default()
        }
    }
}

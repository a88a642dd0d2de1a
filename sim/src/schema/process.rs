//! A process with a client, schema leases and databases. It can die and restart.

use crate::executor::ClientPort;
use crate::options::Options;
use crate::workloads::{Death, client};
use crate::world::{World, stream};
use futures::FutureExt;
use rand::RngExt;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use tables::databases::Databases;
use tables::lease::Settings;
use truetime::SeededRng;
use txn::client::{Client, ClientClock, ClientConfig};

/// The schema lease duration that all processes use.
const LEASE: Duration = Duration::from_millis(400);
/// The number of rows that one transaction adds to a new index during a backfill. It is 1, so that
/// writers often encounter half-filled indexes.
const FILL_ROWS: u32 = 1;
/// The number of distinct database key prefixes. It is small, so that prefixes get reused.
const PREFIXES: u32 = 6;
/// How long an incomplete database copy is kept after the copying process has died.
const COPY_LEASE: Duration = Duration::from_secs(2);

/// A process with a client and databases.
pub(crate) struct Process {
    number: u32,
    seed: u64,
    pub options: Options,
    pub client: Client,
    pub databases: Arc<Databases>,
    pub rng: SeededRng,
    port: ClientPort,
    /// The clock used for pauses. It keeps working after the process dies.
    clock: ClientPort,
    deaths: u64,
}

impl Process {
    /// Starts a process.
    pub fn new(world: &mut World, seed: u64, number: u32) -> Process {
        let options = world.options.clone();
        let port = world.client_port();
        let clock = world.client_port();
        let (client, databases) = start(&port, &options, seed, u64::from(number));
        let rng = stream(seed, 300 + u64::from(number));
        Process { number, seed, options, client, databases, rng, port, clock, deaths: 0 }
    }

    /// The process number, starting at 0.
    pub fn number(&self) -> u32 {
        self.number
    }

    /// The seed of the run.
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// Pauses between operations for a random time of up to `think_us`.
    pub async fn think(&mut self) {
        let pause_us = self.rng.random_range(0..=self.options.think_us);
        self.clock.sleep(Duration::from_micros(pause_us)).await;
    }

    /// Runs `work`. If the process dies during `work`, a new process takes its place, and the
    /// method returns `None`.
    pub async fn risk<T, F: Future<Output = T>>(
        &mut self,
        work: impl FnOnce(Client, Arc<Databases>) -> F,
    ) -> Option<T> {
        let mortality = self.options.mortality;
        let rng = &mut self.rng;
        let work = work(self.client.clone(), self.databases.clone());
        if mortality == 0.0 || !rng.random_bool(mortality) {
            return Some(work.await);
        }
        let messages = rng.random_range(1..=60);
        let done = self.port.until_death(messages, Death::OfTheProcess, work).await;
        if done.is_none() {
            self.port.live();
            self.deaths += 1;
            let number = u64::from(self.number) + (self.deaths << 32);
            (self.client, self.databases) = start(&self.port, &self.options, self.seed, number);
        }
        done
    }
}

fn start(port: &ClientPort, options: &Options, seed: u64, number: u64) -> (Client, Arc<Databases>) {
    let config = ClientConfig {
        attempt_ms: 300,
        operation_ms: 5_000,
        seed: seed ^ number,
        ..ClientConfig::default()
    };
    let client = client(port, options, 10_000 + number, config);
    let port = port.clone();
    let settings = Settings {
        lease: Some(LEASE),
        spawn: Arc::new(move |work| port.spawn(work)),
        raise: Arc::new(|_| async { Ok(()) }.boxed()),
        fill_rows: FILL_ROWS,
        formulas: Arc::new(tables::formula::NoFormulas),
    };
    let databases = Databases::new(client.clone(), settings);
    let databases = databases.with_prefixes(PREFIXES).with_copy_lease(COPY_LEASE);
    (client, Arc::new(databases))
}

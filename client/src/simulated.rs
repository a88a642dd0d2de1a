//! Universes with simulated servers, time and faults, for testing programs. Requires the
//! `simulated` feature.
//!
//! ```text
//!   block_on ── program ── Database ── Client ── Faulty ── Port ──┐
//!   on_thread_park ──────────────────────── ProgramWorld::turn ◄──┘
//! ```
//!
//! The program, its queries and the databases' background tasks run on a single-threaded tokio
//! runtime. When no task can make progress, the runtime would normally park the thread. Instead,
//! the simulated world handles its next event, which may be a response for one of the tasks. As a
//! result, sleeping takes no real time, and the same seed produces the same events.
//!
//! The runtime's clock is paused, and advances with the world's. It has no sockets.

use crate::clocks::check_nodes;
use crate::connect::open_main;
use crate::error::OpenError;
use crate::faults::{Faults, Faulty};
use crate::universe::{Builder, Universe};
use futures::FutureExt;
use futures::channel::oneshot;
use futures::future::{Either, select};
use parking_lot::Mutex;
use sim::Trace;
use sim::options::Options;
use sim::program::{Port, ProgramWorld};
use sim::world::World;
use sql::{Database, Databases};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;
use txn::client::{Client, ClientConfig, SharedLayout};
use txn::sizes::Sizes;

pub use sim::history::{Anomaly, Story};
pub use sim::program::FaultRates;
pub use sim::tally::Tally;

/// The default number of replicas.
const REPLICAS_DEFAULT: u32 = 3;
const TIME_LIMIT_DEFAULT: Duration = Duration::from_secs(600);
/// The timeout for a request's first attempt, and the maximum timeout for retries. The former is
/// roughly how long a group takes to replace an unresponsive leader.
const ATTEMPT_MS: (u64, u64) = (700, 3_000);

impl Universe {
    /// Prepares a simulated universe with three replicas. The seed determines everything that the
    /// program does not determine itself, such as delays and where faults occur. Programs call
    /// [`DbBuilder::simulate`](crate::api::DbBuilder::simulate).
    pub fn simulated(seed: u64) -> Simulation {
        Universe::builder().simulated(seed)
    }
}

impl Builder {
    /// Prepares a simulated universe with these settings; see [`Universe::simulated`].
    ///
    /// A `local` clock is correct: its error is random, and stays within its ε. A `simulated` clock
    /// has the errors given in its settings, and with `evict=off` its server does not notice them.
    /// Other clocks measure real time, and are rejected.
    pub fn simulated(mut self, seed: u64) -> Simulation {
        self.replicas.get_or_insert(REPLICAS_DEFAULT);
        Simulation {
            universe: self,
            seed,
            time_limit: TIME_LIMIT_DEFAULT,
            trace: Trace::Off,
            options: None,
            sizes: Sizes::REAL,
        }
    }
}

/// The settings of a simulated universe. [`run`](Simulation::run) starts the universe and runs a
/// program in it.
#[derive(Clone, Debug)]
#[must_use = "call `run`"]
pub struct Simulation {
    universe: Builder,
    seed: u64,
    time_limit: Duration,
    trace: Trace,
    options: Option<Options>,
    sizes: Sizes,
}

/// The result of a run.
#[derive(Clone, Debug)]
pub struct SimulatedRun<T> {
    /// The value that the program returned.
    pub value: T,
    /// The violations of [strict serializability] that the program observed in its tables. Each
    /// story lists the transactions that prove the violation. With correct clocks, there are none.
    ///
    /// Transactions are identified by the ids that [`ReadWrite::id`](txn::client::ReadWrite::id)
    /// returns. A story shows a row's version number instead of its value.
    ///
    /// [strict serializability]: https://jepsen.io/consistency/models/strong-serializable
    pub anomalies: Vec<Story>,
    /// The elapsed simulated time, and the event and fault counts.
    pub tally: Tally,
    /// A hash of all events in the universe. Identical runs have the same hash.
    pub trace_hash: u64,
}

/// Why a run has no result.
#[derive(Debug, Error)]
pub enum SimulationError {
    /// The universe cannot be opened, or its catalogs cannot be read at the end.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The program was still running when the [time limit](Simulation::time_limit) was reached.
    #[error("the program has not ended within {} s of simulated time", .0.as_secs())]
    Endless(Duration),
    /// The servers violated a protocol rule, or one of their assertions failed. A wrong clock can
    /// cause this. Otherwise it is a bug in Meridian.
    #[error("the servers have failed: {0}")]
    Failed(String),
}

impl Simulation {
    /// Sets how much simulated time the program may take (default 10 min).
    pub fn time_limit(mut self, limit: Duration) -> Simulation {
        self.time_limit = limit;
        self
    }

    /// Runs a program in the universe, on this thread. The program can spawn tasks with
    /// [`tokio::spawn`].
    ///
    /// A run is reproducible only if the program itself is deterministic: it must use no other
    /// threads, and only seeded random numbers. The times in `SPANNER_SYS` differ between runs.
    ///
    /// # Errors
    /// See [`SimulationError`].
    ///
    /// # Panics
    /// Panics if the program panics, for example because it opens a socket. `run` also panics if
    /// called from an async function, because runtimes cannot be nested.
    pub fn run<T, F, Fut>(self, program: F) -> Result<SimulatedRun<T>, SimulationError>
    where
        F: FnOnce(SimulatedUniverse) -> Fut,
        Fut: Future<Output = T>,
    {
        let _seed = PrintSeed(self.seed);
        let processes = self.create()?;
        let (sender, mut failure) = oneshot::channel();
        let idle = Idle {
            world: processes.world.clone(),
            time_limit: self.time_limit,
            failed: Mutex::new(Some(sender)),
        };
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .on_thread_park(move || idle.work())
            .build()
            .map_err(|source| OpenError::Io { what: "cannot create a runtime".into(), source })?;
        runtime.block_on(async {
            let work = Box::pin(async {
                let universe = SimulatedUniverse::open(processes).await?;
                let value = program(universe.clone()).await;
                universe.end(value).await
            });
            match select(work, &mut failure).await {
                Either::Left((ended, _)) => ended,
                Either::Right((Ok(error), _)) => Err(error),
                Either::Right((Err(oneshot::Canceled), work)) => work.await,
            }
        })
    }

    /// Creates the servers.
    fn create(&self) -> Result<Processes, OpenError> {
        let description = self.universe.describe()?;
        check_nodes(&self.universe.clocks, description.replicas)?;
        let options = self.options.clone().unwrap_or_else(|| Options {
            retention_ms: description.retention_s * 1_000,
            ..Options::program(description.replicas, description.groups)
        });
        let world = ProgramWorld::new(self.seed, options, &self.universe.clocks);
        let mut world = world.map_err(OpenError::Invalid)?;
        world.set_sizes(self.sizes);
        world.set_trace(self.trace);
        Ok(Processes {
            world: Arc::new(Mutex::new(world)),
            seed: self.seed,
            retention: Duration::from_secs(description.retention_s),
            faults: Faults::default(),
        })
    }
}

#[doc(hidden)]
impl Simulation {
    /// Chooses which events the run prints.
    pub fn traced(self, trace: Trace) -> Simulation {
        Simulation { trace, ..self }
    }

    /// Chooses the servers and their delays, in place of the builder's settings.
    pub fn with_options(self, options: Options, sizes: Sizes) -> Simulation {
        Simulation { options: Some(options), sizes, ..self }
    }
}

/// Prints the seed if the program panics, so that a failed test can be reproduced.
struct PrintSeed(u64);

impl Drop for PrintSeed {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("the simulated universe had the seed {}", self.0);
        }
    }
}

/// The idle handler, which advances the simulation whenever no task can make progress.
struct Idle {
    world: Arc<Mutex<ProgramWorld>>,
    time_limit: Duration,
    /// Sending an error on this channel ends the run.
    failed: Mutex<Option<oneshot::Sender<SimulationError>>>,
}

impl Idle {
    fn work(&self) {
        let failed = {
            let mut world = self.world.lock();
            let before = elapsed(&world);
            let turned = world.turn();
            // The first poll moves the clock. The runtime then fires its timers.
            tokio::time::advance(elapsed(&world) - before).now_or_never();
            match turned {
                Err(violation) => Some(SimulationError::Failed(violation.to_string())),
                Ok(()) if elapsed(&world) > self.time_limit => {
                    Some(SimulationError::Endless(self.time_limit))
                }
                Ok(()) => None,
            }
        };
        if let Some(error) = failed
            && let Some(sender) = self.failed.lock().take()
        {
            let _ = sender.send(error); // the run may have just ended
        }
        // Spawn an empty task, so that the runtime continues instead of putting the thread to
        // sleep.
        drop(tokio::spawn(async {}));
    }
}

fn elapsed(world: &ProgramWorld) -> Duration {
    Duration::from_micros(world.world().elapsed_us())
}

/// A running simulated universe. Clones share it.
#[derive(Clone)]
pub struct SimulatedUniverse {
    processes: Processes,
    database: Arc<Database>,
}

impl SimulatedUniverse {
    async fn open(processes: Processes) -> Result<SimulatedUniverse, OpenError> {
        let (database, _) = processes.start().await.map_err(OpenError::NotServing)?;
        let databases = database.databases().clone();
        tokio::spawn(async move { databases.work().await });
        Ok(SimulatedUniverse { processes, database })
    }

    /// Returns the `main` database, as seen by the program's first process.
    pub fn database(&self) -> Arc<Database> {
        self.database.clone()
    }

    /// Starts another process of the program, with its own clock, and returns its `main` database.
    ///
    /// # Errors
    /// The catalog cannot be read.
    pub async fn connect(&self) -> Result<Arc<Database>, sql::Error> {
        Ok(self.processes.start().await?.0)
    }

    /// Returns a handle for injecting faults into upcoming commits of any process.
    pub fn faults(&self) -> &Faults {
        &self.processes.faults
    }

    /// Starts injecting random faults into the servers and the network, or changes their rates.
    ///
    /// # Panics
    /// [`FaultRates::loss`] is not a probability.
    pub fn begin_faults(&self, rates: FaultRates) {
        self.processes.world.lock().begin_faults(rates);
    }

    /// Stops injecting random faults, restarts the servers and heals the network.
    pub fn end_faults(&self) {
        self.processes.world.lock().end_faults();
    }

    /// Returns the simulated time since the start.
    pub fn elapsed(&self) -> Duration {
        elapsed(&self.processes.world.lock())
    }

    /// Ends the faults, checks the run for violations and anomalies, and returns its result.
    async fn end<T>(self, value: T) -> Result<SimulatedRun<T>, SimulationError> {
        self.end_faults();
        let databases = self.database.databases();
        let mut catalogs = Vec::new();
        for name in databases.list().await.map_err(OpenError::NotServing)? {
            let database = databases.open(&name).await.map_err(OpenError::NotServing)?;
            catalogs.push((name, database.catalog().await));
        }
        let world = self.processes.world.lock();
        if let Some(violation) = world.violation() {
            return Err(SimulationError::Failed(violation.to_string()));
        }
        let tally = world.world().tally();
        let trace_hash = world.world().trace_hash();
        Ok(SimulatedRun { value, anomalies: world.anomalies_in(&catalogs), tally, trace_hash })
    }
}

#[doc(hidden)]
impl SimulatedUniverse {
    /// Like [`connect`](Self::connect). The port can kill the process.
    pub async fn connect_mortal(&self) -> Result<(Arc<sql::Database>, Port), sql::Error> {
        self.processes.start().await
    }

    /// Gives access to the servers and their faults.
    pub fn with_world<T>(&self, work: impl FnOnce(&mut World) -> T) -> T {
        work(self.processes.world.lock().world_mut())
    }
}

/// Starts the processes of a program.
#[derive(Clone)]
struct Processes {
    world: Arc<Mutex<ProgramWorld>>,
    seed: u64,
    retention: Duration,
    faults: Faults,
}

impl Processes {
    async fn start(&self) -> Result<(Arc<Database>, Port), sql::Error> {
        let port = self.world.lock().connect();
        let number = u64::from(port.number());
        let config = ClientConfig {
            client: number,
            seed: self.seed ^ number,
            retention: self.retention,
            attempt_ms: ATTEMPT_MS.0,
            attempt_ms_max: ATTEMPT_MS.1,
            ..ClientConfig::default()
        };
        let clock = Arc::new(port.clone());
        let transport = Arc::new(Faulty::new(port.clone(), clock.clone(), self.faults.clone()));
        let client = Client::new(transport, clock, Arc::new(SharedLayout::default()), config);
        Ok((open_main(&Databases::simulated(client)).await?, port))
    }
}

//! Runs a program on simulated servers.

use super::DbBuilder;
use super::db::{Db, Home};
use crate::{Code, Database, Error, FaultRates, SimulatedRun, SimulatedUniverse, SimulationError};
use sim::tally::Fault;
use std::sync::Arc;
use std::time::Duration;

/// Controls a simulated universe. Clones share it.
#[derive(Clone)]
pub struct Simulator(SimulatedUniverse);

/// The report of a simulated run, with the program's result.
#[derive(Clone, Debug)]
pub struct SimulationReport<T>(SimulatedRun<T>);

impl DbBuilder {
    /// Sets how much simulated time a program may take (default 10 min).
    pub fn time_limit(mut self, limit: Duration) -> DbBuilder {
        self.time_limit = Some(limit);
        self
    }

    /// Runs a program on this thread, with simulated servers, network and time. The seed determines
    /// all delays and faults. Tokio's tasks and timers work, and waiting takes no real time.
    ///
    /// ```
    /// use client::api::*;
    ///
    /// let report = Db::builder().simulate(7, |simulator| async move {
    ///     let db = simulator.db();
    ///     db.exec("CREATE TABLE seats (id INT64) PRIMARY KEY (id)").await?;
    ///     simulator.begin_faults(FaultRates::default());
    ///     tokio::time::sleep(std::time::Duration::from_secs(10)).await;
    ///     db.exec("INSERT INTO seats (id) VALUES (1)").await
    /// })?;
    /// assert_eq!(report.anomalies(), [""; 0]);
    /// assert_eq!(report.into_value()?, 1);
    /// # Ok::<(), Error>(())
    /// ```
    ///
    /// A seed repeats its run if the program is deterministic: it starts no threads, takes random
    /// numbers from a seed, and begins each `tokio::select!` with `biased;`.
    ///
    /// # Errors
    /// `InvalidArgument` for a wrong setting, and `DeadlineExceeded` at the
    /// [time limit](Self::time_limit). `Internal` if the servers break a rule, which a wrong clock
    /// can cause.
    ///
    /// # Panics
    /// The program panics, for example because it opens a socket, or this is an asynchronous task.
    pub fn simulate<T, F: Future<Output = T>>(
        self,
        seed: u64,
        program: impl FnOnce(Simulator) -> F,
    ) -> Result<SimulationReport<T>, Error> {
        let time_limit = self.time_limit;
        let simulation = self.into_servers()?.simulated(seed);
        let simulation = time_limit.into_iter().fold(simulation, crate::Simulation::time_limit);
        let run = simulation.run(|universe| program(Simulator(universe)));
        run.map(SimulationReport).map_err(|error| {
            let message = format!("seed {seed}: {error}");
            match error {
                SimulationError::Open(error) => error.into(),
                SimulationError::Endless(_) => Error::new(Code::DeadlineExceeded, message),
                SimulationError::Failed(_) => Error::new(Code::Internal, message),
            }
        })
    }
}

impl Simulator {
    /// Returns the `main` database, in the program's first process.
    pub fn db(&self) -> Db {
        self.handle(self.0.database())
    }

    /// Starts another process of the program, with its own clock, and returns its `main` database.
    pub async fn connect(&self) -> Result<Db, Error> {
        Ok(self.handle(self.0.connect().await?))
    }

    /// Starts to crash servers, cut links, lose messages and move leaders, or changes the rates.
    ///
    /// # Panics
    /// [`FaultRates::loss`] is not a probability.
    pub fn begin_faults(&self, rates: FaultRates) {
        self.0.begin_faults(rates);
    }

    /// Ends these faults, restarts the servers and heals the network.
    pub fn end_faults(&self) {
        self.0.end_faults();
    }

    fn handle(&self, database: Arc<Database>) -> Db {
        let faults = Some(self.0.faults().clone());
        Db::new(database, Home { _universe: Arc::new(self.0.clone()), faults })
    }
}

impl<T> SimulationReport<T> {
    /// The value that the program has returned.
    pub fn value(&self) -> &T {
        &self.0.value
    }

    /// Takes that value.
    pub fn into_value(self) -> T {
        self.0.value
    }

    /// Each violation of strict serializability that the program has seen in its tables, explained
    /// with its transactions. With honest clocks, there is none.
    pub fn anomalies(&self) -> Vec<String> {
        self.0.anomalies.iter().map(ToString::to_string).collect()
    }

    /// The number of crashes of servers.
    pub fn crashes(&self) -> u64 {
        self.0.tally.faults.of(Fault::Crash)
    }

    /// The number of messages that the network has lost.
    pub fn lost_messages(&self) -> u64 {
        self.0.tally.faults.of(Fault::Lost)
    }

    /// How often a group has got another leader.
    pub fn leader_changes(&self) -> u64 {
        self.0.tally.leader_changes
    }

    /// The simulated time of the run.
    pub fn elapsed(&self) -> Duration {
        Duration::from_micros(self.0.tally.simulated_us)
    }

    /// A hash of all events. Equal runs have equal hashes.
    pub fn trace_hash(&self) -> u64 {
        self.0.trace_hash
    }
}

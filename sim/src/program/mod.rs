//! A simulated universe for a user's program. The program's tasks run on an executor in the
//! `client` crate, which opens databases over the [`Port`]s.
//!
//! ```text
//!   tasks of the program ── Port ──► World: servers, network, disks, clocks
//!                            │
//!                            └─ Notes ──► history ──► anomalies
//! ```
//!
//! The executor calls [`ProgramWorld::turn`] when none of the program's tasks can make progress, so
//! simulated time passes only while all tasks are waiting.
//!
//! The notes record the messages that the program's clients have exchanged with the servers. At the
//! end, they are converted to a [`history`], which identifies each row by a name such as `seats(7)`
//! rather than by its key. The writes are taken from the groups' logs, so unanswered commits are
//! included.

pub(crate) mod notebook;
mod notes;
mod port;
mod rows;

pub use port::Port;
pub use rows::DatabaseCatalog;

use crate::history::{Checker, Story, Violation};
use crate::operator::{Desk, Operator, Orders};
use crate::options::Options;
use crate::run::guarded;
use crate::trace::Trace;
use crate::world::{World, stream};
use futures::FutureExt;
use notebook::Notebook;
use std::sync::Arc;
use std::time::Duration;
use truetime::SeededRng;
use truetime::TrueTime;
use truetime::providers::{Absolute, Drift, Simulated, Skew};
use truetime::spec::{ClockSpec, ClockSpecs};

/// Tablets are compared only at slots that are multiples of this number, because programs may have
/// large tables.
const COMPARED_EVERY: u64 = 1_024;
/// The maximum time that a crashed server stays down or a partition lasts.
const OUTAGE_US: u64 = 1_000_000;
/// The upper limit on the mean time between faults, in microseconds (twelve days).
const EVERY_US_MAX: u128 = 1 << 40;

/// How often a simulated universe's servers and network fail. Each duration is the mean time
/// between faults, and [`Duration::ZERO`] means never.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct FaultRates {
    /// The probability that a message is lost, from 0 to 1.
    pub loss: f64,
    /// The mean time between server crashes. A crashed server restarts within a second. Its
    /// unsynced writes may be lost.
    pub crash_every: Duration,
    /// The mean time between network cuts that affect server-to-server links. A cut lasts up to a
    /// second.
    pub cut_every: Duration,
    /// The mean time between transfers of a group's leadership to another server.
    pub leader_move_every: Duration,
}

impl Default for FaultRates {
    fn default() -> FaultRates {
        FaultRates {
            loss: 0.01,
            crash_every: Duration::from_secs(5),
            cut_every: Duration::from_secs(5),
            leader_move_every: Duration::from_secs(2),
        }
    }
}

/// The resolution of tokio's timers. The world does not know them, so no turn skips more time.
const TIMER_NS: u64 = 1_000_000;

/// A world that a program uses.
pub struct ProgramWorld {
    world: World,
    seed: u64,
    /// The random stream that generates errors for correct clocks.
    errors: SeededRng,
    /// The clock that each of the program's processes uses.
    client_clock: ClockSpec,
    /// The number of processes in the program.
    clients: u32,
    notebook: Notebook,
    /// The orders for the operator, which transfers leadership.
    desk: Desk,
    /// Whether the next call to `turn` ends the faults.
    heals: bool,
}

impl ProgramWorld {
    /// Lets small transactions take the paths of large ones (Z18). Call it first.
    pub fn set_sizes(&mut self, sizes: txn::sizes::Sizes) {
        self.world.set_sizes(sizes);
    }

    /// Creates the servers, without faults.
    ///
    /// # Errors
    /// Fails if one of the `clocks` follows real time, or if the leases are too short for a
    /// server's ε (L7).
    pub fn new(seed: u64, options: Options, clocks: &ClockSpecs) -> Result<ProgramWorld, String> {
        let mut world = World::new(seed, options);
        world.collect_violations();
        world.compare_tablets_every(COMPARED_EVERY);
        let mut errors = stream(seed, 9);
        for node in world.nodes() {
            let clock = open_clock(clocks.of_node(node.0), &world, &mut errors)?;
            world.settings.validate(clock.skew().claims_ns() / 1_000)?;
            world.replace_clock(node, clock);
        }
        let client_clock = clocks.of_client().clone();
        open_clock(&client_clock, &world, &mut errors)?;
        Ok(ProgramWorld {
            world,
            seed,
            errors,
            client_clock,
            clients: 0,
            notebook: Notebook::default(),
            desk: Desk::default(),
            heals: false,
        })
    }

    /// Connects a new client process to the simulated cluster. The process has its own clock.
    pub fn connect(&mut self) -> Port {
        let clock = open_clock(&self.client_clock, &self.world, &mut self.errors);
        let clock = TrueTime::new(clock.expect("`new` has checked it"));
        self.clients += 1;
        let nodes = self.world.nodes();
        let port = self.world.open_port(nodes, clock);
        self.notebook.watch(&self.world, self.clients, port)
    }

    /// Handles the program's requests and then the next event.
    ///
    /// # Errors
    /// Fails if a server cannot restart, or if one of its assertions fails.
    pub fn turn(&mut self) -> Result<(), Violation> {
        guarded(|| {
            if std::mem::take(&mut self.heals) {
                self.world.heal()?;
            }
            self.world.turn_within(TIMER_NS)
        })
    }

    /// Starts injecting faults, or changes their rates.
    ///
    /// # Panics
    /// If `loss` is not a valid probability.
    pub fn begin_faults(&mut self, rates: FaultRates) {
        let FaultRates { loss, crash_every, cut_every, leader_move_every } = rates;
        assert!((0.0..=1.0).contains(&loss), "loss is {loss}; choose a probability from 0 to 1");
        let micros = |every: Duration| every.as_micros().min(EVERY_US_MAX) as u64;
        *self.desk.lock() = Orders::Stop;
        self.heals = false;
        let options = &mut self.world.options;
        options.loss = loss;
        options.crash_every_us = micros(crash_every);
        options.cut_every_us = micros(cut_every);
        options.transfer_every_us = micros(leader_move_every);
        options.outage_us = OUTAGE_US;
        self.world.begin_faults();
        if !leader_move_every.is_zero() {
            self.desk = Desk::default();
            let desk = self.desk.clone();
            let done = Arc::default();
            let operator = Operator::new(&mut self.world, self.seed, Vec::new(), desk, done);
            self.world.spawn(operator.work().boxed());
        }
    }

    /// Ends all faults by restarting servers and restoring links.
    pub fn end_faults(&mut self) {
        *self.desk.lock() = Orders::Stop;
        self.heals = true;
    }

    /// Returns the world, so that the caller can read its counters.
    pub fn world(&self) -> &World {
        &self.world
    }

    /// Returns the world, so that the caller can disturb it.
    pub fn world_mut(&mut self) -> &mut World {
        &mut self.world
    }

    /// Chooses which of the later events are printed.
    pub fn set_trace(&mut self, trace: Trace) {
        self.world.set_trace(trace);
    }

    /// The servers' first rule violation. Returns `None` if a server's clock was wrong, because
    /// violations are expected in that case.
    pub fn violation(&self) -> Option<Violation> {
        let found = self.world.verdicts().found();
        if found.contains_key("truetime_contains") {
            return None;
        }
        let first = found.values().min_by_key(|found| found.first_ns);
        first.map(|found| found.first.clone())
    }

    /// Checks that the program's reads and writes in these databases were strictly serializable,
    /// and explains each anomaly. The explanations show a row's version number in place of its
    /// value.
    pub fn anomalies_in(&self, databases: &[DatabaseCatalog]) -> Vec<Story> {
        let history = self.notebook.history(&self.world, databases);
        let mut checker = Checker::default();
        for operation in &history {
            checker.add(operation).expect("each attempt has one operation");
        }
        checker.judge().stories().collect()
    }
}

/// Opens a clock. A `local` clock has a random error that stays within its ε.
fn open_clock(
    spec: &ClockSpec,
    world: &World,
    errors: &mut SeededRng,
) -> Result<Simulated, String> {
    let absolute = Absolute::World(world.absolute());
    match spec {
        ClockSpec::Local { epsilon_us } => {
            let epsilon_ns = epsilon_us.saturating_mul(1_000);
            let drift = Drift::honest(errors, epsilon_ns);
            Ok(Simulated::with(absolute, Skew::new(drift, epsilon_ns), None))
        }
        ClockSpec::Simulated(spec) => Ok(spec.open(absolute)),
        ClockSpec::Masters(_) | ClockSpec::System | ClockSpec::ClockBound { .. } => Err(format!(
            "the clock `{}` measures real time; a simulated universe needs `local` or `simulated`",
            spec.provider()
        )),
    }
}

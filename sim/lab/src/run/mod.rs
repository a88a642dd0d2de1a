//! Plays a scenario: sets the cluster up, then runs the workload and the events.
//!
//! The clients are futures on one thread. Whenever all of them wait, the world handles its next
//! event. So a seed determines the whole run.

mod captions;
mod clock;
mod course;
mod disturb;
mod drive;
mod exhibit;
pub mod fleet;
#[cfg(not(target_family = "wasm"))]
mod invariants;
mod journal;
mod named;
mod network;
mod ordering;
mod outages;
mod outcome;
#[cfg(test)]
mod research;
mod rows;
mod script;
mod session;
#[cfg(not(target_family = "wasm"))]
mod statements;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod truth;

pub use course::ClockCourse;
pub use outcome::Outcome;

use crate::Progress;
use crate::scenario::{Invalid, MS, Mix, Ordering, Past, Quantity, Role, SECOND, Scenario};
use clock::{GLIDE, Schedule};
use futures::future::{Either, join_all, select};
use journal::{Failed, Journal};
use network::{Links, OPERATOR};
use parking_lot::Mutex;
use proto::operation::Operation;
use proto::{GroupId, NodeId};
use rand::RngExt;
use sim::executor::ClientPort;
use sim::options::Options;
use sim::world::{World, stream};
use sim::{Notebook, Party, Replicas};
use std::cell::RefCell;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use truetime::SeededRng;
use truetime::Timestamp;
use truetime::TrueTime;
use txn::client::{Client, ClientClock, ClientConfig, Placement, TimestampBound};

/// How often the clocks are sampled in a run. Each sample is a step of the progress.
const SAMPLES: i64 = 500;
/// The work after which a run is cut short: about a minute of a processor.
const EVENTS_MAX: u64 = 20_000_000;
/// How long the set-up may take, and how long the last transactions may.
const PATIENCE: i64 = 600 * SECOND;
const FIRST_CLIENT_STREAM: u64 = 102_000;

/// Why a run ended early.
#[derive(Debug)]
pub enum Halt {
    Stopped,
    /// A statement of the scenario is wrong.
    Invalid(Invalid),
    /// The cluster failed. [`play`] returns this as a part of the outcome.
    Broken(String),
}

/// Plays a scenario with a seed.
pub fn play(scenario: &Scenario, seed: u64, progress: &dyn Progress) -> Result<Outcome, Halt> {
    progress.begin(SAMPLES as u64);
    let run = Run::new(scenario, seed);
    let work = async {
        run.place_leaders().await?;
        match (&scenario.workload.mix, &scenario.workload.setup) {
            (Mix::Named(named), _) => named::work(&run, *named).await,
            (Mix::Steps(steps), None) => rows::work(&run, steps).await,
            #[cfg(not(target_family = "wasm"))]
            _ => statements::work(&run).await,
            #[cfg(target_family = "wasm")]
            _ => unreachable!("a browser refuses a scenario with SQL"),
        }
    };
    let work = Box::pin(race(work, run.watch(progress)));
    let ended = match scenario.workload.setup {
        #[cfg(not(target_family = "wasm"))]
        Some(_) => drive::with_tasks(run.world.clone(), work),
        _ => drive::alone(&run.world, work),
    };
    match ended {
        Ok(()) => Ok(run.finish(None)),
        Err(Halt::Broken(reason)) => Ok(run.finish(Some(reason))),
        Err(halt) => Err(halt),
    }
}

/// The result of the future that ends first.
async fn race<T>(one: impl Future<Output = T>, other: impl Future<Output = T>) -> T {
    match select(pin!(one), pin!(other)).await {
        Either::Left((result, _)) | Either::Right((result, _)) => result,
    }
}

fn node(server: usize) -> NodeId {
    NodeId(server as u32 + 1)
}

/// A scenario in progress.
struct Run<'s> {
    scenario: &'s Scenario,
    seed: u64,
    world: Arc<Mutex<World>>,
    replicas: Replicas,
    schedule: Arc<Schedule>,
    links: Arc<Links>,
    /// The operator's port, then the clients'.
    ports: Vec<ClientPort>,
    notebook: Notebook,
    journal: RefCell<Journal>,
}

impl<'s> Run<'s> {
    fn new(scenario: &'s Scenario, seed: u64) -> Run<'s> {
        let sync_us = scenario.sync_ns as u64 / 1_000;
        let options = Options {
            has_layout: scenario.workload.setup.is_some(),
            lease_ms: (scenario.lease_ns / MS) as u64,
            sync_us: (sync_us, sync_us),
            ..Options::program(
                scenario.all(Role::Server).count() as u32,
                scenario.groups.len() as u32,
            )
        };
        let members = scenario.groups.iter().map(|group| group.iter().copied().map(node).collect());
        let mut replicas: Replicas = (1..).map(GroupId).zip(members).collect();
        if options.has_layout {
            replicas.insert(GroupId::ROOT, replicas[&GroupId(1)].clone());
        }
        let mut world = World::with_replicas(seed, options, replicas.clone());
        world.collect_violations();
        world.allow_events(EVENTS_MAX);
        world.measure_only();
        let schedule = Arc::new(Schedule::new(scenario, world.absolute()));
        let links = Arc::new(Links::new(schedule.clone(), seed));
        world.surround(links.clone());
        if scenario.has_cluster_time {
            links.keep_cluster_time(&mut world);
        }
        if scenario.compares_clocks {
            world.compare_clocks(
                scenario
                    .all(Role::Server)
                    .filter(|(_, server)| !server.clock.evict)
                    .map(|(index, _)| node(index)),
            );
        }
        let mut ports = Vec::new();
        for (party, clock) in links.clocks.clone() {
            match party {
                Party::Server(node) => {
                    world.install_clock(node, Box::new(move || TrueTime::new(clock.clone())))
                }
                _ => ports.push(world.open_port(world.nodes(), TrueTime::new(clock))),
            }
        }
        let world = Arc::new(Mutex::new(world));
        Run {
            scenario,
            seed,
            world,
            replicas,
            schedule,
            links,
            ports,
            notebook: Notebook::default(),
            journal: RefCell::default(),
        }
    }

    fn config(&self, client: u32) -> ClientConfig {
        ClientConfig {
            client: client.into(),
            seed: self.seed ^ u64::from(client),
            ..ClientConfig::of_cluster()
        }
    }

    /// A client whose keys are spread over the groups by their hash.
    fn client(&self, number: u32) -> Client {
        self.client_with(
            number,
            Arc::new(sim::workloads::placement(self.scenario.groups.len() as u32)),
        )
    }

    fn client_with(&self, number: u32, placement: Arc<dyn Placement>) -> Client {
        let port = Arc::new(self.ports[number as usize].clone());
        Client::new(port.clone(), port, placement, self.config(number))
    }

    /// Waits in true time.
    async fn sleep(&self, ns: i64) {
        self.ports[0].sleep(Duration::from_nanos(ns.max(0) as u64)).await;
    }

    async fn sleep_until(&self, at_ns: i64) {
        self.sleep(at_ns - self.schedule.elapsed_ns()).await;
    }

    async fn place_leaders(&self) -> Result<(), Halt> {
        let operator = &self.client(0);
        let place = async |(group, members): (&GroupId, &Vec<NodeId>)| {
            while !self.world.lock().serves(members[0], *group) {
                if self.world.lock().leader(*group).is_some() {
                    // A refused transfer is requested again.
                    let _ = operator
                        .router()
                        .call(*group, Operation::Transfer { to: members[0] })
                        .await;
                }
                self.sleep(self.scenario.lease_ns / 10).await;
            }
        };
        let placed = async {
            join_all(self.replicas.iter().map(place)).await;
            Ok(())
        };
        let late = async {
            self.sleep((20 * self.scenario.lease_ns).min(PATIENCE / 2)).await;
            let mut clocks = self.links.clocks.iter();
            let cause = clocks.find_map(|(party, clock)| {
                Some(format!(
                    "{party} has no bound, because {}",
                    clock.0.lock().bound().err()?.reason
                ))
            });
            let cause = cause.unwrap_or("the lease is too short for the measured ε".into());
            Err(Halt::Broken(format!("the groups did not get their leaders: {cause}")))
        };
        race(placed, late).await
    }

    /// Ends the set-up, and waits for time zero.
    async fn start(&self) {
        let offset_ns = self.scenario.machines.iter().map(|it| it.clock.offset_ns(0).abs()).max();
        let lead_ns =
            SECOND + GLIDE * offset_ns.filter(|_| !self.scenario.has_cluster_time).unwrap_or(0);
        self.schedule.zero_ns.get_or_init(|| self.schedule.now_ns() + lead_ns as u64);
        self.sleep_until(0).await;
        let mut world = self.world.lock();
        world.start_recording();
        self.journal.borrow_mut().first_state =
            Timestamp::from_micros(self.links.clocks[&OPERATOR].0.lock().true_ns() / 1_000);
        self.journal.borrow_mut().leader_changes_at_start = Some(world.tally().leader_changes);
    }

    /// Ends the measurement and all events, unless they have ended.
    fn stop(&self) {
        if self.schedule.end_ns.get().is_some() {
            return;
        }
        // The last transactions end after the last regular sample.
        self.sample_clocks();
        self.schedule.end_ns.get_or_init(|| self.schedule.elapsed_ns().max(0));
        let (mut world, mut journal) = (self.world.lock(), self.journal.borrow_mut());
        journal.recording = world.take_recording();
        let before = journal.leader_changes_at_start;
        journal.leader_changes = before.map_or(0, |before| world.tally().leader_changes - before);
    }

    /// Repeats the round of a client, with pauses, until the scenario ends.
    async fn repeat(
        &self,
        client: u32,
        mut round: impl AsyncFnMut(&mut SeededRng) -> Result<(), Halt>,
    ) -> Result<(), Halt> {
        let mut rng = stream(self.seed, FIRST_CLIENT_STREAM + u64::from(client));
        let workload = &self.scenario.workload;
        for _ in 0..workload.rounds {
            let mean_ns = self.scenario.value_at(
                Quantity::Pause,
                workload.pause_ns,
                self.schedule.elapsed_ns(),
            );
            let pause_ns = rng.random_range(mean_ns / 2..=mean_ns * 3 / 2);
            let left_ns = self.scenario.duration_ns - self.schedule.elapsed_ns();
            // The last sample of the clocks is due at the very end.
            self.sleep(pause_ns.min(left_ns + 1)).await;
            if pause_ns >= left_ns {
                break;
            }
            // A round that fails at once must still take time.
            let next_ns = self.schedule.elapsed_ns() + MS;
            round(&mut rng).await?;
            self.sleep_until(next_ns).await;
        }
        Ok(())
    }

    /// The bound of a read in a script.
    fn bound(&self, past: Option<Past>) -> TimestampBound {
        let length = |ns: i64| Duration::from_nanos(ns.unsigned_abs());
        match past {
            None => TimestampBound::Strong,
            Some(Past::Stale(ns)) => TimestampBound::ExactStaleness(length(ns)),
            Some(Past::Bounded(ns)) => TimestampBound::MaxStaleness(length(ns)),
            Some(Past::At(ns)) => {
                let zero = self.journal.borrow().first_state;
                TimestampBound::ReadTimestamp(zero.plus_micros(ns.unsigned_abs() / 1_000))
            }
        }
    }

    /// Does what must precede a transaction: waits for the end of a pause, and asks the oracle.
    /// Returns when the transaction began.
    async fn before_transaction(&self, client: u32, only_reads: bool) -> Result<u64, Failed> {
        self.journal
            .borrow_mut()
            .open
            .entry(client)
            .or_insert((self.schedule.now_ns(), only_reads));
        let client = Party::Client(client);
        // The extra microseconds order a transaction after the one that has just ended.
        let now_ns = self.schedule.now_ns();
        self.sleep((self.links.awake_ns(client, now_ns + 5_000) - now_ns) as i64).await;
        let began_ns = self.schedule.now_ns();
        if self.scenario.ordering != Ordering::Oracle
            || only_reads && self.scenario.has_planted_fault
        {
            return Ok(began_ns);
        }
        for (from, to, label) in
            [(client, Party::Oracle, "time?"), (Party::Oracle, client, "timestamp")]
        {
            let delay_ns = self.world.lock().hop(from, to, label, None).pop();
            self.sleep(delay_ns.map_or(SECOND, u64::cast_signed)).await;
            delay_ns.ok_or_else(|| Failed::Unanswered("the oracle does not answer".into()))?;
        }
        Ok(began_ns)
    }

    /// Disturbs the servers and samples the clocks. Ends only to cut the run short.
    async fn watch(&self, progress: &dyn Progress) -> Result<(), Halt> {
        let wait = async |ns| {
            self.sleep(ns).await;
            if progress.stopped() { Err(Halt::Stopped) } else { Ok(()) }
        };
        let began_ns = self.schedule.now_ns();
        while self.schedule.zero_ns.get().is_none() {
            wait(SECOND / 2).await?;
            if self.schedule.now_ns() - began_ns > PATIENCE as u64 {
                return Err(Halt::Broken("the set-up did not end".into()));
            }
        }
        let sample = async {
            for step in 0..=SAMPLES {
                wait(self.scenario.duration_ns * step / SAMPLES - self.schedule.elapsed_ns())
                    .await?;
                self.sample_clocks();
                self.tune_disks();
                progress.step();
            }
            wait(PATIENCE).await?;
            Err(Halt::Broken("the last transactions did not end".into()))
        };
        race(sample, self.disturb()).await
    }

    fn sample_clocks(&self) {
        if self.schedule.elapsed_ns() < 0 || self.schedule.end_ns.get().is_some() {
            return;
        }
        for (party, clock) in self.links.clocks.iter().filter(|(party, _)| **party != OPERATOR) {
            let sample = (self.schedule.elapsed_ns(), clock.0.lock().bound().ok());
            self.journal.borrow_mut().claims.entry(*party).or_default().push(sample);
        }
    }
}

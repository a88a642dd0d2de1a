//! The physical clock of a machine: an oscillator with errors, and perhaps a time daemon.

use super::course::{Look, Notes};
use crate::poller::{Content, Environment, Poller};
use crate::scenario::{ClockSettings, Event, Happening, Quantity, Role, Route, Scenario};
use parking_lot::Mutex;
use rand::RngExt;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use truetime::SeededRng;
use truetime::Status;
use truetime::daemon::{Daemon, DaemonConfig};
use truetime::{Bound, ClockError, Interval};

pub const PROVIDER: &str = "scenario";

/// A daemon starts this many polls before the servers, to learn the rate of its oscillator.
const WARM_UP_POLLS: u64 = 8;
/// The cluster is set up with exact clocks. Then each clock glides to its offset, in this multiple
/// of the offset.
pub const GLIDE: i64 = 10;

/// A scenario on the axis of absolute time.
pub struct Schedule {
    pub scenario: Scenario,
    pub absolute_ns: Arc<AtomicU64>,
    /// When the workload starts. It is known once the cluster is set up.
    pub zero_ns: OnceLock<u64>,
    /// When the workload has ended, in the time of the scenario. All events end then.
    pub end_ns: OnceLock<i64>,
    /// The scenario's events. Those that have begun name their leader.
    pub events: Mutex<Vec<Event>>,
}

impl Schedule {
    pub fn new(scenario: &Scenario, absolute_ns: Arc<AtomicU64>) -> Schedule {
        let (events, scenario) = (Mutex::new(scenario.events.clone()), scenario.clone());
        Schedule {
            scenario,
            absolute_ns,
            zero_ns: OnceLock::new(),
            end_ns: OnceLock::new(),
            events,
        }
    }

    /// The way of a message that leaves at an absolute time.
    pub fn route(&self, regions: [usize; 2], machines: Option<[usize; 2]>, at_ns: u64) -> Route {
        let machines = machines.filter(|_| self.end_ns.get().is_none());
        Route { regions, machines, at_ns: self.relative(at_ns) }
    }

    pub fn now_ns(&self) -> u64 {
        self.absolute_ns.load(Relaxed)
    }

    /// Converts an absolute time to a time of the scenario.
    pub fn relative(&self, at_ns: u64) -> i64 {
        self.zero_ns.get().map_or(i64::MIN, |zero_ns| at_ns.wrapping_sub(*zero_ns).cast_signed())
    }

    /// Whether such an event goes on at a time.
    pub fn has(&self, at_ns: i64, mut is_wanted: impl FnMut(&Happening) -> bool) -> bool {
        self.end_ns.get().is_none()
            && self
                .events
                .lock()
                .iter()
                .any(|event| event.during.contains(&at_ns) && is_wanted(&event.what))
    }

    pub fn elapsed_ns(&self) -> i64 {
        self.relative(self.now_ns())
    }
}

/// What a physical clock says.
#[derive(Clone, Copy, Debug)]
pub struct Claim {
    /// Its time minus absolute time.
    pub error_ns: i64,
    pub epsilon_ns: u64,
}

impl Claim {
    /// An interval, compared with the time that counts as true.
    pub fn of(interval: Interval, true_ns: u64) -> Claim {
        let epsilon_ns = (interval.latest().micros() - interval.earliest().micros()) * 500;
        Claim {
            error_ns: (interval.earliest().micros() * 1_000 + epsilon_ns)
                .wrapping_sub(true_ns)
                .cast_signed(),
            epsilon_ns,
        }
    }

    /// Both ends, relative to true time.
    pub fn ends_ns(self) -> [i64; 2] {
        [-1, 1].map(|side| self.error_ns + side * self.epsilon_ns.cast_signed())
    }

    pub fn miss_ns(self) -> u64 {
        self.error_ns.unsigned_abs().saturating_sub(self.epsilon_ns)
    }

    pub fn interval(self, now_ns: u64) -> Interval {
        Interval::around_ns(now_ns.saturating_add_signed(self.error_ns), self.epsilon_ns)
    }
}

/// What a time master says at a time of the scenario, if it knows the time.
pub fn claim_of_master(scenario: &Scenario, master: usize, at_ns: i64) -> Option<Claim> {
    let (error_ns, epsilon_ns) = scenario.time_of_master(master, at_ns)?;
    Some(Claim { error_ns, epsilon_ns: epsilon_ns.unsigned_abs() })
}

pub fn no_signal() -> ClockError {
    ClockError {
        status: Status::Unsynchronized,
        reason: "it has no signal".into(),
        provider: PROVIDER,
    }
}

pub struct PhysicalClock {
    host: Host,
    poller: Option<Poller>,
    pub notes: Notes,
    /// Why the probes withhold the bound. The clock still gives its intervals to them.
    pub doubt: Option<ClockError>,
}

/// A machine as its daemon sees it.
struct Host {
    schedule: Arc<Schedule>,
    machine: usize,
    first_master: usize,
    rng: SeededRng,
}

impl PhysicalClock {
    pub fn new(schedule: Arc<Schedule>, machine: usize, rng: SeededRng) -> PhysicalClock {
        let first_master = schedule.scenario.machines.partition_point(|it| it.role != Role::Master);
        let mut host = Host { schedule, machine, first_master, rng };
        PhysicalClock {
            poller: host.start_daemon(true),
            host,
            notes: Notes::default(),
            doubt: None,
        }
    }

    /// Starts a daemon that has measured nothing, as after a crash.
    pub fn restart(&mut self) {
        self.poller = self.host.start_daemon(false);
    }

    /// Records a reading of the machine.
    pub fn note(&mut self, claim: Result<Claim, &ClockError>) {
        let (schedule, claim) = (
            &self.host.schedule,
            claim.and_then(|claim| self.doubt.as_ref().map_or(Ok(claim), Err)),
        );
        if schedule.end_ns.get().is_none() {
            self.notes.read(schedule.elapsed_ns(), claim);
        }
    }

    pub fn claim(&mut self) -> Result<Claim, ClockError> {
        let now_ns = self.host.schedule.now_ns();
        while self.next_poll(now_ns).is_some() {}
        self.host.claim(self.poller.as_ref().map(|poller| &poller.bound), now_ns)
    }

    /// Runs the daemon, and notes the readings just before and after each poll. Returns the latter.
    pub fn polls_until(&mut self, until_ns: u64) -> Vec<Look> {
        let mut looks = Vec::new();
        while let Some(old) = self.poller.as_ref().map(|poller| poller.bound.clone())
            && let Some(at_ns) = self.next_poll(until_ns)
        {
            let then @ 0.. = self.host.schedule.relative(at_ns) else { continue };
            let new = self.poller.as_ref().map(|poller| &poller.bound);
            let claims = [Some(&old), new].map(|bound| self.host.claim(bound, at_ns));
            claims.iter().for_each(|claim| self.notes.read(then, claim.as_ref().copied()));
            looks.push((then, claims[1].as_ref().ok().copied()));
        }
        looks
    }

    /// Runs the daemon until a poll ends, and returns when it did.
    fn next_poll(&mut self, until_ns: u64) -> Option<u64> {
        let poll = self.poller.as_mut()?.next_poll(until_ns, &mut self.host)?;
        let schedule = &self.host.schedule;
        if schedule.relative(poll.at_ns) >= 0 && schedule.end_ns.get().is_none() {
            self.notes.poll(&poll, &schedule.scenario, self.host.settings().shortest_poll_ns()?);
        }
        Some(poll.at_ns)
    }
}

impl Host {
    fn settings(&self) -> &ClockSettings {
        &self.schedule.scenario.machines[self.machine].clock
    }

    /// What the clock says at an absolute time, with the bound of its daemon.
    fn claim(&self, bound: Option<&Bound>, now_ns: u64) -> Result<Claim, ClockError> {
        let (mut middle_ns, mut measured_ns) = (self.local_ns(now_ns), 0);
        if let Some(bound) = bound {
            let interval = bound.read(middle_ns, PROVIDER)?.interval;
            measured_ns = (interval.latest().micros() - interval.earliest().micros()) * 500;
            middle_ns = interval.earliest().micros() * 1_000 + measured_ns;
        }
        let then = self.schedule.relative(now_ns);
        let offset_ns = self.settings().offset_ns(then);
        let reached_ns = (offset_ns.abs() + then.min(0) / GLIDE).max(0);
        let error_ns =
            middle_ns.wrapping_sub(now_ns).cast_signed() + offset_ns.signum() * reached_ns;
        let epsilon_ns = self.settings().epsilon_at(then).map_or(measured_ns, i64::unsigned_abs);
        Ok(Claim { error_ns, epsilon_ns })
    }

    /// When a datagram of a poll arrives. Of all losses, only those of `change` affect polls.
    fn carry(&mut self, [from, to]: [usize; 2], at_ns: u64) -> Option<u64> {
        let Scenario { network, machines, .. } = &self.schedule.scenario;
        let route =
            self.schedule.route([from, to].map(|at| machines[at].region), Some([from, to]), at_ns);
        let loss = network.on(route, Quantity::Loss, 0.0);
        let arrival_ns = at_ns + network.delay_ns(route, &mut self.rng);
        (loss <= 0.0 || self.rng.random::<f64>() >= loss).then_some(arrival_ns)
    }

    fn start_daemon(&mut self, is_warm: bool) -> Option<Poller> {
        let ClockSettings { poll_ns, applied_ppm, evict, spans, .. } = *self.settings();
        let poll_ns = poll_ns?.unsigned_abs();
        let scenario = &self.schedule.scenario;
        let masters = scenario.all(Role::Master).map(|(_, master)| master.to_string()).collect();
        let usual = DaemonConfig::new(masters, self.rng.random());
        let answer_within_ns =
            usual.answer_within_ns.max(5 * scenario.network.longest_ns().unsigned_abs());
        // Machines were not switched on together, so their polls are out of step.
        let warm_ns =
            (WARM_UP_POLLS * poll_ns).max(120_000_000_000) + self.rng.random_range(0..poll_ns);
        let config =
            DaemonConfig { poll_ns, drift_ppm: applied_ppm, evict, answer_within_ns, ..usual };
        let start_ns = self.schedule.now_ns() - if is_warm { warm_ns } else { 0 };
        Some(Poller::new(Daemon::new(config).spanning(spans), start_ns))
    }
}

impl Environment for Host {
    fn local_ns(&self, at_ns: u64) -> u64 {
        at_ns.saturating_add_signed(self.settings().gained_ns(self.schedule.relative(at_ns)))
    }

    fn ask(&mut self, master: usize, at_ns: u64) -> Option<(u64, Content)> {
        let (schedule, own) = (self.schedule.clone(), self.machine);
        let index = self.first_master + master;
        let asked_ns = self.carry([own, index], at_ns)?;
        let then = schedule.relative(asked_ns);
        let is_lost = |it: &_| matches!(it, Happening::MastersLost(lost) if lost.contains(&index));
        if schedule
            .has(then, |it| is_lost(it) || it.separates(own, index) || it.separates(index, own))
            || schedule.scenario.machines[index].clock.paused_for_ns(then) > 0
        {
            return None;
        }
        let content = claim_of_master(&schedule.scenario, index, then)
            .map(|claim| claim.ends_ns().map(|ns| asked_ns.saturating_add_signed(ns)).into());
        Some((self.carry([index, own], asked_ns)?, content))
    }

    fn tuning(&self, at_ns: u64) -> Option<(u64, u32)> {
        self.settings().tuning_at(self.schedule.relative(at_ns))
    }

    fn awake_ns(&self, at_ns: u64) -> u64 {
        at_ns + self.settings().paused_for_ns(self.schedule.relative(at_ns))
    }
}

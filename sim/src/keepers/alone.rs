//! The scenario `keepers`: cluster time without Paxos, so that a run can have minutes of faults.
//!
//! An oracle stands for the root group. It changes the list as early as T12 permits. In every
//! second run, the keepers steer as badly as T9 permits.

use super::fleet::{Event, Fleet, SECOND, Wait};
use crate::surroundings::Party;
use proto::NodeId;
use rand::RngExt;
use rand::seq::{IndexedRandom, IteratorRandom};
use std::collections::{BTreeMap, BTreeSet};
use truetime::SeededRng;
use truetime::Timestamp;
use truetime::cluster::{Keepers, Stored, Trial};

pub(super) const MS: u64 = SECOND / 1_000;
const START_NS: u64 = 1_700_000_000 * SECOND;
const FAULTS_NS: u64 = 70 * SECOND;
/// After the faults, the list may need eight changes.
const RECOVERY_NS: u64 = 90 * SECOND;
const LOOK_EVERY_NS: u64 = 110 * MS;
const SERVERS: u32 = 6;

#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    /// The root group gets other voters.
    Voters,
    Reboot,
    PowerCut,
    /// The process stops, and its oscillator runs on.
    Stop,
    Suspension,
    Partition,
    /// A server's calls fail, but it answers those of others.
    OneWay,
    SlowDisk,
    WallStep,
    /// A server returns with an empty disk and a new number.
    LostDisk,
    OldDisk,
    /// The link between two keepers fails.
    CutLink,
    /// A machine stands still with all its clocks.
    Pause,
    /// A keeper and a server that may join the list fail for good.
    LostZone,
}

#[rustfmt::skip]
const FAULTS: [Fault; 13] = {
    use Fault::*;
    [Voters, Voters, Reboot, PowerCut, PowerCut, Stop, Suspension, Partition, OneWay, SlowDisk, WallStep, LostDisk, OldDisk]
};

pub(super) enum Step {
    Machine(Party, Event),
    Boot(NodeId),
    /// A time daemon advances a wall clock.
    Correct(Party, u64),
}

/// The times at which the faults of a machine end.
#[derive(Clone, Copy, Default)]
pub(super) struct Until {
    pub stopped: u64,
    parted: u64,
    unable_to_call: u64,
    disk_stalled: u64,
}

pub(super) struct Alone {
    pub fleet: Fleet,
    /// Each fault, with its time since the start.
    pub faults: Vec<(u64, Fault, NodeId)>,
    pub events: u64,
    pub changes: u64,
    queue: BTreeMap<(u64, u64), Step>,
    pub trip_ns: u64,
    /// Two keepers that do not reach each other.
    pub cut_link: BTreeSet<Party>,
    /// Whether a machine gets a random date when it boots.
    pub draws_dates: bool,
    until: BTreeMap<Party, Until>,
    /// The root group's voters, and its row with the timestamp.
    pub voters: BTreeSet<u32>,
    row: (Keepers, Timestamp),
    is_faulty: bool,
    /// An earlier state of each disk.
    copies: BTreeMap<NodeId, Stored>,
}

/// A checker, its rule, and what it has found.
pub(super) type Finding = (&'static str, &'static str, String);

impl Alone {
    pub fn new(mut rng: SeededRng, fault: Option<proto::plant::Fault>) -> Alone {
        let trip_ns = *[MS * 2 / 5, MS * 2 / 5, MS / 20, 80 * MS, 400 * MS]
            .choose(&mut rng)
            .expect("not empty");
        let trial = Trial { fault, is_wild: rng.random(), is_hasty: rng.random() };
        let (faults, queue, until, row, copies) = Default::default();
        let mut alone = Alone {
            fleet: Fleet::new(START_NS, rng, trial),
            faults,
            events: 0,
            changes: 0,
            queue,
            trip_ns,
            cut_link: BTreeSet::new(),
            draws_dates: true,
            until,
            voters: [1, 2, 3].into(),
            row,
            is_faulty: false,
            copies,
        };
        (1..=SERVERS)
            .map(NodeId)
            .map(Party::Server)
            .chain([1, 2].map(Party::Client))
            .for_each(|party| alone.add(party));
        alone
    }

    fn add(&mut self, party: Party) {
        let hardware = self.fleet.draw_hardware();
        self.fleet.add(party, hardware);
        if let Party::Server(node) = party {
            self.schedule(0, Step::Boot(node));
        }
    }

    pub fn elapsed_ns(&self) -> u64 {
        self.fleet.now_ns - START_NS
    }

    /// Runs the faults, and then checks that the clock recovers.
    pub fn run(&mut self) -> Result<(), Finding> {
        let kinds = if self.fleet.rng.random_ratio(1, 3) { &FAULTS[..1] } else { &FAULTS };
        self.run_for(8 * SECOND)?;
        self.is_faulty = true;
        while self.elapsed_ns() < FAULTS_NS {
            let fault = *kinds.choose(&mut self.fleet.rng).expect("not empty");
            self.inject(fault)?;
            let pause_ns = self.fleet.rng.random_range(SECOND..9 * SECOND);
            self.run_for(pause_ns)?;
        }
        self.fleet.calm();
        self.recover()
    }

    /// Founds three keepers that agree, on hosts with right wall clocks.
    pub fn found_calmly(&mut self) -> Result<(), Finding> {
        (self.draws_dates, self.fleet.trial.is_hasty) = (false, false);
        self.fleet.calm();
        self.recover()
    }

    /// Runs until all is well for five seconds.
    pub fn recover(&mut self) -> Result<(), Finding> {
        self.is_faulty = false;
        let (late_ns, mut well) = (self.fleet.now_ns + RECOVERY_NS, 0);
        while well < 5 {
            self.run_for(SECOND)?;
            well = match self.trouble() {
                Some(trouble) if self.fleet.now_ns > late_ns => {
                    return Err(("progress", "T11", trouble));
                }
                Some(_) => 0,
                None => well + 1,
            };
        }
        Ok(())
    }

    fn trouble(&mut self) -> Option<String> {
        let (keepers, now_ns) = (self.fleet.keepers(), self.fleet.now_ns);
        let has_voters = keepers.members.keys().eq(&self.voters) && keepers.sides.is_empty();
        if !has_voters || self.row.0.number > keepers.number {
            return Some(format!("the voters are {:?}, but the list is {keepers:?}", self.voters));
        }
        if self.until.values().any(|until| {
            until.stopped.max(until.parted).max(until.unable_to_call).max(until.disk_stalled)
                > now_ns
        }) {
            return Some("a fault lasts".into());
        }
        for node in Vec::from_iter(self.fleet.servers.keys().copied()) {
            match self.fleet.read(Party::Server(node)) {
                Ok(now) if now.interval.epsilon_us() * 1_000 <= self.trip_ns * 6 / 10 + 2 * MS => {}
                other => return Some(format!("{node} has no narrow bound: {other:?}")),
            }
        }
        self.fleet.trouble()
    }

    pub fn schedule(&mut self, after_ns: u64, step: Step) {
        self.events += 1;
        self.queue.insert((self.fleet.now_ns + after_ns, self.events), step);
    }

    pub fn until(&mut self, party: Party) -> &mut Until {
        self.until.entry(party).or_default()
    }

    pub fn is_awake(&mut self, party: Party) -> bool {
        self.until(party).stopped <= self.fleet.now_ns
    }

    pub fn run_for(&mut self, time_ns: u64) -> Result<(), Finding> {
        for _ in 0..time_ns / LOOK_EVERY_NS {
            let end_ns = self.fleet.now_ns + LOOK_EVERY_NS;
            self.send();
            while let Some(next) = self.queue.first_entry().filter(|next| next.key().0 <= end_ns) {
                let ((at_ns, _), step) = next.remove_entry();
                self.fleet.now_ns = at_ns;
                self.take(step);
                self.send();
            }
            self.fleet.now_ns = end_ns;
            let mut parties = Vec::from_iter(self.fleet.machines.keys().copied());
            parties.retain(|party| self.is_awake(*party));
            parties.repeat(2).into_iter().for_each(|party| drop(self.fleet.read(party)));
            self.lead();
            self.fleet
                .breach
                .take()
                .map_or(Ok(()), |breach| Err(("cluster_time", "T7", breach)))?;
        }
        Ok(())
    }

    fn take(&mut self, step: Step) {
        match step {
            Step::Machine(party, _) if !self.is_awake(party) => {
                let left_ns = self.until(party).stopped - self.fleet.now_ns;
                self.schedule(left_ns, step);
            }
            Step::Machine(party, event) => self.fleet.handle(party, event),
            Step::Boot(node) => {
                let hardware = self.fleet.draw_hardware();
                let machine = self.fleet.machine(Party::Server(node));
                (machine.hardware, machine.slept_ns) = (hardware, 0);
                if self.draws_dates {
                    self.fleet.step_wall(node);
                }
                self.fleet.start(node);
            }
            Step::Correct(party, by_ns) => {
                let error_ns = self.fleet.machine(party).wall_step_ns + by_ns.cast_signed();
                self.fleet.set_wall(party, error_ns);
            }
        }
    }

    fn send(&mut self) {
        let now_ns = self.fleet.now_ns;
        for (wait, to, event) in std::mem::take(&mut self.fleet.out) {
            let after_ns = match wait {
                Wait::Time(ns) => ns,
                Wait::Disk => MS + self.until(to).disk_stalled.saturating_sub(now_ns),
                Wait::Network(from) if self.cut_link == [from, to].into() => continue,
                Wait::Network(from)
                    if (self.until(from).parted > now_ns) != (self.until(to).parted > now_ns) =>
                {
                    continue;
                }
                Wait::Network(from)
                    if self.until(from).unable_to_call > now_ns
                        && matches!(event, Event::Asked(..)) =>
                {
                    continue;
                }
                Wait::Network(_) if self.is_faulty && self.fleet.rng.random_ratio(1, 20) => {
                    self.fleet.rng.random_range(0..700 * MS)
                }
                Wait::Network(_) => self.trip_ns * self.fleet.rng.random_range(45..55) / 100,
            };
            self.schedule(after_ns, Step::Machine(to, event));
        }
    }

    /// Lets any server with a bound act as the leader of the root group.
    fn lead(&mut self) -> Option<()> {
        let leader = self.fleet.servers.keys().copied().choose(&mut self.fleet.rng)?;
        let now = self
            .is_awake(Party::Server(leader))
            .then(|| self.fleet.read(Party::Server(leader)))?
            .ok()?;
        let ((row, at), was_named) = (&self.row, self.fleet.keepers().number >= self.row.0.number);
        let (known, next) = self.fleet.with(leader, |time, local_ns| {
            time.committed(row, *at, local_ns);
            (time.keepers().number, time.next_list(&self.voters, local_ns))
        })?;
        if let Some(next) = next.filter(|next| next.number > row.number) {
            (self.row, self.changes) = ((next, now.interval.latest()), self.changes + 1);
        } else if known == row.number && !was_named && self.is_faulty && self.fleet.rng.random() {
            // The old keepers do not hear of the change.
            let side = Vec::from_iter(
                self.voters.iter().copied().chain([leader.0]).map(NodeId).map(Party::Server),
            );
            self.part(&side);
        }
        Some(())
    }

    pub fn part(&mut self, side: &[Party]) {
        let end_ns = self.fleet.now_ns + self.fleet.rng.random_range(2 * SECOND..12 * SECOND);
        self.until.values_mut().for_each(|until| until.parted = 0);
        side.iter().for_each(|party| self.until(*party).parted = end_ns);
    }

    fn reboot(&mut self, node: NodeId) {
        if self.fleet.servers[&node].time.is_some() {
            self.fleet.crash(node);
            let down_ns = *[SECOND / 10, SECOND / 10, SECOND, 6 * SECOND]
                .choose(&mut self.fleet.rng)
                .expect("not empty");
            self.schedule(down_ns, Step::Boot(node));
        }
    }

    pub fn inject(&mut self, fault: Fault) -> Result<(), Finding> {
        let (all, keepers) = (
            Vec::from_iter(self.fleet.servers.keys().copied()),
            self.fleet.keepers().members.clone(),
        );
        let keepers =
            Vec::from_iter(all.iter().copied().filter(|node| keepers.contains_key(&node.0)));
        let rng = &mut self.fleet.rng;
        let (node, for_ns) =
            (*keepers.choose(rng).unwrap_or(&all[0]), rng.random_range(SECOND / 10..12 * SECOND));
        let (party, end_ns, count) = (
            Party::Server(node),
            self.fleet.now_ns + for_ns,
            if rng.random_ratio(1, 4) { 5 } else { 3 },
        );
        let copy = self
            .copies
            .entry(node)
            .or_insert_with(|| self.fleet.servers[&node].disk.clone())
            .clone();
        match fault {
            Fault::Voters => self.voters = all.sample(rng, count).map(|node| node.0).collect(),
            Fault::Reboot => self.reboot(node),
            Fault::PowerCut => keepers.into_iter().for_each(|node| self.reboot(node)),
            Fault::Partition => {
                let side = self.fleet.machines.keys().copied().sample(rng, count);
                self.part(&side);
            }
            Fault::Stop | Fault::Suspension if !self.is_awake(party) => return Ok(()),
            Fault::Stop => self.until(party).stopped = end_ns,
            Fault::Suspension => {
                self.fleet.interrupt(node);
                self.fleet.machine(party).slept_ns += for_ns;
                self.until(party).stopped = end_ns;
            }
            Fault::OneWay => self.until(party).unable_to_call = end_ns,
            Fault::SlowDisk => self.until(party).disk_stalled = end_ns,
            Fault::CutLink => {
                self.cut_link =
                    keepers.sample(&mut self.fleet.rng, 2).copied().map(Party::Server).collect()
            }
            Fault::Pause | Fault::LostZone => unreachable!("only an episode has this fault"),
            Fault::WallStep => self.fleet.step_wall(node),
            // Only salvage repairs a lost majority, and only peers can expose an old disk (Y2).
            Fault::LostDisk | Fault::OldDisk if self.trouble().is_some() => return Ok(()),
            Fault::LostDisk => {
                let new = all[all.len() - 1].0 + 1;
                self.fleet.remove(party);
                self.add(Party::Server(NodeId(new)));
                self.voters = &self.voters ^ &BTreeSet::from([node.0, new]);
            }
            Fault::OldDisk => {
                self.reboot(node);
                self.fleet.servers.entry(node).or_default().disk = copy;
            }
        }
        self.faults.push((self.elapsed_ns(), fault, node));
        if let Fault::OldDisk = fault { self.run_for(12 * SECOND) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;
    use truetime::Status;

    const FIRST: Party = Party::Server(NodeId(1));

    /// Three keepers that agree. The wall clocks are right.
    fn calm(seed: u64) -> Alone {
        println!("seed {seed}");
        let mut alone =
            Alone { trip_ns: MS * 2 / 5, ..Alone::new(SeededRng::seed_from_u64(seed), None) };
        alone.found_calmly().unwrap();
        alone
    }

    /// The median ε of the first server in microseconds. It and a client must never lack a bound.
    fn median_us(alone: &mut Alone, seconds: u64) -> u64 {
        let mut all = Vec::from_iter((0..seconds * SECOND / LOOK_EVERY_NS).map(|_| {
            alone.run_for(LOOK_EVERY_NS).unwrap();
            alone.fleet.read(Party::Client(1)).unwrap();
            alone.fleet.read(FIRST).unwrap().interval.epsilon_us()
        }));
        all.sort_unstable();
        all[all.len() / 2]
    }

    #[test]
    fn a_rolling_restart_and_a_dead_keeper_cost_no_bound() {
        for mut alone in (0..5).map(calm) {
            assert!(median_us(&mut alone, 10) < 600);
            for node in [2, 3, 2].map(NodeId) {
                alone.fleet.crash(node);
                alone.fleet.start(node);
                median_us(&mut alone, 5);
            }
            alone.fleet.crash(NodeId(3));
            assert!(median_us(&mut alone, 10) < 1_000);
        }
    }

    #[test]
    fn restarts_of_all_servers_stay_near_the_wall_clocks() {
        let mut alone = calm(0);
        for _ in 0..5 {
            for node in (1..=SERVERS).map(NodeId) {
                alone.fleet.crash(node);
                alone.fleet.start(node);
            }
            alone.run_for(8 * SECOND).unwrap();
            let now = alone.fleet.read(FIRST).unwrap().interval;
            assert!((now.latest().micros() * 1_000).abs_diff(alone.fleet.now_ns) < 10 * MS);
        }
    }

    #[test]
    fn a_wrong_oscillator_is_evicted_until_it_keeps_pace() {
        for ppm in [-2_000, 2_000] {
            let (mut alone, wrong) = (calm(1), Party::Server(NodeId(3)));
            let (since_ns, local_ns) = (alone.fleet.now_ns, alone.fleet.local_ns(wrong));
            alone.fleet.machine(wrong).hardware = Box::new(move |at_ns| {
                let gained_ns = (at_ns - since_ns).min(20 * SECOND) as i64 / 1_000_000 * ppm;
                [(local_ns + at_ns - since_ns).saturating_add_signed(gained_ns), at_ns]
            });
            while alone.fleet.now_ns < since_ns + 30 * SECOND {
                let found = alone.run_for(LOOK_EVERY_NS);
                if (2..20).contains(&((alone.fleet.now_ns - since_ns) / SECOND)) {
                    assert!(found.unwrap_err().2.starts_with("n3: "));
                    assert_eq!(alone.fleet.read(wrong).unwrap_err().status, Status::Broken);
                    assert!(alone.fleet.read(FIRST).unwrap().interval.epsilon_us() < 1_000);
                }
            }
            alone.recover().unwrap();
        }
    }
}

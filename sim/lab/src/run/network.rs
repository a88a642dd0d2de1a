//! The links between the processes of a scenario.

use super::clock::{PhysicalClock, Schedule};
use super::ordering::{ProcessClock, widen_read};
use crate::scenario::{Happening, Machine, Quantity, Role, Route};
use parking_lot::Mutex;
use proto::NodeId;
use proto::operation::Call;
use rand::RngExt;
use sim::keepers::Hardware;
use sim::world::World;
use sim::world::stream;
use sim::{Party, Surroundings};
use spanserver::group::Group;
use std::collections::BTreeMap;
use std::sync::Arc;
use truetime::SeededRng;
use truetime::Timestamp;
use truetime::{ClockError, Status};

/// The client that sets the cluster up. It is beside the first server, and no fault affects it.
pub const OPERATOR: Party = Party::Client(0);

/// The numbers of random streams. The world uses lower ones.
const JITTER_STREAM: u64 = 100_000;
const LOSS_STREAM: u64 = 100_001;
pub const FIRST_CLOCK_STREAM: u64 = 101_000;

/// The process that runs on a machine. A time master has none.
pub fn party(machine: &Machine) -> Option<Party> {
    match machine.role {
        Role::Server => Some(Party::Server(NodeId(machine.number))),
        Role::Client => Some(Party::Client(machine.number)),
        Role::Master => None,
    }
}

pub struct Links {
    schedule: Arc<Schedule>,
    pub clocks: BTreeMap<Party, ProcessClock>,
    pub machines: BTreeMap<Party, usize>,
    rng: Mutex<SeededRng>,
    losses: Mutex<SeededRng>,
    /// When the last message of each link arrives. Like TCP, a link keeps the order.
    last_ns: Mutex<BTreeMap<(Party, Party), u64>>,
}

impl Links {
    pub fn new(schedule: Arc<Schedule>, seed: u64) -> Links {
        let all = schedule.scenario.machines.iter().enumerate();
        let machines: BTreeMap<Party, usize> =
            all.filter_map(|(index, it)| Some((party(it)?, index))).collect();
        let mut clocks = BTreeMap::from([(OPERATOR, ProcessClock::new(schedule.clone(), None))]);
        for (party, index) in &machines {
            let physical = PhysicalClock::new(
                schedule.clone(),
                *index,
                stream(seed, FIRST_CLOCK_STREAM + *index as u64),
            );
            clocks.insert(*party, ProcessClock::new(schedule.clone(), Some(physical)));
        }
        Links {
            schedule,
            clocks,
            machines,
            rng: Mutex::new(stream(seed, JITTER_STREAM)),
            losses: Mutex::new(stream(seed, LOSS_STREAM)),
            last_ns: Mutex::default(),
        }
    }

    /// Gives all machines cluster time. Their errors then lie in their oscillators and wall clocks.
    pub fn keep_cluster_time(&self, world: &mut World) {
        let hardware = |party: &Party| -> Hardware {
            let (schedule, machine) = (self.schedule.clone(), self.machines.get(party).copied());
            Box::new(move |at_ns| {
                let Some(clock) = machine.map(|index| &schedule.scenario.machines[index].clock)
                else {
                    return [at_ns; 2];
                };
                let then = schedule.relative(at_ns);
                [clock.drifted_ns(then), clock.offset_ns(then) + clock.gained_ns(then)]
                    .map(|ns| at_ns.saturating_add_signed(ns))
            })
        };
        let clocks = world.keep_cluster_time(
            self.clocks.keys().map(|party| (*party, Some(hardware(party)))).collect(),
        );
        self.clocks
            .values()
            .zip(clocks)
            .for_each(|(process, clock)| process.0.lock().cluster = Some(clock));
    }

    pub fn region(&self, party: Party) -> usize {
        let scenario = &self.schedule.scenario;
        match party {
            Party::Oracle => scenario.oracle_region,
            _ => scenario.machines[self.machines.get(&party).copied().unwrap_or(0)].region,
        }
    }

    /// The machine whose side of a partition a party is on. For the oracle, that is the first
    /// machine of its region.
    fn side(&self, party: Party) -> Option<usize> {
        let scenario = &self.schedule.scenario;
        match party {
            Party::Oracle => {
                scenario.machines.iter().position(|it| it.region == scenario.oracle_region)
            }
            _ => self.machines.get(&party).copied(),
        }
    }

    /// Whether a message that leaves now is lost between two machines.
    fn loses(&self, route: Route) -> bool {
        let Route { machines: Some([from, to]), at_ns, .. } = route else { return false };
        let network = &self.schedule.scenario.network;
        let draws = |share: f64| share > 0.0 && self.losses.lock().random_bool(share);
        at_ns >= 0 && draws(network.on(route, Quantity::Loss, network.loss).min(1.0))
            || self.schedule.has(at_ns, |what| match what {
                Happening::Loss(share) => draws(*share),
                other => other.separates(from, to),
            })
    }

    /// The first time from `at_ns` on at which a party is not paused.
    pub fn awake_ns(&self, party: Party, at_ns: u64) -> u64 {
        let clock =
            self.machines.get(&party).map(|index| &self.schedule.scenario.machines[*index].clock);
        at_ns + clock.map_or(0, |clock| clock.paused_for_ns(self.schedule.relative(at_ns)))
    }
}

impl Surroundings for Links {
    fn doubt(&self, node: NodeId, doubt: Option<&(Status, String)>) {
        if let Some(physical) = &mut self.clocks[&Party::Server(node)].0.lock().physical {
            physical.doubt = doubt.cloned().map(|(status, reason)| ClockError {
                status,
                reason,
                provider: super::clock::PROVIDER,
            });
        }
    }

    fn carry(&self, from: Party, to: Party) -> Option<u64> {
        let scenario = &self.schedule.scenario;
        let now_ns = self.schedule.now_ns();
        let sides = self.side(from).zip(self.side(to));
        let regions = [from, to].map(|party| self.region(party));
        let route = self.schedule.route(regions, sides.map(Into::into), now_ns);
        if self.loses(route) {
            return None;
        }
        let delay_ns = scenario.network.delay_ns(route, &mut *self.rng.lock());
        let mut last_ns = self.last_ns.lock();
        let arrival_ns = last_ns.entry((from, to)).or_default();
        *arrival_ns = self.awake_ns(to, self.awake_ns(from, now_ns) + delay_ns).max(*arrival_ns);
        let time = match from {
            Party::Oracle => Timestamp::from_micros(now_ns / 1_000),
            _ => self.clocks[&from].0.lock().time,
        };
        if let Some(receiver) = self.clocks.get(&to) {
            receiver.0.lock().expect(*arrival_ns, time);
        }
        Some(*arrival_ns - now_ns)
    }

    fn admit(&self, client: u32, node: NodeId, replica: &Group, call: &mut Call) -> bool {
        let Some(until) = self.clocks[&Party::Client(client)].0.lock().uncertain_until else {
            return true;
        };
        // A server without a time refuses the request by itself.
        let now = self.clocks[&Party::Server(node)].0.lock().now();
        now.ok().is_none_or(|now| widen_read(call, replica, now.latest(), until))
    }
}

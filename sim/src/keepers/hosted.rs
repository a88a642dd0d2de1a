//! Runs the fleet on a world's network and disks. The keepers follow the voters of the first group.

use super::fleet::{Event, Fleet, Hardware, SECOND, Wait};
use crate::history::Violation;
use crate::node::Action;
use crate::surroundings::Party;
use crate::world::{World, stream};
use parking_lot::{Mutex, MutexGuard};
use proto::{Key, NodeId, root_rows};
use rand::RngExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use truetime::cluster::{Keepers, Trial};
use truetime::{Clock, ClockError, Reading, TrueTime};
use txn::client::ClientConfig;

/// The keepers start this long before the world.
const WARM_UP_NS: u64 = 15 * SECOND;
/// The clock must recover within this time after the last fault.
const RECOVERY_NS: u64 = 30 * SECOND;
/// What the age of answers and the distance between keepers add to ε.
const AGED_EPSILON_US: u64 = 5_000;
/// The number of the first client that changes the list.
const FIRST_CLIENT: u64 = 1 << 21;

/// A world's fleet.
#[derive(Clone)]
pub(crate) struct Hosted {
    fleet: Arc<Mutex<Fleet>>,
    absolute_ns: Arc<AtomicU64>,
    /// The lists that may still be committed. The task that commits one has a clone.
    proposed: Arc<Mutex<Vec<Keepers>>>,
}

/// The clock of one machine.
#[derive(Clone)]
pub struct FleetClock {
    fleet: Arc<Mutex<Fleet>>,
    absolute_ns: Arc<AtomicU64>,
    party: Party,
}

fn at_present<'f>(fleet: &'f Mutex<Fleet>, absolute_ns: &AtomicU64) -> MutexGuard<'f, Fleet> {
    let mut fleet = fleet.lock();
    fleet.now_ns = absolute_ns.load(Relaxed);
    fleet
}

impl Clock for FleetClock {
    fn read(&self) -> Result<Reading, ClockError> {
        at_present(&self.fleet, &self.absolute_ns).read(self.party)
    }
}

impl FleetClock {
    /// The highest `earliest` so far, in nanoseconds (T14).
    pub fn true_ns(&self) -> u64 {
        self.fleet.lock().highest.micros() * 1_000
    }
}

impl Hosted {
    pub fn fleet(&self) -> MutexGuard<'_, Fleet> {
        at_present(&self.fleet, &self.absolute_ns)
    }

    fn clock(&self, party: Party) -> FleetClock {
        FleetClock { fleet: self.fleet.clone(), absolute_ns: self.absolute_ns.clone(), party }
    }

    /// Whether each list that may be in force has a quorum among these nodes.
    pub fn has_majority(&self, is_well: impl Fn(NodeId) -> bool) -> bool {
        let (fleet, proposed) = (self.fleet(), self.proposed.lock());
        let mut lists = proposed
            .iter()
            .filter(|list| list.number > fleet.keepers().number)
            .chain([fleet.keepers()]);
        lists.all(|list| list.is_quorum(|node| is_well(NodeId(node))))
    }
}

impl World {
    /// Starts cluster time on these machines, and returns their clocks. A machine without hardware
    /// gets a random oscillator. Call this before the first event.
    pub fn keep_cluster_time(
        &mut self,
        machines: Vec<(Party, Option<Hardware>)>,
    ) -> Vec<FleetClock> {
        let (start_ns, absolute_ns) = (self.now_ns(), self.absolute());
        absolute_ns.store(start_ns - WARM_UP_NS, Relaxed);
        let mut fleet = Fleet::new(
            self.now_ns(),
            stream(self.seed, 66),
            Trial {
                fault: super::planted(),
                is_wild: false,
                is_hasty: self.surroundings.is_none(),
            },
        );
        let parties = Vec::from_iter(machines.iter().map(|(party, _)| *party));
        for (party, hardware) in machines {
            let hardware = hardware.unwrap_or_else(|| fleet.draw_hardware());
            fleet.add(party, hardware);
        }
        let voters = self
            .calls
            .lock()
            .replicas
            .get(&self.groups[0])
            .cloned()
            .unwrap_or_else(|| (1..=self.options.founders).map(NodeId).collect());
        let keepers = Keepers {
            number: 1,
            members: voters.iter().map(|node| (node.0, String::new())).collect(),
            ..Keepers::default()
        };
        fleet.servers.values_mut().for_each(|server| server.disk.keepers = keepers.clone());
        self.node_ids().into_iter().for_each(|node| fleet.start(node));
        let hosted =
            Hosted { fleet: Arc::new(Mutex::new(fleet)), absolute_ns, proposed: Arc::default() };
        let clocks = parties.into_iter().map(|party| hosted.clock(party)).collect();
        self.keepers = Some(hosted);
        while self.next(start_ns - 1).expect("nothing has read a clock") {}
        self.absolute().store(start_ns, Relaxed);
        clocks
    }

    /// Replaces the clocks of all servers, and of all later clients.
    pub(crate) fn use_cluster_time(&mut self) {
        let clocks = self.keep_cluster_time(
            self.node_ids().into_iter().map(|node| (Party::Server(node), None)).collect(),
        );
        for (node, clock) in self.node_ids().into_iter().zip(clocks) {
            self.install_clock(node, Box::new(move || TrueTime::new(clock.clone())));
        }
    }

    /// The clock of a new client, unless a laboratory brings its own.
    pub(crate) fn cluster_clock(&self, client: Party) -> Option<TrueTime> {
        let hosted = self.keepers.as_ref().filter(|_| self.surroundings.is_none())?;
        let mut fleet = hosted.fleet();
        let hardware = fleet.draw_hardware();
        fleet.add(client, hardware);
        fleet.connect(client, 2_000 * self.options.client_latency_us.1);
        Some(TrueTime::new(hosted.clock(client)))
    }

    /// The options, with the ε that the servers can have.
    pub(crate) fn options_in_effect(&self) -> crate::options::Options {
        let mut options = self.options.clone();
        if self.keepers.is_some() {
            options.epsilon_us = options.latency_us.1 + AGED_EPSILON_US;
        }
        options
    }

    /// The time against which checkers judge timestamps (T14).
    pub fn true_ns(&self) -> u64 {
        self.keepers
            .as_ref()
            .map_or(self.now_ns(), |hosted| hosted.fleet().highest.micros() * 1_000)
    }

    /// Schedules the fleet's events, and judges its readings.
    pub(crate) fn serve_fleet(&mut self) -> Result<(), Violation> {
        let Some(hosted) = &self.keepers else { return Ok(()) };
        let (out, breach) = {
            let fleet = &mut *hosted.fleet();
            (std::mem::take(&mut fleet.out), fleet.breach.take())
        };
        for (wait, to, event) in out {
            let after_ns = match (wait, to) {
                (Wait::Time(ns), _) => Some(ns),
                (Wait::Network(from), _) => self.delays(from, to).first().copied(),
                (Wait::Disk, Party::Server(node)) => Some(self.sync_ns(node)),
                (Wait::Disk, _) => unreachable!("only a server has a disk"),
            };
            if let Some(after_ns) = after_ns {
                self.schedule(after_ns, Action::Fleet(to, event));
            }
        }
        self.judge(
            breach.map_or(Ok(()), |breach| Err(Violation::new("cluster_time", "T7", breach))),
        )
    }

    /// For a recording, reads all servers' clocks. True time then advances evenly.
    pub(crate) fn record_true_time(&self) {
        if let Some(hosted) = self.keepers.as_ref().filter(|_| self.surroundings.is_some()) {
            let bounded = self
                .servers()
                .filter(|(node, _)| hosted.fleet().read(Party::Server(*node)).is_ok())
                .count();
            if bounded > 0 {
                self.record(|recording| recording.true_time(self.now_ns(), self.true_ns()));
            }
        }
    }

    pub(crate) fn fleet_event(&mut self, party: Party, event: Event) {
        if let Party::Server(node) = party {
            match event {
                Event::Asked(..) if self.refuses_calls(node) || self.has_old_disk(node) => return,
                Event::Tick if self.leader(self.groups[0]) == Some(node) => {
                    _ = self.follow_voters(node)
                }
                _ => {}
            }
        }
        if let Some(hosted) = &self.keepers {
            hosted.fleet().handle(party, event);
        }
    }

    /// Turns some stops of a process into pauses of its machine. A paused keeper could make all
    /// reads stale (T22), so the scenario `keepers` has that fault instead.
    pub(crate) fn resume_in_fleet(&mut self, node: NodeId) {
        let Some(hosted) = self.keepers.as_ref().filter(|_| self.surroundings.is_none()) else {
            return;
        };
        let mut fleet = hosted.fleet();
        let is_proposed =
            hosted.proposed.lock().iter().any(|list| list.members.contains_key(&node.0));
        if !is_proposed && !fleet.may_keep_time(node) && fleet.rng.random() {
            fleet.resume_paused(Party::Server(node));
        }
    }

    /// Ends a node's process. The timers of its machine must survive a pause.
    pub(crate) fn crash_in_fleet(&mut self, node: NodeId) {
        let Some(hosted) = &self.keepers else { return };
        hosted.fleet().crash(node);
        for action in self.node(node).stalled.take().into_iter().flatten() {
            if let Action::Fleet(_, Event::Tick | Event::Ask) = action {
                self.schedule(0, action);
            }
        }
    }

    /// Starts the commit of the next list, unless one is under way.
    fn follow_voters(&mut self, leader: NodeId) -> Option<()> {
        let hosted = self
            .keepers
            .as_ref()
            .filter(|hosted| Arc::strong_count(&hosted.proposed) == 1)?
            .clone();
        let voters = self
            .replica(leader, self.groups[0])?
            .configuration()
            .1
            .voters
            .iter()
            .map(|node| node.0)
            .collect();
        let next =
            hosted.fleet().with(leader, |time, local_ns| time.next_list(&voters, local_ns))??;
        hosted.proposed.lock().push(next.clone());
        let port = self.port_with(self.node_ids(), self.nodes[&leader].clock.clone());
        let config = ClientConfig { operation_ms: 3_000, ..ClientConfig::of_cluster() };
        let client = crate::workloads::worker::client(
            &port,
            &self.options,
            FIRST_CLIENT + u64::from(port.number),
            config,
        );
        let key = if self.options.moves() {
            root_rows::key(root_rows::KEEPERS, b"")
        } else {
            Key::from("~keepers")
        };
        self.note(|| format!("{leader} proposes the keepers {:?}", next.members.keys()));
        self.spawn(Box::pin(async move {
            if let Ok(Some((keepers, at))) =
                spanserver::keepers::advance(&client, &key, next.number - 1, Some(&next)).await
            {
                hosted
                    .fleet()
                    .with(leader, |time, local_ns| time.committed(&keepers, at, local_ns));
            }
        }));
        Some(())
    }

    /// Whether the world has cluster time.
    pub fn has_cluster_time(&self) -> bool {
        self.keepers.is_some()
    }

    /// What cluster time lacks for its recovery.
    pub fn time_trouble(&self) -> Option<String> {
        self.keepers.as_ref()?.fleet().trouble()
    }

    /// Runs until all keepers answer, and all machines have a bound.
    pub(crate) fn await_cluster_time(&mut self) -> Result<(), Violation> {
        let late_ns = self.now_ns() + RECOVERY_NS;
        while let Some(trouble) = self.time_trouble() {
            if self.now_ns() > late_ns {
                return Err(Violation::new("progress", "T11", trouble));
            }
            self.run_for(100_000)?;
        }

        Ok(())
    }
}

//! A run's options, drawn from its seed.

use crate::crash_points::Point;
use crate::scenario::Scenario;
use crate::workloads::Kind as Work;
use paxos::Limits;
use proto::level::NEWEST;
use rand::RngExt;
use spanserver::{Levels, Settings};
use std::fmt;
use truetime::SeededRng;

/// The start of simulated time, in nanoseconds. The value is far above zero, so that clocks can be
/// behind absolute time.
const START_NS: u64 = 1_000_000_000_000;
/// The start of simulated time for programs: 2026-01-01T00:00:00Z.
const PROGRAM_START_NS: u64 = 1_767_225_600_000_000_000;

/// Faults that persist into the liveness phase. This is the second phase of a run, in which all
/// clients must finish.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lasting {
    /// No fault.
    Nothing,
    /// A minority of the nodes stays down.
    Crashed,
    /// A minority of the nodes stays cut off from all others.
    CutOff,
    /// Two parts of the cluster cannot reach each other, but one node between them can reach every
    /// node (P8).
    Chain,
}

/// A run's options. Probabilities are per message or per opportunity. Each duration's name ends
/// with its unit. Options named `*_every_us`, except `upgrade_every_us`, are mean intervals, and 0
/// means never.
#[derive(Clone, Debug)]
pub struct Options {
    /// The scenario.
    pub scenario: Scenario,
    /// The absolute time at the start, in nanoseconds since 1970.
    pub start_ns: u64,
    /// The number of servers.
    pub nodes: u32,
    /// The number of servers that are initial members of the groups. The other servers start out
    /// empty.
    pub founders: u32,
    /// The number of data groups.
    pub groups: u32,
    /// The half-width of every clock interval. No clock error exceeds it.
    pub epsilon_us: u64,
    /// The lease duration. The heartbeat interval and election jitter are derived from it.
    pub lease_ms: u64,
    /// The Paxos replica limits. With small limits, send windows are often full, and leaders often
    /// probe followers and send snapshots.
    pub limits: Limits,
    /// The minimum and maximum message delay between servers. A few messages take longer; see
    /// `straggler`.
    pub latency_us: (u64, u64),
    /// The minimum and maximum message delay between a client and a server. A few messages take
    /// longer; see `straggler`.
    pub client_latency_us: (u64, u64),
    /// The probability that a message takes up to twenty times as long, so that later messages
    /// overtake it.
    pub straggler: f64,
    /// The probability that a message is lost.
    pub loss: f64,
    /// The probability that a message arrives twice.
    pub duplication: f64,
    /// The maximum extra delay for the second copy of a duplicated message.
    pub echo_us: u64,
    /// The minimum and maximum duration of a disk sync.
    pub sync_us: (u64, u64),
    /// Mean time between crashes of one or more nodes.
    pub crash_every_us: u64,
    /// Whether some crashes affect all nodes at once, or all but one (a power cut).
    pub power_cuts: bool,
    /// Mean time between network cuts. A cut affects a node's links in one direction, all of a
    /// node's links, or all links except those that form a chain.
    pub cut_every_us: u64,
    /// The maximum time that a crashed node stays down or a cut lasts.
    pub outage_us: u64,
    /// Mean time between process pauses. A pause lasts up to three lease durations.
    pub pause_every_us: u64,
    /// Mean time between periods in which a disk sync takes up to 300 ms.
    pub slow_disk_every_us: u64,
    /// Mean time between clock jumps. A jump stays within the clock's bound.
    pub clock_step_every_us: u64,
    /// Mean time between periods in which a clock has no bound.
    pub clock_loss_every_us: u64,
    /// Mean time between graceful shutdowns of one or all processes, which restart soon after.
    pub close_every_us: u64,
    /// The probability that a crashed node finds a damaged entry in its log.
    pub rot: f64,
    /// The probability that a leader is disturbed right after its election, after its first entry
    /// is chosen, or when it starts a membership change.
    pub ambush: f64,
    /// Whether an ambush (see `ambush`) always cuts the leader off, usually in a partition that is
    /// one voter short of a quorum. Without this option, an ambush may also crash or pause the
    /// leader.
    pub plot: bool,
    /// Mean time between leadership transfer requests.
    pub transfer_every_us: u64,
    /// Mean time between membership change requests.
    pub change_every_us: u64,
    /// Mean time between requests to move a key range to another group.
    pub move_every_us: u64,
    /// Whether there is a root group with a layout, even if no random moves are requested.
    pub has_layout: bool,
    /// The maximum delay before a node's program is replaced during an upgrade.
    pub upgrade_every_us: u64,
    /// The format levels that the servers start with. In an upgrade, the initial programs cannot
    /// read the `Retain` command, but the newer ones can.
    pub levels: Levels,
    /// How long history is kept. 0 means the production default of one hour, which is longer than a
    /// run.
    pub retention_ms: u64,
    /// The probability that the operator's turn begins with a lost or damaged disk.
    pub damage: f64,
    /// Whether the operator repeatedly sends each membership change to all nodes concurrently.
    pub eager: bool,
    /// The faults that persist into the liveness phase.
    pub lasting: Lasting,
    /// How long a client can stay silent before it loses its locks (X4).
    pub txn_timeout_ms: u64,
    /// The probability that a client abandons a transaction half-way, as if it had died.
    pub forgetful: f64,
    /// The probability that a client dies during an attempt, after any message.
    pub mortality: f64,
    /// The point in a multi-group commit at which leaders are disturbed.
    pub crash_point: Option<Point>,
    /// Whether locks are released as soon as Paxos has chosen a commit, before the commit takes
    /// effect.
    pub early_release: bool,
    /// The client workload.
    pub workload: Work,
    /// The number of clients.
    pub clients: u32,
    /// The number of transactions per client.
    pub operations: u32,
    /// In the bank workload, how many out of ten transactions sum all the accounts.
    pub audits: u32,
    /// The maximum time that a client pauses between transactions.
    pub think_us: u64,
    /// The number of keys. Fewer keys mean more conflicts.
    pub keys: u32,
    /// The maximum duration of the safety phase. This is the first phase of a run, in which faults
    /// are injected.
    pub safety_us: u64,
}

fn pick<T: Copy>(rng: &mut SeededRng, of: &[T]) -> T {
    of[rng.random_range(0..of.len())]
}

impl Options {
    /// Draws a run's options from its seeded random stream.
    pub(crate) fn draw(scenario: Scenario, rng: &mut SeededRng) -> Options {
        let mut options = Options::bank(rng);
        options.scenario = scenario;
        if scenario != Scenario::Bank {
            options.trouble(rng);
        }
        if scenario == Scenario::Membership {
            options.members(rng);
        } else if scenario.has_many_groups() {
            options.spread(rng);
        }
        options.outlast_a_round();
        // Draw these options last. Drawing them earlier would change the values that each seed
        // produces for the options above.
        options.clock_loss_every_us = pick(rng, &[0, 0, 0, 500_000]);
        options.close_every_us = pick(rng, &[0, 0, 300_000]);
        if scenario == Scenario::Upgrade {
            options.upgrade(rng);
        }
        options
    }

    fn bank(rng: &mut SeededRng) -> Options {
        let fast = pick(rng, &[50, 200, 1_000]);
        let mut options = Options {
            scenario: Scenario::Bank,
            start_ns: START_NS,
            nodes: 3,
            founders: 3,
            groups: 4,
            epsilon_us: pick(rng, &[50, 500, 2_000, 7_000]),
            lease_ms: 500,
            latency_us: (fast, fast * pick(rng, &[2, 5, 20])),
            straggler: pick(rng, &[0.0, 0.01, 0.05]),
            loss: pick(rng, &[0.0, 0.005, 0.05]),
            duplication: pick(rng, &[0.0, 0.01, 0.1]),
            echo_us: 0,
            client_latency_us: (0, 0),
            sync_us: (50, pick(rng, &[100, 2_000, 20_000])),
            crash_every_us: pick(rng, &[0, 800_000, 2_000_000]),
            power_cuts: rng.random_bool(0.5),
            cut_every_us: pick(rng, &[0, 1_000_000, 3_000_000]),
            outage_us: pick(rng, &[300_000, 1_500_000, 4_000_000]),
            txn_timeout_ms: pick(rng, &[400, 1_500, 10_000]),
            forgetful: pick(rng, &[0.0, 0.05]),
            clients: rng.random_range(2..=6),
            operations: rng.random_range(6..=20),
            keys: pick(rng, &[4, 8, 24]),
            mortality: 0.0,
            crash_point: None,
            early_release: true,
            workload: Work::Bank,
            limits: limits(rng),
            pause_every_us: pick(rng, &[0, 0, 1_000_000]),
            slow_disk_every_us: pick(rng, &[0, 0, 2_000_000]),
            clock_step_every_us: pick(rng, &[0, 0, 500_000]),
            clock_loss_every_us: 0,
            close_every_us: 0,
            rot: 0.0,
            ambush: 0.0,
            plot: false,
            transfer_every_us: 0,
            change_every_us: 0,
            move_every_us: 0,
            has_layout: false,
            upgrade_every_us: 0,
            levels: Levels::default(),
            retention_ms: 0,
            damage: 0.0,
            eager: false,
            lasting: Lasting::Nothing,
            audits: 2,
            think_us: 0,
            safety_us: 8_000_000,
        };
        options.client_latency_us = options.latency_us;
        options
    }

    /// Options for three servers and one group, with no faults and constant delays. Experiments use
    /// these as a starting point.
    pub fn quiet() -> Options {
        Options {
            scenario: Scenario::Bank,
            start_ns: START_NS,
            nodes: 3,
            founders: 3,
            groups: 1,
            epsilon_us: 0,
            lease_ms: 1_000,
            limits: Limits::default(),
            latency_us: (200, 200),
            client_latency_us: (200, 200),
            straggler: 0.0,
            loss: 0.0,
            duplication: 0.0,
            echo_us: 0,
            sync_us: (100, 100),
            crash_every_us: 0,
            power_cuts: false,
            cut_every_us: 0,
            outage_us: 1_000_000,
            pause_every_us: 0,
            slow_disk_every_us: 0,
            clock_step_every_us: 0,
            clock_loss_every_us: 0,
            close_every_us: 0,
            rot: 0.0,
            ambush: 0.0,
            plot: false,
            transfer_every_us: 0,
            change_every_us: 0,
            move_every_us: 0,
            has_layout: false,
            upgrade_every_us: 0,
            levels: Levels::default(),
            retention_ms: 0,
            damage: 0.0,
            eager: false,
            lasting: Lasting::Nothing,
            txn_timeout_ms: 10_000,
            forgetful: 0.0,
            mortality: 0.0,
            crash_point: None,
            early_release: true,
            workload: Work::Bank,
            clients: 0,
            operations: 0,
            audits: 0,
            think_us: 0,
            keys: 0,
            safety_us: 0,
        }
    }

    /// Fault-free options for a universe that a program uses. The servers are in one data centre,
    /// and their leases are as long as in production.
    pub fn program(nodes: u32, groups: u32) -> Options {
        Options {
            start_ns: PROGRAM_START_NS,
            nodes,
            founders: nodes,
            groups,
            has_layout: true,
            lease_ms: 500,
            latency_us: (100, 500),
            client_latency_us: (100, 500),
            straggler: 0.01,
            sync_us: (50, 1_000),
            ..Options::quiet()
        }
    }

    /// Configures short leases, frequent faults and few clients, so that leaders change many times
    /// within a few seconds.
    fn trouble(&mut self, rng: &mut SeededRng) {
        self.nodes = pick(rng, &[3, 3, 5]);
        self.founders = self.nodes;
        self.groups = pick(rng, &[1, 1, 2]);
        self.lease_ms = pick(rng, &[60, 120, 250]);
        self.crash_every_us = pick(rng, &[0, 150_000, 400_000]);
        self.cut_every_us = pick(rng, &[0, 200_000, 600_000]);
        self.outage_us = pick(rng, &[20_000, 150_000, 700_000]);
        self.pause_every_us = pick(rng, &[0, 300_000, 1_000_000]);
        self.slow_disk_every_us = pick(rng, &[0, 500_000]);
        self.rot = pick(rng, &[0.0, 0.0, 0.4]);
        self.ambush = pick(rng, &[0.0, 0.3, 0.8]);
        if self.ambush > 0.0 && rng.random_bool(0.75) {
            self.follow_plot(rng);
        }
        self.echo_us = pick(rng, &[0, 200_000]);
        if self.echo_us > 0 {
            self.duplication = 0.2;
        }
        self.epsilon_us = pick(rng, &[50, 2_000, 7_000, 7_000]);
        self.audits = pick(rng, &[2, 7]);
        self.transfer_every_us = pick(rng, &[0, 40_000, 150_000]);
        self.lasting =
            pick(rng, &[Lasting::Nothing, Lasting::Crashed, Lasting::CutOff, Lasting::Chain]);
        self.txn_timeout_ms = pick(rng, &[300, 800]);
        self.clients = rng.random_range(2..=4);
        self.operations = rng.random_range(8..=24);
        self.think_us = pick(rng, &[20_000, 150_000, 700_000]);
        self.keys = pick(rng, &[2, 4, 8]);
        self.safety_us = 3_000_000;
        let fit = 2 * self.safety_us / self.think_us;
        self.operations = self.operations.min(fit as u32 + 2);
    }

    fn follow_plot(&mut self, rng: &mut SeededRng) {
        self.plot = true;
        self.ambush = 0.6;
        self.crash_every_us = pick(rng, &[0, 300_000]);
        self.cut_every_us = 0;
        self.pause_every_us = 0;
        if rng.random_bool(0.7) {
            self.limits.message_slots = 1;
        }
    }

    fn members(&mut self, rng: &mut SeededRng) {
        if !self.plot && rng.random_bool(0.4) {
            self.follow_plot(rng);
        }
        self.nodes = 5;
        self.founders = pick(rng, if self.plot { &[3, 4, 4] } else { &[3, 4] });
        self.groups = 1;
        // Disable random damage. In this scenario the simulated operator damages logs, and only if
        // no group would lose data as a result.
        self.rot = 0.0;
        self.change_every_us = pick(rng, &[20_000, 100_000, 300_000]);
        self.transfer_every_us = pick(rng, &[0, 0, 300_000]);
        self.damage = pick(rng, &[0.0, 0.2, 0.3]);
        self.eager = self.plot || rng.random_bool(0.5);
        if self.plot {
            self.lease_ms = pick(rng, &[60, 120]);
            self.change_every_us = 20_000;
            self.damage = pick(rng, &[0.0, 0.0, 0.1]);
        }
        if self.lasting == Lasting::Chain {
            // Do not leave the nodes in a chain. The operator draws new voters, and in a chain it
            // is possible that no node can reach a quorum of them.
            self.lasting = Lasting::Nothing;
        }
    }

    /// Lengthens leases that are too short for the network and disks. A lease begins when a quorum
    /// has answered the leader's request, and expires `lease_ms` after the request was sent (L2).
    /// If the round trip, including syncs, takes longer than `lease_ms`, the lease never begins. If
    /// it takes almost as long, the leader has little time to serve requests. No production cluster
    /// is configured like this, and such a run could not finish within its time limits.
    fn outlast_a_round(&mut self) {
        let round_us = 2 * self.latency_us.1 + self.sync_us.1 + 2 * self.epsilon_us;
        for lease_ms in [120, 250, 500] {
            if 1_000 * self.lease_ms < 2 * round_us {
                self.lease_ms = self.lease_ms.max(lease_ms);
            }
        }
    }

    /// Configures several groups and, in some runs, membership changes. All faults except lost
    /// disks can occur.
    fn spread(&mut self, rng: &mut SeededRng) {
        self.groups = pick(rng, &[2, 3, 4]);
        self.nodes = pick(rng, &[3, 3, 4, 5]);
        self.founders = if self.nodes > 3 && rng.random_bool(0.5) { 3 } else { self.nodes };
        self.change_every_us = pick(rng, &[0, 0, 150_000, 500_000]);
        self.transfer_every_us = pick(rng, &[0, 60_000, 200_000]);
        self.eager = self.change_every_us > 0 && rng.random_bool(0.3);
        self.clients = rng.random_range(3..=6);
        self.operations = rng.random_range(10..=24);
        self.think_us = pick(rng, &[5_000, 50_000, 250_000]);
        self.keys = pick(rng, &[2, 4, 6, 12]);
        self.workload = self.scenario.workload();
        self.early_release = pick(rng, &[true, true, false]);
        if self.change_every_us > 0 {
            self.rot = 0.0; // a log repair during a membership change could cost a group its quorum
        } else {
            self.founders = self.nodes; // nodes that are not founders would never join
        }
        if self.lasting == Lasting::Chain && self.change_every_us > 0 {
            // Use a cut instead of a chain, because in a chain it is possible that no node can
            // reach a quorum of the final voters.
            self.lasting = Lasting::CutOff;
        }
        if self.sync_us.1 > 2_000 {
            // With slow syncs, use few groups and long leases, because all groups on a node share
            // its disk and each one writes to it to renew its lease votes.
            self.groups = 2;
            self.lease_ms = 250;
        }
        match self.scenario {
            Scenario::CoordinatorCrash | Scenario::ParticipantCrash => self.crash_points(rng),
            Scenario::ClientCrash => {
                self.workload = pick(rng, &[Work::Bank, Work::ListAppend, Work::ListAppend]);
                self.mortality = pick(rng, &[0.3, 0.6]);
            }
            Scenario::Movedir | Scenario::SplitMerge | Scenario::Gc => {
                self.workload = pick(rng, &[Work::Bank, Work::ListAppend, Work::FollowerReads]);
                self.move_every_us = pick(rng, &[20_000, 100_000, 300_000]);
                self.keys = pick(rng, &[4, 8, 12]);
                self.limits.log_slots = self.limits.log_slots.max(1);
                if self.scenario == Scenario::Gc {
                    self.workload = Work::Pinned;
                    self.retention_ms = pick(rng, &[200, 500, 1_000]);
                }
            }
            Scenario::Placement => self.placement(rng),
            Scenario::Schema | Scenario::Databases | Scenario::References | Scenario::Events => {
                self.tables(rng);
            }
            _ => {}
        }
    }

    /// Configures three or four initial members, plus nodes that join later. The driver changes
    /// members, leaders and ranges.
    fn placement(&mut self, rng: &mut SeededRng) {
        self.groups = pick(rng, &[1, 1, 2, 3]); // the driver creates more when these are full
        self.nodes = pick(rng, &[5, 6]);
        self.founders = pick(rng, &[3, 4]);
        self.workload = pick(rng, &[Work::Bank, Work::ListAppend, Work::ListAppend]);
        self.keys = pick(rng, &[8, 12, 20]);
        self.limits.log_slots = self.limits.log_slots.max(1);
        self.lasting = Lasting::Nothing; // nodes already fail permanently in this scenario
        self.rot = 0.0;
        self.change_every_us = 0;
        self.transfer_every_us = 0;
        self.eager = false;
    }

    /// Configures a run in which clients use tables. The tables' ranges move between groups.
    fn tables(&mut self, rng: &mut SeededRng) {
        self.move_every_us = pick(rng, &[100_000, 300_000, 1_000_000]);
        self.keys = pick(rng, &[6, 12, 24]);
        self.think_us = pick(rng, &[5_000, 20_000, 60_000]);
        self.operations = rng.random_range(20..=50);
        self.limits.log_slots = self.limits.log_slots.max(1);
        self.mortality = pick(rng, &[0.0, 0.2, 0.4]);
        self.forgetful = 0.0;
        self.clients = rng.random_range(4..=6);
        // Limit the leader's send window to 16 messages. The simulated network reorders messages,
        // and the leader resends its whole window for each message that arrives too early, so a
        // large window would multiply the traffic.
        let messages = self.limits.message_slots as u64;
        self.limits.ahead_slots = self.limits.ahead_slots.min(16 * messages);
        if self.scenario == Scenario::Databases {
            self.operations = rng.random_range(5..=12);
        }
    }

    /// Configures an upgrade that replaces every node's program under load. Some runs have no other
    /// faults that could keep a node from serving.
    fn upgrade(&mut self, rng: &mut SeededRng) {
        self.levels = Levels { retain: NEWEST + 1, ..Levels::default() };
        self.upgrade_every_us = pick(rng, &[30_000, 100_000, 300_000]);
        self.workload = pick(rng, &[Work::Bank, Work::ListAppend]);
        self.think_us = pick(rng, &[50_000, 200_000]);
        self.operations = 30;
        self.lasting = Lasting::Nothing; // every node must be up to get the newer program
        self.founders = self.nodes;
        self.change_every_us = 0;
        self.eager = false;
        if rng.random_bool(0.4) {
            self.crash_every_us = 0;
            self.cut_every_us = 0;
            self.pause_every_us = 0;
            self.slow_disk_every_us = 0;
            self.clock_loss_every_us = 0;
            self.close_every_us = 0;
            self.rot = 0.0;
            self.ambush = 0.0;
            self.plot = false;
        }
    }

    /// Whether the run is free of faults that can keep a node from serving.
    pub fn is_calm(&self) -> bool {
        let every = [
            self.crash_every_us,
            self.cut_every_us,
            self.pause_every_us,
            self.slow_disk_every_us,
            self.clock_loss_every_us,
            self.close_every_us,
        ];
        every == [0; 6] && self.rot == 0.0 && self.ambush == 0.0
    }

    /// Whether keys can move between groups. If so, there is a root group, and group 1 initially
    /// holds all the clients' rows.
    pub fn moves(&self) -> bool {
        self.has_layout || self.move_every_us > 0 || self.scenario == Scenario::Placement
    }

    /// Sets the point in two-phase commit at which leaders are disturbed, and makes random faults
    /// rarer.
    fn crash_points(&mut self, rng: &mut SeededRng) {
        let points = match self.scenario {
            Scenario::CoordinatorCrash => &Point::COORDINATOR[..],
            _ => &Point::PARTICIPANT[..],
        };
        self.crash_point = Some(pick(rng, points));
        if self.crash_point == Some(Point::BeforeNotify) {
            self.early_release = false; // early release tells the participants before the client
        }
        self.workload = pick(rng, &[Work::Bank, Work::ListAppend, Work::ListAppend]);
        self.crash_every_us *= 2;
        self.cut_every_us *= 2;
        self.ambush = 0.0;
        self.plot = false;
        self.loss = self.loss.min(0.005);
    }

    /// The interval between a leader's heartbeats.
    pub fn heartbeat_ms(&self) -> u64 {
        self.lease_ms / 5
    }

    /// The maximum random delay before an election.
    pub fn election_jitter_ms(&self) -> u64 {
        (self.lease_ms * 3 / 10).min(Settings::default().election_jitter_ms)
    }
}

fn limits(rng: &mut SeededRng) -> Limits {
    let normal = Limits::default();
    if rng.random_bool(0.25) {
        return normal;
    }
    Limits {
        message_slots: pick(rng, &[1, 1, 4]),
        ahead_slots: pick(rng, &[2, 16]),
        log_slots: pick(rng, &[0, 0, 1, 4]),
        chunk_us: pick(rng, &[0, 2_000]),
        ..normal
    }
}

impl fmt::Display for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} nodes, {} founders, {} groups, ε {} µs, lease {} ms, latency {}..{} µs, stragglers \
             {}, loss {}, duplication {} echo {} µs, sync {} µs, messages of {} slots, logs of {}",
            self.nodes,
            self.founders,
            self.groups,
            self.epsilon_us,
            self.lease_ms,
            self.latency_us.0,
            self.latency_us.1,
            self.straggler,
            self.loss,
            self.duplication,
            self.echo_us,
            self.sync_us.1,
            self.limits.message_slots,
            self.limits.log_slots,
        )?;
        let every = [
            ("crash", self.crash_every_us),
            ("cut", self.cut_every_us),
            ("pause", self.pause_every_us),
            ("slow disk", self.slow_disk_every_us),
            ("clock step", self.clock_step_every_us),
            ("clock lost", self.clock_loss_every_us),
            ("closing", self.close_every_us),
            ("transfer", self.transfer_every_us),
            ("change of members", self.change_every_us),
            ("move of keys", self.move_every_us),
            ("upgrade", self.upgrade_every_us),
        ];
        for (label, every_us) in every.into_iter().filter(|(_, every_us)| *every_us > 0) {
            write!(f, ", {label} every {} ms", every_us / 1_000)?;
        }
        if self.upgrade_every_us > 0 {
            let Levels { program, retain, .. } = self.levels;
            write!(f, ", from level {program} to {retain}")?;
        }
        if self.retention_ms > 0 {
            write!(f, ", history of {} ms", self.retention_ms)?;
        }
        if self.power_cuts {
            f.write_str(", power cuts")?;
        }
        if self.plot {
            f.write_str(", by a plot")?;
        }
        if self.eager {
            f.write_str(", eager operator")?;
        }
        if !self.early_release {
            f.write_str(", late release")?;
        }
        if let Some(point) = self.crash_point {
            write!(f, ", crashes {point}")?;
        }
        let chances = [
            ("rot", self.rot),
            ("ambush", self.ambush),
            ("damage", self.damage),
            ("mortality", self.mortality),
        ];
        for (label, p) in chances {
            if p > 0.0 {
                write!(f, ", {label} {p}")?;
            }
        }
        write!(
            f,
            ", outages to {} ms, lasting: {:?}, silence {} ms, forgetful {}, {} clients × {} on {} \
             keys, {}",
            self.outage_us / 1_000,
            self.lasting,
            self.txn_timeout_ms,
            self.forgetful,
            self.clients,
            self.operations,
            self.keys,
            self.workload,
        )
    }
}

//! Counters for a run.

use crate::crash_points::Point;
use std::fmt;

/// The kinds of faults. A world injects them at random or on demand, and counts them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(usize)]
pub enum Fault {
    /// One process crashed between two steps.
    Crash,
    /// One process crashed in the middle of a step.
    CrashMidStep,
    /// All processes, or all but one, crashed simultaneously.
    PowerCut,
    /// A crash left a batch half written. The batch has no effect.
    TornWrite,
    /// A crash lost batches that were not synced.
    LostTail,
    /// A link was cut in one direction.
    Cut,
    /// All of a node's links were cut.
    Isolation,
    /// Each node could reach only its neighbours, or one node was the only bridge between the others.
    Chain,
    /// A leader was disturbed at a critical moment.
    Ambush,
    /// A process was paused between two steps.
    Pause,
    /// A process was paused in the middle of a step.
    PauseMidStep,
    /// A disk was slow for a while.
    SlowDisk,
    /// A clock jumped within its bound.
    ClockStep,
    /// A clock had no bound for a while.
    ClockLoss,
    /// One process or all processes were shut down gracefully.
    Closing,
    /// A log entry was damaged.
    Rot,
    /// A disk was lost.
    LostDisk,
    /// A node was lost permanently while other faults were occurring.
    Gone,
    /// A client died in the middle of a transaction.
    ClientDied,
    /// A message was lost.
    Lost,
    /// A message arrived twice.
    Duplicated,
    /// The disks were full for 100 ms.
    FullDisks,
    /// A disk delayed writes for 100 ms.
    BusyDisk,
    /// A leader was disturbed between two portions of a large commit.
    BetweenPortions,
    /// A server learned another length of leases.
    Lease,
    /// A group was given another leader.
    Transfer,
    /// A group was given other members.
    Members,
    /// All servers were stopped.
    Outage,
    /// The production planner moved keys, replicas and leaders for a time. That is not counted.
    Placement,
}

impl Fault {
    /// All counted kinds of faults, with their names in reports.
    pub const ALL: [(Fault, &'static str); 28] = [
        (Fault::Crash, "crashes"),
        (Fault::CrashMidStep, "crashes within a step"),
        (Fault::PowerCut, "power cuts"),
        (Fault::TornWrite, "torn writes"),
        (Fault::LostTail, "unsynced tails lost"),
        (Fault::Cut, "links cut one way"),
        (Fault::Isolation, "nodes isolated"),
        (Fault::Chain, "chains"),
        (Fault::Ambush, "ambushes"),
        (Fault::Pause, "pauses"),
        (Fault::PauseMidStep, "pauses within a step"),
        (Fault::SlowDisk, "slow disks"),
        (Fault::ClockStep, "clock steps"),
        (Fault::ClockLoss, "clocks lost"),
        (Fault::Closing, "closings"),
        (Fault::Rot, "entries rotten"),
        (Fault::LostDisk, "disks wiped"),
        (Fault::Gone, "nodes gone"),
        (Fault::ClientDied, "clients dead"),
        (Fault::Lost, "messages lost"),
        (Fault::Duplicated, "messages duplicated"),
        (Fault::FullDisks, "full disks"),
        (Fault::BusyDisk, "busy disks"),
        (Fault::BetweenPortions, "crashes between portions"),
        (Fault::Lease, "changes of leases"),
        (Fault::Transfer, "transfers of leaders"),
        (Fault::Members, "changes of members"),
        (Fault::Outage, "outages"),
    ];
}

/// The number of injected faults by kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FaultCount([u64; Fault::ALL.len()]);

impl FaultCount {
    /// The number of faults of one kind.
    pub fn of(&self, fault: Fault) -> u64 {
        self.0[fault as usize]
    }

    pub(crate) fn add(&mut self, fault: Fault, times: u64) {
        self.0[fault as usize] += times;
    }

    /// Adds another run's counts.
    pub fn merge(&mut self, other: &FaultCount) {
        self.0.iter_mut().zip(other.0).for_each(|(sum, count)| *sum += count);
    }
}

impl fmt::Display for FaultCount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = Fault::ALL.iter().map(|(fault, name)| format!("{} {name}", self.of(*fault)));
        f.write_str(&parts.collect::<Vec<_>>().join(", "))
    }
}

/// How often leaders were disturbed at each point in a commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PointCount([u64; Point::COUNT]);

impl PointCount {
    /// How often leaders were disturbed at `point`.
    pub fn of(&self, point: Point) -> u64 {
        self.0[point as usize]
    }

    pub(crate) fn add(&mut self, point: Point) {
        self.0[point as usize] += 1;
    }

    /// Adds another run's counts.
    pub fn merge(&mut self, other: &PointCount) {
        self.0.iter_mut().zip(other.0).for_each(|(sum, count)| *sum += count);
    }
}

/// Counts of the events and faults in a world.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tally {
    /// Events that were handled.
    pub events: u64,
    /// Simulated time, in microseconds.
    pub simulated_us: u64,
    /// Successful elections, one per ballot.
    pub elections: u64,
    /// Elections won by a node other than the previous leader.
    pub leader_changes: u64,
    /// Snapshots that replaced a tablet.
    pub snapshots_installed: u64,
    /// Snapshot reads that were answered by a follower.
    pub follower_reads: u64,
    /// Lines of the trace that were printed.
    pub traced_lines: u64,
    /// Injected faults.
    pub faults: FaultCount,
    /// How often leaders were disturbed at each point in a commit.
    pub points: PointCount,
}

/// How often servers took their fast paths while faults were being injected.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FastPaths {
    /// Answers with a page whose buffer holds several rows.
    pub pages: u64,
    /// Reads that were answered without a second server step.
    pub direct_answers: u64,
}

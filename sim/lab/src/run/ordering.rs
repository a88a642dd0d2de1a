//! The four orderings, as the clock that a process reads.
//!
//! A server takes a commit timestamp from `latest`, and answers when `earliest` has passed it. So a
//! clock without width has no commit wait, and what that clock counts decides the order:
//!
//! | ordering | the clock says | a client also | planted fault |
//! |---|---|---|---|
//! | TrueTime | the claimed interval | | no commit wait |
//! | plain | its middle | | each row is read at a new timestamp |
//! | hybrid | its middle, or the highest time heard | restarts an uncertain read | no restart |
//! | oracle | the highest time heard | asks the oracle first | a reader does not ask |
//!
//! Every message carries the time of its sender (`network`). The clients' part is in `session`.

use super::clock::{Claim, PROVIDER, PhysicalClock, Schedule};
use crate::scenario::{Ordering, Scenario};
use history::Anomaly;
use parking_lot::Mutex;
use proto::operation::{Call, Operation, Selection};
use proto::request::{ReadAt, ReadSet};
use sim::Sample;
use sim::keepers::FleetClock;
use spanserver::group::Group;
use std::collections::BTreeSet;
use std::sync::Arc;
use truetime::{Clock, ClockError, Interval, Reading, Status, Timestamp};

/// With an oracle, leases and time-outs still need a time that advances. It lags this far behind
/// the oracle, so it never yields a timestamp that the oracle has not reached.
const TIMER_LAG_US: u64 = 100_000;

impl Scenario {
    /// Whether the settings permit an anomaly although every clock keeps its bound.
    pub fn permits(&self, anomaly: Anomaly) -> bool {
        if anomaly == Anomaly::WriteSkew {
            return self.workload.has_snapshot_isolation();
        }
        let is_reordering = matches!(anomaly, Anomaly::CausalReverse | Anomaly::WrongOrder);
        match self.ordering {
            Ordering::TrueTime if self.has_commit_wait => false,
            Ordering::Oracle => false,
            Ordering::Hybrid => is_reordering,
            Ordering::Plain | Ordering::TrueTime => is_reordering || anomaly == Anomaly::StaleRead,
        }
    }
}

/// The clock of a server or client. Clones share their state.
#[derive(Clone)]
pub struct ProcessClock(pub Arc<Mutex<Process>>);

pub struct Process {
    schedule: Arc<Schedule>,
    /// `None` for the operator, which knows true time.
    pub physical: Option<PhysicalClock>,
    /// With cluster time, this gives the intervals.
    pub cluster: Option<FleetClock>,
    /// The time of the last reading, and its absolute time in microseconds.
    pub time: Timestamp,
    read_us: u64,
    /// The arrival and the sender's time of each message that is on its way here.
    incoming: BTreeSet<(u64, Timestamp)>,
    /// With hybrid clocks, the end of the uncertainty of this client's current read.
    pub uncertain_until: Option<Timestamp>,
    /// Without commit wait, the intervals of which the process has seen only one end.
    pub intervals: Vec<Sample>,
}

impl ProcessClock {
    pub fn new(schedule: Arc<Schedule>, physical: Option<PhysicalClock>) -> ProcessClock {
        let process = Process {
            schedule,
            cluster: None,
            physical,
            time: Timestamp::MIN,
            read_us: 0,
            incoming: BTreeSet::new(),
            uncertain_until: None,
            intervals: Vec::new(),
        };
        ProcessClock(Arc::new(Mutex::new(process)))
    }
}

impl Clock for ProcessClock {
    fn read(&self) -> Result<Reading, ClockError> {
        Ok(Reading {
            interval: self.0.lock().now()?,
            status: Status::Synchronized,
            provider: PROVIDER,
        })
    }
}

impl Process {
    pub fn claim(&mut self) -> Result<Claim, ClockError> {
        let claim = match (&self.cluster, &mut self.physical) {
            (Some(cluster), _) => {
                cluster.read().map(|now| Claim::of(now.interval, cluster.true_ns()))
            }
            (None, Some(physical)) => physical.claim(),
            (None, None) => Ok(Claim { error_ns: 0, epsilon_ns: 0 }),
        };
        self.physical.iter_mut().for_each(|physical| physical.note(claim.as_ref().copied()));
        claim
    }

    /// The claim, unless the probes withhold it.
    pub fn bound(&mut self) -> Result<Claim, ClockError> {
        let claim = self.claim()?;
        self.physical.as_ref().and_then(|physical| physical.doubt.clone()).map_or(Ok(claim), Err)
    }

    pub fn true_ns(&self) -> u64 {
        self.cluster.as_ref().map_or(self.schedule.now_ns(), FleetClock::true_ns)
    }

    pub fn now(&mut self) -> Result<Interval, ClockError> {
        let now_ns = self.schedule.now_ns();
        let middle = |claim| Claim { epsilon_ns: 0, ..claim }.interval(now_ns).earliest();
        let Scenario { ordering, has_commit_wait, has_planted_fault, .. } = self.schedule.scenario;
        let is_set_up = self.schedule.zero_ns.get().is_some();
        let time = match ordering {
            Ordering::TrueTime if has_planted_fault || !has_commit_wait && is_set_up => {
                let claim = self.claim()?;
                self.keep(now_ns, claim);
                claim.interval(self.true_ns()).latest()
            }
            Ordering::TrueTime => return Ok(self.claim()?.interval(self.true_ns())),
            Ordering::Plain => middle(self.claim()?),
            Ordering::Hybrid => {
                let physical = middle(self.claim()?);
                self.logical(physical)
            }
            Ordering::Oracle => self.logical(Timestamp::from_micros(now_ns / 1_000 - TIMER_LAG_US)),
        };
        Ok(Interval::new(time, time))
    }

    /// Like a recording, this keeps one reading in a millisecond unless the clock has changed.
    fn keep(&mut self, at_ns: u64, claim: Claim) {
        let [earliest_ns, latest_ns] = claim.ends_ns();
        if self.intervals.last().is_none_or(|last| {
            let moved_ns =
                last.earliest_ns.abs_diff(earliest_ns).max(last.latest_ns.abs_diff(latest_ns));
            at_ns - last.at_ns >= 1_000_000 || moved_ns >= 2_000
        }) {
            self.intervals.push(Sample { at_ns, earliest_ns, latest_ns });
        }
    }

    /// Announces a message that carries `time` and arrives at `arrival_ns`.
    pub fn expect(&mut self, arrival_ns: u64, time: Timestamp) {
        if time > self.time {
            self.incoming.insert((arrival_ns, time));
        }
    }

    /// A Lamport clock that is never below `floor`. Its counter is the microsecond. It ticks at most
    /// once in a true microsecond, so it never overtakes the fastest physical clock.
    fn logical(&mut self, floor: Timestamp) -> Timestamp {
        let now_ns = self.schedule.now_ns();
        let tick = u64::from(std::mem::replace(&mut self.read_us, now_ns / 1_000) < now_ns / 1_000);
        let heard = self.incoming.extract_if(..=(now_ns, Timestamp::MAX), |_| true);
        self.time = heard
            .map(|(_, time)| time)
            .fold(self.time.plus_micros(tick).max(floor), Timestamp::max);
        self.time
    }
}

/// The server's part of a read with hybrid clocks: the read also returns the versions in its
/// uncertainty, up to `until`. Returns `false` while a prepared transaction may still write one.
///
/// Every write that a leader has acknowledged lies below its clock, `now`, so the uncertainty ends
/// there. A follower cannot know that.
pub fn widen_read(call: &mut Call, replica: &Group, now: Timestamp, until: Timestamp) -> bool {
    let Operation::Snapshot {
        at: ReadAt::Exactly(at),
        what: Selection::Plain(ReadSet::Keys(keys)),
    } = &mut call.operation
    else {
        return true;
    };
    let manager = replica.manager();
    let prepared =
        manager.replicated().prepared.values().filter(|record| record.timestamp <= until);
    if prepared.flat_map(|record| &record.writes).any(|write| keys.contains(&write.key)) {
        return false;
    }
    *at = if manager.serving().is_some() { until.min(now) } else { until }.max(*at);
    true
}

//! Clocks that get their bounds from the production time daemon, which polls simulated masters.
//!
//! ```text
//!   master ─ drift, lies, silence ─┐
//!   master ───── delay, each way ──┼──► Daemon::step ──► Bound ──► Steered ──► TrueTime
//!   master ────────────────────────┘         ▲                        ▲
//!                                       Oscillator: absolute time and its drift
//! ```
//!
//! The daemon, the bound and the clock are production code. Absolute time, the masters and the
//! network that reaches them are simulated. A restarted process gets a new daemon with no previous
//! measurements.

use crate::node::Action;
use crate::world::World;
use proto::NodeId;
use std::sync::Arc;
use truetime::daemon::{Answer, Ask, Daemon, DaemonConfig, MasterKind};
use truetime::providers::{Absolute, Drift, Oscillator, Steered};
use truetime::{Bound, Clock, ClockError, Reading, Sources, TrueTime};

/// The provider name for clocks that get their bounds from time daemons.
const PROVIDER: &str = "masters";

/// A simulated time master.
#[derive(Clone, Copy, Debug)]
pub struct Master {
    /// The kind of time source that the master reports.
    pub kind: MasterKind,
    /// The error in the master's time. The master is honest as long as the error is within its
    /// uncertainty.
    pub drift: Drift,
    /// The half-width of the reported interval, in nanoseconds.
    pub uncertainty_ns: u64,
    /// A fixed time that the master always reports. If `None`, it reports the current time.
    pub frozen_ns: Option<u64>,
    /// Whether the master never answers.
    pub silent: bool,
}

impl Master {
    /// A master whose time is exact.
    pub fn honest() -> Master {
        Master {
            kind: MasterKind::Gps,
            drift: Drift::Constant { offset_ns: 0 },
            uncertainty_ns: 0,
            frozen_ns: None,
            silent: false,
        }
    }

    /// A master whose time is off by `offset_ns`, but that reports no uncertainty.
    pub fn lying(offset_ns: i64) -> Master {
        Master { drift: Drift::Constant { offset_ns }, ..Master::honest() }
    }

    /// The interval that the master reports at `absolute_ns`.
    fn interval_at(&self, absolute_ns: u64) -> (u64, u64) {
        let off_ns = self.drift.offset_ns(absolute_ns);
        let middle_ns = self.frozen_ns.unwrap_or(absolute_ns.saturating_add_signed(off_ns));
        (middle_ns.saturating_sub(self.uncertainty_ns), middle_ns + self.uncertainty_ns)
    }
}

/// The time daemon configuration for a world.
#[derive(Clone, Debug)]
pub struct Timekeeping {
    /// The settings shared by all daemons. Each node gets its own seed.
    pub daemon: DaemonConfig,
    /// The one-way delay between a node and a master, in nanoseconds.
    pub delay_ns: u64,
    /// Each node's oscillator error, in node order.
    pub oscillators: Vec<Drift>,
}

/// One node's time daemon and clock.
pub(crate) struct NodeTime {
    config: DaemonConfig,
    delay_ns: u64,
    daemon: Daemon,
    steered: Steered,
    /// The absolute time of the daemon's next step.
    wake_ns: u64,
}

impl NodeTime {
    /// The clock for a newly started process.
    pub fn clock(&self) -> TrueTime {
        TrueTime::new(self.steered.clone())
    }

    /// Replaces the daemon when the process restarts.
    pub fn restart(&mut self) {
        self.daemon = Daemon::new(self.config.clone());
        self.steered.publish(Bound::none("no master has answered yet"));
    }
}

impl World {
    /// Gives each node a time daemon that maintains its clock's bound. Call this before the world
    /// runs.
    pub fn keep_time(&mut self, masters: Vec<Master>, how: &Timekeeping) {
        self.masters = masters;
        for (node, drift) in self.node_ids().into_iter().zip(&how.oscillators) {
            let absolute = Absolute::World(self.absolute());
            let drift = Arc::new(Arc::new(*drift).into());
            let steered = Steered::new(PROVIDER, Oscillator::Simulated { absolute, drift });
            let seed = how.daemon.seed ^ (u64::from(node.0) << 48);
            let config = DaemonConfig { seed, ..how.daemon.clone() };
            let daemon = Daemon::new(config.clone());
            let node_time =
                NodeTime { config, delay_ns: how.delay_ns, daemon, steered, wake_ns: 0 };
            let this = self.node(node);
            this.clock = node_time.clock();
            this.node_time = Some(node_time);
            self.schedule(0, Action::Keep { node });
        }
    }

    /// The simulated time masters, which the caller may change.
    pub fn masters(&mut self) -> &mut [Master] {
        &mut self.masters
    }

    /// Sets the rate of a node's oscillator, in microseconds gained per second. Its current time
    /// does not jump.
    pub fn set_oscillator(&mut self, node: NodeId, rate_ppm: f64) {
        let since_ns = self.now_ns();
        let Some(node_time) = &self.nodes[&node].node_time else { return };
        if let Oscillator::Simulated { drift, .. } = node_time.steered.oscillator() {
            let offset_ns = drift.load().offset_ns(since_ns);
            drift.store(Arc::new(Drift::Linear { offset_ns, rate_ppm, since_ns }));
        }
        self.note(|| format!("{node} has an oscillator that gains {rate_ppm} µs/s"));
    }

    /// Reads a node's clock as its process would.
    ///
    /// # Errors
    /// [`ClockError`] if the clock has no bound.
    pub fn reading(&self, node: NodeId) -> Result<Reading, ClockError> {
        self.nodes[&node].clock.read()
    }

    /// Whether a node's time daemon has withdrawn the bound because the clock drifts too fast.
    pub fn is_evicted_for_drift(&self, node: NodeId) -> bool {
        let node_time = self.nodes[&node].node_time.as_ref();
        node_time.is_some_and(|time| time.daemon.is_evicted_for_drift())
    }

    /// The masters as a node's time daemon sees them.
    pub fn sources(&self, node: NodeId) -> Sources {
        self.nodes[&node]
            .node_time
            .as_ref()
            .map(|node_time| node_time.steered.sources())
            .unwrap_or_default()
    }

    /// Runs one step of a node's time daemon.
    pub(crate) fn keep(&mut self, node: NodeId, answer: Option<(Ask, MasterKind, (u64, u64))>) {
        let now_ns = self.now_ns();
        let Some(node_time) = &mut self.node(node).node_time else { return };
        let local_ns = node_time.steered.oscillator().now_ns();
        let answers = answer.map(|(Ask { master, id }, kind, content)| Answer {
            master,
            id,
            received_ns: local_ns,
            kind,
            content: Some(content),
        });
        let out = node_time.daemon.step(local_ns, answers.into_iter().collect());
        let news =
            out.bound.as_ref().map(|bound| format!("{node} keeps time by {:?}", bound.known));
        if let Some(bound) = out.bound {
            node_time.steered.publish(bound);
        }
        node_time.steered.tell(node_time.daemon.sources(local_ns));
        let delay_ns = node_time.delay_ns;
        // The daemon measures the wait with its oscillator, but the world waits in absolute time.
        // If the oscillator is slow, the daemon wakes too early and schedules another step for the
        // remaining time.
        let wait_ns = out.wake_at_ns.saturating_sub(local_ns).max(1_000);
        let wake = node_time.wake_ns <= now_ns || node_time.wake_ns > now_ns + wait_ns;
        if wake {
            node_time.wake_ns = now_ns + wait_ns;
            self.schedule(wait_ns, Action::Keep { node });
        }
        if let Some(news) = news {
            self.note(|| news);
        }
        for ask in out.ask {
            self.schedule(delay_ns, Action::AskMaster { node, ask });
        }
    }

    /// Handles a request that has reached a master.
    pub(crate) fn ask_master(&mut self, node: NodeId, ask: Ask) {
        let Some(master) = self.masters.get(ask.master).filter(|master| !master.silent) else {
            return;
        };
        let kind = master.kind;
        let content = master.interval_at(self.now_ns());
        let delay_ns = self.node(node).node_time.as_ref().map_or(0, |node_time| node_time.delay_ns);
        self.schedule(delay_ns, Action::HearMaster { node, ask, kind, content });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::Options;
    use truetime::Status;

    const S: u64 = 1_000_000;

    fn world(masters: Vec<Master>, rate_ppm: f64) -> World {
        let names = (1..=masters.len()).map(|n| format!("m{n}")).collect();
        let since_ns = 0;
        let how = Timekeeping {
            daemon: DaemonConfig::new(names, 7),
            delay_ns: 1_000_000,
            oscillators: vec![Drift::Linear { offset_ns: 0, rate_ppm, since_ns }; 3],
        };
        let mut world = World::new(7, Options::quiet());
        world.keep_time(masters, &how);
        world
    }

    #[test]
    fn servers_work_with_synchronized_clocks() {
        let mut world = world(vec![Master::honest(); 3], 100.0);
        assert!(world.reading(NodeId(1)).is_err(), "no master has answered yet");
        world.run_for(200 * S).unwrap(); // Fails at the first interval that does not contain absolute time (T1)
        assert!(world.leader(proto::GroupId(1)).is_some());
        let reading = world.reading(NodeId(1)).unwrap();
        assert_eq!(reading.status, Status::Synchronized);
        assert!((1_000..=7_100).contains(&reading.interval.epsilon_us()), "{reading:?}");
        assert_eq!(world.sources(NodeId(1)).masters.len(), 3);
        world.crash(NodeId(1));
        assert!(world.reading(NodeId(1)).is_err(), "a restarted process has no answers yet");
        world.run_for(10 * S).unwrap();
        assert!(world.reading(NodeId(1)).is_ok());
    }

    #[test]
    fn clocks_with_a_wrong_rate_are_detected_before_their_bound_is_wrong() {
        let mut world = world(vec![Master::honest(); 3], 2_000.0);
        world.run_for(200 * S).unwrap(); // Fails at the first interval that does not contain absolute time (T1)
        assert_eq!(world.reading(NodeId(2)).unwrap_err().status, Status::Broken);
        let serves = |node: &NodeId| world.serves(*node, proto::GroupId(1));
        assert!(!world.nodes().iter().any(serves));
        world.set_oscillator(NodeId(2), 0.0);
        world.run_for(400 * S).unwrap();
        assert!(world.reading(NodeId(2)).is_ok(), "it has kept its rate for long enough");
    }
}

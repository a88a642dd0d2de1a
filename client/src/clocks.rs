//! A universe's clocks: one for each node, and one for the clients.
//!
//! Each node has its own clock, even if all nodes run in one process. A simulated fault therefore
//! affects only one clock, just as it would if the nodes ran in separate processes.

use crate::error::OpenError;
use proto::NodeId;
use spanserver::Settings;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use thiserror::Error;
use truetime::providers::{HostTime, Opened, Skew, open};
use truetime::spec::{ClockChange, ClockSpec, ClockSpecs};
use truetime::{ClockError, Reading, Sources, TrueTime};

/// How often to poll a clock that has no bound.
const POLL_EVERY: Duration = Duration::from_millis(20);
/// The user is notified if waiting for clock bounds takes longer than this.
const REPORT_AFTER: Duration = Duration::from_millis(500);

/// The owner of a clock: `n2`, or `client`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Whose {
    /// A node.
    Node(NodeId),
    /// The clients, and every other part of the process that is not a node.
    Client,
}

impl fmt::Display for Whose {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Whose::Node(node) => node.fmt(f),
            Whose::Client => f.pad("client"),
        }
    }
}

impl FromStr for Whose {
    type Err = ClockChangeError;

    fn from_str(text: &str) -> Result<Whose, ClockChangeError> {
        let number = text.strip_prefix('n').and_then(|digits| digits.parse().ok());
        match (text, number) {
            ("client", _) => Ok(Whose::Client),
            (_, Some(number)) => Ok(Whose::Node(NodeId(number))),
            _ => Err(ClockChangeError::Unknown(text.to_owned())),
        }
    }
}

/// Why a clock was not changed.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ClockChangeError {
    /// The universe was opened without allowing clock faults.
    #[error("this universe does not allow clock faults")]
    NotAllowed,
    /// Only simulated clocks can be changed.
    #[error("the clock of {whose} is `{provider}`, not simulated")]
    NotSimulated {
        /// The owner of the clock.
        whose: Whose,
        /// The clock's provider.
        provider: &'static str,
    },
    /// The name is neither a node nor `client`.
    #[error("unknown node `{0}`")]
    Unknown(String),
    /// The change would make the clock's error bound too wide for the leases.
    #[error("{0}")]
    TooWide(String),
}

impl ClockChangeError {
    /// Returns a suggestion for the user.
    pub fn hint(&self) -> &'static str {
        match self {
            ClockChangeError::NotAllowed => "open it with --allow-clock-faults",
            ClockChangeError::NotSimulated { .. } => {
                "open it with a simulated clock, for example --clock simulated:epsilon=5ms"
            }
            ClockChangeError::Unknown(_) => "write n1, n2, n3 or client",
            ClockChangeError::TooWide(_) => "choose a smaller ε",
        }
    }
}

/// A clock and its current reading.
#[derive(Clone, Debug)]
pub struct NodeClock {
    /// The owner of the clock.
    pub whose: Whose,
    /// The clock's settings.
    pub spec: ClockSpec,
    /// The current interval, or why the clock has no bound.
    pub reading: Result<Reading, ClockError>,
    /// The clock's time sources.
    pub sources: Sources,
    /// The faults injected into a simulated clock, or `None` for other clocks.
    pub skew: Option<Skew>,
    /// How far a simulated clock is ahead of absolute time, in nanoseconds; `None` for other
    /// clocks.
    pub off_ns: Option<i64>,
}

struct OpenClock {
    spec: ClockSpec,
    opened: Opened,
}

/// All clocks in a universe. Clones share the same clocks.
#[derive(Clone)]
pub struct Clocks {
    inner: Arc<Inner>,
}

struct Inner {
    clocks: BTreeMap<Whose, OpenClock>,
    faults_allowed: bool,
    /// The lease settings, which limit ε.
    settings: Settings,
}

impl Clocks {
    /// Opens a clock for each of the nodes 1 to `replicas`, and one for the clients. The clocks may
    /// not have a bound yet.
    ///
    /// # Errors
    /// A clock cannot be opened, or is configured for a node that does not exist.
    pub fn open(
        specs: &ClockSpecs,
        replicas: u32,
        faults_allowed: bool,
    ) -> Result<Self, OpenError> {
        check_nodes(specs, replicas)?;
        let host = HostTime::new();
        let nodes = (1..=replicas).map(|n| (Whose::Node(NodeId(n)), specs.of_node(n)));
        let mut clocks = BTreeMap::new();
        for (whose, spec) in nodes.chain([(Whose::Client, specs.of_client())]) {
            let opened = open(spec, host).map_err(|source| OpenError::Clock { whose, source })?;
            clocks.insert(whose, OpenClock { spec: spec.clone(), opened });
        }
        let settings = Settings::default();
        Ok(Clocks { inner: Arc::new(Inner { clocks, faults_allowed, settings }) })
    }

    /// Reads all clocks. The node clocks come first, sorted by node number, followed by the client
    /// clock.
    pub fn all(&self) -> Vec<NodeClock> {
        let read = |(whose, clock): (&Whose, &OpenClock)| {
            let simulated = clock.opened.simulated.as_ref();
            let skew = simulated.map(|simulated| simulated.skew());
            let off = |skew: Skew| {
                simulated.map(|simulated| skew.drift.offset_ns(simulated.absolute_ns()))
            };
            NodeClock {
                whose: *whose,
                spec: match (&clock.spec, simulated) {
                    (ClockSpec::Simulated(spec), Some(now)) => {
                        ClockSpec::Simulated(now.with_check(spec))
                    }
                    (spec, _) => spec.clone(),
                },
                reading: clock.opened.clock.read(),
                sources: clock.opened.clock.sources(),
                skew,
                off_ns: skew.and_then(off),
            }
        };
        self.inner.clocks.iter().map(read).collect()
    }

    /// Changes a simulated clock, starting with its next reading.
    ///
    /// # Errors
    /// See [`ClockChangeError`]. On error, the clock is unchanged.
    pub fn set(&self, whose: Whose, change: &ClockChange) -> Result<(), ClockChangeError> {
        let unknown = || ClockChangeError::Unknown(whose.to_string());
        let clock = self.inner.clocks.get(&whose).ok_or_else(unknown)?;
        if !self.inner.faults_allowed {
            return Err(ClockChangeError::NotAllowed);
        }
        let Some(simulated) = &clock.opened.simulated else {
            let provider = clock.spec.provider();
            return Err(ClockChangeError::NotSimulated { whose, provider });
        };
        if let Some(epsilon_us) = change.epsilon_us {
            self.inner.settings.validate(epsilon_us).map_err(ClockChangeError::TooWide)?;
        }
        change.apply_to(simulated);
        Ok(())
    }

    pub(crate) fn of(&self, whose: Whose) -> TrueTime {
        self.inner.clocks[&whose].opened.clock.clone()
    }

    /// Waits until the clients and a majority of the nodes have a clock bound. Without such a
    /// majority, no group can elect a leader. The other nodes join in as soon as they have a bound.
    ///
    /// # Errors
    /// Returns `NoTime` if `limit` expires, or `Invalid` if a bound is too wide for the leases.
    pub(crate) async fn wait(
        &self,
        limit: Duration,
        report: Option<fn(&str)>,
    ) -> Result<(), OpenError> {
        let began = Instant::now();
        let mut reported = false;
        loop {
            let all = self.all();
            let with_bound = |clock: &&NodeClock| clock.reading.is_ok();
            let nodes = || all.iter().filter(|clock| clock.whose != Whose::Client);
            let majority = nodes().count() / 2 + 1;
            let client = all.iter().find(|clock| clock.whose == Whose::Client);
            let serves = nodes().filter(with_bound).count() >= majority;
            if serves && client.as_ref().is_some_and(with_bound) {
                return self.check_leases(&all);
            }
            let without = all.iter().find_map(|clock| {
                clock.reading.as_ref().err().map(|error| format!("{}: {error}", clock.whose))
            });
            let reason = without.unwrap_or_default();
            if began.elapsed() >= limit {
                return Err(OpenError::NoTime { waited: limit, reason });
            }
            if let Some(report) = report.filter(|_| !reported && began.elapsed() >= REPORT_AFTER) {
                report(&format!(
                    "waiting up to {} s for a clock bound ({reason})",
                    limit.as_secs()
                ));
                reported = true;
            }
            tokio::time::sleep(POLL_EVERY).await;
        }
    }

    /// Checks that the leases are long enough for the current ε and its expected growth.
    fn check_leases(&self, all: &[NodeClock]) -> Result<(), OpenError> {
        let worst_us = |clock: &NodeClock| {
            let now_us = clock.reading.as_ref().map_or(0, |reading| reading.interval.epsilon_us());
            now_us + clock.spec.growth_us()
        };
        let worst_us = all.iter().map(worst_us).max().unwrap_or(0);
        self.inner.settings.validate(worst_us).map_err(OpenError::Invalid)
    }
}

/// Checks that every node with a clock setting exists.
pub(crate) fn check_nodes(specs: &ClockSpecs, replicas: u32) -> Result<(), OpenError> {
    let Some(node) = specs.nodes.keys().find(|node| !(1..=replicas).contains(*node)) else {
        return Ok(());
    };
    let nodes = if replicas == 1 { "only n1".to_owned() } else { format!("n1 to n{replicas}") };
    Err(OpenError::Invalid(format!("cannot set the clock of n{node}: the nodes are {nodes}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clocks(texts: &[&str], faults_allowed: bool) -> Result<Clocks, OpenError> {
        Clocks::open(&ClockSpecs::parse(texts).expect("clocks"), 3, faults_allowed)
    }

    #[test]
    fn each_node_has_its_own_clock() {
        let clocks =
            clocks(&["n2=simulated:offset=4ms,epsilon=5ms", "client=local"], true).unwrap();
        let all = clocks.all();
        let names: Vec<String> = all.iter().map(|clock| clock.whose.to_string()).collect();
        assert_eq!(names, ["n1", "n2", "n3", "client"]);
        assert_eq!(all[1].off_ns, Some(4_000_000));
        assert_eq!(all[0].off_ns, None);
        assert_eq!(all[1].reading.as_ref().unwrap().provider, "simulated");
    }

    #[test]
    fn only_simulated_clocks_can_be_changed_and_only_if_allowed() {
        let change: ClockChange = "offset=3ms".parse().unwrap();
        let node = |n| Whose::Node(NodeId(n));
        let strict = clocks(&["simulated"], false).unwrap();
        assert_eq!(strict.set(node(2), &change), Err(ClockChangeError::NotAllowed));
        let free = clocks(&["simulated", "n1=local"], true).unwrap();
        let error = ClockChangeError::NotSimulated { whose: node(1), provider: "local" };
        assert_eq!(free.set(node(1), &change), Err(error));
        assert_eq!(free.set(node(4), &change), Err(ClockChangeError::Unknown("n4".into())));
        let wide: ClockChange = "epsilon=251ms".parse().unwrap();
        let refused = free.set(node(2), &wide);
        assert!(matches!(refused, Err(ClockChangeError::TooWide(_))), "L7: {refused:?}");
        assert_eq!(free.set(node(2), &change), Ok(()));
        let offsets: Vec<_> = free.all().iter().map(|clock| clock.off_ns).collect();
        assert_eq!(offsets, [None, Some(3_000_000), Some(0), Some(0)]);
    }

    #[test]
    fn a_clock_for_a_missing_node_is_refused() {
        let refused = clocks(&["n4=local"], false).err().map(|error| error.to_string());
        assert!(refused.is_some_and(|text| text.contains("n4") && text.contains("n1 to n3")));
    }

    #[tokio::test]
    async fn the_error_names_the_clock_without_a_bound() {
        let limit = Duration::from_millis(100);
        let broken = "simulated:offset=6ms,epsilon=5ms";
        let minority = format!("n2={broken}");
        assert!(clocks(&[&minority], false).unwrap().wait(limit, None).await.is_ok());
        for texts in [vec![broken, "client=local"], vec![&format!("client={broken}")]] {
            let refused = clocks(&texts, false).unwrap().wait(limit, None).await;
            let Err(OpenError::NoTime { reason, .. }) = refused else { panic!("{refused:?}") };
            assert!(reason.contains("off by 6000 µs"), "{reason}");
        }
        let wide = clocks(&["n3=simulated:epsilon=250ms"], false).unwrap();
        let refused = wide.wait(limit, None).await;
        assert!(matches!(&refused, Err(OpenError::Invalid(_))), "L7: {refused:?}");
    }
}

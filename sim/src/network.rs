//! The simulated network, which decides whether, when and how many times a message arrives.

use crate::lines::Lines;
use crate::options::Options;
use proto::NodeId;
use rand::RngExt;
use std::collections::{BTreeMap, BTreeSet};
use truetime::SeededRng;

/// The links between nodes, and the random number generator that decides the fate of each message.
#[derive(Debug)]
pub struct Network {
    rng: SeededRng,
    /// Maps each cut link to its number of active cuts. A cut is one-way: no message gets from the
    /// first node to the second.
    cut: BTreeMap<(NodeId, NodeId), u32>,
    /// One side of the current partition. No message passes between these nodes and the rest.
    /// `partitions` counts the partitions so far.
    side: BTreeSet<NodeId>,
    partitions: u64,
    /// Whether the faults have ended.
    healed: bool,
    /// The bandwidth limit, or `None` if there is none.
    pub lines: Option<Lines>,
    /// The number of lost messages.
    pub lost: u64,
    /// The number of messages delivered twice.
    pub duplicated: u64,
}

impl Network {
    /// Creates a network without cuts.
    pub fn new(rng: SeededRng) -> Network {
        Network {
            rng,
            cut: BTreeMap::new(),
            side: BTreeSet::new(),
            partitions: 0,
            healed: false,
            lines: None,
            lost: 0,
            duplicated: 0,
        }
    }

    /// Returns the delay for each copy of a message in nanoseconds, or nothing if the message is
    /// lost. `link` is `None` for client-server messages, which cuts do not affect.
    pub fn carry(&mut self, options: &Options, link: Option<(NodeId, NodeId)>) -> Vec<u64> {
        if link.is_some_and(|(from, to)| from == to) {
            return vec![1_000];
        }
        let lost = !self.healed && self.rng.random_bool(options.loss);
        if lost || link.is_some_and(|(from, to)| self.is_cut(from, to)) {
            self.lost += 1;
            return Vec::new();
        }
        let (shortest_us, longest_us) = match link {
            Some(_) => options.latency_us,
            None => options.client_latency_us,
        };
        let mut copies = vec![self.delay_ns(shortest_us, longest_us, options.straggler)];
        if !self.healed && self.rng.random_bool(options.duplication) {
            self.duplicated += 1;
            let echo_ns = self.rng.random_range(0..=options.echo_us * 1_000);
            copies.push(self.delay_ns(shortest_us, longest_us, options.straggler) + echo_ns);
        }
        copies
    }

    pub(crate) fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        let across = self.side.contains(&from) != self.side.contains(&to);
        self.cut.contains_key(&(from, to)) || (across && !self.side.is_empty())
    }

    fn delay_ns(&mut self, shortest_us: u64, longest_us: u64, straggler: f64) -> u64 {
        let us = self.rng.random_range(shortest_us..=longest_us);
        let straggles = self.rng.random_bool(straggler);
        us * 1_000 * if straggles { self.rng.random_range(2..=20) } else { 1 }
            + self.rng.random_range(0..1_000)
    }

    /// Cuts a link in one direction.
    pub fn cut(&mut self, from: NodeId, to: NodeId) {
        *self.cut.entry((from, to)).or_default() += 1;
    }

    /// Removes one cut from a link. The link carries messages again once no cuts remain.
    pub fn mend(&mut self, from: NodeId, to: NodeId) {
        if let Some(cuts) = self.cut.get_mut(&(from, to)) {
            *cuts -= 1;
            if *cuts == 0 {
                self.cut.remove(&(from, to));
            }
        }
    }

    /// Cuts the nodes in `side` off from all others, replacing any earlier partition. Returns the
    /// new partition's number.
    pub fn part(&mut self, side: BTreeSet<NodeId>) -> u64 {
        self.side = side;
        self.partitions += 1;
        self.partitions
    }

    /// Ends a partition, unless a newer one has replaced it.
    pub fn join(&mut self, number: u64) {
        if number == self.partitions {
            self.side.clear();
        }
    }

    /// Allows faults again.
    pub fn resume_faults(&mut self) {
        self.healed = false;
    }

    /// Ends all network faults.
    pub fn heal(&mut self) {
        self.cut.clear();
        self.side.clear();
        self.healed = true;
    }
}

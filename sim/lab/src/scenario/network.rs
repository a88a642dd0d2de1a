//! The section `network`: regions, and the delays between them.

use super::changes::{Change, Place, value_at};
use super::document::{Node, Result, Section};
use super::quantities::{DELAY_MAX, DELAY_MIN};
use super::{MS, Quantity};
use rand::RngExt;
use std::collections::BTreeSet;

pub const KEYS: &[&str] =
    &["preset", "regions", "delays", "distance", "jitter", "loss", "queue", "congested"];

pub const REGIONS_MAX: usize = 32;
/// A lease allows for so many mean waits in a queue.
const QUEUES: f64 = 5.0;
/// The one-way delay inside a region, unless a matrix gives another.
const LOCAL_NS: i64 = MS / 10;

/// Each region with its one-way delays to all regions, in microseconds.
type Preset = &'static [(&'static str, &'static [i64])];

const THREE_ZONES: Preset =
    &[("a", &[100, 500, 500]), ("b", &[500, 100, 500]), ("c", &[500, 500, 100])];
/// Three regions, each with its one-way delays to all three in microseconds.
pub const THREE_CONTINENTS: Preset = &[
    ("us", &[100, 40_000, 75_000]),
    ("eu", &[40_000, 100, 110_000]),
    ("asia", &[75_000, 110_000, 100]),
];
const PRESETS: [(&str, Preset); 3] = [
    ("one-zone", &[("a", &[100])]),
    ("three-zones", THREE_ZONES),
    ("three-continents", THREE_CONTINENTS),
];

#[derive(Clone, Debug)]
pub struct Network {
    pub regions: Vec<String>,
    /// The one-way delay from each region to each region.
    pub delays_ns: Vec<Vec<i64>>,
    /// The largest part of its delay by which a message is late.
    pub jitter: f64,
    /// The share of messages that are lost.
    pub loss: f64,
    /// The mean wait in a queue, and the share of messages that meet one.
    queue_ns: f64,
    congested: f64,
    /// The changes of all these, in the order of their starts.
    pub(super) changes: Vec<Change>,
}

/// The way of a message, from its sender to its receiver.
#[derive(Clone, Copy)]
pub struct Route {
    pub regions: [usize; 2],
    /// `None` if no event affects the message.
    pub machines: Option<[usize; 2]>,
    /// When it leaves.
    pub at_ns: i64,
}

impl Network {
    /// Draws the delay of one message.
    pub fn delay_ns(&self, route: Route, rng: &mut impl RngExt) -> u64 {
        let [from, to] = route.regions;
        let fixed_ns = self.on(route, Quantity::Delay, self.delays_ns[from][to] as f64);
        let late = self.on(route, Quantity::Jitter, self.jitter) * rng.random::<f64>();
        let queue_ns = self.on(route, Quantity::Queue, self.queue_ns);
        let waits = queue_ns > 0.0
            && rng.random::<f64>() < self.on(route, Quantity::Congested, self.congested);
        let waited_ns = if waits { -queue_ns * (1.0 - rng.random::<f64>()).ln() } else { 0.0 };
        (fixed_ns * (1.0 + late) + waited_ns) as u64
    }

    /// The value of a quantity for a message.
    pub fn on(
        &self,
        Route { regions, machines, at_ns }: Route,
        quantity: Quantity,
        base: f64,
    ) -> f64 {
        let applies = |change: &&Change| {
            change.quantity == quantity
                && machines.is_some_and(|[from, to]| match &change.place {
                    Place::Link(link) => link.joins(from, to),
                    Place::BetweenRegions => regions[0] != regions[1],
                    _ => true,
                })
        };
        value_at(base, at_ns, self.changes.iter().filter(applies))
    }

    /// The longest delay that a message usually has, at any time of the run.
    pub fn longest_ns(&self) -> i64 {
        self.longest_among(&(0..self.regions.len()).collect())
    }

    /// Like [`longest_ns`](Self::longest_ns), for the messages between some regions.
    pub fn longest_among(&self, regions: &BTreeSet<usize>) -> i64 {
        let from = |from: &usize| regions.iter().map(|to| self.delays_ns[*from][*to]).max();
        let longest = regions.iter().filter_map(from).max().unwrap_or(0);
        let fixed_ns = self.most(Quantity::Delay, longest as f64);
        let queue_ns = self.most(Quantity::Queue, self.queue_ns);
        (fixed_ns * (1.0 + self.most(Quantity::Jitter, self.jitter)) + QUEUES * queue_ns) as i64
    }

    /// The largest value that a quantity gets anywhere.
    pub fn most(&self, quantity: Quantity, base: f64) -> f64 {
        let changes = self.changes.iter().filter(|it| it.quantity == quantity);
        changes.map(|it| it.to).fold(base, f64::max)
    }

    /// Why a change has no effect, if it has none.
    pub(super) fn idle_because(&self, change: &Change) -> Option<&'static str> {
        match (change.quantity, &change.place) {
            (_, Place::BetweenRegions) if self.regions.len() == 1 => Some("there is one region"),
            (Quantity::Congested, _) if self.most(Quantity::Queue, self.queue_ns) == 0.0 => {
                Some("there is no `queue`")
            }
            _ => None,
        }
    }

    pub(super) fn region(&self, node: &Node) -> Result<usize> {
        self.find(node.text()?, node)
    }

    /// The region with a name. An error is at `node`.
    pub(super) fn find(&self, name: &str, node: &Node) -> Result<usize> {
        let names: Vec<&str> = self.regions.iter().map(String::as_str).collect();
        let found = names.iter().position(|known| known.eq_ignore_ascii_case(name));
        found.ok_or_else(|| node.origin.unknown("region", name, &names))
    }
}

pub fn read(section: Section<'_>) -> Result<Network> {
    let preset = section.or("preset", THREE_ZONES, |it| it.one_of(&PRESETS))?;
    let mut regions: Vec<String> = preset.iter().map(|(name, _)| name.to_string()).collect();
    let mut delays_ns: Vec<Vec<i64>> =
        preset.iter().map(|(_, row)| row.iter().map(|us| us * 1_000).collect()).collect();
    if let Some(node) = section.get("regions") {
        if section.get("preset").is_some() {
            return Err(node.invalid("give either `preset` or `regions`, not both"));
        }
        regions = names(node)?;
        delays_ns = vec![vec![LOCAL_NS; regions.len()]; regions.len()];
        if regions.len() > 1 && section.get("delays").or(section.get("distance")).is_none() {
            return Err(node.invalid("`regions` needs a matrix of `delays`, or one `distance`"));
        }
    }
    delays_ns = section.or("delays", delays_ns, |it| matrix(it, regions.len()))?;
    if let Some(node) = section.get("distance") {
        let distance_ns = node.duration(DELAY_MIN..=DELAY_MAX)?;
        for (region, row) in delays_ns.iter_mut().enumerate() {
            let local_ns = row[region];
            row.fill(distance_ns);
            row[region] = local_ns;
        }
    }
    let value = |key, usual, quantity: Quantity| section.or(key, usual, |it| quantity.read(it));
    Ok(Network {
        regions,
        delays_ns,
        jitter: value("jitter", 0.1, Quantity::Jitter)?,
        loss: value("loss", 0.0, Quantity::Loss)?,
        queue_ns: value("queue", 0.0, Quantity::Queue)?,
        congested: value("congested", 1.0, Quantity::Congested)?,
        changes: Vec::new(),
    })
}

fn names(node: &Node) -> Result<Vec<String>> {
    let mut names: Vec<String> = Vec::new();
    for item in node.items(REGIONS_MAX)? {
        let name = item.name()?;
        let number = name.strip_prefix(['n', 'c', 'm', 'N', 'C', 'M']).unwrap_or(name);
        if number.parse::<u32>().is_ok()
            || ["all", "servers", "clients", "masters"].iter().any(|word| item.is(word))
        {
            return Err(
                item.invalid(format!("`{name}` stands for machines; give the region another name"))
            );
        }
        if names.iter().any(|known| item.is(known)) {
            return Err(item.invalid(format!("the region `{name}` is named twice")));
        }
        names.push(name.into());
    }
    if names.is_empty() { Err(node.invalid("`regions` is empty")) } else { Ok(names) }
}

fn matrix(node: &Node, regions: usize) -> Result<Vec<Vec<i64>>> {
    let complete = |node| {
        let items = Node::items(node, REGIONS_MAX)?;
        let message = format!(
            "`delays` needs {regions} rows of {regions} delays; this list has {}",
            items.len()
        );
        if items.len() == regions { Ok(items) } else { Err(node.invalid(message)) }
    };
    // A matrix usually has zeros on its diagonal, but time must pass in a simulation.
    let delay = |cell: &Node| Ok(cell.duration(0..=DELAY_MAX)?.max(DELAY_MIN));
    complete(node)?.iter().map(|row| complete(row)?.iter().map(delay).collect()).collect()
}

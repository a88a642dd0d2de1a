//! The section `clocks`: what each clock claims, and how it errs.

use super::changes::{Change, Rate, value_at};
use super::cluster::select;
use super::document::{Node, Result, Section};
use super::quantities::RATE_MAX;
use super::replay::Replay;
use super::{DURATION_MAX, Files, MS, Machine, Network, Ordering, Quantity, Role, SECOND};
use sim::world::stream;
use std::collections::BTreeMap;
use std::f64::consts::TAU;
use std::ops::Range;
use std::sync::Arc;

pub const KEYS: &[&str] = &[
    "epsilon",
    "offset",
    "drift",
    "wave",
    "steps",
    "pauses",
    "leap_second",
    "replay",
    "poll",
    "applied_drift",
    "evict",
    "span",
];
/// The keys that only a time master has. It has no daemon, and so lacks the last four above.
pub const MASTER_KEYS: &[&str] = &["kind", "growth", "sync_every"];

/// Each key of each machine draws from a random stream of its own, from this number on.
const FIRST_DRAW_STREAM: u64 = 200_000;
pub(super) const OFFSET_MAX: i64 = 60 * SECOND;
const CHANGES_MAX: usize = 100;
const DAY: i64 = 86_400 * SECOND;

#[derive(Clone, Debug, Default)]
pub struct ClockSettings {
    /// The claimed bound, or `None` for the bound that the time daemon measures.
    pub epsilon_ns: Option<i64>,
    /// A constant error that no poll sees.
    offset_ns: i64,
    /// Measured errors. No poll sees them either.
    replay: Option<Arc<Replay>>,
    drift: Rate,
    /// The amplitude and the period of a sine in the rate.
    wave: Option<(f64, i64)>,
    /// When the clock jumps, and by how much.
    pub(super) steps: Vec<(i64, i64)>,
    pub pauses: Vec<Pause>,
    /// The time in which the clock loses a second.
    leap_second: Option<Range<i64>>,
    /// The interval between polls, or `None` for a clock that runs free.
    pub poll_ns: Option<i64>,
    pub applied_ppm: u32,
    pub evict: bool,
    /// Whether a poll without a majority takes the span of the answers.
    pub spans: bool,
    /// The changes of its quantities, in the order of their starts.
    changes: Vec<Change>,
    /// Whether it is a master with an atomic clock, and not with a GPS receiver.
    pub is_atomic: bool,
    /// How fast the bound of such a master grows, and how often it is synchronised.
    pub(super) growth: Rate,
    pub(super) sync_every_ns: i64,
}

/// A time in which a machine does nothing.
#[derive(Clone, Debug)]
pub struct Pause {
    pub during: Range<i64>,
    stops_clock: bool,
}

impl ClockSettings {
    pub(super) fn new(role: Role) -> ClockSettings {
        let epsilon_ns = Some(if role == Role::Master { 0 } else { 4 * MS });
        let (growth, sync_every_ns) = (Rate::constant(0.001), 3_600 * SECOND);
        let usual = ClockSettings::default();
        ClockSettings { epsilon_ns, applied_ppm: 200, evict: true, growth, sync_every_ns, ..usual }
    }

    /// Whether the clock has this quantity, so that an event can change it.
    pub(super) fn has(&self, quantity: Quantity) -> bool {
        match quantity {
            Quantity::Epsilon => self.epsilon_ns.is_some(),
            Quantity::Poll | Quantity::AppliedDrift => self.poll_ns.is_some(),
            Quantity::Growth => self.is_atomic,
            _ => true,
        }
    }

    pub(super) fn follow(&mut self, changes: Vec<Change>) {
        let of = |quantity| Vec::from_iter(changes.iter().filter(|it| it.quantity == quantity));
        self.drift = self.drift.with(&of(Quantity::Drift));
        self.growth = self.growth.with(&of(Quantity::Growth));
        self.changes = changes;
    }

    fn at(&self, quantity: Quantity, base: i64, at_ns: i64) -> i64 {
        let changes = self.changes.iter().filter(|it| it.quantity == quantity);
        value_at(base as f64, at_ns, changes).round() as i64
    }

    /// The claimed bound at a time, unless the daemon measures it.
    pub fn epsilon_at(&self, at_ns: i64) -> Option<i64> {
        Some(self.at(Quantity::Epsilon, self.epsilon_ns?, at_ns))
    }

    /// The interval between polls and the applied drift at a time, if there is a daemon.
    pub fn tuning_at(&self, at_ns: i64) -> Option<(u64, u32)> {
        let applied_ppm = self.at(Quantity::AppliedDrift, self.applied_ppm.into(), at_ns);
        Some((self.at(Quantity::Poll, self.poll_ns?, at_ns).unsigned_abs(), applied_ppm as u32))
    }

    /// The shortest interval between polls in the whole run.
    pub fn shortest_poll_ns(&self) -> Option<i64> {
        let changes = self.changes.iter().filter(|it| it.quantity == Quantity::Poll);
        Some(changes.map(|it| it.to as i64).fold(self.poll_ns?, i64::min))
    }

    /// The error that no poll sees.
    pub fn offset_ns(&self, at_ns: i64) -> i64 {
        self.at(Quantity::Offset, self.offset_ns, at_ns)
            + self.replay.as_ref().map_or(0, |replay| replay.offset_ns(at_ns))
    }

    /// What the oscillator has gained by a time. It is exact until the workload starts.
    pub fn drifted_ns(&self, at_ns: i64) -> i64 {
        let at_ns = at_ns.max(0);
        let wave = self.wave.map_or(0.0, |(amplitude_ppm, period_ns)| {
            amplitude_ppm * period_ns as f64 / TAU
                * (1.0 - (TAU * at_ns as f64 / period_ns as f64).cos())
        });
        let stopped: i64 = self
            .pauses
            .iter()
            .filter(|it| it.stops_clock)
            .map(|it| passed(&it.during, at_ns))
            .sum();
        ((self.drift.sum(at_ns) + wave) / 1e6) as i64 - stopped
    }

    /// The same with the steps and the leap second.
    pub fn gained_ns(&self, at_ns: i64) -> i64 {
        let steps: i64 =
            self.steps.iter().filter(|(when, _)| *when <= at_ns).map(|(_, by)| by).sum();

        let leap = self
            .leap_second
            .as_ref()
            .map_or(0.0, |it| passed(it, at_ns) as f64 / (it.end - it.start) as f64);
        self.drifted_ns(at_ns) + steps - (leap * SECOND as f64) as i64
    }

    /// The largest fixed ε in the whole run.
    pub(super) fn widest_epsilon_ns(&self) -> Option<i64> {
        let changes = self.changes.iter().filter(|it| it.quantity == Quantity::Epsilon);
        Some(changes.map(|it| it.to as i64).fold(self.epsilon_ns?, i64::max))
    }

    /// The first two times and the last at which a wave has moved the clock furthest.
    pub(super) fn crests(&self, duration_ns: i64) -> impl Iterator<Item = i64> {
        self.wave.into_iter().flat_map(move |(_, period_ns)| {
            let last_ns = duration_ns - (duration_ns - period_ns / 2).rem_euclid(period_ns);
            [period_ns / 2, period_ns * 3 / 2, last_ns]
        })
    }

    /// When the clock jumps, or begins or ends to stand still.
    pub(super) fn turning_points(&self) -> impl Iterator<Item = i64> {
        let spans = self.pauses.iter().map(|pause| &pause.during).chain(&self.leap_second);
        spans.flat_map(|it| [it.start, it.end]).chain(self.steps.iter().map(|step| step.0))
    }

    /// How much longer the machine is paused at a time.
    pub fn paused_for_ns(&self, at_ns: i64) -> u64 {
        let pause = self.pauses.iter().find(|pause| pause.during.contains(&at_ns));
        pause.map_or(0, |pause| pause.during.end.abs_diff(at_ns))
    }

    fn set(&mut self, node: &Node, duration_ns: i64, (seed, machine): (u64, u64)) -> Result<()> {
        let key = KEYS.iter().chain(MASTER_KEYS).take_while(|key| **key != node.key).count() as u64;
        let draw = |quantity: Quantity| {
            quantity.draw(node, &mut stream(seed, FIRST_DRAW_STREAM + 100 * machine + key))
        };
        let at = |section: Section<'_>| section.require("at")?.moment(duration_ns);
        let rate = |node: &Node| node.measure("ppm", -RATE_MAX..=RATE_MAX);
        let offset = |node: &Node| node.duration(-OFFSET_MAX..=OFFSET_MAX);
        match &*node.key {
            "epsilon" if node.is("measured") => self.epsilon_ns = None,
            "epsilon" => self.epsilon_ns = Some(draw(Quantity::Epsilon)? as i64),
            "offset" => self.offset_ns = draw(Quantity::Offset)? as i64,
            "drift" => self.drift = Rate::constant(draw(Quantity::Drift)?),
            "poll" if node.is("never") => self.poll_ns = None,
            "poll" => self.poll_ns = Some(draw(Quantity::Poll)? as i64),
            "applied_drift" => self.applied_ppm = draw(Quantity::AppliedDrift)?.round() as u32,
            "kind" => self.is_atomic = node.one_of(&[("gps", false), ("atomic", true)])?,
            "growth" => self.growth = Rate::constant(draw(Quantity::Growth)?),
            "sync_every" => self.sync_every_ns = draw(Quantity::SyncEvery)? as i64,
            "evict" => self.evict = node.flag()?,
            "span" => self.spans = node.flag()?,
            "wave" => {
                let wave = node.section(&["amplitude", "period"])?;
                self.wave = Some((
                    rate(wave.require("amplitude")?)?,
                    wave.require("period")?.duration(MS..=DAY)?,
                ));
            }
            "steps" => {
                let step = |item: &Node| {
                    let step = item.section(&["at", "by"])?;
                    Ok((at(step)?, offset(step.require("by")?)?))
                };
                self.steps = node.items(CHANGES_MAX)?.iter().map(step).collect::<Result<_>>()?;
            }
            "pauses" => self.pauses = pauses(node, duration_ns)?,
            "leap_second" => {
                let leap = node.section(&["at", "smear"])?;
                let smear_ns = leap.or("smear", 0, |it| it.duration(0..=DAY))?;
                self.leap_second = Some(at(leap)?..at(leap)? + smear_ns.max(1));
            }
            "replay" => {} // it is read once for all clocks of its section
            key => unreachable!("{key} is not among the checked keys"),
        }
        Ok(())
    }
}

fn passed(during: &Range<i64>, at_ns: i64) -> i64 {
    at_ns.clamp(during.start, during.end) - during.start
}

fn pauses(node: &Node, duration_ns: i64) -> Result<Vec<Pause>> {
    let mut pauses: Vec<Pause> = Vec::new();
    for item in node.items(CHANGES_MAX)? {
        let pause = item.section(&["at", "for", "clock"])?;
        let start = pause.require("at")?.moment(duration_ns)?;
        let during = start..start + pause.require("for")?.duration(1_000..=DURATION_MAX)?;
        if pauses.iter().any(|other| other.during.start <= during.end && start <= other.during.end)
        {
            return Err(item.invalid("this pause overlaps or touches another; join the two"));
        }
        let stops_clock =
            pause.or("clock", true, |it| it.one_of(&[("stops", true), ("runs", false)]))?;
        pauses.push(Pause { during, stops_clock });
    }
    Ok(pauses)
}

/// Whether a section of `clocks` is for time masters. `all` and regions are not.
pub fn is_of_masters(name: &str) -> bool {
    let name = name.to_lowercase();
    name == "masters" || name.strip_prefix('m').is_some_and(|number| number.parse::<u32>().is_ok())
}

/// Sets the clocks of the machines. Returns the remarks on their measurements.
pub fn read(
    top: Section<'_>,
    network: &Network,
    ordering: Ordering,
    duration_ns: i64,
    (files, seed): (&Files, u64),
    machines: &mut [Machine],
) -> Result<Vec<String>> {
    let (mut replays, mut remarks) = (BTreeMap::new(), Vec::new());
    let sections = top.or("clocks", &[][..], Node::entries)?;
    for section in sections {
        if KEYS.contains(&&*section.key) && network.find(&section.key, section).is_err() {
            return Err(section.invalid(format!(
                "`{}` belongs in a section such as [clocks.all] or [clocks.n1]",
                section.key
            )));
        }
        select(&section.key, section, None, network, machines)?;
        let of_masters = [&KEYS[..KEYS.len() - 4], MASTER_KEYS].concat();
        section.section(if is_of_masters(&section.key) { &of_masters } else { KEYS })?;
        if let Some(node) = section.get("replay") {
            replays.insert(
                &section.key,
                Arc::new(Replay::read(node, duration_ns, files, &mut remarks)?),
            );
        }
    }
    for machine in machines {
        let own = machine.to_string();
        let widest_first = ["all", machine.role.plural(), &network.regions[machine.region], &own];
        let names =
            widest_first.iter().filter(|name| machine.role != Role::Master || is_of_masters(name));
        let mut settings: Vec<&Node> = Vec::new();
        for section in
            names.flat_map(|name| sections.iter().filter(|it| it.key.eq_ignore_ascii_case(name)))
        {
            settings.extend(section.entries()?);
            machine.clock.replay =
                replays.get(&section.key).cloned().or(machine.clock.replay.take());
        }
        let draws = (seed, 3 * u64::from(machine.number) + machine.role as u64);
        let clock = &mut machine.clock;
        settings.iter().try_for_each(|node| clock.set(node, duration_ns, draws))?;
        let last = |key: &str| settings.iter().rfind(|node| node.key == key);
        if last("epsilon").is_none() && clock.poll_ns.is_some() {
            clock.epsilon_ns = None;
        }
        match (clock.epsilon_ns, last("epsilon").or(last("poll"))) {
            (None, Some(node)) if clock.poll_ns.is_none() => {
                return Err(
                    node.invalid(format!("a measured bound needs `poll`, and {own} has none"))
                );
            }
            (None, Some(node)) if ordering == Ordering::Hybrid => {
                return Err(node.invalid("hybrid clocks need a fixed `epsilon`, such as \"250ms\""));
            }
            _ => {}
        }
    }
    Ok(remarks)
}

/// Takes the bounds and the daemons from the clocks. Names the settings that had asked for them.
pub fn for_cluster_time(top: Section<'_>, machines: &mut [Machine]) -> Result<Vec<String>> {
    machines
        .iter_mut()
        .for_each(|machine| (machine.clock.epsilon_ns, machine.clock.poll_ns) = (None, None));
    let mut remarks = Vec::new();
    for section in top.or("clocks", &[][..], Node::entries)? {
        let unused = section
            .entries()?
            .iter()
            .filter(|node| ["epsilon", "poll", "span"].contains(&&*node.key));
        remarks.extend(unused.map(|node| {
            format!("`{}` ({}) has no effect with cluster time.", node.key, node.origin)
        }));
        remarks.extend(section.entries()?.iter().filter(|node| node.key == "evict").map(|node| {
            format!(
                "Cluster time always checks the oscillators, whatever `evict` ({}) says.",
                node.origin
            )
        }));
    }
    Ok(remarks)
}

/// Names the settings that do not do what they seem to. They are no errors, because a sweep may
/// switch polling on and off.
pub fn remarks(top: Section<'_>, machines: &[Machine], compares: bool) -> Result<Vec<String>> {
    let mut polling = machines.iter().filter(|machine| machine.clock.poll_ns.is_some()).peekable();
    let mut remarks = Vec::new();
    for section in top.or("clocks", &[][..], Node::entries)? {
        let needs_daemon = |node: &&Node| {
            is_of_masters(&section.key)
                || matches!(&*node.key, "applied_drift" | "span")
                || node.key == "evict" && !compares
        };
        for node in
            section.entries()?.iter().filter(needs_daemon).filter(|_| polling.peek().is_none())
        {
            remarks.push(format!(
                "`{}` ({}) has no effect, because no clock has `poll`.",
                node.key, node.origin
            ));
        }
        let of_atomic = ["growth", "sync_every"].iter().filter_map(|key| section.get(key));
        for node in of_atomic.filter(|_| !machines.iter().any(|it| it.clock.is_atomic)) {
            let Node { key, origin, .. } = node;
            remarks.push(format!("`{key}` ({origin}) has no effect, because no master is atomic."));
        }
    }
    if let Some(machine) = polling.find(|machine| machine.clock.offset_ns != 0) {
        remarks.push(format!(
            "No poll sees the `offset` of {machine}. For an error that polls correct, use `steps`."
        ));
    }
    Ok(remarks)
}
